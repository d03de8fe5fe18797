//! Shows a history page by page: `history.jsonl?index=1207`, or `history.jsonl?time=12.5s`.
//!
//! Indices and times only grow, so a binary search over the bytes of the file finds the first line
//! of a page. That takes about thirty short reads, however long the history is.

use super::{page as whole_page, problem};
use crate::plan::duration;
use crate::report::parts;
use crate::run::results;
use crate::text;
use anyhow::Result;
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Html, html};
use serde_json::Value as Json;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::Path;

/// The number of events on a page.
const PAGE: u64 = 200;
/// The maximum number of bytes to read for a page, or for a step of the search.
const READ_MAX: u64 = 64 << 20;
/// The maximum length of a cell, in characters.
const CELL_MAX: usize = 1_000;
/// The fields of an event that are shown after its index and its time.
const FIELDS: [&str; 8] = ["process", "type", "f", "key", "value", "node", "error", "outcome"];

/// Returns the events that begin at a position in the file or after it. The rest of a line that
/// began earlier is not valid JSON, so it is skipped.
fn events(mut file: &File, from: u64) -> io::Result<impl Iterator<Item = Json>> {
    file.seek(SeekFrom::Start(from))?;
    let lines = BufReader::new(file.take(READ_MAX)).split(b'\n').map_while(Result::ok);
    Ok(lines.filter_map(|line| serde_json::from_slice(&line).ok().filter(Json::is_object)))
}

/// Returns the position of the first event whose field has at least this value.
fn find(file: &File, field: &str, least: u64) -> io::Result<u64> {
    let (mut low, mut high) = (0, file.metadata()?.len());
    while low < high {
        let middle = low.midpoint(high);
        let found = events(file, middle)?.next().and_then(|event| event[field].as_u64());
        if found.is_some_and(|found| found < least) { low = middle + 1 } else { high = middle }
    }
    Ok(low)
}

/// Renders the page that a query names. `name` is the path in the results folder.
pub(super) fn page(path: &Path, name: &str, query: &str) -> Result<Response> {
    let (field, value) = query.split_once('=').unwrap_or_default();
    let least = match (field, text::from_url(value)) {
        ("index", index) => index.trim().parse().ok(),
        ("time", time) => duration::parse(&time).ok().map(|time| time.as_nanos() as u64),
        _ => None,
    };
    let Some(least) = least else {
        let what = "Name the index of an event, such as 1207, or a time, such as 12.5s or 3h.";
        return Ok(problem(StatusCode::BAD_REQUEST, what));
    };
    let file = results::open(path)?;
    let from = find(&file, field, least)?;
    let rows = events(&file, from)?.map(|event| (event["index"].as_u64(), row(&event)));
    let mut rows: Vec<_> = rows.take(PAGE as usize + 1).collect();
    let next = rows.drain(rows.len().min(PAGE as usize)..).find_map(|(index, _)| index);
    let first = rows.first().and_then(|(index, _)| *index).filter(|first| *first > 0);
    let columns = [&["index", "time"][..], &FIELDS[..]].concat();
    let body = html! {
        header.bar {
            h1 { "History" span.of { (text::visible(name)) } }
            nav { a href="report.html" { "Report" } a href="/" { "All runs" } }
        }
        nav.pages {
            a href="?index=0" { "First" }
            @if let Some(first) = first { a rel="prev" href={ "?index=" (first.saturating_sub(PAGE)) } { "Previous" } }
            @if let Some(next) = next { a rel="next" href={ "?index=" (next) } { "Next" } }
            form { input type="search" name="index" placeholder="go to an index: 1207" aria-label="Go to an index"; }
            form { input type="search" name="time" placeholder="go to a time: 12.5s, 3h" aria-label="Go to a time"; }
        }
        div.scroll { (parts::table(&columns, &html! { @for (_, row) in &rows { (row) } })) }
        @if rows.is_empty() { p.empty { "The history ends before that." } }
    };
    Ok(whole_page("History", None, &body))
}

fn row(event: &Json) -> Html {
    let cell = |field: &str| match event.get(field) {
        None => String::new(),
        Some(Json::String(text)) => text::visible(&text::cut(text, CELL_MAX)),
        Some(other) => text::visible(&text::cut(&other.to_string(), CELL_MAX)),
    };
    let time = event["time"].as_u64().map(text::precise_moment);
    html! {
        tr {
            th scope="row" { (cell("index")) }
            th { (time.unwrap_or_default()) }
            @for field in FIELDS { td { (cell(field)) } }
        }
    }
}
