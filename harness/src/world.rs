//! The interface between the interpreter and the system under test: it accepts operations and
//! faults, and reports their outcomes.
//!
//! There are two worlds: [`processes`] on this machine, which run in real time, and a cluster in
//! virtual time ([`sim`]). Operations and faults only begin in a call. Each ends later with a
//! [`WorldEvent`], which [`World::poll`] returns. This is the only method that waits, so a
//! simulation can let its time pass there. A world never writes to the history.

mod client_threads;
pub mod cluster;
pub mod external;
mod injector;
mod maelstrom;
pub mod network;
mod null;
pub mod processes;
pub mod proxy;
pub mod remote;
pub mod sim;
mod statuses;
#[cfg_attr(not(target_os = "linux"), path = "world/switch/unsupported.rs")]
pub mod switch;
mod target_file;

use crate::plan::Plan;
use crate::plan::nemesis::{Action, FaultKind, FaultOutcome};
use crate::plan::subject::Subject;
use crate::run::link_traffic::LinkTraffic;
use crate::run::messages::Message;
use crate::terminal::interrupt::{self, AtExit};
use crate::usage::{usage_error, with_sources};
use anyhow::Result;
use external::deployment::Deployment;
use processes::{Processes, StartError};
use quorate_checkers::history::Nanos;
use quorate_checkers::value::Value;
use quorate_targets::api::{Outcome, Request};
use quorate_targets::node::{NodeId, Status};
use quorate_targets::sim::{RoleChange, Trace};
use quorate_workloads::generator::Invocation;
use quorate_workloads::workload::{Completion, Workload};
use sim::Simulated;
use std::collections::BTreeMap;
use std::path::Path;

/// A system under test with its clients.
pub trait World {
    /// Returns the nanoseconds since the run began.
    fn now(&self) -> Nanos;

    /// Begins an operation of an idle client thread. [`WorldEvent::Completed`] follows.
    fn invoke(&mut self, thread: usize, operation: Operation);

    /// Begins a fault action. [`WorldEvent::Injected`] follows, and the next must wait for that.
    fn inject(&mut self, action: &Action);

    /// Waits for the next event, but not longer than until the given time.
    fn poll(&mut self, until: Nanos) -> Option<WorldEvent>;

    /// Returns what is known about the nodes now.
    fn state(&mut self) -> State<'_>;

    /// Returns the event for a node that violates its protocol if it is still not ready.
    fn failed_restart(&self) -> Option<WorldEvent> {
        None
    }

    /// Prepares the final phase, so that it tests only the database: simulated networks and disks
    /// become ideal, and clients that fail from now on are replaced.
    fn end_disturbances(&mut self);

    /// Returns whether clients should replace the connections that they had during the faults.
    fn has_stale_clients(&self) -> bool {
        false
    }

    /// Fails if the harness was suspended or cannot reach a node, so that silence means nothing.
    fn check_reach(&self) -> Result<()> {
        Ok(())
    }

    /// Shuts the world down. No part of it is running afterwards.
    fn stop(self: Box<Self>) -> Remains;
}

/// An operation for a client, which sends it in the form that it understands.
#[derive(Clone, Debug)]
pub struct Operation {
    /// The node to send it to.
    pub node: NodeId,
    /// The process number of the client.
    pub process: u64,
    /// The form of the history, for the programs of users.
    pub invocation: Invocation,
    /// The form of an API, for built-in clients.
    pub request: Request,
    /// Whether the client replaces its connections first. See [`World::has_stale_clients`].
    pub renews: bool,
}

/// How an operation ended, in the form in which it was sent.
#[derive(Debug)]
pub enum Answer {
    /// The result of its request.
    Outcome(Outcome),
    /// The result of its invocation.
    Completion(Completion),
    /// The client has a bug, so its answers mean nothing. The run must end.
    ClientBug(String),
}

/// An event that a world reports.
#[derive(Debug)]
pub enum WorldEvent {
    /// An operation ended.
    Completed {
        /// Its client thread.
        thread: usize,
        /// What the client knows.
        answer: Answer,
        /// Whether the client can continue at once. Otherwise [`WorldEvent::Ready`] follows.
        is_ready: bool,
    },
    /// The client of this thread is ready again, for example because it has a new connection.
    Ready(usize),
    /// The latest fault action has been carried out.
    Injected(FaultOutcome),
    /// An event to be recorded in the history. It ends the run if it says that a node did not
    /// start, or that the simulation cannot continue.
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
    /// The user asked to end the run (Ctrl-C).
    Interrupted,
    /// The harness has lost control of the nodes, or cannot prove a fault. The run must end,
    /// because the database would be blamed for what follows.
    Aborted(String),
}

/// What is known about the nodes at one time.
#[derive(Debug)]
pub struct State<'a> {
    /// The time.
    pub time: Nanos,
    /// The latest status that each node reported. Nodes that do not answer are missing.
    pub statuses: BTreeMap<NodeId, Status>,
    /// All changes of role or term so far whose exact time is known.
    pub role_changes: &'a [RoleChange],
    /// Whether the next phase can begin. Databases need time after a start or a restart.
    pub is_ready: bool,
    /// The numbers of messages so far if a checker needs them, and otherwise `null`.
    pub sent: Value,
}

/// What remains of a world after it has stopped.
#[derive(Default)]
pub struct Remains {
    /// A limited number of the messages between the nodes.
    pub messages: Vec<Message>,
    /// The number of all these messages until the end of the load, if they were counted.
    pub sent: Option<u64>,
    /// The traffic of each link, if it was counted.
    pub links: Vec<LinkTraffic>,
    /// The latest events of a simulation.
    pub trace: Option<Trace>,
    /// To be dropped when there is a verdict.
    pub leftovers: Leftovers,
}

/// What a run leaves behind: keys in a running database, disks, and everything that the `cleanup`
/// command of a target file removes. Dropping this removes it, which may take a while.
#[derive(Default)]
pub struct Leftovers {
    /// Deletes the keys. Dropped first, because the others may be needed for that.
    keys: Option<AtExit>,
    deployment: Option<Deployment>,
    /// Dropped last, because `cleanup` may stop processes that still write to their logs.
    pub(crate) logs: Option<cluster::logs::LogLimit>,
}

/// Opens the world of a run: starts its nodes, with their files in `folder`, and its clients.
pub fn open(
    subject: &Subject,
    plan: &Plan,
    workload: &dyn Workload,
    folder: &Path,
) -> Result<Box<dyn World>> {
    interrupt::listen()?;
    Ok(match subject {
        Subject::Simulated(target, conditions) => {
            Box::new(Simulated::new(target, *conditions, plan, None)?)
        }
        Subject::Bundled => {
            Box::new(Processes::bundled(external::shell::own_program()?, plan, folder)?)
        }
        Subject::External(file, options) => {
            let (file, options) = (*file.clone(), options.clone());
            let deployment = match file.site.clone() {
                None => {
                    let power = plan.faults().contains(&FaultKind::Power);
                    Deployment::new(file, options, &plan.members(), folder, plan.seed, power)?
                }
                Some(site) => {
                    Deployment::remote(&site, file, options, plan, folder).map_err(|it| {
                        if it.is::<StartError>() { it } else { usage_error(format!("{it:#}")) }
                    })?
                }
            };
            let started = target_file::start(&deployment, plan, workload);
            Box::new(started.map_err(|error| match error {
                // The target file does not work on this machine: an error of the user.
                StartError::Cluster(_) | StartError::FirstOperation(_) => {
                    usage_error(with_sources(&error))
                }
                StartError::Machine(error) => error,
                error => anyhow::Error::new(error),
            })?)
        }
        Subject::Maelstrom(nodes) => Box::new(maelstrom::start(nodes.clone(), plan, folder)?),
        Subject::Null => Box::new(null::start(plan.concurrency)?),
    })
}

/// Returns the current leader: if several nodes claim to lead, the one with the highest term.
pub fn leader<N>(statuses: &BTreeMap<N, Status>) -> Option<(&N, &Status)> {
    let leaders = statuses.iter().filter(|(_, status)| status.role == "leader");
    leaders.max_by_key(|(_, status)| status.term)
}

/// Returns the node that is hit by faults aimed at the leader. In a store without leaders, this is
/// a node that currently coordinates something, such as a transaction.
fn leader_or_coordinator(statuses: &BTreeMap<NodeId, Status>) -> Option<NodeId> {
    let mut busy = statuses.iter().filter(|(node, status)| status.leader == Some(**node));
    leader(statuses).or_else(|| busy.next()).map(|(node, _)| *node)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_leader_with_the_highest_term_counts() {
        let statuses = |of: &[(&str, u64)]| {
            let status =
                |&(role, term): &(&str, _)| Status { role: role.into(), term, ..Status::default() };
            (1..9).map(NodeId).zip(of.iter().map(status)).collect::<BTreeMap<_, _>>()
        };
        assert_eq!(leader(&statuses(&[])), None);
        assert_eq!(leader(&statuses(&[("follower", 9), ("candidate", 9)])), None);
        let deposed = statuses(&[("leader", 3), ("leader", 4), ("follower", 5)]);
        assert_eq!(leader(&deposed), deposed.get_key_value(&NodeId(2)));
        assert_eq!(leader_or_coordinator(&deposed), Some(NodeId(2)));
        let mut equals = statuses(&[("shard", 0), ("shard", 0)]);
        assert_eq!(leader_or_coordinator(&equals), None);
        equals.get_mut(&NodeId(2)).unwrap().leader = Some(NodeId(2));
        assert_eq!((leader(&equals), leader_or_coordinator(&equals)), (None, Some(NodeId(2))));
    }
}
