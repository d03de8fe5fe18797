//! Tests hunts, shrinking and scripts in this process.

use quorate::checking::stopped;
use quorate::hunt::events;
use quorate::hunt::parameters::{FixedParameters, random_plan};
use quorate::hunt::shrink::{Budget, shrink};
use quorate::hunt::trial::carry_out;
use quorate::hunt::{self, Options, Strategy, Tally};
use quorate::plan::Plan;
use quorate::plan::catalog;
use quorate::plan::nemesis::{self, FaultKind};
use quorate::plan::script::Script;
use quorate_targets::bugs;
use quorate_targets::seed::Seed;
use quorate_targets::sim::Detail;
use std::time::Duration;

/// Returns parameters in which only the bugs are fixed.
fn fixed(bugs: &[&str]) -> FixedParameters {
    fixed_in("raft-kv", bugs)
}

fn fixed_in(target: &str, bugs: &[&str]) -> FixedParameters {
    let target = catalog::target(target).unwrap();
    FixedParameters {
        bugs: bugs.iter().map(|bug| target.bug(bug).unwrap()).collect(),
        ..FixedParameters::of(&target)
    }
}

fn hunt_for(bugs: &[&str], runs: u64, change: impl FnOnce(&mut Options)) -> Tally {
    hunt_in("raft-kv", bugs, runs, change)
}

fn hunt_in(target: &str, bugs: &[&str], runs: u64, change: impl FnOnce(&mut Options)) -> Tally {
    let mut options = Options {
        fixed: fixed_in(target, bugs),
        from: 1,
        runs: Some(runs),
        time: None,
        first: !bugs.is_empty(),
        threads: 2,
        strategy: Strategy::Random,
        shard: hunt::shard::Shard::WHOLE,
    };
    change(&mut options);
    hunt::hunt(&options, &mut |_| {}).unwrap()
}

#[test]
fn a_failed_run_is_not_undecided_too() {
    let tally = hunt_in("saga-orders", &["oversell"], 4, |options| options.first = false);
    assert!(!tally.failures.is_empty());
    assert!(tally.valid + tally.undecided + tally.failures.len() as u64 <= tally.runs);
}

/// Returns whether to run tests that take too long for every day.
fn nightly() -> bool {
    std::env::var_os("QUORATE_NIGHTLY").is_some()
}

fn finds_nothing(target: &str, runs: u64, change: impl FnOnce(&mut Options)) {
    let tally = hunt_in(target, &[], if nightly() { 5_000 } else { runs }, change);
    let found: Vec<String> =
        tally.failures.iter().map(|f| format!("{}: {}", f.plan.command, f.failure.why)).collect();
    assert_eq!(found, [""; 0]);
    // Shards abort a transaction whose votes are lost or late. In the worst conditions the bank
    // never opens even without faults, and there is nothing to check.
    assert_eq!(tally.undecided, tally.starved, "{:?}", tally.first_undecided);
    assert!(tally.starved <= if target == "shards" { tally.runs / 8 } else { 0 });
    let never: Vec<&str> = tally.never().collect();
    assert_eq!(never, [""; 0], "a hunt that does not get there proves nothing");
}

#[test]
fn correct_targets_have_no_failures() {
    for (target, runs) in
        [("raft-kv", 50), ("paxos-kv", 200), ("shards", 100), ("queue", 100), ("stream", 100)]
    {
        finds_nothing(target, runs, |_| {});
    }
}

#[test]
fn the_correct_event_store_has_no_failures() {
    for workload in ["feed", "once"] {
        finds_nothing("events", 100, |options| options.fixed.workload = workload);
    }
}

#[test]
fn the_correct_file_store_has_no_failures() {
    for workload in ["log", "list"] {
        finds_nothing("chunks", 20, |options| options.fixed.workload = workload);
    }
}

#[test]
fn clients_observe_each_bug_of_the_event_store() {
    for bug in [
        "position-at-begin",
        "impatient-gap",
        "old-neighbour",
        "two-snapshots",
        "time-at-begin",
        "put-over",
        "early-handover",
        "any-version",
        "old-snapshot",
        "holed-snapshot",
    ] {
        let tally = hunt_in("events", &[bug], 500, |options| options.fixed.clients_only = true);
        assert_eq!(
            tally.failures.first().map(|found| &*found.failure.reason),
            Some("feed"),
            "{bug}"
        );
    }
    let tally = hunt_in("events", &["any-version"], 5, |options| options.fixed.workload = "once");
    assert_eq!(tally.failures[0].failure.reason, "exactly-once");
    let tally = hunt_in("events", &["holed-snapshot"], 5, |_| {});
    assert!(tally.failures[0].failure.why.contains("the snapshot at position"));
}

/// Selects the commit protocol for transactions of `shards`.
fn commit_by(protocol: &str, options: &mut Options) {
    options.fixed.target_options.insert("commit".to_owned(), protocol.to_owned());
}

#[test]
fn paxos_commit_tolerates_all_faults() {
    finds_nothing("shards", 100, |options| commit_by("paxos", options));
}

#[test]
fn three_phase_commit_tolerates_crashes_but_not_partitions() {
    finds_nothing("shards", 100, |options| {
        commit_by("3pc", options);
        options.fixed.faults = Some(vec![FaultKind::Kill]);
        options.fixed.ideal_conditions = Some(true);
    });
    for clients_only in [false, true] {
        let tally = hunt_in("shards", &[], 200, |options| {
            commit_by("3pc", options);
            options.fixed.faults = Some(vec![FaultKind::Partition]);
            options.fixed.clients_only = clients_only;
            options.first = true;
        });
        let reasons: Vec<&str> = tally.failures.iter().map(|f| f.failure.reason.as_str()).collect();
        assert_eq!(reasons, [if clients_only { "bank" } else { "one-outcome" }]);
    }
}

/// The bugs, each with the number of runs within which it must be found.
const BUGS: &[(&str, u64)] = &[
    ("stale-read", 200),
    ("follower-read", 50),
    ("ack-before-commit", 100),
    ("ack-before-sync", 100),
    ("minority-quorum", 50),
    ("no-log-check", 100),
    ("double-apply", 100),
    ("lose-snapshot-tail", 100),
    ("stale-confirmation", 50),
    ("no-floor", 100),
    ("heartbeat-vouches", 100),
    ("cut-on-repeat", 100),
    ("commit-beyond-match", 50),
    ("silent-refusal", 50),
    ("accept-without-promise", 50),
    ("one-ballot", 100),
    ("prune-promise", 50),
    ("half-seen", 50),
    ("amnesia", 50),
    ("eager-recovery", 100),
    ("two-verdicts", 100),
    ("late-lock", 200),
    ("forgotten-abort", 200),
    ("locks-in-memory", 50),
    ("back-from-the-dead", 100),
    ("orphan-locks", 50),
    ("blind-retry", 50),
    ("runs-again", 100),
    ("stale-ack", 50),
    ("dead-letter-once", 100),
    ("map-order", 50),
    ("truncate-to-hw", 200),
    ("lazy-flush", 50),
    ("no-dedup", 50),
    ("last-one-standing", 200),
    ("zombie-offsets", 1_000),
    ("forget-vote", 3_000),
    ("commit-prior-term", 3_000),
    ("old-promise", 3_000),
    ("leads-too-soon", 1_000),
    ("unclean-leader", 2_000),
    ("late-marker", 1_000),
];

#[test]
#[ignore = "takes minutes: run it with --ignored, as .ci/run does"]
fn each_bug_is_found() {
    for (bug, within) in BUGS {
        let entry = bugs::ALL.iter().find(|it| it.name == *bug).unwrap();
        let workload = entry.run_args.iter().skip_while(|need| **need != "--workload").nth(1);
        let tally = hunt_in(entry.target, &[bug], *within, |options| {
            options.fixed.workload = workload.unwrap_or(&options.fixed.workload);
        });
        assert_eq!(tally.failures.len(), 1, "{bug} was not found in {} runs", tally.runs);
        // The printed command line is enough to make the same plan.
        let found = &tally.failures[0];
        assert!(found.plan.command.contains(&format!("--bug {bug}")), "{}", found.plan.command);
    }
}

#[test]
fn most_bugs_are_found_by_what_clients_observe() {
    for bug in ["ack-before-sync", "no-log-check", "lose-snapshot-tail", "minority-quorum"] {
        let tally = hunt_for(&[bug], 200, |options| options.fixed.clients_only = true);
        assert_eq!(tally.failures[0].failure.reason, "linearizable", "{bug}");
    }
}

#[test]
fn a_queue_that_settles_more_than_it_got_does_not_end_a_hunt() {
    let tally = hunt_in("queue", &["dead-letter-once"], 1, |options| {
        let given = [("returns", "1"), ("lease-beats", "4")];
        options.fixed.target_options.extend(given.map(|(name, it)| (name.into(), it.into())));
        (options.from, options.fixed.clients_only) = (17_007, true);
    });
    assert_eq!(tally.runs, 1);
}

/// Returns the results of a hunt without its duration.
fn essence(tally: &Tally) -> String {
    let found: Vec<_> = tally.failures.iter().map(|f| (f.number, &f.plan, &f.failure)).collect();
    format!("{} {} {:?} {found:?}", tally.runs, tally.events, tally.coverage)
}

#[test]
fn a_hunt_does_not_depend_on_the_number_of_threads() {
    for strategy in [Strategy::Random, Strategy::Novelty] {
        for first in [true, false] {
            let hunted = |threads| {
                let tally = hunt_for(&["ack-before-sync"], 80, |options| {
                    options.threads = threads;
                    options.strategy = strategy;
                    options.first = first;
                });
                essence(&tally)
            };
            assert_eq!(hunted(1), hunted(3), "{strategy:?}, first only: {first}");
        }
    }
}

#[test]
fn a_script_reproduces_the_run_it_was_recorded_from() {
    for seed in 1..30 {
        let mut plan = random_plan(&fixed(&[]), Seed(seed)).unwrap();
        let drawn = carry_out(&plan, Detail::Digest).unwrap();
        plan.script = Some(Script::record(&drawn.history, plan.concurrency));
        let repeated = carry_out(&plan, Detail::Digest).unwrap();
        let first_difference = drawn
            .history
            .events()
            .iter()
            .zip(repeated.history.events())
            .find(|(one, other)| one != other);
        assert_eq!(first_difference, None, "seed {seed}");
        assert_eq!(drawn.trace.digest(), repeated.trace.digest(), "seed {seed}");
    }
}

#[test]
fn plans_survive_serialization() {
    let mut plan = random_plan(&fixed(&["forget-vote"]), Seed(3)).unwrap();
    let trial = carry_out(&plan, Detail::Digest).unwrap();
    plan.script = Some(Script::record(&trial.history, plan.concurrency));
    plan.clients_only = true;
    let text = serde_json::to_string(&plan).unwrap();
    assert_eq!(serde_json::from_str::<Plan>(&text).unwrap(), plan);
    // The plan of `quorate run` has no fields for simulations.
    (plan.conditions, plan.script, plan.clients_only) = (None, None, false);
    plan.command.clear();
    let text = serde_json::to_string(&plan).unwrap();
    assert!(!text.contains("conditions") && !text.contains("script") && !text.contains("only"));
    assert_eq!(serde_json::from_str::<Plan>(&text).unwrap(), plan);
}

#[test]
fn a_shrunk_run_is_smaller_and_fails_for_the_same_reason() {
    for bug in ["stale-read", "ack-before-sync", "lose-snapshot-tail", "double-apply"] {
        let tally = hunt_for(&[bug], 200, |_| {});
        let found = &tally.failures[0];
        let budget = Budget { runs: 1_500, time: Duration::from_mins(2) };
        let shrunk = shrink(&found.plan, budget, &mut |_, _, _| {}).unwrap();
        let again = carry_out(&shrunk.plan, Detail::Digest).unwrap().failure().unwrap();
        assert_eq!(again.reason, found.failure.reason, "{bug}");
        assert!(shrunk.after.faults < 10.min(shrunk.before.faults), "{bug}: {shrunk:?}");
        assert!(shrunk.after.operations < shrunk.before.operations / 2, "{bug}: {shrunk:?}");

        let text = events::of_plan(&shrunk.plan).unwrap();
        assert!(text.lines().count() < events::LINES_MAX + 20, "{bug}");
        assert!(text.contains("is leader in term"), "{bug}: no election is shown\n{text}");
        assert!(text.contains(again.why.as_str()), "{bug}: the end is missing\n{text}");
        assert_eq!(text, events::of_plan(&shrunk.plan).unwrap());
    }
}

#[test]
fn failures_before_the_cluster_is_ready_are_found() {
    let fixed = FixedParameters { nodes: Some(3), ..fixed(&["minority-quorum"]) };
    let early = (1..200).find_map(|seed| {
        let plan = random_plan(&fixed, Seed(seed)).unwrap();
        let trial = carry_out(&plan, Detail::Digest).unwrap();
        let first =
            trial.history.events().first().is_some_and(|e| e.f().as_str() == stopped::EVENT);
        first.then(|| trial.failure().unwrap())
    });
    assert_eq!(early.unwrap().reason, "election-safety");
}

/// Elections take longer than the time in which a cluster must recover. So if a leader is killed
/// late, it is not replaced in time.
#[test]
fn missing_recovery_is_a_separate_failure() {
    let options = [("election-timeout-ms".to_owned(), "5000".to_owned())];
    let fixed = FixedParameters {
        nodes: Some(3),
        faults: Some(vec![FaultKind::Kill]),
        interval: Some(Duration::from_millis(500)),
        target_options: options.into(),
        ..fixed(&[])
    };
    let plan = |seed, recovery| {
        let mut plan = random_plan(&fixed, Seed(seed)).unwrap();
        nemesis::aim_at_leaders(&mut plan.schedule);
        plan.limits.recovery = Duration::from_secs(recovery);
        plan.limits.startup = plan.limits.recovery;
        plan
    };
    let failure_of = |plan| carry_out(&plan, Detail::Digest).unwrap().failure();
    let seed = (1..40).find(|seed| failure_of(plan(*seed, 1)).is_some()).unwrap();
    assert_eq!(failure_of(plan(seed, 60)), None, "it recovers");

    let hasty = plan(seed, 1);
    let trial = carry_out(&hasty, Detail::Digest).unwrap();
    let failure = trial.failure().unwrap();
    assert_eq!(failure.reason, "unavailable-after-heal");
    assert_eq!(trial.verdict.anomaly_types, ["unavailable-after-heal"]);

    let budget = Budget { runs: 500, time: Duration::from_mins(2) };
    let shrunk = shrink(&hasty, budget, &mut |_, _, _| {}).unwrap();
    assert_eq!(shrunk.failure.reason, "unavailable-after-heal");
    assert!(shrunk.after.faults <= 2 && shrunk.after.operations <= 3, "{shrunk:?}");
    let again = carry_out(&shrunk.plan, Detail::Digest).unwrap().failure().unwrap();
    assert_eq!(again, shrunk.failure);
}

#[test]
fn a_run_without_a_failure_is_not_shrunk() {
    let plan = random_plan(&fixed(&[]), Seed(1)).unwrap();
    let error = shrink(&plan, Budget::default(), &mut |_, _, _| {}).unwrap_err();
    assert!(error.to_string().contains("does not fail"), "{error}");
}
