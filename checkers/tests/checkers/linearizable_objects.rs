//! Compares the algorithms for objects other than registers with the brute-force oracle.

use crate::linearizable_support::objects::{
    GrowOnly, counter, element, first, greatest, growing, last, lists, locks, middle, pool,
    record_counter, record_element, record_list, record_lock, shape,
};
use crate::linearizable_support::{
    RecordedCall, oracle, record, record_pool, rng, rounds, show, simulate,
};
use quorate_checkers::history::History;
use quorate_checkers::linearizable::{Call, ModelKind, Options, check};
use quorate_checkers::model::{
    AppendList, ContainerInput, ContainerOutput, Counter, CounterInput, Membership, Model,
    OwnedLock, PriorityQueue, Queue, Stack, UnorderedQueue,
};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Valid;
use rand::{Rng, RngExt};
use std::collections::{BTreeMap, BTreeSet};

/// The verdicts and algorithms in one test.
#[derive(Default, Debug)]
struct Tally {
    verdicts: [u64; 2],
    algorithms: BTreeMap<String, u64>,
}

impl Tally {
    fn compare<M: Model>(
        &mut self,
        model: &M,
        calls: &[Call<M::Input, M::Output>],
        kind: ModelKind,
        history: &History,
    ) {
        let expected = oracle(model, calls);
        let options = Options { threads: 1, ..Options::default() };
        let report = check(history, kind, &options);
        let valid = if expected { Valid::True } else { Valid::False };
        assert_eq!(report.valid, valid, "{kind} {:?}{}", report.why, show(calls));
        assert_eq!(report.anomalies.len(), usize::from(!expected), "evidence{}", show(calls));
        self.verdicts[usize::from(expected)] += 1;
        for (name, _) in report.details["algorithms"].as_object().expect("counts") {
            *self.algorithms.entry(name.clone()).or_default() += 1;
        }
    }

    /// Asserts that both verdicts are common, and that only few histories needed the search.
    fn balanced(&self, search_at_most: f64) {
        let all: u64 = self.verdicts.iter().sum();
        assert!(self.verdicts.iter().all(|count| *count > all / 20), "{self:?}");
        let searched = self.algorithms.get("search").copied().unwrap_or(0);
        assert!(searched as f64 <= search_at_most * all as f64, "{self:?}");
    }
}

/// Tests a type of container without crashes, with crashes, and with peeks.
fn containers<M>(model: &M, kind: ModelKind, take: fn(&mut Vec<i64>) -> Option<i64>)
where
    M: Model<Input = ContainerInput<i64>, Output = ContainerOutput<i64>>,
{
    let (mut sure, mut crashed, mut peeked) =
        (Tally::default(), Tally::default(), Tally::default());
    for seed in 0..rounds(50_000) {
        let mut rng = rng(seed);
        let (tally, crashing, peeks) = match seed % 10 {
            0..5 => (&mut sure, false, false),
            5..9 => (&mut crashed, true, false),
            _ => (&mut peeked, seed % 20 > 9, true),
        };
        let calls = pool(&mut rng, crashing, peeks, take);
        let history = record(&calls, |_| None, record_pool);
        tally.compare(model, &calls, kind, &history);
    }
    sure.balanced(0.0);
    crashed.balanced(0.1);
    peeked.balanced(1.0);
}

#[test]
fn queues() {
    containers(&Queue::new(), ModelKind::Queue, first);
}

#[test]
fn stacks() {
    containers(&Stack::new(), ModelKind::Stack, last);
}

#[test]
fn priority_queues() {
    containers(&PriorityQueue::new(), ModelKind::PriorityQueue, greatest);
}

#[test]
fn unordered_queues() {
    containers(&UnorderedQueue::new(), ModelKind::UnorderedQueue, middle);
}

#[test]
fn sets() {
    let mut tally = Tally::default();
    for seed in 0..rounds(50_000) {
        let calls = element(&mut rng(seed));
        let history = record(&calls, |_| None, record_element);
        tally.compare(&Membership, &calls, ModelKind::Set, &history);
    }
    tally.balanced(0.6);
}

#[test]
fn append_lists() {
    let mut tally = Tally::default();
    for seed in 0..rounds(50_000) {
        let calls = lists(&mut rng(seed), seed % 2 == 0);
        let history =
            record(&calls, |_| None, |input, output| record_list(input, output, "append"));
        tally.compare(&AppendList::new(), &calls, ModelKind::AppendList, &history);
    }
    tally.balanced(0.1);
}

#[test]
fn grow_only_sets() {
    let mut tally = Tally::default();
    for seed in 0..rounds(50_000) {
        let calls = growing(&mut rng(seed));
        let history = record(&calls, |_| None, |input, output| record_list(input, output, "add"));
        tally.compare(&GrowOnly, &calls, ModelKind::GrowOnlySet, &history);
    }
    tally.balanced(0.0);
}

#[test]
fn counters() {
    let (mut equal, mut mixed) = (Tally::default(), Tally::default());
    for seed in 0..rounds(50_000) {
        let (tally, sizes): (_, &[i64]) = match seed % 6 {
            0..3 => (&mut equal, &[1]),
            3 => (&mut equal, &[-1]),
            4 => (&mut equal, &[2]),
            _ => (&mut mixed, &[1, 2, -1]),
        };
        let calls = counter(&mut rng(seed), sizes);
        let history = record(&calls, |_| None, record_counter);
        tally.compare(&Counter, &calls, ModelKind::Counter, &history);
    }
    equal.balanced(0.0);
    mixed.balanced(1.0);
}

#[test]
fn counters_whose_steps_often_crash() {
    let mut tally = Tally::default();
    for seed in 0..rounds(10_000) {
        let rng = &mut rng(seed);
        let mut calls = counter(rng, &[1, 2, -1]);
        for (call, process) in calls.iter_mut().zip(100..) {
            if call.input != CounterInput::Read && rng.random_bool(0.8) {
                (call.process, call.complete, call.output) = (process, None, None);
            }
        }
        let history = record(&calls, |_| None, record_counter);
        tally.compare(&Counter, &calls, ModelKind::Counter, &history);
    }
}

#[test]
fn counters_whose_steps_return_sums() {
    let mut tally = Tally::default();
    for seed in 0..rounds(50_000) {
        let rng = &mut rng(seed);
        // Sums of these steps never look like a status, and the first one may set a stock.
        let sign = if seed % 2 == 0 { 10 } else { -10 };
        let draw = |rng: &mut dyn Rng, at| match rng.random_range(0..4) {
            _ if at == 0 && seed % 3 == 0 => CounterInput::Add(1000),
            0 => CounterInput::Read,
            size => CounterInput::Add(sign * size),
        };
        let shape = shape(rng, 8, true);
        let mut calls = simulate(rng, shape, 0, draw, |sum: &mut i64, input| {
            *sum += if let CounterInput::Add(delta) = input { *delta } else { 0 };
            Some(*sum)
        });
        for sum in calls.iter_mut().filter_map(|call| call.output.as_mut()?.as_mut()) {
            *sum += if rng.random_bool(0.2) { 10 * rng.random_range(-3..=3) } else { 0 };
        }
        let history = record(
            &calls,
            |_| None,
            |input, sum| {
                let sum = sum.copied().flatten().map_or(Value::Null, Value::Int);
                match input {
                    CounterInput::Add(delta) => RecordedCall::ok("add", Value::Int(*delta), sum),
                    CounterInput::Read => RecordedCall::ok("read", Value::Null, sum),
                }
            },
        );
        // The results may also be the sums before the steps.
        let mut shifted = calls.clone();
        for call in &mut shifted {
            if let (CounterInput::Add(delta), Some(Some(sum))) = (call.input, &mut call.output) {
                *sum += delta;
            }
        }
        // Results that repeat the arguments, or each other, need not be sums.
        let steps = calls.iter().filter_map(|call| match call.input {
            CounterInput::Add(delta) => Some((delta, call.output??)),
            CounterInput::Read => None,
        });
        let sums: BTreeSet<_> = steps.filter(|(delta, sum)| delta != sum).map(|it| it.1).collect();
        if sums.len() > 1 {
            let calls = if oracle(&Counter, &shifted) { &shifted } else { &calls };
            tally.compare(&Counter, calls, ModelKind::Counter, &history);
        }
    }
    tally.balanced(1.0);
}

#[test]
fn locks_with_owners() {
    let mut tally = Tally::default();
    for seed in 0..rounds(50_000) {
        let calls = locks(&mut rng(seed));
        let history = record(&calls, |_| None, record_lock);
        tally.compare(&OwnedLock, &calls, ModelKind::OwnedLock, &history);
    }
    tally.balanced(0.3);
}
