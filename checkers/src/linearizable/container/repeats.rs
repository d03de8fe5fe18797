//! Containers in which some items were added more than once.
//!
//! A container does not look into its items, so a linearization remains one if all calls with some
//! item are removed. A contradiction among the unique items is therefore a violation.
//!
//! Otherwise, each add gets its own copy of the item, and the takes get the acknowledged copies in
//! their order. If an item repeats because crashed adds were retried, these may take effect at any
//! later time, so the main question is which take got the copy of the acknowledged add. At first,
//! it is the last take. Whenever a contradiction involves the item, the next one is tried. This can
//! find a linearization, but no violation.

use super::calls::{Action, ContainerCall, ContainerCalls, Item, OPEN, count};
use super::{by_lifetimes, explain::explain};
use crate::history::OpView;
use crate::linearizable::ModelKind;
use crate::linearizable::key::KeyContext;
use crate::verdict::Anomaly;

/// The maximum number of attempts to match takes with adds.
const ATTEMPTS_MAX: usize = 64;

/// Returns the container without the items that were added more than once, if there are any.
pub(super) fn unique_part<'a>(container: &ContainerCalls<'a>) -> Option<ContainerCalls<'a>> {
    let counts = count(&container.calls, container.items.len(), Action::Add);
    counts.iter().find(|count| **count > 1)?;
    let is_kept = |call: &&ContainerCall| call.item().is_none_or(|it| counts[it as usize] < 2);
    let calls = container.calls.iter().filter(is_kept).copied().collect();
    Some(ContainerCalls { calls, items: container.items.clone(), ranks: container.ranks })
}

/// Returns an anomaly if an item was taken more often than anybody can have added it.
pub(super) fn excess(
    context: &KeyContext<'_, '_>,
    container: &ContainerCalls<'_>,
) -> Option<Anomaly> {
    let all = |action: fn(Item) -> Action| count(&container.calls, container.items.len(), action);
    let counts = all(Action::Add).into_iter().zip(all(Action::Take));
    let (item, (adds, takes)) = (0..).zip(counts).find(|(_, (adds, takes))| takes > adds)?;
    let calls = container.calls.iter().filter(|call| call.action == Action::Take(item));
    let ops: Vec<_> = calls.map(|call| context.op(call.op as usize)).collect();
    let item = container.items[item as usize];
    let text = format!("{item} was taken {takes} times, but added at most {adds} times.");
    Some(context.anomaly("duplicated", &ops, &text))
}

/// Returns whether copies of the repeated items have a linearization. `false` proves nothing.
pub(super) fn fit(
    context: &KeyContext<'_, '_>,
    container: &ContainerCalls<'_>,
    kind: ModelKind,
) -> bool {
    let (calls, mut adds) = (&container.calls, vec![Vec::new(); container.items.len()]);
    for (index, call) in calls.iter().enumerate() {
        if let Action::Add(item) = call.action {
            adds[item as usize].push(index);
        }
    }
    for (adds, takes) in adds.iter_mut().zip(count(calls, container.items.len(), Action::Take)) {
        adds.sort_by_key(|add| calls[*add].complete == OPEN);
        if adds.get(1).is_some_and(|add| calls[*add].complete == OPEN)
            && let taken @ 1.. = adds.len().min(takes as usize)
        {
            adds[..taken].rotate_left(1);
        }
    }
    let mut untried: Vec<usize> = adds.iter().map(|adds| adds.len().saturating_sub(1)).collect();
    for _ in 0..ATTEMPTS_MAX {
        let copies = with_copies(container, &adds);
        let Some((found, _)) = by_lifetimes(&copies, kind, &context.meter) else { break };
        let Err(why) = found else { return true };
        let ops = context.history.ops_at(&explain(context, &copies, kind, &why).ops);
        let is_blamed = |item: &usize| {
            let has = |op: &OpView<'_>| {
                [Some(op.input()), op.output()].contains(&Some(container.items[*item]))
            };
            untried[*item] > 0 && ops.iter().any(has)
        };
        let Some(item) = (0..adds.len()).find(is_blamed) else { break };
        untried[item] -= 1;
        adds[item].rotate_right(1);
    }
    false
}

/// Gives each add its own copy of the item. The takes of an item get them in the order of `adds`.
fn with_copies<'a>(container: &ContainerCalls<'a>, adds: &[Vec<usize>]) -> ContainerCalls<'a> {
    let (mut calls, mut items, mut copies) = (container.calls.clone(), Vec::new(), Vec::new());
    for (item, adds) in container.items.iter().zip(adds) {
        let first = items.len() as Item;
        (first..).zip(adds).for_each(|(copy, add)| calls[*add].action = Action::Add(copy));
        items.resize(items.len() + adds.len().max(1), *item);
        copies.push((first, items.len() as Item - 1));
    }
    for call in &mut calls {
        let is_take = matches!(call.action, Action::Take(_));
        if let Action::Take(item) | Action::Peek(item) = &mut call.action {
            let (next, last) = &mut copies[*item as usize];
            *item = (*next).min(*last);
            *next += Item::from(is_take);
        }
    }
    ContainerCalls { calls, items, ranks: container.ranks }
}
