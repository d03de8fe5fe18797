//! A sharded store with distributed transactions: two-phase, three-phase or Paxos Commit.
//!
//! Sources: Gray, *Notes on Data Base Operating Systems*, 1978; Bernstein, Hadzilacos & Goodman,
//! *Concurrency Control and Recovery in Database Systems*, 1987, chapter 7 ("book").
//!
//! Each key is stored on exactly one node: this store is about atomicity, not about replication.
//! The node that receives a client's transaction is its *coordinator*; the nodes with the keys
//! are the *participants*. Each file covers one idea:
//!
//! | file | idea | source |
//! |---|---|---|
//! | `coordinator` | collects votes, decides, answers the client once | book, 7.4 |
//! | `participant` | executes its part, votes, and holds locks until the decision | book, 7.4 |
//! | `termination` | asking for the decision | book, 7.4: cooperative termination |
//! | `ballots` | deciding without the coordinator | Skeen 1981; Gray & Lamport 2006 |
//! | `locks` | two-phase locking without waiting | book, chapter 3 |
//! | `outcomes` | outcomes of past transactions, for messages that arrive late | |
//! | `invariants` | properties that must hold across all nodes at any time | |
//!
//! **Three commit protocols.** A participant that has voted yes is *in doubt*: it may neither
//! commit nor abort on its own. The option `commit` determines what happens if the coordinator
//! crashes at that moment.
//!
//! | `commit` | after a crash of the coordinator | drawback |
//! |---|---|---|
//! | `2pc` | the keys stay locked until the coordinator is back | |
//! | `3pc` | the live nodes decide | the two sides of a partition may decide differently |
//! | `paxos` | a majority of all nodes decides | more messages; needs a majority |
//!
//! The fourth value, `commit=spanner`, selects another kind of node: see [`spanner`].
//!
//! **No waiting for locks.** A transaction that encounters a lock is refused, and its client
//! retries a little later. So there are no deadlocks, and no detection is necessary.
//!
//! **Isolation.** All locks are held until the decision, which makes transactions strictly
//! serializable. A client has to send the whole transaction in one request.
//!
//! Each built-in bug (see [`crate::bugs`]) is a single condition at the point where a developer
//! could make that mistake.

mod ballots;
mod consensus;
mod coordinator;
mod id;
pub mod invariants;
mod locks;
mod message;
mod outcomes;
mod participant;
pub mod spanner;
mod termination;

pub use consensus::VoteConsensus;
pub use id::TxnId;
pub use locks::Locks;
pub use message::{Message, Part, Prepared, Record, State, Timer, Vote, Votes};
pub use outcomes::{Outcomes, TxnState};

use crate::api::txn;
use crate::bugs::Bug;
use crate::node::{Config, Context, Input, Node, NodeId, Status};
use crate::options::Reader;
use coordinator::Coordinator;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

/// The context of a node of this database.
type Cx<'a> = Context<'a, Shards>;

/// The commit protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// Two-phase commit: the coordinator decides.
    TwoPhase,
    /// Three-phase commit: the live nodes decide.
    ThreePhase,
    /// Paxos Commit: a majority of all nodes decides.
    Paxos,
}

/// A node of the sharded store.
#[derive(Debug)]
pub struct Shards {
    config: Config,
    protocol: Protocol,
    /// The interval between two checks of open transactions.
    sweep: Duration,
    /// The number of decisions between two snapshots.
    snapshot_every: u64,
    /// The number of clients whose last response is kept.
    sessions: usize,
    /// The number of times that this node has started.
    boots: u64,
    /// The part that is saved in snapshots.
    state: State,
    /// Transactions for which it has voted yes and whose outcome it does not know. On disk.
    prepared: BTreeMap<TxnId, Prepared>,
    /// Open transactions that are decided by consensus. On disk once other nodes depend on it.
    undecided: BTreeMap<TxnId, VoteConsensus>,
    coordinator: Coordinator,
    /// Messages to itself.
    own: VecDeque<Message>,
    /// The number of decisions since the last snapshot.
    unsaved: u64,
}

impl Node for Shards {
    const API: &'static str = "txn";

    type Message = Message;
    type Request = txn::Request;
    type Response = txn::Response;
    type Record = Record;
    type Timer = Timer;

    fn boot(config: Config, journal: Vec<Record>) -> Result<Shards, String> {
        let mut reader = Reader::new(&config.options);
        let protocols = [
            ("2pc", Protocol::TwoPhase),
            ("3pc", Protocol::ThreePhase),
            ("paxos", Protocol::Paxos),
            // Only for the error message: the registry starts another kind of node for it.
            ("spanner", Protocol::TwoPhase),
        ];
        let protocol = reader.choice("commit", &protocols);
        // A transaction in doubt keeps its locks for several sweeps, and a run must outlast them.
        let sweep = Duration::from_millis(reader.number("patience-ms", 200, 1..=2000));
        let snapshot_every = reader.positive("snapshot-every", 500);
        let sessions = reader.positive("sessions", 4096) as usize;
        reader.finish()?;
        let mut node = Shards {
            config,
            protocol,
            sweep,
            snapshot_every,
            sessions,
            boots: 0,
            state: State::default(),
            prepared: BTreeMap::new(),
            undecided: BTreeMap::new(),
            coordinator: Coordinator::default(),
            own: VecDeque::new(),
            unsaved: 0,
        };
        for record in journal {
            node.replay(record);
        }
        node.boots += 1;
        // Above all numbers from before a restart.
        node.coordinator.number = node.boots << 32;
        Ok(node)
    }

    fn step(&mut self, input: Input<Shards>, cx: &mut Cx<'_>) {
        match input {
            Input::Start => {
                cx.persist(Record::Boot(self.boots));
                cx.set_timer(Timer::Sweep, self.sweep);
            }
            Input::Request { id, request } => self.serve(id, request, cx),
            Input::Message { from, message } => self.receive(from, message, cx),
            Input::Timer(Timer::Sweep) => {
                self.sweep_attempts(cx);
                self.sweep_in_doubt(cx);
                cx.set_timer(Timer::Sweep, self.sweep);
            }
        }
        while let Some(message) = self.own.pop_front() {
            self.receive(self.config.id, message, cx);
        }
        if self.unsaved >= self.snapshot_every {
            self.save(cx);
        }
    }

    fn status(&self) -> Status {
        // Some faults target the leader. Here, they do the most harm at a coordinator that others
        // wait for.
        let leader = self.coordinator.is_waited_for(self.protocol).then_some(self.config.id);
        Status { role: "shard".to_owned(), leader, ready: true, ..Status::default() }
    }
}

impl Shards {
    fn receive(&mut self, from: NodeId, message: Message, cx: &mut Cx<'_>) {
        match message {
            Message::Prepare { txn, ops, participants, settled } => {
                self.state.outcomes.settle(txn.coordinator, settled);
                self.on_prepare(txn, ops, &participants, cx);
            }
            Message::Vote { txn, vote } => self.on_vote(from, txn, vote, cx),
            Message::Decide { txn, commit } => self.on_decide(from, txn, commit, cx),
            Message::Done { txn } => self.on_done(from, txn, cx),
            Message::QueryOutcome { txn } => self.on_ask(from, txn, cx),
            Message::StartBallot { txn, ballot, participants } => {
                self.on_call(txn, ballot, participants, cx);
            }
            Message::Promise { txn, ballot, accepted } => {
                self.on_promise(from, txn, ballot, accepted, cx);
            }
            Message::Accept { txn, ballot, participants, votes } => {
                self.on_accept(txn, ballot, participants, votes, cx);
            }
            Message::Accepted { txn, ballot, votes } => {
                self.on_accepted(from, txn, ballot, votes, cx);
            }
        }
    }

    fn replay(&mut self, record: Record) {
        match record {
            Record::Boot(boots) => self.boots = boots,
            Record::State(state) => self.state = State::clone(&state),
            Record::Prepared(txn, mut prepared) => {
                if self.config.has(Bug::LocksInMemory) {
                    prepared.locks = Locks::default();
                }
                if self.protocol != Protocol::TwoPhase {
                    let consensus =
                        || VoteConsensus::new(prepared.participants.clone()).restarted();
                    self.undecided.entry(txn).or_insert_with(consensus);
                }
                self.prepared.insert(txn, prepared);
            }
            Record::Consensus(txn, consensus) => {
                if let Some(session) = consensus.session
                    && self.state.answered(session).is_none()
                {
                    let reason = "the node restarted before it knew the outcome".to_owned();
                    let response = txn::Response::Unknown { reason };
                    self.state.sessions.record(session, response, self.sessions);
                }
                self.undecided.insert(txn, consensus.restarted());
            }
            Record::Decided(txn, commit) => self.finish(txn, commit),
            Record::Committed { txn, participants, answer } => {
                if let Some((session, response)) = answer {
                    self.state.sessions.record(session, response, self.sessions);
                }
                self.coordinator.committed.insert(txn, participants);
            }
            Record::Aborted(session, response) => {
                self.state.sessions.record(session, response, self.sessions);
            }
            Record::Forgotten(txn) => _ = self.coordinator.committed.remove(&txn),
        }
    }

    /// Replaces the journal by the state and the open transactions.
    fn save(&mut self, cx: &mut Cx<'_>) {
        let mut records = vec![Record::State(Arc::new(self.state.clone()))];
        records.push(Record::Boot(self.boots));
        let prepared = self.prepared.iter().map(|(txn, open)| Record::Prepared(*txn, open.clone()));
        records.extend(prepared);
        let undecided = self.undecided.iter();
        records
            .extend(undecided.map(|(txn, consensus)| Record::Consensus(*txn, consensus.clone())));
        records.extend(self.coordinator.committed.iter().map(|(txn, participants)| {
            Record::Committed { txn: *txn, participants: participants.clone(), answer: None }
        }));
        cx.rewrite(records);
        self.unsaved = 0;
    }

    /// Sends a message. One to the node itself waits until the end of the step.
    fn send(&mut self, to: NodeId, message: Message, cx: &mut Cx<'_>) {
        if to == self.config.id {
            return self.own.push_back(message);
        }
        cx.send(to, message);
    }

    /// Sends a message to each of these nodes.
    fn send_all(&mut self, to: &BTreeSet<NodeId>, message: &Message, cx: &mut Cx<'_>) {
        for node in to {
            self.send(*node, message.clone(), cx);
        }
    }
}

/// Accessors for invariants.
impl Shards {
    /// Returns the transactions for which it has voted yes and whose outcome it does not know.
    pub fn prepared(&self) -> &BTreeMap<TxnId, Prepared> {
        &self.prepared
    }

    /// Returns all values by key.
    pub fn values(&self) -> BTreeMap<&String, &serde_json::Value> {
        self.state.store.iter().collect()
    }
}
