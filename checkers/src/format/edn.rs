//! Parses EDN, the data notation of Clojure and therefore of Jepsen's histories, one form at a
//! time.
//!
//! The grammar is that of the EDN specification (edn-format), plus what Clojure itself prints:
//! ratios, `##NaN` and `##Inf`, octal escapes, hexadecimal numbers as in `#object[...]`, maps with
//! a namespace (`#:a{:b 1}`), and `#<Socket ...>`, `#'var` and `#"regex"`, which become strings.
//! `::auto` keywords, metadata, quotes and functions are rejected, because they are not data.
//!
//! Nesting is limited to [`DEPTH_MAX`], so that no input can overflow the stack.

mod number;
mod text;
mod write;

pub(crate) use write::{write_keyword, write_value};

use super::json::DEPTH_MAX;
use crate::history::Names;
use crate::value::{Value, first_duplicate};

/// An error with its position.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct EdnError {
    /// The offset in bytes.
    pub(crate) at: usize,
    pub(crate) problem: String,
}

/// A position in a text that advances from form to form.
#[derive(Debug)]
pub(crate) struct Scanner<'a> {
    text: &'a str,
    at: usize,
    names: Names,
}

impl<'a> Scanner<'a> {
    pub(crate) fn new(text: &'a str) -> Scanner<'a> {
        Scanner { text, at: 0, names: Names::default() }
    }

    /// Returns the offset of the next byte.
    pub(crate) fn at(&self) -> usize {
        self.at
    }

    /// Moves to the offset `at`, which must be the start of a character.
    pub(crate) fn seek(&mut self, at: usize) {
        self.at = at;
    }

    /// Returns the first byte of the next form without consuming it. Skips white space, comments
    /// and discarded forms.
    pub(crate) fn peek(&mut self) -> Result<Option<u8>, EdnError> {
        self.peek_at(0)
    }

    /// Returns the next form, if there is one.
    pub(crate) fn next(&mut self) -> Result<Option<Value>, EdnError> {
        self.peek()?.map(|_| self.value(0)).transpose()
    }

    pub(crate) fn error<T>(&self, problem: impl Into<String>) -> Result<T, EdnError> {
        Err(EdnError { at: self.at, problem: problem.into() })
    }

    fn peek_at(&mut self, depth: usize) -> Result<Option<u8>, EdnError> {
        let bytes = self.text.as_bytes();
        while let Some(byte) = bytes.get(self.at) {
            match byte {
                b' ' | b'\t' | b'\n' | b'\r' | b',' | 0x0b | 0x0c => self.at += 1,
                b';' => {
                    let rest = &self.text[self.at..];
                    self.at += rest.find('\n').unwrap_or(rest.len());
                }
                b'#' if bytes.get(self.at + 1) == Some(&b'_') => {
                    self.check_depth(depth)?;
                    self.at += 2;
                    self.value(depth + 1)?;
                }
                other => return Ok(Some(*other)),
            }
        }
        Ok(None)
    }

    /// Parses the next form, which is nested in `depth` others.
    fn value(&mut self, depth: usize) -> Result<Value, EdnError> {
        let Some(byte) = self.peek_at(depth)? else {
            return self.error("the text ends where a form was expected");
        };
        let next = self.text.as_bytes().get(self.at + 1).copied();
        match byte {
            b'"' => text::string(self).map(Value::Str),
            b':' => self.keyword(),
            b'\\' => text::character(self).map(Value::Char),
            b'[' => Ok(Value::List(self.items(b']', depth)?.into())),
            b'(' => Ok(Value::List(self.items(b')', depth)?.into())),
            b'{' => self.map(depth, None),
            b'#' => self.dispatch(depth),
            b'0'..=b'9' => number::number(self),
            b'-' | b'+' if matches!(next, Some(b'0'..=b'9')) => number::number(self),
            b']' | b')' | b'}' => self.error(format!("unmatched `{}`", char::from(byte))),
            _ => self.symbol(),
        }
    }

    /// Consumes the text up to the next delimiter.
    fn token(&mut self) -> &'a str {
        let rest = &self.text[self.at..];
        let delimits = |c: char| c.is_whitespace() || ",;\"()[]{}\\^`~".contains(c);
        let token = &rest[..rest.find(delimits).unwrap_or(rest.len())];
        self.at += token.len();
        token
    }

    fn keyword(&mut self) -> Result<Value, EdnError> {
        let begin = self.at;
        self.at += 1;
        let token = self.token();
        if self.text[..begin].ends_with('"') && Value::from_json(token).is_some() {
            let problem = "this looks like JSON; in EDN, no colon follows a key".into();
            return Err(EdnError { at: begin, problem });
        }
        // Clojure also prints `:a/b/c` and `:rabbit@n1`, which are no EDN.
        if !is_name(token) && !token.split(['/', '@']).all(is_name) {
            return Err(EdnError { at: begin, problem: format!("`:{token}` is not a keyword") });
        }
        Ok(Value::Keyword(self.names.get(token)))
    }

    fn symbol(&mut self) -> Result<Value, EdnError> {
        let begin = self.at;
        Ok(match self.token() {
            // Programs in other languages print `null`, and nobody means a symbol by it.
            "nil" | "null" => Value::Null,
            "true" => Value::Bool(true),
            "false" => Value::Bool(false),
            token if is_symbol(token) => Value::Symbol(self.names.get(token)),
            token => {
                let shown = token.chars().next().or(self.text[begin..].chars().next());
                let problem = format!("no form begins with `{}`", shown.unwrap_or_default());
                return Err(EdnError { at: begin, problem });
            }
        })
    }

    /// Parses a form that begins with `#`, except discarded forms.
    fn dispatch(&mut self, depth: usize) -> Result<Value, EdnError> {
        let begin = self.at;
        let fail = |problem| Err(EdnError { at: begin, problem });
        self.at += 1;
        match self.text.as_bytes().get(self.at) {
            Some(b'{') => {
                let items = self.items(b'}', depth)?;
                reject_duplicates(begin, items.iter())?;
                Ok(Value::Set(items.into()))
            }
            Some(b'#') => {
                self.at += 1;
                match self.token() {
                    "NaN" => Ok(Value::Float(f64::NAN)),
                    "Inf" => Ok(Value::Float(f64::INFINITY)),
                    "-Inf" => Ok(Value::Float(f64::NEG_INFINITY)),
                    other => fail(format!("`##{other}` is not a number")),
                }
            }
            Some(b'<') => {
                let mut open = 0;
                let ends = |c: char| {
                    open += i32::from(c == '<') - i32::from(c == '>');
                    open == 0
                };
                let Some(length) = self.text[self.at..].find(ends) else {
                    return self.error("the text ends before `<` is closed");
                };
                self.at += length + 1;
                Ok(Value::str(&self.text[begin..self.at]))
            }
            Some(b'\'') => Ok(Value::str(format!("#{}", self.token()))),
            Some(b'"') => text::pattern(self).map(Value::str),
            Some(b':') => {
                self.at += 1;
                let space = self.token();
                if !is_symbol(space) || self.text.as_bytes().get(self.at) != Some(&b'{') {
                    return self.error("expected a map after its namespace");
                }
                self.map(depth, Some(space))
            }
            _ => {
                let tag = self.token();
                if !is_symbol(tag) {
                    return fail(format!("`#{tag}` is not a tag"));
                }
                let tag = self.names.get(tag);
                self.check_depth(depth)?;
                let value = self.value(depth + 1)?;
                let instant = value.as_str().filter(|_| &*tag == "inst").and_then(text::instant);
                Ok(Value::Tagged(Box::new((tag, instant.map_or(value, Value::str)))))
            }
        }
    }

    /// Parses the items of a collection, including its brackets.
    fn items(&mut self, close: u8, depth: usize) -> Result<Vec<Value>, EdnError> {
        self.check_depth(depth)?;
        let begin = self.at;
        self.at += 1;
        let mut items = Vec::new();
        loop {
            match self.peek_at(depth + 1)? {
                Some(byte) if byte == close => {
                    self.at += 1;
                    return Ok(items);
                }
                Some(_) => items.push(self.value(depth + 1)?),
                None => {
                    let open = char::from(self.text.as_bytes()[begin]);
                    return self.error(format!("the text ends before `{open}` is closed"));
                }
            }
        }
    }

    fn map(&mut self, depth: usize, space: Option<&str>) -> Result<Value, EdnError> {
        let begin = self.at;
        let items = self.items(b'}', depth)?;
        if items.len() % 2 == 1 {
            return Err(EdnError { at: begin, problem: "a map has a key without a value".into() });
        }
        let mut items = items.into_iter();
        let mut pairs = Vec::with_capacity(items.len() / 2);
        while let (Some(key), Some(value)) = (items.next(), items.next()) {
            pairs.push((self.qualified(key, space), value));
        }
        reject_duplicates(begin, pairs.iter().map(|(key, _)| key))?;
        Ok(Value::Map(pairs.into()))
    }

    /// Adds a namespace to a key of a map. The namespace `_` in a key means none.
    fn qualified(&mut self, key: Value, space: Option<&str>) -> Value {
        match (space, &key) {
            (Some(space), Value::Keyword(name)) => match name.split_once('/') {
                None => Value::Keyword(self.names.get(&format!("{space}/{name}"))),
                Some(("_", bare)) => Value::Keyword(self.names.get(bare)),
                Some(_) => key,
            },
            _ => key,
        }
    }

    fn check_depth(&self, depth: usize) -> Result<(), EdnError> {
        if depth >= DEPTH_MAX { self.error("nested too deeply") } else { Ok(()) }
    }
}

/// Fails if two values of the collection at `begin` are equal.
fn reject_duplicates<'v>(
    begin: usize,
    values: impl Iterator<Item = &'v Value>,
) -> Result<(), EdnError> {
    let Some(value) = first_duplicate(values) else { return Ok(()) };
    let mut problem = String::new();
    let _ = write_value(&mut problem, value);
    Err(EdnError { at: begin, problem: problem + " appears twice" })
}

/// Returns whether `text` can follow the colon of a keyword.
pub(crate) fn is_name(text: &str) -> bool {
    let shaped = match text.split_once('/') {
        None => !text.is_empty(),
        Some((space, name)) => !space.is_empty() && !name.is_empty() && !name.contains('/'),
    };
    let plain = |c: char| c.is_alphanumeric() || ".*+!-_?$%&=<>#:'|/".contains(c);
    (shaped || text == "/") && !text.starts_with([':', '#']) && text.chars().all(plain)
}

/// Returns whether `text` is a valid symbol or tag.
pub(crate) fn is_symbol(text: &str) -> bool {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let number = unsigned.starts_with(|c: char| c.is_ascii_digit());
    is_name(text)
        && !number
        && !text.starts_with('\'')
        && !matches!(text, "nil" | "null" | "true" | "false")
}

#[cfg(test)]
mod tests;
