//! Adds the longest valid order of operations to violations whose checker did not report one.

use quorate_checkers::evidence::Evidence;
use quorate_checkers::history::History;
use quorate_checkers::linearizable::{self, ModelKind};
use quorate_checkers::verdict::{Anomaly, Verdict};

/// The maximum number of anomalies that get this evidence.
const ANOMALIES_MAX: usize = 6;
/// The maximum number of search steps for each anomaly: about a second.
const STEPS: u64 = 1 << 20;

/// Adds the longest valid order of its operations to each violation of linearizability by this type
/// of object, until `stop` returns true.
pub fn add_longest_prefixes(
    history: &History,
    object: ModelKind,
    verdict: &mut Verdict,
    stop: &(dyn Fn() -> bool + Sync),
) {
    let lacks_prefix = |anomaly: &&mut Anomaly| {
        anomaly.checker == linearizable::CHECKER && anomaly.evidence.longest_prefix.is_none()
    };
    for anomaly in verdict.anomalies.iter_mut().filter(lacks_prefix).take(ANOMALIES_MAX) {
        let first = anomaly.ops.first().and_then(|op| history.op_at(*op));
        let search = |key| linearizable::longest_prefix(history, object, key, STEPS, stop);
        let Some(found) = first.and_then(|op| search(op.key())) else { continue };
        // If the checker already blames another operation, keep its evidence, so that text,
        // picture and table of a report agree.
        let index = |evidence: &Evidence| evidence.operation.as_ref().map(|op| op.index);
        let blamed = index(&anomaly.evidence);
        if blamed.is_none() || blamed == index(&found) {
            anomaly.evidence.operation = found.operation;
            anomaly.evidence.longest_prefix = found.longest_prefix;
        }
    }
}
