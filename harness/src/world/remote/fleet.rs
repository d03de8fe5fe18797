//! The nodes of a cluster that runs elsewhere, each with its agent: runs their commands, and
//! starts, kills and pauses them.

use super::commands::{self, Access, AtEnd, Container, ENGINE_FAILED};
use super::connection::{Call, Connection};
use super::protocol::{Reply, Request};
use super::{compose, files, kubernetes, ssh, tunnel};
use crate::plan::Plan;
use crate::plan::command::quote;
use crate::plan::nemesis::FaultKind;
use crate::plan::remote::Site;
use crate::secret;
use crate::sync::{runtime, wait};
use crate::terminal::interrupt;
use crate::world::cluster::{Child, logs, node_folder};
use crate::world::external::shell::Shell;
use crate::world::external::supervise::Supervised;
use crate::world::processes::StartError;
use anyhow::{Context, Result, bail};
use futures_util::future::{join_all, try_join_all};
use nix::sys::signal::Signal;
use quorate_targets::node::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Write;
use std::net::SocketAddr;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;

/// How long an engine may take to start, kill or pause a container.
const ENGINE_MAX: Duration = Duration::from_mins(3);
/// An agent that is silent for this long is lost.
const SILENCE_MAX: Duration = Duration::from_secs(15);
/// How long an agent may take to connect to its node.
const CONNECT_MAX: Duration = Duration::from_secs(5);

/// The nodes of a cluster that runs elsewhere. Dropping it undoes everything there.
#[derive(Debug)]
pub struct Fleet {
    nodes: BTreeMap<NodeId, Node>,
    /// The run folder.
    folder: PathBuf,
    /// How long an agent may be silent. After the recovery time, its node would be blamed.
    silence: Duration,
    /// Why the harness has lost control of a node, if it has.
    failure: watch::Sender<Option<String>>,
    _tunnels: JoinSet<()>,
    _at_end: Option<AtEnd>,
}

#[derive(Debug)]
struct Node {
    access: Access,
    /// None while its container is down.
    agent: watch::Sender<Option<Arc<Connection>>>,
    /// Its address, which may change, and its data folder.
    place: watch::Sender<(String, String)>,
    /// The local ends of the tunnels to its ports.
    tunnels: BTreeMap<u16, SocketAddr>,
}

impl Fleet {
    /// Starts an agent beside each node, and tunnels to these `ports` of each.
    pub fn open(site: &Site, plan: &Plan, ports: &BTreeSet<u16>, folder: &Path) -> Result<Fleet> {
        let (members, has_disks) = (plan.members(), plan.faults().contains(&FaultKind::Power));
        let silence = plan.limits.recovery.min(SILENCE_MAX);
        let (accesses, at_end): (Result<Vec<Access>>, _) = match site {
            Site::Ssh { hosts } => {
                (hosts.iter().map(|it| ssh::access(it, has_disks)).collect(), None)
            }
            Site::Compose { file, services } => {
                compose::open(file, services).map(|(all, at_end)| (Ok(all), Some(at_end)))?
            }
            Site::Kubernetes { namespace, set } => {
                let first = kubernetes::spec(namespace, set, "ordinals.start")?;
                let ordinals = first..first + members.len();
                (ordinals.map(|at| kubernetes::access(namespace, set, at)).collect(), None)
            }
        };
        let (mut nodes, mut tasks) = (BTreeMap::new(), JoinSet::new());
        for (node, access) in members.iter().zip(accesses?) {
            std::fs::create_dir_all(node_folder(folder, *node))?;
            let (_inside, agent) = (runtime()?.enter(), watch::Sender::new(None));
            let mut tunnels = BTreeMap::new();
            for port in ports {
                let (address, task) = tunnel::open(agent.subscribe(), *port)?;
                tunnels.insert(*port, address);
                tasks.spawn(task);
            }
            nodes.insert(*node, Node { access, agent, place: watch::Sender::default(), tunnels });
        }
        let (folder, failure) = (folder.to_owned(), watch::Sender::default());
        let fleet = Fleet { nodes, folder, silence, failure, _tunnels: tasks, _at_end: at_end };
        wait(async {
            tokio::select! {
                all = try_join_all(members.iter().map(|node| fleet.attach(*node))) => all,
                () = interrupt::requested() => Err(StartError::Interrupted.into()),
            }
        })?;
        fleet.check_addresses()?;
        Ok(fleet)
    }

    /// Starts the agent of a node.
    async fn attach(&self, node: NodeId) -> Result<()> {
        let own = &self.nodes[&node];
        let (access, log) = (own.access.clone(), node_folder(&self.folder, node).join("agent.log"));
        let agent = Arc::new(runtime()?.spawn(Connection::open(access, log, self.silence)).await??);
        own.place.send_replace((agent.facts.addresses[0].to_string(), agent.facts.data.clone()));
        own.agent.send_replace(Some(Arc::clone(&agent)));
        let (mut current, failure) = (own.agent.subscribe(), self.failure.clone());
        runtime()?.spawn(async move {
            tokio::select! {
                biased;
                _ = current.changed() => {}
                why = agent.ended() => drop(failure.send_replace(Some(why))),
            }
        });
        Ok(())
    }

    /// Ends the agent of a node.
    async fn detach(&self, node: NodeId) {
        if let Some(agent) = self.nodes[&node].agent.send_replace(None) {
            agent.close().await;
        }
    }

    /// Checks that faults between the nodes would hit nothing else.
    fn check_addresses(&self) -> Result<()> {
        let agents = self.agents();
        for (one, other) in agents.values().flat_map(|a| agents.values().map(move |b| (a, b))) {
            let has = |ip: &&_| one.name != other.name && other.facts.addresses.contains(*ip);
            let (a, b) = (&one.name, &other.name);
            if let Some(ip) = one.facts.addresses.iter().find(has) {
                bail!(
                    "{a} and {b} have the same address, {ip}. Each node needs its own; for a host, \
                     you can choose it: ssh:{a}=10.0.0.1,{b}=10.0.0.2"
                );
            }
            if one.facts.ssh_client.iter().any(|ip| has(&ip)) {
                bail!(
                    "the SSH connection to {a} comes from {b}, so a partition would cut it. Run \
                     Quorate on a machine that is not a node, and use no node as a jump host"
                );
            }
        }
        Ok(())
    }

    /// Returns the agents of the nodes that have one now.
    pub(super) fn agents(&self) -> BTreeMap<NodeId, Arc<Connection>> {
        let agent = |(id, node): (&NodeId, &Node)| Some((*id, node.agent.borrow().clone()?));
        self.nodes.iter().filter_map(agent).collect()
    }

    fn agent(&self, node: NodeId) -> Result<Arc<Connection>> {
        self.nodes[&node].agent.borrow().clone().with_context(|| format!("{node} is down"))
    }

    /// Returns the latest address of a node, and its data folder.
    pub fn place(&self, node: NodeId) -> (String, String) {
        self.nodes[&node].place.borrow().clone()
    }

    /// Returns the local ends of the tunnels to a node, by its ports.
    pub fn tunnels(&self, node: NodeId) -> &BTreeMap<u16, SocketAddr> {
        &self.nodes[&node].tunnels
    }

    /// Returns the address behind a tunnel to a node, if it accepts connections now. The tunnel
    /// itself notices that only later.
    pub async fn listener(&self, node: NodeId, tunnel: SocketAddr) -> Option<SocketAddr> {
        let (port, _) = self.tunnels(node).iter().find(|(_, address)| **address == tunnel)?;
        let agent = self.nodes[&node].agent.subscribe();
        tokio::time::timeout(CONNECT_MAX, tunnel::connect(&agent, *port)).await.ok()??;
        Some(SocketAddr::new(self.place(node).0.parse().ok()?, *port))
    }

    /// Waits until the harness has lost control of a node, and returns why.
    pub fn failure(&self) -> impl Future<Output = String> + use<> {
        let mut failure = self.failure.subscribe();
        async move {
            let why = failure.wait_for(Option::is_some).await.ok().and_then(|why| why.clone());
            if let Some(why) = why { why } else { std::future::pending().await }
        }
    }

    /// Checks that the tunnels still lead to the nodes, when all faults have ended.
    pub fn check_reach(&self, has_crashed: impl Fn(NodeId) -> bool) -> Result<()> {
        // This changes nothing now, but fails if an agent has fallen silent or its disk is full.
        let agents = self.agents();
        wait(try_join_all(agents.values().map(|agent| agent.ask(Request::Links(Vec::new())))))?;
        for (node, own) in &self.nodes {
            let Access { name, container: Some(container), .. } = &own.access else { continue };
            if has_crashed(*node) || !agents.contains_key(node) {
                // Docker gives it a new network, and leaves the agent in the old one.
                let why = format!("{name} crashed and was restarted, but not by Quorate");
                wait(engine(&container.is_down)).context(why)?;
            }
        }
        Ok(())
    }

    /// Copies the files in `folder` that these commands name to the host of a node.
    pub fn copy(&self, node: NodeId, commands: &str, folder: &Path) -> Result<()> {
        wait(files::copy(&files::named(commands, folder)?, folder, &*self.agent(node)?))
    }

    /// Sets the command that the agent of a node runs when it exits.
    pub fn at_exit(&self, node: NodeId, script: &str, shell: Shell) -> Result<()> {
        let request =
            Request::AtExit { script: with_password(script), unprivileged: shell.unprivileged };
        wait(self.agent(node)?.ask(request)).map(drop)
    }

    /// Syncs the disks of all nodes.
    pub fn sync_disks(&self) -> Result<()> {
        wait(try_join_all(self.agents().values().map(|agent| agent.ask(Request::Sync)))).map(drop)
    }

    /// Discards the data that a killed node had not synced.
    pub async fn lose_unsynced(&self, node: NodeId) -> Result<()> {
        self.agent(node)?.ask(Request::LoseUnsynced).await.map(drop)
    }

    fn call(&self, node: NodeId, script: &str, flags: &[&str], shell: Shell) -> Result<Call> {
        let (script, Shell { unprivileged }) = (with_password(script), shell);
        let flags = flags.iter().map(ToString::to_string).collect();
        Ok(self.agent(node)?.call(&Request::Run { script, flags, unprivileged }))
    }

    /// Runs a command on the host of a node until it exits. Its output goes to `log`.
    pub async fn run(
        &self,
        node: NodeId,
        script: &str,
        flags: &[&str],
        shell: Shell,
        log: File,
    ) -> Result<ExitStatus> {
        exit_status(self.call(node, script, flags, shell)?, [log.try_clone()?, log]).await
    }

    /// Starts the process of a node on its host.
    pub fn start(&self, node: NodeId, script: &str, shell: Shell) -> Result<Child> {
        let (agent, call) = (self.agent(node)?, self.call(node, script, &["--namespace"], shell)?);
        let (number, logs) = (call.input.number, self.logs(node)?);
        let send = move |signal: Signal| {
            let agent = Arc::clone(&agent);
            let request = Request::Signal { call: number, signal: signal as i32 };
            async move { agent.ask(request).await.map(drop) }
        };
        Ok(self.child(node, exit_status(call, logs), send))
    }

    /// Takes control of a node that Quorate has not started, or restarts its container.
    pub async fn adopt(self: &Arc<Self>, node: NodeId, is_restart: bool) -> Result<Child> {
        let container = self.nodes[&node].access.container.clone();
        if let Some(container) = container.as_ref().filter(|_| is_restart) {
            // The agent is still there if the node has crashed.
            self.detach(node).await;
            engine(&container.start).await?;
            // No agent can join a container that has ended at once. The watcher reports that crash.
            if let Err(error) = self.attach(node).await {
                if let Ok(log) = engine(&container.crash_log).await {
                    let (name, log) = (&self.nodes[&node].access.name, secret::mask(&log));
                    let log = crate::text::visible(&log);
                    bail!("{name} crashed and was restarted, but not by Quorate\n{log}");
                }
                engine(&container.is_down).await.map_err(|_| error)?;
            }
        }
        let watcher = container.as_ref().map(|it| self.watch(node, it)).transpose()?;
        let released = Arc::new(Notify::new());
        let (fleet, release) = (Arc::clone(self), Arc::clone(&released));
        let send = move |signal| {
            let (fleet, release, container) =
                (Arc::clone(&fleet), Arc::clone(&release), container.clone());
            async move {
                match (signal, container) {
                    // The run is over, but the node is the user's.
                    (Signal::SIGTERM, _) => release.notify_one(),
                    (Signal::SIGKILL, Some(container)) => {
                        // The agent may end now, but serves clients until then: an idle node would
                        // have time to save the writes that it acknowledged too early.
                        fleet.nodes[&node].agent.send_modify(|_| {});
                        engine(&container.kill).await?;
                        fleet.detach(node).await;
                    }
                    (Signal::SIGSTOP, Some(container)) => drop(engine(&container.pause).await?),
                    (Signal::SIGCONT, Some(container)) => drop(engine(&container.resume).await?),
                    _ => bail!("Quorate did not start this node"),
                }
                Ok(())
            }
        };
        let ended = async move {
            let watched = async {
                let Some(mut watcher) = watcher else { return std::future::pending().await };
                let status = watcher.0.wait().await?;
                anyhow::ensure!(status.code() != Some(ENGINE_FAILED), "the engine does not answer");
                Ok(status)
            };
            tokio::select! {
                status = watched => status,
                () = released.notified() => Ok(ExitStatus::default()),
            }
        };
        Ok(self.child(node, ended, send))
    }

    /// Starts the command that ends with the container of a node.
    fn watch(&self, node: NodeId, container: &Container) -> Result<Supervised> {
        let mut command = Shell { unprivileged: false }.supervised(&container.watch, &[])?;
        let [out, errors] = self.logs(node)?;
        // Unlike the commands of target files, it may need the user's proxy.
        command.envs(std::env::vars_os()).stdin(Stdio::null()).stdout(out).stderr(errors);
        Ok(Supervised(tokio::process::Command::from(command).process_group(0).spawn()?))
    }

    fn logs(&self, node: NodeId) -> Result<[File; 2]> {
        let open = |name| logs::of_node(&self.folder, node, name);
        Ok([open(logs::STDOUT)?, open(logs::STDERR)?])
    }

    /// Returns the process of a node. If its state becomes unknown, that is a failure of the
    /// harness, and not a crash of the node.
    fn child<F: Future<Output = Result<()>> + Send + 'static>(
        &self,
        node: NodeId,
        ended: impl Future<Output = Result<ExitStatus>> + Send + 'static,
        send: impl Fn(Signal) -> F + Send + Sync + 'static,
    ) -> Child {
        let failure = self.failure.clone();
        let ended = async move {
            let error = match ended.await {
                Ok(status) => return status,
                Err(error) => error,
            };
            failure.send_replace(Some(format!("the state of {node} is unknown: {error:#}")));
            std::future::pending().await
        };
        Child::remote(node, &self.folder, ended, Box::new(move |signal| Box::pin(send(signal))))
    }
}

impl Drop for Fleet {
    fn drop(&mut self) {
        let closed = join_all(self.nodes.keys().map(|node| self.detach(*node)));
        // Agents also clean up when the harness ends.
        let _ = wait(async { Ok(closed.await) });
    }
}

/// Returns a script that has the variable with the password on another machine, too.
fn with_password(script: &str) -> String {
    let Ok(password) = std::env::var(secret::VARIABLE) else { return script.to_owned() };
    format!("export {}={}; {script}", secret::VARIABLE, quote(&password))
}

/// Writes the output of a command to these logs, and returns how it ended.
async fn exit_status(call: Call, [mut out, mut errors]: [File; 2]) -> Result<ExitStatus> {
    let code = call.finish(|reply| {
        // Logs are for people, and a full disk must not stop the node.
        let _ = match reply {
            Reply::Output(bytes) => out.write_all(&bytes.0),
            Reply::ErrorOutput(bytes) => errors.write_all(&bytes.0),
            _ => Ok(()),
        };
    });
    Ok(ExitStatus::from_raw((code.await? as i32) << 8))
}

/// Runs a command of a container's engine, and returns what it printed.
async fn engine(script: &str) -> Result<String> {
    let own = script.to_owned();
    let ran = runtime()?.spawn_blocking(move || commands::output(&own));
    let ran = tokio::time::timeout(ENGINE_MAX, ran).await;
    ran.with_context(|| format!("`{script}` did not end"))??
}
