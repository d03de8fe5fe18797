//! Searches for an order of the points that saturation left open, as a theory of the solver.
//!
//! The theory is a dynamic topological order, as in `VeriStrong` (VLDB 2026). A choice adds links.
//! Links that close a cycle are a conflict: the choices that they depend on cannot all be right.
//!
//! Here, choices are made lazily: the search tries the current order, and makes a choice only
//! where the order contradicts a read. It prefers the direction in which the order already has the
//! two writers, so a history that is nearly in order needs few choices.

use super::order::{Edge, Grounds, NONE, Order};
use super::problem::{Cause, Link, Problem};
use super::{Options, greedy};
use crate::FxMap;
use crate::grouped::distinct;
use crate::transactions::registers::{INITIAL, Node};
use crate::transactions::solver::{Choice, Literal, Proposal, Solver, Theory, not};
use crate::transactions::stop::Stop;

/// Success, or the literals of a conflict.
type Linked = Result<(), Vec<Literal>>;

/// The order that the choices so far lead to.
pub(super) struct Search<'a, 'r, 't> {
    pub(super) problem: &'a Problem<'r, 't>,
    options: Options<'a>,
    order: Order,
    /// The number of links before each decision.
    marks: Vec<usize>,
    /// The literals that exist so far: for each read those of its possible writers, for each write
    /// those by which readers see it, and for each writer those by which it precedes others.
    sources: FxMap<u32, Vec<Literal>>,
    seen_by: FxMap<usize, Vec<(Node, Literal)>>,
    precedes: FxMap<Node, Vec<(Node, Literal)>>,
    /// The keys that must be checked, because a transaction that accesses them was moved.
    unchecked: Vec<u32>,
    is_unchecked: Vec<bool>,
    /// The links of the problem, and the transactions, that conflicts depend on.
    pub(super) blamed_links: Vec<bool>,
    pub(super) blamed: Vec<bool>,
}

impl Theory for Search<'_, '_, '_> {
    fn propose(&mut self, solver: &mut Solver) -> Proposal {
        let used = solver.conflicts + solver.decisions;
        if used > self.options.steps || (used.is_multiple_of(64) && self.options.must_stop()) {
            return Proposal::GiveUp;
        }
        self.note_moved();
        while let Some(&key) = self.unchecked.last() {
            if let Some(literal) = self.violation(solver, key) {
                self.marks.push(self.order.len());
                return solver.value(literal).map_or(Proposal::Try(literal), |_| Proposal::GiveUp);
            }
            self.unchecked.pop();
            self.is_unchecked[key as usize] = false;
        }
        Proposal::Accept
    }

    fn assume(&mut self, solver: &Solver, literal: Literal) -> Linked {
        match solver.choices[literal as usize] {
            Choice::Before(first, second) => self.overwrite(solver, literal, first, second),
            Choice::Saw { read, source } => self.see(solver, literal, read, source),
            Choice::Missed => Ok(()),
        }
    }

    fn retract(&mut self, level: usize) {
        self.order.truncate(self.marks[level]);
        self.marks.truncate(level);
    }
}

impl<'a, 'r, 't> Search<'a, 'r, 't> {
    /// Starts with the greedy order. The links of the problem must be acyclic.
    pub(super) fn new(problem: &'a Problem<'r, 't>, options: Options<'a>) -> Self {
        let first = greedy::order(problem, &Stop::when(&|| options.must_stop()));
        Search {
            problem,
            options,
            order: Order::new(&first, &problem.links),
            marks: Vec::new(),
            sources: FxMap::default(),
            seen_by: FxMap::default(),
            precedes: FxMap::default(),
            unchecked: (0..problem.registers.keys() as u32).rev().collect(),
            is_unchecked: vec![true; problem.registers.keys()],
            blamed_links: vec![false; problem.links.len()],
            blamed: vec![false; problem.registers.len()],
        }
    }

    /// Marks the keys of the transactions that were moved as unchecked.
    fn note_moved(&mut self) {
        let (problem, moved) = (self.problem, &mut self.order.moved);
        moved.sort_unstable();
        moved.dedup();
        for node in moved.drain(..).filter_map(|point| problem.node(point)) {
            let reads = problem.registers.reads(node).iter().map(|read| read.key);
            let writes = problem.registers.writes(node).iter().map(|write| write.key);
            for key in reads.chain(writes) {
                if !std::mem::replace(&mut self.is_unchecked[key as usize], true) {
                    self.unchecked.push(key);
                }
            }
        }
    }

    /// Returns the choice that the first contradicted read of a key requires.
    fn violation(&mut self, solver: &mut Solver, key: u32) -> Option<Literal> {
        let problem = self.problem;
        let placed = |writer: &Node| (self.order.place(problem.end(*writer)), *writer);
        let mut writers: Vec<_> = problem.registers.writers(key).iter().map(placed).collect();
        writers.sort_unstable();
        // A writer that begins before the previous one ended would overwrite a version that it did
        // not see.
        let overlap =
            |pair: &&[(u32, Node)]| self.order.place(problem.begin(pair[1].1)) < pair[0].0;
        if problem.separate_begin_end
            && let Some(pair) = writers.windows(2).find(overlap)
        {
            return Some(self.before(solver, pair[0].1, pair[1].1));
        }
        let mut reads = problem.pending_reads_of[key as usize].iter();
        reads.find_map(|at| self.wrong_read(solver, *at, &writers))
    }

    /// Returns the choice that a read requires if the order shows it another write than it read.
    fn wrong_read(
        &mut self,
        solver: &mut Solver,
        at: u32,
        writers: &[(u32, Node)],
    ) -> Option<Literal> {
        let (problem, read) = (self.problem, &self.problem.pending_reads[at as usize]);
        let begin = self.order.place(problem.begin(read.reader));
        let seen = writers.partition_point(|(end, _)| *end < begin).checked_sub(1);
        let last = seen.map_or(INITIAL, |seen| writers[seen].1);
        let holds = |literal: &Literal| solver.value(*literal) == Some(true);
        let chosen = || Some(read.writers[self.sources.get(&at)?.iter().position(holds)?]);
        if let Some(writer) = read.writer().or_else(chosen) {
            return (writer != last).then(|| self.before(solver, writer, last));
        }
        // Its writer is open. The one that the order shows will do, or else the nearest one.
        if let Ok(fits) = read.writers.binary_search(&last)
            && self.sources.get(&at).is_none_or(|known| solver.value(known[fits]).is_none())
        {
            return None;
        }
        let literals = self.sources.entry(at).or_insert_with(|| {
            let literals = solver.add_sources(at, read.writers.len());
            for (writer, literal) in read.writers.iter().zip(&literals) {
                let Some(slot) = problem.registers.slot(*writer, read.key) else { continue };
                self.seen_by.entry(slot).or_default().push((read.reader, *literal));
            }
            literals
        });
        let open =
            read.writers.iter().zip(&*literals).filter(|(_, saw)| solver.value(**saw).is_none());
        let nearest = open.min_by_key(|(writer, _)| {
            let end = self.order.place(problem.end(**writer));
            (end > begin, end.abs_diff(begin))
        });
        nearest.map(|(_, literal)| *literal)
    }

    /// Returns the literal for `first` coming before `second`.
    fn before(&mut self, solver: &mut Solver, first: Node, second: Node) -> Literal {
        let (known, literal) = (solver.choices.len(), solver.before(first, second));
        if solver.choices.len() > known {
            self.precedes.entry(first).or_default().push((second, literal));
            self.precedes.entry(second).or_default().push((first, not(literal)));
        }
        literal
    }

    /// Adds links for `second` overwriting `first`: it comes after `first` and all its readers.
    fn overwrite(
        &mut self,
        solver: &Solver,
        literal: Literal,
        first: Node,
        second: Node,
    ) -> Linked {
        let problem = self.problem;
        self.insert(problem.tried(first, second), [literal, NONE])?;
        for (key, slot) in problem.overwritten(first, second) {
            let known = problem.readers[slot].iter().map(|reader| (*reader, NONE));
            let readers = known.chain(holding(solver, self.seen_by.get(&slot)));
            for (reader, saw) in readers.filter(|(reader, _)| *reader != second) {
                self.insert(problem.anti(reader, key, first, second), [literal, saw])?;
            }
        }
        Ok(())
    }

    /// Adds links for a read seeing a writer: it comes after it, and before all that overwrite it.
    fn see(&mut self, solver: &Solver, literal: Literal, read: u32, source: u32) -> Linked {
        let (problem, read) = (self.problem, &self.problem.pending_reads[read as usize]);
        let (writer, key) = (read.writers[source as usize], read.key);
        let (from, to) = (problem.end(writer), problem.begin(read.reader));
        self.order.moved.push(to); // The other reads of this transaction must be checked again.
        self.insert(Link { from, to, cause: Cause::Reads(key) }, [literal, NONE])?;
        for (later, precedes) in holding(solver, self.precedes.get(&writer)) {
            if later != read.reader && problem.registers.writes_key(later, key) {
                self.insert(problem.anti(read.reader, key, writer, later), [literal, precedes])?;
            }
        }
        Ok(())
    }

    /// Adds a link that follows from the literals in `grounds`.
    fn insert(&mut self, link: Link, grounds: Grounds) -> Linked {
        let Err(cycle) = self.order.insert(Edge { link, grounds }) else { return Ok(()) };
        let mut literals = grounds.to_vec();
        let mut blame =
            |link| self.problem.mentioned(link).for_each(|node| self.blamed[node as usize] = true);
        blame(link);
        for at in cycle {
            let edge = self.order.edge(at);
            literals.extend(edge.grounds);
            match self.blamed_links.get_mut(at as usize) {
                Some(blamed) => *blamed = true,
                None => blame(edge.link),
            }
        }
        Err(distinct(literals.into_iter().filter(|literal| *literal != NONE).map(not).collect()))
    }
}

/// Returns the transactions whose literal holds.
fn holding(solver: &Solver, all: Option<&Vec<(Node, Literal)>>) -> Vec<(Node, Literal)> {
    let all = all.map_or(&[][..], Vec::as_slice).iter();
    all.filter(|(_, literal)| solver.value(*literal) == Some(true)).copied().collect()
}
