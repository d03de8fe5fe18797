//! Finds a short cycle for each key that has one, in a graph of versions and horizons.
//!
//! An edge means "no newer than", so only a cycle with at least two versions is a contradiction:
//! a horizon may be as new as a version, but two versions differ in age. For each strongly
//! connected component, breadth-first searches from up to `BEGINNINGS_MAX` of its versions find a
//! short cycle. Takes linear time in the number of edges, except for a sort.

use super::sessions::{Sessions, Version};
use crate::graph::{Graph, Paths, components_of};
use std::collections::BTreeSet;

/// The target of an edge, and its label.
type Labelled = (Version, u32);

/// The maximum number of versions of a component from which a search for a short cycle starts.
const BEGINNINGS_MAX: usize = 64;

/// Returns a short cycle for each key that has one, as the labels of its edges.
pub(super) fn find(sessions: &Sessions<'_>, mut edges: Vec<(Version, Labelled)>) -> Vec<Vec<u32>> {
    edges.sort_unstable();
    let graph = Graph::new(sessions.versions() + sessions.reads(), &edges);
    drop(edges);
    let is_version = |node: Version| (node as usize) < sessions.versions();
    let components = components_of(graph.nodes(), |node| graph.arcs(node).iter().map(|arc| arc.0));
    let mut paths = Paths::new(2 * graph.nodes());
    // The shortest cycle through `start` and another version, within its component.
    let mut cycle = |&start: &Version| {
        // Each node has two states: the odd one means that another version was passed on the way.
        let edges = |state: u32| {
            let inside = graph.arcs(state / 2).iter().filter(|arc| components.same(start, arc.0));
            inside.map(move |&(to, label)| {
                (2 * to + u32::from(state % 2 == 1 || is_version(to) && to != start), label)
            })
        };
        let labels = paths.shortest((2 * start, 2 * start + 1), usize::MAX, edges)?;
        Some(labels.into_iter().rev().collect::<Vec<_>>())
    };
    let (mut cycles, mut done) = (Vec::new(), BTreeSet::new());
    for component in components.members().groups() {
        let versions = component.iter().filter(|node| is_version(**node));
        if versions.clone().nth(1).is_some_and(|node| done.insert(sessions.key_of(*node))) {
            cycles
                .extend(versions.take(BEGINNINGS_MAX).filter_map(&mut cycle).min_by_key(Vec::len));
        }
    }
    cycles
}
