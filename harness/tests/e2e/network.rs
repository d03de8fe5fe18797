//! Nodes of target files in network namespaces, in which partitions affect real databases.

use crate::external::{expect_nothing_left, with_example};
use crate::support::{Bench, Ran, lines};
use serde_json::Value;
use std::path::Path;

/// Returns the number of packets that partitions dropped, according to the history.
fn stopped(bench: &Bench) -> u64 {
    let ended = |event: &Value| event["f"] == "stop-partition" && event["outcome"] == "installed";
    let history = bench.history();
    history
        .iter()
        .filter(|event| ended(event))
        .filter_map(|event| event["value"]["packets"].as_u64())
        .sum()
}

fn partitioned(bench: &Bench, more: &[&str]) -> Ran {
    let run =
        ["run", "store.toml", "--nemesis", "partition", "--nemesis-interval", "1s", "-t", "5"];
    bench.quorate(&[&run[..], &["--seed", "1", "--format", "json"], more].concat())
}

#[test]
fn a_node_that_is_cut_off_serves_stale_reads_unless_the_store_is_correct() {
    let bench = with_example();
    partitioned(&bench, &[]).expect(0);
    assert!(stopped(&bench) > 0, "no packet was stopped");
    let links = lines(&bench.latest().join("links.jsonl"));
    assert_eq!(links.len(), 6);
    let stale = partitioned(&bench, &["--target-opt", "reads=local", "--repeat", "5"]);
    assert_eq!(stale.expect(1).verdict()["anomaly_types"][0], "stale-read");
    let report = std::fs::read_to_string(bench.latest().join("report.html")).unwrap();
    assert!(report.contains("traffic between nodes"), "the report does not show the network");
    expect_nothing_left(&bench);
}

#[test]
fn an_ordinary_user_can_inject_partitions() {
    let bench = with_example();
    let run = "run store.toml --nemesis partition --nemesis-interval 1s -t 4 --seed 1";
    bench.as_ordinary_user(run, "666").expect(0);
    assert!(stopped(&bench) > 0, "no packet was stopped");
    expect_nothing_left(&bench);
}

#[test]
fn without_namespaces_partitions_are_skipped_with_a_reason() {
    let bench = with_example();
    let run = |args: &[&str]| {
        let mut command = bench.command(&[&["run", "store.toml", "-t", "3s"], args].concat());
        Ran::from(command.env("QUORATE_NETWORK", "loopback").output().unwrap())
    };
    // With this seed, the faults spare the primary, so that operations of each kind succeed.
    let left_out = run(&["--seed", "9"]);
    for part in ["skipping partition", "QUORATE_NETWORK=loopback"] {
        assert!(left_out.expect(0).stderr.contains(part), "{}", left_out.stderr);
    }
    let refused = run(&["--nemesis", "packet"]);
    assert!(refused.expect(254).stderr.contains("QUORATE_NETWORK"), "{}", refused.stderr);
    assert!(!Path::new(&bench.latest().join("links.jsonl")).exists());
}
