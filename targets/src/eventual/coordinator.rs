//! Coordinates client operations: quorums, stand-ins and read repair.
//!
//! (`DeCandia` et al. 2007, sections 4.5, 4.6 and 5.) A read asks all homes and answers when R
//! have replied. When the others have replied too, or their time is up, outdated homes are sent the
//! missing data (read repair). A read that had to ask again repairs only if all reply. A write goes
//! to all homes and is acknowledged when W have it on disk. If a home is suspected of having failed
//! or does not answer in time, the next node of the ring replaces it and stores the data as a hint
//! (sloppy quorum). A home and its stand-in count as one.

use super::cell::Cell;
use super::clock::Stamp;
use super::message::{Key, Kind, Message, OperationId, Record, Timer};
use super::token::Token;
use super::update::{self, Plan, UpdateContext};
use super::{Cx, Eventual, OPERATIONS_MAX};
use crate::api::kv::Session;
use crate::api::store::{Op, Request, Response};
use crate::bugs::Bug;
use crate::node::{NodeId, RequestId};
use crate::sessions::RequestStatus;
use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};

/// A client's operation.
#[derive(Debug)]
pub(super) struct Operation {
    id: RequestId,
    op: Op,
    session: Option<Session>,
    token: Option<Token>,
    pub(super) key: Key,
    read_quorum: usize,
    pub(super) write_quorum: usize,
}

/// A read in progress: the nodes that were asked, and their replies.
#[derive(Debug)]
pub(super) struct OpenRead {
    operation: Operation,
    asked: BTreeSet<NodeId>,
    replies: BTreeMap<NodeId, Option<Cell>>,
    answered: bool,
}

/// A write in progress: the update, and the nodes that have it.
#[derive(Debug)]
pub(super) struct OpenWrite {
    pub(super) operation: Operation,
    pub(super) cell: Cell,
    /// Stand-ins, each with the home that it replaces.
    stand_ins: BTreeMap<NodeId, NodeId>,
    /// The nodes that have acknowledged the update.
    pub(super) acknowledged_by: BTreeSet<NodeId>,
}

impl OpenRead {
    /// Returns the number of replies that count. A node that is neither a home nor has a hint for
    /// one knows nothing about the key, not even that it does not exist.
    fn valid_replies(&self, homes: &[NodeId]) -> usize {
        self.replies.iter().filter(|(node, cell)| cell.is_some() || homes.contains(node)).count()
    }
}

impl OpenWrite {
    /// Returns the homes that have the update, themselves or through a stand-in.
    fn done(&self) -> BTreeSet<NodeId> {
        self.acknowledged_by.iter().map(|node| *self.stand_ins.get(node).unwrap_or(node)).collect()
    }

    fn put(&self, id: OperationId, hint: Option<NodeId>) -> Message {
        let (key, cell) = (self.operation.key.clone(), self.cell.clone());
        Message::Put { id: Some(id), key, cell, hint }
    }
}

fn definite(reason: impl Into<String>) -> Response {
    Response::Error { definite: true, reason: reason.into() }
}

impl Eventual {
    pub(super) fn on_request(&mut self, id: RequestId, request: Request, cx: &mut Cx<'_>) {
        match self.plan(id, request) {
            Ok((operation, Plan::Update)) => self.begin_write(operation, None, cx),
            Ok((operation, _)) => self.begin_read(operation, cx),
            Err(reason) => cx.reply(id, definite(reason)),
        }
    }

    /// Returns the requested operation and its first step, or the reason for a refusal.
    fn plan(&self, id: RequestId, request: Request) -> Result<(Operation, Plan), String> {
        let Request { op, session, token, read_quorum, write_quorum } = request;
        if self.reads.len() + self.writes.len() >= OPERATIONS_MAX {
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
        let was_issued = |session| self.status_of(&op, session) != RequestStatus::New;
        let plan = match update::plan(&op, self.options.resolve, token.as_ref()) {
            Plan::Refuse(reason) => return Err(reason.to_owned()),
            // A retry repeats the update that was issued, whatever a new read would return.
            Plan::ReadThenUpdate if session.is_some_and(was_issued) => Plan::Update,
            plan => plan,
        };
        let key = update::key_of(&op);
        Ok((Operation { id, op, session, token, key, read_quorum, write_quorum }, plan))
    }

    /// Checks whether an operation on this key is in progress.
    pub(super) fn coordinates(&self, key: &Key) -> bool {
        self.reads.values().any(|read| read.operation.key == *key)
            || self.writes.values().any(|write| write.operation.key == *key)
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
        operation: &Operation,
        found: Option<&Cell>,
        cx: &mut Cx<'_>,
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
        let token = self.token_of(operation);
        let stamp = self.stamp_above(token, cx);
        let own = self.issued.own.get(&operation.key);
        let context = UpdateContext { resolve: self.options.resolve, stamp, found, own, token };
        let cell = context.update(&operation.op).map_err(definite)?;
        // The update is recorded before it is sent to any replica.
        let (session, key) = (operation.session, operation.key.clone());
        self.change(Record::Issued { session, key, cell: cell.clone() }, cx);
        Ok(cell)
    }

    /// Returns a timestamp above everything that a session has seen.
    fn stamp_above(&mut self, token: Option<&Token>, cx: &Cx<'_>) -> Stamp {
        // The bug: the clock's reading is used as it is.
        if self.config.has(Bug::ClockSkewLww) {
            return Stamp { time: self.now(cx).0, node: self.config.id.0 };
        }
        if let Some(token) = token {
            self.clock.observe(token.latest());
        }
        self.clock.stamp(self.now(cx), self.config.id)
    }

    fn token_of<'a>(&self, operation: &'a Operation) -> Option<&'a Token> {
        operation.token.as_ref().filter(|_| !self.config.has(Bug::NonMonotonicSession))
    }

    /// Returns the id of the next operation.
    pub(super) fn next_id(&mut self) -> OperationId {
        self.number += 1;
        OperationId { boot: self.boots, number: self.number }
    }

    /// Starts the timers of the next operation, and returns its id.
    fn begin(&mut self, cx: &mut Cx<'_>) -> OperationId {
        let id = self.next_id();
        self.rearm(Timer::SlowReplicas(id.number), cx);
        self.rearm(Timer::Deadline(id.number), cx);
        id
    }

    fn begin_read(&mut self, operation: Operation, cx: &mut Cx<'_>) {
        let id = self.begin(cx);
        let mut nodes = self.ring.walk(&operation.key);
        nodes.retain(|node| self.options.sloppy && self.detector.is_alive(*node));
        // If too few nodes are alive, asks suspected homes as well: they may be alive.
        let mut homes = self.homes(&operation.key);
        homes.retain(|home| !nodes.contains(home));
        let nodes = nodes.into_iter().chain(homes).take(self.options.replicas).collect();
        let (asked, replies) = Default::default();
        self.ask(id, OpenRead { operation, asked, replies, answered: false }, nodes, cx);
    }

    /// Sends a read to these nodes, and waits for their replies.
    fn ask(&mut self, id: OperationId, mut read: OpenRead, nodes: Vec<NodeId>, cx: &mut Cx<'_>) {
        for node in nodes {
            read.asked.insert(node);
            self.send(node, Message::Get { id, key: read.operation.key.clone() }, cx);
        }
        self.reads.insert(id, read);
    }

    pub(super) fn on_get_response(
        &mut self,
        from: NodeId,
        id: OperationId,
        cell: Option<Cell>,
        cx: &mut Cx<'_>,
    ) {
        let Some(mut read) = self.reads.remove(&id) else { return };
        if let Some(cell) = &cell {
            // A write that follows this read must be newer than what it returns.
            self.clock.observe(cell.latest());
        }
        read.replies.insert(from, cell);
        let operation = &read.operation;
        let replies = read.valid_replies(&self.homes(&operation.key));
        if !read.answered && replies >= operation.read_quorum {
            let merged = Cell::merged(read.replies.values().flatten());
            if !self.is_recent_enough(operation, merged.as_ref()) {
                self.record_state("replicas were behind a session");
            } else if operation.op.is_read_only() {
                let response =
                    update::answer(&operation.op, merged.as_ref(), operation.token.clone());
                if matches!(&response, Response::Value { siblings, .. } if !siblings.is_empty()) {
                    self.record_state("siblings were returned");
                }
                cx.reply(operation.id, response);
                read.answered = true;
            } else {
                cancel_timers(id, cx);
                return self.begin_write(read.operation, merged.as_ref(), cx);
            }
        }
        if read.answered && read.asked.iter().all(|node| read.replies.contains_key(node)) {
            self.end_read(id, &read, cx);
        } else {
            self.reads.insert(id, read);
        }
    }

    /// Checks whether the data found is recent enough for the session.
    fn is_recent_enough(&self, operation: &Operation, merged: Option<&Cell>) -> bool {
        let token = self.token_of(operation).filter(|_| operation.key.kind == Kind::Register);
        let version = token.and_then(|token| token.get(&operation.key.name));
        version.is_none_or(|version| merged.is_some_and(|cell| cell.is_at_least(version)))
    }

    /// Ends a read that is answered, and repairs outdated homes.
    fn end_read(&mut self, id: OperationId, read: &OpenRead, cx: &mut Cx<'_>) {
        cancel_timers(id, cx);
        let Some(merged) = Cell::merged(read.replies.values().flatten()) else { return };
        if self.config.has(Bug::NoReadRepairNoAntiEntropy) {
            return;
        }
        let homes = self.homes(&read.operation.key);
        for (node, cell) in &read.replies {
            if homes.contains(node) && cell.as_ref() != Some(&merged) {
                self.record_state("a read repaired a replica");
                let (key, cell) = (read.operation.key.clone(), merged.clone());
                self.send(*node, Message::Put { id: None, key, cell, hint: None }, cx);
            }
        }
    }

    /// Sends the update of an operation to the homes. `found` is the result of its read, if any.
    fn begin_write(&mut self, operation: Operation, found: Option<&Cell>, cx: &mut Cx<'_>) {
        let cell = match self.create_update(&operation, found, cx) {
            Ok(cell) => cell,
            Err(response) => return cx.reply(operation.id, response),
        };
        let id = self.begin(cx);
        let (stand_ins, acknowledged_by) = Default::default();
        let mut write = OpenWrite { operation, cell, stand_ins, acknowledged_by };
        for home in self.homes(&write.operation.key) {
            if self.options.sloppy && !self.detector.is_alive(home) {
                self.stand_in(id, &mut write, home, cx);
            } else {
                self.send(home, write.put(id, None), cx);
            }
        }
        self.writes.insert(id, write);
    }

    /// Sends a write to the next live node of the ring instead of a home, or to the home itself
    /// if there is no such node.
    fn stand_in(&mut self, id: OperationId, write: &mut OpenWrite, home: NodeId, cx: &mut Cx<'_>) {
        let others = self.ring.walk(&write.operation.key).split_off(self.options.replicas);
        let free =
            |node: &NodeId| !write.stand_ins.contains_key(node) && self.detector.is_alive(*node);
        let Some(node) = others.into_iter().find(free) else {
            return self.send(home, write.put(id, None), cx);
        };
        write.stand_ins.insert(node, home);
        self.record_state("a stand-in was used");
        self.send(node, write.put(id, Some(home)), cx);
    }

    pub(super) fn on_ack(&mut self, from: NodeId, id: OperationId, cx: &mut Cx<'_>) {
        let Entry::Occupied(mut entry) = self.writes.entry(id) else {
            return self.on_handed_off(from, id, cx);
        };
        entry.get_mut().acknowledged_by.insert(from);
        let quorum = entry.get().operation.write_quorum;
        if entry.get().done().len() < quorum {
            return;
        }
        let mut write = entry.remove();
        cancel_timers(id, cx);
        let token = write.operation.token.take().map(|mut token| {
            update::record_seen(&mut token, &write.operation.key, &write.cell);
            token.text()
        });
        cx.reply(write.operation.id, Response::Done { token });
        self.acknowledged.push(write);
    }

    /// Asks further nodes because replicas are slow.
    pub(super) fn on_slow_replicas(&mut self, number: u64, cx: &mut Cx<'_>) {
        let id = OperationId { boot: self.boots, number };
        if let Some(read) = self.reads.remove(&id) {
            if read.answered {
                return self.end_read(id, &read, cx);
            }
            let key = &read.operation.key;
            let nodes = if self.options.sloppy { self.ring.walk(key) } else { self.homes(key) };
            self.ask(id, read, nodes, cx);
        } else if let Some(mut write) = self.writes.remove(&id) {
            let done = write.done();
            for home in self.homes(&write.operation.key).into_iter().filter(|it| !done.contains(it))
            {
                self.send(home, write.put(id, None), cx);
                if self.options.sloppy && !write.stand_ins.values().any(|it| *it == home) {
                    self.stand_in(id, &mut write, home, cx);
                }
            }
            self.writes.insert(id, write);
        }
    }

    pub(super) fn on_deadline(&mut self, number: u64, cx: &mut Cx<'_>) {
        let id = OperationId { boot: self.boots, number };
        cancel_timers(id, cx);
        if let Some(read) = self.reads.remove(&id).filter(|read| !read.answered) {
            // An update that depends on this read was never issued.
            let answers = read.valid_replies(&self.homes(&read.operation.key));
            let need = read.operation.read_quorum;
            let reason = if answers < need {
                format!("only {answers} of {need} replicas answered")
            } else {
                "the replicas that answered lack data that this session has seen".to_owned()
            };
            cx.reply(read.operation.id, definite(reason));
        } else if let Some(write) = self.writes.remove(&id) {
            let (done, operation) = (write.done(), write.operation);
            // The coordinator ensures that every home eventually gets the update.
            for home in self.homes(&operation.key) {
                if !done.contains(&home) && home != self.config.id {
                    self.store_hint(home, operation.key.clone(), write.cell.clone(), cx);
                }
            }
            let (done, need) = (done.len(), operation.write_quorum);
            let reason = format!("only {done} of {need} replicas acknowledged the update");
            cx.reply(operation.id, Response::Error { definite: false, reason });
        }
    }
}

fn cancel_timers(id: OperationId, cx: &mut Cx<'_>) {
    cx.cancel_timer(Timer::SlowReplicas(id.number));
    cx.cancel_timer(Timer::Deadline(id.number));
}
