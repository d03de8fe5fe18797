//! Linearizability of containers: queues, stacks, priority queues, and queues without an order.
//!
//! If items are unique, near-linear algorithms decide. The history of an item then consists of two
//! intervals: one for its add and one for its take (see [`lifetimes`]). Calls that found the
//! container empty are checked separately. An add with an unknown outcome whose item nobody got is
//! ignored, because nothing needs it. A take with an unknown outcome may have taken any item, or
//! none. It is first ignored, and then assigned to items that nobody else is known to have taken,
//! at first to the most likely ones, then by [`deadlines`], and finally to all. The search decides
//! if that takes too long, if [`repeats`] leave the result open, or if clients peek at a stack.

mod calls;
mod deadlines;
mod explain;
mod lifetimes;
mod min_tree;
mod priority;
mod queue;
mod repeats;
mod stack;

use super::by_model::{malformed_input, malformed_output};
use super::key::{Algorithm, KeyContext, KeyReport, decided};
use super::meter::Meter;
use super::objects::{bit, name, numeric_functions};
use super::options::Unknown;
use super::{ModelKind, Outcome};
use crate::history::OpView;
use crate::model::{PriorityQueue, Queue, Stack, UnorderedQueue};
use calls::{Action, ContainerCall, ContainerCalls};
use lifetimes::{Contradiction, Lifetime, Lifetimes, NONE};

/// Checks one container. If adds return only 0 and 1, a full container may have refused some of
/// them, so a violation is uncertain.
pub(crate) fn check(
    context: &mut KeyContext<'_, '_>,
    kind: ModelKind,
) -> Result<KeyReport, Unknown> {
    let container = ContainerCalls::of(context)?;
    // Nothing says which field of a map is its priority, so only other violations can be found.
    let is_unranked = |item: u32| {
        kind == ModelKind::PriorityQueue && container.items[item as usize].as_map().is_some()
    };
    let mut calls = container.calls.iter();
    let unranked = calls.find(|call| matches!(call.action, Action::Add(item) if is_unranked(item)));
    let order = unranked.map_or(kind, |_| ModelKind::UnorderedQueue);
    let quick = (!context.must_search).then(|| by_intervals(context, &container, kind, order));
    let report = quick.flatten().unwrap_or_else(|| match order {
        ModelKind::Stack => container.search(context, &Stack::new()),
        ModelKind::PriorityQueue => container.search(context, &PriorityQueue::new()),
        ModelKind::UnorderedQueue => container.search(context, &UnorderedQueue::new()),
        _ => container.search(context, &Queue::new()),
    });
    if let Some(call) = unranked.filter(|_| report.outcome == Outcome::Linearizable) {
        let expected = "a number, or a list whose elements all count for its priority";
        return Err(malformed_input(&context.op(call.op as usize), expected));
    }
    if report.outcome != Outcome::Violation {
        return Ok(report);
    }
    let numeric = numeric_functions(context);
    let may_be_refused = |op: &OpView<'_>| {
        let has_both = numeric.get(name(op)) == Some(&[true, true]);
        has_both && !op.input().is_null() && bit(op) == Some(false)
    };
    let refused = context.group.ops().find(may_be_refused);
    refused.map_or(Ok(report), |op| Err(malformed_output(&op, "its item, true or false")))
}

/// Decides without the search, if that is possible. Items must leave the container as they leave
/// one of the type `order`.
fn by_intervals(
    context: &KeyContext<'_, '_>,
    container: &ContainerCalls<'_>,
    kind: ModelKind,
    order: ModelKind,
) -> Option<KeyReport> {
    let part = repeats::unique_part(container);
    let unique = part.as_ref().unwrap_or(container);
    let (found, needs_takes) = by_lifetimes(unique, order, &context.meter)?;
    if let Err(why) = found {
        let mut anomaly = explain::explain(context, unique, kind, &why);
        if needs_takes {
            let text = "No order fits, whichever items the takes of unknown outcome removed. With \
                        one choice of these items: ";
            anomaly.explanation.insert_str(0, text);
        }
        let has_deadline =
            |op: &OpView<'_>| context.deadlines.and_then(|it| it.get(op.position)).is_some();
        if context.history.ops_at(&anomaly.ops).iter().any(has_deadline) {
            anomaly.explanation += " In this variant, a crashed add cannot take effect late.";
        }
        return Some(decided(Algorithm::Intervals, Some(anomaly)));
    } else if let Some(anomaly) = part.as_ref().and_then(|_| repeats::excess(context, container)) {
        return Some(decided(Algorithm::Intervals, Some(anomaly)));
    }
    // The intervals lack the other deadlines, but a violation without them is also one with them.
    let is_bounded = |call: &ContainerCall| {
        (part.is_some() || needs_takes && call.action == Action::TakeUnknown)
            && context.deadline(call.op as usize).is_some()
    };
    let fits = || part.is_none() || repeats::fit(context, container, order);
    (!container.calls.iter().any(is_bounded) && fits()).then(|| decided(Algorithm::Intervals, None))
}

/// Decides by the intervals of the items, if that is possible. Also returns whether the result
/// depends on the items that unknown takes took. A contradiction is then only an example.
fn by_lifetimes(
    container: &ContainerCalls<'_>,
    kind: ModelKind,
    meter: &Meter<'_>,
) -> Option<(Result<(), Contradiction>, bool)> {
    let mut lifetimes = match Lifetimes::of(container) {
        Ok(lifetimes) => lifetimes,
        Err(fault) => return Some((Err(fault), false)),
    };
    let order = match kind {
        ModelKind::Stack => stack::order,
        ModelKind::PriorityQueue => priority::order,
        ModelKind::UnorderedQueue => |_: &ContainerCalls<'_>, _: &Lifetimes| None,
        _ => queue::order,
    };
    let decide = |lifetimes: &Lifetimes| {
        order(container, lifetimes).or_else(|| lifetimes::false_empty(container, lifetimes))
    };
    let mut fault = decide(&lifetimes);
    let first = lifetimes.unknown.first().copied().filter(|_| fault.is_some());
    if let Some(first) = first {
        let untaken = lifetimes.all.clone();
        deadlines::assign(container, kind, &mut lifetimes);
        // The first contradiction may be one that these takes explain, so it is not reported.
        fault = decide(&lifetimes);
        if fault.is_some() {
            lifetimes.all = untaken;
            let checks = WORK_MAX / (container.calls.len() + 1);
            let mut takes = UnknownTakes { container, decide: &decide, checks, meter };
            if let Some(unavoidable) = takes.unavoidable(&mut lifetimes, first) {
                return Some((Err(unavoidable), false));
            }
            let fits =
                |trial: &Lifetimes| (!meter.options.is_stopped()).then(|| decide(trial).is_none());
            let fits = deadlines::can_fit(container, kind, &lifetimes, fits);
            let fits = fits.or_else(|| takes.can_fit(&mut lifetimes, 0))?;
            fault = fault.filter(|_| !fits);
        }
    }
    let found = fault.map_or(Ok(()), Err);
    // Whether a stack had an item on top when somebody peeked at it, only the search decides.
    let is_open = kind == ModelKind::Stack && !lifetimes.peeks.is_empty() && found.is_ok();
    (!is_open).then_some((found, first.is_some()))
}

/// The maximum number of calls that are examined to find the items that unknown takes took.
const WORK_MAX: usize = 1 << 23;

/// Assigns takes of unknown items in every way that may be possible.
struct UnknownTakes<'a> {
    container: &'a ContainerCalls<'a>,
    decide: &'a dyn Fn(&Lifetimes) -> Option<Contradiction>,
    /// The number of checks left.
    checks: usize,
    meter: &'a Meter<'a>,
}

impl UnknownTakes<'_> {
    /// Returns a contradiction that remains even if this take can take all remaining items.
    fn unavoidable(&self, lifetimes: &mut Lifetimes, take: u32) -> Option<Contradiction> {
        let known = lifetimes.all.clone();
        for lifetime in lifetimes.all.iter_mut().filter(|lifetime| lifetime.take == NONE) {
            *lifetime = lifetime.taken_after(self.container.calls[take as usize].invoke);
        }
        let found = (self.decide)(lifetimes);
        lifetimes.all = known;
        found
    }

    /// Returns whether the takes from number `next` on can have taken such items that there is a
    /// linearization; `None` if that needs too many checks.
    fn can_fit(&mut self, lifetimes: &mut Lifetimes, next: usize) -> Option<bool> {
        self.checks = self.checks.checked_sub(1).filter(|_| !self.meter.options.is_stopped())?;
        if (self.decide)(lifetimes).is_none() {
            return Some(true);
        }
        let Some(take) = lifetimes.unknown.get(next).copied() else { return Some(false) };
        let invoke = self.container.calls[take as usize].invoke;
        let waiting = (0..lifetimes.all.len()).filter(|at| lifetimes.all[*at].take == NONE);
        let waiting: Vec<usize> = waiting.collect();
        if self.unavoidable(lifetimes, take).is_some() {
            return Some(false);
        }
        for at in waiting {
            let known = lifetimes.all[at];
            lifetimes.all[at] = Lifetime { take, ..known.taken_after(invoke) };
            let fits = self.can_fit(lifetimes, next + 1)?;
            lifetimes.all[at] = known;
            if fits {
                return Some(true);
            }
        }
        self.can_fit(lifetimes, next + 1)
    }
}

/// Returns the calls that added, saw and took an item, if they exist.
fn calls_of(lifetime: &Lifetime) -> impl Iterator<Item = u32> {
    let Lifetime { add, take, found: (first, last), .. } = *lifetime;
    let others = [first, last].into_iter().filter(move |call| *call != take);
    [add].into_iter().chain(others).chain([take]).filter(|call| *call != NONE)
}
