//! The main loop of the simulator: a queue of events in virtual time.
//!
//! Everything that will happen is an event in one queue: a message arrives, a timer expires, a disk
//! completes a sync. The loop takes the earliest event, sets the time to it, and handles it. That
//! usually makes a node take a step, whose effects become later events. Waiting costs nothing,
//! because the time jumps from one event to the next.
//!
//! A seed always gives the same run. There is only one thread, events with equal times keep the
//! order in which they were scheduled, and all delays come from the seed. Each link and each disk
//! has a random stream of its own, so one more message does not change the delays elsewhere.
//!
//! The caller plays the clients and the nemesis. It submits requests, injects faults, sets alarms,
//! and polls: the loop then runs until an event concerns the caller.

use super::capacity::Work;
use super::event::{Envelope, Event, Output, ProcessEvent, SetupError, Stop, Token};
use super::message_log::{MessageLog, RoleChange};
use super::network::Network;
use super::node_host::{NodeHost, Nodes, ProcessState};
use super::queue::{QUEUE_MAX, Queue};
use super::setup::Setup;
use super::time::Nanos;
use super::trace::{EventKind, TRACE_MAX, Trace};
use crate::erased::{AnyEffect, AnyInput, Payload};
use crate::node::{NodeId, Status};
use crate::seed::Seed;
use rand::Rng;
use std::fmt::Debug;

/// The maximum number of nodes.
pub const NODES_MAX: usize = 128;

/// The maximum number of events at one instant of virtual time.
pub const INSTANT_MAX: u64 = 1_000_000;

/// Event counters of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct Counts {
    /// Events that did something: deliveries, timers, requests, answers, syncs, boots, alarms.
    pub events: u64,
    /// Messages that nodes sent.
    pub sent: u64,
    /// Messages that were lost, for whatever reason.
    pub lost: u64,
    /// Completed syncs.
    pub syncs: u64,
    /// Deaths of nodes.
    pub deaths: u64,
    /// Replies to requests that were no longer open: the client had gone or had its answer.
    pub strays: u64,
}

/// A cluster in virtual time. Internally, nodes are indexes from 0.
pub struct Simulation {
    pub(super) setup: Setup,
    pub(super) now: Nanos,
    /// The number of events so far at the time `now`.
    instant: u64,
    /// All future events, ordered by time.
    pub(super) queue: Queue<Event>,
    /// The state machines, and the observer that checks their invariants.
    pub(super) nodes: Box<dyn Nodes>,
    /// The disk, clock and timers of each node.
    pub(super) hosts: Vec<NodeHost>,
    /// The links between the nodes, which decide whether and when a message arrives.
    pub(super) network: Network<Envelope>,
    /// The number of requests so far.
    tokens: u64,
    /// An error that the observer found where none could be returned; the next poll returns it.
    pub(super) stop: Option<Stop>,
    /// The effects of the current step; kept to reuse the allocation.
    pub(super) effects: Vec<AnyEffect>,
    pub(super) trace: Trace,
    pub(super) message_log: MessageLog,
    pub(super) counts: Counts,
    pub(super) work: Work,
    /// The number of a message that is lost, whatever its link decides.
    pub(super) omitted: Option<u64>,
}

impl Simulation {
    /// Creates a simulation in which all nodes are about to boot.
    pub(super) fn new(seed: Seed, setup: Setup, nodes: Box<dyn Nodes>) -> Result<Self, SetupError> {
        let size = setup.nodes.len();
        if !(1..=NODES_MAX).contains(&size) {
            let why = format!("a cluster must have 1 to {NODES_MAX} nodes, not {size}");
            return Err(SetupError(why));
        }
        for (position, id) in (1_usize..).zip(setup.nodes.iter().map(|config| config.id)) {
            if usize::from(id.0) != position {
                let why = format!("node number {position} must have the ID n{position}, not {id}");
                return Err(SetupError(why));
            }
        }
        let host = |config| NodeHost::new(seed, config, setup.conditions.disk);
        let mut simulation = Simulation {
            now: Nanos::ZERO,
            instant: 0,
            queue: Queue::new(),
            nodes,
            hosts: setup.nodes.iter().cloned().map(host).collect(),
            network: Network::new(seed, size, setup.conditions.link),
            tokens: 0,
            stop: None,
            effects: Vec::new(),
            trace: Trace::new(setup.detail, TRACE_MAX),
            message_log: MessageLog::new(setup.message_log_max),
            counts: Counts::default(),
            work: Work::default(),
            omitted: None,
            setup,
        };
        (0..size).for_each(|node| simulation.plan_boot(node));
        Ok(simulation)
    }

    /// Runs the simulation until there is something to report or until the time `until`,
    /// whichever is first. Returns `None` if there was nothing to report; the time is then
    /// `until`, or earlier if `until` is [`Nanos::NEVER`].
    pub(super) fn poll(&mut self, until: Nanos) -> Result<Option<Output<Payload>>, Stop> {
        loop {
            if let Some(stop) = self.stop.take() {
                return Err(stop);
            }
            let Some((time, event)) = self.queue.pop(until) else { break };
            self.advance(time)?;
            if let Event::Out(observed) = event {
                self.record_output(&observed);
                return Ok(Some(observed));
            }
            self.handle(event)?;
        }
        if until < Nanos::NEVER {
            self.now = self.now.max(until);
        }
        Ok(None)
    }

    /// Advances the time and checks the limits.
    fn advance(&mut self, time: Nanos) -> Result<(), Stop> {
        if time > self.now {
            self.now = time;
            self.instant = 0;
        }
        self.instant += 1;
        if self.instant > INSTANT_MAX {
            return Err(Stop::Livelock { at: self.now, events: self.instant });
        }
        if self.queue.len() > QUEUE_MAX {
            return Err(Stop::Overflow { at: self.now, events: self.queue.len() });
        }
        Ok(())
    }

    /// Handles an event inside the cluster.
    pub(super) fn handle(&mut self, event: Event) -> Result<(), Stop> {
        match event {
            Event::Message(envelope) => self.arrive(envelope)?,
            Event::Request { node, token, request } => self.request(node, token, request)?,
            Event::Timer { node, ticket, timer } => self.timer_due(node, ticket, timer)?,
            // A crash does not search the queue for the node's events. They expire here.
            Event::Process { node, incarnation, .. }
                if incarnation != self.hosts[node].incarnation => {}
            Event::Process { node, event, .. } => match event {
                ProcessEvent::Boot => self.boot(node)?,
                ProcessEvent::Start => self.step(node, AnyInput::Start)?,
                ProcessEvent::Synced => self.synced(node),
                ProcessEvent::Resumed => self.resumed(node)?,
                ProcessEvent::Served => self.end_service(node)?,
                ProcessEvent::Fire(timer) => self.force_timer(node, timer)?,
            },
            Event::Out(_) => {}
        }
        Ok(())
    }

    /// Replaces all random streams by those of another seed. Events that are already scheduled
    /// keep their times.
    pub(super) fn reseed(&mut self, seed: Seed) {
        self.network.reseed(seed);
        self.hosts.iter_mut().for_each(|host| host.reseed(seed));
    }

    /// Makes the network lose the message with this number. The other messages keep their delays.
    pub fn omit(&mut self, number: u64) {
        self.omitted = Some(number);
    }

    /// Schedules an event for the current incarnation of a node.
    pub(super) fn schedule(&mut self, node: usize, after: Nanos, event: ProcessEvent) {
        let incarnation = self.hosts[node].incarnation;
        self.queue.push(self.now + after, Event::Process { node, incarnation, event });
    }
}

/// The connections to clients.
impl Simulation {
    /// Sends a client's request to a node. [`poll`](Self::poll) returns the result, if there is
    /// one: a paused node, or one that cannot serve, never answers. Timeouts are up to the caller
    /// (see [`wake_at`](Self::wake_at)).
    pub(super) fn submit(&mut self, node: NodeId, request: Payload) -> Token {
        let token = Token(self.tokens);
        self.tokens += 1;
        let Some(index) = self.index(node) else {
            self.queue.push(self.now, Event::Out(Output::Refused { token, node }));
            return token;
        };
        self.trace.record(self.now, EventKind::Ask, Some(index), None, token.0, Some(&request));
        let word = self.hosts[index].from_clients.next_u64();
        let at = self.now + self.setup.conditions.client.draw(word);
        self.queue.push(at, Event::Request { node: index, token, request });
        token
    }

    /// Closes a client's connection, for example after a timeout. The node may still execute the
    /// request; a response that it has not sent yet is discarded.
    pub fn forget(&mut self, node: NodeId, token: Token) {
        if let Some(index) = self.index(node) {
            self.hosts[index].open.remove(&token);
        }
    }

    /// Sets an alarm, which [`poll`](Self::poll) returns with this number.
    pub fn wake_at(&mut self, time: Nanos, number: u64) {
        self.queue.push(time.max(self.now), Event::Out(Output::Wake(number)));
    }

    /// Sends a result to the client.
    pub(super) fn answer(&mut self, node: usize, observed: Output<Payload>) {
        let word = self.hosts[node].to_clients.next_u64();
        self.queue.push(self.now + self.setup.conditions.client.draw(word), Event::Out(observed));
    }

    pub(super) fn report_stop(&mut self, node: usize, why: String) {
        let node = self.hosts[node].config.id;
        self.queue.push(self.now, Event::Out(Output::Stopped { node, why }));
    }
}

/// The state and the record of the run.
impl Simulation {
    /// Returns the virtual time.
    pub fn now(&self) -> Nanos {
        self.now
    }

    /// Returns the IDs of all nodes, running or not.
    pub fn members(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..=self.hosts.len() as u16).map(NodeId)
    }

    /// Returns the status of a node; `None` if it is down or paused.
    pub fn status(&self, node: NodeId) -> Option<Status> {
        let index = self.index(node)?;
        self.nodes.status(index).filter(|_| self.hosts[index].state == ProcessState::Running)
    }

    /// Returns the trace of the run.
    pub fn trace(&self) -> &Trace {
        &self.trace
    }

    /// Returns the messages of the run, if the setup enables recording them.
    pub fn message_log(&self) -> &MessageLog {
        &self.message_log
    }

    /// Returns the changes of role or term since the last call, if messages are recorded.
    pub fn take_role_changes(&mut self) -> Vec<RoleChange> {
        std::mem::take(&mut self.message_log.role_changes)
    }

    /// Returns the event counters.
    pub fn counts(&self) -> Counts {
        self.counts
    }

    /// Adds an event of a node to the trace.
    pub(super) fn record(
        &mut self,
        kind: EventKind,
        node: usize,
        number: u64,
        payload: Option<&dyn Debug>,
    ) {
        self.trace.record(self.now, kind, Some(node), None, number, payload);
    }

    fn record_output(&mut self, observed: &Output<Payload>) {
        self.counts.events += 1;
        let (kind, node, number) = match observed {
            Output::Response { token, node, .. }
            | Output::Refused { token, node }
            | Output::Lost { token, node } => (EventKind::Answer, self.index(*node), token.0),
            Output::Wake(number) => (EventKind::Wake, None, *number),
            Output::Stopped { node, .. } => (EventKind::Stop, self.index(*node), 0),
        };
        self.trace.record(self.now, kind, node, None, number, Some(observed));
    }

    /// Returns the index of a node, if the node exists.
    pub(super) fn index(&self, node: NodeId) -> Option<usize> {
        usize::from(node.0).checked_sub(1).filter(|index| *index < self.hosts.len())
    }
}
