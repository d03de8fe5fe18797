//! A request from outside to stop.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

/// The reason why a stopped check is undecided.
pub(super) const LATE: &str = "The check reached its time limit.";
/// The number of steps after which [`Stop::after`] polls.
const STEPS_PER_POLL: usize = 1 << 16;

/// Polls whether to stop. Once the answer is yes, it stays yes.
pub(super) struct Stop<'a> {
    callback: &'a (dyn Fn() -> bool + Sync),
    stopped: AtomicBool,
    /// The number of steps since the last poll.
    steps: AtomicUsize,
}

impl<'a> Stop<'a> {
    pub(super) fn when(callback: &'a (dyn Fn() -> bool + Sync)) -> Stop<'a> {
        Stop { callback, stopped: false.into(), steps: 0.into() }
    }

    /// Returns whether to stop now.
    pub(super) fn now(&self) -> bool {
        if !self.has_stopped() && (self.callback)() {
            self.stopped.store(true, Relaxed);
        }
        self.has_stopped()
    }

    /// Counts small steps, and returns whether to stop. Polls rarely enough for inner loops.
    pub(super) fn after(&self, steps: usize) -> bool {
        let steps = self.steps.load(Relaxed) + steps;
        self.steps.store(if steps < STEPS_PER_POLL { steps } else { 0 }, Relaxed);
        self.has_stopped() || (steps >= STEPS_PER_POLL && self.now())
    }

    /// Returns whether a request to stop was seen, and work was therefore skipped.
    pub(super) fn has_stopped(&self) -> bool {
        self.stopped.load(Relaxed)
    }
}
