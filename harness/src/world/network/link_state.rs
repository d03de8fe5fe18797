//! Applies the [`Behaviour`] of a link to its messages: they pass unchanged, or are delayed,
//! lost, duplicated or corrupted.

use crate::sync::locked;
use crate::world::network::delay_line::{DelayLine, Waiting};
use crate::world::network::{Behaviour, Fate, Traffic};
use bytes::Bytes;
use rand_chacha::ChaCha8Rng;
use std::sync::Arc;
use std::time::Duration;

/// The maximum time until a cut or a repair of a link affects the messages in transit.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// What a link does with a new message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::world) enum Passage {
    /// Nothing: the carrier forwards it at once, and calls [`LinkState::note`].
    Clear,
    /// It drops the message, because it is cut.
    Cut,
    /// It loses the message, or keeps it for [`LinkState::pop_due`].
    Disturbed,
}

/// The state of a link, for its carrier.
#[derive(Debug)]
pub(in crate::world) struct LinkState {
    line: DelayLine,
    /// The settings that it has applied.
    behaviour: Behaviour,
    traffic: Arc<Traffic>,
}

impl LinkState {
    /// Creates the state of a link without messages. `bytes_max` limits the messages in transit.
    pub(super) fn new(traffic: Arc<Traffic>, rng: ChaCha8Rng, bytes_max: usize) -> LinkState {
        let line = DelayLine::new(rng, bytes_max);
        LinkState { line, behaviour: Behaviour::default(), traffic }
    }

    /// Applies the latest settings, also to the messages in transit: a cut drops them, and the end
    /// of all effects makes them due at once.
    pub(in crate::world) fn update_behaviour(&mut self) {
        let next = *locked(&self.traffic.behaviour);
        let before = std::mem::replace(&mut self.behaviour, next);
        if before == next {
            return;
        }
        if next.is_cut {
            for gone in self.line.drain() {
                self.traffic.note(&gone.frame, gone.arrived, Fate::Cut);
            }
        } else if next == Behaviour::default() {
            self.line.release(self.traffic.now());
        }
    }

    /// Returns whether no messages are in transit.
    pub(in crate::world) fn is_empty(&self) -> bool {
        self.line.is_empty()
    }

    /// Accepts a message and decides what happens to it.
    pub(in crate::world) fn admit(&mut self, frame: &[u8]) -> Passage {
        if self.behaviour == Behaviour::default() && self.line.is_empty() {
            return Passage::Clear;
        }
        let Behaviour { is_cut, shaping } = self.behaviour;
        if is_cut {
            self.note(frame, Fate::Cut);
        } else if let Err(fate) =
            self.line.admit(&Bytes::copy_from_slice(frame), self.traffic.now(), &shaping)
        {
            self.note(frame, fate);
        }
        if is_cut || self.line.disturbed_last(&shaping) {
            // The frame counts only once, whatever else happens to it.
            self.traffic.lock().disturbed += 1;
        }
        if is_cut { Passage::Cut } else { Passage::Disturbed }
    }

    /// Records a message whose fate was decided on arrival.
    pub(in crate::world) fn note(&self, frame: &[u8], fate: Fate) {
        self.traffic.note(frame, self.traffic.now(), fate);
    }

    /// Returns how long its carrier may wait before it must look at the messages in transit again;
    /// `None` if there are none.
    pub(in crate::world) fn wait(&self) -> Option<Duration> {
        let wait = self.line.next_due()?.0.saturating_sub(self.traffic.now().0);
        Some(Duration::from_nanos(wait).min(CHECK_INTERVAL))
    }

    /// Removes the next message that is due now.
    pub(in crate::world) fn pop_due(&mut self) -> Option<Waiting> {
        self.line.pop_due(self.traffic.now())
    }

    /// Records the fate of a message from [`LinkState::pop_due`].
    pub(in crate::world) fn note_delivery(&self, waiting: &Waiting, fate: Fate) {
        let is_corrupted = waiting.corrupted && fate == Fate::Forwarded;
        let fate = if is_corrupted { Fate::Corrupted } else { fate };
        self.traffic.note(&waiting.frame, waiting.arrived, fate);
    }
}
