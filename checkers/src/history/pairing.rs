//! Checks whether a history is well-formed, one event at a time.
//!
//! A process is idle, busy with one operation, or retired. An invocation makes it busy; `ok` and
//! `fail` make it idle again. `info` retires it permanently: its operation may still take effect,
//! so a second one would overlap with it. The nemesis is not such a process: its events are all
//! `info` and are not paired.
//!
//! Each event takes constant time. Memory is needed for every process that was ever seen.

use super::fields::FIELDS;
use super::{Event, EventType, History, HistoryError, OpIndex, Operation, Process, UNPAIRED};
use crate::value::{Name, Value};
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;

/// Builds a history from events that arrive one by one, and checks each of them.
#[derive(Debug, Default)]
pub struct Builder {
    history: History,
    /// The position of each process's latest operation, which shows the state of the process.
    latest: HashMap<u64, u32, FxBuildHasher>,
}

impl History {
    /// Checks events and pairs invocations with completions. The `index` of each event must be
    /// its position.
    pub fn from_events(events: Vec<Event>) -> Result<History, HistoryError> {
        let mut builder = Builder::default();
        builder.history.events = events;
        (0..builder.history.events.len()).try_for_each(|_| builder.pair_next())?;
        Ok(builder.history)
    }
}

impl Builder {
    /// Adds the next event. An error leaves the builder unchanged.
    pub fn push(&mut self, event: Event) -> Result<(), HistoryError> {
        self.history.events.push(event);
        self.pair_next().inspect_err(|_| drop(self.history.events.pop()))
    }

    /// Returns the index that the next event must have.
    pub fn next_index(&self) -> OpIndex {
        OpIndex(self.history.operation_of.len() as u32)
    }

    /// Returns the invocation of the operation that process `number` has in progress.
    pub fn open_event(&self, number: u64) -> Option<&Event> {
        let op = self.history.op(*self.latest.get(&number)? as usize);
        op.complete.is_none().then_some(op.invoke)
    }

    /// Returns the history so far, which is always well-formed.
    pub fn history(&self) -> &History {
        &self.history
    }

    /// Returns the complete history.
    pub fn finish(self) -> History {
        self.history
    }

    /// Checks the first event that is not paired yet, and notes its operation.
    fn pair_next(&mut self) -> Result<(), HistoryError> {
        let at = self.next_index();
        let History { events, operations, operation_of } = &mut self.history;
        let event @ &Event { process, kind, .. } = &events[at.0 as usize];
        check_place(at, event, events[..at.0 as usize].last())?;
        let Process::Client(number) = process else {
            if kind != EventType::Info {
                return Err(HistoryError::NemesisType { at, kind });
            }
            operation_of.push(UNPAIRED);
            return Ok(());
        };
        let latest = self.latest.get(&number).map(|&of| (of, operations[of as usize]));
        match (latest, kind) {
            (Some((_, Operation { complete: Some(info), outcome: EventType::Info, .. })), _) => {
                return Err(HistoryError::Retired { at, process, info });
            }
            (Some((_, Operation { complete: None, invoke, .. })), EventType::Invoke) => {
                return Err(HistoryError::Busy { at, process, invoke });
            }
            (Some((of, Operation { complete: None, invoke, .. })), outcome) => {
                check_same(&events[invoke.0 as usize], event)?;
                operations[of as usize] = Operation { invoke, complete: Some(at), outcome };
                operation_of.push(of);
            }
            (_, EventType::Invoke) => {
                self.latest.insert(number, operations.len() as u32);
                operation_of.push(operations.len() as u32);
                operations.push(Operation { invoke: at, complete: None, outcome: EventType::Info });
            }
            _ => return Err(HistoryError::NotInvoked { at, process, kind }),
        }
        Ok(())
    }
}

/// Checks the rules that do not depend on the process of an event.
fn check_place(at: OpIndex, event: &Event, previous: Option<&Event>) -> Result<(), HistoryError> {
    match previous.map(|previous| previous.time).unwrap_or_default() {
        _ if at.0 == u32::MAX => Err(HistoryError::TooLong { at }),
        _ if event.index != at => Err(HistoryError::Index { at, found: event.index }),
        before if event.time < before => Err(HistoryError::Time { at, before, found: event.time }),
        _ => check_extra(at, event.extra.as_deref().unwrap_or_default()),
    }
}

/// Checks that a completion has the same name as its invocation, and the same key or none.
fn check_same(invocation: &Event, completion: &Event) -> Result<(), HistoryError> {
    let (invoke, at) = (invocation.index, completion.index);
    if completion.f != invocation.f {
        let (invoked, found) = (invocation.f.clone(), completion.f.clone());
        return Err(HistoryError::Name { at, invoke, invoked, found });
    }
    match &completion.key {
        Some(found) if !found.is_null() && completion.key != invocation.key => {
            let invoked = invocation.key.clone().unwrap_or_default();
            Err(HistoryError::Key { at, invoke, invoked, found: found.clone() })
        }
        _ => Ok(()),
    }
}

fn check_extra(at: OpIndex, extra: &[(Name, Value)]) -> Result<(), HistoryError> {
    for (position, (name, _)) in extra.iter().enumerate() {
        let doubled = extra[..position].iter().any(|(other, _)| other == name);
        if doubled || FIELDS.contains(&name.as_str()) {
            return Err(HistoryError::Extra { at, name: name.clone() });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
