//! The G2 workload: two concurrent transactions each insert a row only if there is none. It finds
//! phantoms, which are anti-dependency cycles (Jepsen's `adya`; Adya, *Weak Consistency*, 1999).
//!
//! | operation | key | argument | result |
//! |---|---|---|---|
//! | `insert` | the group | the row's number, unique | the same |
//! | `read` | the group | | the numbers of its rows |
//!
//! The two insertions of a group are concurrent. Each checks whether the group has any row, and
//! inserts its own if not. In every serial order, one of them finds the row of the other.

use super::{Transactions, micro_op, rows_or_argument};
use crate::generator::Invocation;
use crate::generator::source::from_fn;
use crate::workload::Workload;
use quorate_checkers::history::{EventType, Events};
use quorate_targets::api::txn::{Kind, MicroOp};
use quorate_targets::node::NodeId;
use std::collections::BTreeSet;

/// Creates the workload for these nodes.
pub(crate) fn workload(nodes: &[NodeId]) -> Box<dyn Workload> {
    let mut rows = 2_i64..; // A result of 0 or 1 may be a count.
    let load = from_fn(move |_, _| {
        rows.next().map(|row| Invocation::new("insert").key(row / 2 - 1).value(row))
    });
    Box::new(Transactions::new(load, nodes, final_reads).with_keys(ops, rows_or_argument))
}

/// Reads the first group, and those in which only a read can show whether an insert took effect.
fn final_reads(main: Events<'_>) -> Vec<Invocation> {
    let crashed = main.iter().filter(|event| event.kind() == EventType::Info);
    let groups: BTreeSet<_> = crashed.filter_map(|it| it.key()?.as_int()).chain([0]).collect();
    groups.into_iter().map(|group| Invocation::new("read").key(group)).collect()
}

fn ops(invocation: &Invocation) -> Vec<MicroOp> {
    let rows = format!("group-{}/", invocation.key_name());
    let nothing = serde_json::Value::Null;
    match (&*invocation.f, invocation.value.as_int()) {
        ("insert", Some(row)) => {
            let insert = micro_op(Kind::W, format!("{rows}{row}"), row);
            vec![micro_op(Kind::None, rows, nothing), insert]
        }
        _ => vec![micro_op(Kind::Scan, rows, nothing)],
    }
}
