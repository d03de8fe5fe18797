//! Values that differ only in their spelling: a number and its text, or a value of EDN and the JSON
//! that is printed for it. Checkers never take them for equal.

use quorate_checkers::history::{History, TAKES};
use quorate_checkers::linearizable::refusal;
use quorate_checkers::transactions::request;
use quorate_checkers::value::Value;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

/// The names of the steps of transactions that have a key and a value.
const STEPS: [&str; 8] = ["append", "insert", "r", "read", "rp", "send", "w", "write"];
/// The operations and steps that only find values.
const FINDS: [&str; 5] = ["contains", "peek", "r", "read", "rp"];

/// Returns the value of `--initial` as the history spells it, because JSON has no keywords or sets,
/// and shells remove quotes. A part that occurs as it is stays. Of several texts that spell a
/// number, the one that the user has `typed` counts. Takes linear time.
pub fn as_recorded(given: &Value, typed: &str, history: &History) -> Value {
    let (mut parts, mut literal) = (Vec::new(), None);
    visit("", given, &mut |_, part| parts.extend((!part.is_null()).then_some(part)));
    let lengths: BTreeSet<_> = parts.iter().map(|part| length(part)).collect();
    let mut aliases: BTreeMap<_, _> = parts.iter().map(|part| (text(part), None)).collect();
    let mut absent: BTreeSet<&Value> = parts.into_iter().collect();
    // The arguments of a semaphore are no permits.
    for op in history.ops().filter(|op| !matches!(op.verb(), "acquire" | "release")) {
        let refusal = refusal(&op).flatten().filter(|_| op.verb() == "cas");
        // The number or `true` that a change returns may be a status or a length.
        let counts = matches!(op.verb(), "write" | "delete")
            || op.short_result().is_some()
                && !matches!(op.verb(), "dequeue" | "peek" | "poll" | "pop");
        let is_status = |it: &Value| op.verb() == "add" || it.is_number() || *it == true.into();
        let result = op.output().filter(|it| !(counts && is_status(it)));
        for value in [Some(request(&op)), result, refusal].into_iter().flatten() {
            visit("", value, &mut |_, part| {
                let is_plain = part.is_null() || part.is_number();
                if !lengths.contains(&length(part)) || absent.remove(part) || is_plain {
                    return;
                }
                literal = literal.or((part.as_str() == Some(typed)).then_some(part));
                if let Some(alias) = aliases.get_mut(&text(part)) {
                    *alias = Some(part);
                } else if let Some(number) = number_in(part).filter(|it| absent.contains(it)) {
                    aliases.entry(text(&number)).or_default().get_or_insert(part);
                }
            });
        }
    }
    if let Some(literal) = literal.filter(|_| given.is_number() && absent.contains(given)) {
        return literal.clone();
    }
    respell(given, &|part| aliases.get(&text(part))?.filter(|_| absent.contains(part)).cloned())
}

fn respell(value: &Value, alias: &dyn Fn(&Value) -> Option<Value>) -> Value {
    alias(value).unwrap_or_else(|| match value {
        Value::List(items) => Value::List(items.iter().map(|it| respell(it, alias)).collect()),
        Value::Map(pairs) => {
            Value::Map(pairs.iter().map(|(key, it)| (key.clone(), respell(it, alias))).collect())
        }
        _ => value.clone(),
    })
}

/// Returns what is printed for a value, without quotes or the colon of a keyword. The pairs of a
/// map are sorted.
fn text(value: &Value) -> String {
    if let Some(pairs) = value.as_map() {
        let pairs: BTreeMap<_, _> = pairs.iter().map(|(key, it)| (text(key), text(it))).collect();
        return format!("{pairs:?}");
    }
    if let Some(items) = value.as_items().filter(|it| it.iter().any(|it| it.as_map().is_some())) {
        let mut items = items.to_vec();
        if value.as_list().is_none() {
            items.sort();
        }
        return format!("{:?}", items.iter().map(text).collect::<Vec<_>>());
    }
    if value.as_str() == Some("null") {
        return value.to_string();
    }
    let printed = value.to_string();
    let bare = printed.trim_matches('"');
    bare.strip_prefix(':').unwrap_or(bare).to_owned()
}

/// Returns the number that a text spells.
fn number_in(value: &Value) -> Option<Value> {
    Value::from_json(value.as_str()?).filter(Value::is_number)
}

fn length(value: &Value) -> Option<usize> {
    value.as_items().map(<[_]>::len).or(value.as_map().map(<[_]>::len))
}

/// Returns a note if a value was written only as a number, and found as its text, as Redis returns
/// it. The violation that follows may look like any other, such as a lost element.
pub(super) fn number_as_text(history: &History) -> Option<String> {
    let finds = |f: &str| FINDS.contains(&f) || TAKES.contains(&f);
    let written = LazyCell::new(|| {
        let mut all = BTreeSet::new();
        visit("", history.initial(), &mut |_, part| _ = all.insert(part));
        for op in history.ops() {
            let value = if op.verb() == "cas" { op.written() } else { request(&op) };
            visit(op.verb(), value, &mut |f, part| all.extend((!finds(f)).then_some(part)));
        }
        all
    });
    let mut found = None;
    for op in history.ops() {
        visit(op.verb(), op.output().unwrap_or(&Value::Null), &mut |f, part| {
            if found.is_none() && finds(f) {
                let number = number_in(part).and_then(|it| written.get(&it).copied());
                found = number.filter(|_| !written.contains(part)).zip(Some(part));
            }
        });
    }
    let (number, text) = found?;
    Some(format!(
        "the number {number} was written, but the text {text} was found; if both mean the same, \
         record them in the same way"
    ))
}

/// Calls `see` with a value of the operation `f`, and with its parts, except the keys of maps. Of a
/// step of a transaction, only its value counts, with the name of the step.
fn visit<'a>(f: &'a str, value: &'a Value, see: &mut impl FnMut(&str, &'a Value)) {
    see(f, value);
    let values = value.as_map().into_iter().flatten().map(|pair| &pair.1);
    for part in value.as_items().unwrap_or_default().iter().chain(values) {
        let items = part.as_items().unwrap_or_default();
        match (items.first().and_then(Value::as_str), items) {
            (Some("poll"), [_, it]) => visit("poll", it, see),
            (Some(step), [_, _, it]) if STEPS.contains(&step) => visit(step, it, see),
            _ => visit(f, part, see),
        }
    }
}
