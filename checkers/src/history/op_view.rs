//! An operation as checkers see it.

use super::{Event, EventType, Process};
use crate::value::{Name, Value};

/// An operation together with its events.
#[derive(Clone, Copy, Debug)]
pub struct OpView<'a> {
    /// The position in [`History::operations`](super::History::operations).
    pub position: usize,
    /// `Ok`, `Fail` or `Info`; `Info` if there is no completion.
    pub outcome: EventType,
    /// The invocation.
    pub invoke: &'a Event,
    /// The completion, if the history has one.
    pub complete: Option<&'a Event>,
}

impl<'a> OpView<'a> {
    /// Returns the process that invoked the operation.
    pub fn process(&self) -> Process {
        self.invoke.process
    }

    /// Returns the operation's name.
    pub fn f(&self) -> &'a Name {
        &self.invoke.f
    }

    /// Returns the usual name of the operation, such as `read` for `get`.
    pub fn verb(&self) -> &'a str {
        match self.f().as_str() {
            "get" | "r" => "read",
            "put" | "w" => "write",
            // Keys that do not exist are read as `null`.
            "delete" | "del" if self.input().is_null() => "write",
            "init" if matches!(self.input(), Value::Int(_) | Value::Str(_)) => "write",
            "lock" => "acquire",
            "unlock" => "release",
            "inc" | "increment" | "dec" | "decrement" => "add",
            other => other,
        }
    }

    /// Returns the object that the operation accesses, if there are several. The key `null` means
    /// the same as none.
    pub fn key(&self) -> Option<&'a Value> {
        self.invoke.key.as_ref().filter(|key| !key.is_null())
    }

    /// Returns whether the operation was completed before another one began.
    pub(crate) fn precedes(&self, other: &OpView<'_>) -> bool {
        self.complete.is_some_and(|event| event.index < other.invoke.index)
    }

    /// Returns the argument.
    pub fn input(&self) -> &'a Value {
        &self.invoke.value
    }

    /// Returns the result, if the operation is known to have happened.
    pub fn output(&self) -> Option<&'a Value> {
        match self.outcome {
            EventType::Ok => self.complete.map(|event| &event.value),
            _ => None,
        }
    }
}
