//! Parses JSON text piece by piece.
//!
//! `serde_json` lacks three things that a history needs. This parser keeps integers beyond 64
//! bits and decimals with more digits than a double has, rejects duplicate keys in an object, and
//! reports the position of errors. It follows the grammar of RFC 8259 exactly.
//!
//! Nesting is limited to [`DEPTH_MAX`], so that no input can overflow the stack.

mod number;
mod text;

use crate::history::ReadErrorKind;
use crate::value::{List, Value, first_duplicate};
use std::borrow::Cow;

pub(crate) use number::number_value;
pub(crate) use text::escape;

/// The maximum nesting depth of collections. The deepest known histories need six.
pub(crate) const DEPTH_MAX: usize = 128;

/// Larger objects are checked for duplicate keys by sorting.
const SMALL: usize = 16;

/// An error with its position.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct JsonError {
    /// The offset in bytes.
    pub(crate) at: usize,
    pub(crate) problem: Problem,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Problem {
    /// The text ended too early.
    End,
    /// Something else was found in place of this.
    Expected(&'static str),
    /// Another rule of the grammar was violated.
    Broken(&'static str),
    /// An object contains this key twice.
    Duplicate(String),
}

/// Converts an error in the value of `field`, if that is known. `end` describes an early end of the
/// text. Without it, that means a torn line.
pub(crate) fn fault(error: JsonError, field: Option<&str>, end: Option<&str>) -> ReadErrorKind {
    let (column, named) = (error.at + 1, field.map(str::to_string));
    let problem = match (error.problem, end) {
        (Problem::End, None) => return ReadErrorKind::Torn { column, field: named },
        (Problem::End, Some(what)) | (Problem::Broken(what), _) => what.to_owned(),
        (Problem::Expected(what), _) => format!("expected {what}"),
        (Problem::Duplicate(key), _) => {
            let parent = field.map_or_default(|field| format!("{field}."));
            return ReadErrorKind::Duplicate { field: format!("{parent}{key}") };
        }
    };
    ReadErrorKind::Syntax { column, field: named, problem }
}

/// A position in a text that advances.
#[derive(Clone, Debug, Default)]
pub(crate) struct Scanner<'a> {
    text: &'a str,
    at: usize,
    /// The items of all unfinished lists, so that each list is allocated once with its final
    /// size.
    open: Vec<Value>,
}

impl Value {
    /// Parses a JSON text without losing digits of its numbers. Returns `None` if the text is not
    /// valid JSON.
    pub fn from_json(text: &str) -> Option<Value> {
        let mut scanner = Scanner::new(text);
        let value = scanner.value(0).ok()?;
        scanner.end().ok().map(|()| value)
    }
}

impl<'a> Scanner<'a> {
    pub(crate) fn new(text: &'a str) -> Scanner<'a> {
        Scanner { text, at: 0, open: Vec::new() }
    }

    /// Starts over with another text.
    pub(crate) fn start(&mut self, text: &'a str) {
        self.open.clear();
        (self.text, self.at) = (text, 0);
    }

    /// Returns the offset of the next byte.
    pub(crate) fn at(&self) -> usize {
        self.at
    }

    /// Returns the next byte that is not white space, without consuming it.
    pub(crate) fn peek(&mut self) -> Option<u8> {
        let bytes = self.text.as_bytes();
        while let Some(byte) = bytes.get(self.at) {
            match byte {
                b' ' | b'\t' | b'\n' | b'\r' => self.at += 1,
                other => return Some(*other),
            }
        }
        None
    }

    /// Consumes `byte` if it comes next.
    pub(crate) fn eat(&mut self, byte: u8) -> bool {
        let found = self.peek() == Some(byte);
        self.at += usize::from(found);
        found
    }

    /// Consumes `byte`, or fails with `expected`.
    pub(crate) fn need(&mut self, byte: u8, expected: &'static str) -> Result<(), JsonError> {
        if self.eat(byte) { Ok(()) } else { Err(self.expected(expected)) }
    }

    /// Fails unless only white space remains.
    pub(crate) fn end(&mut self) -> Result<(), JsonError> {
        if self.peek().is_none() { Ok(()) } else { Err(self.expected("the end of the line")) }
    }

    /// Returns the error for something other than `what` at the current position.
    pub(crate) fn expected(&self, what: &'static str) -> JsonError {
        let over = self.at >= self.text.len();
        let problem = if over { Problem::End } else { Problem::Expected(what) };
        JsonError { at: self.at, problem }
    }

    /// Consumes a string without escapes if one comes next, and nothing otherwise.
    pub(crate) fn plain_string(&mut self) -> Option<&'a str> {
        if self.peek() != Some(b'"') {
            return None;
        }
        let begin = self.at + 1;
        let rest = &self.text.as_bytes()[begin..];
        let length = rest.iter().position(|byte| matches!(byte, b'"' | b'\\' | 0..0x20))?;
        (rest[length] == b'"').then(|| {
            self.at = begin + length + 1;
            &self.text[begin..begin + length]
        })
    }

    /// Parses a key of an object, including its colon.
    pub(crate) fn key(&mut self) -> Result<Cow<'a, str>, JsonError> {
        self.need(b'"', "a field's name in quotes")?;
        let key = text::string_tail(self)?;
        self.need(b':', "`:`")?;
        Ok(key)
    }

    /// Parses any value, which is nested in `depth` others.
    pub(crate) fn value(&mut self, depth: usize) -> Result<Value, JsonError> {
        match self.peek() {
            Some(b'"') => {
                self.at += 1;
                text::string_tail(self).map(Value::str)
            }
            Some(b'-' | b'0'..=b'9') => number::number(self),
            Some(b'[') => self.list(depth),
            Some(b'{') => self.object(depth),
            Some(b't') => self.word("true", Value::Bool(true)),
            Some(b'f') => self.word("false", Value::Bool(false)),
            Some(b'n') => self.word("null", Value::Null),
            _ => Err(self.expected("a value")),
        }
    }

    fn word(&mut self, word: &'static str, value: Value) -> Result<Value, JsonError> {
        let rest = &self.text.as_bytes()[self.at..];
        let same = rest.iter().zip(word.bytes()).take_while(|(a, b)| **a == *b).count();
        self.at += same;
        if same == word.len() { Ok(value) } else { Err(self.expected(word)) }
    }

    fn list(&mut self, depth: usize) -> Result<Value, JsonError> {
        self.nest(depth)?;
        if self.eat(b']') {
            return Ok(Value::List(List::default()));
        }
        let begin = self.open.len();
        loop {
            let item = self.value(depth + 1)?;
            self.open.push(item);
            if self.eat(b']') {
                return Ok(Value::List(self.open.drain(begin..).collect()));
            }
            self.need(b',', "`,` or `]`")?;
        }
    }

    fn object(&mut self, depth: usize) -> Result<Value, JsonError> {
        let begin = self.at;
        self.nest(depth)?;
        if self.eat(b'}') {
            return Ok(Value::Map(Box::default()));
        }
        let mut pairs = Vec::new();
        loop {
            self.peek();
            let key_at = self.at;
            let key = Value::str(self.key()?);
            if pairs.len() < SMALL && pairs.iter().any(|(other, _)| *other == key) {
                return Err(duplicate_key(key_at, &key));
            }
            let value = self.value(depth + 1)?;
            pairs.push((key, value));
            if self.eat(b'}') {
                break;
            }
            self.need(b',', "`,` or `}`")?;
        }
        if pairs.len() > SMALL
            && let Some(key) = first_duplicate(pairs.iter().map(|(key, _)| key))
        {
            return Err(duplicate_key(begin, key));
        }
        Ok(Value::Map(pairs.into()))
    }

    /// Consumes the opening bracket of a list or an object that is nested in `depth` others.
    fn nest(&mut self, depth: usize) -> Result<(), JsonError> {
        if depth >= DEPTH_MAX {
            return Err(text::broken(self.at, "nested too deeply"));
        }
        self.at += 1;
        Ok(())
    }
}

fn duplicate_key(at: usize, key: &Value) -> JsonError {
    JsonError { at, problem: Problem::Duplicate(key.as_str().unwrap_or_default().to_string()) }
}

#[cfg(test)]
mod tests;
