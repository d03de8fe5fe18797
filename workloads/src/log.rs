//! Workload for logs like Kafka's: clients append to them and read them. At the end, one client
//! per node reads all logs from the beginning.
//!
//! | operation | argument | result |
//! |---|---|---|
//! | `send` | `[["send",key,value]]` | `[["send",key,[offset,value]]]` |
//! | `assign` | `[key]`, to continue at the client's position; or `{key:offset}` | the same |
//! | `poll` | `[["poll"]]` | `[["poll",{key:[[offset,value],...]}]]` |
//! | `subscribe` | `[key,...]`, which the members of a group read together | the same |
//! | `txn` | some sends and perhaps a poll, which take effect together or not at all | the same with their results |
//!
//! If the database returns no offset, the result of a `send` is its argument. This module stores
//! how far each client has read, so that databases need not. A client reads one log at a time.
//! Clients of Maelstrom nodes read several at once, and sometimes crash on purpose.

mod finale;

use crate::completion::{broker_error, failed, mismatch, ok, unanswered};
use crate::finale::FinalPhase;
use crate::generator::source::RoundRobin;
use crate::generator::{Combine, Context, Generator, Invocation, Next};
use crate::options::{OptionError, OptionSpec, Options};
use crate::txn::keys::{KEY_COUNT, Keys, MAX_WRITES_PER_KEY};
use crate::workload::{Completion, Workload};
use quorate_checkers::final_phase::key_text;
use quorate_checkers::history::{Event, EventType, Events, Process};
use quorate_checkers::value::Value;
use quorate_targets::api::kv::Session;
use quorate_targets::api::log::{self, Response};
use quorate_targets::api::{self, Outcome, Request};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;

/// The options of Maelstrom's workload.
pub const MAELSTROM_OPTIONS: &[OptionSpec] = &[KEY_COUNT, MAX_WRITES_PER_KEY];
/// The options for other databases. By default logs are long, because creating one may be
/// expensive.
pub const OPTIONS: &[OptionSpec] = &[KEY_COUNT, WRITES, SUBSCRIBE, TXN];

const WRITES: OptionSpec = OptionSpec { default: "1000", ..MAX_WRITES_PER_KEY };

const SUBSCRIBE: OptionSpec =
    OptionSpec::new("subscribe", "0", "1: clients read all logs together, as a group of consumers");

const TXN: OptionSpec =
    OptionSpec::new("txn", "0", "1: some operations are transactions of several sends and polls");

/// With the option `txn`, one operation in this many is a transaction.
const TXN_ONE_IN: u32 = 4;
/// The maximum number of sends in a transaction.
const TXN_SENDS_MAX: usize = 4;
/// One operation in this many is an `assign` that switches to logs in current use.
const ASSIGN_ONE_IN: u32 = 64;
/// One operation in this many crashes the client. Its successor continues at the committed
/// offsets.
const CRASH_ONE_IN: u32 = 2_000;
/// How many logs Maelstrom clients read together in the final phase.
const PART: usize = 10;

/// The log workload.
#[derive(Debug)]
pub struct Log {
    load: Load,
    nodes: Vec<NodeId>,
    /// The state of each client.
    clients: BTreeMap<u64, Client>,
}

/// The state of a client.
#[derive(Debug, Default)]
struct Client {
    /// The log that it reads.
    key: String,
    /// For each log, the first offset that it has not read.
    next: BTreeMap<String, u64>,
    /// Whether it is a member of the group, so that the database chooses its logs.
    subscribed: bool,
    /// What it last received as a member of the group.
    seen: Option<log::ConsumerPosition>,
}

impl Log {
    /// Creates the workload for any database with these nodes.
    pub fn new(options: &Options, seed: Seed, nodes: &[NodeId]) -> Result<Log, OptionError> {
        let writes = options.number(&WRITES, 1, 1_000_000)? as i64;
        let keys = Keys::from_options(options)?.with_writes(writes);
        let mut log = Log::of(keys, 1, seed, nodes);
        log.load.subscribe = options.number(&SUBSCRIBE, 0, 1)? == 1;
        log.load.txn = options.number(&TXN, 0, 1)? == 1;
        Ok(log)
    }

    /// Creates the workload for nodes that speak Maelstrom's protocol.
    pub fn maelstrom(options: &Options, seed: Seed, nodes: &[NodeId]) -> Result<Log, OptionError> {
        Ok(Log::of(Keys::from_options(options)?, PART, seed, nodes))
    }

    fn of(keys: Keys, part: usize, seed: Seed, nodes: &[NodeId]) -> Log {
        let (rng, turn) = (seed.stream("main"), RoundRobin::default());
        let load = Load { keys, rng, turn, assigned: vec![], part, subscribe: false, txn: false };
        Log { load, nodes: nodes.to_vec(), clients: BTreeMap::new() }
    }

    /// Converts a send or poll of a client to a request.
    fn step(&self, step: &Value, session: Session) -> log::Request {
        if let Some([_, key, value]) = step.as_list() {
            let (key, value) = (key_text(key), value.into());
            return log::Request::Send { key, value, session: Some(session) };
        }
        let client = self.clients.get(&session.client);
        if let Some(Client { subscribed: true, seen, .. }) = client {
            return log::Request::Consume { member: session.client, seen: *seen };
        }
        let key = client.map_or("probe", |client| &client.key);
        let from = client.and_then(|client| client.next.get(key)).copied().unwrap_or(0);
        log::Request::Poll { key: key.to_owned(), from }
    }
}

/// Returns the name of a log, which is a string.
fn name(key: i64) -> Value {
    Value::str(key.to_string())
}

fn poll_step() -> Value {
    Value::list([Value::str("poll")])
}

fn poll() -> Invocation {
    Invocation::new("poll").value(Value::list([poll_step()]))
}

impl Workload for Log {
    fn main(&mut self) -> Box<dyn Generator> {
        self.load.clone().boxed()
    }

    fn finale(&mut self, main: Events<'_>) -> FinalPhase {
        finale::finale(main, self.load.part, &self.nodes)
    }

    fn probe(&self) -> Invocation {
        poll()
    }

    fn encode(&self, invocation: &Invocation, session: Session) -> Request {
        let argument = &invocation.value;
        let items = argument.as_list().unwrap_or_default();
        Request::Log(match (&*invocation.f, argument.as_map()) {
            ("assign", Some([(key, from)])) => {
                let from = from.as_int().and_then(|from| from.try_into().ok());
                log::Request::Assign { key: key_text(key), from }
            }
            ("subscribe", ..) => log::Request::Subscribe { member: session.client },
            ("assign", _) => {
                let key = items.first().map_or_default(key_text);
                log::Request::Assign { key, from: None }
            }
            ("txn", _) => {
                let steps = items.iter().map(|step| self.step(step, session)).collect();
                log::Request::Transact { steps, session }
            }
            _ => self.step(items.first().unwrap_or(&Value::Null), session),
        })
    }

    fn learn(&mut self, client: u64, outcome: &Outcome) {
        let Outcome::Answered(api::Response::Log(response)) = outcome else { return };
        self.clients.entry(client).or_default().learn(response);
    }

    fn decode(&self, invocation: &Invocation, outcome: Outcome) -> Completion {
        let Outcome::Answered(api::Response::Log(response)) = outcome else {
            return unanswered(invocation, EventType::Info, outcome);
        };
        let steps = invocation.value.as_list().unwrap_or_default();
        match (response, &*invocation.f) {
            (Response::Assigned { .. }, "assign") | (Response::Subscribed, "subscribe") => {
                ok(invocation.value.clone())
            }
            (result @ Response::Sent { .. }, "send")
            | (result @ (Response::Polled { .. } | Response::Consumed { .. }), "poll") => {
                ok(Value::list([done(steps.first().unwrap_or(&Value::Null), result)]))
            }
            (Response::Transacted { results }, "txn") if results.len() == steps.len() => {
                let results = steps.iter().zip(results);
                ok(results.map(|(step, result)| done(step, result)).collect::<Vec<_>>())
            }
            (Response::Aborted { reason }, _) => {
                failed(invocation, EventType::Fail, "aborted", reason)
            }
            (Response::Error { definite, reason }, _) => broker_error(invocation, definite, reason),
            _ => mismatch(invocation, EventType::Info),
        }
    }
}

impl Client {
    fn learn(&mut self, response: &Response) {
        match response {
            Response::Assigned { key, from } => {
                self.subscribed = false;
                self.key.clone_from(key);
                self.next.extend(from.map(|from| (key.clone(), from)));
            }
            Response::Polled { key, messages } => {
                if let Some((offset, _)) = messages.last() {
                    self.next.insert(key.clone(), offset.saturating_add(1));
                }
            }
            Response::Subscribed => self.subscribed = true,
            Response::Consumed { seen, .. } => self.seen = *seen,
            Response::Transacted { results } => {
                for result in results {
                    self.learn(result);
                }
            }
            Response::Sent { .. } | Response::Aborted { .. } | Response::Error { .. } => {}
        }
    }
}

fn number(offset: u64) -> Value {
    Value::Int(offset.try_into().unwrap_or(i64::MAX))
}

fn pair((offset, value): (u64, serde_json::Value)) -> Value {
    Value::list([number(offset), Value::from(value)])
}

/// Combines a step with its result: the offset of a sent message, or the polled messages.
fn done(step: &Value, result: Response) -> Value {
    let mut logs = BTreeMap::<String, Vec<Value>>::new();
    match (result, step.as_list()) {
        (Response::Sent { offset: Some(offset) }, Some([send, key, value])) => {
            let pair = Value::list([number(offset), value.clone()]);
            return Value::list([send.clone(), key.clone(), pair]);
        }
        (Response::Polled { key, messages }, _) => {
            logs.insert(key, messages.into_iter().map(pair).collect());
        }
        (Response::Consumed { messages, .. }, _) => {
            for (key, offset, value) in messages {
                logs.entry(key).or_default().push(pair((offset, value)));
            }
        }
        _ => return step.clone(),
    }
    let logs = logs.into_iter().map(|(key, messages)| (Value::str(key), Value::list(messages)));
    Value::list([Value::str("poll"), Value::Map(logs.collect())])
}

/// A message in the result of an operation.
#[derive(Clone, Copy, Debug)]
pub struct Message<'a> {
    /// The key of its log.
    pub key: &'a Value,
    /// Its offset in the log.
    pub offset: i64,
    /// Its content.
    pub value: &'a Value,
    /// Whether the operation sent it. Otherwise it was polled.
    pub is_sent: bool,
}

/// Returns the messages that an operation sent: log, message, and offset if it is known.
pub fn sent(result: &Value) -> impl Iterator<Item = (&Value, &Value, Option<i64>)> {
    let steps = result.as_list().unwrap_or_default().iter().filter_map(Value::as_list);
    steps.filter_map(|step| match step {
        [_, key, sent] => Some(match sent.as_list() {
            Some([offset, value]) => (key, value, offset.as_int()),
            _ => (key, sent, None),
        }),
        _ => None,
    })
}

/// Returns the messages in the result of an operation, except those whose offset is unknown.
pub fn messages(result: &Value) -> impl Iterator<Item = Message<'_>> {
    let steps = result.as_list().unwrap_or_default().iter();
    let logs = steps.filter_map(|step| step.as_list()?.get(1)?.as_map()).flatten();
    let polled = logs.flat_map(|(key, pairs)| {
        let pairs = pairs.as_list().unwrap_or_default().iter().filter_map(Value::as_pair);
        pairs.map(move |(offset, value)| ((key, value, offset.as_int()), false))
    });
    let all = sent(result).map(|it| (it, true)).chain(polled);
    all.filter_map(|((key, value, offset), is_sent)| {
        Some(Message { key, offset: offset?, value, is_sent })
    })
}

/// Returns a step that sends the next value to a random log.
fn send(keys: &mut Keys, rng: &mut ChaCha8Rng) -> Value {
    let (key, value) = keys.write(keys.draw(rng));
    Value::list([Value::str("send"), name(key), Value::Int(value)])
}

/// The generator of the main phase, which never ends.
#[derive(Clone, Debug)]
struct Load {
    keys: Keys,
    rng: ChaCha8Rng,
    turn: RoundRobin,
    /// For each thread, the process that has already chosen its logs.
    assigned: Vec<Option<Process>>,
    /// How many logs are read together in the final phase. With 1, clients always read only one.
    part: usize,
    /// Whether clients read all logs as members of a group instead.
    subscribe: bool,
    /// Whether some of their operations are transactions.
    txn: bool,
}

impl Generator for Load {
    fn next(&mut self, context: &Context<'_>, allowed: &[usize]) -> Next {
        let Some(thread) = self.turn.take(allowed) else { return Next::Pending(None) };
        self.assigned.resize(context.threads.len(), None);
        let process = Some(context.threads[thread]);
        let drawn = |rng: &mut ChaCha8Rng, one_in| rng.random_ratio(1, one_in);
        let assigns = drawn(&mut self.rng, ASSIGN_ONE_IN) || self.assigned[thread] != process;
        let invocation = if assigns {
            self.assigned[thread] = process;
            let keys: Vec<Value> = if self.part == 1 && !self.subscribe {
                vec![name(self.keys.at(self.keys.draw(&mut self.rng)))]
            } else {
                self.keys.active().map(name).collect()
            };
            let f = if self.subscribe { "subscribe" } else { "assign" };
            Invocation::new(f).value(Value::list(keys))
        } else if self.part > 1 && drawn(&mut self.rng, CRASH_ONE_IN) {
            Invocation::new("crash")
        } else if self.txn && drawn(&mut self.rng, TXN_ONE_IN) {
            // Messages that were read as a member of the group cannot be part of a transaction.
            let polls = !self.subscribe && drawn(&mut self.rng, 2);
            let sends = self.rng.random_range(1..=TXN_SENDS_MAX);
            let steps = polls.then(poll_step).into_iter();
            let sends = (0..sends).map(|_| send(&mut self.keys, &mut self.rng));
            Invocation::new("txn").value(Value::list(steps.chain(sends).collect::<Vec<_>>()))
        } else if drawn(&mut self.rng, 2) {
            poll()
        } else {
            Invocation::new("send").value(Value::list([send(&mut self.keys, &mut self.rng)]))
        };
        Next::Op { thread, invocation }
    }

    fn update(&mut self, _: &Context<'_>, thread: usize, event: &Event) {
        let failed = matches!(event.kind, EventType::Fail | EventType::Info);
        if failed && ["assign", "subscribe"].contains(&event.f.as_str()) {
            self.assigned[thread] = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use log::Request::{Assign, Poll};

    #[test]
    fn an_aborted_transaction_does_not_advance_offsets() {
        let options = BTreeMap::from([("txn".to_owned(), "1".to_owned())]).into();
        let mut workload = Log::new(&options, Seed(1), &[NodeId(1)]).unwrap();
        let session = Session { client: 3, seq: 1 };
        let send = Value::list([Value::str("send"), Value::str("a"), Value::Int(7)]);
        let txn = Invocation::new("txn").value(Value::list([poll_step(), send]));
        let Request::Log(log::Request::Transact { steps, .. }) = workload.encode(&txn, session)
        else {
            panic!("a transaction is not a single step")
        };
        std::assert_matches!(&steps[..], [Poll { from: 0, .. }, log::Request::Send { .. }]);
        let end = |workload: &mut Log, response| {
            let outcome = Outcome::Answered(api::Response::Log(response));
            workload.learn(3, &outcome);
            workload.decode(&txn, outcome)
        };
        let aborted = end(&mut workload, Response::Aborted { reason: "too late".to_owned() });
        assert_eq!((aborted.kind, &aborted.value), (EventType::Fail, &txn.value));
        let polled = Response::Polled { key: "probe".to_owned(), messages: vec![(4, 1.into())] };
        let results = vec![polled, Response::Sent { offset: Some(9) }];
        let done = end(&mut workload, Response::Transacted { results });
        let expected = r#"[["poll",{"probe":[[4,1]]}],["send","a",[9,7]]]"#;
        assert_eq!((done.kind, done.value.to_string()), (EventType::Ok, expected.to_owned()));
        assert_eq!(workload.clients[&3].next["probe"], 5);
    }

    #[test]
    fn clients_continue_at_their_offset_in_each_log() {
        let mut workload = Log::new(&Options::default(), Seed(1), &[NodeId(1)]).unwrap();
        let learn = |workload: &mut Log, response| {
            workload.learn(3, &Outcome::Answered(api::Response::Log(response)));
        };
        let asks = |workload: &Log| match workload.encode(&poll(), Session { client: 3, seq: 1 }) {
            Request::Log(Poll { key, from }) => (key, from),
            other => panic!("{other:?} is not a poll"),
        };
        let turn = |key: &str, from| Response::Assigned { key: key.to_owned(), from };
        learn(&mut workload, turn("a", Some(2)));
        assert_eq!(asks(&workload), ("a".to_owned(), 2));
        let messages = vec![(2, 7.into()), (4, 8.into())];
        learn(&mut workload, Response::Polled { key: "a".to_owned(), messages });
        assert_eq!(asks(&workload), ("a".to_owned(), 5));
        learn(&mut workload, turn("b", None));
        assert_eq!(asks(&workload), ("b".to_owned(), 0));
        learn(&mut workload, turn("a", None));
        assert_eq!(asks(&workload), ("a".to_owned(), 5));
        let begin = Value::Map([(Value::str("a"), Value::Int(0))].into());
        let assign = Invocation::new("assign").value(begin);
        let request = workload.encode(&assign, Session { client: 3, seq: 2 });
        assert_eq!(request, Request::Log(Assign { key: "a".to_owned(), from: Some(0) }));
    }
}
