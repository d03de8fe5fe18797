//! An eventually consistent store like Dynamo and Cassandra, with quorums, CRDTs and gossip.
//!
//! Source: `DeCandia` et al., *Dynamo: Amazon's Highly Available Key-value Store*, 2007 ("paper").
//! Most terms are those of Cassandra.
//!
//! Each node coordinates the requests of its clients. A key is stored on N replicas, its *homes*.
//! A write is acknowledged when W of them have it on disk; a read is answered when R of them have
//! replied. Replicas may differ for a while and converge in three ways: read repair, hints for
//! nodes that were unavailable, and comparisons in the background. Each file covers one idea:
//!
//! | file | idea | source |
//! |---|---|---|
//! | `ring` | consistent hashing with virtual nodes | paper 4.2, 4.3 |
//! | `cell`, `lww`, `siblings`, `crdt` | values that merge | paper 4.4; Shapiro et al. 2011 |
//! | `clock` | timestamps, version vectors | Kulkarni et al. 2014; Parker et al. 1983 |
//! | `token` | session guarantees | Terry et al. 1994; Lloyd et al. 2011 |
//! | `coordinator` | quorums, stand-ins, read repair | paper 4.5, 4.6, section 5 |
//! | `update` | the effects of each operation | |
//! | `replica` | requests from other nodes | |
//! | `gossip` | failure detection | paper 4.8.3 |
//! | `handoff` | delivery of hints | paper 4.6 |
//! | `merkle`, `anti_entropy` | comparing replicas by trees of hashes | paper 4.7 |
//! | `collect` | garbage collection of tombstones | Cassandra's `gc_grace` |
//! | `journal`, `store` | data on disk, data in memory | |
//! | `invariants` | properties that must hold across all nodes at any time | |
//!
//! **Sync before send.** A coordinator has an update and its client's session on disk before it
//! sends the update to a replica. So a retry repeats the same update, even after a restart.
//!
//! **Guarantees.** With R + W > N and `sloppy=off`, a read sees every write that was acknowledged
//! before the read began, because any R homes and any W homes share one. This is a regular register
//! (Lamport, *On Interprocess Communication*, 1986) and not a linearizable one, for two reasons:
//!
//! * A write in progress may have reached one home and not the others. A read that asks this home
//!   returns the new value, and a later read that asks the others returns the old one. Read
//!   repair comes too late, because the first read is answered before the other homes have the
//!   new value. A store that wrote the value back before answering would be linearizable here,
//!   without consensus (Attiya, Bar-Noy and Dolev, *Sharing Memory Robustly in Message-Passing
//!   Systems*, 1995).
//! * With last-writer-wins, the highest timestamp wins, and a write does not read the existing ones
//!   first. If clocks differ, a write that begins after another has ended may have a lower
//!   timestamp. It is acknowledged, but no read ever returns it.
//!
//! Sloppy quorums guarantee less: a read may not ask the nodes that stand in for a home.
//!
//! **Cost.** An operation takes two messages per replica. Comparing two equal replicas takes one
//! message with 16 hashes and O(keys) work. Cells that differ are sent as a whole.
//!
//! Each built-in bug (see [`crate::bugs`]) is a single condition at the point where a developer
//! could make that mistake.

mod anti_entropy;
pub mod cell;
pub mod clock;
mod collect;
mod coordinator;
pub mod crdt;
mod gossip;
mod handoff;
pub mod invariants;
mod journal;
pub mod lww;
mod merkle;
pub mod message;
mod options;
mod replica;
mod ring;
pub mod siblings;
mod store;
pub mod token;
mod update;

pub use message::{Key, Kind, Message, Record, Timer};
pub use options::{Options, Resolve};
pub use ring::Ring;

use crate::api::store::{Request, Response};
use crate::node::{Config, Context, Input, Node, NodeId, Status};
use cell::Cell;
use clock::HybridClock;
use message::OperationId;
use std::collections::{BTreeMap, VecDeque};
use store::Store;

/// The context of a node of this database.
type Cx<'a> = Context<'a, Eventual>;

/// The maximum number of operations that a node coordinates at once. Beyond it, the node refuses.
pub const OPERATIONS_MAX: usize = 4096;

/// A node of the store.
#[derive(Debug)]
pub struct Eventual {
    config: Config,
    options: Options,
    ring: Ring,
    /// The number of times that this node has started; distinguishes its incarnations.
    boots: u64,
    clock: HybridClock,
    /// The data for which this node is a home. On disk.
    store: Store,
    /// Hints: data that it stores for other homes. On disk.
    hints: BTreeMap<NodeId, BTreeMap<Key, Cell>>,
    /// Updates that it has issued as a coordinator. On disk.
    issued: journal::IssuedUpdates,
    /// The reads and writes that it coordinates now.
    reads: BTreeMap<OperationId, coordinator::OpenRead>,
    writes: BTreeMap<OperationId, coordinator::OpenWrite>,
    /// The number of the last operation.
    number: u64,
    /// Hints that were sent and are not acknowledged yet.
    sent_hints: BTreeMap<OperationId, handoff::SentHint>,
    detector: gossip::Detector,
    /// Tombstones about which the other nodes are being asked.
    collecting: BTreeMap<Key, collect::PurgeCheck>,
    /// Messages to itself, handled at the end of the step.
    own: VecDeque<Message>,
    /// The number of records in the journal since it was last rewritten.
    records: u64,
    /// The interesting states reached in this step, for observers.
    reached_states: Vec<&'static str>,
    /// The updates acknowledged in this step, for observers.
    acknowledged: Vec<coordinator::OpenWrite>,
}

impl Node for Eventual {
    const API: &'static str = "kv";

    type Message = Message;
    type Request = Request;
    type Response = Response;
    type Record = Record;
    type Timer = Timer;

    fn boot(config: Config, journal: Vec<Record>) -> Result<Eventual, String> {
        journal::boot(config, journal)
    }

    fn step(&mut self, input: Input<Eventual>, cx: &mut Cx<'_>) {
        self.reached_states.clear();
        self.acknowledged.clear();
        match input {
            Input::Start => {
                self.persist(Record::Boot(self.boots), cx);
                for timer in [Timer::Gossip, Timer::Handoff, Timer::AntiEntropy, Timer::Sweep] {
                    self.rearm(timer, cx);
                }
            }
            Input::Message { from, message } => self.receive(from, message, cx),
            Input::Request { id, request } => self.on_request(id, request, cx),
            Input::Timer(Timer::SlowReplicas(number)) => self.on_slow_replicas(number, cx),
            Input::Timer(Timer::Deadline(number)) => self.on_deadline(number, cx),
            Input::Timer(Timer::Gossip) => self.on_gossip_due(cx),
            Input::Timer(Timer::Handoff) => self.on_handoff_due(cx),
            Input::Timer(Timer::AntiEntropy) => self.on_anti_entropy_due(cx),
            Input::Timer(Timer::Sweep) => self.on_sweep(cx),
        }
        while let Some(message) = self.own.pop_front() {
            self.receive(self.config.id, message, cx);
        }
        self.compact_if_due(cx);
    }

    fn status(&self) -> Status {
        let role = "replica".to_owned();
        let applied = self.store.len() as u64;
        Status { role, leader: None, term: self.boots, commit: applied, applied, ready: true }
    }
}

impl Eventual {
    fn rearm(&self, timer: Timer, cx: &mut Cx<'_>) {
        let after = match timer {
            Timer::Gossip => self.options.gossip,
            Timer::Handoff => self.options.handoff,
            Timer::AntiEntropy => self.options.anti_entropy,
            Timer::Sweep => self.options.sweep,
            Timer::SlowReplicas(_) => self.options.patience,
            Timer::Deadline(_) => self.options.timeout,
        };
        cx.set_timer(timer, after);
    }

    fn receive(&mut self, from: NodeId, message: Message, cx: &mut Cx<'_>) {
        self.detector.record_message(from);
        match message {
            Message::Get { id, key } => {
                self.send(from, Message::GetReply { id, cell: self.cell(&key) }, cx);
            }
            Message::GetReply { id, cell } => self.on_get_response(from, id, cell, cx),
            Message::Put { id, key, cell, hint } => self.on_put(from, id, key, cell, hint, cx),
            Message::Ack { id } => self.on_ack(from, id, cx),
            Message::Gossip { beats, time } => self.on_gossip(&beats, time),
            Message::Compare { branch, hashes } => self.on_compare(from, branch, &hashes, cx),
            Message::Leaf { leaf, entries } => self.on_leaf(from, leaf, &entries, cx),
            Message::Cells { cells, wanted } => self.on_cells(from, cells, wanted, cx),
            Message::Collect { key, hash } => self.on_collect(from, key, hash, cx),
            Message::Same { key, hash } => self.on_same(from, &key, hash, cx),
            Message::Purge { key, hash, before } => {
                if self.store.digest(&key) == hash {
                    self.purge(key, before, cx);
                }
            }
        }
    }

    /// Sends a message. One to the node itself waits until the end of the step.
    fn send(&mut self, to: NodeId, message: Message, cx: &mut Cx<'_>) {
        if to == self.config.id {
            return self.own.push_back(message);
        }
        cx.send(to, message);
    }

    /// Returns the homes of a key in the order of the ring.
    pub fn homes(&self, key: &Key) -> Vec<NodeId> {
        let mut walk = self.ring.walk(key);
        walk.truncate(self.options.replicas);
        walk
    }

    /// Returns the reading of this node's clock, with the error set by the option
    /// `clock-skew-ms`.
    fn now(&self, cx: &Cx<'_>) -> crate::node::Time {
        let skew = self.options.skew_ns.saturating_mul(u64::from(self.config.id.0));
        crate::node::Time(cx.now().0.saturating_add(skew))
    }

    /// Records that an interesting state was reached.
    fn record_state(&mut self, state: &'static str) {
        self.reached_states.push(state);
    }
}

/// Accessors for invariants and tests.
impl Eventual {
    /// Returns all data for which this node is a home.
    pub fn cells(&self) -> impl Iterator<Item = (&Key, &Cell)> {
        self.store.iter()
    }

    /// Returns the number of hints that it stores.
    pub fn hints(&self) -> usize {
        self.hints.values().map(BTreeMap::len).sum()
    }
}
