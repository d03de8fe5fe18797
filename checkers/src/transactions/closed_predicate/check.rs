//! Checks single reads and reports those that no order of transactions explains.

use super::observations::{Expected, Observation};
use super::{State, Universe, written};
use crate::transactions::finding::{Finding, WRITE, WrongRead, evidence};
use crate::transactions::kind::AnomalyKind;
use crate::transactions::table::{Action, KeyId, Outcome, Table, TxnId, ValueId};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The state that a transaction must observe in each row, and whether it wrote that state itself.
type Known = BTreeMap<KeyId, (State, bool)>;

impl Universe {
    /// Checks a transaction by itself: whether it sees its own writes, whether it reads each row
    /// consistently, and whether the rows that it found match its predicates.
    pub(super) fn check_inside(&mut self, table: &Table, txn: u32) {
        let mut known = Known::new();
        for op in table.ops(TxnId(txn)) {
            if let Some(state) = written(op.action) {
                let before = known.insert(op.key, (state, true));
                if let (Action::Insert(_), Some((Some(_), true))) = (op.action, before) {
                    self.facts.inserted_over |= table.txn(TxnId(txn)).outcome == Outcome::Ok;
                }
            }
            match op.action {
                Action::Read(value) => {
                    let state = Some(value).filter(|value| *value != ValueId::NIL);
                    self.expect(table, txn, (op.key, state), &mut known);
                }
                Action::ReadWhere(rows) => {
                    let rows = table.rows(rows);
                    for (key, value) in rows {
                        self.expect(table, txn, (*key, Some(*value)), &mut known);
                        self.check_match(table, txn, op.key, (*key, *value));
                    }
                    let found: BTreeSet<KeyId> = rows.iter().map(|row| row.0).collect();
                    let own = known.iter().filter(|(_, (_, own))| *own);
                    let missed = own
                        .filter(|(_, (state, _))| !self.fits(table, Expected::Not(op.key), *state))
                        .find(|(key, _)| !found.contains(*key));
                    if let Some((&key, _)) = missed {
                        self.expect(table, txn, (key, None), &mut known);
                    }
                }
                _ => {}
            }
        }
    }

    /// Reports a read that contradicts an earlier read or write of its own transaction.
    fn expect(&mut self, table: &Table, txn: u32, (key, state): (KeyId, State), known: &mut Known) {
        let (expected, own) = *known.entry(key).or_insert((state, false));
        if expected != state {
            let shown = WrongRead { table, key, value: state.unwrap_or(ValueId::NIL), reader: txn };
            let but = |expected| format!("its own earlier reads and writes imply {expected}");
            self.findings.add_internal(shown, (expected.unwrap_or(ValueId::NIL), own), but);
        }
    }

    /// Reports a returned row that does not match the predicate.
    fn check_match(&mut self, table: &Table, txn: u32, predicate: KeyId, row: (KeyId, ValueId)) {
        let (key, value) = row;
        if self.fits(table, Expected::Not(predicate), Some(value)) {
            let (name, value) = (table.key_text(key), table.value_text(value));
            self.report_wrong_match(table, txn, predicate, key, None, || {
                format!("found {name} = {value}, which does not match")
            });
        }
    }

    /// Reports an observation that no committed transaction explains: other transactions could
    /// never see that state.
    pub(super) fn check_observation(&mut self, table: &Table, txn: u32, observation: &Observation) {
        let fits = |state| self.fits(table, observation.expected, state);
        let writes = self.row(observation.key).written.iter();
        let all: Vec<_> = writes.filter(|written| fits(written.state)).copied().collect();
        let by = |own: bool| all.iter().find(|written| (written.txn == txn) == own);
        // The transaction's own later write explains the read only if no other transaction's
        // write does.
        let of = |id| table.txn(TxnId(id));
        let is_aborted = |id| of(id).outcome == Outcome::Fail;
        let aborted =
            all.iter().find(|it| is_aborted(it.txn) && of(it.txn).invoke < of(txn).complete);
        let writer = aborted.or(by(false)).map(|written| written.txn);
        let failed = writer.is_some_and(is_aborted);
        let kind = match (writer, by(true)) {
            (Some(_), _) if failed => AnomalyKind::G1a,
            (Some(_), _) => AnomalyKind::G1b,
            (None, Some(_)) => AnomalyKind::FutureRead,
            (None, None) => AnomalyKind::GarbageRead,
        };
        let but = if failed { "aborted" } else { "went on to overwrite it" };
        if let Expected::Not(predicate) = observation.expected {
            let name = table.key_text(observation.key);
            let is_alone = all.iter().all(|it| it.txn == txn || Some(it.txn) == writer);
            let only = if is_alone { "only " } else { "" };
            let by = writer.map(|writer| (kind, writer));
            return self.report_wrong_match(table, txn, predicate, observation.key, by, || {
                match writer {
                    None if !all.is_empty() => format!("did not find {name} before changing it"),
                    None => format!("did not find {name}, although every version of it matches"),
                    Some(writer) => format!(
                        "did not find {name}, which {only}{} explains; but that transaction {but}",
                        table.describe(writer)
                    ),
                }
            });
        }
        let value = observation.value();
        let shown = WrongRead { table, key: observation.key, value, reader: txn };
        self.findings.add_read(kind, shown, writer, WRITE);
    }

    /// Reports a wrong read by predicate. `by` is the only transaction that explains it, with the
    /// kind of anomaly that reading from it would be.
    fn report_wrong_match(
        &mut self,
        table: &Table,
        txn: u32,
        predicate: KeyId,
        key: KeyId,
        by: Option<(AnomalyKind, u32)>,
        what: impl FnOnce() -> String,
    ) {
        let kind = by.map_or(AnomalyKind::PredicateReadMiss, |(kind, _)| kind);
        self.findings.add(kind, || {
            let predicate = table.predicate_text(predicate);
            let mut evidence = evidence(table, key, &[]);
            evidence.insert("predicate".into(), json!(predicate));
            Finding {
                text: format!(
                    "{} read by predicate {predicate} and {}.",
                    table.describe(txn),
                    what()
                ),
                txns: std::iter::once(txn).chain(by.map(|(_, writer)| writer)).collect(),
                evidence,
            }
        });
    }
}
