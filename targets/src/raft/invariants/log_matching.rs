//! Log matching: if two logs contain an entry with the same index and term, they are equal up to
//! that entry (paper, 5.3).
//!
//! This follows by induction from the check at each append: index and term determine both the
//! entry and the term of the entry before it.

use super::super::{Index, Term};
use super::{Entry, Step};
use std::collections::BTreeMap;

/// All entries that any node has ever appended, with the term of the preceding entry.
#[derive(Debug, Default)]
pub(super) struct Entries {
    seen: BTreeMap<(Index, Term), (Option<Term>, Entry)>,
}

impl Entries {
    pub(super) fn check(&mut self, step: &Step<'_>) -> Result<(), String> {
        let mut appended: Option<(Index, Term)> = None;
        for (index, entry) in step.appended() {
            let before = match appended {
                Some((last, term)) if last == index.prev() => Some(term),
                _ => step.node.log().term_at(index.prev()),
            };
            appended = Some((index, entry.term));
            let first = self.seen.entry((index, entry.term)).or_insert((before, entry.clone()));
            if first.1 != *entry {
                return Err(format!(
                    "{} has a different entry at index {index}, term {}, than another node",
                    step.id, entry.term
                ));
            }
            if first.0.is_some() && before.is_some() && first.0 != before {
                return Err(format!(
                    "the entry before index {index}, term {1}, has a different term on {0} than on another node",
                    step.id, entry.term
                ));
            }
        }
        Ok(())
    }
}
