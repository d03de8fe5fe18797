//! Safety properties of true time, checked after every event by an observer who knows the time.
//!
//! With any clocks:
//!
//! * *Snapshots never change*: nothing commits at or below a time at which a replica was read. So
//!   the timestamps of a group also rise from one leader to the next.
//! * *Wrong clocks are noticed*: a node does not use a clock that is far off, unless the clocks of
//!   a majority were wrong.
//!
//! With clocks within their bound:
//!
//! * *Leases are disjoint* in true time (section 4.1.1).
//! * *Commit wait*: no client learns of a commit before its time has passed (section 4.1.2).
//! * *External consistency*: a transaction's time is not below that of any commit that was
//!   acknowledged before it began.
//!
//! After a clock fault, these three are checked only on request. A violation then names the clock.
//! With `isolation=serializable`, a clock outside its bound excuses it.

use super::clock::{CONFIRMED_FOR, MS, Timestamp};
use super::tablet::Lease;
use super::{Shard, Spanner};
use crate::api::kv::Session;
use crate::api::txn::Response;
use crate::node::{Effect, Input, NodeId, RequestId};
use crate::paxos::invariants::decides_alone;
use crate::replica::Index;
use crate::sim::clock::EPOCH;
use crate::sim::{Broken, Checked, CoverageCounters, NodeEvent, Observer, View};
use std::collections::{BTreeMap, BTreeSet};

const OUTSIDE: &str = "a clock was outside its bound";
const TAKEOVER: &str = "a leader took over a lease";
const FOLLOWER_READ: &str = "a follower served a snapshot";

/// The observer that checks the invariants of a simulated cluster.
#[derive(Debug, Default)]
pub struct Invariants {
    groups: BTreeMap<usize, GroupHistory>,
    /// The highest time of an acknowledged commit.
    acknowledged: Timestamp,
    /// Its value when each operation was first requested, and for each open request.
    begun: BTreeMap<Session, Timestamp>,
    requests: BTreeMap<(NodeId, RequestId), Timestamp>,
    /// The nodes whose clocks a fault has changed.
    faulty: BTreeSet<NodeId>,
    /// The last clock that was outside its bound, with its error.
    outside: Option<(NodeId, Timestamp)>,
    counters: CoverageCounters,
}

#[derive(Debug, Default)]
struct GroupHistory {
    /// The latest lease of which its holder knows.
    lease: Lease,
    /// The times of commits, by their index in the log.
    commits: BTreeMap<Index, Timestamp>,
    /// The highest index that a replica has applied.
    applied: Index,
    /// The last index that each node decided alone. A power failure may take its last steps back,
    /// even after it has stepped down.
    alone: BTreeMap<NodeId, Index>,
    /// The highest time at which a replica was read.
    served: Timestamp,
}

impl GroupHistory {
    fn check_snapshots(&mut self, id: NodeId, shard: &Shard) -> Checked {
        let broken = |commit: Timestamp, read: Timestamp| {
            let early = millis(read - commit);
            let detail = format!("a snapshot lacks a commit whose time is {early} before its own");
            Err(("snapshots never change", format!("{detail}, as {id} shows")))
        };
        let (index, time) = shard.replica.machine().last_commit;
        if index > self.applied && time <= self.served {
            return broken(time, self.served);
        }
        self.commits.insert(index, time);
        self.applied = self.applied.max(shard.replica.applied());
        let Some(read) = shard.served else { return Ok(()) };
        let mut missed = self.commits.range(shard.replica.applied().next()..);
        if let Some((_, time)) = missed.find(|(_, time)| **time <= read) {
            return broken(*time, read);
        }
        self.served = self.served.max(read);
        Ok(())
    }
}

impl Invariants {
    fn check_clock(&mut self, node: &Spanner, now: Timestamp) -> Checked {
        let (id, error) = (node.config.id, node.clock.time() - now);
        if error != node.clock.offset() {
            self.faulty.insert(id);
        }
        if error.abs() > node.rules.uncertainty {
            self.counters.hit(OUTSIDE);
            self.outside = Some((id, error));
        }
        // A clock that jumps back may meet an old confirmation, but none from before the run.
        let margin = 2 * (CONFIRMED_FOR + node.clock.tolerance());
        let is_far = !(micros(EPOCH.0) - margin..now + margin).contains(&node.clock.time());
        let wrong = self.faulty.len() + usize::from(!node.rules.unsynced.is_zero());
        let is_minority = wrong <= node.config.members.len() / 2;
        if is_far && is_minority && node.clock.now().is_some() {
            let detail = format!("{id} uses a clock that is off by {}", millis(error));
            return Err(("wrong clocks are noticed", detail));
        }
        Ok(())
    }

    /// Checks the groups, and returns a violation of the real-time order if there is one.
    fn check_groups(&mut self, node: &Spanner, now: Timestamp) -> Result<Option<Broken>, Broken> {
        let id = node.config.id;
        let mut late = None;
        for (group, shard) in (0..).zip(&node.shards) {
            let (history, applied) =
                (self.groups.entry(group).or_default(), shard.replica.applied());
            history.alone.extend(decides_alone(&shard.replica).then_some((id, applied)));
            if history.alone.get(&id) == Some(&applied) {
                continue;
            }
            history.check_snapshots(id, shard)?;
            let old = history.lease;
            match shard.own_lease() {
                Some(lease) if lease.ballot >= old.ballot => history.lease = lease,
                None if shard.served.is_some() => self.counters.hit(FOLLOWER_READ),
                _ => {}
            }
            if history.lease.ballot > old.ballot && old.until > 0 {
                self.counters.hit(TAKEOVER);
                if old.until >= now {
                    let (holder, left) = (old.ballot.node, millis(old.until - now));
                    let detail = format!("{id} has a lease {left} before that of {holder} ends");
                    late = Some(("leases are disjoint", detail));
                }
            }
        }
        Ok(late)
    }

    fn check_reply(
        &mut self,
        id: NodeId,
        effect: &Effect<Spanner>,
        now: Timestamp,
    ) -> Option<Broken> {
        let Effect::Reply { id: request, response } = effect else { return None };
        let before = self.requests.remove(&(id, *request))?;
        let Response::CommittedAt { ops, time } = response else { return None };
        if ops.iter().any(|op| !op.0.is_read_only()) {
            self.acknowledged = self.acknowledged.max(*time);
            if *time >= now {
                let detail =
                    format!("{id} reports a commit {} before its time", millis(time - now));
                return Some(("commit wait", detail));
            }
        }
        (*time < before).then(|| {
            let early = millis(before - time);
            let detail = format!("{id} orders a transaction {early} before an earlier commit");
            ("external consistency", detail)
        })
    }
}

fn micros(nanos: u64) -> Timestamp {
    (nanos / 1_000).cast_signed()
}

fn millis(duration: Timestamp) -> String {
    format!("{:.1} ms", duration.abs() as f64 / MS as f64)
}

impl Observer<Spanner> for Invariants {
    fn before(&mut self, _: &View<'_, Spanner>, node: NodeId, input: &Input<Spanner>) {
        if let Input::Request { id, request } = input {
            let first = |session| *self.begun.entry(session).or_insert(self.acknowledged);
            let before = request.session.map_or(self.acknowledged, first);
            self.requests.insert((node, *id), before);
        }
    }

    fn after(
        &mut self,
        view: &View<'_, Spanner>,
        id: NodeId,
        event: &NodeEvent<'_, Spanner>,
    ) -> Checked {
        let (Some(node), NodeEvent::Stepped(effects)) = (view.node(id), event) else {
            return Ok(());
        };
        let now = micros(EPOCH.0 + view.now().0);
        self.check_clock(node, now)?;
        let mut late = self.check_groups(node, now)?;
        for effect in *effects {
            late = late.or(self.check_reply(id, effect, now));
        }
        let is_checked = self.faulty.is_empty() || node.rules.is_strict == Some(true);
        match (late.filter(|_| is_checked), self.outside) {
            (None, _) => Ok(()),
            (_, Some(_)) if node.rules.is_strict == Some(false) => Ok(()),
            (Some(broken), None) => Err(broken),
            (Some((property, detail)), Some((wrong, error))) => {
                let (error, bound) = (millis(error), millis(node.rules.uncertainty));
                let cause = format!("the clock of {wrong} was off by {error}, more than {bound}");
                Err((property, format!("{detail}; {cause}")))
            }
        }
    }

    fn coverage(&self) -> CoverageCounters {
        self.counters.with(&[OUTSIDE, TAKEOVER, FOLLOWER_READ])
    }
}
