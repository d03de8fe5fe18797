//! The follower's side: promises, accepted values, and learning which values are chosen.
//!
//! A follower does not count votes. The leader announces up to which slot the log is chosen, and
//! within one ballot each slot has only one value. So the values that the follower has accepted
//! in the leader's ballot are the chosen ones (Lamport 2001, section 2.3, with the leader as the
//! distinguished learner).

use super::{GroupMessage, GroupRecord, GroupTimer, Role};
use crate::bugs::Bug;
use crate::node::NodeId;
use crate::paxos::{Ballot, Group, Slot};
use crate::replica::{Action, Consensus, Data};

impl<V: Data> Group<V> {
    /// Phase 1b: promises a ballot, unless this node still hears from a leader.
    pub(super) fn on_prepare(&mut self, ballot: Ballot, slot: Slot) {
        if self.leader.is_some() {
            return;
        }
        if slot <= self.base() {
            // The promise would lack the slots that were discarded here.
            return self.out.push(Action::SendState(ballot.node, ()));
        }
        if !self.acceptor.promise(ballot) {
            return self.refuse(ballot.node);
        }
        self.out.push(Action::Persist(GroupRecord::Promised(ballot)));
        // Gives the candidate time to become the leader before this node starts a ballot itself.
        self.start_timer(GroupTimer::StartBallot, 1, 2);
        let accepted = self.acceptor.accepted_from(slot);
        let accepted = accepted.map(|(slot, known)| (slot, known.ballot, known.value.clone()));
        let accepted = accepted.collect();
        self.send(ballot.node, GroupMessage::Promise { ballot, accepted });
    }

    /// Phase 2b: accepts values.
    pub(super) fn on_accept(&mut self, ballot: Ballot, first: Slot, values: Vec<Option<V>>) {
        if !self.follow(ballot) {
            return;
        }
        let count = values.len() as u64;
        for (slot, value) in (first.0..).map(Slot).zip(values) {
            if self.acceptor.accept(ballot, slot, value.clone()) {
                self.out.push(Action::Persist(GroupRecord::Accepted(slot, ballot, value)));
            }
        }
        self.send(ballot.node, GroupMessage::Accepted { ballot, first, count });
    }

    /// Handles a heartbeat: learns chosen values, and confirms that the sender may still lead.
    pub(super) fn on_lead(&mut self, ballot: Ballot, round: u64, chosen: Slot, last: Slot) {
        if !self.follow(ballot) {
            return;
        }
        while self.chosen < chosen && self.has_accepted(self.chosen.next(), ballot) {
            self.report_chosen();
        }
        let mut has = self.chosen;
        while has < last && self.has_accepted(has.next(), ballot) {
            has = has.next();
        }
        self.send(ballot.node, GroupMessage::Follow { ballot, round, has, last });
    }

    /// Checks whether this node has accepted the value proposed for `slot` in this ballot.
    fn has_accepted(&self, slot: Slot, ballot: Ballot) -> bool {
        self.acceptor.accepted(slot).is_some_and(|known| known.ballot == ballot)
    }

    /// Follows the leader of this ballot, unless it is outdated. Returns whether it does.
    fn follow(&mut self, ballot: Ballot) -> bool {
        // The bug: followers acknowledge any leader, and a leader yields to none.
        if self.config.has(Bug::NoFencing) {
            if self.is_leader() {
                return false;
            }
        } else if ballot < self.acceptor.promised() {
            self.refuse(ballot.node);
            return false;
        }
        self.round = self.round.max(ballot.round);
        if !matches!(self.role, Role::Follower) {
            self.step_down();
        }
        self.leader = Some(ballot.node);
        self.start_timer(GroupTimer::Silence, 1, 1);
        true
    }

    fn refuse(&mut self, to: NodeId) {
        self.send(to, GroupMessage::Refuse { promised: self.acceptor.promised() });
    }
}
