//! Tests each rule of a well-formed history.

use super::*;

const C: fn(u64) -> Process = Process::Client;

fn event(index: u32, process: Process, kind: EventType) -> Event {
    let read = Event::new(process, kind, "read".into(), Value::Null);
    Event { index: OpIndex(index), time: Nanos(u64::from(index)), ..read }
}

fn events(list: &[(Process, EventType)]) -> Vec<Event> {
    let indexed = list.iter().enumerate();
    indexed.map(|(at, (process, kind))| event(at as u32, *process, *kind)).collect()
}

#[track_caller]
fn check(list: &[(Process, EventType)], field: &str, message: &str) {
    let error = History::from_events(events(list)).unwrap_err();
    assert_eq!((error.field(), error.to_string().as_str()), (field, message));
}

use EventType::{Fail, Info, Invoke, Ok as Done};

#[test]
fn pairs_interleaved_operations() {
    let history = History::from_events(events(&[
        (C(0), Invoke),
        (C(1), Invoke),
        (Process::Nemesis, Info),
        (C(1), Done),
        (C(0), Fail),
        (C(1), Invoke),
        (Process::Nemesis, Info),
        (C(1), Info),
        (C(3), Invoke),
    ]))
    .unwrap();
    let ops =
        history.ops().map(|op| (op.invoke.index.0, op.complete.map(|c| c.index.0), op.outcome));
    let expected = [(0, Some(4), Fail), (1, Some(3), Done), (5, Some(7), Info), (8, None, Info)];
    assert_eq!(ops.collect::<Vec<_>>(), expected);
    assert_eq!(history.nemesis().map(|e| e.index.0).collect::<Vec<_>>(), [2, 6]);
    let at = |index| history.op_at(OpIndex(index)).map(|op| op.position);
    let positions = [0, 1, 9, 1, 0, 2, 9, 2, 3].map(|p| (p < 9).then_some(p));
    assert_eq!((0..9).map(at).collect::<Vec<_>>(), positions);
}

#[test]
fn rejects_events_that_break_a_rule() {
    check(
        &[(C(0), Invoke), (C(1), Invoke), (C(0), Invoke)],
        "process",
        "process 0 starts an operation (event 2) before the one from event 0 has completed",
    );
    check(
        &[(C(4), Done)],
        "type",
        "`ok` of process 4 (event 0) completes nothing: the process has no open operation",
    );
    check(
        &[(C(0), Invoke), (C(0), Info), (C(0), Invoke)],
        "process",
        "process 0 continues (event 2) after its `info` (event 1): after `info`, a client must use \
         a new process number",
    );
    check(
        &[(C(0), Invoke), (C(0), Done), (C(0), Fail)],
        "type",
        "`fail` of process 0 (event 2) completes nothing: the process has no open operation",
    );
    check(
        &[(Process::Nemesis, Invoke)],
        "type",
        "`invoke` of the nemesis (event 0): its events are all `info`",
    );
}

#[test]
fn an_error_leaves_the_builder_usable() {
    let mut builder = Builder::default();
    builder.push(event(0, C(0), Invoke)).unwrap();
    for wrong in [event(1, C(0), Invoke), event(1, C(7), Done), event(5, C(0), Done)] {
        builder.push(wrong).unwrap_err();
    }
    let late = Event { time: Nanos(100), ..event(1, C(0), Done) };
    builder.push(late).unwrap();
    let early = event(2, C(0), Invoke);
    let error = builder.push(early).unwrap_err();
    assert_eq!(error.to_string(), "time 2 follows 100: time must not go backwards (event 2)");
    assert_eq!(builder.finish().operations().len(), 1);
}

#[test]
fn completion_must_match_its_invocation() {
    let mut builder = Builder::default();
    let on = |key: i64, event: Event| Event { key: Some(Value::Int(key)), ..event };
    builder.push(on(1, event(0, C(0), Invoke))).unwrap();
    let error = builder.push(on(2, event(1, C(0), Done))).unwrap_err();
    assert_eq!(error.field(), "key");
    let renamed = Event { f: "write".into(), ..event(1, C(0), Done) };
    let error = builder.push(renamed).unwrap_err();
    let why = "the completion is of `write` (event 1), but its invocation is of `read` (event 0)";
    assert_eq!(error.to_string(), why);
    // A completion may omit its key.
    builder.push(event(1, C(0), Info)).unwrap();
    assert_eq!(builder.history().operations()[0].complete(), Some(OpIndex(1)));
}

#[test]
fn extra_field_names_must_be_unique() {
    let with = |names: &[&str]| {
        let pairs = names.iter().map(|name| (Name::from(*name), Value::Null)).collect();
        Event { extra: Some(pairs), ..event(0, C(0), Invoke) }
    };
    assert!(Builder::default().push(with(&["a", "b"])).is_ok());
    for names in [["a", "a"], ["a", "time"]] {
        let error = Builder::default().push(with(&names)).unwrap_err();
        assert_eq!(error.field(), names[1]);
    }
}
