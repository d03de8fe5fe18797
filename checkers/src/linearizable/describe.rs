//! Describes operations, their results, times and keys for explanations.

use crate::grouped::distinct;
use crate::history::{ADDS, ASKS, EventType, Nanos, OpIndex, OpView};
use crate::value::Value;

/// The name of this checker in reports.
pub const CHECKER: &str = "linearizable";

/// Returns the result of an operation that completed with `true`, `[argument, true]`, or the same
/// with `false`.
pub(crate) fn success(op: &OpView<'_>) -> Option<bool> {
    let output = op.output()?;
    match (output, output.as_list()) {
        (_, Some([element, Value::Bool(result)])) if element == op.input() => Some(*result),
        (Value::Bool(result), _) if op.input().kind() != output.kind() => Some(*result),
        (Value::Bool(false), _) if op.input() != output && ADDS.contains(&op.verb()) => Some(false),
        _ => None,
    }
}

/// Formats a time in milliseconds.
pub(crate) fn millis(time: Nanos) -> String {
    format!("{:.3} ms", time.0 as f64 / 1e6)
}

/// Formats a duration with the precision that a reader needs.
pub(crate) fn short_duration(duration: Nanos) -> String {
    match duration.0 {
        short @ 0..100_000 => format!("{:.0} µs", short as f64 / 1e3),
        short @ 100_000..1_000_000 => format!("{:.1} ms", short as f64 / 1e6),
        ms @ 1_000_000..1_000_000_000 => format!("{:.0} ms", ms as f64 / 1e6),
        long => format!("{:.1} s", long as f64 / 1e9),
    }
}

/// Returns the value that says most about an operation: its result if it returned one, otherwise
/// its argument.
pub(crate) fn main_value<'a>(op: &OpView<'a>) -> &'a Value {
    op.output().filter(|it| !it.is_null() || ASKS.contains(&op.verb())).unwrap_or(op.input())
}

/// Describes an operation: `read 7 (client 3, 1.204 ms to 2.710 ms)`, or
/// `contains 7 → false (client 3)` if the history has no times.
pub(crate) fn describe(op: &OpView<'_>) -> String {
    let begin = millis(op.invoke.time());
    let is_unknown = op.outcome == EventType::Info;
    let is_timed = op.complete.unwrap_or(op.invoke).is_timed();
    let when = match op.complete.map(|event| millis(event.time())) {
        Some(end) if is_timed && is_unknown => format!(", {begin}, outcome unknown at {end}"),
        Some(end) if is_timed => format!(", {begin} to {end}"),
        Some(_) if is_unknown => ", outcome unknown".to_owned(),
        Some(_) => String::new(),
        None if is_timed => format!(", {begin}, never completed"),
        None => ", never completed".to_owned(),
    };
    let argument = op.short_result().map_or_default(|_| format!("{} → ", op.input()));
    let value = if op.has_long_receipt() { op.input() } else { main_value(op) };
    format!("{} {argument}{value} (client {}{when})", op.f(), op.original_process())
}

/// Describes the end of an operation that took effect: with this verb, or by its deadline if it
/// crashed.
pub(crate) fn had_ended(op: &OpView<'_>, verb: &str) -> String {
    let verb = if op.outcome == EventType::Info { "reached its deadline" } else { verb };
    format!("{} had {verb}", describe(op))
}

/// Returns the events of operations, sorted and without duplicates.
pub(crate) fn events<'a>(ops: impl IntoIterator<Item = OpView<'a>>) -> Vec<OpIndex> {
    distinct(ops.into_iter().flat_map(|op| [Some(op.invoke.index), op.end()]).flatten().collect())
}

/// Formats a number with its noun: `1 key`, `3 keys`.
pub fn counted(count: usize, noun: &str) -> String {
    if count == 1 { format!("1 {noun}") } else { format!("{count} {noun}s") }
}

/// Cuts a text after `max` characters, and shows the cut by `mark`.
pub(crate) fn shortened(text: String, max: usize, mark: &str) -> String {
    let Some((cut, _)) = text.char_indices().nth(max) else { return text };
    format!("{}{mark}", &text[..cut])
}

/// Returns ` of key "k1"`, or nothing if there are no keys.
pub(crate) fn of_key(key: Option<&Value>) -> String {
    key.map_or_default(|key| format!(" of key {key}"))
}

/// Returns ` (key "k1")`, or nothing if there are no keys.
pub(crate) fn on_key(key: Option<&Value>) -> String {
    key.map_or_default(|key| format!(" (key {key})"))
}
