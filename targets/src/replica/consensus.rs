//! The interface between a replica and its consensus protocol.

use crate::node::{Config, NodeId};
use crate::options::Reader;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::fmt::{self, Debug};
use std::ops::RangeInclusive;
use std::time::Duration;

/// A type that can be part of a message or a journal record.
pub trait Data: Clone + Debug + Serialize + DeserializeOwned + Send + Sync + 'static {}

impl<T: Clone + Debug + Serialize + DeserializeOwned + Send + Sync + 'static> Data for T {}

/// A member of a group that agrees on a log. It has no access to clocks, disks or sockets, and
/// leaves [`Action`]s for its replica instead.
pub trait Consensus: Clone + Debug + Send + 'static {
    /// A value in the log.
    type Value: Data;
    /// A message between members.
    type Message: Data;
    /// The information that the protocol sends along with a snapshot.
    type Header: Data;
    /// A journal record.
    type Record: Data;
    /// A timer.
    type Timer: Copy + Debug + Ord + Send;

    /// The timer of the leader's heartbeats.
    const HEARTBEAT: Self::Timer;

    /// Creates a member without any records, and reads its options.
    fn new(config: Config, timing: Timing, options: &mut Reader<'_>) -> Self;
    /// Restores one record from disk. Fails if the journal is inconsistent.
    fn replay(&mut self, record: Self::Record) -> Result<(), String>;
    /// Returns the records that the member needs on disk now; they replace all earlier ones.
    fn records(&self) -> Vec<Self::Record>;
    /// Discards the log up to `index`, because the replica has taken or loaded a snapshot of it.
    fn compact(&mut self, index: Index);

    /// Starts the member, after all records were replayed.
    fn start(&mut self);
    /// Handles a message, which may arrive late, more than once, or out of order.
    fn receive(&mut self, from: NodeId, message: Self::Message);
    /// Handles another member's snapshot up to `index`. Returns whether the replica must adopt it.
    fn install(&mut self, from: NodeId, index: Index, header: Self::Header) -> bool;
    /// Handles a timer.
    fn on_timer(&mut self, timer: Self::Timer);
    /// As the leader, proposes a value for the log.
    fn propose(&mut self, value: Self::Value);
    /// As the leader, confirms the leadership for the read with this number.
    fn confirm(&mut self, read: u64);
    /// Returns the actions since the last call, in order.
    fn take_actions(&mut self) -> Vec<Action<Self>>;

    /// Returns the name of the member's role.
    fn role(&self) -> &'static str;
    /// Checks whether this member believes that it is the leader.
    fn is_leader(&self) -> bool;
    /// Returns the current leader, as long as this member hears from it.
    fn leader(&self) -> Option<NodeId>;
    /// Returns the number of the current term or round of ballots.
    fn term(&self) -> u64;
    /// Returns the last discarded index.
    fn base(&self) -> Index;
    /// Returns the number of this member's proposals whose outcome is open.
    fn open(&self) -> usize;
}

/// An action that a protocol asks its replica to carry out.
#[derive(Clone, Debug)]
pub enum Action<C: Consensus> {
    /// Write a record, which must be on disk before any later message or answer leaves the node.
    Persist(C::Record),
    /// Write a record that nothing waits for. Only built-in bugs do that.
    Append(C::Record),
    /// Wait until those records are on disk.
    Sync,
    /// Send a message to another member. It may get lost.
    Send(NodeId, C::Message),
    /// Send a message that need not wait for the records of this step.
    SendEarly(NodeId, C::Message),
    /// Send a snapshot to a member that lacks discarded entries.
    SendState(NodeId, C::Header),
    /// Start or restart a timer, with a random delay in this range.
    SetTimer(C::Timer, RangeInclusive<Duration>),
    /// Stop a timer.
    CancelTimer(C::Timer),
    /// Apply the next committed entry. One without a value changes nothing.
    Apply(Index, Option<C::Value>),
    /// This proposal will never be committed.
    Replaced(C::Value),
    /// A snapshot has skipped this proposal, so its outcome is unknown.
    Skipped(C::Value),
    /// Everything that was committed before this read is applied, so it may be answered.
    Confirmed(u64),
    /// This member no longer leads: waiting reads will never be confirmed.
    Deposed,
}

/// The longest election timeout with which an election fits into the final phase of a run. An
/// attempt takes up to two timeouts. One may fail because its term or ballot is too low, and in
/// Paxos another, because the candidate must first fetch a snapshot.
const ELECTION_MAX_MS: u64 = 5000;

/// The timing of a protocol, equal at all members.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// `election-timeout-ms` (300): the minimum time that a follower waits for its leader. The
    /// maximum is twice as long.
    pub election_timeout: Duration,
    /// `heartbeat-ms` (50): the interval between a leader's heartbeats.
    pub heartbeat: Duration,
}

impl Timing {
    pub(super) fn read(options: &mut Reader<'_>) -> Result<Timing, String> {
        let election_timeout =
            Duration::from_millis(options.number("election-timeout-ms", 300, 1..=ELECTION_MAX_MS));
        let heartbeat = Duration::from_millis(options.positive("heartbeat-ms", 50));
        if heartbeat >= election_timeout {
            return Err("option `heartbeat-ms` must be below `election-timeout-ms`".to_owned());
        }
        Ok(Timing { election_timeout, heartbeat })
    }

    /// Returns the number of heartbeats for which a leader waits before it sends its whole state to
    /// a follower again: ten, or those of one second.
    pub(crate) fn state_beats(self) -> u32 {
        (1000 / self.heartbeat.as_millis()).min(10) as u32
    }
}

/// An index in the log, counted from 1; 0 is the position before the first entry.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Index(pub u64);

impl Index {
    /// Returns the next index.
    #[must_use]
    pub fn next(self) -> Index {
        Index(self.0 + 1)
    }

    /// Returns the previous index; for 0, returns 0.
    #[must_use]
    pub fn prev(self) -> Index {
        Index(self.0.saturating_sub(1))
    }

    /// Returns the index that is `count` entries later.
    #[must_use]
    pub fn plus(self, count: usize) -> Index {
        Index(self.0 + count as u64)
    }
}

impl fmt::Display for Index {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}
