//! Collects the sources of a report from the folder of a run.

use super::anomalies::spans;
use super::{Sources, log_lines, render, saga};
use crate::plan::Plan;
use crate::run::messages::{self, Message, WRITTEN_MAX};
use crate::run::results::{self, file};
use crate::world::cluster::logs;
use anyhow::Result;
use quorate_checkers::history::History;
use quorate_checkers::verdict::Verdict;
use std::path::Path;

/// Writes `report.html` into a run's folder.
pub fn write(folder: &Path, plan: &Plan, history: &History, verdict: &Verdict) -> Result<()> {
    let statuses = results::read_lines(&folder.join(file::STATUS), "a status")?;
    let logs = node_logs(folder);
    let messages = results::read_lines(&folder.join(file::MESSAGES), "a message")?;
    let links = results::read_lines(&folder.join(file::LINKS), "a link")?;
    let log_lines = log_lines::read(folder, &logs, &spans(history, verdict))?;
    // The file only saves time, so one of another version is ignored.
    let explanation = results::read(&folder.join(file::WHY)).ok();
    let explanation = explanation.and_then(|text| serde_json::from_str(&text).ok());
    let page = render(&Sources {
        plan: Some(plan),
        history,
        verdict,
        statuses: &statuses,
        messages: &messages,
        links: &links,
        logs: &logs,
        log_lines: &log_lines,
        explanation: explanation.as_ref(),
    });
    results::write_text(&folder.join(file::REPORT), &page)
}

/// Returns the messages worth storing, at most [`WRITTEN_MAX`]: first those around the anomalies,
/// then those about orders (if the history has any), then the newest.
pub fn choose_messages(all: Vec<Message>, history: &History, verdict: &Verdict) -> Vec<Message> {
    let spans = spans(history, verdict);
    let is_near = |message: &Message| {
        spans.iter().any(|(begin, end)| message.sent <= *end && message.end() >= *begin)
    };
    let orders = saga::ids(history);
    messages::choose(all, WRITTEN_MAX, |message| {
        if is_near(message) { 0 } else { 1 + saga::rank(message, &orders) }
    })
}

/// Returns the paths of the logs in `nodes/`, by node and name, or none if the folder does not
/// exist.
fn node_logs(folder: &Path) -> Vec<String> {
    let mut paths: Vec<_> = logs::of_run(folder).collect();
    paths.sort();
    let relative = paths.iter().filter_map(|path| path.strip_prefix(folder).ok());
    let of_nodes = relative.filter(|path| path.starts_with(file::NODES));
    of_nodes.filter_map(Path::to_str).map(str::to_owned).collect()
}
