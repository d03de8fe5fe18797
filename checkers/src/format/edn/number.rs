//! Parses EDN numbers into 64 bits if they fit, and keeps others as text.

use super::{EdnError, Scanner};
use crate::format::json::number_value;
use crate::value::{Number, Value};

/// Parses a number that starts at the current position.
pub(super) fn number(scanner: &mut Scanner<'_>) -> Result<Value, EdnError> {
    let begin = scanner.at;
    let token = scanner.token();
    parse(token)
        .ok_or_else(|| EdnError { at: begin, problem: format!("`{token}` is not a number") })
}

fn parse(token: &str) -> Option<Value> {
    let unsigned = token.strip_prefix(['-', '+']).unwrap_or(token);
    if let Some(digits) = token.strip_prefix("0x") {
        return i64::from_str_radix(digits, 16).ok().map(Value::Int);
    }
    let text = token.strip_prefix('+').unwrap_or(token);
    if let Some((above, below)) = unsigned.split_once('/') {
        let whole = is_integer(above) && is_integer(below) && below != "0";
        // Larger ratios could not be compared with other numbers.
        let fits = above.parse::<u64>().is_ok() && below.parse::<u64>().is_ok();
        let ratio = (whole && fits).then(|| Value::Ratio(text.into()))?;
        return Some(Number::of(&ratio)?.to_integer::<i128>().map_or(ratio, Value::integer));
    }
    let is_known = unsigned.strip_suffix('N').is_some_and(is_integer)
        || is_decimal(unsigned.strip_suffix('M').unwrap_or(unsigned));
    if is_known { number_value(text.trim_end_matches(['M', 'N'])) } else { None }
}

/// Returns whether `text` consists of digits without a leading zero.
fn is_integer(text: &str) -> bool {
    let digits = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    digits && (text == "0" || !text.starts_with('0'))
}

/// Returns whether `text` is an integer with an optional fraction and exponent. Clojure also
/// writes `1.`.
fn is_decimal(text: &str) -> bool {
    let digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let exponent = exponent.strip_prefix(['-', '+']).unwrap_or(exponent);
    is_integer(whole) && digits(fraction) && !exponent.is_empty() && digits(exponent)
}
