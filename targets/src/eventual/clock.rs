//! Timestamps that order writes, and version vectors that detect concurrent ones.
//!
//! A timestamp comes from the coordinator's *hybrid* clock (Kulkarni et al., *Logical Physical
//! Clocks*, 2014), which is never behind a timestamp that the node has stored, or received in a
//! read, by gossip or in a session token. So a write has a higher timestamp than everything that
//! its session has seen, however wrong a clock is. The node ID breaks ties.
//!
//! A version vector (Parker et al. 1983; `DeCandia` et al. 2007, section 4.4) contains, for each
//! node, how many of its writes to a key were seen.

use crate::node::{NodeId, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The timestamp of a write by its coordinator's clock; a higher one is newer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Stamp {
    /// Nanoseconds since the Unix epoch, or a later value.
    pub time: u64,
    /// The coordinator's ID.
    pub node: u16,
}

/// The ID of a write: the n-th write of a node to one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Dot {
    /// The coordinator.
    pub node: NodeId,
    /// The number of the write among those of the node to this key, from 1.
    pub count: u64,
}

/// A hybrid logical clock.
#[derive(Clone, Copy, Debug, Default)]
pub struct HybridClock {
    last: u64,
}

impl HybridClock {
    /// Returns a timestamp above all that were issued or seen.
    pub fn stamp(&mut self, now: Time, node: NodeId) -> Stamp {
        self.last = now.0.max(self.last.saturating_add(1));
        Stamp { time: self.last, node: node.0 }
    }

    /// Records a timestamp from another node.
    pub fn observe(&mut self, time: u64) {
        self.last = self.last.max(time);
    }

    /// Returns the latest time that was issued or seen.
    pub fn latest(&self) -> u64 {
        self.last
    }
}

/// A version vector: for each node, how many of its writes to a key were seen.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vector(BTreeMap<NodeId, u64>);

impl Vector {
    /// Checks whether a write was seen.
    pub fn covers(&self, dot: Dot) -> bool {
        self.0.get(&dot.node).is_some_and(|count| *count >= dot.count)
    }

    /// Checks whether this vector has seen everything that the other one has.
    pub fn includes(&self, other: &Vector) -> bool {
        other.0.iter().all(|(node, count)| self.covers(Dot { node: *node, count: *count }))
    }

    /// Adds everything that the other vector has seen.
    pub fn join(&mut self, other: &Vector) {
        for (node, count) in &other.0 {
            let known = self.0.entry(*node).or_default();
            *known = (*known).max(*count);
        }
    }

    /// Returns the next write of a node, and marks it as seen.
    pub fn next(&mut self, node: NodeId) -> Dot {
        let count = self.0.entry(node).or_default();
        *count = count.saturating_add(1);
        Dot { node, count: *count }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_increase_even_if_the_clock_goes_back() {
        let mut clock = HybridClock::default();
        let first = clock.stamp(Time(100), NodeId(1));
        let back = clock.stamp(Time(7), NodeId(1));
        assert!(back > first);
        clock.observe(5_000);
        assert!(clock.stamp(Time(101), NodeId(1)).time > 5_000);
        assert_eq!(clock.stamp(Time(9_000), NodeId(1)).time, 9_000);
    }

    #[test]
    fn vectors_detect_concurrent_writes() {
        let (a, b) = (NodeId(1), NodeId(2));
        let mut left = Vector::default();
        let dot = left.next(a);
        let mut right = Vector::default();
        right.next(b);
        assert!(left.covers(dot) && !right.covers(dot));
        assert!(!left.includes(&right) && !right.includes(&left));
        right.join(&left);
        assert!(right.includes(&left) && right.covers(dot));
        let text = serde_json::to_string(&right).unwrap();
        assert_eq!(serde_json::from_str::<Vector>(&text).unwrap(), right);
    }
}
