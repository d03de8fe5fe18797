//! The options of a check of transactions.

use super::cycles::Level;
use super::kind::KindSet;
use crate::models::Model;

/// The name of this checker in reports.
pub const CHECKER: &str = "transactions";

crate::named_enum! {
    /// The type of object that the keys of a history refer to.
    pub enum Workload {
        /// Lists that transactions append to.
        Append = "append",
        /// Registers that transactions write.
        Register = "wr",
        /// Rows that are inserted and deleted, and are read by key or by predicate.
        ClosedPredicate = "closed-predicate",
    }
}

/// Assumptions that determine the order of a register's versions. Each one that the database
/// under test satisfies makes it possible to find more anomalies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KeyRules {
    /// Each key is sequentially consistent: all sessions see its versions in one order.
    pub sequential: bool,
    /// Each key is linearizable: its versions follow real time.
    pub linearizable: bool,
    /// If a transaction reads a key and then writes it, the version that it wrote is later than
    /// the one that it read.
    pub reads_before_writes: bool,
}

impl KeyRules {
    /// Returns the rules that apply. Without real time, only the order of each session remains of
    /// linearizability.
    pub(super) fn given(self, real_time: bool) -> KeyRules {
        let sequential = self.sequential || self.linearizable && !real_time;
        KeyRules { sequential, linearizable: self.linearizable && real_time, ..self }
    }
}

/// The guarantees to check, and limits on the search.
#[derive(Clone, Debug)]
pub struct Options {
    /// The type of objects; guessed from the operations if `None`.
    pub workload: Option<Workload>,
    /// Models that must hold. If neither models nor anomalies are given, this is strict
    /// serializability.
    pub models: Vec<Model>,
    /// Anomalies that must not occur. A group such as `G1` covers all kinds that imply it.
    pub anomalies: KindSet,
    /// The assumptions that order the versions of registers.
    pub keys: KeyRules,
    /// For registers: a field in the completion events of transactions that gives the order in
    /// which they wrote. The position is unknown if the field is no number, or the outcome unknown.
    pub transaction_order: Option<String>,
    /// For registers: the verdict if the order of versions remains open.
    pub if_order_unknown: IfOrderUnknown,
    /// The number of choices that the search for this order may take if a brief one gives up.
    pub choices: u64,
    /// For rows: whether a delete is known to write even if it finds no row.
    pub deletes_always_write: bool,
    /// Whether to search for cycles through sessions and real time even if none of the requested
    /// guarantees depends on them. The report then says for each model whether it may hold.
    pub everything: bool,
    /// Whether real time is known. `check` also requires that the history has it.
    pub real_time: bool,
    /// The number of edges that may be visited beyond a few passes over the graph.
    pub steps: u64,
}

impl Default for Options {
    /// Returns options for strict serializability, with a guessed workload, no assumptions about
    /// keys, and four billion steps.
    fn default() -> Options {
        Options {
            workload: None,
            models: Vec::new(),
            anomalies: KindSet::EMPTY,
            keys: KeyRules::default(),
            transaction_order: None,
            if_order_unknown: IfOrderUnknown::Pass,
            choices: super::serial::Options::default().steps,
            deletes_always_write: false,
            everything: true,
            real_time: true,
            steps: 4_000_000_000,
        }
    }
}

/// The verdict on registers if the assumptions about keys leave the order of versions open.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum IfOrderUnknown {
    /// The requested guarantees hold unless something contradicts them, as in Elle.
    #[default]
    Pass,
    /// Only anomalies are reported; another checker decides the rest.
    Leave,
    /// The checkers of [`isolation`](super::isolation) search for an order of versions.
    Search,
    /// Like `Search`, but brief, and like `Pass` if it gives up. Only for exact models.
    Refute,
}

/// The error for a history with both lists and registers or rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "some transactions append to lists or read lists, and others use registers or rows: no rule \
     covers both. If the values of registers are lists, record them as maps or texts, or use \
     --workload closed-predicate for rows"
)]
pub struct MixedWorkloads;

impl Options {
    /// Returns the kinds of anomalies that make a history invalid.
    pub fn forbidden(&self) -> KindSet {
        use super::AnomalyKind::{G1a, G1b, G1c, GSingleItem, LostUpdate};
        let models = self.requested_models().into_iter();
        let all = models.map(Model::contradicted_by).fold(self.named_kinds(), KindSet::or);
        // Without G1, both writers of a lost update follow the version that they read.
        let is_cycle = [GSingleItem, G1a, G1b, G1c].into_iter().all(|kind| all.contains(kind));
        if is_cycle { all.with(LostUpdate) } else { all }
    }

    /// Returns the requested anomalies, with all kinds that imply them.
    pub(super) fn named_kinds(&self) -> KindSet {
        self.anomalies.iter().fold(KindSet::EMPTY, |all, kind| all.or(kind.implied_by()))
    }

    /// Returns the models that must hold.
    pub(super) fn requested_models(&self) -> Vec<Model> {
        if self.models.is_empty() && self.anomalies.is_empty() {
            return vec![Model::StrictSerializable];
        }
        self.models.clone()
    }

    /// Returns the orders that cycles may use.
    pub(super) fn levels(&self) -> Vec<Level> {
        if self.everything {
            let mut levels = vec![Level::Plain, Level::Process];
            levels.extend(self.real_time.then_some(Level::Realtime));
            return levels;
        }
        let forbidden = self.forbidden();
        let any = |suffix: &str| forbidden.iter().any(|kind| kind.name().ends_with(suffix));
        if any("-realtime") {
            vec![Level::Plain, if self.real_time { Level::Realtime } else { Level::Process }]
        } else if any("-process") {
            vec![Level::Plain, Level::Process]
        } else {
            vec![Level::Plain]
        }
    }
}
