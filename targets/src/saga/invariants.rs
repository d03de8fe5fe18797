//! Safety properties of sagas, checked after every event of a simulation.
//!
//! * *One log*: both orchestrators see the same changes of stages, also after restarts.
//! * *One effect per key*: no step of an order is decided twice.
//! * *Never below zero*: no account has a negative balance.
//!
//! Each check costs O(what the event changed). Writes that a power failure undid before another
//! node learned of them do not count. The module also counts how often interesting states were
//! reached.

use super::ledger::{Account, Entry};
use super::message::{Message, Record};
use super::stage::{Outcome, Step};
use super::{Orders, SagaOrders};
use crate::api::orders::StageChange;
use crate::node::{Effect, Input, NodeId};
use crate::sim::{Checked, CoverageCounters, NodeEvent, Observer, View};
use std::collections::{BTreeMap, BTreeSet};

/// States that a good hunt should reach.
const STATES: &[&str] = &[
    "a lease was granted",
    "the other orchestrator took over",
    "an old token was refused",
    "an open saga was resumed",
    "a decided step was requested again",
    "an order was confirmed",
    "an order was cancelled",
    "an item was out of stock",
    "a customer had insufficient funds",
    "an order could not be shipped",
    "a charge was refunded",
];

/// The observer that checks the invariants of a simulated cluster.
#[derive(Debug, Default)]
pub struct Invariants {
    /// All changes of stages, and how many of them each orchestrator had at its last step.
    moves: Vec<StageChange>,
    checked: BTreeMap<NodeId, usize>,
    /// The steps that each service has decided.
    decided: BTreeMap<NodeId, BTreeSet<(String, Step)>>,
    led: BTreeMap<NodeId, bool>,
    last_leader: Option<NodeId>,
    counters: CoverageCounters,
}

impl Observer<SagaOrders> for Invariants {
    fn before(&mut self, view: &View<'_, SagaOrders>, id: NodeId, input: &Input<SagaOrders>) {
        let Some(SagaOrders::Service(service)) = view.node(id) else { return };
        if let Input::Message { message: Message::ExecuteStep { order, step, .. }, .. } = input {
            let mut entries = service.ledger().entries().iter().rev().take(64);
            if entries.any(|entry| entry.order == order.id && entry.step == *step) {
                self.counters.hit("a decided step was requested again");
            }
        }
    }

    fn after(
        &mut self,
        view: &View<'_, SagaOrders>,
        id: NodeId,
        event: &NodeEvent<'_, SagaOrders>,
    ) -> Checked {
        let Some(node) = view.node(id) else { return Ok(()) };
        let NodeEvent::Stepped(effects) = event else {
            self.led.insert(id, false);
            self.checked.remove(&id);
            if let SagaOrders::Service(service) = node {
                let entries = service.ledger().entries().iter();
                let decided = entries.map(|entry| (entry.order.clone(), entry.step)).collect();
                self.decided.insert(id, decided);
            }
            return Ok(());
        };
        self.check(id, node, effects)
    }

    fn coverage(&self) -> CoverageCounters {
        self.counters.with(STATES)
    }
}

impl Invariants {
    fn check(&mut self, id: NodeId, node: &SagaOrders, effects: &[Effect<SagaOrders>]) -> Checked {
        for effect in effects {
            match effect {
                Effect::Append(Record::Decided { entries, .. }) => {
                    entries.iter().try_for_each(|entry| self.check_decision(id, entry, node))?;
                }
                Effect::Send { message: Message::Fenced { .. }, .. } => {
                    self.counters.hit("an old token was refused");
                }
                _ => {}
            }
        }
        let SagaOrders::Orders(orders) = node else { return Ok(()) };
        self.count_leader(id, orders);
        self.check_moves(id, orders.book().moves())
    }

    fn check_moves(&mut self, id: NodeId, moves: &[StageChange]) -> Checked {
        let checked = self.checked.insert(id, moves.len()).unwrap_or(0).min(self.moves.len());
        for (number, change) in moves.iter().enumerate().skip(checked) {
            let StageChange { order, to, .. } = change;
            if number == self.moves.len() {
                self.moves.push(change.clone());
                if to == "confirmed" {
                    self.counters.hit("an order was confirmed");
                } else if to == "cancelled" {
                    self.counters.hit("an order was cancelled");
                }
            } else if self.moves[number] != *change {
                let detail = format!("{id} has `{order} {to}` where the log had another change");
                return Err(("one log", detail));
            }
        }
        Ok(())
    }

    fn count_leader(&mut self, id: NodeId, orders: &Orders) {
        let leads = orders.token.is_some();
        if self.led.insert(id, leads) != Some(true) && leads {
            self.counters.hit("a lease was granted");
            if !orders.book().open().is_empty() {
                self.counters.hit("an open saga was resumed");
            }
            if self.last_leader.is_some_and(|last| last != id) {
                self.counters.hit("the other orchestrator took over");
            }
            self.last_leader = Some(id);
        }
    }

    fn check_decision(&mut self, id: NodeId, entry: &Entry, node: &SagaOrders) -> Checked {
        let Entry { order, step, account, outcome, .. } = entry;
        if !self.decided.entry(id).or_default().insert((order.clone(), *step)) {
            let detail = format!("the step {step} of order {order} was decided twice");
            return Err(("one effect per key", detail));
        }
        if let Outcome::Refused(why) = outcome {
            match (step, why.as_str()) {
                (Step::Reserve, "no stock") => self.counters.hit("an item was out of stock"),
                (Step::Charge, "no funds") => {
                    self.counters.hit("a customer had insufficient funds");
                }
                (Step::Ship, _) => self.counters.hit("an order could not be shipped"),
                _ => {}
            }
        } else if *step == Step::Refund {
            self.counters.hit("a charge was refunded");
        }
        let SagaOrders::Service(service) = node else { return Ok(()) };
        let Account { amount, held, .. } = service.ledger().account(account);
        if amount < 0 || held < 0 || held > amount {
            let detail = format!("the amount of {account} is {amount}, of which {held} are held");
            return Err(("never below zero", detail));
        }
        Ok(())
    }
}
