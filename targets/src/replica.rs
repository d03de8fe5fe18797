//! A replicated state machine: any [`StateMachine`] on any [`Consensus`] protocol.
//!
//! Sources: Schneider, *Implementing Fault-Tolerant Services Using the State Machine Approach*,
//! 1990; Ongaro, *Consensus: Bridging Theory and Practice*, 2014, chapters 5 and 6.
//!
//! Nodes that apply the same commands in the same order have the same state. The protocol
//! ([Raft](crate::raft) or [Paxos](crate::paxos)) decides the order, and never looks into a
//! command. The machine gives the commands their meaning, and knows nothing of other nodes. A
//! [`Replica`] does everything between the two, so a new database is only a new machine;
//! [`queue`](crate::queue) is a short example.
//!
//! **Requests.** A client may use any node, which forwards the request to the leader. The entry in
//! the log names the *origin* of the request. Both the leader and the origin answer when they apply
//! the entry, and the first answer counts. So a request survives the failure of its leader if its
//! entry does. If a forwarded request is lost, no answer comes, and the client times out.
//!
//! **Errors.** An error is *definite* if the request had no effect and never will. For a write,
//! that is certain only if it was never forwarded: the network may duplicate the message, and
//! whatever happens to one copy, another may be committed.
//!
//! **Sessions.** Duplicates and retries put a command into the log more than once. If it has a
//! session, it is applied only the first time, and later copies get the recorded response.
//!
//! **Reads** need no entry. The leader answers them once it has confirmed that it still leads, or
//! any node answers at once from its own state, which may lag; see [`Route`].
//!
//! **Snapshots.** After every `snapshot-every` entries, the journal is rewritten as the current
//! [`State`] and the rest of the log. A node that lacks discarded entries gets the state instead.
//!
//! A node that has more to do than to answer commands contains a replica; see `embedding`.

mod consensus;
mod embedding;
mod machine;
mod requests;
mod rounds;

pub use consensus::{Action, Consensus, Data, Index, Timing};
pub(crate) use embedding::Embedding;
pub use machine::{Route, State, StateMachine};
pub use requests::{Entry, RequestOrigin};
pub(crate) use requests::{OPEN_MAX, OpenRequests};
pub(crate) use rounds::Rounds;

use crate::bugs::Bug;
use crate::node::{Config, Context, Input, Node, NodeId, RequestId, Status};
use crate::options::Reader;
use rand::RngExt;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The longest time for which a machine may wait for a crashed client. What it holds back beyond
/// the final phase of a run would count as lost.
const TIMEOUT_MAX_MS: u128 = 20_000;

/// A value in the log of the machine `M`. Logs, messages and journals share one copy.
pub type LogValue<M> = Arc<Entry<<M as StateMachine>::Command>>;

/// A node with the state machine `M` and the protocol `C`.
#[derive(Debug)]
pub struct Replica<M: StateMachine, C> {
    id: NodeId,
    consensus: C,
    /// A node that contains the replica may change only what is not replicated.
    pub(crate) state: State<M>,
    rules: M::Rules,
    /// `snapshot-every` (500): the number of applied entries between two snapshots.
    snapshot_every: u64,
    /// `sessions` (4096): the number of clients whose last response is kept.
    sessions: usize,
    /// The number of times that this node has started; distinguishes its incarnations.
    boots: u64,
    open_requests: OpenRequests,
    /// Reads that wait for a confirmation of the leadership, by number.
    reads: BTreeMap<u64, LogValue<M>>,
    reads_begun: u64,
}

/// A message between nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
// Externally tagged, because serde cannot read maps with numeric keys behind an internal tag.
#[serde(rename_all = "kebab-case", bound = "")]
pub enum Message<M: StateMachine, C: Consensus> {
    /// A message of the protocol.
    Consensus(C::Message),
    /// The state, for a member that lacks entries which the sender has discarded.
    State(Arc<State<M>>, C::Header),
    /// A client's request, forwarded to the leader.
    Forward(LogValue<M>),
    /// The response to a forwarded request.
    Answer {
        /// The origin of the request.
        to: RequestOrigin,
        /// The response for the client.
        response: M::Response,
    },
}

/// A journal record.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", bound = "")]
pub enum Record<M: StateMachine, C: Consensus> {
    /// The node has started for the n-th time.
    Boot(u64),
    /// A record of the protocol.
    Consensus(C::Record),
    /// A snapshot. Only ever the first record.
    State(Arc<State<M>>),
}

impl<M: StateMachine, C: Consensus<Value = LogValue<M>>> Node for Replica<M, C> {
    const API: &'static str = M::API;
    const MORE_APIS: &'static [&'static str] = M::MORE_APIS;

    type Message = Message<M, C>;
    type Request = M::Request;
    type Response = M::Response;
    type Record = Record<M, C>;
    type Timer = C::Timer;

    fn boot(config: Config, journal: Vec<Self::Record>) -> Result<Self, String> {
        Replica::recover(&config, Reader::new(&config.options), journal)
    }

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Start => {
                cx.persist(Record::Boot(self.boots));
                self.drive(C::start, cx);
            }
            Input::Timer(timer) => {
                self.drive(|consensus| consensus.on_timer(timer), cx);
                if timer == C::HEARTBEAT
                    && self.may_propose()
                    && let Some(beat) = self.state.machine.beat(self.consensus.term(), &self.rules)
                {
                    self.propose(beat, cx);
                }
            }
            Input::Request { id, request } => match M::command(request) {
                Ok(command) => self.submit(id, command, cx),
                Err(response) => cx.reply(id, response),
            },
            Input::Message { from, message } => self.receive(from, message, cx),
        }
    }

    fn status(&self) -> Status {
        let leader = self.consensus.leader();
        let (role, term) = (self.consensus.role().to_owned(), self.consensus.term());
        let applied = self.applied().0;
        Status { role, leader, term, commit: applied, applied, ready: leader.is_some() }
    }
}

impl<M: StateMachine, C: Consensus<Value = LogValue<M>>> Replica<M, C> {
    /// Reads the remaining options, and restores a replica from its journal.
    pub(crate) fn recover(
        config: &Config,
        mut options: Reader<'_>,
        journal: Vec<Record<M, C>>,
    ) -> Result<Self, String> {
        if !config.members.contains(&config.id) {
            return Err(format!("{} is not among the members", config.id));
        }
        let timing = Timing::read(&mut options)?;
        let mut node = Self {
            id: config.id,
            consensus: C::new(config.clone(), timing, &mut options),
            state: State::default(),
            snapshot_every: options.positive("snapshot-every", 500),
            sessions: if M::HAS_SESSIONS { options.positive("sessions", 4096) as usize } else { 0 },
            rules: M::rules(&mut options, config),
            boots: 1,
            open_requests: OpenRequests::new(config.id, 1),
            reads: BTreeMap::new(),
            reads_begun: 0,
        };
        options.finish()?;
        // Real timers are late, so short heartbeats take much longer than they should.
        if let Some((option, beats)) = M::timeout_beats(&node.rules)
            && timing.heartbeat.as_millis().max(10) * u128::from(beats) > TIMEOUT_MAX_MS
        {
            return Err(format!(
                "option `{option}` times `heartbeat-ms` must be at most {TIMEOUT_MAX_MS}, so that a \
                 run can wait for the timeout; a heartbeat counts as at least 10 ms"
            ));
        }
        for (number, record) in journal.into_iter().enumerate() {
            let error = |why: &str| format!("journal, record {number}: {why}");
            match record {
                Record::Boot(boots) => node.boots = boots + 1,
                _ if config.has(Bug::Amnesia) => {}
                Record::Consensus(record) => {
                    node.consensus.replay(record).map_err(|why| error(&why))?;
                }
                Record::State(_) if number > 0 => return Err(error("a snapshot must come first")),
                Record::State(state) => {
                    node.consensus.compact(state.applied);
                    node.state = Arc::unwrap_or_clone(state);
                }
            }
        }
        node.open_requests = OpenRequests::new(node.id, node.boots);
        Ok(node)
    }

    fn receive(&mut self, from: NodeId, message: Message<M, C>, cx: &mut Context<'_, Self>) {
        match message {
            Message::Consensus(message) => self.drive(|it| it.receive(from, message), cx),
            Message::State(state, header) => {
                if self.consensus.install(from, state.applied, header) {
                    self.state = Arc::unwrap_or_clone(state);
                    cx.rewrite(self.records());
                }
                self.carry_out(cx);
            }
            Message::Forward(entry) => self.execute(entry, cx),
            Message::Answer { to, response } => self.answer(to, response, cx),
        }
    }

    /// Handles a command from a client of this node.
    pub(crate) fn submit(
        &mut self,
        id: RequestId,
        command: M::Command,
        cx: &mut Context<'_, Self>,
    ) {
        let entry = Arc::new(Entry { command, origin: self.open_requests.begin(id) });
        match self.consensus.leader() {
            _ if M::route(&entry.command, &self.rules) == Route::Local => self.read(&entry, cx),
            None => self.fail(&entry, true, "no leader", cx),
            Some(leader) if leader != self.id => cx.send(leader, Message::Forward(entry)),
            Some(_) => self.execute(entry, cx),
        }
    }

    /// Executes a request as the leader.
    fn execute(&mut self, entry: LogValue<M>, cx: &mut Context<'_, Self>) {
        let is_read = M::route(&entry.command, &self.rules) != Route::Log;
        if !self.may_propose() || self.reads.len() >= OPEN_MAX {
            self.fail(&entry, is_read, "not the leader, or too many requests are pending", cx);
        } else if is_read {
            self.reads_begun += 1;
            let number = self.reads_begun;
            self.reads.insert(number, entry);
            self.drive(|consensus| consensus.confirm(number), cx);
        } else {
            if let Some(response) = M::early_response(&entry.command, &self.rules) {
                self.answer(entry.origin, response, cx);
            }
            self.drive(|consensus| consensus.propose(entry), cx);
        }
    }

    /// Proposes a command of this node itself, if it leads. The command may get lost.
    pub(crate) fn propose(&mut self, command: M::Command, cx: &mut Context<'_, Self>) {
        if self.may_propose() {
            // Boot counts start at 1, so no client waits for this answer.
            let origin = RequestOrigin { node: self.id, boot: 0, request: 0 };
            self.drive(|consensus| consensus.propose(Arc::new(Entry { command, origin })), cx);
        }
    }

    fn may_propose(&self) -> bool {
        self.consensus.is_leader() && self.consensus.open() < OPEN_MAX
    }

    /// Calls the protocol, and carries out the actions that follow.
    pub(crate) fn drive(&mut self, call: impl FnOnce(&mut C), cx: &mut Context<'_, Self>) {
        call(&mut self.consensus);
        self.carry_out(cx);
    }

    /// Carries out the actions of the protocol, and then takes a snapshot if one is due.
    fn carry_out(&mut self, cx: &mut Context<'_, Self>) {
        for action in self.consensus.take_actions() {
            match action {
                Action::Persist(record) => cx.persist(Record::Consensus(record)),
                Action::Append(record) => cx.append(Record::Consensus(record)),
                Action::Sync => cx.sync(),
                Action::Send(to, message) => cx.send(to, Message::Consensus(message)),
                Action::SendEarly(to, message) => {
                    cx.before_sync(|cx| cx.send(to, Message::Consensus(message)));
                }
                Action::SendState(to, header) => {
                    cx.send(to, Message::State(Arc::new(self.state.clone()), header));
                }
                Action::SetTimer(timer, delays) => {
                    let after = cx.rng().random_range(delays);
                    cx.set_timer(timer, after);
                }
                Action::CancelTimer(timer) => cx.cancel_timer(timer),
                Action::Apply(index, None) => self.state.applied = index,
                Action::Apply(index, Some(entry)) => {
                    let response =
                        self.state.apply(&entry.command, index, &self.rules, self.sessions);
                    if self.consensus.is_leader() || entry.origin.node == self.id {
                        self.answer(entry.origin, response, cx);
                    }
                }
                Action::Replaced(entry) => {
                    let why = "another leader's entry was committed in its place";
                    self.fail(&entry, entry.origin.node == self.id, why, cx);
                }
                Action::Skipped(entry) => self.fail(&entry, false, "lost the leadership", cx),
                Action::Confirmed(number) => {
                    if let Some(entry) = self.reads.remove(&number) {
                        self.read(&entry, cx);
                    }
                }
                Action::Deposed => {
                    for entry in std::mem::take(&mut self.reads).into_values() {
                        self.fail(&entry, true, "lost the leadership", cx);
                    }
                }
            }
        }
        let Index(base) = self.consensus.base();
        let interval = self.snapshot_every.max(if M::GROWS { base / 4 } else { 0 });
        if self.applied() >= Index(base + interval) {
            self.consensus.compact(self.applied());
            cx.rewrite(self.records());
        }
    }

    /// Returns the records from which the replica can be restored as it is now.
    pub(crate) fn records(&self) -> Vec<Record<M, C>> {
        let mut records =
            vec![Record::State(Arc::new(self.state.clone())), Record::Boot(self.boots)];
        records.extend(self.consensus.records().into_iter().map(Record::Consensus));
        records
    }

    /// Answers from this node's state.
    fn read(&mut self, entry: &LogValue<M>, cx: &mut Context<'_, Self>) {
        let response = self.state.machine.read(&entry.command, self.applied(), &self.rules);
        self.answer(entry.origin, response, cx);
    }

    fn fail(&mut self, entry: &LogValue<M>, definite: bool, why: &str, cx: &mut Context<'_, Self>) {
        self.answer(entry.origin, M::error(&entry.command, definite, why), cx);
    }

    /// Sends a response to a client of this node, or to the client's node.
    fn answer(&mut self, to: RequestOrigin, response: M::Response, cx: &mut Context<'_, Self>) {
        if to.node != self.id {
            cx.send(to.node, Message::Answer { to, response });
        } else if let Some(id) = self.open_requests.end(to) {
            cx.reply(id, response);
        }
    }
}

/// Accessors for invariants, tests, and nodes that contain a replica.
impl<M: StateMachine, C> Replica<M, C> {
    /// Returns this node's member of the protocol.
    pub fn consensus(&self) -> &C {
        &self.consensus
    }

    /// Returns the number of times that this node has started.
    pub fn boots(&self) -> u64 {
        self.boots
    }

    /// Returns the parameters of the state machine.
    pub fn rules(&self) -> &M::Rules {
        &self.rules
    }

    /// Returns the last applied index.
    pub fn applied(&self) -> Index {
        self.state.applied
    }

    /// Returns the state machine, with all entries up to [`Replica::applied`].
    pub fn machine(&self) -> &M {
        &self.state.machine
    }
}
