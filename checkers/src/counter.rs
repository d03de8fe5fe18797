//! Counters: checks whether each value read can be the sum of the amounts added.
//!
//! `add` adds its argument, which may be negative, and `read` returns the sum, or `null` for a
//! counter that nobody touched. An eventually consistent counter may miss any add for a while. So
//! during a run, a read may return the sum of any subset of the adds that had begun when it ended.
//! After all faults are healed and the replicas have converged, the value must be exact: the sum
//! of all acknowledged adds, plus any subset of those with an unknown outcome (like Maelstrom's
//! `pn-counter`). `final_phase` determines the final value of each node. Without a final phase, a
//! wrong last value may still be corrected, so the verdict is unknown.
//!
//! Whether a set of adds can produce a sum is decided exactly as long as that is cheap, and by
//! lower and upper bounds beyond that; the report says which. Failed adds never count. After an
//! operation other than these two, or an add of anything but a 64-bit integer, reads are no
//! longer checked, and the verdict is at best "unknown".
//!
//! Cost: O(n log n) if small steps fill the gaps between the possible sums, as they usually do;
//! otherwise O(adds × range of the sums / 64), up to a limit.

mod sums;

use crate::final_phase::{self, KeyPhase, at, key_text};
use crate::findings::{Findings, changes_or_shows, results};
use crate::history::{EventType, History, KeyGroup, OpIndex, OpView};
use crate::linearizable::crashed_if_false;
use crate::value::Value;
use crate::verdict::CheckerReport;
use sums::Sums;

/// The numbers for all counters.
#[derive(Default)]
struct Totals {
    reads: usize,
    finals: usize,
    bounds: serde_json::Map<String, serde_json::Value>,
    inexact: bool,
}

/// The values that are possible at the end of a run.
struct Possible {
    /// The sum of the initial value and all acknowledged adds.
    certain: i128,
    /// The number of adds with an unknown outcome.
    crashed: usize,
    sums: Sums,
}

/// Checks every counter of a history.
pub fn check(history: &History) -> CheckerReport {
    let begin = final_phase::begin_of_reads(history);
    let unfinished = final_phase::unfinished(history)
        .or_else(|| begin.is_none().then(|| "the history has no final phase".to_owned()));
    let (mut findings, mut totals) = (Findings::new("counter"), Totals::default());
    findings.need_real_time(history);
    findings.need_keys(&history.ops().filter(changes_or_shows), &["add"]);
    let Some(initial) = sum(history.initial()) else {
        return CheckerReport::unknown("the initial value is not a 64-bit integer".to_owned());
    };
    let (partition, mut supported) = (history.by_key(), true);
    for group in partition.groups() {
        let odd = first_unsupported(&group, &mut findings);
        let reads = results(group.ops(), "read");
        let reads: Vec<_> = reads.filter_map(|(op, value)| Some((op, sum(value)?))).collect();
        within_bounds(&group, initial, &reads, odd, &mut totals, &mut findings);
        if odd.is_some() {
            supported = false;
            continue;
        }
        let possible = Possible::of(&group, initial);
        totals.inexact |= !possible.sums.are_exact();
        let name = group.key.map_or_else(|| "counter".to_owned(), key_text);
        let bounds = Value::from(possible.sums.bounds().map(Value::integer));
        totals.bounds.insert(name, serde_json::Value::from(&bounds));
        let phase = KeyPhase::of(&group, begin);
        let finals = reads.iter().map(|(op, _)| *op).enumerate();
        let finals = finals.filter(|(_, op)| Some(op.invoke.index) > phase.over);
        let last = final_phase::last_reads(finals, &group, phase);
        let is_left_out = phase.is_left_out(&group, reads.iter().map(|(op, _)| *op));
        let fits = |read: usize| possible.sums.has(reads[read].1);
        let may_fit = |reads: &Vec<usize>| reads.iter().copied().any(fits);
        let may_differ = last.values().all(may_fit);
        for (node, read) in final_phase::final_reads(&last, |read| reads[read].1, fits) {
            totals.finals += 1;
            let (op, count) = &reads[read];
            let explain = || possible.explain(op, node, *count);
            match unfinished.as_deref().or(is_left_out.then_some(final_phase::LEFT_OUT)) {
                _ if fits(read) => {}
                None if may_differ => findings.undecided(|| {
                    "the last reads overlap and agree only on a wrong sum, but each node also \
                     returned a possible one; read all nodes once more"
                        .to_owned()
                }),
                None if last.values().any(|own| own.contains(&read) && may_fit(own)) => {}
                None => {
                    let explain = || format!("At the end, {}", explain());
                    let subject = (group.key, &possible.sums.excluding(*count));
                    findings.add_about("counter-wrong", subject, [*op], explain);
                }
                Some(why) => findings.undecided(|| {
                    format!("{} A store may still correct this, because {why}.", explain())
                }),
            }
        }
    }
    if supported && unfinished.is_none() && totals.finals == 0 {
        findings.undecided(|| "no read of the final phase was answered".to_owned());
    }
    findings.detail("reads", totals.reads);
    findings.detail("final_reads", totals.finals);
    findings.detail("final_bounds", totals.bounds);
    findings.detail("exact", !totals.inexact);
    findings.report(totals.reads, "no read of a counter was answered")
}

/// Checks whether some of the `amounts` add up to `sum`, as exactly as [`check`] does.
pub fn is_subset_sum(sum: i128, amounts: &[i64]) -> bool {
    Sums::of(0, amounts.iter().copied().map(i128::from)).has(sum)
}

/// Returns the value of a counter from the result of a read.
fn sum(output: &Value) -> Option<i128> {
    if output.is_null() { Some(0) } else { output.as_int().map(i128::from) }
}

/// Returns the amount that an operation adds, if it is an add that may have taken effect.
fn added(op: &OpView<'_>) -> Option<i128> {
    (op.f().as_str() == "add" && op.outcome != EventType::Fail)
        .then(|| op.input().as_int().map(i128::from))?
}

/// Returns the operation from which on the sum of a counter is unknown: the first that may have
/// taken effect and is neither a read nor an add of an integer. Also records reads that returned
/// something other than an integer.
fn first_unsupported(group: &KeyGroup<'_>, findings: &mut Findings) -> Option<OpIndex> {
    let mut first = None;
    for op in group.ops().filter(|op| op.outcome != EventType::Fail) {
        let (f, index) = (op.f(), op.invoke.index);
        match f.as_str() {
            "read" => {
                if let Some(value) = op.output().filter(|value| sum(value).is_none()) {
                    let end = op.complete.unwrap_or(op.invoke).index;
                    findings.undecided(|| {
                        format!("event {end} returned {value}, which is not a 64-bit integer")
                    });
                }
                continue;
            }
            "add" if added(&op).is_some() => continue,
            "add" => findings.undecided(|| {
                format!("event {index} adds {}, which is not a 64-bit integer", op.input())
            }),
            _ => findings
                .undecided(|| format!("{f} (event {index}) is not an operation of a counter")),
        }
        first = first.or(Some(index));
    }
    first
}

/// Checks each read against the adds that had begun when it ended, as long as the sum is known.
fn within_bounds(
    group: &KeyGroup<'_>,
    initial: i128,
    reads: &[(OpView<'_>, i128)],
    odd: Option<OpIndex>,
    totals: &mut Totals,
    findings: &mut Findings,
) {
    let mut adds = group.ops().filter_map(|op| Some((op.invoke.index, added(&op)?))).peekable();
    let (mut sums, mut begun) = (Sums::of(initial, []), 0);
    let ended = reads.iter().filter_map(|(op, count)| Some((op.end()?, op, *count)));
    let mut reads: Vec<(OpIndex, &OpView<'_>, i128)> = ended.collect();
    reads.sort_unstable_by_key(|(end, ..)| *end);
    for (end, op, count) in reads {
        if odd.is_some_and(|odd| odd < end) {
            break;
        }
        totals.reads += 1;
        while let Some((_, by)) = adds.next_if(|(invoke, _)| *invoke < end) {
            sums.may_add(by);
            begun += 1;
        }
        if sums.has(count) {
            continue;
        }
        let [low, high] = sums.bounds();
        let subject = (group.key, &sums.excluding(count));
        findings.add_about("counter-out-of-bounds", subject, [*op], || {
            let what = group.key.map_or_else(|| "the counter".to_owned(), key_text);
            let sums = match begun {
                0 => format!("it was {low} at first, and no add had started by then"),
                1 => format!("the one add that had started by then gives {low} or {high}"),
                n => format!("the {n} adds that had started by then give {low} to {high}"),
            };
            let is_gap = begun > 1 && (low..=high).contains(&count);
            let gap = if is_gap { ", and no combination of them gives this sum" } else { "" };
            let node = at(final_phase::node(op));
            let seen = op.output().unwrap_or(&Value::Null);
            format!("A read of {what}{node} returned {seen}, but {sums}{gap}.")
        });
    }
    totals.inexact |= !sums.are_exact();
}

impl Possible {
    fn of(group: &KeyGroup<'_>, initial: i128) -> Possible {
        let ended = |ok: bool| {
            let ops = group.ops().map(crashed_if_false);
            let adds = ops.filter(move |op| (op.outcome == EventType::Ok) == ok);
            adds.filter_map(|op| added(&op)).filter(|by| *by != 0)
        };
        let certain = initial + ended(true).sum::<i128>();
        Possible { certain, crashed: ended(false).count(), sums: Sums::of(certain, ended(false)) }
    }

    fn explain(&self, read: &OpView<'_>, node: &str, count: i128) -> String {
        let seen = read.output().unwrap_or(&Value::Null);
        let what = read.key().map_or_else(|| "the counter".to_owned(), key_text);
        let Possible { certain, crashed, .. } = self;
        let [low, high] = self.sums.bounds();
        let doubt = match crashed {
            0 => ", and all outcomes are known.".to_owned(),
            1 => format!(", and one with an unknown outcome makes it {low} or {high}."),
            n => format!(", and {n} with unknown outcomes make it {low} to {high}."),
        };
        let is_gap = (low..=high).contains(&count);
        let gap = if is_gap { " No combination of them gives this sum." } else { "" };
        format!(
            "the last read of {what}{} returned {seen}, but the acknowledged adds bring it to \
             {certain}{doubt}{gap}",
            at(node)
        )
    }
}
