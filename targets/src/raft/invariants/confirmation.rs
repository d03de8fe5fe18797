//! Checks that a leader confirms reads only with valid answers (thesis, 6.4).
//!
//! A leader may serve a read only after a majority has confirmed its leadership since the read
//! arrived. An answer counts only for the confirmation round that it belongs to, and for earlier
//! ones.

use super::super::{AppendResult, Role, Term};
use super::{Message, Step};
use crate::node::NodeId;
use std::collections::BTreeMap;

/// The latest term and round that each follower has answered, by leader and follower.
#[derive(Debug, Default)]
pub(super) struct Answers(BTreeMap<(NodeId, NodeId), (Term, u64)>);

impl Answers {
    /// Records a message that arrives at `to`.
    pub(super) fn receive(&mut self, from: NodeId, to: NodeId, message: &Message) {
        if let Message::AppendReply(reply) = message
            && !matches!(reply.outcome, AppendResult::Late)
        {
            let latest = self.0.entry((to, from)).or_default();
            *latest = (reply.term, reply.round).max(*latest);
        }
    }

    pub(super) fn check(&self, step: &Step<'_>) -> Result<(), String> {
        let Role::Leader(leader) = &step.node.role else { return Ok(()) };
        for (peer, &round) in &leader.rounds.answered {
            let latest = self.0.get(&(step.id, *peer)).copied().unwrap_or_default();
            if (step.node.term, round) > latest && round > 0 {
                return Err(format!(
                    "{} treats round {} as confirmed by {peer}, which has not answered it",
                    step.id, round
                ));
            }
        }
        Ok(())
    }
}
