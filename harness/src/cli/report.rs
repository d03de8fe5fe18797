//! `quorate report`: writes the report of a run again, or that of a history.

use super::usage_error;
use crate::checking::{ModelOptions, Request, load};
use crate::report;
use crate::run::results::{self, file};
use crate::{errln, outln};
use anyhow::{Result, ensure};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Regenerate the HTML report of a run, or write that of a history.
#[derive(clap::Args, Debug)]
#[command(
    after_help = "Examples:\n  quorate report results/latest\n  quorate report my-history.jsonl"
)]
pub struct Args {
    /// A run folder [default: results/latest], or a history, whose report replaces ./report.html.
    /// `quorate check --html` has more options
    #[arg(value_name = "RUN|HISTORY")]
    run: Option<PathBuf>,
    /// Results folder
    #[arg(long, value_name = "DIR", default_value = "results")]
    results: PathBuf,
}

/// Runs the command.
pub fn main(args: &Args) -> Result<ExitCode> {
    let mut loaded = load::load(&args.results, args.run.as_deref(), None)?;
    loaded.history.apply_setup();
    loaded.print_notes();
    let Some((plan, folder)) = loaded.run() else {
        let why = "report.html belongs to the run here; use `quorate check HISTORY --html FILE`";
        ensure!(!Path::new(file::PLAN).exists(), usage_error(why));
        args.run.iter().try_for_each(|history| load::protect(history, Path::new(file::REPORT)))?;
        let request =
            Request::choose(&loaded.history, loaded.plan.as_ref(), None, &ModelOptions::default())?;
        if let Some(source) = request.source.as_ref().filter(|_| loaded.unclear(true).is_none()) {
            errln!("{source}\nto choose the checks, use `quorate check HISTORY --html FILE`");
        }
        let page = report::of_history(&loaded.history, &loaded.check(&request));
        results::write_text(Path::new(file::REPORT), &page)?;
        outln!("{}", file::REPORT);
        return Ok(ExitCode::SUCCESS);
    };
    let verdict = loaded.check(&Request::of_plan(plan)?);
    report::write(folder, plan, &loaded.history, &verdict)?;
    outln!("{}", folder.join(file::REPORT).display());
    Ok(ExitCode::SUCCESS)
}
