//! Terms are exchanged whenever nodes communicate (paper, 5.1): an answer carries its sender's
//! term. Otherwise a node with an outdated term would be refused forever without learning why.

use super::{Message, Step};

pub(super) fn check(step: &Step<'_>) -> Result<(), String> {
    let term = step.node.term;
    for (to, message) in step.sent() {
        let sent = match message {
            Message::PreVoteReply(vote) if vote.granted => continue,
            Message::PreVoteReply(vote) | Message::VoteReply(vote) => vote.term,
            Message::AppendReply(reply) => reply.term,
            _ => continue,
        };
        if sent != term {
            return Err(format!("{} is in term {term}, but reports term {sent} to {to}", step.id));
        }
    }
    Ok(())
}
