//! The inbox of a node, and its limits.

use crate::erased::Payload;
use crate::node::NodeId;
use tokio::sync::oneshot;

/// The maximum number of requests that wait for an answer; further ones are refused with 429.
pub(super) const REQUESTS_MAX: usize = 4096;
/// The maximum number of inputs in the inbox; senders of further ones wait.
pub(super) const INBOX_MAX: usize = 1024;

/// An input from outside the node.
pub(super) enum InboxItem {
    /// A message from a peer.
    Message { from: NodeId, message: Payload },
    /// A client's request.
    Request { request: Payload, reply: oneshot::Sender<Payload> },
    /// A request for the status of the node.
    Status(oneshot::Sender<Payload>),
}
