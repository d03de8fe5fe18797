//! Tests the check of snapshot isolation with the database's own timestamps.

use quorate_checkers::history::{History, jsonl};
use quorate_checkers::transactions::timestamps;
use quorate_checkers::verdict::Valid;
use std::fmt::Write as _;

/// Returns a history of successive transactions, each given as `process, value, timestamps`.
fn history(txns: &[(u32, &str, &str)]) -> History {
    let mut text = String::new();
    for (process, value, stamps) in txns {
        for (kind, extra) in [("invoke", ""), ("ok", *stamps)] {
            let _ = writeln!(
                text,
                "{{\"time\":0,\"process\":{process},\"type\":\"{kind}\",\"f\":\"txn\",\
                 \"value\":{value}{extra}}}"
            );
        }
    }
    jsonl::read(text.as_bytes(), "test").unwrap()
}

#[track_caller]
fn check(txns: &[(u32, &str, &str)], valid: Valid, kinds: &[&str]) {
    let report = timestamps::check(&history(txns), true);
    let found: Vec<&str> = report.anomalies.iter().map(|anomaly| anomaly.kind.as_str()).collect();
    assert_eq!((report.valid, &found[..]), (valid, kinds), "{report:?}");
    assert_eq!(report.why.is_some(), valid != Valid::True);
}

const FIRST: &str = r#","start-ts":1,"commit-ts":5"#;

#[test]
fn snapshots_contain_all_earlier_commits() {
    let first = (0, r#"[["r","x",null],["w","x",1],["r","x",1]]"#, FIRST);
    let early = (1, r#"[["r","x",null]]"#, r#","start-ts":4"#);
    let late = (2, r#"[["r","x",1],["w","y",2]]"#, r#","start-ts":5,"commit-ts":6"#);
    check(&[first, early, late], Valid::True, &[]);
    let stale = (1, r#"[["r","x",null]]"#, r#","start-ts":6"#);
    check(&[first, stale], Valid::False, &["stale-snapshot-read"]);
    let huge = (1, r#"[["r","x",null]]"#, r#","start-ts":9223372036854775808"#);
    check(&[first, huge], Valid::False, &["stale-snapshot-read"]);
    let ahead = (1, r#"[["r","x",1]]"#, r#","start-ts":4"#);
    check(&[first, ahead], Valid::False, &["stale-snapshot-read"]);
    let forgets = (1, r#"[["w","y",3],["r","y",4]]"#, r#","start-ts":7,"commit-ts":8"#);
    check(&[forgets], Valid::False, &["internal"]);
}

#[test]
fn overwriting_a_change_since_the_snapshot_is_a_conflict() {
    let first = (0, r#"[["w","x",1]]"#, FIRST);
    let second = (1, r#"[["w","x",2]]"#, r#","start-ts":3,"commit-ts":7"#);
    check(&[first, second], Valid::False, &["write-conflict"]);
    let other = (1, r#"[["w","y",2]]"#, r#","start-ts":3,"commit-ts":7"#);
    check(&[first, other], Valid::True, &[]);
}

#[test]
fn snapshots_of_a_session_must_not_go_back() {
    let first = (0, r#"[["w","x",1]]"#, FIRST);
    let second = (0, r#"[["r","x",null]]"#, r#","start-ts":4"#);
    check(&[first, second], Valid::False, &["stale-snapshot"]);
    let plain = timestamps::check(&history(&[first, second]), false);
    assert_eq!(plain.valid, Valid::True, "plain snapshot isolation allows it");
    let back = (1, r#"[["w","x",1]]"#, r#","start-ts":9,"commit-ts":8"#);
    check(&[back], Valid::False, &["time-goes-back"]);
}

#[test]
fn snapshots_without_a_commit_between_them_are_the_same() {
    let first = (0, r#"[["w","x",1]]"#, FIRST);
    let late = (1, r#"[["r","x",1]]"#, r#","start-ts":10"#);
    let early = (1, r#"[["r","x",1]]"#, r#","start-ts":8"#);
    check(&[first, late, early], Valid::True, &[]);
    let between = (0, r#"[["w","y",1]]"#, r#","start-ts":6,"commit-ts":9"#);
    check(&[first, between, late, early], Valid::False, &["stale-snapshot"]);
    let backdated = (1, r#"[["w","y",1]]"#, r#","start-ts":8,"commit-ts":8"#);
    check(&[first, late, backdated], Valid::False, &["stale-snapshot"]);
}

#[test]
fn equal_start_and_commit_timestamps_imply_serializability() {
    let first = (0, r#"[["w","x",1]]"#, r#","start-ts":5,"commit-ts":5"#);
    let second = (1, r#"[["r","x",1],["w","x",2]]"#, r#","start-ts":6,"commit-ts":6"#);
    let report = timestamps::check(&history(&[first, second]), true);
    assert_eq!(report.models.get("strong-session-serializable"), Some(&Valid::True));
    let spread = timestamps::check(&history(&[(0, r#"[["w","x",1]]"#, FIRST)]), true);
    assert_eq!(spread.models.len(), 1, "{spread:?}");
}

#[test]
fn writers_with_the_same_single_timestamp_may_come_in_any_order() {
    const TIE: &str = r#","start-ts":5,"commit-ts":5"#;
    let (one, two) = ((0, r#"[["w","x",1]]"#, TIE), (1, r#"[["w","x",2]]"#, TIE));
    let sees = (2, r#"[["r","x",1],["w","y",1]]"#, TIE);
    let misses = (2, r#"[["r","x",null],["w","y",1]]"#, TIE);
    let later = (3, r#"[["r","x",1]]"#, r#","start-ts":7"#);
    let before_own = (0, r#"[["r","y",null]]"#, TIE);
    for open in [&[sees, one][..], &[one, misses], &[one, two, later], &[before_own, one]] {
        let report = timestamps::check(&history(open), true);
        assert_eq!((report.valid, report.models.len()), (Valid::True, 0), "{open:?}");
    }
    let three = (2, r#"[["w","x",3]]"#, r#","start-ts":6,"commit-ts":6"#);
    let own_future = (0, r#"[["r","x",1],["w","x",1]]"#, TIE);
    let snapshot = (1, r#"[["r","x",null]]"#, TIE);
    let differs = [one, two, later, (4, r#"[["r","x",2]]"#, r#","start-ts":8"#)];
    for wrong in [&[one, two, three, later][..], &[own_future], &[one, snapshot], &differs] {
        check(wrong, Valid::False, &["stale-snapshot-read"]);
    }
}

#[test]
fn transactions_without_timestamps_prove_nothing() {
    let none = (1, r#"[["w","y",1]]"#, "");
    assert!(!timestamps::has_timestamps(&history(&[none])));
    let reads = (0, r#"[["r","y",1],["w","x",1]]"#, FIRST);
    assert!(timestamps::has_timestamps(&history(&[none, reads])));
    let report = timestamps::check(&history(&[none, reads]), true);
    assert_eq!((report.valid, report.models.len()), (Valid::True, 0));
}

#[test]
fn snapshots_agree_on_writers_without_timestamps() {
    let first = (0, r#"[["w","x",1]]"#, FIRST);
    let open = (1, r#"[["w","x",2],["w","y",2]]"#, "");
    let sees = (2, r#"[["r","x",2]]"#, r#","start-ts":7"#);
    for misses in [r#"[["r","x",1]]"#, r#"[["r","y",null]]"#] {
        check(&[first, open, sees, (3, misses, r#","start-ts":6"#)], Valid::True, &[]);
        for stamp in [r#","start-ts":7"#, r#","start-ts":8"#] {
            let txns = [first, open, sees, (3, misses, stamp)];
            check(&txns, Valid::False, &["stale-snapshot-read"]);
        }
    }
    let running = (3, r#"[["w","y",3]]"#, r#","start-ts":4,"commit-ts":9"#);
    check(&[first, open, sees, running], Valid::False, &["stale-snapshot-read"]);
    let (again, back) = ((4, first.1, ""), (3, r#"[["r","x",1]]"#, r#","start-ts":8"#));
    check(&[first, open, sees, again, back], Valid::Unknown, &[]);
    let stale = (0, r#"[["r","z",null]]"#, r#","start-ts":4"#);
    check(&[first, open, sees, again, back, stale], Valid::False, &["stale-snapshot"]);
    let (hidden, late) = ((3, r#"[["w","x",3],["w","z",3]]"#, ""), r#"[["r","x",2],["r","z",3]]"#);
    check(&[first, open, sees, hidden, (4, late, r#","start-ts":8"#)], Valid::True, &[]);
}

#[test]
fn a_writer_without_timestamps_keeps_its_place_in_its_session() {
    let open = (0, r#"[["w","x",1]]"#, r#","commit-ts":3"#);
    let own = (0, r#"[["r","y",null]]"#, r#","start-ts":5"#);
    let misses = |stamp| (1, r#"[["r","x",null]]"#, stamp);
    let sees = |stamp| (1, r#"[["r","x",1]]"#, stamp);
    let (early, same) = (r#","start-ts":4"#, own.2);
    for wrong in [[open, own, misses(same)], [own, open, sees(early)]] {
        check(&wrong, Valid::False, &["stale-snapshot-read"]);
        assert_eq!(timestamps::check(&history(&wrong), false).valid, Valid::True);
    }
    check(&[open, own, misses(early)], Valid::True, &[]);
    check(&[own, open, sees(same)], Valid::True, &[]);
}

#[test]
fn timestamps_that_are_no_integers_are_not_ignored() {
    for stamps in [r#","start-ts":"3""#, r#","start-ts":3,"commit-ts":3.5"#] {
        let txn = (0, r#"[["w","x",1]]"#, stamps);
        assert!(timestamps::has_timestamps(&history(&[txn])));
        check(&[txn], Valid::Unknown, &[]);
    }
}

#[test]
fn only_writers_need_a_commit_timestamp() {
    let reads = (0, r#"[["r","x",1]]"#, r#","start-ts":7,"commit-ts":0"#);
    check(&[(1, r#"[["w","x",1]]"#, FIRST), reads], Valid::True, &[]);
    check(&[(1, r#"[["w","x",1]]"#, r#","start-ts":1"#), reads], Valid::True, &[]);
}

#[test]
fn timestamps_prove_nothing_about_lists() {
    check(&[(0, r#"[["append","x",1],["r","x",[5]]]"#, FIRST)], Valid::Unknown, &[]);
}

#[test]
fn operations_that_are_no_transactions_prove_nothing() {
    let text = r#"{"time":0,"process":0,"type":"invoke","f":"read"}
{"time":1,"process":0,"type":"ok","f":"read","value":7,"start-ts":3}"#;
    let report = timestamps::check(&jsonl::read(text.as_bytes(), "test").unwrap(), true);
    assert!(report.models.is_empty(), "{report:?}");
    assert_eq!(report.valid, Valid::Unknown);
}
