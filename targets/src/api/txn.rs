//! The transactional API: reads and writes of several keys that take effect atomically.
//!
//! Over HTTP: `POST /txn` with a [`Request`] as JSON. A transaction can be sent in one request:
//!
//! ```text
//! {"op":"txn","ops":[["r","x",null],["append","y",3]]}
//! {"result":"committed","ops":[["r","x",[1,2]],["append","y",3]]}
//! ```
//!
//! At an isolation level below the strictest, a target answers such a request by beginning an
//! interactive transaction, as it does for `{"op":"begin"}`. The client then sends the operations
//! one by one, and the commit:
//!
//! ```text
//! {"result":"begun","txn":{"boot":1,"number":7}}
//! {"op":"step","txn":{"boot":1,"number":7},"number":1,"step":["r","x",null]}
//! {"result":"step","step":["r","x",[1,2]]}
//! {"op":"commit","txn":{"boot":1,"number":7}}
//! {"result":"committed"}
//! ```

use super::kv::Session;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The kind of an operation in a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// Reads the value of a key; `null` if it was never written.
    R,
    /// Writes a value.
    W,
    /// Appends a value to a list; a key that was never written counts as an empty list.
    Append,
    /// Adds a number; a key that was never written counts as 0. Returns the sum.
    Add,
    /// Subtracts a number; aborts the transaction if the result would be negative.
    Take,
    /// Writes a value if the key was never written. Returns the value of the key.
    Init,
    /// Reads the values of all keys that begin with this prefix, in the order of the keys.
    Scan,
    /// Aborts the transaction if any key that begins with this prefix has a value.
    None,
}

impl Kind {
    /// Checks whether the operation changes nothing.
    pub fn is_read_only(self) -> bool {
        matches!(self, Kind::R | Kind::Scan | Kind::None)
    }
}

/// An operation in a transaction; in JSON `[kind, key, value]`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MicroOp(pub Kind, pub String, pub Value);

/// The ID of an interactive transaction, valid at the node that began it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TxnId {
    /// The boot count of the node.
    pub boot: u64,
    /// The number of the transaction since that start.
    pub number: u64,
}

/// A request.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Request {
    /// The operation.
    #[serde(flatten)]
    pub op: Op,
    /// The client's session: transactions and commits with the same session are applied once.
    /// Without it, a retry or a message duplicated by the network may be applied twice, and the
    /// answer may be that of the second copy. In `shards`, a retry must go to the same node, except
    /// with `commit=spanner`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub session: Option<Session>,
}

/// An operation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "op", rename_all = "kebab-case")]
pub enum Op {
    /// Executes a complete transaction.
    Txn {
        /// The operations in order.
        ops: Vec<MicroOp>,
        /// How long a client of an SQL database waits before the last operation of the
        /// transaction, in milliseconds. Other clients ignore it.
        #[serde(default, skip_serializing_if = "crate::sim::is_default")]
        pause_ms: u64,
    },
    /// Begins an interactive transaction.
    Begin,
    /// Executes the next operation of an interactive transaction.
    Step {
        /// The transaction.
        txn: TxnId,
        /// The number of the operation, from 1. A retry gets the same answer and is not executed.
        number: u32,
        /// The operation.
        step: MicroOp,
    },
    /// Commits an interactive transaction.
    Commit {
        /// The transaction.
        txn: TxnId,
    },
    /// Aborts an interactive transaction.
    Rollback {
        /// The transaction.
        txn: TxnId,
    },
}

/// A response.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "result", rename_all = "kebab-case")]
pub enum Response {
    /// An interactive transaction has begun.
    Begun {
        /// The ID of the transaction.
        txn: TxnId,
    },
    /// The operation was executed.
    Step {
        /// The operation, with its result in place of the value.
        step: MicroOp,
    },
    /// The transaction is committed.
    Committed {
        /// For a transaction that was sent in one request, its operations with their results.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        ops: Vec<MicroOp>,
    },
    /// The transaction is committed, and the database has given it a timestamp.
    CommittedAt {
        /// Its operations with their results.
        ops: Vec<MicroOp>,
        /// The time at which it read and wrote, in microseconds since the Unix epoch.
        time: i64,
    },
    /// The transaction had no effect and never will; this also applies to all other attempts.
    Aborted {
        /// The reason, in a few words.
        reason: String,
    },
    /// The node does not know this interactive transaction, or no longer knows it. If its commit
    /// was requested before, it may have taken effect.
    Gone {
        /// The reason, in a few words.
        reason: String,
    },
    /// This request had no effect and never will; it can be repeated.
    Refused {
        /// The reason, in a few words.
        reason: String,
    },
    /// The outcome of this request is unknown.
    Unknown {
        /// The reason, in a few words.
        reason: String,
    },
}
