//! Safety properties of the queues, checked after every event of a simulation.
//!
//! They are in addition to the [invariants] of the log.
//!
//! * *One state*: nodes that have applied the same slots have the same messages in the same
//!   locations.
//! * *One location*: each message that was added and not settled is in exactly one location.

use super::{QueueNode, Queues};
use crate::api::queue::Response;
use crate::node::{Effect, Input, NodeId};
use crate::paxos::{Slot, invariants};
use crate::sim::{Checked, CoverageCounters, NodeEvent, Observer, View, violation};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

/// States that a good hunt should reach.
const STATES: &[&str] = &[
    "a message became a dead letter",
    "a message returned to its queue",
    "dead letters returned to their queue",
    "an acknowledgement arrived too late",
];

/// The state of a node before its step.
#[derive(Clone, Copy, Debug, Default)]
struct StateBefore {
    applied: Slot,
    returned: u64,
    dead: usize,
}

/// The observer that checks the invariants of a simulated cluster.
#[derive(Debug, Default)]
pub struct Invariants {
    log: invariants::Invariants<Queues>,
    /// Hashes of all message locations after each slot, from the first node that applied it.
    hashes: BTreeMap<Slot, u64>,
    before: StateBefore,
    counters: CoverageCounters,
}

/// The maximum number of slots with a recorded hash; nodes are rarely further apart.
const HASHES_MAX: usize = 1024;

impl Invariants {
    fn compare(&mut self, id: NodeId, slot: Slot, queues: &Queues) -> Result<(), String> {
        let mut hasher = DefaultHasher::new();
        queues.locations().for_each(|location| location.hash(&mut hasher));
        let sum = hasher.finish();
        if *self.hashes.entry(slot).or_insert(sum) != sum {
            return Err(format!(
                "after slot {slot}, {id} has different messages than another node"
            ));
        }
        if self.hashes.len() > HASHES_MAX {
            self.hashes.pop_first();
        }
        Ok(())
    }

    fn count(&mut self, node: &QueueNode, effects: &[Effect<QueueNode>]) {
        let queues = node.machine();
        if queues.counts.returned > self.before.returned {
            self.counters.hit("a message returned to its queue");
        }
        if queues.dead_letters() > self.before.dead {
            self.counters.hit("a message became a dead letter");
        }
        if queues.dead_letters() < self.before.dead {
            self.counters.hit("dead letters returned to their queue");
        }
        let gone = |effect: &&Effect<QueueNode>| {
            matches!(effect, Effect::Reply { response: Response::UnknownDelivery, .. })
        };
        for _ in effects.iter().filter(gone) {
            self.counters.hit("an acknowledgement arrived too late");
        }
    }
}

/// Checks that each unsettled message is in exactly one place.
fn check_locations(queues: &Queues) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    for (id, location) in queues.locations() {
        if !seen.insert(id) {
            return Err(format!(
                "the message of slot {id} is in two locations, one of them {location:?}"
            ));
        }
    }
    let expected = queues.counts.enqueued.saturating_sub(queues.counts.settled);
    if seen.len() as u64 != expected {
        return Err(format!("there should be {expected} messages, but there are {}", seen.len()));
    }
    Ok(())
}

impl Observer<QueueNode> for Invariants {
    fn before(&mut self, view: &View<'_, QueueNode>, id: NodeId, input: &Input<QueueNode>) {
        self.log.before(view, id, input);
        if let Some(node) = view.node(id) {
            let queues = node.machine();
            let (returned, dead) = (queues.counts.returned, queues.dead_letters());
            self.before = StateBefore { applied: node.applied(), returned, dead };
        }
    }

    fn after(
        &mut self,
        view: &View<'_, QueueNode>,
        id: NodeId,
        event: &NodeEvent<'_, QueueNode>,
    ) -> Checked {
        self.log.after(view, id, event)?;
        let (Some(node), NodeEvent::Stepped(effects)) = (view.node(id), event) else {
            return Ok(());
        };
        if node.applied() == self.before.applied {
            return Ok(());
        }
        self.count(node, effects);
        check_locations(node.machine()).map_err(violation("one location"))?;
        if invariants::decides_alone(node) {
            return Ok(());
        }
        self.compare(id, node.applied(), node.machine()).map_err(violation("one state"))
    }

    fn coverage(&self) -> CoverageCounters {
        let mut all = self.log.coverage();
        all.merge(&self.counters.with(STATES));
        all
    }
}
