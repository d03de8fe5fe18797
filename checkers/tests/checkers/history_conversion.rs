//! Checks that a history means the same in every format: after a conversion, its verdict is the
//! same.

#[path = "history_support/objects.rs"]
mod objects;

use crate::history_support::WRITTEN;
use quorate_checkers::format::{Format, Options, WriteError, read, write};
use quorate_checkers::history::{Event, EventView, History, Process};
use quorate_checkers::linearizable::{self, ModelKind};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Valid;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

const ROUNDS: u64 = 20_000;

fn load(text: &[u8], format: Format) -> History {
    let loaded = read(text, "test", format, Options::default());
    loaded.unwrap_or_else(|error| panic!("{error}\n{}", String::from_utf8_lossy(text))).history
}

fn shown(history: &History) -> String {
    let mut text = Vec::new();
    write(&mut text, Format::Jsonl, history).unwrap();
    String::from_utf8(text).unwrap()
}

/// Returns the verdict for each type of object.
fn verdicts(history: &History) -> Vec<(Valid, Vec<String>)> {
    let options = linearizable::Options { steps: 10_000, threads: 1, ..Default::default() };
    let verdict = |kind| {
        let report = linearizable::check(history, kind, &options);
        (report.valid, report.anomalies.into_iter().map(|anomaly| anomaly.kind).collect())
    };
    ModelKind::ALL.map(verdict).into()
}

#[test]
fn conversion_preserves_the_history_or_reports_losses() {
    let mut said = [0; Format::ALL.len()];
    for seed in 0..ROUNDS {
        let history = objects::history(&mut ChaCha8Rng::seed_from_u64(seed));
        for (at, format) in WRITTEN.into_iter().enumerate() {
            let mut text = Vec::new();
            let lost = match write(&mut text, format, &history) {
                Ok(lost) => lost,
                Err(WriteError::Unrepresentable { .. }) => continue,
                Err(error) => panic!("{error}"),
            };
            said[at] += 1;
            let again = load(&text, format);
            let text = String::from_utf8(text).unwrap();
            if lost.is_empty() {
                assert_eq!(shown(&history), shown(&again), "seed {seed}: {text}");
            } else {
                assert_eq!(verdicts(&history), verdicts(&again), "seed {seed}: {lost:?}\n{text}");
            }
        }
    }
    // Formats based on maps can represent everything.
    assert_eq!(said[..3], [ROUNDS; 3]);
    assert!(said[3] > ROUNDS / 20 && said[4] > 10, "{said:?}");
}

/// Returns the history as `jepsen.independent` writes it, with the key in the value.
fn with_tuples(history: &History) -> String {
    let tuple = |event: EventView<'_>| {
        let key = history.op_at(event.index).and_then(|op| op.key().cloned());
        let value = match key {
            Some(key) => Value::list([key, event.value().clone()]),
            None => event.value().clone(),
        };
        Event { key: None, value, ..event.to_event() }
    };
    let events = history.events().iter().map(tuple).collect();
    let mut text = Vec::new();
    write(&mut text, Format::Edn, &History::from_events(events).unwrap()).unwrap();
    String::from_utf8(text).unwrap().replace(", :quorate/tuples false", "")
}

/// Checks whether the tuples could be the names of the clients that hold one lock.
fn may_name_holders(history: &History) -> bool {
    let acquires = || history.ops().filter(|op| op.verb() == "acquire");
    let pairs = || acquires().flat_map(|a| acquires().map(move |b| (a, b)));
    acquires().all(|op| !op.input().is_null())
        && pairs().all(|(a, b)| {
            a.process() != b.process() || (a.key(), a.input()) == (b.key(), b.input())
        })
        && pairs().any(|(a, b)| a.key() != b.key())
}

#[test]
fn jepsens_tuples_become_keys_for_all_operations() {
    let mut keyed = 0;
    for seed in 0..ROUNDS {
        let history = objects::history(&mut ChaCha8Rng::seed_from_u64(seed));
        let is_plain = |key: &Value| key.as_list().is_none();
        if history.operations().is_empty()
            || !history.ops().all(|op| op.key().is_some_and(is_plain))
            || may_name_holders(&history)
        {
            continue;
        }
        keyed += 1;
        let text = with_tuples(&history);
        let again = load(text.as_bytes(), Format::Edn);
        for (event, read) in history.events().iter().zip(again.events()) {
            let key = history.op_at(event.index).and_then(|op| op.key().cloned());
            let is_client = event.process() != Process::Nemesis;
            assert_eq!(read.key().cloned(), key.filter(|_| is_client), "seed {seed}: {text}");
            assert_eq!(read.value(), event.value(), "seed {seed}: {text}");
        }
    }
    assert!(keyed > ROUNDS / 4, "{keyed}");
}
