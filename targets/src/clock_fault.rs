//! Clock faults as data, shared by the host, the simulator and the code that plans them.
//!
//! The kinds are those of Jepsen (`jepsen.nemesis.time`, `jepsen.faketime`): the clock jumps,
//! runs at another rate, or strobes between the right and a wrong time.

use serde::{Deserialize, Serialize};

/// A clock fault. It ends an earlier drift or strobe; the offset that has accumulated remains.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ClockFault {
    /// The clock jumps.
    Jump {
        /// The distance in milliseconds; negative to jump back.
        by_ms: i64,
    },
    /// The clock runs too fast or too slowly.
    Drift {
        /// The deviation in parts per million; negative if the clock is too slow.
        ppm: i32,
    },
    /// The clock alternates between the right and a wrong time.
    Strobe {
        /// The error in milliseconds; negative if the clock is behind.
        by_ms: i64,
        /// How long the clock is right, and then wrong, in milliseconds.
        period_ms: u64,
    },
    /// The clock is right again, in reading and rate.
    Reset,
}
