//! Tests with histories of logs, each with one anomaly.

use super::*;
use crate::support::{history, history_of, kinds};
use crate::verdict::Valid;

/// Checks operations given as `process f argument result`. A result that starts with `fail` or
/// `info` has that outcome.
fn checked(operations: &[[&str; 4]]) -> CheckerReport {
    let event = |[process, f, argument, result]: &[&str; 4]| {
        let (kind, value) = match result.split_once(' ') {
            Some((kind @ ("fail" | "info"), value)) => (kind, value),
            _ => ("ok", *result),
        };
        [format!("{process} invoke {f} - {argument}"), format!("{process} {kind} {f} - {value}")]
    };
    check(&history_of(operations.iter().flat_map(event)))
}

const ONE: [&str; 4] = ["0", "send", r#"[["send","a",1]]"#, r#"[["send","a",[0,1]]]"#];
const TWO: [&str; 4] = ["0", "send", r#"[["send","a",2]]"#, r#"[["send","a",[1,2]]]"#];
const THREE: [&str; 4] = ["0", "send", r#"[["send","a",3]]"#, r#"[["send","a",[4,3]]]"#];
const ALL: [&str; 4] = ["9", "poll", r#"[["poll"]]"#, r#"[["poll",{"a":[[0,1],[1,2],[4,3]]}]]"#];
const NOTHING: [&str; 4] = ["9", "poll", r#"[["poll"]]"#, r#"[["poll",{}]]"#];
const FROM_START: [&str; 4] = ["9", "assign", r#"{"a":0}"#, r#"{"a":0}"#];

fn poll<'a>(process: &'a str, result: &'a str) -> [&'a str; 4] {
    [process, "poll", r#"[["poll"]]"#, result]
}

#[test]
fn each_violation_has_its_own_type() {
    let only = |operations: &[[&str; 4]], expected: &[&str]| {
        let report = checked(operations);
        let mut found = kinds(&report);
        found.sort_unstable();
        assert_eq!(found, expected, "{operations:?}: {:?}", report.anomalies);
    };
    only(&[ONE, TWO, THREE, ALL], &[]);
    let other = ["1", "send", r#"[["send","a",9]]"#, r#"[["send","a",[1,9]]]"#];
    only(&[ONE, TWO, other, THREE, ALL], &["inconsistent-offsets", "lost-write"]);
    only(
        &[ONE, TWO, ALL, poll("8", r#"[["poll",{"a":[[7,2]]}]]"#)],
        &["duplicate", "thin-air-read"],
    );
    let failed = ["0", "send", r#"[["send","a",3]]"#, r#"fail [["send","a",3]]"#];
    only(&[ONE, TWO, failed, ALL], &["aborted-read"]);
    let own = r#"[["send","a",[4,3]],["poll",{"a":[[4,3]]}]]"#;
    only(
        &[ONE, TWO, ALL, ["1", "txn", r#"[["send","a",3],["poll"]]"#, own]],
        &["precommitted-read", "thin-air-read"],
    );
    let (first, last) = (r#"[["poll",{"a":[[0,1]]}]]"#, r#"[["poll",{"a":[[4,3]]}]]"#);
    only(&[ONE, TWO, THREE, ALL, poll("8", first), poll("8", last)], &["poll-skip"]);
    only(&[ONE, TWO, THREE, ALL, poll("8", first), poll("8", first)], &["nonmonotonic-poll"]);
    let odd = r#"[["poll",{"a":[[0,1],[4,3],[1,2]]}]]"#;
    let within = ["int-nonmonotonic-poll", "int-poll-skip"];
    only(&[ONE, TWO, THREE, ALL, poll("8", odd)], &within);
    only(&[ONE, THREE, TWO, ALL], &["nonmonotonic-send"]);
    let both = r#"[["send","a",[4,3]],["send","a",[1,2]]]"#;
    let both = ["1", "send", r#"[["send","a",3],["send","a",2]]"#, both];
    only(&[ONE, both, ALL], &["int-nonmonotonic-send"]);
}

#[test]
fn a_poll_must_not_begin_before_the_assigned_offset() {
    let why = checked(&[ONE, TWO, THREE, ["9", "assign", r#"{"a":1}"#, "null"], ALL]).why.unwrap();
    assert!(why.ends_with("(offset 0), although it had to continue after offset 0."), "{why}");
}

#[test]
fn transactions_must_not_poll_in_a_circle() {
    let both = |send: &str, poll: &str| format!(r#"[["send",{send}],["poll",{{{poll}}}]]"#);
    let (first, second) =
        (both(r#""a",[0,1]"#, r#""b":[[0,2]]"#), both(r#""b",[0,2]"#, r#""a":[[0,1]]"#));
    let begin = [
        r#"1 invoke txn - [["send","a",1],["poll"]]"#,
        r#"2 invoke txn - [["send","b",2],["poll"]]"#,
    ];
    let report = check(&history(&[
        begin[0],
        begin[1],
        &format!("1 ok txn - {first}"),
        &format!("2 ok txn - {second}"),
    ]));
    assert_eq!(kinds(&report), ["G1c"]);
    let report = check(&history(&[
        begin[0],
        "2 invoke poll - [[\"poll\"]]",
        r#"2 ok poll - [["poll",{"a":[[0,1]]}]]"#,
        r#"3 invoke send - [["send","b",2]]"#,
        r#"3 ok send - [["send","b",[0,2]]]"#,
        &format!("1 ok txn - {first}"),
    ]));
    assert_eq!(kinds(&report), ["G1c-realtime"]);
    assert!(report.anomalies[0].explanation.contains("began after"), "{:?}", report.why);
}

#[test]
fn value_that_was_sent_again_may_be_stored_twice() {
    let send = |result: &'static str| ["0", "send", r#"[["send","a",5]]"#, result];
    let (ok, crashed, failed) = (
        send(r#"[["send","a",[1,5]]]"#),
        send(r#"info [["send","a",5]]"#),
        send(r#"fail [["send","a",5]]"#),
    );
    let again = |[_, f, argument, result]: [&'static str; 4]| ["1", f, argument, result];
    let polled = |offsets: &'static str| poll("9", offsets);
    let (first, both) =
        (polled(r#"[["poll",{"a":[[0,5]]}]]"#), polled(r#"[["poll",{"a":[[0,5],[1,5]]}]]"#));
    assert_eq!(checked(&[crashed, again(ok), both]).valid, Valid::True);
    assert_eq!(checked(&[crashed, again(failed), first]).valid, Valid::True);
    assert_eq!(checked(&[crashed, again(ok), first]).valid, Valid::Unknown);
    let back = checked(&[crashed, again(ok), both, first]);
    assert!(back.anomalies[0].explanation.contains("5 of log a (offset 0)"), "{:?}", back.why);
    let unplaced = poll("9", r#"[["poll",{"a":[[null,1],[null,5],[null,3]]}]]"#);
    assert_eq!(checked(&[ONE, again(ok), THREE, crashed, unplaced]).valid, Valid::Unknown);
    assert_eq!(kinds(&checked(&[failed, again(ok), both])), ["duplicate"]);
    assert_eq!(kinds(&checked(&[failed, again(failed), first])), ["aborted-read"]);
    assert_eq!(kinds(&checked(&[failed, first, again(failed)])), ["aborted-read"]);
}

#[test]
fn reading_a_log_to_its_end_must_return_all_messages() {
    let end = [NOTHING, NOTHING, NOTHING];
    let with = |operations: &[[&'static str; 4]]| checked(&[operations, &end].concat());
    assert_eq!(with(&[ONE, TWO, THREE, FROM_START, ALL]).valid, Valid::True);
    // A consumer got the last message once, but it is gone later.
    let two = poll("9", r#"[["poll",{"a":[[0,1],[1,2]]}]]"#);
    let once = poll("8", r#"[["poll",{"a":[[4,3]]}]]"#);
    assert_eq!(kinds(&with(&[ONE, TWO, THREE, once, FROM_START, two])), ["unseen"]);
    assert_eq!(checked(&[ONE, TWO, THREE, once, FROM_START, two]).valid, Valid::True);
    let gap = poll("9", r#"[["poll",{"a":[[0,1],[4,3]]}]]"#);
    let missed = ["int-poll-skip", "lost-write"];
    assert_eq!(kinds(&with(&[ONE, TWO, THREE, FROM_START, gap])), missed);
}

#[test]
fn a_slow_poll_may_return_a_message_after_the_empty_polls() {
    let [begin, empty] = [r#"9 invoke poll - [["poll"]]"#, r#"9 ok poll - [["poll",{}]]"#];
    let start = [
        r#"0 invoke send - [["send","a",1]]"#,
        r#"0 ok send - [["send","a",[0,1]]]"#,
        r#"9 invoke assign - {"a":0}"#,
        "9 ok assign - null",
        r#"8 invoke poll - [["poll"]]"#,
    ];
    let (polls, late) = ([begin, empty].repeat(3), [r#"8 ok poll - [["poll",{"a":[[0,1]]}]]"#]);
    let valid = |lines: &[&str]| check(&history(lines)).valid;
    assert_eq!(valid(&[&start[..], &polls[..], &late[..]].concat()), Valid::True);
    // The log still delivered the message after the reading had begun.
    assert_eq!(valid(&[&start[..], &late[..], &polls[..]].concat()), Valid::Unknown);
    // The consumer that got nothing may still have been connecting.
    let early = [&start[..2], &start[4..], &late[..], &start[2..4], &polls[..]].concat();
    assert_eq!(valid(&early), Valid::Unknown);
    // The final phase of a run waits for that.
    let phase = [&early[..4], &[r#""nemesis" info final-phase - null"#], &early[4..]].concat();
    let run = [r#""nemesis" info main-phase - null"#, r#""nemesis" info run-ended - null"#];
    assert_eq!(kinds(&check(&history(&[&run[..1], &phase, &run[1..]].concat()))), ["unseen"]);
    // That of another tool may not.
    assert_eq!(valid(&phase), Valid::Unknown);
}

#[test]
fn initial_messages_come_before_new_ones() {
    for (from, expected) in [(0, Valid::False), (1, Valid::True)] {
        let mut history = history(&[
            r#"0 invoke send - [["send","a",2]]"#,
            &format!(r#"1 invoke assign - {{"a":{from}}}"#),
            "1 ok assign - null",
            r#"1 invoke poll - [["poll"]]"#,
            r#"1 ok poll - [["poll",{"a":[[1,2]]}]]"#,
        ]);
        history.set_initial(Value::from([1_i64]));
        assert_eq!(check(&history).valid, expected, "{from}");
    }
}

#[test]
fn unread_messages_make_the_verdict_unknown() {
    assert_eq!(checked(&[ONE, TWO]).valid, Valid::Unknown);
    let last = poll("8", r#"[["poll",{"a":[[4,3]]}]]"#);
    let crashed = ["7", "poll", r#"[["poll"]]"#, r#"info [["poll"]]"#];
    assert_eq!(kinds(&checked(&[ONE, THREE, last])), ["lost-write"]);
    assert_eq!(checked(&[ONE, THREE, last, crashed]).valid, Valid::Unknown);
    // A message with an unknown outcome does not have to be in the log.
    let open = ["6", "send", r#"[["send","a",2]]"#, r#"info [["send","a",2]]"#];
    assert_eq!(
        checked(&[ONE, open, THREE, poll("8", r#"[["poll",{"a":[[0,1],[4,3]]}]]"#)]).valid,
        Valid::True
    );
    assert_eq!(checked(&[ONE, ["0", "send", "5", "5"]]).valid, Valid::Unknown);
}

#[test]
fn a_slow_poll_may_continue_where_a_later_consumer_was() {
    for (from, expected) in [(1, Valid::Unknown), (0, Valid::False)] {
        let report = check(&history(&[
            r#"0 invoke send - [["send","a",1],["send","a",2]]"#,
            r#"0 ok send - [["send","a",[0,1]],["send","a",[1,2]]]"#,
            r#"2 invoke subscribe - ["a"]"#,
            "2 ok subscribe - null",
            r#"2 invoke poll - [["poll"]]"#,
            &format!(r#"1 invoke assign - {{"a":{from}}}"#),
            "1 ok assign - null",
            r#"2 ok poll - [["poll",{"a":[[1,2]]}]]"#,
        ]));
        assert_eq!(report.valid, expected, "{from}");
    }
}

#[test]
fn later_polls_go_on_from_where_a_slow_poll_began() {
    for (from, expected) in [(1, Valid::Unknown), (0, Valid::False)] {
        let report = check(&history(&[
            r#"0 invoke send - [["send","a",1],["send","a",2],["send","a",3]]"#,
            r#"0 ok send - [["send","a",[0,1]],["send","a",[1,2]],["send","a",[2,3]]]"#,
            r#"3 invoke subscribe - ["b"]"#,
            "3 ok subscribe - null",
            r#"2 invoke assign - ["a"]"#,
            "2 ok assign - null",
            r#"2 invoke poll - [["poll"]]"#,
            &format!(r#"1 invoke assign - {{"a":{from}}}"#),
            "1 ok assign - null",
            r#"2 ok poll - [["poll",{"a":[[1,2]]}]]"#,
            r#"2 invoke poll - [["poll"]]"#,
            r#"2 ok poll - [["poll",{"a":[[2,3]]}]]"#,
        ]));
        assert_eq!(report.valid, expected, "{from}");
    }
}
