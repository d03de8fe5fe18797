//! Reduces a violation to a small part of the history that still violates the model.
//!
//! If a history satisfies a model, it still does when operations are removed, as long as each
//! read keeps the write that it saw. So a part that violates the model proves that the whole
//! history does. The reduction starts with the operations that caused a violation. It removes
//! them one by one, each write together with its reads, as long as the rest still violates the
//! model.

use crate::transactions::Table;
use crate::transactions::registers::{INITIAL, Node, ReadsFrom};
use std::collections::BTreeSet;

/// Larger parts than this are not reduced.
const OPERATIONS_MAX: usize = 400;

/// The operations that are kept.
#[derive(Clone)]
struct Part {
    nodes: BTreeSet<Node>,
    /// Kept operations whose reads are ignored.
    write_only: BTreeSet<Node>,
}

/// Returns the smallest part found within `causes` that is still `broken`, or `None` if all of
/// `causes` together are not.
pub(super) fn smallest(
    registers: &ReadsFrom<'_>,
    causes: &BTreeSet<Node>,
    broken: impl Fn(&Table) -> bool,
) -> Option<Table> {
    let mut part = Part { nodes: causes.clone(), write_only: BTreeSet::new() };
    // Each read keeps its writer. If the writer is not among the grounds, its own reads do not
    // matter.
    for node in causes {
        let writers = registers.reads(*node).iter().filter_map(|read| read.writer());
        for writer in writers.filter(|writer| *writer != INITIAL) {
            if part.nodes.insert(writer) {
                part.write_only.insert(writer);
            }
        }
    }
    let mut smallest = part.table(registers);
    if !broken(&smallest) {
        return None;
    }
    if part.nodes.len() > OPERATIONS_MAX {
        return Some(smallest);
    }
    loop {
        let before = (part.nodes.len(), part.write_only.len());
        for node in part.nodes.clone() {
            for fewer in [part.without(registers, node), part.without_read(registers, node)] {
                let Some(fewer) = fewer else { continue };
                let table = fewer.table(registers);
                if broken(&table) {
                    (part, smallest) = (fewer, table);
                    break;
                }
            }
        }
        if (part.nodes.len(), part.write_only.len()) == before {
            return Some(smallest);
        }
    }
}

impl Part {
    /// Removes an operation, and all that read from a removed one.
    fn without(&self, registers: &ReadsFrom<'_>, node: Node) -> Option<Part> {
        let mut left = self.clone();
        let mut removed = vec![node];
        while let Some(node) = removed.pop() {
            if left.nodes.remove(&node) {
                left.write_only.remove(&node);
                let reads = |other: &&Node| {
                    !left.write_only.contains(*other)
                        && registers.reads(**other).iter().any(|read| read.writer() == Some(node))
                };
                removed.extend(left.nodes.iter().filter(reads).copied());
            }
        }
        (left.nodes.len() < self.nodes.len()).then_some(left)
    }

    /// Ignores the read of an operation that reads and writes.
    fn without_read(&self, registers: &ReadsFrom<'_>, node: Node) -> Option<Part> {
        let both = !registers.reads(node).is_empty() && !registers.writes(node).is_empty();
        let mut left = self.clone();
        (both && left.nodes.contains(&node) && left.write_only.insert(node)).then_some(left)
    }

    /// Returns a table of these operations. Reads that several writes can explain are omitted.
    fn table(&self, registers: &ReadsFrom<'_>) -> Table {
        registers.part(self.nodes.iter().copied(), |node, read| {
            read.writer().filter(|_| !self.write_only.contains(&node))
        })
    }
}
