//! Messages between nodes, journal records, and timers.

use super::cell::Cell;
use crate::api::kv::Session;
use crate::node::NodeId;
use crate::seed::hash;
use crate::sessions::Sessions;
use serde::{Deserialize, Serialize};

/// The kind of an object. Objects of different kinds are independent, even with the same name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// A register with one value, or with siblings.
    Register,
    /// A grow-only set.
    GSet,
    /// A set that supports removal.
    OrSet,
    /// A number that goes up and down.
    Counter,
}

/// The key of an object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Key {
    /// The kind of the object.
    pub kind: Kind,
    /// The name that clients use.
    pub name: String,
}

impl Key {
    /// Returns the position on the ring and in Merkle trees. It does not depend on the kind, so
    /// objects with the same name are on the same nodes.
    pub(super) fn position(&self) -> u64 {
        hash(self.name.as_bytes())
    }
}

/// Identifies an operation to the node that coordinates it. Includes the node's boot count, so
/// that an answer from before a restart is not taken for the answer to a new operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct OperationId {
    /// The boot count of the coordinator.
    pub boot: u64,
    /// The number of the operation.
    pub number: u64,
}

/// A message between nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Message {
    /// Reads a key.
    Get {
        /// The operation.
        id: OperationId,
        /// The key.
        key: Key,
    },
    /// The answer to a [`Get`](Message::Get).
    GetReply {
        /// The operation.
        id: OperationId,
        /// Everything that the sender has under the key, on disk.
        cell: Option<Cell>,
    },
    /// Sends an update, to be merged or to be stored as a hint.
    Put {
        /// The operation to acknowledge; absent for read repair, which needs no acknowledgement.
        id: Option<OperationId>,
        /// The key.
        key: Key,
        /// The update.
        cell: Cell,
        /// The home for which the receiver stores a hint; absent if the receiver is the home.
        hint: Option<NodeId>,
    },
    /// The acknowledgement of a [`Put`](Message::Put) that is on disk.
    Ack {
        /// The operation.
        id: OperationId,
    },
    /// The latest heartbeats that the sender has heard of.
    Gossip {
        /// The latest heartbeat of each node.
        beats: Vec<(NodeId, Beat)>,
        /// The time of the sender's hybrid clock.
        time: u64,
    },
    /// The hashes of one level of the sender's Merkle tree of the common keys.
    Compare {
        /// The branch; absent for the root.
        branch: Option<u8>,
        /// The hashes below it.
        hashes: Vec<u64>,
    },
    /// The contents of a leaf that differs.
    Leaf {
        /// The leaf.
        leaf: u8,
        /// The keys in the leaf, with the hashes of their cells.
        entries: Vec<(Key, u64)>,
    },
    /// Cells that the receiver lacks, and keys that the sender lacks.
    Cells {
        /// The cells to merge.
        cells: Vec<(Key, Cell)>,
        /// The keys whose cells are to be sent back.
        wanted: Vec<Key>,
    },
    /// Asks whether the receiver agrees that the tombstones of exactly this cell are purged.
    Collect {
        /// The key.
        key: Key,
        /// The hash of the cell.
        hash: u64,
    },
    /// Confirms a [`Collect`](Message::Collect).
    Same {
        /// The key.
        key: Key,
        /// The hash of the cell.
        hash: u64,
    },
    /// All nodes have agreed, so the tombstones can be purged.
    Purge {
        /// The key.
        key: Key,
        /// The hash that the cell must have.
        hash: u64,
        /// Only tombstones older than this are purged.
        before: u64,
    },
}

/// A heartbeat; a later one is greater.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Beat {
    /// The boot count of the node.
    pub boot: u64,
    /// The number of the heartbeat since that start.
    pub count: u64,
}

/// A journal record.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Record {
    /// The node has started for the n-th time.
    Boot(u64),
    /// An update was merged.
    Put {
        /// The key.
        key: Key,
        /// The update.
        cell: Cell,
    },
    /// A hint was stored.
    Hint {
        /// The home that it is for.
        home: NodeId,
        /// The key.
        key: Key,
        /// The update.
        cell: Cell,
    },
    /// A hint was delivered.
    Delivered {
        /// The home that it was for.
        home: NodeId,
        /// The key.
        key: Key,
    },
    /// An update that this node coordinates. A retry repeats it, and the node's next update of
    /// the key builds on it.
    Issued {
        /// The client's session.
        session: Option<Session>,
        /// The key.
        key: Key,
        /// The update.
        cell: Cell,
    },
    /// The last update of each client, in a journal that was rewritten.
    Sessions(Sessions<Cell>),
    /// The time of the hybrid clock, in a journal that was rewritten.
    Clock(u64),
    /// Tombstones were purged.
    Purged {
        /// The key.
        key: Key,
        /// The age limit: only older ones were purged.
        before: u64,
    },
}

/// A timer of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The replicas of this operation are slow, so stand-ins are asked.
    SlowReplicas(u64),
    /// This operation has timed out.
    Deadline(u64),
    /// The next heartbeat.
    Gossip,
    /// Hints are sent to homes that are available again.
    Handoff,
    /// The next comparison of Merkle trees.
    AntiEntropy,
    /// The next check for old tombstones.
    Sweep,
}
