//! The store with `commit=spanner`: replicated shards, and transactions ordered by true time.
//!
//! Source: Corbett et al., *Spanner: Google's Globally-Distributed Database*, OSDI 2012.
//!
//! Each shard is a Paxos group with a [replica](crate::replica) on every node. Two-phase commit
//! runs between the groups, so no crash of a single node blocks it. Each transaction gets a
//! timestamp between its request and its response. So the order of timestamps agrees with real
//! time (*external consistency*), and a reader needs no locks, only a time.
//!
//! | file | idea | section |
//! |---|---|---|
//! | `clock` | the time as an interval; noticing a wrong clock | 3 |
//! | `tablet` | the state machine of a group: locks, versions, outcomes | 2.1 |
//! | `leases` | leaders whose leases are disjoint in true time | 4.1.1 |
//! | `commit` | two-phase commit, and the commit wait | 4.1.2, 4.2.1 |
//! | `snapshots` | reads at a time, on any replica that is safe | 4.1.3, 4.1.4 |
//! | `invariants` | properties that an observer who knows the true time can check | |
//!
//! **Wrong clocks.** Only the agreement with real time depends on clocks. With a clock outside its
//! bound, reads may be stale, but transactions stay serializable. So a run with the fault `clock`
//! is checked for serializability, unless it has the option `isolation=strict-serializable`.

mod clock;
mod commit;
pub mod invariants;
mod leases;
mod snapshots;
mod tablet;

use super::TxnId;
use super::coordinator::{refused, split};
use crate::api::txn::{Op, Request, Response};
use crate::bugs::Bug;
use crate::node::{Config, Context, Input, Node, NodeId, RequestId, Status};
use crate::options::Reader;
use crate::paxos::{GroupTimer, PaxosReplica};
use crate::replica::{self, Embedding, Index, OPEN_MAX, StateMachine};
use clock::{Clock, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tablet::{Command, Reply, Rules, Tablet};

/// The context of a node of this database.
type Cx<'a> = Context<'a, Spanner>;

/// The interval at which a node compares clocks, renews leases and repeats messages.
const SWEEP: Duration = Duration::from_millis(100);

/// The number of sweeps after which a node gives up a request.
const SWEEPS_MAX: u32 = 25;

/// The bugs that only this variant of the store has.
const BUGS: [Bug; 9] = [
    Bug::NoCommitWait,
    Bug::SecondHandTime,
    Bug::UnsafeRestart,
    Bug::SkewUnnoticed,
    Bug::LeaseThenFreeze,
    Bug::LowTimestamp,
    Bug::SafeTooSoon,
    Bug::OneBadClock,
    Bug::TimeOnDisk,
];

/// Checks whether these settings of `shards` select this variant. Each of its bugs does.
pub fn is_selected(bugs: &[Bug], options: &BTreeMap<String, String>) -> bool {
    options.get("commit").is_some_and(|protocol| protocol == "spanner")
        || bugs.iter().any(|bug| BUGS.contains(bug))
}

type Replica = PaxosReplica<Tablet>;

/// The embeddings of the largest number of groups.
const GROUPS: [Embedding<Replica, Spanner>; 4] =
    [embedding::<0>(), embedding::<1>(), embedding::<2>(), embedding::<3>()];

const fn embedding<const GROUP: usize>() -> Embedding<Replica, Spanner> {
    Embedding {
        message: |message| Message::Group(GROUP, message),
        record: |record| (GROUP, record),
        timer: |timer| Timer::Group(GROUP, timer),
    }
}

/// A message between nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Message {
    /// A message between the replicas of a group.
    Group(usize, <Replica as Node>::Message),
    /// Asks for the receiver's time, and contains the sender's.
    Ping(Timestamp),
    /// The time in a `Ping`, and the time at which it arrived.
    Pong(Timestamp, Timestamp),
    /// Asks the leader of a group to prepare nothing more at or below this time.
    Close(usize, Timestamp),
    /// The leader's promise: no entry after this index prepares anything at or below this time.
    Closed(usize, Timestamp, Index),
}

/// A timer of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// A timer of the replica of a group.
    Group(usize, GroupTimer),
    /// The periodic work.
    Sweep,
    /// The end of the commit wait of the attempt with this number.
    CommitWait(u64),
}

/// A node's part in one group.
#[derive(Debug)]
struct Shard {
    replica: Replica,
    /// The highest time that this node has closed as the leader.
    closed: Timestamp,
    /// The index of the last prepare that it has proposed.
    last_prepare: Index,
    /// Its transactions with this group as their home that have since ended in all their groups.
    ended: Vec<TxnId>,
    /// Whether it had a valid lease at the last sweep (bug `lease-then-freeze`).
    had_lease: bool,
    /// The highest time at which it has served a read in this step, for the invariants.
    served: Option<Timestamp>,
}

/// A node of the store with true time.
#[derive(Debug)]
pub struct Spanner {
    config: Config,
    rules: Rules,
    clock: Clock,
    shards: Vec<Shard>,
    /// The number of the last attempt or read; the upper half is the boot count.
    number: u64,
    attempts: BTreeMap<u64, commit::Attempt>,
    reads: BTreeMap<u64, snapshots::Read>,
    /// Replies of the groups, which wait until the end of the step.
    replies: VecDeque<(usize, RequestId, Reply)>,
}

impl Node for Spanner {
    const API: &'static str = "txn";

    type Message = Message;
    type Request = Request;
    type Response = Response;
    type Record = (usize, <Replica as Node>::Record);
    type Timer = Timer;

    fn boot(config: Config, journal: Vec<Self::Record>) -> Result<Spanner, String> {
        if let Some(bug) = config.bugs.iter().find(|bug| !BUGS.contains(bug)) {
            return Err(format!("the bug {} does not exist with `commit=spanner`", bug.name()));
        }
        let rules = Tablet::rules(&mut Reader::new(&config.options), &config);
        let mut journals = vec![Vec::new(); rules.groups];
        for (group, record) in journal {
            journals.get_mut(group).ok_or("the journal has too many groups")?.push(record);
        }
        let mut shards = Vec::new();
        for journal in journals {
            let replica = Replica::boot(config.clone(), journal)?;
            let (closed, last_prepare, ended, had_lease, served) = Default::default();
            shards.push(Shard { replica, closed, last_prepare, ended, had_lease, served });
        }
        Ok(Spanner {
            clock: Clock::new(&config, &rules),
            number: shards[0].replica.boots() << 32,
            config,
            rules,
            shards,
            attempts: BTreeMap::new(),
            reads: BTreeMap::new(),
            replies: VecDeque::new(),
        })
    }

    fn step(&mut self, input: Input<Spanner>, cx: &mut Cx<'_>) {
        self.clock.reading = cx.now();
        for shard in &mut self.shards {
            shard.served = None;
        }
        match input {
            Input::Start => {
                for group in 0..self.shards.len() {
                    self.run(group, cx, |replica, cx| replica.step(Input::Start, cx));
                }
                self.sweep(cx);
            }
            Input::Request { id, request } => self.serve(id, request, cx),
            Input::Message { from, message } => self.receive(from, message, cx),
            Input::Timer(Timer::Group(group, timer)) => {
                self.run(group, cx, |replica, cx| replica.step(Input::Timer(timer), cx));
            }
            Input::Timer(Timer::Sweep) => self.sweep(cx),
            Input::Timer(Timer::CommitWait(number)) => self.wait(number, cx),
        }
        while let Some((group, id, reply)) = self.replies.pop_front() {
            self.on_reply(group, id, reply, cx);
        }
        self.serve_reads(cx);
    }

    /// Returns the status in the first group. The node is ready once all groups are.
    fn status(&self) -> Status {
        let is_ready =
            |shard: &Shard| shard.replica.status().ready && shard.replica.machine().lease.until > 0;
        Status { ready: self.shards.iter().all(is_ready), ..self.shards[0].replica.status() }
    }
}

impl Spanner {
    fn serve(&mut self, id: RequestId, request: Request, cx: &mut Cx<'_>) {
        let Request { op: Op::Txn { ops, .. }, session } = request else {
            return cx.reply(id, refused("a transaction must be sent in a single request"));
        };
        let writers = self.attempts.values_mut().filter_map(|attempt| attempt.client.as_mut());
        let mut clients = writers.chain(self.reads.values_mut().map(|read| &mut read.client));
        if let Some(client) = clients.find(|client| session.is_some() && client.1 == session) {
            // A retry: the client now waits for the transaction that is already running.
            client.0 = id;
            return;
        }
        let Some(now) = self.clock.now() else { return cx.reply(id, refused(clock::UNCONFIRMED)) };
        if self.attempts.len() + self.reads.len() >= OPEN_MAX {
            return cx.reply(id, refused("too many open transactions"));
        }
        let is_read_only = ops.iter().all(|op| op.0.is_read_only());
        let parts = split(ops, self.shards.len());
        if is_read_only {
            self.begin_read((id, session), parts, now.latest, cx);
        } else {
            self.begin_attempt((id, session), parts, cx);
        }
    }

    fn receive(&mut self, from: NodeId, message: Message, cx: &mut Cx<'_>) {
        match message {
            Message::Group(group, _) | Message::Close(group, _) if group >= self.shards.len() => {}
            Message::Group(group, mut message) => {
                if let replica::Message::Forward(entry) = &mut message {
                    self.shards[group].stamp(&mut Arc::make_mut(entry).command);
                }
                let input = Input::Message { from, message };
                self.run(group, cx, |replica, cx| replica.step(input, cx));
            }
            Message::Ping(sent) => cx.send(from, Message::Pong(sent, self.clock.on_ping(sent))),
            Message::Pong(sent, arrived) => self.clock.on_pong(from, sent, arrived),
            Message::Close(group, time) => self.on_close(from, group, time, cx),
            Message::Closed(group, time, index) => self.on_closed(group, time, index),
        }
    }

    fn sweep(&mut self, cx: &mut Cx<'_>) {
        cx.set_timer(Timer::Sweep, SWEEP);
        self.clock.on_sweep();
        for peer in self.config.peers() {
            cx.send(peer, Message::Ping(self.clock.time()));
        }
        for group in 0..self.shards.len() {
            self.renew_lease(group, cx);
            self.recover(group, cx);
        }
        self.sweep_attempts(cx);
        self.sweep_reads(cx);
    }

    /// Sends a command to the leader of a group. The command or its reply may get lost.
    fn submit(&mut self, group: usize, id: RequestId, mut command: Command, cx: &mut Cx<'_>) {
        self.shards[group].stamp(&mut command);
        self.run(group, cx, |replica, cx| replica.submit(id, command, cx));
    }

    /// Runs a step of this node's replica of a group. All replicas share one journal.
    fn run(
        &mut self,
        group: usize,
        cx: &mut Cx<'_>,
        step: impl FnOnce(&mut Replica, &mut Context<'_, Replica>),
    ) {
        let (before, rest) = self.shards.split_at_mut(group);
        let Some((shard, after)) = rest.split_first_mut() else { return };
        let of = |(other, shard): (usize, &Shard)| {
            shard.replica.records().into_iter().map(move |record| (other, record))
        };
        let others =
            || (0..).zip(&*before).chain((group + 1..).zip(&*after)).flat_map(of).collect();
        let replies = GROUPS[group].run(cx, others, |cx| step(&mut shard.replica, cx));
        self.replies.extend(replies.into_iter().map(|(id, reply)| (group, id, reply)));
    }
}
