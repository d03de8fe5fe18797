//! Workloads: the operations that clients run against a database, and the properties that must
//! hold.
//!
//! A *generator* ([`generator`]) decides which operation comes next. A *workload* ([`workload`])
//! converts operations to the requests of a target's API ([`kv`], [`txn`]) and names the checks
//! that apply. One table lists all workloads ([`registry`]). This crate is pure: time is an
//! argument, randomness comes from named streams of the run's seed, and nothing here waits.

#![warn(missing_docs)]

pub mod answer;
pub mod completion;
pub mod counter;
pub mod feed;
pub mod finale;
pub mod generator;
pub mod kinds;
pub mod kv;
pub mod list;
pub mod lock;
pub mod log;
pub mod maelstrom;
pub mod once;
pub mod options;
pub mod orders;
pub mod queue;
pub mod register;
pub mod registry;
pub mod replicas;
pub mod session;
pub mod set;
mod store;
pub mod storm;
pub mod txn;
pub mod watch;
pub mod workload;
