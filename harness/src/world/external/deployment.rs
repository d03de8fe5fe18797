//! The nodes of a target file in one run: their addresses, folders and commands.

use super::addresses;
use super::common::CONNECT_MAX;
use super::file::{Commands, TargetFile};
use super::loopback::Block;
use super::power::{self, Disk};
use super::scratch::Scratch;
use super::shell::{NOT_FOUND, Shell};
use super::supervise::Supervised;
use super::template::{Place, Scope};
use crate::plan::Plan;
use crate::plan::nemesis::FaultKind;
use crate::plan::remote::Site;
use crate::sync::locked;
use crate::world::WorldEvent;
use crate::world::cluster::{Child, ClusterError, Launch, SignalScope, logs, node_folder};
use crate::world::network::Links;
use crate::world::remote::Fleet;
use crate::world::switch::{Switch, namespace};
use anyhow::{Context, Result};
use futures_util::future::BoxFuture;
use quorate_checkers::recovery::MANUAL_RECOVERY;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::process::{self, Command};
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep, timeout};

/// The time limit of one attempt of `ready`, `bootstrap` or `leader`. Then the command is killed.
const ATTEMPT_MAX: Duration = Duration::from_secs(10);
/// The pause between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// How long a node must run to count as started if there is no other sign that it is ready.
const ALIVE_MIN: Duration = Duration::from_millis(300);
/// The maximum time that the restart of a node delays other faults. The node may take longer, for
/// example because it needs other nodes that are still down.
const RESTART_MAX: Duration = Duration::from_secs(2);
/// The same for the only node. Before it is ready, other faults would test nothing.
const RESTART_ALONE_MAX: Duration = Duration::from_secs(10);

/// Waits until a node has served a harmless operation.
pub struct Probe(pub Box<dyn Fn(Deployment, NodeId) -> BoxFuture<'static, ()> + Send + Sync>);

impl fmt::Debug for Probe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Probe").finish_non_exhaustive()
    }
}

/// The nodes of one run. Clones share their state.
#[derive(Clone, Debug)]
pub struct Deployment(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    /// Links to the data folders. Dropped first: its cleanup may need the disks.
    scratch: Scratch,
    file: TargetFile,
    options: BTreeMap<String, String>,
    places: Vec<Place>,
    /// The disks of nodes that can lose power.
    disks: BTreeMap<NodeId, Disk>,
    members: Vec<NodeId>,
    folder: PathBuf,
    shell: Shell,
    /// Nodes that were started but are not ready yet.
    unready: Mutex<BTreeSet<NodeId>>,
    /// Nodes that are down.
    down: Mutex<BTreeSet<NodeId>>,
    /// Whether all faults have ended.
    is_healed: AtomicBool,
    /// Whether a client process has failed since then.
    has_stale_clients: AtomicBool,
    /// Checks when a restarted node can serve. Missing until the first clients are ready.
    probe: OnceLock<Probe>,
    network: NodeNetwork,
    /// The beginning of the run.
    epoch: std::time::Instant,
}

/// The network in which nodes have their addresses.
#[derive(Debug)]
enum NodeNetwork {
    /// The loopback device, shared with all other programs. Faults cannot affect it.
    Loopback { _block: Block },
    /// A network namespace for each node.
    Switch(Switch),
    /// The network of other machines or containers.
    Remote(Arc<Fleet>),
}

impl Inner {
    /// Returns a deployment whose nodes have no places yet.
    fn new(
        file: TargetFile,
        options: BTreeMap<String, String>,
        members: &[NodeId],
        folder: &Path,
        network: NodeNetwork,
        epoch: std::time::Instant,
    ) -> Result<Inner> {
        let first = node_folder(folder, members[0]);
        std::fs::create_dir_all(&first)?;
        let scratch = match &file.cleanup {
            Some(_) => Scratch::with_cleanup(&file, first.join("cleanup.log")),
            None => Scratch::new(),
        };
        Ok(Inner {
            scratch: scratch.context("cannot create a temporary folder")?,
            shell: Shell { unprivileged: file.starts_nodes() },
            file,
            options,
            places: Vec::new(),
            disks: BTreeMap::new(),
            members: members.to_vec(),
            folder: folder.to_path_buf(),
            unready: Mutex::default(),
            down: Mutex::default(),
            is_healed: AtomicBool::new(false),
            has_stale_clients: AtomicBool::new(false),
            probe: OnceLock::new(),
            network,
            epoch,
        })
    }

    /// Arranges for `cleanup` to run at the end.
    fn finish(mut self) -> Result<Deployment> {
        let first = self.members[0];
        if let Some(template) = &self.file.cleanup {
            match self.hosts() {
                Some(it) => it.at_exit(first, &self.render_on_host(first, template), self.shell)?,
                None => self.scratch.set_cleanup(&self.render(first, template))?,
            }
        }
        Ok(Deployment(Arc::new(self)))
    }

    fn fleet(&self) -> Option<&Arc<Fleet>> {
        if let NodeNetwork::Remote(fleet) = &self.network { Some(fleet) } else { None }
    }

    /// Returns the other machines, if the commands of nodes run there.
    fn hosts(&self) -> Option<&Arc<Fleet>> {
        self.fleet().filter(|_| self.file.site.as_ref().is_some_and(|site| !site.has_containers()))
    }

    /// Fills in the placeholders of a command that runs on this machine for `node`.
    fn render(&self, node: NodeId, template: &str) -> String {
        let Some(fleet) = self.fleet() else { return self.fill(&self.places, node, template) };
        addresses::through_tunnels(fleet, &self.members, |places| self.fill(places, node, template))
    }

    /// The same for a command that runs on the host of `node`.
    fn render_on_host(&self, node: NodeId, template: &str) -> String {
        let places = self.fleet().map(|fleet| addresses::places(fleet, &self.members));
        self.fill(&places.unwrap_or_default(), node, template)
    }

    fn fill(&self, places: &[Place], node: NodeId, template: &str) -> String {
        let at = places.iter().position(|place| place.number == node.0).unwrap_or(0);
        let scope = Scope { places, at, options: &self.options };
        // Cannot fail: unknown placeholders were found when the file was read.
        scope.render(template).unwrap_or_else(|_| template.to_owned())
    }
}

/// The result of a command.
#[derive(Debug)]
struct CommandResult {
    code: Option<i32>,
    /// Its exit status and last output.
    how: String,
}

impl CommandResult {
    fn into_result(self, node: NodeId, key: &'static str) -> Result<(), ClusterError> {
        if self.code == Some(0) {
            Ok(())
        } else {
            Err(ClusterError::Command { node, key, why: self.how })
        }
    }
}

impl Deployment {
    /// Reserves addresses for the nodes and creates their data folders in the run folder. `seed`
    /// decides which packets a lossy link drops.
    pub fn new(
        file: TargetFile,
        options: BTreeMap<String, String>,
        members: &[NodeId],
        folder: &Path,
        seed: Seed,
    ) -> Result<Deployment> {
        let epoch = std::time::Instant::now();
        let (ips, network): (Vec<_>, _) = if file.starts_nodes() && namespace::is_entered() {
            let switch = Switch::start(members, seed, epoch)?;
            (members.iter().map(|node| switch.ip(*node)).collect(), NodeNetwork::Switch(switch))
        } else {
            let block = Block::take().context("no free block of addresses in 127.0.0.0/8")?;
            (
                members.iter().map(|node| block.ip(node.0)).collect(),
                NodeNetwork::Loopback { _block: block },
            )
        };
        let mut inner = Inner::new(file, options, members, folder, network, epoch)?;
        for (node, ip) in members.iter().zip(ips) {
            let data = node_folder(folder, *node).join("data");
            if inner.file.starts_nodes() && power::is_possible() {
                inner.disks.insert(*node, Disk::new(&data)?);
            }
            let link = inner.shell.create_folder(&data);
            let link = link.and_then(|()| inner.scratch.link(&node.to_string(), &data));
            let link =
                link.with_context(|| format!("cannot create the data folder {}", data.display()))?;
            inner.places.push(Place { number: node.0, ip: ip.to_string(), data: link });
        }
        inner.finish()
    }

    /// Starts an agent beside each node of a cluster that runs elsewhere.
    pub fn remote(
        site: &Site,
        file: TargetFile,
        options: BTreeMap<String, String>,
        plan: &Plan,
        folder: &Path,
    ) -> Result<Deployment> {
        let (members, epoch) = (plan.members(), std::time::Instant::now());
        let ports = addresses::ports(&file, &options, &members);
        let has_disks = plan.faults().contains(&FaultKind::Power);
        let fleet = Fleet::open(site, &members, &ports, has_disks, folder)?;
        let inner = Inner::new(file, options, &members, folder, NodeNetwork::Remote(fleet), epoch)?;
        if let Some(fleet) = inner.hosts() {
            for node in members {
                let commands = inner.file.node_commands(node.0);
                fleet.copy(node, &inner.render_on_host(node, &commands), &inner.file.folder)?;
            }
        }
        inner.finish()
    }

    /// Returns the target file.
    pub fn file(&self) -> &TargetFile {
        &self.0.file
    }

    /// Returns the run folder.
    pub fn folder(&self) -> &Path {
        &self.0.folder
    }

    /// Returns the beginning of the run.
    pub fn epoch(&self) -> std::time::Instant {
        self.0.epoch
    }

    /// Returns the links between the nodes, if faults can affect them.
    pub fn links(&self) -> Option<&Arc<Links>> {
        if let NodeNetwork::Switch(switch) = &self.0.network { Some(switch.links()) } else { None }
    }

    /// Returns the agents of the nodes, if they run elsewhere.
    pub fn fleet(&self) -> Option<&Arc<Fleet>> {
        self.0.fleet()
    }

    /// Syncs all disks, so that the data written so far survives every power cut.
    pub fn sync_disks(&self) -> io::Result<()> {
        self.fleet().map_or(Ok(()), |fleet| fleet.sync_disks()).map_err(io::Error::other)?;
        self.0.disks.values().try_for_each(Disk::sync)
    }

    /// Returns a supervisor with these flags for a command of a node.
    fn command(&self, node: NodeId, template: &str, flags: &[&str]) -> io::Result<Command> {
        let mut command =
            Command::from(self.0.shell.supervised(&self.0.render(node, template), flags)?);
        command.current_dir(&self.0.file.folder).stdin(Stdio::null()).process_group(0);
        Ok(command)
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

    /// Returns whether all running nodes are ready.
    pub fn is_ready(&self) -> bool {
        locked(&self.0.unready).is_empty()
    }

    /// From now on, restarted nodes are ready when this probe says so.
    pub fn set_probe(&self, probe: Probe) {
        // A second probe would do the same.
        let _ = self.0.probe.set(probe);
    }

    /// Returns whether a node was started but is not ready yet.
    pub fn is_starting(&self, node: NodeId) -> bool {
        locked(&self.0.unready).contains(&node)
    }

    /// Returns whether a node is down.
    pub fn is_down(&self, node: NodeId) -> bool {
        locked(&self.0.down).contains(&node)
    }

    /// Records that all faults have ended. Returns an event for the history if a node has not
    /// rejoined yet, and may need a person for that.
    pub fn set_healed(&self) -> Option<WorldEvent> {
        self.0.is_healed.store(true, Ordering::Relaxed);
        let value = self.0.file.manual_recovery.as_deref()?.into();
        let is_complete = self.is_ready() && locked(&self.0.down).is_empty();
        (!is_complete).then_some(WorldEvent::Noted { f: MANUAL_RECOVERY, value })
    }

    /// Returns whether all faults have ended.
    pub fn is_healed(&self) -> bool {
        self.0.is_healed.load(Ordering::Relaxed)
    }

    /// Records that a client process has failed although all faults have ended.
    pub(super) fn set_stale_clients(&self) {
        self.0.has_stale_clients.store(true, Ordering::Relaxed);
    }

    /// Returns whether that has happened. The others may then have useless connections, too. After
    /// the faults, so may all clients of containers, whose addresses change when they restart.
    pub(super) fn has_stale_clients(&self) -> bool {
        let has_containers = self.0.file.site.as_ref().is_some_and(Site::has_containers);
        self.0.has_stale_clients.load(Ordering::Relaxed) || (has_containers && self.is_healed())
    }

    fn commands(&self, node: NodeId) -> Commands {
        self.0.file.commands(node.0)
    }

    /// Returns the client of a node: a URL or a command.
    pub fn client(&self, node: NodeId) -> String {
        self.0.render(node, self.commands(node).client.as_deref().unwrap_or_default())
    }

    /// Returns the address of a node for clients, if `client` contains it as `{ip}:PORT`.
    fn client_address(&self, node: NodeId) -> Option<SocketAddr> {
        let template = self.commands(node).client?;
        let (_, rest) = template.split_once("{ip}:")?;
        let digits: String = rest.chars().take_while(char::is_ascii_digit).collect();
        self.0.render(node, &format!("{{ip}}:{digits}")).parse().ok()
    }

    /// Starts the client command of a node. Its stderr goes to `clients.log`.
    pub fn start_client(&self, node: NodeId) -> io::Result<Supervised> {
        let log = logs::append(&self.client_log())?;
        let mut command =
            self.command(node, &self.commands(node).client.unwrap_or_default(), &[])?;
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log);
        command.spawn().map(Supervised)
    }

    /// Returns the path of the clients' log.
    pub fn client_log(&self) -> PathBuf {
        self.0.folder.join("clients.log")
    }

    /// Returns whether the target file has a `leader` command.
    pub fn reports_leader(&self) -> bool {
        self.commands(self.0.members[0]).leader.is_some()
    }

    /// Asks `node` whether it leads; `None` if there is no `leader` command or it did not answer.
    pub async fn is_leader(&self, node: NodeId) -> Option<bool> {
        let template = self.commands(node).leader?;
        let ended = timeout(ATTEMPT_MAX, self.run(node, "leader", &template)).await.ok()?.ok()?;
        Some(ended.code == Some(0))
    }

    /// Runs `setup` for a node.
    pub async fn set_up(&self, node: NodeId) -> Result<(), ClusterError> {
        let Some(template) = self.commands(node).setup else { return Ok(()) };
        self.run(node, "setup", &template).await?.into_result(node, "setup")
    }

    /// Repeats `bootstrap` until it succeeds. Before, waits for nodes that Quorate has not started.
    pub async fn bootstrap(&self) -> Result<(), ClusterError> {
        for node in self.0.members.iter().filter(|_| !self.0.file.starts_nodes()) {
            if let Some(template) = self.commands(*node).ready {
                self.repeat(*node, "ready", &template).await?;
            }
        }
        let node = self.0.members[0];
        let Some(template) = self.0.file.bootstrap.clone() else { return Ok(()) };
        self.repeat(node, "bootstrap", &template).await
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
        Ok(CommandResult { code: status.code(), how: self.with_hint(how, status.code()) })
    }

    /// Adds the installation instructions to an error if a program was missing.
    fn with_hint(&self, how: String, code: Option<i32>) -> String {
        match &self.0.file.install {
            Some(install) if code == Some(NOT_FOUND) => format!("{how}\nto install it: {install}"),
            _ => how,
        }
    }

    /// Repeats a command until it succeeds. Gives up at once if its program is missing.
    async fn repeat(
        &self,
        node: NodeId,
        key: &'static str,
        template: &str,
    ) -> Result<(), ClusterError> {
        let deadline = Instant::now() + self.0.file.ready_timeout;
        loop {
            let ended = match timeout(ATTEMPT_MAX, self.run(node, key, template)).await {
                Ok(ended) => ended?,
                Err(_) => CommandResult {
                    code: None,
                    how: format!("it did not end within {ATTEMPT_MAX:?}"),
                },
            };
            let over = ended.code == Some(NOT_FOUND) || Instant::now() >= deadline;
            if ended.code == Some(0) || over {
                return ended.into_result(node, key);
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Waits until a node is ready: until its `ready` command succeeds, or else until it accepts
    /// connections and, after a restart, serves an operation. Only the command has a time limit.
    async fn ready(&self, node: NodeId) -> Result<(), ClusterError> {
        if let Some(template) = self.commands(node).ready {
            return self.repeat(node, "ready", &template).await;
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
            probe.0(self.clone(), node).await;
        }
        Ok(())
    }

    /// Starts a process and waits until it is ready. After a restart, waits only for
    /// [`RESTART_MAX`] or [`RESTART_ALONE_MAX`].
    async fn start_node(&self, node: NodeId, incarnation: u32) -> Result<Child, ClusterError> {
        if incarnation == 1 {
            if self.0.file.starts_nodes() {
                self.expect_free_port(node).await?;
            }
            self.set_up(node).await?;
        }
        locked(&self.0.down).remove(&node);
        locked(&self.0.unready).insert(node);
        let child = self.spawn_node(node, incarnation).await?;
        let (deployment, end) = (self.clone(), child.end());
        let ready = tokio::spawn(async move {
            tokio::select! {
                ready = deployment.ready(node) => ready?,
                ended = end => {
                    let code = ended.starts_with("exit status: 127").then_some(NOT_FOUND);
                    let ended = deployment.with_hint(ended, code);
                    return Err(ClusterError::Ended { node, ended });
                }
            }
            locked(&deployment.0.unready).remove(&node);
            Ok(())
        });
        let limit = match (incarnation, self.0.members.len()) {
            (1, _) => self.0.file.ready_timeout,
            (_, 1) => RESTART_ALONE_MAX,
            _ => RESTART_MAX,
        };
        tokio::select! {
            result = ready => result.context("the start was abandoned")??,
            () = sleep(limit) => if incarnation == 1 {
                let log = logs::log_excerpt(&node_folder(&self.0.folder, node));
                let log = format!("to allow more time, set `ready_timeout` in the target \
                                   file\n{log}");
                return Err(ClusterError::not_ready(node, limit, &log));
            }
        }
        Ok(child)
    }

    /// Starts the process of a node, or takes control of one that runs elsewhere.
    async fn spawn_node(&self, node: NodeId, incarnation: u32) -> Result<Child> {
        match (self.fleet(), self.commands(node).start) {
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

    fn one_by_one(&self) -> bool {
        self.0.file.one_by_one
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
