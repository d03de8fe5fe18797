//! The final phase of the log workload: all logs are read from the beginning on each node, until
//! everything that was acknowledged has come.
//!
//! The logs are read in parts of one or a few. A client assigns itself a part and polls. If
//! nothing comes although messages are missing, another part gets its turn, and any client
//! continues later at the same offsets. Then the logs are read again from where the load stopped,
//! because a read from the beginning cannot stand in for a consumer that is stuck there.

use super::{Message, messages, poll, sent};
use crate::finale::{FinalPhase, Progress, Task};
use crate::generator::Invocation;
use quorate_checkers::history::{Event, EventType, Events, Process};
use quorate_checkers::value::Value;
use quorate_targets::node::NodeId;
use std::collections::{BTreeMap, BTreeSet};

/// After this many empty polls in a row, a client has read everything that it can see.
const EMPTY_POLLS: u32 = 3;

/// Reads a part of the logs on one node.
struct Reader {
    node: NodeId,
    /// The next offset to read in each log.
    next: BTreeMap<Value, i64>,
    /// The messages that were acknowledged or read before but have not come: log and message.
    missing: BTreeSet<(Value, Value)>,
    /// The first message that the load did not poll on this node, for each log that it began to
    /// read there: the offset at which the consumer stopped, and the message.
    unread: BTreeMap<Value, (i64, Value)>,
    /// The client that has assigned itself these logs.
    client: Option<Process>,
    /// The number of polls in a row that were empty, or only repeated messages.
    empty: u32,
}

/// Returns the final phase after a main phase with these events. `part` is the number of logs that
/// are read together.
pub(super) fn finale(main: Events<'_>, part: usize, nodes: &[NodeId]) -> FinalPhase {
    let mut logs: BTreeMap<Value, BTreeSet<(Value, Value)>> = BTreeMap::new();
    let (mut placed, mut stops) = (BTreeMap::new(), BTreeMap::new());
    // Only the logs that were used: nodes may refuse to read empty ones.
    for event in main.iter().filter(|event| event.kind() == EventType::Ok) {
        let polled = messages(event.value()).map(|message| (message.key, message.value));
        for (key, value) in sent(event.value()).map(|(key, value, _)| (key, value)).chain(polled) {
            logs.entry(key.clone()).or_default().insert((key.clone(), value.clone()));
        }
        for Message { key, offset, value, is_sent } in messages(event.value()) {
            placed.insert((key, offset), value);
            if !is_sent {
                let stop = stops.entry((event.node().unwrap_or_default(), key)).or_insert(0);
                *stop = offset.saturating_add(1).max(*stop);
            }
        }
    }
    let unread = |node: &NodeId, key: &Value| {
        let stop = *stops.get(&(node.to_string().as_str(), key))?;
        let (_, value) = placed.range((key, stop)..=(key, i64::MAX)).next()?;
        Some((key.clone(), (stop, (*value).clone())))
    };
    // A crashed transaction has committed if one of its messages was read.
    for event in main.iter().filter(|event| event.kind() == EventType::Info) {
        let all = || sent(event.value()).map(|(key, value, _)| (key.clone(), value.clone()));
        if all().any(|it| logs.get(&it.0).is_some_and(|log| log.contains(&it))) {
            all().for_each(|it| _ = logs.entry(it.0.clone()).or_default().insert(it));
        }
    }
    let logs: Vec<_> = logs.into_iter().collect();
    let parts: Vec<_> = logs.chunks(part).collect();
    let reader = |(number, node): (usize, &NodeId)| {
        // Each node starts with another part, so that every log is read as soon as possible.
        let part = parts[(number / nodes.len() + number % nodes.len()) % parts.len()];
        Box::new(Reader {
            node: *node,
            next: part.iter().map(|(key, _)| (key.clone(), 0)).collect(),
            missing: part.iter().flat_map(|(_, messages)| messages.clone()).collect(),
            unread: part.iter().filter_map(|(key, _)| unread(node, key)).collect(),
            client: None,
            empty: 0,
        }) as Box<dyn Task>
    };
    let all = nodes.iter().cycle().take(nodes.len() * parts.len());
    FinalPhase::new(vec![all.enumerate().map(reader).collect()])
}

impl Task for Reader {
    fn next(&mut self, client: Process) -> Invocation {
        if self.client == Some(client) {
            return poll().at(self.node);
        }
        (self.client, self.empty) = (Some(client), 0);
        let offsets = self.next.iter().map(|(key, next)| (key.clone(), Value::Int(*next)));
        Invocation::new("assign").value(Value::Map(offsets.collect())).at(self.node)
    }

    fn update(&mut self, event: &Event) -> Progress {
        if event.kind != EventType::Ok {
            self.client = None;
            return Progress::Failed;
        }
        if event.f.as_str() == "assign" {
            return Progress::Partial;
        }
        self.empty += 1;
        for Message { key, offset, value, .. } in messages(&event.value) {
            let next = self.next.entry(key.clone()).or_default();
            if self.missing.remove(&(key.clone(), value.clone())) || offset >= *next {
                self.empty = 0;
            }
            *next = offset.saturating_add(1).max(*next);
        }
        match self.empty {
            0 => Progress::New,
            1..EMPTY_POLLS => Progress::Partial,
            _ if self.missing.is_empty() && self.unread.is_empty() => Progress::Complete,
            _ if self.missing.is_empty() => {
                let unread = std::mem::take(&mut self.unread).into_iter();
                (self.next, self.missing) =
                    unread.map(|(key, (stop, value))| ((key.clone(), stop), (key, value))).unzip();
                self.client = None;
                Progress::New
            }
            _ => {
                self.client = None;
                Progress::Same
            }
        }
    }

    fn client(&self) -> Option<Process> {
        self.client
    }
}
