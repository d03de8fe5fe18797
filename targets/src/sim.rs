//! The deterministic simulator: runs a cluster in one thread and in virtual time.
//!
//! A [`Simulation`] contains the nodes of a cluster and their environment: the network, disks,
//! clocks, and the connections to clients. It does not know the type of the nodes. Its caller plays
//! the clients and the nemesis, in one of two ways:
//!
//! * A [`World`] takes single requests of the node's own type, and shows the nodes themselves.
//! * A [`Cluster`] takes operations of any API, and retries them as real clients do.
//!
//! Each fault domain is one file: [`network`], [`disk`], [`clock`]. An [`Observer`] checks
//! invariants after every event; a [`Trace`] keeps the latest events as text. Nodes are
//! infinitely fast unless they have a [`Capacity`].
//!
//! The design follows `FoundationDB` (Zhou et al., SIGMOD 2021, section 4) and `TigerBeetle`.

mod arrive;
mod capacity;
mod clients;
pub mod clock;
mod conditions;
pub mod disk;
mod event;
mod fault;
mod inject;
pub mod message_log;
pub mod network;
pub mod node_host;
mod observe;
mod pool;
pub mod queue;
mod server;
mod setup;
mod step;
pub mod time;
pub(crate) mod timers;
pub mod trace;
mod typed;
mod world;

pub use capacity::{Capacity, Work};
pub use clients::{Cluster, ClusterEvent, THREADS_MAX};
pub use conditions::Conditions;
pub use disk::{DiskBehaviour, Survival};
pub use event::{Output, SetupError, Stop, Token, Violation};
pub use fault::{Fault, Injected};
pub use message_log::{MessageLog, MessageRecord, RoleChange};
pub use network::{Gate, Link, is_default};
pub(crate) use observe::violation;
pub use observe::{Broken, Checked, CoverageCounters, NodeEvent, Observer, View};
pub use pool::Retries;
pub(crate) use pool::jitter;
pub use setup::Setup;
pub use time::{Delay, Nanos, Ppm};
pub use trace::{Detail, Trace};
pub use typed::World;
pub use world::{Counts, INSTANT_MAX, NODES_MAX, Simulation};
