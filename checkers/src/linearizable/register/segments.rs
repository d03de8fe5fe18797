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
    /// The call that makes the value at the end certain, if there is one.
    pivot: Option<u32>,
}

/// The maximum number of rounds in which the need for a crashed compare-and-set is passed on to
/// the value that it expects.
const ROUNDS_MAX: usize = 32;

/// Cuts a history into segments. Crashed calls that no other call needs are in none of them.
pub(super) fn cut(register: &RegisterCalls<'_>) -> Vec<Segment> {
    let calls = &register.calls;
    let crashed = useful(calls, register.values.len());
    let stretches = stretches(calls, crashed.first().map(|index| calls[*index as usize].invoke));
    let mut cuts: Vec<usize> = (0..stretches.len())
        .filter(|at| at + 1 < stretches.len() && stretches[*at].pivot.is_some())
        .collect();
    let first = Segment { start: super::INITIAL, pivot: None, calls: Vec::new() };
    let Some(home) = crashed_homes(calls, &crashed, &stretches, &mut cuts) else {
        return vec![Segment { calls: (0..calls.len() as u32).collect(), ..first }];
    };
    let mut segments = vec![first];
    for cut in &cuts {
        let pivot = stretches[*cut].pivot;
        let start = pivot.and_then(|index| leaves(calls[index as usize].action));
        let start = start.unwrap_or(super::INITIAL);
        segments.push(Segment { start, pivot, calls: Vec::new() });
    }
    let ends: Vec<u32> = cuts.iter().map(|cut| stretches[*cut].end).collect();
    let mut homes = home.into_iter().peekable();
    for (index, call) in (0u32..).zip(calls) {
        let at = if call.complete != OPEN {
            ends.partition_point(|end| *end < call.invoke)
        } else if let Some((_, stretch)) = homes.next_if(|(crashed, _)| *crashed == index) {
            cuts.partition_point(|cut| *cut < stretch)
        } else {
            continue;
        };
        segments[at].calls.push(index);
    }
    segments
}

/// Returns whether a call was refused without reporting the value that it found.
fn refused(call: &RegisterCall) -> bool {
    matches!(call.action, Action::Refused(_))
}

/// Returns the crashed calls that another call may need, in order.
fn useful(calls: &[RegisterCall], values: usize) -> Vec<u32> {
    let any = calls.iter().any(refused);
    let mut observed = vec![any; values];
    for call in calls.iter().filter(|call| call.complete != OPEN) {
        if let Some(value) = observes(call.action) {
            observed[value as usize] = true;
        }
    }
    let mut changed = true;
    while changed {
        changed = false;
        // Usually the value that a compare-and-set expects was installed earlier, so the reverse
        // order needs fewer rounds.
        for call in calls.iter().rev().filter(|call| call.complete == OPEN) {
            if let Action::Cas(old, new) = call.action
                && observed[new as usize]
            {
                changed |= !std::mem::replace(&mut observed[old as usize], true);
            }
        }
    }
    let needed = |index: &u32| {
        let call = &calls[*index as usize];
        call.complete == OPEN && installs(call.action).is_some_and(|new| observed[new as usize])
    };
    (0..calls.len() as u32).filter(needed).collect()
}

/// Returns all stretches. `crashed_from` is the time at which the first useful crashed call
/// began.
fn stretches(calls: &[RegisterCall], crashed_from: Option<u32>) -> Vec<Stretch> {
    let call = |index: &u32| &calls[*index as usize];
    let mut rest = (0..calls.len() as u32).filter(|index| call(index).complete != OPEN).peekable();
    let mut stretches = Vec::new();
    while let Some(first) = rest.next() {
        let (mut members, mut end) = (vec![first], call(&first).complete);
        while let Some(index) = rest.next_if(|index| call(index).invoke < end) {
            end = end.max(call(&index).complete);
            members.push(index);
        }
        let crashed = crashed_from.is_some_and(|from| from < end);
        stretches.push(Stretch { end, pivot: pivot(calls, &members, crashed) });
    }
    stretches
}

/// Returns the call that makes the value at the end of a stretch certain.
fn pivot(calls: &[RegisterCall], members: &[u32], crashed: bool) -> Option<u32> {
    let call = |index: &u32| &calls[*index as usize];
    let mut ends: Vec<(u32, u32)> = members
        .iter()
        .filter(|index| installs(call(index).action).is_some())
        .map(|index| (call(index).complete, *index))
        .collect();
    ends.sort_unstable();
    let last_install = |but: u32| ends.iter().rev().find(|(_, index)| *index != but);
    let pivot = *members.iter().rev().find(|index| {
        let begun = call(index).invoke;
        leaves(call(index).action).is_some()
            && last_install(**index).is_none_or(|(end, _)| *end < begun)
    })?;
    let (begun, value) = (call(&pivot).invoke, leaves(call(&pivot).action));
    let disturbs = |index: &u32| {
        *index != pivot
            && call(index).complete > begun
            && (refused(call(index)) || leaves(call(index).action) != value)
    };
    (!crashed || !members.iter().any(disturbs)).then_some(pivot)
}

/// Assigns each useful crashed call to a stretch, and removes the cuts that it reaches across.
/// Returns `None` if this takes too many rounds.
fn crashed_homes(
    calls: &[RegisterCall],
    crashed: &[u32],
    stretches: &[Stretch],
    cuts: &mut Vec<usize>,
) -> Option<Vec<(u32, usize)>> {
    let needs = Needs::new(calls, crashed, stretches)?;
    let mut spans: Vec<(u32, usize, usize)> = Vec::new();
    for index in crashed {
        let call = &calls[*index as usize];
        let from = stretches.partition_point(|stretch| stretch.end < call.invoke);
        let Some(new) = installs(call.action) else { continue };
        if let Some((first, last)) = needs.span(new, from) {
            spans.push((*index, first, last));
        }
    }
    // For each stretch, the number of crashed calls that may be needed both before and after its
    // end: first the changes from one stretch to the next, then their sums.
    let mut reached = vec![0i32; stretches.len() + 1];
    for (_, first, last) in &spans {
        reached[*first] += 1;
        reached[*last] -= 1;
    }
    for at in 1..reached.len() {
        reached[at] += reached[at - 1];
    }
    cuts.retain(|cut| reached[*cut] == 0);
    Some(spans.into_iter().map(|(index, first, _)| (index, first)).collect())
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
    fn new(calls: &[RegisterCall], crashed: &[u32], stretches: &[Stretch]) -> Option<Needs> {
        let (mut needs, mut at) = (Needs::default(), 0);
        for call in calls.iter().filter(|call| call.complete != OPEN) {
            at += usize::from(stretches[at].end < call.invoke);
            if refused(call) {
                needs.refused.push(at);
            } else if let Some(value) = observes(call.action) {
                needs.observed.entry(value).or_default().push(at);
            }
        }
        for _ in 0..ROUNDS_MAX {
            let mut changed = false;
            for index in crashed {
                let Action::Cas(old, new) = calls[*index as usize].action else { continue };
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
