//! Measures the cost of generators: for each operation one call of `next`, and one of `update`
//! for its invocation and for its completion. Half of the threads are busy.
//!
//! `cargo bench -p quorate-workloads`

use divan::Bencher;
use divan::counter::ItemsCount;
use quorate_checkers::history::{Event, EventType, Nanos, OpIndex, Process};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use quorate_workloads::generator::source::from_fn;
use quorate_workloads::generator::{Combine, Context, Generator, Invocation, Next};
use quorate_workloads::options::Options;
use quorate_workloads::registry;
use std::collections::VecDeque;
use std::time::Duration;

const THREADS: [usize; 3] = [10, 100, 1000];
const SEED: Seed = Seed(1);
/// The mean time between two operations.
const GAP: Duration = Duration::from_micros(100);

/// How many operations one sample drives.
const OPERATIONS: usize = 1000;

fn main() {
    divan::main();
}

/// Drives a generator with half of its threads busy: each new operation completes an older one.
struct Driver {
    time: u64,
    threads: Vec<Process>,
    free: Vec<usize>,
    busy: VecDeque<(usize, Event)>,
}

impl Driver {
    fn new(threads: usize) -> Driver {
        let threads: Vec<Process> = (0..threads as u64).map(Process::Client).collect();
        Driver { time: 0, free: (0..threads.len()).collect(), threads, busy: VecDeque::new() }
    }

    fn context(&self) -> Context<'_> {
        Context { time: Nanos(self.time), threads: &self.threads }
    }

    /// Invokes one operation. Completes the oldest one if more than half of the threads are busy.
    fn step(&mut self, generator: &mut dyn Generator) {
        self.time += 1_000_000;
        let Next::Op { thread, invocation } = generator.next(&self.context(), &self.free) else {
            return;
        };
        let mut event = Event {
            index: OpIndex(0),
            time: Nanos(self.time),
            process: self.threads[thread],
            kind: EventType::Invoke,
            f: invocation.f,
            key: invocation.key,
            value: invocation.value,
            error: None,
            node: None,
            extra: None,
        };
        self.free.retain(|free| *free != thread);
        generator.update(&self.context(), thread, &event);
        event.kind = EventType::Ok;
        self.busy.push_back((thread, event));
        if self.busy.len() * 2 > self.threads.len()
            && let Some((thread, event)) = self.busy.pop_front()
        {
            let place = self.free.partition_point(|free| *free < thread);
            self.free.insert(place, thread);
            generator.update(&self.context(), thread, &event);
        }
    }
}

fn drive(bencher: Bencher<'_, '_>, threads: usize, make: impl Fn() -> Box<dyn Generator> + Sync) {
    bencher
        .counter(ItemsCount::new(OPERATIONS))
        .with_inputs(|| {
            let (mut driver, mut generator) = (Driver::new(threads), make());
            (0..threads).for_each(|_| driver.step(&mut generator));
            (driver, generator)
        })
        .bench_local_refs(|(driver, generator)| {
            (0..OPERATIONS).for_each(|_| driver.step(generator));
        });
}

fn source(f: &str) -> Box<dyn Generator> {
    let invocation = Invocation::new(f);
    from_fn(move |_, _| Some(invocation.clone())).boxed()
}

/// The cost of the driver itself, to be subtracted from the others.
#[divan::bench(args = THREADS)]
fn bare_source(bencher: Bencher<'_, '_>, threads: usize) {
    drive(bencher, threads, || source("read"));
}

/// The generators of a typical run: the register workload with a rate and a time limit.
#[divan::bench(args = THREADS)]
fn register_stack(bencher: Bencher<'_, '_>, threads: usize) {
    let nodes: Vec<NodeId> = (1..=5).map(NodeId).collect();
    drive(bencher, threads, || {
        let entry = registry::WORKLOADS[0];
        let workload = entry.create(&Options::default(), SEED, &nodes);
        let main = workload.map(|mut workload| workload.main());
        main.map_or_else(
            |_| source("none"),
            |main| main.stagger(GAP, SEED).time_limit(Duration::from_secs(20_000)).boxed(),
        )
    });
}

/// Pacing and limiting, without the cost of a workload.
#[divan::bench(args = THREADS)]
fn paced_stack(bencher: Bencher<'_, '_>, threads: usize) {
    drive(bencher, threads, || {
        source("read").stagger(GAP, SEED).time_limit(Duration::from_secs(20_000)).boxed()
    });
}
