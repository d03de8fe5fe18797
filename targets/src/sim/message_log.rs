//! Records the latest messages of a run, each with its outcome, for message diagrams.
//!
//! In the trace, a message is spread over several entries, and old entries of all kinds are
//! dropped; a diagram needs each message as a whole. The content of a message is its debug text,
//! truncated; formatting stops at the limit, so that a long message costs no more than a short one.
//! Diagrams also show when nodes change their role or term, so these changes are recorded here too.

use super::time::Nanos;
use crate::node::{NodeId, Status};
use std::collections::VecDeque;
use std::fmt::{self, Debug, Write};

/// The maximum length of a message's text, in bytes.
pub const TEXT_MAX: usize = 200;

/// The fate of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fate {
    /// It was delivered to its receiver, or to the receiver's socket.
    Delivered,
    /// It was lost at random.
    Lost,
    /// A partition stopped it.
    Cut,
    /// It was dropped because its receiver was down or a buffer was full.
    Dropped,
    /// It is in transit, or waits at a held link or a paused node.
    Open,
}

impl Fate {
    /// Describes a fate for people.
    pub fn describe(self) -> &'static str {
        match self {
            Fate::Delivered => "arrived",
            Fate::Cut => "cut off",
            Fate::Open => "did not arrive",
            Fate::Lost => "lost",
            Fate::Dropped => "dropped",
        }
    }
}

impl fmt::Display for Fate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        serde::Serialize::serialize(self, f)
    }
}

/// A message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageRecord {
    /// The number of the message; numbers increase in the order of sending.
    pub number: u64,
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// The time of sending.
    pub sent: Nanos,
    /// The outcome; of a duplicated message, that of the more successful copy.
    pub outcome: Fate,
    /// The time of its first delivery, or of its loss.
    pub ended: Option<Nanos>,
    /// The time of its second delivery.
    pub again: Option<Nanos>,
    /// The content as text.
    pub text: Box<str>,
}

/// A change of a node's role or term.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoleChange {
    /// The time.
    pub time: Nanos,
    /// The node.
    pub node: NodeId,
    /// The new status.
    pub status: Status,
}

/// The recorded messages of a run.
#[derive(Clone, Debug)]
pub struct MessageLog {
    pub(super) limit: usize,
    messages: VecDeque<MessageRecord>,
    /// The changes of role or term that the caller has not taken yet, in order.
    pub(super) role_changes: Vec<RoleChange>,
}

impl MessageLog {
    /// Creates a recorder for the latest `limit` messages; 0 disables recording.
    #[must_use]
    pub(super) fn new(limit: usize) -> MessageLog {
        MessageLog { limit, messages: VecDeque::new(), role_changes: Vec::new() }
    }

    /// Records a change of a node's role or term.
    pub(super) fn role_change(&mut self, time: Nanos, node: NodeId, status: Status) {
        if self.role_changes.len() < self.limit {
            self.role_changes.push(RoleChange { time, node, status });
        }
    }

    /// Returns the recorded messages in the order of sending.
    pub fn messages(&self) -> impl ExactSizeIterator<Item = &MessageRecord> {
        self.messages.iter()
    }

    /// Records the sending of a message. Numbers must increase.
    pub(super) fn send(
        &mut self,
        number: u64,
        from: NodeId,
        to: NodeId,
        sent: Nanos,
        message: &dyn Debug,
    ) {
        if self.limit == 0 {
            return;
        }
        if self.messages.len() >= self.limit {
            self.messages.pop_front();
        }
        let text = truncated(TEXT_MAX, |out| write!(out, "{message:?}")).into();
        let (outcome, ended, again) = (Fate::Open, None, None);
        let record = MessageRecord { number, from, to, sent, outcome, ended, again, text };
        self.messages.push_back(record);
    }

    /// Records the outcome of a message, if the message is still kept.
    pub(super) fn end(&mut self, number: u64, at: Nanos, outcome: Fate) {
        let Ok(index) = self.messages.binary_search_by_key(&number, |it| it.number) else { return };
        let message = &mut self.messages[index];
        match (message.outcome, outcome) {
            (Fate::Delivered, Fate::Delivered) => message.again = Some(at),
            (Fate::Delivered, _) => {}
            _ => (message.outcome, message.ended) = (outcome, Some(at)),
        }
    }
}

/// Returns the text that `format` writes, cut after `max` bytes.
#[must_use]
pub fn truncated(max: usize, format: impl FnOnce(&mut dyn Write) -> fmt::Result) -> String {
    struct Truncated(String, usize);
    impl Write for Truncated {
        fn write_str(&mut self, part: &str) -> fmt::Result {
            let end = part.floor_char_boundary(self.1 - self.0.len());
            self.0.push_str(&part[..end]);
            // After a cut, there is no need to format the rest.
            if end == part.len() { Ok(()) } else { Err(fmt::Error) }
        }
    }
    let mut text = Truncated(String::new(), max);
    if format(&mut text).is_err() {
        text.0.push('…');
    }
    text.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_outcomes_of_the_latest_messages_are_recorded() {
        let mut log = MessageLog::new(2);
        for number in 0..3 {
            log.send(number, NodeId(1), NodeId(2), Nanos(number), &"x");
        }
        log.end(0, Nanos(5), Fate::Delivered);
        log.end(1, Nanos(6), Fate::Delivered);
        log.end(1, Nanos(7), Fate::Delivered);
        log.end(2, Nanos(8), Fate::Cut);
        log.end(3, Nanos(9), Fate::Cut);
        let messages: Vec<_> =
            log.messages().map(|l| (l.number, l.outcome, l.ended, l.again)).collect();
        let at = |ns| Some(Nanos(ns));
        assert_eq!(messages, [(1, Fate::Delivered, at(6), at(7)), (2, Fate::Cut, at(8), None)]);
    }

    #[test]
    fn long_texts_are_cut_between_characters() {
        assert_eq!(truncated(TEXT_MAX, |out| out.write_str("short")), "short");
        let long = truncated(TEXT_MAX, |out| write!(out, "a{}", "é".repeat(TEXT_MAX)));
        assert!(long.len() <= TEXT_MAX + '…'.len_utf8() && long.ends_with("é…"), "{long}");
    }
}
