//! Transactions in simulated runs: each isolation level prevents exactly the anomalies that it
//! forbids, and each built-in bug causes the expected anomaly.

use crate::binary;
use quorate::plan::catalog;
use quorate_targets::bugs::{self, Bug};
use serde_json::Value;

/// Simulates a run with this seed. Returns the exit code and the verdict.
fn sim(args: &[&str], seed: u64) -> (i32, Value) {
    sim_of("raft-kv", args, seed)
}

fn sim_of(target: &str, args: &[&str], seed: u64) -> (i32, Value) {
    let seed = seed.to_string();
    binary::simulated(target, &[&["--seed", &seed], args].concat())
}

/// Returns the number of seeds; there are more in nightly runs.
fn seeds(few: u64) -> u64 {
    if std::env::var_os("QUORATE_NIGHTLY").is_some() { few * 20 } else { few }
}

/// Returns all types of anomaly that were found, even those that the level allows.
fn found(verdict: &Value) -> Vec<String> {
    let found = verdict["checkers"]["transactions"]["found"].as_object().unwrap();
    found.keys().cloned().collect()
}

fn types(verdict: &Value) -> Vec<&str> {
    verdict["anomaly_types"].as_array().unwrap().iter().map(|t| t.as_str().unwrap()).collect()
}

#[test]
fn every_workload_passes_under_faults() {
    for target in ["raft-kv", "paxos-kv"] {
        let served = catalog::target(target).unwrap().workloads;
        assert!(served.len() >= 10, "{served:?}");
        for workload in served.iter().filter(|name| **name != "register") {
            for seed in 1..=seeds(2) {
                let (code, verdict) = sim_of(target, &["-w", workload, "-t", "5s"], seed);
                assert_eq!(code, 0, "{target}, {workload}, seed {seed}: {}", verdict["why"]);
            }
        }
    }
}

/// The isolation levels, each with anomalies of which some must occur within a few seeds.
const LEVELS: [(&str, &[&str]); 4] = [
    ("read-uncommitted", &["G1a", "G1b", "G1c"]),
    ("read-committed", &["G-single-item", "lost-update"]),
    ("snapshot", &["G2-item"]),
    ("serializable", &["G-single-item-realtime", "G2-item-realtime"]),
];

#[test]
fn each_level_allows_only_its_own_anomalies() {
    for (level, allowed) in LEVELS {
        let option = format!("isolation={level}");
        let mut seen = Vec::new();
        for seed in 1..=seeds(4) {
            let args = ["-w", "append", "-t", "8s", "--target-opt", &option];
            let (code, verdict) = sim(&args, seed);
            assert_eq!(code, 0, "{level}, seed {seed}: {}", verdict["why"]);
            seen.extend(found(&verdict));
        }
        let shown = allowed.iter().any(|kind| seen.iter().any(|t| t == kind));
        assert!(shown, "{level} shows none of {allowed:?}, only {seen:?}");
    }
}

/// Snapshot isolation allows two transactions that each miss the row that the other one inserts.
#[test]
fn snapshot_isolation_allows_phantoms() {
    let mut seen = Vec::new();
    for seed in 1..=seeds(3) {
        let args = ["-w", "closed-predicate", "-t", "5s", "--target-opt", "isolation=snapshot"];
        let (code, verdict) = sim(&args, seed);
        assert_eq!(code, 0, "seed {seed}: {}", verdict["why"]);
        seen.extend(found(&verdict));
    }
    assert!(seen.iter().any(|kind| kind == "G2"), "only {seen:?}");
}

/// The bugs that only transactions can reveal.
const BUGS: [Bug; 10] = [
    Bug::DirtyRead,
    Bug::DirtyWrite,
    Bug::ReadSkew,
    Bug::WriteSkewUnderSerializable,
    Bug::LostUpdate,
    Bug::FracturedRead,
    Bug::StaleSnapshot,
    Bug::LongFork,
    Bug::InternalInconsistency,
    Bug::NonRepeatableRead,
];

#[test]
fn all_bugs_that_need_an_isolation_level_are_listed() {
    let needs_level =
        |entry: &&bugs::Entry| entry.run_args.iter().any(|word| word.starts_with("isolation="));
    let needing: Vec<Bug> =
        bugs::of("raft-kv").filter(needs_level).map(|entry| entry.bug).collect();
    assert_eq!(needing, BUGS);
}

#[test]
fn each_bug_shows_its_anomaly() {
    for entry in BUGS.map(Bug::entry) {
        let caught = (1..=5).find_map(|seed| {
            let args = [&["--bug", entry.name, "--clients-only"], entry.run_args].concat();
            let (code, verdict) = sim(&args, seed);
            (code == 1).then_some(verdict)
        });
        let verdict = caught.unwrap_or_else(|| panic!("{} was not caught", entry.name));
        let types = types(&verdict);
        assert!(types.contains(&entry.anomaly), "{}: {types:?}", entry.name);
        let anomalies = verdict["anomalies"].as_array().unwrap();
        assert!(anomalies.iter().all(|anomaly| !anomaly["ops"].as_array().unwrap().is_empty()));
    }
}

/// In this run, the coordinator returns with a ballot far below that of the other node.
#[test]
fn refused_ballots_do_not_delay_a_higher_one() {
    let plan = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/offline/shards_low_ballot.json");
    let ran = crate::binary::quorate(tempfile::tempdir().unwrap().path(), &["sim", "--plan", plan]);
    let text = String::from_utf8_lossy(&ran.stdout);
    assert!(text.lines().any(|it| it.split_whitespace().eq(["recovery", "valid"])), "{text}");
}

/// A leader of Spanner decides alone, steps down, and loses the decision in a power failure.
#[test]
fn a_deposed_leader_may_forget_what_only_it_knew() {
    let plan = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/offline/spanner_deposed_leader.json");
    let ran = crate::binary::quorate(tempfile::tempdir().unwrap().path(), &["sim", "--plan", plan]);
    crate::binary::expect(&ran, 0);
}
