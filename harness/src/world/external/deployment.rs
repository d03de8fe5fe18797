//! The nodes of a target file in one run: their addresses, folders, commands and state.
//! `launch` runs the commands and starts the nodes.

mod launch;

use super::addresses;
use super::file::{Commands, TargetFile, fill};
use super::loopback::Block;
use super::power::{self, Disk};
use super::scratch::Scratch;
use super::shell::{Shell, words};
use super::supervise::Supervised;
use super::template::{Place, Scope};
use crate::plan::Plan;
use crate::plan::remote::Site;
use crate::sync::locked;
use crate::terminal::output;
use crate::usage::usage_error;
use crate::world::WorldEvent;
use crate::world::cluster::{logs, node_folder};
use crate::world::network::Links;
use crate::world::remote::Fleet;
use crate::world::switch::{Switch, namespace};
use anyhow::{Context, Result};
use futures_util::future::BoxFuture;
use quorate_checkers::recovery::MANUAL_RECOVERY;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use tokio::process::Command;

/// Waits until a node has served a harmless operation.
pub type Probe = Box<dyn Fn(Deployment, NodeId) -> BoxFuture<'static, ()> + Send + Sync>;

/// The nodes of one run. Clones share their state.
#[derive(Clone)]
pub struct Deployment(Arc<Inner>);

struct Inner {
    /// Links to the data folders. Dropped first: its cleanup may need the disks.
    scratch: Scratch,
    file: TargetFile,
    options: BTreeMap<String, String>,
    /// The files that `start` and `client` name, if they existed before the run and after `setup`.
    scripts: Mutex<Vec<PathBuf>>,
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
        mut file: TargetFile,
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
        let scratch = scratch.context("cannot create a temporary folder")?;
        if !file.embedded.is_empty() {
            file.folder = scratch.path().join("files");
            output::write_folder(&file.folder, file.embedded)?;
        }
        let commands = members.iter().map(|node| file.commands(node.0));
        let templates = commands.flat_map(|it| [it.start, it.client]).flatten();
        let commands: Vec<_> = templates.map(|it| fill(&it, &options)).collect();
        // A command may remove a stale lock.
        let removes = |part: &&str| words(part).any(|it| it.rsplit('/').next() == Some("rm"));
        let parts = commands.iter().flat_map(|it| it.split([';', '&', '|', '\n']));
        let stale: Vec<_> = parts.filter(removes).flat_map(words).collect();
        let names = commands.iter().flat_map(|it| words(it)).filter(|it| !stale.contains(it));
        let paths = names.map(|name| file.folder.join(name));
        Ok(Inner {
            scripts: Mutex::new(paths.filter(|path| path.is_file()).collect()),
            scratch,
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
            if let Some(fleet) = self.hosts() {
                fleet.at_exit(first, &self.render_on_host(first, template), self.shell)?;
            } else {
                // The process that cleans up is older than the folder of embedded files.
                let enter = format!("cd {}\n", self.file.folder.display());
                let enter = if self.file.embedded.is_empty() { "" } else { enter.as_str() };
                self.scratch.set_cleanup(&format!("{enter}{}", self.render(first, template)))?;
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

impl Deployment {
    /// Reserves addresses for the nodes and creates their data folders in the run folder. `seed`
    /// decides which packets a lossy link drops.
    pub fn new(
        file: TargetFile,
        options: BTreeMap<String, String>,
        members: &[NodeId],
        folder: &Path,
        seed: Seed,
        loses_power: bool,
    ) -> Result<Deployment> {
        let epoch = std::time::Instant::now();
        let (ips, network): (Vec<_>, _) = if file.starts_nodes() && namespace::is_entered() {
            let switch = Switch::start(members, seed, epoch)?;
            (members.iter().map(|node| switch.ip(*node)).collect(), NodeNetwork::Switch(switch))
        } else {
            let block = Block::take().context("no free block of addresses in 127.0.0.0/8")?;
            let ips = members.iter().map(|node| block.ip(node.0)).collect();
            (ips, NodeNetwork::Loopback { _block: block })
        };
        let mut inner = Inner::new(file, options, members, folder, network, epoch)?;
        for (node, ip) in members.iter().zip(ips) {
            let data = node_folder(folder, *node).join("data");
            if loses_power && inner.file.starts_nodes() && power::is_possible() {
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
        let fleet = Arc::new(Fleet::open(site, plan, &ports, folder)?);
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

    /// Fails if commands can no longer run, or the agents are out of reach.
    pub fn check_reach(&self) -> Result<()> {
        if let Some(gone) = locked(&self.0.scripts).iter().find(|path| !path.exists()) {
            anyhow::bail!("{} was removed during the run", gone.display());
        }
        self.fleet().map_or(Ok(()), |fleet| fleet.check_reach(|node| self.is_down(node)))
    }

    /// Syncs all disks, so that the data written so far survives every power cut.
    /// Fails if a command has moved `{data}` off its disk.
    pub fn sync_disks(&self) -> Result<()> {
        let is_replaced = |place: &Place| {
            let disk = node_folder(self.folder(), NodeId(place.number)).join("data");
            Path::new(&place.data).canonicalize().ok() != disk.canonicalize().ok()
        };
        if !self.0.disks.is_empty() && self.0.places.iter().any(is_replaced) {
            let why = "a command has replaced {data}, so it cannot lose power; use rm -rf {data}/*";
            return Err(usage_error(why));
        }
        self.fleet().map_or(Ok(()), |fleet| fleet.sync_disks())?;
        Ok(self.0.disks.values().try_for_each(Disk::sync)?)
    }

    /// Returns a supervisor with these flags for a command of a node.
    fn command(&self, node: NodeId, template: &str, flags: &[&str]) -> io::Result<Command> {
        let mut command =
            Command::from(self.0.shell.supervised(&self.0.render(node, template), flags)?);
        command.current_dir(&self.0.file.folder).stdin(Stdio::null()).process_group(0);
        Ok(command)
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
        let value = crate::secret::hide(self.0.file.manual_recovery.as_ref()?).as_str().into();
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
    /// Built-in clients always reconnect then, and an address may lead to several servers.
    pub fn has_stale_clients(&self) -> bool {
        let file = &self.0.file;
        let has_containers = || file.site.as_ref().is_some_and(Site::has_containers);
        let may_move = || has_containers() || file.client_url().is_some() && !file.starts_nodes();
        self.0.has_stale_clients.load(Ordering::Relaxed) || self.is_healed() && may_move()
    }

    fn commands(&self, node: NodeId) -> Commands {
        self.0.file.commands(node.0)
    }

    /// Returns the client of a node: a URL or a command.
    pub fn client(&self, node: NodeId) -> String {
        self.0.render(node, self.commands(node).client.as_deref().unwrap_or_default())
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
}
