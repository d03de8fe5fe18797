//! Detects and splits the tuples `[key value]` of `jepsen.independent`, which puts the key into
//! the value.
//!
//! In Jepsen's memory, such a tuple is a `MapEntry`. In its files it looks like any vector of two
//! items: `[3 4]` may have the key 3, or be a compare-and-set from 3 to 4. So all events of
//! the file are examined. The file has tuples if
//!
//! * no event has a field `key`,
//! * the value of each client's invocation is a vector of two items, and the first one is not a
//!   collection (a single `:read nil` or transaction therefore excludes tuples),
//! * the second item of each `cas` is itself a vector of two items, like the argument of a `cas`,
//! * the pairs of `acquire` cannot be names: one ends in `nil`, a client has several, or all have
//!   the same first item,
//! * and each completion with a value repeats the key; one that is not `ok` may also have a value
//!   that is not a vector of two items.
//!
//! This cannot decide files that consist only of pairs, such as `:add [3 4]` without any read. In
//! our own files, the field [`TUPLES`] of the first event declares that these are not tuples. In
//! files of other tools, they are taken as tuples.

use super::{Draft, Notes};
use crate::history::{EventType, History, OpView, Process};
use crate::value::{Name, Value};
use std::collections::{BTreeMap, BTreeSet};

/// Splits tuples into key and value, if there are any. `has_gaps` is whether lines without indices
/// are missing.
pub(super) fn split(drafts: &mut [Draft], has_gaps: bool, notes: &mut Notes) {
    let is_mark = |(name, _): &mut (Name, Value)| name.as_str() == TUPLES;
    let marked = drafts.first_mut().and_then(|it| Some(it.extra.extract_if(.., is_mark).next()?.1));
    if marked == Some(Value::Bool(false)) || !detected(drafts, has_gaps) || names_holders(drafts) {
        return;
    }
    for draft in drafts.iter_mut().filter(|draft| draft.process != Some(Process::Nemesis)) {
        if let Some([key, value]) = draft.value.as_list() {
            (draft.key, draft.value) = (Some(key.clone()), value.clone());
            notes.count("had a value that was read as a tuple `[key value]`");
        }
    }
}

fn detected(drafts: &[Draft], has_gaps: bool) -> bool {
    let mut open: BTreeMap<Option<Process>, (&str, &Value)> = BTreeMap::new();
    // For each name, the completions that repeat their keys, minus those that do not.
    let mut repeats: BTreeMap<&str, i64> = BTreeMap::new();
    for (at, draft) in drafts.iter().enumerate() {
        // After a gap, a completion may belong to another invocation. But `nil` is no key.
        if drafts[..at].last().and_then(|it| draft.index?.checked_sub(it.index?)) > Some(1) {
            open.retain(|_, (_, key)| key.is_null());
        }
        let f = draft.f.as_str();
        let invoked = open.remove(&draft.process).filter(|it| it.0 == f).map(|it| it.1);
        match (draft.kind, pair(&draft.value)) {
            _ if draft.process == Some(Process::Nemesis) => {}
            _ if draft.key.is_some() => return false,
            _ if f == "init" && draft.value.is_null() => {}
            (EventType::Invoke, Some((key, it))) if f != "cas" || it.as_pair().is_some() => {
                open.insert(draft.process, (f, key));
            }
            (EventType::Invoke, _) => return false,
            (_, Some((key, _))) if invoked == Some(key) => *repeats.entry(f).or_default() += 1,
            // Without indices, it is unknown where the gaps are.
            (_, Some(_))
                if invoked.is_some_and(|it| !it.is_null()) && has_gaps && draft.index.is_none() =>
            {
                *repeats.entry(f).or_default() -= 1;
            }
            (_, Some(_)) if invoked.is_some() => return false,
            (EventType::Ok, None) if !draft.value.is_null() => return false,
            _ => {}
        }
    }
    repeats.iter().all(|(f, surplus)| *surplus >= 0 || matches!(*f, "write" | "cas"))
        && drafts.iter().any(|draft| draft.kind == EventType::Invoke && !draft.value.is_null())
}

/// Returns key and value if this can be a tuple.
fn pair(value: &Value) -> Option<(&Value, &Value)> {
    value.as_pair().filter(|(key, _)| key.as_items().is_none() && key.as_map().is_none())
}

/// Returns whether the pairs may name the holders of one lock, such as a node and a thread.
fn names_holders(drafts: &[Draft]) -> bool {
    let acquires = drafts
        .iter()
        .filter(|it| it.kind == EventType::Invoke && matches!(&*it.f, "acquire" | "lock"));
    let pairs: BTreeSet<_> =
        acquires.filter_map(|it| Some((it.process, pair(&it.value)?))).collect();
    pairs.iter().is_sorted_by(|a, b| a.0 < b.0)
        && pairs.iter().all(|(_, (_, second))| !second.is_null())
        && pairs.iter().any(|(_, (first, _))| pairs.first().is_some_and(|it| it.1.0 != *first))
}

/// The extra field by which our files declare whether their values are tuples.
pub(in crate::format) const TUPLES: &str = "quorate/tuples";

/// Returns whether a history without keys would be mistaken for one with tuples after it was
/// written.
pub(in crate::format) fn seems_to_have_tuples(history: &History) -> bool {
    let is_setup = |op: &OpView<'_>| op.f().as_str() == "init" && op.input().is_null();
    let mut ops = history.ops().filter(|op| !is_setup(op)).peekable();
    ops.peek().is_some() && ops.all(|op| op.key().is_none() && pair(op.input()).is_some())
}

#[cfg(test)]
mod tests {
    use crate::format::{Format, Options, read};

    /// Checks the keys of the operations, as JSON; a dash means none. The events are built from
    /// `process type f value`, with as few other fields as possible.
    #[track_caller]
    fn check(events: &[(u64, &str, &str, &str)], expected: &str) {
        let line = |(at, (process, kind, f, value)): (usize, &(u64, &str, &str, &str))| {
            format!("{{:type :{kind} :f :{f} :value {value} :process {process} :time {at}}}\n")
        };
        let text: String = events.iter().enumerate().map(line).collect();
        let loaded = read(text.as_bytes(), "test", Format::Edn, Options::default()).unwrap();
        let keys = loaded.history.ops().map(|op| op.key().map_or("-".into(), ToString::to_string));
        assert_eq!(keys.collect::<Vec<_>>().join(" "), expected, "{text}");
        assert_eq!(!loaded.notes.is_empty(), expected.contains(|c| c != '-' && c != ' '));
    }

    #[test]
    fn tuples_are_distinguished_from_other_vectors() {
        let independent = [
            (0, "invoke", "write", "[3 1]"),
            (1, "invoke", "cas", "[4 [1 2]]"),
            (0, "ok", "write", "[3 1]"),
            (1, "info", "cas", "nil"),
            (0, "invoke", "read", "[:x nil]"),
            (0, "ok", "read", "[:x 1]"),
        ];
        check(&independent, "3 4 \"x\"");
        // The same file without any read.
        check(&[(0, "invoke", "write", "[3 1]")], "3");
        check(&[(0, "invoke", "contains", "[3 1]"), (0, "ok", "contains", "[3 [1 true]]")], "3");
        let txn = [(0, "invoke", "txn", "[:a [[:w 1 2] [:r 1 nil]]]"), (0, "fail", "txn", "7")];
        check(&txn, "\"a\"");
        // The elements of this set are pairs, and so are the arguments of `cas`.
        check(&[(0, "invoke", "contains", "[3 1]"), (0, "ok", "contains", "[[3 1] true]")], "-");
        check(&[(0, "invoke", "cas", "[1 2]"), (0, "ok", "cas", "[1 2]")], "-");
        // A register without keys.
        check(&[(0, "invoke", "cas", "[1 2]"), (1, "invoke", "read", "nil")], "- -");
        // Transactions of two micro-operations.
        let txn = |process, value| (process, "invoke", "txn", value);
        check(&[txn(0, "[[:r 1 nil] [:w 2 3]]"), txn(1, "[[:r 1 nil] nil]")], "- -");
        // The completion has a different key.
        check(&[(0, "invoke", "read", "[1 nil]"), (0, "ok", "read", "[2 3]")], "-");
    }
}
