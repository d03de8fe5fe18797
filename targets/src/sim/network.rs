//! The simulated network, with one link for each ordered pair of nodes.
//!
//! Each link has its own behaviour, gate and random stream (`network/n1-n2`). A link delivers its
//! messages in order, as a TCP connection does, except for those that it is configured to
//! reorder. Each message uses exactly two random numbers, whatever the behaviour, so enabling
//! loss does not change the delays of the messages that still arrive. A cut gate loses both new
//! messages and those in transit when they reach the end of the link. A held gate stores both, in
//! order, and releases them when it opens.

use super::time::{Delay, Nanos, Ppm, mix};
use crate::seed::Seed;
use rand::Rng;
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// The maximum number of messages that a held link stores; it loses further ones.
pub const HELD_MAX: usize = 1 << 16;

/// The maximum time that a message waits for a link with limited bandwidth; the link loses messages
/// that would wait longer.
pub const BACKLOG_MAX: Nanos = Nanos::from_secs(1);

/// The behaviour of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Link {
    /// The latency of a message.
    pub delay: Delay,
    /// The probability that a message has the same latency as the previous one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub delay_correlation: Ppm,
    /// The probability that a message is lost.
    #[serde(default)]
    pub loss: Ppm,
    /// The probability that a message arrives twice. Later messages may overtake the second copy.
    #[serde(default)]
    pub duplicate: Ppm,
    /// The probability of an additional delay, so that later messages may overtake this one.
    #[serde(default)]
    pub reorder: Ppm,
    /// The probability that a message is corrupted. Its receiver discards it, so for nodes this
    /// is the same as loss.
    #[serde(default, skip_serializing_if = "is_default")]
    pub corrupt: Ppm,
    /// The probability that a message is lost, duplicated or reordered exactly as the previous
    /// one. Such faults then come in bursts, at the same overall rates.
    #[serde(default, skip_serializing_if = "is_default")]
    pub correlation: Ppm,
    /// How long a message occupies the link. Later ones wait in a queue of limited length.
    #[serde(default, skip_serializing_if = "is_default")]
    pub occupies: Nanos,
}

impl Link {
    /// Returns a link that only delays messages.
    #[must_use]
    pub const fn delayed(delay: Delay) -> Link {
        Link {
            delay,
            delay_correlation: Ppm::NEVER,
            loss: Ppm::NEVER,
            duplicate: Ppm::NEVER,
            reorder: Ppm::NEVER,
            corrupt: Ppm::NEVER,
            correlation: Ppm::NEVER,
            occupies: Nanos::ZERO,
        }
    }
}

/// Whether messages pass a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Gate {
    /// Messages pass.
    Open,
    /// Messages are lost.
    Cut,
    /// Messages wait.
    Held,
}

/// Checks whether a value is the default, which serialization can omit.
pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The result of sending a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SendResult {
    /// The message arrives, perhaps twice.
    Arrives { at: Nanos, again: Option<Nanos> },
    /// The message is lost at random or corrupted.
    Lost,
    /// The message is lost at a cut link.
    Cut,
}

/// The random faults of a message.
#[derive(Clone, Copy, Debug, Default)]
struct RandomFaults {
    lost: bool,
    twice: bool,
    overtaken: bool,
}

#[derive(Debug)]
struct LinkState<M> {
    link: Link,
    gate: Gate,
    rng: ChaCha8Rng,
    /// The arrival time of the last message that was not reordered.
    last: Nanos,
    /// The time at which the link has sent everything that is queued.
    free: Nanos,
    faults: RandomFaults,
    /// The random number that determined the latency of the last message.
    pace: Option<u64>,
    held: VecDeque<M>,
}

/// All links. Nodes are indexes from 0.
#[derive(Debug)]
pub(super) struct Network<M> {
    nodes: usize,
    links: Vec<LinkState<M>>,
}

impl<M> Network<M> {
    pub(super) fn new(seed: Seed, nodes: usize, link: Link) -> Self {
        let state = |i: usize| {
            let (from, to) = (i / nodes, i % nodes);
            // A message from a node to itself does not use the network.
            let link = if from == to { Link::delayed(Delay::NONE) } else { link };
            let rng = seed.stream(&format!("network/n{}-n{}", from + 1, to + 1));
            let (last, free) = (Nanos::ZERO, Nanos::ZERO);
            let (faults, held) = (RandomFaults::default(), VecDeque::new());
            LinkState { link, gate: Gate::Open, rng, last, free, faults, pace: None, held }
        };
        Network { nodes, links: (0..nodes * nodes).map(state).collect() }
    }

    /// Replaces the random streams by those of another seed.
    pub(super) fn reseed(&mut self, seed: Seed) {
        let fresh = Network::<M>::new(seed, self.nodes, Link::delayed(Delay::NONE));
        for (link, fresh) in self.links.iter_mut().zip(fresh.links) {
            link.rng = fresh.rng;
        }
    }

    fn link_state(&mut self, from: usize, to: usize) -> &mut LinkState<M> {
        &mut self.links[from * self.nodes + to]
    }

    pub(super) fn gate(&self, from: usize, to: usize) -> Gate {
        self.links[from * self.nodes + to].gate
    }

    /// Sends a message now.
    pub(super) fn send(&mut self, from: usize, to: usize, now: Nanos) -> SendResult {
        let link = self.link_state(from, to);
        let (delay, chance) = (link.rng.next_u64(), link.rng.next_u64());
        if link.gate == Gate::Cut {
            return SendResult::Cut;
        }
        // The other random numbers of this message are derived from these two.
        let more = mix(delay ^ chance.rotate_left(32));
        if !link.link.correlation.happens((more >> 32) as u32) {
            link.faults = RandomFaults {
                lost: link.link.loss.happens(chance as u32)
                    || link.link.corrupt.happens(mix(chance) as u32),
                twice: link.link.duplicate.happens((chance >> 32) as u32),
                overtaken: link.link.reorder.happens(more as u32),
            };
        }
        let sent = link.free.max(now) + link.link.occupies;
        if link.faults.lost || sent - now > link.link.occupies + BACKLOG_MAX {
            return SendResult::Lost;
        }
        link.free = sent;
        let alike = link.link.delay_correlation.happens(mix(delay) as u32);
        let pace = link.pace.filter(|_| alike).unwrap_or(delay);
        link.pace = Some(pace);
        let mut at = sent + link.link.delay.draw(pace);
        let again = link.faults.twice.then(|| at + link.link.delay.draw(mix(more)));
        if link.faults.overtaken {
            at = at + link.link.delay.draw(mix(more ^ chance));
        } else {
            at = at.max(link.last);
            link.last = at;
        }
        SendResult::Arrives { at, again }
    }

    /// Stores a message at a held link. Returns `false` if there is no room.
    pub(super) fn hold(&mut self, from: usize, to: usize, held: M) -> bool {
        let link = self.link_state(from, to);
        let has_room = link.held.len() < HELD_MAX;
        if has_room {
            link.held.push_back(held);
        }
        has_room
    }

    /// Sets a gate. When it opens, returns the waiting messages in order, with their arrival
    /// times. When it is cut, the waiting messages are lost.
    pub(super) fn set_gate(
        &mut self,
        from: usize,
        to: usize,
        gate: Gate,
        now: Nanos,
    ) -> Vec<(Nanos, M)> {
        let link = self.link_state(from, to);
        link.gate = gate;
        let mut released = Vec::new();
        match gate {
            Gate::Held => {}
            Gate::Cut => link.held.clear(),
            Gate::Open => {
                for held in link.held.drain(..) {
                    let word = link.rng.next_u64();
                    link.last = link.last.max(now + link.link.delay.draw(word));
                    released.push((link.last, held));
                }
            }
        }
        released
    }

    /// Changes the behaviour of a link. It counts as a new connection: messages sent from now on
    /// do not queue behind delayed earlier ones.
    pub(super) fn set_link(&mut self, from: usize, to: usize, link: Link) {
        let state = self.link_state(from, to);
        (state.link, state.faults, state.pace) = (link, RandomFaults::default(), None);
        (state.last, state.free) = (Nanos::ZERO, Nanos::ZERO);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LAN: Link = Link::delayed(Delay::Uniform {
        base: Nanos::from_micros(200),
        jitter: Nanos::from_micros(800),
    });

    fn results(link: Link, messages: u64) -> Vec<SendResult> {
        let mut network: Network<()> = Network::new(Seed(1), 2, link);
        (0..messages).map(|i| network.send(0, 1, Nanos(i * 50_000))).collect()
    }

    fn arrivals(results: &[SendResult]) -> Vec<Nanos> {
        let at = |result: &SendResult| match result {
            SendResult::Arrives { at, .. } => Some(*at),
            _ => None,
        };
        results.iter().filter_map(at).collect()
    }

    #[test]
    fn a_healthy_link_keeps_order_and_loses_nothing() {
        let arrivals = arrivals(&results(LAN, 1_000));
        assert_eq!(arrivals.len(), 1_000);
        assert!(arrivals.is_sorted());
    }

    #[test]
    fn random_faults_occur_at_their_rates() {
        let lossy = results(Link { loss: Ppm::percent(10), ..LAN }, 10_000);
        let lost = lossy.iter().filter(|result| **result == SendResult::Lost).count();
        assert!((900..1_100).contains(&lost), "{lost}");

        let twice = results(Link { duplicate: Ppm::percent(20), ..LAN }, 10_000);
        let twice =
            twice.iter().filter(|f| matches!(f, SendResult::Arrives { again: Some(_), .. }));
        let twice = twice.count();
        assert!((1_850..2_150).contains(&twice), "{twice}");

        let reordered = arrivals(&results(Link { reorder: Ppm::percent(30), ..LAN }, 10_000));
        let overtaken = reordered.windows(2).filter(|pair| pair[0] > pair[1]).count();
        assert!(overtaken > 2_000, "{overtaken}");
    }

    #[test]
    fn correlated_loss_comes_in_bursts_at_the_same_rate() {
        let runs = |correlation| {
            let results = results(Link { loss: Ppm::percent(20), correlation, ..LAN }, 50_000);
            let lost: Vec<bool> =
                results.iter().map(|result| *result == SendResult::Lost).collect();
            let ends = lost.windows(2).filter(|pair| pair[0] && !pair[1]).count();
            (lost.iter().filter(|lost| **lost).count(), ends)
        };
        let (alone, bursts) = (runs(Ppm::NEVER), runs(Ppm::percent(75)));
        assert!((9_000..11_000).contains(&alone.0) && (9_000..11_000).contains(&bursts.0));
        assert!(bursts.1 * 3 < alone.1, "{alone:?} {bursts:?}");
    }

    #[test]
    fn corrupted_messages_are_lost_too() {
        let (loss, corrupt) = (Ppm::percent(20), Ppm::percent(20));
        let results = results(Link { loss, corrupt, ..LAN }, 10_000);
        let lost = results.iter().filter(|result| **result == SendResult::Lost).count();
        assert!((3_450..3_750).contains(&lost), "36 %: {lost}");
    }

    #[test]
    fn correlated_delays_repeat_and_keep_their_distribution() {
        let normal = Delay::Normal { mean: Nanos(50_000), deviation: Nanos(5_000) };
        let delays = |delay_correlation| -> Vec<u64> {
            let link = Link { delay_correlation, ..Link::delayed(normal) };
            let mut network: Network<()> = Network::new(Seed(1), 2, link);
            // Far enough apart that no message waits for the previous one.
            let sent = (0..10_000).map(|i| Nanos(i * 1_000_000));
            sent.map(|now| (arrivals(&[network.send(0, 1, now)])[0] - now).0).collect()
        };
        let repeats = |delays: &[u64]| delays.windows(2).filter(|pair| pair[0] == pair[1]).count();
        let mean = |delays: &[u64]| delays.iter().sum::<u64>() / delays.len() as u64;
        let (alone, alike) = (delays(Ppm::NEVER), delays(Ppm::percent(25)));
        assert!(repeats(&alone) < 20, "{}", repeats(&alone));
        assert!((2_350..2_650).contains(&repeats(&alike)), "{}", repeats(&alike));
        assert!(mean(&alone).abs_diff(50_000) < 500 && mean(&alike).abs_diff(50_000) < 500);
    }

    #[test]
    fn a_slow_link_queues_messages_and_then_loses_them() {
        let link = Link { occupies: Nanos::from_millis(4), ..Link::delayed(Delay::NONE) };
        let mut network: Network<()> = Network::new(Seed(1), 2, link);
        let results: Vec<SendResult> =
            (0..1_000).map(|_| network.send(0, 1, Nanos::ZERO)).collect();
        let at = arrivals(&results);
        assert_eq!((at[0], at[249]), (Nanos::from_millis(4), Nanos::from_secs(1)));
        assert!((250..=251).contains(&at.len()), "{}", at.len());
        network.set_link(0, 1, Link::delayed(Delay::NONE));
        let now = Nanos::from_secs(2);
        assert_eq!(arrivals(&[network.send(0, 1, now)]), [now]);
    }

    #[test]
    fn loss_does_not_change_the_delays_of_other_messages() {
        let reordered = Link { reorder: Ppm::ALWAYS, ..LAN };
        let all = results(reordered, 1_000);
        let some = results(Link { loss: Ppm::percent(50), ..reordered }, 1_000);
        let pairs = all.iter().zip(&some);
        assert!(pairs.clone().all(|(one, other)| one == other || *other == SendResult::Lost));
        assert!(pairs.filter(|(one, other)| one == other).count() > 400);
    }

    #[test]
    fn a_held_link_releases_its_messages_in_order() {
        let mut network: Network<(u64, char)> = Network::new(Seed(1), 2, LAN);
        network.set_gate(0, 1, Gate::Held, Nanos::ZERO);
        for (number, message) in "abc".chars().enumerate() {
            assert!(network.hold(0, 1, (number as u64, message)));
        }
        let now = Nanos::from_secs(1);
        let released = network.set_gate(0, 1, Gate::Open, now);
        let order: String = released.iter().map(|(_, (_, message))| message).collect();
        assert_eq!(order, "abc");
        assert!(released.iter().all(|(at, _)| *at > now));
    }
}
