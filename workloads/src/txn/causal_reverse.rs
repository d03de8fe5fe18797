//! The causal reverse workload: a reader must not see a row but miss another whose insertion had
//! ended before that of the first began. Strict serializability forbids this, serializability
//! does not. It is Jepsen's `causal_reverse`.
//!
//! | operation | key | argument | result |
//! |---|---|---|---|
//! | `write` | the table | the row's number, unique | the same |
//! | `read` | the table | | the numbers of its rows |

use super::{Transactions, micro_op, rows_or_argument};
use crate::finale::read_keys;
use crate::generator::Invocation;
use crate::generator::source::from_fn;
use crate::options::{OptionSpec, Options};
use crate::workload::Constructed;
use quorate_targets::api::txn::{Kind, MicroOp};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;

const ROWS: OptionSpec =
    OptionSpec::new("rows", "100", "rows per table before a new table replaces it");

/// The options of this workload.
pub(crate) const OPTIONS: &[OptionSpec] = &[ROWS];

/// Creates the workload for these nodes.
pub(crate) fn workload(options: &Options, seed: Seed, nodes: &[NodeId]) -> Constructed {
    let rows = options.number(&ROWS, 1, 100_000)? as i64;
    let (mut rng, mut written) = (seed.stream("causal-reverse"), 0_i64);
    let load = from_fn(move |_, _| {
        let (table, row) = (written / rows, written);
        if rng.random_bool(0.5) {
            return Some(Invocation::new("read").key(table));
        }
        written += 1;
        Some(Invocation::new("write").key(table).value(row))
    });
    let workload = Transactions::new(load, nodes, read_keys);
    Ok(Box::new(workload.with_keys(ops, rows_or_argument)))
}

fn ops(invocation: &Invocation) -> Vec<MicroOp> {
    let rows = format!("table-{}/", invocation.key_name());
    match (&*invocation.f, invocation.value.as_int()) {
        ("write", Some(row)) => vec![micro_op(Kind::W, format!("{rows}{row}"), row)],
        _ => vec![micro_op(Kind::Scan, rows, serde_json::Value::Null)],
    }
}
