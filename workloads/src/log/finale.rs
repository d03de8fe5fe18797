//! The final phase of the log workload: all logs are read from the beginning on each node, until
//! everything that was acknowledged has come.
//!
//! The logs are read in parts of one or a few. A client assigns itself a part and polls. If
//! nothing comes although messages are missing, another part gets its turn, and any client
//! continues later at the same offsets. Then the logs are read again from where consumers of the
//! load got nothing, because a read from the beginning cannot show that they were stuck.

use super::{Message, messages, poll, sent};
use crate::finale::{FinalPhase, Progress, Task};
use crate::generator::Invocation;
use quorate_checkers::history::{Event, EventType, Events, Process};
use quorate_checkers::value::Value;
use quorate_targets::node::NodeId;
use std::collections::{BTreeMap, BTreeSet};

/// After this many empty polls in a row, a client has read everything that it can see.
const EMPTY_POLLS: u32 = 3;
/// The maximum number of offsets from which a log is read again on one node.
const STOPS_MAX: usize = 4;

/// Some messages, each with its log.
type Messages = BTreeSet<(Value, Value)>;
/// The first offset to read in each log, and the messages that must come from there on.
type Resumed = (BTreeMap<Value, i64>, Messages);

/// Reads a part of the logs on one node.
struct Reader {
    node: NodeId,
    /// The next offset to read in each log.
    next: BTreeMap<Value, i64>,
    /// The messages that were acknowledged or read before but have not come: log and message.
    missing: Messages,
    /// The further reads, each from the offset of a consumer of the load.
    resumed: Vec<Resumed>,
    /// The client that has assigned itself these logs.
    client: Option<Process>,
    /// The number of polls in a row that were empty, or only repeated messages.
    empty: u32,
}

/// Returns the final phase after a main phase with these events. `part` is the number of logs that
/// are read together.
pub(super) fn finale(main: Events<'_>, part: usize, nodes: &[NodeId]) -> FinalPhase {
    let mut logs: BTreeMap<Value, Messages> = BTreeMap::new();
    // Only the logs that were used: nodes may refuse to read empty ones.
    for event in main.iter().filter(|event| event.kind() == EventType::Ok) {
        let polled = messages(event.value()).map(|message| (message.key, message.value));
        for (key, value) in sent(event.value()).map(|(key, value, _)| (key, value)).chain(polled) {
            logs.entry(key.clone()).or_default().insert((key.clone(), value.clone()));
        }
    }
    // A crashed transaction has committed if one of its messages was read.
    for event in main.iter().filter(|event| event.kind() == EventType::Info) {
        let all = || sent(event.value()).map(|(key, value, _)| (key.clone(), value.clone()));
        if all().any(|it| logs.get(&it.0).is_some_and(|log| log.contains(&it))) {
            all().for_each(|it| _ = logs.entry(it.0.clone()).or_default().insert(it));
        }
    }
    let (logs, stops) = (Vec::from_iter(logs), Stops::of(main));
    let parts: Vec<_> = logs.chunks(part).collect();
    let reader = |(number, node): (usize, &NodeId)| {
        // Each node starts with another part, so that every log is read as soon as possible.
        let part = parts[(number / nodes.len() + number % nodes.len()) % parts.len()];
        Box::new(Reader {
            node: *node,
            next: part.iter().map(|(key, _)| (key.clone(), 0)).collect(),
            missing: part.iter().flat_map(|(_, messages)| messages.clone()).collect(),
            resumed: (0..STOPS_MAX).filter_map(|rank| stops.resume(*node, part, rank)).collect(),
            client: None,
            empty: 0,
        }) as Box<dyn Task>
    };
    let all = nodes.iter().cycle().take(nodes.len() * parts.len());
    FinalPhase::new(vec![all.enumerate().map(reader).collect()])
}

/// Where consumers of the load got nothing although they were behind, and never went on.
#[derive(Default)]
struct Stops<'a> {
    /// The offsets, by node and log.
    next: BTreeMap<(&'a str, &'a Value), BTreeSet<i64>>,
    /// The known offsets, by log and message.
    offsets: BTreeMap<(&'a Value, &'a Value), i64>,
}

impl<'a> Stops<'a> {
    fn of(main: Events<'a>) -> Self {
        let mut stops = Stops::default();
        // The logs of each client, its next offset in each log, and the last known offset there.
        let (mut assigned, mut next, mut ends) =
            (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        for event in main.iter().filter(|event| event.kind() == EventType::Ok) {
            let (client, node) = (event.process(), event.node().unwrap_or_default());
            match event.f().as_str() {
                "assign" | "subscribe" => {
                    _ = assigned.insert(client, event.value().items_or_self());
                }
                "poll" => {
                    for key in assigned.get(&client).copied().unwrap_or_default() {
                        let known = next.get(&(client, key)).zip(ends.get(key));
                        let stop = known.and_then(|(next, end)| (next <= end).then_some(*next));
                        stops.next.entry((node, key)).or_default().extend(stop);
                    }
                }
                _ => {}
            }
            // A message without an offset may follow any other.
            ends.extend(sent(event.value()).filter(|it| it.2.is_none()).map(|it| (it.0, i64::MAX)));
            for Message { key, offset, value, is_sent } in messages(event.value()) {
                stops.offsets.insert((key, value), offset);
                ends.insert(key, ends.get(key).map_or(offset, |end| offset.max(*end)));
                if !is_sent && let Some(left) = next.insert((client, key), offset.saturating_add(1))
                {
                    stops.next.entry((node, key)).or_default().remove(&left);
                }
            }
        }
        stops
    }

    /// Returns a read of these logs from their stops of this rank, unless nothing follows them.
    fn resume(&self, node: NodeId, logs: &[(Value, Messages)], rank: usize) -> Option<Resumed> {
        let (node, mut read) = (node.to_string(), Resumed::default());
        for (key, all) in logs {
            let stops = self.next.get(&(node.as_str(), key));
            let Some(&stop) = stops.and_then(|it| it.iter().nth(rank)) else { continue };
            // Without an offset, it was never polled, so it follows all stops.
            let follows = |value| self.offsets.get(&(key, value)).is_none_or(|at| *at >= stop);
            for message in all.iter().filter(|(_, value)| follows(value)) {
                read.0.insert(key.clone(), stop);
                read.1.insert(message.clone());
            }
        }
        (!read.1.is_empty()).then_some(read)
    }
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
            _ if self.missing.is_empty() => {
                let Some(resumed) = self.resumed.pop() else { return Progress::Complete };
                ((self.next, self.missing), self.client) = (resumed, None);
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
