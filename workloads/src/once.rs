//! The once workload checks whether a request with an idempotency key takes effect exactly once.
//!
//! Each request is sent one to four times, by different clients and so to different nodes. A copy
//! follows at once, as after a double click, or when an earlier one has ended, as after a lost
//! answer. An attempt that times out or fails is always repeated, up to that limit, but only when
//! the service answers again. Some copies come much later, to find a service that forgets its keys.
//! The final phase counts the effects of each request.
//!
//! | operation | key | argument | result |
//! |---|---|---|---|
//! | `request` | the idempotency key | a number, such as an amount | any answer, such as a receipt |
//! | `effects` | the same | | how often the request has taken effect |

use crate::feed::{self, FEED};
use crate::finale::{FinalPhase, Progress, Task, repeated};
use crate::generator::source::RoundRobin;
use crate::generator::{Combine, Context, Generator, Invocation, Next};
use crate::workload::{Completion, Workload};
use quorate_checkers::history::{Event, EventType, EventView, Events};
use quorate_checkers::value::Value;
use quorate_targets::api::events::{self, Append, Op};
use quorate_targets::api::{Outcome, Request, kv::Session};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The maximum number of times that a request is sent.
const ATTEMPTS_MAX: u8 = 4;
/// One new request in this many is followed by a copy of one from the middle of the run so far.
const LATE_ONE_IN: usize = 16;

/// Creates the workload for these nodes.
pub(crate) fn workload(seed: Seed, nodes: &[NodeId]) -> Box<dyn Workload> {
    let (rng, turn) = (seed.stream("once"), RoundRobin::default());
    let (due, waiting, open) = (VecDeque::new(), VecDeque::new(), BTreeMap::new());
    Box::new(Once { nodes: nodes.to_vec(), rng, turn, requests: Vec::new(), due, waiting, open })
}

impl Workload for Once {
    fn main(&mut self) -> Box<dyn Generator> {
        self.clone().boxed()
    }

    fn finale(&mut self, main: Events<'_>) -> FinalPhase {
        let succeeded = main.iter().filter(|event| event.kind() == EventType::Ok);
        let acknowledged: BTreeSet<&Value> = succeeded.filter_map(EventView::key).collect();
        let count =
            |(key, node): (&Value, &NodeId)| count_effects(key, *node, acknowledged.contains(key));
        let keys = main.keys().into_iter().zip(self.nodes.iter().cycle());
        FinalPhase::new(vec![keys.map(count).collect()])
    }

    fn probe(&self) -> Invocation {
        Invocation::new("effects").key("probe")
    }

    /// In an event store, the effects of a request are the events of a stream of its own.
    fn encode(&self, invocation: &Invocation, _: Session) -> Request {
        let stream = invocation.key.as_ref().and_then(Value::as_str).unwrap_or_default();
        let op = match invocation.value.as_int() {
            Some(event) => {
                Op::Append(Append { stream: stream.into(), event: event as u32, expected: None })
            }
            None => Op::Version { stream: stream.to_owned() },
        };
        Request::Events(events::Request { feed: FEED.to_owned(), op })
    }

    fn decode(&self, invocation: &Invocation, outcome: Outcome) -> Completion {
        feed::decode(invocation, outcome)
    }
}

/// The once workload. A copy of it generates the main phase, which never ends.
#[derive(Clone, Debug)]
struct Once {
    nodes: Vec<NodeId>,
    rng: ChaCha8Rng,
    turn: RoundRobin,
    requests: Vec<Attempts>,
    /// The requests to send next, as indices of `requests`.
    due: VecDeque<usize>,
    /// Those that are due after the next success. An outage would use up all their attempts.
    waiting: VecDeque<usize>,
    /// The request that each thread is sending.
    open: BTreeMap<usize, usize>,
}

/// How often a request is sent.
#[derive(Clone, Debug)]
struct Attempts {
    /// The attempts that were sent or are due.
    scheduled: u8,
    /// The number of attempts if all succeed.
    planned: u8,
}

impl Generator for Once {
    fn next(&mut self, _: &Context<'_>, allowed: &[usize]) -> Next {
        let Some(thread) = self.turn.take(allowed) else { return Next::Pending(None) };
        let request = self.due.pop_front().unwrap_or_else(|| {
            let (request, planned) = (self.requests.len(), self.rng.random_range(1..=ATTEMPTS_MAX));
            let scheduled = self.rng.random_range(1..=planned);
            self.due.extend((1..scheduled).map(|_| request));
            self.requests.push(Attempts { scheduled, planned });
            let old = &mut self.requests[request / 2];
            if (request + 1).is_multiple_of(LATE_ONE_IN) && old.scheduled < ATTEMPTS_MAX {
                old.scheduled += 1;
                self.waiting.push_back(request / 2);
            }
            request
        });
        self.open.insert(thread, request);
        let number = request + 1;
        let invocation = Invocation::new("request").key(format!("r{number}")).value(number);
        Next::Op { thread, invocation }
    }

    fn update(&mut self, _: &Context<'_>, thread: usize, event: &Event) {
        if event.kind != EventType::Invoke
            && let Some(request) = self.open.remove(&thread)
        {
            let Attempts { scheduled, planned } = &mut self.requests[request];
            if *scheduled < if event.kind == EventType::Ok { *planned } else { ATTEMPTS_MAX } {
                *scheduled += 1;
                self.waiting.push_back(request);
            }
            if event.kind == EventType::Ok {
                self.due.append(&mut self.waiting);
            }
        }
    }
}

/// Counts the effects of a request, and waits for one if the request was acknowledged.
fn count_effects(key: &Value, node: NodeId, is_acknowledged: bool) -> Box<dyn Task> {
    let read = Invocation::new("effects").key(key.clone()).at(node);
    repeated(read, move |event| match (event.kind, event.value.as_int()) {
        (EventType::Ok, Some(0)) if is_acknowledged => Progress::Same,
        (EventType::Ok, _) => Progress::Complete,
        _ => Progress::Failed,
    })
}
