//! Consistency models weaker than linearizability, for registers that single operations read and
//! write.
//!
//! - *Linearizable*: one order of all operations that agrees with real time. O(n log n).
//! - *Sequential*: one order of all operations that keeps the order of each process. Most of the
//!   order is derived, and a search decides the rest.
//! - *Causal memory* (`CM`): for each process, an order of its operations and of all writes in
//!   their past that keeps the causal order. About O(n · sessions · log n).
//! - *Causal convergence* (`CCv`): one order of all writes that keeps the causal order, such that
//!   each read returns the latest write in its past. O(n · sessions).
//! - *Causal* (`CC`): for each read, an order of the writes in its past that keeps the causal
//!   order. O(n · sessions).
//! - *PRAM*: for each process, an order of its operations and of all writes that keeps the order of
//!   each process. Takes as long as causal memory, but needs less memory.
//!
//! The causal models are those of Bouajjani, Enea, Guerraoui and Hamza, "On verifying causal
//! consistency" (POPL 2017), decided by the bad patterns of that paper. PRAM is that of Lipton
//! and Sandberg (1988).
//!
//! *Values*: each value should be written to a key at most once, so that it is clear which write
//! each read saw. Otherwise, as after deletes, a search chooses among the writes, within a budget.
//! A crashed write counts if its value was read. A compare-and-set reads and writes at
//! one moment; in the views of other processes it is a write.
//!
//! *Lists* that single operations append to and read can be checked for causal consistency too.
//!
//! *Limits* are those of linearizability. The limit on bytes applies to the causal pasts of all
//! operations together and to the view of each process, and the limit on steps to the search for
//! a sequential order.
//!
//! The evidence is a part of the history that violates the model on its own. It is as small as
//! could be found.

mod atomicity;
mod causal;
mod checker;
mod derived;
mod explain;
mod lists;
mod operations;
mod past;
mod reduce;
mod report;
mod sequential;
mod view;
mod views;

pub use crate::linearizable::Options;
pub use atomicity::{Atomicity, SmallestK, atomicity};
pub use checker::{ConsistencyChecker, ModelResult, unit};
pub use lists::is_lists;
pub(crate) use lists::reversed_read;
pub use operations::Operations;
pub(crate) use operations::rewrite;
pub use report::{CHECKER, check};

use crate::history::OpIndex;
use crate::transactions::registers::Node;
use crate::verdict::Anomaly;
use std::collections::BTreeSet;

/// A violation before it is explained.
#[derive(Debug)]
struct UnexplainedViolation {
    /// The number of violations, in the unit of the model.
    violations: u64,
    /// The operations that cause the first violation.
    causes: BTreeSet<Node>,
    /// The first session without a valid view, for the models that require views.
    session: Option<u32>,
}

/// The violation of a model, if there is one. An error explains why the model is undecided.
type CheckResult = Result<Option<UnexplainedViolation>, String>;

fn anomaly(kind: &str, explanation: String, ops: Vec<OpIndex>) -> Anomaly {
    Anomaly::of(CHECKER, kind, explanation, ops)
}
