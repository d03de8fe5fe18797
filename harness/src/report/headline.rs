//! The top of the report: the verdict in one sentence, and the most important numbers.

use super::{Sources, ops, text};
use crate::checking::headline;
use crate::plan::nemesis::windows::{self, Window};
use maud::{Html, html};
use quorate_checkers::stats::{self, Counts};
use quorate_checkers::verdict::Valid;

/// Renders the top of the page.
pub(super) fn header(sources: &Sources<'_>, windows: &[Window]) -> Html {
    let (plan, verdict) = (sources.plan, sources.verdict);
    let class = text::verdict(verdict.valid);
    let word = class[..1].to_uppercase() + &class[1..];
    // The reason for the verdict, unless the anomalies of its checker explain it below.
    let source = verdict.checkers.values().find(|report| report.why == verdict.why);
    let is_explained =
        source.is_some_and(|by| by.valid == Valid::False && !by.anomalies.is_empty());
    let why = verdict.why.as_ref().filter(|_| !is_explained);
    html! {
        header class={ "top " (class) } {
            p.eyebrow {
                span.verdict { (word) }
                @if let Some(plan) = plan {
                    span { (text::label(&plan.target)) " · " (text::label(&plan.workload)) " · seed " (plan.seed.0) }
                }
                @for bug in plan.iter().flat_map(|plan| &plan.bugs) { span { "with the bug " (bug.name()) } }
            }
            @let summary = headline::sentence(verdict, plan);
            @if let Some(finding) = headline::finding(verdict) {
                h1 { (finding) }
                p.why { (summary) }
            } @else {
                h1 { (summary) }
            }
            @if let Some(missed) = plan.and_then(|plan| headline::missed_bugs(verdict, plan)) {
                p.why { (missed) }
            }
            @for note in why.into_iter().chain(&verdict.notes) {
                p.why { (text::cut(&text::visible(note), 600)) }
            }
            (counts(sources, windows))
        }
    }
}

/// Shows the number of operations by outcome, the duration, and the number of faults by kind.
fn counts(sources: &Sources<'_>, windows: &[Window]) -> Html {
    let (Counts { count, ok, fail, info }, _) = stats::count(sources.history);
    let faults = windows::by_kind(windows, sources.plan);
    let share = |n: u64| format!("{:.1} %", 100.0 * n as f64 / count.max(1) as f64);
    // A run begins at 0, but other histories may begin at any time.
    let first = sources.history.events().first().filter(|_| sources.plan.is_none());
    let duration = windows::end_of(sources.history) - first.map_or(0, |event| event.time().0);
    html! {
        dl.counts {
            div { dt { "operations" } dd { (text::thousands(count)) } }
            @for (outcome, n) in ops::OUTCOMES.into_iter().zip([ok, fail, info]) {
                div {
                    dt { i class={ "swatch " (outcome) } {} (outcome) }
                    dd { (text::thousands(n)) small { (share(n)) } }
                }
            }
            @if sources.history.has_times() {
                div { dt { "duration" } dd { (text::span(duration)) } }
            }
            @if faults.is_empty() && sources.knows_faults(windows) {
                div { dt { "faults" } dd { "none" } }
            }
            @for (kind, n) in &faults {
                div { dt { i class={ "swatch fault" (windows::hue(kind)) } {} (text::label(kind)) } dd { (n) } }
            }
        }
    }
}
