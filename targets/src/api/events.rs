//! The API of event stores: streams of events, the feed of all events, and a view of them.
//!
//! An append is a transaction of two requests, as in an application with a SQL database. The store
//! answers `append` with a [`Transaction`], and the client continues with a `commit`.

use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The feed. Each has its own streams, positions and view.
    pub feed: String,
    /// The operation.
    #[serde(flatten)]
    pub op: Op,
}

/// An operation on a feed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "op", rename_all = "kebab-case")]
pub enum Op {
    /// Begins to append an event.
    Append(Append),
    /// Completes an append. It may be repeated.
    Commit(Transaction),
    /// Reads the next events.
    Poll {
        /// The last position that the reader has seen.
        after: u64,
    },
    /// Reads the sum of the events. It is refused until the view has reached a position.
    View {
        /// That position.
        token: u64,
    },
    /// Reads the number of events in a stream.
    Version {
        /// The stream.
        stream: String,
    },
}

/// An event for a stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Append {
    /// The stream.
    pub stream: Arc<str>,
    /// The event, a number to add. It also identifies the command, which takes effect only once.
    pub event: u32,
    /// The version that the stream must have; `None` if any will do.
    pub expected: Option<u64>,
}

/// An append that has begun.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transaction {
    /// The append.
    pub append: Append,
    /// The version of its stream at the beginning.
    pub version: u64,
    /// Its position, if the store draws positions at the beginning.
    pub position: Option<u64>,
}

/// A response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum Response {
    /// The append has begun, and the client has to commit it.
    Begun(Transaction),
    /// The event is committed.
    Appended {
        /// Its position in the feed.
        position: u64,
        /// Its number in its stream, from 1.
        version: u64,
    },
    /// The append was rejected, because its stream does not have the expected version.
    Conflict,
    /// The append was aborted: readers had waited too long, or a later one of its stream won.
    Aborted,
    /// The next events.
    Polled {
        /// The position, the event and the version of each.
        events: Vec<[u64; 3]>,
    },
    /// The view.
    View {
        /// The position of the last event that it includes.
        position: u64,
        /// The sum of the events.
        sum: u64,
    },
    /// The version of a stream.
    Version {
        /// The number of its events.
        version: u64,
    },
    /// The request failed, or its outcome is unknown.
    Error {
        /// Whether it is certain that the request had no effect and never will.
        definite: bool,
        /// The reason.
        reason: String,
    },
}
