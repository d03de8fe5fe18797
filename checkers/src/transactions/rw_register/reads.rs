//! Reports wrong reads of registers, and lost updates.

use super::Registers;
use super::key::Key;
use crate::transactions::access::{Access, Accesses};
use crate::transactions::finding::{Findings, WRITE, WrongRead};
use crate::transactions::kind::AnomalyKind;
use crate::transactions::scratch::{NONE, Scratch};
use crate::transactions::table::{Action, KeyId, Outcome, Table, ValueId};
use std::collections::BTreeMap;

/// Checks the accesses of one transaction to one key, in their order.
pub(super) fn check(key: &Key<'_>, run: &[Access], findings: &mut Findings, scratch: &mut Scratch) {
    // The value that the next read must return: the last one that was read or written.
    let mut expected: Option<(ValueId, bool)> = None;
    for access in run {
        match access.action {
            Action::Read(value) => {
                let shown = WrongRead { table: key.table, key: key.id, value, reader: access.txn };
                if let Some((before, own)) = expected.filter(|(before, _)| *before != value) {
                    let did = if own { "written" } else { "read" };
                    let but = |before| format!("it had {did} {before} before");
                    findings.add_internal(shown, (before, own), but);
                }
                if value != ValueId::NIL {
                    check_read(key, *access, shown, findings, scratch);
                }
                expected = Some((value, expected == Some((value, true))));
            }
            Action::Write(value) => expected = Some((value, true)),
            _ => {}
        }
    }
}

fn check_read(
    key: &Key<'_>,
    access: Access,
    shown: WrongRead<'_>,
    findings: &mut Findings,
    scratch: &mut Scratch,
) {
    let (table, writer) = (key.table, scratch.entry(shown.value).writer);
    if writer == NONE {
        return findings.add_read(AnomalyKind::GarbageRead, shown, None, WRITE);
    }
    let write = key.accesses[writer as usize];
    if write.txn == access.txn {
        if write.op > access.op {
            findings.add_read(AnomalyKind::FutureRead, shown, None, WRITE);
        }
        return;
    }
    if table.txns()[write.txn as usize].outcome == Outcome::Fail {
        findings.add_read(AnomalyKind::G1a, shown, Some(write.txn), WRITE);
    }
    if key.intermediate[writer as usize] {
        findings.add_read(AnomalyKind::G1b, shown, Some(write.txn), WRITE);
    }
}

/// Reports transactions that found the same version and all replaced it.
pub(super) fn lost_updates(key: &Key<'_>, findings: &mut Findings) {
    let updates = key.visits.iter().filter(|visit| visit.left.is_some());
    let updates = updates.filter_map(|visit| Some((visit.found?, visit.txn))).collect();
    findings.lost_updates(key.table, key.id, updates, |version| {
        let value = key.versions[version as usize].value;
        (key.table.value_text(value), key.table.value_json(value))
    });
}

/// Reports what is wrong although some values of a key repeat: reads of values that nobody
/// wrote, and lost updates of a value that the key had only once.
pub(super) fn among_repeats(
    table: &Table,
    key: KeyId,
    accesses: &[Access],
    registers: &mut Registers,
) {
    let outcome = |txn: u32| table.txns()[txn as usize].outcome;
    let mut writes = BTreeMap::from([(ValueId::NIL, 1)]);
    for access in accesses {
        if let Action::Write(value) = access.action {
            *writes.entry(value).or_default() += usize::from(outcome(access.txn) != Outcome::Fail);
        }
    }
    for Access { txn, action, .. } in accesses {
        if let Action::Read(value) = *action
            && !writes.contains_key(&value)
            && registers.committed.contains(*txn)
        {
            let shown = WrongRead { table, key, value, reader: *txn };
            registers.findings.add_read(AnomalyKind::GarbageRead, shown, None, WRITE);
        }
    }
    let updates = Accesses::runs(accesses).filter_map(|run| {
        let (Some(found), Some(_)) = Accesses::found_and_left(run) else { return None };
        let is_committed = outcome(run[0].txn) == Outcome::Ok;
        (is_committed && writes.get(&found) == Some(&1)).then_some((found.0, run[0].txn))
    });
    let describe = |value| (table.value_text(ValueId(value)), table.value_json(ValueId(value)));
    registers.findings.lost_updates(table, key, updates.collect(), describe);
}
