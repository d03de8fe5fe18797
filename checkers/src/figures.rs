//! Typed counts and measurements of checkers, for programs that show them.
//!
//! In JSON, they are among the `details` of a checker's report.

use crate::models::{Boundary, Model};
use serde::Serialize;
use std::collections::BTreeMap;

/// The figures of one checker. Those that it does not measure are empty.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Figures {
    /// The number of anomalies of each type, including those that are not explained.
    pub found: BTreeMap<&'static str, u64>,
    /// The number of keys that violate each session guarantee.
    pub violating_keys: BTreeMap<Model, usize>,
    /// Why the other session guarantees are undecided, if they are.
    pub unclear: Option<String>,
    /// The number of keys that each algorithm decided.
    pub algorithms: BTreeMap<String, u64>,
    /// The number of clients and where it comes from, if the verdict depends on it.
    pub clients: Option<(Option<u64>, &'static str)>,
    /// How stale reads were, in words.
    pub staleness: Option<String>,
    /// The isolation levels that are ruled out, and the strongest that are left.
    pub boundary: Boundary,
    /// The isolation levels whose violations are not certain, each with the reason.
    pub doubted: BTreeMap<Model, String>,
    /// How long the elements of sets took to reach every node.
    pub spread: Option<Quantiles>,
    /// How well a system served its clients.
    pub availability: Option<Availability>,
    /// How the orders of an order service ended.
    pub orders: Option<OrderCounts>,
}

/// Quantiles of durations in milliseconds, which are `None` if nothing was measured.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Quantiles {
    min: Option<f64>,
    /// The median.
    pub p50: Option<f64>,
    p95: Option<f64>,
    /// The 99th percentile.
    pub p99: Option<f64>,
    /// The longest duration.
    pub max: Option<f64>,
}

impl Quantiles {
    /// Returns the quantiles of a sorted list of nanoseconds.
    pub(crate) fn of(sorted: &[u64]) -> Quantiles {
        let at = |q: f64| {
            let place = (q * sorted.len().checked_sub(1)? as f64).round() as usize;
            Some(*sorted.get(place)? as f64 / 1e6)
        };
        Quantiles { min: at(0.0), p50: at(0.5), p95: at(0.95), p99: at(0.99), max: at(1.0) }
    }
}

/// The service during the main phase of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Availability {
    /// The number of operations.
    pub operations: usize,
    /// The share of them that succeeded.
    pub share: f64,
    /// The latency of those that succeeded, by their name.
    pub latencies: BTreeMap<String, Quantiles>,
    /// The number of messages between nodes, in total and per operation.
    pub messages: Option<(u64, f64)>,
}

/// The ends of orders, and what their sagas saw of each other.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct OrderCounts {
    /// The number of orders that ended in each way.
    pub ended: BTreeMap<&'static str, usize>,
    /// The number of orders of which a step was undone.
    pub compensated: usize,
    /// The number of reads of accounts.
    pub reads: usize,
    /// The number of reads that saw a change that was undone later.
    pub dirty_reads: usize,
    /// The number of orders that were refused because of such a change.
    pub dirty_refusals: usize,
    /// The number of lost updates.
    pub lost_updates: usize,
    /// An example of each of these three, in words.
    pub examples: Vec<String>,
}
