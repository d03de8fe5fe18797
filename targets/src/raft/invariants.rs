//! Safety properties of Raft across all nodes, checked after every event of a simulation.
//!
//! Clients notice a bug only if it reaches them. This observer looks into all nodes, and finds the
//! step at which things first go wrong. The first five properties are those of figure 3 of the
//! paper, where each builds on those before it:
//!
//! | file | property |
//! |---|---|
//! | `election_safety` | a term has at most one leader |
//! | `leader_append_only` | a leader never changes or deletes its entries |
//! | `log_matching` | two logs with the same term at an index are equal up to there |
//! | `leader_completeness` | a leader has all entries that were committed in earlier terms |
//! | `state_machine_safety` | all nodes apply the same entry at an index |
//! | `monotonic`, `exchange` | terms and commit indexes only grow; answers carry the term |
//! | `confirmation` | reads count only answers that were given |
//!
//! A check costs O(what the event changed), except for the one at an election, which walks the new
//! leader's log.
//!
//! An invariant that is never put to the test proves nothing, so the observer also counts how
//! often interesting states were reached ([`Observer::coverage`]).

mod commitment;
mod confirmation;
mod coverage;
mod election_safety;
mod exchange;
mod leader_append_only;
mod leader_completeness;
mod log_matching;
mod monotonic;
mod state_machine_safety;

use super::{Index, Machine, Raft, RaftKv, Record, Term};
use crate::node::{Effect, Input, NodeId};
use crate::replica::{self, Consensus, LogValue};
use crate::sim::{Checked, CoverageCounters, NodeEvent, Observer, View, violation};
use commitment::Commitment;
use std::collections::BTreeMap;

type Member = Raft<LogValue<Machine>>;
type Entry = super::Entry<LogValue<Machine>>;
type Message = super::Message<LogValue<Machine>>;

/// The observer that checks the invariants of a simulated cluster.
#[derive(Debug, Default)]
pub struct Invariants {
    election_safety: election_safety::Votes,
    confirmation: confirmation::Answers,
    log_matching: log_matching::Entries,
    commitment: Commitment,
    before: BTreeMap<NodeId, StateBefore>,
    /// The log of each running node from its first entry that was not applied before this step.
    /// Kept here because a step can compact entries that it has just applied.
    mirrors: BTreeMap<NodeId, Mirror>,
    counters: CoverageCounters,
}

/// The state of a node before its step.
#[derive(Clone, Debug)]
struct StateBefore {
    term: Term,
    commit: Index,
    last: Index,
    leads: bool,
    knows_leader: bool,
}

/// One step of one node.
struct Step<'a> {
    id: NodeId,
    node: &'a Member,
    /// The last index that its replica has applied.
    applied: Index,
    before: StateBefore,
    effects: &'a [Effect<RaftKv>],
}

/// Log entries by index.
type Mirror = BTreeMap<Index, Entry>;

impl Invariants {
    /// Returns the committed entries in order, from index 1.
    pub fn committed(&self) -> &[Entry] {
        self.commitment.entries()
    }

    fn check(&mut self, step: &Step<'_>) -> Checked {
        monotonic::check(step).map_err(violation("monotonic terms and commits"))?;
        exchange::check(step).map_err(violation("terms are exchanged"))?;
        self.confirmation.check(step).map_err(violation("reads are confirmed"))?;
        self.election_safety.check(step).map_err(violation("election safety"))?;
        leader_append_only::check(step).map_err(violation("leader append-only"))?;
        self.log_matching.check(step).map_err(violation("log matching"))?;
        let mirror = self.mirrors.entry(step.id).or_default();
        update(mirror, step);
        state_machine_safety::check(step, mirror, &mut self.commitment)
            .map_err(violation("state machine safety"))?;
        leader_completeness::check(step, &self.commitment)
            .map_err(violation("leader completeness"))?;
        coverage::count(step, &self.commitment, &mut self.counters);
        Ok(())
    }
}

impl Observer<RaftKv> for Invariants {
    fn before(&mut self, view: &View<'_, RaftKv>, id: NodeId, input: &Input<RaftKv>) {
        let Some(node) = view.node(id) else { return };
        let node = node.replica.consensus();
        if let Input::Message { from, message: replica::Message::Consensus(message) } = input {
            self.election_safety.receive(*from, id, message);
            self.confirmation.receive(*from, id, message);
            if matches!(message, Message::Append(append) if append.term < node.term) {
                self.counters.hit("a late message from an earlier term arrived");
            }
        }
        self.before.insert(id, StateBefore::of(node));
    }

    fn after(
        &mut self,
        view: &View<'_, RaftKv>,
        id: NodeId,
        event: &NodeEvent<'_, RaftKv>,
    ) -> Checked {
        self.commitment.release(view).map_err(violation("state machine safety"))?;
        let Some(node) = view.node(id) else { return Ok(()) };
        let (node, applied) = (node.replica.consensus(), node.replica.applied());
        match event {
            NodeEvent::Died => {}
            NodeEvent::Booted => {
                if view.members() == 1 {
                    // A single node leads before its term is on disk, and may use the term again.
                    self.log_matching = log_matching::Entries::default();
                }
                let log = node.log().iter().map(|(index, entry)| (index, entry.clone()));
                self.mirrors.insert(id, log.collect());
            }
            NodeEvent::Stepped(effects) => {
                let Some(before) = self.before.remove(&id) else { return Ok(()) };
                let step = Step { id, node, applied, before, effects };
                self.check(&step)?;
            }
        }
        Ok(())
    }

    fn coverage(&self) -> CoverageCounters {
        self.counters.with(coverage::STATES)
    }
}

impl StateBefore {
    fn of(node: &Member) -> StateBefore {
        StateBefore {
            term: node.term,
            commit: node.commit,
            last: node.log().last(),
            leads: node.is_leader(),
            knows_leader: node.leader.is_some(),
        }
    }
}

impl Step<'_> {
    /// Returns the entries that were appended in this step, with their indexes.
    fn appended(&self) -> impl Iterator<Item = (Index, &Entry)> {
        self.effects.iter().filter_map(|effect| match effect {
            Effect::Append(replica::Record::Consensus(Record::Entry(index, entry))) => {
                Some((*index, entry))
            }
            _ => None,
        })
    }

    /// Returns the messages of the protocol that were sent in this step, with their receivers.
    fn sent(&self) -> impl Iterator<Item = (NodeId, &Message)> {
        self.effects.iter().filter_map(|effect| match effect {
            Effect::Send { to, message: replica::Message::Consensus(it) } => Some((*to, it)),
            _ => None,
        })
    }

    /// Checks whether the node became leader in this step.
    fn elected(&self) -> bool {
        self.node.is_leader() && (!self.before.leads || self.before.term < self.node.term)
    }
}

/// Updates the mirror of a node's log. (`state_machine_safety` removes applied entries, because no
/// check needs them again.)
fn update(mirror: &mut Mirror, step: &Step<'_>) {
    for (index, entry) in step.appended() {
        mirror.split_off(&index);
        mirror.insert(index, entry.clone());
    }
    // If a leader's snapshot does not match the log, it has replaced the log.
    let (base, term) = (step.node.log.base(), step.node.log.base_term());
    if base > step.before.commit && mirror.get(&base).is_none_or(|entry| entry.term != term) {
        mirror.clear();
    }
}
