//! Records the traffic of a link: counters, and the newest messages.

use crate::sync::locked;
use crate::world::network::flow::Flow;
use crate::world::network::{Behaviour, LinkId};
use quorate_checkers::history::Nanos;
use quorate_targets::node::NodeId;
use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard};
use std::time::Instant;

/// The maximum number of messages that one link remembers.
pub(super) const LINK_MESSAGES_MAX: usize = 16_384;
/// How much of a message's content is remembered, in bytes.
const HEAD_MAX: usize = 240;

/// The fate of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// It was delivered.
    Forwarded,
    /// It was delivered with a flipped bit.
    Corrupted,
    /// It was dropped because the link was cut.
    Cut,
    /// It was lost at random.
    Lost,
    /// It was dropped because too many frames were in transit.
    Overflow,
    /// The receiver did not accept it.
    Unreachable,
}

/// A frame that a link received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// When it was received completely.
    pub time: Nanos,
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// Its fate.
    pub fate: Fate,
    /// How long it was in transit.
    pub kept: Nanos,
    /// The beginning of its content.
    pub head: Box<[u8]>,
}

/// The traffic of a link. Faults control it, the link's task records it, other tasks read it.
#[derive(Debug)]
pub(super) struct Traffic {
    link: LinkId,
    epoch: Instant,
    /// The maximum number of remembered messages.
    limit: usize,
    /// The settings that the link should have.
    pub(super) behaviour: Mutex<Behaviour>,
    state: Mutex<TrafficState>,
}

/// What has been recorded so far.
#[derive(Debug, Default)]
pub(super) struct TrafficState {
    /// The number of frames that a fault lost, delayed, duplicated or changed.
    pub(super) disturbed: u64,
    pub(super) messages: VecDeque<Message>,
    pub(super) flow: Flow,
}

impl Traffic {
    /// Creates the record of a link that remembers up to `limit` messages.
    pub(super) fn new(link: LinkId, epoch: Instant, limit: usize) -> Self {
        Traffic { link, epoch, limit, behaviour: Mutex::default(), state: Mutex::default() }
    }

    /// Returns the current time, as in messages.
    pub(super) fn now(&self) -> Nanos {
        Nanos(self.epoch.elapsed().as_nanos() as u64)
    }

    /// Records a frame that arrived at `time` and met its fate now.
    pub(super) fn note(&self, frame: &[u8], time: Nanos, fate: Fate) {
        let kept = Nanos(self.now().0.saturating_sub(time.0));
        let (from, to) = self.link;
        let mut state = self.lock();
        state.flow.add(time, matches!(fate, Fate::Cut | Fate::Lost));
        if self.limit == 0 {
            return;
        }
        state.messages.retain_back(self.limit - 1);
        let body = frame.get(4..).unwrap_or_default();
        let head = body[..body.len().min(HEAD_MAX)].into();
        state.messages.push_back(Message { time, from, to, fate, kept, head });
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, TrafficState> {
        locked(&self.state)
    }
}
