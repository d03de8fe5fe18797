//! Linearizability of queues with unique items, in O(n).
//!
//! Items leave a queue in the order in which they came. So x must precede y if the add of x ended
//! before the add of y began, and also if the take of x ended before the take of y began. Both
//! relations are interval orders: if `x < y` and `z < w`, then also `x < w` or `z < y`. Therefore
//! a cycle of demands always contains a cycle of two: x was added before y, but y was taken before
//! x. (Bouajjani, Emmi, Enea and Hamza, "On reducing linearizability to state reachability", 2015,
//! have the same pattern.)
//!
//! Peeks show that an item was the next one at several moments. Then longer cycles are possible,
//! and are found in the graph of both relations.

use super::calls::ContainerCalls;
use super::lifetimes::{Contradiction, Lifetime, Lifetimes, NONE};
use crate::graph::{Graph, components, precedence};

/// Checks the order of items.
pub(super) fn order(
    container: &ContainerCalls<'_>,
    lifetimes: &Lifetimes,
) -> Option<Contradiction> {
    // For each rank, the item whose add certainly ended there. No two items share a rank, because
    // each rank belongs to one call.
    let mut added = vec![NONE; container.ranks as usize + 1];
    let mut begins = added.clone();
    for (at, lifetime) in lifetimes.all.iter().enumerate() {
        added[lifetime.add_before as usize] = at as u32;
        begins[lifetime.add_after as usize] = at as u32;
    }
    // The item that is taken last, among all items added before this rank.
    let mut last: Option<&Lifetime> = None;
    for rank in 0..container.ranks as usize {
        if let Some(lifetime) = lifetimes.all.get(begins[rank] as usize)
            && let Some(last) = last
            && lifetime.next_before < last.take_after
        {
            return Some(Contradiction::Order(*last, *lifetime));
        }
        if let Some(lifetime) = lifetimes.all.get(added[rank] as usize)
            && last.is_none_or(|last| lifetime.take_after > last.take_after)
        {
            last = Some(lifetime);
        }
    }
    if lifetimes.peeks.is_empty() { None } else { cycle(&lifetimes.all) }
}

/// Returns two items of a cycle, if there is one.
fn cycle(all: &[Lifetime]) -> Option<Contradiction> {
    let adds: Vec<_> = all.iter().map(|life| (life.add_before, life.add_after)).collect();
    let nexts: Vec<_> = all.iter().map(|life| (life.next_before, life.take_after)).collect();
    let edges = [precedence(&adds), precedence(&nexts)].concat();
    let components = components(&Graph::new(all.len(), &edges));
    let members = components.members();
    let cycle = members.groups().find(|members| members.len() > 1)?;
    Some(Contradiction::Cycle(all[cycle[0] as usize], all[cycle[1] as usize]))
}
