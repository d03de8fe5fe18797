//! Clock faults on a real machine: the agent sets the time of day (`CLOCK_REALTIME`).
//!
//! The monotonic clock is not affected, so the right time is always its reading plus a constant.
//! While a fault is active, the agent keeps setting the clock, which also undoes the corrections of
//! NTP. The constant is in a file then, so that the next agent can repair the clock if this one was
//! killed.

use anyhow::{Context, Result};
use nix::time::{ClockId, clock_gettime, clock_settime};
use quorate_targets::clock_fault::ClockFault;
use quorate_targets::node::Time;
use quorate_targets::sim::Nanos;
use quorate_targets::sim::clock::Clock;
use std::cell::RefCell;
use std::time::Duration;
use tokio::task::JoinSet;

/// The file with the constant, in nanoseconds. It disappears when the machine restarts.
const MARK: &str = "/run/quorate-clock";
/// How often the clock is corrected, and the deviation that needs no correction.
const PRECISION: Duration = Duration::from_millis(1);

/// The clock of the machine.
pub(super) struct MachineClock(RefCell<Option<Fault>>);

/// An active fault.
struct Fault {
    /// The right time when the monotonic clock read 0.
    epoch: Time,
    clock: Clock,
    /// The task that keeps setting the clock.
    _task: JoinSet<()>,
}

impl MachineClock {
    /// Repairs the clock if an earlier agent has left it wrong.
    pub(super) fn new() -> Result<MachineClock> {
        if let Some(epoch) = std::fs::read_to_string(MARK).ok().and_then(|it| it.parse().ok()) {
            repair(Time(epoch)).context("an earlier run has left the clock wrong")?;
        }
        Ok(MachineClock(RefCell::default()))
    }

    /// Applies a fault, or resets the clock. Fails unless the kernel has accepted the new time.
    pub(super) fn apply(&self, fault: ClockFault) -> Result<()> {
        let before = self.0.take().map(|active| (active.epoch, active.clock));
        if fault == ClockFault::Reset {
            return before.map_or(Ok(()), |(epoch, _)| repair(epoch));
        }
        let now = read(ClockId::CLOCK_MONOTONIC)?;
        let epoch = Time(read(ClockId::CLOCK_REALTIME)?.0.saturating_sub(now.0));
        let (epoch, mut clock) = before.unwrap_or((epoch, Clock::default()));
        // A drift changes nothing at first, so this shows that the clock can be set.
        set(epoch, &clock)?;
        std::fs::write(MARK, epoch.0.to_string()).context(MARK)?;
        clock.apply(now, fault);
        let mut task = JoinSet::new();
        task.spawn_local(async move {
            while keep(epoch, &clock).is_ok() {
                tokio::time::sleep(PRECISION).await;
            }
        });
        self.0.replace(Some(Fault { epoch, clock, _task: task }));
        keep(epoch, &clock)
    }
}

fn read(clock: ClockId) -> Result<Nanos> {
    Ok(Duration::from(clock_gettime(clock)?).into())
}

/// Sets the time of day to the reading of `clock`, if it deviates.
fn keep(epoch: Time, clock: &Clock) -> Result<()> {
    let wanted = clock.read(epoch, read(ClockId::CLOCK_MONOTONIC)?);
    let deviation = Duration::from_nanos(wanted.0.abs_diff(read(ClockId::CLOCK_REALTIME)?.0));
    if deviation > PRECISION { set(epoch, clock) } else { Ok(()) }
}

fn set(epoch: Time, clock: &Clock) -> Result<()> {
    let time = Duration::from_nanos(clock.read(epoch, read(ClockId::CLOCK_MONOTONIC)?).0);
    clock_settime(ClockId::CLOCK_REALTIME, time.into())
        .context("cannot set the clock, which needs root or sudo without a password")
}

fn repair(epoch: Time) -> Result<()> {
    set(epoch, &Clock::default())?;
    std::fs::remove_file(MARK).context(MARK)
}
