//! The on-disk journal and recovery at startup.
//!
//! The journal lists everything that was merged, stored as a hint, or issued. Recovery merges it
//! all again, which is safe because merging is idempotent. After every `compact-every` records,
//! the journal is rewritten as the resulting state.

use super::cell::Cell;
use super::message::{Key, Record};
use super::{Cx, Eventual, Options, Resolve, Ring, gossip, store::Store};
use crate::bugs::Bug;
use crate::node::Config;
use crate::sessions::Sessions;
use std::collections::{BTreeMap, VecDeque};

/// The updates that a node has issued as a coordinator.
#[derive(Clone, Debug, Default)]
pub(super) struct IssuedUpdates {
    /// Its own part of each key, for the kinds of cell that need it: its sums of a counter, or
    /// its writes to a register with siblings.
    pub(super) own: BTreeMap<Key, Cell>,
    /// The last update of each client, which a retry repeats.
    pub(super) sessions: Sessions<Cell>,
}

/// Restores a node from its journal.
pub(super) fn boot(config: Config, journal: Vec<Record>) -> Result<Eventual, String> {
    if !config.members.contains(&config.id) {
        return Err(format!("{} is not among the members", config.id));
    }
    let mut options = Options::read(&config.options, config.members.len())?;
    if config.has(Bug::LwwDropsConcurrent) {
        options.resolve = Resolve::Lww;
    }
    let mut node = Eventual {
        ring: Ring::new(&config.members, options.virtual_nodes),
        detector: gossip::Detector::new(&config, options.suspect_after),
        config,
        options,
        boots: 0,
        clock: super::HybridClock::default(),
        store: Store::default(),
        hints: BTreeMap::new(),
        issued: IssuedUpdates::default(),
        reads: BTreeMap::new(),
        writes: BTreeMap::new(),
        number: 0,
        sent_hints: BTreeMap::new(),
        collecting: BTreeMap::new(),
        own: VecDeque::new(),
        records: journal.len() as u64,
        reached_states: Vec::new(),
        acknowledged: Vec::new(),
    };
    for record in journal {
        node.replay(record);
    }
    node.boots += 1;
    Ok(node)
}

impl Eventual {
    fn replay(&mut self, record: Record) {
        match record {
            Record::Boot(boots) => self.boots = boots,
            Record::Put { key, cell } => {
                self.clock.observe(cell.latest());
                let homes = self.homes(&key);
                self.store.merge(&key, &cell, || homes);
            }
            Record::Hint { home, key, cell } => {
                self.clock.observe(cell.latest());
                cell.merge_into(self.hints.entry(home).or_default(), &key);
            }
            Record::Delivered { home, key } => _ = self.hints.entry(home).or_default().remove(&key),
            Record::Issued { session, key, cell } => {
                self.clock.observe(cell.latest());
                if matches!(cell, Cell::Counter(_) | Cell::Siblings(_)) {
                    cell.merge_into(&mut self.issued.own, &key);
                }
                if let Some(session) = session {
                    self.issued.sessions.record(session, cell, self.options.sessions);
                }
            }
            Record::Sessions(sessions) => self.issued.sessions = sessions,
            Record::Clock(time) => self.clock.observe(time),
            Record::Purged { key, before } => self.store.purge(&key, before),
        }
    }

    /// Makes a change in memory and on disk.
    pub(super) fn change(&mut self, record: Record, cx: &mut Cx<'_>) {
        self.replay(record.clone());
        self.persist(record, cx);
    }

    /// Persists a record, and counts it towards the next compaction.
    pub(super) fn persist(&mut self, record: Record, cx: &mut Cx<'_>) {
        cx.persist(record);
        self.records += 1;
    }

    /// Rewrites the journal as the current state if enough records were added.
    pub(super) fn compact_if_due(&mut self, cx: &mut Cx<'_>) {
        if self.records < self.options.compact_every {
            return;
        }
        let mut records = vec![Record::Boot(self.boots), Record::Clock(self.clock.latest())];
        let put = |(key, cell): (&Key, &Cell)| Record::Put { key: key.clone(), cell: cell.clone() };
        records.extend(self.store.iter().map(put));
        for (home, hints) in &self.hints {
            let hint = |(key, cell)| Record::Hint { home: *home, key, cell };
            records.extend(hints.clone().into_iter().map(hint));
        }
        let issued = |(key, cell)| Record::Issued { session: None, key, cell };
        records.extend(self.issued.own.clone().into_iter().map(issued));
        records.push(Record::Sessions(self.issued.sessions.clone()));
        // Counts only new records; otherwise, a large state would be rewritten at every step.
        self.records = 0;
        cx.rewrite(records);
        self.record_state("a journal was rewritten");
    }
}
