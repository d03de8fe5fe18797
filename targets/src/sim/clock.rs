//! The clock of a simulated or hosted node, with drift, jumps and strobes.
//!
//! Each node has one oscillator. Drift changes its rate, and so both the time that the node
//! reads ([`Context::now`](crate::node::Context::now)) and the duration of its timers. An offset
//! changes only the reading, not the timers, just as in a real operating system.

use super::time::Nanos;
use crate::clock_fault::ClockFault;
use crate::node::Time;

/// The reading of a correct clock at the start of the simulation: 2026-01-01T00:00:00Z.
pub const EPOCH: Time = Time(1_767_225_600_000_000_000);

/// The maximum drift in parts per million: the clock almost stops, or runs at double speed.
pub const DRIFT_MAX_PPM: i32 = 999_999;

/// The clock of a node.
#[derive(Clone, Copy, Debug, Default)]
pub struct Clock {
    /// The time of the last change of drift, and the oscillator's count at that time.
    changed: Nanos,
    counted: u64,
    /// The oscillator's deviation in parts per million; positive if it is too fast.
    drift_ppm: i32,
    /// The offset of the reading in nanoseconds; positive if it is ahead.
    offset: i64,
    strobe: Option<Strobe>,
}

/// Alternation between the right and a wrong reading.
#[derive(Clone, Copy, Debug)]
struct Strobe {
    since: Nanos,
    offset: i64,
    period: Nanos,
}

impl Clock {
    /// Returns the oscillator's count, which is the time base of timers.
    pub(crate) fn count(&self, now: Nanos) -> Nanos {
        Nanos(self.counted + stretch((now - self.changed).0, self.drift_ppm))
    }

    /// Returns the time that the node reads, `now` after the time `epoch`.
    pub fn read(&self, epoch: Time, now: Nanos) -> Time {
        let strobe = |Strobe { since, offset, period }| {
            if ((now - since).0 / period.0.max(1)) % 2 == 1 { offset } else { 0 }
        };
        let offset = self.offset.saturating_add(self.strobe.map_or(0, strobe));
        Time(epoch.0.saturating_add(self.count(now).0).saturating_add_signed(offset))
    }

    /// Returns the first time at which the oscillator reaches `deadline`, at the current drift.
    pub(crate) fn when(&self, deadline: Nanos) -> Nanos {
        let left = deadline.0.saturating_sub(self.counted);
        if self.drift_ppm == 0 {
            return self.changed + Nanos(left);
        }
        let rate = 1_000_000 + i128::from(self.drift_ppm);
        let real = (i128::from(left) * 1_000_000 + rate - 1) / rate;
        self.changed + Nanos(u64::try_from(real).unwrap_or(u64::MAX))
    }

    /// Applies a fault. It ends drift and strobing, but the offset that has accumulated remains.
    pub fn apply(&mut self, now: Nanos, fault: ClockFault) {
        let ns = |ms: i64| ms.saturating_mul(1_000_000);
        self.counted = self.count(now).0;
        (self.changed, self.drift_ppm, self.strobe) = (now, 0, None);
        match fault {
            ClockFault::Jump { by_ms } => self.offset = self.offset.saturating_add(ns(by_ms)),
            ClockFault::Drift { ppm } => {
                self.drift_ppm = ppm.clamp(-DRIFT_MAX_PPM, DRIFT_MAX_PPM);
            }
            ClockFault::Strobe { by_ms, period_ms } => {
                let (offset, period) = (ns(by_ms), Nanos::from_millis(period_ms));
                self.strobe = Some(Strobe { since: now, offset, period });
            }
            ClockFault::Reset => {
                let error = i128::from(now.0) - i128::from(self.counted);
                self.offset = i64::try_from(error).unwrap_or(0);
            }
        }
    }
}

/// Returns `nanos` as counted by an oscillator with a deviation of `ppm`.
fn stretch(nanos: u64, ppm: i32) -> u64 {
    if ppm == 0 {
        return nanos;
    }
    let counted = i128::from(nanos) * (1_000_000 + i128::from(ppm)) / 1_000_000;
    u64::try_from(counted).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_fault_ends_drift_and_strobing() {
        let (mut clock, ms) = (Clock::default(), Nanos::from_millis);
        let ahead =
            |clock: Clock, now: Nanos| clock.read(EPOCH, now).0 as i64 - (EPOCH.0 + now.0) as i64;
        clock.apply(ms(1_000), ClockFault::Drift { ppm: 100_000 });
        assert_eq!((clock.count(ms(2_000)), clock.when(ms(2_100))), (ms(2_100), ms(2_000)));
        for (at, fault, error, after_5_ms, after_15_ms) in [
            (2_000, ClockFault::Jump { by_ms: -30 }, 70, 70, 70),
            (3_000, ClockFault::Strobe { by_ms: 7, period_ms: 10 }, 70, 70, 77),
            (4_000, ClockFault::Jump { by_ms: 1 }, 71, 71, 71),
            (5_000, ClockFault::Reset, 0, 0, 0),
        ] {
            clock.apply(ms(at), fault);
            let errors = [0, 5, 15].map(|later| ahead(clock, ms(at + later)) / 1_000_000);
            assert_eq!(errors, [error, after_5_ms, after_15_ms], "{fault:?}");
        }
        assert_eq!(clock.count(ms(5_000)), ms(5_100), "timers do not go back");
    }

    #[test]
    fn when_returns_the_first_time_at_which_a_deadline_is_reached() {
        for ppm in [-999_999, -500_000, -7, 0, 13, 250_000, 999_999] {
            let mut clock = Clock::default();
            clock.apply(Nanos(17), ClockFault::Drift { ppm });
            for deadline in [18, 1_000, 999_999_937] {
                let when = clock.when(Nanos(deadline));
                assert!(clock.count(when) >= Nanos(deadline), "{ppm} {deadline}");
                assert!(clock.count(Nanos(when.0 - 1)) < Nanos(deadline), "{ppm} {deadline}");
            }
        }
    }
}
