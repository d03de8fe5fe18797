//! `quorate run --repeat N` and `--for T`: repeats a run with consecutive seeds until one run is
//! invalid, because some violations are rare. [`Tally`] counts the results, also for
//! `quorate regress`.

use super::plan::random_seed;
use super::{Args, Format};
use crate::checking::undecided;
use crate::cli::exit_code;
use crate::run::FinishedRun;
use crate::terminal::out::{self, Style};
use crate::terminal::summary;
use crate::terminal::{ci, interrupt};
use crate::usage::usage_error;
use crate::world::processes::StartError;
use crate::{errln, outln, text};
use anyhow::{Result, ensure};
use quorate_checkers::verdict::{Valid, Verdict};
use serde_json::json;
use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// Checks whether the user asks for more than one run.
pub(super) fn is_requested(args: &Args) -> Result<bool> {
    match (args.repeat, args.time) {
        (Some(0), _) => Err(usage_error("--repeat must be at least 1")),
        (_, Some(Duration::ZERO)) => Err(usage_error("--for must be greater than 0")),
        (None, None) if args.all => Err(usage_error("--all needs --repeat or --for")),
        (runs, time) => Ok(time.is_some() || runs.is_some_and(|runs| runs > 1)),
    }
}

/// The results of the runs so far.
pub(in crate::cli) struct Tally {
    begun: Instant,
    /// One JSON object per run.
    runs: Vec<serde_json::Value>,
    /// How often each anomaly was found, and which checkers could not decide.
    failures: BTreeMap<String, usize>,
    /// The worst verdict, which decides the exit code; among equals the first.
    worst: Option<Verdict>,
}

impl Tally {
    pub(in crate::cli) fn new() -> Tally {
        Tally { begun: Instant::now(), runs: Vec::new(), failures: BTreeMap::new(), worst: None }
    }

    /// Returns a finished run, or `None` if the series ends with the earlier runs: after an
    /// interrupt, or after an error that must not hide their violation.
    pub(in crate::cli) fn accept(
        &self,
        done: Result<FinishedRun>,
        results: &mut ci::Results,
    ) -> Result<Option<FinishedRun>> {
        match done {
            Err(_) if interrupt::is_requested() => {}
            Err(error) if self.worst.as_ref().is_some_and(|it| it.valid == Valid::False) => {
                errln!("quorate: {}", results.fail(&error));
            }
            done => return done.map(Some),
        }
        Ok(None)
    }

    /// Counts a run, and prints its verdict: in full if it is invalid, else as a line that begins
    /// with `name`. Returns whether this is the worst run so far.
    pub(in crate::cli) fn add(&mut self, name: &str, done: &FinishedRun, format: Format) -> bool {
        let (plan, verdict) = (&done.plan, &done.verdict);
        for failure in failures(verdict) {
            *self.failures.entry(failure).or_default() += 1;
        }
        self.runs.push(json!({
            "seed": plan.seed,
            "valid": verdict.valid,
            "why": verdict.why,
            "folder": done.folder.to_string_lossy(),
            "command": plan.command,
        }));
        if format == Format::Text && verdict.valid == Valid::False {
            summary::print(verdict, &done.history, Some((plan, &done.folder)), &[], 1);
        } else if format == Format::Text {
            let word = summary::word(verdict.valid, Style::default());
            let why = verdict.why.as_ref().map_or_default(|why| format!("  {why}"));
            outln!("{word:7}  {name}{why}");
        }
        let is_worst = self.worst.as_ref().is_none_or(|worst| verdict.valid < worst.valid);
        if is_worst {
            self.worst = Some(verdict.clone());
        }
        is_worst
    }

    /// Prints the counts, and returns the exit code. After an interrupt, the runs that did not
    /// start may be invalid.
    pub(in crate::cli) fn finish(
        self,
        format: Format,
        results: &mut ci::Results,
    ) -> Result<ExitCode> {
        let description = self.describe();
        results.note(&description);
        let worst = self.worst.ok_or(StartError::Interrupted)?;
        let is_cut = worst.valid == Valid::True && interrupt::is_requested();
        let worst = if is_cut { undecided(StartError::Interrupted.to_string()) } else { worst };
        match format {
            Format::Text => outln!("{description}"),
            Format::Json => {
                let mut verdict = serde_json::to_value(&worst)?;
                verdict["runs"] = self.runs.into();
                out::json(&verdict)?;
            }
        }
        ensure!(!is_cut, StartError::Interrupted);
        Ok(exit_code(worst.valid))
    }

    /// Describes the results: `14 runs: 13 valid and 1 invalid, in 288 s (stale-read: 1 of 14)`.
    fn describe(&self) -> String {
        let runs = self.runs.len();
        let count = |valid: Valid| {
            let count = self.runs.iter().filter(|run| run["valid"] == json!(valid)).count();
            (count > 0).then(|| format!("{count} {}", text::verdict(valid)))
        };
        let counts = [Valid::True, Valid::False, Valid::Unknown].into_iter().filter_map(count);
        let counts: Vec<String> = counts.collect();
        let failures =
            self.failures.iter().map(|(name, count)| format!("{name}: {count} of {runs}"));
        let failures = text::join(failures, ", ");
        let failures = if failures.is_empty() { failures } else { format!(" ({failures})") };
        let seconds = self.begun.elapsed().as_secs_f64();
        let runs = text::count_plain(runs, "run");
        format!("{runs}: {}, in {seconds:.0} s{failures}", text::list(&counts))
    }
}

/// Returns the types of anomaly that a run showed, or the checkers that could not decide.
fn failures(verdict: &Verdict) -> Vec<String> {
    let undecided = verdict.checkers.iter().filter(|(_, report)| report.valid == Valid::Unknown);
    match verdict.valid {
        Valid::True => Vec::new(),
        Valid::False => verdict.anomaly_types.clone(),
        Valid::Unknown => undecided.map(|(name, _)| format!("{name} unknown")).collect(),
    }
}

/// Repeats the run until the limit is reached or, without `--all`, a run is invalid.
pub(super) fn main(args: &Args, results: &mut ci::Results) -> Result<ExitCode> {
    let mut options = args.options.clone();
    let mut seed = options.seed.unwrap_or_else(random_seed);
    let mut tally = Tally::new();
    let of = args.repeat.map_or_default(|runs| format!(" of {runs}"));
    for run in 1..=args.repeat.unwrap_or(u32::MAX) {
        options.seed = Some(seed);
        let done = args.resolve(&options).and_then(|run| options.output.run(run));
        let Some(done) = tally.accept(done, results)? else { break };
        let name = format!("run {run}{of}, seed {seed}");
        if tally.add(&name, &done, options.output.format) {
            *results = ci::Results::default();
            results.add(&done.plan.name(), &done);
        }
        args.keep(&done);
        let is_over =
            (done.verdict.valid == Valid::False && !args.all) || interrupt::is_requested();
        // The next run probably takes as long as the others on average.
        let next_end = tally.begun.elapsed() / run * (run + 1);
        if is_over || args.time.is_some_and(|time| next_end > time) {
            break;
        }
        seed = seed.wrapping_add(1);
    }
    tally.finish(options.output.format, results)
}
