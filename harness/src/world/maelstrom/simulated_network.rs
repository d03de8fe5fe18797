//! The simulated network between nodes, services and clients: accepts messages, decides their
//! fate, and delivers them when they are due.
//!
//! Senders post messages from their own tasks, under one lock; another task wakes up to deliver
//! the delayed ones. Two things affect messages between nodes: the latency and loss of the plan's
//! network, and then any fault that is active on their link.

use super::envelope::{Endpoint, Envelope};
use super::journal::Journal;
use super::service::Services;
use super::transmission::Transmission;
use crate::errln;
use crate::plan::maelstrom::{Log, Network};
use crate::run::messages::{Fate, Message};
use crate::secret;
use crate::world::WorldEvent;
use crate::world::network::link_state::{LinkState, Passage};
use crate::world::network::{self, LinkId, Links};
use bytes::Bytes;
use quorate_checkers::history::Nanos;
use quorate_checkers::protocol;
use quorate_checkers::value::Value;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use quorate_workloads::maelstrom::RpcError;
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::Sender;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::{sleep_until, timeout};

/// How many messages may wait for a node that does not read. Further ones are dropped.
const INBOX_MAX: usize = 1 << 16;
/// The maximum size of the messages that a fault delays on one link, in bytes.
const IN_TRANSIT_BYTES_MAX: usize = 64 << 20;
/// The maximum number of protocol errors of each kind that are recorded.
const REPORTED_MAX: usize = 20;
/// The maximum length to which a wrong message is shown, in characters.
const LINE_MAX: usize = 400;
/// Delayed messages are stored with their number before the text, in this many bytes.
const NUMBER: usize = crate::world::network::delay_line::HEAD;

/// The settings of the network.
pub(super) struct Options {
    pub(super) members: Vec<NodeId>,
    pub(super) network: Network,
    pub(super) log: Log,
    pub(super) seed: Seed,
    pub(super) epoch: Instant,
    pub(super) events: Sender<WorldEvent>,
}

/// The network of a Maelstrom test; see the [module](self).
pub(in crate::world) struct SimulatedNetwork {
    epoch: Instant,
    members: Vec<NodeId>,
    state: Mutex<State>,
    /// Wakes the delivering task up if a message is due earlier than it expects.
    wake_up: Notify,
}

struct State {
    options: Options,
    reported: BTreeMap<&'static str, usize>,
    journal: Journal,
    services: Services,
    /// The inboxes of running nodes.
    inboxes: BTreeMap<NodeId, Inbox>,
    /// The latest request of each client.
    requests: BTreeMap<u64, PendingRequest>,
    /// The random streams that decide the latency and loss of messages, by sender and receiver.
    rngs: BTreeMap<(Endpoint, Endpoint), ChaCha8Rng>,
    /// The messages whose latency is not over: by due time, number, and whether they are copies.
    in_transit: BTreeMap<(Nanos, u64, bool), Envelope>,
    /// The state of the links between nodes. `busy` are those on which a fault delays messages.
    links: BTreeMap<LinkId, LinkState>,
    busy: BTreeSet<LinkId>,
    /// When the delivering task wakes up.
    next_wake: Nanos,
}

/// How far the start of a node has come. At each stage, it receives more messages.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum StartStage {
    /// It may not have read `init` yet. Replies to its previous process must not come first.
    Silent,
    /// It has sent a message, and receives replies: it may call services before it answers.
    Speaking,
    /// It takes long, and receives the requests of other nodes, which may be starting too.
    Stalled,
    /// It has answered, and receives the requests of clients.
    Ready,
}

/// The queue of messages for a node.
struct Inbox {
    to: mpsc::Sender<Bytes>,
    /// The client that initializes the node. Its requests never wait.
    init_client: u64,
    stage: StartStage,
    /// The messages that wait for a later stage, with their senders and numbers.
    held_back: Vec<(Endpoint, u64, Bytes)>,
}

impl Inbox {
    /// Removes the message with this number if it still waits. Returns whether it did.
    fn withdraw(&mut self, number: u64) -> bool {
        self.held_back.extract_if(.., |(_, waiting, _)| *waiting == number).count() > 0
    }
}

/// The latest request of a client, whose reply may still be missing.
struct PendingRequest {
    node: NodeId,
    /// The number of its message. The sender does not identify it, because a node may apply the
    /// request and also forward it in the name of the client.
    number: u64,
    msg_id: u64,
    reply: Option<oneshot::Sender<Result<Value, RpcError>>>,
    answered: bool,
}

impl SimulatedNetwork {
    pub(super) fn new(options: Options, links: &Links) -> SimulatedNetwork {
        let (members, seed, epoch) = (options.members.clone(), options.seed, options.epoch);
        let state = State {
            options,
            reported: BTreeMap::new(),
            journal: Journal::default(),
            services: Services::new(seed),
            inboxes: BTreeMap::new(),
            requests: BTreeMap::new(),
            rngs: BTreeMap::new(),
            in_transit: BTreeMap::new(),
            links: links.states(seed, "maelstrom/faults", IN_TRANSIT_BYTES_MAX),
            busy: BTreeSet::new(),
            next_wake: Nanos(u64::MAX),
        };
        SimulatedNetwork { epoch, members, state: Mutex::new(state), wake_up: Notify::new() }
    }

    fn now(&self) -> Nanos {
        Nanos(self.epoch.elapsed().as_nanos() as u64)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        crate::sync::locked(&self.state)
    }

    /// Handles a line that a node printed. Returns whether it was a message.
    pub(super) fn take(&self, node: NodeId, line: &str) -> bool {
        let (parsed, mut state, now) =
            (Envelope::parse(line, &self.members), self.lock(), self.now());
        let report =
            |why: String| state.report_message(protocol::MALFORMED_MESSAGE, node, &why, line);
        let Ok(envelope) = parsed.map_err(report) else { return false };
        state.inboxes.entry(node).and_modify(|it| it.stage = it.stage.max(StartStage::Speaking));
        state.send(envelope, now);
        if state.next_due(now) < state.next_wake {
            self.wake_up.notify_one();
        }
        true
    }

    /// Delivers messages when they are due. Never returns.
    pub(super) async fn deliver(self: Arc<Self>) {
        const IDLE: Duration = Duration::from_hours(1);
        loop {
            let next_wake = {
                let (mut state, now) = (self.lock(), self.now());
                state.deliver_due(now);
                state.next_wake = state.next_due(now);
                Duration::from_nanos(state.next_wake.0).min(self.epoch.elapsed() + IDLE)
            };
            tokio::select! {
                () = sleep_until((self.epoch + next_wake).into()) => {}
                () = self.wake_up.notified() => {}
            }
        }
    }

    /// Opens the inbox of a node that was just started.
    pub(super) fn open(&self, node: NodeId, init_client: u64) -> mpsc::Receiver<Bytes> {
        let (to, messages) = mpsc::channel(INBOX_MAX);
        let inbox = Inbox { to, init_client, stage: StartStage::Silent, held_back: Vec::new() };
        self.lock().inboxes.insert(node, inbox);
        messages
    }

    /// Returns whether a node has sent a message since it was started.
    pub(super) fn has_spoken(&self, node: NodeId) -> bool {
        self.lock().inboxes.get(&node).is_some_and(|inbox| inbox.stage > StartStage::Silent)
    }

    /// Advances the start of a node, and delivers the messages that waited for this stage.
    pub(super) fn advance(&self, node: NodeId, stage: StartStage) {
        let (mut state, now) = (self.lock(), self.now());
        let Some(inbox) = state.inboxes.get_mut(&node) else { return };
        inbox.stage = inbox.stage.max(stage);
        for (from, number, line) in std::mem::take(&mut inbox.held_back) {
            state.deliver(from, node, number, line, now);
        }
    }

    /// Returns a node that runs but is not ready, if there is one.
    pub(in crate::world) fn starting(&self) -> Option<NodeId> {
        self.lock().inboxes.iter().find(|(_, it)| it.stage < StartStage::Ready).map(|(id, _)| *id)
    }

    /// Records that a node refused to start, which ends the run.
    pub(super) fn not_started(&self, node: NodeId, why: &str) {
        let (f, value) = (protocol::NOT_STARTED, protocol::value(&node.to_string(), why, None));
        let _ = self.lock().options.events.send(WorldEvent::Noted { f, value });
    }

    /// Closes the inbox of a node that is down. Unread messages are lost.
    pub(super) fn close(&self, node: NodeId) {
        let mut state = self.lock();
        let mut inbox = state.inboxes.remove(&node);
        for request in state.requests.values_mut() {
            if request.node == node
                && let Some(reply) = request.reply.take()
            {
                let never_sent = inbox.as_mut().is_some_and(|inbox| inbox.withdraw(request.number));
                let _ = reply.send(Err(if never_sent {
                    RpcError::Refused(format!("{node} is down"))
                } else {
                    RpcError::Unknown(format!("{node} stopped"))
                }));
            }
        }
    }

    /// Sends a request to a node and waits for the reply. `body` builds the request from its
    /// message number.
    pub(super) async fn ask(
        &self,
        client: u64,
        node: NodeId,
        body: impl FnOnce(u64) -> Value,
        limit: Duration,
    ) -> Result<Value, RpcError> {
        let (reply, answer) = oneshot::channel();
        let number = {
            let mut state = self.lock();
            let number = state.journal.next;
            let msg_id = state.requests.get(&client).map_or(1, |last| last.msg_id + 1);
            let request =
                PendingRequest { node, number, msg_id, reply: Some(reply), answered: false };
            state.requests.insert(client, request);
            let envelope =
                Envelope::new(Endpoint::Client(client), Endpoint::Node(node), body(msg_id));
            state.send(envelope, self.now());
            number
        };
        if let Ok(Ok(answer)) = timeout(limit, answer).await {
            return answer;
        }
        let mut state = self.lock();
        state.requests.entry(client).and_modify(|request| request.reply = None);
        if state.inboxes.get_mut(&node).is_some_and(|inbox| inbox.withdraw(number)) {
            return Err(RpcError::Refused(format!("{node} has not answered `init` yet")));
        }
        Err(RpcError::Unknown(format!("no answer within {} s", limit.as_secs_f64())))
    }

    /// Returns the number of messages so far, as a value for the history.
    pub(in crate::world) fn counts(&self) -> Value {
        self.lock().journal.counts()
    }

    /// Returns the recorded messages.
    pub(in crate::world) fn messages(&self) -> Vec<Message> {
        self.lock().journal.messages.clone().into()
    }
}

impl State {
    /// Sends a message. Messages from and to clients have no latency, as if each client ran on
    /// the machine of its node.
    fn send(&mut self, envelope: Envelope, now: Nanos) {
        let number = self.journal.sent(&envelope, now);
        if self.options.log.sent {
            errln!("send {}", secret::mask(&envelope.line(number)).trim_end());
        }
        let link = (envelope.from, envelope.to);
        let transmission = if let (Endpoint::Client(_), _) | (_, Endpoint::Client(_)) = link {
            Transmission::default()
        } else {
            let stream = || self.options.seed.stream(&format!("maelstrom/{}-{}", link.0, link.1));
            Transmission::draw(&self.options.network, self.rngs.entry(link).or_insert_with(stream))
        };
        // Services receive each request only once; otherwise no node could use them safely.
        let again = transmission.again.filter(|_| !matches!(envelope.to, Endpoint::Service(_)));
        let due = |delay: Nanos| Nanos(now.0.saturating_add(delay.0));
        if let Some(delay) = again {
            self.in_transit.insert((due(delay), number, true), envelope.clone());
        }
        if transmission.lost {
            self.journal.set_fate(number, Fate::Lost, now);
        } else if transmission.delay == Nanos(0) {
            self.arrive(number, envelope, now);
        } else {
            self.in_transit.insert((due(transmission.delay), number, false), envelope);
        }
    }

    fn next_due(&self, now: Nanos) -> Nanos {
        let first = self.in_transit.keys().next().map(|(due, ..)| *due);
        let waits = self.busy.iter().filter_map(|link| self.links.get(link)?.wait());
        let delayed = waits.map(|wait| Nanos(now.0 + wait.as_nanos() as u64));
        delayed.chain(first).min().unwrap_or(Nanos(u64::MAX))
    }

    fn deliver_due(&mut self, now: Nanos) {
        while let Some(first) = self.in_transit.first_entry().filter(|first| first.key().0 <= now) {
            let ((_, number, _), envelope) = first.remove_entry();
            self.arrive(number, envelope, now);
        }
        for link in self.busy.clone() {
            self.pass_delayed(link, now);
        }
    }

    /// Handles a message whose latency is over. Between nodes, faults may still delay or drop it.
    fn arrive(&mut self, number: u64, envelope: Envelope, now: Nanos) {
        match (envelope.from, envelope.to) {
            (from, Endpoint::Client(client)) => self.answer(client, from, envelope),
            (from, Endpoint::Service(service)) => {
                self.journal.set_fate(number, Fate::Delivered, now);
                let reply = self.services.serve(service, from, &envelope.body);
                let request = envelope.body.get("msg_id").cloned();
                let request = request.map(|msg_id| (Value::str("in_reply_to"), msg_id));
                let fields = reply.as_map().unwrap_or_default().iter().cloned().chain(request);
                self.send(Envelope::new(envelope.to, from, Value::Map(fields.collect())), now);
            }
            (Endpoint::Node(from), Endpoint::Node(to)) if from != to => {
                self.pass((from, to), number, &envelope, now);
            }
            (from, Endpoint::Node(node)) => {
                self.deliver(from, node, number, envelope.line(number).into(), now);
            }
        }
    }

    /// Sends a message over a link between nodes, subject to the link's faults.
    fn pass(&mut self, link: LinkId, number: u64, envelope: &Envelope, now: Nanos) {
        let Some(link_state) = self.links.get_mut(&link) else { return };
        link_state.update_behaviour();
        let line = envelope.line(number);
        match link_state.admit(&[&(number as u32).to_be_bytes()[..], line.as_bytes()].concat()) {
            Passage::Cut => self.journal.set_fate(number, Fate::Cut, now),
            Passage::Clear => {
                link_state.note(&[], network::Fate::Forwarded);
                self.deliver(envelope.from, link.1, number, line.into(), now);
            }
            Passage::Disturbed => {
                // Overwritten if it is delivered later.
                self.journal.set_fate(number, Fate::Lost, now);
                self.busy.insert(link);
            }
        }
    }

    /// Delivers the messages of a link that a fault has delayed and that are due now.
    fn pass_delayed(&mut self, link: LinkId, now: Nanos) {
        let Some(link_state) = self.links.get_mut(&link) else { return };
        link_state.update_behaviour();
        let mut passed = Vec::new();
        while let Some(waiting) = link_state.pop_due() {
            link_state.note_delivery(&waiting, network::Fate::Forwarded);
            if !waiting.corrupted {
                passed.push(waiting.frame);
            }
        }
        if link_state.is_empty() {
            self.busy.remove(&link);
        }
        for mut frame in passed {
            let line = frame.split_off(NUMBER);
            let number = frame.iter().fold(0, |number, byte| number << 8 | u64::from(*byte));
            self.deliver(Endpoint::Node(link.0), link.1, number, line, now);
        }
    }

    /// Delivers a message to a node, or keeps it until the node has been initialized. If there is
    /// no inbox, a client learns that the node is down.
    fn deliver(&mut self, from: Endpoint, node: NodeId, number: u64, line: Bytes, now: Nanos) {
        let message = || Value::from_json(std::str::from_utf8(&line).ok()?);
        let in_reply_to = || message()?.get("body")?.get("in_reply_to").cloned();
        if let Some(inbox) = self.inboxes.get_mut(&node)
            && from != Endpoint::Client(inbox.init_client)
            && match inbox.stage {
                StartStage::Silent => true,
                StartStage::Speaking => in_reply_to().is_none_or(|id| id.is_null()),
                StartStage::Stalled => matches!(from, Endpoint::Client(_)),
                StartStage::Ready => false,
            }
        {
            if inbox.held_back.len() < INBOX_MAX {
                inbox.held_back.push((from, number, line));
            }
            return;
        }
        if self.options.log.received {
            errln!("recv {}", secret::mask(&String::from_utf8_lossy(&line)).trim_end());
        }
        let inbox = self.inboxes.get(&node);
        let written = inbox.is_some_and(|inbox| inbox.to.try_send(line).is_ok());
        self.journal.set_fate(number, if written { Fate::Delivered } else { Fate::Dropped }, now);
        if !written
            && let Some(request) = self.requests.values_mut().find(|sent| sent.number == number)
            && let Some(reply) = request.reply.take()
        {
            let _ = reply.send(Err(RpcError::Refused(format!("{node} is down"))));
        }
    }

    /// Delivers a message to a client if it is the reply to the client's request. Ignores late
    /// replies, and records any other message as a protocol error.
    fn answer(&mut self, client: u64, from: Endpoint, envelope: Envelope) {
        let request = self.requests.get_mut(&client);
        let of = envelope.body.get("in_reply_to").filter(|id| !id.is_null()).cloned();
        let reply = request.filter(|request| of == Some(request.msg_id.into()));
        let why = match (reply, of) {
            (Some(request), _) => match request.reply.take() {
                Some(reply) => {
                    request.answered = true;
                    let _ = reply.send(Ok(envelope.body));
                    return;
                }
                None if request.answered => "it is a second answer to the same request",
                None => return, // too late
            },
            (None, None) => "it has no `in_reply_to`, so no client can match it to a request",
            (None, Some(_)) => return, // the reply to a request that was given up
        };
        let Endpoint::Node(node) = from else { return };
        self.report_message(protocol::IGNORED_MESSAGE, node, why, &envelope.line(0));
    }

    /// Records a protocol error of a node in the history.
    fn report_message(&mut self, f: &'static str, node: NodeId, why: &str, line: &str) {
        let reported = self.reported.entry(f).or_default();
        *reported += 1;
        if *reported <= REPORTED_MAX {
            let line = crate::text::cut(&secret::mask(line.trim()), LINE_MAX);
            let value = protocol::value(&node.to_string(), &secret::mask(why), Some(&line));
            // Cannot fail: the receiver lives as long as the run.
            let _ = self.options.events.send(WorldEvent::Noted { f, value });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_request_is_not_refused_because_a_forwarded_copy_is_lost() {
        let (members, epoch) = (vec![NodeId(1), NodeId(2)], Instant::now());
        let links = Links::new(&members, epoch, 0);
        let (network, log) = Default::default();
        let (seed, (events, reports)) = (Seed(1), std::sync::mpsc::channel());
        let network =
            SimulatedNetwork::new(Options { members, network, log, seed, epoch, events }, &links);
        let mut inbox = network.open(NodeId(1), 7);
        let node = async {
            inbox.recv().await;
            network.take(NodeId(1), r#"{"src":"c7","dest":"n2","body":{"msg_id":1}}"#);
            network.take(NodeId(1), r#"{"src":"n1","dest":"c7","body":{"in_reply_to":1}}"#);
        };
        let ask = |node| network.ask(7, node, |_| Value::Null, Duration::from_mins(1));
        assert!(tokio::join!(ask(NodeId(1)), node).0.is_ok());
        std::assert_matches!(ask(NodeId(2)).await, Err(RpcError::Refused(_)));
        // A service answers a forwarded request directly.
        let node = async {
            inbox.recv().await;
            network.take(NodeId(1), r#"{"src":"c7","dest":"lin-tso","body":{"msg_id":3}}"#);
        };
        assert!(tokio::join!(ask(NodeId(1)), node).0.is_ok());
        // A reply waits until the new process has read `init`.
        let mut restarted = network.open(NodeId(2), 8);
        network.take(NodeId(1), r#"{"src":"n1","dest":"n2","body":{"in_reply_to":1}}"#);
        assert!(restarted.try_recv().is_err());
        // A client waits until it has answered.
        network.take(NodeId(1), r#"{"src":"c7","dest":"n2","body":{"msg_id":4}}"#);
        for stage in [StartStage::Stalled, StartStage::Ready] {
            network.advance(NodeId(2), stage);
            assert_eq!(std::iter::from_fn(|| restarted.try_recv().ok()).count(), 1);
        }
        // Serde writes an absent field as `null`, which does not make a request a reply.
        let mut speaking = network.open(NodeId(2), 8);
        network.take(NodeId(2), r#"{"src":"n2","dest":"n2","body":{"in_reply_to":null}}"#);
        assert!(speaking.try_recv().is_err());
        network.take(NodeId(1), r#"{"src":"n1","dest":"c7","body":{"in_reply_to":null}}"#);
        assert!(format!("{:?}", reports.try_recv()).contains(protocol::IGNORED_MESSAGE));
    }
}
