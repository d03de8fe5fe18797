//! The fault `packet`: messages are delayed, lost, duplicated, reordered, corrupted or throttled.
//!
//! Parameters and defaults are Jepsen's (`jepsen.net`, based on `tc netem`), with one difference:
//! a correlated message has the same fate, or the same delay, as the previous one. Netem mixes
//! two random numbers instead, which changes the rate and the distribution.
//!
//! The receiver of a corrupted message discards it, because the checksum is wrong. Proxies and the
//! switch flip a bit of the message; simulated networks drop it.

use crate::plan::nemesis::deck::Deck;
use crate::plan::nemesis::kind::{FaultActions, Kind};
use crate::plan::nemesis::{Aim, FaultOutcome, NodeSelection};
use quorate_targets::node::NodeId;
use quorate_targets::sim::{Delay, Link, Nanos, Ppm, is_default};
use rand::{Rng, RngExt};
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use std::iter;

/// Disturbed messages of some nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disturbance {
    /// The nodes whose messages are affected.
    pub aim: Aim,
    /// The effects on their messages.
    pub packet: Packet,
}

impl Kind for Disturbance {
    const NAME: &str = "packet";
    const ABOUT: &str = "messages of some or all nodes are delayed (50 ms), lost, duplicated, reordered, corrupted (20 %, in bursts) or throttled (1 Mbit/s)";
    const EVENTS: [&str; 2] = ["start-packet", "stop-packet"];

    fn draw(nodes: &[NodeId], rng: &mut ChaCha8Rng) -> impl Iterator<Item = Self> {
        use NodeSelection::{All, Majority, Minority, One};
        let mut selections = NodeSelection::deck(&[One, Minority, Majority, All], nodes.len());
        // A single node has no messages.
        let mut faults = Deck::new(PacketFault::ALL.into_iter().filter(|_| nodes.len() > 1));
        iter::from_fn(move || {
            let aim = selections.deal(rng)?.aim(nodes, rng);
            Some(Disturbance { aim, packet: faults.deal(rng)?.packet(rng) })
        })
    }

    fn aim(&mut self) -> Option<&mut Aim> {
        Some(&mut self.aim)
    }

    async fn begin(&self, actions: &mut impl FaultActions) -> Option<FaultOutcome> {
        let (nodes, members) = (actions.resolve(&self.aim).await?, actions.members());
        let has_links = members.len() > 1 && nodes.iter().any(|node| members.contains(node));
        if !has_links || self.packet == Packet::default() {
            return Some(FaultOutcome::Skipped("it affects no link of this cluster".into()));
        }
        Some(actions.shape(&nodes, self.packet).await)
    }

    async fn end(actions: &mut impl FaultActions) -> FaultOutcome {
        actions.unshape().await
    }
}

/// The assumed size of a message in the simulator, where messages have no size.
const SIMULATED_BYTES: u64 = 500;

quorate_checkers::named_enum! {
    /// The distribution of delays around their mean.
    #[derive(Default, Serialize, Deserialize)]
    #[serde(rename_all = "kebab-case")]
    pub enum Distribution {
        /// Normal; the jitter is the standard deviation.
        #[default]
        Normal = "normal",
        /// Uniform, from the mean minus the jitter to the mean plus the jitter.
        Uniform = "uniform",
        /// A Pareto distribution with shape 2: most messages are up to one jitter early, and a few
        /// very late.
        Pareto = "pareto",
    }
}

/// The effects on the messages of some nodes. A value of 0 disables an effect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Packet {
    /// The mean delay, in milliseconds.
    #[serde(skip_serializing_if = "is_default")]
    pub delay_ms: u64,
    /// The jitter of the delay, in milliseconds.
    #[serde(skip_serializing_if = "is_default")]
    pub jitter_ms: u64,
    /// The distribution of the delay.
    #[serde(skip_serializing_if = "is_default")]
    pub distribution: Distribution,
    /// The percentage of messages with the same delay as the previous message.
    #[serde(skip_serializing_if = "is_default")]
    pub delay_correlation_percent: u64,
    /// The percentage of messages that are lost.
    #[serde(skip_serializing_if = "is_default")]
    pub loss_percent: u64,
    /// The percentage of messages that arrive twice.
    #[serde(skip_serializing_if = "is_default")]
    pub duplicate_percent: u64,
    /// The percentage of messages that later ones may overtake.
    #[serde(skip_serializing_if = "is_default")]
    pub reorder_percent: u64,
    /// The percentage of messages that arrive corrupted.
    #[serde(skip_serializing_if = "is_default")]
    pub corrupt_percent: u64,
    /// The percentage of messages with the same fate as the previous message.
    #[serde(skip_serializing_if = "is_default")]
    pub correlation_percent: u64,
    /// The bandwidth, in kilobits per second.
    #[serde(skip_serializing_if = "is_default")]
    pub rate_kbit: u64,
}

quorate_checkers::named_enum! {
    /// A kind of disturbance.
    enum PacketFault {
        /// Messages are delayed by 50 ms, normally distributed with a standard deviation of 10 ms.
        Delay = "delay",
        /// 20 % of the messages are lost, in bursts.
        Loss = "loss",
        /// 20 % of the messages arrive twice.
        Duplicate = "duplicate",
        /// Messages are delayed as in [`Self::Delay`], and later ones may overtake 20 % of them.
        Reorder = "reorder",
        /// 20 % of the messages are corrupted.
        Corrupt = "corrupt",
        /// The bandwidth is limited to 1 Mbit/s.
        Rate = "rate",
        /// A random combination of the others, with any distribution of delays.
        Mixed = "mixed",
    }
}

impl PacketFault {
    /// Returns its parameters.
    fn packet(self, rng: &mut impl Rng) -> Packet {
        let late = Packet {
            delay_ms: 50,
            jitter_ms: 10,
            delay_correlation_percent: 25,
            ..Packet::default()
        };
        let bursts = Packet { correlation_percent: 75, ..Packet::default() };
        match self {
            PacketFault::Delay => late,
            PacketFault::Loss => Packet { loss_percent: 20, ..bursts },
            PacketFault::Duplicate => Packet { duplicate_percent: 20, ..bursts },
            PacketFault::Reorder => Packet { reorder_percent: 20, correlation_percent: 75, ..late },
            PacketFault::Corrupt => Packet { corrupt_percent: 20, ..bursts },
            PacketFault::Rate => Packet { rate_kbit: 1_000, ..Packet::default() },
            PacketFault::Mixed => {
                let distribution = Distribution::ALL[rng.random_range(0..Distribution::ALL.len())];
                let mut sometimes = |number| if rng.random() { number } else { 0 };
                Packet {
                    distribution,
                    loss_percent: sometimes(20),
                    duplicate_percent: sometimes(20),
                    reorder_percent: sometimes(20),
                    corrupt_percent: sometimes(20),
                    rate_kbit: sometimes(1_000),
                    correlation_percent: 75,
                    ..late
                }
            }
        }
    }
}

impl Packet {
    /// Returns the distribution of delays, or `None` if the delay is not changed.
    pub(crate) fn delay(self) -> Option<Delay> {
        let mean = Nanos::from_millis(self.delay_ms);
        let jitter = Nanos::from_millis(self.jitter_ms);
        if mean + jitter == Nanos::ZERO {
            return None;
        }
        let base = mean - jitter;
        Some(match self.distribution {
            _ if jitter == Nanos::ZERO => Delay::Fixed(mean),
            Distribution::Normal => Delay::Normal { mean, deviation: jitter },
            Distribution::Uniform => Delay::Uniform { base, jitter: mean + jitter - base },
            Distribution::Pareto => Delay::HeavyTail { base, scale: mean - base },
        })
    }

    /// Applies the effects to a simulated link that normally has the properties `healthy`.
    pub fn link(self, healthy: Link) -> Link {
        let chance =
            |percent: u64, healthy: Ppm| healthy.max(Ppm::percent(percent.min(100) as u32));
        Link {
            delay: self.delay().unwrap_or(healthy.delay),
            delay_correlation: chance(self.delay_correlation_percent, healthy.delay_correlation),
            loss: chance(self.loss_percent, healthy.loss),
            duplicate: chance(self.duplicate_percent, healthy.duplicate),
            reorder: chance(self.reorder_percent, healthy.reorder),
            corrupt: chance(self.corrupt_percent, healthy.corrupt),
            correlation: chance(self.correlation_percent, healthy.correlation),
            occupies: match self.rate_kbit {
                0 => healthy.occupies,
                rate => Nanos(SIMULATED_BYTES * 8 * 1_000_000 / rate),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_targets::seed::Seed;

    #[test]
    fn simulated_links_have_the_effects_of_the_fault() {
        let rng = &mut Seed(1).stream("test");
        let healthy = Link::delayed(Delay::NONE);
        let packet = Packet {
            loss_percent: 1,
            duplicate_percent: 2,
            corrupt_percent: 3,
            correlation_percent: 4,
            ..Packet::default()
        };
        let Link { loss, duplicate, corrupt, correlation, .. } = packet.link(healthy);
        assert_eq!([loss, duplicate, corrupt, correlation], [1, 2, 3, 4].map(Ppm::percent));
        let late = PacketFault::Reorder.packet(rng).link(healthy);
        let (mean, deviation) = (Nanos::from_millis(50), Nanos::from_millis(10));
        assert_eq!(late.delay, Delay::Normal { mean, deviation });
        assert_eq!((late.reorder, late.delay_correlation), (Ppm::percent(20), Ppm::percent(25)));
        let narrow = PacketFault::Rate.packet(rng);
        assert_eq!(narrow.link(healthy).occupies, Nanos::from_millis(4));
        assert_eq!(Packet::default().link(healthy), healthy);
    }

    #[test]
    fn every_distribution_occurs_and_has_the_right_mean() {
        let rng = &mut Seed(1).stream("test");
        let drawn: Vec<Packet> = (0..100).map(|_| PacketFault::Mixed.packet(rng)).collect();
        for distribution in Distribution::ALL {
            let found = drawn.iter().find(|packet| packet.distribution == distribution).unwrap();
            let delay = found.delay().unwrap();
            let step = u64::MAX / 10_000;
            let sum: u64 = (0..10_000).map(|word| delay.draw(word * step + step / 2).0).sum();
            let mean = sum / 10_000;
            assert!(mean.abs_diff(50_000_000) < 500_000, "{distribution:?}: {mean}");
        }
        let json = r#"{"delay_ms":9,"jitter_ms":3,"distribution":"pareto"}"#;
        let read: Packet = serde_json::from_str(json).unwrap();
        let (base, scale) = (Nanos::from_millis(6), Nanos::from_millis(3));
        assert_eq!(read.delay(), Some(Delay::HeavyTail { base, scale }));
        assert_eq!(serde_json::to_string(&read).unwrap(), json);
    }
}
