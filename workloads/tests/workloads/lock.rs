//! Tests the lock workload: a client that acquires a lock does all its work, and then releases
//! the lock.

use crate::simulate::{FixedOutcomes, Setup, imperfect, simulate};
use quorate_checkers::history::{Event, EventType};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use quorate_workloads::registry;

#[test]
fn each_acquired_lock_is_used_and_released() {
    let options = crate::options_of(["writes=2"]);
    let entry = registry::find("lock").unwrap();
    let mut workload = entry.create(&options, Seed(1), &[NodeId(1)]).unwrap();
    let setup = Setup { operations_max: 300, ..Setup::clients(3) };
    // One failure at a time is no outage.
    let outcomes = [EventType::Ok, EventType::Info, EventType::Ok, EventType::Fail, EventType::Ok];
    let mut system = FixedOutcomes::new(&setup, 10, &outcomes);
    let events = simulate(&mut *workload.main(), &setup, &mut system);
    let got = events.iter().filter(|e| e.kind == EventType::Ok && e.f.as_str() == "acquire");
    // The last ones may be incomplete.
    let got: Vec<&Event> = got.take(30).collect();
    assert_eq!(got.len(), 30);
    for acquired in got {
        let of_hold = |e: &&Event| e.value == acquired.value && e.kind == EventType::Invoke;
        let did: Vec<&str> = events.iter().filter(of_hold).map(|e| e.f.as_str()).collect();
        assert_eq!(did, ["acquire", "write", "write", "release"]);
    }
}

#[test]
fn a_holder_releases_its_lock_although_most_operations_fail() {
    let entry = registry::find("lock").unwrap();
    let mut workload =
        entry.create(&crate::options_of(["writes=2"]), Seed(1), &[NodeId(1)]).unwrap();
    let setup = Setup { operations_max: 600, ..Setup::clients(3) };
    let events = simulate(&mut *workload.main(), &setup, &mut imperfect(&setup));
    let mut got = events.iter().filter(|e| e.kind == EventType::Ok && e.f.as_str() == "acquire");
    for _ in 0..30 {
        let hold = &got.next().unwrap().value;
        let own = events.iter().filter(|e| e.kind == EventType::Invoke && e.value == *hold);
        let did: Vec<&str> = own.map(|event| event.f.as_str()).collect();
        let ["acquire", writes @ .., "release"] = &did[..] else { panic!("{did:?}") };
        assert!(writes.len() >= 2 && writes.iter().all(|f| *f == "write"), "{did:?}");
    }
}

#[test]
fn a_holder_waits_for_the_end_of_an_outage() {
    let options = crate::options_of(["writes=5", "locks=1"]);
    let entry = registry::find("lock").unwrap();
    let mut workload = entry.create(&options, Seed(1), &[NodeId(1)]).unwrap();
    let setup = Setup { operations_max: 60, ..Setup::clients(2) };
    let mut outcomes = [EventType::Fail; 60];
    outcomes[0] = EventType::Ok;
    let mut system = FixedOutcomes::new(&setup, 10, &outcomes);
    let events = simulate(&mut *workload.main(), &setup, &mut system);
    let released = events.iter().filter(|e| e.kind == EventType::Fail && e.f.as_str() == "release");
    assert_eq!(released.count(), 1, "only the first client gives up");
    let late = events[80..].iter().filter(|e| e.f.as_str() == "acquire");
    let (held, spare): (Vec<_>, Vec<_>) = late.partition(|e| e.key == events[0].key);
    assert!(!held.is_empty() && !spare.is_empty(), "it also tries a lock that could be free");
}
