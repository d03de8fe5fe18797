//! Checks that the stages of an order that clients saw are in an order that respects real time.
//! An operation that began after another had ended must show the order in the same stage or a
//! later one. An acknowledged order must exist, and a final stage must not change.

use super::Violation;
use super::history::{Order, OrderHistory, SeenStage, Stage};
use crate::history::{EventType, OpIndex};

/// For each stage, the first operation to end that showed it, among those that ended before the
/// current operation began.
struct ShownStages<'a, 'h> {
    by_stage: [Option<&'a SeenStage<'h>>; Stage::COUNT],
}

pub(super) fn check(facts: &OrderHistory<'_>) -> Vec<Violation> {
    let mut found = Vec::new();
    for (id, order) in &facts.orders {
        found.extend(of_order(id, order));
    }
    found
}

/// Returns the first violation of one order. The others usually follow from it.
fn of_order(id: &str, order: &Order<'_>) -> Option<Violation> {
    let mut begun: Vec<&SeenStage<'_>> = order.seen.iter().collect();
    begun.sort_by_key(|seen| seen.op.invoke.index);
    let mut ended: Vec<&SeenStage<'_>> = order.seen.iter().collect();
    ended.sort_by_key(|seen| seen.end);
    let placed = order.ops.iter().filter(|op| op.f().as_str() == "place");
    let placed = placed.filter(|op| op.outcome != EventType::Fail).map(|op| op.invoke.index).min();
    let mut shown = ShownStages { by_stage: [None; Stage::COUNT] };
    let mut next = ended.into_iter().peekable();
    for seen in begun {
        while let Some(before) = next.next_if(|before| before.end < seen.op.invoke.index) {
            shown.add(before);
        }
        if seen.stage.is_some() && placed.is_none_or(|placed| placed > seen.end) {
            let explanation = format!(
                "Order {id} was {} before it was placed. This is the result of {}.",
                state(seen.stage),
                by(seen)
            );
            return Some(violation("phantom-order", id, explanation, vec![seen.op.invoke.index]));
        }
        if let Some(before) = shown.conflict(seen.stage) {
            return Some(conflict(id, before, seen));
        }
    }
    None
}

impl<'a, 'h> ShownStages<'a, 'h> {
    fn add(&mut self, seen: &'a SeenStage<'h>) {
        if let Some(stage) = seen.stage {
            self.by_stage[stage as usize].get_or_insert(seen);
        }
    }

    /// Returns an operation that showed a stage from which `stage` cannot be reached. Prefers
    /// final stages, because these violations are the most serious.
    fn conflict(&self, stage: Option<Stage>) -> Option<&'a SeenStage<'h>> {
        self.by_stage.iter().rev().flatten().copied().find(|before| match (before.stage, stage) {
            (Some(before), Some(now)) => !before.reaches(now),
            (Some(_), None) => true,
            (None, _) => false,
        })
    }
}

fn kind_of(before: Option<Stage>, now: Option<Stage>) -> &'static str {
    match (before, now) {
        (_, None) => "lost-order",
        (Some(before), _) if before.is_end() => "changed-after-end",
        _ => "went-back",
    }
}

fn conflict(id: &str, before: &SeenStage<'_>, now: &SeenStage<'_>) -> Violation {
    let explanation = format!(
        "Order {id} was {}, but later it was {}. These are the results of {} and {}.",
        state(before.stage),
        state(now.stage),
        by(before),
        by(now)
    );
    let shown = [before.op.invoke.index, now.op.invoke.index];
    violation(kind_of(before.stage, now.stage), id, explanation, shown.to_vec())
}

fn state(stage: Option<Stage>) -> &'static str {
    stage.map_or("missing", Stage::name)
}

/// Describes the operation that returned a stage.
fn by(seen: &SeenStage<'_>) -> String {
    let (f, process) = (seen.op.f(), seen.op.process());
    format!("{f} (client {process}, events {} to {})", seen.op.invoke.index, seen.end)
}

fn violation(kind: &'static str, id: &str, explanation: String, ops: Vec<OpIndex>) -> Violation {
    Violation { kind, order: Some(id.to_owned()), explanation, ops }
}
