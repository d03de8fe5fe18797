//! Explains why one transaction precedes another, by the elements that show it.

use super::Lists;
use super::open::{by_others, order_of};
use crate::transactions::graph::DependencyKind;
use crate::transactions::step::Step;
use crate::transactions::table::{Action, KeyId, Table, TxnId, ValueId};

/// Returns the evidence for a data dependency from `a` to `b`. If there is more than one, it
/// chooses the pair that is closest in the version order.
pub(in crate::transactions) fn explain(
    table: &Table,
    lists: &Lists,
    a: u32,
    b: u32,
    why: DependencyKind,
) -> Option<Step> {
    let (first, second) = (table.ops(TxnId(a)), table.ops(TxnId(b)));
    let mut best: Option<(usize, Step)> = None;
    for (i, from) in first.iter().enumerate() {
        for (j, to) in second.iter().enumerate().filter(|(_, to)| to.key == from.key) {
            let found = match why {
                DependencyKind::Ww => ww(table, lists, from.key, from.action, to.action),
                DependencyKind::Wr => wr(table, from.key, from.action, (b, to.action)),
                DependencyKind::Rw => rw(table, lists, from.key, (a, from.action), to.action),
                _ => None,
            };
            if let Some((distance, step)) = found
                && best.as_ref().is_none_or(|(least, _)| distance < *least)
            {
                best = Some((distance, step.at(i, j)));
            }
        }
    }
    best.map(|(_, step)| step)
}

/// The distance in the version order, and the step.
type RankedStep = (usize, Step);

fn ww(table: &Table, lists: &Lists, key: KeyId, from: Action, to: Action) -> Option<RankedStep> {
    let (Action::Append(before), Action::Append(after)) = (from, to) else { return None };
    let order = order_of(table, lists, key);
    let place = |element| order.iter().position(|other| *other == element);
    let low = place(before)?;
    let high = place(after).unwrap_or(order.len());
    if low >= high {
        return None;
    }
    let (b, a, key_text) = (table.value_text(before), table.value_text(after), table.key_text(key));
    let why = if high == order.len() {
        format!("appended {a} to {key_text}, which no read shows yet, after {{a}} appended {b}")
    } else {
        format!("appended {a} to {key_text} after {{a}} appended {b}")
    };
    Some((
        high - low,
        Step::of(DependencyKind::Ww, key, format!("{{b}} {why}"))
            .values(Some(table.value_json(before)), Some(table.value_json(after))),
    ))
}

fn wr(table: &Table, key: KeyId, from: Action, (reader, to): (u32, Action)) -> Option<RankedStep> {
    let (Action::Append(element), Action::ReadList(list)) = (from, to) else { return None };
    if by_others(table, reader, key, list).last() != Some(&element) {
        return None;
    }
    let text = format!(
        "{{b}} read {{a}}'s append of {} to {}",
        table.value_text(element),
        table.key_text(key)
    );
    Some((1, Step::of(DependencyKind::Wr, key, text).values(Some(table.value_json(element)), None)))
}

fn rw(
    table: &Table,
    lists: &Lists,
    key: KeyId,
    (reader, from): (u32, Action),
    to: Action,
) -> Option<RankedStep> {
    let Action::Append(after) = to else { return None };
    let seen: &[ValueId] = match from {
        Action::ReadList(list) => by_others(table, reader, key, list),
        Action::Read(ValueId::NIL) => &[],
        _ => return None,
    };
    let order = order_of(table, lists, key);
    if !order.starts_with(seen) {
        return None;
    }
    let place = order.iter().position(|other| *other == after).unwrap_or(order.len());
    if place < seen.len() {
        return None;
    }
    let text = format!(
        "{{a}} did not see {{b}}'s append of {} to {}",
        table.value_text(after),
        table.key_text(key)
    );
    let before = seen.last().map_or(serde_json::Value::Null, |last| table.value_json(*last));
    Some((
        place - seen.len() + 1,
        Step::of(DependencyKind::Rw, key, text).values(Some(before), Some(table.value_json(after))),
    ))
}
