//! Workloads on the eventually consistent store, from the generator to the verdict, in simulated
//! clusters with partitions and power failures. The correct store passes, and clients notice each
//! built-in bug.

use quorate_checkers::checker::{Case, Claims, STATS};
use quorate_checkers::final_phase::FINAL_PHASE;
use quorate_checkers::history::{Builder, Event, EventType, History, Nanos, OpIndex, Process};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Valid;
use quorate_targets::api::kv::Session;
use quorate_targets::bugs::Bug;
use quorate_targets::caller::Policy;
use quorate_targets::eventual::Eventual;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use quorate_targets::sim::{
    Cluster, ClusterEvent, Delay, Detail, DiskBehaviour, Fault, Gate, Setup, Survival, World,
};
use quorate_workloads::generator::{Context, Generator, Invocation, Next};
use quorate_workloads::registry;
use quorate_workloads::workload::{Check, Workload};
use rand::RngExt;
use rand::seq::SliceRandom;
use rand_chacha::ChaCha8Rng;
use std::time::Duration;

const THREADS: usize = 10;
/// The duration of the main phase, in nanoseconds.
const MAIN: u64 = 10_000_000_000;
/// The mean pause of a thread between two operations, in milliseconds.
const REST_MS: u64 = 40;

/// A workload with its options, and the cluster on which it runs.
struct Run<'a> {
    workload: &'a str,
    options: &'a [&'a str],
    target: &'a [(&'a str, &'a str)],
    bugs: &'a [Bug],
}

struct Driver {
    cluster: Cluster,
    workload: Box<dyn Workload>,
    history: Builder,
    threads: Vec<Process>,
    sessions: Vec<u64>,
    open: Vec<Option<Invocation>>,
}

impl Driver {
    fn new(run: &Run<'_>, seed: Seed) -> Driver {
        let mut setup = Setup { detail: Detail::Digest, ..Setup::new(5) };
        let sync = Delay::Fixed(quorate_targets::sim::Nanos::from_micros(300));
        let disk = DiskBehaviour { survival: Survival::Nothing, ..DiskBehaviour::healthy(sync) };
        setup.conditions.disk = disk;
        let options = run.target.iter();
        let setup = options.fold(setup, |setup, (name, value)| setup.with_option(name, value));
        let setup = run.bugs.iter().fold(setup, |setup, bug| setup.with_bug(*bug));
        // Here only clients detect violations; the soak test checks the protocol's invariants.
        let world: World<Eventual> = World::new(seed, setup).unwrap();
        let cluster = Cluster::new(world, Policy::default());
        let options = crate::options_of(run.options);
        let nodes: Vec<_> = cluster.members().collect();
        let entry = registry::find(run.workload).unwrap();
        let workload = entry.create(&options, seed, &nodes).unwrap();
        Driver {
            cluster,
            workload,
            history: Builder::default(),
            threads: (0..THREADS as u64).map(Process::Client).collect(),
            sessions: vec![0; THREADS],
            open: vec![None; THREADS],
        }
    }

    fn now(&self) -> Nanos {
        Nanos(self.cluster.now().0)
    }

    fn record(
        &mut self,
        process: Process,
        kind: EventType,
        asked: &Invocation,
        value: Value,
        node: Option<NodeId>,
    ) -> Event {
        let event = Event {
            index: self.history.next_index(),
            time: self.now(),
            process,
            kind,
            f: asked.f.clone(),
            key: asked.key.clone(),
            value,
            error: None,
            node: node.map(|node| node.to_string().as_str().into()),
            extra: None,
        };
        self.history.push(event.clone()).unwrap();
        event
    }

    fn report(&self, generator: &mut dyn Generator, thread: usize, event: &Event) {
        generator.update(&Context { time: event.time, threads: &self.threads }, thread, event);
    }

    /// Starts the next operation of the generator on this thread. Returns `false` if there are no
    /// more.
    fn ask(&mut self, generator: &mut dyn Generator, thread: usize) -> bool {
        let context = Context { time: self.now(), threads: &self.threads };
        let asked = match generator.next(&context, &[thread]) {
            Next::Op { invocation, .. } => invocation,
            Next::Pending(_) => return true,
            Next::Done => return false,
        };
        let node = asked.node.unwrap_or(NodeId((thread % 5) as u16 + 1));
        let process = self.threads[thread];
        let Process::Client(number) = process else { return true };
        self.sessions[thread] += 1;
        let session = Session { client: number + 1, seq: self.sessions[thread] };
        let request = self.workload.encode(&asked, session);
        let value = asked.value.clone();
        let event = self.record(process, EventType::Invoke, &asked, value, Some(node));
        self.report(generator, thread, &event);
        self.open[thread] = Some(Invocation { node: Some(node), ..asked });
        self.cluster.begin(thread, node, request);
        true
    }

    /// Runs until this time, and reports completed operations to the generator.
    fn go(&mut self, generator: &mut dyn Generator, until: Nanos) {
        let until = quorate_targets::sim::Nanos(until.0);
        while let Some(event) = self.cluster.poll(until).unwrap() {
            let ClusterEvent::Completed { thread, outcome } = event else {
                panic!("{event:?}");
            };
            let Some(asked) = self.open[thread].take() else { continue };
            let process = self.threads[thread];
            if let Process::Client(number) = process {
                self.workload.learn(number + 1, &outcome);
            }
            let done = self.workload.decode(&asked, outcome);
            let event = self.record(process, done.kind, &asked, done.value, asked.node);
            if done.kind == EventType::Info
                && let Process::Client(number) = process
            {
                self.threads[thread] = Process::Client(number + THREADS as u64);
                self.sessions[thread] = 0;
            }
            self.report(generator, thread, &event);
        }
    }
}

/// Heals the last fault. Then partitions the cluster or cuts the power of some nodes.
fn strike(cluster: &mut Cluster, rng: &mut ChaCha8Rng) {
    heal(cluster);
    let mut nodes: Vec<_> = cluster.members().collect();
    nodes.shuffle(rng);
    let some = &nodes[..rng.random_range(1..=2)];
    if rng.random_bool(0.75) {
        for from in &nodes {
            for to in nodes.iter().filter(|to| some.contains(to) != some.contains(from)) {
                cluster.inject(&Fault::Gate { from: *from, to: *to, gate: Gate::Cut });
            }
        }
    } else {
        for node in some {
            cluster.inject(&Fault::PowerOff { node: *node });
        }
    }
}

fn heal(cluster: &mut Cluster) {
    cluster.inject(&Fault::OpenAll);
    for node in cluster.members() {
        cluster.inject(&Fault::Start { node });
    }
}

/// Simulates a run and returns its history.
fn carry_out(run: &Run<'_>, seed: u64) -> History {
    let seed = Seed(seed);
    let (mut driver, mut rng) = (Driver::new(run, seed), seed.stream("driver"));
    let step = Duration::from_millis(REST_MS).as_nanos() as u64 / THREADS as u64;
    let mut main = driver.workload.main();
    let mut fault = Nanos(1_000_000_000);
    while driver.now().0 < MAIN {
        if driver.now() >= fault {
            strike(&mut driver.cluster, &mut rng);
            fault = Nanos(fault.0 + rng.random_range(500_000_000..3_000_000_000));
        }
        let thread = rng.random_range(0..THREADS);
        if driver.open[thread].is_none() {
            driver.ask(main.as_mut(), thread);
        }
        let next = Nanos(driver.now().0 + rng.random_range(0..2 * step));
        driver.go(main.as_mut(), next);
    }
    heal(&mut driver.cluster);
    let drained = Nanos(driver.now().0 + 4_000_000_000);
    driver.go(main.as_mut(), drained);
    let mark = Invocation::new(FINAL_PHASE);
    driver.record(Process::Nemesis, EventType::Info, &mark, Value::Null, None);
    let mut finale = driver.workload.finale(driver.history.history().events());
    for turn in 0.. {
        let thread = turn % THREADS;
        if driver.open[thread].is_none() && !driver.ask(&mut finale, thread) {
            break;
        }
        let next = Nanos(driver.now().0 + 1_000_000);
        driver.go(&mut finale, next);
    }
    let end = Nanos(driver.now().0 + 4_000_000_000);
    driver.go(&mut finale, end);
    driver.history.finish()
}

/// Returns the types of anomaly that the workload's checkers report, or the reason why they
/// cannot decide.
fn anomaly_types(workload: &str, history: &History) -> Result<Vec<String>, String> {
    assert!(history.events().len() > 500, "almost nothing happened");
    assert!(history.events().last().is_some_and(|event| event.index > OpIndex(500)));
    let mut kinds = Vec::new();
    for check in registry::find(workload).unwrap().checks {
        let Check::By(checker) = check else { continue };
        if **checker == STATS {
            continue;
        }
        let claims = Claims { guarantees: vec![checker], ..Claims::default() };
        let case = Case { history, claims: &claims, threads: 1, stop: &|| false };
        let report = (checker.check)(&case);
        if report.valid == Valid::Unknown {
            return Err(report.why.unwrap_or_default());
        }
        kinds
            .extend(report.anomalies.into_iter().map(|a| format!("{}: {}", a.kind, a.explanation)));
    }
    Ok(kinds)
}

const ONE: &[(&str, &str)] = &[("read-quorum", "1"), ("write-quorum", "1")];
const SIBLINGS: &[(&str, &str)] = &[("resolve", "vector-clock")];
const SKEWED: &[(&str, &str)] = &[("clock-skew-ms", "500")];

fn run<'a>(
    workload: &'a str,
    options: &'a [&'a str],
    target: &'a [(&'a str, &'a str)],
    bugs: &'a [Bug],
) -> Run<'a> {
    Run { workload, options, target, bugs }
}

#[test]
fn the_correct_store_passes() {
    let or_set: &[&str] = &["type=or-set"];
    let runs = [
        run("set", &[], &[], &[]),
        run("set", &[], SIBLINGS, &[]),
        run("set", or_set, &[], &[]),
        run("g-counter", &[], &[], &[]),
        run("pn-counter", &[], &[], &[]),
        run("session", &[], &[], &[]),
        run("session", &[], ONE, &[]),
        run("session", &[], SKEWED, &[]),
        run("session", &[], SIBLINGS, &[]),
    ];
    for run in &runs {
        for seed in 0..3 {
            let found = anomaly_types(run.workload, &carry_out(run, seed));
            assert_eq!(found, Ok(vec![]), "{} {:?}, seed {seed}", run.workload, run.target);
        }
    }
}

/// Asserts that the bug is noticed within five runs, by one of these types of anomaly.
#[track_caller]
fn seen(run: &Run<'_>, names: &[&str]) {
    let runs = (0..5).map(|seed| anomaly_types(run.workload, &carry_out(run, seed)).unwrap());
    let found = runs.into_iter().find(|kinds| !kinds.is_empty());
    let kinds = found.unwrap_or_else(|| panic!("{:?} was not seen", run.bugs));
    let named = |kind: &String| names.iter().any(|name| kind.starts_with(name));
    assert!(kinds.iter().any(named), "{:?} shows as {kinds:?}", run.bugs);
}

#[test]
fn dropped_hints_lose_elements() {
    seen(&run("set", &[], &[], &[Bug::DropHints]), &["lost-element", "missing-element"]);
}

#[test]
fn replicas_without_repair_do_not_converge() {
    let run = run("set", &[], &[], &[Bug::NoReadRepairNoAntiEntropy]);
    seen(&run, &["missing-element", "diverged"]);
}

#[test]
fn last_writer_wins_loses_concurrent_writes() {
    seen(&run("set", &[], &[], &[Bug::LwwDropsConcurrent]), &["lost-element"]);
}

#[test]
fn removed_elements_return_if_tombstones_expire_too_early() {
    seen(&run("set", &["type=or-set"], &[], &[Bug::ResurrectDeleted]), &["resurrected-element"]);
}

#[test]
fn retries_that_count_twice_are_detected() {
    let run = run("g-counter", &[], &[], &[Bug::CounterDoubleMerge]);
    seen(&run, &["counter-wrong", "counter-out-of-bounds"]);
}

#[test]
fn ignored_tokens_violate_session_guarantees() {
    let run = run("session", &[], ONE, &[Bug::NonMonotonicSession]);
    seen(&run, &["read-your-writes", "monotonic-reads"]);
}

#[test]
fn without_tokens_session_guarantees_are_violated() {
    seen(&run("session", &["tokens=off"], ONE, &[]), &["read-your-writes", "monotonic-reads"]);
}

#[test]
fn slow_clocks_lose_writes() {
    let run = run("session", &[], SKEWED, &[Bug::ClockSkewLww]);
    seen(&run, &["session-guarantees", "read-your-writes", "writes-follow-reads"]);
}
