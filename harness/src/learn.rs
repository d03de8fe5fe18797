//! Exercises: simulated runs with a hidden bug, which users find by reading the reports.
//!
//! [`exercise`] defines the exercises, [`answer`] checks the answers, and [`progress`] stores the
//! progress.

pub mod answer;
pub mod exercise;
pub mod progress;

use crate::plan::Plan;
use crate::report;
use crate::run::results::{self, VerdictFile, file};
use crate::run::{Run, remarks};
use crate::terminal::output;
use anyhow::Result;
use exercise::Exercise;
use std::path::Path;

/// Runs a plan in `folder` and removes everything that names the bug.
pub fn run_hidden(exercise: &Exercise, run: Run, folder: &Path) -> Result<()> {
    output::create_folder(folder)?;
    let done = run.carry_out(folder.to_owned(), true)?;
    let mut shown = Plan { bugs: Vec::new(), ..done.plan };
    shown.command = format!("quorate learn {}", exercise.name);
    shown.target_options.retain(|name, _| !exercise.hidden.contains(name));
    let mut verdict = done.verdict;
    verdict.notes = remarks::of(&done.history, Some(&shown));
    results::write_json(&folder.join(file::PLAN), &shown)?;
    VerdictFile::of(&verdict, &shown, folder).write(&shown)?;
    report::write(folder, &shown, &done.history, &verdict)
}
