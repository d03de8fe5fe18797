//! Finds other ways to read a history that Quorate did not record.
//!
//! Such a history may lack its beginning, the arguments of operations, or the order of events with
//! equal times. A violation counts only if it remains in every reading.

use quorate_checkers::checker::{BANK, Claims, MONOTONIC};
use quorate_checkers::history::{History, OpView};
use quorate_checkers::transactions::Workload;
use quorate_checkers::value::Value;

const TIES: &str = "Several clients end one operation and begin the next at the same time, and the \
                    verdict may depend on the order of these events. Record times with a finer clock";

/// Returns the other readings, each with the reason why it may be the true one.
pub(super) fn readings(history: &History, claims: &Claims) -> Vec<(History, String)> {
    let is_monotonic = claims.guarantees.contains(&&MONOTONIC);
    // These checkers allow any initial value anyway.
    let needs_beginning = !is_monotonic && !claims.guarantees.contains(&&BANK);
    let earlier = |history: &History| needs_beginning.then(|| earlier_writes(history)).flatten();
    let unclear = missing_argument(history).filter(|_| !is_monotonic);
    let overlapping = history.with_ties_overlapping();
    let both = overlapping.as_ref().and_then(earlier);
    let readings = [
        earlier(history),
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
    let remedy = match value {
        _ if Workload::guess(history) == Ok(Workload::ClosedPredicate) => {
            "Then list its rows in an operation `init`, or check the whole history".to_owned()
        }
        Value::List(_) if history.ops().all(|op| op.verb() != "write") => {
            "Then check the whole history; for linearizability, --initial can list them".to_owned()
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
