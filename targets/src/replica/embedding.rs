//! Runs a replica inside another node, with which it shares the network, journal and timers.
//!
//! The outer node holds what is not replicated: the open transactions of `raft-kv`, the partitions
//! of `stream`, the retries of `saga-orders`. It is the only client of its replica.

use crate::node::{Context, Effect, Node, RequestId};

/// The variants in which the node `Outer` wraps the data of the node `Inner`.
pub(crate) struct Embedding<Inner: Node, Outer: Node> {
    pub(crate) message: fn(Inner::Message) -> Outer::Message,
    pub(crate) record: fn(Inner::Record) -> Outer::Record,
    pub(crate) timer: fn(Inner::Timer) -> Outer::Timer,
}

impl<Inner: Node, Outer: Node> Embedding<Inner, Outer> {
    /// Runs a step of the inner node, and returns its replies. If it rewrites the journal,
    /// `own_records` supplies what the outer node needs on disk.
    pub(crate) fn run(
        &self,
        cx: &mut Context<'_, Outer>,
        own_records: impl Fn() -> Vec<Outer::Record>,
        step: impl FnOnce(&mut Context<'_, Inner>),
    ) -> Vec<(RequestId, Inner::Response)> {
        let (mut effects, mut replies) = (Vec::new(), Vec::new());
        Context::run(cx.now(), cx.rng(), &mut effects, step);
        for effect in effects {
            match effect {
                // The inner node has its own syncs, and does not wait for those of the outer one.
                Effect::Send { to, message } => {
                    cx.before_sync(|cx| cx.send(to, (self.message)(message)));
                }
                Effect::Reply { id, response } => replies.push((id, response)),
                Effect::SetTimer { timer, after } => cx.set_timer((self.timer)(timer), after),
                Effect::CancelTimer(timer) => cx.cancel_timer((self.timer)(timer)),
                Effect::Append(record) => cx.append((self.record)(record)),
                Effect::Sync => cx.sync(),
                Effect::Rewrite(records) => {
                    cx.rewrite(records.into_iter().map(self.record).chain(own_records()).collect());
                }
            }
        }
        replies
    }
}
