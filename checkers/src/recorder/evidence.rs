//! The message of a failed assertion: the contradiction in words, and its operations drawn over
//! time.

use super::check::{ExpectedModel, check};
use crate::ambiguity::other_results;
use crate::final_phase::key_text;
use crate::history::{EventType, EventView, History, OpView};
use crate::linearizable::describe::{events, shortened};
use crate::linearizable::{self, Options};
use crate::value::Value;
use crate::verdict::CheckerReport;
use std::fmt::Write;

/// The number of columns between two events.
const STEP: usize = 3;
/// The maximum number of operations shown, and of characters for each.
const SHOWN_MAX: usize = 30;
const TEXT_MAX: usize = 48;

/// Returns the message for a record that violates a claim.
pub(super) fn failure_message(
    history: &History,
    expected: &ExpectedModel,
    report: &CheckerReport,
) -> String {
    let (what, small) = match expected {
        ExpectedModel::Objects(kinds) => {
            // The last reading combines the others, so it excuses the most.
            let reading = other_results(history).pop();
            let history = reading.as_ref().map_or(history, |it| &it.0);
            let small = kinds
                .first()
                .and_then(|kind| linearizable::minimize(history, *kind, &Options::default()));
            let names: Vec<String> = kinds.iter().map(|kind| kind.with_article()).collect();
            (format!("is not linearizable as {}", names.join(", nor as ")), small)
        }
        ExpectedModel::Isolation(model) => (format!("violates {}", model.name()), None),
        ExpectedModel::None(_) => ("is invalid".to_owned(), None),
    };
    let (ops, why) = match &small {
        Some(small) => (small.ops().collect(), check(small, expected).why),
        None => shortest(history, report),
    };
    let why = why.or_else(|| report.why.clone()).unwrap_or_default();
    let shown = format!("Shown by {} of {} operations.", ops.len(), history.operations().len());
    format!("the recorded history {what}\n\n{why}\n\n{}\n{shown}", timeline(&ops))
}

/// Returns the operations and the explanation of the anomaly with the fewest operations.
fn shortest<'a>(history: &'a History, report: &CheckerReport) -> (Vec<OpView<'a>>, Option<String>) {
    let Some(anomaly) = report.anomalies.iter().min_by_key(|anomaly| anomaly.ops.len()) else {
        return (Vec::new(), None);
    };
    (history.ops_at(&anomaly.ops), Some(anomaly.explanation.clone()))
}

/// Draws one line per operation, with its interval.
fn timeline(ops: &[OpView<'_>]) -> String {
    let texts: Vec<String> = ops.iter().take(SHOWN_MAX).map(text).collect();
    let width = texts.iter().map(|text| text.chars().count()).max().unwrap_or_default();
    let events = events(ops.iter().take(SHOWN_MAX).copied());
    let column = |event: EventView<'_>| events.partition_point(|index| *index < event.index) * STEP;
    let mut out = String::new();
    for (op, text) in ops.iter().zip(&texts) {
        let from = column(op.invoke);
        let ended = op.complete.filter(|_| op.outcome != EventType::Info);
        let end = if op.outcome == EventType::Fail { 'x' } else { '|' };
        let (to, mark) = ended.map_or((events.len() * STEP, '?'), |event| (column(event), end));
        let (space, line) = (" ".repeat(from), "-".repeat(to - from - 1));
        let _ = writeln!(out, "  client {}  {text:width$}  {space}|{line}{mark}", op.process());
    }
    if ops.len() > SHOWN_MAX {
        let _ = writeln!(out, "  and {} more", ops.len() - SHOWN_MAX);
    }
    out
}

/// Describes an operation: `write x 1`, `read x → 1`, `txn r x 1, w y 2`.
fn text(op: &OpView<'_>) -> String {
    let mut text = op.f().to_string();
    if let Some(key) = op.key() {
        let _ = write!(text, " {}", key_text(key));
    }
    let value = op.complete.map_or(op.input(), |event| event.value());
    if op.f().as_str() == "txn" {
        let words = |access: &Value| {
            let words = access.as_list().unwrap_or_default().iter().map(key_text);
            words.collect::<Vec<_>>().join(" ")
        };
        let accesses = value.as_list().unwrap_or_default().iter().map(words);
        let _ = write!(text, " {}", accesses.collect::<Vec<_>>().join(", "));
    } else {
        if !op.input().is_null() {
            let _ = write!(text, " {}", op.input());
        }
        if let Some(answer) = op.output().filter(|it| !it.is_null() && *it != op.input()) {
            let _ = write!(text, " → {answer}");
        } else if op.shown().is_null() && op.outcome == EventType::Ok {
            text.push_str(" → null");
        }
    }
    shortened(text, TEXT_MAX, "…")
}
