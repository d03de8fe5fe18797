//! Valid and invalid JSON texts.

use super::*;

fn read(text: &str) -> Result<Value, JsonError> {
    let mut scanner = Scanner::new(text);
    let value = scanner.value(0)?;
    scanner.end()?;
    Ok(value)
}

#[track_caller]
fn refuse(text: &str, at: usize, problem: Problem) {
    assert_eq!(read(text), Err(JsonError { at, problem }), "{text}");
}

#[test]
fn agrees_with_serde_json() {
    let words = ["null", " true ", "false"];
    let integers =
        ["0", "-1", "9223372036854775807", "-9223372036854775808", "18446744073709551615"];
    let floats = ["12.5", "-0.0", "1e3", "1E-7", "0.1", "123456789.123"];
    let strings = ["\"\"", r#""a\"b\\\/\b\f\n\r\té\u00e9\ud83d\ude00""#];
    let collections = ["[]", "[1,[2,[]],{}]", r#"{"a":1,"b":{"c":[null]}}"#];
    for text in [&words[..], &integers, &floats, &strings, &collections].concat() {
        let serde: serde_json::Value = serde_json::from_str(text).unwrap();
        assert_eq!(read(text).unwrap(), Value::from(serde), "{text}");
    }
}

#[test]
fn keeps_numbers_that_a_double_would_round() {
    let check = |text: &str, value: Value| {
        assert_eq!(read(text).unwrap(), value);
        assert_eq!(value.to_string(), text);
    };
    check("9223372036854775808", Value::BigInt("9223372036854775808".into()));
    check("-99999999999999999999999", Value::BigInt("-99999999999999999999999".into()));
    check("1e400", Value::Decimal("1e400".into()));
    check("1e-400", Value::Decimal("1e-400".into()));
    check("0.1000000000000000000001", Value::Decimal("0.1000000000000000000001".into()));
    check("123456789012345.13", Value::Decimal("123456789012345.13".into()));
    assert_eq!(read("9007199254740993e0").unwrap(), Value::Int(9_007_199_254_740_993));
    assert_eq!(read("0e99999999999999999999").unwrap(), Value::Int(0));
    assert_eq!(read("0.10000000000000000000").unwrap(), Value::Float(0.1));
}

#[test]
fn equal_numbers_in_different_notations_are_equal() {
    for text in ["1", "1.0", "1.000000000000000000000000", "1e0", "10E-1", "0.1e1"] {
        assert_eq!(format!("{:?}", read(text).unwrap()), "Int(1)", "{text}");
    }
    for text in ["18446744073709551616", "18446744073709551616.0", "1.8446744073709551616e19"] {
        assert_eq!(read(text).unwrap(), Value::BigInt("18446744073709551616".into()), "{text}");
    }
}

#[test]
fn errors_name_the_problem_and_its_position() {
    use Problem::{Broken, Duplicate, End, Expected};
    refuse("", 0, End);
    refuse("[1,", 3, End);
    refuse("[1 2]", 3, Expected("`,` or `]`"));
    refuse("[1,]", 3, Expected("a value"));
    refuse("tru", 3, End);
    refuse("trux", 3, Expected("true"));
    refuse("\"ab", 3, End);
    refuse("\"a\nb\"", 2, Broken("a control character in a string"));
    refuse(r#""\x""#, 2, Expected("an escape"));
    refuse(r#""\ud800""#, 1, Broken("half of a surrogate pair"));
    refuse("{1:2}", 1, Expected("a field's name in quotes"));
    refuse(r#"{"a" 1}"#, 5, Expected("`:`"));
    refuse(r#"{"a":1,"a":2}"#, 7, Duplicate("a".into()));
    refuse("01", 1, Expected("the end of the line"));
    refuse("1.", 2, End);
    refuse("1.x", 2, Expected("a digit"));
    refuse("-", 1, End);
    refuse("1e+", 3, End);
    refuse("[1e99999999999999999999]", 1, Broken("a number whose exponent is too large"));
    refuse("NaN", 0, Expected("a value"));
}

#[test]
fn duplicate_keys_are_found_in_large_objects() {
    let mut pairs: Vec<String> = (0..100).map(|n| format!("\"{n}\":{n}")).collect();
    assert!(read(&format!("{{{}}}", pairs.join(","))).is_ok());
    pairs.push("\"57\":0".into());
    refuse(&format!("{{{}}}", pairs.join(",")), 0, Problem::Duplicate("57".into()));
}

#[test]
fn deep_nesting_is_rejected_without_overflow() {
    let deep = |n: usize| "[".repeat(n) + &"]".repeat(n);
    assert!(read(&deep(DEPTH_MAX)).is_ok());
    refuse(&deep(1_000_000), DEPTH_MAX, Problem::Broken("nested too deeply"));
    refuse(&"{\"a\":".repeat(1_000_000), 5 * DEPTH_MAX, Problem::Broken("nested too deeply"));
}
