//! Collects the versions of one key, with their writers and readers.

use super::Registers;
use crate::transactions::access::{Access, Accesses};
use crate::transactions::graph::DependencyKind;
use crate::transactions::scratch::{NONE, Scratch};
use crate::transactions::table::{Action, KeyId, Table, ValueId};

/// The effect of one transaction on a key, as others can see it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Visit {
    pub(super) txn: u32,
    /// The version that it found: the result of its first read, if it did not write before.
    pub(super) found: Option<u32>,
    /// The version that it left: its last write.
    pub(super) left: Option<u32>,
}

impl Visit {
    pub(super) fn versions(&self) -> impl Iterator<Item = u32> {
        self.found.into_iter().chain(self.left)
    }
}

/// A version of a key.
#[derive(Clone, Copy, Debug)]
pub(super) struct Version {
    pub(super) value: ValueId,
    /// The committed transaction that left the version. `NONE` for the initial version, for
    /// writes of aborted transactions, and for versions that their own writer replaced.
    pub(super) writer: u32,
}

/// A key that is being checked.
pub(super) struct Key<'a> {
    pub(super) table: &'a Table,
    pub(super) id: KeyId,
    pub(super) accesses: &'a [Access],
    /// All versions that committed transactions found or left, beginning with the initial one.
    pub(super) versions: Vec<Version>,
    /// The visits of committed transactions, sorted by transaction.
    pub(super) visits: Vec<Visit>,
    /// For each access whether it is a write that the same transaction followed by another one.
    pub(super) intermediate: Vec<bool>,
}

impl Key<'_> {
    pub(super) fn visit(
        &mut self,
        run: &[Access],
        registers: &mut Registers,
        scratch: &mut Scratch,
    ) {
        let txn = run[0].txn;
        let (found, left) = Accesses::found_and_left(run);
        let found = found.map(|value| self.version(value, scratch));
        let left = left.map(|value| {
            let version = self.version(value, scratch);
            self.versions[version as usize].writer = txn;
            version
        });
        let mut before = None;
        for access in run.iter().take(if registers.every_read { run.len() } else { 1 }) {
            let Action::Read(value) = access.action else { continue };
            if before.replace(value) == Some(value) {
                continue;
            }
            let writer = self.accesses.get(scratch.entry(value).writer as usize);
            if let Some(writer) = writer.filter(|w| registers.committed.contains(w.txn)) {
                registers.edges.push(writer.txn, txn, DependencyKind::Wr);
            }
        }
        // A read without a result must not separate the versions that its session saw.
        self.visits.extend(found.or(left).map(|_| Visit { txn, found, left }));
    }

    /// Returns the number of a version, and assigns a new one on first sight.
    fn version(&mut self, value: ValueId, scratch: &mut Scratch) -> u32 {
        let entry = scratch.entry(value);
        if entry.place == NONE {
            entry.place = self.versions.len() as u32;
            self.versions.push(Version { value, writer: NONE });
        }
        entry.place
    }
}
