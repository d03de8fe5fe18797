//! Garbage collection of tombstones.
//!
//! Tombstones are removed only after a grace period (Cassandra's `gc_grace_seconds`) and only when
//! all homes have them (its `only_purge_repaired_tombstones`). A replica that missed the delete
//! still has the value. If the others had already dropped their tombstones, they would take the old
//! value for a new one, and it would return. The same happens if a hint still has the value. So the
//! first home of a key asks all nodes: homes must have exactly the same cell, and no node may have
//! a hint or an open operation for the key. Even then, a message with the value may be in transit,
//! however old the tombstones are. So the homes purge them only when all nodes have confirmed the
//! same cell for a minute. A key keeps its tombstones while it is busy, or messages get lost.

use super::message::{Key, Message, Record, Timer};
use super::{Cx, Eventual};
use crate::bugs::Bug;
use crate::node::NodeId;
use std::collections::BTreeSet;
use std::time::Duration;

/// The maximum number of keys that are checked at once.
const CHECKS_MAX: usize = 64;
/// The time that messages in transit get to arrive: twice the longest random delay of a simulated
/// link, as in TCP's `TIME_WAIT`. It is counted in sweeps, because clocks jump.
const TRANSIT_MAX: Duration = Duration::from_mins(1);

/// A pending check whether all nodes agree to a purge.
#[derive(Clone, Debug)]
pub(super) struct PurgeCheck {
    hash: u64,
    before: u64,
    agreed: BTreeSet<NodeId>,
    /// For how long all nodes have agreed on this cell in each sweep, if they have.
    waited: Option<Duration>,
}

impl Eventual {
    pub(super) fn on_sweep(&mut self, cx: &mut Cx<'_>) {
        self.rearm(Timer::Sweep, cx);
        // Checks that are still pending are repeated.
        let mut earlier = std::mem::take(&mut self.collecting);
        let now = self.now(cx).0;
        // The bug: no grace period, and no check with the other nodes.
        let is_unchecked = self.config.has(Bug::ResurrectDeleted);
        let before =
            if is_unchecked { u64::MAX } else { now.saturating_sub(self.options.grace_ns) };
        let old = self.store.iter().filter(|(_, cell)| cell.has_tombstones(before));
        let is_own = |key: &&Key| is_unchecked || self.homes(key).first() == Some(&self.config.id);
        let old: Vec<Key> = old.map(|it| it.0).filter(is_own).take(CHECKS_MAX).cloned().collect();
        for key in old {
            if is_unchecked {
                self.purge(key, before, cx);
                continue;
            }
            let hash = self.store.digest(&key);
            // A node that did not agree may have sent the value in the meantime.
            let all = self.config.members.len();
            let last = earlier.remove(&key).filter(|it| it.hash == hash && it.agreed.len() == all);
            let waited = last.and_then(|check| check.waited).map(|time| time + self.options.sweep);
            let check = PurgeCheck { hash, before, agreed: BTreeSet::new(), waited };
            self.collecting.insert(key.clone(), check);
            for node in self.ring.walk(&key) {
                self.send(node, Message::Collect { key: key.clone(), hash }, cx);
            }
        }
    }

    pub(super) fn on_collect(&mut self, from: NodeId, key: Key, hash: u64, cx: &mut Cx<'_>) {
        let differs = self.homes(&key).contains(&self.config.id) && self.store.digest(&key) != hash;
        let has_hint = self.hints.values().any(|hints| hints.contains_key(&key));
        if !differs && !has_hint && !self.coordinates(&key) {
            self.send(from, Message::Same { key, hash }, cx);
        }
    }

    pub(super) fn on_same(&mut self, from: NodeId, key: &Key, hash: u64, cx: &mut Cx<'_>) {
        let Some(check) = self.collecting.get_mut(key).filter(|check| check.hash == hash) else {
            return;
        };
        check.agreed.insert(from);
        // The first agreement may have come at the very end of its sweep.
        if check.agreed.len() == self.config.members.len()
            && *check.waited.get_or_insert(Duration::ZERO) >= TRANSIT_MAX + self.options.sweep
        {
            let before = check.before;
            self.collecting.remove(key);
            for home in self.homes(key) {
                self.send(home, Message::Purge { key: key.clone(), hash, before }, cx);
            }
        }
    }

    pub(super) fn purge(&mut self, key: Key, before: u64, cx: &mut Cx<'_>) {
        self.change(Record::Purged { key, before }, cx);
        self.record_state("a tombstone was purged");
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Cell, Kind, clock::Stamp, lww::Lww, token::Token};
    use super::*;
    use crate::node::{Context, Node, Time};
    use crate::seed::Seed;

    #[test]
    fn keys_of_other_nodes_do_not_use_up_a_sweep() {
        let deleted = Lww { stamp: Stamp::default(), value: None, deps: Token::default() };
        // Each node stores all keys, and is the first home of about a third.
        let keys = (0..10 * CHECKS_MAX).map(|n| Key { kind: Kind::Register, name: n.to_string() });
        let journal = keys.map(|key| Record::Put { key, cell: Cell::Lww(deleted.clone()) });
        let config = crate::sim::Setup::new(3).nodes.remove(0);
        let mut node = Eventual::boot(config, journal.collect()).unwrap();
        let rng = &mut Seed(0).stream("test");
        Context::run(Time(u64::MAX), rng, &mut Vec::new(), |cx| node.on_sweep(cx));
        assert_eq!(node.collecting.len(), CHECKS_MAX);
        assert!(node.collecting.keys().all(|key| node.homes(key)[0] == NodeId(1)));
    }
}
