//! Explains why one transaction precedes another, by the elements that show it.

use super::Lists;
use super::open::order_of;
use crate::FxSet;
use crate::transactions::graph::DependencyKind::{self, Rw, Wr, Ww};
use crate::transactions::reason::{A, B, Reason};
use crate::transactions::table::{Action, KeyId, Table, TxnId, ValueId};

/// Returns the evidence for a data dependency from `a` to `b`. If there is more than one, it
/// chooses the pair that is closest in the version order. It sorts the micro-operations of `b`,
/// because two bulk appends have too many pairs to try.
pub(in crate::transactions) fn explain(
    table: &Table,
    lists: &Lists,
    a: u32,
    b: u32,
    why: DependencyKind,
) -> Option<Reason> {
    let ops = |txn: u32| {
        let all = table.ops(TxnId(txn)).iter().copied().enumerate();
        all.filter(move |(_, op)| !lists.findings.ambiguous.contains(&op.key))
    };
    let own: FxSet<_> = table.writes(TxnId(if why == Wr { b } else { a })).collect();
    // The elements of a read without the reader's own appends at the end.
    let by_others = |key: KeyId, read: Action| {
        let elements = table.list_read(read)?;
        let count = elements.iter().rev().take_while(|it| own.contains(&(key, **it))).count();
        Some(&elements[..elements.len() - count])
    };
    // A `wr` dependency needs the same element, even one without a place, so it sorts by number.
    let rank = |key: KeyId, it: ValueId| {
        if why == Wr { it.0 as usize } else { place(table, lists, key, it) }
    };
    let targets = ops(b).filter_map(|(at, op)| {
        let element = match (why, op.action) {
            (Ww | Rw, Action::Append(element)) => element,
            (Wr, read) => *by_others(op.key, read)?.last()?,
            _ => return None,
        };
        Some((op.key, rank(op.key, element), at, element))
    });
    let mut targets: Vec<(KeyId, usize, usize, ValueId)> = targets.collect();
    targets.sort_unstable();
    let pairs = ops(a).filter_map(|(i, op)| {
        let (least, before) = match (why, op.action) {
            (Ww, Action::Append(element)) => (rank(op.key, element) + 1, Some(element)),
            (Wr, Action::Append(element)) => (rank(op.key, element), Some(element)),
            (Rw, read) => {
                let order = order_of(table, lists, op.key);
                let seen = by_others(op.key, read).filter(|seen| order.starts_with(seen))?;
                (seen.len(), seen.last().copied())
            }
            _ => return None,
        };
        let next = targets.partition_point(|it| (it.0, it.1) < (op.key, least));
        let &(key, found, j, element) = targets.get(next).filter(|it| it.0 == op.key)?;
        (why != Wr || found == least).then_some((found - least, (i, j), key, before, element))
    });
    let (_, ops, key, before, element) = pairs.min()?;
    let is_unread = why == Ww && rank(key, element) == order_of(table, lists, key).len();
    let unread = if is_unread { ", which nobody else read," } else { "" };
    let append = format!("{} to {}", table.value_text(element), table.key_text(key));
    let text = match why {
        Ww => format!(
            "{B} appended {append}{unread} after {A} appended {}",
            table.value_text(before?)
        ),
        Wr => format!("{B} read {A}'s append of {append}"),
        _ => format!("{A} did not see {B}'s append of {append}"),
    };
    let before = before.map_or_default(|it| table.value_json(it));
    let after = (why != Wr).then(|| table.value_json(element));
    Some(Reason { key, ops, before, after, is_unread, text })
}

/// Returns the first place of an element in its list. One that no read shows comes last.
fn place(table: &Table, lists: &Lists, key: KeyId, element: ValueId) -> usize {
    let (order, mut places) = (order_of(table, lists, key), lists.places.borrow_mut());
    let index = || order.iter().copied().zip(0..order.len()).rev().collect();
    places.entry(key).or_insert_with(index).get(&element).copied().unwrap_or(order.len())
}
