//! A replica's answers to other nodes: reads, updates and hints.
//!
//! A replica merges every update, in any order and any number of times, and refuses none.
//! Whatever it returns or acknowledges is on its disk.

use super::cell::Cell;
use super::message::{Key, Message, OperationId, Record};
use super::{Cx, Eventual};
use crate::bugs::Bug;
use crate::node::NodeId;

impl Eventual {
    /// Returns everything that this node stores under a key, including hints.
    pub fn cell(&self, key: &Key) -> Option<Cell> {
        let stored = self.hints.values().filter_map(|hints| hints.get(key));
        Cell::merged(self.store.get(key).into_iter().chain(stored))
    }

    pub(super) fn on_put(
        &mut self,
        from: NodeId,
        id: Option<OperationId>,
        key: Key,
        cell: Cell,
        hint: Option<NodeId>,
        cx: &mut Cx<'_>,
    ) {
        match hint {
            Some(home) if home != self.config.id => self.store_hint(home, key, cell, cx),
            _ => _ = self.merge_update(key, &cell, cx),
        }
        if let Some(id) = id {
            self.send(from, Message::Ack { id }, cx);
        }
    }

    /// Merges an update and writes it to disk if it is new; returns whether it was.
    pub(super) fn merge_update(&mut self, key: Key, cell: &Cell, cx: &mut Cx<'_>) -> bool {
        self.clock.observe(cell.latest());
        let (ring, replicas) = (&self.ring, self.options.replicas);
        let homes = || ring.walk(&key).into_iter().take(replicas).collect();
        let changed = self.store.merge(&key, cell, homes);
        if changed {
            self.persist(Record::Put { key, cell: cell.clone() }, cx);
        }
        changed
    }

    /// Stores a hint for an unavailable home, in memory and on disk.
    pub(super) fn store_hint(&mut self, home: NodeId, key: Key, cell: Cell, cx: &mut Cx<'_>) {
        // The bug: the hint is accepted and not stored.
        if self.config.has(Bug::DropHints) {
            return self.clock.observe(cell.latest());
        }
        self.record_state("a hint was stored");
        self.change(Record::Hint { home, key, cell }, cx);
    }
}
