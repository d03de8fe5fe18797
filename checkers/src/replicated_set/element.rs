//! The history of one element.

use crate::history::{EventType, EventView, OpIndex, OpView};
use crate::linearizable::crashed_if_false;
use crate::value::Value;

/// An element with its changes and the reads that returned it.
#[derive(Default)]
pub(super) struct Element<'a> {
    pub(super) value: &'a Value,
    /// Whether the set contained it at first.
    pub(super) is_initial: bool,
    pub(super) adds: Changes,
    pub(super) removes: Changes,
    /// The last acknowledged remove to begin that did not return 0, which may mean "not found".
    pub(super) sure_remove: Option<OpIndex>,
    /// The first event that shows that the element was present.
    pub(super) known: Option<EventView<'a>>,
    /// The earliest end of a read that returned the element, with that read.
    pub(super) first_read: Option<(OpIndex, usize)>,
    /// The reads that returned the element, ascending.
    pub(super) read_by: Vec<usize>,
}

/// All adds of an element, or all its removes. Operations are given by their invocations.
#[derive(Default)]
pub(super) struct Changes {
    /// The number of operations, whatever their outcome.
    pub(super) count: u64,
    /// The first two operations that may have taken effect.
    pub(super) first: Option<OpIndex>,
    second: Option<OpIndex>,
    /// The last acknowledged operation to begin.
    pub(super) last: Option<OpIndex>,
    /// An operation that failed.
    pub(super) failed: Option<OpIndex>,
    /// The operations that crashed.
    pub(super) crashed: Vec<OpIndex>,
    /// The last event at which an operation may have taken effect: the last end, or `u32::MAX` if
    /// one crashed. The second field excludes the first operation.
    last_effect: OpIndex,
    others_last_effect: OpIndex,
    /// The last event of an operation that may have taken effect.
    last_event: OpIndex,
}

/// Returns whether a change certainly took effect.
fn is_acknowledged(op: &OpView<'_>) -> bool {
    crashed_if_false(*op).outcome == EventType::Ok
}

impl Changes {
    /// Adds the next operation, in the order of invocations.
    fn take(&mut self, op: &OpView<'_>) {
        self.count += 1;
        let (begin, end) = (op.invoke.index, op.complete.unwrap_or(op.invoke).index);
        if op.outcome == EventType::Fail {
            self.failed = Some(begin);
            return;
        }
        // A change that returned `false` is over, so unlike a crashed one it has no later effect.
        let until = if op.outcome == EventType::Ok { end } else { OpIndex(u32::MAX) };
        if is_acknowledged(op) {
            self.last = Some(begin);
        } else if op.outcome != EventType::Ok {
            self.crashed.push(begin);
        }
        if self.first.is_some() {
            self.second.get_or_insert(begin);
            self.others_last_effect = self.others_last_effect.max(until);
        }
        self.first.get_or_insert(begin);
        self.last_effect = self.last_effect.max(until);
        self.last_event = self.last_event.max(end);
    }
}

impl<'a> Element<'a> {
    pub(super) fn added(&mut self, op: OpView<'a>) {
        self.adds.take(&op);
        if is_acknowledged(&op) {
            self.known_at(op.complete);
        }
    }

    /// Records a remove. The result 0 may be a count, unless all numbers `echo` their elements.
    pub(super) fn removed(&mut self, op: OpView<'a>, echo: bool) {
        self.removes.take(&op);
        if is_acknowledged(&op) && (echo || op.output() != Some(&Value::Int(0))) {
            self.sure_remove = Some(op.invoke.index);
        }
    }

    pub(super) fn seen(&mut self, read: usize, op: OpView<'a>) {
        self.read_by.push(read);
        self.known_at(op.complete);
        let this = (op.complete.unwrap_or(op.invoke).index, read);
        self.first_read = Some(self.first_read.map_or(this, |first| first.min(this)));
    }

    fn known_at(&mut self, event: Option<EventView<'a>>) {
        self.known = self.known.into_iter().chain(event).min_by_key(|event| event.index);
    }

    pub(super) fn is_in(&self, read: usize) -> bool {
        self.read_by.binary_search(&read).is_ok()
    }

    /// Returns whether a read that returned it ended before any add that may have taken effect
    /// began.
    pub(super) fn is_unexpected(&self) -> bool {
        self.first_evidence().is_some_and(|end| self.adds.first.is_none_or(|added| end < added))
    }

    /// Returns the end of the first read that shows that an add took effect.
    fn first_evidence(&self) -> Option<OpIndex> {
        self.first_read.filter(|_| !self.is_initial).map(|(end, _)| end)
    }

    /// Returns whether the element can ever have been present.
    pub(super) fn may_exist(&self) -> bool {
        self.is_initial || self.adds.first.is_some()
    }

    /// Returns whether a read that began at this event came after all changes of the element.
    pub(super) fn is_over(&self, read: OpIndex) -> bool {
        let untouched = self.adds.first.is_none() && self.removes.first.is_none();
        untouched || read > self.adds.last_event.max(self.removes.last_event)
    }

    /// Returns whether the element may be present in the end, because some add can be the last
    /// change. If a read returned the element before the last remove began, one add had already
    /// taken effect, so another one must follow the remove.
    pub(super) fn may_stay(&self) -> bool {
        self.may_outlast(self.removes.last)
    }

    /// Like [`Element::may_stay`], if this was the last remove.
    pub(super) fn may_outlast(&self, remove: Option<OpIndex>) -> bool {
        let Some(begin) = remove else { return self.may_exist() };
        let first_read = self.first_evidence().filter(|end| *end < begin);
        let two = first_read.is_none_or(|end| self.adds.second.is_some_and(|second| second < end));
        self.adds.others_last_effect > begin || self.adds.last_effect > begin && two
    }

    /// Returns whether the element may be gone in the end, because some remove can be the last
    /// change, or because nothing shows that any add took effect.
    pub(super) fn may_go(&self) -> bool {
        let seen = self.adds.first.filter(|_| self.first_evidence().is_some());
        match self.adds.last.or(seen) {
            Some(added) => self.removes.last_effect > added,
            None => !self.is_initial || self.removes.first.is_some(),
        }
    }
}
