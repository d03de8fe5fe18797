//! The budget of a check, and the reasons why a check can end without a verdict.

use super::variant::Variant;
use crate::history::History;

/// Limits and settings of a check. All limits apply to the whole check, not to each key.
#[derive(Clone, Copy)]
pub struct Options<'a> {
    /// The maximum number of configurations that the search visits, for all keys together. One
    /// takes between a tenth of a microsecond and a few microseconds.
    pub steps: u64,
    /// The maximum number of bytes that the search uses at once, for all keys together.
    pub bytes: usize,
    /// The number of steps per event that the exhaustive search may take on average before a beam
    /// search joins it, which finds most linearizations sooner. With 0, the beam comes first.
    pub patience: u64,
    /// The number of keys that are checked in parallel; 0 means one per core.
    pub threads: usize,
    /// Called from time to time. Soon after it returns `true`, the check ends with "unknown".
    /// Callers with a clock use it to set a time limit.
    pub stop: Option<&'a (dyn Fn() -> bool + Sync)>,
    /// How long an operation with an unknown outcome may still take effect. Only
    /// [`check`](super::check) uses it, because only a recorded history shows when a client gave
    /// up.
    pub variant: Variant,
    /// The number of clients, if known. For [`Variant::Durable`], it determines the process number
    /// under which a client continues after a crash.
    pub clients: Option<u64>,
}

impl Default for Options<'_> {
    /// A billion steps, 2 GiB, all cores, no time limit.
    fn default() -> Self {
        Options {
            steps: 1_000_000_000,
            bytes: 2 << 30,
            patience: 64,
            threads: 0,
            stop: None,
            variant: Variant::Plain,
            clients: None,
        }
    }
}

impl Options<'_> {
    /// Limits the search to `steps` and some more for each event, which even an easy search takes.
    pub(crate) fn brief(&self, steps: u64, history: &History) -> Self {
        let steps = steps + Options::default().patience * history.events().len() as u64;
        Options { steps: self.steps.min(steps), ..*self }
    }

    /// Returns whether the caller wants the check to end.
    pub(crate) fn is_stopped(&self) -> bool {
        self.stop.is_some_and(|stop| stop())
    }
}

pub(super) const CROWDED: &str = "operations are open at once, too many for the search";

/// The reason why there is no verdict.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unknown {
    /// The search visited the maximum number of configurations.
    #[error("the search gave up after {0} configurations")]
    Steps(u64),
    /// The search used the maximum number of bytes.
    #[error("the search gave up after using {} MiB", .0 >> 20)]
    Bytes(usize),
    /// The caller's `stop` returned `true`.
    #[error("the check reached its time limit")]
    Stopped,
    /// More operations were open at once than the search supports.
    #[error("{0} {CROWDED}")]
    Open(usize),
    /// The model broke its contract: a call that it declares to only observe changed the state.
    #[error("the model declares {0} read-only, but it changed the state")]
    Model(String),
    /// The history contains something that the model does not support.
    #[error("{0}")]
    Input(String),
    /// A part of the history could not be decided, for this reason.
    #[error("{1}, in {0}")]
    Segment(String, Box<Unknown>),
}

impl Unknown {
    /// Returns whether a larger budget of steps or bytes might have led to a verdict.
    pub(crate) fn is_over_budget(&self) -> bool {
        match self {
            Unknown::Steps(_) | Unknown::Bytes(_) => true,
            Unknown::Segment(_, why) => why.is_over_budget(),
            _ => false,
        }
    }
}
