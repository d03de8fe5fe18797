//! Bisection over numbers, where `partition_point` would need a slice.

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
