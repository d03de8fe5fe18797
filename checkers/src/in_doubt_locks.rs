//! Measures how long in-doubt transactions kept keys locked.
//!
//! A participant that has voted for a transaction must keep its locks until it learns the
//! outcome. If the node that knows the outcome is down or cut off, the keys stay locked although
//! their own node is up. That violates no guarantee, so it is measured and never reported as a
//! violation.
//!
//! The database reports such a lock in the error of an operation that it refuses: a text that
//! names the key and the transaction, and ends with [`IN_DOUBT`]. Equal texts refer to the same
//! lock. It was held at least from the end of the first such operation to the start of the last.
//! After a second without refusals a new block begins, because the key's node may have been down.

use crate::history::{EventType, History, Nanos, OpIndex, OpView};
use crate::verdict::{CheckerReport, Valid};
use serde_json::json;
use std::collections::BTreeMap;

/// The end of the error message of an operation that met such a lock.
pub const IN_DOUBT: &str = ", which is in doubt";

/// The maximum time between two refusals of one block.
const PAUSE_MAX: Nanos = Nanos(1_000_000_000);

/// A period in which an in-doubt transaction kept a key locked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InDoubtLock {
    /// The key and the transaction, in the words of the database.
    pub lock: String,
    /// The end of the first refused operation.
    pub begin: Nanos,
    /// The start of the last refused operation.
    pub end: Nanos,
    /// The number of refused operations.
    pub refused: usize,
    /// The first and the last refused operation.
    pub ops: [OpIndex; 2],
}

impl InDoubtLock {
    /// Returns the minimum duration of the block.
    pub fn length(&self) -> Nanos {
        Nanos(self.end.0.saturating_sub(self.begin.0))
    }
}

/// Returns the longest in-doubt lock of a history, or `None` if no operation met such a lock. Takes
/// linear time.
pub fn longest(history: &History) -> Option<InDoubtLock> {
    let mut open: BTreeMap<&str, InDoubtLock> = BTreeMap::new();
    let mut over = Vec::new();
    for op in history.ops() {
        let (Some(lock), Some(end)) = (lock(&op), op.complete) else { continue };
        let (from, until) = (op.invoke.time(), end.time());
        if let Some(block) = open.get_mut(lock)
            && from.0.saturating_sub(block.end.0.max(block.begin.0)) <= PAUSE_MAX.0
        {
            block.begin = block.begin.min(until);
            block.end = block.end.max(from);
            block.refused += 1;
            block.ops[1] = op.invoke.index;
            continue;
        }
        let ops = [op.invoke.index; 2];
        let block = InDoubtLock { lock: lock.to_owned(), begin: until, end: from, refused: 1, ops };
        over.extend(open.insert(lock, block));
    }
    over.into_iter().chain(open.into_values()).max_by_key(InDoubtLock::length)
}

/// Returns the error text that identifies the lock, if an in-doubt transaction held it.
fn lock<'a>(op: &OpView<'a>) -> Option<&'a str> {
    let refusal = op.complete.filter(|_| op.outcome == EventType::Fail)?;
    refusal.error_detail()?.as_str().filter(|text| text.ends_with(IN_DOUBT))
}

/// Reports the longest in-doubt lock. The report is always valid.
pub fn check(history: &History) -> CheckerReport {
    let mut details = serde_json::Map::new();
    let why = longest(history).map(|block| {
        let ms = block.length().0 as f64 / 1e6;
        details.insert("longest_in_doubt_lock_ms".into(), json!(ms));
        details.insert("lock".into(), json!(block.lock));
        details.insert("refused".into(), json!(block.refused));
        details.insert("ops".into(), json!(block.ops.map(|op| op.0)));
        format!("longest in-doubt lock {:.1} s: {}", ms / 1e3, block.lock)
    });
    CheckerReport { details, ..CheckerReport::new(Valid::True, why) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::jsonl;

    /// Measures operations given as `process invoked completed outcome error`, with times in
    /// milliseconds.
    fn measured(ops: &[(u32, u64, u64, &str, &str)]) -> Option<(u64, usize)> {
        let mut events: Vec<(u64, String)> = Vec::new();
        for (process, from, until, kind, error) in ops {
            let event = |at: u64, kind: &str, error: &str| {
                let error = json!(["aborted", error]);
                let time = at * 1_000_000;
                json!({"time": time, "process": process, "type": kind, "f": "txn", "error": error})
            };
            events.push((*from, event(*from, "invoke", "").to_string()));
            events.push((*until, event(*until, kind, error).to_string()));
        }
        events.sort();
        let text: String = events.into_iter().map(|(_, line)| line + "\n").collect();
        let history = jsonl::read(text.as_bytes(), "test").unwrap();
        longest(&history).map(|block| (block.length().0 / 1_000_000, block.refused))
    }

    #[test]
    fn a_block_lasts_while_one_lock_refuses_operations() {
        let (x, y) = ("x is locked by n1.1.7, which is in doubt", "y is locked, which is in doubt");
        assert_eq!(measured(&[(0, 0, 5, "ok", ""), (0, 10, 15, "fail", "a conflict")]), None);
        assert_eq!(measured(&[(0, 0, 5, "fail", x)]), Some((0, 1)));
        let one = [(0, 0, 5, "fail", x), (1, 300, 310, "fail", y), (0, 700, 710, "fail", x)];
        assert_eq!(measured(&one), Some((695, 2)), "each lock for itself");
        let unsure = [(0, 0, 5, "fail", x), (0, 700, 710, "info", x)];
        assert_eq!(measured(&unsure), Some((0, 1)), "a lost answer proves nothing");
        let pause = [(0, 0, 5, "fail", x), (0, 400, 405, "fail", x), (0, 1_600, 1_610, "fail", x)];
        assert_eq!(measured(&pause), Some((395, 2)), "the node may have been down");
    }
}
