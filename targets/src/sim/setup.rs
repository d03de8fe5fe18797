//! The initial configuration of a simulated cluster.

use super::conditions::Conditions;
use super::trace::Detail;
use crate::bugs::Bug;
use crate::node::{Config, NodeId};

/// The initial configuration of a world, without the seed. Faults can change it later.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The nodes, numbered from 1 without gaps.
    pub nodes: Vec<Config>,
    /// The behaviour of the network and the disks.
    pub conditions: Conditions,
    /// Whether timers fire by themselves. If not, they fire only through
    /// [`World::fire`](super::World::fire), for scripted scenarios.
    pub timers: bool,
    /// The level of detail of the trace.
    pub detail: Detail,
    /// The number of messages to record; 0 disables recording.
    pub message_log_max: usize,
}

impl Setup {
    /// Returns a healthy cluster of `nodes` nodes, with the default conditions.
    #[must_use]
    pub fn new(nodes: u16) -> Setup {
        let members: Vec<NodeId> = (1..=nodes).map(NodeId).collect();
        let config = |id: &NodeId| Config {
            id: *id,
            members: members.clone(),
            bugs: Vec::new(),
            options: std::collections::BTreeMap::new(),
        };
        Setup {
            nodes: members.iter().map(config).collect(),
            conditions: Conditions::default(),
            timers: true,
            detail: Detail::Events,
            message_log_max: 0,
        }
    }

    /// Enables a bug on all nodes.
    #[must_use]
    pub fn with_bug(mut self, bug: Bug) -> Setup {
        self.nodes.iter_mut().for_each(|config| config.bugs.push(bug));
        self
    }

    /// Sets an option of the target on all nodes.
    #[must_use]
    pub fn with_option(mut self, key: &str, value: &str) -> Setup {
        for config in &mut self.nodes {
            config.options.insert(key.to_owned(), value.to_owned());
        }
        self
    }
}
