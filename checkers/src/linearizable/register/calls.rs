//! Compact operations of one register: values are numbers, and times are event indices.

use crate::history::{EventType, EventView, KeyGroup, OpView};
use crate::linearizable::by_model::{ModelCalls, interval, malformed_input, unsupported};
use crate::linearizable::options::Unknown;
use crate::linearizable::values::Numbers;
use crate::model::{Register, RegisterInput, RegisterOutput};
use crate::value::Value;

/// The number of a value. [`INITIAL`] is the value of a key before any write, usually `null`.
pub(in crate::linearizable) type ValueId = u32;

/// The value before the first write.
pub(in crate::linearizable) const INITIAL: ValueId = 0;

/// The completion of an operation without a known outcome.
pub(in crate::linearizable) const OPEN: u32 = u32::MAX;

/// The known part of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::linearizable) enum Action {
    /// It read this value.
    Read(ValueId),
    /// It wrote this value, or may have.
    Write(ValueId),
    /// It replaced the first value by the second, or may have.
    Cas(ValueId, ValueId),
    /// A compare-and-set that expected this value but found another, unknown one.
    Refused(ValueId),
    /// A compare-and-set that was refused, although it reported that it found this value, which
    /// is the expected one.
    Contradiction(ValueId),
}

/// One operation.
#[derive(Clone, Copy, Debug)]
pub(in crate::linearizable) struct RegisterCall {
    /// Its position among the operations of the key.
    pub(in crate::linearizable) op: u32,
    /// The index of the invocation plus one; 0 is before all events.
    pub(in crate::linearizable) invoke: u32,
    /// The index of the completion plus one, or [`OPEN`] if the outcome is unknown.
    pub(in crate::linearizable) complete: u32,
    pub(in crate::linearizable) action: Action,
}

/// The operations of one key that can matter. Operations that certainly did not happen are
/// omitted, as are reads without a result.
pub(in crate::linearizable) struct RegisterCalls<'a> {
    pub(in crate::linearizable) calls: Vec<RegisterCall>,
    /// The values by number.
    pub(in crate::linearizable) values: Vec<&'a Value>,
}

impl<'a> RegisterCalls<'a> {
    /// Converts the operations of a key.
    pub(in crate::linearizable) fn of(group: &KeyGroup<'a>) -> Result<RegisterCalls<'a>, Unknown> {
        let mut names = Numbers::default();
        names.id(group.history().initial());
        let mut calls = Vec::with_capacity(group.positions.len());
        for (at, op) in group.ops().enumerate() {
            if let Some(action) = action(&mut names, &op)? {
                let (invoke, complete) = positions(group, at);
                calls.push(RegisterCall { op: at as u32, invoke, complete, action });
            }
        }
        Ok(RegisterCalls { calls, values: names.values })
    }

    /// Converts the operations to calls of the model [`Register`].
    pub(super) fn for_model(&self, group: &KeyGroup<'_>) -> ModelCalls<Register<ValueId>> {
        let mut calls = ModelCalls::new();
        for call in &self.calls {
            let (input, output) = match call.action {
                Action::Read(value) => (RegisterInput::Read, RegisterOutput::Seen(value)),
                Action::Write(value) => (RegisterInput::Write(value), RegisterOutput::Done),
                Action::Cas(old, new) => (RegisterInput::Cas { old, new }, RegisterOutput::Done),
                Action::Refused(old) => {
                    (RegisterInput::Cas { old, new: old }, RegisterOutput::Refused)
                }
                // The model never returns this result, so the call fits no order.
                Action::Contradiction(_) => (RegisterInput::Read, RegisterOutput::Refused),
            };
            calls.push(group, call.op, (input, Some(output)));
        }
        calls
    }
}

/// Returns `invoke` and `complete` of the operation at this position of a key.
pub(in crate::linearizable) fn positions(group: &KeyGroup<'_>, at: usize) -> (u32, u32) {
    let (invoke, complete) = interval(group, at as u32);
    (invoke + 1, complete.map_or(OPEN, |index| index + 1))
}

/// Returns the action of the operation, or `None` if it cannot matter.
fn action<'a>(names: &mut Numbers<'a>, op: &OpView<'a>) -> Result<Option<Action>, Unknown> {
    let action = match (op.verb(), op.outcome) {
        ("read", EventType::Ok) => op.output().map(|seen| Action::Read(names.id(seen))),
        ("write", EventType::Ok | EventType::Info) => {
            no_other_value(op).map_err(Unknown::Input)?;
            Some(Action::Write(names.id(op.input())))
        }
        ("cas", EventType::Ok | EventType::Info) => {
            no_other_value(op).map_err(Unknown::Input)?;
            let (old, new) = old_and_new(op)?;
            Some(Action::Cas(names.id(old), names.id(new)))
        }
        ("cas", EventType::Fail) => refused(names, op)?,
        ("read" | "write", _) => None,
        _ => return Err(unsupported(op, "a register")),
    };
    Ok(action)
}

/// A failed compare-and-set is an observation only if it failed because of the value that it
/// found.
fn refused<'a>(names: &mut Numbers<'a>, op: &OpView<'a>) -> Result<Option<Action>, Unknown> {
    let Some(seen) = refusal(op) else { return Ok(None) };
    no_other_value(op).map_err(Unknown::Input)?;
    let old = names.id(old_and_new(op)?.0);
    // What looks like a message is a value if an earlier operation had it.
    let error = op.complete.and_then(EventView::error).and_then(Value::as_list);
    let known = error.and_then(|items| items.get(1)).filter(|detail| names.has(detail));
    Ok(Some(match seen.or(known) {
        None => Action::Refused(old),
        Some(seen) if names.id(seen) == old => Action::Contradiction(old),
        Some(seen) => Action::Read(names.id(seen)),
    }))
}

/// Returns the value that a failed compare-and-set found. The outer option is `None` if it failed
/// for another reason, and the inner one if it did not report the value.
pub fn refusal<'a>(op: &OpView<'a>) -> Option<Option<&'a Value>> {
    const REASON: &str = "precondition-failed";
    let items = op.complete?.error().and_then(Value::as_list).unwrap_or_default();
    let reason = op.error_label();
    // A text, a list or a map is a message, unless the register holds such values.
    let arguments = op.input().as_list().unwrap_or_default();
    let words = |value: &Value| value.as_str().map(|text| text.split_whitespace().take(2).count());
    let is_alike = |a: &Value, b: &Value| a.kind() == b.kind() && words(a) == words(b);
    let is_value = |seen: &Value| {
        let is_plain = seen.as_str().is_none() && !matches!(seen, Value::List(_) | Value::Map(_));
        is_plain || arguments.iter().any(|argument| is_alike(argument, seen))
    };
    // An empty text may be a message, or the missing key that was expected.
    let is_unclear = items.get(1).and_then(Value::as_str) == Some("")
        && matches!(arguments, [Value::Null, new] if new.as_str().is_some());
    (reason == Some(REASON) && !is_unclear).then(|| items.get(1).filter(|seen| is_value(seen)))
}

/// Returns the arguments of a compare-and-set.
pub(crate) fn old_and_new<'a>(op: &OpView<'a>) -> Result<(&'a Value, &'a Value), Unknown> {
    op.input().as_pair().ok_or_else(|| malformed_input(op, "[old, new]"))
}

/// Rejects a write that completed with another value than it was invoked with, because it is
/// unclear which of the two was written.
pub(crate) fn no_other_value(op: &OpView<'_>) -> Result<(), String> {
    // The completion of a timeout or a refusal may have a status instead of two values.
    let arguments = || op.input().as_list().into_iter().flatten().filter(|it| !it.is_null());
    let fits =
        |value: &Value| arguments().count() == 0 || arguments().any(|it| it.kind() == value.kind());
    let is_pair = |it: &Value| match it.as_list().filter(|_| op.verb() == "cas") {
        Some([old, new]) => (old.is_null() || fits(old)) && !new.is_null() && fits(new),
        _ => false,
    };
    let may_write_true = matches!(op.input(), Value::Null | Value::Bool(_))
        && !matches!(op.f().as_str(), "delete" | "del")
        || op.verb() == "cas" && arguments().any(|it| matches!(it, Value::Bool(_)));
    let may_write_row = op.verb() == "write" && op.input().as_list().is_some();
    let is_status = |it: &Value| {
        let items = if may_write_row { std::slice::from_ref(it) } else { it.items_or_self() };
        let [only] = items else { return false };
        it.is_null() || only.is_ok() || *only == Value::Bool(true) && !may_write_true
    };
    // The error of a write counts as a timeout. Other results may be definite refusals.
    let has_error = op.verb() == "write" && op.output().is_some_and(|it| it.get("error").is_some());
    let outcome = if has_error { op.counted_outcome() } else { op.outcome };
    match op.complete.filter(|end| outcome == EventType::Ok || is_pair(end.value())) {
        Some(end) if !is_status(end.value()) && end.value() != op.input() => Err(format!(
            "the {} at index {} was invoked with {}, but event {} completes it with {}: it is \
             unclear which of the two happened; record the argument or null as its result",
            op.f(),
            op.invoke.index,
            op.input(),
            end.index,
            end.value()
        )),
        _ => Ok(()),
    }
}
