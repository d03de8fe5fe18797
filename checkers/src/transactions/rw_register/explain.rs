//! Explains why one transaction precedes another, by the values and the rule that show it.

use super::Registers;
use crate::grouped::with_key;
use crate::transactions::access::Accesses;
use crate::transactions::graph::DependencyKind;
use crate::transactions::reason::{A, B, Reason};
use crate::transactions::stop::Stop;
use crate::transactions::table::{Action, KeyId, MicroOp, Table, TxnId, ValueId};
use std::collections::BTreeMap;

/// The number of pairs of micro-operations that are tried even after the time limit.
const PAIRS_MIN: usize = 256;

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
    let mut by_key: Vec<(KeyId, usize)> = second.iter().map(|op| op.key).zip(0..).collect();
    // Ambiguous keys show no dependency.
    by_key.retain(|(key, _)| !registers.findings.ambiguous.contains(key));
    by_key.sort_unstable();
    let pairs_of = |at: usize| with_key(&by_key, &first[at].key).iter().map(move |it| (at, it.1));
    let pairs = (0..first.len()).flat_map(pairs_of).enumerate();
    pairs.take_while(|(at, _)| *at < PAIRS_MIN || !stop.now()).find_map(|(_, ops)| {
        let (key, actions) = (first[ops.0].key, (first[ops.0].action, second[ops.1].action));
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
    let Registers { rules, intervals, accesses, committed, positions, .. } = registers;
    // For each committed transaction, the version that it found and the one that it left.
    let runs = Accesses::runs(accesses.of_key(key)).filter(|run| committed.contains(run[0].txn));
    let visits: Vec<_> = runs.map(|run| (run[0].txn, Accesses::found_and_left(run))).collect();
    let rank = |value: ValueId| {
        let left = visits.iter().find(|(_, visit)| visit.1 == Some(value))?;
        positions.get(left.0 as usize)?.as_ref()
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
    let saw = |value: ValueId| {
        let with = visits.iter().filter(move |(_, it)| [it.0, it.1].contains(&Some(value)));
        with.map(|(txn, _)| *txn)
    };
    if rules.sequential {
        let session = |txn: u32| table.txn(TxnId(txn)).session;
        let mut earliest = BTreeMap::<_, u32>::new();
        for txn in saw(u) {
            earliest.entry(session(txn)).or_insert(txn);
        }
        let is_later = |txn: &u32| earliest.get(&session(*txn)).is_some_and(|first| first < txn);
        if let Some(txn) = saw(v).find(is_later) {
            return Some(format!("client {} saw them in this order", table.process(session(txn))));
        }
    }
    let first = saw(u).min_by_key(|txn| intervals.end[*txn as usize])?;
    let last = saw(v).max_by_key(|txn| intervals.begin[*txn as usize])?;
    (rules.linearizable && intervals.precedes(first, last)).then(|| {
        let (first, last) = (table.describe(first), table.describe(last));
        format!("{first} saw the first and ended before {last}, which saw the second, began")
    })
}
