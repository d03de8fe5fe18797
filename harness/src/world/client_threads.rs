//! The client threads of a run in real time: a task for each of them, and one queue of events on
//! which the interpreter waits.
//!
//! The interpreter is an ordinary thread; the clients are tasks of a small tokio runtime. Each
//! client thread has a channel for its operations, and one channel returns the events of all.
//! Waiting uses a timeout of the operating system: it does not spin, and is late by about the
//! timer slack (50 µs).

use crate::sync::locked;
use crate::terminal::interrupt;
use crate::world::{Answer, Operation, WorldEvent};
use quorate_checkers::history::Nanos;
use quorate_targets::api::Outcome;
use quorate_targets::node::NodeId;
use std::io;
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::mpsc as tasks;

/// The number of threads of the runtime, which proxies, clients and fault injection share.
const WORKERS: usize = 2;
/// How long the harness may be suspended. That time counts for all timeouts, and as load.
const SUSPENSION_MAX: Duration = Duration::from_secs(5);
pub(super) const SUSPENDED: &str =
    "Quorate was suspended for several seconds, for example by Ctrl-Z";

/// Runs the operations of one client thread.
pub(crate) trait Caller: Send + 'static {
    /// Runs an operation.
    fn call(&mut self, operation: Operation) -> impl Future<Output = Answer> + Send;

    /// Returns whether it can begin the next operation at once.
    fn is_ready(&self) -> bool {
        true
    }

    /// Gets ready for the next operation, so that the time for this, for example to connect again,
    /// does not count as part of an operation.
    fn prepare(&mut self, _node: NodeId) -> impl Future<Output = ()> + Send {
        std::future::ready(())
    }
}

/// The client threads and the queue of events.
pub(super) struct ClientThreads {
    epoch: Instant,
    /// The time until which the harness has run without being suspended.
    awake: Arc<Mutex<Instant>>,
    /// The channel for the operations of each client thread.
    operations: Vec<tasks::UnboundedSender<Operation>>,
    events: Receiver<WorldEvent>,
    /// The sending end of `events`, for all parts of the world. It fails only after the run.
    pub(super) sender: Sender<WorldEvent>,
    /// Runs all tasks of the world. When its threads end, the kernel kills the nodes.
    pub(super) runtime: Runtime,
}

/// Returns a time that follows the clock until it is dropped, or until a suspension ends the run.
fn watch_for_suspension(events: Sender<WorldEvent>) -> io::Result<Arc<Mutex<Instant>>> {
    let awake = Arc::new(Mutex::new(Instant::now()));
    let watched = Arc::downgrade(&awake);
    // Not a task, because busy workers would look like a suspension.
    std::thread::Builder::new().spawn(move || {
        while let Some(awake) = watched.upgrade() {
            let now = Instant::now();
            if now.duration_since(*locked(&awake)) >= SUSPENSION_MAX {
                let _ = events.send(WorldEvent::Aborted(SUSPENDED.into()));
                break;
            }
            *locked(&awake) = now;
            std::thread::sleep(SUSPENSION_MAX / 50);
        }
    })?;
    Ok(awake)
}

impl ClientThreads {
    /// Creates a queue without client threads. Time counts from `epoch`.
    pub(super) fn new(epoch: Instant) -> io::Result<Self> {
        let runtime = Builder::new_multi_thread()
            .worker_threads(WORKERS)
            .thread_name("quorate-world")
            .enable_all()
            .build()?;
        let (sender, events) = mpsc::channel();
        let interrupts = sender.clone();
        runtime.spawn(async move {
            interrupt::requested().await;
            let _ = interrupts.send(WorldEvent::Interrupted);
        });
        let awake = watch_for_suspension(sender.clone())?;
        Ok(ClientThreads { epoch, awake, operations: Vec::new(), events, sender, runtime })
    }

    /// Checks whether the harness has been suspended, even before the event for that has come.
    pub(super) fn was_suspended(&self) -> bool {
        locked(&self.awake).elapsed() >= SUSPENSION_MAX
    }

    /// Adds a thread for each of these clients.
    pub(super) fn add(&mut self, callers: impl IntoIterator<Item = impl Caller>) {
        for mut caller in callers {
            let (to, mut operations) = tasks::unbounded_channel();
            let (thread, sender) = (self.operations.len(), self.sender.clone());
            self.operations.push(to);
            self.runtime.spawn(async move {
                while let Some(operation) = operations.recv().await {
                    let node = operation.node;
                    let answer = caller.call(operation).await;
                    let is_ready = caller.is_ready();
                    let _ = sender.send(WorldEvent::Completed { thread, answer, is_ready });
                    if !is_ready {
                        caller.prepare(node).await;
                        let _ = sender.send(WorldEvent::Ready(thread));
                    }
                }
            });
        }
    }

    pub(super) fn now(&self) -> Nanos {
        Nanos(self.epoch.elapsed().as_nanos() as u64)
    }

    /// Passes an operation to a client thread. If the thread does not exist, the outcome says so.
    pub(super) fn invoke(&self, thread: usize, operation: Operation) {
        if self.operations.get(thread).is_none_or(|to| to.send(operation).is_err()) {
            let answer = Answer::Outcome(Outcome::Refused(format!("no client thread {thread}")));
            let _ = self.sender.send(WorldEvent::Completed { thread, answer, is_ready: true });
        }
    }

    /// Waits for the next event, but not longer than until the given time.
    pub(super) fn poll(&self, until: Nanos) -> Option<WorldEvent> {
        let wait = until.0.saturating_sub(self.now().0);
        self.events.recv_timeout(Duration::from_nanos(wait)).ok()
    }
}
