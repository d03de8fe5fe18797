//! Checks each process on its own: each poll must continue where the previous one ended, and
//! sends must get increasing offsets.

use super::super::Findings;
use super::offsets::Offsets;
use super::steps::{Message, Steps, assigned_logs};
use super::{TRANSACTIONS, describe, name};
use crate::FxMap;
use crate::final_phase;
use crate::history::{EventType, OpView, Process};
use crate::value::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The number of empty polls in a row after which a log counts as read to its end.
const EMPTY_POLLS: u32 = 3;
/// The entry in [`Readings::of_step`] for a step that belongs to no reading.
const NO_READING: u32 = u32::MAX;
/// The start of a process that was assigned a special offset.
const ANYWHERE: i64 = i64::MAX;

/// Returns the offset that an `assign` names for a log, or `None` if it keeps the current one.
pub(super) fn start(from: &Value) -> Option<i64> {
    match from {
        Value::Null | Value::Int(0..) => from.as_int(),
        _ => Some(if from.as_str() == Some("earliest") { i64::MIN } else { ANYWHERE }),
    }
}

/// The anomaly types for two successive polls, and within one operation.
const BETWEEN: [&str; 2] = ["nonmonotonic-poll", "poll-skip"];
const WITHIN: [&str; 2] = ["int-nonmonotonic-poll", "int-poll-skip"];

type ByKey<T> = FxMap<u32, T>;

/// The positions in the history of the operation that reached an offset, and of that with which
/// its process began to read the log.
pub(super) type Span = (u32, u32);

/// A process's reading of a log from its beginning.
#[derive(Default)]
pub(super) struct Reading {
    pub(super) key: u32,
    /// The event that moved the process to the beginning.
    pub(super) begin: u32,
    /// The offset at which it began. No known offset is lower.
    pub(super) from: i64,
    /// The highest offset reached.
    pub(super) reached: Option<i64>,
    /// The position in the history of the last operation that returned messages of the log, or of
    /// the operation that began the reading if none did.
    pub(super) last: u32,
    /// Whether it got no message of the log, not even in an operation that failed.
    pub(super) is_empty: bool,
    /// Whether it reached the end of the log.
    pub(super) ended: bool,
    /// The event that began its last empty poll, if it reached the end.
    pub(super) until: u32,
    /// Whether that poll belongs to the final phase of a run, which waits for slow consumers.
    pub(super) is_final: bool,
}

impl Reading {
    /// Returns whether its consumer may not yet have reached the log. The first polls of a Kafka
    /// consumer are empty while it connects.
    pub(super) fn is_cold(&self) -> bool {
        self.is_empty && !self.is_final
    }
}

/// All readings, and the reading to which each step of [`Steps::polled`] belongs.
pub(super) struct Readings {
    pub(super) all: Vec<Reading>,
    pub(super) of_step: Vec<u32>,
    /// For each key and each offset at which a process began to read, the highest offset that a
    /// process which began there or before reached, and the operations. With the flag, those that
    /// failed do not count.
    reached: BTreeMap<((u32, bool), i64), (i64, Span)>,
}

impl Readings {
    /// Returns the operations of a process that read past a message. If any poll returned it,
    /// those that failed do not count: they may be followed by a seek back.
    pub(super) fn past(&self, message: &Message<'_>) -> Option<Span> {
        let (key, offset) = ((message.key, message.reader.is_some()), message.offset?);
        let (_, (reached, by)) = self.reached.range((key, i64::MIN)..=(key, offset)).next_back()?;
        (*reached > offset).then_some(*by)
    }
}

/// The position of a process in a log: just after this offset.
#[derive(Clone, Copy)]
struct Position {
    offset: i64,
    /// The offset at which the process began to read, and the position of that operation.
    from: i64,
    since: u32,
    /// The position in the history of the operation that moved the process there.
    by: u32,
}

/// The state of a process.
#[derive(Default)]
struct Client {
    /// Whether the database decides which keys the process polls.
    subscribed: bool,
    /// The position in the history of its last `assign`.
    assigned: Option<u32>,
    /// Whether that [`has_unclear_names`].
    has_unclear_names: bool,
    positions: ByKey<Position>,
    /// For each log, the last operation that polled a repeated value without saying which copy.
    unplaced: ByKey<u32>,
    /// The current reading of each log that the process reads from its beginning.
    readings: ByKey<u32>,
    /// The number of polls in a row that returned nothing, and the event that began the last.
    empty: u32,
    last_empty: u32,
    sent: ByKey<Position>,
}

struct Consumers<'s, 'a> {
    steps: &'s Steps<'a>,
    offsets: &'s Offsets,
    readings: Readings,
    /// The highest offset at which any client had to begin, for each log. A process without a
    /// position may continue where that client was.
    highest: ByKey<i64>,
    /// Whether some clients are members of a group. Then others may continue where the group was.
    groups: bool,
}

/// Follows every process through the history.
pub(super) fn check(steps: &Steps<'_>, offsets: &Offsets, findings: &mut Findings) -> Readings {
    let of_step = vec![NO_READING; steps.polled.len()];
    let readings = Readings { all: Vec::new(), of_step, reached: BTreeMap::new() };
    let groups = steps.history.names().contains("subscribe");
    let mut consumers = Consumers { steps, offsets, readings, highest: ByKey::default(), groups };
    let mut clients: FxMap<Process, Client> = FxMap::default();
    let used: BTreeSet<u32> = steps.messages.iter().map(|message| message.key).collect();
    let mut txn = 0;
    for op in steps.history.ops() {
        let client = clients.entry(op.process()).or_default();
        match op.f().as_str() {
            f if TRANSACTIONS.contains(&f) => {
                if let Some(at) =
                    client.assigned.filter(|_| client.has_unclear_names && !client.subscribed)
                    && !steps.polled_by(txn).is_empty()
                {
                    let assign = steps.history.op(at as usize);
                    let what = format!(
                        "a list of logs, or a map from logs to offsets, with the names that polls \
                         use; it has {}",
                        assign.input()
                    );
                    findings.give_up(unclear_assign(&assign, &what));
                }
                consumers.polls(client, txn, &op, findings);
                consumers.sends(client, txn, &op, findings);
                txn += 1;
            }
            "assign" if op.outcome != EventType::Fail => {
                if let Some(what) = lacks(steps, &op) {
                    findings.give_up(unclear_assign(&op, what));
                }
                client.has_unclear_names = has_unclear_names(steps, op.input(), &used);
                consumers.assign(client, &op);
            }
            "subscribe" if op.outcome != EventType::Fail => {
                let mut starts = op.input().as_map().unwrap_or_default().iter();
                if starts.any(|(log, at)| steps.known_key(log).is_some() && start(at) > Some(0)) {
                    let at = op.invoke.index;
                    findings
                        .give_up(format!("the subscribe at event {at} has a start; use assign"));
                }
                consumers.end_readings(client);
                client.positions.clear();
                client.subscribed = true;
            }
            "crash" if op.outcome == EventType::Ok => {
                consumers.end_readings(client);
                client.positions.clear();
            }
            _ => {}
        }
    }
    clients.into_values().for_each(|mut client| consumers.end_readings(&mut client));
    let is_finished = final_phase::unfinished(steps.history).is_none();
    let phase = final_phase::complete(steps.history).filter(|_| steps.history.is_run());
    for reading in &mut consumers.readings.all {
        reading.ended &= is_finished;
        reading.is_final = phase.is_some_and(|phase| phase.index.0 < reading.until);
    }
    let mut most: Option<(_, (i64, Span))> = None;
    for ((key, _), reached) in &mut consumers.readings.reached {
        let before = most.filter(|(other, _)| other == key).map(|(_, before)| before);
        *reached = (*reached).max(before.unwrap_or(*reached));
        most = Some((*key, *reached));
    }
    consumers.readings
}

/// Checks whether an operation is a `poll`, or a transaction that returns nothing but polls.
fn only_polls(op: &OpView<'_>) -> bool {
    let is_poll = |step: &Value| step.as_list().and_then(|it| it.first()?.as_str()) == Some("poll");
    let steps = op.output().and_then(Value::as_list).unwrap_or_default();
    op.f().as_str() == "poll" || !steps.is_empty() && steps.iter().all(is_poll)
}

fn unclear_assign(op: &OpView<'_>, what: &str) -> String {
    format!("the invocation of the assign at event {} needs {what}", op.invoke.index)
}

/// Returns what an `assign` lacks: a list or a map, or a later start that only its result has.
fn lacks(steps: &Steps<'_>, op: &OpView<'_>) -> Option<&'static str> {
    let (keys, result) = (op.input(), op.output().and_then(Value::as_map).unwrap_or_default());
    let is_asked = |log: &Value| assigned_logs(keys).any(|(key, at)| key == log && !at.is_null());
    let is_late = |(log, from): &(Value, Value)| {
        let is_word = |it: &str| matches!(&*it.to_lowercase(), "ok" | "success" | "assigned");
        let is_status = matches!(from, Value::Bool(_)) || from.as_str().is_some_and(is_word);
        steps.known_key(log).is_some() && !is_status && start(from) > Some(0) && !is_asked(log)
    };
    if !keys.is_null() && keys.as_items().is_none() && keys.as_map().is_none() {
        return Some("a list of logs, or a map from logs to offsets");
    }
    result.iter().any(is_late).then_some("the offsets that its result has")
}

/// Checks whether the argument of an `assign` is not a choice among the logs that are `used`, as
/// with `{"topic":"a","offset":1}`. A number is the name of an empty log if others have numbers,
/// and otherwise it may be a partition or an offset.
fn has_unclear_names(steps: &Steps<'_>, keys: &Value, used: &BTreeSet<u32>) -> bool {
    let names = assigned_logs(keys).map(|(key, _)| key);
    let is_used = |name: &Value| steps.known_key(name).is_some_and(|key| used.contains(&key));
    let is_number = |name: &Value| final_phase::key_text(name).parse::<i64>().is_ok();
    let has_log = names.clone().any(is_used);
    let is_offset = |name: &Value| is_number(name) || name.as_str() == Some("latest");
    let may_be_offset =
        keys.as_items().into_iter().flatten().any(|it| !is_used(it) && is_offset(it));
    if may_be_offset || !has_log && names.clone().any(is_number) {
        return !used.is_empty() && !used.iter().any(|key| is_number(&steps.keys[*key as usize]));
    }
    names.clone().next().is_some() && !has_log
}

impl<'a> Consumers<'_, 'a> {
    /// Ends the current readings of a process.
    fn end_readings(&mut self, client: &mut Client) {
        for (_, reading) in client.readings.drain() {
            let reading = &mut self.readings.all[reading as usize];
            (reading.ended, reading.until) = (client.empty >= EMPTY_POLLS, client.last_empty);
        }
        client.empty = 0;
    }

    fn assign(&mut self, client: &mut Client, op: &OpView<'a>) {
        // A reading that has not reached the end goes on if its position is kept.
        let mut open = client.readings.clone();
        self.end_readings(client);
        let may_have_groups = self.groups || self.steps.is_excerpt;
        open.retain(|_, it| !self.readings.all[*it as usize].ended && !may_have_groups);
        let to_beginning =
            op.complete.into_iter().chain([op.invoke]).any(|it| it.has_flag("seek-to-beginning?"));
        let by = op.position as u32;
        (client.subscribed, client.assigned) = (false, Some(by));
        let before = std::mem::take(&mut client.positions);
        for (key, from) in assigned_logs(op.input()) {
            let Some(key) = self.steps.known_key(key) else { continue };
            let Some(from) = start(from).or(to_beginning.then_some(i64::MIN)) else {
                let before = before.get(&key).filter(|_| !self.groups);
                client.positions.extend(before.map(|position| (key, *position)));
                client.readings.extend(open.remove_entry(&key));
                continue;
            };
            let highest = self.highest.entry(key).or_insert(from);
            *highest = from.max(*highest);
            if from == ANYWHERE {
                continue;
            }
            let offset = from.saturating_sub(1);
            client.positions.insert(key, Position { offset, from, since: by, by });
            if self.offsets.between(key, i64::MIN, from).is_none() {
                client.readings.insert(key, self.readings.all.len() as u32);
                let begin = op.invoke.index.0;
                let reading =
                    Reading { key, begin, from, last: by, is_empty: true, ..Reading::default() };
                self.readings.all.push(reading);
            }
        }
    }

    fn polls(&mut self, client: &mut Client, txn: u32, op: &OpView<'a>, findings: &mut Findings) {
        let (polled, by) = (self.steps.polled_by(txn), op.position as u32);
        let first = self.steps.txns[txn as usize].polled.start as usize;
        let mut within: ByKey<Position> = ByKey::default();
        for (at, step) in polled.iter().enumerate() {
            let message = &self.steps.messages[step.message as usize];
            let (key, offset) = (message.key, step.offset.or(message.only_offset()));
            if let Some(number) = client.readings.get(&key) {
                let reading = &mut self.readings.all[*number as usize];
                reading.is_empty = false;
                if op.outcome == EventType::Ok {
                    self.readings.of_step[first + at] = *number;
                    (reading.reached, reading.last) = (reading.reached.max(offset), by);
                }
            }
            let Some(offset) = offset else {
                let (value, log) = (message.value, &self.steps.keys[key as usize]);
                findings.undecided(|| format!("{value} of {} has an unknown offset", name(log)));
                client.unplaced.extend(message.offset.map(|_| (key, by)));
                continue;
            };
            let before = within.get_mut(&key);
            let (last, Position { from, since, .. }, kinds) = if let Some(last) = before {
                let next = Position { offset, ..*last };
                let last = std::mem::replace(last, next);
                let is_next = last.offset.checked_add(1) == Some(offset);
                ((!is_next && !self.is_moved(op, key)).then_some(last), next, WITHIN)
            } else {
                let last = client.positions.get(&key).copied();
                let start = || self.highest.get(&key).map_or(i64::MIN, |from| offset.min(*from));
                let (from, since) = last.map_or_else(|| (start(), by), |it| (it.from, it.since));
                let next = Position { offset, from, since, by };
                within.insert(key, next);
                (last, next, BETWEEN)
            };
            let goes_on = polled.get(at + 1).is_some_and(|next| {
                next.offset > Some(offset) && self.steps.messages[next.message as usize].key == key
            });
            for is_consumed in [false, true].into_iter().filter(|_| !goes_on) {
                if !is_consumed || op.outcome != EventType::Fail {
                    let (place, here) = (((key, is_consumed), from), (offset, (by, since)));
                    let reached = self.readings.reached.entry(place).or_insert(here);
                    *reached = (*reached).max(here);
                }
            }
            if let Some(last) = last {
                self.compare_position(client, last, (step.message, offset), op, kinds, findings);
            }
        }
        if op.outcome == EventType::Ok && !client.subscribed {
            client.positions.extend(within);
        }
        if !polled.is_empty() {
            client.empty = 0;
        } else if op.outcome == EventType::Ok && only_polls(op) {
            (client.empty, client.last_empty) = (client.empty + 1, op.invoke.index.0);
        }
    }

    /// Returns whether the database moved a key to or from a subscriber during an operation.
    fn is_moved(&self, op: &OpView<'a>, key: u32) -> bool {
        let moves = op.complete.and_then(|event| event.field("rebalance-log")?.as_items());
        moves.into_iter().flatten().any(|moved| {
            let keys = moved.get("keys").and_then(Value::as_items).unwrap_or_default();
            keys.iter().any(|moved| self.steps.known_key(moved) == Some(key))
        })
    }

    /// Compares a polled message with the previous position of the process.
    fn compare_position(
        &self,
        client: &Client,
        last: Position,
        (message, offset): (u32, i64),
        op: &OpView<'a>,
        [back, skip]: [&'static str; 2],
        findings: &mut Findings,
    ) {
        let ops = || [self.steps.history.op(last.by as usize), *op];
        let process = op.process();
        let Message { key, value, .. } = self.steps.messages[message as usize];
        let missed = self.offsets.between(key, last.offset, offset);
        if offset > last.offset && (missed.is_none() || client.unplaced.get(&key) >= Some(&last.by))
        {
            return;
        }
        let what = || {
            let log = name(&self.steps.keys[key as usize]);
            format!("Client {process} polled {value} of {log} (offset {offset})")
        };
        let is_certain = last.by == op.position as u32
            || client.assigned.is_some_and(|assigned| assigned <= last.by);
        if !is_certain && (self.groups || self.steps.is_excerpt) {
            findings.undecided(|| {
                format!(
                    "client {process} skipped messages or polled them again, but it may have \
                     been in a group of subscribers. Record its `assign` or `subscribe`"
                )
            });
        } else if let Some(missed) = missed {
            findings.add(skip, ops(), || format!("{}, but skipped offset {missed}.", what()));
        } else {
            findings.add(back, ops(), || {
                format!("{}, although it had to continue after offset {}.", what(), last.offset)
            });
        }
    }

    fn sends(&self, client: &mut Client, txn: u32, op: &OpView<'a>, findings: &mut Findings) {
        let by = op.position as u32;
        for step in self.steps.sent_by(txn).iter().filter(|_| op.outcome != EventType::Fail) {
            let message = &self.steps.messages[step.message as usize];
            let is_older = message.first_polled.is_some_and(|at| at < op.invoke.index);
            // A database that recognizes a retry returns the offset of the first attempt.
            let offset = step.offset.or(message.offset.filter(|_| !is_older));
            let Some(offset) = offset.filter(|_| message.sends == 1) else { continue };
            let next = Position { offset, from: offset, since: by, by };
            let Some(last) = client.sent.insert(message.key, next) else { continue };
            if offset > last.offset {
                continue;
            }
            let kind = if last.by == by { "int-nonmonotonic-send" } else { "nonmonotonic-send" };
            findings.add(kind, [self.steps.history.op(last.by as usize), *op], || {
                let (process, message) = (op.process(), describe(self.steps, step.message));
                format!(
                    "Client {process} sent {message}, although its previous message there had \
                     offset {}.",
                    last.offset
                )
            });
        }
    }
}
