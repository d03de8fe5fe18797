//! Messages between nodes, journal records, and timers.

use super::consensus::VoteConsensus;
use super::id::TxnId;
use super::locks::Locks;
use super::outcomes::Outcomes;
use crate::api::kv::Session;
use crate::api::txn::{self, MicroOp};
use crate::node::NodeId;
use crate::paxos::Ballot;
use crate::raft::{Index, Store, UndoLog, Write};
use crate::sessions::{RequestStatus, Sessions};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Operations with their positions in the whole transaction.
pub type Part = Vec<(usize, MicroOp)>;

/// Participants with their votes.
pub type Votes = Vec<(NodeId, bool)>;

/// A message between nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
#[expect(missing_docs, reason = "the description of each message covers its fields")]
pub enum Message {
    /// Asks a participant to execute its part and to vote. The coordinator knows the outcomes of
    /// its transactions below the number `settled`.
    Prepare { txn: TxnId, ops: Part, participants: BTreeSet<NodeId>, settled: u64 },
    /// A participant's vote.
    Vote { txn: TxnId, vote: Vote },
    /// The outcome of a transaction.
    Decide { txn: TxnId, commit: bool },
    /// An acknowledgement: the sender has the commit on disk, and will not ask for it.
    Done { txn: TxnId },
    /// Asks for the outcome; the sender has voted yes and does not know it.
    QueryOutcome { txn: TxnId },
    /// Phase 1a of a ballot: asks for a promise and for the accepted votes.
    StartBallot { txn: TxnId, ballot: Ballot, participants: BTreeSet<NodeId> },
    /// Phase 1b: the sender will accept nothing below this ballot.
    Promise { txn: TxnId, ballot: Ballot, accepted: Vec<(NodeId, Ballot, bool)> },
    /// Phase 2a: asks to accept these votes, of some or all participants.
    Accept { txn: TxnId, ballot: Ballot, participants: BTreeSet<NodeId>, votes: Votes },
    /// Phase 2b: the votes are accepted and on disk.
    Accepted { txn: TxnId, ballot: Ballot, votes: Votes },
}

/// The vote of a participant.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Vote {
    /// The participant can commit, and will follow the decision.
    Yes {
        /// Its operations with their results.
        results: Part,
    },
    /// The participant has not executed its part.
    No {
        /// The reason, in a few words.
        reason: String,
        /// Whether a retry may succeed.
        again: bool,
    },
}

/// The part of a transaction that a participant has prepared.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Prepared {
    /// The writes to apply if the transaction commits.
    pub writes: Vec<Write>,
    /// The locks that it holds until then.
    pub locks: Locks,
    /// All participants.
    pub participants: BTreeSet<NodeId>,
    /// The number of sweeps without news.
    #[serde(skip)]
    pub silence: u32,
}

/// A journal record.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Record {
    /// The node has started for the n-th time.
    Boot(u64),
    /// The state of all past transactions. If present, it is the first record.
    State(Arc<State>),
    /// A participant votes yes.
    Prepared(TxnId, Prepared),
    /// A participant knows the outcome of a transaction, or refuses forever to take part in it.
    Decided(TxnId, bool),
    /// The coordinator decides to commit: this record is the commit.
    Committed {
        /// The transaction.
        txn: TxnId,
        /// The nodes that have to learn of it.
        participants: BTreeSet<NodeId>,
        /// The client's session with the response.
        answer: Option<(Session, txn::Response)>,
    },
    /// The response to a client whose transaction has aborted.
    Aborted(Session, txn::Response),
    /// All participants know that the transaction has committed.
    Forgotten(TxnId),
    /// The consensus state of a transaction; replaces the previous one.
    Consensus(TxnId, VoteConsensus),
}

/// The state after all past transactions.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct State {
    pub(super) store: Store,
    pub(super) outcomes: Outcomes,
    /// The last response to each client.
    pub(super) sessions: Sessions<txn::Response>,
}

impl State {
    /// Applies writes to the store.
    pub(super) fn apply(&mut self, writes: &[Write]) {
        for write in writes {
            self.store.write(write, Index(0), &mut UndoLog::default());
        }
    }

    /// Returns the response to a request that was seen before; `None` if it is new.
    pub(super) fn answered(&self, session: Session) -> Option<txn::Response> {
        match self.sessions.look_up(session) {
            RequestStatus::New => None,
            RequestStatus::Answered(response) => Some(response.clone()),
            RequestStatus::Superseded | RequestStatus::Expired => {
                let reason = "the request may have been executed before".to_owned();
                Some(txn::Response::Unknown { reason })
            }
        }
    }
}

/// A timer of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The periodic check of open transactions.
    Sweep,
}
