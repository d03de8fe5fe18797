//! Checks the fate of each message: polled although it should not be visible, or missed by
//! consumers.

use super::super::Findings;
use super::consumers::{Reading, Readings, Span, start};
use super::steps::{Message, Step, Steps, assigned_logs};
use super::{describe, name};
use crate::history::{EventType, OpIndex, OpView};
use crate::linearizable::describe::counted;
use crate::{FxMap, final_phase, transactions};
use std::collections::{BTreeMap, BTreeSet};

/// The known facts about a log.
#[derive(Clone, Default)]
struct Log {
    /// The reading that decides: the latest that reached the end and is not cold, or else the
    /// latest that returned anything or ended.
    reading: Option<u32>,
    /// The readings that ended after that one began, or whose consumers decide about other logs.
    ended: Vec<u32>,
    /// The last event of an operation that sent messages. While a transaction is open, consumers
    /// may not get what follows it in the log.
    sent_until: Option<OpIndex>,
    /// The invocation of the first crashed transaction that may have been open during the reading.
    open_from: Option<OpIndex>,
    /// The lowest offset of a new message. The initial ones come before it.
    first_new: Option<i64>,
    /// Whether the empty polls of the reading may have come before the end.
    is_slow: bool,
}

/// Checks every message.
pub(super) fn check(steps: &Steps<'_>, readings: &Readings, findings: &mut Findings) {
    let mut logs = logs(steps, readings);
    let mut in_reading = vec![false; steps.messages.len()];
    for (step, reading) in steps.polled.iter().zip(&readings.of_step) {
        let message = &steps.messages[step.message as usize];
        let decides = logs[message.key as usize].reading;
        in_reading[step.message as usize] |= decides == Some(*reading);
        let is_refused = message.sends == 0 && message.refused == Some(step.txn);
        if message.only_sender() == Some(step.txn) || is_refused {
            findings.add("precommitted-read", [steps.op(step.txn)], || {
                let message = describe(steps, step.message);
                format!("A transaction polled {message}, which it sent itself.")
            });
        }
    }
    let is_slow = check_ends(steps, readings, &in_reading, &mut logs, findings);
    let (mut unread, mut is_open, mut copies) = (0, false, copies(steps, readings, &logs));
    for (message, number) in steps.messages.iter().zip(0_u32..) {
        let log = &logs[message.key as usize];
        check_reader(steps, number, findings);
        let new = log.first_new.unwrap_or(i64::MAX);
        if message.is_initial && message.only_offset() > Some(new) {
            let what = || describe(steps, number);
            findings.undecided(|| format!("the initial message {} comes after a new one", what()));
        }
        let reading = log.reading.map(|reading| &readings.all[reading as usize]);
        let missed_by = reading.filter(|_| !in_reading[number as usize]);
        let missing = match message.sends {
            0 | 1 if missed_by.is_none() && message.is_consumed => 0,
            0 | 1 => {
                usize::from(!find(steps, number, log, missed_by, readings.past(message), findings))
            }
            // Nothing shows which of several messages with one value are missing.
            _ => {
                let mut copies = copies.remove(&number).unwrap_or_default();
                let initial = message.sends as usize - copies.senders.len();
                copies.check_times(steps, initial, findings);
                let is_due = reading.is_some_and(|it| it.ended || it.reached >= Some(new));
                let missing = copies.missing();
                if missing > 0 || is_due && copies.lacks_initial(initial, new) {
                    let (value, log) = (message.value, name(&steps.keys[message.key as usize]));
                    findings.undecided(|| format!("{log} may lack a copy of the repeated {value}"));
                }
                if message.reader.is_none() { missing } else { 0 }
            }
        };
        unread += missing;
        is_open |=
            missing > 0 && reading.is_some_and(|it| it.ended && may_block(steps, log, it, message));
    }
    findings.detail("never-polled", unread);
    let why = match (is_open, is_slow) {
        (true, _) => "but a crashed transaction may still have blocked them",
        (_, true) => "but those that read the logs afterwards may have been slow; poll longer",
        _ => {
            "but nobody is known to have read to the end; after the last send, assign the logs at \
             offset 0, and poll until three polls in a row are empty"
        }
    };
    if unread > 0 {
        let unread = counted(unread, "acknowledged message");
        let has_aborts = steps.messages.iter().any(|it| it.reader.is_some() && !it.is_consumed);
        let who = if has_aborts { "no committed operation" } else { "consumers never" };
        findings.undecided(|| format!("{who} polled {unread}, {why}"));
    }
}

/// Names a node that did not return a committed message, although the final phase of a run has
/// waited for all. Otherwise, a poll at another node, before that phase or from an earlier offset
/// would be enough.
pub(super) fn stalled(steps: &Steps<'_>) -> Option<String> {
    let history = steps.history;
    let begin = final_phase::complete(history).filter(|_| history.is_run())?.index;
    // For each node, the last `assign` of each log, and the last poll of each message.
    let mut due: BTreeMap<&str, (FxMap<u32, _>, FxMap<u32, _>)> = BTreeMap::new();
    for op in history.ops().filter(|op| op.invoke.index > begin && op.f().as_str() == "assign") {
        let logs = assigned_logs(op.input());
        let logs = logs.filter_map(|(log, at)| Some((steps.known_key(log)?, (at, op.position))));
        due.entry(op.invoke.node()?).or_default().0.extend(logs);
    }
    for step in &steps.polled {
        let op = steps.op(step.txn);
        if op.invoke.index > begin {
            due.entry(op.invoke.node()?).or_default().1.insert(step.message, op.position);
        }
    }
    let is_due = |txn: u32| match steps.op(txn).outcome {
        EventType::Info => steps.txns[txn as usize].first_seen.is_some_and(|seen| seen < begin),
        outcome => outcome == EventType::Ok,
    };
    let mut messages =
        steps.messages.iter().zip(0..).filter(|(it, _)| it.sender.is_some_and(is_due));
    messages.find_map(|(message, number)| {
        due.iter().find_map(|(node, (logs, polled))| {
            let (start, assigned) = logs.get(&message.key)?;
            let from = match polled.get(&number) {
                None => String::new(),
                Some(at) if at < assigned && message.only_offset()? >= start.as_int()? => {
                    format!(" from offset {start}")
                }
                Some(_) => return None,
            };
            let (message, late) = (describe(steps, number), final_phase::TOO_LATE);
            Some(format!("no poll at {node}{from} returned message {message} {late}"))
        })
    })
}

fn logs(steps: &Steps<'_>, readings: &Readings) -> Vec<Log> {
    let mut logs = vec![Log::default(); steps.keys.len()];
    let rank = |it: &Reading| (it.ended && !it.is_cold(), it.ended || it.reached.is_some());
    for (reading, number) in readings.all.iter().zip(0..) {
        let log = &mut logs[reading.key as usize];
        if log.reading.is_none_or(|best| rank(&readings.all[best as usize]) <= rank(reading)) {
            log.reading = Some(number);
        }
    }
    let begin = |log: &Log| log.reading.map(|best| readings.all[best as usize].begin);
    let deciding: BTreeSet<_> = logs.iter().filter_map(begin).collect();
    for (reading, number) in readings.all.iter().zip(0..).filter(|(it, _)| it.ended) {
        let log = &mut logs[reading.key as usize];
        let counts = Some(reading.until) > begin(log) || deciding.contains(&reading.begin);
        log.ended.extend(counts.then_some(number));
    }
    // A transaction that lists no steps may have sent to any log.
    let lacks_steps = |op: &OpView<'_>| {
        op.f().as_str() == "txn" && transactions::steps(op).is_some_and(<[_]>::is_empty)
    };
    let blank =
        |outcome| steps.history.ops().filter(move |op| op.outcome == outcome).filter(lacks_steps);
    let crashed = blank(EventType::Info).next().map(|op| op.invoke.index);
    let aborted = blank(EventType::Fail).filter_map(|op| op.end()).max();
    for log in &mut logs {
        let is_final = log.reading.is_some_and(|it| readings.all[it as usize].is_final);
        (log.open_from, log.sent_until) = (crashed.filter(|_| !is_final), aborted);
    }
    for step in &steps.sent {
        let message = &steps.messages[step.message as usize];
        let log = &mut logs[message.key as usize];
        let new = message.only_sender().and(message.offset);
        log.first_new = log.first_new.into_iter().chain(new).min();
        let (op, sent) = (steps.op(step.txn), steps.sent_by(step.txn));
        log.sent_until = log.sent_until.max(op.end().or(Some(op.invoke.index)));
        let reading = log.reading.map(|it| &readings.all[it as usize]);
        // A final phase waits until the database has ended such transactions.
        if reading.is_none_or(|it| !it.is_final)
            && op.outcome == EventType::Info
            && (op.f().as_str() == "txn" || sent.len() > 1)
        {
            let seen = steps.txns[step.txn as usize].first_seen;
            if seen.is_none() || seen >= reading.map(|it| OpIndex(it.until)) {
                log.open_from = log.open_from.into_iter().chain([op.invoke.index]).min();
            }
        }
    }
    logs
}

/// Returns whether a reading had to get a message: it was there before the reading began.
fn is_due(steps: &Steps<'_>, message: &Message<'_>, reading: &Reading) -> bool {
    let sent = message.sender.map(|txn| steps.op(txn)).filter(|op| op.outcome == EventType::Ok);
    (message.is_initial || sent.is_some_and(|op| op.end() < Some(OpIndex(reading.begin))))
        && (message.offset.is_some() || reading.from <= 0)
}

/// Finds the readings that ended before a message that was there. Unless a final phase had waited,
/// the consumer may have been slow if it got nothing of that log, or if a poll returned the message
/// after the reading began. Marks the logs of such consumers, and returns whether there are any.
fn check_ends(
    steps: &Steps<'_>,
    readings: &Readings,
    in_reading: &[bool],
    logs: &mut [Log],
    findings: &mut Findings,
) -> bool {
    let mut slow = BTreeSet::new();
    for ((message, is_got), number) in steps.messages.iter().zip(in_reading).zip(0..) {
        let log = &logs[message.key as usize];
        for (at, reading) in log.ended.iter().map(|at| (*at, &readings.all[*at as usize])) {
            let is_beyond = reading.is_empty || message.only_offset() > reading.reached;
            let (begin, is_due) = (Some(OpIndex(reading.begin)), is_due(steps, message, reading));
            let is_missed = is_beyond || log.reading == Some(at) && !is_got;
            let was_there = is_due || log.sent_until < begin;
            let came_late = is_missed && was_there && message.last_polled > begin;
            if came_late && !reading.is_final || is_due && reading.is_cold() {
                slow.insert(reading.begin);
            }
            if is_beyond && is_due && message.last_polled.is_some_and(|it| it.0 < reading.until) {
                findings.undecided(|| {
                    let what = describe(steps, number);
                    format!("a consumer did not get {what}, but may have been slow; poll longer")
                });
            }
        }
    }
    for log in logs {
        log.is_slow = log.reading.is_some_and(|it| slow.contains(&readings.all[it as usize].begin));
    }
    !slow.is_empty()
}

/// The messages with one value, which several operations sent.
#[derive(Default)]
struct Copies {
    /// The operations that may have added one, in the order of their invocations.
    senders: Vec<u32>,
    /// The polls and the acknowledged sends.
    shown: Vec<Step>,
    /// The number of acknowledged copies, and their offsets. A retry may return the same offset.
    acknowledged: usize,
    at: BTreeSet<i64>,
    /// The offsets at which consumers got the value.
    polled: BTreeSet<Option<i64>>,
}

/// Returns the copies of all messages that several operations sent. If a log was read to its end,
/// polls from before that reading do not count: what they returned may be gone.
fn copies(steps: &Steps<'_>, readings: &Readings, logs: &[Log]) -> BTreeMap<u32, Copies> {
    let mut all: BTreeMap<u32, Copies> = BTreeMap::new();
    let is_copied = |step: &&Step| steps.messages[step.message as usize].sends > 1;
    for step in steps.sent.iter().filter(is_copied) {
        let copies = all.entry(step.message).or_default();
        let outcome = steps.op(step.txn).outcome;
        copies.senders.extend((outcome != EventType::Fail).then_some(step.txn));
        if outcome == EventType::Ok {
            copies.shown.push(*step);
            copies.acknowledged += usize::from(step.offset.is_none_or(|at| copies.at.insert(at)));
        }
    }
    for step in steps.polled.iter().filter(is_copied) {
        all.entry(step.message).or_default().shown.push(*step);
        let log = &logs[steps.messages[step.message as usize].key as usize];
        let last = log.ended.last().map(|it| &readings.all[*it as usize]);
        let op = steps.op(step.txn);
        if op.outcome != EventType::Fail && op.end() > last.map(|it| OpIndex(it.begin)) {
            all.entry(step.message).or_default().polled.insert(step.offset);
        }
    }
    all
}

impl Copies {
    /// Reports a further copy that appeared before enough sends had begun.
    fn check_times(&mut self, steps: &Steps<'_>, initial: usize, findings: &mut Findings) {
        let mut offsets = BTreeSet::new();
        self.shown.sort_by_key(|step| steps.op(step.txn).end());
        self.shown.retain(|step| step.offset.is_some_and(|at| offsets.insert(at)));
        for ((at, step), sender) in self.shown.iter().enumerate().skip(initial).zip(&self.senders) {
            let ops = [self.shown[0].txn, step.txn, *sender].map(|txn| steps.op(txn));
            if at > 0 && ops[1].precedes(&ops[2]) {
                findings.add("duplicate", ops, || {
                    let (message, count) = (describe(steps, step.message), at + 1);
                    format!("Message {message} had {count} offsets before it was sent that often.")
                });
            }
        }
    }

    /// Returns how many acknowledged messages no poll returned, at least.
    fn missing(&self) -> usize {
        let at = self.at.iter().filter(|offset| !self.polled.contains(&Some(**offset))).count();
        at.max(self.acknowledged.saturating_sub(self.polled.len()))
    }

    /// Returns whether polls lack one of the `initial` copies, which come before the offset `new`.
    fn lacks_initial(&self, initial: usize, new: i64) -> bool {
        self.polled.len() < initial + self.acknowledged
            || self.polled.range(..Some(new)).count() < initial
    }
}

/// Checks whether the message was allowed to be polled.
fn check_reader(steps: &Steps<'_>, number: u32, findings: &mut Findings) {
    let message = &steps.messages[number as usize];
    let Some(reader) = message.reader.map(|reader| steps.op(reader)) else { return };
    let sender = message.sender.map(|sender| steps.op(sender));
    let in_time = |sender: &OpView<'_>| !reader.precedes(sender);
    if message.is_initial || sender.as_ref().is_some_and(in_time) {
        return;
    }
    let what = || format!("A poll returned {}", describe(steps, number));
    match (message.refused.map(|refused| steps.op(refused)).filter(in_time), sender) {
        (Some(refused), _) => findings.add("aborted-read", [refused, reader], || {
            format!("{}, although its send had failed.", what())
        }),
        (None, Some(sender)) => findings
            .add("thin-air-read", [reader, sender], || format!("{} before it was sent.", what())),
        (None, None) => {
            let subject = (Some(&steps.keys[message.key as usize]), message.value);
            let explain = || format!("{}, which was never sent.", what());
            findings.add_about("thin-air-read", subject, [reader], explain);
        }
    }
}

/// Returns whether a client was assigned a start after a message while the poll at this position
/// was in progress. The poll may have continued where that client was.
fn is_moved_past(steps: &Steps<'_>, number: u32, position: u32) -> bool {
    let (history, message) = (steps.history, &steps.messages[number as usize]);
    let end = history.op(position as usize).end();
    let later = (position as usize + 1..history.operations().len()).map(|at| history.op(at));
    let during = later.take_while(|op| Some(op.invoke.index) < end);
    let assigns = during.filter(|op| op.f().as_str() == "assign" && op.outcome != EventType::Fail);
    let mut starts = assigns.flat_map(|op| op.input().as_map().unwrap_or_default());
    let offset = message.offset.or(Some(i64::MIN));
    starts.any(|(key, from)| steps.known_key(key) == Some(message.key) && start(from) > offset)
}

/// Returns whether a crashed transaction may have kept a message from a reading. It blocks only
/// later messages, and nobody gets those until it has ended.
fn may_block(steps: &Steps<'_>, log: &Log, reading: &Reading, message: &Message<'_>) -> bool {
    let sent = message.sender.and_then(|txn| steps.op(txn).end());
    log.open_from.is_some_and(|from| Some(from) < sent)
        && message.first_polled.is_none_or(|polled| polled.0 > reading.begin)
}

/// Returns the poll of a run's load that showed the commit of a message's crashed transaction, if
/// the final phase has therefore waited for the message, and nobody got it there.
fn commit_of_lost(steps: &Steps<'_>, message: &Message<'_>, reading: &Reading) -> Option<OpIndex> {
    let crashed = message.sender.filter(|txn| steps.op(*txn).outcome == EventType::Info)?;
    let seen = steps.txns[crashed as usize].first_seen?;
    let is_whole = reading.is_final && reading.from <= 0 && !steps.is_excerpt;
    let is_early = || final_phase::mark(steps.history) > message.last_polled.max(Some(seen));
    (is_whole && steps.history.is_run() && is_early()).then_some(seen)
}

/// Reports a committed message that a consumer missed. `past` shows a process that read past it.
/// Returns false if an acknowledged message was never polled, but nothing shows that it was lost.
fn find(
    steps: &Steps<'_>,
    number: u32,
    log: &Log,
    missed_by: Option<&Reading>,
    past: Option<Span>,
    findings: &mut Findings,
) -> bool {
    let message = &steps.messages[number as usize];
    let sent = message.sender.filter(|txn| steps.is_committed(*txn)).map(|txn| steps.op(txn));
    if sent.is_none() && !message.is_initial {
        return true;
    }
    let commit = missed_by.and_then(|reading| commit_of_lost(steps, message, reading));
    let mut report = |kind, by: u32, explain: &dyn Fn() -> String| {
        let log = &steps.keys[message.key as usize];
        let failed = message.reader.filter(|_| !message.is_consumed).map(|txn| steps.op(txn));
        let shown = commit.and_then(|end| steps.history.op_at(end)).or(failed);
        let ops = sent.into_iter().chain(shown).chain([steps.history.op(by as usize)]);
        findings.add_about(kind, (Some(log), message.value), ops, explain);
    };
    let key = || name(&steps.keys[message.key as usize]);
    if let Some(reading) = missed_by.filter(|reading| is_due(steps, message, reading)) {
        let first_new = log.first_new.filter(|_| message.is_initial);
        let at_most = message.offset.or(first_new.map(|it| it.saturating_sub(1)));
        let is_passed = at_most.is_some() && at_most < reading.reached;
        // A message that came after the empty polls was only late.
        let has_ended = reading.ended && message.last_polled < Some(OpIndex(reading.until));
        let is_quiet = log.sent_until < Some(OpIndex(reading.begin))
            && !may_block(steps, log, reading, message);
        if is_passed || has_ended && !log.is_slow && is_quiet {
            let (kind, how) = if is_passed {
                ("lost-write", "from the beginning, and got later messages but not this one")
            } else {
                ("unseen", "from beginning to end, and did not get it")
            };
            report(kind, reading.last, &|| {
                let process = steps.history.op(reading.last as usize).process();
                let origin = if message.is_initial { "there at first" } else { "acknowledged" };
                let what = format!("Message {} was {origin}", describe(steps, number));
                format!("{what}, but lost. Client {process} later read {} {how}.", key())
            });
            return true;
        }
    }
    if let Some(reading) = missed_by.filter(|_| commit.is_some()) {
        let why = "although an earlier poll showed that its send took effect";
        let explain = || format!("Message {} was lost, {why}.", describe(steps, number));
        report("lost-write", reading.last, &explain);
        return true;
    }
    let is_certain = |(_, since): &Span| {
        !(message.is_consumed || steps.lacks_polls || is_moved_past(steps, number, *since))
    };
    if let Some((past, _)) = past.filter(is_certain) {
        report("lost-write", past, &|| {
            let by = message.reader.map_or("No poll returned", |_| "Only failed operations polled");
            let what = describe(steps, number);
            format!("Message {what} was lost. {by} it, but consumers of {} read past it.", key())
        });
        return true;
    }
    let lacks_initial = missed_by.is_some_and(|it| it.ended && is_due(steps, message, it));
    // A failed poll may be that of the last reading, which had no reason to go on.
    let is_shown =
        message.reader.is_some() && missed_by.is_some_and(|it| !it.ended) && past.is_none();
    message.is_consumed || is_shown || sent.map_or(!lacks_initial, |op| op.outcome != EventType::Ok)
}
