//! Client requests on their way through the cluster, and back to the node that received them.

use crate::node::{NodeId, RequestId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The maximum number of open requests from a node's own clients, and of open proposals or reads at
/// the leader.
pub(crate) const OPEN_MAX: usize = 4096;

/// The origin of a request, to which the response goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestOrigin {
    /// The node whose client sent the request.
    pub node: NodeId,
    /// The boot count of that node, so that an answer from before a restart is recognized.
    pub boot: u64,
    /// The node's number for the request.
    pub request: u64,
}

/// The unanswered requests of a node's clients.
#[derive(Debug)]
pub(crate) struct OpenRequests {
    node: NodeId,
    boot: u64,
    open: BTreeSet<u64>,
}

impl OpenRequests {
    /// Creates the list for a node that has just started.
    pub(crate) fn new(node: NodeId, boot: u64) -> OpenRequests {
        OpenRequests { node, boot, open: BTreeSet::new() }
    }

    /// Registers a client's request.
    pub(crate) fn begin(&mut self, id: RequestId) -> RequestOrigin {
        if self.open.len() >= OPEN_MAX {
            // The oldest has waited longest and will most likely never be answered.
            self.open.pop_first();
        }
        self.open.insert(id.0);
        RequestOrigin { node: self.node, boot: self.boot, request: id.0 }
    }

    /// Returns the request to answer; `None` if it was already answered or predates a restart.
    pub(crate) fn end(&mut self, to: RequestOrigin) -> Option<RequestId> {
        let is_open = to.boot == self.boot && self.open.remove(&to.request);
        is_open.then_some(RequestId(to.request))
    }
}

/// An entry of the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Entry<C> {
    /// The command.
    pub command: C,
    /// The origin of the request.
    pub origin: RequestOrigin,
}
