//! The consumer group as stored by the controller: members, partitions and positions.
//!
//! See [`consumers`](super::consumers) for the nodes that act on it.

use crate::api::log::ConsumerPosition;
use crate::node::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The members of the group and their positions.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Group {
    /// The number of membership changes.
    pub generation: u64,
    /// Each member with the node that it is connected to.
    pub(super) members: BTreeMap<u64, NodeId>,
    /// For each partition, the offset before which everything is consumed.
    positions: BTreeMap<u16, u64>,
}

impl Group {
    /// Returns the position in each partition.
    pub fn positions(&self) -> &BTreeMap<u16, u64> {
        &self.positions
    }

    pub(super) fn position(&self, partition: u16) -> u64 {
        self.positions.get(&partition).copied().unwrap_or(0)
    }

    /// Returns the member that reads a partition in this generation.
    pub(super) fn owner(&self, partition: u16) -> Option<u64> {
        let index = usize::from(partition).checked_rem(self.members.len())?;
        self.members.keys().nth(index).copied()
    }

    pub(super) fn owns(&self, member: u64, seen: ConsumerPosition) -> bool {
        seen.generation == self.generation && self.owner(seen.partition) == Some(member)
    }

    /// Returns the members that are connected to a node.
    pub(super) fn members_on(&self, node: NodeId) -> BTreeSet<u64> {
        let own = self.members.iter().filter(|(_, on)| **on == node);
        own.map(|(member, _)| *member).collect()
    }

    /// Returns the nodes with connected members.
    pub(super) fn nodes(&self) -> BTreeSet<NodeId> {
        self.members.values().copied().collect()
    }

    pub(super) fn join(&mut self, member: u64, node: NodeId) {
        self.generation += u64::from(self.members.insert(member, node).is_none());
    }

    pub(super) fn leave(&mut self, members: &BTreeSet<u64>, node: NodeId) {
        let before = self.members.len();
        self.members.retain(|member, on| *on != node || !members.contains(member));
        self.generation += u64::from(self.members.len() < before);
    }

    /// Commits a member's position. With the bug `zombie-offsets`, expelled members count.
    pub(super) fn commit(&mut self, member: u64, seen: ConsumerPosition, accepts_expelled: bool) {
        let owns = self.owns(member, seen);
        let is_late_copy = owns && seen.next <= self.position(seen.partition);
        if (owns || accepts_expelled) && !is_late_copy {
            self.positions.insert(seen.partition, seen.next);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_owner_of_a_partition_commits_its_position() {
        let mut group = Group::default();
        let commit = |group: &mut Group, member, generation, next, accepts_expelled| {
            let seen = ConsumerPosition { generation, partition: 0, next };
            group.commit(member, seen, accepts_expelled);
            group.position(0)
        };
        group.join(7, NodeId(1));
        assert_eq!(commit(&mut group, 7, 1, 5, false), 5);
        assert_eq!(commit(&mut group, 7, 1, 3, false), 5, "a late copy");
        assert_eq!(commit(&mut group, 8, 1, 9, false), 5, "not a member");
        group.leave(&[7].into(), NodeId(2));
        assert_eq!(group.generation, 1, "the member is connected to another node");
        group.leave(&[7].into(), NodeId(1));
        group.join(8, NodeId(2));
        assert_eq!(commit(&mut group, 7, 1, 9, false), 5, "expelled");
        assert_eq!(commit(&mut group, 8, 3, 9, false), 9);
        assert_eq!(commit(&mut group, 7, 1, 6, true), 6, "with the bug");
    }

    #[test]
    fn partitions_are_spread_over_all_members() {
        let mut group = Group::default();
        assert_eq!(group.owner(0), None);
        (1..=3).for_each(|member| group.join(member, NodeId(1)));
        let owners: Vec<_> = (0..5).filter_map(|partition| group.owner(partition)).collect();
        assert_eq!(owners, [1, 2, 3, 1, 2]);
    }
}
