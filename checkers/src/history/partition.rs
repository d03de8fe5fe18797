//! Groups the operations of a history by key, so that each key can be checked cheaply.
//!
//! One pass numbers the keys; then the positions of operations are grouped by key. Events are not
//! copied.

use super::tables::NONE;
use super::{EventType, EventView, History, OpView, Operation};
use crate::FxMap;
use crate::grouped::Grouped;
use crate::value::Value;
use std::hint::black_box;

/// The client operations of a history, grouped by key. Keys are in the order of their first
/// operation.
#[derive(Debug)]
pub struct Partition<'a> {
    history: &'a History,
    keys: Vec<Option<&'a Value>>,
    positions: Grouped<u32>,
}

/// The operations of one key.
#[derive(Clone, Copy, Debug)]
pub struct KeyGroup<'a> {
    /// The key; `None` for operations without one.
    pub key: Option<&'a Value>,
    /// Positions in [`History::operations`], in ascending order.
    pub positions: &'a [u32],
    history: &'a History,
}

impl History {
    /// Groups the client operations by key, in O(n) time and with 4 bytes for each operation.
    pub fn by_key(&self) -> Partition<'_> {
        // The tables keep equal keys apart if they are written differently, as `1` and `1.0` are.
        let mut numbers: FxMap<Option<&Value>, u32> = FxMap::default();
        let mut keys = Vec::new();
        let stored = self.tables.keys.items.len();
        let stored_key = |op: &Operation| stored.min(self.rows[op.invoke.0 as usize].link as usize);
        let mut number_of = vec![NONE; stored + 1];
        for (position, operation) in self.operations.iter().enumerate() {
            let number = &mut number_of[stored_key(operation)];
            if *number == NONE {
                let key = self.op(position).key();
                *number = *numbers.entry(key).or_insert_with(|| {
                    keys.push(key);
                    keys.len() as u32 - 1
                });
            }
        }
        let positions = || self.operations.iter().map(|op| number_of[stored_key(op)]).zip(0..);
        let positions = Grouped::new(keys.len(), positions);
        Partition { history: self, keys, positions }
    }
}

impl Partition<'_> {
    /// Returns the number of keys. Operations without a key count as one key.
    pub fn len(&self) -> usize {
        self.keys.len()
    }

    /// Returns whether there are no operations.
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// Returns the group of the key with this number.
    pub fn group(&self, number: usize) -> KeyGroup<'_> {
        let positions = self.positions.of(number as u32);
        KeyGroup { key: self.keys[number], positions, history: self.history }
    }

    /// Returns all groups, in the order of the keys' first operations.
    pub fn groups(&self) -> impl ExactSizeIterator<Item = KeyGroup<'_>> {
        (0..self.len()).map(|number| self.group(number))
    }
}

impl<'a> KeyGroup<'a> {
    /// Returns a group with only some of its operations, given by their positions in the history
    /// in ascending order.
    pub(crate) fn only(&self, positions: &'a [u32]) -> KeyGroup<'a> {
        KeyGroup { positions, ..*self }
    }

    /// Returns the history that the group belongs to.
    pub(crate) fn history(&self) -> &'a History {
        self.history
    }

    /// Returns the operations with their events, in the order of their invocations.
    pub fn ops(&self) -> impl ExactSizeIterator<Item = OpView<'a>> + Clone + use<'a> {
        let KeyGroup { history, positions, .. } = *self;
        positions.iter().enumerate().map(move |(at, position)| {
            if at % PREFETCH == 0 && history.operations.len() > CACHED {
                prefetch(history, &positions[at..positions.len().min(at + PREFETCH)]);
            }
            history.op(*position as usize)
        })
    }
}

/// The number of operations whose events are prefetched at a time.
const PREFETCH: usize = 128;
/// A history with up to this many operations stays in the cache, and needs no prefetching.
const CACHED: usize = 1 << 14;

/// Prefetches operations that are scattered in memory, then their events, values and items. The
/// accesses of one round do not depend on each other, so the processor can wait for all of them at
/// once; later accesses would wait one by one.
fn prefetch(history: &History, positions: &[u32]) {
    let operations = || positions.iter().map(|position| history.operations[*position as usize]);
    let round = |fetch: fn(EventView<'_>) -> bool| {
        let both = operations().map(|op| [op.invoke, op.complete().unwrap_or(op.invoke)]);
        let fetch = |index| fetch(history.event(index));
        black_box(both.fold(false, |seen, [a, b]| seen ^ fetch(a) ^ fetch(b)));
    };
    black_box(operations().fold(0, |seen, op| seen ^ op.invoke.0));
    round(|event| event.kind() == EventType::Ok);
    round(|event| event.value().is_null());
    round(|event| event.value().as_list().and_then(<[Value]>::first).is_some_and(Value::is_null));
}

#[cfg(test)]
mod tests {
    use crate::support::history_of;
    use crate::value::Value;

    #[test]
    fn keys_are_ordered_by_first_appearance() {
        let line = |(process, key): (usize, &str)| format!("{process} invoke read {key} null");
        let keys = [r#""a""#, r#""b""#, "null", r#""a""#, "7", "-"];
        let history = history_of(keys.into_iter().enumerate().map(line));
        let partition = history.by_key();
        let groups = partition.groups().map(|group| (group.key.cloned(), group.positions.to_vec()));
        let expected = [
            (Some(Value::str("a")), vec![0, 3]),
            (Some(Value::str("b")), vec![1]),
            (None, vec![2, 5]),
            (Some(Value::Int(7)), vec![4]),
        ];
        assert_eq!(groups.collect::<Vec<_>>(), expected);
        let ops: Vec<_> = partition.group(0).ops().map(|op| op.invoke.index.0).collect();
        assert_eq!(ops, [0, 3]);
    }
}
