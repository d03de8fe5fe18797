//! Results that may mean something else: statuses of adds that were refused although they were
//! recorded as `ok`, default values that mean a missing key, and deletes that found nothing.

use super::{ADDS, ASKS, Event, EventType, History, ORIGINAL_PROCESS, OpView, Process, TAKES};
use crate::linearizable::{Returns, last_pieces, refusal, returns, strip_any, success};
use crate::transactions::steps;
use crate::value::Value;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of statuses of which all combinations are tried. If there are more, the
/// adds with the last ones get an unknown outcome.
const STATUSES_MAX: usize = 3;

/// Gives a completed operation an unknown outcome, and a process that no client continues.
fn reopen(events: &mut [Event], op: &OpView<'_>, unused: Process) {
    let (Process::Client(own), Some(end)) = (op.process(), op.end()) else { return };
    let (invoke, own) = (&mut events[op.invoke.index.0 as usize], Value::integer(own.into()));
    let own = op.invoke.field(ORIGINAL_PROCESS).is_none().then(|| (ORIGINAL_PROCESS.into(), own));
    let fields = invoke.extra.take().into_iter().flatten().chain(own);
    (invoke.process, invoke.extra) = (unused, Some(fields.collect()));
    let end = &mut events[end.0 as usize];
    (end.process, end.kind) = (unused, EventType::Info);
    if ASKS.contains(&op.verb()) {
        // The argument of a take would count as a message that it got.
        end.value = if TAKES.contains(&op.verb()) { Value::Null } else { op.input().clone() };
    }
}

/// Returns the positions and keys of the steps with this name and `null`, except those that follow
/// a write of another value to their key.
fn nulls<'a>(op: &OpView<'a>, name: &'a str) -> impl Iterator<Item = (usize, &'a Value)> + use<'a> {
    let mut written = BTreeSet::new();
    steps(op).into_iter().flatten().enumerate().filter_map(move |(at, step)| {
        let [f, key, value @ ..] = step.as_list()? else { return None };
        let is_null = value.iter().all(Value::is_null);
        written.extend((f.as_str()? == "w" && !is_null).then_some(key));
        (f.as_str()? == name && is_null && !written.contains(key)).then_some((at, key))
    })
}

/// Returns the names of the fields of a value that looks like an error; `false` has none.
fn error_form(value: &Value) -> Option<BTreeSet<&Value>> {
    if let Some([first, ..]) = value.as_list() {
        return error_form(first);
    }
    let fields = value.as_map().unwrap_or_default().iter().map(|it| &it.0);
    (value.has_error() || *value == false.into()).then(|| fields.collect())
}

impl History {
    /// Returns a history in which the updates that returned `null` have an unknown outcome, and one
    /// of them. That needs others with a status or a sum, as after a `SET NX` of Redis. Changes
    /// that returned an error are always among them, as are reads if no value looks like one.
    pub fn with_refusals_open(&self) -> Option<(History, OpView<'_>)> {
        let adds = |op: &OpView<'_>| ADDS.contains(&op.verb());
        // A delete has no argument, and nothing to refuse.
        let sets = |op: &OpView<'_>| is_write(op) && !op.input().is_null();
        let updates = || self.ops().filter(|op| adds(op) || sets(op));
        let has_status = |op: &OpView<'_>| {
            let is_status = |it: &Value| {
                matches!(it.items_or_self(), [it] if it.is_success()) || adds(op) && it.is_number()
            };
            op.output().is_some_and(|it| it != op.input() && is_status(it))
                || adds(op) && success(op) == Some(true)
        };
        let names: BTreeSet<_> = updates().filter(has_status).map(|op| op.f()).collect();
        // A register that holds `false`, or has it later in a list, does not return `[false, …]`.
        let stored = self.ops().filter(|op| !ASKS.contains(&op.verb())).flat_map(|op| {
            let parts = op.written().items_or_self().iter().chain([op.written()]);
            parts.filter(move |it| **it != false.into() || !sets(&op) && *it == op.written())
        });
        let initial = self.initial_items().filter(|_| *self.initial() != false.into());
        let stored = stored.chain(initial.flat_map(Value::items_or_self));
        let forms = LazyCell::new(|| stored.filter_map(error_form).collect::<BTreeSet<_>>());
        let (mut used, mut late_inits, mut inits) =
            (BTreeSet::new(), BTreeSet::new(), BTreeMap::new());
        for op in updates().filter(|op| op.outcome != EventType::Fail) {
            if op.f().as_str() != "init" {
                used.insert(op.key());
            } else if used.contains(&op.key())
                || !self.initial().is_null()
                || *inits.entry(op.key()).or_insert(op.input()) != op.input()
            {
                // Only such an `init` can have found a value.
                late_inits.insert(op.position);
            }
        }
        let is_open = |op: &OpView<'_>| match op.output() {
            Some(result) if ASKS.contains(&op.verb()) => {
                result.has_error() && error_form(result).is_some_and(|it| !forms.contains(&it))
            }
            Some(result @ Value::Int(..0)) if op.verb() == "remove" => result != op.input(),
            Some(Value::Null) if adds(op) || sets(op) => {
                names.contains(op.f())
                    || !names.is_empty()
                        && (op.verb() == "cas" || late_inits.contains(&op.position))
            }
            Some(row) if op.verb() == "write" && matches!(row.as_list(), Some([Value::Null])) => {
                sets(op) && row != op.input() && names.contains(op.f())
            }
            Some(Value::Bool(false)) => {
                matches!(op.verb(), "assign" | "compact" | "redrive" | "request" | "subscribe")
            }
            _ => op.returned_error(),
        };
        let open: Vec<_> = self.ops().filter(is_open).collect();
        let (first, mut events) = (*open.first()?, self.events().to_vec());
        for (op, unused) in open.iter().zip(self.unused_processes()) {
            reopen(&mut events, op, unused);
        }
        Some((self.with_events(events.into_iter()), first))
    }

    /// Returns a history for each choice of statuses that may be refusals. In it, the adds with
    /// these statuses have failed; one of them comes with it. All events keep their indices.
    pub fn with_refused_adds(&self) -> Vec<(History, OpView<'_>)> {
        let is_counter = self.results_of_reads().any(|it| it.as_int().is_some());
        let mut unclear = self.unclear_words(is_counter);
        unclear.extend(if is_counter { self.unclear_bits() } else { Vec::new() });
        unclear.extend(self.missing_rows());
        let statuses: BTreeSet<_> = unclear.iter().map(|(_, status)| *status).collect();
        let bit = |(at, status): (usize, _)| (status, 1_usize << at.min(STATUSES_MAX - 1));
        let bits: BTreeMap<&Value, _> = statuses.into_iter().enumerate().map(bit).collect();
        let history = |choice: usize| {
            let mut events = self.events().to_vec();
            let mut refused = unclear.iter().filter(|(_, status)| bits[status] & choice != 0);
            for ((op, status), unused) in refused.clone().zip(self.unused_processes()) {
                events[op.end()?.0 as usize].kind = EventType::Fail;
                if bits.len() > STATUSES_MAX && bits[status] == 1 << (STATUSES_MAX - 1) {
                    reopen(&mut events, op, unused);
                }
            }
            Some((self.with_events(events.into_iter()), refused.next()?.0))
        };
        (1..1 << bits.len().min(STATUSES_MAX)).filter_map(history).collect()
    }

    /// Returns the changes that returned no row, if others return their argument in one.
    /// `RETURNING` does so for a change that had no effect.
    fn missing_rows(&self) -> impl Iterator<Item = (OpView<'_>, &Value)> {
        let is_change = |verb| ADDS.contains(&verb) || matches!(verb, "remove" | "write");
        let changes = self.ops().filter(|op| is_change(op.verb()) && !op.input().is_null());
        let rows = changes.filter_map(|op| Some((op, op.output().filter(|it| *it != op.input())?)));
        let (missing, rows): (Vec<_>, Vec<_>) = rows.partition(|(_, it)| it.cell().is_null());
        let own = rows.iter().filter(|(op, it)| it.cell() == op.input().cell());
        let names: BTreeSet<_> = own.map(|(op, _)| op.f()).collect();
        missing.into_iter().filter(move |(op, _)| names.contains(op.f()))
    }

    /// Returns the history in which adds and removes return the only items of their rows, unless
    /// some return other lists, as contents would be.
    pub fn without_rows(&self) -> Option<History> {
        let removes =
            |op: &OpView<'_>| matches!(op.verb(), "remove" | "delete") && !op.input().is_null();
        let changes = self.ops().filter(|op| ADDS.contains(&op.verb()) || removes(op));
        let changes = changes.filter(|op| op.output() != Some(op.input()) && !op.returned_error());
        let mut rows = changes.filter_map(|op| Some((op, op.output()?.as_list()?))).peekable();
        let mut events = rows.peek().map(|_| self.events().to_vec())?;
        for (op, row) in rows {
            // An append may return the old contents of an empty list.
            let is_row = row.len() == 1 || row.is_empty() && op.verb() != "append";
            let (end, only) = (op.end()?, is_row.then(|| row.first().unwrap_or(&Value::Null))?);
            // A list may be the only step of a transaction.
            events[end.0 as usize].value = only.as_list().is_none().then(|| only.clone())?;
        }
        Some(self.with_events(events.into_iter()))
    }

    /// Returns the history without the first message of each watch from a named revision, if none
    /// of these has changes. They may only confirm the watch, as etcd's `created`.
    pub(crate) fn without_confirmations(&self) -> Option<History> {
        let opens = self.ops().filter(|op| op.verb() == "watch" && op.input().as_int() > Some(0));
        let answers = opens.filter_map(|op| op.end().zip(op.output()?.as_list()?.split_first()));
        let answers: Vec<_> = answers.collect();
        let mut events = (!answers.is_empty() && !self.is_run()).then(|| self.events().to_vec())?;
        for (end, (first, rest)) in answers {
            first
                .as_pair()
                .filter(|(_, changes)| changes.is_null() || changes.is_empty_collection())?;
            events[end.0 as usize].value = Value::list(rest);
        }
        Some(self.with_events(events.into_iter()))
    }

    /// Returns whether a read returned `null`.
    pub(crate) fn reads_null(&self) -> bool {
        self.results_of_reads().any(Value::is_null)
    }

    /// Returns the results of the successful reads.
    pub(crate) fn results_of_reads(&self) -> impl Iterator<Item = &Value> {
        self.ops().filter(|op| op.verb() == "read").filter_map(|op| op.output())
    }

    /// Returns the values that the client may not tell from `null`.
    pub fn default_values(&self) -> BTreeSet<&Value> {
        if self.reads_null() { self.unread_empty_values() } else { self.values_of_missing_keys() }
    }

    /// Returns the empty values that were given but never read. Go, Cassandra and Oracle return
    /// them as `null`. For a list with appends, the two are the same anyway.
    fn unread_empty_values(&self) -> BTreeSet<&Value> {
        let writes = || self.ops().filter(is_write);
        let done = writes().filter(|op| op.outcome != EventType::Fail);
        let old = done.clone().filter(|op| op.verb() == "cas").filter_map(|op| expected(&op));
        let initial = writes().next().map(|_| self.initial());
        let given = done.map(|op| op.written()).chain(old).chain(initial);
        let is_empty = |it: &&Value| it.is_empty_collection() || it.as_str() == Some("");
        let mut empty: BTreeSet<_> = given.filter(is_empty).collect();
        let has_lists = self.names().contains("append");
        empty.retain(|it| !has_lists && self.results_of_reads().all(|seen| seen != *it));
        empty
    }

    /// Returns the default values that may mean a missing key. A key may be missing after a delete,
    /// or if a `cas` expects `null` and nobody wrote that.
    fn values_of_missing_keys(&self) -> BTreeSet<&Value> {
        let writes = || self.ops().filter(is_write);
        let mut deleted = BTreeMap::new();
        for op in writes().filter(|op| op.written().is_null() && op.outcome != EventType::Fail) {
            deleted.entry(op.key()).or_insert(op.invoke.time());
        }
        let is_timed = LazyCell::new(|| self.has_real_time() && self.in_order_of_times().is_none());
        let may_follow = |op: &OpView<'_>| {
            let end = op.complete.filter(|_| op.outcome != EventType::Info && *is_timed);
            deleted.get(&op.key()).is_some_and(|at| end.is_none_or(|end| *at <= end.time()))
        };
        let creates = writes().any(|op| op.verb() == "cas" && expected(&op) == Some(&Value::Null));
        let done = writes().filter(|op| op.outcome != EventType::Fail);
        // For a list with appends, `[]` and `null` are the same anyway.
        let has_lists = self.names().contains("append");
        if deleted.is_empty() && !creates {
            return BTreeSet::new();
        }
        let (mut written, mut holders) = (BTreeMap::new(), BTreeSet::new());
        for op in done.filter(|op| op.written().is_default()) {
            holders.insert(op.written());
            if op.outcome == EventType::Ok {
                let end = written.entry((op.key(), op.written())).or_insert(op.end());
                *end = op.end().min(*end);
            }
        }
        let was_written = |op: &OpView<'_>, value| {
            let write = written.get(&(op.key(), value));
            write.is_some_and(|end| *end < Some(op.invoke.index) && *is_timed)
        };
        // In a lease, `null` is the missing key, and 0 is a holder like any other.
        let is_lease = creates && self.results_of_reads().next().is_none();
        // An empty text in a refusal is no message if it is also read.
        let empty = self.results_of_reads().find(|it| it.as_str() == Some(""));
        let defaults = self.ops().filter_map(|op| {
            let detail = || op.complete?.error()?.as_list()?.get(1).filter(|it| Some(*it) == empty);
            let found = match op.verb() {
                "cas" if op.outcome == EventType::Fail => refusal(&op)?.or_else(detail),
                "cas" => expected(&op).filter(|it| !(is_lease && holders.contains(it))),
                verb => op.output().filter(|_| verb == "read"),
            };
            found
                .filter(|it| it.is_default() && !(has_lists && it.as_items().is_some()))
                .filter(|it| may_follow(&op) || creates && !was_written(&op, it))
        });
        defaults.collect()
    }

    /// Returns this history with `null` in place of the values that may mean a missing key, and
    /// these values as text. All events keep their indices.
    pub fn with_default_as_null(&self) -> Option<(History, String)> {
        let defaults = self.default_values();
        let names =
            defaults.iter().map(ToString::to_string).reduce(|a, b| format!("{a} or {b}"))?;
        let is_missing = |value: &Value| value.is_null() || defaults.contains(value);
        let clear = |value: &mut Value| {
            if is_missing(value) {
                *value = Value::Null;
            }
        };
        let mut events = self.events().to_vec();
        for op in self.ops() {
            // A refused `cas` may have distinguished the two values.
            let is_void = expected(&op).is_some_and(is_missing)
                && refusal(&op).flatten().is_none_or(is_missing);
            for index in op.end().into_iter().chain([op.invoke.index]) {
                let Event { f, value, error, .. } = &mut events[index.0 as usize];
                error.take_if(|_| is_void);
                // Without its value, an `init` would be no write.
                if f.as_str() == "init" && op.verb() == "write" {
                    *f = "write".into();
                }
                match op.verb() {
                    // Beside the argument `null`, a status would look like the written value.
                    "write" if defaults.contains(op.input()) && value.cell().is_success() => {
                        *value = Value::Null;
                    }
                    "write" if value != op.input() => {}
                    "read" | "write" => clear(value),
                    "cas" => {
                        let found = error.as_mut().filter(|_| refusal(&op).flatten().is_some());
                        for pair in [value].into_iter().chain(found) {
                            if let Value::List(pair) = pair {
                                pair.iter_mut().for_each(clear);
                            }
                        }
                    }
                    _ => {}
                }
            }
        }
        let mut history = self.with_events(events.into_iter());
        if defaults.contains(self.initial()) {
            history.set_initial(Value::Null);
        }
        Some((history, names))
    }

    /// Returns a history without the writes of `null` by transactions that have no result, and
    /// without the reads that may have seen them, or `None` if there are no such writes. Each of
    /// these steps becomes a read of a key that nobody writes.
    pub fn without_open_clears(&self) -> Option<History> {
        self.may_have_step(&["w"], |name, value| name == "w" && value.is_null()).then_some(())?;
        let is_open = |op: &OpView<'_>| {
            op.outcome != EventType::Fail && op.output().is_none_or(Value::is_null)
        };
        let open = || self.ops().filter(is_open);
        let keys = open().flat_map(|op| nulls(&op, "w").map(move |(_, key)| (op.key(), key)));
        let cleared: BTreeSet<_> = keys.collect();
        let first = open().find(|op| nulls(op, "w").next().is_some())?;
        let step = |f: &str, key: &str, value| Value::list([f.into(), key.into(), value]);
        let mut events = self.events().to_vec();
        for op in self.ops() {
            let own = nulls(&op, if is_open(&op) { "w" } else { "r" });
            for (at, _) in own.filter(|(_, key)| cleared.contains(&(op.key(), *key))) {
                for index in op.end().into_iter().chain([op.invoke.index]) {
                    if let Value::List(steps) = &mut events[index.0 as usize].value
                        && let Some(old) = steps.get_mut(at)
                    {
                        *old = step("r", "(omitted)", self.initial().clone());
                    }
                }
            }
        }
        // A first transaction shows that the other writes of `null` are still clears.
        let value = Value::list(["w", "r"].map(|f| step(f, "(cleared)", Value::Null)));
        let (process, time) = (self.unused_processes().next()?, events.first()?.time);
        let begin = Event { process, time, value, extra: None, ..first.invoke.to_event() };
        let added = [begin.clone(), Event { kind: EventType::Ok, ..begin }];
        Some(self.with_events(added.into_iter().chain(events)))
    }

    /// Returns a test for adds. A word that an `append` to a text returns is no status if it ends
    /// with some argument, because it may be the whole text.
    fn is_add(&self) -> impl Fn(&OpView<'_>) -> bool {
        let is_text = |result: &Value| result.as_str().is_some();
        let has_texts = self.names().contains("append") && self.results_of_reads().any(is_text);
        let arguments = self.ops().map(|op| op.input()).chain([self.initial()]);
        let strip = LazyCell::new(|| strip_any(arguments));
        let is_contents =
            move |it: &str| it.is_empty() || strip(it).or(strip(it.trim_end())).is_some();
        move |op| match op.verb() {
            "append" => {
                let result = op.output().filter(|it| has_texts && *it != op.input() && !it.is_ok());
                !result.and_then(Value::as_str).is_some_and(&is_contents)
            }
            verb => ADDS.contains(&verb),
        }
    }

    /// Returns the items of the initial value, and those of whole collections that were written.
    fn items_without_adds(&self) -> BTreeSet<&Value> {
        let written = self.ops().filter(|op| op.verb() == "write").map(|op| op.input());
        written.flat_map(Value::items_or_self).chain(self.initial_items()).collect()
    }

    /// Returns the initial value or its items, also those of each key.
    pub(crate) fn initial_items(&self) -> impl Iterator<Item = &Value> {
        let of_keys = self.initial().as_map().into_iter().flatten().map(|it| &it.1);
        of_keys.chain([self.initial()]).flat_map(Value::items_or_self)
    }

    /// Returns the adds that were recorded as `ok`, with their results.
    fn adds(&self) -> impl Iterator<Item = (OpView<'_>, &Value)> {
        self.ops().filter(self.is_add()).filter_map(|op| Some((op, op.output()?)))
    }

    /// Returns the adds of a counter that return no sums, if their results are both 0 and 1.
    fn unclear_bits(&self) -> Vec<(OpView<'_>, &Value)> {
        let meanings = returns(self);
        let is_status =
            |op: &OpView<'_>| meanings.get(op.f()).is_some_and(|it| *it != Returns::Sums);
        let mut adds: Vec<_> =
            self.adds().filter(|(op, it)| is_status(op) && it.as_int().is_some()).collect();
        let results: BTreeSet<_> = adds.iter().filter_map(|(_, result)| result.as_int()).collect();
        let differ = adds.iter().any(|(op, _)| meanings[op.f()] != Returns::Amounts);
        adds.retain(|(op, _)| {
            meanings[op.f()] == Returns::Bits || differ && results.iter().eq(&[0, 1])
        });
        adds
    }

    /// Returns whether enqueues, pushes or appends return several codes, such as 0 and 1 or 0 and
    /// -1, instead of their items.
    fn enqueues_return_codes(&self) -> bool {
        // The adds of a set return whether the element was new.
        let is_queue =
            self.verbs().iter().any(|it| matches!(*it, "dequeue" | "peek" | "poll" | "pop"));
        let is_enqueue = |verb| is_queue || matches!(verb, "enqueue" | "push" | "append");
        let is_code = |it: &Value| !matches!(it, Value::Null | Value::Bool(false));
        let all = || self.adds().filter(|(op, it)| is_enqueue(op.verb()) && is_code(it));
        let results: BTreeSet<_> = all().filter_map(|(_, result)| result.as_int()).collect();
        results.len() > 1
            && results.iter().all(|result| *result <= 1)
            && all().any(|(op, result)| result != op.input())
    }

    /// Returns the adds with words such as `"full"` or -1, if the results differ. A text with a
    /// digit is an identifier, unless it repeats. A word means success if it is `ok`, or if an item
    /// was found whose only add had it.
    fn unclear_words(&self, is_counter: bool) -> Vec<(OpView<'_>, &Value)> {
        let (are_codes, is_add) = (self.enqueues_return_codes(), self.is_add());
        // The adds of a counter may return negative sums.
        let subtracts = |op: OpView<'_>| op.f().as_str().starts_with("dec");
        let has_sums = is_counter
            || self.ops().any(subtracts)
            || self.ops().all(|op| op.verb() == "add" || op.output().is_none());
        let is_status =
            |it: &Value| it.as_str().is_some() || !has_sums && matches!(it, Value::Int(..0));
        let texts =
            || self.adds().filter(|(op, it)| are_codes || is_status(it) && *it != op.input());
        let (mut counts, mut by_item) = (BTreeMap::new(), BTreeMap::new());
        for (_, text) in texts() {
            *counts.entry(text).or_insert(0) += 1;
        }
        // Without an `ok`, the word that all of many adds with one name return means success.
        let mut by_name = BTreeMap::new();
        for (op, result) in self.adds().filter(|_| !counts.is_empty()) {
            let (word, count) = by_name.entry(op.f()).or_insert((Some(result), 0));
            (*word, *count) = (word.filter(|word| *word == result), *count + 1);
        }
        let is_alone = by_name.len() == 1;
        let has_ok = !counts.is_empty()
            && self.adds().any(|(op, it)| {
                it.is_ok() || success(&op) == Some(true) || op.verb() == "add" && it.is_number()
            });
        let usual = by_name.values().filter(|it| !has_ok && (is_alone || it.1 > 2));
        let usual: Vec<_> = usual.map(|it| it.0).collect();
        counts.retain(|word, count| {
            let text = word.as_str().unwrap_or_default();
            let is_word = *count > 1 || !text.contains(char::is_numeric);
            is_word && !usual.contains(&Some(word)) && !word.is_ok()
        });
        for op in self.ops().filter(&is_add).filter(|_| !counts.is_empty()) {
            by_item
                .entry((op.key(), op.input()))
                .and_modify(|it| *it = None)
                .or_insert(op.output());
        }
        // An initial or a written item may be found although its add was refused.
        let old = self.items_without_adds();
        by_item.retain(|(_, item), _| !old.contains(item));
        let found =
            || self.ops().filter(|op| !is_add(op)).filter_map(|op| Some((op, op.output()?)));
        for (op, result) in found().filter(|_| !is_counter && !by_item.is_empty()) {
            let result = match op.verb() {
                "contains" | "remove" | "delete" if success(&op) == Some(true) => op.input(),
                "contains" | "remove" | "delete" => continue,
                _ => result,
            };
            let whole = (op.verb() != "read").then_some(result);
            let parts = result.as_items().filter(|_| !by_item.contains_key(&(op.key(), result)));
            for item in parts.unwrap_or_default().iter().chain(whole) {
                if let Some(Some(status)) = by_item.get(&(op.key(), item)) {
                    counts.remove(status);
                }
            }
        }
        let keys = (!are_codes && !counts.is_empty()).then(|| self.by_key());
        for group in keys.iter().flat_map(super::Partition::groups) {
            for piece in last_pieces(&group).iter().filter_map(Value::as_list).flatten() {
                if let Some(Some(status)) = by_item.get(&(group.key, piece)) {
                    counts.remove(status);
                }
            }
        }
        texts().filter(|(_, text)| counts.contains_key(text)).collect()
    }
}

fn is_write(op: &OpView<'_>) -> bool {
    matches!(op.verb(), "write" | "cas")
}

/// Returns the value that a `cas` expects.
fn expected<'a>(op: &OpView<'a>) -> Option<&'a Value> {
    op.input().as_list()?.first()
}
