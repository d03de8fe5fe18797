//! Replays the requests in the order of their revisions, and compares each result and each change
//! that a watch reported.
//!
//! If no answer claims a revision, a `revoke` or a request with an unknown outcome wrote it. A
//! watch or a later read nearly always shows a change of this revision, which identifies the
//! request, so the replay takes O(n log n) time, plus the keys that ranges count beyond their
//! limits. Otherwise it tries the candidates in turn and backtracks, within a budget. etcd's own
//! validator reads the servers' logs instead, which trusts the system under test.

use super::order::Deadlines;
use super::store::{Store, Update};
use super::watches::{Change, Filter, Watch};
use super::{Action, Answer, EMPTY, Findings, Request, Step, name};
use crate::history::OpView;
use crate::value::Value;
use std::collections::BTreeMap;

/// The number of requests that may be carried out, besides ten times those of the history.
const STEPS_MAX: usize = 1_000_000;

/// A key with its new value.
type Pair<'a> = (&'a Value, &'a Value);

/// What the clients saw of one revision.
#[derive(Default)]
struct Revision<'r, 'a> {
    writer: Option<&'r Request<'a>>,
    /// The other requests with an answer that depends on this revision.
    readers: Vec<&'r Request<'a>>,
    changes: BTreeMap<Change<'a>, OpView<'a>>,
    /// A change that a watch or a read showed; a put if possible, because values are unique.
    hint: Option<(Pair<'a>, OpView<'a>)>,
}

/// All that is known before the replay.
#[derive(Default)]
struct Facts<'r, 'a> {
    revisions: BTreeMap<i64, Revision<'r, 'a>>,
    /// The requests with an unknown outcome, in groups of equal ones. Everything here is in the
    /// order of invocations.
    crashed: Vec<Vec<&'r Request<'a>>>,
    /// The groups that may make a change. Those of `revoke` are under `None`.
    causes: BTreeMap<Option<Pair<'a>>, Vec<usize>>,
    /// For each filter, the first revisions of its watches in order, each with the last revision
    /// that this watch or an earlier one reached.
    spans: BTreeMap<Filter<'a>, Vec<(i64, i64, OpView<'a>)>>,
}

/// A request that may have written a revision.
#[derive(Clone, Copy)]
enum Candidate<'r, 'a> {
    Revoke(&'r Request<'a>),
    /// The first unused request of this group. Any other would need a later deadline.
    Crashed(usize),
}

/// The stages of checking a revision, in order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Writer,
    Changes,
    Readers,
}

/// An anomaly: its type, its operations and its explanation.
type Failure<'a> = (&'static str, Vec<OpView<'a>>, String);

struct Replay<'f, 'r, 'a> {
    facts: &'f Facts<'r, 'a>,
    store: Store<'a>,
    steps: usize,
    /// The failure of the attempt that got furthest.
    furthest: Option<((i64, Stage), Failure<'a>)>,
}

/// Reports the first result or change that no choice of writers explains.
pub(super) fn check<'a>(
    requests: &[Request<'a>],
    reached: &Deadlines<'a>,
    watches: &[Watch<'a>],
    findings: &mut Findings,
) {
    let Some(store) = Store::new(requests) else {
        return findings
            .give_up("a lease may have been granted twice, without an answer, or as 0".into());
    };
    let facts = Facts::new(requests, watches);
    let mut replay = Replay { facts: &facts, store, steps: 0, furthest: None };
    let is_valid = replay.search(reached, STEPS_MAX + 10 * requests.len());
    match (is_valid, replay.furthest) {
        (Some(true), _) => {}
        (Some(false), Some(((revision, _), (kind, ops, explanation)))) => {
            // A smaller history must not fail only because it lacks a grant.
            let numbers = [revision].into_iter().chain(replay.store.ungranted);
            let subject = Value::List(numbers.map(Value::Int).collect());
            findings.add_about(kind, (None, &subject), ops, || explanation);
        }
        (_, furthest) => findings.undecided(|| {
            let revision = furthest.map_or(1, |((revision, _), _)| revision);
            format!(
                "no replay got past revision {revision}, but the clients saw too little to rule \
                 out all choices among the requests with an unknown outcome"
            )
        }),
    }
}

impl<'r, 'a> Facts<'r, 'a> {
    fn new(requests: &'r [Request<'a>], watches: &[Watch<'a>]) -> Facts<'r, 'a> {
        let (mut facts, mut groups) = (Facts::default(), BTreeMap::new());
        for request in requests {
            let Some(answer) = request.answer else {
                let input = (request.op.f(), request.op.input());
                let group = *groups.entry(input).or_insert_with(|| facts.add_group(request));
                facts.crashed[group].push(request);
                continue;
            };
            let seen = facts.revisions.entry(request.at().unwrap_or(answer.revision)).or_default();
            if request.is_writer() {
                seen.writer = Some(request);
            } else {
                seen.readers.push(request);
            }
        }
        for watch in watches {
            facts.spans.entry(watch.filter).or_default().extend(watch.span());
            for (op, _, changes) in &watch.messages {
                for change in changes {
                    let seen = facts.revisions.entry(change.revision).or_default();
                    seen.changes.entry(*change).or_insert(*op);
                    facts.add_hint(change.revision, (change.key, change.value), *op);
                }
            }
        }
        for request in requests {
            for row in request.answer.iter().flat_map(Answer::rows) {
                if let [key, value, Value::Int(revision @ 2..), _] = row
                    && *value != EMPTY
                    && request.answer.is_some_and(|answer| answer.revision >= *revision)
                {
                    facts.add_hint(*revision, (key, value), request.op);
                }
            }
        }
        for spans in facts.spans.values_mut() {
            spans.sort_by_key(|(from, ..)| *from);
            spans.dedup_by(|(_, until, _), (_, kept, _)| until <= kept);
        }
        facts
    }

    fn add_group(&mut self, request: &Request<'a>) -> usize {
        let group = self.crashed.len();
        self.crashed.push(Vec::new());
        let by_lease = matches!(request.action, Action::Revoke(_)).then_some(None);
        for change in request.steps().filter_map(Step::change).map(Some).chain(by_lease) {
            self.causes.entry(change).or_default().push(group);
        }
        group
    }

    fn add_hint(&mut self, revision: i64, pair: Pair<'a>, op: OpView<'a>) {
        let hint = &mut self.revisions.entry(revision).or_default().hint;
        if hint.is_none_or(|((_, value), _)| value.is_null() && !pair.1.is_null()) {
            *hint = Some((pair, op));
        }
    }

    /// Returns whether a candidate is an unanswered request that may do more than delete.
    fn may_do_more(&self, candidate: Candidate<'r, 'a>) -> bool {
        let Candidate::Crashed(group) = candidate else { return false };
        !matches!(self.crashed[group][0].op.f().as_str(), "delete" | "revoke")
    }

    /// Returns the requests that may have written a revision, the most likely first.
    fn candidates(
        &self,
        revision: i64,
        reached: &Deadlines<'_>,
    ) -> Box<dyn Iterator<Item = Candidate<'r, 'a>> + '_> {
        let seen = self.revisions.get(&revision);
        let readers = seen.into_iter().flat_map(|seen| &seen.readers);
        let revokes = readers.filter(|it| matches!(it.action, Action::Revoke(_)));
        let revokes = revokes.map(|request| Candidate::Revoke(request));
        let is_early =
            |group: &[&Request<'_>]| reached.missed_by(&group[0].op, (revision, false)).is_none();
        let Some((pair, _)) = seen.and_then(|seen| seen.hint) else {
            let early = 0..self.crashed.partition_point(|group| is_early(group));
            return Box::new(revokes.chain(early.rev().map(Candidate::Crashed)));
        };
        let causes = |change| {
            let groups = self.causes.get(&change).map_or(&[][..], Vec::as_slice);
            let early = &groups[..groups.partition_point(|group| is_early(&self.crashed[*group]))];
            early.iter().rev().map(|group| Candidate::Crashed(*group))
        };
        let by_lease = pair.1.is_null().then(|| causes(None));
        Box::new(revokes.chain(causes(Some(pair))).chain(by_lease.into_iter().flatten()))
    }
}

impl<'a> Replay<'_, '_, 'a> {
    /// Returns whether some choice of writers explains everything; `None` if the budget runs out.
    fn search(&mut self, reached: &Deadlines<'a>, budget: usize) -> Option<bool> {
        let facts = self.facts;
        let mut used = vec![0; facts.crashed.len()];
        // For each revision without a known writer: the length of the log before it, the other
        // candidates, and the group of the current one.
        let mut choices = Vec::new();
        let mut revision = 1;
        // No request wrote the first revision, so it has no changes.
        let mut fits = facts.revisions.range(..=1).all(|(at, _)| self.compare(*at, 0, true));
        while self.steps < budget {
            if fits {
                revision += 1;
                let next = facts.revisions.range(revision..).next();
                if next.is_none() && reached.at((revision, false)).is_none() {
                    return Some(true);
                }
                if let Some(writer) = facts.revisions.get(&revision).and_then(|seen| seen.writer) {
                    fits = self.write(writer, revision);
                    continue;
                }
                let candidates = facts.candidates(revision, reached);
                choices.push((revision, self.store.log.len(), candidates, None));
            }
            let Some((at, length, candidates, group)) = choices.last_mut() else {
                return Some(false);
            };
            revision = *at;
            self.store.undo(*length);
            self.steps += 1;
            if let Some(group) = group.take() {
                used[group] -= 1;
            }
            let request = match candidates.next() {
                Some(Candidate::Revoke(request)) => Some(request),
                Some(Candidate::Crashed(next)) => {
                    used[next] += 1;
                    *group = Some(next);
                    facts.crashed[next].get(used[next] - 1).copied()
                }
                None => {
                    self.fail(revision, Stage::Writer, |it| it.unexplained(revision, reached));
                    choices.pop();
                    None
                }
            };
            let request =
                request.filter(|it| reached.missed_by(&it.op, (revision, false)).is_none());
            fits = request.is_some_and(|request| self.write(request, revision));
            // An unanswered `delete` or `revoke` could only leave the same store as an answered
            // `revoke` that fits. Trying both would double the search for each retry.
            if fits && let Some((_, _, rest, None)) = choices.last_mut() {
                let all = std::mem::replace(rest, Box::new(std::iter::empty()));
                *rest = Box::new(all.filter(|candidate| facts.may_do_more(*candidate)));
            }
        }
        None
    }

    /// Lets a request write a revision. Returns whether this agrees with what the clients saw.
    fn write(&mut self, request: &Request<'a>, revision: i64) -> bool {
        let (length, is_certain) = (self.store.log.len(), request.is_writer());
        let found = self.store.run(request, revision);
        if is_certain && !agrees(request, found.as_ref()) {
            self.store.undo(length);
            return self.fail(revision, Stage::Writer, |it| it.wrong_result(request, found));
        }
        found.is_some()
            && self.store.log.len() > length
            && self.compare(revision, length, is_certain)
    }

    /// Compares a revision, whose updates follow `length` others, with watches and readers.
    fn compare(&mut self, revision: i64, length: usize, is_certain: bool) -> bool {
        let (facts, nothing) = (self.facts, Revision::default());
        let seen = facts.revisions.get(&revision).unwrap_or(&nothing);
        self.steps += 1 + seen.readers.len();
        let updates = &self.store.log[length..];
        let made = |it: &Change<'_>| {
            updates.iter().find(|made| (made.key, made.value) == (it.key, it.value))
        };
        if let Some((change, op)) = seen.changes.iter().find(|(change, _)| made(change).is_none()) {
            let ops = updates.first().map(|it| it.by).into_iter().chain([*op]).collect();
            let why =
                || format!("{} to {}, but no request made it.", reported(op, change), change.value);
            return is_certain
                && self.fail(revision, Stage::Changes, |_| ("unexpected-change", ops, why()));
        }
        let wrong = seen.changes.iter().find_map(|(it, op)| wrong_previous(made(it)?, it, op));
        let unreported = |it: &&Update<'_>| !seen.changes.keys().any(|change| change.key == it.key);
        let mut unreported = updates.iter().filter(|_| !is_certain).filter(unreported);
        if let Some(failure) = wrong.or_else(|| unreported.find_map(|it| self.missed(it, revision)))
        {
            return self.fail(revision, Stage::Changes, |_| failure);
        }
        let length = self.store.log.len();
        seen.readers.iter().all(|reader| {
            let found = self.store.run(reader, revision.saturating_add(1));
            let fits = self.store.log.len() == length && agrees(reader, found.as_ref());
            let left = self.store.log.get(length).map(|update| update.key);
            self.store.undo(length);
            fits || self.fail(revision, Stage::Readers, |it| match (&reader.action, left) {
                (Action::Revoke(_), Some(key)) => {
                    let revoke = name(&reader.op);
                    let why = format!("The {revoke} did not delete {key}, which had its lease.");
                    ("wrong-result", it.last_writer(key).chain([reader.op]).collect(), why)
                }
                _ => it.wrong_result(reader, found),
            })
        })
    }

    /// Keeps a failure if no attempt got this far. Returns false.
    fn fail(
        &mut self,
        revision: i64,
        stage: Stage,
        explain: impl FnOnce(&Self) -> Failure<'a>,
    ) -> bool {
        if self.furthest.as_ref().is_none_or(|(best, _)| *best < (revision, stage)) {
            self.furthest = Some(((revision, stage), explain(self)));
        }
        false
    }

    /// Finds a watch that would have reported an update, although none did.
    fn missed(&self, update: &Update<'a>, revision: i64) -> Option<Failure<'a>> {
        let mut spans = self.facts.spans.iter().filter(|(filter, _)| filter.matches(update.key));
        let (_, until, op) = spans.find_map(|(_, spans)| {
            let begun = &spans[..spans.partition_point(|(from, ..)| *from <= revision)];
            begun.last().filter(|(_, until, _)| *until >= revision)
        })?;
        let why = format!(
            "The watch of client {} never reported change {revision}, although it reached revision \
             {until}. The {} may have made this change, to {}.",
            op.process(),
            name(&update.by),
            update.key
        );
        Some(("missed-change", vec![update.by, *op], why))
    }

    fn unexplained(&self, revision: i64, reached: &Deadlines<'a>) -> Failure<'a> {
        let revisions = || self.facts.revisions.range(revision..);
        let hint = revisions().find_map(|(at, seen)| Some((*at, seen.hint?)));
        let (op, what) = match (hint, reached.at((revision, false))) {
            (Some((at, ((key, value), op))), _) if at == revision => {
                (Some(op), format!("shows that revision {revision} changed {key} to {value}"))
            }
            (hint, first) => {
                let op = first.map(|(_, op)| op).or(hint.map(|(_, (_, op))| op));
                (op, format!("shows that revision {revision} exists"))
            }
        };
        let by = op.as_ref().map_or_default(name);
        let why = format!("The {by} {what}, but no request can have written it.");
        ("unexplained-revision", op.into_iter().collect(), why)
    }

    fn last_writer(&self, key: &Value) -> impl Iterator<Item = OpView<'a>> + use<'a> {
        self.store.log.iter().rfind(|update| update.key == key).map(|update| update.by).into_iter()
    }

    /// Explains how an answer differs from what the store returned.
    fn wrong_result(
        &self,
        request: &Request<'a>,
        found: Option<(bool, Vec<Value>)>,
    ) -> Failure<'a> {
        let (Action::Txn(txn), Some(answer), Some((is_else, results))) =
            (&request.action, request.answer, found)
        else {
            let why =
                format!("The {} succeeded with a lease that did not exist.", name(&request.op));
            return ("wrong-result", vec![request.op], why);
        };
        let right = Answer { is_else, results: &results, ..answer };
        let mut pairs =
            answer.rows().map(Some).chain([None]).zip(right.rows().map(Some).chain([None]));
        let row = |row: Option<&[Value]>| match row {
            Some([key, value, at, version]) => {
                format!("{key} = {value} (revision {at}, version {version})")
            }
            _ => "nothing".to_owned(),
        };
        let (key, seen, expected) = if is_else != answer.is_else {
            let branch = |is_else| {
                format!("that its condition was {}", if is_else { "false" } else { "true" })
            };
            (txn.conditions.first().map(|(key, ..)| *key), branch(answer.is_else), branch(is_else))
        } else if let Some((seen, expected)) = pairs.find(|(seen, expected)| seen != expected) {
            let key = [seen, expected].into_iter().filter_map(|row| row?.first()).min();
            let of_key = |row: &&[Value]| row.first() == key;
            (key, row(seen.filter(of_key)), row(expected.filter(of_key)))
        } else {
            let list = |results: &[Value]| Value::list(results).to_string();
            (request.op.input().get("delete"), list(answer.results), list(&results))
        };
        let (op, revision) = (name(&request.op), txn.at.unwrap_or(answer.revision));
        let why = format!(
            "The {op} returned {seen} at revision {revision}, but should have returned {expected}."
        );
        let writer = key.into_iter().flat_map(|key| self.last_writer(key));
        ("wrong-result", writer.chain([request.op]).collect(), why)
    }
}

fn agrees(request: &Request<'_>, found: Option<&(bool, Vec<Value>)>) -> bool {
    let Some((answer, (is_else, results))) = request.answer.zip(found) else { return false };
    // Go writes an empty slice as `null`.
    let [null, empty] = [Value::Null, Value::list([])].map(|it| Value::list([Value::Int(0), it]));
    let is_same = |(seen, right)| seen == right || (seen, right) == (&null, &empty);
    (answer.is_else, answer.results.len()) == (*is_else, results.len())
        && answer.results.iter().zip(results).all(is_same)
}

fn reported(op: &OpView<'_>, Change { revision, key, .. }: &Change<'_>) -> String {
    format!("The watch of client {} reported change {revision} of {key}", op.process())
}

/// Compares what a watch reported about the past of a key with the update.
fn wrong_previous<'a>(
    update: &Update<'a>,
    change: &Change<'_>,
    op: &OpView<'a>,
) -> Option<Failure<'a>> {
    let before = update.before.map(|it| [it.value.clone(), it.revision.into(), it.version.into()]);
    let what = if change.is_new != before.is_none() {
        format!("as {}", if change.is_new { "new, but it existed" } else { "old, but it was new" })
    } else if change.previous.is_null()
        || matches!(change.previous.as_list(), Some([] | [_, Value::Int(0), Value::Int(0)]))
        || change.previous.as_list() == before.as_ref().map(|it| &it[..])
    {
        return None;
    } else {
        format!(
            "with the previous value, revision and version {}, but they were {}",
            change.previous,
            Value::from(before)
        )
    };
    Some(("wrong-previous", vec![update.by, *op], format!("{} {what}.", reported(op, change))))
}
