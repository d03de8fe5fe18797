//! An interactive transaction at its node: what it can see, and what its commit requires.

use super::Isolation;
use crate::api::txn::{Kind, MicroOp, Response};
use crate::bugs::Bug;
use crate::node::Config;
use crate::raft::command::{Transact, Work, Write};
use crate::raft::draft::{Draft, ReadView};
use crate::raft::store::{Store, UndoLog};
use crate::replica::Index;
use std::collections::BTreeMap;

/// An interactive transaction.
#[derive(Debug)]
pub(super) struct OpenTxn {
    /// The log index of its snapshot, if the isolation level uses one.
    pub(super) snapshot: Option<Index>,
    pub(super) draft: Draft,
    /// The number of its last operation, with the response.
    last: (u32, Option<Response>),
    pub(super) state: State,
    /// The number of sweeps since its client's last request.
    pub(super) idle: u32,
    /// Writes of others that it sees before they are ordered by the log (bug `long-fork`).
    early: Vec<Write>,
}

/// The state of a transaction.
#[derive(Debug)]
pub(super) enum State {
    /// The client may send operations.
    Active,
    /// The client has requested the commit, and this command is under way.
    Committing(Transact),
    /// Ended, with this response.
    Ended(Response),
}

/// The state of the node in which a transaction executes its operations.
pub(super) struct TxnContext<'a> {
    pub(super) config: &'a Config,
    pub(super) isolation: Isolation,
    pub(super) store: &'a Store,
    pub(super) undo_log: &'a UndoLog,
    /// The index up to which the log is applied to `store`.
    pub(super) applied: Index,
    /// The writes of another open transaction, if the operation may see them.
    pub(super) dirty: Vec<Write>,
}

impl OpenTxn {
    pub(super) fn new(snapshot: Option<Index>, early: Vec<Write>) -> OpenTxn {
        let (draft, state) = (Draft::default(), State::Active);
        OpenTxn { snapshot, draft, last: (0, None), state, idle: 0, early }
    }

    /// Returns the response to an operation that must not be executed: the transaction has ended,
    /// or the operation is not the next one. A retry of the last one gets the same response.
    pub(super) fn known_response(&self, number: u32) -> Option<Response> {
        match (&self.state, &self.last) {
            (State::Ended(end), _) => Some(end.clone()),
            (_, (last, Some(answer))) if *last == number => Some(answer.clone()),
            (State::Active, (last, _)) if last + 1 == number => None,
            (_, (last, _)) => {
                let reason = format!("operation {number} cannot follow operation {last}");
                Some(Response::Gone { reason })
            }
        }
    }

    /// Executes the next operation.
    pub(super) fn step(&mut self, number: u32, op: &MicroOp, context: &TxnContext<'_>) -> Response {
        let bug = |bug| context.config.has(bug);
        let MicroOp(kind, key, _) = op;
        let reads_own = *kind == Kind::R && self.draft.has_written(key);
        if reads_own && !self.draft.has_set(key) && !context.isolation.has_snapshot() {
            self.draft.reread.entry(key.clone()).or_insert(context.applied);
        }
        let is_repeated = self.draft.read.contains(key) && bug(Bug::NonRepeatableRead);
        let view = match self.snapshot {
            Some(index) if !is_repeated && !bug(Bug::ReadSkew) => {
                ReadView::at(context.store, index, context.undo_log)
            }
            _ => ReadView::latest(context.store),
        };
        let dirty = context.dirty.iter().filter(|_| !self.draft.has_written(key));
        let view = view.with(self.early.iter().chain(dirty).collect());
        let result = if reads_own && bug(Bug::InternalInconsistency) {
            // The bug: this read ignores the transaction's own writes.
            Draft::default().perform(op, &view)
        } else {
            self.draft.perform(op, &view)
        };
        let answer = match result {
            Ok(step) => Response::Step { step },
            Err(reason) => {
                let end = Response::Aborted { reason };
                self.state = State::Ended(end.clone());
                end
            }
        };
        self.last = (number, Some(answer.clone()));
        answer
    }

    /// Builds the commit command: the writes, and the keys that must be unchanged.
    pub(super) fn commit(&self, isolation: Isolation, config: &Config) -> Work {
        let mut unchanged = BTreeMap::new();
        let mut unchanged_below = BTreeMap::new();
        let writes = self.draft.writes.clone();
        let written = writes.iter().map(|write| write.key().to_owned());
        let read = self.draft.read.iter().cloned();
        let scanned = self.draft.scanned.iter().cloned();
        let checks_reads =
            isolation >= Isolation::Serializable && !config.has(Bug::WriteSkewUnderSerializable);
        match self.snapshot {
            None => unchanged.clone_from(&self.draft.reread),
            Some(_) if config.has(Bug::LostUpdate) => {}
            Some(index) if checks_reads => {
                unchanged.extend(written.chain(read).map(|key| (key, index)));
                unchanged_below.extend(scanned.map(|prefix| (prefix, index)));
            }
            Some(index) => unchanged.extend(written.map(|key| (key, index))),
        }
        Work::Commit { unchanged, unchanged_below, writes }
    }
}
