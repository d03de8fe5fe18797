//! A small history for each violation that a checker must find, and for valid behaviour that it
//! must accept.

use super::notation::history;
use quorate_checkers::checker::{self, CHECKERS, Claims};
use quorate_checkers::consistency::Options;
use quorate_checkers::history::{History, jsonl};
use quorate_checkers::models::Model;
use quorate_checkers::transactions::{isolation, serial};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::{CheckerReport, Valid};
use quorate_checkers::{
    consistency, convergence, counter, linearizable, recovery, replicated_set, session, stats,
};

type Check = fn(&History) -> CheckerReport;

/// Asserts the verdict on a history and the types of anomaly.
fn expect(check: Check, valid: Valid, kinds: &[&str], text: &str) -> CheckerReport {
    let report = check(&history(text));
    let found: Vec<&str> = report.anomalies.iter().map(|anomaly| anomaly.kind.as_str()).collect();
    assert_eq!((report.valid, &found[..]), (valid, kinds), "{:?}\n{text}", report.why);
    assert_eq!(report.why.is_some(), valid != Valid::True, "a sentence where it is not true");
    report
}

/// Each paragraph of the file names a checker and its verdict, and has one operation per line:
/// `PROCESS F KEY ARGUMENT OUTCOME RESULT [FIELDS]`.
#[test]
fn unusual_histories_get_the_right_verdict() {
    let events = |line: &str| {
        let words: Vec<&str> = line.split(' ').collect();
        let (process, f, key) = (words[0], words[1], words[2].replace('-', "null"));
        let end = words.get(6).map_or("}".into(), |fields| fields.replacen('{', ",", 1));
        let begin = format!(r#"{{"time":0,"process":{process},"f":"{f}","key":{key}"#);
        [("invoke", words[3]), (words[4], words[5])]
            .map(|(kind, value)| format!("{begin},\"type\":\"{kind}\",\"value\":{value}{end}\n"))
    };
    for case in include_str!("unusual.txt").split("\n\n") {
        let title: Vec<&str> = case.split([' ', ':']).collect();
        let text: String = case.lines().skip(1).flat_map(events).collect();
        let history = &jsonl::read(text.as_bytes(), case).unwrap();
        let claims = &Claims { objects: linearizable::guess(history), ..Claims::default() };
        let check = CHECKERS.iter().find(|checker| checker.name == title[0]).unwrap().check;
        let report = check(&checker::Case { history, claims, threads: 1, stop: &|| false });
        let found = ["invalid", "unknown", "valid"][report.valid as usize];
        assert_eq!(found, title[1], "{:?}\n{case}", report.why);
    }
}

const ADDED: &str = "
    0 invoke add s 1 @n1
    0 ok add s 1 @n1
    1 invoke add s 2 @n2
    1 info add s 2 @n2
";

#[test]
fn a_removed_element_is_undecided_because_a_node_still_has_it() {
    let text = format!(
        "{ADDED}
        0 invoke remove s 1 @n1
        0 ok remove s 1 @n1
        2 invoke read s null @n1
        2 ok read s [] @n1
        3 invoke read s null @n2
        3 ok read s [1] @n2"
    );
    let report = expect(replicated_set::check, Valid::Unknown, &[], &text);
    assert!(report.why.unwrap().contains("still contains"));
}

#[test]
fn an_element_that_all_nodes_have_is_stable() {
    let report = expect(
        replicated_set::check,
        Valid::True,
        &[],
        &format!(
            "{ADDED}
            2 invoke read s null @n1
            2 ok read s [] @n1
            heal
            2 invoke read s null @n1
            2 ok read s [1,2] @n1
            3 invoke read s null @n2
            3 ok read s [2,1] @n2"
        ),
    );
    let count = |name: &str| report.details[name].as_u64().unwrap();
    assert_eq!((count("stable"), count("recovered"), count("stale")), (1, 1, 1));
    // The element was known at 1 ms, and the read that began at 4 ms still missed it.
    assert_eq!(report.details["worst_stale_ms"][0][1], 3.0);
}

#[test]
fn overlapping_last_reads_that_agree_only_on_an_old_value_decide_nothing() {
    let text = format!(
        "{ADDED}
        heal
        2 invoke read s null @n1
        3 invoke read s null @n1
        4 invoke read s null @n2
        5 invoke read s null @n2
        2 ok read s 0 @n1
        3 ok read s 1 @n1
        4 ok read s 0 @n2
        5 ok read s 3 @n2"
    );
    expect(counter::check, Valid::Unknown, &[], &text);
}

#[test]
fn element_on_one_node_of_three_is_missing_in_any_read_order() {
    for order in [["n1", "n2", "n3"], ["n3", "n2", "n1"], ["n2", "n3", "n1"]] {
        let reads: Vec<String> = order
            .iter()
            .map(|node| {
                let list = if *node == "n2" { "[1]" } else { "[]" };
                format!("2 invoke read s null @{node}\n2 ok read s {list} @{node}")
            })
            .collect();
        let text = format!("{ADDED}\nheal\n{}", reads.join("\n"));
        let report = expect(replicated_set::check, Valid::False, &["missing-element"], &text);
        let words = &report.anomalies[0].explanation;
        assert!(words.contains("It is in the last read at n2,"), "{words}");
        assert!(words.contains("not in the last reads at n1, n3."), "{words}");
    }
}

#[test]
fn an_element_on_no_node_is_lost() {
    let text = format!("{ADDED}\nheal\n2 invoke read s null @n1\n2 ok read s [] @n1");
    let report = expect(replicated_set::check, Valid::False, &["lost-element"], &text);
    assert_eq!(report.details["missing_at"]["n1"], 1);
}

#[test]
fn a_removed_element_must_stay_away() {
    let removed = "
        0 invoke add s 1 @n1
        0 ok add s 1 @n1
        0 invoke remove s 1 @n1
        0 ok remove s 1 @n1
        heal";
    let read = |list: &str| format!("{removed}\n2 invoke read s null @n1\n2 ok read s {list} @n1");
    expect(replicated_set::check, Valid::True, &[], &read("[]"));
    expect(replicated_set::check, Valid::False, &["resurrected-element"], &read("[1]"));
}

#[test]
fn a_remove_in_doubt_may_have_happened() {
    let text = "
        0 invoke add s 1 @n1
        0 ok add s 1 @n1
        0 invoke remove s 1 @n1
        0 info remove s 1 @n1
        3 invoke add s 2 @n1
        3 ok add s 2 @n1
        heal
        2 invoke read s null @n1
        2 ok read s [2] @n1";
    let report = expect(replicated_set::check, Valid::True, &[], text);
    assert_eq!(report.details["removed"], 1);
}

#[test]
fn unexpected_and_duplicated_elements_are_reported() {
    let text = format!("{ADDED}\n2 invoke read s null @n1\n2 ok read s [1,1,7] @n1");
    let kinds = ["unexpected-element", "duplicated-element"];
    expect(replicated_set::check, Valid::False, &kinds, &text);
}

#[test]
fn without_a_final_phase_only_agreeing_last_reads_show_losses() {
    let add = |node: &str| format!("0 invoke add s 1 {node}\n0 ok add s 1 {node}\n");
    let read = |process: u8, list: &str, node: &str| {
        format!("{process} invoke read s null {node}\n{process} ok read s {list} {node}\n")
    };
    let lost = [add(""), read(1, "[]", "")].concat();
    expect(replicated_set::check, Valid::False, &["lost-element"], &lost);
    // Another add follows, so this was not meant to be the last read.
    let goes_on = format!("{lost}0 invoke add s 2\n0 ok add s 2\n");
    let seen = format!("{goes_on}{}", read(1, "[2]", ""));
    expect(replicated_set::check, Valid::False, &["lost-element"], &seen);
    let report = expect(replicated_set::check, Valid::Unknown, &[], &goes_on);
    assert_eq!(report.details["undecided"], 1);
    assert!(report.why.unwrap().contains("no final phase"));
    // Replicas that still differ, and replicas with names, may converge later.
    let differ = [add(""), read(1, "[1]", ""), read(2, "[]", "")].concat();
    expect(replicated_set::check, Valid::Unknown, &[], &differ);
    let named = [add("@n1"), read(1, "[]", "@n2")].concat();
    expect(replicated_set::check, Valid::Unknown, &[], &named);
    let removed = [add(""), "0 invoke remove s 1\n0 ok remove s 1\n".into()].concat();
    let back = removed.clone() + &read(1, "[1]", "");
    expect(replicated_set::check, Valid::False, &["resurrected-element"], &back);
    let both = back + &read(1, "[]", "");
    expect(replicated_set::check, Valid::True, &[], &both);
}

#[test]
fn a_set_that_was_never_read_is_unknown() {
    expect(replicated_set::check, Valid::Unknown, &[], ADDED);
}

const COUNTED: &str = "
    0 invoke add c 5 @n1
    0 ok add c 5 @n1
    1 invoke add c -3 @n2
    1 info add c -3 @n2
    2 invoke add c 10 @n1
    2 fail add c 10 @n1
";

#[test]
fn a_counter_may_lag_but_must_be_exact_in_the_end() {
    let read = |middle: i64, end: i64| {
        format!(
            "{COUNTED}
            3 invoke read c null @n1
            3 ok read c {middle} @n1
            heal
            3 invoke read c null @n1
            3 ok read c {end} @n1"
        )
    };
    for (middle, end) in [(0, 5), (-3, 2), (5, 2), (2, 5)] {
        expect(counter::check, Valid::True, &[], &read(middle, end));
    }
    expect(counter::check, Valid::False, &["counter-wrong"], &read(5, -3));
    expect(counter::check, Valid::False, &["counter-wrong"], &read(5, 0));
    expect(counter::check, Valid::False, &["counter-out-of-bounds"], &read(6, 5));
    expect(counter::check, Valid::False, &["counter-out-of-bounds"], &read(-4, 5));
    let twice = ["counter-out-of-bounds", "counter-wrong"];
    expect(counter::check, Valid::False, &twice, &read(0, 10));
    // The value is within the bounds, but no combination of adds gives 3.
    expect(counter::check, Valid::False, &["counter-out-of-bounds"], &read(3, 5));
}

#[test]
fn recovery_takes_the_node_from_a_completion() {
    let read = |end: &str, node: &str| format!("0 invoke read c null\n0 {end} read c 0 {node}\n");
    for (node, by, valid) in [
        ("@n1", "@n1", Valid::True),
        ("@n2", "@n1", Valid::False),
        ("", "@n1", Valid::True),
        ("@n1", "", Valid::True),
    ] {
        let text = format!("heal\n{}{}", read("fail", node).repeat(2), read("ok", by));
        assert_eq!(recovery::check(&history(&text)).valid, valid, "{text}");
    }
    let addressed = "0 invoke read c null @n2\n0 fail read c null\n".repeat(2);
    let text = format!("heal\n{}{addressed}", read("ok", ""));
    assert_eq!(recovery::check(&history(&text)).valid, Valid::False);
}

#[test]
fn a_key_that_the_final_phase_leaves_out_is_unknown() {
    let text = format!("{ADDED}heal\n0 invoke read t null\n0 ok read t null");
    expect(convergence::check, Valid::Unknown, &[], &text);
    expect(replicated_set::check, Valid::Unknown, &[], &text);
}

#[test]
fn an_add_that_returned_false_need_not_count() {
    let text = "0 invoke add c 5\n0 ok add c false\nheal\n0 invoke read c null\n0 ok read c 0";
    expect(counter::check, Valid::True, &[], text);
}

#[test]
fn one_failed_cas_does_not_suggest_that_there_is_none() {
    for (attempts, has_hint) in [(1, false), (5, true)] {
        let text = "0 invoke cas x [1,2]\n0 fail cas x [1,2]\n".repeat(attempts);
        let why = expect(stats::check, Valid::Unknown, &[], &text).why.unwrap();
        assert_eq!(why.contains("cas=0"), has_hint, "{why}");
        assert_eq!(why.contains("`quorate run`"), has_hint, "{why}");
    }
}

#[test]
fn sums_are_exact_and_other_values_are_reported() {
    let most = i64::MAX;
    let adds = |values: &[&str]| -> String {
        let lines = values.iter().map(|v| format!("0 invoke add c {v}\n0 ok add c {v}\n"));
        lines.collect::<Vec<_>>().concat()
    };
    let end = |value: &str| format!("heal\n1 invoke read c null\n1 ok read c {value}\n");
    let (big, small) = (most.to_string(), (-most).to_string());
    let back = adds(&[&big, &big, &small]);
    expect(counter::check, Valid::True, &[], &(back.clone() + &end(&big)));
    expect(counter::check, Valid::False, &["counter-wrong"], &(back + &end("1")));
    for odd in ["0.5", "\"a\"", "null", "9223372036854775808"] {
        let report = expect(counter::check, Valid::Unknown, &[], &(adds(&[odd, odd]) + &end("1")));
        let why = report.why.unwrap();
        assert!(why.contains(&format!("event 0 adds {odd}")) && why.contains("1 more"), "{why}");
    }
    let report = expect(counter::check, Valid::Unknown, &[], &(adds(&["1"]) + &end("0.5")));
    assert!(report.why.unwrap().contains("event 4 returned 0.5"));
    let other = "0 invoke inc c null\n0 ok inc c null\n".to_owned() + &end("1");
    expect(counter::check, Valid::Unknown, &[], &other);
    // Earlier reads are checked all the same.
    let before = "1 invoke read c null\n1 ok read c 9\n".to_owned() + &adds(&["0.5"]);
    expect(counter::check, Valid::False, &["counter-out-of-bounds"], &before);
}

#[test]
fn diverged_replicas_are_reported() {
    let reads = |first: &str, second: &str| {
        format!(
            "heal
            0 invoke read s null @n1
            0 ok read s {first} @n1
            1 invoke read s null @n2
            1 ok read s {second} @n2"
        )
    };
    expect(convergence::check, Valid::True, &[], &reads("[1,2]", "[2,1]"));
    let report = expect(convergence::check, Valid::False, &["diverged"], &reads("[1]", "[1,2]"));
    let words = &report.anomalies[0].explanation;
    assert!(words.contains("Only the second contains 2"), "{words}");
    let late =
        format!("{}\n0 invoke read s null @n1\n0 ok read s [1,2] @n1", reads("[1]", "[1,2]"));
    let report = expect(convergence::check, Valid::True, &[], &late);
    assert_eq!(report.details["convergence_ms"]["max"], 2.0);
    expect(convergence::check, Valid::Unknown, &[], "0 invoke read s null @n1");
}

/// Returns a history of sessions from a short notation: `w x 1` writes and `r x 1` reads.
fn sessions(steps: &[(u64, &str)]) -> String {
    let line = |(process, step): &(u64, &str)| {
        let words: Vec<&str> = step.split(' ').collect();
        let (f, input) = if words[0] == "w" { ("write", words[2]) } else { ("read", "null") };
        let (key, value) = (words[1], words[2]);
        format!("{process} invoke {f} {key} {input}\n{process} ok {f} {key} {value}")
    };
    steps.iter().map(line).collect::<Vec<String>>().join("\n")
}

fn guarantees(history: &History) -> CheckerReport {
    session::check(history, &Options::default())
}

/// Successive steps, each with its process, and the guarantees that they violate.
type Case<'a> = (&'a [(u64, &'a str)], &'a [&'a str]);

#[test]
fn each_session_guarantee_can_be_violated() {
    let cases: &[Case<'_>] = &[
        (&[(0, "w x 1"), (0, "r x 1"), (1, "r x null"), (1, "r x 1")], &[]),
        (&[(0, "w x 1"), (0, "r x null")], &["read-your-writes"]),
        (&[(0, "w x 1"), (1, "r x 1"), (1, "r x null")], &["monotonic-reads"]),
        (
            &[(0, "w x 1"), (2, "w x 2"), (1, "r x 1"), (1, "r x 2"), (1, "r x 1")],
            &["monotonic-reads"],
        ),
        (&[(0, "w x 1"), (0, "w y 2"), (1, "r y 2"), (1, "r x null")], &["monotonic-writes"]),
        (
            &[(0, "w x 1"), (2, "r x 1"), (2, "w y 2"), (1, "r y 2"), (1, "r x null")],
            &["writes-follow-reads"],
        ),
        // Each guarantee can hold on its own, but not all of them together.
        (&[(1, "w x 9"), (0, "r x 9"), (0, "w x 1"), (0, "r x 9")], &["session-guarantees"]),
    ];
    for (steps, kinds) in cases {
        let valid = if kinds.is_empty() { Valid::True } else { Valid::False };
        let report = expect(guarantees, valid, kinds, &sessions(steps));
        for anomaly in &report.anomalies {
            assert!(anomaly.explanation.contains(". Reasons: client "), "{}", anomaly.explanation);
            assert!((2..=5).contains(&anomaly.ops.len()), "{:?}", anomaly.ops);
            assert_eq!(report.models[&anomaly.kind], Valid::False);
        }
    }
}

#[test]
fn repeated_and_unwritten_values_are_decided() {
    let twice = [(0, "w x 1"), (1, "w x 1"), (1, "r x 1"), (0, "r x null")];
    expect(guarantees, Valid::False, &["read-your-writes"], &sessions(&twice));
    let unclear = [(0, "w x 1"), (0, "w x 2"), (1, "w x 1"), (1, "r x 2"), (0, "r x 1")];
    expect(guarantees, Valid::False, &["read-your-writes"], &sessions(&unclear));
    // This history is linearizable, which implies all guarantees.
    expect(guarantees, Valid::True, &[], &sessions(&twice[..3]));
    expect(guarantees, Valid::False, &["garbage-read"], &sessions(&[(0, "r x 5")]));
    let failed = "0 invoke write x 1\n0 fail write x 1\n1 invoke read x null\n1 ok read x 1";
    expect(guarantees, Valid::False, &["G1a"], failed);
}

#[test]
fn a_compare_and_set_reads_and_writes() {
    let cas = "1 invoke cas x [1,2]\n1 ok cas x [1,2]\n";
    let before = sessions(&[(0, "w x 1")]) + "\n";
    let after = |value: &str| before.clone() + cas + &sessions(&[(1, &format!("r x {value}"))]);
    expect(guarantees, Valid::True, &[], &after("2"));
    expect(guarantees, Valid::False, &["read-your-writes", "monotonic-reads"], &after("null"));
}

#[test]
fn a_single_guarantee_can_be_checked() {
    let steps = sessions(&[(0, "w x 1"), (0, "r x null"), (1, "r x 1")]);
    let only =
        |models: &[Model]| session::check_only(&history(&steps), models, &Options::default());
    let other = only(&[Model::MonotonicReads]);
    assert_eq!((other.valid, other.why, other.anomalies.len()), (Valid::True, None, 0));
    assert_eq!(other.models.keys().collect::<Vec<_>>(), ["monotonic-reads"]);
    for models in [&[Model::ReadYourWrites][..], &[Model::MonotonicReads, Model::ReadYourWrites]] {
        let report = only(models);
        assert_eq!((report.valid, report.anomalies.len()), (Valid::False, 1));
        assert!(report.why.unwrap().starts_with("not read-your-writes: "));
    }
    assert_eq!(only(&[Model::SessionGuarantees]).valid, Valid::False);
    let open = session::check_only(
        &history("0 invoke add x 1"),
        &[Model::MonotonicReads],
        &Options::default(),
    );
    assert_eq!(open.valid, Valid::Unknown);
    expect(guarantees, Valid::Unknown, &[], "0 invoke write x 1\n0 ok write x 2");
}

#[test]
fn crashed_write_counts_once_it_was_read() {
    let crashed = "0 invoke write x 1\n0 info write x 1\n";
    expect(guarantees, Valid::True, &[], &format!("{crashed}{}", sessions(&[(1, "r x 1")])));
    let back = sessions(&[(1, "r x 1"), (1, "r x null")]);
    expect(guarantees, Valid::False, &["monotonic-reads"], &format!("{crashed}{back}"));
}

#[test]
fn crashed_single_operations_as_transactions() {
    let strict = |text: String| {
        let options = serial::Options::default();
        isolation::check(&history(&text), &[Model::StrictSerializable], &options).valid
    };
    let late = sessions(&[(1, "r x null"), (1, "r x 1")]);
    assert_eq!(strict(format!("0 invoke write x 1\n0 info write x 1\n{late}")), Valid::True);
    let writes = sessions(&[(0, "w x 1"), (0, "w x 2"), (0, "w x 3")]);
    let read = sessions(&[(2, "r x 2")]);
    let cas = |old| format!("{writes}\n1 invoke cas x [{old},2]\n1 info cas x [{old},2]\n{read}");
    assert_eq!((strict(cas(3)), strict(cas(1))), (Valid::True, Valid::Unknown));
}

#[test]
fn proofs_by_linearizability_can_be_stopped() {
    // Only a search finds the order that explains the refusal, and a value of `y` repeats.
    let writes = "0 invoke write x 1\n1 invoke write x 2\n0 ok write x 1\n1 ok write x 2";
    let again = sessions(&[(0, "w y 1"), (0, "w y 1")]);
    let text = format!("{writes}\n2 invoke cas x [2,9]\n2 fail cas x [2,9]\n{again}");
    let mut events = history(&text).events().to_vec();
    events[5].error = Some(Value::str("precondition-failed"));
    let history = History::from_events(events).unwrap();
    for (is_late, valid) in [(false, Valid::True), (true, Valid::Unknown)] {
        let stop = || is_late;
        let options = Options { stop: Some(&stop), ..Options::default() };
        assert_eq!(session::check(&history, &options).valid, valid);
        let options = serial::Options { stop: Some(&stop), ..serial::Options::default() };
        let report = isolation::check(&history, &[Model::SessionReadCommitted], &options);
        assert_eq!(report.valid, valid);
    }
}

#[test]
fn a_node_that_only_completions_name_may_lag() {
    let text = "0 invoke add s 1\n0 ok add s 1 @n1\n0 invoke read s null\n0 ok read s [] @n2";
    expect(replicated_set::check, Valid::Unknown, &[], text);
}

#[test]
fn a_read_may_have_seen_a_cas_that_keeps_the_value() {
    let stale = sessions(&[(0, "w x 1"), (0, "w x 2"), (0, "r x 1")]);
    let kept = format!("{stale}\n1 invoke cas x [1,1]\n1 ok cas x [1,1]");
    let verdict = |text: &str, model| {
        isolation::check(&history(text), &[model], &serial::Options::default()).valid
    };
    for model in [Model::SessionReadAtomic, Model::SessionCausal] {
        assert_eq!((verdict(&stale, model), verdict(&kept, model)), (Valid::False, Valid::Unknown));
    }
    assert_eq!(verdict(&kept, Model::StrongSessionSnapshotIsolation), Valid::False);
}

#[test]
fn a_crashed_add_may_explain_any_of_the_overlapping_last_reads() {
    for (first, second) in [("[]", "[2]"), ("[2]", "[]")] {
        let text = format!(
            "0 invoke add s 2 @n1
            0 info add s 2 @n1
            1 invoke add s 3 @n2
            1 info add s 3 @n2
            heal
            4 invoke read s null @n2
            4 ok read s [2] @n2
            2 invoke read s null @n1
            3 invoke read s null @n1
            2 ok read s {first} @n1
            3 ok read s {second} @n1
            4 invoke read s null @n2
            4 ok read s [2,3] @n2"
        );
        expect(replicated_set::check, Valid::Unknown, &[], &text);
    }
}

#[test]
fn replicas_have_not_diverged_if_a_crashed_add_explains_one_of_the_last_reads() {
    let text = format!(
        "{ADDED}
        heal
        2 invoke read s null @n1
        3 invoke read s null @n1
        2 ok read s [] @n1
        3 ok read s [1] @n1
        4 invoke read s null @n2
        4 ok read s [1,2] @n2"
    );
    expect(convergence::check, Valid::Unknown, &[], &text);
}

/// Returns [`ADDED`] and a final phase in which these reads, given by node and result, all overlap.
fn overlapping(reads: &[(usize, &str)]) -> String {
    let mut lines = vec![format!("{ADDED}heal")];
    for kind in ["invoke", "ok"] {
        for (process, (node, result)) in (2_usize..).zip(reads) {
            let value = if kind == "ok" { *result } else { "null" };
            lines.push(format!("{process} {kind} read s {value} @n{node}"));
        }
    }
    lines.join("\n")
}

#[test]
fn a_stale_value_that_all_nodes_returned_need_not_be_their_last() {
    let text = overlapping(&[(1, "[]"), (1, "[1]"), (2, "[]"), (2, "[1,2]")]);
    expect(replicated_set::check, Valid::Unknown, &[], &text);
    let text = overlapping(&[(1, "[]"), (1, "[1]"), (2, "[]"), (2, "[2]")]);
    expect(replicated_set::check, Valid::False, &["lost-element"], &text);
}

#[test]
fn equal_last_reads_do_not_use_up_the_choices() {
    let mut reads = [(1, "[1,2]"), (2, "[1,2]"), (3, "[1,2]"), (4, "[1,2]")].repeat(3);
    reads.extend([(5, "[]"), (5, "[1]"), (5, "[]")]);
    expect(convergence::check, Valid::Unknown, &[], &overlapping(&reads));
}

#[test]
fn the_last_of_many_choices_of_last_reads_counts() {
    let mut reads: Vec<_> = (1..30).flat_map(|node| [(node, "[]"), (node, "[1]")]).collect();
    reads.extend([(30, "[]"), (30, "[1,2]")]);
    expect(replicated_set::check, Valid::Unknown, &[], &overlapping(&reads));
    reads.retain(|read| *read != (30, "[]"));
    expect(convergence::check, Valid::Unknown, &[], &overlapping(&reads));
    reads.push((31, "[2]"));
    assert_eq!(replicated_set::check(&history(&overlapping(&reads))).valid, Valid::False);
    expect(convergence::check, Valid::False, &["diverged"], &overlapping(&reads));
}

#[test]
fn an_unexpected_element_does_not_change_the_choice_of_last_reads() {
    let text = overlapping(&[(1, "[]"), (1, "[1]"), (2, "[]"), (2, "[1,2]"), (2, "[7]")]);
    expect(replicated_set::check, Valid::False, &["unexpected-element"], &text);
}

#[test]
fn a_remove_that_returned_0_rules_out_no_last_read() {
    let remove = "0 invoke remove s 1 @n1\n0 ok remove s 0 @n1\n\
                  0 invoke add s 3 @n1\n0 ok add s 3 @n1\nheal";
    let text = overlapping(&[(1, "[]"), (1, "[1,3]")]).replace("heal", remove);
    expect(replicated_set::check, Valid::Unknown, &[], &text);
}

#[test]
fn unclear_values_hide_no_causal_violation() {
    let retry = "1 invoke append y 1\n1 info append y 1\n2 invoke append y 1\n2 ok append y 1";
    let lists = format!("{retry}\n0 invoke append x 1\n0 ok append x 1");
    let cleared = sessions(&[(1, "w y 1"), (1, "w y null"), (1, "r y null"), (0, "w x 1")]);
    // Both are sequentially consistent if the other client reads first.
    for text in [lists, cleared] {
        for (reader, valid) in [(0, Valid::False), (3, Valid::True)] {
            let text = format!("{text}\n{}", sessions(&[(reader, "r x null")]));
            let report = consistency::check(&history(&text), &[Model::Causal], Options::default());
            assert_eq!(report.valid, valid, "{text}");
        }
    }
}

#[test]
fn a_write_of_the_initial_value_overwrites() {
    for (reader, valid) in [(0, Valid::False), (1, Valid::True)] {
        let history = history(&sessions(&[(0, "w x 1"), (0, "w x null"), (reader, "r x 1")]));
        for model in [Model::Causal, Model::Pram, Model::Sequential] {
            assert_eq!(consistency::check(&history, &[model], Options::default()).valid, valid);
        }
    }
}
