//! The steps and stages of an order: the state machine of a saga, as pure functions.
//!
//! Each step `T_i` has a compensation `C_i`, which undoes its effect semantically instead of
//! restoring the old values (Garcia-Molina & Salem, *Sagas*, SIGMOD 1987). A saga is
//! `T_1 .. T_n`, or `T_1 .. T_j C_j .. C_1`: completed steps are undone in reverse order.
//!
//! | step | service | undone by |
//! |---|---|---|
//! | reserve | inventory | release |
//! | charge | payments | refund |
//! | ship | shipping | recall |
//! | capture, pick | payments, inventory | nothing: they come after the point of no return |

use super::{INVENTORY, PAYMENTS, SHIPPING};
use crate::node::NodeId;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A local transaction of one service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Step {
    /// Takes the goods from the stock.
    Reserve,
    /// Charges the customer.
    Charge,
    /// Ships the goods.
    Ship,
    /// Makes a held charge final (semantic locks only).
    Capture,
    /// Makes a held reservation final (semantic locks only).
    Pick,
    /// Recalls the goods.
    Recall,
    /// Refunds the customer.
    Refund,
    /// Returns the goods to the stock.
    Release,
}

/// The outcome of a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// The step is done.
    Done,
    /// The step was refused; it has no effect and never will.
    Refused(String),
}

/// The stage of an order. An order only ever moves to a greater stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    /// The order is placed; the services react to each other's events (choreography only).
    Placed,
    /// `reserve` is under way.
    Reserving,
    /// `charge` is under way.
    Charging,
    /// `ship` is under way.
    Shipping,
    /// `capture` is under way; the order can no longer be undone.
    Capturing,
    /// `pick` is under way.
    Picking,
    /// `recall` is under way.
    Recalling,
    /// `refund` is under way.
    Refunding,
    /// `release` is under way.
    Releasing,
    /// The end: all steps are done.
    Confirmed,
    /// The end: cancelled by the client, and completely undone.
    Cancelled,
    /// The end: refused by a service, and completely undone.
    Refused,
}

impl Step {
    /// Returns the node of the service that executes the step.
    pub fn service(self) -> NodeId {
        match self {
            Step::Charge | Step::Capture | Step::Refund => PAYMENTS,
            Step::Reserve | Step::Pick | Step::Release => INVENTORY,
            Step::Ship | Step::Recall => SHIPPING,
        }
    }

    /// Returns the step that this compensation undoes; `None` for other steps.
    pub fn undoes(self) -> Option<Step> {
        match self {
            Step::Recall => Some(Step::Ship),
            Step::Refund => Some(Step::Charge),
            Step::Release => Some(Step::Reserve),
            _ => None,
        }
    }
}

impl Stage {
    /// Returns the step that the orchestrator has to request in this stage.
    pub fn step(self) -> Option<Step> {
        Some(match self {
            Stage::Reserving => Step::Reserve,
            Stage::Charging => Step::Charge,
            Stage::Shipping => Step::Ship,
            Stage::Capturing => Step::Capture,
            Stage::Picking => Step::Pick,
            Stage::Recalling => Step::Recall,
            Stage::Refunding => Step::Refund,
            Stage::Releasing => Step::Release,
            Stage::Placed | Stage::Confirmed | Stage::Cancelled | Stage::Refused => return None,
        })
    }

    /// Checks whether the order is completed.
    pub fn is_end(self) -> bool {
        matches!(self, Stage::Confirmed | Stage::Cancelled | Stage::Refused)
    }

    /// Checks whether completed steps are being undone.
    pub fn is_undoing(self) -> bool {
        matches!(self, Stage::Recalling | Stage::Refunding | Stage::Releasing)
    }

    /// Returns the next stage after the outcome of a step. `cancel` means that the client has
    /// cancelled the order; `locks`, that charges and reservations are held until they are made
    /// final.
    #[must_use]
    pub fn next(self, outcome: &Outcome, cancel: bool, locks: bool) -> Stage {
        let end = if cancel { Stage::Cancelled } else { Stage::Refused };
        match (self, outcome) {
            (Stage::Reserving, Outcome::Done) if cancel => Stage::Releasing,
            (Stage::Charging, Outcome::Done) if cancel => Stage::Refunding,
            (Stage::Reserving, Outcome::Done) => Stage::Charging,
            (Stage::Charging, Outcome::Done) => Stage::Shipping,
            (Stage::Shipping, Outcome::Done) if cancel => Stage::Recalling,
            (Stage::Shipping, Outcome::Done) if locks => Stage::Capturing,
            (Stage::Capturing, _) => Stage::Picking,
            (Stage::Shipping, Outcome::Done) | (Stage::Picking, _) => Stage::Confirmed,
            (Stage::Shipping, Outcome::Refused(_)) | (Stage::Recalling, _) => Stage::Refunding,
            (Stage::Charging, Outcome::Refused(_)) | (Stage::Refunding, _) => Stage::Releasing,
            (Stage::Releasing, _) | (Stage::Reserving, Outcome::Refused(_)) => end,
            (Stage::Placed | Stage::Confirmed | Stage::Cancelled | Stage::Refused, _) => self,
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// Writes the name of the stage, as clients see it.
impl fmt::Display for Stage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Every saga comes to an end, and then either all of its steps are done or all are undone.
    #[test]
    fn sagas_end_with_all_steps_done_or_none() {
        for bits in 0u32..1 << 16 {
            let (mut stage, mut done, mut cancel) = (Stage::Reserving, Vec::new(), false);
            let locks = bits & 1 == 1;
            for number in 0..10 {
                let Some(step) = stage.step() else { break };
                cancel |= bits >> (number + 1) & 1 == 1 && stage < Stage::Capturing;
                let refused = stage <= Stage::Shipping && bits >> (number + 9) & 1 == 1;
                let outcome = if refused { Outcome::Refused("no".into()) } else { Outcome::Done };
                match step.undoes() {
                    Some(undone) => assert_eq!(done.pop(), Some(undone), "in reverse order"),
                    None if !refused => done.push(step),
                    None => {}
                }
                stage = stage.next(&outcome, cancel, locks);
            }
            let all = if locks { 5 } else { 3 };
            match stage {
                Stage::Confirmed => assert!(done.len() == all && !cancel),
                Stage::Cancelled => assert!(done.is_empty() && cancel),
                Stage::Refused => assert!(done.is_empty() && !cancel),
                open => panic!("{open} is not a final stage"),
            }
        }
    }
}
