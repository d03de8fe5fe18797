//! The storm workload: reads of random keys at random nodes. Only their number matters.
//!
//! With enough threads, the load is open: an operation begins when it is due, however many others
//! still wait for an answer. A few threads would slow down together with the database, and hide
//! the overload (Schroeder et al., *Open Versus Closed*, NSDI 2006). The final reads show whether
//! the nodes recover once the load has ended.

use crate::finale::FinalPhase;
use crate::generator::source::from_fn;
use crate::generator::{Combine, Invocation};
use crate::options::{OptionSpec, Options};
use crate::workload::{Constructed, of_phases};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;

const KEYS: OptionSpec = OptionSpec::new("keys", "10", "number of keys");
const SKIP: OptionSpec = OptionSpec::new("skip", "0", "the first nodes, which get no reads");

/// The options of this workload.
pub const OPTIONS: &[OptionSpec] = &[KEYS, SKIP];

/// Creates the workload for these nodes.
pub(crate) fn workload(options: &Options, seed: Seed, nodes: &[NodeId]) -> Constructed {
    let keys = options.number(&KEYS, 1, 1_000_000)? as i64;
    let skipped = options.number(&SKIP, 0, nodes.len().saturating_sub(1) as u64)? as usize;
    let (asked, mut rng) = (nodes[skipped..].to_vec(), seed.stream("storm"));
    let reads = from_fn(move |_, _| {
        let node = asked.get(rng.random_range(0..asked.len().max(1))).copied();
        Some(Invocation { node, ..Invocation::new("read").key(rng.random_range(0..keys)) })
    });
    let main = move || reads.clone().boxed();
    Ok(of_phases(&nodes[skipped..], main, |nodes, _| {
        FinalPhase::at_each(nodes, [Invocation::new("read").key(0)])
    }))
}
