//! A distributed file store like GFS, HDFS and Ceph, whose files clients append to and read.
//!
//! Sources: Ghemawat, Gobioff & Leung, *The Google File System*, 2003; Shvachko et al., *The Hadoop
//! Distributed File System*, 2010; Ceph's `doc/dev/peering.rst`. Versions change as in Lamport,
//! Malkhi & Zhou, *Vertical Paxos and Primary-Backup Replication*, 2009.
//!
//! A file is a sequence of *chunks*, and only the last one is open for appends. Each chunk has a
//! *chain* of nodes with copies. The first node is the *primary*: it holds the *lease*, orders the
//! appends, and answers when the whole chain has them on disk. The *master* knows the files, the
//! chains and the versions, but no data. It is a state machine on [`paxos`](crate::paxos), in which
//! all nodes take part.
//!
//! Keeping copies is easy; the work is to distinguish a current copy from an old one. When a node
//! fails or returns, or a copy is damaged, the chunk gets a new *version*, in four steps:
//!
//! 1. The master raises the version, and chooses a chain for it.
//! 2. The new primary fetches one current copy. Its holder is *fenced*: it refuses older versions
//!    from then on, so the old primary can complete nothing more.
//! 3. The primary replaces the copies of its chain by this one, which also replicates it again.
//! 4. The master *records* the version. Only now may the primary serve, and older copies are
//!    garbage. A version that was never recorded has acknowledged nothing, so step 2 skips it.
//!
//! | file | idea |
//! |---|---|
//! | `master` | files, versions, and the placement of chains |
//! | `primary` | leases: recovery, appends and reads |
//! | `copies` | the copies on one node, with fences and checksums |
//! | `reports` | failure detection, and the deletion of garbage |
//! | `invariants` | properties that must hold across all nodes at any time |
//!
//! **Guarantees.** Files are linearizable lists, and an acknowledged record survives as long as one
//! current copy does. GFS promises less: it stores a repeated append twice, but here records carry
//! their sessions. Its leases also expire by the clock. Ours end at a fence, so that wrong clocks
//! do no harm; in return, each read of an open chunk costs a message down the chain.

mod copies;
pub mod invariants;
mod master;
mod primary;
mod reports;

pub use primary::POLL_MIN;

use crate::api::log::{Request, Response};
use crate::bugs::Bug;
use crate::node::{Config, Context, Input, Node, NodeId, RequestId, Status};
use crate::paxos::{Group, GroupTimer, PaxosReplica};
use crate::replica::{Consensus, Embedding, OpenRequests, RequestOrigin};
use copies::{Batch, ChunkCopy, FileRecord};
use master::{Change, ChunkId, Master, Rules};
use primary::{Call, Lease};
use reports::{Janitor, ReportedCopy};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The context of a node of this database.
type Cx<'a> = Context<'a, Chunks>;

/// The interval at which a node repeats what may have been lost, called a *beat*.
const BEAT: Duration = Duration::from_millis(100);

/// A node's replica of the master.
type MasterReplica = PaxosReplica<Master>;

const MASTER: Embedding<MasterReplica, Chunks> =
    Embedding { message: Message::Master, record: Record::Master, timer: Timer::Master };

/// A message between nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[expect(missing_docs, reason = "the description of each message covers its fields")]
pub enum Message {
    /// A message between the replicas of the master.
    Master(<MasterReplica as Node>::Message),
    /// A client's request, for the primary of its chunk.
    Forward(Call),
    /// The response to a forwarded request.
    Answer { to: RequestOrigin, response: Response },
    /// The primary of this version asks for a copy, and fences its holder.
    Fetch { chunk: ChunkId, version: u64 },
    /// The answer to a fetch: a whole copy, which has the version `held`.
    Fetched { held: u64, batch: Batch },
    /// Records on their way down the chain. The nodes in `rest` follow, and the primary is last.
    Write { round: u64, rest: Vec<NodeId>, batch: Batch },
    /// In this round, the whole chain accepted the version and had `length` records on disk.
    Written { chunk: ChunkId, version: u64, round: u64, length: usize },
    /// A sign of life, with the copies that may need the master's attention.
    Report(Arc<Vec<ReportedCopy>>),
    /// The master's order to delete a copy if its version is below this one.
    Delete { chunk: ChunkId, below: u64 },
}

/// A journal record.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[expect(missing_docs, reason = "the description of each record covers its fields")]
pub enum Record {
    /// A record of the master.
    Master(<MasterReplica as Node>::Record),
    /// A copy has this fence, and ends with this batch.
    Store { fence: u64, batch: Batch },
    /// A copy of this version was deleted, because it was damaged or on the master's order.
    Discard { chunk: ChunkId, version: u64, is_damaged: bool },
}

/// A timer of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// A timer of the master.
    Master(GroupTimer),
    /// The next beat.
    Beat,
}

/// A node of the cluster: a chunk server with a replica of the master.
#[derive(Debug)]
pub struct Chunks {
    id: NodeId,
    master: MasterReplica,
    rules: Rules,
    copies: BTreeMap<ChunkId, ChunkCopy>,
    /// The chunks that this node believes to be the primary of, unless they are at rest.
    leases: BTreeMap<ChunkId, Lease>,
    janitor: Janitor,
    open_requests: OpenRequests,
    /// The changes that go to the master at the end of this step, as one command. They may get
    /// lost.
    changes: Vec<Change>,
    /// The number of beats since the start.
    beats: u64,
    /// The number of the latest write down a chain, higher than all from before a restart.
    round: u64,
}

impl Node for Chunks {
    const API: &'static str = "log";

    type Message = Message;
    type Request = Request;
    type Response = Response;
    type Record = Record;
    type Timer = Timer;

    fn boot(config: Config, journal: Vec<Record>) -> Result<Chunks, String> {
        let (mut copies, mut records) = (BTreeMap::<ChunkId, ChunkCopy>::new(), Vec::new());
        for record in journal {
            match record {
                Record::Master(record) => records.push(record),
                Record::Store { fence, batch } => {
                    copies.entry(batch.chunk).or_default().store(fence, batch);
                }
                Record::Discard { chunk, .. } => copies.entry(chunk).or_default().discard(),
            }
        }
        let id = config.id;
        let master = MasterReplica::boot(config, records)?;
        let rules = master.rules().clone();
        if rules.rot_every > 0 && rules.copies < 2 {
            return Err("option `rot-every` needs at least two copies of each chunk".to_owned());
        }
        if rules.rot_every == 1 {
            return Err("option `rot-every` must not be 1: every repair would rot too".to_owned());
        }
        Ok(Chunks {
            id,
            open_requests: OpenRequests::new(id, master.boots()),
            round: master.boots() << 32,
            master,
            rules,
            copies,
            leases: BTreeMap::new(),
            janitor: Janitor::default(),
            changes: Vec::new(),
            beats: 0,
        })
    }

    fn step(&mut self, input: Input<Chunks>, cx: &mut Cx<'_>) {
        match input {
            Input::Start => {
                cx.set_timer(Timer::Beat, BEAT);
                self.step_master(Input::Start, cx);
            }
            Input::Timer(Timer::Master(timer)) => self.step_master(Input::Timer(timer), cx),
            Input::Timer(Timer::Beat) => {
                cx.set_timer(Timer::Beat, BEAT);
                self.beats += 1;
                self.update_leases(cx);
                for chunk in self.leases.keys().copied().collect::<Vec<_>>() {
                    self.advance(chunk, cx);
                }
                self.report(cx);
            }
            Input::Request { id, request } => self.serve(id, request, cx),
            Input::Message { from, message } => {
                self.janitor.last_heard.insert(from, self.beats);
                self.receive(from, message, cx);
            }
        }
        while !self.changes.is_empty() {
            // Decisions are learned from the log, so the ID of the request does not matter.
            let request = std::mem::take(&mut self.changes);
            self.step_master(Input::Request { id: RequestId(0), request }, cx);
        }
    }

    fn status(&self) -> Status {
        self.master.status()
    }
}

impl Chunks {
    fn receive(&mut self, from: NodeId, message: Message, cx: &mut Cx<'_>) {
        match message {
            Message::Master(message) => self.step_master(Input::Message { from, message }, cx),
            Message::Forward(call) => self.execute(call, cx),
            Message::Answer { to, response } => {
                if let Some(id) = self.open_requests.end(to) {
                    cx.reply(id, response);
                }
            }
            Message::Fetch { chunk, version } => self.on_fetch(from, chunk, version, cx),
            Message::Fetched { held, batch } => self.on_fetched(held, &batch, cx),
            Message::Write { round, rest, batch } => {
                if self.write(&batch, cx) {
                    self.pass_on(round, &rest, batch, cx);
                }
            }
            Message::Written { chunk, version, round, length } => {
                self.on_written(chunk, version, round, length, cx);
            }
            Message::Report(copies) => self.on_report(from, &copies, cx),
            Message::Delete { chunk, below } => self.on_delete(chunk, below, cx),
        }
    }

    /// Sends a message, or handles it at once if it is for this node.
    fn send(&mut self, to: NodeId, message: Message, cx: &mut Cx<'_>) {
        if to == self.id { self.receive(to, message, cx) } else { cx.send(to, message) }
    }

    /// Passes an input to this node's replica of the master, and acts on its decisions.
    fn step_master(&mut self, input: Input<MasterReplica>, cx: &mut Cx<'_>) {
        let (before, was_master) = (self.master.applied(), self.is_master());
        let copies = || self.copies.iter().map(|(chunk, copy)| copy.record(*chunk, 0)).collect();
        MASTER.run(cx, copies, |cx| {
            self.master.step(input, cx);
            if self.master.applied() != before {
                // Clients wait for the next chunk, which would otherwise take a heartbeat.
                self.master.drive(Group::announce, cx);
            }
        });
        if self.rules.has(Bug::TwoJanitors) && was_master && !self.is_master() {
            self.janitor.deposed = Some((self.beats, self.master.machine().clone()));
        }
        if self.master.applied() != before {
            self.update_leases(cx);
        }
    }

    /// Checks whether this node believes that it leads the replicas of the master.
    fn is_master(&self) -> bool {
        self.master.consensus().is_leader()
    }

    /// Returns the records of this node's copy of a chunk.
    fn records(&self, chunk: ChunkId) -> &[Arc<FileRecord>] {
        self.copies.get(&chunk).map_or(&[], |copy| &copy.records)
    }

    /// Returns the version of this node's copy of a chunk; 0 if it has none.
    fn held(&self, chunk: ChunkId) -> u64 {
        self.copies.get(&chunk).map_or(0, |copy| copy.version)
    }
}
