//! Parses strings and characters of EDN.

use super::{EdnError, Scanner};
use crate::format::json;
use smol_str::SmolStr;

/// Parses a string whose opening quote is at the current position.
pub(super) fn string(scanner: &mut Scanner<'_>) -> Result<SmolStr, EdnError> {
    scanner.at += 1;
    let mut text = String::new();
    loop {
        let rest = &scanner.text[scanner.at..];
        let length = rest.bytes().position(|byte| matches!(byte, b'"' | b'\\'));
        let (plain, rest) = rest.split_at(length.unwrap_or(rest.len()));
        scanner.at += plain.len();
        if rest.is_empty() {
            return scanner.error("the text ends inside a string");
        } else if rest.starts_with('"') {
            scanner.at += 1;
            return Ok(if text.is_empty() { plain.into() } else { (text + plain).into() });
        }
        let (character, length) = escape(rest).or_else(|problem| scanner.error(problem))?;
        text.push_str(plain);
        text.push(character);
        scanner.at += length;
    }
}

/// Parses a regular expression whose opening quote is at the current position. Its escapes stay.
pub(super) fn pattern<'a>(scanner: &mut Scanner<'a>) -> Result<&'a str, EdnError> {
    let (rest, mut is_escaped) = (&scanner.text[scanner.at + 1..], false);
    let ends = |c: char| {
        let ends = c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        ends
    };
    let length = rest.find(ends);
    scanner.at += length.map_or(rest.len() + 1, |length| length + 2);
    length.map_or_else(|| scanner.error("the text ends inside a string"), |end| Ok(&rest[..end]))
}

/// Returns a time in UTC as Clojure prints a `Date`, with more decimals only if they are not 0.
/// A database may return a `Timestamp`, which has nine.
pub(super) fn instant(text: &str) -> Option<String> {
    let time = ["-00:00", "+00:00", "Z"].iter().find_map(|zone| text.strip_suffix(zone))?;
    let (whole, decimals) = time.split_once('.').unwrap_or((time, ""));
    let has_seconds = whole.len() == "2026-12-29T00:00:00".len();
    has_seconds.then(|| format!("{whole}.{:0<3}-00:00", decimals.trim_end_matches('0')))
}

/// Returns the character and the length of the escape that begins `text`: one of JSON, or octal.
fn escape(text: &str) -> Result<(char, usize), &'static str> {
    let octal = text.bytes().skip(1).take(3).take_while(|byte| matches!(byte, b'0'..=b'7')).count();
    if let Some(character) = coded(&text[1..=octal], 8) {
        return Ok((character, 1 + octal));
    }
    let mut scanner = json::Scanner::new(text);
    match json::escape(&mut scanner).map_err(|error| error.problem) {
        Ok(character) => Ok((character, scanner.at())),
        Err(json::Problem::Broken(problem)) => Err(problem),
        Err(_) => Err("no such escape in a string"),
    }
}

/// Returns the character with this number.
fn coded(digits: &str, radix: u32) -> Option<char> {
    char::from_u32(u32::from_str_radix(digits, radix).ok()?).filter(|_| !digits.starts_with('+'))
}

/// The characters that have names in EDN.
pub(super) const NAMED: [(&str, char); 6] = [
    ("newline", '\n'),
    ("space", ' '),
    ("tab", '\t'),
    ("return", '\r'),
    ("formfeed", '\u{c}'),
    ("backspace", '\u{8}'),
];

/// Parses a character whose backslash is at the current position.
pub(super) fn character(scanner: &mut Scanner<'_>) -> Result<char, EdnError> {
    let begin = scanner.at;
    let rest = &scanner.text[begin + 1..];
    let Some(first) = rest.chars().next() else {
        return scanner.error("the text ends where a character was expected");
    };
    scanner.at += 1 + first.len_utf8();
    // A delimiter can be the character itself, and then ends the token.
    let more = if first.is_alphanumeric() { scanner.token() } else { "" };
    if more.is_empty() {
        return Ok(first);
    }
    let token = &rest[..first.len_utf8() + more.len()];
    let named = NAMED.iter().find(|(name, _)| *name == token).map(|(_, named)| *named);
    let numbered = || match first {
        'u' if more.len() == 4 => coded(more, 16),
        'o' => coded(more, 8).filter(|character| *character <= '\u{ff}'),
        _ => None,
    };
    let problem = || format!("`\\{token}` is not a character");
    named.or_else(numbered).ok_or_else(|| EdnError { at: begin, problem: problem() })
}
