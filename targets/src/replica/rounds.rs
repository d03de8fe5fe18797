//! Linearizable reads without a log entry (`ReadIndex`; Ongaro's thesis, 6.4).
//!
//! A read must see every write that was acknowledged before the read began. The leader's state
//! includes them all, *if* it still leads. So the leader numbers its heartbeats as *rounds*, and
//! waits until a quorum has answered a round that began after the read arrived. If there had been a
//! new leader before that round, one of these nodes would have elected it, and would have refused
//! the heartbeat. Reads that arrive during a round wait for the next one, so one round serves any
//! number of reads.
//!
//! A new leader must first commit what its predecessors left open, up to an index called its
//! *floor*: some of these entries may be committed already, and clients may have seen them.

use crate::node::NodeId;
use std::collections::{BTreeMap, VecDeque};

/// The rounds of a leader, and the reads that wait for them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rounds {
    /// The latest round.
    pub(crate) latest: u64,
    /// The latest round that each follower has answered.
    pub(crate) answered: BTreeMap<NodeId, u64>,
    /// Waiting reads: the round that each needs, and its number.
    waiting: VecDeque<(u64, u64)>,
}

impl Rounds {
    /// Queues a read for the next round.
    pub(crate) fn add(&mut self, read: u64) {
        self.waiting.push_back((self.latest + 1, read));
    }

    /// Records a follower's answer.
    pub(crate) fn answer(&mut self, from: NodeId, round: u64) {
        let answered = self.answered.entry(from).or_default();
        *answered = round.max(*answered);
    }

    /// Returns the latest round that `quorum` nodes have answered, including the leader.
    pub(crate) fn confirmed(&self, quorum: usize) -> u64 {
        let mut rounds: Vec<u64> = self.answered.values().copied().chain([self.latest]).collect();
        rounds.sort_unstable_by(|a, b| b.cmp(a));
        rounds.get(quorum - 1).copied().unwrap_or(0)
    }

    /// Removes and returns the reads whose round is confirmed.
    pub(crate) fn release(&mut self, quorum: usize) -> impl Iterator<Item = u64> {
        let confirmed = self.confirmed(quorum);
        let count = self.waiting.partition_point(|(round, _)| *round <= confirmed);
        self.waiting.drain(..count).map(|(_, read)| read)
    }

    /// Checks whether a read waits for the next round, and the latest one is over.
    pub(crate) fn is_next_due(&self, quorum: usize) -> bool {
        self.waiting.back().is_some_and(|(round, _)| *round > self.latest)
            && self.confirmed(quorum) == self.latest
    }
}
