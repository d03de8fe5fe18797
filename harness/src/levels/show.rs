//! Shows the table of isolation levels and anomalies, as text and as a page.

use super::{Cell, Level, ScriptResult, StatementResult, StressResult, Table};
use crate::report::{document, parts};
use crate::text;
use maud::{Html, html};
use std::fmt::Write;

const STYLE: &str = include_str!("../../assets/compare.css");

/// Returns the result for one anomaly, short enough for a narrow column.
fn mark(cell: &Cell) -> &'static str {
    match cell.happened {
        0 => "-",
        some if some < cell.scripts.len() => "some",
        _ => "yes",
    }
}

/// Describes how the database prevented an anomaly.
fn prevented_by(cell: &Cell) -> &'static str {
    let steps = || cell.scripts.iter().flat_map(|script_result| &script_result.steps);
    if steps().any(|result| result.error.is_some()) {
        "refused"
    } else if steps().any(|result| result.waited) {
        "waited"
    } else {
        "older version"
    }
}

/// Returns the table as text, with an explanation of the columns.
pub fn text(table: &Table) -> String {
    let mut out = format!("{}: which anomalies each isolation level allows\n\n", table.database);
    let columns: &[Cell] = table.levels.first().map_or(&[], |level| &level.anomalies);
    let mut row = |name: &str, cells: &[Cell], text: fn(&Cell) -> &str| {
        let cell = |it: &Cell| format!(" {:>width$}", text(it), width = it.anomaly.len().max(4));
        let _ = writeln!(out, "{name:16}{}", cells.iter().map(cell).collect::<String>());
    };
    row("", columns, |cell| cell.anomaly.as_str());
    for level in &table.levels {
        row(&level.name, &level.anomalies, mark);
    }
    out.push('\n');
    for column in columns {
        let _ = writeln!(out, "{:9} {}", column.anomaly, column.name);
    }
    out.push_str("\nyes: happened  some: only in some interleavings  -: prevented\n");
    if table.levels.iter().any(|level| level.random.is_some()) {
        out.push_str("\nrandom transactions found\n");
        for level in &table.levels {
            let _ = writeln!(out, "{:16} {}", level.name, random(level));
        }
    }
    if let Some(broken) = strictest_violations(table) {
        let _ = writeln!(out, "\n{broken}");
    }
    out
}

/// Lists the anomalies of random transactions: `lost-update (12), G-single-item (3)`.
fn random(level: &Level) -> String {
    match &level.random {
        Some(StressResult::Unknown(why)) => format!("no result: {why}"),
        Some(StressResult::Found(found)) if !found.is_empty() => {
            text::join(found.iter().map(|(name, count)| format!("{name} ({count})")), ", ")
        }
        Some(StressResult::Found(_)) => "nothing".to_owned(),
        None => "no result: interrupted".to_owned(),
    }
}

/// Reports the anomalies at the strictest level, where the SQL standard forbids all of them.
fn strictest_violations(table: &Table) -> Option<String> {
    let strictest = table.levels.iter().find(|level| level.name == "serializable")?;
    let happened = strictest.anomalies.iter().filter(|cell| cell.happened > 0);
    let first = &happened.clone().next()?.anomaly;
    let names: Vec<String> = happened.map(|cell| cell.name.clone()).collect();
    let names = text::list(&names);
    Some(format!(
        "{} allows {names} at serializable.\nTo print the statements: --show {first}",
        table.database
    ))
}

/// Returns the statements and results of an anomaly's scripts at every level.
pub fn transcripts(table: &Table, anomaly: &str) -> String {
    let mut out = String::new();
    for level in &table.levels {
        let cell = level.anomalies.iter().find(|cell| cell.anomaly.eq_ignore_ascii_case(anomaly));
        let Some(cell) = cell else { continue };
        for script_result in &cell.scripts {
            let outcome = if script_result.happened { "it happened" } else { "it did not happen" };
            let _ = writeln!(out, "{}, {}: {outcome}", level.name, cell.name);
            let _ = writeln!(out, "{}", script_result.about);
            for result in &script_result.steps {
                let _ = writeln!(out, "  T{}  {}", result.transaction, text::visible(&result.sql));
                let description = describe(result);
                if !description.is_empty() {
                    let _ = writeln!(out, "      {}", text::visible(&description));
                }
            }
            out.push('\n');
        }
    }
    out
}

/// Describes the result of a statement.
fn describe(result: &StatementResult) -> String {
    let waited = result.waited.then(|| "waited for a lock".to_owned());
    let found = (!result.result.is_empty()).then(|| format!("found {}", result.result));
    let error = result.error.as_ref().map(|error| format!("refused: {error}"));
    text::join([waited, found, error].into_iter().flatten(), "; ")
}

/// Returns the table as a self-contained page, with all statements and results in collapsed
/// sections.
pub fn page(table: &Table) -> String {
    let title = format!("{}: isolation levels and anomalies", table.database);
    let columns: &[Cell] = table.levels.first().map_or(&[], |level| &level.anomalies);
    let body = html! {
        main {
            h1 { (text::visible(&title)) }
            @if let Some(violations) = strictest_violations(table) {
                p { strong { (text::visible(&violations)) } }
            }
            div.scroll {
                table {
                    thead {
                        tr {
                            th scope="col" { "level" }
                            @for column in columns {
                                th scope="col" title=(column.name) { (column.anomaly) }
                            }
                        }
                    }
                    tbody {
                        @for level in &table.levels {
                            tr {
                                th scope="row" { (level.name) }
                                @for cell in &level.anomalies { td { (verdict(cell)) } }
                            }
                        }
                    }
                }
            }
            @for level in &table.levels {
                h2 { (level.name) }
                @if level.random.is_some() { p { "Random transactions found " (random(level)) "." } }
                @for cell in &level.anomalies {
                    details {
                        summary { (cell.anomaly) ", " (cell.name) ": " (verdict(cell)) }
                        @for script_result in &cell.scripts { (transcript(script_result)) }
                    }
                }
            }
        }
    };
    let version = env!("CARGO_PKG_VERSION");
    document::render(&title, version, STYLE, None, &body)
}

fn verdict(cell: &Cell) -> Html {
    html! {
        @match mark(cell) {
            "-" => { (prevented_by(cell)) }
            "some" => { strong { "in some interleavings" } }
            _ => { strong { "happened" } }
        }
    }
}

fn transcript(script_result: &ScriptResult) -> Html {
    html! {
        p { (script_result.about) }
        (parts::table(&["transaction", "statement", "answer"], &html! {
            @for result in &script_result.steps {
                tr {
                    td { "T" (result.transaction) }
                    td { code { (text::visible(&result.sql)) } }
                    td { (text::visible(&describe(result))) }
                }
            }
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_level_without_random_transactions_has_no_result() {
        let level = |random| Level { name: String::new(), anomalies: Vec::new(), random };
        assert_eq!(random(&level(None)), "no result: interrupted");
        assert_eq!(random(&level(Some(StressResult::Found([].into())))), "nothing");
    }
}
