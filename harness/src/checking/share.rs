//! Counts which share of the operations was answered.

use crate::plan::nemesis::windows::{self, Window};
use quorate_checkers::final_phase;
use quorate_checkers::history::{EventType, History, OpView};
use quorate_checkers::value::Value;
use serde::Serialize;

/// Some of the operations, and how they were answered.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Share {
    /// The number of operations.
    pub operations: usize,
    /// The number of answered operations.
    pub answered: usize,
    /// The median latency of the answered operations, in milliseconds.
    pub p50_ms: Option<f64>,
    /// Their 99th percentile latency, in milliseconds.
    pub p99_ms: Option<f64>,
}

impl Share {
    /// Returns the share of answered operations, from 0 to 1.
    pub fn answered_share(&self) -> Option<f64> {
        (self.operations > 0).then(|| self.answered as f64 / self.operations as f64)
    }
}

/// Returns how the operations of the main phase were answered that began while a fault was active,
/// and of those that began later, when no fault was active.
pub fn during_and_after_faults(history: &History) -> [Share; 2] {
    let (end, windows) = (faults_end(history), certain_faults(history));
    let first = windows.iter().map(|window| window.begin).min().unwrap_or(u64::MAX);
    let ops = || history.ops().filter(|op| (first..end).contains(&op.invoke.time.0));
    [true, false].map(|during| share(ops().filter(|op| began_in(&windows, op) == during)))
}

/// Returns the faults that are known to have taken effect.
pub(crate) fn certain_faults(history: &History) -> Vec<Window> {
    windows::windows(history).into_iter().filter(|window| window.certain).collect()
}

/// Checks whether an operation began during one of these faults.
pub(super) fn began_in(windows: &[Window], op: &OpView<'_>) -> bool {
    windows.iter().any(|window| (window.begin..window.end).contains(&op.invoke.time.0))
}

/// Returns the end of the main phase. The operations of the final phase do not count because they
/// run on a healed cluster.
pub(super) fn faults_end(history: &History) -> u64 {
    final_phase::begin(history).map_or(u64::MAX, |event| event.time.0)
}

/// Checks whether an operation succeeded, or failed in a way that reveals what the database holds.
pub(crate) fn is_answered(op: &OpView<'_>) -> bool {
    let error = op.complete.and_then(|event| event.error.as_ref()).map(error_label);
    let is_refused = error.and_then(Value::as_str) == Some("precondition-failed");
    op.outcome == EventType::Ok || op.outcome == EventType::Fail && is_refused
}

/// Returns the label of an error `[label, detail]`, or else the whole error.
pub(crate) fn error_label(error: &Value) -> &Value {
    error.as_list().and_then(<[Value]>::first).unwrap_or(error)
}

pub(super) fn share<'a>(ops: impl Iterator<Item = OpView<'a>>) -> Share {
    let mut spans = Vec::new();
    let mut operations = 0;
    for op in ops {
        operations += 1;
        if let (true, Some(end)) = (is_answered(&op), op.complete) {
            spans.push(end.time.0 - op.invoke.time.0);
        }
    }
    spans.sort_unstable();
    let quantile = |q| quantile(&spans, q).map(ms);
    Share { operations, answered: spans.len(), p50_ms: quantile(0.5), p99_ms: quantile(0.99) }
}

/// Converts nanoseconds to milliseconds.
pub(super) fn ms(ns: u64) -> f64 {
    (ns as f64 / 1e3).round() / 1e3
}

/// Returns the smallest element that at least a share `q` of the elements does not exceed.
pub(crate) fn quantile(sorted: &[u64], q: f64) -> Option<u64> {
    let rank = (q * sorted.len() as f64).ceil() as usize;
    sorted.get(rank.saturating_sub(1)).copied()
}
