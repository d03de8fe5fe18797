//! `quorate regress`: repeats runs that once showed a violation, which all must be valid now.

use super::run::{Output, Tally, resolve_again};
use super::usage_error;
use crate::checking::{NO_OPERATIONS, Request, run::NO_WRITES, share::is_answered};
use crate::plan::command;
use crate::run::{FinishedRun, Run, machine, results};
use crate::terminal::{ci, interrupt};
use crate::usage::file_error;
use anyhow::Result;
use quorate_checkers::verdict::{Valid, Verdict};
use quorate_checkers::{checker::STATS, final_phase, history::OpView};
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
    #[command(flatten)]
    output: Output,
}

/// Runs the command.
pub fn main(args: &Args) -> Result<ExitCode> {
    ci::report(args.junit.as_deref(), |results| {
        // All plans are checked before the first run starts.
        let paths = files(&args.path)?;
        let runs: Vec<Run> = paths.iter().map(|path| read(path)).collect::<Result<_>>()?;
        machine::prepare(&runs)?;
        let mut tally = Tally::new();
        for (path, run) in paths.iter().zip(runs).take_while(|_| !interrupt::is_requested()) {
            let Some(mut done) = tally.accept(args.output.run(run), results)? else { break };
            // It may have only operations that a correct database refuses, or none.
            if done.plan.is_shrunk {
                let is_served = serves_load(&done);
                let mut reports = done.verdict.checkers;
                reports
                    .retain(|_, it| !matches!(it.why.as_deref(), Some(NO_OPERATIONS | NO_WRITES)));
                reports.remove(STATS.name);
                // The checker of its workload may have nothing to check, although all is well.
                let request = Request::of_plan(&done.plan).ok().filter(|_| is_served);
                for own in request.iter().flat_map(|it| &it.claims.guarantees) {
                    reports.retain(|name, it| name != own.name || it.valid != Valid::Unknown);
                }
                done.verdict = Verdict { notes: done.verdict.notes, ..Verdict::merge(reports) };
            }
            let name = path.display().to_string();
            tally.add(&name, &done, args.output.format);
            results.add(&name, &done);
        }
        tally.finish(args.output.format, results)
    })
}

/// Checks whether all recorded operations began before the final phase, and one was answered or
/// aborted by then, if there are any.
fn serves_load(FinishedRun { plan, history, .. }: &FinishedRun) -> bool {
    let end = final_phase::begin(history).map(|event| event.index);
    let load: Vec<_> = history.ops().filter(|op| Some(op.invoke.index) < end).collect();
    let is_served = |op: &OpView<'_>| is_answered(op) || op.error_label() == Some("aborted");
    load.len() >= plan.script.as_ref().map_or(0, |script| script.operations.len())
        && (load.is_empty() || load.iter().any(|op| is_served(op) && op.end() < end))
}

/// Returns the plans in a folder, ordered by name.
fn files(path: &Path) -> Result<Vec<PathBuf>> {
    if path.is_file() {
        return Ok(vec![path.to_path_buf()]);
    } else if results::is_run(path) && path.join(results::file::PLAN).is_file() {
        return Ok(vec![path.join(results::file::PLAN)]);
    }
    let cannot = |error| file_error(error, format!("cannot read {}", path.display()));
    let mut files = results::list(path).map_err(cannot)?;
    files.retain(|path| path.extension().is_some_and(|extension| extension == "json"));
    if files.is_empty() {
        return Err(usage_error(format!(
            "{} contains no plans; `quorate run --keep {0}` saves those of invalid runs",
            path.display()
        )));
    }
    Ok(files)
}

fn read(path: &Path) -> Result<Run> {
    let mut plan = results::read_plan(path)?;
    plan.command = command::about("regress", path);
    let refuse = |error| usage_error(format!("{}: {error:#}", path.display()));
    Ok(Run { completes_schedule: true, ..resolve_again(plan).map_err(refuse)? })
}
