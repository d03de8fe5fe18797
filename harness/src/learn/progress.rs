//! Stores the user's progress in a file next to the runs.

use super::answer::Question;
use crate::run::results;
use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The name of the file.
const FILE: &str = "progress.json";

/// The progress by exercise.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Progress(BTreeMap<String, ExerciseProgress>);

/// The progress in one exercise.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ExerciseProgress {
    /// The number of runs; each has a numbered folder.
    pub runs: usize,
    /// The number of hints shown.
    pub hints: usize,
    /// The number of wrong answers.
    pub wrong: usize,
    /// The questions answered correctly.
    pub solved: BTreeSet<Question>,
}

impl Progress {
    /// Reads the progress from this folder; it is empty if there is no file.
    pub fn read(folder: &Path) -> Result<Progress> {
        let path = folder.join(FILE);
        let Some(text) = results::read_optional(&path)? else { return Ok(Progress::default()) };
        serde_json::from_str(&text)
            .with_context(|| format!("{} is not a list of exercises", path.display()))
    }

    /// Writes the file. Its folder exists, because it contains a run or the earlier file.
    pub fn write(&self, folder: &Path) -> Result<()> {
        results::write_json(&folder.join(FILE), self)
    }

    /// Returns the progress in an exercise.
    pub fn of(&mut self, exercise: &str) -> &mut ExerciseProgress {
        self.0.entry(exercise.to_owned()).or_default()
    }
}
