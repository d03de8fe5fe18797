//! Counts which share of the operations was answered.

use crate::plan::nemesis::windows;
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
    let end = faults_end(history);
    let windows: Vec<_> =
        windows::windows(history).into_iter().filter(|window| window.certain).collect();
    let first = windows.iter().map(|window| window.begin).min().unwrap_or(u64::MAX);
    [true, false].map(|during| {
        share(history.ops().filter(|op| {
            let at = op.invoke.time.0;
            let is_active = |window: &windows::Window| window.begin <= at && at < window.end;
            (first..end).contains(&at) && windows.iter().any(is_active) == during
        }))
    })
}

/// Returns the end of the main phase. The operations of the final phase do not count because they
/// run on a healed cluster.
pub(super) fn faults_end(history: &History) -> u64 {
    let mut nemesis = history.nemesis();
    let last = nemesis.find(|event| event.f.as_str() == quorate_checkers::recovery::FINAL_PHASE);
    last.map_or(u64::MAX, |event| event.time.0)
}

/// Checks whether an operation succeeded, or failed in a way that reveals what the database holds.
pub(crate) fn is_answered(op: &OpView<'_>) -> bool {
    let refused = || {
        let error = op.complete.and_then(|event| event.error.as_ref());
        let first = error.and_then(Value::as_list).and_then(|items| items.first()).or(error);
        first.and_then(Value::as_str) == Some("precondition-failed")
    };
    op.outcome == EventType::Ok || op.outcome == EventType::Fail && refused()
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
