//! Compares the checkers of queues and watches with their definitions, by trying all ways in which
//! the messages and changes of a small random history can belong together.

use super::invariants::{agree, done, int, overlapping, verdict};
use super::overlap::Operation;
use quorate_checkers::history::{EventType, EventView, History, OpView, Process};
use quorate_checkers::invariants;
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Valid;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;

/// The values that an operation delivered.
fn delivered(op: &OpView<'_>) -> Vec<Value> {
    let value = op.complete.map(EventView::value).filter(|value| !value.is_null());
    match (op.f().as_str(), op.outcome) {
        (_, EventType::Fail) => Vec::new(),
        ("drain", _) => value.and_then(Value::as_list).unwrap_or_default().to_vec(),
        ("dequeue", _) => value.cloned().into_iter().collect(),
        _ => Vec::new(),
    }
}

/// Returns the last event of an operation, also if its outcome is unknown.
fn last_event(op: &OpView<'_>) -> u32 {
    op.complete.map_or(u32::MAX, |event| event.index.0)
}

/// A queue: its operations, and the messages that were acknowledged.
struct Queue<'a> {
    ops: Vec<OpView<'a>>,
    acknowledged: Vec<OpView<'a>>,
}

impl Queue<'_> {
    /// Returns the best verdict over all ways to assign a delivery to each acknowledged message
    /// from `next` on, or none. `free` has the deliveries that are left.
    fn best(&self, next: usize, free: &mut Vec<(u32, Value)>, missing: &mut Vec<u32>) -> Valid {
        let Some(message) = self.acknowledged.get(next) else {
            return match missing.is_empty() {
                true => Valid::True,
                false if self.can_miss(missing) => Valid::Unknown,
                false => Valid::False,
            };
        };
        missing.push(last_event(message));
        let mut best = self.best(next + 1, free, missing);
        missing.pop();
        for at in 0..free.len() {
            if free[at].1 == *message.input() && free[at].0 > message.invoke.index.0 {
                let delivery = free.remove(at);
                best = best.max(self.best(next + 1, free, missing));
                free.insert(at, delivery);
            }
        }
        best
    }

    /// Returns whether messages that were acknowledged at these events may be missing, because
    /// others held them whenever the queue was found empty.
    fn can_miss(&self, missing: &[u32]) -> bool {
        let nulls = self.ops.iter().any(|op| op.f().as_str() == "enqueue" && op.input().is_null());
        let found_empty = |op: &&OpView<'_>| {
            let nothing = op.output().is_some_and(Value::is_null) && !nulls;
            op.f().as_str() == "dequeue" && nothing
                || op.f().as_str() == "drain" && op.output().is_some()
        };
        let overlap = |a: &OpView<'_>, b: &OpView<'_>| {
            a.invoke.index.0 < last_event(b) && b.invoke.index.0 < last_event(a)
        };
        self.ops.iter().filter(found_empty).all(|empty| {
            let redriven = self.ops.iter().any(|op| {
                let end = if op.outcome == EventType::Ok { last_event(op) } else { u32::MAX };
                let is_repeated = self.ops.iter().any(|it| {
                    it.f() == op.f() && it.output().is_some() && last_event(it) > last_event(op)
                });
                let counts = op.outcome != EventType::Fail || !is_repeated;
                op.f().as_str() == "redrive" && counts && end > empty.invoke.index.0
            });
            let holds = |op: &&OpView<'_>| match op.outcome {
                EventType::Ok => false,
                EventType::Fail => overlap(op, empty),
                _ => op.f().as_str() == "drain" || delivered(op).is_empty(),
            };
            let holders =
                |f: &str| self.ops.iter().filter(|op| op.f().as_str() == f).filter(holds).count();
            let there = missing.iter().filter(|end| **end < empty.invoke.index.0).count();
            let is_older = |value: &Value| {
                let sends = self.ops.iter().filter(|op| op.f().as_str() == "enqueue");
                sends
                    .filter(|op| op.input() == value)
                    .any(|op| op.output().is_some() && op.precedes(empty))
            };
            let is_late = |value: &Value| {
                self.ops.iter().all(|op| empty.precedes(op) || !delivered(op).contains(value))
            };
            let is_refuted =
                self.ops.iter().flat_map(delivered).any(|it| is_older(&it) && is_late(&it));
            redriven || is_refuted || holders("drain") > 0 || there <= holders("dequeue")
        })
    }
}

#[test]
fn queues_agree_with_all_assignments_of_deliveries() {
    let random = |rng: &mut ChaCha8Rng| {
        let values = rng.random_range(1..=3);
        let draw_op = |rng: &mut ChaCha8Rng| -> Operation {
            let value = int(rng.random_range(1..=values));
            match rng.random_range(0..40) {
                0 => ("redrive", None, Value::Null),
                1 => ("enqueue", None, Value::Null),
                2..6 => ("drain", None, Value::Null),
                6..20 => ("enqueue", None, value),
                // If it crashes, this is the value that it had got.
                20..22 => ("dequeue", None, value),
                _ => ("dequeue", None, Value::Null),
            }
        };
        overlapping(rng, draw_op, |rng, (f, _, value)| match *f {
            "drain" if rng.random_bool(0.5) => Value::list([int(rng.random_range(1..=values))]),
            "drain" => Value::list([]),
            "dequeue" if rng.random_bool(0.6) => int(rng.random_range(1..=values)),
            "dequeue" => Value::Null,
            _ => value.clone(),
        })
    };
    agree(invariants::total_queue, random, |history| {
        let ops: Vec<_> = history.ops().collect();
        let sent: Vec<_> = ops.iter().filter(|op| op.f().as_str() == "enqueue").copied().collect();
        let deliveries = ops
            .iter()
            .flat_map(|op| delivered(op).into_iter().map(|value| (last_event(op), value)));
        let mut deliveries: Vec<(u32, Value)> = deliveries.collect();
        let explained = |(end, value): &(u32, Value)| {
            sent.iter().any(|op| op.input() == value && op.invoke.index.0 < *end)
        };
        if !deliveries.iter().all(explained) {
            return Valid::False;
        }
        if sent.is_empty() && deliveries.is_empty() {
            return Valid::Unknown;
        }
        // A result `null` needs no explanation, but it may be a message.
        let nulls = done(history, "dequeue").into_iter().filter(|op| delivered(op).is_empty());
        deliveries.extend(nulls.map(|op| (last_event(&op), Value::Null)));
        let acknowledged = sent.into_iter().filter(|op| op.outcome == EventType::Ok).collect();
        Queue { ops, acknowledged }.best(0, &mut deliveries, &mut Vec::new())
    });
}

#[test]
fn a_null_that_was_dequeued_is_not_lost() {
    let text = "0 invoke enqueue q null
                0 ok enqueue q null
                0 invoke dequeue q null
                0 ok dequeue q null
                0 invoke drain q null
                0 ok drain q []";
    assert_eq!(invariants::total_queue(&super::notation::history(text)).valid, Valid::True);
}

/// A store whose watches work: its changes so far, as revision, key and value.
#[derive(Default)]
struct Store {
    changes: Vec<(i64, Value, Value)>,
    revision: i64,
    written: i64,
}

impl Store {
    fn pairs(&mut self, rng: &mut ChaCha8Rng) -> Value {
        self.written += 1;
        let keys = &["a", "b"][rng.random_range(0..2)..];
        // The values of single keys repeat.
        let value = int(if keys.len() == 1 { 0 } else { self.written });
        let pairs = keys.iter().map(|key| Value::list([Value::str(*key), value.clone()]));
        Value::list(pairs.collect::<Vec<_>>())
    }

    fn apply(&mut self, pairs: &Value) {
        self.revision += 1;
        for pair in pairs.as_list().unwrap() {
            let pair = pair.as_list().unwrap();
            self.changes.push((self.revision, pair[0].clone(), pair[1].clone()));
        }
    }

    /// Returns the messages of a new watch, in one or two parts. Sometimes one change is wrong,
    /// missing, repeated or out of order.
    fn messages(&self, from: i64, rng: &mut ChaCha8Rng) -> Value {
        let mut revisions: Vec<Vec<(i64, Value, Value)>> = Vec::new();
        for change in self.changes.iter().filter(|change| change.0 >= from) {
            match revisions.last_mut().filter(|last| last[0].0 == change.0) {
                Some(last) => last.push(change.clone()),
                None => revisions.push(vec![change.clone()]),
            }
        }
        let newest = revisions.last().map_or(0, |last| last[0].0);
        if !revisions.is_empty() && rng.random_bool(0.3) {
            let at = rng.random_range(0..revisions.len());
            match rng.random_range(0..4) {
                0 => revisions[at][0].2 = int(99),
                1 if at + 1 < revisions.len() => drop(revisions.remove(at)),
                2 if revisions[at].len() > 1 => drop(revisions[at].pop()),
                3 if at + 1 < revisions.len() => revisions.swap(at, at + 1),
                _ => revisions.push(revisions[at].clone()),
            }
        }
        let parts = revisions.len().min(rng.random_range(1..=2)).max(1);
        let size = revisions.len().div_ceil(parts).max(1);
        let message = |part: &[Vec<(i64, Value, Value)>]| {
            let changes = part.iter().flatten().map(|(revision, key, value)| {
                Value::list([key.clone(), value.clone(), int(*revision)])
            });
            Value::list([int(self.revision), Value::list(changes.collect::<Vec<_>>())])
        };
        let mut messages: Vec<Value> = revisions.chunks(size).map(message).collect();
        if newest > 0 && rng.random_bool(0.3) {
            messages.push(Value::list([int(newest), Value::list([])]));
        }
        Value::list(messages)
    }
}

/// The puts of a store, by revision.
type Log<'a> = BTreeMap<i64, OpView<'a>>;

fn items(list: &Value) -> &[Value] {
    list.as_list().unwrap()
}

/// Returns whether each message of each watch has exactly the next whole revisions of the log.
fn is_reported(history: &History, log: &Log<'_>) -> bool {
    let mut positions = BTreeMap::new();
    history.ops().filter(|op| op.f().as_str() == "watch").all(|watch| {
        let next = positions.entry(watch.process()).or_insert(None);
        *next = watch.output().and(watch.input().as_int().or(*next));
        watch.output().into_iter().flat_map(items).map(items).all(|message| {
            let changes = items(&message[1]);
            let revisions = || changes.iter().filter_map(|change| items(change)[2].as_int());
            let from = next.or(revisions().min()).unwrap();
            let until = revisions().max().or(message[0].as_int()).unwrap();
            *next = Some(from.max(until + 1));
            let mut puts = log.range(from..from.max(until + 1));
            let due = puts.clone().flat_map(|(revision, put)| {
                let change = |pair| Value::list([items(pair), &[int(*revision)]].concat());
                items(put.input()).iter().map(change)
            });
            due.eq(changes.iter().cloned())
                && puts.all(|(_, put)| put.invoke.index.0 < last_event(&watch))
        })
    })
}

/// Tries all ways in which each crashed put got one of the `free` revisions, or none.
fn has_log<'a>(history: &History, log: &Log<'a>, crashed: &[OpView<'a>], free: &[i64]) -> bool {
    let [put, others @ ..] = crashed else { return is_reported(history, log) };
    let with = |revision: &i64| log.clone().into_iter().chain([(*revision, *put)]).collect();
    let mut unused = free.iter().filter(|revision| !log.contains_key(revision));
    unused.any(|revision| has_log(history, &with(revision), others, free))
        || has_log(history, log, others, free)
}

/// Returns a history of puts and watches. Some puts take effect, but lose their results.
fn watched(rng: &mut ChaCha8Rng) -> History {
    let store = std::cell::RefCell::new(Store::default());
    let draw_op = |rng: &mut ChaCha8Rng| match rng.random_range(0..10) {
        0 => ("watch", None, Value::Null),
        from @ 1..=3 => ("watch", None, int(from)),
        _ => ("put", None, store.borrow_mut().pairs(rng)),
    };
    let history = overlapping(rng, draw_op, |rng, (f, _, value)| {
        let mut store = store.borrow_mut();
        if *f == "put" {
            store.apply(value);
            return Value::list([int(store.revision), value.clone()]);
        }
        store.messages(value.as_int().unwrap_or(store.revision), rng)
    });
    let mut events = history.events().to_vec();
    for put in done(&history, "put") {
        // Changes before the first known revision could be older than the history.
        if items(put.output().unwrap())[0] != int(1) && rng.random_bool(0.3) {
            let [begin, end] = [put.invoke.index.0, last_event(&put)].map(|at| at as usize);
            events[begin].process = Process::Client(100 + begin as u64);
            (events[end].process, events[end].kind) = (events[begin].process, EventType::Info);
        }
    }
    History::from_events(events).unwrap()
}

#[test]
fn watches_agree_with_all_logs() {
    agree(invariants::reliable_watch, watched, |history| {
        let revision = |put: &OpView<'_>| items(put.output().unwrap())[0].as_int().unwrap();
        let log = done(history, "put").into_iter().map(|put| (revision(&put), put)).collect();
        let puts = history.ops().filter(|op| op.f().as_str() == "put");
        let crashed: Vec<_> = puts.filter(|op| op.outcome == EventType::Info).collect();
        let watches = done(history, "watch");
        let messages = watches.iter().filter_map(OpView::output).flat_map(items);
        let newest = messages.clone().filter_map(|message| items(message)[0].as_int()).max();
        let free: Vec<i64> = (1..=newest.unwrap_or(0)).collect();
        verdict(has_log(history, &log, &crashed, &free), messages.count())
    });
}
