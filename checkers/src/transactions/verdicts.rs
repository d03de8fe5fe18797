//! Decides which consistency models hold, based on the anomalies found.
//!
//! An anomaly rules out every model that forbids it. The absence of anomalies proves less. It
//! proves a model only if the model is defined entirely by cycles and reads that this checker
//! looks for (`is_exact`), and if the reads show the order of versions. [`VersionOrderSearch`]
//! decides what remains open after that. A model for which it has no rule holds if a model that
//! holds implies it. For registers, nearly everything remains open: see
//! [`IfOrderUnknown`](super::IfOrderUnknown).

use super::cycles::Cycle;
use super::graph::DependencyKind;
use super::isolation;
use super::kind::{AnomalyKind, KindSet};
use super::options::Options;
use super::registers::ReadsFrom;
use super::serial;
use super::stop::Stop;
use super::table::Table;
use super::version_order::VersionOrderSearch;
use super::weak::{self, Level};
use crate::models::{Family, Model, deduce};
use crate::verdict::{Anomaly, Valid};
use std::collections::BTreeMap;

/// The steps of the first search for each model, in addition to a few for each transaction.
const STEPS_BRIEF: u64 = 50_000;

/// The verdict on each model of transactions.
pub(super) struct ModelVerdicts {
    verdicts: BTreeMap<Model, Valid>,
    /// The reasons why some models remain undecided.
    pub(super) open: BTreeMap<Model, String>,
}

impl ModelVerdicts {
    /// Decides models by the kinds of anomalies found, and those that were `shown` to be violated.
    /// `certain` returns whether everything that could rule out a model was checked.
    pub(super) fn new(
        kinds: KindSet,
        shown: &[Model],
        certain: impl Fn(Model) -> bool,
    ) -> ModelVerdicts {
        let broken = |model: Model| {
            !model.contradicted_by().and(kinds).is_empty()
                || shown.iter().any(|weaker| model.implies(*weaker))
        };
        let all = Family::Transactions.models();
        let verdict = |model| (model, if broken(model) { Valid::False } else { Valid::Unknown });
        let verdicts = all.clone().map(verdict).collect();
        let mut holds = ModelVerdicts { verdicts, open: BTreeMap::new() };
        for model in all.filter(|model| model.is_exact() && !broken(*model) && certain(*model)) {
            holds.note(model, Valid::True, Model::implies);
        }
        holds
    }

    /// Decides those of the given models that are still open, by whether any order of versions
    /// that the reads allow satisfies them. A positive answer counts only if `whole`, that is, if
    /// nothing was left out. Returns the violations found, each with its model.
    pub(super) fn decide_open(
        &mut self,
        possible: &VersionOrderSearch<'_>,
        models: impl Iterator<Item = Model>,
        steps: u64,
        whole: bool,
    ) -> Vec<(Model, Anomaly)> {
        let mut against = Vec::new();
        for model in models {
            if self.of(model) != Valid::Unknown || self.open.contains_key(&model) {
                continue;
            }
            let Some(found) = possible.holds(model, steps) else { continue };
            let valid = found.valid();
            if let Some(why) = found.undecided {
                self.open.insert(model, why);
            } else if whole || valid == Valid::False {
                self.note(model, valid, Model::implies);
            }
            against.extend(found.anomalies.into_iter().map(|anomaly| (model, anomaly)));
        }
        against
    }

    /// Applies a verdict to all open models that it decides.
    fn note(&mut self, decided: Model, valid: Valid, implies: fn(Model, Model) -> bool) {
        for (model, known) in &mut self.verdicts {
            if *known == Valid::Unknown
                && let Some((valid, _)) = deduce(*model, [(decided, valid)], implies)
            {
                *known = valid;
            }
        }
    }

    /// Returns the verdict on a model.
    pub(super) fn of(&self, model: Model) -> Valid {
        self.verdicts.get(&model).copied().unwrap_or(Valid::Unknown)
    }

    /// Makes every model that holds unknown again, unless one of the given models implies it.
    pub(super) fn only_implied_by(&mut self, models: &[Model]) {
        for (model, verdict) in &mut self.verdicts {
            if *verdict == Valid::True && !models.iter().any(|requested| requested.implies(*model))
            {
                *verdict = Valid::Unknown;
            }
        }
    }

    /// Reopens all models except those that hold and are `sure`, and those that they imply.
    pub(super) fn keep_if(&mut self, sure: impl Fn(Model) -> bool) {
        let kept = self.verdicts.iter().filter(|it| *it.1 == Valid::True && sure(*it.0));
        self.only_implied_by(&kept.map(|it| *it.0).collect::<Vec<_>>());
    }

    /// Reopens monotonic atomic view if only repeatable read proves it, which ignores predicates.
    pub(super) fn allow_for_predicates(&mut self) {
        let view = Model::MonotonicAtomicView;
        let proves = |(model, valid): (&Model, &Valid)| {
            *valid == Valid::True && model.implies(view) && !Model::RepeatableRead.implies(*model)
        };
        if self.of(view) == Valid::True && !self.verdicts.iter().any(proves) {
            self.verdicts.insert(view, Valid::Unknown);
        }
    }

    /// Decides open models by a search for an order of the versions of registers, within its
    /// budget. If `table` is not the `whole` history, but leaves out some reads, it can only show
    /// that requested models are violated. Returns the violations of the models in `requested`.
    pub(super) fn search(
        &mut self,
        table: &Table,
        requested: &[Model],
        &Options { real_time, choices, .. }: &Options,
        whole: bool,
        stop: &Stop<'_>,
    ) -> Vec<Anomaly> {
        let implies = if whole { Model::implies_by_key } else { Model::implies };
        let registers = ReadsFrom::new(table);
        let stopped = || stop.now();
        let full = serial::Options { stop: Some(&stopped), steps: choices };
        let brief = serial::Options { steps: STEPS_BRIEF + 4 * table.len() as u64, ..full };
        let mut against = Vec::new();
        for flaw in registers.flaws(true) {
            let is_garbage = AnomalyKind::of(flaw) == Some(AnomalyKind::GarbageRead);
            let row = if is_garbage { Model::ReadUncommitted } else { Model::ReadCommitted };
            let is_new =
                |requested: &Model| requested.implies(row) && self.of(*requested) == Valid::Unknown;
            against.extend(requested.iter().any(is_new).then(|| flaw.clone()));
            self.note(row, Valid::False, implies);
        }
        // A hard model must not hold up an easy one that decides the request. Nor must it hold up
        // a request that an order of versions is likely to satisfy at once.
        let easy = [Model::StrongReadCommitted, Model::CursorStability];
        let is_hard = |model: &&Model| !easy.iter().any(|easy| easy.implies(**model));
        let mut undecided = isolation::MODELS.to_vec();
        for (options, is_brief) in [(brief, true), (full, false)] {
            undecided.retain(|&model| {
                let is_needed = is_brief
                    || requested.is_empty()
                    || requested.iter().filter(is_hard).any(|it| self.of(*it) == Valid::Unknown);
                let is_requested = requested.iter().any(|requested| implies(*requested, model));
                if !(is_needed && self.leaves_open(model) && (whole || is_requested))
                    || (isolation::needs_real_time(model) && !real_time)
                    || options.steps == 0
                    || stop.now()
                {
                    return false;
                }
                let (found, _) = isolation::one(&registers, model, &options);
                let valid = found.valid();
                if whole || valid == Valid::False {
                    self.note(model, valid, implies);
                }
                against.extend(found.anomalies.into_iter().filter(|_| is_requested));
                valid == Valid::Unknown
            });
        }
        against
    }

    /// Looks for violations of open `requested` models that the weak levels of registers show
    /// without the order of sessions. That takes no search.
    pub(super) fn refute_weakly(
        &mut self,
        table: &Table,
        requested: &[Model],
        stop: &Stop<'_>,
    ) -> Vec<Anomaly> {
        let mut against = Vec::new();
        let levels = [(Level::ReadAtomic, Model::ReadAtomic), (Level::Causal, Model::CausalCerone)];
        // What this level finds, those above find too.
        let weakest = (Level::ReadCommitted, Model::MonotonicAtomicView);
        let is_weak = requested.iter().any(|it| !it.implies(Model::ConsistentView));
        for (level, model) in levels.into_iter().chain(is_weak.then_some(weakest)) {
            // A transaction missed a write of one in its past. Whichever of the two versions came
            // first, there is a cycle with at most one anti-dependency, which Adya's PL-2+ forbids.
            // If it first saw and then missed, so does PL-2L.
            let broken = [
                model,
                if level == weakest.0 { Model::MonotonicView } else { Model::ConsistentView },
            ];
            let is_open = |it: &Model| {
                self.of(*it) == Valid::Unknown && broken.iter().any(|weaker| it.implies(*weaker))
            };
            let check = |table: &Table| {
                weak::check(&ReadsFrom::new(table), level, &|| stop.now()).anomalies
            };
            // The check with few sessions is much faster, and finds at least as much.
            if against.is_empty() && requested.iter().any(is_open) && !check(table).is_empty() {
                let mut apart = table.clone();
                table.ids().for_each(|id| apart.leave_session(id));
                against = check(&apart);
                for model in broken.into_iter().filter(|_| !against.is_empty()) {
                    self.note(model, Valid::False, Model::implies);
                }
            }
        }
        against
    }

    /// Returns whether a verdict on this model can decide anything new: the model itself if it is
    /// one of those here, otherwise a model that it implies.
    fn leaves_open(&self, model: Model) -> bool {
        let is_open = |(other, valid): (&Model, &Valid)| {
            *valid == Valid::Unknown && model.implies_by_key(*other)
        };
        match self.verdicts.get(&model) {
            Some(valid) => *valid == Valid::Unknown,
            None => self.verdicts.iter().any(is_open),
        }
    }

    /// Returns the verdicts by the names of the models, for reports.
    pub(super) fn by_name(&self) -> BTreeMap<String, Valid> {
        self.verdicts.iter().map(|(model, valid)| (model.name().to_owned(), *valid)).collect()
    }
}

/// Returns the models that a cycle violates by their definition, beyond those that forbid its
/// kind. Cerone, Bernardi and Gotsman define them by which transactions are visible to which (*A
/// Framework for Transactional Consistency Models with Atomic Visibility*, CONCUR 2015); Cerone,
/// Gotsman and Yang by cycles (*Algebraic Laws for Weak Consistency*, CONCUR 2017). `ops` returns
/// the positions of the micro-operations that show a step of the cycle.
pub(super) fn broken_by(
    cycle: &Cycle,
    ops: impl Fn(usize) -> Option<(usize, usize)>,
) -> Vec<Model> {
    use DependencyKind::{Rw, Wr, Ww};
    let (whys, count) = (&cycle.dependencies, cycle.dependencies.len());
    let before = |at: usize| (at + count - 1) % count;
    let misses: Vec<usize> = (0..count).filter(|at| whys[*at] == Rw).collect();
    // All these models are about transactions that saw one transaction and missed another.
    if misses.is_empty()
        || misses.iter().any(|at| whys[before(*at)] != Wr)
        || !whys.iter().all(|why| matches!(why, Wr | Ww | Rw))
    {
        return Vec::new();
    }
    let mut broken = vec![Model::Prefix];
    let [miss] = misses[..] else { return broken };
    // A transaction that was read from directly is visible; one that is further away need not be.
    let is_direct = count == 2;
    if !whys.contains(&Ww) {
        broken.push(Model::CausalCerone);
        broken.extend(is_direct.then_some(Model::ReadAtomic));
    }
    // In Adya's `G-monotonic`, the transaction first saw and then missed.
    if let (Some((_, saw)), Some((missed, _))) = (ops(before(miss)), ops(miss))
        && saw < missed
    {
        broken.push(Model::MonotonicView);
        broken.extend(is_direct.then_some(Model::MonotonicAtomicView));
    }
    broken
}
