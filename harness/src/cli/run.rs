//! `quorate run`: runs a cluster under load, injects faults and checks the history.

mod plan;
mod repeat;

pub(super) use plan::{concurrency, pairs, plan, random_seed, resolve_again};
pub(super) use repeat::Tally;

use super::{Format, exit_code, usage_error};
use crate::plan::remote::{Description, Remote, Site};
use crate::plan::{catalog, defaults, duration};
use crate::run::results::{self, VerdictFile};
use crate::run::{FinishedRun, Run, disk, machine};
use crate::terminal::{ci, out, output, summary};
use crate::{errln, outln};
use anyhow::{Result, ensure};
use quorate_checkers::verdict::Valid;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

/// Run a cluster under load, inject faults, and check the history.
#[derive(clap::Args, Debug)]
#[command(
    after_help = "Examples:\n  quorate run raft-kv                                 a bundled database\n  quorate run raft-kv --bug follower-read             the same with a bug: INVALID\n  quorate run ./mystore.toml --nemesis kill           your own (`quorate new`)\n  quorate run ./mystore.toml --repeat 20              stop at the first violation\n  quorate run ./mystore.toml --for 10m --junit r.xml  in continuous integration\n  quorate run http://localhost:8080                   a running server\n  quorate run ssh:h1,h2,h3 --like mystore.toml        on your own machines\n  quorate run null -c 50 -r 0 -t 5s                   measure the harness itself"
)]
pub struct Args {
    /// A database from `quorate list targets`, a target file, the URL of a server, or a cluster
    /// elsewhere: `ssh:h1,h2,h3`, `compose.yaml`, `k8s:NAMESPACE/STATEFULSET`
    target: String,
    /// For a cluster elsewhere: its target file, or the name of a real database
    #[arg(long, value_name = "TARGET", conflicts_with = "client")]
    like: Option<String>,
    /// For a cluster elsewhere that is running: its client, a command or a URL with `{ip}:PORT`
    #[arg(long, value_name = "CLIENT")]
    client: Option<String>,
    /// Run up to N times with consecutive seeds; stop at the first invalid run
    #[arg(long, value_name = "N", conflicts_with = "time")]
    repeat: Option<u32>,
    /// The same, with as many runs as fit into this time (at least one)
    #[arg(long = "for", id = "time", value_name = "T", value_parser = duration::parse)]
    time: Option<Duration>,
    /// With --repeat or --for: continue after an invalid run, so that `quorate why` can compare
    #[arg(long)]
    all: bool,
    /// Save the plan of an invalid run in this folder, for `quorate regress`
    #[arg(long, value_name = "FOLDER")]
    keep: Option<PathBuf>,
    /// Write the results to this file in JUnit's format, which most CI services can show
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// How long an operation on a real database may take [default: 5s, or set by the target file]
    #[arg(long, value_name = "T", value_parser = duration::parse)]
    timeout: Option<Duration>,
    #[command(flatten)]
    options: RunOptions,
}

/// Everything that decides a run, and how its results are reported.
#[derive(clap::Args, Clone, Debug, Default)]
pub struct RunOptions {
    /// Workload to run [default: the first in `quorate list workloads` that the target supports;
    /// for a bundled database, its first in `quorate list targets`]
    #[arg(short, long, value_name = "W")]
    pub(super) workload: Option<String>,
    /// Cluster size, or the services of a Compose file [default: set by the target; 5 for raft-kv]
    #[arg(short, long, value_name = "N")]
    pub(super) nodes: Option<Nodes>,
    /// Number of clients; `3n` means three per node [default: 2n, or 10 for a single node]
    #[arg(short, long, value_name = "C", allow_hyphen_values = true)]
    concurrency: Option<String>,
    /// Operations per second across all clients; 0 = unlimited
    #[arg(short, long, value_name = "R", default_value_t = defaults::RATE)]
    rate: f64,
    /// Length of the main phase [default: 20s, plus --nemesis-min]
    #[arg(short, long, value_name = "T", value_parser = duration::parse)]
    time_limit: Option<Duration>,
    /// Faults to inject (`quorate list faults`), or `none` [default: partition,kill,pause, or set
    /// by the target file; partition,power,pause for bundled databases]
    #[arg(long, value_name = "F,F", value_delimiter = ',')]
    pub(super) nemesis: Option<Vec<String>>,
    /// Average length of each fault, and of the pause between faults
    #[arg(long, value_name = "T", default_value = "4s", value_parser = duration::parse)]
    nemesis_interval: Duration,
    /// Minimum length of each fault, in addition to that average [default: 0, or set by the target
    /// file]
    #[arg(long, value_name = "T", value_parser = duration::parse)]
    pub(super) nemesis_min: Option<Duration>,
    /// The `--timeout` of `quorate run`. That of `quorate compare` limits its checks.
    #[arg(skip)]
    operation_timeout: Option<Duration>,
    /// Which nodes to kill, pause and isolate
    #[arg(long, value_name = "NODES", value_enum, default_value = "any")]
    nemesis_aim: FaultAim,
    /// How long the database may take, when all faults are over, to elect a leader, repair its
    /// replicas and redeliver messages [default: 30s, or set by the target file]
    #[arg(long, value_name = "T", value_parser = duration::parse)]
    recovery: Option<Duration>,
    /// Seed for operations, faults and the target's randomness [default: random, printed]
    #[arg(long, value_name = "S")]
    pub(super) seed: Option<u64>,
    /// Enable a built-in bug of the target (repeatable; `quorate list bugs`)
    #[arg(long = "bug", value_name = "NAME")]
    pub(super) bugs: Vec<String>,
    /// Set an option of the target (repeatable)
    #[arg(long = "target-opt", value_name = "K=V")]
    pub(super) target_options: Vec<String>,
    /// Set an option of the workload (repeatable)
    #[arg(long = "workload-opt", value_name = "K=V")]
    workload_options: Vec<String>,
    /// Stop the load as soon as a violation is detected
    #[arg(long)]
    fail_fast: bool,
    #[command(flatten)]
    pub(super) output: Output,
}

/// The nodes that the user asks for.
#[derive(Clone, Debug)]
pub(super) enum Nodes {
    Count(u16),
    Services(Vec<String>),
}

impl std::str::FromStr for Nodes {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Nodes, Self::Err> {
        if text.contains(char::is_alphabetic) {
            return Ok(Nodes::Services(text.split(',').map(str::to_owned).collect()));
        }
        text.parse().map(Nodes::Count)
    }
}

impl RunOptions {
    /// Returns the number of nodes, if the user has set it.
    fn size(&self) -> Result<Option<u16>> {
        match &self.nodes {
            None => Ok(None),
            Some(Nodes::Count(count)) => Ok(Some(*count)),
            Some(Nodes::Services(names)) => Err(usage_error(format!(
                "--nodes {}: expected a number of nodes; only a Compose file has names",
                names.join(",")
            ))),
        }
    }
}

/// Where the results of runs go.
#[derive(clap::Args, Clone, Debug, Default)]
pub(super) struct Output {
    /// Folder for the results
    #[arg(long, value_name = "DIR", default_value = "results")]
    pub(super) results: PathBuf,
    /// Keep the data folders of the nodes even if the run is valid
    #[arg(long)]
    pub(super) keep_data: bool,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    pub(super) format: Format,
    /// Do not print progress to stderr
    #[arg(short, long)]
    pub(super) quiet: bool,
}

/// Which nodes to kill, pause and isolate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
enum FaultAim {
    /// One node, a minority, a majority, all nodes, or the leader
    #[default]
    Any,
    /// Always the current leader
    Leader,
}

/// Runs the command.
pub fn main(args: &Args) -> Result<ExitCode> {
    ci::report(args.junit.as_deref(), |results| {
        if let Some(folder) = &args.keep {
            output::create_folder(folder)?;
        }
        if repeat::is_requested(args)? {
            return repeat::main(args, results);
        }
        let done = args.options.output.run_and_print(args.resolve(&args.options)?)?;
        results.add(&done.plan.name(), &done);
        args.keep(&done);
        Ok(exit_code(done.verdict.valid))
    })
}

impl Args {
    /// Returns a run of the target with these options.
    fn resolve(&self, options: &RunOptions) -> Result<Run> {
        let is_too_short = self.timeout.is_some_and(|timeout| timeout < Duration::from_millis(1));
        ensure!(!is_too_short, usage_error("--timeout must be at least 1ms"));
        let options = &RunOptions { operation_timeout: self.timeout, ..options.clone() };
        let like = self.like.clone().map(Description::Like);
        let description = like.or(self.client.clone().map(Description::Client));
        let services =
            if let Some(Nodes::Services(names)) = &options.nodes { &names[..] } else { &[] };
        let site = Site::parse(&self.target, services).map_err(usage_error)?;
        let (plan, file) = match (site, description) {
            (None, None) => plan(&self.target, options),
            (Some(site), Some(description)) => {
                plan::of_remote(&self.target, &Remote { site, description }, options)
            }
            (Some(_), None) => Err(usage_error(format!(
                "{}: say which database runs there: --like mystore.toml, --like etcd, or --client \
                 './client.py {{ip}}:4000'",
                self.target
            ))),
            (None, Some(_)) => Err(usage_error(
                "--like and --client are for a cluster elsewhere: ssh:h1,h2,h3, compose.yaml or \
                 k8s:NAMESPACE/STATEFULSET",
            )),
        }?;
        Run::new(plan, file)
    }

    /// Saves the plan of an invalid run, if requested. Errors must not hide the verdict.
    fn keep(&self, done: &FinishedRun) {
        let Some(folder) = self.keep.as_ref().filter(|_| done.verdict.valid == Valid::False) else {
            return;
        };
        let start = done.folder.file_name().unwrap_or_default().to_string_lossy();
        let path = folder.join(format!("{}-{start}.json", done.plan.name()));
        if let Err(error) = results::write_json(&path, &done.plan) {
            errln!("warning: {error:#}");
        } else if self.options.output.format == Format::Text {
            outln!("plan kept in {}", path.display());
        }
    }
}

impl Output {
    /// Carries out a run in a new run folder. Dropping a valid run deletes the data of its nodes.
    pub(super) fn run(&self, run: Run) -> Result<FinishedRun> {
        machine::prepare(std::slice::from_ref(&run))?;
        for note in catalog::ineffective_settings(&run.plan).iter().filter(|_| !self.quiet) {
            errln!("{note}");
        }
        let folder = results::create(&self.results, &run.plan.name())?;
        // A server that `setup` has started outlives the run, and may still use its data.
        let keeps_data = self.keep_data || run.subject.file().is_some_and(|it| !it.starts_nodes());
        let mut done = run.carry_out(folder, self.quiet)?;
        done.lock.deletes_data = done.verdict.valid == Valid::True && !keeps_data;
        if !self.quiet {
            errln!("{}", disk::describe(&self.results, &done.lock));
        }
        Ok(done)
    }

    /// Carries out a run and prints its verdict.
    pub(super) fn run_and_print(&self, run: Run) -> Result<FinishedRun> {
        let done = self.run(run)?;
        let FinishedRun { plan, folder, history, verdict, .. } = &done;
        match self.format {
            Format::Json => out::json(&VerdictFile::of(verdict, plan, folder))?,
            Format::Text => summary::print(verdict, history, Some((plan, folder)), &[], 1),
        }
        Ok(done)
    }
}
