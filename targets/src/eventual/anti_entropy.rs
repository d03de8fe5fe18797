//! Anti-entropy: replicas compare their data in the background (`DeCandia` et al. 2007, 4.7).
//!
//! A node sends the hashes below the root of its Merkle tree to a random other node. That node
//! answers with the hashes below each branch that differs. Then the first node sends the contents
//! of each leaf that differs, and finally cells are exchanged in both directions. Each message is
//! handled with the current data and without any memory of earlier ones, so lost, late and
//! duplicate messages do no harm.

use super::cell::Cell;
use super::merkle::{Tree, WIDTH, leaf_of};
use super::message::{Key, Message, Timer};
use super::{Cx, Eventual};
use crate::bugs::Bug;
use crate::node::NodeId;
use std::collections::BTreeMap;

/// The maximum number of cells in one message; the rest follows in the next comparison.
const CELLS_MAX: usize = 256;

impl Eventual {
    pub(super) fn on_anti_entropy_due(&mut self, cx: &mut Cx<'_>) {
        if !self.config.has(Bug::NoReadRepairNoAntiEntropy)
            && let Some(peer) = self.random_peer(cx)
        {
            let hashes = self.tree(peer).below(None);
            self.send(peer, Message::Compare { branch: None, hashes }, cx);
        }
        self.rearm(Timer::AntiEntropy, cx);
    }

    fn tree(&mut self, peer: NodeId) -> Tree {
        Tree::new(self.store.shared(self.config.id, peer))
    }

    pub(super) fn on_compare(
        &mut self,
        from: NodeId,
        branch: Option<u8>,
        hashes: &[u64],
        cx: &mut Cx<'_>,
    ) {
        let tree = self.tree(from);
        let mine = tree.below(branch);
        let pairs = (0_u8..WIDTH as u8).zip(mine.iter().zip(hashes));
        let differ: Vec<u8> = pairs.filter(|(_, (a, b))| a != b).map(|(n, _)| n).collect();
        if branch.is_none() {
            self.record_state(if differ.is_empty() {
                "Merkle trees were equal"
            } else {
                "Merkle trees differed"
            });
        }
        for number in differ {
            let message = match branch {
                None => {
                    let branch = Some(number);
                    Message::Compare { branch, hashes: tree.below(branch) }
                }
                Some(branch) => {
                    let leaf = branch.wrapping_mul(WIDTH as u8) + number;
                    Message::Leaf { leaf, entries: self.leaf(from, leaf).collect() }
                }
            };
            self.send(from, message, cx);
        }
    }

    fn leaf(&mut self, peer: NodeId, leaf: u8) -> impl Iterator<Item = (Key, u64)> {
        let shared = self.store.shared(self.config.id, peer);
        let here = shared.filter(move |(key, _)| leaf_of(key) == leaf);
        here.map(|(key, digest)| (key.clone(), digest))
    }

    pub(super) fn on_leaf(
        &mut self,
        from: NodeId,
        leaf: u8,
        entries: &[(Key, u64)],
        cx: &mut Cx<'_>,
    ) {
        let theirs: BTreeMap<&Key, u64> = entries.iter().map(|(key, hash)| (key, *hash)).collect();
        let mine: BTreeMap<Key, u64> = self.leaf(from, leaf).collect();
        let sent = mine.iter().filter(|(key, hash)| theirs.get(key) != Some(hash));
        let sent: Vec<Key> = sent.map(|(key, _)| key.clone()).take(CELLS_MAX).collect();
        let wanted = theirs.iter().filter(|(key, hash)| mine.get(**key) != Some(hash));
        let wanted: Vec<Key> = wanted.map(|(key, _)| (*key).clone()).take(CELLS_MAX).collect();
        self.send_cells(from, sent, wanted, cx);
    }

    pub(super) fn on_cells(
        &mut self,
        from: NodeId,
        cells: Vec<(Key, Cell)>,
        wanted: Vec<Key>,
        cx: &mut Cx<'_>,
    ) {
        let mut changed = false;
        for (key, cell) in cells {
            changed |= self.merge_update(key, &cell, cx);
        }
        if changed {
            self.record_state("a comparison transferred missing data");
        }
        self.send_cells(from, wanted, Vec::new(), cx);
    }

    fn send_cells(&mut self, to: NodeId, keys: Vec<Key>, wanted: Vec<Key>, cx: &mut Cx<'_>) {
        let cell = |key: Key| Some((key.clone(), self.store.get(&key)?.clone()));
        let cells: Vec<(Key, Cell)> = keys.into_iter().filter_map(cell).take(CELLS_MAX).collect();
        if !cells.is_empty() || !wanted.is_empty() {
            self.send(to, Message::Cells { cells, wanted }, cx);
        }
    }
}
