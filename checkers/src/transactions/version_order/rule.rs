//! Defines which cycles of dependencies each model forbids, given the order of all versions.
//!
//! Adya defines models by cycles (*Weak Consistency*, 1999). Cerone, Bernardi and Gotsman define
//! them by which transactions see each other (CONCUR 2015), which amounts to the same: a
//! transaction sees those that it read from, and those that the model adds, and it must not miss
//! a write of any transaction that it sees. For snapshot isolation see Cerone and Gotsman
//! (*Analysing Snapshot Isolation*, PODC 2016), for parallel snapshot isolation Cerone, Gotsman
//! and Yang (DISC 2015).

use crate::models::Model;
use crate::transactions::cycles::Level;
use crate::transactions::graph::{DependencyKind, Reasons};

/// The writes that a transaction must not miss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    /// None in particular.
    Nothing,
    /// Those of transactions that it sees directly.
    Seen,
    /// Those of transactions that it sees directly or indirectly.
    Past,
    /// Those that precede anything that it sees.
    Prefix,
    /// Those to a key between its read and its write of that key.
    Key,
}

/// The cycles that a model forbids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Rule {
    /// Dependencies that must not form a cycle.
    pub(super) order: Reasons,
    /// Dependencies by which one transaction sees another.
    pub(super) visibility: Reasons,
    /// Dependencies which show that a transaction misses another one's write.
    pub(super) anti_dependencies: Reasons,
    pub(super) scope: Scope,
    /// The order that must be respected in addition to data dependencies.
    pub(super) kept: Level,
    /// Whether cycles with more than one read-only transaction are allowed.
    pub(super) updates: bool,
    /// Whether an insertion requires that the row was absent.
    pub(super) inserts: bool,
}

const WRITES: Reasons = Reasons::NONE.with(DependencyKind::Ww);
const READS: Reasons = Reasons::NONE.with(DependencyKind::Wr).with(DependencyKind::Wrp);
const DATA: Reasons = WRITES.or(READS);
const ITEMS_MISSED: Reasons = Reasons::NONE.with(DependencyKind::Rw);
const MISSED: Reasons = ITEMS_MISSED.with(DependencyKind::Rwp);

/// Returns whether a model can be violated although the known dependencies allow it, because of
/// writes whose order no read shows. This is impossible if the model only forbids cycles of
/// `order` dependencies: every topological order of the known ones then also orders these writes.
pub(in crate::transactions) fn needs_order(model: Model) -> bool {
    rules(model).is_none_or(|readings| readings.weak.scope != Scope::Nothing)
}

/// The strictest and the weakest reading of a model's definition; for most models they are the
/// same.
pub(super) struct Interpretations {
    pub(super) strong: Rule,
    pub(super) weak: Rule,
    /// The question on which the right reading depends, as text that follows "whether".
    pub(super) doubt: Option<&'static str>,
}

/// Returns the possible readings of a model, if cycles define it.
pub(super) fn rules(model: Model) -> Option<Interpretations> {
    let (plain, kept) = match model {
        Model::StrictSerializable => (Model::Serializable, Level::Realtime),
        Model::StrongSessionSerializable => (Model::Serializable, Level::Process),
        Model::StrongSnapshotIsolation => (Model::SnapshotIsolation, Level::Realtime),
        Model::StrongSessionSnapshotIsolation => (Model::SnapshotIsolation, Level::Process),
        Model::StrongReadCommitted => (Model::ReadCommitted, Level::Realtime),
        Model::StrongSessionReadCommitted => (Model::ReadCommitted, Level::Process),
        Model::StrongReadUncommitted => (Model::ReadUncommitted, Level::Realtime),
        Model::StrongSessionReadUncommitted => (Model::ReadUncommitted, Level::Process),
        plain => (plain, Level::Plain),
    };
    let rule = |order: Reasons, visibility: Reasons, scope: Scope| Rule {
        order: order.or(kept.reasons()),
        visibility: visibility.or(kept.reasons()),
        anti_dependencies: MISSED,
        scope,
        kept,
        updates: false,
        inserts: true,
    };
    let one = |rule: Rule| Some(Interpretations { strong: rule, weak: rule, doubt: None });
    match plain {
        Model::Serializable => one(rule(DATA.or(MISSED), DATA, Scope::Nothing)),
        Model::SnapshotIsolation => one(rule(DATA, DATA, Scope::Prefix)),
        Model::Prefix => one(rule(DATA, READS, Scope::Prefix)),
        Model::ParallelSnapshotIsolation | Model::ConsistentView => {
            one(rule(DATA, DATA, Scope::Past))
        }
        Model::CausalCerone => one(rule(DATA, READS, Scope::Past)),
        Model::UpdateAtomic => one(rule(DATA, DATA, Scope::Seen)),
        Model::ReadAtomic => one(rule(DATA, READS, Scope::Seen)),
        Model::ReadCommitted => one(rule(DATA, DATA, Scope::Nothing)),
        Model::ReadUncommitted => one(rule(WRITES, WRITES, Scope::Nothing)),
        Model::UpdateSerializable => {
            let all = DATA.or(MISSED);
            one(Rule { updates: true, ..rule(all, all, Scope::Past) })
        }
        // Adya's definition is about reads through a cursor. In all readings, two transactions
        // must not replace a version that both had read. The rest depends on what was read
        // through a cursor.
        Model::CursorStability => Some(Interpretations {
            strong: Rule { anti_dependencies: ITEMS_MISSED, ..rule(DATA, WRITES, Scope::Key) },
            weak: rule(DATA, DATA, Scope::Nothing),
            doubt: Some("values that were read and then written were read through a cursor"),
        }),
        // Adya forbids cycles with an anti-dependency on a single row. His text leaves open
        // whether other anti-dependencies in the cycle may be on predicates; locks on single rows
        // allow that.
        Model::RepeatableRead => {
            let weak = rule(DATA.or(ITEMS_MISSED), DATA, Scope::Nothing);
            let visibility = DATA.or(MISSED);
            let strong =
                Rule { visibility, anti_dependencies: ITEMS_MISSED, scope: Scope::Past, ..weak };
            let doubt = "repeatable read forbids cycles with anti-dependencies on both single rows \
                         and predicates";
            Some(Interpretations { strong, weak, doubt: Some(doubt) })
        }
        _ => None,
    }
}

impl Rule {
    /// Returns whether dependencies between versions that are not adjacent matter by themselves.
    pub(super) fn needs_all_pairs(self) -> bool {
        match self.scope {
            Scope::Nothing | Scope::Prefix => false,
            Scope::Past => self.is_causal(),
            Scope::Seen | Scope::Key => true,
        }
    }

    /// Returns whether a transaction sees the past of what it read, but not of what it overwrote.
    pub(super) fn is_causal(self) -> bool {
        self.scope == Scope::Past && !self.visibility.contains(DependencyKind::Ww)
    }

    /// Returns whether transactions take effect one after the other.
    pub(super) fn is_serial(self) -> bool {
        self.order.contains(DependencyKind::Rw)
    }

    /// Returns whether anti-dependencies matter.
    #[inline]
    pub(super) fn looks_for_anti_dependencies(self) -> bool {
        self.scope != Scope::Nothing || self.is_serial()
    }

    /// Returns whether a forbidden walk may continue with this dependency, and the state after
    /// it. The state `saw` is whether the last step was one by which a transaction sees another.
    #[inline]
    pub(super) fn step(self, saw: bool, why: DependencyKind) -> Option<bool> {
        if self.scope == Scope::Prefix && self.anti_dependencies.contains(why) {
            return saw.then_some(false);
        }
        self.order
            .contains(why)
            .then(|| self.scope == Scope::Prefix && self.visibility.contains(why))
    }
}
