//! The registry of bundled databases: the only place that lists them by name.
//!
//! Code that hosts, simulates, hunts or lists targets looks them up here and names no database
//! itself. To add a database, write its [`Node`], add an entry to [`TARGETS`], and add its built-in
//! bugs to [`crate::bugs`]. A database without invariants of its own uses `()` in their place.

use crate::api::{Request, Response};
use crate::bugs::Bug;
use crate::caller::Policy;
use crate::chunks::{self, Chunks};
use crate::events::{self, EventsNode};
use crate::eventual::{self, Eventual};
use crate::names::{UnknownName, find_named};
use crate::node::{Config, Node};
use crate::paxos::{self, PaxosKv};
use crate::queue::{self, QueueNode};
use crate::raft::invariants::Invariants;
use crate::raft::{Machine, RaftKv};
use crate::saga::{SagaOrders, invariants::Invariants as SagaInvariants};
use crate::seed::Seed;
use crate::shards::{self, Shards, spanner};
use crate::sim::{Cluster, Observer, Setup, SetupError, World};
use crate::storm::service::{Discards, ServiceNode};
use crate::stream::{self, Stream};
use std::collections::BTreeMap;

/// The description of a target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TargetInfo {
    /// Its name on the command line.
    pub name: &'static str,
    /// A one-line description.
    pub description: &'static str,
    /// The names of the workloads that it supports; the first is the default.
    pub workloads: &'static [&'static str],
    /// The default cluster size.
    pub nodes: u16,
    /// Options that a hunt for bugs varies, with the values to choose from. An empty value leaves
    /// the default; a value that is listed twice is chosen twice as often.
    pub hunt_options: &'static [(&'static str, &'static [&'static str])],
    /// Further options that a hunt varies if no built-in bug is enabled. Built-in bugs are easier
    /// to find near the defaults.
    pub rare_options: &'static [(&'static str, &'static [&'static str])],
    /// Workload options whose default differs on this target: workload, option, value.
    pub workload_defaults: &'static [(&'static str, &'static str, &'static str)],
}

/// Creates a simulated cluster with its clients.
type Simulate = fn(Seed, Setup, Policy) -> Result<Cluster, SetupError>;

/// A bundled database.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    /// The description.
    pub info: TargetInfo,
    /// The path of its main API (`Node::API`).
    pub api: &'static str,
    /// The paths of its further APIs (`Node::MORE_APIS`).
    pub more_apis: &'static [&'static str],
    boot: fn(Config) -> Result<(), String>,
    simulate: Simulate,
    #[cfg(feature = "host")]
    host: fn(&crate::host::HostOptions) -> Result<(), crate::host::HostError>,
}

/// The workloads of a linearizable store with transactions.
const KV_AND_TXN: &[&str] = &[
    "register",
    "append",
    "wr",
    "mini-txn",
    "bank",
    "long-fork",
    "write-skew",
    "g2",
    "closed-predicate",
    "causal-reverse",
    "monotonic",
];

/// The workloads of a store that supports only transactions. `bank` comes first because it detects
/// half-applied transactions.
const TXN: &[&str] = &[
    "bank",
    "append",
    "wr",
    "mini-txn",
    "long-fork",
    "write-skew",
    "g2",
    "closed-predicate",
    "causal-reverse",
    "monotonic",
];

/// All bundled databases, in the order in which they are listed.
pub const TARGETS: &[Target] = &[
    Target::new::<RaftKv, Invariants>(TargetInfo {
        name: "raft-kv",
        description: "a key-value store replicated by Raft; linearizable, with transactions",
        workloads: KV_AND_TXN,
        nodes: 5,
        hunt_options: &[
            ("snapshot-every", &["", "4", "20", "100"]),
            ("sessions", &["", "", "", "8"]),
            ("heartbeat-ms", &["", "", "20", "100"]),
        ],
        rare_options: &[
            ("election-timeout-ms", &["120", "1000"]),
            ("txn-timeout-ms", &["200"]),
            ("sessions", &["2"]),
            ("isolation", &["serializable", "snapshot", "read-committed", "read-uncommitted"]),
        ],
        workload_defaults: &[],
    }),
    Target::new::<PaxosKv, paxos::invariants::Invariants<Machine>>(TargetInfo {
        name: "paxos-kv",
        description: "the same store replicated by Multi-Paxos, with quorums of any size",
        workloads: KV_AND_TXN,
        nodes: 5,
        hunt_options: &[
            ("snapshot-every", &["", "4", "20", "100"]),
            ("sessions", &["", "", "", "8"]),
            ("heartbeat-ms", &["", "", "20", "100"]),
            ("accept-quorum", &["", "", "2"]),
            ("election-timeout-ms", &["", "", "120"]),
        ],
        rare_options: &[
            ("accept-quorum", &["1", "2", "3", "4", "5"]),
            ("election-timeout-ms", &["1000"]),
            ("sessions", &["2"]),
        ],
        workload_defaults: &[],
    }),
    Target::new::<Shards, shards::invariants::Invariants>(TargetInfo {
        name: "shards",
        description: "a sharded store with transactions: two-phase, three-phase, Paxos or Spanner",
        workloads: TXN,
        nodes: 5,
        hunt_options: &[
            ("snapshot-every", &["", "4", "20", "100"]),
            ("patience-ms", &["", "", "50"]),
        ],
        rare_options: &[("commit", &["paxos"]), ("patience-ms", &["5"]), ("sessions", &["2"])],
        workload_defaults: &[],
    }),
    Target::new::<QueueNode, queue::invariants::Invariants>(TargetInfo {
        name: "queue",
        description: "message queues like RabbitMQ's, on Multi-Paxos; unacknowledged messages are redelivered",
        workloads: &["queue"],
        nodes: 3,
        hunt_options: &[
            ("snapshot-every", &["", "4", "20", "100"]),
            ("heartbeat-ms", &["", "", "20", "100"]),
            ("lease-beats", &["", "", "4"]),
            ("returns", &["", "1", "2"]),
        ],
        rare_options: &[
            ("accept-quorum", &["1", "2", "3"]),
            ("election-timeout-ms", &["120", "1000"]),
            ("lease-beats", &["1"]),
        ],
        workload_defaults: &[("queue", "dead-letters", "1")],
    }),
    Target::new::<Stream, stream::invariants::Invariants>(TargetInfo {
        name: "stream",
        description: "partitioned, replicated logs like Kafka's; acks=0, 1 or all",
        workloads: &["log"],
        nodes: 5,
        hunt_options: &[
            ("snapshot-every", &["", "4", "20", "100"]),
            ("partitions", &["", "1", "3"]),
            ("min-isr", &["", "", "1"]),
        ],
        rare_options: &[
            ("accept-quorum", &["1", "2", "3"]),
            ("election-timeout-ms", &["120", "1000"]),
            ("heartbeat-ms", &["20", "100"]),
            ("min-isr", &["3"]),
        ],
        workload_defaults: &[],
    }),
    Target::new::<EventsNode, events::invariants::Invariants>(TargetInfo {
        name: "events",
        description: "an event store with conditional appends, a feed and a view (CQRS)",
        workloads: &["feed", "once"],
        nodes: 3,
        hunt_options: &[
            ("snapshot-every", &["", "20", "100"]),
            ("heartbeat-ms", &["", "", "20", "100"]),
            ("positions", &["", "begin"]),
            ("gap-beats", &["", "2", "20"]),
        ],
        rare_options: &[
            ("accept-quorum", &["1", "2", "3"]),
            ("election-timeout-ms", &["120", "1000"]),
            ("reads", &["events"]),
        ],
        workload_defaults: &[("feed", "versions", "on"), ("feed", "views", "on")],
    }),
    Target::new::<Chunks, chunks::invariants::Invariants>(TargetInfo {
        name: "chunks",
        description: "a file store like GFS, HDFS and Ceph: a master, and chains of copies",
        workloads: &["log", "list"],
        nodes: 5,
        hunt_options: &[
            ("snapshot-every", &["", "", "4", "20"]),
            ("placement", &["", "acting-set"]),
            ("chunk-records", &["", "8"]),
            ("copies", &["", "", "", "2", "2", "1"]),
            ("rot-every", &["", "", "20"]),
        ],
        rare_options: &[
            ("accept-quorum", &["1", "2", "3"]),
            ("election-timeout-ms", &["120", "1000"]),
            ("heartbeat-ms", &["20", "100"]),
        ],
        workload_defaults: &[("log", "subscribe", "0"), ("log", "txn", "0")],
    }),
    Target::new::<Eventual, eventual::invariants::Invariants>(TargetInfo {
        name: "eventual",
        description: "an eventually consistent store like Dynamo and Cassandra",
        workloads: &["set", "g-counter", "pn-counter", "session", "register"],
        nodes: 5,
        hunt_options: &[
            ("anti-entropy-ms", &["", "", "300"]),
            ("compact-every", &["", "50", "500"]),
            ("suspect-after", &["", "", "3", "30"]),
        ],
        rare_options: &[
            ("clock-skew-ms", &["2000"]),
            ("grace-ms", &["20000"]),
            ("read-quorum", &["1", "3"]),
            ("replicas", &["2"]),
            ("resolve", &["vector-clock"]),
            ("sessions", &["2"]),
            ("sloppy", &["off"]),
            ("write-quorum", &["1", "3"]),
            ("virtual-nodes", &["1"]),
            ("gossip-ms", &["20", "1000"]),
            ("handoff-ms", &["50"]),
            ("sweep-ms", &["50"]),
            ("patience-ms", &["10"]),
            ("timeout-ms", &["200", "2000"]),
        ],
        // Compare-and-set needs consensus, which this store does not have.
        workload_defaults: &[("register", "cas", "0")],
    }),
    Target::new::<SagaOrders, SagaInvariants>(TargetInfo {
        name: "saga-orders",
        description: "order processing by five services; each order is a saga",
        workloads: &["orders"],
        nodes: crate::saga::NODES,
        hunt_options: &[
            ("style", &["", "choreography"]),
            ("lease-ms", &["", "", "200", "1000"]),
            ("retry-ms", &["", "", "20"]),
        ],
        rare_options: &[
            ("isolation", &["semantic-lock"]),
            ("initial-balance", &["10"]),
            ("initial-stock", &["3"]),
            ("patience-ms", &["1", "1000"]),
        ],
        workload_defaults: &[],
    }),
];

/// The variant of `shards` with true time, which has another kind of node and other options.
const SPANNER: Target =
    Target::new::<spanner::Spanner, spanner::invariants::Invariants>(TargetInfo {
        name: "shards",
        description: "replicated shards with true time",
        workloads: TXN,
        nodes: 5,
        hunt_options: &[
            ("snapshot-every", &["", "20", "100"]),
            ("groups", &["", "2", "2", "1"]),
            ("uncertainty-ms", &["", "1", "30", "100"]),
            ("skew-percent", &["", "50", "100", "100"]),
            ("versions-ms", &["", "0"]),
            ("lease-ms", &["", "200"]),
            ("election-timeout-ms", &["", "", "", "120"]),
            ("unsynced-ms", &["", "", "", "1000"]),
        ],
        rare_options: &[
            ("accept-quorum", &["1", "2", "3"]),
            ("heartbeat-ms", &["20", "100"]),
            ("isolation", &["serializable"]),
            ("sessions", &["2"]),
        ],
        workload_defaults: &[],
    });

/// The service that [`crate::storm`] simulates. It stores nothing, so it is not among [`TARGETS`].
pub const STORM: Target = Target::new::<ServiceNode, Discards>(TargetInfo {
    name: "storm",
    description: "stores with service times, and front ends that depend on them",
    workloads: &["storm"],
    nodes: 1,
    hunt_options: &[],
    rare_options: &[],
    workload_defaults: &[],
});

/// Finds the target called `name`.
pub fn find(name: &str) -> Result<&'static Target, UnknownName> {
    find_named("target", name, TARGETS.iter(), |target| target.info.name)
}

impl Target {
    /// Creates the entry for the node type `N`. The invariants `O` are checked after every
    /// simulated event.
    const fn new<N, O>(info: TargetInfo) -> Target
    where
        N: Node<Request: TryFrom<Request>, Response: Into<Response>>,
        O: Observer<N> + Default,
    {
        Target {
            info,
            api: N::API,
            more_apis: N::MORE_APIS,
            boot: |config| N::boot(config, Vec::new()).map(|_| ()),
            simulate: |seed, setup, policy| {
                let world: World<N, O> = World::observed(seed, setup, O::default())?;
                Ok(Cluster::new(world, policy))
            },
            #[cfg(feature = "host")]
            host: crate::host::run_node::<N>,
        }
    }

    /// Returns the entry that describes the target with these bugs and options.
    pub fn variant(&self, bugs: &[Bug], options: &BTreeMap<String, String>) -> &Target {
        let is_spanner = self.info.name == SPANNER.info.name && spanner::is_selected(bugs, options);
        if is_spanner { &SPANNER } else { self }
    }

    /// Returns the options of a workload that have another default on this target.
    pub fn defaults(&self, workload: &str) -> BTreeMap<String, String> {
        let all = self.info.workload_defaults.iter();
        let own = all.filter(|(of, ..)| *of == workload);
        own.map(|(_, name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    /// Checks whether a node boots with this configuration; the error describes what is wrong.
    pub fn validate(&self, config: Config) -> Result<(), String> {
        (self.variant(&config.bugs, &config.options).boot)(config)
    }

    /// Creates a simulated cluster with clients and invariant checks.
    pub fn simulate(
        &self,
        seed: Seed,
        setup: Setup,
        policy: Policy,
    ) -> Result<Cluster, SetupError> {
        let first = setup.nodes.first();
        let variant = first.map_or(self, |config| self.variant(&config.bugs, &config.options));
        (variant.simulate)(seed, setup, policy)
    }
}

/// Hosts a node of the target that `options` name in this process, until it is asked to stop by
/// SIGTERM or SIGINT, or fails.
#[cfg(feature = "host")]
pub fn host(options: &crate::host::HostOptions) -> Result<(), crate::host::HostError> {
    (find(&options.target)?.variant(&options.bugs, &options.options).host)(options)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storm::with_defaults;

    fn config(options: &str) -> Config {
        let options = with_defaults(options, &BTreeMap::new());
        Config { options, ..Setup::new(5).nodes.remove(0) }
    }

    #[test]
    fn timeouts_that_do_not_fit_a_run_are_refused() {
        for (target, options, is_valid) in [
            ("queue", "lease-beats=200 heartbeat-ms=100", true),
            ("queue", "lease-beats=200 heartbeat-ms=250", false),
            ("queue", "lease-beats=20000 heartbeat-ms=1", false),
            ("eventual", "anti-entropy-ms=600000", false),
            ("events", "gap-beats=400 positions=begin", true),
            ("events", "gap-beats=1000 positions=begin", false),
            ("raft-kv", "election-timeout-ms=12000", false),
            ("paxos-kv", "election-timeout-ms=5000", true),
            ("paxos-kv", "election-timeout-ms=12000", false),
            ("shards", "patience-ms=10000", false),
            ("shards", "commit=spanner heartbeat-ms=2000 election-timeout-ms=5000", true),
            ("shards", "commit=spanner heartbeat-ms=4000 election-timeout-ms=5000", false),
            ("eventual", "handoff-ms=100000", false),
            ("eventual", "gossip-ms=20000", false),
            ("eventual", "timeout-ms=200000 patience-ms=100000", false),
            ("raft-kv", "txn-timeout-ms=5", false),
            ("raft-kv", "txn-timeout-ms=60000", false),
        ] {
            let result = find(target).unwrap().validate(config(options));
            assert_eq!(result.is_ok(), is_valid, "{target} {options}: {result:?}");
        }
    }

    #[test]
    fn a_disk_on_which_every_write_rots_is_refused() {
        let validate = |options| find("chunks").unwrap().validate(config(options));
        assert!(validate("rot-every=1").is_err_and(|error| error.contains("every repair")));
        assert_eq!(validate("rot-every=2"), Ok(()));
    }

    #[test]
    fn hunts_vary_all_options_within_their_limits() {
        let spanner = (&SPANNER, "commit=spanner");
        for (target, fixed) in TARGETS.iter().map(|target| (target, "")).chain([spanner]) {
            let TargetInfo { name, workloads, hunt_options, rare_options, .. } = target.info;
            let given = config(fixed).options;
            let validate = |option: &str| target.validate(config(&format!("{fixed} {option}")));
            assert_eq!(find(name).unwrap().variant(&[], &given).info, target.info);
            assert!(!workloads.is_empty(), "{name} supports no workload");
            validate("").unwrap();
            for (option, values) in hunt_options.iter().chain(rare_options) {
                for value in values.iter().filter(|value| !value.is_empty()) {
                    validate(&format!("{option}={value}")).unwrap();
                }
            }
            let error = validate("no-such-option=1").unwrap_err();
            let (_, known) = error.split_once("Available: ").unwrap();
            // All other values of `acks` may lose messages.
            for option in known.split(", ").filter(|it| *it != "acks" && !given.contains_key(*it)) {
                let mut drawn = hunt_options.iter().chain(rare_options);
                assert!(drawn.any(|(drawn, _)| *drawn == option), "{name}: hunts omit {option}");
            }
        }
        let error = find("raft").unwrap_err().to_string();
        assert!(error.contains("raft-kv"), "{error}");
    }
}
