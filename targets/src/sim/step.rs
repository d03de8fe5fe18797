//! Executes one step of a node and carries out its effects.
//!
//! Timers are started at once. Records are also written to the disk at once (not synced), even if
//! earlier effects still wait; this can only make more records survive. Messages and replies keep
//! their order and wait until a preceding sync has ended. A sync covers everything that was written
//! when it began, so all effects that queue up during one sync are released together by the next:
//! group commit.

use super::disk::{DiskError, WAITING_MAX};
use super::event::{Envelope, Event, Output, ProcessEvent, Stop, Token};
use super::network::SendResult;
use super::node_host::Waiting;
use super::time::Nanos;
use super::trace::EventKind;
use super::world::Simulation;
use crate::erased::{AnyEffect, AnyInput, AnyTimer, Outgoing, Payload};
use crate::node::{NodeId, RequestId};
use std::time::Duration;

impl Simulation {
    /// Passes an input to a node, if it is running.
    pub(super) fn step(&mut self, node: usize, input: AnyInput) -> Result<(), Stop> {
        self.counts.events += 1;
        let mut effects = std::mem::take(&mut self.effects);
        let records_roles = self.trace.keeps_payloads() || self.message_log.limit > 0;
        let before = if records_roles { self.nodes.status(node) } else { None };
        let checked = self.nodes.step(node, self.now, &mut self.hosts, input, &mut effects);
        if let Some(before) = before
            && let Some(status) = self.nodes.status(node)
            && (&before.role, before.term) != (&status.role, status.term)
        {
            let id = self.hosts[node].config.id;
            self.trace.role_change(self.now, id, &status);
            self.message_log.role_change(self.now, id, status);
        }
        for effect in effects.drain(..) {
            if let Err(error) = self.carry_out(node, effect) {
                self.disk_failed(node, &error);
                break;
            }
        }
        self.effects = effects;
        Ok(checked?)
    }

    fn carry_out(&mut self, node: usize, effect: AnyEffect) -> Result<(), DiskError> {
        let host = &mut self.hosts[node];
        match effect {
            AnyEffect::SetTimer(timer, after) => self.set_timer(node, timer, after),
            AnyEffect::CancelTimer(timer) => host.timers.cancel(&timer),
            AnyEffect::Append(record) => host.disk.append(record)?,
            AnyEffect::Rewrite(records) => {
                host.disk.replace(records)?;
                self.barrier(node);
            }
            AnyEffect::Sync => self.barrier(node),
            AnyEffect::Send(outgoing) if host.waiting.is_empty() => self.transmit(node, outgoing),
            AnyEffect::Send(_) if host.waiting.len() >= WAITING_MAX => {
                return Err(DiskError::TooSlow);
            }
            AnyEffect::Send(outgoing) => host.waiting.push_back(Waiting::Send(outgoing)),
        }
        Ok(())
    }

    fn set_timer(&mut self, node: usize, timer: AnyTimer, after: Duration) {
        let host = &mut self.hosts[node];
        let deadline = host.clock.count(self.now) + Nanos::from(after);
        let when = host.clock.when(deadline).max(self.now);
        if let Some(ticket) = host.timers.set(&timer, deadline, when)
            && self.setup.timers
        {
            self.queue.push(when, Event::Timer { node, ticket, timer });
        }
    }

    /// Makes later effects wait until everything written so far is durable.
    fn barrier(&mut self, node: usize) {
        let host = &mut self.hosts[node];
        let written = host.disk.written;
        if host.waiting.is_empty() && host.disk.is_synced(written) {
            return;
        }
        host.waiting.push_back(Waiting::Barrier(written));
        self.begin_sync(node);
    }

    /// Begins a sync, unless one is running.
    fn begin_sync(&mut self, node: usize) {
        let disk = &mut self.hosts[node].disk;
        if disk.syncing.is_none() {
            let (duration, written) = (disk.begin_sync(), disk.written);
            self.record(EventKind::Sync, node, written, None);
            self.schedule(node, duration, ProcessEvent::Synced);
        }
    }

    /// Handles the end of a node's running sync.
    pub(super) fn synced(&mut self, node: usize) {
        match self.hosts[node].disk.end_sync() {
            Ok(false) => return,
            Ok(true) => {}
            Err(error) => return self.disk_failed(node, &error),
        }
        self.counts.events += 1;
        self.counts.syncs += 1;
        self.record(EventKind::Synced, node, 0, None);
        if !self.hosts[node].is_paused() {
            self.release(node);
        }
    }

    /// Carries out the effects that no longer have to wait, and begins the next sync if
    /// necessary.
    pub(super) fn release(&mut self, node: usize) {
        while let Some(waiting) = self.hosts[node].waiting.pop_front() {
            match waiting {
                Waiting::Send(outgoing) => self.transmit(node, outgoing),
                Waiting::Barrier(written) if self.hosts[node].disk.is_synced(written) => {}
                Waiting::Barrier(written) => {
                    self.hosts[node].waiting.push_front(Waiting::Barrier(written));
                    return self.begin_sync(node);
                }
            }
        }
    }

    fn transmit(&mut self, node: usize, outgoing: Outgoing) {
        match outgoing {
            Outgoing::Message(to, message) => self.send(node, to, message),
            Outgoing::Reply(id, response) => self.reply(node, id, response),
        }
    }

    fn send(&mut self, from: usize, to: NodeId, message: Payload) {
        let number = self.counts.sent;
        self.counts.sent += 1;
        let Some(to) = self.index(to) else {
            self.counts.lost += 1;
            self.record(EventKind::Drop, from, number, Some(&message));
            return;
        };
        self.trace.record(self.now, EventKind::Send, Some(from), Some(to), number, Some(&message));
        let ids = (self.hosts[from].config.id, self.hosts[to].config.id);
        self.message_log.send(number, ids.0, ids.1, self.now, &message);
        match self.network.send(from, to, self.now) {
            SendResult::Arrives { at, again } if self.omitted != Some(number) => {
                let (now, envelope) = (self.now, Envelope { from, to, number, message });
                if let Some(again) = again {
                    self.trace.record(now, EventKind::Double, Some(from), Some(to), number, None);
                    self.queue.push(again, Event::Message(envelope.clone()));
                }
                self.queue.push(at, Event::Message(envelope));
            }
            SendResult::Cut => self.lose(EventKind::Cut, from, to, number),
            _ => self.lose(EventKind::Lose, from, to, number),
        }
    }

    fn reply(&mut self, node: usize, id: RequestId, response: Payload) {
        let token = Token(id.0);
        if !self.hosts[node].open.remove(&token) {
            self.counts.strays += 1;
            self.record(EventKind::Stray, node, id.0, Some(&response));
            return;
        }
        self.record(EventKind::Reply, node, id.0, Some(&response));
        let node_id = self.hosts[node].config.id;
        self.answer(node, Output::Response { token, node: node_id, response });
    }

    /// Stops a node after an error of its disk.
    fn disk_failed(&mut self, node: usize, error: &DiskError) {
        let disk = &mut self.hosts[node].disk;
        let lost = match error {
            DiskError::SyncFailed => disk.sync_failed(),
            DiskError::Full | DiskError::TooSlow => disk.on_crash(),
        };
        self.die(node, lost);
        self.report_stop(node, error.to_string());
    }

    /// Handles the death of a node, which also ends its open requests.
    pub(super) fn die(&mut self, node: usize, lost: usize) {
        self.counts.deaths += 1;
        self.record(EventKind::Crash, node, lost as u64, None);
        let id = self.hosts[node].config.id;
        for token in self.hosts[node].die() {
            self.answer(node, Output::Lost { token, node: id });
        }
        self.nodes.kill(node);
        if let Err(violation) = self.nodes.observe(node, self.now, &self.hosts) {
            self.stop = Some(violation.into());
        }
    }
}
