//! The statuses that the nodes reported over time: `status.jsonl`, with a line for each change. The
//! report plots the leadership from it.

use crate::world::State;
use anyhow::{Context, Result};
use quorate_checkers::history::Nanos;
use quorate_targets::node::{NodeId, Status};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};

/// Writes the file.
pub struct StatusLog {
    path: PathBuf,
    out: BufWriter<File>,
    /// The statuses of the last line.
    last: BTreeMap<NodeId, Status>,
    /// The number of exact changes that were written.
    changes: usize,
}

impl StatusLog {
    /// Creates the file.
    pub fn create(path: &Path) -> Result<StatusLog> {
        let file =
            File::create(path).with_context(|| format!("cannot create {}", path.display()))?;
        let out = BufWriter::new(file);
        Ok(StatusLog { path: path.into(), out, last: BTreeMap::new(), changes: 0 })
    }

    /// Writes a line if any role or term changed, or if a node stopped or resumed answering.
    pub fn write(&mut self, state: &State<'_>) -> Result<()> {
        self.write_changes(state)?;
        let statuses = &state.statuses;
        let same = statuses.len() == self.last.len()
            && statuses.iter().zip(&self.last).all(|((one, now), (other, then))| {
                (one, &now.role, now.term) == (other, &then.role, then.term)
            });
        if same {
            return Ok(());
        }
        self.last.clone_from(statuses);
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
        writeln!(self.out, "{line}")
            .and_then(|()| self.out.flush())
            .with_context(|| format!("cannot write {}", self.path.display()))
    }
}
