//! Infers the edges of causal consistency.
//!
//! The transactions of a session that are visible to another one form a prefix of it, so a vector
//! clock describes them: for each session the number of its transactions in the past. If t3 reads
//! x from t1, an edge to t1 is needed from the last writer of x in each of these prefixes;
//! earlier writers precede that one.
//!
//! Clocks are computed for one block of sessions at a time, so that memory does not grow with the
//! number of sessions. Within a block, the keys are processed one by one. Later readers in a
//! session see longer prefixes, so one pointer for each writing session advances through its
//! writers, and memory accesses are local. Edges that session order and reads-from imply are
//! omitted; in most histories, few others remain.

use super::Edge;
use crate::graph::join_clocks;
use crate::transactions::registers::{INITIAL, Node, ReadsFrom};

/// The number of sessions whose clocks are computed at once.
pub(crate) const BLOCK: usize = 64;

/// For each node the number of transactions of each session of a block that are in its past.
pub(crate) struct Clocks {
    first: usize,
    width: usize,
    counts: Vec<u32>,
}

impl Clocks {
    /// Computes the clocks for `width` sessions from `first` on. In `order`, each node must come
    /// after the nodes that it read from and after its predecessors in its session.
    pub(crate) fn new(
        registers: &ReadsFrom<'_>,
        order: &[Node],
        first: usize,
        width: usize,
    ) -> Clocks {
        let mut clocks = Clocks { first, width, counts: vec![0; registers.len() * width] };
        for node in order.iter().copied().filter(|node| *node != INITIAL) {
            if let Some(before) = registers.before(node) {
                clocks.join(registers, node, before);
            }
            let mut last = INITIAL;
            for read in registers.reads(node) {
                let Some(writer) = read.writer().filter(|writer| *writer != last) else { continue };
                clocks.join(registers, node, writer);
                last = writer;
            }
        }
        clocks
    }

    /// Returns for each session of the block how many of its transactions are in the past of a
    /// node.
    pub(crate) fn of(&self, node: Node) -> &[u32] {
        &self.counts[node as usize * self.width..(node as usize + 1) * self.width]
    }

    /// Adds `past` and everything in its past to the past of `node`.
    fn join(&mut self, registers: &ReadsFrom<'_>, node: Node, past: Node) {
        if past == INITIAL {
            return;
        }
        let target = join_clocks(&mut self.counts, self.width, node, past);
        let session = registers.session(past) as usize;
        if let Some(slot) = session.checked_sub(self.first).and_then(|slot| target.get_mut(slot)) {
            *slot = (*slot).max(registers.position(past) + 1);
        }
    }
}

/// The writers of a key in one session, with the position after the last visible one.
struct WriterRange {
    /// The index of the session in the block.
    slot: usize,
    first_node: Node,
    begin: usize,
    end: usize,
    next: usize,
}

/// Infers the edges, block by block, until `stop` returns true.
pub(crate) fn infer(
    registers: &ReadsFrom<'_>,
    order: &[Node],
    stop: &dyn Fn() -> bool,
    add: &mut impl FnMut(Edge),
) {
    let reads = registers.reads_by_key();
    let mut ranges = Vec::new();
    for first in (1..registers.sessions()).step_by(BLOCK).take_while(|_| !stop()) {
        let width = BLOCK.min(registers.sessions() - first);
        let clocks = Clocks::new(registers, order, first, width);
        for key in 0..registers.keys() as u32 {
            if reads.of(key).is_empty() {
                continue;
            }
            cut(registers, key, &clocks, &mut ranges);
            of_key(registers, key, reads.of(key), &clocks, &mut ranges, add);
        }
    }
}

/// Splits the writers of a key by session, and keeps the sessions of the block.
fn cut(registers: &ReadsFrom<'_>, key: u32, clocks: &Clocks, ranges: &mut Vec<WriterRange>) {
    ranges.clear();
    let writers = registers.writers(key);
    let mut at = 0;
    while at < writers.len() {
        let session = registers.session(writers[at]);
        let nodes = registers.session_nodes(session);
        let length = writers[at..].iter().take_while(|writer| **writer < nodes.end).count();
        let end = at + length;
        if let Some(slot) =
            (session as usize).checked_sub(clocks.first).filter(|slot| *slot < clocks.width)
        {
            ranges.push(WriterRange { slot, first_node: nodes.start, begin: at, end, next: at });
        }
        at = end;
    }
}

fn of_key(
    registers: &ReadsFrom<'_>,
    key: u32,
    reads: &[(Node, Node)],
    clocks: &Clocks,
    ranges: &mut [WriterRange],
    add: &mut impl FnMut(Edge),
) {
    let writers = registers.writers(key);
    let mut session_end = 0;
    for &(reader, to) in reads {
        if reader >= session_end {
            session_end = registers.session_nodes(registers.session(reader)).end;
            for range in ranges.iter_mut() {
                range.next = range.begin;
            }
        }
        let seen = clocks.of(reader);
        let known = clocks.of(to);
        for range in ranges.iter_mut() {
            let visible = range.first_node + seen[range.slot];
            while range.next < range.end && writers[range.next] < visible {
                range.next += 1;
            }
            if range.next == range.begin {
                continue;
            }
            let from = writers[range.next - 1];
            let implied = from - range.first_node < known[range.slot];
            if from != to && !implied {
                add(Edge { from, to, reader, key });
            }
        }
    }
}
