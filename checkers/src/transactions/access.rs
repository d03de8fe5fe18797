//! Groups the accesses of all transactions by key.
//!
//! The micro-operations on one key are adjacent in memory, in the order of their transactions, so
//! that a key can be checked in one sequential pass.

use super::scratch::{NONE, Scratch};
use super::table::{Action, KeyId, Outcome, Table, ValueId};
use crate::grouped::Grouped;

/// A micro-operation and the transaction that it belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Access {
    /// The transaction's row in the table.
    pub(super) txn: u32,
    /// The index of the micro-operation among all those of the table.
    pub(super) op: u32,
    /// What the micro-operation did.
    pub(super) action: Action,
}

/// All accesses, grouped by key.
#[derive(Debug, Default)]
pub(super) struct Accesses(Grouped<Access>);

impl Accesses {
    /// Groups the accesses of a table by key, in O(micro-operations + keys).
    pub(super) fn of(table: &Table) -> Accesses {
        let ops = table.all_ops();
        let access = |txn: u32, at: usize| {
            let op = &ops[at];
            (op.key.0, Access { txn, op: at as u32, action: op.action })
        };
        let of = |id| table.op_range(id).map(move |at| access(id.0, at));
        let keys = ops.iter().map(|op| op.key.0);
        Accesses(Grouped::counted(table.keys(), keys, table.ids().flat_map(of)))
    }

    /// Returns the accesses to one key.
    pub(super) fn of_key(&self, key: KeyId) -> &[Access] {
        self.0.of(key.0)
    }

    /// Splits the accesses to one key by transaction.
    pub(super) fn runs(accesses: &[Access]) -> impl Iterator<Item = &[Access]> {
        accesses.chunk_by(|a, b| a.txn == b.txn)
    }

    /// Returns the value of a register that a transaction found, if it read first, and the value
    /// that it left, if it wrote.
    pub(super) fn found_and_left(run: &[Access]) -> (Option<ValueId>, Option<ValueId>) {
        let left = run.iter().rev().find_map(|access| match access.action {
            Action::Write(value) => Some(value),
            _ => None,
        });
        (if let Action::Read(value) = run[0].action { Some(value) } else { None }, left)
    }

    /// Records in `scratch` which access wrote or appended each value of a key. Returns for each
    /// access whether the same transaction wrote the key again later. Fails with the value if one
    /// value was written twice, or the initial one again. A transaction that aborted does not count
    /// if another one, such as a retry, wrote the same value. Of several that aborted, one that
    /// left the value counts.
    pub(super) fn find_writers(
        table: &Table,
        accesses: &[Access],
        scratch: &mut Scratch,
    ) -> Result<Vec<bool>, ValueId> {
        let aborted = |at: usize| table.txns()[accesses[at].txn as usize].outcome == Outcome::Fail;
        let mut intermediate = vec![false; accesses.len()];
        for (at, access) in accesses.iter().enumerate() {
            let (Action::Write(value) | Action::Append(value)) = access.action else { continue };
            let mut later = accesses[at + 1..].iter().take_while(|it| it.txn == access.txn);
            intermediate[at] =
                later.any(|it| matches!(it.action, Action::Write(_) | Action::Append(_)));
            // The initial value has a writer already.
            if access.action == Action::Write(ValueId::NIL) {
                if aborted(at) {
                    continue;
                }
                return Err(value);
            }
            let entry = scratch.entry(value);
            let rank = |at: usize| (!aborted(at), !intermediate[at]);
            if entry.writer != NONE && !aborted(entry.writer as usize) && !aborted(at) {
                return Err(value);
            } else if entry.writer == NONE || rank(at) >= rank(entry.writer as usize) {
                entry.writer = at as u32;
            }
        }
        Ok(intermediate)
    }
}
