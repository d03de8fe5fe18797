//! Messages between nodes, journal records, and timers.

use super::log::{Entry, Term};
use crate::node::NodeId;
use crate::replica::Index;
use serde::{Deserialize, Serialize};

/// A message between peers.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum Message<V> {
    /// Asks whether the receiver would vote for the sender in this term (thesis, 9.6).
    PreVote(VoteRequest),
    /// The answer to a pre-vote.
    PreVoteReply(Vote),
    /// Asks for a vote in this term (paper, 5.2).
    Vote(VoteRequest),
    /// The answer to a vote request; a granted vote is on the voter's disk.
    VoteReply(Vote),
    /// Entries from the leader, or a heartbeat without entries (paper, 5.3).
    Append(Append<V>),
    /// The follower's answer; the entries that it accepts are on its disk.
    AppendReply(AppendReply),
}

/// A candidate's term and the end of its log.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct VoteRequest {
    /// The term of the election.
    pub term: Term,
    /// The index of its last entry.
    pub last: Index,
    /// The term of its last entry.
    pub last_term: Term,
}

/// A voter's answer.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Vote {
    /// The term of the election if the vote is granted, else the voter's own.
    pub term: Term,
    /// Whether the vote is granted.
    pub granted: bool,
}

/// Entries or a heartbeat from the leader.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Append<V> {
    /// The leader's term.
    pub term: Term,
    /// The leader's confirmation round at the time of sending; the reply repeats it. An answer to
    /// round `r` proves that the leader still led after round `r` began.
    pub round: u64,
    /// The index before the first of `entries`.
    pub prev: Index,
    /// The term of the leader's entry at `prev`.
    pub prev_term: Term,
    /// The leader's commit index.
    pub commit: Index,
    /// The entries after `prev`.
    pub entries: Vec<Entry<V>>,
}

/// A follower's answer to an [`Append`].
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct AppendReply {
    /// The follower's term.
    pub term: Term,
    /// The round of the message that is answered.
    pub round: u64,
    /// The result.
    pub outcome: AppendResult,
}

/// The result of an [`Append`].
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AppendResult {
    /// The sender's term is over. The reply is in a later term and says nothing else; in
    /// particular, it confirms no round. By now, the node that gets this reply may lead that later
    /// term, in which rounds start anew.
    Late,
    /// The follower's log matches the leader's up to this index.
    Accepted {
        /// The last index that is known to match.
        matched: Index,
    },
    /// The follower has no matching entry at `prev`.
    Rejected {
        /// The `prev` of the rejected message.
        prev: Index,
        /// The term of the follower's entry there; none if its log is shorter.
        term: Option<Term>,
        /// The first index with that term, or the index after the follower's last entry.
        first: Index,
    },
}

/// A journal record.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Record<V> {
    /// A new term or vote.
    Vote {
        /// The current term.
        term: Term,
        /// The candidate that the node has voted for in this term.
        vote: Option<NodeId>,
    },
    /// An entry, which is now the last of the log: it replaces any earlier entry at its index and
    /// all later ones.
    Entry(Index, Entry<V>),
    /// The last entry in the snapshot.
    Base {
        /// Its index.
        index: Index,
        /// Its term.
        term: Term,
    },
}

/// A timer of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The minimum election timeout: no message has come from a leader.
    Silence,
    /// The random rest of the election timeout.
    Campaign,
    /// The leader sends its next heartbeat.
    Heartbeat,
    /// The leader checks whether a majority still answers.
    CheckQuorum,
    /// The delayed sync of a built-in bug.
    LateSync,
}
