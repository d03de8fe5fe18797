//! Reads and writes histories, in our own format (lines of JSON) and in those of other tools.
//!
//! All readers produce the same well-formed [`History`], and their errors name the file, the line
//! and the field. Our own format is read strictly. Other formats are read if their meaning is
//! clear, and notes report what was changed.
//!
//! A history that is written and read again is the same history with the same verdict, except for
//! the losses in the last column. [`write()`] reports which losses occurred.
//!
//! | format | read | written | loses |
//! |---|---|---|---|
//! | [`Format::Jsonl`] | streaming, strict | all | what JSON lacks: keywords and characters become strings, sets lists |
//! | [`Format::Edn`] | one map per line, or one vector of maps | one map per line | nothing |
//! | [`Format::ElleJson`] | one list of objects, or one object per line | one list | as JSONL |
//! | [`Format::JepsenLog`] | one event per line | without keys | times |
//! | [`Format::KvLog`] | as EDN | `get`, `put` and `append` of strings that all succeed | times, nodes, extra fields, the nemesis |
//! | [`Format::Intervals`] | `method value begin end` per line | no | |
//! | [`Format::Dbcop`], [`Format::Cobra`], [`Format::Plume`], [`Format::Awdit`] | streaming: sessions of transactions without times | no | |
//! | [`Format::JepsenStore`] | versions 0 and 1, with checksums | no | |
//! | [`etcd`] | a folder with the report of a robustness test | no | |

pub(crate) mod edn;
pub mod etcd;
mod intervals;
mod jepsen_maps;
mod jepsen_store;
pub(crate) mod json;
mod log;
mod maps;
mod sessions;

pub(crate) use jepsen_maps::request;
pub use sessions::cobra::{DELETE_ID as COBRA_DELETE, read as read_cobra};

use crate::history::{History, OpIndex, ParsedHistory, Process, ReadError, ReadErrorKind, jsonl};
use crate::value::{self, Value};
use jepsen_maps::Notes;
use std::borrow::Cow;
use std::io::{self, Read, Write};

/// An error has its offset in the text.
type ParseResult<T> = Result<T, (usize, ReadErrorKind)>;

crate::named_enum! {
    /// A file format for histories.
    pub enum Format {
        /// Our own format: see [`jsonl`].
        Jsonl = "jsonl",
        /// Jepsen's `history.edn`.
        Edn = "edn",
        /// The JSON that elle-cli reads, with Jepsen's maps as objects.
        ElleJson = "elle-json",
        /// The lines of Jepsen's log, as in Porcupine's etcd data, or of its `history.txt`:
        /// `process type f value [error]`.
        JepsenLog = "jepsen-log",
        /// Porcupine's key-value data: EDN maps of `get`, `put` and `append` on string keys.
        KvLog = "kv-log",
        /// Calls of one object as intervals, as read by fastlin and fptlin: `# queue`, then the
        /// calls.
        Intervals = "intervals",
        /// dbcop's `history.bincode`.
        Dbcop = "dbcop",
        /// Cobra's logs, one file for each session: see [`read_cobra`] for a whole folder of them.
        Cobra = "cobra",
        /// Plume's text format, also used by `PolySI` and `IsoVista`: `r(key,value,session,txn)`.
        Plume = "plume",
        /// AWDIT's text format: `r key value`, with bars between transactions and sessions.
        Awdit = "awdit",
        /// Jepsen's binary `test.jepsen`.
        JepsenStore = "jepsen-store",
    }
}

/// Options for reading. [`Format::Jsonl`] uses only `allow_torn_tail`, and no other format does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// Whether to ignore a last line that was cut off, as by a run that was killed.
    pub allow_torn_tail: bool,
    /// Whether to create an invocation for each completion that has none, for histories that
    /// contain only completions. These invocations have an extra field `synthetic`.
    pub synthesise: bool,
    /// Whether events are known to be missing, although no indices show it.
    pub has_gaps: bool,
}

/// The error of writing a history.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum WriteError {
    /// The output failed.
    #[error("cannot be written")]
    Io(#[from] io::Error),
    /// The format cannot represent an event.
    #[error("event {at} cannot be represented in the format {format}: {why}")]
    Unrepresentable {
        /// The format.
        format: Format,
        /// The event.
        at: OpIndex,
        /// The reason.
        why: &'static str,
    },
}

impl Format {
    /// Returns the format with this name.
    pub fn from_name(name: &str) -> Option<Format> {
        Format::ALL.into_iter().find(|format| format.name() == name)
    }

    /// Returns the format of a file by the extension of its name.
    pub fn of_name(file: &str) -> Option<Format> {
        let (_, extension) = file.rsplit_once('.')?;
        match extension.to_ascii_lowercase().as_str() {
            "jsonl" | "ndjson" => Some(Format::Jsonl),
            "json" => Some(Format::ElleJson),
            "edn" => Some(Format::Edn),
            "log" => Some(Format::JepsenLog),
            "txt" => Some(Format::KvLog),
            "jepsen" => Some(Format::JepsenStore),
            "bincode" => Some(Format::Dbcop),
            "plume" => Some(Format::Plume),
            "awdit" => Some(Format::Awdit),
            _ => None,
        }
    }

    /// Detects the format of a file from its name and its first bytes (a hundred are enough). If
    /// the content does not match the extension, the content decides. Returns `None` if neither
    /// is known.
    pub fn detect(file: &str, head: &[u8]) -> Option<Format> {
        if head.starts_with(jepsen_store::MAGIC) {
            return Some(Format::JepsenStore);
        }
        let named = Format::of_name(file);
        if named == Some(Format::Dbcop) {
            return named;
        }
        let is_binary =
            head.get(1..9).is_some_and(|id| id.iter().any(|it| !(b' '..=b'~').contains(it)));
        if is_binary && head[0] == b'S' && matches!(head.get(9), None | Some(b'R' | b'W')) {
            return Some(Format::Cobra);
        }
        let head = String::from_utf8_lossy(head);
        let mut rest = head.trim_start_matches('\u{feff}').trim_start();
        if rest.starts_with("# ") {
            return Some(Format::Intervals); // EDN has no such tag.
        }
        let listed = rest.starts_with(['[', '(']);
        rest = rest.trim_start_matches(['[', '(']).trim_start();
        let looks = match rest.chars().next() {
            None if listed => named,
            None => return named.or(Some(Format::Jsonl)),
            Some('{') => match rest[1..].trim_start().chars().next() {
                Some('"') if listed || named == Some(Format::ElleJson) => Some(Format::ElleJson),
                // Without `-c`, `jq` prints each field on a line of its own.
                Some('"') if rest[1..].starts_with(['\r', '\n']) => Some(Format::ElleJson),
                Some('"') => Some(Format::Jsonl),
                Some(':') if named == Some(Format::KvLog) && !listed => Some(Format::KvLog),
                Some(_) => Some(Format::Edn),
                None => named,
            },
            Some(']') => named.or(Some(Format::ElleJson)),
            Some(';' | '#' | ')') => Some(Format::Edn),
            Some('0'..='9' | ':') if !listed => Some(Format::JepsenLog),
            Some(_) if rest.starts_with("INFO") => Some(Format::JepsenLog),
            Some('r' | 'w') => match rest[1..].chars().next() {
                Some('(') => Some(Format::Plume),
                Some(' ' | '\t') => Some(Format::Awdit),
                _ => None,
            },
            Some(_) => None,
        };
        looks.or(named)
    }
}

/// Reads a whole history; `origin` is the file name in errors. For formats of maps and logs, the
/// whole text is kept in memory while it is read.
pub fn read(
    mut input: impl Read + Send,
    origin: &str,
    format: Format,
    options: Options,
) -> Result<ParsedHistory, ReadError> {
    let at_line = |(line, fault): (u64, ReadErrorKind)| fault.at(origin, line);
    // These formats define the initial value.
    let whole = |mut parsed: ParsedHistory| {
        parsed.history.set_initial(Value::Null);
        parsed
    };
    match format {
        Format::Jsonl => return jsonl::read_with(&mut input, origin, options.allow_torn_tail),
        Format::Dbcop => {
            return sessions::dbcop::read(input).map(whole).map_err(|(_, it)| it.at(origin, 1));
        }
        Format::Plume => return sessions::text::read_plume(input).map(whole).map_err(at_line),
        Format::Awdit => return sessions::text::read_awdit(input).map(whole).map_err(at_line),
        Format::Cobra => {
            // One log is only one session.
            let mut parsed = read_cobra([(0, origin.to_owned(), input)])?;
            parsed.history.set_excerpt();
            return Ok(parsed);
        }
        _ => {}
    }
    let mut bytes = Vec::new();
    let read = input.read_to_end(&mut bytes);
    read.map_err(|error| ReadErrorKind::Io(error).at(origin, 1))?;
    if format == Format::JepsenStore {
        return jepsen_store::read(&bytes, origin, options);
    }
    // Java writes a log in the encoding of its platform. Zeros mean UTF-16 or binary data.
    let is_lossy =
        format == Format::JepsenLog && std::str::from_utf8(&bytes).is_err() && !bytes.contains(&0);
    let bytes = if is_lossy { String::from_utf8_lossy(&bytes).as_bytes().to_vec() } else { bytes };
    let text: &str = &text_of(&bytes, origin)?;
    let result = match format {
        Format::JepsenLog => log::read(text, is_lossy, options),
        Format::Intervals => intervals::read(text),
        _ => maps::read(text, format, options),
    };
    result.map_err(|(at, fault)| with_position(text, at, fault, origin))
}

/// Writes a whole history. Returns notes about data that the format cannot represent but that
/// does not affect the meaning, such as times in a log. Anything that would change the meaning is
/// an error.
///
/// In EDN and elle-cli's JSON, the key is a field `key`, which Jepsen and Elle ignore: their
/// checkers treat all keys as one object. `jepsen.independent` puts the key into the value, where
/// it cannot be distinguished from other pairs.
pub fn write(
    output: impl Write,
    format: Format,
    history: &History,
) -> Result<Vec<String>, WriteError> {
    let mut output = io::BufWriter::new(output);
    match format {
        Format::Jsonl => jsonl::write(&mut output, history.events())?,
        Format::Edn | Format::ElleJson => maps::write(&mut output, format, history)?,
        Format::JepsenLog => log::write(&mut output, history)?,
        Format::KvLog => log::write_kv(&mut output, history)?,
        _ => {
            let why = "this format can only be read";
            return Err(WriteError::Unrepresentable { format, at: OpIndex(0), why });
        }
    }
    output.flush()?;
    Ok(losses(format, history))
}

/// Returns notes about data that was lost when a history was written.
fn losses(format: Format, history: &History) -> Vec<String> {
    let mut notes = Notes::default();
    if history.assumes_refusals && format != Format::JepsenLog {
        notes.add("each cas that failed without an error now counts as refused for certain");
    }
    if history.zero_is_null {
        notes.add("0, the initial value, became null, so check the new file without --initial 0");
    }
    if format == Format::KvLog && (history.is_declared_empty() || !history.initial().is_null()) {
        notes.add("the format has no initial value, so check the new file with --initial");
    }
    for event in history.events() {
        let extra = event.extra().iter().map(|(_, value)| value);
        let mut values = extra.chain(event.key()).chain(event.error()).chain([event.value()]);
        match format {
            Format::Jsonl | Format::ElleJson if !values.all(value::is_json) => {
                notes.count(
                    "had types that JSON lacks, such as keywords or sets, which became strings or \
                     lists",
                );
            }
            Format::KvLog if event.process() == Process::Nemesis => {
                notes.count("had to be omitted, because the format has no nemesis");
            }
            Format::JepsenLog if event.time().0 > 0 => notes.count("lost the time"),
            Format::KvLog
                if event.time().0 > 0 || event.node().is_some() || !event.extra().is_empty() =>
            {
                notes.count("lost time, node and extra fields");
            }
            _ => {}
        }
    }
    notes.sentences()
}

/// Returns the text without the byte order marks of its concatenated parts.
fn text_of<'a>(bytes: &'a [u8], origin: &str) -> Result<Cow<'a, str>, ReadError> {
    let text = std::str::from_utf8(bytes).map_err(|error| {
        let (line, column) = line_and_column(&bytes[..error.valid_up_to()]);
        ReadErrorKind::NotUtf8 { column }.at(origin, line)
    })?;
    let lines = text.split_inclusive('\n').map(|line| line.trim_start_matches('\u{feff}'));
    Ok(if text.contains('\u{feff}') { Cow::Owned(lines.collect::<String>()) } else { text.into() })
}

/// Returns an error of syntax. [`with_position`] corrects its column.
fn syntax(problem: impl Into<String>) -> ReadErrorKind {
    ReadErrorKind::Syntax { column: 1, field: None, problem: problem.into() }
}

/// Adds the line to a fault, and the column if it has one.
fn with_position(text: &str, at: usize, mut fault: ReadErrorKind, origin: &str) -> ReadError {
    let (line, place) = line_and_column(&text.as_bytes()[..at.min(text.len())]);
    if let ReadErrorKind::Syntax { column, .. } | ReadErrorKind::Torn { column, .. } = &mut fault {
        *column = place;
    }
    fault.at(origin, line)
}

/// Returns the line and the column after `before`, both counted from 1.
fn line_and_column(before: &[u8]) -> (u64, usize) {
    let lines = before.split(|byte| *byte == b'\n');
    let last = before.rsplit(|byte| *byte == b'\n').next();
    (lines.count() as u64, last.map_or(0, <[u8]>::len) + 1)
}

#[cfg(test)]
mod tests;
