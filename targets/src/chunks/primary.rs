//! The primary of a chunk: it recovers the chunk for its version, orders appends and answers reads.
//!
//! Each request begins a *round*: all uncommitted records go down the chain, and the last node
//! reports back. A round that completes also makes up for earlier ones that were lost. It commits
//! its records, and proves that no node of the chain was fenced when it began. So no later version
//! had served by then, and a read may return the committed records. Closed chunks never change, and
//! are read without a round.
//!
//! A client may use any node, which forwards the request. A chunk that cannot serve at the moment
//! returns an error, and the client repeats its request.

use super::copies::{Batch, FileRecord};
use super::master::{Change, Chunk, ChunkId};
use super::{Chunks, Cx, Message};
use crate::api::kv::Session;
use crate::api::log::{Request, Response};
use crate::bugs::Bug;
use crate::node::RequestId;
use crate::replica::{OPEN_MAX, RequestOrigin};
use crate::sessions::RequestStatus;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A poll continues in the next chunk until it has this many records, or the file ends.
pub const POLL_MIN: usize = 32;
/// With the bug `no-up-thru`, the number of beats between two attempts to record a version.
const RECORD_EVERY: u64 = 5;

/// A client's request on its way through the chunks of a file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Call {
    origin: RequestOrigin,
    file: String,
    op: Op,
}

/// An operation on a file.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Op {
    /// Appends a record.
    Append(Value, Option<Session>),
    /// Reads on from this offset, after these records of earlier chunks.
    Read(u64, Vec<(u64, Value)>),
}

/// The state of a primary for one version of a chunk.
#[derive(Debug, Default)]
pub(super) struct Lease {
    pub(super) version: u64,
    /// The number of records that the whole chain has; absent until a round has completed.
    committed: Option<usize>,
    /// The calls that wait for a round: its number, the call, and the offset of an append.
    waiting: Vec<(u64, Call, Option<u64>)>,
}

impl Chunks {
    fn chunk(&self, chunk: ChunkId) -> &Chunk {
        &self.master.machine().chunks[chunk]
    }

    /// Returns the number of committed records if this node may serve the chunk as its primary.
    pub(super) fn committed(&self, chunk: ChunkId) -> Option<usize> {
        let lease = self.leases.get(&chunk)?;
        let is_recorded = self.chunk(chunk).recorded == lease.version;
        lease.committed.filter(|_| is_recorded || self.rules.has(Bug::NoUpThru))
    }

    /// Returns the version of a chunk for which this node should hold the lease. After a restart
    /// its replica of the master is old, but its fences are not.
    fn granted(&self, id: ChunkId) -> Option<u64> {
        let chunk = self.chunk(id);
        let is_fenced = || self.copies.get(&id).is_some_and(|copy| copy.fence > chunk.version);
        (!chunk.is_at_rest() && chunk.chain[0] == self.id && !is_fenced()).then_some(chunk.version)
    }

    /// Ends and begins leases according to the master's decisions.
    pub(super) fn update_leases(&mut self, cx: &mut Cx<'_>) {
        for chunk in self.leases.keys().copied().collect::<Vec<_>>() {
            self.end_fenced_lease(chunk, cx);
        }
        for chunk in 0..self.master.machine().chunks.len() {
            if let Some(version) = self.granted(chunk)
                && !self.leases.contains_key(&chunk)
            {
                self.leases.insert(chunk, Lease { version, ..Lease::default() });
                self.advance(chunk, cx);
            }
        }
    }

    /// Ends the lease of a chunk if it is no longer granted.
    pub(super) fn end_fenced_lease(&mut self, chunk: ChunkId, cx: &mut Cx<'_>) {
        if self.leases.get(&chunk).is_some_and(|lease| self.granted(chunk) != Some(lease.version))
            && let Some(lease) = self.leases.remove(&chunk)
        {
            for (_, call, offset) in lease.waiting {
                let reason = "the lease of the chunk has ended".to_owned();
                self.answer(&call, Response::Error { definite: offset.is_none(), reason }, cx);
            }
        }
    }

    /// Begins or repeats the step that a lease waits for.
    pub(super) fn advance(&mut self, chunk: ChunkId, cx: &mut Cx<'_>) {
        let Some(lease) = self.leases.get(&chunk) else { return };
        let version = lease.version;
        if self.held(chunk) < version {
            let holders = self.chunk(chunk).holders.iter().filter(|node| **node != self.id);
            // If this node's own copy is current, no other is needed.
            for node in [&self.id].into_iter().chain(holders).copied().collect::<Vec<_>>() {
                if self.held(chunk) < version {
                    self.send(node, Message::Fetch { chunk, version }, cx);
                }
            }
        } else if lease.committed != Some(self.records(chunk).len()) || !lease.waiting.is_empty() {
            self.begin_round(chunk, cx);
        }
        self.inform_master(chunk);
    }

    /// Adopts the first current copy that arrives, and sends it down the chain.
    pub(super) fn on_fetched(&mut self, held: u64, batch: &Batch, cx: &mut Cx<'_>) {
        let Batch { chunk, version, .. } = *batch;
        if self.leases.get(&chunk).is_some_and(|lease| lease.version == version)
            && self.held(chunk) < version
            && self.rules.is_current(self.chunk(chunk), held)
            && self.write(batch, cx)
        {
            self.begin_round(chunk, cx);
        }
    }

    fn begin_round(&mut self, chunk: ChunkId, cx: &mut Cx<'_>) {
        let Some(lease) = self.leases.get(&chunk) else { return };
        let (version, from) = (lease.version, lease.committed.unwrap_or(0));
        let Some(records) = self.load(chunk, from, usize::MAX, cx) else { return };
        let mut rest = self.chunk(chunk).chain.clone();
        rest.rotate_left(1);
        if rest.len() == 1 {
            // No message waits for the disk then, and those of the master would not.
            cx.sync();
        }
        self.round += 1;
        self.pass_on(self.round, &rest, Batch { chunk, version, from, records }, cx);
    }

    /// Handles the end of a round: commits its records, and answers the calls that waited for it.
    pub(super) fn on_written(
        &mut self,
        chunk: ChunkId,
        version: u64,
        round: u64,
        length: usize,
        cx: &mut Cx<'_>,
    ) {
        let Some(lease) = self.leases.get_mut(&chunk).filter(|it| it.version == version) else {
            return;
        };
        let (before, committed) = (lease.committed, length.max(lease.committed.unwrap_or(0)));
        lease.committed = Some(committed);
        let count = lease.waiting.partition_point(|(needed, ..)| *needed <= round);
        for (_, call, offset) in lease.waiting.drain(..count).collect::<Vec<_>>() {
            match offset {
                Some(_) => self.answer(&call, Response::Sent { offset }, cx),
                None => self.read(chunk, committed, call, cx),
            }
        }
        // No client waits for a closed chunk, so the next beat records many in one command.
        if before != Some(committed) && !self.chunk(chunk).is_closed {
            self.inform_master(chunk);
        }
    }

    /// Asks the master to record a version that is on its whole chain, or to close a full chunk.
    fn inform_master(&mut self, chunk: ChunkId) {
        let Some(&Lease { version, committed: Some(committed), .. }) = self.leases.get(&chunk)
        else {
            return;
        };
        let known = self.chunk(chunk);
        if known.recorded != version {
            if !self.rules.has(Bug::NoUpThru) || self.beats.is_multiple_of(RECORD_EVERY) {
                self.changes.push(Change::Record { chunk, version, chain: known.chain.clone() });
            }
        } else if committed >= self.rules.chunk_records {
            let sessions = self.records(chunk).iter().map(|record| record.session).collect();
            self.changes.push(Change::Close { chunk, sessions });
        }
    }

    /// Handles a request from a client of this node.
    pub(super) fn serve(&mut self, id: RequestId, request: Request, cx: &mut Cx<'_>) {
        let (file, op) = match request {
            Request::Send { key, value, session } => (key, Op::Append(value, session)),
            Request::Poll { key, from } => (key, Op::Read(from, Vec::new())),
            Request::Assign { key, from } => return cx.reply(id, Response::Assigned { key, from }),
            Request::Transact { .. } | Request::Subscribe { .. } | Request::Consume { .. } => {
                let reason = "files have neither transactions nor consumer groups".to_owned();
                return cx.reply(id, Response::Error { definite: true, reason });
            }
        };
        let origin = self.open_requests.begin(id);
        self.forward(Call { origin, file, op }, cx);
    }

    /// Returns the chunk that a call needs next, according to this node's replica of the master.
    fn locate(&self, call: &Call) -> Option<ChunkId> {
        let chunks = &self.master.machine().files.get(&call.file)?.chunks;
        let Op::Read(from, _) = call.op else { return chunks.last().copied() };
        chunks.get(from as usize / self.rules.chunk_records).or(chunks.last()).copied()
    }

    fn forward(&mut self, call: Call, cx: &mut Cx<'_>) {
        let Some(chunk) = self.locate(&call) else {
            // A read also creates the file, because only a primary can confirm that it is empty.
            self.changes.push(Change::Create(call.file.clone()));
            return self.refuse(&call, "the file is being created", cx);
        };
        self.send(self.chunk(chunk).chain[0], Message::Forward(call), cx);
    }

    /// Executes a call as the primary of its chunk.
    pub(super) fn execute(&mut self, call: Call, cx: &mut Cx<'_>) {
        let Some(chunk) = self.locate(&call) else {
            return self.refuse(&call, "the primary does not know the file yet", cx);
        };
        let known = self.chunk(chunk);
        if known.is_closed && self.rules.is_current(known, self.held(chunk)) {
            return self.read(chunk, self.rules.chunk_records, call, cx);
        }
        let Some(committed) = self.committed(chunk) else {
            return self.refuse(&call, "the chunk has no primary at the moment", cx);
        };
        if self.leases[&chunk].waiting.len() >= OPEN_MAX {
            return self.refuse(&call, "too many requests are pending", cx);
        }
        let offset = match &call.op {
            Op::Append(value, session) => match self.append(chunk, value, *session, cx) {
                Ok(offset) => Some(offset),
                Err(response) => return self.answer(&call, response, cx),
            },
            Op::Read(..) if self.rules.has(Bug::OldPrimary) => {
                return self.read(chunk, committed, call, cx);
            }
            Op::Read(..) => None,
        };
        if let Some(lease) = self.leases.get_mut(&chunk) {
            lease.waiting.push((self.round + 1, call, offset));
        }
        self.begin_round(chunk, cx);
    }

    /// Adds a record to the primary's copy, unless the file has it already. Returns its offset, or
    /// a response that needs no round.
    fn append(
        &mut self,
        chunk: ChunkId,
        value: &Value,
        session: Option<Session>,
        cx: &mut Cx<'_>,
    ) -> Result<u64, Response> {
        let unknown = |why: &str| Err(Response::Error { definite: false, reason: why.to_owned() });
        let (known, records) = (self.chunk(chunk), self.records(chunk));
        let (first, from) = (known.first, records.len());
        if let Some(session) = session {
            if let Some(position) = records.iter().position(|it| it.session == Some(session)) {
                return Ok(first + position as u64);
            }
            match self.master.machine().files[&known.file].sessions.look_up(session) {
                RequestStatus::New => {}
                RequestStatus::Answered(at) => return Err(Response::Sent { offset: Some(*at) }),
                _ => return unknown("the session has expired, or has sent a later request"),
            }
        }
        if from >= self.rules.chunk_records {
            return unknown("the chunk is being closed");
        }
        let records = vec![FileRecord::new(value.clone(), session)];
        self.write(&Batch { chunk, version: self.held(chunk), from, records }, cx);
        Ok(first + from as u64)
    }

    /// Reads a chunk up to the position `end`, and continues in the next one if necessary.
    fn read(&mut self, chunk: ChunkId, end: usize, mut call: Call, cx: &mut Cx<'_>) {
        let Chunk { first, is_closed, .. } = *self.chunk(chunk);
        let Op::Read(from, found) = &mut call.op else { return };
        let start = from.saturating_sub(first).min(end as u64);
        // The answer to an earlier call may have discarded the copy.
        let records = self.load(chunk, start as usize, end, cx).filter(|_| self.held(chunk) > 0);
        let Some(records) = records else {
            return self.refuse(&call, "the primary's copy of the chunk is damaged", cx);
        };
        found.extend((first + start..).zip(records.iter().map(|record| record.value.clone())));
        if end < self.rules.chunk_records || found.len() >= POLL_MIN {
            let (key, messages) = (call.file.clone(), std::mem::take(found));
            self.answer(&call, Response::Polled { key, messages }, cx);
        } else if is_closed {
            *from = (*from).max(first + end as u64);
            self.forward(call, cx);
        } else {
            // The next chunk may already have records.
            self.refuse(&call, "the chunk is being closed", cx);
        }
    }

    /// Answers a call that had no effect. If an append was forwarded, a duplicate may have one.
    fn refuse(&mut self, call: &Call, why: &str, cx: &mut Cx<'_>) {
        let definite = call.origin.node == self.id || matches!(call.op, Op::Read(..));
        self.answer(call, Response::Error { definite, reason: why.to_owned() }, cx);
    }

    fn answer(&mut self, call: &Call, response: Response, cx: &mut Cx<'_>) {
        self.send(call.origin.node, Message::Answer { to: call.origin, response }, cx);
    }
}
