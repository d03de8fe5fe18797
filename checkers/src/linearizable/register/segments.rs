//! Cuts the history of a register at moments when no call is open and the value is certain.
//!
//! At a moment when no call that completes is open, everything before precedes everything after.
//! If the value at that moment is certain, both sides can be decided separately, and the later
//! side starts with that value. The value is certain if there is a *pivot*: a completed call that
//! read or installed the value, and that began after every other completed installation had
//! ended.
//!
//! Crashed calls can reach across cuts. A crashed call matters only if another call may need it:
//! one that observes the value that it installs, or a refused compare-and-set that did not report
//! the value that it found. If all such calls are in one segment, the crashed call belongs to
//! that segment. If they are in several, the cuts between them are dropped. As soon as any
//! crashed call that matters has begun, a pivot counts only if no call that may come after it saw
//! another value. A crashed call between the pivot and the cut then had no visible effect.
//!
//! Cost: O(n log n). The search also profits from quiet moments, and is as fast if there are only a
//! few values. But if most values are unique, as with occasional deletes, zones decide most
//! segments, which is 10 to 100 times faster.

use super::calls::{Action, OPEN, RegisterCall, RegisterCalls, ValueId};
use super::versions::{installs, leaves, observes};
use crate::FxMap;
use std::collections::BTreeSet;
use std::ops::Range;

/// A part of a history that can be decided on its own.
pub(super) struct Segment {
    /// The value at its start.
    pub(super) start: ValueId,
    /// The index of the call that makes this value certain; `None` at the start of the history.
    pub(super) pivot: Option<u32>,
    /// The indices of its calls, in order. Crashed calls may have begun in an earlier segment.
    pub(super) calls: Vec<u32>,
}

/// The calls between two successive moments at which none is open.
struct Stretch {
    /// The last completion.
    end: u32,
    /// The indices of its calls. Crashed calls in this range do not belong to it.
    members: Range<u32>,
}

/// A crashed call, with its index and the value that it may install.
type Crashed<'a> = (u32, &'a RegisterCall, ValueId);

/// The maximum number of rounds in which the need for a crashed compare-and-set is passed on to
/// the value that it expects.
const ROUNDS_MAX: usize = 32;

/// Cuts a history into segments. Crashed calls that no other call needs are in none of them.
pub(super) fn cut(register: &RegisterCalls<'_>) -> Vec<Segment> {
    let calls = &register.calls;
    let stretches = stretches(calls);
    let crashed = (0u32..).zip(calls).filter(|(_, call)| call.complete == OPEN);
    let crashed: Vec<Crashed<'_>> =
        crashed.filter_map(|(index, call)| Some((index, call, installs(call.action)?))).collect();
    let first = Segment { start: super::INITIAL, pivot: None, calls: Vec::new() };
    let Some(needs) = Needs::new(calls, &crashed, &stretches) else {
        return vec![Segment { calls: (0..calls.len() as u32).collect(), ..first }];
    };
    let first_useful = crashed.iter().find(|(.., new)| needs.last(*new).is_some());
    // The first and the last stretch that may need each crashed call.
    let spans = crashed.iter().filter_map(|(index, call, new)| {
        let from = stretches.partition_point(|stretch| stretch.end < call.invoke);
        Some((needs.span(*new, from)?, *index))
    });
    let mut spans = spans.collect::<BTreeSet<_>>().into_iter().peekable();
    // There is no cut before `reach`, the last stretch that may need a crashed call so far.
    let (mut segments, mut current, mut reach) = (Vec::new(), first, 0);
    for (at, Stretch { end, members }) in stretches.iter().enumerate() {
        let members: Vec<u32> =
            members.clone().filter(|it| calls[*it as usize].complete != OPEN).collect();
        current.calls.extend(&members);
        while let Some(((_, last), index)) = spans.next_if(|((first, _), _)| *first == at) {
            current.calls.push(index);
            reach = last.max(reach);
        }
        let has_crashed = first_useful.is_some_and(|(_, call, _)| call.invoke < *end);
        if (reach..stretches.len() - 1).contains(&at)
            && let Some(pivot) = pivot(calls, &members, has_crashed)
            && let Some(start) = leaves(calls[pivot as usize].action)
        {
            segments.push(current);
            current = Segment { start, pivot: Some(pivot), calls: Vec::new() };
        }
    }
    segments.push(current);
    for segment in &mut segments {
        segment.calls.sort_unstable();
    }
    segments
}

/// Returns all stretches.
fn stretches(calls: &[RegisterCall]) -> Vec<Stretch> {
    let call = |index: &u32| &calls[*index as usize];
    let mut rest = (0..calls.len() as u32).filter(|index| call(index).complete != OPEN).peekable();
    let mut stretches = Vec::new();
    while let Some(first) = rest.next() {
        let (mut members, mut end) = (first..first + 1, call(&first).complete);
        while let Some(index) = rest.next_if(|index| call(index).invoke < end) {
            end = end.max(call(&index).complete);
            members.end = index + 1;
        }
        stretches.push(Stretch { end, members });
    }
    stretches
}

/// Returns the call that makes the value at the end of a stretch certain.
fn pivot(calls: &[RegisterCall], members: &[u32], crashed: bool) -> Option<u32> {
    let call = |index: &u32| &calls[*index as usize];
    let writes = members.iter().filter(|index| installs(call(index).action).is_some());
    let mut ends: Vec<(u32, u32)> = writes.map(|index| (call(index).complete, *index)).collect();
    ends.sort_unstable();
    let last_install = |but: u32| ends.iter().rev().find(|(_, index)| *index != but);
    let pivot = *members.iter().rev().find(|index| {
        let begun = call(index).invoke;
        leaves(call(index).action).is_some()
            && last_install(**index).is_none_or(|(end, _)| *end < begun)
    })?;
    let (begun, value) = (call(&pivot).invoke, leaves(call(&pivot).action));
    let disturbs = |index: &u32| {
        *index != pivot && call(index).complete > begun && leaves(call(index).action) != value
    };
    (!crashed || !members.iter().any(disturbs)).then_some(pivot)
}

/// The stretches in which a completed call may need a crashed one.
#[derive(Default)]
struct Needs {
    /// The stretches in which each value is observed, in ascending order.
    observed: FxMap<ValueId, Vec<usize>>,
    /// Stretches with a refused compare-and-set that did not report the value that it found.
    refused: Vec<usize>,
    /// For each value that a crashed compare-and-set expects, the last stretch that may need the
    /// value that it installs.
    chained: FxMap<ValueId, usize>,
}

impl Needs {
    /// Returns `None` if this takes too many rounds.
    fn new(
        calls: &[RegisterCall],
        crashed: &[Crashed<'_>],
        stretches: &[Stretch],
    ) -> Option<Needs> {
        let (mut needs, mut at) = (Needs::default(), 0);
        for call in calls.iter().filter(|call| call.complete != OPEN) {
            at += usize::from(stretches[at].end < call.invoke);
            if matches!(call.action, Action::Refused(_)) {
                needs.refused.push(at);
            } else if let Some(value) = observes(call.action) {
                needs.observed.entry(value).or_default().push(at);
            }
        }
        for _ in 0..ROUNDS_MAX {
            let mut changed = false;
            for (_, call, _) in crashed {
                let Action::Cas(old, new) = call.action else { continue };
                let Some(last) = needs.last(new) else { continue };
                if needs.chained.get(&old).is_none_or(|known| *known < last) {
                    needs.chained.insert(old, last);
                    changed = true;
                }
            }
            if !changed {
                return Some(needs);
            }
        }
        None
    }

    /// Returns the last stretch that may need a crashed call that installs this value.
    fn last(&self, value: ValueId) -> Option<usize> {
        let observed = self.observed.get(&value).and_then(|list| list.last().copied());
        let chained = self.chained.get(&value).copied();
        observed.max(chained).max(self.refused.last().copied())
    }

    /// Returns the first and the last stretch, from `from` on, that may need a crashed call that
    /// installs this value.
    fn span(&self, value: ValueId, from: usize) -> Option<(usize, usize)> {
        let last = self.last(value).filter(|last| *last >= from)?;
        if self.chained.contains_key(&value) {
            return Some((from, last)); // Where a crashed call first needs it is unknown.
        }
        let next = |list: &[usize]| list.get(list.partition_point(|at| *at < from)).copied();
        let observed = self.observed.get(&value).and_then(|list| next(list));
        let first = [observed, next(&self.refused)].into_iter().flatten().min()?;
        Some((first, last))
    }
}
