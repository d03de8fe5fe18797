//! Shows the transactions of an anomaly as SQL if the run's database speaks it.
//!
//! The statements are those that the client sent, as if all keys were rows of one table
//! `kv (k, v)`.

use crate::plan::{Plan, SubjectKind};
use crate::text;
use quorate_checkers::history::{EventType, History, OpView};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Anomaly;

/// The maximum number of elements shown of a list; earlier ones are omitted.
const ELEMENTS_MAX: usize = 5;
/// Transactions with more steps are not shown.
const STATEMENTS_MAX: usize = 40;

/// Returns the lines of the transactions in the order in which they began, each with its
/// statements and their results. Returns nothing if the database does not speak SQL, or if an
/// operation has no equivalent in SQL.
pub fn of(plan: Option<&Plan>, history: &History, anomaly: &Anomaly) -> Vec<String> {
    let kind = plan.map(Plan::subject_kind);
    if !matches!(kind, Some(SubjectKind::External(it)) if it.presentation.speaks_sql) {
        return Vec::new();
    }
    let ops = history.ops_at(&anomaly.ops);
    if ops.iter().all(|op| op.outcome == EventType::Fail) {
        // The anomaly is that no operation succeeded; the statements do not matter.
        return Vec::new();
    }
    let each = ops.iter().map(|op| transaction(op, name(op, anomaly)));
    each.collect::<Option<Vec<_>>>().unwrap_or_default().concat()
}

/// Returns the name that the anomaly's explanation gives to a transaction.
fn name<'a>(op: &OpView<'_>, anomaly: &'a Anomaly) -> Option<&'a str> {
    let cycle = anomaly.evidence.cycle.as_ref()?;
    let events = [Some(op.invoke.index.0), op.complete.map(|event| event.index.0)];
    let at = cycle.cycle.iter().position(|event| event.is_some() && events.contains(event))?;
    cycle.names.get(at).map(String::as_str)
}

fn transaction(op: &OpView<'_>, name: Option<&str>) -> Option<Vec<String>> {
    let value = op.output().filter(|value| !value.is_null()).unwrap_or(op.input());
    let steps = value.as_list().filter(|steps| steps.len() <= STATEMENTS_MAX)?;
    let name = name.map_or_default(|name| format!("{}, ", text::label(name)));
    let begin = text::moment(op.invoke.time().0);
    let mut lines = vec![format!("-- {name}client {}, at {begin}", op.process()), "begin;".into()];
    for step in steps {
        lines.push(statement(step, op.outcome == EventType::Ok)?);
    }
    lines.push(match op.outcome {
        EventType::Ok => "commit;".to_owned(),
        EventType::Fail => "rollback;".to_owned(),
        _ => "commit;  -- no answer".to_owned(),
    });
    Some(lines)
}

fn statement(step: &Value, is_ok: bool) -> Option<String> {
    let [kind, key, value] = step.as_list()? else { return None };
    let key = literal(key);
    Some(match kind.as_str()? {
        "r" if !is_ok => format!("select v from kv where k = {key};"),
        "r" => format!("select v from kv where k = {key};  -- {}", result(value)),
        "w" => format!("update kv set v = {} where k = {key};", literal(value)),
        "append" => {
            format!("update kv set v = concat(v, ',', {}) where k = {key};", literal(value))
        }
        _ => return None,
    })
}

fn result(value: &Value) -> String {
    let Some(list) = value.as_list() else {
        return if value.is_null() { "no row".to_owned() } else { literal(value) };
    };
    let from = list.len().saturating_sub(ELEMENTS_MAX);
    let dots = (from > 0).then(|| "…".to_owned());
    let shown: Vec<String> = dots.into_iter().chain(list[from..].iter().map(literal)).collect();
    if list.is_empty() { "no row".to_owned() } else { shown.join(",") }
}

fn literal(value: &Value) -> String {
    match value.as_str() {
        Some(text) => format!("'{}'", text::visible(text).replace('\'', "''")),
        None => text::visible(&value.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_become_sql_statements() {
        let step = |kind: &str, key: Value, value: Value| {
            statement(&Value::list([Value::str(kind), key, value]), true)
        };
        let list: Vec<Value> = (1..8).map(Value::Int).collect();
        let read = step("r", 3.into(), list.into()).unwrap();
        assert_eq!(read, "select v from kv where k = 3;  -- …,3,4,5,6,7");
        let write = step("w", Value::str("it's"), 5.into()).unwrap();
        assert_eq!(write, "update kv set v = 5 where k = 'it''s';");
        assert_eq!(step("rp", 3.into(), Value::Null), None);
    }
}
