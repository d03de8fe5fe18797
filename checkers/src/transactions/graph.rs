//! Stores dependencies between transactions in flat arrays.
//!
//! An edge means that its source must come before its target, and has a reason. Nodes are
//! transactions, followed by *joints*: auxiliary nodes that keep the graph small where many
//! transactions precede many others. An edge into a joint carries the reason; the edges out of it
//! are [`DependencyKind::Link`] and inherit that reason.

use crate::graph;
use crate::grouped::distinct;

crate::named_enum! {
    /// The reason why one transaction (the first) comes before another (the second).
    #[repr(u8)]
    pub enum DependencyKind {
        /// Continues an edge from a joint. Only checkers see it, during their search.
        Link = "link",
        /// The first wrote the version that precedes the one that the second wrote.
        Ww = "ww",
        /// The second read what the first wrote.
        Wr = "wr",
        /// The first read the version that precedes the one that the second wrote.
        Rw = "rw",
        /// The first came earlier in the same session.
        Process = "process",
        /// The first ended before the second began.
        Realtime = "realtime",
        /// A read by predicate in the second did not return a row because of what the first wrote.
        Wrp = "wrp",
        /// A read by predicate in the first did not return a row because of a version that the
        /// second replaced.
        Rwp = "rwp",
    }
}

/// A set of reasons. Every set contains `Link`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Reasons(u8);

impl DependencyKind {
    /// Returns whether this is an anti-dependency: the second transaction overwrote what the
    /// first read.
    pub(super) fn is_anti(self) -> bool {
        matches!(self, DependencyKind::Rw | DependencyKind::Rwp)
    }

    /// Returns whether the dependency comes from a read by predicate.
    pub(super) fn is_predicate(self) -> bool {
        matches!(self, DependencyKind::Wrp | DependencyKind::Rwp)
    }
}

impl Reasons {
    pub(super) const ALL: Reasons = Reasons(0xff);
    pub(super) const NONE: Reasons = Reasons(0b1);

    pub(super) const fn with(self, why: DependencyKind) -> Reasons {
        Reasons(self.0 | 1 << why as u8)
    }

    pub(super) const fn or(self, other: Reasons) -> Reasons {
        Reasons(self.0 | other.0)
    }

    #[inline]
    pub(super) const fn contains(self, why: DependencyKind) -> bool {
        self.0 & 1 << why as u8 != 0
    }
}

/// The target of an edge, with its reason in the upper three bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Arc(u32);

/// The maximum number of nodes that an edge can address.
pub(super) const NODES_MAX: usize = 1 << 29;

impl Arc {
    pub(super) fn new(target: u32, why: DependencyKind) -> Arc {
        assert!((target as usize) < NODES_MAX);
        Arc(target | (why as u32) << 29)
    }

    pub(super) fn target(self) -> u32 {
        self.0 & (NODES_MAX as u32 - 1)
    }

    pub(super) fn kind(self) -> DependencyKind {
        DependencyKind::ALL[(self.0 >> 29) as usize % DependencyKind::ALL.len()]
    }
}

/// The edges of a graph that is being built.
#[derive(Debug, Default)]
pub(super) struct Edges {
    list: Vec<(u32, Arc)>,
    nodes: u32,
    /// The number of edges after each key was finished.
    keys: Vec<usize>,
}

/// An edge without joints: source, target, reason, and the number of its key.
pub(super) type DirectEdge = (u32, u32, DependencyKind, Option<u32>);

/// Up to this many targets, direct edges are cheaper than joints.
const DIRECT_MAX: usize = 6;

/// Targets that edges point to by range. A tree of joints over them is built on first use.
#[derive(Debug)]
pub(super) struct RangeTree<'a> {
    targets: &'a [u32],
    /// The number of the first joint minus one, because the root has number 1 in the tree.
    tree: Option<u32>,
}

impl<'a> RangeTree<'a> {
    pub(super) fn over(targets: &'a [u32]) -> RangeTree<'a> {
        RangeTree { targets, tree: None }
    }

    /// Returns a node of the tree whose joints follow the node `base`.
    fn node(&self, base: u32, at: usize) -> u32 {
        at.checked_sub(self.targets.len()).map_or(base + at as u32, |at| self.targets[at])
    }
}

impl Edges {
    /// Returns an empty set of edges between this many transactions.
    pub(super) fn between(transactions: usize) -> Edges {
        Edges { list: Vec::new(), nodes: transactions as u32, keys: Vec::new() }
    }

    pub(super) fn reserve(&mut self, more: usize) {
        self.list.reserve(more);
    }

    pub(super) fn len(&self) -> usize {
        self.list.len()
    }

    /// Adds an edge, unless both ends are the same.
    pub(super) fn push(&mut self, source: u32, target: u32, why: DependencyKind) {
        if source != target {
            self.list.push((source, Arc::new(target, why)));
        }
    }

    /// Adds edges from `source` to all targets except itself. They must be in ascending order.
    pub(super) fn push_all(&mut self, source: u32, tree: &mut RangeTree<'_>, why: DependencyKind) {
        let (all, own) = (0..tree.targets.len(), tree.targets.binary_search(&source).ok());
        self.push_range(source, tree, all, own, why);
    }

    /// Adds edges from `source` to the targets in `range`, except to itself. Takes O(log n) edges
    /// for n targets. The targets must be distinct; `own` is the position of the source among
    /// them, if it is one.
    pub(super) fn push_range(
        &mut self,
        source: u32,
        tree_over: &mut RangeTree<'_>,
        range: std::ops::Range<usize>,
        own: Option<usize>,
        why: DependencyKind,
    ) {
        if let Some(own) = own.filter(|own| range.contains(own)) {
            self.push_range(source, tree_over, range.start..own, None, why);
            return self.push_range(source, tree_over, own + 1..range.end, None, why);
        }
        if range.len() <= DIRECT_MAX {
            for target in &tree_over.targets[range] {
                self.push(source, *target, why);
            }
            return;
        }
        // A few joints together lead to exactly this range, as in a segment tree.
        let count = tree_over.targets.len();
        let tree = self.tree(tree_over);
        let push = |at: usize| self.push(source, tree_over.node(tree, at), why);
        crate::bisection::cover(range.start + count, range.end + count, push);
    }

    /// Returns the tree of joints over the targets, which is built on first use. Joint `i` leads
    /// to `2i` and `2i + 1`; from the number of targets upwards, these numbers mean the targets
    /// themselves.
    fn tree(&mut self, tree_over: &mut RangeTree<'_>) -> u32 {
        if let Some(tree) = tree_over.tree {
            return tree;
        }
        let count = tree_over.targets.len();
        let tree = self.nodes - 1;
        self.nodes += count as u32 - 1;
        for child in 2..2 * count {
            let target = tree_over.node(tree, child);
            self.push(tree_over.node(tree, child / 2), target, DependencyKind::Link);
        }
        tree_over.tree = Some(tree);
        tree
    }

    /// Marks the end of a key: all its edges have been added.
    pub(super) fn end_key(&mut self) {
        self.keys.push(self.list.len());
    }

    /// Adds the edges of later keys between the same `transactions`, and renumbers their joints.
    pub(super) fn append(&mut self, other: &Edges, transactions: u32) {
        let (joints, before) = (self.nodes - transactions, self.list.len());
        let node = |node: u32| if node < transactions { node } else { node + joints };
        let edge =
            |(from, arc): &(u32, Arc)| (node(*from), Arc::new(node(arc.target()), arc.kind()));
        self.list.extend(other.list.iter().map(edge));
        self.keys.extend(other.keys.iter().map(|end| before + end));
        self.nodes = other.nodes + joints;
    }

    /// Returns the edges between the first `transactions` nodes, without joints, or `None` if
    /// there are more than `limit`.
    pub(super) fn direct(self, transactions: usize, limit: usize) -> Option<Vec<DirectEdge>> {
        let is_joint = |node: u32| node as usize >= transactions;
        let graph = Graph::new(self.nodes as usize, &self.list);
        let (mut direct, mut open) = (Vec::new(), Vec::new());
        for (at, (source, arc)) in self.list.iter().enumerate() {
            if is_joint(*source) {
                continue;
            }
            let key = self.keys.partition_point(|end| *end <= at);
            let key = (key < self.keys.len()).then_some(key as u32);
            open.push(arc.target());
            while let Some(node) = open.pop() {
                if is_joint(node) {
                    open.extend(graph.arcs(node).iter().map(|arc| arc.target()));
                } else {
                    direct.push((*source, node, arc.kind(), key));
                }
            }
            if direct.len() > limit {
                return None;
            }
        }
        Some(distinct(direct))
    }

    /// Builds the graph. The edges of each node keep the order in which they were added.
    pub(super) fn into_graph(self) -> Graph {
        Graph::new(self.nodes as usize, &self.list)
    }
}

/// Dependencies, grouped by the transaction or joint that they start from.
pub(super) type Graph = graph::Graph<Arc>;

/// Returns the strongly connected components of the edges with these reasons.
pub(super) fn components(graph: &Graph, reasons: Reasons) -> graph::Components {
    graph::components_of(graph.nodes(), |node| {
        let arcs = graph.arcs(node).iter();
        arcs.filter(move |arc| reasons.contains(arc.kind())).map(|arc| arc.target())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use DependencyKind::{Link, Rw, Ww};
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    /// Returns the transactions that `source` reaches through joints.
    fn reached(graph: &Graph, source: u32, transactions: u32) -> Vec<u32> {
        let mut found: Vec<u32> = Vec::new();
        let mut open = vec![source];
        while let Some(node) = open.pop() {
            for arc in graph.arcs(node) {
                if arc.target() < transactions {
                    found.push(arc.target());
                } else {
                    open.push(arc.target());
                }
            }
        }
        found.sort_unstable();
        found
    }

    #[test]
    fn range_edges_reach_exactly_their_range() {
        for count in 1..20_usize {
            let targets: Vec<u32> = (0..count as u32).collect();
            for low in 0..=count {
                for high in low..=count {
                    for own in [None, Some(low), Some(usize::midpoint(low, high))] {
                        let mut edges = Edges::between(count + 1);
                        let mut tree_over = RangeTree::over(&targets);
                        let own = own.filter(|own| *own < count);
                        edges.push_range(count as u32, &mut tree_over, low..high, own, Rw);
                        let graph = edges.into_graph();
                        let expected: Vec<u32> = (low as u32..high as u32)
                            .filter(|at| own != Some(*at as usize))
                            .collect();
                        assert_eq!(reached(&graph, count as u32, count as u32 + 1), expected);
                    }
                }
            }
        }
    }

    #[test]
    fn a_clique_of_ranges_has_few_edges() {
        let count = 1000;
        let targets: Vec<u32> = (0..count).collect();
        let mut edges = Edges::between(count as usize);
        let mut tree_over = RangeTree::over(&targets);
        for source in 0..count {
            edges.push_range(source, &mut tree_over, 0..count as usize, Some(source as usize), Rw);
        }
        assert!(edges.len() < 30_000, "{}", edges.len());
    }

    #[test]
    fn arcs_store_target_and_kind() {
        for why in DependencyKind::ALL {
            let arc = Arc::new(NODES_MAX as u32 - 1, why);
            assert_eq!((arc.target(), arc.kind()), (NODES_MAX as u32 - 1, why));
        }
        assert!(Reasons::NONE.with(Rw).contains(Link));
    }

    fn check(graph: &Graph, reasons: Reasons) {
        let nodes = graph.nodes();
        let found = components(graph, reasons);
        let mut reach = vec![vec![false; nodes]; nodes];
        for (from, row) in reach.iter_mut().enumerate() {
            row[from] = true;
            for arc in graph.arcs(from as u32).iter().filter(|arc| reasons.contains(arc.kind())) {
                row[arc.target() as usize] = true;
            }
        }
        for via in 0..nodes {
            for from in 0..nodes {
                for to in 0..nodes {
                    reach[from][to] |= reach[from][via] && reach[via][to];
                }
            }
        }
        let leads = |a: usize, b: usize| reach[a][b];
        for a in 0..nodes {
            for b in 0..nodes {
                assert_eq!(found.of[a] == found.of[b], leads(a, b) && leads(b, a), "{a} {b}");
                assert!(!leads(a, b) || found.of[a] >= found.of[b], "{a} leads to {b}");
            }
        }
        let members = found.members();
        assert_eq!((members.items().len(), members.count()), (nodes, found.count));
    }

    #[test]
    fn components_agree_with_reachability() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        for _ in 0..500 {
            let nodes = rng.random_range(1..12_u32);
            let edges: Vec<(u32, Arc)> = (0..rng.random_range(0..30))
                .map(|_| {
                    let why = [Ww, Rw, Link][rng.random_range(0..3)];
                    (rng.random_range(0..nodes), Arc::new(rng.random_range(0..nodes), why))
                })
                .collect();
            let graph = Graph::new(nodes as usize, &edges);
            check(&graph, Reasons::ALL);
            check(&graph, Reasons::NONE.with(Ww));
        }
    }

    #[test]
    fn long_chain_does_not_overflow_the_stack() {
        let nodes = 200_000_u32;
        let edges: Vec<(u32, Arc)> =
            (0..nodes).map(|at| (at, Arc::new((at + 1) % nodes, Ww))).collect();
        assert_eq!(components(&Graph::new(nodes as usize, &edges), Reasons::ALL).count, 1);
    }
}
