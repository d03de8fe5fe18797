//! The workloads of Maelstrom (<https://github.com/jepsen-io/maelstrom>), for nodes that exchange
//! JSON through stdin and stdout.
//!
//! Most of them are workloads of this crate. This module adds the missing ones, and whatever is
//! different in the others. A [`Client`] converts operations to messages of the protocol.

mod client;
mod rpc;

pub use client::{Client, ClientStep};
pub use rpc::{Rpc, RpcError};

use crate::finale::FinalPhase;
use crate::generator::source::from_fn;
use crate::generator::{Combine, Invocation};
use crate::replicas::converge;
use crate::workload::{Workload, of_phases};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

/// The number of different phrases for `echo`.
const PHRASES: u32 = 128;

/// Creates the next operation. The number is that of the next element.
type Draw = fn(&mut ChaCha8Rng, &mut i64) -> Invocation;

/// Creates a workload with a single object, which has no name. It must be the same on all these
/// nodes in the end.
pub(crate) fn workload(draw: Draw, seed: Seed, nodes: &[NodeId]) -> Box<dyn Workload> {
    let main = move || {
        let (mut rng, mut next) = (seed.stream("main"), 0);
        from_fn(move |_, _| Some(draw(&mut rng, &mut next))).boxed()
    };
    of_phases(nodes, main, |nodes, events| {
        if nodes.is_empty() { FinalPhase::new(Vec::new()) } else { converge(events, nodes) }
    })
}

/// Draws the operations of `echo`: nodes must return what they receive.
pub(crate) const ECHO: Draw =
    |rng, _| Invocation::new("echo").value(format!("Please echo {}", rng.random_range(0..PHRASES)));
/// Draws the operations of `unique-ids`, which nodes must generate.
pub(crate) const GENERATE: Draw = |_, _| Invocation::new("generate");
/// Draws the operations of `broadcast`: nodes must pass elements on to all others.
pub(crate) const BROADCAST: Draw = |rng, next| grow("broadcast", rng, next);
/// Draws the operations of `g-set`: elements are added to a set.
pub(crate) const ADD: Draw = |rng, next| grow("add", rng, next);

/// Returns a read or an operation with the next element, with equal probability.
fn grow(f: &str, rng: &mut ChaCha8Rng, next: &mut i64) -> Invocation {
    if rng.random_bool(0.5) {
        return Invocation::new("read");
    }
    *next += 1;
    Invocation::new(f).value(*next - 1)
}

/// Runs another workload without its final phase. Nodes of Maelstrom may correctly refuse
/// requests forever, such as followers without a leader.
pub(crate) fn without_final_phase(mut workload: Box<dyn Workload>) -> Box<dyn Workload> {
    of_phases(&[], move || workload.main(), |_, _| FinalPhase::new(Vec::new()))
}
