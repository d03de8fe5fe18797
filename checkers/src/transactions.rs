//! Checks transactions: finds isolation anomalies and decides which isolation levels a history
//! allows.
//!
//! A transaction is an operation whose value is a list of micro-operations: `["r", k, v]` reads,
//! `["w", k, v]` writes a register, `["append", k, v]` appends to a list; `insert`, `delete` and
//! `rp` work on rows and predicates. [`Table`] stores all transactions of a history in flat
//! arrays of small numbers. Every checker in this module starts from it.
//!
//! [`check`] finds anomalies as Adya defines them, with the method of Elle: the values that were
//! read show in which order each key was written, and therefore which transaction depends on
//! which. Some anomalies appear within one transaction or one key; others are cycles of
//! dependencies. Each anomaly rules out the consistency models that forbid it
//! ([`models`](crate::models)).

mod access;
mod check;
mod closed_predicate;
mod committed;
mod cycles;
mod dependencies;
mod elements;
mod finding;
mod graph;
mod intern;
pub mod isolation;
mod kind;
mod list_append;
mod options;
mod order;
mod parse;
mod predicate;
mod reason;
pub mod registers;
mod report;
mod rw_register;
mod scratch;
pub mod serial;
mod shape;
mod solver;
pub(crate) mod sources;
mod stop;
mod table;
mod text;
pub mod timestamps;
mod verdicts;
mod version_order;
pub mod weak;

pub(crate) use check::committed_invocations;
pub use check::{check, check_causal_lists, check_until};
pub(crate) use cycles::cycles_of_reads;
pub use dependencies::{DEPENDENCIES_MAX, Dependency, NoDependencies, dependencies};
pub use graph::DependencyKind;
pub use kind::{AnomalyKind, KindSet};
pub use options::{CHECKER, IfOrderUnknown, KeyRules, MixedWorkloads, Options, Workload};
pub use parse::{Malformed, best_event, is_transactional, request, steps};
pub(crate) use parse::{is_transaction, outcome, row_key, row_keys};
pub use predicate::Predicate;
pub use table::{
    Action, KeyId, ListId, MicroOp, Outcome, RowsId, Session, Table, Txn, TxnId, ValueId,
};
