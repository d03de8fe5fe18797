//! Simulated runs of the eventually consistent store: the correct store passes its workloads,
//! clients notice each built-in bug, and small quorums or missing session tokens weaken the
//! guarantees.

use crate::binary;
use quorate_targets::bugs;
use serde_json::Value;

/// Runs `quorate sim eventual` with these arguments. Returns the exit code and the verdict.
fn sim(args: &[&str]) -> (i32, Value) {
    binary::simulated("eventual", args)
}

/// Returns the seeds to test: two, or ten in nightly runs.
fn seeds() -> Vec<String> {
    let most = if std::env::var_os("QUORATE_NIGHTLY").is_some() { 10 } else { 2 };
    (1..=most).map(|seed: u32| seed.to_string()).collect()
}

#[test]
fn the_correct_store_keeps_its_guarantees() {
    let workloads: [&[&str]; 6] = [
        &["--workload", "set"],
        &["--workload", "set", "--workload-opt", "type=or-set"],
        &["--workload", "set", "--target-opt", "resolve=vector-clock"],
        &["--workload", "g-counter"],
        &["--workload", "pn-counter"],
        &["--workload", "session"],
    ];
    for workload in workloads {
        for seed in &seeds() {
            for faults in ["partition,power,pause,packet", "clock,packet,power"] {
                let common = ["--nemesis", faults, "-t", "8s", "--seed", seed];
                let (code, verdict) = sim(&[&common, workload].concat());
                assert_eq!(code, 0, "{workload:?}, {faults}, seed {seed}: {}", verdict["why"]);
            }
        }
    }
}

#[test]
fn a_run_that_draws_only_faults_for_a_leader_hits_other_nodes() {
    let (code, verdict) = sim(&["--nemesis", "partition", "-t", "2s", "-r", "20", "--seed", "9"]);
    assert_eq!(code, 0, "{}", verdict["why"]);
}

#[test]
fn hints_for_a_home_that_is_often_suspected_arrive_in_time() {
    let args = "--workload pn-counter --nodes 12 --rate 50 -t 2s --nemesis none --seed 9 \
                --target-opt suspect-after=1 --target-opt handoff-ms=10000 --target-opt replicas=1";
    let (code, verdict) = sim(&args.split(' ').collect::<Vec<_>>());
    assert_eq!(code, 0, "{}", verdict["why"]);
}

#[test]
fn a_node_that_caught_up_is_read_again_before_the_run_ends() {
    let args = "--nodes 25 --concurrency 25 --rate 50 -t 5s --nemesis pause,kill --seed 36 \
                --nemesis-interval 800ms --conditions random --target-opt anti-entropy-ms=300 \
                --target-opt gossip-ms=1000 --target-opt handoff-ms=10000 --target-opt replicas=1 \
                --target-opt read-quorum=1 --target-opt write-quorum=1 \
                --target-opt suspect-after=1";
    let (code, verdict) = sim(&args.split(' ').collect::<Vec<_>>());
    assert_eq!(code, 0, "{}", verdict["why"]);
}

#[test]
fn each_bug_is_caught_by_clients_within_five_runs() {
    for entry in bugs::of("eventual") {
        let found = ["1", "2", "3", "4", "5"].iter().find_map(|seed| {
            let common = ["--bug", entry.name, "--seed", seed, "--clients-only"];
            let (code, verdict) = sim(&[&common, entry.run_args].concat());
            (code == 1).then_some(verdict)
        });
        let verdict = found.unwrap_or_else(|| panic!("{} was not caught", entry.name));
        let types: Vec<&str> = verdict["anomaly_types"]
            .as_array()
            .unwrap()
            .iter()
            .map(|kind| kind.as_str().unwrap())
            .collect();
        let named = types.iter().any(|kind| entry.anomaly.contains(kind));
        assert!(named, "{}: {types:?} is not {}", entry.name, entry.anomaly);
    }
}

#[test]
fn without_the_bug_the_same_runs_pass() {
    // Without the bugs, the remedies for last-write-wins and for skewed clocks are active.
    for entry in bugs::of("eventual") {
        let (code, verdict) = sim(&[&["--seed", "1"], entry.run_args].concat());
        assert_eq!(code, 0, "{}: {}", entry.name, verdict["why"]);
    }
}

#[test]
fn quorums_of_one_replica_are_not_linearizable() {
    for seed in 1..=10 {
        let (code, verdict) = sim(&[
            "--workload",
            "register",
            "--nemesis",
            "partition",
            "--target-opt",
            "read-quorum=1",
            "--target-opt",
            "write-quorum=1",
            "--seed",
            &seed.to_string(),
        ]);
        assert_eq!(code, 1, "seed {seed}: {}", verdict["why"]);
        assert_eq!(verdict["models"]["linearizable"], false);
    }
}

#[test]
fn without_tokens_sessions_read_stale_values() {
    let broken = ["1", "2", "3"].iter().filter(|seed| {
        let (code, _) = sim(&[
            "--workload",
            "session",
            "--workload-opt",
            "tokens=off",
            "--nemesis",
            "partition",
            "--target-opt",
            "read-quorum=1",
            "--target-opt",
            "write-quorum=1",
            "--seed",
            seed,
        ]);
        code == 1
    });
    assert!(broken.count() > 0);
}
