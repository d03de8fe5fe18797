//! Recognizes violations that may only show that the guess of an object was too narrow.
//!
//! Most semaphores are created with permits, and many priority queues return the least item first.
//! A history that declares its initial value is checked as it is. Minimal histories do so, because
//! a few operations often fit such an object by chance.

use super::guess::{fits_semaphore, is_filled};
use super::objects::{lock_input, token};
use super::{ModelKind, Options, check, success};
use crate::history::{ADDS, Event, History, INITIAL, KeyGroup, OpView};
use crate::model::MutexInput;
use crate::value::Value;
use crate::verdict::Valid;
use std::collections::{BTreeMap, BTreeSet};

const PERMITS: &str = "An acquire succeeded or timed out before any release succeeded. If this is \
                       a semaphore, say with --initial how many permits it had at first (0 for \
                       none). If it is a lock, use --model lock";
const STATUS: &str = "These results fit only a lock. If this is a semaphore, record them as true \
                      or false. If it is a lock, use --model lock";
const MUTEX: &str = "The history may be right if this is a mutex. Then use --model mutex. If it is \
                     a semaphore, say with --initial how many permits it had at first (0 for none)";
const LEAST: &str = "The history may be right if the priority queue returns the least item first. \
                     Then negate the items. If it must return the greatest first, use \
                     --model priority-queue";
const OLDEST: &str = "The history may be right if `pop` takes the oldest item. Then use --model \
                      queue. If it must take the newest, use --model stack";
const HEAP: &str = "The history may be right if this is a heap. Then use --model priority-queue, \
                    which returns the greatest item. If it is a stack, use --model stack";
const AMOUNTS: &str = "The history only adds numbers, so it may be about a counter. If it is about \
                       a set, use --model set";
const ROWS: &str = "The history may be right if reads return the sum of a counter in a row. Then \
                    record only the number. If this is a set, use --model set";

/// With fewer takes, one wrong item looks like the opposite order.
const TAKES_MIN: usize = 4;

/// Returns why a history that is invalid for all of these guessed objects may still be right.
pub fn undeclared(
    history: &History,
    kinds: &[ModelKind],
    options: &Options<'_>,
) -> Option<&'static str> {
    let initial = history.events().first()?.field(INITIAL);
    let is_amount = |op: OpView<'_>| {
        let fits = op.input().is_null() || op.input().is_number();
        let is_status = op.output().is_none_or(Value::is_null) || success(&op) == Some(true);
        op.verb() == "add" && fits && is_status
    };
    let fits = |history: &History, kind| check(history, kind, options).valid != Valid::False;
    let may_sum = |kind: ModelKind| kinds == [kind] && initial.is_none_or(Value::is_number);
    let has_sums = || with_bare_sums(history).is_some_and(|it| fits(&it, ModelKind::Counter));
    if may_sum(ModelKind::Set) && history.ops().all(is_amount) {
        return Some(AMOUNTS);
    } else if may_sum(ModelKind::GrowOnlySet) && has_sums() {
        return Some(ROWS);
    } else if initial.is_some() {
        return None;
    }
    // The guess omits a semaphore that returns a status such as "OK", which only locks can check.
    // The attempts before an excerpt come first and never complete. Their values name holders.
    let attempts = history.ops().take_while(|op| op.complete.is_none()).count();
    let has_count = |op: &OpView<'_>| op.position >= attempts && !op.input().is_null();
    let counts_or_tries = |op: OpView<'_>| has_count(&op) || success(&op).is_some();
    let may_count = kinds.contains(&ModelKind::Mutex)
        && history.ops().all(|op| {
            fits_semaphore(op)
                && token(&op).is_none_or(|n| n == op.input() || matches!(n, Value::Int(0 | 1)))
        })
        && history.ops().any(counts_or_tries);
    let is_checked = kinds.contains(&ModelKind::Semaphore);
    if may_count || is_checked {
        let partition = history.by_key();
        let has_permits = partition.groups().any(|group| begins_with_acquire(&group));
        let may_lock = || {
            (!kinds.contains(&ModelKind::Mutex)
                && !is_filled(history)
                && fits(history, ModelKind::Mutex))
            .then_some(MUTEX)
        };
        return has_permits
            .then_some(PERMITS)
            .or((!is_checked).then_some(STATUS))
            .or_else(may_lock);
    }
    let is_take = |op: &OpView<'_>| !ADDS.contains(&op.verb()) && op.output().is_some();
    history.ops().filter(is_take).nth(TAKES_MIN - 1)?;
    let is_least = || mirrored(history).is_some_and(|it| fits(&it, ModelKind::PriorityQueue));
    if kinds.contains(&ModelKind::Stack) {
        let has_item = |op: &OpView<'_>| op.output().is_some_and(|it| !it.is_null());
        history.ops().filter(is_take).filter(has_item).nth(TAKES_MIN - 1)?;
        // Maps have no order, so they would fit any heap.
        let is_heap = || {
            history.ops().all(|op| op.input().as_map().is_none())
                && (fits(history, ModelKind::PriorityQueue) || is_least())
        };
        return fits(history, ModelKind::Queue)
            .then_some(OLDEST)
            .or_else(|| is_heap().then_some(HEAP));
    }
    (kinds.contains(&ModelKind::PriorityQueue) && is_least()).then_some(LEAST)
}

/// Returns whether an acquire succeeded or timed out before any successful release began.
fn begins_with_acquire(group: &KeyGroup<'_>) -> bool {
    let is = |op: &OpView<'_>, input: MutexInput| lock_input(op) == Ok(Some(input));
    let release = group.ops().find(|op| is(op, MutexInput::Release) && op.output().is_some());
    let is_early = |op: OpView<'_>| {
        release.is_none_or(|it| op.end().unwrap_or(op.invoke.index) < it.invoke.index)
    };
    group.ops().filter(|op| is(op, MutexInput::Acquire)).any(is_early)
}

/// Returns the history without rows, if reads found a number that nobody added. One such sum may
/// fit by chance, so it counts only if an amount repeats or is missing, which is unusual for a set.
fn with_bare_sums(history: &History) -> Option<History> {
    let adds = || history.ops().filter(|op| op.verb() == "add");
    let amounts = adds().map(|op| op.input()).filter(|it| !it.is_null());
    let added: BTreeSet<_> = amounts.map(Value::as_int).collect::<Option<_>>()?;
    let found = history.results_of_reads().map(Value::cell).filter(|it| !it.is_null());
    let sums: BTreeSet<_> = found.map(Value::as_int).collect::<Option<_>>()?;
    let is_likely = !sums.is_subset(&added) && (sums.len() > 1 || added.len() < adds().count());
    let bare = |event: Event| Event { value: event.value.cell().clone(), ..event };
    is_likely.then(|| History::collect(history.events().iter().map(Event::from).map(bare)))?.ok()
}

/// Returns the history with the order of its items reversed: the least becomes the greatest.
fn mirrored(history: &History) -> Option<History> {
    let items: BTreeSet<&Value> =
        history.ops().map(|op| op.input()).filter(|item| !item.is_null()).collect();
    let opposite: BTreeMap<&Value, &Value> =
        items.iter().copied().zip(items.iter().copied().rev()).collect();
    let mut events = history.events().to_vec();
    for event in &mut events {
        let is_item = opposite.contains_key(&event.value);
        let item = match &mut event.value {
            Value::List(pair) if !is_item && matches!(pair[..], [_, Value::Bool(_)]) => {
                &mut pair[0]
            }
            item => item,
        };
        if let Some(other) = opposite.get(&*item).copied() {
            item.clone_from(other);
        }
    }
    History::from_events(events).ok()
}
