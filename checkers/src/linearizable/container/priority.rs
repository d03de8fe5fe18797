//! Linearizability of priority queues with unique items, in O(n log n).
//!
//! An item can be taken at a moment when no greater item is present. The items are examined from
//! the greatest down: each needs a moment during its take at which no greater item is certainly
//! present. It is best taken at the first such moment. Until then greater items were present
//! anyway, so for smaller items, its own presence matters only between the end of its add and the
//! start of its take (Lee and Mathur, "Efficient decrease-and-conquer linearizability monitoring",
//! 2025).

use super::calls::ContainerCalls;
use super::lifetimes::{Contradiction, Lifetime, Lifetimes, NONE, present_at};
use super::min_tree::MinTree;
use crate::grouped::with_key;

/// Checks the order of items.
pub(super) fn order(
    container: &ContainerCalls<'_>,
    lifetimes: &Lifetimes,
) -> Option<Contradiction> {
    // The number of greater items that are certainly present at each moment.
    let mut present = MinTree::new(&vec![0; container.ranks as usize + 1]);
    // Lifetimes and peeks are sorted by item, in ascending order.
    for (at, lifetime) in lifetimes.all.iter().enumerate().rev() {
        let seen = with_key(&lifetimes.peeks, &lifetime.item).iter().map(|(_, peek)| {
            let call = &container.calls[*peek as usize];
            (*peek, call.invoke.max(lifetime.add_after), call.complete)
        });
        let taken = (lifetime.take, lifetime.take_after, lifetime.take_before);
        for (got, after, before) in seen.chain([taken]).filter(|(got, ..)| *got != NONE) {
            if present.first_below(after, 1).is_none_or(|free| free >= before) {
                let greater = present_at(&lifetimes.all[at + 1..], after).unwrap_or(*lifetime);
                let outranked = Lifetime { take: got, ..*lifetime };
                return Some(Contradiction::Outranked(outranked, greater));
            }
        }
        let (from, to) = lifetime.certain();
        if from < to {
            present.add(from..to, 1);
        }
    }
    None
}
