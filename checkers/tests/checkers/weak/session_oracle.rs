//! Compares the check of session guarantees with their definitions, for all orders of each key's
//! writes.

use super::notation::Sequence;
use quorate_checkers::consistency::Options;
use quorate_checkers::history::EventType;
use quorate_checkers::models::Model;
use quorate_checkers::session;
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Valid;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

const KEYS: usize = 2;
const NAMES: [&str; KEYS] = ["x", "y"];
const GUARANTEES: [&str; 4] =
    ["read-your-writes", "monotonic-reads", "monotonic-writes", "writes-follow-reads"];

/// A read or a write. Version 0 is the initial value.
#[derive(Clone, Copy, Debug)]
struct Step {
    process: u64,
    key: usize,
    version: i64,
    writes: bool,
}

fn draw(rng: &mut ChaCha8Rng) -> Vec<Step> {
    let mut written = [0; KEYS];
    let processes = rng.random_range(1..=3);
    let mut steps: Vec<Step> = (0..rng.random_range(2..=9))
        .map(|_| {
            let (process, key) = (rng.random_range(0..processes), rng.random_range(0..KEYS));
            let writes = written[key] < 3 && rng.random_bool(0.45);
            if writes {
                written[key] += 1;
            }
            Step { process, key, version: written[key], writes }
        })
        .collect();
    for step in steps.iter_mut().filter(|step| !step.writes) {
        step.version = rng.random_range(0..=written[step.key]);
    }
    steps
}

fn permutations(of: i64) -> Vec<Vec<i64>> {
    if of == 0 {
        return vec![vec![]];
    }
    let shorter = permutations(of - 1);
    let insert = |at: usize, order: &Vec<i64>| {
        let mut order = order.clone();
        order.insert(at, of);
        order
    };
    shorter.iter().flat_map(|order| (0..=order.len()).map(move |at| insert(at, order))).collect()
}

/// Checks whether an order of a key's versions satisfies a guarantee.
fn holds(guarantee: usize, steps: &[Step], key: usize, order: &[i64]) -> bool {
    let place = |version: i64| order.iter().position(|v| *v == version).map_or(0, |at| at + 1);
    let here = |step: &Step| step.key == key;
    for (second, b) in steps.iter().enumerate().filter(|(_, step)| here(step)) {
        let before = |process| steps[..second].iter().filter(move |a| a.process == process);
        let no_older = |a: &Step| place(a.version) <= place(b.version);
        let own = || before(b.process).filter(|a| here(a));
        if b.writes && own().any(|a| a.version == b.version) {
            return false;
        }
        // All guarantees except monotonic reads require that a process's own writes are in order.
        if guarantee != 1 && b.writes && !own().filter(|a| a.writes).all(no_older) {
            return false;
        }
        let fine = match (guarantee, b.writes) {
            (0, false) => own().filter(|a| a.writes).all(no_older),
            (1, false) => own().filter(|a| !a.writes).all(no_older),
            (3, true) => own().filter(|a| !a.writes).all(|a| place(a.version) < place(b.version)),
            (2 | 3, false) => {
                // The earlier operations of the processes whose writes were read before.
                let reads = before(b.process).filter(|read| !read.writes);
                let mut carriers = reads.filter_map(|read| {
                    let wrote =
                        |w: &Step| (w.writes, w.key, w.version) == (true, read.key, read.version);
                    steps.iter().position(wrote)
                });
                carriers.all(|carrier| {
                    let of = steps[carrier].process;
                    let earlier = steps[..carrier].iter().filter(|a| a.process == of && here(a));
                    earlier.filter(|a| a.writes == (guarantee == 2)).all(no_older)
                })
            }
            _ => true,
        };
        if !fine {
            return false;
        }
    }
    true
}

#[test]
fn agrees_with_exhaustive_search() {
    compare(i64::MAX);
}

#[test]
fn agrees_with_exhaustive_search_if_values_repeat() {
    compare(2);
}

/// Compares the verdicts on histories whose values are the versions modulo `period`.
fn compare(period: i64) {
    let mut broken = [0; 5];
    for seed in 0..crate::rounds(6_000, 1_000_000) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let steps = draw(rng);
        let mut story = Sequence::default();
        for (at, step) in steps.iter().enumerate() {
            let value =
                Some(step.version % period).filter(|it| *it > 0).map_or(Value::Null, Value::Int);
            let name = NAMES[step.key];
            let (f, input) =
                if step.writes { ("write", value.clone()) } else { ("read", Value::Null) };
            // Failed attempts do not count, and a last write counts even if it crashed.
            if rng.random_bool(0.1) {
                story.op(
                    step.process,
                    (f, name),
                    input.clone(),
                    EventType::Fail,
                    Value::Null,
                    "n1",
                );
            }
            let is_last = steps[at + 1..].iter().all(|later| later.process != step.process);
            let crashes = step.writes && is_last && rng.random_bool(0.5);
            let outcome = if crashes { EventType::Info } else { EventType::Ok };
            story.op(step.process, (f, name), input, outcome, value, "n1");
        }
        let report = session::check(&story.history(), &Options::default());
        let writes = |key: usize| steps.iter().filter(|s| s.writes && s.key == key).count() as i64;
        let [reads, written] = [false, true].map(|writes| -> Vec<_> {
            steps
                .iter()
                .filter(|it| it.writes == writes)
                .map(|it| (it.key as i64, it.version))
                .collect()
        });
        let names = GUARANTEES.into_iter().chain([Model::SessionGuarantees.name()]);
        for (at, name) in names.enumerate() {
            let expected = crate::for_some_sources(&reads, &written, period, &mut |versions| {
                let mut steps = steps.clone();
                steps
                    .iter_mut()
                    .filter(|it| !it.writes)
                    .zip(versions)
                    .for_each(|(a, b)| a.version = b);
                let fits = |key, order: &[i64]| {
                    (0..4).filter(|it| *it == at || at == 4).all(|it| holds(it, &steps, key, order))
                };
                (0..KEYS).all(|key| permutations(writes(key)).iter().any(|order| fits(key, order)))
            });
            let valid = if expected { Valid::True } else { Valid::False };
            assert_eq!(
                report.models[name], valid,
                "seed {seed}: {name} of {steps:?}\n{:?}",
                report.why
            );
            broken[at] += u32::from(!expected);
        }
    }
    assert!(broken.iter().all(|count| *count > 100), "each is often put to the test: {broken:?}");
}
