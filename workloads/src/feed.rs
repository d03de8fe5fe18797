//! The feed workload checks whether the readers of an outbox or an event store get every event.
//!
//! All clients append numbers to streams. A few also poll the feed, each after the last position
//! that it has seen. The final phase reads the whole feed on each node, which shows the events
//! that appeared behind a reader. Versions and views are optional, so that a client for a plain
//! table needs only two queries. [`quorate_checkers::invariants::feed`] defines the operations.

use crate::completion::{error, failed, mismatch, ok, unanswered};
use crate::finale::{FinalPhase, Progress, Task, repeated};
use crate::generator::source::RoundRobin;
use crate::generator::{Combine, Context, Generator, Invocation, Next};
use crate::options::{OptionSpec, Options};
use crate::workload::{Completion, Constructed, Workload};
use quorate_checkers::history::{Event, EventType, Events, Process};
use quorate_checkers::value::Value;
use quorate_targets::api::events::{self, Append, Op, Response};
use quorate_targets::api::{self, Outcome, Request, kv::Session};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, BTreeSet};

const STREAMS: OptionSpec = OptionSpec::new("streams", "5", "number of streams");
const VERSIONS: OptionSpec =
    OptionSpec::new("versions", "off", "on: half of the appends expect a version of their stream");
const VIEWS: OptionSpec =
    OptionSpec::new("views", "off", "on: clients also read a view, the sum of the events");
const TOKENS: OptionSpec =
    OptionSpec::new("tokens", "on", "on: a quarter of these reads require the newest position");

/// The options of this workload.
pub const OPTIONS: &[OptionSpec] = &[STREAMS, VERSIONS, VIEWS, TOKENS];

/// The name of the feed.
pub(crate) const FEED: &str = "f0";
/// The number of threads that poll. Each of them adds all events to the history once more.
const READERS: usize = 3;

/// Creates the workload for these nodes.
pub(crate) fn workload(options: &Options, seed: Seed, nodes: &[NodeId]) -> Constructed {
    Ok(Box::new(Feed {
        nodes: nodes.to_vec(),
        streams: options.number(&STREAMS, 1, 100_000)? as usize,
        has_versions: options.switch(&VERSIONS)?,
        has_views: options.switch(&VIEWS)?,
        has_tokens: options.switch(&TOKENS)?,
        rng: seed.stream("feed"),
        turn: RoundRobin::default(),
        // So that nobody mistakes an event for its position.
        appended: 1000,
        newest: 0,
        positions: [0; READERS],
        versions: BTreeMap::new(),
    }))
}

impl Workload for Feed {
    fn main(&mut self) -> Box<dyn Generator> {
        self.clone().boxed()
    }

    fn finale(&mut self, main: Events<'_>) -> FinalPhase {
        let acknowledged = main.iter().filter(|event| event.kind() == EventType::Ok);
        let missing: BTreeMap<i64, Option<i64>> = acknowledged
            .filter_map(|end| Some((field(end.value(), "event")?, field(end.value(), "position"))))
            .collect();
        // If writers do not learn their positions, only polls show them.
        let seen = main.iter().flat_map(|end| polled(end.value()));
        let seen = seen.filter(|(_, event)| missing.contains_key(event)).map(|(at, _)| at);
        let newest = seen.chain(missing.values().flatten().copied()).max().unwrap_or(0);
        let view = |node: &NodeId| await_view(*node, newest);
        let read = |node, after, until, missing| -> Box<dyn Task> {
            Box::new(ReadAll { node, after, until, missing, seeker: None })
        };
        // A read from the beginning cannot stand in for a reader that is stuck at its position.
        let resume = |&node: &NodeId| {
            let (name, mut readers) = (node.to_string(), BTreeSet::new());
            let own = main.iter().rev().filter(|it| it.node() == Some(&name));
            let polls =
                own.filter(|it| it.f().as_str() == "poll" && it.kind() == EventType::Invoke);
            let last = polls.filter(|it| readers.insert(it.process())).take(READERS);
            let positions: BTreeSet<i64> = last.filter_map(|it| it.value().as_int()).collect();
            let behind = positions.into_iter().filter(|after| (1..newest).contains(after));
            behind.map(move |after| read(node, after, newest, BTreeMap::new()))
        };
        let reads = self.nodes.iter().map(|node| read(*node, 0, 0, missing.clone()));
        let reads = reads.chain(self.nodes.iter().flat_map(resume));
        // The views come first, so that the polls return all events that they include.
        let views = self.nodes.iter().filter(|_| self.has_views).map(view).collect();
        FinalPhase::new(vec![views, reads.collect()])
    }

    fn can_be_replayed(&self) -> bool {
        false
    }

    fn probe(&self) -> Invocation {
        Invocation::new("poll").key("probe").value(0)
    }

    fn encode(&self, Invocation { f, key, value, .. }: &Invocation, _: Session) -> Request {
        let position = value.as_int().unwrap_or(0) as u64;
        let op = match f.as_str() {
            "poll" => Op::Poll { after: position },
            "view" => Op::View { token: position },
            _ => Op::Append(Append {
                stream: value.get("stream").and_then(Value::as_str).unwrap_or_default().into(),
                event: field(value, "event").unwrap_or(0) as u32,
                expected: field(value, "expected").map(|version| version as u64),
            }),
        };
        let feed = key.as_ref().and_then(Value::as_str).unwrap_or(FEED).to_owned();
        Request::Events(events::Request { feed, op })
    }

    fn decode(&self, invocation: &Invocation, outcome: Outcome) -> Completion {
        decode(invocation, outcome)
    }
}

/// Converts the outcome of a request to an event store to a completion.
pub(crate) fn decode(invocation: &Invocation, outcome: Outcome) -> Completion {
    let fail = |label, why: &str| failed(invocation, EventType::Fail, label, why);
    let Outcome::Answered(api::Response::Events(response)) = outcome else {
        return unanswered(invocation, EventType::Info, outcome);
    };
    match response {
        Response::Appended { position, version } => {
            ok(appended(&invocation.value, Some(position.into()), Some(version.into())))
        }
        Response::Polled { events } => ok(events),
        Response::View { position, sum } => ok([position, sum]),
        Response::Version { version } => ok(version),
        Response::Conflict => fail("precondition-failed", "the stream has another version"),
        Response::Aborted => fail("aborted", "the transaction was overtaken, or open for too long"),
        Response::Error { definite, reason } => {
            error(invocation, EventType::Info, definite, reason)
        }
        Response::Begun(_) => mismatch(invocation, EventType::Info),
    }
}

/// Returns the result of an operation, given the value that a client process returned. The error
/// describes the value that was expected.
pub(crate) fn result(sent: &Invocation, returned: Value) -> Result<Value, &'static str> {
    let numbers =
        |list: &Value| list.as_list()?.iter().map(Value::as_int).collect::<Option<Vec<_>>>();
    match sent.f.as_str() {
        "poll" => {
            let is_entry =
                |entry| matches!(numbers(entry).as_deref(), Some([(1..), _] | [(1..), _, _]));
            let fits = returned.as_list().is_some_and(|entries| entries.iter().all(is_entry));
            fits.then_some(returned).ok_or("[[position,event],...], with positions above 0")
        }
        "view" => {
            let fits = matches!(numbers(&returned).as_deref(), Some([_, _]));
            fits.then_some(returned).ok_or("[position,sum], or [0,0] for an empty feed")
        }
        _ => {
            let [position, version] = ["position", "version"]
                .map(|it| returned.get(it).filter(|it| !it.is_null()).cloned());
            let fits = (returned.is_null() || returned.as_map().is_some() && !returned.has_error())
                && position.iter().chain(&version).all(|number| number.as_int() > Some(0));
            let result = fits.then(|| appended(&sent.value, position, version));
            result
                .ok_or(r#"null or {"position":P,"version":V}, where both are optional and above 0"#)
        }
    }
}

/// Returns the result of an append. It repeats the event, so that a history is easier to read.
fn appended(argument: &Value, position: Option<Value>, version: Option<Value>) -> Value {
    let [event, stream] = ["event", "stream"].map(|name| (name, argument.get(name).cloned()));
    let fields = [event, stream, ("position", position), ("version", version)];
    Value::object(fields.into_iter().filter(|(_, value)| value.is_some()))
}

fn field(value: &Value, name: &str) -> Option<i64> {
    value.get(name)?.as_int()
}

/// Returns the positions and events in the result of a poll.
fn polled(result: &Value) -> impl Iterator<Item = (i64, i64)> {
    let entries = result.as_list().unwrap_or_default().iter().filter_map(Value::as_list);
    entries.filter_map(|entry| Some((entry.first()?.as_int()?, entry.get(1)?.as_int()?)))
}

/// The feed workload. A copy of it generates the main phase, which never ends.
#[derive(Clone, Debug)]
struct Feed {
    nodes: Vec<NodeId>,
    streams: usize,
    has_versions: bool,
    has_views: bool,
    has_tokens: bool,
    rng: ChaCha8Rng,
    turn: RoundRobin,
    /// The last event.
    appended: i64,
    /// The highest acknowledged position.
    newest: i64,
    /// The position of each reader, which outlives its client process.
    positions: [i64; READERS],
    /// The highest acknowledged version of each stream.
    versions: BTreeMap<Value, i64>,
}

impl Feed {
    fn append(&mut self) -> Invocation {
        self.appended += 1;
        let stream = Value::from(format!("s{}", self.rng.random_range(0..self.streams)));
        let is_conditional = self.has_versions && self.rng.random_ratio(1, 2);
        let version = self.versions.get(&stream).copied().unwrap_or(0);
        let fields = [("event", self.appended.into()), ("stream", stream)].into_iter();
        let expected = is_conditional.then(|| ("expected", version.into()));
        Invocation::new("append").value(Value::object(fields.chain(expected)))
    }
}

impl Generator for Feed {
    fn next(&mut self, _: &Context<'_>, allowed: &[usize]) -> Next {
        let readers = &allowed[..allowed.partition_point(|thread| *thread < READERS)];
        if !readers.is_empty() && self.rng.random_ratio(1, 3) {
            let thread = readers[self.rng.random_range(0..readers.len())];
            let invocation = Invocation::new("poll").key(FEED).value(self.positions[thread]);
            return Next::Op { thread, invocation };
        }
        let Some(thread) = self.turn.take(allowed) else { return Next::Pending(None) };
        let invocation = if self.has_views && self.rng.random_ratio(1, 4) {
            let has_token = self.has_tokens && self.rng.random_ratio(1, 4);
            Invocation::new("view").value(if has_token { self.newest } else { 0 })
        } else {
            self.append()
        };
        Next::Op { thread, invocation: invocation.key(FEED) }
    }

    fn update(&mut self, _: &Context<'_>, thread: usize, event: &Event) {
        if event.kind != EventType::Ok {
            return;
        }
        if let Some(stream) = event.value.get("stream") {
            let version = self.versions.entry(stream.clone()).or_default();
            *version = field(&event.value, "version").unwrap_or(*version + 1).max(*version);
            self.newest = self.newest.max(field(&event.value, "position").unwrap_or(0));
        } else if let Some(last) = self.positions.get_mut(thread) {
            *last = polled(&event.value).map(|(position, _)| position).fold(*last, i64::max);
        }
    }
}

/// Reads the view on one node until it has reached the newest acknowledged position.
fn await_view(node: NodeId, newest: i64) -> Box<dyn Task> {
    let view = Invocation::new("view").key(FEED).value(0).at(node);
    let mut seen = BTreeSet::new();
    repeated(view, move |event| match event.value.as_list() {
        Some([Value::Int(at), _]) if *at < newest && seen.insert(*at) => Progress::New,
        Some([position, _]) if position.as_int() < Some(newest) => Progress::Same,
        Some(_) => Progress::Complete,
        None => Progress::Failed,
    })
}

/// Reads the feed on one node from a position to its end.
struct ReadAll {
    node: NodeId,
    after: i64,
    /// A position that it must reach.
    until: i64,
    /// The acknowledged events that it has not seen, with their positions if these are known.
    missing: BTreeMap<i64, Option<i64>>,
    /// The client that got an empty poll, and how many in a row. It tries again, because a consumer
    /// that prefetches has nothing just after a seek.
    seeker: Option<(Process, u32)>,
}

impl Task for ReadAll {
    fn next(&mut self, _: Process) -> Invocation {
        Invocation::new("poll").key(FEED).value(self.after).at(self.node)
    }

    fn client(&self) -> Option<Process> {
        self.seeker.map(|(client, _)| client)
    }

    fn update(&mut self, event: &Event) -> Progress {
        let empty = self.seeker.take().map(|(_, empty)| empty);
        if event.kind != EventType::Ok {
            return Progress::Failed;
        }
        let before = self.after;
        for (position, event) in polled(&event.value) {
            self.after = self.after.max(position);
            self.missing.remove(&event);
        }
        // An event whose position was passed will not come any more.
        let may_come = |position: &Option<i64>| position.is_none_or(|it| it > self.after);
        if self.after > before {
            self.seeker = empty.map(|_| (event.process, 0));
            Progress::New
        } else if self.after < self.until || self.missing.values().any(may_come) {
            self.seeker = Some((event.process, empty.unwrap_or(0) + 1)).filter(|it| it.1 < 3);
            if self.seeker.is_some() { Progress::Partial } else { Progress::Same }
        } else {
            Progress::Complete
        }
    }
}
