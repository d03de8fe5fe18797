//! Non-blocking commit: the nodes reach consensus on the votes without the coordinator.
//!
//! This is the common part of three-phase commit (Skeen, *Nonblocking Commit Protocols*, 1981)
//! and Paxos Commit (Gray & Lamport, *Consensus on Transaction Commit*, 2006, section 4).
//!
//! In two-phase commit, only the coordinator knows the outcome of a transaction. Here, any node
//! that has waited long enough can end it: it starts a ballot, learns which votes have been
//! accepted, and proposes these again, with "no" for the missing ones. The normal case is ballot
//! 0, which needs no phase 1. The [`Acceptor`] is that of [`crate::paxos`]: one per transaction,
//! with one instance of consensus per participant.
//!
//! | | acceptors | proposals in ballot 0 | quorum |
//! |---|---|---|---|
//! | Paxos Commit | all nodes | each participant: its own vote | a majority |
//! | 3PC | participants, coordinator | coordinator: all "yes" (the third phase) | all live nodes |
//!
//! **Which nodes are live?** Three-phase commit considers a node dead if it does not answer within
//! a timeout. That is correct as long as nodes only crash: a node that has been up since its vote
//! has heard every decision in the meantime. A restarted node may have missed one, so it needs the
//! answers of all nodes. In a partition, each side considers the other dead, and the two may decide
//! differently. Paxos Commit has no such split, because any two majorities share a node.

use super::consensus::{LeaderState, VoteConsensus};
use super::id::TxnId;
use super::message::{Message, Record, Votes};
use super::outcomes::TxnState;
use super::{Cx, Protocol, Shards};
use crate::api::kv::Session;
use crate::api::txn::Response;
use crate::node::NodeId;
use crate::paxos::{Ballot, Proposal};
use std::collections::BTreeSet;
use std::time::Duration;

/// The number of idle sweeps after which a node starts a ballot. The coordinator is first; the
/// others follow one by one, so that they do not outbid each other.
const IDLE_SWEEPS: u32 = 2;
/// In Paxos Commit, a shorter patience than this doubles with each ballot until it is this long.
const PATIENCE_MAX: Duration = Duration::from_millis(200);
/// The longest wait for other nodes' ballots. In a large cluster, locks would outlast a run.
const SILENCE_MAX: Duration = Duration::from_secs(16);

fn leader_of(ballot: Ballot, txn: TxnId) -> NodeId {
    if ballot == Ballot::default() { txn.coordinator } else { ballot.node }
}

impl Shards {
    /// Begins ballot 0 at the coordinator. From now on, other nodes can end the transaction
    /// without the coordinator. So the client's session must be on disk first: if the client
    /// retries after a crash, the transaction must not run again.
    pub(super) fn open_ballot(
        &mut self,
        txn: TxnId,
        participants: BTreeSet<NodeId>,
        session: Option<Session>,
        cx: &mut Cx<'_>,
    ) {
        let consensus =
            self.undecided.entry(txn).or_insert_with(|| VoteConsensus::new(participants));
        consensus.session = session;
        consensus.leadership = Some(LeaderState { proposed: true, ..LeaderState::default() });
        cx.persist(Record::Consensus(txn, consensus.clone()));
    }

    /// Phase 2a: asks the acceptors to accept these votes.
    pub(super) fn propose(
        &mut self,
        txn: TxnId,
        ballot: Ballot,
        participants: &BTreeSet<NodeId>,
        votes: &[(NodeId, bool)],
        cx: &mut Cx<'_>,
    ) {
        let acceptors = self.acceptors(txn, participants);
        let (participants, votes) = (participants.clone(), votes.to_vec());
        self.send_all(&acceptors, &Message::Accept { txn, ballot, participants, votes }, cx);
    }

    /// Phase 2b: accepts votes, unless a higher ballot was promised.
    pub(super) fn on_accept(
        &mut self,
        txn: TxnId,
        ballot: Ballot,
        participants: BTreeSet<NodeId>,
        mut votes: Votes,
        cx: &mut Cx<'_>,
    ) {
        let Some(consensus) = self.consensus_unless_ended(ballot, txn, participants, cx) else {
            return;
        };
        votes.retain(|(who, vote)| consensus.acceptor.accept(ballot, *who, *vote));
        if votes.is_empty() {
            return;
        }
        cx.persist(Record::Consensus(txn, consensus.clone()));
        self.send(leader_of(ballot, txn), Message::Accepted { txn, ballot, votes }, cx);
    }

    /// Handles the answer to phase 2 in a ballot that this node leads.
    pub(super) fn on_accepted(
        &mut self,
        from: NodeId,
        txn: TxnId,
        ballot: Ballot,
        votes: Votes,
        cx: &mut Cx<'_>,
    ) {
        let Some(leadership) = self.led_ballot(txn, ballot) else { return };
        for (who, vote) in votes {
            let (_, acceptors) = leadership.accepted.entry(who).or_insert((vote, BTreeSet::new()));
            acceptors.insert(from);
        }
        self.advance_ballot(txn, false, cx);
    }

    /// Phase 1a: starts a ballot for a transaction whose outcome is overdue.
    fn start_ballot(&mut self, txn: TxnId, cx: &mut Cx<'_>) {
        let Some(consensus) = self.undecided.get_mut(&txn) else { return };
        let round = consensus.acceptor.promised().round + 1;
        let ballot = Ballot { round, node: self.config.id };
        consensus.leadership = Some(LeaderState { ballot, ..LeaderState::default() });
        let participants = consensus.participants.clone();
        let acceptors = self.acceptors(txn, &participants);
        self.send_all(&acceptors, &Message::StartBallot { txn, ballot, participants }, cx);
    }

    /// Phase 1b: promises to accept nothing below this ballot, and returns the accepted votes.
    pub(super) fn on_call(
        &mut self,
        txn: TxnId,
        ballot: Ballot,
        participants: BTreeSet<NodeId>,
        cx: &mut Cx<'_>,
    ) {
        let Some(consensus) = self.consensus_unless_ended(ballot, txn, participants, cx) else {
            return;
        };
        if !consensus.acceptor.promise(ballot) {
            return;
        }
        let accepted = consensus.acceptor.accepted_from(NodeId(0));
        let accepted = accepted.map(|(who, known)| (who, known.ballot, known.value)).collect();
        cx.persist(Record::Consensus(txn, consensus.clone()));
        self.send(ballot.node, Message::Promise { txn, ballot, accepted }, cx);
    }

    pub(super) fn on_promise(
        &mut self,
        from: NodeId,
        txn: TxnId,
        ballot: Ballot,
        accepted: Vec<(NodeId, Ballot, bool)>,
        cx: &mut Cx<'_>,
    ) {
        let Some(leadership) = self.led_ballot(txn, ballot) else { return };
        leadership.promises.insert(from);
        for (who, ballot, value) in accepted {
            if leadership.known.get(&who).is_none_or(|known| known.ballot < ballot) {
                leadership.known.insert(who, Proposal { ballot, value });
            }
        }
        self.advance_ballot(txn, false, cx);
    }

    /// Takes the next step of a ballot that this node leads, if enough nodes have answered.
    /// `late` means that the timeout for missing answers has passed.
    pub(super) fn advance_ballot(&mut self, txn: TxnId, late: bool, cx: &mut Cx<'_>) {
        let Some(consensus) = self.undecided.get(&txn) else { return };
        let Some(leadership) = &consensus.leadership else { return };
        let is_quorum = |nodes: &BTreeSet<NodeId>| {
            if self.protocol == Protocol::Paxos {
                return nodes.len() > self.config.members.len() / 2;
            }
            let always_up = !consensus.restarted && nodes.contains(&self.config.id);
            late && always_up || self.acceptors(txn, &consensus.participants).is_subset(nodes)
        };
        if !leadership.proposed {
            if is_quorum(&leadership.promises) {
                let known = |who| leadership.known.get(who).is_some_and(|known| known.value);
                let votes = consensus.participants.iter().map(|who| (*who, known(who)));
                let votes: Votes = votes.collect();
                let (ballot, participants) = (leadership.ballot, consensus.participants.clone());
                self.propose(txn, ballot, &participants, &votes, cx);
                if let Some(leadership) = self.led_ballot(txn, ballot) {
                    leadership.proposed = true;
                }
            }
            return;
        }
        let chosen = |who| leadership.accepted.get(who).is_some_and(|(_, by)| is_quorum(by));
        if consensus.participants.iter().all(chosen)
            && (late || !self.coordinator.lacks_results(txn))
        {
            let commit = leadership.accepted.values().all(|(vote, _)| *vote);
            self.conclude(txn, commit, cx);
        }
    }

    /// Ends a transaction with this outcome; the coordinator also answers its client.
    pub(super) fn conclude(&mut self, txn: TxnId, commit: bool, cx: &mut Cx<'_>) {
        let Some(consensus) = self.undecided.get_mut(&txn) else { return };
        consensus.leadership = None;
        let participants = consensus.participants.clone();
        if txn.coordinator == self.config.id {
            if commit {
                return self.commit(txn, &participants, cx);
            }
            if self.coordinator.has_open(txn) {
                let reason = "a participant did not vote in time".to_owned();
                return self.abort(txn, Response::Aborted { reason }, cx);
            }
        }
        self.send_all(&self.acceptors(txn, &participants), &Message::Decide { txn, commit }, cx);
    }

    /// Continues without the nodes that do not answer, and starts ballots for idle transactions.
    pub(super) fn sweep_undecided(&mut self, cx: &mut Cx<'_>) {
        let backoff_max = match self.protocol {
            Protocol::Paxos => PATIENCE_MAX.as_nanos().div_ceil(self.sweep.as_nanos()) as u32,
            _ => 1,
        };
        let open: Vec<TxnId> = self.undecided.keys().copied().collect();
        for txn in open {
            let rank = self.ballot_rank(txn);
            let Some(consensus) = self.undecided.get_mut(&txn) else { continue };
            consensus.silence += 1;
            // A ballot that is replaced before its answers arrive never ends.
            let backoff = 2_u32.pow(consensus.acceptor.promised().round.min(16) as u32);
            let patience = (IDLE_SWEEPS + rank) * backoff.min(backoff_max);
            if consensus.silence > patience || self.sweep * consensus.silence > SILENCE_MAX {
                consensus.silence = 0;
                self.start_ballot(txn, cx);
            } else if consensus.silence > 1 {
                self.advance_ballot(txn, true, cx);
            }
        }
    }

    /// Returns how many other nodes start a ballot for a transaction before this one does.
    fn ballot_rank(&self, txn: TxnId) -> u32 {
        let members = &self.config.members;
        let position = |id| members.iter().position(|member| *member == id).unwrap_or(0);
        let distance = position(self.config.id) + members.len() - position(txn.coordinator);
        // In three-phase commit, a restarted node needs the answers of all nodes.
        let is_last = self.protocol == Protocol::ThreePhase
            && self.undecided.get(&txn).is_some_and(|consensus| consensus.restarted);
        (distance % members.len() + if is_last { members.len() } else { 0 }) as u32
    }

    /// Returns the acceptors of a transaction, which also have to learn its outcome.
    pub(super) fn acceptors(
        &self,
        txn: TxnId,
        participants: &BTreeSet<NodeId>,
    ) -> BTreeSet<NodeId> {
        let mut acceptors = participants.clone();
        match self.protocol {
            Protocol::TwoPhase => {}
            Protocol::ThreePhase => _ = acceptors.insert(txn.coordinator),
            Protocol::Paxos => acceptors.extend(&self.config.members),
        }
        acceptors
    }

    fn led_ballot(&mut self, txn: TxnId, ballot: Ballot) -> Option<&mut LeaderState> {
        let leadership = self.undecided.get_mut(&txn)?.leadership.as_mut()?;
        (leadership.ballot == ballot).then_some(leadership)
    }

    /// Returns the consensus state of a transaction. If the outcome is already known, sends it to
    /// the leader of `ballot` instead.
    pub(super) fn consensus_unless_ended(
        &mut self,
        ballot: Ballot,
        txn: TxnId,
        participants: BTreeSet<NodeId>,
        cx: &mut Cx<'_>,
    ) -> Option<&mut VoteConsensus> {
        match self.state_of(txn) {
            TxnState::Open => {
                let consensus = self.undecided.entry(txn);
                let consensus = consensus.or_insert_with(|| VoteConsensus::new(participants));
                // Ballots that this node refuses must not keep it from starting a higher one.
                if ballot >= consensus.acceptor.promised() {
                    consensus.silence = 0;
                }
                Some(consensus)
            }
            TxnState::Ended(known) => {
                if let Some(commit) = known {
                    self.send(leader_of(ballot, txn), Message::Decide { txn, commit }, cx);
                }
                None
            }
        }
    }

    /// Returns the number below which this coordinator knows the outcome of all its transactions;
    /// `next` is about to begin.
    pub(super) fn settled(&self, next: TxnId) -> u64 {
        let mut open = self.undecided.range(TxnId { number: 0, ..next }..=next);
        // In three-phase commit, ballot 0 begins only after the votes.
        let waiting = self.coordinator.oldest_open().unwrap_or(next);
        open.next().map_or(next, |(txn, _)| *txn).min(waiting).number
    }

    /// Returns the outcome of a transaction if this node knows it. A coordinator knows all
    /// open transactions and all commits that some node has yet to learn of; the others have
    /// aborted.
    pub(super) fn state_of(&self, txn: TxnId) -> TxnState {
        let state = self.state.outcomes.state_of(txn);
        let open = self.undecided.contains_key(&txn) || self.coordinator.has_open(txn);
        if matches!(state, TxnState::Ended(Some(_))) || txn.coordinator != self.config.id || open {
            return state;
        }
        TxnState::Ended(Some(self.coordinator.committed.contains_key(&txn)))
    }
}
