//! Decides whether a violation may be due to deletes that found no row.
//!
//! The inference takes every delete for a write. But in SQL, a delete that finds no row writes
//! nothing and conflicts with nothing: it only reads that the row is absent. A history does not
//! show which deletes these are. An anomaly can vanish only if one of its own transactions has
//! such a delete, so these are replaced by reads one by one, and the history is checked again.

use super::{Predicate, predicate_of};
use crate::transactions::table::{Action, KeyId, MicroOp, Outcome, Table, ValueId};
use crate::verdict::{Anomaly, CheckerReport, Valid};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of further checks. After that, the violation remains in doubt.
const CHECKS_MAX: usize = 16;

type Check<'a> = &'a dyn Fn(&Table) -> CheckerReport;

/// How often each value may have been written to each row.
type Writes = BTreeMap<(KeyId, ValueId), usize>;

/// The deletes that may have found no row, as positions in [`Table::all_ops`] with their outcomes,
/// by the event of their transaction.
type Deletes = BTreeMap<u32, Vec<(usize, Outcome)>>;

/// Returns the violations in `report` that depend on no such delete, or else all of them. Returns
/// `None` if they may vanish.
pub(in crate::transactions) fn despite_deletes(
    table: &Table,
    report: &CheckerReport,
    check: Check<'_>,
) -> Option<Vec<Anomaly>> {
    let (deletes, mut certain) = (deletes_in_doubt(table, report), report.anomalies.clone());
    certain.retain(|anomaly| within(table, &deletes, anomaly).is_empty());
    // Garbage may turn out to be an initial value, and then proves nothing.
    if certain.iter().any(|it| it.kind != "garbage-read") {
        return Some(certain);
    }
    let remains = !may_vanish(table, report, check, &BTreeSet::new(), &mut BTreeSet::new());
    remains.then(|| report.anomalies.clone())
}

/// Returns the positions of the deletes on which an anomaly may depend.
fn within(table: &Table, deletes: &Deletes, anomaly: &Anomaly) -> Vec<usize> {
    let own = anomaly.ops.iter().filter_map(|event| deletes.get(&event.0)).flatten();
    // An anomaly of one row depends on another only if that shows who has committed.
    let matters = |(at, outcome): &&(usize, Outcome)| {
        let (row, subject) = (table.all_ops()[*at].key, anomaly.evidence.subject.as_ref());
        *outcome != Outcome::Ok || subject.is_none_or(|it| it.0 == table.key_json(row))
    };
    own.filter(matters).map(|it| it.0).collect()
}

/// The deletes at the positions `reads` are reads already. No such set is `tried` twice.
fn may_vanish(
    table: &Table,
    report: &CheckerReport,
    check: Check<'_>,
    reads: &BTreeSet<usize>,
    tried: &mut BTreeSet<BTreeSet<usize>>,
) -> bool {
    if report.valid != Valid::False {
        return true;
    }
    let deletes = deletes_in_doubt(table, report);
    let all = report.anomalies.iter().map(|anomaly| within(table, &deletes, anomaly));
    let fewest = all.min_by_key(Vec::len).unwrap_or_default();
    fewest.into_iter().any(|at| {
        let reads = reads | &BTreeSet::from([at]);
        if !tried.insert(reads.clone()) {
            return false;
        } else if tried.len() > CHECKS_MAX {
            return true;
        }
        let changed = table.with_action(at, Action::Read(ValueId::NIL));
        may_vanish(&changed, &check(&changed), check, &reads, tried)
    })
}

/// Looks only at the transactions of anomalies, because each delete costs a pass over its own.
fn deletes_in_doubt(table: &Table, report: &CheckerReport) -> Deletes {
    let blamed: BTreeSet<_> =
        report.anomalies.iter().flat_map(|it| &it.ops).map(|it| it.0).collect();
    let not_failed = || table.ids().filter(|id| table.txn(*id).outcome != Outcome::Fail);
    // An initial row is there for its only delete.
    let (mut is_initial, mut counts) = (vec![false; table.keys()], vec![0_usize; table.keys()]);
    let mut writes = Writes::new();
    for op in not_failed().flat_map(|id| table.ops(id)) {
        if let Some(Some(value)) = super::written(op.action) {
            *writes.entry((op.key, value)).or_default() += 1;
        }
        is_initial[op.key.0 as usize] |= matches!(op.action, Action::Init(_));
        counts[op.key.0 as usize] += usize::from(op.action == Action::Delete);
    }
    let mut deletes = Deletes::new();
    for id in not_failed() {
        let (ops, start) = (table.ops(id), table.op_range(id).start);
        for (at, op) in ops.iter().enumerate().filter(|(_, op)| op.action == Action::Delete) {
            let key = op.key.0 as usize;
            if (!is_initial[key] || counts[key] > 1)
                && let Some(event) = table.event(id.0).filter(|it| blamed.contains(it))
                && !shows_row(table, ops, at, &writes)
            {
                deletes.entry(event).or_default().push((start + at, table.txn(id).outcome));
            }
        }
    }
    deletes
}

/// Returns whether a transaction shows that its delete at the position `at` found the row: it saw
/// or wrote the row before, and does not find another version of it next. If it does, others may
/// have deleted the row and inserted it again in the meantime, as read committed allows. A value
/// that was written twice may be another version, too.
fn shows_row(table: &Table, ops: &[MicroOp], at: usize, writes: &Writes) -> bool {
    let key = ops[at].key;
    let version = |op: &MicroOp| match op.action {
        Action::Read(value) | Action::Write(value) | Action::Insert(value) => {
            (op.key == key && value != ValueId::NIL).then_some(value)
        }
        Action::ReadWhere(rows) => {
            table.rows(rows).iter().find(|row| row.0 == key).map(|row| row.1)
        }
        _ => None,
    };
    let Some(before) = ops[..at].iter().rev().find_map(version) else { return false };
    let mut since = ops[..at].iter().rev().take_while(|op| version(op).is_none());
    let is_gone = since.any(|op| match op.action {
        Action::ReadWhere(_) => Predicate::of(predicate_of(table.key(op.key)))
            .is_some_and(|predicate| predicate.matches(table.value(before))),
        action => (op.key, action) == (key, Action::Read(ValueId::NIL)),
    });
    let next = ops[at..].iter().find(|op| version(op).is_some());
    let read = next.filter(|op| matches!(op.action, Action::Read(_) | Action::ReadWhere(_)));
    let is_unique = writes.get(&(key, before)).is_none_or(|count| *count == 1);
    !is_gone && read.is_none_or(|op| version(op) == Some(before) && is_unique)
}
