//! The watch workload checks whether every change is reported once, in order, and without gaps.
//!
//! Some clients write one or two keys at a time; the others watch all keys. An operation `watch`
//! polls for the messages since the previous one. Sometimes a watcher restarts its watch: after
//! the last change that it has seen, at an older revision, or at a future one. If its node is
//! silent, it keeps polling, or restarts at a revision that is never reached. A store that catches
//! up must then remember both what it has reported and which revision was requested.
//! `quorate_checkers::invariants` describes the results and the rules for them.

use crate::completion::{ok, unanswered, uncertain};
use crate::finale::{FinalPhase, Progress, Task};
use crate::generator::source::RoundRobin;
use crate::generator::{Combine, Context, Generator, Invocation, Next};
use crate::options::{OptionSpec, Options};
use crate::workload::{Completion, Constructed, Workload};
use quorate_checkers::history::{Event, EventType, Events, Process};
use quorate_checkers::value::Value;
use quorate_targets::api::{self, Outcome, Request, kv::Session, watch};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;

const WATCHERS: OptionSpec =
    OptionSpec::new("watchers", "n", "threads that watch, at most half of all; n = one per node");
const PROGRESS: OptionSpec = OptionSpec::new(
    "progress",
    "false",
    "true: watches start with earlier changes and report their progress",
);

/// The options of this workload.
pub const OPTIONS: &[OptionSpec] = &[WATCHERS, PROGRESS];

/// All keys that are written are below this one.
const ROOT: &str = "watched";
/// The number of keys.
const KEYS: u64 = 5;
/// A watch restarts on average after this many polls that returned messages.
const LOOKS: u32 = 50;
/// After this many polls without messages, the node counts as silent.
const SILENT: u32 = 10;
/// After this many polls without messages, the watch always restarts.
const PATIENT: u32 = 300;
/// The distance to a revision that no run reaches.
const NEVER: i64 = 1_000_000_000;
/// The minimum number of polls of each watch in the final phase, because a change may be repeated.
const LAST_LOOKS: u32 = 10;
/// The distance between the newest revision and an older or future one at which a watch restarts.
const FAR: i64 = 20;

/// Creates the workload for these nodes.
pub(crate) fn workload(options: &Options, seed: Seed, nodes: &[NodeId]) -> Constructed {
    let watchers = match options.text(&WATCHERS) {
        "n" => nodes.len(),
        _ => options.number(&WATCHERS, 1, 100_000)? as usize,
    };
    let progress = options.choice(&PROGRESS, [("true", true), ("false", false)])?;
    let (rng, turn, watches) = (seed.stream("watch"), RoundRobin::default(), Vec::new());
    let nodes = nodes.to_vec();
    Ok(Box::new(Watch { nodes, watchers, progress, rng, turn, written: 0, newest: 0, watches }))
}

impl Workload for Watch {
    fn main(&mut self) -> Box<dyn Generator> {
        self.clone().boxed()
    }

    fn can_be_replayed(&self) -> bool {
        false
    }

    fn finale(&mut self, main: Events<'_>) -> FinalPhase {
        let (open, newest) = open_watches(main);
        let node_of = |client: Process| {
            let name = main.iter().rfind(|event| event.process() == client)?.node()?;
            self.nodes.iter().copied().find(|node| node.to_string() == name)
        };
        let open = open.into_iter().map(|(client, seen)| (Some(client), seen, node_of(client)));
        let fresh = self.nodes.iter().map(|node| (None, (newest - FAR).max(0), Some(*node)));
        let task = |(client, seen, node)| {
            Box::new(LastWatch { client, node, seen, newest, looks: 0 }) as Box<dyn Task>
        };
        FinalPhase::new(vec![open.chain(fresh).map(task).collect()])
    }

    fn probe(&self) -> Invocation {
        // This writes nothing, but only succeeds if there is a leader.
        Invocation::new("put").value(Vec::<Value>::new())
    }

    fn encode(&self, invocation: &Invocation, _: Session) -> Request {
        let root = ROOT.to_owned();
        let pair = |(key, value): (&Value, &Value)| Some((key.as_str()?.to_owned(), value.into()));
        Request::Watch(if let Some(pairs) = invocation.value.as_list() {
            let pairs = pairs.iter().filter_map(Value::as_pair).filter_map(pair).collect();
            watch::Request::Put { root, pairs }
        } else {
            let from = invocation.value.as_int().map(|from| from.max(0) as u64);
            watch::Request::Watch { root, from, progress: self.progress }
        })
    }

    fn decode(&self, invocation: &Invocation, outcome: Outcome) -> Completion {
        // A restarted watch returns all changes that a failed poll has lost.
        let uncertain = uncertain(invocation.value.as_list().is_none());
        match outcome {
            Outcome::Answered(api::Response::Watch(watch::Response::Put { revision })) => {
                ok(Value::list([Value::Int(revision as i64), invocation.value.clone()]))
            }
            Outcome::Answered(api::Response::Watch(watch::Response::Messages { messages })) => {
                ok(Value::list(messages.into_iter().map(message).collect::<Vec<_>>()))
            }
            other => unanswered(invocation, uncertain, other),
        }
    }
}

/// Converts a message to the form that the history has.
fn message(message: watch::Message) -> Value {
    let change = |watch::Change { key, value, revision }| {
        Value::list([Value::str(key), Value::from(value), Value::Int(revision as i64)])
    };
    let changes: Vec<Value> = message.changes.into_iter().map(change).collect();
    Value::list([Value::Int(message.revision as i64), Value::list(changes)])
}

/// The watch workload. A copy of it generates the main phase, which never ends.
#[derive(Clone, Debug)]
struct Watch {
    nodes: Vec<NodeId>,
    /// The most threads that watch. They are the first ones.
    watchers: usize,
    progress: bool,
    rng: ChaCha8Rng,
    turn: RoundRobin,
    /// The last written value.
    written: i64,
    /// The newest revision that a write returned.
    newest: i64,
    watches: Vec<State>,
}

/// The state of a client's watch.
#[derive(Clone, Copy, Debug)]
enum State {
    /// There is no watch. This revision was the newest when the last one ended; 0 at first.
    Ended(i64),
    /// The last poll returned messages, up to this revision.
    Reports(i64),
    /// This many polls in a row returned no messages.
    Silent(u32),
}

impl Watch {
    fn put(&mut self) -> Invocation {
        self.written += 1;
        let first = self.rng.random_range(0..KEYS);
        // Half of the puts write two keys.
        let count = self.rng.random_range(1..=2);
        let keys = (first..first + count).map(|key| format!("k{}", key % KEYS));
        let pair = |key: String| Value::list([Value::str(key), Value::Int(self.written)]);
        Invocation::new("put").value(keys.map(pair).collect::<Vec<_>>())
    }

    fn watch(&mut self, watcher: usize) -> Invocation {
        let watch = Invocation::new("watch");
        let from = match self.watches[watcher] {
            // A node that has restarted must still have the changes from before.
            State::Ended(newest @ 1..) if self.rng.random_ratio(3, 4) => newest - FAR,
            State::Ended(_) => return watch.value(0),
            _ if self.progress && self.rng.random_ratio(1, 4) => self.newest - FAR,
            State::Reports(seen) if self.rng.random_ratio(1, LOOKS) => {
                match self.rng.random_range(0..3) {
                    0 => seen + 1,
                    1 => self.newest - FAR,
                    _ => self.newest + FAR,
                }
            }
            State::Silent(SILENT) if self.rng.random_bool(0.5) => self.newest + NEVER,
            State::Silent(looks) if looks.is_multiple_of(PATIENT) => self.newest,
            _ => return watch,
        };
        watch.value(from.max(1))
    }
}

impl Generator for Watch {
    fn next(&mut self, context: &Context<'_>, allowed: &[usize]) -> Next {
        let watchers = self.watchers.min(context.threads.len() / 2).max(1);
        self.watches.resize(watchers, State::Ended(0));
        let Some(thread) = self.turn.take(allowed) else { return Next::Pending(None) };
        let invocation = if thread < watchers { self.watch(thread) } else { self.put() };
        Next::Op { thread, invocation }
    }

    fn update(&mut self, _: &Context<'_>, thread: usize, event: &Event) {
        let watch = self.watches.get_mut(thread);
        match (event.kind, watch) {
            (EventType::Ok, Some(watch)) => {
                *watch = match (newest_message(&event.value), *watch) {
                    (Some(newest), _) => State::Reports(newest),
                    (None, State::Silent(looks)) => State::Silent(looks + 1),
                    (None, _) => State::Silent(1),
                };
            }
            (EventType::Ok, None) => {
                self.newest = self.newest.max(revision(&event.value).unwrap_or(0));
            }
            (EventType::Invoke, _) | (_, None | Some(State::Ended(_))) => {}
            (_, Some(watch)) => *watch = State::Ended(self.newest),
        }
    }
}

/// Returns the revision at the beginning of a message, or of the result of a `put`.
fn revision(value: &Value) -> Option<i64> {
    value.as_list()?.first()?.as_int()
}

/// Returns the newest revision that a `watch` reported or announced. The store may be further.
fn newest_message(value: &Value) -> Option<i64> {
    let reached = |message: &Value| match message.as_list()?.get(1)?.as_list()?.last() {
        Some(change) => change.as_list()?.get(2)?.as_int(),
        None => revision(message),
    };
    value.as_list()?.iter().filter_map(reached).max()
}

/// Returns the clients whose watch is open after these events, each with the revision up to which
/// it has reported everything, and the newest revision of all.
fn open_watches(main: Events<'_>) -> (BTreeMap<Process, i64>, i64) {
    let (mut open, mut newest) = (BTreeMap::new(), 0);
    for event in main {
        match (event.f().as_str(), event.kind()) {
            ("put", EventType::Ok) => newest = newest.max(revision(event.value()).unwrap_or(0)),
            ("watch", EventType::Invoke) => match event.value().as_int() {
                None => {}
                Some(0) => _ = open.insert(event.process(), newest),
                Some(start) => _ = open.insert(event.process(), start - 1),
            },
            ("watch", EventType::Ok) => {
                let seen = open.entry(event.process()).or_default();
                *seen = newest_message(event.value()).max(Some(*seen)).unwrap_or(0);
            }
            ("watch", _) => _ = open.remove(&event.process()),
            _ => {}
        }
    }
    (open, newest)
}

/// A watch that must report everything up to the newest revision.
struct LastWatch {
    client: Option<Process>,
    /// The node that is watched. If the watch moved to another after a failure, the first node
    /// would never answer this request, as if it had not recovered.
    node: Option<NodeId>,
    /// The revision up to which everything was reported.
    seen: i64,
    newest: i64,
    /// The number of successful polls.
    looks: u32,
}

impl Task for LastWatch {
    fn next(&mut self, client: Process) -> Invocation {
        let watch = Invocation { node: self.node, ..Invocation::new("watch") };
        if self.client == Some(client) {
            return watch;
        }
        self.client = Some(client);
        watch.value(self.seen + 1)
    }

    fn update(&mut self, event: &Event) -> Progress {
        if event.kind != EventType::Ok {
            self.client = None;
            return Progress::Failed;
        }
        self.looks += 1;
        let before = self.seen;
        self.seen = newest_message(&event.value).map_or(before, |newest| newest.max(before));
        if self.seen >= self.newest && self.looks >= LAST_LOOKS {
            Progress::Complete
        } else if self.seen > before {
            Progress::New
        } else {
            Progress::Same
        }
    }

    fn client(&self) -> Option<Process> {
        self.client
    }
}
