//! The controller: a replicated state machine that stores partition leaders, in-sync replicas, the
//! consumer group and transactions.
//!
//! It runs on the consensus library. A request to change a partition names the version that it is
//! based on, so that no decision rests on outdated information. Each leader has an *epoch*, which
//! is higher than those of all earlier leaders.

use super::group::Group;
use super::txns::Txns;
use crate::api::kv::Session;
use crate::api::log::ConsumerPosition;
use crate::bugs::Bug;
use crate::node::{Config, NodeId};
use crate::options::Reader;
use crate::replica::{Index, StateMachine};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The number of replicas of each partition.
const REPLICAS: usize = 3;

/// The state of the controller.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ControllerState {
    /// The partitions that have changed since the beginning.
    partitions: BTreeMap<u16, PartitionState>,
    /// The last known start of each node, as its boot count.
    boots: BTreeMap<NodeId, u64>,
    pub(super) group: Group,
    pub(super) txns: Txns,
}

/// The state of a partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionState {
    /// The number of changes so far.
    pub version: u64,
    /// The number of the current leadership; increases when the leader changes or restarts.
    pub epoch: u64,
    /// The node that accepts messages.
    pub leader: NodeId,
    /// The in-sync replicas, which must all have a message before it is committed.
    pub in_sync: BTreeSet<NodeId>,
}

/// A request to the controller, and a command in its log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ControllerCommand {
    /// A node has started. The partitions that it leads begin a new epoch, and its open
    /// transactions are aborted.
    NodeStarted {
        /// The node.
        node: NodeId,
        /// Its boot count.
        boot: u64,
    },
    /// Changes the state of a partition.
    ChangePartition {
        /// The partition.
        partition: u16,
        /// The version that the partition must still have.
        version: u64,
        /// The new leader.
        leader: NodeId,
        /// The new in-sync replicas.
        in_sync: BTreeSet<NodeId>,
    },
    /// A consumer joins the group.
    Join {
        /// The consumer.
        member: u64,
        /// The node that it is connected to.
        node: NodeId,
    },
    /// Consumers have left the group.
    Leave {
        /// The consumers.
        members: BTreeSet<u64>,
        /// The node that they must still be connected to.
        node: NodeId,
    },
    /// A consumer commits its position.
    Commit {
        /// The consumer.
        member: u64,
        /// The position.
        seen: ConsumerPosition,
    },
    /// A producer begins a transaction.
    BeginTxn {
        /// The transaction.
        name: Session,
        /// The node that coordinates it.
        node: NodeId,
        /// The partitions that it writes to.
        partitions: BTreeSet<u16>,
    },
    /// Ends a transaction, unless it has already ended.
    EndTxn {
        /// The transaction.
        name: Session,
        /// Whether it commits or aborts.
        commits: bool,
    },
    /// The marker of a transaction is committed in a partition.
    MarkerCommitted {
        /// The transaction.
        name: Session,
        /// The partition.
        partition: u16,
    },
}

/// The time at which a producer gets its answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Acks {
    /// Immediately.
    None,
    /// When the leader has the message.
    One,
    /// When the message is committed.
    All,
}

/// The parameters of the controller, which are constant while a node runs.
#[derive(Clone, Debug)]
pub struct Rules {
    pub(super) members: Vec<NodeId>,
    pub(super) partitions: u16,
    pub(super) acks: Acks,
    /// The minimum number of in-sync replicas with `acks=all`.
    pub(super) min_in_sync: usize,
    /// Whether expelled consumers may commit positions (bug `zombie-offsets`).
    pub(super) accepts_expelled: bool,
    /// Whether a request to end a transaction applies to the producer's current one, whichever it
    /// names (bug `late-marker`).
    pub(super) ends_current: bool,
}

impl Rules {
    /// Returns the replicas of a partition; the first one is the initial leader.
    pub(super) fn replicas(&self, partition: u16) -> impl Iterator<Item = NodeId> {
        let count = self.members.len();
        let first = usize::from(partition);
        (0..REPLICAS.min(count)).map(move |number| self.members[(first + number) % count])
    }

    /// Returns the partition that contains a log.
    pub(super) fn partition(&self, key: &str) -> u16 {
        let sum =
            key.bytes().fold(0_u16, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte.into()));
        sum % self.partitions
    }
}

impl ControllerState {
    /// Returns the state of a partition.
    pub(super) fn partition(&self, partition: u16, rules: &Rules) -> PartitionState {
        self.partitions.get(&partition).cloned().unwrap_or_else(|| {
            let in_sync: BTreeSet<NodeId> = rules.replicas(partition).collect();
            let leader = rules.replicas(partition).next().unwrap_or(NodeId(1));
            PartitionState { version: 0, epoch: 1, leader, in_sync }
        })
    }

    /// Checks whether there are consumers or transactions. Their clients wait until their node has
    /// learned the controller's decisions, so the leader announces these at once.
    pub(super) fn has_clients(&self) -> bool {
        !self.group.nodes().is_empty() || !self.txns.is_empty()
    }

    /// Returns the boot count of a node at its last known start; 0 if there is none.
    pub(super) fn last_boot(&self, node: NodeId) -> u64 {
        self.boots.get(&node).copied().unwrap_or(0)
    }
}

impl StateMachine for ControllerState {
    const API: &'static str = "controller";

    type Request = ControllerCommand;
    type Response = ();
    type Command = ControllerCommand;
    type Rules = Rules;

    fn rules(options: &mut Reader<'_>, config: &Config) -> Rules {
        let acks =
            options.choice("acks", &[("all", Acks::All), ("1", Acks::One), ("0", Acks::None)]);
        let partitions = options.number("partitions", 8, 1..=1024) as u16;
        let replicas = REPLICAS.min(config.members.len()) as u64;
        let min_in_sync = options.number("min-isr", 2.min(replicas), 1..=replicas) as usize;
        Rules {
            members: config.members.clone(),
            partitions,
            acks,
            min_in_sync,
            accepts_expelled: config.has(Bug::ZombieOffsets),
            ends_current: config.has(Bug::LateMarker),
        }
    }

    fn command(command: ControllerCommand) -> Result<ControllerCommand, ()> {
        Ok(command)
    }

    fn apply(&mut self, command: &ControllerCommand, _: Index, rules: &Rules) {
        match command {
            ControllerCommand::NodeStarted { node, boot } => {
                if self.last_boot(*node) >= *boot {
                    return;
                }
                self.boots.insert(*node, *boot);
                // Otherwise a commit from before the restart could precede the polls of a retry.
                let open = self.txns.open().filter(|(_, coordinator)| coordinator == node);
                for (name, _) in open.collect::<Vec<_>>() {
                    self.txns.end(name, false, false);
                }
                for partition in 0..rules.partitions {
                    let mut state = self.partition(partition, rules);
                    if state.leader == *node {
                        state.version += 1;
                        state.epoch += 1;
                        self.partitions.insert(partition, state);
                    }
                }
            }
            ControllerCommand::ChangePartition { partition, version, leader, in_sync } => {
                let before = self.partition(*partition, rules);
                if before.version == *version {
                    let epoch = before.epoch + u64::from(before.leader != *leader);
                    let (version, in_sync) = (version + 1, in_sync.clone());
                    let changed = PartitionState { version, epoch, leader: *leader, in_sync };
                    self.partitions.insert(*partition, changed);
                }
            }
            ControllerCommand::Join { member, node } => self.group.join(*member, *node),
            ControllerCommand::Leave { members, node } => self.group.leave(members, *node),
            ControllerCommand::Commit { member, seen } => {
                self.group.commit(*member, *seen, rules.accepts_expelled);
            }
            ControllerCommand::BeginTxn { name, node, partitions } => {
                self.txns.begin(*name, *node, partitions);
            }
            ControllerCommand::EndTxn { name, commits } => {
                self.txns.end(*name, *commits, rules.ends_current);
            }
            ControllerCommand::MarkerCommitted { name, partition } => {
                self.txns.record_marker(*name, *partition);
            }
        }
    }

    fn error(_: &ControllerCommand, _: bool, _: &str) {}
}

#[cfg(test)]
mod tests {
    use super::super::txns::TxnState;
    use super::*;

    #[test]
    fn a_commit_from_before_a_restart_comes_too_late() {
        let (node, name) = (NodeId(1), Session { client: 1, seq: 1 });
        let config = crate::sim::Setup::new(1).nodes.remove(0);
        let rules = ControllerState::rules(&mut Reader::new(&config.options), &config);
        let mut state = ControllerState::default();
        for command in [
            ControllerCommand::BeginTxn { name, node, partitions: [0].into() },
            ControllerCommand::NodeStarted { node, boot: 2 },
            ControllerCommand::EndTxn { name, commits: true },
        ] {
            state.apply(&command, Index(1), &rules);
        }
        assert_eq!(state.txns.state(name), TxnState::Ended { commits: false });
    }
}
