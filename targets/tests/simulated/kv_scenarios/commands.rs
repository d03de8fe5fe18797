//! The commands of scenarios for every target whose nodes agree on a log. With `ms=N`, the cluster
//! runs for only N milliseconds after a command.

use super::{saga, words};
use crate::scenario::{Result, ScenarioCluster, Script, id};
use goldenscript::Command;
use quorate_targets::api::kv::{Op, Request, Session};
use quorate_targets::api::{self, log, queue, txn};
use quorate_targets::node::{Node, NodeId};
use quorate_targets::sim::{Delay, DiskBehaviour, Fault, Gate, Link, Nanos, Observer, Ppm, Token};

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

#[derive(Default)]
pub(crate) struct Commands {
    /// The tags of the messages that a queue has delivered.
    tags: Vec<queue::DeliveryTag>,
}

impl<N: ScenarioNode> Script<N> for Commands {
    fn invariants() -> Box<dyn Observer<N>> {
        N::invariants()
    }

    fn message(message: &N::Message) -> String {
        N::message(message)
    }

    fn response(&mut self, _: Token, response: N::Response) -> String {
        let response: api::Response = response.into();
        if let api::Response::Queue(queue::Response::Delivered { tag, .. }) = response {
            self.tags.push(tag);
        }
        words::answer(response)
    }

    fn execute(cluster: &mut ScenarioCluster<N, Self>, command: &Command) -> Result<String> {
        cluster.execute(command)
    }
}

impl<N: ScenarioNode> ScenarioCluster<N, Commands> {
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
            ("status", []) => return self.status(N::describe),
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
            (name @ ("place" | "cancel" | "stage" | "balance" | "stock"), [node, key, ..]) => {
                let request = api::Request::Orders(saga::request(name, &words[1..])?);
                self.submit(node, format!("{node} {name} {key}"), request)?;
            }
            (name, words) => self.disturb(name, words)?,
        }
        self.run_until_idle(until)
    }

    /// Injects a fault, or fires a timer.
    fn disturb(&mut self, name: &str, words: &[&str]) -> Result<()> {
        match (name, words) {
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
            ("pause", nodes) => self.each(nodes, |node| Fault::Pause { node })?,
            ("resume", nodes) => self.each(nodes, |node| Fault::Resume { node })?,
            ("start", nodes) => self.each(nodes, |node| Fault::Start { node })?,
            (name, nodes) => match N::timer(name) {
                Some(timer) => self.fire(nodes, &timer)?,
                None => return Err(format!("no such command: {name} {words:?}").into()),
            },
        }
        Ok(())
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
                let tag =
                    self.script.tags.get(number - 1).ok_or("no such message was delivered")?;
                self.queue(node, queue::Request::Settle { tag: *tag })?;
            }
            ("send", [node, key, new]) => {
                let (key, value) = ((*key).into(), serde_json::from_str(new)?);
                self.log(node, log::Request::Send { key, value, session })?;
            }
            // Keys and values alternate. The value `poll` means a poll from the beginning.
            ("send-all", [node, sends @ ..]) => {
                let (sends, _) = sends.as_chunks();
                let step = |[key, new]: &[&str; 2]| -> Result<log::Request> {
                    if *new == "poll" {
                        return Ok(log::Request::Poll { key: (*key).into(), from: 0 });
                    }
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

    /// Sets the delay of later messages on a link. With probability `duplicate`, a message
    /// arrives again after another such delay.
    fn link(&mut self, from: NodeId, to: NodeId, ms: u64, duplicate: Ppm) {
        let delay = Delay::Fixed(Nanos::from_millis(ms));
        let link = Link { duplicate, ..Link::delayed(delay) };
        self.inject(&Fault::Link { from, to, link });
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
