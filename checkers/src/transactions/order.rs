//! Checks whether a dependency graph agrees with the order of sessions and of real time.
//!
//! Real time orders all pairs of transactions of which one ended before the other began: too many
//! to store. For a valid history they need not be stored. Transactions are removed one by one,
//! each when no remaining transaction precedes it by an edge or ended before it began. The latter
//! takes one comparison, because the earliest remaining end is known. Transactions that cannot be
//! removed are on a cycle or reachable from one.
//!
//! Explicit real-time edges are added only for these: to and from joints along the time axis,
//! three for each transaction.

use super::graph::{Arc, DependencyKind, Graph, NODES_MAX};
use super::table::{Outcome, Table, Txn};
use rayon::slice::ParallelSliceMut;

/// The begin and end of each transaction, as positions in the history.
#[derive(Debug)]
pub(super) struct Intervals {
    pub(super) begin: Vec<u32>,
    /// [`Intervals::NEVER`] if the end is unknown.
    pub(super) end: Vec<u32>,
}

impl Intervals {
    pub(super) const NEVER: u32 = u32::MAX;

    /// Returns the intervals of a table. Transactions for which `takes_part` returns false are
    /// concurrent with all others.
    pub(super) fn of(table: &Table, takes_part: impl Fn(usize) -> bool) -> Intervals {
        let interval = |(at, txn): (usize, &Txn)| {
            let begin = txn.invoke.filter(|_| takes_part(at));
            let end = txn.complete.filter(|_| takes_part(at) && txn.outcome == Outcome::Ok);
            (begin.map_or(0, |index| index.0), end.map_or(Self::NEVER, |index| index.0))
        };
        let (begin, end) = table.txns().iter().enumerate().map(interval).unzip();
        Intervals { begin, end }
    }

    /// Returns the pairs in which one ended before the other began, without implied ones, unless
    /// there are more than `max`.
    pub(super) fn precedence(self, max: usize) -> Option<Vec<(u32, u32)>> {
        crate::graph::precedence(&Vec::from_iter(self.end.into_iter().zip(self.begin)), max)
    }

    /// Returns whether `a` ended before `b` began.
    pub(super) fn precedes(&self, a: u32, b: u32) -> bool {
        self.end[a as usize] < self.begin[b as usize]
    }
}

/// Returns each transaction with the next one of its session, among those that take part.
pub(super) fn sessions(
    table: &Table,
    takes_part: impl Fn(usize) -> bool,
) -> impl Iterator<Item = (u32, u32)> {
    let mut last: Vec<Option<u32>> = vec![None; table.sessions()];
    let txns = (0..).zip(table.txns()).filter(move |(at, _)| takes_part(*at as usize));
    txns.filter_map(move |(at, txn)| Some((last[txn.session.0 as usize].replace(at)?, at)))
}

/// Returns the nodes that are on a cycle or reachable from one, in ascending order. Takes real
/// time into account if there are intervals. Takes O(nodes + edges), besides sorting the ends.
pub(super) fn stuck(graph: &Graph, intervals: Option<&Intervals>) -> Vec<u32> {
    let (begin, end) = intervals.map_or((&[][..], &[][..]), |all| (&all.begin, &all.end));
    let sorted = |times: &[u32]| {
        let pair = |(time, txn): (&u32, u64)| u64::from(*time) << 32 | txn;
        let mut txns: Vec<u64> = times.iter().zip(0..).map(pair).collect();
        // Transactions are nearly in order already, which a merge sort exploits.
        txns.par_sort();
        txns.into_iter().map(|txn| txn as u32 as usize).peekable()
    };
    let (mut by_begin, mut by_end) = (sorted(begin), sorted(end));
    // The number of remaining predecessors of each node. Real time counts as one.
    let mut before = vec![0_u32; graph.nodes()];
    before[..begin.len()].fill(1);
    for arc in graph.all_arcs() {
        before[arc.target() as usize] += 1;
    }
    let mut free: Vec<usize> = (0..graph.nodes()).filter(|node| before[*node] == 0).collect();
    let mut release = |node: usize, free: &mut Vec<usize>| {
        before[node] -= 1;
        if before[node] == 0 {
            free.push(node);
        }
    };
    let mut done = vec![false; graph.nodes()];
    loop {
        while by_end.next_if(|txn| done[*txn]).is_some() {}
        let earliest_end = by_end.peek().map_or(Intervals::NEVER, |txn| end[*txn]);
        while let Some(txn) = by_begin.next_if(|txn| begin[*txn] < earliest_end) {
            release(txn, &mut free);
        }
        let Some(node) = free.pop() else { break };
        done[node] = true;
        for arc in graph.arcs(node as u32) {
            release(arc.target() as usize, &mut free);
        }
    }
    (0..graph.nodes() as u32).filter(|node| !done[*node as usize]).collect()
}

/// Adds real-time edges between `members`, which are pairs of a node and its transaction. Each
/// run of consecutive ends shares one joint, so there are three edges for each transaction.
pub(super) fn add_realtime(
    edges: &mut Vec<(u32, Arc)>,
    nodes: &mut u32,
    members: impl Iterator<Item = (u32, u32)>,
    intervals: &Intervals,
) {
    let mut moments: Vec<(u32, bool, u32)> = Vec::new();
    for (node, name) in members {
        let (begin, end) = (intervals.begin[name as usize], intervals.end[name as usize]);
        moments.push((begin, false, node));
        if end != Intervals::NEVER {
            moments.push((end, true, node));
        }
    }
    moments.sort_unstable();
    let mut joint: Option<u32> = None;
    let mut closed = true;
    for (_, is_end, node) in moments {
        if is_end {
            if closed && (*nodes as usize) < NODES_MAX {
                let next = *nodes;
                *nodes += 1;
                let link = Arc::new(next, DependencyKind::Link);
                edges.extend(joint.replace(next).map(|last| (last, link)));
                closed = false;
            }
            edges.extend(joint.map(|joint| (node, Arc::new(joint, DependencyKind::Realtime))));
        } else if let Some(joint) = joint {
            edges.push((joint, Arc::new(node, DependencyKind::Link)));
            closed = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transactions::graph::{Reasons, components};
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    /// Returns random edges and intervals, some of which have no end.
    fn random(rng: &mut ChaCha8Rng) -> (usize, Vec<(u32, Arc)>, Intervals) {
        let count = rng.random_range(1..8_usize);
        let mut moments: Vec<u32> = (0..2 * count as u32).collect();
        for at in 0..moments.len() {
            let other = rng.random_range(0..moments.len());
            moments.swap(at, other);
        }
        let pairs: Vec<(u32, u32)> = moments
            .chunks(2)
            .map(|pair| (pair[0].min(pair[1]), pair[0].max(pair[1])))
            .map(|(a, b)| (a, if rng.random_range(0..6) == 0 { Intervals::NEVER } else { b }))
            .collect();
        let (begin, end) = pairs.into_iter().unzip();
        let edges = (0..rng.random_range(0..6))
            .map(|_| {
                let source = rng.random_range(0..count as u32);
                (source, Arc::new(rng.random_range(0..count as u32), DependencyKind::Rw))
            })
            .filter(|(source, arc)| *source != arc.target())
            .collect();
        (count, edges, Intervals { begin, end })
    }

    #[test]
    fn joints_imply_the_same_order_as_all_pairs() {
        let mut rng = ChaCha8Rng::seed_from_u64(2);
        for _ in 0..3000 {
            let (count, edges, intervals) = random(&mut rng);
            let mut pairs = edges.clone();
            for a in 0..count as u32 {
                for b in (0..count as u32).filter(|b| intervals.precedes(a, *b)) {
                    pairs.push((a, Arc::new(b, DependencyKind::Realtime)));
                }
            }
            let plain = components(&Graph::new(count, &pairs), Reasons::ALL);
            let (mut jointed, mut nodes) = (edges.clone(), count as u32);
            let members = (0..count as u32).map(|at| (at, at));
            add_realtime(&mut jointed, &mut nodes, members, &intervals);
            let found = components(&Graph::new(nodes as usize, &jointed), Reasons::ALL);
            let stuck = stuck(&Graph::new(count, &edges), Some(&intervals));
            let mut cyclic = false;
            for a in 0..count {
                for b in 0..count {
                    let together = plain.of[a] == plain.of[b];
                    assert_eq!(together, found.of[a] == found.of[b], "{edges:?} {intervals:?}");
                    assert!(a == b || !together || stuck.contains(&(a as u32)));
                    cyclic |= a != b && together;
                }
            }
            assert_eq!(!stuck.is_empty(), cyclic, "{edges:?} {intervals:?}");
        }
    }
}
