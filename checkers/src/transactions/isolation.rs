//! Checks the isolation of transactions on registers without knowing the order of versions.
//!
//! If the order of versions cannot be inferred, [`super::check`] reports what is certain and
//! leaves the rest open. The checkers here decide it: weak levels in near-linear time, strong
//! ones by a search within a budget. The reads of lists show their order, so only causal
//! consistency is left to decide for them.

use super::registers::ReadsFrom;
use super::serial::{self, Effort, Goal};
use super::shape::table_of;
use super::sources::{self, Criterion};
use super::stop::Stop;
use super::weak::{self, Conclusion, Level};
use super::{Action, AnomalyKind, KindSet, Table, ValueId, Workload, elements, parse};
use crate::consistency::{self, ConsistencyChecker, Operations};
use crate::history::History;
use crate::linearizable::{self, ModelKind, same_initial};
use crate::models::{Family, Model, deduce};
use crate::verdict::{Anomaly, CheckerReport, Valid};
use serde_json::json;
use std::cell::LazyCell;
use std::collections::BTreeMap;

pub use super::registers::CHECKER;

/// The models that these checkers decide, beginning with those whose verdict decides most others.
pub const MODELS: [Model; 10] = [
    Model::StrictSerializable,
    Model::StrongSessionSerializable,
    Model::Serializable,
    Model::StrongSnapshotIsolation,
    Model::StrongSessionSnapshotIsolation,
    Model::SnapshotIsolation,
    Model::SessionCausal,
    Model::SessionReadAtomic,
    Model::SessionReadCommitted,
    Model::Sequential,
];

/// Finds a model by name. The weak models take the order of each session into account, as their
/// definitions for registers do. Adya's name for such a model, as in `PL-2`, means his definition,
/// which is not checked here.
pub fn find(name: &str) -> Option<Model> {
    let families = [Family::Sessions, Family::Transactions, Family::Registers];
    let found = families.iter().find_map(|family| family.find(name));
    found.filter(|model| MODELS.contains(model))
}

/// Returns whether a model depends on the real-time order of transactions.
pub(super) fn needs_real_time(model: Model) -> bool {
    goal(model).is_some_and(Goal::real_time)
}

/// Returns whether these checkers can check a history of lists, which they represent as registers.
pub fn is_lists(history: &History, models: &[Model]) -> bool {
    models == [Model::SessionCausal]
        && parse::skipped(history, Workload::Append).next().is_none()
        && parse::shows(history, &[Workload::Append])
}

/// Returns whether these checkers can check a history: it must consist of transactions on
/// registers, or of single operations on them.
pub fn is_registers(history: &History) -> bool {
    // Histories of lists and rows are recognized by their first operations, without building a
    // table.
    let others = [Workload::Append, Workload::ClosedPredicate];
    if parse::shows(history, &others) || parse::has_initial_rows(history) {
        return false;
    }
    let Some((table, _)) = table(history) else { return flaw_of_registers(history).is_some() };
    let register = |action: &Action| match action {
        Action::Write(_) | Action::ReadUnknown => true,
        Action::Read(value) => *value == ValueId::NIL || table.value(*value).as_items().is_none(),
        _ => false,
    };
    !table.is_empty() && table.all_ops().iter().all(|op| register(&op.action))
}

/// Returns what is wrong with single operations on registers.
fn flaw_of_registers(history: &History) -> Option<String> {
    let is_single = linearizable::guess(history).contains(&ModelKind::Register);
    is_single.then(|| Operations::of(history).err())?
}

/// Returns the transactions of a history, or its single operations if it has no transactions,
/// and whether the table [has omissions](Operations::has_omissions).
fn table(history: &History) -> Option<(Table, bool)> {
    if Table::others(history) == 0 || parse::is_transactional(history) {
        let is_whole = parse::skipped(history, Workload::Register).next().is_none();
        let table = is_whole.then(|| Table::from_history(history))?.ok()?;
        let has_lists = parse::shows(history, &[Workload::Append]);
        return Some((if has_lists { elements::as_registers(&table)? } else { table }, false));
    }
    let operations = Operations::of(history).ok()?;
    let has_omissions = operations.has_omissions();
    Some((operations.table, has_omissions))
}

/// Checks single operations whose table has omissions, and shows no violation.
fn despite_omissions(history: &History, options: &serial::Options<'_>) -> Conclusion {
    let options = consistency::Options { stop: options.stop, ..Default::default() };
    let checker = ConsistencyChecker::new(history, options);
    let why = "it is unclear which values some compare-and-sets found";
    match checker.for_all_models() {
        Some(all) => Conclusion { anomalies: all.anomaly.into_iter().collect(), undecided: None },
        None => Conclusion::unknown(why),
    }
}

/// Returns why a violation is uncertain, if a read may have seen a write that the table omits. Only
/// the levels that allow lost updates can put another write between a `cas` and the one it found.
fn doubt(history: &History, model: Model, findings: &Conclusion) -> Option<String> {
    let level = Level::ALL.into_iter().find(|level| level.model() == model)?;
    let anomaly = findings.anomalies.first().filter(|anomaly| anomaly.kind == level.anomaly())?;
    consistency::rewrite(history, &anomaly.ops)
}

/// Checks a history against some models. The weak levels and `causal` take the order of each
/// session into account, as their definitions do. `serializable` and `snapshot-isolation` do not,
/// but their `strong-session` variants do.
pub fn check(history: &History, models: &[Model], options: &serial::Options<'_>) -> CheckerReport {
    if let Err(why) = same_initial(history) {
        return CheckerReport::unknown(why);
    }
    let Some((table, has_omissions)) = table(history) else {
        let why = if is_lists(history, models) {
            "the lists are too large, or not all operations are appends and reads of lists".into()
        } else {
            let mixed = "the operations are neither all transactions nor all reads and writes";
            let flaw = flaw_of_registers(history);
            flaw.or_else(|| table_of(history, Workload::Register).err()).unwrap_or(mixed.into())
        };
        return CheckerReport::unknown(why);
    };
    let lists = is_lists(history, models).then(|| Table::from_history(history).ok()).flatten();
    let registers = ReadsFrom::with_lists(&table, lists.as_ref());
    let mut report = CheckerReport::new(Valid::True, None);
    report.details.insert("transactions".into(), json!(registers.len() - 1));
    report.details.insert("sessions".into(), json!(registers.sessions() - 1));
    report.details.insert("flaws".into(), json!(registers.flawed()));
    let whole = LazyCell::new(|| despite_omissions(history, options));
    for model in models {
        let (mut findings, effort) = if needs_real_time(*model) && !history.has_real_time() {
            let why = "the history has no real-time order: the order of its events is meaningless \
                       for transactions of different sessions";
            // Real time implies the order of each session.
            let weaker = goal(*model).and_then(|goal| goal.weaker().nth(1)).map(Goal::model);
            let found = weaker.map(|weaker| one(&registers, weaker, options).0);
            let violated = found.filter(|it| it.valid() == Valid::False);
            (violated.unwrap_or_else(|| Conclusion::unknown(why)), None)
        } else {
            one(&registers, *model, options)
        };
        if has_omissions && findings.valid() == Valid::True {
            findings.clone_from(&whole);
        }
        if let Some(why) = doubt(history, *model, &findings) {
            findings = Conclusion::unknown(why);
        }
        add(&mut report, *model, findings, effort);
    }
    report
}

/// Returns a read of a list that shows an append before one in its causal past.
pub(super) fn reversed_list(history: &History, stop: &dyn Fn() -> bool) -> Option<Anomaly> {
    let lists = (!stop()).then(|| table_of(history, Workload::Append))?.ok()?;
    consistency::reversed_read(&ReadsFrom::new(&elements::as_registers(&lists)?), &lists)
}

/// Returns the violations of one model, and the effort that the search took.
pub(super) fn one(
    registers: &ReadsFrom<'_>,
    model: Model,
    options: &serial::Options<'_>,
) -> (Conclusion, Option<Effort>) {
    if let Some(level) = Level::ALL.into_iter().find(|level| level.model() == model) {
        return (weak_level(registers, level, options), None);
    }
    // For sequential consistency, single operations are the transactions and processes are the
    // sessions.
    let goal = goal(model).unwrap_or(Goal::SessionSerializable);
    let (findings, effort) = serial::check_with_effort(registers, goal, options);
    (findings, Some(effort))
}

/// Checks a weak level, and searches for the writers of ambiguous reads if that depends on them.
pub fn weak_level(
    registers: &ReadsFrom<'_>,
    level: Level,
    options: &serial::Options<'_>,
) -> Conclusion {
    let stopped = || options.must_stop();
    let found = weak::check(registers, level, &stopped);
    if found.valid() != Valid::Unknown || stopped() {
        return found;
    } else if serial::strict_order(registers, Goal::SessionSnapshotIsolation, options).is_some() {
        return Conclusion::default();
    } else if registers.has_lists() {
        return found;
    }
    let criterion = Criterion {
        kind: level.anomaly(),
        is_violated: &|part| Ok(weak::is_violated(part, level, &Stop::when(&stopped))),
        explain: &|part| weak::check(part, level, &stopped).anomalies.pop(),
    };
    sources::search(registers, &criterion, options)
}

fn goal(model: Model) -> Option<Goal> {
    Goal::ALL.into_iter().find(|goal| goal.model() == model)
}

fn add(report: &mut CheckerReport, model: Model, findings: Conclusion, effort: Option<Effort>) {
    let valid = findings.valid();
    if valid < report.valid {
        let first = findings.anomalies.first().map(|anomaly| &anomaly.explanation);
        report.why = first.or(findings.undecided.as_ref()).map(|why| format!("{model}: {why}"));
    }
    if (model, valid) == (Model::StrictSerializable, Valid::True) {
        report.details.insert("strongest".into(), json!([model.name()]));
    }
    report.valid = report.valid.and(valid);
    report.models.insert(model.name().into(), valid);
    add_implied(&mut report.models, model, valid, &findings);
    if let Some(effort) = effort {
        report.details.insert(model.name().into(), json!(effort));
    }
    for anomaly in findings.anomalies {
        if !report.anomalies.contains(&anomaly) {
            report.anomalies.push(anomaly);
        }
    }
}

/// Adds verdicts on other models: those that follow from the verdict on `model`, and violations
/// of models that forbid an anomaly which does not depend on any order.
fn add_implied(
    models: &mut BTreeMap<String, Valid>,
    model: Model,
    valid: Valid,
    findings: &Conclusion,
) {
    let mut decided = vec![(model, valid)];
    if let (Some(goal), Valid::False) = (goal(model), valid) {
        let kinds = findings.anomalies.iter().map(|anomaly| anomaly.kind.as_str());
        let weakest = kinds.filter_map(|kind| goal.broken_by(kind));
        decided.extend(weakest.map(|weakest| (weakest.model(), valid)));
    }
    let plain = |kind: &AnomalyKind| serial::suffix(kind.name()).is_none();
    let kinds: KindSet =
        findings.anomalies.iter().filter_map(AnomalyKind::of).filter(plain).collect();
    for other in Family::Transactions.models() {
        let known = deduce(other, decided.iter().copied(), Model::implies_by_key);
        let forbidden = || !other.contradicted_by().and(kinds).is_empty();
        let known = known.map(|(valid, _)| valid).or_else(|| forbidden().then_some(Valid::False));
        if let Some(valid) = known {
            models.entry(other.name().to_owned()).or_insert(valid);
        }
    }
}
