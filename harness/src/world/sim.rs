//! The world in virtual time: a simulated cluster with the interface of a real one.
//!
//! Generator, workload, fault schedule, interpreter and checkers are the same as with processes,
//! but waiting costs nothing, and the same plan always gives exactly the same run. Faults change
//! the simulator instead of using signals and proxies: for example, a partition cuts simulated
//! links.

use crate::checking::stopped;
use crate::plan::nemesis::{
    Action, FaultActions, FaultOutcome, Grudge, Packet, grudge_json, nodes_json,
};
use crate::plan::{Branch, Plan};
use crate::run::messages;
use crate::terminal::interrupt;
use crate::world::statuses::{LEADER_MAX, LEADER_RETRY};
use crate::world::{self, Answer, Operation, Remains, State, World, WorldEvent};
use anyhow::{Context, Result};
use futures_util::FutureExt;
use quorate_checkers::history::Nanos;
use quorate_checkers::metastable::WORK;
use quorate_checkers::value::Value;
use quorate_targets::caller::Policy;
use quorate_targets::clock_fault::ClockFault;
use quorate_targets::node::{NodeId, Status};
use quorate_targets::registry::Target;
use quorate_targets::sim::{
    self, Cluster, Conditions, Detail, Fault, Gate, Injected, RoleChange, Setup, Stop, Work,
};
use quorate_targets::storm::{self, service::DISCARDED};
use std::collections::BTreeMap;

/// The maximum number of recorded messages.
const MESSAGES_MAX: usize = 1 << 18;
/// The time between two counts of the work in a storm.
const WORK_INTERVAL: u64 = 1_000_000_000;

/// A fault action that waits for a leader.
struct PendingAction {
    action: Action,
    /// The time of the next attempt.
    next: Nanos,
    /// The time at which it is given up.
    deadline: Nanos,
}

/// A simulated cluster with its clients.
pub struct Simulated {
    /// The simulator, with its trace and its counters.
    pub cluster: Cluster,
    /// The properties of every link when no fault is active.
    link: sim::Link,
    /// Whether a violated invariant ends the run.
    invariants: bool,
    /// The outcome of a fault action, until it has been reported.
    injected: Option<FaultOutcome>,
    /// A fault action that waits for a leader.
    waiting: Option<PendingAction>,
    role_changes: Vec<RoleChange>,
    /// Whether an interrupt of the user has yet to be reported.
    is_interruptible: bool,
    /// During the load of a storm: when the work is counted next, and the previous counts.
    counting: Option<(Nanos, Work)>,
    /// The change of the seed, until it has happened.
    branch: Option<Branch>,
    stage: Stage,
    /// The number of messages between the nodes until the end of the load.
    sent: Option<u64>,
    now: Nanos,
}

/// How far a simulation has come.
#[derive(PartialEq)]
enum Stage {
    /// Faults and bad conditions are possible.
    Disturbed,
    /// They have ended.
    Healed,
    /// The simulation cannot continue. Time still passes.
    Stopped,
}

impl Simulated {
    /// Creates a world at time 0. A `trial` is a run without files: its trace has this detail, and
    /// its messages are recorded only with their payloads.
    pub fn new(
        target: &Target,
        conditions: Conditions,
        plan: &Plan,
        trial: Option<Detail>,
    ) -> Result<Simulated> {
        let mut setup = Setup { conditions, ..Setup::new(plan.nodes) };
        setup.detail = trial.unwrap_or(setup.detail);
        setup.message_log_max =
            if trial.is_none_or(|detail| detail == Detail::Payloads) { MESSAGES_MAX } else { 0 };
        for config in &mut setup.nodes {
            config.bugs.clone_from(&plan.bugs);
            config.options = plan.node_options();
        }
        let cluster = target.simulate(plan.seed, setup, Policy::default());
        let mut cluster =
            cluster.with_context(|| format!("{} cannot be simulated", plan.target))?;
        if plan.scenario().is_some() {
            let options = storm::Options::read(&plan.node_options()).map_err(anyhow::Error::msg)?;
            options.apply(&mut cluster, plan.seed);
        }
        if let Some(number) = plan.omitted_message {
            cluster.omit(number);
        }
        Ok(Simulated {
            branch: plan.branch,
            cluster,
            counting: plan.scenario().map(|_| (Nanos(WORK_INTERVAL), Work::default())),
            link: conditions.link,
            invariants: !plan.clients_only,
            injected: None,
            waiting: None,
            role_changes: Vec::new(),
            // An earlier interrupt has ended a hunt, whose failures must still be saved.
            is_interruptible: trial.is_none() && !interrupt::is_requested(),
            stage: Stage::Disturbed,
            sent: None,
            now: Nanos(0),
        })
    }

    /// Applies an action. If it needs a leader and there is none, it waits until `deadline`.
    fn attempt(&mut self, action: Action, deadline: Nanos) -> Option<FaultOutcome> {
        // The futures of this world never wait, so polling them once completes them.
        match action.apply(self).now_or_never().flatten() {
            None if self.now < deadline => {
                let next = Nanos(self.now.0 + LEADER_RETRY.as_nanos() as u64);
                self.waiting = Some(PendingAction { action, next, deadline });
                None
            }
            None => Some(FaultOutcome::Skipped("no node reports that it is the leader".into())),
            outcome => outcome,
        }
    }

    /// Sets the properties of each link.
    fn set_links(&mut self, link_between: impl Fn(NodeId, NodeId) -> sim::Link) {
        for to in self.cluster.members() {
            for from in self.cluster.members().filter(|from| *from != to) {
                let link = link_between(from, to);
                self.cluster.inject(&Fault::Link { from, to, link });
            }
        }
    }

    /// Applies a fault to each of `nodes`. `idle` is the reason if it has no effect on any.
    fn inject_each(
        &mut self,
        nodes: &[NodeId],
        fault: impl Fn(NodeId) -> Fault,
        idle: &str,
    ) -> FaultOutcome {
        let mut hit = nodes.to_vec();
        hit.retain(|node| self.cluster.inject(&fault(*node)) == Injected::Installed);
        FaultOutcome::of_nodes(&hit, idle)
    }

    fn current_statuses(&self) -> BTreeMap<NodeId, Status> {
        self.cluster.members().filter_map(|id| Some((id, self.cluster.status(id)?))).collect()
    }

    /// Repeats the action that waits for a leader.
    fn retry(&mut self) -> Option<WorldEvent> {
        let PendingAction { action, deadline, .. } = self.waiting.take()?;
        self.attempt(action, deadline).map(WorldEvent::Injected)
    }

    /// Reports the work since the previous count, if the next one is due.
    fn count_work(&mut self) -> Option<WorldEvent> {
        let (due, before) = self.counting.filter(|(due, _)| *due <= self.now)?;
        let mut work = self.cluster.work();
        work.wasted += self.cluster.coverage().count(DISCARDED);
        self.counting = Some((Nanos(due.0 + WORK_INTERVAL), work));
        let counts = [
            ("arrived", work.arrived - before.arrived),
            ("served", work.served - before.served),
            ("wasted", work.wasted - before.wasted),
        ];
        let value = Value::object(counts.map(|(name, count)| (name, count as i64)));
        Some(WorldEvent::Noted { f: WORK, value })
    }

    /// Runs the simulation until `until` or until the next event to report.
    fn advance(&mut self, until: Nanos) -> Option<WorldEvent> {
        let until = self.counting.map_or(until, |(due, _)| until.min(due));
        loop {
            let branch = self.branch.filter(|branch| branch.at_ns < until.0);
            let event = self.cluster.poll(sim::Nanos(branch.map_or(until.0, |it| it.at_ns)));
            self.now = self.now.max(Nanos(self.cluster.now().0));
            match event {
                Ok(None) => match branch {
                    Some(Branch { seed, .. }) => {
                        self.branch = None;
                        self.cluster.reseed(seed);
                    }
                    None => return self.count_work(),
                },
                Ok(Some(sim::ClusterEvent::Completed { thread, outcome })) => {
                    let answer = Answer::Outcome(outcome);
                    return Some(WorldEvent::Completed { thread, answer, is_ready: true });
                }
                Ok(Some(sim::ClusterEvent::Stopped { node, why })) => {
                    return Some(WorldEvent::NodeDied { node, reason: why });
                }
                Err(Stop::Violation(_)) if !self.invariants => {}
                Err(stop) => {
                    self.stage = Stage::Stopped;
                    return Some(event_of(&stop));
                }
            }
        }
    }
}

/// Converts the reason of a stop to an event for the interpreter.
fn event_of(stop: &Stop) -> WorldEvent {
    let (what, reason) = match stop {
        Stop::Violation(broken) => (broken.property.replace(' ', "-"), broken.detail.clone()),
        Stop::Livelock { .. } => ("livelock".to_owned(), stop.to_string()),
        Stop::Overflow { .. } => ("overflow".to_owned(), stop.to_string()),
    };
    WorldEvent::Noted { f: stopped::EVENT, value: stopped::value(&what, &reason) }
}

impl FaultActions for Simulated {
    fn members(&self) -> Vec<NodeId> {
        self.cluster.members().collect()
    }

    async fn leader(&mut self) -> Option<NodeId> {
        world::leader_or_coordinator(&self.current_statuses())
    }

    async fn kill(&mut self, nodes: &[NodeId]) -> FaultOutcome {
        self.inject_each(nodes, |node| Fault::Kill { node }, "the node was already down")
    }

    async fn cut_power(&mut self, nodes: &[NodeId]) -> FaultOutcome {
        self.inject_each(nodes, |node| Fault::PowerOff { node }, "the node was already down")
    }

    async fn start_stopped(&mut self) -> FaultOutcome {
        self.inject_each(&self.members(), |node| Fault::Start { node }, "no node is down")
    }

    async fn pause(&mut self, nodes: &[NodeId]) -> FaultOutcome {
        self.inject_each(nodes, |node| Fault::Pause { node }, "the node is not running")
    }

    async fn resume(&mut self) -> FaultOutcome {
        self.inject_each(&self.members(), |node| Fault::Resume { node }, "no node is paused")
    }

    async fn partition(&mut self, grudge: &Grudge) -> FaultOutcome {
        self.cluster.inject(&Fault::OpenAll);
        for (to, unheard) in grudge {
            for from in unheard {
                self.cluster.inject(&Fault::Gate { from: *from, to: *to, gate: Gate::Cut });
            }
        }
        FaultOutcome::Installed(grudge_json(grudge))
    }

    async fn heal(&mut self) -> FaultOutcome {
        self.cluster.inject(&Fault::OpenAll);
        FaultOutcome::Installed("all links are open".into())
    }

    async fn shape(&mut self, nodes: &[NodeId], packet: Packet) -> FaultOutcome {
        let (normal, shaped) = (self.link, packet.link(self.link));
        let is_hit = |node| nodes.contains(&node);
        // All other links are normal again, also those that an earlier fault has shaped.
        self.set_links(|from, to| if is_hit(from) || is_hit(to) { shaped } else { normal });
        FaultOutcome::Installed(nodes_json(nodes))
    }

    async fn unshape(&mut self) -> FaultOutcome {
        let normal = self.link;
        self.set_links(|_, _| normal);
        FaultOutcome::Installed("messages are delivered normally".into())
    }

    async fn set_clocks(&mut self, nodes: &[NodeId], fault: ClockFault) -> FaultOutcome {
        self.inject_each(nodes, |node| Fault::Clock { node, fault }, "no such node")
    }

    fn slow_down(&mut self, nodes: &[NodeId], factor: u64) -> FaultOutcome {
        let mut hit = nodes.to_vec();
        hit.retain(|node| self.cluster.slow_down(*node, factor));
        FaultOutcome::of_nodes(&hit, "no node changed its speed")
    }
}

impl World for Simulated {
    fn now(&self) -> Nanos {
        self.now
    }

    fn invoke(&mut self, thread: usize, operation: Operation) {
        self.cluster.begin(thread, operation.node, operation.request);
    }

    fn inject(&mut self, action: &Action) {
        let deadline = Nanos(self.now.0 + LEADER_MAX.as_nanos() as u64);
        self.injected = self.attempt(action.clone(), deadline);
    }

    fn poll(&mut self, until: Nanos) -> Option<WorldEvent> {
        if interrupt::is_requested() && std::mem::take(&mut self.is_interruptible) {
            return Some(WorldEvent::Interrupted);
        }
        if let Some(outcome) = self.injected.take() {
            return Some(WorldEvent::Injected(outcome));
        }
        // Retries happen at fixed times, so that the times of polling do not affect the run.
        while self.stage != Stage::Stopped
            && let Some(next) = self.waiting.as_ref().map(|waiting| waiting.next)
            && next <= until
        {
            let event = self.advance(next).or_else(|| self.retry());
            if event.is_some() {
                return event;
            }
        }
        if self.stage != Stage::Stopped {
            return self.advance(until);
        }
        self.now = self.now.max(until);
        None
    }

    fn state(&mut self) -> State<'_> {
        self.role_changes.extend(self.cluster.take_role_changes());
        let (statuses, role_changes) = (self.current_statuses(), &self.role_changes);
        let is_ready = self.stage == Stage::Healed || statuses.values().any(|status| status.ready);
        State { time: self.now, statuses, role_changes, is_ready, sent: Value::Null }
    }

    fn end_disturbances(&mut self) {
        (self.counting, self.sent) = (None, Some(self.cluster.counts().sent));
        self.slow_down(&self.members(), 1);
        if self.stage == Stage::Disturbed {
            self.stage = Stage::Healed;
        }
        let Conditions { link, disk, .. } = Conditions::default();
        self.set_links(|_, _| link);
        for node in self.cluster.members() {
            self.cluster.inject(&Fault::Disk { node, disk });
        }
    }

    fn stop(self: Box<Self>) -> Remains {
        Remains {
            messages: messages::of_simulation(self.cluster.message_log().messages()),
            sent: self.sent,
            trace: Some(self.cluster.trace().clone()),
            ..Remains::default()
        }
    }
}
