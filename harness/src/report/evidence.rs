//! Shows a checker's evidence: the longest valid order of operations step by step, and the rest
//! as JSON.

use super::{ops, parts, text};
use maud::{Html, html};
use quorate_checkers::evidence::{Alternative, LinearizedOperation, Operation};
use quorate_checkers::history::{History, OpIndex, OpView};
use quorate_checkers::verdict::Anomaly;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// The number of operations in a picture above which no neighbours are added.
const NEIGHBOURS_MAX: usize = 14;
/// The maximum number of neighbours that were still open.
const OPEN_MAX: usize = 6;
/// Neighbours are at most as far from the anomaly as it is long, or this many nanoseconds if that
/// is more.
const ROOM_MIN: u64 = 2_000_000;
/// The number of items shown at each end of a long state.
const SHOWN_AT_EACH_END: usize = 4;
/// The maximum length of the JSON in bytes.
const JSON_MAX: usize = 64 << 10;
/// The maximum length in characters of the explanation why an order ends.
const WHY_MAX: usize = 600;

/// Returns the index of each operation in the longest order, with a time at which it may have taken
/// effect: the middle of the interval that the order allows.
pub(super) fn points(history: &History, anomaly: &Anomaly) -> Vec<(u32, u64)> {
    // An operation takes effect after the start of every earlier one in the order, and before the
    // end of every later one.
    let steps = linearized(anomaly);
    let mut latest: Vec<u64> =
        steps.iter().map(|it| times(history, &it.operation).1.unwrap_or(u64::MAX)).collect();
    for at in (1..latest.len()).rev() {
        latest[at - 1] = latest[at - 1].min(latest[at]);
    }
    let mut earliest = 0;
    let mut points = Vec::new();
    for (LinearizedOperation { operation, .. }, latest) in steps.iter().zip(latest) {
        earliest = earliest.max(times(history, operation).0);
        // An operation that timed out may take effect after its end.
        let latest = latest.max(earliest);
        let middle = if latest == u64::MAX { earliest } else { earliest.midpoint(latest) };
        points.push((operation.index, middle));
    }
    points
}

/// Returns when an operation began and ended, on the axis of the report.
fn times(history: &History, operation: &Operation) -> (u64, Option<u64>) {
    let time = |index: u32| history.events().get(index as usize).map(|event| event.time().0);
    (time(operation.index).unwrap_or(operation.start), operation.completion.and_then(time))
}

fn linearized(anomaly: &Anomaly) -> &[LinearizedOperation] {
    anomaly.evidence.longest_prefix.as_ref().map_or(&[], |dead_end| &dead_end.linearized)
}

/// Returns the operations for an anomaly's picture. If it has few of its own, the last ones of
/// the longest order and those that were still open are added.
pub(super) fn neighbours<'a>(
    history: &'a History,
    anomaly: &Anomaly,
    own: &[OpView<'a>],
) -> Vec<OpView<'a>> {
    let mut drawn: BTreeMap<usize, OpView<'a>> = own.iter().map(|op| (op.position, *op)).collect();
    // For a stale read, the read and the write that it missed are enough.
    if anomaly.kind == "stale-read" && own.len() > 1 {
        return own.to_vec();
    }
    // Operations far away in time would leave too little room for the others.
    let (begin, end) = ops::extent(own, &[]);
    let room =
        (end - begin).max(if history.has_times() { ROOM_MIN } else { NEIGHBOURS_MAX as u64 });
    let is_near = |op: &OpView<'_>| {
        let (from, to) = (ops::start(op), ops::end(op).unwrap_or(u64::MAX));
        own.is_empty() || (from <= end.saturating_add(room) && to.saturating_add(room) >= begin)
    };
    let alternatives = anomaly.evidence.longest_prefix.iter().flat_map(|end| &end.alternatives);
    let open = alternatives.flat_map(|one| one.possible.iter().chain(&one.impossible));
    let open: BTreeSet<u32> = open.map(|operation| operation.index).collect();
    let last = linearized(anomaly).iter().rev().map(|placed| placed.operation.index);
    // The most recent open operations are the most relevant.
    for index in open.into_iter().rev().take(OPEN_MAX).chain(last) {
        if drawn.len() >= NEIGHBOURS_MAX {
            break;
        }
        if let Some(op) = history.op_at(OpIndex(index)).filter(is_near) {
            drawn.insert(op.position, op);
        }
    }
    drawn.into_values().collect()
}

/// Shows all the evidence of the checker.
pub(super) fn whole(anomaly: &Anomaly) -> Html {
    // Convert to a value first, which sorts the names.
    let json = serde_json::to_value(&anomaly.evidence).unwrap_or_default();
    if json.as_object().is_none_or(serde_json::Map::is_empty) {
        return html! {};
    }
    let mut shown = text::visible(&format!("{json:#}"));
    if shown.len() > JSON_MAX {
        let kept: String = shown.chars().take(JSON_MAX / 4).collect();
        shown = format!("{kept}\n… {} bytes in all; verdict.json has the rest", shown.len());
    }
    html! { details { summary { "Evidence as JSON" } pre.json tabindex="0" { (shown) } } }
}

/// Shows the longest valid order step by step, and why it ends, if the evidence contains it.
pub(super) fn order(history: &History, anomaly: &Anomaly) -> Html {
    let Some(dead_end) = &anomaly.evidence.longest_prefix else { return html! {} };
    let (earlier, steps) = (dead_end.linearized_earlier, &dead_end.linearized);
    let total = earlier + steps.len();
    html! {
        div.linearization data-steps="" {
            h4 { "The longest valid order" }
            p.quiet {
                "The longest prefix that can be linearized has " (text::count(total, "operation"))
                ". Each row shows one operation and the state after it. Step through them with ↑ and ↓."
                @if let Some(left_out) = dead_end.left_out {
                    " Operations that are not needed for the violation are hidden ("
                    (text::thousands(left_out as u64)) ")."
                }
            }
            div.scroll.steps tabindex="0" role="group" aria-label="the linearization, step by step" {
                (parts::table(&["step", "operation", "client", "began", "ended", "state after it"], &html! {
                    @for (at, step) in steps.iter().enumerate() {
                        @let number = earlier + at + 1;
                        (step_row(history, &step.operation, Some((number, &step.state))))
                    }
                    @if let Some(failing_op) = &anomaly.evidence.operation {
                        (step_row(history, failing_op, None))
                    }
                }))
            }
            (alternatives(history, &dead_end.alternatives))
        }
    }
}

/// Renders a step with its number and the state after it, or else the operation that cannot follow.
fn step_row(history: &History, operation: &Operation, step: Option<(usize, &Json)>) -> Html {
    let index = operation.index;
    let (start, end) = times(history, operation);
    let class = if step.is_some() { "" } else { "wrong" };
    html! {
        tr class=(class) data-op=(index) {
            td { (step.map_or_else(|| "✗".into(), |(number, _)| number.to_string())) }
            td.code { a href={ "#op=" (index) } { (describe(history, operation)) } }
            td { (text::label(&operation.process)) }
            td { (ops::moment(history, start)) }
            td { (end.map_or_else(|| "never".into(), |end| ops::moment(history, end))) }
            td.code { (step.map_or_else(|| "not possible".into(), |(_, state)| shown_state(state))) }
        }
    }
}

/// Formats a state. If it has many items, only both ends are shown, because that is where it
/// changes.
fn shown_state(state: &Json) -> String {
    let Some(items) = state.as_array().filter(|items| items.len() > 2 * SHOWN_AT_EACH_END) else {
        return text::cut_middle(&text::visible(&state.to_string()), text::LABEL_MAX);
    };
    let short = |item: &Json| text::cut_middle(&item.to_string(), 12);
    let join = |items: &[Json]| items.iter().map(short).collect::<Vec<_>>().join(",");
    let (first, last) = (&items[..SHOWN_AT_EACH_END], &items[items.len() - SHOWN_AT_EACH_END..]);
    let between = items.len() - 2 * SHOWN_AT_EACH_END;
    text::visible(&format!("[{}, {between} more, {}]", join(first), join(last)))
}

/// Describes an operation as in the pictures.
fn describe(history: &History, operation: &Operation) -> String {
    let op = history.op_at(OpIndex(operation.index));
    op.map_or_else(|| text::label(&operation.f), |op| ops::label(&op))
}

fn alternatives(history: &History, alternatives: &[Alternative]) -> Html {
    html! {
        @if !alternatives.is_empty() {
            h4 { "Why the order ends here" }
            ul.alternatives {
                @for alternative in alternatives {
                    li {
                        (text::visible(&text::cut(&alternative.why, WHY_MAX)))
                        (open_operations(history, "still open, and possible here", &alternative.possible))
                        (open_operations(history, "still open, but not possible here", &alternative.impossible))
                    }
                }
            }
        }
    }
}

fn open_operations(history: &History, title: &str, operations: &[Operation]) -> Html {
    const MOST: usize = 12;
    html! {
        @if !operations.is_empty() {
            p.open {
                (title) ": "
                @for operation in operations.iter().take(MOST) {
                    a.chip href={ "#op=" (operation.index) } { (describe(history, operation)) }
                }
                @if operations.len() > MOST { "and " (operations.len() - MOST) " more" }
            }
        }
    }
}
