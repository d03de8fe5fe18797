//! Message queues like `RabbitMQ`'s, with acknowledgements, redelivery and dead letters.
//!
//! A client receives a message and acknowledges (*settles*) it when it has processed it. A
//! message that is not settled in time returns to its queue, for other clients. So each message
//! is delivered at least once.
//!
//! The queues are a state machine in a [`replica`](crate::replica) on Paxos, as
//! `RabbitMQ`'s quorum queues are one on Raft (<https://www.rabbitmq.com/docs/quorum-queues>).
//! All client requests are in one log, so every node has the same queues.
//!
//! | state of a message | until |
//! |---|---|
//! | ready, in its queue | a client receives it |
//! | delivered | it is settled, or returns after a number of the leader's heartbeats |
//! | ready again | as before; after too many returns, it becomes a dead letter |
//! | dead letter | a client returns it to the queue (*redrive*) |
//!
//! **Time.** A state machine must not read a clock, because each node would see a different time.
//! So the leader adds its heartbeats to the log while messages are unsettled, and the machine
//! counts them.
//!
//! Each built-in bug (see [`crate::bugs`]) is a single condition at the point where a developer
//! could make that mistake.

pub mod invariants;

use crate::api::queue::{DeliveryTag, Request, Response};
use crate::bugs::Bug;
use crate::node::Config;
use crate::options::Reader;
use crate::paxos::{PaxosReplica, Slot};
use crate::replica::StateMachine;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};

/// A node of the queue service.
pub type QueueNode = PaxosReplica<Queues>;

/// The state machine: all queues.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Queues {
    by_name: BTreeMap<String, Queue>,
    /// Delivered messages that are not settled, in the order of delivery.
    out: Vec<Delivery>,
    /// The leader's term, according to the log.
    term: u64,
    /// The number of tags issued in this term.
    tags: u64,
    /// The number of heartbeats in the log.
    beats: u64,
    counts: Counts,
    /// A dead letter in transit, known only to the leader (bug `dead-letter-once`).
    #[serde(skip)]
    moving: Option<(String, Message)>,
}

/// A queue.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Queue {
    ready: VecDeque<Message>,
    dead: Vec<Message>,
}

/// A message in a queue.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Message {
    /// The log slot that added it; serves as its ID.
    id: Slot,
    value: Value,
    /// The number of times that it has returned to the queue.
    returns: u64,
}

/// A delivered message that is not settled.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Delivery {
    tag: DeliveryTag,
    queue: String,
    message: Message,
    /// The number of heartbeats in the log at the time of delivery.
    since: u64,
}

/// The total numbers of messages added, settled and returned.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Counts {
    enqueued: u64,
    settled: u64,
    returned: u64,
}

/// A command in the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Command {
    /// A client's request.
    Client(Request),
    /// A heartbeat of the leader in this term.
    Beat(u64),
    /// Removes the delivery with this tag, to make the message a dead letter (bug
    /// `dead-letter-once`).
    RemoveDelivery(DeliveryTag),
    /// Adds a message to the dead letters of a queue (bug `dead-letter-once`).
    AddDeadLetter(String, Message),
}

/// The parameters of the state machine, which are constant while a node runs.
#[derive(Clone, Debug)]
pub struct Rules {
    /// The number of heartbeats after which an unsettled message returns.
    lease: u64,
    /// The number of returns after which a message becomes a dead letter.
    returns: u64,
    /// Whether tags omit the term (bug `stale-ack`).
    plain_tags: bool,
    /// Whether dead letters are removed before they are stored (bug `dead-letter-once`).
    dead_letter_once: bool,
    /// Whether this node returns messages in a different order (bug `map-order`).
    own_order: bool,
}

impl StateMachine for Queues {
    const API: &'static str = "queue";

    type Request = Request;
    type Response = Response;
    type Command = Command;
    type Rules = Rules;

    fn rules(options: &mut Reader<'_>, config: &Config) -> Rules {
        Rules {
            lease: options.positive("lease-beats", 20),
            returns: options.positive("returns", 5),
            plain_tags: config.has(Bug::StaleAck),
            dead_letter_once: config.has(Bug::DeadLetterOnce),
            own_order: config.has(Bug::MapOrder) && config.id.0 % 2 == 1,
        }
    }

    fn command(request: Request) -> Result<Command, Response> {
        Ok(Command::Client(request))
    }

    fn apply(&mut self, command: &Command, slot: Slot, rules: &Rules) -> Response {
        match command {
            Command::Client(request) => return self.execute(request, slot, rules),
            Command::Beat(term) => self.on_heartbeat(*term, rules),
            Command::RemoveDelivery(tag) => _ = self.remove_delivery(*tag),
            Command::AddDeadLetter(queue, message) => {
                self.by_name.entry(queue.clone()).or_default().dead.push(message.clone());
            }
        }
        Response::Done
    }

    fn error(_: &Command, definite: bool, why: &str) -> Response {
        Response::Error { definite, reason: why.to_owned() }
    }

    fn beat(&mut self, term: u64, rules: &Rules) -> Option<Command> {
        if let Some((queue, message)) = self.moving.take() {
            return Some(Command::AddDeadLetter(queue, message));
        }
        if rules.dead_letter_once {
            let is_dead = |open: &&Delivery| {
                open.since + rules.lease <= self.beats && open.message.returns >= rules.returns
            };
            if let Some(Delivery { tag, queue, message, .. }) = self.out.iter().find(is_dead) {
                self.moving = Some((queue.clone(), message.clone()));
                return Some(Command::RemoveDelivery(*tag));
            }
        }
        (term != self.term || !self.out.is_empty()).then_some(Command::Beat(term))
    }

    fn timeout_beats(rules: &Rules) -> Option<(&'static str, u64)> {
        Some(("lease-beats", rules.lease))
    }
}

impl Queues {
    fn execute(&mut self, request: &Request, slot: Slot, rules: &Rules) -> Response {
        match request {
            Request::Enqueue { queue, value } => {
                let message = Message { id: slot, value: value.clone(), returns: 0 };
                self.by_name.entry(queue.clone()).or_default().ready.push_back(message);
                self.counts.enqueued += 1;
                Response::Done
            }
            Request::Dequeue { queue } => {
                let ready = self.by_name.get_mut(queue).and_then(|queue| queue.ready.pop_front());
                let Some(message) = ready else { return Response::Empty };
                self.tags += 1;
                // The numbers restart with each leader; only with its term is a tag unique.
                let term = if rules.plain_tags { 0 } else { self.term };
                let (tag, value) = (DeliveryTag { term, number: self.tags }, message.value.clone());
                self.out.push(Delivery { tag, queue: queue.clone(), message, since: self.beats });
                Response::Delivered { value, tag }
            }
            Request::Settle { tag } => match self.remove_delivery(*tag) {
                Some(_) => {
                    self.counts.settled += 1;
                    Response::Done
                }
                None => Response::UnknownDelivery,
            },
            Request::Redrive { queue } => {
                if let Some(queue) = self.by_name.get_mut(queue) {
                    let dead = queue.dead.drain(..);
                    queue.ready.extend(dead.map(|message| Message { returns: 0, ..message }));
                }
                Response::Done
            }
        }
    }

    /// Removes and returns the delivery with this tag.
    fn remove_delivery(&mut self, tag: DeliveryTag) -> Option<Delivery> {
        let at = self.out.iter().position(|open| open.tag == tag)?;
        Some(self.out.remove(at))
    }

    /// Handles a heartbeat: overdue messages return to their queues.
    fn on_heartbeat(&mut self, term: u64, rules: &Rules) {
        self.beats += 1;
        if term > self.term {
            (self.term, self.tags) = (term, 0);
        }
        let late = |open: &mut Delivery| open.since + rules.lease <= self.beats;
        let mut late: Vec<Delivery> = self.out.extract_if(.., late).collect();
        self.counts.returned += late.len() as u64;
        // They return to the front one by one, the newest first, so that they keep their order.
        late.sort_by_key(|open| Reverse(open.message.id));
        if rules.own_order {
            late.reverse();
        }
        for Delivery { tag, queue: name, mut message, since } in late {
            let queue = self.by_name.entry(name.clone()).or_default();
            if message.returns < rules.returns {
                message.returns += 1;
                queue.ready.push_front(message);
            } else if rules.dead_letter_once {
                self.out.push(Delivery { tag, queue: name, message, since });
            } else {
                queue.dead.push(message);
            }
        }
    }

    /// Returns the number of dead letters.
    fn dead_letters(&self) -> usize {
        self.by_name.values().map(|queue| queue.dead.len()).sum()
    }

    /// Returns the location of each message.
    pub fn locations(&self) -> impl Iterator<Item = (Slot, Location<'_>)> {
        let queued = self.by_name.iter().flat_map(|(name, queue)| {
            let ready = queue.ready.iter().map(move |message| (message.id, Location::Ready(name)));
            let dead = queue.dead.iter().map(move |message| (message.id, Location::Dead(name)));
            ready.chain(dead)
        });
        queued.chain(self.out.iter().map(|open| (open.message.id, Location::Out(open.tag))))
    }
}

/// The location of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Location<'a> {
    /// Ready in this queue.
    Ready(&'a str),
    /// A dead letter of this queue.
    Dead(&'a str),
    /// Delivered with this tag.
    Out(DeliveryTag),
}
