//! The leader's side of replication: accepts and commits messages.
//!
//! A message is committed when all in-sync replicas have it. A replica that falls behind is
//! removed from this set, so that the others need not wait for it, and returns when it has caught
//! up. The controller decides on the set. Until the leader learns of the decision, it requires
//! both the old and the new set (KIP-497), because either may supply the next leader.

use super::controller::{Acks, ControllerCommand};
use super::log::{LogRecord, RecordRole};
use super::{Cx, LocalPartition, Message, NODE_TIMEOUT, Recipient, Record, Stream};
use crate::api::log::{Request, Response};
use crate::node::NodeId;
use crate::replica::OPEN_MAX;
use crate::sessions::RequestStatus;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The maximum number of messages sent to a follower or consumer at once.
pub(super) const BATCH_MAX: u64 = 100;

/// The reason for refusing a poll; see [`LocalPartition::hides_messages`].
pub(super) const HIDDEN: &str = "the next messages cannot be read yet";
/// The reason for refusing a request that arrives at another node.
pub(super) const NOT_LEADER: &str = "the node does not lead the partition";

/// The state of a partition leader.
#[derive(Debug)]
pub(super) struct LeaderState {
    followers: BTreeMap<NodeId, Follower>,
    /// The set of in-sync replicas that it has requested from the controller.
    pub(super) pending: Option<BTreeSet<NodeId>>,
    /// Producers that wait until the message at an offset is committed.
    pub(super) waiting: Vec<(u64, Recipient)>,
    /// The beat at which it became the leader.
    since: u64,
    /// The number of messages that it had then. Earlier leaders may have committed all of them.
    floor: u64,
}

/// The leader's view of a follower.
#[derive(Debug, Default)]
struct Follower {
    /// The number of messages that it has on disk.
    end: u64,
    /// The number of messages that the leader had at the previous fetch.
    target: Option<u64>,
    /// The last beat at which it had everything that the leader had at the previous fetch.
    caught_up: Option<u64>,
    /// The number of its fetch, if that waits for new messages.
    waiting_fetch: Option<u64>,
}

impl LeaderState {
    pub(super) fn new(since: u64, floor: u64) -> LeaderState {
        LeaderState { followers: BTreeMap::new(), pending: None, waiting: Vec::new(), since, floor }
    }
}

/// Builds the response for a request that failed.
pub(super) fn error(definite: bool, reason: &str) -> Response {
    Response::Error { definite, reason: reason.to_owned() }
}

impl LocalPartition {
    /// Returns the next messages of a log.
    fn poll(&self, key: String, from: u64, recipient: Recipient) -> Response {
        let next = self.log.visible(from, self.log.stable());
        let next = next.filter(|(_, record)| record.key == key).take(BATCH_MAX as usize);
        let messages: Vec<_> =
            next.map(|(offset, record)| (offset, record.value.clone())).collect();
        match recipient {
            Recipient::Client(_) if messages.is_empty() && self.hides_messages() => {
                error(true, HIDDEN)
            }
            _ => Response::Polled { key, messages },
        }
    }

    /// Checks whether consumers may have to wait for acknowledged messages: the leader does not yet
    /// know what its predecessors have committed (KIP-207), or a transaction is open. Then an
    /// answer without messages would look like the end of the log.
    pub(super) fn hides_messages(&self) -> bool {
        let floor = self.leadership.as_ref().map_or(0, |leadership| leadership.floor);
        self.log.high < floor || self.log.stable() < self.log.high
    }
}

impl Stream {
    /// Handles a request as the leader of the partition.
    pub(super) fn handle_as_leader(
        &mut self,
        recipient: Recipient,
        request: Request,
        cx: &mut Cx<'_>,
    ) {
        let (Request::Send { key, .. } | Request::Poll { key, .. }) = &request else { return };
        let number = self.rules.partition(key);
        let part = self.part(number);
        let response = match request {
            Request::Poll { .. } if part.leadership.is_none() => error(true, NOT_LEADER),
            Request::Send { .. } if part.leadership.is_none() => {
                error(self.is_only_copy(recipient), NOT_LEADER)
            }
            Request::Poll { key, from } => part.poll(key, from, recipient),
            Request::Send { key, value, session } => {
                let epoch = self.epoch(number);
                let role = match recipient {
                    Recipient::Client(_) => None,
                    Recipient::Txn { step, .. } => Some(RecordRole::Step(step)),
                };
                let record = LogRecord { epoch, key, value, session, role };
                let Some(response) = self.store(number, recipient, record, cx) else { return };
                response
            }
            _ => return,
        };
        self.answer(recipient, response, cx);
    }

    /// Checks whether no other copy of a request can be accepted later. If another node has
    /// forwarded the request, the network may have duplicated it.
    fn is_only_copy(&self, recipient: Recipient) -> bool {
        matches!(recipient, Recipient::Client(origin) if origin.node == self.id)
    }

    /// Stores a message, unless it is already stored. Returns `None` if the answer has to wait
    /// until the message is committed.
    fn store(
        &mut self,
        number: u16,
        recipient: Recipient,
        record: LogRecord,
        cx: &mut Cx<'_>,
    ) -> Option<Response> {
        // The messages of a transaction must survive until it ends.
        let (step, is_safe) = match record.role {
            Some(RecordRole::Step(step)) => (step, true),
            _ => (0, self.rules.acks == Acks::All),
        };
        let part = self.part(number);
        let in_sync = part.state.as_ref().map_or(0, |state| state.in_sync.len());
        let offset = match record.session.map(|session| part.log.look_up(session, step)) {
            Some(RequestStatus::Answered(offset)) => *offset,
            Some(RequestStatus::Superseded) => {
                return Some(error(false, "a later message of this producer is already stored"));
            }
            _ if is_safe && in_sync < self.rules.min_in_sync => {
                return Some(error(self.is_only_copy(recipient), "too few in-sync replicas"));
            }
            _ => self.append(number, record, cx),
        };
        if let Some(leadership) = &mut self.parts[usize::from(number)].leadership
            && is_safe
        {
            if leadership.waiting.len() >= OPEN_MAX {
                // Its client will retry, or has given up long ago.
                leadership.waiting.remove(0);
            }
            leadership.waiting.push((offset, recipient));
        }
        self.advance_high_watermark(number, cx);
        (!is_safe).then_some(Response::Sent { offset: Some(offset) })
    }

    /// Appends a message, and sends it to the followers that wait for one.
    pub(super) fn append(&mut self, number: u16, record: LogRecord, cx: &mut Cx<'_>) -> u64 {
        let record = Arc::new(record);
        let (high, records) = (self.part(number).log.high, vec![Arc::clone(&record)]);
        self.persist(Record::Append { partition: number, high, records }, cx);
        let part = &mut self.parts[usize::from(number)];
        let offset = part.log.push(record);
        let followers = part.leadership.iter_mut().flat_map(|leadership| &mut leadership.followers);
        let waiting: Vec<(NodeId, u64, u64)> = followers
            .filter_map(|(node, follower)| {
                Some((*node, follower.waiting_fetch.take()?, follower.end))
            })
            .collect();
        for (node, fetch, end) in waiting {
            self.send_records(number, node, fetch, end, cx);
        }
        offset
    }

    /// Sends a follower the messages that it lacks.
    fn send_records(&mut self, number: u16, to: NodeId, fetch: u64, from: u64, cx: &mut Cx<'_>) {
        let part = self.part(number);
        let records = part.log.range(from, from + BATCH_MAX).to_vec();
        let (epoch, high) = (self.epoch(number), part.log.high);
        let message = Message::Records { partition: number, epoch, fetch, from, records, high };
        cx.send(to, message);
    }

    /// Handles a fetch, with the follower's number of messages and the epoch of the last one.
    pub(super) fn on_fetch(
        &mut self,
        from: NodeId,
        number: u16,
        epoch: u64,
        fetch: u64,
        (end, last): (u64, u64),
        cx: &mut Cx<'_>,
    ) {
        let beats = self.beats;
        let Some(part) = self.parts.get_mut(usize::from(number)) else { return };
        let (Some(leadership), Some(state)) = (&mut part.leadership, &part.state) else { return };
        if state.epoch != epoch {
            return;
        }
        if end > part.log.end() || part.log.epoch_before(end) != last {
            // Up to here, both logs have the same epochs, so they may agree.
            let end = part.log.end_of(last).min(end);
            let last = part.log.epoch_before(end);
            let message = Message::Diverged { partition: number, epoch, fetch, end, last };
            return cx.send(from, message);
        }
        let follower = leadership.followers.entry(from).or_default();
        follower.end = follower.end.max(end);
        if follower.target.is_some_and(|target| end >= target) {
            follower.caught_up = Some(beats);
        }
        follower.target = Some(part.log.end());
        // A follower that fetches again while its last fetch still waits gets an answer at once, so
        // that it learns the high watermark.
        let waits = end == part.log.end() && follower.waiting_fetch.is_none();
        follower.waiting_fetch = waits.then_some(fetch);
        self.advance_high_watermark(number, cx);
        if !waits {
            self.send_records(number, from, fetch, end, cx);
        }
    }

    /// Commits the messages that all in-sync replicas have, and answers the waiting producers.
    pub(super) fn advance_high_watermark(&mut self, number: u16, cx: &mut Cx<'_>) {
        let part = &mut self.parts[usize::from(number)];
        let (Some(leadership), Some(state)) = (&mut part.leadership, &part.state) else { return };
        let counted = state.in_sync.iter().chain(leadership.pending.iter().flatten());
        let ends = counted.filter(|node| **node != self.id);
        let ends =
            ends.map(|node| leadership.followers.get(node).map_or(0, |follower| follower.end));
        let high = ends.fold(part.log.end(), u64::min).max(part.log.high);
        part.log.high = high;
        let done: Vec<(u64, Recipient)> =
            leadership.waiting.extract_if(.., |(offset, _)| *offset < high).collect();
        for (offset, recipient) in done {
            self.answer(recipient, Response::Sent { offset: Some(offset) }, cx);
        }
    }

    /// Requests a new set of in-sync replicas if one has fallen behind or caught up.
    pub(super) fn watch_followers(&mut self, number: u16, cx: &mut Cx<'_>) {
        let beats = self.beats;
        let part = &mut self.parts[usize::from(number)];
        let (Some(leadership), Some(state)) = (&mut part.leadership, &part.state) else { return };
        let keeps_up = |node: &NodeId| {
            let follower = leadership.followers.get(node);
            let caught_up = follower.and_then(|follower| follower.caught_up);
            let since = if state.in_sync.contains(node) {
                caught_up.max(Some(leadership.since))
            } else {
                // It may become the next leader, so it needs all committed messages.
                caught_up.filter(|_| follower.is_some_and(|known| known.end >= part.log.high))
            };
            *node == self.id || since.is_some_and(|since| beats - since <= NODE_TIMEOUT)
        };
        let in_sync: BTreeSet<NodeId> = self.rules.replicas(number).filter(keeps_up).collect();
        if leadership.pending.is_none() && in_sync != state.in_sync {
            leadership.pending = Some(in_sync);
        }
        // No other set is requested before the controller has decided, because it may still
        // accept this one.
        if let Some(in_sync) = leadership.pending.clone() {
            let (version, leader) = (state.version, self.id);
            self.send_command(
                ControllerCommand::ChangePartition { partition: number, version, leader, in_sync },
                cx,
            );
        }
    }
}
