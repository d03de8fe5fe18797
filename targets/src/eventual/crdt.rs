//! CRDTs: observed-remove sets and PN-counters.
//!
//! (Shapiro et al., *A comprehensive study of Convergent and Commutative Replicated Data Types*,
//! 2011, sections 3.3.5 and 3.1.3.)
//!
//! *Observed-remove set*: each add has a unique tag, and a remove lists the tags that it has
//! seen. If an add is concurrent with a remove, its tag is not in that list, and the element
//! survives. The removed tags are tombstones: if they are discarded too early, a replica that
//! missed the remove brings the element back.
//!
//! *PN-counter*: each node has two sums of its own, for increments and for decrements, which only
//! grow. A merge takes the maximum of each, so no sum counts twice.

use super::clock::Stamp;
use crate::node::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A set that supports removal. Elements are canonical JSON.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct OrSet {
    /// Elements with the tags of their adds; removed tags are not included.
    adds: BTreeMap<String, BTreeSet<Stamp>>,
    /// Removed tags with the times of their removal.
    removed: BTreeSet<RemovedTag>,
}

/// A removed tag.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct RemovedTag {
    tag: Stamp,
    at: u64,
}

impl OrSet {
    /// Returns the update that adds an element.
    pub fn add(element: String, tag: Stamp) -> OrSet {
        let adds = BTreeMap::from([(element, BTreeSet::from([tag]))]);
        OrSet { adds, removed: BTreeSet::new() }
    }

    /// Returns the update that removes an element with all tags that this set has for it.
    #[must_use]
    pub fn remove(&self, element: &str, at: u64) -> OrSet {
        let tags = self.adds.get(element).into_iter().flatten();
        let removed = tags.map(|tag| RemovedTag { tag: *tag, at }).collect();
        OrSet { removed, ..OrSet::default() }
    }

    pub(super) fn merge(&mut self, other: &OrSet) {
        for (element, tags) in &other.adds {
            self.adds.entry(element.clone()).or_default().extend(tags);
        }
        self.removed.extend(&other.removed);
        self.normalize();
    }

    /// Deletes removed tags, and keeps the later one of two removals of the same tag.
    fn normalize(&mut self) {
        // The set is sorted by tag and time, so the latest removal of each tag overwrites earlier
        // ones.
        let latest: BTreeMap<Stamp, u64> = self.removed.iter().map(|r| (r.tag, r.at)).collect();
        self.removed.retain(|removed| latest.get(&removed.tag) == Some(&removed.at));
        self.adds.retain(|_, tags| {
            tags.retain(|tag| !latest.contains_key(tag));
            !tags.is_empty()
        });
    }

    /// Returns the elements.
    pub fn elements(&self) -> impl Iterator<Item = &String> {
        self.adds.keys()
    }

    pub(super) fn latest(&self) -> u64 {
        let removed = self.removed.iter().map(|removed| removed.at);
        let added = self.adds.values().flatten().map(|tag| tag.time);
        removed.chain(added).max().unwrap_or(0)
    }

    pub(super) fn has_removed(&self, before: u64) -> bool {
        self.removed.iter().any(|removed| removed.at < before)
    }

    pub(super) fn purge(&mut self, before: u64) {
        self.removed.retain(|removed| removed.at >= before);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.adds.is_empty() && self.removed.is_empty()
    }
}

/// A counter that can be incremented and decremented.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Counter {
    /// For each node, the sums of its increments and decrements.
    shards: BTreeMap<NodeId, (u64, u64)>,
}

impl Counter {
    /// Adds a node's increment or decrement, or returns `None` if their sum would overflow.
    pub fn add(&mut self, node: NodeId, by: i64) -> Option<()> {
        let (up, down) = self.shards.entry(node).or_default();
        let sum = if by < 0 { down } else { up };
        *sum = sum.checked_add(by.unsigned_abs())?;
        Some(())
    }

    pub(super) fn merge(&mut self, other: &Counter) {
        for (node, (up, down)) in &other.shards {
            let mine = self.shards.entry(*node).or_default();
            *mine = (mine.0.max(*up), mine.1.max(*down));
        }
    }

    /// Returns the value, clamped to the range of the type.
    pub fn value(&self) -> i64 {
        let net = |&(up, down): &(u64, u64)| i128::from(up) - i128::from(down);
        let value: i128 = self.shards.values().map(net).sum();
        i64::try_from(value).unwrap_or(if value < 0 { i64::MIN } else { i64::MAX })
    }
}
