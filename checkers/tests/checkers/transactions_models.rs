//! Compares the check of each model with its definition on small random histories.
//!
//! Transactions overlap, abort, crash, write values that nobody reads, and read rows by
//! predicate. The verdict must match the definition. It may be unknown only if two
//! interpretations of the definition differ.

use crate::transactions_support::phenomena::{self, LEVELS};
use crate::transactions_support::random::{Op, Row, Shape, Txn, World, draw};
use crate::transactions_support::visible::{MODELS, holds};
use quorate_checkers::models::Family;
use quorate_checkers::transactions::{IfOrderUnknown, Options, Outcome, Workload, check};
use quorate_checkers::verdict::{CheckerReport, Valid};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;

fn checked(world: &World, model: &str, steps: u64) -> CheckerReport {
    let options = Options {
        workload: Some(world.workload),
        models: vec![Family::Transactions.find(model).unwrap()],
        if_order_unknown: IfOrderUnknown::Search,
        deletes_always_write: true,
        steps,
        ..Options::default()
    };
    check(&world.history(), &options)
}

/// The number of times that each model got each verdict.
#[derive(Default)]
struct Counts(BTreeMap<&'static str, BTreeMap<Valid, u64>>);

impl Counts {
    /// Checks and counts a verdict. `strict` and `lax` are whether the model holds in its
    /// stricter and in its weaker interpretation.
    fn note(&mut self, model: &'static str, world: &World, strict: bool, lax: bool) {
        let report = checked(world, model, Options::default().steps);
        let right = match report.valid {
            Valid::True => strict,
            Valid::False => !lax,
            Valid::Unknown => strict != lax,
        };
        assert!(right, "{model} {strict} {lax}: {report:#?}\n{}", world.text());
        *self.0.entry(model).or_default().entry(report.valid).or_default() += 1;
    }

    fn check(&self, models: usize) {
        assert_eq!(self.0.len(), models);
        for (model, counts) in &self.0 {
            let of = |valid| counts.get(&valid).copied().unwrap_or(0);
            let all: u64 = counts.values().sum();
            assert!(
                of(Valid::True) > all / 10 && of(Valid::False) > all / 20,
                "{model}: {counts:?}"
            );
            assert!(of(Valid::Unknown) < all / 15, "{model}: {counts:?}");
        }
    }
}

fn random(seed: u64, workload: Workload, values: Option<i64>, txns: usize) -> World {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let txns = rng.random_range(2..=txns);
    draw(&mut rng, Shape { workload, txns, keys: 3, ops: 4, values })
}

/// Tests the models that are defined by visibility.
fn by_visibility(workload: Workload, values: Option<i64>) {
    let mut counts = Counts::default();
    for seed in 0..crate::rounds(1_500, 50_000) {
        let world = random(seed, workload, values, 5);
        for (model, axioms) in MODELS {
            let (strict, lax) = (holds(&world, axioms, true), holds(&world, axioms, false));
            counts.note(model, &world, strict, lax);
        }
    }
    counts.check(MODELS.len());
}

#[test]
fn lists() {
    by_visibility(Workload::Append, None);
}

#[test]
fn registers() {
    by_visibility(Workload::Register, None);
}

#[test]
fn registers_with_repeated_values() {
    by_visibility(Workload::Register, Some(3));
}

/// The value 1 becomes `null`. A last transaction on a key of its own shows that this is a value.
#[test]
fn registers_that_are_cleared() {
    let mut counts = Counts::default();
    for seed in 0..crate::rounds(1_500, 50_000) {
        let mut world = random(seed, Workload::Register, Some(4), 4);
        for op in world.txns.iter_mut().flat_map(|txn| &mut txn.ops) {
            match op {
                Op::Write(key, 1) => *op = Op::Delete(*key),
                Op::Read(_, row) => row.0.retain(|value| *value != 1),
                _ => {}
            }
        }
        let ops = vec![Op::Read(world.keys, Row::default()), Op::Delete(world.keys)];
        world.txns.push(Txn { process: 77, begin: 900, end: 901, outcome: Outcome::Ok, ops });
        world.keys += 1;
        for (model, axioms) in MODELS {
            let (strict, lax) = (holds(&world, axioms, true), holds(&world, axioms, false));
            counts.note(model, &world, strict, lax);
        }
        for (model, level) in LEVELS.into_iter().filter(|(model, _)| *model != "repeatable-read") {
            let Some(allows) = phenomena::allows(&world, level) else { continue };
            let wrong = if allows { Valid::False } else { Valid::True };
            let report = checked(&world, model, Options::default().steps);
            assert_ne!(report.valid, wrong, "{model}: {report:#?}\n{}", world.text());
        }
    }
    counts.check(MODELS.len());
}

/// Without any steps, the search for an order of versions gives up, as it may on long histories.
#[test]
fn fractured_reads_need_no_search() {
    let mut found: BTreeMap<&str, bool> = BTreeMap::new();
    for seed in 0..crate::rounds(1_500, 50_000) {
        let world = random(seed, Workload::Register, (seed % 4 == 0).then_some(3), 5);
        let view = || phenomena::allows(&world, LEVELS[1].1) == Some(true);
        let visible = MODELS.map(|(model, axioms)| (model, holds(&world, axioms, false)));
        for (model, is_allowed) in visible.into_iter().chain([(LEVELS[1].0, view())]) {
            let report = checked(&world, model, 0);
            assert!(report.valid != Valid::False || !is_allowed, "{model}\n{}", world.text());
            let is_fractured = report.anomalies.iter().any(|it| it.kind == "fractured-read");
            *found.entry(model).or_default() |= is_fractured;
        }
    }
    assert!(found["causal-cerone"] && found["consistent-view"], "{found:?}");
}

#[test]
fn rows() {
    by_visibility(Workload::ClosedPredicate, None);
}

#[test]
fn rows_with_repeated_values() {
    by_visibility(Workload::ClosedPredicate, Some(4));
}

/// Tests Adya's levels, which are defined by the cycles that they forbid.
#[test]
fn rows_by_phenomena() {
    let mut counts = Counts::default();
    for seed in 0..4 * crate::rounds(1_500, 50_000) {
        let values = (seed % 2 == 0).then_some(4);
        let world = random(seed, Workload::ClosedPredicate, values, 4);
        for (model, level) in LEVELS {
            let Some(lax) = phenomena::allows(&world, level) else { continue };
            let strict = match model {
                "repeatable-read" => {
                    phenomena::allows(&world, phenomena::is_repeatable) == Some(true)
                }
                _ => lax,
            };
            counts.note(model, &world, strict, lax);
        }
    }
    assert_eq!(counts.0.len(), LEVELS.len());
}
