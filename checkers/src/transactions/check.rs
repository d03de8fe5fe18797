//! The entry points that check the transactions of a history.

use super::access::Accesses;
use super::committed::Committed;
use super::graph::Edges;
use super::kind::{AnomalyKind, KindSet};
use super::options::{IfOrderUnknown, KeyRules, MixedWorkloads, Options, Workload};
use super::registers::ReadsFrom;
use super::report::{Inference, STEPS_OTHERS, add_boundary, conclude};
use super::scratch::Scratch;
use super::shape::{initial_is_list, not_a_transaction, table_of};
use super::stop::{LATE, Stop};
use super::table::{MicroOp, Outcome, Table};
use super::{closed_predicate, isolation, list_append, parse, rw_register, serial};
use crate::evidence::Cycle;
use crate::history::{History, OpIndex};
use crate::models::{Family, Model};
use crate::value::Value;
use crate::verdict::{Anomaly, CheckerReport, Valid};
use std::cell::OnceCell;
use std::collections::BTreeSet;

const UNLESS_DIRTY: &str = "The history shows this anomaly, unless it has dirty reads. To rule out \
                            both, add --anomaly G1a --anomaly G1b.";
const BY_RULES: &str = "valid by Elle's rules; to search all orders, check the run with --model";

impl Workload {
    /// Guesses the workload from the operations: lists if anything was appended or read as a
    /// list, rows if anything was inserted, deleted or read by predicate, and registers
    /// otherwise. Fails if lists are mixed with registers or rows. Takes linear time and builds
    /// no table.
    pub fn guess(history: &History) -> Result<Workload, MixedWorkloads> {
        use Workload::{Append, ClosedPredicate, Register};
        let shows = |workloads: &[Workload]| parse::shows(history, workloads);
        // Rows can also be read and written by key, and their values may be lists.
        let has_rows = shows(&[ClosedPredicate]) || parse::has_initial_rows(history);
        if shows(&[Append]) && !(has_rows && parse::stores_lists(history)) {
            let is_mixed = shows(&[Register, ClosedPredicate]);
            return if is_mixed { Err(MixedWorkloads) } else { Ok(Append) };
        }
        Ok(if has_rows { ClosedPredicate } else { Register })
    }
}

/// Checks all transactions of a history.
pub fn check(history: &History, options: &Options) -> CheckerReport {
    check_until(history, options, &|| false)
}

/// Checks all transactions of a history. `stop` is polled regularly, and the check ends early
/// when it returns true. Anomalies found by then are reported. If there are none, the verdict is
/// unknown.
pub fn check_until(
    history: &History,
    options: &Options,
    stop: &(dyn Fn() -> bool + Sync),
) -> CheckerReport {
    let check = |options: &Options| {
        try_check(history, options, &Stop::when(stop)).unwrap_or_else(CheckerReport::unknown)
    };
    if options.if_order_unknown == IfOrderUnknown::Refute {
        return refute(history, options, stop);
    }
    let mut report = check(options);
    if options.everything && options.if_order_unknown == IfOrderUnknown::Search {
        let has_deletes = !options.deletes_always_write && parse::may_delete(history);
        doubt_models(&mut report, options, has_deletes, check);
    }
    report
}

/// Applies the rules for keys, and searches briefly without those of sessions and real time: only
/// the requested models imply them, so they say nothing about other models.
fn refute(history: &History, options: &Options, stop: &(dyn Fn() -> bool + Sync)) -> CheckerReport {
    let keys = KeyRules { sequential: false, linearizable: false, ..options.keys };
    let mut search = Options { keys, if_order_unknown: IfOrderUnknown::Search, ..options.clone() };
    if options.workload != Some(Workload::Register) {
        let mut report = check_until(history, &search, stop);
        search.keys.reads_before_writes = false;
        doubt_models(&mut report, &search, false, |it| check_until(history, it, stop));
        return report;
    }
    let rules = Options { if_order_unknown: IfOrderUnknown::Pass, ..options.clone() };
    let mut report = check_until(history, &rules, stop);
    (search.choices, search.steps) = (0, options.steps.min(STEPS_OTHERS));
    search.keys.reads_before_writes &= report.valid != Valid::False;
    let searched = check_until(history, &search, stop);
    if report.valid != Valid::False && searched.valid != Valid::Unknown {
        return searched;
    }
    let (requested, valid) = (options.requested_models(), report.valid);
    let follows = Family::Transactions.models().filter(|model| match valid {
        Valid::False => requested.iter().all(|it| model.implies(*it)),
        _ => valid == Valid::True && requested.iter().any(|it| it.implies(*model)),
    });
    report.models = searched.models;
    report.models.extend(follows.map(|model| (model.name().into(), valid)));
    add_boundary(&mut report, options);
    CheckerReport { why: report.why.or_else(|| Some(BY_RULES.to_owned())), ..report }
}

/// Leaves those models undecided whose violations are not certain. Deletes that found no row may
/// explain a violation, except of serializability, and so may dirty reads where they are allowed.
/// Only a `check` of the model itself considers that.
fn doubt_models(
    report: &mut CheckerReport,
    options: &Options,
    has_deletes: bool,
    check: impl Fn(&Options) -> CheckerReport,
) {
    let may_be_doubted = |model: &Model| has_deletes || !model.implies(Model::ReadCommitted);
    let mut certain = vec![Model::Serializable];
    if report.valid == Valid::False && options.models.len() == 1 && options.anomalies.is_empty() {
        certain.extend(&options.models);
    }
    for model in Family::Transactions.models().rev().filter(may_be_doubted) {
        let valid = report.models.get_mut(model.name()).filter(|valid| **valid == Valid::False);
        if let Some(valid) = valid.filter(|_| !certain.iter().any(|weaker| model.implies(*weaker)))
        {
            let (models, anomalies) = (vec![model], KindSet::EMPTY);
            let is_requested = options.models.contains(&model);
            let steps = options.steps.min(if is_requested { u64::MAX } else { STEPS_OTHERS });
            let alone = Options { models, anomalies, steps, everything: false, ..options.clone() };
            let alone = check(&alone);
            if alone.valid == Valid::False {
                certain.push(model);
            } else {
                *valid = alone.valid;
                report.figures.doubted.insert(model, alone.why.unwrap_or_default());
            }
        }
    }
    if !report.figures.doubted.is_empty() {
        add_boundary(report, options);
    }
}

/// Checks a history, or fails with the reason why it cannot be checked.
fn try_check(
    history: &History,
    options: &Options,
    stop: &Stop<'_>,
) -> Result<CheckerReport, String> {
    let real_time = options.real_time && history.has_real_time();
    let options = Options { keys: options.keys.given(real_time), real_time, ..options.clone() };
    let workload = options.workload.map_or_else(|| Workload::guess(history), Ok);
    let workload = workload.map_err(|error| format!("{error}."))?;
    if workload == Workload::ClosedPredicate && !history.initial().is_null() {
        let why = "An initial value does not say which rows existed at first. List them in an \
                   operation `init` instead.";
        return Err(why.into());
    }
    let table = table_of(history, workload)?;
    if table.is_empty() && !history.operations().is_empty() {
        return Err("The history contains no transactions.".into());
    }
    let field = options.transaction_order.as_ref().filter(|_| workload == Workload::Register);
    let ranks = field.map(|field| ranks(history, &table, field)).transpose()?.unwrap_or_default();
    let check = |table: &Table, options: &Options| {
        infer(table, workload, options, ranks.clone(), stop, |inference, edges| {
            conclude(table, options, workload, inference, edges, stop)
        })
    };
    let mut report = check(&table, &options);
    if report.valid == Valid::False {
        let check = |table: &Table| check(table, &options);
        match expect_certain(&report, &table, workload, &options, stop, &check) {
            Ok(certain) => keep_certain(&mut report, certain),
            Err(_) if stop.has_stopped() => report = CheckerReport::unknown(LATE.into()),
            Err(why) => report = CheckerReport::unknown(why),
        }
    }
    // Lists show their order without a rule, so a rule is a further claim. Linearizability is
    // local: it holds for all keys if the single micro-operations are strictly serializable.
    // Whether others may come between those of one transaction is up to the model.
    let is_claimed =
        options.keys.linearizable && options.if_order_unknown == IfOrderUnknown::Search;
    if workload == Workload::Append && is_claimed && report.valid != Valid::False {
        let committed = Committed::with_results(&table);
        let split = table.split_by_operation(|txn| committed.contains(txn));
        let CheckerReport { valid, why, anomalies, figures, .. } =
            check(&split, &Options::default());
        if valid < report.valid {
            report.details.insert("found".into(), serde_json::json!(figures.found));
            report.figures.found = figures.found;
            report = CheckerReport { valid, why, anomalies, ..report };
        }
    }
    // Operations that wrote nothing cannot explain a violation, but may show another one.
    if let Some(op) = parse::skipped(history, workload).next() {
        if report.valid != Valid::False {
            return Err(not_a_transaction(&op));
        }
        for valid in report.models.values_mut() {
            *valid = valid.and(Valid::Unknown);
        }
    }
    Ok(report)
}

/// Removes the anomalies that are not among the `certain` ones, if there are any, and the counts of
/// their kinds unless all were listed. The others keep their words, which show all reads.
fn keep_certain(report: &mut CheckerReport, certain: Vec<Anomaly>) {
    let known: BTreeSet<_> = certain.iter().map(|it| (&it.kind, &it.ops)).collect();
    let is_doubted = |it: &mut Anomaly| !known.is_empty() && !known.contains(&(&it.kind, &it.ops));
    let doubted: Vec<_> = report.anomalies.extract_if(.., is_doubted).collect();
    if report.anomalies.is_empty() {
        report.anomalies = certain;
    }
    for kind in doubted.iter().map(|it| it.kind.as_str()).collect::<BTreeSet<_>>() {
        let count = |all: &[Anomaly]| all.iter().filter(|it| it.kind == kind).count() as u64;
        let (left, found) = (count(&report.anomalies), &mut report.figures.found);
        let old = found.remove_entry(kind).filter(|it| left > 0 && it.1 == left + count(&doubted));
        found.extend(old.map(|(kind, _)| (kind, left)));
        report.details.insert("found".into(), serde_json::json!(found));
        report.why = report.anomalies.first().map(|it| it.explanation.clone());
    }
}

/// Fails if each violation depends on something that the history does not show. Otherwise returns
/// those that do not, or none if nothing is in doubt. `check` checks another table with the same
/// options. Each doubt concerns what the earlier ones have left.
fn expect_certain(
    report: &CheckerReport,
    whole: &Table,
    workload: Workload,
    options: &Options,
    stop: &Stop<'_>,
    check: &dyn Fn(&Table) -> CheckerReport,
) -> Result<Vec<Anomaly>, String> {
    let open = whole.txns().iter().filter(|txn| txn.outcome == Outcome::Info);
    let open: BTreeSet<_> = open.map(|txn| txn.complete.or(txn.invoke)).collect();
    let is_open = |it: &Anomaly| it.ops.iter().any(|event| open.contains(&Some(*event)));
    let recheck = |table: &Table, why: &str| {
        let mut rest = check(table);
        // A transaction of unknown outcome is only assumed to have aborted.
        let is_assumed = !table.txns().iter().any(|txn| txn.outcome == Outcome::Info);
        let is_dirty = |it: &Anomaly| it.kind == AnomalyKind::DirtyUpdate.name() && is_open(it);
        rest.anomalies.retain(|it| !is_assumed || !is_dirty(it));
        let remains = rest.valid == Valid::False && !rest.anomalies.is_empty();
        remains.then_some(rest).ok_or_else(|| why.to_owned())
    };
    let is_doubted =
        workload != Workload::ClosedPredicate && may_rest_on_retries(report, whole, options);
    let clean = if is_doubted { whole.without_reads_of_retries() } else { None };
    let mut rest = clean.as_ref().map(|clean| recheck(clean, UNLESS_DIRTY)).transpose()?;
    let table = clean.as_ref().unwrap_or(whole);
    // An assumed abort must not make the element of its retry look like a duplicate.
    let aborted = |table: &Table| {
        let table = table.with_unknown_as_aborted();
        let clean = (workload == Workload::Append).then(|| table.without_reads_of_retries());
        clean.flatten().unwrap_or(table)
    };
    let is_searched = options.if_order_unknown == IfOrderUnknown::Search;
    if (workload != Workload::Register || is_searched)
        && may_rest_on_dirty_reads(rest.as_ref().unwrap_or(report), options, is_open)
        && !open.is_empty()
    {
        let why = "A violation is certain only if transactions of unknown outcome committed. \
                   Their writes were read, but these may have been dirty reads.";
        // Aborted reads of registers would end the search for other violations.
        let unread = (workload == Workload::Register).then(|| table.without_reads_of_unknown());
        let table = aborted(unread.as_ref().unwrap_or(table));
        let rest = rest.insert(recheck(&table, why)?);
        if workload == Workload::ClosedPredicate {
            rest.anomalies = expect_certain_rows(rest, &table, options, stop, check)?;
        }
    }
    let disagrees =
        |it: &CheckerReport| it.figures.found.contains_key(AnomalyKind::IncompatibleOrder.name());
    if rest.iter().chain([report]).any(disagrees)
        && may_rest_on_order(rest.as_ref().unwrap_or(report), options)
    {
        // A read of a retry still shows the order of the other elements.
        let all = whole.with_unknown_as_aborted();
        let disputed = list_append::disputed_keys(&all, &list_append::infer(&all, stop));
        // A stopped inference may have missed some.
        if !disputed.is_empty() || stop.has_stopped() {
            let why = "Some reads of a list show a cycle, but others show another order of the \
                       same appends. Either may have been dirty reads.";
            let is_disputed = |op: &MicroOp| disputed.binary_search(&op.key).is_ok();
            rest = Some(recheck(&aborted(table).without_reads(is_disputed), why)?);
        }
    }
    if workload == Workload::ClosedPredicate {
        let certain = expect_certain_rows(report, table, options, stop, check)?;
        return Ok(rest.map_or(certain, |it| it.anomalies));
    }
    Ok(rest.map_or_default(|it| it.anomalies))
}

/// Fails if each violation in rows may be due to dirty reads, or to deletes that found no row.
fn expect_certain_rows(
    report: &CheckerReport,
    table: &Table,
    options: &Options,
    stop: &Stop<'_>,
    check: &dyn Fn(&Table) -> CheckerReport,
) -> Result<Vec<Anomaly>, String> {
    let check = &|table: &Table| without_dirty_reads(check(table), table, options, stop);
    let report = &without_dirty_reads(report.clone(), table, options, stop);
    if report.valid != Valid::False {
        return Err(UNLESS_DIRTY.into());
    }
    // In a serial order, it makes no difference whether the delete of an absent row writes.
    let is_serial = options.anomalies.is_empty()
        && options.models.iter().all(|model| model.implies(Model::Serializable));
    if is_serial || options.deletes_always_write {
        return Ok(report.anomalies.clone());
    }
    let why = "There is a violation if every delete wrote its row, but some may have found no row \
               and written nothing. Record such a delete as a read that returned null, and read \
               the row before each other delete.";
    closed_predicate::despite_deletes(table, report, check).ok_or_else(|| why.into())
}

/// Removes the violations in rows that may be due to a dirty read that the options allow.
fn without_dirty_reads(
    mut report: CheckerReport,
    table: &Table,
    options: &Options,
    stop: &Stop<'_>,
) -> CheckerReport {
    let forbidden = options.forbidden();
    // The inference of G0 allows for dirty reads, and a single transaction has no dependencies.
    let is_certain = |anomaly: &Anomaly| anomaly.kind.starts_with("G0") || anomaly.ops.len() < 2;
    if forbidden.contains(AnomalyKind::G1a) && forbidden.contains(AnomalyKind::G1b)
        || report.valid != Valid::False
        || report.anomalies.iter().all(is_certain)
    {
        return report;
    }
    let rows = closed_predicate::infer(table, options, stop);
    let is_doubted = |it: &Anomaly| stop.now() || rows.may_have_read_dirty(table, it, forbidden);
    report.anomalies.retain(|it| is_certain(it) || !is_doubted(it));
    if report.anomalies.is_empty() { CheckerReport::unknown(UNLESS_DIRTY.into()) } else { report }
}

/// Returns whether a report has anomalies other than garbage reads, and all of these fit. Garbage
/// may turn out to be an initial value, and must not make the others look certain.
fn all_but_garbage(report: &CheckerReport, fits: impl Fn(&Anomaly) -> bool) -> bool {
    let others = || report.anomalies.iter().filter(|it| it.kind != AnomalyKind::GarbageRead.name());
    others().next().is_some() && others().all(fits)
}

/// Returns whether all violations may need a writer of unknown outcome while dirty reads are
/// allowed. A read then does not show that it committed. Elle makes no such exception for cycles.
fn may_rest_on_dirty_reads(
    report: &CheckerReport,
    options: &Options,
    is_open: impl Fn(&Anomaly) -> bool,
) -> bool {
    let forbidden = options.forbidden();
    // A kind that is allowed is reported only because it counts as a lost update.
    let needs_commit = |anomaly: &Anomaly| match AnomalyKind::of(anomaly) {
        Some(AnomalyKind::DirtyUpdate) => is_open(anomaly),
        Some(kind) => {
            kind.name().starts_with("G0")
                || options.if_order_unknown == IfOrderUnknown::Search
                    && (kind >= AnomalyKind::LostUpdate || !forbidden.contains(kind))
        }
        None => false,
    };
    !forbidden.contains(AnomalyKind::G1a) && all_but_garbage(report, needs_commit)
}

/// Returns whether the only violations are cycles while dirty reads are allowed. Reads that
/// disagree then do not show the final order of a list.
fn may_rest_on_order(report: &CheckerReport, options: &Options) -> bool {
    all_but_garbage(report, |it| AnomalyKind::of(it) >= Some(AnomalyKind::G0))
        && !options.forbidden().contains(AnomalyKind::G1a)
}

/// Returns whether all violations depend on who wrote a value, while dirty reads are allowed. The
/// inference credits a retry, but a read may have seen the aborted attempt.
fn may_rest_on_retries(report: &CheckerReport, table: &Table, options: &Options) -> bool {
    use AnomalyKind::{CyclicVersions, DirtyUpdate, DuplicateElements, FutureRead, G1a, G1b};
    let forbidden = options.forbidden();
    let has = |kind: AnomalyKind| report.figures.found.contains_key(kind.name());
    // Whether its value may be among the `last` writes of an aborted transaction to its key.
    let is_aborted = |anomaly: &Anomaly, last: usize| {
        let Some((key, value)) = &anomaly.evidence.subject else { return true };
        table.ids().filter(|id| table.txn(*id).outcome == Outcome::Fail).any(|id| {
            let writes = table.writes(id).rev().filter(|it| table.key_json(it.0) == *key);
            writes.take(last).any(|it| table.value_json(it.1) == *value)
        })
    };
    let needs_writers = |anomaly: &Anomaly| match AnomalyKind::of(anomaly) {
        // What looks like the reader's own append may be that of its aborted attempt.
        Some(G1b) if has(FutureRead) || has(DuplicateElements) => true,
        // A read of a value that all attempts overwrote is intermediate, whichever of them it saw.
        Some(G1b) => is_aborted(anomaly, 1),
        Some(DuplicateElements) => {
            !options.anomalies.contains(DuplicateElements) && is_aborted(anomaly, usize::MAX)
        }
        Some(CyclicVersions | DirtyUpdate) => true,
        // The other basic kinds show in the values alone, unless they count only as lost updates.
        Some(kind) => kind >= FutureRead || !forbidden.contains(kind),
        None => false,
    };
    !forbidden.contains(G1a) && all_but_garbage(report, needs_writers)
}

/// Returns the invocations of the transactions that count as committed.
pub(crate) fn committed_invocations(history: &History) -> BTreeSet<OpIndex> {
    let workload = Workload::guess(history).unwrap_or(Workload::Register);
    let Ok(table) = Table::of_workload(history, workload) else { return BTreeSet::new() };
    let all = if workload == Workload::ClosedPredicate {
        closed_predicate::infer(&table, &Options::default(), &Stop::when(&|| false)).committed
    } else {
        Committed::of(&table, &Accesses::of(&table), &mut Scratch::new(table.values()))
    };
    let txns = table.txns().iter().zip(0..).filter(|(_, txn)| all.contains(*txn));
    txns.filter_map(|(txn, _)| txn.invoke).collect()
}

/// Checks lists for causal consistency: first which elements each read returned, then their order.
pub fn check_causal_lists(history: &History, stop: &(dyn Fn() -> bool + Sync)) -> CheckerReport {
    if let Err(why) = initial_is_list(history) {
        return CheckerReport::unknown(why);
    }
    let limits = serial::Options { stop: Some(stop), ..serial::Options::default() };
    let elements = isolation::check(history, &[Model::SessionCausal], &limits);
    if elements.valid == Valid::False {
        return elements;
    }
    let models = vec![Model::StrongSessionReadCommitted];
    let options = Options { models, everything: false, ..Options::default() };
    let mut order = check_until(history, &options, stop);
    if order.valid == Valid::True {
        return elements;
    } else if order.valid == Valid::Unknown {
        // Repeated elements leave the order open, but the others may still be reversed.
        let Some(found) = isolation::reversed_list(history, stop) else { return order };
        order = CheckerReport { anomalies: vec![found], ..CheckerReport::new(Valid::False, None) };
    }
    let has_forks =
        order.anomalies.iter().any(|it| it.kind == AnomalyKind::IncompatibleOrder.name());
    order.anomalies.retain(|anomaly| no_merge_explains(anomaly, has_forks));
    if order.anomalies.is_empty() {
        order.anomalies.extend(isolation::reversed_list(history, stop));
    }
    let Some(first) = order.anomalies.first() else {
        let why = if has_forks {
            "Some reads of a list are not prefixes of each other. Whether that is causal depends \
             on how replicas merge lists; the model causal-cerone forbids it."
        } else {
            "No single order of the transactions explains all lists. Whether that is causal \
             depends on how replicas merge lists."
        };
        return CheckerReport::unknown(why.into());
    };
    order.why = Some(first.explanation.clone());
    doubt_models(&mut order, &options, false, |it| check_until(history, it, stop));
    order.models.insert(Model::SessionCausal.name().into(), Valid::False);
    order
}

/// Returns whether an anomaly remains however replicas order concurrent appends. If reads disagree
/// on that order (`has_forks`), fewer anomalies are certain.
fn no_merge_explains(anomaly: &Anomaly, has_forks: bool) -> bool {
    match (AnomalyKind::of(anomaly), &anomaly.evidence.cycle) {
        // A list shows an append before one that causally precedes it.
        (_, Some(Cycle { steps, .. })) => {
            steps.iter().filter(|step| step.kind == "ww").count() < 2
                && steps.iter().all(|step| !step.is_unread)
        }
        (Some(AnomalyKind::GarbageRead | AnomalyKind::DuplicateElements), _) => true,
        // It names two elements only if one transaction appended them in the other order.
        (Some(AnomalyKind::IncompatibleOrder), _) => anomaly.evidence.more.contains_key("value'"),
        _ => !has_forks,
    }
}

/// Returns the position of each transaction in an order that the history records in `field`.
fn ranks(history: &History, table: &Table, field: &str) -> Result<Vec<Option<Value>>, String> {
    let of = |at: OpIndex| history.event(at).field(field).cloned().filter(|it| !it.is_null());
    // A transaction that did not succeed has only a placeholder, such as 0.
    let ends = table.txns().iter().map(|txn| txn.complete.filter(|_| txn.outcome == Outcome::Ok));
    let ranks: Vec<_> = ends.map(|end| end.and_then(of)).collect();
    let writers = || {
        table.ids().filter(|id| {
            table.txn(*id).outcome == Outcome::Ok && table.writes(*id).next().is_some()
        })
    };
    let known = || writers().filter_map(|id| ranks[id.0 as usize].as_ref());
    if let Some(other) = known().find(|rank| !rank.is_number()) {
        return Err(format!("The field `{field}` must be a number to order by, not {other}."));
    }
    let has_order = known().next().is_some() || writers().next().is_none();
    has_order.then_some(ranks).ok_or_else(|| {
        format!(
            "No committed transaction has a number in an extra field `{field}` to order its writes."
        )
    })
}

/// Infers the dependencies of a table, and passes them on. `ranks` is either empty or has one
/// position for each transaction.
pub(super) fn infer<T>(
    table: &Table,
    workload: Workload,
    options: &Options,
    ranks: Vec<Option<Value>>,
    stop: &Stop<'_>,
    then: impl FnOnce(&Inference<'_>, Edges) -> T,
) -> T {
    let facts = OnceCell::new();
    match workload {
        Workload::Append => {
            let mut lists = list_append::infer(table, stop);
            let edges = std::mem::take(&mut lists.edges);
            let inference = Inference {
                committed: &lists.committed,
                findings: &lists.findings,
                explain: &|a, b, why| list_append::explain(table, &lists, a, b, why),
                has_unknown_order: lists.has_unknown_order,
                facts: &|| facts.get_or_init(|| list_append::facts(table, &lists)),
            };
            then(&inference, edges)
        }
        Workload::Register => {
            let mut registers = rw_register::infer(table, options, ranks, stop);
            let edges = std::mem::take(&mut registers.edges);
            let inference = Inference {
                committed: &registers.committed,
                findings: &registers.findings,
                explain: &|a, b, why| rw_register::explain(table, &registers, a, b, why, stop),
                has_unknown_order: true,
                facts: &|| facts.get_or_init(|| ReadsFrom::new(table).facts(&registers.assumed)),
            };
            then(&inference, edges)
        }
        Workload::ClosedPredicate => {
            let mut rows = closed_predicate::infer(table, options, stop);
            let edges = std::mem::take(&mut rows.edges);
            let inference = Inference {
                committed: &rows.committed,
                findings: &rows.findings,
                explain: &|a, b, why| closed_predicate::explain(table, &rows, a, b, why),
                has_unknown_order: true,
                facts: &|| &rows.facts,
            };
            then(&inference, edges)
        }
    }
}
