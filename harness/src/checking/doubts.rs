//! Finds other ways to read a history that Quorate did not record.
//!
//! Such a history may lack its beginning, the arguments of operations, or the order of events with
//! equal times. A violation counts only if it remains in every reading. In an excerpt, a value may
//! also come from an operation that began before it and took effect at any later time.

use quorate_checkers::checker::{BANK, Claims, MONOTONIC};
use quorate_checkers::final_phase::{FINAL_PHASE, RUN_ENDED};
use quorate_checkers::history::{EventType, History, OpView};
use quorate_checkers::invariants::feed;
use quorate_checkers::linearizable::ModelKind;
use quorate_checkers::transactions::Workload;
use quorate_checkers::value::Value;
use quorate_checkers::verdict::{Valid, Verdict};
use std::collections::BTreeSet;

const TIES: &str = "Several clients end one operation and begin the next at the same time, and the \
                    verdict may depend on the order of these events. Record times with a finer clock";

const ATTEMPTS: &str = "The history lacks its beginning, and may be right if earlier operations \
                        acquired a lock, or added or removed items. Check the whole history";
const NUMBER: &str = "The history lacks its beginning, so the initial count is unknown. Check the \
                      whole history, or give this count with --initial";

/// The types of anomaly that mean an effect without a cause.
const UNCAUSED: [&str; 14] = [
    "counter-out-of-bounds",
    "counter-wrong",
    "future-read",
    "garbage-read",
    "impossible-value",
    "phantom",
    "phantom-order",
    "thin-air-read",
    "unexpected",
    "unexpected-change",
    "unexpected-effect",
    "unexpected-element",
    "version-gap",
    "wrong-fold",
];

/// Returns why the violations of `verdict` prove nothing. `recheck` checks another history in the
/// same way.
pub(super) fn doubt(
    history: &History,
    claims: &Claims,
    verdict: &Verdict,
    recheck: impl Fn(&History) -> Verdict,
) -> Option<String> {
    let mut kinds = verdict.anomaly_types.clone();
    for (reading, why) in readings(history, claims) {
        let certain = recheck(&reading);
        if certain.valid != Valid::False {
            return Some(why);
        }
        kinds.retain(|kind| certain.anomaly_types.contains(kind));
    }
    of_excerpt(history, &claims.objects, &verdict.anomaly_types, &kinds)
}

/// Returns why operations from before an excerpt may explain its violations. `found` are their
/// types, and `certain` those that remain in every reading.
pub(super) fn of_excerpt(
    history: &History,
    objects: &[ModelKind],
    found: &[String],
    certain: &[String],
) -> Option<String> {
    if !history.lacks_beginning() {
        return None;
    }
    if objects.iter().any(|kind| matches!(kind, ModelKind::Counter | ModelKind::Semaphore)) {
        return Some(NUMBER.to_owned());
    }
    let has = |f: &str| history.nemesis().any(|event| event.f.as_str() == f);
    if has(FINAL_PHASE) && !has(RUN_ENDED) {
        return Some("The excerpt ends within the final phase. Check the whole history".to_owned());
    }
    let is_uncaused = |kind: &String| UNCAUSED.contains(&kind.as_str());
    let lacks_causes = found.iter().any(is_uncaused) && certain.iter().all(is_uncaused);
    (lacks_causes || may_repeat_earlier_writes(history)).then(|| {
        "The history lacks its beginning, and may show effects of operations that it does not \
         contain. Check the whole history, or say with --initial what the database held"
            .to_owned()
    })
}

/// Checks whether an excerpt writes or appends a value that it has written or read before. If
/// values repeat, any read may have seen a write from before the excerpt. Gaps in the indices mean
/// that somebody selected a key, whose operations are all there.
fn may_repeat_earlier_writes(history: &History) -> bool {
    let indices = history.events().iter().filter_map(|it| it.field("original-index")?.as_int());
    let has_lists = history.ops().any(|op| op.verb() == "append");
    let accesses = history.events().iter().filter_map(|event| {
        let op = history.op_at(event.index).filter(|op| op.outcome != EventType::Fail)?;
        let value = match (event.kind, op.verb()) {
            (EventType::Invoke, "write" | "append") | (EventType::Ok, "read") => &event.value,
            (EventType::Invoke, "cas") => event.value.as_list()?.get(1)?,
            _ => return None,
        };
        let elements = value.as_list().filter(|_| has_lists && op.verb() != "append");
        let values = elements.unwrap_or(std::slice::from_ref(value)).iter();
        Some(values.map(move |value| (op.key(), value, event.kind == EventType::Invoke)))
    });
    let mut seen = BTreeSet::new();
    indices.is_sorted_by(|a, b| a.abs_diff(*b) == 1)
        && accesses.flatten().any(|(key, value, writes)| !seen.insert((key, value)) && writes)
}

/// Returns the other readings, each with the reason why it may be the true one.
pub(super) fn readings(history: &History, claims: &Claims) -> Vec<(History, String)> {
    let is_monotonic = claims.guarantees.contains(&&MONOTONIC);
    // These checkers allow any initial value anyway.
    let needs_beginning = !is_monotonic && !claims.guarantees.contains(&&BANK);
    let earlier = |history: &History| needs_beginning.then(|| earlier_writes(history)).flatten();
    let unclear = missing_argument(history).filter(|_| !is_monotonic);
    let overlapping = history.with_ties_overlapping();
    let both = overlapping.as_ref().and_then(earlier);
    let attempts = history.with_earlier_attempts();
    let after_attempts = attempts.as_ref().and_then(earlier);
    let readings = [
        earlier(history),
        attempts.map(|history| (history, ATTEMPTS.to_owned())),
        after_attempts,
        // Without arguments, nothing is known to have happened.
        unclear.map(|why| (History::default(), why)),
        overlapping.map(|history| (history, TIES.to_owned())),
        both,
    ];
    readings.into_iter().flatten().collect()
}

/// Returns the history after writes of the values that its first reads returned.
fn earlier_writes(history: &History) -> Option<(History, String)> {
    let (assumed, value) = history.with_earlier_writes()?;
    if feed::is_feed(history) {
        let why = format!(
            "If the feed had events up to position {value} before the history began, the history \
             may be right. Then check the whole history"
        );
        return Some((assumed, why));
    }
    let remedy = match value {
        _ if Workload::guess(history) == Ok(Workload::ClosedPredicate) => {
            "Then list its rows in an operation `init`, or check the whole history".to_owned()
        }
        Value::List(_) if history.ops().all(|op| op.verb() != "write") => {
            "Then list all of them in --initial, or check the whole history".to_owned()
        }
        _ => format!("Then say what it held, as in --initial {value}, or check the whole history"),
    };
    let why = format!(
        "The first reads return values that nobody had written, such as {value}. If the database \
         had them before, the history may be right. {remedy}"
    );
    Some((assumed, why))
}

/// Names an operation that adds something without saying what.
fn missing_argument(history: &History) -> Option<String> {
    let lacks_argument = |op: &OpView<'_>| {
        matches!(op.f().as_str(), "add" | "append" | "broadcast" | "enqueue" | "insert" | "push")
            && op.input().is_null()
            && op.output().is_some_and(|value| !matches!(value, Value::Null | Value::Bool(_)))
    };
    let op = history.ops().find(lacks_argument)?;
    Some(format!(
        "The {} at index {} has a value only in its completion, so it is unclear what it added. \
         Record the argument in the invocation",
        op.f(),
        op.invoke.index
    ))
}
