//! An orchestrator: turns requests into sagas and, while it leads, drives each saga to its end.
//!
//! A stage is committed in the saga log before its step is requested. The request is repeated with
//! back-off until the outcome of the step is in the log; the orchestrator never guesses an outcome.
//! So after a crash or a takeover, every open saga continues from its stage in the log.

use super::book::{CANCEL_ASKED, Command, OrderBook, Reply, SagaLog};
use super::choreography::deliver;
use super::message::{Event, EventKind, Message, Timer, Token};
use super::options::Style;
use super::stage::{Outcome, Stage, Step};
use super::{Cx, LOG, ORCHESTRATORS, SagaOrders};
use crate::api::orders::Response;
use crate::bugs::Bug;
use crate::node::{Config, Context, Input, Node, NodeId, RequestId};
use crate::paxos::{Group, GroupMessage, GroupTimer};
use crate::replica::Consensus;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The number of attempts after which the built-in bug `compensate-unknown` gives up on a charge.
const CHARGE_ATTEMPTS: u32 = 2;

/// An orchestrator node; see the module.
#[derive(Debug)]
pub struct Orders {
    config: Config,
    pub(super) log: SagaLog,
    /// Its fencing token, while it leads and knows the whole log.
    pub(super) token: Option<Token>,
    /// The number of changes of stages that it has reacted to.
    seen: usize,
    /// Its clients that wait for the end of an order, each with the stage that its request found.
    waiting: BTreeMap<String, Vec<(RequestId, Stage)>>,
    /// How often the current step of an order was requested.
    attempts: BTreeMap<String, u32>,
    /// The last events of orders with their senders, to be acknowledged once they are in the log.
    unacknowledged: BTreeMap<String, (NodeId, EventKind)>,
}

impl Orders {
    pub(super) fn new(log: SagaLog, config: Config) -> Orders {
        let (waiting, attempts, unacknowledged) = Default::default();
        let seen = log.machine().moves().len();
        Orders { config, log, token: None, seen, waiting, attempts, unacknowledged }
    }

    /// Returns the state of all orders.
    pub fn book(&self) -> &OrderBook {
        self.log.machine()
    }

    pub(super) fn step(&mut self, input: Input<SagaOrders>, cx: &mut Cx<'_>) {
        match input {
            Input::Start => {
                self.step_log(Input::Start, cx);
                // A new cluster need not wait for a lease to end.
                if self.config.id == ORCHESTRATORS[0] && self.log.boots() == 1 {
                    self.step_log(Input::Timer(GroupTimer::StartBallot), cx);
                }
            }
            Input::Request { id, request } => {
                let request = (Command::Client(request), cx.now());
                self.step_log(Input::Request { id, request }, cx);
            }
            Input::Message { from, message } => self.receive(from, message, cx),
            Input::Timer(Timer::Log(timer)) => self.step_log(Input::Timer(timer), cx),
            Input::Timer(Timer::Retry(order)) => self.on_retry(order, cx),
            Input::Timer(Timer::WaitTimeout(order)) => self.answer_waiting(&order, cx),
            Input::Timer(Timer::Relay | Timer::TakeStock(_) | Timer::LateOutbox(_)) => {}
        }
    }

    fn receive(&mut self, from: NodeId, message: Message, cx: &mut Cx<'_>) {
        match message {
            Message::Log(message) => self.step_log(Input::Message { from, message }, cx),
            Message::Fenced { token } => {
                let refusal = GroupMessage::Refuse { promised: token };
                self.with_log(|log, cx| log.drive(|group| group.receive(from, refusal), cx), cx);
            }
            // Any other answer is a late copy.
            Message::StepResult { order, step, outcome }
                if self.stage(&order).and_then(Stage::step) == Some(step) =>
            {
                self.propose(Command::StepEnded(order, step, outcome), cx);
            }
            Message::Event { event, .. } if self.token.is_some() => self.on_event(from, event, cx),
            Message::Ack { order, kind: EventKind::Order(event) } => {
                self.propose(Command::EventReceived(order, event), cx);
            }
            _ => {}
        }
    }

    /// Handles an event that reports the end of an order (choreography only).
    fn on_event(&mut self, from: NodeId, event: Event, cx: &mut Cx<'_>) {
        let (order, kind) = (event.order.id.clone(), event.kind);
        if self.stage(&order).is_some_and(Stage::is_end) {
            return cx.send(from, Message::Ack { order, kind });
        }
        let is_shipped = kind == EventKind::Done(Step::Ship);
        let outcome = if is_shipped { Outcome::Done } else { Outcome::Refused(event.why) };
        self.unacknowledged.insert(order.clone(), (from, kind));
        self.propose(Command::Ended(order, outcome), cx);
    }

    fn step_log(&mut self, input: Input<SagaLog>, cx: &mut Cx<'_>) {
        self.with_log(|log, cx| log.step(input, cx), cx);
    }

    fn propose(&mut self, command: Command, cx: &mut Cx<'_>) {
        self.with_log(|log, cx| log.propose((command, cx.now()), cx), cx);
    }

    /// Calls the saga log, and reacts to what has changed: answers, stages and the leadership.
    fn with_log(
        &mut self,
        call: impl FnOnce(&mut SagaLog, &mut Context<'_, SagaLog>),
        cx: &mut Cx<'_>,
    ) {
        for (id, reply) in LOG.run(cx, Vec::new, |cx| call(&mut self.log, cx)) {
            match reply {
                Reply::Final(response) => cx.reply(id, response),
                Reply::Open(order, stage) => {
                    if !self.waiting.contains_key(&order) {
                        cx.set_timer(Timer::WaitTimeout(order.clone()), self.log.rules().patience);
                    }
                    self.waiting.entry(order).or_default().push((id, stage));
                }
            }
        }
        let token = self.log.consensus().established_ballot();
        // A new leader does not repeat the steps that it has only just read in the log.
        self.token.take_if(|held| Some(*held) != token);
        while let Some(change) = self.book().moves().get(self.seen).cloned() {
            self.seen += 1;
            // In an orchestrated saga, a cancellation waits for the outcome of the current step.
            if change.to != CANCEL_ASKED || self.log.rules().style == Style::Choreography {
                self.on_move(change.order, cx);
            }
        }
        if self.token != token {
            self.token = token;
            self.resume(cx);
        }
    }

    /// Reacts to the new stage of an order.
    fn on_move(&mut self, order: String, cx: &mut Cx<'_>) {
        self.attempts.remove(&order);
        if self.book().open().contains(&order) {
            return self.advance(order, cx);
        }
        cx.cancel_timer(Timer::Retry(order.clone()));
        if !self.waiting.contains_key(&order) && self.token.is_some() {
            // The client probably waits at the other orchestrator.
            LOG.run(cx, Vec::new, |cx| self.log.drive(Group::announce, cx));
        }
        self.answer_waiting(&order, cx);
        if let Some((to, kind)) = self.unacknowledged.remove(&order) {
            cx.send(to, Message::Ack { order, kind });
        }
    }

    /// Answers the clients of an order, because it has ended or they have waited long enough.
    fn answer_waiting(&mut self, order: &str, cx: &mut Cx<'_>) {
        cx.cancel_timer(Timer::WaitTimeout(order.to_owned()));
        for (id, found) in self.waiting.remove(order).unwrap_or_default() {
            // This node may lag behind the leader that has answered the request.
            let state = self.stage(order).max(Some(found)).map(|stage| stage.to_string());
            cx.reply(id, Response::Order { state });
        }
    }

    /// As a new leader, continues every saga that is not completed.
    fn resume(&mut self, cx: &mut Cx<'_>) {
        self.attempts.clear();
        for order in self.book().open().clone() {
            let is_undoing = self.stage(&order).is_some_and(Stage::is_undoing);
            if is_undoing && self.config.has(Bug::LostCompensation) {
                self.propose(Command::Ended(order, Outcome::Refused(String::new())), cx);
            } else if !self.config.has(Bug::StuckSaga) {
                self.advance(order, cx);
            }
        }
    }

    /// As the leader, sends the messages whose answers an order waits for, and schedules a retry.
    fn advance(&mut self, id: String, cx: &mut Cx<'_>) {
        let (Some(token), Some(saga)) = (self.token, self.book().get(&id)) else { return };
        if let Some(step) = saga.stage.step() {
            let order = Arc::clone(&saga.order);
            cx.send(step.service(), Message::ExecuteStep { token, step, order });
        } else if saga.outbox.is_empty() {
            return;
        }
        for event in &saga.outbox {
            let (kind, order) = (EventKind::Order(*event), Arc::clone(&saga.order));
            deliver(&Event { kind, order, why: String::new() }, Some(token), cx);
        }
        let attempts = self.attempts.entry(id.clone()).or_default();
        cx.set_timer(Timer::Retry(id), self.log.rules().retry * 2u32.pow((*attempts).min(4)));
        *attempts += 1;
    }

    fn on_retry(&mut self, order: String, cx: &mut Cx<'_>) {
        if self.config.has(Bug::CompensateUnknown)
            && self.stage(&order) == Some(Stage::Charging)
            && self.attempts.get(&order) >= Some(&CHARGE_ATTEMPTS)
        {
            let outcome = Outcome::Refused("timed out".to_owned());
            return self.propose(Command::StepEnded(order, Step::Charge, outcome), cx);
        }
        self.advance(order, cx);
    }

    fn stage(&self, order: &str) -> Option<Stage> {
        self.book().get(order).map(|saga| saga.stage)
    }
}
