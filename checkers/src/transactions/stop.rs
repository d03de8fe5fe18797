//! A request from outside to stop.

use std::cell::Cell;

/// The number of steps after which [`Stop::after`] polls.
const STEPS_PER_POLL: usize = 1 << 16;

/// Polls whether to stop. Once the answer is yes, it stays yes.
pub(super) struct Stop<'a> {
    callback: &'a dyn Fn() -> bool,
    stopped: Cell<bool>,
    /// The number of steps since the last poll.
    steps: Cell<usize>,
}

impl<'a> Stop<'a> {
    pub(super) fn when(callback: &'a dyn Fn() -> bool) -> Stop<'a> {
        Stop { callback, stopped: Cell::new(false), steps: Cell::new(0) }
    }

    /// Returns whether to stop now.
    pub(super) fn now(&self) -> bool {
        self.steps.set(0);
        self.stopped.set(self.has_stopped() || (self.callback)());
        self.has_stopped()
    }

    /// Counts small steps, and returns whether to stop. Polls rarely enough for inner loops.
    pub(super) fn after(&self, steps: usize) -> bool {
        self.steps.set(self.steps.get() + steps);
        self.has_stopped() || (self.steps.get() >= STEPS_PER_POLL && self.now())
    }

    /// Returns whether a request to stop was seen, and work was therefore skipped.
    pub(super) fn has_stopped(&self) -> bool {
        self.stopped.get()
    }
}
