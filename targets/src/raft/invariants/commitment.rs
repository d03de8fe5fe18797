//! The history of committed entries, which all nodes must share.
//!
//! A leader counts itself towards a majority while its own copy of an entry may still be on its way
//! to the disk; only the messages that depend on the copy wait. In between, the leader knows of a
//! commitment that no other node can know of yet, and that is lost if the leader loses power. Such
//! entries are held back until they are on the leader's disk.

use super::super::{Index, RaftKv, Record, Term};
use super::Entry;
use crate::node::{Node, NodeId};
use crate::replica;
use crate::sim::View;
use std::collections::BTreeMap;

/// The committed entries in order, as applied by the first node to do so.
#[derive(Debug, Default)]
pub(super) struct Commitment {
    entries: Vec<Entry>,
    /// The term in which each entry was committed, which may be later than its own.
    terms: Vec<Term>,
    /// Entries that leaders have applied but may not have on disk yet, in ascending order.
    held: BTreeMap<NodeId, Vec<(Index, Term, Entry)>>,
}

impl Commitment {
    pub(super) fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// Returns the index of the last committed entry.
    pub(super) fn last(&self) -> Index {
        Index(self.entries.len() as u64)
    }

    /// Returns an entry with the term in which it was committed.
    pub(super) fn get(&self, index: Index) -> Option<(&Entry, Term)> {
        let at = (index.0 as usize).checked_sub(1)?;
        Some((self.entries.get(at)?, self.terms[at]))
    }

    /// Records that a leader has applied an entry.
    pub(super) fn hold(&mut self, leader: NodeId, index: Index, term: Term, entry: Entry) {
        self.held.entry(leader).or_default().push((index, term, entry));
    }

    /// Adds the entries that are on the leaders' disks by now.
    pub(super) fn release(&mut self, view: &View<'_, RaftKv>) -> Result<(), String> {
        for (leader, mut held) in std::mem::take(&mut self.held) {
            let journal = view.journal(leader);
            let durable =
                held.partition_point(|(index, _, entry)| has(journal.clone(), *index, entry.term));
            for (index, term, entry) in held.drain(..durable) {
                self.add(leader, index, term, entry)?;
            }
            if !held.is_empty() && view.node(leader).is_some() {
                self.held.insert(leader, held);
            }
        }
        Ok(())
    }

    /// Records that a node has applied an entry that others may learn of.
    pub(super) fn add(
        &mut self,
        node: NodeId,
        index: Index,
        term: Term,
        entry: Entry,
    ) -> Result<(), String> {
        match self.get(index) {
            Some((first, _)) if *first == entry => Ok(()),
            Some((first, _)) => Err(format!(
                "{node} applies an entry of term {} at index {index}, where another node applied one \
                 of term {}",
                entry.term, first.term
            )),
            None if index == self.last().next() => {
                self.entries.push(entry);
                self.terms.push(term);
                Ok(())
            }
            None => Err(format!(
                "{node} applies entry {index}, but no node applied the entry before it"
            )),
        }
    }
}

/// Checks whether a leader's journal contains this entry. Searches from the end, because the
/// entry is among the last records.
fn has<'a>(
    journal: impl DoubleEndedIterator<Item = &'a <RaftKv as Node>::Record>,
    index: Index,
    term: Term,
) -> bool {
    for record in journal.rev() {
        let replica::Record::Consensus(record) = record else { continue };
        match record {
            Record::Entry(here, entry) if *here <= index => {
                return *here == index && entry.term == term;
            }
            Record::Base { index: base, .. } => return *base >= index,
            Record::Entry(..) | Record::Vote { .. } => {}
        }
    }
    false
}
