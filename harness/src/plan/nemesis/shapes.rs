//! The shapes of partitions, and the nodes that other faults hit: pure functions of the members
//! and a random stream.
//!
//! The shapes are Jepsen's (`jepsen.nemesis`, `jepsen.nemesis.combined`), plus one-way shapes, in
//! which messages get through in one direction only. Shapes that make no sense for the size of
//! the cluster, such as a ring of two nodes, are not used.

use crate::plan::nemesis::deck::Deck;
use crate::plan::nemesis::{Aim, Cut, Grudge};
use quorate_targets::node::NodeId;
use rand::seq::SliceRandom;
use rand::{Rng, RngExt};
use std::collections::{BTreeMap, BTreeSet};

/// The largest ring whose majorities are computed exactly; in larger ones they are random.
const EXACT_RING_MAX: usize = 5;

/// Returns the size of a majority of `n` nodes.
fn majority(n: usize) -> usize {
    n / 2 + 1
}

quorate_checkers::named_enum! {
    /// The shape of a partition.
    pub enum Shape {
        /// Two random halves. If the number of nodes is odd, one half is a majority.
        Halves = "halves",
        /// One random node is isolated.
        One = "one",
        /// A random minority is isolated: as many nodes as possible, but less than a third.
        MinorityThird = "minority-third",
        /// Each node hears a majority. In clusters of up to five nodes, no two hear the same one.
        MajoritiesRing = "majorities-ring",
        /// Two halves that are connected only by one node, which reaches both.
        Bridge = "bridge",
        /// One random node receives nothing but can still send.
        Deaf = "deaf",
        /// One random node can still receive, but no other node receives its messages.
        Mute = "mute",
        /// One of two random halves does not hear the other.
        OneWayHalves = "one-way-halves",
        /// The leader is isolated.
        LeaderAlone = "leader-alone",
    }
}

impl Shape {
    /// Returns the smallest cluster in which it differs from the other shapes.
    pub fn nodes_min(self) -> usize {
        match self {
            Shape::Halves | Shape::Deaf | Shape::LeaderAlone => 2,
            Shape::MajoritiesRing | Shape::Bridge | Shape::Mute => 3,
            Shape::One | Shape::OneWayHalves => 4, // smaller clusters: same as another shape
            Shape::MinorityThird => 7,             // smaller clusters: same as `One`
        }
    }

    /// Returns the links that it cuts between `nodes`, which must be at least
    /// [`Shape::nodes_min`].
    pub fn cut(self, nodes: &[NodeId], rng: &mut impl Rng) -> Cut {
        let mut order = nodes.to_vec();
        order.shuffle(rng);
        Cut::Grudge(match self {
            Shape::Halves => apart(&order, order.len() / 2),
            Shape::One => apart(&order, 1),
            Shape::MinorityThird => apart(&order, (order.len() - 1) / 3),
            Shape::MajoritiesRing if order.len() <= EXACT_RING_MAX => exact_ring(&order),
            Shape::MajoritiesRing => random_ring(&order, rng),
            Shape::Bridge => apart(&order[1..], (order.len() - 1) / 2),
            Shape::Deaf => deaf(&order[..1], &order[1..]),
            Shape::Mute => deaf(&order[1..], &order[..1]),
            Shape::OneWayHalves => {
                let (small, large) = order.split_at(order.len() / 2);
                if rng.random() { deaf(small, large) } else { deaf(large, small) }
            }
            Shape::LeaderAlone => return Cut::LeaderAlone,
        })
    }
}

/// Returns the grudge that separates `one` from the other members in both directions.
pub fn alone(one: NodeId, members: &[NodeId]) -> Grudge {
    let others = members.iter().copied().filter(|other| *other != one);
    apart(&[one].into_iter().chain(others).collect::<Vec<_>>(), 1)
}

/// Returns the grudge in which no listener hears any speaker.
fn deaf(listeners: &[NodeId], speakers: &[NodeId]) -> Grudge {
    let mut speakers = speakers.to_vec();
    speakers.sort_unstable();
    listeners.iter().map(|node| (*node, speakers.clone())).collect()
}

/// Returns the grudge that separates the first `size` nodes from the rest.
fn apart(nodes: &[NodeId], size: usize) -> Grudge {
    let (left, right) = nodes.split_at(size);
    let mut grudge = deaf(left, right);
    grudge.extend(deaf(right, left));
    grudge
}

/// Arranges the nodes in a ring, in which each node hears the majority that is centred on it.
/// Every node has a different centre and so a different majority. If majorities have an even
/// size, some links are cut in one direction only.
fn exact_ring(circle: &[NodeId]) -> Grudge {
    let (n, size) = (circle.len(), majority(circle.len()));
    let around = |middle: usize| -> BTreeSet<NodeId> {
        (0..size).map(|i| circle[(middle + n - size / 2 + i) % n]).collect()
    };
    let hears = circle.iter().enumerate().map(|(i, node)| (*node, around(i))).collect();
    invert(&hears)
}

/// Adds links where they are needed most until every node hears a majority. Links work in both
/// directions. With many nodes, equal majorities are unlikely but possible.
fn random_ring(nodes: &[NodeId], rng: &mut impl Rng) -> Grudge {
    let mut hears: BTreeMap<NodeId, BTreeSet<NodeId>> =
        nodes.iter().map(|node| (*node, BTreeSet::from([*node]))).collect();
    loop {
        let mut order = nodes.to_vec();
        order.shuffle(rng);
        order.sort_by_key(|node| hears[node].len()); // stable: ties stay random
        let isolated = order[0];
        if hears[&isolated].len() >= majority(nodes.len()) {
            return invert(&hears);
        }
        if let Some(peer) = order.iter().find(|node| !hears[&isolated].contains(node)) {
            hears.entry(isolated).or_default().insert(*peer);
            hears.entry(*peer).or_default().insert(isolated);
        }
    }
}

/// Converts the nodes that each node hears to those that it does not hear.
fn invert(hears: &BTreeMap<NodeId, BTreeSet<NodeId>>) -> Grudge {
    let unheard = |heard: &BTreeSet<NodeId>| -> Vec<NodeId> {
        hears.keys().filter(|node| !heard.contains(node)).copied().collect()
    };
    let cut_off = hears.iter().filter(|(_, heard)| heard.len() < hears.len());
    cut_off.map(|(node, heard)| (*node, unheard(heard))).collect()
}

/// The nodes that a fault such as a kill or a pause hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NodeSelection {
    /// One random node.
    One,
    /// The largest number of random nodes that leaves a majority untouched.
    Minority,
    /// The smallest majority, of random nodes.
    Majority,
    /// All nodes.
    All,
    /// The leader.
    Leader,
}

impl NodeSelection {
    /// Returns a deck of those selections that differ from each other in a cluster of `n` nodes.
    pub(super) fn deck(all: &[NodeSelection], n: usize) -> Deck<NodeSelection> {
        Deck::new(all.iter().copied().filter(|selection| selection.nodes_min() <= n))
    }

    /// Returns the smallest cluster in which this differs from [`NodeSelection::One`] and
    /// [`NodeSelection::All`].
    pub fn nodes_min(self) -> usize {
        match self {
            NodeSelection::One => 1,
            NodeSelection::All | NodeSelection::Leader => 2,
            NodeSelection::Majority => 3,
            NodeSelection::Minority => 5,
        }
    }

    /// Draws the nodes.
    pub fn aim(self, nodes: &[NodeId], rng: &mut impl Rng) -> Aim {
        let count = match self {
            NodeSelection::One => 1,
            NodeSelection::Minority => nodes.len() - majority(nodes.len()),
            NodeSelection::Majority => majority(nodes.len()),
            NodeSelection::All => nodes.len(),
            NodeSelection::Leader => return Aim::Leader,
        };
        let mut order = nodes.to_vec();
        order.shuffle(rng);
        order.truncate(count);
        order.sort_unstable();
        Aim::Nodes(order)
    }
}

#[cfg(test)]
mod tests;
