//! Checks whether the recorded history of a distributed system satisfies its consistency
//! guarantees.
#![doc = include_str!("../README.md")]
//! # Histories and checkers
//!
//! A *history* records the operations that concurrent clients invoked and the results that they
//! got. A *checker* decides whether a consistency model allows the history, and shows evidence if
//! it does not. This crate is pure: it reads and writes only through [`std::io::Read`] and
//! [`std::io::Write`], and uses no clock and no database.
//!
//! # With your own timestamps
//!
//! Record when each call began and ended, on one clock for all threads. Then check whether some
//! order of the calls explains all results. An atomic counter is linearizable:
//!
//! ```
//! use quorate_checkers::linearizable::{is_linearizable, Call};
//! use quorate_checkers::model::{Counter, CounterInput};
//! use std::sync::atomic::{AtomicI64, AtomicU64, Ordering::SeqCst};
//!
//! let (clock, count) = (AtomicU64::new(0), AtomicI64::new(0));
//! let now = || clock.fetch_add(1, SeqCst);
//! let client = |process| {
//!     let mut calls = Vec::new();
//!     for round in 0..100 {
//!         let begin = now();
//!         let (input, result) = if round % 2 == 0 {
//!             (CounterInput::Add(1), count.fetch_add(1, SeqCst) + 1)
//!         } else {
//!             (CounterInput::Read, count.load(SeqCst))
//!         };
//!         calls.push(Call::new(process, input, begin, Some(result), now()));
//!     }
//!     calls
//! };
//! let calls: Vec<_> = std::thread::scope(|scope| {
//!     let clients: Vec<_> = (0..4).map(|process| scope.spawn(move || client(process))).collect();
//!     clients.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
//! });
//! assert!(is_linearizable(&Counter, &calls));
//! ```
//!
//! A call that timed out may have taken effect, may do so later, or never will: use
//! [`Call::crashed`]. With a budget the answer may be "unknown", and with evidence it names the
//! call that fits no order:
//!
//! ```
//! use quorate_checkers::linearizable::{explain, verdict, Call, Options, Outcome};
//! use quorate_checkers::model::{Register, RegisterInput::*, RegisterOutput::*};
//!
//! let register = Register { initial: 0 };
//! let mut calls = vec![
//!     Call::crashed(0, Write(1), 0),
//!     Call::new(1, Read, 10, Seen(0), 20),
//!     Call::new(1, Read, 30, Seen(1), 40), // the write took effect after all
//! ];
//! let options = Options { steps: 10_000, ..Options::default() };
//! assert_eq!(verdict(&register, &calls, &options), Outcome::Linearizable);
//!
//! calls.push(Call::new(1, Read, 50, Seen(0), 60));
//! let explained = explain(&register, &calls, &options);
//! let failure = explained.failure.expect("evidence");
//! assert_eq!(failure.call, 3);
//! assert_eq!(failure.alternatives[0].state, 1); // all that the register can have held
//! ```
//!
//! To check an object of your own, write its model: a pure function of a dozen lines (see
//! [`model`]). For the built-in types of object, [`check`] decides a [`History`] key by key, with
//! algorithms whose cost does not grow with concurrency.
//!
//! [`Call::crashed`]: linearizable::Call::crashed
//! [`check`]: linearizable::check
//! [`History`]: history::History

#![warn(missing_docs)]

pub mod ambiguity;
pub mod availability;
mod bisection;
pub mod checker;
pub mod consistency;
pub mod convergence;
pub mod counter;
pub mod ddmin;
pub mod evidence;
pub mod figures;
pub mod final_phase;
mod findings;
pub mod format;
pub mod graph;
mod grouped;
pub mod history;
pub mod in_doubt_locks;
mod in_order;
pub mod invariants;
pub mod linearizable;
mod meanings;
pub mod metastable;
pub mod model;
pub mod models;
mod named_enum;
pub mod orders;
pub mod protocol;
pub mod recorder;
pub mod recovery;
pub mod reduce;
pub mod replicated_set;
pub mod session;
pub mod stats;
pub mod transactions;
mod valid;
pub mod value;
pub mod verdict;

pub use meanings::meaning;
pub use recorder::Recorder;

/// A map with a fast hash, and a set like it.
type FxMap<K, V> = hashbrown::HashMap<K, V, rustc_hash::FxBuildHasher>;
type FxSet<T> = hashbrown::HashSet<T, rustc_hash::FxBuildHasher>;

/// Helpers for the unit tests.
#[cfg(test)]
mod support {
    use crate::history::{History, jsonl};
    use crate::verdict::{CheckerReport, Valid};
    use std::fmt::Write;

    /// Builds a history from lines of the form `process type f key value`, one per event; `-`
    /// means no key.
    pub(crate) fn history_of(lines: impl IntoIterator<Item = String>) -> History {
        let mut text = String::new();
        for (time, line) in lines.into_iter().enumerate() {
            let words: Vec<&str> = line.splitn(5, ' ').collect();
            let [process, kind, f, key, value] = words[..] else { panic!("{line}") };
            let key = if key == "-" { String::new() } else { format!("\"key\":{key},") };
            writeln!(
                text,
                "{{\"time\":{time},\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\",{key}\"value\":{value}}}"
            )
            .unwrap();
        }
        jsonl::read(text.as_bytes(), "test").unwrap()
    }

    /// Builds a history like [`history_of`], from borrowed lines.
    pub(crate) fn history(lines: &[&str]) -> History {
        history_of(lines.iter().copied().map(String::from))
    }

    /// Returns the types of the anomalies found, which are none if the history is valid.
    pub(crate) fn kinds(report: &CheckerReport) -> Vec<&str> {
        assert_eq!(report.valid == Valid::False, !report.anomalies.is_empty());
        for anomaly in &report.anomalies {
            assert!(!anomaly.ops.is_empty() && anomaly.explanation.ends_with('.'), "{anomaly:?}");
        }
        report.anomalies.iter().map(|anomaly| anomaly.kind.as_str()).collect()
    }
}
