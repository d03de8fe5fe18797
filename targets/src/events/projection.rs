//! The read side of an event store: a view that follows the feed, its snapshot, and its rebuild.
//!
//! A view keeps its state and its position in one record, so it applies no event twice. A rebuild
//! runs beside the old view, and replaces it when it has caught up. A snapshot only saves time: it
//! is discarded if it has another schema (Young, *Versioning in an Event Sourced System*).

use super::Rules;
use super::store::{Schema, Store, StoredEvent};
use crate::bugs::Bug;
use serde::{Deserialize, Serialize};

/// The number of events by which a rebuild gains on the view at each heartbeat.
const REBUILD_STEP: usize = 100;
/// The number of new events after which a snapshot is due.
const SNAPSHOT_EVERY: usize = 20;

/// The sum of the events up to a position.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Fold {
    pub(super) schema: Schema,
    pub(super) position: u64,
    pub(super) sum: u64,
}

impl Fold {
    /// Returns the fold of no events.
    pub(super) fn empty(schema: Schema) -> Fold {
        Fold { schema, position: 0, sum: 0 }
    }

    /// Returns the fold after these further events.
    pub(super) fn with(self, events: &[StoredEvent]) -> Fold {
        let position = events.last().map_or(self.position, |event| event.position);
        let added: u64 = events.iter().map(|event| event.amount(self.schema)).sum();
        Fold { position, sum: self.sum + added, ..self }
    }
}

/// The folds of one feed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Projection {
    /// The fold that answers queries.
    pub(super) view: Fold,
    /// The fold that will replace it.
    pub(super) rebuild: Option<Fold>,
    /// The fold from which a rebuild starts.
    pub(super) snapshot: Fold,
}

impl Projection {
    /// Begins to rebuild the view in a schema.
    pub(super) fn begin_rebuild(&mut self, schema: Schema, rules: &Rules) {
        let fits = self.snapshot.schema == schema || rules.has(Bug::OldSnapshot);
        self.snapshot = if fits { Fold { schema, ..self.snapshot } } else { Fold::empty(schema) };
        self.rebuild = Some(self.snapshot);
    }

    /// Applies the new events of the store.
    pub(super) fn advance(&mut self, store: &Store, rules: &Rules) {
        let new = store.after(self.view.position);
        self.view = self.view.with(new);
        if let Some(rebuild) = &mut self.rebuild {
            let missing = store.after(rebuild.position);
            *rebuild = rebuild.with(&missing[..missing.len().min(new.len() + REBUILD_STEP)]);
        }
        if let Some(level) = self.rebuild.take_if(|fold| fold.position >= self.view.position) {
            self.view = level;
        }
        let missing = store.after(self.snapshot.position);
        if let Some(surplus) = missing.len().checked_sub(SNAPSHOT_EVERY) {
            let first = if rules.has(Bug::HoledSnapshot) { surplus } else { 0 };
            self.snapshot = self.snapshot.with(&missing[first..]);
        }
    }
}
