//! Bisection over numbers, where `partition_point` would need a slice, and in segment trees.

/// Returns the last number that fits, given that the start of the range does and its end does not;
/// `None` if `fits` gives up.
pub(crate) fn last_fitting(
    std::ops::Range { mut start, mut end }: std::ops::Range<usize>,
    mut fits: impl FnMut(usize) -> Option<bool>,
) -> Option<usize> {
    while start + 1 < end {
        let middle = start.midpoint(end);
        if fits(middle)? { start = middle } else { end = middle }
    }
    Some(start)
}

/// Visits the few nodes that together lead to exactly the leaves `low..high`, in a segment tree
/// whose node `i` has the children `2i` and `2i + 1`.
pub(crate) fn cover(mut low: usize, mut high: usize, mut visit: impl FnMut(usize)) {
    while low < high {
        if low % 2 == 1 {
            visit(low);
        }
        if high % 2 == 1 {
            visit(high - 1);
        }
        (low, high) = (low.div_ceil(2), high / 2);
    }
}
