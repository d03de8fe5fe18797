//! Draws the schedule of faults from the seed, before the run.
//!
//! Each kind of fault alternates between start and stop, with its own random stream
//! (`nemesis/partition`, ...), and the events of all kinds are merged by time. So faults of
//! different kinds overlap, and adding a kind does not move the others, as with Jepsen's nemesis
//! packages. The gaps between the events of a kind are uniform between 0 and twice the interval.
//! They are then scaled so that the run has exactly the number of events that the interval
//! implies. Without scaling, that number would vary from run to run.
//!
//! Shapes and aims are dealt like cards: each comes once before any comes again.

use crate::plan::nemesis::{Action, FaultKind, Scheduled};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use std::time::Duration;

/// The maximum number of events of a kind in a run. In longer runs the gaps are longer.
const EVENTS_MAX: u64 = 10_000;

/// Draws the faults of a run, ordered by time. `interval` is the mean time between a fault and
/// its healing, and between that and the next fault. Every kind has at least one fault, however
/// short `duration` is, unless the cluster is too small for it. The caller must heal the faults
/// that are still active at the end.
pub fn schedule(
    faults: &[FaultKind],
    interval: Duration,
    duration: Duration,
    nodes: &[NodeId],
    seed: Seed,
) -> Vec<Scheduled> {
    let mut merged = Vec::new();
    for kind in FaultKind::ALL.iter().copied().filter(|kind| faults.contains(kind)) {
        // Without kills, power cuts repeat their random choices, so that the runs can be compared.
        let is_repeated = kind == FaultKind::Power && !faults.contains(&FaultKind::Kill);
        let name = if is_repeated { FaultKind::Kill } else { kind };
        let mut rng = seed.stream(&format!("nemesis/{name}"));
        let times = times_ms(interval, duration, &mut rng);
        let drawn = kind.draw(times.len().div_ceil(2), nodes, &mut rng);
        for (pair, fault) in times.chunks(2).zip(drawn) {
            let actions = [Action::Begin(fault), Action::End(kind)];
            let pair = pair.iter().zip(actions);
            merged.extend(pair.map(|(at_ms, action)| Scheduled { at_ms: *at_ms, action }));
        }
    }
    merged.sort_by_key(|scheduled| scheduled.at_ms);
    merged
}

/// Returns a schedule whose faults last at least `min`, which must be shorter than `duration`.
/// `draw` makes one for the rest of the time, and `min` is then inserted into each of its faults.
pub fn at_least(
    min: Duration,
    interval: Duration,
    duration: Duration,
    draw: impl FnOnce(Duration, Duration) -> Vec<Scheduled>,
) -> Vec<Scheduled> {
    let [min_ms, interval_ms, duration_ms] =
        [min, interval, duration].map(|it| it.as_millis() as u64);
    if min_ms == 0 {
        return draw(interval, duration);
    }
    let faults = (duration_ms / (2 * interval_ms + min_ms)).clamp(1, EVENTS_MAX / 2);
    let gap_ms = duration_ms.saturating_sub(faults * min_ms) / (2 * faults);
    let mut all = draw(Duration::from_millis(gap_ms), Duration::from_millis(gap_ms * 2 * faults));
    for kind in FaultKind::ALL {
        let mut inserted_ms = 0;
        for scheduled in all.iter_mut().filter(|it| it.action.kind() == *kind) {
            inserted_ms += if let Action::End(_) = scheduled.action { min_ms } else { 0 };
            scheduled.at_ms += inserted_ms;
        }
    }
    all.sort_by_key(|scheduled| scheduled.at_ms);
    all
}

/// Aims every fault at the leader, which disturbs a cluster the most.
pub fn aim_at_leaders(schedule: &mut [Scheduled]) {
    for scheduled in schedule {
        if let Action::Begin(fault) = &mut scheduled.action {
            fault.aim_at_leader();
        }
    }
}

/// Aims faults that would hit the leader at random nodes instead, for targets whose leader is
/// unknown.
pub fn aim_at_random_nodes(schedule: &mut [Scheduled], nodes: &[NodeId], seed: Seed) {
    let mut rng = seed.stream("nemesis/anybody");
    for scheduled in schedule {
        if let (Action::Begin(fault), Some(node)) = (&mut scheduled.action, nodes.choose(&mut rng))
        {
            fault.replace_leader_target(*node, nodes);
        }
    }
}

/// Checks whether all faults are aimed at the leader; `false` if there are none.
pub fn is_aimed_at_leaders(schedule: &[Scheduled]) -> bool {
    let mut aimed = schedule.to_vec();
    aim_at_leaders(&mut aimed);
    aimed == schedule && !schedule.is_empty()
}

/// Returns the position of each fault, together with that of the next healing of its kind.
pub fn pairs(schedule: &[Scheduled]) -> Vec<Vec<usize>> {
    let mut pairs: Vec<Vec<usize>> = Vec::new();
    for (place, Scheduled { action, .. }) in schedule.iter().enumerate() {
        let is_healed = |pair: &&mut Vec<usize>| {
            let first = &schedule[pair[0]].action;
            pair.len() == 1
                && matches!(first, Action::Begin(_))
                && *action == Action::End(first.kind())
        };
        match pairs.iter_mut().rev().find(is_healed) {
            Some(pair) => pair.push(place),
            None => pairs.push(vec![place]),
        }
    }
    pairs
}

/// Returns the mean time between the events of a kind: the interval, unless the run is too long
/// for it.
pub fn mean_gap(interval: Duration, duration: Duration) -> Duration {
    interval.max(duration / EVENTS_MAX as u32)
}

/// Draws the times of a kind's events, in ascending order and before the end of the run.
fn times_ms(interval: Duration, duration: Duration, rng: &mut ChaCha8Rng) -> Vec<u64> {
    let interval_ms = (interval.as_millis() as u64).max(1);
    let duration_ms = duration.as_millis() as u64;
    let count = (duration_ms / interval_ms).clamp(1, EVENTS_MAX) as usize;
    // There is one more gap than events, between the last event and the end.
    let (mut times, mut sum) = (Vec::new(), 0_u128);
    for _ in 0..=count {
        sum += u128::from(rng.random_range::<u64, _>(1..=2 * interval_ms));
        times.push(sum);
    }
    times[..count].iter().map(|time| (time * u128::from(duration_ms) / sum) as u64).collect()
}

#[cfg(test)]
mod tests;
