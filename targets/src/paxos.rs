//! A linearizable key-value store, replicated by Multi-Paxos with flexible quorums.
//!
//! Sources: Lamport, *Paxos Made Simple*, 2001 (section numbers refer to it); van Renesse &
//! Altinbuken, *Paxos Made Moderately Complex*, 2015; Howard, Malkhi & Spiegelman, *Flexible
//! Paxos*, 2016.
//!
//! The nodes agree on one value for each slot of a log, and apply the log in order. Each file
//! covers one idea:
//!
//! | file | idea | source |
//! |---|---|---|
//! | `ballot` | proposal numbers | section 2.5 |
//! | `acceptor` | promises and accepted values | section 2.2 |
//! | `leader` | electing a leader, and proposing values | sections 2.2 to 2.5 and 3 |
//! | `follower` | answering a leader, and learning chosen values | section 2.3 |
//! | `heartbeat` | announcing chosen slots, and confirming reads | |
//! | `group` | a member of a Paxos group, as a protocol for a [`Replica`] | |
//! | `invariants` | properties that must hold across all nodes at any time | section 2.1 |
//!
//! **Comparison with Raft.** Sessions and state machine are those of [`raft-kv`](crate::raft), so
//! the two stores differ only in their consensus protocol. In Raft, only a node with the complete
//! log can be elected, and entries flow only from the leader to the others. Here, any node can be
//! elected, and a new leader begins by asking for the values that it lacks. The log may have holes
//! for a while, and several leaders may propose the same value in turn. The acceptor also serves
//! single decisions, as in Paxos Commit.
//!
//! Each built-in bug (see [`crate::bugs`]) is a single condition at the point where a developer
//! could make that mistake.

mod acceptor;
mod ballot;
mod group;
pub mod invariants;

/// A slot of the log.
pub use crate::replica::Index as Slot;
pub use acceptor::{Acceptor, Proposal};
pub use ballot::Ballot;
pub use group::{Group, GroupMessage, GroupRecord, GroupTimer};

use crate::raft::Machine;
use crate::replica::{LogValue, Replica};

/// A node with the state machine `M`, replicated by Paxos.
pub type PaxosReplica<M> = Replica<M, Group<LogValue<M>>>;

/// A node of the Paxos store.
pub type PaxosKv = PaxosReplica<Machine>;
