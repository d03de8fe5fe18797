//! The API of message queues with at-least-once delivery.
//!
//! A `dequeue` receives the next message *and* acknowledges it. A database that only delivers the
//! message answers with a [`DeliveryTag`], and the client continues with a `settle`.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::fmt;

/// A request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "op", rename_all = "kebab-case")]
pub enum Request {
    /// Adds a message to a queue.
    Enqueue {
        /// The queue.
        queue: String,
        /// The message.
        value: Value,
    },
    /// Receives the next message.
    Dequeue {
        /// The queue.
        queue: String,
    },
    /// Acknowledges a message, which the client has processed.
    Settle {
        /// The tag of the delivery.
        tag: DeliveryTag,
    },
    /// Returns the *dead letters* to a queue: messages that were delivered too often without
    /// being settled.
    Redrive {
        /// The queue.
        queue: String,
    },
}

/// Identifies a delivery. If a message is delivered again, the tag is different.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct DeliveryTag {
    /// The term of the leader that delivered the message.
    pub term: u64,
    /// The number of the delivery in that term.
    pub number: u64,
}

impl fmt::Display for DeliveryTag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.term, self.number)
    }
}

/// A response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum Response {
    /// The request was executed.
    Done,
    /// The queue is empty.
    Empty,
    /// A message that the client has to settle.
    Delivered {
        /// The message.
        value: Value,
        /// The tag for settling it.
        tag: DeliveryTag,
    },
    /// The final result of a `dequeue`: a message.
    Received {
        /// The message.
        value: Value,
        /// Whether the queue has confirmed that it will not deliver the message again.
        is_settled: bool,
    },
    /// The delivery was already settled, or the message has returned to the queue.
    UnknownDelivery,
    /// The request failed, or its outcome is unknown.
    Error {
        /// Whether it is certain that the request had no effect and never will.
        definite: bool,
        /// The reason.
        reason: String,
    },
}
