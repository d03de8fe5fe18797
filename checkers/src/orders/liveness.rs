//! Checks that every order completes once the faults are healed.
//!
//! The final phase repeatedly requests the number of orders in progress, until there are none or
//! a time limit is reached. An order that is open in the book afterwards is stuck. But if there
//! were none, a delayed message may have placed it later, unless a client had seen it before.
//! The last book counts as final, even in a history that does not show the wait.

use super::Violation;
use super::history::OrderHistory;

pub(super) fn check(facts: &OrderHistory<'_>) -> Vec<Violation> {
    let open = facts.orders.iter().filter_map(|(id, order)| {
        let stage = order.last.filter(|stage| !stage.is_end())?;
        // Only a drain after its last request says anything about this order.
        if let Some(drained) = facts.drained.filter(|at| Some(*at) > order.placed().max())
            && !order.seen.iter().any(|seen| seen.stage.is_some() && seen.end < drained)
        {
            return None;
        }
        let state = match order.moves.iter().rfind(|it| it.to == stage.name()) {
            Some(last) => format!("has been {} since {:.3} s", stage.name(), last.at as f64 / 1e9),
            None => format!("is still {}", stage.name()),
        };
        let explanation = format!("Order {id} never completed: it {state}");
        Some(Violation::of("stuck-saga", id, explanation, order.first_ops()))
    });
    open.collect()
}
