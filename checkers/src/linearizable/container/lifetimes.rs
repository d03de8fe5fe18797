//! The lifetime of each item: when it can have been added, and when it can have been taken.
//!
//! If items are unique, the lifetimes contain everything that a container's history shows. The
//! intervals are narrowed by the item's own calls: it was added before anybody saw it, and taken
//! after it was added and seen.

use super::calls::{Action, ContainerCalls, Item, OPEN};
use super::min_tree::MinTree;
use crate::grouped::with_key;

/// The index of a missing call.
pub(super) const NONE: u32 = u32::MAX;

/// The add and the take of an item. Each takes effect strictly between its two ranks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Lifetime {
    pub(super) item: Item,
    pub(super) add: u32,
    /// [`NONE`] if nobody took the item; then it counts as taken after everything else.
    pub(super) take: u32,
    pub(super) add_after: u32,
    pub(super) add_before: u32,
    pub(super) take_after: u32,
    /// The last start of a peek at the item, or 0.
    pub(super) seen_after: u32,
    pub(super) take_before: u32,
    /// The first end of a call that found the item to be the next one: its take, or a peek.
    pub(super) next_before: u32,
    /// The calls that found it first and last, or [`NONE`].
    pub(super) found: (u32, u32),
}

impl Lifetime {
    /// Returns the lifetime if a take with an unknown outcome may have taken the item.
    pub(super) fn taken_after(self, invoke: u32) -> Lifetime {
        Lifetime { take_after: invoke.max(self.add_after).max(self.seen_after), ..self }
    }

    /// Returns the interval in which the item is certainly present, as the two ranks that bound
    /// it. The interval is empty unless the first rank is less than the second.
    pub(super) fn certain(&self) -> (u32, u32) {
        (self.add_before, self.take_after)
    }
}

/// A contradiction between items or calls, whatever the type of container. Calls are given by
/// index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Contradiction {
    /// The call got an item that nobody can have added.
    Phantom(u32),
    /// Both calls took the same item, which was added once.
    Duplicate(u32, u32),
    /// `got` returned an item, but ended before `add`, which added the item, began.
    Early { got: u32, add: u32 },
    /// `peek` saw the item, but began after `take`, which took the item, had ended.
    Gone { peek: u32, take: u32 },
    /// The items must each come before the other: because of the order in which they were added,
    /// and in which they were the next item.
    Cycle(Lifetime, Lifetime),
    /// The first call found the container empty, although at every moment of it some item was
    /// present. The second call shows one of these items.
    FalseEmpty(u32, u32),
    /// The order is wrong: the first item was added before the second, but taken after it, or
    /// never.
    Order(Lifetime, Lifetime),
    /// Between two moments the stack was never empty, but no item can have been at the bottom all
    /// that time. The items are those present at the start and at the end.
    NoBottom(Lifetime, Lifetime),
    /// The first item was taken, although at every moment of the take a greater item was present.
    /// The second item is one of these.
    Outranked(Lifetime, Lifetime),
}

/// The lifetimes of all items of a history, and the calls that belong to no lifetime.
#[derive(Clone)]
pub(super) struct Lifetimes {
    pub(super) all: Vec<Lifetime>,
    /// Calls that found the container empty.
    pub(super) empties: Vec<u32>,
    /// Calls that saw an item without taking it, by item.
    pub(super) peeks: Vec<(Item, u32)>,
    /// Takes with an unknown outcome, by invocation.
    pub(super) unknown: Vec<u32>,
}

impl Lifetimes {
    /// Determines the lifetimes of all items, none of which may have been added twice.
    pub(super) fn of(container: &ContainerCalls<'_>) -> Result<Lifetimes, Contradiction> {
        let mut adds = vec![NONE; container.items.len()];
        let mut takes = vec![NONE; container.items.len()];
        let (mut empties, mut unknown, mut peeks) = (Vec::new(), Vec::new(), Vec::new());
        let mut duplicate = None;
        for (index, call) in container.calls.iter().enumerate() {
            let index = index as u32;
            match call.action {
                Action::Add(item) => adds[item as usize] = index,
                Action::Take(item) => {
                    let known = &mut takes[item as usize];
                    if *known != NONE {
                        duplicate =
                            duplicate.or(Some((item, Contradiction::Duplicate(*known, index))));
                    }
                    *known = index;
                }
                Action::Peek(item) => peeks.push((item, index)),
                Action::Empty => empties.push(index),
                Action::TakeUnknown => unknown.push(index),
            }
        }
        if let Some((item, fault)) = duplicate
            && adds[item as usize] != NONE
        {
            return Err(fault);
        }
        peeks.sort_unstable();
        let mut all = Vec::with_capacity(container.items.len());
        for (item, calls) in (0..).zip(adds.into_iter().zip(takes)) {
            all.extend(lifetime(container, item, calls, with_key(&peeks, &item))?);
        }
        Ok(Lifetimes { all, empties, peeks, unknown })
    }

    /// Returns the number of items that are certainly present at each moment. Moment r lies between
    /// ranks r and r + 1.
    pub(super) fn present(&self, ranks: u32) -> MinTree {
        let mut counts = vec![0; ranks as usize + 1];
        for (from, to) in self.all.iter().map(Lifetime::certain).filter(|(from, to)| from < to) {
            counts[from as usize] += 1;
            counts[to as usize] -= 1;
        }
        for moment in 1..counts.len() {
            counts[moment] += counts[moment - 1];
        }
        MinTree::new(&counts)
    }
}

/// Returns the first call to end that shows an item: its add, or a peek during that.
pub(super) fn first_sign(item: &Lifetime) -> u32 {
    if item.add_before == item.next_before { item.found.0 } else { item.add }
}

/// Returns one of these items that is certainly present at a moment.
pub(super) fn present_at(items: &[Lifetime], moment: u32) -> Option<Lifetime> {
    items.iter().find(|item| (item.add_before..item.take_after).contains(&moment)).copied()
}

/// Returns the lifetime of one item; `None` if it may never have been added.
fn lifetime(
    container: &ContainerCalls<'_>,
    item: Item,
    (add, take): (u32, u32),
    peeks: &[(Item, u32)],
) -> Result<Option<Lifetime>, Contradiction> {
    let call = |index: u32| &container.calls[index as usize];
    let took = (take != NONE).then_some(take);
    let saw = || peeks.iter().map(|(_, peek)| *peek);
    let first = saw().chain(took).min_by_key(|got| call(*got).complete);
    match first {
        // Nobody saw the item, so it matters only if it was certainly added.
        None if add == NONE || call(add).complete == OPEN => return Ok(None),
        Some(got) if add == NONE => return Err(Contradiction::Phantom(got)),
        Some(got) if call(got).complete < call(add).invoke => {
            return Err(Contradiction::Early { got, add });
        }
        _ => {}
    }
    let (add_after, next_before) = (call(add).invoke, first.map_or(OPEN, |got| call(got).complete));
    let last = saw().max_by_key(|peek| call(*peek).invoke);
    let seen_after = last.map_or(0, |peek| call(peek).invoke);
    let (take_after, take_before) =
        took.map_or((container.ranks, OPEN), |take| (call(take).invoke, call(take).complete));
    if let Some(peek) = last.filter(|_| take_before < seen_after) {
        return Err(Contradiction::Gone { peek, take });
    }
    let found_last = took.filter(|take| call(*take).invoke >= seen_after).or(last);
    Ok(Some(Lifetime {
        item,
        add,
        take,
        add_after,
        add_before: call(add).complete.min(next_before),
        take_after: take_after.max(add_after).max(seen_after),
        seen_after,
        take_before,
        next_before,
        found: (first.unwrap_or(NONE), found_last.unwrap_or(NONE)),
    }))
}

/// Finds a call that reported an empty container although, at each moment of the call, some item
/// was certainly present. If there is none, each call that reported an empty container has a
/// moment at which no item is certainly present. The container can be empty at all these moments,
/// because an item that is present then can be added later or taken earlier.
pub(super) fn false_empty(
    container: &ContainerCalls<'_>,
    lifetimes: &Lifetimes,
) -> Option<Contradiction> {
    if lifetimes.empties.is_empty() {
        return None;
    }
    let present = lifetimes.present(container.ranks);
    let is_false = |index: &&u32| {
        let call = &container.calls[**index as usize];
        present.first_below(call.invoke, 1).is_none_or(|free| free >= call.complete)
    };
    let empty = *lifetimes.empties.iter().find(is_false)?;
    let there = present_at(&lifetimes.all, container.calls[empty as usize].invoke);
    Some(Contradiction::FalseEmpty(empty, there.as_ref().map_or(empty, first_sign)))
}
