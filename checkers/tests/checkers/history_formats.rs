//! Checks that reading a written history returns the same history in every format, and that no
//! input makes a reader panic.

use crate::history_support::{WRITTEN, assert_same, edn_values, histories, json_values, names};
use proptest::collection::vec;
use proptest::prelude::*;
use quorate_checkers::format::{Format, Options, read, write};
use quorate_checkers::history::{Builder, Event, EventType, History, Nanos, OpIndex, Process};
use quorate_checkers::value::{Name, Value};

/// Writes and reads a history. Nothing may get lost.
fn again(history: &History, format: Format) -> History {
    let mut text = Vec::new();
    assert_eq!(write(&mut text, format, history).unwrap(), [""; 0]);
    let loaded = read(&text[..], "test", format, Options::default());
    loaded.unwrap_or_else(|error| panic!("{error}\n{}", String::from_utf8_lossy(&text))).history
}

/// Changes each event of a history.
fn changed(history: &History, change: impl Fn(&Event, &History) -> Event) -> History {
    let events = history.events().iter().map(|event| change(&event.into(), history)).collect();
    History::from_events(events).unwrap()
}

/// Removes what Jepsen's log cannot represent: keys, times, nodes and extra fields.
fn logged(history: &History) -> History {
    changed(history, |event, _| {
        let (time, key, node, extra) = (Nanos(0), None, None, None);
        Event { time, key, node, extra, ..event.clone() }
    })
}

/// Returns histories of puts, appends and gets that all succeed.
fn kv_histories() -> impl Strategy<Value = History> {
    let text = "[ -!#-\\[\\]-~é😀]{0,12}";
    vec((0_u64..4, 0_usize..3, text, text), 0..30).prop_map(|steps| {
        let mut builder = Builder::default();
        let mut next = |process, kind, f: &Name, key: &Value, value| {
            let event = Event {
                index: builder.next_index(),
                time: Nanos(0),
                process: Process::Client(process),
                kind,
                f: f.clone(),
                key: Some(key.clone()),
                value,
                error: None,
                node: None,
                extra: None,
            };
            builder.push(event).unwrap();
        };
        let mut open: [Option<(Name, Value, Value)>; 4] = Default::default();
        for (process, f, key, value) in steps {
            if let Some((f, key, value)) = open[process as usize].take() {
                next(process, EventType::Ok, &f, &key, value);
            } else {
                let (f, key) = (Name::from(["get", "put", "append"][f]), Value::str(key));
                let value = Value::str(value);
                let input = if &*f == "get" { Value::Null } else { value.clone() };
                next(process, EventType::Invoke, &f, &key, input);
                open[process as usize] = Some((f, key, value));
            }
        }
        for (process, open) in open.into_iter().enumerate() {
            if let Some((f, key, value)) = open {
                next(process as u64, EventType::Ok, &f, &key, value);
            }
        }
        builder.finish()
    })
}

/// Returns valid files of various formats, truncated or with some bytes changed.
fn damaged() -> impl Strategy<Value = (Format, Vec<u8>)> {
    let written: Vec<Format> = WRITTEN.to_vec();
    let format = proptest::sample::select(written);
    let history = histories(edn_values(), names(), 12);
    let damage = vec((any::<prop::sample::Index>(), any::<u8>(), 0_u8..3), 0..4);
    (format, history, kv_histories(), damage).prop_map(|(format, history, kv, damage)| {
        let mut text = Vec::new();
        let history = match format {
            Format::JepsenLog => logged(&history),
            Format::KvLog => kv,
            _ => history,
        };
        let _ = write(&mut text, format, &history); // It cannot represent every history.
        for (place, byte, what) in damage {
            if text.is_empty() {
                break;
            }
            let at = place.index(text.len());
            match what {
                0 => text[at] = byte,
                1 => text.insert(at, b"{}[]()\":;,#\\ \n0-eN"[usize::from(byte) % 18]),
                _ => drop(text.remove(at)),
            }
        }
        (format, text)
    })
}

fn read_in_every_way(bytes: &[u8], formats: &[Format]) {
    for &format in formats {
        for flag in [false, true] {
            let options = Options { allow_torn_tail: flag, synthesise: flag, has_gaps: flag };
            if let Ok(loaded) = read(bytes, "test", format, options) {
                // The history must be well-formed and writable.
                let history = loaded.history;
                History::from_events(history.events().to_vec()).unwrap();
                write(Vec::new(), Format::Jsonl, &history).unwrap();
            }
        }
    }
}

proptest! {
    #[test]
    fn edn_round_trip_keeps_the_history(history in histories(edn_values(), names(), 30)) {
        assert_same(&history, &again(&history, Format::Edn));
    }

    #[test]
    fn json_round_trip_keeps_the_history(history in histories(json_values(), names(), 30)) {
        assert_same(&history, &again(&history, Format::ElleJson));
        assert_same(&history, &again(&history, Format::Jsonl));
        assert_same(&history, &again(&history, Format::Edn));
    }

    #[test]
    fn jepsen_log_round_trip_keeps_the_history(history in histories(edn_values(), names(), 30)) {
        let history = logged(&history);
        let is_pair = |value: &Value| value.as_list().is_some_and(|items| items.len() == 2);
        prop_assume!(history.ops().any(|op| !is_pair(op.input())));
        assert_same(&history, &again(&history, Format::JepsenLog));
    }

    #[test]
    fn kv_log_round_trip_keeps_the_history(history in kv_histories()) {
        assert_same(&history, &again(&history, Format::KvLog));
    }

    #[test]
    fn readers_survive_random_bytes(bytes in vec(any::<u8>(), 0..120)) {
        read_in_every_way(&bytes, &Format::ALL);
    }

    #[test]
    fn readers_survive_random_text(text in "[\\[\\]{}()\"\\\\:;,#_ \\n0-9a-eiknortvxuNM/.+'^~é😀-]{0,60}") {
        read_in_every_way(text.as_bytes(), &Format::ALL);
    }

    #[test]
    fn readers_survive_damaged_files((format, text) in damaged()) {
        read_in_every_way(&text, &[format]);
        let detected = Format::detect("", &text[..text.len().min(100)]);
        read_in_every_way(&text, detected.as_slice());
    }
}

#[test]
fn a_text_is_not_taken_for_a_log_of_cobra() {
    assert_ne!(Format::detect("log", b"Starting Redis\n"), Some(Format::Cobra));
    assert_eq!(Format::detect("log", b"S\0\0\0\0\0\0\0\x01R"), Some(Format::Cobra));
}

#[test]
fn empty_history_is_the_same_in_every_format() {
    for format in WRITTEN {
        let history = again(&History::default(), format);
        assert_eq!((history.events().len(), history.operations().len()), (0, 0));
        assert_eq!(history.by_key().len(), 0);
        assert!(History::default().events().get(OpIndex(0).0 as usize).is_none());
    }
}

#[test]
fn reads_stack_traces_and_concatenated_files() {
    let processes = |text: &str, format| {
        let read = quorate_checkers::format::read(text.as_bytes(), "h", format, Options::default());
        read.unwrap().history.events().iter().map(|e| e.process().to_string()).collect::<String>()
    };
    let log = "0 :invoke :write 1\n0 :fail :write 1 in jepsen.util$timeout\n\
               WARN jepsen.core - crashed\n\tat clojure.lang.AFn\n\
               INFO jepsen.print: 1 :invoke :read nil\n";
    assert_eq!(processes(log, Format::JepsenLog), "001");
    let clients = "{:process 0 :time 3 :type :invoke :f :a} {:process 0 :time 4 :type :ok :f :a}\
                   {:process 1 :time 1 :type :invoke :f :a}\
                   {:process 1 :time 3 :type :ok :f :a :key nil}";
    assert_eq!(processes(clients, Format::Edn), "1010");
    let fault = |time: u8| format!("{{:process :nemesis :time {time} :type :info :f :kill}}");
    let faulty = clients.replacen("{:process 1", &(fault(6) + "{:process 1"), 1) + &fault(5);
    assert_eq!(processes(&faulty, Format::Edn), "1010nemesisnemesis");
    let ordered = |field: &str, events: &[(u8, &str, u8)]| {
        let line = |(process, kind, at): &(u8, &str, u8)| {
            format!("{{:process {process} :type :{kind} :f :a :{field} {at}}}")
        };
        processes(&events.iter().map(line).collect::<Vec<_>>().concat(), Format::Edn)
    };
    let mut events =
        [(0, "invoke", 0), (1, "invoke", 1), (0, "ok", 4), (2, "invoke", 2), (2, "ok", 3)];
    assert_eq!(ordered("time", &events), "01220");
    assert_eq!(ordered("index", &events), "01220");
    // Process 1 continues after time went back, so this is one file with inexact times.
    events[4].0 = 1;
    assert_eq!(ordered("time", &events), "01021");
}
