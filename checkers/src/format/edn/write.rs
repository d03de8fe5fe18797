//! Writes values as EDN, on one line.

use super::text::NAMED;
use super::{is_name, is_symbol};
use crate::value::{Value, write_list, write_string};
use std::fmt;

/// Writes `value` as EDN. Keywords and symbols whose names are invalid in EDN are written as
/// strings, and tags with such names are omitted. The parser never creates them.
pub(crate) fn write_value(out: &mut impl fmt::Write, value: &Value) -> fmt::Result {
    match value {
        Value::Null => out.write_str("nil"),
        Value::Bool(b) => write!(out, "{b}"),
        Value::Int(n) => write!(out, "{n}"),
        Value::Float(n) if n.is_finite() => write!(out, "{n:?}"),
        Value::Float(n) if n.is_nan() => out.write_str("##NaN"),
        Value::Float(n) => out.write_str(if *n > 0.0 { "##Inf" } else { "##-Inf" }),
        Value::BigInt(text) => write!(out, "{text}N"),
        Value::Decimal(text) => write!(out, "{text}M"),
        Value::Ratio(text) => out.write_str(text),
        Value::Str(text) => write_string(out, text),
        Value::Keyword(name) => write_keyword(out, name),
        Value::Symbol(name) if is_symbol(name) => out.write_str(name),
        Value::Symbol(name) => write_string(out, name),
        Value::Char(c) => write_char(out, *c),
        Value::List(items) => write_list(out, ["[", " ", "]"], items.iter(), write_value),
        Value::Set(items) => write_list(out, ["#{", " ", "}"], items.iter(), write_value),
        Value::Map(pairs) => write_list(out, ["{", ", ", "}"], pairs, |out, (key, value)| {
            write_list(out, ["", " ", ""], [key, value], write_value)
        }),
        Value::Tagged(tagged) => {
            if is_symbol(&tagged.0) && !tagged.0.starts_with('_') {
                write!(out, "#{} ", tagged.0)?;
            }
            write_value(out, &tagged.1)
        }
    }
}

/// Writes `:name`, or the name as a string if it is not valid in a keyword.
pub(crate) fn write_keyword(out: &mut impl fmt::Write, name: &str) -> fmt::Result {
    if is_name(name) { write!(out, ":{name}") } else { write_string(out, name) }
}

fn write_char(out: &mut impl fmt::Write, c: char) -> fmt::Result {
    if let Some((name, _)) = NAMED.iter().find(|(_, named)| *named == c) {
        write!(out, "\\{name}")
    } else if u32::from(c) < 0x10000 && (c.is_control() || c.is_whitespace()) {
        write!(out, "\\u{:04x}", u32::from(c))
    } else {
        write!(out, "\\{c}")
    }
}
