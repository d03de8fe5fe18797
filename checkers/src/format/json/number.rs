//! Parses JSON numbers into 64 bits if they fit, and keeps others as text.

use super::{JsonError, Scanner};
use crate::value::{Number, Value};

/// Every integer with this many digits fits into 64 bits.
const SAFE_DIGITS: usize = 18;

/// Parses a short natural number if nothing else follows it. Most numbers are of this form.
fn natural(scanner: &mut Scanner<'_>) -> Option<Value> {
    let rest = &scanner.text.as_bytes()[scanner.at..];
    let (mut value, mut length) = (0_i64, 0);
    while let Some(digit @ b'0'..=b'9') = rest.get(length) {
        value = value.wrapping_mul(10).wrapping_add(i64::from(digit - b'0'));
        length += 1;
    }
    let zero_leads = rest.first() == Some(&b'0') && length > 1;
    let goes_on = matches!(rest.get(length), Some(b'.' | b'e' | b'E'));
    if length == 0 || length > SAFE_DIGITS || zero_leads || goes_on {
        return None;
    }
    scanner.at += length;
    Some(Value::Int(value))
}

/// Parses a number that starts at the current position.
pub(super) fn number(scanner: &mut Scanner<'_>) -> Result<Value, JsonError> {
    if let Some(value) = natural(scanner) {
        return Ok(value);
    }
    let text = scanner.text;
    let bytes = text.as_bytes();
    let begin = scanner.at;
    scanner.at += usize::from(bytes[begin] == b'-');
    match bytes.get(scanner.at) {
        Some(b'0') => scanner.at += 1, // No digit follows a leading zero.
        _ => digits(scanner)?,
    }
    let integer_end = scanner.at;
    if bytes.get(scanner.at) == Some(&b'.') {
        scanner.at += 1;
        digits(scanner)?;
    }
    if matches!(bytes.get(scanner.at), Some(b'e' | b'E')) {
        scanner.at += 1;
        scanner.at += usize::from(matches!(bytes.get(scanner.at), Some(b'+' | b'-')));
        digits(scanner)?;
    }
    let text = &text[begin..scanner.at];
    if scanner.at == integer_end {
        return Ok(text.parse().map_or_else(|_| Value::BigInt(text.into()), Value::Int));
    }
    number_value(text).ok_or(super::text::broken(begin, "a number whose exponent is too large"))
}

fn digits(scanner: &mut Scanner<'_>) -> Result<(), JsonError> {
    let rest = &scanner.text.as_bytes()[scanner.at..];
    let count = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
    scanner.at += count;
    if count == 0 { Err(scanner.expected("a digit")) } else { Ok(()) }
}

/// Converts `text`, a well-formed decimal number, into a value without rounding it. Returns `None`
/// if its exponent is out of range.
pub(crate) fn number_value(text: &str) -> Option<Value> {
    let number = Number::parse(text)?;
    if let Some(integer) = number.to_integer() {
        return Some(Value::Int(integer));
    }
    if !text.contains(['.', 'e', 'E']) {
        return Some(Value::BigInt(text.into()));
    }
    let double = text.parse().ok().filter(|double| number.is(*double));
    // EDN allows a point without digits after it, but JSON does not.
    let json = || text.trim_end_matches('.').replace(".e", "e").replace(".E", "E");
    Some(double.map_or_else(|| Value::Decimal(json().into()), Value::Float))
}
