//! Tests each anomaly with a history that shows it, and checks that isolation levels never show
//! what they forbid.

use crate::transactions_support::database::{Isolation, Load, simulate};
use crate::transactions_support::notation::history;
use crate::transactions_support::shown;
use quorate_checkers::history::jsonl;
use quorate_checkers::models::{Family, Model};
use quorate_checkers::transactions::AnomalyKind as Kind;
use quorate_checkers::transactions::{
    AnomalyKind, IfOrderUnknown, KeyRules, KindSet, Options, Workload, check, check_causal_lists,
    check_until, isolation, serial,
};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::{CheckerReport, Valid};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU32, Ordering};

fn report(text: &str, keys: KeyRules) -> CheckerReport {
    check(&history(text), &Options { keys, ..Options::default() })
}

fn check_kinds(text: &str, expected: &[&str]) {
    check_with(text, KeyRules::default(), expected);
}

fn check_with(text: &str, keys: KeyRules, expected: &[&str]) {
    let report = report(text, keys);
    let kinds: BTreeSet<&str> = report.anomalies.iter().map(|a| a.kind.as_str()).collect();
    assert_eq!(kinds, expected.iter().copied().collect(), "{text}{report:#?}");
    assert_eq!(report.valid == Valid::False, !expected.is_empty(), "{text}{report:#?}");
    for anomaly in &report.anomalies {
        assert!(!anomaly.ops.is_empty() && !anomaly.explanation.is_empty(), "{anomaly:?}");
    }
}

#[test]
fn explanations_quote_the_history() {
    for (lines, expected) in [
        (r#"0 ok ["append","x",1],["r","x",[1,1]]"#, "more than once"),
        (r#"0 ok ["append","x",1],["append","x",2];1 ok ["r","x",[2,2]]"#, "reads [2 2]"),
        (r#"0 ok ["append","{a}",1];1 ok ["r","{a}",[]]"#, r#"append of 1 to "{a}""#),
        (r#"0 ok ["append","x",1];1 ok ["r","x",["1"]]"#, r#"read "1" from x"#),
    ] {
        let found = report(&lines.replace(';', "\n"), KeyRules::default()).anomalies;
        assert!(found.iter().any(|it| it.explanation.contains(expected)), "{found:?}");
        assert!(found.iter().all(|it| it.ops.first() != it.ops.get(1)), "{found:?}");
    }
}

#[test]
fn duplicates_and_retries_prove_no_other_anomaly() {
    let duplicated = r#"0 ok ["append","x",1],["r","x",[1,1]]
        1 ok ["append","x",2]
        2 ok ["r","x",[1,1,2]]"#;
    let retried = r#"0 fail ["append","x",1],["append","y",1]
        1 ok ["append","x",2],["append","y",2]
        2 ok ["r","x",[1,2]]
        0 ok ["append","x",1],["append","y",1]
        2 ok ["r","y",[2,1]]"#;
    for (text, kind, expected) in [
        (duplicated, Kind::IncompatibleOrder, Valid::True),
        (retried, Kind::G0, Valid::Unknown),
        (retried, Kind::G1, Valid::False),
    ] {
        let options = Options { anomalies: KindSet::EMPTY.with(kind), ..Options::default() };
        assert_eq!(check(&history(text), &options).valid, expected, "{kind}");
    }
}

#[test]
fn cycles_of_lists() {
    check_kinds(
        "(
         0 ok [\"append\",\"x\",1],[\"append\",\"y\",1]
         1 ok [\"append\",\"x\",2],[\"append\",\"y\",2]
         2 ok [\"r\",\"x\",[1,2]],[\"r\",\"y\",[2,1]]
         )",
        &["G0"],
    );
    check_kinds(
        "(
         0 ok [\"append\",\"x\",1],[\"r\",\"y\",[1]]
         1 ok [\"append\",\"y\",1],[\"r\",\"x\",[1]]
         )",
        &["G1c"],
    );
    check_kinds(
        "(
         0 ok [\"append\",\"x\",1],[\"append\",\"y\",1]
         1 ok [\"r\",\"x\",[1]],[\"r\",\"y\",null]
         )",
        &["G-single-item"],
    );
    check_kinds(
        "(
         0 ok [\"append\",\"x\",1]
         1 ok [\"append\",\"y\",1]
         2 ok [\"r\",\"x\",[1]],[\"r\",\"y\",null]
         3 ok [\"r\",\"y\",[1]],[\"r\",\"x\",null]
         )",
        &["G-nonadjacent-item"],
    );
    check_kinds(
        "(
         0 ok [\"r\",\"x\",null],[\"append\",\"y\",1]
         1 ok [\"r\",\"y\",null],[\"append\",\"x\",1]
         )",
        &["G2-item"],
    );
}

#[test]
fn cycles_through_sessions_and_time() {
    check_kinds("0 ok [\"append\",\"x\",1]\n 0 ok [\"r\",\"x\",null]", &["G-single-item-process"]);
    check_kinds("0 ok [\"append\",\"x\",1]\n 1 ok [\"r\",\"x\",null]", &["G-single-item-realtime"]);
    check_kinds(
        "0 ok [\"append\",\"x\",2]\n 0 ok [\"append\",\"x\",1]\n 1 ok [\"r\",\"x\",[1,2]]",
        &["G0-process"],
    );
    check_kinds(
        "0 ok [\"append\",\"x\",2]\n 1 ok [\"append\",\"x\",1]\n 2 ok [\"r\",\"x\",[1,2]]",
        &["G0-realtime"],
    );
    check_kinds("0 ok [\"r\",\"x\",[1]]\n 0 ok [\"append\",\"x\",1]", &["G1c-process"]);
    check_kinds("0 ok [\"r\",\"x\",[1]]\n 1 ok [\"append\",\"x\",1]", &["G1c-realtime"]);
}

#[test]
fn wrong_reads_of_single_lists() {
    check_kinds("0 ok [\"r\",\"x\",[1]]", &["garbage-read"]);
    check_kinds(
        "(\n0 ok [\"append\",\"x\",1]\n1 ok [\"r\",\"x\",[1,1]]\n)",
        &["duplicate-elements"],
    );
    check_kinds(
        "(
         0 ok [\"append\",\"x\",1]
         1 ok [\"append\",\"x\",2]
         2 ok [\"r\",\"x\",[1,2]]
         3 ok [\"r\",\"x\",[2]]
         )",
        &["incompatible-order"],
    );
    check_kinds(
        "(\n0 ok [\"append\",\"x\",1],[\"append\",\"x\",2]\n1 ok [\"r\",\"x\",[2,1]]\n)",
        &["G1b", "incompatible-order"],
    );
    check_kinds(
        "(\n0 ok [\"append\",\"x\",1],[\"append\",\"x\",2]\n1 ok [\"r\",\"x\",[2]]\n)",
        &["G-single-item", "incompatible-order"],
    );
    check_kinds("(\n0 fail [\"append\",\"x\",1]\n1 ok [\"r\",\"x\",[1]]\n)", &["G1a"]);
    check_kinds(
        "(\n0 fail [\"append\",\"x\",1]\n1 ok [\"append\",\"x\",2]\n2 ok [\"r\",\"x\",[1,2]]\n)",
        &["G1a", "dirty-update"],
    );
    check_kinds(
        "(\n0 ok [\"append\",\"x\",1],[\"append\",\"x\",2]\n1 ok [\"r\",\"x\",[1]]\n
         2 ok [\"r\",\"x\",[1,2]]\n)",
        &["G-single-item", "G1b"],
    );
    check_kinds("0 ok [\"append\",\"x\",1],[\"r\",\"x\",null]", &["internal"]);
    check_kinds("0 ok [\"r\",\"x\",[1]],[\"append\",\"x\",1]", &["future-read"]);
    check_kinds(
        "(
         0 ok [\"r\",\"x\",null],[\"append\",\"x\",1]
         1 ok [\"r\",\"x\",null],[\"append\",\"x\",2]
         )",
        &["G2-item", "lost-update"],
    );
}

#[test]
fn registers() {
    let none = KeyRules::default();
    let reads = KeyRules { reads_before_writes: true, ..none };
    let sequential = KeyRules { sequential: true, ..none };
    let linearizable = KeyRules { linearizable: true, ..none };
    check_with("0 ok [\"r\",\"x\",1]", none, &["garbage-read"]);
    check_with("(\n0 fail [\"w\",\"x\",1]\n1 ok [\"r\",\"x\",1]\n)", none, &["G1a"]);
    check_with("(\n0 ok [\"w\",\"x\",1],[\"w\",\"x\",2]\n1 ok [\"r\",\"x\",1]\n)", none, &["G1b"]);
    check_with(
        "0 ok [\"w\",\"x\",1],[\"r\",\"x\",2],[\"w\",\"x\",2]",
        none,
        &["future-read", "internal"],
    );
    let skew = "(
         0 ok [\"r\",\"x\",null],[\"w\",\"y\",1]
         1 ok [\"r\",\"y\",null],[\"w\",\"x\",1]
         )";
    check_with(skew, none, &["G2-item"]);
    // Only a rule reveals that 2 replaced 1, so that the reader saw half of a transaction.
    let fractured = "(
         0 ok [\"w\",\"x\",1]
         1 ok [\"r\",\"x\",1],[\"w\",\"x\",2],[\"w\",\"y\",2]
         2 ok [\"r\",\"x\",1],[\"r\",\"y\",2]
         )";
    check_with(fractured, none, &[]);
    check_with(fractured, reads, &["G-single-item"]);
    let back = "0 ok [\"w\",\"x\",1]\n 0 ok [\"w\",\"x\",2]\n 1 ok [\"r\",\"x\",1]";
    check_with(back, none, &[]);
    check_with(back, sequential, &["G-single-item-realtime"]);
    check_with(back, linearizable, &["cyclic-versions"]);
    // A transaction reads the initial version after another one, and then writes.
    let lost = "0 ok [\"w\",\"x\",2]\n 0 ok [\"r\",\"x\",null],[\"w\",\"x\",3]";
    check_with(lost, sequential, &["G-single-item-process", "cyclic-versions"]);
}

#[test]
fn crashed_transaction_counts_once_it_was_read() {
    let crashed = |seen: &str| {
        format!(
            "(
             0 info [\"append\",\"x\",1],[\"append\",\"y\",1]
             1 ok [\"r\",\"x\",{seen}],[\"r\",\"y\",null]
             )"
        )
    };
    check_kinds(&crashed("[1]"), &["G-single-item"]);
    check_kinds(&crashed("null"), &[]);
}

#[test]
fn malformed_histories_are_undecided() {
    let twice =
        report("0 ok [\"append\",\"x\",1]\n 1 ok [\"append\",\"x\",1]", KeyRules::default());
    assert_eq!(twice.valid, Valid::Unknown);
    assert!(twice.why.unwrap().contains("appended to x twice"));
    let both = report("0 ok [\"append\",\"x\",1],[\"w\",\"y\",1]", KeyRules::default());
    assert_eq!(both.valid, Valid::Unknown);
    let nothing = report("", KeyRules::default());
    assert_eq!(nothing.valid, Valid::True);
}

#[test]
fn a_cycle_is_explained_step_by_step() {
    let report = report(
        "(\n0 ok [\"append\",\"x\",1],[\"append\",\"y\",1]\n1 ok [\"r\",\"x\",[1]],[\"r\",\"y\",null]\n)",
        KeyRules::default(),
    );
    let anomaly = &report.anomalies[0];
    let evidence = shown(anomaly);
    let steps = evidence["steps"].as_array().unwrap();
    let expected = serde_json::json!([
        {"type": "rw", "text": "T1 did not see T2's append of 1 to y",
            "key": "y", "value": null, "value'": 1, "a-mop-index": 1, "b-mop-index": 1},
        {"type": "wr", "text": "T1 read T2's append of 1 to x",
            "key": "x", "value": 1, "a-mop-index": 0, "b-mop-index": 0},
    ]);
    assert_eq!(serde_json::Value::Array(steps.clone()), expected);
    assert_eq!(evidence["cycle"], serde_json::json!([3, 2, 3]));
    for words in ["T1 did not see T2's append of 1 to y", "read T2's append of 1 to x"] {
        assert!(anomaly.explanation.contains(words), "{}", anomaly.explanation);
    }
}

/// Whenever the check is stopped, the verdict must be unknown and state the reason.
#[test]
fn a_stopped_check_is_never_valid() {
    for workload in [Workload::Append, Workload::Register] {
        let history = simulate(Load::new(workload, Isolation::StrictSerializable, 1));
        let options = Options { workload: Some(workload), ..Options::default() };
        let within = |limit: u32| {
            let polls = AtomicU32::new(0);
            let stop = || polls.fetch_add(1, Ordering::Relaxed) >= limit;
            (check_until(&history, &options, &stop), polls.load(Ordering::Relaxed))
        };
        let (whole, limit) = within(u32::MAX);
        assert_eq!(whole.valid, Valid::True);
        assert!(limit > 5, "asked {limit} times");
        for enough in 0..limit {
            let (report, _) = within(enough);
            assert_eq!(report.valid, Valid::Unknown, "{enough} of {limit}");
            assert!(report.why.unwrap().contains("time"));
            assert!(report.models.values().all(|valid| *valid == Valid::Unknown));
        }
    }
    // Anomalies that were found before still count.
    let text = "0 ok [\"r\",\"x\",[1]]\n 0 ok [\"append\",\"y\",1]\n 0 ok [\"r\",\"y\",[1]]";
    let polls = AtomicU32::new(0);
    let stop = || polls.fetch_add(1, Ordering::Relaxed) > 0;
    let report = check_until(&history(text), &Options::default(), &stop);
    assert_eq!(report.valid, Valid::False);
    assert_eq!(report.anomalies[0].kind, "garbage-read");
}

/// The strongest model that each isolation level satisfies.
const LEVELS: [(Isolation, &str); 5] = [
    (Isolation::StrictSerializable, "strict-serializable"),
    (Isolation::Serializable, "serializable"),
    (Isolation::Snapshot, "strong-snapshot-isolation"),
    (Isolation::ReadCommitted, "strong-read-committed"),
    (Isolation::ReadUncommitted, "none"),
];

#[test]
fn levels_show_only_anomalies_that_they_allow() {
    let mut seen: Vec<KindSet> = Vec::new();
    for (isolation, model) in LEVELS {
        let mut kinds = KindSet::EMPTY;
        let forbidden = Family::Transactions.find(model).map_or(KindSet::EMPTY, Model::forbids);
        for seed in 0..30 {
            for workload in [Workload::Append, Workload::Register] {
                let load = Load { transactions: 300, ..Load::new(workload, isolation, seed) };
                let load = Load { keys: 4, ..load };
                let linearizable = isolation == Isolation::StrictSerializable;
                let keys =
                    KeyRules { sequential: linearizable, linearizable, ..KeyRules::default() };
                let options = Options { workload: Some(workload), keys, ..Options::default() };
                let report = check(&simulate(load), &options);
                let found: KindSet = report.anomalies.iter().filter_map(AnomalyKind::of).collect();
                assert!(
                    found.and(forbidden).is_empty(),
                    "{isolation:?} {workload} seed {seed}: {:#?}",
                    report.anomalies
                );
                kinds = kinds.or(found);
            }
        }
        seen.push(kinds);
    }
    let must_show: [&[Kind]; 5] = [
        &[],
        &[Kind::GSingleItemRealtime],
        &[Kind::G2Item],
        &[Kind::GSingleItem, Kind::LostUpdate, Kind::G2Item],
        &[Kind::G1a, Kind::G1b, Kind::G0, Kind::DirtyUpdate],
    ];
    for (at, kinds) in must_show.iter().enumerate() {
        for kind in *kinds {
            assert!(seen[at].contains(*kind), "{:?} lacks {kind}: {:?}", LEVELS[at].0, seen[at]);
        }
    }
    assert_eq!(seen[0], KindSet::EMPTY);
}

#[test]
fn what_a_history_does_not_record_is_no_anomaly() {
    // Successive operations, each as its name, input, outcome and output (`=` repeats the input).
    let valid = |ops: &[[&str; 4]]| {
        let events = ops.iter().enumerate().flat_map(|(process, &[f, input, outcome, output])| {
            [("invoke", input.into()), (outcome, output.replace('=', input))].map(|(kind, of)| {
                let head = format!(r#""time":0,"process":{process},"type":"{kind}","f":"{f}""#);
                format!("{{{head},\"value\":{of}}}\n")
            })
        });
        let history = jsonl::read(events.collect::<String>().as_bytes(), "test").unwrap();
        check(&history, &Options::default()).valid
    };
    let ok = |ops| ["txn", ops, "ok", "="];
    let (one, none) = (r#"[["r",1,1]]"#, r#"[["r",1,null]]"#);
    let placeholder = ["txn", r#"[["r",2,0],["w",1,1]]"#, "info", "="];
    assert_eq!(valid(&[placeholder, ok(one)]), Valid::True);
    assert_eq!(valid(&[ok(r#"[["insert",1,1]]"#), ["txn", none, "ok", "null"]]), Valid::True);
    assert_eq!(valid(&[["init", r#"{"1":1}"#, "fail", "="], ok(none)]), Valid::True);
    assert_eq!(valid(&[["write", "[1,1]", "ok", "="], ok(one)]), Valid::Unknown);
}

#[test]
fn a_cycle_of_derived_overwrites_is_no_dirty_write() {
    let text = r#"0 ok ["r","b",1],["r","a",null]
        1 ok ["w","a",1],["w","x",1],["r","c",null]
        2 ok ["w","c",1]
        3 ok ["r","c",1],["r","d",null]
        4 ok ["w","d",1],["w","b",1],["w","x",2]"#;
    let limits = serial::Options::default();
    let report = isolation::check(&history(text), &[Model::SnapshotIsolation], &limits);
    assert_eq!(report.anomalies[0].kind, "G-nonadjacent-item");
}

#[test]
fn cycles_of_different_orders_do_not_add_up_to_a_long_fork() {
    let unique = r#"0 ok ["r","y",null],["w","z",1],["w","x",1]
        1 ok ["r","z",null],["w","y",1],["w","x",2]"#;
    let repeated = r#"0 ok ["w","x",1]
        1 ok ["r","x",1],["w","x",2],["w","z",1]
        2 ok ["r","x",1],["r","z",1],["w","x",1]"#;
    for (text, kind) in [(unique, "G-single-item"), (repeated, "no-order")] {
        let limits = serial::Options::default();
        let report = isolation::check(&history(text), &[Model::SnapshotIsolation], &limits);
        assert_eq!(report.anomalies[0].kind, kind);
    }
}

#[test]
fn repeated_values_neither_hide_nor_invent_anomalies() {
    let valid = |model, text| {
        let (models, if_order_unknown) = (vec![model], IfOrderUnknown::Search);
        check(&history(text), &Options { models, if_order_unknown, ..Options::default() }).valid
    };
    let garbage = r#"0 ok ["w",1,1]
        0 ok ["w",1,1]
        0 ok ["r",1,9]"#;
    assert_eq!(valid(Model::ReadUncommitted, garbage), Valid::False);
    let retried = r#"0 ok ["w",2,1]
        0 info ["r",2,1],["w",2,2],["w",1,1]
        1 ok ["r",2,1],["w",2,3],["w",1,1]
        1 ok ["r",1,1]"#;
    assert_eq!(valid(Model::Serializable, retried), Valid::True);
    // Client 0 read the element that client 1 appended, not its own.
    let appended_twice = r#"0 ok ["r",1,[1]],["r",2,[7]],["append",1,1]
        1 ok ["append",1,1],["append",2,7]"#;
    assert_eq!(valid(Model::Serializable, appended_twice), Valid::Unknown);
    // Client 2 may have read key 3 from client 0, and seen client 1 only after it missed key 1.
    let seen_later = r#"0 ok ["w",3,1]
        1 ok ["w",3,1],["w",1,1],["w",2,1]
        2 ok ["r",3,1],["r",1,null],["r",2,1]"#;
    assert_eq!(valid(Model::MonotonicAtomicView, seen_later), Valid::Unknown);
}

#[test]
fn a_second_read_must_see_the_own_write_too() {
    let report = report(r#"0 ok ["w",1,1],["r",1,1],["r",1,null]"#, KeyRules::default());
    assert_eq!(report.models["read-committed"], Valid::False);
}

#[test]
fn missed_writes_are_explained_in_the_terms_of_the_history() {
    for (lines, expected) in [
        (r#"0 ok ["w",7,1];0 ok ["w",8,1];0 ok ["r",7,null]"#, "'s write of 7: it read 7 = null"),
        (r#"0 ok ["append","x",1];0 ok ["r","x",[]]"#, "'s append of 1 to x"),
        (r#"0 ok ["append","x",1],["r","x",[]]"#, "then reads x without the element 1"),
    ] {
        let (history, limits) = (history(&lines.replace(';', "\n")), serial::Options::default());
        let why = isolation::check(&history, &[Model::SessionCausal], &limits).why.unwrap();
        assert!(why.contains(expected) && !why.contains("before the initial state"), "{why}");
    }
}

#[test]
fn frequent_flaws_do_not_crowd_out_others() {
    let lines = [r#"0 ok ["w",1,1],["r",1,null]"#, r#"0 ok ["r",2,9]"#].map(|line| [line; 40]);
    let (history, limits) = (history(&lines.concat().join("\n")), serial::Options::default());
    let found = isolation::check(&history, &[Model::SessionCausal], &limits).anomalies;
    assert!(found.iter().filter(|anomaly| anomaly.kind == "garbage-read").count() > 4);
}

#[test]
fn causal_lists_have_an_order() {
    let valid = |list: &str| {
        let text = format!("0 ok [\"append\",1,1]\n0 ok [\"append\",1,2]\n1 ok [\"r\",1,{list}]");
        check_causal_lists(&history(&text), &|| false).valid
    };
    assert_eq!(["[1,2]", "[2,1]", "[1,1]"].map(valid), [Valid::True, Valid::False, Valid::False]);
    let unmerged = r#"0 ok ["append",1,1],["append",2,1]
        1 ok ["append",1,2],["append",2,2]
        2 ok ["r",2,[2]]
        3 ok ["r",1,[1]]"#;
    assert_eq!(check_causal_lists(&history(unmerged), &|| false).valid, Valid::Unknown);
}

#[test]
fn reads_in_different_orders_hide_no_certain_violation_of_causality() {
    let fork = r#"5 ok ["append",9,1];6 ok ["append",9,2];7 ok ["r",9,[1,2]];8 ok ["r",9,[2,1]]"#;
    for (lines, valid) in [
        (r#"0 ok ["append",1,1];1 ok ["r",1,[1]]"#, Valid::Unknown),
        (r#"0 ok ["append",1,1];1 ok ["r",1,[1,1]]"#, Valid::False),
        (r#"0 ok ["append",1,1],["append",1,2];1 ok ["r",1,[2,1]]"#, Valid::False),
        (r#"0 ok ["append",1,1];0 ok ["append",1,2];1 ok ["r",1,[2,1]]"#, Valid::False),
    ] {
        let lists = history(&format!("{lines};{fork}").replace(';', "\n"));
        assert_eq!(check_causal_lists(&lists, &|| false).valid, valid, "{lines}");
    }
}

#[test]
fn a_list_shows_all_its_writers() {
    let text = r#"0 ok ["append",1,1],["append",2,1]
        1 ok ["append",1,2]
        2 ok ["r",1,[1,2]],["r",2,[]]"#;
    assert_eq!(report(text, KeyRules::default()).models["causal-cerone"], Valid::False);
}

#[test]
fn an_order_against_the_rules_for_keys_proves_nothing() {
    let skew = r#"0 ok ["w",1,1]
        1 ok ["w",2,1]
        (
        2 ok ["r",1,1],["w",2,2]
        3 ok ["r",2,1],["w",1,2]
        )"#;
    let keys = KeyRules { linearizable: true, ..KeyRules::default() };
    let options = Options { keys, if_order_unknown: IfOrderUnknown::Search, ..Options::default() };
    let models = check(&history(skew), &options).models;
    assert_eq!(models["update-serializable"], Valid::False);
    assert_eq!(models["read-atomic"], Valid::True);
}

#[test]
fn the_search_follows_rules_that_order_only_some_versions() {
    let valid = |sequential, model, text| {
        let keys = KeyRules { sequential, ..KeyRules::default() };
        let (models, if_order_unknown) = (vec![model], IfOrderUnknown::Search);
        let options = Options { models, keys, if_order_unknown, ..Options::default() };
        check(&history(text), &options).valid
    };
    // If client 2 wrote x in order, both writes of y precede both reads of y.
    let partial = r#"0 ok ["w","y",1],["w","c",1]
        1 ok ["w","y",2],["w","d",1]
        2 ok ["r","c",1],["r","d",1],["w","x",1]
        2 ok ["w","x",2],["w","b",1]
        3 ok ["r","b",1],["r","y",1]
        4 ok ["r","b",1],["r","y",2]"#;
    assert_eq!(valid(false, Model::Serializable, partial), Valid::True);
    assert_eq!(valid(true, Model::Serializable, partial), Valid::False);
    assert_eq!(valid(true, Model::ReadAtomic, partial), Valid::True);
    // The rules do not apply to a key with a repeated value.
    let repeated = r#"1 ok ["w","x",7]
        1 ok ["w","x",7]
        0 ok ["w","x",1]
        0 ok ["w","x",2]
        0 ok ["r","x",1]"#;
    assert_eq!(valid(true, Model::Serializable, repeated), Valid::Unknown);
}

#[test]
fn a_read_without_a_result_does_not_interrupt_its_session() {
    let event = |kind, ops| {
        format!(r#"{{"time":0,"process":0,"type":"{kind}","f":"txn","value":{ops}}}"#) + "\n"
    };
    let (write, read) = (r#"[["w","x",1]]"#, r#"[["r","x",null]]"#);
    let text = [(write, write), (read, "null"), (read, read)]
        .map(|(input, output)| event("invoke", input) + &event("ok", output));
    let keys = KeyRules { sequential: true, ..KeyRules::default() };
    let options = Options { models: vec![Model::Serializable], keys, ..Options::default() };
    let history = jsonl::read(text.concat().as_bytes(), "test").unwrap();
    assert_eq!(check(&history, &options).valid, Valid::False);
}

#[test]
fn linearizable_lists_allow_read_skew_but_no_stale_read() {
    let options = Options {
        models: vec![Model::ReadCommitted],
        keys: KeyRules { linearizable: true, ..KeyRules::default() },
        if_order_unknown: IfOrderUnknown::Search,
        ..Options::default()
    };
    let stale = "0 ok [\"append\",1,1],[\"append\",2,1]\n1 ok [\"r\",2,[1]],[\"r\",1,[]]";
    assert_eq!(check(&history(stale), &options).valid, Valid::False);
    assert_eq!(check(&history(&format!("(\n{stale}\n)")), &options).valid, Valid::True);
    let fuzzy = "(\n0 ok [\"append\",1,1]\n1 ok [\"r\",1,[]],[\"r\",1,[1]]\n)";
    assert_eq!(check(&history(fuzzy), &options).valid, Valid::True);
    let backwards = "(\n0 ok [\"append\",1,1]\n1 ok [\"r\",1,[1]],[\"r\",1,[]]\n)";
    assert_eq!(check(&history(backwards), &options).valid, Valid::False);
    let forked = r#"0 ok ["append",1,1];1 ok ["append",1,2];2 ok ["r",1,[1,2]];3 ok ["r",1,[2,1]]"#;
    let options = Options { models: vec![Model::ReadUncommitted], ..options };
    assert_eq!(check(&history(&forked.replace(';', "\n")), &options).valid, Valid::False);
}

#[test]
fn dirty_writes_of_registers_need_committed_writers() {
    let text = r#"0 info ["w","x",1],["w","y",1]
        1 ok ["w","x",2],["w","y",2]
        2 ok ["r","x",1],["r","y",2]
        2 ok ["r","x",2],["r","y",1]"#;
    let options = Options {
        models: vec![Model::ReadUncommitted],
        keys: KeyRules { sequential: true, ..KeyRules::default() },
        if_order_unknown: IfOrderUnknown::Search,
        ..Options::default()
    };
    assert_eq!(check(&history(text), &options).valid, Valid::Unknown);
    assert_eq!(check(&history(&text.replace("info", "ok")), &options).valid, Valid::False);
}

#[test]
fn a_search_that_gives_up_says_that_only_the_rules_were_applied() {
    // Either order of the writes of x closes a cycle, but only together with one of y.
    let text = r#"(
        0 ok ["w","x",1],["w","a",1]
        1 ok ["w","x",2],["w","b",1]
        2 ok ["w","y",1],["w","c",1]
        3 ok ["w","y",2],["w","d",1]
        4 ok ["r","x",1],["r","c",1],["r","d",1]
        5 ok ["r","x",2],["r","c",1],["r","d",1]
        6 ok ["r","y",1],["r","a",1],["r","b",1]
        7 ok ["r","y",2],["r","a",1],["r","b",1]
        )"#;
    let (models, workload) = (vec![Model::Serializable], Some(Workload::Register));
    let if_order_unknown = IfOrderUnknown::Refute;
    let options = Options { models, workload, if_order_unknown, ..Options::default() };
    let stopped_after = |polls| {
        let polled = AtomicU32::new(0);
        check_until(&history(text), &options, &|| polled.fetch_add(1, Ordering::Relaxed) >= polls)
    };
    assert_eq!(stopped_after(u32::MAX).valid, Valid::False);
    let passed: Vec<_> = (0..100).map(stopped_after).filter(|it| it.valid == Valid::True).collect();
    assert_ne!(passed, []);
    assert!(passed.into_iter().all(|it| it.why.unwrap().starts_with("valid by Elle's rules")));
}

#[test]
fn the_rule_of_a_promise_does_not_refute_read_uncommitted() {
    let text = r#"(
        0 ok ["w","y",1],["r","x",1],["w","x",2]
        1 ok ["w","x",1],["r","y",1],["w","y",2]
        )"#;
    for workload in [Workload::Register, Workload::ClosedPredicate] {
        let options = Options {
            models: vec![Model::Serializable],
            workload: Some(workload),
            keys: KeyRules { reads_before_writes: true, ..KeyRules::default() },
            if_order_unknown: IfOrderUnknown::Refute,
            everything: true,
            ..Options::default()
        };
        let report = check(&history(text), &options);
        assert_eq!(report.models["read-committed"], Valid::False);
        assert_ne!(report.models["read-uncommitted"], Valid::False);
    }
}

#[test]
fn rows_that_nobody_inserted_may_be_older_than_the_history() {
    let excerpt = history("0 ok [\"rp\",true,{\"1\":5}],[\"delete\",1]\n0 ok [\"rp\",true,{}]");
    let (whole, _) = excerpt.with_earlier_writes().unwrap();
    assert_eq!(check(&whole, &Options::default()).valid, Valid::True);
}

#[test]
fn an_anomaly_that_may_be_hidden_is_not_called_absent() {
    let valid = |kind, text| {
        let options = Options {
            models: vec![Model::ReadUncommitted],
            anomalies: KindSet::EMPTY.with(kind),
            if_order_unknown: IfOrderUnknown::Search,
            ..Options::default()
        };
        check(&history(text), &options).valid
    };
    let stale = r#"0 ok ["w",1,1]
        0 ok ["w",1,2]
        0 ok ["r",1,1]"#;
    assert_eq!(valid(Kind::G2, stale), Valid::True);
    assert_ne!(valid(Kind::G2Process, stale), Valid::True);
    let aborted = r#"0 ok ["w",1,1]
        0 ok ["w",1,1]
        0 fail ["w",1,2]
        0 ok ["r",1,2]"#;
    assert_ne!(valid(Kind::G1a, aborted), Valid::True);
    let skew = r#"0 ok ["r",1,[]],["append",2,1]
        1 ok ["r",2,[]],["append",1,1]"#;
    assert_eq!(valid(Kind::WriteSkew, skew), Valid::False);
    assert_ne!(valid(Kind::GUpdate, skew), Valid::True);
    assert_eq!(valid(Kind::GCursor, skew), Valid::True);
    let lost = r#"0 ok ["r",1,[]],["append",1,1],["r",1,[1]]
        1 ok ["r",1,[]],["append",1,2],["r",1,[2]]"#;
    assert_ne!(valid(Kind::GSingle, lost), Valid::True);
    assert_ne!(valid(Kind::GCursor, lost), Valid::True);
    assert_eq!(valid(Kind::G1, lost), Valid::True);
    let overtaken = r#"0 ok ["append",1,1],["r",1,[1]]
        1 ok ["append",1,2]
        2 ok ["r",1,[2,1]]"#;
    assert_ne!(valid(Kind::GSingle, overtaken), Valid::True);
    let second_read = r#"0 ok ["w",1,1]
        1 ok ["r",1,null],["r",1,1],["w",1,2]
        2 ok ["r",1,1],["w",1,3]"#;
    assert_ne!(valid(Kind::LostUpdate, second_read), Valid::True);
}

/// Asserts that it remains open whether a history has an anomaly.
fn check_undecided(kind: Kind, text: &str) {
    let (anomalies, if_order_unknown) = (KindSet::EMPTY.with(kind), IfOrderUnknown::Search);
    let options = Options { anomalies, if_order_unknown, ..Options::default() };
    assert_eq!(check(&history(text), &options).valid, Valid::Unknown, "{text}");
}

#[test]
fn a_retry_may_hide_an_aborted_read() {
    for rest in [r#"["r",1,[1]],["append",1,1]"#, "[\"append\",1,1]\n1 ok [\"r\",1,[1,1]]"] {
        check_undecided(Kind::G1a, &format!("0 fail [\"append\",1,1]\n0 ok {rest}"));
    }
    for (kind, lines) in [
        (
            Kind::LostUpdate,
            r#"0 fail ["w",1,1];1 ok ["r",1,1],["w",1,2]
            0 fail ["w",1,1];1 ok ["r",1,1],["w",1,3]"#,
        ),
        (Kind::DirtyUpdate, r#"0 fail ["append",1,1];1 info ["append",1,2];2 ok ["r",1,[1,2]]"#),
        (
            Kind::DirtyUpdate,
            r#"0 fail ["append",1,1];1 fail ["append",1,2]
            2 ok ["r",1,[1,2]];1 ok ["append",1,2]"#,
        ),
        (Kind::G1b, r#"0 fail ["w",1,1],["w",1,2];0 ok ["r",1,1],["w",1,1]"#),
        (
            Kind::G1b,
            r#"1 ok ["append",1,4],["append",1,5]
            0 fail ["append",1,2];0 ok ["r",1,[4,2]],["append",1,2]"#,
        ),
    ] {
        check_undecided(kind, &lines.replace(';', "\n"));
    }
}

#[test]
fn a_dirty_read_may_show_the_appends_of_two_attempts() {
    for (retried, model, expected) in [
        (1, Model::ReadUncommitted, Valid::Unknown),
        (2, Model::ReadUncommitted, Valid::False),
        (1, Model::ReadCommitted, Valid::False),
    ] {
        let text = format!(
            r#"0 fail ["append",1,{retried}]
            0 ok ["append",1,1],["append",1,2]
            1 ok ["r",1,[1,1,2]]"#
        );
        let options = Options { models: vec![model], ..Options::default() };
        assert_eq!(check(&history(&text), &options).valid, expected, "{text}");
    }
}

#[test]
fn a_wrong_read_may_hide_another_anomaly() {
    let updates = |list: &str| {
        format!(
            r#"0 info ["append","x",1]
            1 ok ["append","x",4],["append","x",5]
            2 ok ["r","x",{list}],["append","x",2]
            3 ok ["r","x",{list}],["append","x",3]"#
        )
    };
    check_undecided(Kind::LostUpdate, &updates("[1,1]"));
    check_undecided(Kind::LostUpdate, &format!("{}\n4 ok [\"r\",\"x\",[4,5]]", updates("[1]")));
    let vanished = r#"0 init {"x":1}
        1 ok ["delete","x"]
        2 ok ["r","x",1],["rp",true,{}]"#;
    check_undecided(Kind::Internal, vanished);
    let aborted = r#"0 init {"x":0}
        1 fail ["w","x",1],["w","x",2]
        2 ok ["r","x",1]"#;
    check_undecided(Kind::G1b, aborted);
    let built_on = r#"0 fail ["append","x",1]
        1 ok ["append","x",2],["r","x",[1,2]]"#;
    check_undecided(Kind::DirtyUpdate, built_on);
}

#[test]
fn circular_reads_may_hide_a_long_fork() {
    // In each path, a transaction misses or reads an append of the next one. The long fork is
    // ABIJKCDLMNA; the walks ABGBEA and CDHDFC are shorter.
    let (misses, reads) = (["ABE", "CDF"], ["BGB", "EA", "DHD", "FC", "BIJKC", "DLMNA"]);
    let mut txns = vec![Vec::new(); 14];
    for (at, path) in misses.iter().chain(&reads).enumerate() {
        for pair in path.as_bytes().windows(2) {
            let [a, b] = [pair[0], pair[1]].map(|name| usize::from(name - b'A'));
            let (reader, writer, seen) = if at < misses.len() { (a, b, "") } else { (b, a, "1") };
            let key = 100 * a + b;
            txns[reader].push(format!(r#"["r",{key},[{seen}]]"#));
            txns[writer].push(format!(r#"["append",{key},1]"#));
        }
    }
    let lines: Vec<String> = txns.iter().map(|ops| format!("0 ok {}", ops.join(","))).collect();
    check_undecided(Kind::GNonadjacent, &lines.join("\n"));
}

#[test]
fn an_initial_value_does_not_say_which_rows_existed() {
    let mut rows = history(r#"0 ok ["r",1,0],["insert",2,1]"#);
    rows.set_initial(Value::Int(0));
    assert_eq!(check(&rows, &Options::default()).valid, Valid::Unknown);
}

#[test]
fn registers_do_not_skip_initial_rows() {
    let options = Options { workload: Some(Workload::Register), ..Options::default() };
    let report = check(&history("0 init {\"x\":5}\n0 ok [\"r\",\"x\",null]"), &options);
    assert!(report.why.unwrap().contains("`init` at event 0 is not a transaction"));
}

#[test]
fn only_dirty_reads_may_disagree_on_the_order_of_a_list() {
    let forked = r#"0 ok ["append",1,1]
        1 ok ["append",1,2]
        2 ok ["r",1,[1,2]]
        3 ok ["r",1,[2,1]]"#;
    let model = |model| Options { models: vec![model], ..Options::default() };
    let without = |kind| Options { anomalies: KindSet::EMPTY.with(kind), ..Options::default() };
    for options in [model(Model::ReadUncommitted), without(Kind::G0), without(Kind::G1c)] {
        assert_eq!(check(&history(forked), &options).valid, Valid::Unknown);
        assert_eq!(check(&history(&format!("(\n{forked}\n)")), &options).valid, Valid::True);
    }
    assert_eq!(check(&history(forked), &model(Model::ReadCommitted)).valid, Valid::False);
}

#[test]
fn a_read_is_intermediate_if_both_attempts_overwrote_its_value() {
    let anomalies = KindSet::EMPTY.with(Kind::G1b);
    let options =
        Options { anomalies, if_order_unknown: IfOrderUnknown::Search, ..Options::default() };
    let (first, both) = (r#"["w",1,1]"#, r#"["w",1,1],["w",1,2]"#);
    for (aborted, valid) in [(both, Valid::False), (first, Valid::Unknown)] {
        let text = format!("0 fail {aborted}\n0 ok {both}\n1 ok [\"r\",1,1]");
        assert_eq!(check(&history(&text), &options).valid, valid, "{text}");
    }
    for (a, b, valid) in
        [(both, both, Valid::False), (first, both, Valid::True), (both, first, Valid::True)]
    {
        let text = format!("0 fail {a}\n0 fail {b}\n1 ok [\"r\",1,1]");
        assert_eq!(check(&history(&text), &options).valid, valid, "{text}");
    }
    let after_retry = r#"0 fail ["append",1,1]
        0 ok ["append",1,1]
        1 ok ["append",1,2],["append",1,3]
        2 ok ["r",1,[1,2]]"#;
    assert_eq!(check(&history(after_retry), &options).valid, Valid::False);
}

#[test]
fn doubts_about_dirty_reads_add_up() {
    let disputed = r#"0 ok ["append",1,1],["append",2,1]
        1 ok ["append",1,2],["append",2,2]
        2 ok ["r",1,[1,2]],["r",2,[2,1]]
        3 ok ["r",2,[1,2]]
        5 info ["append",5,1]
        6 ok ["r",5,[1]]
        7 ok ["append",5,2],["r",5,[2]]"#;
    let anomalies = KindSet::EMPTY.with(Kind::G0).with(Kind::LostUpdate);
    let options =
        Options { anomalies, if_order_unknown: IfOrderUnknown::Search, ..Options::default() };
    assert_eq!(check(&history(&disputed.replace("info", "ok")), &options).valid, Valid::False);
    let disputed = history(disputed);
    for limit in (0..100).chain([u32::MAX]) {
        let polls = AtomicU32::new(0);
        let stop = || polls.fetch_add(1, Ordering::Relaxed) >= limit;
        let report = check_until(&disputed, &options, &stop);
        assert_eq!(report.valid, Valid::Unknown, "{limit}");
        assert!(polls.into_inner() <= limit || !report.why.unwrap().contains("dirty"), "{limit}");
    }
    let keys = KeyRules { linearizable: true, ..KeyRules::default() };
    assert_eq!(check(&disputed, &Options { keys, ..options }).valid, Valid::False);
}

#[test]
fn a_dirty_read_does_not_hide_a_dirty_write() {
    let text = r#"0 fail ["append",1,7],["append",1,8]
        1 ok ["r",1,[7,8]]
        2 ok ["append",1,2],["append",2,2]
        3 ok ["append",1,3],["append",2,3]
        4 ok ["r",1,[2,3]],["r",2,[3,2]]"#;
    let options = Options { models: vec![Model::ReadUncommitted], ..Options::default() };
    let valid = |text: &str| check(&history(text), &options).valid;
    for text in [text.to_owned(), text.replace("fail", "info")] {
        assert_eq!(valid(&text), Valid::False);
        assert_eq!(valid(&text.replace("[3,2]", "[2,3]")), Valid::True);
    }
    let built_on = format!("(\n{text}").replace("[7,8]", "[7,8,2]").replace("4 ok", ")\n4 ok");
    assert_eq!(valid(&built_on), Valid::False);
    assert_ne!(valid(&built_on.replace("[3,2]", "[2,3]")), Valid::False);
    // The database may have repeated the append of 2 after the rollback.
    assert_ne!(valid(&built_on.replace("[2,3]", "[3,2]")), Valid::False);
    // The last reader need not wait for the writers.
    let concurrent = format!("(\n{text}\n)").replace("[7,8]", "[7,8,2]");
    assert_eq!(valid(&concurrent), Valid::False);
    assert_eq!(valid(&concurrent.replace("fail", "info")), Valid::False);
    assert_ne!(valid(&concurrent.replace("[3,2]", "[2,3]")), Valid::False);
}

#[test]
fn an_append_that_the_longest_read_lacks_may_hide_a_dirty_write() {
    let text = r#"(
        1 ok ["append",1,1],["append",2,1]
        2 ok ["append",1,2]
        3 ok ["append",1,3],["append",2,3]
        4 ok ["r",1,[1,2]]
        5 ok ["r",1,[1,3]]
        )
        6 ok ["r",2,[3,1]]"#;
    let options = Options { models: vec![Model::ReadUncommitted], ..Options::default() };
    let valid = |text: &str| check(&history(text), &options).valid;
    assert_eq!(valid(text), Valid::Unknown);
    for read in ["[1,2]]", "[1,3]]"] {
        assert_eq!(valid(&text.replace(read, "[1]]")), Valid::False);
    }
}

#[test]
fn a_dirty_read_in_another_order_shows_no_dirty_write() {
    let text = r#"(
        1 ok ["r",1,[2,3]]
        2 ok ["append",1,2],["append",2,2],["append",3,2]
        3 ok ["append",1,3],["append",2,3],["append",3,3]
        )
        4 ok ["r",1,[3,2]],["r",2,[3,2]],["r",3,[3,2]]"#;
    let options = Options { models: vec![Model::ReadUncommitted], ..Options::default() };
    let valid = |text: &str| check(&history(text), &options).valid;
    assert_eq!(valid(text), Valid::Unknown);
    assert_eq!(valid(&text.replace("3,[3,2]", "3,[2,3]")), Valid::False);
    // A second dirty write does not help if it needs a transaction of unknown outcome.
    let unsure = r#"5 info ["append",5,5],["append",6,5]
        6 ok ["append",5,6],["append",6,6]
        7 ok ["r",5,[5,6]],["r",6,[6,5]]"#;
    assert_eq!(valid(&format!("{text}\n{unsure}")), Valid::Unknown);
}

#[test]
fn a_dirty_read_in_another_order_shows_no_other_cycle() {
    let text = r#"(
        1 ok ["append",1,1],["r",2,[1]]
        2 ok ["append",1,2],["append",2,1]
        3 ok ["r",1,[1,2]]
        )
        4 ok ["r",1,[2,1]]"#;
    check_undecided(Kind::G1c, text);
}

#[test]
fn a_long_chain_of_unknown_outcomes_is_followed_in_one_pass() {
    let link = |at: u32| format!("{at} info [\"r\",{at},1],[\"w\",{},1]\n", at + 1);
    let chain: Vec<String> = (0..20_000).map(link).collect();
    let text = chain.concat() + r#"20000 ok ["r",20000,1]"#;
    let options = Options { everything: false, ..Options::default() };
    assert_eq!(check(&history(&text), &options).anomalies[0].kind, "garbage-read");
}

#[test]
fn a_dirty_read_does_not_show_that_its_writer_committed() {
    let text = r#"0 info ["append",1,1],["append",2,1]
        1 ok ["r",1,[1]]
        2 ok ["append",1,2],["append",2,2]
        3 ok ["r",2,[2]]"#;
    let valid = |model, text: &str| {
        check(&history(text), &Options { models: vec![model], ..Options::default() }).valid
    };
    assert_eq!(valid(Model::ReadUncommitted, text), Valid::Unknown);
    assert_eq!(valid(Model::ReadCommitted, text), Valid::False);
    assert_eq!(valid(Model::ReadUncommitted, &text.replace("info", "ok")), Valid::False);
    let skew = r#"0 info ["append",1,1],["append",2,1]
        1 ok ["r",1,[]],["r",2,[1]]"#;
    check_undecided(Kind::GSingle, skew);
    let retried = r#"2 fail ["append",3,1],["append",4,1]
        3 ok ["r",3,[]],["r",4,[1]]
        2 ok ["append",3,1],["append",4,1]"#;
    check_undecided(Kind::GSingle, &format!("{skew}\n{retried}"));
}

#[test]
fn an_append_that_was_rolled_back_is_no_lost_update() {
    let text = r#"0 fail ["append",1,1]
        1 ok ["r",1,[1]]
        2 ok ["append",1,2],["r",1,[2]]"#;
    check_undecided(Kind::LostUpdate, text);
    check_undecided(Kind::LostUpdate, &text.replace("fail", "info"));
    check_undecided(Kind::LostUpdate, &format!("{text}\n0 ok [\"append\",1,1]"));
}

#[test]
fn a_cycle_that_several_models_forbid_is_one_anomaly() {
    let text = r#"0 ok ["insert","x",2]
        1 ok ["rp",true,{}],["rp",true,{"x":2}]"#;
    let options = Options { models: vec![Model::SnapshotIsolation], ..Options::default() };
    assert_eq!(check(&history(text), &options).anomalies.len(), 1);
}

#[test]
fn initial_rows_must_agree() {
    for (again, valid) in [(5, Valid::True), (6, Valid::Unknown)] {
        let text = format!("0 init {{\"x\":5}}\n1 ok [\"r\",\"x\",5]\n2 init {{\"x\":{again}}}");
        assert_eq!(check(&history(&text), &Options::default()).valid, valid);
    }
}

#[test]
fn a_late_init_writes_nothing() {
    let text = r#"0 init {"x":5}
        1 ok ["insert","x",6]
        2 init {"x":5}
        1 ok ["r","x",6]"#;
    assert_eq!(check(&history(text), &Options::default()).valid, Valid::Unknown);
}

#[test]
fn writes_that_are_missing_from_the_table_raise_no_alarm() {
    let op = |f: &str, input: &str, output: &str| {
        let event = |(kind, value)| {
            format!(r#"{{"time":0,"process":0,"type":"{kind}","f":"{f}","value":{value}}}"#) + "\n"
        };
        [("invoke", input), ("ok", output)].map(event).concat()
    };
    let txn = |ops| op("txn", ops, ops);
    for (f, input, output, why) in [
        ("clear", "null", "null", "is not a transaction"),
        ("txn", r#"[["delete","x"]]"#, "[]", "is malformed"),
    ] {
        let text = txn(r#"[["insert","x",1]]"#) + &op(f, input, output) + &txn(r#"[["r","x"]]"#);
        let report = check(&jsonl::read(text.as_bytes(), "test").unwrap(), &Options::default());
        assert!(report.why.unwrap().contains(why), "{text}");
    }
}

#[test]
fn causal_consistency_of_many_sessions_can_be_stopped() {
    let lines: Vec<String> = (0..70).map(|at| format!(r#"{at} ok ["w",{at},1]"#)).collect();
    let writes = history(&lines.join("\n"));
    for (is_late, valid) in [(false, Valid::True), (true, Valid::Unknown)] {
        let stop = || is_late;
        let options = serial::Options { stop: Some(&stop), ..serial::Options::default() };
        assert_eq!(isolation::check(&writes, &[Model::SessionCausal], &options).valid, valid);
    }
}

#[test]
fn initial_elements_are_no_garbage() {
    for (ops, valid) in [
        (r#"["r",1,[1,2]],["append",1,3],["r",1,[1,2,3]]"#, Valid::True),
        (r#"["r",1,[1]],["append",1,3]"#, Valid::False),
        (r#"["r",1,null],["append",1,3]"#, Valid::False),
        (r#"["r",1,[1,2,4]],["append",1,3]"#, Valid::False),
        (r#"["append",1,2],["r",1,[1,2,2]]"#, Valid::Unknown),
    ] {
        let mut lists = history(&format!("0 ok {ops}"));
        lists.set_initial(Value::list([Value::Int(1), Value::Int(2)]));
        assert_eq!(check(&lists, &Options::default()).valid, valid, "{ops}");
        assert_eq!(check_causal_lists(&lists, &|| false).valid, valid, "{ops}");
        lists.set_initial(Value::str("a"));
        assert_eq!(check(&lists, &Options::default()).valid, Valid::Unknown, "{ops}");
        assert_eq!(check_causal_lists(&lists, &|| false).valid, Valid::Unknown, "{ops}");
    }
}

#[test]
fn unread_appends_may_hide_an_anomaly_until_their_order_is_found() {
    let appends = history("0 ok [\"append\",1,1]\n1 ok [\"append\",1,2]");
    for (everything, valid) in [(true, Valid::True), (false, Valid::Unknown)] {
        let (anomalies, if_order_unknown) = (KindSet::EMPTY.with(Kind::G2), IfOrderUnknown::Search);
        let options = Options { anomalies, if_order_unknown, everything, ..Options::default() };
        assert_eq!(check(&appends, &options).valid, valid);
    }
}

#[test]
fn read_committed_and_read_atomic_can_be_stopped() {
    let reads: Vec<String> = (0..300).map(|key| format!(r#"["r",{key},null]"#)).collect();
    let reads = history(&format!("0 ok {}", reads.join(",")));
    for model in [Model::SessionReadCommitted, Model::SessionReadAtomic] {
        for (is_late, valid) in [(false, Valid::True), (true, Valid::Unknown)] {
            let stop = || is_late;
            let options = serial::Options { stop: Some(&stop), ..serial::Options::default() };
            assert_eq!(isolation::check(&reads, &[model], &options).valid, valid, "{model}");
        }
    }
}

#[test]
fn an_explanation_keeps_the_order_of_a_session() {
    let early = r#"0 ok ["w","x",1]
        0 ok ["w","x",1]
        0 ok ["w","y",1]
        1 ok ["r","y",1]
        1 ok ["w","x",5]
        1 ok ["w","q",1]
        0 ok ["r","q",1]
        0 ok ["r","x",1]
        0 ok ["w","x",2]"#;
    // Only in long histories does the explanation start from the writers of the key.
    let others = (0..400).map(|value| format!("\n2 ok [\"w\",\"z\",{value}]"));
    let long = history(&others.fold(early.to_owned(), |all, line| all + &line));
    let options = serial::Options::default();
    let report = isolation::check(&long, &[Model::StrongSessionSerializable], &options);
    let explanation = &report.anomalies[0].explanation;
    assert!(explanation.contains(r#"w "x" 5"#), "{explanation}");
    assert!(!explanation.contains(r#"w "x" 2"#), "{explanation}");
}
