//! Tests hunts that are split into shards and merged.

use crate::binary::{command, expect};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::process::Output;

const HUNT: &str = "raft-kv -n 3 -c 1 -r 100 -t 1s";

/// Runs `quorate hunt`. Words such as `NAME=value` are variables of the environment.
fn hunt(folder: &Path, line: &str) -> Output {
    let (variables, args): (Vec<&str>, Vec<&str>) = line.split(' ').partition(|w| w.contains('='));
    let variables = variables.iter().filter_map(|word| word.split_once('='));
    command(folder, &["hunt", "-q"]).args(args).env_clear().envs(variables).output().unwrap()
}

#[test]
fn two_shards_find_the_same_as_one_hunt() {
    let bench = tempfile::tempdir().unwrap();
    let report = |line: &str| {
        let output = hunt(bench.path(), &format!("{line} --no-shrink --format json"));
        let mut report: Value = serde_json::from_str(&expect(&output, 1)).unwrap();
        report["real_s"] = Value::Null;
        for found in report["found"].as_array_mut().unwrap() {
            found["folder"] = found["folder"].is_string().into();
        }
        report
    };
    let all = format!("{HUNT} --bug follower-read --from 5 --seeds 11");
    let slurm = "SLURM_ARRAY_TASK_MIN=10 SLURM_ARRAY_TASK_STEP=5 SLURM_ARRAY_TASK_COUNT=2";
    report(&format!("{all} --results a --threads 1 {slurm} SLURM_ARRAY_TASK_ID=15"));
    assert_eq!(report("--merge a")["incomplete"], json!(["1/2"]));
    // The output of a shard is as good as its file.
    let printed = report(&format!("{all} JOB_COMPLETION_INDEX=0 QUORATE_SHARDS=2"));
    fs::create_dir(bench.path().join("b")).unwrap();
    fs::write(bench.path().join("b/shard-log.json"), printed.to_string()).unwrap();
    assert_eq!(report("--merge a b"), report(&all));
}

#[test]
fn a_merge_needs_each_shard_of_one_hunt_once() {
    let bench = tempfile::tempdir().unwrap();
    let check = |line: &str, code: i32, text: &str| {
        let output = hunt(bench.path(), &line.replace("HUNT", &format!("{HUNT} --nemesis none")));
        let both = expect(&output, code) + &String::from_utf8_lossy(&output.stderr);
        assert!(both.contains(text), "{line}: {both}");
    };
    check("HUNT --seeds 2 --shard 1/2 --results a", 0, "only shard 1/2");
    check("HUNT --seeds 2 --shard 2/2 --results b", 0, "only shard 2/2");
    check("--merge a b", 0, "NOTHING FOUND  in 2 runs");
    check("--merge a", 2, "cut short: 2/2");
    check("--merge a b a", 254, "both shard 1/2");
    check("--merge .", 254, "found no shard");
    check("--merge a b --seeds 3", 254, "cannot be used with");
    for other in ["2/3 --seeds 2", "2/2 --seeds 3", "2/2 --seeds 2 --clients-only"] {
        check(&format!("HUNT --results c --shard {other}"), 0, "NOTHING FOUND");
        check("--merge a c", 254, "different hunts");
        fs::remove_dir_all(bench.path().join("c")).unwrap();
    }
    let path = bench.path().join("b/shard-2-of-2.json");
    let text = fs::read_to_string(&path).unwrap();
    fs::write(&path, text.replace("\"is_complete\": true", "\"is_complete\": false")).unwrap();
    check("--merge a b", 2, "INCOMPLETE  in 2 runs");
    check("HUNT --shard 0/2", 254, "a shard is K/N");
    check("HUNT JOB_COMPLETION_INDEX=0", 254, "QUORATE_SHARDS");
}
