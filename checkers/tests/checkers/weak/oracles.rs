//! Compares the checkers of sets, counters and convergence with their definitions: tries every
//! order of the operations on an element, every sum of a subset of the adds, and every choice of
//! overlapping last reads.

use super::overlap::{Operation, agreed, final_reads, history, interval, last_answers, rng, shape};
use quorate_checkers::history::{EventType, History, OpView};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::{CheckerReport, Valid};
use quorate_checkers::{convergence, counter, replicated_set};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, BTreeSet};

/// The number of verdicts by expected and actual result, and the first wrong one.
#[derive(Default, Debug)]
pub(crate) struct Tally {
    verdicts: BTreeMap<(&'static str, &'static str), u32>,
    wrong: Option<String>,
}

impl Tally {
    /// Counts a verdict. It must be the expected one; if none is expected, it must not be
    /// "invalid".
    pub(crate) fn compare(
        &mut self,
        seed: u64,
        expected: Option<bool>,
        report: &CheckerReport,
        history: &History,
    ) {
        let found = match report.valid {
            Valid::True => "valid",
            Valid::False => "invalid",
            Valid::Unknown => "unknown",
        };
        let name = expected.map_or("open", |valid| if valid { "valid" } else { "invalid" });
        let fits = if expected.is_none() { found != "invalid" } else { found == name };
        if !fits && self.wrong.is_none() {
            let why = &report.why;
            self.wrong = Some(format!("{seed}: {name}, not {found}: {why:?}{}", Lines(history)));
        }
        *self.verdicts.entry((name, found)).or_default() += 1;
    }

    /// Counts a verdict, which must be exactly the expected one.
    pub(crate) fn expect(
        &mut self,
        seed: u64,
        expected: Valid,
        report: &CheckerReport,
        history: &History,
    ) {
        let decided = (expected != Valid::Unknown).then_some(expected == Valid::True);
        self.compare(seed, decided, report, history);
        if expected == Valid::Unknown && report.valid != expected && self.wrong.is_none() {
            let (found, why) = (report.valid, &report.why);
            self.wrong = Some(format!("{seed}: open, not {found:?}: {why:?}{}", Lines(history)));
        }
    }

    /// Asserts that no verdict was wrong, and that both valid and invalid ones are common.
    pub(crate) fn check(&self, least: u32) {
        let verdicts = &self.verdicts;
        assert!(self.wrong.is_none(), "{verdicts:?}; seed {}", self.wrong.as_deref().unwrap_or(""));
        for both in [("valid", "valid"), ("invalid", "invalid")] {
            assert!(verdicts.get(&both).is_some_and(|count| *count > least), "{verdicts:?}");
        }
    }
}

/// Formats a history with one event per line.
struct Lines<'a>(&'a History);

impl std::fmt::Display for Lines<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        for event in self.0.events() {
            let node = event.node().unwrap_or("-");
            let (process, kind, value) = (event.process(), event.kind(), event.value());
            write!(f, "\n{} {process} {kind} {} {value} @{node}", event.index, event.f())?;
        }
        Ok(())
    }
}

/// An operation on an element, which takes effect between its begin and its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ElementOp {
    Add,
    Remove,
    /// A read returned the element, so some add had taken effect.
    Seen,
}

/// Determines whether the element may be absent, and whether it may be present, at the end. Tries
/// every order that respects real time. A crashed operation takes effect at any time after its
/// invocation, or never.
fn ends(moments: &mut Vec<(ElementOp, u32, u32)>, state: (bool, bool), possible: &mut [bool; 2]) {
    let first_end = moments.iter().map(|(_, _, end)| *end).min().unwrap_or(u32::MAX);
    if first_end == u32::MAX {
        possible[usize::from(state.0)] = true;
    }
    for at in 0..moments.len() {
        let (what, begin, _) = moments[at];
        if begin > first_end || what == ElementOp::Seen && !state.1 {
            continue;
        }
        let moment = moments.remove(at);
        let next = match what {
            ElementOp::Add => (true, true),
            ElementOp::Remove => (false, state.1),
            ElementOp::Seen => state,
        };
        ends(moments, next, possible);
        moments.insert(at, moment);
    }
}

fn has(read: &OpView<'_>, element: &Value) -> bool {
    read.output().and_then(Value::as_list).unwrap_or_default().contains(element)
}

/// Returns whether an element may be absent, and whether it may be present, at the end.
fn fate(history: &History, element: &Value) -> [bool; 2] {
    let mut moments = Vec::new();
    for op in history.ops().filter(|op| op.outcome != EventType::Fail) {
        let (begin, end) = interval(&op);
        match op.f().as_str() {
            "add" if op.input() == element => moments.push((ElementOp::Add, begin, end)),
            "remove" if op.input() == element => moments.push((ElementOp::Remove, begin, end)),
            "read" if has(&op, element) => moments.push((ElementOp::Seen, end, end)),
            _ => {}
        }
    }
    let mut possible = [false; 2];
    ends(&mut moments, (false, false), &mut possible);
    possible
}

/// Returns whether a set is valid, or `None` if the history does not reveal it.
fn set(history: &History, elements: &[Value]) -> Option<bool> {
    let fates: Vec<[bool; 2]> = elements.iter().map(|element| fate(history, element)).collect();
    if fates.contains(&[false; 2]) {
        return Some(false); // It was read before it could have been added.
    }
    let finals = final_reads(history);
    let named = history.ops().any(|op| op.invoke.node().is_some());
    let healed = history.nemesis().next().is_some();
    if finals.is_empty() || named && !healed {
        return None;
    }
    let right = |set: &Value| {
        let has = |element| set.as_list().unwrap_or_default().contains(element);
        elements.iter().zip(&fates).all(|(element, fate)| fate[usize::from(has(element))])
    };
    let valid = agreed(&last_answers(&finals)).iter().any(right);
    if valid || healed {
        return Some(valid);
    }
    // As in Jepsen's `set` test: if all final reads agree on an element, its state is final.
    let settled = elements.iter().zip(&fates).any(|(element, fate)| {
        let states: BTreeSet<bool> = finals.iter().map(|read| has(read, element)).collect();
        states.len() == 1 && states.iter().all(|present| !fate[usize::from(*present)])
    });
    settled.then_some(false)
}

/// Accepts "unknown" in place of "invalid" if a crashed change may have taken effect during the
/// last reads. `unusual.txt` has the cases on both sides of this line.
fn unless_late(expected: Option<bool>, report: &CheckerReport) -> Option<bool> {
    let is_late = report.why.as_ref().is_some_and(|why| why.contains("during the last reads"));
    expected.filter(|valid| *valid || !is_late)
}

fn elements(rng: &mut ChaCha8Rng, of: &[Value]) -> Value {
    Value::list(of.iter().filter(|_| rng.random_bool(0.6)).cloned().collect::<Vec<Value>>())
}

#[test]
fn sets_agree_with_all_orders_in_real_time() {
    let mut tally = Tally::default();
    for seed in 0..crate::rounds(40_000, 1_000_000) {
        let rng = &mut rng(seed);
        let (shape, count) = (shape(rng), rng.random_range(1..=2_i64));
        let all: Vec<Value> = (1..=count).map(Value::Int).collect();
        let end = elements(rng, &all);
        let draw_op = |rng: &mut ChaCha8Rng, healed| -> Operation {
            let element = all[rng.random_range(0..all.len())].clone();
            match rng.random_range(0..10) {
                _ if healed && rng.random_bool(0.95) => ("read", None, Value::Null),
                0..5 => ("add", None, element),
                5..8 => ("remove", None, element),
                _ => ("read", None, Value::Null),
            }
        };
        let answer = |rng: &mut ChaCha8Rng, (f, _, value): &Operation, healed| match *f {
            "read" if healed && rng.random_bool(0.8) => end.clone(),
            "read" => elements(rng, &all),
            _ => value.clone(),
        };
        let history = history(rng, shape, draw_op, answer);
        let report = replicated_set::check(&history);
        tally.compare(seed, unless_late(set(&history, &all), &report), &report, &history);
    }
    tally.check(3_000);
}

/// Returns the sums of all certain adds and any subset of the others.
fn sums<'a>(adds: impl Iterator<Item = (OpView<'a>, bool)>) -> BTreeSet<i64> {
    let mut sums = BTreeSet::from([0]);
    for (add, certain) in adds {
        let by = add.input().as_int().unwrap();
        let with: Vec<i64> = sums.iter().map(|sum| sum + by).collect();
        if certain {
            sums.clear();
        }
        sums.extend(with);
    }
    sums
}

fn counted(history: &History) -> Option<bool> {
    let adds = || {
        let adds = history.ops().filter(|op| op.f().as_str() == "add");
        adds.filter(|op| op.outcome != EventType::Fail)
    };
    let mut reads = history.ops().filter(|op| op.f().as_str() == "read" && op.output().is_some());
    let bounded = reads.all(|read| {
        let begun = adds().filter(|add| add.invoke.index.0 < interval(&read).1);
        sums(begun.map(|add| (add, false))).contains(&read.output().unwrap().as_int().unwrap())
    });
    let finals = final_reads(history);
    let healed = history.nemesis().next().is_some();
    if !bounded || finals.is_empty() || !healed {
        return (!bounded).then_some(false);
    }
    let exact = sums(adds().map(|add| (add, add.outcome == EventType::Ok)));
    let possible = |value: &Value| exact.contains(&value.as_int().unwrap());
    let answers = last_answers(&finals);
    Some(match &agreed(&answers)[..] {
        [] => answers.iter().all(|values| values.iter().any(possible)),
        agreed => agreed.iter().any(possible),
    })
}

#[test]
fn counters_agree_with_all_subsets() {
    let mut tally = Tally::default();
    for seed in 0..crate::rounds(40_000, 1_000_000) {
        let rng = &mut rng(seed);
        let (shape, most) = (shape(rng), rng.random_range(1..=4_i64));
        let (least, end) = (-rng.random_range(0..=1) * most, rng.random_range(0..=2 * most));
        let draw_op = |rng: &mut ChaCha8Rng, healed| -> Operation {
            if rng.random_bool(if healed { 0.95 } else { 0.3 }) {
                return ("read", None, Value::Null);
            }
            ("add", None, Value::Int(rng.random_range(least..=most)))
        };
        let answer = |rng: &mut ChaCha8Rng, (f, _, value): &Operation, healed| match *f {
            "read" if healed && rng.random_bool(0.8) => Value::Int(end),
            "read" if rng.random_bool(0.6) => Value::Int(0),
            "read" => Value::Int(rng.random_range(least..=most)),
            _ => value.clone(),
        };
        let history = history(rng, shape, draw_op, answer);
        tally.compare(seed, counted(&history), &counter::check(&history), &history);
    }
    tally.check(3_000);
}

/// Returns whether all nodes converged to one value. Returns `None` if they may still converge,
/// or if there were no reads.
fn converged(history: &History) -> Option<bool> {
    let finals = final_reads(history);
    if history.nemesis().next().is_some() {
        return (!finals.is_empty()).then(|| !agreed(&last_answers(&finals)).is_empty());
    }
    let nodes = |op: OpView<'_>| op.invoke.node().map(ToString::to_string);
    let all: BTreeSet<_> = history.ops().map(nodes).collect();
    let answers: BTreeSet<_> = finals.iter().filter_map(OpView::output).collect();
    let answered: BTreeSet<_> = finals.into_iter().map(nodes).collect();
    (answers.len() == 1 && answered == all).then_some(true)
}

#[test]
fn convergence_agrees_with_all_last_reads() {
    let mut tally = Tally::default();
    for seed in 0..crate::rounds(32_000, 1_000_000) {
        let rng = &mut rng(seed);
        let shape = shape(rng);
        let draw_op = |rng: &mut ChaCha8Rng, healed| -> Operation {
            if rng.random_bool(if healed { 0.95 } else { 0.5 }) {
                return ("read", None, Value::Null);
            }
            ("write", None, Value::Int(rng.random_range(1..=2)))
        };
        let answer = |rng: &mut ChaCha8Rng, (f, _, value): &Operation, _| match *f {
            "read" => Value::Int(rng.random_range(1..=2)),
            _ => value.clone(),
        };
        let history = history(rng, shape, draw_op, answer);
        let report = convergence::check(&history);
        tally.compare(seed, unless_late(converged(&history), &report), &report, &history);
    }
    tally.check(500);
}
