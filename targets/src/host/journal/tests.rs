//! Tests of the journal in a real directory and on failing storage.

use super::*;
use crate::erased::erase;
use crate::host::database::Parser;
use crate::node::NodeId;
use std::fs;
use std::path::Path;
use tempfile::tempdir;

const NUMBER: Parser<u64> = |json| serde_json::from_slice(json);

fn reopen(dir: &Path, disk: Disk) -> (Journal<JournalFile>, Vec<u64>) {
    open(dir, "toy", NodeId(1), disk, NUMBER).unwrap()
}

fn records(dir: &Path) -> Vec<u64> {
    reopen(dir, Disk::Sync).1
}

fn write_and_close(mut journal: Journal<JournalFile>, records: &[u64]) {
    records.iter().try_for_each(|record| journal.append(record)).unwrap();
    journal.write().unwrap();
}

#[tokio::test]
async fn synced_records_survive() {
    for disk in [Disk::Sync, Disk::Simulated] {
        let dir = tempdir().unwrap();
        let (mut journal, empty) = reopen(dir.path(), disk);
        assert_eq!(empty, [0u64; 0]);
        journal.append(&1).unwrap();
        journal.append(&2).unwrap();
        journal.sync().await.unwrap();
        journal.append(&3).unwrap();
        journal.sync().await.unwrap();
        drop(journal);
        assert_eq!(records(dir.path()), [1, 2, 3]);
    }
}

#[tokio::test]
async fn a_power_failure_loses_unsynced_records() {
    let dir = tempdir().unwrap();
    lose_unsynced(dir.path()).unwrap();
    let (mut journal, _) = reopen(dir.path(), Disk::Simulated);
    journal.append(&1).unwrap();
    journal.sync().await.unwrap();
    write_and_close(journal, &[2]);
    assert_eq!(records(dir.path()), [1, 2], "a kill loses nothing");
    lose_unsynced(dir.path()).unwrap();
    assert_eq!(records(dir.path()), [1]);
    // The records that a node has read at startup count as synced.
    let (mut journal, _) = reopen(dir.path(), Disk::Simulated);
    journal.rewrite([7, 8, 9].map(erase).into()).await.unwrap();
    write_and_close(journal, &[3]);
    lose_unsynced(dir.path()).unwrap();
    assert_eq!(records(dir.path()), [7, 8, 9]);
}

#[tokio::test]
async fn a_power_failure_right_after_a_rewrite_loses_nothing() {
    let dir = tempdir().unwrap();
    let (mut journal, _) = reopen(dir.path(), Disk::Simulated);
    let noted = fs::read(dir.path().join("synced")).unwrap();
    journal.rewrite([1, 2].map(erase).into()).await.unwrap();
    drop(journal);
    // The process dies after replacing the journal and before recording that it is synced.
    fs::write(dir.path().join("synced"), noted).unwrap();
    lose_unsynced(dir.path()).unwrap();
    assert_eq!(records(dir.path()), [1, 2]);
}

#[tokio::test]
async fn a_rewrite_replaces_all_records() {
    for disk in [Disk::Sync, Disk::Simulated] {
        let dir = tempdir().unwrap();
        let (mut journal, _) = reopen(dir.path(), disk);
        journal.append(&1).unwrap();
        journal.sync().await.unwrap();
        journal.append(&2).unwrap();
        journal.rewrite([7, 8].map(erase).into()).await.unwrap();
        journal.append(&9).unwrap();
        journal.sync().await.unwrap();
        drop(journal);
        assert_eq!(records(dir.path()), [7, 8, 9]);
        assert!(!dir.path().join("journal.new").exists());
    }
}

#[test]
fn an_interrupted_rewrite_changes_nothing() {
    let dir = tempdir().unwrap();
    let (mut journal, _) = reopen(dir.path(), Disk::Sync);
    journal.append(&1).unwrap();
    journal.write().unwrap();
    // The new file is written, and the process dies before the barrier.
    drop(journal.storage.replace(b"half a rec", Disk::Sync).unwrap());
    drop(journal);
    assert_eq!(records(dir.path()), [1]);
}

#[test]
fn a_torn_tail_is_truncated_on_disk() {
    let dir = tempdir().unwrap();
    write_and_close(reopen(dir.path(), Disk::Sync).0, &[1, 2]);
    let path = dir.path().join("journal");
    let bytes = fs::read(&path).unwrap();
    for torn in 1..=9 {
        fs::write(&path, &bytes[..bytes.len() - torn]).unwrap();
        let (journal, intact) = reopen(dir.path(), Disk::Sync);
        assert_eq!(intact, [1]);
        write_and_close(journal, &[3]);
        assert_eq!(records(dir.path()), [1, 3], "new records do not continue the torn one");
    }
    for torn in 19..=bytes.len() {
        fs::write(&path, &bytes[..bytes.len() - torn]).unwrap();
        assert_eq!(records(dir.path()), [0u64; 0]);
    }
}

#[test]
fn a_directory_can_be_opened_only_once() {
    let dir = tempdir().unwrap();
    let held = reopen(dir.path(), Disk::Sync);
    let error = open(dir.path(), "toy", NodeId(1), Disk::Sync, NUMBER).unwrap_err();
    std::assert_matches!(error, JournalError::Refused(why) if why.starts_with("another process"));
    drop(held);
    records(dir.path());
}

#[test]
fn the_directory_stays_locked_until_a_rewrite_has_ended() {
    let dir = tempdir().unwrap();
    let (mut journal, _) = reopen(dir.path(), Disk::Sync);
    let barrier = journal.storage.replace(&[], Disk::Sync).unwrap();
    drop(journal);
    let error = open(dir.path(), "toy", NodeId(1), Disk::Sync, NUMBER).unwrap_err();
    std::assert_matches!(error, JournalError::Refused(why) if why.starts_with("another process"));
    barrier().unwrap();
    std::assert_matches!(records(dir.path())[..], []);
}

/// Returns the error from opening a journal that was changed in this way.
fn open_error(change: impl FnOnce(&mut Vec<u8>)) -> String {
    let dir = tempdir().unwrap();
    write_and_close(reopen(dir.path(), Disk::Sync).0, &[1, 2, 3]);
    let path = dir.path().join("journal");
    let mut bytes = fs::read(&path).unwrap();
    change(&mut bytes);
    fs::write(&path, &bytes).unwrap();
    let error = open(dir.path(), "toy", NodeId(1), Disk::Sync, NUMBER).unwrap_err();
    assert_eq!(fs::read(&path).unwrap(), bytes, "a rejected journal is not changed");
    error.to_string()
}

#[test]
fn errors_contain_the_position_and_a_remedy() {
    let error = open_error(|bytes| {
        let middle = bytes.len() - 10;
        bytes[middle] ^= 1;
    });
    for part in ["journal", "record 1 at offset ", "restore the file"] {
        assert!(error.contains(part), "{error}");
    }
    let error = open_error(|bytes| format::put(bytes, b"\"text\""));
    for part in ["record 3", "at offset ", "start the version that wrote it"] {
        assert!(error.contains(part), "{error}");
    }
    let error = open_error(|bytes| bytes.splice(0..3, *b"ABC").for_each(drop));
    assert!(error.contains("is not the journal of this node"), "{error}");
}

#[test]
fn a_file_in_place_of_the_directory_is_an_error() {
    let dir = tempdir().unwrap();
    let file = dir.path().join("taken");
    fs::write(&file, "").unwrap();
    let error = open(&file, "toy", NodeId(1), Disk::Sync, NUMBER).unwrap_err();
    assert!(error.to_string().contains("taken cannot be used"), "{error}");
}

/// Storage with a limited capacity, in bytes.
struct LimitedStorage(usize);

impl Storage for LimitedStorage {
    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0 = self.0.checked_sub(bytes.len()).ok_or(io::ErrorKind::StorageFull)?;
        Ok(())
    }

    fn barrier(&mut self, _: Disk) -> Barrier {
        Box::new(|| Ok(()))
    }

    fn replace(&mut self, records: &[u8], disk: Disk) -> io::Result<Barrier> {
        self.write(records)?;
        Ok(self.barrier(disk))
    }
}

#[tokio::test]
async fn sync_and_rewrite_fail_on_a_full_disk() {
    for disk in [Disk::Sync, Disk::Simulated] {
        let mut journal = Journal::new(LimitedStorage(20), "journal".into(), disk);
        journal.append(&1).unwrap();
        journal.sync().await.unwrap();
        journal.append(&123_456).unwrap();
        let error = journal.sync().await.unwrap_err();
        std::assert_matches!(&error, JournalError::Failed(_, source)
            if source.kind() == io::ErrorKind::StorageFull);
        let mut journal = Journal::new(LimitedStorage(5), "journal".into(), disk);
        journal.rewrite([1].map(erase).into()).await.unwrap_err();
    }
}
