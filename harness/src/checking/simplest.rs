//! Sorts anomalies for display.

use quorate_checkers::history::History;
use quorate_checkers::recovery;
use quorate_checkers::verdict::Anomaly;
use std::collections::BTreeMap;

/// Sorts anomalies by type. Simple anomalies come first, and so do the types with the simplest
/// anomalies: few operations, close to each other in time. Outages are often only a consequence,
/// and crashes are no violations, so these come last.
pub(super) fn sort_for_display(history: &History, anomalies: &mut [Anomaly]) {
    let weight = |anomaly: &Anomaly| {
        let events = anomaly.ops.iter().filter_map(|op| history.events().get(op.0 as usize));
        let times = events.map(|event| event.time().0);
        let (first, last) = times.fold((u64::MAX, 0), |(low, high), t| (low.min(t), high.max(t)));
        let rank = (anomaly.checker == recovery::CHECKER, recovery::is_crash(anomaly));
        (rank, anomaly.ops.is_empty(), anomaly.ops.len(), last.saturating_sub(first))
    };
    let mut kinds = BTreeMap::new();
    for anomaly in &*anomalies {
        let weight = weight(anomaly);
        let least = kinds.entry(anomaly.kind.clone()).or_insert(weight);
        *least = weight.min(*least);
    }
    anomalies.sort_by_cached_key(|anomaly| {
        (kinds.get(&anomaly.kind).copied(), anomaly.kind.clone(), weight(anomaly))
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_checkers::history::{OpIndex, jsonl};

    #[test]
    fn anomalies_with_few_and_close_operations_come_first() {
        let line = |time: u64| {
            format!(r#"{{"time":{time},"process":{time},"type":"invoke","f":"read","value":null}}"#)
        };
        let text = [line(0), line(10), line(90)].join("\n");
        let history = jsonl::read(text.as_bytes(), "test").unwrap();
        let anomaly = |kind: &str, ops: &[u32]| {
            Anomaly::of("", kind, String::new(), ops.iter().copied().map(OpIndex).collect())
        };
        let mut anomalies = [
            anomaly("none", &[]),
            anomaly("cycle", &[0, 1, 2]),
            anomaly("stale", &[0, 2]),
            anomaly("cycle", &[1, 2]),
            anomaly("stale", &[0, 1]),
        ];
        sort_for_display(&history, &mut anomalies);
        let order = anomalies.each_ref().map(|anomaly| (anomaly.kind.as_str(), anomaly.ops.len()));
        assert_eq!(order, [("stale", 2), ("stale", 2), ("cycle", 2), ("cycle", 3), ("none", 0)]);
        assert_eq!(anomalies[0].ops[1], OpIndex(1));
    }
}
