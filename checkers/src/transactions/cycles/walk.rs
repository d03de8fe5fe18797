//! Breadth-first search for shortest paths through a subgraph; links have length zero.
//!
//! If a path may not take two read-write edges in a row, each node has two states: whether the
//! last edge was such an edge or not. Links do not change the state.

use super::Cycle;
use super::part::Part;
use super::shape::{Shape, classify};
use crate::transactions::graph::{Arc, DependencyKind, Reasons};
use crate::transactions::stop::Stop;
use std::collections::VecDeque;

/// The number of edges that may be visited to find a shorter cycle, in addition to a multiple of
/// the component's size.
const SHORTENING_STEPS: u64 = 100_000;

/// The rules that a path must follow.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rules {
    /// The reasons of the edges that it may take.
    pub(super) reasons: Reasons,
    /// Whether two read-write edges may follow each other.
    pub(super) adjacent: bool,
}

/// A breadth-first search that can be repeated cheaply, because it never clears its arrays.
#[derive(Debug)]
struct Walker<'a> {
    part: &'a Part,
    rules: Rules,
    round: u32,
    /// For each state: the round that last visited it, its distance, and the preceding state with
    /// the reason of the edge from there.
    seen: Vec<(u32, u32, u32, DependencyKind)>,
    queue: VecDeque<(u32, u32)>,
    /// The number of edges visited so far.
    steps: u64,
}

impl Walker<'_> {
    /// Returns the shortest cycle that begins with the edge `arc` from `source` and has at most
    /// `edges_max` further edges.
    fn close(&mut self, source: u32, arc: Arc, edges_max: u32) -> Option<Cycle> {
        self.round += 1;
        self.queue.clear();
        let after = |state: u32, why: DependencyKind| match why {
            DependencyKind::Link => state,
            why if why.is_anti() && !self.rules.adjacent => 1,
            _ => 0,
        };
        let start = 2 * arc.target() + after(0, arc.kind());
        self.seen[start as usize] = (self.round, 0, start, arc.kind());
        self.queue.push_back((start, 0));
        while let Some((state, distance)) = self.queue.pop_front() {
            if self.seen[state as usize].1 != distance {
                continue; // A shorter path was found in the meantime.
            }
            let (node, last) = (state / 2, state % 2);
            if node == source && last == 0 {
                return self.trace(source, state);
            }
            for arc in self.part.graph.arcs(node) {
                self.steps += 1;
                let why = arc.kind();
                let twice = last == 1 && why.is_anti();
                let cost = u32::from(why != DependencyKind::Link);
                if !self.rules.reasons.contains(why) || twice || distance + cost > edges_max {
                    continue;
                }
                let next = 2 * arc.target() + after(last, why);
                let seen = &mut self.seen[next as usize];
                if seen.0 == self.round && seen.1 <= distance + cost {
                    continue;
                }
                *seen = (self.round, distance + cost, state, why);
                if cost == 0 {
                    self.queue.push_front((next, distance));
                } else {
                    self.queue.push_back((next, distance + 1));
                }
            }
        }
        None
    }

    /// Follows the path back from `state` to the start and removes joints.
    fn trace(&self, source: u32, mut state: u32) -> Option<Cycle> {
        let mut steps = Vec::new();
        loop {
            let (_, _, before, why) = self.seen[state as usize];
            let from = if before == state { source } else { before / 2 };
            steps.push((self.part.names[from as usize], why));
            if before == state {
                break;
            }
            state = before;
        }
        let steps = steps.into_iter().rev().filter(|(_, why)| *why != DependencyKind::Link);
        let mut steps: Vec<_> = steps.collect();
        // The order of a client is transitive, and it may have run thousands in between.
        steps.dedup_by(|next, step| [step.1, next.1] == [DependencyKind::Process; 2]);
        let (txns, whys): (Vec<_>, Vec<_>) = steps.into_iter().unzip();
        let (txns, whys) = if self.rules.adjacent { (txns, whys) } else { simple(txns, whys)? };
        Some(Cycle { kind: classify(std::slice::from_ref(&whys)), txns, dependencies: whys })
    }
}

/// Returns the shortest cycle found that begins with one of `edges`. All of them are tried with
/// paths back of one edge, then two, then three, within a budget. If that finds no cycle, a few are
/// tried without a limit on the length, always including the first one.
pub(super) fn shortest(
    part: &Part,
    edges: &[(u32, Arc)],
    rules: Rules,
    stop: &Stop<'_>,
) -> Option<Cycle> {
    let seen = vec![(0, 0, 0, DependencyKind::Link); 2 * part.graph.nodes()];
    let mut walker = Walker { part, rules, round: 0, seen, queue: VecDeque::new(), steps: 0 };
    let size = (part.graph.nodes() + part.graph.all_arcs().len()) as u64;
    for edges_max in 1..=3 {
        let limit = walker.steps + SHORTENING_STEPS + size;
        for (source, arc) in edges {
            if let Some(cycle) = walker.close(*source, *arc, edges_max) {
                return Some(cycle);
            }
            if walker.steps > limit || stop.now() {
                break;
            }
        }
    }
    let limit = walker.steps + SHORTENING_STEPS + 3 * size;
    let mut best: Option<Cycle> = None;
    for (source, arc) in edges {
        let edges_max = best.as_ref().map_or(u32::MAX - 1, |best| best.txns.len() as u32 - 2);
        best = walker.close(*source, *arc, edges_max).or(best);
        if walker.steps > limit && best.is_some() || walker.steps > 10 * limit || stop.now() {
            break;
        }
    }
    best
}

/// Reduces a closed walk to a cycle that visits no transaction twice. Where the walk crosses
/// itself, it keeps one of the two halves: one that has read-write edges, but no two of them in a
/// row.
fn simple(
    mut txns: Vec<u32>,
    mut whys: Vec<DependencyKind>,
) -> Option<(Vec<u32>, Vec<DependencyKind>)> {
    while let Some((from, to)) = repeated(&txns) {
        let inner: (_, Vec<_>) = (txns.drain(from..to).collect(), whys.drain(from..to).collect());
        let good =
            |whys: &[DependencyKind]| matches!(Shape::of(whys), Shape::Single | Shape::Nonadjacent);
        if good(&inner.1) {
            (txns, whys) = inner;
        } else if !good(&whys) {
            return None;
        }
    }
    Some((txns, whys))
}

fn repeated(txns: &[u32]) -> Option<(usize, usize)> {
    let mut sorted: Vec<(u32, usize)> = txns.iter().copied().zip(0..).collect();
    sorted.sort_unstable();
    sorted.windows(2).find(|pair| pair[0].0 == pair[1].0).map(|pair| (pair[0].1, pair[1].1))
}
