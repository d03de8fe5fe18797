//! The graph that must be acyclic: session order, reads-from, and inferred edges.
//!
//! Edges are grouped by their target, as sessions and reads are, so searches go backwards.

use crate::graph::{Components, Paths, components_of, topological};
use crate::grouped::Grouped;
use crate::transactions::registers::{INITIAL, Node, ReadsFrom};
use std::iter;

/// The number of nodes of a cycle from which a shorter one is searched.
const TRIES_MAX: usize = 64;

/// The dependency graph of a history.
pub(crate) struct Graph<'r, 't> {
    registers: &'r ReadsFrom<'t>,
    /// The sources of the inferred edges into each node.
    inferred: Grouped<Node>,
}

impl<'r, 't> Graph<'r, 't> {
    /// Builds the graph with `inferred` edges, each encoded as `to << 32 | from`.
    pub(crate) fn new(registers: &'r ReadsFrom<'t>, inferred: &[u64]) -> Graph<'r, 't> {
        let edges = || inferred.iter().map(|edge| ((edge >> 32) as Node, *edge as Node));
        Graph { registers, inferred: Grouped::new(registers.len(), edges) }
    }

    /// Returns the predecessors of a node.
    fn before(&self, node: Node) -> impl Iterator<Item = Node> {
        let writers =
            self.registers.reads(node).iter().map(|read| read.writer().unwrap_or(INITIAL));
        let inferred = self.inferred.of(node).iter().copied();
        self.registers.before(node).into_iter().chain(writers).chain(inferred)
    }

    /// Returns all nodes in topological order; or a cycle, in which each node precedes the next
    /// and the last precedes the first.
    pub(crate) fn order(&self) -> Result<Vec<Node>, Vec<Node>> {
        let roots = iter::once(INITIAL).chain(self.registers.by_row().iter().copied());
        topological(self.registers.len(), roots, |node| self.before(node))
    }

    /// Returns the strongly connected components.
    pub(crate) fn components(&self) -> Components {
        components_of(self.registers.len(), |node| self.before(node))
    }

    /// Returns a shortest cycle through one of the nodes of `cycle`.
    /// Tries no further nodes once `stop` returns true.
    pub(crate) fn shorten(&self, cycle: Vec<Node>, stop: &dyn Fn() -> bool) -> Vec<Node> {
        let mut best = cycle.clone();
        for node in cycle.into_iter().take(TRIES_MAX).take_while(|_| !stop()) {
            if let Some(found) = self.path(node, node, best.len())
                && found.len() < best.len()
            {
                best = found;
            }
        }
        best
    }

    /// Returns a shortest path from `from` to `to` with fewer than `limit` nodes: `from` and the
    /// nodes between.
    pub(crate) fn path(&self, from: Node, to: Node, limit: usize) -> Option<Vec<Node>> {
        let edges = |node| self.before(node).map(|before| (before, before));
        Paths::new(self.registers.len()).shortest((to, from), limit, edges)
    }
}
