//! Lists of values, which share their items with other lists.
//!
//! A list is a range in an immutable array. Usually it has the array to itself. The lists of a
//! history are *packed*: thousands of them use one array, so none needs an allocation of its own.
//! A list that repeats the beginning of another uses the same items. Reads of a list that only
//! grows therefore take 24 bytes each, however many numbers they return.

use super::Value;
use rustc_hash::FxBuildHasher;
use std::fmt;
use std::hash::BuildHasher;
use std::ops::Range;
use std::sync::Arc;

/// The items of a [`Value::List`]. Dereferences to a slice; clones share memory.
#[derive(Clone, Default)]
pub struct List {
    /// `None` if the list is empty, or until its [`Packer`] has finished. The box keeps the pointer
    /// thin, so that a value fits into 24 bytes.
    array: Option<Arc<Box<[Value]>>>,
    start: u32,
    len: u32,
}

impl std::ops::Deref for List {
    type Target = [Value];

    #[inline]
    fn deref(&self) -> &[Value] {
        let start = self.start as usize;
        self.array.as_ref().map_or(&[], |array| &array[start..start + self.len as usize])
    }
}

/// Copies the items first, if they are shared.
impl std::ops::DerefMut for List {
    fn deref_mut(&mut self) -> &mut [Value] {
        let len = self.len();
        if self.array.as_ref().is_some_and(|array| array.len() != len) {
            *self = self.to_vec().into();
        }
        match &mut self.array {
            Some(array) => Arc::<Box<[Value]>>::make_mut(array),
            None => &mut [],
        }
    }
}

impl From<Box<[Value]>> for List {
    fn from(items: Box<[Value]>) -> List {
        let len = position(items.len());
        List { array: (len > 0).then(|| Arc::new(items)), start: 0, len }
    }
}

impl From<Vec<Value>> for List {
    fn from(items: Vec<Value>) -> List {
        items.into_boxed_slice().into()
    }
}

impl FromIterator<Value> for List {
    fn from_iter<I: IntoIterator<Item = Value>>(items: I) -> List {
        Box::<[Value]>::from_iter(items).into()
    }
}

impl fmt::Debug for List {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).fmt(f)
    }
}

fn position(at: usize) -> u32 {
    u32::try_from(at).expect("2^32 items would take 100 GB")
}

/// The number of prefixes that a packer remembers.
const PREFIXES: usize = 1 << 13;

/// Packs lists into one array for each depth of nesting.
///
/// The lists that it returns look empty until [`Packer::finish`]. A list can only use the items of
/// an earlier one, so the events of a history are packed from last to first.
pub(crate) struct Packer {
    levels: [Vec<Value>; Packer::DEPTH],
    /// Where the latest prefix with each hash begins in its level.
    starts: Vec<u32>,
}

impl Packer {
    /// Lists that are nested in this many others are not packed. Transactions need three levels.
    pub(crate) const DEPTH: usize = 4;

    pub(crate) fn new() -> Packer {
        Packer { levels: Default::default(), starts: vec![0; PREFIXES] }
    }

    /// Returns a packer with room for a little more than these numbers of items in each level.
    pub(crate) fn with_room(sizes: [usize; Packer::DEPTH]) -> Packer {
        Packer { levels: sizes.map(|size| Vec::with_capacity(size + size / 8)), ..Packer::new() }
    }

    /// Begins a list that is nested in `depth` others, and returns its start.
    pub(crate) fn open(&self, depth: usize) -> usize {
        self.levels[depth].len()
    }

    /// Adds an item to the open list.
    #[inline]
    pub(crate) fn push(&mut self, depth: usize, item: Value) {
        self.levels[depth].push(item);
    }

    /// Returns the list of the items at these places of some level.
    #[inline]
    pub(crate) fn list(places: Range<u32>) -> Value {
        let len = places.end - places.start;
        Value::List(List { array: None, start: if len > 0 { places.start } else { 0 }, len })
    }

    /// Ends the list that began at `start`, and returns it.
    #[inline]
    pub(crate) fn since(&self, depth: usize, start: usize) -> Value {
        Packer::list(position(start)..position(self.open(depth)))
    }

    /// Ends the list that began at `start`, and returns it or an identical earlier one.
    fn close(&mut self, depth: usize, mut start: usize) -> Value {
        let level = &mut self.levels[depth];
        let (before, items) = level.split_at(start);
        let len = items.len();
        if let Some(hash) = items.iter().try_fold(0, mix) {
            let earlier = self.starts[slot(hash, PREFIXES)] as usize;
            if before.get(earlier..earlier + len).is_some_and(|them| are_identical(them, items)) {
                level.truncate(start);
                start = earlier;
            } else {
                let mut hash = 0;
                for item in items {
                    hash = mix(hash, item).unwrap_or_default();
                    self.starts[slot(hash, PREFIXES)] = position(start);
                }
            }
        }
        Packer::list(position(start)..position(start + len))
    }

    /// Completes the lists among `values` that this packer returned, and packs the others.
    pub(crate) fn finish(mut self, values: &mut [Value]) {
        let is_loose = |value: &Value| matches!(value, Value::List(List { array: Some(_), .. }));
        for value in values.iter_mut().rev().filter(|value| is_loose(value)) {
            *value = self.copy(value, 0);
        }
        let mut inner = None;
        for mut level in self.levels.into_iter().rev() {
            attach(&mut level, inner.as_ref());
            inner = Some(Arc::new(level.into_boxed_slice()));
        }
        attach(values, inner.as_ref());
    }

    /// Returns a packed copy of a list that has an array to itself, and a clone of anything else.
    fn copy(&mut self, value: &Value, depth: usize) -> Value {
        match value {
            Value::List(List { array: Some(items), len, .. })
                if depth < Packer::DEPTH && items.len() == *len as usize =>
            {
                let start = self.open(depth);
                for item in items.iter() {
                    let item = self.copy(item, depth + 1);
                    self.push(depth, item);
                }
                self.close(depth, start)
            }
            other => other.clone(),
        }
    }
}

/// Gives unfinished lists their array.
fn attach(values: &mut [Value], items: Option<&Arc<Box<[Value]>>>) {
    for value in values {
        if let Value::List(List { array: array @ None, len: 1.., .. }) = value {
            *array = items.cloned();
        }
    }
}

/// Returns the place of a value in a cache of `size` entries, or `None` if the value is too rare or
/// too large to look for an identical one.
#[inline]
pub(crate) fn cache_slot(value: &Value, size: usize) -> Option<usize> {
    let hash = match value {
        Value::List(List { array: None, start, .. }) => spread(1 << 32 | u64::from(*start)),
        Value::List(items) if items.len() <= 4 => items.iter().try_fold(1, mix)?,
        other => mix(0, other)?,
    };
    Some(slot(hash, size))
}

/// Adds a value of the common simple types to a hash; `None` for other types.
#[inline]
fn mix(hash: u64, value: &Value) -> Option<u64> {
    let word = match value {
        Value::Int(n) => *n as u64,
        Value::Null => 1 << 40,
        Value::Bool(b) => 2 << 40 | u64::from(*b),
        other => FxBuildHasher.hash_one(other.as_str()?),
    };
    Some(spread(hash.rotate_left(5) ^ word))
}

/// Spreads the differences between words over the high bits.
#[inline]
pub(crate) fn spread(word: u64) -> u64 {
    word.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

/// Returns the high bits of a hash. `size` is a power of two.
#[inline]
pub(crate) fn slot(hash: u64, size: usize) -> usize {
    (hash >> (64 - size.ilog2())) as usize
}

/// Returns whether one value can replace the other. Equal values may differ in how they are
/// written, as `1` and `1.0` do.
#[inline]
pub(crate) fn is_identical(a: &Value, b: &Value) -> bool {
    match (a, b) {
        (Value::Int(a), Value::Int(b)) => a == b,
        (Value::Str(a), Value::Str(b)) => a == b,
        _ => is_identical_other(a, b),
    }
}

fn is_identical_other(a: &Value, b: &Value) -> bool {
    match (a, b) {
        (Value::List(a), Value::List(b)) => match (&a.array, &b.array) {
            (None, None) => (a.start, a.len) == (b.start, b.len),
            (Some(_), Some(_)) => are_identical(a, b),
            _ => false,
        },
        (Value::Set(a), Value::Set(b)) => are_identical(a, b),
        (Value::Map(a), Value::Map(b)) => {
            a.len() == b.len()
                && a.iter()
                    .zip(b)
                    .all(|(a, b)| is_identical(&a.0, &b.0) && is_identical(&a.1, &b.1))
        }
        (Value::Tagged(a), Value::Tagged(b)) => a.0 == b.0 && is_identical(&a.1, &b.1),
        (Value::Float(a), Value::Float(b)) => a.to_bits() == b.to_bits(),
        (Value::BigInt(a), Value::BigInt(b))
        | (Value::Decimal(a), Value::Decimal(b))
        | (Value::Ratio(a), Value::Ratio(b)) => a == b,
        _ => std::mem::discriminant(a) == std::mem::discriminant(b) && a == b,
    }
}

fn are_identical(a: &[Value], b: &[Value]) -> bool {
    a.len() == b.len() && a.iter().zip(b).all(|(a, b)| is_identical(a, b))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_of_a_growing_list_share_their_items() {
        let texts = ["[[7,[1]]]", "[[7,[1,2]],[]]", "[[7,[1,2,3]]]", "[[[[[[1]]]]],{\"a\":[1]}]"];
        let mut values = texts.map(|text| Value::from_json(text).unwrap());
        Packer::new().finish(&mut values);
        assert_eq!(values.each_ref().map(Value::to_string), texts);
        let read = |at: usize| {
            values[at].as_list().unwrap()[0].as_list().unwrap()[1].as_list().unwrap().as_ptr()
        };
        assert_eq!([read(0), read(1)], [read(2); 2]);
    }

    #[test]
    fn equal_values_that_are_written_differently_are_not_identical() {
        let json = |text| Value::from_json(text).unwrap();
        for (a, b) in [
            (Value::Int(1), Value::Float(1.0)),
            (Value::Float(0.0), Value::Float(-0.0)),
            (Value::Ratio("1/2".into()), Value::Ratio("2/4".into())),
            (Value::from([1]), Value::list([Value::Float(1.0)])),
            (json(r#"{"a":1,"b":2}"#), json(r#"{"b":2,"a":1}"#)),
        ] {
            assert!(a == b && !is_identical(&a, &b) && is_identical(&b, &b.clone()), "{a:?}");
        }
    }
}
