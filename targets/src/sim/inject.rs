//! Applies faults to the simulated cluster.

use super::event::{Event, ProcessEvent};
use super::fault::{Fault, Injected};
use super::network::Gate;
use super::node_host::ProcessState;
use super::time::Nanos;
use super::trace::EventKind;
use super::world::Simulation;
use rand::Rng;

const NO_NODE: &str = "there is no such node";

/// The maximum duration of a boot. A longer one would use up the time that a database has to
/// recover, so that a correct node would seem not to.
const BOOT_MAX: Nanos = Nanos::from_secs(2);

impl Simulation {
    /// Applies a fault now. Its consequences show in later calls of `poll`.
    pub fn inject(&mut self, fault: &Fault) -> Injected {
        let node = fault.node().and_then(|node| self.index(node));
        self.trace.record(self.now, EventKind::Fault, node, None, 0, Some(fault));
        let applied = match node {
            Some(node) => self.inject_node(node, fault),
            None => self.inject_network(fault),
        };
        applied.map_or_else(Injected::Skipped, |()| Injected::Installed)
    }

    fn inject_network(&mut self, fault: &Fault) -> Result<(), &'static str> {
        let ends = |from, to| match self.index(from).zip(self.index(to)) {
            Some(_) if from == to => Err("a node has no link to itself"),
            ends => ends.ok_or(NO_NODE),
        };
        match *fault {
            Fault::Gate { from, to, gate } => {
                let (from, to) = ends(from, to)?;
                self.set_gate(from, to, gate);
            }
            Fault::Link { from, to, link } => {
                let (from, to) = ends(from, to)?;
                self.network.set_link(from, to, link);
            }
            Fault::OpenAll => {
                let nodes = self.hosts.len();
                for link in 0..nodes * nodes {
                    self.set_gate(link / nodes, link % nodes, Gate::Open);
                }
            }
            _ => return Err(NO_NODE),
        }
        Ok(())
    }

    fn inject_node(&mut self, node: usize, fault: &Fault) -> Result<(), &'static str> {
        use ProcessState::{Booting, Down, Paused};
        let host = &mut self.hosts[node];
        match (fault, host.state) {
            (Fault::Kill { .. } | Fault::PowerOff { .. }, Down)
            | (Fault::Pause { .. } | Fault::Resume { .. }, Down | Booting) => {
                return Err("the node is down");
            }
            (Fault::Kill { .. }, _) => {
                let lost = host.disk.on_crash();
                self.die(node, lost);
            }
            (Fault::PowerOff { .. }, _) => {
                let lost = host.disk.on_power_failure();
                self.die(node, lost);
            }
            (Fault::Start { .. }, Down) => self.plan_boot(node),
            (Fault::Start { .. }, _) => return Err("the node is already running"),
            (Fault::Pause { .. }, Paused) => return Err("the node is already paused"),
            (Fault::Pause { .. }, _) => host.state = Paused,
            (Fault::Resume { .. }, Paused) => self.plan_resume(node),
            (Fault::Resume { .. }, _) => return Err("the node is not paused"),
            (Fault::Clock { fault, .. }, _) => {
                host.clock.apply(self.now, *fault);
                self.reschedule_timers(node);
            }
            (Fault::Disk { disk, .. }, _) => {
                if host.disk.set_behaviour(*disk) {
                    self.schedule(node, Nanos::ZERO, ProcessEvent::Synced);
                }
            }
            (Fault::Gate { .. } | Fault::OpenAll | Fault::Link { .. }, _) => {}
        }
        Ok(())
    }

    pub(super) fn plan_boot(&mut self, node: usize) {
        self.hosts[node].state = ProcessState::Booting;
        let word = self.hosts[node].boot_rng.next_u64();
        let delay = self.setup.conditions.boot.draw(word).min(BOOT_MAX);
        self.schedule(node, delay, ProcessEvent::Boot);
    }

    pub(super) fn plan_resume(&mut self, node: usize) {
        self.hosts[node].state = ProcessState::Resuming;
        self.schedule(node, Nanos::ZERO, ProcessEvent::Resumed);
    }

    fn set_gate(&mut self, from: usize, to: usize, gate: Gate) {
        for (at, envelope) in self.network.set_gate(from, to, gate, self.now) {
            self.queue.push(at, Event::Message(envelope));
        }
    }

    /// Reschedules a node's timers after a change of its clock rate.
    fn reschedule_timers(&mut self, node: usize) {
        let host = &mut self.hosts[node];
        let clock = host.clock;
        let plans = host.timers.reschedule(|deadline| clock.when(deadline));
        if self.setup.timers {
            for (timer, at, ticket) in plans {
                self.queue.push(at.max(self.now), Event::Timer { node, ticket, timer });
            }
        }
    }
}
