//! Runs a generator with a simulated clock and system, to test generators and workloads without a
//! cluster.
//!
//! The order is the same as in the real interpreter: due completions come first, then operations
//! as long as the generator returns any, and then time advances.

use quorate_checkers::history::{Event, EventType, History, Nanos, OpIndex, Process};
use quorate_checkers::value::Value;
use quorate_workloads::generator::{Context, Generator, Invocation, Next};
use quorate_workloads::workload::Completion;
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// The simulated system that runs the operations.
pub(crate) trait System {
    /// Returns how long an operation takes, in nanoseconds. Called at its invocation.
    fn latency(&mut self, process: Process, invocation: &Invocation) -> u64;

    /// Returns how an operation ends. Called at the time of its completion.
    fn complete(&mut self, process: Process, invocation: &Invocation) -> Completion;
}

/// A system that does nothing: all operations take the same time and end in a fixed pattern.
#[derive(Clone, Debug)]
pub(crate) struct FixedOutcomes {
    latency: u64,
    /// The outcomes of each thread's operations, which repeat.
    outcomes: Vec<EventType>,
    given: BTreeMap<Process, usize>,
    clients: u64,
}

impl FixedOutcomes {
    pub(crate) fn new(setup: &Setup, latency: u64, outcomes: &[EventType]) -> FixedOutcomes {
        let clients = setup.clients as u64;
        FixedOutcomes { latency, outcomes: outcomes.to_vec(), given: BTreeMap::new(), clients }
    }
}

/// Creates a system in which every operation succeeds after 10 ns.
pub(crate) fn perfect(setup: &Setup) -> FixedOutcomes {
    FixedOutcomes::new(setup, 10, &[EventType::Ok])
}

/// Creates a system in which each thread's operations end as `ok`, `info` and `fail` in turn,
/// after 10 ns.
pub(crate) fn imperfect(setup: &Setup) -> FixedOutcomes {
    FixedOutcomes::new(setup, 10, &[EventType::Ok, EventType::Info, EventType::Fail])
}

impl System for FixedOutcomes {
    fn latency(&mut self, _: Process, _: &Invocation) -> u64 {
        self.latency
    }

    fn complete(&mut self, process: Process, invocation: &Invocation) -> Completion {
        let thread = match process {
            Process::Client(number) => Process::Client(number % self.clients.max(1)),
            Process::Nemesis => Process::Nemesis,
        };
        let given = self.given.entry(thread).or_default();
        let kind = self.outcomes.get(*given % self.outcomes.len().max(1));
        *given += 1;
        Completion {
            kind: kind.copied().unwrap_or(EventType::Ok),
            value: invocation.value.clone(),
            error: None,
        }
    }
}

/// The settings of a simulation.
#[derive(Clone, Debug)]
pub(crate) struct Setup {
    /// The number of client threads.
    pub(crate) clients: usize,
    /// Also asks the generator whenever this many nanoseconds have passed, which must not change
    /// the result.
    pub(crate) ask_every: Option<u64>,
    /// The number of invocations after which the simulation stops.
    pub(crate) operations_max: usize,
}

impl Default for Setup {
    fn default() -> Setup {
        Setup { clients: 2, ask_every: None, operations_max: 1_000_000 }
    }
}

impl Setup {
    /// Creates settings with this number of client threads.
    pub(crate) fn clients(clients: usize) -> Setup {
        Setup { clients, ..Setup::default() }
    }
}

/// An operation in flight.
struct InProgress {
    thread: usize,
    process: Process,
    invocation: Invocation,
}

struct Simulation<'a> {
    generator: &'a mut dyn Generator,
    system: &'a mut dyn System,
    clients: u64,
    threads: Vec<Process>,
    is_free: Vec<bool>,
    time: u64,
    /// By time of completion, then by order of invocation.
    in_progress: BTreeMap<(u64, usize), InProgress>,
    invoked: usize,
    events: Vec<Event>,
}

/// Runs a generator until it is done, until [`Setup::operations_max`], or until it waits for an
/// event that can never happen.
pub(crate) fn simulate(
    generator: &mut dyn Generator,
    setup: &Setup,
    system: &mut dyn System,
) -> Vec<Event> {
    let clients = (0..setup.clients as u64).map(Process::Client);
    let mut simulation = Simulation {
        generator,
        system,
        clients: setup.clients as u64,
        is_free: vec![true; setup.clients],
        threads: clients.collect(),
        time: 0,
        in_progress: BTreeMap::new(),
        invoked: 0,
        events: Vec::new(),
    };
    while simulation.invoked < setup.operations_max {
        simulation.complete_due();
        let wake = match simulation.ask() {
            Next::Op { thread, invocation } => {
                simulation.invoke(thread, invocation);
                continue;
            }
            Next::Pending(wake) => wake,
            Next::Done => break,
        };
        let due = simulation.in_progress.keys().next().map(|(time, _)| *time);
        let Some(until) = wake.into_iter().chain(due.map(Nanos)).min() else { break };
        let next_poll = setup.ask_every.map_or(u64::MAX, |step| simulation.time + step);
        simulation.time = until.0.min(next_poll).max(simulation.time);
    }
    while let Some((time, _)) = simulation.in_progress.keys().next().copied() {
        simulation.time = time;
        simulation.complete_due();
    }
    simulation.events
}

/// Returns the history of these events.
pub(crate) fn recorded(events: &[Event]) -> History {
    History::from_events(events.to_vec()).unwrap()
}

impl Simulation<'_> {
    fn ask(&mut self) -> Next {
        let allowed: Vec<usize> = (0..self.threads.len()).filter(|at| self.is_free[*at]).collect();
        let context = Context { time: Nanos(self.time), threads: &self.threads };
        self.generator.next(&context, &allowed)
    }

    fn invoke(&mut self, thread: usize, invocation: Invocation) {
        assert!(self.is_free[thread], "thread {thread} is busy");
        let process = self.threads[thread];
        let due = self.time + self.system.latency(process, &invocation);
        self.is_free[thread] = false;
        let request =
            Completion { kind: EventType::Invoke, value: invocation.value.clone(), error: None };
        let event = self.record(process, &invocation, request);
        self.report(thread, &event);
        self.in_progress.insert((due, self.invoked), InProgress { thread, process, invocation });
        self.invoked += 1;
    }

    fn complete_due(&mut self) {
        while let Some(entry) = self.in_progress.first_entry() {
            if entry.key().0 > self.time {
                return;
            }
            let InProgress { thread, process, invocation } = entry.remove();
            let completion = self.system.complete(process, &invocation);
            self.is_free[thread] = true;
            let event = self.record(process, &invocation, completion);
            let kind = event.kind;
            self.report(thread, &event);
            if let (Process::Client(number), EventType::Info) = (process, kind) {
                self.threads[thread] = Process::Client(number + self.clients);
            }
        }
    }

    fn record(&mut self, process: Process, of: &Invocation, completion: Completion) -> Event {
        let event = Event {
            index: OpIndex(self.events.len() as u32),
            time: Nanos(self.time),
            process,
            kind: completion.kind,
            f: of.f.clone(),
            key: of.key.clone(),
            value: completion.value,
            error: completion.error,
            node: of.node.map(|node| node.to_string().into()),
            extra: None,
        };
        self.events.push(event.clone());
        event
    }

    fn report(&mut self, thread: usize, event: &Event) {
        let context = Context { time: event.time, threads: &self.threads };
        self.generator.update(&context, thread, event);
    }
}

/// Formats events as text, one per line: time, process, type, operation, and all other fields.
pub(crate) fn lines<'a>(events: impl IntoIterator<Item = &'a Event>) -> String {
    let mut text = String::new();
    for event in events {
        let Event { time, process, kind, f, .. } = event;
        // Writing to a string cannot fail.
        let _ = write!(text, "{} {process} {kind} {f}", time.0);
        if let Some(key) = &event.key {
            let _ = write!(text, " {}", bare(key));
        }
        if !event.value.is_null() {
            let _ = write!(text, " {}", event.value);
        }
        if let Some(node) = &event.node {
            let _ = write!(text, " at {node}");
        }
        if let Some(error) = &event.error {
            let _ = write!(text, " because {error}");
        }
        text.push('\n');
    }
    text
}

fn bare(key: &Value) -> String {
    key.as_str().map_or_else(|| key.to_string(), str::to_owned)
}

/// Formats only the invocations, like [`lines`].
pub(crate) fn invocations(events: &[Event]) -> String {
    lines(events.iter().filter(|event| event.kind == EventType::Invoke))
}
