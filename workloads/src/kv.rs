//! Converts operations on single keys to requests of the key-value API, and their outcomes to
//! completions.
//!
//! | operation | argument | result |
//! |---|---|---|
//! | `read` | | the value; `null` if the key was never written |
//! | `write` | the new value | the same |
//! | `cas` | `[old,new]` | the same |

use crate::completion::{Completion, error, failed, ok, unanswered, uncertain};
use crate::generator::Invocation;
use quorate_checkers::history::EventType;
use quorate_checkers::recovery::UNEXPECTED;
use quorate_checkers::value::Value;
use quorate_targets::api::kv::{Op, Request, Response, Session};
use quorate_targets::api::{self, Outcome};

/// The label of a cas that found another value.
pub const PRECONDITION_FAILED: &str = "precondition-failed";

/// Converts an operation to one of the target.
fn operation(invocation: &Invocation) -> Op {
    let (key, value) = (invocation.key_name(), &invocation.value);
    match (&*invocation.f, value.as_list()) {
        ("write", _) => Op::Write { key, value: value.into() },
        ("cas", Some([old, new])) => Op::Cas { key, old: old.into(), new: new.into() },
        _ => Op::Read { key },
    }
}

/// Converts an operation to a request. Any operation that is neither a `write` nor a well-formed
/// `cas` becomes a read.
pub fn encode(invocation: &Invocation, session: Session) -> api::Request {
    api::Request::Kv(Request { op: operation(invocation), session: Some(session) })
}

/// Converts the outcome of an operation to its completion.
pub fn decode(invocation: &Invocation, outcome: Outcome) -> Completion {
    // Other workloads use this function for operations of their own, such as `acquire`.
    let uncertain = uncertain(invocation.f.as_str() == "read");
    let Outcome::Answered(api::Response::Kv(response)) = outcome else {
        return unanswered(invocation, uncertain, outcome);
    };
    match (operation(invocation), response) {
        (Op::Read { .. }, Response::Value { value }) => ok(value),
        (Op::Write { .. } | Op::Cas { .. }, Response::Done) => ok(invocation.value.clone()),
        (Op::Cas { .. }, Response::Mismatch { seen }) => {
            precondition_failed(invocation, seen.map(Value::from))
        }
        (_, Response::Error { definite, reason }) => error(invocation, uncertain, definite, reason),
        (_, Response::Value { .. }) => failed(invocation, uncertain, UNEXPECTED, "value"),
        (_, Response::Done) => failed(invocation, uncertain, UNEXPECTED, "done"),
        (_, Response::Mismatch { .. }) => failed(invocation, uncertain, UNEXPECTED, "mismatch"),
    }
}

/// Returns the completion of a cas that found another value, which is `seen` if it is known.
pub(crate) fn precondition_failed(invocation: &Invocation, seen: Option<Value>) -> Completion {
    let error = Value::List([PRECONDITION_FAILED.into()].into_iter().chain(seen).collect());
    Completion { kind: EventType::Fail, value: invocation.value.clone(), error: Some(error) }
}

/// Returns the value that its key had according to a completed operation: the value that a read
/// returned, that a write or cas wrote, or that a failed cas found.
pub fn shown(event: &quorate_checkers::history::Event) -> Option<&Value> {
    match (event.kind, &*event.f) {
        (EventType::Ok, "read" | "write") => Some(&event.value),
        (EventType::Ok, "cas") => event.value.as_pair().map(|(_, new)| new),
        (EventType::Fail, "cas") => match event.error.as_ref()?.as_list()? {
            [label, seen] if label.as_str() == Some(PRECONDITION_FAILED) => Some(seen),
            _ => None,
        },
        _ => None,
    }
}
