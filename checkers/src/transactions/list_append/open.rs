//! Collects the known facts about the versions of lists. Only the order of appends that nobody
//! read is open.

use super::Lists;
use crate::transactions::access::Accesses;
use crate::transactions::kind::AnomalyKind;
use crate::transactions::scratch::{NONE, Scratch};
use crate::transactions::table::{Action, KeyId, Outcome, Table, ValueId};
use crate::transactions::version_order::{NO_WRITER, ObservationKind, VersionFacts};

/// Returns everything that the reads of lists show about versions. Takes linear time, like the
/// inference of dependencies.
pub(in crate::transactions) fn facts(table: &Table, lists: &Lists) -> VersionFacts {
    let mut facts = VersionFacts::new(table.keys());
    let mut scratch = Scratch::new(table.values());
    // For each transaction, the last key to whose list of writers it was added.
    let mut noted = vec![NONE; table.len()];
    let mut own: Vec<ValueId> = Vec::new();
    for key in (0..table.keys() as u32).map(KeyId) {
        let accesses = lists.accesses.of_key(key);
        let counts = |txn: &u32| lists.committed.contains(*txn);
        let mut note = |txn: u32| std::mem::replace(&mut noted[txn as usize], key.0) != key.0;
        let (mut known, mut unread) = (Vec::new(), Vec::new());
        // For each number of elements, the writer of the version with that length.
        let order = agreed_order(table, lists, key, &mut scratch);
        let mut left_by = vec![NO_WRITER];
        for element in order {
            let writer = scratch.entry(*element).writer;
            known.extend((writer != NONE && note(writer)).then_some(writer));
            left_by.push(known.last().copied().unwrap_or(NO_WRITER));
        }
        for access in accesses {
            let Action::Append(element) = access.action else { continue };
            let writer = scratch.entry(element).writer;
            unread.extend((writer != NONE && note(writer)).then_some(writer));
        }
        facts.add_writers(key, &known, &unread);
        let mut versions = vec![None; left_by.len()];
        for run in Accesses::runs(accesses).filter(|run| counts(&run[0].txn)) {
            let reader = run[0].txn;
            let mut before = None;
            own.clear();
            for access in run {
                if let Action::Append(element) = access.action {
                    own.push(element);
                }
                // Only its appends so far are its own: others may have appended equal elements.
                let read = table.list_read(access.action);
                let Some(seen) = read.and_then(|read| read.strip_suffix(own.as_slice())) else {
                    continue;
                };
                if before.replace(seen.len()) != Some(seen.len()) && order.starts_with(seen) {
                    let writer = left_by[seen.len()];
                    let version = versions[seen.len()]
                        .get_or_insert_with(|| facts.add_versions(key, [writer]));
                    facts.add_observation(reader, *version, ObservationKind::Read);
                }
            }
        }
    }
    facts.arrange(table)
}

/// Returns the keys whose reads disagree on the order of committed elements, in ascending order.
pub(in crate::transactions) fn disputed_keys(table: &Table, lists: &Lists) -> Vec<KeyId> {
    let mut scratch = Scratch::new(table.values());
    let is_disputed = |key: &KeyId| {
        agreed_order(table, lists, *key, &mut scratch) != order_of(table, lists, *key)
    };
    (0..table.keys() as u32).map(KeyId).filter(is_disputed).collect()
}

/// Returns the known order of a key's elements, or none of them if another read disagrees on the
/// committed ones: the longest read may then be the dirty one. Leaves their writers in `scratch`.
fn agreed_order<'t>(
    table: &'t Table,
    lists: &Lists,
    key: KeyId,
    scratch: &mut Scratch,
) -> &'t [ValueId] {
    scratch.next_key();
    let accesses = lists.accesses.of_key(key).iter();
    let accesses = accesses.filter(|access| lists.committed.contains(access.txn));
    for access in accesses.clone() {
        if let Action::Append(element) = access.action {
            scratch.entry(element).writer = access.txn;
        }
    }
    let order = order_of(table, lists, key);
    if !lists.findings.kinds.contains(AnomalyKind::IncompatibleOrder) {
        return order;
    }
    let mut committed = |elements: &[ValueId]| -> Vec<ValueId> {
        let is_committed = |element: &ValueId| {
            let writer = table.txns().get(scratch.entry(*element).writer as usize);
            writer.is_some_and(|writer| writer.outcome == Outcome::Ok)
        };
        elements.iter().copied().filter(is_committed).collect()
    };
    let longest = committed(order);
    let agrees = accesses
        .filter_map(|access| table.list_read(access.action))
        .all(|read| committed(read).iter().zip(&longest).all(|(a, b)| a == b));
    if agrees { order } else { &[] }
}

/// Returns the known order of a key's elements.
pub(super) fn order_of<'t>(table: &'t Table, lists: &Lists, key: KeyId) -> &'t [ValueId] {
    lists.longest[key.0 as usize].map_or(&[], |longest| longest.elements(table))
}
