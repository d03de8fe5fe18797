//! A member of a Paxos group that agrees on a log: its messages, records and state.

mod follower;
mod heartbeat;
mod leader;

use super::{Acceptor, Ballot, Proposal, Slot};
use crate::node::{Config, NodeId};
use crate::options::Reader;
use crate::replica::{Action, Consensus, Data, Timing};
use leader::{Candidate, LeaderState};
use serde::{Deserialize, Serialize};

/// A message between members.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum GroupMessage<V> {
    /// Phase 1a: asks for a promise, and for the values accepted from this slot on.
    Prepare {
        /// The new ballot.
        ballot: Ballot,
        /// The first slot whose chosen value the sender does not know.
        from: Slot,
    },
    /// Phase 1b: the sender will accept nothing below this ballot.
    Promise {
        /// The ballot of the [`Prepare`](GroupMessage::Prepare).
        ballot: Ballot,
        /// The values that it has accepted, with their slots and ballots.
        accepted: Vec<(Slot, Ballot, Option<V>)>,
    },
    /// Phase 2a: asks to accept these values for consecutive slots.
    Accept {
        /// The leader's ballot.
        ballot: Ballot,
        /// The slot of the first value.
        first: Slot,
        /// The values, one per slot.
        values: Vec<Option<V>>,
    },
    /// Phase 2b: the values are accepted and on disk.
    Accepted {
        /// The ballot of the [`Accept`](GroupMessage::Accept).
        ballot: Ballot,
        /// The first slot of the `Accept`.
        first: Slot,
        /// The number of values.
        count: u64,
    },
    /// The leader's heartbeat. It also asks whether the receiver still follows this ballot, and
    /// announces the chosen slots.
    Lead {
        /// The leader's ballot.
        ballot: Ballot,
        /// The number of the heartbeat, used to confirm reads.
        round: u64,
        /// All slots up to this one are chosen.
        chosen: Slot,
        /// The last slot for which the leader has proposed a value.
        last: Slot,
    },
    /// The answer to a heartbeat: the sender has not promised a higher ballot.
    Follow {
        /// The ballot of the heartbeat.
        ballot: Ballot,
        /// The round of the heartbeat.
        round: u64,
        /// Up to this slot, the sender has accepted all of the leader's proposals or knows the
        /// chosen values.
        has: Slot,
        /// The `last` of the heartbeat.
        last: Slot,
    },
    /// A refusal: the sender has promised a higher ballot.
    Refuse {
        /// The promised ballot.
        promised: Ballot,
    },
}

/// A journal record of a member.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GroupRecord<V> {
    /// The member has started ballots up to this round, and must not reuse one.
    Called(u64),
    /// The member has promised this ballot.
    Promised(Ballot),
    /// The member has accepted a value.
    Accepted(Slot, Ballot, Option<V>),
}

/// A timer of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GroupTimer {
    /// The election timeout: nothing was heard from a leader.
    Silence,
    /// The time to start a ballot.
    StartBallot,
    /// The time for the leader's next heartbeat.
    Heartbeat,
}

/// A member of a group.
#[derive(Clone, Debug)]
pub struct Group<V: Data> {
    config: Config,
    timing: Timing,
    /// `accept-quorum` (a majority): the number of nodes that must accept a proposal.
    pub(super) accept_quorum: usize,
    acceptor: Acceptor<Slot, Option<V>>,
    /// The highest round that this node has used or seen.
    round: u64,
    /// All slots up to this one are chosen, and the replica has received their values.
    chosen: Slot,
    role: Role<V>,
    /// The current leader, as long as this node hears from it.
    leader: Option<NodeId>,
    out: Vec<Action<Self>>,
}

/// The role of a member.
#[derive(Clone, Debug)]
enum Role<V> {
    /// Accepts proposals from a leader.
    Follower,
    /// Has started a ballot and collects promises.
    Candidate(Candidate<V>),
    /// Proposes values.
    Leader(LeaderState),
}

impl<V: Data> Consensus for Group<V> {
    type Value = V;
    type Message = GroupMessage<V>;
    type Header = ();
    type Record = GroupRecord<V>;
    type Timer = GroupTimer;

    const HEARTBEAT: GroupTimer = GroupTimer::Heartbeat;

    fn new(config: Config, timing: Timing, options: &mut Reader<'_>) -> Group<V> {
        let members = config.members.len();
        let accept_quorum = match options.number("accept-quorum", 0, 0..=members as u64) {
            0 => members / 2 + 1,
            given => given as usize,
        };
        Group {
            acceptor: Acceptor::new(config.bugs.clone()),
            config,
            timing,
            accept_quorum,
            round: 0,
            chosen: Slot(0),
            role: Role::Follower,
            leader: None,
            out: Vec::new(),
        }
    }

    fn replay(&mut self, record: GroupRecord<V>) -> Result<(), String> {
        match record {
            GroupRecord::Called(round) => self.round = self.round.max(round),
            GroupRecord::Promised(ballot) => _ = self.acceptor.promise(ballot),
            GroupRecord::Accepted(slot, ballot, value) => {
                _ = self.acceptor.accept(ballot, slot, value);
            }
        }
        Ok(())
    }

    fn records(&self) -> Vec<GroupRecord<V>> {
        let mut accepted: Vec<_> = self.acceptor.accepted_from(Slot(0)).collect();
        // Sorted by ballot, because on replay an acceptor rejects everything below its promise.
        accepted.sort_by_key(|(_, proposal)| proposal.ballot);
        let accepted = accepted.into_iter().map(|(slot, Proposal { ballot, value })| {
            GroupRecord::Accepted(slot, *ballot, value.clone())
        });
        let promised = GroupRecord::Promised(self.acceptor.promised());
        accepted.chain([promised, GroupRecord::Called(self.round)]).collect()
    }

    fn compact(&mut self, slot: Slot) {
        self.chosen = self.chosen.max(slot);
        self.acceptor.forget(slot);
    }

    fn start(&mut self) {
        self.step_down();
    }

    fn receive(&mut self, from: NodeId, message: GroupMessage<V>) {
        match message {
            GroupMessage::Prepare { ballot, from: slot } => self.on_prepare(ballot, slot),
            GroupMessage::Promise { ballot, accepted } => self.on_promise(from, ballot, accepted),
            GroupMessage::Accept { ballot, first, values } => self.on_accept(ballot, first, values),
            GroupMessage::Accepted { ballot, first, count } => {
                self.on_accepted(from, ballot, first, count);
            }
            GroupMessage::Lead { ballot, round, chosen, last } => {
                self.on_lead(ballot, round, chosen, last);
            }
            GroupMessage::Follow { ballot, round, has, last } => {
                self.on_follow(from, ballot, round, has, last);
            }
            GroupMessage::Refuse { promised } => self.on_refuse(promised),
        }
    }

    fn install(&mut self, _: NodeId, slot: Slot, (): ()) -> bool {
        // A leader settles all open slots itself.
        let adopts = slot > self.chosen && !self.is_leader();
        if adopts {
            self.compact(slot);
        }
        adopts
    }

    fn on_timer(&mut self, timer: GroupTimer) {
        match timer {
            GroupTimer::Silence => self.on_silence(),
            GroupTimer::StartBallot => self.start_ballot(),
            GroupTimer::Heartbeat => self.on_heartbeat(),
        }
    }

    fn propose(&mut self, value: V) {
        self.propose_all(vec![Some(value)]);
    }

    fn confirm(&mut self, read: u64) {
        let Role::Leader(leader) = &mut self.role else { return };
        leader.rounds.add(read);
        if leader.rounds.is_next_due(self.accept_quorum) {
            self.begin_round();
        }
    }

    fn take_actions(&mut self) -> Vec<Action<Self>> {
        std::mem::take(&mut self.out)
    }

    fn role(&self) -> &'static str {
        match self.role {
            Role::Follower => "follower",
            Role::Candidate(_) => "candidate",
            Role::Leader(_) => "leader",
        }
    }

    fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    fn leader(&self) -> Option<NodeId> {
        self.leader
    }

    fn base(&self) -> Slot {
        self.acceptor.forgotten().unwrap_or_default()
    }

    fn open(&self) -> usize {
        if let Role::Leader(leader) = &self.role { leader.votes.len() } else { 0 }
    }

    fn term(&self) -> u64 {
        self.acceptor.promised().round
    }
}

impl<V: Data> Group<V> {
    /// Reports the next slot to the replica; the accepted value is the chosen one.
    fn report_chosen(&mut self) {
        self.chosen = self.chosen.next();
        let value = self.acceptor.accepted(self.chosen).and_then(|known| known.value.clone());
        self.out.push(Action::Apply(self.chosen, value));
    }

    fn send(&mut self, to: NodeId, message: GroupMessage<V>) {
        self.out.push(Action::Send(to, message));
    }

    fn broadcast(&mut self, message: &GroupMessage<V>) {
        let send = |peer| Action::Send(peer, message.clone());
        self.out.extend(self.config.peers().map(send));
    }

    /// Starts a timer with a random duration between `least` and `most` election timeouts.
    fn start_timer(&mut self, tick: GroupTimer, least: u32, most: u32) {
        let timeout = self.timing.election_timeout;
        self.out.push(Action::SetTimer(tick, timeout * least..=timeout * most));
    }

    /// Returns the ballot of a leader that has settled the slots which earlier leaders left open.
    pub(crate) fn established_ballot(&self) -> Option<Ballot> {
        let Role::Leader(leader) = &self.role else { return None };
        (self.chosen >= leader.floor).then_some(leader.ballot)
    }

    /// Returns the acceptor with this member's promise and accepted values.
    pub fn acceptor(&self) -> &Acceptor<Slot, Option<V>> {
        &self.acceptor
    }
}
