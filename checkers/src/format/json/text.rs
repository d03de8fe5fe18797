//! Parses JSON strings, which are borrowed if they contain no escapes.

use super::{JsonError, Problem, Scanner};
use std::borrow::Cow;

/// Parses the rest of a string after its opening quote, including the closing quote.
pub(super) fn string_tail<'a>(scanner: &mut Scanner<'a>) -> Result<Cow<'a, str>, JsonError> {
    let mut text = Cow::Borrowed(plain(scanner)?);
    while !scanner.eat(b'"') {
        text.to_mut().push(escape(scanner)?);
        text.to_mut().push_str(plain(scanner)?);
    }
    Ok(text)
}

/// Consumes the text before the next quote or backslash.
fn plain<'a>(scanner: &mut Scanner<'a>) -> Result<&'a str, JsonError> {
    let rest = &scanner.text[scanner.at..];
    let stop = rest.bytes().position(|byte| matches!(byte, b'"' | b'\\' | 0..0x20));
    scanner.at += stop.unwrap_or(rest.len());
    match stop {
        Some(stop) if rest.as_bytes()[stop] >= 0x20 => Ok(&rest[..stop]),
        Some(_) => Err(broken(scanner.at, "a control character in a string")),
        None => Err(JsonError { at: scanner.at, problem: Problem::End }),
    }
}

/// Parses an escape whose backslash is at the current position.
pub(crate) fn escape(scanner: &mut Scanner<'_>) -> Result<char, JsonError> {
    let begin = scanner.at;
    scanner.at += 1;
    let plain = match scanner.text.as_bytes().get(scanner.at).copied() {
        Some(kind @ (b'"' | b'\\' | b'/')) => char::from(kind),
        Some(b'b') => '\u{8}',
        Some(b'f') => '\u{c}',
        Some(b'n') => '\n',
        Some(b'r') => '\r',
        Some(b't') => '\t',
        Some(b'u') => {
            scanner.at += 1;
            return unicode(scanner, begin);
        }
        _ => return Err(scanner.expected("an escape")),
    };
    scanner.at += 1;
    Ok(plain)
}

/// Parses the character after `\u`, which may need a second `\u`.
fn unicode(scanner: &mut Scanner<'_>, begin: usize) -> Result<char, JsonError> {
    let half = || broken(begin, "half of a surrogate pair");
    let first = hex4(scanner)?;
    if !(0xd800..0xdc00).contains(&first) {
        return char::from_u32(first.into()).ok_or_else(half);
    }
    match &scanner.text.as_bytes()[scanner.at..] {
        [b'\\', b'u', ..] => scanner.at += 2,
        [] | [b'\\'] => {
            scanner.at = scanner.text.len();
            return Err(scanner.expected("an escape"));
        }
        _ => return Err(half()),
    }
    char::decode_utf16([first, hex4(scanner)?]).next().and_then(Result::ok).ok_or_else(half)
}

fn hex4(scanner: &mut Scanner<'_>) -> Result<u16, JsonError> {
    let mut code = 0;
    for _ in 0..4 {
        let byte = scanner.text.as_bytes().get(scanner.at);
        let digit = byte.and_then(|byte| char::from(*byte).to_digit(16));
        code = code * 16 + digit.ok_or_else(|| scanner.expected("four hexadecimal digits"))?;
        scanner.at += 1;
    }
    Ok(code as u16)
}

pub(super) fn broken(at: usize, what: &'static str) -> JsonError {
    JsonError { at, problem: Problem::Broken(what) }
}
