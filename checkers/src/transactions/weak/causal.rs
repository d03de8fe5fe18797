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

/// The writers of a key in one session.
struct SessionWriters<'a> {
    /// The index of the session in the block.
    slot: usize,
    first_node: Node,
    nodes: &'a [Node],
    /// The number of writers that are visible to the current reader.
    visible: usize,
}

/// Infers the edges, block by block, until `stop` returns true.
pub(crate) fn infer(
    registers: &ReadsFrom<'_>,
    order: &[Node],
    stop: &dyn Fn() -> bool,
    add: &mut impl FnMut(Edge),
) {
    let reads = registers.reads_by_key();
    let mut sessions = Vec::new();
    for first in (1..registers.sessions()).step_by(BLOCK).take_while(|_| !stop()) {
        let width = BLOCK.min(registers.sessions() - first);
        let clocks = Clocks::new(registers, order, first, width);
        for key in (0..registers.keys() as u32).filter(|key| !reads.of(*key).is_empty()) {
            let (writers, session) = (registers.writers(key), |node| registers.session(node));
            let start = |of| writers.partition_point(|node| (session(*node) as usize) < of);
            let block = &writers[start(first)..start(first + width)];
            sessions.clear();
            sessions.extend(block.chunk_by(|a, b| session(*a) == session(*b)).map(|nodes| {
                let first_node = registers.session_nodes(session(nodes[0])).start;
                let slot = session(nodes[0]) as usize - first;
                SessionWriters { slot, first_node, nodes, visible: 0 }
            }));
            of_key(registers, key, reads.of(key), &clocks, &mut sessions, add);
        }
    }
}

fn of_key(
    registers: &ReadsFrom<'_>,
    key: u32,
    reads: &[(Node, Node)],
    clocks: &Clocks,
    sessions: &mut [SessionWriters<'_>],
    add: &mut impl FnMut(Edge),
) {
    let mut session_end = 0;
    for &(reader, to) in reads {
        if reader >= session_end {
            session_end = registers.session_nodes(registers.session(reader)).end;
            for writers in &mut *sessions {
                writers.visible = 0;
            }
        }
        let (seen, known) = (clocks.of(reader), clocks.of(to));
        for SessionWriters { slot, first_node, nodes, visible } in &mut *sessions {
            while nodes.get(*visible).is_some_and(|node| *node < *first_node + seen[*slot]) {
                *visible += 1;
            }
            let Some(&from) = nodes[..*visible].last() else { continue };
            let implied = from - *first_node < known[*slot];
            if from != to && !implied {
                add(Edge { from, to, reader, key });
            }
        }
    }
}
