//! Tests what a run must contain to count as a test, and what it is checked against.

use quorate::checking::{self, ModelOptions, Request};
use quorate::hunt::parameters::{FixedParameters, random_plan};
use quorate::hunt::trial::carry_out;
use quorate::plan::nemesis::FaultKind;
use quorate::plan::script::Script;
use quorate::plan::{External, Plan, Presentation, catalog};
use quorate::run::remarks;
use quorate_checkers::history::{History, jsonl};
use quorate_checkers::verdict::Valid;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use quorate_targets::sim::Detail;
use std::collections::BTreeSet;
use std::time::Duration;

/// Returns the parameters of short runs with a few pauses.
fn short(target: &str, workload: &str) -> FixedParameters {
    let target = catalog::target(target).unwrap();
    FixedParameters {
        workload: target.workload(workload).unwrap(),
        clients_per_node: Some(2),
        rate: Some(100.0),
        time_limit: Some(Duration::from_secs(2)),
        faults: Some(vec![FaultKind::Pause]),
        interval: Some(Duration::from_millis(500)),
        ideal_conditions: Some(true),
        ..FixedParameters::of(&target)
    }
}

#[test]
fn a_run_that_was_cut_short_is_unknown() {
    for (target, workload) in [
        ("raft-kv", "register"),
        ("raft-kv", "append"),
        ("raft-kv", "bank"),
        ("eventual", "set"),
        ("eventual", "g-counter"),
        ("eventual", "session"),
        ("queue", "queue"),
        ("events", "feed"),
        ("events", "once"),
        ("stream", "log"),
        ("chunks", "list"),
        ("saga-orders", "orders"),
    ] {
        let plan = random_plan(&short(target, workload), Seed(1)).unwrap();
        let trial = carry_out(&plan, Detail::Digest).unwrap();
        let whole = (trial.verdict.valid, trial.verdict.why);
        assert_eq!(whole, (Valid::True, None), "{target} {workload}");
        let request = Request { threads: Some(1), ..Request::of_plan(&plan).unwrap() };
        let events = trial.history.events().to_vec();
        for end in (1..events.len()).rev().step_by(17) {
            let part = History::from_events(events[..end].to_vec()).unwrap();
            let verdict = checking::check(&part, &request);
            assert_eq!(verdict.valid, Valid::Unknown, "{workload} {end}: {:?}", verdict.anomalies);
        }
    }
}

/// A planned fault must take effect, but a run that was shrunk may have none left.
#[test]
fn a_shrunk_run_needs_no_faults() {
    let mut plan = random_plan(&short("raft-kv", "register"), Seed(1)).unwrap();
    plan.schedule.clear();
    let trial = carry_out(&plan, Detail::Digest).unwrap();
    assert_eq!(trial.verdict.valid, Valid::Unknown);
    plan.script = Some(Script::record(&trial.history, plan.concurrency));
    assert_eq!(carry_out(&plan, Detail::Digest).unwrap().verdict.valid, Valid::Unknown);
    plan.is_shrunk = true;
    assert_eq!(carry_out(&plan, Detail::Digest).unwrap().verdict.valid, Valid::True);
}

#[test]
fn hunts_draw_every_fault_but_only_common_ones_with_a_built_in_bug() {
    let target = catalog::target("raft-kv").unwrap();
    let drawn = |bugs: &[&str]| {
        let bugs = bugs.iter().map(|name| target.bug(name).unwrap()).collect();
        let fixed = FixedParameters { bugs, ..FixedParameters::of(&target) };
        let plans = (1..100).map(|seed| random_plan(&fixed, Seed(seed)).unwrap());
        plans.flat_map(|plan| plan.nemesis).collect::<BTreeSet<String>>().len()
    };
    assert_eq!((drawn(&[]), drawn(&["stale-read"])), (FaultKind::ALL.len(), 4));
}

#[test]
fn random_options_fit_those_of_the_user() {
    for (target, name, value) in [
        ("eventual", "replicas", "2"),
        ("eventual", "replicas", "5"),
        ("raft-kv", "election-timeout-ms", "80"),
        ("paxos-kv", "heartbeat-ms", "130"),
        ("saga-orders", "isolation", "semantic-lock"),
    ] {
        let found = catalog::target(target).unwrap();
        let fixed = FixedParameters {
            target_options: [(name.to_owned(), value.to_owned())].into(),
            ..FixedParameters::of(&found)
        };
        for seed in 1..100 {
            let plan = random_plan(&fixed, Seed(seed)).unwrap();
            let members: Vec<NodeId> = plan.members();
            found.validate(&members, &plan.bugs, &plan.target_options).unwrap();
            assert_eq!(plan.target_options[name], value);
            Request::of_plan(&plan).unwrap();
        }
    }
}

/// The arguments are a workload, the isolation level of its target, and the checkers of the
/// workload that belong to this level.
#[test]
fn checks_fit_the_promised_isolation_level() {
    for (workload, level, expected) in [
        ("bank", None, &["bank", "stats"][..]),
        ("bank", Some("serializable"), &["bank", "stats"]),
        ("bank", Some("read-committed"), &["stats"]),
        ("long-fork", Some("snapshot"), &["long-fork", "stats"]),
        ("long-fork", Some("read-committed"), &["stats"]),
        ("g2", Some("serializable"), &["g2", "stats"]),
        ("g2", Some("snapshot"), &["stats"]),
        ("monotonic", Some("snapshot"), &["monotonic", "stats"]),
        ("monotonic", Some("serializable"), &["stats"]),
    ] {
        let options = level.map(|level| ("isolation".to_owned(), level.to_owned()));
        let fixed = short("raft-kv", workload);
        let fixed = FixedParameters { target_options: options.into_iter().collect(), ..fixed };
        let plan = random_plan(&fixed, Seed(1)).unwrap();
        let claims = Request::of_plan(&plan).unwrap().claims;
        let names: Vec<&str> = claims.guarantees.iter().map(|checker| checker.name).collect();
        assert_eq!(names, expected, "{workload} at {level:?}");
        let nothing_is_checked = !remarks::of(&History::default(), Some(&plan)).is_empty();
        assert_eq!(
            nothing_is_checked,
            expected == ["stats"] && workload != "long-fork",
            "{workload} at {level:?}"
        );
    }
}

#[test]
fn another_workload_is_checked_against_what_the_target_file_promises() {
    let promises = [("wr", "read-committed"), ("mini-txn", "serializable")];
    let promises = promises.map(|(workload, model)| (workload.to_owned(), model.to_owned()));
    let external = External {
        remote: None,
        argument: "store.toml".to_owned(),
        file: String::new(),
        promise: "read-committed".to_owned(),
        promises: promises.into(),
        presentation: Presentation::default(),
    };
    let plan = random_plan(&short("raft-kv", "wr"), Seed(1)).unwrap();
    let plan = Plan { external: Some(external), ..plan };
    for (workload, expected) in [
        ("wr", Some("read-committed")),
        ("mini-txn", Some("serializable")),
        ("append", Some("read-committed")),
        ("register", None),
    ] {
        let none = ModelOptions::default();
        let request = Request::choose(&History::default(), Some(&plan), Some(workload), &none);
        let claims = request.unwrap().claims;
        let models = claims.transactions.map(|options| options.models);
        let names = models.map(|models| models.iter().map(|model| model.name()).collect());
        assert_eq!(names, expected.map(|name| vec![name]), "{workload}");
    }
}

#[test]
fn faults_that_only_the_schedule_names_are_healed() {
    let mut plan = random_plan(&short("raft-kv", "register"), Seed(1)).unwrap();
    plan.nemesis.clear();
    plan.schedule.pop();
    assert_eq!(carry_out(&plan, Detail::Digest).unwrap().verdict.valid, Valid::True);
}

#[test]
fn impossible_plans_are_rejected_before_they_run() {
    let plan = || Plan::new("raft-kv", "register", 3);
    for (plan, expected) in [
        (Plan { concurrency: 0, ..plan() }, "number of clients"),
        (Plan { nodes: 0, ..plan() }, "out of range"),
        (Plan { workload: "queue".into(), ..plan() }, "no workload `queue`"),
    ] {
        let error = quorate::run::Run::new(plan, None).err().unwrap().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_named_model_is_checked_and_means_the_same_as_a_promise() {
    let claims = |target: &str, workload: &str, model: &str| {
        let fixed = FixedParameters { rate: Some(20.0), ..short(target, workload) };
        let plan = random_plan(&fixed, Seed(1)).unwrap();
        let history = carry_out(&plan, Detail::Digest).unwrap().history;
        let named = ModelOptions { models: vec![model.to_owned()], ..ModelOptions::default() };
        Request::choose(&history, Some(&plan), None, &named).map(|request| request.claims)
    };
    assert_ne!(claims("eventual", "session", "linearizable").unwrap().objects, []);
    assert!(claims("raft-kv", "bank", "linearizable").is_err());
    assert!(claims("raft-kv", "bank", "read-committed").is_err());
    assert_eq!(claims("raft-kv", "bank", "serializable").unwrap().guarantees[0].name, "bank");
    assert_eq!(claims("raft-kv", "wr", "read-committed").unwrap().isolation, []);
}

#[test]
fn a_promise_implies_no_more_than_it_says() {
    let transactions = |workload, promise| {
        let entry = quorate_workloads::registry::find(workload).unwrap();
        checking::claims_for(entry, promise).map(|claims| claims.transactions)
    };
    assert!(transactions("long-fork", "long-fork").unwrap().is_none());
    assert!(!transactions("wr", "PL-1").unwrap().unwrap().keys.reads_before_writes);
    assert!(transactions("wr", "snapshot").is_err());
}

/// Returns whether a run violates its promise if one client takes these steps, one by one.
fn violates(workload: &str, promise: &str, steps: &[&str], rules: &ModelOptions) -> bool {
    verdict_of(workload, promise, steps, rules).valid == Valid::False
}

fn verdict_of(
    workload: &str,
    promise: &str,
    steps: &[&str],
    rules: &ModelOptions,
) -> quorate_checkers::verdict::Verdict {
    let mut plan = Plan::new("raft-kv", workload, 3);
    plan.target_options.insert("isolation".to_owned(), promise.to_owned());
    let events = steps.iter().flat_map(|step| [("invoke", step), ("ok", step)]).enumerate();
    let lines = events.map(|(time, (kind, step))| {
        format!(r#"{{"time":{time},"process":0,"type":"{kind}","f":"txn","value":[{step}]}}"#)
    });
    let begin = r#"{"time":0,"process":"nemesis","type":"info","f":"main-phase","value":null}"#;
    let text = format!("{begin}\n{}\n", lines.collect::<Vec<_>>().join("\n"));
    let history = jsonl::read(text.as_bytes(), "run").unwrap();
    let request = Request::choose(&history, Some(&plan), None, rules).unwrap();
    checking::check(&history, &request)
}

#[test]
fn a_run_passes_with_the_read_skew_that_its_promise_allows() {
    let steps = [r#"["w",1,1]"#, r#"["r",1,1],["w",2,1]"#, r#"["r",2,1],["r",1,null]"#];
    for promise in ["read-atomic", "cursor-stability", "read-committed"] {
        let verdict = verdict_of("wr", promise, &steps, &ModelOptions::default());
        assert_eq!(verdict.checkers["transactions"].valid, Valid::True, "{promise}");
        assert_eq!(verdict.models["serializable"], Valid::False, "{promise}");
    }
}

#[test]
fn the_lists_of_a_run_can_be_checked_for_linearizable_keys() {
    let steps = [r#"["append",1,1]"#, r#"["r",1,[]]"#];
    for linearizable_keys in [false, true] {
        let rules = ModelOptions { linearizable_keys, ..ModelOptions::default() };
        assert_eq!(violates("append", "serializable", &steps, &rules), linearizable_keys);
    }
}

#[test]
fn a_promise_of_sessions_orders_the_writes_of_each_client() {
    let steps = [r#"["w",1,1]"#, r#"["w",1,2]"#, r#"["r",1,1]"#];
    assert!(violates("wr", "strong-session-serializable", &steps, &ModelOptions::default()));
    assert!(!violates("wr", "serializable", &steps, &ModelOptions::default()));
}

#[test]
fn a_weak_promise_covers_the_second_read_of_a_key() {
    let none = ModelOptions::default();
    let changed = [r#"["w",1,1]"#, r#"["r",1,null],["r",1,1]"#];
    assert!(violates("wr", "repeatable-read", &changed, &none));
    assert!(!violates("wr", "read-committed", &changed, &none));
    let circular = [r#"["w",1,1],["r",2,null],["r",2,1]"#, r#"["w",2,1],["r",1,1]"#];
    assert!(violates("wr", "read-committed", &circular, &none));
}

/// No rule orders the two blind writes, but a reader sees a part of each.
#[test]
fn a_run_searches_the_order_of_blind_writes() {
    let steps = [r#"["w",1,1],["w",2,1]"#, r#"["w",1,2],["w",2,2]"#, r#"["r",1,1],["r",2,2]"#];
    for promise in ["snapshot-isolation", "serializable"] {
        assert!(violates("wr", promise, &steps, &ModelOptions::default()), "{promise}");
    }
    assert!(!violates("wr", "read-committed", &steps, &ModelOptions::default()));
}

#[test]
fn an_invalid_run_does_not_claim_the_weaker_models_that_it_violates() {
    let steps = [r#"["r",1,null],["r",1,1],["w",2,1]"#, r#"["r",2,null],["r",2,1],["w",1,1]"#];
    let verdict = verdict_of("wr", "repeatable-read", &steps, &ModelOptions::default());
    assert_eq!(verdict.models["read-committed"], Valid::False);
}

#[test]
fn the_rules_of_a_promise_do_not_refute_weaker_models() {
    let steps = [r#"["w",1,1]"#, r#"["w",1,2]"#, r#"["r",1,1]"#];
    let verdict = verdict_of("wr", "strict-serializable", &steps, &ModelOptions::default());
    let models = ["strict-serializable", "serializable"].map(|model| verdict.models[model]);
    assert_eq!(models, [Valid::False, Valid::True]);
}

#[test]
fn spanner_does_not_promise_real_time_with_isolation_serializable() {
    let folder = tempfile::tempdir().unwrap();
    let sim = "sim shards -w append -t 3s -r 30 --seed 1 --nemesis none -q \
               --target-opt commit=spanner --target-opt skew-percent=300";
    for (option, code) in [("", 1), ("--target-opt isolation=serializable", 0)] {
        let line: Vec<_> = sim.split_whitespace().chain(option.split_whitespace()).collect();
        crate::binary::expect(&crate::binary::quorate(folder.path(), &line), code);
    }
}

#[test]
fn faults_wait_until_the_bank_is_open() {
    let mut plan = random_plan(&short("shards", "bank"), Seed(1)).unwrap();
    plan.schedule[0].at_ms = 0;
    let trial = carry_out(&plan, Detail::Digest).unwrap();
    let last_open = trial.history.events().iter().rfind(|event| event.f().as_str() == "open");
    let first_pause = trial.history.nemesis().find(|event| event.f().as_str() == "pause");
    assert!(last_open.unwrap().index < first_pause.unwrap().index);
}
