//! Starts the nodes of a bundled database, which are processes of this binary. They print one
//! line when they are ready. The kernel chooses their ports, so that simultaneous runs do not
//! disturb each other.

use super::{Child, ClusterError, Launch, Setup, SignalScope, logs, node_folder};
use crate::world::proxy::Proxies;
use anyhow::Result;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures_util::future::BoxFuture;
use quorate_targets::client::AddressBook;
use quorate_targets::host::{AUTHORIZATION, lose_unsynced};
use quorate_targets::node::NodeId;
use serde::Deserialize;
use std::net::SocketAddr;
use std::process::Stdio;
use tokio::process::Command;
use tokio::sync::oneshot;
use tokio::time::sleep;

/// The line that a node prints when it is ready.
#[derive(Debug, Deserialize)]
struct ReadyLine {
    ready: bool,
    id: String,
    client: SocketAddr,
    peer: SocketAddr,
}

/// Starts bundled nodes, and publishes their addresses to clients and proxies.
#[derive(Debug)]
pub(super) struct Bundled {
    pub(super) setup: Setup,
    pub(super) network: Proxies,
    pub(super) book: AddressBook,
    /// The password that requests to the nodes need, so that no other user of the machine can
    /// write to them.
    pub(super) token: String,
}

impl Launch for Bundled {
    fn members(&self) -> &[NodeId] {
        &self.setup.members
    }

    fn start(&self, node: NodeId, incarnation: u32) -> BoxFuture<'_, Result<Child, ClusterError>> {
        Box::pin(self.start_node(node, incarnation))
    }

    fn forget(&self, node: NodeId) {
        self.network.set_peer(node, None);
        self.book.set(node, None);
    }

    fn lose_unsynced(&self, node: NodeId) -> BoxFuture<'_, Result<()>> {
        let lost = lose_unsynced(&node_folder(&self.setup.folder, node).join("data"));
        Box::pin(async { Ok(lost?) })
    }
}

impl Bundled {
    async fn start_node(&self, node: NodeId, incarnation: u32) -> Result<Child, ClusterError> {
        let setup = &self.setup;
        let (child, ready_line) = self.spawn(node, incarnation)?;
        let line = tokio::select! {
            Ok(line) = ready_line => line,
            ended = child.end() => return child.ended_early(incarnation, ended),
            () = sleep(setup.ready_max) => {
                let log = logs::log_excerpt(&node_folder(&setup.folder, node));
                return Err(ClusterError::not_ready(node, setup.ready_max, &log));
            }
        };
        match serde_json::from_str::<ReadyLine>(&line) {
            Ok(ready) if ready.ready && ready.id == node.to_string() => {
                self.network.set_peer(node, Some(ready.peer));
                self.book.set_url(node, &format!("http://:{}@{}", self.token, ready.client));
                Ok(child)
            }
            _ => Err(ClusterError::Ended { node, ended: format!("its ready line is `{line}`") }),
        }
    }

    /// Starts the process. Also returns the first line of its output that is a JSON object.
    fn spawn(&self, node: NodeId, incarnation: u32) -> Result<(Child, oneshot::Receiver<String>)> {
        let setup = &self.setup;
        let folder = node_folder(&setup.folder, node);
        std::fs::create_dir_all(&folder)?;
        let mut command = Command::new(&setup.program);
        command
            .args(&setup.arguments)
            .args(self.arguments(node, incarnation))
            .args(["--note-syncs", "--data"])
            .arg(folder.join("data"))
            .env(AUTHORIZATION, format!("Basic {}", STANDARD.encode(format!(":{}", self.token))))
            .kill_on_drop(true);
        let spawn = |mut command: Command| command.stdout(Stdio::piped()).spawn();
        let (child, pipes) = Child::start(command, node, SignalScope::Group, &setup.folder, spawn)?;
        let (ready, ready_line) = oneshot::channel();
        let mut ready = Some(ready);
        logs::tee(pipes.1, logs::of_node(&setup.folder, node, logs::STDOUT)?, move |line| {
            if let Some(ready) = ready.take_if(|_| line.starts_with('{')) {
                let _ = ready.send(line.to_owned());
            }
            false
        });
        Ok((child, ready_line))
    }

    /// Returns the arguments after `quorate node TARGET`, except those for its disk.
    fn arguments(&self, node: NodeId, incarnation: u32) -> Vec<String> {
        let setup = &self.setup;
        let seed = setup.seed.fork(&format!("node/{node}/{incarnation}"));
        let mut all = vec!["--id".into(), node.to_string(), format!("--seed={}", seed.0)];
        all.push(format!("--members={}", crate::text::join(&setup.members, ",")));
        all.push(format!("--parent={}", std::process::id()));
        all.extend(self.network.peer_addresses(node).map(|(to, at)| format!("--peer={to}={at}")));
        all.extend(setup.bugs.iter().map(|bug| format!("--bug={}", bug.name())));
        all.extend(setup.options.iter().map(|(key, value)| format!("--target-opt={key}={value}")));
        all
    }
}
