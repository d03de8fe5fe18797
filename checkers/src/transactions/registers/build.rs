//! Builds [`ReadsFrom`] from a table of transactions.
//!
//! There are four passes. The first numbers the nodes, session by session. The second goes
//! through each transaction, keeps its reads from others and the writes that others can see, and
//! records the writer of each value in an array. The third looks up each read in this array. The
//! second and third pass follow the order of the table: most reads see values that were written
//! shortly before, so the lookups hit the processor's cache. The fourth pass sorts everything by
//! node. If values repeat or a read is wrong, the third pass is repeated with all versions, key
//! by key.

use super::{AMBIGUOUS, INITIAL, Node, Read, ReadsFrom, Write};
use crate::grouped::Grouped;
use crate::transactions::access::Accesses;
use crate::transactions::{Action, KeyId, MicroOp, Outcome, Table, TxnId, ValueId};
use std::sync::OnceLock;

const NONE: u32 = u32::MAX;

/// The result of the pass over all transactions, besides their reads and writes.
struct WalkResult {
    /// The key and the writer of each value. The writer is [`NONE`] if no other transaction may
    /// read the value. `None` if any value was written more than once.
    writers: Option<Vec<(u32, Node)>>,
    /// Whether all transactions certainly committed.
    committed: bool,
}

impl<'t> ReadsFrom<'t> {
    /// Finds out which transactions of a table read from which. Reads of lists and appends are
    /// ignored, because they do not concern registers.
    pub fn new(table: &'t Table) -> ReadsFrom<'t> {
        let mut registers = ReadsFrom::numbered(table);
        let result = registers.walk();
        let sources = result.writers.and_then(|writers| registers.unique_sources(&writers));
        registers.sort_by_node(sources.as_deref());
        match sources {
            Some(_) if result.committed => {}
            Some(sources) => {
                let mut observed = vec![false; registers.len()];
                for source in sources {
                    observed[source as usize] = true;
                }
                registers.remove_unobserved(&[], &observed);
            }
            None => registers.resolve(),
        }
        registers
    }

    /// Numbers the nodes session by session; reads and writes are added later.
    fn numbered(table: &'t Table) -> ReadsFrom<'t> {
        let takes_part = |id: &TxnId| table.txn(*id).outcome != Outcome::Fail;
        let mut starts = vec![0_u32; table.sessions() + 2];
        for id in table.ids().filter(takes_part) {
            starts[table.txn(id).session.0 as usize + 2] += 1;
        }
        starts[1] = 1;
        for session in 2..starts.len() {
            starts[session] += starts[session - 1];
        }
        let count = starts.last().copied().unwrap_or(1);
        let mut next = starts.clone();
        let mut rows = vec![TxnId(0); count as usize];
        let mut sessions = vec![0; count as usize];
        let mut by_row = Vec::with_capacity(count as usize - 1);
        for id in table.ids().filter(takes_part) {
            let session = table.txn(id).session.0 + 1;
            let slot = &mut next[session as usize];
            rows[*slot as usize] = id;
            sessions[*slot as usize] = session;
            by_row.push(*slot);
            *slot += 1;
        }
        ReadsFrom {
            table,
            rows,
            by_row,
            session_starts: starts,
            sessions,
            reads: Vec::new(),
            read_starts: vec![0; count as usize + 1],
            writes: Vec::new(),
            write_starts: vec![0; count as usize + 1],
            writers: OnceLock::new(),
            candidates: Vec::new(),
            flaws: Vec::new(),
            flawed: 0,
        }
    }

    /// Collects each transaction's reads from others and the writes that others can see, in the
    /// order of the table, and counts them for each node.
    fn walk(&mut self) -> WalkResult {
        let mut writers = vec![(NONE, NONE); self.table.values()];
        let (mut unique, mut all_committed) = (true, true);
        let mut wrote = |key: u32, value: ValueId, node: Node| {
            let slot = &mut writers[value.0 as usize];
            unique &= slot.0 == NONE;
            *slot = (key, node);
        };
        for id in self.table.ids().filter(|id| self.table.txn(*id).outcome == Outcome::Fail) {
            each_write(self.table.ops(id), |key, value, _| wrote(key, value, NONE));
        }
        let mut last = vec![NONE; self.table.keys()];
        let mut seen = vec![(0, ValueId::NIL, false); self.table.keys()];
        for at in 0..self.by_row.len() {
            let node = self.by_row[at];
            let id = self.row(node);
            let committed = self.table.txn(id).outcome == Outcome::Ok;
            all_committed &= committed;
            let (reads, writes) = (self.reads.len(), self.writes.len());
            if committed {
                self.walk_reads(node, &mut seen);
            }
            let ops = self.table.ops(id);
            each_write(ops, |key, _, position| last[key as usize] = position);
            each_write(ops, |key, value, position| {
                let last = last[key as usize] == position;
                wrote(key, value, if last { node } else { NONE });
                if last {
                    self.writes.push(Write { key, value });
                }
            });
            self.writes[writes..].sort_unstable_by_key(|write| write.key);
            self.read_starts[node as usize + 1] = (self.reads.len() - reads) as u32;
            self.write_starts[node as usize + 1] = (self.writes.len() - writes) as u32;
        }
        WalkResult { writers: unique.then_some(writers), committed: all_committed }
    }

    /// Collects the reads of values that others wrote, and reports reads that contradict their
    /// own transaction. For each key, `seen` has the last node that accessed it, the value, and
    /// whether that node wrote it.
    fn walk_reads(&mut self, node: Node, seen: &mut [(Node, ValueId, bool)]) {
        let range = self.table.op_range(self.row(node));
        for op in range {
            let MicroOp { key, action } = self.table.all_ops()[op];
            let (accessor, known, written) = seen[key.0 as usize];
            match action {
                Action::Write(value) => seen[key.0 as usize] = (node, value, true),
                Action::Read(value) if accessor == node && written && value == known => {}
                Action::Read(_) if accessor == node && written => {
                    self.flaw_internal(node, op, known);
                }
                Action::Read(value) => {
                    if accessor == node && value != known {
                        self.flaw_not_repeatable(node, op, known);
                    }
                    seen[key.0 as usize] = (node, value, false);
                    // `source` holds the number of the value until the writer is known.
                    self.reads.push(Read { key: key.0, source: value.0, op: op as u32 });
                }
                _ => {}
            }
        }
    }

    /// Returns the writer of each read in the order of the table, or `None` if any read is wrong,
    /// which is rare. `writers` has the key and the writer of each value.
    fn unique_sources(&self, writers: &[(u32, Node)]) -> Option<Vec<Node>> {
        let mut sources = Vec::with_capacity(self.reads.len());
        let mut reads = self.reads.iter();
        for node in &self.by_row {
            for read in reads.by_ref().take(self.read_starts[*node as usize + 1] as usize) {
                let (key, writer) = writers[read.source as usize];
                match ValueId(read.source) {
                    ValueId::NIL => sources.push(INITIAL),
                    _ if key == read.key && writer != NONE && writer != *node => {
                        sources.push(writer);
                    }
                    _ => return None,
                }
            }
        }
        Some(sources)
    }

    /// Sorts reads and writes from the order of the table into that of nodes, and stores the
    /// `sources` of reads if they are known.
    fn sort_by_node(&mut self, sources: Option<&[Node]>) {
        if let Some(sources) = sources {
            for (read, source) in self.reads.iter_mut().zip(sources) {
                read.source = *source;
            }
        }
        sort_by_node(&self.by_row, &mut self.read_starts, &mut self.reads);
        sort_by_node(&self.by_row, &mut self.write_starts, &mut self.writes);
    }

    /// Finds the writer of each read, key by key.
    fn resolve(&mut self) {
        let positions = || self.reads.iter().zip(0_u32..).map(|(read, at)| (read.key, at));
        let reads = Grouped::new(self.keys(), positions);
        let of = |node| self.writes(node).iter().map(move |write| (write.key, (write.value, node)));
        let versions = Grouped::new(self.keys(), || (1..self.len() as Node).flat_map(of));
        let (reader, mut accesses) = (self.readers(), None);
        let mut observed = vec![false; self.rows.len()];
        // For each value the last key that it was recorded for, and a node that wrote it as its
        // final value.
        let mut first = vec![(NONE, NONE); self.table.values()];
        let mut dead: Vec<bool> = vec![false; self.reads.len()];
        for key in 0..self.table.keys() as u32 {
            let mut several = false;
            for (value, node) in versions.of(key) {
                several |= std::mem::replace(&mut first[value.0 as usize], (key, *node)).0 == key;
            }
            let mut finals = if several { versions.of(key).to_vec() } else { Vec::new() };
            finals.sort_unstable();
            for at in reads.of(key) {
                let read = self.reads[*at as usize];
                let (value, node) = (ValueId(read.source), reader[*at as usize]);
                let (known, writer) = first[value.0 as usize];
                let source = match value {
                    ValueId::NIL => Some(INITIAL),
                    _ if several => self.search(node, value, &finals),
                    _ => Some(writer).filter(|writer| known == key && *writer != node),
                };
                if let Some(source) = source {
                    self.reads[*at as usize].source = source;
                    for writer in self.sources(&Read { source, ..read }) {
                        observed[*writer as usize] = true;
                    }
                } else {
                    dead[*at as usize] = true;
                    let accesses = accesses.get_or_insert_with(|| Accesses::of(self.table));
                    let of_key = accesses.of_key(KeyId(key)).iter();
                    let writes = of_key.filter(|access| access.action == Action::Write(value));
                    self.flaw_source(node, read.op as usize, writes.map(|write| TxnId(write.txn)));
                }
            }
        }
        self.remove_unobserved(&dead, &observed);
    }

    /// Returns the reader of each read.
    fn readers(&self) -> Vec<Node> {
        let mut readers = Vec::with_capacity(self.reads.len());
        for node in 0..self.len() as Node {
            readers.resize(self.read_starts[node as usize + 1] as usize, node);
        }
        readers
    }

    /// Finds the source of a read in the final writes of its key, which are sorted by value.
    fn search(&mut self, reader: Node, value: ValueId, finals: &[(ValueId, Node)]) -> Option<u32> {
        let begin = finals.partition_point(|(other, _)| *other < value);
        let same = finals[begin..].iter().take_while(|(other, _)| *other == value);
        let found = same.map(|(_, node)| *node).filter(|node| *node != reader);
        let found: Vec<Node> = found.collect();
        match found[..] {
            [] => None,
            [only] => Some(only),
            _ => {
                self.candidates.push(found);
                Some(AMBIGUOUS | (self.candidates.len() - 1) as u32)
            }
        }
    }

    /// Removes reads without a writer (marked in `dead`, which may be empty), and writes of
    /// transactions of unknown outcome that nobody read from.
    fn remove_unobserved(&mut self, dead: &[bool], observed: &[bool]) {
        let (mut reads, mut writes) = (0, 0);
        let (mut read, mut write) = (0, 0);
        for (node, seen) in observed.iter().enumerate().take(self.len()).skip(1) {
            let committed = self.table.txn(self.rows[node]).outcome == Outcome::Ok;
            let read_end = self.read_starts[node + 1] as usize;
            for at in read..read_end {
                if !dead.get(at).copied().unwrap_or(false) {
                    self.reads[reads] = self.reads[at];
                    reads += 1;
                }
            }
            let write_end = self.write_starts[node + 1] as usize;
            if committed || *seen {
                self.writes.copy_within(write..write_end, writes);
                writes += write_end - write;
            }
            (read, write) = (read_end, write_end);
            self.read_starts[node + 1] = reads as u32;
            self.write_starts[node + 1] = writes as u32;
        }
        self.reads.truncate(reads);
        self.writes.truncate(writes);
    }

    /// Returns the nodes that write each key.
    pub(super) fn writer_index(&self) -> Grouped<Node> {
        let of = |node| self.writes(node).iter().map(move |write| (write.key, node));
        Grouped::new(self.table.keys(), || (1..self.len() as Node).flat_map(of))
    }
}

/// Sorts items from the order of the table into that of nodes. On entry `starts[node + 1]` is the
/// number of the node's items; on return it is the end of its range.
fn sort_by_node<T: Copy>(by_row: &[Node], starts: &mut [u32], items: &mut Vec<T>) {
    let counts = starts.to_vec();
    for node in 1..starts.len() {
        starts[node] += starts[node - 1];
    }
    let Some(first) = items.first() else { return };
    let mut sorted = vec![*first; items.len()];
    let mut rest = items.as_slice();
    for node in by_row {
        let (own, others) = rest.split_at(counts[*node as usize + 1] as usize);
        let begin = starts[*node as usize] as usize;
        sorted[begin..begin + own.len()].copy_from_slice(own);
        rest = others;
    }
    *items = sorted;
}

/// Calls `take` with the key, the value and the position of each write.
fn each_write(ops: &[MicroOp], mut take: impl FnMut(u32, ValueId, u32)) {
    for (position, op) in ops.iter().enumerate() {
        if let Action::Write(value) = op.action {
            take(op.key.0, value, position as u32);
        }
    }
}
