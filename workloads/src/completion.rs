//! The completion of an operation, and what the outcomes of requests mean for it in all APIs.
//!
//! Operations with an unknown outcome are `info`. But reads without an answer are `fail`: they
//! have no effect that could matter later, so their process can continue. Errors are
//! `[label, detail]`:
//!
//! | label | meaning | outcome |
//! |---|---|---|
//! | `precondition-failed` | the cas found another value, which is the detail if it is known | `fail` |
//! | `refused` | no attempt reached the target, or it refused them all | `fail` |
//! | `rejected` | the target reports that the operation has no effect and never will | `fail` |
//! | `aborted` | the same for a transaction that had begun | `fail` |
//! | `indeterminate` | the target reports that it does not know the outcome | `info` |
//! | `unknown` | there was no reliable answer | `info` |
//! | `protocol` | the answer does not fit the request | `info` |

use crate::generator::Invocation;
use quorate_checkers::history::EventType;
use quorate_checkers::recovery::UNEXPECTED;
use quorate_checkers::value::Value;
use quorate_targets::api::Outcome;

/// The completion of an operation, as in the history.
#[derive(Clone, Debug, PartialEq)]
pub struct Completion {
    /// `Ok`, `Fail` or `Info`.
    pub kind: EventType,
    /// The result; the argument if the operation did not end as `Ok`.
    pub value: Value,
    /// The reason for `Fail` or `Info`: `[label, detail]`. There are only a few different labels,
    /// so that they can be counted.
    pub error: Option<Value>,
}

/// Returns the completion of a successful operation.
pub(crate) fn ok(result: impl Into<Value>) -> Completion {
    Completion { kind: EventType::Ok, value: result.into(), error: None }
}

/// Returns the completion of an operation that ended as `fail` or `info`.
pub(crate) fn failed(
    invocation: &Invocation,
    kind: EventType,
    label: &str,
    detail: impl Into<serde_json::Value>,
) -> Completion {
    let error = Value::list([Value::str(label), Value::from(detail.into())]);
    Completion { kind, value: invocation.value.clone(), error: Some(error) }
}

/// Returns how an operation ends if its outcome is unknown.
pub(crate) fn uncertain(is_read_only: bool) -> EventType {
    if is_read_only { EventType::Fail } else { EventType::Info }
}

/// Returns the completion for an error of the target.
pub(crate) fn error(
    sent: &Invocation,
    uncertain: EventType,
    sure: bool,
    why: String,
) -> Completion {
    let (kind, label) =
        if sure { (EventType::Fail, "rejected") } else { (uncertain, "indeterminate") };
    failed(sent, kind, label, why)
}

/// Completes an operation on a log or a queue that the node answered with an error.
pub(crate) fn broker_error(sent: &Invocation, sure: bool, why: String) -> Completion {
    let (kind, label) =
        if sure { (EventType::Fail, "refused") } else { (EventType::Info, "indeterminate") };
    failed(sent, kind, label, why)
}

/// Returns the completion for a request without a response that fits it.
pub(crate) fn unanswered(sent: &Invocation, uncertain: EventType, outcome: Outcome) -> Completion {
    match outcome {
        Outcome::Answered(_) => mismatch(sent, uncertain),
        Outcome::Refused(why) => failed(sent, EventType::Fail, "refused", why),
        Outcome::Unknown(why) => failed(sent, uncertain, "unknown", why),
    }
}

/// Returns the completion for a response that does not fit its request.
pub(crate) fn mismatch(sent: &Invocation, uncertain: EventType) -> Completion {
    failed(sent, uncertain, UNEXPECTED, "the response does not match the request")
}
