//! The client threads of a run: which ones are free, and which operations the others wait for.
//!
//! In a history, a process has at most one open operation, and one that ends with `info` stays open
//! forever. So the thread then continues under a new process number, as in Jepsen.
//!
//! A process is also a session. A real database has a connection for each node, which may be
//! replaced after a failure. Final reads go to all nodes, so each connection gets a process.

use crate::plan::Plan;
use crate::usage::usage_error;
use crate::world::{Answer, Operation};
use anyhow::Result;
use quorate_checkers::history::{Event, EventType, Process};
use quorate_checkers::transactions::timestamps;
use quorate_checkers::value::{Name, Value};
use quorate_targets::api::kv::Session;
use quorate_targets::api::{Outcome, Response, txn};
use quorate_targets::node::NodeId;
use quorate_workloads::generator::Invocation;
use quorate_workloads::kinds::is_change;
use quorate_workloads::workload::{Completion, Workload};
use std::collections::BTreeMap;
use std::mem;

/// All client threads.
pub(super) struct Clients {
    /// The threads as generators see them.
    pub(super) threads: Vec<Process>,
    /// The free threads, in ascending order.
    pub(super) free: Vec<usize>,
    slots: Vec<Slot>,
    /// Whether reads have a process for each connection.
    pub(super) splits_sessions: bool,
    /// Whether a new process takes over after a change has failed. The old one may have a
    /// connection that a fault has left useless.
    pub(super) replaces_refused: bool,
}

/// One client thread.
#[derive(Default)]
struct Slot {
    /// The node for operations that name none.
    node: NodeId,
    /// The number of the current process.
    process: u64,
    /// The processes that read at other nodes.
    others: BTreeMap<NodeId, u64>,
    /// The highest number that it has used.
    newest: u64,
    /// The number of its operations so far.
    seq: u64,
    /// The operation in progress.
    open: Option<Invocation>,
    /// Whether it has replaced the connections that it had during the faults.
    is_renewed: bool,
    /// Whether it must replace its connections, because a change has failed.
    is_refused: bool,
}

impl Clients {
    /// Creates free threads, which are spread evenly over the nodes.
    pub(super) fn new(plan: &Plan) -> Clients {
        let (count, mut nodes) = (plan.concurrency, plan.members().into_iter().cycle());
        let mut node = || nodes.next().unwrap_or(NodeId(1));
        let slot = |process| Slot { node: node(), process, newest: process, ..Slot::default() };
        Clients {
            threads: (0..count as u64).map(Process::Client).collect(),
            free: (0..count).collect(),
            slots: (0..count as u64).map(slot).collect(),
            splits_sessions: false,
            replaces_refused: false,
        }
    }

    /// Returns the first thread with an operation in progress.
    pub(super) fn first_busy(&self) -> Option<usize> {
        self.slots.iter().position(|slot| slot.open.is_some())
    }

    /// Sets whether a thread may get an operation.
    pub(super) fn set_free(&mut self, thread: usize, is_free: bool) {
        match self.free.binary_search(&thread) {
            Ok(place) if !is_free => _ = self.free.remove(place),
            Err(place) if is_free => self.free.insert(place, thread),
            _ => {}
        }
    }

    /// Begins an operation. Returns its event, and the operation for the world. If the connections
    /// `are_stale`, each thread replaces its own once.
    pub(super) fn begin(
        &mut self,
        thread: usize,
        invocation: Invocation,
        workload: &dyn Workload,
        are_stale: bool,
    ) -> (Event, Operation) {
        self.set_free(thread, false);
        // A new connection could not continue a watch.
        let continues = invocation.f.as_str() == "watch" && invocation.value.is_null();
        let slot = &mut self.slots[thread];
        let renews = !continues
            && (are_stale && !mem::replace(&mut slot.is_renewed, true) || slot.is_refused);
        // The new number ends a session, and shows the final phase that a consumer has gone.
        if renews && (is_read(&invocation) || matches!(&*invocation.f, "dequeue" | "redrive")) {
            self.slots[thread].others.clear();
            self.renumber(thread);
        }
        let slot = &mut self.slots[thread];
        slot.seq += 1;
        slot.open = Some(invocation.clone());
        let node = invocation.node.unwrap_or(slot.node);
        let is_new = node != slot.node && !slot.others.contains_key(&node);
        if self.splits_sessions && is_new && is_read(&invocation) {
            slot.newest += self.threads.len() as u64;
            slot.others.insert(node, slot.newest);
        }
        let process = slot.process_at(node);
        let request = workload.encode(&invocation, Session { client: process + 1, seq: slot.seq });
        (slot.event(invocation.clone()), Operation { node, process, invocation, request, renews })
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
                workload.learn(slot.process_at(invocation.node.unwrap_or(slot.node)) + 1, &outcome);
                (workload.decode(&invocation, outcome), invocation)
            }
        };
        let failed = kind == EventType::Fail;
        slot.is_refused = self.replaces_refused
            && failed
            && !workload.needs_connection(&invocation)
            && is_change(&invocation.f, &invocation.value);
        let is_closed = slot.is_refused || self.splits_sessions && failed && is_read(&invocation);
        let node = invocation.node.unwrap_or(slot.node);
        let event = Event { kind, value, error, extra, ..slot.event(invocation) };
        if (kind == EventType::Info || is_closed) && slot.others.remove(&node).is_none() {
            self.renumber(thread);
        }
        Ok(Some(event))
    }

    /// Continues a thread under a new process number.
    fn renumber(&mut self, thread: usize) {
        let slot = &mut self.slots[thread];
        slot.newest += self.threads.len() as u64;
        (slot.process, slot.seq) = (slot.newest, 0);
        self.threads[thread] = Process::Client(slot.process);
    }
}

fn is_read(invocation: &Invocation) -> bool {
    matches!(invocation.f.as_str(), "read" | "txn")
}

/// Returns the fields for the timestamp that the database has given a transaction, if it has one.
fn timestamps_of(answer: &Answer) -> Option<Box<[(Name, Value)]>> {
    let Answer::Outcome(Outcome::Answered(Response::Txn(response))) = answer else { return None };
    let txn::Response::CommittedAt { time, .. } = response else { return None };
    let names = [timestamps::START, timestamps::COMMIT];
    Some(names.map(|name| (name.into(), Value::Int(*time))).into())
}

impl Slot {
    fn process_at(&self, node: NodeId) -> u64 {
        self.others.get(&node).copied().unwrap_or(self.process)
    }

    /// Returns the event of an invocation. It gets its index and its time when it is recorded.
    fn event(&self, Invocation { f, key, value, node }: Invocation) -> Event {
        let node = node.unwrap_or(self.node);
        let event = Event::new(Process::Client(self.process_at(node)), EventType::Invoke, f, value);
        Event { key, node: Some(node.to_string().into()), ..event }
    }
}
