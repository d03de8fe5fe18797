//! Decides which transactions count as committed: those that committed, and those of unknown
//! outcome whose writes were read by a transaction that counts.
//!
//! If nobody saw the writes of a transaction, it cannot be part of an anomaly. Such a transaction
//! of unknown outcome can therefore be ignored at every level. Once a transaction counts, its own
//! reads count as well.

use super::access::{Access, Accesses};
use super::scratch::Scratch;
use super::table::{Action, KeyId, Outcome, Table, TxnId};

/// The set of transactions that count as committed.
#[derive(Clone, Debug)]
pub(super) struct Committed(Vec<bool>);

impl Committed {
    /// Finds the transactions that count. Takes linear time, unless the reads of transactions of
    /// unknown outcome are recorded: then it takes one more pass for each link of a chain of
    /// them.
    pub(super) fn of(table: &Table, accesses: &Accesses, scratch: &mut Scratch) -> Committed {
        let mut committed = Committed::certain(table);
        let mut again = table.txns().iter().any(|txn| txn.outcome == Outcome::Info);
        while again {
            again = false;
            for at in 0..table.keys() as u32 {
                scratch.next_key();
                again |= committed.observe(table, accesses.of_key(KeyId(at)), scratch);
            }
        }
        committed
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

    /// Adds the transactions whose writes the reads of one key show. Returns whether their own
    /// reads may add more.
    fn observe(&mut self, table: &Table, accesses: &[Access], scratch: &mut Scratch) -> bool {
        let is_unsure = |txn: u32| table.txn(TxnId(txn)).outcome == Outcome::Info;
        // A value that was written twice does not show which of its writers committed.
        if !accesses.iter().any(|access| !self.contains(access.txn) && is_unsure(access.txn))
            || Accesses::find_writers(table, accesses, scratch).is_err()
        {
            return false;
        }
        let (mut more, mut longest) = (false, &[][..]);
        for access in accesses {
            if !self.contains(access.txn) {
                continue;
            }
            let one;
            let seen = match access.action {
                // Most lists repeat elements that were looked up already.
                Action::ReadList(list) if longest.starts_with(table.list(list)) => continue,
                Action::ReadList(list) => {
                    let before = std::mem::replace(&mut longest, table.list(list));
                    longest.strip_prefix(before).unwrap_or(longest)
                }
                Action::Read(value) => {
                    one = [value];
                    &one
                }
                _ => continue,
            };
            for value in seen {
                if let Some(write) = accesses.get(scratch.entry(*value).writer as usize)
                    && !self.contains(write.txn)
                    && is_unsure(write.txn)
                {
                    self.add(write.txn);
                    more |= has_known_reads(table, write.txn);
                }
            }
        }
        more
    }
}

/// Returns whether the values that a transaction read are recorded.
fn has_known_reads(table: &Table, txn: u32) -> bool {
    let shows_value = |action| matches!(action, Action::ReadList(_) | Action::Read(_));
    table.ops(TxnId(txn)).iter().any(|op| shows_value(op.action))
}
