//! The result of checking one history against one model.

use quorate_checkers::models::{Family, Model};
use quorate_checkers::verdict::{Anomaly, Valid};
use serde::Serialize;
use std::collections::BTreeMap;

/// The result for one model.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Cell {
    /// Whether the history satisfies the model.
    pub valid: Valid,
    /// The number of violations; 0 if the result follows from another model.
    pub violations: u64,
    /// The unit in which violations are counted.
    pub unit: &'static str,
    /// A sentence that explains why the model is violated or undecided.
    pub why: Option<String>,
    /// The model from whose result this one follows.
    pub implied_by: Option<Model>,
}

/// All cells, and an anomaly for each violated model.
pub(super) type Results = (BTreeMap<Model, Cell>, BTreeMap<Model, Anomaly>);

impl Cell {
    pub(super) fn new(valid: Valid, why: Option<String>) -> Cell {
        Cell { valid, violations: 0, unit: "", why, implied_by: None }
    }

    /// Returns the text of the cell: `yes`, `yes (by sequential)`, `no (3 reads)`,
    /// `no (by causal)` or `unknown`. A plain `yes` suffices if the history is linearizable,
    /// which implies all other models.
    pub fn describe(&self) -> String {
        match (self.valid, self.implied_by) {
            (Valid::True, Some(by))
                if by.family() == Family::Registers && by != Model::Linearizable =>
            {
                format!("yes (by {by})")
            }
            (Valid::True, _) => "yes".into(),
            (Valid::Unknown, _) => "unknown".into(),
            (Valid::False, Some(by)) => format!("no (by {by})"),
            (Valid::False, None) => match (self.violations, self.unit) {
                // Of many cycles that share transactions, only one is counted.
                (0, _) | (_, "") | (1, "anomaly") => "no".into(),
                (1, unit) => format!("no (1 {unit})"),
                (many, "anomaly") => format!("no (at least {many} anomalies)"),
                (many, unit) => format!("no ({many} {unit}s)"),
            },
        }
    }
}
