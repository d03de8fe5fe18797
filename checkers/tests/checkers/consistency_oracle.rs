//! Compares the weaker models with their definitions on small random histories, and with each
//! other.

use crate::consistency_support::{Op, Shape, draw, oracle, record, rng, show};
use quorate_checkers::consistency::{ConsistencyChecker, ModelResult, Options, unit};
use quorate_checkers::models::{DecidedBy, Family, Model};
use quorate_checkers::session;
use quorate_checkers::verdict::Valid;
use rand::RngExt;
use std::collections::{BTreeMap, BTreeSet};

/// Returns all models except the session guarantees, which have their own checker.
fn models() -> impl Iterator<Item = Model> {
    Family::Registers.models().filter(|model| model.decided_by() != DecidedBy::Guarantees)
}

/// Checks one model without inferring anything from other models.
fn checked(ops: &[Op], model: Model) -> ModelResult {
    let options = Options { threads: 1, ..Options::default() };
    ConsistencyChecker::new(&record(ops), options).all(&[model]).remove(0)
}

fn shape(round: u64) -> Shape {
    Shape {
        ops: 7,
        processes: 1 + round % 3,
        keys: 1 + (round / 3 % 3) as i64,
        doubtful: [0, 0, 5][(round % 3) as usize],
        cas: [0, 6][(round / 2 % 2) as usize],
        wild: 2 + (round % 4) as u32,
    }
}

#[test]
fn checkers_agree_with_the_definitions_on_small_histories() {
    let rounds = crate::rounds(8_000, 200_000);
    let mut seen = [[0_u32; 2]; 6];
    for round in 0..rounds {
        let ops = draw(&mut rng(round), &shape(round));
        for model in models() {
            let found = checked(&ops, model);
            let expected = oracle::holds(&ops, model);
            let valid = if expected { Valid::True } else { Valid::False };
            assert_eq!(found.valid, valid, "round {round}, {model}: {found:?}{}", show(&ops));
            seen[model as usize][usize::from(expected)] += 1;
        }
    }
    assert!(seen.iter().flatten().all(|count| *count > 1_000), "{seen:?}");
}

/// Every other write is a delete.
#[test]
fn checkers_agree_with_the_definitions_if_writes_are_deletes() {
    let mut seen = [0_u32; 2];
    for round in 0..crate::rounds(8_000, 200_000) {
        let mut ops = draw(&mut rng(round), &Shape { cas: 0, ..shape(round) });
        for value in ops.iter_mut().flat_map(|op| op.read.iter_mut().chain(&mut op.write)) {
            *value *= *value % 2;
        }
        for model in [Model::Sequential, Model::Pram] {
            let (found, expected) = (checked(&ops, model).valid, oracle::holds(&ops, model));
            let is_right = found == if expected { Valid::True } else { Valid::False };
            assert!(is_right, "round {round}, {model}: {found:?}{}", show(&ops));
            seen[usize::from(expected)] += u32::from(model == Model::Sequential);
        }
    }
    assert!(seen.iter().all(|count| *count > 1_000), "{seen:?}");
}

#[test]
fn causal_models_agree_with_the_definitions_if_values_repeat() {
    let mut by_cases = 0;
    for round in 0..crate::rounds(4_000, 200_000) {
        let mut ops = draw(&mut rng(round), &Shape { cas: 0, ..shape(round) });
        let reads: Vec<_> = ops.iter().filter_map(|op| Some((op.key, op.read?))).collect();
        let writes: Vec<_> = ops.iter().filter_map(|op| Some((op.key, op.write?))).collect();
        let (period, mut recorded) = (2 + round as i64 % 2, ops.clone());
        for value in recorded.iter_mut().flat_map(|op| op.read.iter_mut().chain(&mut op.write)) {
            *value %= period;
        }
        for model in [Model::Causal, Model::CausalMemory, Model::CausalConvergence] {
            let holds = crate::for_some_sources(&reads, &writes, period, &mut |values| {
                ops.iter_mut().flat_map(|op| &mut op.read).zip(values).for_each(|(a, b)| *a = b);
                oracle::holds(&ops, model)
            });
            let (found, valid) =
                (checked(&recorded, model), if holds { Valid::True } else { Valid::False });
            assert_eq!(found.valid, valid, "round {round}: {found:?}{}", show(&recorded));
            by_cases += u32::from(found.why.is_some_and(|why| why.contains("Suppose")));
        }
    }
    assert!(by_cases > 200, "{by_cases}");
}

/// Two replicas exchange their writes late, and the last writer wins. Every third write is a
/// delete. Then a client misses its own write, although all deletes of that key came long before.
#[test]
fn long_histories_with_deletes_are_decided() {
    let (rng, mut steps) = (&mut rng(1), Vec::<(u64, bool, i64, i64)>::new());
    for at in 0..3_000 {
        let (process, key, reads) = (rng.random_range(0..4), rng.random_range(0..3), rng.random());
        let visible =
            steps.iter().rev().zip(0..).filter(|(it, age)| *age > 30 || it.0 % 2 == process % 2);
        let seen = visible.map(|it| it.0).find(|it| !it.1 && it.2 == key).map_or(0, |it| it.3);
        steps.push((process, reads, key, if reads { seen } else { at * (at % 3).min(1) }));
    }
    let missed =
        [&[(0, false, 9, 0); 9], &steps[..], &[(0, false, 9, 1), (0, true, 9, 0)]].concat();
    for (steps, valid) in [(steps, Valid::True), (missed, Valid::False)] {
        let found = checked(&written(&steps), Model::CausalConvergence);
        assert_eq!((found.valid, found.implied_by), (valid, None), "{found:?}");
        assert_eq!(session::check(&record(&written(&steps)), &Options::default()).valid, valid);
    }
}

/// Returns the operations of an anomaly.
fn named(ops: &[Op], result: &ModelResult) -> Vec<Op> {
    let history = record(ops);
    let events = result.anomaly.iter().flat_map(|anomaly| &anomaly.ops);
    let mut begins: Vec<u64> =
        events.filter_map(|index| history.op_at(*index)).map(|op| op.invoke.time().0).collect();
    begins.sort_unstable();
    begins.dedup();
    let is_named = |op: &&Op| begins.binary_search(&op.begin).is_ok();
    let mut part: Vec<Op> = ops.iter().filter(is_named).copied().collect();
    for at in 0..part.len() {
        // Perhaps only the write of a compare-and-set matters.
        if part[at].write.is_some() && !is_written(&part, &part[at]) {
            part[at].read = None;
        }
    }
    part
}

/// Checks whether the value that an operation reads was written by another one, or is the initial
/// one.
fn is_written(ops: &[Op], reader: &Op) -> bool {
    let wrote = |op: &Op| op.key == reader.key && op.write == reader.read;
    reader.read.is_none_or(|seen| seen == 0) || ops.iter().any(wrote)
}

/// Removes an operation, and those that read a value that is no longer written.
fn without(ops: &[Op], removed: &Op) -> Vec<Op> {
    let mut left: Vec<Op> = ops.iter().filter(|op| op.begin != removed.begin).copied().collect();
    loop {
        let kept: Vec<Op> = left.iter().filter(|op| is_written(&left, op)).copied().collect();
        if kept.len() == left.len() {
            return left;
        }
        left = kept;
    }
}

#[test]
fn evidence_violates_the_model_on_its_own_and_is_minimal() {
    let mut sizes = [0_u32; 8];
    for round in 0..3_000 {
        // A compare-and-set may violate a model in two ways, of which only one is reported.
        let plain = round % 2 == 0;
        let cas = if plain { 0 } else { shape(round).cas };
        let ops = draw(&mut rng(round), &Shape { processes: 3, doubtful: 0, cas, ..shape(round) });
        for model in [Model::CausalMemory, Model::CausalConvergence, Model::Causal, Model::Pram] {
            let found = checked(&ops, model);
            let explained =
                found.anomaly.as_ref().is_some_and(|anomaly| anomaly.checker == "consistency");
            if found.valid != Valid::False || !explained {
                continue;
            }
            let part = named(&ops, &found);
            assert!(!oracle::holds(&part, model), "{model}: {found:?}{}", show(&ops));
            for op in part.iter().filter(|_| plain) {
                let fewer = without(&part, op);
                assert!(oracle::holds(&fewer, model), "{model}: {found:?}{}", show(&part));
            }
            let why = found.why.unwrap_or_default();
            assert!(why.contains("A: client "), "{model}: {why}{}", show(&part));
            sizes[part.len()] += 1;
        }
    }
    assert!(sizes[2..=4].iter().all(|count| *count > 50) && sizes[5] > 0, "{sizes:?}");
}

/// Returns the verdict on each model and guarantee, checked separately.
fn verdicts(ops: &[Op]) -> BTreeMap<String, Valid> {
    let models = models().map(|model| (model.name().to_owned(), checked(ops, model).valid));
    models.chain(session::check(&record(ops), &Options::default()).models).collect()
}

/// Returns the pairs of a model and the next weaker one.
fn edges() -> Vec<(&'static str, &'static str)> {
    let pairs = |strong: Model| strong.next().map(move |weak| (strong.name(), weak.name()));
    Family::Registers.models().flat_map(pairs).collect()
}

#[test]
fn implied_models_hold_wherever_a_model_holds() {
    let edges = edges();
    // For each edge: how often both models hold, only the weaker one, and neither.
    let mut met = vec![[0_u32; 3]; edges.len()];
    for round in 0..3_000 {
        let size = [8, 12, 25][(round % 3) as usize];
        let shape = Shape { ops: size, doubtful: 15, cas: 0, wild: 40, ..shape(round) };
        let ops = draw(&mut rng(round), &shape);
        let verdicts = verdicts(&ops);
        for ((strong, weak), met) in edges.iter().zip(&mut met) {
            // Values that nobody wrote violate all models, but leave the guarantees undecided.
            let holds = [*strong, *weak].map(|name| verdicts.get(name) == Some(&Valid::True));
            assert!(!holds[0] || holds[1], "round {round}: {strong} but not {weak}{}", show(&ops));
            met[2 - usize::from(holds[0]) - usize::from(holds[1])] += 1;
        }
    }
    for (edge, met) in edges.iter().zip(met) {
        assert!(met.iter().all(|count| *count > 0), "{edge:?}: {met:?}");
    }
}

/// Counts violations by their definitions, in histories without unknown outcomes.
///
/// For the causal model, these are the reads of values that were overwritten in their causal
/// past. For causal convergence, they are the keys whose required orders are cyclic. If the
/// causal order itself is cyclic, the reads on its cycles count, or their keys.
fn counted(ops: &[Op], model: Model) -> usize {
    let count = ops.len();
    let initial = count;
    let mut causal = vec![vec![false; count + 1]; count + 1];
    let source = |reader: usize| -> Option<usize> {
        let seen = ops[reader].read?;
        let wrote = |at: &usize| ops[*at].key == ops[reader].key && ops[*at].write == Some(seen);
        if seen == 0 { Some(initial) } else { (0..count).find(wrote) }
    };
    for b in 0..count {
        causal[initial][b] = true;
        for a in 0..b {
            causal[a][b] = ops[a].process == ops[b].process;
        }
        if let Some(writer) = source(b) {
            causal[writer][b] = true;
        }
    }
    oracle::close(&mut causal);
    let readers = 0..count;
    let circular = readers.clone().filter(|r| source(*r).is_some_and(|w| causal[*r][w]));
    let circular: Vec<usize> = circular.collect();
    if !circular.is_empty() {
        return match model {
            Model::Causal => circular.len(),
            _ => circular.iter().map(|r| ops[*r].key).collect::<BTreeSet<_>>().len(),
        };
    }
    let mut demands = Vec::new();
    for reader in readers {
        let Some(seen) = source(reader) else { continue };
        let others = (0..count).filter(|w| ops[*w].write.is_some() && *w != seen);
        let visible = others.filter(|w| ops[*w].key == ops[reader].key && causal[*w][reader]);
        demands.extend(visible.map(|other| (other, seen, reader)));
    }
    if model == Model::Causal {
        let broken = demands.iter().filter(|(from, to, _)| causal[*to][*from]);
        return broken.map(|(.., reader)| *reader).collect::<BTreeSet<_>>().len();
    }
    let mut before = causal.clone();
    for (from, to, _) in &demands {
        before[*from][*to] = true;
    }
    oracle::close(&mut before);
    let circling = demands.iter().filter(|(from, to, _)| before[*to][*from] && !causal[*from][*to]);
    circling.map(|(from, ..)| ops[*from].key).collect::<BTreeSet<_>>().len()
}

#[test]
fn violations_are_counted_as_they_are_defined() {
    let mut sizes = [[0_u32; 8]; 2];
    for round in 0..6_000 {
        let shape = Shape { ops: 12, processes: 3, keys: 3, doubtful: 0, ..shape(round) };
        let ops = draw(&mut rng(round), &shape);
        for (at, model) in [Model::Causal, Model::CausalConvergence].into_iter().enumerate() {
            let found = checked(&ops, model);
            let explained = found.anomaly.as_ref().is_some_and(|a| a.checker == "consistency");
            if found.valid == Valid::False && explained {
                let expected = counted(&ops, model);
                assert_eq!(found.violations, expected as u64, "{model}: {}", show(&ops));
                sizes[at][expected] += 1;
            }
        }
    }
    assert!(sizes.iter().all(|sizes| sizes[1..=3].iter().all(|count| *count > 10)), "{sizes:?}");
}

#[test]
fn sequential_violations_count_the_keys_of_parts_without_an_order() {
    let crossed = |x: i64, y: i64, process: u64| {
        // Each process writes one key, and then does not see the other's write.
        let own = process + 1;
        [
            (process, false, x, 10 * x + 1),
            (process, true, y, 0),
            (own, false, y, 10 * y + 2),
            (own, true, x, 0),
        ]
    };
    let one = written(&crossed(0, 1, 0));
    let two = written(&[crossed(0, 1, 0), crossed(2, 3, 2)].concat());
    // Of two parts that share a key, only one counts.
    let shared = written(&[crossed(0, 1, 0), crossed(1, 2, 2)].concat());
    for (ops, keys) in [(one, 2), (two, 4), (shared, 2)] {
        let found = checked(&ops, Model::Sequential);
        assert_eq!((found.valid, found.violations), (Valid::False, keys), "{found:?}");
        assert_eq!(unit(found.model), "key");
    }
}

/// Returns the operations `(process, read, key, value)`. None overlap, so only the processes
/// determine their order.
fn written(steps: &[(u64, bool, i64, i64)]) -> Vec<Op> {
    steps
        .iter()
        .enumerate()
        .map(|(at, (process, reads, key, value))| Op {
            process: *process,
            key: *key,
            read: reads.then_some(*value),
            write: (!reads).then_some(*value),
            outcome: quorate_checkers::history::EventType::Ok,
            begin: 10 * at as u64,
            end: 10 * at as u64 + 5,
        })
        .collect()
}

/// The histories in figure 3 of Bouajjani et al. (POPL 2017), which distinguish the models.
#[test]
fn the_models_differ_where_the_paper_says() {
    use Model::{Causal, CausalConvergence, CausalMemory, Pram, Sequential};

    const W: bool = false;
    const R: bool = true;
    const X: i64 = 0;
    const Y: i64 = 1;
    const Z: i64 = 2;
    let cases: [(&str, Vec<Op>, &[Model]); 5] = [
        (
            "memory, no convergence",
            written(&[(0, W, X, 1), (1, W, X, 2), (0, R, X, 2), (1, R, X, 1)]),
            &[CausalMemory, Causal, Pram],
        ),
        (
            "convergence, no memory",
            written(&[
                (0, W, Z, 1),
                (0, W, X, 2),
                (0, W, Y, 3),
                (1, W, X, 4),
                (1, R, Z, 0),
                (1, R, Y, 3),
                (1, R, X, 4),
            ]),
            &[CausalConvergence, Causal],
        ),
        (
            "causal, and no more",
            written(&[(0, W, X, 1), (1, W, X, 2), (1, R, X, 1), (1, R, X, 2)]),
            &[Causal],
        ),
        (
            "all but sequential",
            written(&[(0, W, X, 1), (0, R, Y, 0), (1, W, Y, 2), (1, R, X, 0)]),
            &[CausalMemory, CausalConvergence, Causal, Pram],
        ),
        (
            "PRAM, not causal",
            written(&[
                (0, W, X, 1),
                (0, W, X, 2),
                (1, R, X, 2),
                (1, W, Y, 3),
                (2, R, Y, 3),
                (2, R, X, 1),
            ]),
            &[Pram],
        ),
    ];
    for (name, ops, holding) in cases {
        for model in [Sequential, CausalMemory, CausalConvergence, Causal, Pram] {
            let expected = if holding.contains(&model) { Valid::True } else { Valid::False };
            let found = checked(&ops, model);
            assert_eq!(found.valid, expected, "{name}, {model}: {found:?}");
        }
    }
}

#[test]
fn linearizable_histories_with_repeated_values_satisfy_all_models() {
    let steps = [(0, false, 0, 1), (0, false, 0, 2), (2, false, 0, 1), (1, true, 0, 1)];
    for model in models().filter(|model| *model != Model::Linearizable) {
        let found = checked(&written(&steps), model);
        assert_eq!(found.valid, Valid::True, "{found:?}");
    }
    let stale = [&steps[..], &[(1, true, 0, 2)]].concat();
    assert_eq!(checked(&written(&stale), Model::Causal).implied_by, Some(Model::Sequential));
    // Two clients miss each other's writes, which no sequential order allows.
    let missed = [(3, false, 1, 1), (3, true, 2, 0), (4, false, 2, 1), (4, true, 1, 0)];
    let found = checked(&written(&[&stale[..], &missed].concat()), Model::Causal);
    assert_eq!((found.valid, found.implied_by), (Valid::True, None), "{found:?}");
}

#[test]
fn impossible_reads_are_counted_in_the_right_unit() {
    let unwritten = written(&[(0, true, 0, 7), (0, true, 0, 7)]);
    assert_eq!(checked(&unwritten, Model::Causal).violations, 2);
    assert_eq!(checked(&unwritten, Model::Pram).violations, 0);
    let early = written(&[(0, true, 0, 1), (0, false, 0, 1), (0, true, 1, 2), (0, false, 1, 2)]);
    let report = session::check(&record(&early), &Options::default());
    assert_eq!(report.figures.violating_keys[&Model::WritesFollowReads], 2);
}

#[test]
fn evidence_omits_the_middle_of_a_long_session() {
    let mut steps = vec![(0, false, 0, 1)];
    steps.extend((2..500).map(|value| (0, false, 1, value)));
    steps.push((0, true, 0, 0));
    let ops = written(&steps);
    for model in [Model::Causal, Model::CausalConvergence, Model::CausalMemory, Model::Pram] {
        assert_eq!(named(&ops, &checked(&ops, model)).len(), 2, "{model}");
    }
}
