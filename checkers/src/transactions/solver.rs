//! Decides which writer came first and which write each read saw, without a forbidden cycle.
//!
//! The solver knows only choices, and *clauses*: sets of choices of which at least one must hold.
//! A [`Theory`] knows the transactions and the model. It proposes choices, and turns each forbidden
//! cycle into a clause: one of the choices behind the cycle must be reversed. [`super::serial`]
//! finds cycles after each choice, [`super::version_order`] after all of them.
//!
//! The method is conflict-driven clause learning (Marques-Silva and Sakallah, *GRASP*, 1999):
//!
//! 1. **Decide.** Try the choice that the theory proposes. This begins a new *level*.
//! 2. **Propagate.** If all choices of a clause but one are false, that one must hold.
//! 3. **Learn.** If all are false, that is a *conflict*. Derive a clause that would have prevented
//!    it, and go back to the level at which that clause forces a choice.
//!
//! Level 0 has what follows without any decision. A conflict there proves that no order exists.

mod choices;
#[cfg(test)]
mod tests;

pub(super) use choices::{Choice, Literal, not};

use crate::FxMap;
use crate::grouped::distinct;

/// The maximum number of literals and cycles in all clauses, which take a quarter of a gigabyte.
const SIZE_MAX: usize = 1 << 26;

/// The rules that choices must follow.
pub(super) trait Theory {
    /// Returns what to do next. All choices so far have been propagated without a conflict.
    fn propose(&mut self, solver: &mut Solver) -> Proposal;

    /// Draws the conclusions of a literal that now holds. Fails with the literals of a conflict.
    fn assume(&mut self, _solver: &Solver, _literal: Literal) -> Result<(), Vec<Literal>> {
        Ok(())
    }

    /// Forgets all decisions after the first `level` ones, with their conclusions.
    fn retract(&mut self, level: usize);
}

/// The next step of a search.
pub(super) enum Proposal {
    /// Try this literal, which is still open.
    Try(Literal),
    /// Add these clauses, and make all decisions again.
    Require(Vec<Clause>),
    /// The choices satisfy the model.
    Accept,
    GiveUp,
}

/// The result of a search.
pub(super) enum Solution<Proof = Vec<u32>> {
    /// Some order satisfies the model.
    Possible,
    /// No order does.
    Impossible(Proof),
    /// The budget ran out.
    Open,
}

impl Solution {
    /// Converts the proof.
    pub(super) fn map<Proof>(self, convert: impl FnOnce(Vec<u32>) -> Proof) -> Solution<Proof> {
        match self {
            Solution::Possible => Solution::Possible,
            Solution::Impossible(proof) => Solution::Impossible(convert(proof)),
            Solution::Open => Solution::Open,
        }
    }
}

/// Literals of which at least one must hold.
#[derive(Clone)]
pub(super) struct Clause {
    pub(super) literals: Vec<Literal>,
    /// The cycles from which the clause follows, if the theory numbers them.
    pub(super) proof: Vec<u32>,
}

/// How a variable got its value.
#[derive(Clone, Copy, Default)]
struct Variable {
    level: u32,
    /// The clause that forced the value; meaningless for a decision.
    reason: u32,
    /// The number of the last conflict that was traced back to this variable.
    traced: u64,
}

/// The state of a search.
#[derive(Default)]
pub(super) struct Solver {
    /// For each literal its meaning, its value, and the clauses that watch it.
    pub(super) choices: Vec<Choice>,
    values: Vec<Option<bool>>,
    watches: Vec<Vec<u32>>,
    variables: Vec<Variable>,
    /// The literals that order two transactions.
    pairs: FxMap<(u32, u32), Literal>,
    clauses: Vec<Clause>,
    size: usize,
    /// The literals that hold, oldest first, and how many of them have been propagated.
    trail: Vec<Literal>,
    propagated: usize,
    /// The position of each decision in the trail.
    levels: Vec<usize>,
    /// The numbers of decisions and of conflicts so far.
    pub(super) decisions: u64,
    pub(super) conflicts: u64,
}

impl Solver {
    /// Searches until the theory accepts the choices or gives up, or until none are left.
    pub(super) fn solve(&mut self, theory: &mut impl Theory) -> Solution {
        let mut required = Vec::new();
        loop {
            let added = required.drain(..).try_for_each(|clause| self.require(clause));
            if let Err(conflict) = added.and_then(|()| self.propagate(theory)) {
                self.conflicts += 1;
                match self.learn(conflict, theory) {
                    Ok(()) => continue,
                    Err(proof) => return Solution::Impossible(proof),
                }
            }
            match if self.size > SIZE_MAX { Proposal::GiveUp } else { theory.propose(self) } {
                Proposal::Try(literal) => {
                    self.decisions += 1;
                    self.levels.push(self.trail.len());
                    self.assign(literal, 0);
                }
                Proposal::Require(clauses) => {
                    self.back_to(0, theory);
                    required = clauses;
                }
                Proposal::Accept => return Solution::Possible,
                Proposal::GiveUp => return Solution::Open,
            }
        }
    }

    /// Returns whether a literal holds, or `None` if that is open.
    #[inline]
    pub(super) fn value(&self, literal: Literal) -> Option<bool> {
        self.values[literal as usize]
    }

    fn variable(&self, literal: Literal) -> Variable {
        self.variables[literal as usize / 2]
    }

    fn assign(&mut self, literal: Literal, reason: u32) {
        let level = self.levels.len() as u32;
        self.variables[literal as usize / 2] = Variable { level, reason, traced: 0 };
        self.values[literal as usize] = Some(true);
        self.values[not(literal) as usize] = Some(false);
        self.trail.push(literal);
        if level == 0 {
            // The literal holds for good, so its reason can store its whole proof.
            self.clauses[reason as usize].proof = self.proof(&self.clauses[reason as usize]);
        }
    }

    /// Returns the cycles behind a clause, and behind the values that its literals have at level 0.
    fn proof(&self, clause: &Clause) -> Vec<u32> {
        let reason = |literal: &Literal| &self.clauses[self.variable(*literal).reason as usize];
        let all = clause.literals.iter().map(reason).chain([clause]);
        distinct(all.flat_map(|clause| &clause.proof).copied().collect())
    }

    /// Adds a clause at level 0, or returns it if it is a conflict.
    fn require(&mut self, mut clause: Clause) -> Result<(), Clause> {
        let is_false = |literal: &Literal| self.value(*literal) == Some(false);
        clause.literals.sort_by_key(is_false);
        let left = clause.literals.partition_point(|literal| !is_false(literal));
        let Some(&first) = clause.literals[..left].first() else { return Err(clause) };
        let id = self.add_clause(clause);
        if left == 1 && self.value(first).is_none() {
            self.assign(first, id);
        }
        Ok(())
    }

    fn add_clause(&mut self, clause: Clause) -> u32 {
        let id = self.clauses.len() as u32;
        for literal in clause.literals.get(..2).unwrap_or_default() {
            self.watches[*literal as usize].push(id);
        }
        self.size += clause.literals.len() + clause.proof.len();
        self.clauses.push(clause);
        id
    }

    /// Passes each new literal to the clauses and to the theory, until nothing more follows. The
    /// trail is the queue: literals that clauses force join it at the end. Fails with a conflict.
    fn propagate(&mut self, theory: &mut impl Theory) -> Result<(), Clause> {
        while let Some(&literal) = self.trail.get(self.propagated) {
            self.propagated += 1;
            self.visit_watchers(not(literal))?;
            theory
                .assume(self, literal)
                .map_err(|literals| Clause { literals, proof: Vec::new() })?;
        }
        Ok(())
    }

    /// Finds the clauses that force a literal, or are a conflict, now that `lost` is false.
    ///
    /// A clause forces nothing while two of its literals may still hold. So it *watches* only its
    /// first two, and is not even visited when others become false (Moskewicz et al., *Chaff*,
    /// 2001). Going back never makes a literal false, so the watches need no repair then.
    fn visit_watchers(&mut self, lost: Literal) -> Result<(), Clause> {
        let mut watchers = std::mem::take(&mut self.watches[lost as usize]);
        let mut conflict = None;
        watchers.retain(|&id| {
            if conflict.is_some() {
                return true;
            }
            let (literals, values) =
                (&mut self.clauses[id as usize].literals[..], &self.values[..]);
            let other = literals[usize::from(literals[0] == lost)];
            (literals[0], literals[1]) = (other, lost);
            if values[other as usize] == Some(true) {
                return true;
            }
            // The clause watches another literal instead, if one may still hold.
            for at in 2..literals.len() {
                if values[literals[at] as usize] != Some(false) {
                    (literals[1], literals[at]) = (literals[at], lost);
                    self.watches[literals[1] as usize].push(id);
                    return false;
                }
            }
            // Only the other watched literal can satisfy it now.
            match values[other as usize] {
                None => self.assign(other, id),
                Some(_) => conflict = Some(id),
            }
            true
        });
        self.watches[lost as usize] = watchers;
        conflict.map_or(Ok(()), |id| Err(self.clauses[id as usize].clone()))
    }

    /// Learns from a conflict and goes back. Fails with a proof if no decision led to it.
    fn learn(&mut self, conflict: Clause, theory: &mut impl Theory) -> Result<(), Vec<u32>> {
        let level = conflict.literals.iter().map(|literal| self.variable(*literal).level).max();
        let level = level.filter(|level| *level > 0).ok_or_else(|| self.proof(&conflict))?;
        self.back_to(level, theory);
        let mut clause = self.resolve(conflict, level);
        // The clause forces its first literal as soon as the latest of the others is false. The
        // decisions since then played no part. That literal is the first to be open again, so it
        // must be watched.
        let others =
            (1..clause.literals.len()).map(|at| (self.variable(clause.literals[at]).level, at));
        let latest = others.max();
        if let Some((_, at)) = latest {
            clause.literals.swap(1, at);
        }
        self.back_to(latest.map_or(0, |(level, _)| level), theory);
        let (first, id) = (clause.literals[0], self.add_clause(clause));
        self.assign(first, id);
        Ok(())
    }

    /// Traces a conflict back until only one of its literals is of the last `level`, and puts that
    /// one first. Each step replaces the latest literal with those that forced it: if `a` forced
    /// `b`, and `b` conflicts with `c`, then `a` conflicts with `c`.
    fn resolve(&mut self, conflict: Clause, level: u32) -> Clause {
        let (mut literals, mut proof) = (vec![0], conflict.proof);
        let (mut causes, mut of_level) = (&conflict.literals[..], 0);
        for &latest in self.trail.iter().rev() {
            for &literal in std::mem::take(&mut causes) {
                let variable = &mut self.variables[literal as usize / 2];
                match variable.level {
                    _ if variable.traced == self.conflicts => {}
                    0 => proof.extend(&self.clauses[variable.reason as usize].proof),
                    same if same == level => of_level += 1,
                    _ => literals.push(literal),
                }
                variable.traced = self.conflicts;
            }
            if self.variable(latest).traced == self.conflicts {
                literals[0] = not(latest);
                of_level -= 1;
                if of_level == 0 {
                    break;
                }
                let reason = &self.clauses[self.variable(latest).reason as usize];
                proof.extend(&reason.proof);
                causes = &reason.literals;
            }
        }
        Clause { literals, proof: distinct(proof) }
    }

    /// Undoes all levels above this one.
    fn back_to(&mut self, level: u32, theory: &mut impl Theory) {
        let Some(&kept) = self.levels.get(level as usize) else { return };
        for literal in self.trail.drain(kept..) {
            self.values[literal as usize] = None;
            self.values[not(literal) as usize] = None;
        }
        self.levels.truncate(level as usize);
        self.propagated = kept;
        theory.retract(level as usize);
    }
}
