//! The statuses that the nodes reported over time: `status.jsonl`, with a line for each change. The
//! report plots the leadership from it.

use crate::world::State;
use anyhow::{Context, Result};
use quorate_checkers::history::Nanos;
use quorate_targets::node::{NodeId, Status};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

/// Writes the file.
pub struct StatusLog {
    path: PathBuf,
    out: File,
    /// The statuses of the last line.
    last: BTreeMap<NodeId, Status>,
    /// The number of exact changes that were written.
    changes: usize,
}

impl StatusLog {
    /// Creates the file.
    pub fn create(path: &Path) -> Result<StatusLog> {
        let out =
            File::create(path).with_context(|| format!("cannot create {}", path.display()))?;
        Ok(StatusLog { path: path.into(), out, last: BTreeMap::new(), changes: 0 })
    }

    /// Writes a line if any role or term changed, or if a node stopped or resumed answering.
    pub fn write(&mut self, state: &State<'_>) -> Result<()> {
        self.write_changes(state)?;
        let outline = |(node, it): (&NodeId, &Status)| (*node, it.role.clone(), it.term);
        if state.statuses.iter().map(outline).eq(self.last.iter().map(outline)) {
            return Ok(());
        }
        self.last.clone_from(&state.statuses);
        self.line(state.time)
    }

    /// Writes a line for each new change of role or term whose time is known exactly.
    pub fn write_changes(&mut self, state: &State<'_>) -> Result<()> {
        while let Some(change) = state.role_changes.get(self.changes) {
            self.changes += 1;
            self.last.insert(change.node, change.status.clone());
            self.line(Nanos(change.time.0))?;
        }
        Ok(())
    }

    fn line(&mut self, time: Nanos) -> Result<()> {
        let nodes: BTreeMap<String, &Status> =
            self.last.iter().map(|(id, status)| (id.to_string(), status)).collect();
        let line = serde_json::json!({ "time": time.0, "nodes": nodes });
        let written = self.out.write_all(format!("{line}\n").as_bytes());
        written.with_context(|| format!("cannot write {}", self.path.display()))
    }
}
