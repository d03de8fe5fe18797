//! Tests `quorate learn`: every exercise shows the expected anomaly and can be solved.

use crate::binary::{expect, quorate};
use quorate::learn::exercise::{self, Exercise, NONE};
use quorate_checkers::history::OpIndex;
use serde_json::Value;
use std::fs;
use std::path::Path;

/// Gives an answer, and returns the exit code and the result as JSON.
fn answer(folder: &Path, name: &str, answer: &[&str]) -> (i32, Value) {
    let output = quorate(folder, &[&["learn", name, "--format", "json"], answer].concat());
    let result = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|why| panic!("{why}: {}", String::from_utf8_lossy(&output.stderr)));
    (output.status.code().unwrap(), result)
}

/// Starts an exercise and solves it.
fn solve(folder: &Path, exercise: &Exercise) {
    let name = &exercise.name;
    let run = folder.join("learn").join(name).join("1");
    let (code, result) = answer(folder, name, &["--broken", &exercise.anomaly]);
    assert_eq!(code, 0, "{name}: {result}");
    let verdict: Value =
        serde_json::from_slice(&fs::read(run.join("verdict.json")).unwrap()).unwrap();
    let found = &verdict["anomaly_types"];
    let shows = found.as_array().unwrap().iter().any(|kind| *kind == exercise.anomaly);
    assert_eq!(shows, exercise.anomaly != NONE, "{name} shows {found}");
    if shows {
        // The report lists the invocation, but the completion counts too.
        let event = OpIndex(verdict["anomalies"][0]["ops"][0].as_u64().unwrap() as u32);
        let history = quorate::checking::load::load_run(&run).unwrap().history;
        let op = history.op_at(event);
        for proof in [op.map(|op| op.invoke.index), op.and_then(|op| op.end())] {
            let proof = proof.unwrap_or(event).to_string();
            assert_eq!(answer(folder, name, &["--proof", &proof]).0, 0, "{name}: event {proof}");
        }
    }
    let right = exercise.choices().iter().position(|(_, why_not)| why_not.is_none()).unwrap();
    for letter in 0..exercise.choices().len() {
        let text = char::from(b'a' + letter as u8).to_string();
        let (code, result) = answer(folder, name, &["--defect", &text]);
        assert_eq!(code, i32::from(letter != right), "{name}: {result}");
        assert_eq!(result["solved"], letter >= right, "{name}: {result}");
    }
    // The files of the run must not reveal the answer.
    let bug = exercise.run.split("--bug ").nth(1).and_then(|rest| rest.split(' ').next());
    for entry in fs::read_dir(&run).unwrap().filter(|_| bug != Some(&exercise.anomaly)) {
        let path = entry.unwrap().path();
        let text = if path.is_file() { fs::read(&path).unwrap() } else { Vec::new() };
        let text = String::from_utf8_lossy(&text);
        assert!(bug.is_none_or(|bug| !text.contains(bug)), "{name}: {}", path.display());
    }
}

#[test]
fn every_exercise_shows_its_anomaly_and_can_be_solved() {
    let exercises = exercise::all().unwrap();
    let (one, other) = exercises.split_at(exercises.len() / 2);
    std::thread::scope(|scope| {
        for half in [one, other] {
            scope.spawn(move || {
                let folder = tempfile::tempdir().unwrap();
                for exercise in half {
                    solve(folder.path(), exercise);
                }
            });
        }
    });
}

#[test]
fn progress_hints_and_further_runs_are_recorded() {
    let folder = tempfile::tempdir().unwrap();
    let say =
        |args: &[&str], code| expect(&quorate(folder.path(), &[&["learn"], args].concat()), code);
    assert!(say(&[], 0).contains("To start: quorate learn any-node-will-do"));
    let begun = say(&["1"], 0);
    assert!(begun.contains("Read the report first: learn/any-node-will-do/1/report.html"));
    assert!(say(&["1", "--hint"], 0).starts_with("hint 1 of 3"));
    assert!(say(&["1", "--hint"], 0).contains("\nhint 2 of 3"));
    let other = say(&["1", "--nemesis", "partition", "--seed", "9"], 0);
    assert!(other.contains("learn/any-node-will-do/2/report.html"), "{other}");
    let plan =
        fs::read_to_string(folder.path().join("learn/any-node-will-do/2/plan.json")).unwrap();
    let plan: Value = serde_json::from_str(&plan).unwrap();
    assert!(plan["nemesis"].to_string().contains("partition"), "{}", plan["nemesis"]);
    assert!(say(&["1", "--defect", "c"], 1).contains("wrong"));
    assert!(say(&[], 0).contains("any-node-will-do       easy     started"));
    let error = quorate(folder.path(), &["why", "learn/any-node-will-do/1"]);
    assert!(String::from_utf8_lossy(&error.stderr).contains("an exercise hides its bug"));
    expect(&quorate(folder.path(), &["regress", "learn/any-node-will-do/1/plan.json"]), 254);
    let error = quorate(folder.path(), &["learn", "any-nod"]);
    assert!(String::from_utf8_lossy(&error.stderr).contains("any-node-will-do"));
    let error = quorate(folder.path(), &["learn", "1", "--defect", "x"]);
    assert!(String::from_utf8_lossy(&error.stderr).contains("a letter from a to d"));
}
