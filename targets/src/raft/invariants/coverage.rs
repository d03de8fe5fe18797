//! Counts how often a simulation reaches interesting states.

use super::super::AppendResult;
use super::commitment::Commitment;
use super::{Message, Step};
use crate::node::Effect;
use crate::replica::Consensus;
use crate::sim::CoverageCounters;

/// The states that a good hunt should reach.
pub(super) const STATES: &[&str] = &[
    "a leader was elected",
    "a leader was deposed with uncommitted entries",
    "a leader stepped down after losing its majority",
    "a vote was refused because of an outdated log",
    "a pre-vote was refused because the leader was alive",
    "entries were overwritten",
    "a follower rejected entries that did not match its log",
    "a snapshot was taken",
    "a snapshot was installed",
    "a late message from an earlier term arrived",
];

pub(super) fn count(step: &Step<'_>, committed: &Commitment, counters: &mut CoverageCounters) {
    let (node, before) = (step.node, &step.before);
    if step.elected() {
        counters.hit("a leader was elected");
    }
    if before.leads && !node.is_leader() {
        if before.last > committed.last() {
            counters.hit("a leader was deposed with uncommitted entries");
        }
        if before.term == node.term {
            counters.hit("a leader stepped down after losing its majority");
        }
    }
    if step.appended().any(|(index, _)| index <= before.last) {
        counters.hit("entries were overwritten");
    }
    if step.effects.iter().any(|effect| matches!(effect, Effect::Rewrite(_))) {
        let is_installed = node.base() > before.last && step.appended().next().is_none();
        counters.hit(if is_installed {
            "a snapshot was installed"
        } else {
            "a snapshot was taken"
        });
    }
    for (_, message) in step.sent() {
        match message {
            Message::VoteReply(vote) if !vote.granted && vote.term > before.term => {
                counters.hit("a vote was refused because of an outdated log");
            }
            Message::PreVoteReply(vote) if !vote.granted && before.knows_leader => {
                counters.hit("a pre-vote was refused because the leader was alive");
            }
            Message::AppendReply(it) if matches!(it.outcome, AppendResult::Rejected { .. }) => {
                counters.hit("a follower rejected entries that did not match its log");
            }
            _ => {}
        }
    }
}
