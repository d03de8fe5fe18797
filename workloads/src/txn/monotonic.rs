//! The monotonic workload: counters only increase, and nobody may see one decrease. It is like
//! the workload of this name in Jepsen's tests of `FaunaDB` and `CockroachDB`.
//!
//! | operation | key | argument | result |
//! |---|---|---|---|
//! | `inc` | the counter | | its new value |
//! | `read` | the counter | | its value; 0 if it was never incremented |

use super::{Transactions, micro_op, read};
use crate::finale::read_keys;
use crate::generator::Invocation;
use crate::generator::source::from_fn;
use crate::options::{OptionSpec, Options};
use crate::workload::Constructed;
use quorate_checkers::value::Value;
use quorate_targets::api::txn::{Kind, MicroOp};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;

const COUNTERS: OptionSpec = OptionSpec::new("counters", "5", "number of counters");

/// The options of this workload.
pub(crate) const OPTIONS: &[OptionSpec] = &[COUNTERS];

/// Creates the workload for these nodes.
pub(crate) fn workload(options: &Options, seed: Seed, nodes: &[NodeId]) -> Constructed {
    let counters = options.number(&COUNTERS, 1, 10_000)? as i64;
    let mut rng = seed.stream("monotonic");
    let load = from_fn(move |_, _| {
        let f = if rng.random_bool(0.5) { "read" } else { "inc" };
        Some(Invocation::new(f).key(rng.random_range(0..counters)))
    });
    Ok(Box::new(Transactions::new(load, nodes, read_keys).with_keys(ops, count)))
}

fn ops(invocation: &Invocation) -> Vec<MicroOp> {
    let key = format!("counter-{}", invocation.key_name());
    vec![if &*invocation.f == "inc" { micro_op(Kind::Add, key, 1) } else { read(key) }]
}

fn count(_: &Invocation, mut done: Vec<MicroOp>) -> Value {
    match done.pop() {
        Some(MicroOp(_, _, value)) if !value.is_null() => value.into(),
        _ => Value::Int(0),
    }
}
