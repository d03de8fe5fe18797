//! The demands derived for a view, in order, and the operations that a violation depends on.

use super::views::Views;
use crate::graph::Paths;
use crate::grouped::Grouped;
use crate::transactions::registers::{INITIAL, Node};
use std::collections::BTreeSet;

/// Write `from` must come before write `to`, because a reader saw `to` but comes after `from`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Demand {
    pub(super) from: Node,
    pub(super) to: Node,
    pub(super) reader: Node,
}

/// A contradiction that makes a view impossible.
#[derive(Debug)]
pub(super) enum Contradiction {
    /// A write comes before a read of the initial value.
    Initial { from: Node, reader: Node },
    /// A cycle of demands and of the order that the model preserves.
    Cycle(Vec<Node>),
}

/// Returns the operations that a contradiction depends on. `demands` are in the order in which
/// they were found.
pub(super) fn causes(
    demands: &[Demand],
    views: &Views<'_, '_>,
    session: u32,
    contradiction: &Contradiction,
) -> BTreeSet<Node> {
    let mut nodes = BTreeSet::new();
    let mut done = BTreeSet::new();
    // Pairs whose order has to be proven, each with the number of demands that the proof may
    // use. A demand follows only from those found before it.
    let all = demands.len();
    let mut open = match contradiction {
        Contradiction::Initial { from, reader } => vec![(*from, *reader, all)],
        Contradiction::Cycle(cycle) => {
            cycle.iter().zip(cycle.iter().cycle().skip(1)).map(|(a, b)| (*a, *b, all)).collect()
        }
    };
    let registers = views.registers;
    let into = Grouped::new(registers.len(), || demands.iter().map(|one| one.to).zip(0..all));
    let mut paths = Paths::new(registers.len());
    while let Some((from, to, limit)) = open.pop() {
        nodes.extend([from, to]);
        // The label of a step is its reader, or the number of its demand after all operations. A
        // step within a session needs no operation: the session keeps its order without it.
        let before = |node: Node| {
            let is_causal = views.pasts.is_some() || registers.session(node) == session;
            let reads = registers.reads(node).iter().filter(move |_| is_causal);
            let reads = reads.filter_map(move |read| Some((read.writer()?, node)));
            let kept = reads.chain(registers.before(node).map(|from| (from, INITIAL)));
            let earlier = into.of(node).iter().filter(move |number| **number < limit);
            let step = |at: &usize| (demands[*at].from, (registers.len() + at) as u32);
            kept.filter(|(from, _)| *from != INITIAL).chain(earlier.map(step))
        };
        for label in paths.shortest((to, from), usize::MAX, before).unwrap_or_default() {
            let demand = (label as usize).checked_sub(registers.len());
            nodes.extend(demand.is_none().then_some(label));
            let Some(number) = demand.filter(|number| done.insert(*number)) else { continue };
            let Demand { from, to, reader } = demands[number];
            nodes.extend([from, to, reader]);
            open.push((from, reader, number));
        }
    }
    nodes.remove(&INITIAL);
    nodes
}
