//! Queues that deliver at least once: every accepted message must be delivered, in any order.
//!
//! | operation | argument | result |
//! |---|---|---|
//! | `enqueue` | a value | the same |
//! | `dequeue` | | a value; `null` if the queue was empty (or `fail`, with the error `empty`) |
//! | `drain` | | all values that were left, in a list |
//! | `redrive` | | messages that the queue had set aside are in it again |
//!
//! A client takes a message, and then acknowledges it. If it never learns whether
//! the deletion succeeded, its `dequeue` is `info` *with* the value, because the message may be
//! delivered again. If nobody sent that value and it is no number, it is an error message.
//!
//! | anomaly | meaning |
//! |---|---|
//! | `lost` | acknowledged but never delivered, although the queue was empty later |
//! | `unexpected` | delivered before anyone had sent it |
//!
//! A delivery counts for one message of its value that was sent before it ended. Messages that
//! were delivered more often than sent (`duplicated`), and messages that were delivered although
//! their `enqueue` was not acknowledged (`recovered`), are only counted, because redelivery is
//! allowed. The messages of the initial value count as acknowledged before the history began.
//!
//! An operation that found the queue empty shows the loss of all messages that were acknowledged
//! before it began and never delivered, except as many as other clients may have held: a
//! `dequeue` that crashed without a value may have taken one for good, and one that failed may
//! have held one until it ended. A `drain` may do the same with any number of messages. Nothing
//! is lost for certain before the last `redrive` has ended, or if the run was cut short. An empty
//! result shows nothing if an older message is first delivered after it, as with SQS's short polls.
//!
//! The names and their meaning are those of Jepsen's `total-queue`, which assumes that every
//! queue was drained. The check takes O(n log n).

use super::Findings;
use crate::FxMap;
use crate::final_phase::{self, of_key};
use crate::grouped::Grouped;
use crate::history::{EventType, EventView, History, KeyGroup, OpIndex, OpView};
use crate::linearizable::crashed_if_false;
use crate::linearizable::describe::counted;
use crate::value::Value;
use crate::verdict::CheckerReport;
use std::collections::BinaryHeap;

/// The operations of this workload, with their other names.
pub const OPERATIONS: [&str; 8] =
    ["enqueue", "enq", "offer", "dequeue", "deq", "take", "drain", "redrive"];

/// The counts over all queues.
#[derive(Default)]
struct Counts {
    attempts: usize,
    acknowledged: usize,
    taken: usize,
    duplicated: usize,
    recovered: usize,
}

/// Operations that held messages while they were in progress.
#[derive(Default)]
struct Holders {
    begun: Vec<OpIndex>,
    ended: Vec<OpIndex>,
}

#[derive(Default)]
struct Queue<'a> {
    key: Option<&'a Value>,
    /// The numbers of the values.
    numbers: FxMap<&'a Value, u32>,
    values: Vec<&'a Value>,
    /// For the first values, how often the queue contained each at first.
    initial: Vec<usize>,
    /// The operations that sent each value, and those that delivered it.
    sent: Vec<(u32, OpView<'a>)>,
    delivered: Vec<(u32, OpView<'a>)>,
    /// The operations that found the queue empty.
    empty: Vec<OpView<'a>>,
    /// The number of messages that crashed operations may have taken for good.
    taken_away: usize,
    failed_dequeues: Holders,
    failed_drains: Holders,
    /// The end of the last `redrive`.
    redriven: Option<OpIndex>,
}

/// A message that was acknowledged but never delivered: the event that acknowledged it, unless it
/// was there at first, and the number of its value.
type Missing = (Option<OpIndex>, usize);

/// Checks whether every message that a queue accepted is delivered, in any order.
pub fn check(history: &History) -> CheckerReport {
    let mut findings = Findings::new("total-queue").only(history, &OPERATIONS);
    findings.need_real_time(history);
    findings.need_keys(&history.ops(), &["enqueue"]);
    findings.need_arguments(history);
    let mut counts = Counts::default();
    let unfinished = final_phase::unfinished(history);
    for group in history.by_key().groups() {
        let queue = Queue::of(&group, &mut findings);
        let missing = queue.check_values(&mut counts, &mut findings);
        match &unfinished {
            Some(why) if !missing.is_empty() => findings.undecided(|| {
                let missing = counted(missing.len(), "message");
                format!("{why}, so {missing}{} may still be delivered", of_key(group.key))
            }),
            _ => queue.check_missing(history, &missing, &mut findings),
        }
    }
    findings.detail("attempts", counts.attempts);
    findings.detail("acknowledged", counts.acknowledged);
    findings.detail("taken", counts.taken);
    findings.detail("duplicated", counts.duplicated);
    findings.detail("recovered", counts.recovered);
    findings.report(counts.attempts + counts.taken, "no message was sent or received")
}

impl<'a> Queue<'a> {
    fn of(group: &KeyGroup<'a>, findings: &mut Findings) -> Queue<'a> {
        let mut queue = Queue { key: group.key, ..Queue::default() };
        for value in findings.initial_items(group.history(), group.key) {
            let number = queue.number(value) as usize;
            queue.initial.resize(queue.values.len(), 0);
            queue.initial[number] += 1;
        }
        // Anything but a number may be the error of a crashed take, unless it is a known message.
        let (mut unclear, mut refused) = (Vec::new(), None);
        for op in group.ops() {
            let value = op.complete.map(EventView::value).filter(|value| !value.is_null());
            match op.verb() {
                "enqueue" => {
                    let number = queue.number(op.input());
                    queue.sent.push((number, crashed_if_false(op)));
                }
                "dequeue"
                    if op.outcome == EventType::Info && value.is_some_and(|it| !it.is_number()) =>
                {
                    unclear.push((op, value));
                }
                "dequeue" => queue.dequeue(op, value),
                "drain" => queue.drain(op, value, findings),
                _ if op.outcome == EventType::Ok => queue.redriven = queue.redriven.max(op.end()),
                _ => refused = refused.max(Some(end(&op))),
            }
        }
        // If the last `redrive` did not succeed, the dead letters may not have returned.
        queue.redriven =
            if refused > queue.redriven { Some(OpIndex::NEVER) } else { queue.redriven };
        for (op, value) in unclear {
            let is_known = |it: &Value| queue.numbers.contains_key(it);
            let is_batch = |all: &[Value]| !all.is_empty() && all.iter().all(is_known);
            let message = value.filter(|it| is_known(it) || it.as_items().is_some_and(is_batch));
            queue.dequeue(op, message);
        }
        queue.deliver_nulls();
        queue
    }

    /// Counts results `null` as deliveries once a message `null` may have been in the queue.
    fn deliver_nulls(&mut self) {
        let Some(&null) = self.numbers.get(&Value::Null) else { return };
        let first = self.sent.iter().find(|(number, _)| *number == null);
        let is_initial = (null as usize) < self.initial.len();
        if first.is_none() && !is_initial {
            return;
        }
        let since = first.filter(|_| !is_initial).map(|(_, op)| op.invoke.index);
        let is_null = |op: &mut OpView<'_>| op.verb() == "dequeue" && op.outcome == EventType::Ok;
        let taken = self.empty.extract_if(.., is_null).filter(|op| Some(end(op)) > since);
        self.delivered.extend(taken.map(|op| (null, op)));
    }

    fn number(&mut self, value: &'a Value) -> u32 {
        *self.numbers.entry(value).or_insert_with(|| {
            self.values.push(value);
            self.values.len() as u32 - 1
        })
    }

    fn deliver(&mut self, op: OpView<'a>, value: &'a Value) {
        let number = self.number(value);
        self.delivered.push((number, op));
    }

    fn dequeue(&mut self, op: OpView<'a>, value: Option<&'a Value>) {
        match (op.outcome, value) {
            (EventType::Fail, _) if op.error_label() == Some("empty") => self.empty.push(op),
            (EventType::Fail, _) => self.failed_dequeues.add(&op),
            (_, Some(value)) => self.deliver(op, value),
            (EventType::Ok, None) => self.empty.push(op),
            _ => self.taken_away = self.taken_away.saturating_add(1),
        }
    }

    fn drain(&mut self, op: OpView<'a>, values: Option<&'a Value>, findings: &mut Findings) {
        let values = values.and_then(Value::as_items);
        if op.outcome == EventType::Fail {
            return self.failed_drains.add(&op);
        }
        for value in values.unwrap_or_default() {
            self.deliver(op, value);
        }
        match (op.outcome, values) {
            (EventType::Ok, Some(_)) => self.empty.push(op),
            (EventType::Ok, None) => findings.give_up(format!(
                "the drain at event {} did not report the messages that it removed",
                op.invoke.index
            )),
            _ => self.taken_away = usize::MAX,
        }
    }

    /// Checks the deliveries of each value. Returns the messages that were never delivered, in the
    /// order of their acknowledgements.
    fn check_values(&self, counts: &mut Counts, findings: &mut Findings) -> Vec<Missing> {
        let by_value =
            |ops: &[(u32, OpView<'a>)]| Grouped::new(self.values.len(), || ops.iter().copied());
        let (sent, delivered) = (by_value(&self.sent), by_value(&self.delivered));
        let mut missing = Vec::new();
        for (number, (sent, taken)) in sent.groups().zip(delivered.groups()).enumerate() {
            let (value, initial) = (self.values[number], *self.initial.get(number).unwrap_or(&0));
            let acknowledged = sent.iter().filter(|op| op.outcome == EventType::Ok).count();
            counts.attempts += sent.len();
            counts.acknowledged += acknowledged;
            counts.taken += taken.len();
            let new = taken.len().saturating_sub(initial);
            counts.duplicated += new.saturating_sub(sent.len());
            counts.recovered += new.min(sent.len()).saturating_sub(acknowledged);
            if initial == 0
                && let Some(first) = taken.iter().min_by_key(|op| end(op))
                && sent.first().is_none_or(|op| end(first) < op.invoke.index)
            {
                let (f, index) = (first.verb(), first.invoke.index);
                if sent.is_empty() && f == "dequeue" && self.may_be_status(value) {
                    findings.give_up(format!(
                        "the dequeue at event {index} returned {value}, which may mean that there \
                         was no message; record that as null"
                    ));
                    break;
                } else if sent.is_empty() && is_nothing(value) {
                    findings.undecided(|| {
                        format!(
                            "the {f} at event {index} lists {value}; omit it if it is no message"
                        )
                    });
                    continue;
                }
                let when = if sent.is_empty() { "but never" } else { "before it was" };
                let explain =
                    || format!("Message {value}{} was delivered {when} sent.", of_key(self.key));
                let ops = sent.iter().take(1).chain([first]).copied();
                findings.add_about("unexpected", (self.key, value), ops, explain);
            } else if initial + acknowledged > 0 {
                let ends = never_delivered(initial, sent, taken);
                missing.extend(ends.into_iter().map(|end| (end, number)));
            }
        }
        missing.sort_unstable();
        missing
    }

    /// Returns whether a result that nobody sent may be a status, such as -1, `false` or `"empty"`.
    fn may_be_status(&self, value: &Value) -> bool {
        // A number may be a part of a list or a map.
        let differs = |sent: &Value| {
            sent.kind() != value.kind() && (value.as_int().is_none() || sent.as_str().is_some())
        };
        is_nothing(value)
            || !value.has_error()
                && (value.as_int().is_none() || !self.sent.is_empty())
                && self.sent.iter().all(|(_, op)| differs(op.input()))
    }

    /// Returns, in ascending order, the events by which delivered messages were in the queue, each
    /// with the latest beginning of a first delivery of such a message or an older one.
    fn latest_deliveries(&self) -> Vec<(Option<OpIndex>, OpIndex)> {
        let mut sent = vec![Some(OpIndex::NEVER); self.values.len()];
        sent[..self.initial.len()].fill(None);
        for (number, op) in self.sent.iter().filter(|(_, op)| op.outcome == EventType::Ok) {
            sent[*number as usize] = sent[*number as usize].min(op.end());
        }
        let mut taken = vec![OpIndex::NEVER; self.values.len()];
        // The result `null` may also mean that there was no message.
        for (number, op) in self.delivered.iter().filter(|it| !self.values[it.0 as usize].is_null())
        {
            taken[*number as usize] = taken[*number as usize].min(op.invoke.index);
        }
        let mut late: Vec<_> =
            sent.into_iter().zip(taken).filter(|it| it.1 != OpIndex::NEVER).collect();
        late.sort_unstable();
        for at in 1..late.len() {
            late[at].1 = late[at].1.max(late[at - 1].1);
        }
        late
    }

    /// Reports the missing messages that are lost for certain.
    fn check_missing(&self, history: &History, missing: &[Missing], findings: &mut Findings) {
        let late = if missing.is_empty() { Vec::new() } else { self.latest_deliveries() };
        let is_final = |op: &&OpView<'_>| {
            let older = &late[..late.partition_point(|(sent, _)| *sent < Some(op.invoke.index))];
            Some(op.invoke.index) > self.redriven
                && self.failed_drains.during(op) == 0
                && older.last().is_none_or(|(_, taken)| *taken < end(op))
        };
        // For each operation that found the queue empty: the messages that had to be there, and
        // how many of them other clients cannot have held.
        let shown = self.empty.iter().filter(is_final).map(|op| {
            let there = missing.partition_point(|(end, _)| *end < Some(op.invoke.index));
            let held = self.taken_away.saturating_add(self.failed_dequeues.during(op));
            (there.saturating_sub(held), there, op)
        });
        let most = shown.max_by_key(|(lost, there, _)| (*lost, *there));
        let (lost, there) = most.map_or((0, 0), |(lost, there, _)| (lost, there));
        let of = of_key(self.key);
        for (end, number) in &missing[..lost] {
            let op = end.and_then(|end| history.op_at(end));
            let origin = if op.is_some() { "acknowledged" } else { "there at first" };
            let ops = op.into_iter().chain(most.map(|(.., empty)| *empty));
            // A smaller history must lack the same messages, and explain as many of them.
            let (value, held) = (self.values[*number], there - lost);
            let others = missing[lost..there].iter().take_while(|_| !findings.is_enough("lost"));
            let all = others.map(|it| self.values[it.1]).chain([value]).cloned();
            let subject = if held > 0 { &Value::List(all.collect()) } else { value };
            findings.add_about("lost", (self.key, subject), ops, || match held {
                0 => format!(
                    "Message {value}{of} was {origin} but never delivered, although the queue was \
                     empty later."
                ),
                _ => format!(
                    "Of {there} messages{of} that were never delivered, at least {lost} must be \
                     lost. The queue was empty later, and operations without a result can have \
                     taken only {held}. Message {value} is one of the {there}."
                ),
            });
        }
        if there > lost {
            findings.undecided(|| {
                let missing = counted(there - lost, "missing value");
                format!("{missing}{of} may have been taken by operations of unknown outcome")
            });
        } else if missing.len() > there {
            findings.undecided(|| {
                let left = counted(missing.len() - there, "undelivered value");
                format!("the queue was not drained in the end, so it may still contain {left}{of}")
            });
        }
    }
}

/// Returns whether a value is a usual way to say that there was no message.
fn is_nothing(value: &Value) -> bool {
    matches!(value, Value::Null | Value::Int(..=0))
        || matches!(value.as_str(), Some("" | "empty" | "busy"))
        || value.is_empty_collection()
}

/// Returns the acknowledgements of the messages of one value that were never delivered; `None` for
/// one of the `initial` messages. If there are several possibilities, these are as few messages as
/// possible, and the last acknowledged ones.
fn never_delivered(
    initial: usize,
    sent: &[OpView<'_>],
    taken: &[OpView<'_>],
) -> Vec<Option<OpIndex>> {
    let mut ends: Vec<OpIndex> = taken.iter().map(end).collect();
    ends.sort_unstable();
    let sent = sent.iter().filter(|op| op.outcome == EventType::Ok);
    let spans = sent.map(|op| (Some(op.invoke.index), Some(end(op))));
    let (mut delivered, mut count, mut missing) = (BinaryHeap::new(), 0, Vec::new());
    // The later a message was sent, the fewer deliveries can be its own.
    for (begin, acknowledged) in spans.rev().chain(std::iter::repeat_n((None, None), initial)) {
        while ends.pop_if(|end| Some(*end) > begin).is_some() {
            count += 1;
        }
        delivered.push(acknowledged);
        if delivered.len() > count {
            missing.extend(delivered.pop());
        }
    }
    missing
}

impl Holders {
    fn add(&mut self, op: &OpView<'_>) {
        self.begun.push(op.invoke.index);
        let at = self.ended.partition_point(|ended| *ended < end(op));
        self.ended.insert(at, end(op));
    }

    /// Returns how many of them were in progress during an operation.
    fn during(&self, op: &OpView<'_>) -> usize {
        let begun = self.begun.partition_point(|begun| *begun < end(op));
        begun - self.ended.partition_point(|ended| *ended < op.invoke.index)
    }
}

/// Returns the event that completed an operation.
fn end(op: &OpView<'_>) -> OpIndex {
    op.end().unwrap_or(OpIndex::NEVER)
}
