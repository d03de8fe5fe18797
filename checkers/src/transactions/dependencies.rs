//! Exports the dependencies between transactions as a graph that any graph algorithm can use.

use super::check::infer;
use super::graph::{DependencyKind, DirectEdge};
use super::options::{KeyRules, MixedWorkloads, Options, Workload};
use super::order::{self, Intervals};
use super::parse::Malformed;
use super::report::Inference;
use super::shape::fits;
use super::stop::Stop;
use super::table::{KeyId, Table};
use crate::graph::{self, Graph};
use crate::history::History;
use crate::value::Value;

/// A dependency of one transaction on another, which therefore comes before it.
#[derive(Clone, Debug, PartialEq)]
pub struct Dependency {
    to: u32,
    /// The reason for the dependency.
    pub kind: DependencyKind,
    /// The key that shows the dependency. `None` for the order of a process and for real time,
    /// and in histories with rows and predicates.
    pub key: Option<Value>,
}

impl graph::Arc for Dependency {
    fn target(&self) -> u32 {
        self.to
    }
}

/// The reason why a history has no dependency graph.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoDependencies {
    /// The history contains no transactions.
    #[error("the history has no transactions")]
    NoTransactions,
    /// A transaction is malformed.
    #[error("a transaction is malformed: {0}")]
    Malformed(#[from] Malformed),
    /// The transactions do not all belong to one workload.
    #[error(transparent)]
    Mixed(#[from] MixedWorkloads),
    /// An operation does not belong to the workload of the others.
    #[error("{0}")]
    Misfit(String),
    /// There are more than [`DEPENDENCIES_MAX`].
    #[error("the history has more than {DEPENDENCIES_MAX} dependencies")]
    TooMany,
}

/// The maximum number of dependencies by data, and by real time. There can be one for each pair of
/// transactions, if many of them read versions that many others replaced.
pub const DEPENDENCIES_MAX: usize = 10_000_000;

/// Returns the dependencies between the transactions of a history. Nodes are operations, numbered
/// by their position in [`History::operations`].
///
/// A data dependency on a list or a register names the key that shows it. The order of each
/// process, and real time if it is known, appear as edges from each transaction to the next ones
/// only; implied edges are omitted. Each cycle is an anomaly. Anomalies that are not cycles, such
/// as aborted reads, do not appear in the graph.
///
/// Reads of lists show the order of versions. Reads of registers do not, so registers have `ww`
/// and `rw` dependencies only if `keys` determines in which order they were written.
///
/// ```
/// use petgraph::visit::{Bfs, EdgeFiltered};
/// use quorate_checkers::history::jsonl;
/// use quorate_checkers::transactions::{KeyRules, DependencyKind, dependencies};
///
/// let history = r#"{"time":1,"process":0,"type":"invoke","f":"txn","value":[["append","x",1]]}
/// {"time":2,"process":0,"type":"ok","f":"txn","value":[["append","x",1]]}
/// {"time":3,"process":1,"type":"invoke","f":"txn","value":[["r","x",null]]}
/// {"time":4,"process":1,"type":"ok","f":"txn","value":[["r","x",[1]]]}
/// "#;
/// let history = jsonl::read(history.as_bytes(), "example")?;
/// let graph = dependencies(&history, KeyRules::default())?;
///
/// // Who may have seen what operation 0 wrote?
/// let reads = EdgeFiltered::from_fn(&graph, |edge| edge.2.kind == DependencyKind::Wr);
/// let mut search = Bfs::new(&reads, 0);
/// assert_eq!(search.next(&reads), Some(0));
/// assert_eq!(search.next(&reads), Some(1));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn dependencies(
    history: &History,
    keys: KeyRules,
) -> Result<Graph<Dependency>, NoDependencies> {
    let workload = Workload::guess(history)?;
    let table = Table::of_workload(history, workload)?;
    if table.is_empty() {
        return Err(NoDependencies::NoTransactions);
    }
    fits(&table, workload).map_err(NoDependencies::Misfit)?;
    let real_time = history.has_real_time();
    let keys = keys.given(real_time);
    let (options, never) = (Options { keys, ..Options::default() }, Stop::when(&|| false));
    let keep = |inference: &Inference<'_>, edges| (edges, inference.committed.clone());
    let (mut edges, committed) = infer(&table, workload, &options, Vec::new(), &never, keep);
    let part = |txn: usize| committed.contains(txn as u32);
    order::sessions(&table, part).for_each(|(a, b)| edges.push(a, b, DependencyKind::Process));
    let direct = edges.direct(table.len(), DEPENDENCIES_MAX).ok_or(NoDependencies::TooMany)?;
    let in_time = Intervals::of(&table, |txn| real_time && part(txn)).precedence(DEPENDENCIES_MAX);
    let in_time = in_time.ok_or(NoDependencies::TooMany)?;
    let in_time = in_time.into_iter().map(|(from, to)| (from, to, DependencyKind::Realtime, None));
    let node = |txn: u32| {
        let operation = table.txns()[txn as usize].invoke.and_then(|at| history.op_at(at))?;
        Some(operation.position as u32)
    };
    let edge = |(from, to, why, key): DirectEdge| {
        let key = key.map(|key| table.key(KeyId(key)).clone());
        Some((node(from)?, Dependency { to: node(to)?, kind: why, key }))
    };
    let edges: Vec<_> = direct.into_iter().chain(in_time).filter_map(edge).collect();
    Ok(Graph::new(history.operations().len(), &edges))
}
