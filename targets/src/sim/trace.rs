//! The trace of a simulation: the latest events, one short entry each.
//!
//! An entry consists of a few integers. The contents of messages are written out only if the trace
//! is set to keep payloads, because any run can be repeated from its seed with more detail. A
//! digest covers all entries, including those that were dropped: two runs with equal digests had
//! the same events.

use super::time::Nanos;
use crate::node::{NodeId, Status};
use std::collections::VecDeque;
use std::fmt::{self, Debug};

/// The number of entries that a simulation keeps.
pub const TRACE_MAX: usize = 1 << 16;

/// The level of detail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detail {
    /// Only the digest.
    Digest,
    /// The events, without contents.
    Events,
    /// The events and their contents as text.
    Payloads,
}

/// The kind of an event. A trace shows its name in lower case.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum EventKind {
    /// A node started; the number is that of the journal records it found.
    Boot,
    /// A message was sent; the number is that of the message.
    Send,
    /// A message was delivered.
    Deliver,
    /// A message was lost at random.
    Lose,
    /// A message was lost at a cut link.
    Cut,
    /// A message waits at a held link or for a paused node.
    Hold,
    /// A message will arrive twice.
    Double,
    /// A message was lost because its receiver was down or there was no room for it to wait.
    Drop,
    /// A timer expired.
    Timer,
    /// A client sent a request; the number is that of the request.
    Ask,
    /// A request reached its node.
    Request,
    /// A node answered a request.
    Reply,
    /// A client learned the response, or that there will be none.
    Answer,
    /// A node answered a request that is not open.
    Stray,
    /// A node changed its role or term; the number is the term. Only if payloads are kept.
    Role,
    /// A sync began; the number is that of the writes so far.
    Sync,
    /// A sync ended.
    Synced,
    /// A node died; the number is that of the lost writes.
    Crash,
    /// A node stopped by itself or failed to start.
    Stop,
    /// A fault was applied or healed.
    Fault,
    /// An alarm of the test went off; the number is that of the alarm.
    Wake,
}

/// An event of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The time.
    pub time: Nanos,
    /// The kind.
    pub kind: EventKind,
    /// The node concerned; absent for events of the test itself.
    pub node: Option<NodeId>,
    /// The other node of a message.
    pub peer: Option<NodeId>,
    /// A number whose meaning depends on `kind`.
    pub number: u64,
    /// The contents, if payloads are kept.
    pub text: Option<Box<str>>,
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let arrow = if self.kind == EventKind::Deliver { '<' } else { '>' };
        let node = self.node.map(|node| node.to_string());
        let peer = self.peer.map(|peer| format!("{arrow}{peer}"));
        let nodes: String = node.into_iter().chain(peer).collect();
        let kind = format!("{:?}", self.kind).to_lowercase();
        write!(f, "{} {kind:<7} {nodes:<7} #{}", self.time, self.number)?;
        self.text.iter().try_for_each(|text| write!(f, " {text}"))
    }
}

/// The trace of a run.
#[derive(Clone, Debug)]
pub struct Trace {
    detail: Detail,
    limit: usize,
    entries: VecDeque<Entry>,
    /// The number of early entries that are not kept.
    pub dropped: u64,
    digest: u64,
}

impl Trace {
    /// Creates an empty trace that keeps the latest `limit` entries.
    #[must_use]
    pub fn new(detail: Detail, limit: usize) -> Trace {
        Trace { detail, limit, entries: VecDeque::new(), dropped: 0, digest: 0 }
    }

    /// Returns the entries that are kept, oldest first.
    pub fn entries(&self) -> impl ExactSizeIterator<Item = &Entry> {
        self.entries.iter()
    }

    /// Returns a hash of all entries without their texts, including dropped ones.
    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// Checks whether texts are kept.
    pub(super) fn keeps_payloads(&self) -> bool {
        self.detail == Detail::Payloads
    }

    /// Records a node's new role if texts are kept. The entry is not part of the digest.
    pub(super) fn role_change(&mut self, time: Nanos, node: NodeId, status: &Status) {
        if self.keeps_payloads() {
            let (kind, text) = (EventKind::Role, Some(status.role.as_str().into()));
            let number = status.term;
            self.push(Entry { time, kind, node: Some(node), peer: None, number, text });
        }
    }

    fn push(&mut self, entry: Entry) {
        if self.entries.len() >= self.limit {
            self.entries.pop_front();
            self.dropped += 1;
        }
        self.entries.push_back(entry);
    }

    pub(super) fn record(
        &mut self,
        time: Nanos,
        kind: EventKind,
        node: Option<usize>,
        peer: Option<usize>,
        number: u64,
        payload: Option<&dyn Debug>,
    ) {
        let number_of = |index: Option<usize>| index.map_or(0, |index| index as u64 + 1);
        let event = (kind as u64) << 32 | number_of(node) << 16 | number_of(peer);
        for word in [time.0, event, number] {
            self.digest = (self.digest.rotate_left(5) ^ word).wrapping_mul(0x517c_c1b7_2722_0a95);
        }
        if self.detail == Detail::Digest {
            return;
        }
        let text = payload.filter(|_| self.keeps_payloads()).map(|it| format!("{it:?}").into());
        let id = |index: usize| NodeId(index as u16 + 1);
        self.push(Entry { time, kind, node: node.map(id), peer: peer.map(id), number, text });
    }
}

impl fmt::Display for Trace {
    /// Writes one line per entry, after a line with the number of dropped entries.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.dropped > 0 {
            writeln!(f, "({} earlier events omitted)", self.dropped)?;
        }
        self.entries.iter().try_for_each(|entry| writeln!(f, "{entry}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trace(detail: Detail, limit: usize) -> Trace {
        let mut trace = Trace::new(detail, limit);
        trace.record(Nanos(1), EventKind::Boot, Some(0), None, 0, None);
        trace.record(Nanos(2), EventKind::Send, Some(0), Some(1), 7, Some(&"hello"));
        trace.record(Nanos(1_500_000_000), EventKind::Deliver, Some(1), Some(0), 7, Some(&"hello"));
        trace
    }

    #[test]
    fn lines_are_stable() {
        let expected = "0.000000001 boot    n1      #0\n\
                        0.000000002 send    n1>n2   #7 \"hello\"\n\
                        1.500000000 deliver n2<n1   #7 \"hello\"\n";
        assert_eq!(trace(Detail::Payloads, 9).to_string(), expected);
    }

    #[test]
    fn a_full_trace_drops_the_oldest_entries() {
        let trace = trace(Detail::Events, 1);
        assert_eq!(trace.dropped, 2);
        let expected = "(2 earlier events omitted)\n1.500000000 deliver n2<n1   #7\n";
        assert_eq!(trace.to_string(), expected);
    }

    #[test]
    fn the_digest_does_not_depend_on_the_detail() {
        let digest = trace(Detail::Digest, 0).digest();
        assert_eq!(digest, trace(Detail::Payloads, 1).digest());
        let mut other = trace(Detail::Digest, 0);
        other.record(Nanos(9), EventKind::Wake, None, None, 0, None);
        assert_ne!(digest, other.digest());
    }
}
