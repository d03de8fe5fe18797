//! The events of one order: all requests, stages, effects and retries, sorted by time.
//!
//! Events of clients have the times of the history. Services have their own clocks, which are
//! compared with the history's when a service answers its last request. This is accurate to about
//! a millisecond.

use super::history::{OrderHistory, Stage};
use crate::history::{EventType, EventView, OpView};
use crate::value::Value;
use serde::Serialize;

/// The type of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum EventKind {
    /// A client sends a request to a node.
    Request,
    /// A client receives the response of that node, or gives up.
    Response,
    /// A service performs or refuses a step.
    Step,
}

/// An event of an order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OrderEvent {
    /// Nanoseconds since the run began.
    pub at: i64,
    /// The client or service: `client 3`, `orders`, `payments`, ...
    pub who: String,
    /// The type of the event.
    pub how: EventKind,
    /// The node that received the request or ran the service, if known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// A description of the event.
    pub what: String,
    /// The index of the event in the history, if it is there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub event: Option<u32>,
}

/// An order with all its events.
#[derive(Clone, Debug)]
pub struct Saga<'h> {
    /// Its name.
    pub id: &'h str,
    /// Customer, item, quantity and amount, from the book or from the request, if known.
    pub details: Option<&'h Value>,
    /// `confirmed`, `cancelled`, `refused`, `open`, or `not in the book`.
    pub end: &'static str,
    /// Whether any step was undone.
    pub compensated: bool,
    /// All known events of the order, sorted by time.
    pub events: Vec<OrderEvent>,
}

/// Returns all known events of an order, sorted by time.
pub(super) fn of_order(facts: &OrderHistory<'_>, id: &str) -> Vec<OrderEvent> {
    let Some(order) = facts.orders.get(id) else { return Vec::new() };
    let mut lines: Vec<OrderEvent> = order.ops.iter().flat_map(|op| of_client(id, *op)).collect();
    lines.extend(order.moves.iter().map(|moved| {
        let why = if moved.why.is_empty() { String::new() } else { format!(", for {}", moved.why) };
        let what = match Stage::parse(moved.to) {
            Some(stage) => format!("{id} is {}{why}", stage.name()),
            None => format!("{}{why}", moved.to),
        };
        service_line(facts, moved.at, "orders", what)
    }));
    lines.extend(order.effects.iter().map(|effect| {
        let what = match effect.refused {
            Some(why) => format!("refuses {}: {why}", effect.step),
            None => format!(
                "{}: {} changes by {} to {}",
                effect.step, effect.account, effect.change, effect.after
            ),
        };
        let what = if effect.is_dated { what } else { format!("reports an earlier step: {what}") };
        service_line(facts, effect.at, effect.service, what)
    }));
    lines.sort_by_key(|line| line.at);
    let end = lines.last().map_or(0, |line| line.at);
    lines.extend(order.repeats.iter().map(|(service, step, count)| {
        let what = format!("repeated requests for {step} since the service started: {count}");
        service_line(facts, end, service, what)
    }));
    lines
}

fn service_line(facts: &OrderHistory<'_>, at: i64, service: &str, what: String) -> OrderEvent {
    // For the orders service, it is not recorded which of its nodes acted.
    let audit = facts.audits.get(service);
    let node = audit.and_then(|audit| audit.op.invoke.node()).map(str::to_owned);
    OrderEvent { at, who: service.to_owned(), how: EventKind::Step, node, what, event: None }
}

/// Returns the request of a client and its response.
fn of_client(id: &str, op: OpView<'_>) -> Vec<OrderEvent> {
    let f = op.f();
    let line = |event: EventView<'_>, how, what| OrderEvent {
        at: event.time().0 as i64,
        who: format!("client {}", op.process()),
        how,
        node: op.invoke.node().map(str::to_owned),
        what,
        event: Some(event.index.0),
    };
    let mut lines = vec![line(op.invoke, EventKind::Request, format!("{f} {id}"))];
    lines.extend(op.complete.map(|complete| {
        let what = match (complete.kind(), complete.value().as_str()) {
            (EventType::Ok, Some(stage)) => format!("{f}: it is {stage}"),
            (EventType::Ok, None) => format!("{f}: there is no such order"),
            (kind, _) => {
                let error = complete.error().map(|error| format!(": {error}"));
                format!("{f} ended with {kind}{}", error.unwrap_or_default())
            }
        };
        line(complete, EventKind::Response, what)
    }));
    lines
}
