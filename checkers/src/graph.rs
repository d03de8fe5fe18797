//! Directed graphs in flat arrays, for the algorithms of this crate and of petgraph.
//!
//! A [`Graph`] stores the arcs of all nodes in one array, so it takes four bytes per node and one
//! arc per edge. References to it implement petgraph's visit traits. This crate has its own
//! [`components`], because petgraph's `tarjan_scc` is recursive and overflows the stack on long
//! histories.
//!
//! ```
//! use petgraph::algo::toposort;
//! use quorate_checkers::graph::Graph;
//!
//! let graph = Graph::new(3, &[(2, 0), (0, 1)]);
//! assert_eq!(toposort(&graph, None).unwrap(), [2, 0, 1]);
//! ```

mod components;
mod search;
mod visit;

pub(crate) use components::components_of;
pub use components::{Components, components};
pub(crate) use search::{Paths, topological};
pub use visit::{Edges, Targets};

use crate::grouped::Grouped;
use std::sync::OnceLock;

/// The data that a graph stores for an edge, which includes at least the target node. A plain
/// number suffices.
pub trait Arc {
    /// Returns the node to which the edge leads.
    fn target(&self) -> u32;
}

impl Arc for u32 {
    fn target(&self) -> u32 {
        *self
    }
}

/// A graph with an array of arcs for each node. Nodes are numbered from 0.
#[derive(Clone, Debug)]
pub struct Graph<A> {
    arcs: Grouped<A>,
    /// The reversed edges, computed when they are first needed.
    reversed: OnceLock<Box<Graph<u32>>>,
}

impl<A: Clone> Graph<A> {
    /// Creates a graph from edges, each given with its source node. Takes O(nodes + edges). The
    /// arcs of each node keep their order.
    pub fn new(nodes: usize, edges: &[(u32, A)]) -> Graph<A> {
        let arcs = || edges.iter().map(|(source, arc)| (*source, arc.clone()));
        Graph { arcs: Grouped::new(nodes, arcs), reversed: OnceLock::new() }
    }
}

impl<A> Graph<A> {
    /// Returns the number of nodes.
    pub fn nodes(&self) -> usize {
        self.arcs.count()
    }

    /// Returns the arcs that leave a node.
    pub fn arcs(&self, node: u32) -> &[A] {
        self.arcs.of(node)
    }

    /// Returns the arcs of all nodes, ordered by source node.
    pub fn all_arcs(&self) -> &[A] {
        self.arcs.items()
    }
}

/// Orders intervals, each given by its end and its start: returns edges from each interval to
/// those that start after its end. Edges that others imply are omitted, so each interval has
/// about as many edges as intervals are open at once. If some intervals end before they start
/// there can be cycles, and at least one of them remains.
///
/// The targets of an interval are taken by their start, until one starts after the end of a
/// target already taken. O(n log n + edges). Returns `None` if there are more than `max` edges.
pub(crate) fn precedence(intervals: &[(u32, u32)], max: usize) -> Option<Vec<(u32, u32)>> {
    let begin = |at: u32| intervals[at as usize].1;
    let mut by_begin: Vec<u32> = (0..intervals.len() as u32).collect();
    by_begin.sort_by_key(|at| begin(*at));
    let mut edges = Vec::new();
    for (at, (end, _)) in intervals.iter().enumerate() {
        let at = at as u32;
        let first = by_begin.partition_point(|other| begin(*other) <= *end);
        let mut first_end = u32::MAX;
        for other in by_begin[first..].iter().filter(|other| **other != at) {
            if begin(*other) > first_end {
                break;
            }
            edges.push((at, *other));
            first_end = first_end.min(intervals[*other as usize].0);
        }
        (edges.len() <= max).then_some(())?;
    }
    Some(edges)
}

/// Raises the vector clock of `node` to that of `past`, and returns it. `clocks` has `width`
/// numbers for each node.
#[inline]
pub(crate) fn join_clocks(clocks: &mut [u32], width: usize, node: u32, past: u32) -> &mut [u32] {
    let of = |node: u32| node as usize * width..(node as usize + 1) * width;
    let [target, source] = clocks.get_disjoint_mut([of(node), of(past)]).expect("two nodes");
    for (target, source) in target.iter_mut().zip(source) {
        *target = (*target).max(*source);
    }
    target
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    #[test]
    fn precedence_edges_imply_the_order_of_all_intervals() {
        let mut rng = ChaCha8Rng::seed_from_u64(3);
        let (mut cyclic, mut ordered) = (0, 0);
        for _ in 0..3000 {
            let count = rng.random_range(1..7_u32);
            let mut moments: Vec<u32> = (0..2 * count).collect();
            for at in 0..moments.len() {
                // Some intervals end before they start, like those from the first end to the last
                // start of a chain.
                let other = rng.random_range(at..moments.len().min(at + 5));
                moments.swap(at, other);
            }
            let pairs = moments.chunks(2).map(|pair| (pair[0], pair[1]));
            let intervals: Vec<(u32, u32)> = pairs.collect();
            let all: Vec<(u32, u32)> = (0..count)
                .flat_map(|a| (0..count).map(move |b| (a, b)))
                .filter(|(a, b)| a != b && intervals[*a as usize].0 < intervals[*b as usize].1)
                .collect();
            let edges = precedence(&intervals, all.len()).unwrap();
            assert!(edges.is_empty() || precedence(&intervals, edges.len() - 1).is_none());
            let few = Graph::new(count as usize, &edges);
            let found = components(&few);
            let whole = components(&Graph::new(count as usize, &all));
            let is_cyclic = whole.count < count as usize;
            assert_eq!(found.count < count as usize, is_cyclic, "{intervals:?}");
            if is_cyclic {
                cyclic += 1;
                continue;
            }
            ordered += 1;
            for (a, b) in all {
                assert!(found.of[a as usize] > found.of[b as usize], "{intervals:?}: {a} {b}");
            }
        }
        assert!(cyclic > 100 && ordered > 100, "{cyclic} {ordered}");
    }
}
