//! Converts the fields of an event from values, with error messages that describe the expected
//! value.

use super::{EventType, Names, Nanos, Process};
use crate::history::ReadErrorKind;
use crate::value::{Name, Value};

/// The standard fields of the format. Extra fields must have other names.
pub(crate) const FIELDS: [&str; 9] =
    ["index", "time", "process", "type", "f", "key", "value", "error", "node"];

pub(crate) const INDEX: &str = "an integer from 0 to 4294967294";
pub(crate) const TIME: &str = "nanoseconds since the run began, an integer from 0";
pub(crate) const PROCESS: &str = "an integer from 0, or \"nemesis\"";
pub(crate) const TYPE: &str = "invoke, ok, fail or info";
pub(crate) const F: &str = "the operation's name, a string";
const NODE: &str = "a node's name or number";

/// The names that people use instead of `value`, in any case.
const VALUES: &str = "amount arg args data delta element elements input item messages output res \
                      response result ret return v val value values";

/// Refuses a client's invocation or result that lacks `value`, if one of its `extra` fields seems
/// to take that place. It would count as `null`, so any read might be right.
pub(crate) fn without_value(kind: EventType, extra: &[(Name, Value)]) -> Result<(), ReadErrorKind> {
    let is_value = |name: &Name| VALUES.split(' ').any(|it| name.eq_ignore_ascii_case(it));
    match (kind, extra.iter().find(|it| is_value(&it.0))) {
        (EventType::Invoke | EventType::Ok, Some(it)) => Err(ReadErrorKind::Misnamed(it.0.clone())),
        _ => Ok(()),
    }
}

pub(crate) fn index(value: &Value) -> Result<u32, ReadErrorKind> {
    let index = value.as_int().and_then(|n| u32::try_from(n).ok());
    index.filter(|n| *n < u32::MAX).ok_or_else(|| wrong("index", INDEX, value))
}

pub(crate) fn time(value: &Value) -> Result<Nanos, ReadErrorKind> {
    number(value).map(Nanos).ok_or_else(|| wrong("time", TIME, value))
}

pub(crate) fn process(value: &Value) -> Result<Process, ReadErrorKind> {
    match number(value) {
        Some(number) => Ok(Process::Client(number)),
        None if value.as_str() == Some("nemesis") => Ok(Process::Nemesis),
        None => Err(wrong("process", PROCESS, value)),
    }
}

pub(crate) fn kind(value: &Value) -> Result<EventType, ReadErrorKind> {
    kind_of(value.as_str().unwrap_or_default()).map_err(|_| wrong("type", TYPE, value))
}

pub(crate) fn kind_of(text: &str) -> Result<EventType, ReadErrorKind> {
    let kind = EventType::ALL.into_iter().find(|kind| kind.name() == text);
    kind.ok_or_else(|| wrong("type", TYPE, &Value::str(text)))
}

pub(crate) fn node(value: &Value, names: &mut Names) -> Result<Option<Name>, ReadErrorKind> {
    match (value, value.as_str()) {
        (Value::Null, _) => Ok(None),
        (Value::Int(_) | Value::BigInt(_), _) => Ok(Some(names.get(&value.to_string()))),
        (_, Some(name)) => Ok(Some(names.get(name))),
        _ => Err(wrong("node", NODE, value)),
    }
}

fn number(value: &Value) -> Option<u64> {
    match value {
        Value::Int(n) => u64::try_from(*n).ok(),
        Value::BigInt(text) => text.parse().ok(),
        _ => None,
    }
}

/// Returns the error for a field with the wrong type of value. Includes the value if it is short.
pub(crate) fn wrong(field: &str, expected: &'static str, value: &Value) -> ReadErrorKind {
    let text = value.to_string();
    let found = if text.len() <= 40 { text } else { value.kind().to_string() };
    ReadErrorKind::WrongType { field: field.to_string(), expected, found }
}
