//! Mutual exclusion: a lock protects a critical section only if no two clients are in it at once.
//!
//! A client enters the section when it learns that it has the lock: `acquire` ended with `ok`, and
//! not with `false`, by which some clients report that another one has it. It leaves when it
//! begins to return the lock (`release`), whatever the outcome. A client that never releases the
//! lock stays until its last `write` ended, or began if the client crashed then. An expired lease
//! does not end the section, because the client cannot know that it has expired.
//!
//! A service may refuse the writes of a holder whose lease has expired (fencing). If a write fails
//! or times out, and no later one succeeds, the section is certain only until the last one that
//! succeeded. A second holder after that makes the verdict unknown.
//! So does a holder whose writes never succeeded, if it may have learned of its grant too late.
//!
//! A process holds a lock once at a time. A client that crashed may go on under another process
//! number, so an operation of a process that does not hold the lock belongs to the last process
//! that tried to acquire it with the same value, unless that is `null` or several clients use it.
//! If it may be that of a crashed holder, and another has got the lock since, the verdict is
//! unknown.
//!
//! If a lock returns numbers, these are fencing tokens, which must rise. If they may also be a
//! status, such as 0, 1 or -1, and that matters, the verdict is unknown.
//!
//! A `read` of a lock's key may be stale, but must not return a value that nobody had written.
//!
//! Sections are sorted by their start, and each is compared with the earlier one of another
//! process that ended last.

use super::{EventType, Findings, is_granted, results};
use crate::findings::moment;
use crate::history::{EventView, History, KeyGroup, OpIndex, OpView, Process};
use crate::linearizable::{SharedFacts, falling_tokens, outcome, unclear_tokens};
use crate::value::Value;
use crate::verdict::CheckerReport;
use std::collections::{BTreeMap, BTreeSet};

const TWO_NAMES: &str =
    "shows that a process held a lock under two names; give each holder its own process";

/// The time during which a client holds a lock.
#[derive(Clone, Copy)]
struct Section<'a> {
    acquire: OpView<'a>,
    /// The operation that ends the section; `None` if the client did nothing with the lock.
    last: Option<OpView<'a>>,
    /// The last write that succeeded.
    accepted: Option<OpView<'a>>,
    /// Whether a write may have been refused after that.
    is_refused: bool,
}

impl<'a> Section<'a> {
    fn new(acquire: OpView<'a>) -> Self {
        Section { acquire, last: None, accepted: None, is_refused: false }
    }

    fn write(&mut self, op: OpView<'a>) {
        (self.last, self.is_refused) = (Some(op), op.outcome != EventType::Ok);
        if !self.is_refused {
            self.accepted = Some(op);
        }
    }

    /// Returns the events between which the client holds the lock.
    fn span(&self) -> [EventView<'a>; 2] {
        let begin = self.acquire.complete.unwrap_or(self.acquire.invoke);
        // A holder may be fenced before it gets the answer to its last successful write.
        let cut = self.last.filter(|op| self.is_refused && op.outcome == EventType::Ok);
        [begin, cut.map(|op| op.invoke).or(self.last.map(held_until)).unwrap_or(begin)]
    }

    /// Returns the part of the section in which the holder was not fenced.
    fn certain(self) -> Self {
        if self.is_refused { Section { last: self.accepted, ..self } } else { self }
    }

    /// Returns whether the lock may have passed on to `other` before the holder got its answer.
    fn may_be_late(&self, other: &Self) -> bool {
        self.accepted.is_none() && self.is_refused && !other.acquire.precedes(&self.acquire)
    }

    fn words(&self) -> String {
        let [begin, end] = self.span().map(moment);
        let holder = self.acquire.process();
        let successor = self.last.map(|op| op.original_process()).filter(|it| *it != holder);
        let later = successor.map_or_default(|it| format!(" (continued by client {it})"));
        format!("client {holder}{later} from {begin} to {end}")
    }

    fn ops(&self) -> impl Iterator<Item = OpView<'_>> {
        [Some(self.acquire), self.last].into_iter().flatten()
    }
}

/// Returns the event until which a `write` or a `release` shows that its client holds the lock.
fn held_until(op: OpView<'_>) -> EventView<'_> {
    match op.complete {
        Some(end) if op.f().as_str() == "write" && op.outcome != EventType::Info => end,
        _ => op.invoke,
    }
}

/// Checks whether no client gets a lock while another holds it.
pub fn check(history: &History) -> CheckerReport {
    let mut findings =
        Findings::new("mutual-exclusion").only(history, &["acquire", "write", "release", "read"]);
    findings.need_real_time(history);
    let acquires = || history.ops().filter(|op| op.f().as_str() == "acquire");
    let locks: BTreeSet<_> = acquires().map(|op| op.key()).collect();
    let holders: BTreeSet<_> = acquires().map(|op| (op.process(), op.input())).collect();
    // Another key may be that of a lock that nobody acquired, but all locks have a key or none has.
    let keyed: BTreeSet<bool> = locks.iter().map(Option::is_some).collect();
    let is_stray = |op: &OpView<'_>| {
        let is_holder = !op.input().is_null() && holders.contains(&(op.process(), op.input()));
        op.verb() != "read" && !keyed.contains(&op.key().is_some())
            || op.verb() == "release" && is_holder && !locks.contains(&op.key())
    };
    let stray = history.ops().find(is_stray);
    if let Some(op) = stray {
        let (f, at) = (op.f(), op.invoke.index);
        findings.undecided(|| format!("the `{f}` at event {at} does not have the key of its lock"));
    }
    if let Some(op) = outdated_release(history) {
        findings.undecided(|| format!("the release at event {} {TWO_NAMES}", op.invoke.index));
    }
    let (mut held, shared) = (0, SharedFacts::default());
    let mut with_two_holders: BTreeSet<Option<&Value>> = BTreeSet::new();
    for (lock, mut sections) in sections(history, &mut findings) {
        held += sections.len();
        sections.sort_by_key(|section| section.span()[0].index);
        let name = || lock.map_or_default(|lock| format!(" {lock}"));
        let pairs = overlaps(sections.iter().map(|section| section.certain()));
        for [before, section] in pairs.filter(|[before, it]| !it.may_be_late(before)) {
            with_two_holders.insert(lock);
            findings.add("two-holders", before.ops().chain(section.ops()), || {
                let (name, first, second) = (name(), before.words(), section.words());
                format!("Two clients held the lock{name} at the same time: {first}, and {second}.")
            });
        }
        if !with_two_holders.contains(&lock)
            && let Some(pair) = overlaps(sections.into_iter()).next()
        {
            findings.undecided(|| {
                let (name, [old, new]) = (name(), pair.map(|it| it.acquire.process()));
                let [old, new] = if pair[0].is_refused { [old, new] } else { [new, old] };
                format!(
                    "client {new} got the lock{name} before client {old} released it, but the last \
                     writes of client {old} did not succeed, so it may have been fenced. If locks \
                     expire, make their leases longer than any fault"
                )
            });
        }
    }
    for group in history.by_key().groups() {
        if stray.is_none() && locks.contains(&group.key) {
            check_reads(&group, &mut findings);
        }
        let fall = falling_tokens(&group);
        let unclear = |is_violation| unclear_tokens(&group, is_violation, fall.as_ref(), &shared);
        if let Some(why) = unclear(with_two_holders.contains(&group.key)) {
            findings.give_up(why);
        } else if unclear(false).is_none()
            && let Some((ops, explanation)) = fall
        {
            findings.add("falling-token", ops, || explanation);
        }
    }
    findings.report(held, "no lock was ever acquired")
}

/// Returns a release of a hold whose process has since got the same lock with another value.
fn outdated_release(history: &History) -> Option<OpView<'_>> {
    let (mut names, mut earlier) = (BTreeMap::new(), BTreeSet::new());
    history.ops().find(|op| {
        let (own, name) = ((op.key(), op.original_process()), op.input());
        if op.f().as_str() == "acquire" {
            let old = is_granted(op).then(|| names.insert(own, name)).flatten();
            earlier.extend(old.map(|old| (own, old)));
            earlier.remove(&(own, name));
        } else if op.f().as_str() == "release" {
            if name.is_null() || names.get(&own) == Some(&name) {
                names.remove(&own);
            }
            return earlier.contains(&(own, name));
        }
        false
    })
}

/// Returns the sections that begin within one of another process, each after that one. The
/// `sections` must be sorted by their start.
fn overlaps<'a>(
    sections: impl Iterator<Item = Section<'a>>,
) -> impl Iterator<Item = [Section<'a>; 2]> {
    // The earlier sections that ended last, of two different processes.
    let mut latest: Vec<Section<'a>> = Vec::new();
    sections.filter_map(move |section| {
        let process = section.acquire.process();
        let rival = latest.iter().copied().find(|before| before.acquire.process() != process);
        latest.push(section);
        latest.sort_by_key(|section| std::cmp::Reverse(section.span()[1].index));
        latest.dedup_by_key(|section| section.acquire.process());
        latest.truncate(2);
        Some([rival.filter(|it| it.span()[1].index > section.span()[0].index)?, section])
    })
}

/// Finds reads of a value whose writes had all failed, or had not begun.
fn check_reads(group: &KeyGroup<'_>, findings: &mut Findings) {
    let (history, mut first, mut failed) = (group.history(), BTreeMap::new(), BTreeMap::new());
    // The result `false` may be a refusal, or only mean that the key was not new.
    let mut unclear = BTreeMap::new();
    for op in group.ops().filter(|op| op.verb() == "write") {
        let value = op.output().filter(|_| op.input().is_null()).unwrap_or(op.input());
        let possible = if outcome(&op) == EventType::Fail { &mut unclear } else { &mut first };
        let writes = if op.outcome == EventType::Fail { &mut failed } else { possible };
        writes.entry(value).or_insert(op);
    }
    for (read, value) in results(group.ops(), "read") {
        let is_initial = value.is_null() || value.is_default() || value == history.initial();
        // A write without a result may not show its value.
        let hidden = first.get(&Value::Null).filter(|write| write.outcome != EventType::Ok);
        if is_initial || first.get(value).into_iter().chain(hidden).any(|it| !read.precedes(it)) {
            continue;
        }
        let what = || format!("Client {} read {value}, which nobody had written.", read.process());
        if unclear.get(value).is_some_and(|write| !read.precedes(write)) {
            findings.undecided(|| {
                format!("{value} was read, but its write returned false; record refusals as `fail`")
            });
        } else if !history.has_known_start() || history.initial().as_map().is_some() {
            // A map may have a value for each key.
            findings.undecided(|| format!("{} It may be older than the history", what()));
        } else if let Some(write) = failed.get(value).or(first.get(value)).or(unclear.get(value)) {
            let why = if write.outcome == EventType::Fail { "failed" } else { "had not begun" };
            findings.add("thin-air-read", [*write, read], || {
                format!("Client {} read {value}, although the write of it {why}.", read.process())
            });
        } else {
            findings.add_about("thin-air-read", (group.key, value), [read], what);
        }
    }
}

/// Returns the locks with the values that several clients use: a process tried to acquire the lock
/// with the value of another one that was not yet done with the lock.
fn shared_values(history: &History) -> BTreeSet<(Option<&Value>, &Value)> {
    let (mut ends, mut owners, mut shared) = (BTreeMap::new(), BTreeMap::new(), BTreeSet::new());
    for op in history.ops() {
        ends.insert((op.key(), op.original_process()), op.complete.unwrap_or(op.invoke).index);
    }
    for op in history.ops().filter(|op| op.f().as_str() == "acquire") {
        if let Some(other) = owners.insert((op.key(), op.input()), op.original_process())
            && other != op.original_process()
            && ends[&(op.key(), other)] > op.invoke.index
        {
            shared.insert((op.key(), op.input()));
        }
    }
    shared
}

/// Returns the critical sections of each lock.
fn sections<'a>(
    history: &'a History,
    findings: &mut Findings,
) -> BTreeMap<Option<&'a Value>, Vec<Section<'a>>> {
    let mut open: BTreeMap<(Option<&Value>, Process), Section<'_>> = BTreeMap::new();
    let shared = shared_values(history);
    let mut owners: BTreeMap<(Option<&Value>, &Value), Process> = BTreeMap::new();
    let mut done: BTreeMap<Option<&Value>, Vec<Section<'_>>> = BTreeMap::new();
    let mut tried: BTreeSet<(Option<&Value>, Process)> = BTreeSet::new();
    let mut reused: BTreeSet<(Option<&Value>, &Value)> = BTreeSet::new();
    let mut crashed: BTreeSet<Process> = BTreeSet::new();
    // The writes and releases that may be those of any client that crashed.
    let mut strays = Vec::new();
    for op in history.ops() {
        let (lock, own) = (op.key(), (op.key(), op.original_process()));
        let of_value = || owners.get(&(lock, op.input())).copied();
        let hold = if open.contains_key(&own) { Some(own) } else { of_value().map(|p| (lock, p)) };
        // A value that has changed hands may be shared, unless its last owner has crashed.
        let is_owner = |(_, owner): (Option<&Value>, Process)| {
            crashed.contains(&owner) || !reused.contains(&(lock, op.input()))
        };
        if matches!(op.f().as_str(), "write" | "release")
            && !tried.contains(&own)
            && !hold.is_some_and(is_owner)
        {
            strays.push(op);
        }
        crashed.extend((op.outcome == EventType::Info).then(|| op.process()));
        let fits = |it| open.get(&it).is_some_and(|it| it.acquire.input() == op.input());
        match op.f().as_str() {
            "acquire" => {
                tried.insert(own);
                if is_granted(&op) && !(op.returned_error() && open.contains_key(&own)) {
                    done.entry(lock).or_default().extend(open.insert(own, Section::new(op)));
                }
                if !op.input().is_null() && !shared.contains(&(lock, op.input())) {
                    let before = owners.insert((lock, op.input()), own.1);
                    if before.is_some_and(|other| other != own.1) {
                        reused.insert((lock, op.input()));
                    }
                }
            }
            "write" => {
                // The successor of a later attempt does not continue an abandoned hold.
                let hold = hold.filter(|it| *it == own || fits(*it));
                if let Some(section) = hold.and_then(|hold| open.get_mut(&hold)) {
                    // A reading moves a write to another process if its result may be a refusal.
                    let is_refused =
                        op.returned_error() || op.process() != own.1 && op.end().is_some();
                    let outcome = if is_refused { EventType::Fail } else { outcome(&op) };
                    section.write(OpView { outcome, ..op });
                }
            }
            "release" => {
                // The cleanup after another attempt does not end an abandoned hold.
                let hold = hold.filter(|it| of_value() != Some(it.1) || fits(*it));
                if let Some(section) = hold.and_then(|hold| open.remove(&hold)) {
                    done.entry(lock).or_default().push(Section { last: Some(op), ..section });
                }
            }
            _ => {}
        }
    }
    let left = open.values().filter(|section| crashed.contains(&section.acquire.process()));
    check_strays(&strays, left, done.values().flatten().chain(open.values()), findings);
    for ((lock, _), section) in open {
        done.entry(lock).or_default().push(section);
    }
    done
}

/// Notes the `strays` that would show two holders if they continue a section that a crash `left`.
fn check_strays<'s, 'a: 's>(
    strays: &[OpView<'a>],
    left: impl Iterator<Item = &'s Section<'a>>,
    all: impl Iterator<Item = &'s Section<'a>>,
    findings: &mut Findings,
) {
    let begin = |section: &Section<'a>| (section.acquire.key(), section.span()[0].index);
    let (left, all): (BTreeSet<_>, BTreeSet<_>) =
        (left.map(begin).collect(), all.map(begin).collect());
    for op in strays {
        let (first, end) = ((op.key(), OpIndex(0)), (op.key(), held_until(*op).index));
        if left.range(first..end).next().is_some_and(|it| all.range(*it..end).nth(1).is_some()) {
            findings.undecided(|| {
                format!(
                    "the {} at event {} may be that of a holder that crashed, and another client \
                     got the lock in between; give each client its own value, also in its writes",
                    op.f(),
                    op.invoke.index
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

    #[test]
    fn sections_end_when_the_release_begins() {
        let mut lines = vec![
            "0 invoke acquire 1 7",
            "0 ok acquire 1 7",
            "0 invoke write 1 7",
            "0 info write 1 7",
            "5 invoke release 1 7",
            "1 invoke acquire 1 8",
            "1 ok acquire 1 8",
            "5 info release 1 7",
            "2 invoke acquire 2 9",
            "2 ok acquire 2 9",
        ];
        assert_eq!(check(&history(&lines)).valid, Valid::True);
        lines.remove(4);
        lines.remove(6);
        // Nothing shows that process 0 still held the lock.
        assert_eq!(check(&history(&lines)).valid, Valid::True);
        // Its lock may have ended with the connection, unless a later write succeeds.
        lines.extend(["3 invoke release 1 7", "3 ok release 1 7"]);
        assert_eq!(check(&history(&lines)).valid, Valid::Unknown);
        lines.splice(8..8, ["3 invoke write 1 7", "3 ok write 1 7"]);
        let report = check(&history(&lines));
        assert_eq!(kinds(&report), ["two-holders"]);
        let explanation = &report.anomalies[0].explanation;
        assert!(explanation.contains("client 0 (continued by client 3) from"));
        assert!(explanation.contains("client 1 from"));
    }

    #[test]
    fn process_holds_the_lock_until_its_own_release_or_last_write() {
        let both = |value: &str, between: &[&str]| {
            let take = |process: u8| {
                ["invoke", "ok"].map(|kind| format!("{process} {kind} acquire 1 {value}"))
            };
            let mut lines = [take(0), take(1)].concat();
            lines.insert(2, between[0].to_owned());
            lines.extend(between[1..].iter().map(|line| (*line).to_owned()));
            check(&history_of(lines)).valid
        };
        for value in ["null", "7"] {
            let release = format!("0 invoke release 1 {value}");
            assert_eq!(both(value, &["3 invoke read 1 null", &release]), Valid::False, "{value}");
            assert_eq!(both(value, &[&release]), Valid::True, "{value}");
        }
        assert_eq!(both("7", &["0 invoke write 1 7", "0 ok write 1 7"]), Valid::False);
        assert_eq!(both("7", &["0 invoke write 1 7", "0 info write 1 7"]), Valid::True);
    }

    #[test]
    fn fencing_tokens_must_rise() {
        let next = |token: u8| {
            let held = ["0 invoke acquire 1 null", "0 ok acquire 1 5", "0 invoke release 1 null"];
            let next = ["1 invoke acquire 1 null", &format!("1 ok acquire 1 {token}")];
            kinds(&check(&history(&[&held[..], &next[..]].concat()))).join(" ")
        };
        assert_eq!([next(6), next(5), next(4)], ["", "falling-token", "falling-token"]);
    }

    #[test]
    fn overlapping_acquires_need_different_tokens() {
        let begun = ["0 invoke acquire 1 null", "1 invoke acquire 1 null", "0 ok acquire 1 5"];
        let with = |end: &str| check(&history(&[&begun[..], &[end][..]].concat())).valid;
        assert_eq!(with("1 ok acquire 1 5"), Valid::False);
        // The lease of client 1 may have expired before the answer came.
        assert_eq!(with("1 ok acquire 1 4"), Valid::True);
    }

    #[test]
    fn release_of_a_refused_client_does_not_end_the_section_of_another() {
        let lines = [
            "1 invoke acquire 1 7",
            "0 invoke acquire 1 7",
            "0 ok acquire 1 7",
            "1 fail acquire 1 7",
            "1 invoke release 1 7",
            "2 invoke acquire 1 7",
            "2 ok acquire 1 7",
            "0 invoke release 1 7",
        ];
        assert_eq!(kinds(&check(&history(&lines))), ["two-holders"]);
    }

    #[test]
    fn earlier_timeout_does_not_hide_two_holders() {
        let first = ["1 invoke acquire 1 7", "1 info acquire 1 7", "0 invoke acquire 1 7"];
        let held = ["0 ok acquire 1 7", "6 invoke release 1 7"];
        let rival = ["2 invoke acquire 1 7", "2 ok acquire 1 7", "0 invoke release 1 7"];
        let lines = [&first[..], &held[..], &rival[..]].concat();
        assert_eq!(kinds(&check(&history(&lines))), ["two-holders"]);
    }

    #[test]
    fn client_keeps_its_value_through_several_crashes() {
        let first = ["0 invoke acquire 1 7", "0 ok acquire 1 7", "0 invoke release 1 7"];
        let again = ["5 invoke acquire 1 7", "5 ok acquire 1 7", "5 invoke write 1 7"];
        let rival = ["1 invoke acquire 1 8", "1 ok acquire 1 8", "10 invoke write 1 7"];
        let lines = [&first[..], &again, &rival, &["10 ok write 1 7"]].concat();
        assert_eq!(kinds(&check(&history(&lines))), ["two-holders"]);
    }

    #[test]
    fn unclear_results_of_one_lock_do_not_hide_two_holders_of_another() {
        let lines = [
            "0 invoke acquire 1 null",
            "0 ok acquire 1 true",
            "1 invoke acquire 1 null",
            "1 ok acquire 1 true",
            "0 invoke release 1 null",
            "2 invoke acquire 2 null",
            "2 ok acquire 2 true",
            "3 invoke acquire 2 null",
            "3 ok acquire 2 null",
        ];
        assert_eq!(kinds(&check(&history(&lines))), ["two-holders"]);
    }

    #[test]
    fn history_without_holders_is_unknown() {
        let lines = ["0 invoke acquire 1 7", "0 fail acquire 1 7"];
        assert_eq!(check(&history(&lines)).valid, Valid::Unknown);
    }
}
