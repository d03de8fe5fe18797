//! The interactive timeline: its section, its data, and the scripts that draw it.

use super::{Sources, anomalies, columns, embed, ops, parts, rate, selection, text};
use crate::plan::nemesis::windows::{self, Window};
use maud::{Html, html};
use quorate_checkers::history::History;
use serde::Serialize;
use std::ops::Range;

/// The maximum number of operations: five minutes at the default rate, and 2 MB for registers.
const OPS_MAX: usize = 150_000;
/// This many operations are shown however large they are.
const OPS_MIN: usize = 256;
/// The maximum size of the data in the page, and that of its texts before compression.
const DATA_MAX: usize = 3_000_000;
const TEXTS_MAX: usize = 16_000_000;
/// The maximum number of faults; a schedule has no more.
const FAULTS_MAX: usize = 30_000;

/// The scripts, in order; they share one scope.
pub(super) const SCRIPT: &str = concat!(
    "(()=>{'use strict';\n",
    include_str!("../../assets/report/text.js"),
    include_str!("../../assets/report/data.js"),
    include_str!("../../assets/report/filter.js"),
    include_str!("../../assets/report/lanes.js"),
    include_str!("../../assets/report/draw.js"),
    include_str!("../../assets/report/timeline.js"),
    include_str!("../../assets/report/details.js"),
    include_str!("../../assets/report/keys.js"),
    include_str!("../../assets/report/walk.js"),
    include_str!("../../assets/report/steps.js"),
    include_str!("../../assets/report/graphs.js"),
    include_str!("../../assets/report/sequence.js"),
    include_str!("../../assets/report/orders.js"),
    include_str!("../../assets/report/print.js"),
    include_str!("../../assets/report/main.js"),
    "\n})();",
);

/// The data for the scripts, without the operations.
#[derive(Serialize)]
struct Data<'a> {
    names: columns::Names,
    /// The time of the last event, in nanoseconds.
    end: u64,
    /// Whether times were measured. Otherwise, they are the indices of events.
    timed: bool,
    faults: &'a [Window],
    /// The index and the time of the nemesis events that belong to anomalies.
    nemesis: Vec<(u32, u64)>,
    /// The events of each anomaly, without those of omitted operations.
    anomalies: Vec<Vec<u32>>,
    omitted: Vec<Omitted>,
    /// If operations are omitted, the number of each outcome in equal slices of the whole run.
    rate: &'a [[u32; 3]],
}

/// Consecutive operations that are not in the page.
#[derive(Serialize)]
struct Omitted {
    count: usize,
    /// The index of the first one.
    index: u32,
    /// The number of operations in the page that began earlier.
    row: usize,
    /// When the first one began, and when the next operation in the page began.
    begin: u64,
    end: u64,
}

/// Renders the data blocks. Also returns the number of operations that they omit.
pub(super) fn data(sources: &Sources<'_>, windows: &[Window]) -> (Html, usize) {
    let Sources { history, verdict, plan, .. } = sources;
    // If the number of client threads is unknown, each process counts as one.
    let threads = plan.map_or(u64::MAX, |plan| plan.concurrency.max(1) as u64);
    let (count, end) = (history.ops().len(), windows::end_of(history));
    let (mut budget, mut rate) = (count.min(OPS_MAX), Vec::new());
    loop {
        let ranges = selection::select(history, verdict, windows, budget);
        let selected = ranges.iter().cloned().flatten().map(|position| history.op(position));
        let most = if budget > OPS_MIN { TEXTS_MAX } else { usize::MAX };
        if let Some((names, bytes)) = columns::encode(selected, threads, most) {
            let missing = count - names.count;
            if missing > 0 && rate.is_empty() {
                rate = rate::count(history, end);
            }
            let (anomalies, nemesis) = events(sources, &ranges);
            let (faults, omitted) =
                (&windows[..windows.len().min(FAULTS_MAX)], omitted(history, &ranges));
            let timed = history.has_times();
            let data = Data { names, end, timed, faults, nemesis, anomalies, omitted, rate: &rate };
            let blocks = html! { (embed::json("data", &data)) (embed::bytes("columns", &bytes)) };
            if blocks.clone().into_string().len() <= DATA_MAX || budget <= OPS_MIN {
                return (blocks, missing);
            }
        }
        budget /= 2;
    }
}

/// Returns the events of each anomaly that are in the page, and those of the nemesis among them.
fn events(sources: &Sources<'_>, ranges: &[Range<usize>]) -> (Vec<Vec<u32>>, Vec<(u32, u64)>) {
    let is_selected = |position: usize| {
        let at = ranges.partition_point(|range| range.end <= position);
        ranges.get(at).is_some_and(|range| range.contains(&position))
    };
    let (mut anomalies, mut nemesis) = (Vec::new(), Vec::new());
    for anomaly in &sources.verdict.anomalies {
        let (_, marks) = ops::around(sources.history, &anomaly.ops);
        let marks = marks.iter().take(anomalies::LISTED_MAX);
        nemesis.extend(marks.map(|event| (event.index.0, event.time().0)));
        let events = anomaly.ops.iter().filter(|index| {
            sources.history.op_at(**index).is_none_or(|op| is_selected(op.position))
        });
        anomalies.push(events.map(|index| index.0).collect());
    }
    (anomalies, nemesis)
}

/// Describes the operations between the ranges. Both ends of a run are always selected.
fn omitted(history: &History, ranges: &[Range<usize>]) -> Vec<Omitted> {
    let mut row = 0;
    let between = ranges.iter().zip(ranges.iter().skip(1)).map(|(before, after)| {
        let (first, next) = (history.op(before.end), history.op(after.start));
        row += before.len();
        let (begin, end) = (ops::start(&first), ops::start(&next));
        Omitted { count: after.start - before.end, index: first.invoke.index.0, row, begin, end }
    });
    between.collect()
}

/// Renders the section of the timeline, which the scripts fill. It lacks `omitted` operations.
pub(super) fn section(
    history: &History,
    omitted: usize,
    windows: &[Window],
    has_orders: bool,
) -> Html {
    let all = history.ops().len();
    html! {
        section id="timeline" aria-labelledby="timeline-title" {
            h2 id="timeline-title" { "Timeline" span.of id="shown" aria-live="polite" {} }
            @if omitted > 0 {
                p.quiet id="omitted" {
                    "To keep this page small, the timeline and its search have only "
                    (text::thousands((all - omitted) as u64)) " of " (text::count(all, "operation"))
                    ": those around violations, around some faults, and at both ends of the run. "
                    "Between them, it shows the rate. The plots cover all operations. "
                    code { "quorate serve" } " pages through the history of a run, and "
                    code { "quorate show --around INDEX" } " prints any part of it."
                }
            }
            @if windows.len() > FAULTS_MAX {
                p.quiet { "The timeline has only the first " (text::count(FAULTS_MAX, "fault")) "." }
            }
            noscript { p.quiet { "The timeline requires JavaScript; everything else works without it." } }
            form.filter id="filter" role="search" aria-label="Filter operations" hidden {
                label { "Search" input type="search" name="text" placeholder="value, key, error, index" autocomplete="off"; }
                label { "Key" input name="key" list="keys" autocomplete="off" size="10"; }
                datalist id="keys" {}
                label { "Client" input name="process" inputmode="numeric" autocomplete="off" size="5"; }
                label { "Operation" select name="f" { option value="" { "all" } } }
                label { "Node" select name="node" { option value="" { "all" } } }
                div.outcomes role="group" aria-label="Outcome" {
                    @for outcome in ops::OUTCOMES {
                        label.toggle { input type="checkbox" name=(outcome) checked; i class={ "swatch " (outcome) } {} (outcome) }
                    }
                }
                button type="reset" { "Clear" }
            }
            div.canvas id="stage" hidden {
                canvas id="overview" height="34" aria-hidden="true" {}
                canvas id="chart" tabindex="0" role="application" aria-label="Operations over time, one lane per client. Arrow keys pan, plus and minus zoom, 0 shows all, brackets select the previous and the next operation." aria-describedby="help" {}
                div id="tip" role="status" hidden {}
            }
            div.below {
                (parts::fault_key(windows))
                p.quiet id="help" hidden {
                    kbd { "n" } " next violation " kbd { "f" } " next fault " kbd { "/" } " search "
                    kbd { "+" } kbd { "−" } kbd { "0" } " zoom " kbd { "←" } kbd { "→" } " pan "
                    kbd { "[" } kbd { "]" } " previous, next operation; scroll to zoom, drag to pan"
                    @if omitted > 0 { " " kbd { "p" } " next period with operations" }
                    @if has_orders { " " kbd { "o" } " search orders" }
                }
            }
            div.panel id="details" aria-live="polite" hidden {}
        }
    }
}
