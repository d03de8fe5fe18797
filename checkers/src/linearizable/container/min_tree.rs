//! Finds the first small number in a list, while ranges of the list are raised and lowered.

use std::ops::Range;

/// A segment tree with one number for each moment. Each node stores the least number below it,
/// relative to the additions of its ancestors.
pub(super) struct MinTree {
    /// The least number in the subtree, without the additions of ancestors.
    least: Vec<i32>,
    /// The amount that was added to the whole subtree.
    added: Vec<i32>,
    leaves: usize,
}

impl MinTree {
    pub(super) fn new(numbers: &[i32]) -> MinTree {
        let leaves = numbers.len().next_power_of_two();
        let mut least = vec![0; leaves];
        least.extend(numbers);
        least.resize(2 * leaves, i32::MAX);
        for at in (1..leaves).rev() {
            least[at] = least[2 * at].min(least[2 * at + 1]);
        }
        MinTree { least, added: vec![0; leaves], leaves }
    }

    /// Adds `delta` to the numbers of these moments, of which there must be at least one.
    pub(super) fn add(&mut self, moments: Range<u32>, delta: i32) {
        let [low, high] = [moments.start, moments.end].map(|at| self.leaves + at as usize);
        crate::bisection::cover(low, high, |node| {
            self.least[node] += delta;
            if node < self.leaves {
                self.added[node] += delta;
            }
        });
        self.update(low);
        self.update(high - 1);
    }

    fn update(&mut self, leaf: usize) {
        let mut node = leaf / 2;
        while node > 0 {
            let least = self.least[2 * node].min(self.least[2 * node + 1]);
            self.least[node] = least + self.added[node];
            node /= 2;
        }
    }

    /// Returns the first moment from `from` on whose number is below `limit`.
    pub(super) fn first_below(&self, from: u32, limit: i32) -> Option<u32> {
        self.search(1, 0..self.leaves as u32, from, limit)
    }

    /// Searches the subtree of `node`, which has these moments. `limit` is relative to the
    /// additions of its ancestors.
    fn search(&self, node: usize, moments: Range<u32>, from: u32, limit: i32) -> Option<u32> {
        if moments.end <= from || self.least[node] >= limit {
            return None;
        }
        if node >= self.leaves {
            return Some(moments.start);
        }
        let (middle, limit) = (u32::midpoint(moments.start, moments.end), limit - self.added[node]);
        self.search(2 * node, moments.start..middle, from, limit)
            .or_else(|| self.search(2 * node + 1, middle..moments.end, from, limit))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agrees_with_a_linear_scan() {
        let mut list = vec![9, 3, 20, 7, 1, 20, 5, 2, 0, 4, 1];
        let mut tree = MinTree::new(&list);
        for (from, to, delta) in [(0, 3, -1), (1, 6, 2), (2, 9, -3), (4, 5, 30), (0, 11, -1)] {
            tree.add(from..to, delta);
            list[from as usize..to as usize].iter_mut().for_each(|number| *number += delta);
            for (at, limit) in (0..12).flat_map(|at| (-5..40).map(move |limit| (at, limit))) {
                let scan = (at..11).find(|at| list[*at as usize] < limit);
                assert_eq!(tree.first_below(at, limit), scan, "{at} {limit} {list:?}");
            }
        }
    }
}
