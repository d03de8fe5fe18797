//! Describes a simulated run as text, event by event: faults, changes of role, operations, and
//! the messages that matter.
//!
//! The events of clients and nemesis come from the history, all others from the simulator's
//! trace. Most messages repeat earlier ones (heartbeats, acknowledgements). So a message is shown
//! only if its link has not carried one of the same form since the sender or the receiver last
//! changed. This rule does not depend on the protocol, so it works for every target.

use crate::hunt::trial::{self, Trial};
use crate::plan::Plan;
use crate::plan::nemesis::windows::{self, FaultEvent};
use crate::text;
use anyhow::Result;
use quorate_checkers::history::{EventType, EventView, Process};
use quorate_targets::node::NodeId;
use quorate_targets::sim::Detail;
use quorate_targets::sim::trace::{Entry, EventKind};
use quorate_targets::words::readable;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

/// The maximum number of lines. If there are more, all messages are omitted, and then the
/// earliest lines.
pub const LINES_MAX: usize = 600;
/// The maximum length of a message's text.
const TEXT_MAX: usize = 160;

/// A line with its time.
struct Line {
    time: u64,
    /// The route, if the line shows a message.
    message: Option<Route>,
    text: String,
}

/// The route of a message. Equal messages at the same time are merged if they have the same
/// sender or the same receiver.
struct Route {
    from: Vec<NodeId>,
    to: Vec<NodeId>,
}

/// Simulates a plan and describes the run.
pub fn of_plan(plan: &Plan) -> Result<String> {
    let trial = trial::carry_out(plan, Detail::Payloads)?;
    let mut lines: Vec<Line> = from_trace(trial.trace.entries());
    lines.extend(from_history(&trial));
    lines.sort_by_key(|line| line.time);
    let mut lines = merge_messages(lines);
    let all = lines.len();
    if lines.len() > LINES_MAX {
        lines.retain(|line| line.message.is_none());
    }
    let cut = lines.len().saturating_sub(LINES_MAX);
    lines.drain(..cut);
    let mut out = headline(plan, &trial);
    if lines.len() < all {
        let _ = writeln!(out, "({} of {all} lines are omitted)\n", all - lines.len());
    }
    let kept = trial.trace.entries().next().filter(|_| trial.trace.dropped > 0);
    if kept.zip(lines.first()).is_some_and(|(entry, line)| line.time < entry.time.0) {
        out += "(the run is long, so its first part shows only clients and faults)\n\n";
    }
    for Line { time, text, message } in lines {
        let route = message.map_or_default(|Route { from, to }| {
            format!("  {} -> {}  ", text::join(from, " "), text::join(to, " "))
        });
        let _ = writeln!(out, "{:>11.3} ms  {route}{text}", time as f64 / 1e6);
    }
    if let Some(failure) = trial.failure() {
        let _ = writeln!(out, "\n{}", failure.why);
    }
    Ok(out)
}

/// Merges equal messages that have the same time.
fn merge_messages(lines: Vec<Line>) -> Vec<Line> {
    let mut merged: Vec<Line> = Vec::with_capacity(lines.len());
    for line in lines {
        let same =
            merged.iter_mut().rev().take_while(|other| other.time == line.time).find(|other| {
                let (Some(one), Some(two)) = (&other.message, &line.message) else { return false };
                other.text == line.text
                    && ((one.from == two.from && !one.to.contains(&two.to[0]))
                        || (one.to == two.to && !one.from.contains(&two.from[0])))
            });
        match (same.and_then(|other| other.message.as_mut()), &line.message) {
            (Some(route), Some(more)) if route.from == more.from => route.to.extend(&more.to),
            (Some(route), Some(more)) => route.from.extend(&more.from),
            _ => merged.push(line),
        }
    }
    merged
}

fn headline(plan: &Plan, trial: &Trial) -> String {
    let bugs: Vec<&str> = plan.bugs.iter().map(|bug| bug.name()).collect();
    let with = if bugs.is_empty() { String::new() } else { format!(" with {}", bugs.join(", ")) };
    let verdict = text::verdict(trial.verdict.valid).to_owned();
    let result = trial.failure().map_or(verdict, |failure| failure.anomaly_types.join(", "));
    format!(
        "{}{with}: {}, {}, {}, {}. Result: {result}.\n\n",
        plan.target,
        text::count_plain(usize::from(plan.nodes), "node"),
        text::count_plain(plan.concurrency, "client"),
        text::count_plain(trial.history.operations().len(), "operation"),
        text::count_plain(plan.schedule.len(), "fault action"),
    )
}

fn from_history(trial: &Trial) -> Vec<Line> {
    // An anomaly may refer to an operation by either of its events.
    let reported = trial.verdict.anomalies.first().into_iter().flat_map(|anomaly| &anomaly.ops);
    let position = |index| Some(trial.history.op_at(index)?.position);
    let reported: BTreeSet<usize> = reported.copied().filter_map(position).collect();
    let is_in_anomaly =
        |event: EventView<'_>| position(event.index).is_some_and(|at| reported.contains(&at));
    let line = |event: EventView<'_>| Line {
        time: event.time().0,
        message: None,
        text: describe_event(event, is_in_anomaly(event)),
    };
    // The event with the outcome of a fault repeats everything in the event that announced it.
    trial.history.events().iter().filter(|event| !announces_fault(*event)).map(line).collect()
}

/// Checks whether an event announces an action that begins or ends a fault.
pub(crate) fn announces_fault(event: EventView<'_>) -> bool {
    event.process() == Process::Nemesis
        && !matches!(windows::fault_event(event.f()), FaultEvent::Other)
        && windows::outcome(event).is_none()
}

/// Describes an event of the history.
fn describe_event(event: EventView<'_>, is_in_anomaly: bool) -> String {
    let mark = if is_in_anomaly { "   <--" } else { "" };
    let key = event.key().map_or_default(|key| format!(" {key}"));
    let error = event.error().map_or_default(|error| format!(" {error}"));
    let node = event.node().unwrap_or("?");
    let what = format!("{}{key} {}", event.f(), event.value());
    match (event.process(), event.kind()) {
        (Process::Nemesis, _) => {
            let outcome = windows::outcome(event).unwrap_or_default();
            let outcome = if outcome == "installed" { "" } else { outcome };
            let (value, is_cut) = (event.value(), event.f().as_str() == "start-partition");
            let value = if is_cut { windows::affected_nodes(value) } else { value.to_string() };
            format!("nemesis   {} {value} {outcome}{error}", event.f()).trim_end().to_owned()
        }
        (process, EventType::Invoke) => {
            format!("client {process:<2} sends to {node}: {what}{mark}")
        }
        (process, kind) => {
            format!("client {process:<2} receives from {node}: {kind} {what}{error}{mark}")
        }
    }
}

fn from_trace<'a>(entries: impl Iterator<Item = &'a Entry>) -> Vec<Line> {
    // The messages shown for each link since one of its ends last changed, without their digits.
    let mut shown: BTreeMap<(NodeId, NodeId), BTreeSet<String>> = BTreeMap::new();
    // The texts of the messages in transit, by number.
    let mut sent: BTreeMap<u64, String> = BTreeMap::new();
    let mut lines = Vec::new();
    for entry in entries {
        let Some(node) = entry.node else { continue };
        let text = entry.text.as_deref().map_or_default(readable);
        let event = match entry.kind {
            EventKind::Boot => {
                let records = text::count_plain(entry.number as usize, "record");
                format!("{node} starts; its disk has {records}")
            }
            EventKind::Crash => {
                let lost = text::count_plain(entry.number as usize, "write");
                let were = if entry.number == 1 { "was" } else { "were" };
                format!("{node} crashes; {lost} {were} not on its disk")
            }
            EventKind::Stop => format!("{node} stops on its own"),
            EventKind::Role => format!("{node} is {text} in term {}", entry.number),
            EventKind::Send => {
                sent.insert(entry.number, text);
                continue;
            }
            EventKind::Deliver | EventKind::Cut | EventKind::Lose => {
                let Some(peer) = entry.peer else { continue };
                let text = sent.get(&entry.number).filter(|_| text.is_empty()).unwrap_or(&text);
                let arrives = entry.kind == EventKind::Deliver;
                let (from, to) = if arrives { (peer, node) } else { (node, peer) };
                let form = format!("{arrives}{}", text.replace(|c: char| c.is_ascii_digit(), ""));
                if shown.entry((from, to)).or_default().insert(form) {
                    let fate = if arrives { "" } else { "  (lost)" };
                    let route = Route { from: vec![from], to: vec![to] };
                    let text = format!("{}{fate}", text::cut(text, TEXT_MAX));
                    lines.push(Line { time: entry.time.0, message: Some(route), text });
                }
                continue;
            }
            _ => continue,
        };
        shown.retain(|(from, to), _| *from != node && *to != node);
        lines.push(Line { time: entry.time.0, message: None, text: event });
    }
    lines
}
