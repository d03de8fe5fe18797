//! Adds missing invocations to histories that contain only completions.
//!
//! Transactions can be checked without their invocations, but a history needs them. Each missing
//! invocation is inserted after the previous event of its process, or at the very beginning: the
//! earliest moment at which it can have happened. The interval of the operation therefore
//! contains the real one, and the history never claims a real-time order that nobody observed.
//! The event is marked with the field `synthetic`.

use super::{Draft, Notes, micro_ops};
use crate::history::{ASKS, EventType, Process, verb};
use crate::value::Value;
use std::collections::BTreeMap;

/// The operations whose result may be a sum, a token or a status, and not their argument.
const ANSWERED: [&str; 8] =
    ["inc", "increment", "dec", "decrement", "acquire", "release", "lock", "unlock"];

/// Adds an invocation for each completion that has none.
pub(super) fn complete(drafts: Vec<Draft>, notes: &mut Notes) -> Vec<Draft> {
    // For each process the earliest possible position of its next event, and whether it is busy.
    let mut processes: BTreeMap<Process, (usize, bool)> = BTreeMap::new();
    let mut missing: Vec<(usize, Draft)> = Vec::new();
    // Whether each name of an operation is ever invoked with an argument.
    let mut has_argument: BTreeMap<&str, bool> = BTreeMap::new();
    for draft in drafts.iter().filter(|draft| draft.kind == EventType::Invoke) {
        *has_argument.entry(draft.f.as_str()).or_default() |= !draft.value.is_null();
    }
    // If no acquire has its invocation, releases show whether holders are named.
    for (acquire, release) in [("acquire", "release"), ("lock", "unlock")] {
        if let Some(is_named) = has_argument.get(release).copied() {
            has_argument.entry(acquire).or_insert(is_named);
        }
    }
    let has_statuses = has_statuses(&drafts);
    for (position, draft) in drafts.iter().enumerate() {
        let Some(process @ Process::Client(_)) = draft.process else { continue };
        let (earliest, busy) = processes.entry(process).or_insert((0, false));
        if draft.kind != EventType::Invoke && !*busy {
            notes.count("had no invocation and got one, marked `synthetic`");
            let has_argument = has_argument.get(draft.f.as_str()).copied();
            let value = invocation_value(draft, has_argument, has_statuses);
            missing.push((*earliest, invocation(draft, value)));
        }
        (*earliest, *busy) = (position + 1, draft.kind == EventType::Invoke);
    }
    missing.sort_by_key(|(position, _)| *position);
    let mut missing = missing.into_iter().peekable();
    let mut all = Vec::with_capacity(drafts.len() + missing.len());
    for (position, draft) in drafts.into_iter().enumerate() {
        while let Some((_, invocation)) = missing.next_if(|(before, _)| *before <= position) {
            all.push(invocation);
        }
        all.push(draft);
    }
    all
}

/// Returns whether a change of a set returned a status in place of its element.
fn has_statuses(drafts: &[Draft]) -> bool {
    let is_change = |f: &str| matches!(f, "add" | "insert" | "remove" | "delete");
    let mut inputs: BTreeMap<Option<Process>, &Value> = BTreeMap::new();
    for Draft { process, kind, value, .. } in drafts.iter().filter(|draft| is_change(&draft.f)) {
        if *kind == EventType::Invoke {
            inputs.insert(*process, value);
        } else if inputs.remove(process).is_some_and(|input| input != value)
            && !matches!(value, Value::Null | Value::List(_))
        {
            return true;
        }
    }
    false
}

/// Derives the invocation that `completion` belongs to.
fn invocation(completion: &Draft, value: Value) -> Draft {
    let kind = EventType::Invoke;
    let extra = vec![("synthetic".into(), Value::Bool(true))];
    Draft { index: None, time: None, kind, value, error: None, extra, ..completion.clone() }
}

/// Removes everything from the value of a completion that its invocation cannot contain. Other
/// invocations may show whether the operation `has_argument`, and whether a set `has_statuses`.
fn invocation_value(completion: &Draft, has_argument: Option<bool>, has_statuses: bool) -> Value {
    let (f, value) = (completion.f.as_str(), &completion.value);
    let steps = value.as_list().unwrap_or_default();
    let is_of_log = |step: &Value| {
        matches!(step.as_list().and_then(|parts| parts.first()?.as_str()), Some("send" | "poll"))
    };
    if micro_ops(value).is_some() || steps.first().is_some_and(is_of_log) {
        return Value::List(steps.iter().map(request).collect());
    }
    let is_of_lock = matches!(verb(f, || value), "acquire" | "release");
    let is_answer = matches!(value, Value::Bool(_))
        || completion.kind == EventType::Ok && matches!(value, Value::Int(0 | 1));
    match (f, steps) {
        _ if ASKS.contains(&verb(f, || value)) => Value::Null,
        _ if has_argument == Some(false) && ANSWERED.contains(&f) => Value::Null,
        ("add" | "insert" | "remove" | "delete" | "contains", [item, Value::Bool(_)]) => {
            item.clone()
        }
        _ if is_of_lock && *value == Value::Bool(false) => Value::Null,
        ("contains", _) if is_answer => Value::Null,
        // A status does not show which element was removed. That matters unless none was.
        ("remove" | "delete", _) if *value == Value::Bool(true) => Value::Null,
        ("remove" | "delete", _) if has_statuses && *value != Value::Bool(false) => Value::Null,
        _ => value.clone(),
    }
}

/// Removes the result from a step of a transaction.
pub(crate) fn request(step: &Value) -> Value {
    let parts = step.as_list().unwrap_or_default();
    match (parts.first().and_then(Value::as_str), parts) {
        (Some("r"), [name, key, _]) => Value::list([name.clone(), key.clone(), Value::Null]),
        (Some("poll"), [name, _]) => Value::list([name.clone()]),
        (Some("send"), [name, key, sent]) => match sent.as_list() {
            Some([Value::Int(_) | Value::Null, message]) => {
                Value::list([name.clone(), key.clone(), message.clone()])
            }
            _ => step.clone(),
        },
        _ => step.clone(),
    }
}

#[cfg(test)]
mod tests {
    use crate::format::{Format, Options, read};
    use crate::history::jsonl;

    #[test]
    fn missing_invocations_are_inserted_as_early_as_possible() {
        let text = r#"
{"type":"ok","process":0,"f":"txn","value":[["append","x",1],["r","y",[2]]]}
{"type":"ok","process":1,"f":"read","value":5}
{"type":"ok","process":0,"f":"add","value":2}
{"type":"invoke","process":1,"f":"add","value":3}
{"type":"fail","process":1,"f":"add","value":3}"#;
        let options = Options { synthesise: true, ..Options::default() };
        let loaded = read(text.as_bytes(), "test", Format::ElleJson, options).unwrap();
        let mut out = Vec::new();
        jsonl::write(&mut out, loaded.history.events()).unwrap();
        let expected = r#"
{"index":0,"time":0,"process":0,"type":"invoke","f":"txn","value":[["append","x",1],["r","y",null]],"synthetic":true}
{"index":1,"time":0,"process":1,"type":"invoke","f":"read","value":null,"synthetic":true}
{"index":2,"time":0,"process":0,"type":"ok","f":"txn","value":[["append","x",1],["r","y",[2]]]}
{"index":3,"time":0,"process":0,"type":"invoke","f":"add","value":2,"synthetic":true}
{"index":4,"time":0,"process":1,"type":"ok","f":"read","value":5}
{"index":5,"time":0,"process":0,"type":"ok","f":"add","value":2}
{"index":6,"time":0,"process":1,"type":"invoke","f":"add","value":3}
{"index":7,"time":0,"process":1,"type":"fail","f":"add","value":3}
"#;
        assert_eq!(String::from_utf8(out).unwrap(), expected[1..]);
        let expected = "3 events had no invocation and got one, marked `synthetic`";
        assert!(loaded.notes.iter().any(|note| note == expected), "{:?}", loaded.notes);
        let strict = read(text.as_bytes(), "test", Format::ElleJson, Options::default());
        assert_eq!(strict.unwrap_err().line, 2);
    }

    #[test]
    fn a_status_is_not_taken_for_the_removed_element() {
        for (added, cut, expected) in [
            ("7", ":remove 7", "7"),
            ("7", ":remove true", "null"),
            ("1", ":remove 1", "null"),
            ("[7 true]", ":delete [7 true]", "7"),
        ] {
            let text = format!("0 :invoke :add 7\n0 :ok :add {added}\n0 :ok {cut}\n");
            let options = Options { synthesise: true, ..Options::default() };
            let loaded = read(text.as_bytes(), "test", Format::JepsenLog, options).unwrap();
            assert_eq!(loaded.history.op(1).input().to_string(), expected, "{text}");
        }
    }

    #[test]
    fn a_token_is_not_taken_for_the_holder() {
        for holder in [("nil", "null"), ("5", "5")] {
            let text = format!("0 :ok :acquire 5\n0 :invoke :release {}\n", holder.0);
            let options = Options { synthesise: true, ..Options::default() };
            let loaded = read(text.as_bytes(), "test", Format::JepsenLog, options).unwrap();
            assert_eq!(loaded.history.op(0).input().to_string(), holder.1, "{text}");
        }
    }

    #[test]
    fn added_invocations_do_not_hide_a_gap() {
        let check = |first: u32, last: (u32, u32, &str), has_gaps: bool| {
            let event = |(index, process, kind): (u32, u32, &str)| {
                format!("{{:index {index} :process {process} :type :{kind} :f :write :value 1}}\n")
            };
            let text = [(first, 0, "ok"), (first + 1, 1, "ok"), last].map(event).concat();
            let options = Options { synthesise: true, ..Options::default() };
            let loaded = read(text.as_bytes(), "test", Format::Edn, options).unwrap();
            assert_eq!(loaded.history.has_gaps(), has_gaps, "{text}");
        };
        // Completions 1 and 2 leave only one index for two invocations, so those have no indices.
        let crowded = [(1, 3, false), (1, 5, true), (1, 6, true), (0, 2, false), (0, 3, true)];
        for (first, last, has_gaps) in crowded.into_iter().chain([(2, 5, false), (2, 6, true)]) {
            check(first, (last, 1, "ok"), has_gaps);
        }
        // These invocations are from before an excerpt.
        check(10, (12, 0, "invoke"), false);
        check(10, (13, 0, "invoke"), true);
    }
}
