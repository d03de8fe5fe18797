//! Tests `shards` with true time: short hunts, with and without its built-in bugs.

use crate::binary::{command, expect};

/// Runs a short hunt and returns its output. Words with `=` are options of the target.
fn hunt(line: &str, code: i32) -> String {
    let folder = tempfile::tempdir().unwrap();
    let line = format!("hunt shards -q --no-shrink --threads 1 -n 3 -t 2s {line}");
    let flag = |word: &str| word.contains('=').then_some("--target-opt");
    let args: Vec<&str> =
        line.split_whitespace().flat_map(|word| flag(word).into_iter().chain([word])).collect();
    expect(&command(folder.path(), &args).output().unwrap(), code)
}

/// Each bug with what it violates, and a hunt that finds it in its first run.
const BUGS: [(&str, &str, &str); 9] = [
    (
        "no-commit-wait",
        "causal-reverse",
        "--clients-only -c 2 -r 100 -w causal-reverse --nemesis none --conditions ideal \
         uncertainty-ms=100 skew-percent=100",
    ),
    (
        "second-hand-time",
        "causal-reverse",
        "--from 7 --clients-only -c 8 -r 100 -w causal-reverse --nemesis packet \
         --nemesis-interval 500ms --conditions random groups=2 uncertainty-ms=1",
    ),
    (
        "unsafe-restart",
        "bank: wrong-total",
        "--clients-only -c 2 -r 100 --nemesis none --conditions ideal versions-ms=0",
    ),
    (
        "skew-unnoticed",
        "wrong-clocks-are-noticed",
        "-c 1 -r 20 --nemesis none --conditions ideal groups=1 unsynced-ms=5000",
    ),
    (
        "lease-then-freeze",
        "bank: wrong-total",
        "--from 3 --clients-only -c 2 -r 50 --nemesis pause --nemesis-interval 400ms \
         --conditions ideal groups=2 election-timeout-ms=120 uncertainty-ms=1 lease-ms=200",
    ),
    (
        "low-timestamp",
        "bank: wrong-total",
        "--from 3 --clients-only -c 2 -r 50 --nemesis pause --nemesis-interval 400ms \
         --conditions ideal groups=2 election-timeout-ms=120 uncertainty-ms=1 lease-ms=5000",
    ),
    (
        "safe-too-soon",
        "bank: wrong-total",
        "--clients-only -c 2 -r 100 --nemesis none --conditions ideal",
    ),
    (
        "one-bad-clock",
        "unavailable-after-heal",
        "--clients-only -c 1 -r 20 --nemesis clock --nemesis-interval 100ms --conditions ideal \
         groups=1",
    ),
    (
        "time-on-disk",
        "unavailable-after-heal",
        "--from 12 --clients-only -c 1 -r 20 --nemesis clock --nemesis-interval 150ms \
         --conditions ideal groups=1 election-timeout-ms=120",
    ),
];

#[test]
fn each_bug_of_true_time_is_found() {
    for (bug, violated, run) in BUGS {
        let output = hunt(&format!("--seeds 1 --bug {bug} {run}"), 1);
        let mut reasons = output.lines().filter_map(|line| Some(line.split_once(" s  ")?.1));
        assert!(reasons.any(|reason| reason.contains(violated)), "{bug}: {output}");
    }
}

#[test]
fn clients_notice_a_clock_far_behind_only_if_its_node_does_not() {
    let run = "--seeds 1 --clients-only -c 2 -r 50 -w append --nemesis none --conditions ideal \
               uncertainty-ms=1 unsynced-ms=5000 versions-ms=60000";
    hunt(&format!("{run} commit=spanner"), 0);
    hunt(&format!("{run} --bug skew-unnoticed"), 1);
}

#[test]
fn the_correct_store_with_true_time_has_no_failures() {
    let faults = "--nemesis partition,power,clock --nemesis-interval 800ms --conditions ideal";
    let output =
        hunt(&format!("--seeds 6 -c 2 -r 50 -w causal-reverse {faults} commit=spanner"), 0);
    assert!(!output.contains("not reached"), "{output}");
    // With wrong clocks, it does not promise what this workload checks.
    let idle = format!("--seeds 2 -c 2 -r 50 -w causal-reverse --clients-only {faults}");
    let why = "2 runs tested little; the first one:\n    the target does not guarantee";
    assert!(hunt(&format!("{idle} commit=spanner"), 2).contains(why));
}

/// Its reads need the follower, and it lacks more entries than heartbeats can carry in time.
#[test]
fn a_follower_that_is_far_behind_catches_up_without_a_snapshot() {
    let line = "sim shards -q -n 3 -r 300 -t 28s --seed 3 --nemesis partition --nemesis-min 25s \
        --nemesis-interval 500ms --nemesis-aim leader";
    let options = "commit=spanner groups=1 election-timeout-ms=2500 heartbeat-ms=2000 \
        snapshot-every=1000000";
    let options = options.split(' ').flat_map(|option| ["--target-opt", option]);
    let args: Vec<&str> = line.split(' ').chain(options).collect();
    expect(&command(tempfile::tempdir().unwrap().path(), &args).output().unwrap(), 0);
}
