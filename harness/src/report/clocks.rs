//! Plots how far the nodes' clocks were off during clock faults. The offsets are computed from
//! the faults and not measured.
//!
//! Offsets range from milliseconds to minutes in both directions, so the scale is logarithmic on
//! both sides and linear below a millisecond.

use super::axis::{self, Frame, n, percent};
use super::parts::Hues;
use super::{Sources, text};
use crate::plan::nemesis::windows::{self, FaultEvent, Window};
use maud::{Html, html};
use quorate_targets::clock_fault::ClockFault;
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::fmt::Write;

/// The maximum number of pieces; later ones are not drawn.
const PIECES_MAX: usize = 2_000;
/// The offset in nanoseconds at which the scale changes from linear to logarithmic.
const LINEAR: f64 = 1e6;
/// The number of points in a curved line.
const POINTS: u64 = 32;
/// A strobing clock is drawn as a band if its jumps would be closer together than this share of the
/// width, in percent.
const TURN_MIN: f64 = 0.35;
/// A strobing clock is also drawn as a band if it jumps more often than this.
const TURNS_MAX: u64 = 400;

/// A period in which a clock was wrong in one way.
#[derive(Clone, Debug, Default, PartialEq)]
struct Piece {
    node: String,
    begin: u64,
    end: u64,
    /// The offset at the beginning, in nanoseconds; positive if the clock is ahead.
    offset: i64,
    /// The drift in parts per million; positive if the clock is too fast.
    drift_ppm: i64,
    /// For a strobing clock: the additional offset in every other period, and the length of a
    /// period, in nanoseconds.
    strobe: Option<(i64, u64)>,
}

impl Piece {
    /// Returns the offset at a time, without the additional offset of a strobing clock.
    fn at(&self, time: u64) -> i64 {
        let passed = i128::from(time.saturating_sub(self.begin));
        let drifted = passed * i128::from(self.drift_ppm) / 1_000_000;
        self.offset.saturating_add(i64::try_from(drifted).unwrap_or(0))
    }

    /// Returns three offsets, which include the smallest and the largest.
    fn extremes(&self) -> [i64; 3] {
        let strobed = self.strobe.map_or(0, |(by, _)| by);
        [self.offset, self.at(self.end), self.offset.saturating_add(strobed)]
    }

    fn describe(&self) -> String {
        let mut words = format!("{}: {}", text::label(&self.node), offset_label(self.offset));
        if self.drift_ppm != 0 {
            let (percent, to) = (self.drift_ppm as f64 / 10_000.0, offset_label(self.at(self.end)));
            let _ = write!(words, ", drifts by {percent:+} % to {to}");
        }
        if let Some((by, period)) = self.strobe {
            let (by, period) = (offset_label(by), text::span(period));
            let _ = write!(words, ", {by} in every second interval of {period}");
        }
        format!("{words}, {}", text::period(self.begin, self.end))
    }
}

/// Draws the plot; returns nothing if no clock was wrong.
pub(super) fn figure(sources: &Sources<'_>, windows: &[Window], end: u64) -> Html {
    let pieces = pieces(sources, end);
    if pieces.is_empty() {
        return html! {};
    }
    let nodes = Hues::of(pieces.iter().map(|piece| piece.node.as_str()));
    html! {
        figure {
            figcaption {
                "Clock offsets from the correct time"
                (nodes.key())
                span.quiet { "logarithmic scale; clocks without a line were correct" }
            }
            (plot(&pieces, &nodes, windows, end))
        }
    }
}

fn plot(pieces: &[Piece], nodes: &Hues<'_>, windows: &[Window], end: u64) -> Html {
    let frame = Frame { top: 8.0, height: 170.0, begin: 0, end };
    let all = || pieces.iter().flat_map(Piece::extremes);
    let decades = |offset: Option<i64>| offset.map_or(0.0, |offset| scaled(offset).abs().ceil());
    let up = decades(all().max().filter(|most| *most > 0));
    let down = decades(all().min().filter(|least| *least < 0));
    let zero = frame.top + frame.height * up / (up + down).max(1.0);
    let unit = frame.height / (up + down).max(1.0);
    let y = move |offset: i64| zero - scaled(offset) * unit;
    let shades: Vec<_> = windows.iter().filter(|window| window.kind == "clock").cloned().collect();
    let level = |decade| (zero - f64::from(decade) * unit, decade_label(decade));
    let levels: Vec<_> = (-(down as i32)..=(up as i32)).map(level).collect();
    let lines = html! {
        @for piece in pieces {
            g class={ "clock " (nodes.class(&piece.node)) } { title { (piece.describe()) } (drawn(&frame, piece, &y)) }
        }
    };
    frame.plot("How far each node's clock was ahead, over time", &shades, &levels, &lines)
}

fn drawn(frame: &Frame, piece: &Piece, y: &impl Fn(i64) -> f64) -> Html {
    let (x, to) = (frame.x(piece.begin), frame.x(piece.end));
    let zero = y(0);
    let mut path = format!("M{} {}", n(x), n(zero));
    if let Some((by, period)) = piece.strobe {
        let period = period.max(1);
        let turns = (piece.end - piece.begin) / period;
        if (to - x) / (turns.max(1) as f64) < TURN_MIN || turns > TURNS_MAX {
            return swing((x, to), y(piece.offset), y(piece.offset.saturating_add(by)));
        }
        let _ = write!(path, "V{}", n(y(piece.offset)));
        for turn in 1..=turns {
            let strobed = if turn % 2 == 1 { by } else { 0 };
            let at = frame.x(piece.begin + turn * period);
            let _ = write!(path, "H{}V{}", n(at), n(y(piece.offset.saturating_add(strobed))));
        }
    } else {
        let points = if piece.drift_ppm == 0 { 1 } else { POINTS };
        for point in 0..=points {
            let time = piece.begin + (piece.end - piece.begin) / points * point;
            let _ = write!(path, "L{} {}", n(frame.x(time)), n(y(piece.at(time))));
        }
    }
    html! {
        (axis::stretched(frame, &html! { path.line d={ (path) "L" (n(to)) " " (n(zero)) } {} }))
        @if piece.drift_ppm != 0 {
            @let above = if piece.drift_ppm > 0 { -5.0 } else { 12.0 };
            text.label x=(percent(to)) dx="4" y=(n(y(piece.at(piece.end)) + above)) {
                (format!("{:+} %", piece.drift_ppm as f64 / 10_000.0))
            }
        }
    }
}

/// Draws a clock that strobes too fast for single lines, as a band between two heights.
fn swing((x, to): (f64, f64), one: f64, other: f64) -> Html {
    html! {
        rect.swing x=(percent(x)) y=(n(one.min(other))) width=(percent((to - x).max(0.15)))
            height=(n((one - other).abs().max(1.0))) {}
    }
}

/// Returns the position of an offset on the scale: linear up to 1 at a millisecond, then plus 1
/// for each power of ten. The sign is kept.
fn scaled(offset: i64) -> f64 {
    let size = offset.unsigned_abs() as f64 / LINEAR;
    let decades = if size <= 1.0 { size } else { 1.0 + size.log10() };
    if offset < 0 { -decades } else { decades }
}

fn decade_label(decade: i32) -> String {
    if decade == 0 {
        return "correct".into();
    }
    let size = LINEAR * 10f64.powi(decade.abs() - 1);
    let sign = if decade < 0 { "−" } else { "+" };
    format!("{sign}{}", text::span(size as u64))
}

fn offset_label(offset: i64) -> String {
    let side = if offset < 0 { "behind" } else { "ahead" };
    match offset {
        0 => "correct".to_owned(),
        _ => format!("{} {side}", text::span(offset.unsigned_abs())),
    }
}

/// Returns the clock errors in order of time. An error ends when the nemesis corrects the clock.
/// For a real process, it also ends with the process.
fn pieces(sources: &Sources<'_>, end: u64) -> Vec<Piece> {
    let (mut done, mut open) = (Vec::new(), BTreeMap::<String, Piece>::new());
    for (begun, event, outcome) in windows::actions(sources.history) {
        if done.len() >= PIECES_MAX {
            break;
        }
        if outcome != "installed" {
            continue;
        }
        let time = event.time().0;
        let stops = |kind: &str| windows::inactivity(kind).is_some_and(|what| !what.stays_alive);
        let is_simulated = sources.plan.is_some_and(crate::plan::Plan::is_simulated);
        let ends = match windows::fault_event(event.f()) {
            // A simulated clock fault outlasts the crash of its node.
            FaultEvent::Begins(kind) => stops(&kind) && !is_simulated,
            FaultEvent::Ends(kind) => kind == "clock",
            FaultEvent::Other => false,
        };
        let nodes = event.value().as_list().unwrap_or_default().iter().map(text::plain);
        let announced = begun.and_then(|event| event.value().get("clock").map(Json::from));
        if ends {
            let ended = nodes.filter_map(|node| open.remove(&node));
            done.extend(ended.map(|piece| Piece { end: time, ..piece }));
        } else if let Some(Ok(fault)) = announced.map(serde_json::from_value::<ClockFault>) {
            for node in nodes {
                let before = open.remove(&node).map(|piece| Piece { end: time, ..piece });
                let offset = before.as_ref().map_or(0, |piece| piece.at(time));
                done.extend(before);
                let piece = Piece { node, begin: time, end, offset, ..Piece::default() };
                open.insert(piece.node.clone(), apply_fault(fault, piece));
            }
        }
    }
    done.extend(open.into_values());
    done.sort_by(|a, b| (a.begin, &a.node).cmp(&(b.begin, &b.node)));
    done
}

/// Applies a fault to a clock. The offset that has accumulated so far remains.
fn apply_fault(fault: ClockFault, mut piece: Piece) -> Piece {
    let ns = |ms: i64| ms.saturating_mul(1_000_000);
    match fault {
        ClockFault::Jump { by_ms } => piece.offset = piece.offset.saturating_add(ns(by_ms)),
        ClockFault::Drift { ppm } => piece.drift_ppm = i64::from(ppm),
        ClockFault::Strobe { by_ms, period_ms } => {
            piece.strobe = Some((ns(by_ms), period_ms.saturating_mul(1_000_000)));
        }
        ClockFault::Reset => piece.offset = 0,
    }
    piece
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_offset_scale_is_symmetric_and_monotonic() {
        let offsets = [-300_000_000_000, -1_000_000, -1, 0, 500_000, 1_000_000, 12_000_000];
        let places: Vec<f64> = offsets.into_iter().map(scaled).collect();
        assert!(places.is_sorted(), "{places:?}");
        assert_eq!((scaled(1_000_000), scaled(-10_000_000), scaled(0)), (1.0, -2.0, 0.0));
        assert_eq!(decade_label(3), "+100 ms");
        assert_eq!(decade_label(-4), "−1 s");
    }

    #[test]
    fn drift_continues_from_the_current_offset() {
        let piece = Piece { begin: 10, end: 1_000_000_010, offset: -5, ..Piece::default() };
        let piece = apply_fault(ClockFault::Drift { ppm: 100_000 }, piece);
        assert_eq!((piece.at(10), piece.at(1_000_000_010)), (-5, 99_999_995));
        let jumped =
            apply_fault(ClockFault::Jump { by_ms: -1 }, Piece { offset: 7, ..Piece::default() });
        assert_eq!(jumped.extremes(), [-999_993; 3]);
    }
}
