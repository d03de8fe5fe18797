//! The leader's side of replication (paper 5.3 and 5.4.2; thesis 10.2).
//!
//! For each follower, the leader tracks the next entry to send and the index up to which the logs
//! are known to match. As long as they match, the leader *streams*: it sends entries at once,
//! without waiting for acknowledgements. If a message gets lost, the follower rejects the next
//! one, and reports which term it has at that index and where that term begins. So the leader can
//! step back by whole terms instead of single entries. It then *probes* with empty messages until
//! it finds the point where the logs match, and streams again. A follower whose next entry is
//! compacted gets a snapshot (*install*).
//!
//! An entry is committed when a majority has it **and it belongs to the leader's own term**
//! (paper, 5.4.2 and figure 8); that also commits all earlier entries. A majority is not enough for
//! an older entry, because a node without it could still be elected if its log ends in a later
//! term. So a leader begins its term with an entry that has no value.
//!
//! Each message also carries the number of the latest heartbeat, its *round*. A read waits until a
//! majority has answered a round that began after the read, which proves that the leader still led.

use super::{Append, AppendReply, AppendResult, Entry, Message, Raft, Role, Timer};
use crate::bugs::Bug;
use crate::node::NodeId;
use crate::replica::{Action, Data, Index, Rounds};
use std::collections::BTreeMap;

/// The maximum number of entries in one message.
const MAX_ENTRIES: usize = 256;
/// The maximum number of unacknowledged messages with entries per follower. Further entries wait
/// for an acknowledgement and are then sent together.
const MAX_IN_FLIGHT: u32 = 8;

/// The state of a leader.
#[derive(Clone, Debug)]
pub(super) struct LeaderState {
    peers: BTreeMap<NodeId, Progress>,
    /// The index of the entry with which the leader began its term. Reads wait until it is applied,
    /// because only then does the leader know all earlier commits.
    floor: Index,
    /// The rounds, and the reads that wait for them.
    pub(super) rounds: Rounds,
}

/// The leader's view of a follower.
#[derive(Clone, Debug)]
struct Progress {
    /// The index of the next entry to send.
    next: Index,
    /// The index up to which the logs are known to match.
    matched: Index,
    flow: Flow,
    /// Whether the follower has answered since the last quorum check.
    responsive: bool,
}

/// The way in which the leader sends to a follower.
#[derive(Clone, Debug)]
enum Flow {
    /// The leader searches for the point where the logs match.
    Probe,
    /// Entries are sent without waiting; `in_flight` messages are unacknowledged.
    Stream { in_flight: u32 },
    /// A snapshot was sent; it is sent again after `heartbeats_left` heartbeats.
    Install { heartbeats_left: u32 },
}

impl LeaderState {
    pub(super) fn new(peers: impl Iterator<Item = NodeId>, last: Index) -> LeaderState {
        let progress = |id| {
            let (next, matched, flow) = (last.next(), Index(0), Flow::Probe);
            (id, Progress { next, matched, flow, responsive: false })
        };
        let peers = peers.map(progress).collect();
        LeaderState { peers, floor: last, rounds: Rounds::default() }
    }

    /// Returns how many followers have answered since the last call.
    pub(super) fn take_responsive(&mut self) -> usize {
        let answers = self.peers.values_mut().map(|peer| std::mem::take(&mut peer.responsive));
        answers.filter(|has_answered| *has_answered).count()
    }
}

impl<V: Data> Raft<V> {
    /// Appends the entry with which a leader begins its term. The bug `commit-prior-term` commits
    /// entries of earlier terms directly, and so seems to need no such entry.
    pub(super) fn begin_term(&mut self) {
        if self.config.has(Bug::CommitPriorTerm) {
            return;
        }
        let index = self.append(Entry { term: self.term, value: None });
        if let Role::Leader(leader) = &mut self.role {
            leader.floor = index;
        }
    }

    /// Sends new entries to all followers; a leader that is its own majority commits at once.
    pub(super) fn replicate(&mut self) {
        for peer in self.config.peers().collect::<Vec<_>>() {
            self.stream(peer);
        }
        if self.quorum() == 1 {
            self.advance_commit();
        }
    }

    pub(super) fn on_heartbeat(&mut self) {
        let Role::Leader(leader) = &mut self.role else { return };
        // Reads begin rounds too, which must not count here.
        for progress in leader.peers.values_mut() {
            if let Flow::Install { heartbeats_left } = &mut progress.flow {
                *heartbeats_left = heartbeats_left.saturating_sub(1);
            }
        }
        let interval = self.timing.heartbeat;
        self.out.push(Action::SetTimer(Timer::Heartbeat, interval..=interval));
        self.begin_round();
        self.replicate();
    }

    /// Begins a round: asks all followers whether this node still leads.
    fn begin_round(&mut self) {
        if let Role::Leader(leader) = &mut self.role {
            leader.rounds.latest += 1;
        }
        for peer in self.config.peers().collect::<Vec<_>>() {
            self.heartbeat(peer);
        }
    }

    /// Begins a round if reads wait for it, and releases the reads whose round is confirmed.
    pub(super) fn confirm_reads(&mut self) {
        let quorum = self.quorum();
        if matches!(&self.role, Role::Leader(leader) if leader.rounds.is_next_due(quorum)) {
            self.begin_round();
        }
        if let Role::Leader(leader) = &mut self.role
            && (self.commit >= leader.floor || self.config.has(Bug::NoFloor))
        {
            self.out.extend(leader.rounds.release(quorum).map(Action::Confirmed));
        }
    }

    /// Sends a follower a message without entries, or a snapshot if that is due.
    fn heartbeat(&mut self, to: NodeId) {
        let base = self.log.base();
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(progress) = leader.peers.get_mut(&to) else { return };
        if progress.next <= base && !matches!(progress.flow, Flow::Install { .. }) {
            progress.flow = Flow::Install { heartbeats_left: 0 };
        }
        let mut prev = progress.next.prev();
        match &mut progress.flow {
            Flow::Install { heartbeats_left: 0 } => {
                progress.flow = Flow::Install { heartbeats_left: self.timing.state_beats() + 1 };
                let header = self.message_after(self.commit, Vec::new());
                return self.out.extend(header.map(|header| Action::SendState(to, header)));
            }
            Flow::Install { .. } => prev = base,
            // Messages that are still unacknowledged at the next heartbeat may be lost.
            Flow::Stream { in_flight } => *in_flight = 0,
            Flow::Probe => {}
        }
        self.send_entries(to, prev, Vec::new());
    }

    /// Sends new entries to a follower that is in streaming mode.
    fn stream(&mut self, to: NodeId) {
        loop {
            let Role::Leader(leader) = &mut self.role else { return };
            let Some(progress) = leader.peers.get_mut(&to) else { return };
            let Flow::Stream { in_flight } = &mut progress.flow else { return };
            let entries = self.log.slice(progress.next, MAX_ENTRIES);
            if entries.is_empty() || *in_flight >= MAX_IN_FLIGHT {
                return;
            }
            *in_flight += 1;
            let prev = progress.next.prev();
            progress.next = progress.next.plus(entries.len());
            self.send_entries(to, prev, entries);
        }
    }

    /// Sends entries without waiting for this node's own disk (thesis, 10.2.1).
    fn send_entries(&mut self, to: NodeId, prev: Index, entries: Vec<Entry<V>>) {
        let append = self.message_after(prev, entries);
        self.out.extend(append.map(|append| Action::SendEarly(to, Message::Append(append))));
    }

    /// Builds the message with the entries after `prev`, unless `prev` is compacted.
    fn message_after(&self, prev: Index, entries: Vec<Entry<V>>) -> Option<Append<V>> {
        let Role::Leader(leader) = &self.role else { return None };
        let (term, round, commit) = (self.term, leader.rounds.latest, self.commit);
        Some(Append { term, round, prev, prev_term: self.log.term_at(prev)?, commit, entries })
    }

    pub(super) fn on_append_reply(&mut self, from: NodeId, reply: AppendReply) {
        self.catch_up(reply.term);
        if reply.term != self.term || matches!(reply.outcome, AppendResult::Late) {
            return;
        }
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(progress) = leader.peers.get_mut(&from) else { return };
        progress.responsive = true;
        // The bug checks only the term, so that an answer to an earlier round counts as well.
        let stale = self.config.has(Bug::StaleConfirmation);
        leader.rounds.answer(from, if stale { leader.rounds.latest } else { reply.round });
        match reply.outcome {
            AppendResult::Late => {}
            AppendResult::Accepted { matched } => self.on_accepted(from, matched),
            AppendResult::Rejected { prev, term, first } => {
                // If the leader has entries of the term that the follower has at `prev`, the logs
                // may agree up to the leader's last one. Otherwise, they differ wherever the
                // follower has that term.
                let meeting = term
                    .and_then(|term| self.log.last_of_term(term))
                    .filter(|index| *index < prev)
                    .map_or(first, Index::next);
                self.on_rejected(from, prev, meeting);
            }
        }
        self.confirm_reads();
    }

    /// Handles a match up to `matched`. Answers may be reordered, so progress only grows.
    fn on_accepted(&mut self, from: NodeId, matched: Index) {
        let base = self.log.base();
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(progress) = leader.peers.get_mut(&from) else { return };
        let is_new_match = matched > progress.matched;
        progress.matched = progress.matched.max(matched);
        progress.next = progress.next.max(matched.next());
        match &mut progress.flow {
            Flow::Stream { in_flight } => *in_flight = in_flight.saturating_sub(1),
            Flow::Probe | Flow::Install { .. } if progress.next > base => {
                progress.flow = Flow::Stream { in_flight: 0 };
            }
            Flow::Probe => {}
            // The log was compacted again: the next heartbeat sends a new snapshot.
            Flow::Install { heartbeats_left } => *heartbeats_left = 0,
        }
        if is_new_match {
            self.advance_commit();
        }
        self.stream(from);
    }

    /// Handles a mismatch at `prev`: continues with the entry at `meeting`.
    fn on_rejected(&mut self, from: NodeId, prev: Index, meeting: Index) {
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(progress) = leader.peers.get_mut(&from) else { return };
        // One lost message causes many rejections, and only the first one is news.
        let stale = match progress.flow {
            Flow::Probe => prev != progress.next.prev(),
            Flow::Stream { .. } => prev < progress.matched,
            Flow::Install { .. } => true,
        };
        if !stale {
            progress.next = Index(meeting.0.clamp(1, prev.0.max(1)));
            progress.flow = Flow::Probe;
            self.heartbeat(from);
        }
    }

    /// Commits the entries that a majority has, if the last of them is from this term.
    fn advance_commit(&mut self) {
        let Role::Leader(leader) = &self.role else { return };
        let mut matched: Vec<Index> = leader.peers.values().map(|p| p.matched).collect();
        matched.push(self.log.last());
        matched.sort_unstable_by(|a, b| b.cmp(a));
        let replicated = matched[self.quorum() - 1].min(self.log.last());
        let own = self.log.term_at(replicated) == Some(self.term);
        if replicated > self.commit && (own || self.config.has(Bug::CommitPriorTerm)) {
            self.commit_to(replicated);
        }
    }
}
