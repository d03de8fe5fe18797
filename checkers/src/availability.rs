//! Measures how well a system served its clients: the share of operations that succeeded, their
//! latency, and the number of messages.
//!
//! Only the main phase is measured, because the operations of the final phase serve the checkers.
//! The event that begins the final phase contains the number of messages until then, as
//! `{"messages":{"all":9,"clients":4,"servers":5}}`. Takes O(n log n) time for n operations.

use crate::figures::{Availability, Figures, Quantiles};
use crate::final_phase::{self, excuse};
use crate::history::{EventType, EventView, History, OpView};
use crate::linearizable::describe::describe;
use crate::verdict::{Anomaly, CheckerReport, Valid};
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;

/// The name of this checker in reports.
pub const CHECKER: &str = "service";

/// The maximum number of unsuccessful operations that are listed.
const LISTED_MAX: usize = 8;

/// Measures a history. At least this share of the operations must have succeeded.
pub fn check(history: &History, least: f64) -> CheckerReport {
    let begin = final_phase::begin(history);
    let of_main = |op: &OpView<'_>| begin.is_none_or(|begin| op.invoke.index < begin.index);
    let (mut count, mut failed) = (0_usize, Vec::new());
    let mut spans: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    // The operation `crash` ends a client and sends no request.
    for op in history.ops().filter(of_main).filter(|op| op.f().as_str() != "crash") {
        // Only a run that was cut short leaves operations open, and they might have succeeded.
        let Some(end) = op.complete else { continue };
        count += 1;
        if op.outcome == EventType::Ok {
            spans.entry(op.f().as_str()).or_default().push(end.time().0 - op.invoke.time().0);
        } else {
            failed.push(op);
        }
    }
    let ok = count - failed.len();
    let share = if count == 0 { 1.0 } else { ok as f64 / count as f64 };
    let latencies = spans.into_iter().map(|(f, mut spans)| {
        spans.sort_unstable();
        (f.to_owned(), Quantiles::of(&spans))
    });
    let latencies = latencies.collect();
    let mut measured = Availability { operations: count, share, latencies, messages: None };
    let mut details = Map::new();
    details.insert("operations".into(), count.into());
    details.insert("ok_fraction".into(), share.into());
    details.insert("latency_ms".into(), json!(measured.latencies));
    if let Some(messages) = begin.and_then(|begin| begin.value().get("messages")) {
        let messages = Json::from(messages);
        let between_nodes = messages["servers"].as_u64().filter(|_| count > 0);
        measured.messages = between_nodes.map(|all| (all, all as f64 / count as f64));
        details.insert("messages_per_operation".into(), per_operation(&messages, count));
        details.insert("messages".into(), messages);
    }
    // The rest of a main phase that was cut short could have raised the share, but not to 100 %.
    let is_whole = begin.is_some() || least >= 1.0 || final_phase::disturbance(history).is_none();
    let mut interrupts = final_phase::nemesis_events(history, final_phase::INTERRUPTED);
    let was_aborted = interrupts.any(|event| event.value().as_str().is_some());
    let is_fair = is_whole && !was_aborted && history.nemesis().all(|it| excuse(it).is_none());
    let anomaly = (share < least && is_fair).then(|| unavailable(&failed, count, least));
    let (valid, why) = match &anomaly {
        Some(anomaly) => (Valid::False, Some(anomaly.explanation.clone())),
        None if share < least => (Valid::Unknown, final_phase::disturbance(history)),
        None => (Valid::True, None),
    };
    let figures = Figures { availability: Some(measured), ..Figures::default() };
    let anomalies = Vec::from_iter(anomaly);
    CheckerReport { details, figures, anomalies, ..CheckerReport::new(valid, why) }
}

fn per_operation(messages: &Json, operations: usize) -> Json {
    let each = |(name, count): (&String, &Json)| {
        let count = count.as_f64().filter(|_| operations > 0)?;
        Some((name.clone(), json!(count / operations as f64)))
    };
    messages.as_object().into_iter().flatten().filter_map(each).collect::<Map<_, _>>().into()
}

fn unavailable(failed: &[OpView<'_>], count: usize, least: f64) -> Anomaly {
    // Rounded down, so that 100 % means all of them.
    let share = (10_000 * (count - failed.len()) / count.max(1)) as f64 / 100.0;
    let percent = (least * 1e8).round() / 1e6;
    let wanted = if least >= 1.0 { "all".into() } else { format!("at least {percent} %") };
    let first = failed.first().map_or_default(|op| {
        let error = op.complete.and_then(EventView::error);
        let error = error.map_or_default(|error| format!(" ({error})"));
        format!(", the first was {}{error}", describe(op))
    });
    let explanation = format!(
        "{share:.2} % of the operations succeeded, but {wanted} must: {} of {count} did not \
         succeed{first}.",
        failed.len()
    );
    let ops = failed.iter().take(LISTED_MAX).map(|op| op.invoke.index).collect();
    Anomaly::of(CHECKER, "unavailable", explanation, ops)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::jsonl;

    #[test]
    fn only_the_main_phase_is_measured() {
        let text = r#"
            {"time":0,"process":0,"type":"invoke","f":"add","value":1}
            {"time":3000000,"process":0,"type":"ok","f":"add","value":1}
            {"time":4000000,"process":0,"type":"invoke","f":"add","value":2}
            {"time":5000000,"process":0,"type":"fail","f":"add","value":2,"error":"no"}
            {"time":6000000,"process":"nemesis","type":"info","f":"final-phase","value":{"messages":{"all":9,"servers":5}}}
            {"time":7000000,"process":0,"type":"invoke","f":"read","value":null}
            {"time":8000000,"process":0,"type":"fail","f":"read","value":null}"#;
        let history = jsonl::read(text.as_bytes(), "test").unwrap();
        let report = check(&history, 0.5);
        assert_eq!(report.valid, Valid::True);
        assert_eq!(report.details["latency_ms"]["add"]["p50"], 3.0);
        assert_eq!(report.details["latency_ms"].get("read"), None);
        assert_eq!(report.details["messages_per_operation"]["servers"], 2.5);
        let report = check(&history, 0.51);
        assert_eq!(report.valid, Valid::False);
        assert_eq!(report.anomalies[0].ops.len(), 1);
        assert!(
            report.why.unwrap().starts_with("50.00 % of the operations succeeded, but at least")
        );
    }
}
