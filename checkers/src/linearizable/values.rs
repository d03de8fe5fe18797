//! Numbers for the values of a history, and groups of values that operations link.

use crate::FxMap;
use crate::value::Value;
use petgraph::unionfind::UnionFind;

/// Numbers values in the order in which they appear, without copying them.
#[derive(Default)]
pub(super) struct Numbers<'a> {
    /// The values by number.
    pub(super) values: Vec<&'a Value>,
    /// Most values are integers, which this finds without following a reference.
    integers: FxMap<i64, u32>,
    others: FxMap<&'a Value, u32>,
}

impl<'a> Numbers<'a> {
    /// Returns the number of a value.
    pub(super) fn id(&mut self, value: &'a Value) -> u32 {
        let next = self.values.len() as u32;
        let id = match value {
            Value::Int(n) => *self.integers.entry(*n).or_insert(next),
            other => *self.others.entry(other).or_insert(next),
        };
        if id == next {
            self.values.push(value);
        }
        id
    }

    /// Returns whether a value has a number.
    pub(super) fn has(&self, value: &Value) -> bool {
        match value {
            Value::Int(n) => self.integers.contains_key(n),
            other => self.others.contains_key(other),
        }
    }
}

/// Groups of values, identified by any of their members. Each value begins in a group of its own.
#[derive(Default)]
pub(super) struct ValueGroups {
    numbers: FxMap<Value, u32>,
    groups: UnionFind<u32>,
}

impl ValueGroups {
    /// Returns the member that represents a value.
    pub(super) fn member(&mut self, value: &Value) -> u32 {
        if let Some(number) = self.numbers.get(value) {
            return *number;
        }
        let number = self.fresh();
        self.numbers.insert(value.clone(), number);
        number
    }

    /// Returns the member of a new group without a value.
    pub(super) fn fresh(&mut self) -> u32 {
        self.groups.new_set()
    }

    /// Merges the groups of two members.
    pub(super) fn link(&mut self, a: u32, b: u32) {
        self.groups.union(a, b);
    }

    /// Returns the same number for all members of a group.
    pub(super) fn group(&mut self, member: u32) -> u32 {
        self.groups.find_mut(member)
    }
}
