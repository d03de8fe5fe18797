//! The API of eventually consistent stores: registers with siblings, sets and counters.
//!
//! Over HTTP: `POST /kv` with a [`Request`] as JSON. The API is a superset of the key-value API
//! ([`kv`]): clients of that API read and write registers, and see only the newest sibling. A
//! request can set its quorums and include a session token. Contexts and tokens are opaque to
//! clients, which only return them to the server.

use super::kv::{self, Session};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A request.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Request {
    /// The operation.
    #[serde(flatten)]
    pub op: Op,
    /// The client's session; without it, or at another node, a retry may be applied twice.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub session: Option<Session>,
    /// The token of the client's latest response, or `""` initially. It ensures that reads are
    /// not older, and writes are newer, than everything that the client has seen. Without it,
    /// responses contain no token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
    /// The number of replicas that must answer a read; by default, the node's `read-quorum`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_quorum: Option<u16>,
    /// The number of replicas that must have a write on disk; by default, the node's
    /// `write-quorum`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_quorum: Option<u16>,
}

/// The type of a set. Sets of different types are different objects, even with the same key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SetKind {
    /// A grow-only set.
    #[default]
    GSet,
    /// An observed-remove set: an add survives a remove that has not seen it.
    OrSet,
}

/// An operation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "op", rename_all = "kebab-case")]
pub enum Op {
    /// Reads a register; `null` if it was never written or was deleted.
    Read {
        /// The key.
        key: String,
    },
    /// Writes a register.
    Write {
        /// The key.
        key: String,
        /// The new value.
        value: Value,
        /// The context of the read whose siblings this write replaces. If it is absent and
        /// siblings are enabled, the node reads first and replaces the values that it finds. It
        /// also reads first if the token names the key, but then replaces only the context's.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        context: Option<String>,
    },
    /// Compare-and-set. Always refused, because it needs consensus.
    Cas {
        /// The key.
        key: String,
        /// The expected value.
        old: Value,
        /// The new value.
        new: Value,
    },
    /// Deletes a register.
    Delete {
        /// The key.
        key: String,
        /// As in [`Op::Write`].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        context: Option<String>,
    },
    /// Adds an element to a set.
    Add {
        /// The key.
        key: String,
        /// The type of the set.
        #[serde(default)]
        set: SetKind,
        /// The element.
        element: Value,
    },
    /// Removes an element from an or-set, if this node can see it.
    Remove {
        /// The key.
        key: String,
        /// The type of the set.
        #[serde(default)]
        set: SetKind,
        /// The element.
        element: Value,
    },
    /// Reads a set.
    Elements {
        /// The key.
        key: String,
        /// The type of the set.
        #[serde(default)]
        set: SetKind,
    },
    /// Increments a counter; a negative number decrements it.
    Increment {
        /// The key.
        key: String,
        /// The increment.
        by: i64,
    },
    /// Reads a counter; 0 if it was never incremented.
    Count {
        /// The key.
        key: String,
    },
}

/// A response.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "result", rename_all = "kebab-case")]
pub enum Response {
    /// The value of a register.
    Value {
        /// The value; the newest one if there are siblings.
        value: Value,
        /// All siblings, if there are several. A write with the context replaces them.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        siblings: Vec<Value>,
        /// The context for a write that replaces the value.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        context: Option<String>,
        /// The client's new token; see [`Request::token`].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        token: Option<String>,
    },
    /// The update is on disk at the requested number of replicas.
    Done {
        /// The client's new token; see [`Request::token`].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        token: Option<String>,
    },
    /// The elements of a set.
    Elements {
        /// The elements, without duplicates.
        elements: Vec<Value>,
    },
    /// The value of a counter.
    Count {
        /// The value.
        count: i64,
    },
    /// The request failed.
    Error {
        /// Whether it is certain that the request had no effect and never will.
        definite: bool,
        /// The reason, in a few words.
        reason: String,
    },
}

impl Response {
    /// Returns the response to a remove. If it found nothing, it had no effect.
    pub fn removed(was_found: bool) -> Response {
        let reason = "the node does not have this element".into();
        let absent = Response::Error { definite: true, reason };
        if was_found { Response::Done { token: None } } else { absent }
    }
}

impl From<kv::Request> for Request {
    fn from(request: kv::Request) -> Request {
        let op = match request.op {
            kv::Op::Read { key } => Op::Read { key },
            kv::Op::Write { key, value } => Op::Write { key, value, context: None },
            kv::Op::Cas { key, old, new } => Op::Cas { key, old, new },
        };
        let session = request.session;
        Request { op, session, token: None, read_quorum: None, write_quorum: None }
    }
}

impl From<Response> for kv::Response {
    fn from(response: Response) -> kv::Response {
        match response {
            Response::Value { value, .. } => kv::Response::Value { value },
            Response::Done { .. } => kv::Response::Done,
            Response::Error { definite, reason } => kv::Response::Error { definite, reason },
            Response::Elements { .. } | Response::Count { .. } => {
                let reason = "a response from another API".to_owned();
                kv::Response::Error { definite: false, reason }
            }
        }
    }
}

impl Op {
    /// Checks whether the operation is read-only.
    pub fn is_read_only(&self) -> bool {
        matches!(self, Op::Read { .. } | Op::Elements { .. } | Op::Count { .. })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn key_value_requests_parse_as_store_requests() {
        let session = Some(Session { client: 3, seq: 9 });
        let op = kv::Op::Write { key: "k".into(), value: json!(7) };
        let plain = kv::Request { op, session };
        let text = serde_json::to_string(&plain).unwrap();
        let read: Request = serde_json::from_str(&text).unwrap();
        assert_eq!(read, Request::from(plain));
    }

    #[test]
    fn store_responses_parse_as_key_value_responses() {
        let answer = Response::Value {
            value: json!(2),
            siblings: vec![json!(1), json!(2)],
            context: Some("c".into()),
            token: Some("t".into()),
        };
        let text = serde_json::to_string(&answer).unwrap();
        let seen: kv::Response = serde_json::from_str(&text).unwrap();
        assert_eq!(seen, kv::Response::Value { value: json!(2) });
        assert_eq!(kv::Response::from(answer), seen);
    }

    #[test]
    fn requests_are_the_same_after_a_round_trip_through_json() {
        let request = Request {
            op: Op::Add { key: "s".into(), set: SetKind::OrSet, element: json!(5) },
            session: None,
            token: Some(String::new()),
            read_quorum: Some(1),
            write_quorum: None,
        };
        let text = serde_json::to_string(&request).unwrap();
        assert!(text.contains(r#""set":"or-set""#), "{text}");
        assert!(text.contains(r#""read-quorum":1"#), "{text}");
        assert_eq!(serde_json::from_str::<Request>(&text).unwrap(), request);
    }
}
