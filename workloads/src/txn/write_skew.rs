//! The write skew workload: two transactions each read what the other is about to write (Berenson
//! et al., *A Critique of ANSI SQL Isolation Levels*, 1995: A5B).
//!
//! Keys form pairs. Two concurrent transactions read both keys of a pair, and each writes one of
//! them. In every serial order, the second sees the write of the first; under snapshot isolation,
//! neither has to see the other's. Operations are `txn` with micro-operations.
//!
//! With the option `long`, the first transaction of a pair sometimes stays open for a few seconds
//! before it writes (`slow-txn`), while others commit. In this case, `PostgreSQL` 15 and 18
//! forget what it has read.

use super::random::{FINAL_READS, final_reads};
use super::{SLOW, Transactions, read_value, value_of};
use crate::generator::Invocation;
use crate::generator::source::from_fn;
use crate::options::{OptionSpec, Options};
use crate::workload::Constructed;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;

const LONG: OptionSpec =
    OptionSpec::new("long", "off", "on: some transactions stay open for 4 s (SQL databases)");

/// The options of this workload.
pub(crate) const OPTIONS: &[OptionSpec] = &[LONG];

/// The interval between two transactions that stay open, in nanoseconds.
const SLOW_EVERY: u64 = 5_000_000_000;

/// Creates the workload for these nodes.
pub(crate) fn workload(options: &Options, _: Seed, nodes: &[NodeId]) -> Constructed {
    let mut next_slow = if options.switch(&LONG)? { 0 } else { u64::MAX };
    let mut fresh = 0_i64;
    let load = from_fn(move |context, _| {
        let pair = [fresh - fresh % 2, fresh - fresh % 2 + 1];
        let ops = vec![read_value(pair[0]), read_value(pair[1]), value_of("w", fresh, 1)];
        let is_slow = fresh % 2 == 0 && context.time.0 >= next_slow;
        fresh += 1;
        if is_slow {
            next_slow = context.time.0 + SLOW_EVERY;
        }
        Some(Invocation::new(if is_slow { SLOW } else { "txn" }).value(ops))
    });
    Ok(Box::new(Transactions::new(load, nodes, |main| final_reads(main, FINAL_READS))))
}
