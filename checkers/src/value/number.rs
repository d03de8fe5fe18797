//! The exact value of a number, whatever its type, size and spelling.

use super::Value;
use std::cmp::Ordering;
use std::str::FromStr;

/// A number in decimal: `0.DIGITS · 10^exponent`, with neither a leading nor a trailing zero.
///
/// A float has the value of the shortest text that identifies it, which is also how it is written.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Number {
    /// -1, 0 or 1; 2 for `NaN`, which is greater than all others.
    sign: i8,
    /// [`INFINITE`] for infinity.
    exponent: i64,
    digits: String,
}

const INFINITE: i64 = i64::MAX;

/// The number of digits of a ratio that are computed. Two ratios of 64-bit integers differ in one
/// of the first 60.
const RATIO_DIGITS: usize = 64;

impl Number {
    /// Returns the value of a number; `None` if `value` is none.
    pub(crate) fn of(value: &Value) -> Option<Number> {
        match value {
            Value::Int(n) => Number::parse(&n.to_string()),
            Value::Float(n) if n.is_nan() => Some(Number::special(2)),
            Value::Float(n) if n.is_infinite() => Some(Number::special(n.signum() as i8)),
            Value::Float(n) => match exact_i64(*n) {
                Some(integer) => Number::parse(&integer.to_string()),
                None => Number::parse(&format!("{n:e}")),
            },
            Value::BigInt(text) | Value::Decimal(text) => Number::parse(text),
            Value::Ratio(text) => Number::divide(text),
            _ => None,
        }
    }

    fn special(sign: i8) -> Number {
        Number { sign, exponent: INFINITE, digits: String::new() }
    }

    /// Parses a well-formed decimal number. Returns `None` if its exponent is out of range.
    pub(crate) fn parse(text: &str) -> Option<Number> {
        let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = [whole, fraction].concat();
        let digits = all.trim_start_matches('0');
        if digits.is_empty() {
            return Some(Number { sign: 0, exponent: 0, digits: String::new() });
        }
        let zeros = all.len() - digits.len();
        let shift = whole.len() as i64 - zeros as i64;
        let exponent = exponent.parse::<i64>().ok()?.checked_add(shift)?;
        let sign = if text.starts_with('-') { -1 } else { 1 };
        let digits = digits.trim_end_matches('0').to_owned();
        (exponent < INFINITE).then_some(Number { sign, exponent, digits })
    }

    /// Divides the two integers of a ratio. A ratio never ends, so its digits are followed by a
    /// mark that no decimal has.
    fn divide(text: &str) -> Option<Number> {
        let (above, below) = text.split_once('/')?;
        let below = u128::from(below.parse::<u64>().ok().filter(|below| *below > 0)?);
        let above: i128 = above.parse().ok()?;
        let mut rest = above.unsigned_abs() % below;
        let mut digits = format!("{}.", above.unsigned_abs() / below);
        while digits.len() < RATIO_DIGITS || digits.trim_matches(['0', '.']).len() < RATIO_DIGITS {
            rest *= 10;
            digits.push(char::from(b'0' + (rest / below) as u8));
            rest %= below;
            if rest == 0 {
                break;
            }
        }
        let mut number = Number::parse(&digits)?;
        number.sign = if above < 0 { -number.sign } else { number.sign };
        number.digits.push_str(if rest > 0 { "/" } else { "" });
        Some(number)
    }

    /// Returns the integer, if the number is one that fits into `T`, which has up to 128 bits.
    pub(crate) fn to_integer<T: FromStr>(&self) -> Option<T> {
        let zeros = usize::try_from(self.exponent).ok()?.checked_sub(self.digits.len())?;
        if self.exponent > 39 {
            return None;
        }
        let sign = if self.sign < 0 { "-" } else { "" };
        format!("{sign}0{}{}", self.digits, "0".repeat(zeros)).parse().ok()
    }

    /// Divides an integer by a positive one, and returns the remainder, which is never negative.
    pub(crate) fn remainder(&self, divisor: i64) -> Option<i64> {
        let zeros = u64::try_from(self.exponent).ok()?.checked_sub(self.digits.len() as u64)?;
        let divisor = i128::from(divisor);
        let rest = self.digits.chars().try_fold(0_i128, |rest, digit| {
            Some((10 * rest + i128::from(digit.to_digit(10)?)) % divisor)
        })?;
        // The power of ten is computed by squaring, because the exponent may be huge.
        let power = (0..u64::BITS).rev().fold(1_i128, |power, bit| {
            let factor: i128 = if (zeros >> bit) & 1 == 1 { 10 } else { 1 };
            power * power % divisor * factor % divisor
        });
        let rest = (i128::from(self.sign) * rest * power).rem_euclid(divisor);
        i64::try_from(rest).ok().filter(|_| self.exponent != INFINITE)
    }

    /// Returns whether this is the value of a double.
    pub(crate) fn is(&self, double: f64) -> bool {
        double.is_finite() && Number::of(&Value::Float(double)).as_ref() == Some(self)
    }
}

/// Returns the 64-bit integer that equals a float, if there is one.
pub(super) fn exact_i64(n: f64) -> Option<i64> {
    const END: f64 = 9_223_372_036_854_775_808.0; // The smallest float that is too large.
    (n.fract() == 0.0 && (-END..END).contains(&n)).then_some(n as i64)
}

impl Ord for Number {
    fn cmp(&self, other: &Number) -> Ordering {
        let size = |number: &Number| (number.exponent, number.digits.clone());
        self.sign.cmp(&other.sign).then_with(|| match self.sign {
            -1 => size(other).cmp(&size(self)),
            _ => size(self).cmp(&size(other)),
        })
    }
}

impl PartialOrd for Number {
    fn partial_cmp(&self, other: &Number) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
