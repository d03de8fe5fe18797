//! Formats text for people: numbers with units, and strings without invisible characters.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
pub(crate) use quorate_checkers::final_phase::key_text as plain;
pub(crate) use quorate_checkers::linearizable::counted as count_plain;
use quorate_checkers::verdict::Valid;
use std::fmt::Display;

/// The maximum length of a label, in characters; longer texts are cut.
pub(crate) const LABEL_MAX: usize = 48;

/// Returns the text with every character that is invisible, or that changes the direction of
/// others, written as `\u{...}`.
pub(crate) fn visible(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if is_invisible(c) { out.extend(c.escape_unicode()) } else { out.push(c) }
    }
    out
}

/// Escapes the characters of a JSON text that [`visible`] would replace, without changing its
/// meaning. This works on the whole text because only strings can contain such characters.
pub(crate) fn visible_json(json: &str) -> String {
    let mut out = String::with_capacity(json.len());
    for c in json.chars() {
        let is_escaped = is_invisible(c) && !matches!(c, '\t' | '\r');
        if is_escaped { out.push_str(&json_escape(c)) } else { out.push(c) }
    }
    out
}

/// Writes a character as JSON escapes it, as in `\u202e`.
pub(crate) fn json_escape(c: char) -> String {
    join(c.encode_utf16(&mut [0; 2]).iter().map(|unit| format!("\\u{unit:04x}")), "")
}

/// Checks whether a character is a control character, has zero width, or overrides the direction
/// of text (Unicode TR 36), or that XML forbids. Line feeds are allowed.
pub(crate) fn is_invisible(c: char) -> bool {
    (c.is_control() && c != '\n')
        || matches!(c, '\u{ad}' | '\u{61c}' | '\u{180e}' | '\u{200b}'..='\u{200f}'
            | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}'
            | '\u{fff9}'..='\u{fffb}' | '\u{fffe}' | '\u{ffff}'
            | '\u{e0000}'..='\u{e007f}')
}

/// Makes the text visible and cuts it to the length of a label.
pub(crate) fn label(text: &str) -> String {
    cut(&visible(text), LABEL_MAX)
}

/// Turns a phrase into a sentence, with a capital letter and a full stop.
pub(crate) fn sentence(phrase: &str) -> String {
    let mut characters = phrase.chars();
    let first = characters.next().map(char::to_uppercase);
    first.into_iter().flatten().chain(characters).chain(['.']).collect()
}

/// Cuts the text to at most `max` characters. An ellipsis marks the cut.
pub(crate) fn cut(text: &str, max: usize) -> String {
    match text.char_indices().nth(max) {
        None => text.to_owned(),
        Some(_) => text.chars().take(max - 1).chain(['…']).collect(),
    }
}

/// Omits the middle of a text that is too long, because keys and values may differ only at either
/// end.
pub(crate) fn cut_middle(text: &str, max: usize) -> String {
    let mut letters: Vec<char> = text.chars().collect();
    if letters.len() > max {
        letters.splice(max / 2..letters.len() - (max - 1) / 2, ['…']);
    }
    letters.into_iter().collect()
}

/// Cuts the description of an operation named `f`. A list of steps loses its end, because two
/// halves of different steps would look like one step.
pub(crate) fn cut_operation(f: &str, text: &str, max: usize) -> String {
    if f == "txn" || text.contains("[[\"") { cut(text, max) } else { cut_middle(text, max) }
}

/// Formats a count, as in `1 write` or `1,234 writes`.
pub(crate) fn count(n: usize, one: &str) -> String {
    let s = if n == 1 { "" } else { "s" };
    format!("{} {one}{s}", thousands(n as u64))
}

/// Formats `1234567` as `1,234,567`.
pub(crate) fn thousands(n: u64) -> String {
    let digits: Vec<char> = n.to_string().chars().collect();
    join(digits.rchunks(3).rev().map(String::from_iter), ",")
}

/// Formats a duration with three significant digits and a fitting unit, as in `1.25 ms`.
pub(crate) fn span(ns: u64) -> String {
    let n = ns as f64;
    let (value, unit) = match ns {
        0..1_000 => (n, "ns"),
        1_000..1_000_000 => (n / 1e3, "µs"),
        1_000_000..1_000_000_000 => (n / 1e6, "ms"),
        _ => (n / 1e9, "s"),
    };
    let decimals = match value {
        v if v >= 100.0 || v.fract() == 0.0 => 0,
        v if v >= 10.0 => 1,
        _ => 2,
    };
    format!("{value:.decimals$} {unit}")
}

/// The units of sizes; each is a thousand times the one before it.
pub(crate) const BYTE_UNITS: [&str; 5] = ["B", "kB", "MB", "GB", "TB"];

/// Formats a number of bytes, as in `1.2 GB` or `340 kB`.
pub(crate) fn bytes(bytes: u64) -> String {
    let power = (bytes.max(1).ilog(1000) as usize).min(BYTE_UNITS.len() - 1);
    let value = bytes as f64 / 1e3_f64.powi(power as i32);
    let decimals = usize::from(power > 0 && value < 10.0);
    format!("{value:.decimals$} {}", BYTE_UNITS[power])
}

/// Formats a time since the run began, as in `12.345 s`.
pub(crate) fn moment(ns: u64) -> String {
    format!("{:.3} s", ns as f64 / 1e9)
}

/// Formats a time with the precision that messages and logs need: `1.234567 s`.
pub(crate) fn precise_moment(ns: u64) -> String {
    format!("{:.6} s", ns as f64 / 1e9)
}

/// Formats the time between two moments, as in `1.000 s to 2.500 s`.
pub(crate) fn period(begin: u64, end: u64) -> String {
    format!("{} to {}", moment(begin), moment(end))
}

/// Percent-encodes a path for use in a link, so that no folder name can change the link's
/// meaning.
pub(crate) fn url(path: &str) -> String {
    const ESCAPED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'/').remove(b'.').remove(b'_').remove(b'-');
    utf8_percent_encode(path, ESCAPED).to_string()
}

/// Decodes the plus signs and percent escapes of a query. Invalid escapes stay as they are.
pub(crate) fn from_url(text: &str) -> String {
    percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned()
}

/// Joins items with a separator.
pub(crate) fn join(items: impl IntoIterator<Item = impl Display>, separator: &str) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(separator)
}

/// Joins items as in `a, b and c`.
pub(crate) fn list(items: &[String]) -> String {
    match items {
        [] | [_] => items.concat(),
        [head @ .., last] => format!("{} and {last}", head.join(", ")),
    }
}

/// Returns the word for a verdict.
pub(crate) fn verdict(valid: Valid) -> &'static str {
    match valid {
        Valid::True => "valid",
        Valid::False => "invalid",
        Valid::Unknown => "unknown",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invisible_characters_are_escaped() {
        assert_eq!(visible("a\u{202e}b\0\u{200b}"), "a\\u{202e}b\\u{0}\\u{200b}");
        assert_eq!(visible("naïve 値 \"q\""), "naïve 値 \"q\"");
    }

    #[test]
    fn escaped_json_has_the_same_value_and_no_invisible_characters() {
        let hidden = "a\u{202e}b\u{9b}\u{7f}\u{e0041} naïve 値\n\u{1b}";
        let json = serde_json::to_string_pretty(&[hidden]).unwrap();
        let shown = visible_json(&json);
        assert!(shown.chars().all(|c| !is_invisible(c)), "{shown:?}");
        assert_eq!(serde_json::from_str::<[String; 1]>(&shown).unwrap(), [hidden]);
    }

    #[test]
    fn paths_are_percent_encoded_in_urls() {
        assert_eq!(url("nodes/n1/stderr.log"), "nodes/n1/stderr.log");
        assert_eq!(url("javascript:x\"<"), "javascript%3Ax%22%3C");
        for path in ["a/b c", "値%+", "x"] {
            assert_eq!(from_url(&url(path)), path);
        }
        assert_eq!(from_url("a+b%2Fc%zz%"), "a b/c%zz%");
    }

    #[test]
    fn numbers_durations_and_lists_are_formatted() {
        assert_eq!([0, 999, 1_234_567].map(thousands), ["0", "999", "1,234,567"]);
        let spans = [0, 999, 1_500, 12_340_000, 2_000_000_000, 123_400_000_000].map(span);
        assert_eq!(spans, ["0 ns", "999 ns", "1.50 µs", "12.3 ms", "2 s", "123 s"]);
        assert_eq!([0, 999, 1_260, 34_000_000].map(bytes), ["0 B", "999 B", "1.3 kB", "34 MB"]);
        assert_eq!(count(1, "write"), "1 write");
        assert_eq!(count(1200, "write"), "1,200 writes");
        assert_eq!(list(&["a".into(), "b".into(), "c".into()]), "a, b and c");
        assert_eq!(cut("abcdef", 4), "abc…");
        assert_eq!(cut("abcd", 4), "abcd");
    }
}
