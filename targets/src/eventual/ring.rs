//! Consistent hashing with virtual nodes (`DeCandia` et al. 2007, sections 4.2 and 4.3).
//!
//! Each node has several positions on a ring of hashes. The homes of a key are the first N
//! *different* nodes after its own position. The nodes after them stand in for homes that do not
//! answer. All nodes compute the same ring from the list of members.

use super::message::Key;
use crate::node::NodeId;
use crate::seed::hash;

/// The positions of the nodes on the ring.
#[derive(Clone, Debug)]
pub struct Ring {
    positions: Vec<(u64, NodeId)>,
    members: usize,
}

impl Ring {
    /// Creates a ring on which each member has this many positions.
    pub fn new(members: &[NodeId], positions_per_node: u64) -> Ring {
        let positions_of = |node: NodeId| {
            (0..positions_per_node)
                .map(move |number| (hash(format!("{node}/{number}").as_bytes()), node))
        };
        let mut positions: Vec<(u64, NodeId)> =
            members.iter().copied().flat_map(positions_of).collect();
        positions.sort_unstable();
        Ring { positions, members: members.len() }
    }

    /// Returns all nodes in the order of the ring from the key on; the first ones are its homes.
    pub fn walk(&self, key: &Key) -> Vec<NodeId> {
        let at = key.position();
        let start = self.positions.partition_point(|(position, _)| *position < at);
        let mut walk = Vec::with_capacity(self.members);
        for (_, node) in self.positions[start..].iter().chain(&self.positions[..start]) {
            if !walk.contains(node) {
                walk.push(*node);
            }
            if walk.len() == self.members {
                break;
            }
        }
        walk
    }
}

#[cfg(test)]
mod tests {
    use super::super::message::Kind;
    use super::*;

    fn keys() -> impl Iterator<Item = Key> {
        (0..1_000).map(|number| Key { kind: Kind::Register, name: format!("k{number}") })
    }

    #[test]
    fn keys_are_spread_evenly() {
        let members: Vec<NodeId> = (1..=5).map(NodeId).collect();
        let ring = Ring::new(&members, 32);
        for node in &members {
            let homes = keys().filter(|key| ring.walk(key)[..3].contains(node)).count();
            assert!((400..800).contains(&homes), "{node} is a home of {homes} of 1000 keys");
        }
    }

    #[test]
    fn removing_a_node_moves_only_its_own_keys() {
        let members: Vec<NodeId> = (1..=5).map(NodeId).collect();
        let (all, without) = (Ring::new(&members, 32), Ring::new(&members[..4], 32));
        for key in keys() {
            let mut left = all.walk(&key);
            left.retain(|node| *node != NodeId(5));
            assert_eq!(left, without.walk(&key));
        }
    }
}
