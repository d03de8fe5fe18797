//! Converts histories that other tools wrote, as maps with Jepsen's fields, into well-formed
//! histories.
//!
//! Jepsen's files are less strict than ours, so they are changed as follows. Each kind of change
//! is reported in a note.
//!
//! * Events are renumbered if their indices are not consecutive from 0. The field
//!   `original-index` keeps the old index.
//! * If some times are negative and no indices show the order, all count from the earliest.
//! * An event whose time is missing, negative or earlier than that of the previous event gets the
//!   time of the previous event. The field `original-time` keeps the old time. The order of the
//!   file counts, as it does for Jepsen, unless it was concatenated from parts (see `order`).
//! * An error `[:precondition-failed detail]` loses its detail, which would count as the value that
//!   a `cas` found. The field `original-error` keeps it. Our own files have a string as the label.
//! * The tuples `[key value]` of `jepsen.independent` are split into key and value (see
//!   `tuples`).
//! * In transactions, `:r`, `:w` and `:append` become strings, as in our own files. They become
//!   keywords again when EDN is written.
//! * An event without `f` is a `txn` if its value is a transaction. An invocation without a
//!   process gets a new one, and a completion gets that of the only operation that it can
//!   complete.
//! * All events of the nemesis get the type `info`. Some tests invoke its operations.
//! * An invocation whose completion was in a gap of the indices gets a process of its own.
//! * On request, an operation with only a completion gets an invocation (see `synthesis`).

mod order;
mod synthesis;
mod tuples;

pub(crate) use synthesis::request;
pub(super) use tuples::{TUPLES, seems_to_have_tuples};

use super::{Options, ParseResult, syntax};
use crate::history::fields::{self, F, PROCESS, TYPE};
use crate::history::{
    Builder, Event, EventType, Names, Nanos, ORIGINAL_INDEX, ORIGINAL_PROCESS, ORIGINAL_TIME,
    ParsedHistory, Process, ReadErrorKind, set_field,
};
use crate::value::{Name, Value};
use std::collections::BTreeMap;

/// An event that is not yet part of a history. Missing fields may be filled in.
#[derive(Clone, Debug)]
pub(super) struct Draft {
    /// The position of the event in the text.
    pub(super) at: usize,
    pub(super) index: Option<u32>,
    pub(super) time: Option<Nanos>,
    pub(super) process: Option<Process>,
    pub(super) kind: EventType,
    pub(super) f: Name,
    pub(super) key: Option<Value>,
    pub(super) value: Value,
    pub(super) error: Option<Value>,
    pub(super) node: Option<Name>,
    pub(super) extra: Vec<(Name, Value)>,
}

impl Draft {
    /// Returns a draft without optional fields.
    pub(super) fn new(at: usize, kind: EventType, f: Name) -> Draft {
        let (index, time, process, key, value, error, node, extra) = Default::default();
        Draft { at, index, time, process, kind, f, key, value, error, node, extra }
    }

    fn is_synthetic(&self) -> bool {
        self.extra.iter().any(|it| it.0.as_str() == "synthetic" && it.1 == Value::Bool(true))
    }

    /// Keeps the original value of a field, unless an earlier conversion has done so.
    fn keep(&mut self, field: &str, original: Value) {
        if self.extra.iter().all(|(name, _)| name.as_str() != field) {
            self.extra.push((field.into(), original));
        }
    }
}

/// The notes about a file, each with the number of events that it concerns, or `None` if it is a
/// complete sentence.
#[derive(Debug, Default)]
pub(super) struct Notes(BTreeMap<&'static str, Option<u64>>);

impl Notes {
    /// Adds a complete sentence.
    pub(super) fn add(&mut self, sentence: &'static str) {
        self.0.insert(sentence, None);
    }

    /// Counts an event; `what` continues the sentence that begins with the number of events.
    pub(super) fn count(&mut self, what: &'static str) {
        *self.0.entry(what).or_default().get_or_insert(0) += 1;
    }

    pub(super) fn sentences(self) -> Vec<String> {
        let sentence = |(what, count): (&str, Option<u64>)| match count {
            None => what.to_owned(),
            Some(1) => format!("1 event {what}"),
            Some(count) => format!("{count} events {what}"),
        };
        self.0.into_iter().map(sentence).collect()
    }
}

/// Converts the map `value`, which begins at the position `at` of the text, into a draft.
pub(super) fn draft(
    at: usize,
    value: Value,
    names: &mut Names,
    notes: &mut Notes,
) -> Result<Draft, ReadErrorKind> {
    let pairs = match value {
        Value::Map(pairs) => pairs,
        Value::Tagged(tagged) if tagged.1.as_map().is_some() => {
            return draft(at, tagged.1, names, notes);
        }
        other => return Err(syntax(format!("expected a map, found {}", other.kind()))),
    };
    let (mut kind, mut f, mut node, mut has_value) = (None, None, Value::Null, false);
    let mut draft = Draft::new(at, EventType::Invoke, names.get("txn"));
    for (field, value) in pairs {
        let Some(field) = field.as_str() else {
            return Err(syntax(format!("expected a field's name, found {field}")));
        };
        match field {
            "index" if !value.is_null() => draft.index = Some(fields::index(&value)?),
            "time" if value.as_int().is_some_and(|time| time < -1) => {
                draft.extra.push((names.get(ORIGINAL_TIME), value));
            }
            // Jepsen writes -1 if the time is unknown.
            "time" if matches!(value, Value::Null | Value::Int(-1)) => {}
            "time" => draft.time = Some(fields::time(&value)?),
            "process" if !value.is_null() => draft.process = Some(fields::process(&value)?),
            "type" => kind = Some(fields::kind(&value)?),
            "f" if !value.is_null() => f = Some(value),
            "index" | "process" | "f" => {}
            "key" => draft.key = Some(value),
            "value" => (draft.value, has_value) = (value, true),
            "error" => draft.error = Some(value).filter(|error| !error.is_null()),
            "node" => node = value,
            other => draft.extra.push((names.get(other), value)),
        }
    }
    // A fault may affect several nodes.
    if draft.process == Some(Process::Nemesis) && node.as_items().is_some() {
        draft.extra.push((names.get("original-node"), node));
    } else {
        draft.node = fields::node(&node, names)?;
    }
    draft.kind = kind.ok_or(ReadErrorKind::Missing { field: "type", expected: TYPE })?;
    if !has_value && draft.process != Some(Process::Nemesis) {
        fields::without_value(draft.kind, &draft.extra)?;
    }
    match f {
        Some(f) => draft.f = operation_name(&f, draft.process, names)?,
        None if micro_ops(&draft.value).is_some() => {
            notes.count("had no `f`, so `txn` was assumed");
        }
        None => return Err(ReadErrorKind::Missing { field: "f", expected: F }),
    }
    Ok(draft)
}

const NO_TIME: &str = "had no time and got that of the previous event";

/// Parses `f`. A composed nemesis may have any value there, such as `["parts" :start]`.
pub(super) fn operation_name(
    f: &Value,
    process: Option<Process>,
    names: &mut Names,
) -> Result<Name, ReadErrorKind> {
    match f.as_str() {
        Some(text) => Ok(names.get(text)),
        None if process == Some(Process::Nemesis) => Ok(names.get(&f.to_string())),
        None => Err(fields::wrong("f", F, f)),
    }
}

/// Builds a history from `drafts`, with the changes that this module describes. An error has its
/// position in the text.
pub(super) fn assemble(
    mut drafts: Vec<Draft>,
    options: Options,
    mut notes: Notes,
) -> ParseResult<ParsedHistory> {
    let mark = order::merge_marks(&mut drafts);
    unpair_nemesis(&mut drafts, &mut notes);
    name_processes(&mut drafts, &mut notes)?;
    order::shift_times(&mut drafts, &mut notes);
    order::expect_one_test(&drafts)?;
    tuples::split(&mut drafts, options.has_gaps, &mut notes);
    let lacks_indices =
        drafts.is_sorted_by(|a, b| a.index.is_none() && a.time.is_some() && a.time <= b.time);
    let mut declared = order::put_in_order(&mut drafts, &mut notes);
    declared.extend(mark.filter(|mark| !declared.contains(mark)));
    detach_unfinished(&mut drafts, options.has_gaps, &mut notes);
    if options.synthesise {
        drafts = synthesis::complete(drafts, &mut notes);
    }
    if let Some(first) = drafts.first_mut() {
        declared.retain(|(name, _)| first.extra.iter().all(|(other, _)| other != name));
        first.extra.extend(declared);
    }
    let mut builder = Builder::default();
    let mut last = Nanos::default();
    let has_items = drafts.iter().any(|it| has_step_as_item(&it.value));
    let may_need_sorting = order::may_need_sorting(&drafts);
    // Added invocations may give a late beginning its old index again.
    let late = drafts.iter().find_map(|draft| draft.index).filter(|index| *index > 1);
    for mut draft in drafts {
        let index = builder.next_index();
        let is_new = draft.index != Some(index.0);
        let is_kept = (is_new || draft.index == late) && keep_index(&mut draft);
        if is_kept && is_new {
            notes.count("got a new index; the old one is in the field `original-index`");
        }
        match draft.time {
            None if draft.is_synthetic() => {}
            None => {
                notes.count(NO_TIME);
                if may_need_sorting {
                    draft.keep(ORIGINAL_TIME, Value::Null);
                }
            }
            Some(time) if time < last => {
                notes.count("had an earlier time than the previous event and got its time");
                draft.keep(ORIGINAL_TIME, time.0.into());
            }
            Some(time) => last = time,
        }
        drop_message(&mut draft);
        let event = Event {
            index,
            time: last,
            process: draft.process.unwrap_or(Process::Nemesis),
            kind: draft.kind,
            f: draft.f,
            key: draft.key,
            value: if has_items { draft.value } else { plain_txn(draft.value) },
            error: draft.error,
            node: draft.node,
            extra: (!draft.extra.is_empty()).then(|| draft.extra.into()),
        };
        builder.push(event).map_err(|error| (draft.at, ReadErrorKind::History(error)))?;
    }
    let mut history = builder.finish();
    history.lacks_indices = lacks_indices;
    Ok(ParsedHistory { history, notes: notes.sentences() })
}

/// Finds an item such as `[:insert 1]`, which must remain equal to its copy in a list of items.
fn has_step_as_item(value: &Value) -> bool {
    let is_step = |it: &Value| matches!(micro_op_name(it), Some(Value::Keyword(_)));
    let has_steps = |it: &Value| it.as_list().and_then(<[_]>::first).is_some_and(is_step);
    is_step(value) || value.as_items().unwrap_or_default().iter().any(has_steps)
}

/// Gives all events of the nemesis the type `info`. Only an error then shows a failure.
fn unpair_nemesis(drafts: &mut [Draft], notes: &mut Notes) {
    for draft in drafts.iter_mut().filter(|draft| draft.process == Some(Process::Nemesis)) {
        if draft.kind == EventType::Fail {
            draft.error.get_or_insert_with(|| Value::str("failed"));
        }
        if std::mem::replace(&mut draft.kind, EventType::Info) != EventType::Info {
            notes.count("of the nemesis got the type `info`");
        }
    }
}

/// Keeps the old index of an event, and returns whether it did. Of two the greater one stays,
/// because those of the parts of a merged file would hide that events are missing.
fn keep_index(draft: &mut Draft) -> bool {
    let old = draft.index.map(i64::from);
    let older = draft.extra.iter().find(|(name, _)| name.as_str() == ORIGINAL_INDEX);
    let is_kept = older.and_then(|(_, older)| older.as_int()) < old;
    if is_kept {
        set_field(&mut draft.extra, ORIGINAL_INDEX, old.map(Value::from));
    }
    is_kept
}

/// Removes the message from a refusal in Jepsen's style, whose label is a keyword.
fn drop_message(draft: &mut Draft) {
    let Some(error) = &draft.error else { return };
    if let Some([label @ Value::Keyword(name), _, ..]) = error.as_list()
        && name.as_str() == "precondition-failed"
    {
        let (short, original) = (Value::list([label.clone()]), error.clone());
        draft.error = Some(short);
        draft.keep("original-error", original);
    }
}

/// Returns the numbers after those of all clients.
fn unused_processes(drafts: &[Draft]) -> impl Iterator<Item = u64> + use<> {
    let known = drafts.iter().filter_map(|draft| match draft.process {
        Some(Process::Client(number)) => Some(number),
        _ => None,
    });
    let last = known.max();
    (last.unwrap_or(0)..=u64::MAX).skip(usize::from(last.is_some()))
}

/// Gives a process of its own to each invocation whose client goes on after a gap in the indices,
/// as `grep -v fail` leaves it. Its completion was in the gap, so its outcome is unknown.
fn detach_unfinished(drafts: &mut [Draft], has_gaps: bool, notes: &mut Notes) {
    let mut fresh = unused_processes(drafts);
    let mut open: BTreeMap<u64, usize> = BTreeMap::new();
    for at in 0..drafts.len() {
        let Some(Process::Client(client)) = drafts[at].process else { continue };
        let begins = drafts[at].kind == EventType::Invoke;
        let begin = if begins { open.insert(client, at) } else { open.remove(&client) };
        let key = drafts[at].key.as_ref().filter(|key| !key.is_null());
        let is_other = |it: &Draft| it.f != drafts[at].f || key.is_some() && key != it.key.as_ref();
        if let Some(begin) = begin
            && (begins || is_other(&drafts[begin]))
            && drafts[begin].index.zip(drafts[at].index).map_or(has_gaps, |(from, to)| {
                let present = drafts[begin..at].iter().filter(|it| it.index.is_some()).count();
                to.saturating_sub(from) as usize > present
            })
            && let Some(number) = fresh.next()
        {
            notes.count("had no completion and got a new process");
            drafts[begin].keep(ORIGINAL_PROCESS, Value::integer(client.into()));
            drafts[begin].process = Some(Process::Client(number));
        }
    }
}

/// How the names of fields begin that people use instead of `process`.
const CLIENTS: [&str; 6] = ["client", "thread", "worker", "session", "proc", "pid"];

/// Assigns a process to each event that has none.
fn name_processes(drafts: &mut [Draft], notes: &mut Notes) -> ParseResult<()> {
    let mut fresh = unused_processes(drafts);
    let mut open: Vec<(u64, Name, Value)> = Vec::new();
    let has_invocations =
        drafts.iter().any(|it| it.process.is_none() && it.kind == EventType::Invoke);
    // If other events have one, or another field names the client, new processes would hide the
    // order of a client. For example, Go's `omitempty` drops the number 0.
    let is_partial = drafts.iter().any(|it| matches!(it.process, Some(Process::Client(_))));
    let names_client = |(name, _): &(Name, Value)| {
        CLIENTS.iter().any(|it| name.as_str().to_lowercase().starts_with(it))
    };
    let mut bare = drafts.iter().filter(|it| it.process.is_none());
    if let Some(draft) = bare.find(|it| is_partial || it.extra.iter().any(names_client)) {
        return Err((draft.at, ReadErrorKind::Missing { field: "process", expected: PROCESS }));
    }
    for draft in drafts.iter_mut().filter(|draft| draft.process.is_none()) {
        notes.count("had no process and got one");
        let fits =
            |(_, f, input): &(u64, Name, Value)| *f == draft.f && can_complete(input, &draft.value);
        let found = match draft.kind {
            EventType::Invoke => None,
            _ => open.iter().position(fits),
        };
        let number = match found {
            Some(found) if open[found + 1..].iter().any(fits) => None,
            Some(found) => Some(open.swap_remove(found).0),
            // It may belong to any invocation, and show that others were paired wrongly.
            None if draft.kind != EventType::Invoke && has_invocations => None,
            None => fresh.next(),
        };
        let missing = ReadErrorKind::Missing { field: "process", expected: PROCESS };
        let number = number.ok_or((draft.at, missing))?;
        draft.process = Some(Process::Client(number));
        if draft.kind == EventType::Invoke {
            open.push((number, draft.f.clone(), draft.value.clone()));
        }
    }
    Ok(())
}

/// Returns whether a completion with `output` can belong to an invocation with `input`.
fn can_complete(input: &Value, output: &Value) -> bool {
    match (micro_ops(input), micro_ops(output)) {
        (Some(invoked), Some(completed)) => {
            let same = |(a, b): (&[Value], &[Value])| {
                let is_open = a[0].as_str() == Some("r") || a.get(2).is_none_or(Value::is_null);
                a[..2] == b[..2] && (is_open || a.get(2) == b.get(2))
            };
            invoked.len() == completed.len() && invoked.zip(completed).all(same)
        }
        (None, Some(_)) if input.as_list() == Some(&[]) => true,
        _ => input.is_null() || output.is_null() || input == output,
    }
}

/// The possible names of a micro-operation.
const MICRO_OPS: [&str; 6] = ["r", "w", "append", "rp", "insert", "delete"];

/// Returns the micro-operations `[f k v]` of a value if it is a transaction.
fn micro_ops(value: &Value) -> Option<impl ExactSizeIterator<Item = &[Value]>> {
    let items = value.as_list().filter(|items| !items.is_empty())?;
    let is_txn = items.iter().all(|item| micro_op_name(item).is_some());
    is_txn.then(|| items.iter().map(|item| item.as_list().unwrap_or_default()))
}

fn micro_op_name(value: &Value) -> Option<&Value> {
    let name = value.as_list().filter(|parts| (2..=3).contains(&parts.len()))?.first()?;
    MICRO_OPS.contains(&name.as_str()?).then_some(name)
}

/// Converts the names of micro-operations from keywords, as in EDN, to strings.
fn plain_txn(value: Value) -> Value {
    rename_micro_ops(value, |name| match name {
        Value::Keyword(name) => Value::str(name.as_str()),
        other => other,
    })
}

/// Converts the names of micro-operations from strings to keywords, for writing EDN.
pub(super) fn keyword_txn(value: Value) -> Value {
    rename_micro_ops(value, |name| match name {
        Value::Str(name) => Value::Keyword(name.as_str().into()),
        other => other,
    })
}

fn rename_micro_ops(value: Value, rename: impl Fn(Value) -> Value) -> Value {
    if micro_ops(&value).is_none() {
        return value;
    }
    let Value::List(mut items) = value else { return value };
    for item in items.iter_mut() {
        if let Value::List(parts) = item
            && let Some(name) = parts.first_mut()
        {
            *name = rename(std::mem::take(name));
        }
    }
    Value::List(items)
}
