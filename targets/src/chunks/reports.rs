//! Reports of the nodes to the master, which finds failed nodes, lost copies and garbage in them.
//!
//! As in HDFS, a node reports to every replica of the master, so that a new master knows at once
//! who is alive. A report may be old, and its receiver may be deposed without knowing it. So an
//! order to delete names a recorded version, and removes only a copy below it. Such an order stays
//! correct, whoever sends it and however late it arrives.

use super::master::{Change, ChunkId, Master};
use super::{Chunks, Cx, Message};
use crate::bugs::Bug;
use crate::node::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The number of beats between two reports.
const REPORT_EVERY: u64 = 2;
/// The number of beats without a message after which a node counts as failed.
const NODE_TIMEOUT: u64 = 5;
/// With the bug `two-janitors`, the number of beats for which a deposed master continues.
const DEPOSED_BEATS: u64 = 20;

/// The state of a copy in a report.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReportedCopy {
    chunk: ChunkId,
    version: u64,
    fence: u64,
    length: usize,
}

/// The part of a master that is not replicated.
#[derive(Debug, Default)]
pub(super) struct Janitor {
    /// The beat at which each other node was last heard.
    pub(super) last_heard: BTreeMap<NodeId, u64>,
    /// When this node was deposed, and what it knew then (bug `two-janitors`).
    pub(super) deposed: Option<(u64, Master)>,
    /// The copies that were reported as being written while this node was not the master (bug
    /// `early-report`).
    queued: BTreeSet<(NodeId, ChunkId)>,
}

impl Chunks {
    /// Sends this node's report if one is due. As the master, also looks for failed nodes.
    pub(super) fn report(&mut self, cx: &mut Cx<'_>) {
        self.janitor.deposed.take_if(|(since, _)| self.beats > *since + DEPOSED_BEATS);
        if self.is_master() {
            self.watch_nodes(cx);
        }
        if !self.beats.is_multiple_of(REPORT_EVERY) {
            return;
        }
        let copies = self.copies.iter().filter_map(|(&chunk, copy)| {
            let needs_attention = match self.master.machine().chunks.get(chunk) {
                Some(known) if known.chain.contains(&self.id) => {
                    !known.is_closed || copy.fence > known.version
                }
                _ => copy.version > 0,
            };
            let (version, fence, length) = (copy.version, copy.fence, copy.records.len());
            needs_attention.then_some(ReportedCopy { chunk, version, fence, length })
        });
        let copies = Arc::new(copies.collect());
        for node in self.rules.members.clone() {
            self.send(node, Message::Report(Arc::clone(&copies)), cx);
        }
    }

    fn watch_nodes(&mut self, cx: &mut Cx<'_>) {
        let is_silent = |node: &NodeId| {
            let heard = self.janitor.last_heard.get(node).copied().unwrap_or(0);
            *node != self.id && self.beats - heard > NODE_TIMEOUT
        };
        let down: BTreeSet<NodeId> = self.rules.members.iter().copied().filter(is_silent).collect();
        if down != self.master.machine().down {
            self.changes.push(Change::Down(down));
        }
        for (node, chunk) in std::mem::take(&mut self.janitor.queued) {
            if self.master.machine().chunks.get(chunk).is_some_and(|known| known.is_closed) {
                self.send(node, Message::Delete { chunk, below: u64::MAX }, cx);
            }
        }
    }

    /// As the master, renews the versions that a node refuses, and has its garbage deleted.
    pub(super) fn on_report(&mut self, from: NodeId, copies: &[ReportedCopy], cx: &mut Cx<'_>) {
        for &ReportedCopy { chunk, version, fence, length } in copies {
            if let Some((_, old)) = &self.janitor.deposed
                && old.chunks.get(chunk).is_some_and(|known| !known.chain.contains(&from))
            {
                self.send(from, Message::Delete { chunk, below: u64::MAX }, cx);
            }
            if !self.is_master() {
                if self.rules.has(Bug::EarlyReport) && length < self.rules.chunk_records {
                    self.janitor.queued.insert((from, chunk));
                }
                continue;
            }
            let Some(known) = self.master.machine().chunks.get(chunk) else { continue };
            if known.chain.contains(&from) {
                if fence > known.version {
                    self.changes.push(Change::Renew { chunk, version: known.version });
                }
            } else if !self.rules.is_current(known, version) {
                self.send(from, Message::Delete { chunk, below: known.recorded }, cx);
            }
        }
    }
}
