//! Assigns the takes with an unknown outcome to items by deadlines.
//!
//! An item that nobody is known to have taken must be gone before a later call finds the container
//! empty, or takes an item that it would block. The first end of such a call is its deadline. The
//! take that began first goes to the item with the earliest deadline (Jackson, 1955). If an item
//! misses its deadline then, some item does so in every assignment.
//!
//! These deadlines are necessary but not sufficient, because an item can also block another one
//! through a chain of concurrent calls. So the algorithm for the container checks each assignment.
//! If it fails, bisection finds an item that stays too long, and the last take that is early
//! enough for it. This becomes its deadline, and the takes are assigned again.

use super::calls::{ContainerCalls, OPEN};
use super::lifetimes::{Lifetime, Lifetimes, NONE};
use super::min_tree::MinTree;
use crate::bisection::last_fitting;
use crate::linearizable::ModelKind;
use std::cmp::Ordering;

/// Assigns the unknown takes, in the order of their invocations, to the items by their deadlines,
/// and then to the oldest first.
pub(super) fn assign(container: &ContainerCalls<'_>, kind: ModelKind, lifetimes: &mut Lifetimes) {
    let mut waiting = deadlines(container, kind, lifetimes);
    waiting.sort_by_key(|(deadline, at)| (*deadline, lifetimes.all[*at].add_before));
    for ((_, at), take) in waiting.into_iter().zip(&lifetimes.unknown) {
        let invoke = container.calls[*take as usize].invoke;
        lifetimes.all[at] = Lifetime { take: *take, ..lifetimes.all[at].taken_after(invoke) };
    }
}

/// Returns whether the unknown takes, of which there must be one, can have taken such items that
/// the lifetimes `fit`; `None` if deadlines do not decide that, or if `fits` gives up. The
/// lifetimes must fit if the first of these takes may take all items.
pub(super) fn can_fit(
    container: &ContainerCalls<'_>,
    kind: ModelKind,
    lifetimes: &Lifetimes,
    mut fits: impl FnMut(&Lifetimes) -> Option<bool>,
) -> Option<bool> {
    let begin = |take: usize| Some(container.calls[*lifetimes.unknown.get(take)? as usize].invoke);
    let is_in_time = |waiting: &[(u32, usize)]| {
        let mut due = waiting.iter().take_while(|(deadline, _)| *deadline != OPEN).zip(0..);
        due.all(|((deadline, _), take)| begin(take).is_some_and(|begin| begin < *deadline))
    };
    let mut waiting = deadlines(container, kind, lifetimes);
    waiting.sort_unstable();
    if !is_in_time(&waiting) {
        return Some(false);
    }
    let mut trial = lifetimes.clone();
    while is_in_time(&waiting) {
        // The items before `item` get the takes in order, it gets `take`, and all others the first.
        let mut fits_with = |item: usize, take: usize| {
            for (position, (_, at)) in waiting.iter().enumerate() {
                let take = match position.cmp(&item) {
                    Ordering::Less => position,
                    Ordering::Equal => take,
                    Ordering::Greater => 0,
                };
                let known = lifetimes.all[*at];
                let taken =
                    |begin| Lifetime { take: lifetimes.unknown[take], ..known.taken_after(begin) };
                trial.all[*at] = begin(take).map_or(known, taken);
            }
            fits(&trial)
        };
        if fits_with(waiting.len(), 0)? {
            return Some(true);
        }
        let item = last_fitting(0..waiting.len(), |item| fits_with(item, 0))?;
        let take =
            last_fitting(0..item.min(lifetimes.unknown.len()), |take| fits_with(item, take))?;
        // Deadlines only fall, so the loop ends.
        waiting[item].0 =
            begin(take).map(|begin| begin + 1).filter(|new| *new < waiting[item].0)?;
        waiting.sort_unstable();
    }
    None
}

/// Returns the deadline and the index of each item that nobody is known to have taken.
fn deadlines(
    container: &ContainerCalls<'_>,
    kind: ModelKind,
    lifetimes: &Lifetimes,
) -> Vec<(u32, usize)> {
    // An item blocks another if its first number is greater than the other's second number.
    let numbers = |item: &Lifetime| match kind {
        ModelKind::Stack => (item.add_after.cast_signed(), item.add_before.cast_signed()),
        ModelKind::Queue => (-item.add_before.cast_signed(), -item.add_after.cast_signed()),
        ModelKind::PriorityQueue => (item.item.cast_signed(), item.item.cast_signed()),
        _ => (0, 0),
    };
    let taken = lifetimes.all.iter().filter(|item| item.take != NONE);
    let taken = taken.map(|item| (item.take_after, item.take_before, numbers(item).1));
    let empties = lifetimes.empties.iter().map(|call| container.calls[*call as usize]);
    let empties = empties.map(|call| (call.invoke, call.complete, -container.ranks.cast_signed()));
    // The end and the number of the call that begins at each rank.
    let mut ends = vec![OPEN; container.ranks as usize + 1];
    let mut blocked = vec![i32::MAX; ends.len()];
    for (begin, end, number) in taken.chain(empties) {
        (ends[begin as usize], blocked[begin as usize]) = (end, number);
    }
    let blocked = MinTree::new(&blocked);
    let deadline = |item: &Lifetime| {
        let (mut from, mut deadline) = (item.add_before, OPEN);
        let next = |from: u32| blocked.first_below(from + 1, numbers(item).0);
        while let Some(begin) = next(from).filter(|begin| *begin < deadline) {
            (from, deadline) = (begin, deadline.min(ends[begin as usize]));
        }
        deadline
    };
    let waiting = lifetimes.all.iter().zip(0..).filter(|(item, _)| item.take == NONE);
    waiting.map(|(item, at)| (deadline(item), at)).collect()
}
