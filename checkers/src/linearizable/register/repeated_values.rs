//! Linearizability of registers whose values repeat: several methods, the cheapest first.
//!
//! 1. *Rename* ([`rename`](super::versions)): if each observation can have seen only one write,
//!    equal values get distinct names, and zones decide.
//! 2. *Cut* ([`segments`](super::segments)) the history where the value is certain. Each segment
//!    is then decided on its own, by zones if its values are unique or can be made so.
//! 3. *Search* the remaining segments, short ones first. An invalid segment makes the history
//!    invalid, whatever the others are. If the budget does not suffice for a segment, the result
//!    names it.
//!
//! A compare-and-set that was refused without reporting the value that it found needs a moment at
//! which the value was not the expected one. If a call that shows another value happened entirely
//! within it, there is such a moment, and the refused call is removed at the start.

use super::calls::{Action, INITIAL, OPEN, RegisterCall, RegisterCalls, ValueId};
use super::explain::Explainer;
use super::segments::{Segment, cut};
use super::versions::{Versions, installs, leaves, observes, rename};
use super::zones::{Clusters, Conflict};
use super::{by_zones, refused};
use crate::history::{EventType, OpIndex};
use crate::linearizable::Outcome;
use crate::linearizable::describe::{describe, millis};
use crate::linearizable::key::{Algorithm, KeyContext, KeyReport, decided, worst};
use crate::linearizable::options::Unknown;
use crate::linearizable::search::search;
use crate::model::Register;
use crate::verdict::Anomaly;
use serde_json::json;
use std::cell::LazyCell;
use std::collections::BTreeMap;

/// Checks a register that zones could not decide as a whole.
pub(super) fn check(context: &mut KeyContext<'_, '_>, register: &RegisterCalls<'_>) -> KeyReport {
    let register = &without_easy_refusals(register);
    // A violation without deadlines is also one with them.
    let has_deadlines = context.deadlines.is_some();
    if let Some(found) = near_linear(context, register).filter(|it| it.is_err() || !has_deadlines) {
        return decided(Algorithm::Renaming, found.err().map(|anomaly| *anomaly));
    }
    if has_deadlines {
        return whole(context, register);
    }
    let segments = cut(register);
    let cut = segments.len() > 1;
    let mut open: Vec<(Segment, RegisterCalls<'_>)> = Vec::new();
    for segment in segments {
        let part = part(register, &segment);
        let found = if cut { near_linear(context, &part) } else { None };
        match found {
            Some(Err(mut anomaly)) => {
                mark(context, register, &segment, &mut anomaly);
                return decided(Algorithm::Segments, Some(*anomaly));
            }
            Some(Ok(())) => {}
            None => open.push((segment, part)),
        }
    }
    // A search would have to cross all crashed calls before it finds even a plain violation.
    if let Some(register) = &open.first().map(|_| without_repeats(register))
        && let Some(Err(conflict)) = by_zones(register)
    {
        return decided(Algorithm::Zones, Some(Explainer { context, register }.explain(&conflict)));
    }
    open.sort_by_key(|(segment, _)| segment.calls.len());
    let reports = open.iter().map(|(segment, part)| {
        let mut report = by_search(context, part);
        if cut {
            report.algorithm = Algorithm::SegmentSearch;
            if let Outcome::Unknown(why) = report.outcome {
                let ((first, last), calls) = (span(register, segment), segment.calls.len());
                let time = |index| millis(context.history.event(OpIndex(index)).time());
                let mut part = format!("the {calls} operations from {first} to {last}");
                if context.history.has_times() {
                    part = format!("{part} ({} to {})", time(first), time(last));
                }
                report.outcome = Outcome::Unknown(Unknown::Segment(part, Box::new(why)));
            } else if let Some(anomaly) = &mut report.anomaly {
                mark(context, register, segment, anomaly);
            }
        }
        report
    });
    worst(reports, Algorithm::Segments)
}

/// Removes all observations of values that repeat, and gives each of their writes its own name.
/// That only allows more orders.
fn without_repeats<'a>(register: &RegisterCalls<'a>) -> RegisterCalls<'a> {
    let (mut values, mut writes) = (register.values.clone(), vec![0; register.values.len()]);
    let written = register.calls.iter().filter_map(|call| installs(call.action));
    written.chain([INITIAL]).for_each(|value| writes[value as usize] += 1);
    let repeats = |value: ValueId| writes[value as usize] > 1;
    let calls = register.calls.iter().filter_map(|call| {
        let mut new = installs(call.action);
        if let Some(value) = new.filter(|value| repeats(*value)) {
            new = Some(values.len() as ValueId);
            values.push(values[value as usize]);
        }
        let action = match call.action {
            Action::Read(old) | Action::Refused(old) if !repeats(old) => call.action,
            Action::Cas(old, _) if !repeats(old) => Action::Cas(old, new.unwrap_or(old)),
            _ => Action::Write(new?),
        };
        Some(RegisterCall { action, ..*call })
    });
    RegisterCalls { calls: calls.collect(), values }
}

/// Checks a whole register by the search. This is the only way if there are deadlines, which
/// renaming and cutting do not support.
pub(super) fn whole(context: &mut KeyContext<'_, '_>, register: &RegisterCalls<'_>) -> KeyReport {
    let state = |value: &ValueId| register.values[*value as usize].into();
    register.for_model(&context.group).search(context, &Register { initial: INITIAL }, state)
}

/// The number of crashed calls from which the search first tries deadlines.
const CRASHED_MANY: usize = 32;
/// The maximum number of calls between a crash and such a deadline.
const CALLS_SOON: usize = 64;
/// The budget of this attempt for each call.
const STEPS_PER_CALL: u64 = 500;

/// Searches a segment. Crashed calls stay open forever, so many of them overwhelm the
/// search. But most take effect soon or never, and an order in which all do is a linearization too.
fn by_search(context: &mut KeyContext<'_, '_>, part: &RegisterCalls<'_>) -> KeyReport {
    let crashed = part.calls.iter().filter(|call| call.complete == OPEN).count();
    if crashed >= CRASHED_MANY {
        // Calls with deadlines count as open, so only a few may have one at a time.
        let delay = CALLS_SOON.min(4 * part.calls.len() / crashed);
        let (model, calls) = (Register { initial: INITIAL }, part.for_model(&context.group).calls);
        let soon = |call: &RegisterCall| {
            let crash =
                context.op(call.op as usize).complete.map_or(call.invoke, |end| end.index.0);
            let next = part.calls.partition_point(|other| other.invoke <= crash);
            calls.get(next + delay).map(|later| later.invoke)
        };
        let deadlines: Vec<Option<u64>> = part.calls.iter().map(soon).collect();
        let (limit, meter) = (context.meter.steps_max, &mut context.meter);
        meter.steps_max = limit.min(meter.steps + STEPS_PER_CALL * calls.len() as u64);
        let found = search(&model, &calls, &deadlines, meter, false);
        meter.steps_max = limit;
        if found.outcome == Outcome::Linearizable {
            return decided(Algorithm::Search, None);
        }
    }
    whole(context, part)
}

/// Removes refused compare-and-sets that another call within them explains.
fn without_easy_refusals<'a>(register: &RegisterCalls<'a>) -> RegisterCalls<'a> {
    let calls = &register.calls;
    let shows = |call: &&RegisterCall| call.complete != OPEN && leaves(call.action).is_some();
    let showing = LazyCell::new(|| calls.iter().filter(shows).collect::<Vec<_>>());
    let is_easy = |call: &RegisterCall| {
        let Action::Refused(old) = call.action else { return false };
        let later = &showing[showing.partition_point(|other| other.invoke <= call.invoke)..];
        let within = later.iter().take_while(|other| other.invoke < call.complete);
        within.take(WITNESSES_MAX).any(|other| {
            // A compare-and-set shows two values.
            let mut values = observes(other.action).into_iter().chain(installs(other.action));
            other.complete < call.complete && values.any(|value| value != old)
        })
    };
    let calls = calls.iter().filter(|call| !is_easy(call)).copied().collect();
    RegisterCalls { calls, values: register.values.clone() }
}

/// The maximum number of calls examined to find one that explains a refusal.
const WITNESSES_MAX: usize = 64;

/// Decides by zones, after renaming if values repeat. Returns `None` if that is not enough.
fn near_linear(
    context: &KeyContext<'_, '_>,
    register: &RegisterCalls<'_>,
) -> Option<Result<(), Box<Anomaly>>> {
    let explain = |register, conflict| Box::new(Explainer { context, register }.explain(&conflict));
    let found = by_zones(register).or_else(|| Some(Err(Conflict::ThinAir(thin_air(register)?))));
    if let Some(found) = found {
        return Some(found.map_err(|conflict| explain(register, conflict)));
    }
    let versions = match rename(register) {
        Ok(versions) => versions?,
        Err(conflict) => return Some(Err(explain(register, conflict))),
    };
    Some(by_versions(register, &versions)?.map_err(|conflict| {
        let mut anomaly = explain(&versions.register, conflict);
        anomaly.explanation.push_str(
            " Equal values of different writes count as different here, because each operation \
             can have seen only one of these writes.",
        );
        anomaly
    }))
}

/// Decides a renamed register by zones; `None` if refused compare-and-sets leave it open.
fn by_versions(
    register: &RegisterCalls<'_>,
    versions: &Versions<'_>,
) -> Option<Result<(), Conflict>> {
    let Versions { register: unique, value_of, omits_refusals } = versions;
    if !*omits_refusals {
        return by_zones(unique);
    }
    let mut clusters = Clusters::new(&unique.calls, unique.values.len())?;
    match clusters.decide() {
        Ok(zones) => refused::fits(&clusters, &zones, value_of, &register.calls).then_some(Ok(())),
        Err(conflict) => Some(Err(conflict)),
    }
}

/// Returns a call that observed a value that nobody can have written.
fn thin_air(register: &RegisterCalls<'_>) -> Option<u32> {
    let mut written = vec![false; register.values.len()];
    written[INITIAL as usize] = true;
    for value in register.calls.iter().filter_map(|call| installs(call.action)) {
        written[value as usize] = true;
    }
    let thin = |call: &RegisterCall| {
        call.complete != OPEN && observes(call.action).is_some_and(|value| !written[value as usize])
    };
    register.calls.iter().position(thin).map(|at| at as u32)
}

/// Returns the calls of a segment as a register whose initial value is the segment's first value.
fn part<'a>(register: &RegisterCalls<'a>, segment: &Segment) -> RegisterCalls<'a> {
    let mut names = BTreeMap::from([(segment.start, INITIAL)]);
    let mut values = vec![register.values[segment.start as usize]];
    let mut name = |value: ValueId| {
        *names.entry(value).or_insert_with(|| {
            values.push(register.values[value as usize]);
            values.len() as ValueId - 1
        })
    };
    let rename = |index: &u32| {
        let call = register.calls[*index as usize];
        let action = match call.action {
            Action::Read(value) => Action::Read(name(value)),
            Action::Write(value) => Action::Write(name(value)),
            Action::Cas(old, new) => Action::Cas(name(old), name(new)),
            Action::Refused(value) => Action::Refused(name(value)),
            Action::Contradiction(value) => Action::Contradiction(name(value)),
        };
        RegisterCall { action, ..call }
    };
    let calls = segment.calls.iter().map(rename).collect();
    RegisterCalls { calls, values }
}

/// Returns the indices of the first and the last event of a segment.
fn span(register: &RegisterCalls<'_>, segment: &Segment) -> (u32, u32) {
    let done = segment.calls.iter().map(|index| &register.calls[*index as usize]);
    let done = || done.clone().filter(|call| call.complete != OPEN);
    let first = done().map(|call| call.invoke).min().unwrap_or(1) - 1;
    let last = done().map(|call| call.complete).max().unwrap_or(1) - 1;
    (first, last)
}

/// Adds to an anomaly the segment in which it is, and why the segment starts with its value.
fn mark(
    context: &KeyContext<'_, '_>,
    register: &RegisterCalls<'_>,
    segment: &Segment,
    anomaly: &mut Anomaly,
) {
    let (first, last) = span(register, segment);
    let value = register.values[segment.start as usize];
    let pivot = segment.pivot.map(|index| register.calls[index as usize].op as usize);
    let pivot = pivot.map(|op| context.op(op));
    if let Some(pivot) = &pivot {
        let failed = if pivot.outcome == EventType::Fail { "the failure of " } else { "" };
        let words = format!("{failed}{}", describe(pivot));
        let text = format!(
            " This counts only the operations since the value was {value}, as {words} shows: all \
             earlier writes with a known outcome had ended before it began."
        );
        let reworded = anomaly.explanation.replace("the initial value", "an earlier value");
        anomaly.explanation = reworded.replace("at the start,", "at that point,") + &text;
    }
    let segment = json!({
        "first": first,
        "last": last,
        "operations": segment.calls.len(),
        "starts_with": serde_json::Value::from(value),
        "forced_by": pivot.map(|pivot| pivot.invoke.index.0),
    });
    anomaly.evidence.more.insert("segment".into(), segment);
}
