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
        let (least, most, differs) = seen.entry(op.f()).or_insert((result, result, [false; 3]));
        (*least, *most) = (result.min(*least), result.max(*most));
        let amount = op.input().as_int().unwrap_or(1);
        let found = [result != amount, Some(result) != amount.checked_neg()];
        *differs = [differs[0] | found[0], differs[1] | found[1], differs[2] | found[0] & found[1]];
    }
    let meaning = |results: (i64, i64, [bool; 3])| match results {
        (_, _, [false, ..] | [_, false, _]) => Returns::Amounts,
        (least, most, _) if least == most => Returns::Constant,
        (0, 1, _) | (_, _, [.., false]) => Returns::Bits,
        _ => Returns::Sums,
    };
    seen.into_iter().map(|(f, results)| (f.clone(), meaning(results))).collect()
}
