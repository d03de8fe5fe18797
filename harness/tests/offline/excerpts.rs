//! Cuts correct runs as people do with `tail` and `grep`. No such excerpt may be invalid.

use crate::binary::{expect, quorate};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;

/// The number of excerpts of each run.
const EXCERPTS: usize = 40;

/// Returns a part of the events: a range, or a selection by one field, or some of the operations.
fn cut(events: &[Value], rng: &mut ChaCha8Rng) -> Vec<Value> {
    // Without event 0 alone, a history would count as numbered from 1.
    let at = rng.random_range(2..events.len());
    let (field, is_kept) = (["process", "node", "key", "f"][at % 4], rng.random_bool(0.5));
    let mut kept = events.to_vec();
    match rng.random_range(0..5) {
        0 => kept = events[at..].to_vec(),
        1 => kept = events[at..rng.random_range(at..=events.len())].to_vec(),
        2 => kept.retain(|event| (event[field] == events[at][field]) == is_kept),
        3 => kept.retain(|event| event["type"] == "ok"),
        _ => {
            let mut is_open_kept = BTreeMap::new();
            kept.retain(|event| {
                let keeps = is_open_kept.entry(event["process"].to_string()).or_insert(true);
                if event["type"] == "invoke" {
                    *keeps = rng.random_bool(0.8);
                }
                *keeps
            });
        }
    }
    kept
}

#[test]
#[ignore = "takes minutes: run it with --ignored, as .ci/run does"]
fn no_excerpt_of_a_correct_run_is_invalid() {
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    for run in [
        "raft-kv -w register",
        "raft-kv -w append",
        "raft-kv -w wr",
        "raft-kv -w bank",
        "raft-kv -w closed-predicate",
        "raft-kv -w monotonic",
        "stream -w log",
        "stream -w log --workload-opt subscribe=1",
        "chunks -w list",
        "queue -w queue",
        "events -w feed",
        "events -w once",
        "eventual -w set --workload-opt type=or-set",
        "eventual -w pn-counter",
        "eventual -w session",
        "saga-orders -w orders",
    ] {
        let folder = tempfile::tempdir().unwrap();
        let sim = format!("sim {run} -q --seed 3 -t 4s -r 40 --nemesis-interval 700ms");
        let sim: Vec<_> = sim.split(' ').collect();
        expect(&quorate(folder.path(), &sim), 0);
        let text = fs::read_to_string(folder.path().join("results/latest/history.jsonl")).unwrap();
        let events: Vec<Value> = text.lines().map(|line| line.parse().unwrap()).collect();
        let mut checked = 0;
        for _ in 0..EXCERPTS {
            let lines: Vec<_> = cut(&events, &mut rng).iter().map(Value::to_string).collect();
            let text = lines.join("\n");
            fs::write(folder.path().join("part.jsonl"), &text).unwrap();
            let output = quorate(folder.path(), &["check", "part.jsonl", "-w", sim[3]]);
            let said = String::from_utf8_lossy(&output.stdout);
            // A file is refused if it lacks an invocation whose argument cannot be derived.
            std::assert_matches!(output.status.code(), Some(0 | 2 | 254), "{run}\n{said}\n{text}");
            checked += usize::from(output.status.code() != Some(254));
        }
        assert!(checked > EXCERPTS / 2, "{run}: only {checked} excerpts were checked");
    }
}

#[test]
fn a_key_is_not_complete_without_the_writes_of_several_keys() {
    let folder = tempfile::tempdir().unwrap();
    for (other, found, code) in [
        (("write", r#"["a","b"]"#, "[3,4]"), "4", 2),
        (("write", r#""a""#, "[3,4]"), "4", 1),
        (("delete", r#"["a","b"]"#, "null"), "null", 2),
        (("flushall", "null", "null"), "null", 2),
    ] {
        let ops = [("write", r#""b""#, "2"), other, ("read", r#""b""#, found)];
        fs::write(folder.path().join("all.jsonl"), lines(&ops)).unwrap();
        let part = quorate(folder.path(), &["show", "all.jsonl", "--key", "b", "--format", "json"]);
        assert_eq!(part.stdout.split(|it| *it == b'\n').count() - 1, if code == 2 { 6 } else { 4 });
        fs::write(folder.path().join("part.jsonl"), part.stdout).unwrap();
        expect(&quorate(folder.path(), &["check", "part.jsonl", "-m", "register"]), code);
    }
}

#[test]
fn a_key_includes_the_earliest_operation_that_may_have_changed_it() {
    let folder = tempfile::tempdir().unwrap();
    let (read, mset) = (("read", r#""b""#, "null"), ("write", r#"["a","b"]"#, "[3,4]"));
    let ops = [("write", r#""b""#, "2"), ("flushall", "null", "null"), read, mset];
    let ops = [&ops[..], &[("read", r#""b""#, "4")]].concat();
    fs::write(folder.path().join("all.jsonl"), lines(&ops)).unwrap();
    let part = quorate(folder.path(), &["show", "all.jsonl", "--key", "b", "--format", "json"]);
    fs::write(folder.path().join("part.jsonl"), part.stdout).unwrap();
    expect(&quorate(folder.path(), &["check", "part.jsonl", "-m", "register"]), 2);
}

#[test]
fn a_comparison_does_not_ignore_a_write_of_several_keys() {
    let folder = tempfile::tempdir().unwrap();
    let mset = ("write", r#"["a","b"]"#, "[3,4]");
    let ops = [("write", r#""b""#, "2"), mset, ("read", r#""b""#, "2")];
    fs::write(folder.path().join("all.jsonl"), lines(&ops)).unwrap();
    let compared = quorate(folder.path(), &["compare", "all.jsonl", "--format", "json"]);
    assert!(String::from_utf8_lossy(&compared.stdout).contains("may concern other keys"));
}

#[test]
fn an_excerpt_beside_the_plan_of_its_run_is_still_an_excerpt() {
    let folder = tempfile::tempdir().unwrap();
    expect(&quorate(folder.path(), &["sim", "raft-kv", "--seed", "1", "-t", "1s", "-q"]), 0);
    let path = folder.path().join("results/latest/history.jsonl");
    let whole = fs::read_to_string(&path).unwrap();
    let tail: String = whole.split_inclusive('\n').skip(93).collect();
    for text in [tail.replace(r#""index""#, r#""line""#), tail] {
        fs::write(&path, text).unwrap();
        expect(&quorate(folder.path(), &["check", "results/latest/history.jsonl"]), 2);
    }
}

#[test]
fn a_list_of_keys_is_not_complete_without_the_writes_of_its_items() {
    let folder = tempfile::tempdir().unwrap();
    let both = r#"["a","b"]"#;
    let ops = [
        ("write", both, "[1,2]"),
        ("write", both, "[5,2]"),
        ("write", r#""a""#, "1"),
        ("read", both, "[1,2]"),
    ];
    fs::write(folder.path().join("all.jsonl"), lines(&ops)).unwrap();
    let part = quorate(folder.path(), &["show", "all.jsonl", "--key", both, "--format", "json"]);
    fs::write(folder.path().join("part.jsonl"), part.stdout).unwrap();
    expect(&quorate(folder.path(), &["check", "part.jsonl"]), 2);
}

/// Returns the history of one client with these names, keys and values of operations.
fn lines(ops: &[(&str, &str, &str)]) -> String {
    let lines = ops.iter().flat_map(|(f, key, value)| {
        ["invoke", "ok"].map(|kind| {
            format!(r#"{{"process":0,"type":"{kind}","f":"{f}","key":{key},"value":{value}}}"#)
        })
    });
    lines.collect::<Vec<_>>().join("\n")
}
