//! Sequential consistency: one order of all operations that respects the order of each process.
//!
//! This is serializability of transactions with one operation each. Violations are counted by
//! keys: the reads of the keys in the evidence are removed, and the rest is checked again, so that
//! each part counted is invalid on its own. Parts are found one after the other, so the count is a
//! lower bound.

use super::Options;
use crate::transactions::registers::ReadsFrom;
use crate::transactions::serial::{self, Goal};
use crate::transactions::weak::Conclusion;
use crate::transactions::{KeyId, Table};
use crate::verdict::Anomaly;
use std::collections::BTreeSet;

/// The maximum number of steps of the search for an order.
pub(super) const STEPS_MAX: u64 = 20_000_000;
/// The maximum number of steps for each remaining part of a history.
const STEPS_PER_PART: u64 = 100_000;
/// No further part is checked once this many operations were checked in total.
const OPERATIONS_MAX: usize = 4_000_000;

/// Searches for an order of all operations.
pub(super) fn search(registers: &ReadsFrom<'_>, options: &Options<'_>, steps: u64) -> Conclusion {
    let options = serial::Options { steps: options.steps.min(steps), stop: options.stop };
    serial::check(registers, Goal::SessionSerializable, &options)
}

/// Counts the keys in parts without an order. `anomalies` show the first part.
pub(super) fn keys_broken(
    registers: &ReadsFrom<'_>,
    anomalies: &[Anomaly],
    options: &Options<'_>,
) -> u64 {
    let certain = serial::is_ambiguous(registers).then(|| registers.without_ambiguous_reads());
    let table = certain.as_ref().unwrap_or(registers.table());
    let mut broken = keys_of(table, anomalies);
    let mut checked = 2 * registers.len();
    while checked <= OPERATIONS_MAX {
        let rest = table.without_reads(|op| broken.contains(&op.key));
        checked += rest.len();
        let found = search(&ReadsFrom::new(&rest), options, STEPS_PER_PART);
        let before = broken.len();
        broken.extend(keys_of(table, &found.anomalies));
        if broken.len() == before {
            break;
        }
    }
    broken.len() as u64
}

/// Returns the keys of the operations that anomalies name.
fn keys_of(table: &Table, anomalies: &[Anomaly]) -> BTreeSet<KeyId> {
    let named: BTreeSet<_> = anomalies.iter().flat_map(|anomaly| &anomaly.ops).collect();
    let is_named = |txn| {
        let row = table.txn(txn);
        [row.invoke, row.complete].iter().flatten().any(|event| named.contains(event))
    };
    let rows = table.ids().filter(|id| is_named(*id));
    rows.flat_map(|id| table.ops(id)).map(|op| op.key).collect()
}
