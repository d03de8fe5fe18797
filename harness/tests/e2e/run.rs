//! Whole runs with real clusters: what users see, and what is left behind.

use crate::support::{Bench, Ran, processes_of, wait_for};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_targets::bugs::{self, Bug};
use std::io::{BufRead, BufReader};
use std::path::Path;

#[test]
fn a_correct_cluster_passes_under_real_faults() {
    let bench = Bench::new();
    let ran = bench.quorate(&[
        "run",
        "raft-kv",
        "--seed",
        "1",
        "--time-limit",
        "16s",
        "--nemesis-interval",
        "2s",
        "--format",
        "json",
    ]);
    ran.expect(0);
    let verdict = ran.verdict();
    assert_eq!(verdict["valid"], true);
    assert_eq!(verdict["models"]["linearizable"], true);

    let history = bench.history();
    let installed: Vec<&str> = history
        .iter()
        .filter(|event| event["outcome"] == "installed")
        .filter_map(|event| event["f"].as_str())
        .collect();
    for fault in ["start-partition", "power-off", "pause"] {
        assert!(installed.contains(&fault), "{fault} was never installed: {installed:?}");
    }
    let ok = history.iter().filter(|event| event["type"] == "ok").count();
    assert!(ok > 1000, "only {ok} operations succeeded");

    let run = bench.latest();
    for file in ["plan.json", "history.jsonl", "verdict.json", "report.html", "nodes/n1/stderr.log"]
    {
        assert!(run.join(file).exists(), "{file} is missing");
    }
    assert_eq!(processes_of(bench.folder.path()), Vec::<u32>::new(), "nodes outlived the run");

    // Checking the run's folder again gives the same verdict.
    let again = bench.quorate(&["check", "results/latest", "--format", "json"]);
    again.expect(0);
    assert_eq!(again.verdict(), verdict);
}

/// Bugs that five real runs may miss, but that simulated runs catch.
const RARE: [Bug; 7] = [
    Bug::ForgetVote,
    Bug::NoLogCheck,
    Bug::CommitPriorTerm,
    Bug::CutOnRepeat,
    Bug::NoFloor,
    Bug::StaleConfirmation,
    Bug::SilentRefusal,
];
/// One bug of each kind: of reads, of disks, and of transactions. All bugs are tested nightly,
/// and simulated runs catch each of them much faster.
const ALWAYS: [Bug; 3] = [Bug::FollowerRead, Bug::AckBeforeSync, Bug::StaleSnapshot];

#[test]
fn built_in_bugs_are_caught_within_five_runs() {
    let bench = Bench::new();
    let nightly = std::env::var_os("QUORATE_NIGHTLY").is_some();
    let wanted =
        |entry: &bugs::Entry| ALWAYS.contains(&entry.bug) || nightly && !RARE.contains(&entry.bug);
    for entry in bugs::of("raft-kv").filter(|entry| wanted(entry)) {
        let caught = (1..=5).any(|seed| caught(&bench, entry, seed));
        assert!(caught, "{} was not caught in five runs", entry.name);
    }
}

/// Checks whether a run catches a bug. If it does, it must show evidence.
fn caught(bench: &Bench, entry: &bugs::Entry, seed: u32) -> bool {
    let Some(verdict) = bench.caught(entry, seed) else { return false };
    let transactional = entry.run_args.contains(&"--workload");
    let model = ["linearizable", "strict-serializable"][usize::from(transactional)];
    // With this bug, the cluster stops serving requests, but never returns wrong results.
    let holds = entry.bug == Bug::KeepVote;
    assert_eq!(verdict["models"][model], holds, "{}: {}", entry.name, verdict["why"]);
    let types: Vec<&str> =
        verdict["anomaly_types"].as_array().unwrap().iter().map(|t| t.as_str().unwrap()).collect();
    let kind = types.iter().any(|t| entry.anomaly.contains(t) || *t == "nonlinearizable");
    assert!(kind, "{}: {types:?} is not what it must cause: {}", entry.name, entry.anomaly);
    let first = &verdict["anomalies"][0];
    assert!(!first["ops"].as_array().unwrap().is_empty(), "{}: no evidence", entry.name);
    assert!(!first["explanation"].as_str().unwrap().is_empty(), "{}: no words", entry.name);
    true
}

/// Mounts a small disk for the results, and expects `run` to end because it is full.
fn expect_full_disk(size: &str, run: impl FnOnce(&Bench, &Path) -> Ran) {
    let bench = Bench::new();
    let disk = bench.latest().parent().unwrap().to_owned();
    std::fs::create_dir_all(&disk).unwrap();
    let succeeds = |program: &str, args: &[&str]| {
        let output = std::process::Command::new(program).args(args).arg(&disk).output();
        output.is_ok_and(|output| output.status.success())
    };
    if !succeeds("mount", &["-t", "tmpfs", "-o", &format!("size={size}"), "tmpfs"]) {
        eprintln!("not tried: mounting a small disk needs root");
        return;
    }
    let ran = run(&bench, &disk);
    // Fails as long as a process uses the disk. Killed nodes may need a moment to end.
    wait_for("an unused disk", || succeeds("umount", &[]));
    assert_eq!(ran.code, Some(255), "{}", ran.stderr);
    assert!(ran.stderr.contains("is full") && ran.stderr.contains("--results"), "{}", ran.stderr);
}

#[test]
fn a_full_disk_stops_the_run_before_the_cluster_starts() {
    expect_full_disk("1m", |bench, _| {
        let ran = bench.quorate(&["run", "raft-kv", "-t", "1s"]);
        assert_eq!(processes_of(bench.folder.path()), Vec::<u32>::new(), "nodes were left running");
        assert!(!ran.stderr.contains("ready after"), "{}", ran.stderr);
        ran
    });
}

#[test]
fn a_disk_that_fills_up_stops_the_run() {
    expect_full_disk("40m", |bench, disk| {
        let child = running(bench, &["run", "raft-kv", "--nemesis", "none"]);
        std::fs::write(disk.join("ballast"), vec![1_u8; 10 << 20]).unwrap();
        Ran::from(child.wait_with_output().unwrap())
    });
}

/// Starts a run and waits until operations are recorded.
fn running(bench: &Bench, args: &[&str]) -> std::process::Child {
    let child = bench.spawn(args);
    let history = bench.latest().join("history.jsonl");
    wait_for("operations", || std::fs::metadata(&history).is_ok_and(|meta| meta.len() > 10_000));
    child
}

fn signal(child: &std::process::Child, signal: Signal) {
    kill(Pid::from_raw(i32::try_from(child.id()).unwrap()), signal).unwrap();
}

#[test]
fn a_comparison_that_is_interrupted_in_its_last_run_does_not_succeed() {
    let bench = Bench::new();
    let args = ["compare", "--targets", "raft-kv", "--nemesis", "none", "--time-limit", "5m"];
    let child = running(&bench, &args);
    signal(&child, Signal::SIGTERM);
    let ran = Ran::from(child.wait_with_output().unwrap());
    assert!(ran.expect(2).stdout.contains("the run was interrupted"), "{}", ran.stdout);
}

#[test]
fn an_interrupted_run_still_heals_stops_and_checks() {
    let bench = Bench::new();
    let child = running(
        &bench,
        &["run", "raft-kv", "--seed", "2", "--time-limit", "5m", "--format", "json"],
    );
    signal(&child, Signal::SIGINT);
    let ran = Ran::from(child.wait_with_output().unwrap());
    ran.expect(2);
    assert_eq!(ran.verdict()["models"]["linearizable"], true);
    assert_eq!(processes_of(bench.folder.path()), Vec::<u32>::new(), "nodes outlived the run");
}

#[test]
fn a_suspended_run_is_not_valid() {
    let bench = Bench::new();
    let child = running(&bench, &["run", "raft-kv", "--nemesis", "none", "--time-limit", "1m"]);
    signal(&child, Signal::SIGSTOP);
    std::thread::sleep(std::time::Duration::from_secs(6));
    signal(&child, Signal::SIGCONT);
    let ran = Ran::from(child.wait_with_output().unwrap());
    assert!(ran.expect(2).stdout.contains("suspended"), "{}", ran.stdout);
}

#[test]
fn a_killed_run_leaves_a_history_but_no_nodes() {
    let bench = Bench::new();
    let mut child = running(
        &bench,
        &["run", "raft-kv", "--seed", "3", "--time-limit", "5m", "--nemesis", "pause", "--quiet"],
    );
    assert!(processes_of(bench.folder.path()).len() >= 5);
    signal(&child, Signal::SIGKILL);
    child.wait().unwrap();
    wait_for("the nodes to end", || processes_of(bench.folder.path()).is_empty());
    // No violation was detected, but the run is incomplete.
    let ran = bench.quorate(&["check", "results/latest"]);
    ran.expect(2);
}

#[test]
fn two_runs_at_once_do_not_disturb_each_other() {
    let bench = Bench::new();
    let args =
        |seed| ["run", "raft-kv", "--seed", seed, "-t", "3s", "-n", "3", "-r", "100", "--quiet"];
    let (one, two) = (bench.spawn(&args("4")), bench.spawn(&args("5")));
    for child in [one, two] {
        Ran::from(child.wait_with_output().unwrap()).expect(0);
    }
}

#[test]
fn progress_goes_to_stderr_and_can_be_silenced() {
    let bench = Bench::new();
    let args = ["run", "null", "--seed", "6", "-t", "1s", "--format", "json"];
    let ran = bench.quorate(&args);
    ran.expect(0);
    assert!(ran.stderr.contains("--seed 6"), "{}", ran.stderr);
    let quiet = bench.quorate(&[&args[..], &["--quiet"]].concat());
    assert_eq!(quiet.expect(0).stderr, "");
    quiet.verdict();
}

#[test]
fn a_node_can_be_started_by_hand() {
    let bench = Bench::new();
    let mut child = bench.spawn(&["node", "raft-kv", "--id", "n1", "--data", "data"]);
    let mut line = String::new();
    BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
    let ready: serde_json::Value = serde_json::from_str(&line).unwrap();
    let address: std::net::SocketAddr = ready["client"].as_str().unwrap().parse().unwrap();
    assert!(address.ip().is_loopback());

    // A second node with the same port or the same data is refused with a reason.
    let listen = address.to_string();
    let port =
        bench.quorate(&["node", "raft-kv", "--id", "n1", "--data", "other", "--listen", &listen]);
    assert!(port.code != Some(0) && port.stderr.contains(&listen), "{}", port.stderr);
    let data = bench.quorate(&["node", "raft-kv", "--id", "n1", "--data", "data"]);
    assert!(data.code != Some(0) && data.stderr.contains("data"), "{}", data.stderr);
    child.kill().unwrap();
    child.wait().unwrap();
}

#[test]
fn a_node_started_by_hand_may_have_any_place_among_its_peers() {
    let bench = Bench::new();
    let peers = [1, 3, 4, 5].map(|number| format!("--peer=n{number}=127.0.0.1:{number}"));
    let mut arguments = vec!["node", "saga-orders", "--id", "n2", "--data", "data"];
    arguments.extend(peers.iter().map(String::as_str));
    let mut child = bench.spawn(&arguments);
    let mut line = String::new();
    BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(line.contains("client"), "{line}");
}
