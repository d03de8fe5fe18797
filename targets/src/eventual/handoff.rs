//! Hinted handoff: delivers the data stored for unavailable homes (`DeCandia` et al. 2007, 4.6).
//!
//! A hint is sent to its home again and again, and deleted once the home has it on disk.

use super::message::{Key, Message, OperationId, Record, Timer};
use super::{Cx, Eventual};
use crate::node::NodeId;
use std::time::Duration;

/// The number of hints that are sent at once. A larger backlog sends an eighth of its hints, so
/// that it is gone before the final phase of a run ends.
const BATCH_MIN: usize = 64;
/// The number of rounds whose acknowledgements are still awaited.
const ROUNDS_MAX: usize = 64;
/// The maximum time until the next round while hints remain. A round skips suspected homes and
/// may lose messages, so a hint needs many rounds before the final phase of a run ends.
const RETRY_MAX: Duration = Duration::from_millis(500);

/// A hint that was sent.
#[derive(Clone, Debug)]
pub(super) struct SentHint {
    home: NodeId,
    key: Key,
    /// The hash of the data sent: a hint that has changed since is sent again.
    digest: u64,
}

impl Eventual {
    pub(super) fn on_handoff_due(&mut self, cx: &mut Cx<'_>) {
        // Unacknowledged hints are sent again, but a late acknowledgement still counts: a round
        // trip may take longer than the interval.
        let batch = BATCH_MIN.max(self.hints() / 8);
        while self.sent_hints.len() > ROUNDS_MAX * batch {
            self.sent_hints.pop_first();
        }
        let alive = self.hints.iter().filter(|(home, _)| self.detector.is_alive(**home));
        let hints = alive.flat_map(|(home, hints)| hints.iter().map(|hint| (*home, hint)));
        let hints = hints.map(|(home, (key, cell))| (home, key.clone(), cell.clone()));
        for (home, key, cell) in hints.take(batch).collect::<Vec<_>>() {
            let id = self.next_id();
            let hint = SentHint { home, key: key.clone(), digest: cell.digest() };
            self.sent_hints.insert(id, hint);
            self.send(home, Message::Put { id: Some(id), key, cell, hint: None }, cx);
        }
        let interval = self.options.handoff;
        let after = if self.hints() > 0 { interval.min(RETRY_MAX) } else { interval };
        cx.set_timer(Timer::Handoff, after);
    }

    /// Handles an acknowledgement, if it is for a hint.
    pub(super) fn on_handed_off(&mut self, from: NodeId, id: OperationId, cx: &mut Cx<'_>) {
        let Some(SentHint { home, key, digest }) = self.sent_hints.remove(&id) else { return };
        let stored = self.hints.get(&home).and_then(|hints| hints.get(&key));
        if from == home && stored.is_some_and(|cell| cell.digest() == digest) {
            self.change(Record::Delivered { home, key }, cx);
            self.record_state("a hint was delivered");
        }
    }
}
