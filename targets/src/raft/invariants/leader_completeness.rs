//! Leader completeness: the leaders of all later terms have every committed entry in their logs
//! (paper, 5.4.3). Checked when a leader is elected.

use super::Step;
use super::commitment::Commitment;

pub(super) fn check(step: &Step<'_>, committed: &Commitment) -> Result<(), String> {
    if !step.elected() {
        return Ok(());
    }
    let (id, term, log) = (step.id, step.node.term, step.node.log());
    let mut index = log.base().next();
    while let Some((entry, committed_in)) = committed.get(index) {
        // Later leaders may have committed entries if this one learned late of its election.
        if committed_in < term && log.term_at(index) != Some(entry.term) {
            return Err(format!(
                "{id} is the leader of term {term}, but lacks entry {index}, which was committed in term {committed_in}"
            ));
        }
        index = index.next();
    }
    Ok(())
}
