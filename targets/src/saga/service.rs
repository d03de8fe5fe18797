//! A service with a ledger: payments, inventory or shipping. Shipping also votes on the saga log.
//!
//! Each step that is requested, or triggered by an event, is one local transaction. It is decided
//! once, is on disk before anyone is informed, and always gets the same answer. Requests with an
//! old fencing token are refused.

use super::book::SagaLog;
use super::choreography::{self, Reaction, deliver};
use super::ledger::{Entry, Ledger, Rules};
use super::message::{Event, EventKind, Message, Record, Timer, Token};
use super::options::{Options, Style};
use super::stage::{Outcome, Step};
use super::{Cx, INVENTORY, LOG, PAYMENTS, SagaOrders};
use crate::api::orders::{Order, Request, Response};
use crate::bugs::Bug;
use crate::node::{Config, Input, Node, NodeId, RequestId, Status};
use crate::paxos::GroupTimer;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The delay between checking and taking the stock in the built-in bug `oversell`.
const OVERSELL_DELAY: Duration = Duration::from_millis(4);
/// The delay of the write to the outbox in the built-in bug `outbox-not-atomic`.
const LATE_OUTBOX: Duration = Duration::from_millis(50);
/// The interval at which unacknowledged events are sent again.
const RELAY: Duration = Duration::from_millis(100);
/// The maximum number of events that are sent again at once.
const RELAY_MAX: usize = 256;

/// A service node; see the module.
#[derive(Debug)]
pub struct Service {
    config: Config,
    options: Options,
    /// The highest token seen. On disk.
    fence: Token,
    /// The ledger. On disk.
    ledger: Ledger,
    /// Orders that their clients cancelled before they were shipped. On disk.
    cancelled: BTreeSet<String>,
    /// Events that their receivers have not acknowledged. On disk.
    outbox: BTreeMap<(String, EventKind), Event>,
    relaying: bool,
    /// Its replica of the saga log; only on the shipping node.
    log: Option<SagaLog>,
    /// Reservations that were checked and not yet taken, with the requesting node (bug
    /// `oversell`).
    pending_reservations: BTreeMap<String, (Option<NodeId>, Arc<Order>)>,
    /// Events that are not in the outbox yet (bug `outbox-not-atomic`).
    late_events: BTreeMap<String, Vec<Event>>,
}

impl Service {
    pub(super) fn boot(
        config: Config,
        options: Options,
        log: Option<SagaLog>,
        journal: Vec<Record>,
    ) -> Result<Service, String> {
        let rules = Rules {
            initial: match config.id {
                PAYMENTS => options.balance,
                INVENTORY => options.stock,
                _ => 0,
            },
            locks: options.locks,
            forgets_keys: config.has(Bug::NoIdempotency),
            forgets_undone: config.has(Bug::OutOfOrderCompensation),
        };
        let mut node = Service {
            config,
            options,
            fence: Token::default(),
            ledger: Ledger::new(rules),
            cancelled: BTreeSet::new(),
            outbox: BTreeMap::new(),
            relaying: false,
            log,
            pending_reservations: BTreeMap::new(),
            late_events: BTreeMap::new(),
        };
        for (number, record) in journal.into_iter().enumerate() {
            node.replay(record).map_err(|why| format!("journal, record {number}: {why}"))?;
        }
        Ok(node)
    }

    fn replay(&mut self, record: Record) -> Result<(), String> {
        match record {
            Record::Token(token) if token < self.fence => {
                return Err(format!("token {token} after the higher token {}", self.fence));
            }
            Record::Token(token) => self.fence = token,
            Record::Decided { entries, events } => {
                for entry in entries {
                    self.ledger.apply(entry);
                }
                self.outbox.extend(events.into_iter().map(keyed));
            }
            Record::Cancelled(order) => drop(self.cancelled.insert(order)),
            Record::Sent { order, kind } => drop(self.outbox.remove(&(order, kind))),
            Record::Log(_) => {}
        }
        Ok(())
    }

    pub(super) fn step(&mut self, input: Input<SagaOrders>, cx: &mut Cx<'_>) {
        match input {
            Input::Start => {
                // A crash may have left records that are not synced.
                cx.sync();
                self.step_log(Input::Start, cx);
                self.relay(cx);
            }
            Input::Request { id, request } => self.on_request(id, &request, cx),
            Input::Message { from, message } => self.receive(from, message, cx),
            Input::Timer(timer) => self.on_timer(timer, cx),
        }
    }

    /// Passes an input to the saga log, on which this node only votes.
    fn step_log(&mut self, input: Input<SagaLog>, cx: &mut Cx<'_>) {
        let Some(log) = &mut self.log else { return };
        let own_records = || {
            let entries = self.ledger.entries().to_vec();
            let events = self.outbox.values().cloned().collect();
            let cancelled = self.cancelled.iter().cloned().map(Record::Cancelled);
            cancelled
                .chain([Record::Decided { entries, events }, Record::Token(self.fence)])
                .collect()
        };
        LOG.run(cx, own_records, |cx| log.step(input, cx));
    }

    fn on_request(&mut self, id: RequestId, request: &Request, cx: &mut Cx<'_>) {
        let amount = |name: &str| {
            let account = self.ledger.account(name);
            Response::Amount { amount: account.amount, version: account.version }
        };
        let response = match (request, self.config.id) {
            (Request::Balance { customer }, PAYMENTS) => amount(customer),
            (Request::Stock { item }, INVENTORY) => amount(item),
            (Request::Snapshot, _) => {
                Response::Snapshot(self.ledger.snapshot(self.role(), cx.now()))
            }
            _ => {
                let reason = format!("the {} service does not support this request", self.role());
                Response::Error { definite: true, reason }
            }
        };
        cx.reply(id, response);
    }

    fn receive(&mut self, from: NodeId, message: Message, cx: &mut Cx<'_>) {
        match message {
            Message::Log(message) => self.step_log(Input::Message { from, message }, cx),
            Message::ExecuteStep { token, step, order } => {
                if self.accepts_token(from, token, cx) && step.service() == self.config.id {
                    self.execute(Some(from), &order, step, cx);
                }
            }
            Message::Event { event, token } => {
                if token.is_none_or(|token| self.accepts_token(from, token, cx)) {
                    self.react(from, &event, cx);
                }
            }
            Message::Ack { order, kind } => {
                if self.outbox.remove(&(order.clone(), kind)).is_some() {
                    // No sync is necessary: if this record is lost, the event is only sent once
                    // more.
                    cx.append(Record::Sent { order, kind });
                }
            }
            // Messages for orchestrators.
            Message::StepResult { .. } | Message::Fenced { .. } => {}
        }
    }

    /// Checks whether the holder of this token may still make requests.
    fn accepts_token(&mut self, from: NodeId, token: Token, cx: &mut Cx<'_>) -> bool {
        if token < self.fence && !self.config.has(Bug::NoFencing) {
            cx.send(from, Message::Fenced { token: self.fence });
            return false;
        }
        if token > self.fence {
            self.fence = token;
            cx.persist(Record::Token(token));
        }
        true
    }

    /// Executes a step, unless it was already decided, and reports the outcome.
    fn execute(&mut self, from: Option<NodeId>, order: &Arc<Order>, step: Step, cx: &mut Cx<'_>) {
        if let Some(outcome) = self.ledger.decided_outcome(&order.id, step) {
            return send_outcome(from, &order.id, step, outcome, cx);
        }
        let outcome = if step == Step::Ship && self.cancelled.contains(&order.id) {
            Outcome::Refused("cancelled by the client".to_owned())
        } else {
            self.ledger.decide(order, step)
        };
        if self.config.has(Bug::Oversell) && step == Step::Reserve && outcome == Outcome::Done {
            self.pending_reservations.insert(order.id.clone(), (from, Arc::clone(order)));
            return cx.set_timer(Timer::TakeStock(order.id.clone()), OVERSELL_DELAY);
        }
        self.record(from, order, step, outcome, cx);
    }

    /// Records the outcome of a step, together with the resulting events, and reports it.
    fn record(
        &mut self,
        from: Option<NodeId>,
        order: &Arc<Order>,
        step: Step,
        outcome: Outcome,
        cx: &mut Cx<'_>,
    ) {
        let entries = self.ledger.entries_for(order, step, outcome.clone(), cx.now());
        for entry in &entries {
            self.ledger.apply(entry.clone());
        }
        let mut events = match self.options.style {
            Style::Orchestration => Vec::new(),
            Style::Choreography => vec![choreography::event_of(order, step, &outcome)],
        };
        if self.config.has(Bug::OutboxNotAtomic) && !events.is_empty() {
            self.late_events.insert(order.id.clone(), std::mem::take(&mut events));
            cx.set_timer(Timer::LateOutbox(order.id.clone()), LATE_OUTBOX);
        }
        self.emit(entries, events, cx);
        send_outcome(from, &order.id, step, outcome, cx);
    }

    /// Reacts to an event, and acknowledges it once the reaction is on disk.
    fn react(&mut self, from: NodeId, event: &Event, cx: &mut Cx<'_>) {
        match choreography::reaction(event.kind) {
            Reaction::EndOrder => return,
            Reaction::RefuseShipment => {
                if self.cancelled.insert(event.order.id.clone()) {
                    cx.persist(Record::Cancelled(event.order.id.clone()));
                }
            }
            Reaction::Step(step) => self.execute(None, &event.order, step, cx),
        }
        if !self.pending_reservations.contains_key(&event.order.id) {
            let ack = Message::Ack { order: event.order.id.clone(), kind: event.kind };
            cx.send(from, ack);
        }
    }

    /// Writes entries and events as one record, sends the events, and adds them to the outbox.
    fn emit(&mut self, entries: Vec<Entry>, events: Vec<Event>, cx: &mut Cx<'_>) {
        cx.persist(Record::Decided { entries, events: events.clone() });
        for event in events {
            deliver(&event, None, cx);
            self.outbox.extend([keyed(event)]);
        }
        if !self.outbox.is_empty() && !self.relaying {
            self.relaying = true;
            cx.set_timer(Timer::Relay, RELAY);
        }
    }

    /// Sends all unacknowledged events again.
    fn relay(&mut self, cx: &mut Cx<'_>) {
        self.outbox.values().take(RELAY_MAX).for_each(|event| deliver(event, None, cx));
        self.relaying = !self.outbox.is_empty();
        if self.relaying {
            cx.set_timer(Timer::Relay, RELAY);
        }
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Cx<'_>) {
        match timer {
            Timer::Relay => self.relay(cx),
            Timer::TakeStock(order) => {
                let Some((from, order)) = self.pending_reservations.remove(&order) else { return };
                self.record(from, &order, Step::Reserve, Outcome::Done, cx);
            }
            Timer::LateOutbox(order) => {
                let Some(events) = self.late_events.remove(&order) else { return };
                self.emit(Vec::new(), events, cx);
            }
            // Timers of orchestrators.
            Timer::Log(GroupTimer::StartBallot) | Timer::Retry(_) | Timer::WaitTimeout(_) => {}
            Timer::Log(timer) => self.step_log(Input::Timer(timer), cx),
        }
    }

    pub(super) fn status(&self) -> Status {
        let entries = self.ledger.entries().len() as u64;
        let (role, term) = (self.role().to_owned(), self.fence.round);
        Status { role, leader: None, term, commit: entries, applied: entries, ready: true }
    }

    fn role(&self) -> &'static str {
        match self.config.id {
            PAYMENTS => "payments",
            INVENTORY => "inventory",
            _ => "shipping",
        }
    }

    /// Returns the ledger, for invariants and tests.
    pub fn ledger(&self) -> &Ledger {
        &self.ledger
    }
}

/// Returns an event with its key in the outbox.
fn keyed(event: Event) -> ((String, EventKind), Event) {
    ((event.order.id.clone(), event.kind), event)
}

fn send_outcome(to: Option<NodeId>, order: &str, step: Step, outcome: Outcome, cx: &mut Cx<'_>) {
    if let Some(to) = to {
        cx.send(to, Message::StepResult { order: order.to_owned(), step, outcome });
    }
}
