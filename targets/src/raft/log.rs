//! The replicated log as one node has it in memory.
//!
//! Entries are numbered from 1. A prefix may have been compacted into a snapshot; then only the
//! index and term of its last entry remain (the *base*). Terms never decrease along the log, so
//! terms are found by binary search.

use crate::replica::Index;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::fmt;

/// A term; it has at most one leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Term(pub u64);

impl Term {
    /// Returns the next term.
    #[must_use]
    pub fn next(self) -> Term {
        Term(self.0 + 1)
    }
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// An entry of the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Entry<V> {
    /// The term of the leader that created it.
    pub term: Term,
    /// The value; none in the entry with which a leader begins its term.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<V>,
}

/// The log of one node.
#[derive(Clone, Debug)]
pub struct Log<V> {
    /// The last compacted index.
    base: Index,
    /// The term of the entry at `base`.
    base_term: Term,
    entries: VecDeque<Entry<V>>,
}

impl<V: Clone> Log<V> {
    /// Creates an empty log after a compacted prefix.
    pub fn new(base: Index, base_term: Term) -> Log<V> {
        Log { base, base_term, entries: VecDeque::new() }
    }

    /// Returns the last compacted index; 0 if there is none.
    pub fn base(&self) -> Index {
        self.base
    }

    /// Returns the term of the last compacted entry.
    pub fn base_term(&self) -> Term {
        self.base_term
    }

    /// Returns the index of the last entry.
    pub fn last(&self) -> Index {
        self.base.plus(self.entries.len())
    }

    /// Returns the term of the last entry.
    pub fn last_term(&self) -> Term {
        self.entries.back().map_or(self.base_term, |entry| entry.term)
    }

    /// Returns the entry at `index`, unless it is compacted or does not exist yet.
    pub fn get(&self, index: Index) -> Option<&Entry<V>> {
        self.entries.get(self.offset(index)?)
    }

    /// Returns the term of the entry at `index`; the term at the base is also known.
    pub fn term_at(&self, index: Index) -> Option<Term> {
        if index == self.base {
            return Some(self.base_term);
        }
        self.get(index).map(|entry| entry.term)
    }

    /// Appends an entry; returns its index.
    pub fn push(&mut self, entry: Entry<V>) -> Index {
        self.entries.push_back(entry);
        self.last()
    }

    /// Deletes the entry at `from` and all later ones.
    pub fn truncate(&mut self, from: Index) {
        if let Some(offset) = self.offset(from) {
            self.entries.truncate(offset);
        }
    }

    /// Returns up to `limit` entries, starting at `from`.
    pub fn slice(&self, from: Index, limit: usize) -> Vec<Entry<V>> {
        let Some(start) = self.offset(from) else { return Vec::new() };
        self.entries.iter().skip(start).take(limit).cloned().collect()
    }

    /// Returns all entries that are not compacted, with their indexes.
    pub fn iter(&self) -> impl Iterator<Item = (Index, &Entry<V>)> {
        self.entries.iter().enumerate().map(|(i, entry)| (self.base.plus(i + 1), entry))
    }

    /// Discards the entries up to `index`, which must be in the log.
    pub fn compact(&mut self, index: Index) {
        let Some(term) = self.term_at(index) else { return };
        let count = index.0.saturating_sub(self.base.0) as usize;
        self.entries.drain(..count);
        (self.base, self.base_term) = (index, term);
    }

    /// Returns the first index whose entry has `term` or a later term.
    pub fn first_of_term(&self, term: Term) -> Index {
        self.base.plus(self.entries.partition_point(|entry| entry.term < term) + 1)
    }

    /// Returns the last index whose entry has exactly `term`, if there is one; the base counts.
    pub fn last_of_term(&self, term: Term) -> Option<Index> {
        let count = self.entries.partition_point(|entry| entry.term <= term);
        let index = self.base.plus(count);
        (self.term_at(index) == Some(term)).then_some(index)
    }

    /// Checks whether a log that ends with `(last_term, last)` is at least as up to date as this
    /// one (paper, 5.4.1).
    pub fn is_covered_by(&self, last_term: Term, last: Index) -> bool {
        (last_term, last) >= (self.last_term(), self.last())
    }

    fn offset(&self, index: Index) -> Option<usize> {
        index.0.checked_sub(self.base.0 + 1).map(|offset| offset as usize)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn log(base: u64, terms: &[u64]) -> Log<()> {
        let mut log = Log::new(Index(base), Term(u64::from(base > 0)));
        for term in terms {
            log.push(Entry { term: Term(*term), value: None });
        }
        log
    }

    #[test]
    fn terms_are_found_by_index_and_indexes_by_term() {
        let log = log(10, &[1, 1, 2, 4, 4]);
        assert_eq!(log.last(), Index(15));
        assert_eq!(log.last_term(), Term(4));
        assert_eq!(log.term_at(Index(9)), None);
        assert_eq!(log.term_at(Index(10)), Some(Term(1)));
        assert_eq!(log.term_at(Index(13)), Some(Term(2)));
        assert_eq!(log.term_at(Index(16)), None);
        assert_eq!(log.first_of_term(Term(2)), Index(13));
        assert_eq!(log.first_of_term(Term(3)), Index(14));
        assert_eq!(log.last_of_term(Term(1)), Some(Index(12)));
        assert_eq!(log.last_of_term(Term(3)), None);
        assert_eq!(log.last_of_term(Term(4)), Some(Index(15)));
    }

    #[test]
    fn up_to_date_compares_terms_before_lengths() {
        let log = log(0, &[1, 1, 2]);
        assert!(log.is_covered_by(Term(2), Index(3)));
        assert!(log.is_covered_by(Term(3), Index(1)));
        assert!(!log.is_covered_by(Term(1), Index(9)));
        assert!(!log.is_covered_by(Term(2), Index(2)));
    }

    proptest! {
        /// Compaction and truncation do not change the remaining entries.
        #[test]
        fn truncation_and_compaction_keep_the_other_entries(
            mut terms in prop::collection::vec(1u64..4, 0..20),
            cut in 0u64..25,
            keep in 0u64..25,
        ) {
            terms.sort_unstable();
            let mut log = log(0, &terms);
            log.truncate(Index(keep + 1));
            terms.truncate(keep as usize);
            log.compact(Index(cut));
            for at in 1..=25u64 {
                let expected = terms.get(at as usize - 1).map(|t| Term(*t));
                let known = log.base() <= Index(at);
                prop_assert_eq!(log.term_at(Index(at)), expected.filter(|_| known));
            }
            prop_assert_eq!(log.last(), Index(terms.len() as u64));
            prop_assert_eq!(log.iter().count() as u64, log.last().0 - log.base().0);
            for term in (1..5).map(Term) {
                let last = terms.iter().rposition(|t| *t == term.0).map(|i| Index(i as u64 + 1));
                prop_assert_eq!(log.last_of_term(term), last.filter(|i| *i >= log.base()));
            }
        }
    }
}
