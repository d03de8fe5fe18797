//! Reads the reports of etcd's robustness tests: the files `operations.json` and `watch.json` of
//! all clients. [`invariants::etcd`](crate::invariants::etcd) describes the resulting operations.
//!
//! A request keeps its `ClientId` as its process. A report does not say when a watch began, so
//! each of its messages becomes an operation without a duration. Operations that touch in time
//! overlap, as in Porcupine. Unknown fields of requests are errors, because they may change what
//! the answer must be.

use super::{text_of, with_position};
use crate::history::{
    Builder, Event, EventType, Names, Nanos, ParsedHistory, Process, ReadError, ReadErrorKind,
};
use crate::invariants::etcd::{COMPACTED, FUTURE};
use crate::value::Value;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::io::Read;

/// Defines the structs of etcd's package `model`, whose fields are written in Go's style.
macro_rules! records {
    ($($(#[$rule:meta])* $name:ident { $($(#[$own:meta])* $field:ident: $kind:ty),* })*) => {$(
        #[derive(Default, Deserialize)]
        #[serde(rename_all = "PascalCase")]
        $(#[$rule])*
        struct $name { $($(#[$own])* $field: $kind),* }
    )*};
}

records! {
    Operation { client_id: u32, input: Request, call: u64, output: Response, r#return: u64 }
    #[serde(deny_unknown_fields)]
    Request {
        r#type: String, range: Option<Range>, txn: Option<Txn>, compact: Option<Compact>,
        lease_grant: Option<Lease>, lease_revoke: Option<Lease>,
        #[serde(rename = "Defragment")] _defragment: Option<serde::de::IgnoredAny>
    }
    #[serde(default, deny_unknown_fields)]
    Range { start: String, end: String, limit: i64, keys_only: bool, revision: i64 }
    #[serde(deny_unknown_fields)]
    Txn {
        conditions: Option<Vec<Condition>>,
        operations_on_success: Option<Vec<Step>>, operations_on_failure: Option<Vec<Step>>
    }
    #[serde(default, deny_unknown_fields)]
    Condition { key: String, expected_revision: i64, expected_version: i64 }
    #[serde(deny_unknown_fields)]
    Step {
        r#type: StepType, #[serde(default)] range: Range,
        #[serde(default)] put: Write, #[serde(default)] delete: Write
    }
    #[serde(default, deny_unknown_fields)]
    Write { key: String, value: Content, #[serde(rename = "LeaseID")] lease: i64 }
    #[serde(default)]
    Content { value: String, hash: u32 }
    Lease { #[serde(rename = "LeaseID")] id: i64 }
    Compact { revision: i64 }
    #[serde(default)]
    Response {
        txn: Option<Results>, range: Option<Found>, revision: i64, error: String,
        client_error: String, #[serde(rename = "member-id")] member: Option<String>
    }
    #[serde(default)]
    Results { failure: bool, results: Option<Vec<Found>> }
    #[serde(default)]
    Found { #[serde(rename = "KVs")] rows: Option<Vec<Row>>, count: i64, deleted: i64 }
    Row {
        #[serde(default)] key: String, #[serde(default)] value: Content,
        mod_revision: i64, version: i64
    }
    Watch { request: WatchRequest, responses: Option<Vec<Message>> }
    #[serde(default, deny_unknown_fields)]
    WatchRequest {
        key: String, revision: i64, with_prefix: bool,
        #[serde(rename = "WithProgressNotify")] _progress: bool,
        #[serde(rename = "WithPrevKV")] _previous: bool
    }
    #[serde(default)]
    Message { events: Option<Vec<Change>>, is_progress_notify: bool, revision: i64, time: u64 }
    Change {
        r#type: StepType, key: String, revision: i64, prev_value: Option<Row>,
        #[serde(default)] value: Content, #[serde(default)] is_create: bool
    }
}

#[derive(Clone, Copy, Default, PartialEq, Deserialize)]
enum StepType {
    #[default]
    #[serde(rename = "range-operation")]
    Range,
    #[serde(rename = "put-operation")]
    Put,
    #[serde(rename = "delete-operation")]
    Delete,
}

/// etcd records a hash in place of a value with at least this many bytes.
const HASHED_MIN: usize = 20;

/// An operation of the history.
struct Call {
    /// The position of its file, and its line there.
    place: (usize, u64),
    process: u64,
    times: [u64; 2],
    f: &'static str,
    input: Value,
    outcome: EventType,
    /// The result, or else the error.
    output: Value,
    member: Option<String>,
}

/// Reads the files of a report, each with the number of its client and its path. The end of the
/// path shows whether it has requests or watches.
pub fn read<R: Read>(
    files: impl IntoIterator<Item = (u32, String, R)>,
) -> Result<ParsedHistory, ReadError> {
    let (mut calls, mut origins, mut watches) = (Vec::new(), Vec::new(), 0);
    for (file, (client, origin, mut input)) in files.into_iter().enumerate() {
        let mut bytes = Vec::new();
        input.read_to_end(&mut bytes).map_err(|error| ReadErrorKind::Io(error).at(&origin, 1))?;
        let text: &str = &text_of(&bytes, &origin)?;
        if origin.ends_with("watch.json") {
            each_record(text, &origin, |watch: Watch, line| {
                watches += 1;
                calls.extend(watch.calls(watches, client, (file, line)));
                Ok(())
            })?;
        } else {
            each_record(text, &origin, |operation: Operation, line| {
                operation.call((file, line)).map(|call| calls.push(call))
            })?;
        }
        origins.push(origin);
    }
    let last = calls.iter().filter(|call| call.f != "watch").map(|call| call.process).max();
    let offset = 10u64.pow(last.unwrap_or(0).max(100).ilog10() + 1);
    let mut order = Vec::with_capacity(2 * calls.len());
    for (at, call) in calls.iter_mut().enumerate() {
        let is_watch = call.f == "watch";
        call.process += if is_watch { offset } else { 0 };
        order.extend([(call.times[0], false, at, false), (call.times[1], !is_watch, at, true)]);
    }
    order.sort_unstable();
    let (mut names, mut builder) = (Names::default(), Builder::default());
    for (time, _, at, is_end) in order {
        let call = &mut calls[at];
        let (kind, value, error) = match call.outcome {
            _ if !is_end => (EventType::Invoke, std::mem::take(&mut call.input), None),
            EventType::Ok => (EventType::Ok, std::mem::take(&mut call.output), None),
            outcome => (outcome, Value::Null, Some(std::mem::take(&mut call.output))),
        };
        let event = Event::new(Process::Client(call.process), kind, names.get(call.f), value);
        let node = call.member.as_deref().map(|member| names.get(member));
        let event = Event { index: builder.next_index(), time: Nanos(time), error, node, ..event };
        let (file, line) = call.place;
        builder.push(event).map_err(|it| ReadErrorKind::History(it).at(&origins[file], line))?;
    }
    let note = format!("the watches of the folder client-N appear as client {offset} + N");
    let notes = Vec::from_iter((watches > 0).then_some(note));
    Ok(ParsedHistory { history: builder.finish(), notes })
}

/// Passes each JSON object of a text to `add`, with the line on which it begins.
fn each_record<T: DeserializeOwned>(
    text: &str,
    origin: &str,
    mut add: impl FnMut(T, u64) -> Result<(), ReadErrorKind>,
) -> Result<(), ReadError> {
    let mut records = serde_json::Deserializer::from_str(text).into_iter();
    let (mut counted, mut line) = (0, 1);
    loop {
        let begin = text.len() - text[records.byte_offset()..].trim_start().len();
        line += memchr::memchr_iter(b'\n', &text.as_bytes()[counted..begin]).count() as u64;
        counted = begin;
        match records.next() {
            None => return Ok(()),
            Some(Ok(record)) => add(record, line).map_err(|kind| kind.at(origin, line))?,
            Some(Err(error)) => {
                let lines = text.split_inclusive('\n').take(error.line().saturating_sub(1));
                let start: usize = lines.map(str::len).sum();
                let at = (start + error.column().saturating_sub(1)).min(text.len());
                // The field is the last name on this line before the error.
                let before = String::from_utf8_lossy(&text.as_bytes()[start..at]);
                let name = before.rsplit_once("\":").and_then(|(name, _)| name.rsplit_once('"'));
                let problem = error.to_string();
                let problem = problem.rsplit_once(" at line ").map_or("", |(problem, _)| problem);
                let (field, problem) = (name.map(|(_, name)| name.into()), problem.into());
                let kind = ReadErrorKind::Syntax { column: 0, field, problem };
                return Err(with_position(text, at, kind, origin));
            }
        }
    }
}

/// Returns a map with the first of these fields, and those others that are not zero or empty.
fn map<const N: usize>(fields: [(&str, Value); N]) -> Value {
    let zeros = [Value::Int(0), Value::Bool(false), Value::str(""), Value::list([])];
    let kept =
        fields.into_iter().enumerate().filter(|(at, (_, it))| *at == 0 || !zeros.contains(it));
    Value::object(kept.map(|(_, field)| field))
}

fn list<T>(items: Option<&Vec<T>>, value: impl Fn(&T) -> Value) -> Value {
    Value::List(items.into_iter().flatten().map(value).collect())
}

impl Operation {
    fn call(self, place: (usize, u64)) -> Result<Call, ReadErrorKind> {
        let Operation { client_id, input: request, call, output: response, r#return: end } = self;
        let wrong = |field: &str, expected, found| ReadErrorKind::WrongType {
            field: field.into(),
            expected,
            found,
        };
        if end < call {
            return Err(wrong("Return", "a time after `Call`", end.to_string()));
        }
        let (f, input) = match (request.r#type.as_str(), &request) {
            ("range", Request { range: Some(range), .. }) => ("range", range.value()),
            ("txn", Request { txn: Some(txn), .. }) => txn.operation(),
            ("leaseGrant", Request { lease_grant: Some(it), .. }) => ("grant", it.id.into()),
            ("leaseRevoke", Request { lease_revoke: Some(it), .. }) => ("revoke", it.id.into()),
            ("compact", Request { compact: Some(it), .. }) => ("compact", it.revision.into()),
            ("defragment", _) => ("defragment", Value::Null),
            (other, _) => {
                let expected = "a known type of request, with the field of that name";
                return Err(wrong("Type", expected, format!("{other:?}")));
            }
        };
        let (outcome, output) = match (response.error.as_str(), response.client_error.as_str()) {
            ("", "") if matches!(f, "compact" | "defragment") => (EventType::Ok, Value::Null),
            ("", "") => (EventType::Ok, response.value(request.txn.as_ref())),
            ("", refusal) if refusal.contains("compacted") => (EventType::Fail, COMPACTED.into()),
            ("", refusal) if refusal.contains("future") => (EventType::Fail, FUTURE.into()),
            ("", other) => return Err(wrong("ClientError", "a known error", format!("{other:?}"))),
            (error, _) if request.is_read() => (EventType::Fail, error.into()),
            (error, _) => (EventType::Info, error.into()),
        };
        let (process, member) = (client_id.into(), response.member);
        Ok(Call { place, process, times: [call, end], f, input, outcome, output, member })
    }
}

impl Request {
    fn is_read(&self) -> bool {
        let branches = self.txn.iter().flat_map(|txn| [txn.branch(false), txn.branch(true)]);
        matches!(self.r#type.as_str(), "range" | "txn")
            && branches.flatten().all(|step| step.r#type == StepType::Range)
    }
}

impl Range {
    fn value(&self) -> Value {
        map([
            ("get", (&self.start).into()),
            ("end", (&self.end).into()),
            ("limit", self.limit.into()),
            ("keys-only", self.keys_only.into()),
            ("at", self.revision.into()),
        ])
    }
}

impl Txn {
    fn branch(&self, is_else: bool) -> &[Step] {
        let steps = if is_else { &self.operations_on_failure } else { &self.operations_on_success };
        steps.as_deref().unwrap_or_default()
    }

    /// Returns the name and the argument. etcd records single puts and deletes as transactions.
    fn operation(&self) -> (&'static str, Value) {
        let conditions = list(self.conditions.as_ref(), |it| match it.expected_version {
            1.. => Value::list([(&it.key).into(), "version".into(), it.expected_version.into()]),
            _ => Value::list([(&it.key).into(), "revision".into(), it.expected_revision.into()]),
        });
        let steps = |is_else| Value::List(self.branch(is_else).iter().map(Step::value).collect());
        match (conditions.as_list(), self.branch(false)) {
            (Some([]), [step @ Step { r#type: StepType::Put, .. }]) => ("put", step.value()),
            (Some([]), [step @ Step { r#type: StepType::Delete, .. }]) => ("delete", step.value()),
            _ => ("txn", map([("then", steps(false)), ("if", conditions), ("else", steps(true))])),
        }
    }
}

impl Step {
    fn value(&self) -> Value {
        let Write { key, value, lease } = &self.put;
        match self.r#type {
            StepType::Range => self.range.value(),
            StepType::Put => {
                map([("put", key.into()), ("value", value.value()), ("lease", (*lease).into())])
            }
            StepType::Delete => map([("delete", (&self.delete.key).into())]),
        }
    }
}

impl Content {
    /// Returns the text, or its hash (FNV-1a), which etcd does not compute in transactions.
    fn value(&self) -> Value {
        let mix = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
        match self.hash {
            0 if self.value.len() < HASHED_MIN => (&self.value).into(),
            0 => self.value.bytes().fold(0x811c_9dc5, mix).into(),
            hash => hash.into(),
        }
    }
}

impl Response {
    fn value(&self, request: Option<&Txn>) -> Value {
        let is_else = self.txn.as_ref().is_some_and(|txn| txn.failure);
        let steps = request.map_or(&[][..], |txn| txn.branch(is_else));
        let of_txn = self.txn.iter().flat_map(|txn| txn.results.iter().flatten());
        let results = self.range.iter().chain(of_txn).enumerate().map(|(at, found)| {
            let row = |it: &Row| {
                let (revision, version) = (it.mod_revision.into(), it.version.into());
                Value::list([(&it.key).into(), it.value.value(), revision, version])
            };
            match steps.get(at).map(|step| step.r#type) {
                Some(StepType::Put) => Value::Null,
                Some(StepType::Delete) => found.deleted.into(),
                _ => Value::list([found.count.into(), list(found.rows.as_ref(), row)]),
            }
        });
        let results = Value::List(results.collect());
        map([("revision", self.revision.into()), ("else", is_else.into()), ("results", results)])
    }
}

impl Watch {
    /// Returns the messages with changes or with progress. The others are errors.
    fn calls(self, id: i64, client: u32, place: (usize, u64)) -> impl Iterator<Item = Call> {
        let WatchRequest { key, revision, with_prefix, .. } = self.request;
        let filter = if with_prefix { "prefix" } else { "key" };
        let input = Value::list([id.into(), filter.into(), key.into(), revision.into()]);
        let messages = self.responses.into_iter().flatten();
        let mut time = 0;
        messages
            .filter(|it| it.is_progress_notify || it.events.iter().flatten().next().is_some())
            .map(move |message| {
                time = message.time.max(time);
                let changes = list(message.events.as_ref(), Change::value);
                let output = Value::list([message.revision.into(), changes]);
                let (process, times, input) = (client.into(), [time; 2], input.clone());
                let outcome = EventType::Ok;
                Call { place, process, times, f: "watch", input, outcome, output, member: None }
            })
    }
}

impl Change {
    fn value(&self) -> Value {
        let value = (self.r#type != StepType::Delete).then(|| self.value.value());
        let previous = self
            .prev_value
            .as_ref()
            .map(|it| Value::list([it.value.value(), it.mod_revision.into(), it.version.into()]));
        let (key, revision) = ((&self.key).into(), self.revision.into());
        Value::list([key, value.into(), revision, self.is_create.into(), previous.into()])
    }
}
