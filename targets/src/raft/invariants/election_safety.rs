//! Election safety: at most one leader is elected per term (paper, 5.2).
//!
//! Also checks the reason for it: a node votes at most once per term, even across restarts.

use super::super::Term;
use super::{Message, Step};
use crate::node::NodeId;
use crate::replica::Consensus;
use std::collections::BTreeMap;

/// The leader of each term, and all votes.
#[derive(Debug, Default)]
pub(super) struct Votes {
    leaders: BTreeMap<Term, NodeId>,
    given: BTreeMap<(Term, NodeId), NodeId>,
    /// A violation: one node voted twice in a term.
    double: Option<String>,
}

impl Votes {
    /// Records a message that arrives at `to`. A vote counts on arrival: before that, a power
    /// failure can still undo it, together with the voter's memory of it.
    pub(super) fn receive(&mut self, from: NodeId, to: NodeId, message: &Message) {
        match message {
            Message::VoteReply(vote) if vote.granted => self.give(from, vote.term, to),
            Message::Vote(request) => self.give(from, request.term, from),
            _ => {}
        }
    }

    pub(super) fn check(&mut self, step: &Step<'_>) -> Result<(), String> {
        if let Some(double) = self.double.take() {
            return Err(double);
        }
        if step.node.is_leader() {
            let term = step.node.term;
            let first = *self.leaders.entry(term).or_insert(step.id);
            if first != step.id {
                return Err(format!("{first} and {} are both leaders of term {term}", step.id));
            }
        }
        Ok(())
    }

    fn give(&mut self, voter: NodeId, term: Term, candidate: NodeId) {
        let first = *self.given.entry((term, voter)).or_insert(candidate);
        if first != candidate {
            let detail = format!("{voter} voted for {first} and for {candidate} in term {term}");
            self.double.get_or_insert(detail);
        }
    }
}
