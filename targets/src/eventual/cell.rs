//! Cells: the mergeable values that are stored under the keys.
//!
//! A merge is commutative, associative and idempotent. So replicas that have received the same
//! updates have the same cell, whatever the order and number of deliveries (strong eventual
//! consistency; Shapiro et al., *Conflict-free Replicated Data Types*, 2011, section 2.2). An
//! update is itself a cell, which each replica merges (a delta: Almeida et al. 2015). Each kind
//! of cell has its own file: [`super::lww`], [`super::siblings`], [`super::crdt`].

use super::crdt::{Counter, OrSet};
use super::lww::Lww;
use super::siblings::Siblings;
use super::token::Version;
use crate::seed::hash;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The value under a key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cell {
    /// The value of the last writer.
    Lww(Lww),
    /// All values that were not replaced by another write.
    Siblings(Siblings),
    /// A grow-only set, with its elements as canonical JSON. Copies are frequent, and share them.
    GSet(Arc<BTreeSet<Arc<str>>>),
    /// A set that supports removal.
    OrSet(OrSet),
    /// A counter.
    Counter(Counter),
}

impl Cell {
    /// Merges another cell into this one.
    pub fn merge(&mut self, other: &Cell) {
        match (&mut *self, other) {
            (Cell::Lww(mine), Cell::Lww(theirs)) => mine.merge(theirs),
            (Cell::Siblings(mine), Cell::Siblings(theirs)) => mine.merge(theirs),
            (Cell::GSet(mine), Cell::GSet(theirs)) if !theirs.is_subset(mine) => {
                Arc::make_mut(mine).extend(theirs.iter().cloned());
            }
            (Cell::OrSet(mine), Cell::OrSet(theirs)) => mine.merge(theirs),
            (Cell::Counter(mine), Cell::Counter(theirs)) => mine.merge(theirs),
            // Nodes with different `resolve` options issue different kinds. By rank, all keep the
            // same one.
            (mine, theirs) if theirs.rank() > mine.rank() => *self = theirs.clone(),
            _ => {}
        }
    }

    /// Returns the merge of these cells, if there are any.
    pub(super) fn merged<'a>(mut cells: impl Iterator<Item = &'a Cell>) -> Option<Cell> {
        let mut merged = cells.next()?.clone();
        cells.for_each(|cell| merged.merge(cell));
        Some(merged)
    }

    /// Merges this cell into the one under a key, or inserts it.
    pub(super) fn merge_into<K: Clone + Ord>(&self, cells: &mut BTreeMap<K, Cell>, key: &K) {
        match cells.get_mut(key) {
            Some(known) => known.merge(self),
            None => _ = cells.insert(key.clone(), self.clone()),
        }
    }

    /// Checks whether merging the other cell would change nothing.
    pub fn covers(&self, other: &Cell) -> bool {
        let mut merged = self.clone();
        merged.merge(other);
        merged == *self
    }

    fn rank(&self) -> u8 {
        match self {
            Cell::Lww(_) => 0,
            Cell::Siblings(_) => 1,
            Cell::GSet(_) => 2,
            Cell::OrSet(_) => 3,
            Cell::Counter(_) => 4,
        }
    }

    /// Returns the latest timestamp in the cell; 0 if there is none.
    pub fn latest(&self) -> u64 {
        match self {
            Cell::Lww(lww) => lww.stamp.time,
            Cell::Siblings(siblings) => siblings.latest(),
            Cell::OrSet(set) => set.latest(),
            Cell::GSet(_) | Cell::Counter(_) => 0,
        }
    }

    /// Checks whether the cell is recent enough for a session that has seen this version.
    pub fn is_at_least(&self, version: &Version) -> bool {
        match (self, version) {
            (Cell::Lww(lww), Version::Lww(stamp)) => lww.stamp >= *stamp,
            (Cell::Siblings(siblings), Version::Vector(seen)) => siblings.seen().includes(seen),
            _ => true,
        }
    }

    /// Checks whether the cell has tombstones older than `before` that can be purged.
    pub fn has_tombstones(&self, before: u64) -> bool {
        match self {
            Cell::Lww(lww) => lww.value.is_none() && lww.stamp.time < before,
            Cell::OrSet(set) => set.has_removed(before),
            // Coordinators send their earlier writes again. Only the version vector shows that
            // those were deleted, so it has to stay.
            Cell::Siblings(_) | Cell::GSet(_) | Cell::Counter(_) => false,
        }
    }

    /// Removes tombstones older than `before`; returns `None` if nothing is left. The result
    /// depends only on the cell, so that replicas with equal cells stay equal.
    pub fn purged(mut self, before: u64) -> Option<Cell> {
        if !self.has_tombstones(before) {
            return Some(self);
        }
        let Cell::OrSet(set) = &mut self else { return None };
        set.purge(before);
        (!set.is_empty()).then_some(self)
    }

    /// Returns a hash of the whole cell.
    pub(super) fn digest(&self) -> u64 {
        // This cannot fail, because JSON supports the keys of all maps in a cell.
        hash(&serde_json::to_vec(self).unwrap_or_default())
    }
}
