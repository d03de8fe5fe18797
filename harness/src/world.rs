//! The interface between the interpreter and the system under test: it accepts operations and
//! faults, and reports their outcomes.
//!
//! The interpreter drives a [`World`] and cannot tell which kind it is: [`processes`] on this
//! machine, nodes in virtual time ([`sim`]), or a map inside the harness ([`null`]). A world
//! never writes to the history; it acts and reports.

mod client_threads;
pub mod cluster;
pub mod external;
mod injector;
mod maelstrom;
pub mod network;
pub mod null;
pub mod processes;
pub mod proxy;
pub mod sim;
mod statuses;
#[cfg_attr(not(target_os = "linux"), path = "world/switch/unsupported.rs")]
pub mod switch;
mod target_file;

use crate::plan::catalog;
use crate::plan::nemesis::{Action, FaultOutcome};
use crate::plan::{External, Plan};
use crate::run::link_traffic::LinkTraffic;
use crate::run::messages::Message;
use crate::terminal::interrupt::{self, AtExit};
use crate::usage::{usage_error, usage_error_from, with_sources};
use anyhow::{Context, Result};
use cluster::Setup;
use external::deployment::Deployment;
use external::file::TargetFile;
use external::secret;
use null::Null;
use processes::{Processes, StartError};
use quorate_checkers::history::Nanos;
use quorate_checkers::value::Value;
use quorate_targets::api::kv::Session;
use quorate_targets::api::{Outcome, Request};
use quorate_targets::caller::Policy;
use quorate_targets::node::{NodeId, Status};
use quorate_targets::sim::{Cluster, RoleChange};
use quorate_workloads::generator::Invocation;
use quorate_workloads::workload::Completion;
use sim::Simulated;
use std::collections::BTreeMap;
use std::path::Path;

/// An event that a world reports.
#[derive(Debug)]
pub enum WorldEvent {
    /// The operation of a thread ended.
    Completed {
        /// The thread.
        thread: usize,
        /// The outcome that the client knows.
        outcome: Outcome,
    },
    /// The operation that a thread began with [`World::perform`] ended.
    Performed {
        /// The thread.
        thread: usize,
        /// The completion, as it goes into the history.
        completion: Completion,
    },
    /// The client of a thread needs time after its current operation, so the thread must not get
    /// another one before [`WorldEvent::Prepared`].
    Preparing {
        /// The thread.
        thread: usize,
    },
    /// The client of a thread is ready for the next operation.
    Prepared {
        /// The thread.
        thread: usize,
    },
    /// A client has a bug, so the outcomes that it reports mean nothing. The run must end.
    ClientBug(String),
    /// The latest fault action has been carried out.
    Injected(FaultOutcome),
    /// An event to be recorded in the history.
    Noted {
        /// The event's name.
        f: &'static str,
        /// The event's value.
        value: Value,
    },
    /// A node exited although no fault had killed it.
    NodeDied {
        /// The node.
        node: NodeId,
        /// Its exit status and last log lines.
        reason: String,
    },
    /// The simulation cannot continue: an invariant is violated, or virtual time no longer
    /// advances.
    Stopped {
        /// A short name of the problem.
        what: String,
        /// A description of the problem, in one sentence.
        reason: String,
    },
    /// The user asked to end the run (Ctrl-C).
    Interrupted,
}

/// What a run leaves behind: keys in a running database, disks, and everything that the `cleanup`
/// command of a target file removes. Dropping this removes it, which may take a while.
#[derive(Debug, Default)]
pub struct Leftovers {
    /// Deletes the keys. Dropped first, because the others may be needed for that.
    _keys: Option<AtExit>,
    _deployment: Option<Deployment>,
}

/// A system under test with its clients; see the [module](self).
pub trait World {
    /// Returns the nanoseconds since the run began.
    fn now(&mut self) -> Nanos;

    /// Begins an operation of an idle thread, whose client is connected to `node`.
    fn invoke(&mut self, thread: usize, node: NodeId, request: Request);

    /// Returns whether clients accept the operation as this API request ([`World::invoke`]).
    /// Otherwise they need it in the form of the history ([`World::perform`]).
    fn accepts_request(&self, request: &Request) -> bool {
        let _ = request;
        true
    }

    /// Begins an operation of an idle thread, in the form of the history. `process` is the thread's
    /// current process number, and its client is connected to `node`.
    fn perform(&mut self, thread: usize, node: NodeId, process: u64, invocation: &Invocation) {
        let _ = (thread, node, process, invocation);
    }

    /// Begins a fault action. At most one may be in progress at a time.
    fn inject(&mut self, action: &Action);

    /// Waits for the next event, but not longer than until the given time.
    fn poll(&mut self, until: Nanos) -> Option<WorldEvent>;

    /// Returns the latest status that each node reported. Nodes that do not answer are missing.
    fn statuses(&mut self) -> BTreeMap<NodeId, Status>;

    /// Prepares the final phase, when all faults have ended: restores normal network and disk
    /// conditions, so that the phase tests only the database. Only simulations have other ones.
    fn end_disturbances(&mut self) {}

    /// Returns whether all running nodes can serve, according to their status. Real databases
    /// need time after a restart.
    fn is_ready(&mut self) -> bool {
        true
    }

    /// Returns the simulated cluster with its trace and counters, if this is a simulation.
    fn simulation(&self) -> Option<&dyn Cluster> {
        None
    }

    /// Returns the messages sent between the nodes so far. Only a limited number is kept.
    fn messages(&mut self) -> Vec<Message> {
        Vec::new()
    }

    /// Returns the number of messages so far, as a value for the history; `null` where they are
    /// not counted.
    fn sent(&mut self) -> Value {
        Value::Null
    }

    /// Returns how many messages each link between nodes has carried so far, where they are
    /// counted.
    fn link_traffic(&mut self) -> Vec<LinkTraffic> {
        Vec::new()
    }

    /// Returns the changes of role or term since the previous call. Only a simulation knows them
    /// exactly.
    fn role_changes(&mut self) -> Vec<RoleChange> {
        Vec::new()
    }

    /// Returns what the run leaves behind. The caller drops it when there is a verdict.
    fn leftovers(&mut self) -> Leftovers {
        Leftovers::default()
    }

    /// Shuts the world down. No part of it is running afterwards, even if this returns an error.
    fn stop(self: Box<Self>) -> Result<()>;
}

/// Returns the current leader: if several nodes claim to lead, the one with the highest term.
pub fn leader(statuses: &BTreeMap<NodeId, Status>) -> Option<NodeId> {
    let leaders = statuses.iter().filter(|(_, status)| status.role == "leader");
    leaders.max_by_key(|(_, status)| status.term).map(|(node, _)| *node)
}

/// Returns the node that is hit by faults aimed at the leader. In a store without leaders, this is
/// a node that currently coordinates something, such as a transaction.
fn leader_or_coordinator(statuses: &BTreeMap<NodeId, Status>) -> Option<NodeId> {
    let mut busy = statuses.iter().filter(|(node, status)| status.leader == Some(**node));
    leader(statuses).or_else(|| busy.next().map(|(node, _)| *node))
}

/// Opens the world that a plan describes: starts its nodes, with their files in `folder`, and its
/// clients.
pub fn open(plan: &Plan, folder: &Path) -> Result<Box<dyn World>> {
    let is_interrupted = interrupt::listen()?;
    if let Some(conditions) = plan.conditions {
        let options = sim::Options::of_plan(plan, conditions);
        let mut world = Simulated::new(&options)?;
        // An earlier interrupt has ended a hunt, whose failures must still be saved.
        if !interrupt::is_requested() {
            world.watch_interrupt(is_interrupted);
        }
        return Ok(Box::new(world));
    }
    // From here on, the nodes are processes that die with the harness.
    if let Some(external) = &plan.external {
        return open_external(plan, external, folder);
    }
    if let Some(maelstrom_plan) = &plan.maelstrom {
        let options = maelstrom::Options {
            plan: maelstrom_plan.clone(),
            workload: plan.workload.clone(),
            threads: plan.concurrency,
            seed: plan.seed,
            folder: folder.to_path_buf(),
        };
        return Ok(Box::new(maelstrom::start(options)?));
    }
    if plan.nodes == 0 {
        let world =
            Null::new(plan.concurrency).context("cannot start the threads that drive the run")?;
        return Ok(Box::new(world));
    }
    let program = std::env::current_exe().context("cannot find the path of the running program")?;
    let setup = Setup {
        program,
        arguments: vec!["node".into(), plan.target.clone()],
        members: plan.members(),
        seed: plan.seed,
        bugs: plan.bugs.clone(),
        options: plan.target_options.clone(),
        folder: folder.to_path_buf(),
        ready_max: plan.limits.startup,
    };
    let options =
        processes::Options { setup, threads: plan.concurrency, policy: Policy::default() };
    Ok(Box::new(Processes::start(options)?))
}

fn open_external(plan: &Plan, external: &External, folder: &Path) -> Result<Box<dyn World>> {
    let text = secret::reveal(&external.file);
    let file = TargetFile::parse(&text, Path::new(&external.argument)).map_err(usage_error_from)?;
    let revealed =
        |(name, value): (&String, &String)| (name.clone(), secret::reveal_option(name, value));
    let options = plan.target_options.iter().map(revealed).collect();
    let options = file.with_options(&options).map_err(usage_error_from)?;
    let members = plan.members();
    let deployment = Deployment::new(file, options, &members, folder, plan.seed)?;
    let workload =
        catalog::new_workload(&plan.workload, &plan.workload_options, plan.seed, &members)
            .map_err(anyhow::Error::msg)?;
    let probe = workload.probe();
    let request = workload.encode(&probe, Session { client: 0, seq: 0 });
    let options = target_file::Options {
        deployment,
        members,
        threads: plan.concurrency,
        workload: plan.workload.clone(),
        probe: (probe, request),
    };
    match target_file::start(options) {
        Ok(world) => Ok(Box::new(world)),
        // The target file does not work on this machine: an error of the user, not of Quorate.
        Err(error @ (StartError::Cluster(_) | StartError::FirstOperation(_))) => {
            Err(usage_error(with_sources(&error)))
        }
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_leader_with_the_highest_term_counts() {
        let statuses = |of: &[(u16, &str, u64)]| {
            of.iter()
                .map(|(id, role, term)| {
                    let status = Status { role: (*role).into(), term: *term, ..Status::default() };
                    (NodeId(*id), status)
                })
                .collect()
        };
        assert_eq!(leader(&statuses(&[])), None);
        assert_eq!(leader(&statuses(&[(1, "follower", 9), (2, "candidate", 9)])), None);
        let deposed = statuses(&[(1, "leader", 3), (2, "leader", 4), (3, "follower", 5)]);
        assert_eq!(leader(&deposed), Some(NodeId(2)));
        assert_eq!(leader_or_coordinator(&deposed), Some(NodeId(2)));
        let mut equals = statuses(&[(1, "shard", 0), (2, "shard", 0)]);
        assert_eq!(leader_or_coordinator(&equals), None);
        equals.get_mut(&NodeId(2)).unwrap().leader = Some(NodeId(2));
        assert_eq!((leader(&equals), leader_or_coordinator(&equals)), (None, Some(NodeId(2))));
    }
}
