//! Terms and commit indexes never decrease while a node runs (paper, 5.1 and 5.3), and a node
//! applies only committed entries.

use super::Step;

pub(super) fn check(step: &Step<'_>) -> Result<(), String> {
    let (id, node, before) = (step.id, step.node, &step.before);
    if node.term < before.term {
        return Err(format!("the term of {id} decreases from {} to {}", before.term, node.term));
    }
    if node.commit < before.commit {
        let (old, new) = (before.commit, node.commit);
        return Err(format!("the commit index of {id} decreases from {old} to {new}"));
    }
    if step.applied > node.commit {
        return Err(format!(
            "{id} has applied entries up to {}, but only those up to {} are committed",
            step.applied, node.commit
        ));
    }
    Ok(())
}
