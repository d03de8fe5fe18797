//! True time: a clock that returns an interval which contains the real time (section 3).
//!
//! The interval is the node's reading ± ε, the option `uncertainty-ms`. No node can check that its
//! error is below ε, but it can notice a large one. As in `CockroachDB`, it keeps asking its peers
//! for their time, and uses its clock only while a majority has recently confirmed it.

use super::{Rules, SWEEP};
use crate::bugs::Bug;
use crate::node::{Config, NodeId, Time};
use std::collections::BTreeMap;
use std::time::Duration;

/// A time in microseconds since the Unix epoch, or a duration in microseconds.
pub(super) type Timestamp = i64;

/// One millisecond.
pub(super) const MS: Timestamp = 1_000;

/// The time for which a peer's confirmation of the clock is valid.
pub(super) const CONFIRMED_FOR: Timestamp = 1_000 * MS;

/// The time by which a clock is behind until it is first synchronized.
const UNSYNCED_LAG: Timestamp = 10_000 * MS;

/// The reason why a node without a usable clock refuses requests.
pub(super) const UNCONFIRMED: &str = "no majority confirms this node's clock";

/// The result of `TT.now()`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Interval {
    /// This time has certainly come.
    pub(super) earliest: Timestamp,
    /// No later time has come.
    pub(super) latest: Timestamp,
}

impl Interval {
    /// Returns twice the uncertainty, which is the most by which correct clocks differ.
    pub(super) fn width(self) -> Timestamp {
        self.latest - self.earliest
    }

    /// Checks whether a time is so far ahead that it must come from a wrong clock. Nodes do not
    /// wait for such a time: it may be hours away, and the order in real time is already lost.
    pub(super) fn is_absurd(self, time: Timestamp) -> bool {
        time > self.latest + self.width() + 100 * MS
    }
}

/// The clock of a node.
#[derive(Debug)]
pub(super) struct Clock {
    config: Config,
    uncertainty: Timestamp,
    /// The constant error that `skew-percent` gives this node.
    skew: Timestamp,
    /// The time until this clock is first synchronized; only that of n2 takes any.
    unsynced: Duration,
    /// The reading of the host's clock in this step.
    pub(super) reading: Time,
    /// The time of the last ping that each peer has confirmed.
    confirmed: BTreeMap<NodeId, Timestamp>,
    /// Whether the node has stopped because of another's time (bug `one-bad-clock`).
    halted: bool,
}

impl Clock {
    /// Creates the clock of a node. That of n1 is fast, of n2 slow, of n3 exact, and so on.
    pub(super) fn new(config: &Config, rules: &Rules) -> Clock {
        let Rules { uncertainty, skew, unsynced, .. } = *rules;
        Clock {
            config: config.clone(),
            uncertainty,
            skew: [0, skew, -skew][usize::from(config.id.0 % 3)],
            unsynced: if config.id == NodeId(2) { unsynced } else { Duration::ZERO },
            reading: Time(0),
            confirmed: BTreeMap::new(),
            halted: false,
        }
    }

    /// Returns the time that this clock shows.
    pub(super) fn time(&self) -> Timestamp {
        (self.reading.0 / 1_000).cast_signed() + self.offset()
    }

    /// Returns the error that the options give this clock, apart from faults.
    pub(super) fn offset(&self) -> Timestamp {
        if self.unsynced.is_zero() { self.skew } else { -UNSYNCED_LAG }
    }

    /// Counts the time until the first synchronization.
    pub(super) fn on_sweep(&mut self) {
        self.unsynced = self.unsynced.saturating_sub(SWEEP);
    }

    /// Returns `TT.now()`, or `None` if the clock may be far off. A large jump in either direction
    /// ends all confirmations at once.
    pub(super) fn now(&self) -> Option<Interval> {
        let time = self.time();
        let recent =
            self.confirmed.values().filter(|at| (0..CONFIRMED_FOR).contains(&(time - **at)));
        let is_confirmed = recent.count() >= self.config.members.len() / 2;
        let interval =
            Interval { earliest: time - self.uncertainty, latest: time + self.uncertainty };
        (!self.halted && (is_confirmed || self.config.has(Bug::SkewUnnoticed))).then_some(interval)
    }

    /// Handles a peer's ping, and returns the time for the answer.
    pub(super) fn on_ping(&mut self, sent: Timestamp) -> Timestamp {
        self.halted |= self.config.has(Bug::OneBadClock)
            && sent > self.time() + self.tolerance() + CONFIRMED_FOR;
        self.time()
    }

    /// Handles the answer to a ping. If the clocks agree, the ping arrived between its sending and
    /// now.
    pub(super) fn on_pong(&mut self, from: NodeId, sent: Timestamp, arrived: Timestamp) {
        let (now, tolerance) = (self.time(), self.tolerance());
        if !(0..CONFIRMED_FOR).contains(&(now - sent)) {
            return;
        }
        if (sent - tolerance..=now + tolerance).contains(&arrived) {
            self.confirmed.insert(from, sent);
        } else {
            // Otherwise, a clock that has jumped back would later reach the old confirmation.
            self.confirmed.remove(&from);
        }
    }

    /// Returns the difference at which clocks disagree: one of them is off by over four times ε.
    pub(super) fn tolerance(&self) -> Timestamp {
        8 * self.uncertainty + MS
    }
}
