//! Tests `quorate why` on runs whose cause is known, because the test has planted it.

use crate::binary::{command, expect, quorate};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;

/// When the planted fault begins, in milliseconds since the main phase began.
const PLANTED_MS: u64 = 600;

/// Bugs, each with the fault that triggers it.
const BUGS: [(&str, &str); 10] = [
    ("raft-kv -n 3 --bug stale-read", "partition"),
    ("raft-kv -n 3 --bug ack-before-commit", "partition"),
    ("raft-kv -n 3 --bug minority-quorum", "partition"),
    ("raft-kv -n 3 --bug ack-before-sync", "power"),
    ("raft-kv -n 3 --bug lose-snapshot-tail --target-opt snapshot-every=20", "power"),
    ("paxos-kv -n 3 --bug amnesia", "power"),
    ("stream -n 3 --bug lazy-flush", "power"),
    ("events -n 3 --bug old-snapshot", "power"),
    ("saga-orders --bug ack-before-journal", "power"),
    ("shards -n 3 --bug eager-recovery", "pause"),
];

fn run(folder: &Path, line: &str) -> std::process::Output {
    quorate(folder, &line.split(' ').chain(["-q"]).collect::<Vec<_>>())
}

fn read(folder: &Path, name: &str) -> String {
    fs::read_to_string(folder.join("results/latest").join(name)).unwrap()
}

fn parse(text: &str) -> Value {
    serde_json::from_str(text).unwrap()
}

/// Simulates a harmless pause and then the fault, with the first seed for which the run is invalid.
/// Returns the output.
fn plant(folder: &Path, (target, fault): (&str, &str)) -> String {
    let (mut begin, end, length_ms) = match fault {
        "partition" => {
            let begin = json!({"f": "start-partition", "cut": "leader-alone", "shape": "leader"});
            (begin, "stop-partition", 900)
        }
        "power" => {
            (json!({"f": "power-off", "aim": {"nodes": ["n1", "n2", "n3"]}}), "power-on", 100)
        }
        _ => (json!({"f": "pause", "aim": "leader"}), "resume", 900),
    };
    begin["at_ms"] = PLANTED_MS.into();
    for seed in 1..10 {
        run(folder, &format!("sim {target} -r 100 -t 4 --nemesis-interval 2s --seed {seed}"));
        let mut plan = parse(&read(folder, "plan.json"));
        plan["schedule"] = json!([
            {"at_ms": 200, "f": "pause", "aim": {"nodes": ["n2"]}},
            {"at_ms": 220, "f": "resume"},
            begin,
            {"at_ms": PLANTED_MS + length_ms, "f": end},
        ]);
        fs::write(folder.join("plan.json"), plan.to_string()).unwrap();
        let output = run(folder, "sim --plan plan.json");
        if output.status.code() == Some(1) {
            return expect(&output, 1);
        }
    }
    panic!("{fault} does not trigger {target}");
}

#[test]
fn the_planted_fault_is_the_cause_of_each_bug() {
    for bug in BUGS {
        let folder = tempfile::tempdir().unwrap();
        plant(folder.path(), bug);
        let why = parse(&expect(&run(folder.path(), "why --format json"), 0));
        let is_planted = |cause: &Value| cause["kind"] == "fault" && cause["action"] == 2;
        let rise = |jump: &&Value| {
            let violations = |end: &str| jump[end]["violations"].as_u64().unwrap();
            violations("to") - violations("from")
        };
        let highest = why["jumps"].as_array().unwrap().iter().rev().max_by_key(rise).unwrap();
        assert!(is_planted(&highest["events"][0]), "{bug:?}: {}", highest["events"]);
        assert_eq!(highest["is_confirmed"], true, "{bug:?}");
        // The harmless pause may make the violation vanish too, but only by changing the timing.
        let vanished = why["omissions"]["vanished"].as_array().unwrap().iter();
        let needed = vanished.filter(|it| !it["with_and_without"].is_null()).map(|it| &it["cause"]);
        let faults: Vec<&Value> = needed.filter(|cause| cause["kind"] == "fault").collect();
        assert!(faults.len() == 1 && is_planted(faults[0]), "{bug:?}: {faults:?}");
    }
}

#[test]
fn the_cause_of_a_shrunk_run_is_its_only_fault() {
    let folder = tempfile::tempdir().unwrap();
    let hunt = expect(&run(folder.path(), "hunt raft-kv --bug stale-read --first"), 1);
    let (_, line) = hunt.lines().find_map(|line| line.split_once("causes  quorate ")).unwrap();
    assert!(line.ends_with("/minimal"), "{line}");
    let why = expect(&run(folder.path(), &format!("{line} --seeds 10")), 0);
    assert!(why.contains("0 % → 100 %  at 0.463 s\n    partition fault"), "{why}");
}

#[test]
fn a_violation_that_ends_in_the_final_phase_is_explained() {
    let folder = tempfile::tempdir().unwrap();
    let sim = "sim events --bug time-at-begin -t 300ms -r 100 --nemesis none --seed 2";
    expect(&run(folder.path(), &format!("{sim} --clients-only")), 1);
    expect(&run(folder.path(), "why results/latest"), 0);
}

#[test]
fn a_fault_that_never_ends_is_not_healed_in_continuations() {
    let folder = tempfile::tempdir().unwrap();
    plant(folder.path(), BUGS[1]);
    let mut plan = parse(&read(folder.path(), "plan.json"));
    plan["schedule"].as_array_mut().unwrap().pop();
    plan["nemesis_interval_ms"] = 50.into();
    plan["nemesis"] = json!(["partition"]);
    fs::write(folder.path().join("plan.json"), plan.to_string()).unwrap();
    expect(&run(folder.path(), "sim --plan plan.json"), 1);
    let why = parse(&expect(&run(folder.path(), "why --seeds 10 --format json"), 0));
    assert_eq!(why["jumps"][0]["events"][0]["action"], 2, "{}", why["jumps"][0]["events"]);
}

#[test]
fn the_second_request_for_a_vote_is_the_message_that_makes_two_leaders() {
    let folder = tempfile::tempdir().unwrap();
    let hunt = "hunt raft-kv --bug forget-vote --from 2095 --seeds 1 --no-shrink";
    assert!(expect(&run(folder.path(), hunt), 1).contains("causes  quorate why results/raft-kv"));
    expect(&run(folder.path(), "why results/latest/report.html"), 0);
    let why = parse(&read(folder.path(), "why.json"));
    let vanished = why["omissions"]["vanished"].as_array().unwrap().iter();
    let last = { vanished }.rfind(|it| !it["with_and_without"].is_null()).unwrap();
    assert!(last["cause"]["text"].as_str().unwrap().starts_with("n5 receives vote ("), "{last}");
}

#[test]
fn the_explanation_is_repeatable_and_stays_in_the_report() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    assert!(plant(folder, BUGS[3]).contains("causes  quorate why results/raft-kv"));
    assert!(read(folder, "report.html").contains("run <code>quorate why</code>"));
    let explain = |threads| {
        let mut why = command(folder, &["why", "-q", "--seeds", "8"]);
        expect(&why.env("RAYON_NUM_THREADS", threads).output().unwrap(), 0)
    };
    let text = explain("1");
    assert!(text.contains("power fault (n1 n2 n3) for 100 ms"), "{text}");
    assert_eq!(text, explain("3"));
    expect(&quorate(folder, &["report"]), 0);
    let report = read(folder, "report.html");
    let place = |part| report.find(part).unwrap_or_else(|| panic!("no {part}"));
    assert!(place("<polyline") < place("class=\"moment\""));
    assert!(place("class=\"moment\"") < place("id=\"timeline\""));

    let hostile = read(folder, "why.json").replace("power fault", "<img src=x>\\u202e");
    fs::write(folder.join("results/latest/why.json"), hostile).unwrap();
    expect(&quorate(folder, &["report"]), 0);
    assert!(read(folder, "report.html").contains("&lt;img src=x&gt;\\u{202e}"));
    assert!(!read(folder, "report.html").contains("<img src=x>"));

    let unsure = expect(&run(folder, "why --seeds 2"), 2);
    assert!(unsure.contains("With 2 seeds, the likelihood shows no clear jump"), "{unsure}");
}

#[test]
fn a_bug_that_needs_no_cause_gets_none_and_other_runs_are_refused() {
    let folder = tempfile::tempdir().unwrap();
    let refusal = || {
        let output = run(folder.path(), "why");
        expect(&output, 254);
        String::from_utf8(output.stderr).unwrap()
    };
    expect(&run(folder.path(), "sim chunks -t 1 --seed 1 --nemesis none --bug page-cache"), 1);
    assert!(expect(&run(folder.path(), "why"), 0).contains("No single event is"));
    expect(&run(folder.path(), "sim raft-kv -t 2 --seed 1 --bug follower-read"), 1);
    let other = read(folder.path(), "plan.json").replace("\"seed\": 1", "\"seed\": 2");
    fs::write(folder.path().join("results/latest/plan.json"), other).unwrap();
    assert!(refusal().contains("does not give the recorded violation"));
    expect(&run(folder.path(), "sim raft-kv -t 1 --seed 1 --nemesis none"), 0);
    assert!(refusal().contains("has no violation"));
}

#[test]
fn repeated_runs_show_what_the_invalid_ones_have_in_common() {
    let folder = tempfile::tempdir().unwrap();
    // Without its conditions, a simulated run counts as a real one, and is still repeatable.
    let record = |options: &str, seed: u64| {
        let line = "sim raft-kv -n 3 -r 100 -t 4 --nemesis-interval 2s --bug stale-read";
        run(folder.path(), &format!("{line} {options} --seed {seed}"));
        let mut plan = parse(&read(folder.path(), "plan.json"));
        plan["conditions"].take();
        fs::write(folder.path().join("results/latest/plan.json"), plan.to_string()).unwrap();
    };
    record("--nemesis pause", 1);
    let alone = expect(&run(folder.path(), "why"), 2);
    assert!(alone.contains("--bug stale-read --repeat 50 --all"), "{alone}");
    (1..=50).for_each(|seed| record("--nemesis partition,pause", seed));
    let found =
        parse(&expect(&run(folder.path(), "why results/raft-kv-register --format json"), 0));
    let runs: u64 = ["invalid", "valid", "others"].iter().filter_map(|it| found[it].as_u64()).sum();
    assert_eq!(runs, 50, "the run with other faults belongs to another test");
    let mut differences = found["differences"].as_array().unwrap().clone();
    differences.retain(|difference| difference["is_significant"] == true);
    let differences = Value::from(differences).to_string();
    assert!(differences.contains("near it: partition of the leader"), "{differences}");
    assert!(!differences.contains("pause of"), "{differences}");
}
