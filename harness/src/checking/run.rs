//! Checks whether a run tested what it planned to test.

use crate::checking::share::{during_and_after_faults, faults_end, is_answered};
use crate::plan::nemesis::windows;
use quorate_checkers::checker::{BANK, Case, Checker};
use quorate_checkers::history::{EventType, History, OpView};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::CheckerReport;
use quorate_checkers::{final_phase, recovery};

/// If no larger share of the operations succeeds after the first fault, the run has tested nothing.
const ANSWERED_MIN: f64 = 0.01;
/// With fewer reads or changes than this, all reads may find the same by chance.
const SUCCESSES_MIN: usize = 20;

/// Reports "unknown" for runs that were interrupted or whose faults had no effect.
pub(super) static RUN: Checker = Checker {
    name: "run",
    about: "whether the run completed and its faults took effect",
    applies_to: |_, case| incomplete(case).is_some(),
    check: |case| CheckerReport::unknown(incomplete(case).unwrap_or_default()),
};

/// Returns why a run tested less than it planned, if it did.
fn incomplete(case: &Case<'_>) -> Option<String> {
    let needs_faults = case.claims.needs_faults?;
    if let Some(why) = final_phase::unfinished(case.history) {
        return Some(why);
    }
    if !case.history.nemesis().any(|event| event.f().as_str() == recovery::FINAL_PHASE) {
        return Some("the run was cut short: the final phase is missing".to_owned());
    }
    // Transactions that only read have the same name, so `stats` does not notice this.
    let mut writers = case.history.ops().filter(has_writes).peekable();
    if writers.peek().is_some() && writers.all(|op| op.outcome != EventType::Ok) {
        return Some("no transaction that writes succeeded".to_owned());
    }
    // Weak models allow a database to store nothing, and a bank keeps its total that way.
    let may_forget = case.claims.transactions.is_some()
        || !case.claims.registers.is_empty()
        || case.claims.guarantees.contains(&&BANK);
    if may_forget && let Some(value) = only_result(case.history) {
        return Some(format!(
            "no change became visible to other operations: all read {value}. Check that the \
             client commits, and that it reads from where it writes"
        ));
    }
    if !needs_faults {
        return None;
    }
    if !windows::any_took_effect(case.history) {
        let mut faults = case.history.nemesis();
        let skipped = faults.find(|event| windows::outcome(*event) == Some("skipped"));
        let why = skipped.and_then(|event| event.error()?.as_str()).unwrap_or(
            "no process was stopped, no message was lost or delayed, and no clock was changed",
        );
        return Some(format!("none of the planned faults took effect: {why}"));
    }
    let [during, after] = during_and_after_faults(case.history);
    let answered = during.answered + after.answered;
    let all = during.operations + after.operations;
    // If the last fault lasts until the end, the final phase shows whether the database recovers.
    let end = faults_end(case.history);
    let recovers = || case.history.ops().any(|op| op.invoke.time().0 >= end && is_answered(&op));
    let is_silent = answered as f64 <= ANSWERED_MIN * all as f64;
    (is_silent && (after.operations > 0 || !recovers()))
        .then(|| format!("only {answered} of {all} operations succeeded after the first fault"))
}

/// Returns the value that all reads found, although many of them ran beside many changes.
fn only_result(history: &History) -> Option<&Value> {
    let end = faults_end(history);
    let (mut first, mut reads, mut changes) = (None, 0, 0);
    for op in history.ops().filter(|op| op.outcome == EventType::Ok) {
        changes += usize::from(has_writes(&op) || matches!(op.f().as_str(), "write" | "transfer"));
        for value in found(&op) {
            if *first.get_or_insert(value) != value {
                return None;
            }
            reads += usize::from(op.invoke.time().0 < end);
        }
    }
    first.filter(|_| reads >= SUCCESSES_MIN && changes >= SUCCESSES_MIN)
}

/// Returns the values that an operation read before it changed anything.
fn found<'a>(op: &OpView<'a>) -> Vec<&'a Value> {
    if op.input().is_null() {
        return Vec::from_iter(op.output());
    }
    let read = |step: &'a Value| match step.as_list() {
        Some([f, _, value]) if matches!(f.as_str(), Some("r" | "rp")) => Some(value),
        _ => None,
    };
    op.output().and_then(Value::as_list).unwrap_or_default().iter().map_while(read).collect()
}

/// Checks whether an operation is a transaction with a step that writes a value.
fn has_writes(op: &OpView<'_>) -> bool {
    let steps = op.input().as_list().unwrap_or_default().iter();
    let mut names = steps.filter_map(|step| step.as_list()?.first()?.as_str());
    names.any(|name| matches!(name, "w" | "append" | "insert"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_checkers::checker::Claims;
    use quorate_checkers::final_phase::{MAIN_PHASE, RUN_ENDED};
    use quorate_checkers::history::jsonl;

    /// The arguments are the outcomes of an operation during the fault, of one after it, and of one
    /// in the final phase.
    #[test]
    fn something_must_succeed_after_the_first_fault() {
        for (during, after, last, is_enough) in [
            ("ok", None, None, true),
            ("fail", Some("ok"), None, true),
            ("fail", Some("fail"), Some("ok"), false),
            ("fail", None, Some("ok"), true),
            ("fail", None, Some("fail"), false),
            ("fail", None, None, false),
        ] {
            let phase = |f: &str| vec![format!(r#""nemesis","type":"info","f":"{f}""#)];
            let done = |f: &str| {
                vec![format!(r#""nemesis","type":"info","f":"{f}","outcome":"installed""#)]
            };
            let read = |outcome: Option<&str>| {
                let kinds = outcome.map(|outcome| ["invoke", outcome]).into_iter().flatten();
                kinds.map(|kind| format!(r#"0,"type":"{kind}","f":"read""#)).collect::<Vec<_>>()
            };
            let events = [
                phase(MAIN_PHASE),
                done("kill"),
                read(Some(during)),
                done("start"),
                read(after),
                phase(recovery::FINAL_PHASE),
                read(last),
                phase(RUN_ENDED),
            ];
            let events = events.concat().into_iter().enumerate();
            let lines: Vec<String> =
                events.map(|(at, rest)| format!(r#"{{"time":{at},"process":{rest}}}"#)).collect();
            let history = jsonl::read(lines.join("\n").as_bytes(), "test").unwrap();
            let claims = &Claims { needs_faults: Some(true), ..Claims::default() };
            let why = incomplete(&Case { history: &history, claims, threads: 1, stop: &|| false });
            assert_eq!(why.is_none(), is_enough, "{during} {after:?} {last:?}: {why:?}");
        }
    }
}
