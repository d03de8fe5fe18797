//! Reads dbcop's `history.bincode`, which is little-endian with 64-bit lengths.
//!
//! A header of five numbers (id, nodes, variables, transactions, events) and three strings is
//! followed by the sessions. Each session is a list of transactions, and each transaction has a
//! list of events `{write, key, value, ok}` and a flag for whether it committed. Events that did
//! not succeed are skipped; a transaction that did not commit becomes a `fail`.

use super::{Bytes, ParseResult, Recording};
use crate::history::{EventType, ParsedHistory, ReadErrorKind};
use std::io::{BufReader, Read};

/// The maximum length of a list. A greater number is an error.
const LENGTH_MAX: u64 = 1 << 32;

/// Reads a whole file. An error has its offset in bytes.
pub(in crate::format) fn read(input: impl Read) -> ParseResult<ParsedHistory> {
    let mut bytes = Bytes { input: BufReader::with_capacity(1 << 16, input), at: 0 };
    let mut recording = Recording::new(true);
    for _ in 0..5 {
        number(&mut bytes, "header")?;
    }
    for _ in 0..3 {
        for _ in 0..length(&mut bytes, "text of the header")? {
            bytes.array::<1>("text of the header")?;
        }
    }
    let mut failed = 0_u64;
    for session in 0..length(&mut bytes, "sessions")? {
        for _ in 0..length(&mut bytes, "transactions")? {
            for _ in 0..length(&mut bytes, "events")? {
                let write = flag(&mut bytes, "write")?;
                let (key, value) = (number(&mut bytes, "key")?, number(&mut bytes, "value")?);
                if flag(&mut bytes, "ok")? {
                    recording.op(write, key.into(), Some(value.into()));
                } else {
                    failed += 1;
                }
            }
            let committed = flag(&mut bytes, "committed")?;
            recording.end(session, if committed { EventType::Ok } else { EventType::Fail });
        }
    }
    if bytes.next()?.is_some() {
        return Err(bytes.problem("expected the end of the file after the last session".into()));
    }
    if failed > 0 {
        recording.notes.push(format!("omitted unsuccessful reads and writes: {failed}"));
    }
    recording.finish().map_err(|error| (bytes.at, ReadErrorKind::History(error)))
}

fn number(bytes: &mut Bytes<impl Read>, what: &'static str) -> ParseResult<u64> {
    bytes.array(what).map(u64::from_le_bytes)
}

fn length(bytes: &mut Bytes<impl Read>, what: &'static str) -> ParseResult<u64> {
    match number(bytes, what)? {
        length if length <= LENGTH_MAX => Ok(length),
        length => Err(bytes.problem(format!("invalid length of {what}: {length}"))),
    }
}

fn flag(bytes: &mut Bytes<impl Read>, what: &'static str) -> ParseResult<bool> {
    match bytes.array::<1>(what)?[0] {
        0 => Ok(false),
        1 => Ok(true),
        other => Err(bytes.problem(format!("`{what}` is {other}: expected 0 or 1"))),
    }
}
