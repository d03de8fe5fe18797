//! The beam search: follows only the most promising configurations, to find a linearization soon.
//!
//! With many clients, a valid history has more configurations than the exhaustive search can
//! visit, but it usually has many linearizations too. A beam search (Lowerre, "The Harpy speech
//! recognition system", 1976) keeps the few configurations of the lowest [`cost`](Beam::cost). It
//! takes the same steps as the exhaustive search, each confirmed by the model, so a configuration
//! that survives all events is a linearization. A dead end proves nothing.
//!
//! After a dead end, the beam returns to an earlier event and tries again: wider, from further
//! back, and with noise in the costs, so that attempts differ (Gomes, Selman and Kautz, "Boosting
//! combinatorial search through randomization", 1998). Beyond the obstacle it narrows again, so
//! the cost is linear in the length of the history. The noise is a hash, so checks are
//! reproducible. The constants were measured on registers, counters and semaphores.

use super::frontier::{Config, ReachedConfig};
use super::{EVENTS_FREE, Search};
use crate::FxMap;
use crate::linearizable::meter::Meter;
use crate::linearizable::options::Unknown;
use rustc_hash::FxBuildHasher;
use std::hash::BuildHasher;

/// The number of events between two checkpoints.
const CHECKPOINT_EVENTS: u32 = 16;
/// An obstacle counts as passed after this many events. It is also the shortest way back.
const OBSTACLE_EVENTS: u32 = 32;
/// The highest level. At level n, the beam keeps 2^(n+1) configurations.
const LEVEL_MAX: u32 = 12;
/// The beam gives up when it uses this part of the memory budget.
const BYTES_SHARE: usize = 4;
/// The steps that the beam may always spend on obstacles.
const FREE_STEPS: u64 = 128;
/// The exhaustive search counts as slow, or as hopeless, beyond this many steps per event.
const SLOW_STEPS: u64 = 128;
const HOPELESS_STEPS: u64 = 512;
/// For each step beyond that, the beam may take this many, because its own are cheaper.
const TURN: u64 = 16;
/// The first attempts at an obstacle are cheap, so a slow search is reason enough to make them.
const CHEAP_ATTEMPTS: u32 = 6;

/// The costs of an observer that is due, of another call that is due, of a call that is spent, and
/// of a crashed call that is used.
const OBSERVER_DUE: u64 = 4_000;
const UPDATE_DUE: u64 = 1_000;
const SPENT: u64 = 2_000;
const CRASHED_USED: u64 = 8_000;
/// The cost of repeating a state throughout the beam, and the greatest noise.
const STATE_REPEATED: u64 = 16_000;
const NOISE: u64 = 6_000;

/// A beam search in progress.
pub(super) struct Beam<'a, const N: usize> {
    search: Search<'a, N>,
    /// Events to which the beam can return, each with the frontier before it.
    checkpoints: Vec<(u32, Vec<ReachedConfig<N>>)>,
    /// The last event that was a dead end.
    obstacle: u32,
    /// The number of dead ends since the beam last passed an obstacle.
    dead_ends: u32,
    /// The steps of all attempts after dead ends.
    repeated: u64,
}

impl<'a, const N: usize> Beam<'a, N> {
    pub(super) fn new(search: Search<'a, N>) -> Self {
        Beam { search, checkpoints: Vec::new(), obstacle: 0, dead_ends: 0, repeated: 0 }
    }

    /// Takes a turn, and returns whether it found a linearization. The exhaustive search has used
    /// `steps` to reach the event `at`. An obstacle may be a violation, which only that search can
    /// prove, so the beam spends on obstacles a small part of what that search will need to get
    /// there, until that search is hopeless.
    pub(super) fn run(
        &mut self,
        meter: &mut Meter<'_>,
        steps: u64,
        at: u32,
    ) -> Result<bool, Unknown> {
        while (self.search.at as usize) < self.search.timeline.events.len() {
            if self.search.at > self.obstacle + OBSTACLE_EVENTS {
                self.dead_ends = 0;
            }
            let projected = steps.saturating_mul(self.obstacle.into()) / (u64::from(at) + 1);
            let bound = if self.dead_ends <= CHEAP_ATTEMPTS { SLOW_STEPS } else { HOPELESS_STEPS };
            let excess = steps.saturating_sub(bound * (u64::from(at) + EVENTS_FREE));
            let allowed = (FREE_STEPS + projected / 20).max(excess.saturating_mul(TURN));
            let is_large = self.search.bytes() > meter.bytes_max / BYTES_SHARE;
            if is_large || self.dead_ends > 0 && self.repeated > allowed {
                return Ok(false);
            }
            let (before, last) = (meter.steps, self.checkpoints.last());
            if last.is_none_or(|(last, _)| self.search.at >= last + CHECKPOINT_EVENTS) {
                self.checkpoints.push((self.search.at, self.search.frontier.clone()));
            }
            if self.event(meter)? {
                self.search.at += 1;
            } else {
                self.go_back();
            }
            if self.dead_ends > 0 {
                self.repeated += meter.steps - before;
            }
        }
        Ok(true)
    }

    /// Returns how hard the beam tries: each level gets two attempts.
    fn level(&self) -> u32 {
        self.dead_ends.div_ceil(2).min(LEVEL_MAX)
    }

    /// Returns from a dead end to a checkpoint. The first one is at event 0, and always remains.
    fn go_back(&mut self) {
        self.obstacle = self.obstacle.max(self.search.at);
        self.dead_ends += 1;
        let target = self.search.at.saturating_sub(OBSTACLE_EVENTS * self.level().pow(2));
        self.checkpoints.truncate(self.checkpoints.partition_point(|(at, _)| *at <= target));
        let (at, frontier) = &self.checkpoints[self.checkpoints.len() - 1];
        let search = &mut self.search;
        for event in search.timeline.events[*at as usize..search.at as usize].iter().rev() {
            search.slots.undo(search.timeline, *event);
        }
        search.at = *at;
        search.frontier.clone_from(frontier);
    }

    /// Processes the current event. Returns false at a dead end.
    fn event(&mut self, meter: &mut Meter<'_>) -> Result<bool, Unknown> {
        let Some(slot) = self.search.enter()? else { return Ok(true) };
        let slots = self.search.slots.by_deadline();
        // Each round places one more call. Once a configuration has survived, few rounds follow.
        let mut rounds = self.level() + 1;
        loop {
            let Search { todo, met, next, .. } = &mut self.search;
            let todo = todo.iter_mut().flat_map(|level| level.drain(..));
            let live = todo.filter_map(|(at, idle)| Some((met[usize::from(idle)].get(at)?, idle)));
            let round: Vec<(ReachedConfig<N>, bool)> = live.collect();
            if round.is_empty() || rounds == 0 {
                break;
            }
            rounds -= u32::from(!next.is_empty());
            for (reached, idle) in self.best(round, &slots, |(reached, _)| &reached.config) {
                self.search.count_step(meter)?;
                self.search.expand(&reached, slot, idle)?;
            }
        }
        if !self.search.leave(slot) {
            return Ok(false);
        }
        let frontier = std::mem::take(&mut self.search.frontier);
        self.search.frontier = self.best(frontier, &slots, |reached| &reached.config);
        Ok(true)
    }

    /// Returns as many of the best candidates as the beam keeps. Each cheaper candidate with the
    /// same state adds to the cost, because the next calls may need any state.
    fn best<T>(&self, all: Vec<T>, slots: &[usize], config: fn(&T) -> &Config<N>) -> Vec<T> {
        let width = 2 << self.level();
        if all.len() <= width {
            return all;
        }
        let mut all: Vec<(u64, T)> =
            all.into_iter().map(|one| (self.cost(config(&one), slots), one)).collect();
        all.sort_by_key(|(cost, _)| *cost);
        let mut cheaper: FxMap<u32, u64> = FxMap::default();
        for (cost, one) in &mut all {
            let count = cheaper.entry(config(one).state).or_default();
            *cost += STATE_REPEATED * *count / width as u64;
            *count += 1;
        }
        all.sort_by_key(|(cost, _)| *cost);
        all.into_iter().take(width).map(|(_, one)| one).collect()
    }

    /// Estimates how hard it is to continue from a configuration. `slots` are ordered by deadline.
    /// A call that is due is a debt, the worse the sooner it completes. A call that is spent can no
    /// longer help another one, which is the worse the longer it could have waited.
    fn cost(&self, config: &Config<N>, slots: &[usize]) -> u64 {
        let mut cost = CRASHED_USED * u64::from(self.search.used.total(config.used));
        for (rank, slot) in (0..).zip(slots) {
            cost += match (config.done.has(*slot), self.search.slots.observers.has(*slot)) {
                (true, true) => 0,
                (true, false) => SPENT * rank / slots.len() as u64,
                (false, true) => OBSERVER_DUE * 4 / (rank + 4),
                (false, false) if config.optional.has(*slot) => 0,
                (false, false) => UPDATE_DUE * 4 / (rank + 4),
            };
        }
        match self.dead_ends {
            0 => cost,
            attempt => cost + FxBuildHasher.hash_one((attempt, config)) % NOISE,
        }
    }
}
