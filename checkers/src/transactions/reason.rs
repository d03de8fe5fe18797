//! The evidence for a data dependency between two transactions.

use super::finding::Findings;
use super::stop::Stop;
use super::table::{Action, KeyId, Table, TxnId};
use serde_json::Value as Json;

/// The placeholder for the first transaction. Keys and values show control characters as escapes.
pub(super) const A: &str = "\u{1}";
/// The placeholder for the second transaction.
pub(super) const B: &str = "\u{2}";

/// The number of pairs of micro-operations that are tried even after the time limit.
const PAIRS_MIN: usize = 256;

/// The reason why a transaction [`A`] precedes a transaction [`B`].
pub(super) struct Reason {
    pub(super) key: KeyId,
    /// The positions of the micro-operations that show it, one in each transaction.
    pub(super) ops: (usize, usize),
    /// The version that the first one wrote or read, and the version that the second one wrote.
    pub(super) before: Json,
    pub(super) after: Option<Json>,
    /// Whether the second one's append counts as the later one only because nobody read it.
    pub(super) is_unread: bool,
    /// The reason in words, with [`A`] and [`B`] in place of the transactions.
    pub(super) text: String,
}

/// Returns the pairs of micro-operations by which two transactions access the same key: that key,
/// their positions, and their actions. Ambiguous keys show no dependency, so they are left out.
pub(super) fn pairs(
    table: &Table,
    findings: &Findings,
    (a, b): (u32, u32),
    stop: &Stop<'_>,
) -> impl Iterator<Item = (KeyId, (usize, usize), (Action, Action))> {
    let first = table.ops(TxnId(a)).iter().enumerate();
    let first = first.filter(move |(_, from)| !findings.ambiguous.contains(&from.key));
    let mut second: Vec<_> = table.ops(TxnId(b)).iter().copied().enumerate().collect();
    second.sort_by_key(|(_, to)| to.key);
    let all = first.flat_map(move |(i, from)| {
        let start = second.partition_point(|(_, to)| to.key < from.key);
        let same = second[start..].iter().take_while(|(_, to)| to.key == from.key);
        same.map(|(j, to)| (from.key, (i, *j), (from.action, to.action))).collect::<Vec<_>>()
    });
    all.enumerate().take_while(move |(at, _)| *at < PAIRS_MIN || !stop.now()).map(|(_, pair)| pair)
}
