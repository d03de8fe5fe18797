//! Chooses the moments at which the likelihood of a violation is measured, and finds its rises.
//!
//! A few moments are spread evenly. Then the period with the highest rise is split again and again,
//! until it is a single instant, or the rise has spread over both halves. Faults are the usual
//! causes, so they are tried first, then restarts and changes of role, and then all other events.

use super::explanation::{Cause, CauseKind, Point};
use super::{events, fisher};
use std::cmp::Reverse;

/// The number of equal periods at first.
const PERIODS: u64 = 6;
/// The maximum number of moments.
const POINTS_MAX: usize = 36;
/// The maximum number of rises.
const RISES_MAX: usize = 4;

/// Measures the likelihood from time 0 to `end`, at first evenly until `main_end`. `violations`
/// returns how many of the `seeds` continuations from a moment have the violation. The events are
/// in order of time.
pub(super) fn measure(
    events: &[Cause],
    [main_end, end]: [u64; 2],
    seeds: u32,
    violations: &mut dyn FnMut(u64) -> u32,
) -> Vec<Point> {
    let mut point = |at_ns| Point { at_ns, violations: violations(at_ns) };
    let mut times: Vec<u64> =
        (0..PERIODS).map(|nth| main_end / PERIODS * nth).chain([main_end, end]).collect();
    times.dedup();
    let mut points: Vec<Point> = times.into_iter().map(&mut point).collect();
    while points.len() < POINTS_MAX {
        let splits = points.windows(2).enumerate().filter_map(|(place, pair)| {
            let rise = rise(pair[0], pair[1], seeds)?;
            Some((rise, Reverse(place), split(events, pair[0].at_ns, pair[1].at_ns)?))
        });
        let Some((_, Reverse(place), at)) = splits.max() else { break };
        points.insert(place + 1, point(at));
    }
    points
}

/// Returns the rise between two points, if it is worth following.
fn rise(from: Point, to: Point, seeds: u32) -> Option<u32> {
    let rise = to.violations.checked_sub(from.violations)?;
    let is_large = rise > seeds / 4 || rise > seeds / 10 && seeds >= 50;
    (is_large && fisher::is_more_often(to.violations, from.violations, seeds)).then_some(rise)
}

/// Returns a time between two others, just before or after an event, if there is one.
fn split(events: &[Cause], begin: u64, end: u64) -> Option<u64> {
    let middle = |is_tried: fn(CauseKind) -> bool| {
        let tried = events::between(events, begin, end).iter().filter(|it| is_tried(it.kind));
        let mut times: Vec<u64> = tried.flat_map(|event| [event.at_ns - 1, event.at_ns]).collect();
        times.retain(|time| begin < *time && *time < end);
        times.get(times.len() / 2).copied()
    };
    middle(|kind| kind < CauseKind::Healing)
        .or_else(|| middle(|kind| kind <= CauseKind::Role))
        .or_else(|| middle(|_| true))
}

/// Returns the highest rises that do not overlap, in order of time. Steep ones come before those
/// that span several points.
pub(super) fn rises(points: &[Point], seeds: u32) -> Vec<(Point, Point)> {
    let mut rises: Vec<(Point, Point)> = Vec::new();
    for width in 2..=points.len() {
        for (from, to) in points.windows(width).map(|some| (some[0], some[width - 1])) {
            let is_apart = |(a, b): &(Point, Point)| b.at_ns <= from.at_ns || to.at_ns <= a.at_ns;
            if rise(from, to, seeds).is_some() && rises.iter().all(is_apart) {
                rises.push((from, to));
            }
        }
    }
    rises.sort_by_key(|(from, to)| Reverse(to.violations - from.violations));
    rises.truncate(RISES_MAX);
    rises.sort_by_key(|(from, _)| from.at_ns);
    rises
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the events within each rise of a likelihood. There is one event every 10 ns, and the
    /// one at 3,000 ns is a fault.
    fn check(likelihood: fn(u64) -> u32) -> Vec<(u64, u64)> {
        let event = |at_ns| {
            let kind =
                if at_ns == 3_000 { CauseKind::Fault { action: 0 } } else { CauseKind::Operation };
            Cause { at_ns, kind, text: String::new() }
        };
        let events: Vec<Cause> = (1..=1_000).map(|nth| event(10 * nth)).collect();
        let points = measure(&events, [10_000; 2], 20, &mut { likelihood });
        let within = |(from, to): (Point, Point)| {
            let events = events::between(&events, from.at_ns, to.at_ns);
            (events[0].at_ns, events[events.len() - 1].at_ns)
        };
        rises(&points, 20).into_iter().map(within).collect()
    }

    #[test]
    fn jumps_are_narrowed_to_single_events_and_slopes_are_not() {
        let steps = check(|at| 10 * (u32::from(at >= 3_000) + u32::from(at >= 7_770)));
        assert_eq!(steps, [(3_000, 3_000), (7_770, 7_770)]);
        assert_eq!(check(|at| 20 * u32::from(at >= 10)), [(10, 10)]);
        assert_eq!(check(|_| 20), []);
        assert_eq!(check(|at| 9 + (at % 3) as u32), []);
        let slope = check(|at| (at / 500) as u32);
        assert!(!slope.is_empty() && slope.iter().all(|(first, last)| last - first > 2_000));
    }
}
