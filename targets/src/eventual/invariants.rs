//! Safety properties of replication and merging, checked after every event of a simulation.
//!
//! * *A quorum has each update*: when an update is acknowledged, a write quorum of nodes has it
//!   (`DeCandia` et al. 2007, section 4.5). Nodes that are down count, because they had it on
//!   disk when they acknowledged it.
//! * *Restarts lose nothing*: a home that had an acknowledged update has it after a restart.
//! * *Merges lose nothing*: a merge never removes anything that a replica had, so replicas with
//!   the same updates are equal (Shapiro et al. 2011, section 2.2).
//!
//! Whether replicas converge after healing and removed elements stay removed shows only at the
//! end of a run; soak tests and checkers verify that. The module also counts how often
//! interesting states were reached.

use super::coordinator::OpenWrite;
use super::{Cell, Eventual, Key, Message, Record};
use crate::node::{Effect, Input, NodeId};
use crate::sim::{Checked, CoverageCounters, NodeEvent, Observer, View, violation};
use std::collections::BTreeMap;

/// States that a good hunt should reach.
const STATES: &[&str] = &[
    "a comparison transferred missing data",
    "a hint was delivered",
    "a hint was stored",
    "a journal was rewritten",
    "a read repaired a replica",
    "a retry reused its update",
    "a stand-in was used",
    "a tombstone was purged",
    "replicas were behind a session",
    "siblings were returned",
    "Merkle trees differed",
    "Merkle trees were equal",
];

/// The observer that checks the invariants of a simulated cluster.
#[derive(Debug, Default)]
pub struct Invariants {
    /// The acknowledged updates that each home had.
    held: BTreeMap<NodeId, BTreeMap<Key, Cell>>,
    /// The cells that a node had before the current merge.
    before: Vec<(Key, Cell)>,
    counters: CoverageCounters,
}

impl Invariants {
    /// Checks that enough nodes have each update that this step acknowledged.
    fn check_acknowledged(
        &mut self,
        view: &View<'_, Eventual>,
        id: NodeId,
        node: &Eventual,
    ) -> Result<(), String> {
        for OpenWrite { operation, cell: update, acknowledged_by, .. } in &node.acknowledged {
            let (key, quorum) = (&operation.key, operation.write_quorum);
            // All homes may purge a delete as soon as all have it.
            if update.has_tombstones(u64::MAX) {
                continue;
            }
            let down = view.members() - view.nodes().count();
            let holds = |other: &Eventual| other.cell(key).is_some_and(|cell| cell.covers(update));
            let holders = view.nodes().filter(|(_, other)| holds(other)).count();
            if holders + down < quorum {
                return Err(format!(
                    "an update of {} was acknowledged, but only {holders} of {quorum} nodes have it",
                    key.name
                ));
            }
            // The coordinator's own write may still be in progress; the answer waits for it.
            let homes = node.homes(key).into_iter();
            for home in homes.filter(|home| acknowledged_by.contains(home) && *home != id) {
                update.merge_into(self.held.entry(home).or_default(), key);
            }
        }
        Ok(())
    }

    fn check_restart(&self, id: NodeId, node: &Eventual) -> Result<(), String> {
        let lost =
            |(key, held): &(&Key, &Cell)| !node.cell(key).is_some_and(|cell| cell.covers(held));
        match self.held.get(&id).into_iter().flatten().find(lost) {
            Some((key, _)) => Err(format!("{id} has lost an acknowledged update of {}", key.name)),
            None => Ok(()),
        }
    }

    fn check_merge(&mut self, id: NodeId, node: &Eventual) -> Result<(), String> {
        for (key, before) in std::mem::take(&mut self.before) {
            if !node.cell(&key).is_some_and(|cell| cell.covers(&before)) {
                return Err(format!("{id} has lost data of {} in a merge", key.name));
            }
        }
        Ok(())
    }

    /// Stops tracking cells whose tombstones were purged.
    fn drop_purged(&mut self, effects: &[Effect<Eventual>]) {
        for effect in effects {
            if let Effect::Append(Record::Purged { key, .. }) = effect {
                self.held.values_mut().for_each(|held| _ = held.remove(key));
            }
        }
    }
}

impl Observer<Eventual> for Invariants {
    fn before(&mut self, view: &View<'_, Eventual>, id: NodeId, input: &Input<Eventual>) {
        self.before.clear();
        let (Some(node), Input::Message { message, .. }) = (view.node(id), input) else { return };
        let keys: Vec<&Key> = match message {
            Message::Put { key, .. } => vec![key],
            Message::Cells { cells, .. } => cells.iter().map(|(key, _)| key).collect(),
            _ => return,
        };
        let had = |key: &Key| Some((key.clone(), node.cell(key)?));
        self.before.extend(keys.into_iter().filter_map(had));
    }

    fn after(
        &mut self,
        view: &View<'_, Eventual>,
        id: NodeId,
        event: &NodeEvent<'_, Eventual>,
    ) -> Checked {
        let Some(node) = view.node(id) else { return Ok(()) };
        match event {
            NodeEvent::Died => Ok(()),
            NodeEvent::Booted => {
                self.check_restart(id, node).map_err(violation("restarts lose nothing"))
            }
            NodeEvent::Stepped(effects) => {
                node.reached_states.iter().for_each(|state| self.counters.hit(state));
                self.drop_purged(effects);
                self.check_merge(id, node).map_err(violation("merges lose nothing"))?;
                self.check_acknowledged(view, id, node)
                    .map_err(violation("a quorum has each update"))
            }
        }
    }

    fn coverage(&self) -> CoverageCounters {
        self.counters.with(STATES)
    }
}
