//! Participants in doubt: they have voted yes and do not learn the outcome.
//!
//! Such a participant asks the coordinator. The coordinator keeps no record of transactions that
//! did not commit, so an unknown transaction has aborted (*presumed abort*: Mohan, Lindsay &
//! Obermarck, *Transaction Management in the R\* Distributed Database Management System*, 1986),
//! unless it still collects the votes. If the participant gets no answer, it also asks the others.
//! One that knows the outcome reports it. One that has not voted yet can abort the transaction by
//! promising never to vote yes. If all have voted yes, all have to wait, unless the protocol lets
//! them decide ([`super::ballots`]).

use super::id::TxnId;
use super::message::{Message, Record};
use super::outcomes::TxnState;
use super::{Cx, Protocol, Shards};
use crate::bugs::Bug;
use crate::node::NodeId;

/// The number of sweeps without an answer after which the other participants are asked, too.
const ASK_OTHERS: u32 = 3;

impl Shards {
    /// Asks for the outcome of all transactions that were already in doubt at the last sweep.
    pub(super) fn sweep_in_doubt(&mut self, cx: &mut Cx<'_>) {
        self.prepared.values_mut().for_each(|open| open.silence += 1);
        if self.protocol != Protocol::TwoPhase {
            self.sweep_undecided(cx);
        }
        if self.config.has(Bug::OrphanLocks) {
            return;
        }
        let mut undecided = Vec::new();
        for (txn, open) in &self.prepared {
            if open.silence > 1 {
                undecided.push((txn.coordinator, *txn));
            }
            if open.silence > ASK_OTHERS {
                let is_other = |node: &&NodeId| ![txn.coordinator, self.config.id].contains(*node);
                let others = open.participants.iter().filter(is_other);
                undecided.extend(others.map(|other| (*other, *txn)));
            }
        }
        for (to, txn) in undecided {
            self.send(to, Message::QueryOutcome { txn }, cx);
        }
    }

    pub(super) fn on_ask(&mut self, from: NodeId, txn: TxnId, cx: &mut Cx<'_>) {
        let known = if self.protocol != Protocol::TwoPhase {
            // An open transaction can be ended only by a ballot.
            if let TxnState::Ended(known) = self.state_of(txn) { known } else { None }
        } else if txn.coordinator == self.config.id {
            self.decision(txn)
        } else if self.prepared.contains_key(&txn) {
            // Both are in doubt, and the coordinator may have decided either way.
            self.config.has(Bug::TwoVerdicts).then_some(false)
        } else if let TxnState::Ended(known) = self.state.outcomes.state_of(txn) {
            known
        } else {
            if !self.config.has(Bug::ForgottenAbort) {
                cx.persist(Record::Decided(txn, false));
                self.finish(txn, false);
            }
            Some(false)
        };
        if let Some(commit) = known {
            self.send(from, Message::Decide { txn, commit }, cx);
        }
    }
}
