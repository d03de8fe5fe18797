//! Applies fault actions to a cluster of processes, one at a time, while the load continues.

use crate::plan::nemesis::{
    Action, FaultActions, FaultOutcome, Grudge, Packet, grudge_json, nodes_json,
};
use crate::usage::with_sources;
use crate::world::WorldEvent;
use crate::world::cluster::{ActionResult, Cluster, ClusterError, NodeExit};
use crate::world::network::Links;
use crate::world::remote::Faults;
use crate::world::statuses::StatusSource;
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

/// What carries the faults of the network.
pub(super) enum Network {
    /// Links on this machine.
    Local(Arc<Links>),
    /// The agents of nodes that run elsewhere, which also set their clocks.
    Remote(Box<Faults>),
}

impl Network {
    async fn partition(&mut self, grudge: &Grudge) -> anyhow::Result<()> {
        match self {
            Network::Local(links) => links.partition(grudge),
            Network::Remote(faults) => faults.partition(grudge).await?,
        }
        Ok(())
    }

    async fn shape(&mut self, nodes: &[NodeId], packet: Packet) -> anyhow::Result<()> {
        match self {
            Network::Local(links) => links.shape(nodes, packet),
            Network::Remote(faults) => faults.shape(nodes, packet).await?,
        }
        Ok(())
    }

    /// Returns how many messages faults have affected so far.
    fn affected(&self) -> u64 {
        match self {
            Network::Local(links) => links.disturbed(),
            Network::Remote(faults) => faults.affected,
        }
    }
}

/// Applies faults to a cluster, which it owns.
pub(super) struct Injector {
    pub(super) cluster: Cluster,
    /// The links between the nodes, if Quorate controls them.
    pub(super) network: Option<Network>,
    /// What the network counts: `messages` or `packets`.
    pub(super) unit: &'static str,
    /// The number of affected messages when the current fault of each kind began.
    pub(super) before: BTreeMap<&'static str, u64>,
    /// The nodes whose clocks were reset while they did not run.
    pub(super) late_resets: Vec<NodeId>,
    pub(super) status_source: Arc<StatusSource>,
    /// To the interpreter, if it still listens.
    pub(super) events: Sender<WorldEvent>,
}

impl Injector {
    /// Runs until it receives [`Command::Stop`] or the sender of commands is dropped.
    pub(super) async fn run(
        mut self,
        mut commands: UnboundedReceiver<Command>,
        mut exits: UnboundedReceiver<NodeExit>,
    ) {
        loop {
            tokio::select! {
                command = commands.recv() => match command {
                    Some(Command::Apply(action)) => {
                        let no_leader = self.status_source.no_leader();
                        let skipped = || FaultOutcome::Skipped(no_leader.into());
                        let outcome = action.apply(&mut self).await.unwrap_or_else(skipped);
                        // The run may end as soon as it has the outcome.
                        while let Ok(exit) = exits.try_recv() {
                            self.report(exit);
                        }
                        let _ = self.events.send(WorldEvent::Injected(outcome));
                    }
                    Some(Command::Stop(done)) => {
                        // The receiver may have given up waiting, but the nodes must be stopped
                        // anyway.
                        let _ = done.send(self.cluster.stop().await);
                        return;
                    }
                    None => return,
                },
                Some(exit) = exits.recv() => self.report(exit),
            }
        }
    }

    fn report(&self, NodeExit { node, reason, is_interrupt }: NodeExit) {
        self.cluster.handle_exit(node);
        let crash = (!is_interrupt).then_some(WorldEvent::NodeDied { node, reason });
        let _ = self.events.send(crash.unwrap_or(WorldEvent::Interrupted));
    }

    fn remote(&mut self) -> Option<&mut Faults> {
        let Some(Network::Remote(faults)) = &mut self.network else { return None };
        Some(faults)
    }

    /// Returns the value of healing a fault. It contains the number of messages that faults of
    /// any kind affected while this one was active; 0 means that this fault had no effect.
    fn end_count(&mut self, kind: &'static str) -> serde_json::Value {
        let now = self.network.as_ref().map_or(0, Network::affected);
        let messages = self.before.remove(kind).map_or(0, |before| now.saturating_sub(before));
        serde_json::json!({ self.unit: messages })
    }
}

impl FaultActions for Injector {
    fn members(&self) -> Vec<NodeId> {
        self.cluster.members().to_vec()
    }

    async fn leader(&mut self) -> Option<NodeId> {
        self.status_source.leader(self.cluster.members(), &self.cluster.running()).await
    }

    async fn kill(&mut self, nodes: &[NodeId]) -> FaultOutcome {
        outcome_of(&self.events, self.cluster.kill(nodes).await, "the node was already down")
    }

    async fn cut_power(&mut self, nodes: &[NodeId]) -> FaultOutcome {
        outcome_of(&self.events, self.cluster.cut_power(nodes).await, "the node was already down")
    }

    async fn start_stopped(&mut self) -> FaultOutcome {
        let started = self.cluster.start_stopped().await;
        self.late_resets.retain(|node| !started.nodes.contains(node));
        if let Some(faults) = self.remote()
            && let Err(error) = faults.prove(&started.nodes).await
        {
            return proved(&self.events, Err(error));
        }
        outcome_of(&self.events, started, "no node is down")
    }

    async fn pause(&mut self, nodes: &[NodeId]) -> FaultOutcome {
        let paused = self.cluster.set_paused(nodes, true).await;
        outcome_of(&self.events, paused, "the node is not running")
    }

    async fn resume(&mut self) -> FaultOutcome {
        let all = self.members();
        let resumed = self.cluster.set_paused(&all, false).await;
        let late = self.late_resets.drain(..).filter(|node| resumed.nodes.contains(node));
        join_all(late.map(|node| self.status_source.set_clock(node, ClockFault::Reset))).await;
        outcome_of(&self.events, resumed, "no node is paused")
    }

    async fn partition(&mut self, grudge: &Grudge) -> FaultOutcome {
        let Some(network) = &mut self.network else { return no_network() };
        self.before.insert("partition", network.affected());
        let done = network.partition(grudge).await;
        proved(&self.events, done.map(|()| grudge_json(grudge)))
    }

    async fn heal(&mut self) -> FaultOutcome {
        let Some(network) = &mut self.network else { return no_network() };
        let done = network.partition(&Grudge::new()).await;
        let value = done.map(|()| self.end_count("partition"));
        proved(&self.events, value)
    }

    async fn shape(&mut self, nodes: &[NodeId], packet: Packet) -> FaultOutcome {
        let Some(network) = &mut self.network else { return no_network() };
        self.before.insert("packet", network.affected());
        let done = network.shape(nodes, packet).await;
        proved(&self.events, done.map(|()| nodes_json(nodes)))
    }

    async fn unshape(&mut self) -> FaultOutcome {
        let Some(network) = &mut self.network else { return no_network() };
        let done = network.shape(&[], Packet::default()).await;
        let value = done.map(|()| self.end_count("packet"));
        proved(&self.events, value)
    }

    /// Nodes that are down or paused get only resets, which take effect when they run again.
    async fn set_clocks(&mut self, nodes: &[NodeId], fault: ClockFault) -> FaultOutcome {
        if let Some(faults) = self.remote() {
            let done = faults.set_clocks(nodes, fault).await;
            return proved(&self.events, done.map(|()| nodes_json(nodes)));
        }
        let (mut nodes, running) = (nodes.to_vec(), self.cluster.running());
        let idle = nodes.extract_if(.., |node| !running.contains(node));
        let mut set: Vec<NodeId> = idle.filter(|_| fault == ClockFault::Reset).collect();
        self.late_resets.extend(&set);
        if nodes.is_empty() && set.is_empty() {
            return FaultOutcome::Skipped("the node is not running".into());
        }
        let requests = nodes.iter().map(|node| self.status_source.set_clock(*node, fault));
        let requests = join_all(requests).await;
        set.extend(nodes.iter().zip(requests).filter(|(_, set)| *set).map(|(node, _)| *node));
        set.sort_unstable();
        if set.is_empty() {
            return FaultOutcome::Indeterminate("no node answered".into());
        }
        FaultOutcome::Installed(nodes_json(&set))
    }
}

/// Returns the outcome of a fault with this value, or ends the run if the fault is not proved.
fn proved(events: &Sender<WorldEvent>, value: anyhow::Result<serde_json::Value>) -> FaultOutcome {
    if let Err(error) = &value {
        let _ = events.send(unproved(error));
    }
    value.map_or_else(|it| FaultOutcome::Indeterminate(format!("{it:#}")), FaultOutcome::Installed)
}

/// Returns the event that ends a run in which a fault cannot be proved.
pub(super) fn unproved(error: &anyhow::Error) -> WorldEvent {
    WorldEvent::Aborted(format!("cannot prove that faults take effect: {error:#}"))
}

fn no_network() -> FaultOutcome {
    FaultOutcome::Skipped("Quorate does not control the network between these nodes".into())
}

/// Converts the result of an action on nodes to an outcome. `idle` is the reason if there was
/// nothing to do. An error of the harness interrupts the run, because the database would be blamed
/// for a node that stays down or has lost its disk.
fn outcome_of(events: &Sender<WorldEvent>, result: ActionResult, idle: &str) -> FaultOutcome {
    let Some(error) = result.error else { return FaultOutcome::of_nodes(&result.nodes, idle) };
    let (why, done) = (with_sources(&error), nodes_json(&result.nodes));
    if let ClusterError::Harness(_) = error {
        crate::errln!("{why}");
        // Several checkers repeat the reason, so it omits the log that may follow.
        let _ = events.send(WorldEvent::Aborted(why.lines().take(1).collect()));
    }
    FaultOutcome::Indeterminate(format!("{why}; succeeded on {done}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_is_in_the_outcome_but_not_in_the_reason_for_the_end_of_the_run() {
        let (events, received) = std::sync::mpsc::channel();
        let error = Some(anyhow::anyhow!("it crashed\nits log").into());
        let outcome = outcome_of(&events, ActionResult { nodes: Vec::new(), error }, "");
        std::assert_matches!(outcome, FaultOutcome::Indeterminate(why) if why.contains("its log"));
        std::assert_matches!(received.try_recv(), Ok(WorldEvent::Aborted(why)) if why == "it crashed");
    }
}
