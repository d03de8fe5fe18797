//! A node of `raft-kv`: a replica of the store, and the open transactions of its clients.

use super::txn::{Isolation, Txns};
use super::{Command, Machine, Raft, Request, Response, Timer};
use crate::node::{Config, Context, Input, Node, RequestId, Status};
use crate::options::Reader;
use crate::replica::{Embedding, LogValue, Message, Replica};
use std::convert::identity;
use std::time::Duration;

type KvReplica = Replica<Machine, Raft<LogValue<Machine>>>;

const REPLICA: Embedding<KvReplica, RaftKv> =
    Embedding { message: identity, record: identity, timer: KvTimer::Raft };

/// A node of the Raft store.
#[derive(Debug)]
pub struct RaftKv {
    /// The replicated store.
    pub replica: KvReplica,
    pub(super) config: Config,
    /// `isolation` (`strict-serializable`): the isolation level of transactions.
    pub(super) isolation: Isolation,
    /// `txn-timeout-ms` (2000): how long a transaction without requests stays open.
    pub(super) txn_timeout: Duration,
    pub(super) txns: Txns,
}

/// A timer of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum KvTimer {
    /// A timer of the protocol.
    Raft(Timer),
    /// Transactions that their clients have abandoned are dropped.
    Sweep,
}

impl Node for RaftKv {
    const API: &'static str = KvReplica::API;
    const MORE_APIS: &'static [&'static str] = KvReplica::MORE_APIS;

    type Message = <KvReplica as Node>::Message;
    type Request = Request;
    type Response = Response;
    type Record = <KvReplica as Node>::Record;
    type Timer = KvTimer;

    fn boot(config: Config, journal: Vec<Self::Record>) -> Result<RaftKv, String> {
        let mut options = Reader::new(&config.options);
        let isolation = options.choice("isolation", &Isolation::ALL);
        // With less, no transaction of a distant client ever commits. With more, ended transactions
        // could fill the table and block new ones for the whole final phase of a run.
        let txn_timeout =
            Duration::from_millis(options.number("txn-timeout-ms", 2000, 100..=10_000));
        let replica = Replica::recover(&config, options, journal)?;
        let mut node = RaftKv { replica, config, isolation, txn_timeout, txns: Txns::default() };
        node.trim_undo_log();
        Ok(node)
    }

    fn step(&mut self, input: Input<RaftKv>, cx: &mut Context<'_, RaftKv>) {
        let input = match input {
            Input::Request { id, request: Request::Txn(it) } => return self.transact(id, it, cx),
            Input::Timer(KvTimer::Sweep) => return self.on_sweep(cx),
            Input::Start => Input::Start,
            Input::Request { id, request } => Input::Request { id, request },
            Input::Message { from, message } => Input::Message { from, message },
            Input::Timer(KvTimer::Raft(timer)) => Input::Timer(timer),
        };
        let is_snapshot = matches!(input, Input::Message { message: Message::State(..), .. });
        let before = self.replica.applied();
        let replies = REPLICA.run(cx, Vec::new, |cx| self.replica.step(input, cx));
        if is_snapshot && self.replica.applied() != before {
            self.trim_undo_log();
        }
        self.on_replies(replies, cx);
    }

    fn status(&self) -> Status {
        self.replica.status()
    }
}

impl RaftKv {
    /// Sends a command to the leader on behalf of a client.
    pub(super) fn submit(&mut self, id: RequestId, command: Command, cx: &mut Context<'_, RaftKv>) {
        let replies = REPLICA.run(cx, Vec::new, |cx| self.replica.submit(id, command, cx));
        self.on_replies(replies, cx);
    }

    fn on_replies(&mut self, replies: Vec<(RequestId, Response)>, cx: &mut Context<'_, RaftKv>) {
        for (id, response) in replies {
            if let Some(response) = self.translate_response(id, response) {
                cx.reply(id, response);
            }
        }
        self.begin_waiting(cx);
    }
}
