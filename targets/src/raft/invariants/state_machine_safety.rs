//! State machine safety: no two nodes apply different entries at the same index (paper, 5.4.3).

use super::commitment::Commitment;
use super::{Mirror, Step};
use crate::replica::Consensus;

pub(super) fn check(
    step: &Step<'_>,
    mirror: &mut Mirror,
    committed: &mut Commitment,
) -> Result<(), String> {
    let mut index = step.before.commit;
    while index < step.applied {
        index = index.next();
        // Missing if a snapshot skipped this index; then another node has applied the entry.
        let Some(entry) = mirror.remove(&index) else { continue };
        if step.node.is_leader() {
            committed.hold(step.id, index, step.node.term, entry);
        } else {
            committed.add(step.id, index, step.node.term, entry)?;
        }
    }
    Ok(())
}
