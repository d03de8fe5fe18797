//! Checks read committed, read atomic and causal consistency of registers with unique values.
//!
//! Biswas and Enea ("On the complexity of checking transactional consistency", OOPSLA 2019)
//! define each level by one axiom about a total commit order: if t3 reads x from t1, and another
//! transaction t2 that writes x is visible to t3, then t2 commits before t1. The levels differ in
//! which transactions are visible to t3. For read committed, these are the ones that t3 read from
//! before that read. For read atomic, they are all that it read from and its predecessors in its
//! session. For causal consistency, they also include everything visible to these.
//!
//! Moldrup and Pavlogiannis ("AWDIT", PLDI 2025) show which of these edges suffice: the history
//! satisfies the level if and only if session order, reads-from and the edges of `infer` have no
//! cycle. For n reads and writes, the first two levels take O(n^1.5), and causal consistency
//! takes O(n · sessions). Each read and write needs some 100 bytes of memory.
//!
//! The initial state is a transaction that precedes all others, so an edge into it closes a cycle
//! by itself: a transaction that sees a write to a key but reads the key's initial value violates
//! read atomicity.

mod causal;
mod graph;
mod infer;
mod witness;

pub(crate) use causal::{BLOCK, Clocks, infer as infer_causal};
pub(crate) use graph::Graph;
pub(crate) use infer::EdgeSet;

use super::registers::{Node, ReadsFrom};
use super::stop::Stop;
use crate::models::Model;
use crate::verdict::{Anomaly, Valid};

/// An isolation level that does not require an order of all transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Level {
    /// A transaction sees only committed values, and never an older state than it has already
    /// seen.
    ReadCommitted,
    /// A transaction sees either all effects of another one or none.
    ReadAtomic,
    /// A transaction also sees everything that the transactions visible to it saw.
    Causal,
}

impl Level {
    /// All levels, weakest first.
    pub const ALL: [Level; 3] = [Level::ReadCommitted, Level::ReadAtomic, Level::Causal];

    /// Returns the model of this level.
    pub fn model(self) -> Model {
        match self {
            Level::ReadCommitted => Model::SessionReadCommitted,
            Level::ReadAtomic => Model::SessionReadAtomic,
            Level::Causal => Model::SessionCausal,
        }
    }

    /// Returns the kind of anomaly for cycles that this level forbids and weaker ones allow.
    pub(super) fn anomaly(self) -> &'static str {
        match self {
            Level::ReadCommitted => "non-monotonic-read",
            Level::ReadAtomic => "fractured-read",
            Level::Causal => "causal-violation",
        }
    }
}

/// An inferred edge: `from` must precede `to`, because `reader` sees `from`, which writes `key`,
/// but reads that key from `to`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Edge {
    pub(crate) from: Node,
    pub(crate) to: Node,
    pub(crate) reader: Node,
    pub(crate) key: u32,
}

/// The conclusions of a check.
#[derive(Clone, Debug, Default)]
pub struct Conclusion {
    /// The violations found; empty if the level holds.
    pub anomalies: Vec<Anomaly>,
    /// The reason why the level is undecided, if nothing was found but something was left open.
    pub undecided: Option<String>,
}

impl Conclusion {
    pub(super) fn of(anomalies: Vec<Anomaly>) -> Conclusion {
        Conclusion { anomalies, undecided: None }
    }

    pub(crate) fn unknown(why: impl Into<String>) -> Conclusion {
        Conclusion { anomalies: Vec::new(), undecided: Some(why.into()) }
    }

    /// Returns the conclusion of a check that was stopped.
    pub(super) fn out_of_time() -> Conclusion {
        Conclusion::unknown("the check reached its time limit")
    }

    /// Returns the verdict.
    pub fn valid(&self) -> Valid {
        match (&self.anomalies[..], &self.undecided) {
            ([], None) => Valid::True,
            ([], Some(_)) => Valid::Unknown,
            _ => Valid::False,
        }
    }
}

/// Checks whether a history satisfies a level. If values were written more than once, the level
/// remains undecided, unless the other reads already violate it.
/// Gives up if `stop` returns true. Small histories do not poll it.
pub fn check(
    registers: &ReadsFrom<'_>,
    level: Level,
    stop: &(dyn Fn() -> bool + Sync),
) -> Conclusion {
    let stop = Stop::when(stop);
    let mut anomalies: Vec<_> = registers.flaws(level == Level::ReadCommitted).cloned().collect();
    if anomalies.is_empty() {
        anomalies.extend(find_cycle(registers, level, &stop, |graph, cycle, order| {
            let cycle = graph.shorten(cycle, &|| stop.now());
            witness::explain(registers, level, &cycle, order, &stop)
        }));
    }
    match registers.ambiguous() {
        _ if !anomalies.is_empty() => Conclusion::of(anomalies),
        _ if stop.has_stopped() => Conclusion::out_of_time(),
        0 => Conclusion::default(),
        _ => Conclusion::unknown("a read returns a value that several transactions wrote"),
    }
}

/// Returns whether the reads with one possible writer violate a level, without an explanation.
pub(super) fn is_violated(registers: &ReadsFrom<'_>, level: Level, stop: &Stop<'_>) -> bool {
    registers.flaws(level == Level::ReadCommitted).next().is_some()
        || find_cycle(registers, level, stop, |_, _, _| ()).is_some()
}

/// Passes the cycle that violates a level to `explain`, with its graph and the order for the
/// inference. Prefers a cycle without inferred edges.
fn find_cycle<T>(
    registers: &ReadsFrom<'_>,
    level: Level,
    stop: &Stop<'_>,
    explain: impl Fn(&Graph<'_, '_>, Vec<Node>, &[Node]) -> T,
) -> Option<T> {
    let base = Graph::new(registers, &[]);
    // Only causal consistency needs an order for the inference. For the other levels, the graph
    // without inferred edges is examined only if a cycle was found, because most histories have
    // none.
    let order = match if level == Level::Causal { base.order() } else { Ok(Vec::new()) } {
        Ok(order) => order,
        Err(cycle) => return Some(explain(&base, cycle, &[])),
    };
    let mut inferred = EdgeSet::default();
    infer::infer(registers, level, &order, stop, &mut |edge| inferred.add(edge));
    if stop.has_stopped() {
        return None;
    }
    let graph = Graph::new(registers, &inferred.edges());
    let cycle = graph.order().err()?;
    Some(match base.order() {
        Ok(_) => explain(&graph, cycle, &order),
        Err(cycle) => explain(&base, cycle, &[]),
    })
}
