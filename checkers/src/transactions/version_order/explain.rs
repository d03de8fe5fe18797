//! Explains in words why no order of versions satisfies a model.

use super::facts::Arc;
use crate::evidence::Evidence;
use crate::grouped::distinct;
use crate::models::Model;
use crate::transactions::cycles::classify;
use crate::transactions::graph::DependencyKind;
use crate::transactions::options::CHECKER;
use crate::transactions::table::{KeyId, Table};
use crate::verdict::Anomaly;
use serde_json::{Map, json};

/// The number of cycles that are described.
const REPORTED_MAX: usize = 4;

/// Reports that every order has one of these cycles.
pub(super) fn impossible(table: &Table, model: Model, proof: &[Vec<Arc>]) -> Anomaly {
    let txns = distinct(proof.iter().flatten().flat_map(|arc| [arc.from, arc.to]).collect());
    let name = |txn: u32| format!("T{}", txns.partition_point(|other| *other <= txn));
    let transactions: Vec<String> =
        txns.iter().map(|txn| format!("{} = {}", name(*txn), table.describe(*txn))).collect();
    let cycle = |cycle: &Vec<Arc>| -> String {
        let steps: Vec<String> = cycle.iter().map(|arc| step(table, arc, &name)).collect();
        match &steps[..] {
            [only] => format!("{only}, against the assumed order of versions"),
            _ => steps.join(", and "),
        }
    };
    let cycles: Vec<String> = proof.iter().take(REPORTED_MAX).map(cycle).collect();
    let text = if let [only] = &cycles[..] {
        format!("{only}: a cycle that {model} forbids.")
    } else {
        let more = match proof.len() - cycles.len() {
            0 => String::new(),
            more => format!("; and {more} more"),
        };
        format!(
            "The reads leave the order of some writes open, but every possible order has a cycle \
             that {model} forbids: either {}{more}.",
            cycles.join("; or ")
        )
    };
    let kinds: Vec<_> = proof.iter().map(|of| of.iter().map(|arc| arc.kind).collect()).collect();
    let (kind, ops) = (classify(&kinds).name(), table.events(txns.iter().copied()));
    let explanation = format!("Let {}. {text}", transactions.join("; "));
    let cases = Map::from_iter([("cases".into(), json!(cycles))]);
    let evidence = Evidence { proof: Some(text), more: cases, ..Evidence::default() };
    Anomaly { evidence, ..Anomaly::of(CHECKER, kind, explanation, ops) }
}

/// Describes one dependency.
fn step(table: &Table, arc: &Arc, name: &impl Fn(u32) -> String) -> String {
    let (a, b) = (name(arc.from), name(arc.to));
    let key = table.key_text(KeyId(arc.key));
    match arc.kind {
        DependencyKind::Ww => format!("{a} wrote {key} before {b}"),
        DependencyKind::Wr => format!("{b} saw {a}'s write of {key}"),
        DependencyKind::Wrp => {
            format!("{b} read by predicate and missed {key} because of {a}'s write")
        }
        DependencyKind::Rw => format!("{a} read {key} before {b} wrote it"),
        DependencyKind::Rwp => format!("{a} read by predicate before {b} wrote {key}"),
        DependencyKind::Process => format!("one client ran {a} before {b}"),
        DependencyKind::Realtime => format!("{a} ended before {b} began"),
        DependencyKind::Link => String::new(),
    }
}
