//! Safety properties of Raft across all nodes, checked after every event of a simulation.
//!
//! Most are those of figure 3 of the paper; each file checks one. A check costs O(what the event
//! changed), except for the one at an election, which walks the new leader's log.
//!
//! An invariant that is never put to the test proves nothing, so the observer also counts how
//! often interesting states were reached ([`Invariants::counters`]).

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

use super::{Entry, Index, RaftKv, Record, Term};
use crate::node::{Effect, Input, NodeId};
use crate::sim::{Coverage, CoverageCounters, Nanos, NodeEvent, Observer, View, Violation};
use commitment::Commitment;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The observer that checks the invariants of a simulated cluster.
#[derive(Debug)]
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
    applied: Index,
    last: Index,
    leads: bool,
    knows_leader: bool,
}

/// One step of one node.
struct Step<'a> {
    id: NodeId,
    node: &'a RaftKv,
    before: StateBefore,
    effects: &'a [Effect<RaftKv>],
}

/// Log entries by index.
type Mirror = BTreeMap<Index, Arc<Entry>>;

impl Default for Invariants {
    fn default() -> Invariants {
        Invariants {
            election_safety: election_safety::Votes::default(),
            confirmation: confirmation::Answers::default(),
            log_matching: log_matching::Entries::default(),
            commitment: Commitment::default(),
            before: BTreeMap::new(),
            mirrors: BTreeMap::new(),
            counters: CoverageCounters::declare(coverage::STATES),
        }
    }
}

impl Invariants {
    /// Returns how often the interesting states were reached.
    pub fn counters(&self) -> &CoverageCounters {
        &self.counters
    }

    /// Returns the committed entries in order, from index 1.
    pub fn committed(&self) -> &[Arc<Entry>] {
        self.commitment.entries()
    }

    fn check(&mut self, step: &Step<'_>) -> Result<(), (&'static str, String)> {
        let named = |name| move |detail| (name, detail);
        monotonic::check(step).map_err(named("monotonic terms and commits"))?;
        exchange::check(step).map_err(named("terms are exchanged"))?;
        self.confirmation.check(step).map_err(named("reads are confirmed"))?;
        self.election_safety.check(step).map_err(named("election safety"))?;
        leader_append_only::check(step).map_err(named("leader append-only"))?;
        self.log_matching.check(step).map_err(named("log matching"))?;
        let mirror = self.mirrors.entry(step.id).or_default();
        update(mirror, step);
        state_machine_safety::check(step, mirror, &mut self.commitment)
            .map_err(named("state machine safety"))?;
        leader_completeness::check(step, &self.commitment).map_err(named("leader completeness"))?;
        coverage::count(step, &self.commitment, &mut self.counters);
        Ok(())
    }
}

impl Coverage for Invariants {
    fn coverage(&self) -> CoverageCounters {
        self.counters.clone()
    }
}

impl Observer<RaftKv> for Invariants {
    fn before(&mut self, view: &View<'_, RaftKv>, id: NodeId, input: &Input<RaftKv>) {
        let Some(node) = view.node(id) else { return };
        if let Input::Message { from, message } = input {
            self.election_safety.receive(*from, id, message);
            self.confirmation.receive(*from, id, message);
        }
        coverage::count_input(node, input, &mut self.counters);
        self.before.insert(id, StateBefore::of(node));
    }

    fn after(
        &mut self,
        view: &View<'_, RaftKv>,
        id: NodeId,
        event: &NodeEvent<'_, RaftKv>,
    ) -> Result<(), Violation> {
        let unsafe_machine = |detail| violation("state machine safety", view.now(), detail);
        self.commitment.release(view).map_err(unsafe_machine)?;
        let Some(node) = view.node(id) else { return Ok(()) };
        match event {
            NodeEvent::Died => {}
            NodeEvent::Booted => {
                if view.members() == 1 {
                    // A single node leads before its term is on disk, and may use the term again.
                    self.log_matching = log_matching::Entries::default();
                }
                let log = node.log().iter().map(|(index, entry)| (index, Arc::clone(entry)));
                self.mirrors.insert(id, log.collect());
            }
            NodeEvent::Stepped(effects) => {
                let Some(before) = self.before.remove(&id) else { return Ok(()) };
                let step = Step { id, node, before, effects };
                let violation = |(property, detail)| violation(property, view.now(), detail);
                self.check(&step).map_err(violation)?;
            }
        }
        Ok(())
    }
}

impl StateBefore {
    fn of(node: &RaftKv) -> StateBefore {
        StateBefore {
            term: node.term(),
            commit: node.commit(),
            applied: node.applied(),
            last: node.log().last(),
            leads: node.is_leader(),
            knows_leader: node.leader.is_some(),
        }
    }
}

impl Step<'_> {
    /// Returns the entries that were appended in this step, with their indexes.
    fn appended(&self) -> impl Iterator<Item = (Index, &Arc<Entry>)> {
        self.effects.iter().filter_map(|effect| match effect {
            Effect::Append(Record::Entry { index, entry }) => Some((*index, entry)),
            _ => None,
        })
    }

    /// Checks whether the node became leader in this step.
    fn elected(&self) -> bool {
        self.node.is_leader() && (!self.before.leads || self.before.term < self.node.term())
    }
}

/// Updates the mirror of a node's log. (`state_machine_safety` removes applied entries, because no
/// check needs them again.)
fn update(mirror: &mut Mirror, step: &Step<'_>) {
    for effect in step.effects {
        match effect {
            Effect::Append(Record::Entry { index, entry }) => {
                mirror.split_off(index);
                mirror.insert(*index, Arc::clone(entry));
            }
            Effect::Rewrite(records) => {
                // If a leader's snapshot does not match the log, it has replaced the log.
                let Some(Record::Snapshot(snapshot)) = records.first() else { continue };
                let here = mirror.get(&snapshot.index).map(|entry| entry.term);
                if here != Some(snapshot.term) {
                    mirror.clear();
                }
            }
            _ => {}
        }
    }
}

fn violation(property: &'static str, at: Nanos, detail: String) -> Violation {
    Violation { property, at, detail }
}
