//! Client requests, log commands and their responses, for both APIs of the store.
//!
//! A client's request is not always the command in the log: an interactive transaction lives at
//! one node (see [`txn`](super::txn)), and only its commit becomes an entry.
//!
//! In JSON, the two APIs are distinguished by their fields and not by an extra tag, so that HTTP
//! responses and journals have exactly the format that each API documents.

use crate::api::kv::{self, Session};
use crate::api::txn::{self, MicroOp};
use crate::api::{self};
use crate::replica::Index;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// A client's request.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(untagged)]
pub enum Request {
    /// A request in the key-value API.
    Kv(kv::Request),
    /// A request in the transactional API.
    Txn(txn::Request),
}

/// A command: sent to the leader and, if it has an effect, stored in a log entry.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Command {
    /// A read, write or compare-and-set of one key.
    Kv(kv::Request),
    /// A transaction.
    Txn(Transact),
}

/// A transaction as stored in the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Transact {
    /// The operations.
    #[serde(flatten)]
    pub work: Work,
    /// The client session that sent it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub session: Option<Session>,
}

/// The operations of a transaction.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "work", rename_all = "kebab-case")]
pub enum Work {
    /// A complete transaction; all its operations, reads included, take effect at this log index.
    Complete {
        /// The operations.
        ops: Vec<MicroOp>,
    },
    /// The commit of an interactive transaction: its writes, provided that no other transaction
    /// has changed the listed keys.
    Commit {
        /// Keys that must not have changed after these log indexes.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        unchanged: BTreeMap<String, Index>,
        /// Key prefixes: no key with such a prefix may have changed after this log index.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        unchanged_below: BTreeMap<String, Index>,
        /// Writes and appends, in order.
        writes: Vec<Write>,
    },
    /// Asks the leader for an index that covers everything acknowledged so far. Never in the log.
    ReadIndex,
}

/// A change to one key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Write {
    /// Sets the key to this value.
    Set(String, Value),
    /// Appends this value to the key's list.
    Append(String, Value),
}

/// A response to a client, or to the node that forwarded the command.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Response {
    /// A response in the key-value API.
    Kv(kv::Response),
    /// A response in the transactional API.
    Txn(txn::Response),
    /// Never sent to clients: everything acknowledged so far is at or before this index.
    ReadIndex {
        /// The log index.
        index: Index,
    },
}

/// The operations of the transactional API; all others belong to the key-value API.
const TXN_OPS: [&str; 5] = ["txn", "begin", "step", "commit", "rollback"];

impl<'de> Deserialize<'de> for Request {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Request, D::Error> {
        let value = Value::deserialize(deserializer)?;
        let op = value.get("op").and_then(Value::as_str).unwrap_or_default();
        // The chosen API's own error says more than "no variant matches".
        if TXN_OPS.contains(&op) {
            txn::Request::deserialize(value).map(Request::Txn).map_err(D::Error::custom)
        } else {
            kv::Request::deserialize(value).map(Request::Kv).map_err(D::Error::custom)
        }
    }
}

impl TryFrom<api::Request> for Request {
    type Error = api::Request;

    fn try_from(request: api::Request) -> Result<Request, api::Request> {
        match request {
            api::Request::Kv(request) => Ok(Request::Kv(request)),
            api::Request::Txn(request) => Ok(Request::Txn(request)),
            other => Err(other),
        }
    }
}

impl From<Response> for api::Response {
    fn from(response: Response) -> api::Response {
        match response {
            Response::Kv(response) => api::Response::Kv(response),
            Response::Txn(response) => api::Response::Txn(response),
            Response::ReadIndex { .. } => {
                let reason =
                    "the response is a log index, which is not meant for clients".to_owned();
                api::Response::Txn(txn::Response::Unknown { reason })
            }
        }
    }
}

impl Write {
    /// Returns the key that is changed.
    pub fn key(&self) -> &str {
        match self {
            Write::Set(key, _) | Write::Append(key, _) => key,
        }
    }

    /// Returns the key's value after this change. An append to a value that is not a list replaces
    /// the value by a new list; that happens only after a race that the isolation level allows.
    pub(super) fn apply_to(&self, before: Value) -> Value {
        match (self, before) {
            (Write::Set(_, value), _) => value.clone(),
            (Write::Append(_, last), Value::Array(mut list)) => {
                list.push(last.clone());
                Value::Array(list)
            }
            (Write::Append(_, last), _) => Value::Array(vec![last.clone()]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::txn::{Kind, Op, TxnId};
    use serde_json::json;

    #[test]
    fn requests_are_distinguished_by_their_fields() {
        let step = MicroOp(Kind::Append, "x".into(), json!(3));
        let txn = TxnId { boot: 1, number: 2 };
        let session = Some(Session { client: 4, seq: 5 });
        let check = |text: Value, request: Request| {
            assert_eq!(serde_json::to_value(&request).unwrap(), text);
            assert_eq!(serde_json::from_value::<Request>(text).unwrap(), request);
        };
        let read = kv::Request { op: kv::Op::Read { key: "x".into() }, session: None };
        check(json!({"op": "read", "key": "x"}), Request::Kv(read));
        let text = json!({"op": "step", "txn": {"boot": 1, "number": 2}, "number": 1,
                          "step": ["append", "x", 3]});
        let op = Op::Step { txn, number: 1, step: step.clone() };
        check(text, Request::Txn(txn::Request { op, session: None }));
        let writes = vec![Write::Set("x".into(), json!(1)), Write::Append("y".into(), json!(2))];
        let unchanged = BTreeMap::from([("x".to_owned(), Index(7))]);
        let commit = Work::Commit { unchanged, unchanged_below: BTreeMap::new(), writes };
        for work in [Work::Complete { ops: vec![step.clone()] }, commit, Work::ReadIndex] {
            let command = Command::Txn(Transact { work, session });
            let text = serde_json::to_string(&command).unwrap();
            assert_eq!(serde_json::from_str::<Command>(&text).unwrap(), command, "{text}");
        }
    }

    #[test]
    fn responses_are_the_same_after_a_round_trip_through_json() {
        let reason = || "why".to_owned();
        let responses = [
            Response::Kv(kv::Response::Done),
            Response::Kv(kv::Response::Error { definite: true, reason: reason() }),
            Response::Txn(txn::Response::Committed { ops: Vec::new() }),
            Response::Txn(txn::Response::Aborted { reason: reason() }),
            Response::Txn(txn::Response::Refused { reason: reason() }),
            Response::Txn(txn::Response::Unknown { reason: reason() }),
            Response::ReadIndex { index: Index(3) },
        ];
        for response in responses {
            let text = serde_json::to_string(&response).unwrap();
            assert_eq!(serde_json::from_str::<Response>(&text).unwrap(), response, "{text}");
        }
    }

    #[test]
    fn errors_in_requests_come_from_the_intended_api() {
        let error = |text: &str| serde_json::from_str::<Request>(text).unwrap_err().to_string();
        assert!(error(r#"{"op":"step"}"#).contains("txn"), "{}", error(r#"{"op":"step"}"#));
        assert!(error(r#"{"op":"wirte","key":"x"}"#).contains("wirte"));
    }
}
