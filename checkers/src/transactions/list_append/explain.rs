//! Explains why one transaction precedes another, by the elements that show it.

use super::Lists;
use super::open::order_of;
use crate::transactions::graph::DependencyKind;
use crate::transactions::reason::{A, B, Reason, pairs};
use crate::transactions::stop::Stop;
use crate::transactions::table::{Action, KeyId, Table, ValueId};

/// Returns the evidence for a data dependency from `a` to `b`. If there is more than one, it
/// chooses the pair that is closest in the version order.
pub(in crate::transactions) fn explain(
    table: &Table,
    lists: &Lists,
    a: u32,
    b: u32,
    why: DependencyKind,
    stop: &Stop<'_>,
) -> Option<Reason> {
    // The elements of a read without the reader's own appends at the end.
    let by_others = |reader: u32, key: KeyId, read: Action| {
        let accesses = lists.accesses.of_key(key);
        let later = &accesses[accesses.partition_point(|access| access.txn < reader)..];
        let is_own = |element: &&ValueId| {
            let mut own = later.iter().take_while(|access| access.txn == reader);
            own.any(|access| access.action == Action::Append(**element))
        };
        let elements = table.list_read(read)?;
        let own = elements.iter().rev().take_while(is_own).count();
        Some(&elements[..elements.len() - own])
    };
    let ranked = pairs(table, &lists.findings, (a, b), stop).filter_map(|(key, ops, actions)| {
        let order = order_of(table, lists, key);
        // An element that no read shows comes after all others.
        let place =
            |element| order.iter().position(|other| *other == element).unwrap_or(order.len());
        let is_unread = |element| place(element) == order.len();
        let append = |element| format!("{} to {}", table.value_text(element), table.key_text(key));
        let (distance, before, after, text) = match (why, actions) {
            (DependencyKind::Ww, (Action::Append(before), Action::Append(after))) => {
                let distance = place(after).checked_sub(place(before) + 1)?;
                let unread = if is_unread(after) { ", which nobody else read," } else { "" };
                let (later, earlier) = (append(after), table.value_text(before));
                let text = format!("{B} appended {later}{unread} after {A} appended {earlier}");
                (distance, Some(before), Some(after), text)
            }
            (DependencyKind::Wr, (Action::Append(element), read)) => {
                by_others(b, key, read)?.last().filter(|last| **last == element)?;
                let text = format!("{B} read {A}'s append of {}", append(element));
                (0, Some(element), None, text)
            }
            (DependencyKind::Rw, (read, Action::Append(after))) => {
                let seen = by_others(a, key, read).filter(|seen| order.starts_with(seen))?;
                let text = format!("{A} did not see {B}'s append of {}", append(after));
                (place(after).checked_sub(seen.len())?, seen.last().copied(), Some(after), text)
            }
            _ => return None,
        };
        let is_unread = why == DependencyKind::Ww && after.is_some_and(is_unread);
        let json = |element: Option<ValueId>| element.map(|element| table.value_json(element));
        let (before, after) = (json(before).unwrap_or_default(), json(after));
        Some((distance, Reason { key, ops, before, after, is_unread, text }))
    });
    ranked.min_by_key(|(distance, _)| *distance).map(|(_, reason)| reason)
}
