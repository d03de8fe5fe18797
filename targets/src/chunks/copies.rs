//! The copies of chunks on one node, with their versions, fences and checksums.
//!
//! Within a version a copy only grows. The first write of a new version replaces it as a whole,
//! which removes records that the old chain never committed. Chunks are small, so we do not look
//! for the part that could stay.
//!
//! A record gets its checksum once, from the primary. Each node verifies it before the record
//! leaves its disk, for a client or for another copy; otherwise a repair would spread the damage
//! (Ganesan et al., *Redundancy Does Not Imply Fault Tolerance*, FAST 2017). The checksums of the
//! journal would stop the whole node, so the option `rot-every` changes records above them.

use super::master::ChunkId;
use super::{Chunks, Cx, Message, Record};
use crate::api::kv::Session;
use crate::bugs::Bug;
use crate::node::NodeId;
use rand::RngExt;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::sync::Arc;

/// A record of a file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct FileRecord {
    pub(super) value: Value,
    /// The session of its append, by which a repeated one is recognized.
    pub(super) session: Option<Session>,
    pub(super) checksum: u32,
}

impl FileRecord {
    pub(super) fn new(value: Value, session: Option<Session>) -> Arc<FileRecord> {
        Arc::new(FileRecord { checksum: checksum(&value), value, session })
    }
}

/// Returns the FNV-1a hash of a value's JSON.
fn checksum(value: &Value) -> u32 {
    let add = |sum: u32, byte| (sum ^ u32::from(byte)).wrapping_mul(0x0100_0193);
    value.to_string().bytes().fold(0x811c_9dc5, add)
}

/// Consecutive records of one version of a chunk.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Batch {
    pub(super) chunk: ChunkId,
    pub(super) version: u64,
    /// The position of the first record in the chunk.
    pub(super) from: usize,
    pub(super) records: Vec<Arc<FileRecord>>,
}

impl Batch {
    /// Returns the position after the last record.
    pub(super) fn end(&self) -> usize {
        self.from + self.records.len()
    }
}

/// A node's copy of a chunk.
#[derive(Debug, Default)]
pub(super) struct ChunkCopy {
    /// Its version; 0 if the node has no copy, but only remembers the fence.
    pub(super) version: u64,
    /// The lowest version that the node still accepts.
    pub(super) fence: u64,
    pub(super) records: Vec<Arc<FileRecord>>,
}

impl ChunkCopy {
    pub(super) fn store(&mut self, fence: u64, batch: Batch) {
        (self.version, self.fence) = (batch.version, fence);
        self.records.truncate(batch.from);
        self.records.extend(batch.records);
    }

    /// Deletes the records. The node then refuses their version, so that a late write cannot bring
    /// back a part of them.
    pub(super) fn discard(&mut self) {
        *self = ChunkCopy { fence: self.fence.max(self.version + 1), ..ChunkCopy::default() };
    }

    /// Returns the journal record that restores this copy from the position `from` on.
    pub(super) fn record(&self, chunk: ChunkId, from: usize) -> Record {
        let records = self.records[from..].to_vec();
        let batch = Batch { chunk, version: self.version, from, records };
        Record::Store { fence: self.fence, batch }
    }
}

impl Chunks {
    /// Writes a batch to this node's copy. Returns whether the node accepts it.
    pub(super) fn write(&mut self, batch: &Batch, cx: &mut Cx<'_>) -> bool {
        let (&Batch { chunk, version, from, .. }, rules) = (batch, &self.rules);
        let recorded = self.master.machine().chunks.get(chunk).map_or(0, |known| known.recorded);
        let copy = self.copies.entry(chunk).or_default();
        let is_new = version > copy.version;
        let skips_repair =
            is_new && rules.has(Bug::CameBack) && (1..recorded).contains(&copy.version);
        let replaces = is_new && !skips_repair && !rules.has(Bug::DivergentKept);
        let mut kept = if replaces { 0 } else { copy.records.len() };
        if version < copy.fence || from > kept && !rules.has(Bug::CameBack) {
            return false;
        }
        let new = batch.records.iter().skip(kept.saturating_sub(from)).filter(|_| !skips_repair);
        let records: Vec<_> = new.cloned().collect();
        if !is_new && records.is_empty() {
            return true;
        }
        copy.store(version, Batch { chunk, version, from: kept, records });
        let rots = rules.rot_every > 0 && self.id == rules.members[0] && !copy.records.is_empty();
        if rots && cx.rng().random_ratio(1, rules.rot_every) {
            let position = cx.rng().random_range(0..copy.records.len());
            let value = &mut Arc::make_mut(&mut copy.records[position]).value;
            *value = (value.as_i64().unwrap_or(0) ^ (1 << 20)).into();
            kept = kept.min(position);
        }
        let is_full = copy.records.len() >= rules.chunk_records;
        if rules.has(Bug::PageCache) || rules.has(Bug::SyncOnCloseOff) && is_full {
            cx.append(copy.record(chunk, kept));
        } else {
            cx.persist(copy.record(chunk, kept));
        }
        self.end_fenced_lease(chunk, cx);
        true
    }

    /// Sends a batch to the next node of its chain, or reports its arrival to the primary.
    pub(super) fn pass_on(&mut self, round: u64, rest: &[NodeId], batch: Batch, cx: &mut Cx<'_>) {
        let Batch { chunk, version, .. } = batch;
        let Some((next, rest)) = rest.split_first() else { return };
        let message = match rest {
            [] => Message::Written { chunk, version, round, length: batch.end() },
            _ => Message::Write { round, rest: rest.to_vec(), batch },
        };
        self.send(*next, message, cx);
    }

    /// Refuses older versions from now on, and sends this node's copy to the new primary.
    pub(super) fn on_fetch(
        &mut self,
        primary: NodeId,
        chunk: ChunkId,
        version: u64,
        cx: &mut Cx<'_>,
    ) {
        let copy = self.copies.entry(chunk).or_default();
        if version > copy.fence {
            copy.fence = version;
            cx.persist(copy.record(chunk, copy.records.len()));
            self.end_fenced_lease(chunk, cx);
        }
        let mut end = self.records(chunk).len();
        if self.rules.has(Bug::HoleBehindMark) {
            end = self.first_damaged(self.records(chunk)).unwrap_or(end);
        }
        if let Some(records) = self.load(chunk, 0, end, cx) {
            let batch = Batch { chunk, version, from: 0, records };
            self.send(primary, Message::Fetched { held: self.held(chunk), batch }, cx);
        }
    }

    /// Returns the records of a copy from `from` up to `end`, or discards it if one is damaged.
    pub(super) fn load(
        &mut self,
        chunk: ChunkId,
        from: usize,
        end: usize,
        cx: &mut Cx<'_>,
    ) -> Option<Vec<Arc<FileRecord>>> {
        let records: Vec<_> = self.records(chunk).iter().take(end).skip(from).cloned().collect();
        if self.first_damaged(&records).is_some() {
            self.discard(chunk, true, cx);
            return None;
        }
        Some(records)
    }

    fn first_damaged(&self, records: &[Arc<FileRecord>]) -> Option<usize> {
        let damaged = records.iter().position(|record| checksum(&record.value) != record.checksum);
        damaged.filter(|_| !self.rules.has(Bug::NoChecksums))
    }

    pub(super) fn on_delete(&mut self, chunk: ChunkId, below: u64, cx: &mut Cx<'_>) {
        if (1..below).contains(&self.held(chunk)) {
            self.discard(chunk, false, cx);
        }
    }

    fn discard(&mut self, chunk: ChunkId, is_damaged: bool, cx: &mut Cx<'_>) {
        cx.persist(Record::Discard { chunk, version: self.held(chunk), is_damaged });
        self.copies.entry(chunk).or_default().discard();
        self.end_fenced_lease(chunk, cx);
    }
}
