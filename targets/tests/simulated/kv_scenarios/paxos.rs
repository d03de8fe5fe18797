//! Scenario commands for nodes with a state machine on the consensus library: paxos-kv and queue.

use super::commands::ScenarioNode;
use super::words::{self, command, response, state};
use quorate_targets::api::queue::Response;
use quorate_targets::node::Node;
use quorate_targets::paxos::{Ballot, GroupMessage, GroupTimer, PaxosReplica, Slot};
use quorate_targets::queue::{self, Location, Queues};
use quorate_targets::raft::{self, Machine};
use quorate_targets::replica::{Consensus, Entry, Message, StateMachine};
use std::sync::Arc;

/// A state machine with short descriptions.
pub(crate) trait Describe: StateMachine {
    fn show_command(command: &Self::Command) -> String;
    fn show_response(response: &Self::Response) -> String;
    fn show(&self) -> String;
}

impl Describe for Machine {
    fn show_command(it: &raft::Command) -> String {
        command(it)
    }

    fn show_response(it: &raft::Response) -> String {
        response(it)
    }

    fn show(&self) -> String {
        state(self)
    }
}

impl Describe for Queues {
    fn show_command(it: &queue::Command) -> String {
        match it {
            queue::Command::Client(request) => words::queued(request),
            queue::Command::Beat(term) => format!("heartbeat of term {term}"),
            queue::Command::RemoveDelivery(tag) => format!("remove delivery {tag}"),
            queue::Command::AddDeadLetter(queue, _) => format!("add dead letter to {queue}"),
        }
    }

    fn show_response(it: &Response) -> String {
        words::answer(it.clone().into())
    }

    /// Lists the messages by the slots that added them:
    /// `messages {1 in q1, 2 dead in q1, 3 delivered as 1.2}`.
    fn show(&self) -> String {
        let location = |(id, location)| match location {
            Location::Ready(queue) => format!("{id} in {queue}"),
            Location::Dead(queue) => format!("{id} dead in {queue}"),
            Location::Out(tag) => format!("{id} delivered as {tag}"),
        };
        let locations: Vec<String> = self.locations().map(location).collect();
        format!("messages {{{}}}", locations.join(", "))
    }
}

impl<M: Describe> ScenarioNode for PaxosReplica<M>
where
    M::Request: TryFrom<quorate_targets::api::Request>,
    M::Response: Into<quorate_targets::api::Response>,
{
    fn timer(command: &str) -> Option<GroupTimer> {
        Some(match command {
            "silence" => GroupTimer::Silence,
            "start-ballot" => GroupTimer::StartBallot,
            "heartbeat" => GroupTimer::Heartbeat,
            _ => return None,
        })
    }

    fn message(message: &Self::Message) -> String {
        match message {
            Message::Consensus(message) => describe_group::<M>(message),
            Message::State(state, ()) => format!("state up to {}", state.applied),
            Message::Forward(entry) => format!("forward {}", M::show_command(&entry.command)),
            Message::Answer { response: what, .. } => format!("answer {}", M::show_response(what)),
        }
    }

    /// Describes a node: `leader, promised 1.n1, log 1@1.n1(k=1), chosen 1, state {k=1}`.
    fn describe(&self) -> String {
        let (role, group) = (self.status().role, self.consensus());
        let log = group.acceptor().accepted_from(Slot(0));
        let log = log.map(|(slot, known)| {
            format!(" {}", entry::<M>(slot, known.ballot, known.value.as_ref()))
        });
        let (log, base) = (log.collect::<String>(), group.base());
        let base = if base == Slot(0) { String::new() } else { format!(" ...{base}") };
        let promised = group.acceptor().promised();
        let (chosen, state) = (self.applied(), self.machine().show());
        format!("{role}, promised {promised}, log{base}{log}, chosen {chosen}, {state}")
    }
}

fn describe_group<M: Describe>(message: &GroupMessage<Arc<Entry<M::Command>>>) -> String {
    match message {
        GroupMessage::Prepare { ballot, from } => format!("prepare {ballot} from {from}"),
        GroupMessage::Promise { ballot, accepted } => {
            let accepted =
                accepted.iter().map(|(slot, at, value)| entry::<M>(*slot, *at, value.as_ref()));
            format!("promise {ballot}, accepted {}", list(accepted))
        }
        GroupMessage::Accept { ballot, first, values } => {
            let values = (first.0..).zip(values);
            let values =
                values.map(|(slot, value)| entry::<M>(Slot(slot), *ballot, value.as_ref()));
            format!("accept {}", list(values))
        }
        GroupMessage::Accepted { ballot, first, count } => {
            format!("accepted {count} from {first}@{ballot}")
        }
        GroupMessage::Lead { ballot, round, chosen, last } => {
            format!("lead {ballot}, round {round}, chosen {chosen} of {last}")
        }
        GroupMessage::Follow { ballot, round, has, .. } => {
            format!("follow {ballot}, round {round}, has {has}")
        }
        GroupMessage::Refuse { promised } => format!("refuse, promised {promised}"),
    }
}

fn entry<M: Describe>(
    slot: Slot,
    ballot: Ballot,
    value: Option<&Arc<Entry<M::Command>>>,
) -> String {
    match value {
        None => format!("{slot}@{ballot}"),
        Some(entry) => format!("{slot}@{ballot}({})", M::show_command(&entry.command)),
    }
}

fn list(items: impl Iterator<Item = String>) -> String {
    let items: Vec<String> = items.collect();
    if items.is_empty() { "nothing".to_owned() } else { items.join(" ") }
}
