//! Searches for an order of versions, and for the version that each read saw, without a forbidden
//! cycle.
//!
//! This is a theory of the solver. Every question has the answer that the replay suggests, until a
//! cycle depends on it; only then does the solver hear of it. When the solver has answered all its
//! questions, the whole graph is searched, and each forbidden cycle becomes a clause. Answers stay
//! as they were wherever the clauses allow it, so that independent parts of a history are not
//! searched again.

use super::cycle::{Cycle, forbidden};
use super::facts::{Arc, NO_WRITER, ObservationKind, VersionFacts};
use super::rule::Rule;
use crate::FxMap;
use crate::grouped::{Grouped, distinct};
use crate::transactions::graph::DependencyKind;
use crate::transactions::solver::{Clause, Literal, Proposal, Solution, Solver, Theory, not};
use crate::transactions::stop::Stop;

/// The maximum number of dependencies, which take more than a gigabyte.
pub(super) const ARCS_MAX: u64 = 60_000_000;
/// The least reach of a key with reversed versions. With less, cycles are longer and teach less.
const REACH_MIN: u32 = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Subject {
    /// The order of two writers: 0 means that it is the one of the replay.
    Pair(u32, u32),
    /// The version that an observation saw, as an index into the versions that it can have seen.
    Seen(u32),
}

/// A question that some cycle depends on.
struct Question {
    subject: Subject,
    /// The literal of each possible answer.
    answers: Vec<Literal>,
    /// The answer that the replay suggests, and the current one.
    default: usize,
    chosen: usize,
}

struct Search<'a> {
    facts: &'a VersionFacts,
    time: &'a [Arc],
    rule: Rule,
    /// The key and the place of the versions that each transaction left.
    written: Grouped<(u32, u32)>,
    /// The questions in the order in which they were found, and how many the solver has answered.
    questions: Vec<Question>,
    answered: usize,
    known: FxMap<Subject, usize>,
    cycles: Vec<Vec<Arc>>,
    steps: u64,
    stop: &'a Stop<'a>,
}

/// Searches for an order that satisfies a rule and respects the dependencies in `time`. If there is
/// none, every order has one of the cycles of the proof.
pub(super) fn search(
    facts: &VersionFacts,
    time: &[Arc],
    rule: Rule,
    steps: u64,
    stop: &Stop<'_>,
) -> Solution<Vec<Vec<Arc>>> {
    let (questions, answered, known, cycles) = Default::default();
    let written = facts.written();
    let mut search =
        Search { facts, time, rule, written, questions, answered, known, cycles, steps, stop };
    let solution = Solver::default().solve(&mut search);
    solution.map(|proof| proof.iter().map(|at| search.cycles[*at as usize].clone()).collect())
}

impl Theory for Search<'_> {
    fn propose(&mut self, solver: &mut Solver) -> Proposal {
        if self.answered == 0 && (self.steps == 0 || self.stop.now()) {
            return Proposal::GiveUp;
        }
        while let Some(Question { answers, default, chosen, .. }) =
            self.questions.get_mut(self.answered)
        {
            self.answered += 1;
            self.steps = self.steps.saturating_sub(1);
            let mut preferred =
                [*chosen].into_iter().chain(*default..answers.len()).chain(0..*default);
            let possible = preferred.find(|at| solver.value(answers[*at]) != Some(false));
            *chosen = possible.expect("without a conflict, some answer is left");
            if solver.value(answers[*chosen]).is_none() {
                return Proposal::Try(answers[*chosen]);
            }
        }
        let Some(arcs) = self.arcs() else { return Proposal::GiveUp };
        self.answered = 0;
        match forbidden(&self.written, &arcs, self.rule, &mut self.steps) {
            None => Proposal::GiveUp,
            Some(cycles) if cycles.is_empty() => self.check_assumed(solver),
            Some(cycles) => {
                Proposal::Require(cycles.iter().map(|of| self.clause(solver, &arcs, of)).collect())
            }
        }
    }

    fn retract(&mut self, _level: usize) {
        self.answered = 0;
    }
}

impl Search<'_> {
    /// Returns the current answer to a question, if some cycle depends on it.
    fn chosen(&self, subject: Subject) -> Option<usize> {
        self.known.get(&subject).map(|at| self.questions[*at].chosen)
    }

    /// Returns the place of the version that a transaction left.
    fn place(&self, key: u32, txn: u32) -> Option<u32> {
        let written = self.written.of(txn);
        Some(written[written.binary_search_by_key(&key, |(key, _)| *key).ok()?].1)
    }

    /// Returns the question that orders two versions of a key, if their order is open.
    fn pair(&self, key: u32, a: u32, b: u32) -> Option<Subject> {
        self.facts.open_writers(key, a, b).map(|(first, second)| Subject::Pair(first, second))
    }

    /// Returns whether version `a` of a key currently comes before version `b`. No version comes
    /// before itself.
    fn comes_first(&self, key: u32, a: u32, b: u32) -> bool {
        let turned = self.pair(key, a, b).and_then(|pair| self.chosen(pair)) == Some(1);
        a != b && (a < b) != turned
    }

    /// Returns the key of an observation and the version that it currently sees.
    fn seen(&self, observation: u32) -> (u32, u32) {
        let of = &self.facts.observations[observation as usize];
        let (key, places) = self.facts.seen(of);
        if let [only] = places {
            return (key, *only);
        }
        let chosen = self.chosen(Subject::Seen(observation));
        (key, places[chosen.unwrap_or_else(|| self.facts.default_version(of))])
    }

    /// Returns the writers that the reader of a version sees. With causality, these are the writers
    /// of all elements of a list. Only lists have writers in a known order.
    fn sources(&self, key: u32, place: u32) -> impl Iterator<Item = u32> {
        let sees_all = self.rule.is_causal() && self.facts.ordered_writers(key) > 0;
        let first = if sees_all { 1 } else { place };
        (first..=place).filter_map(move |place| self.facts.writer(key, place))
    }

    /// Returns the *reach* of each key: versions that are further apart have the order of the
    /// replay. So edges over up to `2 * reach + 1` places imply all longer ones. If the rule needs
    /// those too, the reach covers all versions.
    fn reaches(&self) -> Vec<u32> {
        let all = if self.rule.needs_all_pairs() { u32::MAX / 4 } else { 0 };
        let mut reaches = vec![all; self.facts.keys() as usize];
        for question in self.questions.iter().filter(|question| question.chosen == 1) {
            let Subject::Pair(first, second) = question.subject else { continue };
            for &(key, place) in self.written.of(first) {
                let Some(other) = self.place(key, second) else { continue };
                let reach = &mut reaches[key as usize];
                *reach = place.abs_diff(other).max(*reach).max(REACH_MIN);
            }
        }
        reaches
    }

    /// Returns the dependencies under the current choices, or `None` if there are too many.
    fn arcs(&self) -> Option<Vec<Arc>> {
        let (facts, reaches) = (self.facts, self.reaches());
        let (mut arcs, limit) = (self.time.to_vec(), self.steps.min(ARCS_MAX) as usize);
        // Without anti-dependencies, any topological order of the others can order the writes.
        let needs_order = self.rule.looks_for_anti_dependencies();
        for key in (0..facts.keys()).filter(|key| needs_order || facts.ordered_writers(*key) > 0) {
            let writers = facts.writers(key);
            let (count, reach) = (writers.len() as u32, reaches[key as usize]);
            let pairs = writers.len() * writers.len().min(4 * reach as usize) / 2;
            if arcs.len() + pairs > limit {
                return None;
            }
            let mut push = |a: u32, b: u32| {
                let (from, to) = (writers[a as usize - 1], writers[b as usize - 1]);
                arcs.push(Arc { from, to, kind: DependencyKind::Ww, key, observation: NO_WRITER });
            };
            if reach == 0 {
                (1..count).for_each(|place| push(place, place + 1));
                continue;
            }
            for low in 1..=count {
                for high in low + 1..=count.min(low + 2 * reach + 1) {
                    let first = self.comes_first(key, low, high);
                    if first { push(low, high) } else { push(high, low) }
                }
            }
        }
        for (at, observation) in (0..).zip(&facts.observations) {
            if observation.kind == ObservationKind::Insert && !self.rule.inserts {
                continue;
            }
            let (key, place) = self.seen(at);
            let (read, miss) = observation.kind.dependencies();
            let arc = |from, to, why| Arc { from, to, kind: why, key, observation: at };
            let others = self.sources(key, place).filter(|from| *from != observation.reader);
            arcs.extend(others.map(|from| arc(from, observation.reader, read)));
            if !self.rule.looks_for_anti_dependencies() {
                continue;
            }
            let reach = reaches[key as usize];
            if reach == 0 {
                let next = facts.writers(key).get(place as usize);
                let next = next.filter(|next| **next != observation.reader);
                arcs.extend(next.map(|to| arc(observation.reader, *to, miss)));
                continue;
            }
            // Transactions after the reader's own write replaced that write, not the version that
            // it saw.
            let own = self.place(key, observation.reader);
            let own = own.filter(|own| self.comes_first(key, place, *own));
            let replaces = |(other, to): &(u32, u32)| {
                *to != observation.reader
                    && self.comes_first(key, place, *other)
                    && own.is_none_or(|own| !self.comes_first(key, own, *other))
            };
            let last = (facts.writers(key).len() as u32).min(place + 2 * reach + 1);
            let near = place.saturating_sub(reach)..=last;
            let near = near.filter_map(|other| Some((other, facts.writer(key, other)?)));
            arcs.extend(near.filter(replaces).map(|(_, to)| arc(observation.reader, to, miss)));
            if arcs.len() > limit {
                return None;
            }
        }
        Some(arcs)
    }

    /// Accepts an order without forbidden cycles, unless the rules for keys contradict it. Without
    /// anti-dependencies the rules can be ignored: their own dependencies were searched for cycles,
    /// and every topological order of these satisfies the model.
    fn check_assumed(&mut self, solver: &mut Solver) -> Proposal {
        let reversed = self.facts.assumed.contradictions(
            |key, txn| self.place(key, txn),
            |key, a, b| self.comes_first(key, a, b),
        );
        let (kind, observation) = (DependencyKind::Ww, NO_WRITER);
        let arc = |(key, to, from)| Arc { from, to, kind, key, observation };
        let arcs: Vec<Arc> = reversed.into_iter().map(arc).collect();
        if arcs.is_empty() || !self.rule.looks_for_anti_dependencies() {
            return Proposal::Accept;
        }
        // Each of these dependencies is forbidden by itself, as if it were a cycle.
        let cycles = (0..arcs.len() as u32).map(|at| vec![at]);
        Proposal::Require(cycles.map(|cycle| self.clause(solver, &arcs, &cycle)).collect())
    }

    /// Records a cycle, and returns the clause that one of the answers behind it must change.
    fn clause(&mut self, solver: &mut Solver, arcs: &[Arc], cycle: &Cycle) -> Clause {
        let cycle: Vec<Arc> = cycle.iter().map(|at| arcs[*at as usize]).collect();
        let mut subjects = Vec::new();
        for arc in &cycle {
            let precedes = |place| self.pair(arc.key, place, self.place(arc.key, arc.to)?);
            let observation = self.facts.observations.get(arc.observation as usize);
            if observation.is_some_and(|of| self.facts.seen(of).1.len() > 1) {
                subjects.push(Subject::Seen(arc.observation));
            }
            if arc.kind.is_anti() {
                subjects.extend(precedes(self.seen(arc.observation).1));
            }
            if arc.kind.is_anti() || arc.kind == DependencyKind::Ww {
                subjects.extend(self.place(arc.key, arc.from).and_then(precedes));
            }
        }
        let literals = subjects.into_iter().map(|of| not(self.answer(solver, of))).collect();
        self.cycles.push(cycle);
        Clause { literals: distinct(literals), proof: vec![self.cycles.len() as u32 - 1] }
    }

    /// Returns the literal of the current answer to a question, and adds the question if it is new.
    fn answer(&mut self, solver: &mut Solver, subject: Subject) -> Literal {
        let at = *self.known.entry(subject).or_insert(self.questions.len());
        if at == self.questions.len() {
            let (answers, default) = match subject {
                Subject::Pair(a, b) => (vec![solver.before(a, b), solver.before(b, a)], 0),
                Subject::Seen(read) => {
                    let of = &self.facts.observations[read as usize];
                    let sources = solver.add_sources(read, self.facts.seen(of).1.len());
                    (sources, self.facts.default_version(of))
                }
            };
            self.questions.push(Question { subject, answers, default, chosen: default });
        }
        self.questions[at].answers[self.questions[at].chosen]
    }
}
