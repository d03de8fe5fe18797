//! Reports the reads of one list that are wrong in any order of transactions.

use super::{Key, Lists, within};
use crate::FxMap;
use crate::transactions::access::{Access, Accesses};
use crate::transactions::finding::{APPEND, Finding, WrongRead, evidence};
use crate::transactions::kind::{AnomalyKind, KindSet};
use crate::transactions::scratch::{NONE, Scratch};
use crate::transactions::table::{Action, KeyId, Outcome, Table, TxnId, ValueId};
use serde_json::{Map, json};
use std::collections::BTreeSet;

/// Reports elements that nobody appended, in a list whose order repeated appends leave open.
pub(super) fn among_repeats(table: &Table, key: KeyId, accesses: &[Access], lists: &mut Lists) {
    let appended = |it: &Access| if let Action::Append(id) = it.action { Some(id) } else { None };
    let appended: BTreeSet<_> = accesses.iter().filter_map(appended).collect();
    for access in accesses {
        let read = table.list_read(access.action).filter(|_| lists.committed.contains(access.txn));
        let Some(elements) = read else { continue };
        let mut new = elements.iter().copied().skip(table.initial_list().len());
        if check_beginning(table, key, access.txn, elements, lists)
            && let Some(value) = new.find(|it| !appended.contains(it))
        {
            let shown = WrongRead { table, key, value, reader: access.txn };
            lists.findings.add_read(AnomalyKind::GarbageRead, shown, None, APPEND);
        }
    }
}

/// Returns whether a read begins with the initial elements, and reports it otherwise.
fn check_beginning(
    table: &Table,
    key: KeyId,
    reader: u32,
    elements: &[ValueId],
    lists: &mut Lists,
) -> bool {
    let initial = table.initial_list();
    if elements.iter().take(initial.len()).map(|id| table.value(*id)).eq(initial) {
        return true;
    }
    lists.findings.add(AnomalyKind::GarbageRead, || Finding {
        text: format!(
            "{} read {} from {}, which does not begin with the initial elements {}.",
            table.describe(reader),
            table.elements_text(elements),
            table.key_text(key),
            table.value_text(ValueId::NIL),
        ),
        txns: vec![reader],
        evidence: evidence(table, key, &[("expected", ValueId::NIL)]),
    });
    false
}

impl Key<'_> {
    /// Checks all reads. Returns the transaction that first read the whole order followed by its
    /// own appends.
    pub(super) fn check_reads(&mut self, lists: &mut Lists, scratch: &mut Scratch) -> Option<u32> {
        let initial = self.table.initial_list().len();
        self.garbage = (initial..self.writers.len()).find(|at| self.writers[*at] == NONE);
        self.check_order(lists);
        let mut beyond = None;
        for run in Accesses::runs(self.accesses) {
            if lists.committed.contains(run[0].txn) {
                // A repeated read would report the same anomaly again.
                let list = |access: &Access| self.table.list_read(access.action);
                for same in run.chunk_by(|a, b| list(a) == list(b)) {
                    self.check_read(same[0], &mut beyond, lists, scratch);
                }
                within::own_order(self, run, &mut lists.findings, scratch);
                within::check(self, run, &mut lists.findings, scratch);
            }
        }
        self.lost_updates(lists);
        let (kinds, key) = (lists.findings.kinds, || self.table.key_text(self.id));
        let disagree = kinds.contains(AnomalyKind::IncompatibleOrder);
        if (disagree || kinds.contains(AnomalyKind::Internal)) && self.has_swap(lists, scratch) {
            let why = || format!("a read of {} swaps two appends of one transaction", key());
            lists.findings.record_unchecked(why);
        } else if disagree && self.has_fork(lists, scratch) {
            let why = || format!("reads of {} disagree on the order of committed appends", key());
            lists.findings.record_unchecked(why);
        }
        beyond.map(|access| access.txn)
    }

    /// Returns whether a read swaps two appends of a committed transaction. The rollback of another
    /// transaction may undo an append, but cannot do that.
    fn has_swap(&self, lists: &Lists, scratch: &mut Scratch) -> bool {
        let reads = self.accesses.iter().filter(|access| lists.committed.contains(access.txn));
        let reads = reads.filter_map(|access| self.table.list_read(access.action));
        reads.filter(|read| !self.is_prefix(read)).chain([&self.order[..]]).any(|read| {
            let mut last = FxMap::default();
            read.iter().map(|element| scratch.entry(*element).writer).any(|write| {
                let txn = self.writer(write).filter(|txn| lists.committed.contains(*txn));
                txn.is_some_and(|txn| last.insert(txn, write) > Some(write))
            })
        })
    }

    /// Returns whether a read and the longest one leave the order of committed appends open: the
    /// longest one lacks a committed append that the read shows of another transaction, or each
    /// continues with an append that had committed before its reader began. Adya and Elle do not
    /// forbid that at read uncommitted, but the list then shows no order in which to look for `G0`.
    fn has_fork(&self, lists: &Lists, scratch: &mut Scratch) -> bool {
        let (Some((longest, _)), txns) = (self.longest, self.table.txns()) else { return false };
        let mut shows_commit = |reader: u32, elements: &[ValueId], lacking: bool| {
            let begin = txns[reader as usize].invoke;
            let entries = elements.iter().map(|element| *scratch.entry(*element));
            let entries = entries.filter(|entry| !lacking || entry.place == NONE);
            let writers = entries.filter_map(|entry| self.writer(entry.writer));
            let mut others = writers.filter(|txn| *txn != reader).map(|txn| txns[txn as usize]);
            others.any(|txn| txn.outcome == Outcome::Ok && (lacking || txn.complete < begin))
        };
        self.accesses.iter().filter(|access| lists.committed.contains(access.txn)).any(|access| {
            let elements = self.table.list_read(access.action).unwrap_or_default();
            let at = elements.iter().zip(&self.order).take_while(|(a, b)| a == b).count();
            shows_commit(access.txn, &elements[at..], true)
                || shows_commit(access.txn, &elements[at..], false)
                    && shows_commit(longest, &self.order[at..], false)
        })
    }

    fn is_aborted(&self, write: u32) -> bool {
        self.writer(write).is_some_and(|txn| self.table.txn(TxnId(txn)).outcome == Outcome::Fail)
    }

    /// Reports a committed write that builds on an aborted one.
    fn check_order(&mut self, lists: &mut Lists) {
        let Some(aborted) = self.writers.iter().position(|it| self.is_aborted(*it)) else { return };
        self.aborted = aborted;
        let later = self.writers[aborted..].iter().position(|writer| {
            self.writer(*writer).is_some_and(|txn| lists.committed.contains(txn))
        });
        let Some(later) = later.map(|later| aborted + later) else { return };
        let (table, key) = (self.table, self.table.key_text(self.id));
        let (low, high) = (self.writers[aborted], self.writers[later]);
        let (low, high) = (self.accesses[low as usize].txn, self.accesses[high as usize].txn);
        lists.findings.add(AnomalyKind::DirtyUpdate, || Finding {
            text: format!(
                "{} appended {} to {key} and aborted, but the append of {} by {} builds on it.",
                table.describe(low),
                table.value_text(self.order[aborted]),
                table.value_text(self.order[later]),
                table.describe(high),
            ),
            txns: vec![low, high],
            evidence: self
                .evidence(&[("value", self.order[aborted]), ("value'", self.order[later])]),
        });
    }

    pub(super) fn evidence(&self, values: &[(&str, ValueId)]) -> Map<String, serde_json::Value> {
        evidence(self.table, self.id, values)
    }

    /// Describes an element that a read should not have returned.
    pub(super) fn shown(&self, reader: u32, value: ValueId) -> WrongRead<'_> {
        WrongRead { table: self.table, key: self.id, value, reader }
    }

    /// Checks one read by itself and against the version order. `beyond` is the first read that
    /// returned the whole order followed by appends of its own transaction.
    fn check_read(
        &self,
        access: Access,
        beyond: &mut Option<Access>,
        lists: &mut Lists,
        scratch: &mut Scratch,
    ) {
        let Some(whole) = self.table.list_read(access.action) else { return };
        let elements = self.by_others(access.txn, whole, scratch);
        let prefix = self.is_prefix(elements);
        if !prefix {
            self.report_duplicates(access, whole, lists, scratch);
            if !self.is_prefix(&distinct(elements)) {
                self.report_contradiction(access, None, AnomalyKind::IncompatibleOrder, lists);
            }
        } else if elements.len() < whole.len() && !self.is_prefix(whole) {
            // The read returned its own appends after those of others. If others appended at the
            // same position, the order alone is no contradiction. But a transaction must see
            // every version that it appends to, so an update was lost.
            self.report_duplicates(access, whole, lists, scratch);
            let first = *beyond.get_or_insert(access);
            if !whole.starts_with(&self.order) {
                // The append in its place may have been rolled back, which loses no update.
                let is_dirty = self.aborted < whole.len();
                let kind =
                    if is_dirty { AnomalyKind::IncompatibleOrder } else { AnomalyKind::LostUpdate };
                self.report_contradiction(access, None, kind, lists);
            } else if first.txn != access.txn {
                self.report_contradiction(access, Some(first), AnomalyKind::LostUpdate, lists);
            }
        }
        let shown = |element| self.shown(access.txn, element);
        let other = |write: u32| self.writer(write).filter(|writer| *writer != access.txn);
        // Nearly all reads are prefixes without an aborted element and need no further check.
        let from = if prefix { self.aborted.min(elements.len()) } else { 0 };
        for element in &elements[from..] {
            let write = scratch.entry(*element).writer;
            if let Some(writer) = other(write).filter(|_| self.is_aborted(write)) {
                lists.findings.add_read(AnomalyKind::G1a, shown(*element), Some(writer), APPEND);
                break;
            }
        }
        let initial = self.table.initial_list();
        let garbage = if prefix {
            self.garbage.filter(|at| *at < elements.len())
        } else {
            (initial.len()..elements.len()).find(|at| scratch.entry(elements[*at]).writer == NONE)
        };
        if check_beginning(self.table, self.id, access.txn, whole, lists)
            && let Some(garbage) = garbage
        {
            let garbage = shown(elements[garbage]);
            lists.findings.add_read(AnomalyKind::GarbageRead, garbage, None, APPEND);
        }
        let Some(last) = elements.last() else { return };
        let write = scratch.entry(*last).writer;
        if let Some(writer) = other(write).filter(|_| self.intermediate[write as usize]) {
            lists.findings.add_read(AnomalyKind::G1b, shown(*last), Some(writer), APPEND);
        }
    }

    /// Reports the elements that a read returned twice, each only once for all reads.
    fn report_duplicates(
        &self,
        access: Access,
        elements: &[ValueId],
        lists: &mut Lists,
        scratch: &mut Scratch,
    ) {
        let mut sorted = elements.to_vec();
        sorted.sort_unstable();
        for pair in sorted.windows(2).filter(|pair| pair[0] == pair[1]) {
            let value = pair[0];
            if !lists.duplicated.insert((self.id, value)) {
                continue;
            }
            let (table, writer) = (self.table, self.writer(scratch.entry(value).writer));
            lists.findings.add(AnomalyKind::DuplicateElements, || {
                let once = writer.map_or_default(|writer| {
                    format!(", although {} appended it once", table.describe(writer))
                });
                Finding {
                    text: format!(
                        "{} read {} from {}: {} appears more than once{once}.",
                        table.describe(access.txn),
                        table.elements_text(elements),
                        table.key_text(self.id),
                        table.value_text(value),
                    ),
                    txns: writer.into_iter().chain([access.txn]).collect(),
                    evidence: self.evidence(&[("value", value)]),
                }
            });
        }
    }

    /// Reports that a read contradicts another read, or the longest one if `other` is `None`.
    /// This violates the models that forbid `counts_as`.
    fn report_contradiction(
        &self,
        access: Access,
        other: Option<Access>,
        counts_as: AnomalyKind,
        lists: &mut Lists,
    ) {
        let table = self.table;
        let read = |it: Access| (it.txn, table.list_read(it.action).unwrap_or_default());
        let longest = self.longest.map(|(reader, read)| (reader, table.list(read.list)));
        let Some((reader, others)) = other.map(read).or(longest) else { return };
        let (_, elements) = read(access);
        let at = elements.iter().zip(others).take_while(|(a, b)| a == b).count();
        if at == elements.len().min(others.len()) {
            return; // Both show the same duplicate, which the version order omits.
        }
        let counts_as = KindSet::EMPTY.with(counts_as);
        lists.findings.add_as(AnomalyKind::IncompatibleOrder, counts_as, || {
            let values = json!([table.elements_json(elements), table.elements_json(others)]);
            let mut evidence = self.evidence(&[]);
            evidence.insert("values".into(), values);
            Finding {
                text: format!(
                    "{} read {} from {}, and {} read {}: no order of appends explains the \
                     difference from position {} on.",
                    table.describe(access.txn),
                    table.elements_text(elements),
                    table.key_text(self.id),
                    table.describe(reader),
                    table.elements_text(others),
                    at + 1,
                ),
                txns: vec![access.txn, reader],
                evidence,
            }
        });
    }

    /// Reports transactions that read the same version and all appended to it.
    fn lost_updates(&self, lists: &mut Lists) {
        let mut updates: Vec<(u32, u32)> = Vec::new();
        for run in Accesses::runs(self.accesses) {
            if !lists.committed.contains(run[0].txn) || run.len() < 2 {
                continue;
            }
            let Some(elements) = self.table.list_read(run[0].action) else { continue };
            let appends = run.iter().any(|access| matches!(access.action, Action::Append(_)));
            if appends && self.is_prefix(elements) {
                updates.push((elements.len() as u32, run[0].txn));
            }
        }
        let table = self.table;
        lists.findings.lost_updates(table, self.id, updates, |version| {
            let version = &self.order[..version as usize];
            (table.elements_text(version), table.elements_json(version))
        });
    }
}

/// Returns the elements without repetitions, in order of first appearance.
fn distinct(elements: &[ValueId]) -> Vec<ValueId> {
    let mut seen = std::collections::BTreeSet::new();
    elements.iter().copied().filter(|element| seen.insert(*element)).collect()
}
