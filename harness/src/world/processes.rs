//! The world in real time: nodes are processes on this machine, and faults act through signals and
//! through the links between the nodes.
//!
//! Each kind of target starts with an empty world and adds its clients and its cluster.

use crate::errln;
use crate::plan::Plan;
use crate::plan::nemesis::windows::{MESSAGES, PACKETS};
use crate::plan::nemesis::{Action, FaultOutcome};
use crate::run::{link_traffic, messages};
use crate::sync::locked;
use crate::terminal::interrupt;
use crate::usage::with_sources;
use crate::world::client_threads::{Caller, ClientThreads};
use crate::world::cluster::{Cluster, ClusterError, NodeExit, Setup, preflight};
use crate::world::external::deployment::Deployment;
use crate::world::injector::{Command, Injector, Network};
use crate::world::maelstrom::simulated_network::SimulatedNetwork;
use crate::world::network::Links;
use crate::world::proxy::Proxies;
use crate::world::remote::Faults;
use crate::world::statuses::{self, StatusSource, Statuses};
use crate::world::{Answer, Leftovers, Operation, Remains, State, World, WorldEvent};
use quorate_checkers::history::Nanos;
use quorate_checkers::protocol;
use quorate_checkers::value::Value;
use quorate_targets::caller::Policy;
use quorate_targets::client::{AddressBook, Client};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::mpsc::{self, UnboundedReceiver, UnboundedSender};
use tokio::sync::oneshot;

/// How long the orderly shutdown of a cluster may take. Remaining processes are then killed.
const STOP_MAX: Duration = Duration::from_secs(10);

/// The reason why a world could not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The threads or signal handlers could not be created.
    #[error("cannot start the threads that drive the run")]
    Runtime(#[from] io::Error),
    /// The machine is not suitable for the run, or a part of the harness has failed.
    #[error(transparent)]
    Machine(#[from] anyhow::Error),
    /// The cluster did not start.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// A client of a target file could not complete its first operation.
    #[error("{0}")]
    FirstOperation(String),
    /// The user interrupted the start, or a series of runs.
    #[error("interrupted before the test was complete")]
    Interrupted,
    /// The harness did not run for so long that timeouts say nothing about the nodes.
    #[error("{}", super::client_threads::SUSPENDED)]
    Suspended,
}

/// The kind of nodes, with the state that only this kind has.
pub(super) enum NodeKind {
    None,
    Bundled,
    External(Deployment),
    Maelstrom(Arc<SimulatedNetwork>),
}

/// A running cluster with its clients. Dropping it kills the cluster; [`World::stop`] shuts it down
/// in order.
pub struct Processes {
    pub(super) nodes: NodeKind,
    /// The links between the nodes, if Quorate controls them.
    pub(super) links: Option<Arc<Links>>,
    /// The faults of nodes that run elsewhere, until the injector has them.
    pub(super) remote_faults: Option<Faults>,
    pub(super) statuses: Statuses,
    /// Absent if Quorate did not start the nodes.
    injector: Option<UnboundedSender<Command>>,
    /// Whether all faults have ended.
    is_healed: bool,
    /// The number of messages between the nodes until then, if they were counted.
    sent: Option<u64>,
    /// Dropped after all fields above, because all tasks run in its runtime.
    pub(super) threads: ClientThreads,
    /// Dropped last, unless the caller keeps it until there is a verdict.
    pub(super) leftovers: Leftovers,
}

impl Processes {
    /// Creates a world without nodes and clients. Its time counts from `epoch`.
    pub(super) fn new(epoch: Instant) -> Result<Processes, StartError> {
        Ok(Processes {
            nodes: NodeKind::None,
            links: None,
            remote_faults: None,
            statuses: Statuses::default(),
            injector: None,
            is_healed: false,
            sent: None,
            threads: ClientThreads::new(epoch)?,
            leftovers: Leftovers::default(),
        })
    }

    /// Starts a bundled database, whose nodes are processes of `program`, with its network and its
    /// clients. Returns when all nodes are ready.
    pub fn bundled(program: PathBuf, plan: &Plan, folder: &Path) -> Result<Processes, StartError> {
        let (members, epoch) = (plan.members(), Instant::now());
        preflight(folder, &members, plan.concurrency)?;
        let mut world = Processes::new(epoch)?;
        let network = world.threads.runtime.block_on(Proxies::open(&members, plan.seed, epoch))?;
        world.nodes = NodeKind::Bundled;
        world.links = Some(Arc::clone(network.links()));
        let setup = Setup {
            program,
            arguments: vec!["node".into(), plan.target.clone()],
            members: members.clone(),
            seed: plan.seed,
            bugs: plan.bugs.clone(),
            options: plan.target_options.clone(),
            folder: folder.to_path_buf(),
            ready_max: plan.limits.startup,
        };
        let book = AddressBook::default();
        let (exits, exit_events) = mpsc::unbounded_channel();
        let cluster = world.launch(Cluster::start(setup, network, book.clone(), exits))??;
        let client = || Client::new(book.clone(), Policy::default()).map_err(anyhow::Error::new);
        for _ in 0..plan.concurrency {
            world.threads.add([client()?]);
        }
        let source = Arc::new(StatusSource::Nodes(client()?));
        let polling = statuses::poll(Arc::clone(&world.statuses), Arc::clone(&source), members);
        world.threads.runtime.spawn(polling);
        world.control(cluster, exit_events, source);
        Ok(world)
    }

    /// Waits for a task that starts processes, unless the user interrupts it. The task runs on a
    /// worker thread, not on this one, because processes die with the thread that starts them.
    pub(super) fn launch<T: Send + 'static, E: Send + 'static>(
        &self,
        task: impl Future<Output = Result<T, E>> + Send + 'static,
    ) -> Result<Result<T, E>, StartError> {
        let abandoned = |_| StartError::Machine(anyhow::anyhow!("the start was abandoned"));
        let started = self.threads.runtime.block_on(async {
            tokio::select! {
                started = tokio::spawn(task) => started.map_err(abandoned),
                () = interrupt::requested() => Err(StartError::Interrupted),
            }
        })?;
        let is_excused = started.is_err() && self.threads.was_suspended();
        if is_excused { Err(StartError::Suspended) } else { Ok(started) }
    }

    /// Applies the faults to this cluster from now on, and reports the exits of its nodes.
    pub(super) fn control(
        &mut self,
        cluster: Cluster,
        exits: UnboundedReceiver<NodeExit>,
        status_source: Arc<StatusSource>,
    ) {
        let remote = self.remote_faults.take().map(|faults| Network::Remote(Box::new(faults)));
        let network = remote.or(self.links.clone().map(Network::Local));
        let (unit, before, events) = (self.unit(), BTreeMap::new(), self.threads.sender.clone());
        let late_resets = Vec::new();
        let injector =
            Injector { cluster, network, unit, before, late_resets, status_source, events };
        let (sender, commands) = mpsc::unbounded_channel();
        self.threads.runtime.spawn(injector.run(commands, exits));
        self.injector = Some(sender);
    }

    /// Returns what the links count.
    fn unit(&self) -> &'static str {
        if matches!(self.nodes, NodeKind::External(_)) { PACKETS } else { MESSAGES }
    }

    /// Passes a command to the injector. Returns `false` if there is none.
    fn command(&self, command: Command) -> bool {
        self.injector.as_ref().is_some_and(|injector| injector.send(command).is_ok())
    }

    /// Stops the nodes. Those that do not exit in time are killed when the world is dropped.
    pub fn stop_nodes(&self) -> Result<(), ClusterError> {
        let (done, stopped) = oneshot::channel();
        self.command(Command::Stop(done));
        let stopped = async { tokio::time::timeout(STOP_MAX, stopped).await.ok()?.ok() };
        self.threads.runtime.block_on(stopped).unwrap_or(Ok(()))
    }
}

impl Caller for Client {
    async fn call(&mut self, operation: Operation) -> Answer {
        Answer::Outcome(Client::call(self, operation.node, operation.request).await)
    }
}

impl World for Processes {
    fn now(&self) -> Nanos {
        self.threads.now()
    }

    fn invoke(&mut self, thread: usize, operation: Operation) {
        self.threads.invoke(thread, operation);
    }

    fn inject(&mut self, action: &Action) {
        if !self.command(Command::Apply(action.clone())) {
            let outcome = FaultOutcome::Skipped("Quorate did not start these nodes".into());
            let _ = self.threads.sender.send(WorldEvent::Injected(outcome));
        }
    }

    fn poll(&mut self, until: Nanos) -> Option<WorldEvent> {
        self.threads.poll(until)
    }

    fn state(&mut self) -> State<'_> {
        let statuses = locked(&self.statuses).clone();
        // Healing has waited for the restarts, except for those of external and Maelstrom nodes.
        let serves = self.is_healed || statuses.values().any(|status| status.ready);
        let (is_ready, sent) = match &self.nodes {
            NodeKind::None => (true, Value::Null),
            NodeKind::Bundled => (serves, Value::Null),
            NodeKind::External(deployment) => (deployment.is_ready(), Value::Null),
            NodeKind::Maelstrom(it) => (serves && it.starting().is_none(), it.counts()),
        };
        State { time: self.now(), statuses, role_changes: &[], is_ready, sent }
    }

    fn failed_restart(&self) -> Option<WorldEvent> {
        let NodeKind::Maelstrom(network) = &self.nodes else { return None };
        if self.threads.was_suspended() {
            return None;
        }
        let why = "after a restart, it did not answer `init` or `topology`, even without faults";
        let value = protocol::value(&network.starting()?.to_string(), why, None);
        Some(WorldEvent::Noted { f: protocol::NOT_STARTED, value })
    }

    fn end_disturbances(&mut self) {
        self.is_healed = true;
        let links = link_traffic::of_flows(self.links.as_deref().map_or_default(Links::flows));
        self.sent = link_traffic::total(&links).filter(|_| self.unit() == MESSAGES);
        if let NodeKind::External(deployment) = &self.nodes
            && let Some(event) = deployment.set_healed()
        {
            let _ = self.threads.sender.send(event);
        }
    }

    fn has_stale_clients(&self) -> bool {
        matches!(&self.nodes, NodeKind::External(deployment) if deployment.has_stale_clients())
    }

    fn check_reach(&self) -> anyhow::Result<()> {
        anyhow::ensure!(!self.threads.was_suspended(), StartError::Suspended);
        let NodeKind::External(deployment) = &self.nodes else { return Ok(()) };
        deployment.check_reach()
    }

    fn stop(mut self: Box<Self>) -> Remains {
        let links = self.links.as_deref();
        let messages = match &self.nodes {
            NodeKind::Maelstrom(network) => network.messages(),
            _ => messages::of_frames(&links.map_or_default(Links::messages)),
        };
        let links = link_traffic::of_flows(links.map_or_default(Links::flows));
        if let Err(error) = self.stop_nodes() {
            errln!("the cluster did not shut down cleanly: {}", with_sources(&error));
        }
        let leftovers = std::mem::take(&mut self.leftovers);
        Remains { messages, sent: self.sent, links, trace: None, leftovers }
    }
}
