//! Shrinks a failing run until a person can follow it, while it still fails for the same reason.
//!
//! If possible, the run is first recorded as a script, so that operations can be removed. Then
//! everything after the failure is removed, followed by faults, operations, clients, conditions,
//! options, nodes and time. Every smaller run still has the final phase of its workload, because
//! without it any store seems to lose data. Lists are reduced by delta debugging ([`ddmin()`]). A
//! smaller plan is kept only if it fails with the same type of anomaly. Because
//! any change also changes the nodes' random timeouts, a smaller plan may be tried with a few other
//! seeds. The result is small, but not necessarily minimal.

use crate::hunt::parameters::supports;
use crate::hunt::trial::{self, Failure};
use crate::plan::Plan;
use crate::plan::nemesis::{Action, Scheduled, pairs};
use crate::plan::script::Script;
use crate::run::Run;
use crate::terminal::interrupt;
use anyhow::{Result, bail};
use quorate_checkers::ddmin::ddmin;
use quorate_checkers::final_phase;
use quorate_checkers::history::Nanos;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use quorate_targets::sim::{self, Conditions, Delay, Detail};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// A function that copies a part of the conditions.
type ConditionsPart = fn(&mut Conditions, &Conditions);

/// The limits on shrinking.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    /// The maximum number of runs.
    pub runs: u32,
    /// The maximum real time.
    pub time: Duration,
}

impl Default for Budget {
    fn default() -> Budget {
        Budget { runs: 3_000, time: Duration::from_mins(1) }
    }
}

/// The size of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Size {
    /// The number of fault actions, including healing.
    pub faults: usize,
    /// The number of operations in the main phase.
    pub operations: usize,
    /// The number of client threads.
    pub clients: usize,
    /// The number of nodes.
    pub nodes: u16,
    /// The length of the main phase in milliseconds.
    pub length_ms: u64,
}

/// The result of shrinking.
#[derive(Clone, Debug)]
pub struct ShrunkRun {
    /// The smaller plan.
    pub plan: Plan,
    /// Why it fails.
    pub failure: Failure,
    /// The size of the original run.
    pub before: Size,
    /// The size of the smaller plan.
    pub after: Size,
    /// The number of runs needed.
    pub runs: u32,
}

/// The number of other seeds to try for each smaller plan, after the first round.
const OTHER_SEEDS: u64 = 6;

/// The number of other seeds to try with fewer nodes, because that changes the entire run.
const NODE_SEEDS: u64 = 60;

struct Shrinker<'a> {
    best: Plan,
    failure: Failure,
    /// The type of anomaly that every smaller plan must have.
    kind: String,
    /// The number of other seeds to try for each smaller plan.
    other_seeds: u64,
    runs: u32,
    budget: Budget,
    begun: Instant,
    report: &'a mut dyn FnMut(&str, u32, Size),
}

/// Shrinks a failing plan. Calls `report` with the part that is being reduced, the number of runs
/// so far, and the current size.
pub fn shrink(
    plan: &Plan,
    budget: Budget,
    report: &mut dyn FnMut(&str, u32, Size),
) -> Result<ShrunkRun> {
    let trial = trial::carry_out(plan, Detail::Digest)?;
    let Some(failure) = trial.failure() else {
        bail!("nothing to shrink: the plan does not fail when it is simulated");
    };
    let mut shrinker = Shrinker {
        best: plan.clone(),
        kind: failure.kind.clone(),
        failure,
        other_seeds: 0,
        runs: 1,
        budget,
        begun: Instant::now(),
        report,
    };
    let script = Script::record(&trial.history, plan.concurrency);
    let before = Size { operations: script.operations.len(), ..Size::of(plan) };
    // Operations that depend on earlier answers could make a correct database fail in a script.
    if plan.script.is_none() && Run::new(plan.clone(), None)?.workload.can_be_replayed() {
        shrinker.attempt(Plan { script: Some(script), ..plan.clone() });
    }
    shrinker.end_at_failure(final_phase::main_begin(&trial.history));
    for round in 0..6 {
        let size = Size::of(&shrinker.best);
        shrinker.other_seeds = if round == 0 { 0 } else { OTHER_SEEDS };
        shrinker.round();
        if round > 0 && size == Size::of(&shrinker.best) {
            break;
        }
    }
    let Shrinker { best, failure, runs, .. } = shrinker;
    let mut after = Size::of(&best);
    if best.script.is_none() {
        let history = trial::carry_out(&best, Detail::Digest)?.history;
        after.operations = Script::record(&history, best.concurrency).operations.len();
    }
    // Trials do not stop at the first violation.
    let plan = Plan { is_shrunk: true, fail_fast: false, ..best };
    Ok(ShrunkRun { plan, failure, before, after, runs })
}

impl Size {
    /// Returns the size of a plan. The operations are counted only if the plan has a script.
    pub fn of(plan: &Plan) -> Size {
        Size {
            faults: plan.schedule.len(),
            operations: plan.script.as_ref().map_or(0, |script| script.operations.len()),
            clients: plan.concurrency,
            nodes: plan.nodes,
            length_ms: plan.time_limit.as_millis() as u64,
        }
    }
}

impl Shrinker<'_> {
    fn is_over_budget(&self) -> bool {
        self.runs >= self.budget.runs
            || self.begun.elapsed() >= self.budget.time
            || interrupt::is_requested()
    }

    /// Replaces the best plan with `candidate` if that fails for the same reason.
    fn attempt(&mut self, mut candidate: Plan) -> bool {
        if candidate == self.best {
            return false;
        }
        if candidate.script.is_none() && candidate.schedule.is_empty() {
            candidate.nemesis.clear(); // Otherwise `why` would draw faults for it.
        }
        let first = candidate.seed;
        for other in 0..=self.other_seeds {
            if self.is_over_budget() {
                return false;
            }
            candidate.seed = Seed(first.0.wrapping_add(other));
            self.runs += 1;
            // A plan with fewer options or nodes may be impossible.
            let trial = trial::carry_out(&candidate, Detail::Digest).ok();
            if let Some(failure) = trial.and_then(|trial| trial.failure())
                && failure.reason == self.failure.reason
                && failure.anomaly_types.contains(&self.kind)
            {
                self.failure = failure;
                self.best = candidate;
                return true;
            }
        }
        false
    }

    /// Attempts the best plan with a change.
    fn change(&mut self, change: impl FnOnce(&mut Plan)) -> bool {
        let mut plan = self.best.clone();
        change(&mut plan);
        self.attempt(plan)
    }

    /// Removes what follows the failure. The main phase began at `begin`.
    fn end_at_failure(&mut self, begin: Nanos) {
        // End the main phase right after the failure, else a little later.
        for room_ms in [1, 100, 1_000] {
            let end = self.failure.at.saturating_sub(begin.0) + room_ms * 1_000_000;
            let time_limit = Duration::from_millis(end.div_ceil(1_000_000));
            let mut plan = Plan { time_limit, ..self.best.clone() };
            plan.schedule.retain(|scheduled| scheduled.at_ms * 1_000_000 <= end);
            if let Some(script) = &mut plan.script {
                script.operations.retain(|next| next.at_ns <= end);
            }
            if time_limit < self.best.time_limit && self.attempt(plan) {
                break;
            }
        }
    }

    /// Tries each kind of reduction once.
    fn round(&mut self) {
        self.report_part("faults");
        self.faults();
        self.report_part("fault targets");
        for place in 0..self.best.schedule.len() {
            // Only a fault has variants that affect fewer nodes. Healing has none.
            let Action::Begin(fault) = &self.best.schedule[place].action else { continue };
            for simpler in fault.simpler(&self.best.members()) {
                self.change(|plan| plan.schedule[place].action = Action::Begin(simpler));
            }
        }
        self.report_part("operations");
        self.operations();
        self.report_part("clients");
        self.clients();
        self.report_part("conditions");
        self.conditions();
        self.report_part("options");
        self.options();
        self.report_part("nodes");
        let seeds = std::mem::replace(&mut self.other_seeds, NODE_SEEDS);
        for size in 1..self.best.nodes {
            let is_supported = supports(&self.best.target, size, &[], [].into());
            if is_supported && self.attempt(with_nodes(&self.best, size)) {
                break;
            }
        }
        self.other_seeds = seeds;
        self.report_part("time");
        self.time();
    }

    fn report_part(&mut self, part: &str) {
        (self.report)(part, self.runs, Size::of(&self.best));
    }

    /// Removes faults together with their healing.
    fn faults(&mut self) {
        let set = |plan: &mut Plan, groups: &[Vec<Scheduled>]| {
            plan.schedule = groups.concat();
            plan.schedule.sort_by_key(|scheduled| scheduled.at_ms);
        };
        let schedule = &self.best.schedule;
        let actions = |pair: Vec<usize>| pair.iter().map(|at| schedule[*at].clone()).collect();
        self.reduce(pairs(schedule).into_iter().map(actions).collect(), set);
        // A fault that is never healed is simpler than one that is.
        self.reduce(self.best.schedule.iter().map(|one| vec![one.clone()]).collect(), set);
    }

    fn operations(&mut self) {
        let Some(script) = self.best.script.clone() else { return };
        self.reduce(script.operations, |plan, operations| {
            plan.script = Some(Script { operations: operations.to_vec() });
        });
    }

    /// Removes as many items as possible. `set` puts the remaining ones into a plan.
    fn reduce<T: Clone>(&mut self, items: Vec<T>, set: impl Fn(&mut Plan, &[T])) {
        // An error only ends the search; the best plan stays.
        let _ = ddmin(self, items, &mut |shrinker: &mut Self, items: &[T]| {
            (!shrinker.is_over_budget()).then(|| shrinker.change(|plan| set(plan, items))).ok_or(())
        });
    }

    /// Reduces the client threads to those in use, or fewer.
    fn clients(&mut self) {
        let Some(script) = &self.best.script else { return };
        let used: BTreeSet<usize> = script.operations.iter().map(|next| next.thread).collect();
        for threads in (1..self.best.concurrency).take(used.len().max(1)) {
            let mut plan = Plan { concurrency: threads, ..self.best.clone() };
            for next in plan.script.iter_mut().flat_map(|script| &mut script.operations) {
                next.thread = used.range(..next.thread).count() % threads;
            }
            if self.attempt(plan) {
                return;
            }
        }
    }

    /// Replaces the conditions with short constant delays, first as a whole and then part by part.
    fn conditions(&mut self) {
        let fixed = |micros| Delay::Fixed(sim::Nanos::from_micros(micros));
        let mut ideal = Conditions::default();
        (ideal.link.delay, ideal.client) = (fixed(500), fixed(100));
        (ideal.disk.sync, ideal.boot) = (fixed(1_000), fixed(10_000));
        let parts: [ConditionsPart; 8] = [
            |conditions, to| *conditions = *to,
            |conditions, to| conditions.link = to.link,
            |conditions, to| conditions.disk = to.disk,
            |conditions, to| conditions.boot = to.boot,
            |conditions, to| conditions.client = to.client,
            |conditions, to| conditions.link.loss = to.link.loss,
            |conditions, to| conditions.link.duplicate = to.link.duplicate,
            |conditions, to| conditions.link.reorder = to.link.reorder,
        ];
        for part in parts {
            self.change(|plan| part(plan.conditions.get_or_insert(ideal), &ideal));
        }
    }

    /// Removes options of the target that do not matter. Those of the workload stay, because the
    /// script and the final phase rely on them: a bank with another total is always wrong.
    fn options(&mut self) {
        for name in self.best.target_options.clone().into_keys() {
            self.change(|plan| drop(plan.target_options.remove(&name)));
        }
    }

    /// Ends the main phase earlier.
    fn time(&mut self) {
        let last_fault = self.best.schedule.last().map_or(0, |last| last.at_ms);
        let last_op = self.best.script.as_ref().and_then(|script| script.operations.last());
        let last_op = last_op.map_or(0, |next| next.at_ns / 1_000_000);
        let least = Duration::from_millis(last_fault.max(last_op) + 1);
        for room_ms in [0, 100, 400, 1_000] {
            let length = least + Duration::from_millis(room_ms);
            if length < self.best.time_limit && self.change(|plan| plan.time_limit = length) {
                break;
            }
        }
    }
}

/// Moves a plan to a smaller cluster. Operations and faults of removed nodes go to the others.
fn with_nodes(plan: &Plan, size: u16) -> Plan {
    let mut plan = Plan { nodes: size, ..plan.clone() };
    let place = |node: NodeId| NodeId((node.0.max(1) - 1) % size + 1);
    for next in plan.script.iter_mut().flat_map(|script| &mut script.operations) {
        next.at.iter_mut().for_each(|node| *node = place(*node));
    }
    plan.schedule.retain_mut(|scheduled| match &mut scheduled.action {
        Action::Begin(fault) => fault.fit(size),
        Action::End(_) => true,
    });
    plan
}
