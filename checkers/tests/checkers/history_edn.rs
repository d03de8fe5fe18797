//! Checks that our EDN means the same to another EDN reader.

use crate::history_support::{assert_same, edn_values, histories, json_values, names};
use clojure_reader::edn::{self, Edn};
use proptest::prelude::*;
use quorate_checkers::format::{Format, Options, read, write};
use quorate_checkers::value::Value;

/// Checks whether the other reader supports the value. It supports neither large numbers nor
/// `##NaN`, nor characters written as codes.
fn holds(value: &Value) -> bool {
    match value {
        Value::BigInt(_) | Value::Decimal(_) | Value::Ratio(_) => false,
        Value::Float(n) => n.is_finite(),
        Value::Char(c) => !c.is_control() && !c.is_whitespace(),
        Value::List(_) | Value::Set(_) => value.as_items().unwrap().iter().all(holds),
        Value::Map(pairs) => pairs.iter().all(|(key, value)| holds(key) && holds(value)),
        Value::Tagged(tagged) => holds(&tagged.1),
        _ => true,
    }
}

/// Converts a value of the other reader to ours.
fn value(edn: &Edn<'_>) -> Value {
    match edn {
        Edn::Vector(items) | Edn::List(items) => Value::List(items.iter().map(value).collect()),
        Edn::Set(items) => Value::Set(items.iter().map(value).collect()),
        Edn::Map(pairs) => Value::Map(pairs.iter().map(|(k, v)| (value(k), value(v))).collect()),
        Edn::Key(name) => Value::Keyword(name.as_ref().into()),
        Edn::Symbol(name) => Value::Symbol(name.as_ref().into()),
        Edn::Str(text) => Value::str(text.as_ref()),
        Edn::Int(n) => Value::Int(*n),
        Edn::Tagged(tag, inner) => Value::Tagged(Box::new((tag.as_ref().into(), value(inner)))),
        Edn::Double(n) => Value::from(n.into_inner()),
        Edn::Rational((above, below)) => Value::Ratio(format!("{above}/{below}").into()),
        Edn::Char(c) => Value::Char(*c),
        Edn::Bool(b) => Value::Bool(*b),
        _ => Value::Null,
    }
}

proptest! {
    #[test]
    fn agrees_with_another_edn_reader(history in histories(edn_values(), names(), 12)) {
        let mut text = Vec::new();
        write(&mut text, Format::Edn, &history).unwrap();
        let text = String::from_utf8(text).unwrap();
        let ours = read(text.as_bytes(), "test", Format::Edn, Options::default()).unwrap().history;
        for (line, event) in text.lines().zip(ours.events()) {
            let extra = event.extra().iter().map(|(_, value)| value);
            let all = extra.chain(event.key()).chain(event.error()).chain([event.value()]);
            if !all.clone().all(holds) {
                continue;
            }
            let theirs = edn::read_string(line);
            prop_assert!(theirs.is_ok(), "{:?}\n{}", theirs, line);
            let theirs = theirs.map_or(Value::Null, |edn| value(&edn));
            prop_assert_eq!(theirs.get("value"), Some(event.value()), "{}", line);
            prop_assert_eq!(theirs.get("f").and_then(Value::as_str), Some(event.f().as_str()));
            let time = theirs.get("time").and_then(Value::as_int);
            prop_assert_eq!(time, Some(event.time().0.cast_signed()));
            for (name, value) in event.extra() {
                prop_assert_eq!(theirs.get(name), Some(value), "{}", line);
            }
        }
    }

    #[test]
    fn plain_values_are_the_same_in_edn_and_in_json(
        history in histories(json_values(), names(), 12)
    ) {
        let again = |format| {
            let mut text = Vec::new();
            write(&mut text, format, &history).unwrap();
            read(&text[..], "test", format, Options::default()).unwrap().history
        };
        assert_same(&again(Format::Edn), &again(Format::ElleJson));
    }
}
