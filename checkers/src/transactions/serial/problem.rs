//! Defines the points that must be ordered, and the part of their order that is known from the
//! start.
//!
//! Serializability requires an order of transactions. Snapshot isolation requires an order of
//! their begins and ends: a transaction reads what was present when it began, and of two
//! transactions that write the same key, one ends before the other begins. A transaction is
//! therefore one point in the first case and two in the second. Everything else is the same:
//! links that follow from reading or overwriting lead from an end to a begin, and links that
//! follow from not having seen a write lead from the reader's begin to the writer's end.
//!
//! Real time adds a chain of points, one for each known end of a transaction, so the number of
//! edges stays linear in the number of transactions.

use super::Goal;
use crate::grouped::Grouped;
use crate::transactions::order::Intervals;
use crate::transactions::registers::{INITIAL, Node, ReadsFrom};
use std::borrow::Cow;

/// A moment that must be ordered.
pub(super) type Point = u32;

/// The reason why one point (the first) precedes another (the second).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cause {
    /// The begin and the end of a transaction, or two moments in real time.
    Time,
    /// The same process ran the first before the second.
    Session,
    /// The second reads this key from the first.
    Reads(u32),
    /// The first writes the key and precedes the reader, which reads it from the second.
    Overwritten { key: u32, reader: Node },
    /// Both write the key, and the first began before the second ended.
    Overlap { key: u32 },
    /// The first read the key from the writer, and the second overwrites it.
    Anti { key: u32, writer: Node },
    /// Both write some key, and the search tried this order.
    Tried,
}

/// The fact that one point precedes another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Link {
    pub(super) from: Point,
    pub(super) to: Point,
    pub(super) cause: Cause,
}

/// A read of a key, with its possible sources.
#[derive(Clone, Debug)]
pub(super) struct PendingRead<'r> {
    pub(super) reader: Node,
    pub(super) key: u32,
    /// The possible writers; more than one only if the value was written several times.
    pub(super) writers: Cow<'r, [Node]>,
}

impl PendingRead<'_> {
    /// Returns the writer, if it is known.
    pub(super) fn writer(&self) -> Option<Node> {
        (self.writers.len() == 1).then(|| self.writers[0])
    }
}

/// The problem of ordering a history.
#[derive(Clone, Debug)]
pub(super) struct Problem<'r, 't> {
    pub(super) registers: &'r ReadsFrom<'t>,
    /// Whether the begin and the end of a transaction are separate points.
    pub(super) separate_begin_end: bool,
    /// Whether the order of each session must be respected. If not, each transaction is its own
    /// chain.
    pub(super) sessions: bool,
    pub(super) links: Vec<Link>,
    pub(super) pending_reads: Vec<PendingRead<'r>>,
    /// The reads of each key.
    pub(super) pending_reads_of: Vec<Vec<u32>>,
    /// The known readers of each write, by its slot.
    pub(super) readers: Vec<Vec<Node>>,
    /// The number of moments in real time.
    pub(super) moments: u32,
}

impl<'r, 't> Problem<'r, 't> {
    pub(super) fn new(registers: &'r ReadsFrom<'t>, model: Goal) -> Self {
        let mut problem = Problem {
            registers,
            separate_begin_end: model.split(),
            sessions: model.sessions(),
            links: Vec::new(),
            pending_reads: Vec::new(),
            pending_reads_of: vec![Vec::new(); registers.keys()],
            readers: vec![Vec::new(); registers.slots()],
            moments: 0,
        };
        problem.add_transactions();
        if model.real_time() {
            problem.add_real_time();
        }
        problem
    }

    /// Returns the point at which a transaction begins and reads.
    pub(super) fn begin(&self, node: Node) -> Point {
        node << u32::from(self.separate_begin_end)
    }

    /// Returns the point at which a transaction ends and its writes become visible.
    pub(super) fn end(&self, node: Node) -> Point {
        (node << u32::from(self.separate_begin_end)) + u32::from(self.separate_begin_end)
    }

    /// Returns the transaction of a point, or `None` for a moment in real time.
    pub(super) fn node(&self, point: Point) -> Option<Node> {
        let node = point >> u32::from(self.separate_begin_end);
        (node < self.registers.len() as u32).then_some(node)
    }

    /// Returns the positions of links, grouped by the point where they end.
    pub(super) fn incoming(&self) -> Grouped<u32> {
        Grouped::new(self.points(), || self.links.iter().zip(0..).map(|(link, at)| (link.to, at)))
    }

    /// Returns the number of points.
    pub(super) fn points(&self) -> usize {
        (self.registers.len() << usize::from(self.separate_begin_end)) + self.moments as usize
    }

    /// Returns the chain of a point, and its position there. Each session is a chain, and so are
    /// the moments in real time.
    pub(super) fn chain(&self, point: Point) -> (usize, u32) {
        let split = u32::from(self.separate_begin_end);
        match self.node(point) {
            Some(node) if self.sessions => {
                let place = self.registers.position(node) << split;
                (self.registers.session(node) as usize, place + (point & split))
            }
            Some(node) => (node as usize, point & split),
            None => {
                let first = (self.registers.len() << split) as u32;
                (self.chains() - 1, point - first)
            }
        }
    }

    /// Returns the number of chains.
    pub(super) fn chains(&self) -> usize {
        let of_nodes = if self.sessions { self.registers.sessions() } else { self.registers.len() };
        of_nodes + usize::from(self.moments > 0)
    }

    /// Splits nodes, which must be in ascending order, by chain.
    pub(super) fn by_chain<'n>(&self, nodes: &'n [Node]) -> impl Iterator<Item = &'n [Node]> {
        nodes.chunk_by(|a, b| {
            self.sessions && self.registers.session(*a) == self.registers.session(*b)
        })
    }

    pub(super) fn link(&mut self, from: Point, to: Point, cause: Cause) {
        self.links.push(Link { from, to, cause });
    }

    /// Returns the link for the choice that one writer comes before another.
    pub(super) fn tried(&self, first: Node, second: Node) -> Link {
        Link { from: self.end(first), to: self.begin(second), cause: Cause::Tried }
    }

    /// Returns the link from a transaction that read `key` from `writer` to a `later` writer.
    pub(super) fn anti(&self, reader: Node, key: u32, writer: Node, later: Node) -> Link {
        Link { from: self.begin(reader), to: self.end(later), cause: Cause::Anti { key, writer } }
    }

    /// Returns the key and the slot of each write of `first` that `second` would overwrite.
    pub(super) fn overwritten(
        &self,
        first: Node,
        second: Node,
    ) -> impl Iterator<Item = (u32, usize)> {
        let keys = self.registers.writes(second).iter().map(|write| write.key);
        keys.filter_map(move |key| Some((key, self.registers.slot(first, key)?)))
    }

    /// Returns the transactions that a link mentions.
    pub(super) fn mentioned(&self, link: Link) -> impl Iterator<Item = Node> {
        let third = match link.cause {
            Cause::Overwritten { reader, .. } => Some(reader),
            Cause::Anti { writer, .. } => Some(writer),
            _ => None,
        };
        [self.node(link.from), self.node(link.to), third].into_iter().flatten()
    }

    fn add_transactions(&mut self) {
        let mut read_by = vec![INITIAL; self.registers.keys()];
        for node in 0..self.registers.len() as Node {
            if self.separate_begin_end {
                self.link(self.begin(node), self.end(node), Cause::Time);
            }
            let before = if self.sessions { self.registers.before(node) } else { Some(INITIAL) };
            if let Some(before) = before.filter(|before| *before != node) {
                self.link(self.end(before), self.begin(node), Cause::Session);
            }
            for read in self.registers.reads(node) {
                // One of several equal reads is enough; different reads of one key are reported
                // as a flaw.
                if std::mem::replace(&mut read_by[read.key as usize], node) == node {
                    continue;
                }
                let writers = Cow::Borrowed(self.registers.sources(read));
                let site = self.pending_reads.len();
                self.pending_reads_of[read.key as usize].push(site as u32);
                self.pending_reads.push(PendingRead { reader: node, key: read.key, writers });
                if read.writer().is_some() {
                    self.settle(site);
                }
            }
        }
    }

    /// Records that a read has only one possible writer.
    pub(super) fn settle(&mut self, read: usize) {
        let PendingRead { reader, key, .. } = self.pending_reads[read];
        let Some(writer) = self.pending_reads[read].writer() else { return };
        if writer != INITIAL {
            self.link(self.end(writer), self.begin(reader), Cause::Reads(key));
        }
        if let Some(slot) = self.registers.slot(writer, key) {
            self.readers[slot].push(reader);
        }
    }

    /// Adds a moment for each known end of a transaction, after that transaction and before all
    /// that began later.
    fn add_real_time(&mut self) {
        let registers = self.registers;
        let sorted = |times: &[u32]| {
            let time = |node| (times[registers.row(node).0 as usize], node);
            let mut all: Vec<(u32, Node)> = (1..registers.len() as Node).map(time).collect();
            all.retain(|(time, _)| *time != Intervals::NEVER);
            all.sort_unstable();
            all
        };
        let intervals = Intervals::of(registers.table(), |_| true);
        let ends = sorted(&intervals.end);
        let first = self.points() as u32;
        self.moments = ends.len() as u32;
        for (moment, (_, node)) in (first..).zip(&ends) {
            if moment > first {
                self.link(moment - 1, moment, Cause::Time);
            }
            self.link(self.end(*node), moment, Cause::Time);
        }
        for (begin, node) in sorted(&intervals.begin) {
            let over = ends.partition_point(|(end, _)| *end < begin);
            if over > 0 {
                self.link(first + over as u32 - 1, self.begin(node), Cause::Time);
            }
        }
    }
}
