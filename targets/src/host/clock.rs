//! The clock of a hosted node: the machine's clock, with an error that faults can set.
//!
//! Timers are not affected, because they use the machine's monotonic clock. The error is not
//! persistent: a restarted node reads the correct time.

use crate::clock_fault::ClockFault;
use crate::node::Time;
use crate::sim::{Nanos, clock::Clock};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

/// A node's clock. Clones share the error.
#[derive(Clone, Debug, Default)]
pub(super) struct SharedClock(Arc<Mutex<Clock>>);

fn machine() -> Nanos {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().into()
}

impl SharedClock {
    /// Returns the time that the node reads.
    pub(super) fn now(&self) -> Time {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).read(Time(0), machine())
    }

    /// Applies a clock fault, or resets the clock.
    pub(super) fn apply(&self, fault: ClockFault) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).apply(machine(), fault);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clones_share_the_error() {
        const HOUR_MS: i64 = 3_600_000;
        let clock = SharedClock::default();
        let clone = clock.clone();
        clone.apply(ClockFault::Jump { by_ms: -HOUR_MS });
        assert!(SharedClock::default().now().0 - clock.now().0 > HOUR_MS as u64 * 500_000);
    }
}
