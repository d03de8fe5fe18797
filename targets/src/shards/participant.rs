//! A participant of a transaction: executes its part, votes, and holds locks until the decision.
//!
//! It executes its part at once on the current state, and has writes and locks on disk before it
//! votes yes. From then on, it must be able to both commit and abort, and may decide neither on
//! its own.

use super::id::TxnId;
use super::message::{Message, Part, Prepared, Record, Vote};
use super::outcomes::TxnState;
use super::{Cx, Locks, Protocol, Shards};
use crate::api::txn::{Kind, MicroOp};
use crate::bugs::Bug;
use crate::node::NodeId;
use crate::paxos::Ballot;
use crate::raft::{Draft, ReadView, Write};
use serde_json::Value;
use std::collections::BTreeSet;

impl Shards {
    pub(super) fn on_prepare(
        &mut self,
        txn: TxnId,
        ops: Part,
        participants: &BTreeSet<NodeId>,
        cx: &mut Cx<'_>,
    ) {
        if self.prepared.contains_key(&txn) {
            return;
        }
        if self.protocol != Protocol::TwoPhase
            && self
                .consensus_unless_ended(Ballot::default(), txn, participants.clone(), cx)
                .is_none()
        {
            return;
        }
        let no = |reason: &str, again| Vote::No { reason: reason.to_owned(), again };
        let locks = Locks::of(ops.iter().map(|(_, op)| op));
        let vote = if self.has_ended(txn) {
            no("the transaction has already ended", true)
        } else if let Some((reason, again)) = self.lock_conflict(&locks) {
            no(&reason, again)
        } else {
            match execute(ops, &ReadView::latest(&self.state.store)) {
                Ok((results, writes)) => {
                    let participants = participants.clone();
                    let prepared = Prepared { writes, locks, participants, silence: 0 };
                    cx.persist(Record::Prepared(txn, prepared.clone()));
                    self.prepared.insert(txn, prepared);
                    Vote::Yes { results }
                }
                Err(reason) => no(&reason, false),
            }
        };
        let yes = matches!(vote, Vote::Yes { .. });
        if self.protocol == Protocol::Paxos && !yes {
            // The coordinator may base its decision on this "no", so it must be permanent.
            cx.persist(Record::Decided(txn, false));
            self.finish(txn, false);
        }
        self.send(txn.coordinator, Message::Vote { txn, vote }, cx);
        if self.protocol == Protocol::Paxos && yes {
            self.propose(txn, Ballot::default(), participants, &[(self.config.id, true)], cx);
        }
    }

    /// Returns the reason why these locks are not available, and whether a retry may soon succeed.
    /// A transaction in doubt may keep its locks indefinitely, so a client should not
    /// wait for it. Of several conflicts, reports the oldest.
    fn lock_conflict(&self, locks: &Locks) -> Option<(String, bool)> {
        let conflict = |(txn, open): (&TxnId, &Prepared)| {
            Some((open.silence, open.locks.conflict(locks)?.to_owned(), *txn))
        };
        let conflicts = self.prepared.iter().filter_map(conflict);
        let (silence, key, txn) = conflicts.max_by_key(|(silence, ..)| *silence)?;
        Some(if silence > 1 {
            (format!("{key} is locked by {txn}, which is in doubt"), false)
        } else {
            ("another transaction has locked a key".to_owned(), true)
        })
    }

    /// Checks whether this transaction must no longer begin here.
    fn has_ended(&self, txn: TxnId) -> bool {
        match self.state.outcomes.state_of(txn) {
            TxnState::Open => false,
            TxnState::Ended(Some(true)) => !self.config.has(Bug::LateLock),
            TxnState::Ended(_) => true,
        }
    }

    /// Handles the decision, from the coordinator or from another node that knows it.
    pub(super) fn on_decide(&mut self, from: NodeId, txn: TxnId, commit: bool, cx: &mut Cx<'_>) {
        let open = self.undecided.contains_key(&txn);
        if open && txn.coordinator == self.config.id && from != self.config.id {
            // Another node has ended the transaction; the client still needs an answer.
            return self.conclude(txn, commit, cx);
        }
        if open || self.prepared.contains_key(&txn) {
            cx.persist(Record::Decided(txn, commit));
            self.unsaved += 1;
            if self.unsaved >= self.snapshot_every && self.config.has(Bug::BackFromTheDead) {
                // The bug: the snapshot replaces the record, although it is older.
                self.save(cx);
            }
            self.finish(txn, commit);
        }
        if commit && from == txn.coordinator {
            self.send(from, Message::Done { txn }, cx);
        }
    }

    /// Ends a transaction: applies its writes if it commits, and releases its locks.
    pub(super) fn finish(&mut self, txn: TxnId, commit: bool) {
        let prepared = self.prepared.remove(&txn);
        if let Some(prepared) = prepared.filter(|_| commit) {
            self.state.apply(&prepared.writes);
        }
        self.undecided.remove(&txn);
        self.state.outcomes.record(txn, commit);
    }
}

/// Executes operations on a draft; returns the results and the writes.
pub(super) fn execute(ops: Part, view: &ReadView<'_>) -> Result<(Part, Vec<Write>), String> {
    let mut draft = Draft::default();
    let mut results = Vec::new();
    for (position, op) in ops {
        let result = match op {
            // The coordinator sorts the rows of all nodes.
            MicroOp(Kind::Scan, prefix, _) => {
                let rows = draft.rows(&prefix, view).into_iter();
                let rows = rows.map(|(key, value)| Value::Array(vec![key.into(), value]));
                MicroOp(Kind::Scan, prefix, rows.collect())
            }
            op => draft.perform(&op, view)?,
        };
        results.push((position, result));
    }
    Ok((results, draft.writes))
}
