//! Decides which transactions count as committed: those that committed, and those of unknown
//! outcome whose writes were read by a transaction that counts.
//!
//! If nobody saw the writes of a transaction, it cannot be part of an anomaly. Such a transaction
//! of unknown outcome can therefore be ignored at every level. Once a transaction counts, its own
//! reads count as well.

use super::access::{Access, Accesses};
use super::scratch::{NONE, Scratch};
use super::table::{Action, KeyId, Outcome, Table, TxnId, ValueId};
use std::collections::BTreeMap;

/// The set of transactions that count as committed.
#[derive(Clone, Debug, Default)]
pub(super) struct Committed(Vec<bool>);

impl Committed {
    /// Finds the transactions that count, in near-linear time.
    pub(super) fn of(table: &Table, accesses: &Accesses, scratch: &mut Scratch) -> Committed {
        let mut committed = Committed::certain(table);
        if table.txns().iter().all(|txn| txn.outcome != Outcome::Info) {
            return committed;
        }
        let (mut unsure, mut shown) = (BTreeMap::new(), Vec::new());
        for key in (0..table.keys() as u32).map(KeyId) {
            scratch.next_key();
            for (value, txn, is_read) in unsure_writes(table, accesses.of_key(key), scratch) {
                unsure.insert((key, value), txn);
                shown.extend(is_read.then_some(txn));
            }
        }
        while let Some(txn) = shown.pop() {
            if committed.contains(txn) {
                continue;
            }
            committed.add(txn);
            for op in table.ops(TxnId(txn)) {
                let values = table.values_read(&op.action).iter();
                shown.extend(values.filter_map(|value| unsure.remove(&(op.key, *value))));
            }
        }
        committed
    }

    /// Returns transactions that count, among them all of those whose reads have results.
    /// Few recorders keep results if the outcome is unknown, so this is usually one pass.
    pub(super) fn with_results(table: &Table) -> Committed {
        let unknown = table.ids().filter(|id| table.txn(*id).outcome == Outcome::Info);
        let mut actions = unknown.flat_map(|id| table.ops(id)).map(|op| op.action);
        if actions.any(|action| matches!(action, Action::Read(_) | Action::ReadList(_))) {
            Committed::of(table, &Accesses::of(table), &mut Scratch::new(table.values()))
        } else {
            Committed::certain(table)
        }
    }

    /// Returns the transactions that are known to have committed.
    pub(super) fn certain(table: &Table) -> Committed {
        Committed(table.txns().iter().map(|txn| txn.outcome == Outcome::Ok).collect())
    }

    pub(super) fn add(&mut self, txn: u32) {
        self.0[txn as usize] = true;
    }

    pub(super) fn contains(&self, txn: u32) -> bool {
        self.0[txn as usize]
    }
}

/// Returns the values that transactions of unknown outcome wrote to a key, each with its writer and
/// whether a transaction that certainly committed read it.
fn unsure_writes(
    table: &Table,
    accesses: &[Access],
    scratch: &mut Scratch,
) -> Vec<(ValueId, u32, bool)> {
    let having = |outcome: Outcome| {
        accesses.iter().filter(move |access| table.txn(TxnId(access.txn)).outcome == outcome)
    };
    if having(Outcome::Info).next().is_none() {
        return Vec::new();
    }
    // A value that several transactions wrote does not show which of them committed, nor does the
    // initial value.
    scratch.entry(ValueId::NIL).writer = NONE - 1;
    for access in having(Outcome::Ok).chain(having(Outcome::Info)) {
        if let Action::Write(value) | Action::Append(value) = access.action {
            let writer = &mut scratch.entry(value).writer;
            *writer = if [NONE, access.txn].contains(writer) { access.txn } else { NONE - 1 };
        }
    }
    let mut longest: &[ValueId] = &[];
    for access in having(Outcome::Ok) {
        let seen = table.values_read(&access.action);
        // Most lists repeat elements that were marked already.
        if !longest.starts_with(seen) {
            for value in seen.strip_prefix(longest).unwrap_or(seen) {
                scratch.entry(*value).place = 0;
            }
            longest = seen;
        }
    }
    let write = |access: &Access| {
        let (Action::Write(value) | Action::Append(value)) = access.action else { return None };
        let entry = scratch.entry(value);
        (entry.writer == access.txn).then_some((value, access.txn, entry.place != NONE))
    };
    having(Outcome::Info).filter_map(write).collect()
}
