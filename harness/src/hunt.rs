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

use crate::checking::checks_only_success;
use crate::plan::Plan;
use crate::plan::nemesis::FaultKind;
use crate::terminal::interrupt;
use anyhow::Result;
use novelty::Corpus;
use parameters::FixedParameters;
use quorate_checkers::verdict::Valid;
use quorate_targets::seed::Seed;
use quorate_targets::sim::Detail;
use serde::{Deserialize, Serialize};
use shard::Shard;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use trial::Failure;

/// The number of plans that are made before their results are processed.
const BATCH: u64 = 32;

/// The maximum number of failures kept.
pub const FAILURES_MAX: usize = 1_000;

/// How plans are made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Strategy {
    /// Independently for each seed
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
    /// The number of valid runs in which more than availability was checked.
    pub valid: u64,
    /// The number of runs in which a checker could not decide.
    pub undecided: u64,
    /// The number of those in which faults let no operation of some kind succeed.
    pub starved: u64,
    /// The number and the command line of the first undecided run, and why it is undecided.
    pub first_undecided: Option<(u64, String, String)>,
    /// The number of the first other run that is neither valid nor failed, and why it is not valid.
    pub first_untested: Option<(u64, String)>,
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

/// Hunts for failures. Calls `report` with the results after each batch. An interrupt ends it.
pub fn hunt(options: &Options, report: &mut dyn FnMut(&Tally)) -> Result<Tally> {
    let begun = Instant::now();
    let is_over =
        || interrupt::is_requested() || options.time.is_some_and(|time| begun.elapsed() >= time);
    let mut tally = Tally::default();
    let faults = options.fixed.faults.as_deref().unwrap_or(FaultKind::ALL);
    let seed = |run: u64| Seed(options.from.wrapping_add(options.shard.number(run)));
    let mut corpus = Corpus::new(seed(0), faults.to_vec());
    loop {
        let left = options.runs.map_or(u64::MAX, |runs| options.shard.share(runs) - tally.runs);
        if left == 0 || is_over() {
            return Ok(tally);
        }
        let mut plans = Vec::new();
        for run in tally.runs..tally.runs + left.min(BATCH) {
            let fresh = parameters::random_plan(&options.fixed, seed(run))?;
            plans.push(match options.strategy {
                Strategy::Random => fresh,
                Strategy::Novelty => corpus.vary(fresh),
            });
        }
        for (plan, outcome) in plans.iter().zip(batch(tally.runs, &plans, options, &is_over)) {
            let Some(outcome) = outcome else { return Ok(tally) };
            let (is_passed, known) = (outcome.failures.is_empty(), tally.situations.len());
            tally.merge(outcome);
            if is_passed {
                corpus.learn(plan, tally.situations.len() - known);
            } else if options.first {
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

    /// Adds the results of another run or shard.
    fn merge(&mut self, other: Tally) {
        self.runs += other.runs;
        self.valid += other.valid;
        self.undecided += other.undecided;
        self.starved += other.starved;
        let firsts = self.first_undecided.take().into_iter().chain(other.first_undecided);
        self.first_undecided = firsts.min();
        let firsts = self.first_untested.take().into_iter().chain(other.first_untested);
        self.first_untested = firsts.min();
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
}

/// Runs plans on all threads and returns the outcomes in the order of the plans. The shard has
/// `done` runs before them. Runs skipped once the hunt `is_over` are `None`, and so are those after
/// a failure if only the first one matters.
fn batch(
    done: u64,
    plans: &[Plan],
    options: &Options,
    is_over: &(dyn Fn() -> bool + Sync),
) -> Vec<Option<Tally>> {
    let (next, has_failed) = (AtomicUsize::new(0), AtomicBool::new(false));
    let outcomes: Vec<OnceLock<Tally>> = plans.iter().map(|_| OnceLock::new()).collect();
    // Places are taken in order, so all runs before a failure are finished.
    let work = || {
        while !(is_over() || options.first && has_failed.load(Ordering::Relaxed))
            && let place = next.fetch_add(1, Ordering::Relaxed)
            && let Some(plan) = plans.get(place)
        {
            let number = options.shard.number(done + place as u64);
            let tally = outcomes[place].get_or_init(|| outcome(number, plan));
            has_failed.fetch_or(!tally.failures.is_empty(), Ordering::Relaxed);
        }
    };
    std::thread::scope(|scope| (0..options.threads.max(1)).for_each(|_| _ = scope.spawn(work)));
    outcomes.into_iter().map(OnceLock::into_inner).collect()
}

/// Simulates a plan. If that is not possible, the run counts as undecided, and the hunt continues.
fn outcome(number: u64, plan: &Plan) -> Tally {
    let one_run = |undecided: Option<String>| Tally {
        runs: 1,
        undecided: u64::from(undecided.is_some()),
        first_undecided: undecided.map(|why| (number, plan.command.clone(), why)),
        ..Tally::default()
    };
    let trial = match trial::carry_out(plan, Detail::Digest) {
        Ok(trial) => trial,
        Err(error) => return one_run(Some(format!("{error:#}"))),
    };
    let undecided = trial.undecided().filter(|_| trial.failure().is_none());
    let is_starved =
        trial.verdict.checkers.get("stats").is_some_and(|it| it.valid == Valid::Unknown);
    let is_idle = plan.clients_only && checks_only_success(plan);
    let mut doubts = trial.verdict.checkers.values().filter(|it| it.valid == Valid::Unknown);
    let untested = is_idle
        .then(|| "the target does not guarantee what this workload checks".to_owned())
        .or_else(|| doubts.find_map(|report| report.why.clone()));
    let failed = trial.failure().map(|failure| FailedRun { number, plan: plan.clone(), failure });
    Tally {
        valid: u64::from(trial.verdict.valid == Valid::True && !is_idle),
        starved: u64::from(undecided.is_some() && is_starved),
        first_untested: untested.filter(|_| undecided.is_none()).map(|why| (number, why)),
        virtual_ns: u128::from(trial.end.0),
        events: trial.counts.events,
        operations: trial.history.operations().len() as u64,
        coverage: trial.coverage.iter().map(|(state, count)| (state.to_owned(), count)).collect(),
        situations: trial.windows.into_iter().collect(),
        failures: failed.into_iter().collect(),
        ..one_run(undecided)
    }
}
