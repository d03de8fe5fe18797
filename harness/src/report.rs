//! `report.html`: a single file that shows what happened in a run and explains the verdict.
//!
//! The report decides nothing: it draws the history, and the typed evidence of the checkers.
//!
//! The page is self-contained: styles and scripts are embedded, the content security policy
//! allows nothing else, and the page makes no network requests. Data from histories, nodes and
//! checkers is not trusted. Maud escapes text in markup, `embed` encodes embedded data, and
//! `text` makes invisible characters visible.
//!
//! Static pictures (anomalies, plots) are SVG rendered here. The interactive timeline is drawn by
//! the scripts in `assets/report` from `columns`: the operations as compressed columns, about a
//! tenth of the history's size. The same inputs always give the same bytes.
//!
//! The page has a few megabytes at most, however long the run was. The plots aggregate all
//! operations without copying them, and the timeline of a long run has only a `selection`.

mod anomalies;
mod arrows;
mod availability;
pub(crate) mod axis;
mod causes;
mod clocks;
mod columns;
mod compressed_axis;
mod cycle;
pub(crate) mod document;
pub mod dot;
pub(crate) mod embed;
mod evidence;
mod facts;
mod feeds;
mod folder;
pub mod goodput;
mod headline;
mod inactivity;
mod lamport;
mod latency;
mod log_lines;
mod network;
mod offsets;
mod ops;
mod orders;
pub(crate) mod parts;
mod picture;
mod plots;
mod rate;
mod saga;
mod selection;
mod statuses;
mod timeline;

pub use folder::{choose_messages, write};
pub use log_lines::LogLine;
pub use statuses::StatusLine;

use crate::plan::Plan;
use crate::plan::nemesis::windows;
use crate::run::link_traffic::LinkTraffic;
use crate::run::messages::Message;
use crate::text;
use crate::why::explanation::Explanation;
use maud::html;
use quorate_checkers::history::{EventType, History};
use quorate_checkers::invariants::feed;
use quorate_checkers::verdict::Verdict;
use std::borrow::Cow;

const STYLE: &str = concat!(
    include_str!("../assets/report/colours.css"),
    include_str!("../assets/report/report.css"),
    include_str!("../assets/report/goodput.css")
);

/// The data for a report.
#[derive(Clone, Copy, Debug)]
pub struct Sources<'a> {
    /// The plan of the run, or `None` for a history without a plan.
    pub plan: Option<&'a Plan>,
    /// The recorded history.
    pub history: &'a History,
    /// The verdict of the checkers.
    pub verdict: &'a Verdict,
    /// The status that the nodes reported, in order of time.
    pub statuses: &'a [StatusLine],
    /// The recorded messages between nodes, in the order of sending.
    pub messages: &'a [Message],
    /// The traffic on the links between nodes, if it was counted.
    pub links: &'a [LinkTraffic],
    /// The paths of the nodes' logs, relative to the run folder and separated by `/`.
    pub logs: &'a [String],
    /// The lines that the nodes logged around the anomalies, in order of time.
    pub log_lines: &'a [LogLine],
    /// The causes of the violation, if `quorate why` has looked for them.
    pub explanation: Option<&'a Explanation>,
}

impl Sources<'_> {
    /// Checks whether these are all faults. Other tools do not record when theirs took effect.
    fn knows_faults(&self, windows: &[windows::Window]) -> bool {
        self.plan.is_some() || windows.iter().any(|window| window.certain)
    }
}

/// Renders the page. Takes time linear in the history's length.
pub fn render(sources: &Sources<'_>) -> String {
    // Nearly every picture shows when faults were active.
    let windows = &windows::windows(sources.history);
    let sagas = saga::Sagas::of(sources);
    // Other histories are not grouped by key, which would take memory for each operation.
    let mut effective = sources.history.ops().filter(|op| op.outcome != EventType::Fail);
    let has_feeds = effective.all(|op| ["append", "poll", "view"].contains(&op.f().as_str()));
    let feeds = &has_feeds.then(|| feed::feeds(sources.history).ok()).flatten().unwrap_or_default();
    let (plots, ((data, omitted), facts)) = rayon::join(
        || plots::section(sources, windows, feeds),
        || (timeline::data(sources, windows), facts::section(sources)),
    );
    // The version of Quorate that made the run.
    let version = sources.plan.map_or(env!("CARGO_PKG_VERSION"), |plan| plan.version.as_str());
    let body = html! {
        a.skip href="#timeline" { "Skip to the timeline" }
        main {
            // First the verdict, then its evidence, then the whole run. A section that has nothing
            // to show renders nothing.
            (headline::header(sources, windows))
            (anomalies::section(sources, windows, sagas.as_ref(), feeds))
            (orders::section(sources, sagas.as_ref()))
            (lamport::section(sources, windows))
            (causes::section(sources, windows))
            (timeline::section(sources.history, omitted, windows, sagas.is_some()))
            @if sources.history.has_times() { (plots) }
            (facts)
        }
        (document::footer(version))
        // The data for the scripts comes last, so that a browser can show the verdict earlier.
        (data)
        @if let Some(sagas) = &sagas { (sagas.data(sources)) }
    };
    let sentence = crate::checking::headline::sentence(sources.verdict, sources.plan);
    let title = sources.plan.map(|plan| format!("{sentence} · {}", plan.workload));
    document::render(&title.unwrap_or(sentence), version, STYLE, Some(timeline::SCRIPT), &body)
}

/// Returns the report for a history without a plan. If it has no times, all axes count its events.
pub fn of_history(history: &History, verdict: &Verdict) -> String {
    let origin = history.events().first().map_or(0, |event| event.time().0);
    let (mut history, mut verdict) = (Cow::Borrowed(history), Cow::Borrowed(verdict));
    // Otherwise a history with Unix times would be a thin line at the end of each plot.
    let is_late = history.has_times() && origin > windows::end_of(&history) / 2;
    if is_late {
        history = Cow::Owned(history.with_times(|event| event.time.0.saturating_sub(origin)));
    }
    if !history.has_times() {
        history = Cow::Owned(history.with_times(|event| event.index.0.into()));
    } else if is_late {
        let note = "the times in pictures and tables count from the first event";
        verdict.to_mut().notes.push(format!("{note}, at {}", text::moment(origin)));
    }
    render(&Sources {
        plan: None,
        history: &history,
        verdict: &verdict,
        statuses: &[],
        messages: &[],
        links: &[],
        logs: &[],
        log_lines: &[],
        explanation: None,
    })
}
