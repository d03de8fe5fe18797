//! Tests minimizing: the result still fails, is not larger, and refers to the original history.

use crate::linearizable_support::rng;
use quorate_checkers::history::{History, jsonl};
use quorate_checkers::linearizable::{ModelKind, Options, check, minimize};
use quorate_checkers::verdict::Valid;
use rand::RngExt;
use std::fmt::Write;

fn valid(history: &History) -> Valid {
    check(history, ModelKind::Register, &Options::default()).valid
}

fn read(text: &str) -> History {
    jsonl::read(text.as_bytes(), "test").unwrap()
}

fn smallest(history: &History) -> Option<History> {
    minimize(history, ModelKind::Register, &Options::default())
}

fn event(text: &mut String, process: usize, kind: &str, f: &str, value: &str) {
    let line =
        format!(r#"{{"time":0,"process":{process},"type":"{kind}","f":"{f}","value":{value}}}"#);
    writeln!(text, "{line}").unwrap();
}

/// Returns random operations of three processes. Reads return any value written so far.
fn random(seed: u64) -> History {
    let mut rng = rng(seed);
    let (mut text, mut open, mut written) = (String::new(), [None; 3], 0);
    for _ in 0..rng.random_range(4..30) {
        let process = rng.random_range(0..3);
        match open[process].take() {
            Some(Some(value)) => event(&mut text, process, "ok", "write", &format!("{value}")),
            Some(None) => {
                let value = rng.random_range(0..=written);
                let result = if value == 0 { "null".into() } else { value.to_string() };
                event(&mut text, process, "ok", "read", &result);
            }
            None if rng.random_bool(0.5) => {
                written += 1;
                open[process] = Some(Some(written));
                event(&mut text, process, "invoke", "write", &written.to_string());
            }
            None => {
                open[process] = Some(None);
                event(&mut text, process, "invoke", "read", "null");
            }
        }
    }
    read(&text)
}

#[test]
fn minimized_histories_still_fail_and_valid_ones_are_not_minimized() {
    let (mut failing, mut smaller) = (0, 0);
    for seed in 0..400 {
        let history = random(seed);
        match smallest(&history) {
            None => assert_eq!(valid(&history), Valid::True, "seed {seed}"),
            Some(small) => {
                failing += 1;
                assert_eq!(valid(&small), Valid::False, "seed {seed}");
                assert!(small.events().len() <= history.events().len(), "seed {seed}");
                smaller += usize::from(small.events().len() < history.events().len());
                for event in small.events() {
                    let extra = event.extra();
                    let origin = extra.iter().find(|(name, _)| name.as_str() == "original-index");
                    let index = origin.and_then(|(_, value)| value.as_int()).unwrap();
                    let source = history.events().get(usize::try_from(index).unwrap()).unwrap();
                    assert_eq!((source.f(), source.value()), (event.f(), event.value()));
                }
            }
        }
    }
    assert!(failing > 100 && smaller > 50, "{failing} failed, {smaller} became smaller");
}

#[test]
fn a_long_history_is_reduced_to_its_stale_read() {
    let mut text = String::new();
    for value in 1..=200 {
        event(&mut text, 0, "invoke", "write", &value.to_string());
        event(&mut text, 0, "ok", "write", &value.to_string());
        let seen = if value == 150 { 140 } else { value };
        event(&mut text, 1, "invoke", "read", "null");
        event(&mut text, 1, "ok", "read", &seen.to_string());
    }
    let small = smallest(&read(&text)).unwrap();
    assert_eq!(valid(&small), Valid::False);
    assert!(small.events().len() <= 6, "{} events are left", small.events().len());
}

#[test]
fn a_part_keeps_the_operations_that_give_the_last_one_its_meaning() {
    for (kind, ops) in [
        (ModelKind::Set, "add 1 true; remove 1 true; contains 1 true"),
        (ModelKind::AppendList, "write []; append 1; write []; read null [1]"),
        (ModelKind::AppendString, r#"append "a"; append "aa"; read null "aa""#),
        (ModelKind::MultiRegister, r#"txn [["w",1,1]]; txn [["w",1,2]]; txn [["r",1,1]]"#),
    ] {
        let mut text = String::new();
        for op in ops.split("; ") {
            let words: Vec<&str> = op.split(' ').collect();
            event(&mut text, 0, "invoke", words[0], words[1]);
            event(&mut text, 0, "ok", words[0], words[words.len() - 1]);
        }
        let small = minimize(&read(&text), kind, &Options::default()).unwrap();
        assert_eq!(small.operations().len(), 3, "{ops}");
    }
}

#[test]
fn an_item_whose_take_was_still_open_is_not_blamed() {
    let mut text = String::new();
    let events = "0 invoke push 1; 0 ok push 1; 0 invoke push 2; 0 ok push 2; 1 invoke pop null; \
                  0 invoke pop null; 0 ok pop null; 1 ok pop 2";
    for words in events.split("; ").map(|it| it.split(' ').collect::<Vec<_>>()) {
        event(&mut text, words[0].parse().unwrap(), words[1], words[2], words[3]);
    }
    let small = minimize(&read(&text), ModelKind::Stack, &Options::default()).unwrap();
    let inputs: Vec<_> = small.ops().map(|op| op.input().to_string()).collect();
    assert_eq!(inputs, ["1", "null"]);
}

#[test]
fn the_right_operation_is_blamed() {
    for (kind, ops, words) in [
        (ModelKind::Stack, "push 1 true; push 2 true; pop null 2; pop null", "at first 1"),
        (ModelKind::Stack, "push 1; push 2; push 3; take null; pop null 2; pop null", "whichever"),
        (ModelKind::Counter, "inc null 0; inc null 1; inc null 2; inc null 2", "explains inc 2"),
        (ModelKind::Set, "add 1 true; contains 1 false", "explains contains 1 → false"),
        (ModelKind::GrowOnlySet, "add 5 0; add 6 1; add 7 1; read null [6]", "add 7"),
        (ModelKind::GrowOnlySet, "add 5 1; add 6 0; add 7 0; read null [6]", "add 7"),
        (ModelKind::AppendList, "append 1; append 1; append 2; read null [1,2,1]", "[1,1,2]"),
        (ModelKind::AppendList, "append 1; append 2; append 1; read null [1,2]", "[1,2,1]"),
        (ModelKind::AppendList, "write []; append 2; append 3; read null [3]", "read [3]"),
        (ModelKind::Register, "cas [1,2]; read null 2; write 1; write 1", "read 2"),
        (ModelKind::Register, "cas [9,2]; read null 2; write 1; write 1", "never written"),
        (ModelKind::Register, "write 1; read null 5; write 5; read null 9", "returned 9"),
    ] {
        let mut text = String::new();
        for (process, op) in ops.split("; ").enumerate() {
            let op: Vec<&str> = op.split(' ').collect();
            let end = if matches!(op[0], "cas" | "take") { "info" } else { "ok" };
            event(&mut text, process, "invoke", op[0], op[1]);
            event(&mut text, process, end, op[0], op[op.len() - 1]);
        }
        let (whole, options) = (read(&text), Options::default());
        for history in [minimize(&whole, kind, &options).unwrap(), whole] {
            let why = check(&history, kind, &options).why.unwrap();
            assert!(why.contains(words), "{ops}: {why}");
        }
    }
}
