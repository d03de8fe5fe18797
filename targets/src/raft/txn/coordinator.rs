//! Interactive transactions at the client's node: begin, operations, commit and rollback.
//!
//! The node answers most requests at once. Two need the leader: a snapshot that must be up to
//! date, and a commit with writes. Such a request is recorded in `leader_requests`, so that
//! [`RaftKv::translate_response`] can translate the leader's answer before it goes to the client.

use super::Isolation;
use super::open::{OpenTxn, State, TxnContext};
use crate::api::kv::Session;
use crate::api::txn::{Kind, MicroOp, Op, Request, Response, TxnId};
use crate::bugs::Bug;
use crate::node::{Context, RequestId};
use crate::raft::command::{self, Command, Transact, Work, Write};
use crate::raft::{KvTimer, RaftKv};
use crate::replica::{Index, OPEN_MAX};
use crate::sessions::RequestStatus;
use std::collections::{BTreeMap, BTreeSet};

/// The context of a node of this database.
type Cx<'a> = Context<'a, RaftKv>;

/// The number of sweeps per `txn-timeout-ms`. A transaction is dropped after more sweeps than this
/// without a request.
const IDLE_MAX: u32 = 4;

/// The interactive transactions of a node.
#[derive(Debug, Default)]
pub(in crate::raft) struct Txns {
    /// The number of transactions begun since the node started.
    begun: u64,
    /// Open and recently ended transactions, by number.
    open: BTreeMap<u64, OpenTxn>,
    /// Client requests that wait for an answer from the leader.
    leader_requests: BTreeMap<RequestId, LeaderRequest>,
    /// Transactions that begin once this node has applied the log up to an index.
    waiting: BTreeSet<(Index, RequestId)>,
    /// Whether the timer for the next sweep is running.
    sweeping: bool,
}

/// The purpose of a request to the leader.
#[derive(Debug)]
enum LeaderRequest {
    /// An up-to-date snapshot with which a transaction begins.
    Begin,
    /// The commit of the transaction with this number.
    Commit(u64),
    /// A write that does not wait for the commit (bug `dirty-write`).
    Write(MicroOp),
}

impl Txns {
    fn track_request(&mut self, id: RequestId, purpose: LeaderRequest) {
        if self.leader_requests.len() >= OPEN_MAX {
            // The oldest has waited longest and will most likely never be answered.
            self.leader_requests.pop_first();
        }
        self.leader_requests.insert(id, purpose);
    }
}

fn gone(reason: &str) -> Response {
    Response::Gone { reason: reason.to_owned() }
}

fn respond(id: RequestId, response: Response, cx: &mut Cx<'_>) {
    cx.reply(id, command::Response::Txn(response));
}

impl RaftKv {
    /// Handles a client's request in the transactional API.
    pub(in crate::raft) fn transact(&mut self, id: RequestId, request: Request, cx: &mut Cx<'_>) {
        let Request { op, session } = request;
        match op {
            Op::Txn { ops, .. } if self.isolation == Isolation::StrictSerializable => {
                let work = Work::Complete { ops };
                self.submit(id, Command::Txn(Transact { work, session }), cx);
            }
            Op::Txn { .. } | Op::Begin => self.on_begin(id, cx),
            Op::Step { txn, number, step } => self.on_step(id, txn, number, step, cx),
            Op::Commit { txn } => self.on_commit(id, txn, session, cx),
            Op::Rollback { txn } => {
                let end = Response::Aborted { reason: "rolled back by the client".to_owned() };
                let response = match self.find_open(txn) {
                    Ok(OpenTxn { state: State::Ended(end), .. }) => end.clone(),
                    Ok(OpenTxn { state: State::Committing(_), .. }) => {
                        gone("its commit is in progress")
                    }
                    Ok(open) => {
                        open.state = State::Ended(end.clone());
                        end
                    }
                    Err(gone) => gone,
                };
                self.discard_old_versions();
                respond(id, response, cx);
            }
        }
    }

    /// Keeps only those old versions that active transactions may read.
    fn discard_old_versions(&mut self) {
        let active = self.txns.open.values().filter(|open| matches!(open.state, State::Active));
        let oldest = active.filter_map(|open| open.snapshot).min();
        self.replica.state.machine.undo_log.keep(oldest);
    }

    fn find_open(&mut self, txn: TxnId) -> Result<&mut OpenTxn, Response> {
        let open = self.txns.open.get_mut(&txn.number).filter(|_| txn.boot == self.replica.boots());
        let open = open.ok_or_else(|| gone("there is no such transaction"))?;
        open.idle = 0;
        Ok(open)
    }

    fn on_begin(&mut self, id: RequestId, cx: &mut Cx<'_>) {
        if self.txns.open.len() >= OPEN_MAX {
            let reason = "too many transactions are open or have just ended".to_owned();
            return respond(id, Response::Refused { reason }, cx);
        }
        let stale = [Bug::StaleSnapshot, Bug::LongFork].iter().any(|bug| self.config.has(*bug));
        if !self.isolation.is_fresh() || stale {
            return self.begin(id, cx);
        }
        self.txns.track_request(id, LeaderRequest::Begin);
        self.submit(id, Command::Txn(Transact { work: Work::ReadIndex, session: None }), cx);
    }

    /// Begins a transaction on the state that this node has applied.
    fn begin(&mut self, id: RequestId, cx: &mut Cx<'_>) {
        let snapshot = self.isolation.has_snapshot().then_some(self.replica.applied());
        let early =
            if self.config.has(Bug::LongFork) { self.commits_in_progress() } else { Vec::new() };
        self.txns.begun += 1;
        let number = self.txns.begun;
        self.txns.open.insert(number, OpenTxn::new(snapshot, early));
        self.discard_old_versions();
        self.set_sweep(cx);
        respond(id, Response::Begun { txn: TxnId { boot: self.replica.boots(), number } }, cx);
    }

    /// Returns the writes of this node's transactions whose commit is under way (bug
    /// `long-fork`).
    fn commits_in_progress(&self) -> Vec<Write> {
        let early = self.txns.open.values().filter(|open| self.is_unapplied(open));
        early.flat_map(|open| open.draft.writes.clone()).collect()
    }

    /// Checks whether the commit of a transaction is under way, but not applied here yet.
    fn is_unapplied(&self, open: &OpenTxn) -> bool {
        matches!(open.state, State::Committing(Transact { session: Some(session), .. })
            if self.replica.state.sessions.look_up(session) == RequestStatus::New)
    }

    /// Returns the uncommitted writes that are visible to an operation on `key`. If several drafts
    /// write the key, only the oldest is visible, because they do not build on each other.
    fn dirty_writes(&self, key: &str) -> Vec<Write> {
        if self.isolation != Isolation::ReadUncommitted && !self.config.has(Bug::DirtyRead) {
            return Vec::new();
        }
        let mut writers = self.txns.open.values().filter(|open| open.draft.has_written(key));
        let oldest =
            writers.find(|open| matches!(open.state, State::Active) || self.is_unapplied(open));
        oldest.map_or_default(|open| open.draft.writes.clone())
    }

    fn on_step(&mut self, id: RequestId, txn: TxnId, number: u32, step: MicroOp, cx: &mut Cx<'_>) {
        if let Some(answer) = self.find_open(txn).map_or_else(Some, |it| it.known_response(number))
        {
            return respond(id, answer, cx);
        }
        let context = TxnContext {
            config: &self.config,
            isolation: self.isolation,
            store: &self.replica.machine().values,
            undo_log: &self.replica.machine().undo_log,
            applied: self.replica.applied(),
            dirty: self.dirty_writes(&step.1),
        };
        let Some(open) = self.txns.open.get_mut(&txn.number) else { return };
        let answer = open.step(number, &step, &context);
        if self.config.has(Bug::DirtyWrite) && matches!(step.0, Kind::W | Kind::Append) {
            let writes = std::mem::take(&mut open.draft.writes);
            self.txns.track_request(id, LeaderRequest::Write(step));
            let (unchanged, unchanged_below) = (BTreeMap::new(), BTreeMap::new());
            let work = Work::Commit { unchanged, unchanged_below, writes };
            return self.submit(id, Command::Txn(Transact { work, session: None }), cx);
        }
        self.discard_old_versions();
        respond(id, answer, cx);
    }

    fn on_commit(&mut self, id: RequestId, txn: TxnId, session: Option<Session>, cx: &mut Cx<'_>) {
        let (isolation, config) = (self.isolation, self.config.clone());
        let open = match self.find_open(txn) {
            Ok(open) => open,
            Err(gone) => return respond(id, gone, cx),
        };
        let transact = match &open.state {
            State::Ended(end) => return respond(id, end.clone(), cx),
            // A retry of the commit. Only a session ensures that it is applied once.
            State::Committing(Transact { session: None, .. }) => {
                let reason = "its commit is in progress".to_owned();
                return respond(id, Response::Unknown { reason }, cx);
            }
            State::Committing(transact) => transact.clone(),
            State::Active => Transact { work: open.commit(isolation, &config), session },
        };
        if open.draft.writes.is_empty() {
            // A read-only transaction took effect at its snapshot.
            let end = Response::Committed { ops: Vec::new() };
            open.state = State::Ended(end.clone());
            self.discard_old_versions();
            return respond(id, end, cx);
        }
        open.state = State::Committing(transact.clone());
        self.discard_old_versions();
        self.txns.track_request(id, LeaderRequest::Commit(txn.number));
        self.submit(id, Command::Txn(transact), cx);
    }

    /// Translates the answer to a client's request. Returns `None` if the client has to wait.
    pub(in crate::raft) fn translate_response(
        &mut self,
        id: RequestId,
        response: command::Response,
    ) -> Option<command::Response> {
        let Some(request) = self.txns.leader_requests.remove(&id) else { return Some(response) };
        let response = match (request, response) {
            (LeaderRequest::Begin, command::Response::ReadIndex { index }) => {
                if self.txns.waiting.len() >= OPEN_MAX {
                    self.txns.waiting.pop_first();
                }
                self.txns.waiting.insert((index, id));
                return None;
            }
            (LeaderRequest::Commit(number), command::Response::Txn(response)) => {
                let open = self.txns.open.get_mut(&number);
                match (&response, open.map(|open| &mut open.state)) {
                    (Response::Committed { .. } | Response::Aborted { .. }, Some(state)) => {
                        *state = State::Ended(response.clone());
                    }
                    // Without a session, this was its only attempt.
                    (
                        Response::Refused { reason },
                        Some(state @ State::Committing(Transact { session: None, .. })),
                    ) => *state = State::Ended(Response::Aborted { reason: reason.clone() }),
                    _ => {}
                }
                response
            }
            (LeaderRequest::Write(step), command::Response::Txn(Response::Committed { .. })) => {
                Response::Step { step }
            }
            (_, other) => return Some(other),
        };
        Some(command::Response::Txn(response))
    }

    /// Begins the transactions that were waiting for the entries applied so far.
    pub(in crate::raft) fn begin_waiting(&mut self, cx: &mut Cx<'_>) {
        while let Some(&(index, id)) = self.txns.waiting.first()
            && index <= self.replica.applied()
        {
            self.txns.waiting.pop_first();
            self.begin(id, cx);
        }
    }

    /// Discards all old versions, because a snapshot has replaced the state.
    /// Active transactions that need them are aborted.
    pub(in crate::raft) fn trim_undo_log(&mut self) {
        self.replica.state.machine.undo_log.keep(None);
        for open in self.txns.open.values_mut() {
            if matches!(open.state, State::Active) && open.snapshot.is_some() {
                let reason = "its node lagged too far behind".to_owned();
                open.state = State::Ended(Response::Aborted { reason });
            }
        }
    }

    fn set_sweep(&mut self, cx: &mut Cx<'_>) {
        if !self.txns.sweeping {
            self.txns.sweeping = true;
            cx.set_timer(KvTimer::Sweep, self.txn_timeout / IDLE_MAX);
        }
    }

    /// Drops the transactions whose clients have been silent for too long.
    pub(in crate::raft) fn on_sweep(&mut self, cx: &mut Cx<'_>) {
        self.txns.sweeping = false;
        self.txns.open.retain(|_, open| {
            open.idle += 1;
            open.idle <= IDLE_MAX
        });
        self.discard_old_versions();
        if !self.txns.open.is_empty() {
            self.set_sweep(cx);
        }
    }
}
