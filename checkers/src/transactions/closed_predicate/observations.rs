//! Lists each transaction's observations of rows that others wrote.

use super::{OBSERVATIONS_MAX, SOURCES_MAX, State, Universe, written};
use crate::FxMap;
use crate::grouped::with_key;
use crate::transactions::stop::Stop;
use crate::transactions::table::{Action, KeyId, Outcome, Table, TxnId, ValueId};
use crate::transactions::version_order::{NO_WRITER, ObservationKind};
use std::collections::BTreeMap;

/// The state of a row that explains an observation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Expected {
    /// Exactly this state.
    State(State),
    /// Any state that does not match this predicate.
    Not(KeyId),
}

/// One transaction's observation of one row.
#[derive(Clone, Copy, Debug)]
pub(super) struct Observation {
    /// The position of the micro-operation in its transaction.
    pub(super) op: usize,
    pub(super) key: KeyId,
    pub(super) expected: Expected,
    pub(super) kind: ObservationKind,
    /// Whether the transaction had written the row itself. Such a read adds no dependency.
    pub(super) is_after_write: bool,
}

impl Observation {
    /// Returns the value that was read; [`ValueId::NIL`] if the row was not returned.
    pub(super) fn value(&self) -> ValueId {
        if let Expected::State(Some(value)) = self.expected { value } else { ValueId::NIL }
    }
}

impl Universe {
    /// Returns a transaction's observations of other transactions' writes. Those that its own
    /// earlier writes explain are omitted.
    pub(super) fn observations(&self, table: &Table, txn: u32) -> Vec<Observation> {
        use ObservationKind::{Insert, Predicate, Read};
        let (mut list, mut own) = (Vec::new(), BTreeMap::<KeyId, Vec<State>>::new());
        for (op, step) in table.ops(TxnId(txn)).iter().enumerate() {
            let mut observe = |key: KeyId, expected, kind| {
                let own = own.get(&key).map_or(&[][..], Vec::as_slice);
                if !own.iter().rev().any(|state| self.fits(table, expected, *state)) {
                    let is_after_write = !own.is_empty();
                    list.push(Observation { op, key, expected, kind, is_after_write });
                }
            };
            let key = step.key;
            match step.action {
                Action::Read(ValueId::NIL) => observe(key, Expected::State(None), Read),
                Action::Read(value) => observe(key, Expected::State(Some(value)), Read),
                Action::ReadWhere(rows) => {
                    let mut found = table.rows(rows).to_vec();
                    found.sort_unstable();
                    for (row, value) in &found {
                        observe(*row, Expected::State(Some(*value)), Read);
                    }
                    let rows = self.matching.get(&key).into_iter().flat_map(|(_, rows)| rows);
                    let out =
                        rows.filter(|row| found.binary_search_by_key(*row, |it| it.0).is_err());
                    out.for_each(|row| observe(*row, Expected::Not(key), Predicate));
                }
                Action::Insert(_) if !own.contains_key(&key) => {
                    observe(key, Expected::State(None), Insert);
                }
                _ => {}
            }
            if let Some(state) = written(step.action) {
                own.entry(key).or_default().push(state);
            }
        }
        list
    }

    /// Returns whether a row in this state explains an observation.
    pub(super) fn fits(&self, table: &Table, expected: Expected, state: State) -> bool {
        match expected {
            Expected::State(expected) => expected == state,
            Expected::Not(predicate) => state.is_none_or(|value| {
                let known = self.matching.get(&predicate);
                known.is_none_or(|(predicate, _)| !predicate.matches(table.value(value)))
            }),
        }
    }

    /// Returns the transactions that can have left the observed state; [`NO_WRITER`] represents the
    /// initial state.
    pub(super) fn sources(&self, table: &Table, txn: u32, observation: &Observation) -> Vec<u32> {
        let row = self.row(observation.key);
        let initial = self.fits(table, observation.expected, row.initial).then_some(NO_WRITER);
        let candidates = match observation.expected {
            Expected::State(state) => with_key(&row.visible, &state),
            Expected::Not(_) => &row.visible,
        };
        let fits = |(state, by): &&(State, u32)| {
            *by != txn && self.fits(table, observation.expected, *state)
        };
        initial.into_iter().chain(candidates.iter().filter(fits).map(|(_, by)| *by)).collect()
    }

    /// Records the observations of all committed transactions, and reports those that nothing
    /// explains.
    pub(super) fn add_observations(&mut self, table: &Table, stop: &Stop<'_>) {
        // The possible versions of earlier observations. They are the same for every reader that
        // expects the same state of a row and did not leave such a state itself.
        let mut known = FxMap::<(KeyId, Expected), u32>::default();
        let (mut count, mut stored) = (0, 0);
        let is_ok = |txn: u32| table.txn(TxnId(txn)).outcome == Outcome::Ok;
        let mut readers: Vec<u32> = (0..table.len() as u32).rev().filter(|it| is_ok(*it)).collect();
        while let Some(txn) = readers.pop().filter(|_| !stop.now()) {
            self.check_inside(table, txn);
            let mut observations = self.observations(table, txn);
            observations.retain(|it| is_ok(txn) || it.kind != ObservationKind::Insert);
            count += observations.len();
            let sizes = [
                (count, OBSERVATIONS_MAX, "observations of rows"),
                (stored, SOURCES_MAX, "possible writers"),
            ];
            if let Some((_, max, what)) = sizes.into_iter().find(|(size, max, _)| size > max) {
                let millions = max / 1_000_000;
                let why = || format!("the reads exceed the limit of {millions} million {what}");
                return self.findings.record_unchecked(why);
            }
            for observation in observations {
                let own = self.last_write(observation.key, txn);
                let writes = observation.is_after_write
                    || own.is_some_and(|it| self.fits(table, observation.expected, it.state));
                let subject = (observation.key, observation.expected);
                let same = known.get(&subject).filter(|_| !writes).copied();
                let versions = if let Some(same) = same {
                    same
                } else {
                    let sources = self.sources(table, txn, &observation);
                    match sources[..] {
                        [] if observation.kind == ObservationKind::Insert => {
                            self.facts.inserted_over = true;
                            continue;
                        }
                        [] => {
                            self.check_observation(table, txn, &observation);
                            continue;
                        }
                        _ if observation.is_after_write => continue,
                        [only]
                            if only != NO_WRITER && observation.kind != ObservationKind::Insert =>
                        {
                            readers.extend((!self.committed.contains(only)).then_some(only));
                            self.committed.add(only);
                        }
                        _ => {}
                    }
                    // A later read must still show that the only source committed.
                    let is_shared =
                        sources.len() > 1 || observation.kind != ObservationKind::Insert;
                    stored += sources.len();
                    let versions = self.facts.add_versions(observation.key, sources);
                    if !writes && is_shared {
                        known.insert(subject, versions);
                    }
                    versions
                };
                self.facts.add_observation(txn, versions, observation.kind);
            }
        }
    }
}
