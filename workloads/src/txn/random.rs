//! Random transactions on a few contended keys, for the checkers that look for dependency cycles.
//!
//! * `append`: reads of lists and appends to them. A read shows the complete order in which a key
//!   was written, so nearly all dependencies between transactions are known.
//! * `wr`: reads and writes of registers. Most databases support these, but more dependencies
//!   must be inferred.
//! * `mini-txn`: at most two keys, and each write follows a read of its key. These short
//!   transactions can show every isolation anomaly and are cheap to check (Huang et al.,
//!   *Efficient black-box checking of snapshot isolation in databases*, 2023; Gu et al., 2024).
//!
//! In the final phase every key is read on every node, several keys per transaction.

use super::keys::{KEY_COUNT, KEY_DIST, KEY_DIST_BASE, Keys, MAX_WRITES_PER_KEY};
use super::{Transactions, read_value, value_of};
use crate::generator::Invocation;
use crate::generator::source::from_fn;
use crate::options::{OptionError, OptionSpec, Options};
use crate::workload::Constructed;
use quorate_checkers::history::Events;
use quorate_checkers::value::Value;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeSet;

const MIN_TXN_LENGTH: OptionSpec =
    OptionSpec::new("min-txn-length", "1", "minimum operations per transaction");
const MAX_TXN_LENGTH: OptionSpec =
    OptionSpec::new("max-txn-length", "4", "maximum operations per transaction");

/// The options of `append` and `wr`.
pub(crate) const OPTIONS: &[OptionSpec] =
    &[KEY_DIST, KEY_DIST_BASE, KEY_COUNT, MAX_WRITES_PER_KEY, MIN_TXN_LENGTH, MAX_TXN_LENGTH];

/// The options of `mini-txn`, whose transactions have a fixed length.
pub(crate) const MINI_OPTIONS: &[OptionSpec] =
    &[KEY_DIST, KEY_DIST_BASE, KEY_COUNT, MAX_WRITES_PER_KEY];

/// The most keys that a transaction of the final phase reads.
pub(super) const FINAL_READS: usize = 8;

/// The kind of the transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Style {
    /// Reads of lists and appends to them.
    Append,
    /// Reads and writes of registers.
    Wr,
    /// Reads and writes of registers in mini-transactions.
    Mini,
}

/// Creates a workload of random transactions for these nodes.
pub(crate) fn workload(
    style: Style,
    options: &Options,
    seed: Seed,
    nodes: &[NodeId],
) -> Constructed {
    let least = options.number(&MIN_TXN_LENGTH, 1, 1_000)?;
    let most = if style == Style::Mini { 2 } else { options.number(&MAX_TXN_LENGTH, 1, 1_000)? };
    if least > most {
        return Err(OptionError("`min-txn-length` is above `max-txn-length`".into()));
    }
    let (mut keys, mut rng) = (Keys::from_options(options)?, seed.stream("txn"));
    let load = from_fn(move |_, _| {
        let length = rng.random_range(least..=most);
        Some(Invocation::new("txn").value(match style {
            Style::Append => mixed("append", length, &mut keys, &mut rng),
            Style::Wr => mixed("w", length, &mut keys, &mut rng),
            Style::Mini => mini(length, &mut keys, &mut rng),
        }))
    });
    // A database may support only short transactions, such as those on one key.
    let size = FINAL_READS.min(most as usize);
    Ok(Box::new(Transactions::new(load, nodes, move |main| final_reads(main, size))))
}

/// Creates a transaction with reads and writes in equal proportion.
fn mixed(kind: &str, length: u64, keys: &mut Keys, rng: &mut ChaCha8Rng) -> Vec<Value> {
    let op = |_| {
        let place = keys.draw(rng);
        if rng.random_bool(0.5) {
            return read_value(keys.at(place));
        }
        let (key, value) = keys.write(place);
        value_of(kind, key, value)
    };
    (0..length).map(op).collect()
}

/// Creates a transaction that reads one or two keys and may write each of them.
fn mini(length: u64, keys: &mut Keys, rng: &mut ChaCha8Rng) -> Vec<Value> {
    let first = keys.draw(rng);
    let second = keys.draw(rng);
    let places: &[usize] = if length > 1 && second != first { &[first, second] } else { &[first] };
    let mut ops: Vec<Value> = places.iter().map(|place| read_value(keys.at(*place))).collect();
    let reads_first = rng.random_bool(0.5);
    for (number, place) in places.iter().enumerate() {
        if rng.random_bool(0.5) {
            let (key, value) = keys.write(*place);
            // After the read of the same key, or after all reads.
            let at = if reads_first { ops.len() } else { ops.len() - places.len() + number + 1 };
            ops.insert(at, value_of("w", key, value));
        }
    }
    ops
}

/// Returns transactions that read every key of the main phase, `size` at a time.
pub(super) fn final_reads(main: Events<'_>, size: usize) -> Vec<Invocation> {
    let transactions = main.iter().filter(|event| event.f().as_str() == "txn");
    let steps = transactions.filter_map(|event| event.value().as_list()).flatten();
    let keys = steps.filter_map(|step| step.as_list()?.get(1));
    let keys: Vec<&Value> = keys.collect::<BTreeSet<_>>().into_iter().collect();
    let read = |some: &[&Value]| {
        let reads = some.iter().map(|key| read_value((*key).clone()));
        Invocation::new("txn").value(reads.collect::<Vec<_>>())
    };
    keys.chunks(size).map(read).collect()
}
