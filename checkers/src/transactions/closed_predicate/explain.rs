//! Explains in words why one transaction precedes another.

use super::observations::{Expected, Observation};
use super::{RowWrite, Universe};
use crate::transactions::graph::DependencyKind;
use crate::transactions::reason::{A, B, Reason};
use crate::transactions::table::{Action, KeyId, Table, TxnId};
use crate::transactions::version_order::{NO_WRITER, ObservationKind};
use serde_json::{Value as Json, json};

/// Returns the evidence for a data dependency from `a` to `b`.
pub(in crate::transactions) fn explain(
    table: &Table,
    universe: &Universe,
    a: u32,
    b: u32,
    why: DependencyKind,
) -> Option<Reason> {
    let (reader, other) = if why.is_anti() { (a, b) } else { (b, a) };
    let explainer = Explainer { table, universe, reader };
    let kind = if why.is_predicate() { ObservationKind::Predicate } else { ObservationKind::Read };
    let observations = universe.observations(table, reader).into_iter();
    let mut observations = observations.filter(|it| it.kind == kind && !it.is_after_write);
    observations.find_map(|observation| explainer.step(&observation, other, why))
}

struct Explainer<'a> {
    table: &'a Table,
    universe: &'a Universe,
    reader: u32,
}

impl Explainer<'_> {
    /// Explains the dependency `why`, if this observation is the reason for it.
    fn step(&self, observation: &Observation, other: u32, why: DependencyKind) -> Option<Reason> {
        let sources = self.universe.sources(self.table, self.reader, observation);
        let [writer] = sources[..] else { return None };
        let key = observation.key;
        let write_of = |txn: u32| self.universe.last_write(key, txn);
        let found = write_of(writer);
        let (ops, later, text) = if why.is_anti() {
            let later = write_of(other)?;
            let updates = self.universe.updates.get(&(key, writer));
            if writer != NO_WRITER && !updates.is_some_and(|txns| txns.contains(&other)) {
                return None;
            }
            ((observation.op, later.op), Some(later), self.missed_text(observation, later))
        } else {
            let found = found.filter(|found| found.txn == other)?;
            if why == DependencyKind::Ww {
                let left = write_of(self.reader)?;
                let (later, earlier) =
                    (self.write_text(B, key, left), self.write_text(A, key, found));
                ((found.op, left.op), Some(left), format!("{later} came after {earlier}"))
            } else {
                ((found.op, observation.op), None, self.read_text(observation, found))
            }
        };
        let after = later.map(|later| self.json(key, Some(later)));
        Some(Reason { key, ops, before: self.json(key, found), after, is_unread: false, text })
    }

    fn json(&self, key: KeyId, version: Option<RowWrite>) -> Json {
        let state = version.map_or(self.universe.row(key).initial, |written| written.state);
        match (state, version) {
            (Some(value), _) => self.table.value_json(value),
            (None, Some(_)) => json!("dead"),
            (None, None) => json!("unborn"),
        }
    }

    /// Describes a write, such as `{writer}'s insert of x = 4`.
    fn write_text(&self, writer: &str, key: KeyId, written: RowWrite) -> String {
        let name = self.table.key_text(key);
        let action = self.table.ops(TxnId(written.txn))[written.op].action;
        let Some(value) = written.state else { return format!("{writer}'s delete of {name}") };
        let verb = if matches!(action, Action::Insert(_)) { "insert" } else { "write" };
        format!("{writer}'s {verb} of {name} = {}", self.table.value_text(value))
    }

    fn read_text(&self, observation: &Observation, found: RowWrite) -> String {
        let write_text = self.write_text(A, observation.key, found);
        let name = self.table.key_text(observation.key);
        match observation.expected {
            Expected::Not(predicate) => format!(
                "{B} read by predicate {} and did not find {name}, which {write_text} explains",
                self.table.predicate_text(predicate)
            ),
            Expected::State(None) => format!("{B} found no {name} after {write_text}"),
            Expected::State(Some(_)) => format!("{B} read {write_text}"),
        }
    }

    fn missed_text(&self, observation: &Observation, later: RowWrite) -> String {
        let write_text = self.write_text(B, observation.key, later);
        let name = self.table.key_text(observation.key);
        match observation.expected {
            Expected::Not(predicate) => format!(
                "{A} read by predicate {} and did not see {write_text}",
                self.table.predicate_text(predicate)
            ),
            Expected::State(None) => format!("{A} found no {name} and did not see {write_text}"),
            Expected::State(Some(value)) => format!(
                "{A} read {name} = {} and did not see {write_text}",
                self.table.value_text(value)
            ),
        }
    }
}
