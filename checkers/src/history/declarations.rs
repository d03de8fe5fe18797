//! Fields of the first event that concern the whole history, and that its parts inherit.

use super::{Event, EventType, History, OpIndex, OpView, Process};
use crate::value::Value;

/// The field that shows whether the order of events is that of real time.
pub(crate) const REAL_TIME: &str = "real-time";
/// The field with the value that each object had at first.
pub(crate) const INITIAL: &str = "initial";
/// The field that shows that some events with equal times are in an arbitrary order.
pub(crate) const TIES: &str = "arbitrary-ties";

impl History {
    /// Returns a history of only these operations and events of the nemesis. What the first event
    /// says about the whole history also holds for its parts.
    pub(crate) fn part(
        &self,
        keep: impl Fn(&OpView<'_>) -> bool,
        keep_nemesis: impl Fn(&Event) -> bool,
    ) -> History {
        let kept: Vec<bool> = self.ops().map(|op| keep(&op)).collect();
        let events = self.events.iter().zip(&self.operation_of).filter(|(event, operation)| {
            kept.get(**operation as usize).copied().unwrap_or_else(|| keep_nemesis(event))
        });
        self.with_events(events.map(|(event, _)| event.clone()))
    }

    /// Returns a history of other events, which are renumbered, with the declarations of this one.
    pub(super) fn with_events(&self, events: impl Iterator<Item = Event>) -> History {
        let events = events.zip(0..).map(|(event, at)| Event { index: OpIndex(at), ..event });
        let mut history = History::from_events(events.collect()).unwrap_or_default();
        for field in [REAL_TIME, INITIAL] {
            history.declare(field, self.declared(field).cloned());
        }
        history
    }

    /// Returns the value of a field that concerns the whole history.
    pub(super) fn declared(&self, field: &str) -> Option<&Value> {
        self.events.first()?.field(field)
    }

    /// Sets or removes such a field.
    fn declare(&mut self, field: &str, value: Option<Value>) {
        let Some(first) = self.events.first_mut() else { return };
        let mut extra = first.extra.take().map(Vec::from).unwrap_or_default();
        extra.retain(|(name, _)| name.as_str() != field);
        extra.extend(value.map(|value| (field.into(), value)));
        first.extra = (!extra.is_empty()).then(|| extra.into());
    }

    /// Returns whether the order of events is a real-time order. Histories of tools that record
    /// only sessions have the field `"real-time": false` in their first event. In these, only the
    /// order within each process counts.
    pub fn has_real_time(&self) -> bool {
        self.declared(REAL_TIME) != Some(&Value::Bool(false))
    }

    /// Returns a history in which operations that touch in time overlap, each with its own process,
    /// or `None` unless some events with equal times are in an arbitrary order.
    pub fn with_ties_overlapping(&self) -> Option<History> {
        self.declared(TIES)?;
        let mut events = self.events.clone();
        for event in &mut events {
            if let Some(op) = self.op_at(event.index) {
                event.process = Process::Client(op.position as u64);
            }
        }
        events.sort_by_key(|event| (event.time, event.kind != EventType::Invoke));
        Some(self.with_events(events.into_iter()))
    }

    /// Returns the value that each object had at first, unless it was written: `null`, or the field
    /// `initial` of the first event.
    pub fn initial(&self) -> &Value {
        self.declared(INITIAL).unwrap_or(&Value::Null)
    }

    /// Declares the value that each object had at first.
    pub fn set_initial(&mut self, value: Value) {
        self.declare(INITIAL, Some(value));
    }
}
