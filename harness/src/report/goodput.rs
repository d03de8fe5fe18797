//! Plots offered load and goodput over time. If the history counts the work of the nodes, the plot
//! also shows the requests that reached them, and those that they served in vain.

use super::axis::{self, Frame, n};
use super::parts::{fault_key, key};
use super::rate::{levels, round_up};
use crate::plan::nemesis::windows::{self, Window};
use maud::{Html, html};
use quorate_checkers::final_phase::nemesis_events;
use quorate_checkers::history::{EventView, History};
use quorate_checkers::metastable::{self, WORK};
use quorate_checkers::value::Value;

const SECOND: u64 = 1_000_000_000;
/// The maximum number of slices of time. Each is a whole number of seconds.
const SLICES_MAX: u64 = 120;

/// The CSS class and the name of each curve.
const CURVES: [(&str, &str); 4] = [
    ("area goodput", "goodput"),
    ("area wasted", "work for clients that have gone"),
    ("line arrived", "requests to the stores"),
    ("line offered", "offered load"),
];

/// The curves of a history.
#[derive(Debug)]
pub struct Curves {
    /// The length of a slice of time, in nanoseconds.
    step: u64,
    /// The counts of each slice, in the order of `CURVES`.
    slices: Vec<[u32; 4]>,
    has_work: bool,
    windows: Vec<Window>,
}

/// Returns the events that count the work of the nodes.
pub(crate) fn work(history: &History) -> impl Iterator<Item = EventView<'_>> {
    nemesis_events(history, WORK)
}

/// Returns one of the counts of such an event.
pub(crate) fn count(event: EventView<'_>, name: &str) -> u32 {
    let count = event.value().get(name).and_then(Value::as_int);
    count.and_then(|count| u32::try_from(count).ok()).unwrap_or(0)
}

impl Curves {
    /// Counts the operations and the work until the end of the load.
    pub(crate) fn of(history: &History) -> Curves {
        let end = metastable::time_under_load(history).end;
        let step = (end / SECOND).div_ceil(SLICES_MAX).max(1) * SECOND;
        let mut slices = vec![[0_u32; 4]; (end / step).max(1) as usize];
        let mut add = |time: u64, curve: usize, count: u32| {
            if let Some(slice) = slices.get_mut((time / step) as usize) {
                slice[curve] = slice[curve].saturating_add(count);
            }
        };
        for op in history.ops() {
            add(op.invoke.time().0, 3, 1);
            if let Some(end) = op.complete.filter(|_| metastable::is_answered(&op)) {
                add(end.time().0, 0, 1);
            }
        }
        for event in work(history) {
            // The event counts what happened before it.
            add(event.time().0.saturating_sub(1), 1, count(event, "wasted"));
            add(event.time().0.saturating_sub(1), 2, count(event, "arrived"));
        }
        let has_work = work(history).next().is_some();
        Curves { step, slices, has_work, windows: windows::windows(history) }
    }

    /// Returns the highest rate in the plot, per second.
    pub(crate) fn highest(&self) -> f64 {
        let heights = self.slices.iter().flat_map(|it| (0..4).map(move |at| self.height(it, at)));
        heights.fold(0.0, f64::max)
    }

    /// Returns the upper edge of a curve. The wasted work lies on top of the goodput.
    fn height(&self, slice: &[u32; 4], at: usize) -> f64 {
        let below = if at == 1 { slice[0] } else { 0 };
        (f64::from(slice[at]) + f64::from(below)) / (self.step / SECOND) as f64
    }

    /// Returns the time at which the curves end, in nanoseconds.
    pub(crate) fn end(&self) -> u64 {
        self.step * self.slices.len() as u64
    }

    /// Renders the plot with a caption. Its scale reaches at least the rate `highest`, and its time
    /// axis ends at `end`.
    pub(crate) fn figure(&self, caption: &str, highest: f64, end: u64) -> Html {
        let (frame, top) = (Frame { top: 8.0, height: 220.0, begin: 0, end }, round_up(highest));
        let y = |rate: f64| frame.bottom() - rate / top * frame.height;
        let path = |at: usize| {
            let steps = self.slices.iter().zip(1..).map(|(slice, number)| {
                format!("V{}H{}", n(y(self.height(slice, at))), n(frame.x(number * self.step)))
            });
            let (first, close) = match at {
                0 | 1 => (0.0, format!("V{}z", n(frame.bottom()))),
                _ => (self.height(&self.slices[0], at), String::new()),
            };
            format!("M0 {}{}{close}", n(y(first)), steps.collect::<String>())
        };
        // The goodput covers the lower part of the area of the wasted work.
        let shown: &[usize] = if self.has_work { &[1, 0, 2, 3] } else { &[0, 3] };
        let curves = html! {
            @for at in shown {
                path class=(CURVES[*at].0) d=(path(*at)) { title { (CURVES[*at].1) } }
            }
        };
        let levels = levels(&frame, top);
        let title = "Offered load and goodput over time";
        html! {
            figure.storm {
                figcaption {
                    span { (caption) }
                    (key(shown.iter().rev().map(|at| CURVES[*at])))
                    (fault_key(&self.windows))
                }
                (frame.plot(title, &self.windows, &levels, &axis::stretched(&frame, &curves)))
            }
        }
    }
}
