//! Draws a few operations to scale: a lane for each client, a bar with a label for each operation,
//! and the faults in the background.

use super::axis::{self, CHARACTER, Frame, n, percent};
use super::{ops, text};
use crate::plan::nemesis::windows::Window;
use maud::{Html, html};
use quorate_checkers::history::{EventType, EventView, History, OpView, Process};
use std::collections::BTreeMap;

/// The maximum number of operations in a picture.
pub(super) const OPS_MAX: usize = 40;

const BAR: f64 = 12.0;
const LABEL: f64 = 15.0;
const GAP: f64 = 10.0;
/// The minimum width of a bar in percent, so that it is visible.
const BAR_MIN: f64 = 0.35;
/// The minimum width of a picture without its margins, in pixels. Labels do not overlap at this
/// width or above. Few operations fit on a phone; the page scrolls larger pictures there.
const WIDTH_MIN: f64 = 250.0;
const LARGE_WIDTH_MIN: f64 = 640.0;
/// The maximum number of operations in a small picture.
const SMALL_MAX: usize = 4;

/// An operation with its position.
struct Placed<'a> {
    op: OpView<'a>,
    label: String,
    /// Where its bar begins and ends, in percent of the width.
    x: f64,
    to: f64,
    /// Whether the label ends where the bar ends, because there is no room to the right.
    is_right_aligned: bool,
    /// Where its label begins and ends at the minimum width, in pixels.
    covered: (f64, f64),
    /// The row of its label in the lane, counted upwards from the bar.
    level: usize,
}

/// The operations of each client.
type Lanes<'a> = BTreeMap<Process, Vec<Placed<'a>>>;

/// Draws operations. `blamed` is the invocation to highlight, `marks` nemesis events, and
/// `points` the times at which operations took effect, in order.
pub(super) fn picture(
    history: &History,
    shown: &[OpView<'_>],
    blamed: Option<u32>,
    marks: &[EventView<'_>],
    windows: &[Window],
    points: &[(u32, u64)],
) -> Html {
    let (begin, end) = extent(history, shown, marks);
    let mut frame = Frame { top: 6.0, height: 0.0, begin, end };
    let is_long = |op: &OpView<'_>| length(&label_among(op, shown)) > WIDTH_MIN;
    let is_large = shown.len() > SMALL_MAX || shown.iter().any(is_long);
    let width = if is_large { LARGE_WIDTH_MIN } else { WIDTH_MIN };
    let lanes = lay_out(&frame, &shown[..shown.len().min(OPS_MAX)], width);
    let levels = |lane: &[Placed<'_>]| lane.iter().map(|it| it.level + 1).max().unwrap_or(1) as f64;
    let height = |lane: &[Placed<'_>]| levels(lane) * LABEL + BAR + GAP;
    frame.height = lanes.values().map(Vec::as_slice).map(height).sum::<f64>().max(24.0);
    let mut top = frame.top;
    let mut bars = BTreeMap::new();
    let body = html! {
        @for (process, lane) in &lanes {
            @let bar = top + levels(lane) * LABEL + GAP / 2.0;
            (axis::lane(bar + BAR - 2.0, &format!("client {process}")))
            @for placed in lane {
                (operation(history, &frame, placed, bar, blamed))
                @let _ = bars.insert(placed.op.invoke.index.0, bar);
            }
            @let () = top += height(lane);
        }
        (effects(&frame, &bars, points))
        @for event in marks {
            @let x = percent(frame.x(event.time().0));
            line.mark-line x1=(x) x2=(x) y1=(n(frame.top)) y2=(n(frame.bottom())) {
                title { (text::label(event.f())) }
            }
            text.label x=(x) dx="4" y=(n(frame.top + 11.0)) { (text::label(event.f())) }
        }
    };
    let drawing = if history.has_times() {
        frame.plot("The operations involved, to scale in time", windows, &[], &body)
    } else {
        let events = frame.ticks(|index, _| ops::moment(history, index));
        axis::plot(&frame, "The operations involved, in order", &html! { (events) (body) })
    };
    html! { div class={ "drawing" @if is_large { " large" } } { (drawing) } }
}

/// Draws the times at which operations took effect, connected by a line in their order.
fn effects(frame: &Frame, bars: &BTreeMap<u32, f64>, points: &[(u32, u64)]) -> Html {
    let place = |&(op, at): &(u32, u64)| Some((op, frame.x(at), bars.get(&op)? + BAR / 2.0));
    let drawn: Vec<(u32, f64, f64)> = points.iter().filter_map(place).collect();
    let line: Vec<String> = drawn.iter().map(|(_, x, y)| format!("{},{}", n(*x), n(*y))).collect();
    html! {
        @if !drawn.is_empty() {
            (axis::stretched(frame, &html! { polyline.order points=(line.join(" ")) {} }))
            @for (index, x, y) in &drawn {
                circle.effect data-op=(index) cx=(percent(*x)) cy=(n(*y)) r="3.2" {}
            }
        }
    }
}

/// Describes an operation, with its key unless all have the same.
fn label_among(op: &OpView<'_>, all: &[OpView<'_>]) -> String {
    let key = op.key().filter(|_| all.iter().any(|other| other.key() != op.key()));
    let key = key.map_or_default(|key| ops::short_key(key, text::LABEL_MAX) + ": ");
    key + &ops::label_with_node(op)
}

/// Returns the width of a label in pixels, with the space after it.
fn length(label: &str) -> f64 {
    label.chars().count() as f64 * CHARACTER + 8.0
}

/// Returns the time range of the picture, with a small margin.
fn extent(history: &History, shown: &[OpView<'_>], marks: &[EventView<'_>]) -> (u64, u64) {
    let (begin, end) = ops::extent(shown, marks);
    let margin = ((end - begin) / 20).max(if history.has_times() { 50_000 } else { 1 });
    (begin.saturating_sub(margin), end.saturating_add(2 * margin))
}

/// Places the operations. Their labels do not overlap if the picture has at least this width.
fn lay_out<'a>(frame: &Frame, shown: &[OpView<'a>], width: f64) -> Lanes<'a> {
    let mut lanes: Lanes<'a> = BTreeMap::new();
    for op in shown {
        let lane = lanes.entry(op.process()).or_default();
        let label = label_among(op, shown);
        let x = frame.x(ops::start(op));
        // An operation with an unknown outcome may take effect at any later time.
        let known = ops::end(op).filter(|_| op.outcome != EventType::Info);
        let to = known.map_or(100.0, |end| frame.x(end)).max(x + BAR_MIN);
        let (from_px, to_px) = (x / 100.0 * width, to / 100.0 * width);
        let length = length(&label);
        let is_right_aligned = from_px + length > width && to_px >= length;
        let label_x = if is_right_aligned { to_px - length } else { from_px };
        let covered = (label_x, label_x + length);
        let meets = |it: &Placed<'_>| it.covered.0 < covered.1 && covered.0 < it.covered.1;
        let overlaps = |level: usize| lane.iter().any(|it| it.level == level && meets(it));
        // There is always room on a new level.
        let level = (0..lane.len()).find(|level| !overlaps(*level)).unwrap_or(lane.len());
        lane.push(Placed { op: *op, label, x, to, is_right_aligned, covered, level });
    }
    lanes
}

fn operation(
    history: &History,
    frame: &Frame,
    placed: &Placed<'_>,
    bar: f64,
    blamed: Option<u32>,
) -> Html {
    let index = placed.op.invoke.index.0;
    let wrong = if blamed == Some(index) { " wrong" } else { "" };
    let class = format!("bar {}{wrong}", placed.op.outcome.name());
    let (label_x, anchor) =
        if placed.is_right_aligned { (placed.to, "end") } else { (placed.x, "start") };
    let label_y = bar - 4.0 - placed.level as f64 * LABEL;
    html! {
        a href={ "#op=" (index) } aria-label={ "operation " (index) ": " (placed.label) } {
            title { (title(history, &placed.op)) }
            @if placed.level > 0 {
                line.leader x1=(percent(label_x)) x2=(percent(label_x))
                    y1=(n(label_y + 2.0)) y2=(n(bar)) {}
            }
            rect class=(class) data-op=(index) x=(percent(placed.x)) y=(n(bar))
                width=(percent(placed.to - placed.x)) height=(n(BAR)) rx="2" {}
            @if ops::start(&placed.op) < frame.begin {
                // The operation began before the visible range.
                path.open-end d={ "M-2 " (n(bar)) "l-4 6l4 6" } {}
            }
            text class={ "label" (wrong) } x=(percent(label_x)) text-anchor=(anchor) y=(n(label_y)) { (placed.label) }
        }
    }
}

/// Describes an operation on one line, with all details.
fn title(history: &History, op: &OpView<'_>) -> String {
    let key = op.key().map_or_default(|key| format!(" on {key}"));
    let when = match ops::end(op) {
        Some(end) => ops::period(history, ops::start(op), end),
        None => format!("{} and never completed", ops::moment(history, ops::start(op))),
    };
    let label = ops::label_with_node(op);
    text::visible(&format!("{label}{key}, client {}, {when}, {}", op.process(), op.outcome))
}
