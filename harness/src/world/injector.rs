//! Applies fault actions to a cluster of processes, one at a time, while the load continues.

use crate::plan::nemesis::{
    Action, FaultActions, FaultOutcome, Grudge, Packet, grudge_json, nodes_json,
};
use crate::usage::with_sources;
use crate::world::WorldEvent;
use crate::world::cluster::{ActionResult, Cluster, ClusterError, UnexpectedExit};
use crate::world::network::{Links, Shaping};
use crate::world::statuses::{self, StatusSource};
use futures_util::future::join_all;
use quorate_targets::clock_fault::ClockFault;
use quorate_targets::node::NodeId;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::Sender;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::oneshot;

/// A command for the injector.
pub(super) enum Command {
    /// Apply an action, then send [`WorldEvent::Injected`].
    Apply(Action),
    /// Stop the nodes, then the injector.
    Stop(oneshot::Sender<Result<(), ClusterError>>),
}

/// The links between the nodes, and how many messages faults have affected.
pub(super) struct FaultyLinks {
    links: Arc<Links>,
    /// The unit of counting: `messages` or `packets`.
    unit: &'static str,
    /// The number of affected messages when the current fault of each kind began.
    before: BTreeMap<&'static str, u64>,
}

impl FaultyLinks {
    pub(super) fn new(links: Arc<Links>, unit: &'static str) -> FaultyLinks {
        FaultyLinks { links, unit, before: BTreeMap::new() }
    }

    /// Begins to count for a fault of this kind.
    fn begin(&mut self, kind: &'static str) -> &Links {
        self.before.insert(kind, self.links.disturbed());
        &self.links
    }

    /// Returns the outcome of healing a fault. It contains the number of messages that faults of
    /// any kind affected while this one was active; 0 means that this fault had no effect.
    fn end(&mut self, kind: &'static str) -> FaultOutcome {
        let now = self.links.disturbed();
        let messages = self.before.remove(kind).map_or(0, |before| now.saturating_sub(before));
        FaultOutcome::Installed(serde_json::json!({ self.unit: messages }))
    }
}

/// Applies faults to a cluster, which it owns.
pub(super) struct Injector {
    pub(super) cluster: Cluster,
    /// The links between the nodes, if Quorate controls them.
    pub(super) network: Option<FaultyLinks>,
    pub(super) status_source: Arc<StatusSource>,
    pub(super) events: Sender<WorldEvent>,
}

impl Injector {
    /// Runs until it receives [`Command::Stop`] or the sender of commands is dropped.
    pub(super) async fn run(
        mut self,
        mut commands: UnboundedReceiver<Command>,
        mut exits: UnboundedReceiver<UnexpectedExit>,
    ) {
        loop {
            tokio::select! {
                command = commands.recv() => match command {
                    Some(Command::Apply(action)) => {
                        let outcome = self.apply(&action).await;
                        self.send_event(WorldEvent::Injected(outcome));
                    }
                    Some(Command::Stop(done)) => {
                        // The receiver may have given up waiting, but the nodes must be stopped
                        // anyway.
                        let _ = done.send(self.cluster.stop().await);
                        return;
                    }
                    None => return,
                },
                Some(UnexpectedExit { node, reason }) = exits.recv() => {
                    self.cluster.handle_exit(node);
                    self.send_event(WorldEvent::NodeDied { node, reason });
                }
            }
        }
    }

    /// Sends an event to the interpreter, if it still listens.
    fn send_event(&self, event: WorldEvent) {
        let _ = self.events.send(event);
    }

    async fn apply(&mut self, action: &Action) -> FaultOutcome {
        let outcome = action.apply(self).await;
        outcome.unwrap_or_else(|| FaultOutcome::Skipped(self.status_source.no_leader().into()))
    }
}

impl FaultActions for Injector {
    fn members(&self) -> Vec<NodeId> {
        self.cluster.members().to_vec()
    }

    async fn leader(&mut self) -> Option<NodeId> {
        statuses::leader(&self.status_source, self.cluster.members()).await
    }

    async fn kill(&mut self, nodes: &[NodeId]) -> FaultOutcome {
        outcome_of(&self.events, self.cluster.kill(nodes).await, "the node was already down")
    }

    async fn cut_power(&mut self, nodes: &[NodeId]) -> FaultOutcome {
        outcome_of(&self.events, self.cluster.cut_power(nodes).await, "the node was already down")
    }

    async fn start_stopped(&mut self) -> FaultOutcome {
        outcome_of(&self.events, self.cluster.start_stopped().await, "no node is down")
    }

    async fn pause(&mut self, nodes: &[NodeId]) -> FaultOutcome {
        outcome_of(&self.events, self.cluster.pause(nodes), "the node is not running")
    }

    async fn resume(&mut self) -> FaultOutcome {
        outcome_of(&self.events, self.cluster.resume(), "no node is paused")
    }

    async fn partition(&mut self, grudge: &Grudge) -> FaultOutcome {
        let Some(disturbed) = &mut self.network else { return no_network() };
        disturbed.begin("partition").partition(grudge);
        FaultOutcome::Installed(grudge_json(grudge))
    }

    async fn heal(&mut self) -> FaultOutcome {
        let Some(disturbed) = &mut self.network else { return no_network() };
        disturbed.links.heal();
        disturbed.end("partition")
    }

    async fn shape(&mut self, nodes: &[NodeId], packet: Packet) -> FaultOutcome {
        let Some(disturbed) = &mut self.network else { return no_network() };
        disturbed.begin("packet").shape(nodes, Shaping::of(packet));
        FaultOutcome::Installed(nodes_json(nodes))
    }

    async fn unshape(&mut self) -> FaultOutcome {
        let Some(disturbed) = &mut self.network else { return no_network() };
        disturbed.links.shape(&[], Shaping::default());
        disturbed.end("packet")
    }

    /// The outcome omits nodes that are down or paused, because they do not answer in time.
    async fn set_clocks(&mut self, nodes: &[NodeId], fault: ClockFault) -> FaultOutcome {
        let requests = nodes.iter().map(|node| self.status_source.set_clock(*node, fault));
        let requests = join_all(requests).await;
        let set: Vec<NodeId> =
            nodes.iter().zip(requests).filter(|(_, set)| *set).map(|(node, _)| *node).collect();
        if set.is_empty() {
            return FaultOutcome::Indeterminate("no node answered".into());
        }
        FaultOutcome::Installed(nodes_json(&set))
    }
}

fn no_network() -> FaultOutcome {
    FaultOutcome::Skipped("Quorate does not control the network between these nodes".into())
}

/// Converts the result of an action on nodes to an outcome. `idle` is the reason if there was
/// nothing to do. An error of the harness interrupts the run, because the database would be blamed
/// for a node that stays down or has lost its disk.
fn outcome_of(events: &Sender<WorldEvent>, result: ActionResult, idle: &str) -> FaultOutcome {
    match result.error {
        Some(error) => {
            if let ClusterError::Harness(_) = error {
                crate::errln!("{}", with_sources(&error));
                let _ = events.send(WorldEvent::Interrupted);
            }
            let done = nodes_json(&result.nodes);
            FaultOutcome::Indeterminate(format!("{}; succeeded on {done}", with_sources(&error)))
        }
        None if result.nodes.is_empty() => FaultOutcome::Skipped(idle.into()),
        None => FaultOutcome::Installed(nodes_json(&result.nodes)),
    }
}
