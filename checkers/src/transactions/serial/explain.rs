//! Explains in words why no order exists.

use super::premises::with_premises;
use super::problem::{Cause, Link, Problem};
use super::saturate::{Saturation, saturate};
use super::search::Search;
use super::{Goal, Options};
use crate::transactions::registers::{CHECKER, CycleStep, INITIAL, Node, ReadsFrom};
use crate::transactions::solver::{Choice, Solver};
use crate::verdict::Anomaly;

/// The maximum depth of nested cases in an explanation.
const DEPTH_MAX: usize = 4;
/// The maximum number of transactions that an explanation lists.
const TRANSACTIONS_MAX: usize = 100;

/// Reports two transactions that read what `writer` wrote to `key` and both overwrite it.
pub(super) fn lost_update(
    registers: &ReadsFrom<'_>,
    first: Node,
    second: Node,
    writer: Node,
    key: u32,
) -> Anomaly {
    let (a, b) = (registers.name(first), registers.name(second));
    let explanation = format!(
        "{a} and {b} both read {} from {} and overwrote it, so one update was lost. {}; {}.",
        registers.saw(first, writer, key),
        registers.name(writer),
        registers.describe(first),
        registers.describe(second),
    );
    Anomaly::of(CHECKER, "lost-update", explanation, registers.events([first, second]))
}

/// Reports that `part` has no order. `model` is the weakest goal of its kind that it violates.
pub(super) fn impossible(part: &ReadsFrom<'_>, model: Goal, options: &Options<'_>) -> Anomaly {
    let rows = part.by_row();
    let mut problem = Problem::new(part, model);
    let proof = prove(&mut problem, model, 0, options);
    let (shown, rest) = rows.split_at(rows.len().min(TRANSACTIONS_MAX));
    let mut transactions: Vec<String> = shown.iter().map(|node| part.describe(*node)).collect();
    transactions.extend((!rest.is_empty()).then(|| format!("and {} more", rest.len())));
    let order = if model.split() { "order of snapshots and commits" } else { "serial order" };
    let kept = if model.sessions() { " that keeps the order of each session" } else { "" };
    let kept = if model.real_time() { " that respects real time" } else { kept };
    let explanation = format!(
        "No {order}{kept} explains what {} transactions read. {}. {}",
        rows.len(),
        transactions.join("; "),
        proof.text
    );
    let shown = (!proof.cycle.is_empty()).then(|| part.cycle_evidence(&proof.cycle));
    let mut evidence = shown.unwrap_or_default();
    evidence.more.insert("transactions".into(), rows.len().into());
    let ops = part.events(rows.iter().copied());
    Anomaly { evidence, ..Anomaly::of(CHECKER, &proof.kind, explanation, ops) }
}

struct Proof {
    kind: String,
    text: String,
    /// The cycle that proves it; empty if the proof needs more than one.
    cycle: Vec<CycleStep>,
}

impl Proof {
    /// Returns a proof that is not a single cycle.
    fn no_order(text: String) -> Proof {
        Proof { kind: "no-order".into(), text, cycle: Vec::new() }
    }
}

/// Proves that a problem has no solution, by a cycle or by cases that each lead to one.
fn prove(problem: &mut Problem<'_, '_>, model: Goal, depth: usize, options: &Options<'_>) -> Proof {
    let beyond = || Proof::no_order("All orders were tried.".into());
    match saturate(problem, options) {
        Saturation::Cycle(found) => {
            let cycle = cycle_steps(problem, &shown_links(problem, &found));
            let text = format!("{}: a cycle.", problem.registers.reasons(&cycle).join("; "));
            Proof { kind: kind(problem, &found, model), text, cycle }
        }
        Saturation::NoWriter(read) => {
            let read = &problem.pending_reads[read];
            Proof::no_order(format!(
                "No write explains what {} read from {}: each was overwritten before or written \
                 later.",
                problem.registers.name(read.reader),
                problem.registers.key_text(read.key)
            ))
        }
        Saturation::Acyclic if depth < DEPTH_MAX && !options.must_stop() => {
            split(problem, model, depth, options).unwrap_or_else(beyond)
        }
        Saturation::Acyclic => beyond(),
    }
}

/// Returns the links that explain a cycle. The initial state overwrites nothing: if it would have
/// to, they show why the writer precedes the reader, and that the reader missed its write.
fn shown_links(problem: &Problem<'_, '_>, cycle: &[u32]) -> Vec<Link> {
    let link = |at: &u32| problem.links[*at as usize];
    let missed = cycle.iter().find_map(|at| {
        let Link { from, to, cause: Cause::Overwritten { key, reader } } = link(at) else {
            return None;
        };
        let writer = problem.node(from).filter(|_| problem.node(to) == Some(INITIAL))?;
        let path = with_premises(problem, &[*at]).remove(at).filter(|path| !path.is_empty())?;
        let back = problem.anti(reader, key, INITIAL, writer);
        Some(path.iter().map(link).chain([back]).collect::<Vec<_>>())
    });
    missed.unwrap_or_else(|| cycle.iter().map(link).collect())
}

/// Distinguishes two cases: either of two writers comes first.
fn split(
    problem: &Problem<'_, '_>,
    model: Goal,
    depth: usize,
    options: &Options<'_>,
) -> Option<Proof> {
    let mut solver = Solver::default();
    solver.solve(&mut Search::new(problem, Options { steps: 10_000, ..*options }));
    let (first, second) = solver.choices.iter().find_map(|choice| match choice {
        Choice::Before(first, second) if *first.min(second) != INITIAL => Some((*first, *second)),
        _ => None,
    })?;
    let mut texts = Vec::new();
    for (first, second) in [(first, second), (second, first)] {
        let mut case = problem.clone();
        case.links.push(problem.tried(first, second));
        for (key, slot) in problem.overwritten(first, second) {
            let readers = problem.readers[slot].iter().filter(|reader| **reader != second);
            case.links.extend(readers.map(|reader| problem.anti(*reader, key, first, second)));
        }
        let (a, b) = (problem.registers.name(first), problem.registers.name(second));
        let proof = prove(&mut case, model, depth + 1, options);
        texts.push(format!("If {a} came before {b}: {}", proof.text));
    }
    Some(Proof::no_order(texts.join(" ")))
}

/// Returns the established name for a cycle, which depends on the number of anti-dependencies, with
/// a suffix for the order that the goal adds to weaker ones. If the writers of a derived link have
/// the other order, its premise closes a cycle instead, so only the mildest of all is certain. The
/// cycles for the other writers of an ambiguous read are not known.
fn kind(problem: &Problem<'_, '_>, cycle: &[u32], model: Goal) -> String {
    let cause = |at: u32| problem.links[at as usize].cause;
    let anti =
        |path: &[u32]| path.iter().filter(|at| matches!(cause(**at), Cause::Anti { .. })).count();
    let others = with_premises(problem, cycle).into_iter().map(|(at, path)| {
        anti(&path) + usize::from(matches!(cause(at), Cause::Overwritten { .. }))
    });
    let name = match others.fold(anti(cycle), usize::max) {
        _ if problem.registers.ambiguous() > 0 => return "no-order".into(),
        0 => "G1c",
        1 => "G-single-item",
        _ if model.split() => "G-nonadjacent-item",
        _ => "G2-item",
    };
    format!("{name}{}", model.suffix())
}

/// Converts the links of a cycle into steps. A path through real time alone becomes one step.
fn cycle_steps(problem: &Problem<'_, '_>, links: &[Link]) -> Vec<CycleStep> {
    let starts = links.iter().filter_map(|link| Some((problem.node(link.from)?, *link)));
    let pairs = starts.clone().zip(starts.cycle().skip(1));
    let between = pairs.filter(|((from, link), _)| problem.node(link.to) != Some(*from));
    between.map(|((from, link), (to, _))| step(problem.registers, from, to, link.cause)).collect()
}

/// States the fact by which one transaction precedes another.
fn step(registers: &ReadsFrom<'_>, from: Node, to: Node, cause: Cause) -> CycleStep {
    let (a, b) = (registers.name(from), registers.name(to));
    let (kind, text) = match cause {
        Cause::Time => ("realtime", format!("{a} ended before {b} began")),
        Cause::Tried => ("ww", "this case assumes it".to_owned()),
        Cause::Session => ("process", registers.session_order(from, to)),
        Cause::Reads(key) => ("wr", registers.read_from(to, from, key)),
        Cause::Overwritten { key, reader } => {
            let read = registers.read_from(reader, to, key);
            ("ww", format!("{read} after {a} had written {}", registers.written(from, key)))
        }
        Cause::Overlap { key } => {
            let overlap = format!("{a} must have taken its snapshot before {b} committed");
            ("ww", format!("{overlap}, and both wrote {}", registers.key_text(key)))
        }
        Cause::Anti { key, writer } => ("rw", registers.missed(from, writer, to, key)),
    };
    CycleStep { from, kind, text }
}
