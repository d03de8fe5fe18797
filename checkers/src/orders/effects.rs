//! Checks that each step takes effect once, and that an order takes effect completely or not at
//! all.

use super::Violation;
use super::history::{
    CLOCK_TOLERANCE, COMPENSATIONS, Effect, FINAL_STEPS, Order, OrderHistory, Stage,
};
use crate::value::Value;
use std::cmp::Ordering::{Equal, Greater};
use std::collections::BTreeMap;

pub(super) fn check(facts: &OrderHistory<'_>) -> Vec<Violation> {
    let mut found = Vec::new();
    for (id, order) in &facts.orders {
        let counts = counts(facts, order);
        found.extend(repeated(id, order, &counts));
        found.extend(partial(facts, id, order, &counts));
    }
    found
}

/// Names an effect in a ledger of a step that orders do not have.
pub(super) fn unknown(facts: &OrderHistory<'_>) -> Option<String> {
    let undoable = COMPENSATIONS.iter().flat_map(|(step, undo, _)| [*step, *undo]);
    let known: Vec<&str> = undoable.chain(FINAL_STEPS).collect();
    let mut effects = facts.orders.values().flat_map(|order| &order.effects);
    let effect = effects.find(|it| it.refused.is_none() && !known.contains(&it.step))?;
    Some(format!("order {} has the unknown step `{}`", effect.order, effect.step))
}

/// Names an order with a lasting effect that may or may not have come after the book.
pub(super) fn undated(facts: &OrderHistory<'_>) -> Option<String> {
    let (id, _) = facts.orders.iter().find(|(_, order)| {
        order.last.is_none()
            && order.effects.iter().any(|effect| !effect.is_dated)
            && !is_undone(facts, order)
    })?;
    Some(format!(
        "order {id} has effects, but is not in the book; record `now` and `at` in the audits, and \
         `time` in nanoseconds, to show whether it came later"
    ))
}

/// Returns whether each step of an order that took effect was undone.
pub(super) fn is_undone(facts: &OrderHistory<'_>, order: &Order<'_>) -> bool {
    unbalanced(order, &counts(facts, order)).is_none()
}

/// Returns a step or a compensation that took effect more often than its counterpart. An amount of
/// 0 needs no compensation.
fn unbalanced(order: &Order<'_>, counts: &BTreeMap<&str, usize>) -> Option<&'static str> {
    let mut costly = COMPENSATIONS.iter().filter(|it| order.amount(it.0) != Some(0));
    let (step, undo, _) = costly.find(|it| counts.get(it.0) != counts.get(it.1))?;
    Some(if counts.get(step) > counts.get(undo) { step } else { undo })
}

/// Counts how often each step took effect. A compensation that found nothing to undo did not, nor
/// did a step that left money or goods unchanged although the order has some.
fn counts<'h>(facts: &OrderHistory<'_>, order: &Order<'h>) -> BTreeMap<&'h str, usize> {
    let has_amount = |effect: &Effect<'_>| {
        !facts.locking.contains(effect.service)
            && order.amount(effect.step).is_some_and(|it| it != 0)
    };
    let mut counts = BTreeMap::new();
    let accepted = order.effects.iter().filter(|effect| effect.refused.is_none());
    for effect in accepted.clone().filter(|effect| !(effect.is_void && has_amount(effect))) {
        let undone = COMPENSATIONS.iter().find(|it| effect.is_void && it.1 == effect.step);
        // A hold must be undone at its own account. A parcel may come back with another carrier.
        let holds = |step| {
            effect.service == "shipping"
                || accepted.clone().any(|it| (it.step, it.account) == (step, effect.account))
        };
        if undone.is_none_or(|(step, undo, _)| counts.get(step) > counts.get(undo) && holds(*step))
        {
            *counts.entry(effect.step).or_default() += 1;
        }
    }
    counts
}

fn repeated(id: &str, order: &Order<'_>, counts: &BTreeMap<&str, usize>) -> Option<Violation> {
    let (step, count) = counts.iter().find(|(_, count)| **count > 1)?;
    let times = if *count == 2 { "twice".to_owned() } else { format!("{count} times") };
    Some(violation("duplicate-effect", id, order, &format!("was {} {times}", done(step))))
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
    let accepted = || order.effects.iter().filter(|it| it.refused.is_none());
    // Only a compensation that gives the amount back can undo a final step.
    let changes = |service| accepted().filter(move |it| it.service == service);
    let keeps = |service| changes(service).map(|it| i128::from(it.change)).sum::<i128>() < 0;
    let kept =
        || Some(accepted().find(|it| FINAL_STEPS.contains(&it.step) && keeps(it.service))?.step);
    if let Some(book) = facts.book
        && order.last.is_none()
    {
        // A delayed message may have created the order after the book was read.
        let read = i64::try_from(book.invoke.time().0).unwrap_or(i64::MAX) - CLOCK_TOLERANCE;
        // The service read its clock at any time during the audit.
        let is_late = |effect: &Effect<'_>| {
            let audit = facts.audits[effect.service].op;
            let took = audit.complete.map_or(0, |end| end.time().0 - audit.invoke.time().0);
            !audit.invoke.is_timed() || effect.at.saturating_add_unsigned(took / 2) > read
        };
        if (facts.is_excerpt || order.places().next().is_some())
            && order.effects.iter().all(is_late)
        {
            return None;
        }
        let step = unbalanced(order, counts).or(kept())?;
        let what = format!("was {}, but there is no such order", done(step));
        return Some(violation("orphan-effect", id, order, &what));
    }
    if !facts.is_settled(order) {
        return None;
    }
    let last = order.last?;
    for (step, undo, _) in COMPENSATIONS.iter().filter(|(.., by)| facts.audits.contains_key(by)) {
        let (end, did, undid) = (last.name(), done(step), done(undo));
        let (kind, what) = match (last == Stage::Confirmed, count(step).cmp(&count(undo))) {
            (true, Greater) | (false, Equal) => continue,
            _ if order.amount(step) == Some(0) => continue,
            (true, _) if count(step) > 0 => {
                ("missing-effect", format!("is {end}, but it was {undid}"))
            }
            (true, _) => ("missing-effect", format!("is {end}, but it was never {did}")),
            (_, Greater) => {
                ("leftover-effect", format!("is {end}, but it was {did} and never {undid}"))
            }
            _ => ("duplicate-effect", format!("was {undid}, although it had not been {did}")),
        };
        return Some(violation(kind, id, order, &what));
    }
    if last != Stage::Confirmed {
        let what = format!("is {}, but it was {}", last.name(), done(kept()?));
        return Some(violation("leftover-effect", id, order, &what));
    }
    let other = accepted().find(|it| is_misplaced(facts, order, it))?;
    let what = format!("is confirmed, but {} was {} instead", other.account, done(other.step));
    Some(violation("missing-effect", id, order, &what))
}

/// Returns whether a parcel or a hold is for another account than that of its order. Sums
/// show neither.
fn is_misplaced(facts: &OrderHistory<'_>, order: &Order<'_>, effect: &Effect<'_>) -> bool {
    let is_item =
        || facts.audits.get("inventory").is_some_and(|it| it.accounts.contains_key(effect.account));
    let field = match effect.step {
        // Other accounts of shipping are carriers.
        "ship" if is_item() => "item",
        "reserve" if effect.is_void && facts.locking.contains("inventory") => "item",
        "charge" if effect.is_void && facts.locking.contains("payments") => "customer",
        _ => return false,
    };
    order.field(field).and_then(Value::as_str).is_some_and(|own| own != effect.account)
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
        "capture" => "captured",
        "pick" => "picked",
        other => other,
    }
}

/// Creates a violation that describes the order in parentheses.
fn violation(kind: &'static str, id: &str, order: &Order<'_>, what: &str) -> Violation {
    let details = order.details.map_or_default(|details| {
        let field = |name| format!("{name} {}", details.get(name).unwrap_or(&Value::Null));
        format!(" ({})", ["customer", "amount", "item", "quantity"].map(field).join(", "))
    });
    Violation::of(kind, id, format!("Order {id} {what}{details}"), order.first_ops())
}
