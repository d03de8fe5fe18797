//! The result for one key, and the algorithm that decided it.

use super::Outcome;
use super::describe::{CHECKER, events, on_key};
use super::meter::Meter;
use super::options::Unknown;
use super::returns::Returns;
use super::variant::Deadlines;
use crate::evidence::Evidence;
use crate::history::{History, KeyGroup, OpView};
use crate::value::Name;
use crate::verdict::Anomaly;
use std::collections::BTreeMap;
use std::sync::OnceLock;

crate::named_enum! {
    /// How a key was decided. All algorithms are exact.
    pub enum Algorithm {
        /// Zones: for registers with unique values.
        Zones = "zones",
        /// Zones, after repeated values were given distinct names.
        Renaming = "renaming",
        /// Zones in each segment, after the history was cut where the value of the register is
        /// certain.
        Segments = "segments",
        /// Levels, in an order that the reads determine: for grow-only sets and counters.
        Levels = "levels",
        /// Intervals in which items were present: for containers with unique items.
        Intervals = "intervals",
        /// Bounds on a sum: for semaphores and counters.
        Bounds = "bounds",
        /// The search over configurations, for those segments that no other algorithm decided.
        SegmentSearch = "segment search",
        /// The search over configurations.
        Search = "search",
    }
}

/// The result for one key.
#[derive(Debug)]
pub(crate) struct KeyReport {
    pub(crate) outcome: Outcome,
    pub(crate) algorithm: Algorithm,
    pub(crate) anomaly: Option<Anomaly>,
}

/// An anomaly type, the operations that show it, and an explanation.
pub(super) type Violation = (&'static str, Vec<u32>, String);

/// Returns the report of an algorithm that decided: it found this anomaly, or there is none.
pub(crate) fn decided(algorithm: Algorithm, anomaly: Option<Anomaly>) -> KeyReport {
    let outcome = if anomaly.is_some() { Outcome::Violation } else { Outcome::Linearizable };
    KeyReport { outcome, algorithm, anomaly }
}

/// Returns the report of an algorithm that could not decide.
pub(crate) fn undecided(algorithm: Algorithm, why: Unknown) -> KeyReport {
    KeyReport { outcome: Outcome::Unknown(why), algorithm, anomaly: None }
}

/// Returns the first violation among the reports on independent parts, or else the first that is
/// undecided, or else any. Parts after a violation are not checked. `algorithm` is the default.
pub(crate) fn worst(reports: impl Iterator<Item = KeyReport>, algorithm: Algorithm) -> KeyReport {
    let mut worst = decided(algorithm, None);
    for report in reports {
        match (&worst.outcome, &report.outcome) {
            (_, Outcome::Violation) => return report,
            (Outcome::Unknown(_), _) => {}
            _ => worst = report,
        }
    }
    worst
}

/// The input of the check of one key.
pub(crate) struct KeyContext<'a, 'b> {
    pub(crate) history: &'a History,
    pub(crate) group: KeyGroup<'a>,
    pub(crate) meter: Meter<'b>,
    /// The last event at which each crashed operation may take effect; `None` if there is no
    /// limit.
    pub(crate) deadlines: Option<&'a Deadlines>,
    /// Whether to skip the special algorithms, because only the search finds the longest prefix.
    pub(crate) must_search: bool,
    pub(crate) shared: &'a SharedFacts,
}

/// Facts about the whole history. The first key that needs one finds it out.
#[derive(Default)]
pub(crate) struct SharedFacts {
    /// What the additions of counters return.
    pub(crate) returns: OnceLock<BTreeMap<Name, Returns>>,
    /// Whether the acquires of all locks, and their releases, have several results besides `false`.
    pub(crate) have_two_answers: [OnceLock<bool>; 2],
    /// The functions that return only 0 or 1, and which of these they return.
    pub(crate) numeric: OnceLock<BTreeMap<String, [bool; 2]>>,
    /// Whether an operation of any lock returns the status 1.
    pub(crate) has_one: OnceLock<bool>,
    /// Whether any lock has fencing tokens.
    pub(crate) has_tokens: OnceLock<bool>,
    /// Whether the numbers that acquires return may be statuses.
    pub(crate) has_codes: OnceLock<bool>,
    is_excerpt: OnceLock<bool>,
}

impl<'a> KeyContext<'a, '_> {
    pub(crate) fn is_excerpt(&self) -> bool {
        *self.shared.is_excerpt.get_or_init(|| self.history.is_excerpt())
    }

    /// Returns the operation at this position among those of the key.
    pub(crate) fn op(&self, at: usize) -> OpView<'a> {
        self.history.op(self.group.positions[at] as usize)
    }

    /// Creates an anomaly that these operations show. The explanation is `text` and the key.
    pub(crate) fn anomaly(&self, kind: &str, ops: &[OpView<'_>], text: &str) -> Anomaly {
        let text = format!("{text}{}", on_key(self.group.key));
        let evidence = Evidence::of_operations(self.group.key, ops);
        Anomaly { evidence, ..Anomaly::of(CHECKER, kind, text, events(ops.iter().copied())) }
    }

    /// Returns the last event at which the operation at this position may take effect, if it
    /// crashed and has a deadline.
    pub(crate) fn deadline(&self, at: usize) -> Option<u32> {
        self.deadlines.and_then(|all| all.get(self.group.positions[at] as usize))
    }
}
