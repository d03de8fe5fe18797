//! `quorate sim`: runs like `quorate run`, but simulated in one thread and in virtual time.

use super::run::{self, RunOptions};
use super::{ConditionsChoice, Format, exit_code, hunt, usage_error};
use crate::hunt::events;
use crate::outln;
use crate::plan::{catalog, command};
use crate::run::Run;
use crate::run::results::{self, file};
use anyhow::{Result, ensure};
use quorate_checkers::verdict::Valid;
use quorate_targets::sim::Conditions;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Simulate a run in virtual time, reproducible from its seed.
#[derive(clap::Parser, Debug)]
#[command(
    after_help = "Examples:\n  quorate sim raft-kv --seed 7\n  quorate sim raft-kv --seed 7 --conditions random    with random latency and message loss\n  quorate sim --plan results/latest/minimal.plan.json"
)]
pub struct Args {
    /// Bundled database to test (`quorate list targets`)
    #[arg(required_unless_present = "plan")]
    target: Option<String>,
    /// Rerun this plan file; options that would change the run are ignored
    #[arg(long, value_name = "FILE")]
    plan: Option<PathBuf>,
    /// Network and disk conditions
    #[arg(long, value_name = "CONDITIONS", value_enum, default_value = "ideal")]
    conditions: ConditionsChoice,
    /// Print the run event by event (best for a run that was shrunk)
    #[arg(long)]
    events: bool,
    /// Shrink the run if it fails; writes minimal.plan.json and events.txt to its folder
    #[arg(long)]
    shrink: bool,
    /// Check only what clients observe, and ignore the protocol's invariants
    #[arg(long)]
    clients_only: bool,
    #[command(flatten)]
    pub(super) options: RunOptions,
}

impl Args {
    /// Returns the run for the arguments.
    pub(super) fn run(&self) -> Result<Run> {
        if let Some(path) = &self.plan {
            return read(path);
        }
        let target = catalog::simulated(self.target.as_deref().unwrap_or_default())?;
        let (mut plan, _) = run::plan(target.name, &self.options)?;
        plan.conditions = Some(match self.conditions {
            ConditionsChoice::Ideal => Conditions::default(),
            ConditionsChoice::Random => Conditions::draw(plan.seed),
        });
        plan.clients_only = self.clients_only;
        Run::new(plan, None)
    }
}

/// Runs the command.
pub fn main(args: &Args) -> Result<ExitCode> {
    let (output, run) = (&args.options.output, args.run()?);
    let why = "--events cannot show a run with --fail-fast unless it is shrunk; add --shrink";
    ensure!(!args.events || !run.plan.fail_fast || args.shrink, usage_error(why));
    let mut done = output.run_and_print(run)?;
    if args.shrink && done.verdict.valid == Valid::False {
        let shrunk = hunt::reduce(&done, output.quiet)?;
        if output.format == Format::Text {
            outln!("  shrunk   {}", hunt::describe_size(shrunk.after));
            outln!("  rerun    {} --events", shrunk.plan.command);
        }
        done.plan = shrunk.plan;
    }
    if args.events {
        let text = events::of_plan(&done.plan)?;
        results::write_text(&done.folder.join(file::EVENTS), &text)?;
        if output.format == Format::Text {
            outln!();
            outln!("{}", text.trim_end());
        }
    }
    Ok(exit_code(done.verdict.valid))
}

/// Reads a plan from a file, and turns the plan of a real run into a simulation.
fn read(path: &Path) -> Result<Run> {
    let mut plan = results::read_plan(path)?;
    // A simulation's plan already has the command that repeats it. The command of a real run
    // would not simulate it.
    if !plan.is_simulated() {
        plan.conditions = Some(Conditions::default());
        plan.command = command::about("sim --plan", path);
    }
    Run::new(plan, None).map_err(|error| usage_error(format!("{}: {error:#}", path.display())))
}
