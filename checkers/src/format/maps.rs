//! Reads and writes histories as maps with Jepsen's fields, in EDN and in the JSON that elle-cli
//! reads.

use super::edn::{self, write_keyword, write_value};
use super::jepsen_maps::{self, Draft, Notes, TUPLES};
use super::json::{self, JsonError};
use super::{Format, Options, ParseResult, syntax};
use crate::history::{EventView, History, Names, ParsedHistory, Process, ReadErrorKind};
use crate::value::{Value, write_field, write_string};
use std::fmt::Write as _;
use std::io::{self, Write};

/// The state of reading a text.
#[derive(Default)]
struct Reading {
    drafts: Vec<Draft>,
    names: Names,
    notes: Notes,
    /// Whether the current map is in a list.
    listed: bool,
    /// The position at which the current map begins.
    begin: usize,
}

impl Reading {
    fn add(&mut self, value: Value) -> ParseResult<()> {
        let draft = jepsen_maps::draft(self.begin, value, &mut self.names, &mut self.notes);
        self.drafts.push(draft.map_err(|fault| (self.begin, fault))?);
        Ok(())
    }
}

/// Reads maps in EDN or objects in JSON, one after the other or in vectors or lists.
pub(super) fn read(text: &str, format: Format, options: Options) -> ParseResult<ParsedHistory> {
    let mut reading = Reading::default();
    let result = match format {
        Format::ElleJson => json_maps(&mut json::Scanner::new(text), &mut reading),
        _ => edn_maps(&mut edn::Scanner::new(text), &mut reading),
    };
    // Whether the text ends inside a last line, in a file with one map per line.
    let tail = !reading.listed && !text.ends_with('\n') && !text[reading.begin..].contains('\n');
    match result {
        Err((at, _)) if tail && at >= text.len() => {
            Err((at, ReadErrorKind::Torn { column: 0, field: None }))
        }
        Err(error) => Err(error),
        Ok(()) => jepsen_maps::assemble(reading.drafts, options, reading.notes),
    }
}

fn edn_maps(scanner: &mut edn::Scanner<'_>, reading: &mut Reading) -> ParseResult<()> {
    let fault = |error: edn::EdnError| (error.at, syntax(error.problem));
    let mut close = None;
    loop {
        let next = scanner.peek().map_err(fault)?;
        (reading.begin, reading.listed) = (scanner.at(), close.is_some());
        close = match (next, close) {
            (None, None) => return Ok(()),
            (None, _) => {
                return Err((reading.begin, syntax("the text ends before the list is closed")));
            }
            (Some(b'['), None) => Some(b']'),
            (Some(b'('), None) => Some(b')'),
            _ if next == close => None,
            _ => {
                reading.add(scanner.next().map_err(fault)?.unwrap_or_default())?;
                continue;
            }
        };
        scanner.seek(reading.begin + 1);
    }
}

fn json_maps(scanner: &mut json::Scanner<'_>, reading: &mut Reading) -> ParseResult<()> {
    let fault = |it: JsonError| (it.at, json::fault(it, None, Some("the text ends too early")));
    while scanner.peek().is_some() {
        reading.listed = scanner.eat(b'[');
        let mut has_more = !reading.listed || scanner.peek() != Some(b']');
        while has_more {
            scanner.peek();
            reading.begin = scanner.at();
            reading.add(scanner.value(0).map_err(fault)?)?;
            has_more = reading.listed && scanner.eat(b',');
        }
        if reading.listed {
            scanner.need(b']', "`,` or `]`").map_err(fault)?;
        }
    }
    Ok(())
}

/// Writes one map per line: in EDN, or in JSON as the objects of one list.
pub(super) fn write(output: &mut impl Write, format: Format, history: &History) -> io::Result<()> {
    let no_tuples = jepsen_maps::seems_to_have_tuples(history);
    let is_json = format == Format::ElleJson;
    let [open, between, close] = if is_json { ["[", ",\n", "]\n"] } else { [""; 3] };
    let write_line = if is_json { json_line } else { edn_line };
    let mut line = String::new();
    output.write_all(open.as_bytes())?;
    for event in history.events() {
        line.clear();
        line.push_str(if event.index.0 > 0 { between } else { "" });
        write_line(&mut line, event, &fields(event, no_tuples)).map_err(io::Error::other)?;
        output.write_all(line.as_bytes())?;
    }
    output.write_all(close.as_bytes())
}

fn edn_line(out: &mut String, event: EventView<'_>, fields: &[(&str, Value)]) -> std::fmt::Result {
    write!(out, "{{:type :{}, :f ", event.kind())?;
    write_keyword(out, event.f())?;
    for (name, value) in fields {
        out.push_str(", ");
        write_keyword(out, name)?;
        out.push(' ');
        match (*name, value) {
            ("value", value) => write_value(out, &jepsen_maps::keyword_txn(value.clone()))?,
            ("process", Value::Str(nemesis)) => write_keyword(out, nemesis)?,
            (_, value) => write_value(out, value)?,
        }
    }
    out.push_str("}\n");
    Ok(())
}

fn json_line(out: &mut String, event: EventView<'_>, fields: &[(&str, Value)]) -> std::fmt::Result {
    write!(out, "{{\"type\":\"{}\",\"f\":", event.kind())?;
    write_string(out, event.f())?;
    fields.iter().try_for_each(|(name, value)| write_field(out, name, value))?;
    out.push('}');
    Ok(())
}

/// Returns the fields of an event after its type and name, in Jepsen's order. The key is a
/// separate field: in the value, where `jepsen.independent` puts it, it could be mistaken for an
/// argument.
fn fields(event: EventView<'_>, no_tuples: bool) -> Vec<(&str, Value)> {
    let mut fields = Vec::with_capacity(8);
    fields.push(("value", event.value().clone()));
    fields.extend(event.key().map(|key| ("key", key.clone())));
    fields.push(match event.process() {
        Process::Client(number) => ("process", number.into()),
        Process::Nemesis => ("process", "nemesis".into()),
    });
    fields.push(("time", Value::from(event.time().0)));
    fields.push(("index", Value::Int(event.index.0.into())));
    fields.extend(event.error().map(|error| ("error", error.clone())));
    fields.extend(event.node().map(|node| ("node", Value::str(node))));
    let extra = event.extra().iter().filter(|(name, _)| name.as_str() != TUPLES);
    fields.extend(extra.map(|(name, value)| (name.as_str(), value.clone())));
    fields.extend((no_tuples && event.index.0 == 0).then_some((TUPLES, Value::Bool(false))));
    fields
}
