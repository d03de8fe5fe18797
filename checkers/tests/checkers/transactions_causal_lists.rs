//! Compares the check of transactions on lists for causal consistency with its definition.

use crate::transactions_support::notation::history;
use quorate_checkers::transactions::check_causal_lists;
use quorate_checkers::verdict::Valid;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, BTreeSet};

/// An element: the number of its transaction, and of its step in it.
type Element = (usize, usize);

/// A step on the list `key`: a read with its result, or else the append of its own element.
struct Step {
    key: usize,
    read: Option<Vec<Element>>,
}

struct Txn {
    session: usize,
    steps: Vec<Step>,
}

/// Returns the appends to `key` by the transactions in `past`, and by the steps before `step`.
fn appends(txns: &[Txn], past: &BTreeSet<usize>, key: usize, step: Element) -> Vec<Element> {
    let all = past.iter().flat_map(|txn| (0..txns[*txn].steps.len()).map(|at| (*txn, at)));
    let all = all.chain((0..step.1).map(|at| (step.0, at)));
    let fits = |step: &Step| step.key == key && step.read.is_none();
    all.filter(|(txn, at)| fits(&txns[*txn].steps[*at])).collect()
}

/// Draws transactions that see some earlier ones. A few reads lack an element or are shuffled.
fn draw(rng: &mut ChaCha8Rng) -> Vec<Txn> {
    let (mut txns, mut pasts) = (Vec::<Txn>::new(), Vec::<BTreeSet<usize>>::new());
    for number in 0..rng.random_range(2..8) {
        let session = rng.random_range(0..4);
        let seen = (0..number).filter(|it| txns[*it].session == session || rng.random_bool(0.4));
        let past: BTreeSet<_> = seen.flat_map(|it| pasts[it].iter().copied().chain([it])).collect();
        txns.push(Txn { session, steps: Vec::new() });
        let mut was_read = BTreeSet::new();
        for at in 0..rng.random_range(1..4) {
            let key = rng.random_range(0..2);
            let read = (rng.random_bool(0.5) && was_read.insert(key)).then(|| {
                let mut list = appends(&txns, &past, key, (number, at));
                match rng.random_range(0..10) {
                    0..3 => list.shuffle(rng),
                    3 if !list.is_empty() => _ = list.remove(rng.random_range(0..list.len())),
                    _ => {}
                }
                list
            });
            txns[number].steps.push(Step { key, read });
        }
        pasts.push(past);
    }
    txns
}

/// The definition: each read returns the appends in its causal past, in an order that respects it.
fn is_causal(txns: &[Txn]) -> bool {
    let mut pasts: Vec<BTreeSet<usize>> = Vec::new();
    for (number, txn) in txns.iter().enumerate() {
        let own = (0..number).filter(|it| txns[*it].session == txn.session);
        let read = txn.steps.iter().filter_map(|step| step.read.as_ref()).flatten();
        let direct = own.chain(read.map(|(writer, _)| *writer).filter(|it| *it != number));
        pasts.push(direct.flat_map(|it| pasts[it].iter().copied().chain([it])).collect());
    }
    let precedes = |a: &Element, b: &Element| pasts[b.0].contains(&a.0) || a.0 == b.0 && a.1 < b.1;
    txns.iter().enumerate().all(|(number, txn)| {
        txn.steps.iter().enumerate().all(|(at, Step { key, read })| {
            let Some(list) = read else { return true };
            let expected = appends(txns, &pasts[number], *key, (number, at));
            BTreeSet::from_iter(list) == BTreeSet::from_iter(&expected)
                && (0..list.len()).all(|at| !list[at..].iter().any(|it| precedes(it, &list[at])))
        })
    })
}

fn notation(txns: &[Txn]) -> String {
    let value = |(txn, at): Element| 10 * txn + at + 1;
    let line = |(number, txn): (usize, &Txn)| {
        let step = |(at, Step { key, read }): (usize, &Step)| match read {
            Some(list) => {
                format!(r#"["r",{key},{:?}]"#, list.iter().copied().map(value).collect::<Vec<_>>())
            }
            None => format!(r#"["append",{key},{}]"#, value((number, at))),
        };
        let steps: Vec<_> = txn.steps.iter().enumerate().map(step).collect();
        format!("{} ok {}", txn.session, steps.join(","))
    };
    txns.iter().enumerate().map(line).collect::<Vec<_>>().join("\n")
}

#[test]
fn lists_violate_causality_exactly_if_the_definition_says_so() {
    let mut counts = BTreeMap::new();
    for seed in 0..crate::rounds(5_000, 100_000) {
        let txns = draw(&mut ChaCha8Rng::seed_from_u64(seed));
        let text = notation(&txns);
        let found = check_causal_lists(&history(&text), &|| false).valid;
        assert_eq!(found != Valid::False, is_causal(&txns), "seed {seed}, {found:?}:\n{text}");
        *counts.entry(format!("{found:?}")).or_insert(0) += 1;
    }
    assert_eq!(counts.len(), 3, "each verdict must come up: {counts:?}");
}
