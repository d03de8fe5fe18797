//! The interactive timeline: its section, its data, and the scripts that draw it.

use super::{Sources, columns, embed, ops, parts};
use crate::plan::nemesis::windows::{self, Window};
use maud::{Markup, html};
use serde::Serialize;

/// The maximum number of nemesis events passed to the scripts.
const MARKS_MAX: usize = 20_000;

/// The scripts, in order; they share one scope.
const SCRIPTS: [&str; 15] = [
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
];

/// The data for the scripts, without the operations.
#[derive(Serialize)]
struct Data<'a> {
    names: columns::Names,
    /// The time of the last event, in nanoseconds.
    end: u64,
    faults: &'a [Window],
    nemesis: Vec<columns::Mark>,
    /// The events of each anomaly.
    anomalies: Vec<Vec<u32>>,
}

/// Returns the script of the page.
pub(super) fn script() -> String {
    format!("(()=>{{'use strict';\n{}\n}})();", SCRIPTS.concat())
}

/// Renders the data blocks.
pub(super) fn data(sources: &Sources<'_>, windows: &[Window]) -> Markup {
    let Sources { history, verdict, plan, .. } = sources;
    // If the number of client threads is unknown, each process counts as one.
    let threads = plan.map_or(u64::MAX, |plan| plan.concurrency.max(1) as u64);
    let (names, bytes) = columns::encode(history, threads);
    let anomalies = verdict
        .anomalies
        .iter()
        .map(|anomaly| anomaly.ops.iter().map(|index| index.0).collect())
        .collect();
    let nemesis = columns::marks(history, MARKS_MAX);
    let data = Data { names, end: windows::end_of(history), faults: windows, nemesis, anomalies };
    html! {
        (embed::json("data", &data))
        (embed::bytes("columns", &bytes))
    }
}

/// Renders the section of the timeline, which the scripts fill.
pub(super) fn section(windows: &[Window], has_orders: bool) -> Markup {
    html! {
        section id="timeline" aria-labelledby="timeline-title" {
            h2 id="timeline-title" { "Timeline" span.of id="shown" aria-live="polite" {} }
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
                    @if has_orders { " " kbd { "o" } " search orders" }
                }
            }
            div.panel id="details" aria-live="polite" hidden {}
        }
    }
}
