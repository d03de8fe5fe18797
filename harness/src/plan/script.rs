//! Recorded operations that replace those of a workload's generator, used to shrink failing runs
//! and to compare targets. The final phase is always that of the workload.
//!
//! Each operation has a time and a thread. If the thread is busy at that time, the operation
//! starts as soon as the thread is free. So a recorded script repeats its run, and a script from
//! which operations were removed stays as close to the run as possible.

use crate::plan::nemesis::names;
use quorate_checkers::final_phase;
use quorate_checkers::history::{EventType, EventView, History, Nanos, Process};
use quorate_checkers::value::Value;
use quorate_targets::node::NodeId;
use quorate_workloads::generator::{Context, Generator, Invocation, Next, after};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::time::Duration;

/// The operations of a run's main phase.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Script {
    /// The operations, ordered by time.
    pub operations: Vec<TimedOperation>,
}

/// An operation with its time, its thread and its node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TimedOperation {
    /// Nanoseconds since the main phase began.
    pub at_ns: u64,
    /// The client thread.
    pub thread: usize,
    /// The operation's name.
    pub f: String,
    /// The key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<serde_json::Value>,
    /// The argument.
    #[serde(default, skip_serializing_if = "serde_json::Value::is_null")]
    pub value: serde_json::Value,
    /// The node that it is sent to, as a list of at most one.
    #[serde(with = "names::list")]
    pub at: Vec<NodeId>,
}

impl TimedOperation {
    fn invocation(&self) -> Invocation {
        Invocation {
            f: self.f.as_str().into(),
            key: self.key.clone().map(Value::from),
            value: Value::from(self.value.clone()),
            node: self.at.first().copied(),
        }
    }
}

impl Script {
    /// Records the operations of a run.
    pub fn record(history: &History, concurrency: usize) -> Script {
        let begin = final_phase::main_begin(history);
        let end = final_phase::begin(history).map(|event| event.index);
        let is_main = |event: &EventView<'_>| end.is_none_or(|end| event.index < end);
        let operation = |event: EventView<'_>| {
            let Process::Client(process) = event.process() else { return None };
            Some(TimedOperation {
                at_ns: event.time().0.saturating_sub(begin.0),
                thread: (process % concurrency.max(1) as u64) as usize,
                f: event.f().to_string(),
                key: event.key().map(serde_json::Value::from),
                value: serde_json::Value::from(event.value()),
                at: event.node().and_then(names::node).into_iter().collect(),
            })
        };
        let invoked = history.events().iter().filter(|event| event.kind() == EventType::Invoke);
        Script { operations: invoked.take_while(is_main).filter_map(operation).collect() }
    }

    /// Returns a generator that lasts for `length` even if there are no operations left.
    pub fn generator(&self, length: Duration) -> impl Generator + use<> {
        ScriptGenerator { rest: self.operations.clone().into(), length, begin: None }
    }
}

/// A generator of the remaining operations, ordered by time.
struct ScriptGenerator {
    rest: VecDeque<TimedOperation>,
    length: Duration,
    begin: Option<Nanos>,
}

impl Generator for ScriptGenerator {
    fn next(&mut self, context: &Context<'_>, allowed: &[usize]) -> Next {
        let begin = *self.begin.get_or_insert(context.time);
        let passed = context.time.0 - begin.0;
        let end = after(begin, self.length).0 - begin.0;
        if passed >= end {
            return Next::Done;
        }
        // The first operation that can start now, or else the first one that is not due yet.
        // Operations whose threads are busy are skipped.
        let is_allowed = |thread: usize| allowed.binary_search(&thread).is_ok();
        let place = self.rest.iter().position(|it| it.at_ns > passed || is_allowed(it.thread));
        let due = place.map_or(end, |place| self.rest[place].at_ns);
        match place.filter(|_| due <= passed).and_then(|place| self.rest.remove(place)) {
            Some(next) => Next::Op { thread: next.thread, invocation: next.invocation() },
            None => Next::Pending(Some(Nanos(begin.0 + due.min(end)))),
        }
    }
}
