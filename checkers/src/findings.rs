//! Collects what a checker finds: counts all anomalies, and explains the first ones of each type.

use crate::evidence::Evidence;
use crate::figures::Figures;
use crate::final_phase::key_text;
use crate::history::{ADDS, EventType, EventView, History, OpIndex, OpView};
use crate::linearizable::describe::events;
use crate::value::Value;
use crate::verdict::{Anomaly, CheckerReport, Valid};
use serde_json::{Map, Value as Json};
use std::collections::BTreeMap;

/// The maximum number of anomalies of one type that are explained; all are counted.
const EXPLAINED_MAX: u64 = 8;

/// Names an add or a write that `fits`, and that has a value only in its completion. A checker
/// that would miss the loss of such a value calls this itself; `ambiguity` doubts only violations.
pub(crate) fn missing_argument(history: &History, fits: fn(OpView<'_>) -> bool) -> Option<String> {
    let stores = |f: &str| ADDS.contains(&f) || ["enq", "offer", "put", "w", "write"].contains(&f);
    let has_value = |end: EventView<'_>| end.kind() != EventType::Fail && !end.value().is_null();
    let mut unnamed = history.ops().filter(|op| op.input().is_null() && stores(op.f().as_str()));
    let op = unnamed.find(|op| op.complete.is_some_and(has_value) && fits(*op))?;
    let (f, index) = (op.f(), op.invoke.index);
    Some(format!(
        "The {f} at index {index} has a value only in its completion, so it is unclear what it \
         stored. Record the argument in the invocation"
    ))
}

/// The anomalies found, counted by type.
#[derive(Default)]
pub(crate) struct Findings {
    checker: &'static str,
    pub(crate) figures: Figures,
    anomalies: Vec<Anomaly>,
    details: Map<String, Json>,
    /// The first reason why something could not be checked, and the number of such reasons.
    open: Option<(String, u64)>,
    /// The first assumption of the checker that does not hold.
    unsupported: Option<String>,
}

impl Findings {
    pub(crate) fn new(checker: &'static str) -> Findings {
        Findings { checker, ..Findings::default() }
    }

    /// Assumes that the history has only these operations, because others could mean anything.
    pub(crate) fn only(mut self, history: &History, operations: &[&str]) -> Findings {
        let is_other = |f: &str| !operations.contains(&f);
        if history.names().into_iter().any(is_other)
            && let Some(op) = history.ops().find(|op| is_other(op.f()))
        {
            let (index, name, known) = (op.invoke.index, self.checker, operations.join(", "));
            self.give_up(format!("event {index} is `{}`, but {name} checks only {known}", op.f()));
        }
        self
    }

    /// Assumes that the order of events is that of real time.
    pub(crate) fn need_real_time(&mut self, history: &History) {
        if !history.has_real_time() {
            self.give_up(format!("{} needs a history in the order of real time", self.checker));
        }
    }

    /// Assumes that each of these operations can see the `changes`. It cannot if all of those have
    /// a key and it has none, or the reverse.
    pub(crate) fn need_keys<'a>(
        &mut self,
        ops: &(impl Iterator<Item = OpView<'a>> + Clone),
        changes: &[&str],
    ) {
        let change =
            |f: &str, keyed| ops.clone().find(|op| op.verb() == f && op.key().is_some() == keyed);
        let counts = |op: &OpView<'_>| op.outcome != EventType::Fail || op.verb() == "redrive";
        let any = |keyed| ops.clone().find(|op| op.key().is_some() == keyed && counts(op));
        let lacking = changes.iter().find_map(|f| match [change(f, true), change(f, false)] {
            [Some(_), None] => any(false),
            [None, Some(op)] => any(true).and(Some(op)),
            _ => None,
        });
        if let Some(op) = lacking {
            let (f, index) = (op.f(), op.invoke.index);
            self.give_up(format!("the `{f}` at event {index} lacks the `key` of its object"));
        }
    }

    /// Assumes that each successful add or write has its value in its invocation.
    pub(crate) fn need_arguments(&mut self, history: &History) {
        if let Some(why) = missing_argument(history, |op| op.output().is_some()) {
            self.give_up(why);
        }
    }

    /// Assumes that all objects were empty at first.
    pub(crate) fn need_empty_start(&mut self, history: &History) {
        let initial = history.initial();
        if initial.as_items().map_or(*initial != Value::Null, |items| !items.is_empty()) {
            self.give_up(format!("{} does not support the initial value {initial}", self.checker));
        }
    }

    /// Returns the items that the collection of a key had at first. The initial value lists them
    /// for all keys, or is a map with a list for each.
    pub(crate) fn initial_items<'a>(
        &mut self,
        history: &'a History,
        key: Option<&Value>,
    ) -> &'a [Value] {
        let initial = history.initial();
        let items = match (initial.as_map(), key.map(key_text)) {
            (Some(lists), Some(name)) => {
                let list = lists.iter().find(|(key, _)| key_text(key) == name);
                list.map_or(&Value::Null, |(_, items)| items)
            }
            _ => initial,
        };
        if !items.is_null() && items.as_items().is_none() {
            let name = self.checker;
            self.give_up(format!("{name} needs a list as the initial value, not {items}"));
        }
        items.as_items().unwrap_or_default()
    }

    /// Notes that an assumption does not hold. This may explain any anomaly, so none is reported.
    pub(crate) fn give_up(&mut self, why: String) {
        self.unsupported.get_or_insert(why);
    }

    /// Notes that something could not be checked. Only the first reason is reported.
    pub(crate) fn undecided(&mut self, why: impl FnOnce() -> String) {
        self.open.get_or_insert_with(|| (why(), 0)).1 += 1;
    }

    /// Adds an anomaly of this type. `explain` is called only if the anomaly will be shown.
    pub(crate) fn add<'a>(
        &mut self,
        kind: &'static str,
        ops: impl IntoIterator<Item = OpView<'a>>,
        explain: impl FnOnce() -> String,
    ) {
        self.add_with(kind, || (explain(), events(ops), Evidence::default()));
    }

    /// Adds an anomaly that is about one value of a key: its [`Evidence::subject`].
    pub(crate) fn add_about<'a>(
        &mut self,
        kind: &'static str,
        (key, value): (Option<&Value>, &Value),
        ops: impl IntoIterator<Item = OpView<'a>>,
        explain: impl FnOnce() -> String,
    ) {
        self.add_with(kind, || (explain(), events(ops), Evidence::default().about(key, value)));
    }

    /// Adds an anomaly of this type. `show` returns its explanation, its events and further
    /// evidence, and is called only if the anomaly will be shown.
    pub(crate) fn add_with(
        &mut self,
        kind: &'static str,
        show: impl FnOnce() -> (String, Vec<OpIndex>, Evidence),
    ) {
        let count = self.figures.found.entry(kind).or_default();
        *count += 1;
        if *count <= EXPLAINED_MAX {
            let (explanation, ops, evidence) = show();
            let (kind, checker) = (kind.to_owned(), self.checker.to_owned());
            self.anomalies.push(Anomaly { kind, checker, explanation, ops, evidence });
        }
    }

    /// Returns whether further anomalies of this type are only counted.
    pub(crate) fn is_enough(&self, kind: &str) -> bool {
        self.figures.found.get(kind).is_some_and(|count| *count >= EXPLAINED_MAX)
    }

    /// Counts further anomalies of a type without showing them.
    pub(crate) fn count(&mut self, kind: &'static str, more: u64) {
        *self.figures.found.entry(kind).or_default() += more;
    }

    pub(crate) fn detail(&mut self, name: &str, value: impl Into<Json>) {
        self.details.insert(name.to_owned(), value.into());
    }

    /// Creates the report. The verdict is unknown, with the reason `nothing`, if nothing was
    /// checked.
    pub(crate) fn report(mut self, looked_at: usize, nothing: &str) -> CheckerReport {
        if let Some(why) = self.unsupported {
            return CheckerReport::unknown(why);
        }
        self.detail("looked-at", looked_at);
        self.detail("found", serde_json::json!(self.figures.found));
        let why = self.anomalies.first().map(|anomaly| anomaly.explanation.clone());
        let (valid, why) = match (why, self.open) {
            (Some(why), _) => (Valid::False, Some(why)),
            (None, Some((why, 1))) => (Valid::Unknown, Some(why)),
            (None, Some((why, count))) => {
                (Valid::Unknown, Some(format!("{why} (and {} more)", count - 1)))
            }
            (None, None) if looked_at == 0 => (Valid::Unknown, Some(nothing.to_owned())),
            (None, None) => (Valid::True, None),
        };
        let Findings { details, figures, anomalies, .. } = self;
        CheckerReport { valid, why, details, figures, anomalies, models: BTreeMap::new() }
    }
}

/// Returns the successful operations of this name, with their results.
pub(crate) fn results<'a>(
    ops: impl Iterator<Item = OpView<'a>>,
    f: &str,
) -> impl Iterator<Item = (OpView<'a>, &'a Value)> {
    ops.filter(move |op| op.f().as_str() == f).filter_map(|op| Some((op, op.output()?)))
}

/// Returns whether an operation may have changed a set or a counter, or has read it.
pub(crate) fn changes_or_shows(op: &OpView<'_>) -> bool {
    matches!(op.verb(), "add" | "broadcast" | "remove")
        || op.verb() == "read" && op.output().is_some()
}

/// Formats the time of an event, or its index if the times of its history are only an order.
pub(crate) fn moment(event: EventView<'_>) -> String {
    let seconds = event.time().0 as f64 / 1e9;
    // Earlier times would all be rounded to zero.
    if event.is_timed() && seconds >= 0.001 {
        format!("{seconds:.3} s")
    } else {
        format!("event {}", event.index)
    }
}

/// Returns ` at 1.204 s`, or nothing if the times of the history are only an order.
pub(crate) fn when(event: Option<EventView<'_>>) -> String {
    let timed = event.filter(|event| event.is_timed());
    timed.map_or_default(|event| format!(" at {}", moment(event)))
}
