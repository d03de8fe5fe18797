//! The random latency, loss and duplication of messages, which do not depend on faults. The seed
//! decides the fate of the n-th message of each link, independently of all other messages and of
//! time.

use crate::plan::maelstrom::{LatencyDist, Network};
use quorate_checkers::history::Nanos;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

/// The fate of a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Transmission {
    /// Whether it is lost.
    pub(super) lost: bool,
    /// Its latency.
    pub(super) delay: Nanos,
    /// The latency of its duplicate, if there is one.
    pub(super) again: Option<Nanos>,
}

impl Transmission {
    /// Draws the fate of the next message. Always draws the same number of random values, so that
    /// the fate of one message does not affect those after it.
    pub(super) fn draw(network: &Network, rng: &mut ChaCha8Rng) -> Transmission {
        let [lost, twice, first, second] = [(); 4].map(|()| rng.random::<f64>());
        Transmission {
            lost: lost * 100.0 < network.loss_percent,
            delay: latency(network, first),
            again: (twice * 100.0 < network.duplicate_percent).then(|| latency(network, second)),
        }
    }
}

/// Converts a random number between 0 and 1 to a latency.
fn latency(network: &Network, drawn: f64) -> Nanos {
    let mean = network.latency_ms as f64 * 1e6;
    Nanos(match network.latency_dist {
        LatencyDist::Constant => mean,
        LatencyDist::Uniform => 2.0 * mean * drawn,
        LatencyDist::Exponential => -mean * (1.0 - drawn).ln(),
    } as u64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_targets::seed::Seed;

    #[test]
    fn latency_loss_and_duplication_match_the_options() {
        for latency_dist in [LatencyDist::Constant, LatencyDist::Uniform, LatencyDist::Exponential]
        {
            let (loss_percent, duplicate_percent) = (10.0, 20.0);
            let network =
                Network { latency_ms: 100, latency_dist, loss_percent, duplicate_percent };
            let mut rng = Seed(1).stream("messages");
            let all: Vec<Transmission> =
                (0..10_000).map(|_| Transmission::draw(&network, &mut rng)).collect();
            let mean = all.iter().map(|it| it.delay.0 as f64 / 1e6).sum::<f64>() / 1e4;
            assert!((mean - 100.0).abs() < 3.0, "{latency_dist:?} {mean}");
            let lost = all.iter().filter(|transmission| transmission.lost).count();
            let twice = all.iter().filter(|transmission| transmission.again.is_some()).count();
            assert!((900..1_100).contains(&lost) && (1_850..2_150).contains(&twice));
        }
    }
}
