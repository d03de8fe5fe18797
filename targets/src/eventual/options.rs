//! The options of the eventually consistent store for `--target-opt`.

use crate::options::{NUMBER_MAX, Reader};
use std::collections::BTreeMap;
use std::time::Duration;

/// The resolution of conflicts between concurrent writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resolve {
    /// Registers use last-writer-wins; sets and counters are CRDTs.
    Crdt,
    /// Registers and sets keep siblings; counters are CRDTs.
    VectorClock,
    /// Last-writer-wins for everything: an update of a set or counter reads, changes and writes
    /// the whole value, so concurrent updates are lost.
    Lww,
}

/// The parsed options.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// `replicas` (3): the number of homes of a key; at most the number of nodes.
    pub replicas: usize,
    /// `read-quorum` (2): the number of homes that must answer a read.
    pub read_quorum: usize,
    /// `write-quorum` (2): the number of homes that must have a write on disk.
    pub write_quorum: usize,
    /// `sloppy` (on): whether other nodes stand in for homes that do not answer.
    pub sloppy: bool,
    /// `resolve` (crdt): the resolution of conflicts.
    pub resolve: Resolve,
    /// `virtual-nodes` (32): the number of positions of each node on the ring.
    pub virtual_nodes: u64,
    /// `patience-ms` (150): the time after which further nodes are asked.
    pub patience: Duration,
    /// `timeout-ms` (500): the time after which an operation fails.
    pub timeout: Duration,
    /// `gossip-ms` (100, at most 1000): the interval between two heartbeats.
    pub gossip: Duration,
    /// `suspect-after` (10): the number of missed heartbeats after which a node is suspected.
    pub suspect_after: u64,
    /// `handoff-ms` (500): the interval at which a node looks for hints to send.
    pub handoff: Duration,
    /// `anti-entropy-ms` (1000): the interval between two comparisons with other nodes.
    pub anti_entropy: Duration,
    /// `grace-ms` (3600000): the minimum age of a tombstone before it is purged. Even with 0,
    /// the nodes then wait a minute for messages in transit, which could bring a value back.
    /// As in Cassandra, so can a client that retries a write after the purge.
    pub grace_ns: u64,
    /// `sweep-ms` (1000): the interval at which a node looks for old tombstones.
    pub sweep: Duration,
    /// `compact-every` (5000): the number of records after which the journal is rewritten.
    pub compact_every: u64,
    /// `sessions` (4096): the number of clients whose last update is kept.
    pub sessions: usize,
    /// `clock-skew-ms` (0): the clock of node n is ahead by n times this value.
    pub skew_ns: u64,
}

impl Options {
    /// Parses the options for a cluster of `members` nodes.
    pub fn read(given: &BTreeMap<String, String>, members: usize) -> Result<Options, String> {
        let mut reader = Reader::new(given);
        let replicas = reader.number("replicas", 3.min(members as u64), 1..=members as u64);
        let nanos = |ms: u64| ms.saturating_mul(1_000_000);
        let quorum = 2.min(replicas);
        let mut ms = |name, usual, max| Duration::from_millis(reader.number(name, usual, 1..=max));
        let patience = ms("patience-ms", 150, NUMBER_MAX);
        let sweep = ms("sweep-ms", 1000, NUMBER_MAX);
        // A replica that missed an update may get it in no other way before a run ends.
        let anti_entropy = ms("anti-entropy-ms", 1000, 10_000);
        // A node with too many open operations refuses all others until these have timed out.
        let timeout = ms("timeout-ms", 500, 10_000);
        // An update that is only in a hint when the final phase of a run ends would count as lost.
        let handoff = ms("handoff-ms", 500, 10_000);
        // A hint waits while its home is suspected, which can last for several rounds of gossip.
        let gossip = ms("gossip-ms", 100, 1000);
        let resolutions = [
            ("crdt", Resolve::Crdt),
            ("vector-clock", Resolve::VectorClock),
            ("lww", Resolve::Lww),
        ];
        let options = Options {
            replicas: replicas as usize,
            read_quorum: reader.number("read-quorum", quorum, 1..=replicas) as usize,
            write_quorum: reader.number("write-quorum", quorum, 1..=replicas) as usize,
            sloppy: reader.choice("sloppy", &[("on", true), ("off", false)]),
            resolve: reader.choice("resolve", &resolutions),
            virtual_nodes: reader.number("virtual-nodes", 32, 1..=4096),
            patience,
            timeout,
            gossip,
            suspect_after: reader.positive("suspect-after", 10),
            handoff,
            anti_entropy,
            grace_ns: nanos(reader.number("grace-ms", 3_600_000, 0..=NUMBER_MAX)),
            sweep,
            compact_every: reader.positive("compact-every", 5000),
            sessions: reader.positive("sessions", 4096) as usize,
            skew_ns: nanos(reader.number("clock-skew-ms", 0, 0..=NUMBER_MAX)),
        };
        reader.finish()?;
        if patience >= timeout {
            return Err("option `patience-ms` must be below `timeout-ms`".to_owned());
        }
        Ok(options)
    }
}
