//! Plots windows of unavailability: periods in which operations ended but none was answered, for
//! the whole cluster and for each node.
//!
//! An answer is a success, or an error that reveals what the database holds. A window lies
//! between two answers, or between an answer and the beginning or end of the run. It counts if
//! several operations ended in it without an answer, and if it is much longer than the usual time
//! between two answers.

use super::axis::{self, Frame, n, percent};
use super::{ops, parts, text};
use crate::checking::share::is_answered;
use crate::plan::nemesis::windows::Window;
use maud::{Markup, html};
use quorate_checkers::history::History;
use std::collections::BTreeMap;

/// The minimum number of operations that ended without an answer in a window.
const ATTEMPTS_MIN: usize = 3;
/// The minimum length of a window, as a multiple of the median time between two answers.
const USUAL_GAPS_MIN: u64 = 10;
/// The absolute minimum length of a window, in nanoseconds.
const GAP_MIN_NS: u64 = 50_000_000;
/// The height of a lane.
const LANE: f64 = 18.0;
/// The maximum number of nodes in the plot.
const NODES_MAX: usize = 24;

/// A lane of the plot: its name, and the begin and end of each window without answers.
#[derive(Clone, Debug, PartialEq)]
struct Lane {
    name: String,
    gaps: Vec<(u64, u64)>,
}

/// Draws the plot below a summary.
pub(super) fn figure(history: &History, windows: &[Window], end: u64) -> Markup {
    let lanes = lanes(history, end);
    let frame = Frame { top: 4.0, height: lanes.len() as f64 * LANE, begin: 0, end };
    let body = html! {
        @for (at, lane) in lanes.iter().enumerate() {
            (drawing(&frame, lane, frame.top + at as f64 * LANE))
        }
    };
    html! {
        figure {
            figcaption { "Availability" (parts::key([("served", "answers"), ("unserved", "no answers")])) }
            p.quiet { (sentence(&lanes)) }
            (frame.plot("Availability over time, overall and of each node", windows, &[], &body))
        }
    }
}

fn sentence(lanes: &[Lane]) -> String {
    let Some(all) = lanes.first() else { return String::new() };
    let lengths = || all.gaps.iter().map(|(begin, end)| end - begin);
    match all.gaps.len() {
        0 => "At least one node was answering at all times.".to_owned(),
        many => format!(
            "No node answered in {}, {} in total, the longest {}.",
            text::count(many, "period"),
            text::span(lengths().sum()),
            text::span(lengths().max().unwrap_or(0))
        ),
    }
}

fn drawing(frame: &Frame, lane: &Lane, y: f64) -> Markup {
    html! {
        (axis::lane(y + 13.0, &lane.name))
        rect.served y=(n(y + 7.0)) width="100%" height="4" {}
        @for (begin, end) in &lane.gaps {
            rect.unserved x=(percent(frame.x(*begin))) y=(n(y + 3.0)) height=(n(LANE - 6.0))
                width=(percent(frame.width(*begin, *end))) {
                title { (lane.name) ": " (text::period(*begin, *end)) ", " (text::span(end - begin)) }
            }
        }
    }
}

/// The end of each operation, and whether it was an answer.
type Ends = Vec<(u64, bool)>;

fn lanes(history: &History, end: u64) -> Vec<Lane> {
    let mut all: Ends = Vec::with_capacity(history.operations().len());
    let mut nodes: BTreeMap<&str, Ends> = BTreeMap::new();
    for op in history.ops() {
        let ended = (ops::end(&op).unwrap_or(end), is_answered(&op));
        all.push(ended);
        if let Some(node) = op.invoke.node.as_deref() {
            nodes.entry(node).or_default().push(ended);
        }
    }
    let mut nodes: Vec<(&str, Ends)> = nodes.into_iter().take(NODES_MAX).collect();
    // n10 comes after n9.
    nodes.sort_by_key(|(name, _)| (name.len(), *name));
    let nodes = nodes.into_iter().map(|(name, ends)| (name.to_owned(), ends));
    std::iter::once(("any node".to_owned(), all))
        .chain(nodes)
        .map(|(name, ends)| Lane { name, gaps: gaps(ends, end) })
        .collect()
}

fn gaps(mut ends: Ends, end: u64) -> Vec<(u64, u64)> {
    ends.sort_unstable();
    let answers = ends.iter().filter(|(_, answer)| *answer).map(|(at, _)| *at);
    let mut between: Vec<u64> =
        answers.clone().zip(answers.skip(1)).map(|(one, next)| next - one).collect();
    between.sort_unstable();
    let usual = between.get(between.len() / 2).copied().unwrap_or(0);
    let least = GAP_MIN_NS.max(usual.saturating_mul(USUAL_GAPS_MIN));
    let (mut gaps, mut last, mut attempts) = (Vec::new(), 0, 0);
    for (at, answer) in ends.into_iter().chain([(end, true)]) {
        if !answer {
            attempts += 1;
            continue;
        }
        if attempts >= ATTEMPTS_MIN && at - last >= least {
            gaps.push((last, at));
        }
        (last, attempts) = (at, 0);
    }
    gaps
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    #[test]
    fn a_gap_lies_between_answers_and_contains_failed_attempts() {
        let mut ends: Ends = (1..=100).map(|at| (at * MS, true)).collect();
        ends.extend((1..=5).map(|at| ((100 + 20 * at) * MS, false)));
        ends.push((400 * MS, true));
        assert_eq!(gaps(ends.clone(), 401 * MS), [(100 * MS, 400 * MS)]);
        // Without requests, it is unknown whether the nodes were available.
        let quiet: Ends = ends.into_iter().filter(|(_, answer)| *answer).collect();
        assert_eq!(gaps(quiet, 401 * MS), []);
    }

    #[test]
    fn a_node_that_never_answers_has_one_gap() {
        let ends: Ends = (1..=10).map(|at| (at * 100 * MS, false)).collect();
        assert_eq!(gaps(ends, 1100 * MS), [(0, 1100 * MS)]);
        assert_eq!(gaps(Vec::new(), MS), []);
    }
}
