//! Converts operations on the sets, counters and registers of an eventually consistent store to
//! requests, and their outcomes to completions.
//!
//! | object | operation | argument | result |
//! |---|---|---|---|
//! | set | `add`, `remove` | the element | the same |
//! | set | `read` | | all elements |
//! | counter | `add` | a number, possibly negative | the same |
//! | counter | `read` | | the sum |
//! | register | `write` | the new value | the same |
//! | register | `read` | | the value; `null` if it was never written |
//!
//! Outcomes and errors are those of [`crate::completion`]: a read without an answer is `fail`.

use crate::completion::{error, mismatch, ok, unanswered, uncertain};
use crate::generator::Invocation;
use crate::workload::Completion;
use quorate_checkers::value::Value;
use quorate_targets::api::kv::Session;
use quorate_targets::api::store::{Op, Request, Response, SetKind};
use quorate_targets::api::{self, Outcome};

/// The type of the objects that operations use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Object {
    /// A set of this kind.
    Set(SetKind),
    /// A counter.
    Counter,
    /// A register.
    Register,
}

fn operation(object: Object, invocation: &Invocation) -> Op {
    let key = invocation.key_name();
    let value = || serde_json::Value::from(&invocation.value);
    match (object, &*invocation.f) {
        (Object::Set(set), "add") => Op::Add { key, set, element: value() },
        (Object::Set(set), "remove") => Op::Remove { key, set, element: value() },
        (Object::Set(set), _) => Op::Elements { key, set },
        (Object::Counter, "add") => {
            Op::Increment { key, by: invocation.value.as_int().unwrap_or(0) }
        }
        (Object::Counter, _) => Op::Count { key },
        (Object::Register, "write") => Op::Write { key, value: value(), context: None },
        (Object::Register, _) => Op::Read { key },
    }
}

/// Converts an operation to a request. Unknown operations become reads.
pub fn encode(object: Object, invocation: &Invocation, session: Session) -> Request {
    let op = operation(object, invocation);
    Request { op, session: Some(session), token: None, read_quorum: None, write_quorum: None }
}

/// Converts the outcome of an operation to its completion.
pub fn decode(object: Object, invocation: &Invocation, outcome: Outcome) -> Completion {
    let reads = operation(object, invocation).is_read_only();
    let uncertain = uncertain(reads);
    let Outcome::Answered(api::Response::Store(response)) = outcome else {
        return unanswered(invocation, uncertain, outcome);
    };
    match (object, reads, response) {
        (Object::Register, true, Response::Value { value, .. }) => ok(value),
        (Object::Set(_), true, Response::Elements { elements }) => {
            ok(Value::list(elements.into_iter().map(Value::from).collect::<Vec<Value>>()))
        }
        (Object::Counter, true, Response::Count { count }) => ok(Value::Int(count)),
        (_, false, Response::Done { .. }) => ok(invocation.value.clone()),
        (_, _, Response::Error { definite, reason }) => {
            error(invocation, uncertain, definite, reason)
        }
        _ => mismatch(invocation, uncertain),
    }
}
