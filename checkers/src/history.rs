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
pub(crate) mod fields;
pub mod jsonl;
mod op_view;
mod pairing;
mod partition;
mod read_error;

pub(crate) use declarations::{INITIAL, REAL_TIME, TIES};
pub use error::HistoryError;
pub(crate) use jsonl::Names;
pub use jsonl::ParsedHistory;
pub use op_view::OpView;
pub use pairing::Builder;
pub use partition::{KeyGroup, Partition};
pub use read_error::{ReadError, ReadErrorKind};

use crate::value::{Name, Value};
use std::fmt;

/// The position of an event in its history, counted from 0 without gaps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OpIndex(pub u32);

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

/// The type of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum EventType {
    /// The operation begins.
    Invoke,
    /// The operation happened.
    Ok,
    /// The operation certainly did not happen.
    Fail,
    /// The operation may have happened or may still happen. Events of the nemesis also have this
    /// type.
    Info,
}

/// One line of a history.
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

impl EventType {
    /// All types, in the usual order.
    pub const ALL: [EventType; 4] =
        [EventType::Invoke, EventType::Ok, EventType::Fail, EventType::Info];

    /// Returns the name in history files.
    pub fn as_str(self) -> &'static str {
        match self {
            EventType::Invoke => "invoke",
            EventType::Ok => "ok",
            EventType::Fail => "fail",
            EventType::Info => "info",
        }
    }
}

impl fmt::Display for EventType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// An invocation with its completion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The invocation.
    pub invoke: OpIndex,
    /// The completion; `None` if the history ends before it, which means the same as `info`.
    pub complete: Option<OpIndex>,
    /// `Ok`, `Fail` or `Info`; `Info` if there is no completion.
    pub outcome: EventType,
}

/// A well-formed history: indices are consecutive from 0, time never goes back, each completion
/// has an invocation, and no process has two operations at once. Takes about 160 bytes for each
/// event and 16 for each operation, plus the memory of long strings and lists.
#[derive(Clone, Debug, Default)]
pub struct History {
    events: Vec<Event>,
    operations: Vec<Operation>,
    /// For each event the position of its operation in `operations`; `UNPAIRED` for the nemesis.
    operation_of: Vec<u32>,
}

const UNPAIRED: u32 = u32::MAX;

impl History {
    /// Returns all events in order.
    pub fn events(&self) -> &[Event] {
        &self.events
    }

    /// Returns all client operations, in the order of their invocations.
    pub fn operations(&self) -> &[Operation] {
        &self.operations
    }

    /// Returns the event at `index`.
    pub fn event(&self, index: OpIndex) -> &Event {
        &self.events[index.0 as usize]
    }

    /// Returns all client operations with their events, in the order of their invocations.
    pub fn ops(&self) -> impl ExactSizeIterator<Item = OpView<'_>> + Clone {
        (0..self.operations.len()).map(|position| self.op(position))
    }

    /// Returns the operation at `position` in [`History::operations`], with its events.
    pub fn op(&self, position: usize) -> OpView<'_> {
        let operation = self.operations[position];
        OpView {
            position,
            outcome: operation.outcome,
            invoke: self.event(operation.invoke),
            complete: operation.complete.map(|index| self.event(index)),
        }
    }

    /// Returns the operation that the event at `index` begins or completes; `None` for the
    /// nemesis.
    pub fn op_at(&self, index: OpIndex) -> Option<OpView<'_>> {
        let position = *self.operation_of.get(index.0 as usize)?;
        (position != UNPAIRED).then(|| self.op(position as usize))
    }

    /// Returns the operations that these events belong to, in order and without duplicates.
    pub fn ops_at(&self, events: &[OpIndex]) -> Vec<OpView<'_>> {
        let mut ops: Vec<_> = events.iter().filter_map(|index| self.op_at(*index)).collect();
        ops.sort_unstable_by_key(|op| op.position);
        ops.dedup_by_key(|op| op.position);
        ops
    }

    /// Returns the events of the nemesis, in order.
    pub fn nemesis(&self) -> impl DoubleEndedIterator<Item = &Event> {
        // Checking the process of each event would be many times slower.
        let unpaired = self.operation_of.iter().enumerate().filter(|(_, of)| **of == UNPAIRED);
        unpaired.map(|(at, _)| &self.events[at])
    }

    /// Groups the client operations by key, in O(n) time and with 4 bytes for each operation.
    pub fn by_key(&self) -> Partition<'_> {
        Partition::by_key(self)
    }

    /// Returns the events and drops the rest.
    pub fn into_events(self) -> Vec<Event> {
        self.events
    }
}
