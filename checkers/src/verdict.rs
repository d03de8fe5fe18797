//! The results of checkers, and how the results of several checkers are merged.

pub use crate::valid::Valid;

use crate::evidence::Evidence;
use crate::figures::Figures;
use crate::history::OpIndex;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// A violation that a checker found, with the operations that show it.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Anomaly {
    /// The usual name of the anomaly: `stale-read`, `lost-update`, `G1c`, ...
    #[serde(rename = "type")]
    pub kind: String,
    /// The checker that found it.
    pub checker: String,
    /// An explanation in words, with the values of the operations.
    pub explanation: String,
    /// The events that show it: as few as possible.
    pub ops: Vec<OpIndex>,
    /// Further evidence, as data.
    #[serde(flatten)]
    pub evidence: Evidence,
}

/// The result of one checker for one history.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct CheckerReport {
    /// The verdict.
    pub valid: Valid,
    /// The reason, in one sentence; always present unless `valid` is true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// Counts and settings, by name.
    #[serde(flatten)]
    pub details: serde_json::Map<String, serde_json::Value>,
    /// The details that programs read, with their types.
    #[serde(skip)]
    pub figures: Figures,
    /// The violations found.
    #[serde(skip)]
    pub anomalies: Vec<Anomaly>,
    /// The consistency models that it decided, by name.
    #[serde(skip)]
    pub models: BTreeMap<String, Valid>,
}

/// The merged result of all checkers: `verdict.json`.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Verdict {
    /// The worst verdict of all checkers.
    pub valid: Valid,
    /// The reason, in one sentence; always present unless `valid` is true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// The types of the anomalies found, sorted, without duplicates.
    pub anomaly_types: Vec<String>,
    /// Verdicts on consistency models, by name.
    pub models: BTreeMap<String, Valid>,
    /// The report of each checker, by the checker's name.
    pub checkers: BTreeMap<String, CheckerReport>,
    /// All anomalies, ordered by checker.
    pub anomalies: Vec<Anomaly>,
    /// Remarks on the history itself, for example that it is incomplete.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
}

impl CheckerReport {
    /// Returns a report without details, anomalies and models.
    pub fn new(valid: Valid, why: Option<String>) -> CheckerReport {
        let (details, figures, anomalies, models) = Default::default();
        CheckerReport { valid, why, details, figures, anomalies, models }
    }

    /// Returns a report of "unknown", for this reason.
    pub fn unknown(why: String) -> CheckerReport {
        CheckerReport::new(Valid::Unknown, Some(why))
    }
}

impl Anomaly {
    /// Returns an anomaly whose only evidence are these events.
    pub fn of(checker: &str, kind: &str, explanation: String, ops: Vec<OpIndex>) -> Anomaly {
        let (kind, checker) = (kind.to_owned(), checker.to_owned());
        Anomaly { kind, checker, explanation, ops, evidence: Evidence::default() }
    }
}

impl Verdict {
    /// Returns the figures of all checkers.
    pub fn figures(&self) -> impl Iterator<Item = &Figures> {
        self.checkers.values().map(|report| &report.figures)
    }

    /// Merges the reports of several checkers, given by name.
    pub fn merge(reports: impl IntoIterator<Item = (String, CheckerReport)>) -> Verdict {
        let checkers: BTreeMap<String, CheckerReport> = reports.into_iter().collect();
        let valid = checkers.values().map(|report| report.valid).fold(Valid::True, Valid::and);
        let mut worst = checkers.values().filter(|it| it.valid == valid && valid != Valid::True);
        let why = worst.find_map(|report| report.why.clone());
        let anomalies: Vec<Anomaly> =
            checkers.values().flat_map(|report| report.anomalies.iter().cloned()).collect();
        let kinds: BTreeSet<_> = anomalies.iter().map(|anomaly| anomaly.kind.clone()).collect();
        let anomaly_types = Vec::from_iter(kinds);
        let mut models: BTreeMap<String, Valid> = BTreeMap::new();
        for (name, valid) in checkers.values().flat_map(|report| &report.models) {
            let known = models.entry(name.clone()).or_insert(*valid);
            // A decision overrides "unknown", and a violation overrides everything.
            if *known == Valid::Unknown || *valid == Valid::False {
                *known = *valid;
            }
        }
        Verdict { valid, why, anomaly_types, models, checkers, anomalies, notes: Vec::new() }
    }
}
