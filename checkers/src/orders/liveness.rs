//! Checks that every order completes once the faults are healed.
//!
//! The final phase repeatedly requests the number of orders in progress, until there are none or
//! a time limit is reached. An order that is open in the book afterwards is stuck. But if there
//! were none, a delayed message may have placed it later, unless a client or the book
//! shows it before. The last book counts as final, even in a history that does not show the
//! wait.

use super::Violation;
use super::history::{CLOCK_TOLERANCE, Order, OrderHistory};
use crate::history::OpView;
use crate::value::Value;

pub(super) fn check(facts: &OrderHistory<'_>) -> Vec<Violation> {
    let open = facts.orders.iter().filter_map(|(id, order)| {
        let stage = order.last.filter(|stage| !stage.is_end())?;
        // Only a drain after its last request says anything about this order.
        if let Some(drain) =
            facts.drained.filter(|it| order.places().all(|op| op.position < it.position))
            && !is_older(order, &drain, &facts.book?)
        {
            return None;
        }
        let state = match order.moves.iter().rfind(|it| it.to == stage.name() && it.at != 0) {
            Some(last) => format!("has been {} since {:.3} s", stage.name(), last.at as f64 / 1e9),
            None => format!("is still {}", stage.name()),
        };
        let explanation = format!("Order {id} never completed: it {state}");
        Some(Violation::of("stuck-saga", id, explanation, order.first_ops()))
    });
    open.collect()
}

/// Names an open order without times, which may have been placed before or after the wait.
pub(super) fn undated(facts: &OrderHistory<'_>) -> Option<String> {
    let is_timed = facts.book?.invoke.is_timed()
        && facts.book?.output()?.get("now").is_some_and(Value::is_number);
    let is_dated = |order: &Order<'_>| is_timed && order.moves.iter().any(|it| it.at > 0);
    let (id, _) = facts.orders.iter().find(|(_, it)| it.end() == "open" && !is_dated(it))?;
    Some(format!("order {id} is open, and no time shows whether it was placed after the drain"))
}

/// Returns whether an order existed before the `drain` began. The times in the `book` are uncertain
/// by as long as it took.
fn is_older(order: &Order<'_>, drain: &OpView<'_>, book: &OpView<'_>) -> bool {
    let took = book.complete.map_or(0, |end| end.time().0.saturating_sub(book.invoke.time().0));
    let latest = i128::from(drain.invoke.time().0) - i128::from(took) - i128::from(CLOCK_TOLERANCE);
    order.seen.iter().any(|seen| seen.stage.is_some() && seen.end < drain.invoke.index)
        || order.moves.iter().any(|it| it.at > 0 && i128::from(it.at) < latest)
}
