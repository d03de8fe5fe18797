//! Compares the checkers of sets, counters and convergence with their definitions: tries every
//! order of the operations on an element, every sum of a subset of the adds, and every choice of
//! overlapping last reads.

use super::overlap::{
    Operation, agreed, final_reads, history, interval, is_left_behind, is_read_too_early,
    last_answers, rng, shape, unless_silent,
};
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

    /// Counts a verdict like [`Self::compare`]. `excused` says for each choice of last reads
    /// whether crashed changes explain it. If all do, "invalid" must become "unknown". If only some
    /// do, it may.
    fn compare_late(
        &mut self,
        seed: u64,
        expected: Option<bool>,
        excused: &[bool],
        report: &CheckerReport,
        history: &History,
    ) {
        let is_open = report.valid == Valid::Unknown || !excused.contains(&false);
        if expected == Some(false) && excused.contains(&true) && is_open {
            self.expect(seed, Valid::Unknown, report, history);
        } else {
            self.compare(seed, expected, report, history);
        }
    }

    /// Counts a verdict on replicas like [`Self::compare_late`]. "Valid" must become "unknown" if a
    /// node [`is_read_too_early`], unless there was nothing to lose, or [`is_left_behind`].
    fn compare_replicas(
        &mut self,
        seed: u64,
        expected: Option<bool>,
        excused: &[bool],
        report: &CheckerReport,
        history: &History,
    ) {
        let fills = |op: OpView<'_>| {
            matches!(op.f().as_str(), "add" | "write") && op.outcome != EventType::Fail
        };
        let is_open =
            is_left_behind(history) || is_read_too_early(history) && history.ops().any(fills);
        if expected == Some(true) && is_open {
            self.expect(seed, Valid::Unknown, report, history);
        } else {
            self.compare_late(seed, unless_silent(history, expected), excused, report, history);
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

/// Returns all ways to choose one of the last reads of each node.
fn choices<'a>(finals: &[OpView<'a>]) -> Vec<Vec<OpView<'a>>> {
    let node = |op: &OpView<'_>| op.invoke.node().map(ToString::to_string);
    let mut choices: Vec<Vec<OpView<'a>>> = vec![Vec::new()];
    for name in finals.iter().map(node).collect::<BTreeSet<_>>() {
        let here: Vec<OpView<'a>> = finals.iter().copied().filter(|op| node(op) == name).collect();
        let mut longer = Vec::new();
        for read in here.iter().filter(|read| !here.iter().any(|next| precedes(read, next))) {
            longer.extend(choices.iter().map(|choice| [choice.as_slice(), &[*read]].concat()));
        }
        choices = longer;
    }
    choices
}

fn precedes(one: &OpView<'_>, other: &OpView<'_>) -> bool {
    interval(one).1 < interval(other).0
}

/// Returns the most changes of state in a chain of successive reads. Tries every subset of the
/// reads, which are sorted by invocation.
fn alternations(reads: &[(OpView<'_>, bool)]) -> usize {
    let changes = |subset: usize| {
        let chain: Vec<usize> = (0..reads.len()).filter(|at| (subset >> at) & 1 == 1).collect();
        let follows = |pair: &[usize]| {
            let (one, next) = (&reads[pair[0]], &reads[pair[1]]);
            precedes(&one.0, &next.0) && one.1 != next.1
        };
        chain.windows(2).all(follows).then(|| chain.len() - 1)
    };
    (1..1_usize << reads.len()).filter_map(changes).max().unwrap_or(0)
}

/// Returns the number of crashed operations with this name and argument.
fn crashed(history: &History, f: &str, input: &Value) -> usize {
    let crashed = history.ops().filter(|op| op.outcome == EventType::Info);
    crashed.filter(|op| op.f().as_str() == f && op.input() == input).count()
}

/// Returns whether these last reads show no violation for an element, given that crashed changes
/// may take effect between them.
fn is_excused(history: &History, element: &Value, last: &[OpView<'_>]) -> bool {
    let (finals, [may_go, may_stay]) = (final_reads(history), fate(history, element));
    let states: Vec<_> = finals.iter().map(|read| (*read, has(read, element))).collect();
    let showing = |there: bool| last.iter().filter(move |read| has(read, element) == there);
    let (present, absent) = (showing(true).count() > 0, showing(false).count() > 0);
    let may_change = history.nemesis().next().is_none() && states.iter().any(|s| s.1 != present);
    if !may_go && !may_stay {
        return false;
    } else if may_change || !present && may_go {
        return true;
    } else if present && !(may_stay && absent) {
        return may_stay;
    }
    let may_become = |there: bool| {
        let mut shown = states.iter().filter(|(_, state)| *state == there);
        !shown.any(|(read, _)| showing(!there).any(|old| precedes(read, old)))
    };
    let was_known = history.ops().any(|op| {
        let is_add = op.f().as_str() == "add" && op.input() == element;
        let shows = op.outcome == EventType::Ok && (is_add || has(&op, element));
        shows && showing(false).any(|old| precedes(&op, old))
    });
    let [adds, removes] = ["add", "remove"].map(|f| crashed(history, f, element));
    adds > 0 && (may_go || !was_known) && may_become(true)
        || removes > 0 && (may_become(false) || adds > 0 && alternations(&states) <= adds + removes)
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
        let excused: Vec<bool> = choices(&final_reads(&history))
            .iter()
            .map(|last| all.iter().all(|element| is_excused(&history, element, last)))
            .collect();
        tally.compare_replicas(seed, set(&history, &all), &excused, &report, &history);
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

/// Returns whether a counter is valid, and whether each node has a last read with a possible sum.
fn counted(history: &History) -> (Option<bool>, bool) {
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
        return ((!bounded).then_some(false), false);
    }
    let exact = sums(adds().map(|add| (add, add.outcome == EventType::Ok)));
    let possible = |value: &Value| exact.contains(&value.as_int().unwrap());
    let answers = last_answers(&finals);
    let each = answers.iter().all(|values| values.iter().any(possible));
    let agreed = agreed(&answers);
    (Some(if agreed.is_empty() { each } else { agreed.iter().any(possible) }), each)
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
        let (expected, each) = counted(&history);
        tally.compare_late(seed, expected, &[each], &counter::check(&history), &history);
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

/// Returns whether a crashed write may have taken effect between two last reads that differ.
fn is_late(history: &History, old: &OpView<'_>, new: &OpView<'_>) -> bool {
    let writes = |read: &OpView<'_>| crashed(history, "write", read.output().unwrap());
    let finals = final_reads(history);
    let states: Vec<_> = finals.iter().map(|read| (*read, read.output() == new.output())).collect();
    let was_shown = states.iter().any(|(read, is_new)| *is_new && precedes(read, old));
    let may_alternate = writes(old) > 0 && alternations(&states) <= writes(old) + writes(new);
    writes(new) > 0 && (!was_shown || may_alternate)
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
        let excused: Vec<bool> = choices(&final_reads(&history))
            .iter()
            .map(|last| match last.as_slice() {
                [one, other] => is_late(&history, one, other) || is_late(&history, other, one),
                _ => false,
            })
            .collect();
        tally.compare_replicas(seed, converged(&history), &excused, &report, &history);
    }
    tally.check(500);
}
