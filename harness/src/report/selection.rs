//! Selects the operations for the timeline of a run that is too long to show all of them.
//!
//! The selection consists of ranges of consecutive operations. Half of the budget goes to ranges
//! around the operations of violations. The rest goes to ranges around the moments at which faults
//! began and ended, and to both ends of the run. A random sample would be simpler, but it would not
//! show which operations were concurrent.

use super::{anomalies, ops};
use crate::plan::nemesis::windows::Window;
use quorate_checkers::history::History;
use quorate_checkers::verdict::Verdict;
use std::ops::Range;

/// The maximum number of faults with ranges. They are spread evenly over the run.
const FAULTS_MAX: usize = 30;

/// Returns ascending ranges of positions, with at most `budget` operations in total. The budget
/// must be at least 128, unless it covers the whole history.
pub(super) fn select(
    history: &History,
    verdict: &Verdict,
    windows: &[Window],
    budget: usize,
) -> Vec<Range<usize>> {
    let count = history.ops().len();
    if count <= budget {
        return std::iter::once(0..count).collect();
    }
    let violations = anomalies::with_cards(verdict).flat_map(|anomaly| {
        let (shown, marks) = ops::around(history, &anomaly.ops);
        let marks = marks.into_iter().map(|event| position_at(history, event.time().0));
        shown.into_iter().map(|op| op.position).chain(marks).take(anomalies::LISTED_MAX)
    });
    let violations: Vec<usize> = violations.take(budget / 4).collect();
    let faults = windows.iter().step_by(windows.len().div_ceil(FAULTS_MAX).max(1));
    let times = faults.flat_map(|window| [window.begin, window.end]).chain([0, u64::MAX]);
    let others: Vec<usize> = times.map(|time| position_at(history, time)).collect();
    widen(&others, &widen(&violations, &[], count, budget / 2), count, budget)
}

/// Returns the position of the first operation that did not begin before a time, or else that of
/// the last one.
fn position_at(history: &History, time: u64) -> usize {
    let operations = history.operations();
    let earlier = operations.partition_point(|op| history.event(op.invoke).time().0 < time);
    earlier.min(operations.len() - 1)
}

/// Adds a range around each centre to `base`, all with the largest radius that the budget allows.
fn widen(
    centres: &[usize],
    base: &[Range<usize>],
    count: usize,
    budget: usize,
) -> Vec<Range<usize>> {
    let ranges = |radius: usize| {
        let around = |at: &usize| at.saturating_sub(radius)..count.min(at + radius + 1);
        let mut ranges: Vec<_> = centres.iter().map(around).chain(base.iter().cloned()).collect();
        ranges.sort_by_key(|range| range.start);
        ranges.dedup_by(|next, last| {
            let touches = next.start <= last.end;
            if touches {
                last.end = last.end.max(next.end);
            }
            touches
        });
        ranges
    };
    let fits = |radius| ranges(radius).iter().map(Range::len).sum::<usize>() <= budget;
    let steps = (0..=budget.ilog2()).rev().map(|bit| 1 << bit);
    ranges(steps.fold(0, |radius, step| if fits(radius + step) { radius + step } else { radius }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_as_wide_as_the_budget_allows() {
        let violations = widen(&[502, 500], &[], 1000, 50);
        assert_eq!((violations.len(), &violations[0]), (1, &(477..526)));
        assert_eq!(widen(&[999, 0], &violations, 1000, 100), [0..25, 477..526, 975..1000]);
        assert_eq!(widen(&[0, 470, 999], &violations, 1000, 100), [0..15, 456..526, 985..1000]);
        std::assert_matches!(widen(&[], &[], 1000, 50)[..], []);
    }
}
