//! Tests the generators with a simulated clock, as scenarios and with random seeds. Times are in
//! nanoseconds.

use crate::simulate::{Setup, System, imperfect, invocations, lines, perfect, simulate};
use proptest::prelude::*;
use quorate_checkers::history::{Event, EventType, Process};
use quorate_targets::seed::Seed;
use quorate_workloads::generator::opening::opening;
use quorate_workloads::generator::source::from_fn;
use quorate_workloads::generator::{Combine, Generator, Invocation};
use quorate_workloads::workload::Completion;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::time::Duration;

/// A system that answers at random times with random outcomes.
struct Dice(ChaCha8Rng);

impl System for Dice {
    fn latency(&mut self, _: Process, _: &Invocation) -> u64 {
        self.0.random_range(1..=200)
    }

    fn complete(&mut self, _: Process, invocation: &Invocation) -> Completion {
        let kind = match self.0.random_range(0..10) {
            0 => EventType::Info,
            1..3 => EventType::Fail,
            _ => EventType::Ok,
        };
        Completion { kind, value: invocation.value.clone(), error: None }
    }
}

fn run(generator: &mut dyn Generator, setup: &Setup, seed: Seed) -> Vec<Event> {
    simulate(generator, setup, &mut Dice(seed.stream("dice")))
}

fn ns(nanos: u64) -> Duration {
    Duration::from_nanos(nanos)
}

fn op(f: &str) -> Box<dyn Generator> {
    let invocation = Invocation::new(f);
    from_fn(move |_, _| Some(invocation.clone())).boxed()
}

/// Returns operations `f` with the values 0, 1, 2, ... below `end`.
fn counted(f: &'static str, end: i64) -> Box<dyn Generator> {
    let mut values = 0..end;
    from_fn(move |_, _| Some(Invocation::new(f).value(values.next()?))).boxed()
}

/// Returns a random combination of generators, nested up to `depth`.
fn anything(seed: Seed, depth: u32) -> Box<dyn Generator> {
    let mut rng = seed.stream("anything");
    let inner = |name: &str| anything(seed.fork(name), depth.saturating_sub(1));
    let time = ns(rng.random_range(0..500));
    let count = rng.random_range(1..30);
    if depth == 0 {
        return counted("op", count);
    }
    match rng.random_range(1..4) {
        1 => inner("one").stagger(time, seed).boxed(),
        2 => inner("one").time_limit(time * 10).boxed(),
        _ => opening(Invocation::new("open"), time, inner("one")).boxed(),
    }
}

fn invoked(history: &[Event]) -> impl Iterator<Item = &Event> {
    history.iter().filter(|event| event.kind == EventType::Invoke)
}

/// Returns the times at which operations `f` begin.
fn times(history: &[Event], f: &str) -> Vec<u64> {
    invoked(history).filter(|event| &*event.f == f).map(|event| event.time.0).collect()
}

fn same(actual: &str, expected: &str) {
    let expected: Vec<&str> = expected.lines().map(str::trim).collect();
    assert_eq!(actual.lines().collect::<Vec<_>>(), expected, "actual:\n{actual}");
}

#[test]
fn sources_take_threads_in_turn_until_their_last_operation() {
    let setup = Setup::clients(2);
    let history = simulate(&mut counted("a", 3), &setup, &mut perfect(&setup));
    same(
        &lines(&history),
        "0 0 invoke a 0
         0 1 invoke a 1
         10 0 ok a 0
         10 1 ok a 1
         10 0 invoke a 2
         20 0 ok a 2",
    );
}

#[test]
fn the_load_begins_when_the_opening_succeeds() {
    let setup = Setup::clients(2);
    let mut outcomes = imperfect(&setup);
    // Each thread's operations end as `ok`, `info` and `fail` in turn, and the first are lost.
    simulate(&mut counted("before", 2), &setup, &mut outcomes);
    let mut generator = opening(Invocation::new("open"), ns(4), counted("a", 2));
    same(
        &lines(&simulate(&mut generator, &setup, &mut outcomes)),
        "0 0 invoke open
         10 0 info open
         10 1 invoke open
         20 1 info open
         20 2 invoke open
         30 2 fail open
         30 3 invoke open
         40 3 fail open
         40 2 invoke open
         50 2 ok open
         50 2 invoke a 0
         50 3 invoke a 1
         60 2 info a 0
         60 3 ok a 1",
    );
    let mut generator = opening(Invocation::new("open"), ns(25), counted("a", 1));
    let setup = Setup::clients(1);
    let mut outcomes = imperfect(&setup);
    simulate(&mut counted("before", 1), &setup, &mut outcomes);
    same(
        &invocations(&simulate(&mut generator, &setup, &mut outcomes)),
        "0 0 invoke open
         25 1 invoke open
         50 1 invoke open
         60 1 invoke a 0",
    );
}

#[test]
fn the_time_limit_runs_from_the_first_operation() {
    let setup = Setup::clients(1);
    let limited = counted("a", 9).time_limit(ns(20));
    let mut generator = opening(Invocation::new("open"), ns(0), limited);
    same(
        &invocations(&simulate(&mut generator, &setup, &mut perfect(&setup))),
        "0 0 invoke open
         10 0 invoke a 0
         20 0 invoke a 1",
    );
    let mut nothing = op("a").time_limit(ns(0));
    assert_eq!(simulate(&mut nothing, &setup, &mut perfect(&setup)), []);
}

proptest! {
    #[test]
    fn polling_more_often_changes_nothing(
        seed: u64,
        depth in 1u32..5,
        clients in 1usize..8,
        ask_every in 1u64..50,
    ) {
        let patient = Setup { operations_max: 200, ..Setup::clients(clients) };
        let eager = Setup { ask_every: Some(ask_every), ..patient.clone() };
        let once = run(&mut anything(Seed(seed), depth), &patient, Seed(seed));
        let often = run(&mut anything(Seed(seed), depth), &eager, Seed(seed));
        prop_assert_eq!(invocations(&once), invocations(&often));
    }

    #[test]
    fn nothing_starts_after_the_time_limit(seed: u64, length in 1u64..2000) {
        let mut generator = op("a").stagger(ns(20), Seed(seed)).time_limit(ns(length));
        let history = run(&mut generator, &Setup::clients(4), Seed(seed));
        let times = times(&history, "a");
        prop_assert!(times[times.len() - 1] < times[0] + length);
    }

    #[test]
    fn stagger_keeps_its_rate(
        seed: u64,
        gap in 1000u64..5000,
        ask_every in prop::option::of(1u64..3000),
    ) {
        // There are more threads than are ever busy, so only the rate limits the operations.
        let setup = Setup { ask_every, operations_max: 2000, ..Setup::clients(20) };
        let mut generator = op("a").stagger(ns(gap), Seed(seed));
        let times = times(&run(&mut generator, &setup, Seed(seed)), "a");
        let mean = times[times.len() - 1] as f64 / (times.len() - 1) as f64;
        // The mean of 2000 uniform gaps has a standard deviation of 1.3 %, so 7 % are more than
        // five of them.
        prop_assert!((mean / gap as f64 - 1.0).abs() < 0.07, "{} for {}", mean, gap);
        let gaps = times.windows(2).map(|pair| pair[1] - pair[0]);
        prop_assert!(gaps.clone().all(|g| g <= 2 * gap));
        prop_assert!(gaps.clone().any(|g| g < gap / 4) && gaps.clone().any(|g| g > gap * 7 / 4));
    }

    #[test]
    fn stagger_catches_up_after_short_delays_but_not_after_long_ones(seed: u64) {
        // Each of the first 100 operations occupies the only thread for 3 ms, and one is due every
        // 2 ms on average. So the thread cannot keep up, but the backlog must not exceed 10 ms.
        struct Slow(u32);
        impl System for Slow {
            fn latency(&mut self, _: Process, _: &Invocation) -> u64 {
                self.0 += 1;
                if self.0 <= 100 { 3_000_000 } else { 1 }
            }
            fn complete(&mut self, _: Process, op: &Invocation) -> Completion {
                Completion { kind: EventType::Ok, value: op.value.clone(), error: None }
            }
        }
        let setup = Setup { operations_max: 1100, ..Setup::clients(1) };
        let mut generator = op("a").stagger(Duration::from_millis(2), Seed(seed));
        let quick = times(&simulate(&mut generator, &setup, &mut Slow(0)), "a").split_off(100);
        let burst = quick.iter().filter(|time| **time < quick[0] + 1_000_000).count();
        prop_assert!(burst <= 20, "{} at once", burst);
        let span = (quick[999] - quick[0]) as f64;
        prop_assert!((span / 999.0 / 2e6 - 1.0).abs() < 0.1, "{}", span);
    }
}
