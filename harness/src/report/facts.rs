//! The facts of a run: results of the checkers, statistics of the operations, the plan, and the
//! files.

use super::{Sources, ops, parts, text};
use crate::checking::headline;
use crate::checking::histogram::Histogram;
use crate::plan::Plan;
use crate::plan::duration;
use crate::run::results::file;
use crate::terminal::summary;
use maud::{Html, html};
use quorate_checkers::history::EventType;
use quorate_checkers::verdict::{CheckerReport, Valid};
use serde_json::Value as Json;
use std::collections::BTreeMap;

pub(super) fn section(sources: &Sources<'_>) -> Html {
    html! {
        section id="facts" aria-labelledby="facts-title" {
            h2 id="facts-title" { "Facts" }
            h3 { "Checkers" }
            (checkers(sources))
            (operations(sources))
            @if let Some(decided) = sources.plan {
                h3 { "Plan" }
                div.command {
                    code id="command" tabindex="0" { (text::visible(&decided.command)) }
                    button type="button" data-copy="command" hidden { "Copy" }
                }
                p.quiet { "Run this command to repeat the test" }
                @if decided.is_maelstrom() {
                    p.quiet { "A rerun has the same operations and faults, and the same latency and loss for the n-th message on each link. The order in which processes answer may differ." }
                }
                (plan(decided))
                h3 { "Files" }
                (files(sources))
            }
        }
    }
}

fn word(valid: Valid) -> Html {
    html! { span class={ "tag " (text::verdict(valid)) } { (text::verdict(valid)) } }
}

fn checkers(sources: &Sources<'_>) -> Html {
    html! {
        div.scroll {
            (parts::table(&["checker", "verdict", "decided by", "why", "details"], &html! {
                @for (name, report) in &sources.verdict.checkers {
                    tr {
                        th scope="row" { (text::label(name)) }
                        @if summary::is_overruled(sources.verdict, name) {
                            td { (summary::OVERRULED) }
                        } @else {
                            td { (word(report.valid)) }
                        }
                        td { (summary::algorithms(&report.figures)) }
                        @let why = text::visible(report.why.as_deref().unwrap_or_default());
                        td { (text::cut(&why, 240)) }
                        td.code { (details(report)) }
                    }
                }
            }))
        }
        @if !sources.verdict.models.is_empty() {
            p.models {
                "Models: "
                @for (name, valid) in &sources.verdict.models { span { (text::label(name)) " " (word(*valid)) } }
            }
        }
    }
}

/// Returns the numbers and texts in a checker's details; lists and maps are only in
/// `verdict.json`.
fn details(report: &CheckerReport) -> String {
    const MOST: usize = 200;
    let details = report.details.iter().filter_map(|(name, value)| match value {
        Json::Array(_) | Json::Object(_) | Json::Null => None,
        Json::String(text) => Some(format!("{name} {text}")),
        other => Some(format!("{name} {other}")),
    });
    text::cut(&text::visible(&details.collect::<Vec<_>>().join(", ")), MOST)
}

/// Shows for each kind of operation the number of each outcome, and the latency if successful.
fn operations(sources: &Sources<'_>) -> Html {
    let mut by_f: BTreeMap<&str, ([usize; 3], Histogram)> = BTreeMap::new();
    for op in sources.history.ops() {
        let (counts, spans) = by_f.entry(op.f().as_str()).or_default();
        counts[ops::outcome(op.counted_outcome())] += 1;
        let is_measured = op.counted_outcome() == EventType::Ok && sources.history.has_times();
        if let Some(span) = ops::latency(&op).filter(|_| is_measured) {
            spans.add(span);
        }
    }
    html! {
        @if !by_f.is_empty() {
            h3 { "Operations" }
            div.scroll {
                (parts::table(&["operation", "ok", "fail", "info", "median", "99 %", "longest"], &html! {
                    @for (f, (counts, spans)) in &by_f {
                        tr {
                            th scope="row" { (text::label(f)) }
                            @for n in counts { td { (text::thousands(*n as u64)) } }
                            @for span in spans.quantiles([0.5, 0.99, 1.0]) { td { (span.map_or("—".into(), text::span)) } }
                        }
                    }
                }))
            }
        }
    }
}

fn plan(plan: &Plan) -> Html {
    let rate = if plan.rate > 0.0 { format!("{}/s", plan.rate) } else { "unlimited".into() };
    let options = plan.target_options.iter().chain(&plan.workload_options);
    let options: Vec<String> = options.map(|(key, value)| format!("{key}={value}")).collect();
    let or_none = |list: Vec<String>| if list.is_empty() { "none".into() } else { list.join(", ") };
    let rows = [
        ("target", plan.target.clone()),
        ("workload", plan.workload.clone()),
        ("nodes", plan.nodes.to_string()),
        ("clients", plan.concurrency.to_string()),
        ("rate", rate),
        ("main phase", duration::format(plan.time_limit)),
        ("faults", or_none(plan.nemesis.clone())),
        ("fault interval", duration::format(plan.nemesis_interval)),
        ("built-in bugs", or_none(headline::bugs(plan))),
        ("options", or_none(options)),
        ("seed", plan.seed.0.to_string()),
        ("version", plan.version.clone()),
    ];
    html! {
        dl.plan {
            @for (name, value) in &rows {
                div { dt { (name) } dd { (text::cut(&text::visible(value), 400)) } }
            }
        }
    }
}

fn files(sources: &Sources<'_>) -> Html {
    html! {
        ul.files {
            li { a href=(file::HISTORY) { (file::HISTORY) } " every event, one per line" }
            li { a href=(file::VERDICT) { (file::VERDICT) } " results of the checkers" }
            li { a href=(file::PLAN) { (file::PLAN) } " all parameters of the run" }
            @if !sources.statuses.is_empty() {
                li { a href=(file::STATUS) { (file::STATUS) } " roles and terms over time" }
            }
            @if !sources.links.is_empty() {
                li { a href=(file::LINKS) { (file::LINKS) } " traffic on each link over time" }
            }
            @for log in sources.logs {
                li { a href={ "./" (text::url(log)) } { (text::visible(log)) } }
            }
        }
    }
}
