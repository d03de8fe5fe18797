//! The saga log, and the state of all orders that follows from it.
//!
//! The log records what has happened: requests of clients, and the outcomes of steps. Each order's
//! next stage is decided when an entry is applied, so a cancellation and an outcome cannot race.
//! Any entry may be in the log more than once, and then changes nothing.

use super::options::{Options, Style};
use super::stage::{Outcome, Stage, Step};
use crate::api::orders::{Order, Request, Response, Snapshot, StageChange};
use crate::node::{Config, Time};
use crate::options::Reader;
use crate::paxos::PaxosReplica;
use crate::replica::{Index, OPEN_MAX, Route, StateMachine};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A node's replica of the saga log.
pub type SagaLog = PaxosReplica<OrderBook>;

/// The name of a client's cancellation among the changes of stages.
pub(super) const CANCEL_ASKED: &str = "cancel asked";

/// A command for the saga log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Command {
    /// A client's request.
    Client(Request),
    /// A service has reported the outcome of an order's step.
    StepEnded(String, Step, Outcome),
    /// The services have shipped an order, or have undone it for some reason (choreography only).
    Ended(String, Outcome),
    /// A service has an event of an order on disk (choreography only).
    EventReceived(String, OrderEvent),
}

/// The result of a command.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reply {
    /// The response for the client.
    Final(Response),
    /// The order is in this stage, and the client may wait for its end.
    Open(String, Stage),
}

/// An event that the orders service sends to others (choreography only).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OrderEvent {
    /// An order was placed.
    Placed,
    /// Its client has cancelled it.
    CancelRequested,
}

/// An order and its state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Saga {
    /// The order.
    pub order: Arc<Order>,
    /// The current stage.
    pub stage: Stage,
    /// Whether its client has cancelled it.
    pub cancel: bool,
    /// The outbox: events that their receivers have not acknowledged yet (choreography only).
    pub outbox: BTreeSet<OrderEvent>,
}

/// The state of all orders.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct OrderBook {
    sagas: BTreeMap<String, Saga>,
    moves: Vec<StageChange>,
    open: BTreeSet<String>,
    /// The time of the latest drain. No later change gets an earlier time: an order that was
    /// delayed on its way to the log would seem to have been stuck since its request.
    drained: Time,
}

impl StateMachine for OrderBook {
    const API: &'static str = "orders";
    const GROWS: bool = true;

    type Request = Self::Command;
    type Response = Reply;
    /// A machine has no clock, so each command brings the time at which it was created.
    type Command = (Command, Time);
    type Rules = Options;

    fn rules(options: &mut Reader<'_>, _: &Config) -> Options {
        Options::read(options)
    }

    fn command(command: Self::Command) -> Result<Self::Command, Reply> {
        Ok(command)
    }

    fn apply(&mut self, entry: &Self::Command, index: Index, options: &Options) -> Reply {
        let (command, at) = (&entry.0, entry.1.max(self.drained));
        if matches!(command, Command::Client(Request::Drain)) {
            self.drained = at;
        }
        let id = match command {
            Command::Client(Request::Place(order)) if self.get(&order.id).is_none() => {
                if self.open.len() >= OPEN_MAX {
                    // Another copy of the request may be accepted later.
                    return Self::error(entry, false, "too many open orders");
                }
                self.place(order, options.style, at);
                &order.id
            }
            Command::Client(Request::Cancel { order }) if self.get(order).is_none() => {
                // Another copy of the request may follow the order.
                return Self::error(entry, false, "the order has not arrived yet");
            }
            Command::Client(Request::Place(Order { id, .. }) | Request::Cancel { order: id })
            | Command::StepEnded(id, ..)
            | Command::Ended(id, _)
            | Command::EventReceived(id, _) => id,
            Command::Client(_) => return self.read(entry, index, options),
        };
        if let Some((to, why)) = self.sagas.get_mut(id).and_then(|it| it.update(command, options)) {
            self.moves.push(StageChange { at: at.0, order: id.clone(), to, why });
        }
        if let Some(saga) = self.get(id).filter(|saga| !saga.stage.is_end()) {
            return Reply::Open(id.clone(), saga.stage);
        }
        self.open.remove(id);
        Reply::Final(self.stage_of(id))
    }

    fn error(_: &Self::Command, definite: bool, why: &str) -> Reply {
        Reply::Final(Response::Error { definite, reason: why.to_owned() })
    }

    fn route((command, _): &Self::Command, _: &Options) -> Route {
        match command {
            Command::Client(Request::Read { .. } | Request::Snapshot) => Route::Leader,
            Command::Client(Request::Balance { .. } | Request::Stock { .. }) => Route::Local,
            // A drain too: a read would miss the orders that are proposed but not yet committed.
            _ => Route::Log,
        }
    }

    fn read(&self, entry: &Self::Command, _: Index, _: &Options) -> Reply {
        let (command, now) = entry;
        let row = |saga: &Saga| (Order::clone(&saga.order), saga.stage.to_string());
        Reply::Final(match command {
            Command::Client(Request::Read { order }) => self.stage_of(order),
            Command::Client(Request::Drain) => Response::Open { orders: self.open.len() as u64 },
            Command::Client(Request::Snapshot) => Response::Snapshot(Snapshot {
                service: "orders".to_owned(),
                now: now.0,
                orders: self.sagas.values().map(row).collect(),
                moves: self.moves.clone(),
                ..Snapshot::default()
            }),
            _ => {
                let why = "the orders service does not support this request";
                return Self::error(entry, true, why);
            }
        })
    }
}

impl Saga {
    /// Applies a command. Returns the name of the change of stage and its reason, if there is one.
    fn update(&mut self, command: &Command, options: &Options) -> Option<(String, String)> {
        let is_too_late = matches!(self.stage, Stage::Capturing | Stage::Picking);
        let mut reason = String::new();
        match command {
            Command::EventReceived(_, event) => {
                self.outbox.remove(event);
                return None;
            }
            _ if self.stage.is_end() => return None,
            Command::Client(Request::Cancel { .. }) if !self.cancel && !is_too_late => {
                self.cancel = true;
                if options.style == Style::Choreography {
                    self.outbox.insert(OrderEvent::CancelRequested);
                }
                return Some((CANCEL_ASKED.to_owned(), reason));
            }
            Command::StepEnded(_, step, outcome) if self.stage.step() == Some(*step) => {
                self.stage = self.stage.next(outcome, self.cancel, options.locks);
                if let Outcome::Refused(why) = outcome {
                    reason = format!("{step} was refused: {why}");
                }
            }
            Command::Ended(_, Outcome::Done) => self.stage = Stage::Confirmed,
            Command::Ended(_, Outcome::Refused(why)) => {
                self.stage = if self.cancel { Stage::Cancelled } else { Stage::Refused };
                reason.clone_from(why);
            }
            Command::Client(_) | Command::StepEnded(..) => return None,
        }
        Some((self.stage.to_string(), reason))
    }
}

impl OrderBook {
    fn place(&mut self, order: &Order, style: Style, Time(at): Time) {
        let (stage, outbox) = match style {
            Style::Orchestration => (Stage::Reserving, BTreeSet::new()),
            Style::Choreography => (Stage::Placed, BTreeSet::from([OrderEvent::Placed])),
        };
        let (id, order) = (order.id.clone(), Arc::new(order.clone()));
        self.sagas.insert(id.clone(), Saga { order, stage, cancel: false, outbox });
        self.open.insert(id.clone());
        self.moves.push(StageChange { at, order: id, to: stage.to_string(), why: String::new() });
    }

    fn stage_of(&self, id: &str) -> Response {
        Response::Order { state: self.get(id).map(|saga| saga.stage.to_string()) }
    }

    /// Returns an order.
    pub fn get(&self, id: &str) -> Option<&Saga> {
        self.sagas.get(id)
    }

    /// Returns all orders by ID.
    pub fn sagas(&self) -> &BTreeMap<String, Saga> {
        &self.sagas
    }

    /// Returns the IDs of the orders that are not completed.
    pub fn open(&self) -> &BTreeSet<String> {
        &self.open
    }

    /// Returns all changes of stages, in order.
    pub fn moves(&self) -> &[StageChange] {
        &self.moves
    }
}
