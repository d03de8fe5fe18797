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
use super::lifetimes::{Contradiction, Lifetime, Lifetimes, NONE};
use super::min_tree::MinTree;

/// Checks the order of items.
pub(super) fn order(
    container: &ContainerCalls<'_>,
    lifetimes: &Lifetimes,
) -> Option<Contradiction> {
    let mut here = Stretches::new(container.ranks, lifetimes);
    let mut todo: Vec<(u32, u32)> = vec![(0, container.ranks)];
    while let Some((from, to)) = todo.pop() {
        let mut at = from;
        while let Some((start, end)) = here.next(at, to) {
            let Some(bottom) = here.bottom(start, end) else {
                let at_start = here.lifetimes[here.starts[start as usize] as usize];
                let at_end = here.ending(start, end).unwrap_or(at_start);
                return Some(Contradiction::NoBottom(at_start, at_end));
            };
            here.remove(bottom);
            todo.push((start, end));
            at = end;
        }
    }
    None
}

struct Stretches<'a> {
    lifetimes: &'a [Lifetime],
    /// For each rank, the item whose add certainly ended there, until the item is removed.
    starts: Vec<u32>,
    /// The number of items that are certainly present at each moment.
    present: MinTree,
    /// For each rank at which an add ended, the rank at which it began. Finds the adds that were
    /// in progress at a moment. Other ranks have `i32::MAX`.
    began: MinTree,
}

impl<'a> Stretches<'a> {
    fn new(ranks: u32, lives: &'a Lifetimes) -> Stretches<'a> {
        let mut starts = vec![NONE; ranks as usize + 1];
        let mut began = vec![i32::MAX; ranks as usize + 1];
        for (at, lifetime) in lives.all.iter().enumerate() {
            let (from, to) = lifetime.certain();
            if from < to {
                starts[from as usize] = at as u32;
                began[from as usize] = lifetime.add_after.cast_signed();
            }
        }
        let (present, began) = (lives.present(ranks), MinTree::new(&began));
        Stretches { lifetimes: &lives.all, starts, present, began }
    }

    /// Returns the next stretch throughout which some item is certainly present.
    fn next(&self, from: u32, to: u32) -> Option<(u32, u32)> {
        let start = self.began.first_below(from, i32::MAX).filter(|start| *start < to)?;
        Some((start, self.present.first_below(start, 1).unwrap_or(to)))
    }

    /// Returns an item that can be at the bottom from the start to the end of a stretch.
    fn bottom(&self, start: u32, end: u32) -> Option<u32> {
        let mut at = start;
        loop {
            at = self.began.first_below(at, start.cast_signed()).filter(|at| *at < end)?;
            let index = self.starts[at as usize];
            if self.lifetimes[index as usize].take_before > end {
                return Some(index);
            }
            at += 1;
        }
    }

    fn remove(&mut self, index: u32) {
        let lifetime = self.lifetimes[index as usize];
        let (from, to) = lifetime.certain();
        self.starts[from as usize] = NONE;
        self.began.add(from..from + 1, i32::MAX - lifetime.add_after.cast_signed());
        self.present.add(from..to, -1);
    }

    /// Returns the item whose certain presence ends with a stretch.
    fn ending(&self, start: u32, end: u32) -> Option<Lifetime> {
        let alive = self.starts[start as usize..end as usize].iter().filter(|at| **at != NONE);
        alive.map(|at| self.lifetimes[*at as usize]).find(|lifetime| lifetime.take_after == end)
    }
}
