//! Infers the edges that a level requires: t2 precedes t1, because t3 sees t2, which writes x,
//! but reads x from t1.

use super::{Edge, Level, causal};
use crate::transactions::registers::{INITIAL, Node, ReadsFrom};
use crate::transactions::stop::Stop;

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
/// and reads-from. After `stop`, edges are missing.
pub(super) fn infer(
    registers: &ReadsFrom<'_>,
    level: Level,
    order: &[Node],
    stop: &Stop<'_>,
    add: &mut impl FnMut(Edge),
) {
    // A reader compares each of its writers with at most all of its reads.
    let in_time = |reader: &Node| !stop.after(registers.reads(*reader).len().pow(2));
    match level {
        Level::ReadCommitted => {
            read_committed(registers, registers.by_row().iter().copied().take_while(in_time), add);
        }
        Level::ReadAtomic => {
            read_atomic(registers, (1..registers.len() as Node).take_while(in_time), add);
        }
        Level::Causal => {
            let is_long = registers.sessions() > causal::BLOCK;
            causal::infer(registers, order, &|| is_long && stop.now(), add);
        }
    }
}

const NO_WRITER: Node = Node::MAX;

/// Calls `take` with each of `keys` that `writer` writes, and maybe with its other keys. Goes
/// through the shorter of the two lists, which is the reason for the bound of O(n^1.5).
fn common_keys(
    registers: &ReadsFrom<'_>,
    writer: Node,
    keys: impl ExactSizeIterator<Item = u32>,
    take: impl FnMut(u32),
) {
    let writes = registers.writes(writer);
    if writes.len() <= keys.len() {
        writes.iter().map(|write| write.key).for_each(take);
    } else {
        keys.filter(|key| registers.writes_key(writer, *key)).for_each(take);
    }
}

/// Infers the edges of read committed: if a transaction reads from t2, and later reads x from t1,
/// and t2 writes x as well, t2 precedes t1. For each key, only the first read from another writer
/// after that of t2 needs an edge, because the following reads are ordered after that writer in
/// turn.
fn read_committed(
    registers: &ReadsFrom<'_>,
    readers: impl Iterator<Item = Node>,
    add: &mut impl FnMut(Edge),
) {
    // For each key a reader, the writer of its next read of the key, and the next different writer
    // after that. `keys` lists the entries of the current reader.
    let mut next = vec![(NO_WRITER, NO_WRITER, NO_WRITER); registers.keys()];
    let mut keys = Vec::new();
    // For each writer its latest reader's first read from it, as a micro-operation.
    let mut first_read = vec![0; registers.len()];
    for reader in readers.filter(|reader| registers.reads(*reader).len() > 1) {
        // In reverse order, so that `next` describes the reads after the current one.
        let reads = registers.reads(reader).iter().rev();
        let reads = reads.filter_map(|read| Some((read, read.writer()?)));
        reads.clone().for_each(|(read, writer)| first_read[writer as usize] = read.op);
        keys.clear();
        for (read, writer) in reads {
            if first_read[writer as usize] == read.op && writer != INITIAL {
                common_keys(registers, writer, keys.iter().copied(), |key| {
                    let (of, first, second) = next[key as usize];
                    let to = if first == writer { second } else { first };
                    if of == reader && to != NO_WRITER {
                        add(Edge { from: writer, to, reader, key });
                    }
                });
            }
            let (of, first, _) = next[read.key as usize];
            if of != reader {
                next[read.key as usize] = (reader, writer, NO_WRITER);
                keys.push(read.key);
            } else if first != writer {
                next[read.key as usize] = (reader, writer, first);
            }
        }
    }
}

/// Infers the edges of read atomic. `source` has the writer from which the current transaction
/// reads each key, and `last_write` the last writer of each key in the current session.
fn read_atomic(
    registers: &ReadsFrom<'_>,
    readers: impl Iterator<Item = Node>,
    add: &mut impl FnMut(Edge),
) {
    let mut source = vec![(NO_WRITER, NO_WRITER); registers.keys()];
    let mut last_write = vec![(u32::MAX, NO_WRITER); registers.keys()];
    let mut read_by = vec![NO_WRITER; registers.len()];
    for reader in readers {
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
            common_keys(registers, seen, reads.iter().map(|read| read.key), |key| {
                let (of, to) = source[key as usize];
                if of == reader && to != seen {
                    add(Edge { from: seen, to, reader, key });
                }
            });
        }
        for write in registers.writes(reader) {
            last_write[write.key as usize] = (session, reader);
        }
    }
}
