//! Linearizability of stacks with unique items, in O(n log n).
//!
//! If the add and the take of an item overlap, both can take effect at the same moment. Such an
//! item affects no other and is ignored. Every other item is certainly present between the end of
//! its add and the start of its take. At a moment when no item is certainly present, the stack
//! can be assumed to be empty: an item that is present then can be added later or taken earlier.
//! Such moments divide the history into independent stretches.
//!
//! Throughout a stretch, one and the same item is at the bottom: it was added before any other
//! item had to be present, and is taken after all others are gone. If no item can do that, there
//! is no linearization. If several can, any of them will do: removing it does not change whether
//! the rest is linearizable. The rest again falls into stretches, so each round removes one item.
//! (Removing what cannot matter is an idea of Lee and Mathur, "Efficient decrease-and-conquer
//! linearizability monitoring", 2025.)

use super::calls::ContainerCalls;
use super::lifetimes::{Contradiction, Lifetime, Lifetimes};
use super::min_tree::MinTree;
use std::iter::successors;

/// Checks the order of items.
pub(super) fn order(
    container: &ContainerCalls<'_>,
    lifetimes: &Lifetimes,
) -> Option<Contradiction> {
    // For each rank, the item whose add certainly ended there, until the item is removed.
    let mut starts: Vec<Option<&Lifetime>> = vec![None; container.ranks as usize + 1];
    // For each of these ranks, the rank at which the add began.
    let mut began = vec![i32::MAX; starts.len()];
    for item in lifetimes.all.iter().filter(|item| item.add_before < item.take_after) {
        starts[item.add_before as usize] = Some(item);
        began[item.add_before as usize] = item.add_after.cast_signed();
    }
    let (mut present, mut began) = (lifetimes.present(container.ranks), MinTree::new(&began));
    let mut todo = vec![(0, container.ranks)];
    while let Some((mut from, to)) = todo.pop() {
        // The next stretch throughout which some item is certainly present.
        while let Some(start) = began.first_below(from, i32::MAX).filter(|start| *start < to) {
            let end = present.first_below(start, 1).unwrap_or(to);
            // The add of its bottom is in progress at its start, and the take ends after its end.
            let next = |at: u32| began.first_below(at, start.cast_signed()).filter(|at| *at < end);
            let mut adds = successors(next(start), |at| next(at + 1));
            let bottom = adds.find_map(|at| starts[at as usize].filter(|it| it.take_before > end));
            let Some(bottom) = bottom else {
                let mut items = starts[start as usize..end as usize].iter().copied().flatten();
                let first = starts[start as usize]?;
                let last = items.find(|item| item.take_after == end).unwrap_or(first);
                return Some(Contradiction::NoBottom(*first, *last));
            };
            let (added, taken) = bottom.certain();
            starts[added as usize] = None;
            began.add(added..added + 1, i32::MAX - bottom.add_after.cast_signed());
            present.add(added..taken, -1);
            todo.push((start, end));
            from = end;
        }
    }
    None
}
