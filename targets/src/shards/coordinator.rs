//! The coordinator of a transaction: collects the votes, decides, and answers the client.
//!
//! It sends each participant its part and waits for all votes. In two-phase commit, if all are yes,
//! one record on its disk is the commit: before that record, the transaction counts as aborted, and
//! after it as committed, whatever happens. The record contains the client's session and the
//! response, so that a retry gets the same response and nothing is executed twice.

use super::id::TxnId;
use super::message::{Message, Part, Record, Vote, Votes};
use super::{Cx, Protocol, Shards};
use crate::api::kv::Session;
use crate::api::txn::{Kind, MicroOp, Op, Request, Response};
use crate::bugs::Bug;
use crate::node::{NodeId, RequestId};
use crate::paxos::Ballot;
use crate::seed::hash;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The number of sweeps after which a coordinator gives up on missing votes.
const VOTE_SWEEPS: u32 = 5;

/// The maximum number of transactions that a node coordinates at a time.
const ATTEMPTS_MAX: usize = 4096;

/// The state of a node as a coordinator.
#[derive(Debug, Default)]
pub(super) struct Coordinator {
    /// The number of the last transaction.
    pub(super) number: u64,
    /// Transactions that wait for votes.
    attempts: BTreeMap<TxnId, Attempt>,
    /// Committed transactions with the participants that may not know it yet. On disk.
    pub(super) committed: BTreeMap<TxnId, BTreeSet<NodeId>>,
    /// Results of reads in earlier attempts, by session (bug `blind-retry`).
    read_before: BTreeMap<Session, BTreeMap<usize, MicroOp>>,
}

/// A transaction that waits for votes.
#[derive(Debug)]
struct Attempt {
    request: RequestId,
    session: Option<Session>,
    participants: BTreeSet<NodeId>,
    /// The participants that have not voted.
    missing: BTreeSet<NodeId>,
    results: Results,
    /// The number of sweeps since it began.
    age: u32,
}

/// Operations with their results, by position in the transaction.
#[derive(Debug, Default)]
pub(super) struct Results(BTreeMap<usize, MicroOp>);

impl Coordinator {
    /// Checks whether other nodes depend on the coordinator's next step: a participant has voted
    /// and waits for the outcome or, in three-phase commit, all have.
    pub(super) fn is_waited_for(&self, protocol: Protocol) -> bool {
        self.attempts.values().any(|attempt| match protocol {
            Protocol::ThreePhase => attempt.missing.is_empty(),
            _ => attempt.missing.len() < attempt.participants.len(),
        })
    }

    /// Checks whether a client waits for the outcome of this transaction.
    pub(super) fn has_open(&self, txn: TxnId) -> bool {
        self.attempts.contains_key(&txn)
    }

    /// Returns the first transaction whose client waits for its outcome.
    pub(super) fn oldest_open(&self) -> Option<TxnId> {
        self.attempts.keys().next().copied()
    }

    /// Checks whether results that the client needs are still missing.
    pub(super) fn lacks_results(&self, txn: TxnId) -> bool {
        self.attempts.get(&txn).is_some_and(|attempt| !attempt.missing.is_empty())
    }
}

impl Shards {
    /// Handles a request from a client of this node.
    pub(super) fn serve(&mut self, id: RequestId, request: Request, cx: &mut Cx<'_>) {
        let Request { op: Op::Txn { ops, .. }, session } = request else {
            return cx.reply(id, refused("a transaction must be sent in a single request"));
        };
        if ops.is_empty() {
            return cx.reply(id, Response::Committed { ops });
        }
        let is_read_only = ops.iter().all(|op| op.0.is_read_only());
        let session = session.filter(|_| !is_read_only && !self.config.has(Bug::RunsAgain));
        if let Some(session) = session {
            if let Some(response) = self.state.answered(session) {
                return cx.reply(id, response);
            }
            let mut attempts = self.coordinator.attempts.values_mut();
            if let Some(attempt) = attempts.find(|attempt| attempt.session == Some(session)) {
                // A retry: the client now waits for the transaction that is already running.
                attempt.request = id;
                return;
            }
        }
        if self.coordinator.attempts.len() >= ATTEMPTS_MAX {
            return cx.reply(id, refused("too many open transactions"));
        }
        self.begin(id, session, ops, cx);
    }

    fn begin(
        &mut self,
        request: RequestId,
        session: Option<Session>,
        ops: Vec<MicroOp>,
        cx: &mut Cx<'_>,
    ) {
        self.coordinator.number += 1;
        let txn = TxnId { coordinator: self.config.id, number: self.coordinator.number };
        let members = &self.config.members;
        let parts = split(ops, members.len());
        let participants: BTreeSet<NodeId> = parts.keys().map(|shard| members[*shard]).collect();
        let (missing, results) = (participants.clone(), Results::default());
        let attempt =
            Attempt { request, session, participants: missing.clone(), missing, results, age: 0 };
        self.coordinator.attempts.insert(txn, attempt);
        if self.protocol == Protocol::Paxos {
            self.open_ballot(txn, participants.clone(), session, cx);
        }
        let settled = self.settled(txn);
        for (shard, ops) in parts {
            let (to, participants) = (self.config.members[shard], participants.clone());
            self.send(to, Message::Prepare { txn, ops, participants, settled }, cx);
        }
    }

    pub(super) fn on_vote(&mut self, from: NodeId, txn: TxnId, vote: Vote, cx: &mut Cx<'_>) {
        let Some(attempt) = self.coordinator.attempts.get_mut(&txn) else { return };
        // Only the first vote counts. A duplicate of the request may have met other locks and led
        // to another vote.
        if !attempt.missing.remove(&from) {
            return;
        }
        match vote {
            Vote::Yes { results } => {
                attempt.results.add(results);
                if attempt.missing.is_empty() {
                    self.complete(txn, cx);
                }
            }
            Vote::No { reason, again: true } => self.abort(txn, Response::Refused { reason }, cx),
            Vote::No { reason, again: false } => self.abort(txn, Response::Aborted { reason }, cx),
        }
    }

    /// Handles the last of all yes votes.
    fn complete(&mut self, txn: TxnId, cx: &mut Cx<'_>) {
        let Some(attempt) = self.coordinator.attempts.get(&txn) else { return };
        let (participants, session) = (attempt.participants.clone(), attempt.session);
        match self.protocol {
            Protocol::TwoPhase => self.commit(txn, &participants, cx),
            Protocol::ThreePhase => {
                self.open_ballot(txn, participants.clone(), session, cx);
                let votes: Votes = participants.iter().map(|who| (*who, true)).collect();
                self.propose(txn, Ballot::default(), &participants, &votes, cx);
            }
            Protocol::Paxos => self.advance_ballot(txn, false, cx),
        }
    }

    /// Commits a transaction, and answers the client if it still waits.
    pub(super) fn commit(&mut self, txn: TxnId, participants: &BTreeSet<NodeId>, cx: &mut Cx<'_>) {
        let attempt = self.coordinator.attempts.remove(&txn);
        let client = attempt.map(|it| (it.request, it.session, self.answer(it)));
        let answer = client.clone().and_then(|(_, session, response)| session.zip(Some(response)));
        let participants = self.acceptors(txn, participants);
        let committed = Record::Committed { txn, participants: participants.clone(), answer };
        self.replay(committed.clone());
        let reply = |cx: &mut Cx<'_>| {
            if let Some((request, _, response)) = client {
                cx.reply(request, response);
            }
        };
        if self.protocol == Protocol::TwoPhase {
            // This record is the commit.
            cx.persist(committed);
            reply(cx);
        } else {
            // The commit is on the acceptors' disks, so the client need not wait for this record.
            reply(cx);
            cx.persist(committed);
        }
        self.send_all(&participants, &Message::Decide { txn, commit: true }, cx);
    }

    /// Builds the response for the client of a committed transaction.
    fn answer(&mut self, mut attempt: Attempt) -> Response {
        if !attempt.missing.is_empty() {
            let reason =
                "the transaction has committed, but the results of its reads are lost".to_owned();
            return Response::Unknown { reason };
        }
        if let Some(read) = attempt.session.and_then(|s| self.coordinator.read_before.remove(&s)) {
            attempt.results.0.extend(read);
        }
        Response::Committed { ops: attempt.results.ops() }
    }

    pub(super) fn abort(&mut self, txn: TxnId, response: Response, cx: &mut Cx<'_>) {
        let Some(attempt) = self.coordinator.attempts.remove(&txn) else { return };
        if let Some(session) = attempt.session.filter(|_| self.config.has(Bug::BlindRetry)) {
            let reads = attempt.results.0.into_iter().filter(|(_, op)| op.0 == Kind::R);
            self.coordinator.read_before.entry(session).or_default().extend(reads);
        }
        if let (Some(session), Response::Aborted { .. }) = (attempt.session, &response) {
            // An earlier copy of the request may still arrive, and must not be executed then.
            cx.persist(Record::Aborted(session, response.clone()));
            self.state.sessions.record(session, response.clone(), self.sessions);
            cx.reply(attempt.request, response);
        } else {
            cx.before_sync(|cx| cx.reply(attempt.request, response));
        }
        let acceptors = self.acceptors(txn, &attempt.participants);
        self.send_all(&acceptors, &Message::Decide { txn, commit: false }, cx);
    }

    pub(super) fn on_done(&mut self, from: NodeId, txn: TxnId, cx: &mut Cx<'_>) {
        let Some(participants) = self.coordinator.committed.get_mut(&txn) else { return };
        participants.remove(&from);
        if participants.is_empty() {
            self.coordinator.committed.remove(&txn);
            cx.append(Record::Forgotten(txn));
        }
    }

    /// Returns the outcome of a transaction of this coordinator; `None` while it is open.
    pub(super) fn decision(&self, txn: TxnId) -> Option<bool> {
        let is_open = self.coordinator.has_open(txn) && !self.config.has(Bug::EagerRecovery);
        (!is_open).then(|| self.coordinator.committed.contains_key(&txn))
    }

    /// Aborts transactions whose votes are overdue, and sends unacknowledged commits again.
    pub(super) fn sweep_attempts(&mut self, cx: &mut Cx<'_>) {
        let (may_abort, mut late) = (self.protocol != Protocol::Paxos, Vec::new());
        for (txn, attempt) in &mut self.coordinator.attempts {
            attempt.age += 1;
            // In Paxos Commit, other nodes may have received the votes that are missing here.
            if attempt.age > VOTE_SWEEPS && may_abort && !attempt.missing.is_empty() {
                late.push(*txn);
            }
        }
        for txn in late {
            let reason = "a participant did not vote in time".to_owned();
            self.abort(txn, Response::Aborted { reason }, cx);
        }
        for (txn, participants) in self.coordinator.committed.clone() {
            self.send_all(&participants, &Message::Decide { txn, commit: true }, cx);
        }
    }
}

impl Results {
    /// Adds the results of a participant; those of a scan come from all.
    pub(super) fn add(&mut self, part: Part) {
        for (position, op) in part {
            match (self.0.get_mut(&position), op) {
                (
                    Some(MicroOp(Kind::Scan, _, Value::Array(rows))),
                    MicroOp(_, _, Value::Array(more)),
                ) => rows.extend(more),
                (_, op) => _ = self.0.insert(position, op),
            }
        }
    }

    /// Returns the operations for the client.
    pub(super) fn ops(self) -> Vec<MicroOp> {
        self.0.into_values().map(sorted_by_key).collect()
    }
}

/// Assigns operations to `count` shards: one for a key, all for a prefix.
pub(super) fn split(ops: Vec<MicroOp>, count: usize) -> BTreeMap<usize, Part> {
    let mut parts = BTreeMap::<usize, Part>::new();
    for (position, op) in ops.into_iter().enumerate() {
        let owner = hash(op.1.as_bytes()) as usize % count;
        let is_prefix = matches!(op.0, Kind::Scan | Kind::None);
        for shard in (0..count).filter(|shard| is_prefix || *shard == owner) {
            parts.entry(shard).or_default().push((position, op.clone()));
        }
    }
    parts
}

/// Sorts the values of a scan by key.
fn sorted_by_key(op: MicroOp) -> MicroOp {
    let MicroOp(Kind::Scan, prefix, Value::Array(mut rows)) = op else { return op };
    rows.sort_by(|one, other| one[0].as_str().cmp(&other[0].as_str()));
    MicroOp(Kind::Scan, prefix, rows.iter().map(|row| row[1].clone()).collect())
}

pub(super) fn refused(reason: &str) -> Response {
    Response::Refused { reason: reason.to_owned() }
}
