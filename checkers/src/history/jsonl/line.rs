//! Parses one line: an object with the fields of an event.

use super::Names;
use crate::format::json::{self, Scanner};
use crate::history::fields::{self, F, PROCESS, TIME, TYPE};
use crate::history::{Event, EventType, Nanos, OpIndex, Process, ReadErrorKind};
use crate::value::{Name, Value};

/// The index of an event whose line has none.
pub(super) const ABSENT: OpIndex = OpIndex(u32::MAX);

/// Parses a line with or without its newline. Returns `None` if it is blank.
pub(super) fn parse<'a>(
    line: &'a str,
    scanner: &mut Scanner<'a>,
    names: &mut Names,
) -> Result<Option<Event>, ReadErrorKind> {
    let line = line.trim_start_matches('\u{feff}');
    let whole = line.strip_suffix('\n');
    scanner.start(whole.unwrap_or(line));
    if scanner.peek().is_none() {
        return Ok(None);
    }
    let end = whole.and(Some("the line ends too early"));
    let mut fields = Fields { end, ..Fields::default() };
    fields.object(scanner, names)?;
    let missing = |field, expected| ReadErrorKind::Missing { field, expected };
    if let (None, Some(kind), Some(Process::Client(_))) =
        (&fields.value, fields.kind, fields.process)
    {
        fields::without_value(kind, &fields.extra)?;
    }
    Ok(Some(Event {
        index: fields.index.map_or(ABSENT, OpIndex),
        time: fields.time.ok_or_else(|| missing("time", TIME))?,
        process: fields.process.ok_or_else(|| missing("process", PROCESS))?,
        kind: fields.kind.ok_or_else(|| missing("type", TYPE))?,
        f: fields.f.ok_or_else(|| missing("f", F))?,
        key: fields.key,
        value: fields.value.unwrap_or_default(),
        error: fields.error.filter(|error| !error.is_null()),
        node: fields.node,
        extra: (!fields.extra.is_empty()).then(|| fields.extra.into()),
    }))
}

/// The fields of an event that were found in an object.
#[derive(Debug, Default)]
struct Fields {
    /// The message for an early end of the text; `None` if that means that the file was cut off.
    end: Option<&'static str>,
    index: Option<u32>,
    time: Option<Nanos>,
    process: Option<Process>,
    kind: Option<EventType>,
    f: Option<Name>,
    key: Option<Value>,
    value: Option<Value>,
    error: Option<Value>,
    /// Whether there was a field `node`, which may be null.
    node_seen: bool,
    node: Option<Name>,
    extra: Vec<(Name, Value)>,
}

impl Fields {
    /// Parses the whole line.
    fn object(
        &mut self,
        scanner: &mut Scanner<'_>,
        names: &mut Names,
    ) -> Result<(), ReadErrorKind> {
        let end = self.end;
        let plain = |error| json::fault(error, None, end);
        scanner.need(b'{', "an object").map_err(plain)?;
        if !scanner.eat(b'}') {
            loop {
                let field = scanner.key().map_err(plain)?;
                self.field(&field, scanner, names)?;
                if scanner.eat(b'}') {
                    break;
                }
                scanner.need(b',', "`,` or `}`").map_err(plain)?;
            }
        }
        scanner.end().map_err(plain)
    }

    fn field(
        &mut self,
        field: &str,
        scanner: &mut Scanner<'_>,
        names: &mut Names,
    ) -> Result<(), ReadErrorKind> {
        // Most names are strings without escapes, which need no `Value`.
        let word = match field {
            "type" | "f" | "node" => scanner.plain_string(),
            _ => None,
        };
        let fresh = match (field, word) {
            ("type", Some(word)) => put(&mut self.kind, fields::kind_of(word)?),
            ("f", Some(word)) => put(&mut self.f, names.get(word)),
            ("node", Some(word)) => self.put_node(Some(names.get(word))),
            _ => {
                let value =
                    scanner.value(1).map_err(|it| json::fault(it, Some(field), self.end))?;
                self.put(field, value, names)?
            }
        };
        if fresh { Ok(()) } else { Err(ReadErrorKind::Duplicate { field: field.to_string() }) }
    }

    /// Sets a field, and returns whether it was not set before.
    fn put(&mut self, field: &str, value: Value, names: &mut Names) -> Result<bool, ReadErrorKind> {
        Ok(match field {
            "index" => put(&mut self.index, fields::index(&value)?),
            "time" => put(&mut self.time, fields::time(&value)?),
            "process" => put(&mut self.process, fields::process(&value)?),
            "type" => put(&mut self.kind, fields::kind(&value)?),
            "f" => {
                let f = value.as_str().ok_or_else(|| fields::wrong("f", F, &value))?;
                put(&mut self.f, names.get(f))
            }
            "node" => self.put_node(fields::node(&value, names)?),
            "key" => put(&mut self.key, value),
            "value" => put(&mut self.value, value),
            "error" => put(&mut self.error, value),
            _ => {
                let fresh = self.extra.iter().all(|(name, _)| name.as_str() != field);
                self.extra.push((names.get(field), value));
                fresh
            }
        })
    }

    fn put_node(&mut self, node: Option<Name>) -> bool {
        self.node = node;
        !std::mem::replace(&mut self.node_seen, true)
    }
}

/// Sets a field, and returns whether it was empty.
fn put<T>(place: &mut Option<T>, value: T) -> bool {
    place.replace(value).is_none()
}
