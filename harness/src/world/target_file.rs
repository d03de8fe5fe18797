//! The world of a target file: its nodes, if Quorate starts them, and its clients.
//!
//! Problems of the file or its client are found before the load begins. [`open`] then returns an
//! error and leaves nothing running.

use crate::errln;
use crate::plan::Plan;
use crate::terminal::interrupt::AtExit;
use crate::usage::{usage_error, with_sources};
use crate::world::client_threads::Caller;
use crate::world::cluster::{Cluster, preflight};
use crate::world::external::builtin;
use crate::world::external::client::{CommandClient, CommandError, Job, with_log};
use crate::world::external::deployment::{Deployment, Probe};
use crate::world::external::run_keys::RunKeys;
use crate::world::processes::{NodeKind, Processes, StartError};
use crate::world::statuses::StatusSource;
use crate::world::{Answer, Leftovers, Operation};
use futures_util::future::try_join_all;
use quorate_checkers::history::EventType;
use quorate_checkers::value::Value;
use quorate_targets::api::kv::Session;
use quorate_targets::api::{Outcome, Request};
use quorate_targets::node::NodeId;
use quorate_workloads::generator::Invocation;
use quorate_workloads::workload::Workload;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::runtime::Builder;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

/// How long the first operation of a client may take to succeed. Nodes may accept connections
/// before they can serve.
const FIRST_MAX: Duration = Duration::from_secs(30);
/// The same for a database that was already running.
const FIRST_MAX_RUNNING: Duration = Duration::from_secs(5);
/// The pause between two attempts.
const FIRST_RETRY: Duration = Duration::from_millis(100);
/// How long the keys of a run may take to delete.
const DELETE_MAX: Duration = Duration::from_secs(10);
/// How long the first client is watched for a second answer to its operation.
const SECOND_ANSWER_MAX: Duration = Duration::from_millis(20);

/// Deletes the keys of a run from a database that was running before. Uses a new client, because
/// those of the run no longer exist, and a new thread, because the caller may belong to a runtime.
fn delete_keys(deployment: &Deployment, node: NodeId, run_keys: &RunKeys) -> Result<(), String> {
    let delete = || {
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| error.to_string())?;
        let clients = builtin::Client::of(deployment, &[node], 1, Some(run_keys))?;
        let deleting = async {
            for mut client in clients.into_iter().flatten() {
                client.delete_keys(node).await?;
            }
            Ok(())
        };
        let deleted = runtime.block_on(async { timeout(DELETE_MAX, deleting).await });
        let deleted = deleted.unwrap_or_else(|_| Err(format!("no answer within {DELETE_MAX:?}")));
        // Does not wait for tasks that hang, such as the search for a host name.
        runtime.shutdown_background();
        deleted
    };
    let ended = std::thread::scope(|scope| scope.spawn(delete).join());
    ended.unwrap_or_else(|_| Err("the cleanup thread panicked".into()))
}

/// Starts the nodes and the clients. Returns when each client has completed an operation.
pub(super) fn open(
    deployment: &Deployment,
    plan: &Plan,
    workload: &dyn Workload,
) -> anyhow::Result<Processes> {
    let probe = workload.probe();
    let request = workload.encode(&probe, Session { client: 0, seq: 0 });
    start(deployment, plan, (probe, request)).map_err(|error| match error {
        // The target file does not work on this machine: an error of the user, not of Quorate.
        StartError::Cluster(_) | StartError::FirstOperation(_) => usage_error(with_sources(&error)),
        error => error.into(),
    })
}

/// `probe` is an operation that changes nothing, in both of its forms.
fn start(
    deployment: &Deployment,
    plan: &Plan,
    probe: (Invocation, Request),
) -> Result<Processes, StartError> {
    let (members, count, workload) = (plan.members(), plan.concurrency, plan.workload.clone());
    preflight(deployment.folder(), &members, count)?;
    let keys = (!deployment.file().starts_nodes()).then(RunKeys::now);
    let served = Arc::new(AtomicBool::new(false));
    let delete = keys.clone().map(|run_keys| {
        let (deployment, node, served) = (deployment.clone(), members[0], Arc::clone(&served));
        AtExit::new(move || match delete_keys(&deployment, node, &run_keys) {
            // If no client has completed an operation, there is hardly anything to delete, and the
            // cause is known.
            Err(why) if served.load(Ordering::Relaxed) => {
                let prefix = run_keys.prefix();
                errln!("cannot delete the keys of this run, which begin with {prefix}: {why}");
            }
            _ => {}
        })
    });
    let mut world = Processes::new(deployment.epoch())?;
    world.leftovers = Leftovers { _keys: delete, _deployment: Some(deployment.clone()) };
    world.nodes = NodeKind::External(deployment.clone());
    world.links = deployment.links().cloned();
    let (exits, exit_events) = mpsc::unbounded_channel();
    let (launch, nodes, own) = (deployment.clone(), members.clone(), keys.clone());
    let (cluster, clients) = world.launch(async move {
        let cluster = if launch.file().starts_nodes() {
            Some(Cluster::launch(Arc::new(launch.clone()), exits).await?)
        } else {
            for node in &nodes {
                launch.set_up(*node).await?;
            }
            None
        };
        launch.bootstrap().await?;
        let clients =
            Clients::start(&launch, &nodes, count, own.as_ref(), &workload, &probe).await?;
        launch.sync_disks()?;
        launch.set_probe(probe_of_restarted_nodes(own, workload, probe));
        Ok::<_, StartError>((cluster, clients))
    })??;
    served.store(true, Ordering::Relaxed);
    match clients {
        Clients::Processes(all) => world.threads.add(all),
        Clients::BuiltIn(all) => world.threads.add(all),
    }
    let source = Arc::new(status_source(deployment, &members, keys.as_ref())?);
    world.threads.runtime.spawn(world.statuses.clone().poll(Arc::clone(&source), members));
    if let Some(cluster) = cluster {
        world.control(cluster, exit_events, source);
    }
    Ok(world)
}

/// Returns the `leader` command of the file, or else its built-in client.
fn status_source(
    deployment: &Deployment,
    members: &[NodeId],
    run_keys: Option<&RunKeys>,
) -> Result<StatusSource, StartError> {
    let has_command = deployment.reports_leader();
    let client = if has_command { None } else { builtin(deployment, members, 1, run_keys)?.pop() };
    let command = || StatusSource::Commands(deployment.clone());
    Ok(client.map_or_else(command, StatusSource::BuiltIn))
}

/// The clients of a target file.
enum Clients {
    /// Client commands, which speak JSON lines.
    Processes(Vec<CommandClient>),
    /// Built-in clients.
    BuiltIn(Vec<builtin::Client>),
}

/// Creates built-in clients; none if the file has a client command.
fn builtin(
    deployment: &Deployment,
    nodes: &[NodeId],
    count: usize,
    run_keys: Option<&RunKeys>,
) -> Result<Vec<builtin::Client>, StartError> {
    let clients = builtin::Client::of(deployment, nodes, count, run_keys);
    clients.map(Option::unwrap_or_default).map_err(StartError::FirstOperation)
}

impl Clients {
    /// Creates a client for each thread and completes one operation with each.
    async fn start(
        deployment: &Deployment,
        nodes: &[NodeId],
        threads: usize,
        run_keys: Option<&RunKeys>,
        workload: &str,
        probe: &(Invocation, Request),
    ) -> Result<Clients, StartError> {
        let node = |thread: usize| nodes[thread % nodes.len()];
        let mut clients = builtin(deployment, nodes, threads, run_keys)?;
        if !clients.is_empty() {
            let first = clients.iter_mut().enumerate();
            try_join_all(first.map(|(thread, client)| async move {
                let mut first_operation = FirstOperation::of(deployment, node(thread));
                if let Some(why) = client.permanent_error(first_operation.node).await {
                    first_operation.retry((why, true)).await?;
                }
                while let Err(why) = client.first(first_operation.node, probe.1.clone()).await {
                    first_operation.retry((why, false)).await?;
                }
                Ok(())
            }))
            .await
            .map_err(StartError::FirstOperation)?;
            return Ok(Clients::BuiltIn(clients));
        }
        let client = |thread| command_client(deployment, run_keys, workload, probe, thread);
        let mut clients: Vec<CommandClient> = (0..threads).map(client).collect();
        let begun = clients.iter_mut().enumerate().map(|(thread, client)| {
            run_first_operation(deployment, client, node(thread), thread == 0)
        });
        let begun = try_join_all(begun).await;
        begun.map_err(|why| StartError::FirstOperation(with_log(deployment, &why)))?;
        Ok(Clients::Processes(clients))
    }
}

fn command_client(
    deployment: &Deployment,
    run_keys: Option<&RunKeys>,
    workload: &str,
    (probe, request): &(Invocation, Request),
    thread: usize,
) -> CommandClient {
    let probe = Job::new(thread as u64, probe.clone(), request.clone());
    CommandClient::new(deployment.clone(), run_keys.cloned(), workload.to_owned(), probe)
}

/// Creates the probe that waits until a restarted node serves the harmless operation.
fn probe_of_restarted_nodes(
    run_keys: Option<RunKeys>,
    workload: String,
    probe: (Invocation, Request),
) -> Probe {
    Probe(Box::new(move |deployment, node| {
        let (run_keys, workload, probe) = (run_keys.clone(), workload.clone(), probe.clone());
        Box::pin(async move {
            let run_keys = run_keys.as_ref();
            let builtin = builtin(&deployment, &[node], 1, run_keys).ok();
            let mut builtin = builtin.and_then(|mut clients| clients.pop());
            let mut command = command_client(&deployment, run_keys, &workload, &probe, 0);
            // Stops if the node was killed meanwhile.
            while deployment.is_starting(node) {
                let has_served = if let Some(client) = &mut builtin {
                    client.first(node, probe.1.clone()).await.is_ok()
                } else {
                    let answer = command.try_probe(node).await;
                    answer.is_ok_and(|answer| failure_of(&answer).is_none())
                };
                if has_served {
                    return;
                }
                sleep(FIRST_RETRY).await;
            }
        })
    }))
}

/// The attempts of a client's first operation.
struct FirstOperation {
    node: NodeId,
    limit: Duration,
    begun: Instant,
}

impl FirstOperation {
    fn of(deployment: &Deployment, node: NodeId) -> FirstOperation {
        let limit = if deployment.file().is_running() { FIRST_MAX_RUNNING } else { FIRST_MAX };
        FirstOperation { node, limit, begun: Instant::now() }
    }

    /// Waits before the next attempt. Fails if the time is over, or if `is_permanent` says that
    /// retrying is pointless.
    async fn retry(&mut self, (why, is_permanent): (String, bool)) -> Result<(), String> {
        let node = self.node;
        if is_permanent {
            return Err(format!("the client of {node} does not work: {why}"));
        }
        if self.begun.elapsed() >= self.limit {
            let limit = self.limit;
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
    let mut first_operation = FirstOperation::of(deployment, node);
    loop {
        let failure = match client.try_probe(node).await {
            Ok(answer) => match failure_of(&answer) {
                None => {
                    let limit = if is_first { SECOND_ANSWER_MAX } else { Duration::ZERO };
                    match client.answers_twice(node, limit).await {
                        Some(twice) => (twice.to_string(), true),
                        None => return Ok(()),
                    }
                }
                Some(how) => (format!("an operation on an unused key ended with {how}"), false),
            },
            Err(failure) => {
                if matches!(failure, CommandError::Timeout(_)) {
                    // The next process gets more time to start.
                    first_operation.limit = deployment.file().ready_timeout.max(FIRST_MAX);
                }
                (failure.to_string(), failure.is_permanent())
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
            let error = done.error.as_ref().map_or_else(String::new, Value::to_string);
            Some(format!("`{}` {error}", done.kind.as_str()))
        }
    }
}

impl Caller for builtin::Client {
    async fn call(&mut self, operation: Operation) -> Answer {
        Answer::Outcome(self.ask(operation.node, operation.request).await)
    }

    fn is_ready(&self) -> bool {
        builtin::Client::is_ready(self)
    }

    async fn prepare(&mut self, node: NodeId) {
        builtin::Client::prepare(self, node).await;
    }
}
