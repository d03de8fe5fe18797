//! The clients of a simulated cluster: logical operations with retries, in virtual time.
//!
//! As for a real client, a [`ClientOperation`] interprets the result of each attempt and decides
//! whether to retry. So an operation ends as `ok`, `fail` or unknown for the same reasons in both
//! environments. The user of this module numbers the threads; each executes one operation at a
//! time.

use super::event::{Output, Stop, Token};
use super::observe::{CoverageCounters, Observer};
use super::pool::{Pool, Retries};
use super::time::Nanos;
use super::typed::World;
use super::world::Simulation;
use crate::api::{Outcome, Request, Response};
use crate::caller::{ClientOperation, Event, NextAction, Policy, error_of};
use crate::erased::{Payload, downcast, erase};
use crate::node::{Node, NodeId};
use crate::seed::Seed;
use std::collections::{BTreeMap, VecDeque};
use std::ops::{Deref, DerefMut};
use std::time::Duration;

/// The maximum number of client threads.
pub const THREADS_MAX: usize = 1 << 16;

/// An event that a cluster reports.
#[derive(Clone, Debug, PartialEq)]
pub enum ClusterEvent {
    /// An operation has ended.
    Completed {
        /// The thread that executed it.
        thread: usize,
        /// The outcome that its client knows.
        outcome: Outcome,
    },
    /// A node has stopped by itself or failed to start.
    Stopped {
        /// The node.
        node: NodeId,
        /// The reason, as text.
        why: String,
    },
}

/// The operation of a thread.
#[derive(Debug)]
struct Call {
    caller: ClientOperation,
    node: NodeId,
    /// The current attempt, if there is one.
    token: Option<Token>,
    /// The time at which the caller wants to be woken.
    until: Nanos,
}

/// A [`Simulation`] with clients.
pub struct Cluster {
    world: Simulation,
    /// Converts a request to the type of the nodes, if they support its API.
    request: fn(Request) -> Option<Payload>,
    /// Converts a response from the type of the nodes.
    response: fn(Payload) -> Response,
    coverage: fn(&Simulation) -> CoverageCounters,
    policy: Policy,
    /// The rules that the clients share, if they are not independent of each other.
    pool: Option<Pool>,
    calls: Vec<Option<Call>>,
    /// The number of operations in progress.
    busy: usize,
    /// The time of the pending alarm of each thread. A later timeout sets no alarm of its own: if
    /// the pending alarm goes off too early, it is set again. So most operations set no alarm.
    alarms: Vec<Nanos>,
    threads: BTreeMap<Token, usize>,
    ready: VecDeque<ClusterEvent>,
}

impl Cluster {
    /// Creates clients with this retry policy. All requests and alarms of `world` must come from
    /// these clients.
    pub fn new<N, O>(world: World<N, O>, policy: Policy) -> Cluster
    where
        N: Node<Request: TryFrom<Request>, Response: Into<Response>>,
        O: Observer<N>,
    {
        Cluster {
            world: world.0,
            request: |request| N::Request::try_from(request).ok().map(erase),
            response: |response| downcast::<N::Response>(response).into(),
            coverage: |world| world.typed::<N, O>().observer.coverage(),
            policy,
            pool: None,
            calls: Vec::new(),
            busy: 0,
            alarms: Vec::new(),
            threads: BTreeMap::new(),
            ready: VecDeque::new(),
        }
    }

    /// Replaces the retry policy of the clients by these rules.
    pub fn set_retries(&mut self, rules: Retries, seed: Seed) {
        self.policy = Policy { attempt: rules.timeout, ..Policy::once(rules.longest()) };
        self.pool = Some(Pool::new(rules, seed.stream("retries")));
    }

    /// Continues the run with the randomness of another seed: that of nodes, links, disks and
    /// clients. Timers that are set and messages in transit keep their times.
    pub fn reseed(&mut self, seed: Seed) {
        self.world.reseed(seed);
        if let Some(pool) = &mut self.pool {
            pool.rng = seed.stream("retries");
        }
    }

    /// Returns how often interesting states were reached.
    pub fn coverage(&self) -> CoverageCounters {
        (self.coverage)(&self.world)
    }

    fn duration(&self) -> Duration {
        Duration::from_nanos(self.world.now().0)
    }

    /// Carries out the caller's decision for `thread`.
    fn carry_out(&mut self, thread: usize, next: NextAction) {
        match next {
            NextAction::Send { to, request, until } => self.send(thread, to, request, until.into()),
            NextAction::Wait { until } => {
                self.abandon(thread);
                self.wake(thread, until.into());
            }
            NextAction::Finish(outcome) => self.finish(thread, outcome),
        }
    }

    fn send(&mut self, thread: usize, to: NodeId, request: Request, until: Nanos) {
        let Some(request) = (self.request)(request) else {
            let why = "the target does not support this API".to_owned();
            return self.finish(thread, Outcome::Refused(why));
        };
        self.abandon(thread);
        let token = self.world.submit(to, request);
        self.threads.insert(token, thread);
        if let Some(call) = &mut self.calls[thread] {
            (call.token, call.node) = (Some(token), to);
        }
        self.wake(thread, until);
    }

    /// Abandons the current attempt, if there is one.
    fn abandon(&mut self, thread: usize) {
        let Some(call) = &mut self.calls[thread] else { return };
        if let Some(token) = call.token.take()
            && self.threads.remove(&token).is_some()
        {
            self.world.forget(call.node, token);
        }
    }

    fn wake(&mut self, thread: usize, until: Nanos) {
        if let Some(call) = &mut self.calls[thread] {
            call.until = until;
        }
        if until < self.alarms[thread] {
            self.alarms[thread] = until;
            self.world.wake_at(until, thread as u64);
        }
    }

    fn finish(&mut self, thread: usize, outcome: Outcome) {
        self.abandon(thread);
        self.busy -= usize::from(self.calls[thread].take().is_some());
        self.ready.push_back(ClusterEvent::Completed { thread, outcome });
    }

    /// Reports the result of an attempt to the caller of `thread`.
    fn report(&mut self, thread: usize, event: Event) {
        let now = self.duration();
        if let Some(call) = &mut self.calls[thread] {
            if let Some(pool) = self.pool.as_mut().filter(|_| call.token.is_some()) {
                match &event {
                    Event::Answered(it) if error_of(it).is_none() => pool.succeed(call.node),
                    _ => call.caller.set_pause(pool.fail(call.node, call.caller.attempts(), now)),
                }
            }
            let next = call.caller.on(event, now);
            self.carry_out(thread, next);
        }
    }

    fn end_attempt(&mut self, token: Token, event: Event) {
        if let Some(thread) = self.threads.remove(&token) {
            self.report(thread, event);
        }
    }

    fn on_alarm(&mut self, thread: usize) {
        let now = self.world.now();
        if thread >= self.calls.len() || now < self.alarms[thread] {
            return;
        }
        self.alarms[thread] = Nanos::NEVER;
        match &self.calls[thread] {
            Some(call) if call.until > now => self.wake(thread, call.until),
            Some(_) => self.report(thread, Event::Wake),
            None => {}
        }
    }

    /// Begins an operation on a thread, as a client of `node`. If the thread is busy, the new
    /// operation replaces the old one.
    pub fn begin(&mut self, thread: usize, node: NodeId, request: Request) {
        if thread >= THREADS_MAX {
            let outcome =
                Outcome::Refused(format!("too many client threads: the maximum is {THREADS_MAX}"));
            self.ready.push_back(ClusterEvent::Completed { thread, outcome });
            return;
        }
        if thread >= self.calls.len() {
            self.calls.resize_with(thread + 1, || None);
            self.alarms.resize(thread + 1, Nanos::NEVER);
        }
        self.abandon(thread);
        let now = self.duration();
        if let Some(Err(why)) = self.pool.as_mut().map(|pool| pool.admit(node, self.busy, now)) {
            return self.finish(thread, Outcome::Refused(why));
        }
        self.busy += usize::from(self.calls[thread].is_none());
        let (caller, next) = ClientOperation::start(self.policy, node, request, now);
        self.calls[thread] = Some(Call { caller, node, token: None, until: Nanos::NEVER });
        self.carry_out(thread, next);
    }

    /// Runs the simulation until something happens or until the time `until`, whichever is first.
    /// Returns `None` if nothing has happened by `until`.
    pub fn poll(&mut self, until: Nanos) -> Result<Option<ClusterEvent>, Stop> {
        loop {
            if let Some(event) = self.ready.pop_front() {
                return Ok(Some(event));
            }
            match self.world.poll(until)? {
                None => return Ok(None),
                Some(Output::Response { token, response, .. }) => {
                    self.end_attempt(token, Event::Answered((self.response)(response)));
                }
                Some(Output::Refused { token, .. }) => {
                    self.end_attempt(token, Event::Refused("connection refused".to_owned()));
                }
                Some(Output::Lost { token, .. }) => {
                    self.end_attempt(token, Event::Lost("connection lost".to_owned()));
                }
                Some(Output::Wake(thread)) => self.on_alarm(thread as usize),
                Some(Output::Stopped { node, why }) => {
                    return Ok(Some(ClusterEvent::Stopped { node, why }));
                }
            }
        }
    }
}

impl Deref for Cluster {
    type Target = Simulation;

    fn deref(&self) -> &Simulation {
        &self.world
    }
}

impl DerefMut for Cluster {
    fn deref_mut(&mut self) -> &mut Simulation {
        &mut self.world
    }
}
