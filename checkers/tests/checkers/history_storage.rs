//! Checks that a history returns exactly the events that it got, although it stores them in parts,
//! and that the fast path of the reader changes neither events nor errors.

use proptest::prelude::*;
use quorate_checkers::history::{
    Event, EventType, History, Nanos, OpIndex, Process, ReadErrorKind, jsonl,
};
use quorate_checkers::value::Value;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, BTreeSet};

/// Values that repeat, are prefixes of each other, or are equal without being identical.
const VALUES: &str = r#"null 0 1 -1 1.5 true "1" "" "é\n" 9223372036854775808 [] [[]] [1] [1,2]
    [1,2,3] [1,2,3,4] [1,2,3,4,5] [1,2,3,45] [1,2,3,"]",4] [1,2,3,"]"] [1,2,3,[4]] ["append","r"]
    "seven77" "eight888" "a\"" [[1,2,3,4],[1,2,3]] [null] [["r",1,[1,2]],["r",1,[1]]] [[[[[[1],2]]]]] {"a":[1],"b":2} {"b":2,"a":[1]}"#;

/// Returns the events of a well-formed history.
fn events(seed: u64, count: u32) -> Vec<Event> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let values: Vec<Value> = VALUES.split_whitespace().filter_map(Value::from_json).collect();
    let value = |rng: &mut ChaCha8Rng| match rng.random_range(0..2 * values.len()) {
        at if at < values.len() => values[at].clone(),
        at => Value::from([at, rng.random_range(0..1000)]),
    };
    let mut open: BTreeMap<u64, Event> = BTreeMap::new();
    let (mut processes, mut time) = ([0, 1, 2, 3], 0);
    let event = |index| {
        time += [0, 1, 1000, u64::from(u32::MAX)][rng.random_range(0..31_usize) / 10];
        let client = &mut processes[rng.random_range(0..4)];
        let (process, f) = (Process::Client(*client), ["a", "b"][rng.random_range(0..2)]);
        let mut event = if rng.random_bool(0.05) {
            Event::new(Process::Nemesis, EventType::Info, "kill".into(), Value::Null)
        } else if let Some(invoke) = open.remove(client) {
            let kind = EventType::ALL[rng.random_range(1..4)];
            *client += if kind == EventType::Info { 4 } else { 0 };
            let keys = [None, Some(Value::Null), invoke.key.clone(), invoke.key.clone()];
            Event { kind, key: keys[rng.random_range(0..4)].clone(), ..invoke }
        } else {
            let key = rng.random_bool(0.9).then(|| value(&mut rng));
            let invoke =
                Event { key, ..Event::new(process, EventType::Invoke, f.into(), Value::Null) };
            open.entry(*client).or_insert(invoke).clone()
        };
        (event.index, event.time, event.value) = (OpIndex(index), Nanos(time), value(&mut rng));
        event.error = Some(value(&mut rng)).filter(|it| !it.is_null() && rng.random_bool(0.3));
        event.node = rng.random_bool(0.7).then(|| ["n1", "a"][rng.random_range(0..2)].into());
        event.extra = rng.random_bool(0.1).then(|| [("x".into(), value(&mut rng))].into());
        event
    };
    (0..count).map(event).collect()
}

fn text(events: &[Event]) -> String {
    let mut text = Vec::new();
    jsonl::write(&mut text, events.to_vec()).unwrap();
    String::from_utf8(text).unwrap()
}

/// The history is long enough for packed lists, and for several pieces of a file.
#[test]
fn a_long_history_returns_its_events() {
    let events = events(1, 20_000);
    let (written, built) = (text(&events), History::from_events(events.clone()).unwrap());
    for history in [built, jsonl::read(written.as_bytes(), "test").unwrap()] {
        assert_eq!(text(&history.events().to_vec()), written);
        assert_eq!(history.names(), BTreeSet::from(["a", "b"]));
        assert_eq!(
            history.events().keys(),
            events.iter().filter_map(|it| it.key.as_ref()).collect()
        );
        for event in &events {
            let op = history.op_at(event.index);
            let own = op.and_then(|op| match event.kind {
                EventType::Invoke => Some(op.invoke),
                _ => op.complete,
            });
            let is_client = event.process != Process::Nemesis;
            assert_eq!(own.map(|own| own.index), is_client.then_some(event.index));
            let before = events.partition_point(|other| other.time < event.time);
            assert_eq!(history.events().before(event.time), before);
        }
    }
}

/// Reads a text with this many spaces before each line, and returns its events or its error.
fn read(text: &str, indent: usize) -> String {
    let text: String = text.split_inclusive('\n').map(|line| " ".repeat(indent) + line).collect();
    match jsonl::read(text.as_bytes(), "test") {
        Ok(history) => format!("{:?}", history.events()),
        Err(mut error) => {
            if let ReadErrorKind::Syntax { column, .. } | ReadErrorKind::Torn { column, .. } =
                &mut error.kind
            {
                *column -= indent;
            }
            error.to_string()
        }
    }
}

/// The pieces of text that are inserted into lines.
const INSERTS: &str = r#"0 7 - . e1 .0 , : " \ [ ] { } null é 4294967295 999999999999999999
    ,"key":1 ,"error":null ,"node":null ,"value":1"#;

proptest! {
    /// Only the strict parser reads lines that begin with a space.
    #[test]
    fn both_parsers_return_the_same_events_or_the_same_error(
        seed: u64,
        changes in prop::collection::vec((any::<usize>(), 0_usize..3, any::<usize>()), 8),
    ) {
        let valid = text(&events(seed, 4));
        prop_assert_eq!(read(&valid, 0), read(&valid, 1));
        let inserts: Vec<&str> = INSERTS.split_whitespace().chain(["", " ", "\t", "\n"]).collect();
        for (at, removed, insert) in changes {
            let chars: Vec<char> = valid.chars().collect();
            // Most changes within a word have the same effect.
            let edges: Vec<usize> =
                (0..chars.len()).filter(|at| !chars[*at].is_ascii_alphabetic()).collect();
            let at = edges[at % edges.len()];
            let insert = inserts[insert % inserts.len()].chars();
            let rest = chars.iter().skip(at + removed).copied();
            let text: String = chars[..at].iter().copied().chain(insert).chain(rest).collect();
            prop_assert_eq!(read(&text, 0), read(&text, 1), "{}", text);
        }
    }
}
