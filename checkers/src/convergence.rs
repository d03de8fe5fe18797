//! Convergence: checks whether all replicas agree in the end, and how long that takes.
//!
//! Strong eventual consistency (Shapiro et al. 2011, section 2.2) promises that replicas which
//! have received the same updates are in the same state. So once all faults are healed and writes
//! have stopped, reads at all nodes must reach the same value and stay there. A key has
//! *converged* if the last reads of the final phase at all nodes returned the same value (see
//! `final_phase`). The convergence time ends with the last read that returned something else.
//! Lists are compared as sets, without order, and `null` is the empty list, or 0 for a counter.
//! Two last reads may differ if crashed changes can turn one value into the other, and no read had
//! returned the new value when the read of the old one began. If they can also turn it back, it
//! is enough that reads alternate no more often than changes crashed. Then the result is unknown.
//!
//! If a history has no final phase, replicas may still converge after its end. Then a key counts
//! as converged only if all reads after its last change returned the same value, with reads at
//! every node that the history names. Otherwise the result is unknown. It is also unknown if
//! crashed changes explain the first `PAIRS_MAX` pairs of last reads that differ. Takes O(n log n)
//! time for values with n elements in total.

use crate::counter::is_subset_sum;
use crate::figures::Quantiles;
use crate::final_phase::{self, KeyPhase, key_text, plain};
use crate::findings::{Findings, changes_or_shows};
use crate::history::{EventType, History, KeyGroup, OpIndex, OpView};
use crate::linearizable::describe::{counted, shortened};
use crate::value::Value;
use crate::verdict::CheckerReport;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of characters shown of a value.
const SHOWN_MAX: usize = 60;
/// The maximum number of pairs of different last reads that are compared: all those of 100 nodes.
const PAIRS_MAX: usize = 5_000;

/// A read after the last change, with its node and its result.
struct Read<'a> {
    op: OpView<'a>,
    node: &'a str,
    value: Value,
}

/// What the last reads of a key show.
enum Ending<'a, 'b> {
    /// All nodes reached this value.
    Agreed(&'a Value),
    /// They differ, but for this reason that proves nothing.
    Undecided(String),
    /// The last reads of two nodes that disagree.
    Diverged(&'a Read<'b>, &'a Read<'b>),
}

/// Checks whether all replicas agreed in the end.
pub fn check(history: &History) -> CheckerReport {
    let unfinished = final_phase::unfinished(history);
    let begin = final_phase::begin_of_reads(history);
    let is_final = begin.is_some() && unfinished.is_none();
    let named: BTreeSet<&str> = history.ops().map(|op| final_phase::node(&op)).collect();
    let why = unfinished.as_deref().unwrap_or("the history has no final phase");
    let first = final_phase::begin(history);
    let is_healed = first.zip(begin).is_some_and(|(mark, begin)| {
        mark.f().as_str() == final_phase::FINAL_PHASE && mark.index.0 <= begin.index.0 + 1
    });
    let when = if is_healed { "After all faults had ended" } else { "At the end" };
    let (mut findings, mut latencies) = (Findings::new("convergence"), Vec::new());
    findings.need_real_time(history);
    findings.need_keys(&history.ops().filter(changes_or_shows), &["add", "broadcast"]);
    let (mut keys, mut nodes) = (0, BTreeSet::new());
    let partition = history.by_key();
    for group in partition.groups() {
        let phase = KeyPhase::of(&group, begin);
        let reads = final_reads(&group, phase.over);
        let here: BTreeSet<&str> = reads.iter().map(|read| read.node).collect();
        let agree = reads.iter().all(|read| read.value == reads[0].value);
        // An operation that failed may name no node, if only answers do.
        let has_all = !here.is_empty() && named.iter().all(|it| it.is_empty() || here.contains(it));
        if !(is_final || agree && has_all) {
            findings.undecided(|| undecided(group.key, why));
        } else if !reads.is_empty() {
            keys += 1;
            if let Some(why) = phase.unanswered(&group, is_final) {
                findings.undecided(|| why);
            }
            match ending(&group, &reads, phase) {
                Ending::Agreed(agreed) => {
                    // Ordinary reads count here, and may show what the agreed `null` means.
                    let over = KeyPhase::of(&group, first).over;
                    let all = final_reads(&group, over);
                    let mut both = reads.iter().rev().zip(all.iter().rev());
                    let agreed =
                        both.find(|it| it.0.value == *agreed).map_or(agreed, |it| &it.1.value);
                    let since = first.or(over.map(|at| history.event(at)));
                    latencies.push(latency(since.map_or(0, |it| it.time().0), &all, agreed));
                }
                Ending::Undecided(why) => findings.undecided(|| why),
                Ending::Diverged(..) if phase.is_left_out(&group, reads.iter().map(|it| it.op)) => {
                    findings.undecided(|| undecided(group.key, final_phase::LEFT_OUT));
                }
                Ending::Diverged(one, other) => {
                    findings.add("diverged", [one.op, other.op], || {
                        explain(group.key, when, one, other)
                    });
                }
            }
        } else if !history.is_run() {
            // Other tools do not record that a final read was left out.
            let key = final_phase::of_key(group.key);
            findings.undecided(|| format!("no final read{key} was answered after its last change"));
        }
        nodes.extend(here);
    }
    latencies.sort_unstable();
    findings.detail("keys", keys);
    findings.detail("diverged", findings.figures.found.get("diverged").copied().unwrap_or(0));
    findings.detail("convergence_ms", serde_json::json!(Quantiles::of(&latencies)));
    findings.detail("nodes", json!(nodes));
    findings.report(keys, "no read of the final phase was answered")
}

/// Returns the answered reads of a key that began after this event.
fn final_reads<'a>(group: &KeyGroup<'a>, over: Option<OpIndex>) -> Vec<Read<'a>> {
    let finals = group.ops().filter(|op| op.verb() == "read");
    let finals = finals.filter(|op| Some(op.invoke.index) > over);
    let read = |op: OpView<'a>| {
        Some(Read { op, node: final_phase::node(&op), value: plain(op.output()?) })
    };
    let mut reads: Vec<Read<'_>> = finals.filter_map(read).collect();
    let is_untouched_counter = reads.iter().any(|read| read.value == Value::Int(0))
        && group.ops().all(|op| op.verb() == "read");
    let empty = if reads.iter().any(|read| read.value.as_list().is_some()) {
        Value::list(Vec::new())
    } else if is_untouched_counter || group.ops().any(|op| op.verb() == "add") {
        Value::Int(0)
    } else {
        Value::Null
    };
    for read in reads.iter_mut().filter(|read| read.value.is_null()) {
        read.value = empty.clone();
    }
    reads
}

/// Compares the last reads of all nodes.
fn ending<'a, 'b>(group: &KeyGroup<'_>, reads: &'a [Read<'b>], phase: KeyPhase) -> Ending<'a, 'b> {
    let last = final_phase::last_reads(reads.iter().map(|read| read.op).enumerate(), group, phase);
    let chosen = final_phase::final_reads(&last, |read| &reads[read].value, |_| true);
    let crashed = group.ops().filter(|op| op.outcome == EventType::Info && op.verb() != "read");
    let crashed: Vec<OpView<'_>> = crashed.collect();
    let counts = phase.counts(group);
    let of = |some: &[(&str, usize)]| compare(group, &crashed, &counts, reads, some);
    let result = of(&chosen);
    if matches!(result, Ending::Agreed(_)) {
        let written: BTreeSet<&Value> = group.ops().map(|op| op.written()).collect();
        let lists = chosen.iter().filter_map(|(_, read)| reads[*read].op.output());
        let lists = lists.filter(|list| list.as_list().is_some() && written.contains(list));
        if lists.collect::<BTreeSet<_>>().len() > 1 {
            let why = "the last reads return lists that were written with the same elements in \
                       different orders, and it is unclear whether the order matters";
            return Ending::Undecided(why.to_owned());
        }
    }
    if !matches!(result, Ending::Diverged(..)) {
        return result;
    }
    // A text or a map may list the same elements in another order, or mean the same as `null`.
    let may_be_unordered = |value: &Value| value.as_str().is_some() || value.as_map().is_some();
    if last.values().flatten().any(|read| may_be_unordered(&reads[*read].value))
        && (group.ops().any(|op| matches!(op.verb(), "add" | "broadcast"))
            || group.ops().all(|op| matches!(op.verb(), "read" | "remove")))
    {
        return Ending::Undecided("a last read is neither a list nor a number".to_owned());
    }
    let fit = |some: &[(&str, usize)]| !matches!(of(some), Ending::Diverged(..));
    match final_phase::find_choice(&last, |read| &reads[read].value, fit) {
        Ok(choice) => choice.map_or(result, |choice| of(&choice)),
        Err(why) => Ending::Undecided(why.to_owned()),
    }
}

/// Compares one last read of each node. `crashed` has the crashed changes of the key, and
/// `counts` selects the final reads.
fn compare<'a, 'b>(
    group: &KeyGroup<'_>,
    crashed: &[OpView<'_>],
    counts: impl Fn(&OpView<'_>) -> bool,
    reads: &'a [Read<'b>],
    chosen: &[(&str, usize)],
) -> Ending<'a, 'b> {
    // Of the reads of one value, the last to begin is the hardest to explain. The first is shown
    // if it proves the same.
    let mut by_value: BTreeMap<&Value, [usize; 2]> = BTreeMap::new();
    for (at, (_, read)) in chosen.iter().enumerate() {
        let [_, last] = by_value.entry(&reads[*read].value).or_insert([at; 2]);
        *last = std::cmp::max_by_key(at, *last, |at| chosen[*at].1);
    }
    let kept: BTreeSet<usize> = by_value.into_values().flatten().collect();
    let chosen: Vec<&'a Read<'b>> = kept.into_iter().map(|at| &reads[chosen[at].1]).collect();
    let finals = || reads.iter().filter(|read| counts(&read.op));
    let may_alternate = |old: &Value, new: &Value| {
        let both = finals().filter(|read| read.value == *old || read.value == *new);
        let states = both.map(|read| (read.op, read.value == *new));
        crashed_change(group, crashed, new, old).is_some()
            && final_phase::alternations(states) <= crashed.len()
    };
    let late = |old: &Read<'b>, new: &Read<'b>| {
        let change = crashed_change(group, crashed, &old.value, &new.value)?;
        let was_shown = finals().any(|at| at.value == new.value && at.op.precedes(&old.op));
        (!was_shown || may_alternate(&old.value, &new.value)).then_some(change)
    };
    let mut result = Ending::Agreed(&chosen.first().copied().unwrap_or(&reads[0]).value);
    let pairs = chosen.iter().enumerate();
    let pairs = pairs.flat_map(|(at, &one)| chosen[at..].iter().map(move |&other| (one, other)));
    for (one, other) in pairs.filter(|(one, other)| one.value != other.value).take(PAIRS_MAX) {
        match late(one, other).or_else(|| late(other, one)) {
            Some(op) => result = Ending::Undecided(final_phase::late_change(group.key, op)),
            None => return Ending::Diverged(one, other),
        }
    }
    result
}

/// Returns a crashed change, if such changes can turn the `old` value into the `new` one. An
/// operation that is unknown here can do anything, and so can an add or a remove on anything but a
/// plain set or a counter of integers.
fn crashed_change(
    group: &KeyGroup<'_>,
    crashed: &[OpView<'_>],
    old: &Value,
    new: &Value,
) -> Option<OpIndex> {
    let (mut added, mut removed, mut is_overwritten) = (Vec::new(), Vec::new(), false);
    // `null` may be read as empty or 0, and a written value may become a row of a list or a map.
    let differs = |written: &Value| match (&plain(written), new) {
        (Value::Null, Value::Int(0)) => group.ops().all(|op| op.verb() != "add"),
        (Value::Null, _) => !new.is_null() && !matches!(new.as_list(), Some([])),
        _ if new.as_list().is_some_and(|rows| rows.contains(written)) => false,
        (whole, Value::List(_) | Value::Map(_)) => whole.kind() == new.kind() && whole != new,
        (whole, _) => whole != new,
    };
    // Otherwise the argument of a `cas` may be `[key,[old,new]]`.
    let is_like = |from: &Value, to: &Value| {
        from.is_null() || from.as_list().is_some() || to.as_list().is_none()
    };
    for op in crashed {
        match op.verb() {
            // The argument of `inc` or `dec` is not what it adds.
            _ if matches!(op.f().as_str(), "add" | "broadcast") => added.push(op),
            "remove" if !op.input().is_null() => removed.push(op),
            "write" if differs(op.input()) => is_overwritten = true,
            "cas" if matches!(op.input().as_list(), Some([from, to]) if is_like(from, to) && differs(to)) =>
            {
                is_overwritten = true;
            }
            _ => return Some(op.invoke.index),
        }
    }
    let any = added.first().or(removed.first())?.invoke.index;
    let amounts: Option<Vec<i64>> = added.iter().map(|op| op.input().as_int()).collect();
    let amounts = amounts.filter(|_| removed.is_empty() && !is_overwritten);
    if let (Some(old), Some(new), Some(amounts)) = (old.as_int(), new.as_int(), amounts) {
        return is_subset_sum(i128::from(new) - i128::from(old), &amounts).then_some(any);
    }
    let (Some(old), Some(new), false) = (old.as_list(), new.as_list(), is_overwritten) else {
        return Some(any);
    };
    let mut change = None;
    for (here, there, changes) in [(new, old, added), (old, new, removed)] {
        let changes: BTreeMap<_, _> = changes.iter().rev().map(|op| (op.input(), op)).collect();
        for item in here.iter().filter(|item| there.binary_search(item).is_err()) {
            change = Some(changes.get(item)?.invoke.index);
        }
    }
    change
}

/// Explains why a key is undecided in a history without a complete final phase.
fn undecided(key: Option<&Value>, why: &str) -> String {
    let what = key.map_or_else(|| "the object".to_owned(), key_text);
    format!(
        "it is unknown whether the replicas agree: {why}, and no matching reads of {what} at all \
         nodes after its last change"
    )
}

/// Returns the time from the healing to the last result that differs from the agreed value.
fn latency(healed: u64, reads: &[Read<'_>], agreed: &Value) -> u64 {
    let differ = reads.iter().filter(|read| read.value != *agreed);
    let times = differ.filter_map(|read| Some(read.op.complete?.time().0));
    times.max().map_or(0, |time| time.saturating_sub(healed))
}

fn explain(key: Option<&Value>, when: &str, one: &Read<'_>, other: &Read<'_>) -> String {
    let what = key.map_or_else(|| "the object".to_owned(), key_text);
    let second = final_phase::at(other.node);
    let second = if second.is_empty() { " of another client" } else { second.as_str() };
    format!(
        "{when}, the replicas of {what} still disagreed. The last read{} \
         returned {}, and the one{second} returned {}.{}",
        final_phase::at(one.node),
        shown(&one.value),
        shown(&other.value),
        difference(&one.value, &other.value)
    )
}

fn shown(value: &Value) -> String {
    if let Some(items) = value.as_list() {
        return counted(items.len(), "element");
    }
    shortened(value.to_string(), SHOWN_MAX, "...")
}

/// Describes the elements that only one of two lists contains.
fn difference(one: &Value, other: &Value) -> String {
    let (Some(a), Some(b)) = (one.as_list(), other.as_list()) else { return String::new() };
    let only = |here: &[Value], there: &[Value], which: &str| {
        let items = here.iter().filter(|item| there.binary_search(item).is_err()).take(5);
        let items = items.map(Value::to_string).collect::<Vec<String>>().join(", ");
        if items.is_empty() { items } else { format!(" Only {which} contains {items}.") }
    };
    only(a, b, "the first") + &only(b, a, "the second")
}
