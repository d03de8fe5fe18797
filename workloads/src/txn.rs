//! What the workloads of transactions share: converts their operations to requests of the
//! transactional API, and the outcomes to completions.
//!
//! The argument of a transaction is a list of micro-operations: `["r",k,null]`, `["w",k,v]`,
//! `["append",k,v]`, ... The result is the same list with the values that were read. Most
//! workloads call the operation `txn`.
//!
//! Transactions with an unknown outcome are `info`. But those that only read are `fail` without
//! an answer, because they have no effect that could matter later. Errors are those of
//! [`crate::completion`].

pub(crate) mod bank;
pub(crate) mod causal_reverse;
pub(crate) mod closed_predicate;
pub(crate) mod g2;
pub(crate) mod keys;
pub(crate) mod long_fork;
pub(crate) mod monotonic;
pub(crate) mod random;
pub(crate) mod write_skew;

use crate::completion::{failed, mismatch, ok, unanswered, uncertain};
use crate::finale::FinalPhase;
use crate::generator::{Combine, Generator, Invocation};
use crate::workload::{Completion, Workload};
use quorate_checkers::final_phase::key_text;
use quorate_checkers::history::{EventType, Events};
use quorate_checkers::value::Value;
use quorate_targets::api::kv::Session;
use quorate_targets::api::txn::{Kind, MicroOp, Op, Request, Response};
use quorate_targets::api::{self, Outcome};
use quorate_targets::node::NodeId;

/// A key that no transaction uses, because keys are small numbers.
const UNUSED_KEY: i64 = 999_999_999;

/// The name of a transaction that stays open before it writes.
const SLOW: &str = "slow-txn";
/// How long it stays open. At the default rate, 2,000 others commit meanwhile.
const PAUSE_MS: u64 = 4000;

/// A workload in which each operation is one transaction.
struct Transactions<G, R> {
    /// The generator of the main phase, before its first operation.
    load: G,
    /// Returns the reads of the final phase from the events of the main phase.
    final_reads: R,
    /// The nodes, each of which gets all final reads.
    nodes: Vec<NodeId>,
    probe: Invocation,
    /// Returns the micro-operations that the target runs for an operation.
    ops: fn(&Invocation) -> Vec<MicroOp>,
    /// Returns the result of an operation from those of its micro-operations.
    result: fn(&Invocation, Vec<MicroOp>) -> Value,
}

impl<G, R: Fn(Events<'_>) -> Vec<Invocation>> Transactions<G, R> {
    /// Creates a workload whose arguments are lists of micro-operations.
    fn new(load: G, nodes: &[NodeId], final_reads: R) -> Self {
        let probe = Invocation::new("txn").value(vec![read_value(UNUSED_KEY)]);
        let nodes = nodes.to_vec();
        Transactions { load, final_reads, nodes, probe, ops: micro_ops, result: with_results }
    }

    /// Changes it to a workload whose operations name their object in the key.
    fn with_keys(
        self,
        ops: fn(&Invocation) -> Vec<MicroOp>,
        result: fn(&Invocation, Vec<MicroOp>) -> Value,
    ) -> Self {
        Transactions { probe: Invocation::new("read").key(UNUSED_KEY), ops, result, ..self }
    }
}

impl<G, R> Workload for Transactions<G, R>
where
    G: Generator + Clone + 'static,
    R: Fn(Events<'_>) -> Vec<Invocation> + Send,
{
    fn main(&mut self) -> Box<dyn Generator> {
        self.load.clone().boxed()
    }

    fn finale(&mut self, main: Events<'_>) -> FinalPhase {
        FinalPhase::at_each(&self.nodes, (self.final_reads)(main))
    }

    fn probe(&self) -> Invocation {
        self.probe.clone()
    }

    fn encode(&self, invocation: &Invocation, session: Session) -> api::Request {
        request(invocation, (self.ops)(invocation), session)
    }

    fn decode(&self, invocation: &Invocation, outcome: Outcome) -> Completion {
        let ops = (self.ops)(invocation);
        complete(invocation, &ops, outcome, |done| (self.result)(invocation, done))
    }
}

/// Returns the request for a transaction.
fn request(invocation: &Invocation, ops: Vec<MicroOp>, session: Session) -> api::Request {
    let pause_ms = if invocation.f.as_str() == SLOW { PAUSE_MS } else { 0 };
    api::Request::Txn(Request { op: Op::Txn { ops, pause_ms }, session: Some(session) })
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
    let uncertain = uncertain(ops.iter().all(|op| op.0.is_read_only()));
    let Outcome::Answered(api::Response::Txn(response)) = outcome else {
        return unanswered(invocation, uncertain, outcome);
    };
    let step: fn(&MicroOp) -> (Kind, &str) = |op| (op.0, &op.1);
    match response {
        Response::Committed { ops: done } | Response::CommittedAt { ops: done, .. }
            if done.iter().map(step).eq(ops.iter().map(step)) =>
        {
            ok(result(done))
        }
        Response::Aborted { reason } | Response::Gone { reason } => {
            failed(invocation, EventType::Fail, "aborted", reason)
        }
        Response::Refused { reason } => failed(invocation, EventType::Fail, "rejected", reason),
        Response::Unknown { reason } => failed(invocation, uncertain, "unknown", reason),
        _ => mismatch(invocation, uncertain),
    }
}

/// Returns a read of `key` as in a history.
fn read_value(key: impl Into<Value>) -> Value {
    Value::list([Value::str("r"), key.into(), Value::Null])
}

/// Returns a micro-operation as in a history.
fn value_of(kind: &str, key: impl Into<Value>, value: impl Into<Value>) -> Value {
    Value::list([Value::str(kind), key.into(), value.into()])
}

/// Returns the result of an operation that reads the rows of a table or inserts one.
fn rows_or_argument(invocation: &Invocation, mut done: Vec<MicroOp>) -> Value {
    match done.pop() {
        Some(MicroOp(Kind::Scan, _, rows)) => rows.into(),
        _ => invocation.value.clone(),
    }
}

/// Returns the micro-operations in the argument of an operation. Omits other items.
fn micro_ops(invocation: &Invocation) -> Vec<MicroOp> {
    invocation.value.as_list().unwrap_or_default().iter().filter_map(micro_op_of).collect()
}

/// Returns the micro-operations of an operation with the values that were read. Their keys keep
/// the form that the history has.
fn with_results(invocation: &Invocation, done: Vec<MicroOp>) -> Value {
    let requested = invocation.value.as_list().unwrap_or_default();
    let pairs = requested.iter().filter(|op| micro_op_of(op).is_some()).zip(done);
    let results = pairs.map(|(op, done)| match (op.as_list(), done) {
        (Some([kind, key, _]), MicroOp(Kind::R, _, read)) => {
            Value::list([kind.clone(), key.clone(), Value::from(read)])
        }
        _ => op.clone(),
    });
    Value::List(results.collect())
}

fn micro_op_of(value: &Value) -> Option<MicroOp> {
    let [kind, key, value] = value.as_list()? else { return None };
    let kind = match kind.as_str()? {
        "r" => Kind::R,
        "w" => Kind::W,
        "append" => Kind::Append,
        _ => return None,
    };
    Some(micro_op(kind, key_text(key), value))
}
