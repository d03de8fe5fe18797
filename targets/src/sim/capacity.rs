//! The capacity of a node, the state of its queue, and the counts of its work.

use super::event::Event;
use super::time::{Delay, Nanos};
use rand_chacha::ChaCha8Rng;
use std::collections::VecDeque;

/// The speed of a node, and the rules of its queue.
#[derive(Clone, Copy, Debug)]
pub struct Capacity {
    /// The time that one request or message takes.
    pub service: Delay,
    /// The maximum number of waiting inputs. If there are more, the one that would be served last
    /// is refused.
    pub queue_max: usize,
    /// Whether the newest input is served first, instead of the oldest.
    pub is_newest_first: bool,
    /// The time after which senders give up, if the node knows it. It then refuses inputs that it
    /// cannot finish in time.
    pub deadline: Option<Nanos>,
}

/// Counts of the inputs of all nodes that have a [`Capacity`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Work {
    /// The requests and messages that arrived.
    pub arrived: u64,
    /// Those on which a node spent its time.
    pub served: u64,
    /// The served requests whose client had already given up.
    pub wasted: u64,
}

/// The queue of a node, and the input in service.
#[derive(Debug)]
pub(super) struct Server {
    pub(super) capacity: Capacity,
    pub(super) rng: ChaCha8Rng,
    /// The factor by which a fault multiplies the service time.
    pub(super) slowdown: u64,
    /// The waiting inputs with their times of arrival. The first is served next.
    pub(super) waiting: VecDeque<(Nanos, Event)>,
    pub(super) current: Option<Event>,
}
