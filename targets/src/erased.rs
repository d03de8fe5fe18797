//! Inputs and effects without the type of their node.
//!
//! The host and the simulator carry messages, records and timers around, but never look inside. So
//! they get them in boxes, and are compiled once for all databases. Only the code that calls a
//! [`Node`] knows the types.

use crate::node::{Effect, Input, Node, NodeId, RequestId};
use serde::Serialize;
use std::any::Any;
use std::cmp::Ordering;
use std::fmt::Debug;
use std::time::Duration;

const SAME_TYPE: &str = "a node gets only values of its own types";

/// A message, request, response or journal record.
pub(crate) type Payload = Box<dyn Data>;

/// The contents of a [`Payload`].
pub(crate) trait Data: Any + Debug + Send {
    fn boxed(&self) -> Payload;

    #[cfg(feature = "host")]
    fn to_json(&self) -> serde_json::Result<Vec<u8>>;
}

impl<T: Any + Clone + Debug + Send + Serialize> Data for T {
    fn boxed(&self) -> Payload {
        erase(self.clone())
    }

    #[cfg(feature = "host")]
    fn to_json(&self) -> serde_json::Result<Vec<u8>> {
        serde_json::to_vec(self)
    }
}

impl Clone for Payload {
    fn clone(&self) -> Payload {
        self.as_ref().boxed()
    }
}

/// A timer of any node.
pub(crate) type AnyTimer = Box<dyn TimerData>;

/// The contents of an [`AnyTimer`].
pub(crate) trait TimerData: Any + Debug + Send {
    fn boxed_timer(&self) -> AnyTimer;

    fn compare(&self, other: &dyn Any) -> Ordering;
}

impl<T: Any + Clone + Debug + Send + Ord> TimerData for T {
    fn boxed_timer(&self) -> AnyTimer {
        Box::new(self.clone())
    }

    fn compare(&self, other: &dyn Any) -> Ordering {
        self.cmp(downcast_ref(other))
    }
}

impl Clone for AnyTimer {
    fn clone(&self) -> AnyTimer {
        self.as_ref().boxed_timer()
    }
}

impl Ord for dyn TimerData {
    fn cmp(&self, other: &Self) -> Ordering {
        self.compare(other)
    }
}

impl PartialOrd for dyn TimerData {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for dyn TimerData {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for dyn TimerData {}

pub(crate) fn erase(value: impl Data) -> Payload {
    Box::new(value)
}

/// Restores the type of a value. Panics if it had another one.
pub(crate) fn downcast<T: Any>(value: Box<dyn Any>) -> T {
    *value.downcast().expect(SAME_TYPE)
}

/// Restores the type of a reference. Panics if it had another one.
pub(crate) fn downcast_ref<T: Any>(value: &dyn Any) -> &T {
    value.downcast_ref().expect(SAME_TYPE)
}

/// The [`Input`] of any node.
pub(crate) enum AnyInput {
    Start,
    Message(NodeId, Payload),
    Request(RequestId, Payload),
    Timer(AnyTimer),
}

impl AnyInput {
    pub(crate) fn typed<N: Node>(self) -> Input<N> {
        match self {
            AnyInput::Start => Input::Start,
            AnyInput::Message(from, message) => Input::Message { from, message: downcast(message) },
            AnyInput::Request(id, request) => Input::Request { id, request: downcast(request) },
            AnyInput::Timer(timer) => Input::Timer(downcast(timer)),
        }
    }
}

/// An effect that others can see. It has to wait for the syncs before it.
#[derive(Debug)]
pub(crate) enum Outgoing {
    Message(NodeId, Payload),
    Reply(RequestId, Payload),
}

/// The [`Effect`] of any node.
pub(crate) enum AnyEffect {
    Send(Outgoing),
    SetTimer(AnyTimer, Duration),
    CancelTimer(AnyTimer),
    Append(Payload),
    Sync,
    Rewrite(Vec<Payload>),
}

impl<N: Node> From<Effect<N>> for AnyEffect {
    fn from(effect: Effect<N>) -> AnyEffect {
        match effect {
            Effect::Send { to, message } => Self::Send(Outgoing::Message(to, erase(message))),
            Effect::Reply { id, response } => Self::Send(Outgoing::Reply(id, erase(response))),
            Effect::SetTimer { timer, after } => Self::SetTimer(Box::new(timer), after),
            Effect::CancelTimer(timer) => Self::CancelTimer(Box::new(timer)),
            Effect::Append(record) => Self::Append(erase(record)),
            Effect::Sync => Self::Sync,
            Effect::Rewrite(records) => Self::Rewrite(records.into_iter().map(erase).collect()),
        }
    }
}
