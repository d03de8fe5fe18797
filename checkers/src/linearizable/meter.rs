//! Budgets: counts the steps and bytes that a check uses.

use super::options::{Options, Unknown};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The number of steps between two checks of the stop signal and the shared budget.
const CHUNK: u64 = 1024;

/// The steps and bytes used for one key.
pub(crate) struct Meter<'a> {
    /// What is left of `options.steps`, the budget that all keys of a check share.
    budget: &'a AtomicU64,
    pub(crate) options: Options<'a>,
    pub(crate) bytes_max: usize,
    /// The limit on the steps of this key, whatever is left in the shared budget.
    pub(crate) steps_max: u64,
    /// Steps taken from the shared budget but not yet used.
    reserved: u64,
    /// Steps used.
    pub(crate) steps: u64,
}

impl<'a> Meter<'a> {
    pub(crate) fn new(options: &Options<'a>, budget: &'a AtomicU64, bytes_max: usize) -> Meter<'a> {
        Meter { budget, options: *options, bytes_max, steps_max: u64::MAX, reserved: 0, steps: 0 }
    }

    /// Counts a step, during which `bytes` are in use. Fails if a budget is exhausted.
    pub(crate) fn step(&mut self, bytes: usize) -> Result<(), Unknown> {
        if self.reserved == 0 {
            self.reserve()?;
        }
        self.reserved -= 1;
        self.steps += 1;
        if bytes > self.bytes_max {
            return Err(Unknown::Bytes(self.bytes_max));
        }
        Ok(())
    }

    fn reserve(&mut self) -> Result<(), Unknown> {
        if self.options.is_stopped() {
            return Err(Unknown::Stopped);
        }
        if self.steps >= self.steps_max {
            return Err(Unknown::Steps(self.steps));
        }
        let before = self.budget.update(Relaxed, Relaxed, |left| left.saturating_sub(CHUNK));
        self.reserved = before.min(CHUNK);
        if self.reserved == 0 { Err(Unknown::Steps(self.options.steps)) } else { Ok(()) }
    }
}

/// Returns the steps that were not used to the shared budget.
impl Drop for Meter<'_> {
    fn drop(&mut self) {
        self.budget.fetch_add(self.reserved, Relaxed);
    }
}
