//! Checks whether a history is well-formed, one event at a time.
//!
//! A process is idle, busy with one operation, or retired. An invocation makes it busy; `ok` and
//! `fail` make it idle again. `info` retires it permanently: its operation may still take effect,
//! so a second one would overlap with it. The nemesis is not such a process: its events are all
//! `info` and are not paired.
//!
//! Each event takes constant time. Memory is needed for every process that was ever seen.

use super::fields::FIELDS;
use super::tables::{Entry, NONE, Shape, Tables};
use super::{
    BLOCK, Block, Event, EventType, EventView, History, HistoryError, Nanos, OpIndex, Operation,
    Process, Row,
};
use crate::FxMap;
use crate::value::{Name, Value};

/// Builds a history from events that arrive one by one, and checks each of them.
#[derive(Debug, Default)]
pub struct Builder {
    history: History,
    /// The state of each process that was seen.
    states: FxMap<u64, State>,
    /// The time of the latest event.
    time: Nanos,
}

/// The state of a process.
#[derive(Clone, Copy, Debug)]
enum State {
    Idle,
    /// The position of its operation.
    Busy(u32),
    /// Its `info`.
    Retired(OpIndex),
}

impl History {
    /// Checks events and pairs invocations with completions. The `index` of each event must be
    /// its position.
    pub fn from_events(events: Vec<Event>) -> Result<History, HistoryError> {
        History::collect(events.into_iter())
    }

    /// Like [`History::from_events`], but without all events in memory at once.
    pub(crate) fn collect(
        mut events: impl Iterator<Item = Event>,
    ) -> Result<History, HistoryError> {
        let mut builder = Builder::default();
        events.try_for_each(|event| builder.push(event))?;
        Ok(builder.history)
    }
}

impl Builder {
    /// Adds the next event. After an error, the history has the same events as before.
    pub fn push(&mut self, event: Event) -> Result<(), HistoryError> {
        let entry = self.history.tables.add(event);
        self.history.tables.pack_if_due();
        self.push_entry(entry)
    }

    /// Returns the index that the next event must have.
    #[inline]
    pub fn next_index(&self) -> OpIndex {
        OpIndex(self.history.rows.len() as u32)
    }

    /// Returns the history so far, which is always well-formed.
    pub fn history(&self) -> &History {
        &self.history
    }

    /// Returns the complete history.
    pub fn finish(self) -> History {
        self.history
    }

    pub(super) fn tables(&mut self) -> &mut Tables {
        &mut self.history.tables
    }

    /// Adds the next event, whose fields are in the tables already.
    pub(super) fn push_entry(&mut self, entry: Entry) -> Result<(), HistoryError> {
        self.check_place(&entry)?;
        let operations = self.history.operations.len() as u32;
        let link = self.pair(&entry)?;
        let History { rows, blocks, late, .. } = &mut self.history;
        if rows.len().is_multiple_of(BLOCK) {
            blocks.push(Block { time: entry.time, operations });
        }
        let since = entry.time.0 - blocks[rows.len() / BLOCK].time.0;
        let time = u32::try_from(since).unwrap_or(NONE);
        if time == NONE {
            late.push((entry.index, entry.time));
        }
        rows.push(Row { time, link, body: entry.body });
        self.time = entry.time;
        Ok(())
    }

    /// Checks the rules that do not depend on the process of an event.
    #[inline]
    fn check_place(&self, entry: &Entry) -> Result<(), HistoryError> {
        let (at, tables) = (self.next_index(), &self.history.tables);
        if at.0 == u32::MAX || tables.is_full() {
            Err(HistoryError::TooLong)
        } else if entry.index != at {
            Err(HistoryError::Index { at, found: entry.index })
        } else if entry.time < self.time {
            Err(HistoryError::Time { at, before: self.time, found: entry.time })
        } else {
            check_extra(at, tables.extra(entry.body))
        }
    }

    /// Checks an event against the state of its process, notes its operation, and returns the link
    /// of its row.
    #[inline]
    fn pair(&mut self, entry: &Entry) -> Result<u32, HistoryError> {
        let history = &mut self.history;
        let (at, kind) = (entry.index, entry.body.kind());
        let Shape { process, f, .. } = *history.tables.shape(entry.body);
        let Process::Client(number) = process else {
            if kind != EventType::Info {
                return Err(HistoryError::NemesisType { at, kind });
            }
            history.nemesis.push(at);
            return Ok(entry.key);
        };
        let state = self.states.entry(number).or_insert(State::Idle);
        match (*state, kind) {
            (State::Retired(info), _) => Err(HistoryError::Retired { at, process, info }),
            (State::Busy(position), EventType::Invoke) => {
                let invoke = history.operations[position as usize].invoke;
                Err(HistoryError::Busy { at, process, invoke })
            }
            (State::Busy(position), _) => {
                let invoke = history.operations[position as usize].invoke;
                let Row { link: key, body, .. } = history.rows[invoke.0 as usize];
                if key != entry.key || history.tables.shape(body).f != f {
                    check_same(history.event(invoke), entry)?;
                    history.other_keys.push((at, entry.key));
                }
                history.operations[position as usize].complete = at.0;
                *state = if kind == EventType::Info { State::Retired(at) } else { State::Idle };
                Ok(position)
            }
            (State::Idle, EventType::Invoke) => {
                *state = State::Busy(history.operations.len() as u32);
                history.operations.push(Operation { invoke: at, complete: NONE });
                if history.is_invoked.len() <= f as usize {
                    history.is_invoked.resize(f as usize + 1, false);
                }
                history.is_invoked[f as usize] = true;
                Ok(entry.key)
            }
            (State::Idle, _) => Err(HistoryError::NotInvoked { at, process, kind }),
        }
    }
}

/// Checks that a completion has the same name as its invocation, and the same key or none.
fn check_same(invocation: EventView<'_>, completion: &Entry) -> Result<(), HistoryError> {
    let (invoke, at, tables) = (invocation.index, completion.index, &invocation.history.tables);
    let f = &tables.names.items[tables.shape(completion.body).f as usize];
    if f != invocation.f() {
        let (invoked, found) = (invocation.f().clone(), f.clone());
        return Err(HistoryError::Name { at, invoke, invoked, found });
    }
    match tables.key(completion.key) {
        Some(found) if !found.is_null() && Some(found) != invocation.key() => {
            let invoked = invocation.key().cloned().unwrap_or_default();
            Err(HistoryError::Key { at, invoke, invoked, found: found.clone() })
        }
        _ => Ok(()),
    }
}

#[inline]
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
