//! Scenario commands for raft-kv.

use super::commands::ScenarioNode;
use super::words::{command, response, state};
use quorate_targets::node::Node;
use quorate_targets::raft::invariants::Invariants;
use quorate_targets::raft::{
    AppendResult, Entry, Index, Message, RaftKv, Timer, Vote, VoteRequest,
};
use quorate_targets::sim::Observer;
use std::fmt::Write as _;

impl ScenarioNode for RaftKv {
    fn invariants() -> Box<dyn Observer<RaftKv>> {
        Box::new(Invariants::default())
    }

    fn timer(command: &str) -> Option<Timer> {
        Some(match command {
            "silence" => Timer::Silence,
            "campaign" => Timer::Campaign,
            "heartbeat" => Timer::Heartbeat,
            "check-quorum" => Timer::CheckQuorum,
            "sweep" => Timer::Sweep,
            "late-sync" => Timer::LateSync,
            _ => return None,
        })
    }

    fn message(message: &Message) -> String {
        describe_message(message)
    }

    fn describe(&self) -> String {
        node(self)
    }
}

fn describe_message(message: &Message) -> String {
    match message {
        Message::PreVote(request) => format!("pre-vote {}", describe_vote_request(request)),
        Message::PreVoteReply(vote) => format!("pre-vote-reply {}", describe_vote(vote)),
        Message::Vote(request) => format!("vote {}", describe_vote_request(request)),
        Message::VoteReply(vote) => format!("vote-reply {}", describe_vote(vote)),
        Message::Append(append) => {
            let entries: Vec<String> = (append.prev.next().0..)
                .zip(&append.entries)
                .map(|(index, item)| entry(Index(index), item))
                .collect();
            let what = if entries.is_empty() { "nothing".into() } else { entries.join(" ") };
            format!(
                "append {what} after {}@{}, commit {}, term {}, round {}",
                append.prev, append.prev_term, append.commit, append.term, append.round
            )
        }
        Message::AppendReply(reply) => {
            let outcome = match reply.outcome {
                AppendResult::Late => "late".to_owned(),
                AppendResult::Accepted { matched } => format!("accepted up to {matched}"),
                AppendResult::Rejected { prev, term: Some(term), first } => {
                    format!("rejected: {prev} has term {term}, which begins at {first}")
                }
                AppendResult::Rejected { prev, term: None, first } => {
                    format!("rejected: no {prev}, next is {first}")
                }
            };
            format!("append-reply {outcome}, term {}, round {}", reply.term, reply.round)
        }
        Message::Install { term, round, snapshot } => {
            format!("install the state up to {}, term {term}, round {round}", snapshot.index)
        }
        Message::Forward { term, command: what, .. } => {
            format!("forward {}, term {term}", command(what))
        }
        Message::Answer { response: what, .. } => format!("answer {}", response(what)),
    }
}

fn describe_vote_request(request: &VoteRequest) -> String {
    format!("for term {}, log ends {}@{}", request.term, request.last, request.last_term)
}

fn describe_vote(vote: &Vote) -> String {
    format!("{}, term {}", if vote.granted { "yes" } else { "no" }, vote.term)
}

fn entry(index: Index, entry: &Entry) -> String {
    match &entry.request {
        None => format!("{index}@{}", entry.term),
        Some(request) => format!("{index}@{}({})", entry.term, command(request)),
    }
}

/// Describes the role, term, log and state of a node:
/// `leader, term 1, log 1@1 2@1(k=1), commit 2, {k: 1}`.
fn node(node: &RaftKv) -> String {
    let status = node.status();
    let mut text = format!("{}, term {}", status.role, status.term);
    match status.leader {
        Some(leader) if !node.is_leader() => write!(text, " of {leader}"),
        _ => Ok(()),
    }
    .and_then(|()| write!(text, ", log"))
    .and_then(|()| match node.log().base() {
        Index(0) => Ok(()),
        base => write!(text, " ...{base}@{}", node.log().base_term()),
    })
    .and_then(|()| {
        node.log().iter().try_for_each(|(index, item)| write!(text, " {}", entry(index, item)))
    })
    .and_then(|()| write!(text, ", commit {}", node.commit()))
    .unwrap_or_default();
    format!("{text}, {}", state(node.machine()))
}
