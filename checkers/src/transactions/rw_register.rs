//! Infers dependencies between transactions on registers. Each write replaces the previous
//! version.
//!
//! A unique value identifies its writer, so `wr` edges are certain. Reads do not show which version
//! replaced which. That is inferred by rules that the database is assumed to follow
//! ([`KeyRules`]), and by one that always holds: the initial version precedes all others. If
//! version `u` precedes `v`, the writer of `u` precedes the writer of `v` (`ww`), and so do all
//! readers of `u` (`rw`).
//!
//! The rules are applied one by one. If a rule forms a cycle of versions with the earlier ones,
//! the cycle is reported as `cyclic-versions`, and the rule is ignored for that key. (Kingsbury
//! and Alvaro, *Elle*, VLDB 2020, §5.)
//!
//! All rules take near-linear time. Sorted by the begin of the last transaction that saw them,
//! the versions that follow a given one in real time form a range, and edges to a range take
//! O(log n) (see `versions`).

mod explain;
mod key;
mod link;
mod reads;
mod versions;

use super::access::{Access, Accesses};
use super::committed::Committed;
use super::finding::Findings;
use super::graph::Edges;
use super::options::{IfOrderUnknown, KeyRules, Options};
use super::order::Intervals;
use super::scratch::{NONE, Scratch};
use super::stop::Stop;
use super::table::{KeyId, Table, ValueId};
use super::version_order::AssumedOrder;
use crate::value::Value;
use key::{Key, Version};

pub(super) use explain::explain;

/// Everything inferred from the registers of a history.
#[derive(Debug)]
pub(super) struct Registers {
    pub(super) accesses: Accesses,
    pub(super) committed: Committed,
    pub(super) findings: Findings,
    pub(super) edges: Edges,
    pub(super) intervals: Intervals,
    pub(super) rules: KeyRules,
    /// The order by the rules. Its pairs and spans are kept only if a search follows.
    pub(super) assumed: AssumedOrder,
    /// The positions in a given order, as the history records them.
    positions: Vec<Option<Value>>,
    /// Whether every read shows a dependency. Elle only uses a transaction's first read of a key.
    every_read: bool,
}

/// Infers versions and dependencies of all keys, until `stop`. `positions` is either empty or has
/// the position of each transaction in a given order.
pub(super) fn infer(
    table: &Table,
    options: &Options,
    positions: Vec<Option<Value>>,
    stop: &Stop<'_>,
) -> Registers {
    let accesses = Accesses::of(table);
    let mut scratch = Scratch::new(table.values());
    let committed = Committed::of(table, &accesses, &mut scratch);
    let intervals = Intervals::of(table, |txn| committed.contains(txn as u32));
    let mut sorted: Vec<&Value> = positions.iter().flatten().collect();
    sorted.sort();
    let rank = |position: &Value| i64::try_from(sorted.partition_point(|it| *it < position)).ok();
    let ranks = positions.iter().map(|position| position.as_ref().and_then(rank)).collect();
    let mut registers = Registers {
        accesses: Accesses::default(),
        committed,
        findings: Findings::default(),
        edges: Edges::between(table.len()),
        intervals,
        rules: options.keys,
        assumed: AssumedOrder { ranks, ..AssumedOrder::default() },
        positions,
        every_read: options.if_order_unknown == IfOrderUnknown::Search,
    };
    registers.edges.reserve(2 * table.all_ops().len());
    for at in (0..table.keys() as u32).take_while(|_| !stop.now()) {
        let accesses = accesses.of_key(KeyId(at));
        scratch.next_key();
        check_key(table, KeyId(at), accesses, &mut registers, &mut scratch);
        registers.edges.end_key();
    }
    registers.accesses = accesses;
    registers
}

/// Checks a key and adds its dependencies to `registers`.
fn check_key(
    table: &Table,
    id: KeyId,
    accesses: &[Access],
    registers: &mut Registers,
    scratch: &mut Scratch,
) {
    scratch.entry(ValueId::NIL).place = 0;
    let intermediate = match Accesses::find_writers(table, accesses, scratch) {
        Ok(intermediate) => intermediate,
        Err(twice) => {
            reads::among_repeats(table, id, accesses, registers);
            return registers.findings.record_twice(table, id, twice, "written");
        }
    };
    let versions = vec![Version { value: ValueId::NIL, writer: NONE }];
    let mut key = Key { table, id, accesses, versions, visits: Vec::new(), intermediate };
    for run in Accesses::runs(accesses) {
        if registers.committed.contains(run[0].txn) {
            key.visit(run, registers, scratch);
            reads::check(&key, run, &mut registers.findings, scratch);
        }
    }
    reads::lost_updates(&key, &mut registers.findings);
    let order = versions::order(&key, registers);
    link::connect(&key, &order, registers);
    if registers.every_read {
        order.add_to(&key, &mut registers.assumed);
    }
}
