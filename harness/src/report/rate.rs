//! Plots the rate of operations over time, by outcome.

use super::axis::{self, Frame, Level, n};
use super::{ops, text};
use crate::plan::nemesis::windows::Window;
use maud::{Html, html};
use quorate_checkers::final_phase;
use quorate_checkers::history::{History, OpIndex};

/// The number of slices of time.
const SLICES: usize = 192;

/// Plots operations per second as stacked areas: ok, fail and info from bottom to top.
pub(super) fn plot(history: &History, windows: &[Window], end: u64) -> Html {
    let frame = Frame { top: 8.0, height: 130.0, begin: 0, end };
    let slices = count(history, end);
    let most = slices.iter().map(|slice| slice.iter().sum::<u32>()).max().unwrap_or(0);
    let per_second = SLICES as f64 / (end as f64 / 1e9);
    let top = round_up(f64::from(most) * per_second);
    let y = |count: u32| frame.bottom() - f64::from(count) * per_second / top * frame.height;
    let areas = html! {
        @for (at, name) in ops::OUTCOMES.iter().enumerate() {
            path class={ "area " (name) } d=(area(&frame, &slices, at, &y)) { title { (name) } }
        }
    };
    let title = "Operations per second over time, stacked by outcome";
    frame.plot(title, windows, &levels(&frame, top), &axis::stretched(&frame, &areas))
}

/// Counts the operations with each outcome in equal slices of time.
pub(super) fn count(history: &History, end: u64) -> Vec<[u32; 3]> {
    let mut slices = vec![[0; 3]; SLICES];
    // The reads of the final phase come all at once, and would dwarf the load.
    let last = final_phase::begin(history).map_or(OpIndex(u32::MAX), |event| event.index);
    for op in history.ops().filter(|op| op.invoke.index < last) {
        // An operation without an end counts at its beginning.
        let at = ops::end(&op).unwrap_or(ops::start(&op));
        let slice = u128::from(at) * SLICES as u128 / (u128::from(end) + 1);
        slices[slice as usize][ops::outcome(op.counted_outcome())] += 1;
    }
    slices
}

/// Returns the area of an outcome as a path in steps. It lies on top of the areas of the outcomes
/// before it.
fn area(frame: &Frame, slices: &[[u32; 3]], at: usize, y: &impl Fn(u32) -> f64) -> String {
    let x = |slice: usize| n(frame.x((frame.end as f64 * slice as f64 / SLICES as f64) as u64));
    let sum = |slice: &[u32; 3], to: usize| n(y(slice[..to].iter().sum()));
    let step = |slice: usize, to, edge| format!("V{}H{}", sum(&slices[slice], to), x(edge));
    let upper = (0..slices.len()).map(|slice| step(slice, at + 1, slice + 1));
    let lower = (0..slices.len()).rev().map(|slice| step(slice, at, slice));
    format!("M{} {}{}z", x(0), sum(&slices[0], at), upper.chain(lower).collect::<String>())
}

/// Rounds up to 1, 2, 4, 6 or 8 times a power of ten.
pub(super) fn round_up(rate: f64) -> f64 {
    let power = 10f64.powf(rate.max(1.0).log10().floor());
    let tops = [1.0, 2.0, 4.0, 6.0, 8.0].map(|factor| factor * power);
    tops.into_iter().find(|top| *top >= rate).unwrap_or(10.0 * power)
}

/// Returns the horizontal lines of a plot whose upper edge is at the rate `top`.
pub(super) fn levels(frame: &Frame, top: f64) -> [Level; 3] {
    let label = |rate: f64| match rate {
        0.0 => "0".to_owned(),
        _ if rate.fract() == 0.0 => format!("{}/s", text::thousands(rate as u64)),
        _ => format!("{rate:.1}/s"),
    };
    [0.0, 0.5, 1.0].map(|part: f64| (frame.bottom() - part * frame.height, label(top * part)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_top_of_the_scale_is_a_round_number() {
        for (rate, top) in [(0.0, 1.0), (1.0, 1.0), (7.0, 8.0), (9.0, 10.0), (530.0, 600.0)] {
            assert!((round_up(rate) - top).abs() < 1e-9, "{rate}");
        }
    }
}
