//! Plots latencies over time on a logarithmic scale: all operations, and the quantiles of the
//! successful ones.

use super::axis::{self, Frame, Level, n};
use super::{ops, text};
use crate::checking::histogram::Histogram;
use crate::plan::nemesis::windows::Window;
use maud::{Html, html};
use quorate_checkers::history::{EventType, History};
use quorate_checkers::stats;
use std::collections::BTreeMap;
use std::fmt::Write;

/// The maximum number of panels. Each kind of operation has its own; the least frequent kinds
/// share the last one.
const PANELS_MAX: usize = 6;
/// The width and the height of a mark. Operations at the same place share a mark, which gets darker
/// with their number.
const CELL: (f64, f64) = (0.45, 4.0);
/// The number of cells across the plot, including one for its right edge.
const COLUMNS: usize = (100.0 / CELL.0) as usize + 1;
const PANEL: f64 = 110.0;
const GAP: f64 = 22.0;
pub(super) const QUANTILES: [(f64, &str, &str); 4] =
    [(0.5, "q0", "median"), (0.95, "q1", "95 %"), (0.99, "q2", "99 %"), (1.0, "q3", "longest")];
/// The number of points in the line of a quantile.
const SLICES: usize = 96;

/// The range of the scale: powers of ten in nanoseconds that enclose all latencies.
#[derive(Clone, Copy)]
struct Scale {
    low: u32,
    high: u32,
}

impl Scale {
    fn of(spans: impl Iterator<Item = u64>) -> Scale {
        let decades = spans.map(|span| span.max(1).ilog10());
        let (low, high) = decades.fold((u32::MAX, 0), |(low, high), d| (d.min(low), d.max(high)));
        Scale { low: low.min(high), high: high + 1 }
    }

    fn y(self, frame: &Frame, ns: u64) -> f64 {
        let decades = f64::from(self.high - self.low);
        let at = ((ns.max(1) as f64).log10() - f64::from(self.low)) / decades;
        frame.bottom() - at.clamp(0.0, 1.0) * frame.height
    }

    fn levels(self, frame: &Frame) -> Vec<Level> {
        let decades = (self.low..=self.high).map(|decade| 10u64.saturating_pow(decade));
        decades.map(|ns| (self.y(frame, ns), text::span(ns))).collect()
    }
}

/// Plots every operation that ended, with a panel for each kind, coloured by outcome.
pub(super) fn raw(history: &History, windows: &[Window], end: u64) -> Html {
    let scale = Scale::of(history.ops().filter_map(|op| ops::latency(&op)));
    let panels = panels(history);
    let last = panels.values().copied().max().unwrap_or(0);
    let frames: Vec<Frame> = (0..=last)
        .map(|at| Frame { top: 18.0 + at as f64 * (PANEL + GAP), height: PANEL, begin: 0, end })
        .collect();
    let rows = (frames[last].bottom() / CELL.1) as usize + 1;
    let mut cells = vec![[0_u32; 3]; rows * COLUMNS];
    for op in history.ops() {
        let Some(done) = ops::end(&op) else { continue };
        let Some(frame) = panels.get(op.f().as_str()).map(|at| &frames[*at]) else { continue };
        let x = frame.x(ops::start(&op)) / CELL.0;
        let y = scale.y(frame, done - ops::start(&op)) / CELL.1;
        cells[y as usize * COLUMNS + x as usize][ops::outcome(op.counted_outcome())] += 1;
    }
    let label = "Latency of every operation over time, logarithmic, coloured by outcome";
    let body = html! {
        @for (at, frame) in frames.iter().enumerate() {
            (frame.bands(windows))
            (axis::grid(&scale.levels(frame)))
            (axis::heading(frame, &title(&panels, at)))
        }
        (frames[last].times())
        (axis::stretched(&frames[last], &marks(&cells)))
    };
    axis::plot(&frames[last], label, &body)
}

/// Assigns a panel to each kind of operation, the most frequent first.
fn panels(history: &History) -> BTreeMap<&str, usize> {
    let (_, counts) = stats::count(history);
    let mut names: Vec<&str> = history.names().into_iter().collect();
    names.sort_by_key(|name| std::cmp::Reverse(counts.get(*name).map(|counts| counts.count)));
    names.into_iter().enumerate().map(|(at, name)| (name, at.min(PANELS_MAX - 1))).collect()
}

fn title(panels: &BTreeMap<&str, usize>, at: usize) -> String {
    let names = panels.iter().filter(|(_, panel)| **panel == at).map(|(f, _)| (*f).to_owned());
    text::label(&text::list(&names.collect::<Vec<String>>()))
}

/// Draws the marks, as one path for each outcome and shade.
fn marks(cells: &[[u32; 3]]) -> Html {
    let mut paths: BTreeMap<(usize, u32), String> = BTreeMap::new();
    for (at, counts) in cells.iter().enumerate() {
        let (x, y) = ((at % COLUMNS) as f64 * CELL.0, (at / COLUMNS) as f64 * CELL.1);
        for (outcome, count) in counts.iter().enumerate().filter(|(_, count)| **count > 0) {
            let path = paths.entry((outcome, count.ilog(4).min(2))).or_default();
            // Writing to a string cannot fail.
            let _ = write!(path, "M{} {}h.34v3h-.34z", n(x), n(y));
        }
    }
    html! {
        @for ((outcome, dark), path) in &paths {
            path class={ "mark " (ops::OUTCOMES[*outcome]) " dark" (dark) } d=(path) {}
        }
    }
}

/// Plots quantiles of successful operations over equal slices of time.
pub(super) fn quantiles(history: &History, windows: &[Window], end: u64) -> Html {
    let frame = Frame { top: 8.0, height: 150.0, begin: 0, end };
    let mut slices = vec![Histogram::default(); SLICES];
    for op in history.ops().filter(|op| op.counted_outcome() == EventType::Ok) {
        if let Some(done) = ops::end(&op) {
            let slice = u128::from(done) * SLICES as u128 / (u128::from(end) + 1);
            slices[slice as usize].add(done - ops::start(&op));
        }
    }
    let slices: Vec<_> = slices.iter().map(|it| it.quantiles(QUANTILES.map(|(q, ..)| q))).collect();
    let scale = Scale::of(slices.iter().flatten().flatten().copied());
    let line = |quantile: usize| -> String {
        let mut path = String::new();
        for (at, slice) in slices.iter().enumerate() {
            let Some(span) = slice[quantile] else { continue };
            let x = frame.x(((at as f64 + 0.5) / SLICES as f64 * end as f64) as u64);
            let command = if at > 0 && slices[at - 1][quantile].is_some() { 'L' } else { 'M' };
            let _ = write!(path, "{command}{} {}h.1", n(x), n(scale.y(&frame, span)));
        }
        path
    };
    let lines = html! {
        @for (at, (_, class, name)) in QUANTILES.iter().enumerate() {
            path class={ "line " (class) } d=(line(at)) { title { (name) } }
        }
    };
    let title = "Quantiles of the latency of successful operations over time, logarithmic";
    frame.plot(title, windows, &scale.levels(&frame), &axis::stretched(&frame, &lines))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scales_span_whole_decades() {
        let scale = Scale::of([1_500_000, 80_000_000].into_iter());
        assert_eq!((scale.low, scale.high), (6, 8));
        let empty = Scale::of(std::iter::empty());
        assert!(empty.high > empty.low);
    }
}
