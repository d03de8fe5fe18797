//! A linearizable key-value store with transactions, replicated by Raft.
//!
//! Sources: Ongaro & Ousterhout, *In Search of an Understandable Consensus Algorithm*, 2014
//! ("paper"); Ongaro, *Consensus: Bridging Theory and Practice*, 2014 ("thesis").
//!
//! The nodes agree on one log. Time is divided into *terms*, a majority elects at most one leader
//! per term, and only the leader creates entries. Once a majority has an entry of the leader's own
//! term on disk, it is *committed* together with all earlier entries. Committed entries are never
//! lost: any two majorities share a node, and that node votes only for a candidate that has them.
//!
//! [`Raft`] is the protocol alone. It reacts to messages and timers, and leaves [`Action`]s for its
//! [`Replica`](crate::replica), which talks to the clients, applies the committed entries and takes
//! snapshots. Each file covers one idea:
//!
//! | file | idea | source |
//! |---|---|---|
//! | `log` | entries, terms, the compacted prefix | paper 5.3 |
//! | `election` | timeouts, pre-vote, votes, resignation | paper 5.2, 5.4.1; thesis 6.2, 9.6 |
//! | `replication` | pipelining, repair of diverged logs, commit | paper 5.3, 5.4.2; thesis 10.2 |
//! | `follower` | the follower's side of replication | paper 5.3 and section 7 |
//! | `journal` | records on disk, and recovery | thesis 3.8 |
//! | `invariants` | properties that must hold across all nodes at any time | paper, figure 3 |
//! | `machine`, `command`, `store` | the key-value store as a state machine | |
//! | `kv`, `txn` | its node, with transactions at five isolation levels | see there |
//!
//! **Sync before send.** Term, vote and entries are on disk before any message that depends on
//! them. There is one exception: a leader sends new entries to its followers while it still writes
//! them to its own disk (thesis, 10.2.1). That is safe because it counts itself towards a majority
//! only in a later step, whose effects wait for the sync.
//!
//! **Cost.** A step costs O(what changes): values are shared, and terms are found by binary search.
//! An idle cluster sends only heartbeats.
//!
//! Each built-in bug (see [`crate::bugs`]) is a single condition at the point where a developer
//! could make that mistake. With a bug enabled, the assertions in this module may not hold; the
//! node then carries on as an implementation without them would.

mod command;
mod draft;
mod election;
mod follower;
pub mod invariants;
mod journal;
mod kv;
mod log;
mod machine;
mod message;
mod replication;
mod store;
mod txn;

pub use crate::replica::Index;
pub use command::{Command, Request, Response, Transact, Work, Write};
pub use kv::{KvTimer, RaftKv};
pub use log::{Entry, Log, Term};
pub use machine::Machine;
pub use message::{Append, AppendReply, AppendResult, Message, Record, Timer, Vote, VoteRequest};
pub use txn::Isolation;

pub(crate) use draft::{Draft, ReadView};
/// Building blocks for other targets with transactions.
pub(crate) use store::{Store, UndoLog};

use crate::bugs::Bug;
use crate::node::{Config, NodeId};
use crate::options::Reader;
use crate::replica::{Action, Consensus, Data, Timing};
use std::collections::{BTreeMap, BTreeSet};

/// A member of a Raft group whose log holds values of type `V`.
#[derive(Clone, Debug)]
pub struct Raft<V: Data> {
    config: Config,
    timing: Timing,
    /// The latest term that this node has seen. On disk.
    term: Term,
    /// The candidate that it voted for in that term. On disk.
    vote: Option<NodeId>,
    /// The log after the snapshot. On disk.
    log: Log<V>,
    /// The highest index known to be committed.
    commit: Index,
    role: Role,
    /// The current leader, as long as this node hears from it.
    leader: Option<NodeId>,
    /// Its own proposals, until some entry is committed at their index. One that is overwritten in
    /// this log may still survive in another.
    proposed: BTreeMap<(Index, Term), V>,
    /// Whether a delayed sync is scheduled (bugs `ack-before-sync` and `heartbeat-vouches`).
    late_sync: bool,
    /// The actions that the replica has not taken yet.
    out: Vec<Action<Self>>,
}

/// The role of a node in its term.
#[derive(Clone, Debug)]
enum Role {
    Follower,
    /// Asks whether it would win an election; holds the nodes that said yes.
    PreCandidate(BTreeSet<NodeId>),
    /// Runs for election; holds the nodes that voted for it.
    Candidate(BTreeSet<NodeId>),
    Leader(replication::LeaderState),
}

impl<V: Data> Consensus for Raft<V> {
    type Value = V;
    type Message = Message<V>;
    /// A snapshot comes with a heartbeat whose `prev` is the last entry in the snapshot.
    type Header = Append<V>;
    type Record = Record<V>;
    type Timer = Timer;

    const HEARTBEAT: Timer = Timer::Heartbeat;

    fn new(config: Config, timing: Timing, _: &mut Reader<'_>) -> Raft<V> {
        Raft {
            config,
            timing,
            term: Term(0),
            vote: None,
            log: Log::new(Index(0), Term(0)),
            commit: Index(0),
            role: Role::Follower,
            leader: None,
            proposed: BTreeMap::new(),
            late_sync: false,
            out: Vec::new(),
        }
    }

    fn replay(&mut self, record: Record<V>) -> Result<(), String> {
        self.restore(record)
    }

    fn records(&self) -> Vec<Record<V>> {
        let base = Record::Base { index: self.log.base(), term: self.log.base_term() };
        let entries = self.log.iter().map(|(index, entry)| Record::Entry(index, entry.clone()));
        [base, self.vote_record()].into_iter().chain(entries).collect()
    }

    fn compact(&mut self, index: Index) {
        // At a restart, the term is not known yet; it follows in the journal.
        self.skip_to(index, self.log.term_at(index).unwrap_or_default());
    }

    fn start(&mut self) {
        self.start_election_timeout();
    }

    fn receive(&mut self, from: NodeId, message: Message<V>) {
        match message {
            Message::PreVote(request) => self.on_pre_vote(from, request),
            Message::PreVoteReply(vote) => self.on_pre_vote_reply(from, vote),
            Message::Vote(request) => self.on_vote(from, request),
            Message::VoteReply(vote) => self.on_vote_reply(from, vote),
            Message::Append(append) => self.on_append(from, append),
            Message::AppendReply(reply) => self.on_append_reply(from, reply),
        }
    }

    fn install(&mut self, from: NodeId, index: Index, heartbeat: Append<V>) -> bool {
        let adopts = heartbeat.term >= self.term && index > self.commit;
        if adopts {
            self.skip_to(index, heartbeat.prev_term);
        }
        self.on_append(from, heartbeat);
        adopts
    }

    fn on_timer(&mut self, timer: Timer) {
        match timer {
            Timer::Silence => self.on_silence(),
            Timer::Campaign => self.campaign(),
            Timer::Heartbeat => self.on_heartbeat(),
            Timer::CheckQuorum => self.on_check_quorum(),
            Timer::LateSync => {
                self.late_sync = false;
                self.out.push(Action::Sync);
            }
        }
    }

    fn propose(&mut self, value: V) {
        let index = self.append(Entry { term: self.term, value: Some(value.clone()) });
        self.proposed.insert((index, self.term), value);
        self.replicate();
    }

    fn confirm(&mut self, read: u64) {
        if self.config.has(Bug::StaleRead) {
            self.out.push(Action::Confirmed(read));
        } else if let Role::Leader(leader) = &mut self.role {
            leader.rounds.add(read);
            self.confirm_reads();
        }
    }

    fn take_actions(&mut self) -> Vec<Action<Self>> {
        assert!(
            self.commit <= self.log.last() || !self.config.bugs.is_empty(),
            "committed entries are in the log"
        );
        std::mem::take(&mut self.out)
    }

    fn role(&self) -> &'static str {
        match self.role {
            Role::Follower => "follower",
            Role::PreCandidate(_) => "pre-candidate",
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

    fn term(&self) -> u64 {
        self.term.0
    }

    fn base(&self) -> Index {
        self.log.base()
    }

    fn open(&self) -> usize {
        // Proposals beyond the log were overwritten, and only new entries can end them.
        self.proposed.len().min(self.log.last().0.saturating_sub(self.commit.0) as usize)
    }
}

impl<V: Data> Raft<V> {
    /// Returns the log.
    pub fn log(&self) -> &Log<V> {
        &self.log
    }

    /// Commits the entries up to `index`, which also decides this node's proposals up to there.
    fn commit_to(&mut self, index: Index) {
        while self.commit < index
            && let Some(entry) = self.log.get(self.commit.next())
        {
            self.commit = self.commit.next();
            self.proposed.remove(&(self.commit, entry.term));
            self.out.push(Action::Apply(self.commit, entry.value.clone()));
        }
        self.end_proposals(Action::Replaced);
    }

    /// Lets the log begin after a snapshot. Later entries remain if the log matches the snapshot.
    fn skip_to(&mut self, index: Index, term: Term) {
        if self.log.term_at(index) == Some(term) {
            self.log.compact(index);
        } else {
            self.log = Log::new(index, term);
        }
        self.commit = index;
        self.end_proposals(Action::Skipped);
    }

    /// Reports the outcome of the proposals that remain at committed indexes.
    fn end_proposals(&mut self, outcome: fn(V) -> Action<Self>) {
        while let Some(first) = self.proposed.first_entry()
            && first.key().0 <= self.commit
        {
            self.out.push(outcome(first.remove()));
        }
    }

    /// Returns the number of nodes that form a majority.
    fn quorum(&self) -> usize {
        let majority = self.config.members.len() / 2 + 1;
        if self.config.has(Bug::MinorityQuorum) { (majority - 1).max(1) } else { majority }
    }

    fn send(&mut self, to: NodeId, message: Message<V>) {
        self.out.push(Action::Send(to, message));
    }
}
