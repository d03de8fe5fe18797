//! Computes the partial order of the points that follows from the links, with a vector clock for
//! each point.
//!
//! Sessions are chains, so the predecessors of a point form a prefix of each chain, and one
//! number for each chain is enough. This takes points × sessions numbers; a matrix over pairs
//! would take points × points.

use super::problem::{Point, Problem};
use crate::graph::{self, Paths};
use crate::grouped::Grouped;

/// The maximum number of clock entries. Larger problems get no clocks.
const NUMBERS_MAX: usize = 1 << 26;

/// For each point, the number of points in each chain that precede it.
pub(super) struct Clocks {
    chains: usize,
    counts: Vec<u32>,
}

/// A cycle of links, as their positions in order.
pub(super) type Cycle = Vec<u32>;

impl Clocks {
    /// Returns whether the clocks for this problem fit into memory.
    pub(super) fn fit(problem: &Problem<'_, '_>) -> bool {
        problem.points().saturating_mul(problem.chains()) <= NUMBERS_MAX
    }

    /// Computes the clocks from all links, or returns a cycle of links.
    pub(super) fn new(problem: &Problem<'_, '_>) -> Result<Clocks, Cycle> {
        let incoming = problem.incoming();
        let order = topological(problem, &incoming)?;
        let chains = problem.chains();
        let mut counts = vec![0; problem.points() * chains];
        let (mut ranks, mut pasts) = (vec![0; problem.points()], Vec::new());
        for (rank, point) in order.into_iter().enumerate() {
            ranks[point as usize] = rank;
            // Most links follow from others. If the latest come first, those need no join.
            pasts.extend(incoming.of(point).iter().map(|at| problem.links[*at as usize].from));
            pasts.sort_unstable_by_key(|past| ranks[*past as usize]);
            while let Some(past) = pasts.pop() {
                let (chain, place) = problem.chain(past);
                if counts[point as usize * chains + chain] <= place {
                    graph::join_clocks(&mut counts, chains, point, past)[chain] = place + 1;
                }
            }
        }
        Ok(Clocks { chains, counts })
    }

    /// Returns whether `a` precedes `b`.
    pub(super) fn before(&self, problem: &Problem<'_, '_>, a: Point, b: Point) -> bool {
        let (chain, place) = problem.chain(a);
        self.counts[b as usize * self.chains + chain] > place
    }
}

/// Finds a cycle of links, without computing the clocks.
pub(super) fn find_cycle(problem: &Problem<'_, '_>) -> Option<Cycle> {
    topological(problem, &problem.incoming()).err()
}

/// Sorts all points topologically, or fails with a shortest cycle through one of them.
fn topological(problem: &Problem<'_, '_>, incoming: &Grouped<u32>) -> Result<Vec<Point>, Cycle> {
    let points = problem.points();
    let edges = |point| incoming.of(point).iter().map(|at| (problem.links[*at as usize].from, *at));
    let before = |point| edges(point).map(|(from, _)| from);
    graph::topological(points, 0..points as Point, before).map_err(|cycle| {
        let through = cycle[cycle.len() - 1];
        Paths::new(points).shortest((through, through), points, edges).unwrap_or_default()
    })
}
