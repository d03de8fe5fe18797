//! The world of a target file: its nodes, if Quorate starts them, and its clients.
//!
//! Problems of the file or its client are found before the load begins. [`open`] then returns an
//! error and leaves nothing running.

use crate::errln;
use crate::plan::Plan;
use crate::terminal::interrupt::{AtExit, at_exit};
use crate::world::cluster::{Cluster, ClusterError, Launch, NodeExit, preflight};
use crate::world::external::client::{CommandClient, CommandError, with_log};
use crate::world::external::deployment::Deployment;
use crate::world::external::run_keys::RunKeys;
use crate::world::external::{builtin, http, schemes, shell};
use crate::world::injector::unproved;
use crate::world::processes::{NodeKind, Processes, StartError};
use crate::world::remote::{Faults, Fleet};
use crate::world::statuses::{self, StatusSource};
use crate::world::{Answer, Operation, WorldEvent};
use futures_util::future::try_join_all;
use quorate_checkers::history::EventType;
use quorate_checkers::value::Value;
use quorate_targets::api::Outcome;
use quorate_targets::api::kv::Session;
use quorate_targets::node::NodeId;
use quorate_workloads::workload::Workload;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

/// How long the first operation of a client may take to succeed. Nodes may accept connections
/// before they can serve.
const FIRST_MAX: Duration = Duration::from_secs(30);
/// The same for a database that was already running.
const FIRST_MAX_RUNNING: Duration = Duration::from_secs(5);
/// The pause between two attempts.
const FIRST_RETRY: Duration = Duration::from_millis(100);
/// How long the keys of a run may take to delete at one node.
const DELETE_MAX: Duration = Duration::from_secs(10);
/// How long the first client is watched for a second answer to its operation.
const SECOND_ANSWER_MAX: Duration = Duration::from_millis(20);
/// A follower that refuses all requests cannot be tested: it would never seem to recover.
const FOLLOWER_HINT: &str = "\nEvery node must serve reads. If this one is a follower, let it pass \
                             requests on, or redirect them with status 307.";

/// Deletes the keys of a run from a database that was running before. Uses a new client, because
/// those of the run no longer exist.
fn delete_keys(deployment: &Deployment, run_keys: &RunKeys) -> anyhow::Result<()> {
    let client = builtin::Client::of(deployment, deployment.members(), Some(run_keys));
    let Some(client) = client.map_err(anyhow::Error::msg)? else { return Ok(()) };
    crate::sync::wait(async { client.delete_keys(DELETE_MAX).await.map_err(anyhow::Error::msg) })
}

/// Arranges for the keys of a run to be deleted at its end. `served` says whether the clients have
/// completed an operation by then.
fn delete_at_exit(deployment: &Deployment, run_keys: RunKeys, served: &Arc<AtomicBool>) -> AtExit {
    let (deployment, served) = (deployment.clone(), Arc::clone(served));
    at_exit(move || match delete_keys(&deployment, &run_keys) {
        // Otherwise there is hardly anything to delete, and the cause is known.
        Err(why) if served.load(Ordering::Relaxed) => {
            errln!("cannot delete this run's keys, whose names contain {}: {why}", run_keys.id());
        }
        _ => {}
    })
}

/// Proves the faults of a cluster that runs elsewhere. Ends the run if that fails, or if an agent
/// is lost later.
fn watch_agents(world: &mut Processes, fleet: &Arc<Fleet>, plan: &Plan) -> Result<(), StartError> {
    let (events, failure) = (world.threads.sender.clone(), fleet.failure());
    let (fleet, plan) = (Arc::clone(fleet), plan.clone());
    match world.launch(async move { Faults::new(fleet, &plan).await })? {
        Ok(faults) => world.remote_faults = Some(faults),
        Err(error) => drop(events.send(unproved(&error))),
    }
    world.threads.runtime.spawn(async move { events.send(WorldEvent::Aborted(failure.await)) });
    Ok(())
}

/// Starts the nodes and the clients. Returns when each client has completed an operation.
pub(super) fn start(
    deployment: &Deployment,
    plan: &Plan,
    workload: &dyn Workload,
) -> Result<Processes, StartError> {
    let (members, count) = (plan.members(), plan.concurrency);
    preflight(deployment.folder(), &members, count)?;
    let keys = (!deployment.file().starts_nodes()).then(RunKeys::now);
    let served = Arc::new(AtomicBool::new(false));
    let delete = keys.clone().map(|keys| delete_at_exit(deployment, keys, &served));
    let mut world = Processes::new(deployment.epoch())?;
    (world.leftovers.keys, world.leftovers.deployment) = (delete, Some(deployment.clone()));
    world.nodes = NodeKind::External(deployment.clone());
    world.links = deployment.links().cloned();
    let (exits, mut exit_events) = mpsc::unbounded_channel();
    let (launch, invocation) = (deployment.clone(), workload.probe());
    let request = workload.encode(&invocation, Session { client: 0, seq: 0 });
    let probe = Operation { node: members[0], process: 0, invocation, request, renews: false };
    let factory = ClientFactory { run_keys: keys.clone(), workload: plan.workload.clone(), probe };
    let (cluster, clients, exit_events) = world.launch(async move {
        let cluster = if launch.file().starts_nodes() || launch.fleet().is_some() {
            Some(Cluster::launch(Arc::new(launch.clone()), exits).await?)
        } else {
            for node in launch.members() {
                launch.set_up(*node).await?;
            }
            None
        };
        // A node may have counted as ready only because there was no sign to wait for. Nodes
        // without a client must serve too, or the final phase would blame their recovery.
        let clients = tokio::select! {
            clients = factory.start_all(&launch, count.max(launch.members().len())) => clients?,
            Some(NodeExit { node, reason, .. }) = exit_events.recv() => {
                return Err(ClusterError::Ended { node, ended: launch.with_hint(reason) }.into());
            }
        };
        launch.sync_disks()?;
        launch.set_probe(Box::new(move |deployment, node| {
            Box::pin(factory.clone().await_service(deployment, node))
        }));
        Ok::<_, StartError>((cluster, clients, exit_events))
    })??;
    served.store(true, Ordering::Relaxed);
    if let Some(fleet) = deployment.fleet() {
        watch_agents(&mut world, fleet, plan)?;
    }
    for client in clients.into_iter().take(count) {
        match client {
            Client::Command(client) => world.threads.add([*client]),
            Client::BuiltIn(client) => world.threads.add([*client]),
        }
    }
    let client = builtin::Client::of(deployment, &members, keys.as_ref());
    let client = client.map_err(StartError::FirstOperation)?;
    let is_sql = client.as_ref().is_some_and(|client| schemes::is_sql(client.scheme));
    let has_command = deployment.file().has_leader_command(plan.nodes);
    if cluster.is_none() && (members.len() == 1 || is_sql && !has_command) {
        // No fault needs a status, whose connection a pooler may then deny to a client.
        return Ok(world);
    }
    let source = Arc::new(match client {
        Some(client) if !has_command => StatusSource::built_in(client, plan),
        _ => StatusSource::Commands(deployment.clone()),
    });
    world.threads.runtime.spawn(statuses::poll(world.statuses.clone(), source.clone(), members));
    if let Some(cluster) = cluster {
        world.control(cluster, exit_events, source);
    }
    Ok(world)
}

/// A client of a target file.
enum Client {
    /// A client command, which speaks JSON lines.
    Command(Box<CommandClient>),
    BuiltIn(Box<builtin::Client>),
}

/// Creates the clients of a run. It has no deployment, because the deployment owns it.
#[derive(Clone)]
struct ClientFactory {
    run_keys: Option<RunKeys>,
    workload: String,
    /// An operation that changes nothing.
    probe: Operation,
}

impl ClientFactory {
    fn create(&self, deployment: &Deployment, thread: usize) -> Result<Client, String> {
        let nodes = deployment.members();
        if let Some(client) = builtin::Client::of(deployment, nodes, self.run_keys.as_ref())? {
            return Ok(Client::BuiltIn(Box::new(client)));
        }
        let ClientFactory { run_keys, workload, mut probe } = self.clone();
        probe.process = thread as u64;
        let client = CommandClient::new(deployment.clone(), run_keys, workload, probe);
        Ok(Client::Command(Box::new(client)))
    }

    /// Bootstraps the cluster, then starts this many clients.
    async fn start_all(
        &self,
        deployment: &Deployment,
        count: usize,
    ) -> Result<Vec<Client>, StartError> {
        deployment.bootstrap().await?;
        let clients = (0..count).map(|thread| self.start(deployment, thread));
        try_join_all(clients).await.map_err(StartError::FirstOperation)
    }

    /// Creates the client of a thread and completes one operation with it.
    async fn start(&self, deployment: &Deployment, thread: usize) -> Result<Client, String> {
        let nodes = deployment.members();
        let node = nodes[thread % nodes.len()];
        let mut client = self.create(deployment, thread)?;
        match &mut client {
            Client::BuiltIn(client) => {
                let is_replica = client.writer(node) != node;
                let first_operation = FirstOperation::of(deployment, node, is_replica);
                let may_follow =
                    nodes.len() > 1 && deployment.client(node).starts_with(http::SCHEME);
                let probe = &self.probe.request;
                while let Err((mut why, is_denied)) = client.first(node, probe.clone()).await {
                    // Other nodes may not have the user or the database of `bootstrap` yet.
                    let is_permanent = is_denied && node == nodes[0];
                    if may_follow && !is_denied {
                        why.push_str(FOLLOWER_HINT);
                    }
                    first_operation.retry((why, is_permanent)).await?;
                }
            }
            Client::Command(client) => {
                let ran = run_first_operation(deployment, client, node, thread == 0).await;
                ran.map_err(|why| deployment.with_hint(with_log(deployment, &why)))?;
            }
        }
        Ok(client)
    }

    /// Waits until a restarted node serves the harmless operation, or is killed again.
    async fn await_service(self, deployment: Deployment, node: NodeId) {
        // Cannot fail: the clients of the run were created in the same way.
        let Ok(mut client) = self.create(&deployment, 0) else { return };
        while deployment.is_starting(node) {
            let has_served = match &mut client {
                Client::BuiltIn(client) => {
                    client.first(node, self.probe.request.clone()).await.is_ok()
                }
                Client::Command(client) => {
                    client.try_probe(node).await.is_ok_and(|answer| failure_of(&answer).is_none())
                }
            };
            if has_served {
                return;
            }
            sleep(FIRST_RETRY).await;
        }
    }
}

/// The attempts of a client's first operation.
struct FirstOperation {
    node: NodeId,
    limit: Duration,
    begun: Instant,
}

impl FirstOperation {
    fn of(deployment: &Deployment, node: NodeId, is_replica: bool) -> FirstOperation {
        let file = deployment.file();
        // A replica gets the tables of the run only after its lag.
        let usual = if file.is_running() && !is_replica { FIRST_MAX_RUNNING } else { FIRST_MAX };
        // A slow server may open its port long before it serves.
        let limit = file.ready_timeout.unwrap_or_default().max(usual);
        FirstOperation { node, limit, begun: Instant::now() }
    }

    /// Waits before the next attempt. Fails if the time is over, or if `is_permanent` says that
    /// retrying is pointless.
    async fn retry(&self, (why, is_permanent): (String, bool)) -> Result<(), String> {
        let FirstOperation { node, limit, begun } = self;
        if is_permanent {
            return Err(format!("the client of {node} does not work: {why}"));
        }
        if begun.elapsed() >= *limit {
            return Err(format!(
                "the client of {node} completed no operation within {limit:?}: {why}"
            ));
        }
        sleep(FIRST_RETRY).await;
        Ok(())
    }
}

/// Repeats the first operation of a client command until it succeeds. Gives up at once if the
/// client does not follow the protocol.
async fn run_first_operation(
    deployment: &Deployment,
    client: &mut CommandClient,
    node: NodeId,
    is_first: bool,
) -> Result<(), String> {
    let mut first_operation = FirstOperation::of(deployment, node, false);
    loop {
        let failure = match client.try_probe(node).await {
            Ok(answer) => match failure_of(&answer) {
                None => {
                    let limit = if is_first { SECOND_ANSWER_MAX } else { Duration::ZERO };
                    let Some(it) = client.answers_twice(node, limit).await else { return Ok(()) };
                    (it.to_string(), true)
                }
                Some(how) => (format!("an operation on an unused key ended with {how}"), false),
            },
            Err(failure) => {
                if matches!(failure, CommandError::Timeout(_)) {
                    // Each process gets twice the time, so the earlier ones may use up the limit.
                    let (file, set) = (deployment.file(), deployment.file().ready_timeout);
                    first_operation.limit =
                        set.map_or(file.ready_max(), |it| 2 * it).max(FIRST_MAX);
                }
                let is_missing = matches!(failure, CommandError::Exited(_))
                    && shell::reports_missing(&with_log(deployment, ""));
                (failure.to_string(), failure.is_permanent() || is_missing)
            }
        };
        first_operation.retry(failure).await?;
    }
}

/// Describes how an operation ended, unless it succeeded.
fn failure_of(answer: &Answer) -> Option<String> {
    match answer {
        Answer::Outcome(Outcome::Answered(_)) => None,
        Answer::Completion(done) if done.kind == EventType::Ok => None,
        Answer::Outcome(Outcome::Refused(why)) => Some(format!("`fail` {why}")),
        Answer::Outcome(Outcome::Unknown(why)) | Answer::ClientBug(why) => {
            Some(format!("`info` {why}"))
        }
        Answer::Completion(done) => {
            let error = done.error.as_ref().map_or_default(Value::to_string);
            Some(format!("`{}` {error}", done.kind.name()))
        }
    }
}
