//! Extracts the reads and writes of each session, with versions instead of values.

use crate::FxMap;
use crate::history::{History, OpIndex, Process};
use crate::transactions::registers::{INITIAL, ReadsFrom};
use crate::transactions::{KeyId, Table};

/// A version of a key: the initial value, or the value of one write. Numbers above those of all
/// versions are *horizons*. A horizon represents everything that a session had read of a key by
/// one of its reads, and is no older than any of these versions.
pub(super) type Version = u32;

/// A read or write of a session.
#[derive(Clone, Copy, Debug)]
pub(super) struct Step {
    /// The event that contains the value: the invocation of a write, or the completion of a read.
    pub(super) index: OpIndex,
    pub(super) version: Version,
    pub(super) writes: bool,
    /// For a read, the horizon of everything that the session had read of the key by then.
    pub(super) horizon: Version,
}

/// The origin of a version.
#[derive(Clone, Copy, Debug)]
struct Origin {
    key: u32,
    /// The session and the index of its step; `None` for an initial value.
    write: Option<(u32, u32)>,
}

/// All sessions of a history. The initial value of key `k` is version `k`.
#[derive(Debug)]
pub(super) struct Sessions<'a> {
    history: &'a History,
    table: &'a Table,
    origins: Vec<Origin>,
    steps: Vec<Vec<Step>>,
    /// For each read, the key of its horizon and the highest version number in it.
    horizons: Vec<(u32, Version)>,
}

impl<'a> Sessions<'a> {
    /// Collects the sessions in some operations of a history, without the ambiguous reads.
    pub(super) fn of(history: &'a History, registers: &ReadsFrom<'a>) -> Sessions<'a> {
        let keys = 0..registers.keys() as u32;
        let mut origins: Vec<_> = keys.map(|key| Origin { key, write: None }).collect();
        let mut versions = vec![0; registers.len()];
        for &node in registers.by_row() {
            versions[node as usize] = origins.len() as Version;
            origins.extend(
                registers.writes(node).first().map(|it| Origin { key: it.key, write: None }),
            );
        }
        let (table, mut steps, mut horizons) = (registers.table(), Vec::new(), Vec::new());
        for session in 1..registers.sessions() as u32 {
            let (mut own, mut newest) = (Vec::new(), FxMap::default());
            for node in registers.session_nodes(session) {
                let txn = table.txn(registers.row(node));
                let index = txn.invoke.unwrap_or_default();
                let horizon = (origins.len() + horizons.len()) as Version;
                if let [read] = registers.reads(node)
                    && let Some(writer) = read.writer()
                {
                    let version =
                        if writer == INITIAL { read.key } else { versions[writer as usize] };
                    let index = txn.complete.unwrap_or(index);
                    own.push(Step { index, version, writes: false, horizon });
                    let newest = newest.entry(read.key).or_insert(version);
                    *newest = version.max(*newest);
                    horizons.push((read.key, *newest));
                }
                if !registers.writes(node).is_empty() {
                    let version = versions[node as usize];
                    origins[version as usize].write = Some((steps.len() as u32, own.len() as u32));
                    own.push(Step { index, version, writes: true, horizon });
                }
            }
            steps.extend(Some(own).filter(|own| !own.is_empty()));
        }
        Sessions { history, table, origins, steps, horizons }
    }

    pub(super) fn reads(&self) -> usize {
        self.horizons.len()
    }

    pub(super) fn writes(&self) -> usize {
        self.origins.len() - self.table.keys()
    }

    /// Returns the number of versions, including initial ones.
    pub(super) fn versions(&self) -> usize {
        self.origins.len()
    }

    /// Returns the key of a version or a horizon, and its highest version number.
    pub(super) fn newest(&self, version: Version) -> (u32, Version) {
        match self.origins.get(version as usize) {
            Some(origin) => (origin.key, version),
            None => self.horizons[version as usize - self.origins.len()],
        }
    }

    pub(super) fn key_of(&self, version: Version) -> u32 {
        self.newest(version).0
    }

    pub(super) fn is_initial(&self, version: Version) -> bool {
        (version as usize) < self.table.keys()
    }

    pub(super) fn is_horizon(&self, version: Version) -> bool {
        version as usize >= self.origins.len()
    }

    /// Returns the session that wrote a version, and the index of its step.
    pub(super) fn written(&self, version: Version) -> Option<(u32, u32)> {
        self.origins[version as usize].write
    }

    pub(super) fn steps(&self) -> &[Vec<Step>] {
        &self.steps
    }

    /// Returns the process of an event.
    pub(super) fn process_at(&self, index: OpIndex) -> Process {
        self.history.event(index).process()
    }

    /// Formats a version for explanations.
    pub(super) fn shown(&self, version: Version) -> String {
        let Some((session, step)) = self.written(version) else {
            return "the initial value".to_owned();
        };
        let write = self.history.op_at(self.steps[session as usize][step as usize].index);
        write.map_or_default(|op| op.written().to_string())
    }

    /// Formats a key for explanations.
    pub(super) fn key_name(&self, key: u32) -> String {
        let name = Some(self.table.key(KeyId(key))).filter(|name| !name.is_null());
        name.map_or_else(|| "the register".to_owned(), crate::final_phase::key_text)
    }
}
