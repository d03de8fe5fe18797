//! Scenario commands for raft-kv.

use super::commands::ScenarioNode;
use super::words::{command, response, state};
use quorate_targets::node::{Node, Status};
use quorate_targets::raft::invariants::Invariants;
use quorate_targets::raft::{
    Append, AppendResult, Entry, Index, KvTimer, Machine, Message, RaftKv, Timer, Vote, VoteRequest,
};
use quorate_targets::replica::{self, Consensus, LogValue};
use quorate_targets::sim::Observer;

impl ScenarioNode for RaftKv {
    fn invariants() -> Box<dyn Observer<RaftKv>> {
        Box::new(Invariants::default())
    }

    fn timer(command: &str) -> Option<KvTimer> {
        Some(KvTimer::Raft(match command {
            "silence" => Timer::Silence,
            "campaign" => Timer::Campaign,
            "heartbeat" => Timer::Heartbeat,
            "check-quorum" => Timer::CheckQuorum,
            "sweep" => return Some(KvTimer::Sweep),
            "late-sync" => Timer::LateSync,
            _ => return None,
        }))
    }

    fn message(message: &Self::Message) -> String {
        match message {
            replica::Message::Consensus(message) => describe_message(message),
            replica::Message::State(_, Append { prev, term, round, .. }) => {
                format!("install the state up to {prev}, term {term}, round {round}")
            }
            replica::Message::Forward(entry) => format!("forward {}", command(&entry.command)),
            replica::Message::Answer { response: it, .. } => format!("answer {}", response(it)),
        }
    }

    fn describe(&self) -> String {
        node(self)
    }
}

fn describe_message(message: &Message<LogValue<Machine>>) -> String {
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
    }
}

fn describe_vote_request(request: &VoteRequest) -> String {
    format!("for term {}, log ends {}@{}", request.term, request.last, request.last_term)
}

fn describe_vote(vote: &Vote) -> String {
    format!("{}, term {}", if vote.granted { "yes" } else { "no" }, vote.term)
}

fn entry(index: Index, entry: &Entry<LogValue<Machine>>) -> String {
    match &entry.value {
        None => format!("{index}@{}", entry.term),
        Some(request) => format!("{index}@{}({})", entry.term, command(&request.command)),
    }
}

/// Describes the role, term, log and state of a node:
/// `leader, term 1, log 1@1 2@1(k=1), commit 2, {k: 1}`.
fn node(node: &RaftKv) -> String {
    let (Status { role, term, leader, commit, .. }, raft) =
        (node.status(), node.replica.consensus());
    let of = leader.filter(|_| !raft.is_leader()).map_or_default(|it| format!(" of {it}"));
    let mut log = vec!["log".to_owned()];
    if raft.base() > Index(0) {
        log.push(format!("...{}@{}", raft.base(), raft.log().base_term()));
    }
    log.extend(raft.log().iter().map(|(index, item)| entry(index, item)));
    let (log, state) = (log.join(" "), state(node.replica.machine()));
    format!("{role}, term {term}{of}, {log}, commit {commit}, {state}")
}
