//! Compact operations of one container: items are numbers, and times are ranks of events.

use crate::history::{EventType, OpView};
use crate::linearizable::by_model::{
    ModelCalls, interval, malformed_input, malformed_output, unsupported,
};
use crate::linearizable::describe::success;
use crate::linearizable::key::{KeyContext, KeyReport};
use crate::linearizable::options::Unknown;
use crate::linearizable::values::Numbers;
use crate::model::{ContainerInput, ContainerOutput, Model};
use crate::value::Value;
use std::cell::LazyCell;
use std::collections::BTreeSet;

/// The number of an item. Greater items have greater numbers.
pub(super) type Item = u32;

/// The completion rank of an operation without a known outcome: after all others.
pub(super) const OPEN: u32 = u32::MAX;

/// The names of the operations that add an item.
const ADDS: [&str; 6] = ["enqueue", "enq", "push", "insert", "add", "offer"];

/// The known part of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Add(Item),
    Take(Item),
    Peek(Item),
    /// It found the container empty.
    Empty,
    /// It took some item, found none, or never happened.
    TakeUnknown,
}

/// One operation. Times are ranks, counted from 0; no two events have the same rank.
#[derive(Clone, Copy, Debug)]
pub(super) struct ContainerCall {
    /// Its position among the operations of the key.
    pub(super) op: u32,
    pub(super) invoke: u32,
    /// [`OPEN`] if the outcome is unknown.
    pub(super) complete: u32,
    pub(super) action: Action,
}

impl ContainerCall {
    /// Returns the item that it added or found.
    pub(super) fn item(&self) -> Option<Item> {
        match self.action {
            Action::Add(item) | Action::Take(item) | Action::Peek(item) => Some(item),
            Action::Empty | Action::TakeUnknown => None,
        }
    }
}

/// The operations of one container that can matter.
pub(super) struct ContainerCalls<'a> {
    pub(super) calls: Vec<ContainerCall>,
    /// The items by number, in ascending order.
    pub(super) items: Vec<&'a Value>,
    /// The number of ranks.
    pub(super) ranks: u32,
}

impl<'a> ContainerCalls<'a> {
    /// Converts the operations of a key.
    pub(super) fn of(context: &KeyContext<'a, '_>) -> Result<ContainerCalls<'a>, Unknown> {
        let mut names = Numbers::default();
        let mut calls = Vec::with_capacity(context.group.positions.len());
        for (at, op) in context.group.ops().enumerate() {
            if let Some(action) = action(&mut names, &op)? {
                let (invoke, end) = interval(&context.group, at as u32);
                let (op, complete) = (at as u32, end.unwrap_or(OPEN));
                calls.push(ContainerCall { op, invoke, complete, action });
            }
        }
        let mut adds = context.group.ops().filter(|op| ADDS.contains(&op.f().as_str()));
        if let Some(op) = unclear_take(&calls, &names.values).map(|at| context.op(at as usize))
            && adds.all(|add| Some(add.input()) != op.output())
        {
            return Err(malformed_output(&op, "an item that was added, or null for none"));
        }
        let items = sort(&names.values, &mut calls);
        if context.deadlines.is_some() {
            end_at_deadlines(context, &mut calls, items.len());
        }
        let ranks = rank(&mut calls);
        Ok(ContainerCalls { calls, items, ranks })
    }

    /// Checks the operations by the search.
    pub(super) fn search<M>(&self, context: &mut KeyContext<'_, '_>, model: &M) -> KeyReport
    where
        M: Model<State = Vec<Item>, Input = ContainerInput<Item>, Output = ContainerOutput<Item>>,
    {
        let found = |item| Some(ContainerOutput::Item(item));
        let mut calls = ModelCalls::<M>::new();
        for call in &self.calls {
            let converted = match call.action {
                Action::Add(item) => (ContainerInput::Add(item), Some(ContainerOutput::Added)),
                Action::Take(item) => (ContainerInput::Take, found(Some(item))),
                Action::Peek(item) => (ContainerInput::Peek, found(Some(item))),
                Action::Empty => (ContainerInput::Peek, found(None)),
                Action::TakeUnknown => (ContainerInput::Take, None),
            };
            calls.push(&context.group, call.op, converted);
        }
        let item = |item: &Item| serde_json::Value::from(self.items[*item as usize]);
        calls.search(context, model, |items| items.iter().map(item).collect())
    }
}

/// Returns the action of the operation, or `None` if it cannot matter.
fn action<'a>(names: &mut Numbers<'a>, op: &OpView<'a>) -> Result<Option<Action>, Unknown> {
    let takes = match op.f().as_str() {
        f if ADDS.contains(&f) => {
            // A container that is full refuses items.
            let failed = op.outcome == EventType::Fail || success(op) == Some(false);
            if op.input().is_null() && !failed {
                return Err(malformed_input(op, "an item: null means that there is none"));
            }
            return Ok((!failed).then(|| Action::Add(names.id(op.input()))));
        }
        "dequeue" | "deq" | "pop" | "poll" | "take" => true,
        "peek" => false,
        _ => return Err(unsupported(op, "a container")),
    };
    Ok(match (op.outcome, op.output()) {
        (EventType::Ok, Some(item)) if !item.is_null() => {
            let item = names.id(item);
            Some(if takes { Action::Take(item) } else { Action::Peek(item) })
        }
        (EventType::Ok, _) => Some(Action::Empty),
        // A failure because the container was empty is an observation, unlike other failures.
        (EventType::Fail, _) => (op.error_label() == Some("empty")).then_some(Action::Empty),
        _ => takes.then_some(Action::TakeUnknown),
    })
}

/// Lets a crashed add end at its deadline if it must have happened: its item was found, and has no
/// other add. Doubles all times, so that a deadline fits between two events.
fn end_at_deadlines(context: &KeyContext<'_, '_>, calls: &mut [ContainerCall], items: usize) {
    let [adds, takes, peeks] =
        [Action::Add, Action::Take, Action::Peek].map(|action| count(calls, items, action));
    let is_certain = |item: usize| adds[item] == 1 && takes[item] + peeks[item] > 0;
    for call in calls {
        let happened = matches!(call.action, Action::Add(item) if is_certain(item as usize));
        let deadline = context.deadline(call.op as usize).filter(|_| happened);
        call.invoke *= 2;
        call.complete = deadline.map_or(call.complete.saturating_mul(2), |last| 2 * last + 1);
    }
}

/// Renumbers the items in ascending order.
fn sort<'a>(items: &[&'a Value], calls: &mut [ContainerCall]) -> Vec<&'a Value> {
    let mut order: Vec<Item> = (0..items.len() as Item).collect();
    order.sort_by_key(|item| items[*item as usize]);
    let mut renamed = vec![0; order.len()];
    for (new, old) in order.iter().enumerate() {
        renamed[*old as usize] = new as Item;
    }
    for call in calls {
        if let Action::Add(item) | Action::Take(item) | Action::Peek(item) = &mut call.action {
            *item = renamed[*item as usize];
        }
    }
    order.into_iter().map(|item| items[item as usize]).collect()
}

/// Counts the calls of each item that have this `action`.
pub(super) fn count(calls: &[ContainerCall], items: usize, action: fn(Item) -> Action) -> Vec<u32> {
    let mut counts = vec![0; items];
    let items = calls.iter().filter_map(|it| it.item().filter(|item| it.action == action(*item)));
    items.for_each(|item| counts[item as usize] += 1);
    counts
}

/// Returns the position of an operation whose result was never added, and may mean "no item", as -1
/// or `"empty"` do. Such a result is an item if it is a positive integer, or if it has the type of
/// an added item and other operations report an empty container in the usual way.
fn unclear_take(calls: &[ContainerCall], items: &[&Value]) -> Option<u32> {
    let adds = count(calls, items.len(), Action::Add);
    let kinds = LazyCell::new(|| {
        let added = items.iter().zip(&adds).filter(|(_, adds)| **adds > 0);
        added.map(|(item, _)| item.kind()).collect::<BTreeSet<_>>()
    });
    let reports_empty = calls.iter().any(|call| call.action == Action::Empty);
    let is_item = |at: usize| {
        adds[at] > 0
            || matches!(items[at], Value::Int(1..)) && !kinds.iter().eq([&Value::str("").kind()])
            || reports_empty && kinds.contains(items[at].kind())
    };
    calls.iter().find_map(|call| match call.action {
        Action::Take(item) | Action::Peek(item) if !is_item(item as usize) => Some(call.op),
        _ => None,
    })
}

/// Replaces event indices by their ranks, and returns the number of ranks.
fn rank(calls: &mut [ContainerCall]) -> u32 {
    let ends = calls.iter().flat_map(|call| [call.invoke, call.complete]).zip(0_u32..);
    let ends = ends.filter(|(end, _)| *end != OPEN);
    let mut order = Vec::with_capacity(2 * calls.len());
    order.extend(ends.map(|(end, at)| u64::from(end) << 32 | u64::from(at)));
    order.sort_unstable();
    for (rank, at) in (0..).zip(order.iter().map(|entry| *entry as u32 as usize)) {
        let call = &mut calls[at / 2];
        *if at % 2 == 0 { &mut call.invoke } else { &mut call.complete } = rank;
    }
    order.len() as u32
}
