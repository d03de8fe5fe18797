//! Defines all consistency models in one table: what each one guarantees, implies and forbids,
//! how it is decided, and where it is defined.
//!
//! A verdict on one model also decides others. If a model holds, so do all models that it
//! implies; if it is violated, so are all models that imply it. [`deduce`] draws these
//! conclusions.
//!
//! The same name can mean different models, depending on the type of history, so a model is
//! identified by its [`Family`] and its name. An example is `causal`. For single operations, it
//! is the *weak* causal consistency of Bouajjani et al.: each read must be explained by its past,
//! and two reads of one process may be explained by different orders. It therefore does not imply
//! PRAM, which requires one order for everything that a process sees. `causal-memory`, the model
//! of Ahamad et al. (1995), does imply it. For transactions, `causal` is the model of Biswas and
//! Enea, with one commit order for all. `causal-cerone` is the same model without the order of
//! sessions.
//!
//! The sources that the table cites:
//!
//! * Adya 1999: *Weak Consistency*, thesis, MIT.
//! * Bailis 2013 and 2014: *Highly Available Transactions*, VLDB; *Scalable Atomic Visibility with
//!   RAMP Transactions*, SIGMOD.
//! * Biswas and Enea 2019: *On the Complexity of Checking Transactional Consistency*, OOPSLA.
//! * Bouajjani 2017: Bouajjani, Enea, Guerraoui and Hamza, *On Verifying Causal Consistency*, POPL.
//! * Cerone 2015 and 2017: Cerone, Bernardi and Gotsman, *A Framework for Transactional Consistency
//!   Models with Atomic Visibility*, CONCUR; Cerone, Gotsman and Yang, *Algebraic Laws for Weak
//!   Consistency*, CONCUR.
//! * Daudjee and Salem 2004 and 2006: *Lazy Database Replication with Ordering Guarantees*, ICDE;
//!   *Lazy Database Replication with Snapshot Isolation*, VLDB.
//! * Elle: Kingsbury and Alvaro, *Elle: Inferring Isolation Anomalies from Experimental
//!   Observations*, VLDB 2020, and the models of its implementation.
//! * Herlihy and Wing 1990: *Linearizability*, TOPLAS.
//! * Lamport 1979: *How to Make a Multiprocessor Computer That Correctly Executes Multiprocess
//!   Programs*.
//! * Lipton and Sandberg 1988: *PRAM: A Scalable Shared Memory*, Princeton.
//! * Terry 1994: *Session Guarantees for Weakly Consistent Replicated Data*, PDIS.

mod table;

pub use table::Model;

use crate::transactions::{AnomalyKind, KindSet};
use crate::valid::Valid;
use std::fmt;
use std::sync::LazyLock;

/// The type of history that a model applies to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Family {
    /// Single reads, writes and compare-and-sets of registers.
    Registers,
    /// Transactions on any objects.
    Transactions,
    /// Transactions on registers, with the order of each session.
    Sessions,
}

/// The way in which a model is decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecidedBy {
    /// By the checkers of [`linearizable`](crate::linearizable).
    Linearizability,
    /// By an order of operations, for all processes or for each one
    /// ([`consistency`](crate::consistency)).
    Orders,
    /// By conditions on the versions of each key ([`session`](crate::session)).
    Guarantees,
    /// By anomalies: the model holds if and only if none of those that contradict it occurs
    /// ([`transactions`](crate::transactions)).
    Anomalies,
    /// By anomalies that refute it, and by an order of versions or a stronger model that proves
    /// it.
    Versions,
    /// By the reads-from relation between transactions
    /// ([`transactions::weak`](crate::transactions::weak)).
    Sources,
}

/// A set of models.
type Set = u64;

const _: () = assert!(Model::ALL.len() <= 64, "a model is a bit");

/// For each model the set of the model itself and all weaker ones.
static IMPLIED: LazyLock<Vec<Set>> = LazyLock::new(|| closed(&[]));

/// The same sets for histories without reads by predicate, for which repeatable read is the same
/// as serializability.
static IMPLIED_BY_KEY: LazyLock<Vec<Set>> =
    LazyLock::new(|| closed(&[(Model::RepeatableRead, Model::Serializable)]));

fn closed(more: &[(Model, Model)]) -> Vec<Set> {
    let mut implied: Vec<Set> = Model::ALL.iter().map(|model| 1 << *model as u8).collect();
    loop {
        let before = implied.clone();
        let direct = Model::ALL.iter().flat_map(|m| m.weaker().iter().map(move |weak| (*m, *weak)));
        for (strong, weak) in direct.chain(more.iter().copied()) {
            implied[strong as usize] |= implied[weak as usize];
        }
        if implied == before {
            return implied;
        }
    }
}

/// For each model the kinds of anomalies that it forbids, including those that imply a forbidden
/// kind.
static FORBIDDEN: LazyLock<Vec<KindSet>> = LazyLock::new(|| {
    let direct = |model: &Model| {
        let kinds = model.forbids_itself().iter();
        kinds.fold(KindSet::EMPTY, |all, kind| all.or(kind.implied_by()))
    };
    let all = |model: &Model| {
        let weaker = Model::ALL.iter().filter(|weaker| model.implies(**weaker));
        weaker.fold(KindSet::EMPTY, |all, weaker| all.or(direct(weaker)))
    };
    Model::ALL.iter().map(all).collect()
});

impl Family {
    /// Returns the models of this family, stronger ones before weaker ones.
    pub fn models(self) -> impl DoubleEndedIterator<Item = Model> + Clone {
        Model::ALL.iter().copied().filter(move |model| model.family() == self)
    }

    /// Finds a model of this family by name. Ignores case.
    pub fn find(self, name: &str) -> Option<Model> {
        self.models().find(|model| model.names().any(|known| known.eq_ignore_ascii_case(name)))
    }
}

impl Model {
    /// Returns the model's name and its synonyms.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        [self.name()].into_iter().chain(self.synonyms().iter().copied())
    }

    /// Returns whether every history that satisfies this model also satisfies `other`.
    pub fn implies(self, other: Model) -> bool {
        IMPLIED[self as usize] & 1 << other as u8 != 0
    }

    /// Like [`Model::implies`], but for histories without reads by predicate.
    pub fn implies_by_key(self, other: Model) -> bool {
        IMPLIED_BY_KEY[self as usize] & 1 << other as u8 != 0
    }

    /// Returns the next weaker models of the same family.
    pub fn next(self) -> impl Iterator<Item = Model> {
        self.weaker().iter().copied().filter(move |weaker| weaker.family() == self.family())
    }

    /// Returns the kinds of anomalies that cannot occur under this model.
    pub fn forbids(self) -> KindSet {
        FORBIDDEN[self as usize]
    }

    /// Returns the kinds of anomalies that violate the model by its definition: those that it
    /// forbids, and for some models more than Elle lists. Parallel snapshot isolation is the
    /// absence of cycles with at most one anti-dependency (Cerone, Gotsman and Yang, *Transaction
    /// Chopping for Parallel Snapshot Isolation*, DISC 2015).
    pub fn contradicted_by(self) -> KindSet {
        let more = [AnomalyKind::G1, AnomalyKind::GSingle];
        let parallel = self.implies(Model::ParallelSnapshotIsolation);
        let more = more.iter().filter(|_| parallel);
        more.fold(self.forbids(), |all, kind| all.or(kind.implied_by()))
    }

    /// Returns whether the model holds if no anomaly contradicts it.
    pub fn is_exact(self) -> bool {
        self.decided_by() == DecidedBy::Anomalies
    }
}

/// Derives the verdict on a model from verdicts on others. The model holds if a model that holds
/// implies it, and is violated if it implies a violated one. `implies` is [`Model::implies`], or
/// [`Model::implies_by_key`] for histories without reads by predicate. Also returns the model
/// that the verdict follows from.
pub fn deduce(
    model: Model,
    decided: impl IntoIterator<Item = (Model, Valid)>,
    implies: fn(Model, Model) -> bool,
) -> Option<(Valid, Model)> {
    let follows = |(other, valid): &(Model, Valid)| match valid {
        Valid::True => implies(*other, model),
        Valid::False => implies(model, *other),
        Valid::Unknown => false,
    };
    decided.into_iter().find(follows).map(|(other, valid)| (valid, other))
}

/// The boundary between models that may hold and models that cannot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Boundary {
    /// The weakest models that cannot hold.
    pub weakest_violated: Vec<Model>,
    /// All other models that cannot hold. Each is stronger than one of those in `weakest_violated`.
    pub other_violated: Vec<Model>,
    /// The strongest models that may hold.
    pub strongest: Vec<Model>,
}

impl Boundary {
    /// Computes the boundary between the `broken` models of a family and the others.
    pub fn of(family: Family, broken: impl Fn(Model) -> bool) -> Boundary {
        let (impossible, possible): (Vec<Model>, Vec<Model>) =
            family.models().partition(|model| broken(*model));
        let implies = |one: &Model, other: &Model| one != other && one.implies(*other);
        let is_weakest = |model: &&Model| !impossible.iter().any(|other| implies(model, other));
        let (weakest_violated, other_violated) = impossible.iter().partition(is_weakest);
        let strongest =
            possible.iter().filter(|model| !possible.iter().any(|other| implies(other, model)));
        Boundary { weakest_violated, other_violated, strongest: strongest.copied().collect() }
    }
}

impl fmt::Display for Model {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fmt::Write;

    #[test]
    fn each_family_finds_its_models_by_any_name() {
        for model in Model::ALL {
            for name in model.names() {
                assert_eq!(model.family().find(name), Some(*model), "{name}");
            }
        }
        assert_eq!(Family::Transactions.find("PL-SS"), Some(Model::StrictSerializable));
        assert_eq!(Family::Transactions.find("strict"), None);
        assert_eq!(Family::Registers.find("ccv"), Some(Model::CausalConvergence));
    }

    /// Returns the diagram and the table of a family, as they appear in `docs/models.md`.
    fn documented(family: Family) -> String {
        let mut text = "```mermaid\ngraph TD\n".to_owned();
        for model in family.models() {
            for weaker in model.next() {
                writeln!(text, "  {model} --> {weaker}").unwrap();
            }
        }
        text += "```\n\n| model | what it promises | defined in |\n|---|---|---|\n";
        for model in family.models() {
            writeln!(text, "| `{model}` | {} | {} |", model.about(), model.source()).unwrap();
        }
        text
    }

    #[test]
    fn docs_contain_the_table_of_models() {
        let guide = include_str!("../../docs/models.md");
        for family in [Family::Registers, Family::Transactions, Family::Sessions] {
            let wanted = documented(family);
            assert!(guide.contains(&wanted), "docs/models.md lacks this:\n{wanted}");
        }
    }

    #[test]
    fn snapshot_isolation_allows_write_skew() {
        let skew = KindSet::EMPTY.with(AnomalyKind::G2Item);
        let broken = |model: Model| !model.forbids().and(skew).is_empty();
        let boundary = Boundary::of(Family::Transactions, broken);
        assert_eq!(boundary.weakest_violated, [Model::RepeatableRead]);
        assert_eq!(
            boundary.other_violated,
            [Model::StrictSerializable, Model::StrongSessionSerializable, Model::Serializable]
        );
        assert_eq!(boundary.strongest, [Model::UpdateSerializable, Model::StrongSnapshotIsolation]);
    }

    #[test]
    fn without_anomalies_the_strongest_model_holds() {
        let boundary = Boundary::of(Family::Transactions, |_| false);
        assert_eq!(boundary.strongest, [Model::StrictSerializable]);
        assert!(boundary.weakest_violated.is_empty() && boundary.other_violated.is_empty());
    }

    #[test]
    fn stronger_models_come_first_and_forbid_more() {
        for strong in Model::ALL {
            for weak in Model::ALL.iter().filter(|weak| strong.implies(**weak)) {
                assert_eq!(strong.forbids().or(weak.forbids()), strong.forbids());
                assert!(strong <= weak || strong.family() != weak.family(), "{strong} {weak}");
            }
        }
    }

    #[test]
    fn causal_consistency_allows_what_pram_forbids() {
        assert!(!Model::Causal.implies(Model::Pram) && Model::CausalMemory.implies(Model::Pram));
        assert!(Model::SessionCausal.implies(Model::CausalCerone));
        assert!(!Model::CausalCerone.implies(Model::SessionCausal));
    }

    #[test]
    fn valid_implies_weaker_models_and_invalid_stronger_ones() {
        let holds = [(Model::SnapshotIsolation, Valid::True)];
        let breaks = [(Model::SnapshotIsolation, Valid::False)];
        let of = |model, decided: [(Model, Valid); 1]| deduce(model, decided, Model::implies);
        let by = Some((Valid::True, Model::SnapshotIsolation));
        assert_eq!(of(Model::ReadAtomic, holds), by);
        assert_eq!(of(Model::Serializable, holds), None);
        let by = Some((Valid::False, Model::SnapshotIsolation));
        assert_eq!(of(Model::Serializable, breaks), by);
        assert_eq!(of(Model::ReadAtomic, breaks), None);
        // Repeatable read allows anomalies of reads by predicate, so it does not imply snapshot
        // isolation. Without such reads it does.
        assert_eq!(of(Model::RepeatableRead, breaks), None);
        assert_eq!(deduce(Model::RepeatableRead, breaks, Model::implies_by_key), by);
    }
}
