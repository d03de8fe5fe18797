//! Doubts violations that the missing part of an excerpt may explain.
//!
//! Often a history begins when the database has data already. Then it is checked again after writes
//! of the values that its first reads returned. If it is certainly an excerpt, a value may also
//! come from an operation that began before it and took effect at any later time.

use quorate_checkers::final_phase::{FINAL_PHASE, RUN_ENDED};
use quorate_checkers::history::History;
use quorate_checkers::invariants::feed;
use quorate_checkers::transactions::Workload;
use quorate_checkers::value::Value;
use quorate_checkers::verdict::{Valid, Verdict};

/// The types of anomaly that mean an effect without a cause.
const UNCAUSED: [&str; 13] = [
    "counter-out-of-bounds",
    "counter-wrong",
    "garbage-read",
    "impossible-value",
    "phantom",
    "phantom-order",
    "thin-air-read",
    "unexpected",
    "unexpected-change",
    "unexpected-effect",
    "unexpected-element",
    "version-gap",
    "wrong-fold",
];

/// Returns why the violations of `verdict` prove nothing. `recheck` checks another history in the
/// same way, unless the checker allows any initial value anyway.
pub(super) fn doubt(
    history: &History,
    verdict: &Verdict,
    recheck: Option<impl Fn(&History) -> Verdict>,
) -> Option<String> {
    let mut kinds = verdict.anomaly_types.clone();
    if let Some(recheck) = recheck
        && let Some((assumed, value)) = history.with_earlier_writes()
    {
        let certain = recheck(&assumed);
        if certain.valid != Valid::False {
            return Some(earlier_writes(history, &value));
        }
        kinds.retain(|kind| certain.anomaly_types.contains(kind));
    }
    if !history.lacks_beginning() {
        return None;
    }
    let has = |f: &str| history.nemesis().any(|event| event.f.as_str() == f);
    if has(FINAL_PHASE) && !has(RUN_ENDED) {
        return Some("The excerpt ends within the final phase. Check the whole history".to_owned());
    }
    let is_uncaused = |kind: &String| UNCAUSED.contains(&kind.as_str());
    (verdict.anomaly_types.iter().any(is_uncaused) && kinds.iter().all(is_uncaused)).then(|| {
        "The history lacks its beginning, and shows effects of operations that it does not \
         contain. Check the whole history, or say with --initial what the database held"
            .to_owned()
    })
}

/// Explains that the database may have had this value before the history began.
pub(super) fn earlier_writes(history: &History, value: &Value) -> String {
    if feed::is_feed(history) {
        return format!(
            "If the feed had events up to position {value} before the history began, the history \
             may be right. Then check the whole history"
        );
    }
    let remedy = match value {
        _ if Workload::guess(history) == Ok(Workload::ClosedPredicate) => {
            "Then list its rows in an operation `init`, or check the whole history".to_owned()
        }
        Value::List(_) if history.ops().all(|op| op.verb() != "write") => {
            "Then list all of them in --initial, or check the whole history".to_owned()
        }
        _ => format!("Then say what it held, as in --initial {value}, or check the whole history"),
    };
    format!(
        "The first reads return values that nobody had written, such as {value}. If the \
             database had them before, the history may be right. {remedy}"
    )
}
