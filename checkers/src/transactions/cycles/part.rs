//! Subgraphs with their own node numbers, so that searching one costs only as much as its size.

use crate::transactions::graph::{Arc, DependencyKind, Graph, Reasons, components};
use crate::transactions::order::{self, Intervals};

const ELSEWHERE: u32 = u32::MAX;
/// The name of every joint.
const JOINT: u32 = u32::MAX;

/// A strongly connected component.
#[derive(Debug)]
pub(super) struct Part {
    /// The transaction of each node, or [`JOINT`].
    pub(super) names: Vec<u32>,
    pub(super) graph: Graph,
}

impl Part {
    /// Returns the components with a cycle among `nodes`, of which those below `txns` are
    /// transactions. With `intervals`, they have explicit edges for real time.
    pub(super) fn all(
        graph: &Graph,
        nodes: &[u32],
        txns: usize,
        intervals: Option<&Intervals>,
    ) -> impl Iterator<Item = Part> {
        let name =
            move |node: Option<&u32>| *node.filter(|at| **at < txns as u32).unwrap_or(&JOINT);
        let mut edges = edges_among(graph, nodes, &mut vec![ELSEWHERE; graph.nodes()]);
        let mut count = nodes.len() as u32;
        if let Some(intervals) = intervals {
            let timed = (0..).zip(nodes.iter().copied()).filter(|(_, node)| *node < txns as u32);
            order::add_realtime(&mut edges, &mut count, timed, intervals);
        }
        let whole = Graph::new(count as usize, &edges);
        let split = components(&whole, Reasons::ALL).members();
        let mut local = vec![ELSEWHERE; whole.nodes()];
        (0..split.count() as u32).filter_map(move |component| {
            let members = split.of(component);
            (members.len() > 1).then(|| Part {
                names: members.iter().map(|at| name(nodes.get(*at as usize))).collect(),
                graph: Graph::new(members.len(), &edges_among(&whole, members, &mut local)),
            })
        })
    }

    /// Returns all edges with one of these reasons except links, as pairs of source and arc.
    pub(super) fn edges(&self, whys: Reasons) -> impl Iterator<Item = (u32, Arc)> + '_ {
        let of = |node: u32| self.graph.arcs(node).iter().map(move |arc| (node, *arc));
        let wanted = move |why: DependencyKind| why != DependencyKind::Link && whys.contains(why);
        (0..self.graph.nodes() as u32).flat_map(of).filter(move |(_, arc)| wanted(arc.kind()))
    }
}

/// Returns the edges among `nodes`, which are numbered by their position there. `local` must be
/// filled with [`ELSEWHERE`], and is again afterwards.
fn edges_among(graph: &Graph, nodes: &[u32], local: &mut [u32]) -> Vec<(u32, Arc)> {
    (0..).zip(nodes).for_each(|(at, node)| local[*node as usize] = at);
    let mut edges = Vec::new();
    for (at, node) in (0..).zip(nodes) {
        for arc in graph.arcs(*node) {
            let target = local[arc.target() as usize];
            if target != ELSEWHERE {
                edges.push((at, Arc::new(target, arc.kind())));
            }
        }
    }
    for node in nodes {
        local[*node as usize] = ELSEWHERE;
    }
    edges
}
