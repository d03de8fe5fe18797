//! Finds cycles of transactions that polled each other's messages, directly or through the order of
//! real time.

use super::super::Findings;
use super::describe;
use super::steps::Steps;
use crate::history::EventType;
use crate::transactions::{DependencyKind, cycles_of_reads};

/// Searches for cycles, and reports a short one of each kind for each strongly connected component.
pub(super) fn check(steps: &Steps<'_>, findings: &mut Findings) {
    let count = steps.txns.len() as u32;
    let does_both = |txn| !steps.sent_by(txn).is_empty() && !steps.polled_by(txn).is_empty();
    if !(0..count).any(does_both) {
        return;
    }
    let span = |txn| {
        let op = steps.op(txn);
        (op.invoke.index, op.end().filter(|_| op.outcome == EventType::Ok))
    };
    // A message that was polled before it was sent is reported as such.
    let reads = steps.polled.iter().filter_map(|step| {
        let sender = steps.messages[step.message as usize].only_sender()?;
        let (begin, end) = (span(sender).0, span(step.txn).1);
        let is_possible = sender != step.txn && end.is_none_or(|end| begin < end);
        is_possible.then_some((sender, step.txn))
    });
    for (kind, txns, dependencies) in cycles_of_reads((0..count).map(span), reads) {
        let ops = txns.iter().map(|txn| steps.op(*txn));
        findings.add(kind.name(), ops, || explain(steps, &txns, &dependencies));
    }
}

/// Explains a cycle: each transaction precedes the next one, and the last one the first.
fn explain(steps: &Steps<'_>, cycle: &[u32], dependencies: &[DependencyKind]) -> String {
    let step = |(at, why): (usize, &DependencyKind)| {
        let next = (at + 1) % cycle.len();
        let (from, to) = (at + 1, next + 1);
        if *why != DependencyKind::Wr {
            return format!("T{to} began after T{from} had ended");
        }
        let mut polled = steps.polled_by(cycle[next]).iter().map(|step| step.message);
        let is_sent =
            |message: &u32| steps.messages[*message as usize].only_sender() == Some(cycle[at]);
        let message = polled.find(is_sent);
        let message = message.map_or_default(|message| describe(steps, message));
        format!("T{to} polled {message}, which T{from} sent")
    };
    let steps: Vec<String> = dependencies.iter().enumerate().map(step).collect();
    format!("{}.", steps.join("; "))
}
