//! `quorate report`: regenerates the report of a run.

use super::usage_error;
use crate::checking::{Request, load};
use crate::outln;
use crate::report;
use crate::run::results::file;
use anyhow::Result;
use std::path::PathBuf;
use std::process::ExitCode;

/// Regenerate the HTML report of a run.
#[derive(clap::Args, Debug)]
#[command(after_help = "Example:\n  quorate report results/latest")]
pub struct Args {
    /// A run folder [default: results/latest]
    run: Option<PathBuf>,
    /// Results folder
    #[arg(long, value_name = "DIR", default_value = "results")]
    results: PathBuf,
}

/// Runs the command.
pub fn main(args: &Args) -> Result<ExitCode> {
    let loaded = load::load(&args.results, args.run.as_deref(), None)?;
    loaded.print_notes();
    let Some((plan, folder)) = loaded.run() else {
        return Err(usage_error(
            "this is a history without plan.json; write its report with: \
             quorate check HISTORY --html report.html",
        ));
    };
    let verdict = loaded.check(&Request::of_plan(plan)?);
    report::write(folder, plan, &loaded.history, &verdict)?;
    outln!("{}", folder.join(file::REPORT).display());
    Ok(ExitCode::SUCCESS)
}
