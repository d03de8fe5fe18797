//! The status that the nodes reported over time, as stored in `status.jsonl`.

use quorate_targets::node::Status;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A line of the file, which is valid until the next one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StatusLine {
    /// The time since the run began, in nanoseconds.
    pub time: u64,
    /// The status by node, without nodes that did not answer.
    pub nodes: BTreeMap<String, Status>,
}

/// A period in which a node reported the same role and term.
pub(super) struct Tenure<'a> {
    pub(super) node: &'a str,
    pub(super) begin: u64,
    pub(super) end: u64,
    pub(super) role: &'a str,
    pub(super) term: u64,
}

/// Returns the roles of all nodes until `end`; those of each node in order of time.
pub(super) fn roles(statuses: &[StatusLine], end: u64) -> Vec<Tenure<'_>> {
    let mut open: BTreeMap<&str, Tenure<'_>> = BTreeMap::new();
    let mut done = Vec::new();
    for line in statuses {
        let time = line.time.min(end);
        let silent = open.extract_if(.., |node, _| !line.nodes.contains_key(*node));
        done.extend(silent.map(|(_, piece)| Tenure { end: time, ..piece }));
        for (node, status) in &line.nodes {
            let (role, term) = (status.role.as_str(), status.term);
            if open.get(node.as_str()).is_some_and(|p| p.role == role && p.term == term) {
                continue;
            }
            let piece = Tenure { node, begin: time, end, role, term };
            done.extend(open.insert(node, piece).map(|old| Tenure { end: time, ..old }));
        }
    }
    done.extend(open.into_values());
    done
}
