//! Ballots: the proposal numbers of Paxos.

use crate::node::NodeId;
use serde::{Deserialize, Serialize};
use std::fmt;

/// An attempt to become the leader. Each node has its own ballots and never reuses one, so a
/// ballot has at most one leader (Lamport 2001, section 2.5: "different proposers choose their
/// numbers from disjoint sets"). A higher round wins, whichever node starts it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Ballot {
    /// The round; 0 comes before all ballots.
    pub round: u64,
    /// The node that started the ballot and may lead in it.
    pub node: NodeId,
}

impl fmt::Display for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.round, self.node)
    }
}
