//! Leader append-only: a leader never overwrites or deletes entries of its log (paper, 5.3).

use super::Step;
use crate::replica::Consensus;

pub(super) fn check(step: &Step<'_>) -> Result<(), String> {
    let is_still_leader =
        step.before.leads && step.node.is_leader() && step.before.term == step.node.term;
    let (id, last) = (step.id, step.before.last);
    if !is_still_leader {
        return Ok(());
    }
    if let Some((index, _)) = step.appended().find(|(index, _)| *index <= last) {
        return Err(format!("{id} is the leader, but overwrites entry {index} of {last}"));
    }
    if step.node.log().last() < last {
        return Err(format!(
            "{id} is the leader, but truncates its log from {last} to {} entries",
            step.node.log().last()
        ));
    }
    Ok(())
}
