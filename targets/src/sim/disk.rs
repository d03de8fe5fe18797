//! The simulated disk of a node: a journal of records that loses unsynced writes in a crash.
//!
//! A record is durable, or written but not synced, or lost. A sync takes a random time and covers
//! the writes that were made before it *began*. A rewrite is a single write: it becomes durable
//! completely or not at all.
//!
//! A torn record counts as lost, because the real host's journal cuts it off. After a failed sync,
//! the contents of the disk are unknown, so the node has to stop (Rebello et al., "Can Applications
//! Recover from fsync Failures?", USENIX ATC 2020). It also stops when the disk is full.

use super::time::{Delay, Nanos, Ppm, below};
use rand::Rng;
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// The unsynced writes that survive a power failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Survival {
    /// None.
    Nothing,
    /// A random number of the oldest writes.
    Prefix,
    /// All of them.
    Everything,
}

/// The behaviour of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DiskBehaviour {
    /// The duration of a sync.
    pub sync: Delay,
    /// What survives a power failure.
    pub survival: Survival,
    /// The probability that a sync fails. The node then stops, and a random part of the unsynced
    /// writes is lost.
    #[serde(default)]
    pub fail: Ppm,
    /// The maximum number of records.
    #[serde(default)]
    pub capacity: Option<u64>,
    /// Whether syncs hang until this is reset.
    #[serde(default)]
    pub stuck: bool,
}

impl DiskBehaviour {
    /// Returns the behaviour of a healthy disk whose syncs take this long.
    #[must_use]
    pub const fn healthy(sync: Delay) -> DiskBehaviour {
        DiskBehaviour {
            sync,
            survival: Survival::Nothing,
            fail: Ppm::NEVER,
            capacity: None,
            stuck: false,
        }
    }
}

/// The maximum number of messages and replies that wait for a disk; beyond it, the node stops.
pub const WAITING_MAX: usize = 1 << 18;

/// The maximum duration of a sync. A longer one would outlast the fault that caused it, so that a
/// correct node would seem not to recover.
pub const SYNC_MAX: Nanos = Nanos::from_secs(2);

/// The reason why a disk makes its node stop.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DiskError {
    /// The disk is full.
    #[error("no space left on device")]
    Full,
    /// Too many messages wait for a sync; a node that went on would use up all memory.
    #[error("the disk is too slow: more than {} messages wait for a sync", WAITING_MAX)]
    TooSlow,
    /// A sync has failed.
    #[error("the journal could not be synced")]
    SyncFailed,
}

#[derive(Debug)]
enum Write<R> {
    Append(R),
    Replace(Vec<R>),
}

/// A disk with a journal.
#[derive(Debug)]
pub(super) struct Disk<R> {
    behaviour: DiskBehaviour,
    pub(super) rng: ChaCha8Rng,
    durable: Vec<R>,
    unsynced: VecDeque<Write<R>>,
    /// The number of writes so far, and how many of them are durable or were lost in a crash.
    pub(super) written: u64,
    synced: u64,
    /// The last write that the running sync covers.
    pub(super) syncing: Option<u64>,
    /// Whether the running sync is due and hangs only because the disk is stuck.
    overdue: bool,
    /// The number of records once all writes are synced.
    records: u64,
}

impl<R: Clone> Disk<R> {
    pub(super) fn new(behaviour: DiskBehaviour, rng: ChaCha8Rng) -> Self {
        Disk {
            behaviour,
            rng,
            durable: Vec::new(),
            unsynced: VecDeque::new(),
            written: 0,
            synced: 0,
            syncing: None,
            overdue: false,
            records: 0,
        }
    }

    pub(super) fn append(&mut self, record: R) -> Result<(), DiskError> {
        self.count_write(self.records + 1)?;
        self.unsynced.push_back(Write::Append(record));
        Ok(())
    }

    pub(super) fn replace(&mut self, records: Vec<R>) -> Result<(), DiskError> {
        self.count_write(records.len() as u64)?;
        self.unsynced.push_back(Write::Replace(records));
        Ok(())
    }

    fn count_write(&mut self, records: u64) -> Result<(), DiskError> {
        if self.behaviour.capacity.is_some_and(|capacity| records > capacity) {
            return Err(DiskError::Full);
        }
        self.records = records;
        self.written += 1;
        Ok(())
    }

    /// Checks whether the first `writes` writes are durable.
    pub(super) fn is_synced(&self, writes: u64) -> bool {
        self.synced >= writes
    }

    /// Begins a sync of all writes so far; returns its duration.
    pub(super) fn begin_sync(&mut self) -> Nanos {
        self.syncing = Some(self.written);
        let word = self.rng.next_u64();
        self.behaviour.sync.draw(word).min(SYNC_MAX)
    }

    /// Ends the running sync. Returns `false` if the disk is stuck and the sync does not end.
    pub(super) fn end_sync(&mut self) -> Result<bool, DiskError> {
        if self.behaviour.stuck {
            self.overdue = true;
            return Ok(false);
        }
        let Some(last) = self.syncing.take() else { return Ok(false) };
        let word = self.rng.next_u64();
        if self.behaviour.fail.happens(word as u32) {
            return Err(DiskError::SyncFailed);
        }
        self.make_durable(last - self.synced);
        Ok(true)
    }

    /// Makes the oldest `writes` writes durable.
    fn make_durable(&mut self, writes: u64) {
        for _ in 0..writes {
            match self.unsynced.pop_front() {
                Some(Write::Append(record)) => self.durable.push(record),
                Some(Write::Replace(records)) => self.durable = records,
                None => break,
            }
            self.synced += 1;
        }
    }

    /// Handles the death of the process. Its writes are in the operating system's cache and
    /// survive. A rewrite in progress may or may not take effect; if it does not, the writes after
    /// it are lost too, because they went to the new file. Returns the number of lost writes.
    pub(super) fn on_crash(&mut self) -> usize {
        while let Some(write) = self.unsynced.front() {
            let lost = matches!(write, Write::Replace(_)) && self.rng.next_u64() & 1 == 0;
            if lost {
                break;
            }
            self.make_durable(1);
        }
        self.discard_unsynced()
    }

    /// Handles a power failure. Returns the number of lost writes.
    pub(super) fn on_power_failure(&mut self) -> usize {
        match self.behaviour.survival {
            Survival::Nothing => {}
            Survival::Prefix => {
                self.make_some_durable();
                self.rng.next_u64(); // Without this draw, known seeds would give other runs.
            }
            Survival::Everything => self.make_durable(u64::MAX),
        }
        self.discard_unsynced()
    }

    /// Handles a failed sync: a random part of the writes becomes durable. Returns the number of
    /// lost writes.
    pub(super) fn sync_failed(&mut self) -> usize {
        self.make_some_durable();
        self.discard_unsynced()
    }

    fn make_some_durable(&mut self) {
        let word = self.rng.next_u64();
        let choices = self.unsynced.len() as u64 + 1;
        self.make_durable(below(choices, word));
    }

    fn discard_unsynced(&mut self) -> usize {
        let lost = self.unsynced.len();
        self.unsynced.clear();
        self.syncing = None;
        self.overdue = false;
        self.synced = self.written;
        self.records = self.durable.len() as u64;
        lost
    }

    /// Changes the behaviour of the disk. Returns whether a hanging sync ends now.
    pub(super) fn set_behaviour(&mut self, behaviour: DiskBehaviour) -> bool {
        self.behaviour = behaviour;
        !behaviour.stuck && std::mem::take(&mut self.overdue)
    }

    /// Returns the durable records.
    pub(super) fn durable(&self) -> &[R] {
        &self.durable
    }
}

#[cfg(test)]
mod tests;
