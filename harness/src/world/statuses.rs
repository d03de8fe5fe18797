//! Asks the nodes for their statuses at regular intervals.

use crate::plan::{Plan, nemesis};
use crate::sync::locked;
use crate::world;
use crate::world::external::builtin;
use crate::world::external::deployment::Deployment;
use futures_util::future::join_all;
use quorate_targets::client::Client;
use quorate_targets::clock_fault::ClockFault;
use quorate_targets::node::{NodeId, Status};
use rand::seq::SliceRandom;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::time::{MissedTickBehavior, interval, timeout};

/// The interval at which nodes are asked.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The time limit of an answer.
const ANSWER_MAX: Duration = Duration::from_millis(150);
/// The same two values for targets where each answer needs a command.
const SLOW_POLL_INTERVAL: Duration = Duration::from_secs(2);
const SLOW_ANSWER_MAX: Duration = Duration::from_secs(2);
/// The time limit of a second attempt, if a fault needs the leader and its command was too slow.
const SLOW_RETRY_MAX: Duration = Duration::from_secs(8);
/// How long to wait for a leader, such as during an election.
pub(super) const LEADER_MAX: Duration = Duration::from_secs(1);
/// The pause between two attempts to find one.
pub(super) const LEADER_RETRY: Duration = Duration::from_millis(50);

/// The source of the nodes' statuses.
pub(super) enum StatusSource {
    /// The nodes themselves, over HTTP.
    Nodes(Client),
    /// The built-in client of an external database, and the nodes that faults hit in turn until
    /// some node reports that it leads. A server need not report its role.
    BuiltIn(Box<builtin::Client>, Mutex<Vec<NodeId>>),
    /// The `leader` command of a target file.
    Commands(Deployment),
    /// There is no source.
    Unavailable,
}

impl StatusSource {
    /// Creates the source for a built-in client. If all faults are aimed at the leader, no other
    /// node replaces it, because the run would pass without the test that the user asked for.
    pub(super) fn built_in(client: builtin::Client, plan: &Plan) -> StatusSource {
        let needs_leader = nemesis::is_aimed_at_leaders(&plan.schedule);
        let mut substitutes = if needs_leader { Vec::new() } else { plan.members() };
        substitutes.shuffle(&mut plan.seed.stream("nemesis/anybody"));
        StatusSource::BuiltIn(Box::new(client), Mutex::new(substitutes))
    }

    /// Returns the next node to hit instead of the leader, if no leader has ever been known.
    fn substitute(&self) -> Option<NodeId> {
        let StatusSource::BuiltIn(_, substitutes) = self else { return None };
        let mut substitutes = locked(substitutes);
        let node = substitutes.pop()?;
        substitutes.insert(0, node);
        crate::errln!("a fault hits {node} instead of the leader: {}", self.no_leader());
        Some(node)
    }

    /// Explains why there is no leader that a fault could hit.
    pub(super) fn no_leader(&self) -> &'static str {
        match self {
            StatusSource::BuiltIn(..) => {
                "no node reports that it is the leader; if none can, add `leader` to the target \
                 file (an HTTP service can answer `GET /status` instead)"
            }
            StatusSource::Commands(_) => {
                "the command `leader` failed or timed out on every running node"
            }
            _ => "no node reports that it is the leader",
        }
    }

    /// Returns the status of `node`, if it is available.
    async fn status(&self, node: NodeId) -> Option<Status> {
        match self {
            StatusSource::Nodes(client) => client.status(node).await,
            StatusSource::BuiltIn(client, substitutes) => {
                let status = client.status(node).await?;
                if status.role == "leader" {
                    locked(substitutes).clear();
                }
                Some(status)
            }
            StatusSource::Commands(deployment) if deployment.is_down(node) => None,
            StatusSource::Commands(deployment) => deployment.status(node).await,
            StatusSource::Unavailable => None,
        }
    }

    /// Applies a clock fault to `node`, or ends it. Returns whether the node confirmed it.
    pub(super) async fn set_clock(&self, node: NodeId, fault: ClockFault) -> bool {
        let StatusSource::Nodes(client) = self else { return false };
        client.set_clock(node, fault).await
    }

    /// Returns whether asking is slow and expensive, because it runs a command.
    fn is_slow(&self) -> bool {
        matches!(self, StatusSource::Commands(_))
    }

    /// Asks all members at once. Those that do not answer in time are missing.
    async fn query(&self, members: &[NodeId]) -> BTreeMap<NodeId, Status> {
        let limit = if self.is_slow() { SLOW_ANSWER_MAX } else { ANSWER_MAX };
        self.query_within(members, limit).await
    }

    async fn query_within(&self, members: &[NodeId], limit: Duration) -> BTreeMap<NodeId, Status> {
        let answers = members.iter().map(|node| async {
            let status = timeout(limit, self.status(*node)).await.ok().flatten()?;
            Some((*node, status))
        });
        join_all(answers).await.into_iter().flatten().collect()
    }

    /// Returns the node that is hit by faults aimed at the leader. Waits up to [`LEADER_MAX`] if
    /// there is none, such as during an election. The `running` members come first, because the log
    /// of a paused one may still say that it leads. Without a failover, it really does.
    pub(super) async fn leader(&self, members: &[NodeId], running: &[NodeId]) -> Option<NodeId> {
        let until = Instant::now() + LEADER_MAX;
        loop {
            let answers = self.query(if self.is_slow() { members } else { running }).await;
            let mut active = answers.clone();
            active.retain(|node, _| running.contains(node));
            let mut leader = [&active, &answers].into_iter().find_map(world::leader_or_coordinator);
            if leader.is_none() && (self.is_slow() || answers.is_empty()) {
                let limit = if self.is_slow() { SLOW_RETRY_MAX } else { LEADER_MAX };
                let silent = running.iter().copied().filter(|node| !answers.contains_key(node));
                let late = self.query_within(&silent.collect::<Vec<_>>(), limit).await;
                leader = world::leader_or_coordinator(&late);
            }
            if leader.is_some() || Instant::now() >= until {
                return leader.or_else(|| self.substitute());
            }
            tokio::time::sleep(LEADER_RETRY).await;
        }
    }
}

/// The latest status of each node. Nodes that did not answer the last time are missing.
pub(super) type Statuses = Arc<Mutex<BTreeMap<NodeId, Status>>>;

/// Asks all members repeatedly. Never returns.
pub(super) async fn poll(statuses: Statuses, source: Arc<StatusSource>, members: Vec<NodeId>) {
    let mut ticks = interval(if source.is_slow() { SLOW_POLL_INTERVAL } else { POLL_INTERVAL });
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let answers = source.query(&members).await;
        *locked(&statuses) = answers;
    }
}
