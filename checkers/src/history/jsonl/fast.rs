//! Parses the lines of clients in exactly the layout that Quorate writes, without building events.
//!
//! It expects the fields in their usual order and without spaces, so it compares text instead of
//! looking up names. It reports no errors: at the first surprise it gives up, and the strict parser
//! reads the line. Whatever it accepts, the strict parser would read as the same event.

use crate::format::json::Scanner;
use crate::history::tables::{Details, Entry, NONE, Shape, Tables};
use crate::history::{EventType, Nanos, OpIndex, Process};
use crate::value::{Packer, Value, slot, spread};
use smol_str::SmolStr;
use std::ops::Range;

/// Every natural number with this many digits fits into 64 bits.
const DIGITS_MAX: usize = 19;

/// The byte 1, eight times.
const ONES: u64 = u64::MAX / 0xff;

/// The number of names, of keys and of lists that a [`Memo`] remembers.
const MEMO: usize = 1 << 12;

/// What recent texts meant in one [`Tables`] and one [`Packer`], so that they are not parsed again.
pub(super) struct Memo<'a> {
    /// Short strings with their numbers. Each is stored as a machine word, with its closing quote.
    names: Vec<(u64, u32)>,
    keys: Vec<(u64, u32)>,
    lists: Vec<KnownList<'a>>,
}

/// A list that was packed, or the beginning of one.
#[derive(Clone, Copy, Default)]
struct KnownList<'a> {
    /// The text between its brackets.
    text: &'a [u8],
    depth: u8,
    start: u32,
    end: u32,
}

impl Memo<'_> {
    pub(super) fn new() -> Self {
        let words = || vec![(0, NONE); MEMO];
        Memo { names: words(), keys: words(), lists: vec![KnownList::default(); MEMO] }
    }
}

/// Returns the first eight bytes as a little-endian word, or 0 if there are fewer.
#[inline]
fn word(bytes: &[u8]) -> u64 {
    bytes.first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes))
}

/// Returns the place in a [`Memo`] of a list that begins with `length` bytes of `text`. Takes
/// constant time.
#[inline]
fn list_slot(text: &[u8], length: usize) -> usize {
    let hash = match text[..length].last_chunk() {
        Some(last) => spread(word(text)) ^ u64::from_le_bytes(*last),
        None => word(text) & !(u64::MAX << (8 * length)),
    };
    slot(spread(hash.wrapping_add(length as u64)), MEMO)
}

/// Parses a line of a text, with or without its newline, and adds its fields to the tables. It may
/// look beyond the line, so that it can always load a whole word.
pub(super) fn parse<'a>(
    text: &'a str,
    line: Range<usize>,
    tables: &mut Tables,
    packer: &mut Packer,
    memo: &mut Memo<'a>,
) -> Option<Entry> {
    let rest = &text.as_bytes()[line.start..];
    let mut cursor = Cursor { text, rest, packer, lists: &mut memo.lists };
    cursor.need(b"{\"index\":")?;
    let index = u32::try_from(cursor.natural()?).ok().filter(|index| *index < u32::MAX)?;
    cursor.need(b",\"time\":")?;
    let time = Nanos(cursor.natural()?);
    cursor.need(b",\"process\":")?;
    let process = Process::Client(cursor.natural()?);
    let kind = cursor.kind()?;
    cursor.need(b",\"f\":")?;
    let f = cursor.numbered(&mut memo.names, |f| tables.add_name(f))?;
    let key = if !cursor.eat(b",\"key\":") {
        NONE
    } else if let Some(key) = cursor.numbered(&mut memo.keys, |key| tables.add_key(&key.into())) {
        key
    } else {
        tables.add_key(&cursor.unpacked(0)?)
    };
    cursor.need(b",\"value\":")?;
    let value = cursor.value(tables)?;
    let has_error = cursor.eat(b",\"error\":");
    let error = if has_error { cursor.value(tables)? } else { NONE };
    let mut node = NONE;
    if cursor.eat(b",\"node\":") {
        node = cursor.numbered(&mut memo.names, |node| tables.add_name(node))?;
    }
    if !matches!(text.as_bytes().get(cursor.at()..line.end)?, b"}" | b"}\n") {
        return None;
    }
    let details = Details { value, error, extra: NONE };
    let body = tables.add_body(kind, Shape { process, f, node }, details);
    Some(Entry { index: OpIndex(index), time, key, body })
}

/// A position in a text that advances.
struct Cursor<'a, 'm> {
    text: &'a str,
    rest: &'a [u8],
    packer: &'m mut Packer,
    lists: &'m mut [KnownList<'a>],
}

#[expect(clippy::inline_always, reason = "a call would take longer than most of these functions")]
impl<'a> Cursor<'a, '_> {
    fn at(&self) -> usize {
        self.text.len() - self.rest.len()
    }

    /// Consumes `text` if it comes next.
    #[inline(always)]
    fn eat<const N: usize>(&mut self, text: &[u8; N]) -> bool {
        let found = self.rest.split_first_chunk().filter(|(next, _)| *next == text);
        found.map(|(_, rest)| self.rest = rest).is_some()
    }

    #[inline(always)]
    fn need<const N: usize>(&mut self, text: &[u8; N]) -> Option<()> {
        self.eat(text).then_some(())
    }

    #[inline(always)]
    fn kind(&mut self) -> Option<EventType> {
        self.need(b",\"type\":")?;
        if self.eat(b"\"invoke\"") {
            Some(EventType::Invoke)
        } else if self.eat(b"\"ok\"") {
            Some(EventType::Ok)
        } else if self.eat(b"\"fail\"") {
            Some(EventType::Fail)
        } else {
            self.eat(b"\"info\"").then_some(EventType::Info)
        }
    }

    /// Consumes a number that consists only of digits, if one comes next.
    #[inline(always)]
    fn natural(&mut self) -> Option<u64> {
        let [first @ b'0'..=b'9', ..] = *self.rest else { return None };
        let (mut number, mut length) = (u64::from(first - b'0'), 1);
        while let digit @ 0..10 = u64::from(*self.rest.get(length)?).wrapping_sub(b'0'.into()) {
            number = number.wrapping_mul(10).wrapping_add(digit);
            length += 1;
        }
        let is_plain = length <= if first == b'0' { 1 } else { DIGITS_MAX }
            && !matches!(self.rest[length], b'.' | b'e' | b'E');
        is_plain.then(|| {
            self.rest = &self.rest[length..];
            number
        })
    }

    /// Consumes a string without escapes, if one comes next.
    #[inline]
    fn string(&mut self) -> Option<&'a str> {
        let [b'"', rest @ ..] = self.rest else { return None };
        let length = rest.iter().position(|byte| matches!(byte, b'"' | b'\\' | 0..0x20))?;
        let begin = self.at() + 1;
        (rest[length] == b'"').then(|| {
            self.rest = &rest[length + 1..];
            &self.text[begin..begin + length]
        })
    }

    /// Consumes such a string and returns its number, which is `recent` or comes from `add`.
    #[inline(always)]
    fn numbered(
        &mut self,
        recent: &mut [(u64, u32)],
        add: impl FnOnce(&str) -> u32,
    ) -> Option<u32> {
        let [b'"', rest @ ..] = self.rest else { return None };
        // Finds the closing quote without a loop, whose end the processor could not predict.
        let (word, quotes) = (word(rest), word(rest) ^ (ONES * u64::from(b'"')));
        let quotes = quotes.wrapping_sub(ONES) & !quotes & (ONES << 7);
        if quotes == 0 {
            return self.string().map(add);
        }
        let text = word & (quotes ^ (quotes - 1));
        let known = &mut recent[slot(spread(text), MEMO)];
        if known.0 == text {
            self.rest = &rest[quotes.trailing_zeros() as usize / 8 + 1..];
        } else {
            *known = (text, add(self.string()?));
        }
        Some(known.1)
    }

    /// Parses a value, packs its lists, and returns its number in the tables.
    #[inline]
    fn value(&mut self, tables: &mut Tables) -> Option<u32> {
        if self.eat(b"null") {
            return Some(NONE);
        }
        if !self.eat(b"[") {
            return Some(tables.add_value(self.unpacked(0)?));
        }
        let is_new = self.rest.starts_with(b"[");
        let list = Packer::list(self.list(0)?);
        Some(if is_new { tables.add_new_value(list) } else { tables.add_value(list) })
    }

    /// Parses the rest of a list that is nested in `depth` others, after its opening bracket, and
    /// returns the places of its items. Completions repeat their invocations, and reads repeat the
    /// beginnings of later reads, so most lists are known by their text.
    fn list(&mut self, depth: usize) -> Option<Range<u32>> {
        let rest = self.rest;
        // Lists of lists, such as whole transactions, are rarely repeated.
        let head = if rest.starts_with(b"[") { 0 } else { memchr::memchr(b']', rest)? };
        let place = list_slot(rest, head);
        let known = &self.lists[place];
        if usize::from(known.depth) == depth
            && let Some((text, [b']', after @ ..])) = rest.split_at_checked(known.text.len())
            && text == known.text
        {
            self.rest = after;
            return Some(known.start..known.end);
        }
        let start = self.packer.open(depth) as u32;
        let mut list = KnownList { text: &[], depth: depth as u8, start, end: start };
        while !self.eat(b"]") {
            if list.end > list.start {
                self.need(b",")?;
            }
            // Shorter beginnings are mostly those of micro-operations, which nobody repeats.
            if list.end - list.start > 2 && list.text.len() < head {
                self.lists[list_slot(rest, list.text.len())] = list;
            }
            // Each branch builds its item in place, because a copy would stall the processor.
            if let Some(number) = self.natural() {
                self.packer.push(depth, Value::Int(i64::try_from(number).ok()?));
            } else if depth + 1 < Packer::DEPTH && self.eat(b"[") {
                let inner = self.list(depth + 1)?;
                self.packer.push(depth, Packer::list(inner));
            } else if self.eat(b"\"r\"") {
                self.packer.push(depth, const { Value::Str(SmolStr::new_inline("r")) });
            } else if self.eat(b"\"append\"") {
                self.packer.push(depth, const { Value::Str(SmolStr::new_inline("append")) });
            } else {
                let item = self.unpacked(depth + 1)?;
                self.packer.push(depth, item);
            }
            (list.text, list.end) = (&rest[..rest.len() - self.rest.len()], list.end + 1);
        }
        if head > 0 {
            self.lists[place] = list;
        }
        Some(start..list.end)
    }

    /// Parses a value that is nested in `depth` lists, without packing it.
    #[inline]
    fn unpacked(&mut self, depth: usize) -> Option<Value> {
        match self.natural() {
            Some(number) => i64::try_from(number).ok().map(Value::Int),
            None if self.eat(b"null") => Some(Value::Null),
            None => self.other(depth),
        }
    }

    fn other(&mut self, depth: usize) -> Option<Value> {
        if let Some(text) = self.string() {
            return Some(Value::str(text));
        }
        let mut scanner = Scanner::new(&self.text[self.at()..]);
        let value = scanner.value(depth + 1).ok()?;
        self.rest = &self.rest[scanner.at()..];
        Some(value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Event, jsonl};

    #[test]
    fn the_lines_of_the_writer_take_the_fast_path() {
        let value = Value::from_json(r#"[["r",-1,[1,2]],["w","x",{"a":0.5}]]"#).unwrap();
        let plain = Event::new(Process::Client(3), EventType::Fail, "txn".into(), value);
        let (key, error, node) = (Some("k".into()), Some("no".into()), Some("n1".into()));
        for event in [plain.clone(), Event { key, error, node, ..plain }] {
            let mut line = Vec::new();
            jsonl::write(&mut line, [event]).unwrap();
            let line = String::from_utf8(line).unwrap();
            let (tables, memo) = (&mut Tables::default(), &mut Memo::new());
            let entry = parse(&line, 0..line.len(), tables, &mut Packer::new(), memo);
            assert!(entry.is_some(), "{line}");
        }
    }
}
