//! Infers dependencies from lists that only grow by appending: each read shows the order of all
//! versions up to its own.
//!
//! The longest read of a key gives its version order, and every other read must be a prefix of
//! it. The writer and the successor of every version are therefore known, and with them all
//! dependencies:
//!
//! * ww: from the writer of an element to the writer of the next one;
//! * wr: from the writer of a read's last element to the reader;
//! * rw: from a reader to the writer of the element after its last one.
//!
//! ```text
//! T1: append x 1      T3: read x [1]          T1 ──ww──▶ T2 ──wr──▶ T4
//! T2: append x 2      T4: read x [1 2]        T1 ──wr──▶ T3 ──rw──▶ T2
//! ```
//!
//! A transaction's own appends say nothing about others, so they are removed from the end of its
//! reads. Committed elements that were never read come after all others, in an unknown order;
//! [`open`] prepares the check of models that depend on this order. A transaction of unknown
//! outcome counts as committed once a transaction that counts has read one of its elements.
//! Elements of aborted transactions are skipped. (Kingsbury and Alvaro, *Elle*, VLDB 2020, §4.)
//!
//! Keys are independent of each other, and take time linear in the number of micro-operations and
//! of elements read.

mod explain;
mod open;
mod reads;
mod within;

use super::access::{Access, Accesses};
use super::committed::Committed;
use super::finding::Findings;
use super::graph::{DependencyKind, Edges, RangeTree};
use super::scratch::{NONE, Scratch};
use super::stop::Stop;
use super::table::{Action, KeyId, ListId, Outcome, Table, ValueId};
use crate::FxMap;
use rayon::prelude::*;
use std::cell::RefCell;
use std::collections::BTreeSet;

pub(super) use explain::explain;
pub(super) use open::{disputed_keys, facts};

/// The number of micro-operations that are worth another thread.
const SHARE_MIN: usize = 1 << 15;

/// The longest read of a key.
#[derive(Clone, Copy, Debug)]
pub(super) struct LongestRead {
    list: ListId,
    /// The number of elements without those that the reader appended itself at the end.
    len: usize,
}

impl LongestRead {
    fn elements(self, table: &Table) -> &[ValueId] {
        &table.list(self.list)[..self.len]
    }
}

/// Everything inferred from the lists of a history.
#[derive(Debug, Default)]
pub(super) struct Lists {
    pub(super) accesses: Accesses,
    pub(super) committed: Committed,
    pub(super) findings: Findings,
    pub(super) edges: Edges,
    /// The longest read of each key; `None` if no read returned an element.
    longest: Vec<Option<LongestRead>>,
    /// Whether the order of some appends is unknown, or contradicted by a read. Such a read adds no
    /// `rw` edge.
    pub(super) has_unknown_order: bool,
    /// The elements that reads returned more than once.
    duplicated: BTreeSet<(KeyId, ValueId)>,
    /// The places of the elements of those keys that explanations have needed.
    places: RefCell<FxMap<KeyId, FxMap<ValueId, usize>>>,
}

/// Infers versions and dependencies of all keys, until `stop`.
pub(super) fn infer(table: &Table, stop: &Stop<'_>) -> Lists {
    let shares = (table.all_ops().len() / SHARE_MIN).clamp(1, rayon::current_num_threads().min(8));
    infer_in_shares(table, shares, stop)
}

/// Gives each thread a share of the keys. The result does not depend on the number of shares: which
/// anomalies are reported depends on the earlier ones, so a later share gives up at its first
/// anomaly, and is repeated in order.
fn infer_in_shares(table: &Table, shares: usize, stop: &Stop<'_>) -> Lists {
    let accesses = Accesses::of(table);
    let committed = Committed::of(table, &accesses, &mut Scratch::new(table.values()));
    let extend = |lists: &mut Lists, share: usize, may_give_up: bool| {
        let mut scratch = Scratch::new(table.values());
        for at in table.keys() * share / shares..table.keys() * (share + 1) / shares {
            if stop.now() || may_give_up && !lists.findings.is_empty() {
                break;
            }
            let id = KeyId(at as u32);
            infer_key(table, id, accesses.of_key(id), lists, &mut scratch);
            lists.edges.end_key();
        }
    };
    let of_share = |share: usize| {
        let edges = Edges::between(table.len());
        let mut lists = Lists { committed: committed.clone(), edges, ..Lists::default() };
        extend(&mut lists, share, share > 0);
        lists
    };
    let mut parts: Vec<Lists> = (0..shares).into_par_iter().map(of_share).collect();
    let mut lists = parts.remove(0);
    for (part, share) in parts.into_iter().zip(1..) {
        if part.findings.is_empty() && !stop.has_stopped() {
            lists.edges.append(&part.edges, table.len() as u32);
            lists.longest.extend(part.longest);
            lists.has_unknown_order |= part.has_unknown_order;
        } else {
            extend(&mut lists, share, false);
        }
    }
    lists.longest.resize(table.keys(), None);
    Lists { accesses, ..lists }
}

/// A key that is being checked.
struct Key<'a> {
    table: &'a Table,
    id: KeyId,
    /// The micro-operations on the key, ordered by transaction.
    accesses: &'a [Access],
    /// The elements in version order, without repetitions.
    order: Vec<ValueId>,
    /// The address of the longest read, if it is `order`. Most other reads share its elements.
    shared: *const ValueId,
    /// For each element the index of the access that appended it, or `NONE` if nobody did.
    writers: Vec<u32>,
    /// The transaction with the longest read, and that read.
    longest: Option<(u32, LongestRead)>,
    /// For each access whether it is an append that the same transaction followed by another one.
    intermediate: Vec<bool>,
    /// The position of the first element in `order` whose writer aborted.
    aborted: usize,
    /// The position of the first element in `order` that nobody appended, after initial ones.
    garbage: Option<usize>,
}

/// Checks a key and adds its dependencies to `lists`. `scratch` maps each element to the access
/// that appended it and to its place in the version order; either can be `NONE`.
fn infer_key(
    table: &Table,
    id: KeyId,
    accesses: &[Access],
    lists: &mut Lists,
    scratch: &mut Scratch,
) {
    scratch.next_key();
    let intermediate = match Accesses::find_writers(table, accesses, scratch) {
        Ok(intermediate) => intermediate,
        Err(twice) => {
            lists.longest.push(None);
            reads::among_repeats(table, id, accesses, lists);
            return lists.findings.record_twice(table, id, twice, "appended");
        }
    };
    let mut key = Key {
        table,
        id,
        accesses,
        order: Vec::with_capacity(accesses.len()),
        writers: Vec::with_capacity(accesses.len()),
        shared: std::ptr::null(),
        longest: None,
        intermediate,
        aborted: usize::MAX,
        garbage: None,
    };
    key.find_order(lists, scratch);
    lists.longest.push(key.longest.map(|(_, longest)| longest));
    let beyond = key.check_reads(lists, scratch);
    key.connect(beyond, lists, scratch);
}

impl Key<'_> {
    /// Takes the longest read of a committed transaction as the version order. Elements at its end
    /// that may have been rolled back only break ties, so that a dirty read hides no later one.
    fn find_order(&mut self, lists: &Lists, scratch: &mut Scratch) {
        let (txns, mut most) = (self.table.txns(), (0, 0));
        for access in self.accesses {
            let Action::ReadList(list) = access.action else { continue };
            let elements = self.table.list(list);
            if elements.len() > most.0 && lists.committed.contains(access.txn) {
                let len = self.by_others(access.txn, elements, scratch).len();
                let last_certain = elements[..len].iter().rposition(|element| {
                    let writer = self.writer(scratch.entry(*element).writer);
                    writer.is_none_or(|txn| txns[txn as usize].outcome == Outcome::Ok)
                });
                let lengths = (last_certain.map_or(0, |at| at + 1), len);
                if lengths > most {
                    most = lengths;
                    self.longest = Some((access.txn, LongestRead { list, len }));
                }
            }
        }
        let Some((_, longest)) = self.longest else { return };
        for element in longest.elements(self.table) {
            let entry = scratch.entry(*element);
            if entry.place == NONE {
                entry.place = self.order.len() as u32;
                self.order.push(*element);
                self.writers.push(entry.writer);
            }
        }
        if self.order.len() == longest.len {
            self.shared = longest.elements(self.table).as_ptr();
        }
    }

    /// Adds the dependencies of this key. `beyond` is the transaction that first read the whole
    /// order followed by its own appends.
    fn connect(&self, beyond: Option<u32>, lists: &mut Lists, scratch: &mut Scratch) {
        // For each position, the writer of the next committed element at or after it.
        let mut next: Vec<u32> = vec![NONE; self.order.len() + 1];
        for at in (0..self.order.len()).rev() {
            let committed = |txn: &u32| lists.committed.contains(*txn);
            next[at] = self.writer(self.writers[at]).filter(committed).unwrap_or(next[at + 1]);
        }
        for pair in next.windows(2).filter(|pair| pair[1] != NONE) {
            lists.edges.push(pair[0], pair[1], DependencyKind::Ww);
        }
        let unread = self.unread(lists, scratch);
        lists.has_unknown_order |= unread.len() > 1;
        // Every reader of the whole order precedes every unread append. The tree bundles these
        // edges, whose number would otherwise be quadratic.
        let mut tree = RangeTree::over(&unread);
        if let Some(&last) = next.iter().rfind(|txn| **txn != NONE) {
            lists.edges.push_all(last, &mut tree, DependencyKind::Ww);
        }
        for run in Accesses::runs(self.accesses) {
            let reader = run[0].txn;
            if !lists.committed.contains(reader) {
                continue;
            }
            // The length of the previous read: reading the same version again adds nothing.
            let mut before: Option<usize> = None;
            for access in run {
                let Some(whole) = self.table.list_read(access.action) else { continue };
                let elements = self.by_others(reader, whole, scratch);
                if let Some(element) = elements.last()
                    && let Some(writer) = self.writer(scratch.entry(*element).writer)
                    && lists.committed.contains(writer)
                    && before != Some(elements.len())
                {
                    lists.edges.push(writer, reader, DependencyKind::Wr);
                }
                // Other elements lie between what it read and what it appended. That has already
                // been reported.
                let lost = whole.len() > elements.len()
                    && !self.is_prefix(whole)
                    && (beyond != Some(reader) || !whole.starts_with(&self.order));
                if lost || !self.is_prefix(elements) {
                    lists.has_unknown_order = true;
                    continue;
                }
                if before.replace(elements.len()) == Some(elements.len()) {
                    continue;
                }
                match next[elements.len()] {
                    NONE => lists.edges.push_all(reader, &mut tree, DependencyKind::Rw),
                    writer => lists.edges.push(reader, writer, DependencyKind::Rw),
                }
            }
        }
    }

    /// Returns the committed transactions whose appends no read shows, in ascending order.
    fn unread(&self, lists: &Lists, scratch: &mut Scratch) -> Vec<u32> {
        let mut unread: Vec<u32> = Vec::new();
        for access in self.accesses {
            let Action::Append(element) = access.action else { continue };
            if lists.committed.contains(access.txn) && scratch.entry(element).place == NONE {
                unread.push(access.txn);
            }
        }
        unread.dedup();
        if unread.is_empty() {
            return unread;
        }
        // Reads that contradict the version order may show some of them.
        let mut shown: Vec<u32> = Vec::new();
        for access in self.accesses {
            if let Action::ReadList(list) = access.action
                && lists.committed.contains(access.txn)
                && let elements = self.by_others(access.txn, self.table.list(list), scratch)
                && !self.is_prefix(elements)
            {
                let entries = elements.iter().map(|element| *scratch.entry(*element));
                let unplaced = entries.filter(|entry| entry.place == NONE);
                shown.extend(unplaced.filter_map(|entry| self.writer(entry.writer)));
            }
        }
        shown.sort_unstable();
        unread.retain(|txn| shown.binary_search(txn).is_err());
        unread
    }

    /// Returns the elements of a read without the reader's own appends at the end.
    fn by_others<'e>(
        &self,
        reader: u32,
        elements: &'e [ValueId],
        scratch: &mut Scratch,
    ) -> &'e [ValueId] {
        let is_own = |it: &&ValueId| self.writer(scratch.entry(**it).writer) == Some(reader);
        let own = elements.iter().rev().take_while(is_own).count();
        &elements[..elements.len() - own]
    }

    /// Returns whether a read is a prefix of the version order.
    fn is_prefix(&self, elements: &[ValueId]) -> bool {
        // Without an early exit, the comparison uses vector instructions.
        let differences =
            || elements.iter().zip(&self.order).fold(0, |all, (a, b)| all | a.0 ^ b.0);
        elements.len() <= self.order.len()
            && (elements.as_ptr() == self.shared || differences() == 0)
    }

    fn writer(&self, access: u32) -> Option<u32> {
        self.accesses.get(access as usize).map(|access| access.txn)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::Value;
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    /// Returns appends and reads of six keys. A few reads lack their first element.
    fn random_table(rng: &mut ChaCha8Rng) -> Table {
        let (mut table, mut lists) = (Table::default(), vec![Vec::new(); 6]);
        for step in 0..120 {
            let session = table.add_session(step);
            table.begin(session, Outcome::Ok, None, None);
            let at = rng.random_range(0..lists.len());
            let key = table.key_id(&Value::from(at));
            let action = if step > 60 || rng.random_bool(0.5) {
                lists[at].push(Value::from(step));
                Action::Append(table.value_id(&Value::from(step)))
            } else {
                let lost = usize::from(rng.random_bool(0.03));
                Action::ReadList(table.add_lists(&[lists[at].get(lost..).unwrap_or_default()]))
            };
            table.push(key, action);
        }
        table
    }

    #[test]
    fn the_number_of_threads_changes_nothing() {
        let (mut rng, stop, mut valid) = (ChaCha8Rng::seed_from_u64(1), Stop::when(&|| false), 0);
        for _ in 0..200 {
            let table = random_table(&mut rng);
            let [one, four] = [1, 4].map(|shares| infer_in_shares(&table, shares, &stop));
            assert_eq!(format!("{one:?}"), format!("{four:?}"));
            valid += usize::from(one.findings.is_empty());
        }
        assert!((20..180).contains(&valid), "{valid}");
    }
}
