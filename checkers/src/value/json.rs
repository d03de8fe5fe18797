//! Converts values to JSON, as text on one line and as `serde_json`'s own type.
//!
//! Everything that JSON can represent is preserved in both directions, including integers beyond
//! 64 bits. Types that only EDN has are converted to the closest JSON type. Keywords, symbols,
//! characters and ratios become strings. Sets become lists, in the same order for equal sets.
//! Tags are removed. Keys of maps become strings; if two keys would become equal, the map becomes
//! a sorted list of pairs. The numbers that JSON lacks become `"NaN"`, `"Infinity"` and
//! `"-Infinity"`.

use super::Value;
use super::compare::{first_duplicate, sorted};
use std::borrow::Cow;
use std::fmt;

impl From<serde_json::Value> for Value {
    fn from(json: serde_json::Value) -> Value {
        match json {
            serde_json::Value::Null => Value::Null,
            serde_json::Value::Bool(b) => Value::Bool(b),
            serde_json::Value::Number(n) => match (n.as_i64(), n.as_u64()) {
                (Some(int), _) => Value::Int(int),
                (None, Some(big)) => Value::BigInt(big.to_string().into()),
                (None, None) => Value::from(n.as_f64().unwrap_or(f64::NAN)),
            },
            serde_json::Value::String(text) => Value::Str(text.into()),
            serde_json::Value::Array(items) => Value::from(items),
            serde_json::Value::Object(pairs) => {
                Value::Map(pairs.into_iter().map(|(k, v)| (k.into(), v.into())).collect())
            }
        }
    }
}

/// Converts a value to the same JSON as [`Display`](fmt::Display) does, except for numbers that
/// `serde_json` cannot represent. These are rounded to a double, or become strings if they exceed
/// its range.
impl From<&Value> for serde_json::Value {
    fn from(value: &Value) -> serde_json::Value {
        match value {
            Value::Null => serde_json::Value::Null,
            Value::Bool(b) => (*b).into(),
            Value::Int(n) => (*n).into(),
            Value::Float(n) if n.is_finite() => (*n).into(),
            Value::Float(n) => odd_number(*n).into(),
            Value::BigInt(text) | Value::Decimal(text) => {
                serde_json::from_str(text).unwrap_or_else(|_| text.as_ref().into())
            }
            Value::Str(text) => text.as_str().into(),
            Value::Keyword(name) | Value::Symbol(name) => name.as_str().into(),
            Value::Ratio(text) => text.as_ref().into(),
            Value::Char(c) => c.to_string().into(),
            Value::List(items) => items.iter().map(serde_json::Value::from).collect(),
            Value::Set(items) => sorted(items).into_iter().map(serde_json::Value::from).collect(),
            Value::Map(pairs) => match key_texts(pairs) {
                Some(keys) => keys.zip(pairs.iter().map(|(_, value)| value)).collect(),
                None => sorted(pairs).into_iter().map(|(key, value)| vec![key, value]).collect(),
            },
            Value::Tagged(tagged) => (&tagged.1).into(),
        }
    }
}

/// Formats the value as JSON, on one line and without spaces.
impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_json(f, self)
    }
}

/// Returns whether JSON can represent a value without loss.
pub(crate) fn is_json(value: &Value) -> bool {
    match value {
        Value::Float(n) => n.is_finite(),
        Value::List(items) => items.iter().all(is_json),
        Value::Map(pairs) => {
            pairs.iter().all(|(key, value)| matches!(key, Value::Str(_)) && is_json(value))
        }
        Value::Null | Value::Bool(_) | Value::Int(_) | Value::Str(_) => true,
        other => matches!(other, Value::BigInt(_) | Value::Decimal(_)),
    }
}

/// Writes `value` as JSON on one line.
pub(crate) fn write_json(out: &mut impl fmt::Write, value: &Value) -> fmt::Result {
    const LIST: [&str; 3] = ["[", ",", "]"];
    match value {
        Value::Null => out.write_str("null"),
        Value::Bool(b) => write!(out, "{b}"),
        Value::Int(n) => write!(out, "{n}"),
        Value::Float(n) if n.is_finite() => write!(out, "{n:?}"),
        Value::Float(n) => write_string(out, odd_number(*n)),
        Value::BigInt(text) | Value::Decimal(text) => out.write_str(text),
        Value::Str(text) => write_string(out, text),
        Value::Ratio(text) => write_string(out, text),
        Value::Keyword(name) | Value::Symbol(name) => write_string(out, name),
        Value::Char(c) => write_string(out, c.encode_utf8(&mut [0; 4])),
        Value::List(items) => write_list(out, LIST, items.iter(), write_json),
        Value::Set(items) => write_list(out, LIST, sorted(items), write_json),
        Value::Map(pairs) => match key_texts(pairs) {
            Some(keys) => write_list(out, ["{", ",", "}"], keys.zip(pairs), |out, (key, pair)| {
                write_string(out, &key)?;
                out.write_char(':')?;
                write_json(out, &pair.1)
            }),
            None => write_list(out, LIST, sorted(pairs), |out, (key, value)| {
                write_list(out, LIST, [key, value], write_json)
            }),
        },
        Value::Tagged(tagged) => write_json(out, &tagged.1),
    }
}

/// Writes another field of an object that already has one.
pub(crate) fn write_field(out: &mut impl fmt::Write, name: &str, value: &Value) -> fmt::Result {
    out.write_char(',')?;
    write_string(out, name)?;
    out.write_char(':')?;
    write_json(out, value)
}

/// Writes the items of a collection in brackets.
pub(crate) fn write_list<W: fmt::Write, T>(
    out: &mut W,
    [open, separator, close]: [&str; 3],
    items: impl IntoIterator<Item = T>,
    write: impl Fn(&mut W, T) -> fmt::Result,
) -> fmt::Result {
    out.write_str(open)?;
    for (at, item) in items.into_iter().enumerate() {
        out.write_str(if at > 0 { separator } else { "" })?;
        write(out, item)?;
    }
    out.write_str(close)
}

/// Writes `text` in quotes, with the escapes that JSON requires.
pub(crate) fn write_string(out: &mut impl fmt::Write, text: &str) -> fmt::Result {
    out.write_char('"')?;
    let mut plain_from = 0;
    for (at, byte) in text.bytes().enumerate() {
        if byte >= 0x20 && byte != b'"' && byte != b'\\' {
            continue;
        }
        out.write_str(&text[plain_from..at])?;
        plain_from = at + 1;
        match byte {
            b'"' => out.write_str("\\\"")?,
            b'\\' => out.write_str("\\\\")?,
            b'\n' => out.write_str("\\n")?,
            b'\r' => out.write_str("\\r")?,
            b'\t' => out.write_str("\\t")?,
            control => write!(out, "\\u{control:04x}")?,
        }
    }
    out.write_str(&text[plain_from..])?;
    out.write_char('"')
}

/// Returns the keys of a map as strings, or `None` if two of them would be equal, as `1` and
/// `"1"` are.
fn key_texts(pairs: &[(Value, Value)]) -> Option<impl Iterator<Item = Cow<'_, str>>> {
    let texts = pairs.iter().map(|(key, _)| key_text(key));
    let are_strings = pairs.iter().all(|(key, _)| matches!(key, Value::Str(_)));
    (are_strings || first_duplicate(texts.clone()).is_none()).then_some(texts)
}

fn key_text(key: &Value) -> Cow<'_, str> {
    match key {
        Value::Ratio(text) => text.as_ref().into(),
        Value::Char(c) => c.to_string().into(),
        Value::Tagged(tagged) => key_text(&tagged.1),
        key => key.as_str().map_or_else(|| key.to_string().into(), Cow::Borrowed),
    }
}

fn odd_number(n: f64) -> &'static str {
    if n.is_nan() {
        "NaN"
    } else if n > 0.0 {
        "Infinity"
    } else {
        "-Infinity"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(value: &Value, expected: &str) {
        assert_eq!(value.to_string(), expected);
        assert_eq!(serde_json::Value::from(value).to_string(), expected);
    }

    #[test]
    fn edn_only_values_become_plain_json() {
        check(&Value::Keyword("a/b".into()), r#""a/b""#);
        check(&Value::Set([Value::Int(2), Value::Int(1)].into()), "[1,2]");
        check(&Value::Ratio("1/3".into()), r#""1/3""#);
        check(&Value::Float(f64::NAN), r#""NaN""#);
        check(&Value::Float(f64::NEG_INFINITY), r#""-Infinity""#);
        check(&Value::Map([(Value::Int(0), Value::Char('x'))].into()), r#"{"0":"x"}"#);
        check(&Value::Map([(Value::Null, Value::Null)].into()), r#"{"null":null}"#);
        let clash = [(Value::Int(1), Value::Null), (Value::str("1"), Value::Bool(true))];
        check(&Value::Map(clash.into()), r#"[[1,null],["1",true]]"#);
        let now = Value::Tagged(Box::new(("inst".into(), Value::str("now"))));
        check(&Value::Map([(now.clone(), now)].into()), r#"{"now":"now"}"#);
    }

    #[test]
    fn strings_are_escaped_for_json() {
        let text = "a\"b\\c\n\r\t\u{1}é\u{7f}";
        let written = Value::str(text).to_string();
        assert_eq!(serde_json::from_str::<String>(&written).unwrap(), text);
    }

    #[test]
    fn numbers_keep_their_kind() {
        check(&Value::Float(1.0), "1.0");
        check(&Value::Float(0.25), "0.25");
        let big = Value::BigInt("123456789012345678901".into());
        assert_eq!(big.to_string(), "123456789012345678901");
        let max = Value::BigInt(u64::MAX.to_string().into());
        assert_eq!(Value::from(serde_json::json!(u64::MAX)), max);
        assert_eq!(serde_json::Value::from(&max), serde_json::json!(u64::MAX));
    }
}
