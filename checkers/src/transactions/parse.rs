//! Converts a history into a table of transactions.
//!
//! | operation | micro-operation | meaning |
//! |---|---|---|
//! | `txn` | `["r",k,v]` | reads a register, list or row; `null` if there is none |
//! | | `["w",k,v]` | writes a register, or updates or creates a row |
//! | | `["append",k,v]` | appends to a list |
//! | | `["insert",k,v]` | creates a row where there is none |
//! | | `["delete",k]` | deletes a row |
//! | | `["rp",PREDICATE,{k:v,...}]` | reads all rows that match |
//! | `init` | (a map of keys to values) | these rows exist before everything else |
//!
//! The micro-operations of a transaction are taken from its completion if that is `ok` and not
//! `null`. If the transaction failed or its outcome is unknown, they are taken from its completion
//! only if that is a list of as many micro-operations. Otherwise they are taken from its
//! invocation. Operations that are not transactions are skipped; checkers must allow for them.
//!
//! Most of the work is fetching values that are scattered in memory. Several threads therefore
//! build tables for parts of the history, which are then concatenated in order.

use super::options::Workload;
use super::predicate::Predicate;
use super::table::{Action, KeyId, ListId, Outcome, Table, ValueId};
use crate::final_phase::key_text;
use crate::history::{EventType, EventView, History, INITIAL, OpIndex, OpView, Process};
use crate::in_order;
use crate::value::Value;
use rayon::prelude::*;
use std::collections::BTreeMap;
use std::ops::Range;

/// The error for a malformed transaction.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("event {at}, field `{field}`: expected {expected}, found {found}")]
pub struct Malformed {
    /// The event with the transaction.
    pub at: OpIndex,
    /// The field in the event: `value[2][1]` is the key of the third micro-operation.
    pub field: String,
    /// A description of the expected value.
    pub expected: &'static str,
    /// The value found.
    pub found: String,
}

impl Malformed {
    /// Returns the error. A long value is replaced by its type.
    fn new(at: OpIndex, field: &str, expected: &'static str, found: &Value) -> Malformed {
        let text = found.to_string();
        let found = if text.len() <= 60 { text } else { found.kind().to_string() };
        Malformed { at, field: field.to_owned(), expected, found }
    }
}

/// The names of micro-operations.
const NAMES: [&str; 6] = ["r", "w", "append", "insert", "delete", "rp"];

const TXN: &str = "a list of micro-operations, such as [\"r\", key, value] or [\"w\", key, value]";
const REPLY: &str = "the micro-operations of the invocation, with the values that were read \
                     (invoke with [] if they are not known in advance)";
const NAME: &str = "the micro-operation \"r\", \"w\" or \"append\"";
const ROW_NAME: &str = "the micro-operation \"insert\", \"w\", \"delete\", \"r\" or \"rp\"";
const ELEMENT: &str = "a value other than that of a key that was never written";
const WRITTEN: &str = "the written value (null is a delete only if such a write succeeds, and a \
                       read returns null or you give --initial null)";
const PREDICATE: &str = "a predicate: true, [\"=\", value] or [\"mod\", n, r] with 0 <= r < n";
const ROWS: &str = "a map of keys to values, none of them null";
const DELETED: &str =
    "no result or condition; record a delete that found no row as [\"r\", key, null]";
const NO_KEY: &str = "no key outside the micro-operations";
const SPACE: &str = "fewer than 2^32 micro-operations, list elements and rows in total";

/// The number of operations in a part, which one thread converts.
const PART: usize = 1 << 14;
/// The number of operations that are prefetched at a time.
const AHEAD: usize = 1 << 8;

/// The keys of rows, by their text. The keys of a JSON map are strings, so they are matched with
/// the keys of micro-operations in this way.
type RowKeys<'h> = BTreeMap<String, &'h Value>;

impl Table {
    /// Converts all transactions of a history of registers or lists: operations `txn`, and all
    /// others whose value is a list of micro-operations. Takes linear time.
    pub fn from_history(history: &History) -> Result<Table, Malformed> {
        Table::of_workload(history, Workload::Register)
    }

    /// Like [`Table::from_history`], but also converts rows if the workload has them.
    pub(super) fn of_workload(history: &History, workload: Workload) -> Result<Table, Malformed> {
        // Each key of an operation names a database of its own, so a mixture is probably a mistake.
        let has_steps =
            |op: &OpView<'_>| is_transaction(op) && !matches!(steps(op), Some([]) | None);
        let txns = || history.ops().filter(has_steps);
        if history.may_have_keys()
            && let Some((at, key)) = txns().find_map(|op| Some((op.invoke.index, op.key()?)))
            && txns().any(|op| op.key().is_none())
        {
            return Err(Malformed::new(at, "key", "a key in all transactions or in none", key));
        }
        let rows = (workload == Workload::ClosedPredicate).then(|| row_keys(history));
        let count = history.operations().len();
        let has_clears = rows.is_none() && has_clears(history);
        let part = |at: usize| part(history, at..count.min(at + PART), rows.as_ref(), has_clears);
        let mut table: Option<Table> = None;
        in_order::map((0..count).step_by(PART), part, |part| {
            match (&mut table, part?) {
                (None, first) => table = Some(first),
                (Some(table), part) if table.has_room_for(&part) => table.append(&part),
                (_, part) => return Err(too_large(&part)),
            }
            Ok(())
        })?;
        Ok(table.unwrap_or_default())
    }

    /// Returns the number of operations that are not transactions.
    pub fn others(history: &History) -> usize {
        not_named_txn(history).filter(|op| !has_micro_ops(op)).count()
    }
}

/// Returns whether a write of `null` clears a register, and is no placeholder for a value: such a
/// write succeeds, and `null` is the declared initial value or the result of a read.
fn has_clears(history: &History) -> bool {
    let has_null = |name: &str| {
        let done =
            history.ops().filter(|op| op.output().is_some_and(|it| name == "w" || !it.is_null()));
        let steps = done.filter_map(|op| steps(&op)).flatten().filter_map(Value::as_list);
        let mut steps = steps.filter(|it| it.first().and_then(Value::as_str) == Some(name));
        steps.any(|it| matches!((name, it), (_, [_, _, Value::Null]) | ("r", [_, _])))
    };
    history.may_have_step(&NAMES, |name, value| name == "w" && value.is_null())
        && has_null("w")
        && (history.declared(INITIAL) == Some(&Value::Null) || has_null("r"))
}

fn too_large(part: &Table) -> Malformed {
    let at = part.txns().iter().find_map(|txn| txn.invoke).unwrap_or_default();
    Malformed::new(at, "value", SPACE, &Value::str("more"))
}

/// Returns the operations other than `txn`. Usually there are none, which needs no pass.
fn not_named_txn(history: &History) -> impl Iterator<Item = OpView<'_>> {
    let ops = history.names().iter().any(|name| *name != "txn").then(|| history.ops());
    ops.into_iter().flatten().filter(|op| op.f().as_str() != "txn")
}

/// Converts the transactions among some operations. Only histories of rows have `rows`.
fn part(
    history: &History,
    positions: Range<usize>,
    rows: Option<&RowKeys<'_>>,
    has_clears: bool,
) -> Result<Table, Malformed> {
    // A list that is empty at first may also be read as `null`.
    let is_empty = rows.is_some() || matches!(history.initial().as_list(), Some([]));
    let mut table = Table::with_initial(if is_empty { &Value::Null } else { history.initial() });
    let mut lists = Vec::new();
    for op in positions.map(|position| history.op(position)) {
        if op.position % AHEAD == 0 {
            prefetch(history, op.position);
        }
        let initial_rows = rows.filter(|_| is_init(&op));
        if let Process::Client(process) = op.process()
            && (initial_rows.is_some() || is_transaction(&op))
        {
            let (session, complete) = (table.session(process), op.end());
            table.begin(session, outcome(&op), Some(op.invoke.index), complete);
            match initial_rows {
                Some(keys) => add_initial_rows(&mut table, &op, keys)?,
                None => add_micro_ops(&mut table, &op, rows, has_clears, &mut lists)?,
            }
        }
    }
    if table.is_full(lists.iter().map(|list| list.len()).sum()) {
        return Err(too_large(&table));
    }
    table.add_lists(&lists);
    Ok(table)
}

/// Loads the micro-operations of the next transactions into the cache. These accesses do not depend
/// on each other, so the processor can wait for many of them at once.
fn prefetch(history: &History, first: usize) {
    let ops = (first..history.operations().len().min(first + AHEAD)).map(|at| history.op(at));
    let steps = ops.filter_map(|op| op.complete?.value().as_list()).flatten();
    let names = steps.filter_map(|step| step.as_list()?.first());
    std::hint::black_box(names.fold(false, |seen, name| seen ^ name.is_null()));
}

/// Returns whether a history lists the rows that existed before everything else.
pub(super) fn has_initial_rows(history: &History) -> bool {
    history.names().contains("init") && history.ops().any(|op| is_init(&op))
}

/// Returns whether an `init` or a transaction stores a whole list, and none appends to one.
pub(super) fn stores_lists(history: &History) -> bool {
    let steps = history.ops().filter_map(|op| steps(&op)).flatten().filter_map(Value::as_list);
    let values = |names: &'static [&str]| {
        let is_named = |f: &Value| f.as_str().is_some_and(|f| names.contains(&f));
        steps.clone().filter(move |it| it.first().is_some_and(is_named)).filter_map(|it| it.get(2))
    };
    let inits =
        history.ops().filter(is_init).flat_map(|op| op.output().into_iter().chain([op.input()]));
    let rows = inits.filter_map(Value::as_map).flatten().map(|it| &it.1);
    let lists: Vec<_> = rows.chain(values(&["w", "insert"])).filter_map(Value::as_list).collect();
    // An empty list that nobody stored may mean a missing key, as it does among appends.
    let mut results = history.ops().filter_map(|op| op.output()?.as_list()).flatten();
    let is_empty = |step: &Value| match step.as_list() {
        Some([f, _, list]) => f.as_str() == Some("r") && matches!(list.as_list(), Some([])),
        _ => false,
    };
    let is_unclear =
        has_initial_rows(history) && lists.iter().all(|it| !it.is_empty()) && results.any(is_empty);
    !lists.is_empty() && !is_unclear && values(&["append"]).next().is_none()
}

fn is_init(op: &OpView<'_>) -> bool {
    op.f().as_str() == "init" && op.input().as_map().is_some()
}

/// Returns the operations that are missing from the table, although they may have had an effect or
/// a result. Jepsen's `init` without a value only prepares the database.
pub(super) fn skipped(history: &History, workload: Workload) -> impl Iterator<Item = OpView<'_>> {
    let has_rows = workload == Workload::ClosedPredicate;
    let others =
        not_named_txn(history).filter(move |op| !(has_micro_ops(op) || has_rows && is_init(op)));
    others.filter(|op| match op.verb() {
        "init" if op.input().is_null() => op.output().is_some_and(|rows| rows.as_map().is_some()),
        "read" => op.outcome == EventType::Ok,
        // A refusal is a result, too.
        "cas" => true,
        _ => op.outcome != EventType::Fail,
    })
}

/// Returns whether a history contains transactions on registers, lists or rows.
pub fn is_transactional(history: &History) -> bool {
    history.may_have_step(&NAMES, |_, _| true) && history.ops().any(|op| has_micro_ops(&op))
}

/// Returns whether an operation is a transaction, according to its name or its input.
pub(crate) fn is_transaction(op: &OpView<'_>) -> bool {
    op.f().as_str() == "txn" || has_micro_ops(op)
}

fn has_micro_ops(op: &OpView<'_>) -> bool {
    let known = |name: &str| NAMES.contains(&name);
    let name = |item: &Value| item.as_list()?.first()?.as_str().map(known);
    let items = request(op).as_list().unwrap_or_default();
    !items.is_empty() && items.iter().all(|item| name(item) == Some(true))
}

/// Returns whether any micro-operation of a history belongs to one of these workloads.
/// Micro-operations that fit every workload, and malformed ones, are ignored.
pub(super) fn shows(history: &History, workloads: &[Workload]) -> bool {
    let fits =
        |name: &str, value: &Value| sign(name, value).is_some_and(|it| workloads.contains(&it));
    let is_one = |op: OpView<'_>| {
        let invoked = op.input().as_list().unwrap_or_default();
        let steps = best_event(&op).value().as_list().unwrap_or_default().iter();
        // A delete that found no row completes as a read.
        let is_delete =
            |it: &&Value| it.as_list().and_then(|it| it.first()?.as_str()) == Some("delete");
        steps.chain(invoked.iter().filter(is_delete)).filter_map(Value::as_list).any(|step| {
            let name = step.first().and_then(Value::as_str).unwrap_or_default();
            let is_invoked = || invoked.iter().any(|it| it.as_list() == Some(step));
            // A read that has no result may have any placeholder.
            let is_void = || match op.output() {
                Some(result) => result.is_null(),
                None => op.outcome == EventType::Fail || is_invoked(),
            };
            fits(name, step.get(2).unwrap_or(&Value::Null)) && !(name == "r" && is_void())
        })
    };
    let ops = (0..history.operations().len()).into_par_iter().map(|at| history.op(at));
    history.may_have_step(&NAMES, fits) && ops.filter(is_transaction).any(is_one)
}

/// Returns false if no transaction deletes a row.
pub(super) fn may_delete(history: &History) -> bool {
    history.may_have_step(&NAMES, |name, _| name == "delete")
}

/// Returns the workload that a micro-operation belongs to, if it is typical of one.
fn sign(name: &str, value: &Value) -> Option<Workload> {
    match (name, value) {
        ("insert" | "delete" | "rp", _) => Some(Workload::ClosedPredicate),
        ("append", _) | ("r", Value::List(_)) => Some(Workload::Append),
        ("r", Value::Null) => None,
        _ => matches!(name, "r" | "w").then_some(Workload::Register),
    }
}

/// Adds the micro-operations of a transaction, but only collects the `lists` that it read.
fn add_micro_ops<'h>(
    table: &mut Table,
    op: &OpView<'h>,
    rows: Option<&RowKeys<'_>>,
    has_clears: bool,
    lists: &mut Vec<&'h [Value]>,
) -> Result<(), Malformed> {
    let event = best_event(op);
    let (at, whole) = (event.index, event.value());
    let items = steps(op).ok_or_else(|| Malformed::new(at, "value", TXN, whole))?;
    if let (Some(_), Some(key)) = (rows, op.key()) {
        return Err(Malformed::new(at, "key", NO_KEY, key));
    } else if !repeats(op.input(), items) {
        return Err(Malformed::new(at, "value", REPLY, whole));
    }
    let has_results = op.outcome == EventType::Ok && at != op.invoke.index;
    let invoked = op.input().as_list().unwrap_or_default();
    for (position, item) in items.iter().enumerate() {
        let malformed = |inner: &str, expected, found: &Value| {
            Malformed::new(at, &format!("value[{position}]{inner}"), expected, found)
        };
        let (name, key, value) = match item.as_list() {
            Some([name, key]) => (name, key, &Value::Null),
            Some([name, key, value]) => (name, key, value),
            _ => return Err(malformed("", TXN, item)),
        };
        let verb = name.as_str().unwrap_or_default();
        let key = match op.key().or((verb == "rp").then_some(name)) {
            None => table.key_id(key),
            Some(_) if verb == "rp" && Predicate::of(key).is_none() => {
                return Err(malformed("[1]", PREDICATE, key));
            }
            Some(outer) => table.key_id(&Value::list([outer.clone(), key.clone()])),
        };
        // A read that repeats its invocation has a placeholder, such as `0` or `[]`, not a result.
        let is_placeholder = value.is_null() || invoked.get(position) == Some(item);
        let is_unknown = !has_results && (op.outcome == EventType::Fail || is_placeholder);
        if let Some(extra) = rows.and_then(|_| extra_of_delete(op, position, item)) {
            return Err(malformed("[2]", DELETED, extra));
        }
        let action = match (verb, value, rows) {
            ("r", ..) | ("rp", _, Some(_)) if is_unknown => Action::ReadUnknown,
            ("r", Value::List(list), None) => {
                lists.push(list);
                Action::ReadList(ListId(lists.len() as u32 - 1))
            }
            ("r", ..) => Action::Read(table.value_id(value)),
            ("rp", _, Some(keys)) => {
                let found =
                    rows_of(table, value, keys).map_err(|of| malformed("[2]", of, value))?;
                Action::ReadWhere(table.add_rows(found))
            }
            ("w", ..)
                if !value.is_null() || has_clears && matches!(item.as_list(), Some([_, _, _])) =>
            {
                Action::Write(table.value_id(value))
            }
            ("w", _, None) => return Err(malformed("[2]", WRITTEN, value)),
            ("w" | "append" | "insert", Value::Null, _) => {
                return Err(malformed("[2]", ELEMENT, value));
            }
            ("append", _, None) => Action::Append(table.value_id(value)),
            ("insert", _, Some(_)) => Action::Insert(table.value_id(value)),
            ("delete", _, Some(_)) => Action::Delete,
            _ => return Err(malformed("[0]", rows.map_or(NAME, |_| ROW_NAME), name)),
        };
        table.push(key, action);
    }
    Ok(())
}

/// Returns the result or the condition of a step that may have deleted a row.
fn extra_of_delete<'a>(op: &OpView<'a>, position: usize, item: &'a Value) -> Option<&'a Value> {
    let invoked = op.input().as_list().and_then(|all| all.get(position));
    let mut steps = invoked.into_iter().chain([item]).filter(|_| op.outcome != EventType::Fail);
    steps.find_map(|step| match step.as_list()? {
        [f, _, extra] if f.as_str() == Some("delete") && !extra.is_null() => Some(extra),
        _ => None,
    })
}

/// Adds the rows of an operation `init`. Unless it succeeded, they are writes like any others.
fn add_initial_rows(
    table: &mut Table,
    op: &OpView<'_>,
    keys: &RowKeys<'_>,
) -> Result<(), Malformed> {
    // A map that changes or lacks rows of the invocation is an answer or an error.
    let has_rows = |all: &[(Value, Value)]| {
        let all: BTreeMap<_, _> = all.iter().map(|(key, value)| (key, value)).collect();
        let mut invoked = op.input().as_map().unwrap_or_default().iter();
        invoked.all(|(key, value)| all.get(key).is_some_and(|it| value.is_null() || *it == value))
    };
    let event = op.complete.filter(|end| end.value().as_map().is_some_and(has_rows));
    let event = event.unwrap_or(op.invoke);
    let malformed = |expected| Malformed::new(event.index, "value", expected, event.value());
    let action = if op.outcome == EventType::Ok { Action::Init } else { Action::Write };
    for (key, value) in rows_of(table, event.value(), keys).map_err(malformed)? {
        table.push(key, action(value));
    }
    Ok(())
}

/// Converts a map into rows, or fails with a description of what was expected.
fn rows_of(
    table: &mut Table,
    map: &Value,
    keys: &RowKeys<'_>,
) -> Result<Vec<(KeyId, ValueId)>, &'static str> {
    let rows = map.as_map().filter(|rows| rows.iter().all(|row| !row.1.is_null())).ok_or(ROWS)?;
    if table.is_full(rows.len()) {
        return Err(SPACE);
    }
    let rows = rows.iter().map(|(key, value)| (row_key(keys, key), value));
    Ok(rows.map(|(key, value)| (table.key_id(key), table.value_id(value))).collect())
}

/// Returns the row that the key of a map names. Keys other than strings have several spellings.
pub(crate) fn row_key<'h>(keys: &RowKeys<'h>, name: &'h Value) -> &'h Value {
    let respelled = || {
        let parsed = Value::from_json(name.as_str()?)?;
        keys.get(&key_text(&parsed)).filter(|key| key.as_str().is_none())
    };
    keys.get(&key_text(name)).or_else(respelled).copied().unwrap_or(name)
}

pub(crate) fn row_keys(history: &History) -> RowKeys<'_> {
    let mut keys = RowKeys::new();
    for op in history.ops().filter(is_transaction) {
        for item in steps(&op).unwrap_or_default() {
            if let Some([name, key, ..]) = item.as_list()
                && name.as_str() != Some("rp")
            {
                keys.entry(key_text(key)).or_insert(key);
            }
        }
    }
    keys
}

/// Returns whether a completion has the same micro-operations as the invocation, except for the
/// values that were read. An invocation may lack them, and a change that found no row becomes a
/// read.
fn repeats(input: &Value, items: &[Value]) -> bool {
    let Some(invoked) = input.as_list().filter(|invoked| !invoked.is_empty()) else { return true };
    let same = |(a, b): (&Value, &Value)| match (a.as_list(), b.as_list()) {
        (Some(a), Some(b)) if std::ptr::eq(a, b) => true,
        (Some([name, key, ..]), Some([other, same_key] | [other, same_key, Value::Null]))
            if matches!((name.as_str(), other.as_str()), (Some("w" | "delete"), Some("r"))) =>
        {
            key == same_key
        }
        (Some([name, key, value]), Some([other, same_key, written])) => {
            name.as_str() == other.as_str()
                && key == same_key
                && (matches!(name.as_str(), Some("r" | "rp" | "read" | "delete"))
                    || value == written)
        }
        (Some([name, key, ..]), Some([other, same_key, ..])) => name == other && key == same_key,
        _ => true, // These are reported one by one.
    };
    invoked.len() == items.len() && invoked.iter().zip(items).all(same)
}

/// Returns the outcome of a transaction.
pub(crate) fn outcome(op: &OpView<'_>) -> Outcome {
    match op.outcome {
        EventType::Ok => Outcome::Ok,
        EventType::Fail => Outcome::Fail,
        _ => Outcome::Info,
    }
}

/// Returns the input of an operation, or the steps of a `txn` that only its completion lists.
pub fn request<'a>(op: &OpView<'a>) -> &'a Value {
    let is_late = op.f().as_str() == "txn" && op.input().as_list().is_none_or(<[Value]>::is_empty);
    if is_late { best_event(op).value() } else { op.input() }
}

/// Returns the known steps of a transaction, or `None` if they are no list.
pub fn steps<'a>(op: &OpView<'a>) -> Option<&'a [Value]> {
    match best_event(op).value() {
        Value::Null if op.f().as_str() == "txn" && op.outcome != EventType::Ok => Some(&[]),
        value => value.as_list(),
    }
}

/// Returns the event that best describes what an operation did.
pub fn best_event<'a>(op: &OpView<'a>) -> EventView<'a> {
    // Some clients record the steps only in the completion.
    let requested = op.input().as_list().map_or(0, <[Value]>::len);
    let same = |event: &EventView<'_>| {
        op.outcome == EventType::Ok && !event.value().is_null()
            || event.value().as_list().is_some_and(|items| {
                (requested == 0 || requested == items.len())
                    && items.iter().all(|item| item.as_list().is_some())
            })
    };
    op.complete.filter(same).unwrap_or(op.invoke)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::history;
    use crate::transactions::{MicroOp, TxnId};

    fn parse(lines: &[&str]) -> Result<Table, Malformed> {
        Table::from_history(&history(lines))
    }

    #[test]
    fn a_completion_supplies_the_steps_that_its_invocation_lacks() {
        let begin = "0 invoke txn - []";
        let end = r#"0 info txn - [["w","x",1]]"#;
        assert_eq!(parse(&[begin, end]).unwrap().all_ops().len(), 1);
    }

    #[test]
    fn reads_take_their_values_from_completions() {
        let table = parse(&[
            r#"0 invoke txn - [["r","x",null],["append","x",3]]"#,
            r#"1 invoke txn - [["r","x",null],["w","y",3]]"#,
            r#"2 invoke txn - [["r","y",null]]"#,
            "2 info txn - null",
            r#"0 ok txn - [["r","x",[1,2]],["append","x",3]]"#,
            r#"1 ok txn - [["r","x"],["w","y",3]]"#,
            r#"3 invoke txn - [["r","y",null]]"#,
            "3 ok txn - null",
        ])
        .unwrap();
        assert_eq!(table.len(), 4);
        assert_eq!(table.ops(TxnId(3))[0].action, Action::ReadUnknown);
        let [MicroOp { key: x, action: Action::ReadList(list) }, second] = table.ops(TxnId(0))
        else {
            panic!("{:?}", table.ops(TxnId(0)))
        };
        let read: Vec<_> = table.list(*list).iter().map(|id| table.value(*id).clone()).collect();
        assert_eq!(read, [Value::Int(1), Value::Int(2)]);
        assert_eq!(second.key, *x);
        std::assert_matches!(second.action, Action::Append(id) if *table.value(id) == 3.into());
        assert_eq!(table.ops(TxnId(1))[0].action, Action::Read(super::super::ValueId::NIL));
        assert_eq!(table.ops(TxnId(2))[0].action, Action::ReadUnknown);
        assert_eq!(table.txn(TxnId(2)).outcome, Outcome::Info);
    }

    #[test]
    fn maps_name_rows_in_any_spelling() {
        let rows = [Value::Int(1), Value::list([Value::Int(1), Value::Int(2)]), Value::str("2")];
        let keys: RowKeys<'_> = rows.iter().map(|key| (key_text(key), key)).collect();
        for (name, row) in [("1.0", Some(&rows[0])), ("[1, 2]", Some(&rows[1])), ("2.0", None)] {
            let name = Value::str(name);
            assert_eq!(row_key(&keys, &name), row.unwrap_or(&name));
        }
    }

    fn check_error(value: &str, field: &str) {
        let line = |kind: &str| format!("0 {kind} txn - {value}");
        let error = parse(&[&line("invoke"), &line("ok")]).unwrap_err();
        assert_eq!((error.at, error.field.as_str()), (OpIndex(1), field), "{error}");
    }

    #[test]
    fn malformed_transactions_are_reported_with_their_position() {
        check_error("7", "value");
        check_error(r#"[["r","x",null],5]"#, "value[1]");
        check_error(r#"[["r","x",null],["cas","x",1]]"#, "value[1][0]");
        check_error(r#"[["r","x",null,1]]"#, "value[0]");
        check_error(r#"[["w","x",null]]"#, "value[0][2]");
        check_error("[[],[]]", "value[0]");
    }

    #[test]
    fn other_operations_are_skipped() {
        let lines = ["0 invoke read - null", r#"1 invoke append - [["append","x",1]]"#];
        assert_eq!(parse(&lines).unwrap().len(), 1);
    }
}
