//! Safety properties of Paxos across all nodes, checked after every event of a simulation.
//!
//! * *One value per ballot*: in one ballot, a slot has one value (Lamport 2001, section 2.2, P2a).
//! * *A chosen value never changes*: once enough nodes have accepted a value in one ballot, all
//!   higher ballots propose it too (section 2.2, P2b).
//! * *Only chosen values are learned* (section 2.1). Together with the previous property, this
//!   makes all logs equal.
//! * *Promises are kept*, even after restarts (section 2.5).
//!
//! A promise or vote counts when it arrives: before that, a power failure can undo it together
//! with the node's memory of it. This also applies to a leader that decides alone, with an accept
//! quorum of one.

use super::{Ballot, GroupMessage, GroupRecord, PaxosReplica, Slot};
use crate::node::{Effect, Input, NodeId};
use crate::replica::{Consensus, Entry, Message, Record, StateMachine};
use crate::sim::{Broken, Checked, CoverageCounters, NodeEvent, Observer, View, violation};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// States that a good hunt should reach.
const STATES: &[&str] = &[
    "a gap in the log was filled",
    "a leader took over",
    "a leader was deposed",
    "a member received the state of another",
    "a message from an earlier ballot was refused",
    "an accepted value was replaced",
    "an earlier leader's value was proposed again",
    "two members were leaders at the same time",
];

type Value<C> = Option<Arc<Entry<C>>>;
/// With `M::Command` in a field, `derive` would require a default command.
type Command<M> = <M as StateMachine>::Command;

/// The observer that checks the invariants of a simulated cluster.
#[derive(Debug, Default)]
pub struct Invariants<M: StateMachine> {
    slots: BTreeMap<Slot, SlotHistory<Command<M>>>,
    /// The highest ballot that each node is known to have promised.
    promises: BTreeMap<NodeId, Ballot>,
    /// The values that each running node has accepted but not applied.
    accepted: BTreeMap<NodeId, BTreeMap<Slot, Value<Command<M>>>>,
    before: StateBefore,
    /// A violation found while handling a message.
    violation: Option<Broken>,
    counters: CoverageCounters,
}

/// Checks whether a node is a leader that decides without the others. It may lose such a decision
/// in a power failure, as long as no other node has learned of it.
pub(crate) fn decides_alone<M: StateMachine>(node: &PaxosReplica<M>) -> bool {
    node.consensus().is_leader() && node.consensus().accept_quorum == 1
}

/// All proposals and votes for one slot.
#[derive(Debug)]
struct SlotHistory<C> {
    proposed: BTreeMap<Ballot, Value<C>>,
    /// The nodes that have accepted each ballot's proposal, without the ballot's leader.
    votes: BTreeMap<Ballot, BTreeSet<NodeId>>,
    /// The lowest ballot in which a value was chosen.
    chosen: Option<Ballot>,
}

/// The state of a node before its step.
#[derive(Clone, Copy, Debug, Default)]
struct StateBefore {
    promised: Ballot,
    applied: Slot,
    leads: bool,
    /// Whether the step may install the state of another node.
    state: bool,
}

impl<C> Default for SlotHistory<C> {
    fn default() -> Self {
        SlotHistory { proposed: BTreeMap::new(), votes: BTreeMap::new(), chosen: None }
    }
}

impl<C: PartialEq> SlotHistory<C> {
    /// Checks whether the value of a ballot is chosen, and returns a violation if it contradicts
    /// another. The leader accepts its own proposal before it sends it.
    fn count_votes(&mut self, ballot: Ballot, quorum: usize) -> Option<Broken> {
        let votes = self.votes.get(&ballot).map_or(0, BTreeSet::len) + 1;
        // A node that learned the slot from another's state seems to vote in its old ballot.
        let is_chosen = votes >= quorum && self.proposed.contains_key(&ballot);
        if !is_chosen || self.chosen.is_some_and(|known| known <= ballot) {
            return None;
        }
        self.chosen = Some(ballot);
        self.contradiction()
    }

    /// Returns a violation if a later ballot proposes another value than the chosen one.
    fn contradiction(&self) -> Option<Broken> {
        let chosen = self.chosen?;
        let value = self.proposed.get(&chosen)?;
        let (other, _) = self.proposed.range(chosen..).find(|(_, other)| *other != value)?;
        let detail = format!(
            "ballot {other} proposes a different value from the one chosen in ballot {chosen}"
        );
        Some(("a chosen value never changes", detail))
    }
}

impl<M: StateMachine> Invariants<M> {
    /// Records a message from `from` on its arrival.
    fn on_message(
        &mut self,
        from: NodeId,
        message: &GroupMessage<Arc<Entry<M::Command>>>,
        quorum: usize,
    ) {
        if let GroupMessage::Promise { ballot, .. } | GroupMessage::Accepted { ballot, .. } =
            message
        {
            let promised = self.promises.entry(from).or_default();
            *promised = (*ballot).max(*promised);
        }
        // Votes for slots that the receiver has applied add nothing: their values are known to be
        // chosen.
        let open = self.before.applied.next();
        let (ballot, slots) = match message {
            GroupMessage::Accept { ballot, first, values } => {
                return self.on_proposal(*ballot, (first.0..).map(Slot).zip(values), quorum);
            }
            GroupMessage::Accepted { ballot, first, count } => {
                (ballot, open.max(*first)..first.plus(*count as usize).max(open))
            }
            GroupMessage::Follow { ballot, has, .. } => (ballot, open..has.next().max(open)),
            _ => return,
        };
        for (_, history) in self.slots.range_mut(slots) {
            history.votes.entry(*ballot).or_default().insert(from);
            self.violation = self.violation.take().or_else(|| history.count_votes(*ballot, quorum));
        }
    }

    /// Records a leader's proposals on their arrival.
    fn on_proposal<'a>(
        &mut self,
        ballot: Ballot,
        values: impl Iterator<Item = (Slot, &'a Value<M::Command>)>,
        quorum: usize,
    ) {
        for (slot, value) in values {
            let history = self.slots.entry(slot).or_default();
            if history.proposed.entry(ballot).or_insert_with(|| value.clone()) != value {
                let detail = format!("slot {slot} has two values in ballot {ballot}");
                self.violation.get_or_insert(("one value per ballot", detail));
            }
            if self.violation.is_none() {
                self.violation =
                    history.contradiction().or_else(|| history.count_votes(ballot, quorum));
            }
        }
    }

    /// Tracks the values that a node accepts.
    fn track_accepted(&mut self, id: NodeId, effects: &[Effect<PaxosReplica<M>>]) {
        let accepted = self.accepted.entry(id).or_default();
        for effect in effects {
            if let Effect::Append(Record::Consensus(GroupRecord::Accepted(slot, _, value))) = effect
                && accepted.insert(*slot, value.clone()).is_some_and(|before| before != *value)
            {
                self.counters.hit("an accepted value was replaced");
            }
        }
    }

    /// Checks that the values that a node has just applied are the chosen ones.
    fn check_applied(&mut self, id: NodeId, applied: Slot) -> Result<(), String> {
        let open = self.accepted.entry(id).or_default();
        let later = open.split_off(&applied.next());
        for (slot, value) in std::mem::replace(open, later) {
            if self.before.state || slot <= self.before.applied {
                continue;
            }
            let history = self.slots.get(&slot);
            let chosen = history.and_then(|history| history.proposed.get(&history.chosen?));
            if chosen != Some(&value) {
                return Err(format!("{id} applies a value for slot {slot} that was not chosen"));
            }
        }
        Ok(())
    }

    fn check_promises(&self, id: NodeId, node: &PaxosReplica<M>) -> Result<(), String> {
        let known = self.promises.get(&id).copied().unwrap_or_default().max(self.before.promised);
        let promised = node.consensus().acceptor().promised();
        if promised < known {
            return Err(format!("{id} has promised ballot {known}, but would accept {promised}"));
        }
        Ok(())
    }

    fn count(
        &mut self,
        view: &View<'_, PaxosReplica<M>>,
        node: &PaxosReplica<M>,
        effects: &[Effect<PaxosReplica<M>>],
    ) {
        let (leads, led) = (node.consensus().is_leader(), self.before.leads);
        if led && !leads {
            self.counters.hit("a leader was deposed");
        }
        if leads && !led {
            self.counters.hit("a leader took over");
            if view.nodes().filter(|(_, node)| node.consensus().is_leader()).count() > 1 {
                self.counters.hit("two members were leaders at the same time");
            }
        }
        for effect in effects {
            match effect {
                Effect::Append(Record::Consensus(GroupRecord::Accepted(_, _, value)))
                    if leads && !led =>
                {
                    self.counters.hit(match value {
                        Some(_) => "an earlier leader's value was proposed again",
                        None => "a gap in the log was filled",
                    });
                }
                Effect::Send {
                    message: Message::Consensus(GroupMessage::Refuse { .. }), ..
                } => {
                    self.counters.hit("a message from an earlier ballot was refused");
                }
                Effect::Rewrite(_) if self.before.state => {
                    self.counters.hit("a member received the state of another");
                }
                _ => {}
            }
        }
    }
}

impl<M: StateMachine> Observer<PaxosReplica<M>> for Invariants<M> {
    fn before(
        &mut self,
        view: &View<'_, PaxosReplica<M>>,
        id: NodeId,
        input: &Input<PaxosReplica<M>>,
    ) {
        let Some(node) = view.node(id) else { return };
        let group = node.consensus();
        self.before = StateBefore {
            promised: group.acceptor().promised(),
            applied: node.applied(),
            leads: group.is_leader(),
            state: matches!(input, Input::Message { message: Message::State(..), .. }),
        };
        if let Input::Message { from, message: Message::Consensus(message) } = input {
            self.on_message(*from, message, group.accept_quorum);
        }
    }

    fn after(
        &mut self,
        view: &View<'_, PaxosReplica<M>>,
        id: NodeId,
        event: &NodeEvent<'_, PaxosReplica<M>>,
    ) -> Checked {
        let Some(node) = view.node(id) else { return Ok(()) };
        match event {
            NodeEvent::Died => return Ok(()),
            NodeEvent::Booted => {
                self.before = StateBefore::default();
                let accepted = node.consensus().acceptor().accepted_from(Slot(0));
                let accepted = accepted.map(|(slot, known)| (slot, known.value.clone()));
                self.accepted.insert(id, accepted.collect());
            }
            NodeEvent::Stepped(effects) => {
                self.count(view, node, effects);
                self.track_accepted(id, effects);
                if let Some(broken) = self.violation.take() {
                    return Err(broken);
                }
                let learned = self.check_applied(id, node.applied());
                if !decides_alone(node) {
                    learned.map_err(violation("only chosen values are learned"))?;
                }
            }
        }
        self.check_promises(id, node).map_err(violation("promises are kept"))
    }

    fn coverage(&self) -> CoverageCounters {
        self.counters.with(STATES)
    }
}
