//! The file and directory of a journal.

use super::{Disk, Journal, JournalError, format};
use crate::host::database::Parser;
use crate::node::NodeId;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The blocking operation that makes written bytes durable.
pub(crate) type Barrier = Box<dyn FnOnce() -> io::Result<()> + Send>;

/// The storage of a journal: a file, or a replacement in tests.
pub(crate) trait Storage {
    /// Appends bytes, which reach the operating system but not necessarily the disk.
    fn write(&mut self, bytes: &[u8]) -> io::Result<()>;
    /// Returns the operation that makes all written bytes durable, or records that they are.
    fn barrier(&mut self, disk: Disk) -> Barrier;
    /// Replaces all records. The change takes effect atomically when the returned barrier has
    /// completed, and is then durable (or recorded as such). Nothing else may be written before
    /// that.
    fn replace(&mut self, records: &[u8], disk: Disk) -> io::Result<Barrier>;
}

/// A journal file in a locked directory.
#[derive(Debug)]
pub(crate) struct JournalFile {
    dir: PathBuf,
    header: Vec<u8>,
    file: Arc<File>,
    /// The record of how far the journal is synced; see [`Disk::Simulated`].
    sync_marker: Arc<File>,
    /// The lock on the directory. The kernel releases it when the process ends, even after
    /// `kill -9`. A replacement shares it, because its rename may outlive a node that stops.
    lock: Arc<Lock>,
}

/// A locked file. Closing it would not release it while a forked child still has a copy.
#[derive(Debug)]
struct Lock(File);

impl Drop for Lock {
    fn drop(&mut self) {
        let _ = self.0.unlock();
    }
}

impl JournalFile {
    const NAME: &str = "journal";
    const NEW: &str = "journal.new";
    const SYNC_MARKER: &str = "synced";
}

impl Storage for JournalFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        (&*self.file).write_all(bytes)
    }

    fn barrier(&mut self, disk: Disk) -> Barrier {
        let (file, sync_marker) = (Arc::clone(&self.file), Arc::clone(&self.sync_marker));
        Box::new(move || match disk {
            Disk::Sync => file.sync_data(),
            Disk::Simulated => record_sync(&sync_marker, &file),
        })
    }

    fn replace(&mut self, records: &[u8], disk: Disk) -> io::Result<Barrier> {
        let mut file = File::create(self.dir.join(Self::NEW))?;
        file.write_all(&self.header)?;
        file.write_all(records)?;
        let file = Arc::new(file);
        self.file = Arc::clone(&file);
        let (dir, sync_marker) = (self.dir.clone(), Arc::clone(&self.sync_marker));
        let lock = Arc::clone(&self.lock);
        Ok(Box::new(move || {
            let _held = lock;
            if disk == Disk::Sync {
                file.sync_all()?;
            }
            fs::rename(dir.join(Self::NEW), dir.join(Self::NAME))?;
            match disk {
                Disk::Sync => File::open(dir)?.sync_all(),
                Disk::Simulated => record_sync(&sync_marker, &file),
            }
        }))
    }
}

/// Records that the journal is synced up to its current length.
fn record_sync(sync_marker: &File, journal: &File) -> io::Result<()> {
    let metadata = journal.metadata()?;
    sync_marker
        .write_all_at(&[metadata.ino().to_le_bytes(), metadata.len().to_le_bytes()].concat(), 0)
}

/// Removes the part of a dead node's journal that was written but not synced, as a power failure
/// would. The node must have run with [`Disk::Simulated`].
pub fn lose_unsynced(dir: &Path) -> io::Result<()> {
    let marker = match fs::read(dir.join(JournalFile::SYNC_MARKER)) {
        // The node died before it wrote anything.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        marker => marker?,
    };
    let ([ino, synced], []) = marker.as_chunks() else { return Ok(()) };
    let journal = OpenOptions::new().write(true).open(dir.join(JournalFile::NAME))?;
    let metadata = journal.metadata()?;
    // A different inode means that the journal was just rewritten, and that nothing was written to
    // it since.
    if metadata.ino() == u64::from_le_bytes(*ino) && metadata.len() > u64::from_le_bytes(*synced) {
        journal.set_len(u64::from_le_bytes(*synced))?;
    }
    Ok(())
}

/// Opens the journal of node `id` of `target` in `dir`, which is created if necessary, and
/// returns the surviving records. A torn tail is cut off and logged.
pub(crate) fn open<R>(
    dir: &Path,
    target: &str,
    id: NodeId,
    disk: Disk,
    parse: Parser<R>,
) -> Result<(Journal<JournalFile>, Vec<R>), JournalError> {
    let name = format!("the data directory {}", dir.display());
    let unusable = |it| JournalError::Failed(format!("{name} cannot be used; is it writable?"), it);
    fs::create_dir_all(dir).map_err(unusable)?;
    let lock = create(dir.join("lock")).map_err(unusable)?;
    lock.try_lock().map_err(|error| match error {
        TryLockError::WouldBlock => JournalError::Refused(format!(
            "another process uses {name}; stop it, or choose another directory"
        )),
        TryLockError::Error(source) => unusable(source),
    })?;
    let lock = Arc::new(Lock(lock));
    let path = dir.join(JournalFile::NAME);
    let io_error = |source| super::io_error(&path, source);
    let bytes = match fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        read => read.map_err(io_error)?,
    };
    let owner = format::Owner { target: target.to_owned(), node: id.0 };
    let scan = format::scan(&bytes, &owner).map_err(|damage| damaged(&path, damage))?;
    let mut records = Vec::new();
    for (record, range) in scan.payloads.into_iter().enumerate() {
        let (offset, file) = (range.start, path.display());
        let unreadable = |source: serde_json::Error| {
            let what = format!(
                "record {record} of the journal {file}, at offset {offset}, is intact, but this \
                 version cannot read it; start the version that wrote it, or delete the data \
                 directory"
            );
            JournalError::Failed(what, io::Error::other(source))
        };
        records.push(parse(&bytes[range]).map_err(unreadable)?);
    }
    let file = OpenOptions::new().create(true).append(true).open(&path).map_err(io_error)?;
    let header = format::header(&owner);
    let sync_marker = create(dir.join(JournalFile::SYNC_MARKER)).map_err(unusable)?;
    let (file, sync_marker) = (Arc::new(file), Arc::new(sync_marker));
    let mut storage = JournalFile { dir: dir.to_owned(), header, file, sync_marker, lock };
    if scan.intact == 0 {
        let barrier = storage.replace(&[], disk).map_err(io_error)?;
        barrier().map_err(io_error)?;
    } else if scan.intact < bytes.len() {
        let (intact, torn) = (scan.intact, bytes.len() - scan.intact);
        tracing::warn!("journal: cut off a torn tail of {torn} bytes, kept {intact} bytes");
        storage.file.set_len(intact as u64).map_err(io_error)?;
    }
    // The node will rely on the records that it has read, but it may have died before their sync.
    storage.barrier(disk)().map_err(io_error)?;
    if disk == Disk::Sync {
        // The same holds for the names of the journal and its folder. The parent may be unreadable.
        let mut folders = [File::open(dir), File::open(dir.join(".."))].into_iter().flatten();
        folders.try_for_each(|folder| folder.sync_all()).map_err(unusable)?;
    }
    Ok((Journal::new(storage, path, disk), records))
}

fn damaged(path: &Path, damage: format::Damage) -> JournalError {
    let file = path.display();
    JournalError::Refused(match damage {
        format::Damage::Foreign(why) => {
            format!("{file} is not the journal of this node: {why}; choose another data directory")
        }
        format::Damage::Middle { record, offset } => format!(
            "the journal {file} is damaged: record {record} at offset {offset} is corrupt, but \
             intact records follow, so this is not a torn write; restore the file from a copy, or \
             delete the data directory and give the node a new ID"
        ),
    })
}

/// Opens a file for writing; creates it if necessary.
fn create(path: PathBuf) -> io::Result<File> {
    OpenOptions::new().create(true).truncate(false).write(true).open(path)
}
