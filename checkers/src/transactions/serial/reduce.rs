//! Reduces an invalid history to a few reads and writes that are impossible by themselves.
//!
//! The refutation of a history depends on some of its transactions: those on the cycle, and those
//! from which the links of the cycle were derived. These are reduced step by step as in delta
//! debugging (Zeller and Hildebrandt, TSE 2002): first by whole transactions, then by single
//! reads and writes. If a part has no valid order, the whole history has none, provided that for
//! each read in the part, all transactions that can have written its value are in the part as
//! well. Other reads, and writes that nobody reads any more, can be removed, because that only
//! makes more orders possible.

use super::premises::with_premises;
use super::problem::Problem;
use super::search::Search;
use super::{Decision, Goal, Options, decide, explain};
use crate::ddmin::ddmin;
use crate::grouped::distinct;
use crate::transactions::registers::{INITIAL, Node, Read, ReadsFrom, Write};
use crate::transactions::{Action, KeyId, Table, ValueId};
use crate::verdict::Anomaly;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of search steps for one part.
const STEPS_PER_PART: u64 = 20_000;
/// The total number of reads and writes in all parts that are checked. After that, the smallest
/// part found so far is used.
const WORK_MAX: usize = 4_000_000;

/// A read or write that is kept.
#[derive(Clone, Copy, Debug)]
pub(super) struct Item {
    node: Node,
    key: u32,
    value: ValueId,
    /// `None` for a write.
    read: Option<Read>,
}

/// Returns the transactions that these links depend on.
pub(super) fn transactions_behind(problem: &Problem<'_, '_>, links: &[u32]) -> Vec<Node> {
    let behind = with_premises(problem, links).into_keys();
    let nodes = behind.flat_map(|at| problem.mentioned(problem.links[at as usize]));
    distinct(nodes.filter(|node| *node != INITIAL).collect())
}

/// Returns the transactions that may explain why a read has no possible writer: all of them if
/// there are few, otherwise the reader and all writers of the key.
pub(super) fn transactions_behind_read(problem: &Problem<'_, '_>, read: usize) -> Vec<Node> {
    let read = &problem.pending_reads[read];
    if problem.registers.len() <= 400 {
        return (1..problem.registers.len() as Node).collect();
    }
    // The reader may be one of the writers, and a part takes the order of sessions from this list.
    distinct(problem.registers.writers(read.key).iter().copied().chain([read.reader]).collect())
}

/// Returns the transactions that the conflicts of a search depend on.
pub(super) fn transactions_behind_search(search: &Search<'_, '_, '_>) -> Vec<Node> {
    let links = search.blamed_links.iter().enumerate().filter(|(_, blamed)| **blamed);
    let links: Vec<u32> = links.map(|(at, _)| at as u32).collect();
    let blamed = (0..).zip(&search.blamed).filter(|(node, blamed)| **blamed && *node != INITIAL);
    let behind = transactions_behind(search.problem, &links);
    distinct(blamed.map(|(node, _)| node).chain(behind).collect())
}

/// Checks whether parts of a history are impossible by themselves.
pub(super) struct Parts<'a, 'r, 't> {
    pub(super) registers: &'r ReadsFrom<'t>,
    pub(super) model: Goal,
    pub(super) options: &'a Options<'a>,
    /// The total number of reads and writes in all parts checked so far.
    pub(super) checked: usize,
}

impl Parts<'_, '_, '_> {
    /// Returns a part without a valid order from which nothing more can be removed, if the budget
    /// allows. Starts with the transactions in conflict, which must be in ascending order.
    pub(super) fn smallest(&mut self, blamed: &[Node]) -> Vec<Item> {
        let mut found = self.closed(&self.items(blamed));
        if !self.impossible(&found) {
            // The blamed transactions alone have a valid order, so start with the whole history.
            let whole: Vec<Node> = (1..self.registers.len() as Node).collect();
            found = self.items(&whole);
        }
        let fewer = self.fewer_transactions(&found);
        self.fewer_items(fewer)
    }

    /// Explains in words why a part has no valid order.
    pub(super) fn report(&self, part: &[Item]) -> Anomaly {
        let table = self.table(part);
        let small = ReadsFrom::new(&table);
        let model = self.model.weaker().find(|model| self.has_no_order(&small, *model));
        explain::impossible(&small, model.unwrap_or(self.model), self.options)
    }

    fn items(&self, nodes: &[Node]) -> Vec<Item> {
        let (table, mut items) = (self.registers.table(), Vec::new());
        for &node in nodes {
            for &read in self.registers.reads(node) {
                let Action::Read(value) = table.all_ops()[read.op as usize].action else {
                    continue;
                };
                items.push(Item { node, key: read.key, value, read: Some(read) });
            }
            let kept = |&Write { key, value }: &Write| Item { node, key, value, read: None };
            items.extend(self.registers.writes(node).iter().map(kept));
        }
        items
    }

    /// Removes reads of which some possible writer is missing.
    fn closed(&self, items: &[Item]) -> Vec<Item> {
        let writes = items.iter().filter(|kept| kept.read.is_none());
        let written: BTreeSet<(Node, u32)> = writes.map(|kept| (kept.node, kept.key)).collect();
        let there = |node: Node, key: u32| node == INITIAL || written.contains(&(node, key));
        let has_writers =
            |read: Read| self.registers.sources(&read).iter().all(|node| there(*node, read.key));
        items.iter().filter(|kept| kept.read.is_none_or(has_writers)).copied().collect()
    }

    /// Converts a part into its own table.
    fn table(&self, items: &[Item]) -> Table {
        let source = self.registers.table();
        let mut table = Table::with_initial(source.value(ValueId::NIL));
        // Not by process, because a transaction may have left the session of its process.
        let mut sessions = BTreeMap::new();
        for of_node in items.chunk_by(|a, b| a.node == b.node) {
            let txn = source.txn(self.registers.row(of_node[0].node));
            let add = || table.add_session(source.process(txn.session));
            let session = *sessions.entry(txn.session.0).or_insert_with(add);
            table.begin(session, txn.outcome, txn.invoke, txn.complete);
            for kept in of_node {
                let key = table.key_id(source.key(KeyId(kept.key)));
                let value = table.value_id(source.value(kept.value));
                let action = if kept.read.is_some() { Action::Read } else { Action::Write };
                table.push(key, action(value));
            }
        }
        table
    }

    /// Returns whether a part has no valid order. Returns false if the budget runs out.
    pub(super) fn impossible(&mut self, items: &[Item]) -> bool {
        self.checked += items.len();
        !self.is_exhausted() && self.has_no_order(&ReadsFrom::new(&self.table(items)), self.model)
    }

    fn is_exhausted(&self) -> bool {
        self.checked > WORK_MAX || self.options.must_stop()
    }

    fn has_no_order(&self, part: &ReadsFrom<'_>, model: Goal) -> bool {
        let options = Options { steps: STEPS_PER_PART, stop: self.options.stop };
        matches!(decide(part, model, &options).0, Decision::Impossible(_))
    }

    /// Removes whole transactions by delta debugging.
    fn fewer_transactions(&mut self, whole: &[Item]) -> Vec<Item> {
        let mut nodes: Vec<Node> = whole.iter().map(|kept| kept.node).collect();
        nodes.dedup();
        let mut best = whole.to_vec();
        let mut attempt = |best: &mut Vec<Item>, kept: &[Node]| {
            let is_kept = |item: &&Item| kept.binary_search(&item.node).is_ok();
            let rest: Vec<Item> = whole.iter().filter(is_kept).copied().collect();
            let rest = self.closed(&rest);
            let fails = rest.len() < best.len() && self.impossible(&rest);
            if fails {
                *best = rest;
            }
            if self.is_exhausted() { Err(()) } else { Ok(fails) }
        };
        let (Ok(()) | Err(())) = ddmin(&mut best, nodes, &mut attempt);
        best
    }

    /// Removes single reads and writes. Removing a write also removes the reads that saw it.
    fn fewer_items(&mut self, mut items: Vec<Item>) -> Vec<Item> {
        let mut at = items.len();
        while at > 0 && !self.is_exhausted() {
            at -= 1;
            let mut rest = items.clone();
            rest.remove(at);
            let rest = self.closed(&rest);
            if self.impossible(&rest) {
                items = rest;
                at = at.min(items.len());
            }
        }
        items
    }
}
