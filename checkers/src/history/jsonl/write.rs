//! Writes a history: one event per line, with the fields in the order of the format.

use crate::history::{Event, Process};
use crate::value::{Value, write_json, write_string};
use std::fmt::Write as _;
use std::io::{self, Write};

/// Writes events one by one. It does not buffer across events: wrap slow outputs in a
/// [`BufWriter`](io::BufWriter).
#[derive(Debug)]
pub struct Writer<W> {
    output: W,
    line: String,
}

impl<W: Write> Writer<W> {
    /// Returns a writer to `output`.
    pub fn new(output: W) -> Writer<W> {
        Writer { output, line: String::new() }
    }

    /// Writes one event as one line, in one call to the output.
    pub fn event(&mut self, event: &Event) -> io::Result<()> {
        self.line.clear();
        line(&mut self.line, event).map_err(io::Error::other)?;
        self.output.write_all(self.line.as_bytes())
    }

    /// Flushes the output and returns it.
    pub fn finish(mut self) -> io::Result<W> {
        self.output.flush()?;
        Ok(self.output)
    }

    /// Returns the output.
    pub fn get_mut(&mut self) -> &mut W {
        &mut self.output
    }
}

/// Writes a whole history, or any other events.
pub fn write(output: impl Write, events: impl IntoIterator<Item: Into<Event>>) -> io::Result<()> {
    let mut writer = Writer::new(io::BufWriter::new(output));
    for event in events {
        writer.event(&event.into())?;
    }
    writer.finish().map(drop)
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
        out.push(',');
        write_string(out, name)?;
        out.push(':');
        write_json(out, value)?;
    }
    out.push_str("}\n");
    Ok(())
}
