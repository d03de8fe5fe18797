//! Tests `quorate sim` and `quorate hunt` as a user calls them.

use crate::binary::{command, expect, quorate};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;

fn file(folder: &Path, results: &str, name: &str) -> Vec<u8> {
    fs::read(folder.join(results).join("latest").join(name)).unwrap()
}

/// The files that a simulation writes.
const FILES: [&str; 7] = [
    "history.jsonl",
    "messages.jsonl",
    "status.jsonl",
    "trace.txt",
    "verdict.json",
    "plan.json",
    "report.html",
];

#[test]
fn regress_repeats_the_plan_in_the_folder_of_a_run() {
    let bench = tempfile::tempdir().unwrap();
    expect(&quorate(bench.path(), &["sim", "raft-kv", "--seed", "7", "--results", "one"]), 0);
    expect(&quorate(bench.path(), &["regress", "one/latest"]), 0);
}

#[test]
fn a_fault_that_affects_no_link_is_skipped() {
    let bench = tempfile::tempdir().unwrap();
    expect(&quorate(bench.path(), &["sim", "raft-kv", "--seed", "7", "-t", "1s"]), 0);
    let mut plan: Value =
        serde_json::from_slice(&file(bench.path(), "results", "plan.json")).unwrap();
    let cut = |from| json!({"at_ms": 10, "f": "start-partition", "shape": "x", "cut": {"grudge": {"n1": [from]}}});
    let lose = |node| json!({"at_ms": 10, "f": "start-packet", "aim": {"nodes": [node]}, "packet": {"loss_percent": 9}});
    for (fault, outcome) in [
        (cut("n2"), "installed"),
        (cut("n1"), "skipped"),
        (cut("n9"), "skipped"),
        (lose("n2"), "installed"),
        (lose("n9"), "skipped"),
    ] {
        plan["schedule"] = json!([fault]);
        fs::write(bench.path().join("plan.json"), plan.to_string()).unwrap();
        quorate(bench.path(), &["sim", "--plan", "plan.json"]);
        let history = String::from_utf8(file(bench.path(), "results", "history.jsonl")).unwrap();
        let event = history.lines().rfind(|line| line.contains("\"start-pa")).unwrap();
        assert!(event.contains(outcome), "{event}");
    }
}

#[test]
fn events_are_refused_for_a_plan_that_ends_early() {
    let bench = tempfile::tempdir().unwrap();
    expect(&quorate(bench.path(), &["sim", "raft-kv", "-t", "1s", "--fail-fast"]), 0);
    expect(&quorate(bench.path(), &["sim", "--plan", "results/latest/plan.json", "--events"]), 254);
}

#[test]
fn a_run_does_not_replace_a_file_named_latest() {
    let bench = tempfile::tempdir().unwrap();
    fs::write(bench.path().join("latest"), "mine").unwrap();
    expect(&quorate(bench.path(), &["sim", "raft-kv", "-t", "1s", "--results", "."]), 254);
    assert_eq!(fs::read(bench.path().join("latest")).unwrap(), b"mine");
}

#[test]
fn one_seed_gives_the_same_bytes_in_two_processes() {
    let bench = tempfile::tempdir().unwrap();
    for conditions in ["ideal", "random"] {
        let run = |results: &str, how: &[&str], threads: &str| {
            let args = [how, &["-q", "--results", results]].concat();
            let mut command = command(bench.path(), &args);
            expect(&command.env("RAYON_NUM_THREADS", threads).output().unwrap(), 0);
            FILES.map(|name| file(bench.path(), results, name))
        };
        let seed = |seed| ["sim", "raft-kv", "--seed", seed, "--conditions", conditions];
        let one = run("one", &seed("7"), "1");
        assert!(
            one == run("again", &seed("7"), "3"),
            "two runs of seed 7 differ with {conditions} conditions"
        );
        // The plan in a run's folder is enough to repeat the run, including its trace.
        let plan = ["sim", "--plan", "one/latest/plan.json"];
        assert!(
            one == run("replayed", &plan, "2"),
            "the plan gives a different run with {conditions} conditions"
        );
        let other = run("other", &seed("8"), "1");
        assert!(one[0] != other[0] && one[3] != other[3], "seeds 7 and 8 give the same run");
        assert!(one.iter().all(|bytes| bytes.len() > 500), "almost nothing happened");
    }
}

#[test]
fn a_hunt_finds_the_same_with_any_number_of_threads() {
    let bench = tempfile::tempdir().unwrap();
    let hunted = |threads: &str| {
        let args = ["hunt", "raft-kv", "--seeds", "40", "--bug", "no-log-check", "--no-shrink"];
        let more = ["--threads", threads, "--format", "json", "-q"];
        let output = quorate(bench.path(), &[&args[..], &more].concat());
        let mut report: Value = serde_json::from_str(&expect(&output, 1)).unwrap();
        report["real_s"] = Value::Null;
        let folders = report["found"].as_array_mut().unwrap().iter_mut();
        let histories: Vec<Vec<u8>> = folders
            .filter_map(|found| Some(found["folder"].take().as_str()?.to_owned()))
            .map(|folder| fs::read(bench.path().join(folder).join("history.jsonl")).unwrap())
            .collect();
        (report, histories)
    };
    let one = hunted("1");
    assert!(!one.1.is_empty(), "{:?}", one.0);
    assert!(one == hunted("3"), "the failures depend on the number of threads");
}

#[test]
fn a_simulation_writes_a_complete_run_folder() {
    let bench = tempfile::tempdir().unwrap();
    let args = ["sim", "raft-kv", "--seed", "1", "-t", "5s", "--format", "json"];
    let verdict: Value = serde_json::from_str(&expect(&quorate(bench.path(), &args), 0)).unwrap();
    assert_eq!(verdict["models"]["linearizable"], true);
    let plan: Value = serde_json::from_slice(&file(bench.path(), "results", "plan.json")).unwrap();
    assert!(plan["conditions"].is_object(), "the plan does not say that it was simulated");
    assert_ne!(file(bench.path(), "results", "report.html"), b"");

    let checked = quorate(bench.path(), &["check", "results/latest", "--format", "json"]);
    let again: Value = serde_json::from_str(&expect(&checked, 0)).unwrap();
    assert_eq!(again, verdict);

    // The command in the plan repeats the run.
    let history = file(bench.path(), "results", "history.jsonl");
    let words: Vec<&str> = plan["command"].as_str().unwrap().split(' ').skip(1).collect();
    expect(&quorate(bench.path(), &words), 0);
    assert!(file(bench.path(), "results", "history.jsonl") == history);
}

#[test]
fn the_plan_of_a_failure_reproduces_it() {
    let bench = tempfile::tempdir().unwrap();
    let args = ["hunt", "raft-kv", "--seeds", "100", "--bug", "ack-before-sync", "--first"];
    let output = quorate(bench.path(), &[&args[..], &["--format", "json", "-q"]].concat());
    let report: Value = serde_json::from_str(&expect(&output, 1)).unwrap();
    let found = &report["found"][0];
    let folder = found["folder"].as_str().unwrap();

    // The original run, repeated by its command line.
    let words: Vec<&str> = found["command"].as_str().unwrap().split(' ').skip(1).collect();
    let output = quorate(bench.path(), &[&words[..], &["--format", "json"]].concat());
    let verdict: Value = serde_json::from_str(&expect(&output, 1)).unwrap();
    assert_eq!(verdict["anomaly_types"], found["anomaly_types"]);

    // The shrunk run, repeated by its plan and described event by event.
    let plan = format!("{folder}/minimal.plan.json");
    let output = expect(&quorate(bench.path(), &["sim", "--plan", &plan, "--events", "-q"]), 1);
    let events = fs::read_to_string(bench.path().join(folder).join("events.txt")).unwrap();
    // The shrunk run has its own folder, whose report shows the messages.
    let minimal = bench.path().join(folder).join("minimal");
    let report = fs::read_to_string(minimal.join("report.html")).unwrap();
    assert!(report.contains("id=\"messages\"") && report.contains("class=\"lamport\""));
    let messages = fs::read_to_string(minimal.join("messages.jsonl")).unwrap();
    let kinds = |kind: &str| messages.lines().any(|line| line.contains(kind));
    assert!(kinds(r#""kind":"vote""#) && kinds(r#""kind":"append-reply""#), "{messages}");
    assert!(
        output.contains(events.trim_end()),
        "the text is not the one that was written\n{output}"
    );
}

#[test]
fn a_short_hunt_reports_its_coverage() {
    let bench = tempfile::tempdir().unwrap();
    let seeds = if std::env::var_os("CI").is_some() { "200" } else { "20" };
    let args = ["hunt", "raft-kv", "--seeds", seeds];
    let output = quorate(bench.path(), &args);
    let text = expect(&output, 0);
    assert!(text.contains("NOTHING FOUND") && text.contains("a leader was elected"), "{text}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("runs"), "no progress");
}

#[test]
fn ineffective_bugs_and_options_are_reported() {
    let bench = tempfile::tempdir().unwrap();
    let sim = |args: &[&str]| {
        let base = ["sim", "raft-kv", "--seed", "1", "-t", "300ms", "--nemesis", "none"];
        String::from_utf8(quorate(bench.path(), &[&base, args].concat()).stderr).unwrap()
    };
    let isolation = ["--target-opt", "isolation=snapshot"];
    for args in [&["--bug", "dirty-read"][..], &isolation] {
        let output = sim(args);
        let what = args[1].split('=').next().unwrap();
        assert!(output.contains("has no effect with the workload register"), "{output}");
        assert!(
            output.contains(&format!("{what} has no")) && output.contains("--workload append"),
            "{output}"
        );
    }
    for args in
        [&["--bug", "stale-read"][..], &["--workload", "append", isolation[0], isolation[1]]]
    {
        assert!(!sim(args).contains("has no effect"), "{args:?}");
    }
}

#[test]
fn invalid_arguments_are_explained() {
    let bench = tempfile::tempdir().unwrap();
    fs::write(bench.path().join("broken.json"), "{}").unwrap();
    fs::create_dir(bench.path().join("empty")).unwrap();
    for (args, expected) in [
        (&["sim", "raft"][..], "raft-kv"),
        (&["sim", "null"], "no nodes to simulate"),
        (&["sim"], "<TARGET>"),
        (&["sim", "--plan", "nowhere.json"], "nowhere.json"),
        (&["sim", "--plan", "broken.json"], "not a plan"),
        (&["regress", "nowhere"], "nowhere"),
        (&["regress", "empty"], "contains no plans"),
        (&["regress", "."], "broken.json: not a plan"),
        (&["run", "null", "--for", "0s"], "--for"),
        (&["run", "null", "--nemesis", "kill"], "no nodes to inject faults"),
        (&["sim", "raft-kv", "--nemesis", "none,kill"], "cannot be combined"),
        (
            &["sim", "raft-kv", "--target-opt", "isolation=a", "--target-opt", "isolation=b"],
            "twice",
        ),
        (&["sim", "raft-kv", "-r", "-1"], "--rate -1"),
        (&["sim", "raft-kv", "-t", "-1s"], "'--time-limit <T>': \"-1s\" is not a valid duration"),
        (&["sim", "raft-kv", "-n", "-1"], "'--nodes <N>'"),
        (&["sim", "raft-kv", "-c", "-1"], "--concurrency \"-1\""),
        (&["show", "--process", "foo"], "neither a number nor `nemesis`"),
        (&["hunt", "raft-kv", "--seeds", "0"], "--seeds"),
        (&["hunt", "raft-kv", "--for", "0s"], "--for"),
        (&["hunt", "raft-kv", "--rate", "-1"], "--rate"),
        (&["hunt", "null"], "no nodes to simulate"),
        (&["hunt", "raft-kv", "--bug", "forget-votes"], "forget-vote"),
        (&["hunt", "raft-kv", "--nodes", "0"], "--nodes"),
        (&["hunt", "raft-kv", "-n", "1", "--nemesis", "partition"], "has no effect"),
        (&["hunt", "raft-kv", "--target-opt", "snapshot-evry=4"], "snapshot-every"),
    ] {
        let output = quorate(bench.path(), args);
        assert_eq!(output.status.code(), Some(254), "{args:?}");
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert!(stderr.contains(expected), "{args:?}: {stderr}");
    }
}

#[test]
fn a_shrunk_run_has_no_anomaly_without_its_bug() {
    let bench = tempfile::tempdir().unwrap();
    let run = |line: &str| quorate(bench.path(), &line.split(' ').collect::<Vec<_>>());
    let sim = "sim raft-kv -w bank -n 1 --bug fractured-read -t 200ms --nemesis none --seed 1 \
               --target-opt isolation=snapshot --shrink";
    for option in ["total=50", "negative-balances=yes"] {
        expect(&run(&format!("{sim} --workload-opt {option}")), 1);
        let plan = file(bench.path(), "results", "minimal.plan.json");
        let mut plan: Value = serde_json::from_slice(&plan).unwrap();
        assert_eq!(plan["script"].is_null(), option != "total=50");
        plan["bugs"] = Value::Array(Vec::new());
        fs::write(bench.path().join("correct.json"), plan.to_string()).unwrap();
        std::assert_matches!(run("sim --plan correct.json").status.code(), Some(0 | 2), "{option}");
    }
}

#[test]
fn a_run_that_is_shrunk_without_a_script_needs_no_faults() {
    let bench = tempfile::tempdir().unwrap();
    let run = |line: &str| quorate(bench.path(), &line.split(' ').collect::<Vec<_>>());
    let sim = "sim events --bug put-over -n 1 -c 24 -t 1 --nemesis pause --seed 1 \
               --workload-opt streams=1 --workload-opt versions=on --shrink";
    expect(&run(sim), 1);
    let plan = file(bench.path(), "results", "minimal.plan.json");
    let mut plan: Value = serde_json::from_slice(&plan).unwrap();
    plan["bugs"] = json!([]);
    fs::write(bench.path().join("correct.json"), plan.to_string()).unwrap();
    expect(&run("regress correct.json"), 0);
}

#[test]
fn a_plan_that_is_shrunk_to_its_faults_passes_only_without_its_bug() {
    let bench = tempfile::tempdir().unwrap();
    let run = |line: &str| quorate(bench.path(), &line.split(' ').collect::<Vec<_>>());
    let sim = "sim raft-kv --bug silent-refusal --nemesis partition,power -t 4s -r 80 --seed 1 \
               --nemesis-interval 500ms --shrink";
    expect(&run(sim), 1);
    let plan = file(bench.path(), "results", "minimal.plan.json");
    let mut plan: Value = serde_json::from_slice(&plan).unwrap();
    for code in [1, 0] {
        fs::write(bench.path().join("kept.json"), plan.to_string()).unwrap();
        expect(&run("regress kept.json"), code);
        plan["bugs"] = json!([]);
    }
    expect(&run("sim --plan kept.json"), 2);
    // Other plans with recorded operations, such as those of `compare`, must test something.
    plan["is_shrunk"] = json!(false);
    fs::write(bench.path().join("kept.json"), plan.to_string()).unwrap();
    expect(&run("regress kept.json"), 2);
}

#[test]
fn a_shrunk_plan_passes_if_its_only_transaction_is_refused() {
    let bench = tempfile::tempdir().unwrap();
    let run = |line: &str| quorate(bench.path(), &line.split(' ').collect::<Vec<_>>());
    run("sim raft-kv -w append --nodes 1 -c 1 --nemesis power -t 5s --seed 1");
    let plan = file(bench.path(), "results", "plan.json");
    let mut plan: Value = serde_json::from_slice(&plan).unwrap();
    plan["schedule"] = json!([{"at_ms": 1000, "f": "power-off", "aim": "leader"}]);
    let (at, append) = (1_100_000_000, json!([["append", 1, 1]]));
    let txn = json!({"at_ns": at, "thread": 0, "f": "txn", "value": append, "at": ["n1"]});
    plan["script"] = json!({"operations": [txn]});
    for (is_shrunk, code) in [(false, 2), (true, 0)] {
        plan["is_shrunk"] = json!(is_shrunk);
        fs::write(bench.path().join("kept.json"), plan.to_string()).unwrap();
        expect(&run("regress kept.json"), code);
    }
}

#[test]
fn a_shrunk_plan_passes_if_its_checker_has_nothing_to_check() {
    let bench = tempfile::tempdir().unwrap();
    let run = |line: &str| quorate(bench.path(), &line.split(' ').collect::<Vec<_>>());
    for (target, f) in [("raft-kv -w bank", "read"), ("queue", "dequeue")] {
        run(&format!("sim {target} --nemesis none -t 1s --seed 1"));
        let plan = file(bench.path(), "results", "plan.json");
        let mut plan: Value = serde_json::from_slice(&plan).unwrap();
        let read = json!({"at_ns": 1_000_000, "thread": 0, "f": f, "value": null, "at": ["n1"]});
        plan["script"] = json!({"operations": [read]});
        for (is_shrunk, code) in [(false, 2), (true, 0)] {
            plan["is_shrunk"] = json!(is_shrunk);
            fs::write(bench.path().join("kept.json"), plan.to_string()).unwrap();
            expect(&run("regress kept.json"), code);
        }
        // The run ends before its second operation begins.
        let mut late = plan["script"]["operations"][0].clone();
        late["at_ns"] = json!(5_000_000_000_u64);
        plan["script"]["operations"].as_array_mut().unwrap().push(late);
        fs::write(bench.path().join("kept.json"), plan.to_string()).unwrap();
        expect(&run("regress kept.json"), 2);
    }
}

#[test]
fn a_shrunk_plan_passes_if_its_only_transfer_is_aborted() {
    let bench = tempfile::tempdir().unwrap();
    let run = |line: &str| quorate(bench.path(), &line.split(' ').collect::<Vec<_>>());
    run("sim shards -w bank --nemesis none -t 3s --seed 1");
    let plan = file(bench.path(), "results", "plan.json");
    let mut plan: Value = serde_json::from_slice(&plan).unwrap();
    let (at, value) = (2_000_000_000, json!({"from": 0, "to": 1, "amount": 1}));
    let transfer = json!({"at_ns": at, "thread": 0, "f": "transfer", "value": value, "at": ["n1"]});
    (plan["script"], plan["is_shrunk"]) = (json!({"operations": [transfer]}), json!(true));
    fs::write(bench.path().join("kept.json"), plan.to_string()).unwrap();
    expect(&run("regress kept.json"), 0);
}

#[test]
fn a_simulation_that_fails_fast_ends_at_the_same_event() {
    let bench = tempfile::tempdir().unwrap();
    let history = |options: &str| {
        let sim = format!("sim raft-kv --bug follower-read --seed 1 -t 10 -q{options}");
        expect(&quorate(bench.path(), &sim.split(' ').collect::<Vec<_>>()), 1);
        file(bench.path(), "results", "history.jsonl")
    };
    let (short, whole) = (history(" --fail-fast"), history(""));
    assert!(short == history(" --fail-fast") && short.len() < whole.len() / 2);
}

#[test]
fn a_folder_in_the_place_of_the_latest_run_is_an_error_of_the_user() {
    let bench = tempfile::tempdir().unwrap();
    fs::create_dir_all(bench.path().join("results/latest")).unwrap();
    expect(&quorate(bench.path(), &["sim", "raft-kv", "-t", "1"]), 254);
}

#[test]
fn a_hunt_that_cannot_save_its_failure_prints_a_command_that_repeats_it() {
    let bench = tempfile::tempdir().unwrap();
    fs::create_dir(bench.path().join("blocked")).unwrap();
    fs::write(bench.path().join("blocked/raft-kv-register"), "").unwrap();
    let hunt = "hunt raft-kv -w register --bug follower-read --first --no-shrink --results blocked";
    let text = expect(&quorate(bench.path(), &hunt.split(' ').collect::<Vec<_>>()), 1);
    let sim = text.lines().find_map(|line| line.trim().strip_prefix("quorate ")).unwrap();
    expect(&quorate(bench.path(), &sim.split(' ').collect::<Vec<_>>()), 1);
}

#[test]
fn a_minimal_history_of_a_run_names_the_options_with_which_it_fails() {
    let rows = "raft-kv -w causal-reverse --bug stale-snapshot -t 200ms --nemesis none \
                --target-opt isolation=snapshot";
    for (sim, expected) in [
        (rows, "-w causal-reverse --model strict-serializable"),
        ("eventual -w g-counter --bug counter-double-merge -t 2s -r 20", "-w g-counter"),
        (
            "raft-kv -w append --bug dirty-read -t 1s --target-opt isolation=read-committed",
            "-w append --model read-committed",
        ),
    ] {
        let bench = tempfile::tempdir().unwrap();
        let run = |line: &str| quorate(bench.path(), &line.split(' ').collect::<Vec<_>>());
        expect(&run(&format!("sim {sim} --seed 1")), 1);
        let said = String::from_utf8(run("check results/latest --minimal small").stderr).unwrap();
        assert!(said.contains(&format!("fails with {expected}\n")), "{said}");
        expect(&run(&format!("check small {expected}")), 1);
    }
}

#[test]
fn orders_that_commit_during_the_drain_are_not_stuck() {
    let bench = tempfile::tempdir().unwrap();
    let sim = "sim saga-orders -c 20 -r 150 -t 3 --nemesis partition,clock --nemesis-aim leader \
               --nemesis-interval 200ms --seed 148250572 --conditions random \
               --target-opt lease-ms=5000 --target-opt retry-ms=1000 \
               --target-opt style=choreography --workload-opt customers=2";
    let output = quorate(bench.path(), &sim.split(' ').collect::<Vec<_>>());
    // So few operations succeed during these faults that the verdict may be "unknown".
    std::assert_matches!(output.status.code(), Some(0 | 2), "{output:?}");
}

#[test]
fn an_order_that_is_delayed_until_after_the_drain_is_not_stuck() {
    let bench = tempfile::tempdir().unwrap();
    let sim = "sim saga-orders -r 100 -t 4 --nemesis packet --seed 1 --conditions random";
    quorate(bench.path(), &sim.split(' ').collect::<Vec<_>>());
    let plan = file(bench.path(), "results", "plan.json");
    let mut plan: Value = serde_json::from_slice(&plan).unwrap();
    plan["conditions"]["link"] = json!({"delay": {"fixed": 100_000}});
    plan["conditions"]["client"] = json!({"fixed": 5_000_000});
    // With this delay, an order that n5 has forwarded arrives between the drain and the book.
    plan["schedule"] = json!([
        {"at_ms": 500, "f": "start-packet", "aim": {"nodes": ["n5"]}, "packet": {"delay_ms": 3532}}
    ]);
    fs::write(bench.path().join("late.json"), plan.to_string()).unwrap();
    let output = expect(&quorate(bench.path(), &["sim", "--plan", "late.json"]), 0);
    assert!(output.contains(" 1 open"), "{output}");
}

#[test]
fn options_of_check_apply_to_the_transactions_of_a_run() {
    let bench = tempfile::tempdir().unwrap();
    let run = |line: &str| quorate(bench.path(), &line.split(' ').collect::<Vec<_>>());
    expect(&run("sim raft-kv -w long-fork -t 1 -r 60 -n 3 --nemesis none --seed 1"), 0);
    expect(&run("check results/latest --transaction-order missing"), 2);
    expect(&run("check results/latest --model sequential"), 0);
}

#[test]
fn a_hunt_without_a_valid_run_decides_nothing() {
    let bench = tempfile::tempdir().unwrap();
    let args = ["hunt", "raft-kv", "-w", "bank", "--seeds", "2", "-t", "1ms", "-n", "3"];
    assert!(expect(&quorate(bench.path(), &args), 2).contains("NOTHING DECIDED"));
}

#[test]
fn other_checks_of_a_run_say_nothing_about_its_promise() {
    let bench = tempfile::tempdir().unwrap();
    let run = |line: &str| quorate(bench.path(), &line.split(' ').collect::<Vec<_>>());
    let promise = "no violation of strict serializability";
    let sim = run("sim raft-kv -w append -t 1 -r 60 -n 1 --nemesis none --seed 1");
    assert!(expect(&sim, 0).contains(promise));
    assert!(!expect(&run("check results/latest --anomaly G1a"), 0).contains(promise));
    expect(&run("sim raft-kv -t 1 -n 1 --nemesis none --seed 1"), 0);
    let shown = expect(&run("show --initial 3"), 0);
    assert!(shown.contains("INVALID") && !shown.contains("raft-kv violated"), "{shown}");
}

#[test]
fn a_planned_fault_that_never_happened_is_shown() {
    let bench = tempfile::tempdir().unwrap();
    // The only node is already down when it should be paused.
    let sim = "sim raft-kv -n 1 -t 2 -r 50 --nemesis kill,pause --seed 4";
    let text = expect(&quorate(bench.path(), &sim.split(' ').collect::<Vec<_>>()), 0);
    assert!(text.contains("kill ×1, pause ×0"), "{text}");
    let report = String::from_utf8(file(bench.path(), "results", "report.html")).unwrap();
    assert!(report.contains("kill</dt><dd>1</dd>") && report.contains("pause</dt><dd>0</dd>"));
    // The requests waited for the restart, so none was answered during the fault.
    assert!(text.contains("sent during faults: 100.0 % eventually answered"), "{text}");
}

#[test]
fn a_run_that_ends_before_its_first_fault_says_so() {
    let bench = tempfile::tempdir().unwrap();
    // Faults wait for the accounts, which open only at the end.
    let sim = "sim shards -t 1 -r 20 --nemesis kill --nemesis-interval 200ms --seed 13 \
               --conditions random --workload-opt negative-balances=yes --target-opt patience-ms=5";
    let text = expect(&quorate(bench.path(), &sim.split(' ').collect::<Vec<_>>()), 2);
    assert!(text.contains("the load ended before the first fault"), "{text}");
}

#[test]
fn a_run_is_named_from_inside_its_folder() {
    let bench = tempfile::tempdir().unwrap();
    let sim = ["sim", "raft-kv", "--bug", "follower-read", "-t", "1", "--seed", "1"];
    expect(&quorate(bench.path(), &sim), 1);
    let text = expect(&quorate(&bench.path().join("results/latest"), &["check", "."]), 1);
    assert!(text.contains("quorate why ") && !text.contains("quorate why ''"), "{text}");
}

#[test]
fn remote_nodes_need_five_seconds_to_recover() {
    let bench = tempfile::tempdir().unwrap();
    let output = quorate(bench.path(), &["run", "ssh:h1", "--like", "redis", "--recovery", "4"]);
    expect(&output, 254);
    assert!(String::from_utf8_lossy(&output.stderr).contains("at least 5s"), "{output:?}");
}

#[test]
fn a_password_for_ssh_is_neither_printed_nor_stored() {
    let bench = tempfile::tempdir().unwrap();
    let output = quorate(bench.path(), &["run", "ssh:me@::1,me:s3cret@h2", "--like", "etcd"]);
    expect(&output, 254);
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(error.contains("use a key") && !error.contains("s3cret"), "{error}");
    assert!(!bench.path().join("results").exists());
}

#[test]
fn an_option_replaces_the_one_in_a_url() {
    let bench = tempfile::tempdir().unwrap();
    let url = "postgres://localhost:1/db?isolation=read-committed";
    let output = quorate(bench.path(), &["run", url, "--target-opt", "isolation=serialisible"]);
    expect(&output, 254);
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(error.contains("did you mean `serializable`?"), "{error}");
}

#[test]
fn a_workload_names_the_isolation_level_that_it_needs() {
    let bench = tempfile::tempdir().unwrap();
    for (workload, why) in [
        ("bank", "needs at least isolation=repeatable-read"),
        ("g2", "needs at least isolation=serializable"),
        ("queue", "does not list the workload"),
    ] {
        let args = ["run", "postgres", "-w", workload, "--target-opt", "isolation=read-committed"];
        let output = quorate(bench.path(), &args);
        expect(&output, 254);
        assert!(String::from_utf8_lossy(&output.stderr).contains(why), "{workload}");
    }
}

#[test]
fn mistakes_are_named_without_passwords() {
    let bench = tempfile::tempdir().unwrap();
    let stderr = |line: &str| {
        let output = quorate(bench.path(), &line.split(' ').collect::<Vec<_>>());
        String::from_utf8(output.stderr).unwrap()
    };
    assert!(stderr("new --example outbx").contains("did you mean `outbox`?"));
    assert_eq!(stderr("new --example mine"), "");
    assert!(stderr("run null --junit -").contains("needs a file"));
    assert!(stderr("regress plan.json --junit plan.json").contains("writes XML"));
    let twice = stderr("run redis --target-opt password=hunter1 --target-opt password=hunter2");
    assert!(twice.contains("twice") && !twice.contains("hunter"), "{twice}");
    for command in ["node --id n1 --data d", "regress --junit r.xml", "new x --like", "list bugs"] {
        let said = stderr(&format!("{command} postgres://me:hunter2@host/db"));
        assert!(said.contains("me:$QUORATE_PASSWORD@host") && !said.contains("hunter"), "{said}");
    }
    for target in ["me:hunter2@tcp(host:3306)/db", "ssh:me:hunter2@h", "http://me:12?hunter2@h"] {
        for command in ["run", "hunt", "check", "compare --targets"] {
            let said = stderr(&format!("{command} {target}"));
            assert!(said.contains("quorate: ") && !said.contains("hunter"), "{said}");
        }
    }
    assert!(stderr("check runs/10:30/a@b.jsonl").contains("runs/10:30/a@b.jsonl"));
    assert!(stderr("hunt ssh:me@h1,me@h2").contains("ssh:me@h1,me@h2"));
    assert!(!std::fs::read_to_string(bench.path().join("r.xml")).unwrap().contains("hunter"));
}

/// Each of these runs once failed, or overflowed the stack.
#[test]
fn correct_targets_recover_with_extreme_options() {
    for line in [
        "stream -n 1 -c 3000 -r 10000 -t 2s --nemesis kill --nemesis-interval 400ms --seed 1 \
         --workload-opt txn=1",
        "paxos-kv -n 3 -w append -t 60s -r 200 --nemesis partition,kill --nemesis-interval 12s \
         --seed 4 --target-opt accept-quorum=3 --target-opt election-timeout-ms=5000 \
         --target-opt heartbeat-ms=4000 --target-opt snapshot-every=100000",
        "paxos-kv -n 3 -w append -t 45s -r 200 --nemesis kill --nemesis-aim leader --seed 2 \
         --nemesis-interval 20s --recovery 10s --target-opt accept-quorum=3 \
         --target-opt election-timeout-ms=2500 --target-opt heartbeat-ms=2000 \
         --target-opt snapshot-every=100000",
        "shards -n 15 -c 15 -r 50 -t 5s --nemesis power --nemesis-interval 200ms --seed 4 \
         --target-opt commit=3pc --target-opt patience-ms=2000 --target-opt snapshot-every=4",
    ] {
        let args: Vec<&str> = line.split(' ').collect();
        let (code, verdict) = crate::binary::simulated(args[0], &args[1..]);
        // So many faults may leave no read of the load that succeeds.
        let mut checkers = verdict["checkers"].as_object().unwrap().iter();
        assert!(checkers.all(|(name, it)| it["valid"] == true || name == "run"), "{line}");
        assert_eq!(code, if args[0] == "shards" { 2 } else { 0 }, "{line}");
    }
}
