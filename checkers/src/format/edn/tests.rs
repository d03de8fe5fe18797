//! Valid and invalid EDN texts.

use super::*;

fn read(text: &str) -> Result<Value, EdnError> {
    let mut scanner = Scanner::new(text);
    let value = scanner.next()?.unwrap_or(Value::Symbol("nothing".into()));
    match scanner.peek()? {
        None => Ok(value),
        Some(_) => scanner.error("more"),
    }
}

/// Checks that `text` is read as `value`, which is written as `written`.
#[track_caller]
fn check(text: &str, value: impl std::borrow::Borrow<Value>, written: &str) {
    let value = value.borrow();
    let found = read(text).unwrap();
    assert_eq!(format!("{found:?}"), format!("{value:?}"), "{text}");
    let mut out = String::new();
    write_value(&mut out, &found).unwrap();
    assert_eq!(out, written, "{text}");
    assert_eq!(read(&out).unwrap(), *value, "{out}");
}

#[track_caller]
fn refuse(text: &str, at: usize, problem: &str) {
    assert_eq!(read(text), Err(EdnError { at, problem: problem.into() }), "{text}");
}

fn keyword(text: &str) -> Value {
    Value::Keyword(text.into())
}

#[test]
fn reads_numbers() {
    check("0", Value::Int(0), "0");
    check("-0", Value::Int(0), "0");
    check("+12", Value::Int(12), "12");
    check("1N", Value::Int(1), "1");
    check("9223372036854775807", Value::Int(i64::MAX), "9223372036854775807");
    let big = |text: &str| Value::BigInt(text.into());
    check("9223372036854775808", big("9223372036854775808"), "9223372036854775808N");
    check("-9223372036854775809N", big("-9223372036854775809"), "-9223372036854775809N");
    check("1.5", Value::Float(1.5), "1.5");
    check("1.", Value::Int(1), "1");
    check("-0.0", Value::Int(0), "0");
    check("2.50e2", Value::Int(250), "250");
    check("9007199254740993.0", Value::Int(9_007_199_254_740_993), "9007199254740993");
    check("-1e-7", Value::Float(-1e-7), "-1e-7");
    check("1.50M", Value::Float(1.5), "1.5");
    check("2M", Value::Int(2), "2");
    check("1e400M", Value::Decimal("1e400".into()), "1e400M");
    check("-2/3", Value::Ratio("-2/3".into()), "-2/3");
    check("-4/2", Value::Int(-2), "-2");
    check("1.e400M", Value::Decimal("1e400".into()), "1e400M");
    check("0x1f2e", Value::Int(7982), "7982");
    check("##NaN", Value::Float(f64::NAN), "##NaN");
    check("##-Inf", Value::Float(f64::NEG_INFINITY), "##-Inf");
    for wrong in ["012", "1x", "1/0", "1e", "1.5N", "0xG", "1.2.3", "3:a"] {
        refuse(wrong, 0, &format!("`{wrong}` is not a number"));
    }
    refuse("##nan", 0, "`##nan` is not a number");
}

#[test]
fn reads_names() {
    check("nil", Value::Null, "nil");
    check(":a", keyword("a"), ":a");
    let qualified = ":jepsen.nemesis/start-1?";
    check(qualified, keyword("jepsen.nemesis/start-1?"), qualified);
    check(":a:b", keyword("a:b"), ":a:b");
    check(":1", keyword("1"), ":1");
    check("foo/bar", Value::Symbol("foo/bar".into()), "foo/bar");
    check("-", Value::Symbol("-".into()), "-");
    check("/", Value::Symbol("/".into()), "/");
    check("...", Value::Symbol("...".into()), "...");
    assert_eq!(read(":a/b/c@n1"), Ok(keyword("a/b/c@n1")));
    for wrong in [":", "::a", ":a/", ":/a", ":a@"] {
        refuse(wrong, 0, &format!("`{wrong}` is not a keyword"));
    }
    refuse("@x", 0, "no form begins with `@`");
    refuse("'x", 0, "no form begins with `'`");
    refuse("^{:a 1} x", 0, "no form begins with `^`");
}

#[test]
fn reads_text() {
    check(r#""""#, Value::str(""), r#""""#);
    check("\"a\nb\"", Value::str("a\nb"), r#""a\nb""#);
    check(
        r#""\"\\\t\u00e9\ud83d\ude00\101\0""#,
        Value::str("\"\\\té😀A\0"),
        "\"\\\"\\\\\\té😀A\\u0000\"",
    );
    check(r"\a", Value::Char('a'), r"\a");
    check(r"\newline", Value::Char('\n'), r"\newline");
    check(r"\u0000", Value::Char('\0'), r"\u0000");
    check(r"\o101", Value::Char('A'), r"\A");
    let odd = r#"[\( \, \; \" \\]"#;
    check(odd, Value::list(['(', ',', ';', '"', '\\'].map(Value::Char)), odd);
    refuse(r#""\q""#, 1, "no such escape in a string");
    refuse(r#""\ud800 ""#, 1, "half of a surrogate pair");
    refuse("\"abc", 4, "the text ends inside a string");
    refuse(r"\abc", 0, r"`\abc` is not a character");
    refuse("\\", 0, "the text ends where a character was expected");
}

#[test]
fn reads_collections() {
    let pair = (keyword("a"), Value::list([Value::Int(1), Value::Null]));
    check("{:a(1,nil)}", Value::Map([pair].into()), "{:a [1 nil]}");
    check("#{1 :b}", Value::Set([Value::Int(1), keyword("b")].into()), "#{1 :b}");
    check("[]", Value::list([]), "[]");
    let tagged = |tag: &str, value: Value| Value::Tagged(Box::new((tag.into(), value)));
    let field = |name: &str, number: i64| (keyword(name), Value::Int(number));
    check("#inst \"2020\"", tagged("inst", Value::str("2020")), "#inst \"2020\"");
    check("#a.b.Op{:x 1}", tagged("a.b.Op", Value::Map([field("x", 1)].into())), "#a.b.Op {:x 1}");
    let fields = [field("n/a", 1), field("b", 2), field("c/d", 3)];
    check("#:n{:a 1, :_/b 2, :c/d 3}", Value::Map(fields.into()), "{:n/a 1, :b 2, :c/d 3}");
    refuse("[1 2", 4, "the text ends before `[` is closed");
    refuse("{1 2 3}", 0, "a map has a key without a value");
    refuse("{1 2 1 3}", 0, "1 appears twice");
    refuse("#{0 1 2 3 4 5 6 7 8 9 :a :a}", 0, ":a appears twice");
    refuse("[1)", 2, "unmatched `)`");
    refuse("#", 0, "`#` is not a tag");
    refuse("#a", 2, "the text ends where a form was expected");
}

#[test]
fn skips_comments_and_discarded_forms() {
    check("; one\n #_ {:a [1]} [#_1 2 #_ #_ 3 4] ; end", Value::list([Value::Int(2)]), "[2]");
    assert_eq!(read(" , ; nothing").unwrap(), Value::Symbol("nothing".into()));
    refuse("[1 #_ ]", 6, "unmatched `]`");
}

#[test]
fn deep_nesting_is_rejected_without_overflow() {
    let deep = |n: usize| "[".repeat(n) + &"]".repeat(n);
    assert!(read(&deep(DEPTH_MAX)).is_ok());
    for (opening, width) in [("[", 1), ("{", 1), ("#{", 2), ("#a ", 3), ("#_", 2)] {
        let error = read(&opening.repeat(1_000_000)).unwrap_err();
        assert_eq!(error.problem, "nested too deeply");
        assert!(error.at <= (DEPTH_MAX + 1) * width, "{opening}");
    }
}

#[test]
fn names_that_edn_lacks_are_written_as_strings() {
    let written = |value: Value| {
        let mut out = String::new();
        write_value(&mut out, &value).unwrap();
        out
    };
    assert_eq!(written(keyword("a b")), "\"a b\"");
    assert_eq!(written(Value::Symbol("nil".into())), "\"nil\"");
    assert_eq!(written(Value::Tagged(Box::new(("a b".into(), Value::Null)))), "nil");
}
