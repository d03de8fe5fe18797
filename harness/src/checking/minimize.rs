//! Shrinks a history that fails its check.

use super::doubts::{Remaining, UNCAUSED, has_other_outcome, is_excerpt, reorder};
use super::guess::own_checker;
use super::{Request, as_checked, check_until, run_checkers, stop_after};
use quorate_checkers::ambiguity::{accesses, change_of_other_keys, misnamed_field};
use quorate_checkers::checker::{
    self, BANK, COUNTER, Case, Claims, FEED, LOG, MONOTONIC, ORDERS, SESSION, STATS, TIMESTAMPS,
    WATCH,
};
use quorate_checkers::history::{ASKS, EventType, EventView, History, OpIndex, OpView};
use quorate_checkers::linearizable::{self, ModelKind};
use quorate_checkers::reduce;
use quorate_checkers::transactions::{Workload, request};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::{Anomaly, Valid, Verdict};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// The failed check of the whole history, which its parts must repeat.
#[derive(Clone, Copy)]
struct Whole<'a> {
    history: &'a History,
    request: &'a Request,
    verdict: &'a Verdict,
    stop: &'a (dyn Fn() -> bool + Sync),
    /// Its changes that were [`maybe_refused`].
    refused: &'a BTreeSet<i64>,
}

/// Returns the smallest part found of the history that still fails in the same way, or `None` if
/// `verdict` does not say that the history fails.
pub fn minimize(history: &History, request: &Request, verdict: &Verdict) -> Option<History> {
    if verdict.valid != Valid::False {
        return None;
    }
    let claims = &request.claims;
    let stop = stop_after(request.timeout);
    let assumed = as_checked(history, request, verdict);
    let history = assumed.as_ref().unwrap_or(history);
    // A part may lack the statuses which show that `null` can be a refusal.
    let open = history.with_refusals_open().filter(|_| !request.starts_empty);
    let history = open.as_ref().map_or(history, |it| &it.0);
    let whole = Whole { history, request, verdict, stop: &stop, refused: &maybe_refused(history) };
    if let Some(smallest) = despite_first_reads(whole) {
        return Some(smallest);
    }
    let threads = request.threads.unwrap_or(0);
    let options = checker::options(&Case { history, claims, threads, stop: &stop });
    // If a part declared that a container was empty, the take of an older item would be enough.
    let has_older_items = !request.starts_empty
        && claims.objects.iter().any(|kind| kind.is_container())
        && history.with_earlier_writes().is_some();
    let linearizable = claims.objects.first().filter(|_| !has_older_items).and_then(|kind| {
        let certain = (!request.starts_empty).then(|| certain_reading(history, verdict));
        linearizable::minimize(certain.as_ref().unwrap_or(history), *kind, &options)
            .filter(|part| is_beyond_doubt(when_written(part), whole) || stop())
    });
    // Reads of initial items alone show no violation, although they stay in a part that does.
    let is_initial = |it: &&Anomaly| it.evidence.doubted && UNCAUSED.contains(&it.kind.as_str());
    let initial = verdict.anomalies.iter().filter(is_initial).map(|it| identity(history, it));
    let initial: Vec<_> = initial.filter(|_| !has_only_models(claims)).collect();
    let declares = !has_older_items && declares_initial(whole, &initial);
    let mut smallest = linearizable.unwrap_or_else(|| by_checks(whole, &initial, declares));
    if declares {
        smallest.set_initial(smallest.initial().clone());
    }
    smallest.set_from_start();
    Some(smallest)
}

/// Returns the original indices of the changes whose results may mean a refusal.
fn maybe_refused(history: &History) -> BTreeSet<i64> {
    let plain = history.without_rows();
    let readings = plain.iter().chain([history]).flat_map(History::with_refused_adds);
    let open = plain.as_ref().and_then(History::with_refusals_open);
    let readings = Vec::from_iter(readings.chain(open).map(|it| it.0));
    let refused = history.ops().filter(|op| readings.iter().any(|it| has_other_outcome(it, op)));
    refused.map(|op| origin(&op)).collect()
}

/// Returns the index that an operation has in the first file.
fn origin(op: &OpView<'_>) -> i64 {
    op.invoke.original_index().unwrap_or(op.invoke.index.0.into())
}

/// Checks whether a workload claims no guarantee of its own. All claim that operations succeed.
fn has_only_models(claims: &Claims) -> bool {
    claims.guarantees.iter().all(|it| *it == &STATS)
}

/// Checks whether the smallest part says what the database held at first. In a part, any read can
/// be the first. With the initial value, it still proves what it proves in the whole history.
fn declares_initial(whole: Whole<'_>, initial: &[Identity]) -> bool {
    let Whole { history, verdict, .. } = whole;
    let is_uncaused = |it: &Anomaly| UNCAUSED.contains(&it.kind.as_str());
    // With it, the changes that a watch reports before the first put would need their puts.
    !verdict.checkers.contains_key(WATCH.name)
        && (initial.is_empty() || verdict.anomalies.first().is_some_and(is_uncaused))
        && shows_no_more(history, whole)
}

/// Checks whether a part has only known types of anomaly once it declares its initial value. Some
/// checkers of workloads report older values only then.
fn shows_no_more(part: &History, Whole { request, verdict, stop, .. }: Whole<'_>) -> bool {
    let kinds = || run_checkers(&when_written(part), request, stop).anomaly_types;
    request.starts_empty
        || has_only_models(&request.claims)
        || kinds().iter().all(|kind| verdict.anomaly_types.contains(kind))
}

/// Shrinks a history by checking its parts. The `initial` anomalies alone do not make a part fail.
/// Each part `declares` its initial value, or none does.
fn by_checks(whole: Whole<'_>, initial: &[Identity], declares: bool) -> History {
    let Whole { history, request, verdict, stop, .. } = whole;
    let claims = &request.claims;
    // Removing a write while keeping a read of its value also makes a history invalid, but by
    // new types of anomaly. So only those of the whole history count.
    // For the guarantees of workloads, the type is not enough: without its delivery, any
    // message seems lost, and without one request, etcd's later answers seem wrong.
    // Orders often have more anomalies than are listed, so removing one reveals a new one. But
    // any order is a phantom without its request, and an open one is stuck without the drain.
    let is_of_workload = |it: &&Anomaly| {
        (it.checker != ORDERS.name || matches!(it.kind.as_str(), "phantom-order" | "stuck-saga"))
            && claims.guarantees.iter().any(|of| of.name == it.checker)
    };
    let known: Vec<_> = verdict.anomalies.iter().map(|it| identity(history, it)).collect();
    // Likewise, any element of a list is garbage without its append, and a snapshot is
    // stale without the last write of a value that repeats. A slow node is down without its answer.
    let needs_identity = |it: &&Anomaly| {
        is_of_workload(it)
            || matches!(it.kind.as_str(), "garbage-read" | "unavailable-after-heal")
            || it.kind == "thin-air-read" && it.evidence.subject.is_some()
            || it.checker == TIMESTAMPS.name
    };
    // A bank without a transfer would be taken for a register when the part is checked again.
    let guessed = own_checker(&when_written(history));
    let guessed = guessed.filter(|it| request.source.is_some() || claims.guarantees.contains(it));
    let written = if declares { when_written } else { History::clone };
    let book = last_book(history);
    // Without a delete or an insert, a read that rightly missed a row seems stale.
    let has_rows = Workload::guess(history).ok() == Some(Workload::ClosedPredicate);
    let fails = |part: &History| {
        let smaller = run_checkers(part, request, stop);
        let is_known = |kind: &String| verdict.anomaly_types.contains(kind);
        let is_certain = |it: &Anomaly| !initial.contains(&identity(part, it));
        let mut findings = smaller.anomalies.iter().filter(needs_identity);
        // Each counts once: a read of one unsent message must not become a read of several.
        let mut left: Vec<&Identity> = known.iter().collect();
        smaller.valid == Valid::False
            && keeps_writers(part, history, claims)
            && last_book(part) == book
            && (!has_rows || keeps_an_anomaly(part, whole))
            && (guessed.is_none() || own_checker(&when_written(part)) == guessed)
            && (initial.is_empty() || smaller.anomalies.iter().any(is_certain))
            && smaller.anomaly_types.iter().all(is_known)
            && totals(&smaller).all(|total| totals(verdict).any(|it| it == total))
            && findings.all(|it| {
                let it = identity(part, it);
                let at = left.iter().position(|other| **other == it);
                at.map(|at| left.swap_remove(at)).is_some()
            })
            && (!declares || shows_no_more(part, whole))
            && is_beyond_doubt(written(part), whole)
            && fails_with_changes(part, written, whole)
    };
    let first = verdict.anomalies.first();
    let mut evidence = first.map_or_default(|anomaly| anomaly.ops.clone());
    if first.is_some_and(|it| is_of_workload(&it)) {
        evidence.extend(sources(history, &evidence));
    }
    reduce::reduce(history, &evidence, stop, fails)
}

/// Checks whether a part has all operations of an anomaly of the whole history.
fn keeps_an_anomaly(part: &History, Whole { history, verdict, .. }: Whole<'_>) -> bool {
    let kept = origins(part.ops());
    let mut all = verdict.anomalies.iter().map(|it| history.ops_at(&it.ops));
    all.any(|ops| ops.iter().all(|op| kept.contains(&origin(op))))
}

/// Returns the last book of orders. Without it, an earlier one would count as final.
fn last_book(history: &History) -> Option<&Value> {
    history.ops().filter(|op| op.verb() == "book").filter_map(|op| op.output()).last()
}

/// Returns a part as it is in its file, where it is no excerpt.
fn when_written(part: &History) -> History {
    let mut written = part.clone();
    written.set_initial(part.initial().clone());
    written
}

/// Checks whether a part that fails does so in every reading, such as with its ties overlapping,
/// and with a type of anomaly that is certain in the `whole` history. Objects name a violation
/// after their operations, so its type may change.
fn is_beyond_doubt(part: History, whole: Whole<'_>) -> bool {
    if whole.request.starts_empty {
        return true;
    } else if misnamed_field(&part).is_some() && misnamed_field(whole.history).is_none() {
        return false;
    }
    // Without the other statuses, a refusal would count as a success.
    let kept = &origins(part.ops()) & whole.refused;
    if !kept.is_empty() && !kept.is_subset(&maybe_refused(&part)) {
        return false;
    }
    let (_, smaller) = check_part(part, whole);
    let certain = |verdict: &Verdict| -> BTreeSet<String> {
        let certain = verdict.anomalies.iter().filter(|it| !it.evidence.doubted);
        certain.map(|it| it.kind.clone()).collect()
    };
    let kinds = certain(whole.verdict);
    let fits = |kind: &String| !whole.request.claims.objects.is_empty() || kinds.contains(kind);
    smaller.valid == Valid::False && (kinds.is_empty() || certain(&smaller).iter().any(fits))
}

/// Checks whether a part has all writes of the values that it found, if a model needs them. A read
/// of a repeated value may seem stale without one of its writes. Linearizable registers keep one
/// write of each value that was read, which would otherwise count as a second initial value.
fn keeps_writers(part: &History, history: &History, claims: &Claims) -> bool {
    if claims.objects.contains(&ModelKind::Register) {
        let reads = part.part(|op| op.verb() == "read", |_| false);
        let (kept, all) = (writers(part, &reads), writers(history, &reads));
        return kept.keys().eq(all.keys());
    }
    if claims.objects.contains(&ModelKind::Counter) {
        // Without an add, any sum seems wrong.
        let keys: BTreeSet<_> = part.ops().map(|op| op.key()).collect();
        let is_add = |op: &OpView<'_>| op.verb() == "add" && keys.contains(&op.key());
        return part.ops().filter(is_add).count() == history.ops().filter(is_add).count();
    }
    claims.registers.is_empty()
        && claims.isolation.is_empty()
        && claims.transactions.is_none()
        && !claims.guarantees.contains(&&SESSION)
        || writers(part, part) == writers(history, part)
}

/// Checks whether a part of a set or a container has a culprit that remains one beside all that may
/// explain it: the other changes of its items, and the takes of unknown outcome.
fn fails_with_changes(part: &History, written: fn(&History) -> History, whole: Whole<'_>) -> bool {
    fn item<'a>(op: &OpView<'a>) -> Option<(Option<&'a Value>, &'a Value)> {
        let item = [op.input()].into_iter().chain(op.output()).find(|it| !it.is_null())?;
        Some((op.key(), item))
    }
    if !whole.request.claims.objects.iter().any(|it| it.is_container() || *it == ModelKind::Set) {
        return true;
    }
    let items: BTreeSet<_> = part.ops().filter_map(|op| item(&op)).collect();
    let kept = origins(part.ops());
    let is_kept = |op: &OpView<'_>| op.invoke.original_index().is_some_and(|it| kept.contains(&it));
    let explains = |op: &OpView<'_>| {
        !matches!(op.verb(), "contains" | "peek" | "read")
            && item(op).map_or(op.outcome == EventType::Info, |it| items.contains(&it))
    };
    let full =
        linearizable::original(whole.history).part(|op| is_kept(op) || explains(op), |_| false);
    // Without more of its adds than of its takes, an item would seem to be taken too often.
    let end = part.events().last().and_then(EventView::original_index);
    let removed = full.ops().filter(|op| !is_kept(op) && op.invoke.original_index() < end);
    let mut surplus: BTreeMap<_, i64> = BTreeMap::new();
    surplus.extend(part.ops().filter(|op| op.input().is_null()).map(|op| (item(&op), 0)));
    for op in removed.filter(|op| op.outcome != EventType::Fail) {
        surplus.entry(item(&op)).and_modify(|it| *it += if op.input().is_null() { -1 } else { 1 });
    }
    let culprits = |part: &History| {
        let (part, verdict) = check_part(written(part), whole);
        let ops = verdict.anomalies.iter().flat_map(|it| part.ops_at(&it.ops));
        (verdict.valid == Valid::False).then(|| origins(ops))
    };
    let agree =
        |(a, b): (BTreeSet<_>, BTreeSet<_>)| a.is_empty() || b.is_empty() || !a.is_disjoint(&b);
    surplus.values().all(|it| *it <= 0) && culprits(&full).zip(culprits(part)).is_some_and(agree)
}

/// Checks a part as `quorate check` checks its file. Returns what the verdict is about, too.
fn check_part(mut part: History, whole: Whole<'_>) -> (History, Verdict) {
    part.set_from_start();
    let request = Request { source: None, ..whole.request.clone() };
    let (assumed, verdict) = check_until(&part, &request, whole.stop);
    (assumed.unwrap_or(part), verdict)
}

/// Returns the history without the refusals and the order that its reader has only assumed.
/// Otherwise it may shrink to a violation that is due to these assumptions. The same holds for the
/// keys whose violations a change of several keys may explain, or that are in doubt while
/// those of other keys are certain.
fn certain_reading(history: &History, verdict: &Verdict) -> History {
    let unrefused = history.without_assumed_refusals();
    let mut marked = linearizable::original(unrefused.as_ref().unwrap_or(history));
    let change = change_of_other_keys(history);
    let is_outdone = |anomaly: &Anomaly| {
        let mut certain = verdict.anomalies.iter().filter(|it| !it.evidence.doubted).peekable();
        certain.peek().is_some() && certain.all(|it| it.evidence.key != anomaly.evidence.key)
    };
    let excused = verdict
        .anomalies
        .iter()
        .filter(|it| it.evidence.doubted && (change(it).is_some() || is_outdone(it)));
    let keys: BTreeSet<_> =
        excused.flat_map(|it| history.ops_at(&it.ops)).map(|op| op.key()).collect();
    if !keys.is_empty() {
        marked = marked.part(|op| !keys.contains(&op.key()), |_| true);
    }
    reorder(&marked).map_or(marked, |it| it.0)
}

/// Returns the total of each bank. It may be that of most reads, and so depend on the part.
fn totals(verdict: &Verdict) -> impl Iterator<Item = (&String, &Json)> {
    let details = verdict.checkers.get(BANK.name).into_iter().flat_map(|bank| &bank.details);
    details.filter(|(name, _)| name.starts_with("total"))
}

/// Returns a part that fails whatever its first reads found, if `verdict` blames such reads. In an
/// excerpt, any read may have found an earlier value.
fn despite_first_reads(whole: Whole<'_>) -> Option<History> {
    let Whole { history, request, verdict, stop, .. } = whole;
    let applies = !request.starts_empty
        && (has_only_models(&request.claims) || request.claims.guarantees.contains(&&SESSION));
    let marked = applies.then(|| linearizable::original(history))?;
    let before = |it: &History| {
        it.with_earlier_writes().map(|it| it.0).or_else(|| it.with_earlier_attempts())
    };
    let (earlier, is_cut) = (before(&marked), is_excerpt(history));
    let earlier = earlier.as_ref().or(is_cut.then_some(&marked))?;
    let mut certain = run_checkers(earlier, request, stop);
    certain.anomaly_types.retain(|kind| !is_cut || !UNCAUSED.contains(&kind.as_str()));
    let remaining = Remaining::of(earlier, &certain);
    verdict.anomalies.iter().find(|anomaly| !remaining.has(history, anomaly))?;
    let proven = certain.anomalies.iter().filter(|it| remaining.has(earlier, it));
    let proven = proven.map(|it| earlier.ops_at(&it.ops));
    let culprits: Vec<_> = proven.map(|ops| (origins(ops.clone()), assumed(ops))).collect();
    let fails = |part: &History| {
        let earlier = before(part);
        let reading = earlier.as_ref().unwrap_or(part);
        let smaller = run_checkers(reading, request, stop);
        let (kept, mut found) = (origins(part.ops()), smaller.anomalies.iter());
        let old = assumed(reading.ops());
        // Without their writes, innocent operations show the same type of anomaly.
        let is_same = |it: &Anomaly| {
            let blamed = origins(reading.ops_at(&it.ops));
            let mut present = culprits.iter().filter(|(_, values)| values.is_subset(&old));
            present.any(|(ops, _)| ops.is_subset(&kept) && !ops.is_disjoint(&blamed))
        };
        // Objects fail one by one, so the others vanish as the part shrinks.
        let remains = match request.claims.objects[..] {
            [] => found.all(|it| remaining.has(reading, it)),
            _ => found.any(|it| remaining.has(reading, it) && is_same(it)),
        };
        smaller.valid == Valid::False
            && remains
            && keeps_writers(part, history, &request.claims)
            && is_beyond_doubt(part.clone(), whole)
            && fails_with_changes(part, History::clone, whole)
    };
    let mut smallest = reduce::reduce(history, &verdict.anomalies.first()?.ops, stop, fails);
    smallest.set_from_start();
    Some(smallest)
}

/// Returns the original indices of operations. Those that a reading has added have none.
fn origins<'a>(ops: impl IntoIterator<Item = OpView<'a>>) -> BTreeSet<i64> {
    ops.into_iter().filter_map(|op| op.invoke.original_index()).collect()
}

/// Returns the keys and arguments of the operations that a reading has added.
fn assumed<'a>(ops: impl IntoIterator<Item = OpView<'a>>) -> BTreeSet<KeyedValue<'a>> {
    let added = ops.into_iter().filter(|op| op.invoke.original_index().is_none());
    added.map(|op| (op.key(), None, op.input())).collect()
}

/// Returns the invocations whose arguments are in the lists that these operations returned.
fn sources(history: &History, events: &[OpIndex]) -> Vec<OpIndex> {
    let ops = history.ops_at(events);
    let items: BTreeSet<&Value> =
        ops.iter().filter_map(|op| op.output()?.as_items()).flatten().collect();
    history.ops().filter(|op| items.contains(op.input())).map(|op| op.invoke.index).collect()
}

/// The key of an operation, the key of its step, and a value.
type KeyedValue<'a> = (Option<&'a Value>, Option<&'a Value>, &'a Value);

/// Counts the writes in `history`, also those of transactions, of each value that `part` found.
fn writers<'a>(history: &'a History, part: &'a History) -> BTreeMap<KeyedValue<'a>, usize> {
    let result = |op: OpView<'a>| match (op.verb(), op.outcome) {
        ("cas", EventType::Fail) => op.complete?.error()?.as_list()?.get(1),
        ("cas", _) => op.input().as_list()?.first(),
        _ => op.output(),
    };
    let mut found = BTreeSet::new();
    for (op, output) in part.ops().filter_map(|op| Some((op, result(op)?))) {
        for (_, key, value) in
            accesses(&op, output).filter(|it| matches!(it.0, "r" | "read" | "cas"))
        {
            let values = value.as_list().unwrap_or_default().iter().chain([value]);
            found.extend(values.map(|it| (op.key(), key, it)));
        }
    }
    let mut counts = BTreeMap::new();
    // A dirty read may have seen the attempt of a transaction that aborted.
    for op in history.ops().filter(|op| op.outcome != EventType::Fail || op.verb() == "txn") {
        let written = if op.verb() == "txn" { request(&op) } else { op.written() };
        let writes = accesses(&op, written).filter(|it| !matches!(it.0, "r" | "read"));
        for value in writes.map(|it| (op.key(), it.1, it.2)).filter(|it| found.contains(it)) {
            *counts.entry(value).or_insert(0) += 1;
        }
    }
    counts
}

/// The type or the explanation of an anomaly, its subject, and the original indices of its events.
type Identity = (String, Option<(Json, Json)>, Vec<i64>);

/// Returns what identifies an anomaly in every part of a history that shows it.
fn identity(history: &History, anomaly: &Anomaly) -> Identity {
    let order = anomaly.evidence.order.as_ref().map(|it| (it.order.as_str().into(), Json::Null));
    let subject = anomaly.evidence.subject.clone().or(order);
    // Other reads may have returned the same sum, and rightly so.
    let needs_events =
        subject.is_none() || [COUNTER.name, MONOTONIC.name].contains(&&*anomaly.checker);
    let indices = anomaly.ops.iter().filter(|_| needs_events).map(|index| {
        let event = history.events().get(index.0 as usize);
        event.and_then(EventView::original_index).unwrap_or(i64::from(index.0))
    });
    let mut indices: Vec<_> = indices.collect();
    // Without an attempt that failed or came too late, an item is unexpected for another reason.
    if anomaly.kind.starts_with("unexpected") && !needs_events {
        let changes =
            history.ops_at(&anomaly.ops).into_iter().filter(|it| !ASKS.contains(&it.verb()));
        indices.push(changes.take(1).count() as i64);
    }
    // These have several proofs of one type, and their explanations name no indices.
    let is_exact = [FEED.name, LOG.name].contains(&&*anomaly.checker);
    (if is_exact { &anomaly.explanation } else { &anomaly.kind }.clone(), subject, indices)
}
