//! Infers dependencies from rows that are inserted and deleted, and from reads by predicate.
//!
//! A read by predicate also depends on the rows that it did *not* return: each of them was at a
//! version that does not match. All versions of a row are known (a *closed* universe): a row is
//! unborn or was there from the start (`init`), then it has the versions that transactions left,
//! and a deleted row is dead. Unborn and dead rows match no predicate. Each read therefore
//! amounts to one observation of each row ([`observations`]), and all versions that can explain the
//! observation are known. If there is none, the read is wrong in every order of the transactions
//! ([`check`]).
//!
//! If exactly one version explains an observation, dependencies follow (Adya, *Weak Consistency*,
//! 1999, §4.4.2, and Kingsbury's closed-predicate histories in Elle):
//!
//! * the writer of the version precedes the reader (`wr`, or `wrp` if the row was not returned);
//! * if it is the initial version, the reader precedes all writers of the row (`rw`, `rwp`);
//! * if a transaction that reads one version and writes another is assumed to have written the
//!   later one (`wfr-keys`), that gives the order of these two versions, and with it `ww` and
//!   more `rw` edges.
//!
//! These edges reveal most anomalies, with a short cycle. [`VersionFacts`] covers the rest: the
//! order in which a row was written, and the choice between several versions that a read may have
//! seen.
//!
//! An insertion that creates a row observes that the row was absent. A transaction of unknown
//! outcome may have left versions; it counts as committed as soon as some read can be explained by
//! no other version. Only then do its reads count, and its insertions observe nothing.

mod check;
mod deletes;
mod explain;
mod links;
mod observations;

#[cfg(test)]
mod tests;

use super::committed::Committed;
use super::finding::Findings;
use super::graph::Edges;
use super::kind::AnomalyKind;
use super::options::Options;
use super::predicate::Predicate;
use super::stop::Stop;
use super::table::{Action, KeyId, Outcome, Table, TxnId, ValueId};
use super::text::predicate_of;
use super::version_order::VersionFacts;
use crate::FxMap;
use crate::value::Value;
use std::collections::BTreeMap;

pub(super) use deletes::despite_deletes;
pub(super) use explain::explain;

/// The maximum number of observations of rows by reads. The check gives up if there are more.
const OBSERVATIONS_MAX: usize = 10_000_000;

/// The maximum number of possible writers that are stored for these observations, in 4 bytes each.
const SOURCES_MAX: usize = 100_000_000;

/// The value of a row, or `None` if the row is absent.
type State = Option<ValueId>;

/// A write to a row by a transaction.
#[derive(Clone, Copy, Debug)]
struct RowWrite {
    txn: u32,
    /// The position of the micro-operation in its transaction.
    op: usize,
    state: State,
    /// Whether this is the transaction's last write to the row.
    last: bool,
}

/// The initial state of a row and all writes to it, ordered by transaction.
#[derive(Clone, Debug, Default)]
struct Row {
    initial: State,
    written: Vec<RowWrite>,
    /// The writes that others can see, as states and writers, in ascending order.
    visible: Vec<(State, u32)>,
}

/// Everything inferred from the rows of a history.
#[derive(Debug, Default)]
pub(super) struct Universe {
    pub(super) committed: Committed,
    pub(super) findings: Findings,
    pub(super) edges: Edges,
    pub(super) facts: VersionFacts,
    /// The rows by key; empty for keys that are not rows.
    rows: Vec<Row>,
    /// The rows that may match each predicate, by the key that represents the predicate.
    matching: FxMap<KeyId, (Predicate, Vec<KeyId>)>,
    /// The transactions that read a version and replaced it, by key and writer of that version.
    /// Empty if such updates do not show the order of versions.
    updates: BTreeMap<(KeyId, u32), Vec<u32>>,
}

fn written(action: Action) -> Option<State> {
    match action {
        Action::Init(value) | Action::Insert(value) | Action::Write(value) => Some(Some(value)),
        Action::Delete => Some(None),
        _ => None,
    }
}

/// Returns the rows as registers: without reads that found nothing, and with each row that a read
/// by predicate returned as a read of its own. This leaves out what only predicates show.
pub(super) fn as_registers(table: &Table) -> Table {
    let mut registers = Table::default();
    let mut deleted = 0;
    for id in table.ids() {
        registers.begin_like(table, id);
        // Initial rows precede everything, however late a client listed them.
        if table.ops(id).iter().any(|op| matches!(op.action, Action::Init(_))) {
            registers.backdate(id, false);
        }
        let mut push = |key: KeyId, value: &Value, action: fn(ValueId) -> Action| {
            let (key, value) = (registers.key_id(table.key(key)), registers.value_id(value));
            registers.push(key, action(value));
        };
        for op in table.ops(id) {
            match op.action {
                Action::Init(value) | Action::Insert(value) | Action::Write(value) => {
                    push(op.key, table.value(value), Action::Write);
                }
                Action::Delete => {
                    deleted += 1;
                    let tombstone = Value::list([Value::str("deleted"), Value::Int(deleted)]);
                    push(op.key, &tombstone, Action::Write);
                }
                Action::Read(value) if value != ValueId::NIL => {
                    push(op.key, table.value(value), Action::Read);
                }
                Action::ReadWhere(rows) => {
                    for (key, value) in table.rows(rows) {
                        push(*key, table.value(*value), Action::Read);
                    }
                }
                _ => {}
            }
        }
    }
    registers
}

/// Infers versions and dependencies from all rows, until `stop`.
pub(super) fn infer(table: &Table, options: &Options, stop: &Stop<'_>) -> Universe {
    let mut universe = Universe {
        committed: Committed::certain(table),
        edges: Edges::between(table.len()),
        facts: VersionFacts::new(table.keys()),
        rows: vec![Row::default(); table.keys()],
        ..Universe::default()
    };
    universe.read_rows(table);
    universe.read_predicates(table, stop);
    universe.add_observations(table, stop);
    universe.facts = universe.facts.arrange(table);
    universe.find_updates(table, options.keys.reads_before_writes);
    if !universe.updates.is_empty() && !options.forbidden().contains(AnomalyKind::G1a) {
        universe.forget_dirty_updates(table);
    }
    universe.add_edges();
    universe
}

impl Universe {
    fn read_rows(&mut self, table: &Table) {
        for id in table.ids() {
            for (op, step) in table.ops(id).iter().enumerate() {
                let Some(state) = written(step.action) else { continue };
                let row = &mut self.rows[step.key.0 as usize];
                if matches!(step.action, Action::Init(_)) {
                    row.initial = state;
                    continue;
                }
                if let Some(before) = row.written.last_mut().filter(|before| before.txn == id.0) {
                    before.last = false;
                }
                row.written.push(RowWrite { txn: id.0, op, state, last: true });
            }
        }
        for (key, row) in (0..).map(KeyId).zip(&mut self.rows) {
            let left = row.written.iter().filter(|written| is_visible(table, written));
            row.visible = left.map(|written| (written.state, written.txn)).collect();
            let writers: Vec<u32> = row.visible.iter().map(|(_, txn)| *txn).collect();
            self.facts.add_writers(key, &[], &writers);
            row.visible.sort_unstable();
        }
    }

    /// Finds for each predicate the rows that have a matching version, until `stop`.
    fn read_predicates(&mut self, table: &Table, stop: &Stop<'_>) {
        for op in table.all_ops() {
            if !matches!(op.action, Action::ReadWhere(_)) || self.matching.contains_key(&op.key) {
                continue;
            }
            if stop.after(self.rows.len()) {
                return;
            }
            let Some(predicate) = Predicate::of(predicate_of(table.key(op.key))) else { continue };
            let matches =
                |state: State| state.is_some_and(|value| predicate.matches(table.value(value)));
            let may_match = |row: &Row| {
                matches(row.initial) || row.written.iter().any(|written| matches(written.state))
            };
            let rows = (0..).map(KeyId).zip(&self.rows).filter(|(_, row)| may_match(row));
            let rows = rows.map(|(key, _)| key).collect();
            self.matching.insert(op.key, (predicate, rows));
        }
    }

    fn row(&self, key: KeyId) -> &Row {
        &self.rows[key.0 as usize]
    }

    /// Returns the last write of a transaction to a row.
    fn last_write(&self, key: KeyId, txn: u32) -> Option<RowWrite> {
        let written = &self.row(key).written;
        let end = written.partition_point(|written| written.txn <= txn);
        written[..end].last().filter(|written| written.txn == txn).copied()
    }
}

/// Returns whether other transactions can see this write.
fn is_visible(table: &Table, written: &RowWrite) -> bool {
    written.last && table.txn(TxnId(written.txn)).outcome != Outcome::Fail
}
