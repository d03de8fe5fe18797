//! The processes of Maelstrom nodes. Each starts in its own folder, is initialized with `init`,
//! and is connected to the network through stdin and stdout.

use super::simulated_network::{SimulatedNetwork, StartStage};
use super::topology;
use crate::errln;
use crate::plan::command::quote;
use crate::plan::maelstrom::{INIT_MAX, Maelstrom};
use crate::secret;
use crate::world::cluster::{Child, ClusterError, Launch, SignalScope, logs, node_folder};
use crate::world::external::shell::Shell;
use anyhow::Context;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use quorate_checkers::value::Value;
use quorate_targets::node::NodeId;
use quorate_workloads::maelstrom::RpcError;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::process::{ChildStdin, Command};
use tokio::sync::mpsc::Receiver;
use tokio::time::{Instant, sleep};

/// How long other nodes and faults wait for a node that sends messages but does not answer `init`.
const HOLD_BACK_MAX: Duration = Duration::from_secs(3);
/// The maximum number of messages in one write to a node.
const WRITE_MAX: usize = 64;

/// Starts the nodes.
#[derive(Clone)]
pub(super) struct Nodes {
    pub(super) network: Arc<SimulatedNetwork>,
    pub(super) plan: Maelstrom,
    /// The absolute path of the program.
    pub(super) program: PathBuf,
    /// Whether nodes receive a `topology` message with their neighbours.
    pub(super) has_topology: bool,
    pub(super) folder: PathBuf,
}

impl Launch for Nodes {
    fn members(&self) -> &[NodeId] {
        &self.plan.members
    }

    fn start(&self, node: NodeId, incarnation: u32) -> BoxFuture<'_, Result<Child, ClusterError>> {
        Box::pin(async move {
            let child = self.spawn(node)?;
            tokio::select! {
                ended = child.end() => return child.ended_early(incarnation, ended),
                initialized = self.initialize(node, incarnation > 1) => initialized?,
            }
            Ok(child)
        })
    }

    fn forget(&self, node: NodeId) {
        self.network.close(node);
    }
}

impl Nodes {
    fn spawn(&self, node: NodeId) -> anyhow::Result<Child> {
        let arguments = secret::reveal_arguments(&self.plan.arguments);
        let arguments = arguments.iter().map(String::as_str);
        let program = self.program.to_string_lossy();
        let words = [&*program].into_iter().chain(arguments).map(quote);
        let script = format!("exec {}", words.collect::<Vec<_>>().join(" "));
        let command = Shell { unprivileged: false }.supervised(&script, &[])?.into();
        let spawn = |mut command: Command| {
            if self.plan.log.stderr {
                command.stderr(Stdio::piped());
            }
            command.current_dir(node_folder(&self.folder, node).join("data"));
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()
        };
        let (child, (stdin, stdout, stderr)) =
            Child::start(command, node, SignalScope::Tree, &self.folder, spawn)?;
        let messages = self.network.open(node, self.init_client(node));
        if let Some(mut stdin) = stdin {
            let end = child.end();
            tokio::spawn(async move {
                write_messages(messages, &mut stdin).await;
                // The inbox closes before a kill. The end of stdin would warn the node of it.
                end.await
            });
        }
        let log = |name| logs::of_node(&self.folder, node, name);
        let network = Arc::clone(&self.network);
        let is_message = move |line: &str| line.is_empty() || network.take(node, line);
        logs::tee(stdout, log(logs::STDOUT)?, is_message);
        logs::tee(stderr, log(logs::STDERR)?, move |line| {
            errln!("{node}: {}", secret::mask(line));
            false
        });
        Ok(child)
    }

    /// Returns the client that initializes a node. Each node has its own.
    fn init_client(&self, node: NodeId) -> u64 {
        self.plan.members.iter().position(|member| *member == node).unwrap_or(0) as u64
    }

    /// Sends `init` and waits for the answer. A restarted node may need the end of another fault
    /// first, so it continues in the background if it takes long.
    async fn initialize(&self, node: NodeId, is_restart: bool) -> Result<(), ClusterError> {
        let names: Vec<String> = self.plan.members.iter().map(NodeId::to_string).collect();
        let id = Value::str(node.to_string());
        let fields = [("type", Value::str("init")), ("node_id", id), ("node_ids", names.into())];
        let (nodes, init) = (self.clone(), Value::object(fields));
        let limit = if is_restart { Duration::MAX } else { INIT_MAX };
        let requests = tokio::spawn(async move {
            nodes.request(node, "init", init, limit).await?;
            // After a restart, clients are waiting. The node needs its neighbours to serve them.
            if is_restart {
                nodes.send_topology(node, limit).await?;
            }
            nodes.network.advance(node, StartStage::Ready);
            Ok::<_, ClusterError>(())
        });
        let stalled = async {
            let begun = Instant::now();
            while !self.network.has_spoken(node) && begun.elapsed() < INIT_MAX {
                sleep(HOLD_BACK_MAX / 10).await;
            }
            sleep(HOLD_BACK_MAX).await;
            self.network.advance(node, StartStage::Stalled);
            is_restart
        };
        tokio::select! {
            answered = requests => answered.context("the start was abandoned")?,
            true = stalled => Ok(()),
        }
    }

    /// Sends a node its neighbours, if the workload has a topology.
    pub(super) async fn send_topology(
        &self,
        node: NodeId,
        limit: Duration,
    ) -> Result<(), ClusterError> {
        if !self.has_topology {
            return Ok(());
        }
        let message = topology::message(self.plan.topology, &self.plan.members);
        self.request(node, "topology", message, limit).await
    }

    /// Sends a node a message and checks that it confirms it.
    async fn request(
        &self,
        node: NodeId,
        what: &'static str,
        body: Value,
        limit: Duration,
    ) -> Result<(), ClusterError> {
        let numbered = |msg_id: u64| {
            let number = (Value::str("msg_id"), Value::from(msg_id));
            let fields = body.as_map().unwrap_or_default().iter().cloned();
            Value::Map(fields.chain([number]).collect())
        };
        let reply = self.network.ask(self.init_client(node), node, numbered, limit).await;
        let ok = format!("{what}_ok");
        let why = match reply {
            Ok(reply) if reply.get("type").and_then(Value::as_str) == Some(&ok) => return Ok(()),
            Ok(reply) => {
                let reply = secret::mask(&reply.to_string());
                // After a restart, the error alone would not change the verdict.
                self.network.not_started(node, &format!("it answered `{what}` with {reply}"));
                format!("the answer is {reply}")
            }
            Err(RpcError::Refused(why) | RpcError::Unknown(why)) => {
                format!("{why}; {}", logs::log_excerpt(&node_folder(&self.folder, node)))
            }
        };
        Err(ClusterError::Command { node, key: what, why })
    }
}

/// Writes a node's messages to its stdin, and combines several if they are waiting.
async fn write_messages(mut messages: Receiver<Bytes>, stdin: &mut ChildStdin) {
    let mut lines = Vec::new();
    // After an error, the node has exited, which is reported elsewhere.
    while messages.recv_many(&mut lines, WRITE_MAX).await > 0
        && stdin.write_all(&std::mem::take(&mut lines).concat()).await.is_ok()
    {}
}
