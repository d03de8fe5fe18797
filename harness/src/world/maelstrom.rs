//! Nodes that speak Maelstrom's protocol: programs in any language that read JSON messages from
//! stdin and write JSON messages to stdout, one per line.
//!
//! All their messages pass through a [`simulated_network`], which simulates the network and its
//! faults. Nodes may use [services](service). Errors of nodes are not errors of Quorate: they are
//! recorded in the history, and the run gets a verdict.

mod client;
mod envelope;
mod journal;
mod node;
mod service;
pub(super) mod simulated_network;
mod topology;
mod transmission;

use crate::plan::Plan;
use crate::plan::maelstrom::{INIT_MAX, Maelstrom};
use crate::sync::locked;
use crate::world::cluster::{Cluster, ClusterError, preflight};
use crate::world::network::Links;
use crate::world::processes::{NodeKind, Processes, StartError};
use crate::world::statuses::StatusSource;
use crate::world::{World, WorldEvent};
use client::Client;
use futures_util::future::try_join_all;
use node::Nodes;
use quorate_checkers::history::Nanos;
use quorate_checkers::protocol;
use quorate_targets::node::Status;
use simulated_network::SimulatedNetwork;
use std::path::{Path, absolute};
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::mpsc;

/// Starts nodes and clients. Returns when all nodes are ready, or when one has failed to start.
pub(super) fn start(plan: Maelstrom, run: &Plan, folder: &Path) -> Result<Processes, StartError> {
    let (members, seed, folder) = (plan.members.clone(), run.seed, folder.to_path_buf());
    preflight(&folder, &members, run.concurrency)?;
    // A script finds its files beside its real path. A binary may depend on the path of its link.
    let is_script = std::fs::read(&plan.program).is_ok_and(|bytes| bytes.starts_with(b"#!"));
    let program = if is_script { plan.program.canonicalize()? } else { absolute(&plan.program)? };
    let epoch = Instant::now();
    let mut world = Processes::new(epoch)?;
    let links = world.links.insert(Arc::new(Links::new(&members, epoch, 0)));
    let (network, log, events) = (plan.network, plan.log, world.threads.sender.clone());
    let options = simulated_network::Options { members, network, log, seed, epoch, events };
    let network = Arc::new(SimulatedNetwork::new(options, links));
    world.nodes = NodeKind::Maelstrom(Arc::clone(&network));
    world.threads.runtime.spawn(Arc::clone(&network).deliver());
    world.threads.add((0..run.concurrency).map(|_| Client::new(&network, &run.workload, &plan)));
    let (exits, exit_events) = mpsc::unbounded_channel();
    let nodes = Nodes { network, plan, program, has_topology: run.workload == "broadcast", folder };
    let started = world.launch(async move {
        let nodes = Arc::new(nodes);
        let cluster = Cluster::launch(Arc::clone(&nodes) as _, exits).await?;
        try_join_all(cluster.members().iter().map(|it| nodes.send_topology(*it, INIT_MAX))).await?;
        Ok::<_, ClusterError>(cluster)
    })?;
    match started {
        Ok(cluster) => {
            // Nodes report nothing about themselves, so the status only says that they started.
            let ready = |node: &_| (*node, Status { ready: true, ..Status::default() });
            locked(&world.statuses).extend(cluster.members().iter().map(ready));
            world.control(cluster, exit_events, Arc::new(StatusSource::Unavailable));
        }
        Err(error) => {
            // Earlier events would only repeat the reason.
            while world.poll(Nanos(0)).is_some() {}
            let _ = world.threads.sender.send(not_started(error)?);
        }
    }
    Ok(world)
}

/// Returns the event for the history if a node failed to start; other errors are passed on.
fn not_started(error: ClusterError) -> Result<WorldEvent, StartError> {
    let (node, why) = match &error {
        ClusterError::Ended { node, ended } => {
            (*node, format!("it exited before it answered `init`: {ended}"))
        }
        ClusterError::Command { node, key, why } => {
            (*node, format!("it did not answer `{key}` with `{key}_ok`: {why}"))
        }
        ClusterError::Interrupted => return Err(StartError::Interrupted),
        ClusterError::Harness(_) => return Err(error.into()),
    };
    let value = protocol::value(&node.to_string(), &why, None);
    Ok(WorldEvent::Noted { f: protocol::NOT_STARTED, value })
}
