//! Transactions across partitions: consumers see all of their messages or none (KIP-98).
//!
//! The node that receives a client's transaction coordinates it. It lets the controller open the
//! transaction, and sends one message after another to the partition leaders. When the last one
//! is committed, it lets the controller commit the transaction. If that takes too long or the
//! node dies, the transaction is aborted. Then each leader writes a *marker* to its partition.
//! Consumers do not read past a message whose marker is missing, so they never have to go back.
//!
//! Late messages must not affect the next transaction of the same producer (KIP-890). So each
//! transaction has its own ID, and the next one begins only when all markers of the previous one
//! are committed. From then on, partitions refuse messages of the previous one.

use super::controller::ControllerCommand;
use super::leader::error;
use super::log::{LogRecord, RecordRole};
use super::txns::TxnState;
use super::{Cx, Recipient, Stream};
use crate::api::kv::Session;
use crate::api::log::{Request, Response};
use crate::node::RequestId;
use crate::replica::RequestOrigin;
use std::collections::BTreeSet;

/// The number of beats after which a transaction is aborted.
const TXN_TIMEOUT: u64 = 20;

/// The maximum number of steps in a transaction.
const STEPS_MAX: usize = 100;

/// A transaction that this node coordinates.
#[derive(Debug)]
pub(super) struct CoordinatedTxn {
    origin: RequestOrigin,
    steps: Vec<Request>,
    /// The responses to the steps done so far.
    done: Vec<Response>,
    /// The last action for it since the last beat.
    last_action: Option<TxnAction>,
    /// The beat at which it was requested.
    since: u64,
}

/// The next action for a transaction.
#[derive(Clone, Debug, PartialEq)]
enum TxnAction {
    /// Send a request to the controller.
    Command(ControllerCommand),
    /// Send a step to a partition leader.
    Step(usize),
    /// Send the outcome to the client.
    Answer(Response),
}

impl CoordinatedTxn {
    fn results(&self) -> Response {
        let mut results = self.done.clone();
        // A coordinator that has restarted in the meantime knows no offsets; polls would have to
        // be repeated.
        for step in &self.steps[results.len()..] {
            if !matches!(step, Request::Send { .. }) {
                let reason = "the transaction is committed, but the results of its polls are lost";
                return error(false, reason);
            }
            results.push(Response::Sent { offset: None });
        }
        Response::Transacted { results }
    }
}

impl Stream {
    /// Handles a client's transaction.
    pub(super) fn transact(
        &mut self,
        id: RequestId,
        name: Session,
        steps: Vec<Request>,
        cx: &mut Cx<'_>,
    ) {
        let is_step = |step: &Request| matches!(step, Request::Send { .. } | Request::Poll { .. });
        if steps.len() > STEPS_MAX || !steps.iter().all(is_step) {
            let reason =
                format!("a transaction may have up to {STEPS_MAX} steps, all sends or polls");
            return cx.reply(id, Response::Error { definite: true, reason });
        }
        let (origin, since) = (self.open_requests.begin(id), self.beats);
        let new = || CoordinatedTxn { origin, steps, done: Vec::new(), last_action: None, since };
        self.coordinated.entry(name).or_insert_with(new).origin = origin;
        self.advance_txns(cx);
    }

    fn next_action(&self, name: Session, txn: &CoordinatedTxn) -> Option<TxnAction> {
        let is_late = self.beats - txn.since > TXN_TIMEOUT;
        let is_done = txn.done.len() == txn.steps.len();
        Some(match self.controller.machine().txns.state(name) {
            TxnState::New | TxnState::Blocked if is_late => {
                TxnAction::Answer(error(true, "the transaction could not begin in time"))
            }
            TxnState::Blocked => return None,
            TxnState::New => {
                let sends = txn.steps.iter().filter_map(|step| match step {
                    Request::Send { key, .. } => Some(self.rules.partition(key)),
                    _ => None,
                });
                let partitions: BTreeSet<u16> = sends.collect();
                TxnAction::Command(ControllerCommand::BeginTxn { name, node: self.id, partitions })
            }
            TxnState::Open if is_done || is_late => {
                TxnAction::Command(ControllerCommand::EndTxn { name, commits: is_done })
            }
            TxnState::Open => TxnAction::Step(txn.done.len()),
            TxnState::Ended { commits: true } => TxnAction::Answer(txn.results()),
            TxnState::Ended { commits: false } => TxnAction::Answer(Response::Aborted {
                reason: "the transaction took too long, or its coordinator was down".to_owned(),
            }),
            TxnState::Superseded => TxnAction::Answer(error(
                false,
                "the producer has already begun a later transaction",
            )),
        })
    }

    /// Advances each transaction until it has to wait.
    pub(super) fn advance_txns(&mut self, cx: &mut Cx<'_>) {
        // On a single node, each action ends at once and calls this again. Recursion would overflow
        // the stack if many transactions wait.
        if self.advance_again.replace(true).is_none() {
            while self.advance_again.replace(false) == Some(true) {
                self.take_next_actions(cx);
            }
            self.advance_again = None;
        }
    }

    fn take_next_actions(&mut self, cx: &mut Cx<'_>) {
        for name in self.coordinated.keys().copied().collect::<Vec<Session>>() {
            let next = self.coordinated.get(&name).and_then(|txn| self.next_action(name, txn));
            let (Some(next), Some(txn)) = (next, self.coordinated.get_mut(&name)) else {
                continue;
            };
            if txn.last_action.as_ref() == Some(&next) {
                continue;
            }
            txn.last_action = Some(next.clone());
            match next {
                TxnAction::Command(commit @ ControllerCommand::EndTxn { commits: true, .. }) => {
                    // As the only in-sync replica, this node may have stored the messages in this
                    // very step, and requests to the controller do not wait for such records.
                    cx.sync();
                    self.send_command(commit, cx);
                }
                TxnAction::Command(command) => self.send_command(command, cx),
                TxnAction::Step(step) => {
                    let mut request = txn.steps[step].clone();
                    if let Request::Send { session, .. } = &mut request {
                        *session = Some(name);
                    }
                    let recipient = Recipient::Txn { node: self.id, name, step: step as u16 };
                    self.forward(recipient, request, cx);
                }
                TxnAction::Answer(response) => {
                    let origin = txn.origin;
                    self.coordinated.remove(&name);
                    self.answer(Recipient::Client(origin), response, cx);
                }
            }
        }
    }

    /// Handles a leader's answer to a step. A failed step is retried at the next beat.
    pub(super) fn on_step_response(
        &mut self,
        name: Session,
        step: u16,
        response: Response,
        cx: &mut Cx<'_>,
    ) {
        // After a restart, the transaction may have ended, and a poll would see its own messages.
        let is_current = self.is_current();
        let txn = self.coordinated.get_mut(&name);
        let txn = txn.filter(|txn| is_current && txn.done.len() == usize::from(step));
        if let Some(txn) = txn
            && !matches!(response, Response::Error { .. })
        {
            txn.done.push(response);
            self.advance_txns(cx);
        }
    }

    /// Repeats all unanswered actions, and lets the controller abort the transactions that this
    /// node has forgotten in a restart.
    pub(super) fn watch_txns(&mut self, cx: &mut Cx<'_>) {
        let open = self.controller.machine().txns.open();
        let forgotten =
            open.filter(|(name, node)| *node == self.id && !self.coordinated.contains_key(name));
        for (name, _) in forgotten.collect::<Vec<_>>() {
            self.send_command(ControllerCommand::EndTxn { name, commits: false }, cx);
        }
        self.reported_markers.clear();
        self.coordinated.values_mut().for_each(|txn| txn.last_action = None);
        self.advance_txns(cx);
    }

    /// As a partition leader: writes the markers of ended transactions, and reports them to the
    /// controller once they are committed.
    pub(super) fn write_markers(&mut self, cx: &mut Cx<'_>) {
        let unmarked = self.controller.machine().txns.unmarked();
        let led = unmarked.filter(|(.., number)| self.part(*number).leadership.is_some());
        for (name, commits, partition) in led.collect::<Vec<_>>() {
            let part = self.part(partition);
            match part.log.marker(name) {
                None => {
                    let epoch = self.epoch(partition);
                    let role = Some(if commits { RecordRole::Commit } else { RecordRole::Abort });
                    let (key, value, session) =
                        (String::new(), serde_json::Value::Null, Some(name));
                    self.append(partition, LogRecord { epoch, key, value, session, role }, cx);
                    self.advance_high_watermark(partition, cx);
                }
                Some(at)
                    if at < part.log.high && self.reported_markers.insert((name, partition)) =>
                {
                    self.send_command(ControllerCommand::MarkerCommitted { name, partition }, cx);
                }
                Some(_) => {}
            }
        }
    }
}
