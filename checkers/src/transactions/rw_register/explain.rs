//! Explains why one transaction precedes another, by the values and the rule that show it.

use super::Registers;
use crate::transactions::access::Accesses;
use crate::transactions::graph::DependencyKind;
use crate::transactions::reason::{A, B, Reason, pairs};
use crate::transactions::stop::Stop;
use crate::transactions::table::{Action, KeyId, MicroOp, Table, TxnId, ValueId};
use std::collections::BTreeSet;

/// Returns the evidence for a data dependency from `a` to `b`.
pub(in crate::transactions) fn explain(
    table: &Table,
    registers: &Registers,
    a: u32,
    b: u32,
    why: DependencyKind,
    stop: &Stop<'_>,
) -> Option<Reason> {
    let (first, second) = (table.ops(TxnId(a)), table.ops(TxnId(b)));
    pairs(table, &registers.findings, (a, b), stop).find_map(|(key, ops, actions)| {
        let (name, text) = (|| table.key_text(key), |value| table.value_text(value));
        let (did, u, v) = match (why, actions) {
            (DependencyKind::Wr, (Action::Write(u), Action::Read(v))) if u == v => {
                let text = format!("{B} read {} from {}, which {A} wrote", text(u), name());
                let before = table.value_json(u);
                return Some(Reason { key, ops, before, after: None, is_unread: false, text });
            }
            (DependencyKind::Ww, (Action::Write(u), Action::Write(v))) if is_last(first, ops.0) => {
                ("wrote", u, v)
            }
            (DependencyKind::Rw, (Action::Read(u), Action::Write(v))) if is_first(first, ops.0) => {
                ("read", u, v)
            }
            _ => return None,
        };
        let rule = is_last(second, ops.1).then(|| rule(table, registers, key, u, v))??;
        let (name, old, new) = (name(), text(u), text(v));
        let text = format!("{A} {did} {name} = {old}, which {B} replaced by {new}: {rule}");
        let (before, after) = (table.value_json(u), Some(table.value_json(v)));
        Some(Reason { key, ops, before, after, is_unread: false, text })
    })
}

/// Returns whether this is the first micro-operation on its key.
fn is_first(ops: &[MicroOp], at: usize) -> bool {
    ops[..at].iter().all(|op| op.key != ops[at].key)
}

/// Returns whether no later micro-operation writes the key.
fn is_last(ops: &[MicroOp], at: usize) -> bool {
    let writes = |op: &&MicroOp| op.key == ops[at].key && matches!(op.action, Action::Write(_));
    ops[at + 1..].iter().find(writes).is_none()
}

/// Returns the rule by which `u` precedes `v`, in words.
fn rule(
    table: &Table,
    registers: &Registers,
    key: KeyId,
    u: ValueId,
    v: ValueId,
) -> Option<String> {
    if u == v {
        return None;
    }
    if u == ValueId::NIL {
        return Some("the initial version comes first".into());
    }
    let rules = registers.rules;
    let visits = visits(registers, key);
    let rank = |value: ValueId| {
        let left = visits.iter().find(|(_, visit)| visit.1 == Some(value))?;
        registers.positions.get(left.0 as usize)?.as_ref()
    };
    if let (Some(first), Some(second)) = (rank(u), rank(v))
        && first < second
    {
        return Some(format!(
            "their writers have positions {first} and {second} in the given order"
        ));
    }
    if rules.reads_before_writes
        && let Some(both) = visits.iter().find(|(_, visit)| visit == &(Some(u), Some(v)))
    {
        return Some(format!("{} read the first and wrote the second", table.describe(both.0)));
    }
    if rules.sequential
        && let Some(process) = in_session(table, &visits, u, v)
    {
        return Some(format!("client {process} saw them in this order"));
    }
    if rules.linearizable { in_time(table, registers, &visits, u, v) } else { None }
}

type FoundAndLeft = (Option<ValueId>, Option<ValueId>);

/// Returns for each committed transaction the version of a key that it found, and the one that it
/// left.
fn visits(registers: &Registers, key: KeyId) -> Vec<(u32, FoundAndLeft)> {
    let runs = Accesses::runs(registers.accesses.of_key(key));
    let counting = runs.filter(|run| registers.committed.contains(run[0].txn));
    let visits = counting.map(|run| (run[0].txn, Accesses::found_and_left(run)));
    visits.filter(|(_, versions)| *versions != (None, None)).collect()
}

fn holds(versions: &FoundAndLeft, value: ValueId) -> bool {
    versions.0 == Some(value) || versions.1 == Some(value)
}

fn in_session(
    table: &Table,
    visits: &[(u32, FoundAndLeft)],
    u: ValueId,
    v: ValueId,
) -> Option<u64> {
    let mut saw_first = BTreeSet::new();
    visits.iter().find_map(|(txn, versions)| {
        let session = table.txns()[*txn as usize].session;
        let saw_both = holds(versions, v) && saw_first.contains(&session);
        saw_first.extend(holds(versions, u).then_some(session));
        saw_both.then(|| table.process(session))
    })
}

fn in_time(
    table: &Table,
    registers: &Registers,
    visits: &[(u32, FoundAndLeft)],
    u: ValueId,
    v: ValueId,
) -> Option<String> {
    let intervals = &registers.intervals;
    let with = |value: ValueId| {
        visits.iter().filter(move |(_, versions)| holds(versions, value)).map(|(txn, _)| *txn)
    };
    let first = with(u).min_by_key(|txn| intervals.end[*txn as usize])?;
    let last = with(v).max_by_key(|txn| intervals.begin[*txn as usize])?;
    intervals.precedes(first, last).then(|| {
        format!(
            "{} saw the first and ended before {}, which saw the second, began",
            table.describe(first),
            table.describe(last)
        )
    })
}
