//! Reads two text formats: Plume's `r(key,value,session,txn)`, which `PolySI` and `IsoVista` use
//! as well, and AWDIT's `r key value` with lines of `-` between transactions and of `=` between
//! sessions.
//!
//! In Plume's format, the lines of a transaction are consecutive, and a transaction with the number
//! -1 was aborted. Files are read as a stream, without keeping their lines in memory.

use super::{ParseResult, Recording};
use crate::FxSet;
use crate::format::syntax;
use crate::history::{EventType, ParsedHistory, ReadErrorKind};
use std::io::{BufRead, BufReader, Read};

/// The transaction number that marks an aborted transaction.
const ABORTED: i128 = -1;

/// Reads Plume's format. An error has its line.
pub(in crate::format) fn read_plume(input: impl Read) -> ParseResult<ParsedHistory> {
    let mut recording = Recording::new(true);
    let mut seen: FxSet<(u64, i128)> = FxSet::default();
    let mut last: Option<(u64, i128)> = None;
    each_line(input, |line, text| {
        let (write, fields) = plume_line(text).map_err(|problem| (line, syntax(problem)))?;
        let [key, value, session, txn] = fields;
        let session = u64::try_from(session)
            .map_err(|_| (line, syntax(format!("session {session}: expected a natural number"))))?;
        let this = Some((session, txn));
        if this != last {
            close(&mut recording, last);
            if txn != ABORTED && !seen.insert((session, txn)) {
                let problem = format!(
                    "transaction {txn} of session {session} continues after another one: its lines \
                     must be consecutive"
                );
                return Err((line, syntax(problem)));
            }
        }
        last = this;
        recording.op(write, key, Some(value));
        Ok(())
    })?;
    close(&mut recording, last);
    recording.finish().map_err(|error| (0, ReadErrorKind::History(error)))
}

fn close(recording: &mut Recording, txn: Option<(u64, i128)>) {
    if let Some((session, number)) = txn {
        let aborted = number == ABORTED;
        recording.end(session, if aborted { EventType::Fail } else { EventType::Ok });
    }
}

fn plume_line(text: &str) -> Result<(bool, [i128; 4]), String> {
    let expected = || "expected `r(key,value,session,txn)` or `w(...)`".to_owned();
    let rest = text.strip_prefix(['r', 'w']).ok_or_else(expected)?;
    let inner = rest.trim().strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
    let mut fields = [0; 4];
    let mut parts = inner.ok_or_else(expected)?.split(',');
    for field in &mut fields {
        *field = parts.next().ok_or_else(expected).and_then(number)?;
    }
    if parts.next().is_some() {
        return Err(expected());
    }
    Ok((text.starts_with('w'), fields))
}

/// Reads AWDIT's format. An error has its line.
pub(in crate::format) fn read_awdit(input: impl Read) -> ParseResult<ParsedHistory> {
    let mut recording = Recording::new(true);
    let mut session = 0;
    each_line(input, |line, text| {
        let bar = |c: char| text.len() >= 3 && text.chars().all(|other| other == c);
        if bar('-') || bar('=') {
            recording.end(session, EventType::Ok);
            session += u64::from(bar('='));
            return Ok(());
        }
        let mut parts = text.split_whitespace();
        let problem = |problem: String| (line, syntax(problem));
        let Some(f @ ("r" | "w")) = parts.next() else {
            let expected = "expected `r key value`, `w key value`, or a line of `-` or `=`";
            return Err(problem(expected.into()));
        };
        let mut field = |name: &str| {
            let missing = || problem("expected a key and a value".into());
            let part = parts.next().ok_or_else(missing)?;
            number(part).map_err(|problem| {
                let column = 1 + part.as_ptr().addr() - text.as_ptr().addr();
                (line, ReadErrorKind::Syntax { column, field: Some(name.to_owned()), problem })
            })
        };
        let (key, value) = (field("key")?, field("value")?);
        if parts.next().is_some() {
            return Err(problem("expected the end of the line after the value".into()));
        }
        recording.op(f == "w", key, Some(value));
        Ok(())
    })?;
    recording.end(session, EventType::Ok);
    recording.finish().map_err(|error| (0, ReadErrorKind::History(error)))
}

fn number(text: &str) -> Result<i128, String> {
    let text = text.trim();
    let signed = text.parse::<i64>().map(i128::from);
    let number = signed.or_else(|_| text.parse::<u64>().map(i128::from));
    number.map_err(|_| format!("`{text}` is not a 64-bit number"))
}

/// Calls `take` for each line that is not blank, with its number (from 1) and its trimmed text.
fn each_line(
    input: impl Read,
    mut take: impl FnMut(u64, &str) -> ParseResult<()>,
) -> ParseResult<()> {
    const PIECE: u64 = 1 << 16;
    let (mut input, mut bytes, mut line) = (BufReader::new(input), Vec::new(), 1);
    loop {
        bytes.clear();
        let read = input.by_ref().take(PIECE).read_to_end(&mut bytes);
        let read = read.and_then(|_| input.read_until(b'\n', &mut bytes));
        read.map_err(|error| (line, ReadErrorKind::Io(error)))?;
        let valid = || bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
        let text = std::str::from_utf8(&bytes).unwrap_or_else(|_| valid());
        let last = (text.len() == bytes.len()).then_some(text.len());
        let mut start = 0;
        for end in memchr::memchr_iter(b'\n', text.as_bytes()).chain(last) {
            let trimmed = text[start..end].trim_start_matches('\u{feff}').trim();
            if !trimmed.is_empty() {
                take(line, trimmed)?;
            }
            line += u64::from(end < text.len());
            start = end + 1;
        }
        match last {
            None => return Err((line, ReadErrorKind::NotUtf8 { column: text.len() - start + 1 })),
            Some(0) => return Ok(()),
            Some(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_keep_their_numbers_across_pieces() {
        let text = ["abc\n\n".repeat(40_000).as_bytes(), b"ab\xff\n"].concat();
        let mut lines = Vec::new();
        let mut read = |text: &[u8]| {
            each_line(text, |line, _| {
                lines.push(line);
                Ok(())
            })
        };
        std::assert_matches!(read(&text), Err((80_001, ReadErrorKind::NotUtf8 { column: 3 })));
        assert!(read(b"\nab").is_ok());
        assert!(lines.into_iter().eq((1..80_000).step_by(2).chain([2])));
    }
}
