//! Long fork: all readers must see writes in one order (Jepsen's `long_fork`; Sovran et al.,
//! *Transactional storage for geo-replicated systems*, SOSP 2011).
//!
//! Each key is written once. If a read of several keys sees the write of one but not that of
//! another, the first write comes before the second. The check builds a graph in which an edge
//! leads from each write that a read saw to the read, and from the read to each write that it did
//! not see. There is an order of all writes unless this graph has a cycle, and each strongly
//! connected component with a cycle is one long fork. O(n) for reads that return n values in
//! total.

use super::{EventType, Findings};
use crate::graph::{Graph, components};
use crate::history::{History, OpView};
use crate::linearizable::describe::describe;
use crate::value::Value;
use crate::verdict::CheckerReport;
use petgraph::algo::astar;
use std::collections::BTreeMap;

/// A micro-operation: its type, its key and its value.
type MicroOp<'a> = (&'a str, &'a Value, &'a Value);

/// Checks whether readers of the same keys see their writes in the same order.
pub fn check(history: &History) -> CheckerReport {
    let mut findings = Findings::new("long-fork").only(history, &["read", "write", "txn"]);
    // The number of each key, and the value that was written to it.
    let mut keys: BTreeMap<&Value, (u32, Option<&Value>)> = BTreeMap::new();
    let mut reads: Vec<(OpView<'_>, Vec<MicroOp<'_>>)> = Vec::new();
    for op in history.ops() {
        let result = op.output().filter(|output| !output.is_null());
        let Some(done) = micro_ops(result.unwrap_or(op.input())) else {
            let index = op.invoke.index;
            findings.undecided(|| format!("event {index} has no list of reads and writes"));
            continue;
        };
        for (kind, key, value) in &done {
            let next = keys.len() as u32;
            let (_, written) = keys.entry(key).or_insert((next, None));
            if *kind == "w" && op.outcome != EventType::Fail && written.replace(value).is_some() {
                let why = format!("key {key} is written twice, so its reads are ambiguous");
                return CheckerReport::unknown(why);
            }
        }
        if result.is_some() && done.len() > 1 && done.iter().all(|(kind, ..)| *kind == "r") {
            reads.push((op, done));
        }
    }
    let mut edges: Vec<(u32, u32)> = Vec::new();
    for (number, (op, done)) in reads.iter().enumerate() {
        let read = (keys.len() + number) as u32;
        for (_, key, value) in done {
            let (key_number, written) = keys[key];
            if *value == history.initial() {
                edges.push((read, key_number));
            } else if written == Some(value) {
                edges.push((key_number, read));
            } else {
                let index = op.invoke.index;
                findings.undecided(|| {
                    format!(
                        "the read at event {index} returned {key} = {value}, which nobody wrote"
                    )
                });
            }
        }
    }
    let graph = Graph::new(keys.len() + reads.len(), &edges);
    let split = components(&graph);
    let mut shown = vec![false; split.count];
    for (from, to) in &edges {
        let is_new = split.same(*from, *to)
            && !std::mem::replace(&mut shown[split.of[*from as usize] as usize], true);
        if is_new && let Some((_, cycle)) = astar(&graph, *to, |node| node == *from, |_| 1, |_| 0) {
            add(&keys, &reads, &cycle, &mut findings);
        }
    }
    findings.report(reads.len(), "no read of a group succeeded")
}

/// Adds a cycle of writes and reads, which alternate.
fn add(
    keys: &BTreeMap<&Value, (u32, Option<&Value>)>,
    reads: &[(OpView<'_>, Vec<MicroOp<'_>>)],
    cycle: &[u32],
    findings: &mut Findings,
) {
    let read = |node: u32| reads.get((node as usize).checked_sub(keys.len())?).map(|(op, _)| *op);
    findings.add("long-fork", cycle.iter().filter_map(|node| read(*node)), || {
        let name = |node: u32| Some(*keys.iter().find(|(_, (number, _))| *number == node)?.0);
        let steps = cycle.iter().enumerate().filter_map(|(at, node)| {
            let reader = describe(&read(*node)?);
            let seen = name(cycle[(at + cycle.len() - 1) % cycle.len()])?;
            let unseen = name(cycle[(at + 1) % cycle.len()])?;
            Some(format!("{reader} saw the write of {seen} but not that of {unseen}"))
        });
        let steps: Vec<String> = steps.collect();
        format!("{}. No order of these writes allows this.", steps.join("; "))
    });
}

/// Returns the micro-operations of a transaction; `None` if there are others than reads and
/// writes.
fn micro_ops(value: &Value) -> Option<Vec<MicroOp<'_>>> {
    let micro_op = |op| match Value::as_list(op)? {
        [kind, key, value] => Some((kind.as_str().filter(|k| ["r", "w"].contains(k))?, key, value)),
        _ => None,
    };
    value.as_list()?.iter().map(micro_op).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::{history, history_of, kinds};
    use crate::verdict::Valid;

    fn read(process: u8, values: [&str; 3]) -> [String; 2] {
        let reads = |[a, b, c]: [&str; 3]| format!(r#"[["r",0,{a}],["r",1,{b}],["r",2,{c}]]"#);
        [
            format!("{process} invoke read - {}", reads(["null"; 3])),
            format!("{process} ok read - {}", reads(values)),
        ]
    }

    fn checked(reads: &[[&str; 3]]) -> CheckerReport {
        after_writes(reads.iter().flat_map(|values| read(1, *values)))
    }

    fn after_writes(reads: impl Iterator<Item = String>) -> CheckerReport {
        let put = |key: u8| ["invoke", "ok"].map(|it| format!(r#"9 {it} write - [["w",{key},1]]"#));
        check(&history_of((0..3).flat_map(put).chain(reads)))
    }

    #[test]
    fn nested_sets_of_writes_are_not_a_fork() {
        let n = "null";
        assert_eq!(
            checked(&[[n, n, n], ["1", n, n], ["1", n, "1"], ["1", "1", "1"]]).valid,
            Valid::True
        );
        assert_eq!(kinds(&checked(&[["1", n, n], [n, "1", n]])), ["long-fork"]);
        assert_eq!(kinds(&checked(&[["1", n, n], ["1", "1", "1"], [n, "1", "1"]])), ["long-fork"]);
        assert_eq!(checked(&[]).valid, Valid::Unknown);
    }

    #[test]
    fn groups_may_overlap() {
        let read = |[seen, unseen]: [u8; 2]| {
            let value = format!(r#"[["r",{seen},1],["r",{unseen},null]]"#);
            [format!("1 invoke read - {value}"), format!("1 ok read - {value}")]
        };
        let report = |reads: &[[u8; 2]]| after_writes(reads.iter().flat_map(|keys| read(*keys)));
        assert_eq!(report(&[[0, 1], [1, 2], [0, 2]]).valid, Valid::True);
        let fork = report(&[[0, 1], [1, 2], [2, 0]]);
        assert_eq!(kinds(&fork), ["long-fork"]);
        assert_eq!(fork.anomalies[0].ops.len(), 6);
    }

    #[test]
    fn key_written_twice_makes_the_verdict_unknown() {
        let write = [r#"0 invoke write - [["w",7,1]]"#, r#"0 info write - [["w",7,1]]"#];
        let again = [r#"1 invoke write - [["w",7,1]]"#, r#"1 ok write - [["w",7,1]]"#];
        assert_eq!(check(&history(&[write, again].concat())).valid, Valid::Unknown);
    }
}
