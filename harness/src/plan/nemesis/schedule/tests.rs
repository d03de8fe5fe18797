//! Properties of fault schedules, tested over many seeds.

use super::*;
use crate::plan::nemesis::{Fault, Shape};
use proptest::prelude::*;
use std::collections::BTreeSet;

fn nodes(n: u16) -> Vec<NodeId> {
    (1..=n).map(NodeId).collect()
}

fn of_kind(kind: FaultKind, plan: &[Scheduled]) -> Vec<Scheduled> {
    plan.iter().filter(|s| s.action.kind() == kind).cloned().collect()
}

const INTERVAL: Duration = Duration::from_secs(4);
const RUN: Duration = Duration::from_secs(20);

proptest! {
    #[test]
    fn no_fault_is_shorter_than_the_minimum(
        seed: u64, interval_ms in 10u64..8000, min_ms in 1u64..40_000, more_ms in 1u64..200_000,
    ) {
        let run_ms = min_ms + more_ms;
        let [interval, min, run] = [interval_ms, min_ms, run_ms].map(Duration::from_millis);
        let kinds = [FaultKind::Partition, FaultKind::Kill];
        let plan = at_least(min, interval, run, |interval, run| {
            schedule(&kinds, interval, run, &nodes(3), Seed(seed))
        });
        prop_assert!(plan.is_sorted_by_key(|it| it.at_ms));
        for kind in kinds {
            let times: Vec<u64> = of_kind(kind, &plan).iter().map(|it| it.at_ms).collect();
            prop_assert!(!times.is_empty() && times.iter().all(|at| *at < run_ms));
            for fault in times.chunks(2) {
                prop_assert!(fault.get(1).unwrap_or(&run_ms) - fault[0] >= min_ms);
            }
        }
    }

    #[test]
    fn schedules_are_sorted_and_alternate_faults_with_healing(
        seed: u64, n in 2u16..=25, interval_ms in 1u64..8000, duration_ms in 0u64..60_000,
    ) {
        let interval = Duration::from_millis(interval_ms);
        let duration = Duration::from_millis(duration_ms);
        let plan = schedule(FaultKind::ALL, interval, duration, &nodes(n), Seed(seed));
        prop_assert!(plan.is_sorted_by_key(|s| s.at_ms));
        prop_assert!(plan.iter().all(|s| s.at_ms <= duration_ms));
        for kind in FaultKind::ALL.iter().copied() {
            let own = of_kind(kind, &plan);
            let count = (duration_ms / interval_ms).clamp(1, EVENTS_MAX);
            prop_assert_eq!(own.len() as u64, count);
            for (i, scheduled) in own.iter().enumerate() {
                prop_assert_eq!(matches!(scheduled.action, Action::Begin(_)), i % 2 == 0);
            }
        }
    }

    #[test]
    fn each_kind_of_fault_has_its_own_random_stream(seed: u64, n in 1u16..=9) {
        let nodes = nodes(n);
        let all = schedule(FaultKind::ALL, INTERVAL, RUN, &nodes, Seed(seed));
        prop_assert_eq!(&all, &schedule(FaultKind::ALL, INTERVAL, RUN, &nodes, Seed(seed)));
        for kind in FaultKind::ALL.iter().copied().filter(|it| *it != FaultKind::Power) {
            let alone = schedule(&[kind], INTERVAL, RUN, &nodes, Seed(seed));
            prop_assert_eq!(alone, of_kind(kind, &all));
        }
    }

    #[test]
    fn power_alone_affects_the_same_nodes_as_kill(seed: u64, n in 1u16..=9) {
        let hits = |kind| -> Vec<_> {
            let plan = schedule(&[kind], INTERVAL, RUN, &nodes(n), Seed(seed));
            plan.iter().map(|scheduled| (scheduled.at_ms, scheduled.action.value())).collect()
        };
        prop_assert_eq!(hits(FaultKind::Kill), hits(FaultKind::Power));
    }
}

#[test]
fn a_short_run_has_several_faults_of_each_kind() {
    for seed in 0..200 {
        let plan = schedule(FaultKind::ALL, INTERVAL, RUN, &nodes(5), Seed(seed));
        for kind in FaultKind::ALL.iter().copied() {
            let starts = of_kind(kind, &plan).into_iter().step_by(2);
            assert_eq!(starts.count(), 3, "{kind} with seed {seed}");
        }
    }
}

#[test]
fn gaps_between_faults_vary_around_their_mean() {
    let mut rng = Seed(7).stream("gaps");
    let mut gaps = Vec::new();
    for _ in 0..500 {
        let times = times_ms(INTERVAL, RUN, &mut rng);
        gaps.extend(times.windows(2).map(|pair| pair[1] - pair[0]));
    }
    let mean = gaps.iter().sum::<u64>() / gaps.len() as u64;
    assert!((3000..3700).contains(&mean), "20 s over six gaps, not {mean} ms");
    assert!(gaps.iter().any(|gap| *gap < 500) && gaps.iter().any(|gap| *gap > 6500));
}

#[test]
fn every_partition_shape_is_used_before_one_repeats() {
    let long = INTERVAL * 18;
    let plan = schedule(&[FaultKind::Partition], INTERVAL, long, &nodes(7), Seed(3));
    let shape = |scheduled: Scheduled| match scheduled.action {
        Action::Begin(Fault::Partition(partition)) => Some(partition.shape),
        _ => None,
    };
    let shapes: Vec<String> = plan.into_iter().filter_map(shape).collect();
    assert_eq!(shapes.len(), Shape::ALL.len());
    assert_eq!(BTreeSet::from_iter(shapes).len(), Shape::ALL.len());
}

#[test]
fn a_single_node_can_be_killed_but_not_partitioned() {
    let plan = schedule(FaultKind::ALL, INTERVAL, RUN, &nodes(1), Seed(1));
    assert_eq!(of_kind(FaultKind::Partition, &plan), []);
    assert_eq!(of_kind(FaultKind::Packet, &plan), []);
    assert_eq!(of_kind(FaultKind::Kill, &plan).len(), 5);
    assert_eq!(schedule(&[], INTERVAL, RUN, &nodes(5), Seed(1)), []);
}

#[test]
fn very_long_runs_have_longer_gaps_between_faults() {
    let (second, day) = (Duration::from_secs(1), Duration::from_hours(24));
    assert_eq!(mean_gap(second, Duration::from_mins(1)), second);
    let gap = mean_gap(second, day);
    assert!(gap > second);
    let mut rng = Seed(7).stream("nemesis/kill");
    let times = times_ms(second, day, &mut rng);
    let mean = day.as_millis() as usize / times.len();
    assert!((mean as u128).abs_diff(gap.as_millis()) <= 1, "{mean} ms, {gap:?}");
}
