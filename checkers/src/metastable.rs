//! Finds metastable failures: goodput stays low although all faults have ended, and although the
//! load is the same as before them (Bronson et al., `HotOS` 2021).
//!
//! The *offered load* is the rate of invocations, and *goodput* the rate of answers. The checker
//! compares the 10 s before the first fault with the last 10 s of the load, which must begin at
//! least 5 s after the last fault has ended. It divides the latter into five periods.
//!
//! * Valid: over these 10 s, goodput is at least half of what it was.
//! * Invalid: it is below half in every period, but not in the 2 s before the first fault. The
//!   offered load is at least 75 % of what it was in every period, and at most 115 % over all.
//! * Unknown: anything else. For example, clients that wait for each other offer less load to a
//!   slow system, so their history cannot show whether it would serve the original load. And a
//!   failure may be an answer: a lock is held, a queue is empty, a `cas` finds another value.
//!
//! A finite history cannot prove that a system never recovers, only that it had not yet. Times
//! must be nanoseconds. Takes linear time.

use crate::final_phase::{self, outcome_of};
use crate::history::{EventType, EventView, History, OpView};
use crate::value::Value;
use crate::verdict::{Anomaly, CheckerReport, Valid};
use serde::Serialize;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The name of this checker, and of its anomaly.
pub const CHECKER: &str = "metastable";

/// The nemesis event that counts the work of the nodes since the previous one, as
/// `{"arrived":9,"served":5,"wasted":4}`. It is not a fault, and does not affect the verdict.
pub const WORK: &str = "work";

const SECOND: u64 = 1_000_000_000;
/// The time that a system has to recover.
const SETTLING: u64 = 5 * SECOND;
/// The length of a period, and the number of periods at the end of the load.
const PERIOD: u64 = 2 * SECOND;
const PERIODS: u64 = 5;
/// The minimum number of answers before the first fault. Fewer give no reliable rate.
const ANSWERS_MIN: u64 = 50;
/// The endings of errors that show that the system did not serve an operation.
const OUTAGES: &[&str] =
    &["timeout", "unavailable", "overloaded", "refused", "rejected", "unknown", "indeterminate"];
/// The words with which Jepsen chooses the nodes of an action.
const CHOICES: &[&str] =
    &["all", "one", "minority", "majority", "minority-third", "majorities-ring", "primaries"];

/// The operations of some time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Load {
    /// The time, in nanoseconds.
    pub time: Range<u64>,
    /// The number of invocations.
    pub offered: u64,
    /// The number of answers.
    pub answered: u64,
    /// The number of failures that may be answers.
    #[serde(skip)]
    unclear: u64,
}

impl Load {
    fn of(history: &History, time: Range<u64>) -> Load {
        let count = |at: fn(&OpView<'_>) -> Option<u64>| {
            history.ops().filter(|op| at(op).is_some_and(|at| time.contains(&at))).count() as u64
        };
        let offered = count(|op| Some(op.invoke.time().0));
        let answered = count(|op| op.complete.filter(|_| is_answered(op)).map(|end| end.time().0));
        let unclear = count(|op| op.complete.filter(|_| is_unclear(op)).map(|end| end.time().0));
        Load { time, offered, answered, unclear }
    }

    fn length(&self) -> u64 {
        self.time.end.saturating_sub(self.time.start)
    }

    /// Converts one of its counts to a rate per second.
    pub fn rate(&self, count: u64) -> f64 {
        count as f64 * 1e9 / self.length() as f64
    }

    /// Compares the rate of one of its counts with `percent` of the same rate of `other`, exactly.
    fn compare(&self, count: fn(&Load) -> u64, percent: u128, other: &Load) -> std::cmp::Ordering {
        let scaled = |one: &Load, two: &Load| u128::from(count(one)) * u128::from(two.length());
        (100 * scaled(self, other)).cmp(&(percent * scaled(other, self)))
    }
}

/// Checks whether an operation succeeded, or failed in a way that reveals what the database holds.
pub fn is_answered(op: &OpView<'_>) -> bool {
    op.outcome == EventType::Ok
        || op.outcome == EventType::Fail && op.error_label() == Some("precondition-failed")
}

/// Checks whether an operation failed without showing whether the system served it.
pub(crate) fn is_unclear(op: &OpView<'_>) -> bool {
    let is_outage = |label: String| OUTAGES.iter().any(|ending| label.ends_with(ending));
    let label = || op.error_label().map(str::to_lowercase);
    op.outcome == EventType::Fail && !is_answered(op) && !label().is_some_and(is_outage)
}

/// The load before the first fault, and at the end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Measurement {
    /// The load before the first fault.
    pub before: Load,
    /// The time at which the last fault ended, in nanoseconds.
    pub healed: u64,
    /// The last 10 s of the load.
    pub after: Load,
}

/// Returns the time from the first to the last invocation, without the final phase.
pub fn time_under_load(history: &History) -> Range<u64> {
    let finale = final_phase::begin(history).map(|event| event.index);
    let main = history.ops().filter(|op| finale.is_none_or(|finale| op.invoke.index <= finale));
    let mut times = main.map(|op| op.invoke.time().0);
    let first = times.next().unwrap_or(0);
    first..times.last().unwrap_or(first)
}

/// Measures a history, or returns why it has nothing to compare.
pub fn measure(history: &History) -> Result<Measurement, String> {
    if let Some(why) = final_phase::disturbance(history) {
        return Err(why);
    }
    // A word without digits may be a node or a status, so the faults must have ended either way.
    let (one, other) = (time_of_faults(history, false)?, time_of_faults(history, true)?);
    let faults = one.start.min(other.start)..one.end.max(other.end);
    let load = time_under_load(history);
    // Earlier operations may belong to a setup or a ramp, whose low rate is too easy to reach.
    let begin = load.start.max(faults.start.saturating_sub(PERIODS * PERIOD));
    let before = Load::of(history, begin..faults.start);
    if before.length() < PERIOD || before.answered < ANSWERS_MIN {
        return Err(format!(
            "the usual goodput is unknown: that needs 2 s and {ANSWERS_MIN} answers in the 10 s \
             before the first fault, but there are {:.1} s and {}",
            seconds(before.length()),
            before.answered
        ));
    }
    let rest = load.end.saturating_sub(faults.end);
    if rest < SETTLING + PERIODS * PERIOD {
        let s = seconds(rest);
        return Err(format!("the load must continue for 15 s after the last fault, not {s:.1} s"));
    }
    let after = Load::of(history, load.end - PERIODS * PERIOD..load.end);
    Ok(Measurement { before, healed: faults.end, after })
}

/// Returns the time from the first fault to the end of the last. An event that ends a fault ends
/// all of its kind, as in Jepsen, unless it names only nodes that such faults have named.
fn time_of_faults(history: &History, has_words: bool) -> Result<Range<u64>, String> {
    let (events, restarts) = faults(history);
    let (mut active, mut begin, mut end) = (BTreeSet::new(), None, 0);
    let (mut first_events, mut just_ended, mut named) = (BTreeMap::new(), None, BTreeSet::new());
    let first_pair = events.windows(2).position(|pair| pair[0].f() == pair[1].f());
    let hosts: BTreeSet<_> = events.iter().flat_map(|event| hosts_of(*event)).map(Some).collect();
    let known = events.iter().copied().filter(has_nodes_as_keys).flat_map(keys).collect();
    let (statuses, load) = (statuses(&events, &known, has_words), time_under_load(history));
    let is_vague = |at: usize| {
        events.get(at + 1).is_some_and(|next| is_more_exact(*next, events[at], &known))
            && !statuses.contains(&at)
    };
    for (at, event) in events.iter().enumerate() {
        let (f, outcome) = (event.f().as_str(), outcome_of(*event));
        let next = events.get(at + 1).copied().filter(|next| next.f() == event.f());
        // Quorate announces an action, and then records its outcome.
        if outcome.is_none() && next.and_then(outcome_of).is_some() {
            continue;
        }
        let (kind, begins) = kind_of(f, restarts)?;
        // In `stop-node`, `start-node`, it is `stop` that begins the fault.
        let begins_first = *first_events.entry(kind).or_insert(begins || outcome.is_some());
        if (begins || may_stop_node(*event, &known, &load)) && !begins_first {
            return Err(format!("the history does not show whether {f:?} begins or ends a fault"));
        }
        check_fields(*event)?;
        // Jepsen records each action twice, and it is done at the second event. Others repeat only
        // the last one.
        let is_repeated = just_ended.take() == Some(f)
            && outcome.is_none()
            && first_pair.is_some_and(|first| first + 1 < at);
        if is_vague(at) {
            begin = begin.or(begins.then_some(event.time().0));
            continue;
        }
        let is_second = at > 0 && is_vague(at - 1);
        let ends_all = |it| is_second && !begins && meant_all(it, *event, (kind, &active), &known);
        let has_result = |it| is_result_of(*event, it) || statuses.contains(&at);
        let action = events[..at].last().filter(|it| has_result(**it) || ends_all(**it));
        let targets = nodes(*action.unwrap_or(event), &known);
        let faults: BTreeSet<_> = targets.into_iter().map(|node| (kind, node)).collect();
        if outcome != Some("skipped") && (begins || has_failed(*event)) {
            let is_one = |node: &Option<String>| node.as_deref().is_some_and(|name| name != "all");
            named.extend(faults.iter().filter(|(_, node)| is_one(node)).cloned());
            active.extend(faults);
            begin.get_or_insert(event.time().0);
        } else if !begins {
            // If a result for each node follows, only that shows what has ended, and when.
            let is_result = |next: &EventView<'_>| keys(*next).any(|key| known.contains(&key));
            let result = next.filter(is_result).filter(|_| keys(*event).next().is_none());
            let (count, is_partial) = (active.len(), result.is_some() || faults.is_subset(&named));
            // An event at one node ends no fault at another, even if its value is a status.
            let is_local = hosts_of(*event).any(|node| named.contains(&(kind, Some(node))));
            active.retain(|fault| {
                let stays = is_partial || is_local && hosts.contains(&fault.1);
                fault.0 != kind || stays && !faults.contains(fault)
            });
            if active.len() < count {
                (end, just_ended) = (result.unwrap_or(*event).time().0, (!is_second).then_some(f));
            } else if is_repeated {
                end = event.time().0;
            }
        }
    }
    match (begin, active.first()) {
        (None, _) => Err("the history has no fault to recover from".to_owned()),
        (_, Some((kind, _))) => Err(format!("the fault {kind:?} never ended")),
        (Some(begin), None) => Ok(begin..end),
    }
}

/// Fails if the fields `node` and `nodes` of an action contradict each other.
fn check_fields(event: EventView<'_>) -> Result<(), String> {
    let [one, many] = ["node", "nodes"].map(|field| names(event.value().get(field)));
    let f = event.f().as_str();
    let why = || format!("it is unclear whether {f:?} affects its `node` or its `nodes`");
    (one.is_empty() || many.is_empty() || one == many).then_some(()).ok_or_else(why)
}

/// Returns the events that begin or end faults, and whether `start` restarts nodes after a `kill`.
/// In Jepsen's simple nemeses, it begins a fault that `stop` ends.
fn faults(history: &History) -> (Vec<EventView<'_>>, bool) {
    let restarts = |events: &[EventView<'_>]| {
        let has = |f: &str| events.iter().any(|event| event.f().as_str() == f);
        has("kill") && !has("stop")
    };
    let all: Vec<_> = final_phase::actions(history).filter(|it| it.f().as_str() != WORK).collect();
    let load = history.ops().next().map(|op| op.invoke.time());
    // Before the load, scripts start their nodes, or clean up after an earlier test.
    let is_setup = |it: &EventView<'_>| {
        let f = it.f().as_str();
        // With a node, `stop-node` may begin a fault.
        let is_cleanup = f == "stop-partition"
            || f.starts_with("stop-") && it.value().is_null() && f != "stop-node";
        Some(it.time()) <= load
            && (f == "start" && restarts(&all) || matches!(f, "resume" | "power-on") || is_cleanup)
    };
    // After the load, they shut their nodes down, perhaps before all requests have ended.
    let end = history.ops().map(|op| op.invoke.time()).max();
    let is_teardown = |it: &EventView<'_>| {
        Some(it.time()) > end && matches!(it.f().as_str(), "kill" | "stop-node")
    };
    // Jepsen records each action twice, the second time with its result.
    let is_result = |at: usize| at > 0 && all[at].f() == all[at - 1].f() && is_setup(&all[at - 1]);
    let is_prompt =
        |it: &EventView<'_>| Some(it.time()) <= load || it.f().as_str() == "stop-partition";
    let is_early = |at: &usize| is_setup(&all[*at]) || is_result(*at) && is_prompt(&all[*at]);
    let events = (0..all.len()).skip_while(is_early).map(|at| all[at]);
    let events: Vec<_> = events.take_while(|it| !is_teardown(it)).collect();
    let restarts = restarts(&events);
    (events, restarts)
}

/// Checks whether a `stop` may begin the outage of a node, instead of ending a fault.
fn may_stop_node(event: EventView<'_>, known: &BTreeSet<String>, load: &Range<u64>) -> bool {
    let (f, time) = (event.f().as_str(), event.time().0);
    let has_node = nodes(event, known).iter().flatten().any(|it| it.contains(char::is_numeric));
    // Before the load, one with a list or a result is a cleanup.
    let is_cleanup = time < load.start && event.value().as_str().is_none();
    time < load.end && (f == "stop-node" || f.starts_with("stop") && has_node && !is_cleanup)
}

/// Returns the kind of fault that an action concerns, and whether it begins that fault. If the
/// nemesis `restarts` nodes, `start` ends a `kill`.
fn kind_of(f: &str, restarts: bool) -> Result<(&str, bool), String> {
    Ok(match (f, f.split_once('-')) {
        ("start", _) if restarts => ("kill", false),
        ("start" | "stop", _) => ("start", f == "start"),
        ("kill", _) => ("kill", true),
        ("pause" | "resume", _) => ("pause", f == "pause"),
        ("power-off" | "power-on", _) => ("power", f == "power-off"),
        (_, Some((verb @ ("start" | "stop"), kind))) => (kind, verb == "start"),
        _ => return Err(format!("the history does not show when the fault {f:?} ended")),
    })
}

/// Returns the nodes that an event of the nemesis may name, or only `None` if it names none.
fn nodes(event: EventView<'_>, known: &BTreeSet<String>) -> Vec<Option<String>> {
    let value = event.value();
    let places = [value.get("node"), value.get("nodes"), Some(value)];
    let mut nodes: Vec<_> = places.into_iter().flat_map(names).chain(hosts_of(event)).collect();
    if nodes.is_empty() {
        // Other keys may be parameters, such as a delay.
        nodes.extend(keys(event).filter(|key| known.contains(key)));
    }
    if nodes.is_empty() { vec![None] } else { nodes.into_iter().map(Some).collect() }
}

/// Returns the keys of the value of an event, if that is a map.
fn keys(event: EventView<'_>) -> impl Iterator<Item = String> {
    event.value().as_map().into_iter().flatten().map(|it| final_phase::key_text(&it.0))
}

/// Checks whether the keys of an event are nodes, as in a result of Jepsen: all have the same word,
/// all are numbered, or one was `killed`.
fn has_nodes_as_keys(event: &EventView<'_>) -> bool {
    let map = event.value().as_map().unwrap_or_default();
    keys(*event).all(|key| key.contains(char::is_numeric))
        || map.iter().all(|(_, word)| word.as_str().is_some() && *word == map[0].1)
        || map.iter().any(|(_, word)| word.as_str() == Some("killed"))
}

/// Checks whether an action with this result meant all nodes. In Jepsen, `null` chooses some at
/// random, so the result must then name each node that has an active fault of its kind.
fn meant_all(
    action: EventView<'_>,
    result: EventView<'_>,
    (kind, active): (&str, &BTreeSet<(&str, Option<String>)>),
    known: &BTreeSet<String>,
) -> bool {
    let hit = active.iter().filter(|it| it.0 == kind).filter_map(|it| it.1.as_ref());
    let mut hit = hit.filter(|node| may_be_node(node, known));
    action.value().as_str() == Some("all")
        || action.value().is_null() && hit.all(|node| keys(result).any(|key| key == *node))
}

/// Checks whether a result names the nodes of an `action` that has none, or a word such as `all`.
fn is_more_exact(result: EventView<'_>, action: EventView<'_>, known: &BTreeSet<String>) -> bool {
    result.f() == action.f()
        && keys(result).any(|key| known.contains(&key))
        && action.value().as_map().is_none()
        && hosts_of(action).next().is_none()
        && !names(Some(action.value())).iter().any(|name| may_be_node(name, known))
}

fn may_be_node(name: &str, known: &BTreeSet<String>) -> bool {
    known.contains(name) || name.contains(char::is_numeric)
}

/// Returns the names in the field `node`. The reader of a file moves a list to another field.
fn hosts_of(event: EventView<'_>) -> impl Iterator<Item = String> {
    let own = event.node().filter(|name| !name.is_empty()).map(str::to_owned);
    own.into_iter().chain(names(event.field("original-node")))
}

/// Returns the names in a value, which may be one node or several.
fn names(value: Option<&Value>) -> BTreeSet<String> {
    let values = value.into_iter().flat_map(Value::items_or_self);
    let names = values.filter(|value| value.as_str().is_some() || value.as_int().is_some());
    names.map(final_phase::key_text).filter(|name| !name.is_empty()).collect()
}

/// Checks whether an event repeats an action with a result for each of its nodes, as in Jepsen.
fn is_result_of(event: EventView<'_>, action: EventView<'_>) -> bool {
    let named: BTreeSet<_> = keys(event).map(Some).collect();
    let targets: BTreeSet<_> = nodes(action, &BTreeSet::new()).into_iter().collect();
    event.f() == action.f() && named == targets
}

/// Returns the positions of the events that only complete an action that named nodes, with a word
/// such as `started`, or with `null`. That needs each action to be recorded twice. If the nemesis
/// `has_words` for nodes, these need no digits.
fn statuses(
    events: &[EventView<'_>],
    known: &BTreeSet<String>,
    has_words: bool,
) -> BTreeSet<usize> {
    let names = |at: usize| nodes(events[at], known).into_iter().flatten();
    let is_paired = events.len() != 3 && events.as_chunks().0.iter().all(|[a, b]| a.f() == b.f());
    let seconds = (1..events.len()).step_by(2).filter(|_| is_paired);
    let is_node = |it: String| may_be_node(&it, known) || has_words && !CHOICES.contains(&&*it);
    let is_status = |at: &usize| {
        names(at - 1).any(is_node) && !names(*at).any(|it| may_be_node(&it, known) || it == "all")
    };
    seconds.filter(is_status).collect()
}

/// Checks whether an action of the nemesis may not have taken effect.
fn has_failed(event: EventView<'_>) -> bool {
    let mut errors = event.error().into_iter().chain(event.field("exception"));
    errors.any(|error| {
        !matches!(error, Value::Null | Value::Bool(false)) && error.as_str() != Some("")
    }) || outcome_of(event) == Some("indeterminate")
}

/// Checks whether goodput returned after the faults.
pub fn check(history: &History) -> CheckerReport {
    let Measurement { before, healed, after } = match measure(history) {
        Ok(measurement) => measurement,
        Err(why) => return CheckerReport::unknown(why),
    };
    let begins = (0..PERIODS).map(|at| after.time.start + at * PERIOD);
    let periods: Vec<Load> = begins.map(|begin| Load::of(history, begin..begin + PERIOD)).collect();
    let is_low = |load: &Load| load.compare(|it| it.answered, 50, &before).is_lt();
    let usual = Load { unclear: 0, ..before.clone() };
    let may_be_up = |load: &Load| load.compare(|it| it.answered + it.unclear, 50, &usual).is_ge();
    let offered = |load: &Load, percent| load.compare(|it| it.offered, percent, &before);
    let [was, is] = [&before, &after].map(|load| load.rate(load.answered));
    let [was_offered, is_offered] = [&before, &after].map(|load| load.rate(load.offered));
    let goodput = format!("{was:.0} per second before the first fault and {is:.0} at the end");
    let load = format!("{was_offered:.0} per second before, {is_offered:.0} at the end");
    let (valid, why) = if !is_low(&after) {
        (Valid::True, format!("goodput was {goodput}"))
    } else if offered(&after, 115).is_gt() || periods.iter().any(|it| offered(it, 75).is_lt()) {
        let cause = "but the offered load did not stay the same";
        (Valid::Unknown, format!("goodput was {goodput}, {cause}: {load}"))
    } else if is_low(&Load::of(history, before.time.end - PERIOD..before.time.end)) {
        (Valid::Unknown, format!("goodput was {goodput}, but it had fallen before the fault began"))
    } else if history.is_excerpt() {
        let cause = "but an excerpt may lack faults or answers";
        (Valid::Unknown, format!("goodput was {goodput}, {cause}"))
    } else if !periods.iter().all(is_low) {
        (Valid::Unknown, format!("goodput was {goodput}, but it did not stay below half"))
    } else if periods.iter().any(may_be_up) {
        let cause = "but the failures may be answers. An error shows an outage only if it ends in";
        (Valid::Unknown, format!("goodput was {goodput}, {cause} one of: {}", OUTAGES.join(", ")))
    } else {
        let since = (after.time.end - healed) as f64 / 1e9;
        let why = format!(
            "Goodput fell from {was:.0} to {is:.0} operations per second, and had not returned \
             {since:.0} s after the last fault ended. The offered load was the same: {load}."
        );
        (Valid::False, why)
    };
    let mut report = CheckerReport::new(valid, Some(why.clone()));
    if valid == Valid::False {
        // One operation from each period shows how they failed.
        let example = |period: &Load| {
            history.ops().find(|op| period.time.contains(&op.invoke.time().0) && !is_answered(op))
        };
        let ops = periods.iter().filter_map(example);
        let ops = ops.map(|op| op.complete.unwrap_or(op.invoke).index).collect();
        report.anomalies.push(Anomaly::of(CHECKER, CHECKER, why, ops));
    }
    let details = [("before", json!(before)), ("healed", json!(healed)), ("after", json!(after))];
    report.details.extend(details.map(|(name, value)| (name.to_owned(), value)));
    report
}

/// Rounds down to tenths, so that a time that is too short does not look long enough.
fn seconds(nanos: u64) -> f64 {
    (nanos / (SECOND / 10)) as f64 / 10.0
}
