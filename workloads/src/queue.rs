//! The queue workload checks whether every message that a queue acknowledged is delivered.
//!
//! Clients enqueue numbers, each only once, and dequeue them. At the end they dequeue on each node
//! until every acknowledged message has come. A message whose consumer crashed returns late. Some
//! databases set messages aside that returned too often (*dead letters*); with the option
//! `dead-letters`, they are moved back.
//!
//! | operation | argument | result |
//! |---|---|---|
//! | `enqueue` | a number | the same |
//! | `dequeue` | | a number; `null` if the queue was empty |
//! | `redrive` | | `null`; the dead letters are back in the queue |
//!
//! If a client gets no answer to a dequeue, the message stays available to others, so the
//! operation is `fail`. If it has a message but does not know whether the queue will deliver it
//! again, the operation is `info` with the message.

use crate::completion::{broker_error, failed, mismatch, ok, unanswered};
use crate::finale::{FinalPhase, Progress, Task};
use crate::generator::source::from_fn;
use crate::generator::{Combine, Generator, Invocation};
use crate::options::{OptionSpec, Options};
use crate::workload::{Completion, Constructed, Workload};
use quorate_checkers::history::{Event, EventType, Events, Process};
use quorate_checkers::value::Value;
use quorate_targets::api::queue::{self, Response};
use quorate_targets::api::{self, Outcome, Request, kv::Session};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

const QUEUES: OptionSpec = OptionSpec::new("queues", "3", "number of queues");

const DEAD_LETTERS: OptionSpec =
    OptionSpec::new("dead-letters", "0", "1: dead letters are returned to their queue at the end");

const ENQUEUE: OptionSpec = OptionSpec::new("enqueue", "1", "relative frequency of enqueues");
const DEQUEUE: OptionSpec = OptionSpec::new("dequeue", "1", "relative frequency of dequeues");

/// The options of this workload.
pub const OPTIONS: &[OptionSpec] = &[QUEUES, DEAD_LETTERS, ENQUEUE, DEQUEUE];

/// The minimum number of clients that empty a queue in the final phase.
const CLIENTS_MIN: usize = 4;

/// Up to this many deliveries of a message to one task of the final phase count as progress.
const DELIVERIES_MAX: usize = 5;

/// The queue workload.
#[derive(Debug)]
struct Queue {
    queues: u64,
    dead_letters: bool,
    /// The relative frequencies of enqueues and dequeues.
    weights: [u32; 2],
    seed: Seed,
    nodes: Vec<NodeId>,
}

/// Creates the workload for these nodes.
pub(crate) fn workload(options: &Options, seed: Seed, nodes: &[NodeId]) -> Constructed {
    let dead_letters = options.number(&DEAD_LETTERS, 0, 1)? == 1;
    let queues = options.number(&QUEUES, 1, 1000)?;
    let weights = [options.number(&ENQUEUE, 1, 1_000_000)? as u32, options.weight(&DEQUEUE)?];
    Ok(Box::new(Queue { queues, dead_letters, weights, seed, nodes: nodes.to_vec() }))
}

impl Workload for Queue {
    fn main(&mut self) -> Box<dyn Generator> {
        let (queues, mut rng, mut sent) = (self.queues, self.seed.stream("queue"), 0);
        let [enqueue, dequeue] = self.weights;
        from_fn(move |_, _| {
            let key = format!("q{}", rng.random_range(0..queues));
            Some(if rng.random_ratio(enqueue, enqueue + dequeue) {
                sent += 1;
                Invocation::new("enqueue").key(key).value(sent)
            } else {
                Invocation::new("dequeue").key(key)
            })
        })
        .boxed()
    }

    fn finale(&mut self, main: Events<'_>) -> FinalPhase {
        // For each queue the messages that it acknowledged, and those that it has delivered.
        let mut queues: BTreeMap<&Value, [BTreeSet<Value>; 2]> = BTreeMap::new();
        for event in main {
            let Some(key) = event.key() else { continue };
            let [acknowledged, delivered] = queues.entry(key).or_default();
            let messages = match event.f().as_str() {
                "enqueue" if event.kind() == EventType::Ok => acknowledged,
                "dequeue" if !event.value().is_null() => delivered,
                _ => continue,
            };
            messages.insert(event.value().clone());
        }
        let queue = |(key, [acknowledged, delivered]): (&Value, [BTreeSet<Value>; 2])| {
            let missing = Arc::new(Mutex::new(&acknowledged - &delivered));
            let nodes = self.nodes.iter().cycle().take(self.nodes.len().max(CLIENTS_MIN));
            let drain = |node: &NodeId| Drain {
                take: Invocation::new("dequeue").key(key.clone()).at(*node),
                missing: Arc::clone(&missing),
                redrive: self.dead_letters,
                is_stalled: false,
                asks_again: false,
                deliveries: BTreeMap::new(),
            };
            nodes.map(|node| Box::new(drain(node)) as Box<dyn Task>).collect::<Vec<_>>()
        };
        FinalPhase::new(vec![queues.into_iter().flat_map(queue).collect()])
    }

    fn probe(&self) -> Invocation {
        Invocation::new("dequeue").key("probe")
    }

    fn encode(&self, invocation: &Invocation, _: Session) -> Request {
        let queue = invocation.key_name();
        Request::Queue(match &*invocation.f {
            "enqueue" => queue::Request::Enqueue { queue, value: (&invocation.value).into() },
            "redrive" => queue::Request::Redrive { queue },
            _ => queue::Request::Dequeue { queue },
        })
    }

    fn decode(&self, invocation: &Invocation, outcome: Outcome) -> Completion {
        let Outcome::Answered(api::Response::Queue(response)) = outcome else {
            return unanswered(invocation, EventType::Info, outcome);
        };
        match (response, &*invocation.f) {
            (Response::Done, "enqueue" | "redrive") => ok(invocation.value.clone()),
            (Response::Empty, "dequeue" | "redrive") => ok(Value::Null),
            (Response::Received { value, is_settled: true }, "dequeue") => ok(value),
            (Response::Received { value, .. }, "dequeue") => {
                let why = "it may be delivered again";
                let unsettled = failed(invocation, EventType::Info, "indeterminate", why);
                Completion { value: value.into(), ..unsettled }
            }
            (Response::Error { definite, reason }, _) => broker_error(invocation, definite, reason),
            _ => mismatch(invocation, EventType::Info),
        }
    }
}

/// Empties a queue on one node.
struct Drain {
    take: Invocation,
    /// The acknowledged messages that have not been delivered, by any node.
    missing: Arc<Mutex<BTreeSet<Value>>>,
    /// Whether dead letters are moved back.
    redrive: bool,
    /// Whether the last turn ended with a dequeue that did not fail, but brought no message.
    is_stalled: bool,
    /// Whether the client asks again, because its empty dequeue may have prefetched a message.
    asks_again: bool,
    /// How often it got each message. One that keeps returning must not prolong the wait forever.
    deliveries: BTreeMap<Value, usize>,
}

impl Task for Drain {
    fn next(&mut self, _: Process) -> Invocation {
        let f = if self.redrive && self.is_stalled { "redrive" } else { "dequeue" };
        Invocation { f: f.into(), ..self.take.clone() }
    }

    fn update(&mut self, event: &Event) -> Progress {
        let mut missing = self.missing.lock().unwrap_or_else(PoisonError::into_inner);
        let is_empty =
            event.f.as_str() == "dequeue" && event.kind != EventType::Fail && event.value.is_null();
        self.asks_again = is_empty && event.kind == EventType::Ok && !self.asks_again;
        self.is_stalled = is_empty && !self.asks_again;
        match (event.kind, &event.value) {
            (EventType::Ok, Value::Null) if event.f.as_str() == "redrive" => Progress::Again,
            (EventType::Ok, Value::Null) if missing.is_empty() => Progress::Complete,
            (EventType::Ok, Value::Null) if self.asks_again => Progress::Again,
            (EventType::Ok, Value::Null) => Progress::Same,
            // An `info` with a message: it is not known whether the queue will deliver it again.
            (kind @ (EventType::Ok | EventType::Info), message) if !message.is_null() => {
                missing.remove(message);
                let count = self.deliveries.entry(message.clone()).or_default();
                *count += 1;
                let may_block = kind == EventType::Info && !missing.is_empty();
                let again = if may_block { Progress::Failed } else { Progress::Same };
                if *count <= DELIVERIES_MAX { Progress::New } else { again }
            }
            _ => Progress::Failed,
        }
    }

    /// A consumer may have fetched messages in advance, which nobody else gets while it lives.
    fn asks_all_clients(&self) -> bool {
        true
    }
}
