//! The initial configuration of a simulated cluster.

use super::disk::DiskBehaviour;
use super::network::Link;
use super::time::{Delay, Nanos};
use super::trace::Detail;
use crate::bugs::Bug;
use crate::node::{Config, NodeId};

/// The initial configuration of a world, without the seed. Faults can change it later.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The nodes, numbered from 1 without gaps.
    pub nodes: Vec<Config>,
    /// The behaviour of all links between nodes.
    pub link: Link,
    /// The latency between clients and nodes, in each direction.
    pub client: Delay,
    /// The behaviour of all disks.
    pub disk: DiskBehaviour,
    /// The time from the start of a node to its first input.
    pub boot: Delay,
    /// Whether timers fire by themselves. If not, they fire only through
    /// [`World::fire`](super::World::fire), for scripted scenarios.
    pub timers: bool,
    /// The level of detail of the trace.
    pub detail: Detail,
    /// The number of messages to record; 0 disables recording.
    pub message_log_max: usize,
}

impl Setup {
    /// Returns a healthy cluster of `nodes` nodes, as on one machine or in one rack: messages
    /// take 0.1 to 0.5 ms, syncs 0.5 to 1.5 ms, boots 5 to 20 ms.
    #[must_use]
    pub fn new(nodes: u16) -> Setup {
        let uniform = |base, jitter| Delay::Uniform {
            base: Nanos::from_micros(base),
            jitter: Nanos::from_micros(jitter),
        };
        Setup {
            nodes: configs(nodes),
            link: Link::delayed(uniform(100, 400)),
            client: uniform(50, 100),
            disk: DiskBehaviour::healthy(uniform(500, 1_000)),
            boot: uniform(5_000, 15_000),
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

/// Returns the configurations of the nodes n1 to nN, without bugs and options.
fn configs(nodes: u16) -> Vec<Config> {
    let members: Vec<NodeId> = (1..=nodes).map(NodeId).collect();
    let config = |id: &NodeId| Config {
        id: *id,
        members: members.clone(),
        bugs: Vec::new(),
        options: std::collections::BTreeMap::new(),
    };
    members.iter().map(config).collect()
}
