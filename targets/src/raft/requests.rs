//! Client requests: proposing, forwarding and answering them.
//!
//! The leader proposes writes and confirms reads. Every other node forwards requests to the
//! leader, and the answer comes back the same way. A forwarded request names the leader's term
//! and is accepted only in that term, so that a late copy cannot be appended after its client has
//! learned the outcome. If a forwarded request is lost, no answer comes; the client times out.
//!
//! The outcome of an appended request is known when *some* entry is committed at its index. If it
//! is the request's own entry, the state machine supplies the answer; if it is another one, the
//! request will certainly never take effect. A leader that resigns or is deposed continues to
//! track its pending requests as a follower. If a snapshot skips the index, the session table may
//! still contain the answer.

use super::command::{Command, Request, Response};
use super::log::{Entry, Index, Term};
use super::machine::Rules;
use super::message::Message;
use super::{MAX_PENDING, RaftKv};
use crate::api::kv;
use crate::bugs::Bug;
use crate::node::{Context, ForwardId, NodeId, RequestId};
use std::sync::Arc;

/// The recipient of an answer.
#[derive(Clone, Copy, Debug)]
pub(super) enum Origin {
    /// A client of this node.
    Client(RequestId),
    /// A client of another node, which has forwarded the request.
    Peer(NodeId, ForwardId),
}

/// A request in the log that is not answered yet.
#[derive(Debug)]
pub(super) struct Pending {
    origin: Origin,
    /// The log entry of the request.
    entry: Arc<Entry>,
}

impl RaftKv {
    /// Handles a request from a client of this node.
    pub(super) fn on_request(
        &mut self,
        id: RequestId,
        request: Request,
        cx: &mut Context<'_, RaftKv>,
    ) {
        match request {
            Request::Kv(request) => self.request(Origin::Client(id), Command::Kv(request), cx),
            Request::Txn(request) => self.transact(id, request, cx),
        }
    }

    /// Executes a command as the leader, or forwards it to the leader.
    pub(super) fn request(
        &mut self,
        origin: Origin,
        command: Command,
        cx: &mut Context<'_, RaftKv>,
    ) {
        if command.key_read().is_some() && self.config.has(Bug::FollowerRead) {
            self.read_now(origin, &command, cx);
        } else if !self.is_leader() {
            self.forward(origin, command, cx);
        } else if command.needs_no_entry() {
            self.read(origin, command, cx);
        } else {
            self.propose(origin, command, cx);
        }
    }

    fn propose(&mut self, origin: Origin, command: Command, cx: &mut Context<'_, RaftKv>) {
        if self.pending.len() >= MAX_PENDING {
            return self.refuse(origin, &command, "too many requests are pending", cx);
        }
        let writes = |command: &Command| match command {
            Command::Kv(request) => matches!(request.op, kv::Op::Write { .. }),
            Command::Txn(_) => false,
        };
        let early = self.config.has(Bug::AckBeforeCommit) && writes(&command);
        let entry = Arc::new(Entry { term: self.term, request: Some(command) });
        let index = self.append(Arc::clone(&entry), cx);
        if early {
            self.answer(origin, Response::Kv(kv::Response::Done), cx);
        } else {
            self.pending.insert((index, self.term), Pending { origin, entry });
        }
        self.replicate(cx);
    }

    fn forward(&mut self, origin: Origin, command: Command, cx: &mut Context<'_, RaftKv>) {
        let (Origin::Client(id), Some(leader)) = (origin, self.leader) else {
            return self.refuse(origin, &command, "no leader", cx);
        };
        if self.forwarded.len() >= MAX_PENDING {
            // The oldest has waited longest and will most likely never be answered.
            self.forwarded.pop_first();
        }
        self.forwarded.insert(id.0);
        let id = ForwardId { boot: self.boots, request: id.0 };
        self.send(leader, Message::Forward { term: self.term, id, command }, cx);
    }

    pub(super) fn on_forward(
        &mut self,
        origin: Origin,
        term: Term,
        command: Command,
        cx: &mut Context<'_, RaftKv>,
    ) {
        if self.is_leader() && term == self.term {
            return self.request(origin, command, cx);
        }
        self.refuse(origin, &command, "not the leader", cx);
    }

    /// Refuses a command. If another node has forwarded it, the leader may accept another copy of
    /// the message, so the outcome is open. A read has no effect anyway.
    pub(super) fn refuse(
        &mut self,
        origin: Origin,
        command: &Command,
        why: &str,
        cx: &mut Context<'_, RaftKv>,
    ) {
        let is_definite = matches!(origin, Origin::Client(_)) || command.needs_no_entry();
        let response = if is_definite { command.refused(why) } else { command.unknown(why) };
        self.answer(origin, response, cx);
    }

    pub(super) fn on_answer(
        &mut self,
        id: ForwardId,
        response: Response,
        cx: &mut Context<'_, RaftKv>,
    ) {
        if id.boot == self.boots && self.forwarded.remove(&id.request) {
            self.answer(Origin::Client(RequestId(id.request)), response, cx);
        }
    }

    pub(super) fn answer(
        &mut self,
        origin: Origin,
        response: Response,
        cx: &mut Context<'_, RaftKv>,
    ) {
        match origin {
            Origin::Client(id) => {
                let Some(response) = self.translate_response(id, response, cx) else { return };
                self.sync(cx);
                cx.reply(id, response);
            }
            Origin::Peer(peer, id) => self.send(peer, Message::Answer { id, response }, cx),
        }
    }

    /// Advances the commit index to `index`: applies the entries and answers the requests whose
    /// outcome is now known.
    pub(super) fn commit_to(&mut self, index: Index, cx: &mut Context<'_, RaftKv>) {
        self.commit = self.commit.max(index.min(self.log.last()));
        while self.applied < self.commit {
            let index = self.applied.next();
            let Some(entry) = self.log.get(index).cloned() else { break };
            let response = self.apply(&entry, index);
            self.applied = index;
            self.answer_pending(index, &entry, response, cx);
        }
        self.begin_waiting(cx);
        self.compact_if_due(cx);
    }

    /// Applies an entry; returns the response to its command, if it has one.
    fn apply(&mut self, entry: &Entry, index: Index) -> Option<Response> {
        let rules = Rules::of(&self.config, self.options.sessions);
        let undo_log = &mut self.txns.undo_log;
        if let Some(command) = &entry.request {
            return Some(self.machine.apply(command, index, rules, undo_log));
        }
        self.machine.catch_up(index, undo_log);
        None
    }

    /// Answers the requests that were appended at `index`, where `entry` is now committed.
    fn answer_pending(
        &mut self,
        index: Index,
        entry: &Entry,
        mut response: Option<Response>,
        cx: &mut Context<'_, RaftKv>,
    ) {
        while let Some(first) = self.pending.first_entry() {
            let (at, term) = *first.key();
            if at > index {
                break;
            }
            let Pending { origin, entry: own } = first.remove();
            if let Some(response) = response.take_if(|_| (at, term) == (index, entry.term)) {
                self.answer(origin, response, cx);
            } else if let Some(command) = &own.request {
                self.refuse(
                    origin,
                    command,
                    "another leader's entry was committed in its place",
                    cx,
                );
            }
        }
    }

    /// Answers the pending requests whose log indexes were skipped by a snapshot.
    pub(super) fn answer_skipped(&mut self, cx: &mut Context<'_, RaftKv>) {
        let open = self.pending.split_off(&(self.applied.next(), Term(0)));
        for Pending { origin, entry } in std::mem::replace(&mut self.pending, open).into_values() {
            let Some(command) = &entry.request else { continue };
            let answered = self.machine.answered(command).cloned();
            let response = answered.unwrap_or_else(|| command.unknown("lost the leadership"));
            self.answer(origin, response, cx);
        }
        self.begin_waiting(cx);
    }
}
