//! Checks a recorded history: splits it by key, decides each key, and merges the results.

use super::append::with_results;
use super::describe::{CHECKER, of_key, on_key};
use super::key::{Algorithm, KeyContext, KeyReport, SharedFacts, undecided};
use super::kind::ModelKind;
use super::lock::with_tokens;
use super::meter::Meter;
use super::options::Options;
use super::variant::{Deadlines, Variant};
use super::{
    Outcome, append, container, counter, grow_only_set, in_parallel, lock, objects, register, set,
};
use super::{initial, semaphore, strings, transactional};
use crate::figures::Figures;
use crate::history::{ADDS, History, KeyGroup, OpView};
use crate::value::Value;
use crate::verdict::{Anomaly, CheckerReport, Valid};
use serde_json::{Map, json};
use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;

/// The steps that each key may take before any key may take more.
const FIRST_ROUND_STEPS: u64 = 1 << 18;

/// Checks each key of `history` as an object of this kind, with keys in parallel.
///
/// `ok` operations took effect, `info` operations may do so at any later time, and `fail`
/// operations did not. Some failures are observations: a `cas` that failed with the error
/// `["precondition-failed", SEEN]` counts as a read of `SEEN`. If it failed with
/// `precondition-failed` alone or with a message, the value was not the expected one. A `dequeue`
/// that failed with `empty` found the container empty. The report's `details` count the keys that
/// each algorithm decided, and list them under `decided_by`.
///
/// Keys that need a long search wait until all others are decided, and remain undecided if one of
/// the others is a violation. So one hard key does not delay the verdict on an easy one.
pub fn check(history: &History, kind: ModelKind, options: &Options<'_>) -> CheckerReport {
    if !history.has_real_time() {
        let why = "the history has no real-time order, so linearizability does not apply";
        return CheckerReport::unknown(why.into());
    }
    // Adds alone may be those of a counter. A write of `null` may return a status.
    let counts =
        |op: OpView<'_>| op.output().is_some_and(|it| op.verb() != "write" || !it.is_success());
    if matches!(kind, ModelKind::AppendList | ModelKind::AppendString | ModelKind::Set)
        && history.ops().any(|op| !ADDS.contains(&op.verb()))
        && let Some(why) = crate::findings::missing_argument(history, counts)
    {
        return CheckerReport::unknown(why);
    }
    let deadlines = Deadlines::certain(history, options.variant, options.clients);
    let mut report = check_until(history, kind, options, deadlines.as_ref());
    if options.variant == Variant::Plain {
        return report;
    }
    if options.variant == Variant::Durable {
        if deadlines.is_none()
            && report.valid == Valid::True
            && let Some((early, possible)) = Deadlines::earliest(history, options.clients.is_some())
        {
            report = for_all(check_until(history, kind, options, Some(&early)), &possible, options);
        }
        let by = if options.clients.is_some() { "as given" } else { "not in the history" };
        report.details.insert("clients".into(), json!(options.clients));
        report.details.insert("clients_by".into(), json!(by));
        report.figures.clients = Some((options.clients, by));
    }
    let name = options.variant.to_string();
    report.models = BTreeMap::from([(name.clone(), report.valid)]);
    report.details.insert("variant".into(), json!(name));
    report
}

/// The maximum number of possible numbers of clients that are shown.
const COUNTS_MAX: usize = 3;

/// Turns a violation into "unknown" if it is unclear which process continued a crashed one. The
/// violation may assume one of the `possible` numbers of clients, but there may be more clients.
fn for_all(report: CheckerReport, possible: &[u64], options: &Options<'_>) -> CheckerReport {
    if report.valid != Valid::False {
        return report;
    }
    let counts: Vec<String> = possible.iter().take(COUNTS_MAX).map(u64::to_string).collect();
    let unclear = options.clients.map_or_else(
        || "the number of clients, which the history does not record".to_owned(),
        |n| format!("when its client continued, but processes p do not continue as p + {n}"),
    );
    let assumed = match possible {
        [] => "clients continued as early as the process numbers allow".to_owned(),
        [1] => "there was one client, as the process numbers suggest".to_owned(),
        _ => format!("there were {} clients, as the process numbers suggest", counts.join(" or ")),
    };
    let why = format!(
        "Whether a crashed operation took effect in time depends on {unclear}. If {assumed}, it \
         did not: {}",
        report.why.as_deref().unwrap_or_default()
    );
    let CheckerReport { details, figures, .. } = report;
    CheckerReport { details, figures, ..CheckerReport::unknown(why) }
}

/// Checks each key. Crashed operations take effect by their deadlines, if there are any.
fn check_until(
    history: &History,
    kind: ModelKind,
    options: &Options<'_>,
    deadlines: Option<&Deadlines>,
) -> CheckerReport {
    let check_filled = |filled: &History, added: u32| {
        check_until(filled, kind, options, deadlines.map(|all| all.after(added)).as_ref())
    };
    if let Some(report) = initial::check_filled(history, kind, check_filled) {
        return report;
    }
    let lists = (kind == ModelKind::AppendString).then(|| strings::as_lists(history)).flatten();
    let history = lists.as_ref().map_or(history, |(lists, _)| lists);
    let partition = history.by_key();
    let (budget, shared) = (AtomicU64::new(options.steps), &SharedFacts::default());
    let groups: Vec<KeyGroup<'_>> = partition.groups().collect();
    let decide = |at: usize, bytes: usize, steps_max: u64| {
        let mut meter = Meter::new(options, &budget, bytes);
        meter.steps_max = steps_max;
        let group = groups[at];
        let has_one =
            |all: &&Deadlines| group.positions.iter().any(|at| all.get(*at as usize).is_some());
        let deadlines = deadlines.filter(has_one);
        let mut key = KeyContext { history, group, meter, deadlines, must_search: false, shared };
        check_key(&mut key, lists.as_ref().map_or(kind, |(_, kinds)| kinds[at]))
    };
    let all = (0..groups.len()).collect();
    let first = if groups.len() > 1 { FIRST_ROUND_STEPS } else { u64::MAX };
    let mut reports = in_parallel(options, all, |at, bytes| decide(at, bytes, first));
    if groups.len() > 1 && reports.iter().all(|report| report.outcome != Outcome::Violation) {
        let is_hard = |it: &Outcome| matches!(it, Outcome::Unknown(why) if why.is_over_budget());
        let hard: Vec<_> = (0..groups.len()).filter(|at| is_hard(&reports[*at].outcome)).collect();
        let again = in_parallel(options, hard.clone(), |at, bytes| decide(at, bytes, u64::MAX));
        for (at, report) in hard.into_iter().zip(again) {
            reports[at] = report;
        }
    }
    let keys: Vec<Option<&Value>> = groups.iter().map(|group| group.key).collect();
    assemble(kind, &keys, reports, history.operations().len())
}

/// Checks one key by the cheapest algorithm that is exact for it.
pub(super) fn check_key(context: &mut KeyContext<'_, '_>, kind: ModelKind) -> KeyReport {
    let checked = match kind {
        ModelKind::Register => register::check(context),
        ModelKind::AppendList => {
            append::by_reads(context).and_then(|it| with_results(context, it, Value::is_success))
        }
        ModelKind::AppendString => strings::check(context),
        ModelKind::MultiRegister => transactional::check(context),
        // Here, `[true]` may say that something changed.
        ModelKind::Set => {
            set::check(context).and_then(|it| with_results(context, it, Value::is_ok))
        }
        ModelKind::GrowOnlySet => grow_only_set::check(context)
            .and_then(|it| with_results(context, it, Value::is_success)),
        ModelKind::Queue
        | ModelKind::Stack
        | ModelKind::PriorityQueue
        | ModelKind::UnorderedQueue => container::check(context, kind),
        ModelKind::Counter => counter::check(context),
        ModelKind::Semaphore => semaphore::check(context),
        ModelKind::Mutex => objects::mutex(context).map(|found| with_tokens(context, kind, found)),
        ModelKind::OwnedLock => lock::check(context).map(|found| with_tokens(context, kind, found)),
    };
    // An error means that the object lacks some of the operations, or that they are malformed.
    checked.unwrap_or_else(|why| undecided(Algorithm::Search, why))
}

/// The maximum number of keys that a report lists for each algorithm.
const NAMED_MAX: usize = 1000;

/// Merges the results of all keys.
fn assemble(
    kind: ModelKind,
    keys: &[Option<&Value>],
    reports: Vec<KeyReport>,
    operations: usize,
) -> CheckerReport {
    let mut algorithms: BTreeMap<String, u64> = BTreeMap::new();
    let mut decided: BTreeMap<String, Vec<serde_json::Value>> = BTreeMap::new();
    let (mut bad, mut open): (Vec<Option<&Value>>, Vec<String>) = (Vec::new(), Vec::new());
    let mut anomalies: Vec<Anomaly> = Vec::new();
    for (key, report) in keys.iter().zip(reports) {
        *algorithms.entry(report.algorithm.name().into()).or_default() += 1;
        let by = decided.entry(report.algorithm.name().into()).or_default();
        if by.len() < NAMED_MAX {
            by.push((*key).into());
        }
        match report.outcome {
            Outcome::Linearizable => {}
            Outcome::Violation => bad.push(*key),
            Outcome::Unknown(why) => open.push(format!("{why}{}", on_key(*key))),
        }
        anomalies.extend(report.anomaly);
    }
    let (valid, why) = match (bad.first(), open.first()) {
        (Some(key), _) => {
            let any = format!("No order of the operations{} explains their answers.", of_key(*key));
            (Valid::False, Some(anomalies.first().map_or(any, |first| first.explanation.clone())))
        }
        (_, Some(why)) => (Valid::Unknown, Some(format!("Linearizability is undecided: {why}."))),
        _ => (Valid::True, None),
    };
    let mut details = Map::new();
    details.insert("model".into(), json!(kind.to_string()));
    details.insert("keys".into(), json!(keys.len()));
    details.insert("operations".into(), json!(operations));
    details.insert("algorithms".into(), json!(algorithms));
    details.insert("decided_by".into(), json!(decided));
    details.insert("invalid_keys".into(), bad.into());
    details.insert("undecided".into(), json!(open));
    let models = BTreeMap::from([(CHECKER.to_string(), valid)]);
    let figures = Figures { algorithms, ..Figures::default() };
    CheckerReport { valid, why, details, figures, anomalies, models }
}
