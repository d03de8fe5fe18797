//! `quorate regress`: repeats runs that once showed a violation, which all must be valid now.

use super::run::{Tally, update};
use super::{Format, exit_code, usage_error};
use crate::plan::Plan;
use crate::plan::command::quote;
use crate::run::{self, results};
use crate::terminal::{ci, interrupt};
use crate::usage::file_error;
use anyhow::Result;
use quorate_checkers::verdict::Valid;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Repeat runs that once were invalid, and check that they are valid now.
#[derive(clap::Args, Debug)]
#[command(
    after_help = "Examples:\n  quorate run ./mystore.toml --for 10m --keep findings    keep the plan of an invalid run\n  quorate regress findings                                repeat all of them\n\nTarget files are used as they are now. Run this in the folder in which the runs were started."
)]
pub struct Args {
    /// Folder with plans (`quorate run --keep`), or a single plan
    #[arg(value_name = "FOLDER")]
    path: PathBuf,
    /// Write the results to this file in JUnit's format, which most CI services can show
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Folder for the results
    #[arg(long, value_name = "DIR", default_value = "results")]
    results: PathBuf,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
    /// Do not print progress to stderr
    #[arg(short, long)]
    quiet: bool,
}

/// Runs the command.
pub fn main(args: &Args) -> Result<ExitCode> {
    ci::report(args.junit.as_deref(), |results| {
        // All plans are checked before the first run starts.
        let plans: Vec<(PathBuf, Plan)> = files(&args.path)?
            .into_iter()
            .map(|path| read(&path).map(|plan| (path, plan)))
            .collect::<Result<_>>()?;
        let options = run::Options { results: args.results.clone(), quiet: args.quiet };
        let mut tally = Tally::new();
        for (path, plan) in &plans {
            if interrupt::is_requested() {
                // The remaining plans may be invalid.
                let code = tally.finish(args.format, results)?;
                return Ok(if code == ExitCode::SUCCESS {
                    exit_code(Valid::Unknown)
                } else {
                    code
                });
            }
            let mut done = run::run(plan, &options)?;
            let name = path.display().to_string();
            tally.add(&name, plan, &mut done, args.format)?;
            results.add(&name, plan, &done);
        }
        tally.finish(args.format, results)
    })
}

/// Returns the plans in a folder, ordered by name.
fn files(path: &Path) -> Result<Vec<PathBuf>> {
    if path.is_file() {
        return Ok(vec![path.to_path_buf()]);
    }
    let cannot = |error| file_error(error, format!("cannot read {}", path.display()));
    let entries =
        fs::read_dir(path).and_then(Iterator::collect::<Result<Vec<_>, _>>).map_err(cannot)?;
    let mut files: Vec<PathBuf> = entries.into_iter().map(|entry| entry.path()).collect();
    files.retain(|path| path.extension().is_some_and(|extension| extension == "json"));
    files.sort();
    if files.is_empty() {
        return Err(usage_error(format!(
            "{} contains no plans; `quorate run --keep {0}` saves those of invalid runs",
            path.display()
        )));
    }
    Ok(files)
}

fn read(path: &Path) -> Result<Plan> {
    let mut plan = results::parse_plan(path, fs::read_to_string(path))?;
    update(&mut plan).map_err(|error| usage_error(format!("{}: {error:#}", path.display())))?;
    plan.command = format!("quorate regress {}", quote(&path.display().to_string()));
    Ok(plan)
}
