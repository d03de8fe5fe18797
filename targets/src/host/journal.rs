//! The journal of a hosted node: an append-only file of checksummed records.
//!
//! Appended records are written at the end of each batch, and a `Sync` is an `fdatasync`. So
//! `kill -9` loses nothing that was written, and a power failure loses nothing that was synced.
//! Tests cannot cut the power. They use a mode in which a `Sync` only records how far the journal
//! is synced ([`Disk::Simulated`]); [`lose_unsynced`] then removes the rest after the death of the
//! node.
//!
//! After a failed write or sync, the journal must not be used any more, because the contents of
//! the disk are unknown (a second `fsync` does not repeat a failed one). The node stops instead.

mod file;
mod format;
#[cfg(test)]
mod tests;

pub use file::lose_unsynced;
pub(super) use file::{Barrier, JournalFile, Storage, open};

use crate::erased::{Data, Payload};
use std::io;
use std::path::{Path, PathBuf};
use thiserror::Error;

/// The behaviour of `Sync`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Disk {
    /// Waits until the device has stored the data, as a database should.
    #[default]
    Sync,
    /// Only records which data [`lose_unsynced`] must keep, without waiting.
    Simulated,
}

/// The reason why the journal cannot be used.
#[derive(Debug, Error)]
pub enum JournalError {
    /// A read, write or sync failed, or an intact record cannot be parsed.
    #[error("{0}")]
    Failed(String, #[source] io::Error),
    /// The directory is locked, the file is foreign or damaged, or a record is too large.
    #[error("{0}")]
    Refused(String),
    /// A record cannot be serialized.
    #[error("a record cannot be serialized as JSON")]
    Encode(#[from] serde_json::Error),
}

fn io_error(file: &Path, source: io::Error) -> JournalError {
    let file = file.display();
    let what = format!("the journal {file} cannot be read or written; the node stops");
    JournalError::Failed(what, source)
}

/// An open journal.
#[derive(Debug)]
pub(super) struct Journal<S> {
    storage: S,
    /// For error messages.
    path: PathBuf,
    disk: Disk,
    /// Records that were appended and not yet written.
    buffer: Vec<u8>,
    /// Whether anything was written since the last sync.
    dirty: bool,
}

impl<S: Storage> Journal<S> {
    pub(super) fn new(storage: S, path: PathBuf, disk: Disk) -> Self {
        Journal { storage, path, disk, buffer: Vec::new(), dirty: false }
    }

    /// Appends a record. It is not on disk before the next [`Journal::sync`].
    pub(super) fn append(&mut self, record: &dyn Data) -> Result<(), JournalError> {
        put(&mut self.buffer, record)
    }

    /// Makes all appended records durable. Free if they already are.
    pub(super) async fn sync(&mut self) -> Result<(), JournalError> {
        self.write()?;
        if std::mem::take(&mut self.dirty) {
            let barrier = self.storage.barrier(self.disk);
            self.run_barrier(barrier).await?;
        }
        Ok(())
    }

    /// Atomically replaces all records by these, and makes them durable.
    pub(super) async fn rewrite(&mut self, records: Vec<Payload>) -> Result<(), JournalError> {
        self.buffer.clear();
        let mut bytes = Vec::new();
        for record in records {
            put(&mut bytes, &*record)?;
        }
        let replaced = self.storage.replace(&bytes, self.disk);
        let barrier = replaced.map_err(|source| io_error(&self.path, source))?;
        self.dirty = false;
        self.run_barrier(barrier).await
    }

    /// Writes all appended records to the file, without a sync.
    pub(super) fn write(&mut self) -> Result<(), JournalError> {
        if self.buffer.is_empty() {
            return Ok(());
        }
        self.storage.write(&self.buffer).map_err(|source| io_error(&self.path, source))?;
        self.buffer.clear();
        self.dirty = true;
        Ok(())
    }

    /// Waits for the device on another thread, so that earlier messages are not delayed.
    async fn run_barrier(&self, barrier: Barrier) -> Result<(), JournalError> {
        let done = match self.disk {
            Disk::Simulated => barrier(),
            Disk::Sync => tokio::task::spawn_blocking(barrier)
                .await
                .unwrap_or_else(|panic| Err(io::Error::other(panic))),
        };
        done.map_err(|source| io_error(&self.path, source))
    }
}

fn put(bytes: &mut Vec<u8>, record: &dyn Data) -> Result<(), JournalError> {
    let payload = record.to_json()?;
    let (size, max) = (payload.len(), format::RECORD_BYTES_MAX);
    if size > max {
        return Err(JournalError::Refused(format!(
            "a record of {size} bytes exceeds the maximum of {max} bytes, so the node has more \
             data than a bundled database can hold"
        )));
    }
    format::put(bytes, &payload);
    Ok(())
}
