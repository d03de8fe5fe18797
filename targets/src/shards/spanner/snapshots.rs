//! Read-only transactions: snapshots at a time, without locks (sections 4.1.3 and 4.1.4).
//!
//! A node reads from its own replicas at `TT.now().latest`, which is above the time of every
//! commit that any client knows of. It waits until each replica is *safe* at that time:
//!
//! * nothing will be prepared at or below it, because the log is already beyond it, or because the
//!   leader has closed it and the replica has applied all entries before that promise;
//! * nothing that is prepared may still commit at or below it.
//!
//! A read whose versions are already discarded starts again at the time of the newest commit. The
//! node then keeps the versions of that time, so that further commits cannot starve the read.

use super::clock::Timestamp;
use super::commit::Client;
use super::{Cx, Message, SWEEPS_MAX, Shard, Spanner, refused};
use crate::api::txn::Response;
use crate::bugs::Bug;
use crate::node::Config;
use crate::replica::{Consensus, Index};
use crate::shards::Part;
use crate::shards::coordinator::Results;
use crate::shards::participant::execute;
use std::collections::BTreeMap;

/// A read-only transaction that waits for safe replicas.
#[derive(Debug)]
pub(super) struct Read {
    pub(super) client: Client,
    time: Timestamp,
    parts: BTreeMap<usize, Part>,
    /// The groups that were not read yet, each with the index in its leader's promise, if any.
    open: BTreeMap<usize, Option<Index>>,
    results: Results,
    /// Whether the read has moved to a later time.
    has_moved: bool,
    /// The number of sweeps since it began.
    age: u32,
}

impl Read {
    /// Reads from the replicas that have become safe. Returns the response once there is one.
    fn advance(&mut self, shards: &mut [Shard], config: &Config) -> Option<Response> {
        let is_hasty = self.has_moved && config.has(Bug::UnsafeRestart);
        loop {
            let is_safe = |(group, promise): &(&usize, &Option<Index>)| {
                let replica = &shards[**group].replica;
                let has_applied =
                    |index| replica.applied() >= index || config.has(Bug::SafeTooSoon);
                (replica.machine().floor >= self.time || promise.is_some_and(has_applied))
                    && replica.machine().prepared.iter().all(|open| open.time > self.time)
            };
            if self.open.is_empty() {
                let ops = std::mem::take(&mut self.results).ops();
                return Some(Response::CommittedAt { ops, time: self.time });
            }
            let group = *self.open.iter().find(|open| is_hasty || is_safe(open))?.0;
            let Some(view) = shards[group].replica.machine().at(self.time) else {
                let newest = self.parts.keys().map(|group| shards[*group].replica.machine().newest);
                (self.time, self.has_moved) = (newest.fold(self.time, Timestamp::max), true);
                self.open = self.parts.keys().map(|group| (*group, None)).collect();
                self.results = Results::default();
                return None;
            };
            match execute(self.parts[&group].clone(), &view) {
                Ok((results, _)) => self.results.add(results),
                Err(reason) => return Some(Response::Aborted { reason }),
            }
            shards[group].served = shards[group].served.max(Some(self.time));
            self.open.remove(&group);
        }
    }

    /// Returns the groups whose leaders have not closed its time yet, each with that time.
    fn unclosed(&self) -> impl Iterator<Item = (usize, Timestamp)> {
        let open = self.open.iter().filter(|(_, promise)| promise.is_none());
        open.map(|(group, _)| (*group, self.time))
    }
}

impl Spanner {
    pub(super) fn begin_read(
        &mut self,
        client: Client,
        parts: BTreeMap<usize, Part>,
        time: Timestamp,
        cx: &mut Cx<'_>,
    ) {
        let (open, results) =
            (parts.keys().map(|group| (*group, None)).collect(), Results::default());
        let read = Read { client, time, parts, open, results, has_moved: false, age: 0 };
        let unclosed = read.unclosed().collect();
        self.number += 1;
        self.reads.insert(self.number, read);
        self.ask_leaders(unclosed, cx);
    }

    /// Asks the leader of each of these groups to close a time.
    fn ask_leaders(&mut self, times: BTreeMap<usize, Timestamp>, cx: &mut Cx<'_>) {
        for (group, time) in times {
            match self.shards[group].replica.consensus().leader() {
                Some(leader) if leader == self.config.id => self.on_close(leader, group, time, cx),
                Some(leader) => cx.send(leader, Message::Close(group, time)),
                None => {}
            }
        }
    }

    /// Handles a leader's promise. It stays true forever, so it may arrive late.
    pub(super) fn on_closed(&mut self, group: usize, time: Timestamp, index: Index) {
        for read in self.reads.values_mut().filter(|read| read.time <= time) {
            if let Some(promise) = read.open.get_mut(&group) {
                promise.get_or_insert(index);
            }
        }
    }

    pub(super) fn serve_reads(&mut self, cx: &mut Cx<'_>) {
        self.reads.retain(|_, read| {
            let Some(response) = read.advance(&mut self.shards, &self.config) else { return true };
            cx.reply(read.client.0, response);
            false
        });
        let needed = self.reads.values().filter(|read| read.has_moved).map(|read| read.time).min();
        for shard in &mut self.shards {
            shard.replica.state.machine.needed = needed;
        }
    }

    /// Asks the leaders again, and gives up old reads.
    pub(super) fn sweep_reads(&mut self, cx: &mut Cx<'_>) {
        self.reads.retain(|_, read| {
            read.age += 1;
            if read.age > SWEEPS_MAX {
                cx.reply(read.client.0, refused("a replica is not safe at the time of the read"));
            }
            read.age <= SWEEPS_MAX
        });
        // The newest time of a group may be beyond the lease, so each read asks for its own.
        for times in self.reads.values().map(|read| read.unclosed().collect()).collect::<Vec<_>>() {
            self.ask_leaders(times, cx);
        }
    }
}
