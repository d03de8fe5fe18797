//! Finds out whether operations or arguments that a history lacks may explain its violations.

use super::{UNCAUSED, has_appends, is_garbage, is_repeat, lacks_steps};
use quorate_checkers::ambiguity::accesses;
use quorate_checkers::final_phase::{self, FINAL_PHASE, RUN_ENDED};
use quorate_checkers::format::COBRA_DELETE;
use quorate_checkers::history::{ADDS, ASKS, EventType, History, OpView, TAKES};
use quorate_checkers::linearizable::{self, ModelKind};
use quorate_checkers::transactions::{Workload, request};
use quorate_checkers::value::Value;
use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::mem::discriminant;
use std::slice;

const STATUSES: &str = "An operation lacks its invocation, and its result may be a status, a sum or \
                        a token instead of its argument. Check the whole history, with invocations";
const EXCERPT: &str = "The history is an excerpt, and may show effects of operations that it does \
                       not contain. Check the whole history. If no change is missing, say with \
                       --initial what the database held (`null` for nothing)";
const PAIRS: &str = "The history has gaps, and a completion has another value than its invocation, \
                     so it may be that of a later operation. Check the whole history";
const NUMBER: &str = "The history is an excerpt, so the count is unknown. Check the whole \
                      history, or give the initial count with --initial";
const STEPS: &str = "A transaction lists no steps, and may have made the changes that were read. \
                     Record its steps, even if it fails or times out";
const ROWS: &str = "An `init` timed out and lists no rows, but may have added those that were \
                    read. Record its rows in its invocation";

/// The types of anomaly that later reads of the final phase can refute.
const OF_LAST_READS: [&str; 5] = [
    "diverged",
    "lost-element",
    "missing-element",
    "resurrected-element",
    "unavailable-after-heal",
];

/// Returns why the operations that an excerpt lacks may explain its violations. `found` are their
/// types, and `certain` those that remain in every reading.
pub(in crate::checking) fn of_excerpt(
    history: &History,
    objects: &[ModelKind],
    found: &[String],
    certain: &[String],
) -> Option<String> {
    // The checker of timestamps reports the same read again.
    let is_same = |kind: &String| is_garbage(kind) || kind == "stale-snapshot-read";
    let needs_write = found.iter().any(|kind| is_garbage(kind)) && certain.iter().all(is_same);
    // A delete leaves no value that would show it.
    let has_rows = LazyCell::new(|| Workload::guess(history) == Ok(Workload::ClosedPredicate));
    let may_repeat = found.iter().any(|it| is_repeat(it))
        && certain.iter().all(|it| is_repeat(it) || is_same(it));
    let may_explain =
        |op: OpView<'_>| needs_write || op.outcome != EventType::Fail && (may_repeat || *has_rows);
    if let Some(op) = history.ops().find(|op| lacks_steps(*op) && may_explain(*op)) {
        return Some(if op.f().as_str() == "init" { ROWS } else { STEPS }.to_owned());
    }
    let counts = objects.contains(&ModelKind::Counter) || objects.contains(&ModelKind::Semaphore);
    if may_lack_arguments(history, counts) {
        return Some(STATUSES.to_owned());
    }
    // No earlier operation explains a transaction that contradicts itself.
    if !is_excerpt(history) || certain.iter().any(|kind| kind == "internal") {
        return None;
    }
    if counts {
        return Some(NUMBER.to_owned());
    }
    if history.has_gaps() && history.ops().any(|op| changes_argument(&op)) {
        return Some(PAIRS.to_owned());
    }
    let has = |f: &str| final_phase::nemesis_events(history, f).next().is_some();
    if has(FINAL_PHASE) && !has(RUN_ENDED) {
        return Some("The excerpt ends within the final phase. Check the whole history".to_owned());
    }
    // The last reads may be in the gaps, or after the end.
    let lacks_reads = history.has_gaps() || final_phase::begin(history).is_none();
    // After a gap, such a failure may be that of a later transaction.
    let fails_otherwise = |op: OpView<'_>| {
        op.outcome == EventType::Fail
            && op.complete.is_some_and(|end| end.value() != op.input() || end.value().is_null())
    };
    let is_uncaused = |kind: &String| {
        UNCAUSED.contains(&kind.as_str())
            || lacks_reads && OF_LAST_READS.contains(&kind.as_str())
            || matches!(kind.as_str(), "G1a" | "dirty-update")
                && history.has_gaps()
                && history.ops().any(fails_otherwise)
    };
    // Such an effect may also come between the last reads of two replicas, or before a snapshot.
    let may_follow = |kind: &String| {
        is_uncaused(kind) || matches!(kind.as_str(), "diverged" | "stale-snapshot-read")
    };
    let lacks_causes = found.iter().any(is_uncaused) && certain.iter().all(may_follow);
    (lacks_causes || may_lack_takes(history, objects) || may_repeat_earlier_writes(history))
        .then(|| EXCERPT.to_owned())
}

/// Checks whether operations may be missing. That is also so if a change of unknown outcome lacks
/// its invocation: its completion may have a message such as `timed-out` in place of the argument.
pub(in crate::checking) fn is_excerpt(history: &History) -> bool {
    let hides = |op: OpView<'_>| {
        op.outcome == EventType::Info && op.verb() != "read" && op.lacks_invocation()
    };
    history.is_excerpt() || history.ops().any(hides)
}

/// Checks whether a completion that usually repeats the argument has another value of its type. A
/// gap may have hidden the end of one operation and the beginning of the next.
fn changes_argument(op: &OpView<'_>) -> bool {
    let is_change = ADDS.contains(&op.verb()) || op.verb() == "write";
    let repeats = |it: &Value| {
        (is_change || op.outcome == EventType::Fail) && discriminant(it) == discriminant(op.input())
            || op.verb() == "echo" && op.outcome == EventType::Ok
    };
    op.complete.is_some_and(|end| end.value() != op.input() && repeats(end.value()))
}

/// Checks whether a result that the reader copied into a missing invocation may be no argument.
/// Nothing shows that for a lock, or for an object that `counts`.
fn may_lack_arguments(history: &History, counts: bool) -> bool {
    let is_unclear = |op: OpView<'_>| match op.verb() {
        "acquire" | "release" => counts || !matches!(op.input(), Value::Null | Value::Bool(_)),
        f => counts && f == "add",
    };
    let mut cut = history.ops().filter(|op| op.outcome != EventType::Fail && op.lacks_invocation());
    cut.any(is_unclear) || ADDS.into_iter().chain(["write"]).any(|f| may_lack_value(history, f))
}

/// Checks whether a successful `f` without its invocation may have a status in place of its value.
/// All values must be of one type. If others have invocations, all must return their arguments.
/// Otherwise, writes must differ or be found. Items must do both, and not look like growing lists.
fn may_lack_value(history: &History, f: &str) -> bool {
    let done = || history.ops().filter(|op| op.outcome == EventType::Ok);
    let (cut, whole): (Vec<_>, Vec<_>) =
        done().filter(|op| op.verb() == f).partition(OpView::lacks_invocation);
    let Some(first) = cut.first().map(OpView::input) else { return false };
    let is_status = |it: &Value| matches!(it, Value::Bool(_) | Value::Null) || it.has_error();
    if cut.iter().any(|op| is_status(op.input()))
        || cut.iter().chain(&whole).any(|op| op.input().kind() != first.kind())
    {
        return true;
    } else if !whole.is_empty() {
        return whole.iter().any(|op| op.output() != Some(op.input()));
    }
    let results: BTreeSet<_> = cut.iter().map(|op| (op.key(), op.input())).collect();
    let finds = |op: OpView<'_>| {
        let found = match (op.verb(), op.input()) {
            ("cas", Value::List(both)) => both.first().unwrap_or(op.input()),
            // Its value may be the same status.
            (f, _) if op.lacks_invocation() && !ASKS.contains(&f) => return false,
            (f, input) => op.output().filter(|_| ASKS.contains(&f)).unwrap_or(input),
        };
        let items = found.as_items().unwrap_or_default().iter();
        items.chain([found, op.input()]).any(|item| results.contains(&(op.key(), item)))
    };
    let mut others = done().filter(|op| op.verb() != f);
    if f == "write" && !linearizable::has_rows(history) {
        // As a status, 1 means success, and no written value explains a read of `null`.
        let is_blank = |op: OpView<'_>| op.verb() == "read" && op.output() == Some(&Value::Null);
        return cut.iter().all(|op| op.input() == first)
            && !(*first == Value::Int(1) && others.clone().all(is_blank))
            && !others.any(finds);
    }
    let pairs = results.iter().zip(results.iter().skip(1)).filter(|(old, new)| old.0 == new.0);
    let longer = pairs.clone().filter(|(old, new)| extends(new.1, old.1)).count();
    results.len() < cut.len() || f == "append" && 2 * longer > pairs.count() || !others.any(finds)
}

/// Checks whether a text or a list begins with another one.
fn extends(new: &Value, old: &Value) -> bool {
    new.as_str().zip(old.as_str()).is_some_and(|(new, old)| new.starts_with(old))
        || new.as_list().zip(old.as_list()).is_some_and(|(new, old)| new.starts_with(old))
}

/// Checks whether an excerpt tries to write a value that it has tried or read before, or has a list
/// with the same element twice. If values repeat, any read may have seen a write from before the
/// excerpt. That also holds if the indices have gaps: unless they are marked `from-start`, all
/// operations of one key look the same as its last ones.
fn may_repeat_earlier_writes(history: &History) -> bool {
    let has_lists = has_appends(history) || history.ops().any(|op| op.verb() == "add");
    let has_takes = has_takes(history);
    let mut seen = BTreeSet::new();
    for event in history.events() {
        let Some(op) = history.op_at(event.index) else { continue };
        let steps = if event.kind() == EventType::Invoke { request(&op) } else { event.value() };
        for (f, key, value) in accesses(&op, steps) {
            let one = slice::from_ref(value);
            let values = match (event.kind(), f) {
                (EventType::Invoke, "enqueue" | "push" | "insert") if !value.is_null() => one,
                (EventType::Invoke, "add" | "append" | "send")
                | (EventType::Ok, "dequeue" | "pop" | "poll") => one,
                (EventType::Invoke, "write" | "w") | (EventType::Ok, "read" | "r") => {
                    value.as_items().filter(|_| has_lists).unwrap_or(one)
                }
                (EventType::Invoke, "cas") if let Some([_, new @ ..]) = value.as_list() => new,
                (EventType::Ok, "cas") if let Some([old @ .., _]) = op.input().as_list() => old,
                _ => continue,
            };
            if BTreeSet::from_iter(values).len() < values.len() {
                return true;
            }
            let (writes, own) = (event.kind() == EventType::Invoke, Some(op.process()));
            for value in values {
                let entry = |client| (op.key(), key, value, client);
                if writes && (seen.contains(&entry(None)) || seen.contains(&entry(own))) {
                    return true;
                }
                // If nothing is removed, a second add of an element changes nothing.
                if f != "add" || has_takes {
                    // Without real time, only a client's own reads precede its writes.
                    seen.insert(entry(own.filter(|_| !writes && !history.has_real_time())));
                }
            }
        }
    }
    false
}

/// Checks whether an operation takes items out of an object.
fn has_takes(history: &History) -> bool {
    history.ops().any(|op| TAKES.contains(&op.verb()))
}

/// Checks whether an operation that an excerpt lacks may have taken something away. No later read
/// names such an operation, as it would name a write.
fn may_lack_takes(history: &History, objects: &[ModelKind]) -> bool {
    use ModelKind::{PriorityQueue, Queue, Set, Stack, UnorderedQueue};
    let is_any = |kinds: &[ModelKind]| objects.iter().any(|kind| kinds.contains(kind));
    let has_lists = has_appends(history);
    let is_empty = |it: &Value| matches!(it.as_items(), Some([])) || it.as_str() == Some("");
    let clears = |(f, _, value): (&str, Option<&Value>, &Value)| match f {
        "w" if value.as_int().map(i128::from) == Some(COBRA_DELETE) => true,
        "write" | "w" => value.is_null() || has_lists && is_empty(value),
        "cas" => matches!(value.as_list(), Some([_, Value::Null])),
        _ => matches!(f, "dequeue" | "drain"),
    };
    // These take whatever they find, so even one from before the excerpt may take what it added.
    let takes_blindly = is_any(&[PriorityQueue, Queue, Stack, UnorderedQueue])
        || history.ops().any(|op| accesses(&op, request(&op)).any(clears))
        || Workload::guess(history) == Ok(Workload::ClosedPredicate);
    // Without the invocation, the value may be a message or a status instead of what was removed.
    let hides_item =
        |op: OpView<'_>| matches!(op.verb(), "delete" | "remove") && op.outcome != EventType::Fail;
    let takes = objects.contains(&Set)
        || has_takes(history)
        || history.ops().any(|op| matches!(op.verb(), "acquire" | "range" | "release" | "watch"));
    takes_blindly
        || takes && history.has_gaps()
        || history.ops().filter(OpView::lacks_invocation).any(hides_item)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checking::doubts::tests::log;

    #[test]
    fn a_token_is_no_number_of_permits() {
        let why = of_excerpt(&log("0 :ok :acquire 9\n"), &[ModelKind::Semaphore], &[], &[]);
        assert_eq!(why.as_deref(), Some(STATUSES));
    }

    #[test]
    fn a_status_is_no_item() {
        for (adds, seen, is_doubted) in [
            ("1 :ok :add true\n0 :invoke :add 1\n0 :ok :add true", "[1]", true),
            ("1 :ok :enqueue 7\n0 :invoke :enqueue 1\n0 :ok :enqueue 8", "[1]", true),
            ("1 :ok :write true\n0 :invoke :write 1\n0 :ok :write true", "[1]", true),
            ("1 :ok :add 2\n0 :invoke :add 1\n0 :ok :add 1", "[]", false),
            ("0 :invoke :add 1\n0 :ok :add true", "[]", false),
            ("1 :ok :add false\n0 :invoke :add 1\n0 :ok :add 1", "[1]", true),
            ("1 :ok :broadcast :ok", "[3]", true),
            ("1 :ok :append 1\n2 :ok :append 1", "[1 2]", true),
            ("1 :ok :add 1\n2 :ok :add 2", "[1]", false),
        ] {
            let text = format!("{adds}\n0 :invoke :read nil\n0 :ok :read {seen}\n");
            assert_eq!(may_lack_arguments(&log(&text), false), is_doubted, "{text}");
        }
    }

    #[test]
    fn a_status_is_no_value() {
        for (written, seen, is_doubted) in [
            ("true true", "2", true),
            ("1 1", "2", true),
            ("true", "2", true),
            ("1", "2", true),
            ("1 3", "2", false),
            ("1", "nil", false),
        ] {
            let writes = written.split(' ').flat_map(|value| ["0 :ok :write ", value, "\n"]);
            let text = writes.chain(["0 :ok :read ", seen, "\n"]).collect::<String>();
            assert_eq!(may_lack_value(&log(&text), "write"), is_doubted, "{text}");
        }
    }

    #[test]
    fn only_an_invocation_says_what_was_removed() {
        for (remove, is_doubted) in [
            (r#":info :remove "no-answer""#, true),
            (r#":ok :remove "OK""#, true),
            (r#":fail :remove "busy""#, false),
            (":ok :remove 2", true),
        ] {
            let rest = "0 :invoke :add 1\n0 :ok :add 1\n0 :invoke :read nil\n0 :ok :read []";
            let text = format!("1 {remove}\n{rest}\n");
            let kinds = ["nonlinearizable".to_owned()];
            let why = of_excerpt(&log(&text), &[], &kinds, &kinds);
            assert_eq!(why.is_some(), is_doubted, "{text}");
        }
    }

    #[test]
    fn a_transaction_without_steps_may_have_written_anything() {
        for (end, is_doubted) in
            [(":info :txn []", true), (":info :txn [[:w 1 1]]", false), (":ok :txn []", false)]
        {
            let text = format!("0 :invoke :txn []\n0 {end}\n");
            let kinds = ["garbage-read".to_owned()];
            let why = of_excerpt(&log(&text), &[], &kinds, &kinds);
            assert_eq!(why.as_deref() == Some(STEPS), is_doubted, "{text}");
        }
    }
}
