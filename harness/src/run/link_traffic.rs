//! How many messages each link between nodes carried over time: `links.jsonl`, one link per line.

use crate::world::network::{LinkId, flow::Flow};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The traffic of one direction of a link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkTraffic {
    /// The sender.
    pub from: String,
    /// The receiver.
    pub to: String,
    /// The length of an interval, in nanoseconds.
    pub span: u64,
    /// For each interval since the run began: how many messages no fault stopped, and how many were
    /// stopped by a fault.
    pub counts: Vec<[u32; 2]>,
}

/// Converts the counts of all links, so that they have intervals of the same length.
pub(crate) fn of_flows(flows: BTreeMap<LinkId, Flow>) -> Vec<LinkTraffic> {
    let span = flows.values().map(|flow| flow.span).max().unwrap_or(0);
    let traffic = |((from, to), mut flow): (LinkId, Flow)| {
        flow.widen_to(span);
        LinkTraffic { from: from.to_string(), to: to.to_string(), span, counts: flow.counts }
    };
    flows.into_iter().map(traffic).collect()
}

/// Returns the total number of messages, or `None` if no link was counted.
pub(crate) fn total(links: &[LinkTraffic]) -> Option<u64> {
    let counts = links.iter().flat_map(|link| link.counts.iter().flatten());
    (!links.is_empty()).then(|| counts.map(|count| u64::from(*count)).sum())
}
