//! Scenario commands for saga-orders. Of the saga log, only elections and forwarded requests are
//! shown, because the scenarios of paxos-kv show the rest.

use super::commands::ScenarioNode;
use crate::scenario::Result;
use quorate_targets::api::orders::{Order, Request, Response};
use quorate_targets::node::Node;
use quorate_targets::paxos::{GroupMessage, GroupTimer};
use quorate_targets::replica;
use quorate_targets::saga::stage::Outcome;
use quorate_targets::saga::{EventKind, Message, SagaOrders, Timer};

impl ScenarioNode for SagaOrders {
    /// The timers of an order end in its ID: `retry-o1`.
    fn timer(command: &str) -> Option<Timer> {
        Some(match command.rsplit_once('-').unwrap_or((command, "")) {
            ("expire", "") => Timer::Log(GroupTimer::Silence),
            ("acquire", "") => Timer::Log(GroupTimer::StartBallot),
            ("heartbeat", "") => Timer::Log(GroupTimer::Heartbeat),
            ("relay", "") => Timer::Relay,
            ("retry", order) => Timer::Retry(order.into()),
            ("wait-timeout", order) => Timer::WaitTimeout(order.into()),
            ("take-stock", order) => Timer::TakeStock(order.into()),
            _ => return None,
        })
    }

    fn message(it: &Message) -> String {
        message(it)
    }

    fn describe(&self) -> String {
        node(self)
    }
}

fn message(message: &Message) -> String {
    match message {
        Message::Log(replica::Message::Consensus(message)) => match message {
            GroupMessage::Prepare { .. } => "lease?".to_owned(),
            GroupMessage::Promise { ballot, .. } => format!("granted token {}", ballot.round),
            GroupMessage::Refuse { promised } => format!("fenced by token {}", promised.round),
            _ => String::new(),
        },
        Message::Log(replica::Message::Forward(_)) => "forward".to_owned(),
        Message::Log(_) => String::new(),
        Message::ExecuteStep { token, step, order } => {
            format!("{step} {}, token {}", order.id, token.round)
        }
        Message::StepResult { order, step, outcome } => match outcome {
            Outcome::Done => format!("{step} {order}: done"),
            Outcome::Refused(why) => format!("{step} {order}: refused, {why}"),
        },
        Message::Fenced { token } => format!("fenced by token {}", token.round),
        Message::Event { event, .. } => format!("event: {}", kind(event.kind, &event.order.id)),
        Message::Ack { order, kind: what } => format!("ack: {}", kind(*what, order)),
    }
}

fn kind(kind: EventKind, order: &str) -> String {
    match kind {
        EventKind::Order(event) => format!("{event:?} {order}"),
        EventKind::Done(step) => format!("{step} {order} done"),
        EventKind::Refused(step) => format!("{step} {order} refused"),
    }
}

/// Parses a command and its arguments after the node.
pub(crate) fn request(command: &str, words: &[&str]) -> Result<Request> {
    Ok(match (command, words) {
        ("cancel", &[order]) => Request::Cancel { order: order.into() },
        ("stage", &[order]) => Request::Read { order: order.into() },
        ("balance", &[customer]) => Request::Balance { customer: customer.into() },
        ("stock", &[item]) => Request::Stock { item: item.into() },
        _ => Request::Place(order(words)?),
    })
}

/// Parses `ORDER CUSTOMER ITEM QUANTITY AMOUNT [ADDRESS]`.
fn order(words: &[&str]) -> Result<Order> {
    let [id, customer, item, quantity, amount, address @ ..] = words else {
        return Err("place NODE ORDER CUSTOMER ITEM QUANTITY AMOUNT [ADDRESS]".into());
    };
    Ok(Order {
        id: (*id).to_owned(),
        customer: (*customer).to_owned(),
        item: (*item).to_owned(),
        quantity: quantity.parse()?,
        amount: amount.parse()?,
        address: address.first().copied().unwrap_or("here").to_owned(),
    })
}

pub(crate) fn response(response: &Response) -> String {
    match response {
        Response::Order { state: Some(state) } => state.clone(),
        Response::Order { state: None } => "no such order".to_owned(),
        Response::Amount { amount, .. } => amount.to_string(),
        Response::Open { orders } => format!("{orders} open"),
        Response::Snapshot(snapshot) => format!("snapshot of {}", snapshot.service),
        Response::Error { definite, reason } => {
            format!("{}: {reason}", if *definite { "fail" } else { "unknown" })
        }
    }
}

/// Describes the data of a node: the orders of an orchestrator, or the accounts of a service.
fn node(node: &SagaOrders) -> String {
    match node {
        SagaOrders::Orders(orders) => {
            let status = node.status();
            let sagas = orders.book().sagas().iter();
            let sagas: Vec<String> =
                sagas.map(|(id, saga)| format!("{id} {}", saga.stage)).collect();
            format!("{}, token {}: {}", status.role, status.term, sagas.join(", "))
        }
        SagaOrders::Service(service) => {
            let accounts = service.ledger().accounts().iter();
            let accounts: Vec<String> = accounts
                .map(|(name, account)| match account.held {
                    0 => format!("{name} {}", account.amount),
                    held => format!("{name} {} ({held} held)", account.amount),
                })
                .collect();
            format!("fence {}: {}", node.status().term, accounts.join(", "))
        }
    }
}
