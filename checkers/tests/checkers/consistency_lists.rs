//! Compares causal consistency of lists, whose elements may repeat, with its definition.

use crate::linearizable_history::successive;
use quorate_checkers::consistency;
use quorate_checkers::linearizable::Options;
use quorate_checkers::models::Model;
use quorate_checkers::verdict::Valid;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;

/// An append of an element, or else a read of a list.
struct Op {
    process: usize,
    element: Option<u32>,
    list: Vec<u32>,
}

/// Checks the definition, given the appends that each operation has `seen`.
fn fits(ops: &[Op], seen: &[Vec<usize>]) -> bool {
    let all = || 0..ops.len();
    let is_cause = |a, b: usize| seen[b].contains(&a) || a < b && ops[a].process == ops[b].process;
    let causes = |b| all().filter(|a| is_cause(*a, b)).map(|a| 1 << a).sum();
    let mut past: Vec<u32> = all().map(causes).collect();
    for (via, b) in all().flat_map(|via| all().map(move |b| (via, b))) {
        past[b] |= past[via] * (past[b] >> via & 1);
    }
    let before = |a: usize, b: usize| past[b] >> a & 1 == 1;
    all().filter(|read| ops[*read].element.is_none()).all(|read| {
        let list = &seen[read];
        !before(read, read)
            && all().all(|a| ops[a].element.is_none() || !before(a, read) || list.contains(&a))
            && (0..list.len()).all(|at| list[at..].iter().all(|late| !before(*late, list[at])))
    })
}

/// Tries each append for each element of each read.
fn is_causal(ops: &[Op], seen: &mut [Vec<usize>]) -> bool {
    let Some(read) = (0..ops.len()).find(|at| seen[*at].len() < ops[*at].list.len()) else {
        return fits(ops, seen);
    };
    let element = Some(ops[read].list[seen[read].len()]);
    (0..ops.len()).filter(|at| ops[*at].element == element).any(|append| {
        let is_new = !seen[read].contains(&append);
        seen[read].push(append);
        let is_valid = is_new && is_causal(ops, seen);
        seen[read].pop();
        is_valid
    })
}

/// Returns random operations, and their notation.
fn draw(rng: &mut ChaCha8Rng) -> (Vec<Op>, String) {
    let (mut ops, mut lines, mut processes) = (Vec::<Op>::new(), Vec::new(), [0, 1, 2]);
    for at in 0..rng.random_range(3..8) {
        let client = rng.random_range(0..3);
        let (process, element) = (processes[client], rng.random_range(1..5));
        if at == 0 || rng.random_bool(0.5) {
            let crashes = rng.random_bool(0.3);
            processes[client] += 3 * usize::from(crashes);
            let result = if crashes { "?" } else { "null" };
            lines.push(format!("{process} append {element} {result}"));
            ops.push(Op { process, element: Some(element), list: Vec::new() });
        } else {
            let mut list: Vec<u32> = ops.iter().filter_map(|op| op.element).collect();
            list.retain(|_| rng.random_bool(0.75));
            list.extend(rng.random_bool(0.1).then_some(element));
            if rng.random_bool(0.2) {
                list.shuffle(rng);
            }
            lines.push(format!("{process} read null {}", serde_json::json!(list)));
            ops.push(Op { process, element: None, list });
        }
    }
    (ops, lines.join(";"))
}

#[test]
fn verdicts_on_causal_lists_agree_with_the_definition() {
    let mut counts = BTreeMap::new();
    for seed in 0..crate::rounds(10_000, 100_000) {
        let (ops, text) = draw(&mut ChaCha8Rng::seed_from_u64(seed));
        let found = consistency::check(&successive(&text), &[Model::Causal], Options::default());
        let is_valid = is_causal(&ops, &mut vec![Vec::new(); ops.len()]);
        assert_ne!(found.valid, if is_valid { Valid::False } else { Valid::True }, "{text}");
        *counts.entry(format!("{:?}", found.valid)).or_insert(0) += 1;
    }
    assert!(counts["Unknown"] * 4 < counts["True"].min(counts["False"]), "{counts:?}");
}
