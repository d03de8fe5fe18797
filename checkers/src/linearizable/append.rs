//! Linearizability of lists with `append`, `read` and `write` of whole lists.
//!
//! If elements are unique, reads show which element precedes each, and the last element determines
//! the whole list. The last element therefore behaves like a register, and the algorithm for
//! registers ([`register`]) decides:
//! - Reading a list reads its last element.
//! - Writing a whole list writes its last element.
//! - Appending `e`, where reads show it after `d`, is a compare-and-set from `d` to `e`.
//! - An append that nobody saw is a write of a value that nobody reads, because no read can follow
//!   it until a whole list is written.
//!
//! This takes time linear in the total length of the lists, plus O(n log n) for n operations. An
//! empty write repeats the register's initial value. If elements repeat, the search decides.

mod prefixes;

use super::Outcome;
use super::by_model::{InputOutput, check_as, malformed_input, malformed_output, unsupported};
use super::describe::{describe, events, had_ended, success};
use super::key::{Algorithm, KeyContext, KeyReport, decided};
use super::objects::outcome;
use super::options::Unknown;
use super::register::{self, Action, INITIAL, RegisterCall, RegisterCalls, ValueId};
use super::values::Numbers;
use crate::history::{EventType, OpIndex, OpView};
use crate::model::{AppendList, ListInput, ListOutput};
use crate::value::Value;
use crate::verdict::Anomaly;
use crate::{FxMap, FxSet};
use std::cell::LazyCell;
use std::collections::BTreeSet;

/// The element before this one is unknown.
const UNKNOWN: ValueId = u32::MAX;
/// The budget of the search that only improves an explanation.
const EVIDENCE_STEPS: u64 = 100_000;

/// Rejects a valid report if a change returned contents, which may show a lost update: a list, or a
/// text that ends with a piece that was added. The text of a write must have a second piece before
/// that, or begin with one. A row whose only item `is_status` is no such list.
/// Rejects a violation after a write that returned false, which may only mean that its key existed.
pub(super) fn with_results(
    context: &KeyContext<'_, '_>,
    report: KeyReport,
    is_status: fn(&Value) -> bool,
) -> Result<KeyReport, Unknown> {
    let added = context.group.ops().map(|op| op.input());
    let last = added.map(|added| added.as_list().and_then(<[Value]>::last).unwrap_or(added));
    let strip = LazyCell::new(|| super::strip_any(last.chain([context.history.initial()])));
    let begins_with_piece =
        |text: &str| (1..=text.len()).any(|end| text.get(..end).and_then(&*strip) == Some(""));
    let mut stored = context.group.ops().map(|op| op.input()).chain([context.history.initial()]);
    let adds_status = stored.any(|it| it.items_or_self().iter().any(Value::is_success));
    let returns_contents = |op: &OpView<'_>| {
        let result = op.output().filter(|it| *it != op.input() && success(op).is_none());
        let items = result.and_then(Value::as_items).unwrap_or_default();
        let text = result.filter(|it| !it.is_ok()).and_then(Value::as_str);
        match (op.verb(), text.and_then(&*strip)) {
            // The status of a write, such as an ETag, may end with a piece, but rarely has two.
            ("write", Some(rest)) => strip(rest).is_some() || text.is_some_and(begins_with_piece),
            ("append", Some(_)) => true,
            _ if matches!(items, [only] if is_status(only) && !adds_status) => false,
            ("add" | "append" | "write" | "insert" | "remove" | "delete", _) => !items.is_empty(),
            _ => false,
        }
    };
    let blamed = report.anomaly.as_ref().map(|it| context.history.ops_at(&it.ops));
    let is_unclear = |op: &OpView<'_>| {
        op.verb() == "write"
            && outcome(op) != op.outcome
            && blamed.as_ref().is_none_or(|all| all.iter().any(|it| !it.precedes(op)))
    };
    match report.outcome {
        Outcome::Linearizable if let Some(op) = context.group.ops().find(returns_contents) => {
            Err(malformed_output(&op, "its argument or a status"))
        }
        Outcome::Violation if let Some(op) = context.group.ops().find(is_unclear) => {
            Err(malformed_output(&op, "its argument or null; record a refusal as `fail`"))
        }
        _ => Ok(report),
    }
}

/// Checks one list by the results of its reads.
pub(super) fn by_reads(context: &mut KeyContext<'_, '_>) -> Result<KeyReport, Unknown> {
    if context.must_search {
        return search(context);
    }
    let mut lists = Lists::new();
    if let Some((first, second)) = lists.read(context)? {
        let found = duplicate(context, second);
        let found = found.unwrap_or_else(|| incompatible(context, first, second));
        return Ok(decided(Algorithm::Zones, Some(found)));
    }
    let mut report = match lists.into_register(context) {
        None => search(context)?,
        Some(calls) => {
            let mut report = register::decide(context, &calls);
            if let Some(found) = &mut report.anomaly {
                found.explanation.push_str(" A single element means the list that ends with it.");
                let has_read =
                    context.history.ops_at(&found.ops).iter().any(|op| op.verb() == "read");
                if report.algorithm != Algorithm::Zones || !has_read {
                    add_read(context, found);
                }
            }
            report
        }
    };
    report.anomaly =
        report.anomaly.map(|found| wrong_element(context, &found.ops).unwrap_or(found));
    Ok(report)
}

/// Adds the read that shows the last append of an anomaly, which alone fits any list.
fn add_read(context: &KeyContext<'_, '_>, found: &mut Anomaly) -> Option<()> {
    let named = context.history.ops_at(&found.ops);
    let element = named.last().filter(|op| op.verb() == "append")?.input();
    let mut reads = context.group.ops().filter(|op| op.verb() == "read");
    let read = reads.find(|op| {
        op.output().and_then(Value::as_list_or_null).is_some_and(|l| l.contains(element))
    })?;
    let text = format!(" The {} shows to which list {element} was appended.", describe(&read));
    found.explanation.push_str(&text);
    found.ops = events(named.into_iter().chain([read]));
    Some(())
}

/// Returns the violation that is easiest to understand: a read with an element that nobody
/// appended, or one of the operations `named` that lacks an element or has two in the wrong order.
/// These show only if the list is never replaced.
fn wrong_element(context: &KeyContext<'_, '_>, named: &[OpIndex]) -> Option<Anomaly> {
    let mut appends: FxMap<&Value, OpView<'_>> = FxMap::default();
    for op in context.group.ops().filter(|op| op.verb() != "read") {
        if op.verb() != "append" {
            return None;
        }
        let known = appends.entry(op.input()).or_insert(op);
        if outcome(known) == EventType::Fail
            || outcome(known) != EventType::Ok && outcome(&op) == EventType::Ok
        {
            *known = op;
        }
    }
    for read in context.group.ops() {
        let seen = read.output().and_then(Value::as_list_or_null).filter(|_| read.verb() == "read");
        let Some(seen) = seen else { continue };
        let wrong = |kind: &str, ops: &[OpView<'_>], text: &str| {
            Some(context.anomaly(kind, ops, &format!("{} {text}.", describe(&read))))
        };
        for element in seen {
            let Some(append) = appends.get(element) else {
                let text = format!("contains {element}, which was never appended");
                let mut anomaly = wrong("thin-air-read", &[read], &text)?;
                anomaly.evidence = anomaly.evidence.about(context.group.key, element);
                return Some(anomaly);
            };
            if outcome(append) == EventType::Fail {
                let text = format!("contains {element}, but {} failed", describe(append));
                return wrong("aborted-read", &[*append, read], &text);
            }
        }
        let earlier = |op: &&OpView<'_>| outcome(op) == EventType::Ok && op.precedes(&read);
        if !named.contains(&read.invoke.index) {
            continue;
        }
        let found: FxSet<&Value> = seen.iter().collect();
        let lacks =
            appends.values().filter(earlier).filter(|append| !found.contains(append.input()));
        if let Some(append) = lacks.min_by_key(|append| append.invoke.index) {
            let (element, words) = (append.input(), describe(append));
            let text = format!("lacks {element}, although {words} had ended before it began");
            return wrong("stale-read", &[*append, read], &text);
        }
        let in_order = seen.iter().filter_map(|element| appends.get(element).copied());
        if let Some(anomaly) = wrong_order(context, read, in_order) {
            return Some(anomaly);
        }
    }
    None
}

/// Finds two of the `appends`, which are in the order that a read shows, that ran the other way.
fn wrong_order<'a>(
    context: &KeyContext<'_, '_>,
    read: OpView<'a>,
    mut appends: impl Iterator<Item = OpView<'a>>,
) -> Option<Anomaly> {
    let mut late = appends.next().filter(|_| is_unique(context))?;
    let early = appends.find(|append| {
        late = std::cmp::max_by_key(*append, late, |op| op.invoke.index);
        let deadline = context.deadlines.and_then(|all| all.get(append.position));
        append.outcome == EventType::Ok && append.precedes(&late)
            || deadline.is_some_and(|last| last < late.invoke.index.0)
    })?;
    let text = format!(
        "{} has {} before {}, although {} before {} began.",
        describe(&read),
        late.input(),
        early.input(),
        had_ended(&early, "ended"),
        describe(&late)
    );
    Some(context.anomaly("nonlinearizable", &[early, late, read], &text))
}

/// Checks one list by the search, which also allows repeated elements.
fn search(context: &mut KeyContext<'_, '_>) -> Result<KeyReport, Unknown> {
    let read = |op: &OpView<'_>| -> Result<Option<InputOutput<AppendList<Value>>>, Unknown> {
        let output = op.output().map(|_| ListOutput::Done);
        let list = |value: &Value| value.as_list_or_null().map(<[Value]>::to_vec);
        Ok(match (op.verb(), outcome(op)) {
            (_, EventType::Fail) | ("read", EventType::Info | EventType::Invoke) => None,
            ("append", _) => Some((ListInput::Append(op.input().clone()), output)),
            ("write", _) => {
                let list = list(op.input()).ok_or_else(|| malformed_input(op, "a list"))?;
                Some((ListInput::Write(list), output))
            }
            _ => {
                let seen = op.output().and_then(list);
                let seen = seen.ok_or_else(|| malformed_output(op, "a list"))?;
                Some((ListInput::Read, Some(ListOutput::Seen(seen))))
            }
        })
    };
    let shown = |list: &[Value]| list.iter().map(serde_json::Value::from).collect();
    let by_lists =
        |key: &mut KeyContext<'_, '_>| check_as(key, &AppendList::new(), read, |it| shown(it));
    if context.must_search {
        return by_lists(context);
    }
    let reads = context.group.ops().filter(|op| op.verb() == "read");
    let reads: BTreeSet<_> = reads.filter_map(|op| op.output()?.as_list_or_null()).collect();
    let model = prefixes::ReadPrefixes(Vec::from_iter(reads));
    let state = |list: &_| model.elements(list).map_or("a list that nobody read".into(), shown);
    let report = check_as(context, &model, read, state)?;
    if report.outcome != Outcome::Violation {
        return Ok(report);
    }
    // The lists themselves are better evidence, if there are few.
    context.meter.steps_max = context.meter.steps_max.min(context.meter.steps + EVIDENCE_STEPS);
    Ok(Some(by_lists(context)?).filter(|it| it.outcome == Outcome::Violation).unwrap_or(report))
}

/// Reports an element that is twice in the result of a read, together with its only append.
fn duplicate(context: &KeyContext<'_, '_>, read: u32) -> Option<Anomaly> {
    let read = context.op(read as usize);
    let list = read.output().and_then(Value::as_list_or_null).filter(|_| read.verb() == "read")?;
    let mut seen = BTreeSet::new();
    let element = list.iter().find(|element| !seen.insert(*element))?;
    let append = context.group.ops().find(|op| {
        op.verb() == "append" && op.input() == element && outcome(op) != EventType::Fail
    })?;
    let (reader, writer) = (describe(&read), describe(&append));
    let text = format!("{reader} contains {element} more than once, but only {writer} added it.");
    Some(context.anomaly("duplicate-elements", &[append, read], &text))
}

fn incompatible(context: &KeyContext<'_, '_>, first: u32, second: u32) -> Anomaly {
    let ops = [first, second].map(|op| context.op(op as usize));
    let [one, other] = ops.map(|op| describe(&op));
    let text = if first == second {
        format!("{one} contains an element twice.")
    } else {
        format!("{one} and {other} contain the same element after different predecessors.")
    };
    context.anomaly("incompatible-order", &ops, &text)
}

/// The order of elements, as reads and writes of whole lists show it.
struct Lists<'a> {
    numbers: Numbers<'a>,
    /// For each element, the element before it, and the operation that shows this.
    before: Vec<(ValueId, u32)>,
}

impl<'a> Lists<'a> {
    fn new() -> Lists<'a> {
        let mut numbers = Numbers::default();
        numbers.values.push(&Value::Null); // The empty list, which is not an element.
        Lists { numbers, before: vec![(UNKNOWN, 0)] }
    }

    fn id(&mut self, element: &'a Value) -> ValueId {
        let id = self.numbers.id(element);
        self.before.resize(self.numbers.values.len(), (UNKNOWN, 0));
        id
    }

    /// Collects the order of elements from all lists. Returns two operations that contradict each
    /// other, if there are any and elements are unique.
    fn read(&mut self, context: &KeyContext<'a, '_>) -> Result<Option<(u32, u32)>, Unknown> {
        let mut clash = None;
        for (at, op) in context.group.ops().enumerate() {
            let list = match (op.verb(), outcome(&op)) {
                ("read", EventType::Ok) => op.output(),
                ("write", EventType::Ok | EventType::Info) => Some(op.input()),
                ("read" | "write" | "append", _) => None,
                _ => return Err(unsupported(&op, "a list")),
            };
            let Some(list) = list else { continue };
            let elements = list.as_list_or_null().ok_or_else(|| match op.verb() {
                "read" => malformed_output(&op, "a list"),
                _ => malformed_input(&op, "a list"),
            })?;
            let mut before = INITIAL;
            for element in elements {
                let id = self.id(element);
                let known = &mut self.before[id as usize];
                if known.0 == UNKNOWN {
                    *known = (before, at as u32);
                } else if known.0 != before {
                    clash = clash.or(Some((known.1, at as u32)));
                }
                before = id;
            }
        }
        Ok(clash.filter(|_| is_unique(context)))
    }

    /// Builds the register that holds the last element of the list, if elements are unique.
    fn into_register(mut self, context: &KeyContext<'a, '_>) -> Option<RegisterCalls<'a>> {
        if !is_unique(context) {
            return None;
        }
        let mut calls = Vec::with_capacity(context.group.positions.len());
        for (at, op) in context.group.ops().enumerate() {
            let action = match (op.verb(), outcome(&op)) {
                ("read", EventType::Ok) => Action::Read(self.last(op.output()?)),
                ("write", EventType::Ok | EventType::Info) => Action::Write(self.last(op.input())),
                ("append", EventType::Ok | EventType::Info) => {
                    let element = self.id(op.input());
                    match self.before[element as usize].0 {
                        UNKNOWN => Action::Write(element),
                        before => Action::Cas(before, element),
                    }
                }
                _ => continue,
            };
            let (invoke, complete) = register::positions(&context.group, at);
            calls.push(RegisterCall { op: at as u32, invoke, complete, action });
        }
        Some(RegisterCalls { calls, values: self.numbers.values })
    }

    /// Returns the number of the last element of a list. Explanations then show the list for it.
    fn last(&mut self, list: &'a Value) -> ValueId {
        let last = list.as_list_or_null().and_then(<[Value]>::last);
        let id = last.map_or(INITIAL, |element| self.id(element));
        self.numbers.values[id as usize] = list;
        id
    }
}

/// Returns whether each element is added by at most one operation.
fn is_unique(context: &KeyContext<'_, '_>) -> bool {
    let mut added: FxSet<&Value> = FxSet::default();
    let happened = context.group.ops().filter(|op| outcome(op) != EventType::Fail);
    let mut elements = happened.flat_map(|op| match op.verb() {
        "append" => std::slice::from_ref(op.input()),
        "write" => op.input().as_list_or_null().unwrap_or_default(),
        _ => &[],
    });
    elements.all(|element| added.insert(element))
}
