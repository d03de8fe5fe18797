//! Decides what the numbers mean that the additions of a counter return.
//!
//! They may be sums, a status, or a copy of the amount. A few operations on one key fit all three,
//! so the meaning is decided once for each name of an operation, from all keys of the history.

use crate::history::History;
use crate::value::{Name, Value};
use std::collections::BTreeMap;

/// What the additions with one name return.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Returns {
    /// Their amounts.
    Amounts,
    /// Always the same number, which is probably a status.
    Constant,
    /// Both 0 and 1, or their amounts with both signs, which may be sums or a status.
    Bits,
    /// The sums after each addition, as `INCR` does, or those before it, as fetch-and-add does.
    Sums,
}

/// Returns what the additions of each name return, if they return integers.
pub(crate) fn returns(history: &History) -> BTreeMap<Name, Returns> {
    let mut seen = BTreeMap::new();
    for op in history.ops().filter(|op| op.verb() == "add") {
        let Some(result) = op.output().and_then(Value::as_int) else { continue };
        let (least, most, all) = seen.entry(op.f()).or_insert((result, result, [true; 3]));
        (*least, *most) = (result.min(*least), result.max(*most));
        let amount = op.input().as_int().unwrap_or(1);
        let (is_same, is_negated) = (result == amount, Some(result) == amount.checked_neg());
        // Whether all results are the amount, all are its negative, or all are one of the two.
        *all = [all[0] && is_same, all[1] && is_negated, all[2] && (is_same || is_negated)];
    }
    let meaning = |results: (i64, i64, [bool; 3])| match results {
        (_, _, [true, ..] | [_, true, _]) => Returns::Amounts,
        (least, most, _) if least == most => Returns::Constant,
        (0, 1, _) | (_, _, [.., true]) => Returns::Bits,
        _ => Returns::Sums,
    };
    seen.into_iter().map(|(f, results)| (f.clone(), meaning(results))).collect()
}
