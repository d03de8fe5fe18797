//! Finds cycles that a rule forbids for a given order of versions.
//!
//! Every cycle lies in a strongly connected component, and a history that satisfies its model has
//! hardly any, so the components are computed first. One short cycle for each component is
//! enough: others will be found after the choices behind this one have been changed.

use super::facts::Arc;
use super::rule::{Rule, Scope};
use crate::graph::{Paths, components_of};
use crate::grouped::Grouped;

/// The maximum number of nodes of a component from which the search for a short cycle starts.
const STARTS_MAX: usize = 16;
/// The maximum number of cycles that one search returns.
const CYCLES_MAX: usize = 32;

/// A cycle, as indices of arcs.
pub(super) type Cycle = Vec<u32>;

/// Arcs, grouped by their source.
struct Graph<'a> {
    arcs: &'a [Arc],
    /// The indices of the arcs.
    out: Grouped<u32>,
}

impl<'a> Graph<'a> {
    fn new(nodes: usize, arcs: &'a [Arc], is_part: impl Fn(&Arc) -> bool) -> Graph<'a> {
        let part = || arcs.iter().zip(0_u32..).filter(|(arc, _)| is_part(arc));
        Graph { arcs, out: Grouped::new(nodes, || part().map(|(arc, at)| (arc.from, at))) }
    }
}

/// Returns cycles that the rule forbids; the list is empty if there are none. `written` has the
/// versions of each writer. Subtracts the arcs that it visits from `steps`, and returns `None` if
/// these run out.
pub(super) fn forbidden(
    written: &Grouped<(u32, u32)>,
    arcs: &[Arc],
    rule: Rule,
    steps: &mut u64,
) -> Option<Vec<Cycle>> {
    let nodes = written.count();
    let mut relevant = rule.order.or(rule.visibility);
    if rule.looks_for_anti_dependencies() {
        relevant = relevant.or(rule.anti_dependencies);
    }
    let all = Graph::new(nodes, arcs, |arc| relevant.contains(arc.kind));
    take(steps, all.out.items().len())?;
    let targets = |node| all.out.of(node).iter().map(|at| arcs[*at as usize].to);
    let whole = components_of(nodes, targets);
    if whole.count == nodes {
        return Some(Vec::new());
    }
    let graph =
        Graph::new(nodes, arcs, |arc| relevant.contains(arc.kind) && whole.same(arc.from, arc.to));
    // If only updates must be serializable, a forbidden cycle has at most one read-only
    // transaction. So the search follows no arcs that leave read-only transactions, except for
    // the first arc of a cycle in `missed`.
    let updates = rule.updates.then(|| {
        Graph::new(nodes, arcs, |arc| {
            whole.same(arc.from, arc.to) && !written.of(arc.from).is_empty()
        })
    });
    let found = walks(updates.as_ref().unwrap_or(&graph), rule, steps)?;
    if !found.is_empty() || matches!(rule.scope, Scope::Nothing | Scope::Prefix) {
        return Some(found);
    }
    missed(&graph, updates.as_ref().unwrap_or(&graph), rule, steps)
}

fn take(steps: &mut u64, count: usize) -> Option<()> {
    *steps = steps.checked_sub(count as u64)?;
    Some(())
}

/// Finds closed walks that the rule forbids as a whole: a few for each component, the shortest
/// first.
fn walks(graph: &Graph<'_>, rule: Rule, steps: &mut u64) -> Option<Vec<Cycle>> {
    // Each node has two states: the odd one means that the walk arrived by seeing a transaction.
    let edges = |state: u32| {
        graph.out.of(state / 2).iter().filter_map(move |at| {
            let arc = &graph.arcs[*at as usize];
            Some((2 * arc.to + u32::from(rule.step(state % 2 == 1, arc.kind)?), *at))
        })
    };
    take(steps, 2 * graph.out.items().len())?;
    let split = components_of(2 * graph.out.count(), |state| edges(state).map(|(next, _)| next));
    let mut found = Vec::new();
    let mut paths = Paths::new(2 * graph.out.count());
    for members in split.members().groups().filter(|members| members.len() > 1) {
        let mut cycles: Vec<Cycle> = Vec::new();
        for start in members.iter().step_by(members.len().div_ceil(STARTS_MAX)) {
            let mut visited = 0;
            let inside = |state: u32| {
                visited += graph.out.of(state / 2).len() + 1;
                edges(state).filter(|(next, _)| split.same(*next, *start))
            };
            let mut cycle = paths.shortest((*start, *start), usize::MAX, inside)?;
            take(steps, visited)?;
            cycle.reverse();
            // From another start, the same cycle begins with another arc.
            let is_same = |known: &Cycle| known.len() == cycle.len() && known.contains(&cycle[0]);
            if !cycles.iter().any(is_same) {
                cycles.push(cycle);
            }
        }
        cycles.sort_by_key(Vec::len);
        found.extend(cycles);
        if found.len() >= CYCLES_MAX {
            break;
        }
    }
    Some(found)
}

/// Finds writes that a transaction misses although the rule requires that it sees them, by a path
/// through `graph`.
fn missed(all: &Graph<'_>, graph: &Graph<'_>, rule: Rule, steps: &mut u64) -> Option<Vec<Cycle>> {
    let misses = all.out.items().iter().copied();
    let misses = misses.filter(|at| rule.anti_dependencies.contains(graph.arcs[*at as usize].kind));
    let direct = matches!(rule.scope, Scope::Seen | Scope::Key);
    let limit = if direct { 1 } else { usize::MAX };
    let mut paths = Paths::new(graph.out.count());
    let mut found = Vec::new();
    for at in misses {
        let miss = &graph.arcs[at as usize];
        let by_sight = |at: &u32| {
            let arc = &graph.arcs[*at as usize];
            let counts = rule.scope != Scope::Key || arc.key == miss.key;
            (counts && rule.visibility.contains(arc.kind)).then_some((arc.to, *at))
        };
        let mut visited = 0;
        let back = paths.shortest((miss.to, miss.from), limit, |node| {
            visited += graph.out.of(node).len() + 1;
            graph.out.of(node).iter().filter_map(by_sight)
        });
        take(steps, visited)?;
        if let Some(back) = back {
            found.push(back.into_iter().chain([at]).rev().collect());
            if found.len() == CYCLES_MAX {
                break;
            }
        }
    }
    Some(found)
}
