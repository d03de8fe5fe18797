//! Hunts by novelty: varies the plans whose runs reached situations that no earlier run had
//! reached.
//!
//! A run is described by the hashes of its time windows: the number of leaders, the difference
//! between terms, the faults that overlapped, and the errors that clients got (see
//! [`crate::hunt::trial`]). The plan of a run with new hashes is kept unless the run failed, and
//! most new plans are variations of kept ones. The more new hashes a plan had, the more often it
//! is varied. Mallory (CCS 2023) learns from such windows too; here they only select plans, as in
//! greybox fuzzing.

use crate::plan::Plan;
use crate::plan::nemesis::{Aim, FaultKind, Pause, Power, Scheduled};
use quorate_targets::seed::Seed;
use rand::RngExt;
use rand::seq::IndexedMutRandom;
use rand_chacha::ChaCha8Rng;

/// The maximum number of plans kept; the least valuable ones are dropped.
const KEPT_MAX: usize = 128;
/// The number of completely random plans among ten new ones.
const FRESH_OF_TEN: u32 = 3;

/// The plans worth varying.
#[derive(Debug)]
pub struct Corpus {
    rng: ChaCha8Rng,
    kept: Vec<KeptPlan>,
    /// The kinds of faults that variations may add.
    faults: Vec<FaultKind>,
}

#[derive(Debug)]
struct KeptPlan {
    plan: Plan,
    /// The number of new hashes in its run, reduced by 30 % for each variation made.
    worth: f64,
}

impl Corpus {
    /// Creates an empty corpus.
    pub fn new(seed: Seed, faults: Vec<FaultKind>) -> Corpus {
        Corpus { rng: seed.stream("novelty"), kept: Vec::new(), faults }
    }

    /// Keeps the plan of a run without a failure if it reached new situations; `new` counts them.
    pub fn learn(&mut self, plan: &Plan, new: usize) {
        if new > 0 {
            self.kept.push(KeptPlan { plan: plan.clone(), worth: new as f64 });
            self.kept.sort_by(|a, b| b.worth.total_cmp(&a.worth));
            self.kept.truncate(KEPT_MAX);
        }
    }

    /// Returns a variation of a kept plan with the seed of `fresh`, or `fresh` itself.
    pub fn vary(&mut self, fresh: Plan) -> Plan {
        if self.kept.is_empty() || self.rng.random_ratio(FRESH_OF_TEN, 10) {
            return fresh;
        }
        let parent = self.kept.choose_weighted_mut(&mut self.rng, |kept| kept.worth);
        let Ok(parent) = parent else { return fresh };
        let mut plan = parent.plan.clone();
        parent.worth *= 0.7;
        plan.seed = fresh.seed;
        for _ in 0..self.rng.random_range(1..=3) {
            self.mutate(&mut plan, &fresh);
        }
        plan.schedule.sort_by_key(|scheduled| scheduled.at_ms);
        plan.aim_without_leader();
        "quorate sim --plan FILE (no command line can express this schedule)"
            .clone_into(&mut plan.command);
        plan
    }

    /// Makes one random change to a plan.
    fn mutate(&mut self, plan: &mut Plan, fresh: &Plan) {
        let rng = &mut self.rng;
        let faults = plan.schedule.len();
        let length_ms = plan.time_limit.as_millis() as u64;
        match rng.random_range(0..6) {
            0 if faults > 0 => {
                let one = rng.random_range(0..faults);
                plan.schedule[one].at_ms = rng.random_range(0..length_ms.max(1));
            }
            1 if faults > 0 => {
                let one = plan.schedule[rng.random_range(0..faults)].clone();
                let at_ms = rng.random_range(0..length_ms.max(1));
                plan.schedule.push(Scheduled { at_ms, ..one });
            }
            2 if faults > 1 => drop(plan.schedule.remove(rng.random_range(0..faults))),
            3 => {
                // Hit the leader shortly after another fault.
                let at_ms = plan.schedule.get(faults / 2).map_or(0, |other| other.at_ms);
                let cuts_power = rng.random_ratio(1, 2);
                let aim = Aim::Leader;
                let action = if cuts_power { Power { aim }.into() } else { Pause { aim }.into() };
                let next = Scheduled { at_ms: at_ms + rng.random_range(1..50), action };
                if self.faults.contains(&next.action.kind()) {
                    plan.schedule.push(next);
                }
            }
            4 => plan.conditions = fresh.conditions,
            // Options such as quorums depend on the size of the cluster.
            _ if plan.nodes != fresh.nodes => {}
            _ => {
                plan.target_options.clone_from(&fresh.target_options);
                plan.workload_options.clone_from(&fresh.workload_options);
            }
        }
    }
}
