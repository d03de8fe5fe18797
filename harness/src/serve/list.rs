//! The page with the table of runs.

use super::runs::{self, Row};
use super::{State, blocking, page as whole_page};
use crate::run::results;
use crate::text;
use anyhow::Context;
use axum::response::Response;
use maud::{Html, html};
use quorate_checkers::verdict::Valid;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The columns: the heading, and whether sorting begins with the largest value.
const COLUMNS: [(&str, bool); 11] = [
    ("began", true),
    ("verdict", false),
    ("target", false),
    ("workload", false),
    ("anomalies", false),
    ("faults", false),
    ("bugs", false),
    ("seed", false),
    ("duration", true),
    ("operations", true),
    ("size", true),
];

pub(super) async fn page(state: State) -> Response {
    let page = move || {
        let rows = state.index.rows(state.root.path());
        let rows = rows.context("the results folder cannot be read")?;
        Ok(whole_page("Runs", Some("list.js"), &body(&rows)))
    };
    blocking(page).await
}

fn body(rows: &[Arc<Row>]) -> Html {
    // A shrunk run is in the folder of the original.
    let originals = rows.iter().filter(|row| !row.path.ends_with("/minimal"));
    let size = text::bytes(originals.map(|row| row.bytes).sum());
    html! {
        header.bar {
            h1 { "Runs" span.of id="shown" aria-live="polite" { (text::count(rows.len(), "run")) } }
            nav {
                @if rows.len() > 1 {
                    form id="compare" method="get" action="/compare" {
                        button type="submit" { "Compare selected" }
                    }
                }
                a href="/live" { "Live run" }
            }
        }
        @if rows.is_empty() {
            p.empty { "There are no runs yet. Start one with " code { "quorate run raft-kv" } "." }
        } @else {
            p.quiet id="size" { "The runs take " (size) "; " code { "quorate clean" } " deletes them by age, verdict or size." }
            (filter(rows))
            div.scroll {
                table id="runs" {
                    thead {
                        tr {
                            @for (at, (name, down)) in COLUMNS.iter().enumerate() {
                                th scope="col" aria-sort=[(at == 0).then_some("descending")] {
                                    button type="button" data-column=(at) data-down=[down.then_some("")] { (name) }
                                }
                            }
                            th scope="col" { "actions" }
                        }
                    }
                    tbody { @for row in rows { (line(row)) } }
                }
            }
            p.quiet { kbd { "/" } " to search. Click a heading to sort, the start time of a run to open its report, or the number of its operations to see them." }
        }
    }
}

/// Renders the filter. It is hidden until the scripts run.
fn filter(rows: &[Arc<Row>]) -> Html {
    let distinct = |field: fn(&Row) -> &str| -> BTreeSet<String> {
        rows.iter().map(|row| text::label(field(row))).collect()
    };
    let choices = [
        ("target", distinct(|row| &row.plan.target)),
        ("workload", distinct(|row| &row.plan.workload)),
        ("verdict", distinct(verdict)),
    ];
    html! {
        form id="filter" role="search" aria-label="Filter runs" hidden {
            label { "Search" input type="search" name="text" placeholder="search all columns" autocomplete="off"; }
            @for (name, values) in &choices {
                label { (name)
                    select name=(name) {
                        option value="" { "all" }
                        @for value in values { option { (value) } }
                    }
                }
            }
            button type="reset" { "Clear" }
        }
    }
}

fn verdict(row: &Row) -> &str {
    row.verdict.map_or("none yet", text::verdict)
}

fn line(row: &Row) -> Html {
    let url = text::url(&row.path);
    let began = moment(runs::start(&row.path));
    let joined = |names: &[String]| text::cut(&text::visible(&names.join(" ")), 120);
    let number = |n: Option<u64>| n.map_or_else(|| "–".to_owned(), text::thousands);
    let class = row.verdict.map_or("none", text::verdict);
    html! {
        tr id=(url) {
            th scope="row" data-key=(text::visible(runs::start(&row.path))) {
                @if row.report { a href={ "/runs/" (url) "/report.html" } { (began) } }
                @else { (began) }
                @if row.path.ends_with("/minimal") { span.note { "shrunk" } }
                @if row.broken { span.note title="plan.json cannot be read" { "broken" } }
                @if row.plan.conditions.is_some() { span.note title="in virtual time" { "simulated" } }
            }
            td data-key=(verdict(row)) {
                span class={ "tag " (class) } { (verdict(row)) }
                @if row.verdict == Some(Valid::True) && !row.plan.bugs.is_empty() {
                    span.note title="a built-in bug was enabled, but the checkers found nothing" { "bug missed" }
                }
            }
            td { (text::label(&row.plan.target)) }
            td { (text::label(&row.plan.workload)) }
            td { (joined(&row.anomalies)) }
            td { (joined(&row.plan.nemesis)) }
            td { (joined(&row.plan.bugs)) }
            td.number data-key=[row.plan.seed] { (row.plan.seed.map_or_else(|| "–".to_owned(), |seed| seed.to_string())) }
            td.number data-key=[row.duration] { (row.duration.map_or_else(|| "–".to_owned(), text::span)) }
            td.number data-key=[row.operations] { a href={ "/runs/" (url) "/history.jsonl?index=0" } title="page through the history" { (number(row.operations)) } }
            td.size data-key=(row.bytes) { (text::bytes(row.bytes)) }
            td.actions {
                input type="checkbox" form="compare" name="run" value=(row.path) aria-label={ "compare " (text::visible(&row.path)) };
                a href={ "/zip/" (url) } download aria-label={ "download " (text::visible(&row.path)) " as a zip" } { "zip" }
                form method="post" action={ "/check/" (url) } {
                    button type="submit" aria-label={ "check " (text::visible(&row.path)) " again" } { "check again" }
                }
            }
        }
    }
}

/// Formats the name of a run's folder, such as `20261122T131502.114Z`, as a date and time. Other
/// names do not change.
fn moment(start: &str) -> String {
    let parsed = chrono::NaiveDateTime::parse_from_str(start, results::START);
    parsed.map_or_else(|_| text::label(start), |at| at.format("%Y-%m-%d %H:%M:%S").to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folder_names_are_escaped() {
        let path = "<img src=x onerror=alert(1)>/\u{202e}\"x".to_owned();
        let plan = runs::PlanFields { target: path.clone(), ..Default::default() };
        let row = Row { path, plan, report: true, ..Row::default() };
        let page = body(&[Arc::new(row)]).into_string();
        assert!(!page.contains("<img") && !page.contains("\"x/report"));
        // The value of the checkbox must be the exact path, and it is not visible.
        assert_eq!(page.matches('\u{202e}').count(), 1);
        assert!(page.contains("%3Cimg%20src%3Dx"));
    }

    #[test]
    fn start_times_are_formatted() {
        assert_eq!(moment("20261122T131502.114Z"), "2026-11-22 13:15:02");
        assert_eq!(moment("mine"), "mine");
    }
}
