//! The closed predicate workload: rows are inserted and deleted while others are read by
//! predicate. It is like Elle's closed-predicate histories, and finds phantoms (Adya, *Weak
//! Consistency*, 1999).
//!
//! | micro-operation | at the target | result |
//! |---|---|---|
//! | `["insert",k,v]` | `w` of `[k,v]` to the row | the same |
//! | `["delete",k,null]` | `w` of `null` to the row | the same |
//! | `["r",k,null]` | `r` of the row | its value; `null` if it does not exist |
//! | `["rp",P,null]` | `scan` of all rows | the rows that match P, as a map |
//!
//! Each row is inserted once and deleted at most once, by a transaction that has read it. Each
//! insertion follows a read by a predicate that the new row matches. So if two concurrent
//! transactions insert rows with the same value, one of them sees the other's row in every serial
//! order. The number of rows is fixed and small: once all are used, transactions only read and
//! delete.

use super::{Transactions, micro_op, read_value, value_of};
use crate::generator::Invocation;
use crate::generator::source::from_fn;
use crate::options::{OptionSpec, Options};
use crate::workload::Constructed;
use quorate_checkers::final_phase::key_text;
use quorate_checkers::transactions::Predicate;
use quorate_checkers::value::Value;
use quorate_targets::api::txn::{Kind, MicroOp};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

const ROWS: OptionSpec = OptionSpec::new("rows", "500", "number of rows after which inserts end");

/// The options of this workload.
pub(crate) const OPTIONS: &[OptionSpec] = &[ROWS];

/// The number of different values. Each belongs to a few rows.
const VALUES: i64 = 40;

/// The prefix of the rows' keys in the target.
const PREFIX: &str = "row/";

/// Creates the workload for these nodes.
pub(crate) fn workload(options: &Options, seed: Seed, nodes: &[NodeId]) -> Constructed {
    let rows = options.number(&ROWS, 1, 5_000)? as i64;
    let (mut rng, mut fresh) = (seed.stream("closed-predicate"), 0);
    // Whether each row was deleted, which happens only once.
    let mut gone = vec![false; rows as usize];
    let load = from_fn(move |_, _| {
        let mut ops = transaction(&mut rng, &mut fresh, rows);
        ops.retain(|op| match op.as_list() {
            Some([kind, Value::Int(row), _]) if kind.as_str() == Some("delete") => {
                !std::mem::replace(&mut gone[*row as usize], true)
            }
            _ => true,
        });
        Some(Invocation::new("txn").value(ops))
    });
    let read_all = Invocation::new("txn").value([value_of("rp", true, ())]);
    let workload = Transactions::new(load, nodes, move |_| vec![read_all.clone()]);
    Ok(Box::new(Transactions { ops, result, ..workload }))
}

/// Returns a read by a random predicate that matches `value`.
fn read_where(rng: &mut ChaCha8Rng, value: i64) -> Value {
    let predicate = match rng.random_range(0..20) {
        0 => Value::Bool(true),
        1 | 2 => Value::list([Value::str("mod"), 8.into(), (value % 8).into()]),
        _ => Value::list([Value::str("="), value.into()]),
    };
    Value::list([Value::str("rp"), predicate, Value::Null])
}

/// Creates a transaction. `fresh` is the next new row, and `last` is the total number of rows.
fn transaction(rng: &mut ChaCha8Rng, fresh: &mut i64, last: i64) -> Vec<Value> {
    let value = rng.random_range(0..VALUES);
    let some = rng.random_range(0..(*fresh).max(1));
    match rng.random_range(0..8) {
        0 | 1 if *fresh < last => {
            let row = *fresh;
            *fresh += 1;
            vec![read_where(rng, value), value_of("insert", row, value)]
        }
        2 => vec![read_value(some), value_of("delete", some, Value::Null)],
        3 => vec![read_value(some), read_where(rng, value)],
        _ => vec![read_where(rng, value), read_where(rng, (value + 1) % VALUES)],
    }
}

/// Converts a micro-operation to one of the target.
fn encoded(item: &Value) -> Option<MicroOp> {
    let [kind, key, value] = item.as_list()? else { return None };
    let row = format!("{PREFIX}{}", key_text(key));
    let nothing = serde_json::Value::Null;
    Some(match kind.as_str()? {
        "insert" => micro_op(Kind::W, row, &Value::list([key.clone(), value.clone()])),
        "delete" => micro_op(Kind::W, row, nothing),
        "r" => micro_op(Kind::R, row, nothing),
        "rp" => micro_op(Kind::Scan, PREFIX, nothing),
        _ => return None,
    })
}

/// Returns a micro-operation with its result.
fn decoded(item: &Value, MicroOp(kind, _, result): MicroOp) -> Value {
    let Some([name, key, _]) = item.as_list() else { return item.clone() };
    let pair = |row: &Value| row.as_pair().map(|(key, value)| (key.clone(), value.clone()));
    let result = Value::from(result);
    let seen = match kind {
        Kind::R => pair(&result).map_or(result, |(_, value)| value),
        Kind::Scan => {
            let predicate = Predicate::of(key);
            let matches = |value: &Value| predicate.as_ref().is_some_and(|p| p.matches(value));
            let rows = result.as_list().unwrap_or_default().iter().filter_map(pair);
            let mut rows: Vec<_> = rows.filter(|(_, value)| matches(value)).collect();
            // Two rows with the same key become a value that nobody wrote.
            rows.dedup_by(|next, first| {
                if next.0 == first.0 {
                    first.1 = Value::list([first.1.clone(), next.1.clone()]);
                }
                next.0 == first.0
            });
            Value::Map(rows.into())
        }
        _ => return item.clone(),
    };
    Value::list([name.clone(), key.clone(), seen])
}

fn ops(invocation: &Invocation) -> Vec<MicroOp> {
    invocation.value.as_list().unwrap_or_default().iter().filter_map(encoded).collect()
}

fn result(invocation: &Invocation, done: Vec<MicroOp>) -> Value {
    let requested = invocation.value.as_list().unwrap_or_default();
    Value::List(requested.iter().zip(done).map(|(item, done)| decoded(item, done)).collect())
}
