//! Simulates variations of a failing run on all cores, and counts those with its violation.
//!
//! A violation is the same if the same checker or invariant reports it, as in hunts. The run
//! ends shortly after the original violation: given enough time, any run with the bug would fail.
//!
//! In a continuation, the nodes, links and disks have new random streams, operations have new
//! times, and faults are drawn again. What has already been decided stays: the healing of an active
//! fault, the arrival of a message in transit, a timer, and the order of the operations. All
//! moments use the same seeds, so the faults after two close moments are mostly the same, and
//! chance hides less of the difference between them.

use super::events::announcements;
use crate::hunt::trial::{self, Trial};
use crate::plan::nemesis::{self, Action, Scheduled};
use crate::plan::{Branch, Plan};
use crate::usage::usage_error;
use anyhow::Result;
use quorate_checkers::final_phase;
use quorate_checkers::history::History;
use quorate_targets::seed::Seed;
use quorate_targets::sim::Detail;
use rayon::prelude::*;
use std::time::Duration;

/// How much longer than the original a variation may take to violate the guarantee.
const GRACE: Duration = Duration::from_millis(500);

/// A failing run, and the means to vary it.
pub(super) struct Experiment<'a> {
    /// The plan of the run, which ends shortly after the violation if possible.
    pub(super) plan: Plan,
    /// The number of continuations from each moment.
    pub(super) seeds: u32,
    /// The number of simulations so far.
    pub(super) runs: u32,
    whole: &'a Plan,
    reason: &'a str,
    /// When the main phase began, in nanoseconds.
    begin: u64,
    /// When each action of the schedule began.
    announced: Vec<u64>,
    report: &'a mut dyn FnMut(u32),
}

impl<'a> Experiment<'a> {
    /// Creates the experiment for a violation with a reason and a time. Also returns the shortened
    /// run, with its messages. Fails if the plan does not give the history.
    pub(super) fn new(
        whole: &'a Plan,
        history: &History,
        (reason, at): (&'a str, u64),
        seeds: u32,
        report: &'a mut dyn FnMut(u32),
    ) -> Result<(Experiment<'a>, Trial)> {
        let begin = final_phase::main_begin(history).0;
        let length = Duration::from_nanos(at.saturating_sub(begin)) + GRACE;
        let mut plan = whole.clone();
        (plan.time_limit, plan.skips_final_phase) = (length.min(whole.time_limit), true);
        let mut trial = trial::carry_out(&plan, Detail::Payloads)?;
        let times = |history: &History| -> Vec<u64> {
            history.ops().map(|op| op.invoke.time().0).take_while(|time| *time < at).collect()
        };
        let repeats =
            |it: &Trial| has_violation(it, reason) && times(&it.history) == times(history);
        // Some checkers need the final phase to be sure.
        if !repeats(&trial) {
            plan = whole.clone();
            trial = trial::carry_out(&plan, Detail::Payloads)?;
        }
        if !repeats(&trial) {
            return Err(usage_error(format!(
                "the plan does not give the recorded violation, so another version of Quorate has \
                 probably made the run; simulate it again: {}",
                plan.command
            )));
        }
        let announced = announcements(&trial.history).iter().map(|it| it.time().0).collect();
        Ok((Experiment { plan, seeds, runs: 0, whole, reason, begin, announced, report }, trial))
    }

    /// Returns for each plan whether it has the violation. One that cannot be simulated has not.
    pub(super) fn violations(&mut self, plans: &[Plan]) -> Vec<bool> {
        let reason = self.reason;
        let fails = |plan| {
            trial::carry_out(plan, Detail::Digest).is_ok_and(|it| has_violation(&it, reason))
        };
        let results = plans.par_iter().map(fails).collect();
        self.runs += plans.len() as u32;
        (self.report)(self.runs);
        results
    }

    /// Counts the continuations from a moment that have the violation. Each `set` has seeds of its
    /// own.
    pub(super) fn continue_at(&mut self, at_ns: u64, set: u32) -> u32 {
        let plans: Vec<Plan> = self.branches(at_ns, set).map(|it| self.continuation(it)).collect();
        self.count(&plans)
    }

    /// Counts the runs of a plan that have the violation if its timing changes after a moment. The
    /// faults stay.
    pub(super) fn retime_at(&mut self, plan: &Plan, at_ns: u64) -> u32 {
        let retimed = |branch| Plan { branch: Some(branch), ..plan.clone() };
        self.count(&self.branches(at_ns, 0).map(retimed).collect::<Vec<_>>())
    }

    fn count(&mut self, plans: &[Plan]) -> u32 {
        self.violations(plans).into_iter().map(u32::from).sum()
    }

    fn branches(&self, at_ns: u64, set: u32) -> impl Iterator<Item = Branch> + use<> {
        let seed: Seed = self.plan.seed;
        (0..self.seeds)
            .map(move |nth| Branch { at_ns, seed: seed.fork(&format!("why/{set}/{nth}")) })
    }

    /// Returns the plan of a continuation.
    fn continuation(&self, branch: Branch) -> Plan {
        let mut other = Plan { seed: branch.seed, ..self.whole.clone() };
        // The faults of a storm or a shrunk run were chosen. Random ones would only get in the way.
        let are_chosen = other.scenario().is_some() || other.script.is_some() || other.is_shrunk;
        other.draw_faults(&if are_chosen { Vec::new() } else { other.faults() });
        if nemesis::is_aimed_at_leaders(&self.whole.schedule) {
            nemesis::aim_at_leaders(&mut other.schedule);
        }
        let begun = self.announced.partition_point(|time| *time <= branch.at_ns);
        let old = &self.whole.schedule;
        let kept = nemesis::pairs(old).into_iter().filter(|pair| pair[0] < begun).flatten();
        let mut kept: Vec<usize> = kept.collect();
        kept.sort_unstable();
        let mut schedule: Vec<Scheduled> = kept.iter().map(|place| old[*place].clone()).collect();
        for pair in nemesis::pairs(&other.schedule) {
            let Scheduled { at_ms, action } = &other.schedule[pair[0]];
            let last = schedule.iter().rfind(|it| it.action.kind() == action.kind());
            let is_healed =
                |it: &Scheduled| matches!(it.action, Action::End(_)) && it.at_ms <= *at_ms;
            if self.begin + at_ms * 1_000_000 > branch.at_ns && last.is_none_or(is_healed) {
                schedule.extend(pair.iter().map(|place| other.schedule[*place].clone()));
            }
        }
        schedule.sort_by_key(|scheduled| scheduled.at_ms);
        Plan { schedule, branch: Some(branch), ..self.plan.clone() }
    }
}

fn has_violation(trial: &Trial, reason: &str) -> bool {
    trial::violations(&trial.verdict).any(|anomaly| trial::reason(anomaly) == reason)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hunt::parameters::{FixedParameters, random_plan};
    use crate::plan::catalog;

    #[test]
    fn a_continuation_repeats_its_run_until_the_branch_and_differs_after_it() {
        for (target, seed) in [("raft-kv", 1), ("raft-kv", 2), ("shards", 3), ("saga-orders", 4)] {
            let mut fixed = FixedParameters::of(&catalog::target(target).unwrap());
            (fixed.rate, fixed.time_limit) = (Some(100.0), Some(Duration::from_secs(2)));
            fixed.interval = Some(Duration::from_millis(200));
            let plan = random_plan(&fixed, Seed(seed)).unwrap();
            let history = trial::carry_out(&plan, Detail::Digest).unwrap().history;
            let experiment = Experiment {
                plan: plan.clone(),
                seeds: 1,
                runs: 0,
                whole: &plan,
                reason: "",
                begin: final_phase::main_begin(&history).0,
                announced: announcements(&history).iter().map(|it| it.time().0).collect(),
                report: &mut |_| {},
            };
            let (fault, events) = (experiment.announced[4], history.events().to_vec());
            for at_ns in [fault - 1, fault, events[events.len() / 2].time.0] {
                let branch = Branch { at_ns, seed: Seed(9) };
                let retimed = Plan { branch: Some(branch), ..plan.clone() };
                for plan in [experiment.continuation(branch), retimed] {
                    let other = trial::carry_out(&plan, Detail::Digest).unwrap().history;
                    let mut pairs = events.iter().zip(other.events().to_vec());
                    let (one, two) = pairs.find(|(one, two)| *one != two).expect("they differ");
                    assert!(one.time.min(two.time).0 > at_ns, "{target} {at_ns}: {one:?} {two:?}");
                }
            }
        }
    }
}
