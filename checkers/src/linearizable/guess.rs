//! Guesses which objects a history is about, from its operations, their arguments and their
//! results.
//!
//! Usually one object fits. Several fit if their operations have the same names and differ only
//! in how results are checked. For example, reads that all return 0 are valid for a counter, but
//! not for a register, which is initially `null`. An `acquire` may belong to a lock with or
//! without an owner, or to a semaphore. In such cases there is a verdict only if it is the same
//! for all of these objects.

use super::describe::success;
use super::objects::{holder_names, lock_client, lock_input, permits_were_available};
use super::options::CROWDED;
use super::report::check;
use super::variant::crash;
use super::{ModelKind, Options};
use crate::history::{EventType, History, OpView, Process};
use crate::invariants::feed::is_feed;
use crate::value::Value;
use crate::verdict::{CheckerReport, Valid};
use std::collections::{BTreeMap, BTreeSet};

/// Object types, each with all its operations.
const OPERATIONS: [(ModelKind, &[&str]); 7] = [
    (ModelKind::Register, &["read", "write", "cas"]),
    (ModelKind::AppendList, &["append", "read", "write"]),
    (ModelKind::Queue, &["enqueue", "dequeue", "peek"]),
    (ModelKind::Stack, &["push", "pop", "peek"]),
    (ModelKind::PriorityQueue, &["insert", "poll", "peek"]),
    (ModelKind::Set, &["add", "remove", "contains"]),
    (ModelKind::Mutex, &["acquire", "release"]),
];

/// Returns the objects that a history may be about, the most likely first. Empty if no object has
/// all of the operations, or if there are none. `add` and `read` mean a counter if reads return
/// numbers, otherwise a grow-only set.
pub fn guess(history: &History) -> Vec<ModelKind> {
    let names = history.verbs();
    if names.is_empty() {
        return Vec::new();
    }
    let within = |known: &[&str]| names.iter().all(|name| known.contains(name));
    let known = OPERATIONS.iter().find(|(_, known)| within(known)).map(|(kind, _)| *kind);
    match known {
        Some(ModelKind::Mutex) => locks(history),
        Some(ModelKind::Register) if has_rows(history) => Vec::new(),
        Some(ModelKind::Register) if !names.contains("cas") => registers(history),
        Some(ModelKind::Set) if history.ops().any(|op| op.f().as_str() != op.verb()) => {
            vec![ModelKind::Counter]
        }
        Some(ModelKind::Set)
            if may_return_sums(history) && history.initial().as_items().is_none() =>
        {
            let is_count = history.initial().is_number();
            [ModelKind::Counter].into_iter().chain((!is_count).then_some(ModelKind::Set)).collect()
        }
        Some(ModelKind::AppendList) if !names.contains("read") && is_feed(history) => Vec::new(),
        Some(ModelKind::AppendList) if has_text(history) => vec![ModelKind::AppendString],
        Some(kind) => vec![kind],
        None if within(&["txn"]) && uses_long_names(history) => vec![ModelKind::MultiRegister],
        None if within(&["add", "read"]) => counters_and_sets(history),
        None => Vec::new(),
    }
}

/// Returns the objects that `add` and `read` may be about. A read of `null` fits both a counter and
/// a set, so it does not show which one gets the numbers.
fn counters_and_sets(history: &History) -> Vec<ModelKind> {
    let needs_counter = |op: OpView<'_>| match op.verb() {
        "read" => op.output().is_some_and(is_number),
        _ => op.f().as_str() != "add",
    };
    let needs_set = |op: OpView<'_>| match op.verb() {
        "read" => op.output().is_some_and(|result| !result.is_null() && !result.has_error()),
        _ => !op.input().is_number() && !op.input().is_null(),
    };
    if history.ops().any(needs_counter) {
        vec![ModelKind::Counter]
    } else if history.initial().as_items().is_some() || history.ops().any(needs_set) {
        vec![ModelKind::GrowOnlySet]
    } else if history.initial().is_number() {
        vec![ModelKind::Counter]
    } else {
        vec![ModelKind::GrowOnlySet, ModelKind::Counter]
    }
}

fn is_number(value: &Value) -> bool {
    value.is_number() || value.as_str().is_some_and(|it| it.parse::<i64>().is_ok())
}

/// Returns whether all operations add numbers, and one returns neither its argument nor 0 or 1.
/// That may be the sum of a counter, or something that a set does not define, such as a revision.
/// If a negative number or a fraction is added, 0 and 1 are likely sums, too.
fn may_return_sums(history: &History) -> bool {
    let may_sum_to_bit = history
        .ops()
        .any(|op| !matches!(op.input(), Value::Int(0..) | Value::BigInt(_) | Value::Null));
    let is_sum = |op: OpView<'_>| {
        let result = op.output().filter(|result| *result != op.input());
        result
            .is_some_and(|it| is_number(it) && (may_sum_to_bit || !matches!(it, Value::Int(0 | 1))))
    };
    history.ops().all(|op| op.verb() == "add" && (op.input().is_number() || op.input().is_null()))
        && history.ops().any(is_sum)
}

/// Returns whether a string was read or written as a whole.
fn has_text(history: &History) -> bool {
    history.ops().any(|op| match op.verb() {
        "read" => op.output().and_then(Value::as_str).is_some(),
        verb => verb == "write" && op.input().as_str().is_some(),
    })
}

/// Returns whether writes insert rows, which reads return as a list. These are no registers.
pub fn has_rows<'h>(history: &'h History) -> bool {
    let inserts = |op: OpView<'_>| op.verb() == "write" && op.input().as_list().is_none();
    let has_list = |op: OpView<'_>| op.output().and_then(Value::as_list).is_some();
    let scans = || history.ops().filter(|op| op.verb() == "read" && has_list(*op));
    let writes = || history.ops().filter(|op| op.verb() == "write");
    // Deletes empty lists, unless lists have no key, have deleted keys, or change otherwise.
    let deletes_rows = || {
        let keys: BTreeSet<_> = writes().filter_map(|op| op.key()).collect();
        let (mut first, initial) = (BTreeMap::new(), history.initial().as_list());
        let is_table = |op: OpView<'h>| {
            let (Some(key), list) = (op.key(), op.output().and_then(Value::as_list)) else {
                return true;
            };
            let is_deleted = keys.contains(key);
            let mut items = list.into_iter().flatten();
            !is_deleted && items.any(|item| keys.contains(item))
                || !(is_deleted && list == Some(&[]))
                    && *first.entry(key).or_insert(initial.or(list)) != list
        };
        !keys.is_empty() && scans().any(is_table)
    };
    // In EDN, rows may come as a set, unless sets are what is written.
    let is_set = |value: &Value| matches!(value, Value::Set(_));
    let finds_sets = || {
        let mut found = history.results_of_reads().filter(|it| !it.is_null()).peekable();
        found.peek().is_some() && found.all(is_set) && !writes().any(|op| is_set(op.input()))
    };
    history.ops().all(|op| op.verb() == "read" || inserts(op))
        && (scans().next().is_some() || finds_sets())
        && (writes().any(|op| !op.input().is_null()) || deletes_rows())
}

const INITIAL_HINT: &str = ". If the register was not null at first, give its value with --initial";

/// Checks a history against each of these objects. The verdict is unknown unless all agree.
pub fn check_each(history: &History, kinds: &[ModelKind], options: &Options<'_>) -> CheckerReport {
    let mut reports = kinds.iter().map(|kind| (kind, check(history, *kind, options)));
    let Some((first, report)) = reports.next() else {
        return CheckerReport::unknown(
            "no type of object supports all of these operations".to_owned(),
        );
    };
    // A list that is only written accepts all that a register does, but its search is slow.
    if kinds == [ModelKind::Register, ModelKind::AppendList] && report.valid == Valid::True {
        return report;
    }
    let Some((other, second)) = reports.find(|(_, other)| other.valid != report.valid) else {
        return report;
    };
    // Each order of a lock with an owner is one of a mutex, too, and needs no search.
    let is_crowded_lock = kinds == [ModelKind::Mutex, ModelKind::OwnedLock]
        && report.why.as_ref().is_some_and(|why| why.contains(CROWDED));
    match (report.valid, second.valid) {
        (Valid::Unknown, Valid::True) if is_crowded_lock => return second,
        (Valid::Unknown, _) => return report,
        (_, Valid::Unknown) => return second,
        _ => {}
    }
    let is_open = history.initial().is_null() && !history.is_declared_empty();
    let why = format!(
        "The operations fit both {} and {}, but the results fit only one of them. Choose \
         --model {} or --model {}{}",
        first.with_article(),
        other.with_article(),
        first.name(),
        other.name(),
        if *first == ModelKind::Register && is_open { INITIAL_HINT } else { "" },
    );
    let models = report.models.into_keys().map(|name| (name, Valid::Unknown)).collect();
    let CheckerReport { details, figures, .. } = report;
    CheckerReport { details, figures, models, ..CheckerReport::unknown(why) }
}

/// Returns the objects that reads and writes may be about. A list or text without appends and a
/// counter without additions differ from a register only in their initial value, so they are
/// candidates only if that value was read.
fn registers(history: &History) -> Vec<ModelKind> {
    let reads = |op: &OpView<'_>| op.verb() == "read";
    let others = [
        (ModelKind::Counter, Value::Int(0)),
        (ModelKind::AppendList, Value::list(Vec::new())),
        (ModelKind::AppendString, Value::str("")),
    ];
    let fits = |(kind, initial): &(ModelKind, Value)| {
        let alike = |op: OpView<'_>| {
            // A delete writes null, which also empties a text. An empty list may be read as null.
            let may_be_null = !reads(&op) || *kind == ModelKind::AppendList;
            let found = op.output().filter(|it| !it.has_error());
            let value = if reads(&op) { found } else { Some(op.input()) };
            value.is_none_or(|it| it.kind() == initial.kind() || it.is_null() && may_be_null)
        };
        history.ops().all(alike)
            && (*kind != ModelKind::Counter || history.ops().all(|op| reads(&op)))
            && history.ops().any(|op| reads(&op) && op.output() == Some(initial))
    };
    let others = others.into_iter().filter(fits).map(|(kind, _)| kind);
    [ModelKind::Register].into_iter().chain(others).collect()
}

/// Returns the objects that `acquire` and `release` may be about. The value of a lock's operation
/// is null or the client; that of a semaphore's is the number of permits. A semaphore reports
/// whether permits were available, but so does `try_lock`. If no operation has a value or such a
/// result, a semaphore is possible only if a release came first. Numbers other than 1 may name the
/// holders of a lock if an acquire succeeded before any release, or if the first release follows a
/// crashed acquire of the same number. But a semaphore may do the same, if it is faulty or the
/// acquire timed out, so only an acquire with a result that it cannot return rules it out. The same
/// holds if no operation has a value.
fn locks(history: &History) -> Vec<ModelKind> {
    if history.initial().as_int().is_some_and(|permits| permits > 0) {
        return vec![ModelKind::Semaphore];
    }
    let crashed: BTreeMap<u64, u32> = history.ops().filter_map(crash).collect();
    let own = |op: OpView<'_>| match op.input() {
        Value::Null => true,
        Value::Int(client) => u64::try_from(*client).is_ok_and(|client| {
            let went_on = crashed.get(&client).is_some_and(|end| *end < op.invoke.index.0);
            op.process() == Process::Client(client) || went_on
        }),
        _ => false,
    };
    let first = |f: &'static str| history.ops().filter(move |op| op.verb() == f);
    let may_happen = |op: &OpView<'_>| matches!(lock_input(op), Ok(Some(_)));
    let release = first("release").filter(may_happen).min_by_key(|op| op.invoke.index);
    let released = release.map(|op| op.invoke.index);
    let end = |op: OpView<'_>| op.output().and(op.complete).map(|event| event.index);
    let acquired = first("acquire").filter_map(end).min();
    let granted = first("acquire").filter(may_happen).filter_map(end).min();
    let is_undone = |op: OpView<'_>| {
        release
            .is_some_and(|next| op.invoke.index < next.invoke.index && op.input() == next.input())
    };
    let may_be_held = granted.is_some_and(|end| released.is_none_or(|begin| end < begin))
        || first("acquire").filter(|op| op.outcome == EventType::Info).any(is_undone);
    let may_name_holders = history.ops().any(|op| matches!(op.input(), Value::Int(2..)))
        && history.initial().as_int().is_none();
    let counts = history.ops().any(|op| !op.input().is_null());
    let empty = acquired.is_none_or(|end| released.is_some_and(|begin| begin < end));
    let tries = history.ops().any(|op| success(&op).is_some());
    let may_be_lock = may_be_held && (may_name_holders && !history.is_excerpt() || !counts);
    // The first release of an excerpt may be that of an earlier holder.
    let had_holder = may_name_holders && history.is_excerpt();
    // Unless a release has filled it, a semaphore has no such number to return.
    let has_token = !counts
        && first("release").all(|op| op.output().is_none() || Some(op.invoke.index) > acquired)
        && first("acquire").any(|op| op.output().and_then(Value::as_int) > Some(1));
    let is_lock =
        has_token || may_be_lock && first("acquire").any(|op| permits_were_available(&op).is_err());
    let semaphore = !is_lock && history.ops().all(fits_semaphore) && (counts || empty || tries);
    let has_permits = is_filled(history) || !may_be_held && history.initial().as_int().is_some();
    let names_clients = history.ops().all(own) && !(tries && has_permits);
    // A client may also release a lock that it has failed to acquire.
    let may_clean_up = may_name_holders && release.is_some_and(|op| op.outcome == EventType::Info);
    let lock = may_be_lock || had_holder || names_clients || may_clean_up || !semaphore;
    let kinds = [
        (ModelKind::Mutex, lock),
        (ModelKind::OwnedLock, lock && !is_released_by_others(history)),
        (ModelKind::Semaphore, semaphore),
    ];
    kinds.into_iter().filter(|(_, fits)| *fits).map(|(kind, _)| kind).collect()
}

/// Returns whether the first release succeeded before any acquire began, as only in a semaphore.
pub(super) fn is_filled(history: &History) -> bool {
    let all = |f: &'static str| history.ops().filter(move |op| op.verb() == f);
    let first = all("release").find(|op| matches!(lock_input(op), Ok(Some(_))));
    first.is_some_and(|it| it.outcome == EventType::Ok && all("acquire").all(|op| it.precedes(&op)))
}

/// Returns whether a semaphore has an operation with this name and argument.
pub(super) fn fits_semaphore(op: OpView<'_>) -> bool {
    let are_permits = match op.input() {
        Value::Null => true,
        Value::Int(count) => *count > 0,
        // An invocation that the reader added may have a status in place of the number.
        _ => op.lacks_invocation(),
    };
    are_permits && op.f().as_str() == op.verb()
}

/// Returns whether a client released a lock that it had not even tried to acquire since its last
/// release. If all operations name their holders, by text or by number, that may be a violation,
/// so it does not count.
fn is_released_by_others(history: &History) -> bool {
    let (partition, mut held) = (history.by_key(), BTreeMap::new());
    let unnamed = partition.groups().filter(|group| holder_names(group).is_empty());
    let unnamed = unnamed.filter(|group| group.ops().any(|op| op.input().as_int().is_none()));
    let counts = |op: &OpView<'_>| {
        op.verb() == "acquire" || op.outcome != EventType::Fail && success(op) != Some(false)
    };
    unnamed.flat_map(|group| group.ops()).filter(counts).any(|op| {
        let client = (
            lock_client(&OpView { outcome: EventType::Ok, ..op }, &[]).ok().flatten(),
            op.input().as_str(),
        );
        let held: &mut bool = held.entry((op.key(), client)).or_default();
        let acquires = op.verb() == "acquire";
        !std::mem::replace(held, acquires) && !acquires && op.outcome == EventType::Ok
    })
}

/// Returns whether transactions use the names `read` and `write`, like those of Knossos's
/// multi-register. Transactions with `r`, `w` and `append` are left to the transactional
/// checkers.
fn uses_long_names(history: &History) -> bool {
    let accesses = history.ops().flat_map(|op| op.input().as_list().unwrap_or_default());
    let mut names = accesses.map(|access| access.as_list()?.first()?.as_str());
    let first = names.next();
    let is_long = |name: Option<&str>| matches!(name, Some("read" | "write"));
    first.is_some_and(is_long) && names.all(is_long)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::jsonl;
    use crate::support::history_of;

    /// Checks the guess for operations of process 0, each given with its argument and its result.
    fn expect(fs: &[(&str, &str, &str)], expected: &[ModelKind]) {
        let lines = fs.iter().flat_map(|(f, input, output)| {
            [format!("0 invoke {f} - {input}"), format!("0 ok {f} - {output}")]
        });
        assert_eq!(guess(&history_of(lines)), expected, "{fs:?}");
    }

    #[test]
    fn objects_are_guessed_from_their_operations() {
        use ModelKind::{
            AppendList, AppendString, Counter, GrowOnlySet, Mutex, OwnedLock, Queue, Register,
            Semaphore,
        };
        expect(&[], &[]);
        expect(&[("read", "null", "1")], &[Register]);
        expect(&[("read", "null", "0")], &[Register, Counter]);
        expect(&[("read", "null", "[]")], &[Register, AppendList]);
        expect(&[("read", "null", "0"), ("write", "1", "1")], &[Register]);
        expect(&[("read", "null", "[]"), ("write", "[1]", "[1]")], &[Register, AppendList]);
        expect(&[("write", "1", "1"), ("cas", "[1,2]", "[1,2]")], &[Register]);
        expect(&[("append", "1", "1"), ("read", "null", "[1]")], &[AppendList]);
        expect(&[("dequeue", "null", "1")], &[Queue]);
        expect(&[("add", "1", "1"), ("read", "null", "[1]")], &[GrowOnlySet]);
        expect(&[("add", "1", "1"), ("read", "null", "1")], &[Counter]);
        expect(&[("inc", "null", "null"), ("read", "null", "1")], &[Counter]);
        expect(&[("append", "\"x\"", "\"x\""), ("get", "null", "\"x\"")], &[AppendString]);
        expect(&[("txn", "[]", "[]")], &[]);
        let (acquire, release) = (("acquire", "null", "null"), ("release", "null", "null"));
        expect(&[acquire, release], &[Mutex, OwnedLock]);
        expect(&[("lock", "null", "null"), ("unlock", "null", "null")], &[Mutex, OwnedLock]);
        expect(&[release, acquire], &[Mutex, Semaphore]);
        expect(&[("acquire", "0", "0")], &[Mutex, OwnedLock]);
        expect(&[("acquire", "1", "1")], &[Semaphore]);
        expect(&[("acquire", "7", "7"), ("release", "7", "7")], &[Mutex, OwnedLock, Semaphore]);
        expect(&[("acquire", "7", "35"), ("release", "7", "7")], &[Mutex, OwnedLock]);
        expect(&[("acquire", "7", "false"), ("release", "7", "7")], &[Semaphore]);
        expect(&[("acquire", "null", "true")], &[Mutex, OwnedLock, Semaphore]);
    }

    #[test]
    fn a_release_after_a_crashed_acquire_may_name_its_holder() {
        use ModelKind::{Mutex, OwnedLock, Semaphore};
        let lines = r#"{"time":0,"process":0,"type":"invoke","f":"acquire","value":7}
{"time":1,"process":0,"type":"info","f":"acquire","value":7}
{"time":2,"process":1,"type":"invoke","f":"release","value":7}
{"time":3,"process":1,"type":"ok","f":"release","value":7}
"#;
        let kinds = |lines: &str| guess(&jsonl::read(lines.as_bytes(), "test").unwrap());
        assert_eq!(kinds(lines), [Mutex, OwnedLock, Semaphore]);
        assert_eq!(kinds(&lines.replacen('7', "8", 2)), [Semaphore]);
        // Without that invocation, this is an excerpt, which may begin while a lock is held.
        assert_eq!(kinds(&lines.replacen('7', r#"true,"synthetic":true"#, 1)), [Mutex, Semaphore]);
    }
}
