//! Finds a cycle of demands and causal order in the view of a process.
//!
//! If an operation of the process comes after a write, it also comes after everything before that
//! write. So all writes of a cycle enter the view's rows at the same operation. For each such
//! operation, a depth-first search looks for a cycle among the writes that enter there and occur
//! in demands. It goes from a write to those that demands put directly before it and, in each
//! session, to the last one that must come before it.

use super::View;
use crate::consistency::derived::Contradiction;
use crate::graph::topological;
use crate::grouped::distinct;
use crate::transactions::registers::Node;

/// Returns a cycle among the demands of a view.
pub(super) fn among(view: &View<'_, '_, '_>) -> Option<Contradiction> {
    let entry = |node: Node| (view.entry(node), node);
    let ends = view.demands.iter().map(|demand| [entry(demand.from), entry(demand.to)]);
    let entries = distinct(ends.filter(|[from, to]| from.0 == to.0).flatten().collect());
    let mut groups = entries.chunk_by(|a, b| a.0 == b.0);
    groups.find_map(|group| {
        let nodes: Vec<Node> = group.iter().map(|(_, node)| *node).collect();
        let before =
            |at: u32| edges(view, &nodes, nodes[at as usize]).into_iter().map(|at| at as u32);
        let cycle = topological(nodes.len(), 0..nodes.len() as u32, before).err()?;
        Some(Contradiction::Cycle(cycle.iter().map(|at| nodes[*at as usize]).collect()))
    })
}

/// Returns the positions in the group of the writes directly before `node`. The writes are sorted,
/// and therefore grouped by session.
fn edges(view: &View<'_, '_, '_>, nodes: &[Node], node: Node) -> Vec<usize> {
    let registers = view.views.registers;
    let demanded = view.sources.get(&node).into_iter().flatten();
    let mut before: Vec<usize> =
        demanded.filter_map(|from| nodes.binary_search(from).ok()).collect();
    let mut begin = 0;
    for range in nodes.chunk_by(|a, b| registers.session(*a) == registers.session(*b)) {
        let last = range.partition_point(|other| view.views.before(*other, node));
        before.extend((begin + last).checked_sub(1).filter(|_| last > 0));
        begin += range.len();
    }
    before
}
