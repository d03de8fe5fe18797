//! Classifies the operations of all workloads, so that the harness can see what a run has tested.

use quorate_checkers::value::Value;

/// A kind of operation, with a test of its name and its argument.
pub type Kind = (&'static str, fn(&str, &Value) -> bool);

/// The kinds of operation that the load must test. Counts by name would miss their failure, because
/// other operations of the load or of the final phase have the same name.
pub const KINDS: &[Kind] = &[
    ("read of a written value", |f, _| f == "read"),
    ("poll", |f, _| f == "poll"),
    ("transaction that reads", |_, it| has_step(it, &["r"])),
    ("read-only transaction of several steps", |_, it| {
        steps(it).count() > 1 && steps(it).all(|(f, _)| matches!(f, "r" | "rp"))
    }),
    ("transaction that deletes a row", |_, it| has_step(it, &["delete"])),
    ("read by a predicate", |_, it| steps(it).any(|(f, key)| f == "rp" && *key != true.into())),
    ("transaction that writes and has several keys", |_, it| {
        has_writes(it) && steps(it).zip(steps(it).skip(1)).any(|(a, b)| a.1 != b.1)
    }),
    ("transaction that writes after a read", |_, it| {
        steps(it).skip_while(|(f, _)| *f != "r").any(|(f, _)| WRITES.contains(&f))
    }),
    ("decrement", |_, it| matches!(it.as_int(), Some(..0))),
    ("append that expects a version", |f, it| f == "append" && it.get("expected").is_some()),
    ("view with a token", |f, it| f == "view" && it.as_int() > Some(0)),
];

/// The steps of transactions that write.
const WRITES: [&str; 3] = ["w", "append", "insert"];

/// Checks whether an operation asks for a change.
pub fn is_change(f: &str, value: &Value) -> bool {
    matches!(f, "write" | "put" | "cas" | "insert" | "inc" | "add" | "append" | "broadcast")
        || matches!(f, "enqueue" | "send" | "transfer" | "acquire" | "generate")
        || matches!(f, "place" | "request")
        || has_writes(value)
        || has_step(value, &["delete", "send"])
}

/// Checks whether an operation that returned this `result` has changed something. A delete whose
/// transaction found no row has not, nor has an order that was refused.
pub fn has_changed(f: &str, result: &Value) -> bool {
    let finds_nothing = |step: &Value| matches!(step.as_list(), Some([f, _, Value::Null]) if f.as_str() == Some("r"));
    let is_idle = has_step(result, &["delete"]) && result.items_or_self().iter().any(finds_nothing)
        || (f, result.as_str()) == ("place", Some("refused"));
    is_change(f, result) && !is_idle
}

/// Checks whether the value of an operation is a transaction with a step that writes.
pub fn has_writes(value: &Value) -> bool {
    has_step(value, &WRITES)
}

fn has_step(value: &Value, names: &[&str]) -> bool {
    steps(value).any(|(f, _)| names.contains(&f))
}

/// Returns the names and keys of the steps of a transaction.
fn steps(value: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let steps = value.as_list().unwrap_or_default().iter().filter_map(Value::as_list);
    steps.filter_map(|step| step.first()?.as_str().zip(step.get(1)))
}
