//! Plots windows of unavailability: periods in which operations ended but none was answered, for
//! the whole cluster and for each node.
//!
//! An answer is a success, or an error that reveals what the database holds. A window lies
//! between two answers, or between an answer and the beginning or end of the run. It counts if
//! several operations ended in it without an answer, and if it is much longer than the usual time
//! between two answers.

use super::axis::{self, Frame, n, percent};
use super::{ops, parts, text};
use crate::checking::histogram::Histogram;
use crate::checking::share::is_answered;
use crate::plan::nemesis::windows::Window;
use maud::{Html, html};
use quorate_checkers::history::{EventType, History, OpIndex};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The minimum number of operations that ended without an answer in a window.
const ATTEMPTS_MIN: usize = 3;
/// The minimum length of a window, as a multiple of the median time between two answers.
const USUAL_GAPS_MIN: u64 = 10;
/// The absolute minimum length of a window, in nanoseconds.
const GAP_MIN_NS: u64 = 50_000_000;
/// The height of a lane.
const LANE: f64 = 18.0;
/// The maximum number of nodes in the plot: the largest cluster that Quorate starts.
const NODES_MAX: usize = 100;

/// The maximum number of windows in a lane; the longest ones are shown.
const GAPS_MAX: usize = 200;

/// A lane of the plot: its name, and the begin and end of each window without answers.
#[derive(Clone, Debug, PartialEq)]
struct Lane {
    name: String,
    gaps: Vec<(u64, u64)>,
}

/// Draws the plot below a summary.
pub(super) fn figure(history: &History, windows: &[Window], end: u64) -> Html {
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
            p.quiet {
                (sentence(&lanes[0]))
                @if lanes.iter().any(|lane| lane.gaps.len() > GAPS_MAX) { " Each line has only its " (GAPS_MAX) " longest periods." }
            }
            (frame.plot("Availability over time, overall and of each node", windows, &[], &body))
        }
    }
}

fn sentence(all: &Lane) -> String {
    let lengths = || all.gaps.iter().map(|(begin, end)| end - begin);
    let Some(longest) = lengths().max().map(text::span) else {
        return "No long period was found in which no node answered.".to_owned();
    };
    let (periods, total) = (text::count(all.gaps.len(), "period"), text::span(lengths().sum()));
    // The history may not show that a refusal was an answer.
    format!("No answer was recognized in {periods}, {total} in total, the longest {longest}.")
}

fn drawing(frame: &Frame, lane: &Lane, y: f64) -> Html {
    let mut gaps = lane.gaps.clone();
    gaps.sort_by_key(|(begin, end)| Reverse(end - begin));
    html! {
        (axis::lane(y + 13.0, &lane.name))
        rect.served y=(n(y + 7.0)) width="100%" height="4" {}
        @for (begin, end) in gaps.iter().take(GAPS_MAX) {
            rect.unserved x=(percent(frame.x(*begin))) y=(n(y + 3.0)) height=(n(LANE - 6.0))
                width=(percent(frame.width(*begin, *end))) {
                title { (lane.name) ": " (text::period(*begin, *end)) ", " (text::span(end - begin)) }
            }
        }
    }
}

fn lanes(history: &History, end: u64) -> Vec<Lane> {
    let begin = history.events().first().map_or(0, |event| event.time().0);
    let none = || Answers { begin, ..Answers::default() };
    let (mut all, mut nodes) = (none(), BTreeMap::<&str, Answers>::new());
    // The events have the order in which the operations ended; the open ones end last.
    let ended = (0..history.events().len() as u32).map(OpIndex).filter_map(|index| {
        history.op_at(index).filter(|op| op.complete.is_some_and(|event| event.index == index))
    });
    for op in ended.chain(history.ops().filter(|op| op.complete.is_none())) {
        let is_held = op.outcome == EventType::Fail && op.error_label() == Some("held");
        let is_answer = is_held || is_answered(&op) && op.counted_outcome() != EventType::Info;
        let at = ops::end(&op).unwrap_or(end);
        all.add(at, is_answer);
        if let Some(node) = op.invoke.node() {
            nodes.entry(node).or_insert_with(none).add(at, is_answer);
        }
    }
    let mut nodes: Vec<(&str, Answers)> = nodes.into_iter().collect();
    // n10 comes after n9.
    nodes.sort_by_key(|(name, _)| (name.len(), *name));
    let named = std::iter::once(("any node", all)).chain(nodes.into_iter().take(NODES_MAX));
    named.map(|(name, answers)| Lane { name: name.to_owned(), gaps: answers.gaps(end) }).collect()
}

/// The answers of a node or of the cluster so far.
#[derive(Default)]
struct Answers {
    /// When the history began.
    begin: u64,
    /// The time of the last answer, and the number of operations that ended without one since.
    last: Option<u64>,
    attempts: usize,
    /// The times between two answers.
    between: Histogram,
    /// The windows that count unless such times are usual.
    gaps: Vec<(u64, u64)>,
}

impl Answers {
    /// Adds the next operation that ended.
    fn add(&mut self, at: u64, is_answer: bool) {
        if !is_answer {
            self.attempts += 1;
            return;
        }
        self.end_gap(at);
        if let Some(last) = self.last.replace(at) {
            self.between.add(at - last);
        }
    }

    fn end_gap(&mut self, at: u64) {
        let begin = self.last.unwrap_or(self.begin);
        if std::mem::take(&mut self.attempts) >= ATTEMPTS_MIN && at - begin >= GAP_MIN_NS {
            self.gaps.push((begin, at));
        }
    }

    /// Returns the windows of a run that ends at this time.
    fn gaps(mut self, end: u64) -> Vec<(u64, u64)> {
        self.end_gap(end);
        let [usual] = self.between.quantiles([0.5]);
        let least = usual.unwrap_or(0).saturating_mul(USUAL_GAPS_MIN);
        self.gaps.retain(|(begin, end)| end - begin >= least);
        self.gaps
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    fn gaps(ends: Vec<(u64, bool)>, end: u64) -> Vec<(u64, u64)> {
        let mut answers = Answers::default();
        for (at, is_answer) in ends {
            answers.add(at, is_answer);
        }
        answers.gaps(end)
    }

    #[test]
    fn a_gap_lies_between_answers_and_contains_failed_attempts() {
        let mut ends: Vec<_> = (1..=100).map(|at| (at * MS, true)).collect();
        ends.extend((1..=5).map(|at| ((100 + 20 * at) * MS, false)));
        ends.push((400 * MS, true));
        assert_eq!(gaps(ends.clone(), 401 * MS), [(100 * MS, 400 * MS)]);
        // Without requests, it is unknown whether the nodes were available.
        let quiet = ends.into_iter().filter(|(_, answer)| *answer).collect();
        assert_eq!(gaps(quiet, 401 * MS), []);
    }

    #[test]
    fn a_node_that_never_answers_has_one_gap() {
        let ends = (1..=10).map(|at| (at * 100 * MS, false)).collect();
        assert_eq!(gaps(ends, 1100 * MS), [(0, 1100 * MS)]);
        assert_eq!(gaps(Vec::new(), MS), []);
    }
}
