//! Reduces a history to a small part that still fails a given test.
//!
//! Operations are removed by delta debugging ([`ddmin`](mod@crate::ddmin)). For linearizability,
//! [`linearizable::minimize`](crate::linearizable::minimize) does better, because it knows which
//! operations can be removed together.

use crate::ddmin::ddmin;
use crate::final_phase::is_phase;
use crate::history::{History, OpIndex};
use crate::linearizable::original;
use std::collections::BTreeSet;

/// Operations, by their positions in the history.
type Positions = BTreeSet<usize>;

/// The maximum number of calls of `fails`.
const CALLS_MAX: usize = 2000;

/// Returns a part of `history` for which `fails` is true and from which no operation can be
/// removed; the whole history if no part fails. Ends early after `CALLS_MAX` calls of `fails`, or
/// when `stop` returns true. The operations of the events in `evidence` are tried first.
/// Events keep their index as the field `original-index`.
pub fn reduce(
    history: &History,
    evidence: &[OpIndex],
    stop: impl Fn() -> bool,
    mut fails: impl FnMut(&History) -> bool,
) -> History {
    let marked = original(history);
    let part = |kept: &Positions| marked.part(|op| kept.contains(&op.position), is_phase);
    let mut calls = 0..CALLS_MAX;
    let mut best: Positions = (0..history.operations().len()).collect();
    let named = evidence.iter().filter_map(|index| Some(history.op_at(*index)?.position));
    let mut attempt = |best: &mut Positions, kept: &[usize]| -> Result<bool, ()> {
        calls.next().filter(|_| !stop()).ok_or(())?;
        let kept: Positions = kept.iter().copied().collect();
        let is_failing = fails(&part(&kept));
        if is_failing {
            *best = kept;
        }
        Ok(is_failing)
    };
    // An error only means that the budget is used up; the best part so far still fails.
    let _ = attempt(&mut best, &named.collect::<Vec<_>>());
    let kept = best.iter().copied().collect();
    let _ = ddmin(&mut best, kept, &mut attempt);
    if best.len() < history.operations().len() { part(&best) } else { marked }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::history_of;

    #[test]
    fn keeps_exactly_the_operations_that_fail_together() {
        let write = |n: u8| ["invoke", "ok"].map(|kind| format!("{n} {kind} write - {n}"));
        let history = history_of((0..40).flat_map(write));
        let has =
            |part: &History, value: i64| part.ops().any(|op| op.input().as_int() == Some(value));
        for evidence in [vec![], vec![OpIndex(6), OpIndex(60)], vec![OpIndex(2)]] {
            let small = reduce(&history, &evidence, || false, |part| has(part, 3) && has(part, 30));
            let values: Vec<_> = small.ops().map(|op| op.input().as_int()).collect();
            assert_eq!(values, [Some(3), Some(30)], "from {evidence:?}");
        }
        let whole = reduce(&history, &[], || false, |_| false);
        assert_eq!(whole.operations().len(), 40);
        assert_eq!(reduce(&history, &[], || true, |_| true).operations().len(), 40);
    }
}
