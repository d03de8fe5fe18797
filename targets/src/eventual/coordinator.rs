//! Coordinates client operations: quorums, stand-ins and read repair.
//!
//! (`DeCandia` et al. 2007, sections 4.5, 4.6 and 5.) A read asks all homes and answers when R
//! have replied. When the others have replied too, outdated homes are sent the missing data (read
//! repair). A write goes to all homes and is acknowledged when W have it on disk. If a home is
//! suspected of having failed or does not answer in time, the next node of the ring replaces it
//! and stores the data as a hint (sloppy quorum). A home and its stand-in count as one.

use super::cell::Cell;
use super::clock::Stamp;
use super::message::{Key, Message, OperationId, Timer};
use super::token::Token;
use super::update::{self, Plan, UpdateContext};
use super::{Eventual, OPERATIONS_MAX};
use crate::api::kv::Session;
use crate::api::store::{Op, Request, Response};
use crate::bugs::Bug;
use crate::node::{Context, NodeId, RequestId};
use crate::sessions::RequestStatus;
use std::collections::{BTreeMap, BTreeSet};

/// An operation in progress.
#[derive(Clone, Debug)]
pub(super) struct Operation {
    id: RequestId,
    op: Op,
    session: Option<Session>,
    token: Option<Token>,
    key: Key,
    read_quorum: usize,
    write_quorum: usize,
    phase: Phase,
}

#[derive(Clone, Debug)]
enum Phase {
    Reading(ReadState),
    Writing(WriteState),
}

/// The state of a read: the nodes that were asked, and their replies.
#[derive(Clone, Debug, Default)]
struct ReadState {
    asked: BTreeSet<NodeId>,
    replies: BTreeMap<NodeId, Option<Cell>>,
    answered: bool,
}

/// The state of a write: the update, and the nodes that have it.
#[derive(Clone, Debug)]
struct WriteState {
    cell: Cell,
    /// Stand-ins, each with the home that it replaces.
    stand_ins: BTreeMap<NodeId, NodeId>,
    /// Homes that have the update, themselves or through a stand-in.
    done: BTreeSet<NodeId>,
    /// The nodes that have acknowledged the update.
    acknowledged_by: BTreeSet<NodeId>,
}

/// An update that was acknowledged to its client.
#[derive(Clone, Debug)]
pub struct AcknowledgedUpdate {
    /// The key.
    pub key: Key,
    /// The update.
    pub cell: Cell,
    /// The write quorum.
    pub quorum: usize,
    /// The nodes that have acknowledged the update.
    pub acknowledged_by: BTreeSet<NodeId>,
}

impl ReadState {
    /// Returns the number of replies that count. A node that is neither a home nor has a hint for
    /// one knows nothing about the key, not even that it does not exist.
    fn valid_replies(&self, homes: &[NodeId]) -> usize {
        self.replies.iter().filter(|(node, cell)| cell.is_some() || homes.contains(node)).count()
    }

    fn merged(&self) -> Option<Cell> {
        let mut cells = self.replies.values().flatten();
        let mut merged = cells.next()?.clone();
        cells.for_each(|cell| merged.merge(cell));
        Some(merged)
    }
}

fn definite(reason: impl Into<String>) -> Response {
    Response::Error { definite: true, reason: reason.into() }
}

impl Eventual {
    pub(super) fn on_request(
        &mut self,
        id: RequestId,
        request: Request,
        cx: &mut Context<'_, Eventual>,
    ) {
        match self.plan(id, request) {
            Ok((mut operation, Plan::Update)) => {
                let cell = self.create_update(&mut operation, None, cx);
                self.begin_write(operation, cell, cx);
            }
            Ok((operation, _)) => self.begin_read(operation, cx),
            Err(reason) => cx.reply(id, definite(reason)),
        }
    }

    /// Returns the requested operation and its first step, or the reason for a refusal.
    fn plan(&self, id: RequestId, request: Request) -> Result<(Operation, Plan), String> {
        let Request { op, session, token, read_quorum, write_quorum } = request;
        if self.operations.len() >= OPERATIONS_MAX {
            return Err(format!("too many open operations ({OPERATIONS_MAX})"));
        }
        let quorum = |name: &str, requested: Option<u16>, default: usize| match requested {
            Some(quorum) if !(1..=self.options.replicas).contains(&quorum.into()) => {
                Err(format!("{name} must be from 1 to {}", self.options.replicas))
            }
            requested => Ok(requested.map_or(default, usize::from)),
        };
        let read_quorum = quorum("read-quorum", read_quorum, self.options.read_quorum)?;
        let write_quorum = quorum("write-quorum", write_quorum, self.options.write_quorum)?;
        let token = token.map(|text| Token::parse(&text)).transpose()?;
        let plan = match update::plan(&op, self.options.resolve) {
            Plan::Refuse(reason) => return Err(reason.to_owned()),
            // A retry repeats the update that was issued, whatever a new read would return.
            Plan::ReadThenUpdate if self.was_issued(&op, session) => Plan::Update,
            plan => plan,
        };
        let (key, phase) = (update::key_of(&op), Phase::Reading(ReadState::default()));
        let operation = Operation { id, op, session, token, key, read_quorum, write_quorum, phase };
        Ok((operation, plan))
    }

    fn was_issued(&self, op: &Op, session: Option<Session>) -> bool {
        session.is_some_and(|session| self.status_of(op, session) != RequestStatus::New)
    }

    fn status_of(&self, op: &Op, session: Session) -> RequestStatus<'_, Cell> {
        // The bug: increments are not remembered.
        if self.config.has(Bug::CounterDoubleMerge) && matches!(op, Op::Increment { .. }) {
            return RequestStatus::New;
        }
        self.issued.sessions.look_up(session)
    }

    /// Returns the update of an operation: a new one, or the one from an earlier attempt.
    fn create_update(
        &mut self,
        operation: &mut Operation,
        found: Option<&Cell>,
        cx: &mut Context<'_, Eventual>,
    ) -> Result<Cell, Response> {
        if let Some(session) = operation.session {
            match self.status_of(&operation.op, session) {
                RequestStatus::New => {}
                RequestStatus::Answered(cell) => {
                    let cell = cell.clone();
                    self.record_state("a retry reused its update");
                    return Ok(cell);
                }
                RequestStatus::Superseded | RequestStatus::Expired => {
                    let reason = "the request may have been executed before".to_owned();
                    return Err(Response::Error { definite: false, reason });
                }
            }
        }
        let token = operation.token.as_ref().filter(|_| self.uses_tokens());
        let stamp = self.stamp_above(token, cx);
        let context = UpdateContext {
            resolve: self.options.resolve,
            node: self.config.id,
            stamp,
            found,
            own: self.issued.own.get(&operation.key),
            token,
        };
        let cell = context.update(&operation.op).map_err(definite)?;
        self.issue(operation.session, &operation.key, &cell, cx);
        Ok(cell)
    }

    /// Returns a timestamp above everything that a session has seen.
    fn stamp_above(&mut self, token: Option<&Token>, cx: &Context<'_, Eventual>) -> Stamp {
        // The bug: the clock's reading is used as it is.
        if self.config.has(Bug::ClockSkewLww) {
            return Stamp { time: self.now(cx).0, node: self.config.id.0 };
        }
        if let Some(token) = token {
            self.clock.observe(token.latest());
        }
        self.stamp(cx)
    }

    fn uses_tokens(&self) -> bool {
        !self.config.has(Bug::NonMonotonicSession)
    }

    /// Returns the id of the next operation.
    pub(super) fn next_id(&mut self) -> OperationId {
        self.number += 1;
        OperationId { boot: self.boots, number: self.number }
    }

    fn begin_read(&mut self, operation: Operation, cx: &mut Context<'_, Eventual>) {
        let id = self.next_id();
        let homes = self.homes(&operation.key);
        let mut asked: Vec<NodeId> = if self.options.sloppy {
            let mut alive = self.ring.walk(&operation.key);
            alive.retain(|node| self.detector.is_alive(*node));
            alive.truncate(homes.len());
            alive
        } else {
            Vec::new()
        };
        // If too few nodes are alive, asks suspected homes as well: they may be alive.
        for home in homes.iter().copied() {
            if asked.len() < homes.len() && !asked.contains(&home) {
                asked.push(home);
            }
        }
        let key = operation.key.clone();
        let reading = ReadState { asked: asked.iter().copied().collect(), ..ReadState::default() };
        let phase = Phase::Reading(reading);
        self.operations.insert(id.number, Operation { phase, ..operation });
        self.rearm(Timer::SlowReplicas(id.number), cx);
        self.rearm(Timer::Deadline(id.number), cx);
        for node in asked {
            self.send(node, Message::Get { id, key: key.clone() }, cx);
        }
    }

    pub(super) fn on_get_response(
        &mut self,
        from: NodeId,
        id: OperationId,
        cell: Option<Cell>,
        cx: &mut Context<'_, Eventual>,
    ) {
        if id.boot != self.boots {
            return;
        }
        let Some(mut operation) = self.operations.remove(&id.number) else { return };
        let homes = self.homes(&operation.key);
        let Phase::Reading(reading) = &mut operation.phase else {
            self.operations.insert(id.number, operation);
            return;
        };
        if let Some(cell) = &cell {
            // A write that follows this read must be newer than what it returns.
            self.clock.observe(cell.latest());
        }
        reading.replies.insert(from, cell);
        let enough = reading.valid_replies(&homes) >= operation.read_quorum && !reading.answered;
        let merged = enough.then(|| reading.merged());
        match merged {
            Some(merged) if self.is_recent_enough(&operation, merged.as_ref()) => {
                self.on_read_quorum(id.number, operation, merged.as_ref(), cx);
            }
            Some(_) => {
                self.record_state("replicas were behind a session");
                self.operations.insert(id.number, operation);
            }
            None => self.continue_read(id.number, operation, cx),
        }
    }

    /// Checks whether the data found is recent enough for the session.
    fn is_recent_enough(&self, operation: &Operation, merged: Option<&Cell>) -> bool {
        let token = operation.token.as_ref().filter(|_| self.uses_tokens());
        let Some(version) = token.and_then(|token| token.get(&operation.key.name)) else {
            return true;
        };
        operation.key.kind != super::Kind::Register
            || merged.is_some_and(|cell| cell.is_at_least(version))
    }

    /// Handles the replies of a read quorum.
    fn on_read_quorum(
        &mut self,
        number: u64,
        mut operation: Operation,
        merged: Option<&Cell>,
        cx: &mut Context<'_, Eventual>,
    ) {
        if !operation.op.is_read_only() {
            cancel_timers(number, cx);
            let cell = self.create_update(&mut operation, merged, cx);
            return self.begin_write(operation, cell, cx);
        }
        let response = update::answer(&operation.op, merged, operation.token.clone());
        if matches!(&response, Response::Value { siblings, .. } if !siblings.is_empty()) {
            self.record_state("siblings were returned");
        }
        cx.reply(operation.id, response);
        if let Phase::Reading(reading) = &mut operation.phase {
            reading.answered = true;
        }
        self.continue_read(number, operation, cx);
    }

    /// Continues a read, or ends it and repairs outdated homes if all nodes have replied.
    fn continue_read(&mut self, number: u64, operation: Operation, cx: &mut Context<'_, Eventual>) {
        let is_complete = match &operation.phase {
            Phase::Reading(reading) => {
                reading.answered
                    && reading.asked.iter().all(|node| reading.replies.contains_key(node))
            }
            Phase::Writing(_) => false,
        };
        if !is_complete {
            self.operations.insert(number, operation);
            return;
        }
        self.end_read(number, &operation, cx);
    }

    fn end_read(&mut self, number: u64, operation: &Operation, cx: &mut Context<'_, Eventual>) {
        cancel_timers(number, cx);
        let Phase::Reading(reading) = &operation.phase else { return };
        let Some(merged) = reading.merged() else { return };
        if self.config.has(Bug::NoReadRepairNoAntiEntropy) {
            return;
        }
        let homes = self.homes(&operation.key);
        for (node, cell) in &reading.replies {
            if homes.contains(node) && cell.as_ref() != Some(&merged) {
                self.record_state("a read repaired a replica");
                let (key, cell) = (operation.key.clone(), merged.clone());
                self.send(*node, Message::Put { id: None, key, cell, hint: None }, cx);
            }
        }
    }

    fn begin_write(
        &mut self,
        operation: Operation,
        cell: Result<Cell, Response>,
        cx: &mut Context<'_, Eventual>,
    ) {
        let cell = match cell {
            Ok(cell) => cell,
            Err(response) => return cx.reply(operation.id, response),
        };
        let id = self.next_id();
        let homes = self.homes(&operation.key);
        let (stand_ins, done, acknowledged_by) =
            (BTreeMap::new(), BTreeSet::new(), BTreeSet::new());
        let writing = WriteState { cell, stand_ins, done, acknowledged_by };
        let mut operation = Operation { phase: Phase::Writing(writing), ..operation };
        self.rearm(Timer::SlowReplicas(id.number), cx);
        self.rearm(Timer::Deadline(id.number), cx);
        for home in homes {
            if self.options.sloppy && !self.detector.is_alive(home) {
                self.stand_in(id, &mut operation, home, cx);
            } else {
                self.send_put(id, &operation, home, None, cx);
            }
        }
        self.operations.insert(id.number, operation);
    }

    fn send_put(
        &mut self,
        id: OperationId,
        operation: &Operation,
        to: NodeId,
        hint: Option<NodeId>,
        cx: &mut Context<'_, Eventual>,
    ) {
        let Phase::Writing(writing) = &operation.phase else { return };
        let (key, cell) = (operation.key.clone(), writing.cell.clone());
        self.send(to, Message::Put { id: Some(id), key, cell, hint }, cx);
    }

    /// Sends a write to the next live node of the ring instead of a home, or to the home itself
    /// if there is no such node.
    fn stand_in(
        &mut self,
        id: OperationId,
        operation: &mut Operation,
        home: NodeId,
        cx: &mut Context<'_, Eventual>,
    ) {
        let others = self.ring.walk(&operation.key).split_off(self.options.replicas);
        let Phase::Writing(writing) = &mut operation.phase else { return };
        let free =
            |node: &NodeId| !writing.stand_ins.contains_key(node) && self.detector.is_alive(*node);
        let Some(node) = others.into_iter().find(free) else {
            return self.send_put(id, operation, home, None, cx);
        };
        writing.stand_ins.insert(node, home);
        self.record_state("a stand-in was used");
        self.send_put(id, operation, node, Some(home), cx);
    }

    pub(super) fn on_ack(&mut self, from: NodeId, id: OperationId, cx: &mut Context<'_, Eventual>) {
        if id.boot != self.boots || self.on_handed_off(from, id, cx) {
            return;
        }
        let Some(mut operation) = self.operations.remove(&id.number) else { return };
        if let Phase::Writing(writing) = &mut operation.phase {
            writing.acknowledged_by.insert(from);
            writing.done.insert(writing.stand_ins.get(&from).copied().unwrap_or(from));
            if writing.done.len() >= operation.write_quorum {
                cancel_timers(id.number, cx);
                self.acknowledged.push(AcknowledgedUpdate {
                    key: operation.key.clone(),
                    cell: writing.cell.clone(),
                    quorum: operation.write_quorum,
                    acknowledged_by: writing.acknowledged_by.clone(),
                });
                let token = operation.token.map(|mut token| {
                    update::record_seen(&mut token, &operation.key, &writing.cell);
                    token.text()
                });
                return cx.reply(operation.id, Response::Done { token });
            }
        }
        self.operations.insert(id.number, operation);
    }

    /// Asks further nodes because replicas are slow.
    pub(super) fn on_slow_replicas(&mut self, number: u64, cx: &mut Context<'_, Eventual>) {
        let Some(mut operation) = self.operations.remove(&number) else { return };
        let id = OperationId { boot: self.boots, number };
        let key = operation.key.clone();
        match &mut operation.phase {
            Phase::Reading(reading) if reading.answered => {
                return self.end_read(number, &operation, cx);
            }
            Phase::Reading(reading) => {
                let mut nodes = self.ring.walk(&key);
                if !self.options.sloppy {
                    nodes.truncate(self.options.replicas);
                }
                reading.asked.extend(&nodes);
                for node in nodes {
                    self.send(node, Message::Get { id, key: key.clone() }, cx);
                }
            }
            Phase::Writing(writing) => {
                let done = writing.done.clone();
                let replaced: BTreeSet<NodeId> = writing.stand_ins.values().copied().collect();
                for home in self.homes(&key).into_iter().filter(|home| !done.contains(home)) {
                    self.send_put(id, &operation, home, None, cx);
                    if self.options.sloppy && !replaced.contains(&home) {
                        self.stand_in(id, &mut operation, home, cx);
                    }
                }
            }
        }
        self.operations.insert(number, operation);
    }

    pub(super) fn on_deadline(&mut self, number: u64, cx: &mut Context<'_, Eventual>) {
        let Some(operation) = self.operations.remove(&number) else { return };
        cancel_timers(number, cx);
        match operation.phase {
            Phase::Reading(reading) if reading.answered => {}
            Phase::Reading(reading) => {
                // An update that depends on this read was never issued.
                let answers = reading.valid_replies(&self.homes(&operation.key));
                let need = operation.read_quorum;
                let reason = if answers < need {
                    format!("only {answers} of {need} replicas answered")
                } else {
                    "the replicas that answered lack data that this session has seen".to_owned()
                };
                cx.reply(operation.id, definite(reason));
            }
            Phase::Writing(writing) => {
                let (done, need) = (writing.done.len(), operation.write_quorum);
                // The coordinator ensures that every home eventually gets the update.
                for home in self.homes(&operation.key) {
                    if !writing.done.contains(&home) && home != self.config.id {
                        self.store_hint(home, operation.key.clone(), &writing.cell, cx);
                    }
                }
                let reason = format!("only {done} of {need} replicas acknowledged the update");
                cx.reply(operation.id, Response::Error { definite: false, reason });
            }
        }
    }
}

fn cancel_timers(number: u64, cx: &mut Context<'_, Eventual>) {
    cx.cancel_timer(Timer::SlowReplicas(number));
    cx.cancel_timer(Timer::Deadline(number));
}
