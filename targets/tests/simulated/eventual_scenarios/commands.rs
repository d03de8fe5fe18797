//! The commands of scenarios for the eventually consistent store.

use super::words;
use crate::scenario::{Result, ScenarioCluster, Script, id};
use goldenscript::Command;
use quorate_targets::api::kv::Session;
use quorate_targets::api::store::{Op, Request, Response, SetKind};
use quorate_targets::clock_fault::ClockFault;
use quorate_targets::eventual::{Eventual, Message, Timer};
use quorate_targets::node::NodeId;
use quorate_targets::sim::{Fault, Gate, Nanos, Token};
use std::collections::BTreeMap;
use std::fmt::Write as _;

#[derive(Default)]
pub(crate) struct Commands {
    /// The client of each request that names one.
    clients: BTreeMap<Token, u64>,
    /// The context of each client's latest read, and its session token.
    contexts: BTreeMap<u64, String>,
    tokens: BTreeMap<u64, String>,
}

impl Script<Eventual> for Commands {
    fn message(message: &Message) -> String {
        // Equal JSON is not enough: a tombstone must differ from the value `null`.
        let read = serde_json::to_value(message).and_then(serde_json::from_value::<Message>);
        assert_eq!(format!("{read:?}"), format!("Ok({message:?})"));
        words::message(message).unwrap_or_default()
    }

    fn response(&mut self, token: Token, response: Response) -> String {
        let (client, words) = (self.clients.remove(&token), words::response(&response));
        let (context, token) = match response {
            Response::Value { context, token, .. } => (context, token),
            Response::Done { token } => (None, token),
            _ => (None, None),
        };
        self.contexts.extend(client.zip(context));
        self.tokens.extend(client.zip(token));
        words
    }

    fn execute(cluster: &mut ScenarioCluster<Eventual, Self>, command: &Command) -> Result<String> {
        cluster.execute(command)
    }
}

impl ScenarioCluster<Eventual, Commands> {
    fn execute(&mut self, command: &Command) -> Result<String> {
        let mut args = command.consume_args();
        let client: Option<u64> = args.take_key("client").map(str::parse).transpose()?;
        let seq: Option<u64> = args.take_key("seq").map(str::parse).transpose()?;
        let times: u32 = args.take_key("times").unwrap_or("1").parse()?;
        let words: Vec<&str> = std::iter::from_fn(|| args.next_pos()).collect();
        args.reject_next()?;
        match (command.name.as_str(), &words[..]) {
            ("stored", [node]) => return self.stored(id(node)?),
            ("cut", [a, b]) => self.both_ways(id(a)?, id(b)?, Gate::Cut),
            ("open", [a, b]) => self.both_ways(id(a)?, id(b)?, Gate::Open),
            ("block", [from, to]) => self.gate(id(from)?, id(to)?, Gate::Cut),
            ("hold", [from, to]) => self.gate(id(from)?, id(to)?, Gate::Held),
            ("heal", []) => self.inject(&Fault::OpenAll),
            ("power-off", [node]) => self.inject(&Fault::PowerOff { node: id(node)? }),
            ("start", [node]) => self.inject(&Fault::Start { node: id(node)? }),
            ("jump", [node, ms]) => {
                let fault = ClockFault::Jump { by_ms: ms.parse()? };
                self.inject(&Fault::Clock { node: id(node)?, fault });
            }
            (
                "gossip" | "handoff" | "anti-entropy" | "sweep" | "slow-replicas" | "deadline",
                nodes,
            ) => {
                return self.timers(&command.name, nodes, times);
            }
            (name, [node, rest @ ..]) => {
                let op = self.op(name, rest, client)?;
                self.submit(id(node)?, op, client, seq);
            }
            _ => return Err(format!("no such command: {} {words:?}", command.name).into()),
        }
        self.run_until_idle(Nanos::NEVER)
    }

    fn timers(&mut self, name: &str, nodes: &[&str], times: u32) -> Result<String> {
        let mut output = String::new();
        for _ in 0..times {
            for node in nodes {
                self.fire(name, id(node)?);
                output.push_str(&self.run_until_idle(Nanos::NEVER)?);
            }
        }
        Ok(output)
    }

    fn fire(&mut self, name: &str, node: NodeId) {
        let matches = |timer: &&Timer| match timer {
            Timer::SlowReplicas(_) => name == "slow-replicas",
            Timer::Deadline(_) => name == "deadline",
            Timer::Gossip => name == "gossip",
            Timer::Handoff => name == "handoff",
            Timer::AntiEntropy => name == "anti-entropy",
            Timer::Sweep => name == "sweep",
        };
        let timers: Vec<Timer> = self.world.running_timers(node).filter(matches).copied().collect();
        for timer in timers {
            self.world.fire(node, timer);
        }
    }

    fn op(&self, name: &str, words: &[&str], client: Option<u64>) -> Result<Op> {
        let json = |text: &str| serde_json::from_str(text);
        let context = client.and_then(|client| self.script.contexts.get(&client).cloned());
        let set = SetKind::OrSet;
        Ok(match (name, words) {
            ("read", [key]) => Op::Read { key: (*key).into() },
            ("write", [key, value]) => {
                Op::Write { key: (*key).into(), value: json(value)?, context }
            }
            ("delete", [key]) => Op::Delete { key: (*key).into(), context },
            ("add", [key, element]) => Op::Add { key: (*key).into(), set, element: json(element)? },
            ("remove", [key, element]) => {
                Op::Remove { key: (*key).into(), set, element: json(element)? }
            }
            ("elements", [key]) => Op::Elements { key: (*key).into(), set },
            ("increment", [key, by]) => Op::Increment { key: (*key).into(), by: by.parse()? },
            ("count", [key]) => Op::Count { key: (*key).into() },
            _ => return Err(format!("no such operation: {name} {words:?}").into()),
        })
    }

    fn submit(&mut self, node: NodeId, op: Op, client: Option<u64>, seq: Option<u64>) {
        let what = format!("{node} {}", words::op(&op));
        let session = client.zip(seq).map(|(client, seq)| Session { client, seq });
        let token =
            client.map(|client| self.script.tokens.get(&client).cloned().unwrap_or_default());
        let request = Request { op, session, token, read_quorum: None, write_quorum: None };
        let token = self.world.submit(node, request);
        self.open_requests.insert(token, what);
        self.script.clients.extend(client.map(|client| (token, client)));
    }

    /// Describes the data of a node.
    fn stored(&self, node: NodeId) -> Result<String> {
        let node = self.world.node(node).ok_or("the node is down")?;
        let mut text = String::new();
        for (key, cell) in node.cells() {
            writeln!(text, "{} {}", key.name, words::show(cell))?;
        }
        if node.hints() > 0 {
            writeln!(text, "hints for others: {}", node.hints())?;
        }
        Ok(text)
    }
}
