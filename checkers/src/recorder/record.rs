//! Turns the calls of clients into events: assigns process numbers, and converts results.

use crate::history::{ADDS, ASKS, Event, EventType, Names, OpIndex, Process, verb};
use crate::value::Value;
use std::collections::BTreeMap;

/// The recorded events, and the state of the clients.
#[derive(Debug, Default)]
pub(super) struct Record {
    pub(super) events: Vec<Event>,
    names: Names,
    /// For each client, its processes without a pending operation; usually one.
    idle: Vec<Vec<u64>>,
    /// The number of processes so far.
    processes: u64,
    /// The reads and writes of pending transactions so far, by the position of their invocation.
    pub(super) accesses: BTreeMap<usize, Vec<Value>>,
}

impl Record {
    pub(super) fn client(&mut self) -> usize {
        self.idle.push(Vec::new());
        self.idle.len() - 1
    }

    fn push(&mut self, event: Event) -> usize {
        let at = self.events.len();
        self.events.push(Event { index: OpIndex(at as u32), ..event });
        at
    }

    pub(super) fn invoke(
        &mut self,
        client: usize,
        f: &str,
        key: Option<Value>,
        value: Value,
    ) -> usize {
        let process = self.idle[client].pop().unwrap_or_else(|| {
            self.processes += 1;
            self.processes - 1
        });
        let (process, f) = (Process::Client(process), self.names.get(f));
        // Only the order matters, so all times are 0.
        self.push(Event { key, ..Event::new(process, EventType::Invoke, f, value) })
    }

    pub(super) fn complete(
        &mut self,
        client: usize,
        invoke: usize,
        kind: EventType,
        answer: Value,
    ) {
        let mut event = self.events[invoke].clone();
        if let (Process::Client(process), EventType::Ok | EventType::Fail) = (event.process, kind) {
            self.idle[client].push(process); // After `info` a process is retired.
        }
        event.kind = kind;
        if let Some(accesses) = self.accesses.remove(&invoke) {
            self.events[invoke].value = request_of(&accesses);
            event.value = accesses.into();
        } else if kind == EventType::Ok {
            apply_answer(&mut event, answer);
        }
        self.push(event);
    }
}

/// Turns an invocation into its completion, according to the value that the method returned.
fn apply_answer(event: &mut Event, answer: Value) {
    let usual = verb(&event.f, || &event.value);
    // A repeated argument would count as a sum or a fencing token, or hide a refusal.
    let keeps_null = matches!(usual, "acquire" | "cas" | "write") || ADDS.contains(&usual);
    match (&*event.f, answer) {
        ("cas", Value::Bool(false)) => {
            event.kind = EventType::Fail;
            event.error = Some(Value::list([Value::str("precondition-failed")]));
        }
        (_, answer) if ASKS.contains(&usual) => event.value = answer,
        (_, Value::Null) if keeps_null => event.value = Value::Null,
        // Without a result, the completion repeats the argument, as usual in histories.
        ("cas", Value::Bool(true)) | (_, Value::Null) => {}
        ("add" | "insert" | "remove" | "delete" | "contains", result @ Value::Bool(_))
            if usual != "write" =>
        {
            event.value = Value::list([std::mem::take(&mut event.value), result]);
        }
        (_, answer) => event.value = answer,
    }
}

/// Returns the request of a transaction: all its accesses, without the results of reads.
pub(super) fn request_of(accesses: &[Value]) -> Value {
    Value::List(accesses.iter().map(crate::format::request).collect())
}
