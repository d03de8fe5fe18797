//! Tests the lock workload: a client that acquires a lock does all its work, and then releases
//! the lock.

use crate::simulate::{Setup, imperfect, simulate};
use quorate_checkers::history::{Event, EventType};
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use quorate_workloads::options::Options;
use quorate_workloads::registry;

#[test]
fn each_acquired_lock_is_used_and_released() {
    let options = Options::parse(["writes=2"]);
    let entry = registry::find("lock").unwrap();
    let mut workload = entry.create(&options, Seed(1), &[NodeId(1)]).unwrap();
    let setup = Setup { operations_max: 300, ..Setup::clients(3) };
    let events = simulate(&mut *workload.main(), &setup, &mut imperfect(&setup));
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
