//! Messages between nodes, journal records, and timers.

use super::book::{OrderEvent, SagaLog};
use super::ledger;
use super::stage::{Outcome, Step};
use crate::api::orders::Order;
use crate::node::Node;
use crate::paxos::{Ballot, GroupTimer};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A fencing token: the ballot in which the orchestrator was elected.
pub type Token = Ballot;

/// A message between nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Message {
    /// A message of the saga log.
    Log(<SagaLog as Node>::Message),
    /// The orchestrator requests a step. Its idempotency key consists of the order and the step.
    ExecuteStep {
        /// The token of the orchestrator's lease.
        token: Token,
        /// The step.
        step: Step,
        /// The order.
        order: Arc<Order>,
    },
    /// The outcome of a step, on disk at the service.
    StepResult {
        /// The order.
        order: String,
        /// The step.
        step: Step,
        /// The outcome.
        outcome: Outcome,
    },
    /// A refusal: the service has seen a higher token, so the sender is no longer the leader.
    Fenced {
        /// The highest token seen.
        token: Token,
    },
    /// An event of an order (choreography only).
    Event {
        /// The event.
        event: Event,
        /// The token of the sender's lease, if the orders service sends it.
        token: Option<Token>,
    },
    /// An acknowledgement: the event is on disk at the receiver.
    Ack {
        /// The order.
        order: String,
        /// The kind of the event.
        kind: EventKind,
    },
}

/// An event of an order (choreography only).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Event {
    /// The kind of event.
    pub kind: EventKind,
    /// The order.
    pub order: Arc<Order>,
    /// The reason, if a step was refused.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub why: String,
}

/// The kind of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EventKind {
    /// An event from the orders service.
    Order(OrderEvent),
    /// A step was done.
    Done(Step),
    /// A step was refused.
    Refused(Step),
}

/// A journal record; each service uses only some of them.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Record {
    /// A record of the saga log.
    Log(<SagaLog as Node>::Record),
    /// The highest token seen.
    Token(Token),
    /// Decided steps together with the events that report them. One record, so that neither
    /// exists without the other (the transactional outbox).
    Decided {
        /// The entries of the ledger.
        entries: Vec<ledger::Entry>,
        /// The events for the outbox.
        events: Vec<Event>,
    },
    /// A client has cancelled this order before it was shipped (choreography only).
    Cancelled(String),
    /// An event was acknowledged by its receiver.
    Sent {
        /// The order.
        order: String,
        /// The kind of the event.
        kind: EventKind,
    },
}

/// A timer of a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// A timer of the saga log.
    Log(GroupTimer),
    /// Repeat the unanswered messages of an order.
    Retry(String),
    /// A client has waited long enough for the end of an order.
    WaitTimeout(String),
    /// Repeat the events in a service's outbox.
    Relay,
    /// The built-in bug `oversell` now takes the stock that it checked earlier.
    TakeStock(String),
    /// The delayed write to the outbox of the built-in bug `outbox-not-atomic`.
    LateOutbox(String),
}
