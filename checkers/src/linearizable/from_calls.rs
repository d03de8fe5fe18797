//! Converts plain calls to a history, so that the special algorithms can check calls that were
//! never recorded as one.

use super::call::{Call, sorted_events};
use super::kind::ModelKind;
use super::options::Options;
use super::report::check;
use crate::history::{Event, EventType, History, HistoryError, Names, Nanos, OpIndex, Process};
use crate::value::Value;
use crate::verdict::CheckerReport;

/// The input of a call for [`check_calls`]: an operation by its name in [`ModelKind`], on the
/// only object or on one of several.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The operation: `read`, `enqueue`, ...
    pub f: &'static str,
    /// The object, if there are several.
    pub key: Option<Value>,
    /// The argument; `null` if there is none.
    pub value: Value,
}

impl Request {
    /// Returns an operation on the only object.
    pub fn of(f: &'static str, value: impl Into<Value>) -> Request {
        Request { f, key: None, value: value.into() }
    }

    /// Returns an operation on one of several objects.
    pub fn on(key: impl Into<Value>, f: &'static str, value: impl Into<Value>) -> Request {
        Request { f, key: Some(key.into()), value: value.into() }
    }
}

/// Checks calls on a known object with its special algorithm, as [`check`] does for a recorded
/// history. Returns an error unless each process makes one call at a time, and begins the next
/// strictly after the end of the last. A call without a result counts as crashed, so its process
/// must not make another. Indices in the report count the starts and ends of calls in order.
///
/// ```
/// use quorate_checkers::linearizable::{check_calls, Request, Call, ModelKind, Options};
/// use quorate_checkers::value::Value;
/// use quorate_checkers::verdict::Valid;
///
/// let calls = [
///     Call::new(0, Request::of("enqueue", 1), 0, Value::Int(1), 10),
///     Call::new(0, Request::of("enqueue", 2), 20, Value::Int(2), 30),
///     Call::new(1, Request::of("dequeue", Value::Null), 40, Value::Int(2), 50),
///     Call::new(1, Request::of("dequeue", Value::Null), 60, Value::Int(1), 70),
/// ];
/// let report = check_calls(ModelKind::Queue, &calls, &Options::default())?;
/// assert_eq!(report.valid, Valid::False);
/// assert_eq!(report.anomalies[0].kind, "reordered");
/// # Ok::<(), quorate_checkers::history::HistoryError>(())
/// ```
pub fn check_calls(
    kind: ModelKind,
    calls: &[Call<Request, Value>],
    options: &Options<'_>,
) -> Result<CheckerReport, HistoryError> {
    Ok(check(&history_of(calls)?, kind, options))
}

/// Returns the history that a recorder of these calls would have written. Positions become times.
pub fn history_of(calls: &[Call<Request, Value>]) -> Result<History, HistoryError> {
    let mut names = Names::default();
    let events = sorted_events(calls).into_iter().enumerate();
    History::collect(events.map(|(at, (time, completes, index))| {
        let call = &calls[index];
        let (kind, value) = match (&call.output, completes) {
            (_, false) => (EventType::Invoke, call.input.value.clone()),
            (Some(output), true) => (EventType::Ok, output.clone()),
            (None, true) => (EventType::Info, call.input.value.clone()),
        };
        let event = Event::new(Process::Client(call.process), kind, names.get(call.input.f), value);
        let (index, key) = (OpIndex(at as u32), call.input.key.clone());
        Event { index, time: Nanos(time), key, ..event }
    }))
}
