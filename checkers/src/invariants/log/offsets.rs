//! Determines the offset of each message, and finds contradictions.

use super::super::Findings;
use super::name;
use super::steps::{Step, Steps};
use crate::grouped::Grouped;

/// The known offsets of each log, in ascending order.
pub(super) struct Offsets(Grouped<i64>);

/// A message at an offset, with the operation that shows it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct MessageOffset {
    key: u32,
    offset: i64,
    message: u32,
    shown_by: u32,
}

/// Finds offsets with two values, and values with two offsets.
pub(super) fn check(steps: &mut Steps<'_>, findings: &mut Findings) -> Offsets {
    let mut offsets: Vec<MessageOffset> = Vec::new();
    for at in 0..steps.sent.len() {
        let step = steps.sent[at];
        if step.offset.is_some() && steps.is_committed(step.txn) {
            note(steps, step, &mut offsets);
        }
    }
    for at in 0..steps.polled.len() {
        note(steps, steps.polled[at], &mut offsets);
    }
    offsets.sort_unstable();
    offsets.dedup_by_key(|place| (place.key, place.offset, place.message));
    find_inconsistent(steps, &offsets, findings);
    find_duplicates(steps, &offsets, findings);
    Offsets(Grouped::new(steps.keys.len(), || offsets.iter().map(|at| (at.key, at.offset))))
}

/// Notes a new offset of a message. Most operations only repeat the known one.
fn note(steps: &mut Steps<'_>, step: Step, offsets: &mut Vec<MessageOffset>) {
    let message = &mut steps.messages[step.message as usize];
    if let Some(offset) = step.offset.filter(|offset| message.offset != Some(*offset)) {
        let (key, shown_by) = (message.key, step.txn);
        if message.offset.is_none() {
            (message.offset, message.placed_by) = (Some(offset), shown_by);
        }
        offsets.push(MessageOffset { key, offset, message: step.message, shown_by });
    }
}

fn find_inconsistent(steps: &Steps<'_>, offsets: &[MessageOffset], findings: &mut Findings) {
    for pair in offsets.windows(2) {
        let [a, b] = [pair[0], pair[1]];
        if (a.key, a.offset) == (b.key, b.offset) {
            let ops = [steps.op(a.shown_by), steps.op(b.shown_by)];
            findings.add("inconsistent-offsets", ops, || {
                let [one, other] = [a, b].map(|it| steps.messages[it.message as usize].value);
                let key = name(&steps.keys[a.key as usize]);
                format!("Two messages have offset {} of {key}: {one} and {other}.", a.offset)
            });
        }
    }
}

/// Finds messages at more offsets than operations can have sent them to.
fn find_duplicates(steps: &Steps<'_>, offsets: &[MessageOffset], findings: &mut Findings) {
    let mut counts = vec![0; steps.messages.len()];
    for again in offsets {
        let message = &steps.messages[again.message as usize];
        let count = &mut counts[again.message as usize];
        *count += u32::from(message.offset != Some(again.offset));
        if *count >= message.sends.max(1) && message.offset != Some(again.offset) {
            let ops = [steps.op(message.placed_by), steps.op(again.shown_by)];
            findings.add("duplicate", ops, || {
                let (value, key) = (message.value, name(&steps.keys[message.key as usize]));
                let (first, second) = (message.offset.unwrap_or_default(), again.offset);
                if let sends @ 2.. = message.sends {
                    return format!(
                        "Message {value} was sent {sends} times, but is in {key} more often."
                    );
                }
                format!("Message {value} is in {key} twice, at offsets {first} and {second}.")
            });
        }
    }
}

impl Offsets {
    /// Returns the first known offset of a log strictly between two.
    pub(super) fn between(&self, key: u32, low: i64, high: i64) -> Option<i64> {
        if high == low.saturating_add(1) {
            return None;
        }
        let known = self.0.of(key);
        let next = known.get(known.partition_point(|offset| *offset <= low))?;
        (*next < high).then_some(*next)
    }
}
