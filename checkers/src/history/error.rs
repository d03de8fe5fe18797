//! The errors for violations of the rules of a history.

use super::{EventType, Nanos, OpIndex, Process};
use crate::value::{Name, Value};

/// The rule that an event violates. `at` is the position of that event.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum HistoryError {
    /// The index differs from the position: an event is missing, duplicated or out of order.
    #[error("expected index {at}, found {found}: indices must be consecutive, starting at 0")]
    Index {
        /// The position, which is the expected index.
        at: OpIndex,
        /// The actual index.
        found: OpIndex,
    },
    /// Time goes back.
    #[error("time {} follows {}: time must not go backwards (event {at})", .found.0, .before.0)]
    Time {
        /// The event.
        at: OpIndex,
        /// The time of the previous event.
        before: Nanos,
        /// The time of this event.
        found: Nanos,
    },
    /// A process invokes an operation while another one is in progress.
    #[error(
        "process {process} starts an operation (event {at}) before the one from event {invoke} has \
         completed"
    )]
    Busy {
        /// The event.
        at: OpIndex,
        /// The process.
        process: Process,
        /// The invocation of the other operation.
        invoke: OpIndex,
    },
    /// A process continues although the outcome of its last operation is unknown.
    #[error(
        "process {process} continues (event {at}) after its `info` (event {info}): after `info`, a \
         client must use a new process number"
    )]
    Retired {
        /// The event.
        at: OpIndex,
        /// The process.
        process: Process,
        /// The `info` after which the process must not continue.
        info: OpIndex,
    },
    /// A process completes an operation although none is in progress.
    #[error(
        "`{kind}` of process {process} (event {at}) completes nothing: the process has no open \
         operation"
    )]
    NotInvoked {
        /// The event.
        at: OpIndex,
        /// The process.
        process: Process,
        /// The type: `Ok`, `Fail` or `Info`.
        kind: EventType,
    },
    /// An event of the nemesis has a type other than `info`.
    #[error("`{kind}` of the nemesis (event {at}): its events are all `info`")]
    NemesisType {
        /// The event.
        at: OpIndex,
        /// The actual type.
        kind: EventType,
    },
    /// A completion has a different operation name than its invocation.
    #[error(
        "the completion is of `{found}` (event {at}), but its invocation is of `{invoked}` (event \
         {invoke})"
    )]
    Name {
        /// The completion.
        at: OpIndex,
        /// The invocation.
        invoke: OpIndex,
        /// The name in the invocation.
        invoked: Name,
        /// The name in the completion.
        found: Name,
    },
    /// A completion has a different key than its invocation.
    #[error(
        "the completion is for key {found} (event {at}), but its invocation is for key {invoked} \
         (event {invoke})"
    )]
    Key {
        /// The completion.
        at: OpIndex,
        /// The invocation.
        invoke: OpIndex,
        /// The key in the invocation.
        invoked: Value,
        /// The key in the completion.
        found: Value,
    },
    /// An extra field has the name of a standard field or of another extra field.
    #[error("the extra field `{name}` of event {at} exists already")]
    Extra {
        /// The event.
        at: OpIndex,
        /// The name of the field.
        name: Name,
    },
    /// There are more events than an index can count, or hundreds of millions of processes.
    #[error("a history has at most {} events", u32::MAX)]
    TooLong,
}

impl HistoryError {
    /// Returns the field that violates the rule.
    pub fn field(&self) -> &str {
        match self {
            HistoryError::Index { .. } | HistoryError::TooLong => "index",
            HistoryError::Time { .. } => "time",
            HistoryError::Busy { .. } | HistoryError::Retired { .. } => "process",
            HistoryError::NotInvoked { .. } | HistoryError::NemesisType { .. } => "type",
            HistoryError::Name { .. } => "f",
            HistoryError::Key { .. } => "key",
            HistoryError::Extra { name, .. } => name,
        }
    }
}
