//! Decides a weak model although some reads have several possible writers, as after deletes.
//!
//! Such a history satisfies the model if it does for some choice of one writer for each read. That
//! is NP-complete (Bouajjani et al., "On verifying causal consistency", POPL 2017), but most reads
//! saw the latest write of their value. So the search begins with that choice, and repairs it:
//!
//! 1. It checks windows of the history, short ones first, with the checker for unique values.
//! 2. It reduces a violation to a *conflict*: a few choices that cannot all be right.
//! 3. The [`Solver`] changes choices until they avoid all known conflicts. If it cannot, these
//!    conflicts prove the violation.
//!
//! The last window is the whole history. Windows make a repair cheap, because most conflicts are
//! local. Without conflicts, the search costs O(log n) checks of the history.

use super::registers::{INITIAL, Node, Read, ReadsFrom};
use super::serial::Options;
use super::solver::{Clause, Literal, Proposal, Solution, Solver, Theory, not};
use super::weak::Conclusion;
use super::{Table, TxnId};
use crate::ddmin::ddmin;
use crate::verdict::Anomaly;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// Half the number of transactions in the shortest windows. Each overlaps half of the next.
const STRIDE_MIN: usize = 16;
/// The budget, in transactions and conflicts visited: a base, and a share for each transaction.
const STEPS_BASE: usize = 500_000;
const STEPS_EACH: usize = 200;
/// The number of likely writers that are considered for each read at first.
const WIDTH_MIN: usize = 4;
/// The maximum number of conflicts that an explanation shows.
const CASES_MAX: usize = 3;

/// A model, as checks of unique values. A history that satisfies it must still do so without some
/// of its reads, and without writes that nobody reads.
pub(crate) struct Criterion<'a> {
    /// The type of anomaly for a violation.
    pub(crate) kind: &'a str,
    /// Checks a history. An error explains why it is undecided.
    pub(crate) is_violated: &'a dyn Fn(&ReadsFrom<'_>) -> Result<bool, String>,
    /// Explains the violation in a history, unless a limit prevents it.
    pub(crate) explain: &'a dyn Fn(&ReadsFrom<'_>) -> Option<Anomaly>,
}

/// A read with several possible writers. They are ranked, the most likely one first.
struct OpenRead {
    reader: Node,
    read: Read,
    /// The rank of the current choice.
    chosen: usize,
    /// The number of writers that were considered. It grows only if none of them fits, because
    /// unlikely writers cause conflicts that only long windows show.
    width: usize,
    /// Those of them that may be chosen.
    ranked: Vec<Node>,
    /// The numbers of its conflicts.
    conflicts: Vec<usize>,
}

/// The number of an open read, and the rank of a writer.
type Pick = (usize, usize);

/// Choices with which a window of rows violates the model.
struct Conflict {
    window: Range<usize>,
    picks: Vec<Pick>,
}

struct Search<'a, 't> {
    registers: &'a ReadsFrom<'t>,
    criterion: &'a Criterion<'a>,
    options: &'a Options<'a>,
    /// In the order of the table.
    reads: Vec<OpenRead>,
    /// The possible writers of each [`Read::choice`], in the same order.
    writers: BTreeMap<Option<usize>, Vec<Node>>,
    conflicts: Vec<Conflict>,
    /// The windows that were not checked with the current choices, as their stride and number.
    unchecked: BTreeSet<(usize, usize)>,
    steps_left: Cell<usize>,
}

/// Searches for writers of the ambiguous reads with which a history satisfies a criterion. Its
/// other reads must show no violation.
pub(crate) fn search(
    registers: &ReadsFrom<'_>,
    criterion: &Criterion<'_>,
    options: &Options<'_>,
) -> Conclusion {
    let steps = options.steps.min((STEPS_BASE + STEPS_EACH * registers.len()) as u64);
    let steps_left = Cell::new(steps as usize);
    let (reads, writers, conflicts, unchecked) = Default::default();
    let mut search =
        Search { registers, criterion, options, reads, writers, conflicts, unchecked, steps_left };
    for &reader in registers.by_row() {
        for &read in registers.reads(reader).iter().filter(|read| read.writer().is_none()) {
            let ranked = search.likely_writers(reader, read, WIDTH_MIN);
            let (width, conflicts) = (WIDTH_MIN, Vec::new());
            search.reads.push(OpenRead { reader, read, chosen: 0, width, ranked, conflicts });
            search.recheck(reader);
        }
    }
    match search.run() {
        Ok(found) => Conclusion { anomalies: Vec::from_iter(found), undecided: None },
        Err(_) if options.must_stop() => Conclusion::out_of_time(),
        Err(why) => Conclusion::unknown(why),
    }
}

/// Puts nodes into the order of the table, without repetitions.
fn by_row(registers: &ReadsFrom<'_>, mut nodes: Vec<Node>) -> Vec<Node> {
    nodes.sort_unstable_by_key(|node| (registers.row(*node), *node));
    nodes.dedup();
    nodes
}

impl Search<'_, '_> {
    fn run(&mut self) -> Result<Option<Anomaly>, String> {
        while let Some((stride, number)) = self.unchecked.pop_first() {
            let Some(conflict) = self.conflict(number * stride..(number + 2) * stride)? else {
                continue;
            };
            self.unchecked.insert((stride, number));
            for (read, _) in &conflict.picks {
                self.reads[*read].conflicts.push(self.conflicts.len());
            }
            self.conflicts.push(conflict);
            // The solver would take quadratic time to rule out many writers of one read.
            if let [(read, rank)] = self.conflicts[self.conflicts.len() - 1].picks[..]
                && rank + 1 < self.reads[read].ranked.len()
            {
                self.reads[read].chosen = rank + 1;
                self.recheck(self.reads[read].reader);
                continue;
            }
            while let Some(proof) = self.repair()? {
                if !self.widen(&proof) {
                    return self.explain(&proof).map(Some).ok_or_else(too_hard);
                }
            }
        }
        Ok(None)
    }

    fn spend(&self, steps: usize) -> Result<(), String> {
        let left = self.steps_left.get().checked_sub(steps).filter(|_| !self.options.must_stop());
        left.map(|left| self.steps_left.set(left)).ok_or_else(too_hard)
    }

    /// Marks all windows with this reader as unchecked.
    fn recheck(&mut self, reader: Node) {
        let (TxnId(row), mut stride) = (self.registers.row(reader), STRIDE_MIN);
        while 2 * stride < self.registers.table().len() {
            let number = row as usize / stride;
            self.unchecked.extend([(stride, number.saturating_sub(1)), (stride, number)]);
            stride *= 4;
        }
        self.unchecked.insert((stride, 0));
    }

    /// Ranks `width` writers of a read: first those that began before it ended, from the latest
    /// back, and then the others. No model allows the later writes of its own session, so they are
    /// omitted, except for a first rank that may have to explain this.
    fn likely_writers(&mut self, reader: Node, read: Read, width: usize) -> Vec<Node> {
        let registers = self.registers;
        let in_order = || by_row(registers, registers.sources(&read).to_vec());
        let writers = self.writers.entry(read.choice()).or_insert_with(in_order);
        let txn = |node| registers.table().txn(registers.row(node));
        let end = txn(reader).complete.or(txn(reader).invoke);
        let begun = writers.partition_point(|it| *it == INITIAL || txn(*it).invoke < end);
        let mut all = writers[..begun].iter().rev().chain(&writers[begun..]).copied().take(width);
        let future = reader..registers.session_nodes(registers.session(reader)).end;
        all.next().into_iter().chain(all.filter(|it| !future.contains(it))).collect()
    }

    fn writer(&self, (read, rank): Pick) -> Node {
        self.reads[read].ranked[rank]
    }

    /// Returns the positions of those `items` whose `node` is in a window.
    fn within<T>(&self, window: &Range<usize>, items: &[T], node: fn(&T) -> Node) -> Range<usize> {
        let at = |row| items.partition_point(|it| (self.registers.row(node(it)).0 as usize) < row);
        at(window.start)..at(window.end)
    }

    /// Returns a window, and the writes that it read. Open reads without a pick are omitted.
    fn part(&self, window: &Range<usize>, picks: &[Pick]) -> Table {
        let registers = self.registers;
        let source = |reader: Node, read: &Read| {
            let pick = || picks.binary_search_by_key(&read.op, |it| self.reads[it.0].read.op).ok();
            let writer = || read.writer().or_else(|| Some(self.writer(picks[pick()?])));
            window.contains(&(registers.row(reader).0 as usize)).then(writer)?
        };
        let inside = &registers.by_row()[self.within(window, registers.by_row(), |node| *node)];
        let with_writers = |&node: &Node| {
            registers.reads(node).iter().filter_map(move |read| source(node, read)).chain([node])
        };
        let nodes = inside.iter().flat_map(with_writers).filter(|node| *node != INITIAL);
        registers.part(by_row(registers, nodes.collect()), source)
    }

    /// Returns a minimal conflict among the current choices in a window.
    fn conflict(&self, window: Range<usize>) -> Result<Option<Conflict>, String> {
        let reads = self.within(&window, &self.reads, |it| it.reader);
        let all: Vec<Pick> = reads.map(|read| (read, self.reads[read].chosen)).collect();
        let mut attempt = |least: &mut Option<Vec<Pick>>, picks: &[Pick]| {
            let part = self.part(&window, picks);
            let fails = (self.criterion.is_violated)(&ReadsFrom::new(&part))?;
            // This comes last, because a check that was stopped proves nothing.
            self.spend(part.len())?;
            *least = fails.then(|| picks.to_vec()).or(least.take());
            Ok::<_, String>(fails)
        };
        let mut least = None;
        if attempt(&mut least, &all)? {
            ddmin(&mut least, all, &mut attempt)?;
        }
        Ok(least.map(|picks| Conflict { window, picks }))
    }

    /// Changes choices to avoid the latest conflict and all that are connected to it by reads.
    /// If that is impossible, returns the conflicts that show it.
    fn repair(&mut self) -> Result<Option<Vec<u32>>, String> {
        let (mut solver, mut literals, mut clauses) =
            (Solver::default(), BTreeMap::new(), Vec::new());
        let (mut open, mut seen) = (vec![self.conflicts.len() - 1], BTreeSet::new());
        while let Some(conflict) = open.pop() {
            let avoid = |&(read, rank): &Pick| {
                let add = || {
                    open.extend(&self.reads[read].conflicts);
                    solver.add_sources(read as u32, self.reads[read].ranked.len())
                };
                not(literals.entry(read).or_insert_with(add)[rank])
            };
            if seen.insert(conflict) {
                let has_choice = |(read, _): &&Pick| self.reads[*read].ranked.len() > 1;
                let picks = self.conflicts[conflict].picks.iter().filter(has_choice);
                let literals = picks.map(avoid).collect();
                clauses.push(Clause { literals, proof: vec![conflict as u32] });
            }
        }
        self.spend(clauses.len() + solver.choices.len())?;
        let mut theory = KeepChoices { search: self, literals: &literals, clauses, next: 0 };
        match solver.solve(&mut theory) {
            Solution::Impossible(proof) => return Ok(Some(proof)),
            Solution::Open => return Err(too_hard()),
            Solution::Possible => {}
        }
        for (read, literals) in literals {
            let holds = literals.iter().position(|it| solver.value(*it) == Some(true));
            if let Some(rank) = holds.filter(|rank| *rank != self.reads[read].chosen) {
                self.reads[read].chosen = rank;
                self.recheck(self.reads[read].reader);
            }
        }
        Ok(None)
    }

    /// Returns the open reads in these conflicts.
    fn reads_of(&self, proof: &[u32]) -> BTreeSet<usize> {
        proof.iter().flat_map(|at| &self.conflicts[*at as usize].picks).map(|it| it.0).collect()
    }

    /// Allows more writers for the reads of a proof. Returns false if all were allowed already.
    fn widen(&mut self, proof: &[u32]) -> bool {
        let mut is_wider = false;
        for at in self.reads_of(proof) {
            let OpenRead { reader, read, width, .. } = self.reads[at];
            if width < self.registers.sources(&read).len() {
                self.reads[at].ranked = self.likely_writers(reader, read, 2 * width);
                (self.reads[at].width, is_wider) = (2 * width, true);
            }
        }
        is_wider
    }

    /// Explains a proof case by case. The events of the cases that the text shows come first.
    fn explain(&self, proof: &[u32]) -> Option<Anomaly> {
        let registers = self.registers;
        let reads: Vec<_> = self.reads_of(proof).iter().map(|at| &self.reads[*at]).collect();
        let txn = |node| registers.table().txn(registers.row(node));
        let &&OpenRead { reader, read, .. } = reads.last()?;
        let mut shown = BTreeSet::from_iter(registers.events([reader]));
        let mut all = BTreeSet::from_iter(registers.events(reads.iter().map(|it| it.reader)));
        let mut texts = vec![format!(
            "No write explains that client {} read {} in {}{}. The key has this value more than \
             once, and a client cannot read its own later writes.",
            registers.table().process(txn(reader).session),
            registers.saw(reader, registers.sources(&read)[0], read.key),
            registers.name(reader),
            if reads.len() > 1 { ", whichever writes the other reads saw" } else { "" },
        )];
        let mut checker = String::new();
        for Conflict { window, picks } in proof.iter().map(|at| &self.conflicts[*at as usize]) {
            let case = (self.criterion.explain)(&ReadsFrom::new(&self.part(window, picks)))?;
            let choice = |pick: &Pick| {
                let OpenRead { reader, read, .. } = self.reads[pick.0];
                let writer = self.writer(*pick);
                let begin = txn(writer).invoke.filter(|_| writer != INITIAL);
                let begin = begin.map_or_default(|at| format!(" (invoked at event {at})"));
                registers.read_from(reader, writer, read.key) + &begin
            };
            let choices = picks.iter().map(choice).collect::<Vec<_>>().join(" and ");
            let consequence = case.explanation.trim_end_matches('.');
            texts.push(format!("Suppose that {choices}. {consequence}."));
            if texts.len() <= 1 + CASES_MAX { &mut shown } else { &mut all }.extend(case.ops);
            checker = case.checker;
        }
        if proof.len() > CASES_MAX {
            texts.truncate(1 + CASES_MAX);
            texts.push(format!("These are {CASES_MAX} of {} cases.", proof.len()));
        }
        let ops = shown.iter().chain(all.difference(&shown)).copied().collect();
        Some(Anomaly::of(&checker, self.criterion.kind, texts.join("\n"), ops))
    }
}

fn too_hard() -> String {
    "some reads return a value that their key had several times, and the search for the writes that \
     they saw was given up; write each value only once, and delete less often"
        .to_owned()
}

/// The theory that keeps the choices of earlier reads if it can, and else takes the best rank.
struct KeepChoices<'a, 't> {
    search: &'a Search<'a, 't>,
    /// The literal for each rank of each read.
    literals: &'a BTreeMap<usize, Vec<Literal>>,
    /// The clauses that the solver does not have yet.
    clauses: Vec<Clause>,
    /// All reads before this one have a writer.
    next: usize,
}

impl Theory for KeepChoices<'_, '_> {
    fn propose(&mut self, solver: &mut Solver) -> Proposal {
        if !self.clauses.is_empty() {
            return Proposal::Require(std::mem::take(&mut self.clauses));
        }
        for (&read, literals) in self.literals.range(self.next..) {
            self.next = read;
            let mut all = literals.iter().copied();
            if self.search.spend(1).is_err() {
                return Proposal::GiveUp;
            } else if all.clone().all(|it| solver.value(it) != Some(true)) {
                let is_open = |it: &Literal| solver.value(*it).is_none();
                let kept = Some(literals[self.search.reads[read].chosen]).filter(is_open);
                return kept.or_else(|| all.find(is_open)).map_or(Proposal::GiveUp, Proposal::Try);
            }
        }
        Proposal::Accept
    }

    fn retract(&mut self, _level: usize) {
        self.next = 0;
    }
}
