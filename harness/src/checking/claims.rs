//! Derives the claims of a run from its workload and from what its target promises.
//!
//! A workload lists its checks, and the promise decides which of them apply, and how:
//!
//! | check | the promise is | claim |
//! |---|---|---|
//! | `Linearizable` | a model of registers | this model, which may be weaker |
//! | `Transactions` | an isolation level | no anomaly that this level forbids |
//! | `At(levels, checker)` | an isolation level | the checker, if one of `levels` is implied |
//! | `By(checker)` | anything | the checker |
//!
//! So a long fork is a violation at snapshot isolation, but not at read committed. A promise can
//! also be the name of a checker, such as `total-queue`. All commands get the claims of a run here.

use super::Request;
use super::model_options::levels;
use crate::plan::nemesis::FaultKind;
use crate::plan::{Plan, SubjectKind};
use crate::usage::usage_error_from;
use anyhow::Result;
use quorate_checkers::checker::{CAUSAL_REVERSE, Claims, STATS, TIMESTAMPS};
use quorate_checkers::models::{Family, Model};
use quorate_checkers::orders;
use quorate_checkers::transactions::{IfOrderUnknown, KeyRules, Options, Workload};
use quorate_targets::names::UnknownName;
use quorate_targets::shards::spanner;
use quorate_workloads::registry::{self, Entry};
use quorate_workloads::workload::Check;

impl Request {
    /// Returns the checks of the workload that the plan names.
    pub fn of_plan(plan: &Plan) -> Result<Request> {
        let entry = registry::find(&plan.workload).map_err(usage_error_from)?;
        let claims = with_run(promised(plan, entry)?, plan);
        Ok(Request { timeout: plan.limits.check, ..Request::from(claims) })
    }
}

/// Returns the claims for a workload on the target of a plan.
pub(super) fn promised(plan: &Plan, entry: &Entry) -> Result<Claims> {
    let mut claims = match promises(plan, entry)[..] {
        [promise] => claims_for(entry, promise)?,
        ref several => claims_at(entry, &isolated(levels(several)?)),
    };
    // Bundled databases promise this order only if their reads are current.
    claims.has_stale_reads &=
        plan.external.is_some() || !claims.guarantees.contains(&&CAUSAL_REVERSE);
    if has_true_time(plan) && transactions_of(entry) == Some(Workload::Register) {
        claims.guarantees.push(&TIMESTAMPS);
    }
    Ok(claims)
}

/// Returns what the target of a plan promises for a workload. Only Maelstrom's command line can
/// name several promises. A target file that lacks the workload promises the same as in its run.
pub(super) fn promises<'a>(plan: &'a Plan, entry: &Entry) -> Vec<&'a str> {
    let levels = match (plan.subject_kind(), isolation_option(plan)) {
        (SubjectKind::External(target), _) => {
            let other = target.promises.get(entry.name).filter(|_| entry.name != plan.workload);
            return vec![other.unwrap_or(&target.promise)];
        }
        (SubjectKind::Maelstrom(nodes), _) => nodes.models.iter().map(String::as_str).collect(),
        // The snapshots of bundled databases are never stale.
        (_, Some("snapshot")) => vec![Model::StrongSnapshotIsolation.name()],
        // True time promises the order in real time only for clocks within their bound.
        (_, None) if has_true_time(plan) && plan.schedules(FaultKind::Clock) => {
            vec![Model::Serializable.name()]
        }
        (_, level) => Vec::from_iter(level),
    };
    if levels.is_empty() || !has_levels(entry) { vec![default_guarantee(entry)] } else { levels }
}

/// Checks whether the only claim of a run is that operations succeed.
pub fn checks_only_success(plan: &Plan) -> bool {
    let Ok(Request { claims, .. }) = Request::of_plan(plan) else { return false };
    let Claims { objects, registers, isolation, transactions, guarantees, .. } = claims;
    let has_models = !objects.is_empty() || !registers.is_empty() || !isolation.is_empty();
    !has_models && transactions.is_none() && guarantees == [&STATS]
}

/// Returns the strongest promise that a workload can check, which is the default.
pub fn default_guarantee(entry: &Entry) -> &'static str {
    match entry.checks.first() {
        Some(Check::Linearizable(_)) => Model::Linearizable.name(),
        Some(Check::By(checker) | Check::At(_, checker)) if transactions_of(entry).is_none() => {
            checker.name
        }
        _ => Model::StrictSerializable.name(),
    }
}

/// Returns the claims for a workload on a target with this promise. Fails if the workload cannot
/// check it.
pub fn claims_for(entry: &Entry, promise: &str) -> Result<Claims> {
    let all = claims_at(entry, &Options::default());
    match entry.checks.first() {
        Some(Check::Linearizable(_)) => match Family::Registers.find(promise) {
            Some(Model::Linearizable) => Ok(all),
            Some(weaker) => Ok(Claims { objects: Vec::new(), registers: vec![weaker], ..all }),
            None => {
                let known = Family::Registers.models().map(Model::name);
                Err(usage_error_from(UnknownName::new("model", promise, known)))
            }
        },
        Some(Check::By(checker) | Check::At(_, checker)) if checker.name == promise => {
            // Jepsen's rule for causal reverse allows stale reads.
            let has_stale_reads = **checker == CAUSAL_REVERSE;
            Ok(Claims { transactions: None, has_stale_reads, ..all })
        }
        Some(Check::By(checker)) => {
            let unknown = UnknownName::new("promise", promise, [checker.name]);
            Err(usage_error_from(unknown.owned_by(entry.name)))
        }
        _ => Ok(claims_at(entry, &isolated(levels(&[promise])?))),
    }
}

/// Returns the options for transactions at these isolation levels.
///
/// Reads of a register do not show the order of its versions, but the levels may imply it. Real
/// time orders versions only if snapshots are never stale. A transaction that reads one version and
/// writes another orders the two only if it cannot read uncommitted data.
fn isolated(models: Vec<Model>) -> Options {
    let implies = |least| models.iter().any(|model| model.implies(least));
    let sequential = implies(Model::StrongSessionSnapshotIsolation);
    let linearizable = implies(Model::StrongSnapshotIsolation);
    let reads_before_writes = implies(Model::ReadCommitted);
    let keys = KeyRules { sequential, linearizable, reads_before_writes };
    // The rules alone cannot show that a model holds unless anomalies define it.
    let is_exact = models.iter().all(|model| model.is_exact());
    let if_order_unknown = if is_exact { IfOrderUnknown::Refute } else { IfOrderUnknown::Search };
    let models = if implies(Model::StrictSerializable) { Vec::new() } else { models };
    Options { models, keys, if_order_unknown, ..Options::default() }
}

/// Returns the claims for the checks of a workload that belong to the isolation levels in
/// `options`. Unless they name anomalies, no level means strict serializability, which implies all.
pub(super) fn claims_at(entry: &Entry, options: &Options) -> Claims {
    let is_strict = options.models.is_empty() && options.anomalies.is_empty();
    let is_promised =
        |least: &Model| is_strict || options.models.iter().any(|model| model.implies(*least));
    let has_stale_reads = !is_promised(&Model::StrongSnapshotIsolation);
    let mut claims = Claims { has_stale_reads, ..Claims::default() };
    claims.bank.has_sessions = is_promised(&Model::StrongSessionSnapshotIsolation);
    for check in entry.checks {
        match check {
            Check::Linearizable(object) => claims.objects.push(*object),
            Check::Transactions(workload) => {
                claims.transactions =
                    Some(Options { workload: Some(*workload), ..options.clone() });
            }
            Check::At(models, _) if !models.iter().any(is_promised) => {}
            Check::At(_, checker) | Check::By(checker) => claims.guarantees.push(checker),
        }
    }
    claims
}

/// Adds the claims that follow from the plan of the run.
pub(super) fn with_run(claims: Claims, plan: &Plan) -> Claims {
    Claims {
        // Maelstrom nodes that exchange no messages are not affected by partitions, and runs that
        // were shrunk may have no faults left. In a storm, a lack of answers is the result.
        needs_faults: Some(
            !plan.nemesis.is_empty()
                && !plan.is_maelstrom()
                && plan.scenario().is_none()
                && !plan.is_shrunk,
        ),
        min_success_share: match plan.subject_kind() {
            SubjectKind::Maelstrom(nodes) => Some(nodes.availability.unwrap_or(0.0)),
            _ => None,
        },
        orders: orders::Options { isolated: isolation_option(plan) == Some("semantic-lock") },
        clients: Some(plan.concurrency as u64),
        ..claims
    }
}

/// Checks whether the claims for a workload depend on an isolation level.
pub(super) fn has_levels(entry: &Entry) -> bool {
    entry.checks.iter().any(|check| matches!(check, Check::Transactions(_) | Check::At(..)))
}

/// Returns the type of a workload's transactions, if their dependencies are checked.
pub(super) fn transactions_of(entry: &Entry) -> Option<Workload> {
    entry.checks.iter().find_map(|check| match check {
        Check::Transactions(workload) => Some(*workload),
        _ => None,
    })
}

fn has_true_time(plan: &Plan) -> bool {
    let is_bundled =
        matches!(plan.subject_kind(), SubjectKind::Simulated(_) | SubjectKind::Bundled);
    is_bundled && spanner::is_selected(&plan.bugs, &plan.target_options)
}

fn isolation_option(plan: &Plan) -> Option<&str> {
    plan.target_options.get("isolation").map(String::as_str)
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_checkers::checker::LONG_FORK;
    use quorate_checkers::transactions::AnomalyKind;

    #[test]
    fn a_named_anomaly_claims_no_level() {
        let entry = registry::find("long-fork").unwrap();
        let claims_forks = |options| claims_at(entry, &options).guarantees.contains(&&LONG_FORK);
        let anomalies = AnomalyKind::from_name("G1a").into_iter().collect();
        assert!(claims_forks(Options::default()));
        assert!(!claims_forks(Options { anomalies, ..Options::default() }));
    }
}
