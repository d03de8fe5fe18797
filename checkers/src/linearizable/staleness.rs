//! Measures how stale the reads of a history are, key by key.

use super::describe::{counted, millis};
use super::options::Options;
use super::register::{KeyStaleness, staleness as of_key};
use crate::history::{History, Nanos};
use crate::value::Value;
use serde_json::{Value as Json, json};
use std::fmt;

/// The staleness of every register of a history. The staleness of a register is the smallest Δ for
/// which it is linearizable if every read may have begun Δ earlier (Δ-atomicity: Golab, Li and
/// Shah, "Analyzing consistency properties for fun and profit", 2011).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Staleness {
    /// The keys with stale reads and their Δ, the stalest first.
    pub stale: Vec<(Option<Value>, Nanos)>,
    /// The number of keys that are linearizable as they are.
    pub fresh: usize,
    /// The number of keys that are invalid for every Δ, so for another reason than staleness.
    pub invalid: usize,
    /// The number of keys that could not be measured, usually because their values repeat.
    pub undecided: usize,
    /// Whether the history has times, and not only an order.
    pub is_timed: bool,
}

/// Measures how stale reads are. Takes about forty times as long as a check by zones for keys with
/// stale reads, and twice as long for others.
pub fn staleness(history: &History, options: &Options<'_>) -> Staleness {
    let stop = || options.is_stopped();
    let is_timed = history.has_times();
    let mut found = Staleness { stale: Vec::new(), fresh: 0, invalid: 0, undecided: 0, is_timed };
    for group in history.by_key().groups() {
        match of_key(history, &group, &stop) {
            Some(KeyStaleness::By(Nanos(0))) => found.fresh += 1,
            Some(KeyStaleness::By(delta)) => found.stale.push((group.key.cloned(), delta)),
            Some(KeyStaleness::Invalid) => found.invalid += 1,
            None => found.undecided += 1,
        }
    }
    found.stale.sort_by_key(|(_, delta)| std::cmp::Reverse(*delta));
    found
}

impl Staleness {
    /// Returns the result as JSON for reports, with times in nanoseconds.
    pub fn to_json(&self) -> Json {
        let stale = self.stale.iter().map(|(key, by)| json!([Json::from(key.as_ref()), by.0]));
        json!({
            "delta_ns_max": self.stale.first().map_or(0, |(_, delta)| delta.0),
            "fresh_keys": self.fresh,
            "stale_keys": stale.collect::<Vec<_>>(),
            "otherwise_wrong_keys": self.invalid,
            "undecided_keys": self.undecided,
            "why": self.to_string(),
        })
    }
}

impl fmt::Display for Staleness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.stale.first() {
            None if self.invalid + self.undecided > 0 => {
                write!(f, "{} without stale reads", counted(self.fresh, "key"))?;
            }
            None => write!(f, "no stale read")?,
            Some(&(_, delta)) => {
                // Without times, only the order shows that a read was stale.
                let is_long = self.is_timed && delta >= Nanos(1000);
                let by = if is_long { format!("up to {} ", millis(delta)) } else { String::new() };
                let stale = self.stale.len();
                let keys = counted(stale + self.fresh + self.invalid + self.undecided, "key");
                write!(f, "reads are {by}stale, on {stale} of {keys}")?;
            }
        }
        if self.invalid > 0 {
            let are = if self.invalid == 1 { "is" } else { "are" };
            write!(f, "; {} {are} wrong for another reason", counted(self.invalid, "key"))?;
        }
        if self.undecided > 0 {
            let keys = counted(self.undecided, "key");
            write!(
                f,
                "; {keys} could not be measured, usually due to repeated values or refused cas"
            )?;
        }
        Ok(())
    }
}
