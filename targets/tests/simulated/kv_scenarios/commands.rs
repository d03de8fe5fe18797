//! The commands of a scenario, on one cluster or on two side by side, for every target whose
//! nodes agree on a log.
//!
//! Timers fire only by command, so nothing happens except the commands of the script and their
//! effects. After each command, the cluster runs until it is idle, or with `ms=N` for N
//! milliseconds.

use super::words;
use goldenscript::{Command, Context, Runner};
use quorate_targets::api::kv::{Op, Request, Session};
use quorate_targets::api::{self, log, queue, txn};
use quorate_targets::bugs;
use quorate_targets::node::{Effect, Input, Node, NodeId};
use quorate_targets::seed::Seed;
use quorate_targets::sim::{
    Delay, DiskBehaviour, Fault, Gate, Link, Nanos, NodeEvent, Observer, Output, Ppm, Setup, Token,
    View, Violation, World,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::error::Error;
use std::fmt::Write as _;
use std::rc::Rc;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// A node that can take part in a scenario.
pub(crate) trait ScenarioNode:
    Node<Request: TryFrom<api::Request>, Response: Into<api::Response>> + 'static
{
    /// Returns the invariants that a cluster without a bug must satisfy.
    fn invariants() -> Box<dyn Observer<Self>> {
        Box::new(())
    }
    /// Returns the timer that a command fires.
    fn timer(command: &str) -> Option<Self::Timer>;
    /// Describes a message in a few words; empty if the output omits it.
    fn message(message: &Self::Message) -> String;
    /// Describes a node in a few words.
    fn describe(&self) -> String;
}

/// The clusters that run a script.
pub(crate) struct Clusters<N: ScenarioNode> {
    clusters: Vec<ScenarioCluster<N>>,
}

struct ScenarioCluster<N: ScenarioNode> {
    label: String,
    world: World<N, MessageRecorder<N>>,
    output_text: Rc<RefCell<String>>,
    /// The requests without a response.
    open_requests: BTreeMap<Token, String>,
    /// The tags of the messages that a queue has delivered.
    tags: Vec<queue::DeliveryTag>,
}

/// Records the delivered messages, and checks that real networks and disks could carry them. Passes
/// all events on to the invariants.
struct MessageRecorder<N>(Rc<RefCell<String>>, Box<dyn Observer<N>>);

/// Asserts that a value does not change when it is written as JSON and read again.
fn assert_round_trip<T: Serialize + DeserializeOwned>(value: &T) {
    let written = serde_json::to_string(value).expect("the value can be written as JSON");
    match serde_json::from_str::<T>(&written) {
        Ok(read) => assert_eq!(serde_json::to_string(&read).ok(), Some(written)),
        Err(error) => panic!("{error}: {written}"),
    }
}

impl<N: ScenarioNode> Observer<N> for MessageRecorder<N> {
    fn before(&mut self, view: &View<'_, N>, node: NodeId, input: &Input<N>) {
        self.1.before(view, node, input);
        if let Input::Message { from, message } = input {
            assert_round_trip(message);
            let words = N::message(message);
            if !words.is_empty() {
                let _ = writeln!(self.0.borrow_mut(), "{from}->{node} {words}");
            }
        }
    }

    fn after(
        &mut self,
        view: &View<'_, N>,
        node: NodeId,
        event: &NodeEvent<'_, N>,
    ) -> std::result::Result<(), Violation> {
        self.1.after(view, node, event)?;
        let NodeEvent::Stepped(effects) = event else { return Ok(()) };
        for effect in *effects {
            match effect {
                Effect::Append(record) => assert_round_trip(record),
                Effect::Rewrite(records) => records.iter().for_each(assert_round_trip),
                _ => {}
            }
        }
        Ok(())
    }
}

impl<N: ScenarioNode> Default for Clusters<N> {
    fn default() -> Clusters<N> {
        Clusters { clusters: Vec::new() }
    }
}

impl<N: ScenarioNode> Runner for Clusters<N> {
    type Command = Command;

    fn run(&mut self, command: &Command, _: &Context) -> Result<String> {
        if command.name == "cluster" {
            return self.build(command);
        }
        let mut outputs = Vec::new();
        for cluster in &mut self.clusters {
            outputs.push((cluster.label.clone(), cluster.execute(command)?));
        }
        let Some((_, first)) = outputs.first() else { return Err("there is no cluster".into()) };
        if outputs.iter().all(|(_, output)| output == first) {
            return Ok(first.clone());
        }
        let mut both = String::new();
        for (label, output) in &outputs {
            writeln!(both, "[{label}]")?;
            both.push_str(if output.is_empty() { "nothing\n" } else { output });
        }
        Ok(both)
    }
}

impl<N: ScenarioNode> Clusters<N> {
    /// Executes `cluster nodes=3 [beside=BUG] [OPTION=VALUE ...]`.
    fn build(&mut self, command: &Command) -> Result<String> {
        let mut args = command.consume_args();
        let nodes = args.take_key("nodes").unwrap_or("3").parse()?;
        let mut setup = Setup { timers: false, ..Setup::scripted(nodes) };
        let beside = args.take_key("beside");
        while let Some((key, value)) = args.next_key() {
            setup = setup.with_option(key, value);
        }
        args.reject_next()?;
        self.clusters = vec![ScenarioCluster::new("correct", setup.clone())?];
        if let Some(name) = beside {
            let entry = bugs::find(name).ok_or("unknown bug")?;
            self.clusters.push(ScenarioCluster::new(name, setup.with_bug(entry.bug))?);
        }
        Ok(String::new())
    }
}

impl<N: ScenarioNode> ScenarioCluster<N> {
    fn new(label: &str, setup: Setup) -> Result<ScenarioCluster<N>> {
        let output_text = Rc::new(RefCell::new(String::new()));
        let invariants = if label == "correct" { N::invariants() } else { Box::new(()) };
        let recorder = MessageRecorder(Rc::clone(&output_text), invariants);
        let world = World::observed(Seed(0), setup, recorder)?;
        let mut cluster = ScenarioCluster {
            label: label.into(),
            world,
            output_text,
            open_requests: BTreeMap::new(),
            tags: Vec::new(),
        };
        cluster.run_until_idle(Nanos::NEVER)?;
        Ok(cluster)
    }

    fn execute(&mut self, command: &Command) -> Result<String> {
        let mut args = command.consume_args();
        let session = match (args.take_key("client"), args.take_key("seq")) {
            (Some(client), Some(seq)) => {
                Some(Session { client: client.parse()?, seq: seq.parse()? })
            }
            _ => None,
        };
        let until = match args.take_key("ms") {
            Some(ms) => self.world.now() + Nanos::from_millis(ms.parse()?),
            None => Nanos::NEVER,
        };
        let words: Vec<&str> = std::iter::from_fn(|| args.next_pos()).collect();
        args.reject_next()?;
        let value = |text: &str| serde_json::from_str(text);
        match (command.name.as_str(), &words[..]) {
            ("status", []) => return self.status(),
            ("read", [node, key]) => self.kv(node, Op::Read { key: (*key).into() }, session)?,
            ("write", [node, key, new]) => {
                self.kv(node, Op::Write { key: (*key).into(), value: value(new)? }, session)?;
            }
            ("cas", [node, key, old, new]) => {
                let op = Op::Cas { key: (*key).into(), old: value(old)?, new: value(new)? };
                self.kv(node, op, session)?;
            }
            ("txn", [node, ops]) => {
                let op = txn::Op::Txn { ops: serde_json::from_str(ops)?, pause_ms: 0 };
                self.txn(node, &format!("txn {ops}"), op, session)?;
            }
            ("begin", [node]) => self.txn(node, "begin", txn::Op::Begin, None)?,
            ("step", [node, name, number, step]) => {
                let (txn, number) = (txn_id(name)?, number.parse()?);
                let op = txn::Op::Step { txn, number, step: serde_json::from_str(step)? };
                self.txn(node, &format!("{name} {step}"), op, None)?;
            }
            ("commit", [node, name]) => {
                let op = txn::Op::Commit { txn: txn_id(name)? };
                self.txn(node, &format!("{name} commit"), op, session)?;
            }
            ("rollback", [node, name]) => {
                let op = txn::Op::Rollback { txn: txn_id(name)? };
                self.txn(node, &format!("{name} rollback"), op, None)?;
            }
            (
                "enqueue" | "dequeue" | "redrive" | "settle" | "send" | "send-all" | "poll"
                | "subscribe" | "consume",
                _,
            ) => {
                self.submit_queue_or_log(&command.name, &words, session)?;
            }
            ("isolate", [node]) => self.isolate(id(node)?),
            ("cut", [a, b]) => self.both_ways(id(a)?, id(b)?, Gate::Cut),
            ("open", [a, b]) => self.both_ways(id(a)?, id(b)?, Gate::Open),
            ("block", [from, to]) => self.gate(id(from)?, id(to)?, Gate::Cut),
            ("hold", [from, to]) => self.gate(id(from)?, id(to)?, Gate::Held),
            ("release", [from, to]) => self.gate(id(from)?, id(to)?, Gate::Open),
            ("twice", [from, to, ms]) => self.link(id(from)?, id(to)?, ms.parse()?, Ppm::ALWAYS),
            ("once", [from, to]) => self.link(id(from)?, id(to)?, 1, Ppm::NEVER),
            ("heal", []) => self.inject(&Fault::OpenAll),
            ("power-off", nodes) => self.each(nodes, |node| Fault::PowerOff { node })?,
            ("slow-disk", nodes) => self.each(nodes, slow_disk)?,
            ("start", nodes) => self.each(nodes, |node| Fault::Start { node })?,
            (name, nodes) => match N::timer(name) {
                Some(timer) => self.fire(nodes, &timer)?,
                None => return Err(format!("no such command: {name} {words:?}").into()),
            },
        }
        self.run_until_idle(until)
    }

    /// Sends a request to a queue or a log.
    fn submit_queue_or_log(
        &mut self,
        name: &str,
        words: &[&str],
        session: Option<Session>,
    ) -> Result<()> {
        match (name, words) {
            ("enqueue", [node, queue, new]) => {
                let (queue, value) = ((*queue).into(), serde_json::from_str(new)?);
                self.queue(node, queue::Request::Enqueue { queue, value })?;
            }
            ("dequeue", [node, queue]) => {
                self.queue(node, queue::Request::Dequeue { queue: (*queue).into() })?;
            }
            ("redrive", [node, queue]) => {
                self.queue(node, queue::Request::Redrive { queue: (*queue).into() })?;
            }
            // The number of the delivered message, beginning with 1.
            ("settle", [node, number]) => {
                let number: usize = number.parse()?;
                let tag = self.tags.get(number - 1).ok_or("no such message was delivered")?;
                self.queue(node, queue::Request::Settle { tag: *tag })?;
            }
            ("send", [node, key, new]) => {
                let (key, value) = ((*key).into(), serde_json::from_str(new)?);
                self.log(node, log::Request::Send { key, value, session })?;
            }
            // Keys and values alternate.
            ("send-all", [node, sends @ ..]) => {
                let (sends, _) = sends.as_chunks();
                let step = |[key, new]: &[&str; 2]| -> Result<log::Request> {
                    let (key, value) = ((*key).into(), serde_json::from_str(new)?);
                    Ok(log::Request::Send { key, value, session: None })
                };
                let steps = sends.iter().map(step).collect::<Result<_>>()?;
                let session = session.ok_or("a transaction requires client=N seq=N")?;
                self.log(node, log::Request::Transact { steps, session })?;
            }
            ("poll", [node, key, from]) => {
                let (key, from) = ((*key).into(), from.parse()?);
                self.log(node, log::Request::Poll { key, from })?;
            }
            ("subscribe", [node, member]) => {
                self.log(node, log::Request::Subscribe { member: member.parse()? })?;
            }
            // The generation, the partition and the offset are those that the member received
            // last.
            ("consume", [node, member, seen @ ..]) => {
                let member = member.parse()?;
                let seen = match seen {
                    [generation, partition, next] => Some(log::ConsumerPosition {
                        generation: generation.parse()?,
                        partition: partition.parse()?,
                        next: next.parse()?,
                    }),
                    _ => None,
                };
                self.log(node, log::Request::Consume { member, seen })?;
            }
            _ => return Err(format!("invalid arguments for {name}: {words:?}").into()),
        }
        Ok(())
    }

    fn fire(&mut self, nodes: &[&str], timer: &N::Timer) -> Result<()> {
        for node in nodes {
            self.world.fire(id(node)?, timer.clone());
        }
        Ok(())
    }

    fn each(&mut self, nodes: &[&str], fault: fn(NodeId) -> Fault) -> Result<()> {
        for node in nodes {
            let node = id(node)?;
            self.inject(&fault(node));
        }
        Ok(())
    }

    /// Sends a request in the key-value API.
    fn kv(&mut self, node: &str, op: Op, session: Option<Session>) -> Result<()> {
        let what = format!("{node} {}", words::op(&op));
        self.submit(node, what, api::Request::Kv(Request { op, session }))
    }

    /// Sends a request in the transactional API.
    fn txn(&mut self, node: &str, what: &str, op: txn::Op, session: Option<Session>) -> Result<()> {
        let request = api::Request::Txn(txn::Request { op, session });
        self.submit(node, format!("{node} {what}"), request)
    }

    fn queue(&mut self, node: &str, request: queue::Request) -> Result<()> {
        let what = format!("{node} {}", words::queued(&request));
        self.submit(node, what, api::Request::Queue(request))
    }

    fn log(&mut self, node: &str, request: log::Request) -> Result<()> {
        let what = format!("{node} {}", words::logged(&request));
        self.submit(node, what, api::Request::Log(request))
    }

    fn submit(&mut self, node: &str, what: String, request: api::Request) -> Result<()> {
        let request = request.try_into().map_err(|_| "the target does not support this request")?;
        let token = self.world.submit(id(node)?, request);
        self.open_requests.insert(token, what);
        Ok(())
    }

    fn isolate(&mut self, node: NodeId) {
        let others: Vec<NodeId> = self.world.members().filter(|other| *other != node).collect();
        for other in others {
            self.both_ways(node, other, Gate::Cut);
        }
    }

    fn both_ways(&mut self, a: NodeId, b: NodeId, gate: Gate) {
        self.gate(a, b, gate);
        self.gate(b, a, gate);
    }

    fn gate(&mut self, from: NodeId, to: NodeId, gate: Gate) {
        self.inject(&Fault::Gate { from, to, gate });
    }

    /// Sets the delay of later messages on a link. With probability `duplicate`, a message
    /// arrives again after another such delay.
    fn link(&mut self, from: NodeId, to: NodeId, ms: u64, duplicate: Ppm) {
        let delay = Delay::Fixed(Nanos::from_millis(ms));
        let link = Link { duplicate, ..Link::delayed(delay) };
        self.inject(&Fault::Link { from, to, link });
    }

    fn inject(&mut self, fault: &Fault) {
        self.world.inject(fault);
    }

    /// Runs until this time, or until the cluster is idle. Returns what was observed.
    fn run_until_idle(&mut self, until: Nanos) -> Result<String> {
        while let Some(observed) = self.world.poll(until)? {
            let line = match observed {
                Output::Response { token, response, .. } => {
                    let response: api::Response = response.into();
                    if let api::Response::Queue(queue::Response::Delivered { tag, .. }) = response {
                        self.tags.push(tag);
                    }
                    self.end(token, &words::answer(response))
                }
                Output::Refused { token, .. } => self.end(token, "refused"),
                Output::Lost { token, .. } => self.end(token, "connection lost"),
                Output::Stopped { node, why } => format!("{node} stopped: {why}"),
                Output::Wake(_) => continue,
            };
            writeln!(self.output_text.borrow_mut(), "{line}")?;
        }
        Ok(self.output_text.take())
    }

    fn end(&mut self, token: Token, how: &str) -> String {
        format!("{} => {how}", self.open_requests.remove(&token).unwrap_or_default())
    }

    fn status(&self) -> Result<String> {
        let mut text = String::new();
        for id in self.world.members() {
            match self.world.node(id) {
                None => writeln!(text, "{id} down")?,
                Some(node) => writeln!(text, "{id} {}", node.describe())?,
            }
        }
        for what in self.open_requests.values() {
            writeln!(text, "open: {what}")?;
        }
        Ok(text)
    }
}

/// Returns the fault that makes each sync take 10 ms.
fn slow_disk(node: NodeId) -> Fault {
    Fault::Disk { node, disk: DiskBehaviour::healthy(Delay::Fixed(Nanos::from_millis(10))) }
}

/// Parses the ID of a transaction, which consists of its boot and its number: `1.3`.
fn txn_id(name: &str) -> Result<txn::TxnId> {
    let (boot, number) = name.split_once('.').ok_or("transaction names are 1.1, 1.2, ...")?;
    Ok(txn::TxnId { boot: boot.parse()?, number: number.parse()? })
}

fn id(name: &str) -> Result<NodeId> {
    let number = name.strip_prefix('n').ok_or("node names are n1, n2, ...")?;
    Ok(NodeId(number.parse()?))
}
