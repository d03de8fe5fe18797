//! The evidence for a data dependency between two transactions.

use super::table::KeyId;
use serde_json::Value as Json;

/// The placeholder for the first transaction. Keys and values show control characters as escapes.
pub(super) const A: &str = "\u{1}";
/// The placeholder for the second transaction.
pub(super) const B: &str = "\u{2}";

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
