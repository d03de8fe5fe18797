//! Finds other ways to read a history that Quorate did not record.
//!
//! Such a history may lack its beginning, the keys or arguments of operations, or the order of
//! events with equal times. A violation counts only if it remains in every reading. In an excerpt,
//! a value may also come from an operation that began before it and took effect at any later time.

mod excerpts;
mod models;

pub(super) use excerpts::{is_excerpt, of_excerpt};
pub(super) use models::{doubt_other_models, violates};

use crate::plan::command::quote;
use quorate_checkers::ambiguity::{self, accesses, change_of_other_keys, missing_key, names_keys};
use quorate_checkers::checker::{
    BANK, CAUSAL_REVERSE, CONVERGENCE, COUNTER, Claims, EXACTLY_ONCE, G2, LOCK, MONOTONIC, SESSION,
    SET, TOTAL_QUEUE,
};
use quorate_checkers::final_phase::NODE_DIED;
use quorate_checkers::history::{EventType, EventView, History, OpIndex, OpView};
use quorate_checkers::invariants::feed;
use quorate_checkers::linearizable::{self, ModelKind};
use quorate_checkers::models::{Family, Model};
use quorate_checkers::recovery;
use quorate_checkers::transactions::{self, Workload, is_transactional, request};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::{Anomaly, Valid, Verdict};
use std::collections::BTreeSet;
use std::slice;

pub(super) const TIES: &str = "Several events have the same time, and the verdict may depend on \
                               their order. Record times with a finer clock";
const LATE_INIT: &str = "The times allow that an operation began before the `init` ended. Let all \
                         clients wait for it, or record times with a finer clock";
const TIMES: &str = "The order of the lines contradicts their times, and the history may be right \
                     in the order of the times. Give each line a time and no index; if that is not \
                     enough, sort them by a fine clock. Or remove the times if they are wrong";
const ATTEMPTS: &str = "The history lacks its beginning, and may be right if earlier operations \
                        acquired a lock, or added or removed items. Check the whole history";
const REFUSALS: &str = "The log does not say why a cas failed, and the history may be right if it \
                        did not find another value. If it did, end its line with the error \
                        :precondition-failed";
const CUT: &str = "The last line may be cut off, and the history may be right without it. If the \
                   line is complete, end it with a line break";
const PARTLY: &str = "may be due to initial values (see --initial) or to how the history was \
                      recorded, but another violation remains";
const SUMS: &str = "The violation that remains: no choice of refusals explains the results.";
const ASSUMED: &str = " (initial values appear as operations before the history)";

/// The types of anomaly that mean an effect without a cause. The refusal of a `cas` is one, too: it
/// found another value. So is the value of a failed write, which others may have written as well.
pub(super) const UNCAUSED: [&str; 17] = [
    "aborted-read",
    "contradictory-cas",
    "counter-out-of-bounds",
    "counter-wrong",
    "future-read",
    "garbage-read",
    "impossible-value",
    "phantom",
    "phantom-order",
    "thin-air-read",
    "unexpected",
    "unexpected-change",
    "unexpected-effect",
    "unexpected-element",
    "unexpected-row",
    "version-gap",
    "wrong-fold",
];

/// The violations that remain in a reading. Operations are known by their contents, because
/// readings change indices, times and clients.
pub(super) struct Remaining<'a> {
    kinds: &'a [String],
    anomalies: &'a [Anomaly],
    ops: BTreeSet<(&'a str, Option<&'a Value>, &'a Value, Option<&'a Value>)>,
}

impl<'a> Remaining<'a> {
    pub(super) fn of(reading: &'a History, verdict: &'a Verdict) -> Remaining<'a> {
        Remaining::new(reading, &verdict.anomaly_types, &verdict.anomalies)
    }

    fn new(reading: &'a History, kinds: &'a [String], anomalies: &'a [Anomaly]) -> Remaining<'a> {
        let ops = anomalies.iter().flat_map(|anomaly| reading.ops_at(&anomaly.ops));
        let ops = ops.map(|op| (op.verb(), op.key(), op.input(), op.output())).collect();
        Remaining { kinds, anomalies, ops }
    }

    /// Checks whether an anomaly of `history` is among them. For an effect without a cause, the
    /// type is not enough: a read of an initial value looks the same. One operation may have both.
    pub(super) fn has(&self, history: &History, anomaly: &Anomaly) -> bool {
        let has_subject = |it: &Anomaly| it.evidence.subject == anomaly.evidence.subject;
        // Only this checker lists an anomaly for each key that has one.
        let has_key = |it: &Anomaly| it.evidence.key == anomaly.evidence.key;
        let kind = anomaly.kind.as_str();
        let needs_subject =
            matches!(kind, "garbage-read" | "stale-snapshot-read" | "thin-air-read")
                && anomaly.evidence.subject.is_some();
        let may_be_old = UNCAUSED.contains(&kind) || needs_subject || kind == "nonlinearizable";
        self.kinds.contains(&anomaly.kind)
            && (anomaly.checker != linearizable::CHECKER || self.anomalies.iter().any(has_key))
            && (!needs_subject || self.anomalies.iter().any(has_subject))
            && (self.blames(history, anomaly) || !may_be_old)
    }

    fn blames(&self, history: &History, anomaly: &Anomaly) -> bool {
        let ops = history.ops_at(&anomaly.ops);
        ops.iter().any(|op| self.ops.contains(&(op.verb(), op.key(), op.input(), op.output())))
    }
}

/// Checks whether an operation that succeeded has another outcome in a reading that keeps its
/// index.
pub(super) fn has_other_outcome(reading: &History, op: &OpView<'_>) -> bool {
    let is_same = |it: &OpView<'_>| {
        (it.f(), it.key(), it.input(), it.invoke.time())
            == (op.f(), op.key(), op.input(), op.invoke.time())
    };
    let other = reading.op_at(op.invoke.index).filter(is_same);
    op.outcome == EventType::Ok && other.is_some_and(|it| it.outcome != EventType::Ok)
}

/// What a reading changes by taking operations for refused.
struct Refusals<'a> {
    /// The invocations of these operations, by their keys. Any release ends a hold.
    refused: BTreeSet<(Option<&'a Value>, OpIndex)>,
    keys: BTreeSet<Option<&'a Value>>,
    /// The last invocation of each anomaly of the reading.
    ends: BTreeSet<Option<OpIndex>>,
}

impl<'a> Refusals<'a> {
    fn of(history: &'a History, reading: &History, anomalies: &[Anomaly]) -> Refusals<'a> {
        let ops = history.ops().take_while(|_| reading.events().len() == history.events().len());
        let ops = ops.filter(|op| op.verb() != "release" && has_other_outcome(reading, op));
        let refused: BTreeSet<_> = ops.map(|op| (op.key(), op.invoke.index)).collect();
        let ends = anomalies.iter().map(|it| last_invocation(&reading.ops_at(&it.ops))).collect();
        Refusals { keys: refused.iter().map(|it| it.0).collect(), refused, ends }
    }

    /// Checks whether an anomaly has a refused operation, or its object has one and then fails
    /// elsewhere. A second effect is wrong whichever attempts succeeded.
    fn may_explain(&self, history: &History, anomaly: &Anomaly) -> bool {
        let ops = history.ops_at(&anomaly.ops);
        let has_moved =
            anomaly.checker == linearizable::CHECKER && !self.ends.contains(&last_invocation(&ops));
        let matters = |op: &OpView<'_>| {
            self.refused.contains(&(op.key(), op.invoke.index))
                || has_moved && self.keys.contains(&op.key())
        };
        anomaly.kind != "duplicate-effect" && ops.iter().any(matters)
    }
}

fn last_invocation(ops: &[OpView<'_>]) -> Option<OpIndex> {
    ops.iter().map(|op| op.invoke.index).max()
}

/// Checks whether the reading with this reason says nothing about a model. The weaker models of
/// registers need only the order of each client, which ties do not change. See also [`is_serial`].
pub(super) fn is_unaffected(model: Model, why: &str) -> bool {
    why == TIES && model.family() == Family::Registers && model != Model::Linearizable
        || why == ambiguity::CLEARS && model.implies(Model::Serializable)
}

/// Returns why the violations of `verdict` prove nothing. `recheck` checks another history in the
/// same way. If only some are in doubt, they are marked, come last, and rule out no model.
pub(super) fn doubt(
    history: &History,
    claims: &Claims,
    verdict: &mut Verdict,
    recheck: impl Fn(&History) -> Verdict,
) -> Option<String> {
    let is_counter = claims.guarantees.contains(&&COUNTER);
    let objects: &[ModelKind] = if is_counter { &[ModelKind::Counter] } else { &claims.objects };
    let readings = readings_for(history, claims, objects, verdict.anomalies.iter());
    for (reading, why) in &readings {
        // The loop below may skip these.
        if claims.registers.iter().any(|model| is_unaffected(*model, why)) {
            excuse_recovery(verdict, reading, why);
        }
    }
    let (mut kinds, mut remains) = (verdict.anomaly_types.clone(), None);
    kinds.retain(|kind| is_violation(verdict, kind));
    let mut found = kinds.clone();
    let has_objects = is_counter || checks_by_key(history, claims);
    if has_objects && let Some(why) = excuse_changes(history, verdict) {
        return Some(why);
    }
    for (reading, why) in readings {
        let is_violated = |model: Model| verdict.models.get(model.name()) == Some(&Valid::False);
        if claims.registers.iter().any(|model| is_unaffected(*model, &why) && is_violated(*model)) {
            continue;
        }
        let mut certain = recheck(&reading);
        if certain.valid != Valid::False
            || has_objects && excuse_changes(&reading, &mut certain).is_some()
        {
            return Some(why);
        }
        kinds.retain(|kind| certain.anomaly_types.contains(kind));
        found.extend_from_slice(&certain.anomaly_types);
        let refusals = Refusals::of(history, &reading, &certain.anomalies);
        // Later readings combine the earlier ones, so they excuse more. The explanation of a
        // counter sums up its changes, and so holds only in one reading.
        let is_summed = objects.contains(&ModelKind::Counter) && !refusals.keys.is_empty();
        remains =
            is_summed.then(|| SUMS.to_owned()).or_else(|| without_positions(&reading, &certain));
        let remaining = Remaining::of(&reading, &certain);
        for anomaly in verdict.anomalies.iter_mut().filter(|it| it.kind != NODE_DIED) {
            let has_refusal = refusals.may_explain(history, anomaly);
            anomaly.evidence.doubted |= has_refusal || !remaining.has(history, anomaly);
        }
        let is_unrelated = |it: &Anomaly| it.evidence.doubted && !remaining.blames(history, it);
        verdict.anomalies.sort_by_cached_key(is_unrelated);
        withdraw(verdict, &certain, &why);
    }
    let has_excused = models::excuse_missing_causes(history, claims, verdict);
    let doubted = verdict.anomalies.iter().filter(|anomaly| anomaly.evidence.doubted);
    let doubted: BTreeSet<_> = doubted.map(|anomaly| anomaly.kind.clone()).collect();
    verdict.anomalies.sort_by_key(|anomaly| anomaly.evidence.doubted);
    verdict.notes.extend(doubted.iter().map(|kind| format!("an anomaly {kind} {PARTLY}")));
    let first = verdict.anomalies.iter().find(|it| it.kind != NODE_DIED);
    if let Some(first) = first.filter(|_| !doubted.is_empty()) {
        let remains = remains.filter(|_| first.evidence.doubted);
        verdict.why = Some(remains.clone().unwrap_or_else(|| first.explanation.clone()));
        verdict.notes.extend(remains);
    }
    verdict.notes.extend(super::spelling::number_as_text(history));
    models::forget_boundaries(verdict, has_excused);
    of_excerpt(history, objects, &found, &kinds)
}

/// Checks whether models or guarantees assume that each operation concerns only its own key.
pub(super) fn checks_by_key(history: &History, claims: &Claims) -> bool {
    // These checkers notice a missing key, but take a list of keys for a single one.
    let needs_lists = [&CAUSAL_REVERSE, &EXACTLY_ONCE, &LOCK, &MONOTONIC, &SET, &TOTAL_QUEUE]
        .iter()
        .any(|it| claims.guarantees.contains(it));
    !(claims.objects.is_empty() && claims.registers.is_empty())
        || [&CONVERGENCE, &SESSION].iter().any(|it| claims.guarantees.contains(it))
        || !claims.isolation.is_empty() && !is_transactional(history)
        || needs_lists && history.ops().any(|op| names_keys(&op))
}

/// Marks the anomalies that a change of other keys may have caused. Returns why, if that is all.
fn excuse_changes(history: &History, verdict: &mut Verdict) -> Option<String> {
    let changes: Vec<_> = verdict.anomalies.iter().map(change_of_other_keys(history)).collect();
    for (anomaly, change) in verdict.anomalies.iter_mut().zip(&changes) {
        anomaly.evidence.doubted |= change.is_some();
    }
    let all = verdict.anomalies.iter().zip(changes);
    all.filter(|it| is_violation(verdict, &it.0.kind)).map(|it| it.1).reduce(Option::and)?
}

/// Checks whether a type of anomaly makes this verdict invalid. The crash of a node never does.
fn is_violation(verdict: &Verdict, kind: &str) -> bool {
    let is_down =
        verdict.checkers.get(recovery::CHECKER).is_some_and(|it| it.valid == Valid::False);
    kind != NODE_DIED && (is_down || kind != "unavailable-after-heal")
}

/// Withdraws the anomalies of recovery if a reading has none.
fn excuse_recovery(verdict: &mut Verdict, reading: &History, why: &str) {
    let report = verdict.checkers.get_mut(recovery::CHECKER).filter(|it| it.valid == Valid::False);
    if let Some(report) = report.filter(|_| recovery::check(reading).valid != Valid::False) {
        (report.valid, report.why) = (Valid::Unknown, Some(why.to_owned()));
        for anomaly in &mut verdict.anomalies {
            anomaly.evidence.doubted |= anomaly.checker == recovery::CHECKER;
        }
    }
}

/// Makes the violated models and checks "unknown" that are not violated in the `certain` reading.
fn withdraw(verdict: &mut Verdict, certain: &Verdict, why: &str) {
    for (model, valid) in &mut verdict.models {
        if *valid == Valid::False && certain.models.get(model) != Some(&Valid::False) {
            *valid = Valid::Unknown;
        }
    }
    for (name, report) in verdict.checkers.iter_mut().filter(|it| it.1.valid == Valid::False) {
        if certain.checkers.get(name).is_some_and(|it| it.valid != Valid::False) {
            (report.valid, report.why) = (Valid::Unknown, Some(why.to_owned()));
        }
    }
}

/// Checks whether an operation is a transaction that does not say what it did.
pub(super) fn lacks_steps(op: OpView<'_>) -> bool {
    let lacks_rows = op.outcome == EventType::Info && matches!(op.input().as_map(), Some([]));
    op.f().as_str() == "init" && lacks_rows
        || matches!(op.f().as_str(), "txn" | "send")
            && op.output().is_none_or(Value::is_null)
            && matches!(transactions::steps(&op), Some([]))
}

/// Checks whether this type of anomaly is a read of a value that nobody wrote.
fn is_garbage(kind: &str) -> bool {
    matches!(kind, "garbage-read" | "thin-air-read")
}

/// Checks whether a second write of a value, as by a retry, explains this type of anomaly.
fn is_repeat(kind: &str) -> bool {
    matches!(kind, "G1a" | "G1b" | "dirty-update" | "no-order")
}

/// Returns what to show instead of an anomaly that a reading excuses, if it has another one.
pub(super) fn substitute(
    history: &History,
    found: &Anomaly,
    reading: &History,
    other: &Anomaly,
) -> Option<Anomaly> {
    let remaining = Remaining::new(reading, slice::from_ref(&other.kind), slice::from_ref(other));
    let why = format!("An anomaly {} {PARTLY}: {}.", found.kind, other.kind);
    let is_refused =
        Refusals::of(history, reading, slice::from_ref(other)).may_explain(history, found);
    (is_refused || UNCAUSED.contains(&found.kind.as_str()) && !remaining.has(history, found))
        .then(|| Anomaly::of(&other.checker, &other.kind, why, Vec::new()))
}

/// Describes the violation that remains in a reading. A reading has other indices than the file, so
/// a finding that names an event or a transaction is replaced by its type.
fn without_positions(reading: &History, certain: &Verdict) -> Option<String> {
    let first = certain.anomalies.first()?;
    let is_assumed = |op: &OpView<'_>| op.complete.is_some_and(EventView::is_synthetic);
    let is_old_list = |op: &OpView<'_>| {
        is_assumed(op) && accesses(op, op.input()).any(|it| it.0 == "append" && it.1.is_some())
    };
    if first.kind.starts_with('G') && reading.ops_at(&first.ops).iter().any(is_old_list) {
        return Some("The violation that remains: reads need different initial lists.".to_owned());
    }
    let finding = super::finding::finding(first);
    let names_event = is_transactional(reading) && first.kind != "garbage-read"
        || ["index ", "event "].iter().any(|it| finding.contains(it));
    let what =
        if names_event { format!("{}. See it with `--minimal -`.", first.kind) } else { finding };
    let has_assumed = !names_event && reading.ops().any(|op| is_assumed(&op));
    Some(format!("The violation that remains{}: {what}", if has_assumed { ASSUMED } else { "" }))
}

/// Returns why the guess of these `objects` may be too narrow in any reading.
pub(super) fn undeclared(
    history: &History,
    objects: &[ModelKind],
    options: &linearizable::Options<'_>,
) -> Option<String> {
    let others = readings(history, &Claims::default());
    let mut all = [history].into_iter().chain(others.iter().map(|(reading, _)| reading));
    all.find_map(|reading| linearizable::undeclared(reading, objects, options)).map(str::to_owned)
}

/// Returns the other readings, each with the reason why it may be the true one.
pub(super) fn readings(history: &History, claims: &Claims) -> Vec<(History, String)> {
    let is_monotonic = claims.guarantees.contains(&&MONOTONIC);
    // These checkers allow any initial value anyway.
    let needs_beginning = ![&MONOTONIC, &BANK, &G2].iter().any(|it| claims.guarantees.contains(it));
    let earlier = |it: &History| needs_beginning.then(|| earlier_writes(it, claims)).flatten();
    let (reordered, after_writes) = (reorder(history), earlier(history));
    let both = reordered.as_ref().and_then(|(reordered, of_order)| {
        let (both, why) = earlier(reordered)?;
        let added = |reading: &History| -> Vec<_> {
            let count = reading.operations().len().saturating_sub(history.operations().len());
            reading.ops().take(count).map(|op| (op.key().cloned(), op.input().clone())).collect()
        };
        // With the same earlier writes, only the order is new.
        let is_same = after_writes.as_ref().is_some_and(|(it, _)| added(it) == added(&both));
        Some((both, if is_same && of_order == TIES { TIES.to_owned() } else { why }))
    });
    let and_earlier = |reading: Option<History>, why: &str| {
        let after_writes = reading.as_ref().and_then(earlier);
        reading.map(|it| (it, why.to_owned())).into_iter().chain(after_writes)
    };
    let excerpt = reordered.as_ref().filter(|_| history.lacks_beginning());
    let reordered_attempts = excerpt.and_then(|(history, _)| history.with_earlier_attempts());
    let mut all = Vec::from_iter(after_writes);
    all.extend(and_earlier(history.with_earlier_attempts(), ATTEMPTS));
    let without_clears = (!is_serial(claims)).then(|| history.without_open_clears()).flatten();
    let cleared = without_clears.map(|it| (it, ambiguity::CLEARS.to_owned()));
    // Each doubt may excuse another violation, so they are also combined.
    let mut combined = Vec::new();
    for (reading, why) in cleared.into_iter().chain(ambiguity::other_results(history)) {
        let (reordered, of_order) = reorder(&reading).unzip();
        let excerpt = reordered.as_ref().filter(|_| history.lacks_beginning());
        let attempts = [Some(&reading), excerpt].map(|it| it?.with_earlier_attempts());
        // Only this reason shows that the order of each client is lost.
        combined.extend(and_earlier(
            reordered,
            of_order.as_ref().filter(|it| *it == TIES).unwrap_or(&why),
        ));
        combined.extend(attempts.into_iter().flat_map(|it| and_earlier(it, &why)));
        all.extend(and_earlier(Some(reading), &why));
    }
    // Without arguments or keys, nothing is known to have happened.
    let unclear = ambiguity::unclear(history, is_monotonic).or_else(|| unclear_update(history));
    all.extend(unclear.map(|why| (History::default(), why)));
    all.extend(reordered.into_iter().chain(both).chain(combined));
    all.extend(and_earlier(reordered_attempts, ATTEMPTS));
    // So far, requests have preceded a fault with their time.
    let faults_first: Vec<_> = all.iter().filter_map(|it| it.0.with_faults_first()).collect();
    all.extend(faults_first.into_iter().map(|it| (it, TIES.to_owned())));
    let rests = [(history.without_assumed_refusals(), REFUSALS), (history.without_cut_line(), CUT)];
    let rests = rests.into_iter().filter_map(|(rest, why)| Some((rest?, why.to_owned())));
    for (rest, why) in initial_item(history, &claims.objects).into_iter().chain(rests) {
        let others = readings(&rest, claims);
        all.extend([(rest, why)].into_iter().chain(others));
    }
    all
}

/// Returns the [`readings`] that may excuse these anomalies of `objects`.
pub(super) fn readings_for<'a>(
    history: &History,
    claims: &Claims,
    objects: &[ModelKind],
    anomalies: impl Iterator<Item = &'a Anomaly>,
) -> Vec<(History, String)> {
    let is_counter = claims.guarantees.contains(&&COUNTER);
    let mut all = readings(history, claims);
    // Unsupported operations hide the type of the objects, and so what they held at first.
    let is_no_count = |op: OpView<'_>| {
        !matches!(op.verb(), "add" | "read") || op.output().and_then(Value::as_items).is_some()
    };
    if !objects.is_empty() && !linearizable::guess(history).iter().any(|it| objects.contains(it))
        || objects.contains(&ModelKind::Counter) && history.ops().any(is_no_count)
    {
        let blamed = anomalies.flat_map(|anomaly| history.ops_at(&anomaly.ops));
        let keys: BTreeSet<_> = blamed.map(|op| op.key()).collect();
        let fits = |op: &OpView<'_>| !is_counter || matches!(op.verb(), "add" | "read");
        let own = history.part(|op| keys.contains(&op.key()) && fits(op), |_| true);
        all.extend(readings(&own, claims));
    }
    all
}

/// Checks whether the claims amount to a serial order, in which it makes no difference whether the
/// clear of an empty register writes.
fn is_serial(claims: &Claims) -> bool {
    let options = claims.transactions.as_ref();
    let models = claims.isolation.iter().chain(options.into_iter().flat_map(|it| &it.models));
    let implies_all =
        |it: &Model| models.clone().chain([&Model::Serializable]).all(|other| it.implies(*other));
    options.is_none_or(|it| it.anomalies.is_empty())
        && (models.clone().any(implies_all) || options.is_some() && models.clone().next().is_none())
}

/// Names a `w` without a result, if another one shows that a `w` does nothing without its row.
fn unclear_update(history: &History) -> Option<String> {
    fn updates<'a>(op: &OpView<'a>, steps: &'a Value) -> usize {
        accesses(op, steps).filter(|it| matches!(it, ("w", Some(_), new) if !new.is_null())).count()
    }
    let done = |op: &OpView<'_>| updates(op, transactions::best_event(op).value());
    history.ops().find(|op| done(op) < updates(op, op.input()))?;
    let is_open =
        |op: &OpView<'_>| op.outcome != EventType::Fail && op.output().is_none_or(Value::is_null);
    let index = history.ops().find(|op| is_open(op) && done(op) > 0)?.invoke.index;
    Some(format!(
        "The transaction at index {index} has no result, and the history may be right if its \
         updates found no row, as others did. Let each `w` create a missing row"
    ))
}

/// Checks whether the history is a run with all of its events, in the order of their recording.
pub(super) fn is_intact_run(history: &History) -> bool {
    history.is_run()
        && !history.has_gaps()
        && history.ops().all(|op| !op.lacks_invocation())
        && reorder(history).is_none()
}

/// Returns the history in another order that its times allow, with the reason.
pub(super) fn reorder(history: &History) -> Option<(History, String)> {
    let Some(timed) = history.in_order_of_times() else {
        return Some((history.with_ties_overlapping()?, TIES.to_owned()));
    };
    let why = if history.has_late_init() { LATE_INIT } else { TIMES };
    let why = if history.hides_order() { super::NO_TIME } else { why };
    Some((timed.with_ties_overlapping().unwrap_or(timed), why.to_owned()))
}

/// Returns the history of sets or lists with its initial number as their only item.
fn initial_item(history: &History, objects: &[ModelKind]) -> Option<(History, String)> {
    let item = history.initial().as_int()?;
    let is_set = |kind: &ModelKind| matches!(kind, ModelKind::Set | ModelKind::GrowOnlySet);
    (objects.iter().any(is_set) || has_appends(history)).then(|| {
        let mut filled = history.clone();
        filled.set_initial(Value::list([Value::Int(item)]));
        let why = format!(
            "The initial value {item} is not a list. List the items in --initial, as in [{item}] \
             or []"
        );
        (filled, why)
    })
}

/// Checks whether an operation or a step of a transaction appends.
fn has_appends(history: &History) -> bool {
    history.ops().any(|op| accesses(&op, request(&op)).any(|(f, ..)| f == "append"))
}

/// Returns the history after writes of the values that its first reads returned.
fn earlier_writes(history: &History, claims: &Claims) -> Option<(History, String)> {
    let is_register = claims.objects == [ModelKind::Register];
    let lists = || is_register.then(|| history.with_earlier_lists()).flatten();
    let (assumed, value) = lists().or_else(|| history.with_earlier_writes())?;
    if history.default_values().contains(&value) {
        return Some((assumed, missing_key(history, &value.to_string())));
    } else if feed::is_feed(history) {
        let why = format!(
            "If the feed had events up to position {value} before the history began, the history \
             may be right. Then check the whole history"
        );
        return Some((assumed, why));
    }
    let mut steps = history.ops().flat_map(|op| accesses(&op, request(&op)));
    let named = claims.transactions.as_ref().and_then(|it| it.workload);
    let has_rows =
        named.or_else(|| Workload::guess(history).ok()) == Some(Workload::ClosedPredicate);
    if steps
        .any(|(f, _, it)| (matches!(f, "w" | "write") || has_rows && f == "insert") && *it == value)
    {
        let remedy = if has_rows {
            "list its first rows in an operation `init`"
        } else {
            "say with --initial what the database held (`null` for nothing)"
        };
        let why = format!(
            "The history writes values such as {value}, but may be right if its first reads got \
             them from writes before it began. Check the whole history, or {remedy}"
        );
        return Some((assumed, why));
    }
    let remedy = match value {
        _ if has_rows => {
            "Then list its rows in an operation `init`, or check the whole history".to_owned()
        }
        _ if value.has_error() => "Then give --initial. Record a refusal as `fail`".to_owned(),
        Value::List(_) if is_transactional(history) && has_appends(history) => {
            "Then name them in --initial if all lists had the same, begin with a transaction that \
             appends them, or check the whole history"
                .to_owned()
        }
        Value::List(_) if has_appends(history) || history.ops().all(|op| op.verb() != "write") => {
            let each = history.ops().any(|op| op.key().is_some());
            let each = if each { " if all keys had the same" } else { "" };
            format!("Then list all of them in --initial{each}, or check the whole history")
        }
        _ if history.ops().any(|op| op.verb() == "add") => {
            "Then say with --initial what it held before the first add".to_owned()
        }
        _ => format!(
            "Then say what it held, as in --initial {} if all keys had the same, begin with a \
             write to each key, or check the whole history",
            quote(&value.to_string())
        ),
    };
    let why = format!(
        "The first reads return values that nobody had written, such as {value}. If the database \
         had them before, the history may be right. {remedy}"
    );
    Some((assumed, why))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checking::{Request, check};
    use quorate_checkers::format::{self, Format, Options};

    pub(super) fn log(text: &str) -> History {
        let options = Options { synthesise: true, ..Options::default() };
        format::read(text.as_bytes(), "test", Format::JepsenLog, options).unwrap().history
    }

    #[test]
    fn a_cas_that_failed_without_an_error_may_not_have_been_refused() {
        for (error, is_doubted) in [("", true), (":precondition-failed", false), ("nil", false)] {
            let begin = "INFO  jepsen.util - 0";
            let text = format!("{begin} :invoke :cas [nil 2]\n{begin} :fail :cas [nil 2] {error}");
            let read = format::read(text.as_bytes(), "test", Format::JepsenLog, Options::default());
            let readings = readings(&read.unwrap().history, &Claims::default());
            let reading = readings.iter().find(|(_, why)| why == REFUSALS);
            let error = reading.map(|(history, _)| history.events().last().unwrap().error());
            assert_eq!(error, is_doubted.then_some(None), "{text}");
        }
    }

    #[test]
    fn what_came_before_a_history_counts_in_the_order_of_times_too() {
        let lock = |end| {
            vec![(0, "release", 1), (1, "acquire", 10), (2, "acquire", 30), (1, "release", end)]
        };
        let permits = vec![(0, "release", 30), (1, "acquire", 10), (2, "acquire", 20)];
        for (object, first, value, ops, valid) in [
            (ModelKind::Mutex, 100, "nil", lock(20), Valid::Unknown),
            (ModelKind::Mutex, 100, "nil", lock(40), Valid::False),
            (ModelKind::Semaphore, 0, "2", permits, Valid::Unknown),
        ] {
            let events = ops.into_iter().flat_map(|op| [(op, "invoke"), (op, "ok")]);
            let lines = events.zip(first..).map(|(((process, f, time), kind), index)| {
                let place = format!(":index {index} :process {process} :time {time}");
                format!("{{{place} :type :{kind} :f :{f} :value {value}}}")
            });
            let text = lines.collect::<Vec<_>>().join("\n");
            let read = format::read(text.as_bytes(), "test", Format::Edn, Options::default());
            let claims = Claims { objects: vec![object], ..Claims::default() };
            let source = Some("guessed".to_owned());
            let request = Request { source, starts_empty: false, ..claims.into() };
            assert_eq!(check(&read.unwrap().history, &request).valid, valid, "{text}");
        }
    }

    #[test]
    fn a_crashed_write_without_its_invocation_explains_only_values_that_nobody_wrote() {
        for (last, valid) in [(4, Valid::Unknown), (1, Valid::False)] {
            let ops = [(0, "ok", "write", "1"), (0, "ok", "write", "2")];
            let ops = ops.into_iter().chain([(1, "info", "write", ":timed-out")]);
            let line = |(process, kind, f, value): (u32, &str, &str, &str)| {
                format!("{{:process {process} :type :{kind} :f :{f} :value {value}}}\n")
            };
            let text =
                ops.map(line).collect::<String>() + &line((0, "ok", "read", &last.to_string()));
            let options = Options { synthesise: true, ..Options::default() };
            let read = format::read(text.as_bytes(), "test", Format::Edn, options).unwrap();
            let claims = Claims { objects: vec![ModelKind::Register], ..Claims::default() };
            let request = Request { starts_empty: false, ..claims.into() };
            assert_eq!(check(&read.history, &request).valid, valid, "{text}");
        }
    }

    #[test]
    fn a_value_that_the_history_writes_is_not_called_unwritten() {
        for (written, reason) in [(1, "nobody had written"), (2, "writes values such as 2")] {
            let text = format!("0 :ok :read 2\n0 :ok :write {written}\n");
            let (_, why) = earlier_writes(&log(&text), &Claims::default()).unwrap();
            assert!(why.contains(reason), "{why}");
        }
    }
}
