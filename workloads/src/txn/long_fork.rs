//! The long fork workload: two readers must not see two independent writes in opposite orders
//! (Jepsen's `long_fork`; Sovran et al., *Transactional storage for geo-replicated systems*,
//! 2011).
//!
//! | operation | argument | result |
//! |---|---|---|
//! | `write` | `[["w",7,1]]`, each key once | the same |
//! | `read` | reads of all keys of a group | the same with the values that were read |
//!
//! Keys form groups of a few consecutive numbers. Readers read the whole group that is currently
//! being written, or the previous one.

use super::{Transactions, UNUSED_KEY, read_value, value_of};
use crate::generator::Invocation;
use crate::generator::source::from_fn;
use crate::options::{OptionSpec, Options};
use crate::workload::Constructed;
use quorate_checkers::history::{EventType, Events};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;
use std::collections::BTreeSet;

const GROUP: OptionSpec = OptionSpec::new("group", "2", "number of keys read together");

/// The options of this workload.
pub(crate) const OPTIONS: &[OptionSpec] = &[GROUP];

/// Of ten reads, this many are of the group that is being written, the others of the previous
/// one.
const NEWEST_OF_TEN: u32 = 7;

/// About this many keys are read at once in the final phase. Explanations show no more.
const FINAL_KEYS: i64 = 12;

/// Creates the workload for these nodes.
pub(crate) fn workload(options: &Options, seed: Seed, nodes: &[NodeId]) -> Constructed {
    let size = options.number(&GROUP, 2, 100)? as i64;
    let (mut rng, mut fresh) = (seed.stream("long-fork"), 0_i64);
    let load = from_fn(move |_, _| {
        // One operation in three is a write, so that groups are read while they are written.
        if fresh == 0 || rng.random_ratio(1, 3) {
            fresh += 1;
            return Some(Invocation::new("write").value(vec![value_of("w", fresh - 1, 1)]));
        }
        let newest = (fresh - 1) / size;
        let before = i64::from(!rng.random_ratio(NEWEST_OF_TEN, 10)).min(newest);
        Some(read_group(newest - before, size))
    });
    let workload = Transactions::new(load, nodes, move |main| final_reads(main, size));
    Ok(Box::new(Transactions { probe: read_group(UNUSED_KEY, 1), ..workload }))
}

/// Reads the first group and all that were used, because a fault may have lost their writes.
fn final_reads(main: Events<'_>, size: i64) -> Vec<Invocation> {
    // Small groups are read together, or this could take as long as the main phase.
    let size = size * (FINAL_KEYS / size).max(1);
    let done = main.iter().filter(|event| event.kind() == EventType::Ok);
    let steps = done.filter_map(|event| event.value().as_list()?.first()?.as_list());
    let keys = steps.filter_map(|step| step.get(1)?.as_int());
    let groups: BTreeSet<i64> = keys.map(|key| key / size).chain([0]).collect();
    groups.into_iter().map(|group| read_group(group, size)).collect()
}

/// Returns a read of the whole group.
fn read_group(group: i64, size: i64) -> Invocation {
    let reads = (group * size..(group + 1) * size).map(read_value);
    Invocation::new("read").value(reads.collect::<Vec<_>>())
}
