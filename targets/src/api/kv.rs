//! The key-value API: read, write and compare-and-set on single keys.
//!
//! Over HTTP: `POST /kv` with a [`Request`] as JSON, for instance
//! `{"op":"cas","key":"k1","old":1,"new":2}`. The answer is a [`Response`], for instance
//! `{"result":"mismatch","seen":7}`.

use serde::{Deserialize, Deserializer, Serialize};

/// Identifies a logical operation of a client, so that a retry is applied once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Session {
    /// The client ID, which is never reused after the client has abandoned an operation. IDs
    /// increase, so a target that forgets old sessions can distinguish a new client from a
    /// forgotten one; if it cannot, it answers `definite: false`.
    pub client: u64,
    /// The number of the operation, which increases by one each time; a retry keeps it.
    pub seq: u64,
}

/// A request.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Request {
    /// The operation.
    #[serde(flatten)]
    pub op: Op,
    /// The client's session. Without it, a retry or a message duplicated by the network may be
    /// applied twice, and the answer may be that of the second copy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub session: Option<Session>,
}

/// An operation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "op", rename_all = "kebab-case")]
pub enum Op {
    /// Reads a key; `null` if it was never written.
    Read {
        /// The key.
        key: String,
    },
    /// Writes a key.
    Write {
        /// The key.
        key: String,
        /// The new value.
        value: serde_json::Value,
    },
    /// Writes `new` if the value is `old`.
    Cas {
        /// The key.
        key: String,
        /// The expected value.
        old: serde_json::Value,
        /// The new value.
        new: serde_json::Value,
    },
}

/// A response.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "result", rename_all = "kebab-case")]
pub enum Response {
    /// The value read.
    Value {
        /// `null` if the key was never written.
        value: serde_json::Value,
    },
    /// The write or compare-and-set took effect.
    Done,
    /// The compare-and-set failed because the key had another value.
    Mismatch {
        /// The value of the key; absent if it is not known.
        #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
        seen: Option<serde_json::Value>,
    },
    /// The request failed.
    Error {
        /// Whether it is certain that the request had no effect and never will.
        definite: bool,
        /// The reason, in a few words.
        reason: String,
    },
}

/// Deserializes a field that is there. Its value may be `null`, which is not the same as absent.
pub(crate) fn present<'de, D: Deserializer<'de>>(
    value: D,
) -> Result<Option<serde_json::Value>, D::Error> {
    serde_json::Value::deserialize(value).map(Some)
}
