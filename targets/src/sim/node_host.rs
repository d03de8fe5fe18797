//! The environment of a node in the simulated cluster, which exists whether the node runs or not.
//!
//! The disk, the clock and the random streams survive a crash; timers, open requests, and effects
//! that wait for the disk do not. While a node is paused, its inputs are queued and its disk
//! continues to work.

use super::capacity::Server;
use super::clock::Clock;
use super::disk::{Disk, DiskBehaviour};
use super::event::{Event, Token, Violation};
use super::time::{Delay, Nanos};
use super::timers::Timers;
use crate::erased::{AnyEffect, AnyInput, AnyTimer, Outgoing, Payload};
use crate::node::{Config, Status};
use crate::seed::Seed;
use rand_chacha::ChaCha8Rng;
use std::any::Any;
use std::collections::{BTreeSet, VecDeque};

/// The maximum number of inputs that wait for a paused node; further ones are lost.
pub const BACKLOG_MAX: usize = 1 << 16;

/// The nodes of a simulation with their observer: the only part that knows their type.
pub(super) trait Nodes: Any {
    /// Restores a node from its journal.
    fn boot(&mut self, node: usize, config: Config, journal: Vec<Payload>) -> Result<(), String>;

    /// Discards the state of a node.
    fn kill(&mut self, node: usize);

    /// Shows the observer that a node has just booted or died.
    fn observe(&mut self, node: usize, now: Nanos, hosts: &[NodeHost]) -> Result<(), Violation>;

    /// Passes an input to a node, shows the step to the observer, and collects the effects.
    fn step(
        &mut self,
        node: usize,
        now: Nanos,
        hosts: &mut [NodeHost],
        input: AnyInput,
        effects: &mut Vec<AnyEffect>,
    ) -> Result<(), Violation>;

    /// Returns the status of a node; `None` if it is down.
    fn status(&self, node: usize) -> Option<Status>;
}

/// An effect that waits for the disk, or a barrier.
#[derive(Debug)]
pub(super) enum Waiting {
    Send(Outgoing),
    /// Later effects wait until this number of writes is durable.
    Barrier(u64),
}

/// The state of a node's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ProcessState {
    Down,
    /// The node is to boot; the event for that is in the queue.
    Booting,
    Running,
    Paused,
    /// The node is to resume; the event for that is in the queue.
    Resuming,
}

#[derive(Debug)]
pub(super) struct NodeHost {
    pub(super) config: Config,
    pub(super) state: ProcessState,
    /// Incremented by each crash; events from an earlier incarnation are ignored.
    pub(super) incarnation: u32,
    pub(super) clock: Clock,
    pub(super) timers: Timers<AnyTimer>,
    pub(super) disk: Disk<Payload>,
    pub(super) rng: ChaCha8Rng,
    /// The random streams for the latency from and to clients.
    pub(super) from_clients: ChaCha8Rng,
    pub(super) to_clients: ChaCha8Rng,
    /// The random stream for boot times.
    pub(super) boot_rng: ChaCha8Rng,
    /// Effects that wait for a sync, in order.
    pub(super) waiting: VecDeque<Waiting>,
    /// Inputs that arrived while the node was paused, in order.
    pub(super) backlog: VecDeque<Event>,
    /// Unanswered requests.
    pub(super) open: BTreeSet<Token>,
    /// The queue in front of the node, if its capacity is limited.
    pub(super) server: Option<Server>,
}

impl NodeHost {
    pub(super) fn new(seed: Seed, config: Config, disk: DiskBehaviour) -> Self {
        let id = config.id;
        let stream = |role: &str| seed.stream(&format!("{role}{id}"));
        NodeHost {
            state: ProcessState::Down,
            incarnation: 0,
            clock: Clock::default(),
            timers: Timers::new(),
            disk: Disk::new(disk, stream("disk/")),
            rng: stream("node/"),
            from_clients: stream("network/client-"),
            to_clients: seed.stream(&format!("network/{id}-client")),
            boot_rng: stream("boot/"),
            waiting: VecDeque::new(),
            backlog: VecDeque::new(),
            open: BTreeSet::new(),
            server: None,
            config,
        }
    }

    /// Replaces the random streams by those of another seed.
    pub(super) fn reseed(&mut self, seed: Seed) {
        let fresh = NodeHost::new(seed, self.config.clone(), DiskBehaviour::healthy(Delay::NONE));
        (self.rng, self.boot_rng, self.disk.rng) = (fresh.rng, fresh.boot_rng, fresh.disk.rng);
        (self.from_clients, self.to_clients) = (fresh.from_clients, fresh.to_clients);
        if let Some(server) = &mut self.server {
            server.rng = seed.stream(&format!("service/{}", self.config.id));
        }
    }

    /// Checks whether the process exists and accepts connections. (For a paused process, the
    /// operating system accepts them.)
    pub(super) fn is_up(&self) -> bool {
        !matches!(self.state, ProcessState::Down | ProcessState::Booting)
    }

    pub(super) fn is_paused(&self) -> bool {
        matches!(self.state, ProcessState::Paused | ProcessState::Resuming)
    }

    /// Clears everything that lives in memory; returns the open requests.
    pub(super) fn die(&mut self) -> BTreeSet<Token> {
        self.state = ProcessState::Down;
        self.incarnation += 1;
        self.timers.clear();
        self.waiting.clear();
        self.backlog.clear();
        if let Some(server) = &mut self.server {
            server.waiting.clear();
            server.current = None;
        }
        std::mem::take(&mut self.open)
    }
}
