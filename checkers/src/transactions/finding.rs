//! Collects anomalies other than cycles, and limits how many are reported.

use super::kind::{AnomalyKind, KindSet};
use super::table::{KeyId, Table, ValueId};
use crate::evidence::Evidence;
use serde_json::{Map, Value as Json};
use std::collections::{BTreeMap, BTreeSet};

/// At most this many anomalies of each kind are reported, but all are counted.
pub(super) const REPORTED_MAX: u64 = 16;

/// The words for a change: in the past, in progress, and when it is done again.
type Verbs = [&'static str; 3];
pub(super) const WRITE: Verbs = ["wrote", "writing", "overwrite"];
pub(super) const APPEND: Verbs = ["appended", "appending", "append more to"];

/// One anomaly.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Finding {
    /// A sentence that describes what happened.
    pub(super) text: String,
    /// The transactions that take part in the anomaly.
    pub(super) txns: Vec<u32>,
    /// Further details by name.
    pub(super) evidence: Map<String, Json>,
}

impl Finding {
    /// Returns the evidence of its anomaly.
    pub(super) fn evidence(&self) -> Evidence {
        let [key, value] = ["key", "value"].map(|name| self.evidence.get(name).cloned());
        let subject = key.map(|key| (key, value.unwrap_or_default()));
        Evidence { subject, more: self.evidence.clone(), ..Evidence::default() }
    }
}

/// A value that a read should not have returned.
#[derive(Clone, Copy, Debug)]
pub(super) struct WrongRead<'a> {
    pub(super) table: &'a Table,
    pub(super) key: KeyId,
    pub(super) value: ValueId,
    /// The transaction that read the value.
    pub(super) reader: u32,
}

impl WrongRead<'_> {
    fn finding(self, writer: Option<u32>, rest: &str) -> Finding {
        let WrongRead { table, key, value, reader } = self;
        let (who, what) = (table.describe(reader), table.value_text(value));
        Finding {
            text: format!("{who} read {what} from {}{rest}.", table.key_text(key)),
            txns: [reader].into_iter().chain(writer).collect(),
            evidence: evidence(table, key, &[("value", value)]),
        }
    }
}

/// All anomalies found.
#[derive(Debug, Default)]
pub(super) struct Findings {
    /// The reported anomalies, each with its kind and the kinds that it counts as: it violates all
    /// models that forbid one of those.
    pub(super) list: Vec<(AnomalyKind, KindSet, Finding)>,
    /// The kinds that all anomalies count as, reported or not.
    pub(super) kinds: KindSet,
    /// The number of anomalies of each kind, reported or not.
    pub(super) counts: BTreeMap<AnomalyKind, u64>,
    /// The reasons why some keys could not be checked.
    pub(super) unchecked: Vec<String>,
    /// The number of keys that could not be checked.
    pub(super) unchecked_keys: usize,
    /// The keys whose values do not identify their writers.
    pub(super) ambiguous: BTreeSet<KeyId>,
}

impl Findings {
    /// Returns whether there is no anomaly, and every key could be checked.
    pub(super) fn is_empty(&self) -> bool {
        self.counts.is_empty() && self.unchecked_keys == 0
    }

    /// Counts an anomaly. `describe` describes it, and is called only if it is reported.
    pub(super) fn add(&mut self, kind: AnomalyKind, describe: impl FnOnce() -> Finding) {
        self.add_as(kind, KindSet::EMPTY.with(kind), describe);
    }

    /// Counts an anomaly that violates other models than its own kind does.
    pub(super) fn add_as(
        &mut self,
        kind: AnomalyKind,
        counts_as: KindSet,
        describe: impl FnOnce() -> Finding,
    ) {
        let count = self.counts.entry(kind).or_default();
        *count += 1;
        if *count <= REPORTED_MAX || self.kinds.or(counts_as) != self.kinds {
            self.list.push((kind, counts_as, describe()));
        }
        self.kinds = self.kinds.or(counts_as);
    }

    /// Counts a read that returned a value which it should not have. `writer` is the other
    /// transaction that takes part. Only rows, not registers, can be wrongly read as absent.
    pub(super) fn add_read(
        &mut self,
        kind: AnomalyKind,
        shown: WrongRead<'_>,
        writer: Option<u32>,
        verbs: Verbs,
    ) {
        let [wrote, writing, overwrite] = verbs;
        let by =
            |txn| format!(", which {} {wrote}; but that transaction", shown.table.describe(txn));
        let rest = || match (writer, kind) {
            (Some(txn), AnomalyKind::G1a) => format!("{} aborted", by(txn)),
            (Some(txn), _) => format!("{} went on to {overwrite} it", by(txn)),
            (None, AnomalyKind::FutureRead) => format!(" before {writing} it"),
            _ if shown.value == ValueId::NIL && verbs == WRITE => {
                ", although the row always existed".to_owned()
            }
            _ => format!(", but no transaction {wrote} it"),
        };
        self.add(kind, || shown.finding(writer, &rest()));
    }

    /// Counts a read that did not return the value `expected` from an earlier read or, if `own`,
    /// from an earlier write of its transaction. `but` puts that value into words.
    pub(super) fn add_internal(
        &mut self,
        shown: WrongRead<'_>,
        (expected, own): (ValueId, bool),
        but: impl FnOnce(String) -> String,
    ) {
        let WrongRead { table, key, value, .. } = shown;
        self.add_as(AnomalyKind::Internal, internal(own), || Finding {
            evidence: evidence(table, key, &[("expected", expected), ("value", value)]),
            ..shown.finding(None, &format!(", but {}", but(table.value_text(expected))))
        });
    }

    /// Finds lost updates: transactions that updated the same version of a key, of which all but
    /// one are lost. `updates` has the version and the transaction of each update. `name` returns
    /// a version in words and as JSON.
    pub(super) fn lost_updates(
        &mut self,
        table: &Table,
        key: KeyId,
        mut updates: Vec<(u32, u32)>,
        name: impl Fn(u32) -> (String, Json),
    ) {
        updates.sort_unstable();
        for same in updates.chunk_by(|a, b| a.0 == b.0).filter(|same| same.len() > 1) {
            self.add(AnomalyKind::LostUpdate, || {
                let (version, value) = name(same[0].0);
                let (both, lost) = match same.len() {
                    2 => ("both".to_owned(), "one of the updates is"),
                    more => (format!("and {} more", more - 2), "all updates but one are"),
                };
                let mut evidence = evidence(table, key, &[]);
                evidence.insert("value".into(), value);
                Finding {
                    text: format!(
                        "{} and {} {both} read {version} from {} and updated it, so {lost} lost.",
                        table.describe(same[0].1),
                        table.describe(same[1].1),
                        table.key_text(key),
                    ),
                    txns: same.iter().take(8).map(|update| update.1).collect(),
                    evidence,
                }
            });
        }
    }

    /// Records that a key could not be checked, because a value was `written` to it twice.
    pub(super) fn record_twice(
        &mut self,
        table: &Table,
        key: KeyId,
        value: ValueId,
        written: &str,
    ) {
        self.ambiguous.insert(key);
        let again = if value == ValueId::NIL { "although it was there at first" } else { "twice" };
        let (key, value) = (table.key_text(key), table.value_text(value));
        self.record_unchecked(|| {
            format!("{value} was {written} to {key} {again}, so its reads are ambiguous")
        });
    }

    /// Records that a key could not be checked.
    pub(super) fn record_unchecked(&mut self, why: impl FnOnce() -> String) {
        self.unchecked_keys += 1;
        if (self.unchecked.len() as u64) < REPORTED_MAX {
            self.unchecked.push(why());
        }
    }
}

/// Returns the kinds that a read counts as if it contradicts its own transaction. At weaker
/// levels two reads may differ, but a read must not miss its own transaction's last write (`own`):
/// the histories for which Adya defines his levels rule that out (ICDE 2000, §4.2). Only read
/// uncommitted allows it, where the rollback of another transaction may undo that write.
pub(super) fn internal(own: bool) -> KindSet {
    let reads = KindSet::EMPTY.with(AnomalyKind::Internal);
    if own { reads.with(AnomalyKind::G1) } else { reads }
}

/// Returns a key and some of its values as JSON, by name.
pub(super) fn evidence(table: &Table, key: KeyId, values: &[(&str, ValueId)]) -> Map<String, Json> {
    let key = ("key".to_owned(), table.key_json(key));
    let values = values.iter().map(|(name, value)| ((*name).to_owned(), table.value_json(*value)));
    std::iter::once(key).chain(values).collect()
}
