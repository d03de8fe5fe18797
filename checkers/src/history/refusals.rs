//! Results of adds that may mean that the add was refused, although it was recorded as `ok`.

use super::{EventType, History, OpView};
use crate::linearizable::{Returns, returns, success};
use crate::value::{Name, Value};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of statuses of which all combinations are tried.
const STATUSES_MAX: usize = 3;

/// The name of an add, and its result.
type Status<'a> = (&'a Name, &'a Value);

impl History {
    /// Returns a history for each choice of statuses that may be refusals. In it, the adds with
    /// these statuses have failed. All events keep their indices.
    pub fn with_refused_adds(&self) -> Vec<History> {
        let statuses = self.unclear_statuses();
        let bit = |at: usize| 1_usize << at.min(STATUSES_MAX - 1);
        let bits: BTreeMap<_, _> =
            statuses.iter().enumerate().map(|(at, it)| (*it, bit(at))).collect();
        let history = |choice: usize| {
            let is_chosen = |status| bits.get(&status).is_some_and(|bit| bit & choice != 0);
            let mut events = self.events().to_vec();
            let refused = self.adds().filter(|(_, status)| is_chosen(*status));
            for end in refused.filter_map(|(op, _)| op.end()) {
                events[end.0 as usize].kind = EventType::Fail;
            }
            self.with_events(events.into_iter())
        };
        (1..1 << statuses.len().min(STATUSES_MAX)).map(history).collect()
    }

    /// Returns the adds that were recorded as `ok`.
    fn adds(&self) -> impl Iterator<Item = (OpView<'_>, Status<'_>)> {
        let adds = self.ops().filter(is_add);
        adds.filter_map(|op| Some((op, (op.f(), op.output()?))))
    }

    /// Returns 0 and 1 if they are the only results of a counter's adds, and words such as `"full"`
    /// if the results differ. A text with a digit is an identifier, unless it repeats. A status
    /// means success if it is `ok`, or if an item was found whose only add had it.
    fn unclear_statuses(&self) -> BTreeSet<Status<'_>> {
        let found =
            || self.ops().filter(|op| !is_add(op)).filter_map(|op| Some((op, op.output()?)));
        let is_counter = found().any(|(op, sum)| op.verb() == "read" && sum.as_int().is_some());
        let numbers = if is_counter { returns(self) } else { BTreeMap::new() };
        let (mut counts, mut by_item) = (BTreeMap::new(), BTreeMap::new());
        for (_, status) in
            self.adds().filter(|(op, (_, it))| it.as_str().is_some() && *it != op.input())
        {
            *counts.entry(status).or_insert(0) += 1;
        }
        let mut totals = BTreeMap::new();
        for op in self.ops().filter(is_add).filter(|_| !counts.is_empty()) {
            *totals.entry(op.f()).or_insert(0) += usize::from(op.output().is_some());
            by_item.entry((op.key(), op.input())).and_modify(|it| *it = None).or_insert(Some(op));
        }
        counts.retain(|(f, text), count| {
            let text = text.as_str().unwrap_or_default();
            let is_word = *count > 1 || !text.contains(char::is_numeric);
            is_word && *count < totals[f] && !text.eq_ignore_ascii_case("ok")
        });
        for (op, result) in found().filter(|_| !is_counter && !by_item.is_empty()) {
            let result = match op.verb() {
                "contains" | "remove" | "delete" if success(&op) == Some(true) => op.input(),
                "contains" | "remove" | "delete" => continue,
                _ => result,
            };
            for item in result.as_items().unwrap_or_default().iter().chain([result]) {
                if let Some(Some(add)) = by_item.get(&(op.key(), item))
                    && let Some(result) = add.output()
                {
                    counts.remove(&(add.f(), result));
                }
            }
        }
        let is_bit = |(f, result): &Status<'_>| {
            result.as_int().is_some() && numbers.get(*f) == Some(&Returns::Bits)
        };
        counts.into_keys().chain(self.adds().map(|(_, status)| status).filter(is_bit)).collect()
    }
}

fn is_add(op: &OpView<'_>) -> bool {
    matches!(op.verb(), "add" | "broadcast" | "enqueue" | "insert" | "push")
}
