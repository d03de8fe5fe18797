//! Counts all messages of a Maelstrom test, and records the newest ones between nodes and services
//! for the report.

use super::envelope::{Endpoint, Envelope};
use crate::run::messages::{Fate, Message};
use quorate_checkers::history::Nanos;
use quorate_checkers::value::Value;
use std::collections::VecDeque;

/// The maximum number of recorded messages.
const MESSAGES_MAX: usize = 100_000;

/// The recorded messages of a run.
#[derive(Default)]
pub(super) struct Journal {
    /// The number of the next message.
    pub(super) next: u64,
    /// The number of messages that clients sent or received.
    clients: u64,
    /// The messages between nodes and services, ordered by number. Numbers have gaps.
    pub(super) messages: VecDeque<Message>,
}

impl Journal {
    /// Records a message that is sent now, and returns its number.
    pub(super) fn sent(&mut self, envelope: &Envelope, now: Nanos) -> u64 {
        let number = self.next;
        self.next += 1;
        if [envelope.from, envelope.to].iter().any(|party| matches!(party, Endpoint::Client(_))) {
            self.clients += 1;
            return number;
        }
        self.messages.retain_back(MESSAGES_MAX - 1);
        self.messages.push_back(Message {
            number,
            from: envelope.from.to_string(),
            to: envelope.to.to_string(),
            sent: now.0,
            fate: Fate::Open,
            ended: None,
            again: None,
            kind: crate::secret::mask(envelope.kind()),
            text: envelope.content(),
        });
        number
    }

    /// Records the fate of a message. A message that arrived once stays delivered.
    pub(super) fn set_fate(&mut self, number: u64, fate: Fate, now: Nanos) {
        let Ok(place) = self.messages.binary_search_by_key(&number, |it| it.number) else { return };
        let message = &mut self.messages[place];
        if message.fate != Fate::Delivered {
            (message.fate, message.ended) = (fate, Some(now.0));
        } else if fate == Fate::Delivered {
            message.again = Some(now.0);
        }
    }

    /// Returns the number of messages so far, as a value for the history.
    pub(super) fn counts(&self) -> Value {
        let servers = self.next - self.clients;
        let counts = [("all", self.next), ("clients", self.clients), ("servers", servers)];
        Value::object([("messages", Value::object(counts))])
    }
}
