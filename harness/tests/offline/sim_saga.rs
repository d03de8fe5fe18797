//! Hunts in the order service: the correct one in both styles, and each of its bugs.

use quorate::hunt::parameters::FixedParameters;
use quorate::hunt::{self, Options, Strategy, Tally};
use quorate::plan::catalog;

/// Hunts with these bugs and target options. All other parameters are random.
fn hunt_for(bugs: &[&str], target_options: &[(&str, &str)], runs: u64) -> Tally {
    let target = catalog::target("saga-orders").unwrap();
    let pair = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    let fixed = FixedParameters {
        bugs: bugs.iter().map(|bug| target.bug(bug).unwrap()).collect(),
        target_options: target_options.iter().map(pair).collect(),
        clients_only: !bugs.is_empty(),
        ..FixedParameters::of(&target)
    };
    let options = Options {
        fixed,
        from: 1,
        runs: Some(runs),
        time: None,
        first: !bugs.is_empty(),
        threads: 2,
        strategy: Strategy::Random,
        shard: hunt::shard::Shard::WHOLE,
    };
    hunt::hunt(&options, &mut |_| {}).unwrap()
}

#[test]
fn the_correct_service_has_no_failures() {
    let nightly = std::env::var_os("QUORATE_NIGHTLY").is_some();
    for style in ["orchestration", "choreography"] {
        let tally = hunt_for(&[], &[("style", style)], if nightly { 2_000 } else { 24 });
        let found: Vec<String> = tally
            .failures
            .iter()
            .map(|f| format!("{}: {}", f.plan.command, f.failure.why))
            .collect();
        assert_eq!(found, [""; 0], "{style}");
        assert_eq!(tally.undecided, 0, "{style}");
    }
}

/// The bugs, each with the style that reveals it and the number of runs within which clients must
/// notice it.
const BUGS: &[(&str, &str, u64)] = &[
    ("no-idempotency", "orchestration", 50),
    ("lost-compensation", "orchestration", 100),
    ("compensate-unknown", "orchestration", 50),
    ("ack-before-journal", "orchestration", 50),
    ("no-fencing", "orchestration", 500),
    ("outbox-not-atomic", "choreography", 100),
    ("oversell", "orchestration", 50),
    ("stuck-saga", "orchestration", 50),
    ("out-of-order-compensation", "choreography", 100),
];

#[test]
fn each_bug_is_detected_by_clients() {
    for (bug, style, within) in BUGS {
        let tally = hunt_for(&[bug], &[("style", style)], *within);
        assert_eq!(tally.failures.len(), 1, "{bug} was not found in {} runs", tally.runs);
    }
}
