//! The frames in transit on a link that delays or limits them. Pure code: time is an
//! argument, and randomness comes from a stream.

use crate::plan::nemesis::Packet;
use crate::world::network::Fate;
use bytes::{Bytes, BytesMut};
use quorate_checkers::history::Nanos;
use rand::{Rng, RngExt};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::time::Duration;

/// The number of bytes at the beginning of a frame that contain its length. They are never
/// corrupted.
pub(in crate::world) const HEAD: usize = 4;

/// The maximum additional delay of a frame that may be overtaken.
const REORDER_DELAY_MAX: Duration = Duration::from_millis(20);

/// A frame in transit.
#[derive(Debug)]
pub(in crate::world) struct Waiting {
    /// When it arrived.
    pub(in crate::world) arrived: Nanos,
    /// The whole frame, including its length.
    pub(in crate::world) frame: Bytes,
    /// Whether a bit was flipped.
    pub(in crate::world) corrupted: bool,
}

/// The frames in transit on one link.
#[derive(Debug)]
pub(in crate::world) struct DelayLine {
    /// The frames by due time, and then by order of arrival.
    waiting: BTreeMap<(Nanos, u64), Waiting>,
    bytes: usize,
    /// The capacity in bytes. Further frames are dropped, as in a router.
    bytes_max: usize,
    next_order: u64,
    /// The due time of the last frame that keeps its order. Later frames are not due earlier.
    last_due: Nanos,
    /// When a link with limited bandwidth has sent all its frames.
    sent_at: Nanos,
    effects: FrameEffects,
    /// The random number that determined the delay of the last frame.
    pace: Option<u64>,
    rng: ChaCha8Rng,
}

/// The random effects on the last frame.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each of them may befall any frame")]
struct FrameEffects {
    lost: bool,
    twice: bool,
    overtaken: bool,
    corrupted: bool,
}

impl DelayLine {
    pub(in crate::world) fn new(rng: ChaCha8Rng, bytes_max: usize) -> Self {
        DelayLine {
            waiting: BTreeMap::new(),
            bytes: 0,
            bytes_max,
            next_order: 0,
            last_due: Nanos(0),
            sent_at: Nanos(0),
            effects: FrameEffects::default(),
            pace: None,
            rng,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Accepts a frame, with the effects of `shaping`. The error is the fate of a frame that is
    /// not accepted.
    pub(in crate::world) fn admit(
        &mut self,
        frame: &Bytes,
        now: Nanos,
        shaping: &Packet,
    ) -> Result<(), Fate> {
        if !self.happens(shaping.correlation_percent) {
            self.effects = FrameEffects {
                lost: self.happens(shaping.loss_percent),
                twice: self.happens(shaping.duplicate_percent),
                overtaken: self.happens(shaping.reorder_percent),
                corrupted: self.happens(shaping.corrupt_percent),
            };
        }
        if self.effects.lost {
            return Err(Fate::Lost);
        }
        let damaged = self.effects.corrupted.then(|| self.damaged(frame)).flatten();
        let (frame, corrupted) = (damaged.as_ref().unwrap_or(frame), damaged.is_some());
        for _ in 0..=usize::from(self.effects.twice) {
            let due = self.due(frame.len(), now, shaping);
            if self.bytes + frame.len() > self.bytes_max {
                return Err(Fate::Overflow);
            }
            self.bytes += frame.len();
            self.next_order += 1;
            let waiting = Waiting { arrived: now, frame: frame.clone(), corrupted };
            self.waiting.insert((due, self.next_order), waiting);
        }
        Ok(())
    }

    fn happens(&mut self, percent: u64) -> bool {
        self.rng.random::<f64>() < percent as f64 / 100.0
    }

    /// Returns whether the last frame was affected in any way, including by delays.
    pub(super) fn disturbed_last(&self, shaping: &Packet) -> bool {
        let FrameEffects { lost, twice, overtaken, corrupted } = self.effects;
        let late = shaping.delay().is_some() || shaping.rate_kbit > 0;
        late || lost || twice || overtaken || corrupted
    }

    /// Flips a bit of the frame's body; `None` if the body is empty.
    fn damaged(&mut self, frame: &Bytes) -> Option<Bytes> {
        let bits = frame.len().checked_sub(HEAD).filter(|body| *body > 0)? * 8;
        let bit = self.rng.random_range(0..bits);
        let mut damaged = BytesMut::from(&frame[..]);
        damaged[HEAD + bit / 8] ^= 1 << (bit % 8);
        Some(damaged.freeze())
    }

    /// Makes all frames due now, in order of arrival.
    pub(super) fn release(&mut self, now: Nanos) {
        let waiting = std::mem::take(&mut self.waiting).into_iter();
        self.waiting = waiting.map(|((_, order), waiting)| ((now, order), waiting)).collect();
        self.last_due = now;
        self.sent_at = now;
    }

    /// Removes all frames.
    pub(super) fn drain(&mut self) -> impl Iterator<Item = Waiting> + '_ {
        self.bytes = 0;
        std::mem::take(&mut self.waiting).into_values()
    }

    /// Returns when the next frame is due; `None` if there is none.
    pub(in crate::world) fn next_due(&self) -> Option<Nanos> {
        self.waiting.keys().next().map(|(due, _)| *due)
    }

    /// Removes the next frame that is due at `now`.
    pub(in crate::world) fn pop_due(&mut self, now: Nanos) -> Option<Waiting> {
        let waiting = self.waiting.first_entry().filter(|first| first.key().0 <= now)?.remove();
        self.bytes -= waiting.frame.len();
        Some(waiting)
    }

    /// Returns the due time of a frame that arrives now. If the bandwidth is limited, the frame
    /// first waits until the link has sent all earlier frames. Then it is delayed, and never due
    /// before earlier frames. The exception is a frame that may be overtaken: it gets an additional
    /// delay, and later frames do not wait for it.
    fn due(&mut self, length: usize, now: Nanos, shaping: &Packet) -> Nanos {
        let mut due = now.0;
        if let Some(takes) = (length as u64 * 8 * 1_000_000).checked_div(shaping.rate_kbit) {
            self.sent_at = Nanos(self.sent_at.0.max(now.0).saturating_add(takes));
            due = self.sent_at.0;
        }
        let alike = self.happens(shaping.delay_correlation_percent);
        let next = self.rng.next_u64();
        let pace = self.pace.filter(|_| alike).unwrap_or(next);
        self.pace = Some(pace);
        due = due.saturating_add(shaping.delay().map_or(0, |delay| delay.draw(pace).0));
        if self.effects.overtaken {
            let later = self.rng.random_range(0..=REORDER_DELAY_MAX.as_nanos() as u64);
            return Nanos(due.saturating_add(later));
        }
        self.last_due = Nanos(due.max(self.last_due.0));
        self.last_due
    }
}

#[cfg(test)]
mod tests;
