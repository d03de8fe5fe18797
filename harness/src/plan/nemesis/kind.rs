//! The interface of a kind of fault: how to draw, apply, heal, shrink and describe it.

use crate::plan::nemesis::{Aim, FaultOutcome, Grudge, Packet};
use quorate_targets::clock_fault::ClockFault;
use quorate_targets::node::NodeId;
use rand_chacha::ChaCha8Rng;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// A kind of fault. Each has its own file, and a line in the list of [`faults`]. A value of the
/// type is one fault, as in the plan.
///
/// [`faults`]: crate::plan::nemesis::faults
#[expect(async_fn_in_trait, reason = "each world awaits its own I/O")]
pub trait Kind: Clone + PartialEq + Serialize + DeserializeOwned {
    /// Its name on the command line.
    const NAME: &str;
    /// Describes it in one line.
    const ABOUT: &str;
    /// The names of the events that inject and heal it.
    const EVENTS: [&str; 2];
    /// How nodes are inactive while it is active, if they are.
    const INACTIVITY: Option<Inactivity> = None;

    /// Draws faults without end, or none if the cluster is too small for any. Shapes and aims come
    /// from decks, so that none comes twice before all have come once.
    fn draw(nodes: &[NodeId], rng: &mut ChaCha8Rng) -> impl Iterator<Item = Self>;

    /// Returns its aim, unless it hits links instead of nodes.
    fn aim(&mut self) -> Option<&mut Aim>;

    /// Aims the fault at the leader.
    fn aim_at_leader(&mut self) {
        if let Some(aim) = self.aim() {
            *aim = Aim::Leader;
        }
    }

    /// Aims the fault at this node if it was aimed at the leader.
    fn replace_leader_target(&mut self, node: NodeId, _members: &[NodeId]) {
        if let Some(aim @ Aim::Leader) = self.aim() {
            *aim = Aim::Nodes(vec![node]);
        }
    }

    /// Returns smaller variants for shrinking, each without one node or some links.
    fn simpler(&self, _members: &[NodeId]) -> Vec<Self> {
        let Some(Aim::Nodes(nodes)) = self.clone().aim().cloned() else { return Vec::new() };
        let without = |out: &NodeId| {
            let mut simpler = self.clone();
            let rest = nodes.iter().copied().filter(|node| node != out).collect();
            *simpler.aim()? = Aim::Nodes(rest);
            Some(simpler)
        };
        if nodes.len() < 2 { Vec::new() } else { nodes.iter().filter_map(without).collect() }
    }

    /// Removes the nodes after the first `size`. Returns whether the fault still hits any node.
    fn fit(&mut self, size: u16) -> bool {
        let Some(Aim::Nodes(nodes)) = self.aim() else { return true };
        nodes.retain(|node| node.0 <= size);
        !nodes.is_empty()
    }

    /// Injects the fault. Does nothing and returns `None` if it is aimed at the leader and there
    /// is none.
    async fn begin(&self, actions: &mut impl FaultActions) -> Option<FaultOutcome>;

    /// Heals all faults of this kind.
    async fn end(actions: &mut impl FaultActions) -> FaultOutcome;
}

/// A period in which a node does nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Inactivity {
    /// Whether the node's process stays alive, only paused.
    pub stays_alive: bool,
    /// The state of the node when the period begins, and the event that ends it, for reports.
    pub words: [&'static str; 2],
}

/// The operations that a world offers to faults. They skip nodes that are not in a suitable
/// state; if no node is left, the outcome is `Skipped`.
#[expect(async_fn_in_trait, reason = "each world awaits its own I/O")]
pub trait FaultActions {
    /// Returns all nodes.
    fn members(&self) -> Vec<NodeId>;
    /// Returns the current leader.
    async fn leader(&mut self) -> Option<NodeId>;
    /// Kills nodes. All get the signal before this waits for any to exit.
    async fn kill(&mut self, nodes: &[NodeId]) -> FaultOutcome;
    /// Kills nodes and discards the data that they had not synced.
    async fn cut_power(&mut self, nodes: &[NodeId]) -> FaultOutcome;
    /// Restarts all nodes that are down.
    async fn start_stopped(&mut self) -> FaultOutcome;
    /// Pauses nodes.
    async fn pause(&mut self, nodes: &[NodeId]) -> FaultOutcome;
    /// Resumes all paused nodes.
    async fn resume(&mut self) -> FaultOutcome;
    /// Cuts these links and opens all others.
    async fn partition(&mut self, grudge: &Grudge) -> FaultOutcome;
    /// Opens all links.
    async fn heal(&mut self) -> FaultOutcome;
    /// Applies `packet` to messages from and to these nodes, and restores all others.
    async fn shape(&mut self, nodes: &[NodeId], packet: Packet) -> FaultOutcome;
    /// Restores the normal delivery of all messages.
    async fn unshape(&mut self) -> FaultOutcome;
    /// Applies a clock fault to nodes.
    async fn set_clocks(&mut self, nodes: &[NodeId], fault: ClockFault) -> FaultOutcome;

    /// Makes nodes `factor` times slower than usual, if they have service times.
    fn slow_down(&mut self, _nodes: &[NodeId], _factor: u64) -> FaultOutcome {
        FaultOutcome::Skipped("only simulated nodes can be slowed down".into())
    }

    /// Returns the nodes that an aim currently means; `None` if it is the leader and there is
    /// none.
    async fn resolve(&mut self, aim: &Aim) -> Option<Vec<NodeId>> {
        match aim {
            Aim::Nodes(nodes) => Some(nodes.clone()),
            Aim::Leader => self.leader().await.map(|leader| vec![leader]),
        }
    }
}
