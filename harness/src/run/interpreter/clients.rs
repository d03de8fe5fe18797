//! The client threads of a run: which ones are free, and which operations the others wait for.
//!
//! In a history, a process has at most one open operation, and one that ends with `info` stays open
//! forever. So the thread then continues under a new process number, as in Jepsen.

use crate::plan::subject::Subject;
use crate::run::Run;
use crate::usage::usage_error;
use crate::world::{Answer, Operation};
use anyhow::Result;
use quorate_checkers::history::{Event, EventType, Nanos, OpIndex, Process};
use quorate_checkers::transactions::timestamps;
use quorate_checkers::value::{Name, Value};
use quorate_targets::api::kv::Session;
use quorate_targets::api::{Outcome, Response, txn};
use quorate_targets::node::NodeId;
use quorate_workloads::generator::{Invocation, Thread};
use quorate_workloads::workload::{Completion, Workload};

/// All client threads.
pub(super) struct Clients {
    /// The threads as generators see them.
    pub(super) threads: Vec<Thread>,
    /// The free threads, in ascending order.
    pub(super) free: Vec<usize>,
    slots: Vec<Slot>,
    /// Whether each final read needs a new process. It may use a new connection, which knows
    /// nothing of the session, and only a promise of real time makes up for that.
    splits_sessions: bool,
}

/// One client thread.
struct Slot {
    /// The node for operations that name none.
    node: NodeId,
    /// The number of the current process.
    process: u64,
    /// The number of its operations so far.
    seq: u64,
    /// The operation in progress.
    open: Option<Invocation>,
}

impl Clients {
    /// Creates free threads, which are spread evenly over the nodes.
    pub(super) fn new(run: &Run) -> Clients {
        let (count, claims) = (run.plan.concurrency, &run.request.claims);
        let may_lag = claims.has_stale_reads
            || !claims.registers.is_empty()
            || run.plan.workload == "session";
        let mut nodes = run.plan.members().into_iter().cycle();
        let mut node = || nodes.next().unwrap_or(NodeId(1));
        let slot = |process| Slot { node: node(), process, seq: 0, open: None };
        let thread = |process| Thread { process: Process::Client(process), free: true };
        Clients {
            threads: (0..count as u64).map(thread).collect(),
            free: (0..count).collect(),
            slots: (0..count as u64).map(slot).collect(),
            splits_sessions: may_lag
                && matches!(run.subject, Subject::External(..) | Subject::Maelstrom(_)),
        }
    }

    /// Returns the first thread with an operation in progress.
    pub(super) fn first_busy(&self) -> Option<usize> {
        self.slots.iter().position(|slot| slot.open.is_some())
    }

    /// Sets whether a thread may get an operation.
    pub(super) fn set_free(&mut self, thread: usize, is_free: bool) {
        self.threads[thread].free = is_free;
        match self.free.binary_search(&thread) {
            Ok(place) if !is_free => _ = self.free.remove(place),
            Err(place) if is_free => self.free.insert(place, thread),
            _ => {}
        }
    }

    /// Begins an operation. Returns its event, and the operation for the world.
    pub(super) fn begin(
        &mut self,
        thread: usize,
        invocation: Invocation,
        workload: &dyn Workload,
    ) -> (Event, Operation) {
        self.set_free(thread, false);
        let is_final = invocation.node.is_some() && matches!(invocation.f.as_str(), "read" | "txn");
        if self.splits_sessions && is_final {
            self.next_process(thread);
        }
        let slot = &mut self.slots[thread];
        slot.seq += 1;
        slot.open = Some(invocation.clone());
        let (node, process) = (invocation.node.unwrap_or(slot.node), slot.process);
        let request = workload.encode(&invocation, Session { client: process + 1, seq: slot.seq });
        (slot.event(invocation.clone()), Operation { node, process, invocation, request })
    }

    /// Ends the operation of a thread. Returns its event, unless it was given up before.
    pub(super) fn end(
        &mut self,
        thread: usize,
        answer: Answer,
        workload: &mut dyn Workload,
    ) -> Result<Option<Event>> {
        let slot = &mut self.slots[thread];
        let extra = timestamps_of(&answer);
        let (Completion { kind, value, error }, invocation) = match (answer, slot.open.take()) {
            (Answer::ClientBug(why), _) => return Err(usage_error(why)),
            (_, None) => return Ok(None),
            (Answer::Completion(completion), Some(invocation)) => (completion, invocation),
            (Answer::Outcome(outcome), Some(invocation)) => {
                workload.learn(slot.process + 1, &outcome);
                (workload.decode(&invocation, outcome), invocation)
            }
        };
        let event = Event { kind, value, error, extra, ..slot.event(invocation) };
        if kind == EventType::Info {
            self.next_process(thread);
        }
        Ok(Some(event))
    }

    fn next_process(&mut self, thread: usize) {
        let slot = &mut self.slots[thread];
        (slot.process, slot.seq) = (slot.process + self.threads.len() as u64, 0);
        self.threads[thread].process = Process::Client(slot.process);
    }
}

/// Returns the fields for the timestamp that the database has given a transaction, if it has one.
fn timestamps_of(answer: &Answer) -> Option<Box<[(Name, Value)]>> {
    let Answer::Outcome(Outcome::Answered(Response::Txn(response))) = answer else { return None };
    let txn::Response::CommittedAt { time, .. } = response else { return None };
    Some(
        [timestamps::START, timestamps::COMMIT].map(|name| (name.into(), Value::Int(*time))).into(),
    )
}

impl Slot {
    /// Returns the event of an invocation. It gets its index and its time when it is recorded.
    fn event(&self, Invocation { f, key, value, node }: Invocation) -> Event {
        let (index, time, kind) = (OpIndex(0), Nanos(0), EventType::Invoke);
        let process = Process::Client(self.process);
        let node = Some(node.unwrap_or(self.node).to_string().into());
        Event { index, time, process, kind, f, key, value, error: None, node, extra: None }
    }
}
