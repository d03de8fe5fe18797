//! Turns a failure of the search into an anomaly with an explanation.

use super::describe::{CHECKER, describe, events, of_key, success};
use super::refusal;
use super::search::{self, Failure};
use crate::evidence::{Alternative, Evidence, LinearizedOperation, LongestPrefix};
use crate::history::{EventType, KeyGroup, OpView};
use crate::verdict::Anomaly;
use serde_json::Value as Json;

/// The maximum number of operations that are shown from the end of the longest linearizable prefix.
const SHOWN_MAX: usize = 200;

/// Creates the anomaly. `op` returns the operation for the index of a call, and `state` formats a
/// state.
pub(crate) fn anomaly<'a, S>(
    group: &KeyGroup<'a>,
    failure: &Failure<S>,
    op: impl Fn(usize) -> OpView<'a>,
    state: impl Fn(&S) -> Json,
) -> Anomaly {
    let culprit = op(failure.call);
    let states: Vec<Json> = failure.alternatives.iter().map(|one| state(&one.state)).collect();
    let skipped = failure.order.len().saturating_sub(SHOWN_MAX);
    let placed = failure.order[skipped..].iter().map(|placed| LinearizedOperation {
        operation: (&op(placed.call)).into(),
        state: state(&placed.state),
    });
    let alternatives = failure.alternatives.iter();
    let dead_end = LongestPrefix {
        prefix_end: culprit.complete.map(|event| event.index.0),
        states_before: states.clone(),
        alternatives: alternatives.map(|one| alternative(one, &culprit, &op, &state)).collect(),
        configurations: failure.configurations,
        linearized: placed.collect(),
        linearized_earlier: skipped,
        left_out: None,
    };
    let evidence = Evidence {
        key: group.key.map(Json::from),
        operation: Some((&culprit).into()),
        longest_prefix: Some(dead_end),
        ..Evidence::default()
    };
    let kind = pattern(group, failure, &culprit, &op);
    let text = sentence(group, &culprit, &states, failure.order.len());
    Anomaly { evidence, ..Anomaly::of(CHECKER, kind, text, events([culprit])) }
}

/// Returns the type of the anomaly if it follows from the operation that could not be
/// placed.
fn pattern<'a, S>(
    group: &KeyGroup<'a>,
    failure: &Failure<S>,
    culprit: &OpView<'a>,
    op: &impl Fn(usize) -> OpView<'a>,
) -> &'static str {
    let takes = |op: &OpView<'_>| matches!(op.verb(), "dequeue" | "pop" | "poll" | "peek");
    let mut placed = failure.order.iter().map(|placed| op(placed.call));
    let seen = culprit.output().filter(|seen| !seen.is_null());
    match (culprit.verb(), seen) {
        (_, None) if takes(culprit) => "false-empty",
        (_, seen) if takes(culprit) => {
            let begun = group.ops().filter(|op| !culprit.precedes(op) && !takes(op));
            let done =
                begun.filter(|op| op.outcome != EventType::Fail && success(op) != Some(false));
            let adds = done.filter(|op| Some(op.input()) == seen).count();
            let taken = placed.filter(|op| op.verb() != "peek" && takes(op) && op.output() == seen);
            if adds == 0 {
                "phantom"
            } else if taken.count() >= adds {
                "duplicated"
            } else {
                "reordered"
            }
        }
        ("read", seen) => {
            let wrote = |op: OpView<'a>| {
                op.outcome != EventType::Fail
                    && matches!(op.verb(), "write" | "cas")
                    && Some(op.written()) == seen
            };
            if placed.any(wrote) { "stale-read" } else { "nonlinearizable" }
        }
        (f @ ("contains" | "remove" | "delete" | "add" | "insert"), _)
            if failure.order.is_empty()
                && success(culprit) == Some(!matches!(f, "add" | "insert")) =>
        {
            "phantom"
        }
        ("cas", _) if culprit.outcome == EventType::Fail => "contradictory-cas",
        _ => "nonlinearizable",
    }
}

fn sentence(group: &KeyGroup<'_>, culprit: &OpView<'_>, states: &[Json], placed: usize) -> String {
    let mut possible: Vec<String> = states.iter().take(5).map(Json::to_string).collect();
    if states.len() > possible.len() {
        possible.push("another one".to_owned());
    }
    let state = match possible.as_slice() {
        [one] => format!("the state must have been {one}"),
        many => format!("the state may have been {}", many.join(" or ")),
    };
    let after = match placed {
        0 => "at the start".to_owned(),
        1 => "after the one operation that can be ordered".to_owned(),
        many => format!("after the {many} operations that can be ordered"),
    };
    let failed = if culprit.outcome == EventType::Fail { "the failure of " } else { "" };
    let found = refusal(culprit).flatten().map_or_default(|it| format!(", which found {it}"));
    format!(
        "No order of the operations{} explains {failed}{}{found}: {after}, {state}, and this result is \
         impossible in that state, even after any of the operations that were still open.",
        of_key(group.key),
        describe(culprit),
    )
}

fn alternative<'a, S>(
    alternative: &search::Alternative<S>,
    culprit: &OpView<'a>,
    op: &impl Fn(usize) -> OpView<'a>,
    state: &impl Fn(&S) -> Json,
) -> Alternative {
    let list = |calls: &[usize]| calls.iter().map(|call| (&op(*call)).into()).collect();
    let shown = state(&alternative.state);
    let open: Vec<String> =
        alternative.possible.iter().take(5).map(|call| describe(&op(*call))).collect();
    let rest = match open.as_slice() {
        [] => "and no open operation can take effect first".to_owned(),
        open => format!("even after {}", open.join(" or ")),
    };
    let why = format!("in state {shown}, {} is impossible, {rest}", culprit.f());
    Alternative {
        possible: list(&alternative.possible),
        impossible: list(&alternative.impossible),
        state: shown,
        why,
    }
}
