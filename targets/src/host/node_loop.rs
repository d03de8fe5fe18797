//! The event loop of a hosted node: passes inputs to the node and carries out its effects.
//!
//! Inputs are handled in batches: the node steps through all waiting inputs, up to a limit, and
//! then their effects are carried out together with one sync (see [`group_commit`]). While the
//! device syncs, the node does not step, and the next batch accumulates. Timers start at the end of
//! the step that sets them, without waiting for its sync, because they have no effect outside the
//! node.

use super::HostError;
use super::batch::group_commit;
use super::clock::Clock;
use super::inbox::{InboxItem, REQUESTS_MAX};
use super::journal::{Journal, Storage};
use super::outbox::Outbox;
use super::peers::{self, Checksum};
use super::timers::Timers;
use crate::node::{Context, Effect, Input, Node, NodeId, RequestId, Status};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::future::pending;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep_until};

#[cfg(test)]
mod tests;

/// The maximum number of inbox items in a batch, and of timers that fire in it.
const BATCH_MAX: usize = 256;
/// A node with everything that its effects act on.
pub(super) struct NodeLoop<N: Node, S> {
    pub(super) id: NodeId,
    checksum: Checksum,
    pub(super) node: N,
    pub(super) journal: Journal<S>,
    pub(super) clock: Clock,
    pub(super) rng: ChaCha8Rng,
    pub(super) outboxes: BTreeMap<NodeId, Arc<Outbox>>,
    timers: Timers<N::Timer>,
    waiting: BTreeMap<RequestId, oneshot::Sender<N::Response>>,
    requests: u64,
    /// The effects of the current batch, without those on timers.
    effects: Vec<Effect<N>>,
    /// The role and term that were logged last.
    logged_status: (String, u64),
}

impl<N: Node, S: Storage> NodeLoop<N, S> {
    pub(super) fn new(
        (id, checksum): (NodeId, Checksum),
        node: N,
        journal: Journal<S>,
        clock: Clock,
        rng: ChaCha8Rng,
        outboxes: BTreeMap<NodeId, Arc<Outbox>>,
    ) -> Self {
        let timers = Timers::new();
        let (waiting, effects) = (BTreeMap::new(), Vec::new());
        let logged_status = (String::new(), 0);
        NodeLoop {
            id,
            checksum,
            node,
            journal,
            clock,
            rng,
            outboxes,
            timers,
            waiting,
            requests: 0,
            effects,
            logged_status,
        }
    }

    /// Runs the node until all senders of its inbox are gone or its journal fails. After a
    /// failure, no output that depends on unsynced records has left the node.
    pub(super) async fn run(
        &mut self,
        mut inbox: mpsc::Receiver<InboxItem<N>>,
    ) -> Result<(), HostError> {
        self.step(Input::Start);
        loop {
            self.carry_out().await?;
            let first = tokio::select! {
                biased;
                item = inbox.recv() => match item {
                    Some(item) => Some(item),
                    None => return Ok(()),
                },
                () = sleep_until_timer(self.timers.next()) => None,
            };
            let rest = std::iter::from_fn(|| inbox.try_recv().ok());
            for item in first.into_iter().chain(rest).take(BATCH_MAX) {
                self.handle(item);
            }
            self.fire_timers();
            self.log_status();
        }
    }

    /// Logs a change of role or term, which is the first thing to look for in the logs of a run.
    fn log_status(&mut self) {
        let Status { role, term, .. } = self.node.status();
        if (&role, term) != (&self.logged_status.0, self.logged_status.1) {
            tracing::info!("{role} in term {term}");
            self.logged_status = (role, term);
        }
    }

    fn handle(&mut self, item: InboxItem<N>) {
        match item {
            InboxItem::Message { from, message } => self.step(Input::Message { from, message }),
            InboxItem::Request { request, reply } => {
                self.requests += 1;
                let id = RequestId(self.requests);
                self.waiting.insert(id, reply);
                if self.waiting.len() > 2 * REQUESTS_MAX {
                    self.waiting.retain(|_, reply| !reply.is_closed());
                }
                self.step(Input::Request { id, request });
            }
            // The requester may be gone.
            InboxItem::Status(reply) => drop(reply.send(self.node.status())),
        }
    }

    fn fire_timers(&mut self) {
        let now = Instant::now();
        for _ in 0..BATCH_MAX {
            let Some(timer) = self.timers.pop(now) else { return };
            self.step(Input::Timer(timer));
        }
    }

    fn step(&mut self, input: Input<N>) {
        let done = self.effects.len();
        Context::run(self.clock.now(), &mut self.rng, &mut self.effects, |cx| {
            self.node.step(input, cx)
        });
        let now = Instant::now();
        for effect in self.effects.split_off(done) {
            match effect {
                Effect::SetTimer { timer, after } => self.timers.set(timer, now + after),
                Effect::CancelTimer(timer) => self.timers.cancel(&timer),
                other => self.effects.push(other),
            }
        }
    }

    /// Carries out the effects of the batch, in an order that satisfies the rules of
    /// [`crate::node`].
    async fn carry_out(&mut self) -> Result<(), HostError> {
        for effect in group_commit(std::mem::take(&mut self.effects)) {
            match effect {
                Effect::Append(record) => self.journal.append(&record)?,
                Effect::Sync => self.journal.sync().await?,
                Effect::Rewrite(records) => self.journal.rewrite(&records).await?,
                Effect::Send { to, message } => self.send(to, &message)?,
                Effect::Reply { id, response } => {
                    if let Some(reply) = self.waiting.remove(&id) {
                        // The client may be gone.
                        drop(reply.send(response));
                    }
                }
                Effect::SetTimer { .. } | Effect::CancelTimer(_) => {}
            }
        }
        Ok(self.journal.write()?)
    }

    fn send(&self, to: NodeId, message: &N::Message) -> Result<(), HostError> {
        let Some(outbox) = self.outboxes.get(&to) else {
            tracing::warn!("dropped a message to {to}, which is not a peer");
            return Ok(());
        };
        let frame = self.checksum.encode(self.id, message).map_err(HostError::Encode)?;
        if frame.len() > peers::FRAME_BYTES_MAX {
            tracing::warn!(
                "dropped a message to {to}, because its {} bytes exceed the limit",
                frame.len()
            );
        } else {
            outbox.push(frame);
        }
        Ok(())
    }
}

async fn sleep_until_timer(at: Option<Instant>) {
    match at {
        Some(at) => sleep_until(at).await,
        None => pending().await,
    }
}
