//! Counts operations by outcome, in total and by name.
//!
//! A run in which some type of operation never succeeded has tested little, so its verdict is
//! "unknown". (Jepsen's checker of the same name calls such a run invalid.)

use crate::final_phase::key_text;
use crate::findings::results;
use crate::history::{EventType, History, OpView};
use crate::linearizable::success;
use crate::verdict::{CheckerReport, Valid};
use serde::Serialize;
use std::collections::BTreeMap;

/// The maximum number of characters shown of an error.
const ERROR_MAX: usize = 120;
/// Fewer compare-and-sets or removes than this may all find the wrong value by chance.
const ATTEMPTS_MIN: u64 = 5;

/// The numbers of operations by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Counts {
    /// All operations.
    pub count: u64,
    /// Operations that took effect.
    pub ok: u64,
    /// Operations that certainly did not take effect.
    pub fail: u64,
    /// Operations with an unknown outcome, including unfinished ones and those that return errors.
    pub info: u64,
}

impl Counts {
    fn add(&mut self, outcome: EventType) {
        self.count += 1;
        match outcome {
            EventType::Ok => self.ok += 1,
            EventType::Fail => self.fail += 1,
            EventType::Info | EventType::Invoke => self.info += 1,
        }
    }
}

/// Counts the client operations, in total and by name.
pub fn count(history: &History) -> (Counts, BTreeMap<String, Counts>) {
    let (mut total, mut by_f) = (Counts::default(), BTreeMap::<&str, Counts>::new());
    for op in history.ops() {
        let outcome = op.counted_outcome();
        total.add(outcome);
        by_f.entry(op.f().as_str()).or_default().add(outcome);
    }
    (total, by_f.into_iter().map(|(f, counts)| (f.to_string(), counts)).collect())
}

/// Reports the counts. The verdict is valid if there are operations and each type of them
/// succeeded at least once, otherwise unknown.
pub fn check(history: &History) -> CheckerReport {
    let (total, by_f) = count(history);
    let finds_nothing = by_f.get("remove").is_some_and(|it| it.ok >= ATTEMPTS_MIN)
        && results(history.ops(), "remove").all(|(op, _)| success(&op) == Some(false));
    // Clients of logs crash on purpose, which never succeeds.
    let is_untested = |f: &str| {
        f != "crash" && by_f.get(f).is_some_and(|it| it.ok == 0) || f == "remove" && finds_nothing
    };
    let untested = by_f.iter().filter(|(f, _)| is_untested(f.as_str()));
    let never: Vec<String> = untested.map(|(f, all)| format!("`{f}` (of {})", all.count)).collect();
    let why = match never.as_slice() {
        [] if total.count == 0 => Some("the history has no operations".to_string()),
        [] => None,
        never => {
            let error = first_error(history, is_untested);
            let error = error.map_or_default(|error| format!("; the first error: {error}"));
            let is_compared = |op: OpView<'_>| op.error_label() == Some("precondition-failed");
            let hint = match by_f.get("cas") {
                Some(Counts { ok: 0, count: ATTEMPTS_MIN.., .. })
                    if never.len() == 1 && !history.ops().any(is_compared) =>
                {
                    ". If there is no compare-and-set, `quorate run` takes --workload-opt cas=0"
                }
                _ => "",
            };
            Some(format!("no {} succeeded{error}{hint}", never.join(" and no ")))
        }
    };
    let mut details = serde_json::Map::new();
    details.insert("total".into(), serde_json::json!(total));
    details.insert("by-f".into(), serde_json::json!(by_f));
    let valid = if why.is_some() { Valid::Unknown } else { Valid::True };
    CheckerReport { details, ..CheckerReport::new(valid, why) }
}

/// Returns the text of the first error among the selected operations, cut off after `ERROR_MAX`
/// characters.
fn first_error(history: &History, is_selected: impl Fn(&str) -> bool) -> Option<String> {
    let mut ends = history.ops().filter(|op| is_selected(op.f().as_str()));
    let end = ends.find_map(|op| op.complete.filter(|end| end.error().is_some()))?;
    // A number, such as the value that a `cas` found, says nothing without its label.
    let detail = end.error_detail().filter(|detail| detail.as_str().is_some()).or(end.error())?;
    Some(key_text(detail).chars().take(ERROR_MAX).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::jsonl;
    use crate::support::history_of;

    fn report(events: &[&str]) -> CheckerReport {
        check(&history_of(events.iter().map(|event| format!("{event} - null"))))
    }

    #[test]
    fn counts_outcomes_by_name_without_the_nemesis() {
        let report = report(&[
            "0 invoke read",
            "\"nemesis\" info kill",
            "0 ok read",
            "0 invoke write",
            "1 invoke read",
            "0 ok write",
            "0 invoke read",
            "0 fail read",
            "0 invoke write",
            "0 info write",
        ]);
        assert_eq!(report.valid, Valid::True);
        let expected = serde_json::json!({
            "valid": true,
            "total": {"count": 5, "ok": 2, "fail": 1, "info": 2},
            "by-f": {
                "read": {"count": 3, "ok": 1, "fail": 1, "info": 1},
                "write": {"count": 2, "ok": 1, "fail": 0, "info": 1},
            },
        });
        assert_eq!(serde_json::to_value(&report).unwrap(), expected);
    }

    #[test]
    fn operations_that_never_succeeded_make_the_verdict_unknown() {
        let report =
            report(&["0 invoke read", "0 ok read", "0 invoke cas", "0 fail cas", "0 invoke add"]);
        assert_eq!(report.valid, Valid::Unknown);
        let why = "no `add` (of 1) and no `cas` (of 1) succeeded";
        assert_eq!(report.why.as_deref(), Some(why));
    }

    #[test]
    fn the_first_error_explains_why_nothing_succeeded() {
        let lines = r#"{"time":0,"process":0,"type":"invoke","f":"txn"}
{"time":1,"process":0,"type":"fail","f":"txn","error":["refused","read-only"]}"#;
        let why = check(&jsonl::read(lines.as_bytes(), "test").unwrap()).why;
        let expected = "no `txn` (of 1) succeeded; the first error: read-only";
        assert_eq!(why.as_deref(), Some(expected));
    }

    #[test]
    fn empty_history_is_unknown() {
        assert_eq!(report(&[]).valid, Valid::Unknown);
    }
}
