//! The part of a plan about nodes that speak Maelstrom's protocol: their program, and the network
//! between its processes.

use super::{Plan, command::quote};
use crate::plan::duration;
use quorate_targets::node::NodeId;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::time::Duration;

/// How long a node may take to answer `init` or `topology`. On a busy machine, programs start
/// slowly.
pub(crate) const INIT_MAX: Duration = Duration::from_secs(30);

/// Maelstrom's defaults.
pub mod defaults {
    use std::time::Duration;

    /// The number of nodes.
    pub const NODES: u16 = 5;
    /// Operations per second, over all clients.
    pub const RATE: f64 = 5.0;
    /// Length of the main phase.
    pub const TIME_LIMIT: Duration = Duration::from_mins(1);
    /// Mean time between a fault and its healing.
    pub const INTERVAL: Duration = Duration::from_secs(10);
    /// How long nodes may take to converge. Maelstrom waits as long before its final reads.
    pub const RECOVERY: Duration = Duration::from_secs(10);
}

/// The program and the network of a Maelstrom test; see the [module](self).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Maelstrom {
    /// The program of a node, as named on the command line.
    pub program: PathBuf,
    /// Its arguments.
    pub arguments: Vec<String>,
    /// The nodes.
    #[serde(with = "crate::plan::nemesis::names::list")]
    pub members: Vec<NodeId>,
    /// The network between the nodes.
    pub network: Network,
    /// The neighbours that a broadcast workload suggests to each node.
    pub topology: Topology,
    /// The consistency models that transactions are checked against.
    pub models: Vec<String>,
    /// The fraction of operations that must succeed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub availability: Option<f64>,
    /// What is printed while the test runs.
    pub log: Log,
}

/// The network between nodes, and between nodes and services. Messages of clients take no time
/// and are never lost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Network {
    /// The mean latency.
    pub latency_ms: u64,
    /// The distribution of latencies.
    pub latency_dist: LatencyDist,
    /// The percentage of messages that are lost.
    pub loss_percent: f64,
    /// The percentage of messages that arrive twice.
    pub duplicate_percent: f64,
}

/// How latencies are spread around their mean.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum LatencyDist {
    /// Always the mean
    #[default]
    Constant,
    /// Uniform, from 0 to twice the mean
    Uniform,
    /// Mostly short, occasionally very long
    Exponential,
}

/// The neighbours of each node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Topology {
    /// A line
    Line,
    /// A square grid: up to four neighbours per node
    Grid,
    /// A tree with two children per node
    Tree,
    /// The same as `tree`
    Tree2,
    /// A tree with three children per node
    Tree3,
    /// A tree with four children per node
    Tree4,
    /// All nodes are neighbours
    Total,
}

/// What is printed to stderr while a test runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Log {
    /// The stderr output of nodes.
    pub stderr: bool,
    /// Messages when they are sent.
    pub sent: bool,
    /// Messages when they are delivered.
    pub received: bool,
}

impl Maelstrom {
    /// Returns the command line that makes the same plan. Omits Maelstrom's defaults.
    pub(super) fn command_line(&self, plan: &Plan) -> String {
        let mut words = vec!["quorate maelstrom test -w".to_owned(), plan.workload.clone()];
        let mut flag = |name: &str, value: String| words.extend([name.to_owned(), quote(&value)]);
        flag("--bin", self.program.display().to_string());
        if self.members.iter().copied().eq((0..plan.nodes).map(NodeId)) {
            flag("--node-count", plan.nodes.to_string());
        } else if self.members != members_by_default() {
            flag("--nodes", crate::text::join(&self.members, ","));
        }
        if plan.concurrency != self.members.len() {
            flag("--concurrency", plan.concurrency.to_string());
        }
        let name = |value: serde_json::Value| value.as_str().unwrap_or_default().to_owned();
        let (network, time) = (self.network, duration::format);
        for (option, value, default) in [
            ("--rate", plan.rate.to_string(), &*defaults::RATE.to_string()),
            ("--time-limit", time(plan.time_limit), &*time(defaults::TIME_LIMIT)),
            ("--nemesis", plan.nemesis.join(","), ""),
            ("--nemesis-interval", time(plan.nemesis_interval), &*time(defaults::INTERVAL)),
            ("--recovery", time(plan.limits.recovery), &*time(defaults::RECOVERY)),
            ("--latency", network.latency_ms.to_string(), "0"),
            ("--latency-dist", name(serde_json::json!(network.latency_dist)), "constant"),
            ("--loss", network.loss_percent.to_string(), "0"),
            ("--duplicate", network.duplicate_percent.to_string(), "0"),
            ("--topology", name(serde_json::json!(self.topology)), "grid"),
            ("--consistency-models", self.models.join(","), STRICTEST),
            ("--availability", self.availability.iter().map(f64::to_string).collect(), ""),
        ] {
            if value != default {
                flag(option, value);
            }
        }
        for (key, value) in &plan.workload_options {
            let is_omitted = |default| OMITTED_OPTIONS.contains(&(key.as_str(), default));
            if !is_omitted(None) && !is_omitted(Some(value.as_str())) {
                flag(&format!("--{key}"), value.clone());
            }
        }
        flag("--seed", plan.seed.0.to_string());
        if !self.arguments.is_empty() {
            words.push("--".into());
            words.extend(self.arguments.iter().map(|argument| quote(argument)));
        }
        words.join(" ")
    }
}

/// The default consistency model of transactions.
pub const STRICTEST: &str = "strict-serializable";

/// Workload options that the command line omits: always, or if they have this default value.
const OMITTED_OPTIONS: [(&str, Option<&str>); 5] = [
    ("keys", None),
    ("add", None),
    ("read", None),
    ("max-txn-length", Some("4")),
    ("max-writes-per-key", Some("16")),
];

/// Returns the default nodes, for tests that neither count nor name them.
pub fn members_by_default() -> Vec<NodeId> {
    (1..=defaults::NODES).map(NodeId).collect()
}
