//! Tests of the simulated journal after crashes and other faults.

use super::*;
use crate::seed::Seed;
use std::collections::BTreeSet;

fn disk(survival: Survival) -> Disk<u32> {
    let behaviour = DiskBehaviour { survival, ..DiskBehaviour::healthy(Delay::NONE) };
    let mut disk = Disk::new(behaviour, Seed(7).stream("disk/n1"));
    for record in 0..4 {
        disk.append(record).unwrap();
    }
    disk.begin_sync();
    for record in 4..8 {
        disk.append(record).unwrap();
    }
    disk
}

#[test]
fn a_sync_covers_only_writes_before_its_start() {
    let mut disk = disk(Survival::Nothing);
    assert!(disk.end_sync().unwrap());
    assert_eq!(disk.on_power_failure(), 4);
    assert_eq!(disk.durable(), [0, 1, 2, 3]);
}

#[test]
fn an_unfinished_sync_covers_nothing() {
    let mut disk = disk(Survival::Nothing);
    assert_eq!(disk.on_power_failure(), 8);
    assert_eq!(disk.durable(), [0u32; 0]);
}

#[test]
fn any_prefix_of_the_writes_can_survive() {
    let mut lengths = BTreeSet::new();
    for seed in 0..200 {
        let mut disk = disk(Survival::Prefix);
        disk.rng = Seed(seed).stream("disk/n1");
        let lost = disk.on_power_failure();
        assert_eq!(lost + disk.durable().len(), 8);
        let found = disk.durable();
        assert!(found.iter().copied().eq(0..found.len() as u32));
        lengths.insert(found.len());
    }
    assert_eq!(lengths, (0..=8).collect());
}

#[test]
fn a_rewrite_is_atomic() {
    let mut outcomes = BTreeSet::new();
    for seed in 0..100 {
        for power in [false, true] {
            let mut disk = disk(Survival::Prefix);
            disk.rng = Seed(seed).stream("disk/n1");
            disk.end_sync().unwrap();
            disk.replace(vec![100, 101]).unwrap();
            disk.append(102).unwrap();
            let _ = if power { disk.on_power_failure() } else { disk.on_crash() };
            outcomes.insert((power, disk.durable().to_vec()));
        }
    }
    let after = |power, records: &[u32]| outcomes.contains(&(power, records.to_vec()));
    assert!(after(true, &[100, 101]) && after(true, &[100, 101, 102]));
    assert!(after(false, &[0, 1, 2, 3, 4, 5, 6, 7]) && after(false, &[100, 101, 102]));
    let whole = |found: &[u32]| {
        found.iter().copied().eq(0..found.len() as u32)
            || found == [100, 101]
            || found == [100, 101, 102]
    };
    assert!(outcomes.iter().all(|(_, found)| whole(found)), "{outcomes:?}");
}

#[test]
fn a_process_crash_loses_no_writes() {
    let mut disk = disk(Survival::Nothing);
    assert_eq!(disk.on_crash(), 0);
    assert_eq!(disk.durable().len(), 8);
}

#[test]
fn a_full_disk_refuses_writes_until_a_rewrite() {
    let mut disk = disk(Survival::Nothing);
    disk.behaviour.capacity = Some(8);
    assert_eq!(disk.append(9), Err(DiskError::Full));
    disk.replace(vec![1]).unwrap();
    assert_eq!(disk.append(9), Ok(()));
}

#[test]
fn a_sync_can_hang_and_fail() {
    let mut disk = disk(Survival::Nothing);
    disk.behaviour.stuck = true;
    assert_eq!(disk.end_sync(), Ok(false));
    assert!(disk.syncing.is_some());
    disk.behaviour = DiskBehaviour { stuck: false, fail: Ppm::ALWAYS, ..disk.behaviour };
    assert_eq!(disk.end_sync(), Err(DiskError::SyncFailed));
    disk.sync_failed();
    assert!(disk.durable().len() <= 8);
}
