//! What the objects of a history held before it began, if the history does not say so.
//!
//! Often a recorder starts when the database has data already, or a file is an excerpt of a longer
//! history. Then the first reads return values that nobody wrote. They prove nothing, as long as
//! the history would be right if these values had been written before.

mod attempts;
mod contents;

use super::{ASKS, Event, EventType, History, OpIndex, OpView, Process, TAKES};
use crate::FxSet;
use crate::final_phase::{MAIN_PHASE, nemesis_events};
use crate::invariants::feed::is_feed;
use crate::linearizable::{refusal, success};
use crate::transactions::{
    self, Predicate, Workload, best_event, committed_invocations, is_transaction, is_transactional,
    row_key, row_keys,
};
use crate::value::Value;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

impl History {
    /// Returns whether the history seems to be an excerpt, and does not say what its objects held:
    /// its indices began above 1 without the field `from-start`, or only some of its operations
    /// lacked their invocations.
    pub fn lacks_beginning(&self) -> bool {
        let first = self.events().iter().find(|event| !event.is_synthetic());
        let index = first.and_then(super::EventView::original_index);
        let made_up = self.ops().filter(OpView::lacks_invocation).count();
        let is_marked = self.declared(super::EXCERPT) == Some(&Value::Bool(true));
        let begins_late = (is_marked || index > Some(1)) && !self.is_marked_complete();
        (begins_late || (1..self.operations.len()).contains(&made_up))
            && self.declared(super::INITIAL).is_none()
            && !self.is_run()
    }

    /// Returns whether the history [lacks its beginning](History::lacks_beginning) or
    /// [has gaps](History::has_gaps). Takes linear time.
    pub fn is_excerpt(&self) -> bool {
        self.lacks_beginning() || self.has_gaps()
    }

    /// Returns whether the history shows the beginning of a run, when all objects are empty.
    pub fn is_run(&self) -> bool {
        nemesis_events(self, MAIN_PHASE).next().is_some()
    }

    /// Returns this history after writes of the values that the first reads returned although
    /// nobody had written them yet, with one of these values. Returns `None` if there are none, if
    /// the history says what its objects held at first, or if their type is unknown. A first read
    /// of a register began before any write to it had ended. A later read may be stale, so it
    /// counts if it returned a usual initial value. The elements that a list had at first are those
    /// at its beginning that nobody appended. Counters and feeds with such reads are left out.
    pub fn with_earlier_writes(&self) -> Option<(History, Value)> {
        if self.declared(super::INITIAL).is_some() {
            return None;
        }
        if let Some(lists) = self.earlier_elements() {
            // If nobody writes, an empty list may be the value of a row, too.
            self.after(&lists, "append").or_else(|| self.after(&self.earlier_values()?, "w"))
        } else if let Some(values) = self.earlier_values() {
            self.after(&values, "w")
        } else if self.is_run() {
            None
        } else if is_feed(self) {
            contents::without_old_feeds(self)
        } else {
            self.after(&contents::old_texts(self), "w")
                .or_else(|| contents::without_old_counters(self))
                .or_else(|| contents::with_open_members(self))
                .or_else(|| contents::with_old_items(self))
        }
    }

    /// Like [`History::with_earlier_writes`], if the objects are known to be registers. The lists
    /// that reads return are then values, even if they look like rows.
    pub fn with_earlier_lists(&self) -> Option<(History, Value)> {
        if self.has_known_start() {
            return None;
        }
        self.after(&self.first_values(true)?, "w")
    }

    /// Returns whether the first reads of all registers found the same value that nobody wrote.
    pub fn has_one_earlier_value(&self) -> bool {
        self.earlier_values()
            .is_some_and(|all| all.iter().all(|(_, value)| value.is_null() || *value == all[0].1))
    }

    /// Returns this history as if the reads had failed that found what a register may have had at
    /// first, or `None` if there are none. All events keep their indices.
    pub fn without_first_reads(&self) -> Option<History> {
        let earlier = BTreeSet::from_iter(self.earlier_values()?);
        let is_first = |op: &OpView<'_>| {
            let is_old = |seen: &Value| earlier.contains(&((op.key(), None), seen.clone()));
            op.verb() == "read" && op.output().is_some_and(|it| !it.is_null() && is_old(it))
        };
        self.ops().find(is_first)?;
        let mut events = self.events().to_vec();
        for end in self.ops().filter(is_first).filter_map(|op| op.complete) {
            events[end.index.0 as usize].kind = EventType::Fail;
        }
        Some(self.with_events(events.into_iter()))
    }

    /// Returns whether the `result` of an `init` is a status of success. One that is like its
    /// `value` may be what the object held, unless it counts one row or all changes return it.
    fn confirms_init(&self, result: &Value, value: &Value) -> bool {
        let changes =
            self.ops().filter(|op| op.f().as_str() != "init" && !ASKS.contains(&op.verb()));
        let mut others = changes.filter_map(|op| op.output()).peekable();
        let is_unlike = |it: &Value| it.kind() != value.kind() || *it == Value::Int(1);
        match result.as_items() {
            _ if matches!(result.items_or_self(), [Value::Bool(false) | Value::Int(..0)])
                || result.has_error() =>
            {
                false
            }
            _ if others.peek().is_some() && others.all(|it| it == result) => true,
            Some([only]) if only.is_success() => true,
            Some(row) => value.as_items().is_none() && row.iter().all(is_unlike),
            None => is_unlike(result),
        }
    }

    /// Turns Jepsen's `init` operations into events of the nemesis, if all have the same value and
    /// ended before the others began. A list, a count or a number of permits is the initial
    /// value. All events keep their indices. Transactions and writes of registers stay as they are.
    pub fn apply_setup(&mut self) {
        let is_init = |op: &OpView<'_>| op.f().as_str() == "init";
        let first = self.ops().find(|op| !is_init(op)).filter(|op| op.position > 0);
        let Some(first) = first else { return };
        let (inits, value) = (|| self.ops().filter(is_init), self.op(0).input().clone());
        let is_done =
            |op: OpView<'_>| op.outcome != EventType::Info && op.end() < Some(first.invoke.index);
        // If the results differ, some may be refusals, as those of `SETNX` are.
        let results: BTreeSet<_> = inits().filter_map(|op| op.output()).collect();
        let is_usual =
            results.len() == 1 && results.iter().all(|it| self.confirms_init(it, &value));
        let is_set = |it: &Value| *it == value || it.is_success() || is_usual;
        let has_set =
            |op: &OpView<'_>| op.output().is_some_and(is_set) && success(op) != Some(false);
        let keys = inits().filter(has_set).map(|op| op.key());
        let (verbs, keys) = (self.verbs(), keys.collect::<BTreeSet<_>>());
        let is_set_add = |op: OpView<'_>| op.verb() == "add" && success(&op).is_some();
        let is_initial = (value.as_items().is_some()
            || value.as_int().is_some()
                && (verbs.contains("add") || verbs.contains("acquire"))
                && !TAKES.iter().chain(&["contains"]).any(|verb| verbs.contains(verb))
                && (verbs.contains("read") || !self.ops().any(is_set_add))
                && !self.results_of_reads().any(|it| it.as_items().is_some()))
            && self.ops().all(|op| keys.contains(&op.key()))
            && !verbs.contains("transfer");
        if !(is_initial || value.is_null() || verbs.contains("transfer"))
            || !inits().all(|op| is_done(op) && *op.input() == value)
            || is_transactional(&self.part(|op| !is_init(op), |_| false))
        {
            return;
        }
        let mut events = self.events().to_vec();
        for event in &mut events[..first.invoke.index.0 as usize] {
            (event.process, event.kind) = (Process::Nemesis, EventType::Info);
        }
        let hides_order = self.has_real_time() && self.hides_order();
        let History { assumes_refusals, may_be_cut, lacks_indices, .. } = *self;
        let changed = self.with_events(events.into_iter());
        *self = History { assumes_refusals, may_be_cut, lacks_indices, ..changed };
        if hides_order {
            self.declare(super::REAL_TIME, Some(Value::str(super::declarations::HIDDEN)));
        }
        if is_initial {
            self.declare(super::INITIAL, Some(value));
            if !self.has_gaps() {
                self.set_from_start();
            }
        }
    }

    /// Returns the operations except for an `init` of Jepsen that failed or has no value,
    /// and for others among transactions, which no violation is based on.
    /// Each has a flag: whether it timed out with results that count, because its writes were read.
    fn accessing_ops(&self) -> impl Iterator<Item = (OpView<'_>, bool)> {
        let has_transactions = is_transactional(self);
        let committed = LazyCell::new(move || committed_invocations(self));
        let ops = self.ops().filter(move |op| match op.verb() {
            _ if op.outcome == EventType::Fail && op.f().as_str() == "init" => is_transaction(op),
            "init" => !op.input().is_null(),
            _ => !has_transactions || is_transaction(op),
        });
        ops.map(move |op| {
            let is_open = op.outcome == EventType::Info && best_event(&op).value() != op.input();
            (op, is_open && committed.contains(&op.invoke.index))
        })
    }

    /// Returns the elements that each list had at first, or `None` if there are other objects. They
    /// are split where a read ends, which may have come from a replica that lagged.
    fn earlier_elements(&self) -> Option<Vec<(Object<'_>, Value)>> {
        let (mut appended, mut reads) = (FxSet::default(), Vec::new());
        for (op, is_seen) in self.accessing_ops() {
            for (name, key, value) in steps(&op, is_seen)? {
                match (name, value.as_items()) {
                    ("append", _) => drop(appended.insert((op.key(), key, value))),
                    ("r", Some(elements)) => reads.push((op.key(), key, elements)),
                    ("r", None) if value.is_null() => {}
                    _ => return None,
                }
            }
        }
        let mut earlier: BTreeMap<Object<'_>, (&[Value], BTreeSet<usize>)> = BTreeMap::new();
        for (group, key, elements) in reads {
            let count =
                elements.iter().take_while(|it| !appended.contains(&(group, key, *it))).count();
            let (longest, ends) = earlier.entry((group, Some(key))).or_default();
            if count > longest.len() {
                *longest = &elements[..count];
            }
            ends.extend([0, count]);
        }
        let parts = earlier.iter().flat_map(|(list, (longest, ends))| {
            let ranges = ends.iter().zip(ends.iter().skip(1));
            ranges.map(|(from, to)| (*list, Value::list(&longest[*from..*to])))
        });
        Some(parts.collect())
    }

    /// Returns the values that the registers had at first, or `None` if there are other objects.
    /// A register may have had several, on replicas that lagged.
    fn earlier_values(&self) -> Option<Vec<(Object<'_>, Value)>> {
        let is_cleared = self.ops().all(|op| op.verb() == "read" || op.input().is_null());
        let has_lists = self.ops().any(|op| match op.verb() {
            "write" => op.input().as_items().is_some() || is_cleared && op.input().is_null(),
            "read" => op.output().is_some_and(|seen| !seen.is_null() && seen.as_items().is_none()),
            verb => verb == "cas",
        });
        self.first_values(has_lists)
    }

    /// Returns these values. Reads of lists count only if a register `has_lists` as values.
    fn first_values(&self, has_lists: bool) -> Option<Vec<(Object<'_>, Value)>> {
        let mut accesses: Vec<Access<'_>> = Vec::new();
        let (keys, mut scans) = (LazyCell::new(|| row_keys(self)), Vec::new());
        let row = |name| row_key(&keys, name);
        for (op, is_seen) in self.accessing_ops() {
            collect(&op, is_seen, has_lists, row, &mut accesses)?;
            let steps = op.output().and_then(Value::as_list).unwrap_or_default();
            scans.extend(steps.iter().filter_map(|step| match step.as_list()? {
                [f, predicate, rows] if f.as_str() == Some("rp") => {
                    let rows = rows.as_map()?.iter().map(|(name, _)| row(name)).collect();
                    Some((op.invoke.index..op.end()?, Predicate::of(predicate)?, rows))
                }
                _ => None,
            }));
        }
        accesses.sort_by_key(|access| access.object);
        let registers = || accesses.chunk_by(|a, b| a.object == b.object);
        let is_timed = self.has_real_time();
        let first = registers().flat_map(|it| old_values(it, &BTreeSet::new(), &scans, is_timed));
        let known: BTreeSet<_> = first.filter(|it| !it.is_null()).cloned().collect();
        let values = registers().flat_map(|accesses| {
            let old = old_values(accesses, &known, &scans, is_timed);
            old.into_iter().map(|value| (accesses[0].object, value.clone()))
        });
        Some(values.collect())
    }

    /// Returns this history after concurrent writes of these values, with the first of them.
    /// Transactions write with the step `verb`: `w` stores a value, and `append` its elements.
    fn after(&self, earlier: &[(Object<'_>, Value)], verb: &str) -> Option<(History, Value)> {
        let (_, example) = earlier.first()?;
        let has_rows = Workload::guess(self) == Ok(Workload::ClosedPredicate);
        let event = |(((key, register), value), process): (&(Object<'_>, Value), _)| {
            let parts = value.as_list().filter(|_| verb == "append");
            let parts = parts.unwrap_or(std::slice::from_ref(value)).iter();
            let verb = if value.is_null() && has_rows { "delete" } else { verb };
            let step = |row: &Value, part: &Value| [verb.into(), row.clone(), part.clone()].into();
            let (f, value) = match register {
                None => ("write", value.clone()),
                Some(row) => ("txn", Value::List(parts.map(|part| step(row, part)).collect())),
            };
            Event { key: key.cloned(), ..Event::new(process, EventType::Invoke, f.into(), value) }
        };
        let writes = earlier.iter().zip(self.unused_processes()).map(event).collect();
        Some((self.after_invocations(writes, false), example.clone()))
    }

    /// Returns this history after these operations have succeeded, either `in_order` or all at
    /// once, which allows any order.
    fn after_invocations(&self, invocations: Vec<Event>, in_order: bool) -> History {
        let ok = |invoke: Event| [invoke.clone(), completion(invoke)];
        let mut events: Vec<Event> = invocations.into_iter().flat_map(ok).collect();
        if !in_order {
            events.sort_by_key(|event| event.kind);
        }
        self.with_events(events.into_iter().chain(self.events().iter().map(Event::from)))
    }

    pub(super) fn unused_processes(&self) -> impl Iterator<Item = Process> {
        let used: BTreeSet<Process> = self.ops().map(|op| op.process()).collect();
        (0..u64::MAX).map(Process::Client).filter(move |process| !used.contains(process))
    }
}

/// Returns the success of an operation before the history, marked because no client recorded it.
fn completion(invoke: Event) -> Event {
    let mark = vec![("synthetic".into(), Value::Bool(true))];
    Event { kind: EventType::Ok, extra: Some(mark.into_boxed_slice()), ..invoke }
}

/// Returns the values that the first reads of a register may have got from before the history, and
/// the usual initial values that stale reads and crashed compare-and-sets may have got: default
/// values, and those that are `known` from other registers.
fn old_values<'a>(
    accesses: &[Access<'a>],
    known: &BTreeSet<Value>,
    scans: &[Scan<'_>],
    is_timed: bool,
) -> Vec<&'a Value> {
    let (writes, tries): (Vec<_>, Vec<_>) = accesses.iter().partition(|access| access.writes);
    let reads: Vec<&Access<'a>> = tries.iter().copied().filter(|read| read.end.is_some()).collect();
    let first_end = writes.iter().filter_map(|write| write.end).min();
    let begun = first_writes(accesses);
    // Without real time, only the reader's own writes are known to be earlier.
    let ended = || writes.iter().rev().filter(|write| !is_timed && write.end.is_some());
    let own: BTreeMap<_, _> = ended().map(|write| (write.process, write.end)).collect();
    let mine: BTreeSet<_> = ended().map(|write| (write.process, write.value)).collect();
    // A stale read may return the empty list at any time.
    let is_first = |read: &&&Access<'_>| {
        let is_unordered = !is_timed && !begun.contains_key(read.value)
            || mine.contains(&(read.process, read.value));
        let end = if is_unordered { own.get(&read.process).copied().flatten() } else { first_end };
        end.is_none_or(|end| read.begin < end) || matches!(read.value.as_items(), Some([]))
    };
    let first = || reads.iter().filter(is_first).filter(|read| !read.value.is_null());
    let is_unwritten =
        |read: &&&Access<'_>| begun.get(read.value).is_none_or(|begin| read.end < Some(*begin));
    let mut values: Vec<&Value> = first().filter(is_unwritten).map(|read| read.value).collect();
    // If values repeat, the old one may be among those that are being written.
    let mut written = BTreeSet::new();
    let repeats = writes.iter().any(|write| write.end.is_some() && !written.insert(write.value));
    let deleted = begun.get(&Value::Null).copied();
    let was_empty =
        |read: &&Access<'_>| read.value.is_null() && deleted.is_none_or(|at| read.end < Some(at));
    if !reads.iter().any(was_empty) {
        let is_guess = values.is_empty();
        if is_guess {
            // A row did not have a value at first if a scan missed it, and no write explains that.
            let is_missed = |value: &Value| {
                let mut early =
                    scans.iter().take_while(|it| first_end.is_none_or(|end| it.0.start < end));
                early.any(|(span, predicate, rows)| {
                    let shows = |it: &Value| !it.is_null() && predicate.matches(it);
                    shows(value)
                        && accesses[0].object.1.is_none_or(|key| !rows.contains(&key))
                        && writes.iter().all(|write| write.begin > span.end || shows(write.value))
                })
            };
            let found = first().map(|read| read.value);
            values.extend(found.filter(|it| (repeats || known.contains(*it)) && !is_missed(it)));
        }
        let is_usual = |value: &Value| known.contains(value) || value.is_default();
        let is_old = |read: &&&Access<'_>| !begun.contains_key(read.value) || is_unwritten(read);
        values.extend(tries.iter().filter(is_old).map(|it| it.value).filter(|it| is_usual(it)));
        // A refused `cas`, or a read of `null` beside a delete, may contradict the guess.
        if is_guess && !values.is_empty() {
            values.extend(tries.iter().find(|it| it.value.is_null()).map(|it| it.value));
        }
    }
    let mut seen = BTreeSet::new();
    values.retain(|value| seen.insert(*value));
    values
}

/// Returns the event from which each value may have been written. A crashed `cas` explains a usual
/// initial value only once the register is known to have had what it expected.
fn first_writes<'a>(accesses: &[Access<'a>]) -> BTreeMap<&'a Value, OpIndex> {
    let mut seen = BTreeMap::from([(&Value::Null, OpIndex(0))]);
    for (value, end) in accesses.iter().filter_map(|it| Some((it.value, it.end?))) {
        seen.entry(value).or_insert(end);
    }
    let mut begun: BTreeMap<&Value, OpIndex> = BTreeMap::new();
    for (at, write) in accesses.iter().enumerate().filter(|(_, it)| it.writes) {
        let is_try = |it: &&Access<'_>| it.begin == write.begin && !it.writes && it.end.is_none();
        let since = match accesses[..at].last().filter(is_try) {
            Some(old) if write.value.is_default() => seen.get(old.value).copied(),
            _ => Some(write.begin),
        };
        if let Some(since) = since.map(|since| since.max(write.begin)) {
            begun.entry(write.value).and_modify(|it| *it = since.min(*it)).or_insert(since);
        }
    }
    begun
}

/// The key of an operation, and the object that it accesses within a transaction.
type Object<'a> = (Option<&'a Value>, Option<&'a Value>);

/// A read by predicate: its events, the predicate, and the rows that it found.
type Scan<'a> = (Range<OpIndex>, Predicate, Vec<&'a Value>);

/// A successful read, the read of a crashed `cas`, or a write with any outcome. A `cas` that was
/// refused without the value that it found may have read `null`.
struct Access<'a> {
    object: Object<'a>,
    process: Process,
    value: &'a Value,
    writes: bool,
    begin: OpIndex,
    /// The end, if the access is known to have happened by then.
    end: Option<OpIndex>,
}

/// Returns the name, key and value of each step, except for reads without a result that counts.
fn steps<'a>(op: &OpView<'a>, is_seen: bool) -> Option<Vec<(&'a str, &'a Value, &'a Value)>> {
    let (mut steps, has_results) = (Vec::new(), op.output().is_some_and(|it| !it.is_null()));
    for (at, step) in transactions::steps(op)?.iter().enumerate() {
        let [name, key, rest @ ..] = step.as_list()? else { return None };
        let (name, value) = (name.as_str()?, rest.first().unwrap_or(&Value::Null));
        let invoked = op.input().as_list().and_then(|steps| steps.get(at));
        let is_result = is_seen && !value.is_null() && invoked != Some(step);
        if has_results || is_result || !matches!(name, "r" | "read" | "rp") {
            steps.push((name, key, value));
        }
    }
    Some(steps)
}

/// Adds what an operation read and wrote. Returns `None` if it is not an operation of registers.
/// Outside transactions, a read of a list is one only if lists are values, and not rows.
fn collect<'a>(
    op: &OpView<'a>,
    is_seen: bool,
    has_lists: bool,
    row: impl Fn(&'a Value) -> &'a Value,
    accesses: &mut Vec<Access<'a>>,
) -> Option<()> {
    // A `cas` that was refused has only read, and may report the value.
    let refused = refusal(op).filter(|_| op.outcome == EventType::Fail && op.verb() == "cas");
    let has_answer = op.outcome == EventType::Ok || refused.is_some();
    let may_read = has_answer || (op.verb() == "cas" && op.outcome != EventType::Fail);
    let (process, begin) = (op.process(), op.invoke.index);
    let mut add = |register, value, writes: bool| {
        if writes || may_read || is_seen {
            let end = op.complete.filter(|_| has_answer || is_seen && !writes).map(|it| it.index);
            let object = (op.key(), register);
            accesses.push(Access { object, process, value, writes, begin, end });
        }
    };
    let output = if is_transaction(op) { Some(best_event(op).value()) } else { op.output() };
    let output = output.unwrap_or(op.input());
    // Transactions can be called `read` and `write` too, as in `long-fork`.
    match if is_transaction(op) { "txn" } else { op.verb() } {
        "read" if !may_read => {}
        "read" if has_lists || output.as_items().is_none() => add(None, output, false),
        "write" => add(None, op.input(), true),
        "cas" if let Some(Some(seen)) = refused => add(None, seen, false),
        "cas" if refused.is_some() => {
            let (object, value) = ((op.key(), None), &Value::Null);
            accesses.push(Access { object, process, value, writes: false, begin, end: None });
        }
        "cas" => {
            let Some([old, new]) = op.input().as_list() else { return Some(()) };
            add(None, old, false);
            // One that replaces a value by itself cannot be the origin of that value.
            // Nor is one that failed the origin of a usual initial value.
            if new != old && (op.outcome != EventType::Fail || !new.is_default()) {
                add(None, new, true);
            }
        }
        "txn" | "init" => {
            let mut own = BTreeSet::new();
            for (name, key, value) in steps(op, is_seen)? {
                match name {
                    "w" | "write" | "insert" | "delete" => {
                        own.insert((key, value));
                        add(Some(key), value, true);
                    }
                    "r" | "read" if own.contains(&(key, value)) => {}
                    "rp" => {
                        let rows = value.as_map().unwrap_or_default().iter();
                        let rows = rows.map(|(name, value)| (row(name), value));
                        for (key, value) in rows.filter(|it| !own.contains(it)) {
                            add(Some(key), value, false);
                        }
                    }
                    "r" | "read" => add(Some(key), value, false),
                    _ => return None,
                }
            }
        }
        _ => return None,
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use crate::support::history_of;

    #[test]
    fn lists_began_with_what_nobody_appended() {
        let earlier = |reads: [&str; 2]| {
            let steps = ["[\"append\",\"x\",4]"].into_iter().chain(reads);
            let txn = |step: &str| ["invoke", "ok"].map(|kind| format!("0 {kind} txn - [{step}]"));
            let history = history_of(steps.flat_map(txn));
            let (assumed, value) = history.with_earlier_writes()?;
            Some(format!("{value}: {} {}", assumed.op(0).input(), assumed.op(1).input()))
        };
        let expected = r#"[1]: [["append","x",1]] [["append","x",2],["append","x",3]]"#;
        assert_eq!(earlier([r#"["r","x",[1,2,3,4]]"#, r#"["r","x",[1]]"#]).unwrap(), expected);
        assert_eq!(earlier([r#"["r","x",[4,5]]"#, r#"["r","y",null]"#]), None);
    }

    #[test]
    fn stale_reads_may_return_a_usual_initial_value() {
        let events = |(at, op): (usize, &str)| {
            let words: Vec<&str> = op.split(' ').collect();
            let (f, key, value) = (words[0], words[1], words[2]);
            let input = if f == "read" { "null" } else { value };
            let output = words.get(4).copied().unwrap_or(value);
            [("invoke", input), (words.get(3).copied().unwrap_or("ok"), output)]
                .map(|(kind, value)| format!(r#"{at} {kind} {f} "{key}" {value}"#))
        };
        for (ops, writes) in [
            ("write x 1; read x 0", 1),
            ("write x 1; read x 9", 0),
            ("read x null; write x 1; read x 0", 0),
            ("read y 9; write x 1; read x 9", 2),
            ("read y 9; write x 9 info; read x 9", 2),
            ("cas x [9,9]", 1),
            ("cas x [0,1] info", 1),
            ("cas x [9,1] info", 0),
            ("read x 7; cas x null fail", 1),
            ("read x 7; get x [] fail", 1),
            (r#"txn x [["r",1,0]] ok null"#, 0),
            (r#"txn x [["r",1,null]] fail [["r",1,[7]]]"#, 0),
            (r#"txn x [["r",1,7]]; txn x [["w",1,2]] ok null"#, 1),
            (r#"txn x [["r",1,[7]]]; txn x [["append",1,2]] ok null"#, 1),
            (r#"txn x [["r",1,[7]]]; txn x [["r",1]] info"#, 1),
        ] {
            let history = history_of(ops.split("; ").enumerate().flat_map(events));
            let (assumed, own) = (history.with_earlier_writes(), history.operations().len());
            let added = assumed.map_or(0, |(whole, _)| whole.operations().len() - own);
            assert_eq!(added, writes, "{ops}");
        }
    }
}
