//! Tests `quorate compare`, and `quorate check --model` with the weaker models.

use crate::binary::{expect, quorate};
use serde_json::{Value, json};
use std::fmt::Write as _;
use std::fs;
use std::path::Path;

/// Writes a history of successive operations `(process, f, key, value)`.
fn write(path: &Path, steps: &[(u32, &str, &str, Value)]) {
    let mut text = String::new();
    for (at, (process, f, key, value)) in steps.iter().enumerate() {
        for (end, kind) in [(0, "invoke"), (1, "ok")] {
            let asks = matches!(*f, "read" | "poll") && kind == "invoke";
            let shown = if asks { &Value::Null } else { value };
            let event = json!({
                "time": (2 * at + end) * 1_000_000, "process": process, "type": kind,
                "f": f, "key": key, "value": shown,
            });
            writeln!(text, "{event}").unwrap();
        }
    }
    fs::write(path, text).unwrap();
}

/// Two processes see two writes in different orders. This satisfies causal memory, but not causal
/// convergence.
fn torn(path: &Path) {
    let steps = [
        (0, "write", "x", json!(1)),
        (1, "write", "x", json!("<script>alert(1)</script>")),
        (0, "read", "x", json!("<script>alert(1)</script>")),
        (1, "read", "x", json!(1)),
    ];
    write(path, &steps);
}

/// A process sees an effect but not its cause, so only PRAM is satisfied.
fn effect_without_cause(path: &Path) {
    let steps = [
        (0, "write", "x", json!(1)),
        (0, "write", "x", json!(2)),
        (1, "read", "x", json!(2)),
        (1, "write", "y", json!(3)),
        (2, "read", "y", json!(3)),
        (2, "read", "x", json!(1)),
    ];
    write(path, &steps);
}

#[test]
fn compare_blames_no_add_that_may_have_been_refused() {
    let bench = tempfile::tempdir().unwrap();
    let ops = [("add 2", "\"error\""), ("add 1", "1"), ("add 3", "3"), ("read nil", "[1]")];
    let lines = ops.map(|(call, result)| {
        format!("0 invoke {call}\n0 ok {} {result}\n", call.split(' ').next().unwrap())
    });
    fs::write(bench.path().join("h.log"), lines.concat()).unwrap();
    let said = String::from_utf8(quorate(bench.path(), &["compare", "h.log"]).stdout).unwrap();
    assert!(said.contains("another violation") && !said.contains("add 2"), "{said}");
}

#[test]
fn compare_and_show_take_an_initial_value_and_a_format() {
    let bench = tempfile::tempdir().unwrap();
    write(&bench.path().join("h.csv"), &[(0, "read", "x", json!(7)), (0, "write", "x", json!(1))]);
    let run = |args: &[&str]| expect(&quorate(bench.path(), args), 0);
    for (command, valid) in [("compare", "yes"), ("show", "\nVALID")] {
        assert!(!run(&[command, "h.csv"]).contains(valid));
        assert!(run(&[command, "h.csv", "--initial", "7", "--from", "jsonl"]).contains(valid));
    }
}

#[test]
fn compare_explains_write_skew_if_the_registers_began_at_0() {
    let bench = tempfile::tempdir().unwrap();
    let txn = |key| json!([["r", 1, 0], ["r", 2, 0], ["w", key, 1]]);
    write(&bench.path().join("h.jsonl"), &[(0, "txn", "x", txn(1)), (1, "txn", "x", txn(2))]);
    let text = expect(&quorate(bench.path(), &["compare", "h.jsonl", "--format", "json"]), 0);
    assert!(text.contains("G2-item") && !text.contains("garbage-read"), "{text}");
}

#[test]
fn compare_explains_a_strong_model_if_the_weakest_violation_is_in_doubt() {
    let bench = tempfile::tempdir().unwrap();
    let reads = [json!([["r", 1, null]]), json!([["r", 1, 0]])];
    write(&bench.path().join("h.jsonl"), &reads.map(|it| (0, "txn", "x", it)));
    let text = expect(&quorate(bench.path(), &["compare", "h.jsonl"]), 0);
    assert!(text.contains("does not satisfy strong-snapshot-isolation"), "{text}");
}

#[test]
fn compare_explains_a_transaction_that_misses_its_own_write() {
    let bench = tempfile::tempdir().unwrap();
    write(&bench.path().join("h.jsonl"), &[(0, "txn", "x", json!([["w", 1, 1], ["r", 1, null]]))]);
    let text = expect(&quorate(bench.path(), &["compare", "h.jsonl"]), 0);
    assert!(text.contains("h.jsonl does not satisfy "), "{text}");
}

#[test]
fn compare_blames_no_model_that_is_undecided() {
    let bench = tempfile::tempdir().unwrap();
    let ops = [("write", 1), ("read", 0), ("read", 1)];
    write(&bench.path().join("h.jsonl"), &ops.map(|(f, value)| (0, f, "x", json!(value))));
    let text = expect(&quorate(bench.path(), &["compare", "h.jsonl", "--format", "json"]), 0);
    assert!(!text.contains("implies causal, which is violated"), "{text}");
}

#[test]
fn compare_refutes_the_weakest_views_of_registers() {
    let bench = tempfile::tempdir().unwrap();
    let txns = [
        (0, json!([["w", 1, 1], ["w", 2, 1]])),
        (0, json!([["r", 1, 1], ["w", 1, 2], ["w", 2, 2]])),
        (1, json!([["r", 1, 2], ["r", 2, 1]])),
    ];
    write(&bench.path().join("h.jsonl"), &txns.map(|(process, it)| (process, "txn", "x", it)));
    let text = expect(&quorate(bench.path(), &["compare", "h.jsonl"]), 0);
    let row = text.lines().find(|line| line.starts_with("monotonic-atomic-view "));
    assert_eq!(row.unwrap().split_whitespace().nth(1), Some("no"), "{text}");
}

#[test]
fn compare_gives_no_count_of_reads_if_it_stopped_at_the_first() {
    let bench = tempfile::tempdir().unwrap();
    let ops = [("append", json!(1)), ("read", json!([])), ("read", json!([]))];
    write(&bench.path().join("h.jsonl"), &ops.map(|(f, value)| (0, f, "x", value)));
    let text = expect(&quorate(bench.path(), &["compare", "h.jsonl"]), 0);
    assert!(text.contains("is not causal") && !text.contains("(1 read)"), "{text}");
}

#[test]
fn pages_that_the_user_did_not_name_are_not_written_through_links() {
    let bench = tempfile::tempdir().unwrap();
    torn(&bench.path().join("h.jsonl"));
    fs::write(bench.path().join("mine"), "mine").unwrap();
    let compare =
        ["compare", "--targets", "raft-kv,paxos-kv", "--sim", "-t", "1s", "--results", "."];
    for (page, args) in [("report.html", &["report", "h.jsonl"][..]), ("compare.html", &compare)] {
        std::os::unix::fs::symlink("mine", bench.path().join(page)).unwrap();
        expect(&quorate(bench.path(), args), 0);
        assert!(fs::read_to_string(bench.path().join(page)).unwrap().contains("<html"), "{page}");
        assert_eq!(fs::read(bench.path().join("mine")).unwrap(), b"mine", "{page}");
    }
}

#[test]
fn compare_shows_a_stale_read_beside_an_initial_value_and_an_error() {
    let bench = tempfile::tempdir().unwrap();
    let ops = [
        ("read", json!(77)),
        ("read", json!({"error": "timeout"})),
        ("write", json!(1)),
        ("write", json!(2)),
        ("read", json!(1)),
    ];
    write(&bench.path().join("h.jsonl"), &ops.map(|(f, value)| (0, f, "x", value)));
    let text = expect(&quorate(bench.path(), &["compare", "h.jsonl"]), 0);
    assert!(text.contains("is not causal") && !text.contains("garbage-read"), "{text}");
}

#[test]
fn compare_checks_a_multi_register_and_takes_no_feed_for_a_list() {
    let bench = tempfile::tempdir().unwrap();
    let compare = |ops: &[_]| {
        write(&bench.path().join("h.jsonl"), ops);
        let output = quorate(bench.path(), &["compare", "h.jsonl"]);
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
    };
    let txn = |f, value| (0, "txn", "x", json!([[f, 1, value]]));
    let text = compare(&[txn("read", 0), txn("write", 1), txn("write", 2), txn("read", 1)]);
    assert!(text.contains("h.jsonl is not linearizable"), "{text}");
    let text = compare(&[(0, "append", "x", json!({"event": 1}))]);
    assert!(text.contains("No consistency model applies"), "{text}");
}

#[test]
fn a_count_that_stops_at_one_for_each_key_is_a_lower_bound() {
    let bench = tempfile::tempdir().unwrap();
    let args =
        "compare --sim --seed 1 -t 3s -r 150 --targets raft-kv:bug=follower-read -w register";
    let text = expect(&quorate(bench.path(), &Vec::from_iter(args.split(' '))), 0);
    assert!(text.contains("stale-read ≥"), "{text}");
}

#[test]
fn histories_are_compared_side_by_side() {
    let bench = tempfile::tempdir().unwrap();
    torn(&bench.path().join("torn.jsonl"));
    effect_without_cause(&bench.path().join("effect.jsonl"));
    let lost = quorate(bench.path(), &["compare", "torn.jsonl", "--html", "lost/page.html"]);
    assert!(String::from_utf8_lossy(&lost.stderr).contains("no such folder"));
    let args = ["compare", "torn.jsonl", "effect.jsonl", "--html", "page.html"];
    let text = expect(&quorate(bench.path(), &args), 0);
    let row = |name: &str| text.lines().find(|line| line.starts_with(name)).unwrap().to_owned();
    let words = |line: &str| line.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
    assert_eq!(words(&row("causal-memory "))[1..], ["yes", "no", "(by", "causal)"]);
    assert_eq!(words(&row("causal-convergence "))[1..4], ["no", "(1", "key)"]);
    assert_eq!(words(&row("PRAM "))[1..], ["yes", "(by", "causal-memory)", "yes"]);
    let strongest = row("strongest ");
    assert!(strongest.contains("causal-memory, ") && strongest.contains("PRAM, "), "{text}");
    assert_eq!(words(&row("writes-follow-reads "))[1..], ["yes", "no", "(1", "key)"]);
    assert_eq!(words(&row("versions "))[3..], ["2", "2"]);
    assert!(text.contains("effect.jsonl is not causal\n"), "{text}");
    assert!(text.contains("E: client 2 reads \"y\" = 3"), "{text}");

    let json = [&args[..3], &["--format", "json"]].concat();
    let json: Value = serde_json::from_str(&expect(&quorate(bench.path(), &json), 0)).unwrap();
    let columns: Vec<&Value> = json["columns"].as_array().unwrap().iter().collect();
    assert_eq!(columns[0]["strongest"][0], "causal-memory");
    assert_eq!(columns[1]["evidence"][0]["model"], "causal");
    assert_eq!(json["models"][0]["model"], "linearizable");
    assert_eq!(json["models"][0]["columns"]["torn.jsonl"]["valid"], false);

    let page = fs::read_to_string(bench.path().join("page.html")).unwrap();
    let title = page.split("<h1>").nth(1).unwrap().split("</h1>").next().unwrap();
    assert!(title.contains("torn.jsonl ") && title.contains("; effect.jsonl "), "{title}");
    assert_eq!(page.matches("<svg").count(), 1, "one picture shows all histories");
    assert!(!page.contains("<script") && !page.contains("http:"), "the page is not alone");
}

#[test]
fn transactions_are_compared_by_their_models() {
    let bench = tempfile::tempdir().unwrap();
    let skew = "r(1,0,1,1)\nw(2,5,1,1)\nr(2,0,2,2)\nw(1,6,2,2)\n";
    fs::write(bench.path().join("skew.plume"), skew).unwrap();
    let mut lists = String::new();
    for (at, value) in [json!([["append", "x", 1]]), json!([["r", "x", [1]]])].iter().enumerate() {
        for kind in ["invoke", "ok"] {
            let event = json!({
                "time": at, "process": 0, "type": kind, "f": "txn", "value": value,
            });
            writeln!(lists, "{event}").unwrap();
        }
    }
    fs::write(bench.path().join("lists.jsonl"), lists).unwrap();
    let args = ["compare", "skew.plume", "lists.jsonl", "--format", "json"];
    let json: Value = serde_json::from_str(&expect(&quorate(bench.path(), &args), 0)).unwrap();
    let cell = |model: &str, column: &str| {
        let rows = json["models"].as_array().unwrap();
        let row = rows.iter().find(|row| row["model"] == model).unwrap();
        row["columns"][column]["valid"].clone()
    };
    assert_eq!(cell("serializable", "skew.plume"), false);
    assert_eq!(cell("strong-session-snapshot-isolation", "skew.plume"), true);
    assert_eq!(cell("read-atomic", "skew.plume"), true);
    assert_eq!(cell("strict-serializable", "lists.jsonl"), true);
    assert_eq!(json["columns"][1]["strongest"], json!(["strict-serializable"]));
    // Sessions without times contain no information on real time.
    assert_eq!(cell("strong-snapshot-isolation", "skew.plume"), "unknown");
    assert_eq!(json["columns"][0]["evidence"][0]["model"], "repeatable-read");
}

#[test]
fn targets_run_the_same_operations_under_the_same_faults() {
    let bench = tempfile::tempdir().unwrap();
    let args = ["compare", "--targets", "raft-kv,raft-kv:bug=follower-read", "--sim", "-q"];
    let more = ["--workload", "register", "--nemesis", "partition", "--seed", "7", "-t", "6s"];
    let compared = |results: &str, format: &str| {
        let rest = ["--nemesis-interval", "1s", "--results", results, "--format", format];
        expect(&quorate(bench.path(), &[&args[..], &more[..], &rest[..]].concat()), 0)
    };
    let mut json: Value = serde_json::from_str(&compared("one", "json")).unwrap();
    let columns = json["columns"].as_array().unwrap().clone();
    assert_eq!(columns[0]["strongest"], json!(["linearizable"]));
    assert_eq!(columns[0]["k_atomicity"]["worst"], 1);
    assert_eq!(columns[0]["service"]["pacelc"], "PC/EC");
    let broken = &columns[1];
    assert_eq!(broken["name"], "raft-kv:bug=follower-read");
    assert!(broken["strongest"] != json!(["linearizable"]), "{broken}");
    assert!(broken["k_atomicity"]["worst"].as_u64().unwrap() > 1, "{broken}");
    let asked = |column: &Value| -> Vec<Value> {
        let folder = bench.path().join(column["source"].as_str().unwrap());
        let history = fs::read_to_string(folder.join("history.jsonl")).unwrap();
        let events = history.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        let asked = events.filter(|event| event["type"] == "invoke");
        let asked = asked.map(|event| json!([event["f"], event["key"], event["value"]]));
        asked.take(1000).collect()
    };
    let both = [asked(&columns[0]), asked(&columns[1])];
    let sorted = both.map(|mut all| {
        all.sort_by_key(ToString::to_string);
        all
    });
    assert_eq!(sorted[0], sorted[1]);
    assert_eq!(sorted[0].len(), 1000);
    assert!(bench.path().join("one/compare.html").is_file());

    // The output for a seed is always the same, except for the paths of the runs.
    let mut again: Value = serde_json::from_str(&compared("two", "json")).unwrap();
    for comparison in [&mut json, &mut again] {
        for column in comparison["columns"].as_array_mut().unwrap() {
            column["source"] = Value::Null;
        }
    }
    assert_eq!(json, again);
    let text = compared("three", "text");
    assert!(text.contains("raft-kv: PC/EC, raft-kv:bug=follower-read: "), "{text}");
}

#[test]
fn check_accepts_the_weaker_models() {
    let bench = tempfile::tempdir().unwrap();
    torn(&bench.path().join("torn.jsonl"));
    effect_without_cause(&bench.path().join("effect.jsonl"));
    let check = |file: &str, model: &str, code: i32| {
        expect(&quorate(bench.path(), &["check", file, "--model", model]), code)
    };
    for (model, torn, effect) in [
        ("sequential", 1, 1),
        ("causal-memory", 0, 1),
        ("causal-convergence", 1, 1),
        ("causal", 0, 1),
        ("pram", 0, 0),
    ] {
        check("torn.jsonl", model, torn);
        check("effect.jsonl", model, effect);
    }
    assert!(check("effect.jsonl", "causal", 1).contains("not-causal"));
}

#[test]
fn invalid_arguments_are_explained() {
    let bench = tempfile::tempdir().unwrap();
    for args in [
        &["compare"][..],
        &["compare", "nowhere.jsonl"],
        &["compare", "--targets", "raft"],
        &["compare", "--targets", "raft-kv:bug"],
        &["compare", "--targets", "null", "--sim"],
    ] {
        expect(&quorate(bench.path(), args), 254);
    }
    let unequal = quorate(bench.path(), &["compare", "--targets", "noida,postgres"]);
    assert!(String::from_utf8_lossy(&unequal.stderr).contains("different default faults"));
}

/// Copies of a single server do not know each other, so they would violate every model.
#[test]
fn targets_do_not_get_a_size_that_they_are_not_made_for() {
    let bench = tempfile::tempdir().unwrap();
    expect(&quorate(bench.path(), &["new", "mine.toml", "--like", "redis"]), 0);
    for (line, why) in [
        ("run redis --nodes 3", "redis starts a single server"),
        ("run mine.toml --nodes 3", "mine.toml starts a single server"),
        ("compare --targets raft-kv,postgres -n 5", "postgres starts a single server"),
        ("compare --targets raft-kv,postgres", "raft-kv (5 nodes) and postgres (1 node) have"),
        ("compare --targets redis,eventual", "redis (1 node) and eventual (5 nodes) have"),
        ("compare --targets postgres-replica,postgres", "default sizes: run each alone"),
        ("compare --targets postgres,postgres-replica -w append", "different default sizes"),
        ("compare --targets raft-kv,etcd", "raft-kv (5 nodes) and etcd (3 nodes) have different"),
        ("compare --targets raft-kv,etcd", "default sizes: set --nodes, or run each alone"),
    ] {
        let args: Vec<&str> = line.split(' ').chain(["--nemesis", "none"]).collect();
        let output = quorate(bench.path(), &args);
        expect(&output, 254);
        assert!(String::from_utf8_lossy(&output.stderr).contains(why), "{line}");
    }
}

#[test]
fn a_target_without_nodes_may_follow_a_cluster() {
    let bench = tempfile::tempdir().unwrap();
    let args = ["compare", "--targets", "raft-kv,null", "--nemesis", "none", "-t", "200ms"];
    expect(&quorate(bench.path(), &args), 0);
}

#[test]
fn undecided_models_are_reported_and_implications_are_used() {
    let bench = tempfile::tempdir().unwrap();
    let one = |process| (process, "write", "x", json!(1));
    let read = (2, "read", "x", json!(1));
    write(&bench.path().join("fine.jsonl"), &[one(0), one(1), read.clone()]);
    let overwritten = [one(0), one(1), (0, "write", "x", json!(2)), read];
    write(&bench.path().join("late.jsonl"), &overwritten);
    fs::write(bench.path().join("empty.jsonl"), "").unwrap();
    let args = ["compare", "fine.jsonl", "late.jsonl", "empty.jsonl"];
    let text = expect(&quorate(bench.path(), &args), 0);
    let row = |name: &str| {
        let line = text.lines().find(|line| line.starts_with(name)).unwrap();
        line[20..].split("  ").map(str::trim).filter(|cell| !cell.is_empty()).collect::<Vec<_>>()
    };
    assert_eq!(row("linearizable "), ["yes", "no (1 key)", "unknown"]);
    assert_eq!(row("sequential "), ["yes", "yes", "unknown"]);
    assert_eq!(row("PRAM ")[1], "yes (by causal-memory)");
    for weaker in ["causal-memory ", "causal ", "session-guarantees ", "monotonic-reads "] {
        assert_eq!(row(weaker), ["yes", "yes (by sequential)", "unknown"], "{weaker}");
    }
    assert_eq!(row("strongest ")[2], "unknown");
    assert_eq!(row("versions behind "), ["1 (none)", "unknown", "·"]);
    assert_eq!(row("time behind "), ["none", "unknown (1 key)", "·"]);
    assert!(text.contains("the history has no operations"), "{text}");
}

#[test]
fn a_value_that_may_be_initial_is_not_blamed() {
    let bench = tempfile::tempdir().unwrap();
    let steps =
        [(2, "read", "y", 0), (0, "write", "x", 1), (0, "write", "x", 2), (1, "read", "x", 1)];
    let steps = steps.map(|(process, f, key, value)| (process, f, key, json!(value)));
    write(&bench.path().join("fine.jsonl"), &steps[..3]);
    assert!(!expect(&quorate(bench.path(), &["compare", "fine.jsonl"]), 0).contains("behind"));
    write(&bench.path().join("stale.jsonl"), &steps);
    let text = expect(&quorate(bench.path(), &["check", "stale.jsonl", "--format", "json"]), 1);
    let verdict: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(verdict["anomaly_types"], json!(["stale-read"]));
    assert!(text.contains("assumed --initial 0"), "{text}");
    expect(&quorate(bench.path(), &["check", "stale.jsonl", "--minimal", "small.jsonl"]), 1);
    assert!(expect(&quorate(bench.path(), &["check", "small.jsonl"]), 1).contains("returned 1"));
    // No single initial value explains the reads of both y and z.
    write(&bench.path().join("two.jsonl"), &[&steps[..], &[(2, "read", "z", json!(9))]].concat());
    let text = expect(&quorate(bench.path(), &["check", "two.jsonl", "--format", "json"]), 1);
    let verdict: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(verdict["anomaly_types"], json!(["stale-read"]));
    assert!(verdict["notes"][0].as_str().unwrap().contains("ignored the reads"), "{text}");
    assert!(expect(&quorate(bench.path(), &["compare", "two.jsonl"]), 0).contains("no (1 key)"));
    // A cas cannot be ignored, so its anomaly stays, but is not counted.
    let cas = [(2, "cas", "z", json!([9, 8])), (2, "cas", "w", json!([7, 6]))];
    write(&bench.path().join("cas.jsonl"), &[&steps[..], &cas].concat());
    let text = expect(&quorate(bench.path(), &["check", "cas.jsonl"]), 1);
    assert!(
        text.contains("This history shows stale reads.") && text.contains("may be due"),
        "{text}"
    );
    assert!(!expect(&quorate(bench.path(), &["compare", "stale.jsonl"]), 0).contains("behind"));
    // The real violation has the same type as the first reads.
    let reads = [(2, "read", "a", json!(9)), (1, "read", "x", json!(33))];
    write(&bench.path().join("same.jsonl"), &[&reads[..1], &steps[..2], &reads[1..]].concat());
    for args in
        [&["check", "same.jsonl", "--minimal", "small.jsonl"][..], &["check", "small.jsonl"]]
    {
        assert!(expect(&quorate(bench.path(), args), 1).contains("returned 33"));
    }
}

#[test]
fn check_accepts_session_guarantees() {
    let bench = tempfile::tempdir().unwrap();
    effect_without_cause(&bench.path().join("effect.jsonl"));
    let check = |models: &[&str], code: i32| {
        let models = models.iter().flat_map(|model| ["--model", model]);
        let args: Vec<&str> = ["check", "effect.jsonl"].into_iter().chain(models).collect();
        expect(&quorate(bench.path(), &args), code)
    };
    check(&["read-your-writes"], 0);
    check(&["monotonic-writes"], 0);
    assert!(check(&["writes-follow-reads"], 1).contains("writes-follow-reads"));
    check(&["session-guarantees"], 1);
    check(&["PRAM", "Monotonic-Reads"], 0);
    check(&["PRAM", "writes-follow-reads"], 1);
    check(&["causal", "monotonic-reads"], 1);
    let models = expect(&quorate(bench.path(), &["list", "models"]), 0);
    for name in ["session-guarantees", "read-your-writes", "writes-follow-reads"] {
        assert!(models.contains(&format!("  {name}  ")), "{models}");
    }
}

/// Two-phase commit waits for a crashed coordinator, but Paxos Commit does not. It needs more
/// messages instead.
#[test]
fn commit_protocols_differ_in_how_long_they_block() {
    let bench = tempfile::tempdir().unwrap();
    let args = ["compare", "--targets", "shards:commit=2pc,shards:commit=paxos", "--sim", "-q"];
    let more = ["--nemesis", "power", "--nemesis-aim", "leader", "--seed", "5", "--format", "json"];
    let text = expect(&quorate(bench.path(), &[&args[..], &more[..]].concat()), 0);
    let json: Value = serde_json::from_str(&text).unwrap();
    let figure = |column: usize, name: &str| json["columns"][column]["service"][name].as_f64();
    let [two_phase, paxos] =
        [0, 1].map(|column| figure(column, "longest_in_doubt_lock_ms").unwrap());
    assert!(two_phase > 2.0 * paxos && paxos > 0.0, "{two_phase} and {paxos} ms");
    let [two_phase, paxos] = [0, 1].map(|at| figure(at, "messages_per_operation").unwrap());
    assert!(paxos > 2.0 * two_phase, "{two_phase} and {paxos} messages");
}

#[test]
fn a_run_that_ends_early_does_not_shorten_the_load_of_the_next_target() {
    let bench = tempfile::tempdir().unwrap();
    let args = "compare --targets raft-kv:bug=follower-read,raft-kv:bug=lose-snapshot-tail --sim \
                --fail-fast -t 12 -r 300 -n 3 --nemesis power --seed 1 -q";
    let text = expect(&quorate(bench.path(), &args.split(' ').collect::<Vec<_>>()), 0);
    let row = text.lines().find(|line| line.starts_with("linearizable")).unwrap();
    assert_eq!(row.matches(" no (").count(), 2, "{text}");
}

/// Compares simulated targets, and returns the text.
fn simulate(args: &str) -> String {
    let bench = tempfile::tempdir().unwrap();
    let args = format!("compare --sim -q --targets {args}");
    expect(&quorate(bench.path(), &args.split(' ').collect::<Vec<_>>()), 0)
}

#[test]
fn runs_that_tested_little_have_a_warning() {
    for (args, why) in [
        ("raft-kv -w append -r 1 -t 2s --seed 1", "the run tested little"),
        ("raft-kv -w bank -t 1s --seed 1 --workload-opt total=0", "no `transfer`"),
    ] {
        let text = simulate(args);
        assert!(text.lines().any(|it| it.contains("warning") && it.contains(why)), "{text}");
    }
}

#[test]
fn the_folder_of_an_undecided_run_has_a_warning() {
    let bench = tempfile::tempdir().unwrap();
    let args = "sim raft-kv -w bank -t 1s --seed 1 --workload-opt total=0 --results runs";
    expect(&quorate(bench.path(), &args.split(' ').collect::<Vec<_>>()), 2);
    let compared = quorate(bench.path(), &["compare", "runs/latest"]);
    let notes = String::from_utf8_lossy(&compared.stderr);
    assert!(notes.contains("warning: the verdict of runs/latest"), "{notes}");
}

#[test]
fn a_target_that_aborts_the_recorded_opening_of_a_bank_is_still_tested() {
    let text = simulate("raft-kv,shards -w bank -r 100 -t 3 --seed 2 --nemesis none");
    assert!(!text.contains("warning"), "{text}");
}

#[test]
fn a_target_that_never_opens_its_bank_does_not_decide_the_load_of_the_next() {
    let text = simulate("shards,raft-kv -w bank -r 2000 -t 100ms --seed 2 --nemesis none");
    let (first, second) = text.split_once("\nraft-kv\n").unwrap();
    assert!(first.contains("no read returned any balances"), "{text}");
    assert!(!second.contains("warning"), "{text}");
}

#[test]
fn answers_that_were_not_checked_do_not_count_as_consistent() {
    let text = simulate(
        "raft-kv:isolation=read-committed -w bank -r 200 -t 3 --seed 1 --nemesis partition \
         --nemesis-interval 500ms",
    );
    assert!(text.contains("P?/E?"), "{text}");
}

#[test]
fn clients_that_wait_at_the_first_target_hide_no_stale_reads_of_the_next() {
    let text = simulate(
        "raft-kv,raft-kv:bug=stale-read -n 3 -r 150 -t 8 --seed 1 --nemesis partition \
         --nemesis-aim leader --nemesis-interval 2s",
    );
    assert!(text.contains("raft-kv: PC/EC, raft-kv:bug=stale-read: PA/"), "{text}");
}

#[test]
fn a_slow_first_target_hides_no_anomalies_of_the_next() {
    let text = simulate(
        "shards:commit=spanner,uncertainty-ms=200,raft-kv:isolation=snapshot -n 3 -w append \
         --nemesis none -t 2 --seed 3",
    );
    assert!(text.contains("G2-item"), "{text}");
}

/// Compares simulated targets in short runs without faults, which must show no anomalies.
fn expect_no_anomalies(args: &str) {
    let bench = tempfile::tempdir().unwrap();
    let args = format!("compare --sim -q -t 200ms --nemesis none --seed 1 --format json {args}");
    let text = expect(&quorate(bench.path(), &args.split(' ').collect::<Vec<_>>()), 0);
    let json: Value = serde_json::from_str(&text).unwrap();
    for column in json["columns"].as_array().unwrap() {
        assert_eq!(column["service"]["anomalies"], json!({}));
    }
}

#[test]
fn a_slower_target_gets_no_transfers_before_its_accounts_are_open() {
    expect_no_anomalies(
        "--targets raft-kv,shards -w bank -r 2000 --workload-opt negative-balances=yes",
    );
}

#[test]
fn transactions_of_logs_have_no_isolation_level() {
    expect_no_anomalies("--targets stream --workload-opt txn=1");
}

#[test]
fn compare_has_the_same_doubts_as_check() {
    let bench = tempfile::tempdir().unwrap();
    // Each client reads the other's write, and begins to read exactly when both writes end.
    for earlier in [None, Some((2, "read", 7, 0))] {
        let mut text = String::new();
        let ops =
            [(0, "write", 1, 10), (0, "read", 2, 20), (1, "write", 2, 10), (1, "read", 1, 20)];
        for (process, f, value, time) in ops.into_iter().chain(earlier) {
            for (kind, time) in [("invoke", time), ("ok", time + 10)] {
                let value = (f == "write" || kind == "ok").then_some(value);
                let event =
                    json!({"time": time, "process": process, "type": kind, "f": f, "value": value});
                writeln!(text, "{event}").unwrap();
            }
        }
        fs::write(bench.path().join("ties.jsonl"), text).unwrap();
        expect(&quorate(bench.path(), &["check", "ties.jsonl", "--model", "sequential"]), 1);
        for (command, code) in [("check", 2), ("compare", 0)] {
            let text = expect(&quorate(bench.path(), &[command, "ties.jsonl"]), code);
            assert!(
                text.split_whitespace().collect::<Vec<_>>().join(" ").contains("finer clock"),
                "{text}"
            );
        }
    }
}

#[test]
fn a_guess_that_may_not_fit_is_explained() {
    let bench = tempfile::tempdir().unwrap();
    let four = |f: &'static str| (1..=4).map(move |item| (f, json!(item)));
    let heap: Vec<_> = four("insert").chain(four("poll")).collect();
    let filled = [&[("poll", json!(7))][..], &heap[..]].concat();
    let permits = [("acquire", json!(1)), ("acquire", json!(1))];
    let siblings =
        [("write", json!(1)), ("read", json!([1])), ("write", json!(2)), ("read", json!([2]))];
    for (ops, reason) in [
        (&heap[..], "least item"),
        (&filled[..], "least item"),
        (&permits[..], "before any release"),
        (&siblings[..], "No consistency model"),
    ] {
        let steps: Vec<_> = ops.iter().map(|(f, value)| (0, *f, "x", value.clone())).collect();
        write(&bench.path().join("h.jsonl"), &steps);
        expect(&quorate(bench.path(), &["check", "h.jsonl"]), 2);
        let text = expect(&quorate(bench.path(), &["compare", "h.jsonl"]), 0);
        assert!(text.contains("is undecided") && text.contains(reason), "{text}");
    }
}

#[test]
fn a_violation_remains_beside_first_reads_ties_and_missing_writes() {
    let bench = tempfile::tempdir().unwrap();
    let path = bench.path().join("h.jsonl");
    let run = |args: &[&str], code| expect(&quorate(bench.path(), args), code);
    let save = |first: &[(&str, &str, i32)], field: &str| {
        let stale = [("write", "b", 1), ("write", "b", 2), ("read", "b", 1)];
        let steps: Vec<_> =
            first.iter().chain(&stale).map(|it| (0, it.0, it.1, json!(it.2))).collect();
        write(&path, &steps);
        let line = |(line, at): (&str, u32)| {
            let mut event: Value = serde_json::from_str(line).unwrap();
            (event["time"], event[field]) = (json!(0), json!(at));
            event.to_string() + "\n"
        };
        let text: String =
            fs::read_to_string(&path).unwrap().lines().zip(100..).map(line).collect();
        fs::write(&path, text).unwrap();
    };
    save(&[("read", "a", 0)], "arbitrary-ties");
    run(&["check", "h.jsonl", "-m", "sequential", "-m", "linearizable"], 1);
    let text = run(&["compare", "h.jsonl"], 0);
    assert!(text.contains("is not causal") && !text.contains("never written"), "{text}");
    let excerpt = [("read", "c", 7), ("write", "a", 5), ("read", "a", 9)];
    for first in [&excerpt[1..], &excerpt[..]] {
        save(first, "index");
        assert!(!run(&["check", "h.jsonl", "--minimal", "small.jsonl"], 1).contains("never"));
        assert!(run(&["check", "small.jsonl"], 1).contains("stale-read"));
    }
}

#[test]
fn a_minimal_history_does_not_depend_on_a_tie() {
    let bench = tempfile::tempdir().unwrap();
    let mut text = String::new();
    let ops = [(0, "w", "a", 0), (1, "r", "a", 1), (0, "w", "b", 3), (1, "r", "b", 10)];
    for (process, f, key, begin) in ops {
        for (kind, time) in [("invoke", begin), ("ok", begin + 1)] {
            let event = json!({
                "time": time, "process": process, "type": kind, "f": "txn",
                "value": [[f, key, (f == "w").then_some(1)]], "arbitrary-ties": true,
            });
            writeln!(text, "{event}").unwrap();
        }
    }
    fs::write(bench.path().join("h.jsonl"), text).unwrap();
    expect(&quorate(bench.path(), &["check", "h.jsonl", "--minimal", "small.jsonl"]), 1);
    expect(&quorate(bench.path(), &["check", "small.jsonl"]), 1);
}

#[test]
fn a_minimal_history_that_looks_like_another_object_names_its_model() {
    let bench = tempfile::tempdir().unwrap();
    let steps = [("read", 0), ("read", 4), ("write", 5)];
    write(&bench.path().join("h.jsonl"), &steps.map(|(f, value)| (0, f, "x", json!(value))));
    let output = quorate(bench.path(), &["check", "h.jsonl", "--minimal", "small.jsonl"]);
    assert!(String::from_utf8_lossy(&output.stderr).contains("fails with --model register"));
    expect(&quorate(bench.path(), &["check", "small.jsonl", "--model", "register"]), 1);
}

#[test]
fn a_minimal_history_does_not_blame_reads_whose_writes_it_removed() {
    let bench = tempfile::tempdir().unwrap();
    let (r, w) = ("read", "write");
    let steps = [(r, "x", 90), (r, "y", 91), (w, "x", 1), (w, "y", 2), (r, "y", 2), (r, "x", 90)];
    write(&bench.path().join("h.jsonl"), &steps.map(|(f, key, value)| (0, f, key, json!(value))));
    let small = expect(&quorate(bench.path(), &["check", "h.jsonl", "--minimal", "-"]), 1);
    assert!(small.contains(r#""key":"x""#), "{small}");
    let mut chain = vec![(1, r, "y", json!(-1)), (1, r, "x", json!(0))];
    chain.extend((0..300).map(|old| (0, "cas", "x", json!([old, old + 1]))));
    chain.push((1, r, "x", json!(0)));
    write(&bench.path().join("h.jsonl"), &chain);
    let small = expect(&quorate(bench.path(), &["check", "h.jsonl", "--minimal", "-"]), 1);
    assert!(small.lines().count() <= 6, "{small}");
}

#[test]
fn a_minimal_history_keeps_the_guilty_operations_without_initial_values() {
    let bench = tempfile::tempdir().unwrap();
    let set = "read x [7]; add x 1; read x [7,1]; add x 2; read x [7,1,2]; add x 3; \
               read x [7,1,2]; add x 4; read x [7,1,2,3,4]; add x 5; read x [7,1,2,3,4,5]";
    for (ops, guilty) in [
        (set, r#""value":3"#),
        ("read x 90; read y 91; write x 1; cas y [91,2]; read y 2; read x 90", "write"),
    ] {
        let step = |op: &'static str| {
            let words: Vec<&str> = op.split(' ').collect();
            (0, words[0], words[1], serde_json::from_str::<Value>(words[2]).unwrap())
        };
        write(&bench.path().join("h.jsonl"), &ops.split("; ").map(step).collect::<Vec<_>>());
        let small = expect(&quorate(bench.path(), &["check", "h.jsonl", "--minimal", "-"]), 1);
        assert!(small.contains(guilty) && small.lines().count() <= 6, "{small}");
    }
}

#[test]
fn a_run_with_gaps_is_an_excerpt() {
    let bench = tempfile::tempdir().unwrap();
    for (first, is_excerpt) in [(1, false), (40, true)] {
        let events = [
            json!({"index": 0, "process": "nemesis", "type": "info", "f": "main-phase"}),
            json!({"index": first, "process": 0, "type": "invoke", "f": "read"}),
            json!({"index": first + 1, "process": 0, "type": "ok", "f": "read", "value": 7}),
        ];
        let text = events.map(|event| event.to_string()).join("\n");
        fs::write(bench.path().join("h.jsonl"), text).unwrap();
        let text = expect(&quorate(bench.path(), &["compare", "h.jsonl"]), 0);
        assert_eq!(text.contains("is undecided"), is_excerpt, "{text}");
    }
}

#[test]
fn a_run_that_was_sorted_or_lacks_invocations_has_other_readings() {
    let bench = tempfile::tempdir().unwrap();
    let client = |process: u32, written: u32, read: u32| {
        [
            (1, process, "invoke", "write", json!(written)),
            (2, process, "ok", "write", json!(written)),
            (2, process, "invoke", "read", Value::Null),
            (3, process, "ok", "read", json!(read)),
        ]
    };
    let sorted = [client(0, 1, 2), client(1, 2, 1)].concat();
    let sums = vec![
        (1, 0, "ok", "inc", json!(1)),
        (2, 0, "ok", "inc", json!(2)),
        (3, 0, "ok", "read", json!(2)),
    ];
    for (events, reason) in [(sorted, "have the same time"), (sums, "lacks its invocation")] {
        let begin = json!({"time": 0, "process": "nemesis", "type": "info", "f": "main-phase"});
        let mut text = begin.to_string();
        for (at, process, kind, f, value) in events {
            let it = json!({"time": at, "process": process, "type": kind, "f": f, "value": value});
            write!(text, "\n{it}").unwrap();
        }
        fs::write(bench.path().join("h.jsonl"), text).unwrap();
        let text = expect(&quorate(bench.path(), &["compare", "h.jsonl"]), 0);
        assert!(text.contains(reason), "{text}");
    }
}

#[test]
fn the_gaps_of_a_run_may_contain_its_last_reads() {
    let bench = tempfile::tempdir().unwrap();
    for (last, code) in [(5, 1), (40, 2)] {
        let events = [
            json!({"index": 0, "process": 0, "type": "invoke", "f": "add", "value": 1}),
            json!({"index": 1, "process": 0, "type": "ok", "f": "add", "value": 1}),
            json!({"index": 2, "process": "nemesis", "type": "info", "f": "final-phase"}),
            json!({"index": 3, "process": 0, "type": "invoke", "f": "read"}),
            json!({"index": 4, "process": 0, "type": "ok", "f": "read", "value": []}),
            json!({"index": last, "process": "nemesis", "type": "info", "f": "run-ended"}),
        ];
        let text = events.map(|event| event.to_string()).join("\n");
        fs::write(bench.path().join("h.jsonl"), text).unwrap();
        expect(&quorate(bench.path(), &["check", "h.jsonl", "-w", "g-set"]), code);
    }
}

#[test]
fn the_smallest_history_has_the_same_finding() {
    let folder = tempfile::tempdir().unwrap();
    let op = |f, value| (0, f, "x", value);
    let step = |f: &str, value: Value| op("txn", json!([[f, "x", value]]));
    let read = |value| op("read", value);
    let rows = [1, 2, 3].map(|row| op("write", json!(row)));
    let transfer = op("transfer", json!({"from": 0, "to": 1, "amount": 1}));
    let balances = [51, 51, 50].map(|last| read(json!({"0": 49, "1": last})));
    for (steps, finding) in [
        (vec![step("append", json!(1)), step("r", json!([1])), step("r", json!([1, 9]))], "read 9"),
        (vec![op("add", json!(1)), read(json!([1])), read(json!([1, 9]))], "contains 9"),
        ([&rows[..], &[read(json!([1, 3])), read(json!([1, 2, 3]))]].concat(), "not row 2"),
        ([&[transfer][..], &balances].concat(), "add up to 99"),
    ] {
        write(&folder.path().join("h.jsonl"), &steps);
        let args = ["check", "h.jsonl", "--initial", "null", "--minimal", "small.jsonl"];
        expect(&quorate(folder.path(), &args), 1);
        let printed = expect(&quorate(folder.path(), &["check", "small.jsonl"]), 1);
        assert!(printed.contains(finding), "{printed}");
    }
}

#[test]
fn the_smallest_history_keeps_all_writes_of_a_value_that_it_reads() {
    let folder = tempfile::tempdir().unwrap();
    let steps = [
        (0, "append", "y", json!(1)),
        (0, "append", "y", json!(2)),
        (0, "read", "y", json!([1])),
        (1, "append", "x", json!(1)),
        (2, "append", "x", json!(1)),
        (3, "read", "x", json!([1, 1])),
        (0, "read", "y", json!([1, 2, 2])),
    ];
    write(&folder.path().join("h.jsonl"), &steps);
    let args = ["check", "h.jsonl", "--model", "causal", "--minimal", "small.jsonl"];
    expect(&quorate(folder.path(), &args), 1);
    assert!(fs::read_to_string(folder.path().join("small.jsonl")).unwrap().contains("[1,2,2]"));
    let (w, r) = (|key: u32, it: u32| json!(["w", key, it]), json!(["r", 2, null]));
    let (seen, again) = (json!([r, ["r", 3, 1]]), json!([["r", 1, 1]]));
    let write_of = |process, key, value| (process, "txn", "k", json!([w(key, value)]));
    let steps = [
        write_of(3, 3, 1),
        write_of(1, 1, 1),
        write_of(2, 2, 1),
        write_of(4, 4, 1),
        (2, "txn", "k", seen),
        write_of(4, 4, 2),
        write_of(4, 4, 3),
        write_of(0, 1, 1),
        write_of(0, 1, 2),
        (0, "txn", "k", again),
    ];
    write(&folder.path().join("h.jsonl"), &steps);
    expect(&quorate(folder.path(), &args), 1);
    assert!(fs::read_to_string(folder.path().join("small.jsonl")).unwrap().contains("2,null]"));
}

#[test]
fn an_undecided_model_is_not_explained_by_the_violation_of_another() {
    let folder = tempfile::tempdir().unwrap();
    let writes = (0, "txn", "k", json!([["w", "x", 1], ["w", "y", 1]]));
    let reads = (1, "txn", "k", json!([["r", "x", 1], ["r", "y", null]]));
    write(&folder.path().join("h.jsonl"), &[writes, reads]);
    let printed = expect(&quorate(folder.path(), &["compare", "h.jsonl"]), 0);
    assert!(printed.contains("no anomaly rules out monotonic-snapshot-read"), "{printed}");
}

#[test]
fn rows_are_compared_as_they_are_checked() {
    let folder = tempfile::tempdir().unwrap();
    let skew = |a: &str, b: &str| json!([["delete", "x"], ["r", a, null], ["insert", b, 1]]);
    let phantom = |key: &str| json!([["rp", true, {}], ["insert", key, 1]]);
    let cases = [
        (skew("y", "z"), skew("z", "y"), "snapshot-isolation", json!("unknown")),
        (skew("y", "z"), skew("z", "y"), "repeatable-read", json!(false)),
        (phantom("x"), phantom("y"), "repeatable-read", json!(true)),
    ];
    for (a, b, model, valid) in cases {
        let events = format!("0 0 invoke txn {a};1 0 ok txn {a};2 1 invoke txn {b};3 1 ok txn {b}");
        write_events(&folder.path().join("h.edn"), &events.replace("null", "nil"));
        let output = quorate(folder.path(), &["compare", "h.edn", "--format", "json"]);
        let json: Value = serde_json::from_str(&expect(&output, 0)).unwrap();
        let row = json["models"].as_array().unwrap().iter().find(|row| row["model"] == model);
        let cell = &row.unwrap()["columns"]["h.edn"];
        assert!(cell["valid"] == valid && cell["implied_by"].is_null(), "{model}: {cell}");
    }
}

/// Writes successive events `index process type f value`, with the index as their time.
fn write_events(path: &Path, events: &str) {
    let line = |event: &str| {
        let words: Vec<&str> = event.split_whitespace().collect();
        let [index, process, kind, f, value] = words[..] else { panic!("{event}") };
        let place = format!(":index {index} :time {index} :process {process}");
        format!("{{{place} :type :{kind} :f :{f} :value {value}}}\n")
    };
    fs::write(path, events.split(';').map(line).collect::<String>()).unwrap();
}

#[test]
fn other_operations_do_not_change_what_first_reads_prove() {
    let folder = tempfile::tempdir().unwrap();
    let (read, failed) = ("0 0 invoke read nil; 1 0 ok read 1", "0 0 invoke x nil; 1 0 fail x nil");
    let stale = "2 0 invoke txn [[:w,1,1]]; 3 0 ok txn [[:w,1,1]]; \
                 4 0 invoke txn [[:r,1,nil]]; 5 0 ok txn [[:r,1,nil]]";
    let keyed = "0 0 invoke read nil,:key,1; 1 0 ok read 7,:key,1";
    for (other, rest, model, code) in [
        (read, "2 0 invoke txn [[:r,1,nil]]; 3 0 ok txn [[:r,1,[7]]]", "serializable", 2),
        (failed, "2 0 invoke txn [[:r,1,nil]]; 3 0 ok txn [[:r,1,7]]", "serializable", 2),
        (failed, "2 0 invoke read nil; 3 0 ok read 7; 4 0 invoke add 1", "counter", 2),
        (read, stale, "strict-serializable", 1),
        (keyed, "2 0 invoke txn [[:w,1,1]]; 3 0 ok txn [[:w,1,1]]", "register", 2),
        (keyed, "2 0 invoke ping nil; 3 0 ok ping nil", "register", 2),
    ] {
        write_events(&folder.path().join("h.edn"), &format!("{other}; {rest}"));
        expect(&quorate(folder.path(), &["check", "h.edn", "--model", model]), code);
        expect(&quorate(folder.path(), &["compare", "h.edn"]), 0);
    }
}

#[test]
fn steps_may_be_missing_from_invocations() {
    let folder = tempfile::tempdir().unwrap();
    for (first, input, ends, options, code) in [
        (0, "[]", "ok [[:append,1,1]]; ok [[:r,1,[1]]]", "", 0),
        (0, "nil", "ok [[:append,1,1]]; ok [[:r,1,[]]]", "", 1),
        (0, "[]", "ok [[:append,1,1]]", "--model causal --linearizable-keys", 0),
        (0, "nil", "info [[:append,1,1]]; ok [[:r,1,[1]]]", "", 0),
        (0, "nil", "fail [[:w,1,1]]; ok [[:r,1,1]]", "", 1),
        (9, "[]", "ok [[:append,1,1]]; ok [[:r,1,[1,1]]]", "--model serializable", 2),
        (9, "[]", "ok [[:w,1,1]]; ok [[:w,1,1]]; ok [[:w,1,2]]; ok [[:r,1,1]]", "", 2),
        (0, "[]", "ok [[:append,1,1]]; fail []; ok [[:r,1,[1,2]]]", "--model read-uncommitted", 2),
        (0, "[]", "ok [[:append,1,1]]; fail []; ok [[:r,1,[1,2]]]", "--anomaly G1a", 2),
        (0, "[]", "ok [[:append,1,1]]; ok nil; ok [[:r,1,[1,2]]]", "", 2),
        (0, "[]", "ok [[:append,1,1]]; ok []; ok [[:r,1,[1,2]]]", "", 1),
        (0, "[]", "ok [[:insert,1,1]]; info []; ok [[:r,1,nil]]", "--model strict-serializable", 2),
        (0, "[]", "ok [[:insert,1,1]]; fail []; ok [[:r,1,nil]]", "--model strict-serializable", 1),
    ] {
        let txn = |(end, at): (&str, u32)| {
            let end = end.replace(' ', " txn ");
            format!("{} {at} invoke txn {input}; {} {at} {end}", 2 * at, 2 * at + 1)
        };
        let events: Vec<String> = ends.split("; ").zip(first..).map(txn).collect();
        write_events(&folder.path().join("h.edn"), &events.join(";"));
        let command = format!("check h.edn {options}");
        expect(&quorate(folder.path(), &command.split_whitespace().collect::<Vec<_>>()), code);
    }
}

#[test]
fn completions_alone_are_an_excerpt_if_invocations_cannot_fill_their_gaps() {
    let folder = tempfile::tempdir().unwrap();
    for ([a, b, c], code) in [([1, 2, 4], 2), ([0, 1, 3], 2), ([1, 2, 3], 1), ([1, 3, 5], 1)] {
        let events = format!("{a} 0 ok write 1; {b} 0 ok write 2; {c} 0 ok read 3");
        write_events(&folder.path().join("h.edn"), &events);
        expect(&quorate(folder.path(), &["check", "h.edn"]), code);
    }
}

#[test]
fn a_comparison_does_not_blame_a_read_of_initial_items() {
    let folder = tempfile::tempdir().unwrap();
    let steps = [("read", json!([5])), ("add", json!(1)), ("read", json!([5]))];
    write(&folder.path().join("h.jsonl"), &steps.map(|(f, value)| (0, f, "x", value)));
    let printed = expect(&quorate(folder.path(), &["compare", "h.jsonl"]), 0);
    assert!(printed.contains("remains: lost") && !printed.contains("never"), "{printed}");
}

#[test]
fn the_smallest_history_fails_beyond_doubt() {
    let folder = tempfile::tempdir().unwrap();
    let lists = "9 1 invoke txn [[:r,1,nil],[:append,1,14]]; \
                 12 2 invoke txn [[:r,1,nil],[:append,1,15]]; \
                 13 1 ok txn [[:r,1,[5,11]],[:append,1,14]]; \
                 18 2 ok txn [[:r,1,[5]],[:append,1,15]]; \
                 22 0 invoke txn [[:r,1,nil]]; 24 0 ok txn [[:r,1,[5,11,14,15,16]]]; \
                 31 0 invoke txn [[:append,1,22],[:r,1,nil]]; \
                 32 0 ok txn [[:append,1,22],[:r,1,[5,22]]]";
    let queue = "0 1 ok dequeue nil; 1 1 ok enqueue 12; 2 0 ok enqueue 11; 3 2 ok dequeue 11; \
                 4 1 ok dequeue nil";
    let stale = "0 0 invoke write 1; 1 0 ok write 1; 2 0 invoke read nil; 3 0 ok read nil";
    let twice = "0 0 ok dequeue 5,:key,1; 1 0 ok enqueue 14,:key,2; 2 0 ok dequeue 14,:key,2; \
                 3 0 ok dequeue 14,:key,2";
    let garbage = "0 0 invoke txn [[:append,1,1]]; 1 0 ok txn [[:append,1,1]]; \
                   2 0 invoke txn [[:r,1,nil]]; 3 0 ok txn [[:r,1,[7,1,9]]]";
    for (events, said, finding) in [
        (lists, "shrunk to", "incompatible-order"),
        (queue, "fails", "INVALID"),
        (twice, "shrunk to", "shows duplicated"),
        (garbage, "fails", "A transaction read 9"),
        (stale, "nothing could be removed from 4 events", "stale-read"),
    ] {
        write_events(&folder.path().join("h.edn"), events);
        let output = quorate(folder.path(), &["check", "h.edn", "--minimal", "small.jsonl"]);
        assert!(String::from_utf8_lossy(&output.stderr).contains(said), "{output:?}");
        let printed = expect(&quorate(folder.path(), &["check", "small.jsonl"]), 1);
        assert!(printed.contains(finding), "{printed}");
    }
}

#[test]
fn lists_that_are_not_linearizable_may_be_causal() {
    let bench = tempfile::tempdir().unwrap();
    for (reader, strongest) in [(1, "causal"), (0, "none")] {
        let steps = [(0, "append", "x", json!(1)), (reader, "read", "x", json!([]))];
        write(&bench.path().join("h.jsonl"), &steps);
        let text = expect(&quorate(bench.path(), &["compare", "h.jsonl"]), 0);
        let row = text.lines().find_map(|line| line.strip_prefix("strongest"));
        assert_eq!(row.map(str::trim), Some(strongest), "{text}");
    }
    let excerpt = "10 0 invoke append 3; 11 0 ok append 3; 12 1 invoke read nil; 13 1 ok read []; \
                   14 0 invoke read nil; 15 0 ok read [2,3]";
    write_events(&bench.path().join("h.edn"), excerpt);
    let text = expect(&quorate(bench.path(), &["compare", "h.edn"]), 0);
    assert!(text.contains("is not linearizable") && text.contains("is an excerpt"), "{text}");
}

#[test]
fn a_number_that_is_read_as_text_gets_a_note() {
    let bench = tempfile::tempdir().unwrap();
    let steps = [(0, "write", "x", json!(1)), (0, "read", "x", json!("1"))];
    write(&bench.path().join("text.jsonl"), &steps);
    let text = expect(&quorate(bench.path(), &["compare", "text.jsonl", "--format", "json"]), 0);
    assert!(text.contains("Note that the number 1 was written"), "{text}");
}

#[test]
fn keys_that_were_not_counted_get_no_count() {
    let bench = tempfile::tempdir().unwrap();
    let steps = [(0, "write", 1), (0, "write", 2), (1, "read", 2), (1, "read", 1)];
    let steps = ["a", "b"].map(|key| steps.map(|(client, f, it)| (client, f, key, json!(it))));
    write(&bench.path().join("two.jsonl"), &steps.concat());
    let text = expect(&quorate(bench.path(), &["compare", "two.jsonl"]), 0);
    assert!(text.contains("session-guarantees   no\n"), "{text}");
}

#[test]
fn a_long_proof_by_cases_shows_the_read_that_it_blames() {
    let bench = tempfile::tempdir().unwrap();
    let write_x = |value| (0, "write", "x", value);
    let mut steps: Vec<_> = (0..100).flat_map(|n| [json!(-1), json!(n)]).map(write_x).collect();
    steps.push((0, "read", "x", json!(-1)));
    write(&bench.path().join("h.jsonl"), &steps);
    let text = expect(&quorate(bench.path(), &["check", "h.jsonl", "--model", "causal"]), 1);
    let is_read =
        |line: &str| line.contains("401") && line.contains(" ok ") && line.contains("read");
    assert!(text.lines().any(is_read) && text.contains("more; see `--format json`"), "{text}");
}

#[test]
fn a_run_with_recorded_operations_is_repeated_by_its_command() {
    let bench = tempfile::tempdir().unwrap();
    let run = |line: &str| quorate(bench.path(), &line.split(' ').collect::<Vec<_>>());
    let targets = "paxos-kv,raft-kv:bug=follower-read";
    let options = "--sim -q -t 1s -r 50 --nemesis none --seed 15";
    expect(&run(&format!("compare --targets {targets} {options}")), 0);
    let read = |name: &str| std::fs::read_to_string(bench.path().join("results/latest").join(name));
    let plan: serde_json::Value = serde_json::from_str(&read("plan.json").unwrap()).unwrap();
    assert!(plan["script"].is_object());
    let history = read("history.jsonl").unwrap();
    expect(&run(plan["command"].as_str().unwrap().strip_prefix("quorate ").unwrap()), 1);
    assert_eq!(history, read("history.jsonl").unwrap());
}

#[test]
fn a_history_that_fits_a_list_is_not_blamed_as_a_register() {
    let bench = tempfile::tempdir().unwrap();
    let steps = [("write", json!([])), ("read", json!([])), ("read", json!(null))];
    write(&bench.path().join("h.jsonl"), &steps.map(|(f, value)| (0, f, "x", value)));
    let text = String::from_utf8(quorate(bench.path(), &["compare", "h.jsonl"]).stdout).unwrap();
    let cell = text.lines().find_map(|line| line.strip_prefix("linearizable"));
    assert_eq!(cell.map(str::trim), Some("unknown"), "{text}");
}

/// While `raft-kv` does not answer, its clients send nothing, nor do those that repeat them.
#[test]
fn a_target_is_not_unavailable_while_nobody_asks_it() {
    let args = "compare --targets raft-kv,eventual:read-quorum=1,write-quorum=1 -w register --sim \
        -q -n 3 -c 3 -r 60 -t 5s --nemesis partition --nemesis-interval 2s --seed 3 --format json";
    let ran = quorate(tempfile::tempdir().unwrap().path(), &args.split(' ').collect::<Vec<_>>());
    let json: Value = serde_json::from_slice(&ran.stdout).unwrap();
    let is_available = |column: usize| {
        let outages = json["columns"][column]["service"]["outages"].as_array().unwrap();
        outages.iter().all(|outage| outage["windows_ms"] == json!([]))
    };
    assert_eq!([0, 1].map(is_available), [false, true]);
}
