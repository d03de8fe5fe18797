//! Measures the checkers of weaker consistency models of registers, on histories of 50 processes
//! with growing sizes.
//!
//! In the simulated store, each process reads from a prefix of one log of writes, often an old
//! one, and catches up when it writes. This is sequentially consistent and far from linearizable,
//! so each model holds and has to be proven. In `crashing` histories, one operation in a hundred
//! crashes and its client continues as another process, so there are thousands of processes.
//!
//! The benchmarks run on one thread, so they measure the time on one core.

#![expect(clippy::unwrap_used, reason = "the histories are our own")]

use divan::counter::ItemsCount;
use divan::{Bencher, black_box};
use quorate_checkers::consistency::{ConsistencyChecker, Options, SmallestK, atomicity};
use quorate_checkers::history::{Event, EventType, History, Nanos, OpIndex, Process};
use quorate_checkers::models::Model;
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Valid;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

const CLIENTS: usize = 50;
const KEYS: usize = 1_000;
/// The maximum number of writes by which a reader lags behind.
const LAG: usize = 200;
const SIZES: [usize; 4] = [1_000, 10_000, 100_000, 1_000_000];

fn main() {
    divan::main();
}

/// All models except linearizability, which these histories violate and which has its own
/// benchmark.
const MODELS: [Model; 5] =
    [Model::Pram, Model::Causal, Model::CausalConvergence, Model::CausalMemory, Model::Sequential];

#[divan::bench(args = SIZES, consts = [0, 1, 2, 3, 4], max_time = 5, sample_count = 5)]
fn model<const MODEL: usize>(bencher: Bencher<'_, '_>, operations: usize) {
    bench(bencher, &history(operations, 0), MODELS[MODEL]);
}

#[divan::bench(args = SIZES, consts = [0, 1, 2, 3, 4], max_time = 5, sample_count = 5)]
fn crashing<const MODEL: usize>(bencher: Bencher<'_, '_>, operations: usize) {
    bench(bencher, &history(operations, 100), MODELS[MODEL]);
}

/// Every fifth write is a delete, so the writes that reads of `null` saw must be found.
#[divan::bench(args = &SIZES[..3], consts = [1, 2], max_time = 5, sample_count = 5)]
fn deleting<const MODEL: usize>(bencher: Bencher<'_, '_>, operations: usize) {
    let mut events = history(operations, 0).events().to_vec();
    for event in events.iter_mut().filter(|it| it.value.as_int().is_some_and(|it| it % 5 == 0)) {
        event.value = Value::Null;
    }
    bench(bencher, &History::from_events(events).unwrap(), MODELS[MODEL]);
}

#[divan::bench(args = SIZES, max_time = 5, sample_count = 5)]
fn least_k(bencher: Bencher<'_, '_>, operations: usize) {
    let history = history(operations, 0);
    let options = Options { steps: 1_000, ..Options::default() };
    assert!(!matches!(atomicity(&history, &options).worst(), SmallestK::Never));
    bencher
        .counter(ItemsCount::new(operations))
        .bench_local(|| black_box(atomicity(black_box(&history), &options)));
}

fn bench(bencher: Bencher<'_, '_>, history: &History, model: Model) {
    let options = Options { threads: 1, ..Options::default() };
    let run = || ConsistencyChecker::new(black_box(history), options).all(&[model]).remove(0);
    let result = run();
    assert_eq!(result.valid, Valid::True, "{model}: {:?}", result.why);
    bencher.counter(ItemsCount::new(history.operations().len())).bench_local(|| black_box(run()));
}

/// Simulates operations one after the other. One in `crashes` operations crashes; none if it is
/// 0.
fn history(count: usize, crashes: u32) -> History {
    let mut rng = ChaCha8Rng::seed_from_u64(7);
    // The positions of all writes of each key in the log.
    let mut versions: Vec<Vec<usize>> = vec![Vec::new(); KEYS];
    let mut length = 0;
    let mut seen = [0_usize; CLIENTS];
    let mut processes: [usize; CLIENTS] = std::array::from_fn(|client| client);
    let mut events = Vec::with_capacity(2 * count);
    for number in 0..count {
        let (client, key) = (rng.random_range(0..CLIENTS), rng.random_range(0..KEYS));
        let writes = rng.random_range(0..2) == 0;
        let value = if writes {
            length += 1;
            seen[client] = length;
            versions[key].push(length);
            Value::Int(length as i64)
        } else {
            let oldest = seen[client].max(length.saturating_sub(LAG));
            seen[client] = rng.random_range(oldest..=length);
            let before = versions[key].partition_point(|at| *at <= seen[client]);
            let found = before.checked_sub(1).map(|at| versions[key][at] as i64);
            found.map_or(Value::Null, Value::Int)
        };
        let crashed = crashes > 0 && rng.random_range(0..crashes) == 0;
        let end = if crashed { EventType::Info } else { EventType::Ok };
        for (side, kind) in [EventType::Invoke, end].into_iter().enumerate() {
            let at = 2 * number + side;
            let has_value = writes || kind == EventType::Ok;
            events.push(Event {
                index: OpIndex(at as u32),
                time: Nanos(at as u64 * 1_000),
                process: Process::Client(processes[client] as u64),
                kind,
                f: if writes { "write".into() } else { "read".into() },
                key: Some(Value::Int(key as i64)),
                value: if has_value { value.clone() } else { Value::Null },
                error: None,
                node: None,
                extra: None,
            });
        }
        processes[client] += if crashed { CLIENTS } else { 0 };
    }
    History::from_events(events).unwrap()
}
