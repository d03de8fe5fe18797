//! The follower's side of replication: fetches the leader's messages.
//!
//! A follower may have messages that the leader does not have: they are from an earlier leader
//! that could not commit them. Leader and follower find the point where their logs diverge by
//! comparing epochs, and the follower truncates its log there (KIP-101, KIP-279). Truncating to
//! the follower's own high watermark would be wrong: it lags behind, and the messages after it
//! may be committed.

use super::{Cx, LogRecord, Message, Record, Stream};
use crate::bugs::Bug;
use std::sync::Arc;

impl Stream {
    /// Follows the partition's new leader.
    pub(super) fn follow(&mut self, number: u16, is_new: bool, cx: &mut Cx<'_>) {
        if is_new && self.has(Bug::TruncateToHw) {
            self.truncate(number, self.part(number).log.high, cx);
        }
        self.fetch(number, cx);
    }

    /// Requests the next messages from the leader.
    pub(super) fn fetch(&mut self, number: u16, cx: &mut Cx<'_>) {
        let part = self.part(number);
        let Some(state) = &part.state else { return };
        if state.leader != self.id && self.rules.replicas(number).any(|node| node == self.id) {
            let (epoch, end, leader) = (state.epoch, part.log.end(), state.leader);
            let (fetch, last) = (part.fetch, part.log.epoch_before(end));
            cx.send(leader, Message::Fetch { partition: number, epoch, fetch, end, last });
        }
    }

    /// Checks whether a message is the first answer of the current leader to the current fetch.
    pub(super) fn accepts_answer(&mut self, number: u16, epoch: u64, fetch: u64) -> bool {
        let Some(part) = self.parts.get_mut(usize::from(number)) else { return false };
        let is_current = part.state.as_ref().is_some_and(|state| state.epoch == epoch);
        let is_first = part.leadership.is_none() && is_current && part.fetch == fetch;
        part.fetch += u64::from(is_first);
        part.leader_answered |= is_first;
        is_first
    }

    pub(super) fn on_records(
        &mut self,
        number: u16,
        from: u64,
        records: Vec<Arc<LogRecord>>,
        high: u64,
        cx: &mut Cx<'_>,
    ) {
        assert_eq!(from, self.part(number).log.end(), "the log does not change during a fetch");
        if !records.is_empty() {
            let records = records.clone();
            self.persist(Record::Append { partition: number, high, records }, cx);
        }
        self.parts[usize::from(number)].log.extend(records, high);
        self.fetch(number, cx);
    }

    pub(super) fn truncate(&mut self, number: u16, end: u64, cx: &mut Cx<'_>) {
        let log = &mut self.parts[usize::from(number)].log;
        if end < log.end() {
            log.truncate(end);
            self.persist(Record::Truncate(number, end), cx);
        }
    }
}
