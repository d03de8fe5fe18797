//! A graph of versions and horizons, which finds a short cycle for each key that has one.
//!
//! An edge means "no newer than", so only a cycle with at least two versions is a contradiction:
//! a horizon may be as new as a version, but two versions differ in age. For each strongly
//! connected component, breadth-first searches from up to `BEGINNINGS_MAX` of its versions find a
//! short cycle. Takes linear time in the number of edges, except for a sort.

use super::sessions::Version;
use crate::graph::{self, Components, Paths, components};
use std::collections::BTreeSet;

/// A graph with labelled edges.
#[derive(Debug)]
pub(super) struct Graph {
    /// Nodes with smaller numbers are versions, the others horizons.
    versions: usize,
    edges: graph::Graph<Labelled>,
}

/// The target of an edge, and its label.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Labelled(pub(super) Version, pub(super) u32);

impl graph::Arc for Labelled {
    fn target(&self) -> u32 {
        self.0
    }
}

/// The maximum number of versions of a component from which a search for a short cycle starts.
const BEGINNINGS_MAX: usize = 64;

impl Graph {
    /// Creates a graph with this number of versions, and this number of nodes in total.
    pub(super) fn new(versions: usize, nodes: usize, mut edges: Vec<(Version, Labelled)>) -> Graph {
        edges.sort_unstable();
        Graph { versions, edges: graph::Graph::new(nodes, &edges) }
    }

    /// Returns a short cycle for each group that has one, as the labels of its edges. `group`
    /// maps a version to its group.
    pub(super) fn cycles(&self, group: impl Fn(Version) -> u32) -> Vec<Vec<usize>> {
        let components = components(&self.edges);
        let mut done = BTreeSet::new();
        let (mut cycles, mut paths) = (Vec::new(), Paths::new(2 * self.edges.nodes()));
        for component in components.members().groups() {
            let component = component.iter().filter(|node| self.is_version(**node));
            let two = component.clone().nth(1).is_some();
            if !two || !component.clone().next().is_some_and(|node| done.insert(group(*node))) {
                continue;
            }
            let beginnings = component.take(BEGINNINGS_MAX);
            let found = beginnings.filter_map(|start| self.cycle(*start, &components, &mut paths));
            cycles.extend(found.min_by_key(Vec::len));
        }
        cycles
    }

    fn is_version(&self, node: Version) -> bool {
        (node as usize) < self.versions
    }

    /// Returns the shortest cycle through `start` and another version, within its component.
    fn cycle(
        &self,
        start: Version,
        components: &Components,
        paths: &mut Paths,
    ) -> Option<Vec<usize>> {
        // Each node has two states: the odd one means that another version was passed on the way.
        let edges = |state: u32| {
            let inside =
                self.edges.arcs(state / 2).iter().filter(|arc| components.same(start, arc.0));
            inside.map(move |&Labelled(to, label)| {
                (2 * to + u32::from(state % 2 == 1 || self.is_version(to) && to != start), label)
            })
        };
        let labels = paths.shortest((2 * start, 2 * start + 1), usize::MAX, edges)?;
        Some(labels.into_iter().rev().map(|label| label as usize).collect())
    }
}
