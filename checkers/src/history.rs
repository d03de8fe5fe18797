//! The history of a run: its operations and their results, in the order in which a recorder saw
//! them.
//!
//! The terms are Jepsen's. A *process* is a logical single-threaded client. It *invokes* an
//! operation and gets one completion: `ok` (the operation happened), `fail` (it certainly did not
//! happen) or `info` (the outcome is unknown). After `info`, the operation remains concurrent
//! with everything that follows, and its process number is not used again.
//!
//! ```text
//! index  process  type    f      value
//! 0      0        invoke  write  1
//! 1      1        invoke  read   null
//! 2      0        info    write  1       a timeout: the write may still happen
//! 3      1        ok      read   null    it has not happened yet
//! 4      1        invoke  read   null
//! 5      1        ok      read   1       now it has
//! ```
//!
//! These six [`Event`]s are three [`Operation`]s. One operation precedes another in real time if
//! its completion has a lower index than the invocation of the other. Checkers compare indices and
//! not times, because two events may have the same time.
//!
//! A [`History`] is always well-formed, so no checker has to doubt that. [`Builder`] enforces the
//! rules, and [`jsonl`] reads and writes histories as files.

mod before;
mod declarations;
mod error;
mod event_view;
pub(crate) mod fields;
pub mod jsonl;
mod op_view;
mod pairing;
mod partition;
mod read_error;
mod refusals;
mod tables;

pub(crate) use declarations::{
    EXCERPT, FROM_START, INHERITED, INITIAL, ORIGINAL_INDEX, ORIGINAL_PROCESS, ORIGINAL_TIME,
    REAL_TIME, TIES, set_field,
};
pub use error::HistoryError;
pub use event_view::{EventIter, EventView, Events};
pub(crate) use jsonl::Names;
pub use jsonl::ParsedHistory;
pub(crate) use op_view::verb;
pub use op_view::{ADDS, ASKS, OpView, TAKES};
pub use pairing::Builder;
pub use partition::{KeyGroup, Partition};
pub use read_error::{ReadError, ReadErrorKind};

use crate::value::{Name, Value};
use serde::Serialize;
use std::collections::BTreeSet;
use std::fmt;
use tables::{Body, NONE, Tables};

/// The position of an event in its history, counted from 0 without gaps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct OpIndex(pub u32);

impl OpIndex {
    /// A position after all events.
    pub(crate) const NEVER: OpIndex = OpIndex(u32::MAX);
}

/// Nanoseconds since the start of the run, on a monotonic clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Nanos(pub u64);

/// The process that an event belongs to: a logical single-threaded client, or the nemesis.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Process {
    /// A client with its number.
    Client(u64),
    /// The process that injects faults; written as `"nemesis"`.
    Nemesis,
}

crate::named_enum! {
    /// The type of an event.
    #[derive(Serialize)]
    #[serde(rename_all = "lowercase")]
    pub enum EventType {
        /// The operation begins.
        Invoke = "invoke",
        /// The operation happened.
        Ok = "ok",
        /// The operation certainly did not happen.
        Fail = "fail",
        /// The operation may have happened or may still happen. Events of the nemesis also have
        /// this type.
        Info = "info",
    }
}

/// One line of a history, as it is recorded or read. A [`History`] stores it in less space, and
/// returns it as an [`EventView`].
#[derive(Clone, Debug, PartialEq)]
pub struct Event {
    /// The position in the history.
    pub index: OpIndex,
    /// The time at which the recorder saw the event.
    pub time: Nanos,
    /// The process.
    pub process: Process,
    /// The type: an invocation or a kind of completion.
    pub kind: EventType,
    /// The operation's name: `read`, `write`, `cas`, `txn`, ...
    pub f: Name,
    /// The object that the operation accesses, if there are several.
    pub key: Option<Value>,
    /// The argument in an invocation, the result in a completion.
    pub value: Value,
    /// The reason for `fail` or `info`.
    pub error: Option<Value>,
    /// The node that received the operation.
    pub node: Option<Name>,
    /// Fields that this format does not define, kept as they were read.
    pub extra: Option<Box<[(Name, Value)]>>,
}

impl Event {
    /// Returns an event without optional fields, whose index and time are 0.
    pub fn new(process: Process, kind: EventType, f: Name, value: Value) -> Event {
        let (index, time, key, error, node, extra) = Default::default();
        Event { index, time, process, kind, f, key, value, error, node, extra }
    }

    /// Returns the value of an extra field.
    pub fn field(&self, field: &str) -> Option<&Value> {
        let mut extra = self.extra.iter().flatten();
        extra.find(|(name, _)| name.as_str() == field).map(|(_, value)| value)
    }
}

impl fmt::Display for OpIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl fmt::Display for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Process::Client(number) => write!(f, "{number}"),
            Process::Nemesis => f.write_str("nemesis"),
        }
    }
}

/// An invocation with its completion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The invocation.
    pub invoke: OpIndex,
    /// The index of the completion, or `NONE`.
    complete: u32,
}

impl Operation {
    /// Returns the completion; `None` if the history ends before it, which means the same as
    /// `info`.
    #[inline]
    pub fn complete(self) -> Option<OpIndex> {
        (self.complete != NONE).then_some(OpIndex(self.complete))
    }
}

/// A well-formed history: indices are consecutive from 0, time never goes back, each completion
/// has an invocation, and no process has two operations at once.
///
/// Takes 16 bytes for each event and 8 for each operation. An event with an error takes 12 more,
/// and a value or an item of a list 24, unless it repeats a recent one. Each process takes about 40
/// bytes for each type of its operations.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts about the file")]
pub struct History {
    rows: Vec<Row>,
    blocks: Vec<Block>,
    operations: Vec<Operation>,
    tables: Tables,
    /// The events of the nemesis.
    nemesis: Vec<OpIndex>,
    /// For each name in the tables, whether an operation has it. May lack the last names.
    is_invoked: Vec<bool>,
    /// The times that do not fit into their rows.
    late: Vec<(OpIndex, Nanos)>,
    /// The keys of completions that do not repeat the key of their invocation exactly.
    other_keys: Vec<(OpIndex, u32)>,
    /// Whether the reader has assumed that a `cas` that failed without an error was refused.
    pub(crate) assumes_refusals: bool,
    /// Whether the file may have been cut off inside the result of its last event.
    pub(crate) may_be_cut: bool,
    /// Whether only the order of the file's lines orders events with equal times.
    pub(crate) lacks_indices: bool,
    /// Whether the reader has replaced 0, the initial value of its format, by `null`.
    pub zero_is_null: bool,
}

/// An event in a history.
#[derive(Clone, Copy, Debug)]
struct Row {
    /// Nanoseconds since the first event of the block; `NONE` if that is 4.3 s or more.
    time: u32,
    /// For a completion the position of its operation, otherwise the number of the key.
    link: u32,
    body: Body,
}

/// The number of events in a block.
const BLOCK: usize = 64;

/// The state of a history when a block of events begins.
#[derive(Clone, Copy, Debug)]
struct Block {
    /// The time of the first event.
    time: Nanos,
    /// The number of earlier operations.
    operations: u32,
}

impl History {
    /// Returns all events in order.
    pub fn events(&self) -> Events<'_> {
        Events(self)
    }

    /// Returns all client operations, in the order of their invocations.
    #[inline]
    pub fn operations(&self) -> &[Operation] {
        &self.operations
    }

    /// Returns the event at `index`, which must exist.
    #[inline]
    pub fn event(&self, index: OpIndex) -> EventView<'_> {
        EventView { index, history: self }
    }

    /// Returns all client operations with their events, in the order of their invocations.
    pub fn ops(&self) -> impl ExactSizeIterator<Item = OpView<'_>> + Clone {
        (0..self.operations.len()).map(|position| self.op(position))
    }

    /// Returns the operation at `position` in [`History::operations`], with its events.
    #[inline]
    pub fn op(&self, position: usize) -> OpView<'_> {
        let operation = self.operations[position];
        let end = self.rows.get(operation.complete as usize);
        OpView {
            position,
            outcome: end.map_or(EventType::Info, |row| row.body.kind()),
            invoke: self.event(operation.invoke),
            complete: operation.complete().map(|index| self.event(index)),
        }
    }

    /// Returns the operation that the event at `index` begins or completes; `None` for the
    /// nemesis.
    pub fn op_at(&self, index: OpIndex) -> Option<OpView<'_>> {
        let row = self.rows.get(index.0 as usize)?;
        if row.body.kind() != EventType::Invoke {
            return self.is_completion(row).then(|| self.op(row.link as usize));
        }
        let first = self.blocks[index.0 as usize / BLOCK].operations as usize;
        let near = &self.operations[first..self.operations.len().min(first + BLOCK)];
        Some(self.op(first + near.partition_point(|operation| operation.invoke < index)))
    }

    /// Returns the operations that these events belong to, in order and without duplicates.
    pub fn ops_at(&self, events: &[OpIndex]) -> Vec<OpView<'_>> {
        let mut ops: Vec<_> = events.iter().filter_map(|index| self.op_at(*index)).collect();
        ops.sort_unstable_by_key(|op| op.position);
        ops.dedup_by_key(|op| op.position);
        ops
    }

    /// Returns the events of the nemesis, in order.
    pub fn nemesis(&self) -> impl DoubleEndedIterator<Item = EventView<'_>> {
        self.nemesis.iter().map(|index| self.event(*index))
    }

    /// Returns the names of the client operations, without a pass over them.
    pub fn names(&self) -> BTreeSet<&str> {
        let names = self.tables.names.items.iter().zip(&self.is_invoked);
        names.filter(|(_, is_invoked)| **is_invoked).map(|(name, _)| name.as_str()).collect()
    }

    /// Returns the usual names of the client operations. Needs a pass only if some are unusual.
    pub(crate) fn verbs(&self) -> BTreeSet<&str> {
        let is_usual =
            |f: &&str| [Value::Null, Value::Int(0)].iter().all(|input| verb(f, || input) == *f);
        let mut verbs: BTreeSet<&str> = self.names().into_iter().filter(is_usual).collect();
        if verbs.len() < self.names().len() {
            verbs.extend(self.ops().map(|op| op.verb()));
        }
        verbs
    }

    /// Returns whether any event may have a step `[name, key, value]` that has one of these names
    /// and `fits`. The value is represented by `null`, a list or a number. Needs no pass.
    pub(crate) fn may_have_step(
        &self,
        names: &[&str],
        fits: impl Fn(&str, &Value) -> bool,
    ) -> bool {
        let steps = self.tables.steps();
        [Value::Null, Value::list([]), Value::Int(0)].iter().any(|value| {
            let occurs = |name: &str| steps & tables::step_bit(name, Some(value)) != 0;
            names.iter().any(|name| occurs(name) && fits(name, value))
        })
    }

    /// Returns whether any event may have an extra field, in constant time.
    pub(crate) fn may_have_fields(&self) -> bool {
        !self.tables.extras.is_empty()
    }

    /// Returns whether any event may have a key, in constant time.
    pub(crate) fn may_have_keys(&self) -> bool {
        !self.tables.keys.items.is_empty()
    }

    #[inline]
    fn is_completion(&self, row: &Row) -> bool {
        match row.body.kind() {
            EventType::Invoke => false,
            EventType::Ok | EventType::Fail => true,
            EventType::Info => self.tables.shape(row.body).process != Process::Nemesis,
        }
    }

    #[inline]
    fn time(&self, index: OpIndex) -> Nanos {
        match self.rows[index.0 as usize].time {
            NONE => self.late[self.late.partition_point(|(at, _)| *at < index)].1,
            since => Nanos(self.blocks[index.0 as usize / BLOCK].time.0 + u64::from(since)),
        }
    }

    /// Returns the number of an event's key in the tables.
    #[inline]
    fn key_number(&self, index: OpIndex) -> u32 {
        let row = &self.rows[index.0 as usize];
        if !self.is_completion(row) {
            return row.link;
        }
        match self.other_keys.binary_search_by_key(&index, |(at, _)| *at) {
            Ok(found) => self.other_keys[found].1,
            Err(_) => self.rows[self.operations[row.link as usize].invoke.0 as usize].link,
        }
    }
}
