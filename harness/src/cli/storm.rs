//! `quorate storm`: simulates a service that stays down after a short fault, and its cure.

use super::run::{Output, pairs, random_seed};
use super::{Format, compare, exit_code, usage_error, usage_error_from};
use crate::outln;
use crate::plan::storm::{RATE, TIME_LIMIT, WORKLOAD};
use crate::plan::{Plan, duration};
use crate::run::Run;
use crate::terminal::out;
use anyhow::Result;
use quorate_targets::seed::Seed;
use quorate_targets::sim::Conditions;
use quorate_targets::storm::{self, SCENARIOS, Scenario};
use serde_json::json;
use std::process::ExitCode;
use std::time::Duration;

/// Simulate load that keeps a service down after a short fault, and its cure.
#[derive(clap::Args, Debug)]
#[command(
    after_help = "Examples:\n  quorate storm                                   list the scenarios\n  quorate storm retries                           a retry storm: INVALID\n  quorate storm retries --cure                    the same with a retry budget: VALID\n  quorate storm cold-cache --compare              both side by side, with a picture\n  quorate storm retries --target-opt jitter=on    try a cure of your own\n\nOptions of stores:      service-ms, queue, order=oldest|newest, deadlines=off|on\n        of clients:     timeout-ms, retries, backoff-ms, jitter=off|on, budget, breaker-ms,\n                        connections\n        of front ends:  front=none|cache|leases|table, keys, fetches, lease-ms, restart-ms\n        of the fault:   fault-ms"
)]
pub struct Args {
    /// The scenario to simulate [default: list them]
    scenario: Option<String>,
    /// Set the options that cure the scenario
    #[arg(long, requires = "scenario")]
    cure: bool,
    /// Run it without and with the cure, and compare the two; the exit code is 0
    #[arg(long, requires = "scenario", conflicts_with = "cure")]
    compare: bool,
    /// Change an option of the scenario (repeatable; see below)
    #[arg(long = "target-opt", value_name = "K=V", requires = "scenario")]
    target_options: Vec<String>,
    /// Operations per second, whether or not earlier ones were answered
    #[arg(short, long, value_name = "R", default_value_t = RATE)]
    rate: f64,
    /// Length of the load; the fault begins after 5 s [default: 25s]
    #[arg(short, long, value_name = "T", value_parser = duration::parse)]
    time_limit: Option<Duration>,
    /// Seed for operations, service times and jitter [default: random, printed]
    #[arg(long, value_name = "S")]
    seed: Option<u64>,
    #[command(flatten)]
    output: Output,
}

/// Runs the command.
pub fn main(args: &Args) -> Result<ExitCode> {
    let Some(name) = &args.scenario else { return list(args.output.format) };
    let scenario = storm::find(name).map_err(usage_error_from)?;
    let seed = Seed(args.seed.unwrap_or_else(random_seed));
    if args.compare {
        let runs = vec![args.run(scenario, seed, false)?, args.run(scenario, seed, true)?];
        if runs[0].plan.target_options == runs[1].plan.target_options {
            return Err(usage_error(format!(
                "--target-opt overrides the cure ({}), so both runs would be the same; to try \
                 your own values, omit --compare",
                scenario.cure
            )));
        }
        return compare::storms(runs, &args.output);
    }
    let done = args.output.run_and_print(args.run(scenario, seed, args.cure)?)?;
    Ok(exit_code(done.verdict.valid))
}

impl Args {
    fn run(&self, scenario: &Scenario, seed: Seed, has_cure: bool) -> Result<Run> {
        let cure = if has_cure { scenario.cure } else { "" };
        let given = pairs("--target-opt", &self.target_options)?;
        let plan = Plan {
            rate: self.rate,
            time_limit: self.time_limit.unwrap_or(TIME_LIMIT),
            seed,
            target_options: storm::with_defaults(cure, &given),
            conditions: Some(Conditions::default()),
            ..Plan::new(scenario.name, WORKLOAD, scenario.nodes)
        };
        Run::new(plan.with_storm(scenario).map_err(usage_error)?, None)
    }
}

fn list(format: Format) -> Result<ExitCode> {
    let mut rows = Vec::new();
    for Scenario { name, about, options, cure, .. } in SCENARIOS {
        rows.push(json!({"name": name, "description": about, "options": options, "cure": cure}));
        if format == Format::Text {
            outln!("{name:14} {about}");
            outln!("{:14} {}", "", out::Style::stdout().dim(&format!("{options}; cure: {cure}")));
        }
    }
    if format == Format::Json {
        out::json(&rows)?;
    }
    Ok(ExitCode::SUCCESS)
}
