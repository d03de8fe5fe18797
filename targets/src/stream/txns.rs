//! The transactions of producers as stored by the controller.
//!
//! See [`coordinator`](super::coordinator) for the nodes that execute them.

use crate::api::kv::Session;
use crate::node::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The last transaction of each producer. Its ID is the session of the client's request.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Txns {
    /// Transactions that are open, or whose markers are not yet in all their partitions.
    current: BTreeMap<u64, Txn>,
    /// Completed transactions: their numbers, and whether they were committed.
    completed: BTreeMap<u64, (u64, bool)>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Txn {
    name: Session,
    /// The node that coordinates it.
    node: NodeId,
    /// The partitions without its marker.
    partitions: BTreeSet<u16>,
    /// Whether it commits, once that is decided.
    commits: Option<bool>,
}

/// The state of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TxnState {
    /// It may begin.
    New,
    /// It has to wait for the previous one.
    Blocked,
    /// Its messages may be sent.
    Open,
    /// It is committed or aborted.
    Ended { commits: bool },
    /// The producer has begun a later one.
    Superseded,
}

impl Txns {
    pub(super) fn state(&self, name: Session) -> TxnState {
        if let Some(txn) = self.current.get(&name.client) {
            return match txn.commits {
                _ if txn.name.seq > name.seq => TxnState::Superseded,
                _ if txn.name.seq < name.seq => TxnState::Blocked,
                None => TxnState::Open,
                Some(commits) => TxnState::Ended { commits },
            };
        }
        match self.completed.get(&name.client) {
            Some((seq, _)) if *seq > name.seq => TxnState::Superseded,
            Some((seq, commits)) if *seq == name.seq => TxnState::Ended { commits: *commits },
            _ => TxnState::New,
        }
    }

    pub(super) fn begin(&mut self, name: Session, node: NodeId, partitions: &BTreeSet<u16>) {
        if self.state(name) == TxnState::New {
            let txn = Txn { name, node, partitions: partitions.clone(), commits: None };
            self.current.insert(name.client, txn);
        }
    }

    /// Ends a transaction; only the first decision counts. With the bug `late-marker`, a decision
    /// on any transaction of a producer applies to the current one.
    pub(super) fn end(&mut self, name: Session, commits: bool, ends_current: bool) {
        if let Some(txn) = self.current.get_mut(&name.client)
            && (txn.name == name || ends_current)
        {
            txn.commits.get_or_insert(commits);
            self.complete_if_marked(name.client);
        }
    }

    /// Records that the marker is committed in a partition.
    pub(super) fn record_marker(&mut self, name: Session, partition: u16) {
        let txn = self.current.get_mut(&name.client);
        if let Some(txn) = txn.filter(|txn| txn.name == name) {
            txn.partitions.remove(&partition);
            self.complete_if_marked(name.client);
        }
    }

    fn complete_if_marked(&mut self, client: u64) {
        if let Some(Txn { name, partitions, commits: Some(commits), .. }) =
            self.current.get(&client)
            && partitions.is_empty()
        {
            self.completed.insert(client, (name.seq, *commits));
            self.current.remove(&client);
        }
    }

    /// Checks whether there has never been a transaction.
    pub(super) fn is_empty(&self) -> bool {
        self.current.is_empty() && self.completed.is_empty()
    }

    /// Returns the open transactions with their coordinators.
    pub(super) fn open(&self) -> impl Iterator<Item = (Session, NodeId)> {
        let open = self.current.values().filter(|txn| txn.commits.is_none());
        open.map(|txn| (txn.name, txn.node))
    }

    /// Returns the missing markers: the transaction, whether it commits, and the partition.
    pub(super) fn unmarked(&self) -> impl Iterator<Item = (Session, bool, u16)> {
        let ended = self.current.values().filter_map(|txn| Some((txn, txn.commits?)));
        ended.flat_map(|(txn, commits)| {
            txn.partitions.iter().map(move |partition| (txn.name, commits, *partition))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: Session = Session { client: 1, seq: 4 };
    const NEXT: Session = Session { client: 1, seq: 6 };
    const COMMITTED: TxnState = TxnState::Ended { commits: true };

    #[test]
    fn the_next_transaction_waits_for_all_markers() {
        let mut txns = Txns::default();
        txns.begin(FIRST, NodeId(1), &[0, 2].into());
        txns.begin(NEXT, NodeId(1), &[0].into());
        assert_eq!([FIRST, NEXT].map(|name| txns.state(name)), [TxnState::Open, TxnState::Blocked]);
        txns.end(FIRST, true, false);
        txns.end(FIRST, false, false);
        assert_eq!(txns.state(FIRST), COMMITTED, "only the first decision counts");
        assert_eq!(txns.unmarked().collect::<Vec<_>>(), [(FIRST, true, 0), (FIRST, true, 2)]);
        txns.record_marker(FIRST, 0);
        assert_eq!(txns.state(NEXT), TxnState::Blocked);
        txns.record_marker(FIRST, 2);
        assert_eq!(txns.state(NEXT), TxnState::New);
        assert_eq!(txns.state(FIRST), COMMITTED);
        txns.begin(NEXT, NodeId(1), &[0].into());
        assert_eq!(txns.state(FIRST), TxnState::Superseded);
        assert_eq!(txns.state(NEXT), TxnState::Open);
    }

    #[test]
    fn a_late_end_affects_the_next_transaction_only_with_the_bug() {
        for ends_current in [false, true] {
            let mut txns = Txns::default();
            txns.begin(FIRST, NodeId(1), &BTreeSet::new());
            txns.end(FIRST, true, ends_current);
            txns.begin(NEXT, NodeId(1), &[0].into());
            txns.end(FIRST, true, ends_current);
            let expected = if ends_current { COMMITTED } else { TxnState::Open };
            assert_eq!(txns.state(NEXT), expected);
        }
    }
}
