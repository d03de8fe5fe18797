//! Safety properties of the replicated logs, checked after every event of a simulation.
//!
//! * *Committed messages stay*: once a message was below the high watermark of some node, it is
//!   at its offset in every log that reaches that far (KIP-101).
//! * *Leaders have all committed messages* of earlier leaders (KIP-966). A node that was cut off
//!   may learn late that it leads an epoch which is already over. It then lacks messages of later
//!   epochs, but cannot commit anything.
//! * *One leader per epoch*.
//! * *Epochs never decrease* along a log.
//! * *Positions rise*: a consumer group does not get messages again that it has committed.
//! * *Transactions have one outcome*: they are committed in all partitions or aborted in all, and
//!   none of their messages comes after their marker.
//!
//! A leader's commit counts when a follower learns of it: before that, the messages may not be on
//! the leader's disk. Likewise, with `accept-quorum=1` a node may make itself a leader and forget
//! that in a power failure. So its epoch outlasts a crash only if a follower has fetched in it.

use super::{Log, LogRecord, Message, RecordRole, Stream};
use crate::api::kv::Session;
use crate::node::{Effect, NodeId};
use crate::sim::{Checked, CoverageCounters, NodeEvent, Observer, View, violation};
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// States that a good hunt should reach.
const STATES: &[&str] = &[
    "a follower truncated messages that its leader lacks",
    "a partition got a new leader",
    "a replica fell out of sync",
    "a replica was back in sync",
    "a consumer continued where another had stopped",
    "a transaction was aborted",
];

/// The observer that checks the invariants of a simulated cluster.
#[derive(Debug, Default)]
pub struct Invariants {
    /// For each partition, all committed messages, with the epoch in which a follower first learned
    /// of the commit.
    committed: BTreeMap<u16, Vec<(Arc<LogRecord>, u64)>>,
    /// The leader of each epoch, by partition and epoch.
    leaders: BTreeMap<(u16, u64), NodeId>,
    /// The last epoch in which each node has led a partition.
    last_led: BTreeMap<(NodeId, u16), u64>,
    /// The epochs in which a leader has answered a fetch, by partition and epoch.
    followed: BTreeSet<(u16, u64)>,
    /// The offset up to which each node's log was compared with the committed messages.
    compared: BTreeMap<(NodeId, u16), u64>,
    /// The generation and positions of the consumer group that each node knows.
    groups: BTreeMap<NodeId, (u64, BTreeMap<u16, u64>)>,
    /// The number of in-sync replicas that the leader of each partition last knew.
    in_sync: BTreeMap<u16, usize>,
    /// Whether each transaction commits, by the partitions in which its marker is committed.
    markers: BTreeMap<Session, BTreeMap<u16, bool>>,
    counters: CoverageCounters,
}

impl Invariants {
    /// Compares a node's committed messages with the known ones; records and returns new ones.
    fn check_committed(
        &mut self,
        id: NodeId,
        partition: u16,
        node: &Stream,
    ) -> Result<Vec<Arc<LogRecord>>, String> {
        let (log, epoch) = (node.log(partition), node.epoch(partition));
        let compared = self.compared.entry((id, partition)).or_default();
        let committed = self.committed.entry(partition).or_default();
        // Messages that were truncated and fetched again are compared again.
        let from = (*compared).min(log.high) as usize;
        let high = log.high as usize;
        *compared = log.high;
        let mut new = Vec::new();
        for (offset, record) in log.all()[..high].iter().enumerate().skip(from) {
            match committed.get(offset) {
                None => {
                    // After a restart, a former leader knows its commits, but no epoch yet.
                    let led = self.last_led.get(&(id, partition)).copied().unwrap_or(0);
                    committed.push((Arc::clone(record), epoch.max(led)));
                    new.push(Arc::clone(record));
                }
                Some((known, _)) if known == record => {}
                Some((known, _)) => {
                    return Err(format!(
                        "{id} has committed {} at offset {offset} of partition {partition}, where \
                         {} was committed",
                        record.value, known.value
                    ));
                }
            }
        }
        Ok(new)
    }

    /// Checks a committed record of a transaction.
    fn check_txn(&mut self, partition: u16, record: &LogRecord) -> Result<(), String> {
        let (Some(txn), Some(role)) = (record.session, record.role) else { return Ok(()) };
        let name = || format!("transaction {} of producer {}", txn.seq, txn.client);
        let (markers, value) = (self.markers.entry(txn).or_default(), &record.value);
        let commits = match role {
            RecordRole::Step(_) if markers.contains_key(&partition) => {
                let name = name();
                return Err(format!(
                    "{value} is in partition {partition} after the marker of {name}"
                ));
            }
            RecordRole::Step(_) => return Ok(()),
            RecordRole::Commit => true,
            RecordRole::Abort => {
                self.counters.hit("a transaction was aborted");
                false
            }
        };
        if markers.values().all(|known| *known == commits) {
            markers.insert(partition, commits);
            return Ok(());
        }
        Err(format!("{} is committed in one partition and aborted in another", name()))
    }

    fn check_leaders(&mut self, id: NodeId, node: &Stream) -> Checked {
        for (partition, epoch, in_sync) in node.led_partitions() {
            let before = self.in_sync.insert(partition, in_sync).unwrap_or(in_sync);
            match in_sync.cmp(&before) {
                Ordering::Less => self.counters.hit("a replica fell out of sync"),
                Ordering::Greater => self.counters.hit("a replica was back in sync"),
                Ordering::Equal => {}
            }
            let known = self.leaders.get(&(partition, epoch)).copied();
            if known == Some(id) {
                continue;
            }
            if let Some(other) = known {
                let detail =
                    format!("{other} and {id} lead partition {partition} in epoch {epoch}");
                return Err(("one leader per epoch", detail));
            }
            self.leaders.insert((partition, epoch), id);
            self.last_led.insert((id, partition), epoch);
            let before = self.leaders.range(..(partition, epoch)).next_back();
            if before.is_some_and(|((of, _), leader)| *of == partition && *leader != id) {
                self.counters.hit("a partition got a new leader");
            }
            let committed = self.committed.get(&partition).map_or(&[][..], Vec::as_slice);
            let log = node.log(partition).all();
            let lacks = |(at, (record, since)): (usize, &(Arc<LogRecord>, u64))| {
                (*since < epoch && log.get(at) != Some(record)).then_some(at)
            };
            if let Some(missing) = committed.iter().enumerate().find_map(lacks) {
                let detail = format!(
                    "{id} leads partition {partition} in epoch {epoch} without message {}, which was \
                     committed at offset {missing}",
                    committed[missing].0.value
                );
                return Err(("leaders have all committed messages", detail));
            }
        }
        Ok(())
    }

    /// Checks that a node's view of the group's positions does not go back.
    fn check_positions(&mut self, id: NodeId, node: &Stream) -> Result<(), String> {
        let group = node.group();
        let (generation, known) = self.groups.entry(id).or_default();
        for (partition, position) in group.positions() {
            let before = known.insert(*partition, *position).unwrap_or(0);
            if before > *position {
                return Err(format!(
                    "the group had committed offset {before} of partition {partition}, but its position \
                     is now {position}"
                ));
            }
        }
        if *generation < group.generation && !known.is_empty() {
            self.counters.hit("a consumer continued where another had stopped");
        }
        *generation = group.generation;
        Ok(())
    }

    fn record_effects(&mut self, effects: &[Effect<Stream>]) {
        for effect in effects {
            match effect {
                Effect::Append(super::Record::Truncate(..)) => {
                    self.counters.hit("a follower truncated messages that its leader lacks");
                }
                Effect::Send { message: Message::Records { partition, epoch, .. }, .. } => {
                    self.followed.insert((*partition, *epoch));
                }
                _ => {}
            }
        }
    }
}

/// Checks that epochs do not decrease along a log.
fn check_epochs(id: NodeId, partition: u16, log: &Log) -> Result<(), String> {
    match log.all() {
        [.., before, last] if before.epoch > last.epoch => {
            Err(format!("partition {partition} of {id} ends with a message of an earlier epoch"))
        }
        _ => Ok(()),
    }
}

impl Observer<Stream> for Invariants {
    fn after(
        &mut self,
        view: &View<'_, Stream>,
        id: NodeId,
        event: &NodeEvent<'_, Stream>,
    ) -> Checked {
        let (Some(node), NodeEvent::Stepped(effects)) = (view.node(id), event) else {
            self.compared.retain(|(of, _), _| *of != id);
            self.groups.remove(&id);
            self.leaders.retain(|epoch, leader| *leader != id || self.followed.contains(epoch));
            return Ok(());
        };
        self.record_effects(effects);
        let leads: BTreeSet<u16> = node.led_partitions().map(|(partition, ..)| partition).collect();
        for partition in 0..node.rules.partitions {
            check_epochs(id, partition, node.log(partition))
                .map_err(violation("epochs never decrease"))?;
            if !leads.contains(&partition) {
                let new = self.check_committed(id, partition, node);
                for record in new.map_err(violation("committed messages stay"))? {
                    self.check_txn(partition, &record)
                        .map_err(violation("transactions have one outcome"))?;
                }
            }
        }
        self.check_positions(id, node).map_err(violation("positions rise"))?;
        self.check_leaders(id, node)
    }

    fn coverage(&self) -> CoverageCounters {
        self.counters.with(STATES)
    }
}
