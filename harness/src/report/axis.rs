//! The frame of a plot: its coordinates, grid lines, and bands for faults.
//!
//! A plot is as wide as the page allows, but its texts always have the same size. So times are
//! percentages of the width, and heights are pixels. Paths cannot contain percentages; they lie
//! in a [`stretched`] part, whose coordinates are the same numbers.

use super::text;
use crate::plan::nemesis::windows::{self, Window};
use maud::{Html, html};

/// The space for the labels of the time axis.
const BOTTOM: f64 = 24.0;

/// A frame with more faults shows none, because each would be narrower than a few pixels.
pub(super) const BANDS_MAX: usize = 300;

/// The width of a character in a label, rounded up.
pub(super) const CHARACTER: f64 = 6.8;

/// The length of an arrow's head.
const HEAD: f64 = 7.0;

/// A rectangle with time running from left to right.
#[derive(Clone, Copy, Debug)]
pub(super) struct Frame {
    /// The upper edge.
    pub(super) top: f64,
    /// The height.
    pub(super) height: f64,
    /// The times at the left and right edges, in nanoseconds.
    pub(super) begin: u64,
    pub(super) end: u64,
}

impl Frame {
    /// Returns the position of a time, from 0 to 100. Times outside the frame are moved to its
    /// edges.
    pub(super) fn x(&self, ns: u64) -> f64 {
        let span = self.end.saturating_sub(self.begin).max(1) as f64;
        let at = ns.clamp(self.begin, self.end.max(self.begin)) - self.begin;
        100.0 * at as f64 / span
    }

    /// Returns the width of a period, which is always visible.
    pub(super) fn width(&self, begin: u64, end: u64) -> f64 {
        (self.x(end) - self.x(begin)).max(0.15)
    }

    /// Returns the lower edge.
    pub(super) fn bottom(&self) -> f64 {
        self.top + self.height
    }

    /// Draws a plot with this frame alone: faults, horizontal `levels` and times behind `body`.
    pub(super) fn plot(
        &self,
        title: &str,
        windows: &[Window],
        levels: &[Level],
        body: &Html,
    ) -> Html {
        let all = html! { (self.bands(windows)) (grid(levels)) (self.times()) (body) };
        plot(self, title, &all)
    }

    /// Draws active faults as bands in the background.
    pub(super) fn bands(&self, windows: &[Window]) -> Html {
        let active = windows::during(windows, self.begin, self.end);
        html! {
            @for window in active.iter().filter(|_| active.len() <= BANDS_MAX) {
                rect class={ "band fault" (window.hue) } x=(percent(self.x(window.begin))) y=(n(self.top))
                    width=(percent(self.width(window.begin, window.end))) height=(n(self.height)) {
                    title { (window.kind) " " (window.label) ", " (text::period(window.begin, window.end)) }
                }
            }
        }
    }

    /// Draws labelled lines at round times.
    pub(super) fn times(&self) -> Html {
        self.ticks(tick_label)
    }

    /// Draws lines at round places. `label` gets each place, and the step between them.
    pub(super) fn ticks(&self, label: impl Fn(u64, u64) -> String) -> Html {
        let step = round_step(self.end.saturating_sub(self.begin), 8);
        let ticks = (self.begin.div_ceil(step)..=self.end / step).map(|k| k * step);
        html! {
            g class="grid times" aria-hidden="true" {
                @for tick in ticks {
                    line x1=(percent(self.x(tick))) x2=(percent(self.x(tick))) y1=(n(self.top))
                        y2=(n(self.bottom())) {}
                    text x=(percent(self.x(tick))) y=(n(self.bottom() + 15.0)) text-anchor="middle" {
                        (label(tick, step))
                    }
                }
            }
        }
    }
}

/// The height and the label of a horizontal line.
pub(super) type Level = (f64, String);

/// Draws labelled horizontal lines.
pub(super) fn grid(levels: &[Level]) -> Html {
    html! {
        @if !levels.is_empty() {
            g.grid aria-hidden="true" {
                @for (y, label) in levels {
                    line x1="0" x2="100%" y1=(n(*y)) y2=(n(*y)) {}
                    text dx="-6" y=(n(y + 3.5)) text-anchor="end" { (label) }
                }
            }
        }
    }
}

/// Draws the name of a lane to the left of it.
pub(super) fn lane(y: f64, name: &str) -> Html {
    html! { text.lane dx="-8" y=(n(y)) text-anchor="end" { (text::cut(&text::visible(name), 16)) } }
}

/// Draws a title above a panel.
pub(super) fn heading(frame: &Frame, title: &str) -> Html {
    html! { text.heading y=(n(frame.top - 6.0)) { (title) } }
}

/// Wraps paths whose horizontal coordinates run from 0 to 100.
pub(super) fn stretched(frame: &Frame, paths: &Html) -> Html {
    let height = n(frame.bottom());
    html! {
        svg viewBox={ "0 0 100 " (height) } width="100%" height=(height) preserveAspectRatio="none" {
            (paths)
        }
    }
}

/// Wraps the content of a plot in an SVG element, which ends below its `last` frame.
pub(super) fn plot(last: &Frame, title: &str, body: &Html) -> Html {
    html! { svg.plot height=(n(last.bottom() + BOTTOM)) role="img" aria-label=(title) { (body) } }
}

/// Formats a coordinate with at most two decimals.
pub(crate) fn n(value: f64) -> String {
    let text = format!("{value:.2}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// Returns the path of a vertical line.
pub(super) fn bar(x: f64, from: f64, to: f64) -> String {
    format!("M{} {}V{}", n(x), n(from), n(to))
}

/// Formats a horizontal position.
pub(super) fn percent(value: f64) -> String {
    n(value) + "%"
}

/// Returns the smallest step of the form 1, 2 or 5 times a power of ten that fits into `span` at
/// most `most` times.
fn round_step(span: u64, most: u64) -> u64 {
    let mut steps = (0..=18).flat_map(|power| [1, 2, 5].map(|factor| factor * 10u64.pow(power)));
    steps.find(|step: &u64| span / step <= most).unwrap_or(u64::MAX)
}

/// Formats a time with as many decimals as the step between labels requires.
fn tick_label(ns: u64, step: u64) -> String {
    let decimals = if step < 1_000 { 9 } else { 9_usize.saturating_sub(step.ilog10() as usize) };
    format!("{:.decimals$} s", ns as f64 / 1e9)
}

/// Draws the head of an arrow from the first point to the second.
pub(super) fn head((x1, y1): (f64, f64), (x2, y2): (f64, f64)) -> Html {
    let length = (x2 - x1).hypot(y2 - y1).max(1e-6);
    let (dx, dy) = ((x2 - x1) / length * HEAD, (y2 - y1) / length * HEAD);
    let (back_x, back_y) = (x2 - dx, y2 - dy);
    let (side_x, side_y) = (-dy * 0.42, dx * 0.42);
    html! {
        polygon points={ (n(x2)) "," (n(y2)) " " (n(back_x + side_x)) "," (n(back_y + side_y)) " " (n(back_x - side_x)) "," (n(back_y - side_y)) } {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn axis_steps_are_round_numbers() {
        assert_eq!([25_000_000_000, 8, 0].map(|it| round_step(it, 8)), [5_000_000_000, 1, 1]);
        assert_eq!(tick_label(1_500_000_000, 500_000_000), "1.5 s");
    }
}
