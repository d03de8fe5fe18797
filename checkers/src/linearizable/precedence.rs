//! Linearizability of registers with unique written values, as a graph that must not have a
//! cycle.
//!
//! Unique values show which write each read saw. The write of a value and the reads of it form a
//! *chain*. In any linearization the operations of a chain follow each other without others in
//! between, because a value never comes back once it is overwritten. Chain A must precede chain B
//! if an operation of A ended before one of B began. Every order of the chains that respects this
//! gives a linearization, in which each chain begins with its write. (Gibbons and Korach,
//! "Testing shared memories", 1997.)
//!
//! The zones of `register` decide the same question faster, and also support compare-and-set. But
//! they only compare pairs of chains, so they never produce an order.

use super::options::Unknown;
use super::register::{Action, INITIAL, OPEN, RegisterCall, RegisterCalls, Zone};
use super::variant::Deadlines;
use crate::graph::{self, Graph};
use crate::history::{KeyGroup, OpIndex};
use crate::transactions::DEPENDENCIES_MAX;
use crate::value::Value;
use petgraph::visit::IntoNeighbors;

/// A value with the operations that wrote or read it. Operations are positions in
/// `History::operations`.
#[derive(Clone, Debug, PartialEq)]
pub struct Chain {
    /// The value.
    pub value: Value,
    /// The write of the value; `None` for the initial value, and for a value that was never
    /// written.
    pub write: Option<usize>,
    /// The reads that returned the value, in the order of their starts.
    pub reads: Vec<usize>,
}

/// An edge of the graph: one chain must precede another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PrecedenceEdge {
    to: u32,
    /// The first operation of the preceding chain to end; `None` for the initial value.
    pub ended: Option<usize>,
    /// The last operation of the following chain to begin. It began after `ended` had ended.
    pub began: usize,
}

impl graph::Arc for PrecedenceEdge {
    fn target(&self) -> u32 {
        self.to
    }
}

/// The order of the chains of values that real time demands.
#[derive(Clone, Debug)]
pub struct Precedence {
    /// The chains, the initial value first.
    pub chains: Vec<Chain>,
    /// One node per chain, in the same order. Edges that others imply are omitted.
    pub graph: Graph<PrecedenceEdge>,
    /// A read that ended before the write of its value began, and that write.
    early: Option<(usize, usize)>,
}

/// The reason why there is no linearization. Operations are positions in `History::operations`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NoOrder {
    /// A read returned a value that was never written.
    Unwritten(usize),
    /// A read ended before the write of its value began.
    Early {
        /// The read.
        read: usize,
        /// The write.
        write: usize,
    },
    /// Each of these chains must precede the next, and the last one the first.
    Cycle(Vec<u32>),
}

/// The reason why a key has no precedence graph.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum NoPrecedence {
    /// The history does not record the real-time order of its operations.
    #[error("the history does not record the real-time order of operations")]
    NoRealTime,
    /// Two writes wrote the same value, or a write wrote the initial value.
    #[error(
        "the write at index {at} repeats the value {value} of another write or of the initial \
         state: each write must have a unique value"
    )]
    Repeated {
        /// The value.
        value: Value,
        /// The event that invoked the later write.
        at: OpIndex,
    },
    /// This event invoked a compare-and-set.
    #[error("the operation cas at index {0} is neither a read nor a write of a register")]
    Other(OpIndex),
    /// There are more than [`DEPENDENCIES_MAX`] edges.
    #[error("the graph has more than {DEPENDENCIES_MAX} edges")]
    TooMany,
    /// An operation is malformed.
    #[error("{0}")]
    Malformed(Unknown),
}

impl Precedence {
    /// Returns the precedence graph of one register, whose written values must be unique. A crashed
    /// write that was read ends at its deadline, if it has one. Takes O(n log n), and each chain
    /// has about as many edges as there are chains that overlap at one moment.
    ///
    /// ```
    /// use quorate_checkers::history::jsonl;
    /// use quorate_checkers::linearizable::Precedence;
    ///
    /// let history = r#"{"time":1,"process":0,"type":"invoke","f":"write","value":1}
    /// {"time":2,"process":1,"type":"invoke","f":"read","value":null}
    /// {"time":3,"process":1,"type":"ok","f":"read","value":null}
    /// {"time":4,"process":0,"type":"ok","f":"write","value":1}
    /// "#;
    /// let history = jsonl::read(history.as_bytes(), "example")?;
    /// let precedence = Precedence::of(&history.by_key().groups().next().unwrap(), None)?;
    /// assert_eq!(precedence.order(), Ok(vec![1, 0])); // the read of null, then the write
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn of(
        group: &KeyGroup<'_>,
        deadlines: Option<&Deadlines>,
    ) -> Result<Precedence, NoPrecedence> {
        if !group.history().has_real_time() {
            return Err(NoPrecedence::NoRealTime);
        }
        let mut register = RegisterCalls::of(group).map_err(NoPrecedence::Malformed)?;
        let position = |call: &RegisterCall| group.positions[call.op as usize] as usize;
        let deadline = |position: usize| deadlines.and_then(|all| all.get(position));
        for call in &mut register.calls {
            call.complete = deadline(position(call)).map_or(call.complete, |last| last + 1);
        }
        let chain =
            |value: &&Value| Chain { value: (*value).clone(), write: None, reads: Vec::new() };
        let mut all: Vec<(Chain, Zone)> =
            register.values.iter().map(|value| (chain(value), Zone::EMPTY)).collect();
        all[INITIAL as usize].1 = Zone::START;
        let mut early = None;
        let position = |index: u32| register.calls.get(index as usize).map(position);
        for (index, call) in (0..).zip(&register.calls) {
            let at = OpIndex(call.invoke - 1);
            let (Action::Read(value) | Action::Write(value)) = call.action else {
                return Err(NoPrecedence::Other(at));
            };
            let (chain, zone) = &mut all[value as usize];
            if call.action == Action::Read(value) {
                chain.reads.extend(position(index));
            } else if value == INITIAL || chain.write.is_some() {
                return Err(NoPrecedence::Repeated { value: chain.value.clone(), at });
            } else {
                chain.write = position(index);
                let read = position(zone.ends).filter(|_| zone.first_end < call.invoke);
                early = early.or(read.zip(chain.write));
            }
            zone.add(index, call);
        }
        // A crashed write whose value nobody read may never have happened.
        all.retain(|(_, zone)| zone.first_end != OPEN);
        all.retain(|(chain, _)| {
            !chain.reads.is_empty() || chain.write.and_then(deadline).is_none()
        });
        let (chains, zones): (Vec<Chain>, Vec<Zone>) = all.into_iter().unzip();
        let intervals: Vec<_> =
            zones.iter().map(|zone| (zone.first_end, zone.last_begin)).collect();
        let edge = |(from, to): (u32, u32)| {
            let ended = position(zones[from as usize].ends);
            Some((from, PrecedenceEdge { to, ended, began: position(zones[to as usize].begins)? }))
        };
        let edges = graph::precedence(&intervals, DEPENDENCIES_MAX).ok_or(NoPrecedence::TooMany)?;
        let edges: Vec<_> = edges.into_iter().filter_map(edge).collect();
        Ok(Precedence { graph: Graph::new(chains.len(), &edges), chains, early })
    }

    /// Returns a complete linearization: an order in which each read returns the latest written
    /// value, and which keeps the real-time order of operations that do not overlap. Operations
    /// that certainly did not happen are omitted, as are crashed writes that nobody read and
    /// reads without a result.
    pub fn order(&self) -> Result<Vec<usize>, NoOrder> {
        let unwritten = self.chains.iter().skip(1).find(|chain| chain.write.is_none());
        if let Some(read) = unwritten.and_then(|chain| chain.reads.first()) {
            return Err(NoOrder::Unwritten(*read));
        }
        if let Some((read, write)) = self.early {
            return Err(NoOrder::Early { read, write });
        }
        // The graph has the edges to later chains, so the order and the cycle are reversed.
        let later = |chain| self.graph.neighbors(chain).filter(move |other| *other != chain);
        let nodes = self.graph.nodes();
        let order = graph::topological(nodes, 0..nodes as u32, later)
            .map_err(|cycle| NoOrder::Cycle(cycle.into_iter().rev().collect()))?;
        let chains = order.iter().rev().filter_map(|chain| self.chains.get(*chain as usize));
        Ok(chains.flat_map(|it| it.write.iter().chain(&it.reads)).copied().collect())
    }
}
