//! Tests that hunts find the bugs of the file store. Each hunt begins at a seed that is known to
//! fail, so that it usually takes one run.

use crate::binary::{expect, quorate};

/// Expects that a hunt for the bug finds this anomaly or violated invariant.
fn check(bug: &str, from: u64, options: &str, expected: &str) {
    let bench = tempfile::tempdir().unwrap();
    let line = format!("hunt chunks --first --no-shrink --threads 1 --bug {bug} --from {from}");
    let args: Vec<&str> = line.split(' ').chain(options.split_whitespace()).collect();
    let output = expect(&quorate(bench.path(), &args), 1);
    assert!(output.contains(expected), "{bug}: {output}");
}

#[test]
fn clients_observe_the_bugs_in_random_runs() {
    for (bug, from, expected) in [
        ("blind-report", 2, "lost-write"),
        ("came-back", 2, "inconsistent-offsets"),
        ("page-cache", 7, "lost-write"),
        ("hole-behind-mark", 13, "lost-write"),
        ("no-checksums", 13, "thin-air-read"),
    ] {
        check(bug, from, "--clients-only", expected);
    }
}

#[test]
fn clients_observe_the_other_bugs_under_the_right_faults() {
    let check = |bug, from, options, expected| {
        check(bug, from, &format!("--clients-only -n 3 -t 4s {options}"), expected);
    };
    let options = "-w list --workload-opt key-count=1 --nemesis partition --nemesis-interval 1s \
                   -r 50 -c 2";
    check("old-primary", 3, options, "stale-read");
    let options = "-w list --nemesis kill --nemesis-interval 1s -r 50 --target-opt chunk-records=8";
    check("early-report", 3, options, "unavailable-after-heal");
    let options = "-w list --nemesis pause --nemesis-interval 1s --target-opt copies=1 -r 50";
    check("two-janitors", 2, options, "unavailable-after-heal");
    let options = "--nemesis partition --nemesis-interval 500ms --target-opt placement=acting-set \
                   --target-opt chunk-records=4 -r 50";
    check("no-up-thru", 8, options, "lost-write");
    let options = "--nemesis partition --nemesis-interval 1s --target-opt placement=acting-set \
                   --target-opt copies=3 -r 150 -c 8";
    check("divergent-kept", 2, options, "inconsistent-offsets");
    let options = "--nemesis power --nemesis-interval 200ms --target-opt chunk-records=4 -r 150";
    check("sync-on-close-off", 22, options, "lost-write");
}

#[test]
fn invariants_detect_the_bugs_where_they_happen() {
    let options = "-n 3 -t 4s --nemesis pause --nemesis-interval 1s --target-opt chunk-records=4";
    check("version-back", 1, &format!("{options} -r 50"), "versions-never-fall");
    for (bug, from, invariant) in [
        ("page-cache", 1, "committed-records-are-durable"),
        ("blind-report", 2, "copies-agree"),
        ("early-report", 4, "only-garbage-is-deleted"),
        ("no-up-thru", 12, "one-lease-at-a-time"),
    ] {
        check(bug, from, "", invariant);
    }
}

/// In this run, a master decides alone, steps down, and loses the decision in a power failure.
#[test]
fn a_deposed_master_may_forget_what_only_it_knew() {
    let plan = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/offline/chunks_deposed_master.json");
    let text = expect(&quorate(tempfile::tempdir().unwrap().path(), &["sim", "--plan", plan]), 2);
    // The run ends without a violation, but its faults leave no time for a poll.
    let parts =
        ["log       valid", "recovery  valid", "UNKNOWN: no poll succeeded during the load"];
    assert!(parts.iter().all(|part| text.contains(part)), "{text}");
}
