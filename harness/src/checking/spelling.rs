//! Values that differ only in their spelling: a number and its text, or a value of EDN and the JSON
//! that is printed for it. Checkers never take them for equal.

use quorate_checkers::history::{History, OpView, TAKES};
use quorate_checkers::transactions::request;
use quorate_checkers::value::Value;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

/// Returns the value of `--initial` as the history spells it, because JSON has no keywords or sets,
/// and shells remove quotes. A part that occurs as it is stays. Takes linear time.
pub fn as_recorded(given: &Value, history: &History) -> Value {
    let mut parts = Vec::new();
    visit(given, &mut |part| parts.extend((!part.is_null()).then_some(part)));
    let lengths: BTreeSet<_> = parts.iter().map(|part| length(part)).collect();
    let mut aliases: BTreeMap<_, _> = parts.iter().map(|part| (text(part), None)).collect();
    let mut absent: BTreeSet<&Value> = parts.into_iter().collect();
    // The arguments of a semaphore are no permits.
    for op in history.ops().filter(|op| !matches!(op.verb(), "acquire" | "release")) {
        let refusal = op.complete.and_then(|end| end.error()).filter(|_| op.verb() == "cas");
        for value in [Some(request(&op)), op.output(), refusal].into_iter().flatten() {
            visit(value, &mut |part| {
                let is_plain = part.is_null() || part.is_number();
                if lengths.contains(&length(part)) && !absent.remove(part) && !is_plain {
                    aliases.entry(text(part)).and_modify(|alias| _ = alias.get_or_insert(part));
                }
            });
        }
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
    let printed = value.to_string();
    let bare = printed.trim_matches('"');
    bare.strip_prefix(':').unwrap_or(bare).to_owned()
}

fn length(value: &Value) -> Option<usize> {
    value.as_items().map(<[_]>::len).or(value.as_map().map(<[_]>::len))
}

/// Says that a value was written only as a number, and found as its text, as Redis returns it.
pub(super) fn number_as_text(history: &History) -> Option<String> {
    let written = LazyCell::new(|| {
        let mut all = BTreeSet::new();
        history.ops().for_each(|op| visit(request(&op), &mut |part| _ = all.insert(part)));
        all
    });
    let finds = |op: &OpView<'_>| {
        matches!(op.verb(), "peek" | "read" | "txn") || TAKES.contains(&op.verb())
    };
    let mut found = None;
    for result in history.ops().filter(finds).filter_map(|op| op.output()) {
        visit(result, &mut |part| {
            let number = part.as_str().and_then(Value::from_json).filter(Value::is_number);
            if number.is_some_and(|it| written.contains(&it) && !written.contains(part)) {
                found.get_or_insert(part);
            }
        });
    }
    let text = found?.as_str()?;
    Some(format!(
        "The number {text} was written, but the text {text:?} was found. If both mean the same, \
         record them in the same way"
    ))
}

/// Calls `see` with a value and its parts, except the keys of maps. Of a step of a transaction,
/// only its value counts.
fn visit<'a>(value: &'a Value, see: &mut impl FnMut(&'a Value)) {
    const STEPS: [&str; 8] = ["append", "insert", "r", "read", "rp", "send", "w", "write"];
    match value.as_items() {
        Some([f, _, it]) if f.as_str().is_some_and(|f| STEPS.contains(&f)) => visit(it, see),
        items => {
            see(value);
            let values = value.as_map().into_iter().flatten().map(|pair| &pair.1);
            items.into_iter().flatten().chain(values).for_each(|part| visit(part, see));
        }
    }
}
