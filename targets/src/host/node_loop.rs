//! The event loop of a hosted node: passes inputs to the node and carries out its effects.
//!
//! A sync takes as long as hundreds of steps, so steps share one (*group commit*). The node steps
//! through a batch of waiting inputs. Once it asks for a sync, its messages and replies are held
//! back. At the end of the batch, one sync makes all records durable, and everything leaves in
//! order. Meanwhile, the next batch accumulates: the slower the disk, the larger the batches.
//!
//! So a record may reach the disk before an earlier message has left. That is safe: after a crash,
//! it looks as if the network had lost the message. Timers do not wait for the sync, because they
//! have no effect outside the node.

use super::HostError;
use super::clock::SharedClock;
use super::database::AnyNode;
use super::inbox::{InboxItem, REQUESTS_MAX};
use super::journal::{Journal, Storage};
use super::outbox::{FRAME_BYTES_MAX, Outbox};
use super::peers::Checksum;
use crate::erased::{AnyEffect, AnyInput, AnyTimer, Outgoing, Payload, erase};
use crate::node::{NodeId, RequestId, Status};
use crate::sim::timers::{TimerCheck, Timers};
use crate::sim::{Nanos, queue::Queue};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout_at};

#[cfg(test)]
mod tests;

/// The maximum number of inbox items in a batch, and of timers that fire in it.
const BATCH_MAX: usize = 256;

/// A node with everything that its effects act on.
pub(super) struct NodeLoop<S> {
    id: NodeId,
    node: Box<dyn AnyNode>,
    clock: SharedClock,
    rng: ChaCha8Rng,
    pub(super) journal: Journal<S>,
    /// The messages and replies that wait for the sync of this batch; absent if it needs none.
    held: Option<Vec<Outgoing>>,
    /// The frames for each peer, which other tasks send.
    outboxes: BTreeMap<NodeId, Arc<Outbox>>,
    checksum: Checksum,
    /// The clients that wait for a reply.
    waiting: BTreeMap<RequestId, oneshot::Sender<Payload>>,
    /// The number of requests so far.
    requests: u64,
    /// The deadlines of the timers, since `started`.
    timers: Timers<AnyTimer>,
    /// The times at which to look at each timer. It may have been restarted or cancelled by then.
    alarms: Queue<(AnyTimer, u64)>,
    started: Instant,
}

impl<S: Storage> NodeLoop<S> {
    pub(super) fn new(
        (id, checksum): (NodeId, Checksum),
        node: Box<dyn AnyNode>,
        journal: Journal<S>,
        clock: SharedClock,
        rng: ChaCha8Rng,
        outboxes: BTreeMap<NodeId, Arc<Outbox>>,
    ) -> Self {
        NodeLoop {
            id,
            node,
            clock,
            rng,
            journal,
            held: None,
            outboxes,
            checksum,
            waiting: BTreeMap::new(),
            requests: 0,
            timers: Timers::new(),
            alarms: Queue::new(),
            started: Instant::now(),
        }
    }

    /// Runs the node until all senders of its inbox are gone or its journal fails. After a
    /// failure, no output that depends on unsynced records has left the node.
    pub(super) async fn run(
        &mut self,
        mut inbox: mpsc::Receiver<InboxItem>,
    ) -> Result<(), HostError> {
        let mut logged = Status::default();
        self.step(AnyInput::Start).await?;
        loop {
            self.end_batch().await?;
            let mut batch = Vec::new();
            let alarm = Duration::from_nanos(self.alarms.next_time().unwrap_or(Nanos::NEVER).0);
            let received = timeout_at(self.started + alarm, inbox.recv_many(&mut batch, BATCH_MAX));
            if received.await == Ok(0) {
                return Ok(());
            }
            for item in batch {
                self.handle(item).await?;
            }
            self.fire_timers().await?;
            // A change of role or term is the first thing to look for in the logs of a run.
            let status = self.node.status();
            if (&status.role, status.term) != (&logged.role, logged.term) {
                tracing::info!("{} in term {}", status.role, status.term);
                logged = status;
            }
        }
    }

    async fn handle(&mut self, item: InboxItem) -> Result<(), HostError> {
        match item {
            InboxItem::Message { from, message } => {
                self.step(AnyInput::Message(from, message)).await?;
            }
            InboxItem::Request { request, reply } => {
                self.requests += 1;
                let id = RequestId(self.requests);
                self.waiting.insert(id, reply);
                if self.waiting.len() > 2 * REQUESTS_MAX {
                    self.waiting.retain(|_, reply| !reply.is_closed());
                }
                self.step(AnyInput::Request(id, request)).await?;
            }
            // The requester may be gone.
            InboxItem::Status(reply) => drop(reply.send(erase(self.node.status()))),
        }
        Ok(())
    }

    async fn fire_timers(&mut self) -> Result<(), HostError> {
        let now = self.started.elapsed().into();
        for _ in 0..BATCH_MAX {
            let Some((_, (timer, ticket))) = self.alarms.pop(now) else { break };
            match self.timers.check(&timer, ticket, now, |deadline| deadline) {
                TimerCheck::Fire => self.step(AnyInput::Timer(timer)).await?,
                TimerCheck::Later(at) => self.alarms.push(at, (timer, ticket)),
                TimerCheck::Stale => {}
            }
        }
        Ok(())
    }

    /// Passes an input to the node, and carries out the effects that need not wait for a sync.
    async fn step(&mut self, input: AnyInput) -> Result<(), HostError> {
        for effect in self.node.step(input, self.clock.now(), &mut self.rng) {
            match effect {
                AnyEffect::Append(record) => self.journal.append(&*record)?,
                AnyEffect::Rewrite(records) => self.journal.rewrite(records).await?,
                AnyEffect::Sync => _ = self.held.get_or_insert_default(),
                AnyEffect::Send(outgoing) => match &mut self.held {
                    Some(held) => held.push(outgoing),
                    None => self.send(outgoing)?,
                },
                AnyEffect::SetTimer(timer, after) => {
                    let at = (self.started.elapsed() + after).into();
                    if let Some(ticket) = self.timers.set(&timer, at, at) {
                        self.alarms.push(at, (timer, ticket));
                    }
                }
                AnyEffect::CancelTimer(timer) => self.timers.cancel(&timer),
            }
        }
        Ok(())
    }

    /// Writes the records of the batch, syncs them if necessary, and sends what was held back.
    async fn end_batch(&mut self) -> Result<(), HostError> {
        self.journal.write()?;
        let Some(held) = self.held.take() else { return Ok(()) };
        self.journal.sync().await?;
        held.into_iter().try_for_each(|outgoing| self.send(outgoing))
    }

    fn send(&mut self, outgoing: Outgoing) -> Result<(), HostError> {
        match outgoing {
            Outgoing::Reply(id, response) => {
                if let Some(reply) = self.waiting.remove(&id) {
                    // The client may be gone.
                    drop(reply.send(response));
                }
            }
            Outgoing::Message(to, message) => {
                let frame = self.checksum.encode(self.id, &*message).map_err(HostError::Encode)?;
                match self.outboxes.get(&to) {
                    Some(outbox) if frame.len() <= FRAME_BYTES_MAX => outbox.push(frame),
                    Some(_) => tracing::warn!("dropped {} bytes to {to}: too large", frame.len()),
                    None => tracing::warn!("dropped a message to {to}, which is not a peer"),
                }
            }
        }
        Ok(())
    }
}
