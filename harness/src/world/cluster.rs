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

pub use child::{Child, Pipes, SignalScope};
pub use preflight::{check_space, preflight};

use crate::world::proxy::Proxies;
use futures_util::future::{BoxFuture, join_all, try_join_all};
use nix::sys::signal::Signal;
use quorate_targets::bugs::Bug;
use quorate_targets::client::AddressBook;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use std::collections::BTreeMap;
use std::mem;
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

    /// Returns how many nodes start at the same time. The next wait until those starts return.
    fn group_size(&self) -> usize {
        usize::MAX
    }

    /// Starts a process of `node` and waits until it is ready. `incarnation` counts the processes
    /// of this node from 1.
    fn start(&self, node: NodeId, incarnation: u32) -> BoxFuture<'_, Result<Child, ClusterError>>;

    /// Removes the addresses of a node that is down, so that nobody connects to it until it is
    /// ready again.
    fn forget(&self, node: NodeId);

    /// Discards the data that a node had written but not synced when it was killed. By default,
    /// nothing is discarded.
    fn lose_unsynced(&self, _node: NodeId) -> BoxFuture<'_, anyhow::Result<()>> {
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
    /// Quorate or the machine has failed, and not the database.
    #[error(transparent)]
    Harness(#[from] anyhow::Error),
    /// An interrupt of the harness has also ended it.
    #[error("the start of a node was interrupted")]
    Interrupted,
    /// It did not become ready.
    #[error("node {node} did not start: {ended}")]
    Ended {
        /// The node.
        node: NodeId,
        /// What happened instead, such as its exit status, and its last log lines.
        ended: String,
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
}

impl ClusterError {
    /// Creates the error of a node that runs but did not become ready in time.
    pub(crate) fn not_ready(node: NodeId, limit: Duration, log: &str) -> ClusterError {
        ClusterError::Ended { node, ended: format!("it was not ready after {limit:?}\n{log}") }
    }
}

/// The end of a process of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeExit {
    /// The node.
    pub node: NodeId,
    /// Exit status and last log lines.
    pub reason: String,
    /// Whether an interrupt reached it before it had left the process group of the harness.
    pub is_interrupt: bool,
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
        self.error = self.error.take().or(result.err());
    }
}

/// The processes of the nodes.
pub struct Cluster {
    launch: Arc<dyn Launch>,
    exits: UnboundedSender<NodeExit>,
    nodes: BTreeMap<NodeId, Member>,
}

struct Member {
    child: Child,
    paused: bool,
    /// A node that is down keeps its unsynced data until its power is cut.
    has_power: bool,
    /// How many processes this node has had, including the current one.
    incarnation: u32,
}

impl Cluster {
    /// Starts the nodes of a bundled database. Publishes their addresses to the `network` between
    /// them and to the `book` of the clients. `exits` receives nodes that exit unexpectedly.
    pub async fn start(
        setup: Setup,
        network: Proxies,
        book: AddressBook,
        exits: UnboundedSender<NodeExit>,
    ) -> Result<Cluster, ClusterError> {
        let token = format!("{:032x}", rand::random::<u128>());
        Cluster::launch(Arc::new(bundled::Bundled { setup, network, book, token }), exits).await
    }

    /// Starts all nodes and waits until they are ready. If one fails to start, the others are
    /// killed.
    pub async fn launch(
        launch: Arc<dyn Launch>,
        exits: UnboundedSender<NodeExit>,
    ) -> Result<Cluster, ClusterError> {
        let mut cluster = Cluster { launch, exits, nodes: BTreeMap::new() };
        let members = cluster.members().to_vec();
        for group in members.chunks(cluster.launch.group_size()) {
            let started =
                try_join_all(group.iter().map(|node| cluster.start_node(*node, 1))).await?;
            cluster.nodes.extend(group.iter().copied().zip(started));
        }
        Ok(cluster)
    }

    async fn start_node(&self, node: NodeId, incarnation: u32) -> Result<Member, ClusterError> {
        let started = self.launch.start(node, incarnation).await;
        let mut child = started.inspect_err(|_| self.launch.forget(node))?;
        child.report_exit(self.exits.clone());
        Ok(Member { child, paused: false, has_power: true, incarnation })
    }

    /// Returns all nodes.
    pub fn members(&self) -> &[NodeId] {
        self.launch.members()
    }

    /// Returns the members that are neither down nor paused.
    pub fn running(&self) -> Vec<NodeId> {
        let is_running = |member: &Member| !member.child.has_ended() && !member.paused;
        self.nodes.iter().filter(|(_, member)| is_running(member)).map(|(node, _)| *node).collect()
    }

    /// Kills those of `nodes` that are running or paused. All get SIGKILL before this waits for
    /// any to exit, as in a power cut. Returns when the processes are gone.
    pub async fn kill(&mut self, nodes: &[NodeId]) -> ActionResult {
        let mut running = Vec::new();
        for node in nodes {
            let Some(member) = self.nodes.get_mut(node).filter(|m| !m.child.has_ended()) else {
                continue;
            };
            self.launch.forget(*node);
            member.paused = false;
            member.child.ignore_exit();
            running.push(*node);
        }
        let mut result = self.signal(running, Signal::SIGKILL).await;
        let until = Instant::now() + KILL_MAX;
        for node in result.nodes.clone() {
            result.fail(self.nodes[&node].child.wait_end(until).await);
        }
        result
    }

    /// Sends a signal to these nodes at the same time.
    async fn signal(&self, nodes: Vec<NodeId>, signal: Signal) -> ActionResult {
        let sent = join_all(nodes.iter().map(|node| self.nodes[node].child.signal(signal))).await;
        let mut result = ActionResult::default();
        nodes.into_iter().zip(sent).for_each(|(node, sent)| result.note(node, sent));
        result
    }

    /// Cuts the power of nodes: kills those that still run, then discards the unsynced data of all.
    pub async fn cut_power(&mut self, nodes: &[NodeId]) -> ActionResult {
        let mut result = self.kill(nodes).await;
        let switch_off = |it: &mut Member| it.child.has_ended() && mem::take(&mut it.has_power);
        result.nodes = nodes.to_vec();
        result.nodes.retain(|node| self.nodes.get_mut(node).is_some_and(switch_off));
        let lost = result.nodes.iter().map(|node| self.launch.lose_unsynced(*node));
        for (node, lost) in result.nodes.clone().iter().zip(join_all(lost).await) {
            let why = format!("cannot cut the power of node {node}");
            result.fail(lost.map_err(|error| error.context(why).into()));
        }
        result
    }

    /// Restarts all nodes that are down, with their data, even if some fail. Returns when they are
    /// ready, or the [`Launch`] no longer waits for that.
    pub async fn start_stopped(&mut self) -> ActionResult {
        let mut starts = Vec::new();
        for (node, member) in self.nodes.iter_mut().filter(|(_, m)| m.child.has_ended()) {
            self.launch.forget(*node);
            // Counted even if the start fails: no two processes of a node may have the same
            // number.
            member.incarnation += 1;
            starts.push((*node, member.incarnation));
        }
        let mut result = ActionResult::default();
        for group in starts.chunks(self.launch.group_size()) {
            let started = group.iter().map(|(node, number)| self.start_node(*node, *number));
            let started = join_all(started).await;
            for (&(node, _), member) in group.iter().zip(started) {
                result.note(node, member.map(|member| drop(self.nodes.insert(node, member))));
            }
        }
        result
    }

    /// Pauses those of `nodes` that run (SIGSTOP), or resumes those that are paused (SIGCONT).
    pub async fn set_paused(&mut self, nodes: &[NodeId], paused: bool) -> ActionResult {
        let signal = if paused { Signal::SIGSTOP } else { Signal::SIGCONT };
        let changes = |member: &&mut Member| !member.child.has_ended() && member.paused != paused;
        let mut changed = Vec::new();
        for node in nodes {
            if let Some(member) = self.nodes.get_mut(node).filter(changes) {
                member.paused = paused;
                changed.push(*node);
            }
        }
        self.signal(changed, signal).await
    }

    /// Handles the exit of a node that was not killed: removes its addresses.
    pub fn handle_exit(&self, node: NodeId) {
        if self.nodes.get(&node).is_none_or(|member| member.child.has_ended()) {
            self.launch.forget(node);
        }
    }

    /// Stops all nodes with SIGTERM, and kills those that do not exit in time.
    pub async fn stop(mut self) -> Result<(), ClusterError> {
        for member in self.nodes.values_mut().filter(|member| !member.child.has_ended()) {
            member.child.ignore_exit();
            member.child.signal(Signal::SIGTERM).await?;
            if member.paused {
                member.child.signal(Signal::SIGCONT).await?;
            }
        }
        let terminate_until = Instant::now() + STOP_MAX;
        for member in self.nodes.values() {
            if member.child.wait_end(terminate_until).await.is_err() {
                member.child.signal(Signal::SIGKILL).await?;
                member.child.wait_end(Instant::now() + KILL_MAX).await?;
            }
        }
        Ok(())
    }
}

/// Returns the folder of a node in a run folder.
pub(crate) fn node_folder(run: &Path, node: NodeId) -> PathBuf {
    run.join("nodes").join(node.to_string())
}
