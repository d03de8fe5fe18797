//! Linearizability of counters, in O(n log n) if all steps are equal.
//!
//! A *step* is an operation that adds to the counter, so a read shows how many steps came before
//! it. Reads that saw the same number form a *level*. Between two successive levels lies a *gap*,
//! which contains an exact number of steps. A step that began after a read had ended belongs to a
//! gap after the level of this read, and one that ended before a read began belongs to a gap
//! before its level. So each step has a first and a last gap that it can be in.
//!
//! Each gap is filled with the steps whose last gap is nearest (Jackson, 1955), and among these
//! with the steps that began first. This also respects the real-time order among steps: if one
//! step ended before another began, neither its first nor its last gap is later than the other's.
//! A linearization exists exactly if the reads are in the order of their levels, every gap gets
//! enough steps, and no step is left over. A step with an unknown outcome may be left over, so it
//! has no last gap.
//!
//! If steps differ in size, choosing those that make up a difference is a subset-sum problem. Each
//! step then counts as several steps of their greatest common divisor, which may be in different
//! gaps. This allows more orders, so a violation is real; otherwise [`rising`] searches. The
//! ordinary search decides if steps differ in sign, or if crashed steps have deadlines. Before a
//! search that may be long, [`out_of_bounds`] compares each read with the least and greatest sum.

mod results;
mod rising;

use super::Outcome;
use super::by_model::ModelCalls;
use super::call::sorted_events;
use super::describe::{counted, describe};
use super::key::{Algorithm, KeyContext, KeyReport, decided};
use super::objects::{counter_by_search, counter_calls};
use super::options::Unknown;
use crate::history::OpView;
use crate::model::{Counter, CounterInput};
use crate::verdict::Anomaly;
use std::cmp::{Reverse, min_by_key};
use std::collections::BinaryHeap;

/// Checks one counter.
pub(crate) fn check(context: &mut KeyContext<'_, '_>) -> Result<KeyReport, Unknown> {
    let mut calls = counter_calls(context)?;
    // Steps of one size need no search, and an initial value often has another.
    let is_even = |steps: &Steps| steps.sizes.iter().all(|size| *size <= 1);
    let from_start = || Steps::of(&calls, Some(start(&calls)?));
    let steps = match Steps::of(&calls, None) {
        Some(steps) if !is_even(&steps) => {
            from_start().filter(|it| is_even(it) && it.impossible.is_none()).or(Some(steps))
        }
        steps => steps.or_else(from_start),
    };
    let start = steps.as_ref().and_then(|steps| steps.start);
    let steps = steps.filter(|_| !context.must_search);
    let shape = steps.as_ref().map(|it| (it.unit.signum(), !is_even(it)));
    if let Some(steps) = steps
        && let unit = steps.unit
        && let Err(why) = steps.decide()
    {
        let note = format!(" Each step adds {unit}, so a larger addition counts as several steps.");
        let note = if matches!(shape, Some((_, true))) { note } else { String::new() };
        let from =
            start.map_or_default(|it| format!("The steps count from {it}, the first addition: "));
        let mut anomaly = explain(context, &calls, &why, &note);
        anomaly.explanation.insert_str(0, &from);
        return Ok(decided(Algorithm::Levels, Some(anomaly)));
    }
    // Levels ignore deadlines, so with these, they can only find violations.
    let shape = shape.filter(|_| context.deadlines.is_none());
    if shape.is_none()
        && !context.must_search
        && let Some(anomaly) = out_of_bounds(context, &calls)
    {
        return Ok(decided(Algorithm::Bounds, Some(anomaly)));
    }
    // Sums show the order of the steps, so the search with them is much shorter than without.
    let by_results = match results::check(context, &mut calls) {
        Ok(Some(report)) if !matches!(report.outcome, Outcome::Unknown(_)) => return Ok(report),
        undecided => undecided,
    };
    let report = match shape {
        None => counter_by_search(context, &calls),
        Some((sign, true)) => rising::check(context, &calls, sign, start),
        Some((_, false)) => decided(Algorithm::Levels, None),
    };
    Ok(if report.outcome == Outcome::Violation { report } else { by_results?.unwrap_or(report) })
}

/// The number of open calls, crashed or not, up to which the search is fast. It finds the earliest
/// violation.
const OPEN_FEW: usize = 4;

/// Finds a read that is too low or too high, whichever of the open steps took effect (as in
/// Jepsen's `counter`). The search would first try all sums of these steps.
fn out_of_bounds(context: &KeyContext<'_, '_>, calls: &ModelCalls<Counter>) -> Option<Anomaly> {
    let (events, mut open) = (sorted_events(&calls.calls), 0);
    events.iter().find(|(_, is_end, _)| {
        open = if *is_end { open - 1 } else { open + 1 };
        open > OPEN_FEW
    })?;
    // The sums of the negative and of the positive steps.
    let (mut begun, mut ended) = ([0; 2], [0; 2]);
    let mut ended_before = vec![ended; calls.calls.len()];
    for (_, is_end, at) in events {
        match (calls.calls[at].input, is_end) {
            (CounterInput::Add(by), false) => begun[usize::from(by > 0)] += i128::from(by),
            (CounterInput::Add(by), true) => ended[usize::from(by > 0)] += i128::from(by),
            (CounterInput::Read, false) => ended_before[at] = ended,
            (CounterInput::Read, true) => {
                let (low, high) = (begun[0] + ended_before[at][1], ended_before[at][0] + begun[1]);
                if !(low..=high).contains(&calls.calls[at].output??.into()) {
                    let read = context.op(calls.ops[at] as usize);
                    let text = format!(
                        "During {}, the counter must have been between {low} and {high}, whichever \
                         of the open additions took effect.",
                        describe(&read)
                    );
                    return Some(context.anomaly("nonlinearizable", &[read], &text));
                }
            }
        }
    }
    None
}

/// Returns the amount of the first call, if it is an addition that ended before the next call
/// began. It may set the initial value, so it need not have the sign of the steps.
fn start(calls: &ModelCalls<Counter>) -> Option<i64> {
    let [first, next, ..] = &calls.calls[..] else { return None };
    let CounterInput::Add(delta) = first.input else { return None };
    (first.complete? < next.invoke).then_some(delta)
}

/// The reason why there is no linearization. Calls are given by index.
#[derive(Debug, PartialEq, Eq)]
enum Violation {
    /// No number of steps produces the value that this read returned.
    NoSuchNumber(usize),
    /// `fewer` saw fewer steps than `more`, but began after `more` had ended.
    Order { fewer: usize, more: usize },
    /// At least `steps` steps came after one read (or the start) and before another, but the
    /// later read saw fewer. `one` is one of these steps.
    TooMany { after: Option<usize>, before: usize, steps: usize, one: usize },
    /// At most `steps` steps can have come after one read (or the start) and before another, but
    /// the later read saw more.
    TooFew { after: Option<usize>, before: usize, steps: usize },
}

/// The time span of a read or a step.
#[derive(Clone, Copy, Debug)]
struct Moment {
    call: usize,
    begin: u64,
    /// `u64::MAX` if the outcome is unknown.
    end: u64,
}

/// Reads that saw the same number of steps.
struct Level {
    /// The number of steps that they saw.
    count: u64,
    first_end: Moment,
    last_begin: Moment,
}

/// A step with the gaps that it can be in. Gap g comes before level g.
#[derive(Clone, Copy, Debug)]
struct Step {
    moment: Moment,
    first: usize,
    last: usize,
}

/// The reads and steps of a counter.
struct Steps {
    reads: Vec<(u64, Moment)>,
    moments: Vec<Moment>,
    /// The greatest common divisor of the steps, with their sign.
    unit: i128,
    /// The amount of the first call, if that is no step.
    start: Option<i64>,
    /// The size of each step, in this unit.
    sizes: Vec<u64>,
    impossible: Option<usize>,
}

impl Steps {
    /// Collects them from the calls, or from those after the first one if that sets the `start`.
    /// Returns `None` if steps differ in sign.
    fn of(calls: &ModelCalls<Counter>, start: Option<i64>) -> Option<Steps> {
        let (mut sign, mut divisor) = (None, 0);
        let (reads, moments, sizes) = (Vec::new(), Vec::new(), Vec::new());
        let mut this = Steps { reads, moments, unit: 1, start, sizes, impossible: None };
        let mut saw: Vec<(i128, Moment)> = Vec::new();
        for (index, call) in calls.calls.iter().enumerate().skip(start.iter().len()) {
            let end = call.complete.unwrap_or(u64::MAX);
            let moment = Moment { call: index, begin: call.invoke, end };
            match (&call.input, call.output.flatten()) {
                (CounterInput::Add(delta), _) if *delta != 0 => {
                    if *sign.get_or_insert(delta.signum()) != delta.signum() {
                        return None;
                    }
                    let mut rest = delta.unsigned_abs();
                    while rest > 0 {
                        (divisor, rest) = (rest, divisor % rest);
                    }
                    this.sizes.push(delta.unsigned_abs());
                    this.moments.push(moment);
                }
                (CounterInput::Read, Some(value)) => {
                    saw.push((i128::from(value) - i128::from(start.unwrap_or(0)), moment));
                }
                (CounterInput::Add(_) | CounterInput::Read, _) => {}
            }
        }
        this.sizes.iter_mut().for_each(|size| *size /= divisor);
        this.unit = sign.map_or(1, |sign| i128::from(sign) * i128::from(divisor));
        for (value, moment) in saw {
            match u64::try_from(value / this.unit) {
                Ok(count) if value % this.unit == 0 => this.reads.push((count, moment)),
                _ => this.impossible = this.impossible.or(Some(moment.call)),
            }
        }
        Some(this)
    }

    fn decide(mut self) -> Result<(), Violation> {
        if let Some(read) = self.impossible {
            return Err(Violation::NoSuchNumber(read));
        }
        self.reads.sort_by_key(|(count, moment)| (*count, moment.begin));
        let levels = self.levels()?;
        let steps = self.ranges(&levels);
        match steps.iter().find(|step| step.first > step.last) {
            // Some read of this level ended before the step began, and another began after the
            // step had ended.
            Some(step) => Err(Violation::TooMany {
                after: Some(levels[step.last].first_end.call),
                before: levels[step.last].last_begin.call,
                steps: 1,
                one: step.moment.call,
            }),
            None => fill(&levels, &steps, self.sizes),
        }
    }

    /// Returns the levels in order. Fails if a read of a lower level began after a read of a
    /// higher level had ended.
    fn levels(&self) -> Result<Vec<Level>, Violation> {
        let mut levels: Vec<Level> = Vec::new();
        // The read with the latest start among the lower levels.
        let mut lower: Option<Moment> = None;
        for (count, read) in &self.reads {
            match levels.last_mut() {
                Some(level) if level.count == *count => {
                    level.first_end = min_by_key(level.first_end, *read, |moment| moment.end);
                    level.last_begin = *read; // Reads are sorted by their start.
                }
                last => {
                    let below = last.map(|level| level.last_begin);
                    lower = lower.into_iter().chain(below).max_by_key(|moment| moment.begin);
                    levels.push(Level { count: *count, first_end: *read, last_begin: *read });
                }
            }
            if let Some(lower) = lower.filter(|lower| read.end < lower.begin) {
                return Err(Violation::Order { fewer: lower.call, more: read.call });
            }
        }
        Ok(levels)
    }

    /// Returns the gaps that each step can be in. Because the levels are in order, their first
    /// ends and last starts can be made ascending.
    fn ranges(&self, levels: &[Level]) -> Vec<Step> {
        // `first_ends`: the first end in this level and all above. `last_begins`: the last start
        // in this level and all below.
        let mut first_ends: Vec<u64> = levels.iter().map(|level| level.first_end.end).collect();
        for at in (1..levels.len()).rev() {
            first_ends[at - 1] = first_ends[at - 1].min(first_ends[at]);
        }
        let mut last_begins: Vec<u64> = levels.iter().map(|level| level.last_begin.begin).collect();
        for at in 1..levels.len() {
            last_begins[at] = last_begins[at].max(last_begins[at - 1]);
        }
        let range = |moment: &Moment| Step {
            moment: *moment,
            first: first_ends.partition_point(|end| *end < moment.begin),
            last: last_begins.partition_point(|begin| *begin <= moment.end),
        };
        self.moments.iter().map(range).collect()
    }
}

/// Fills each gap with steps, or returns why that fails. `left` has the size of each step.
fn fill(levels: &[Level], steps: &[Step], mut left: Vec<u64>) -> Result<(), Violation> {
    let mut coming: Vec<usize> = (0..steps.len()).collect();
    coming.sort_by_key(|at| (steps[*at].first, steps[*at].moment.begin));
    let mut coming = coming.into_iter().peekable();
    let mut ready: BinaryHeap<Reverse<(usize, u64, usize)>> = BinaryHeap::new();
    let mut placed: Vec<Vec<usize>> = Vec::with_capacity(levels.len());
    let mut filled = 0;
    for (gap, level) in levels.iter().enumerate() {
        while let Some(at) = coming.next_if(|at| steps[*at].first <= gap) {
            ready.push(Reverse((steps[at].last, steps[at].moment.begin, at)));
        }
        let mut here = Vec::new();
        while filled < level.count {
            let Some(&Reverse((_, _, at))) = ready.peek() else {
                return Err(too_few(levels, steps, &placed, filled));
            };
            let part = left[at].min(level.count - filled);
            (filled, left[at]) = (filled + part, left[at] - part);
            if left[at] == 0 {
                ready.pop();
            }
            here.push(at);
        }
        placed.push(here);
        if let Some(Reverse((last, _, at))) = ready.peek()
            && *last <= gap
        {
            return Err(too_many(levels, steps, &placed, *at));
        }
    }
    Ok(())
}

/// Explains why `one` is left over: from some gap on, all gaps are filled with steps that fit
/// nowhere else.
fn too_many(levels: &[Level], steps: &[Step], placed: &[Vec<usize>], one: usize) -> Violation {
    let last = placed.len() - 1;
    let mut first = steps[one].first;
    let mut gap = last + 1;
    while gap > first {
        gap -= 1;
        first = placed[gap].iter().map(|at| steps[*at].first).fold(first, usize::min);
    }
    Violation::TooMany {
        after: first.checked_sub(1).map(|level| levels[level].first_end.call),
        before: levels[last].last_begin.call,
        steps: (levels[last].count - count_before(levels, first)) as usize + 1,
        one: steps[one].moment.call,
    }
}

/// Explains why the gap after the filled ones lacks steps: from some gap on, all steps that could
/// be there are used up.
fn too_few(levels: &[Level], steps: &[Step], placed: &[Vec<usize>], filled: u64) -> Violation {
    // For each gap, the last gap that any step of this gap or an earlier one can be moved to.
    let mut reach: Vec<usize> = Vec::with_capacity(placed.len());
    for placed in placed {
        let before = reach.last().copied().unwrap_or(0);
        reach.push(placed.iter().map(|at| steps[*at].last).fold(before, usize::max));
    }
    let first = (1..=placed.len()).rfind(|gap| reach[*gap - 1] < *gap).unwrap_or(0);
    Violation::TooFew {
        after: first.checked_sub(1).map(|level| levels[level].last_begin.call),
        before: levels[placed.len()].first_end.call,
        steps: (filled - count_before(levels, first)) as usize,
    }
}

/// Returns the number of steps before a gap.
fn count_before(levels: &[Level], gap: usize) -> u64 {
    gap.checked_sub(1).map_or(0, |level| levels[level].count)
}

fn explain(
    context: &KeyContext<'_, '_>,
    calls: &ModelCalls<Counter>,
    violation: &Violation,
    note: &str,
) -> Anomaly {
    let op = |call: usize| context.op(calls.ops[call] as usize);
    let words = |call: usize| describe(&op(call));
    // The time of the steps, and the values that contradict their number.
    let range = |after: Option<usize>, before: usize| match after {
        Some(after) => {
            (format!("between {} and {}", words(after), words(before)), "these reads imply")
        }
        None => (format!("before {}", words(before)), "this read implies"),
    };
    let (kind, shown, text) = match *violation {
        Violation::NoSuchNumber(read) => (
            "phantom",
            vec![read],
            format!("{}: no number of steps adds up to this value.", words(read)),
        ),
        Violation::Order { fewer, more } => (
            "stale-read",
            vec![more, fewer],
            format!(
                "{} had ended before {} began, but the later read saw fewer steps.",
                words(more),
                words(fewer)
            ),
        ),
        Violation::TooMany { after, before, steps, one } => {
            let (range, imply) = range(after, before);
            let text = format!(
                "At least {} took effect {range}, including {}, but {imply} fewer.",
                counted(steps, "step"),
                words(one),
            );
            ("lost-update", after.into_iter().chain([one, before]).collect(), text)
        }
        Violation::TooFew { after, before, steps } => {
            let (range, imply) = range(after, before);
            let text = format!(
                "At most {} can have taken effect {range}, but {imply} more.",
                counted(steps, "step")
            );
            ("phantom", after.into_iter().chain([before]).collect(), text)
        }
    };
    let ops: Vec<OpView<'_>> = shown.into_iter().map(op).collect();
    context.anomaly(kind, &ops, &(text + note))
}
