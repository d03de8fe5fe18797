//! The interface between a database node and its host: a state machine without I/O.
//!
//! A host passes a [`Node`] one [`Input`] at a time. The node changes its state and leaves
//! [`Effect`]s in its [`Context`], which the host then carries out **in order**.
//!
//! **Sync before send.** A node that promises something and then forgets it in a crash breaks every
//! protocol. So it writes the promise with [`Context::persist`], and the context puts a sync before
//! the next message or reply. A host may delay effects, but once an effect after a sync has left
//! the node, everything appended before that sync survives a crash.
//!
//! For the sake of determinism, a node uses only ordered maps, never blocks, and takes time and
//! randomness from its `Context`. It answers each request at most once.

use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::fmt::{self, Debug};
use std::time::Duration;

/// The ID of a cluster member; members are numbered from 1 and written `n1`, `n2`, ...
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NodeId(pub u16);

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.0)
    }
}

/// The reading of a node's own clock, in nanoseconds since the Unix epoch. It jumps and drifts
/// when the clock is skewed; timers are not affected by jumps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Time(pub u64);

/// The host's number for a client request; the reply carries the same number. It has no meaning
/// outside this process or after a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

/// An event that a node has to handle.
#[derive(Clone, Debug)]
pub enum Input<N: Node> {
    /// The first input after boot.
    Start,
    /// A message from a peer. It may arrive late, more than once, or out of order.
    Message {
        /// The sender.
        from: NodeId,
        /// The message.
        message: N::Message,
    },
    /// A request from a client.
    Request {
        /// The ID to pass to [`Context::reply`].
        id: RequestId,
        /// The request.
        request: N::Request,
    },
    /// A timer expired.
    Timer(N::Timer),
}

/// An action that a node asks its host to carry out. Hosts carry effects out in order.
#[derive(Clone, Debug)]
pub enum Effect<N: Node> {
    /// Send a message to a peer. It may get lost.
    Send {
        /// The receiver.
        to: NodeId,
        /// The message.
        message: N::Message,
    },
    /// Answer a client's request.
    Reply {
        /// The request to answer.
        id: RequestId,
        /// The answer.
        response: N::Response,
    },
    /// Start a timer. This replaces a running timer with an equal value.
    SetTimer {
        /// The timer.
        timer: N::Timer,
        /// The delay from now.
        after: Duration,
    },
    /// Stop a timer; does nothing if it is not running.
    CancelTimer(N::Timer),
    /// Append a record to the journal. It is not durable before the next `Sync`.
    Append(N::Record),
    /// Wait until all records appended so far are on disk.
    Sync,
    /// Replace the journal by these records, atomically: after a crash, either the old or the new
    /// journal is there. The new one is on disk when the effect is done, so no `Sync` is needed.
    Rewrite(Vec<N::Record>),
}

/// The context of one step: the node's clock and randomness, and the list that takes its effects.
#[derive(Debug)]
pub struct Context<'a, N: Node> {
    now: Time,
    rng: &'a mut ChaCha8Rng,
    effects: &'a mut Vec<Effect<N>>,
    /// Whether records were persisted since the last sync.
    needs_sync: bool,
}

impl<'a, N: Node> Context<'a, N> {
    /// Runs one step, for use by hosts, and adds its effects to `effects`. The step ends with a
    /// sync if it needs one, so that later steps can rely on its records.
    pub fn run(
        now: Time,
        rng: &'a mut ChaCha8Rng,
        effects: &'a mut Vec<Effect<N>>,
        step: impl FnOnce(&mut Self),
    ) {
        let mut cx = Context { now, rng, effects, needs_sync: false };
        step(&mut cx);
        cx.sync_if_needed();
    }

    /// Returns the reading of the node's clock.
    pub fn now(&self) -> Time {
        self.now
    }

    /// Returns the node's own random number generator.
    pub fn rng(&mut self) -> &mut ChaCha8Rng {
        self.rng
    }

    /// Sends a message to a peer, once all persisted records are on disk.
    pub fn send(&mut self, to: NodeId, message: N::Message) {
        self.sync_if_needed();
        self.effects.push(Effect::Send { to, message });
    }

    /// Answers a client's request, once all persisted records are on disk.
    pub fn reply(&mut self, id: RequestId, response: N::Response) {
        self.sync_if_needed();
        self.effects.push(Effect::Reply { id, response });
    }

    /// Sends messages or replies that do not depend on the records persisted so far, and so need
    /// not wait for them.
    pub fn before_sync(&mut self, send: impl FnOnce(&mut Self)) {
        let needs_sync = std::mem::take(&mut self.needs_sync);
        send(self);
        self.needs_sync |= needs_sync;
    }

    /// Starts a timer; see [`Effect::SetTimer`].
    pub fn set_timer(&mut self, timer: N::Timer, after: Duration) {
        self.effects.push(Effect::SetTimer { timer, after });
    }

    /// Stops a timer; see [`Effect::CancelTimer`].
    pub fn cancel_timer(&mut self, timer: N::Timer) {
        self.effects.push(Effect::CancelTimer(timer));
    }

    /// Appends a record that is on disk before any later message or reply leaves the node.
    pub fn persist(&mut self, record: N::Record) {
        self.append(record);
        self.needs_sync = true;
    }

    /// Appends a record that nothing waits for. A power failure may lose it until the next sync.
    pub fn append(&mut self, record: N::Record) {
        self.effects.push(Effect::Append(record));
    }

    /// Waits until the journal is on disk; see [`Effect::Sync`].
    pub fn sync(&mut self) {
        self.effects.push(Effect::Sync);
        self.needs_sync = false;
    }

    fn sync_if_needed(&mut self) {
        if self.needs_sync {
            self.sync();
        }
    }

    /// Replaces the journal; see [`Effect::Rewrite`].
    pub fn rewrite(&mut self, records: Vec<N::Record>) {
        self.effects.push(Effect::Rewrite(records));
        self.needs_sync = false;
    }
}

/// A node's state as it reports it, for status lines, reports, and faults that target a role.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// Its role: `leader`, `follower`, `candidate`, ...
    pub role: String,
    /// The node that it believes to be the leader.
    pub leader: Option<NodeId>,
    /// Its term, epoch or generation; 0 if it has none.
    #[serde(default)]
    pub term: u64,
    /// The highest log index that it knows to be committed.
    #[serde(default)]
    pub commit: u64,
    /// The highest log index that it has applied.
    #[serde(default)]
    pub applied: u64,
    /// Whether it can answer requests now.
    #[serde(default = "yes")]
    pub ready: bool,
}

fn yes() -> bool {
    true
}

/// The configuration of a node.
#[derive(Clone, Debug)]
pub struct Config {
    /// The ID of this node.
    pub id: NodeId,
    /// All members, this node included, in ascending order.
    pub members: Vec<NodeId>,
    /// The built-in bugs that are enabled.
    pub bugs: Vec<crate::bugs::Bug>,
    /// The target's options, `K=V` as given on the command line; each target defines its own.
    pub options: std::collections::BTreeMap<String, String>,
}

impl Config {
    /// Checks whether `bug` is enabled.
    pub fn has(&self, bug: crate::bugs::Bug) -> bool {
        self.bugs.contains(&bug)
    }

    /// Returns the IDs of the other members.
    pub fn peers(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.members.iter().copied().filter(|id| *id != self.id)
    }
}

/// A database node as a state machine.
pub trait Node: Sized + Send + 'static {
    /// The HTTP path of its API, without the slash: `kv` for `POST /kv`.
    const API: &'static str;

    /// The paths of further APIs that it accepts requests in.
    const MORE_APIS: &'static [&'static str] = &[];

    /// A message between peers.
    type Message: Clone + Debug + Serialize + DeserializeOwned + Send + 'static;
    /// A client's request.
    type Request: Clone + Debug + Serialize + DeserializeOwned + Send + 'static;
    /// The answer to a request.
    type Response: Clone + Debug + Serialize + DeserializeOwned + Send + 'static;
    /// A record of the journal.
    type Record: Clone + Debug + Serialize + DeserializeOwned + Send + 'static;
    /// A timer of the node.
    type Timer: Clone + Debug + Ord + Send + 'static;

    /// Restores a node from the journal records that survived on disk, in the order in which they
    /// were appended. Fails, with a message for the user, if the options are invalid or the
    /// journal is inconsistent.
    fn boot(config: Config, journal: Vec<Self::Record>) -> Result<Self, String>;

    /// Handles one input and leaves the effects in `cx`.
    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>);

    /// Returns the node's current state.
    fn status(&self) -> Status;
}
