//! The messages of one partition on one node.

use crate::api::kv::Session;
use crate::sessions::RequestStatus;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A message in a partition. Its offset is its position in the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LogRecord {
    /// The epoch of the leader that accepted it.
    pub epoch: u64,
    /// The log that it was sent to; several logs share a partition.
    pub key: String,
    /// The content.
    pub value: Value,
    /// The producer, and its number for this message or for the transaction that contains it.
    pub session: Option<Session>,
    /// The role in its transaction.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<RecordRole>,
}

/// The role of a record in a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RecordRole {
    /// The message of the n-th step.
    Step(u16),
    /// The marker of a committed transaction.
    Commit,
    /// The marker of an aborted transaction.
    Abort,
}

/// The log of a partition. Epochs never decrease along it.
#[derive(Debug, Default)]
pub struct Log {
    records: Vec<Arc<LogRecord>>,
    /// The high watermark: all messages before this offset are known to be committed.
    pub high: u64,
    /// For each producer, the number and step of its last message, and its offset. Only leaders
    /// need this and the following fields.
    producers: BTreeMap<u64, ((u64, u16), u64)>,
    /// The first offset of each transaction whose marker is missing.
    open: BTreeMap<Session, u64>,
    /// The transaction markers: whether they commit, and their offsets.
    markers: BTreeMap<Session, (bool, u64)>,
}

impl Log {
    /// Returns the number of messages.
    pub fn end(&self) -> u64 {
        self.records.len() as u64
    }

    /// Returns all messages.
    pub fn all(&self) -> &[Arc<LogRecord>] {
        &self.records
    }

    /// Returns the messages in a range of offsets.
    pub(super) fn range(&self, from: u64, to: u64) -> &[Arc<LogRecord>] {
        let (from, to) = (from.min(self.end()), to.min(self.end()));
        self.records.get(from as usize..to as usize).unwrap_or_default()
    }

    /// Returns the epoch of the last message before an offset; 0 if there is none.
    pub(super) fn epoch_before(&self, offset: u64) -> u64 {
        let last = offset.checked_sub(1).and_then(|last| self.records.get(last as usize));
        last.map_or(0, |record| record.epoch)
    }

    /// Returns the offset after the last message of this or an earlier epoch.
    pub(super) fn end_of(&self, epoch: u64) -> u64 {
        self.records.partition_point(|record| record.epoch <= epoch) as u64
    }

    /// Appends messages from the leader, whose high watermark is `high`.
    pub(super) fn extend(&mut self, records: Vec<Arc<LogRecord>>, high: u64) {
        self.records.extend(records);
        self.high = self.high.max(high.min(self.end()));
    }

    /// Deletes all messages from this offset on.
    pub(super) fn truncate(&mut self, end: u64) {
        self.records.truncate(end as usize);
        self.high = self.high.min(end);
    }

    /// Appends a producer's message; returns its offset.
    pub(super) fn push(&mut self, record: Arc<LogRecord>) -> u64 {
        let offset = self.end();
        self.index(offset, &record);
        self.records.push(record);
        offset
    }

    /// Looks up a message that may have been sent before, perhaps as a step of a transaction.
    /// The answer to a stored one is its offset.
    pub(super) fn look_up(&self, session: Session, step: u16) -> RequestStatus<'_, u64> {
        match self.producers.get(&session.client) {
            _ if self.markers.contains_key(&session) => RequestStatus::Superseded,
            Some((last, offset)) if *last == (session.seq, step) => RequestStatus::Answered(offset),
            Some((last, _)) if *last > (session.seq, step) => RequestStatus::Superseded,
            _ => RequestStatus::New,
        }
    }

    /// Rebuilds a new leader's index of producers and transactions from the log. Without
    /// `keep_producers`, it forgets the producers (bug `no-dedup`).
    pub(super) fn rebuild_index(&mut self, keep_producers: bool) {
        self.producers.clear();
        self.open.clear();
        self.markers.clear();
        let records = std::mem::take(&mut self.records);
        for (offset, record) in (0..).zip(&records) {
            self.index(offset, record);
        }
        self.records = records;
        if !keep_producers {
            self.producers.clear();
        }
    }

    fn index(&mut self, offset: u64, record: &LogRecord) {
        let Some(session) = record.session else { return };
        let step = match record.role {
            None => 0,
            Some(RecordRole::Step(step)) => {
                self.open.entry(session).or_insert(offset);
                step
            }
            Some(end @ (RecordRole::Commit | RecordRole::Abort)) => {
                self.open.remove(&session);
                self.markers.insert(session, (end == RecordRole::Commit, offset));
                return;
            }
        };
        self.producers.insert(session.client, ((session.seq, step), offset));
    }

    /// Returns the offset of a transaction's marker.
    pub(super) fn marker(&self, txn: Session) -> Option<u64> {
        self.markers.get(&txn).map(|(_, offset)| *offset)
    }

    /// Returns the offset up to which consumers may read: everything before it is committed, and
    /// no transaction is open there.
    pub(super) fn stable(&self) -> u64 {
        self.open.values().copied().fold(self.high, u64::min)
    }

    /// Returns the messages in a range that consumers see, without markers and aborted messages.
    pub(super) fn visible(&self, from: u64, to: u64) -> impl Iterator<Item = (u64, &LogRecord)> {
        let is_visible = |record: &LogRecord| match (record.role, record.session) {
            (Some(RecordRole::Step(_)), Some(txn)) => {
                self.markers.get(&txn).is_some_and(|(commits, _)| *commits)
            }
            (role, _) => role.is_none(),
        };
        let records =
            (from..to).zip(self.range(from, to)).map(|(offset, record)| (offset, &**record));
        records.filter(move |(_, record)| is_visible(record))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(epochs: &[u64]) -> Log {
        let record = |(seq, epoch): (u64, &u64)| {
            let session = Some(Session { client: seq % 2, seq });
            let (key, value) = ("k".to_owned(), Value::Null);
            Arc::new(LogRecord { epoch: *epoch, key, value, session, role: None })
        };
        let mut log = Log::default();
        log.extend((0..).zip(epochs).map(record).collect(), 0);
        log
    }

    #[test]
    fn the_end_of_an_epoch_is_found() {
        let log = log(&[1, 1, 3, 3, 3]);
        assert_eq!([0, 1, 2, 3, 4].map(|epoch| log.end_of(epoch)), [0, 2, 2, 5, 5]);
        assert_eq!([0, 1, 2, 3, 6].map(|offset| log.epoch_before(offset)), [0, 1, 1, 3, 0]);
    }

    #[test]
    fn look_up_finds_stored_messages() {
        let mut log = log(&[1, 1, 2, 2]);
        let sent = |seq| Session { client: 1, seq };
        assert_eq!(log.look_up(sent(3), 0), RequestStatus::New);
        log.rebuild_index(true);
        assert_eq!(log.look_up(sent(3), 0), RequestStatus::Answered(&3));
        assert_eq!(log.look_up(sent(1), 0), RequestStatus::Superseded);
        assert_eq!(log.look_up(sent(5), 0), RequestStatus::New);
        log.truncate(3);
        log.rebuild_index(true);
        assert_eq!(log.look_up(sent(3), 0), RequestStatus::New);
    }

    #[test]
    fn consumers_stop_before_open_transactions() {
        let mut log = Log::default();
        let mut push = |seq, role| {
            let (key, session) = ("k".to_owned(), Some(Session { client: seq, seq }));
            log.push(Arc::new(LogRecord { epoch: 1, key, value: seq.into(), session, role }));
            log.high = log.end();
            let seen = log.visible(0, log.stable()).map(|(_, record)| record.value.clone());
            serde_json::to_string(&seen.collect::<Vec<Value>>()).unwrap()
        };
        assert_eq!(push(1, Some(RecordRole::Step(0))), "[]");
        assert_eq!(push(2, Some(RecordRole::Step(0))), "[]");
        assert_eq!(push(3, None), "[]");
        assert_eq!(push(1, Some(RecordRole::Commit)), "[1]");
        assert_eq!(push(2, Some(RecordRole::Abort)), "[1,3]");
        let late = Session { client: 2, seq: 2 };
        assert_eq!(log.look_up(late, 1), RequestStatus::Superseded, "its marker is stored");
    }
}
