//! Scheduled events, events that the caller observes, and errors that end a simulation.

use super::time::Nanos;
use crate::erased::{AnyTimer, Payload};
use crate::node::NodeId;

/// The ID of a client request, unique within a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Token(pub u64);

/// An event that a client or the test can observe.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the description of each event covers its fields")]
pub enum Output<R> {
    /// The node answered a request.
    Response { token: Token, node: NodeId, response: R },
    /// Connection refused: the node was down. The request had no effect and never will.
    Refused { token: Token, node: NodeId },
    /// Connection lost: the node died before it answered. The request may have had an effect.
    Lost { token: Token, node: NodeId },
    /// An alarm went off.
    Wake(u64),
    /// A node has stopped by itself or failed to start.
    Stopped { node: NodeId, why: String },
}

/// A message in transit. Nodes are indexes from 0.
#[derive(Clone, Debug)]
pub(super) struct Envelope {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) number: u64,
    pub(super) message: Payload,
}

/// A scheduled event.
#[derive(Debug)]
pub(super) enum Event {
    Message(Envelope),
    Request { node: usize, token: Token, request: Payload },
    Timer { node: usize, ticket: u64, timer: AnyTimer },
    Process { node: usize, incarnation: u32, event: ProcessEvent },
    Out(Output<Payload>),
}

/// An event that is ignored if its node has crashed since it was scheduled.
#[derive(Debug)]
pub(super) enum ProcessEvent {
    Boot,
    Start,
    Synced,
    Resumed,
    /// The service time of an input is over.
    Served,
    /// A timer is made to fire, running or not.
    Fire(AnyTimer),
}

/// The reason why a simulation cannot continue.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Stop {
    /// An invariant does not hold.
    #[error(transparent)]
    Violation(#[from] Violation),
    /// Time does not advance: nodes keep each other busy without any delay.
    #[error(
        "{events} events happened at the same virtual time, {at}: the nodes may be in an endless loop"
    )]
    Livelock {
        /// The virtual time.
        at: Nanos,
        /// The number of events at that time.
        events: u64,
    },
    /// Too many events are scheduled.
    #[error(
        "{events} events are scheduled at {at}: the nodes cause events faster than they handle them"
    )]
    Overflow {
        /// The virtual time.
        at: Nanos,
        /// The number of scheduled events.
        events: usize,
    },
}

/// The error for a setup from which no cluster can be created: the number of nodes is 0 or too
/// high, or they are not numbered from 1 without gaps.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SetupError(pub(super) String);

/// The violation of an invariant.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{property} does not hold at {at}: {detail}")]
pub struct Violation {
    /// The name of the invariant.
    pub property: &'static str,
    /// The virtual time.
    pub at: Nanos,
    /// A description of the violation.
    pub detail: String,
}
