//! Shows what the nodes logged around an anomaly, merged by time.
//!
//! Logs contain the time of day and histories the time since the run began, so `began.json`
//! records when that was. Log lines are stamped with the machine's clock, even if a fault skews
//! the clock that the node reads. A line without a time belongs to the one before.

use super::network::BEFORE;
use super::{parts, text};
use crate::run::results::{self, Began};
use anyhow::{Context, Result};
use chrono::DateTime;
use maud::{Html, html};
use std::io::{BufRead, BufReader, Read};
use std::path::Path;

/// The maximum number of bytes read from a log.
const BYTES_MAX: u64 = 256 << 20;
/// The maximum number of lines kept from a log.
const KEPT_MAX: usize = 4_000;
/// The maximum length of a line in characters.
const LINE_MAX: usize = 400;
/// The maximum number of lines shown around an anomaly; earlier ones are omitted.
const SHOWN_MAX: usize = 150;
/// How long after an anomaly lines are shown, in nanoseconds.
const AFTER: u64 = 100_000_000;

/// A line of a node's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogLine {
    /// The time since the run began, in nanoseconds.
    pub time: u64,
    /// The name of the node.
    pub node: String,
    /// The text of the line without its time.
    pub text: String,
}

/// Reads the lines of the logs within the time spans. Returns none if it is unknown when the run
/// began.
pub(super) fn read(folder: &Path, logs: &[String], spans: &[(u64, u64)]) -> Result<Vec<LogLine>> {
    let Some(began) = Began::read(folder)?.filter(|_| !spans.is_empty()) else {
        return Ok(Vec::new());
    };
    let wanted = |time: u64| {
        spans.iter().any(|(begin, end)| (*begin..=end.saturating_add(AFTER)).contains(&time))
    };
    let mut lines = Vec::new();
    for log in logs {
        let path = folder.join(log);
        let file =
            results::open(&path).with_context(|| format!("cannot open {}", path.display()))?;
        let node = log.split('/').nth(1).unwrap_or_default();
        lines.extend(parse(file.take(BYTES_MAX), node, &began, &wanted));
    }
    lines.sort_by_key(|line| line.time);
    Ok(lines)
}

/// Returns the wanted lines of one log.
fn parse(log: impl Read, node: &str, began: &Began, wanted: &impl Fn(u64) -> bool) -> Vec<LogLine> {
    let mut lines = Vec::new();
    let mut time = None;
    // After a read error, the lines read so far are enough.
    let mut input = BufReader::new(log).split(b'\n').map_while(Result::ok);
    while lines.len() < KEPT_MAX
        && let Some(bytes) = input.next()
    {
        let whole = String::from_utf8_lossy(&bytes);
        let mut line = whole.trim_end();
        if let Some((stamp, rest)) = line.trim_start().split_once(char::is_whitespace)
            && let Ok(at) = DateTime::parse_from_rfc3339(stamp)
        {
            time = began.since(at.to_utc());
            line = rest.trim_start();
        }
        if let Some(time) = time.filter(|time| wanted(*time))
            && !line.is_empty()
        {
            let text = text::cut(line, LINE_MAX);
            lines.push(LogLine { time, node: node.to_owned(), text });
        }
    }
    lines
}

/// Renders the lines around an anomaly; returns nothing if there are none.
pub(super) fn around(lines: &[LogLine], (begin, end): (u64, u64)) -> Html {
    let from = lines.partition_point(|line| line.time < begin.saturating_sub(BEFORE));
    let to = lines.partition_point(|line| line.time <= end.saturating_add(AFTER));
    let near = &lines[from..to.max(from)];
    let shown = &near[near.len().saturating_sub(SHOWN_MAX)..];
    html! {
        @if !shown.is_empty() {
            details {
                summary { "Node logs at that time (" (text::count(near.len(), "line")) ")" }
                div.scroll.logs tabindex="0" role="group" aria-label="the nodes' logs, merged by time" {
                    (parts::table(&["time", "node", "line"], &html! {
                        @for line in shown {
                            tr class={ @if (begin..=end).contains(&line.time) { "during" } } {
                                td { (text::precise_moment(line.time)) }
                                td { (text::label(&line.node)) }
                                td.code { (text::visible(&line.text)) }
                            }
                        }
                    }))
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_lines_get_the_time_of_the_run() {
        let began = Began { wall: "2026-01-01T00:00:10Z".parse().unwrap() };
        let log = "2026-01-01T00:00:09.5Z before\n2026-01-01T00:00:10.25Z  INFO a\n  and more\n\
                   2026-01-01T00:00:12Z late\n";
        let found = parse(log.as_bytes(), "n1", &began, &|time| time < 1_000_000_000);
        let read: Vec<(u64, &str)> = found.iter().map(|l| (l.time, l.text.as_str())).collect();
        assert_eq!(read, [(250_000_000, "INFO a"), (250_000_000, "  and more")]);
    }
}
