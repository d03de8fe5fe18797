//! Ballots, leadership and proposals (Lamport 2001, sections 2.4, 2.5 and 3).
//!
//! Any member may become the leader, even one that lacks much of the log. A member that hears
//! from no leader starts a ballot for all slots at once (*phase 1*). With enough promises, it
//! becomes the leader: those nodes reject all lower ballots, and their answers contain every
//! value that may already be chosen. The new leader proposes these values again, and an empty
//! value where it found none, so that the log has no holes. From then on, each new value costs
//! one round trip (*phase 2*).
//!
//! **Quorums.** Phase 2 needs `accept-quorum` nodes. Phase 1 needs so many that each of its quorums
//! shares a node with each quorum of phase 2. They need not be majorities (Howard, Malkhi &
//! Spiegelman, *Flexible Paxos*, 2016): a small phase 2 quorum makes writes fast, but an election
//! then needs more nodes.
//!
//! **Stable leadership.** Ballots alone keep the log safe, but members that keep outbidding each
//! other make no progress (section 2.4). So a member that hears from a leader ignores new
//! ballots, and a candidate asks its own acceptor last: if it returns from a partition while the
//! others have a leader, nothing changes.

use super::{GroupMessage, GroupRecord, GroupTimer, Role};
use crate::bugs::Bug;
use crate::node::NodeId;
use crate::paxos::{Ballot, Group, Proposal, Slot};
use crate::replica::{Action, Consensus, Data, Rounds};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeBounds;

/// The maximum number of values that are sent again in one message.
const RESENT_MAX: usize = 256;
/// A follower that lacks this many chosen values gets the whole state. With one batch per
/// heartbeat, it might never catch up.
const BEHIND_MAX: usize = 2 * RESENT_MAX;

/// The state of a member during phase 1.
#[derive(Clone, Debug)]
pub(super) struct Candidate<V> {
    ballot: Ballot,
    promises: BTreeSet<NodeId>,
    /// For each slot, the proposal with the highest ballot among the promises.
    found: BTreeMap<Slot, Proposal<Option<V>>>,
}

/// The state of a leader.
#[derive(Clone, Debug)]
pub(super) struct LeaderState {
    pub(super) ballot: Ballot,
    /// The last slot for which an earlier leader may have chosen a value.
    pub(super) floor: Slot,
    /// The last slot for which it has proposed a value.
    pub(super) last: Slot,
    /// The nodes that have accepted each proposal not yet reported to the replica.
    pub(super) votes: BTreeMap<Slot, BTreeSet<NodeId>>,
    pub(super) rounds: Rounds,
    /// The followers that were sent the whole state, each with the first slot that it lacked, and
    /// the heartbeats until it may get the state for that slot again.
    pub(super) states_sent: BTreeMap<NodeId, (Slot, u32)>,
}

impl<V> Candidate<V> {
    fn learn(&mut self, slot: Slot, proposal: Proposal<Option<V>>) {
        let newer = |known: &Proposal<_>| known.ballot < proposal.ballot;
        if self.found.get(&slot).is_none_or(newer) {
            self.found.insert(slot, proposal);
        }
    }
}

impl<V: Data> Group<V> {
    /// Handles the election timeout. A random delay decides which member starts a ballot first.
    pub(super) fn on_silence(&mut self) {
        if !self.is_leader() {
            self.leader = None;
            self.start_timer(GroupTimer::StartBallot, 0, 1);
        }
    }

    /// Phase 1a: starts a ballot. If it fails, a timer starts a higher one.
    pub(super) fn start_ballot(&mut self) {
        if self.leader.is_some() {
            return;
        }
        self.round += 1;
        self.out.push(Action::Persist(GroupRecord::Called(self.round)));
        let ballot = Ballot { round: self.round, node: self.config.id };
        let (promises, found) = (BTreeSet::new(), BTreeMap::new());
        self.role = Role::Candidate(Candidate { ballot, promises, found });
        self.broadcast(&GroupMessage::Prepare { ballot, from: self.chosen.next() });
        self.start_timer(GroupTimer::StartBallot, 1, 2);
        self.count_promises();
    }

    /// Handles the answer to phase 1 at the candidate.
    pub(super) fn on_promise(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        accepted: Vec<(Slot, Ballot, Option<V>)>,
    ) {
        let Role::Candidate(candidate) = &mut self.role else { return };
        if ballot != candidate.ballot && !self.config.has(Bug::OldPromise) {
            return;
        }
        candidate.promises.insert(from);
        for (slot, ballot, value) in accepted {
            candidate.learn(slot, Proposal { ballot, value });
        }
        self.count_promises();
    }

    /// With enough promises from others, asks this node's own acceptor and becomes the leader.
    fn count_promises(&mut self) {
        let quorum = self.config.members.len() + 1 - self.accept_quorum;
        let Role::Candidate(candidate) = &mut self.role else { return };
        if candidate.promises.len() + 1 < quorum {
            return;
        } else if !self.acceptor.promise(candidate.ballot) {
            return self.on_refuse(self.acceptor.promised());
        }
        self.out.push(Action::Persist(GroupRecord::Promised(candidate.ballot)));
        for (slot, proposal) in self.acceptor.accepted_from(self.chosen.next()) {
            candidate.learn(slot, proposal.clone());
        }
        let (ballot, found) = (candidate.ballot, std::mem::take(&mut candidate.found));
        self.become_leader(ballot, found);
    }

    /// Becomes the leader, and first settles the slots that earlier leaders have left open.
    fn become_leader(&mut self, ballot: Ballot, mut found: BTreeMap<Slot, Proposal<Option<V>>>) {
        let (last, votes) = (self.chosen, BTreeMap::new());
        let floor = found.last_key_value().map_or(last, |(slot, _)| last.max(*slot));
        self.leader = Some(self.config.id);
        let (rounds, states_sent) = Default::default();
        self.role = Role::Leader(LeaderState { ballot, floor, last, votes, rounds, states_sent });
        let open = (last.0 + 1..=floor.0).map(Slot);
        self.propose_all(open.map(|slot| found.remove(&slot)?.value).collect());
        self.on_heartbeat();
    }

    /// Phase 2a: proposes values for the next slots.
    pub(super) fn propose_all(&mut self, values: Vec<Option<V>>) {
        // The bug: values count at once, but reach disk and followers only with a heartbeat.
        let is_lazy = self.config.has(Bug::AckBeforeJournal);
        let write = if is_lazy { Action::Append } else { Action::Persist };
        let Role::Leader(leader) = &mut self.role else { return };
        let (ballot, first) = (leader.ballot, leader.last.next());
        leader.last = leader.last.plus(values.len());
        for (slot, value) in (first.0..).map(Slot).zip(&values) {
            leader.votes.insert(slot, BTreeSet::from([self.config.id]));
            self.acceptor.accept(ballot, slot, value.clone());
            self.out.push(write(GroupRecord::Accepted(slot, ballot, value.clone())));
        }
        if !values.is_empty() {
            if !is_lazy {
                self.broadcast(&GroupMessage::Accept { ballot, first, values });
            }
            self.count_votes();
        }
    }

    /// Handles the answer to phase 2 at the leader.
    pub(super) fn on_accepted(&mut self, from: NodeId, ballot: Ballot, first: Slot, count: u64) {
        let Role::Leader(leader) = &self.role else { return };
        if leader.ballot != ballot {
            return;
        }
        // If commits wait for a follower that is catching up, it gets the next batch at once.
        let (next, last) = (first.plus(count as usize), leader.last);
        let lacks = |slot| leader.votes.get(&slot).is_some_and(|votes| !votes.contains(&from));
        if count == RESENT_MAX as u64 && lacks(first) && lacks(next) {
            self.resend(from, next, last);
        }
        self.record_votes(from, first..next);
    }

    /// Records that a follower has accepted the proposals for these slots.
    pub(super) fn record_votes(&mut self, from: NodeId, slots: impl RangeBounds<Slot>) {
        let Role::Leader(leader) = &mut self.role else { return };
        for (_, votes) in leader.votes.range_mut(slots) {
            votes.insert(from);
        }
        self.count_votes();
    }

    /// Reports chosen values to the replica, up to the first slot that is still open.
    fn count_votes(&mut self) {
        let quorum = if self.config.has(Bug::AckBeforeJournal) { 1 } else { self.accept_quorum };
        loop {
            let has_bug = self.config.has(Bug::HalfSeen);
            let Role::Leader(leader) = &mut self.role else { return };
            let Some(first) = leader.votes.first_entry() else { break };
            if first.get().len() < quorum && !(has_bug && *first.key() <= leader.floor) {
                break;
            }
            first.remove();
            self.report_chosen();
        }
        self.answer_reads();
    }

    /// Resends the proposals that a follower lacks. Proposing a chosen value again in a later
    /// ballot is safe, so followers learn only from the leader's proposals.
    pub(super) fn resend(&mut self, to: NodeId, first: Slot, last: Slot) {
        let base = self.base();
        let Role::Leader(leader) = &mut self.role else { return };
        if first <= base || first.plus(BEHIND_MAX) <= self.chosen {
            // A follower that returns answers many old heartbeats at once.
            if leader.states_sent.get(&to).is_none_or(|(lacked, _)| *lacked < first) {
                leader.states_sent.insert(to, (first, self.timing.state_beats()));
                self.out.push(Action::SendState(to, ()));
            }
            return;
        }
        let ballot = leader.ballot;
        let values = self.acceptor.accepted_from(first).take_while(|(slot, _)| *slot <= last);
        let values = values.map(|(_, proposal)| proposal.value.clone());
        let values = values.take(RESENT_MAX).collect();
        self.send(to, GroupMessage::Accept { ballot, first, values });
    }

    /// Resends the proposals that commits wait for, if the follower is too far behind to get them
    /// with the next batch.
    pub(super) fn resend_open(&mut self, to: NodeId, has: Slot, last: Slot) {
        let Role::Leader(leader) = &self.role else { return };
        if let Some((&open, votes)) = leader.votes.first_key_value()
            && (has.plus(RESENT_MAX).next()..=last).contains(&open)
            && !votes.contains(&to)
        {
            self.resend(to, open, last);
        }
    }

    /// Handles a refusal: another node has promised a higher ballot.
    pub(super) fn on_refuse(&mut self, promised: Ballot) {
        self.round = self.round.max(promised.round);
        if matches!(&self.role, Role::Leader(leader) if leader.ballot < promised) {
            self.step_down();
        }
    }

    /// Becomes a follower without a known leader.
    pub(crate) fn step_down(&mut self) {
        if self.is_leader() {
            self.out.push(Action::Deposed);
        }
        self.role = Role::Follower;
        self.leader = None;
        self.start_timer(GroupTimer::Silence, 1, 1);
    }
}
