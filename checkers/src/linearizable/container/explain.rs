//! Explains a contradiction in a container: the operations that show it, and a sentence.

use super::calls::ContainerCalls;
use super::lifetimes::{Contradiction, Lifetime, NONE, first_sign};
use super::{ModelKind, calls_of};
use crate::history::OpView;
use crate::linearizable::describe::{describe, had_ended};
use crate::linearizable::key::{KeyContext, Violation};
use crate::verdict::Anomaly;

/// Describes a call, or its item.
type Text<'a> = &'a dyn Fn(u32) -> String;

/// Turns a contradiction in a container into an anomaly.
pub(super) fn explain(
    context: &KeyContext<'_, '_>,
    container: &ContainerCalls<'_>,
    kind: ModelKind,
    contradiction: &Contradiction,
) -> Anomaly {
    let op = |call: u32| context.op(container.calls[call as usize].op as usize);
    let words = |call: u32| describe(&op(call));
    let added = |item: &Lifetime| had_ended(&op(first_sign(item)), "ended");
    let item = |call: u32| {
        let item = container.calls[call as usize].item();
        item.map_or_else(|| "nothing".to_owned(), |it| container.items[it as usize].to_string())
    };
    let (name, mut calls, text) = match *contradiction {
        Contradiction::Phantom(got) => {
            ("phantom", vec![got], format!("{} returned an item that was never added.", words(got)))
        }
        Contradiction::Duplicate(first, second) => {
            let text = format!("Two takes both got {}, which was added only once.", item(first));
            ("duplicated", vec![first, second], text)
        }
        Contradiction::Early { got, add } => (
            "phantom",
            vec![add, got],
            format!("{} had ended before {} began.", words(got), words(add)),
        ),
        Contradiction::Gone { peek, take } => (
            "duplicated",
            vec![take, peek],
            format!("{} began after {} had ended, which took the item.", words(peek), words(take)),
        ),
        Contradiction::Cycle(one, other) => cycle(&one, &other, &item),
        Contradiction::FalseEmpty(empty, there) => (
            "false-empty",
            vec![there, empty],
            format!(
                "{} found the {kind} empty, but there was always an item in it during that time, \
                 at first {}.",
                words(empty),
                item(there),
            ),
        ),
        Contradiction::Order(one, other) => order(&one, &other, &added(&one), kind, &words, &item),
        Contradiction::NoBottom(first, last) => {
            no_bottom(&first, &last, &added(&first), container.ranks, &words)
        }
        Contradiction::Outranked(taken, greater) => outranked(&taken, &greater, &words, &item),
    };
    // Only a call that found its item shows that a crashed add happened.
    if let Contradiction::FalseEmpty(_, add) = *contradiction
        && op(add).output().is_none()
    {
        let item = |at: u32| container.calls[at as usize].item();
        calls.extend(
            (0..container.calls.len() as u32).find(|at| *at != add && item(*at) == item(add)),
        );
    }
    calls.dedup();
    let ops: Vec<OpView<'_>> = calls.iter().map(|call| op(*call)).collect();
    context.anomaly(name, &ops, &text)
}

/// Each of the items must come before the other, directly or through others.
fn cycle(one: &Lifetime, other: &Lifetime, item: Text<'_>) -> Violation {
    let text = format!(
        "The items cannot be put into one order: together with others, {} and {} must each come \
         before the other, because of the order in which they were added, seen and taken.",
        item(one.add),
        item(other.add)
    );
    ("reordered", calls_of(one).chain(calls_of(other)).collect(), text)
}

/// The first item was added before the second, so it must be taken before it.
fn order(
    first: &Lifetime,
    second: &Lifetime,
    added: &str,
    kind: ModelKind,
    words: Text<'_>,
    item: Text<'_>,
) -> Violation {
    let calls = calls_of(first).chain(calls_of(second)).collect();
    let (one, other) = (item(first.add), item(second.add));
    if first.take == NONE {
        let text = format!(
            "{added} before {} began, and {} found {other}, but {one} had not been taken from the \
             {kind}: it was lost or skipped.",
            words(second.add),
            words(second.found.0),
        );
        return ("lost", calls, text);
    }
    let text = format!(
        "{one} was added to the {kind} before {other}, but {other} was the next item first. That \
         is because {added} before {} began, and {} had ended before {} began.",
        words(second.add),
        words(second.found.0),
        words(if first.take_after > first.seen_after { first.take } else { first.found.1 }),
    );
    ("reordered", calls, text)
}

/// Between the two items the stack was never empty, but no item can have been at the bottom.
fn no_bottom(
    first: &Lifetime,
    last: &Lifetime,
    added: &str,
    end: u32,
    words: Text<'_>,
) -> Violation {
    let calls = calls_of(first).chain(calls_of(last)).collect();
    let until = match last.take {
        NONE if last.take_after < end => "a take of unknown outcome may have emptied it".into(),
        NONE => "the end".to_string(),
        take => format!("{} began", words(take)),
    };
    let text = format!(
        "After {added} and until {until}, the stack was never empty, but no item pushed in that \
         time can have stayed at its bottom: items were not taken last in, first out."
    );
    ("reordered", calls, text)
}

/// The first item was taken although a greater one was present.
fn outranked(taken: &Lifetime, greater: &Lifetime, words: Text<'_>, item: Text<'_>) -> Violation {
    let calls = calls_of(taken).chain(calls_of(greater)).collect();
    let text = format!(
        "{} found {}, but whenever it could have done so, there was a greater item, at first {}.",
        words(taken.take),
        item(taken.take),
        item(greater.add),
    );
    ("reordered", calls, text)
}
