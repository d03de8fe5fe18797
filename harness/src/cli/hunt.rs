//! `quorate hunt`: runs many randomized simulations and reports the failures.

use super::run::{Output, pairs};
use super::{ConditionsChoice, Format, exit_code, usage_error, usage_error_from};
use crate::hunt::events;
use crate::hunt::parameters::FixedParameters;
use crate::hunt::shard::{self, Findings, Record, Shard};
use crate::hunt::shrink::{self, ShrunkRun, Size};
use crate::hunt::{self, FailedRun, Options, Strategy, Tally};
use crate::plan::nemesis::FaultKind;
use crate::plan::{catalog, command, duration};
use crate::run::results::{self, file};
use crate::run::{FinishedRun, Run};
use crate::terminal::out::{self, Style};
use crate::terminal::progress::Progress;
use crate::terminal::{interrupt, output, summary};
use crate::text;
use crate::{errln, outln};
use anyhow::{Context, Result, ensure};
use quorate_checkers::verdict::Valid;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// The maximum number of failures to list.
const LISTED_MAX: usize = 20;
/// The maximum number of failures to shrink: the first one for each reason.
const SHRUNK_MAX: usize = 5;
/// The arguments that decide the runs, which are over when shards are merged.
#[rustfmt::skip]
const NOT_FOR_MERGE: [&str; 20] = [
    "target", "seeds", "time", "from", "first", "all", "shard", "strategy", "clients_only",
    "workload", "nodes", "clients", "rate", "time_limit", "nemesis", "nemesis_interval", "bugs",
    "target_options", "workload_options", "conditions",
];

/// Run many randomized simulations and shrink the failures.
#[derive(clap::Args, Debug)]
#[command(
    after_help = "Examples:\n  quorate hunt raft-kv --seeds 2000\n  quorate hunt raft-kv --for 1m --nemesis partition,power\n  quorate hunt raft-kv --seeds 500 --bug forget-vote --first\n  quorate hunt raft-kv --for 1h --shard 3/8\n  quorate hunt --merge results\n\nParameters that you do not set are chosen at random for each run.\nExit codes: 0 no failure, 1 failures found, 2 interrupted, incomplete or no run was valid."
)]
#[expect(clippy::struct_excessive_bools, reason = "flags of a command line")]
pub struct Args {
    /// Bundled database to test (`quorate list targets`)
    #[arg(required_unless_present = "merge")]
    target: Option<String>,
    /// Number of runs [default: 200, or unlimited with --for]
    #[arg(long, value_name = "N")]
    seeds: Option<u64>,
    /// Time limit of the hunt
    #[arg(long = "for", value_name = "T", value_parser = duration::parse)]
    time: Option<Duration>,
    /// First seed; later runs use the seeds that follow
    #[arg(long, value_name = "S", default_value_t = 1)]
    from: u64,
    /// Stop at the first failure
    #[arg(long, conflicts_with = "all")]
    first: bool,
    /// Continue after a failure (the default)
    #[arg(long)]
    all: bool,
    /// Make only the K-th of N parts of the runs, and save the results for --merge [default: from
    /// an array job of Slurm or an indexed job of Kubernetes]
    #[arg(long, value_name = "K/N", value_parser = |text: &str| Shard::try_from(text.to_owned()))]
    shard: Option<Shard>,
    /// Combine the results of the shards in these folders, and shrink their failures
    #[arg(long, value_name = "DIR", num_args = 1.., conflicts_with_all = NOT_FOR_MERGE)]
    merge: Vec<PathBuf>,
    /// Worker threads [default: one per core]
    #[arg(long, value_name = "N")]
    threads: Option<usize>,
    /// How parameters are chosen
    #[arg(long, value_enum, default_value = "random")]
    strategy: Strategy,
    /// Do not shrink failing runs
    #[arg(long)]
    no_shrink: bool,
    /// Check only what clients observe, and ignore the protocol's invariants
    #[arg(long)]
    clients_only: bool,
    /// Workload to run (`quorate list workloads`) [default: the target's first]
    #[arg(short, long, value_name = "W")]
    workload: Option<String>,
    /// Cluster size [default: random, 3 to 7]
    #[arg(short, long, value_name = "N")]
    nodes: Option<u16>,
    /// Clients per node [default: random, 1 to 8]
    #[arg(short, long, value_name = "C")]
    clients: Option<usize>,
    /// Operations per second across all clients [default: random, 50 to 600]
    #[arg(short, long, value_name = "R")]
    rate: Option<f64>,
    /// Length of the main phase [default: random, 2s to 8s]
    #[arg(short, long, value_name = "T", value_parser = duration::parse)]
    time_limit: Option<Duration>,
    /// Faults to inject, or `none` [default: random]
    #[arg(long, value_name = "F,F", value_delimiter = ',')]
    nemesis: Option<Vec<String>>,
    /// Average length of each fault, and of the pause between faults [default: random, 100ms to
    /// 1.6s]
    #[arg(long, value_name = "T", value_parser = duration::parse)]
    nemesis_interval: Option<Duration>,
    /// Enable a built-in bug of the target (repeatable; `quorate list bugs`)
    #[arg(long = "bug", value_name = "NAME")]
    bugs: Vec<String>,
    /// Set an option of the target (repeatable) [default: random]
    #[arg(long = "target-opt", value_name = "K=V")]
    target_options: Vec<String>,
    /// Set an option of the workload (repeatable) [default: random]
    #[arg(long = "workload-opt", value_name = "K=V")]
    workload_options: Vec<String>,
    /// Network and disk conditions [default: ideal in a third of the runs, otherwise random]
    #[arg(long, value_name = "CONDITIONS", value_enum)]
    conditions: Option<ConditionsChoice>,
    #[command(flatten)]
    output: Output,
}

/// A failure with its run folder, and its shrunk plan unless `--no-shrink` is set.
struct SavedFailure {
    number: u64,
    folder: PathBuf,
    shrunk: Option<ShrunkRun>,
}

/// Runs the command.
pub fn main(args: &Args) -> Result<ExitCode> {
    let Some(target) = &args.target else {
        return report(args, &shard::merge(&args.merge)?, None);
    };
    let shard = if args.shard.is_some() { args.shard } else { Shard::from_environment()? };
    let options = options(args, target, shard.unwrap_or(Shard::WHOLE))?;
    if shard.is_none() {
        output::create_folder(&args.output.results)?;
        return report(args, &simulate(args, &options)?, None);
    }
    // Written first, so that a shard that is killed leaves no results of an earlier hunt behind.
    let mut record = Record::new(&options);
    record.write(&args.output.results)?;
    let findings = simulate(args, &options)?;
    record.is_complete = findings.incomplete.is_empty();
    (record.tally, record.took) = (findings.tally.clone(), findings.took);
    record.write(&args.output.results)?;
    report(args, &findings, Some(&record))
}

fn simulate(args: &Args, options: &Options) -> Result<Findings> {
    interrupt::listen()?;
    let begun = Instant::now();
    let mut progress = Progress::new(args.output.quiet);
    let share = options.runs.map(|runs| options.shard.share(runs));
    let runs = share.map_or("runs".to_owned(), |runs| text::count(runs as usize, "run"));
    progress.print_line(&format!("simulating {runs} of {}", options.fixed.target));
    let tally = hunt::hunt(options, &mut |tally| progress.show(&so_far(tally, share, begun)))?;
    progress.finish();
    let incomplete = if interrupt::is_requested() { vec![options.shard] } else { Vec::new() };
    Ok(Findings { tally, took: begun.elapsed(), incomplete })
}

/// Saves and shrinks the failures, unless a merge will do that, and prints the results.
fn report(args: &Args, findings: &Findings, record: Option<&Record>) -> Result<ExitCode> {
    let part = record.map(|record| record.part).filter(|part| *part != Shard::WHOLE);
    let saved = if part.is_some() { Ok(Vec::new()) } else { save_failures(args, &findings.tally) };
    // Most failures can be repeated from their commands, and the hunt may have taken hours.
    let saved = saved.inspect_err(|error| errln!("quorate: {error:#}")).unwrap_or_default();
    match args.output.format {
        Format::Json => out::json(&as_json(findings, &saved, record))?,
        Format::Text => {
            print(findings, &saved);
            if let Some(part) = part {
                let folder = args.output.results.display();
                outln!();
                outln!("  this was only shard {part}; combine all: quorate hunt --merge {folder}");
            }
        }
    }
    let complete = if findings.incomplete.is_empty() { Valid::True } else { Valid::Unknown };
    Ok(exit_code(findings.tally.verdict().and(complete)))
}

fn options(args: &Args, target: &str, shard: Shard) -> Result<Options> {
    let target = catalog::simulated(target)?;
    let workload = args.workload.as_deref().unwrap_or(target.workloads[0]);
    catalog::cluster_size(target.name, args.nodes, target.nodes)?;
    let faults = args.nemesis.as_deref().map(FaultKind::of_names);
    let mut faults = faults.transpose().map_err(usage_error)?;
    faults.as_deref_mut().unwrap_or_default().sort_unstable();
    let fixed = FixedParameters {
        target: target.name,
        workload: target.workload(workload).map_err(usage_error_from)?,
        nodes: args.nodes,
        clients_per_node: args.clients,
        rate: args.rate,
        time_limit: args.time_limit,
        faults,
        interval: args.nemesis_interval,
        bugs: target.bugs_named(&args.bugs)?,
        target_options: pairs("--target-opt", &args.target_options)?,
        workload_options: pairs("--workload-opt", &args.workload_options)?,
        ideal_conditions: args.conditions.map(|choice| choice == ConditionsChoice::Ideal),
        clients_only: args.clients_only,
    };
    check(args, &fixed)?;
    let cores = || std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let is_unlimited = args.seeds.is_none() && args.time.is_some();
    Ok(Options {
        fixed,
        from: args.from,
        runs: (!is_unlimited).then(|| args.seeds.unwrap_or(200)),
        time: args.time,
        first: args.first,
        threads: args.threads.unwrap_or_else(cores),
        strategy: args.strategy,
        shard,
    })
}

/// Checks the arguments and makes sure that they allow a run.
fn check(args: &Args, fixed: &FixedParameters) -> Result<()> {
    for (is_wrong, why) in [
        (args.seeds == Some(0), "--seeds must be at least 1"),
        (args.time == Some(Duration::ZERO), "--for must be greater than 0"),
        (args.threads == Some(0), "--threads must be at least 1"),
        (matches!(args.clients, Some(0 | 101..)), "--clients must be from 1 to 100"),
        (args.rate.is_some_and(|r| r <= 0.0 || !r.is_finite()), "--rate must be greater than 0"),
    ] {
        ensure!(!is_wrong, usage_error(why));
    }
    let plan = hunt::parameters::random_plan(fixed, quorate_targets::seed::Seed(args.from))?;
    if let Some(fault) = fixed.faults.iter().flatten().find(|fault| !plan.schedules(**fault)) {
        let nodes = text::count(plan.nodes.into(), "node");
        return Err(usage_error(format!("--nemesis {fault} has no effect on {nodes}")));
    }
    Run::new(plan, None).map(drop)
}

fn so_far(tally: &Tally, runs: Option<u64>, begun: Instant) -> String {
    let of = runs.map_or_default(|runs| format!(" of {runs}"));
    let (seconds, failed) = (begun.elapsed().as_secs_f64(), tally.failures.len());
    let speed = tally.virtual_ns as f64 / 1e9 / seconds.max(1e-3);
    format!("{}{of} runs in {seconds:.0} s, {failed} failed, {speed:.0}x real time", tally.runs)
}

/// Writes a run folder for the first failure of each reason and shrinks it.
fn save_failures(args: &Args, tally: &Tally) -> Result<Vec<SavedFailure>> {
    let mut reasons = BTreeSet::new();
    let mut saved = Vec::new();
    let firsts = tally.failures.iter().filter(|run| reasons.insert(run.failure.reason.clone()));
    for failed in firsts.take(SHRUNK_MAX) {
        let output = Output { quiet: true, ..args.output.clone() };
        let done = output.run(Run::new(failed.plan.clone(), None)?)?;
        let shrunk = if args.no_shrink { None } else { Some(reduce(&done, args.output.quiet)?) };
        saved.push(SavedFailure { number: failed.number, folder: done.folder, shrunk });
    }
    Ok(saved)
}

/// Shrinks a failing plan. Writes the smaller plan and the events of its run to the run folder.
pub(super) fn reduce(
    FinishedRun { plan, folder, .. }: &FinishedRun,
    quiet: bool,
) -> Result<ShrunkRun> {
    interrupt::listen()?;
    let mut progress = Progress::new(quiet);
    let mut report = |part: &str, runs: u32, size: Size| {
        let runs = text::count(runs as usize, "run");
        progress.show(&format!("shrinking {part}: {runs}, {}", describe_size(size)));
    };
    let mut shrunk = shrink::shrink(plan, shrink::Budget::default(), &mut report)?;
    progress.finish();
    let path = folder.join(file::MINIMAL);
    shrunk.plan.command = command::about("sim --plan", &path);
    results::write_json(&path, &shrunk.plan)?;
    results::write_text(&folder.join(file::EVENTS), &events::of_plan(&shrunk.plan)?)?;
    // The smaller plan gets a complete run folder of its own, above all for the report.
    let minimal = folder.join(file::MINIMAL_RUN);
    fs::create_dir(&minimal).with_context(|| format!("cannot create {}", minimal.display()))?;
    Run::new(shrunk.plan.clone(), None)?.carry_out(minimal, true)?;
    Ok(shrunk)
}

/// Describes the size of a run.
pub(super) fn describe_size(size: Size) -> String {
    let faults = text::count(size.faults, "fault action");
    let operations = text::count(size.operations, "operation");
    let clients = text::count(size.clients, "client");
    let nodes = text::count(size.nodes.into(), "node");
    format!("{faults}, {operations}, {clients}, {nodes}, {} ms", size.length_ms)
}

fn print(Findings { tally, took, incomplete }: &Findings, saved: &[SavedFailure]) {
    let style = Style::stdout();
    let seconds = took.as_secs_f64();
    let (valid, word) = match (tally.verdict(), tally.failures.len()) {
        (_, 0) if !incomplete.is_empty() => (Valid::Unknown, "INCOMPLETE".to_owned()),
        (Valid::True, _) => (Valid::True, "NOTHING FOUND".to_owned()),
        (Valid::Unknown, _) => (Valid::Unknown, "NOTHING DECIDED".to_owned()),
        (_, found @ hunt::FAILURES_MAX) => (Valid::False, format!("FOUND AT LEAST {found}")),
        (_, found) => (Valid::False, format!("FOUND {found}")),
    };
    let word = style.verdict(valid, &word);
    outln!("{word}  in {}, {seconds:.1} s", text::count(tally.runs as usize, "run"));
    outln!();
    if tally.runs == 0 && incomplete.is_empty() {
        outln!("  no run began; allow more with --for or --seeds");
        return;
    }
    let operations = text::count_plain(tally.operations as usize, "operation");
    let events = text::count_plain(tally.events as usize, "simulator event");
    let simulated = tally.virtual_ns as f64 / 1e9;
    let speed = simulated / seconds.max(1e-3);
    outln!("  {operations}, {events}, {simulated:.0} virtual seconds ({speed:.0}x real time)");
    if incomplete.iter().any(|shard| *shard != Shard::WHOLE) {
        let listed: Vec<_> = incomplete.iter().take(LISTED_MAX).map(Shard::to_string).collect();
        let more = if incomplete.len() > LISTED_MAX { ", and more" } else { "" };
        outln!("  shards that are missing or were cut short: {}{more}", listed.join(", "));
    }
    if let Some((_, command, why)) = &tally.first_undecided {
        let (runs, starved) = (text::count(tally.undecided as usize, "run"), tally.starved);
        outln!("  {runs} could not be decided ({starved} with too few successes); the first one:");
        outln!("{}", summary::wrap(why, 4));
        outln!("    {}", style.dim(command));
    }
    if let Some((_, why)) = tally.first_untested.as_ref().filter(|_| tally.failures.is_empty()) {
        let runs = text::count((tally.runs - tally.valid - tally.undecided) as usize, "run");
        outln!("  {runs} tested little; the first one:\n{}", summary::wrap(why, 4));
    }
    print_failures(tally, style);
    for failure in saved {
        let name = format!("run {}", failure.number + 1);
        outln!();
        outln!("  {}  {}", style.bold(&name), failure.folder.display());
        let minimal = failure.folder.join(file::MINIMAL_RUN);
        if let Some(shrunk) = &failure.shrunk {
            outln!("    before  {}", describe_size(shrunk.before));
            let runs = text::count(shrunk.runs as usize, "run");
            outln!("    after   {}  ({runs})", describe_size(shrunk.after));
            outln!("    rerun   {} --events", shrunk.plan.command);
            outln!("    report  {}", minimal.join(file::REPORT).display());
        }
        let smallest = if failure.shrunk.is_some() { &minimal } else { &failure.folder };
        outln!("    causes  {}", command::about("why", smallest));
    }
    print_coverage(tally, style);
}

fn print_failures(tally: &Tally, style: Style) {
    if tally.failures.is_empty() {
        return;
    }
    let mut by_reason: BTreeMap<&str, usize> = BTreeMap::new();
    for run in &tally.failures {
        *by_reason.entry(run.failure.reason.as_str()).or_default() += 1;
    }
    outln!();
    outln!("  {}", style.bold("  seed  after  found"));
    for FailedRun { plan, failure, .. } in tally.failures.iter().take(LISTED_MAX) {
        let seconds = failure.at as f64 / 1e9;
        let mut description = failure.reason.clone();
        if failure.anomaly_types != [description.as_str()] {
            description = format!("{description}: {}", failure.anomaly_types.join(", "));
        }
        outln!("  {:>6} {seconds:>5.1} s  {description}", plan.seed.0);
        outln!("          {}", style.dim(&plan.command));
    }
    if let Some(more @ 1..) = tally.failures.len().checked_sub(LISTED_MAX) {
        outln!("  and {more} more");
    }
    outln!("  {}", text::join(by_reason.iter().map(|(why, n)| format!("{why} ×{n}")), ", "));
}

fn print_coverage(tally: &Tally, style: Style) {
    outln!();
    outln!("  {}", style.bold("coverage: how often each state was reached"));
    for (state, &count) in &tally.coverage {
        let mark = (count == 0).then(|| style.verdict(Valid::Unknown, "   not reached"));
        outln!("  {count:>9}  {state}{}", mark.unwrap_or_default());
    }
}

fn as_json(findings: &Findings, saved: &[SavedFailure], record: Option<&Record>) -> Value {
    let Findings { tally, took, incomplete } = findings;
    let describe = |run: &FailedRun| {
        let saved = saved.iter().find(|saved| saved.number == run.number);
        let shrunk = saved.and_then(|saved| saved.shrunk.as_ref());
        json!({
            "run": run.number + 1,
            "seed": run.plan.seed,
            "reason": run.failure.reason,
            "anomaly_types": run.failure.anomaly_types,
            "why": run.failure.why,
            "at_ns": run.failure.at,
            "command": run.plan.command,
            "folder": saved.map(|saved| saved.folder.display().to_string()),
            "before": shrunk.map(|s| s.before),
            "shrunk": shrunk.map(|s| s.after),
        })
    };
    json!({
        "runs": tally.runs,
        "valid": tally.valid,
        "undecided": tally.undecided,
        "operations": tally.operations,
        "events": tally.events,
        "virtual_s": tally.virtual_ns as f64 / 1e9,
        "real_s": took.as_secs_f64(),
        "situations": tally.situations.len(),
        "found": tally.failures.iter().map(describe).collect::<Vec<_>>(),
        "coverage": tally.coverage,
        "never": tally.never().collect::<Vec<_>>(),
        "incomplete": incomplete,
        "shard": record,
    })
}
