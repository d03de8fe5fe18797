//! Reads the history in `test.jepsen`, the binary file in which Jepsen stores a test.
//!
//! The file consists of blocks with checksums (see `jepsen.store.format`). Its header points to
//! the newest index, which has the offsets of the blocks and the number of the one with the test.
//! The test is a map whose `:history` refers to another block. In version 0, that block is a list
//! of events. In version 1, it is usually a table of chunks, which Jepsen extends during the test.
//!
//! Only these blocks are verified. We could fall back to an older index if the newest is damaged,
//! but its history may be shorter.

mod fressian;

use super::Options;
use super::jepsen_maps::{self, Notes};
use crate::history::{Names, ParsedHistory, ReadError};
use crate::value::Value;
use fressian::{Cursor, Decoded, Decoder, fault};
use std::collections::BTreeMap;

/// The first bytes of the file.
pub(super) const MAGIC: &[u8] = b"JEPSEN";

/// The size of a block's header: 8 bytes of length, 4 of checksum, 2 of type and 14 zeros.
const HEADER: usize = 28;

// The types of blocks.
const INDEX: usize = 1;
const SINGLE: usize = 2;
const STREAM: usize = 4;
const CHUNKS: usize = 5;

const UNFINISHED: &str = "the Jepsen test did not finish, so its last events may be missing";

/// Reads the history. An error in an event has the line that it would have in `history.edn`.
pub(super) fn read(
    file: &[u8],
    origin: &str,
    options: Options,
) -> Result<ParsedHistory, ReadError> {
    let (mut names, mut notes) = (Names::default(), Notes::default());
    let events = events(file, &mut notes).map_err(|fault| fault.at(origin, 1))?;
    let drafts = (1..).zip(events).map(|(line, event)| {
        jepsen_maps::draft(line, event, &mut names, &mut notes).map_err(|fault| (line, fault))
    });
    let drafts: Result<_, _> = drafts.collect();
    let history = drafts.and_then(|drafts| jepsen_maps::assemble(drafts, options, notes));
    history.map_err(|(line, fault)| fault.at(origin, line as u64))
}

fn events(file: &[u8], notes: &mut Notes) -> Decoded<Vec<Value>> {
    let (mut blocks, root) = Blocks::open(file)?;
    let (_, root) = blocks.numbered(root)?;
    let test = Decoder::lenient(root).value(0)?;
    let reference = |field| match test.get(field)? {
        Value::Tagged(it) if it.0.as_str() == "block-ref" => usize::try_from(it.1.as_int()?).ok(),
        _ => None,
    };
    let history = reference("history").ok_or_else(|| fault(root.at, "the test has no history"))?;
    let (kind, mut data) = blocks.numbered(history)?;
    if kind != CHUNKS {
        return chunk((kind, data));
    }
    // Jepsen writes the test again after the last chunk, and a third time with the results.
    if root.at < data.at && reference("results").is_none() {
        notes.add(UNFINISHED);
    }
    let (count, mut events) = (data.size(8)?, Vec::new());
    while !data.rest.is_empty() {
        if data.size(8)? != events.len() {
            return Err(fault(data.at, "a chunk does not begin where the previous one ends"));
        }
        events.extend(chunk(blocks.numbered(data.size(4)?)?)?);
    }
    if events.len() != count {
        return Err(fault(data.at, format!("expected {count} events, found {}", events.len())));
    }
    Ok(events)
}

/// Returns the events in one block.
fn chunk((kind, data): (usize, Cursor<'_>)) -> Decoded<Vec<Value>> {
    let values = Decoder::new(data).values()?;
    match (kind, &values[..]) {
        (STREAM, _) => Ok(values),
        (SINGLE, [Value::List(events)]) => Ok(events.to_vec()),
        (SINGLE, [Value::Null]) => Err(fault(data.at, "the test ended before it saved a history")),
        _ => Err(fault(data.at, "expected a block of events")),
    }
}

/// The blocks of a file.
struct Blocks<'a> {
    file: &'a [u8],
    /// The offset of each block by its number.
    offsets: BTreeMap<usize, usize>,
    /// The total length of the blocks read. It is limited, because chunks could share their bytes.
    read: usize,
}

impl<'a> Blocks<'a> {
    /// Reads the header and the index. Also returns the number of the block with the test.
    fn open(file: &'a [u8]) -> Decoded<(Blocks<'a>, usize)> {
        let mut header = Cursor { rest: file, at: 0 };
        if header.take(MAGIC.len())? != MAGIC {
            return Err(fault(0, "expected `JEPSEN`"));
        }
        if let version @ 2.. = header.size(4)? {
            return Err(fault(MAGIC.len(), format!("expected version 0 or 1, found {version}")));
        }
        let mut blocks = Blocks { file, offsets: BTreeMap::new(), read: 0 };
        let at = header.size(8)?;
        let (INDEX, mut index) = blocks.at(at)? else { return Err(fault(at, "expected an index")) };
        let root = index.size(4)?;
        while !index.rest.is_empty() {
            blocks.offsets.insert(index.size(4)?, index.size(8)?);
        }
        Ok((blocks, root))
    }

    fn numbered(&mut self, number: usize) -> Decoded<(usize, Cursor<'a>)> {
        let missing = || fault(0, format!("the index has no block {number}"));
        self.at(*self.offsets.get(&number).ok_or_else(missing)?)
    }

    /// Verifies the block at an offset, and returns its type and its data.
    fn at(&mut self, at: usize) -> Decoded<(usize, Cursor<'a>)> {
        let cut = || fault(self.file.len(), format!("the file is cut off before byte {at}"));
        let mut block = Cursor { rest: self.file.get(at..).ok_or_else(cut)?, at };
        let header = block.take(HEADER)?;
        let mut fields = Cursor { rest: header, at };
        let (length, checksum, kind) = (fields.size(8)?, fields.size(4)?, fields.size(2)?);
        let data = block.take(length.saturating_sub(HEADER))?;
        let mut hasher = crc32fast::Hasher::new();
        for part in [data, &header[..8], &[0; 4], &header[12..]] {
            hasher.update(part);
        }
        if hasher.finalize() as usize != checksum {
            return Err(fault(at, "the block is damaged: its checksum does not match"));
        }
        self.read += length;
        if self.read > self.file.len() {
            return Err(fault(at, "blocks overlap"));
        }
        Ok((kind, Cursor { rest: data, at: at + HEADER }))
    }
}

#[cfg(test)]
mod tests;
