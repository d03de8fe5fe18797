//! Runs a scenario on one cluster, or on two side by side.
//!
//! Timers fire only by command, so nothing happens except the commands of the script and their
//! effects. After each command, the cluster runs until it is idle.

use goldenscript::{Command, Context, Runner};
use quorate_targets::bugs;
use quorate_targets::node::{Effect, Input, Node, NodeId};
use quorate_targets::seed::Seed;
use quorate_targets::sim::{
    Checked, Conditions, Delay, Detail, DiskBehaviour, Fault, Gate, Link, Nanos, NodeEvent,
    Observer, Output, Setup, Token, View, World,
};
use serde::{Serialize, de::DeserializeOwned};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::error::Error;
use std::fmt::Write as _;

pub(crate) type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// The commands and the words for nodes of the type `N`, with the state of their clients.
pub(crate) trait Script<N: Node>: Default {
    /// The default cluster size.
    const NODES: u16 = 3;

    /// Returns the invariants that a cluster without a bug must satisfy.
    fn invariants() -> Box<dyn Observer<N>> {
        Box::new(())
    }
    /// Executes a command, and returns its output.
    fn execute(cluster: &mut ScenarioCluster<N, Self>, command: &Command) -> Result<String>;
    /// Describes a message in a few words; empty if the output omits it.
    fn message(message: &N::Message) -> String;
    /// Receives a response, and describes it in a few words.
    fn response(&mut self, token: Token, response: N::Response) -> String;
}

/// Runs the scenario in a file, and compares the outputs.
pub(crate) fn run<N: Node, S: Script<N>>(path: &str) {
    let mut clusters = Clusters::<N, S> { clusters: Vec::new() };
    goldenscript::run(&mut clusters, path).expect("the output must match the scenario file");
}

/// The clusters that run a script.
struct Clusters<N: Node, S> {
    clusters: Vec<ScenarioCluster<N, S>>,
}

pub(crate) struct ScenarioCluster<N: Node, S> {
    label: String,
    pub world: World<N, MessageRecorder<N>>,
    /// The requests without a response.
    pub open_requests: BTreeMap<Token, String>,
    pub script: S,
}

/// Records the delivered messages, and checks that real networks and disks could carry them.
pub(crate) struct MessageRecorder<N: Node> {
    output: RefCell<String>,
    /// Gets all events, too.
    invariants: Box<dyn Observer<N>>,
    words: fn(&N::Message) -> String,
}

/// Asserts that a value does not change when it is written as JSON and read again.
fn assert_round_trip<T: Serialize + DeserializeOwned>(value: &T) {
    let written = serde_json::to_string(value).expect("the value can be written as JSON");
    match serde_json::from_str::<T>(&written) {
        Ok(read) => assert_eq!(serde_json::to_string(&read).ok(), Some(written)),
        Err(error) => panic!("{error}: {written}"),
    }
}

impl<N: Node> Observer<N> for MessageRecorder<N> {
    fn before(&mut self, view: &View<'_, N>, node: NodeId, input: &Input<N>) {
        self.invariants.before(view, node, input);
        if let Input::Message { from, message } = input {
            assert_round_trip(message);
            let words = (self.words)(message);
            if !words.is_empty() {
                let _ = writeln!(self.output.borrow_mut(), "{from}->{node} {words}");
            }
        }
    }

    fn after(&mut self, view: &View<'_, N>, node: NodeId, event: &NodeEvent<'_, N>) -> Checked {
        self.invariants.after(view, node, event)?;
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

impl<N: Node, S: Script<N>> Runner for Clusters<N, S> {
    type Command = Command;

    fn run(&mut self, command: &Command, _: &Context) -> Result<String> {
        if command.name == "cluster" {
            return self.build(command);
        }
        let mut outputs = Vec::new();
        for cluster in &mut self.clusters {
            outputs.push((cluster.label.clone(), S::execute(cluster, command)?));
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

impl<N: Node, S: Script<N>> Clusters<N, S> {
    /// Executes `cluster nodes=3 [beside=BUG] [OPTION=VALUE ...]`.
    fn build(&mut self, command: &Command) -> Result<String> {
        let mut args = command.consume_args();
        let nodes = args.take_key("nodes").map_or(Ok(S::NODES), str::parse)?;
        let mut setup = Setup { timers: false, ..scripted(nodes) };
        let beside = args.take_key("beside");
        while let Some((key, value)) = args.next_key() {
            setup = setup.with_option(key, value);
        }
        args.reject_next()?;
        self.clusters = vec![ScenarioCluster::new("correct", setup.clone())?];
        if let Some(name) = beside {
            let entry = bugs::ALL.iter().find(|it| it.name == name).ok_or("unknown bug")?;
            self.clusters.push(ScenarioCluster::new(name, setup.with_bug(entry.bug))?);
        }
        Ok(String::new())
    }
}

impl<N: Node, S: Script<N>> ScenarioCluster<N, S> {
    fn new(label: &str, setup: Setup) -> Result<ScenarioCluster<N, S>> {
        let invariants = if label == "correct" { S::invariants() } else { Box::new(()) };
        let recorder =
            MessageRecorder { output: RefCell::default(), invariants, words: S::message };
        let world = World::observed(Seed(0), setup, recorder)?;
        let (open_requests, script) = (BTreeMap::new(), S::default());
        let mut cluster = ScenarioCluster { label: label.into(), world, open_requests, script };
        cluster.run_until_idle(Nanos::NEVER)?;
        Ok(cluster)
    }

    pub(crate) fn both_ways(&mut self, a: NodeId, b: NodeId, gate: Gate) {
        self.gate(a, b, gate);
        self.gate(b, a, gate);
    }

    pub(crate) fn gate(&mut self, from: NodeId, to: NodeId, gate: Gate) {
        self.inject(&Fault::Gate { from, to, gate });
    }

    pub(crate) fn inject(&mut self, fault: &Fault) {
        self.world.inject(fault);
    }

    /// Runs until this time, or until the cluster is idle. Returns what was observed.
    pub(crate) fn run_until_idle(&mut self, until: Nanos) -> Result<String> {
        while let Some(observed) = self.world.poll(until)? {
            let line = match observed {
                Output::Response { token, response, .. } => {
                    let how = self.script.response(token, response);
                    self.end(token, &how)
                }
                Output::Refused { token, .. } => self.end(token, "refused"),
                Output::Lost { token, .. } => self.end(token, "connection lost"),
                Output::Stopped { node, why } => format!("{node} stopped: {why}"),
                Output::Wake(_) => continue,
            };
            writeln!(self.world.observer().output.borrow_mut(), "{line}")?;
        }
        Ok(self.world.observer().output.take())
    }

    fn end(&mut self, token: Token, how: &str) -> String {
        format!("{} => {how}", self.open_requests.remove(&token).unwrap_or_default())
    }

    pub(crate) fn status(&self, describe: fn(&N) -> String) -> Result<String> {
        let mut text = String::new();
        for id in self.world.members() {
            match self.world.node(id) {
                None => writeln!(text, "{id} down")?,
                Some(node) => writeln!(text, "{id} {}", describe(node))?,
            }
        }
        for what in self.open_requests.values() {
            writeln!(text, "open: {what}")?;
        }
        Ok(text)
    }
}

pub(crate) fn id(name: &str) -> Result<NodeId> {
    let number = name.strip_prefix('n').ok_or("node names are n1, n2, ...")?;
    Ok(NodeId(number.parse()?))
}

/// Returns a cluster for scripted scenarios: each message takes 1 ms, everything else takes
/// no time, and the trace includes the contents of messages.
pub(crate) fn scripted(nodes: u16) -> Setup {
    let conditions = Conditions {
        link: Link::delayed(Delay::Fixed(Nanos::from_millis(1))),
        client: Delay::NONE,
        disk: DiskBehaviour::healthy(Delay::NONE),
        boot: Delay::NONE,
    };
    Setup { conditions, detail: Detail::Payloads, ..Setup::new(nodes) }
}
