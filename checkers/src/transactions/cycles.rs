//! Finds a short cycle of dependencies for each kind of cycle anomaly.
//!
//! An edge means that one transaction must come before another, which overwrote its write (`ww`),
//! read its write (`wr`), or overwrote what it had read (`rw`). So no serial order has a cycle, and
//! weaker isolation levels differ in the shapes that they allow (Adya, *Weak Consistency*, 1999):
//!
//! | shape | edges | forbidden from |
//! |---|---|---|
//! | `G0` | only `ww` | read uncommitted |
//! | `G1c` | `ww`, and at least one `wr` | read committed |
//! | `G-single` | exactly one `rw` | consistent view |
//! | `G-nonadjacent` | never two `rw` in a row | snapshot isolation |
//! | `G2` | any number of `rw` | serializability |
//!
//! A graph can have exponentially many cycles, so they are not listed. Each shape has an edge that
//! it needs, and edges that it allows. A needed edge lies on such a cycle if both its ends are in
//! one strongly connected component of the allowed edges. A shortest path back completes it.
//!
//! All this takes linear time, except for `G-single`: its path back must not use the needed kind
//! of edge, so it is a question of reachability between many pairs of nodes, and has a budget.

mod part;
mod shape;
mod single;
mod walk;

pub(super) use shape::{Level, classify};

use super::graph::DependencyKind::{self, Link, Rw, Rwp, Wr, Wrp, Ww};
use super::graph::{Arc, Edges, Graph, Reasons, components};
use super::kind::{AnomalyKind, KindSet};
use super::order::{self, Intervals};
use super::stop::Stop;
use crate::graph::components_of;
use crate::history::OpIndex;
use part::Part;
use shape::Shape;
use walk::Rules;

/// All shapes, the most severe first.
const SHAPES: [Shape; 5] = [Shape::G0, Shape::G1c, Shape::Single, Shape::Nonadjacent, Shape::G2];

/// A cycle: `dependencies[i]` leads from `txns[i]` to the next transaction, or from the last one
/// to the first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Cycle {
    pub(super) kind: AnomalyKind,
    pub(super) txns: Vec<u32>,
    pub(super) dependencies: Vec<DependencyKind>,
}

/// The limits on a search.
struct Budget<'a> {
    /// The number of edges that may still be visited.
    steps: u64,
    stop: &'a Stop<'a>,
}

/// The result of a search.
#[derive(Debug, Default)]
pub(super) struct FoundCycles {
    /// One cycle for each kind and component, sorted by kind and then by length.
    pub(super) cycles: Vec<Cycle>,
    /// Kinds of cycles that may exist, hidden by shorter walks that are no cycles.
    pub(super) undecided: KindSet,
    /// Whether the budget ran out before a search was decided.
    pub(super) gave_up: bool,
}

/// Searches `graph`. Its first nodes are the transactions of `intervals`, all others are joints,
/// which only bundle edges. `levels` say whether cycles may also follow sessions and real time.
/// `steps` limits the parts of the search that are not linear; `stop` ends all of it.
pub(super) fn search(
    graph: &Graph,
    intervals: &Intervals,
    levels: &[Level],
    steps: u64,
    stop: &Stop<'_>,
) -> FoundCycles {
    let real_time = levels.contains(&Level::Realtime).then_some(intervals);
    // A topological sort leaves nothing of a history without cycles, which is the usual case.
    let stuck = order::stuck(graph, real_time);
    let (mut found, mut budget) = (FoundCycles::default(), Budget { steps, stop });
    let parts = Part::all(graph, &stuck, intervals.begin.len(), real_time);
    for part in parts.take_while(|_| !stop.now()) {
        search_component(&part, levels, &mut budget, &mut found);
    }
    found.cycles.sort_by_key(|cycle| (cycle.kind, cycle.txns.len()));
    found
}

/// Adds a cycle of each kind in one strongly connected component. Severe kinds come first, so that
/// those which they imply can be skipped: a `G0` cycle already violates all that `G1c` would.
fn search_component(
    part: &Part,
    levels: &[Level],
    budget: &mut Budget<'_>,
    found: &mut FoundCycles,
) {
    let mut known = KindSet::EMPTY;
    let has_predicates = part.graph.all_arcs().iter().any(|arc| arc.kind().is_predicate());
    // Reads by predicate yield no `ww` edges, so they add nothing to `G0`.
    let wider = SHAPES[1..].iter().filter(|_| has_predicates).map(|shape| (*shape, true));
    let shapes = SHAPES.iter().map(|shape| (*shape, false)).chain(wider);
    for &level in levels {
        for (shape, predicates) in shapes.clone() {
            if known.contains(shape.kind(level, predicates)) || budget.stop.now() {
                continue;
            }
            let (needed, rules) = needed_edges(part, shape, level, predicates, budget);
            found.gave_up |= needed.is_none();
            let Some(needed) = needed.filter(|edges| !edges.is_empty()) else { continue };
            match walk::shortest(part, &needed, rules, budget.stop) {
                Some(cycle) if !known.contains(cycle.kind) => {
                    known = known.or(cycle.kind.implies());
                    found.cycles.push(cycle);
                }
                // A walk need not be a simple cycle: it may use a `G1c` cycle as a detour to
                // separate two `rw` edges. That cycle has already been reported.
                None => {
                    let (this, wide) = (shape.kind(level, predicates), shape.kind(level, true));
                    found.undecided = found.undecided.with(this).with(wide);
                }
                Some(_) => {}
            }
        }
    }
}

/// Returns edges that begin a cycle of this shape, or `None` if the budget runs out, and the rules
/// for the path back.
fn needed_edges(
    part: &Part,
    shape: Shape,
    level: Level,
    predicates: bool,
    budget: &mut Budget<'_>,
) -> (Option<Vec<(u32, Arc)>>, Rules) {
    let of =
        |item, predicate| Reasons::NONE.with(item).with(if predicates { predicate } else { item });
    let (writes, reads, anti) = (Reasons::NONE.with(Ww), of(Wr, Wrp), of(Rw, Rwp));
    let (needed, allowed) = match shape {
        Shape::G0 => (writes, writes),
        Shape::G1c => (reads, writes.or(reads)),
        Shape::Single => (anti, writes.or(reads)),
        Shape::Nonadjacent | Shape::G2 => (anti, writes.or(reads).or(anti)),
    };
    let allowed = allowed.or(level.reasons());
    let edges = match shape {
        Shape::Single => single::closing(part, allowed, needed, budget),
        Shape::Nonadjacent => Some(nonadjacent(part, allowed, needed)),
        Shape::G0 | Shape::G1c | Shape::G2 => {
            let split = components(&part.graph, allowed);
            Some(part.edges(needed).filter(|(from, arc)| split.same(*from, arc.target())).collect())
        }
    };
    (edges, Rules { reasons: allowed, adjacent: shape != Shape::Nonadjacent })
}

/// Returns the `rw` edges on closed walks that never take two of them in a row. These are cycles in
/// a graph with two copies of each node: `rw` edges arrive at the odd copy, and none leave it.
fn nonadjacent(part: &Part, allowed: Reasons, anti: Reasons) -> Vec<(u32, Arc)> {
    let split = components_of(2 * part.graph.nodes(), |copy| {
        part.graph.arcs(copy / 2).iter().filter_map(move |arc| match arc.kind() {
            kind if !allowed.contains(kind) => None,
            Rw | Rwp => (copy % 2 == 0).then_some(2 * arc.target() + 1),
            Link => Some(2 * arc.target() + copy % 2), // It continues the edge into a joint.
            _ => Some(2 * arc.target()),
        })
    });
    part.edges(anti).filter(|(from, arc)| split.same(2 * from, 2 * arc.target() + 1)).collect()
}

/// Finds cycles of operations that read from each other and of real time. `spans` has the first
/// and, if known, the last event of each operation; `reads` has pairs of a writer and its reader.
/// Returns the kind of each cycle, its operations, and the dependency from each to the next.
pub(crate) fn cycles_of_reads(
    spans: impl Iterator<Item = (OpIndex, Option<OpIndex>)>,
    reads: impl Iterator<Item = (u32, u32)>,
) -> Vec<(AnomalyKind, Vec<u32>, Vec<DependencyKind>)> {
    let span = |(begin, end): (OpIndex, Option<OpIndex>)| {
        (begin.0, end.map_or(Intervals::NEVER, |end| end.0))
    };
    let (begin, end): (Vec<u32>, Vec<u32>) = spans.map(span).unzip();
    let mut edges = Edges::between(begin.len());
    reads.for_each(|(writer, reader)| edges.push(writer, reader, Wr));
    let levels = [Level::Plain, Level::Realtime];
    let intervals = Intervals { begin, end };
    let found = search(&edges.into_graph(), &intervals, &levels, u64::MAX, &Stop::when(&|| false));
    found.cycles.into_iter().map(|cycle| (cycle.kind, cycle.txns, cycle.dependencies)).collect()
}

#[cfg(test)]
mod tests;
