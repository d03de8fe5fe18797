//! Checks the messages of each watch against all changes that are certain: those of successful
//! transactions, and those that any watch reported. The replay has confirmed the latter.

use super::super::watch::{KnownChange, Message, Watch as Progress};
use super::{EMPTY, Findings, Request, Step};
use crate::history::OpView;
use crate::value::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The keys of a watch.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Filter<'a> {
    key: &'a str,
    is_prefix: bool,
}

/// A change as a watch reported it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Change<'a> {
    pub(super) revision: i64,
    pub(super) key: &'a Value,
    pub(super) value: &'a Value,
    pub(super) is_new: bool,
    /// `[value,revision,version]`, or `null` if it was not reported.
    pub(super) previous: &'a Value,
}

pub(super) struct Watch<'a> {
    pub(super) filter: Filter<'a>,
    /// The first revision; 0 if it started with the next change.
    start: i64,
    /// The operations with the revisions and the changes of their messages; at least one.
    pub(super) messages: Vec<(OpView<'a>, i64, Vec<Change<'a>>)>,
}

impl Filter<'_> {
    pub(super) fn matches(&self, key: &Value) -> bool {
        let matches = |key: &str| key == self.key || self.is_prefix && key.starts_with(self.key);
        key.as_str().is_some_and(matches)
    }
}

impl<'a> Watch<'a> {
    /// Returns the first and the last revision whose changes it must have reported, and the
    /// operation that reached the last one.
    pub(super) fn span(&self) -> Option<(i64, i64, OpView<'a>)> {
        let ((_, announced, first), (op, reached, last)) =
            (self.messages.first()?, self.messages.last()?);
        let next = first.first().map_or(announced.saturating_add(1), |change| change.revision);
        let from = if self.start == 0 { next } else { self.start };
        Some((from, last.last().map_or(*reached, |change| change.revision), *op))
    }
}

/// Adds a message to its watch. Returns `None` if it is malformed.
pub(super) fn add<'a>(watches: &mut BTreeMap<&'a Value, Watch<'a>>, op: OpView<'a>) -> Option<()> {
    let [_, kind, key, start] = op.input().as_list()? else { return None };
    let [revision, changes] = op.output()?.as_list()? else { return None };
    let change = |change: &'a Value| {
        let [key, value, revision, Value::Bool(is_new), previous] = change.as_list()? else {
            return None;
        };
        Some(Change { revision: revision.as_int()?, key, value, is_new: *is_new, previous })
    };
    let changes = changes.as_list_or_null()?.iter().map(change).collect::<Option<_>>()?;
    let kind = kind.as_str().filter(|kind| matches!(*kind, "key" | "prefix"))?;
    let filter = Filter { key: key.as_str()?, is_prefix: kind == "prefix" };
    let start = start.as_int().map(|start| if start < 0 { 1 } else { start })?;
    let message = (op, revision.as_int()?, changes);
    let watch = watches.entry(op.input()).or_insert(Watch { filter, start, messages: Vec::new() });
    watch.messages.push(message);
    Some(())
}

/// Checks that each watch reports the changes of its keys once, in order and without gaps. Takes
/// one pass over all changes for each distinct filter.
pub(super) fn check<'a>(watches: &[Watch<'a>], requests: &[Request<'a>], findings: &mut Findings) {
    let mut certain = BTreeMap::new();
    for (request, answer) in requests.iter().filter_map(|it| Some((it, it.answer?))) {
        certain.extend(request.changes().map(|(key, _)| ((answer.revision, key), request.op)));
    }
    let mut by_filter: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for watch in watches {
        by_filter.entry(watch.filter).or_default().push(watch);
        for (op, _, changes) in &watch.messages {
            for change in changes {
                certain.entry((change.revision, change.key)).or_insert(*op);
            }
        }
    }
    for (filter, watches) in by_filter {
        let known = certain.iter().filter(|((_, key), _)| filter.matches(key));
        let known: Vec<_> = known.map(|(change, op)| (*change, *op)).collect();
        for watch in watches {
            check_one(watch, &known, findings);
        }
    }
}

fn check_one<'a>(watch: &Watch<'a>, known: &[KnownChange<'a>], findings: &mut Findings) {
    let first = watch.messages[0].0;
    let (mut progress, client) = (Progress::new(first, watch.start), first.process());
    let (mut reached, mut by) = (0, first);
    for (op, revision, changes) in &watch.messages {
        for Change { revision, key, .. } in
            changes.iter().filter(|it| !watch.filter.matches(it.key))
        {
            findings.add("unexpected-change", [*op], || {
                format!(
                    "The watch of client {client} reported change {revision} of {key}, which it \
                     does not watch."
                )
            });
        }
        if changes.is_empty() && *revision < reached {
            findings.add("progress-goes-back", [by, *op], || {
                format!(
                    "The watch of client {client} announced revision {revision} after it had \
                     reached revision {reached}."
                )
            });
        }
        (reached, by) = (changes.last().map_or(*revision, |change| change.revision), *op);
        let changes = changes.iter().map(|it| ((it.revision, it.key), it.value)).collect();
        progress.take(*op, &Message { revision: *revision, changes }, known, findings);
    }
    progress.find_gaps(known, findings);
}

/// Returns whether watches report `null`, and never `""`, where a put may have written that.
pub(super) fn may_hide_empty(watches: &[Watch<'_>], requests: &[Request<'_>]) -> bool {
    let (mut emptied, mut values) = (BTreeSet::new(), BTreeSet::new());
    for request in requests {
        let possible =
            request.steps().filter(|_| request.answer.is_none()).filter_map(Step::change);
        let puts = request.changes().chain(possible).filter(|it| *it.1 == EMPTY);
        emptied.extend(puts.map(|(key, _)| (key, request.answer.map(|it| it.revision))));
    }
    let writers = requests.iter().filter(|it| it.is_writer());
    let written: BTreeSet<_> = writers.filter_map(|it| Some(it.answer?.revision)).collect();
    for change in watches.iter().flat_map(|it| &it.messages).flat_map(|it| &it.2) {
        let old = change.previous.as_list().and_then(|it| it.first().zip(it.get(1)?.as_int()));
        let fits = |at| emptied.contains(&(change.key, written.get(&at).copied()));
        let both = old.into_iter().chain([(change.value, change.revision)]);
        values.extend(both.filter(|it| fits(it.1)).map(|it| it.0));
    }
    values.contains(&Value::Null) && !values.contains(&EMPTY)
}
