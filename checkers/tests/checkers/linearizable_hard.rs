//! Tests the algorithms for histories that the exhaustive search alone does not decide: against
//! the brute-force oracle on small histories, and by a budget of steps on large ones.

use crate::isolation_support::cases::load;
use crate::linearizable_support::cases::folder;
use crate::linearizable_support::objects::{
    Visitor, counter, falsify, first, greatest, last, middle, record_counter, record_text, visit,
};
use crate::linearizable_support::{
    RecordedCall, Shape, oracle, record, record_pool, rng, rounds, serve_register, show, simulate,
};
use quorate_checkers::linearizable::{Call, ModelKind, Options, Outcome, check, verdict};
use quorate_checkers::model::{
    AppendString, ContainerInput, ContainerOutput, Counter, Model, PriorityQueue, Queue, Register,
    RegisterInput, RegisterOutput, Stack, StringInput, UnorderedQueue,
};
use quorate_checkers::transactions::Table;
use quorate_checkers::transactions::registers::ReadsFrom;
use quorate_checkers::transactions::serial::{self, Goal};
use quorate_checkers::verdict::Valid;
use rand::{Rng, RngExt};
use std::collections::BTreeMap;

/// Returns options with which the beam search comes before the exhaustive one.
fn beam_first() -> Options<'static> {
    Options { threads: 1, patience: 0, ..Options::default() }
}

/// Compares verdicts with the oracle. Counts them by the algorithm that decided.
#[derive(Debug, Default)]
struct Compare(BTreeMap<String, [u64; 2]>);

impl Visitor for Compare {
    fn visit<M: Model>(
        &mut self,
        kind: ModelKind,
        model: &M,
        calls: &[Call<M::Input, M::Output>],
        show_call: impl Fn(&M::Input, Option<&M::Output>) -> RecordedCall,
    ) {
        let expected = oracle(model, calls);
        let report = check(&record(calls, |_| None, show_call), kind, &beam_first());
        let valid = if expected { Valid::True } else { Valid::False };
        assert_eq!(report.valid, valid, "{kind} {:?}{}", report.why, show(calls));
        assert_eq!(report.anomalies.is_empty(), expected, "evidence{}", show(calls));
        for name in report.figures.algorithms.into_keys() {
            self.0.entry(name).or_default()[usize::from(expected)] += 1;
        }
    }
}

impl Compare {
    /// Asserts that an algorithm gave each verdict at least this often: invalid, valid.
    fn decided(&self, name: &str, least: [u64; 2]) {
        assert!(self.0[name][0] >= least[0] && self.0[name][1] >= least[1], "{self:?}");
    }
}

#[test]
fn the_beam_search_agrees_with_the_oracle_on_every_object() {
    let mut compare = Compare::default();
    for kind in ModelKind::ALL {
        (0..rounds(1_000)).for_each(|seed| visit(kind, &mut rng(seed), &mut compare));
    }
    compare.decided("search", [300, 1_000]);
    compare.decided("bounds", [50, 300]);
}

/// Returns a run of a register with five values, in which most compare-and-sets succeed.
fn register(rng: &mut impl Rng, shape: Shape) -> Vec<Call<RegisterInput<u8>, RegisterOutput<u8>>> {
    let draw_input = |rng: &mut dyn Rng, _| match (rng.random_range(0..4), rng.random_range(1..=5))
    {
        (0, new) => RegisterInput::Write(new),
        (1, new) => RegisterInput::Cas { old: rng.random_range(1..=2), new },
        _ => RegisterInput::Read,
    };
    simulate(rng, shape, 0, draw_input, serve_register)
}

/// These histories are too long for the oracle, but the beam returns to checkpoints in them.
#[test]
fn the_beam_search_agrees_with_the_exhaustive_one() {
    let (model, mut seen) = (Register { initial: 0 }, [0, 0]);
    for seed in 0..rounds(300) {
        let mut rng = rng(seed);
        let mut calls = register(&mut rng, Shape { clients: 6, calls: 120, crashed: 0.03 });
        for call in calls.iter_mut().filter(|call| call.input == RegisterInput::Read) {
            if call.output.is_some() && rng.random_bool(0.04) {
                call.output = Some(RegisterOutput::Seen(rng.random_range(1..=5)));
            }
        }
        let expected = verdict(&model, &calls, &Options { patience: u64::MAX, ..beam_first() });
        assert_eq!(verdict(&model, &calls, &beam_first()), expected, "{}", show(&calls));
        seen[usize::from(expected == Outcome::Linearizable)] += 1;
    }
    assert!(seen.iter().all(|count| *count > 50), "both verdicts are common: {seen:?}");
}

#[test]
fn the_beam_search_decides_where_the_exhaustive_one_does_not() {
    let calls = register(&mut rng(1), Shape { clients: 60, calls: 300, crashed: 0.01 });
    let options = Options { steps: 8_000, ..beam_first() };
    let decide = |options| verdict(&Register { initial: 0 }, &calls, &options);
    assert_eq!(decide(options), Outcome::Linearizable);
    std::assert_matches!(decide(Options { patience: u64::MAX, ..options }), Outcome::Unknown(_));
}

#[test]
fn counters_whose_steps_differ_in_size() {
    let mut compare = Compare::default();
    for seed in 0..rounds(12_000) {
        let sizes: [&[i64]; 4] = [&[1, 2, 3], &[-2, -3], &[2, 4, 6], &[0, 2, 5]];
        let calls = counter(&mut rng(seed), sizes[seed as usize % 4]);
        compare.visit(ModelKind::Counter, &Counter, &calls, record_counter);
    }
    compare.decided("levels", [1_000, 0]);
    compare.decided("search", [50, 3_000]);
}

#[test]
fn a_text_that_is_cleared_first_needs_no_search() {
    let append = |at: u64| Call::new(at, StringInput::Append(format!("{at},")), at + 1, None, 50);
    let clear = Call::new(0, StringInput::Put(String::new()), 0, None, 1);
    let calls: Vec<_> = [clear].into_iter().chain((1..20).map(append)).collect();
    let options = Options { steps: 0, ..Options::default() };
    let report = check(&record(&calls, |_| None, record_text), ModelKind::AppendString, &options);
    assert_eq!(report.valid, Valid::True, "{:?}", report.why);
}

#[test]
fn texts_whose_pieces_are_prefixes_of_each_other() {
    let mut compare = Compare::default();
    for seed in 0..rounds(5_000) {
        let mut rng = rng(seed);
        let mut pieces = vec!["a", "ab", "abé", "b", "ba", "bé", "é"];
        let draw_input = |rng: &mut dyn Rng, _| {
            let piece = pieces.swap_remove(rng.random_range(0..pieces.len())).to_owned();
            match rng.random_range(0..7) {
                0..3 => StringInput::Append(piece),
                3 => StringInput::Put(piece),
                _ => StringInput::Get,
            }
        };
        let serve = |text: &mut String, input: &StringInput| {
            *text = AppendString.step(text, input, None)?;
            (*input == StringInput::Get).then(|| text.clone())
        };
        let shape = Shape { clients: 3, calls: 7, crashed: 0.1 };
        let mut calls = simulate(&mut rng, shape, String::new(), draw_input, serve);
        for text in calls.iter_mut().filter_map(|call| call.output.as_mut()?.as_mut()) {
            if rng.random_bool(0.2) {
                text.pop();
            }
        }
        compare.visit(ModelKind::AppendString, &AppendString, &calls, record_text);
    }
    compare.decided("zones", [300, 1_000]);
    compare.decided("search", [100, 300]);
}

/// Checks a container with many crashed takes: small falsified runs, and a large valid one.
fn crashed_takes<M>(model: &M, kind: ModelKind, take: fn(&mut Vec<i64>) -> Option<i64>)
where
    M: Model<Input = ContainerInput<i64>, Output = ContainerOutput<i64>>,
{
    let run = |seed: u64, shape: Shape| {
        let mut fresh = 0;
        let draw_input = |rng: &mut dyn Rng, _| {
            fresh += 1;
            let item = rng.random_range(0..1_000) * 10_000 + fresh;
            if rng.random_bool(0.52) { ContainerInput::Add(item) } else { ContainerInput::Take }
        };
        simulate(&mut rng(seed), shape, Vec::new(), draw_input, |items, input| match input {
            ContainerInput::Add(item) => {
                items.push(*item);
                ContainerOutput::Added
            }
            _ => ContainerOutput::Item(take(items)),
        })
    };
    let mut compare = Compare::default();
    for seed in 0..rounds(1_500) {
        let mut calls = run(seed, Shape { clients: 2, calls: 9, crashed: 0.25 });
        falsify(&mut rng(seed), &mut calls);
        compare.visit(kind, model, &calls, record_pool);
    }
    compare.decided("intervals", [100, 100]);
    for seed in 0..4 {
        let calls = run(seed, Shape { clients: 10, calls: 1_000, crashed: 0.03 });
        let options = Options { steps: 0, ..Options::default() };
        let report = check(&record(&calls, |_| None, record_pool), kind, &options);
        assert_eq!(report.valid, Valid::True, "{kind}, seed {seed}: {:?}", report.why);
    }
}

#[test]
fn containers_with_crashed_takes() {
    crashed_takes(&Stack::new(), ModelKind::Stack, last);
    crashed_takes(&Queue::new(), ModelKind::Queue, first);
    crashed_takes(&PriorityQueue::new(), ModelKind::PriorityQueue, greatest);
    crashed_takes(&UnorderedQueue::new(), ModelKind::UnorderedQueue, middle);
}

/// The add of 1 crashes, and is retried after that of 2.
#[test]
fn a_retried_add_leaves_a_queue_to_the_intervals() {
    let call = |input, output, at: u64| Call {
        output: Some(output),
        complete: Some(2 * at + 1),
        ..Call::crashed(0, input, 2 * at)
    };
    // The crashed add of 1 took effect before that of 2, after the retry, or never.
    for (taken, valid) in [
        (&[1, 2, 1, 3][..], Valid::True),
        (&[1, 2], Valid::True),
        (&[2, 1, 3], Valid::True),
        (&[2, 1, 3, 1], Valid::True),
        (&[2, 1, 3, 3], Valid::False),
        (&[1, 3, 2, 1], Valid::False),
    ] {
        let adds = [2, 1, 3].map(|item| (ContainerInput::Add(item), ContainerOutput::Added));
        let takes = taken.iter().map(|it| (ContainerInput::Take, ContainerOutput::Item(Some(*it))));
        let done = adds.into_iter().chain(takes).zip(1..).map(|(it, at)| call(it.0, it.1, at));
        let calls: Vec<_> =
            [Call::crashed(1, ContainerInput::Add(1), 0)].into_iter().chain(done).collect();
        let report =
            check(&record(&calls, |_| None, record_pool), ModelKind::Queue, &Options::default());
        assert_eq!(report.valid, valid, "{taken:?}: {:?}", report.why);
        assert_eq!(report.details["algorithms"], serde_json::json!({"intervals": 1}), "{taken:?}");
    }
}

/// Returns rounds in which a crashed take must have taken an item that has no deadline at first,
/// because the take that it blocks began before it was added. The least items stay for ever.
fn late_blockers(rounds: i64) -> Vec<Call<ContainerInput<i64>, ContainerOutput<i64>>> {
    let round = |round: i64| {
        let (item, time) = (1_000 + 3 * round, 20 * round.cast_unsigned());
        let call = |process, input, output, invoke, complete| Call {
            output: Some(output),
            complete: Some(time + complete),
            ..Call::crashed(process, input, time + invoke)
        };
        let add = |item, at| call(0, ContainerInput::Add(item), ContainerOutput::Added, at, at + 1);
        let got = |item| ContainerOutput::Item(Some(item));
        [
            add(round, 1),
            add(item, 3),
            add(item + 2, 5),
            call(1, ContainerInput::Take, got(item), 7, 13),
            add(item + 1, 8),
            call(0, ContainerInput::Take, got(item + 2), 10, 11),
            Call::crashed(2 + time, ContainerInput::Take, time + 12),
        ]
    };
    (0..rounds).flat_map(round).collect()
}

#[test]
fn bisection_finds_the_deadlines_of_items_that_block_through_others() {
    let (kind, mut compare) = (ModelKind::PriorityQueue, Compare::default());
    for missing in 0..14 {
        let mut calls = late_blockers(2);
        calls.remove(missing);
        compare.visit(kind, &PriorityQueue::new(), &calls, record_pool);
    }
    compare.decided("intervals", [4, 4]);
    // There are too many assignments to try them all, and the search gets no steps.
    let history = record(&late_blockers(120), |_| None, record_pool);
    let report = check(&history, kind, &Options { steps: 0, ..Options::default() });
    assert_eq!(report.valid, Valid::True, "{:?}", report.why);
}

/// These valid histories are next to this repository, if at all. Once, none of them was decided.
#[test]
fn hard_cases_are_decided() {
    let Some(folder) = folder().map(|folder| folder.with_file_name("hard")) else { return };
    let history = |name: &str| load(&folder.join(format!("{name}.jsonl.gz"))).unwrap().history;
    let options = Options { steps: 150_000, ..Options::default() };
    for (name, kind) in [
        ("register-5-values-cas-50-clients", ModelKind::Register),
        ("counter-1000-50-0-1", ModelKind::Counter),
        ("semaphore-1000-50-0-1", ModelKind::Semaphore),
        ("stack-1000-10-10-1", ModelKind::Stack),
        ("priority-queue-10000-10-10-1", ModelKind::PriorityQueue),
        ("append-text-500-50-0-1", ModelKind::AppendString),
    ] {
        assert_eq!(check(&history(name), kind, &options).valid, Valid::True, "{name}");
    }
    let table = Table::from_history(&history("transactions-values-repeat-1000")).unwrap();
    for goal in [Goal::Serializable, Goal::SnapshotIsolation] {
        let found = serial::check(&ReadsFrom::new(&table), goal, &serial::Options::default());
        assert_eq!(found.valid(), Valid::True, "{}", goal.model());
    }
}
