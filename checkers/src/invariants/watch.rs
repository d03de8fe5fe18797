//! Watches: each must report every change once, in order and without gaps, and none from before
//! its start (as etcd promises in "KV API guarantees").
//!
//! - `put` takes `[[key,value],...]`, writes these pairs at once, and returns
//!   `[revision,[[key,value],...]]`. As in etcd, a retry gets a new revision.
//! - `watch` returns the next messages, as a list of `[revision,[[key,value,revision],...]]`. It
//!   continues the watch of its process if its argument is `null`, and otherwise starts a new one
//!   at the revision given (0: at the first that it reports). A `watch` that does not succeed ends
//!   it.
//!
//! A message without changes announces that all changes up to its revision were reported.
//!
//! Anomalies of a watch, in the order in which they are checked:
//!
//! | anomaly | meaning |
//! |---|---|
//! | `unexpected-change` | no put can have made this change by then |
//! | `change-before-start` | a change is older than the revision at which the watch started |
//! | `repeated-change` | a change was reported twice |
//! | `change-after-progress` | a change came after the watch had announced a later revision |
//! | `split-revision` | the changes of one revision came in two messages |
//! | `change-out-of-order` | a change came after a newer one |
//! | `missed-change` | a known change never came, although the watch got this far |
//!
//! Changes are known from successful puts and from the messages of all watches. A change that no
//! successful put explains needs a put of unknown outcome, which explains only one revision.
//! Revisions before those of all successful puts may be older than the history, so their changes
//! need no explanation, unless only failed puts wrote them, or the history declares that the
//! store was empty. Cost: O(n log n) for n changes.

use super::{Findings, results};
use crate::final_phase;
use crate::history::{EventType, History, OpView, Process};
use crate::value::Value;
use crate::verdict::CheckerReport;
use std::collections::{BTreeMap, BTreeSet};

/// A change: its revision and its key.
type Change<'a> = (i64, &'a Value);

/// A key with the value that was written to it.
type Pair<'a> = (&'a Value, &'a Value);

/// A message: the revision of the store, and changes with their values.
pub(super) struct Message<'a> {
    pub(super) revision: i64,
    pub(super) changes: Vec<(Change<'a>, &'a Value)>,
}

/// The state of a watch.
pub(super) struct Watch<'a> {
    /// The operation that started it.
    opened: OpView<'a>,
    /// The revision at which it started; 0 if it started with the next change.
    start: i64,
    /// The known changes that it reported, each with the first operation that returned it.
    seen: BTreeMap<Change<'a>, OpView<'a>>,
    /// The highest revision that it announced.
    announced: Option<(i64, OpView<'a>)>,
    /// The first revision that it announced. The next change is the one after it, at the latest.
    first_announced: Option<i64>,
}

/// A change with the operation that shows it.
pub(super) type KnownChange<'a> = (Change<'a>, OpView<'a>);

/// The type of anomaly for changes that a watch did not report.
const MISSED: &str = "missed-change";

/// The known changes of the store.
#[derive(Default)]
struct Store<'a> {
    /// All known changes, each with its value and the operation that shows it.
    changes: BTreeMap<Change<'a>, (&'a Value, OpView<'a>)>,
    /// The changes for which an earlier put returned the same revision, with another value. No
    /// watch can be right about these.
    rivals: BTreeMap<Change<'a>, (&'a Value, OpView<'a>)>,
    /// The put of each revision, if it is known.
    puts: BTreeMap<i64, OpView<'a>>,
    /// Whether no put is missing from the history.
    is_complete: bool,
    /// Whether a put wrote only some of its values. Deletions do not count.
    has_parts: bool,
    /// Whether a put wrote none of its values, perhaps because the keys had them already.
    has_noops: bool,
    /// The first revision that two puts returned.
    repeated: Option<i64>,
    /// The puts that wrote each pair without returning a revision.
    attempts: BTreeMap<Pair<'a>, Attempts<'a>>,
}

/// The unsuccessful puts of a pair.
#[derive(Default)]
struct Attempts<'a> {
    /// Those of unknown outcome, in the order of their invocations.
    crashed: Vec<OpView<'a>>,
    /// The number of these that explain a change already.
    used: usize,
    failed: Option<OpView<'a>>,
    has_succeeded: bool,
    /// Whether a successful put of the pair returned no pairs.
    is_omitted: bool,
}

/// Checks whether watches report each change once, in order and without gaps.
pub fn check(history: &History) -> CheckerReport {
    let mut findings = Findings::new("reliable-watch").only(history, &["put", "watch"]);
    findings.need_real_time(history);
    let mut store = Store { is_complete: history.is_declared_empty(), ..Store::default() };
    for op in history.ops().filter(|op| op.f().as_str() == "put") {
        if store.put(op).is_none() {
            findings.give_up(format!(
                "the `put` at index {} must take [[key,value],...], and return a revision with \
                 those of these pairs that it wrote, each key once, as in [7,[[key,value]]]",
                op.invoke.index
            ));
        }
    }
    if let Some(revision) = store.repeated {
        findings.undecided(|| format!("two puts returned revision {revision}; each needs its own"));
    }
    let looks = history.ops().filter(|op| op.f().as_str() == "watch");
    let looks: Vec<_> = looks.map(|op| (op, op.output().map(messages))).collect();
    let mut by_end: Vec<_> = looks.iter().collect();
    by_end.sort_by_key(|(op, _)| op.end());
    for (op, messages) in by_end {
        for (change, value) in messages.iter().flatten().flatten().flat_map(|m| &m.changes) {
            store.explain(*op, *change, value, &mut findings);
        }
    }
    if let Some(why) = stalled(history, &store) {
        findings.undecided(|| why);
    }
    let known = store.changes.into_iter().map(|(change, (_, shown_by))| (change, shown_by));
    let known: Vec<KnownChange<'_>> = known.collect();
    let mut watches: BTreeMap<Process, Watch<'_>> = BTreeMap::new();
    let mut count = 0;
    for (op, messages) in looks {
        let start = op.input().as_int();
        if (start.is_some() || messages.is_none())
            && let Some(watch) = watches.remove(&op.process())
        {
            watch.find_gaps(&known, &mut findings);
        }
        let Some(messages) = messages else { continue };
        let Some(messages) = messages.filter(|_| start.is_some() || op.input().is_null()) else {
            malformed(&op, &mut findings);
            continue;
        };
        let watch = watches.entry(op.process());
        let watch = watch.or_insert_with(|| Watch::new(op, start.unwrap_or_default()));
        for message in messages {
            count += message.changes.len();
            watch.take(op, &message, &known, &mut findings);
        }
    }
    for watch in watches.values() {
        watch.find_gaps(&known, &mut findings);
    }
    if !findings.figures.found.is_empty()
        && let Some(op) = history.ops().find(|op| op.f().as_str() == "watch" && op.key().is_some())
        && history.ops().any(|other| other.key() != op.key())
    {
        let why = "watches have a `key`, but each must watch all keys; check one key at a time";
        findings.give_up(why.to_owned());
    }
    findings.report(count, "no watch reported a change")
}

/// Names a node or an open watch that did not reach the last put, although a run has waited for
/// that. A new watch only replays old changes, so it cannot stand in for one that missed new ones.
fn stalled(history: &History, store: &Store<'_>) -> Option<String> {
    let begin = final_phase::complete(history).filter(|_| history.is_run())?.index;
    let (newest, put) = store.puts.iter().rfind(|(_, put)| put.output().is_some())?;
    // The store may be ahead of the changes in a message.
    let is_last = |it: Message<'_>| {
        it.changes.last().map_or(it.revision, |((revision, _), _)| *revision) >= *newest
    };
    let (mut reached, mut waiting) = (BTreeMap::new(), BTreeMap::new());
    for op in history.ops().filter(|op| op.f().as_str() == "watch") {
        let has_last = op.output().and_then(messages).into_iter().flatten().any(is_last);
        let was_waiting = waiting.remove(&op.process()).is_some();
        let is_due = |start| if start == 0 { op.precedes(put) } else { start <= *newest };
        if op.output().is_some() && !has_last && op.input().as_int().map_or(was_waiting, is_due) {
            waiting.insert(op.process(), op);
        }
        if op.invoke.index > begin {
            *reached.entry(op.invoke.node()?).or_insert(false) |= has_last;
        }
    }
    let why = format!("revision {newest} {}", final_phase::TOO_LATE);
    if let Some((node, _)) = reached.into_iter().find(|(_, has_reached)| !has_reached) {
        return Some(format!("no watch at {node} reached {why}"));
    }
    let (client, op) = waiting.into_iter().find(|(_, op)| op.invoke.index > begin)?;
    Some(format!("the watch of client {client} at {} did not reach {why}", op.invoke.node()?))
}

pub(super) fn malformed(op: &OpView<'_>, findings: &mut Findings) {
    let index = op.invoke.index;
    findings.give_up(format!("the argument or the result of event {index} is malformed"));
}

/// Returns the entries for the revision of a change.
fn of_revision<'m, 'a, T>(
    all: &'m BTreeMap<Change<'a>, T>,
    change: Change<'a>,
) -> Vec<(&'m Change<'a>, &'m T)> {
    let is_same = move |it: &(&Change<'_>, _)| it.0.0 == change.0;
    let below = all.range(..change).rev().take_while(is_same);
    below.chain(all.range(change..).take_while(is_same)).collect()
}

fn asked(put: OpView<'_>) -> Vec<Pair<'_>> {
    pairs(put.input()).unwrap_or_default()
}

/// Returns the pairs that a put wrote.
fn pairs(value: &Value) -> Option<Vec<Pair<'_>>> {
    value.as_list()?.iter().map(Value::as_pair).collect()
}

fn has_distinct_keys(pairs: &[Pair<'_>]) -> bool {
    pairs.iter().map(|pair| pair.0).collect::<BTreeSet<_>>().len() == pairs.len()
}

/// Names a change that may be encoded: watches reported several, but none as a put wrote it.
pub(crate) fn encoded_change(history: &History) -> Option<String> {
    let all = results(history.ops(), "watch").filter_map(|it| messages(it.1)).flatten();
    let changes = all.flat_map(|it| it.changes).filter(|it| !it.1.is_null());
    let seen: BTreeMap<Pair<'_>, _> = changes.map(|((at, key), it)| ((key, it), at)).collect();
    let puts = results(history.ops(), "put").filter_map(|it| it.1.as_pair());
    let puts: BTreeMap<_, _> = puts.filter_map(|it| it.0.as_int().zip(pairs(it.1))).collect();
    let tried = history.ops().filter_map(|op| pairs(op.input())).chain(puts.values().cloned());
    if seen.len() < 2 || tried.flatten().any(|pair| seen.contains_key(&pair)) {
        return None;
    }
    let mut last = seen.iter().rev();
    let ((key, value), put) = last.find_map(|it| Some((it.0, puts.get(it.1)?.first()?)))?;
    Some(format!("The change to {value} of {key} may mean {} of {}. Decode texts", put.1, put.0))
}

fn messages(value: &Value) -> Option<Vec<Message<'_>>> {
    value.as_list_or_null()?.iter().map(message).collect()
}

fn message(value: &Value) -> Option<Message<'_>> {
    let [revision, reported] = value.as_list()? else { return None };
    let mut changes = Vec::new();
    for change in reported.as_list_or_null()? {
        let [key, value, revision] = change.as_list()? else { return None };
        changes.push(((revision.as_int()?, key), value));
    }
    Some(Message { revision: revision.as_int()?, changes })
}

impl<'a> Store<'a> {
    /// Learns what a put wrote. Returns `None` if it is malformed.
    fn put(&mut self, op: OpView<'a>) -> Option<()> {
        let Some(output) = op.output() else {
            let are_known = |all: &Vec<_>| {
                !all.is_empty() && has_distinct_keys(all) || op.outcome == EventType::Fail
            };
            for pair in pairs(op.input()).filter(are_known)? {
                let attempts = self.attempts.entry(pair).or_default();
                match op.outcome {
                    EventType::Fail => attempts.failed = Some(op),
                    _ => attempts.crashed.push(op),
                }
            }
            return Some(());
        };
        let [revision, written] = output.as_list()? else { return None };
        let (revision, written) = (revision.as_int()?, pairs(written)?);
        has_distinct_keys(&written).then_some(())?;
        if let Some(asked) = pairs(op.input()).filter(|asked| !asked.is_empty()) {
            let asked = BTreeSet::from_iter(asked);
            written.iter().all(|pair| asked.contains(pair)).then_some(())?;
            let values = |count: usize, pair: &Pair<'_>| count + usize::from(!pair.1.is_null());
            if written.iter().fold(0, values) < asked.iter().fold(0, values) {
                *if written.is_empty() { &mut self.has_noops } else { &mut self.has_parts } = true;
            }
            for pair in asked.into_iter().filter(|_| written.is_empty()) {
                self.attempts.entry(pair).or_default().is_omitted = true;
            }
        }
        if !written.is_empty() {
            self.repeated = self.repeated.or(self.puts.insert(revision, op).and(Some(revision)));
        }
        for (key, value) in written {
            self.attempts.entry((key, value)).or_default().has_succeeded = true;
            let before = self.changes.insert((revision, key), (value, op));
            let rival = before.filter(|(other, _)| *other != value);
            self.rivals.extend(rival.map(|rival| ((revision, key), rival)));
        }
        Some(())
    }

    /// Finds out which put made a change that a watch reported.
    fn explain(
        &mut self,
        by: OpView<'a>,
        change: Change<'a>,
        value: &'a Value,
        findings: &mut Findings,
    ) {
        let (revision, key) = change;
        let what = || {
            let process = by.process();
            format!("The watch of client {process} reported change {revision} of {key} to {value}")
        };
        let rival = self.rivals.get(&change).filter(|(other, _)| *other != value);
        if let Some((known, shown_by)) = rival.or(self.changes.get(&change)) {
            if *known != value {
                findings.add("unexpected-change", [*shown_by, by], || {
                    format!("{}, but this change wrote {known}.", what())
                });
            } else if by.precedes(shown_by) {
                findings.add("unexpected-change", [by, *shown_by], || {
                    format!("{} before it was written.", what())
                });
            }
            return;
        }
        if let Some(put) = self.puts.get(&revision) {
            if put.output().is_none() && asked(*put).contains(&(key, value)) {
                self.changes.insert(change, (value, *put));
                return;
            }
            let explain =
                || format!("{}, but the put of this revision did not write {key}.", what());
            return findings.add("unexpected-change", [*put, by], explain);
        }
        let Attempts { crashed, used, failed, has_succeeded, is_omitted } =
            self.attempts.entry((key, value)).or_default();
        let is_early = self.puts.first_key_value().is_none_or(|(first, _)| revision < *first);
        let is_refused = failed.is_some() && crashed.is_empty() && !*has_succeeded;
        if *is_omitted && crashed.is_empty() && self.puts.is_empty() && !self.is_complete {
            findings.undecided(|| "no put returned the pairs that it wrote; record them".into());
        } else if !is_early || self.is_complete || is_refused {
            let next = crashed.get(*used).copied();
            let Some(put) = next.filter(|put| !by.precedes(put)) else {
                let explain = || format!("{}, but no put can have written it.", what());
                let ops = next.or(*failed).into_iter().chain([by]);
                // A smaller history must not fail only because it lacks a put.
                let puts = *used + usize::from(next.or(*failed).is_some());
                let subject = (Some(key), &Value::from([revision, puts as i64]));
                return findings.add_about("unexpected-change", subject, ops, explain);
            };
            *used += 1;
            let seen = of_revision(&self.changes, change);
            let lacking = |put: &OpView<'a>| {
                let all = asked(*put);
                seen.iter().find(|(other, (wrote, _))| !all.contains(&(other.1, *wrote)))
            };
            if let Some(((_, other), (wrote, shown_by))) = lacking(&put)
                && crashed.iter().all(|it| lacking(it).is_some())
            {
                let rest = if seen.len() > 1 { " and the other changes" } else { "" };
                findings.add("unexpected-change", [put, *shown_by, by], || {
                    format!("{}, but no put wrote this with {wrote} for {other}{rest}.", what())
                });
            } else if crashed.iter().all(|it| it.input() == put.input()) {
                // Only this put or its retry made the change, so the other changes are known too.
                self.assign(change, put);
            }
        }
        self.changes.insert(change, (value, by));
    }

    /// Adds the changes of a put of unknown outcome, of which a watch has reported one.
    fn assign(&mut self, (revision, key): Change<'a>, put: OpView<'a>) {
        self.puts.insert(revision, put);
        for pair in asked(put) {
            let is_new = pair.0 != key && !self.changes.contains_key(&(revision, pair.0));
            self.attempts.entry(pair).or_default().used += usize::from(is_new);
            let may_be_skipped = self.has_noops && self.may_have_held(pair, revision);
            // The deletion of a missing key is no change, so only a watch can show it.
            if !(pair.1.is_null() || self.has_parts || may_be_skipped) {
                self.changes.insert((revision, pair.0), (pair.1, put));
            }
        }
    }

    /// Returns whether a key may have had a value before the put of `revision` wrote it.
    fn may_have_held(&self, (key, value): Pair<'a>, revision: i64) -> bool {
        let last = self.changes.range(..(revision, key)).rfind(|(change, _)| change.1 == key);
        let since = last.map_or(1, |(change, _)| change.0);
        let has_rival = !self.is_complete || self.attempts[&(key, value)].crashed.len() > 1;
        last.map_or(!self.is_complete, |(_, (held, _))| *held == value)
            || has_rival && (since..revision).any(|it| !self.puts.contains_key(&it))
    }
}

impl<'a> Watch<'a> {
    pub(super) fn new(opened: OpView<'a>, start: i64) -> Watch<'a> {
        Watch { opened, start, seen: BTreeMap::new(), announced: None, first_announced: None }
    }

    /// Returns the newest revision of which it reported a change, with the operation.
    fn last(&self) -> Option<(i64, OpView<'a>)> {
        self.seen.last_key_value().map(|((revision, _), op)| (*revision, *op))
    }

    /// Compares a message with those before it.
    pub(super) fn take(
        &mut self,
        op: OpView<'a>,
        message: &Message<'a>,
        known: &[KnownChange<'a>],
        findings: &mut Findings,
    ) {
        let before = self.last().map(|(revision, _)| revision);
        let is_known = |change| known.binary_search_by_key(&change, |known| &known.0).is_ok();
        for (change, _) in message.changes.iter().filter(|(change, _)| is_known(change)) {
            let ((revision, key), client) = (*change, op.process());
            let what =
                || format!("The watch of client {client} reported change {revision} of {key}");
            let last = self.last().map_or(0, |(revision, _)| revision);
            if revision < self.start {
                findings.add("change-before-start", [self.opened, op], || {
                    let start = self.start;
                    format!("{}, although it should have started at revision {start}.", what())
                });
            } else if let Some(first) = self.seen.get(change) {
                findings.add("repeated-change", [*first, op], || format!("{} twice.", what()));
            } else if let Some((announced, by)) = self.announced.filter(|(at, _)| *at >= revision) {
                findings.add("change-after-progress", [by, op], || {
                    format!(
                        "{} after announcing that it had reported everything up to {announced}.",
                        what()
                    )
                });
            } else if Some(revision) == before {
                findings.add("split-revision", [op], || {
                    format!("{} separately from other changes of the same revision.", what())
                });
            } else if revision < last {
                findings.add("change-out-of-order", [op], || {
                    format!("{} after a change of revision {last}.", what())
                });
            }
            self.seen.entry(*change).or_insert(op);
        }
        let higher = self.announced.is_none_or(|(before, _)| before < message.revision);
        if message.changes.is_empty() && higher {
            self.announced = Some((message.revision, op));
            self.first_announced.get_or_insert(message.revision);
        }
    }

    /// Finds changes that the watch never reported, although it reported or announced their
    /// revision or a later one.
    pub(super) fn find_gaps(&self, known: &[KnownChange<'a>], findings: &mut Findings) {
        let reached = [self.last(), self.announced].into_iter().flatten();
        let Some((until, by)) = reached.max_by_key(|(revision, _)| *revision) else { return };
        let first = self.seen.first_key_value().map(|((revision, _), _)| *revision);
        // If the history lacks the start of the watch, that may have been a future revision.
        let announced = self.first_announced.filter(|_| !self.opened.input().is_null());
        let first = first.into_iter().chain(announced.map(|at| at.saturating_add(1))).min();
        let Some(from) = Some(self.start).filter(|start| *start > 0).or(first) else { return };
        let begin = known.partition_point(|((revision, _), _)| *revision < from);
        let end = known.partition_point(|((revision, _), _)| *revision <= until);
        let known = known.get(begin..end).unwrap_or_default();
        let seen = self.seen.keys().filter(|(revision, _)| *revision >= from).count();
        let mut missed = known.len().saturating_sub(seen) as u64;
        if missed == 0 {
            return;
        }
        for (change, shown_by) in known.iter().filter(|(change, _)| !self.seen.contains_key(change))
        {
            if findings.is_enough(MISSED) {
                return findings.count(MISSED, missed);
            }
            missed -= 1;
            findings.add(MISSED, [*shown_by, self.opened, by], || {
                let ((revision, key), process) = (change, self.opened.process());
                format!(
                    "The watch of client {process} never reported change {revision} of {key}, \
                     although it reached revision {until}."
                )
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::{history, history_of, kinds};
    use crate::verdict::Valid;

    /// Checks a watch that reports these messages, after three puts, the second of which writes
    /// two keys.
    fn checked(start: i64, messages: &str) -> CheckerReport {
        check(&history(&[
            "0 invoke put - [[\"a\",1]]",
            "0 ok put - [2,[[\"a\",1]]]",
            "0 invoke put - [[\"a\",2],[\"b\",2]]",
            "0 ok put - [3,[[\"a\",2],[\"b\",2]]]",
            "0 invoke put - [[\"a\",3]]",
            "0 ok put - [4,[[\"a\",3]]]",
            &format!("1 invoke watch - {start}"),
            &format!("1 ok watch - {messages}"),
        ]))
    }

    #[test]
    fn each_violation_has_its_own_type() {
        let (a2, a3, b3, a4) = (r#"["a",1,2]"#, r#"["a",2,3]"#, r#"["b",2,3]"#, r#"["a",3,4]"#);
        for (start, messages, expected) in [
            (0, format!("[[4,[{a2},{a3},{b3},{a4}]]]"), &[][..]),
            (3, format!("[[3,[{a3},{b3}]],[4,[{a4}]],[4,[]]]"), &[]),
            (0, format!("[[4,[{a4}]]]"), &[]),
            (3, format!("[[4,[{a2},{a3},{b3},{a4}]]]"), &["change-before-start"]),
            (2, format!("[[4,[{a2},{a3},{b3},{a4}]],[4,[{a4}]]]"), &["repeated-change"]),
            (2, format!("[[2,[]],[2,[{a2}]]]"), &["change-after-progress"]),
            (2, format!("[[2,[{a2}]],[3,[]]]"), &["missed-change"; 2]),
            (2, format!("[[3,[{a2},{a3}]]]"), &["missed-change"]),
            (3, format!("[[3,[{a3}]],[3,[{b3}]]]"), &["split-revision"]),
            (2, format!("[[4,[{a2},{a4},{a3},{b3}]]]"), &["change-out-of-order"; 2]),
            (2, format!("[[4,[{a3},{b3},{a4}]]]"), &["missed-change"]),
            (0, format!("[[4,[{a2},{a3},{a4}]]]"), &["missed-change"]),
            (0, format!("[[3,[]],[4,[{a4}]]]"), &[]),
            (0, format!("[[2,[]],[4,[{a4}]]]"), &["missed-change"; 2]),
        ] {
            assert_eq!(kinds(&checked(start, &messages)), expected, "{messages}");
        }
        assert_eq!(checked(0, "[]").valid, Valid::Unknown);
        assert_eq!(checked(0, "[5]").valid, Valid::Unknown);
    }

    #[test]
    fn a_reused_revision_hides_no_put() {
        for value in [1, 2] {
            let report = check(&history(&[
                r#"0 invoke put - [["a",1]]"#,
                r#"0 ok put - [2,[["a",1]]]"#,
                r#"0 invoke put - [["a",2]]"#,
                r#"0 ok put - [2,[["a",2]]]"#,
                "1 invoke watch - 2",
                &format!(r#"1 ok watch - [[2,[["a",{value},2]]]]"#),
            ]));
            assert_eq!(kinds(&report), ["unexpected-change"], "{value}");
        }
    }

    #[test]
    fn changes_must_come_from_puts() {
        let put = r#"[["a",7]]"#;
        let a7 = |revision: i64| format!(r#"[{revision},[["a",7,{revision}]]]"#);
        for (attempts, messages, expected) in [
            (&["fail"][..], a7(5), &["unexpected-change"][..]),
            (&["info"], a7(5), &[]),
            (&["info"], format!("{},{}", a7(5), a7(6)), &["unexpected-change"]),
            (&["info", "info"], format!("{},{}", a7(5), a7(6)), &[]),
            (&["info"], r#"[4,[["a",7,4]]]"#.into(), &["unexpected-change"]),
            (&["info"], r#"[4,[["b",7,4]]]"#.into(), &["unexpected-change"]),
            // This change may be older than the history.
            (&[], r#"[1,[["a",0,1]]]"#.into(), &[]),
            (&[], r#"[5,[["a",0,5]]]"#.into(), &["unexpected-change"]),
        ] {
            let mut lines = vec!["0 invoke put - [[\"a\",3]]".to_owned()];
            lines.push("0 ok put - [4,[[\"a\",3]]]".into());
            for (process, outcome) in attempts.iter().enumerate() {
                lines.push(format!("{} invoke put - {put}", process + 2));
                lines.push(format!("{} {outcome} put - {put}", process + 2));
            }
            lines.push("1 invoke watch - 0".into());
            lines.push(format!("1 ok watch - [{messages}]"));
            assert_eq!(kinds(&check(&history_of(lines.clone()))), expected, "{lines:?}");
        }
    }
}
