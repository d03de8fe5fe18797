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
//! and are found in the graph of both relations, in O(n log n).

use super::calls::ContainerCalls;
use super::lifetimes::{Contradiction, Lifetime, Lifetimes, NONE};
use crate::graph::{Graph, components};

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
    let relations: [fn(&Lifetime) -> _; 2] =
        [|it| (it.add_before, it.add_after), |it| (it.next_before, it.take_after)];
    let (count, mut edges) = (all.len() as u32, Vec::new());
    // An item precedes all that begin after its end. So that the edges stay few, it leads to a
    // joint, which leads to the first of them and to the next joint.
    for (times, joints) in relations.into_iter().zip([count, 2 * count + 1]) {
        let mut begins: Vec<_> = all.iter().zip(0..).map(|(it, at)| (times(it).1, at)).collect();
        begins.sort_unstable();
        for (joint, &(_, item)) in (joints..).zip(&begins) {
            let first = begins.partition_point(|it| it.0 <= times(&all[item as usize]).0) as u32;
            edges.extend([(item, joints + first), (joint, item), (joint, joint + 1)]);
        }
    }
    let members = components(&Graph::new(3 * all.len() + 2, &edges)).members();
    // Members are in ascending order, so the items come before the joints.
    let cycle = members.groups().find(|it| it.get(1).is_some_and(|second| *second < count))?;
    Some(Contradiction::Cycle(all[cycle[0] as usize], all[cycle[1] as usize]))
}
