//! The fault `partition`: links between nodes are cut, in one or both directions.
//!
//! Like every fault, a partition is data in the plan. It is drawn before the run, begins and ends
//! in either world, and can be made smaller when a failing run is shrunk. Its links are a *grudge*:
//! for each node, the peers that it cannot hear. Clients still reach all nodes, so they can get
//! answers from both sides.

use crate::plan::nemesis::deck::Deck;
use crate::plan::nemesis::kind::{FaultActions, Kind};
use crate::plan::nemesis::{Aim, Cut, FaultOutcome, Grudge, Shape, alone};
use quorate_targets::node::NodeId;
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use std::iter;

/// A network partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Partition {
    /// The name of its shape: `halves`, `one`, `majorities-ring`, ...
    pub shape: String,
    /// The links that are cut.
    pub cut: Cut,
}

impl Kind for Partition {
    const NAME: &str = "partition";
    const ABOUT: &str = "network partitions: two halves, an isolated node or leader, a third, a majority ring, a bridge, or one-way cuts";
    const EVENTS: [&str; 2] = ["start-partition", "stop-partition"];

    /// Shapes are dealt like cards, so that even a short run has different ones.
    fn draw(nodes: &[NodeId], rng: &mut ChaCha8Rng) -> impl Iterator<Item = Self> {
        let shapes = Shape::ALL.into_iter().filter(|shape| shape.nodes_min() <= nodes.len());
        let mut deck = Deck::new(shapes);
        iter::from_fn(move || {
            let shape = deck.deal(rng)?;
            Some(Partition { shape: shape.name().into(), cut: shape.cut(nodes, rng) })
        })
    }

    fn aim(&mut self) -> Option<&mut Aim> {
        None
    }

    fn aim_at_leader(&mut self) {
        *self = Partition { shape: Shape::LeaderAlone.name().into(), cut: Cut::LeaderAlone };
    }

    fn replace_leader_target(&mut self, node: NodeId, members: &[NodeId]) {
        if self.cut == Cut::LeaderAlone {
            let cut = Cut::Grudge(alone(node, members));
            *self = Partition { shape: Shape::One.name().into(), cut };
        }
    }

    /// Returns variants with fewer cut links. Each isolates a single node instead, or lets one node
    /// hear all others again.
    fn simpler(&self, members: &[NodeId]) -> Vec<Partition> {
        let Cut::Grudge(grudge) = &self.cut else { return Vec::new() };
        let isolating = members.iter().filter(|_| members.len() > 2);
        let isolating = isolating.map(|node| alone(*node, members));
        let fewer = grudge.keys().map(|node| {
            let mut fewer = grudge.clone();
            fewer.remove(node);
            fewer
        });
        let links = |grudge: &Grudge| -> usize { grudge.values().map(Vec::len).sum() };
        let is_simpler = |other: &Grudge| !other.is_empty() && links(other) < links(grudge);
        let simpler = isolating.chain(fewer).filter(is_simpler);
        simpler.map(|it| Partition { shape: "shrunk".into(), cut: Cut::Grudge(it) }).collect()
    }

    fn fit(&mut self, size: u16) -> bool {
        let Cut::Grudge(grudge) = &mut self.cut else { return true };
        for unheard in grudge.values_mut() {
            unheard.retain(|node| node.0 <= size);
        }
        grudge.retain(|node, unheard| node.0 <= size && !unheard.is_empty());
        !grudge.is_empty()
    }

    /// Finds the leader only now, because the plan cannot know it.
    async fn begin(&self, actions: &mut impl FaultActions) -> Option<FaultOutcome> {
        let members = actions.members();
        let grudge = match &self.cut {
            Cut::Grudge(grudge) => grudge.clone(),
            Cut::LeaderAlone => alone(actions.leader().await?, &members),
        };
        let is_link = |to, from| to != from && members.contains(to) && members.contains(from);
        if !grudge.iter().any(|(to, unheard)| unheard.iter().any(|from| is_link(to, from))) {
            return Some(FaultOutcome::Skipped("it cuts no link of this cluster".into()));
        }
        Some(actions.partition(&grudge).await)
    }

    async fn end(actions: &mut impl FaultActions) -> FaultOutcome {
        actions.heal().await
    }
}
