//! Optimistic transactions over the Raft log, at five isolation levels, without locks.
//!
//! **Complete transactions.** A transaction that a client sends in one request becomes one log
//! entry. It reads and writes at that log index and is strictly serializable. At the weaker
//! levels, the node runs it as an *interactive* transaction instead, so that other transactions
//! can come between its operations.
//!
//! **Interactive transactions.** They live in the memory of the node that the client talks to
//! ([`coordinator`]). Writes are buffered in a private [`draft`](super::draft). Reads see the state
//! that this node has applied, which is a prefix of the log, or an older version of that state
//! ([`UndoLog`](super::store::UndoLog)). Only the commit goes into the log, with the writes and the
//! keys that must not have changed since some index. Whether it commits is decided when the entry
//! is applied, in the same way on all nodes (backward validation: Kung & Robinson, *On Optimistic
//! Methods for Concurrency Control*, 1981). All its writes become visible at that one index.
//!
//! A change of leader therefore does not affect open transactions. If a transaction's node
//! crashes, the transaction is gone, and has certainly had no effect unless its commit was
//! already under way. Nothing is ever locked: a client that disappears leaves a draft that blocks
//! no other client, and that is dropped after `txn-timeout-ms` without a request.
//!
//! | level | reads see | must be unchanged at the commit | allows |
//! |---|---|---|---|
//! | `read-uncommitted` | applied writes and open drafts here | (1) | G1a, G1b, G1c |
//! | `read-committed` | applied writes here | (1) | G-single, lost-update |
//! | `snapshot` | a snapshot that includes all acknowledged writes | keys written | G2-item |
//! | `serializable` | a snapshot of the state here | keys read or written | -realtime forms |
//! | `strict-serializable` | as `snapshot` | as `serializable` | nothing |
//!
//! (1) Keys that the transaction appended to and then read. Such a read returns the list with the
//! transaction's own element at the end, which would be the wrong order if another transaction
//! had appended in the meantime.
//!
//! The levels follow Berenson et al., *A Critique of ANSI SQL Isolation Levels*, 1995, and Adya,
//! *Weak Consistency*, 1999. `snapshot` is the strong variant: at the beginning, the node asks
//! the leader for the commit index, which the leader confirms as it does for reads
//! ([`replica`](crate::replica)), and waits until it has applied the log up to there. A read-only
//! transaction needs no entry at its end: it took effect at its snapshot.
//!
//! **Answers to clients.** `aborted` is sent only if the log says so or if the commit was never
//! requested; see [`txn`](crate::api::txn) for the other answers.
//!
//! Each built-in bug is a single condition at the point where a developer could make that mistake.

mod coordinator;
mod open;

pub(super) use coordinator::Txns;

/// The isolation level of transactions: the option `isolation`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Isolation {
    /// Reads see the drafts of open transactions.
    ReadUncommitted,
    /// Each read sees what is committed at that time.
    ReadCommitted,
    /// All reads see one snapshot; of two concurrent transactions that write the same key, one
    /// aborts.
    Snapshot,
    /// Transactions behave as if they ran one after the other.
    Serializable,
    /// Transactions behave as if they ran one after the other, in an order that respects real time.
    StrictSerializable,
}

impl Isolation {
    /// All levels with their names on the command line; the default is first.
    pub const ALL: [(&'static str, Isolation); 5] = [
        ("strict-serializable", Isolation::StrictSerializable),
        ("serializable", Isolation::Serializable),
        ("snapshot", Isolation::Snapshot),
        ("read-committed", Isolation::ReadCommitted),
        ("read-uncommitted", Isolation::ReadUncommitted),
    ];

    /// Checks whether all reads of a transaction see one snapshot.
    fn has_snapshot(self) -> bool {
        self >= Isolation::Snapshot
    }

    /// Checks whether that snapshot must include everything that was acknowledged before.
    fn is_fresh(self) -> bool {
        matches!(self, Isolation::Snapshot | Isolation::StrictSerializable)
    }
}
