//! Runs the commands of a target file, starts its nodes, and waits until they are ready.

use super::{Deployment, NodeNetwork};
use crate::sync::locked;
use crate::world::cluster::{Child, ClusterError, Launch, SignalScope, logs, node_folder};
use crate::world::external::common::{CONNECT_MAX, role};
use crate::world::external::file::fill;
use crate::world::external::power::Disk;
use crate::world::external::schemes::with_ports;
use crate::world::external::shell::{self, NOT_FOUND};
use crate::world::external::supervise::Supervised;
use anyhow::{Context, Result};
use futures_util::future::BoxFuture;
use quorate_targets::node::{NodeId, Status};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::process::{self, Command};
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep, timeout};

/// The time limit of one attempt of `ready` or `leader`. Then the command is killed.
const ATTEMPT_MAX: Duration = Duration::from_secs(10);
/// The pause between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// How long a node must run to count as started if there is no other sign that it is ready.
const ALIVE_MIN: Duration = Duration::from_millis(300);
/// The maximum time that the restart of a node delays other faults. The node may take longer, for
/// example because it needs other nodes that are still down.
const RESTART_MAX: Duration = Duration::from_secs(2);
/// The same for a node that the next one waits for, and for the only node, without which other
/// faults would test nothing.
const RESTART_AWAITED_MAX: Duration = Duration::from_secs(10);

/// Further signs that a package is missing: in the words of shells, the system, Python, Node and
/// Java. They are not certain enough to give up at once.
const MISSING: [&str; 5] = [
    "exit status: 127",
    "No such file",
    "No module named",
    "Cannot find module",
    "ClassNotFoundException",
];
/// The advice for a node that was not ready in time.
const MORE_TIME: &str = "to allow more time, set `ready_timeout` in the target file";

/// The result of a command.
#[derive(Debug)]
struct CommandResult {
    code: Option<i32>,
    /// Its exit status and last output.
    how: String,
}

impl CommandResult {
    fn into_result(self, node: NodeId, key: &'static str) -> Result<(), ClusterError> {
        let error = ClusterError::Command { node, key, why: self.how };
        if self.code == Some(0) { Ok(()) } else { Err(error) }
    }
}

impl Deployment {
    /// Asks `node` whether it leads; `None` if there is no `leader` command or it did not answer.
    pub async fn status(&self, node: NodeId) -> Option<Status> {
        let template = self.commands(node).leader?;
        let ended = timeout(ATTEMPT_MAX, self.run(node, "leader", &template)).await.ok()?.ok()?;
        Some(role(ended.code == Some(0)))
    }

    /// Runs `setup` for a node.
    pub async fn set_up(&self, node: NodeId) -> Result<(), ClusterError> {
        let Some(template) = self.commands(node).setup else { return Ok(()) };
        let ended = self.run(node, "setup", &template).await?;
        // It may have removed the data of an earlier run.
        locked(&self.0.scripts).retain(|path| path.exists());
        ended.into_result(node, "setup")
    }

    /// Repeats `bootstrap` until it succeeds. Before, waits for nodes that Quorate has not started.
    pub async fn bootstrap(&self) -> Result<(), ClusterError> {
        for node in self.0.members.iter().filter(|_| !self.0.file.starts_nodes()) {
            if let Some(template) = self.commands(*node).ready {
                self.repeat(*node, "ready", &template, ATTEMPT_MAX).await?;
            }
        }
        let node = self.0.members[0];
        let Some(template) = self.0.file.bootstrap.clone() else { return Ok(()) };
        // It may take long, but an attempt that hangs must leave time for another.
        self.repeat(node, "bootstrap", &template, self.0.file.ready_max() / 2).await
    }

    /// Starts a process in the network of a node.
    fn spawn_on(&self, node: NodeId, mut command: Command) -> io::Result<process::Child> {
        let NodeNetwork::Switch(switch) = &self.0.network else { return command.spawn() };
        let runtime = Handle::current();
        switch.on(node, move || {
            let _inside = runtime.enter();
            command.spawn()
        })
    }

    /// Runs a command until it exits. If the future is dropped, the command is killed.
    async fn run(
        &self,
        node: NodeId,
        key: &'static str,
        template: &str,
    ) -> Result<CommandResult, ClusterError> {
        let failed = |error: io::Error| ClusterError::Command { node, key, why: error.to_string() };
        // In a file without `start`, `setup` may start the database, whose processes must survive.
        let detached = key == "setup" && !self.0.file.starts_nodes();
        let flags: &[&str] = if detached { &["--detach"] } else { &[] };
        let path = node_folder(&self.0.folder, node).join(format!("{key}.log"));
        let log = logs::append(&path).map_err(failed)?;
        log.set_len(0).map_err(failed)?;
        let status = if let Some(fleet) = self.0.hosts() {
            let script = self.0.render_on_host(node, template);
            fleet.run(node, &script, flags, self.0.shell, log).await?
        } else {
            let mut command = self.command(node, template, flags).map_err(failed)?;
            command.stdout(log.try_clone().map_err(failed)?).stderr(log);
            let mut process = Supervised(self.spawn_on(node, command).map_err(failed)?);
            process.0.wait().await.map_err(failed)?
        };
        let how =
            format!("{status}\n{}", logs::tail(&path).as_deref().unwrap_or("it printed nothing"));
        Ok(CommandResult { code: status.code(), how: self.with_hint(how) })
    }

    /// Adds the installation instructions to an error that says that something is missing.
    pub fn with_hint(&self, how: String) -> String {
        let is_missing = shell::reports_missing(&how) || MISSING.iter().any(|it| how.contains(it));
        match self.0.file.install.as_deref().map(crate::secret::hide) {
            Some(install) if is_missing => format!("{how}\nto install it: {install}"),
            _ => how,
        }
    }

    /// Repeats a command until it succeeds. Gives up at once if its program is missing.
    async fn repeat(
        &self,
        node: NodeId,
        key: &'static str,
        template: &str,
        attempt_max: Duration,
    ) -> Result<(), ClusterError> {
        let deadline = Instant::now() + self.0.file.ready_max();
        loop {
            let how = format!("it did not end within {attempt_max:?}");
            let ran = timeout(attempt_max, self.run(node, key, template)).await;
            let mut ended = ran.unwrap_or(Ok(CommandResult { code: None, how }))?;
            if matches!(ended.code, Some(0 | NOT_FOUND)) || shell::reports_missing(&ended.how) {
                return ended.into_result(node, key);
            }
            if Instant::now() >= deadline {
                if self.0.file.starts_nodes() {
                    let log = logs::log_excerpt(&node_folder(&self.0.folder, node));
                    ended.how = format!("{}\n{MORE_TIME}\n{node} is running; {log}", ended.how);
                }
                return ended.into_result(node, key);
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Returns the address of a node for clients, if `client` contains it with a known port.
    fn client_address(&self, node: NodeId) -> Option<SocketAddr> {
        let client = fill(&self.commands(node).client?, &self.0.options);
        let host: String = client.split_inclusive(['/', '?']).take(3).collect();
        let lacks_port = self.0.file.client_url().is_some() && !client.contains("{ip}:");
        let client = if lacks_port { with_ports(&host) } else { client };
        let is_first = self.0.members.first() == Some(&node) && !client.contains("{ip}:");
        let template = if is_first { client.replace("{first}:", "{ip}:") } else { client };
        let rest = template.split_once("{ip}:")?.1.replace("{number}", &node.0.to_string());
        let digits: String = rest.chars().take_while(char::is_ascii_digit).collect();
        self.0.render(node, &format!("{{ip}}:{digits}")).parse().ok()
    }

    /// Waits until a node is ready: until its `ready` command succeeds, or else until it accepts
    /// connections and, after a restart, serves an operation. Only the command has a time limit.
    async fn ready(&self, node: NodeId) -> Result<(), ClusterError> {
        if let Some(template) = self.commands(node).ready {
            return self.repeat(node, "ready", &template, ATTEMPT_MAX).await;
        }
        if let Some(address) = self.client_address(node) {
            while !accepts(address).await {
                sleep(RETRY_INTERVAL).await;
            }
        } else {
            // A wrong command exits at once.
            sleep(ALIVE_MIN).await;
        }
        if let Some(probe) = self.0.probe.get() {
            probe(self.clone(), node).await;
        }
        Ok(())
    }

    /// Starts a process and waits until it is ready. After a restart, waits only for
    /// [`RESTART_MAX`] or [`RESTART_AWAITED_MAX`].
    async fn start_node(&self, node: NodeId, incarnation: u32) -> Result<Child, ClusterError> {
        if incarnation == 1 {
            if self.0.file.starts_nodes() {
                self.expect_free_port(node).await?;
            }
            self.set_up(node).await?;
        }
        locked(&self.0.down).remove(&node);
        let has_next = locked(&self.0.down).last() > Some(&node);
        // If another node is still not ready, both probably need the next ones for a quorum.
        let is_awaited = self.0.file.one_by_one && has_next && self.is_ready();
        locked(&self.0.unready).insert(node);
        let child = self.spawn_node(node, incarnation).await?;
        let (deployment, end) = (self.clone(), child.end());
        let ready = tokio::spawn(async move {
            let ready = async {
                // After a restart, faults may keep a node from getting ready for any time.
                while let Err(error) = deployment.ready(node).await {
                    if incarnation == 1 {
                        return Err(error);
                    }
                    sleep(RETRY_INTERVAL).await;
                }
                Ok(())
            };
            tokio::select! {
                ready = ready => ready?,
                ended = end => {
                    return Err(ClusterError::Ended { node, ended: deployment.with_hint(ended) });
                }
            }
            locked(&deployment.0.unready).remove(&node);
            Ok(())
        });
        let limit = match incarnation {
            1 => self.0.file.ready_max(),
            _ if is_awaited || self.0.members.len() == 1 => RESTART_AWAITED_MAX,
            _ => RESTART_MAX,
        };
        // The command `ready` has the same limit, and its error quotes what it printed.
        let needs_limit = incarnation > 1 || self.commands(node).ready.is_none();
        tokio::select! {
            result = ready => match result.context("the start was abandoned")? {
                Err(ClusterError::Ended { ended, .. }) => {
                    return child.ended_early(incarnation, ended);
                }
                result => result?,
            },
            () = sleep(limit), if needs_limit => if incarnation == 1 {
                let log = logs::log_excerpt(&node_folder(&self.0.folder, node));
                let log = self.with_hint(format!("{MORE_TIME}\n{log}"));
                return Err(ClusterError::not_ready(node, limit, &log));
            }
        }
        Ok(child)
    }

    /// Starts the process of a node, or takes control of one that runs elsewhere.
    async fn spawn_node(&self, node: NodeId, incarnation: u32) -> Result<Child> {
        let repeated = |it: String| if self.0.file.restart { shell::restarting(&it) } else { it };
        match (self.fleet(), self.commands(node).start.map(repeated)) {
            (Some(fleet), None) => fleet.adopt(node, incarnation > 1).await,
            (Some(fleet), Some(it)) => {
                fleet.start(node, &self.0.render_on_host(node, &it), self.0.shell)
            }
            (None, start) => {
                let command = self.command(node, &start.unwrap_or_default(), &["--namespace"]);
                let command = command.context("cannot find the running program")?;
                let spawn = |command| self.spawn_on(node, command);
                Ok(Child::start(command, node, SignalScope::Tree, &self.0.folder, spawn)?.0)
            }
        }
    }

    /// Checks that the node's port is free. Otherwise clients would talk to another program that
    /// listens on all addresses.
    async fn expect_free_port(&self, node: NodeId) -> Result<(), ClusterError> {
        let Some(address) = self.client_address(node) else { return Ok(()) };
        let taken = match self.fleet() {
            Some(fleet) => fleet.listener(node, address).await,
            None => accepts(address).await.then_some(address),
        };
        let Some(address) = taken else { return Ok(()) };
        let port = address.port();
        let why = format!(
            "port {port} is taken: another program answers at {address}, probably because it \
             listens on all addresses. Stop it (`ss -ltnp 'sport = :{port}'` shows it), or change \
             the port in the file"
        );
        Err(ClusterError::Command { node, key: "start", why })
    }
}

impl Launch for Deployment {
    fn members(&self) -> &[NodeId] {
        &self.0.members
    }

    fn group_size(&self) -> usize {
        if self.0.file.one_by_one { 1 } else { usize::MAX }
    }

    fn start(&self, node: NodeId, incarnation: u32) -> BoxFuture<'_, Result<Child, ClusterError>> {
        Box::pin(self.start_node(node, incarnation))
    }

    fn forget(&self, node: NodeId) {
        locked(&self.0.down).insert(node);
        locked(&self.0.unready).remove(&node);
    }

    fn lose_unsynced(&self, node: NodeId) -> BoxFuture<'_, Result<()>> {
        if let Some(fleet) = self.fleet() {
            return Box::pin(fleet.lose_unsynced(node));
        }
        let deployment = self.clone();
        let lose = move || deployment.0.disks.get(&node).map_or(Ok(()), Disk::lose_unsynced);
        Box::pin(async { tokio::task::spawn_blocking(lose).await? })
    }
}

/// Checks whether a program accepts connections at this address.
async fn accepts(address: SocketAddr) -> bool {
    matches!(timeout(CONNECT_MAX, TcpStream::connect(address)).await, Ok(Ok(_)))
}
