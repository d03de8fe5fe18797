//! PRAM and causal memory: checks whether each process has a valid view of the history.
//!
//! A view is an order of the process's own operations and of all writes that explains the
//! process's own reads. Under PRAM it must respect the order of each process, under causal memory
//! the causal order. Bouajjani et al. (POPL 2017, section 3) give the pattern. If a write `w1` of
//! `x` must come before a read of the process that saw `w2`, then `w1` must come before `w2`. Such
//! a demand can imply others, so they are derived until nothing new follows. The view exists
//! exactly if no write comes before a read of the initial value of its key (`WriteHBInitRead`)
//! and there is no cycle (`CyclicHB`). The same holds for PRAM, with a weaker order to respect.
//!
//! The operations before an operation of the process form a prefix of each session, so a row of
//! counts per operation describes them. Demands are derived from the rows. A demand that adds a
//! write to a row makes that row and later ones grow, and their reads are examined again. All
//! writes of a cycle enter the rows at the same operation, so cycles are searched only among such
//! writes.
//!
//! Cost: O(n · sessions) for the rows of all processes together, and O(log n) for each read and
//! session. Memory: 4 bytes per session and operation, for the processes that are checked at the
//! same time; for causal memory, also the causal past of all operations (`past`).

use super::past::CausalPasts;
use crate::grouped::Grouped;
use crate::transactions::registers::{Node, ReadsFrom};

/// The data that the views of all processes share.
pub(super) struct Views<'r, 't> {
    pub(super) registers: &'r ReadsFrom<'t>,
    /// The causal past of each operation; `None` for PRAM.
    pub(super) pasts: Option<CausalPasts>,
    /// The writers of each key, session by session, each with its slot.
    pub(super) writers: Grouped<(usize, &'r [Node])>,
}

impl<'r, 't> Views<'r, 't> {
    /// Prepares the views. Causal memory needs the causal past of each operation, PRAM does not.
    pub(super) fn new(registers: &'r ReadsFrom<'t>, pasts: Option<CausalPasts>) -> Self {
        let slot = move |node: Node| registers.session(node) as usize - 1;
        let of_key = move |key: u32| {
            let sessions = registers.writers(key).chunk_by(move |a, b| slot(*a) == slot(*b));
            sessions.map(move |writers| (key, (slot(writers[0]), writers)))
        };
        let all = || (0..registers.keys() as u32).flat_map(of_key);
        Views { registers, pasts, writers: Grouped::new(registers.keys(), all) }
    }

    /// Returns the number of sessions.
    pub(super) fn width(&self) -> usize {
        self.registers.sessions() - 1
    }

    pub(super) fn slot(&self, node: Node) -> usize {
        self.registers.session(node) as usize - 1
    }

    pub(super) fn first(&self, slot: usize) -> Node {
        self.registers.session_nodes(slot as u32 + 1).start
    }

    /// Returns whether the order that every view must respect puts `a` before `b`.
    pub(super) fn before(&self, a: Node, b: Node) -> bool {
        if self.registers.session(a) == self.registers.session(b) {
            return a < b;
        }
        let past = self.pasts.as_ref();
        past.is_some_and(|past| past.of(b, self.slot(a)) > self.registers.position(a))
    }
}
