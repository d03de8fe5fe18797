//! Checks objects that were not empty at first, as if a client had filled them before the history.
//!
//! So no algorithm has to know about initial contents. Only registers have an initial value of
//! their own.

use super::ModelKind;
use crate::evidence::Evidence;
use crate::final_phase::key_text;
use crate::history::{Event, EventType, History, Nanos, OpIndex, OpView};
use crate::value::Value;
use crate::verdict::{CheckerReport, Valid};
use std::collections::BTreeSet;

/// Returns the operation that fills an object, and its arguments; none if the object starts empty.
pub(crate) fn filling(history: &History, kind: ModelKind) -> (&'static str, &[Value]) {
    use ModelKind::{
        AppendList, AppendString, Counter, MultiRegister, Mutex, OwnedLock, Register, Semaphore,
    };
    let initial = history.initial();
    let is_empty = initial.is_null() || initial.as_int() == Some(0) || initial.as_str() == Some("");
    let whole = if is_empty { &[] } else { std::slice::from_ref(initial) };
    match kind {
        Register | MultiRegister | Mutex | OwnedLock => ("write", &[]),
        AppendList => ("append", initial.as_items().unwrap_or(whole)),
        AppendString => ("append", whole),
        Semaphore => ("release", whole),
        Counter => ("add", whole),
        _ => ("add", initial.as_items().unwrap_or(whole)),
    }
}

/// Fails if the initial value is a map that names a key of an operation or a micro-operation. It is
/// then meant as a value for each key, which checkers of registers do not support.
pub(crate) fn same_initial(history: &History) -> Result<(), String> {
    let Some(map) = history.initial().as_map() else { return Ok(()) };
    let names: BTreeSet<String> = map.iter().map(|(name, _)| key_text(name)).collect();
    let mut keys = history.ops().flat_map(|op| {
        let steps = op.input().as_list().unwrap_or_default();
        steps.iter().filter_map(|step| step.as_list()?.get(1)).chain(op.key())
    });
    if keys.any(|key| names.contains(&key_text(key))) {
        return Err("the initial value must be the same for all keys; begin the history with a \
                    write to each key instead"
            .to_owned());
    }
    Ok(())
}

/// Checks a history after the operations that fill its objects; `None` if they start empty.
/// `check` also gets the number of events that were added.
pub(super) fn check_filled(
    history: &History,
    kind: ModelKind,
    check: impl Fn(&History, u32) -> CheckerReport,
) -> Option<CheckerReport> {
    let (f, values) = filling(history, kind);
    // Other checkers take a map for the items of each key, so it must not count as one item here.
    if !values.is_empty() && history.initial().as_map().is_some() {
        let why = "linearizability needs the same initial items for all keys, as a list";
        return Some(CheckerReport::unknown(why.into()));
    }
    if matches!(kind, ModelKind::Register | ModelKind::MultiRegister)
        && let Err(why) = same_initial(history)
    {
        return Some(CheckerReport::unknown(why));
    }
    let initial = history.initial();
    let is_free = matches!(initial, Value::Null | Value::Bool(false) | Value::Int(0));
    if matches!(kind, ModelKind::Mutex | ModelKind::OwnedLock) && !is_free {
        let why = "a lock has no initial value; begin the history with an acquire if it was held";
        return Some(CheckerReport::unknown(why.into()));
    }
    if kind.is_container() && initial.as_int() == Some(0) {
        let why = "the initial value 0 may mean one item or none; list the items, as in [0] or []";
        return Some(CheckerReport::unknown(why.into()));
    }
    let first = history.ops().next().filter(|_| !values.is_empty())?.invoke;
    let first = Event { time: Nanos(0), f: f.into(), extra: None, ..first.to_event() };
    let mut events = Vec::new();
    for group in history.by_key().groups() {
        for value in values {
            let invoke = Event { key: group.key.cloned(), value: value.clone(), ..first.clone() };
            // It has no result, which a counter would take for a sum.
            let ok = Event { kind: EventType::Ok, value: Value::Null, ..invoke.clone() };
            events.extend([invoke, ok]);
        }
    }
    let added = events.len() as u32;
    events.extend(history.events().iter().map(Event::from));
    let events = (0..).zip(events).map(|(at, event)| Event { index: OpIndex(at), ..event });
    let mut report = match History::collect(events) {
        Ok(filled) => check(&filled, added),
        Err(error) => return Some(CheckerReport::unknown(error.to_string())),
    };
    report.details.insert("operations".into(), history.operations().len().into());
    let note = format!(" The initial value {initial} counts as an earlier {f}.");
    for anomaly in &mut report.anomalies {
        anomaly.ops =
            anomaly.ops.iter().filter_map(|at| at.0.checked_sub(added)).map(OpIndex).collect();
        let ops = history.ops_at(&anomaly.ops);
        anomaly.evidence = Evidence::of_operations(ops.first().and_then(OpView::key), &ops);
        anomaly.explanation.push_str(&note);
    }
    report.why = report.why.map(|why| match report.valid {
        Valid::Unknown => format!("{why}{note} It raises each index by {added}."),
        _ => why + &note,
    });
    Some(report)
}
