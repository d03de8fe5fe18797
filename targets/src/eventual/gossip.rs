//! Failure detection by gossip.
//!
//! (`DeCandia` et al. 2007, section 4.8.3; van Renesse et al., *A Gossip-Style Failure Detection
//! Service*, 1998.) Each node counts its own heartbeats, and sends a random other node the latest
//! heartbeats that it has heard of. A node that has not been heard of for a while is suspected, and
//! others stand in for it. A suspicion is local, may be wrong, and costs only a detour. Time is
//! measured in the node's own rounds of gossip, not by the clock, which may jump.

use super::message::{Beat, Message, Timer};
use super::{Cx, Eventual};
use crate::node::{Config, NodeId};
use rand::RngExt;
use std::collections::BTreeMap;

/// The latest heartbeat of each node.
#[derive(Clone, Debug)]
pub(super) struct Detector {
    id: NodeId,
    suspect_after: u64,
    /// The number of rounds of gossip so far.
    ticks: u64,
    heard: BTreeMap<NodeId, (Beat, u64)>,
}

impl Detector {
    pub(super) fn new(config: &Config, suspect_after: u64) -> Detector {
        let heard = config.members.iter().map(|id| (*id, (Beat::default(), 0))).collect();
        Detector { id: config.id, suspect_after, ticks: 0, heard }
    }

    /// Checks whether a node is considered alive. A node that has just started suspects no other.
    pub(super) fn is_alive(&self, node: NodeId) -> bool {
        let since = self.heard.get(&node).map_or(0, |(_, tick)| *tick);
        node == self.id || self.ticks - since <= self.suspect_after
    }

    /// Records a message from a node.
    pub(super) fn record_message(&mut self, node: NodeId) {
        if let Some((_, tick)) = self.heard.get_mut(&node) {
            *tick = self.ticks;
        }
    }

    fn beat(&mut self, boot: u64) {
        self.ticks += 1;
        self.heard.insert(self.id, (Beat { boot, count: self.ticks }, self.ticks));
    }
}

impl Eventual {
    /// Returns a random other node; `None` if there is none.
    pub(super) fn random_peer(&self, cx: &mut Cx<'_>) -> Option<NodeId> {
        let peers: Vec<NodeId> = self.config.peers().collect();
        (!peers.is_empty()).then(|| peers[cx.rng().random_range(0..peers.len())])
    }

    pub(super) fn on_gossip_due(&mut self, cx: &mut Cx<'_>) {
        self.detector.beat(self.boots);
        if let Some(peer) = self.random_peer(cx) {
            let beats =
                self.detector.heard.iter().map(|(node, (beat, _))| (*node, *beat)).collect();
            self.send(peer, Message::Gossip { beats, time: self.clock.latest() }, cx);
        }
        self.rearm(Timer::Gossip, cx);
    }

    pub(super) fn on_gossip(&mut self, beats: &[(NodeId, Beat)], time: u64) {
        self.clock.observe(time);
        for (node, beat) in beats {
            if *node != self.config.id
                && let Some(heard) = self.detector.heard.get_mut(node)
                && *beat > heard.0
            {
                *heard = (*beat, self.detector.ticks);
            }
        }
    }
}
