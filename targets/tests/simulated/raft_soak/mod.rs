//! A randomized soak test: clusters of 3 and 5 nodes with all kinds of partitions, lost,
//! duplicated and reordered messages, power failures that lose unsynced data, and pauses.
//!
//! The invariants in figure 3 of the Raft paper are checked after every event. At the end, the
//! clients' history is compared with the committed log, and the healed cluster must serve
//! requests again. The correct node passes, and each built-in bug is caught.

mod checks;
mod clients;
mod faults;

use clients::Clients;
use faults::Faults;
use quorate_targets::bugs::Bug;
use quorate_targets::raft::RaftKv;
use quorate_targets::raft::invariants::Invariants;
use quorate_targets::seed::Seed;
use quorate_targets::sim::{
    CoverageCounters, Delay, Detail, DiskBehaviour, Nanos, Observer, Output, Setup, Survival, World,
};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::time::Duration;

type Cluster = World<RaftKv, Invariants>;

/// The virtual time during which faults are injected.
const FAULT_PHASE: Nanos = Nanos::from_secs(6);
/// The time in which the healed cluster must serve requests again.
const RECOVERY: Nanos = Nanos::from_secs(5);

/// The time without requests at the end, after which all answered operations must be settled.
const QUIET: Nanos = Nanos::from_millis(500);

/// The purposes of alarms.
#[derive(Clone, Copy, Debug)]
enum Alarm {
    Fault,
    Client(usize),
    Timeout(usize, quorate_targets::sim::Token),
}

/// Runs the test with one seed. An error describes the violation.
fn soak(seed: u64, bugs: &[Bug]) -> Result<CoverageCounters, String> {
    let seed = Seed(seed);
    let mut rng = seed.stream("soak");
    let sessions = [5, 4096][rng.random_range(0..2)];
    let setup = draw_setup(&mut rng, bugs).with_option("sessions", &sessions.to_string());
    let mut world =
        Cluster::observed(seed, setup, Invariants::default()).map_err(|why| why.to_string())?;
    let mut clients = Clients::new(seed, &mut rng);
    let mut faults = Faults::new(seed);
    let mut alarms: Vec<Alarm> = Vec::new();
    clients.begin(&mut world, &mut alarms);
    faults.plan(&mut world, &mut alarms);
    run_until(&mut world, &mut clients, Some(&mut faults), &mut alarms, FAULT_PHASE)?;
    Faults::heal(&mut world);
    clients.successful_writes = 0;
    run_until(&mut world, &mut clients, None, &mut alarms, FAULT_PHASE + RECOVERY)?;
    clients.stop();
    run_until(&mut world, &mut clients, None, &mut alarms, FAULT_PHASE + RECOVERY + QUIET)?;
    if clients.successful_writes == 0 {
        return Err("no progress after all faults were healed".to_owned());
    }
    checks::check(&clients.operations, world.observer().committed(), sessions)?;
    Ok(world.observer().coverage())
}

fn draw_setup(rng: &mut ChaCha8Rng, bugs: &[Bug]) -> Setup {
    let mut setup = Setup::new(if rng.random_bool(0.5) { 3 } else { 5 });
    setup.detail = Detail::Digest;
    setup.conditions.disk = DiskBehaviour {
        survival: if rng.random_bool(0.5) { Survival::Nothing } else { Survival::Prefix },
        ..DiskBehaviour::healthy(Delay::Uniform {
            base: Nanos::from_micros(100),
            jitter: Nanos::from_millis(rng.random_range(1..10)),
        })
    };
    let every = ["4", "20", "100"][rng.random_range(0..3)];
    let setup = setup.with_option("snapshot-every", every);
    bugs.iter().fold(setup, |setup, bug| setup.with_bug(*bug))
}

fn run_until(
    world: &mut Cluster,
    clients: &mut Clients,
    mut faults: Option<&mut Faults>,
    alarms: &mut Vec<Alarm>,
    until: Nanos,
) -> Result<(), String> {
    while let Some(observed) = world.poll(until).map_err(|stop| stop.to_string())? {
        match observed {
            Output::Wake(number) => match (alarms[number as usize], &mut faults) {
                (Alarm::Fault, Some(faults)) => faults.inject_random(world, alarms),
                (Alarm::Fault, None) => {}
                (Alarm::Client(client), _) => clients.send_next(client, world, alarms),
                (Alarm::Timeout(client, token), _) => clients.give_up(client, token, world, alarms),
            },
            Output::Response { token, response, .. } => {
                clients.answered(token, &response, world, alarms);
            }
            Output::Refused { token, .. } => clients.lost(token, true, world, alarms),
            Output::Lost { token, .. } => clients.lost(token, false, world, alarms),
            Output::Stopped { node, why } => return Err(format!("{node} stopped: {why}")),
        }
    }
    Ok(())
}

/// Sets an alarm after this duration.
fn alarm(world: &mut Cluster, alarms: &mut Vec<Alarm>, after: Duration, what: Alarm) {
    alarms.push(what);
    let at = world.now() + Nanos(after.as_nanos() as u64);
    world.wake_at(at, alarms.len() as u64 - 1);
}

/// Returns the number of seeds to test, which the environment variable `SOAK_SEEDS` overrides.
fn seeds(default: u64) -> u64 {
    std::env::var("SOAK_SEEDS").ok().and_then(|text| text.parse().ok()).unwrap_or(default)
}

#[test]
fn correct_nodes_pass() {
    let mut reached = CoverageCounters::default();
    for seed in 0..seeds(300) {
        match soak(seed, &[]) {
            Ok(counters) => reached.merge(&counters),
            Err(why) => panic!("seed {seed}: {why}"),
        }
    }
    let never: Vec<&str> = reached.never().collect();
    assert!(never.is_empty(), "states never reached: {never:?}");
    for (state, count) in reached.iter() {
        eprintln!("{count:>9} {state}");
    }
}

/// Asserts that the bug is found within this many seeds.
fn caught(bug: Bug, within: u64) {
    let found = (0..seeds(within)).find_map(|seed| Some((seed, soak(seed, &[bug]).err()?)));
    match found {
        Some((seed, why)) => eprintln!("{bug:?}: seed {seed}: {why}"),
        None => panic!("{bug:?} was not caught"),
    }
}

#[test]
fn stale_read_is_caught() {
    caught(Bug::StaleRead, 50);
}

#[test]
fn follower_read_is_caught() {
    caught(Bug::FollowerRead, 50);
}

#[test]
fn ack_before_commit_is_caught() {
    caught(Bug::AckBeforeCommit, 50);
}

#[test]
fn ack_before_sync_is_caught() {
    caught(Bug::AckBeforeSync, 50);
}

#[test]
fn forget_vote_is_caught() {
    caught(Bug::ForgetVote, 1000);
}

#[test]
fn minority_quorum_is_caught() {
    caught(Bug::MinorityQuorum, 50);
}

#[test]
fn no_log_check_is_caught() {
    caught(Bug::NoLogCheck, 200);
}

#[test]
fn double_apply_is_caught() {
    caught(Bug::DoubleApply, 50);
}

#[test]
fn commit_prior_term_is_caught() {
    caught(Bug::CommitPriorTerm, 1000);
}

#[test]
fn lose_snapshot_tail_is_caught() {
    caught(Bug::LoseSnapshotTail, 50);
}

#[test]
fn keep_vote_is_caught() {
    caught(Bug::KeepVote, 50);
}
