//! Executes one step of a node and carries out its effects.
//!
//! Timers are started at once. Records are also written to the disk at once (not synced), even if
//! earlier effects still wait; this can only make more records survive. Messages and replies keep
//! their order and wait until a preceding sync has ended. A sync covers everything that was written
//! when it began, so all effects that queue up during one sync are released together by the next:
//! group commit.

use super::disk::DiskError;
use super::disk::WAITING_MAX;
use super::event::{Event, Output, Stop, Token};
use super::message_log::MessageOutcome;
use super::network::SendResult;
use super::node_host::{Pause, Waiting};
use super::observe::{NodeEvent, Observer, View};
use super::time::Nanos;
use super::trace::EventKind;
use super::world::World;
use crate::node::{Context, Effect, Input, Node, NodeId, RequestId};
use std::time::Duration;

impl<N: Node, O: Observer<N>> World<N, O> {
    /// Passes an input to a node, if it is running.
    pub(super) fn step(&mut self, node: usize, input: Input<N>) -> Result<(), Stop> {
        let id = self.hosts[node].config.id;
        let view = View { now: self.now, hosts: &self.hosts };
        self.observer.before(&view, id, &input);
        let host = &mut self.hosts[node];
        let Some(state) = host.node.as_mut() else { return Ok(()) };
        let mut effects = std::mem::take(&mut self.effects);
        let time = host.clock.read(self.now);
        let records_roles = self.trace.keeps_payloads() || self.message_log.is_enabled();
        let before = records_roles.then(|| state.status());
        Context::run(time, &mut host.rng, &mut effects, |cx| state.step(input, cx));
        if let Some(before) = before {
            let status = state.status();
            if (&before.role, before.term) != (&status.role, status.term) {
                if self.trace.keeps_payloads() {
                    let role = status.role.clone();
                    self.trace.add_detail(self.now, EventKind::Role, node, status.term, role);
                }
                self.message_log.role_change(self.now, id, status);
            }
        }
        self.counts.steps += 1;
        let checked = self.notify_observer(node, &NodeEvent::Stepped(&effects));
        for effect in effects.drain(..) {
            if let Err(error) = self.carry_out(node, effect) {
                self.disk_failed(node, &error);
                break;
            }
        }
        self.effects = effects;
        checked
    }

    fn carry_out(&mut self, node: usize, effect: Effect<N>) -> Result<(), DiskError> {
        let host = &mut self.hosts[node];
        match effect {
            Effect::SetTimer { timer, after } => self.set_timer(node, timer, after),
            Effect::CancelTimer(timer) => host.timers.cancel(&timer),
            Effect::Append(record) => host.disk.append(record)?,
            Effect::Rewrite(records) => {
                host.disk.replace(records)?;
                self.barrier(node);
            }
            Effect::Sync => self.barrier(node),
            Effect::Send { to, message } if host.waiting.is_empty() => {
                self.send(node, to, message);
            }
            Effect::Send { to, message } => self.wait(node, Waiting::Send { to, message })?,
            Effect::Reply { id, response } if host.waiting.is_empty() => {
                self.reply(node, id, response);
            }
            Effect::Reply { id, response } => {
                self.wait(node, Waiting::Reply { id, response })?;
            }
        }
        Ok(())
    }

    /// Queues an effect that has to wait for the disk.
    fn wait(&mut self, node: usize, effect: Waiting<N>) -> Result<(), DiskError> {
        let waiting = &mut self.hosts[node].waiting;
        if waiting.len() >= WAITING_MAX {
            return Err(DiskError::TooSlow);
        }
        waiting.push_back(effect);
        Ok(())
    }

    fn set_timer(&mut self, node: usize, timer: N::Timer, after: Duration) {
        let host = &mut self.hosts[node];
        let deadline = host.clock.count(self.now) + Nanos::from(after);
        let when = host.clock.when(deadline).max(self.now);
        if let Some(ticket) = host.timers.set(&timer, deadline, when)
            && self.timers
        {
            self.queue.push(when, Event::Timer { node, ticket, timer });
        }
    }

    /// Makes later effects wait until everything written so far is durable.
    fn barrier(&mut self, node: usize) {
        let host = &mut self.hosts[node];
        let written = host.disk.written();
        if host.waiting.is_empty() && host.disk.is_synced(written) {
            return;
        }
        host.waiting.push_back(Waiting::Barrier(written));
        if !host.disk.is_syncing() {
            self.begin_sync(node);
        }
    }

    fn begin_sync(&mut self, node: usize) {
        let host = &mut self.hosts[node];
        let duration = host.disk.begin_sync();
        let (written, incarnation) = (host.disk.written(), host.incarnation);
        self.trace.record(self.now, EventKind::Sync, Some(node), None, written, None);
        self.queue.push(self.now + duration, Event::Synced { node, incarnation });
    }

    /// Handles the end of a node's running sync.
    pub(super) fn synced(&mut self, node: usize, incarnation: u32) -> Result<(), Stop> {
        let host = &mut self.hosts[node];
        if host.incarnation != incarnation {
            return Ok(());
        }
        match host.disk.end_sync() {
            Ok(false) => return Ok(()),
            Ok(true) => {}
            Err(error) => {
                self.disk_failed(node, &error);
                return self.stop.take().map_or(Ok(()), Err);
            }
        }
        self.counts.events += 1;
        self.counts.syncs += 1;
        self.trace.record(self.now, EventKind::Synced, Some(node), None, 0, None);
        if self.hosts[node].pause == Pause::Running {
            self.release(node);
        }
        Ok(())
    }

    /// Carries out the effects that no longer have to wait, and begins the next sync if
    /// necessary.
    pub(super) fn release(&mut self, node: usize) {
        while let Some(waiting) = self.hosts[node].waiting.pop_front() {
            match waiting {
                Waiting::Send { to, message } => self.send(node, to, message),
                Waiting::Reply { id, response } => self.reply(node, id, response),
                Waiting::Barrier(written) if self.hosts[node].disk.is_synced(written) => {}
                Waiting::Barrier(written) => {
                    self.hosts[node].waiting.push_front(Waiting::Barrier(written));
                    if !self.hosts[node].disk.is_syncing() {
                        self.begin_sync(node);
                    }
                    break;
                }
            }
        }
    }

    pub(super) fn send(&mut self, from: usize, to: NodeId, message: N::Message) {
        let number = self.counts.sent;
        self.counts.sent += 1;
        let Some(to) = self.index(to) else {
            self.counts.lost += 1;
            self.trace.record(self.now, EventKind::Drop, Some(from), None, number, Some(&message));
            return;
        };
        self.trace.record(self.now, EventKind::Send, Some(from), Some(to), number, Some(&message));
        let ids = (self.hosts[from].config.id, self.hosts[to].config.id);
        self.message_log.send(number, ids.0, ids.1, self.now, &message);
        match self.network.send(from, to, self.now) {
            SendResult::Arrives { at, again } => {
                if let Some(again) = again {
                    self.trace.record(
                        self.now,
                        EventKind::Double,
                        Some(from),
                        Some(to),
                        number,
                        None,
                    );
                    let message = message.clone();
                    self.queue.push(again, Event::Deliver { from, to, number, message });
                }
                self.queue.push(at, Event::Deliver { from, to, number, message });
            }
            lost => {
                let (kind, outcome) = match lost {
                    SendResult::Cut => (EventKind::Cut, MessageOutcome::Cut),
                    _ => (EventKind::Lose, MessageOutcome::Lost),
                };
                self.counts.lost += 1;
                self.message_log.end(number, self.now, outcome);
                self.trace.record(self.now, kind, Some(from), Some(to), number, None);
            }
        }
    }

    fn reply(&mut self, node: usize, id: RequestId, response: N::Response) {
        let token = Token(id.0);
        if !self.hosts[node].close(token) {
            self.counts.strays += 1;
            self.trace.record(self.now, EventKind::Stray, Some(node), None, id.0, Some(&response));
            return;
        }
        self.trace.record(self.now, EventKind::Reply, Some(node), None, id.0, Some(&response));
        let node_id = self.hosts[node].config.id;
        self.answer(node, Output::Response { token, node: node_id, response });
    }

    /// Stops a node after an error of its disk.
    fn disk_failed(&mut self, node: usize, error: &DiskError) {
        let disk = &mut self.hosts[node].disk;
        let lost = match error {
            DiskError::SyncFailed => disk.sync_failed(),
            DiskError::Full | DiskError::TooSlow | DiskError::Corrupt { .. } => disk.on_crash(),
        };
        self.die(node, lost);
        self.report_stop(node, error.to_string());
    }

    /// Handles the death of a node, which also ends its open requests.
    pub(super) fn die(&mut self, node: usize, lost: usize) {
        self.counts.deaths += 1;
        self.trace.record(self.now, EventKind::Crash, Some(node), None, lost as u64, None);
        let id = self.hosts[node].config.id;
        for token in self.hosts[node].die() {
            self.answer(node, Output::Lost { token, node: id });
        }
        if let Err(stop) = self.notify_observer(node, &NodeEvent::Died) {
            self.stop = Some(stop);
        }
    }
}
