//! Partitioned, replicated logs like Kafka's, with consumer groups and transactions.
//!
//! Sources: Kreps et al., *Kafka: a Distributed Messaging System for Log Processing*, 2011;
//! replication follows KIP-101, KIP-279 and KIP-497.
//!
//! Each partition has three replicas. One of them is the leader: it accepts messages, and the
//! others fetch them from it. Replicas that keep up are *in sync*. A message is committed when all
//! in-sync replicas have it; consumers read only committed messages, up to the *high watermark*.
//! The *controller* decides on leaders and in-sync replicas. It is a state machine on the consensus
//! library of [`paxos`], in which all nodes take part.
//!
//! | file | idea |
//! |---|---|
//! | `controller` | leaders, in-sync replicas and consumers of the partitions |
//! | `log` | the messages of one partition on one node |
//! | `leader` | accepting and committing messages |
//! | `follower` | fetching messages, and truncating a diverged log |
//! | `consumers`, `group` | consumer groups |
//! | `coordinator`, `txns` | transactions: consumers see all of their messages or none |
//! | `invariants` | properties that must hold across all nodes at any time |
//!
//! **Guarantees.** They depend on when a producer gets its answer (option `acks`):
//!
//! | `acks` | answered when | a message can be lost if |
//! |---|---|---|
//! | `all` | all in-sync replicas have it; refused if fewer than `min-isr` are in sync when it arrives | never |
//! | `1` | the leader has it | the leader is replaced before its successor has it |
//! | `0` | immediately | as with `1`, or it reaches no leader, or a later one overtakes it |
//!
//! A message that is sent twice is stored once: producers number their messages, and the numbers
//! are part of the log. Transactions always wait for all in-sync replicas, whatever the value of
//! `acks`.
//!
//! A leader sends only messages that are on its disk. Kafka does not wait for disks by default,
//! and relies on the other replicas instead.

mod consumers;
mod controller;
mod coordinator;
mod follower;
mod group;
pub mod invariants;
mod leader;
mod log;
mod txns;

pub use controller::{ControllerState, PartitionState};
pub use group::Group;
pub use log::{Log, LogRecord, RecordRole};

use crate::api::kv::Session;
use crate::api::log::{ConsumerPosition, Request, Response};
use crate::bugs::Bug;
use crate::node::{Config, Context, Input, Node, NodeId, RequestId, Status};
use crate::paxos::{self, GroupTimer, PaxosReplica};
use crate::replica::{Consensus, Embedding, OpenRequests, RequestOrigin};
use consumers::Consumer;
use controller::{Acks, ControllerCommand, Rules};
use coordinator::CoordinatedTxn;
use leader::LeaderState;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The context of a node of this database.
type Cx<'a> = Context<'a, Stream>;

/// The interval of a node's periodic checks, called a *beat*.
const BEAT: Duration = Duration::from_millis(50);
/// The number of beats without a message after which a node counts as dead or out of sync.
const NODE_TIMEOUT: u64 = 10;
/// With the bugs `lazy-flush` and `last-one-standing`, the number of beats between two syncs.
const FLUSH_EVERY: u64 = 6;

/// A node's replica of the controller.
type Controller = PaxosReplica<ControllerState>;

const CONTROLLER: Embedding<Controller, Stream> = Embedding {
    message: |message| Message::Controller { message },
    record: Record::Controller,
    timer: Timer::Controller,
};

/// The recipient of an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Recipient {
    /// A client.
    Client(RequestOrigin),
    /// A transaction.
    Txn {
        /// The node that coordinates it.
        node: NodeId,
        /// The transaction's ID.
        name: Session,
        /// The number of the step that waits.
        step: u16,
    },
}

/// A message between nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Message {
    /// A message of the controller.
    Controller {
        /// The message.
        message: <Controller as Node>::Message,
    },
    /// A request, forwarded to the leader of the partition.
    Forward {
        /// The recipient of the answer.
        recipient: Recipient,
        /// The request.
        request: Request,
    },
    /// The answer to a forwarded request.
    Answer {
        /// The recipient.
        to: Recipient,
        /// The response.
        response: Response,
    },
    /// A consumer's request for the next messages of a partition.
    Read {
        /// The recipient of the answer.
        origin: RequestOrigin,
        /// The partition and the first offset.
        from: ConsumerPosition,
    },
    /// A follower's request for the next messages; also reports how many it has.
    Fetch {
        /// The partition.
        partition: u16,
        /// The epoch that the follower knows; leaders of other epochs do not answer.
        epoch: u64,
        /// The number of the fetch.
        fetch: u64,
        /// The number of messages that it has.
        end: u64,
        /// The epoch of its last message.
        last: u64,
    },
    /// The leader's answer to a fetch, with the next messages.
    Records {
        /// The partition.
        partition: u16,
        /// The epoch of the fetch.
        epoch: u64,
        /// The number of the fetch.
        fetch: u64,
        /// The offset of the first message.
        from: u64,
        /// The messages; may be empty.
        records: Vec<Arc<LogRecord>>,
        /// The high watermark: all messages before this offset are committed.
        high: u64,
    },
    /// The leader's answer to a fetch if the follower's log has diverged.
    Diverged {
        /// The partition.
        partition: u16,
        /// The epoch of the fetch.
        epoch: u64,
        /// The number of the fetch.
        fetch: u64,
        /// The logs may agree up to this offset.
        end: u64,
        /// The epoch of the leader's last message before that offset.
        last: u64,
    },
}

/// A journal record.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Record {
    /// A record of the controller.
    Controller(<Controller as Node>::Record),
    /// New messages of a partition.
    Append {
        /// The partition.
        partition: u16,
        /// The high watermark at the time of writing.
        high: u64,
        /// The messages, to be added at the end.
        records: Vec<Arc<LogRecord>>,
    },
    /// Deletes the messages of a partition from this offset on.
    Truncate(u16, u64),
}

/// A timer of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// A timer of the controller.
    Controller(GroupTimer),
    /// The next periodic check.
    Beat,
}

/// A partition on one node.
#[derive(Debug)]
struct LocalPartition {
    log: Log,
    /// The leader and the in-sync replicas known to this node; absent until it has
    /// learned them after its start.
    state: Option<PartitionState>,
    /// The state that it keeps as the leader.
    leadership: Option<LeaderState>,
    /// The number of the current fetch. Further answers to earlier ones are ignored: they could
    /// truncate newer messages, and each duplicate would cause another fetch.
    fetch: u64,
    /// Whether the leader has answered since the last beat.
    leader_answered: bool,
}

/// A node of the cluster.
#[derive(Debug)]
pub struct Stream {
    id: NodeId,
    bugs: Vec<Bug>,
    controller: Controller,
    rules: Rules,
    parts: Vec<LocalPartition>,
    open_requests: OpenRequests,
    /// Consumer group members that are connected to this node.
    consumers: BTreeMap<u64, Consumer>,
    /// The transactions that this node coordinates.
    coordinated: BTreeMap<Session, CoordinatedTxn>,
    /// While they are being advanced: whether that has to be repeated.
    advance_again: Option<bool>,
    /// Transaction markers that it has reported to the controller since the last beat.
    reported_markers: BTreeSet<(Session, u16)>,
    /// The number of beats since the start.
    beats: u64,
    /// The beat at which each other node was last heard.
    last_heard: BTreeMap<NodeId, u64>,
    /// The beat at which this node became the leader of the controller.
    controls_since: Option<u64>,
    /// Whether a sync was put off (bugs `lazy-flush` and `last-one-standing`).
    late_sync: bool,
}

impl Node for Stream {
    const API: &'static str = "log";

    type Message = Message;
    type Request = Request;
    type Response = Response;
    type Record = Record;
    type Timer = Timer;

    fn boot(config: Config, journal: Vec<Record>) -> Result<Stream, String> {
        let (mut logs, mut records) = (BTreeMap::<u16, Log>::new(), Vec::new());
        for record in journal {
            match record {
                Record::Controller(record) => records.push(record),
                Record::Append { partition, high, records } => {
                    logs.entry(partition).or_default().extend(records, high);
                }
                Record::Truncate(partition, end) => {
                    logs.entry(partition).or_default().truncate(end);
                }
            }
        }
        let (id, bugs) = (config.id, config.bugs.clone());
        let controller = Controller::boot(config, records)?;
        let rules = controller.rules().clone();
        let part = |number| {
            let log = logs.remove(&number).unwrap_or_default();
            let (state, leadership) = (None, None);
            // Above all numbers from before a restart.
            let fetch = controller.boots() << 32;
            LocalPartition { log, state, leadership, fetch, leader_answered: false }
        };
        Ok(Stream {
            id,
            bugs,
            parts: (0..rules.partitions).map(part).collect(),
            open_requests: OpenRequests::new(id, controller.boots()),
            controller,
            rules,
            consumers: BTreeMap::new(),
            coordinated: BTreeMap::new(),
            advance_again: None,
            reported_markers: BTreeSet::new(),
            beats: 0,
            last_heard: BTreeMap::new(),
            controls_since: None,
            late_sync: false,
        })
    }

    fn step(&mut self, input: Input<Stream>, cx: &mut Cx<'_>) {
        match input {
            Input::Start => {
                cx.set_timer(Timer::Beat, BEAT);
                self.step_controller(Input::Start, cx);
            }
            Input::Timer(Timer::Controller(tick)) => self.step_controller(Input::Timer(tick), cx),
            Input::Timer(Timer::Beat) => self.on_beat(cx),
            Input::Request { id, request } => self.serve(id, request, cx),
            Input::Message { from, message } => {
                self.last_heard.insert(from, self.beats);
                self.receive(from, message, cx);
            }
        }
        self.write_markers(cx);
    }

    fn status(&self) -> Status {
        let status = self.controller.status();
        Status { ready: status.ready && self.is_current(), ..status }
    }
}

impl Stream {
    fn receive(&mut self, from: NodeId, message: Message, cx: &mut Cx<'_>) {
        match message {
            Message::Controller { message } => {
                self.step_controller(Input::Message { from, message }, cx);
            }
            Message::Forward { recipient, request } => {
                self.handle_as_leader(recipient, request, cx);
            }
            Message::Answer { to, response } => self.answer(to, response, cx),
            Message::Read { origin, from } => self.read(origin, from, cx),
            Message::Fetch { partition, epoch, fetch, end, last } => {
                self.on_fetch(from, partition, epoch, fetch, (end, last), cx);
            }
            Message::Records { partition, epoch, fetch, from, records, high } => {
                if self.accepts_answer(partition, epoch, fetch) {
                    self.on_records(partition, from, records, high, cx);
                }
            }
            Message::Diverged { partition, epoch, fetch, end, last } => {
                if self.accepts_answer(partition, epoch, fetch) {
                    let end = self.part(partition).log.end_of(last).min(end);
                    self.truncate(partition, end, cx);
                    self.fetch(partition, cx);
                }
            }
        }
    }

    /// Passes an input to this node's replica of the controller, and acts on its decisions.
    fn step_controller(&mut self, input: Input<Controller>, cx: &mut Cx<'_>) {
        let before = self.controller.applied();
        let logs = || {
            let logs = (0..).zip(&self.parts).filter(|(_, part)| part.log.end() > 0);
            let logs = logs.map(|(partition, LocalPartition { log, .. })| Record::Append {
                partition,
                high: log.high,
                records: log.all().to_vec(),
            });
            logs.collect()
        };
        // Decisions are learned from the log, not from replies.
        CONTROLLER.run(cx, logs, |cx| {
            self.controller.step(input, cx);
            if self.controller.applied() != before && self.controller.machine().has_clients() {
                self.controller.drive(paxos::Group::announce, cx);
            }
        });
        if self.controller.applied() != before && self.is_current() {
            for number in 0..self.rules.partitions {
                let known = self.part(number).state.as_ref().map(|state| state.version);
                let state = self.controller.machine().partition(number, &self.rules);
                if known != Some(state.version) {
                    self.on_partition_change(number, state, cx);
                }
            }
            self.serve_consumers(cx);
            self.advance_txns(cx);
        }
    }

    /// Checks whether this node knows all decisions from before its start. Until then it must
    /// stay passive, because it may have forgotten that another node leads.
    fn is_current(&self) -> bool {
        self.controller.machine().last_boot(self.id) == self.controller.boots()
    }

    /// Sends a request to the controller. It may get lost; callers retry if necessary.
    fn send_command(&mut self, command: ControllerCommand, cx: &mut Cx<'_>) {
        self.step_controller(Input::Request { id: RequestId(0), request: command }, cx);
    }

    /// Handles a change of a partition's leader or in-sync replicas.
    fn on_partition_change(&mut self, number: u16, state: PartitionState, cx: &mut Cx<'_>) {
        let (leads, keep_producers) = (state.leader == self.id, !self.has(Bug::NoDedup));
        let beats = self.beats;
        let part = &mut self.parts[usize::from(number)];
        let epoch = state.epoch;
        let is_new = part.state.replace(state).is_none_or(|before| before.epoch != epoch);
        let deposed = part.leadership.take_if(|_| !leads);
        match &mut part.leadership {
            Some(leadership) if !is_new => leadership.pending = None,
            _ if leads => {
                part.log.rebuild_index(keep_producers);
                part.leadership = Some(LeaderState::new(beats, part.log.end()));
            }
            _ => {}
        }
        if !self.skips_sync() && std::mem::take(&mut self.late_sync) {
            cx.sync();
        }
        if leads {
            return self.advance_high_watermark(number, cx);
        }
        for (_, recipient) in deposed.into_iter().flat_map(|leadership| leadership.waiting) {
            let reason = "another node now leads the partition";
            self.answer(recipient, leader::error(false, reason), cx);
        }
        self.follow(number, is_new, cx);
    }

    fn on_beat(&mut self, cx: &mut Cx<'_>) {
        cx.set_timer(Timer::Beat, BEAT);
        self.beats += 1;
        if self.beats.is_multiple_of(FLUSH_EVERY) && std::mem::take(&mut self.late_sync) {
            cx.sync();
        }
        if !self.is_current() {
            let boot = self.controller.boots();
            return self.send_command(ControllerCommand::NodeStarted { node: self.id, boot }, cx);
        }
        self.replace_dead_nodes(cx);
        self.watch_consumers(cx);
        self.watch_txns(cx);
        for number in 0..self.rules.partitions {
            let part = &mut self.parts[usize::from(number)];
            if part.leadership.is_some() {
                self.watch_followers(number, cx);
            } else if !std::mem::take(&mut part.leader_answered) {
                self.fetch(number, cx);
            }
        }
    }

    /// As the leader of the controller: replaces dead partition leaders by other replicas, removes
    /// the consumers of dead nodes from the group, and aborts the transactions of dead nodes.
    fn replace_dead_nodes(&mut self, cx: &mut Cx<'_>) {
        if !self.controller.consensus().is_leader() {
            self.controls_since = None;
            return;
        }
        let since = *self.controls_since.get_or_insert(self.beats);
        let is_alive = |node: &NodeId| {
            let heard = self.last_heard.get(node).copied().unwrap_or(0).max(since);
            *node == self.id || self.beats - heard <= NODE_TIMEOUT
        };
        let mut commands = Vec::new();
        for partition in 0..self.rules.partitions {
            let PartitionState { version, leader, in_sync, .. } =
                self.controller.machine().partition(partition, &self.rules);
            if is_alive(&leader) {
                continue;
            }
            // Only in-sync replicas have all committed messages.
            let mut candidates: BTreeSet<NodeId> = in_sync.into_iter().filter(is_alive).collect();
            if self.has(Bug::UncleanLeader) && candidates.is_empty() {
                candidates = self.rules.replicas(partition).filter(is_alive).take(1).collect();
            }
            if let Some(leader) = candidates.first().copied() {
                commands.push(ControllerCommand::ChangePartition {
                    partition,
                    version,
                    leader,
                    in_sync: candidates,
                });
            }
        }
        let (group, txns) = (self.group(), &self.controller.machine().txns);
        let dead = group.nodes().into_iter().filter(|node| !is_alive(node));
        let leave = |node| ControllerCommand::Leave { members: group.members_on(node), node };
        commands.extend(dead.map(leave));
        let orphans = txns.open().filter(|(_, node)| !is_alive(node));
        commands
            .extend(orphans.map(|(name, _)| ControllerCommand::EndTxn { name, commits: false }));
        for command in commands {
            self.send_command(command, cx);
        }
    }

    /// Handles a request from a client of this node.
    fn serve(&mut self, id: RequestId, request: Request, cx: &mut Cx<'_>) {
        match request {
            Request::Assign { key, from } => cx.reply(id, Response::Assigned { key, from }),
            Request::Subscribe { .. } => cx.reply(id, Response::Subscribed),
            Request::Consume { member, seen } => self.on_consume(id, member, seen, cx),
            Request::Transact { steps, session } => self.transact(id, session, steps, cx),
            Request::Send { .. } | Request::Poll { .. } => {
                let recipient = Recipient::Client(self.open_requests.begin(id));
                self.forward(recipient, request, cx);
            }
        }
    }

    /// Forwards a request to the leader of its partition.
    fn forward(&mut self, recipient: Recipient, request: Request, cx: &mut Cx<'_>) {
        let (Request::Send { key, .. } | Request::Poll { key, .. }) = &request else { return };
        let state = self.part(self.rules.partition(key)).state.as_ref();
        let Some(leader) = state.map(|state| state.leader) else {
            let reason = "the node does not know the leader of the partition yet";
            return self.answer(recipient, leader::error(true, reason), cx);
        };
        let is_sent = matches!((recipient, &request), (Recipient::Client(_), Request::Send { .. }));
        if self.rules.acks == Acks::None && is_sent {
            self.answer(recipient, Response::Sent { offset: None }, cx);
        }
        if leader == self.id {
            self.handle_as_leader(recipient, request, cx);
        } else {
            cx.send(leader, Message::Forward { recipient, request });
        }
    }

    /// Sends an answer to its recipient on this node, or to the recipient's node. Only the first
    /// answer counts.
    fn answer(&mut self, to: Recipient, response: Response, cx: &mut Cx<'_>) {
        match to {
            Recipient::Client(RequestOrigin { node, .. }) | Recipient::Txn { node, .. }
                if node != self.id =>
            {
                cx.send(node, Message::Answer { to, response });
            }
            Recipient::Client(origin) => {
                if let Some(id) = self.open_requests.end(origin) {
                    cx.reply(id, response);
                }
            }
            Recipient::Txn { name, step, .. } => self.on_step_response(name, step, response, cx),
        }
    }

    /// Persists a change of a log, unless a bug puts off the sync.
    fn persist(&mut self, record: Record, cx: &mut Cx<'_>) {
        self.late_sync = self.skips_sync();
        if self.late_sync { cx.append(record) } else { cx.persist(record) }
    }

    fn skips_sync(&self) -> bool {
        let is_alone = || self.led_partitions().any(|(_, _, in_sync)| in_sync == 1);
        self.has(Bug::LazyFlush) || self.has(Bug::LastOneStanding) && is_alone()
    }

    fn has(&self, bug: Bug) -> bool {
        self.bugs.contains(&bug)
    }

    fn part(&self, number: u16) -> &LocalPartition {
        &self.parts[usize::from(number)]
    }
}

/// Accessors for invariants and tests.
impl Stream {
    /// Returns this node's log of a partition.
    pub fn log(&self, partition: u16) -> &Log {
        &self.part(partition).log
    }

    /// Returns the partitions that this node believes to lead, with their epochs and
    /// numbers of in-sync replicas.
    pub fn led_partitions(&self) -> impl Iterator<Item = (u16, u64, usize)> {
        let led = (0..).zip(&self.parts).filter(|(_, part)| part.leadership.is_some());
        led.filter_map(|(number, part)| {
            let state = part.state.as_ref()?;
            Some((number, state.epoch, state.in_sync.len()))
        })
    }

    /// Returns the epoch of a partition that this node knows.
    pub fn epoch(&self, partition: u16) -> u64 {
        self.part(partition).state.as_ref().map_or(0, |state| state.epoch)
    }
}
