//! An operation as checkers see it.

use super::{EventType, EventView, OpIndex, Process};
use crate::linearizable::success;
use crate::value::{Name, Value};

/// The [verbs](OpView::verb) of the operations that add one item to an object.
pub const ADDS: [&str; 6] = ["add", "append", "broadcast", "enqueue", "insert", "push"];

/// The verbs of the operations that take items out of an object.
pub const TAKES: [&str; 6] = ["delete", "dequeue", "drain", "poll", "pop", "remove"];

/// The verbs of the operations that have a result but no argument.
pub const ASKS: [&str; 7] = ["dequeue", "drain", "generate", "peek", "poll", "pop", "read"];

/// An operation together with its events.
#[derive(Clone, Copy, Debug)]
pub struct OpView<'a> {
    /// The position in [`History::operations`](super::History::operations).
    pub position: usize,
    /// `Ok`, `Fail` or `Info`; `Info` if there is no completion.
    pub outcome: EventType,
    /// The invocation.
    pub invoke: EventView<'a>,
    /// The completion, if the history has one.
    pub complete: Option<EventView<'a>>,
}

impl<'a> OpView<'a> {
    /// Returns the process that invoked the operation.
    #[inline]
    pub fn process(&self) -> Process {
        self.invoke.process()
    }

    /// Returns the process that the file names, even if the operation was moved to another one.
    pub(crate) fn original_process(&self) -> Process {
        let own = self.invoke.field(super::ORIGINAL_PROCESS);
        own.and_then(|it| super::fields::process(it).ok()).unwrap_or(self.process())
    }

    /// Returns the operation's name.
    #[inline]
    pub fn f(&self) -> &'a Name {
        self.invoke.f()
    }

    /// Returns the usual name of the operation, such as `read` for `get`.
    #[inline]
    pub fn verb(&self) -> &'a str {
        verb(self.f(), || self.input())
    }

    /// Returns the object that the operation accesses, if there are several. The key `null` means
    /// the same as none.
    #[inline]
    pub fn key(&self) -> Option<&'a Value> {
        self.invoke.key().filter(|key| !key.is_null())
    }

    /// Returns the index of the completion, if the history has one.
    #[inline]
    pub fn end(&self) -> Option<OpIndex> {
        self.complete.map(|EventView { index, .. }| index)
    }

    /// Returns whether the operation was completed before another one began.
    pub fn precedes(&self, other: &OpView<'_>) -> bool {
        self.complete.is_some_and(|event| event.index < other.invoke.index)
    }

    /// Returns whether the file had no invocation of this operation, so that the reader added one.
    pub fn lacks_invocation(&self) -> bool {
        self.invoke.is_synthetic()
    }

    /// Returns the argument.
    #[inline]
    pub fn input(&self) -> &'a Value {
        self.invoke.value()
    }

    /// Returns the value that a change writes: the new one of a `cas`, or else the argument.
    pub fn written(&self) -> &'a Value {
        let both = self.input().as_list().filter(|_| self.verb() == "cas");
        both.and_then(<[Value]>::last).unwrap_or(self.input())
    }

    /// Returns whether a change returned [an error](Value::has_error) that its argument lacks.
    pub(crate) fn returned_error(&self) -> bool {
        let Some(result) = self.output().filter(|it| it.has_error()) else { return false };
        let own = self.input().as_map().unwrap_or_default();
        let repeats = result == self.input()
            || result.items_or_self().first().and_then(Value::as_map).is_some_and(|all| {
                let new = all.iter().filter(|field| !own.contains(field)).cloned().collect();
                own.iter().all(|field| all.iter().any(|it| it.0 == field.0))
                    && !Value::Map(new).has_error()
            });
        let is_change = !ASKS.contains(&self.verb()) && !matches!(self.verb(), "contains" | "echo");
        is_change && !repeats && success(self).is_none()
    }

    /// Returns the outcome, or `info` for a change that returned an error as its result.
    pub fn counted_outcome(&self) -> EventType {
        if self.returned_error() { EventType::Info } else { self.outcome }
    }

    /// Returns the result if it makes sense only beside the argument, like that of `contains 1`.
    pub fn short_result(&self) -> Option<&'a Value> {
        let has_argument = !self.input().is_null() && self.verb() != "read";
        // An add may return a map as its receipt. Two maps are too long for a label.
        let has_receipt = ADDS.contains(&self.verb()) && self.input().as_map().is_none();
        let is_content = |it: &Value| it.as_map().is_some() && !has_receipt;
        let is_plain = |it: &Value| !it.is_null() && it.as_items().is_none() && !is_content(it);
        let in_row = |it: &Value| {
            it.is_success()
                || is_plain(it) && (self.verb() == "write" || has_receipt && it != self.input())
        };
        let fits = |it: &Value| is_plain(it) || matches!(it.as_list(), Some([it]) if in_row(it));
        self.output().filter(|result| has_argument && fits(result) && *result != self.input())
    }

    /// Returns whether a change returned a receipt or the contents, which say less than its
    /// argument. The receipt of a feed says more: it has the position and the version.
    pub(crate) fn has_long_receipt(&self) -> bool {
        let is_status = |it: &Value| it.is_empty_collection() || it.as_map().is_some();
        let has_steps = matches!(self.input().as_list(), Some([Value::List(_), ..]));
        self.output().is_some_and(|result| match self.verb() {
            "append" if result.get("position").is_some() => false,
            "write" => is_status(result),
            verb => ADDS.contains(&verb) && (!has_steps || is_status(result)),
        }) && !self.input().is_null()
            && self.short_result().is_none()
            && success(self).is_none()
    }

    /// Returns the value that describes the operation best: its result, the steps that only its
    /// completion lists, or else its argument.
    pub fn shown(&self) -> &'a Value {
        let steps = self.complete.map(EventView::value).filter(|it| it.as_list().is_some());
        // A transaction of unknown outcome may have the results of its reads.
        let length = |it: &Value| it.as_list().map(<[Value]>::len);
        let asked = length(self.input());
        let steps =
            steps.filter(|it| asked == Some(0) || self.verb() == "txn" && asked == length(it));
        let is_read = ASKS.contains(&self.verb()) && self.input().as_list().is_none();
        let says_more = |it: &&Value| is_read || !it.is_null() && !self.has_long_receipt();
        self.output().filter(says_more).or(steps).unwrap_or(self.input())
    }

    /// Returns the [label](EventView::error_label) of the error, if it is text.
    pub fn error_label(&self) -> Option<&'a str> {
        self.complete?.error_label()?.as_str()
    }

    /// Returns the result, if the operation is known to have happened.
    #[inline]
    pub fn output(&self) -> Option<&'a Value> {
        self.complete.filter(|_| self.outcome == EventType::Ok).map(EventView::value)
    }
}

/// Returns the usual name of the operation `f`, which may depend on its argument.
#[inline]
pub(crate) fn verb<'a, 'v>(f: &'a str, input: impl Fn() -> &'v Value) -> &'a str {
    match f {
        "get" | "r" => "read",
        "put" | "w" => "write",
        // Keys that do not exist are read as `null`.
        "delete" | "del" if input().is_null() => "write",
        "init" if input().is_number() || matches!(input(), Value::Str(_) | Value::Bool(_)) => {
            "write"
        }
        "enq" | "offer" => "enqueue",
        "deq" | "take" => "dequeue",
        "lock" => "acquire",
        "unlock" => "release",
        "inc" | "increment" | "dec" | "decrement" => "add",
        other => other,
    }
}
