//! The events of a history as checkers see them: references that look up each field on demand.

use super::{BLOCK, Event, EventType, History, Nanos, OpIndex, Process, Row};
use crate::value::{Name, Number, Value};
use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;

/// A reference to an event in a [`History`]. It has a method for each field of an [`Event`].
#[derive(Clone, Copy)]
pub struct EventView<'a> {
    /// The position in the history.
    pub index: OpIndex,
    pub(super) history: &'a History,
}

impl<'a> EventView<'a> {
    #[inline]
    fn row(self) -> &'a Row {
        &self.history.rows[self.index.0 as usize]
    }

    /// Returns the time at which the recorder saw the event.
    #[inline]
    pub fn time(self) -> Nanos {
        self.history.time(self.index)
    }

    /// Returns the time in its file, even if that did not fit its place there.
    pub(crate) fn recorded_time(self) -> i128 {
        let original = self.field(super::ORIGINAL_TIME).and_then(Number::of);
        original.and_then(|it| it.to_integer()).unwrap_or(i128::from(self.time().0))
    }

    /// Returns the index that it had in its file or in a longer history, if that was noted.
    pub fn original_index(self) -> Option<i64> {
        self.field(super::ORIGINAL_INDEX)?.as_int()
    }

    /// Returns whether its time was measured. Less than 10 ns per event only show the order.
    pub(crate) fn is_timed(self) -> bool {
        self.time().0 > 10 * (u64::from(self.index.0) + 1)
    }

    /// Returns the process.
    #[inline]
    pub fn process(self) -> Process {
        self.history.tables.shape(self.row().body).process
    }

    /// Returns the type: an invocation or a kind of completion.
    #[inline]
    pub fn kind(self) -> EventType {
        self.row().body.kind()
    }

    /// Returns the operation's name.
    #[inline]
    pub fn f(self) -> &'a Name {
        let tables = &self.history.tables;
        &tables.names.items[tables.shape(self.row().body).f as usize]
    }

    /// Returns the object that the operation accesses, if there are several.
    #[inline]
    pub fn key(self) -> Option<&'a Value> {
        self.history.tables.key(self.history.key_number(self.index))
    }

    /// Returns the argument in an invocation, the result in a completion.
    #[inline]
    pub fn value(self) -> &'a Value {
        let tables = &self.history.tables;
        tables.value(tables.details(self.row().body).value).unwrap_or(&Value::Null)
    }

    /// Returns the reason for `fail` or `info`.
    #[inline]
    pub fn error(self) -> Option<&'a Value> {
        let tables = &self.history.tables;
        tables.value(tables.details(self.row().body).error)
    }

    /// Returns the label of an error `[label, detail]`, or else the whole error.
    pub fn error_label(self) -> Option<&'a Value> {
        self.error().map(|error| error.as_list().and_then(<[Value]>::first).unwrap_or(error))
    }

    /// Returns the detail of an error `[label, detail]`, or else the whole error.
    pub(crate) fn error_detail(self) -> Option<&'a Value> {
        self.error().map(|error| error.as_list().and_then(<[Value]>::last).unwrap_or(error))
    }

    /// Returns the first line of the most detailed text of the error.
    pub fn error_line(self) -> Option<&'a str> {
        self.error_detail()?.as_str()?.trim().lines().next()
    }

    /// Returns the node that received the operation.
    #[inline]
    pub fn node(self) -> Option<&'a str> {
        self.node_name().map(Name::as_str)
    }

    #[inline]
    fn node_name(self) -> Option<&'a Name> {
        let tables = &self.history.tables;
        tables.names.items.get(tables.shape(self.row().body).node as usize)
    }

    /// Returns the fields that this format does not define.
    #[inline]
    pub fn extra(self) -> &'a [(Name, Value)] {
        self.history.tables.extra(self.row().body)
    }

    /// Returns the value of an extra field.
    #[inline]
    pub fn field(self, field: &str) -> Option<&'a Value> {
        self.extra().iter().find(|(name, _)| name.as_str() == field).map(|(_, value)| value)
    }

    /// Returns whether an extra field has the value true.
    pub(crate) fn has_flag(self, field: &str) -> bool {
        self.field(field) == Some(&Value::Bool(true))
    }

    /// Returns whether Quorate added the event, which no client had recorded.
    pub fn is_synthetic(self) -> bool {
        self.has_flag("synthetic")
    }

    /// Returns a copy of the event.
    pub fn to_event(self) -> Event {
        Event {
            index: self.index,
            time: self.time(),
            process: self.process(),
            kind: self.kind(),
            f: self.f().clone(),
            key: self.key().cloned(),
            value: self.value().clone(),
            error: self.error().cloned(),
            node: self.node_name().cloned(),
            extra: (!self.extra().is_empty()).then(|| self.extra().into()),
        }
    }
}

impl From<EventView<'_>> for Event {
    fn from(view: EventView<'_>) -> Event {
        view.to_event()
    }
}

impl PartialEq for EventView<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.to_event() == other.to_event()
    }
}

impl fmt::Debug for EventView<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_event().fmt(f)
    }
}

/// All events of a [`History`], with the most common methods of a slice.
#[derive(Clone, Copy)]
pub struct Events<'a>(pub(super) &'a History);

impl<'a> Events<'a> {
    /// Returns the number of events.
    pub fn len(self) -> usize {
        self.0.rows.len()
    }

    /// Returns whether there are no events.
    pub fn is_empty(self) -> bool {
        self.0.rows.is_empty()
    }

    /// Returns the event at this position, if there is one.
    pub fn get(self, at: usize) -> Option<EventView<'a>> {
        self.iter().nth(at)
    }

    /// Returns the first event.
    pub fn first(self) -> Option<EventView<'a>> {
        self.get(0)
    }

    /// Returns the last event.
    pub fn last(self) -> Option<EventView<'a>> {
        self.iter().next_back()
    }

    /// Iterates over the events in order. Skipping events takes constant time.
    pub fn iter(self) -> EventIter<'a> {
        EventIter { history: self.0, indices: 0..self.len() as u32 }
    }

    /// Returns the distinct keys of the events, in linear time.
    pub fn keys(self) -> BTreeSet<&'a Value> {
        let keys = &self.0.tables.keys.items;
        let mut is_used = vec![false; keys.len() + 1];
        for event in self {
            is_used[keys.len().min(self.0.key_number(event.index) as usize)] = true;
        }
        keys.iter().zip(is_used).filter_map(|(key, is_used)| is_used.then_some(key)).collect()
    }

    /// Returns the number of events before this time.
    pub fn before(self, time: Nanos) -> usize {
        let block = self.0.blocks.partition_point(|block| block.time < time).saturating_sub(1);
        let rest = self.iter().skip(block * BLOCK);
        block * BLOCK + rest.take_while(|event| event.time() < time).count()
    }

    /// Returns copies of the events, which take 152 bytes each.
    pub fn to_vec(self) -> Vec<Event> {
        self.iter().map(EventView::to_event).collect()
    }
}

impl<'a> IntoIterator for Events<'a> {
    type Item = EventView<'a>;
    type IntoIter = EventIter<'a>;

    fn into_iter(self) -> EventIter<'a> {
        self.iter()
    }
}

impl PartialEq for Events<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(*other)
    }
}

impl fmt::Debug for Events<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(*self).finish()
    }
}

/// An iterator over [`Events`].
#[derive(Clone, Debug)]
pub struct EventIter<'a> {
    history: &'a History,
    indices: Range<u32>,
}

impl<'a> Iterator for EventIter<'a> {
    type Item = EventView<'a>;

    #[inline]
    fn next(&mut self) -> Option<EventView<'a>> {
        self.indices.next().map(|at| self.history.event(OpIndex(at)))
    }

    fn nth(&mut self, n: usize) -> Option<EventView<'a>> {
        self.indices.nth(n).map(|at| self.history.event(OpIndex(at)))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.indices.size_hint()
    }
}

impl DoubleEndedIterator for EventIter<'_> {
    #[inline]
    fn next_back(&mut self) -> Option<Self::Item> {
        self.indices.next_back().map(|at| self.history.event(OpIndex(at)))
    }
}

impl ExactSizeIterator for EventIter<'_> {}
