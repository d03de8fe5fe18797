//! Compares the order that revisions and compactions impose with real time, in O(n log n).
//!
//! The writer of a revision comes before its readers, and these before the next writer. An order
//! of intervals has points in time exactly if no operation begins after a later one has ended.
//! Compactions form a second chain, by their revisions. Each comes after the writer of its
//! revision, and after the reads of older revisions that it would have made fail.

use super::{COMPACTED, FUTURE, Findings, Request, name};
use crate::history::{EventType, OpView};
use std::collections::{BTreeMap, BTreeSet};

/// A place in the order: a revision, and whether it is after the writer of this revision.
type Place = (i64, bool);

/// Operations that show that a place was reached by their ends.
pub(super) struct Deadlines<'a>(Vec<(Place, OpView<'a>)>);

impl<'a> Deadlines<'a> {
    /// Keeps only the operations that ended before all those at later places.
    fn new(mut ends: Vec<(Place, OpView<'a>)>) -> Deadlines<'a> {
        ends.sort_by_key(|(place, _)| std::cmp::Reverse(*place));
        ends.dedup_by(|(_, op), (_, kept)| op.end() >= kept.end());
        ends.reverse();
        Deadlines(ends)
    }

    /// Returns the first operation to show that this place was reached, with its revision.
    pub(super) fn at(&self, place: Place) -> Option<(i64, OpView<'a>)> {
        let first = self.0.get(self.0.partition_point(|(other, _)| *other < place));
        first.map(|((revision, _), op)| (*revision, *op))
    }

    /// Returns the same if that operation ended before `op` began.
    pub(super) fn missed_by(&self, op: &OpView<'_>, place: Place) -> Option<(i64, OpView<'a>)> {
        self.at(place).filter(|(_, first)| first.precedes(op))
    }
}

fn error<'a>(op: &OpView<'a>) -> Option<&'a str> {
    op.complete.filter(|_| op.outcome == EventType::Fail)?.error()?.as_str()
}

/// Reports requests that contradict real time. Returns when each revision was reached at the
/// latest.
pub(super) fn check<'a>(
    requests: &[Request<'a>],
    compactions: &[(i64, OpView<'a>)],
    findings: &mut Findings,
) -> Deadlines<'a> {
    let compacted = check_compactions(compactions, findings);
    let answered = || requests.iter().filter_map(|it| Some((it, it.answer?.revision)));
    let (mut ends, mut writers) = (compacted.0.clone(), BTreeMap::new());
    for (request, revision) in answered() {
        let (op, is_writer) = (request.op, request.is_writer());
        ends.push(((revision, !is_writer), op));
        if revision < request.at().unwrap_or(1 + i64::from(is_writer)) {
            findings.add("wrong-result", [op], || {
                format!("The {} cannot have succeeded at revision {revision}.", name(&op))
            });
        }
        if is_writer && let Some(other) = writers.insert(revision, op) {
            findings.add("repeated-revision", [other, op], || {
                let (other, op) = (name(&other), name(&op));
                format!("The {other} and the {op} both wrote revision {revision}.")
            });
        }
        let Some(at) = request.at().filter(|at| *at < revision) else { continue };
        ends.extend(compacted.at((at + 1, false)).map(|(_, by)| ((revision, true), by)));
        if let Some((gone, by)) = compacted.missed_by(&op, (at + 1, false)) {
            findings.add("wrong-compaction", [by, op], || {
                let op = name(&op);
                format!("The {op} read revision {at}, although all before {gone} were compacted.")
            });
        }
    }
    let reached = Deadlines::new(ends);
    for (request, revision) in answered() {
        let op = request.op;
        let next = (revision.saturating_add(i64::from(!request.is_writer())), request.is_writer());
        if let Some((newer, by)) = reached.missed_by(&op, next) {
            findings.add("stale-revision", [by, op], || {
                let (op, by) = (name(&op), name(&by));
                format!(
                    "The {op} returned revision {revision}. But the store had reached revision \
                     {newer} before that request began, as the {by} shows."
                )
            });
        }
    }
    for (revision, op) in compactions.iter().filter(|(_, op)| error(op) == Some(FUTURE)) {
        let by = reached.missed_by(op, (*revision, false)).map(|(_, by)| by);
        if by.is_some() || *revision <= 1 {
            findings.add("wrong-compaction", by.into_iter().chain([*op]), || {
                let op = name(op);
                format!("The {op} was refused as too early, although revision {revision} existed.")
            });
        }
    }
    reached
}

/// Checks that compactions only advance. Returns when each revision was compacted at the latest.
fn check_compactions<'a>(all: &[(i64, OpView<'a>)], findings: &mut Findings) -> Deadlines<'a> {
    let done = || all.iter().filter(|(_, op)| op.outcome == EventType::Ok);
    let mut ends: Vec<_> = done().map(|(revision, op)| ((*revision, true), *op)).collect();
    let succeeded: BTreeSet<i64> = done().map(|(revision, _)| *revision).collect();
    let may_happen = |(revision, op): &&(i64, OpView<'_>)| match op.outcome {
        EventType::Info => !succeeded.contains(revision),
        outcome => outcome == EventType::Ok,
    };
    let mut attempts = all.iter().filter(may_happen).peekable();
    let mut refused: Vec<_> = all.iter().filter(|(_, op)| error(op) == Some(COMPACTED)).collect();
    refused.sort_by_key(|(_, op)| op.end());
    let mut begun = BTreeSet::new();
    // etcd begins as if it had compacted revision -1.
    for (revision, op) in refused.into_iter().filter(|(revision, _)| *revision >= 0) {
        while let Some((attempt, _)) = attempts.next_if(|(_, attempt)| !op.precedes(attempt)) {
            begun.insert(*attempt);
        }
        // Of all compactions that can explain the refusal, the lowest demands the least.
        match begun.range(revision..).next() {
            Some(cause) => ends.push(((*cause, true), *op)),
            None => findings.add("wrong-compaction", [*op], || {
                let op = name(op);
                format!("The {op} found revision {revision} compacted, although nobody had asked.")
            }),
        }
    }
    let (compacted, mut seen) = (Deadlines::new(ends), BTreeMap::new());
    for (revision, op) in done() {
        let later = compacted.missed_by(op, (revision.saturating_add(1), false));
        let by = seen.insert(revision, *op).or(later.map(|(_, by)| by));
        if by.is_some() || *revision < 0 {
            findings.add("wrong-compaction", by.into_iter().chain([*op]), || {
                format!("The {} compacted revision {revision} again.", name(op))
            });
        }
    }
    compacted
}
