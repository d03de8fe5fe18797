//! Renders each anomaly as a card: its name and definition, the explanation, the operations and
//! faults at that time, and the checker's evidence.

use super::saga::Sagas;
use super::{
    Sources, cycle, evidence, feeds, lamport, log_lines, network, offsets, ops, orders, parts,
    picture, text,
};
use crate::checking::{headline, statements};
use crate::plan::nemesis::windows::Window;
use crate::run::results::file::VERDICT;
use maud::{Html, html};
use quorate_checkers::history::{EventView, History, OpView};
use quorate_checkers::invariants::feed::Feed;
use quorate_checkers::verdict::{Anomaly, Verdict};
use std::collections::BTreeSet;

/// The number of anomalies of each type that are visible at once.
const OPEN_MAX: usize = 3;
/// The number of further anomalies of each type in a collapsed section; `verdict.json` has all.
const FOLDED_MAX: usize = 17;
/// The maximum number of cards with diagrams of messages.
const DIAGRAMS_MAX: usize = 4;
/// The maximum duration in nanoseconds of an anomaly whose messages are visible at once.
const BRIEF_MAX: u64 = 1_000_000_000;
/// The maximum number of operations in a card's table.
pub(super) const LISTED_MAX: usize = 60;

/// Renders all cards; returns nothing if there are no anomalies.
pub(super) fn section(
    sources: &Sources<'_>,
    windows: &[Window],
    sagas: Option<&Sagas<'_>>,
    feeds: &[Feed<'_>],
) -> Html {
    let anomalies = &sources.verdict.anomalies;
    let numbered: Vec<(usize, &Anomaly)> = anomalies.iter().enumerate().collect();
    html! {
        @if !anomalies.is_empty() {
            section id="anomalies" aria-labelledby="anomalies-title" {
                h2 id="anomalies-title" {
                    "What went wrong"
                    span.of { (headline::count_more(sources.verdict, &[], "violation").unwrap_or_default()) }
                }
                @for kind in numbered.chunk_by(|(_, a), (_, b)| a.kind == b.kind) {
                    @let (open, more) = kind.split_at(kind.len().min(OPEN_MAX));
                    @for (at, anomaly) in open {
                        // This scans all operations, so only visible cards have it.
                        @let path = offsets::path(sources.history, anomaly, windows)
                            .or_else(|| feeds::path(sources.history, feeds, anomaly, windows));
                        (card(sources, windows, sagas, (*at, anomaly), &path.unwrap_or_default()))
                    }
                    @if let Some((_, first)) = more.first() {
                        details.more {
                            summary { (text::thousands(more.len() as u64)) " more of " (text::label(&first.kind)) }
                            @for (at, anomaly) in more.iter().take(FOLDED_MAX) {
                                (card(sources, windows, sagas, (*at, anomaly), &html! {}))
                            }
                            @if let Some(rest @ 1..) = more.len().checked_sub(FOLDED_MAX) {
                                p.quiet { "and " (text::thousands(rest as u64)) " more in " a href=(VERDICT) { (VERDICT) } }
                            }
                        }
                    }
                }
                @if let Some(others) = headline::count_more(sources.verdict, &Vec::from_iter(anomalies), "further violation") {
                    p.quiet { "Counted, but not explained: " (others) "." }
                }
            }
        }
    }
}

/// Returns the anomalies that have a card.
pub(super) fn with_cards(verdict: &Verdict) -> impl Iterator<Item = &Anomaly> {
    let kinds = verdict.anomalies.chunk_by(|a, b| a.kind == b.kind);
    kinds.flat_map(|kind| kind.iter().take(OPEN_MAX + FOLDED_MAX))
}

fn card(
    sources: &Sources<'_>,
    windows: &[Window],
    sagas: Option<&Sagas<'_>>,
    (at, anomaly): (usize, &Anomaly),
    path: &Html,
) -> Html {
    let order = anomaly.evidence.order.as_ref().map(|saga| saga.order.as_str());
    let (shown, marks) = ops::around(sources.history, &anomaly.ops);
    let extent = ops::extent(&shown, &marks);
    // Over a longer time, most messages are unrelated. The events of an order include its messages.
    let is_brief = extent.1 - extent.0 <= BRIEF_MAX;
    let blamed = anomaly.evidence.operation.as_ref().map(|operation| operation.index);
    let drawn = evidence::neighbours(sources.history, anomaly, &shown);
    let points = evidence::points(sources.history, anomaly);
    let sql = statements::of(sources.plan, sources.history, anomaly);
    html! {
        article.card id={ "anomaly-" (at + 1) } aria-labelledby={ "anomaly-" (at + 1) "-title" } {
            h3 id={ "anomaly-" (at + 1) "-title" } {
                a.number href={ "#anomaly-" (at + 1) } aria-label={ "link to violation " (at + 1) } {
                    (at + 1)
                }
                (text::label(&anomaly.kind))
                span.by { "detected by " (text::label(&anomaly.checker)) }
                @if anomaly.evidence.doubted { span.by { "in doubt" } }
            }
            @if let Some(meaning) = quorate_checkers::meaning(&anomaly.checker, &anomaly.kind) {
                p.definition { (text::sentence(meaning)) }
            }
            // The picture of a cycle is easier to understand than its description.
            (cycle::view(sources.history, anomaly))
            p.happened { (text::visible(&anomaly.explanation)) }
            (circumstances(sources, &shown, &marks, windows))
            (orders::place(sagas, order))
            @if !drawn.is_empty() {
                figure {
                    (picture::picture(sources.history, &drawn, blamed, &marks, windows, &points))
                    @if drawn.len() > picture::OPS_MAX {
                        figcaption.quiet {
                            "The first " (picture::OPS_MAX) " of " (drawn.len()) " operations."
                        }
                    }
                }
            }
            (evidence::order(sources.history, anomaly))
            @if !sql.is_empty() {
                h4 { "As SQL" }
                pre.sql tabindex="0" { (sql.join("\n")) }
            }
            (path)
            @if at < DIAGRAMS_MAX {
                (lamport::around(sources, windows, &drawn, extent, is_brief && order.is_none()))
                (network::around(sources, extent))
                (log_lines::around(sources.log_lines, extent))
            }
            (evidence::whole(anomaly))
            (listing(sources.history, &shown))
        }
    }
}

/// Returns the time spans of the first anomalies, including the time shortly before them.
pub(super) fn spans(history: &History, verdict: &Verdict) -> Vec<(u64, u64)> {
    let span = |anomaly: &Anomaly| {
        let (shown, marks) = ops::around(history, &anomaly.ops);
        let (begin, end) = ops::extent(&shown, &marks);
        (begin.saturating_sub(network::BEFORE), end)
    };
    verdict.anomalies.iter().take(DIAGRAMS_MAX).map(span).collect()
}

/// Shows when an anomaly happened, on which keys and nodes, and under which faults.
fn circumstances(
    sources: &Sources<'_>,
    shown: &[OpView<'_>],
    marks: &[EventView<'_>],
    windows: &[Window],
) -> Html {
    let times = shown.iter().flat_map(|op| [Some(op.invoke), op.complete]).flatten();
    let times = times.chain(marks.iter().copied()).map(|event| event.time().0);
    let (Some(begin), Some(end)) = (times.clone().min(), times.max()) else { return html! {} };
    let keys = distinct(shown.iter().filter_map(|op| op.key().map(text::plain)));
    let nodes = distinct(shown.iter().filter_map(|op| op.invoke.node().map(ToString::to_string)));
    let faults = parts::active(sources.history, windows, begin, end);
    html! {
        dl.circumstances {
            div { dt { "when" } dd { (ops::period(sources.history, begin, end)) } }
            @if !keys.is_empty() { div { dt { "key" } dd { (keys) } } }
            @if !nodes.is_empty() { div { dt { "nodes" } dd { (nodes) } } }
            @if sources.knows_faults(windows) || !faults.is_empty() {
                div {
                    dt { "faults" }
                    dd {
                        @if faults.is_empty() { "none" }
                        @for fault in &faults { span.fault { (fault) } }
                    }
                }
            }
        }
    }
}

fn distinct(names: impl Iterator<Item = String>) -> String {
    let mut names = names.collect::<BTreeSet<String>>().into_iter();
    let list = text::join(names.by_ref().take(8).map(|name| text::label(&name)), ", ");
    let more = names.len();
    if more > 0 { format!("{list} and {more} more") } else { list }
}

fn listing(history: &History, shown: &[OpView<'_>]) -> Html {
    let columns = ["index", "client", "operation", "key", "node", "outcome", "from", "took"];
    let rows = html! { @for op in shown.iter().take(LISTED_MAX) { (row(history, op)) } };
    html! {
        @if !shown.is_empty() {
            details.operations {
                summary { "Table of operations" }
                div.scroll { (parts::table(&columns, &rows)) }
                @if shown.len() > LISTED_MAX {
                    p.quiet { "The first " (LISTED_MAX) " of " (shown.len()) "." }
                }
            }
        }
    }
}

fn row(history: &History, op: &OpView<'_>) -> Html {
    let index = op.invoke.index;
    let took =
        ops::latency(op).filter(|_| history.has_times()).map_or_else(|| "—".into(), text::span);
    html! {
        tr {
            td { a href={ "#op=" (index) } { (index) } }
            td { (op.process()) }
            td.code { (ops::label(op)) }
            td.code { (op.key().map_or_default(|key| text::label(&text::plain(key)))) }
            td { (op.invoke.node().map_or_default(text::label)) }
            td { i class={ "swatch " (op.outcome.name()) } {} (op.outcome.name()) }
            td { (ops::moment(history, ops::start(op))) }
            td { (took) }
        }
    }
}
