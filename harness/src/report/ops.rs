//! Functions that describe operations for pictures and tables.

use super::text;
use quorate_checkers::history::{EventType, EventView, History, OpIndex, OpView};
use quorate_checkers::value::Value;
use serde_json::Value as Json;

/// The outcomes of operations, in the order of legends and tables.
pub(super) const OUTCOMES: [&str; 3] = ["ok", "fail", "info"];
/// The maximum length of a line in characters.
pub(super) const LINE_CHARACTERS: usize = 26;
/// How many of them a key may take beside a long value.
const KEY_CHARACTERS: usize = 14;
/// A value of this length keeps its middle, however little room there is.
const VALUE_CHARACTERS: usize = 10;

/// The role of a micro-operation in the cycle.
pub(super) struct StepRole<'a> {
    /// Its index in the transaction.
    pub(super) at: usize,
    /// The element that it read, if the edge is due to that.
    pub(super) seen: Option<&'a Json>,
    /// The element that it did not read, if the edge is due to that.
    pub(super) missing: Option<&'a Json>,
}

/// Returns the position of an operation's outcome in [`OUTCOMES`].
pub(super) fn outcome(outcome: EventType) -> usize {
    match outcome {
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
            text::join(steps.iter().take(text::LABEL_MAX).map(|step| mop(step, None)), ", ")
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
    text::cut_operation(op.f(), &text::visible(&words), text::LABEL_MAX) + mark
}

/// Formats a micro-operation: `append x 3`, `r y [1,2]`, or `r y […,7,8] ✗9` for a read that did
/// not see 9.
pub(super) fn mop(value: &Value, role: Option<&StepRole<'_>>) -> String {
    let Some([f, key, argument]) = value.as_list() else {
        return text::cut(&text::visible(&value.to_string()), LINE_CHARACTERS);
    };
    let f = text::plain(f);
    let room = LINE_CHARACTERS.saturating_sub(format!("{f}  {argument}").len());
    let start = format!("{f} {} ", short_key(key, room.max(KEY_CHARACTERS)));
    let missing = role.and_then(|role| role.missing).filter(|_| argument.as_list().is_some());
    let missing = missing.map(|it| text::cut_middle(&it.to_string(), VALUE_CHARACTERS));
    let end = missing.map_or_default(|missing| format!(" ✗{missing}"));
    let room = LINE_CHARACTERS.saturating_sub(start.chars().count() + end.chars().count());
    let shown = match argument.as_list() {
        Some(elements) => elements_around(elements, role.and_then(|role| role.seen), room),
        None => argument.to_string(),
    };
    let shown = text::cut_middle(&shown, room.max(VALUE_CHARACTERS));
    text::cut(&text::visible(&(start + &shown + &end)), LINE_CHARACTERS)
}

/// Omits the middle of a key that is too long, because keys may differ only at either end.
pub(super) fn short_key(key: &Value, most: usize) -> String {
    text::cut_middle(&text::visible(&text::plain(key)), most)
}

/// Formats a list. If it is too long, returns the element that matters (by default the last one)
/// and as many elements before it as fit.
fn elements_around(elements: &[Value], relevant: Option<&Json>, room: usize) -> String {
    let words: Vec<String> = elements.iter().map(ToString::to_string).collect();
    let whole = format!("[{}]", words.join(","));
    let Some(last) = words.len().checked_sub(1).filter(|_| whole.chars().count() > room) else {
        return whole;
    };
    let relevant = relevant.map(ToString::to_string);
    let at = relevant.and_then(|relevant| words.iter().position(|word| *word == relevant));
    let end = at.unwrap_or(last);
    let after = if end < last { ",…]" } else { "]" };
    let before = if end > 0 { "[…," } else { "[" };
    let with = |from: usize| format!("{before}{}{after}", words[from..=end].join(","));
    let fits = |from: &usize| with(*from).chars().count() <= room;
    // The longest variant that fits, or else only the element.
    with((end.saturating_sub(LINE_CHARACTERS).max(1)..=end).find(fits).unwrap_or(end))
}

/// Describes an operation and names the node that received it: `read 5 at n1`.
pub(super) fn label_with_node(op: &OpView<'_>) -> String {
    let node = op.invoke.node();
    label(op) + &node.map_or_default(|node| format!(" at {}", text::label(node)))
}

/// Returns the first and the last time of operations and events. Operations with an unknown
/// outcome may stay open for long, so they count only if no other operation ended.
pub(super) fn extent(shown: &[OpView<'_>], marks: &[EventView<'_>]) -> (u64, u64) {
    let ended = |op: &&OpView<'_>| op.outcome != EventType::Info && op.complete.is_some();
    let any_ended = shown.iter().any(|op| ended(&op));
    let ops = shown.iter().filter(|op| !any_ended || ended(op));
    let times = ops.flat_map(|op| [start(op), end(op).unwrap_or(start(op))]);
    let times = times.chain(marks.iter().map(|event| event.time().0));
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lists_show_the_relevant_elements() {
        let list = |n: i64| Value::List((1..=n).map(Value::from).collect());
        let read = |n| Value::list([Value::from("r"), Value::from("x"), list(n)]);
        let seen = |element: &Json| {
            mop(&read(30), Some(&StepRole { at: 0, seen: Some(element), missing: None }))
        };
        assert_eq!(mop(&read(3), None), "r x [1,2,3]");
        let long = Value::from_json(r#"["r","tenants/7/accounts/12",[1,2]]"#).unwrap();
        assert_eq!(mop(&long, None), "r tenants/7…ounts/12 [1,2]");
        assert_eq!(mop(&read(30), None), "r x […,25,26,27,28,29,30]");
        assert_eq!(seen(&Json::from(12)), "r x […,6,7,8,9,10,11,12,…]");
        let missing = Json::from(31);
        let role = StepRole { at: 0, seen: None, missing: Some(&missing) };
        assert_eq!(mop(&read(30), Some(&role)), "r x […,26,27,28,29,30] ✗31");
    }
}
