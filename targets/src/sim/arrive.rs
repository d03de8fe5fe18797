//! Delivers events to the nodes: boots, messages, timers and requests.
//!
//! A node that is down receives nothing, and a paused one receives its inputs when it resumes.
//! When a message reaches the end of its link, the link is checked again, because it may have
//! been cut or held in the meantime.

use super::event::{Envelope, Event, Output, ProcessEvent, Stop, Token};
use super::message_log::Fate;
use super::network::Gate;
use super::node_host::{BACKLOG_MAX, ProcessState};
use super::time::Nanos;
use super::timers::TimerCheck;
use super::trace::EventKind;
use super::world::Simulation;
use crate::erased::{AnyInput, AnyTimer, Payload};
use crate::node::RequestId;

impl Simulation {
    pub(super) fn boot(&mut self, node: usize) -> Result<(), Stop> {
        let host = &mut self.hosts[node];
        let journal = host.disk.durable().to_vec();
        let records = journal.len() as u64;
        if let Err(why) = self.nodes.boot(node, host.config.clone(), journal) {
            host.state = ProcessState::Down;
            self.report_stop(node, why);
            return Ok(());
        }
        host.state = ProcessState::Running;
        self.record(EventKind::Boot, node, records, None);
        if let Err(violation) = self.nodes.observe(node, self.now, &self.hosts) {
            // The caller may ignore the violation and continue.
            self.schedule(node, Nanos::ZERO, ProcessEvent::Start);
            return Err(violation.into());
        }
        self.step(node, AnyInput::Start)
    }

    /// Handles a message that has reached the end of its link.
    pub(super) fn arrive(&mut self, envelope: Envelope) -> Result<(), Stop> {
        let Envelope { from, to, number, .. } = envelope;
        let gate = self.network.gate(from, to);
        let waits = match gate {
            Gate::Open if self.hosts[to].server.is_some() && self.hosts[to].is_up() => {
                self.enqueue(to, Event::Message(envelope));
                return Ok(());
            }
            Gate::Open if self.hosts[to].state == ProcessState::Running => {
                return self.deliver(envelope);
            }
            Gate::Open => self.hosts[to].is_up() && self.queue_input(to, Event::Message(envelope)),
            Gate::Held => self.network.hold(from, to, envelope),
            Gate::Cut => false,
        };
        if waits {
            self.trace.record(self.now, EventKind::Hold, Some(from), Some(to), number, None);
        } else {
            let kind = if gate == Gate::Cut { EventKind::Cut } else { EventKind::Drop };
            self.lose(kind, from, to, number);
        }
        Ok(())
    }

    /// Records the loss of a message.
    pub(super) fn lose(&mut self, kind: EventKind, from: usize, to: usize, number: u64) {
        let outcome = match kind {
            EventKind::Cut => Fate::Cut,
            EventKind::Lose => Fate::Lost,
            _ => Fate::Dropped,
        };
        self.counts.lost += 1;
        self.message_log.end(number, self.now, outcome);
        self.trace.record(self.now, kind, Some(from), Some(to), number, None);
    }

    pub(super) fn deliver(&mut self, envelope: Envelope) -> Result<(), Stop> {
        let Envelope { from, to, number, message } = envelope;
        let now = self.now;
        self.message_log.end(number, now, Fate::Delivered);
        self.trace.record(now, EventKind::Deliver, Some(to), Some(from), number, Some(&message));
        self.step(to, AnyInput::Message(self.hosts[from].config.id, message))
    }

    pub(super) fn timer_due(
        &mut self,
        node: usize,
        ticket: u64,
        timer: AnyTimer,
    ) -> Result<(), Stop> {
        let host = &mut self.hosts[node];
        if host.is_paused() {
            // An earlier input in the backlog may still cancel the timer when the node resumes. A
            // timer has only one event in the queue, so these need no limit.
            host.backlog.push_back(Event::Timer { node, ticket, timer });
            return Ok(());
        }
        let (clock, count) = (host.clock, host.clock.count(self.now));
        match host.timers.check(&timer, ticket, count, |deadline| clock.when(deadline)) {
            TimerCheck::Stale => {}
            TimerCheck::Later(at) => self.queue.push(at, Event::Timer { node, ticket, timer }),
            TimerCheck::Fire => self.expire(node, ticket, timer)?,
        }
        Ok(())
    }

    pub(super) fn force_timer(&mut self, node: usize, timer: AnyTimer) -> Result<(), Stop> {
        if !self.hosts[node].is_paused() {
            return self.expire(node, 0, timer);
        }
        let (incarnation, event) = (self.hosts[node].incarnation, ProcessEvent::Fire(timer));
        self.queue_input(node, Event::Process { node, incarnation, event });
        Ok(())
    }

    fn expire(&mut self, node: usize, ticket: u64, timer: AnyTimer) -> Result<(), Stop> {
        self.record(EventKind::Timer, node, ticket, Some(&timer));
        self.step(node, AnyInput::Timer(timer))
    }

    pub(super) fn request(
        &mut self,
        node: usize,
        token: Token,
        request: Payload,
    ) -> Result<(), Stop> {
        if !self.hosts[node].is_up() {
            self.answer(node, Output::Refused { token, node: self.hosts[node].config.id });
            return Ok(());
        }
        self.hosts[node].open.insert(token);
        if self.hosts[node].server.is_some() {
            self.enqueue(node, Event::Request { node, token, request });
        } else if self.hosts[node].is_paused() {
            self.queue_input(node, Event::Request { node, token, request });
        } else {
            self.serve(node, token, request)?;
        }
        Ok(())
    }

    pub(super) fn serve(
        &mut self,
        node: usize,
        token: Token,
        request: Payload,
    ) -> Result<(), Stop> {
        self.record(EventKind::Request, node, token.0, Some(&request));
        self.step(node, AnyInput::Request(RequestId(token.0), request))
    }

    /// Queues an input for a paused node. Returns `false` if there is no room and it is lost.
    fn queue_input(&mut self, node: usize, event: Event) -> bool {
        let backlog = &mut self.hosts[node].backlog;
        let has_room = backlog.len() < BACKLOG_MAX;
        if has_room {
            backlog.push_back(event);
        }
        has_room
    }

    /// Resumes a paused node, which handles its backlog in order.
    pub(super) fn resumed(&mut self, node: usize) -> Result<(), Stop> {
        if self.hosts[node].state != ProcessState::Resuming {
            return Ok(());
        }
        self.hosts[node].state = ProcessState::Running;
        self.release(node);
        // A step may kill the node, which also clears its backlog.
        while let Some(event) = self.hosts[node].backlog.pop_front() {
            let checked = match event {
                Event::Message(envelope) => self.deliver(envelope),
                Event::Request { node, token, request } => self.serve(node, token, request),
                event => self.handle(event),
            };
            if checked.is_err() && !self.hosts[node].backlog.is_empty() {
                // The caller may ignore the violation and continue.
                self.plan_resume(node);
            }
            checked?;
        }
        Ok(())
    }
}
