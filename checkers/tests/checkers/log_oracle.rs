//! Compares the checker of partitioned logs with its definitions, which are evaluated directly
//! for every pair of operations. The random histories mostly come from a log with a few faults.

use quorate_checkers::history::jsonl;
use quorate_checkers::invariants;
use quorate_checkers::verdict::Valid;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeSet;
use std::fmt::Write;

const ROUNDS: u64 = 5_000;

/// A message in an operation: its log, its value, and its offset if that is known.
type Observed = (u8, u32, Option<i64>);

#[derive(Clone, Debug, PartialEq)]
enum Action {
    /// The messages that were sent, and those that polls returned, if that is known.
    Txn(Vec<Observed>, Option<Vec<Observed>>),
    /// The process reads these logs from now on, either from their beginnings or from its old
    /// positions.
    Assign(Vec<u8>, bool),
    Subscribe,
}

#[derive(Clone, Debug)]
struct Op {
    process: u8,
    outcome: &'static str,
    act: Action,
}

fn random(rng: &mut ChaCha8Rng) -> Vec<Op> {
    let (mut logs, mut next) = ([Vec::new(), Vec::new()], 0);
    let mut at = [[0_usize; 2]; 3];
    let mut ops = Vec::new();
    let wrong = if rng.random_bool(0.3) { 0.0 } else { 0.08 };
    for _ in 0..rng.random_range(3..14) {
        let process = rng.random_range(0..3_u8);
        let positions = &mut at[process as usize];
        let mut outcome = "ok";
        let act = match rng.random_range(0..12) {
            0 => Action::Subscribe,
            1 | 2 => {
                *positions = [0; 2];
                Action::Assign(vec![0, 1], true)
            }
            3 => Action::Assign(vec![rng.random_range(0..2)], false),
            kind => {
                let (mut sent, mut polled) = (Vec::new(), Vec::new());
                let does_send = kind < 8 || rng.random_bool(0.2);
                outcome = ["ok", "ok", "ok", "ok", "fail", "info"][rng.random_range(0..6)];
                for _ in 0..if does_send { rng.random_range(1..3) } else { 0 } {
                    next += 1;
                    let log = rng.random_range(0..2_u8);
                    let offset = 2 * logs[log as usize].len() as i64;
                    let is_there = outcome == "ok" || outcome == "info" && rng.random_bool(0.5);
                    if is_there != rng.random_bool(wrong) {
                        logs[log as usize].push(next);
                    }
                    let is_known = outcome == "ok" && rng.random_bool(0.9);
                    sent.push((log, next, is_known.then_some(offset)));
                }
                if kind >= 8 {
                    for log in 0..2_u8 {
                        let from = positions[log as usize];
                        let to = logs[log as usize].len().min(from + rng.random_range(0..4));
                        let log_now = logs[log as usize].iter().enumerate();
                        for (place, value) in log_now.take(to).skip(from) {
                            let slip = i64::from(rng.random_bool(wrong)) * rng.random_range(-2..3);
                            if !rng.random_bool(wrong) {
                                let offset = 2 * place as i64 + slip;
                                polled.push((log, *value, Some(offset)));
                            }
                        }
                        if outcome == "ok" {
                            positions[log as usize] = to;
                        }
                    }
                }
                let is_known = kind >= 8 && (outcome == "ok" || rng.random_bool(0.5));
                let polls = if kind < 8 { Some(Vec::new()) } else { is_known.then_some(polled) };
                Action::Txn(sent, polls)
            }
        };
        ops.push(Op { process: process + 3 * crashes(&ops, process), outcome, act });
    }
    if rng.random_bool(0.5) {
        ops.extend(last_polls(&logs, wrong, rng));
    }
    ops
}

/// Reads both logs from their beginnings, mostly to their ends.
fn last_polls(logs: &[Vec<u32>; 2], wrong: f64, rng: &mut ChaCha8Rng) -> Vec<Op> {
    let message = |log: u8| {
        let messages = logs[log as usize].iter().enumerate();
        messages.map(move |(place, value)| (log, *value, Some(2 * place as i64)))
    };
    let mut all: Vec<Observed> = message(0).chain(message(1)).collect();
    all.retain(|_| !rng.random_bool(wrong));
    let polls = std::iter::once(all).chain((0..rng.random_range(2..5)).map(|_| Vec::new()));
    let acts = polls.map(|polled| Action::Txn(Vec::new(), Some(polled)));
    let acts = std::iter::once(Action::Assign(vec![0, 1], true)).chain(acts);
    acts.map(|act| Op { process: 200, outcome: "ok", act }).collect()
}

/// Returns the number of crashes of a client. After an operation without an answer, it continues
/// under another number.
fn crashes(ops: &[Op], client: u8) -> u8 {
    ops.iter().filter(|op| op.process % 3 == client && op.outcome == "info").count() as u8
}

fn written(ops: &[Op]) -> String {
    let mut text = String::new();
    for (at, op) in ops.iter().enumerate() {
        let mut extra = "";
        let (f, value) = match &op.act {
            Action::Subscribe => ("subscribe", "[\"0\"]".to_owned()),
            Action::Assign(logs, from_start) => {
                if *from_start {
                    extra = ",\"seek-to-beginning?\":true";
                }
                ("assign", format!("{logs:?}"))
            }
            Action::Txn(sent, polled) => {
                let offset = |offset: &Option<i64>| offset.map_or("null".into(), |o| o.to_string());
                let mut steps: Vec<String> = sent
                    .iter()
                    .map(|(log, value, at)| format!("[\"send\",{log},[{},{value}]]", offset(at)))
                    .collect();
                let of = |log: u8, polled: &[Observed]| {
                    let of = polled.iter().filter(|message| message.0 == log);
                    let message: Vec<String> =
                        of.map(|(_, value, at)| format!("[{},{value}]", offset(at))).collect();
                    format!("\"{log}\":[{}]", message.join(","))
                };
                match polled {
                    Some(polled) if polled.is_empty() && !sent.is_empty() => {}
                    Some(polled) => {
                        steps.push(format!("[\"poll\",{{{},{}}}]", of(0, polled), of(1, polled)));
                    }
                    None => steps.push("[\"poll\"]".into()),
                }
                let f = if sent.is_empty() { "poll" } else { "txn" };
                (f, format!("[{}]", steps.join(",")))
            }
        };
        let argument = match &op.act {
            Action::Txn(sent, polled) => {
                let sends = sent.iter().map(|(log, value, _)| format!("[\"send\",{log},{value}]"));
                let polls =
                    polled.as_ref().is_none_or(|polled| sent.is_empty() || !polled.is_empty());
                let steps: Vec<String> = sends.chain(polls.then(|| "[\"poll\"]".into())).collect();
                format!("[{}]", steps.join(","))
            }
            _ => value.clone(),
        };
        for (kind, time, value) in [("invoke", 2 * at, argument), (op.outcome, 2 * at + 1, value)] {
            let process = op.process;
            writeln!(
                text,
                "{{\"time\":{time},\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\",\"value\":{value}{extra}}}"
            )
            .unwrap();
        }
    }
    text
}

/// The definitions, evaluated directly on the operations.
struct Oracle<'a> {
    ops: &'a [Op],
    /// The result of [`Oracle::places`], which most definitions need.
    places: Vec<(u8, i64, u32)>,
}

impl Oracle<'_> {
    fn new(ops: &[Op]) -> Oracle<'_> {
        Oracle { ops, places: Oracle { ops, places: Vec::new() }.places() }
    }

    fn sent(&self, op: usize) -> &[Observed] {
        if let Action::Txn(sent, _) = &self.ops[op].act { sent } else { &[] }
    }

    fn polled(&self, op: usize) -> &[Observed] {
        if let Action::Txn(_, Some(polled)) = &self.ops[op].act { polled } else { &[] }
    }

    fn all(&self) -> std::ops::Range<usize> {
        0..self.ops.len()
    }

    fn sender(&self, value: u32) -> Option<usize> {
        self.all().find(|op| self.sent(*op).iter().any(|message| message.1 == value))
    }

    fn reader(&self, value: u32) -> Option<usize> {
        self.all().find(|op| self.polled(*op).iter().any(|message| message.1 == value))
    }

    fn is_committed(&self, op: usize) -> bool {
        let outcome = self.ops[op].outcome;
        let seen = || self.sent(op).iter().any(|message| self.reader(message.1).is_some());
        outcome == "ok" || outcome == "info" && seen()
    }

    /// Returns the known offsets of messages, first those from sends.
    fn places(&self) -> Vec<(u8, i64, u32)> {
        let sent = self.all().filter(|op| self.is_committed(*op)).flat_map(|op| self.sent(op));
        let message = sent.chain(self.all().flat_map(|op| self.polled(op)));
        message.filter_map(|(log, value, at)| Some((*log, (*at)?, *value))).collect()
    }

    fn offset(&self, value: u32) -> Option<i64> {
        self.places.iter().find(|place| place.2 == value).map(|place| place.1)
    }

    fn is_between(&self, log: u8, low: i64, high: i64) -> bool {
        self.places.iter().any(|place| place.0 == log && low < place.1 && place.1 < high)
    }

    /// Returns the position of a process in a log before an operation, or `None` if it is
    /// unknown.
    fn position(&self, op: usize, log: u8) -> Option<i64> {
        for before in (0..op).rev().filter(|at| self.ops[*at].process == self.ops[op].process) {
            match &self.ops[before].act {
                _ if self.ops[before].outcome != "ok" => {}
                Action::Subscribe => return None,
                Action::Assign(logs, _) if !logs.contains(&log) => return None,
                Action::Assign(_, true) => return Some(i64::MIN),
                Action::Assign(_, false) => {
                    // If there is a group, others may have read on.
                    let groups = self.ops.iter().any(|op| op.act == Action::Subscribe);
                    return if groups { None } else { self.position(before, log) };
                }
                Action::Txn(..) => {
                    let last = self.polled(before).iter().rfind(|message| message.0 == log);
                    if let Some((_, _, at)) = last {
                        return if self.is_subscribed(before) { None } else { *at };
                    }
                }
            }
        }
        None
    }

    /// A process that names no logs may continue a member of a group, if there is one.
    fn is_subscribed(&self, op: usize) -> bool {
        let mine = (0..op).rev().filter(|at| self.ops[*at].process == self.ops[op].process);
        let mut mine = mine.map(|at| &self.ops[at].act);
        match mine.find(|act| !matches!(act, Action::Txn(..))) {
            Some(act) => *act == Action::Subscribe,
            None => self.ops.iter().any(|op| op.act == Action::Subscribe),
        }
    }

    fn kinds(&self) -> BTreeSet<&'static str> {
        let mut kinds = BTreeSet::new();
        for a in &self.places {
            for b in &self.places {
                if (a.0, a.1) == (b.0, b.1) && a.2 != b.2 {
                    kinds.insert("inconsistent-offsets");
                }
                if a.2 == b.2 && a.1 != b.1 {
                    kinds.insert("duplicate");
                }
            }
        }
        for op in self.all() {
            self.check_polls(op, &mut kinds);
            self.check_sends(op, &mut kinds);
            for (log, value, _) in self.sent(op).iter().filter(|_| self.is_committed(op)) {
                kinds.extend(self.missed(op, *log, *value));
            }
        }
        kinds
    }

    /// Returns the operations that read a log after an assignment. A repeated assignment keeps the
    /// position, so they go on unless they had reached the end, or a group may have moved it.
    fn following(&self, begin: usize, log: u8) -> Vec<usize> {
        let groups = self.ops.iter().any(|op| op.act == Action::Subscribe);
        let mine = |op: &usize| self.ops[*op].process == self.ops[begin].process;
        let mut ops = Vec::new();
        for op in (begin + 1..self.ops.len()).filter(mine) {
            match &self.ops[op].act {
                Action::Txn(..) => {}
                Action::Assign(logs, false)
                    if logs.contains(&log) && !groups && !self.has_ended(&ops) => {}
                _ => break,
            }
            ops.push(op);
        }
        ops
    }

    /// Returns those of them that succeeded.
    fn reading(&self, begin: usize, log: u8) -> Vec<usize> {
        self.following(begin, log).into_iter().filter(|op| self.ops[*op].outcome == "ok").collect()
    }

    /// Returns whether these operations end with three empty polls.
    fn has_ended(&self, ops: &[usize]) -> bool {
        let done = ops.iter().rev().filter(|op| self.ops[**op].outcome == "ok");
        let is_txn = |op: usize| matches!(self.ops[op].act, Action::Txn(..));
        let empty = done.take_while(|op| is_txn(**op) && self.polled(**op).is_empty());
        // Transactions that only send do not show that the end was reached.
        empty.filter(|op| self.sent(**op).is_empty()).count() >= 3
    }

    /// Returns whether the reads after an assignment reached the end of a log, and the highest
    /// offset.
    fn reached(&self, begin: usize, log: u8) -> (bool, Option<i64>) {
        let reading = self.reading(begin, log);
        let message =
            reading.iter().flat_map(|op| self.polled(*op)).filter(|message| message.0 == log);
        (self.has_ended(&reading), message.filter_map(|message| message.2).max())
    }

    /// Returns whether no transaction after an assignment got a message of a log.
    fn is_empty(&self, begin: usize, log: u8) -> bool {
        self.following(begin, log).iter().flat_map(|op| self.polled(*op)).all(|it| it.0 != log)
    }

    /// Returns the assignment that begins the reading which decides about a log.
    fn deciding(&self, log: u8) -> Option<usize> {
        let from_start = |op: &usize| match &self.ops[*op].act {
            Action::Assign(logs, true) => logs.contains(&log),
            _ => false,
        };
        let rank = |op: &usize| {
            let (ended, reached) = self.reached(*op, log);
            (ended && !self.is_empty(*op, log), ended || reached.is_some())
        };
        self.all().filter(from_start).max_by_key(rank)
    }

    /// Returns whether a reading got a message.
    fn got(&self, begin: usize, log: u8, value: u32) -> bool {
        self.reading(begin, log).iter().flat_map(|op| self.polled(*op)).any(|got| got.1 == value)
    }

    /// Returns whether nothing was sent to a log from this operation on.
    fn is_quiet(&self, begin: usize, log: u8) -> bool {
        (begin..self.ops.len()).flat_map(|op| self.sent(op)).all(|message| message.0 != log)
    }

    /// Returns whether a transaction on a log crashed before `sender`, and may still be open when a
    /// reading ends.
    fn is_blocked(&self, begin: usize, log: u8, sender: usize) -> bool {
        let end = self.reading(begin, log).into_iter().rfind(|op| self.sent(*op).is_empty());
        let is_seen = |message: &Observed| self.reader(message.1).is_some_and(|op| Some(op) < end);
        let is_on_log = |op: &usize| self.sent(*op).iter().any(|message| message.0 == log);
        let mut crashed =
            (0..sender).filter(|op| self.ops[*op].outcome == "info").filter(is_on_log);
        crashed.any(|op| !self.sent(op).iter().any(is_seen))
    }

    /// Returns whether a reading got nothing of a log with acknowledged messages, or lacks an older
    /// message that a later poll returned.
    fn is_slow(&self, begin: usize) -> bool {
        let is_due =
            |value| self.sender(value).is_some_and(|op| op < begin && self.ops[op].outcome == "ok");
        let mut sent = (0..begin).flat_map(|op| self.sent(op));
        let mut later = (begin..self.ops.len()).flat_map(|op| self.polled(op));
        sent.any(|&(log, value, _)| is_due(value) && self.is_empty(begin, log))
            || later.any(|&(log, value, _)| {
                let is_sent = self.sender(value).is_some_and(|op| self.ops[op].outcome != "fail");
                let is_beyond = is_sent && self.offset(value) > self.reached(begin, log).1;
                (is_beyond || self.deciding(log) == Some(begin) && !self.got(begin, log, value))
                    && (is_due(value) || self.is_quiet(begin, log))
            })
    }

    /// Returns the type of anomaly if a message was missed that had to be delivered.
    fn missed(&self, sender: usize, log: u8, value: u32) -> Option<&'static str> {
        let offset = self.offset(value);
        if let Some(begin) = self.deciding(log)
            && self.ops[sender].outcome == "ok"
            && sender < begin
            && !self.got(begin, log, value)
        {
            let (ended, reached) = self.reached(begin, log);
            if offset.is_some() && offset < reached {
                return Some("lost-write");
            }
            if ended
                && self.is_quiet(begin, log)
                && !self.is_slow(begin)
                && (self.reader(value).is_some_and(|op| op < begin)
                    || !self.is_blocked(begin, log, sender))
            {
                return Some("unseen");
            }
        }
        let crashed = self.ops.iter().filter(|op| op.outcome == "info").any(|op| match &op.act {
            Action::Txn(sent, Some(polled)) => sent.is_empty() && polled.is_empty(),
            act => matches!(act, Action::Txn(..)),
        });
        let polled = self.all().flat_map(|op| self.polled(op)).filter(|message| message.0 == log);
        let polled_to = polled.filter_map(|message| message.2).max();
        let passed = offset.is_some() && offset < polled_to && !crashed;
        // As in Jepsen, a poll that failed does not consume its messages.
        let kept = self.all().filter(|op| self.ops[*op].outcome != "fail");
        let mut consumed = kept.flat_map(|op| self.polled(op)).filter(|it| it.0 == log);
        let is_skipped =
            consumed.clone().any(|it| it.2 > offset) && !consumed.any(|it| it.1 == value);
        (passed && (self.reader(value).is_none() || is_skipped)).then_some("lost-write")
    }

    fn check_polls(&self, op: usize, kinds: &mut BTreeSet<&'static str>) {
        for log in 0..2 {
            let of: Vec<i64> = self
                .polled(op)
                .iter()
                .filter(|message| message.0 == log)
                .filter_map(|message| message.2)
                .collect();
            let mut compare = |low: i64, high: i64, back, skip| {
                if high <= low {
                    kinds.insert(back);
                } else if self.is_between(log, low, high) {
                    kinds.insert(skip);
                }
            };
            if let (Some(before), Some(first)) = (self.position(op, log), of.first())
                && !self.is_subscribed(op)
            {
                compare(before, *first, "nonmonotonic-poll", "poll-skip");
            }
            for pair in of.windows(2) {
                compare(pair[0], pair[1], "int-nonmonotonic-poll", "int-poll-skip");
            }
        }
        for (_, value, _) in self.polled(op) {
            if self.sent(op).iter().any(|message| message.1 == *value) {
                kinds.insert("precommitted-read");
            }
            let reader = self.reader(*value).unwrap();
            match self.sender(*value) {
                None => {
                    kinds.insert("thin-air-read");
                }
                Some(sender) if sender > reader => {
                    kinds.insert("thin-air-read");
                }
                Some(sender) if self.ops[sender].outcome == "fail" => {
                    kinds.insert("aborted-read");
                }
                Some(_) => {}
            }
        }
    }

    fn check_sends(&self, op: usize, kinds: &mut BTreeSet<&'static str>) {
        let mine = (0..=op).filter(|at| {
            self.ops[*at].process == self.ops[op].process && self.ops[*at].outcome != "fail"
        });
        for log in 0..2 {
            let sent: Vec<(usize, i64)> = mine
                .clone()
                .flat_map(|at| self.sent(at).iter().map(move |message| (at, message)))
                .filter(|(_, message)| message.0 == log)
                .filter_map(|(at, message)| Some((at, self.offset(message.1)?)))
                .collect();
            for pair in sent.windows(2).filter(|pair| pair[1].0 == op && pair[1].1 <= pair[0].1) {
                let within = pair[0].0 == op;
                kinds.insert(if within { "int-nonmonotonic-send" } else { "nonmonotonic-send" });
            }
        }
    }
}

#[test]
fn anomalies_agree_with_their_definitions() {
    let (mut rng, mut valid) = (ChaCha8Rng::seed_from_u64(23), 0);
    let mut seen: BTreeSet<String> = BTreeSet::new();
    for round in 0..crate::rounds(ROUNDS, 1_000_000) {
        let ops = random(&mut rng);
        let text = written(&ops);
        let history = jsonl::read(text.as_bytes(), "random").unwrap();
        let report = invariants::log(&history);
        let kinds: BTreeSet<&str> =
            report.anomalies.iter().map(|anomaly| anomaly.kind.as_str()).collect();
        assert_eq!(kinds, Oracle::new(&ops).kinds(), "round {round}:\n{text}");
        valid += u32::from(report.valid == Valid::True);
        seen.extend(report.anomalies.into_iter().map(|anomaly| anomaly.kind));
    }
    assert!(valid > 100, "only {valid} histories are valid");
    assert!(seen.len() == 12, "{seen:?}");
}
