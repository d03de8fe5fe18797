//! Finds read-write edges that lie on a cycle without another read-write edge.
//!
//! The edge `a → b` lies on such a cycle if the other edges lead from `b` to `a`. If `a` and `b`
//! are in the same component of the graph of other edges, this is certain. The remaining edges
//! are decided in batches: components are numbered in a topological order of the condensed graph,
//! so one sweep through them can propagate one bit for each of 256 edges from its `b` and then
//! check its `a`. Edges whose ends are close in that order share a sweep, which keeps the sweep
//! short.

use super::{Budget, Part};
use crate::transactions::graph::{Arc, Reasons, components};

/// The number of edges that one sweep decides.
const SWEEP: usize = 256;

type Bits = [u64; SWEEP / 64];

/// Returns some read-write edges (those with a reason in `anti`) that edges with a reason in
/// `reasons` close to a cycle. Charges the edges that it visits to `budget`: at worst nodes times
/// edges, divided by 256. Returns `None` if the budget runs out.
pub(super) fn closing(
    part: &Part,
    reasons: Reasons,
    anti: Reasons,
    budget: &mut Budget<'_>,
) -> Option<Vec<(u32, Arc)>> {
    let split = components(&part.graph, reasons);
    let of = |node: u32| split.of[node as usize];
    let (mut inside, mut across) = (Vec::new(), Vec::new());
    for (source, arc) in part.edges(anti) {
        match of(arc.target()).cmp(&of(source)) {
            std::cmp::Ordering::Equal => inside.push((source, arc)),
            std::cmp::Ordering::Greater => across.push((source, arc)),
            std::cmp::Ordering::Less => {}
        }
    }
    if !inside.is_empty() {
        return Some(inside);
    }
    across.sort_by_key(|(_, arc)| std::cmp::Reverse(of(arc.target())));
    let members = split.members();
    let mut bits: Vec<Bits> = vec![[0; SWEEP / 64]; split.count];
    for batch in across.chunks(SWEEP) {
        let highest = of(batch[0].1.target()) as usize;
        let lowest = batch.iter().map(|(source, _)| of(*source)).min().unwrap_or(0) as usize;
        for (at, (_, arc)) in batch.iter().enumerate() {
            bits[of(arc.target()) as usize][at / 64] |= 1 << (at % 64);
        }
        for component in (lowest..=highest).rev() {
            let carried = bits[component];
            if carried == [0; SWEEP / 64] {
                continue;
            }
            for node in members.of(component as u32) {
                let arcs = part.graph.arcs(*node);
                budget.steps = budget.steps.saturating_sub(arcs.len() as u64 + 1);
                for arc in arcs.iter().filter(|arc| reasons.contains(arc.kind())) {
                    let target = &mut bits[of(arc.target()) as usize];
                    for (into, from) in target.iter_mut().zip(carried) {
                        *into |= from;
                    }
                }
            }
        }
        let closed = |at: usize, source: u32| bits[of(source) as usize][at / 64] >> (at % 64) & 1;
        let hits = batch.iter().enumerate().filter(|(at, (source, _))| closed(*at, *source) == 1);
        let hits: Vec<(u32, Arc)> = hits.map(|(_, edge)| *edge).collect();
        if !hits.is_empty() {
            return Some(hits);
        }
        if budget.steps == 0 || budget.stop.now() {
            return None;
        }
        // Bits that were propagated below the window were never read, but must not leak into the
        // next sweep.
        bits[..=highest].fill([0; SWEEP / 64]);
    }
    Some(Vec::new())
}
