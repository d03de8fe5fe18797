//! Reads and writes `history.jsonl`: one event per line, in the order in which the recorder saw
//! them.
//!
//! The reader is strict. The histories that it returns are well-formed, and its errors name the
//! file, the line and the field. It reads the input in pieces of whole lines, which are parsed
//! in parallel and paired in order. Besides the history itself, it therefore needs about one piece
//! for each core, however long the file is. Lines in the layout that Quorate writes take a fast
//! path. The writer streams.

mod fast;
mod line;
mod names;
mod write;

pub(crate) use names::Names;
pub use write::{write, write_event};

use super::tables::{Entry, Tables};
use super::{Builder, Event, History, ReadError, ReadErrorKind};
use crate::format::json::Scanner;
use crate::in_order;
use crate::value::Packer;
use line::ABSENT;
use std::io::Read;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// The maximum length of a line in bytes, far more than any event needs.
pub const LINE_MAX: usize = 64 << 20;

/// The size in bytes of a piece, which one thread reads and parses while it is in its cache.
const PIECE: usize = 1 << 20;

/// A history with notes about how it was read.
#[derive(Clone, Debug, Default)]
pub struct ParsedHistory {
    /// The history.
    pub history: History,
    /// Sentences for the user about data that was omitted or filled in.
    pub notes: Vec<String>,
}

/// Reads a single line, for readers that follow a growing file. Returns `None` if the line is
/// blank, cut off or invalid, and does not check whether events fit together. If the line has no
/// index, the event gets the index `u32::MAX`.
pub fn event(line: &str) -> Option<Event> {
    line::parse(line, &mut Scanner::default(), &mut Names::default()).ok().flatten()
}

/// Reads a whole history; `origin` is the file name in errors. An empty input is an empty
/// history. Blank lines, CRLF and byte order marks are ignored.
///
/// ```
/// let file = concat!(
///     r#"{"index":0,"time":12,"process":3,"type":"invoke","f":"write","value":17}"#, "\n",
///     r#"{"index":1,"time":27,"process":3,"type":"ok","f":"write","value":17}"#, "\n",
/// );
/// let history = quorate_checkers::history::jsonl::read(file.as_bytes(), "history.jsonl")?;
/// assert_eq!(history.operations().len(), 1);
/// # Ok::<(), quorate_checkers::history::ReadError>(())
/// ```
pub fn read(mut input: impl Read + Send, origin: &str) -> Result<History, ReadError> {
    read_with(&mut input, origin, false).map(|loaded| loaded.history)
}

/// Reads a whole history. Without `allow_torn_tail`, a last line that was cut off is an error.
pub(crate) fn read_with(
    input: &mut (dyn Read + Send),
    origin: &str,
    allow_torn_tail: bool,
) -> Result<ParsedHistory, ReadError> {
    let (mut builder, mut notes, sizes) = (Builder::default(), Vec::new(), Sizes::default());
    let (mut next_line, mut lacks_indices) = (1_u64, false);
    let parse = |piece: Result<Vec<u8>, ReadErrorKind>| piece.map(|it| parse_piece(&it, &sizes));
    in_order::map(pieces(input), parse, |piece| -> Result<(), ReadError> {
        let piece = piece.map_err(|fault| fault.at(origin, next_line))?;
        let renumber = builder.tables().absorb(piece.tables);
        next_line += piece.length;
        for (mut entry, back) in piece.entries.into_iter().rev() {
            if entry.index == ABSENT {
                (entry.index, lacks_indices) = (builder.next_index(), true);
            }
            let added = builder.push_entry(renumber(entry)).map_err(ReadErrorKind::History);
            added.map_err(|fault| fault.at(origin, next_line - u64::from(back)))?;
        }
        match piece.fault {
            // Only the last line of the input can be torn, because all others end with a newline.
            Some(ReadErrorKind::Torn { .. }) if allow_torn_tail => {
                notes.push(format!("the last line ({next_line}) is cut off and was omitted"));
            }
            Some(fault) => return Err(fault.at(origin, next_line)),
            None => {}
        }
        Ok(())
    })?;
    Ok(ParsedHistory { history: History { lacks_indices, ..builder.finish() }, notes })
}

/// Reads the input in pieces of whole lines. Only the last line may lack its newline.
fn pieces(input: &mut (dyn Read + Send)) -> impl Iterator<Item = Result<Vec<u8>, ReadErrorKind>> {
    // The beginning of the next line; `None` at the end of the input.
    let mut rest = Some(Vec::new());
    std::iter::from_fn(move || {
        let mut piece = rest.take()?;
        while piece.len() <= LINE_MAX {
            let before = piece.len();
            // Pieces of the same size reuse each other's memory.
            piece.reserve(PIECE + (PIECE / 16).saturating_sub(before));
            match input.take(PIECE as u64).read_to_end(&mut piece) {
                Err(error) => return Some(Err(ReadErrorKind::Io(error))),
                Ok(..PIECE) => return Some(Ok(piece)),
                Ok(_) => {}
            }
            if let Some(newline) = memchr::memrchr(b'\n', &piece[before..]) {
                rest = Some(piece.split_off(before + newline + 1));
                return Some(Ok(piece));
            }
        }
        Some(Err(ReadErrorKind::TooLong))
    })
}

/// How many items of lists the latest piece had at each depth. The next one probably has as many,
/// so its arrays need not be copied as they grow.
type Sizes = [AtomicUsize; Packer::DEPTH];

/// The result of parsing one piece.
struct ParsedPiece {
    /// The events from last to first, each with the number of lines from it to the end.
    entries: Vec<(Entry, u32)>,
    tables: Tables,
    /// The number of lines, including blank ones.
    length: u64,
    /// The error that ended parsing early.
    fault: Option<ReadErrorKind>,
}

/// Parses whole lines. The last one may lack its newline.
fn parse_piece(bytes: &[u8], sizes: &Sizes) -> ParsedPiece {
    let error = match std::str::from_utf8(bytes) {
        Ok(text) => return parse_lines(text, sizes),
        Err(error) => error,
    };
    let begin = memchr::memrchr(b'\n', &bytes[..error.valid_up_to()]).map_or(0, |at| at + 1);
    let column = error.valid_up_to() - begin + 1;
    let mut parsed = parse_piece(&bytes[..begin], sizes);
    parsed.fault = parsed.fault.or(Some(match error.error_len() {
        // A character that is cut off at the very end means that the line is torn, not invalid.
        None => ReadErrorKind::Torn { column, field: None },
        Some(_) => ReadErrorKind::NotUtf8 { column },
    }));
    parsed
}

/// Parses lines up to the first error. It begins with the last, because lists can share the items
/// of longer ones only if those are packed first.
fn parse_lines(text: &str, sizes: &Sizes) -> ParsedPiece {
    let room = sizes.each_ref().map(|size| size.load(Relaxed));
    let (mut names, mut scanner) = (Names::default(), Scanner::default());
    let (mut tables, mut packer) = (Tables::default(), Packer::with_room(room));
    let (mut entries, mut length, mut fault) = (Vec::with_capacity(text.len() / 80), 0, None);
    let (mut rest, mut memo) = (text, fast::Memo::new());
    while let Some((_, inner)) = rest.as_bytes().split_last() {
        let line;
        (rest, line) = rest.split_at(memchr::memrchr(b'\n', inner).map_or(0, |at| at + 1));
        length += 1;
        let place = rest.len()..rest.len() + line.len();
        if let Some(entry) = fast::parse(text, place, &mut tables, &mut packer, &mut memo) {
            entries.push((entry, length));
            continue;
        }
        match line::parse(line, &mut scanner, &mut names) {
            Ok(event) => entries.extend(event.map(|event| (tables.add(event), length))),
            Err(error) => {
                entries.clear();
                (length, fault) = (0, Some(error));
            }
        }
    }
    for (depth, size) in sizes.iter().enumerate() {
        size.store(packer.open(depth), Relaxed);
    }
    tables.pack(packer);
    ParsedPiece { entries, tables, length: length.into(), fault }
}

#[cfg(test)]
mod tests;
