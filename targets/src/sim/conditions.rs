//! The conditions of a run: network, disks and clients. A hunt draws them at random.
//!
//! Swarm testing (Groce et al., ISSTA 2012): runs that each use only some of the possible features
//! find more bugs than runs that always use all of them. So each condition is close to ideal in
//! about half of the runs. Conditions are data, and part of the run's plan.

use super::disk::{DiskBehaviour, Survival};
use super::network::Link;
use super::time::{Delay, Nanos, Ppm};
use crate::seed::Seed;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};

/// The conditions at the beginning of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Conditions {
    /// The behaviour of all links between nodes.
    pub link: Link,
    /// The latency between clients and nodes, in each direction.
    pub client: Delay,
    /// The behaviour of all disks.
    pub disk: DiskBehaviour,
    /// The time from the start of a node to its first input.
    pub boot: Delay,
}

impl Conditions {
    /// Returns random conditions for this seed.
    #[must_use]
    pub fn draw(seed: Seed) -> Conditions {
        let rng = &mut seed.stream("weather");
        let link = Link::delayed(delay(rng, &[100, 100, 1_000, 10_000, 50_000]));
        let link = Link {
            loss: chance(rng, &[0, 0, 1_000, 20_000, 100_000]),
            duplicate: chance(rng, &[0, 0, 1_000, 20_000, 200_000]),
            reorder: chance(rng, &[0, 0, 10_000, 200_000, 1_000_000]),
            ..link
        };
        let survival = match rng.random_range(0..4) {
            0 | 1 => Survival::Nothing,
            2 => Survival::Prefix,
            _ => Survival::Everything,
        };
        let sync = delay(rng, &[10, 500, 500, 5_000, 50_000]);
        Conditions {
            link,
            client: delay(rng, &[50, 50, 500, 5_000]),
            disk: DiskBehaviour { survival, ..DiskBehaviour::healthy(sync) },
            boot: delay(rng, &[1_000, 10_000, 200_000]),
        }
    }
}

impl Default for Conditions {
    /// Returns the conditions on one machine or in one rack: messages take 0.1 to 0.5 ms, syncs
    /// 0.5 to 1.5 ms, boots 5 to 20 ms.
    fn default() -> Conditions {
        let uniform = |base, jitter| Delay::Uniform {
            base: Nanos::from_micros(base),
            jitter: Nanos::from_micros(jitter),
        };
        Conditions {
            link: Link::delayed(uniform(100, 400)),
            client: uniform(50, 100),
            disk: DiskBehaviour::healthy(uniform(500, 1_000)),
            boot: uniform(5_000, 15_000),
        }
    }
}

/// Returns a random kind of delay whose scale is one of these, in microseconds.
fn delay(rng: &mut ChaCha8Rng, scales: &[u64]) -> Delay {
    let scale = Nanos::from_micros(scales[rng.random_range(0..scales.len())]);
    let base = Nanos(scale.0 / 2);
    match rng.random_range(0..4) {
        0 => Delay::Fixed(scale),
        1 => Delay::Uniform { base, jitter: scale },
        2 => Delay::Exponential { base, mean: scale },
        _ => Delay::HeavyTail { base, scale },
    }
}

fn chance(rng: &mut ChaCha8Rng, ppm: &[u32]) -> Ppm {
    Ppm(ppm[rng.random_range(0..ppm.len())])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_conditions_occur_and_ideal_ones_are_common() {
        let drawn: Vec<Conditions> = (0..1_000).map(|seed| Conditions::draw(Seed(seed))).collect();
        let count = |kind: fn(&Conditions) -> bool| drawn.iter().filter(|w| kind(w)).count();
        for (kind, least, most) in [
            (count(|w| w.link.loss == Ppm::NEVER), 300, 500),
            (count(|w| w.link.reorder == Ppm::ALWAYS), 100, 300),
            (count(|w| matches!(w.link.delay, Delay::HeavyTail { .. })), 150, 350),
            (count(|w| matches!(w.disk.sync, Delay::Fixed(_))), 150, 350),
            (count(|w| w.disk.survival == Survival::Prefix), 150, 350),
        ] {
            assert!((least..most).contains(&kind), "{kind} is not in {least}..{most}");
        }
    }

    #[test]
    fn conditions_are_reproducible_and_serializable() {
        let conditions = Conditions::draw(Seed(7));
        assert_eq!(conditions, Conditions::draw(Seed(7)));
        let json = serde_json::to_string(&conditions).unwrap();
        assert_eq!(serde_json::from_str::<Conditions>(&json).unwrap(), conditions, "{json}");
    }
}
