//! Lists and describes the events of a run that may have caused its violation.

use super::explanation::{Cause, CauseKind};
use crate::hunt::events::announces_fault;
use crate::hunt::trial::Trial;
use crate::plan::nemesis::windows::{self, Window};
use crate::run::messages::{Fate, Message};
use crate::{text, world};
use quorate_checkers::history::{EventView, History, OpView};
use quorate_targets::sim::RoleChange;
use quorate_targets::sim::trace::{Entry, EventKind};
use quorate_targets::words::readable;

/// The maximum length of the content of a message or an operation, in characters.
const CONTENT_MAX: usize = 100;

/// Returns the events until a time, in order of time. The trial must have recorded its messages.
pub(super) fn until(trial: &Trial, end: u64) -> Vec<Cause> {
    let announced = announcements(&trial.history);
    let windows = windows::windows(&trial.history);
    let mut events: Vec<Cause> =
        windows.iter().flat_map(|it| fault(trial, it, &announced, end)).collect();
    events.extend(trial.role_changes.iter().map(role));
    events.extend(trial.history.ops().map(operation));
    events.extend(trial.messages.iter().flat_map(message));
    events.extend(trial.trace.entries().filter_map(step));
    events.retain(|event| event.at_ns <= end);
    events.sort_by_key(|event| event.at_ns);
    events
}

/// Returns the events after `begin` and until `end`.
pub(super) fn between(events: &[Cause], begin: u64, end: u64) -> &[Cause] {
    let after = |time| events.partition_point(|event| event.at_ns <= time);
    &events[after(begin)..after(end)]
}

/// Returns the events that announce fault actions. They have the order of the schedule.
pub(super) fn announcements(history: &History) -> Vec<EventView<'_>> {
    history.nemesis().filter(|event| announces_fault(*event)).collect()
}

fn fault(trial: &Trial, window: &Window, announced: &[EventView<'_>], end: u64) -> [Cause; 2] {
    let action = announced.partition_point(|event| event.index.0 < window.event);
    let name = format!("{} fault ({})", window.kind, window.label);
    let installed = window.outcome(&trial.history).map_or(window.begin, |event| event.time().0);
    let mut text = name.clone();
    if window.end < end {
        text = format!("{text} for {}", text::span(window.end.saturating_sub(installed)));
    }
    if installed > window.begin {
        text =
            format!("{text}, after waiting {} for a leader", text::span(installed - window.begin));
    }
    let changes = trial.role_changes.iter().take_while(|change| change.time.0 < installed);
    let statuses = changes.map(|change| (change.node, change.status.clone())).collect();
    if let Some((leader, _)) = world::leader(&statuses) {
        text = format!("{text}; the latest leader is {leader}");
    }
    // A simulation that stops ends all windows, but heals nothing.
    let healed = if window.end < end { window.end } else { u64::MAX };
    [
        Cause { at_ns: window.begin, kind: CauseKind::Fault { action }, text },
        Cause { at_ns: healed, kind: CauseKind::Healing, text: format!("end of the {name}") },
    ]
}

fn role(RoleChange { time, node, status }: &RoleChange) -> Cause {
    let term = if status.term == 0 { String::new() } else { format!(" in term {}", status.term) };
    let text = format!("{node} becomes {}{term}", status.role);
    Cause { at_ns: time.0, kind: CauseKind::Role, text }
}

/// Describes the steps of nodes that no message has caused. They draw random numbers too.
fn step(entry: &Entry) -> Option<Cause> {
    let node = entry.node?;
    let content = || text::cut(&readable(entry.text.as_deref().unwrap_or_default()), CONTENT_MAX);
    let (kind, text) = match entry.kind {
        EventKind::Boot => (CauseKind::Start, format!("{node} starts, and sets its timers")),
        EventKind::Timer => (CauseKind::Step, format!("a timer of {node} expires ({})", content())),
        EventKind::Request => {
            (CauseKind::Step, format!("a request reaches {node} ({})", content()))
        }
        EventKind::Synced => (CauseKind::Step, format!("{node} has written to its disk")),
        _ => return None,
    };
    Some(Cause { at_ns: entry.time.0, kind, text })
}

fn operation(op: OpView<'_>) -> Cause {
    let key = op.key().map_or_default(|key| format!(" {}", text::plain(key)));
    let value = if op.input().is_null() { String::new() } else { format!(" {}", op.input()) };
    let what = text::cut(&format!("{}{key}{value}", op.f()), CONTENT_MAX);
    let node = op.invoke.node().unwrap_or("?");
    let text = format!("client {} sends {what} to {node}", op.process());
    Cause { at_ns: op.invoke.time().0, kind: CauseKind::Operation, text }
}

/// Returns the sending of a message and its deliveries. Its fate is drawn when it is sent.
fn message(message: &Message) -> impl Iterator<Item = Cause> {
    let Message { number, from, to, sent, fate, kind, .. } = message;
    let content = match message.text.as_str() {
        "" => String::new(),
        content => format!(" ({})", text::cut(content, CONTENT_MAX)),
    };
    let outcome = match (fate, message.again) {
        (Fate::Delivered, None) => format!("arrives after {}", text::span(message.end() - sent)),
        (Fate::Delivered, Some(_)) => "arrives twice".to_owned(),
        (Fate::Open, _) => "never arrives".to_owned(),
        (fate, _) => format!("is {}", fate.describe()),
    };
    let text = format!("{from} sends {kind}{content} to {to}, which {outcome}");
    let sending = Cause { at_ns: *sent, kind: CauseKind::Sent { message: *number }, text };
    let arrivals = [message.ended, message.again].into_iter().flatten();
    let received = arrivals.filter(|_| *fate == Fate::Delivered).map(move |at_ns| Cause {
        at_ns,
        kind: CauseKind::Received { message: *number, sent_ns: *sent },
        text: format!("{to} receives {kind}{content} from {from}"),
    });
    std::iter::once(sending).chain(received)
}
