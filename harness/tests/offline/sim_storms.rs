//! Tests `quorate storm`: each scenario stays down without its cure, and recovers with it.

use crate::binary::{expect, quorate};
use quorate_targets::storm::SCENARIOS;
use serde_json::Value;
use std::fs;
use std::path::Path;

fn json(folder: &Path, line: &str, code: i32) -> Value {
    let args: Vec<&str> = line.split(' ').chain(["--format", "json", "-q"]).collect();
    serde_json::from_str(&expect(&quorate(folder, &args), code)).unwrap()
}

#[test]
fn each_scenario_needs_its_cure() {
    let folder = tempfile::tempdir().unwrap();
    for name in SCENARIOS.iter().map(|scenario| scenario.name) {
        let comparison = json(folder.path(), &format!("storm {name} --compare --seed 1"), 0);
        let [sick, cured] = [0, 1].map(|at| &comparison["columns"][at]["goodput"]);
        assert_eq!(sick["recovers"], false, "{name}: {sick}");
        assert_eq!(cured["recovers"], true, "{name}: {cured}");
        assert!(sick["wasted"].as_f64().unwrap() > 0.5, "{name}: {sick}");
        assert!(cured["wasted"].as_f64().unwrap() < 0.2, "{name}: {cured}");
        assert_eq!(sick["offered"], cured["offered"], "{name}: the load must be open");
        let page = fs::read_to_string(folder.path().join("results/compare.html")).unwrap();
        assert_eq!(page.matches(r#"<path class="area wasted""#).count(), 2, "{name}");
    }
}

#[test]
fn a_storm_needs_enough_load_and_is_repeated_exactly() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    // At this rate, the store can serve all five attempts of each operation.
    json(folder, "storm retries --seed 1 --rate 20", 0);

    let history = || fs::read(folder.join("results/latest/history.jsonl")).unwrap();
    json(folder, "storm slow-node --seed 2 -t 8 --target-opt jitter=on", 2);
    let first = history();
    json(folder, "sim --plan results/latest/plan.json", 2);
    assert!(first == history());

    json(folder, "storm slow-node --seed 2 -t 8 --target-opt fault-ms=30000", 2);
    assert!(String::from_utf8_lossy(&history()).contains("stop-slow"), "it outlasts the load");
}

#[test]
fn a_history_without_its_plan_can_be_checked() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    json(folder, "storm retries --seed 1 --rate 20 --target-opt service-ms=40", 1);
    let report = fs::read_to_string(folder.join("results/latest/report.html")).unwrap();
    assert!(report.contains("The service did not recover.") && report.contains("Load and goodput"));
    // The fault is at the same place in this plot as in the next one.
    let plots = report.split_once("Load and goodput").unwrap().1;
    let mut bands = plots.split(r#"class="band "#).skip(1).map(|band| band.split(" y=").next());
    assert_eq!(bands.next().unwrap(), bands.next().unwrap());
    fs::copy(folder.join("results/latest/history.jsonl"), folder.join("own.jsonl")).unwrap();
    let verdict = json(folder, "check own.jsonl --workload storm", 1);
    assert_eq!(verdict["anomaly_types"][0], "metastable");
}

#[test]
fn wrong_arguments_are_explained() {
    let folder = tempfile::tempdir().unwrap();
    for (line, why) in [
        ("storm retry", "Available: retries, "),
        ("storm retries --target-opt buget=1", "did you mean `budget`?"),
        ("storm retries --target-opt front=cache", "does not fit"),
        ("storm restarts --target-opt front=none", "does not fit"),
        ("storm retries --compare --target-opt budget=5", "overrides the cure (budget=10)"),
        ("storm retries --rate 0", "greater than 0"),
        ("storm retries --rate 1e9", "more than 10000 clients"),
    ] {
        let output = quorate(folder.path(), &line.split(' ').collect::<Vec<_>>());
        expect(&output, 254);
        assert!(String::from_utf8_lossy(&output.stderr).contains(why), "{line}: {output:?}");
    }
}
