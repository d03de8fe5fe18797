//! `quorate why`: finds the causes of a violation.

use super::{Format, exit_code, usage_error};
use crate::checking::Request;
use crate::checking::load::{self, LoadedHistory};
use crate::plan::Plan;
use crate::run::results::{self, file};
use crate::terminal::out::{self, Style};
use crate::terminal::progress::Progress;
use crate::terminal::summary::{title, wrap};
use crate::why::explanation::Explanation;
use crate::why::repeats::{self, Comparison};
use crate::{outln, report, text, why};
use anyhow::Result;
use quorate_checkers::verdict::Valid;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The width of the picture of the likelihood, in columns.
const COLUMNS: u64 = 64;
/// The maximum number of differences between real runs to list.
const LISTED_MAX: usize = 6;

/// Find the causes of a violation.
#[derive(clap::Args, Debug)]
#[command(
    after_help = "Examples:\n  quorate sim raft-kv --bug stale-read --nemesis partition --nemesis-interval 1s -t 5 --seed 1\n  quorate why                       continue that run from many moments with other seeds\n  quorate run ./mystore.toml --repeat 50 --all\n  quorate why                       compare the invalid runs with the valid ones\n\nFor a simulated run, the result is added to its report.\nExit codes: 0 explained, 2 more seeds or runs are needed."
)]
pub struct Args {
    /// A run folder, or the folder with the runs of a test [default: results/latest]
    run: Option<PathBuf>,
    /// For a simulated run: the number of continuations from each moment
    #[arg(long, value_name = "N", default_value_t = why::SEEDS)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=10_000))]
    seeds: u32,
    /// Results folder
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
    let loaded = load::load(&args.results, args.run.as_deref().map(run_folder).as_deref(), None)?;
    loaded.print_notes();
    let Some((plan, folder)) = loaded.run() else {
        return Err(usage_error("`quorate why` needs the folder of a run, with its plan.json"));
    };
    let is_explained = if plan.is_exercise() {
        return Err(usage_error("an exercise hides its bug, so `quorate why` cannot explain it"));
    } else if plan.is_simulated() {
        simulated(args, &loaded, plan, folder)?
    } else {
        real(args, plan, folder)?
    };
    Ok(exit_code(if is_explained { Valid::True } else { Valid::Unknown }))
}

/// Returns the run that a path means: the folder of a file, or the newest run in a folder.
fn run_folder(path: &Path) -> PathBuf {
    let inside = path.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
    let around = path.is_file().then(|| Path::new(".").join(path).with_file_name(""));
    let newest = inside.filter(|run| results::is_run(run) && !results::is_run(path)).max();
    around.or(newest).unwrap_or_else(|| path.to_path_buf())
}

fn simulated(args: &Args, loaded: &LoadedHistory, plan: &Plan, folder: &Path) -> Result<bool> {
    let verdict = loaded.check(&Request::of_plan(plan)?);
    let mut progress = Progress::new(args.quiet);
    let mut report = |runs| progress.show(&format!("simulating variations of the run: {runs}"));
    let explanation = why::explain(plan, (&loaded.history, &verdict), args.seeds, &mut report);
    progress.finish();
    let explanation = explanation?;
    match args.format {
        Format::Json => out::json(&explanation)?,
        Format::Text => print_explanation(&explanation, plan, folder),
    }
    results::write_json(&folder.join(file::WHY), &explanation)?;
    report::write(folder, plan, &loaded.history, &verdict)?;
    Ok(explanation.main_jump().is_some() || explanation.is_common())
}

fn print_explanation(explanation: &Explanation, plan: &Plan, folder: &Path) {
    let style = Style::stdout();
    let Explanation { violation, description, at_ns, seeds, runs, .. } = explanation;
    let end = text::moment(*at_ns);
    outln!("{}", title(plan, style));
    outln!();
    outln!("  {}, first at {end}", style.bold(violation));
    outln!("{}", wrap(description, 4));
    outln!();
    let each = text::count(*seeds as usize, "continuation");
    outln!("  {}, from {each} of each moment", style.bold("likelihood over time"));
    outln!("    {}", picture(explanation));
    outln!("    {}", style.dim(&format!("0 s{end:>width$}", width = COLUMNS as usize - 3)));
    for jump in &explanation.jumps {
        outln!();
        outln!("  {}  {}", style.bold(&explanation.rise(jump)), jump.when());
        jump.lines().for_each(|line| outln!("{}", wrap(&line, 4)));
    }
    outln!();
    outln!("{}", wrap(&explanation.describe_omissions(), 2));
    for (cause, fall) in explanation.needed() {
        outln!();
        outln!("  {}  without this event at {}", style.bold(&fall), text::moment(cause.at_ns));
        outln!("{}", wrap(&cause.text, 4));
    }
    outln!();
    outln!("  {}  {}", style.dim("effort"), text::count(*runs as usize, "simulation"));
    outln!("  {}  {}", style.dim("report"), folder.join(file::REPORT).display());
    outln!();
    outln!("{}", wrap(&explanation.conclusion(), 0));
}

/// Draws the likelihood over time in one line. Each column shows the last moment before its end.
fn picture(Explanation { at_ns, seeds, points, .. }: &Explanation) -> String {
    const BARS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
    let bar = |column: u64| {
        let point = points.iter().rfind(|point| point.at_ns * COLUMNS <= at_ns * column);
        BARS[point.map_or(0, |point| (point.violations * 7 + seeds / 2) / seeds) as usize]
    };
    (1..=COLUMNS).map(bar).collect()
}

fn real(args: &Args, plan: &Plan, folder: &Path) -> Result<bool> {
    let mut progress = Progress::new(args.quiet);
    let mut report = |run: &Path| progress.show(&format!("reading {}", run.display()));
    let comparison = repeats::compare(folder, plan, &mut report)?;
    progress.finish();
    match args.format {
        Format::Json => out::json(&comparison)?,
        Format::Text => print_comparison(&comparison, plan),
    }
    Ok(comparison.differences.iter().any(|it| it.is_significant))
}

fn print_comparison(comparison: &Comparison, plan: &Plan) {
    let style = Style::stdout();
    let Comparison { violation, invalid, valid, others, differences } = comparison;
    let violation = text::label(violation.as_deref().unwrap_or("a violation"));
    let others = if *others > 0 { format!(", {others} ignored") } else { String::new() };
    let (target, with) = (style.bold(&plan.target), text::count(*invalid as usize, "run"));
    outln!("{target}, workload {}: {with} with {violation}, {valid} valid{others}", plan.workload);
    outln!();
    if !differences.is_empty() {
        outln!("  {}", style.bold("  invalid      valid  factor of the violation"));
        for difference in differences.iter().take(LISTED_MAX) {
            let cases = format!("{} of {invalid}", difference.invalid);
            let controls = format!("{} of {valid}", difference.valid);
            let doubt = if difference.is_significant { "" } else { " (perhaps by chance)" };
            outln!("  {cases:>9}  {controls:>9}  {}{}", difference.factors[0], style.dim(doubt));
        }
        outln!();
        let note = "\"Near\" means within 1 s of the violation's first or last operation. For valid \
                    runs, the same moments count.";
        outln!("{}", style.dim(&wrap(note, 2)));
        outln!();
    }
    if let Some(clearest) = differences.first().filter(|it| it.is_significant) {
        let clearest = &clearest.factors[0];
        outln!("{}", wrap(&format!("The clearest factor of {violation} is this: {clearest}."), 0));
        return;
    }
    let (reason, advice) = match (invalid, valid) {
        (0, _) => ("No run of this test has a violation.", "To look for one:"),
        (1, 0) => ("A real run cannot be repeated exactly.", "To compare it with others:"),
        (_, 0) => ("No run is valid.", "Try this with fewer faults, or with `--nemesis none`:"),
        _ => ("No factor is clearly more frequent.", "About ten runs of each verdict are needed:"),
    };
    outln!("{}", wrap(&format!("{reason} {advice}"), 0));
    let command = plan.command.replace(&format!(" --seed {}", plan.seed.0), "");
    if plan.is_maelstrom() || command.starts_with("quorate regress ") {
        outln!("  for run in $(seq 50); do {command}; done");
    } else {
        outln!("  {command} --repeat 50 --all");
    }
}
