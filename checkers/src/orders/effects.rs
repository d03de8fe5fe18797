//! Checks that each step takes effect once, and that an order takes effect completely or not at
//! all.

use super::Violation;
use super::history::{Order, OrderHistory, Stage};
use std::collections::BTreeMap;

/// Steps with their compensations.
const COMPENSATIONS: [(&str, &str); 3] =
    [("reserve", "release"), ("charge", "refund"), ("ship", "recall")];

/// The tolerance for the clocks of services, in nanoseconds.
const CLOCK_TOLERANCE: i64 = 100_000_000;

pub(super) fn check(facts: &OrderHistory<'_>) -> Vec<Violation> {
    let mut found = Vec::new();
    for (id, order) in &facts.orders {
        let counts = counts(order);
        found.extend(repeated(id, order, &counts));
        found.extend(partial(facts, id, order, &counts));
    }
    found
}

/// Counts how often each step took effect.
fn counts<'h>(order: &Order<'h>) -> BTreeMap<&'h str, usize> {
    let mut counts = BTreeMap::new();
    for effect in order.effects.iter().filter(|effect| effect.refused.is_none()) {
        *counts.entry(effect.step).or_default() += 1;
    }
    counts
}

fn repeated(id: &str, order: &Order<'_>, counts: &BTreeMap<&str, usize>) -> Option<Violation> {
    let (step, count) = counts.iter().find(|(_, count)| **count > 1)?;
    let times = if *count == 2 { "twice".to_owned() } else { format!("{count} times") };
    let explanation = format!("{} {times}{}", took_effect(step, id), of(order));
    Some(violation("duplicate-effect", id, order, explanation))
}

/// Returns a violation if the effects of an order do not fit its final stage, or if the order
/// does not exist.
fn partial(
    facts: &OrderHistory<'_>,
    id: &str,
    order: &Order<'_>,
    counts: &BTreeMap<&str, usize>,
) -> Option<Violation> {
    let count = |step: &str| counts.get(step).copied().unwrap_or(0);
    if let Some(book) = facts.book
        && order.last.is_none()
    {
        // A delayed message may have created the order after the book was read.
        let read = i64::try_from(book.invoke.time.0).unwrap_or(i64::MAX) - CLOCK_TOLERANCE;
        if order.effects.iter().all(|effect| effect.at > read) {
            return None;
        }
        let (step, undo) = COMPENSATIONS.iter().find(|(step, undo)| count(step) != count(undo))?;
        let done = if count(step) > count(undo) { step } else { undo };
        let explanation =
            format!("{}, but there is no such order{}", took_effect(done, id), of(order));
        return Some(violation("orphan-effect", id, order, explanation));
    }
    if !facts.is_settled(order) {
        return None;
    }
    let last = order.last?;
    for (step, undo) in COMPENSATIONS {
        let service = match step {
            "reserve" => "inventory",
            "charge" => "payments",
            _ => "shipping",
        };
        if !facts.audits.contains_key(service) {
            continue;
        }
        let left = count(step) as i64 - count(undo) as i64;
        if last == Stage::Confirmed && left < 1 {
            let explanation =
                format!("Order {id} is confirmed, but it was never {}{}", done(step), of(order));
            return Some(violation("missing-effect", id, order, explanation));
        }
        if last != Stage::Confirmed && left > 0 {
            let explanation = format!(
                "Order {id} is {}, but it was {} and never {}{}",
                last.name(),
                done(step),
                done(undo),
                of(order)
            );
            return Some(violation("leftover-effect", id, order, explanation));
        }
        if last != Stage::Confirmed && left < 0 {
            let explanation = format!(
                "{}, although it had not been {}{}",
                took_effect(undo, id),
                done(step),
                of(order)
            );
            return Some(violation("duplicate-effect", id, order, explanation));
        }
    }
    None
}

/// Returns the participle for a step.
pub(super) fn done(step: &str) -> &str {
    match step {
        "reserve" => "reserved",
        "release" => "released",
        "charge" => "charged",
        "refund" => "refunded",
        "ship" => "shipped",
        "recall" => "recalled",
        other => other,
    }
}

fn took_effect(step: &str, id: &str) -> String {
    format!("Order {id} was {}", done(step))
}

/// Describes an order in parentheses.
fn of(order: &Order<'_>) -> String {
    let Some(details) = order.details else { return String::new() };
    let field = |name| details.get(name).map(ToString::to_string).unwrap_or_default();
    format!(
        " (customer {}, amount {}, item {}, quantity {})",
        field("customer"),
        field("amount"),
        field("item"),
        field("quantity")
    )
}

fn violation(kind: &'static str, id: &str, order: &Order<'_>, explanation: String) -> Violation {
    let ops = order.ops.iter().map(|op| op.invoke.index).take(8).collect();
    Violation { kind, order: Some(id.to_owned()), explanation, ops }
}
