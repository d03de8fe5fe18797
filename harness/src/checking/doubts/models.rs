//! Withdraws the claim that a history violates a model if only doubtful anomalies support it.

use super::{UNCAUSED, is_excerpt, is_garbage, is_repeat, lacks_steps, readings};
use quorate_checkers::checker::{Claims, ISOLATION};
use quorate_checkers::history::{EventType, History};
use quorate_checkers::models::{Boundary, Family, Model};
use quorate_checkers::transactions::AnomalyKind;
use quorate_checkers::verdict::{Anomaly, Valid, Verdict};

/// Withdraws what a verdict says about the models that nobody asked for, if the history may be
/// read in another way.
pub(in crate::checking) fn doubt_other_models(
    history: &History,
    claims: &Claims,
    verdict: &mut Verdict,
) {
    let has_violated = verdict.figures().any(|it| !it.boundary.weakest_violated.is_empty());
    let is_unclear = || is_excerpt(history) || history.ops().any(lacks_steps);
    if has_violated && (is_unclear() || !readings(history, claims).is_empty()) {
        let violated = verdict.models.values_mut().filter(|valid| **valid == Valid::False);
        violated.for_each(|valid| *valid = Valid::Unknown);
        forget_boundaries(verdict, true);
    }
}

/// Removes the lists of the weakest violated models: `all`, or those with an undecided one.
pub(super) fn forget_boundaries(verdict: &mut Verdict, all: bool) {
    let is_open = |model: &Model| verdict.models.get(model.name()) == Some(&Valid::Unknown);
    for report in verdict.checkers.values_mut() {
        if all || report.figures.boundary.weakest_violated.iter().any(is_open) {
            report.figures.boundary = Boundary::default();
            let names = ["not", "also_not", "strongest"];
            report.details.retain(|name, _| !names.contains(&name.as_str()));
        }
    }
}

/// Marks the anomalies that a missing operation or step may have caused. Beside others, they rule
/// out no model. Returns whether there are any.
pub(super) fn excuse_missing_causes(
    history: &History,
    claims: &Claims,
    verdict: &mut Verdict,
) -> bool {
    let may_repeat = history.ops().any(|op| lacks_steps(op) && op.outcome != EventType::Fail);
    let (lacks_causes, lacks_steps) = (is_excerpt(history), history.ops().any(lacks_steps));
    let is_excused = |it: &Anomaly| {
        lacks_causes && UNCAUSED.contains(&it.kind.as_str())
            || lacks_steps && is_garbage(&it.kind)
            || may_repeat && is_repeat(&it.kind)
    };
    verdict.anomalies.iter_mut().for_each(|it| it.evidence.doubted |= is_excused(it));
    let (excused, others): (Vec<_>, Vec<_>) =
        verdict.anomalies.iter().partition(|it| is_excused(it));
    for model in Family::Transactions.models().filter(|_| !others.is_empty()) {
        let rules_out = |it: &&Anomaly| violates(&it.kind, model);
        // The checker of named levels has its own types, and reports only what they forbid.
        let is_named = claims.isolation.iter().all(|level| model.implies(*level));
        if let Some(valid) = verdict.models.get_mut(model.name())
            && excused.iter().any(rules_out)
            && !others.iter().any(|it| rules_out(it) || is_named && it.checker == ISOLATION.name)
        {
            *valid = Valid::Unknown;
        }
    }
    !excused.is_empty()
}

/// Checks whether an anomaly of this type rules out a model of transactions.
pub(in crate::checking) fn violates(kind: &str, model: Model) -> bool {
    AnomalyKind::from_name(kind).is_some_and(|kind| model.contradicted_by().contains(kind))
}
