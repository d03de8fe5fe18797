//! The messages between the nodes of a run: `messages.jsonl`, one per line, in sending order.
//!
//! A run may send hundreds of thousands of messages. The file contains a limited number: those
//! around violations, and then the newest. The kind and content of a message are taken from its
//! text, which works for any target: debug text in a simulation, the beginning of a JSON frame in a
//! proxy.

pub use quorate_targets::sim::message_log::Fate;

use crate::world::network;
use quorate_targets::node::NodeId;
use quorate_targets::sim::MessageRecord;
use quorate_targets::words;
use serde::{Deserialize, Serialize};

/// The maximum number of messages in the file.
pub const WRITTEN_MAX: usize = 20_000;

/// A message. Times are nanoseconds since the run began.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// Its position in sending order, from 0. Gaps are messages that were left out.
    pub number: u64,
    /// The sender.
    pub from: String,
    /// The receiver.
    pub to: String,
    /// When it was sent; with proxies, when the proxy had received all of it.
    pub sent: u64,
    /// Its fate.
    pub fate: Fate,
    /// When it was delivered or lost; absent if it was still in transit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended: Option<u64>,
    /// When its duplicate was delivered, if it was duplicated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub again: Option<u64>,
    /// The kind of message in the protocol, such as `append`.
    pub kind: String,
    /// Its content, possibly cut.
    pub text: String,
}

impl Message {
    /// Returns when it was delivered or lost, or else when it was sent.
    pub fn end(&self) -> u64 {
        self.ended.unwrap_or(self.sent).max(self.sent)
    }
}

/// Converts the messages of a simulation.
pub fn of_simulation<'a>(records: impl Iterator<Item = &'a MessageRecord>) -> Vec<Message> {
    let message = |record: &MessageRecord| {
        let (kind, text) = words::of_debug(&record.text);
        Message {
            number: record.number,
            from: record.from.to_string(),
            to: record.to.to_string(),
            sent: record.sent.0,
            fate: record.outcome,
            ended: record.ended.map(|at| at.0),
            again: record.again.map(|at| at.0),
            kind,
            text,
        }
    };
    records.map(message).collect()
}

/// Converts the messages that proxies recorded, ordered by time. A frame that a proxy delivered
/// twice becomes one message.
pub fn of_frames(frames: &[network::Message]) -> Vec<Message> {
    let mut messages: Vec<Message> = Vec::with_capacity(frames.len());
    let mut last: std::collections::BTreeMap<(NodeId, NodeId), usize> = [].into();
    for frame in frames {
        let ended = frame.time.0 + frame.kept.0;
        let (kind, text) = words::of_json(&frame.head);
        let link = (frame.from, frame.to);
        // Frames with the same link, time and content are copies.
        if let Some(original) = last.get(&link).and_then(|place| messages.get_mut(*place))
            && (original.sent, &original.text) == (frame.time.0, &text)
            && original.ended != Some(ended)
            && original.again.is_none()
        {
            original.again = Some(ended);
            continue;
        }
        last.insert(link, messages.len());
        messages.push(Message {
            number: messages.len() as u64,
            from: frame.from.to_string(),
            to: frame.to.to_string(),
            sent: frame.time.0,
            fate: match frame.fate {
                network::Fate::Forwarded => Fate::Delivered,
                // The receiver notices the damage and drops it.
                network::Fate::Lost | network::Fate::Corrupted => Fate::Lost,
                network::Fate::Cut => Fate::Cut,
                network::Fate::Overflow | network::Fate::Unreachable => Fate::Dropped,
            },
            ended: Some(ended),
            again: None,
            kind,
            text,
        });
    }
    messages
}

/// Selects at most `most` messages and keeps their order: those with the lowest rank first, then
/// the newest.
pub fn choose(mut all: Vec<Message>, most: usize, rank: impl Fn(&Message) -> u8) -> Vec<Message> {
    if all.len() > most {
        all.sort_by_cached_key(|message| (rank(message), std::cmp::Reverse(message.number)));
        all.truncate(most);
        all.sort_by_key(|message| message.number);
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::results;
    use quorate_checkers::history::Nanos;
    use std::fs;

    fn message(number: u64, sent: u64) -> Message {
        let (from, to) = ("n1".to_owned(), "n2".to_owned());
        let (kind, text) = ("append".to_owned(), "term: 3".to_owned());
        let (fate, ended, again) = (Fate::Delivered, Some(sent + 5), None);
        Message { number, from, to, sent, fate, ended, again, kind, text }
    }

    #[test]
    fn important_messages_are_kept_first_and_then_the_newest() {
        let all: Vec<Message> = (0..10).map(|n| message(n, n * 100)).collect();
        let kept = |most| -> Vec<u64> {
            let far = |m: &Message| u8::from(m.sent > 301 || m.end() < 205);
            choose(all.clone(), most, far).iter().map(|m| m.number).collect()
        };
        assert_eq!(kept(10), (0..10).collect::<Vec<_>>());
        assert_eq!(kept(4), [2, 3, 8, 9]);
        assert_eq!(kept(1), [3]);
    }

    #[test]
    fn messages_survive_writing_and_a_truncated_last_line_is_ignored() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("messages.jsonl");
        let read = || results::read_lines::<Message>(&path, "a message");
        assert_eq!(read().unwrap(), []);
        let all = [message(0, 1), Message { fate: Fate::Open, ended: None, ..message(7, 2) }];
        results::write_lines(&path, &all).unwrap();
        assert_eq!(read().unwrap(), all);
        let text = fs::read_to_string(&path).unwrap();
        fs::write(&path, &text[..text.len() - 9]).unwrap();
        assert_eq!(read().unwrap(), all[..1]);
        fs::write(&path, "{}\n").unwrap();
        assert!(read().unwrap_err().to_string().contains("line 1"));
    }

    #[test]
    fn a_duplicated_frame_is_one_message() {
        let frame = |time, kept| network::Message {
            time: Nanos(time),
            from: NodeId(1),
            to: NodeId(2),
            fate: network::Fate::Forwarded,
            kept: Nanos(kept),
            head: br#"{"from":1,"message":{"type":"append","term":3}}"#.as_slice().into(),
        };
        let messages = of_frames(&[frame(10, 5), frame(10, 9), frame(20, 5)]);
        let seen: Vec<_> = messages.iter().map(|m| (m.number, m.sent, m.ended, m.again)).collect();
        assert_eq!(seen, [(0, 10, Some(15), Some(19)), (1, 20, Some(25), None)]);
        assert_eq!((messages[0].kind.as_str(), messages[0].text.as_str()), ("append", "term 3"));
    }
}
