//! Moves a plan to a smaller cluster. Operations and faults of removed nodes go to the others.

use crate::plan::Plan;
use crate::plan::nemesis::Action;
use quorate_targets::node::NodeId;

/// Returns the plan for `size` nodes.
pub(super) fn reduced(plan: &Plan, size: u16) -> Plan {
    let mut plan = plan.clone();
    plan.nodes = size;
    let place = |node: NodeId| NodeId((node.0.max(1) - 1) % size + 1);
    if let Some(script) = &mut plan.script {
        for next in &mut script.operations {
            next.at.iter_mut().for_each(|node| *node = place(*node));
        }
    }
    plan.schedule.retain_mut(|scheduled| match &mut scheduled.action {
        Action::Begin(fault) => fault.fit(size),
        Action::End(_) => true,
    });
    plan
}
