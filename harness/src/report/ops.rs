//! Functions that describe operations for pictures and tables.

use super::{cycle, text};
use quorate_checkers::history::{EventType, EventView, History, OpIndex, OpView};
use quorate_checkers::value::Value;

/// The outcomes of operations, in the order of legends and tables.
pub(super) const OUTCOMES: [&str; 3] = ["ok", "fail", "info"];

/// Returns the position of an operation's outcome in [`OUTCOMES`].
pub(super) fn outcome(op: &OpView<'_>) -> usize {
    match op.outcome {
        EventType::Ok => 0,
        EventType::Fail => 1,
        EventType::Info | EventType::Invoke => 2,
    }
}

/// Returns how long an operation took, in nanoseconds.
pub(super) fn latency(op: &OpView<'_>) -> Option<u64> {
    Some(end(op)? - start(op))
}

/// Returns when an operation began, in nanoseconds.
pub(super) fn start(op: &OpView<'_>) -> u64 {
    op.invoke.time().0
}

/// Returns when an operation completed, in nanoseconds.
pub(super) fn end(op: &OpView<'_>) -> Option<u64> {
    op.complete.map(|event| event.time().0)
}

/// Formats a time of a history: `1.204 s`, or `event 7` if its times are indices.
pub(super) fn moment(history: &History, time: u64) -> String {
    if history.has_times() { text::moment(time) } else { format!("event {time}") }
}

/// Formats the time between two moments of a history, with its length if that was measured.
pub(super) fn period(history: &History, begin: u64, end: u64) -> String {
    let span = history.has_times().then(|| format!(" ({})", text::span(end - begin)));
    format!("{} to {}{}", moment(history, begin), moment(history, end), span.unwrap_or_default())
}

/// Describes an operation in a few characters: `read 5`, `write 5`, `cas 3→5`, `append x 3, r y 4`.
/// A cross marks a failed one, and a question mark one with an unknown outcome.
pub(super) fn label(op: &OpView<'_>) -> String {
    let value = op.shown();
    let words = match (op.f().as_str(), op.input(), value) {
        ("cas", Value::List(pair), _) if pair.len() == 2 => format!("cas {}→{}", pair[0], pair[1]),
        ("txn", _, Value::List(steps)) => {
            steps.iter().map(|step| cycle::mop(step, None)).collect::<Vec<_>>().join(", ")
        }
        (f, _, Value::Null) if op.output().is_none() => f.to_owned(),
        (f, input, _) if op.short_result().is_some() => format!("{f} {input} → {value}"),
        (f, ..) => format!("{f} {value}"),
    };
    let mark = match op.outcome {
        EventType::Fail => " ✗",
        EventType::Info => " ?",
        _ => "",
    };
    text::label(&words) + mark
}

/// Describes an operation and names the node that received it: `read 5 at n1`.
pub(super) fn label_with_node(op: &OpView<'_>) -> String {
    let node = op.invoke.node();
    label(op) + &node.map_or_else(String::new, |node| format!(" at {}", text::label(node)))
}

/// Returns the first and the last time of operations and events. Operations with an unknown
/// outcome may stay open for long, so they count only if no other operation ended.
pub(super) fn extent(shown: &[OpView<'_>], marks: &[EventView<'_>]) -> (u64, u64) {
    let ended = |op: &&OpView<'_>| op.outcome != EventType::Info && op.complete.is_some();
    let any_ended = shown.iter().any(|op| ended(&op));
    let times = shown
        .iter()
        .filter(|op| !any_ended || ended(op))
        .flat_map(|op| [start(op), end(op).unwrap_or(start(op))])
        .chain(marks.iter().map(|event| event.time().0));
    let (begin, end) = times.fold((u64::MAX, 0), |(low, high), t| (low.min(t), high.max(t)));
    (begin.min(end), end)
}

/// Returns the operations that these events begin or complete, without duplicates and in order of
/// time, and the events that belong to no operation (those of the nemesis).
pub(super) fn around<'a>(
    history: &'a History,
    events: &[OpIndex],
) -> (Vec<OpView<'a>>, Vec<EventView<'a>>) {
    let others = events.iter().filter(|index| history.op_at(**index).is_none());
    let others = others.filter_map(|index| history.events().get(index.0 as usize));
    (history.ops_at(events), others.collect())
}
