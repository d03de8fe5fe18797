//! Hunts for failures: many simulated runs with different parameters, on all cores.
//!
//! Each seed determines a plan ([`parameters`]), and each plan is one single-threaded simulation.
//! The plans run in batches of fixed size, and the results are processed in order. So the failures
//! found depend on the seeds and not on the number of threads. A [`Strategy`] may use the results
//! of earlier batches to choose new plans ([`novelty`]). A hunt can be split among many machines
//! ([`shard`]).

pub mod events;
pub mod novelty;
pub mod parameters;
pub mod shard;
pub mod shrink;
pub mod trial;

use crate::plan::Plan;
use crate::plan::nemesis::FaultKind;
use anyhow::Result;
use novelty::Corpus;
use parameters::FixedParameters;
use quorate_checkers::verdict::Valid;
use quorate_targets::seed::Seed;
use quorate_targets::sim::{CoverageCounters, Detail};
use serde::{Deserialize, Serialize};
use shard::Shard;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use trial::Failure;

/// The number of plans that are made before their results are processed.
const BATCH: usize = 32;

/// The maximum number of failures kept.
pub const FAILURES_MAX: usize = 1_000;

/// How plans are made.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Strategy {
    /// Independently for each seed
    #[default]
    Random,
    /// Vary the runs that reached new states
    Novelty,
}

/// The options of a hunt.
#[derive(Clone, Debug)]
pub struct Options {
    /// The parameters that are the same in all runs.
    pub fixed: FixedParameters,
    /// The first seed.
    pub from: u64,
    /// The maximum number of runs, in all shards together.
    pub runs: Option<u64>,
    /// The time limit.
    pub time: Option<Duration>,
    /// Whether to stop at the first failure.
    pub first: bool,
    /// The number of worker threads.
    pub threads: usize,
    /// How plans are made.
    pub strategy: Strategy,
    /// Which of the runs to make.
    pub shard: Shard,
}

/// A run that failed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FailedRun {
    /// The number of the run in the whole hunt, from 0.
    pub number: u64,
    /// The plan of the run.
    pub plan: Plan,
    /// Why the run failed.
    pub failure: Failure,
}

/// The results of a hunt so far.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Tally {
    /// The number of completed runs.
    pub runs: u64,
    /// The number of valid runs.
    pub valid: u64,
    /// The number of runs in which a checker could not decide.
    pub undecided: u64,
    /// The number of those in which faults let no operation of some kind succeed.
    pub starved: u64,
    /// The number and the command line of the first undecided run, and why it is undecided.
    pub first_undecided: Option<(u64, String, String)>,
    /// The total virtual time in nanoseconds.
    pub virtual_ns: u128,
    /// The total number of simulator events.
    pub events: u64,
    /// The total number of client operations.
    pub operations: u64,
    /// How often each interesting state was reached.
    pub coverage: BTreeMap<String, u64>,
    /// The hashes of the situations reached.
    pub situations: BTreeSet<u64>,
    /// The failures, in the order of the runs.
    pub failures: Vec<FailedRun>,
}

/// The result of one run.
#[derive(Default)]
struct Outcome {
    failure: Option<Failure>,
    /// Why a checker could not decide.
    undecided: Option<String>,
    is_valid: bool,
    is_starved: bool,
    end: u64,
    events: u64,
    operations: u64,
    coverage: CoverageCounters,
    windows: Vec<u64>,
}

/// Hunts for failures. Calls `report` with the results after each batch; `interrupt` ends the hunt
/// early.
pub fn hunt(
    options: &Options,
    interrupt: &AtomicBool,
    report: &mut dyn FnMut(&Tally),
) -> Result<Tally> {
    let begun = Instant::now();
    let mut tally = Tally::default();
    let faults = options.fixed.faults.as_deref().unwrap_or(FaultKind::ALL);
    let seed = |run: u64| Seed(options.from.wrapping_add(options.shard.number(run)));
    let mut corpus = Corpus::new(seed(0), faults.to_vec());
    loop {
        let left = options.runs.map_or(u64::MAX, |runs| options.shard.share(runs) - tally.runs);
        let late = options.time.is_some_and(|time| begun.elapsed() >= time);
        if left == 0 || late || interrupt.load(Ordering::Relaxed) {
            return Ok(tally);
        }
        let runs = (tally.runs..).take(BATCH.min(usize::try_from(left).unwrap_or(BATCH)));
        let plans = runs
            .map(|run| {
                let fresh = parameters::random_plan(&options.fixed, seed(run))?;
                Ok(match options.strategy {
                    Strategy::Random => fresh,
                    Strategy::Novelty => corpus.vary(fresh),
                })
            })
            .collect::<Result<Vec<Plan>>>()?;
        let outcomes = batch(&plans, options, interrupt);
        for (plan, outcome) in plans.into_iter().zip(outcomes) {
            let Some(outcome) = outcome else { return Ok(tally) };
            let failed = outcome.failure.is_some();
            corpus.learn(&plan, &outcome.windows, failed);
            tally.add(options.shard.number(tally.runs), plan, outcome);
            if failed && options.first {
                return Ok(tally);
            }
        }
        report(&tally);
    }
}

impl Tally {
    /// Returns the verdict of the whole hunt. Without a valid run, it has shown nothing.
    pub fn verdict(&self) -> Valid {
        match (self.failures.len(), self.valid) {
            (0, 0) => Valid::Unknown,
            (0, _) => Valid::True,
            _ => Valid::False,
        }
    }

    /// Returns the interesting states that no run reached.
    pub fn never(&self) -> impl Iterator<Item = &str> {
        self.coverage.iter().filter(|(_, count)| **count == 0).map(|(state, _)| state.as_str())
    }

    /// Adds the results of another shard.
    fn merge(&mut self, other: Tally) {
        self.runs += other.runs;
        self.valid += other.valid;
        self.undecided += other.undecided;
        self.starved += other.starved;
        let firsts = self.first_undecided.take().into_iter().chain(other.first_undecided);
        self.first_undecided = firsts.min();
        self.virtual_ns += other.virtual_ns;
        self.events += other.events;
        self.operations += other.operations;
        for (state, count) in other.coverage {
            *self.coverage.entry(state).or_default() += count;
        }
        self.situations.extend(other.situations);
        self.failures.extend(other.failures);
        self.failures.sort_by_key(|failed| failed.number);
        self.failures.truncate(FAILURES_MAX);
    }

    fn add(&mut self, number: u64, plan: Plan, outcome: Outcome) {
        self.runs += 1;
        self.valid += u64::from(outcome.is_valid);
        if let Some(why) = outcome.undecided {
            self.undecided += 1;
            self.starved += u64::from(outcome.is_starved);
            self.first_undecided.get_or_insert_with(|| (number, plan.command.clone(), why));
        }
        self.virtual_ns += u128::from(outcome.end);
        self.events += outcome.events;
        self.operations += outcome.operations;
        for (state, count) in outcome.coverage.iter() {
            *self.coverage.entry(state.to_owned()).or_default() += count;
        }
        self.situations.extend(outcome.windows);
        if let Some(failure) = outcome.failure
            && self.failures.len() < FAILURES_MAX
        {
            self.failures.push(FailedRun { number, plan, failure });
        }
    }
}

/// Runs plans on all threads and returns the outcomes in the order of the plans. Runs skipped
/// after an interrupt are `None`, and so are those after a failure if only the first one matters.
fn batch(plans: &[Plan], options: &Options, interrupt: &AtomicBool) -> Vec<Option<Outcome>> {
    let next = AtomicUsize::new(0);
    let first_failure = AtomicUsize::new(usize::MAX);
    let outcomes: Vec<OnceLock<Outcome>> = plans.iter().map(|_| OnceLock::new()).collect();
    std::thread::scope(|scope| {
        for _ in 0..options.threads.max(1) {
            scope.spawn(|| {
                loop {
                    let number = next.fetch_add(1, Ordering::Relaxed);
                    let Some(plan) = plans.get(number) else { return };
                    let is_unneeded =
                        options.first && first_failure.load(Ordering::Relaxed) < number;
                    if is_unneeded || interrupt.load(Ordering::Relaxed) {
                        return;
                    }
                    if outcomes[number].get_or_init(|| outcome(plan)).failure.is_some() {
                        first_failure.fetch_min(number, Ordering::Relaxed);
                    }
                }
            });
        }
    });
    outcomes.into_iter().map(OnceLock::into_inner).collect()
}

/// Simulates a plan. If that is not possible, the run counts as undecided, and the hunt continues.
fn outcome(plan: &Plan) -> Outcome {
    let trial = match trial::carry_out(plan, Detail::Digest) {
        Ok(trial) => trial,
        Err(error) => {
            return Outcome { undecided: Some(format!("{error:#}")), ..Outcome::default() };
        }
    };
    Outcome {
        failure: trial.failure(),
        undecided: trial.undecided(),
        is_valid: trial.verdict.valid == Valid::True,
        is_starved: trial.is_starved(),
        end: trial.end.0,
        events: trial.counts.events,
        operations: trial.history.operations().len() as u64,
        coverage: trial.coverage,
        windows: trial.windows,
    }
}
