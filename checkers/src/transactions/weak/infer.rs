//! Infers the edges that a level requires: t2 precedes t1, because t3 sees t2, which writes x,
//! but reads x from t1.

use super::{Edge, Level, causal};
use crate::transactions::registers::{INITIAL, Node, ReadsFrom};

/// The number of new edges after which duplicates are removed.
const BATCH: usize = 1 << 22;

/// Collects edges without their reasons.
#[derive(Default)]
pub(crate) struct EdgeSet {
    edges: Vec<u64>,
    clean: usize,
}

impl EdgeSet {
    pub(crate) fn add(&mut self, edge: Edge) {
        self.edges.push(u64::from(edge.to) << 32 | u64::from(edge.from));
        if self.edges.len() >= self.clean + BATCH {
            self.edges.sort_unstable();
            self.edges.dedup();
            self.clean = self.edges.len();
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        size_of_val(self.edges.as_slice())
    }

    pub(crate) fn edges(self) -> Vec<u64> {
        self.edges
    }
}

/// Passes edges to `add` that form a cycle with session order and reads-from if and only if the
/// history violates the level. `order` must be a topological order of all nodes by session order
/// and reads-from.
pub(crate) fn infer(
    registers: &ReadsFrom<'_>,
    level: Level,
    order: &[Node],
    add: &mut impl FnMut(Edge),
) {
    match level {
        Level::ReadCommitted => ReadCommitted::new(registers).infer(add),
        Level::ReadAtomic => read_atomic(registers, add),
        Level::Causal => causal::infer(registers, order, &|| false, add),
    }
}

/// For a key: the writer of the next read after the current one in a transaction, and the next
/// different writer after that.
#[derive(Clone, Copy)]
struct Next {
    reader: Node,
    first: Node,
    second: Node,
}

const NO_WRITER: Node = Node::MAX;

/// Infers the edges of read committed: if a transaction reads from t2, and later reads x from t1,
/// and t2 writes x as well, t2 precedes t1. For each key, only the first read from another writer
/// after that of t2 needs an edge, because the following reads are ordered after that writer in
/// turn.
struct ReadCommitted<'r, 't> {
    registers: &'r ReadsFrom<'t>,
    next: Vec<Next>,
    /// The keys for which `next` has an entry of the current transaction.
    keys: Vec<u32>,
    /// The last transaction that was found to read from each node.
    read_by: Vec<Node>,
    /// For each read of the current transaction whether it is the first from its writer.
    first: Vec<bool>,
}

impl<'r, 't> ReadCommitted<'r, 't> {
    fn new(registers: &'r ReadsFrom<'t>) -> Self {
        let none = Next { reader: NO_WRITER, first: NO_WRITER, second: NO_WRITER };
        ReadCommitted {
            registers,
            next: vec![none; registers.keys()],
            keys: Vec::new(),
            read_by: vec![NO_WRITER; registers.len()],
            first: Vec::new(),
        }
    }

    fn infer(&mut self, add: &mut impl FnMut(Edge)) {
        for reader in self.registers.by_row().iter().copied() {
            let reads = self.registers.reads(reader);
            if reads.len() < 2 {
                continue;
            }
            self.keys.clear();
            self.first.clear();
            for read in reads {
                let writer = read.writer();
                let new = writer.is_some_and(|w| self.read_by[w as usize] != reader);
                self.first.push(new);
                if let Some(writer) = writer {
                    self.read_by[writer as usize] = reader;
                }
            }
            // In reverse order, so that `next` describes the reads after the current one.
            for (position, read) in reads.iter().enumerate().rev() {
                let Some(writer) = read.writer() else { continue };
                if self.first[position] && writer != INITIAL {
                    self.later_reads(reader, writer, add);
                }
                self.note(reader, read.key, writer);
            }
        }
    }

    /// Adds edges from a writer that `reader` has seen to the writers of its later reads, for
    /// keys that both write.
    fn later_reads(&self, reader: Node, writer: Node, add: &mut impl FnMut(Edge)) {
        if self.keys.is_empty() {
            return;
        }
        let writes = self.registers.writes(writer);
        let mut add_edge = |key: u32| {
            let next = self.next[key as usize];
            if next.reader != reader {
                return;
            }
            let to = if next.first == writer { next.second } else { next.first };
            if to != NO_WRITER {
                add(Edge { from: writer, to, reader, key });
            }
        };
        if writes.len() <= self.keys.len() {
            for write in writes {
                add_edge(write.key);
            }
        } else {
            for key in &self.keys {
                if self.registers.writes_key(writer, *key) {
                    add_edge(*key);
                }
            }
        }
    }

    fn note(&mut self, reader: Node, key: u32, writer: Node) {
        let next = &mut self.next[key as usize];
        if next.reader != reader {
            *next = Next { reader, first: writer, second: NO_WRITER };
            self.keys.push(key);
        } else if next.first != writer {
            (next.first, next.second) = (writer, next.first);
        }
    }
}

/// Infers the edges of read atomic. `source` has the writer from which the current transaction
/// reads each key, and `last_write` the last writer of each key in the current session.
fn read_atomic(registers: &ReadsFrom<'_>, add: &mut impl FnMut(Edge)) {
    let mut source = vec![(NO_WRITER, NO_WRITER); registers.keys()];
    let mut last_write = vec![(u32::MAX, NO_WRITER); registers.keys()];
    let mut read_by = vec![NO_WRITER; registers.len()];
    for reader in 1..registers.len() as Node {
        let session = registers.session(reader);
        let reads = registers.reads(reader);
        for read in reads {
            let Some(writer) = read.writer() else { continue };
            source[read.key as usize] = (reader, writer);
            let (of, from) = last_write[read.key as usize];
            if of == session && from != writer {
                add(Edge { from, to: writer, reader, key: read.key });
            }
        }
        for seen in reads.iter().filter_map(|read| read.writer()) {
            if seen == INITIAL || std::mem::replace(&mut read_by[seen as usize], reader) == reader {
                continue;
            }
            let mut add_edge = |key: u32| {
                let (of, to) = source[key as usize];
                if of == reader && to != seen {
                    add(Edge { from: seen, to, reader, key });
                }
            };
            let writes = registers.writes(seen);
            if writes.len() <= reads.len() {
                for write in writes {
                    add_edge(write.key);
                }
            } else {
                let common = reads.iter().filter(|read| registers.writes_key(seen, read.key));
                common.for_each(|read| add_edge(read.key));
            }
        }
        for write in registers.writes(reader) {
            last_write[write.key as usize] = (session, reader);
        }
    }
}
