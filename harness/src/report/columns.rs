//! Encodes the operations of a history as compressed columns, for the timeline.
//!
//! A column holds one number per operation, as a base-128 varint. Times and indices are stored as
//! differences from the previous operation. Similar numbers are adjacent, so deflate compresses
//! them well. The bytes are: the number of columns, the lengths of all columns and of the texts
//! (all as varints), then the columns, then the texts, each preceded by its length.
//!
//! A value is one number: 0 is null, 1 means "same as in the invocation", an even number is an
//! integer (zigzag), and an odd number refers to a JSON text. A completion that does not fit into
//! the columns, for example because it names another node, is stored as the text of the whole
//! event. Texts longer than [`TEXT_MAX`] are truncated, with a note that refers to the history
//! file.

use super::ops;
use quorate_checkers::history::{EventView, OpView, Process, jsonl};
use quorate_checkers::value::{Name, Value};
use serde::Serialize;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum length of a text in bytes; longer ones are truncated.
const TEXT_MAX: usize = 4096;

/// Larger integers are stored as texts: JavaScript's numbers are exact up to 2^53, and zigzag
/// encoding and tag take two bits.
const INT_MAX: u64 = 1 << 50;

/// The columns in the order of the file. The scripts use the same names.
pub(super) const COLUMNS: [&str; 13] = [
    "index", "time", "thread", "round", "f", "key", "node", "flags", "span", "gap", "input",
    "output", "error",
];

/// The bits of the column `flags`; the lowest two are the outcome.
mod flag {
    /// The outcome of an operation without a completion.
    pub(super) const OPEN: u64 = 3;
    /// The completion repeats the key.
    pub(super) const KEY: u64 = 4;
    /// The completion repeats the node.
    pub(super) const NODE: u64 = 8;
    /// `output` refers to the text of the whole completion.
    pub(super) const WHOLE: u64 = 16;
    /// The invocation has additional fields. `error` refers to their text if the operation is
    /// open, and otherwise to a list of the error and these fields.
    pub(super) const EXTRA: u64 = 32;
}

/// The information that the scripts need to interpret the columns.
#[derive(Debug, Serialize)]
pub(super) struct Names {
    /// The number of operations.
    pub(super) count: usize,
    /// The names of the columns.
    columns: [&'static str; 13],
    /// The number of client threads. The process `p` belongs to the thread `p % threads`.
    threads: u64,
    /// The threads that have operations. The column `thread` contains positions in this list.
    lanes: Vec<u64>,
    /// The names of operations.
    f: Vec<String>,
    /// The keys as JSON.
    keys: Vec<String>,
    /// The names of nodes.
    nodes: Vec<String>,
}

/// A list of distinct texts, numbered in order of appearance.
#[derive(Default)]
pub(super) struct Table {
    numbers: BTreeMap<String, u64>,
    pub(super) texts: Vec<String>,
    /// Their total length.
    bytes: usize,
}

impl Table {
    pub(super) fn number(&mut self, text: &str) -> u64 {
        if let Some(number) = self.numbers.get(text) {
            return *number;
        }
        let number = self.texts.len() as u64;
        self.numbers.insert(text.to_owned(), number);
        self.texts.push(text.to_owned());
        self.bytes += text.len();
        number
    }
}

/// Encodes operations, in the order of their invocations. `threads` is the number of client
/// threads. Returns `None` as soon as their texts have more than `most` bytes.
pub(super) fn encode<'a>(
    ops: impl Iterator<Item = OpView<'a>> + Clone,
    threads: u64,
    most: usize,
) -> Option<(Names, Vec<u8>)> {
    let thread = |op: OpView<'_>| match op.process() {
        Process::Client(process) => Some(process % threads),
        Process::Nemesis => None,
    };
    let lanes: BTreeSet<u64> = ops.clone().filter_map(thread).collect();
    let mut encoder = Encoder { threads, lanes: lanes.into_iter().collect(), ..Encoder::default() };
    let mut count = 0;
    for op in ops {
        encoder.push(&op);
        count += 1;
        if encoder.texts.bytes + encoder.keys.bytes > most {
            return None;
        }
    }
    let Encoder { lanes, columns, f, keys, nodes, texts, .. } = encoder;
    let (f, keys, nodes) = (f.texts, keys.texts, nodes.texts);
    let names = Names { count, columns: COLUMNS, threads, lanes, f, keys, nodes };
    Some((names, packed(&columns, &texts.texts)))
}

#[derive(Default)]
struct Encoder {
    threads: u64,
    lanes: Vec<u64>,
    columns: [Vec<u8>; 13],
    f: Table,
    keys: Table,
    nodes: Table,
    texts: Table,
    /// The index and the time of the last invocation.
    last: (u64, u64),
}

impl Encoder {
    fn push(&mut self, op: &OpView<'_>) {
        let invoke = op.invoke;
        let Process::Client(process) = invoke.process() else { return };
        let (index, time) = (u64::from(invoke.index.0), invoke.time().0);
        let key = invoke.key().map_or(0, |key| 1 + self.keys.number(&key.to_string()));
        let node = invoke.node().map_or(0, |node| 1 + self.nodes.number(node));
        let (flags, span, gap, output, error) = self.completion(op);
        let row = [
            index - self.last.0,
            time - self.last.1,
            self.lanes.partition_point(|thread| *thread < process % self.threads) as u64,
            process / self.threads,
            self.f.number(invoke.f()),
            key,
            node,
            flags,
            span,
            gap,
            self.value(invoke.value()),
            output,
            error,
        ];
        push_row(&mut self.columns, row);
        self.last = (index, time);
    }

    /// Returns the flags, the duration, the distance in events, the result and the error of an
    /// operation.
    fn completion(&mut self, op: &OpView<'_>) -> (u64, u64, u64, u64, u64) {
        let extra = Some(op.invoke.extra()).filter(|extra| !extra.is_empty());
        let field = |(name, value): &(Name, Value)| (name.to_string(), Json::from(value));
        let extra = extra.map(|extra| Json::Object(extra.iter().map(field).collect()).to_string());
        let extra_flag = if extra.is_some() { flag::EXTRA } else { 0 };
        let Some(event) = op.complete else {
            let error = extra.map_or(0, |text| self.text(&text));
            return (flag::OPEN | extra_flag, 0, 0, 0, error);
        };
        let mut flags = extra_flag | ops::outcome(op.outcome) as u64;
        let span = event.time().0 - op.invoke.time().0;
        let gap = u64::from(event.index.0 - op.invoke.index.0);
        let error = match (event.error(), extra) {
            (None, None) => 0,
            (Some(error), None) => self.value(error),
            (error, Some(extra)) => {
                let error = error.map_or_else(|| "null".into(), Value::to_string);
                self.text(&format!("[{error},{extra}]"))
            }
        };
        if !fits(op.invoke, event) {
            let whole = self.text(&whole(event));
            return (flags | flag::WHOLE, span, gap, whole, error);
        }
        flags |= if event.key().is_some() { flag::KEY } else { 0 };
        flags |= if event.node().is_some() { flag::NODE } else { 0 };
        let is_input = event.value() == op.invoke.value() && !event.value().is_null();
        let output = if is_input { 1 } else { self.value(event.value()) };
        (flags, span, gap, output, error)
    }

    fn value(&mut self, value: &Value) -> u64 {
        match value {
            Value::Null => 0,
            Value::Int(n) if n.unsigned_abs() < INT_MAX => 2 + 2 * zigzag(*n),
            other => self.text(&other.to_string()),
        }
    }

    fn text(&mut self, text: &str) -> u64 {
        if text.len() <= TEXT_MAX {
            return 3 + 2 * self.texts.number(text);
        }
        let kept: String = text.chars().take(TEXT_MAX / 4).collect();
        let note = format!("{kept}… ({} bytes; history.jsonl has all)", text.len());
        3 + 2 * self.texts.number(&Json::from(note).to_string())
    }
}

/// Joins columns and texts, preceded by their lengths.
pub(super) fn packed(columns: &[Vec<u8>], texts: &[String]) -> Vec<u8> {
    let mut text_bytes = Vec::new();
    for text in texts {
        varint(&mut text_bytes, text.len() as u64);
        text_bytes.extend_from_slice(text.as_bytes());
    }
    let mut out = Vec::new();
    varint(&mut out, columns.len() as u64);
    for part in columns.iter().chain([&text_bytes]) {
        varint(&mut out, part.len() as u64);
    }
    [out, columns.concat(), text_bytes].concat()
}

/// Checks whether the completion has no fields that differ from the invocation, except its
/// result.
fn fits(invoke: EventView<'_>, event: EventView<'_>) -> bool {
    event.extra().is_empty()
        && event.f() == invoke.f()
        && (event.key().is_none() || event.key() == invoke.key())
        && (event.node().is_none() || event.node() == invoke.node())
}

/// Returns an event as one line of JSON.
fn whole(event: EventView<'_>) -> String {
    let mut line = Vec::new();
    // Writing to memory cannot fail.
    let _ = jsonl::write(&mut line, [event]);
    String::from_utf8_lossy(line.trim_ascii_end()).into_owned()
}

pub(super) fn zigzag(n: i64) -> u64 {
    ((n << 1) ^ (n >> 63)) as u64
}

/// Appends a number to each column.
pub(super) fn push_row<const N: usize>(columns: &mut [Vec<u8>; N], row: [u64; N]) {
    for (column, number) in columns.iter_mut().zip(row) {
        varint(column, number);
    }
}

fn varint(out: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_numbers_are_encoded_in_few_bytes() {
        assert_eq!([0, -1, 1, -2].map(zigzag), [0, 1, 2, 3]);
        assert_eq!(zigzag(i64::MIN), u64::MAX);
        let mut out = Vec::new();
        for n in [0, 127, 128, 300, u64::MAX] {
            varint(&mut out, n);
        }
        assert_eq!(out[..6], [0, 127, 0x80, 1, 0xac, 2]);
        assert_eq!(out.len(), 6 + 10);
    }
}
