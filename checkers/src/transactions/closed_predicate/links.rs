//! Derives dependencies from reads that can have seen only one version.

use super::observations::Observation;
use super::{Row, RowWrite, State, Universe, is_visible};
use crate::history::OpIndex;
use crate::transactions::graph::{DependencyKind, RangeTree};
use crate::transactions::kind::{AnomalyKind, KindSet};
use crate::transactions::table::{KeyId, Outcome, Table, TxnId, ValueId};
use crate::transactions::version_order::{NO_WRITER, ObservationKind};
use crate::verdict::Anomaly;
use std::collections::BTreeMap;

impl Universe {
    /// Finds transactions that replaced the version that they had read; two that replaced the
    /// same version are a lost update. If `in_order`, the reader's own version is taken to be the
    /// later one, and the updates are kept for [`Universe::add_edges`].
    pub(super) fn find_updates(&mut self, table: &Table, in_order: bool) {
        let mut updates: BTreeMap<(KeyId, u32), Vec<u32>> = BTreeMap::new();
        for (reader, key, kind, writer) in self.facts.unambiguous() {
            if kind == ObservationKind::Read && self.last_write(key, reader).is_some() {
                let txns = updates.entry((key, writer.unwrap_or(NO_WRITER))).or_default();
                txns.extend((txns.last() != Some(&reader)).then_some(reader));
            }
        }
        let mut bases = BTreeMap::new();
        for ((key, writer), txns) in updates.iter().filter(|(_, txns)| txns.len() > 1) {
            let left = self.last_write(*key, *writer).map(|written| written.state);
            let value = left.unwrap_or(self.row(*key).initial).unwrap_or(ValueId::NIL);
            let is_based = |txn: &&u32| {
                let bases = bases.entry(**txn).or_insert_with(|| self.bases(table, **txn));
                bases.get(key).is_some_and(|ends| ends.contains(&value))
            };
            let same = txns.iter().filter(is_based).map(|txn| (0, *txn)).collect();
            let describe = |_| (table.value_text(value), table.value_json(value));
            self.findings.lost_updates(table, *key, same, describe);
        }
        if in_order {
            self.updates = updates;
        }
    }

    /// Returns the first and the last value that a transaction read from each row before it wrote
    /// the row. An update is not based on a read between them.
    fn bases(&self, table: &Table, txn: u32) -> BTreeMap<KeyId, [ValueId; 2]> {
        let mut bases = BTreeMap::new();
        for read in self.observations(table, txn) {
            if read.kind == ObservationKind::Read && !read.is_after_write {
                bases.entry(read.key).or_insert([read.value(); 2])[1] = read.value();
            }
        }
        bases
    }

    /// Forgets the updates whose read may have been a dirty one: an aborted or intermediate write
    /// of a third transaction left the row in the same state.
    pub(super) fn forget_dirty_updates(&mut self, table: &Table) {
        let mut dirty: BTreeMap<(KeyId, State), Vec<u32>> = BTreeMap::new();
        for (key, row) in (0..).map(KeyId).zip(&self.rows) {
            for write in row.written.iter().filter(|write| !is_visible(table, write)) {
                dirty.entry((key, write.state)).or_default().push(write.txn);
            }
        }
        let mut updates = std::mem::take(&mut self.updates);
        for ((key, writer), txns) in &mut updates {
            let Some(left) = self.last_write(*key, *writer) else { continue };
            let Some(others) = dirty.get(&(*key, left.state)) else { continue };
            txns.retain(|txn| others.iter().all(|other| other == writer || other == txn));
        }
        self.updates = updates;
    }

    /// Returns whether an anomaly rests on a read that an aborted or intermediate write explains,
    /// too, and reading that write is not `forbidden`. If it names no keys, all reads count.
    pub(in crate::transactions) fn may_have_read_dirty(
        &self,
        table: &Table,
        anomaly: &Anomaly,
        forbidden: KindSet,
    ) -> bool {
        let is_allowed = |other: &RowWrite| match table.txn(TxnId(other.txn)).outcome {
            Outcome::Fail => !forbidden.contains(AnomalyKind::G1a),
            _ => !other.last && !forbidden.contains(AnomalyKind::G1b),
        };
        let steps = anomaly.evidence.cycle.iter().flat_map(|cycle| &cycle.steps);
        let keys: Vec<_> = steps.flat_map(|step| &step.key).collect();
        let counts = |read: &Observation| match &anomaly.evidence.subject {
            Some(it) => *it == (table.key_json(read.key), table.value_json(read.value())),
            None => keys.is_empty() || keys.contains(&&table.key_json(read.key)),
        };
        let is_dirty = |txn: u32, read: &Observation| {
            let mut others = self.row(read.key).written.iter().filter(|other| other.txn != txn);
            read.kind != ObservationKind::Insert
                && counts(read)
                && others.any(|it| is_allowed(it) && self.fits(table, read.expected, it.state))
        };
        let is_named =
            |txn: &u32| table.event(*txn).is_some_and(|it| anomaly.ops.contains(&OpIndex(it)));
        let mut txns = (0..table.len() as u32).filter(is_named);
        txns.any(|txn| self.observations(table, txn).iter().any(|read| is_dirty(txn, read)))
    }

    /// Adds the dependency edges.
    pub(super) fn add_edges(&mut self) {
        let writers = |row: &Row| -> Vec<u32> {
            let left = row.written.iter().filter(|it| it.last && self.committed.contains(it.txn));
            left.map(|written| written.txn).collect()
        };
        let writers: Vec<Vec<u32>> = self.rows.iter().map(writers).collect();
        let mut fans: Vec<RangeTree<'_>> =
            writers.iter().map(|writers| RangeTree::over(writers)).collect();
        for ((_, writer), txns) in
            self.updates.iter().filter(|((_, writer), _)| *writer != NO_WRITER)
        {
            for txn in txns {
                self.edges.push(*writer, *txn, DependencyKind::Ww);
            }
        }
        for (reader, key, kind, writer) in self.facts.unambiguous() {
            if kind == ObservationKind::Insert {
                continue;
            }
            let (read, miss) = kind.dependencies();
            let Some(writer) = writer else {
                self.edges.push_all(reader, &mut fans[key.0 as usize], miss);
                continue;
            };
            self.edges.push(writer, reader, read);
            let later = self.updates.get(&(key, writer)).into_iter().flatten();
            later.for_each(|later| self.edges.push(reader, *later, miss));
        }
    }
}
