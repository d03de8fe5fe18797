//! The variables of the solver: which of two writers comes first, and which write a read saw.
//!
//! Variables are created only when an order shows that they matter, so most of them never exist.

use super::{Clause, Solver};

/// A variable or its negation: twice the number of the variable, plus one if it is negated.
pub(in crate::transactions) type Literal = u32;

/// Returns the negation of a literal.
#[inline]
pub(in crate::transactions) fn not(literal: Literal) -> Literal {
    literal ^ 1
}

/// What a literal says.
#[derive(Clone, Copy, Debug)]
pub(in crate::transactions) enum Choice {
    /// The first transaction comes before the second, on all keys that both write.
    Before(u32, u32),
    /// A read saw this one of its possible sources.
    Saw { read: u32, source: u32 },
    /// A read did not see one of them. Nothing follows, except that it saw another.
    Missed,
}

impl Solver {
    /// Returns the literal for `first` coming before `second`.
    pub(in crate::transactions) fn before(&mut self, first: u32, second: u32) -> Literal {
        let (low, high) = (first.min(second), first.max(second));
        let next = self.choices.len() as Literal;
        let literal = *self.pairs.entry((low, high)).or_insert(next);
        if literal == next {
            self.add_variable([Choice::Before(low, high), Choice::Before(high, low)]);
        }
        if first == low { literal } else { not(literal) }
    }

    /// Creates a literal for each of two or more possible sources of a read. One of them must hold.
    pub(in crate::transactions) fn add_sources(&mut self, read: u32, count: usize) -> Vec<Literal> {
        let add = |source| self.add_variable([Choice::Saw { read, source }, Choice::Missed]);
        let literals: Vec<Literal> = (0..count as u32).map(add).collect();
        self.add_clause(Clause { literals: literals.clone(), proof: Vec::new() });
        literals
    }

    fn add_variable(&mut self, meanings: [Choice; 2]) -> Literal {
        self.choices.extend(meanings);
        self.values.extend([None; 2]);
        self.watches.extend([Vec::new(), Vec::new()]);
        self.variables.push(super::Variable::default());
        self.choices.len() as Literal - 2
    }
}
