//! Stores what events have in common, so that an event consists of a few numbers.
//!
//! Names, keys and *shapes* (who did what on which node) are stored once. A value is stored again
//! unless it was seen recently: most written values are unique, so an index of all values would
//! take as much memory as it saves. Errors and extra fields are rare, so only the events that have
//! them pay for them.
//!
//! Each thread of a reader fills tables of its own, which the history then absorbs.

use super::{Event, EventType, Nanos, OpIndex, Process};
use crate::value::{Name, Packer, Value, cache_slot, is_identical};
use hashbrown::HashTable;
use rustc_hash::FxBuildHasher;
use std::hash::{BuildHasher, Hash};

/// The number of something that an event lacks. As the number of a value, it means `null`.
pub(super) const NONE: u32 = u32::MAX;

/// The number of recent values that are remembered.
const RECENT: usize = 1 << 11;

/// The number of values whose lists are packed together.
const PACK: usize = 1 << 12;

/// An event whose fields are numbers in the tables.
#[derive(Clone, Copy, Debug)]
pub(super) struct Entry {
    pub(super) index: OpIndex,
    pub(super) time: Nanos,
    pub(super) key: u32,
    pub(super) body: Body,
}

/// The fields of an event other than its index, time and key.
#[derive(Clone, Copy, Debug)]
pub(super) struct Body {
    /// From the highest bits to the lowest: the number of the shape, one bit that shows whether the
    /// event has details, and two for its type.
    bits: u32,
    /// The number of the details if there are any, otherwise that of the value.
    value: u32,
}

impl Body {
    const HAS_DETAILS: u32 = 1 << 2;
    const SHAPE_SHIFT: u32 = 3;

    #[inline]
    pub(super) fn kind(self) -> EventType {
        EventType::ALL[self.bits as usize & 3]
    }

    #[inline]
    fn shape(self) -> usize {
        (self.bits >> Body::SHAPE_SHIFT) as usize
    }

    #[inline]
    fn has_details(self) -> bool {
        self.bits & Body::HAS_DETAILS != 0
    }
}

/// A process, and the numbers of the names of an operation and of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Shape {
    pub(super) process: Process,
    pub(super) f: u32,
    pub(super) node: u32,
}

/// The numbers of the value, the error and the extra fields of an event.
#[derive(Clone, Copy, Debug)]
pub(super) struct Details {
    pub(super) value: u32,
    pub(super) error: u32,
    pub(super) extra: u32,
}

/// Distinct items, numbered from 0.
#[derive(Clone, Debug)]
pub(super) struct Distinct<T> {
    pub(super) items: Vec<T>,
    numbers: HashTable<u32>,
}

impl<T> Default for Distinct<T> {
    fn default() -> Self {
        Distinct { items: Vec::new(), numbers: HashTable::new() }
    }
}

impl<T: Hash> Distinct<T> {
    /// Returns the number of the item that is the same as `like`, and adds one if there is none.
    #[inline]
    fn number<L: Hash + ?Sized>(
        &mut self,
        like: &L,
        is_same: impl Fn(&T, &L) -> bool,
        make: impl FnOnce(&L) -> T,
    ) -> u32 {
        let (hash, items) = (FxBuildHasher.hash_one(like), &mut self.items);
        if let Some(known) = self.numbers.find(hash, |at| is_same(&items[*at as usize], like)) {
            return *known;
        }
        let number = push(items, make(like));
        self.numbers.insert_unique(hash, number, |at| FxBuildHasher.hash_one(&items[*at as usize]));
        number
    }
}

/// Everything that the numbers in events refer to.
#[derive(Clone, Debug, Default)]
pub(super) struct Tables {
    pub(super) names: Distinct<Name>,
    pub(super) keys: Distinct<Value>,
    shapes: Distinct<Shape>,
    values: Vec<Value>,
    details: Vec<Details>,
    pub(super) extras: Vec<Box<[(Name, Value)]>>,
    /// The number of the latest value with each hash.
    recent: Vec<u32>,
    /// The lists among this many values are packed.
    packed: usize,
    /// The sorts of the steps in those lists; see [`step_bit`].
    steps: u128,
}

impl Tables {
    #[inline]
    pub(super) fn shape(&self, body: Body) -> &Shape {
        &self.shapes.items[body.shape()]
    }

    #[inline]
    pub(super) fn details(&self, body: Body) -> Details {
        if body.has_details() {
            return self.details[body.value as usize];
        }
        Details { value: body.value, error: NONE, extra: NONE }
    }

    #[inline]
    pub(super) fn value(&self, number: u32) -> Option<&Value> {
        self.values.get(number as usize)
    }

    #[inline]
    pub(super) fn key(&self, number: u32) -> Option<&Value> {
        self.keys.items.get(number as usize)
    }

    #[inline]
    pub(super) fn extra(&self, body: Body) -> &[(Name, Value)] {
        self.extras.get(self.details(body).extra as usize).map_or(&[], |extra| extra)
    }

    /// Returns whether the numbers are about to run out, which takes more than 8 GB.
    pub(super) fn is_full(&self) -> bool {
        self.shapes.items.len() >= 1 << 28 || self.values.len() >= 1 << 31
    }

    /// Adds the fields of an event.
    pub(super) fn add(&mut self, event: Event) -> Entry {
        let Event { index, time, process, kind, f, key, value, error, node, extra } = event;
        let mut name = |name: &Name| self.names.number(name, Name::eq, Name::clone);
        let shape = Shape { process, f: name(&f), node: node.as_ref().map_or(NONE, name) };
        let details = Details {
            value: self.add_value(value),
            // Unlike a value, an error that is `null` differs from none.
            error: error.map_or(NONE, |error| self.store(error)),
            extra: extra.map_or(NONE, |extra| push(&mut self.extras, extra)),
        };
        let key = key.map_or(NONE, |key| self.add_key(&key));
        Entry { index, time, key, body: self.add_body(kind, shape, details) }
    }

    #[inline]
    pub(super) fn add_name(&mut self, text: &str) -> u32 {
        self.names.number(text, |name, text| name.as_str() == text, |text| text.into())
    }

    #[inline]
    pub(super) fn add_key(&mut self, key: &Value) -> u32 {
        self.keys.number(key, is_identical, Value::clone)
    }

    #[inline]
    pub(super) fn add_value(&mut self, value: Value) -> u32 {
        if value.is_null() { NONE } else { self.store(value) }
    }

    /// Adds a value without looking for an identical one.
    #[inline]
    pub(super) fn add_new_value(&mut self, value: Value) -> u32 {
        push(&mut self.values, value)
    }

    fn store(&mut self, value: Value) -> u32 {
        let Some(slot) = cache_slot(&value, RECENT) else { return push(&mut self.values, value) };
        if self.recent.is_empty() {
            self.recent = vec![NONE; RECENT];
        }
        if !self.value(self.recent[slot]).is_some_and(|known| is_identical(known, &value)) {
            self.recent[slot] = push(&mut self.values, value);
        }
        self.recent[slot]
    }

    #[inline]
    fn add_shape(&mut self, shape: Shape) -> u32 {
        self.shapes.number(&shape, Shape::eq, Shape::clone)
    }

    #[inline]
    pub(super) fn add_body(&mut self, kind: EventType, shape: Shape, details: Details) -> Body {
        let bits = self.add_shape(shape) << Body::SHAPE_SHIFT | kind as u32;
        if details.error == NONE && details.extra == NONE {
            return Body { bits, value: details.value };
        }
        Body { bits: bits | Body::HAS_DETAILS, value: push(&mut self.details, details) }
    }

    /// Returns a body like this one, with other extra fields.
    pub(super) fn with_extra(&mut self, body: Body, extra: Vec<(Name, Value)>) -> Body {
        let extra = push(&mut self.extras, extra.into());
        self.add_body(body.kind(), *self.shape(body), Details { extra, ..self.details(body) })
    }

    /// Packs the lists of the latest values, if there are enough of them.
    pub(super) fn pack_if_due(&mut self) {
        if self.values.len() - self.packed >= PACK {
            self.pack(Packer::new());
        }
    }

    /// Packs the lists of the latest values, some of which may come from this packer.
    pub(super) fn pack(&mut self, packer: Packer) {
        packer.finish(&mut self.values[self.packed..]);
        self.steps = self.steps();
        self.packed = self.values.len();
    }

    /// Returns the bits of all steps in the values.
    pub(super) fn steps(&self) -> u128 {
        let steps = self.values[self.packed..].iter().filter_map(Value::as_list).flatten();
        let bit = |step: &[Value]| Some(step_bit(step.first()?.as_str()?, step.get(2)));
        steps.filter_map(Value::as_list).filter_map(bit).fold(self.steps, |all, bit| all | bit)
    }

    /// Adds the content of other tables, whose lists are packed. Returns a function that renumbers
    /// their entries.
    pub(super) fn absorb(&mut self, mut other: Tables) -> impl Fn(Entry) -> Entry + use<> {
        let renumber = |numbers: &[u32], old: u32| *numbers.get(old as usize).unwrap_or(&NONE);
        let shift = |by: usize, old: u32| if old == NONE { NONE } else { old + by as u32 };
        let names: Vec<u32> = other.names.items.iter().map(|name| self.add_name(name)).collect();
        let keys: Vec<u32> = other.keys.items.iter().map(|key| self.add_key(key)).collect();
        let shapes = other.shapes.items.iter().map(|&Shape { process, f, node }| {
            self.add_shape(Shape { process, f: renumber(&names, f), node: renumber(&names, node) })
        });
        let shapes: Vec<u32> = shapes.collect();
        let (values, details, extras) = (self.values.len(), self.details.len(), self.extras.len());
        self.details.extend(other.details.iter().map(|old| Details {
            value: shift(values, old.value),
            error: shift(values, old.error),
            extra: shift(extras, old.extra),
        }));
        self.steps = self.steps() | other.steps;
        self.values.append(&mut other.values);
        self.extras.append(&mut other.extras);
        self.packed = self.values.len();
        move |entry| {
            let old = entry.body;
            let flags = old.bits & ((1 << Body::SHAPE_SHIFT) - 1);
            let bits = shapes[old.shape()] << Body::SHAPE_SHIFT | flags;
            let value = shift(if old.has_details() { details } else { values }, old.value);
            Entry { key: renumber(&keys, entry.key), body: Body { bits, value }, ..entry }
        }
    }
}

/// Returns the bit for steps such as `["r", key, value]`, by their name and by whether the value is
/// `null`, a list, or neither. Rare names share their bits with others.
#[inline]
pub(super) fn step_bit(name: &str, value: Option<&Value>) -> u128 {
    let (is_null, is_list) =
        (value.is_none_or(Value::is_null), matches!(value, Some(Value::List(_))));
    let name = (name.len() + usize::from(name.bytes().next().unwrap_or(0))) % 32;
    1 << (4 * name + 2 * usize::from(is_list) + usize::from(is_null))
}

/// Adds an item, and returns its number.
#[inline]
fn push<T>(items: &mut Vec<T>, item: T) -> u32 {
    items.push(item);
    items.len() as u32 - 1
}
