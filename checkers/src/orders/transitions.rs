//! Checks that the stages of an order that clients saw are in an order that respects real time.
//! An operation that began after another had ended must show the order in the same stage or a
//! later one. An acknowledged order must exist, and a final stage must not change.

use super::Violation;
use super::history::{Order, OrderHistory, SeenStage, Stage};
use crate::history::EventType;

pub(super) fn check(facts: &OrderHistory<'_>) -> Vec<Violation> {
    facts.orders.iter().filter_map(|(id, order)| of_order(id, order)).collect()
}

/// Returns the first violation of one order. The others usually follow from it.
fn of_order(id: &str, order: &Order<'_>) -> Option<Violation> {
    if order.is_rejected() {
        return None;
    }
    let mut begun: Vec<&SeenStage<'_>> = order.seen.iter().collect();
    begun.sort_by_key(|seen| seen.op.invoke.index);
    let mut ended: Vec<&SeenStage<'_>> = order.seen.iter().collect();
    ended.sort_by_key(|seen| seen.end);
    // A client may record the refusal of an order as `fail`.
    let is_refused = order.seen.iter().any(|seen| seen.stage == Some(Stage::Refused));
    let mut places = order.ops.iter().filter(|op| op.f().as_str() == "place");
    let placed = places.find(|op| is_refused || op.outcome != EventType::Fail);
    let placed = placed.map(|op| op.invoke.index);
    // For each stage, the first operation to end that showed it, among those that ended before the
    // current operation began.
    let mut shown = [None; Stage::ALL.len()];
    let mut next = ended.into_iter().peekable();
    for seen in begun {
        while let Some(before) = next.next_if(|before| before.end < seen.op.invoke.index) {
            if let Some(stage) = before.stage {
                shown[stage as usize].get_or_insert((stage, before));
            }
        }
        if seen.stage.is_some() && placed.is_none_or(|placed| placed > seen.end) {
            let explanation = format!(
                "Order {id} was {} before it was placed. This is the result of {}.",
                state(seen.stage),
                by(seen)
            );
            let ops = vec![seen.op.invoke.index];
            return Some(Violation::of("phantom-order", id, explanation, ops));
        }
        // Final stages come first, because these violations are the most serious.
        let leads_here = |stage: Stage| seen.stage.is_some_and(|now| stage.reaches(now));
        if let Some((_, before)) = shown.iter().flatten().rfind(|(stage, _)| !leads_here(*stage)) {
            return Some(conflict(id, before, seen));
        }
    }
    None
}

fn conflict(id: &str, before: &SeenStage<'_>, now: &SeenStage<'_>) -> Violation {
    let explanation = format!(
        "Order {id} was {}, but later it was {}. These are the results of {} and {}.",
        state(before.stage),
        state(now.stage),
        by(before),
        by(now)
    );
    let kind = match (before.stage, now.stage) {
        (_, None) => "lost-order",
        (Some(before), _) if before.is_end() => "changed-after-end",
        _ => "went-back",
    };
    Violation::of(kind, id, explanation, vec![before.op.invoke.index, now.op.invoke.index])
}

fn state(stage: Option<Stage>) -> &'static str {
    stage.map_or("missing", Stage::name)
}

/// Describes the operation that returned a stage.
fn by(seen: &SeenStage<'_>) -> String {
    let (f, process) = (seen.op.f(), seen.op.process());
    format!("{f} (client {process}, events {} to {})", seen.op.invoke.index, seen.end)
}
