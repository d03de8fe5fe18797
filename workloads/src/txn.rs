//! Converts transactions to requests of the transactional API, and their outcomes to completions.
//!
//! The argument of a transaction is a list of micro-operations: `["r",k,null]`, `["w",k,v]`,
//! `["append",k,v]`, ... The result is the same list with the values that were read. Most
//! workloads call the operation `txn`.
//!
//! Transactions with an unknown outcome are `info`. But those that only read are `fail` without
//! an answer, because they have no effect that could matter later. Errors are those of
//! [`crate::completion`].

mod bank;
mod causal_reverse;
mod closed_predicate;
mod g2;
pub(crate) mod keys;
mod long_fork;
mod monotonic;
mod random;
mod write_skew;

pub use bank::{Bank, OPTIONS as BANK_OPTIONS};
pub use causal_reverse::{CausalReverse, OPTIONS as CAUSAL_REVERSE_OPTIONS};
pub use closed_predicate::{ClosedPredicate, OPTIONS as CLOSED_PREDICATE_OPTIONS};
pub use g2::G2;
pub use long_fork::{LongFork, OPTIONS as LONG_FORK_OPTIONS};
pub use monotonic::{Monotonic, OPTIONS as MONOTONIC_OPTIONS};
pub use random::{MINI_OPTIONS, OPTIONS as RANDOM_OPTIONS, Random, Style};
pub use write_skew::{OPTIONS as WRITE_SKEW_OPTIONS, WriteSkew};

use crate::completion::{failed, mismatch, ok, unanswered, uncertain};
use crate::generator::Invocation;
use crate::workload::Completion;
use quorate_checkers::history::EventType;
use quorate_checkers::value::Value;
use quorate_targets::api::kv::Session;
use quorate_targets::api::txn::{Kind, MicroOp, Op, Request, Response};
use quorate_targets::api::{self, Outcome};

/// Returns the request for a transaction.
fn request(ops: Vec<MicroOp>, session: Session) -> api::Request {
    api::Request::Txn(Request { op: Op::Txn { ops, pause_ms: 0 }, session: Some(session) })
}

fn micro_op(kind: Kind, key: impl Into<String>, value: impl Into<serde_json::Value>) -> MicroOp {
    MicroOp(kind, key.into(), value.into())
}

fn read(key: impl Into<String>) -> MicroOp {
    micro_op(Kind::R, key, serde_json::Value::Null)
}

/// Converts the outcome of the request for `ops`. If the transaction has committed, `result`
/// computes the result of the operation from those of `ops`.
fn complete(
    invocation: &Invocation,
    ops: &[MicroOp],
    outcome: Outcome,
    result: impl FnOnce(Vec<MicroOp>) -> Value,
) -> Completion {
    let reads = |op: &MicroOp| matches!(op.0, Kind::R | Kind::Scan | Kind::None);
    let uncertain = uncertain(ops.iter().all(reads));
    let Outcome::Answered(api::Response::Txn(response)) = outcome else {
        return unanswered(invocation, uncertain, outcome);
    };
    match response {
        Response::Committed { ops: done } if done.len() == ops.len() => ok(result(done)),
        Response::Aborted { reason } | Response::Gone { reason } => {
            failed(invocation, EventType::Fail, "aborted", reason)
        }
        Response::Refused { reason } => failed(invocation, EventType::Fail, "rejected", reason),
        Response::Unknown { reason } => failed(invocation, uncertain, "unknown", reason),
        _ => mismatch(invocation, uncertain),
    }
}

/// Returns the name of a key in the target, where keys are strings: `7` becomes `"7"`.
fn key_name(key: &Value) -> String {
    key.as_str().map_or_else(|| key.to_string(), str::to_owned)
}

/// Returns a read of `key` as in a history.
fn read_value(key: impl Into<Value>) -> Value {
    Value::list([Value::str("r"), key.into(), Value::Null])
}

/// Returns a micro-operation as in a history.
fn value_of(kind: &str, key: impl Into<Value>, value: impl Into<Value>) -> Value {
    Value::list([Value::str(kind), key.into(), value.into()])
}

/// Converts an operation whose value is a list of micro-operations to a request. Omits items that
/// are not micro-operations.
pub fn encode(invocation: &Invocation, session: Session) -> api::Request {
    request(micro_ops(&invocation.value), session)
}

/// Converts the outcome of such an operation to its completion.
pub fn decode(invocation: &Invocation, outcome: Outcome) -> Completion {
    complete(invocation, &micro_ops(&invocation.value), outcome, |done| {
        let requested = invocation.value.as_list().unwrap_or_default();
        let results = requested.iter().filter(|op| micro_op_of(op).is_some()).zip(done);
        Value::List(results.map(|(requested, done)| with_result(requested, done)).collect())
    })
}

/// Converts the outcome of an operation that reads the rows of a table or inserts one.
fn decode_rows(invocation: &Invocation, ops: &[MicroOp], outcome: Outcome) -> Completion {
    complete(invocation, ops, outcome, |mut done| match done.pop() {
        Some(MicroOp(Kind::Scan, _, rows)) => rows.into(),
        _ => invocation.value.clone(),
    })
}

fn micro_ops(value: &Value) -> Vec<MicroOp> {
    value.as_list().unwrap_or_default().iter().filter_map(micro_op_of).collect()
}

fn micro_op_of(value: &Value) -> Option<MicroOp> {
    let [kind, key, value] = value.as_list()? else { return None };
    let kind = match kind.as_str()? {
        "r" => Kind::R,
        "w" => Kind::W,
        "append" => Kind::Append,
        _ => return None,
    };
    Some(micro_op(kind, key_name(key), value))
}

/// Returns the requested micro-operation with the value that was read. Its key keeps the form
/// that the history has.
fn with_result(requested: &Value, done: MicroOp) -> Value {
    match (requested.as_list(), done) {
        (Some([kind, key, _]), MicroOp(Kind::R, _, read)) => {
            Value::list([kind.clone(), key.clone(), Value::from(read)])
        }
        _ => requested.clone(),
    }
}

/// A key that no transaction uses, because keys are small numbers.
const UNUSED_KEY: i64 = 999_999_999;

/// Returns a transaction that reads an unused key.
fn probe(f: &str) -> Invocation {
    Invocation::new(f).value(vec![read_value(UNUSED_KEY)])
}
