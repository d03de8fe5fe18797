//! A cluster of child processes, which can be killed, paused and restarted, and which never
//! outlives the harness.
//!
//! Only the [`Launch`] of a cluster knows how to start its nodes and when they are ready:
//! [`Setup`] starts the nodes of a bundled database, [`external`](crate::world::external) those
//! of a target file. Each node has its own process group, so that Ctrl-C in the terminal only
//! reaches the harness.
//!
//! Three mechanisms make sure that no node outlives the harness. The kernel kills a node when the
//! thread that started it ends, so nodes must be started from a thread that lives as long as the
//! run, such as a worker of the runtime. Dropping a [`Cluster`] kills its nodes.
//! [`Cluster::stop`] ends them gracefully.

mod bundled;
mod child;
pub(crate) mod logs;
mod preflight;
pub(crate) mod tree;

pub use child::{Child, SignalScope};
pub use preflight::{PreflightError, preflight};

use crate::world::proxy::Proxies;
use futures_util::future::{BoxFuture, join_all, try_join_all};
use nix::sys::signal::Signal;
use quorate_targets::bugs::Bug;
use quorate_targets::client::AddressBook;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::UnboundedSender;
use tokio::time::Instant;

/// How long nodes may take to exit after SIGTERM, before they are killed.
const STOP_MAX: Duration = Duration::from_secs(2);
/// How long the kernel may take to end a process after SIGKILL. It first waits for the disk.
const KILL_MAX: Duration = Duration::from_mins(1);

/// Starts the processes of nodes.
pub trait Launch: Send + Sync {
    /// Returns the nodes.
    fn members(&self) -> &[NodeId];

    /// Returns the run folder. The files of node n1 are in its subfolder `nodes/n1`.
    fn folder(&self) -> &Path;

    /// Returns whether a new cluster starts node by node, each when the previous one is ready.
    fn one_by_one(&self) -> bool {
        false
    }

    /// Starts a process of `node` and waits until it is ready. `incarnation` counts the processes
    /// of this node from 1.
    fn start<'a>(
        &'a self,
        node: NodeId,
        incarnation: u32,
        exits: &'a UnboundedSender<UnexpectedExit>,
    ) -> BoxFuture<'a, Result<Child, ClusterError>>;

    /// Removes the addresses of a node that is down, so that nobody connects to it until it is
    /// ready again.
    fn forget(&self, node: NodeId);

    /// Discards the data that a node had written but not synced when it was killed. By default,
    /// nothing is discarded.
    fn lose_unsynced(&self, node: NodeId) -> BoxFuture<'_, Result<(), ClusterError>> {
        let _ = node;
        Box::pin(async { Ok(()) })
    }
}

/// The settings of a bundled database, whose nodes are processes of this binary:
/// `quorate node TARGET ...`.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The binary, usually this one.
    pub program: PathBuf,
    /// Its first arguments: `node TARGET`.
    pub arguments: Vec<String>,
    /// The nodes.
    pub members: Vec<NodeId>,
    /// The seed of the nodes' random choices.
    pub seed: Seed,
    /// The built-in bugs to enable.
    pub bugs: Vec<Bug>,
    /// Options of the target.
    pub options: BTreeMap<String, String>,
    /// The run folder. The files of node n1 are in its subfolder `nodes/n1`.
    pub folder: PathBuf,
    /// How long a node may take to become ready.
    pub ready_max: Duration,
}

/// An error of a node. The message contains the end of its log where that helps.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    /// The process could not be created.
    #[error("cannot start node {node} ({})", program.display())]
    Spawn {
        /// The node.
        node: NodeId,
        /// The program.
        program: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// Its log folder is not writable.
    #[error("cannot write the logs of node {node} in {}", folder.display())]
    Folder {
        /// The node.
        node: NodeId,
        /// The folder.
        folder: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// It exited before it was ready.
    #[error("node {node} did not start: {ended}")]
    Ended {
        /// The node.
        node: NodeId,
        /// Its exit status and last log lines.
        ended: String,
    },
    /// It runs but did not become ready in time.
    #[error("node {node} did not start: it was not ready after {limit:?}\n{log}")]
    NotReady {
        /// The node.
        node: NodeId,
        /// The time limit.
        limit: Duration,
        /// Its last log lines.
        log: String,
    },
    /// Its first line of JSON was not the expected ready line.
    #[error("node {node} printed an unexpected ready line: `{line}`")]
    BadReady {
        /// The node.
        node: NodeId,
        /// The line.
        line: String,
    },
    /// A command of a target file failed.
    #[error("`{key}` failed on {node}: {why}")]
    Command {
        /// The node.
        node: NodeId,
        /// Its key in the target file.
        key: &'static str,
        /// Its exit status, its last output, and what to do.
        why: String,
    },
    /// Its disk could not lose power, or did not recover.
    #[error("cannot cut the power of node {node}: {why}")]
    Disk {
        /// The node.
        node: NodeId,
        /// The cause.
        why: String,
    },
    /// A signal could not be sent, or had no effect.
    #[error("cannot send {signal} to node {node}: {why}")]
    Signal {
        /// The node.
        node: NodeId,
        /// The signal.
        signal: Signal,
        /// The cause.
        why: String,
    },
}

impl ClusterError {
    /// Returns whether Quorate or the machine has failed, and not the database.
    pub fn is_of_harness(&self) -> bool {
        use ClusterError::{Disk, Folder, Signal, Spawn};
        matches!(self, Spawn { .. } | Folder { .. } | Disk { .. } | Signal { .. })
    }
}

/// A node that exited although it was not killed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnexpectedExit {
    /// The node.
    pub node: NodeId,
    /// Exit status and last log lines.
    pub reason: String,
}

/// The result of an action on several nodes.
#[derive(Debug, Default)]
pub struct ActionResult {
    /// The nodes on which it succeeded.
    pub nodes: Vec<NodeId>,
    /// The first error. The state of the other nodes is then unknown.
    pub error: Option<ClusterError>,
}

impl ActionResult {
    fn note(&mut self, node: NodeId, result: Result<(), ClusterError>) {
        if result.is_ok() {
            self.nodes.push(node);
        }
        self.fail(result);
    }

    fn fail(&mut self, result: Result<(), ClusterError>) {
        if let Err(error) = result {
            self.error.get_or_insert(error);
        }
    }
}

/// The state of a node's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// It is running.
    Up,
    /// It is paused.
    Paused,
    /// It has ended.
    Down,
}

/// The parts of a world that must know where nodes listen and whether they are alive.
#[derive(Clone, Debug)]
pub struct ClusterContext {
    /// The network between nodes.
    pub network: Arc<Proxies>,
    /// The addresses that clients use.
    pub book: AddressBook,
    /// Receives nodes that exited unexpectedly.
    pub exits: UnboundedSender<UnexpectedExit>,
}

/// The processes of the nodes.
pub struct Cluster {
    launch: Arc<dyn Launch>,
    exits: UnboundedSender<UnexpectedExit>,
    nodes: BTreeMap<NodeId, Member>,
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster").field("nodes", &self.nodes).finish_non_exhaustive()
    }
}

#[derive(Debug)]
struct Member {
    child: Child,
    paused: bool,
    /// How many processes this node has had, including the current one.
    incarnation: u32,
}

impl Member {
    fn condition(&self) -> Condition {
        match (self.child.has_ended(), self.paused) {
            (true, _) => Condition::Down,
            (false, true) => Condition::Paused,
            (false, false) => Condition::Up,
        }
    }
}

impl Cluster {
    /// Starts the nodes of a bundled database.
    pub async fn start(setup: Setup, context: ClusterContext) -> Result<Cluster, ClusterError> {
        let ClusterContext { network, book, exits } = context;
        let token = format!("{:032x}", rand::random::<u128>());
        Cluster::launch(Arc::new(bundled::Bundled { setup, network, book, token }), exits).await
    }

    /// Starts all nodes and waits until they are ready. If one fails to start, the others are
    /// killed.
    pub async fn launch(
        launch: Arc<dyn Launch>,
        exits: UnboundedSender<UnexpectedExit>,
    ) -> Result<Cluster, ClusterError> {
        let start = |node: NodeId| {
            let (launch, exits) = (&launch, &exits);
            async move {
                let child = launch.start(node, 1, exits).await?;
                Ok((node, Member { child, paused: false, incarnation: 1 }))
            }
        };
        let mut nodes = BTreeMap::new();
        if launch.one_by_one() {
            for node in launch.members() {
                nodes.extend([start(*node).await?]);
            }
        } else {
            nodes.extend(try_join_all(launch.members().iter().copied().map(start)).await?);
        }
        Ok(Cluster { launch, exits, nodes })
    }

    /// Returns all nodes.
    pub fn members(&self) -> &[NodeId] {
        self.launch.members()
    }

    /// Returns the current state of a node.
    pub fn condition(&self, node: NodeId) -> Condition {
        self.nodes.get(&node).map_or(Condition::Down, Member::condition)
    }

    /// Returns the log folder of a node.
    pub fn folder(&self, node: NodeId) -> PathBuf {
        node_folder(self.launch.folder(), node)
    }

    /// Kills those of `nodes` that are running or paused. All get SIGKILL before this waits for
    /// any to exit, as in a power cut. Returns when the processes are gone.
    pub async fn kill(&mut self, nodes: &[NodeId]) -> ActionResult {
        let mut result = ActionResult::default();
        for node in nodes {
            let Some(member) = self.nodes.get_mut(node).filter(|m| !m.child.has_ended()) else {
                continue;
            };
            self.launch.forget(*node);
            member.paused = false;
            member.child.ignore_exit();
            result.note(*node, member.child.signal(Signal::SIGKILL));
        }
        let until = Instant::now() + KILL_MAX;
        for node in result.nodes.clone() {
            if let Some(member) = self.nodes.get(&node) {
                result.fail(member.child.wait_end(Signal::SIGKILL, until).await);
            }
        }
        result
    }

    /// Cuts the power of nodes: kills them, then discards their unsynced data.
    pub async fn cut_power(&mut self, nodes: &[NodeId]) -> ActionResult {
        let mut result = self.kill(nodes).await;
        let lost = result.nodes.iter().map(|node| self.launch.lose_unsynced(*node));
        for outcome in join_all(lost).await {
            result.fail(outcome);
        }
        result
    }

    /// Restarts all nodes that are down, at the same time and with their data. Returns when they
    /// are ready.
    pub async fn start_stopped(&mut self) -> ActionResult {
        let mut starts = Vec::new();
        for (node, member) in self.nodes.iter_mut().filter(|(_, m)| m.child.has_ended()) {
            self.launch.forget(*node);
            // Counted even if the start fails: no two processes of a node may have the same
            // number.
            member.incarnation += 1;
            let (launch, exits, incarnation) = (&self.launch, &self.exits, member.incarnation);
            starts.push(async move { (*node, launch.start(*node, incarnation, exits).await) });
        }
        let started = join_all(starts).await;
        let mut result = ActionResult::default();
        for (node, child) in started {
            let started = child.map(|child| {
                if let Some(member) = self.nodes.get_mut(&node) {
                    *member = Member { child, paused: false, incarnation: member.incarnation };
                }
            });
            result.note(node, started);
        }
        result
    }

    /// Pauses those of `nodes` that are running (SIGSTOP).
    pub fn pause(&mut self, nodes: &[NodeId]) -> ActionResult {
        self.signal(nodes, Condition::Up, Signal::SIGSTOP)
    }

    /// Resumes all paused nodes (SIGCONT).
    pub fn resume(&mut self) -> ActionResult {
        let members = self.members().to_vec();
        self.signal(&members, Condition::Paused, Signal::SIGCONT)
    }

    fn signal(&mut self, nodes: &[NodeId], from: Condition, signal: Signal) -> ActionResult {
        let mut result = ActionResult::default();
        for node in nodes {
            let Some(member) = self.nodes.get_mut(node).filter(|m| m.condition() == from) else {
                continue;
            };
            member.paused = signal == Signal::SIGSTOP;
            result.note(*node, member.child.signal(signal));
        }
        result
    }

    /// Handles the exit of a node that was not killed: removes its addresses.
    pub fn handle_exit(&self, node: NodeId) {
        if self.condition(node) == Condition::Down {
            self.launch.forget(node);
        }
    }

    /// Stops all nodes with SIGTERM, and kills those that do not exit in time.
    pub async fn stop(self) -> Result<(), ClusterError> {
        for member in self.nodes.values().filter(|member| !member.child.has_ended()) {
            member.child.ignore_exit();
            member.child.signal(Signal::SIGTERM)?;
            member.child.signal(Signal::SIGCONT)?;
        }
        let terminate_until = Instant::now() + STOP_MAX;
        for member in self.nodes.values() {
            if member.child.wait_end(Signal::SIGTERM, terminate_until).await.is_err() {
                member.child.signal(Signal::SIGKILL)?;
                let kill_until = Instant::now() + KILL_MAX;
                member.child.wait_end(Signal::SIGKILL, kill_until).await?;
            }
        }
        Ok(())
    }
}

/// Returns the folder of a node in a run folder.
pub(crate) fn node_folder(run: &Path, node: NodeId) -> PathBuf {
    run.join("nodes").join(node.to_string())
}
