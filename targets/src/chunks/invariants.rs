//! Safety properties of the file store, checked after every event of a simulation.
//!
//! * *Copies agree*: a committed record is at its position in every copy of its version that
//!   reaches that far, and in every copy of a later version.
//! * *Committed records are durable*: they are on the disks of the whole chain.
//! * *Versions never fall*.
//! * *One lease at a time*: when a version begins to serve, a node of the previous chain has a
//!   fence against the previous version on its disk.
//! * *Only garbage is deleted*: the master deletes no current copy.
//!
//! With `accept-quorum=1`, a master may act on a decision and forget it in a power failure before
//! any message has left. So its decisions count when another node has learned them.

use super::copies::FileRecord;
use super::master::ChunkId;
use super::{Chunks, Record};
use crate::node::{Effect, NodeId};
use crate::replica::Index;
use crate::sim::{Checked, CoverageCounters, NodeEvent, Observer, View};
use std::collections::BTreeMap;
use std::sync::Arc;

const CLOSED: &str = "a chunk was closed";
const NEW_PRIMARY: &str = "a chunk got a new primary";
const NEW_COPY: &str = "a node got a copy of a chunk with committed records";
const GARBAGE: &str = "an old copy was deleted";
const DAMAGED: &str = "a checksum revealed a damaged copy";

/// The observer that checks the invariants of a simulated cluster.
#[derive(Debug, Default)]
pub struct Invariants {
    chunks: BTreeMap<ChunkId, ChunkFacts>,
    /// The last decision of the master that any node has applied, and that a follower has.
    applied: Index,
    learned: Index,
    /// The last decision that each node had applied after its previous step.
    by_node: BTreeMap<NodeId, Index>,
    counters: CoverageCounters,
}

/// What is known about a chunk.
#[derive(Debug, Default)]
struct ChunkFacts {
    version: u64,
    recorded: u64,
    /// The latest version that has served, and its chain.
    served: (u64, Vec<NodeId>),
    /// The committed records, each with the version in which it was first seen as committed.
    committed: Vec<(Arc<FileRecord>, u64)>,
}

/// Checks whether a node's disk has a fence against this version, or `length` records of it.
fn is_on_disk(
    view: &View<'_, Chunks>,
    node: NodeId,
    (chunk, version): (ChunkId, u64),
    length: usize,
) -> bool {
    view.journal(node).rev().any(|record| {
        matches!(record, Record::Store { fence, batch } if batch.chunk == chunk
            && (*fence > version || batch.version == version && batch.end() >= length))
    })
}

impl Invariants {
    fn check_versions(&mut self, node: &Chunks) -> Checked {
        let applied = node.master.applied();
        // A master that steps down still has the decisions that only it knows.
        let is_new = self.by_node.insert(node.id, applied) != Some(applied);
        let is_learned = is_new && applied > self.learned && !node.is_master();
        if applied <= self.applied && !is_learned {
            return Ok(());
        }
        self.applied = self.applied.max(applied);
        for (id, chunk) in node.master.machine().chunks.iter().enumerate() {
            let facts = self.chunks.entry(id).or_default();
            facts.recorded = facts.recorded.max(chunk.recorded);
            if !is_learned {
                continue;
            }
            let (before, now) =
                (std::mem::replace(&mut facts.version, chunk.version), chunk.version);
            if now < before {
                let detail = format!("chunk {id} went from version {before} back to {now}");
                return Err(("versions never fall", detail));
            }
        }
        if is_learned {
            self.learned = applied;
        }
        Ok(())
    }

    /// Compares a copy with the committed records. Values may rot, but their checksums do not.
    fn check_copy(&self, node: &Chunks, chunk: ChunkId) -> Checked {
        let (version, records) = (node.held(chunk), node.records(chunk));
        let committed = self.chunks.get(&chunk).map_or(&[][..], |facts| &facts.committed);
        for (position, (known, since)) in committed.iter().enumerate() {
            let differs = |own: &Arc<FileRecord>| {
                version >= *since && (own.checksum, own.session) != (known.checksum, known.session)
            };
            if records.get(position).map_or(version > *since, differs) {
                let detail = format!(
                    "{} has version {version} of chunk {chunk} without {}, which version {since} \
                     committed at position {position}",
                    node.id, known.value
                );
                return Err(("copies agree", detail));
            }
        }
        Ok(())
    }

    fn check_record(&mut self, node: &Chunks, record: &Record) -> Checked {
        match record {
            Record::Store { batch, .. } => {
                let facts = self.chunks.entry(batch.chunk).or_default();
                if batch.from < facts.committed.len().min(batch.end())
                    && !facts.served.1.contains(&node.id)
                {
                    self.counters.hit(NEW_COPY);
                }
                return self.check_copy(node, batch.chunk);
            }
            Record::Discard { is_damaged: true, .. } => self.counters.hit(DAMAGED),
            Record::Discard { chunk, version, .. } => {
                if *version >= self.chunks.entry(*chunk).or_default().recorded {
                    let id = node.id;
                    let detail =
                        format!("{id} deleted the current version {version} of chunk {chunk}");
                    return Err(("only garbage is deleted", detail));
                }
                self.counters.hit(GARBAGE);
            }
            Record::Master(_) => {}
        }
        Ok(())
    }

    fn check_lease(&mut self, view: &View<'_, Chunks>, node: &Chunks, chunk: ChunkId) -> Checked {
        let Some(length) = node.committed(chunk) else { return Ok(()) };
        let (version, chain) = (node.held(chunk), &node.master.machine().chunks[chunk].chain);
        let facts = self.chunks.entry(chunk).or_default();
        let (old, old_chain) = &facts.served;
        if version > *old {
            let is_fenced = |member: &NodeId| is_on_disk(view, *member, (chunk, *old), usize::MAX);
            if *old > 0 && !old_chain.iter().any(is_fenced) {
                let detail =
                    format!("versions {old} and {version} of chunk {chunk} can both serve");
                return Err(("one lease at a time", detail));
            }
            if *old > 0 && old_chain[0] != node.id {
                self.counters.hit(NEW_PRIMARY);
            }
            facts.served = (version, chain.clone());
        }
        if length <= facts.committed.len() {
            return Ok(());
        }
        match chain.iter().find(|member| !is_on_disk(view, **member, (chunk, version), length)) {
            // A primary without a chain commits at once, and its answers wait for the disk.
            Some(_) if chain.len() == 1 => return Ok(()),
            Some(member) => {
                let detail = format!(
                    "record {length} of chunk {chunk} is committed, but not on the disk of {member}"
                );
                return Err(("committed records are durable", detail));
            }
            None if length == node.rules.chunk_records => self.counters.hit(CLOSED),
            None => {}
        }
        let new = node.records(chunk).iter().take(length).skip(facts.committed.len());
        facts.committed.extend(new.map(|record| (Arc::clone(record), version)));
        Ok(())
    }
}

impl Observer<Chunks> for Invariants {
    fn after(
        &mut self,
        view: &View<'_, Chunks>,
        id: NodeId,
        event: &NodeEvent<'_, Chunks>,
    ) -> Checked {
        let (Some(node), NodeEvent::Stepped(effects)) = (view.node(id), event) else {
            self.applied = self.learned;
            return Ok(());
        };
        self.check_versions(node)?;
        for effect in *effects {
            if let Effect::Append(record) = effect {
                self.check_record(node, record)?;
            }
        }
        if node.master.applied() > self.learned {
            return Ok(());
        }
        node.leases.keys().try_for_each(|chunk| self.check_lease(view, node, *chunk))
    }

    fn coverage(&self) -> CoverageCounters {
        self.counters.with(&[CLOSED, NEW_PRIMARY, NEW_COPY, GARBAGE, DAMAGED])
    }
}
