//! One-line explanations of anomaly types.

use crate::transactions::{self, AnomalyKind};

/// Explains an anomaly type in one line, or returns `None` if the name is unknown. Some names
/// mean something else for transactions ([`AnomalyKind::about`]) than for single objects, so the
/// answer depends on the checker that reported the anomaly.
pub fn meaning(checker: &str, kind: &str) -> Option<&'static str> {
    let of_transactions = || AnomalyKind::from_name(kind).map(AnomalyKind::about);
    let of_objects = || {
        let known = MEANINGS.binary_search_by_key(&kind, |(name, _)| name).ok()?;
        Some(MEANINGS[known].1)
    };
    if [transactions::CHECKER, transactions::isolation::CHECKER].contains(&checker) {
        of_transactions().or_else(of_objects)
    } else {
        of_objects().or_else(of_transactions)
    }
}

/// Sorted by name.
const MEANINGS: &[(&str, &str)] = &[
    ("aborted-read", "a read returned a value that only a failed write tried to write"),
    ("below-zero", "a stock or an account fell below zero"),
    ("causal-reverse", "a read saw a later write but missed an earlier one"),
    ("causal-violation", "a transaction saw an effect but not its cause"),
    (
        "change-after-progress",
        "a watch reported a change after announcing that it had already reported it",
    ),
    ("change-before-start", "a watch reported a change from before its start revision"),
    ("change-out-of-order", "a watch reported an older change after a newer one"),
    ("changed-after-end", "an order changed after it was completed"),
    ("circular-cas", "compare-and-sets depend on each other's results in a cycle"),
    ("contradictory-cas", "a compare-and-set was refused for a value that cannot have been there"),
    (
        "counter-out-of-bounds",
        "a counter shows a value that no order of the increments can produce",
    ),
    ("counter-wrong", "the final value of a counter is not the sum of its increments"),
    ("different-answers", "two copies of one request got different answers"),
    ("dirty-read", "a client saw a change that an order later undid"),
    ("diverged", "replicas still disagree after writes stopped and all faults were healed"),
    ("duplicate", "a message is in a log or a feed twice"),
    ("duplicate-effect", "something took effect twice, or a step was undone that never happened"),
    ("duplicate-increment", "two increments returned the same number"),
    ("duplicated", "an item is there, or was taken, more often than it was added"),
    ("duplicated-element", "a read shows an element more than once"),
    ("falling-token", "a lock returned a fencing token that is not greater than an earlier one"),
    (
        "false-empty",
        "a container was reported empty although it was never empty during the operation",
    ),
    ("feed-skip", "a reader passed the position of an event without getting it"),
    ("fractured-read", "a transaction saw one part of another's writes and not the other"),
    ("future-read", "a value was seen before the only write of it began"),
    ("incompatible-order", "two reads disagree on the order of the elements"),
    ("inconsistent-offsets", "two messages have the same offset in a log"),
    ("int-nonmonotonic-poll", "one operation polled an older message after a newer one"),
    (
        "int-nonmonotonic-send",
        "one operation sent two messages, which the log stored in reverse order",
    ),
    ("int-poll-skip", "one operation polled messages, but missed some between them"),
    ("leftover-effect", "an order failed, but one of its steps was never undone"),
    ("long-fork", "two reads saw two writes in opposite orders"),
    ("lost", "an acknowledged item was lost"),
    ("lost-effect", "a request succeeded, but has no effect"),
    ("lost-order", "an order disappeared"),
    ("lost-update", "an update was lost, because another one overwrote it without seeing it"),
    (
        "lost-write",
        "an acknowledged message was lost: consumers read past its offset without getting it",
    ),
    ("metastable", "goodput stayed low after all faults had ended, under the same load"),
    ("missed-change", "a watch never reported a change, and went on with later ones"),
    ("missing-effect", "an order was confirmed, but one of its steps never took effect"),
    ("negative-value", "an account fell below zero"),
    ("nil-balance", "an account has no balance"),
    ("no-order", "no order of the transactions explains what they read"),
    ("node-died", "a node crashed on its own, not because of a fault"),
    ("non-monotonic", "a client saw a number smaller than one it had seen before"),
    ("non-monotonic-read", "a transaction saw newer state first, and older state later"),
    ("non-repeatable-read", "a transaction read a key twice and saw two values"),
    (
        "nonlinearizable",
        "the results fit no order in which each operation takes effect at one point between its \
         start and its end",
    ),
    ("nonmonotonic-poll", "a consumer received a message again, or an older one"),
    ("nonmonotonic-send", "two messages of a client are in the log in reverse order"),
    ("not-PRAM", "a client missed a write, or saw the writes of some client out of order"),
    ("not-causal", "a read returned a value that was overwritten in its causal past"),
    ("not-causal-convergence", "no single order of the writes explains what all clients read"),
    ("not-causal-memory", "a client read something that contradicts what it had seen before"),
    (
        "not-conserved",
        "the amounts taken by orders and the remaining amounts do not add up to the initial ones",
    ),
    ("orphan-effect", "a step took effect for an order that does not exist"),
    ("phantom", "an item was seen before anyone added it"),
    ("phantom-order", "an order exists that was never placed"),
    ("poll-skip", "a consumer missed messages between two polls"),
    ("precommitted-read", "a transaction polled its own uncommitted messages"),
    ("progress-goes-back", "a watch announced an older revision than it had reached"),
    ("reordered", "items were removed in the wrong order"),
    ("repeated-change", "a watch reported a change twice"),
    ("repeated-revision", "two requests wrote the same revision"),
    ("split-revision", "a watch split changes that were written together"),
    ("stale-read", "a read returned a value that had been overwritten before the read began"),
    (
        "stale-revision",
        "a request ran on an older revision than one that was known before it began",
    ),
    ("stale-snapshot", "a transaction began after another had ended and did not see it"),
    ("stale-snapshot-read", "a read returned a value that is not in the transaction's snapshot"),
    ("stale-token", "a view was older than the position that its reader required"),
    ("stuck-saga", "an order never completes"),
    ("thin-air-read", "a read returned a value that had not been written"),
    ("time-goes-back", "a transaction's own timestamps contradict each other"),
    ("two-holders", "two clients had the same lock at once"),
    ("unavailable-after-heal", "some nodes did not respond in time after all faults were healed"),
    ("unexpected", "a message was delivered that had not been sent"),
    ("unexpected-effect", "a request took effect, although no attempt can have succeeded"),
    ("unexpected-key", "a read shows an account that does not exist"),
    ("unexplained-revision", "a revision exists that no request can have written"),
    ("unseen", "a consumer read the log to its end without getting an acknowledged message"),
    ("version-gap", "the versions of a stream are not 1, 2, 3, and so on"),
    ("version-twice", "two events of a stream have the same version"),
    ("went-back", "an order went back to an earlier stage"),
    ("write-conflict", "two concurrent transactions wrote the same key, and both committed"),
    ("wrong-compaction", "an answer contradicts the revisions that were compacted by then"),
    ("wrong-fold", "a view is not the sum of the events up to its position"),
    ("wrong-previous", "a watch was wrong about what a key held before a change"),
    ("wrong-result", "an answer differs from what the store held at its revision"),
    ("wrong-total", "the balances do not add up to the initial total"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_meaning_is_found() {
        for (name, meant) in MEANINGS {
            assert_eq!(meaning("linearizable", name), Some(*meant));
        }
        assert_eq!(meaning("linearizable", "no-such-anomaly"), None);
    }

    #[test]
    fn meanings_depend_on_the_checker() {
        let about = AnomalyKind::LostUpdate.about();
        assert_eq!(meaning(transactions::CHECKER, "lost-update"), Some(about));
        assert_ne!(meaning("linearizable", "lost-update"), Some(about));
        assert!(meaning("g2", "G2").is_some_and(|meant| meant.contains("anti-dependencies")));
    }
}
