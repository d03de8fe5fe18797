//! Choreography: each service reacts to the events of others, without an orchestrator.
//!
//! | event | receiver | reaction |
//! |---|---|---|
//! | placed | inventory | reserve |
//! | reserved | payments | charge |
//! | charged | shipping | ship |
//! | shipped | orders | the order is confirmed |
//! | ship refused | payments | refund |
//! | charge refused, refunded | inventory | release |
//! | reserve refused, released | orders | the order is refused or cancelled |
//! | cancel asked | shipping | refuses to ship, unless it has already shipped |
//!
//! Events are sent through a transactional outbox (Richardson, *Microservices Patterns*, 2018,
//! 3.3.7). An event and the change that it reports are one journal record, so neither exists
//! without the other. The event is sent until its receiver has it on disk. It may therefore
//! arrive more than once, and each step has an idempotency key.

use super::book::OrderEvent;
use super::message::{Event, EventKind, Message, Token};
use super::stage::{Outcome, Step};
use super::{Cx, ORCHESTRATORS, SHIPPING};
use crate::api::orders::Order;
use crate::node::NodeId;
use std::sync::Arc;

/// The reaction to an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reaction {
    /// The service of this step executes it.
    Step(Step),
    /// Shipping refuses to ship the order from now on.
    RefuseShipment,
    /// The orders service ends the order.
    EndOrder,
}

/// Returns the reaction to events of this kind.
pub(super) fn reaction(kind: EventKind) -> Reaction {
    match kind {
        EventKind::Order(OrderEvent::Placed) => Reaction::Step(Step::Reserve),
        EventKind::Order(OrderEvent::CancelRequested) => Reaction::RefuseShipment,
        EventKind::Done(Step::Reserve) => Reaction::Step(Step::Charge),
        EventKind::Done(Step::Charge) => Reaction::Step(Step::Ship),
        EventKind::Refused(Step::Ship) => Reaction::Step(Step::Refund),
        EventKind::Refused(Step::Charge) | EventKind::Done(Step::Refund) => {
            Reaction::Step(Step::Release)
        }
        EventKind::Done(_) | EventKind::Refused(_) => Reaction::EndOrder,
    }
}

/// Sends an event to the service that reacts to it. Only the orders service has a token.
pub(super) fn deliver(event: &Event, token: Option<Token>, cx: &mut Cx<'_>) {
    let receivers: &[NodeId] = match reaction(event.kind) {
        Reaction::Step(step) => &[step.service()],
        Reaction::RefuseShipment => &[SHIPPING],
        // Only the leader handles it.
        Reaction::EndOrder => &ORCHESTRATORS,
    };
    for to in receivers {
        cx.send(*to, Message::Event { event: event.clone(), token });
    }
}

/// Returns the event that reports the outcome of a step.
pub(super) fn event_of(order: &Arc<Order>, step: Step, outcome: &Outcome) -> Event {
    let (kind, why) = match outcome {
        Outcome::Refused(why) if step.undoes().is_none() => (EventKind::Refused(step), why.clone()),
        // A compensation cannot be refused: in either case, nothing is left to undo.
        Outcome::Done | Outcome::Refused(_) => (EventKind::Done(step), String::new()),
    };
    Event { kind, order: Arc::clone(order), why }
}
