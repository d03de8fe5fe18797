//! Writes a history: one event per line, with the fields in the order of the format.

use crate::history::{Event, Process};
use crate::value::{Value, write_field, write_string};
use std::fmt::Write as _;
use std::io::{self, Write};

/// Writes one event as one line, in one call to the output. Reuse `buffer` for the next event.
pub fn write_event(output: &mut impl Write, event: &Event, buffer: &mut String) -> io::Result<()> {
    buffer.clear();
    line(buffer, event).map_err(io::Error::other)?;
    output.write_all(buffer.as_bytes())
}

/// Writes a whole history, or any other events.
pub fn write(output: impl Write, events: impl IntoIterator<Item: Into<Event>>) -> io::Result<()> {
    let (mut output, mut buffer) = (io::BufWriter::new(output), String::new());
    for event in events {
        write_event(&mut output, &event.into(), &mut buffer)?;
    }
    output.flush()
}

fn line(out: &mut String, event: &Event) -> std::fmt::Result {
    write!(out, "{{\"index\":{},\"time\":{},\"process\":", event.index.0, event.time.0)?;
    match event.process {
        Process::Client(number) => write!(out, "{number}")?,
        Process::Nemesis => out.push_str("\"nemesis\""),
    }
    write!(out, ",\"type\":\"{}\",\"f\":", event.kind)?;
    write_string(out, &event.f)?;
    let (key, error) = (event.key.as_ref(), event.error.as_ref());
    let (value, node) = (Some(&event.value), event.node.as_deref().map(Value::str));
    let usual = [("key", key), ("value", value), ("error", error), ("node", node.as_ref())];
    let extra = event.extra.iter().flatten().map(|(name, value)| (name.as_str(), value));
    for (name, value) in usual.into_iter().filter_map(|(name, it)| Some((name, it?))).chain(extra) {
        write_field(out, name, value)?;
    }
    out.push_str("}\n");
    Ok(())
}
