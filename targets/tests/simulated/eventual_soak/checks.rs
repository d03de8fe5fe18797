//! Checks the responses and the final state.

use super::load::{Operation, OperationResult};
use quorate_targets::api::store::{Op, Response, SetKind};
use quorate_targets::eventual::Eventual;
use quorate_targets::sim::Nanos;
use serde_json::Value;
use std::collections::BTreeMap;

type CheckResult = Result<(), String>;

/// Checks that all home nodes of a key store the same data, and that no node keeps hints for
/// others.
pub(crate) fn converged(nodes: &[&Eventual]) -> CheckResult {
    for node in nodes {
        if node.hints() > 0 {
            return Err(format!("{} hints were never delivered", node.hints()));
        }
        for (key, cell) in node.cells() {
            for home in node.homes(key) {
                let other = nodes[usize::from(home.0) - 1];
                if other.cell(key).as_ref() != Some(cell) {
                    return Err(format!("diverged: {home} differs in {key:?}"));
                }
            }
        }
    }
    Ok(())
}

/// The final sets and counters, as read from the home nodes.
pub(crate) struct Finals {
    pub(crate) sets: BTreeMap<(SetKind, String), Vec<Value>>,
    pub(crate) counts: BTreeMap<String, i64>,
}

fn attempts<'a>(
    operations: &'a [Operation],
    of: impl Fn(&Op) -> bool + 'a,
) -> impl Iterator<Item = &'a Operation> {
    operations
        .iter()
        .filter(move |operation| of(&operation.op) && operation.end != OperationResult::Fail)
}

/// Checks that no acknowledged add is missing and, if quorums overlap, that no removed element
/// came back.
pub(crate) fn sets(operations: &[Operation], finals: &Finals, strict: bool) -> CheckResult {
    for operation in
        operations.iter().filter(|operation| matches!(operation.end, OperationResult::Ok(_)))
    {
        let Op::Add { key, set, element } = &operation.op else { continue };
        let is_present =
            finals.sets.get(&(*set, key.clone())).is_some_and(|all| all.contains(element));
        let mut removes = attempts(operations, |op| match op {
            Op::Remove { key: k, set: s, element: e } => (k, s, e) == (key, set, element),
            _ => false,
        });
        let removed_for_sure = |remove: &Operation| {
            strict && matches!(remove.end, OperationResult::Ok(_)) && operation.ended < remove.began
        };
        match removes.next() {
            None if !is_present => return Err(format!("lost: {operation:?}")),
            Some(remove) if is_present && removed_for_sure(remove) => {
                return Err(format!("resurrected: {operation:?}, {remove:?}"));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Checks that each counter is in the range that its increments allow.
pub(crate) fn counters(operations: &[Operation], finals: &Finals) -> CheckResult {
    for (name, count) in &finals.counts {
        let (mut low, mut high) = (0, 0);
        for operation in operations {
            let Op::Increment { key, by } = &operation.op else { continue };
            match &operation.end {
                _ if key != name => {}
                OperationResult::Ok(_) => (low, high) = (low + by, high + by),
                OperationResult::Fail => {}
                OperationResult::Unknown => (low, high) = (low + by.min(&0), high + by.max(&0)),
            }
        }
        if !(low..=high).contains(count) {
            return Err(format!("out of bounds: {name} is {count}, not in {low}..={high}"));
        }
    }
    Ok(())
}

/// Checks that a read of a g-set contains everything that was acknowledged before it began. This
/// requires overlapping quorums.
pub(crate) fn reads(operations: &[Operation]) -> CheckResult {
    for read in operations {
        let (
            Op::Elements { key, set: SetKind::GSet },
            OperationResult::Ok(Response::Elements { elements }),
        ) = (&read.op, &read.end)
        else {
            continue;
        };
        for add in operations.iter().take_while(|add| add.began < read.began) {
            let Op::Add { key: k, set: SetKind::GSet, element } = &add.op else { continue };
            let before = matches!(add.end, OperationResult::Ok(_)) && add.ended < read.began;
            if k == key && before && !elements.contains(element) {
                return Err(format!("stale: {read:?} lacks {element} of {add:?}"));
            }
        }
    }
    Ok(())
}

/// Returns the sets and counters that clients read after this time.
pub(crate) fn finals(operations: &[Operation], after: Nanos) -> Finals {
    let mut finals = Finals { sets: BTreeMap::new(), counts: BTreeMap::new() };
    for read in operations.iter().filter(|operation| operation.began >= after) {
        match (&read.op, &read.end) {
            (Op::Elements { key, set }, OperationResult::Ok(Response::Elements { elements })) => {
                finals.sets.insert((*set, key.clone()), elements.clone());
            }
            (Op::Count { key }, OperationResult::Ok(Response::Count { count })) => {
                finals.counts.insert(key.clone(), *count);
            }
            _ => {}
        }
    }
    finals
}
