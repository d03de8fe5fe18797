//! Tests rows and reads by predicate: each anomaly with a history that shows it.

use crate::transactions_support::notation::history;
use crate::transactions_support::shown;
use quorate_checkers::format::{Format, Options as Reading, read};
use quorate_checkers::history::History;
use quorate_checkers::models::Family;
use quorate_checkers::transactions::{
    AnomalyKind, IfOrderUnknown, KeyRules, Options, Workload, check,
};
use quorate_checkers::verdict::{CheckerReport, Valid};
use std::collections::BTreeSet;
use std::fmt::Write;

fn checked(history: &History, model: &str, wfr: bool) -> CheckerReport {
    let keys = KeyRules { reads_before_writes: wfr, ..KeyRules::default() };
    let models = vec![Family::Transactions.find(model).unwrap()];
    let workload = Some(Workload::ClosedPredicate);
    check(history, &Options { workload, models, keys, ..Options::default() })
}

fn expect(report: &CheckerReport, expected: &[&str]) {
    let kinds: BTreeSet<&str> = report.anomalies.iter().map(|a| a.kind.as_str()).collect();
    assert_eq!(kinds, expected.iter().copied().collect(), "{report:#?}");
    assert_eq!(report.valid == Valid::False, !expected.is_empty(), "{report:#?}");
    assert_eq!(report.details["workload"], "closed-predicate");
    for anomaly in &report.anomalies {
        assert!(!anomaly.ops.is_empty() && !anomaly.explanation.is_empty(), "{anomaly:?}");
    }
}

/// Asserts the anomalies in a history that violate strict serializability.
fn check_kinds(text: &str, expected: &[&str]) {
    expect(&checked(&history(text), "strict-serializable", false), expected);
}

/// Asserts the anomalies in a history that violate this model.
fn check_model(text: &str, model: &str, expected: &[&str]) {
    expect(&checked(&history(text), model, false), expected);
}

/// Returns a history of committed transactions, each given as its process, its begin and end, and
/// its operations.
fn timed(txns: &[(u32, u32, u32, &str)]) -> History {
    let mut events: Vec<(u32, String)> = Vec::new();
    for (process, begin, end, ops) in txns {
        for (at, kind) in [(begin, "invoke"), (end, "ok")] {
            let mut line = String::new();
            write!(line, r#"{{"type":"{kind}","process":{process},"f":"txn","value":[{ops}]}}"#)
                .unwrap();
            events.push((*at, line));
        }
    }
    events.sort();
    let lines: Vec<String> = events.into_iter().map(|event| event.1).collect();
    let text = lines.join("\n");
    read(text.as_bytes(), "test", Format::ElleJson, Reading::default()).unwrap().history
}

const SKEW: &str = r#"(
    0 ok ["rp",true,{}],["insert","x",1]
    1 ok ["rp",true,{}],["insert","y",1]
    )"#;

#[test]
fn write_skew_through_a_predicate() {
    check_kinds(SKEW, &["G2"]);
    // Only the predicates reveal the anomaly, and snapshot isolation allows it.
    check_model(SKEW, "repeatable-read", &[]);
    check_model(SKEW, "snapshot-isolation", &[]);
    let updates = r#"0 init {"x":0,"y":0}
        (
        0 ok ["rp",["=",1],{}],["w","x",1]
        1 ok ["rp",["=",1],{}],["w","y",1]
        )"#;
    check_kinds(updates, &["G2"]);
    let divided = r#"(
        0 ok ["rp",["mod",2,0],{}],["insert","x",2]
        1 ok ["rp",["mod",2,0],{}],["insert","y",3],["insert","z",4]
        )"#;
    check_kinds(divided, &["G2"]);
    // The row that the other transaction inserted does not match.
    let apart = r#"(
        0 ok ["rp",["mod",2,0],{}],["insert","x",2]
        1 ok ["rp",["mod",2,0],{}],["insert","y",3]
        )"#;
    check_kinds(apart, &[]);
}

#[test]
fn fractured_reads_and_long_forks() {
    let half = r#"(
        0 ok ["insert","x",1],["insert","y",1]
        1 ok ["rp",true,{"x":1}]
        )"#;
    check_kinds(half, &["G-single"]);
    check_model(half, "snapshot-isolation", &["G-single"]);
    check_model(half, "consistent-view", &["G-single"]);
    check_model(half, "read-committed", &[]);
    let fork = r#"(
        0 ok ["insert","x",1]
        1 ok ["insert","y",1]
        2 ok ["rp",true,{"x":1}]
        3 ok ["rp",true,{"y":1}]
        )"#;
    check_kinds(fork, &["G-nonadjacent"]);
    check_model(fork, "snapshot-isolation", &["G-nonadjacent"]);
}

#[test]
fn circular_information_flow_through_missing_rows() {
    let found = r#"(
        0 ok ["rp",true,{"y":2}],["w","x",1]
        1 ok ["rp",true,{"x":1}],["w","y",2]
        )"#;
    check_kinds(found, &["G1c"]);
    // Each must have seen the other's write; otherwise it would have found the row.
    let written = r#"0 init {"x":0,"y":0}
        (
        0 ok ["rp",["=",0],{"x":0}],["w","x",1]
        1 ok ["rp",["=",0],{"y":0}],["w","y",1]
        )"#;
    check_kinds(written, &["G1c"]);
    check_model(written, "read-committed", &["G1c"]);
    let deleted = r#"0 init {"x":0,"y":0}
        (
        0 ok ["delete","x",null],["rp",true,{}]
        1 ok ["delete","y",null],["rp",true,{}]
        )"#;
    check_kinds(deleted, &["G1c"]);
    let by_key = r#"0 init {"x":0,"z":0}
        (
        0 ok ["r","z",3],["delete","x",null]
        1 ok ["r","x",null],["insert","y",2]
        2 ok ["r","y",2],["w","z",3]
        )"#;
    check_kinds(by_key, &["G1c"]);
}

#[test]
fn a_delete_that_may_have_found_no_row_need_not_conflict() {
    let valid = |text: &str, model| checked(&history(text), model, false).valid;
    let skew = r#"(
        0 ok ["r","a",null],["delete","x",null],["w","b",1]
        1 ok ["r","b",null],["delete","x",null],["w","a",2]
        )"#;
    assert_eq!(valid(skew, "snapshot-isolation"), Valid::Unknown);
    assert_eq!(valid(skew, "serializable"), Valid::False);
    // Both had the row in their snapshots.
    let found = format!("0 init {{\"x\":0}}\n{skew}");
    assert_eq!(valid(&found, "snapshot-isolation"), Valid::False);
    let lost = r#"0 ok ["insert","x",1]
        0 ok ["delete","x",null]
        0 ok ["r","x",1]"#;
    assert_eq!(valid(lost, "strong-session-snapshot-isolation"), Valid::False);
}

#[test]
fn a_row_that_was_read_may_be_gone_before_its_delete() {
    let valid = |text: &str, model| checked(&history(text), model, false).valid;
    let replaced = r#"0 ok ["insert","x",1]
        (
        0 ok ["r","x",1],["delete","x",null],["r","x",5]
        1 ok ["delete","x",null]
        2 ok ["insert","x",5]
        )"#;
    assert_eq!(valid(replaced, "read-committed"), Valid::Unknown);
    assert_eq!(valid(replaced, "snapshot-isolation"), Valid::False);
    let kept = replaced.replace(r#"["r","x",5]"#, r#"["r","x",1]"#);
    assert_eq!(valid(&kept, "read-committed"), Valid::False);
    let restored = replaced.replace('5', "1");
    assert_eq!(valid(&restored, "read-committed"), Valid::Unknown);
    assert_eq!(valid(&restored, "snapshot-isolation"), Valid::False);
    let gone = r#"0 init {"x":1}
        0 ok ["r","x",1],["delete","x"]
        1 ok ["r","x",1],["r","x",null],["delete","x"]"#;
    assert_eq!(valid(gone, "cursor-stability"), Valid::Unknown);
    assert_eq!(valid(gone, "snapshot-isolation"), Valid::False);
    for (predicate, expected) in [("true", Valid::Unknown), (r#"["=",2]"#, Valid::False)] {
        let text = gone.replace(r#"["r","x",null]"#, &format!(r#"["rp",{predicate},{{}}]"#));
        assert_eq!(valid(&text, "cursor-stability"), expected, "{predicate}");
    }
}

#[test]
fn a_missing_row_may_have_been_a_dirty_read() {
    let valid = |first: &str, model: &str| {
        let text = format!(
            r#"0 init {{"x":0}}
            0 {first}
            1 ok ["r","x",null],["w","x",1]
            2 ok ["r","x",1],["delete","x"]"#
        );
        checked(&history(&text), model, true).valid
    };
    for dirty in [r#"fail ["delete","x"]"#, r#"ok ["delete","x"],["insert","x",5]"#] {
        assert_eq!(valid(dirty, "read-uncommitted"), Valid::True);
        assert_eq!(valid(dirty, "read-committed"), Valid::False);
    }
    assert_eq!(valid(r#"fail ["w","x",5]"#, "read-uncommitted"), Valid::False);
}

#[test]
fn a_cycle_that_a_dirty_read_explains_is_certain_only_if_both_are_forbidden() {
    let valid = |first: &str, names: &[&str]| {
        let text = format!(
            r#"0 init {{"x":0}}
            0 {first}
            1 ok ["r","x",null],["w","x",1]
            2 ok ["r","x",1],["delete","x"]"#
        );
        let anomalies = names.iter().map(|name| AnomalyKind::from_name(name).unwrap()).collect();
        let options = Options { anomalies, deletes_always_write: true, ..Options::default() };
        check(&history(&text), &options).valid
    };
    assert_eq!(valid(r#"fail ["delete","x"]"#, &["G1c"]), Valid::Unknown);
    assert_eq!(valid(r#"fail ["delete","x"]"#, &["G1c", "G1a"]), Valid::False);
    assert_eq!(valid(r#"fail ["w","x",5]"#, &["G1c"]), Valid::False);
}

#[test]
fn a_dirty_read_of_another_row_excuses_no_aborted_read() {
    let text = r#"0 ok ["insert","x",1],["w","x",2]
        1 fail ["insert","y",4]
        2 ok ["r","y",4],["r","x",1]"#;
    let anomalies = [AnomalyKind::G1a].into_iter().collect();
    expect(&check(&history(text), &Options { anomalies, ..Options::default() }), &["G1a"]);
}

#[test]
fn a_dirty_read_of_another_value_excuses_no_intermediate_read() {
    let text = r#"0 fail ["insert","x",4]
        1 ok ["r","x",4],["w","x",1],["w","x",2]
        2 ok ["r","x",1]"#;
    let anomalies = [AnomalyKind::G1b].into_iter().collect();
    expect(&check(&history(text), &Options { anomalies, ..Options::default() }), &["G1b"]);
}

#[test]
fn two_doubtful_cycles_are_no_certain_one() {
    let text = r#"0 info ["insert",1,1],["insert",2,1]
        1 ok ["r",1,1],["r",2,null]
        2 ok ["insert",3,1],["insert",4,1]
        3 fail ["delete",4]
        4 ok ["r",3,1],["r",4,null]"#;
    let anomalies = [AnomalyKind::GSingle].into_iter().collect();
    let if_order_unknown = IfOrderUnknown::Search;
    let options = Options { anomalies, if_order_unknown, ..Options::default() };
    assert_eq!(check(&history(text), &options).valid, Valid::Unknown);
}

#[test]
fn read_skew_that_the_search_finds_may_be_a_dirty_read_too() {
    for (aborted, expected) in [("x", Valid::Unknown), ("z", Valid::False)] {
        let text = format!(
            r#"0 init {{"x":0,"y":0}}
            1 fail ["w","{aborted}",1]
            2 ok ["rp",["=",0],{{"y":0}}]
            3 ok ["w","x",3],["w","y",1]"#
        );
        let anomalies = [AnomalyKind::GSingle].into_iter().collect();
        let options = Options { anomalies, ..Options::default() };
        assert_eq!(check(&history(&text), &options).valid, expected);
    }
}

#[test]
fn a_row_of_unknown_outcome_may_have_been_a_dirty_read() {
    let valid = |outcome: &str| {
        let text = format!(
            r#"0 ok ["r","x",1],["w","x",2]
            0 {outcome} ["insert","x",1]"#
        );
        checked(&history(&text), "strong-session-read-uncommitted", true).valid
    };
    assert_eq!(["ok", "info", "fail"].map(valid), [Valid::False, Valid::Unknown, Valid::True]);
}

#[test]
fn initial_rows_precede_all_transactions() {
    let by_key = r#"0 init {"x":0,"z":0}
        (
        0 ok ["delete","x",null],["insert","y",1]
        1 ok ["r","y",1],["r","z",null]
        )"#;
    check_model(by_key, "read-committed", &["garbage-read"]);
    let text = r#"0 init {"x":0}
        1 ok ["r","x",null]"#;
    let report = checked(&history(text), "serializable", false);
    let words = "read nil from x, although the row always existed";
    assert!(report.why.as_ref().unwrap().contains(words), "{report:#?}");
}

#[test]
fn missed_matching_rows() {
    let missed = r#"0 init {"5":3}
        1 ok ["rp",["mod",2,1],{}],["rp",["=",3],{}]"#;
    check_model(missed, "serializable", &["predicate-read-miss"]);
    let report = checked(&history(missed), "serializable", false);
    assert_eq!(report.anomalies.len(), 2);
    let words =
        "read by predicate [\"mod\",2,1] and did not find 5, although every version of it matches";
    assert!(report.anomalies[0].explanation.contains(words), "{report:#?}");
    let report = checked(&history(&format!(r#"{missed},["w",5,4]"#)), "serializable", false);
    assert!(report.anomalies[0].explanation.contains("5 before changing it"), "{report:#?}");
    // Only the weakest level has no requirements for reads.
    for model in ["snapshot-isolation", "read-atomic", "repeatable-read", "read-committed"] {
        check_model(missed, model, &["predicate-read-miss"]);
    }
    check_model(missed, "read-uncommitted", &[]);
    // A write that may have hidden the row explains the read, but an aborted one does not.
    let hidden = r#"0 init {"x":3}
        (
        1 ok ["w","x",4]
        2 ok ["rp",["=",3],{}]
        )"#;
    check_kinds(hidden, &[]);
    check_kinds(&hidden.replace("1 ok", "1 info"), &[]);
    check_kinds(&hidden.replace("1 ok", "1 fail"), &["G1a"]);
    let overwritten = hidden.replace("4]", "4],[\"w\",\"x\",3]");
    check_model(&overwritten, "read-committed", &["G1b"]);
    check_model(&overwritten, "read-uncommitted", &[]);
    check_kinds(
        r#"0 init {"x":3}
        1 ok ["rp",["=",4],{"x":3}]"#,
        &["predicate-read-miss"],
    );
}

#[test]
fn wrong_single_reads() {
    check_kinds("(\n0 fail [\"insert\",\"x\",1]\n1 ok [\"rp\",true,{\"x\":1}]\n)", &["G1a"]);
    check_kinds(
        r#"(
        0 ok ["insert","x",1],["w","x",2]
        1 ok ["rp",true,{"x":1}]
        )"#,
        &["G1b"],
    );
    check_kinds(r#"0 ok ["rp",true,{"x":1}]"#, &["garbage-read"]);
    check_kinds(r#"0 ok ["rp",true,{"x":1}],["insert","x",1]"#, &["future-read"]);
    // The transaction does not find the row that it inserted, or finds one that it deleted.
    check_kinds(r#"0 ok ["insert","x",1],["rp",["=",1],{}]"#, &["internal"]);
    check_kinds(
        r#"0 init {"x":1}
        0 ok ["delete","x",null],["rp",true,{"x":1}]"#,
        &["internal"],
    );
    check_kinds(
        r#"0 init {"x":0}
        (
        0 ok ["r","x",0],["w","x",1]
        1 ok ["r","x",0],["w","x",2]
        )"#,
        &["G2-item", "lost-update"],
    );
}

#[test]
fn a_read_after_a_write_is_checked_like_any_other() {
    for (read, expected) in [
        (r#"["r","x",9]"#, &["internal", "garbage-read"][..]),
        (r#"["rp",true,{"x":1}]"#, &["internal", "G1a"]),
        (r#"["r","x",2]"#, &["internal", "G1b"]),
        (r#"["r","x",6],["w","x",6]"#, &["internal", "future-read"]),
        (r#"["rp",true,{}]"#, &["internal", "predicate-read-miss"]),
        (r#"["r","x",3]"#, &["internal"]),
        (r#"["w","x",6],["r","x",4]"#, &["internal"]),
    ] {
        let text = format!(
            r#"0 init {{"x":0}}
            1 fail ["w","x",1]
            2 ok ["w","x",2],["w","x",3]
            3 ok ["w","x",4],{read}"#
        );
        check_kinds(&text, expected);
    }
}

#[test]
fn crashed_transaction_counts_if_only_it_explains_a_read() {
    let crashed = |seen: &str| {
        format!(
            r#"0 init {{"x":0}}
            (
            0 info ["w","x",1],["insert","y",1]
            1 ok ["rp",["=",0],{seen}],["r","y",null]
            )"#
        )
    };
    check_kinds(&crashed("{}"), &["G-single"]);
    check_kinds(&crashed(r#"{"x":0}"#), &[]);
    // Another transaction with an unknown outcome may have hidden the row too.
    let either = crashed("{}").replace("(\n", "(\n2 info [\"delete\",\"x\",null]\n");
    check_kinds(&either, &[]);
}

#[test]
fn version_order_from_a_rule() {
    let fractured = history(
        r#"0 init {"x":0}
        (
        0 ok ["r","x",0],["w","x",1]
        1 ok ["r","x",1],["w","x",2],["insert","y",1]
        2 ok ["r","x",1],["rp",["=",1],{"x":1,"y":1}]
        )"#,
    );
    let report = checked(&fractured, "serializable", true);
    expect(&report, &["G-single-item"]);
    assert!(report.anomalies[0].evidence.cycle.is_some(), "{report:#?}");
    // Without the rule, no single cycle proves the anomaly, but every order of the writes has a
    // cycle.
    let report = checked(&fractured, "serializable", false);
    expect(&report, &["G-single-item"]);
    assert_eq!(
        report.anomalies[0].evidence.more["cases"].as_array().unwrap().len(),
        2,
        "{report:#?}"
    );
}

const V: &str = r#"["insert","v",1]"#;
const U: &str = r#"["insert","u",2]"#;
const NO_V: &str = r#"["rp",["=",1],{}]"#;
const NO_U: &str = r#"["rp",["=",2],{}]"#;

#[test]
fn sessions_and_real_time() {
    let stale = format!("{{}} ok {V}\n {{}} ok {NO_V}");
    let by = |first: &str, second: &str| stale.replacen("{}", first, 1).replacen("{}", second, 1);
    check_kinds(&by("0", "0"), &["G-single-process"]);
    check_kinds(&by("0", "1"), &["G-single-realtime"]);
    check_model(&by("0", "1"), "strong-session-serializable", &[]);
    check_model(&by("0", "0"), "serializable", &[]);

    // Process 0 inserts v and then does not find u, whose writer did not find v. There are no
    // other conflicts.
    let missed = format!("{NO_V},{U}");
    let skew = |second: u32| timed(&[(0, 1, 10, V), (second, 11, 30, NO_U), (5, 2, 20, &missed)]);
    expect(&checked(&skew(0), "strict-serializable", false), &["G2-process"]);
    expect(&checked(&skew(1), "strict-serializable", false), &["G2-realtime"]);
    expect(&checked(&skew(1), "strong-session-serializable", false), &[]);
    expect(&checked(&skew(0), "strong-session-snapshot-isolation", false), &[]);

    // Here another transaction on the cycle read u.
    let seen = format!(r#"["r","u",2],{NO_V}"#);
    let fork = |second: u32| {
        timed(&[(0, 1, 10, V), (second, 11, 20, NO_U), (5, 5, 15, U), (6, 2, 100, &seen)])
    };
    expect(&checked(&fork(0), "strict-serializable", false), &["G-nonadjacent-process"]);
    expect(&checked(&fork(1), "strict-serializable", false), &["G-nonadjacent-realtime"]);
    expect(
        &checked(&fork(0), "strong-session-snapshot-isolation", false),
        &["G-nonadjacent-process"],
    );
    expect(&checked(&fork(1), "strong-snapshot-isolation", false), &["G-nonadjacent-realtime"]);
}

#[test]
fn a_cycle_is_explained_in_words() {
    let report = checked(&history(SKEW), "serializable", false);
    let anomaly = &report.anomalies[0];
    let expected = serde_json::json!([
        {"type": "rwp", "text": "T1 read by predicate true and did not see T2's insert of y = 1",
            "key": "y", "value": "unborn", "value'": 1, "a-mop-index": 0, "b-mop-index": 1},
        {"type": "rwp", "text": "T2 read by predicate true and did not see T1's insert of x = 1",
            "key": "x", "value": "unborn", "value'": 1, "a-mop-index": 0, "b-mop-index": 1},
    ]);
    assert_eq!(shown(anomaly)["steps"], expected);
    assert!(anomaly.explanation.contains("rp true {}, insert x 1"), "{}", anomaly.explanation);
    let words = |text: &str, part: &str| {
        let report = checked(&history(text), "strict-serializable", false);
        assert!(report.why.as_ref().unwrap().contains(part), "{report:#?}");
    };
    words(
        r#"(
        0 ok ["insert","x",4],["insert","y",5]
        1 ok ["rp",["=",4],{}],["r","y",5]
        )"#,
        "read by predicate [\"=\",4] and did not see T2's insert of x = 4",
    );
    words(
        r#"0 init {"x":0,"y":0}
        (
        0 ok ["rp",["=",0],{"x":0}],["w","x",1]
        1 ok ["rp",["=",0],{"y":0}],["w","y",1]
        )"#,
        "read by predicate [\"=\",0] and did not find x, which T1's write of x = 1 explains",
    );
}

#[test]
fn undecidable_histories_are_not_valid() {
    // It is undefined what an insertion does if the row exists.
    let twice = "0 ok [\"insert\",\"x\",1]\n 1 ok [\"insert\",\"x\",1]\n 2 ok [\"r\",\"x\",1]";
    let report = checked(&history(twice), "serializable", false);
    assert_eq!(report.valid, Valid::Unknown);
    assert!(report.why.unwrap().contains("an insertion may replace an existing row"));
    let nonsense = checked(&history(r#"0 ok ["rp",["<",3],{}]"#), "serializable", false);
    assert_eq!(nonsense.valid, Valid::Unknown);
    assert!(nonsense.why.unwrap().contains("expected a predicate"));
    let lists = history("0 ok [\"append\",\"x\",1]\n 0 ok [\"rp\",true,{}]");
    assert_eq!(checked(&lists, "serializable", false).valid, Valid::Unknown);
    for rows in [SKEW, "0 init {\"x\":0}\n 1 ok [\"r\",\"x\",0]"] {
        assert_eq!(Workload::guess(&history(rows)), Ok(Workload::ClosedPredicate));
    }
}

#[test]
fn a_row_with_too_many_possible_writers_is_unknown() {
    // Each insertion may follow the delete of any other transaction.
    let txn = |value| format!("0 ok [\"insert\",\"x\",{value}],[\"delete\",\"x\"]\n");
    let text: String = (0..10_100).map(txn).collect();
    let report = checked(&history(&text), "serializable", false);
    assert_eq!(report.valid, Valid::Unknown);
    assert!(report.why.unwrap().contains("possible writers"));
}
