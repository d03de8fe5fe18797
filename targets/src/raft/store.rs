//! The key-value store, with old versions for open transactions.
//!
//! Each value carries the log index that wrote it. Both are replicated state, so all nodes agree on
//! whether a key has changed since some index. Old versions ([`UndoLog`]) are kept by a node for
//! its own open transactions and are not part of snapshots: a transaction ends with its node
//! anyway.
//!
//! `UndoLog` is an undo log: for each change, it holds the previous value of the key. A read at
//! index `s` returns the value that the first change after `s` replaced, or the current value if
//! there was no such change. Both reads and changes cost O(log changes), and nothing is kept
//! while no transaction needs it.

use super::command::Write;
use crate::replica::Index;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::ops::Bound;

/// The current values.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Store {
    cells: BTreeMap<String, Cell>,
}

/// A value and the log index that wrote it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Cell {
    value: Value,
    at: Index,
}

/// The old versions that open transactions may read.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct UndoLog {
    /// Replaced values, by key and by the log index of the change.
    replaced: BTreeMap<(String, Index), Value>,
    /// Changed keys by log index, which is the order in which they are discarded.
    order: BTreeMap<Index, Vec<String>>,
    /// Changes after this index are kept. None if no transaction needs old versions.
    from: Option<Index>,
}

impl Store {
    /// Returns the value of a key; `null` if it was never written.
    pub(crate) fn get(&self, key: &str) -> Value {
        self.cells.get(key).map_or(Value::Null, |cell| cell.value.clone())
    }

    /// Returns the log index of the last write to a key; 0 if it was never written.
    pub(super) fn changed(&self, key: &str) -> Index {
        self.cells.get(key).map_or(Index(0), |cell| cell.at)
    }

    /// Returns the log index of the last write to any key that begins with `prefix`.
    pub(super) fn changed_below(&self, prefix: &str) -> Index {
        self.below(prefix).map(|(_, cell)| cell.at).max().unwrap_or_default()
    }

    /// Returns all values by key.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.cells.iter().map(|(key, cell)| (key, &cell.value))
    }

    /// Returns the keys that begin with `prefix`.
    pub(super) fn keys_below(&self, prefix: &str) -> impl Iterator<Item = &String> {
        self.below(prefix).map(|(key, _)| key)
    }

    fn below(&self, prefix: &str) -> impl Iterator<Item = (&String, &Cell)> {
        let from = (Bound::Included(prefix), Bound::Unbounded);
        self.cells.range::<str, _>(from).take_while(move |(key, _)| key.starts_with(prefix))
    }

    /// Sets a key's value at a log index.
    pub(crate) fn put(&mut self, key: &str, value: Value, at: Index, undo_log: &mut UndoLog) {
        let before = self.cells.insert(key.to_owned(), Cell { value, at });
        undo_log.record(key, at, before.map_or(Value::Null, |cell| cell.value));
    }

    /// Applies a write at a log index.
    pub(crate) fn write(&mut self, write: &Write, at: Index, undo_log: &mut UndoLog) {
        self.put(write.key(), write.apply_to(self.get(write.key())), at, undo_log);
    }

    /// Returns the value that a key had at log index `at`, which must not be before
    /// [`UndoLog::from`].
    pub(super) fn get_at(&self, key: &str, at: Index, undo_log: &UndoLog) -> Value {
        let later = undo_log.replaced.range((key.to_owned(), at.next())..);
        let first = later.take_while(|((found, _), _)| found == key).next();
        first.map_or_else(|| self.get(key), |(_, value)| value.clone())
    }
}

impl UndoLog {
    /// Returns the index after which changes are kept, if any are.
    pub(crate) fn start(&self) -> Option<Index> {
        self.from
    }

    /// Keeps all changes after `from` from now on, and discards earlier ones. With `None`,
    /// discards everything.
    ///
    /// Discarded changes cannot be restored: `from` may only increase, or start at the current
    /// index.
    pub(crate) fn keep(&mut self, from: Option<Index>) {
        self.from = from;
        let keep = from.map_or_default(|from| self.order.split_off(&from.next()));
        for (at, keys) in std::mem::replace(&mut self.order, keep) {
            for key in keys {
                self.replaced.remove(&(key, at));
            }
        }
    }

    fn record(&mut self, key: &str, at: Index, before: Value) {
        if self.from.is_none() {
            return;
        }
        // A key's first change at an index holds the value from before that index.
        let slot = (key.to_owned(), at);
        if let std::collections::btree_map::Entry::Vacant(vacant) = self.replaced.entry(slot) {
            vacant.insert(before);
            self.order.entry(at).or_default().push(key.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn name(key: u8) -> String {
        format!("k{key}")
    }

    proptest! {
        /// A read at an index returns the value at that index, whatever was discarded before.
        #[test]
        fn old_versions_can_be_read_until_they_are_discarded(
            changes in prop::collection::vec((0u8..4, any::<bool>(), 0u8..3), 0..40),
            snapshots in prop::collection::vec(0u64..40, 0..4),
        ) {
            let (mut store, mut undo_log) = (Store::default(), UndoLog::default());
            let mut states = vec![store.clone()];
            let mut from: Option<Index> = None;
            for (number, (key, append, _)) in changes.iter().enumerate() {
                let at = Index(number as u64 + 1);
                if snapshots.contains(&(at.0 - 1)) {
                    from = Some(from.unwrap_or(at.prev()));
                    undo_log.keep(from);
                }
                let value = Value::from(number);
                let key = name(*key);
                let write =
                    if *append { Write::Append(key, value) } else { Write::Set(key, value) };
                store.write(&write, at, &mut undo_log);
                states.push(store.clone());
            }
            let Some(from) = from else {
                prop_assert!(undo_log.replaced.is_empty());
                return Ok(());
            };
            let last = Index(states.len() as u64 - 1);
            let middle = Index(u64::midpoint(from.0, last.0));
            for keep in [from, middle] {
                undo_log.keep(Some(keep));
                for at in keep.0..=last.0 {
                    for key in (0..4).map(name) {
                        let then = states[at as usize].get(&key);
                        prop_assert_eq!(store.get_at(&key, Index(at), &undo_log), then, "{} at {}", key, at);
                    }
                }
            }
            undo_log.keep(None);
            prop_assert!(undo_log.replaced.is_empty() && undo_log.order.is_empty());
        }
    }

    #[test]
    fn the_last_change_below_a_prefix_is_found() {
        let (mut store, mut undo_log) = (Store::default(), UndoLog::default());
        for (at, key) in [(1, "a/1"), (2, "b/1"), (3, "a/2"), (4, "c")] {
            store.put(key, Value::from(at), Index(at), &mut undo_log);
        }
        assert_eq!(store.changed_below("a/"), Index(3));
        assert_eq!(store.changed_below("d"), Index(0));
        assert_eq!(store.keys_below("a/").count(), 2);
        assert_eq!((store.changed("b/1"), store.changed("b")), (Index(2), Index(0)));
    }
}
