//! Small random histories of all types of object, with every field that an event can have.

use quorate_checkers::history::{Builder, Event, EventType, History, Nanos, Process};
use quorate_checkers::value::{Name, Value};
use rand::{Rng, RngExt};

/// The kind of an argument or a result.
#[derive(Clone, Copy)]
enum ValueKind {
    Nothing,
    /// The argument.
    Same,
    /// The argument and a boolean.
    SameAndBool,
    Bool,
    Number,
    Text,
    /// Any value; in some histories, all of them are pairs.
    Any,
    List,
    Pair,
    Txn,
    Map,
}

use ValueKind::{Any, Bool, List, Map, Nothing, Number, Pair, Same, SameAndBool, Text, Txn};

/// The types of object, with the names, arguments and results of their operations.
const OBJECTS: [&[(&str, ValueKind, ValueKind)]; 15] = [
    &[("read", Nothing, Any), ("write", Any, Same), ("cas", Pair, Same)],
    &[("write", Any, Same), ("cas", Pair, Same)],
    &[("add", Any, SameAndBool), ("remove", Any, SameAndBool), ("contains", Any, SameAndBool)],
    &[("add", Any, Same), ("remove", Any, Same)],
    &[("add", Any, Same), ("read", Nothing, List)],
    &[("add", Number, Same), ("read", Nothing, Number)],
    &[("acquire", Nothing, Nothing), ("release", Nothing, Nothing)],
    &[("acquire", Number, Same), ("release", Number, Same)],
    &[("acquire", Number, Bool), ("release", Number, Nothing)],
    &[("enqueue", Any, Same), ("dequeue", Nothing, Any)],
    &[("push", Any, Same), ("pop", Nothing, Any), ("peek", Nothing, Any)],
    &[("append", Any, Same), ("read", Nothing, List)],
    &[("append", Text, Same), ("get", Nothing, Text), ("put", Text, Same)],
    &[("txn", Txn, Txn)],
    &[("place", Map, Same), ("read", Any, Map), ("book", Nothing, Map)],
];

/// The kinds of keys.
const KEYS: [fn(i64) -> Option<Value>; 6] = [
    |_| None,
    |n| Some(Value::str(format!("k{n}"))),
    |n| Some(n.into()),
    |n| Some(Value::list([n.into(), Value::str("x")])),
    |n| Some(if n == 0 { Value::Null } else { n.into() }),
    |n| (n > 0).then(|| n.into()),
];

/// Returns a random history of a random type of object.
pub(crate) fn history(rng: &mut impl Rng) -> History {
    let operations = OBJECTS[rng.random_range(0..OBJECTS.len())];
    let key = KEYS[rng.random_range(0..KEYS.len())];
    let pairs = rng.random_bool(0.3);
    let mut builder = Builder::default();
    let mut time = 0;
    for _ in 0..rng.random_range(1..16) {
        time += rng.random_range(0..3);
        let number = rng.random_range(0..4);
        let (process, kind, f, key, value) =
            match crate::history_support::open_event(&builder, number) {
                _ if rng.random_bool(0.1) => {
                    (Process::Nemesis, EventType::Info, "start".into(), None, any(rng, true))
                }
                None => {
                    let (f, input_kind, _) = operations[rng.random_range(0..operations.len())];
                    let value = draw(rng, input_kind, &Value::Null, pairs);
                    let key = key(rng.random_range(0..2));
                    (Process::Client(number), EventType::Invoke, Name::from(f), key, value)
                }
                Some(open) => {
                    let (f, input) = (open.f.clone(), open.value.clone());
                    let output_kind = operations.iter().find(|(name, ..)| *name == &*f).unwrap().2;
                    let kind = [EventType::Ok, EventType::Ok, EventType::Fail, EventType::Info]
                        [rng.random_range(0..4)];
                    let value = if kind == EventType::Ok {
                        draw(rng, output_kind, &input, pairs)
                    } else {
                        input
                    };
                    let key = open.key.clone().filter(|_| rng.random_bool(0.7));
                    (Process::Client(number), kind, f, key, value)
                }
            };
        let ends = !matches!(kind, EventType::Invoke | EventType::Ok);
        let event = Event {
            index: builder.next_index(),
            time: Nanos(time),
            process,
            kind,
            f,
            key,
            value,
            error: (ends && rng.random_bool(0.5)).then(|| Value::str("timeout")),
            node: rng.random_bool(0.2).then(|| "n1".into()),
            extra: rng.random_bool(0.2).then(|| [("lsn".into(), any(rng, false))].into()),
        };
        // The builder rejects events of retired processes.
        let _ = builder.push(event);
    }
    builder.finish()
}

fn small(rng: &mut impl Rng) -> Value {
    Value::from(rng.random_range(0..3))
}

fn any(rng: &mut impl Rng, pairs: bool) -> Value {
    match rng.random_range(0..8) {
        _ if pairs => Value::list([small(rng), small(rng)]),
        0 => Value::Null,
        1 => Value::str("a"),
        2 => Value::list([small(rng), Value::str("b")]),
        _ => small(rng),
    }
}

/// Returns a random argument, or a result for the argument `input`.
fn draw(rng: &mut impl Rng, kind: ValueKind, input: &Value, pairs: bool) -> Value {
    match kind {
        Nothing => Value::Null,
        Same => input.clone(),
        SameAndBool => Value::list([input.clone(), Value::Bool(rng.random_bool(0.5))]),
        Bool => Value::Bool(rng.random_bool(0.5)),
        Number => small(rng),
        Text => Value::str(["", "a", "ab"][rng.random_range(0..3)]),
        Any => any(rng, pairs),
        List => (0..rng.random_range(0..3)).map(|_| any(rng, pairs)).collect::<Vec<_>>().into(),
        Pair => Value::list([any(rng, pairs), any(rng, pairs)]),
        Txn if input.is_null() => (0..rng.random_range(1..4))
            .map(|_| match rng.random_range(0..3) {
                0 => Value::list([Value::str("r"), small(rng), Value::Null]),
                1 => Value::list([Value::str("w"), small(rng), small(rng)]),
                _ => Value::list([Value::str("append"), small(rng), small(rng)]),
            })
            .collect::<Vec<_>>()
            .into(),
        Txn => {
            let answer = |access: &Value| match access.as_list().unwrap() {
                [f, key, Value::Null] => Value::list([f.clone(), key.clone(), small(rng)]),
                _ => access.clone(),
            };
            input.as_list().unwrap().iter().map(answer).collect::<Vec<_>>().into()
        }
        Map => {
            Value::Map([(Value::str("a"), small(rng)), (Value::str("b"), any(rng, pairs))].into())
        }
    }
}
