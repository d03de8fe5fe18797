//! Leader leases, which are disjoint in true time (section 4.1.1).
//!
//! A leader *closes* a time for a reader: it promises to prepare nothing more at or below it. The
//! promise is only in its memory, so it may close only times within its lease, which is in the
//! log. Its successor waits until that lease has certainly ended, and continues above it.

use super::clock::Timestamp;
use super::tablet::{Command, Lease};
use super::{Cx, Message, Shard, Spanner};
use crate::bugs::Bug;
use crate::node::NodeId;
use crate::paxos::Group;
use crate::replica::{Consensus, Index};

impl Shard {
    /// Returns the lease if this node holds it. It may have expired.
    pub(super) fn own_lease(&self) -> Option<Lease> {
        let lease = self.replica.machine().lease;
        (self.replica.consensus().established_ballot() == Some(lease.ballot)).then_some(lease)
    }

    /// Adds the leader's part to a command, in the step in which it enters the log.
    pub(super) fn stamp(&mut self, command: &mut Command) {
        if let Command::Prepare { stamp, .. } = command {
            *stamp = self.own_lease().map(|lease| (lease.ballot, self.closed));
            self.last_prepare = self.last_proposed().next();
        }
    }

    /// Returns the index of the last entry that this node has proposed or applied.
    fn last_proposed(&self) -> Index {
        self.replica.applied().plus(self.replica.consensus().open())
    }
}

impl Spanner {
    /// As the leader, extends the lease, or takes it over as soon as it has ended.
    pub(super) fn renew_lease(&mut self, group: usize, cx: &mut Cx<'_>) {
        let shard = &mut self.shards[group];
        shard.had_lease = false;
        let Some(ballot) = shard.replica.consensus().established_ballot() else { return };
        let Some(now) = self.clock.now() else {
            return self.run(group, cx, |replica, cx| replica.drive(Group::step_down, cx));
        };
        let tablet = shard.replica.machine();
        let (old, floor) = (tablet.lease, tablet.floor.max(shard.closed));
        shard.had_lease = old.ballot == ballot && now.latest < old.until;
        // A lease that a wrong clock has written need not end: the floor keeps snapshots intact.
        let is_absurd = now.is_absurd(old.until - self.rules.lease - now.width());
        if is_absurd && self.config.has(Bug::TimeOnDisk) {
            return self.run(group, cx, |replica, cx| replica.drive(Group::step_down, cx));
        }
        let has_ended = now.earliest > old.until || self.config.has(Bug::LowTimestamp);
        if old.ballot == ballot || has_ended || is_absurd {
            // A reader with a fast clock asks for times up to one width ahead.
            let until = floor.max(now.latest + now.width()) + self.rules.lease;
            let command = Command::Lease { new: Lease { ballot, until }, old };
            self.run(group, cx, |replica, cx| replica.propose(command, cx));
        }
    }

    /// As the holder of the lease, closes a time for a reader.
    pub(super) fn on_close(
        &mut self,
        from: NodeId,
        group: usize,
        time: Timestamp,
        cx: &mut Cx<'_>,
    ) {
        let shard = &mut self.shards[group];
        let Some(lease) = shard.own_lease() else { return };
        // If the lease does not cover the time, its next extension does.
        shard.closed = shard.closed.max(time);
        if time > lease.until && !(shard.had_lease && self.config.has(Bug::LeaseThenFreeze)) {
            return;
        }
        // A prepare that is not yet chosen may be below the time. Other entries do not matter, so
        // the holder of a lease serves reads without asking its followers.
        let index = shard.last_prepare.clamp(shard.replica.applied(), shard.last_proposed());
        if from == self.config.id {
            self.on_closed(group, time, index);
        } else {
            cx.send(from, Message::Closed(group, time, index));
        }
    }
}
