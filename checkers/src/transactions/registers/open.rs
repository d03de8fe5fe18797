//! Collects the known facts about the versions of registers. The order of all writes is open, and
//! so is the source of each ambiguous read.

use super::{INITIAL, Node, ReadsFrom};
use crate::transactions::KeyId;
use crate::transactions::version_order::{AssumedOrder, NO_WRITER, ObservationKind, VersionFacts};

impl ReadsFrom<'_> {
    /// Returns everything that is known about versions.
    pub(in crate::transactions) fn facts(&self, assumed: &AssumedOrder) -> VersionFacts {
        let mut facts = VersionFacts::new(self.keys());
        facts.assumed.clone_from(assumed);
        let row = |node: &Node| if *node == INITIAL { NO_WRITER } else { self.row(*node).0 };
        for key in 0..self.keys() as u32 {
            let writers: Vec<u32> = self.writers(key).iter().map(row).collect();
            facts.add_writers(KeyId(key), &[], &writers);
        }
        // The sets of versions added so far, by the index of the write or of the candidates.
        let mut known = vec![NO_WRITER; self.slots() + self.candidates.len()];
        for reader in 1..self.len() as Node {
            for read in self.reads(reader) {
                let ambiguous = read.choice().map(|choice| self.slots() + choice);
                let Some(slot) = ambiguous.or_else(|| self.slot(read.source, read.key)) else {
                    continue;
                };
                if known[slot] == NO_WRITER {
                    known[slot] =
                        facts.add_versions(KeyId(read.key), self.sources(read).iter().map(row));
                }
                facts.add_observation(row(&reader), known[slot], ObservationKind::Read);
            }
        }
        facts.arrange(self.table())
    }
}
