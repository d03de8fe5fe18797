//! The fault `clock`: nodes read wrong times from their clocks. The ranges are Jepsen's
//! (`jepsen.nemesis.time`).

use crate::plan::nemesis::deck::Deck;
use crate::plan::nemesis::kind::{FaultActions, Kind};
use crate::plan::nemesis::{Aim, FaultOutcome, NodeSelection};
use quorate_targets::clock_fault::ClockFault;
use quorate_targets::node::NodeId;
use rand::{Rng, RngExt};
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use std::iter;

/// Wrong clocks on some nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Clock {
    /// The nodes whose clocks are wrong.
    pub aim: Aim,
    /// The error of the clocks.
    pub clock: ClockFault,
}

impl Kind for Clock {
    const NAME: &str = "clock";
    const ABOUT: &str =
        "the clocks of one node, a minority or a majority jump (by up to 288 s), drift or strobe";
    const EVENTS: [&str; 2] = ["start-clock", "stop-clock"];

    fn draw(nodes: &[NodeId], rng: &mut ChaCha8Rng) -> impl Iterator<Item = Self> {
        use NodeSelection::{Majority, Minority, One};
        let mut selections = NodeSelection::deck(&[One, Minority, Majority], nodes.len());
        let mut errors = Deck::new(ClockErrorKind::ALL);
        iter::from_fn(move || {
            let aim = selections.deal(rng)?.aim(nodes, rng);
            Some(Clock { aim, clock: errors.deal(rng)?.fault(rng) })
        })
    }

    fn aim(&mut self) -> Option<&mut Aim> {
        Some(&mut self.aim)
    }

    async fn begin(&self, actions: &mut impl FaultActions) -> Option<FaultOutcome> {
        let nodes = actions.resolve(&self.aim).await?;
        Some(actions.set_clocks(&nodes, self.clock).await)
    }

    /// This fault is healed last, because nodes that are down or paused cannot reset their
    /// clocks.
    async fn end(actions: &mut impl FaultActions) -> FaultOutcome {
        let members = actions.members();
        actions.set_clocks(&members, ClockFault::Reset).await
    }
}

quorate_checkers::named_enum! {
    /// A kind of clock error.
    enum ClockErrorKind {
        /// The clock jumps by 1.5^6 to 1.5^31 ms (11 ms to 288 s), forwards or backwards.
        Jump = "jump",
        /// The clock runs 0.1 % to 50 % too fast or too slow.
        Drift = "drift",
        /// The clock is off by 4 ms to 262 s in every other period. A period lasts 1 to 1024 ms.
        Strobe = "strobe",
    }
}

impl ClockErrorKind {
    /// Draws the parameters of the error. Small and large orders of magnitude are equally likely.
    fn fault(self, rng: &mut impl Rng) -> ClockFault {
        let sign = if rng.random() { 1 } else { -1 };
        match self {
            ClockErrorKind::Jump => {
                let by_ms = 1.5_f64.powi(rng.random_range(6..=31)) as i64;
                ClockFault::Jump { by_ms: sign * by_ms }
            }
            ClockErrorKind::Drift => {
                let ppm = [1_000, 10_000, 100_000, 500_000][rng.random_range(0..4)];
                ClockFault::Drift { ppm: sign as i32 * ppm }
            }
            ClockErrorKind::Strobe => ClockFault::Strobe {
                by_ms: sign * (1 << rng.random_range(2..=18)),
                period_ms: 1 << rng.random_range(0..=10),
            },
        }
    }
}
