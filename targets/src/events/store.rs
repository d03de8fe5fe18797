//! The write side of an event store: conditional appends, and the positions of events.
//!
//! A reader remembers only the last position that it has seen. So no event may ever appear below a
//! position that a reader can have passed, the *high-water mark*. There are two ways to ensure it:
//!
//! * `positions=commit`: an event gets its position when it commits.
//! * `positions=begin`: it gets it when its transaction begins, as from a SQL sequence. An open
//!   transaction then leaves a *gap*, and the mark stops below the first gap. The writer may have
//!   crashed, so an old gap is closed, but only by aborting its transaction.

use super::Rules;
use crate::api::events::{Append, Response, Transaction};
use crate::bugs::Bug;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A version of the application. It determines the unit of stored events and views.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Schema {
    #[default]
    Euros = 1,
    Cents = 100,
}

/// A committed event. It is never rewritten, not even for a new schema.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct StoredEvent {
    pub(super) position: u64,
    pub(super) stream: Arc<str>,
    pub(super) version: u64,
    schema: Schema,
    amount: u64,
}

impl StoredEvent {
    /// Converts the amount to the schema of its reader; for a newer one, this is *upcasting*.
    pub(super) fn amount(&self, schema: Schema) -> u64 {
        self.amount * schema as u64 / self.schema as u64
    }
}

/// The events of one feed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Store {
    /// The committed events, by position.
    pub(super) events: Vec<StoredEvent>,
    /// The high-water mark.
    mark: u64,
    /// The last position that was drawn.
    drawn: u64,
    /// The positions of open transactions, with the times at which they began.
    gaps: BTreeMap<u64, u64>,
    /// The version of each stream.
    versions: BTreeMap<Arc<str>, u64>,
    /// The answer to each command, with its time. We could expire them, but we keep it simple.
    answers: BTreeMap<u32, (Response, u64)>,
    /// The time of the first attempt of each open command (bug `old-neighbour`).
    stamps: BTreeMap<u32, u64>,
    /// Whether there was no gap when the mark last moved (bug `two-snapshots`).
    had_no_gap: bool,
    /// The time: the number of heartbeats so far.
    now: u64,
}

impl Store {
    /// Returns the events after a position that readers may see.
    pub(super) fn after(&self, position: u64) -> &[StoredEvent] {
        &self.events[self.count(position.min(self.mark))..self.count(self.mark)]
    }

    /// Returns the number of events up to a position.
    pub(super) fn count(&self, position: u64) -> usize {
        self.events.partition_point(|event| event.position <= position)
    }

    /// Returns the number of events in a stream.
    pub(super) fn version(&self, stream: &str) -> u64 {
        self.versions.get(stream).copied().unwrap_or(0)
    }

    /// Begins an append.
    pub(super) fn begin(&mut self, append: &Append, rules: &Rules) -> Response {
        let position = rules.draws_at_begin.then(|| {
            self.drawn = 1 + if rules.has(Bug::TimeAtBegin) { self.now } else { self.drawn };
            self.gaps.insert(self.drawn, self.now);
            self.drawn
        });
        if rules.has(Bug::OldNeighbour) {
            self.stamps.entry(append.event).or_insert(self.now);
        }
        let version = self.version(&append.stream);
        Response::Begun(Transaction { append: append.clone(), version, position })
    }

    /// Commits an append, or repeats the answer to its command.
    pub(super) fn commit(&mut self, txn: &Transaction, schema: Schema, rules: &Rules) -> Response {
        let Append { event, expected, .. } = txn.append;
        let is_open = txn.position.is_none_or(|position| self.gaps.remove(&position).is_some());
        let never_aborts = rules.has(Bug::ImpatientGap) || rules.ignores_gaps();
        let forgets = rules.has(Bug::AnyVersion) && expected.is_none();
        let answer = match self.answers.get(&event) {
            Some((answer, _)) if !forgets => answer.clone(),
            _ if !is_open && !never_aborts => Response::Aborted,
            _ => self.insert(txn, schema, rules),
        };
        // Another attempt of an aborted command may succeed.
        if answer != Response::Aborted {
            self.answers.insert(event, (answer.clone(), self.now));
        }
        if self.stamps.remove(&event).is_some_and(|stamp| stamp + rules.gap_beats <= self.now) {
            self.mark = self.mark.max(txn.position.unwrap_or(0));
        }
        self.move_mark(rules);
        answer
    }

    fn insert(&mut self, txn: &Transaction, schema: Schema, rules: &Rules) -> Response {
        let Append { stream, event, expected } = txn.append.clone();
        let newest = self.version(&stream);
        let current = if rules.has(Bug::PutOver) { txn.version } else { newest };
        let (position, version) = (txn.position.unwrap_or(self.drawn + 1), current + 1);
        if expected.is_some_and(|expected| expected != current) {
            return Response::Conflict;
        }
        // The feed must have the events of a stream in the order of their versions.
        if self.events[self.count(position)..].iter().any(|later| later.stream == stream) {
            return Response::Aborted;
        }
        if version <= newest {
            self.events.retain(|other| (&other.stream, other.version) != (&stream, version));
        }
        self.drawn = self.drawn.max(position);
        self.versions.insert(Arc::clone(&stream), newest.max(version));
        let amount = u64::from(event) * schema as u64;
        let stored = StoredEvent { position, stream, version, schema, amount };
        self.events.insert(self.count(position), stored);
        Response::Appended { position, version }
    }

    /// Lets time pass, and aborts the transactions that have been open for too long.
    pub(super) fn on_heartbeat(&mut self, is_new_leader: bool, rules: &Rules) {
        if is_new_leader && rules.has(Bug::EarlyHandover) {
            self.answers.retain(|_, (_, time)| *time < self.now);
        }
        self.now += 1;
        self.gaps.retain(|_, since| self.now < *since + rules.gap_beats);
        self.move_mark(rules);
    }

    fn move_mark(&mut self, rules: &Rules) {
        let had_no_gap = std::mem::replace(&mut self.had_no_gap, self.gaps.is_empty());
        let is_blind = rules.ignores_gaps() || rules.has(Bug::TwoSnapshots) && had_no_gap;
        let gap = self.gaps.keys().next().filter(|_| !is_blind);
        self.mark = self.mark.max(gap.map_or(self.drawn, |gap| gap - 1));
    }
}
