//! The search: follows every possible course of the history, from one completion to the next.
//!
//! It is the just-in-time linearization of Lowe, "Testing for linearizability" (2016). A
//! *configuration* is a state together with the set of open calls that have already taken effect.
//! It only has to change when a call completes that has not taken effect yet. Then open calls are
//! placed, in every order, until this call is among them. If no configuration survives a
//! completion, there is no linearization, and the prefix up to this completion is the shortest
//! one without a linearization.
//!
//! For example, let `write 1`, `write 2` and a read that returns 1 be open. When the read
//! completes, `write 1` must have taken effect, with or without `write 2` before it. If a later
//! read returns 2, only the configuration in which `write 2` can still take effect survives.
//!
//! Several techniques keep the set of configurations small:
//! - Open calls are kept in recycled slots, so a set of them fits into one or a few machine
//!   words.
//! - Crashed calls without a deadline never have to be placed. They are kept outside the slots, as
//!   a count per class of equal calls, and are placed only on the way to a completion. A
//!   configuration that used fewer of them *dominates* one that used more. It also dominates one
//!   that used a stronger call in place of a weaker one, such as a write in place of a
//!   compare-and-set. Configurations that used fewer crashed calls are expanded first, so most
//!   dominated ones are never examined.
//! - A call that never changes the state is placed as soon as the state permits it. This removes
//!   an obligation and costs nothing. It applies only to calls that are observers in every state:
//!   a write of the current value may be needed later as a real write.
//! - When a call overwrites the state, every other open overwriting call *may* have taken effect
//!   just before it, without a trace. It becomes optional: it no longer has to be placed, but
//!   still can be.
//! - An overwriting or crashed call is pointless if nobody observed its effect before the next
//!   call overwrote it.
//! - Of two equal open calls, the one that completes first is placed first, because they can be
//!   exchanged.
//! - States are interned, and the steps between them are cached.
//!
//! When no call is open, only states and counts of crashed calls remain, so quiet moments cut the
//! history into parts without further effort. Cost: linear in the length of the history, and in
//! the worst case exponential in the number of calls that are open at once, including crashed
//! ones (the problem is NP-complete for registers with repeated values). If the search advances
//! slowly, a [`beam`] search joins it, which can find a linearization but no violation.

mod beam;
mod bits;
mod evidence;
mod frontier;
mod slots;
mod states;
mod timeline;
mod used;

pub use evidence::{Alternative, Failure, LinearizedCall};

use super::call::Call;
use super::meter::Meter;
use super::options::Unknown;
use super::{Explanation, Outcome};
use crate::model::{Effect, Model};
use beam::Beam;
use bits::Bits;
use evidence::Trail;
use frontier::{Config, Frontier, ReachedConfig};
use slots::Slots;
use states::{Next, States, StepCache, Steps};
use timeline::{EventKind, Timeline};
use used::UsedCrashed;

/// Searches for a linearization of `calls`. `deadlines` has, by call index, the last position at
/// which a crashed call may take effect, and is empty if there are no such limits.
pub(crate) fn search<M: Model>(
    model: &M,
    calls: &[Call<M::Input, M::Output>],
    deadlines: &[Option<u64>],
    meter: &mut Meter<'_>,
    explain: bool,
) -> Explanation<M::State> {
    let timeline = Timeline::new(model, calls, deadlines);
    let (mut states, mut spare) = (States::new(model, calls), States::new(model, calls));
    let both: [&mut dyn Steps; 2] = [&mut states, &mut spare];
    let found = match timeline.most_open.div_ceil(64) {
        0 | 1 => sized::<1>(both, &timeline, meter, explain),
        2 => sized::<2>(both, &timeline, meter, explain),
        3 | 4 => sized::<4>(both, &timeline, meter, explain),
        5..=16 => sized::<16>(both, &timeline, meter, explain),
        _ => Outcome::Unknown(Unknown::Open(timeline.most_open)).into(),
    };
    let failure = found.failure.map(|it| it.map(|id| states.get(id).clone()));
    Explanation { outcome: found.outcome, failure }
}

/// Searches with sets of open calls that take `N` machine words. A violation has evidence if
/// `explain` requests it and the budget suffices.
fn sized<const N: usize>(
    [states, spare]: [&mut dyn Steps; 2],
    timeline: &Timeline,
    meter: &mut Meter<'_>,
    explain: bool,
) -> Explanation<u32> {
    match decide::<N>([states, spare], timeline, meter) {
        Err(unknown) => Outcome::Unknown(unknown).into(),
        Ok(true) => Outcome::Linearizable.into(),
        Ok(false) if !explain => Outcome::Violation.into(),
        Ok(false) => {
            // Repeat the search and record every step. This needs memory that the verdict alone
            // does not, and as many steps again.
            meter.steps_max = u64::MAX;
            let mut search = Search::<N>::new(states, timeline, true);
            let is_explained = search.run(meter, |_| u64::MAX) == Ok(Progress::DeadEnd);
            let failure = is_explained.then(|| search.explain());
            Explanation { outcome: Outcome::Violation, failure }
        }
    }
}

/// Returns whether there is a linearization. The exhaustive search works alone while it advances
/// quickly, and then takes turns with a [`Beam`].
fn decide<const N: usize>(
    [states, spare]: [&mut dyn Steps; 2],
    timeline: &Timeline,
    meter: &mut Meter<'_>,
) -> Result<bool, Unknown> {
    let mut search = Search::<N>::new(states, timeline, false);
    let (start, patience) = (meter.steps, meter.options.patience);
    let alone =
        |at: u32| start.saturating_add(patience.saturating_mul(u64::from(at) + EVENTS_FREE));
    let mut progress = search.run(meter, alone)?;
    if progress == Progress::Paused {
        let mut beam = Beam::new(Search::<N>::new(spare, timeline, false));
        let mut steps = meter.steps - start;
        while progress == Progress::Paused {
            if beam.run(meter, steps, search.at)? {
                return Ok(true);
            }
            let pause = meter.steps + TURN_STEPS;
            progress = search.run(meter, |_| pause)?;
            steps += TURN_STEPS;
        }
    }
    Ok(progress == Progress::Finished)
}

/// The exhaustive search may use the steps for this many events in advance.
const EVENTS_FREE: u64 = 64;
/// The steps of the exhaustive search in one turn.
const TURN_STEPS: u64 = 256;
/// With more configurations, each completion checks whether the time is up.
const FRONTIER_LARGE: usize = 16;
/// Trying this many classes of crashed calls counts as one more step.
const CLASSES_PER_STEP: usize = 256;

/// How far a search has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Progress {
    /// A configuration survived all events.
    Finished,
    /// No configuration survives the current event. The frontier is the one before it.
    DeadEnd,
    /// It has used the steps that it was given.
    Paused,
}

/// A search in progress. States and calls are numbers here, so it does not depend on the model.
///
/// Each [`Config`] has a `state`, the slots of the open calls that are `done` or `optional`, and
/// the crashed calls that it has `used`.
struct Search<'a, const N: usize> {
    /// All invocations, completions and deadlines, in order.
    timeline: &'a Timeline,
    /// The states that follow a call in a state.
    steps: StepCache<'a>,
    /// The sets of crashed calls that configurations have used.
    used: UsedCrashed,
    /// The calls that are open.
    slots: Slots<N>,
    /// The configurations before the current completion.
    frontier: Vec<ReachedConfig<N>>,
    /// The configurations after it, without the dominated ones.
    next: Frontier<N>,
    /// Configurations found on the way to the current completion. Those in the second set are
    /// *idle*: their last step was an overwriting or crashed call whose effect nobody has
    /// observed.
    met: [Frontier<N>; 2],
    /// The configurations in `met` that are still to be expanded: their index, and whether they
    /// are idle. Grouped by the number of crashed calls that they used beyond `least`.
    todo: Vec<Vec<(u32, bool)>>,
    /// The smallest number of crashed calls that any configuration used before this completion.
    least: u32,
    /// The steps that led to each configuration, if evidence is needed.
    trail: Option<Trail>,
    /// The event that is being processed.
    at: u32,
    /// The slot of the call that this event ends, if the search paused in the middle of it.
    paused: Option<usize>,
}

impl<'a, const N: usize> Search<'a, N> {
    fn new(steps: &'a mut dyn Steps, timeline: &'a Timeline, record: bool) -> Self {
        let start =
            Config { state: 0, used: UsedCrashed::NONE, done: Bits::EMPTY, optional: Bits::EMPTY };
        Search {
            timeline,
            steps: StepCache::new(steps),
            used: UsedCrashed::new(),
            slots: Slots::new(timeline.class_of.len()),
            frontier: vec![ReachedConfig { config: start, node: Trail::START }],
            next: Frontier::default(),
            met: [Frontier::default(), Frontier::default()],
            todo: Vec::new(),
            least: 0,
            trail: record.then(Trail::default),
            at: 0,
            paused: None,
        }
    }

    /// Processes events until the outcome is known, or until the meter has counted as many steps as
    /// `pause` returns for the current event. A later call continues from there.
    fn run(
        &mut self,
        meter: &mut Meter<'_>,
        pause: impl Fn(u32) -> u64,
    ) -> Result<Progress, Unknown> {
        while (self.at as usize) < self.timeline.events.len() {
            if let Some(slot) =
                self.paused.take().map_or_else(|| self.enter(), |at| Ok(Some(at)))?
            {
                if !self.expand_all(slot, meter, pause(self.at))? {
                    self.paused = Some(slot);
                    return Ok(Progress::Paused);
                }
                if !self.leave(slot) {
                    return Ok(Progress::DeadEnd);
                }
                self.collapse();
                // A completion that all configurations survive takes no step, but it takes time.
                if self.frontier.len() > FRONTIER_LARGE && meter.options.is_stopped() {
                    return Err(Unknown::Stopped);
                }
            }
            self.at += 1;
        }
        Ok(Progress::Finished)
    }

    /// Begins the current event. If it ends a call, returns the slot of this call, and the
    /// configurations in `todo` must be expanded until the call is placed.
    fn enter(&mut self) -> Result<Option<usize>, Unknown> {
        let (kind, call) = self.timeline.events[self.at as usize];
        if kind == EventKind::Invoke {
            self.slots.invoke(self.timeline, call);
            return Ok(None);
        }
        let slot = self.slots.slot_of(call);
        if kind == EventKind::Expire {
            // The crashed call has taken effect by now, or never will.
            for mut never in self.frontier.iter().copied() {
                never.config.done.remove(slot);
                never.config.optional.remove(slot);
                self.next.insert(never, &self.slots, &self.used);
            }
        }
        self.met.iter_mut().for_each(Frontier::clear);
        let totals = self.frontier.iter().map(|reached| self.used.total(reached.config.used));
        self.least = totals.min().unwrap_or(0);
        for index in 0..self.frontier.len() {
            let mut reached = self.frontier[index];
            self.settle(&mut reached)?;
            self.arrive(reached, slot, false);
        }
        Ok(Some(slot))
    }

    /// Expands all configurations on the way to the completion of the call in `slot`. Returns false
    /// if the meter reaches `pause` first.
    fn expand_all(
        &mut self,
        slot: usize,
        meter: &mut Meter<'_>,
        pause: u64,
    ) -> Result<bool, Unknown> {
        // No step reduces the number of crashed calls used, so a finished level gets no new
        // configurations.
        let mut level = 0;
        while level < self.todo.len() {
            while let Some((at, idle)) = self.todo[level].pop() {
                if meter.steps >= pause {
                    self.todo[level].push((at, idle));
                    return Ok(false);
                }
                // If another configuration dominates this one by now, that one is expanded
                // instead.
                let Some(reached) = self.met[usize::from(idle)].get(at) else { continue };
                self.count_step(meter)?;
                self.expand(&reached, slot, idle)?;
            }
            level += 1;
        }
        Ok(true)
    }

    /// Counts an expansion. It tries each class of crashed calls, so it may count as many steps.
    fn count_step(&self, meter: &mut Meter<'_>) -> Result<(), Unknown> {
        (0..=self.slots.crashed.len() / CLASSES_PER_STEP).try_for_each(|_| meter.step(self.bytes()))
    }

    /// Moves the frontier past the end of the call in `slot`. Returns false and keeps the frontier
    /// if no configuration survives.
    fn leave(&mut self, slot: usize) -> bool {
        if self.next.is_empty() {
            return false;
        }
        self.next.take_into(&mut self.frontier);
        self.slots.close(self.slots.call_in(slot));
        true
    }

    /// Stores a configuration. If the call in `slot` is placed, the configuration moves past the
    /// completion; otherwise it will be expanded. If the call is optional, both happen, because
    /// this is the call's last chance to have an effect.
    fn arrive(&mut self, reached: ReachedConfig<N>, slot: usize, idle: bool) {
        let done = reached.config.done.has(slot);
        if done || reached.config.optional.has(slot) {
            let mut beyond = reached;
            beyond.config.done.remove(slot);
            beyond.config.optional.remove(slot);
            self.next.insert(beyond, &self.slots, &self.used);
        }
        // An active configuration can do everything that an idle one can.
        let [active, resting] = &mut self.met;
        let new = match idle {
            _ if done => None,
            true if active.covers(&reached.config, &self.slots, &self.used) => None,
            true => resting.insert(reached, &self.slots, &self.used),
            false => active.insert(reached, &self.slots, &self.used),
        };
        if let Some(at) = new {
            let level = (self.used.total(reached.config.used) - self.least) as usize;
            if self.todo.len() <= level {
                self.todo.resize_with(level + 1, Vec::new);
            }
            self.todo[level].push((at, idle));
        }
    }

    /// Places each call that can be next.
    fn expand(&mut self, from: &ReachedConfig<N>, slot: usize, idle: bool) -> Result<(), Unknown> {
        let waiting = self.slots.all.minus(&from.config.done).minus(&self.slots.observers);
        for open in waiting.iter() {
            let overwrites = self.slots.overwriters.has(open);
            if idle && overwrites
                || self.slots.has_earlier_twin((&from.config.done, &from.config.optional), open)
            {
                continue;
            }
            let call = self.slots.call_in(open);
            for state in self.step(from.config.state, call).as_slice() {
                let mut reached = *from;
                reached.config.done.insert(open);
                reached.config.optional.remove(open);
                self.take(reached, *state, call, overwrites, slot)?;
            }
        }
        for at in 0..self.slots.crashed.len() {
            let count = self.used.count(from.config.used, at as u32) as usize;
            let Some(call) = self.slots.crashed[at].get(count).copied() else { continue };
            let overwrites = self.overwrites(call);
            if idle && overwrites {
                continue;
            }
            for state in self.step(from.config.state, call).as_slice() {
                // A crashed call that does not change the state is as good as one that never
                // happened, except that an overwriting call hides the writes before it.
                if *state == from.config.state && !overwrites {
                    continue;
                }
                let mut reached = *from;
                reached.config.used = self.used.plus(from.config.used, at as u32);
                self.take(reached, *state, call, true, slot)?;
            }
        }
        Ok(())
    }

    /// Continues to `state` after `call`, which is already marked as placed. It `needs_observer`
    /// if it is pointless unless somebody observes it before the next overwriting call.
    fn take(
        &mut self,
        mut reached: ReachedConfig<N>,
        state: u32,
        call: u32,
        needs_observer: bool,
        slot: usize,
    ) -> Result<(), Unknown> {
        reached.config.state = state;
        if let Some(trail) = &mut self.trail {
            reached.node = trail.push(reached.node, call, self.at, state);
        }
        if self.overwrites(call) {
            let hidden = self.slots.overwriters.minus(&reached.config.done);
            reached.config.optional = reached.config.optional.or(&hidden);
        }
        let observed = self.settle(&mut reached)?;
        self.arrive(reached, slot, needs_observer && !observed);
        Ok(())
    }

    /// Places every open observer that the state permits. Returns whether there was one.
    fn settle(&mut self, reached: &mut ReachedConfig<N>) -> Result<bool, Unknown> {
        let mut placed = false;
        for open in self.slots.observers.minus(&reached.config.done).iter() {
            let call = self.slots.call_in(open);
            match self.step(reached.config.state, call).as_slice() {
                [] => continue,
                [same] if *same == reached.config.state => {}
                _ => return Err(Unknown::Model(self.steps.describe(call))),
            }
            placed = true;
            reached.config.done.insert(open);
            if let Some(trail) = &mut self.trail {
                reached.node = trail.push(reached.node, call, self.at, reached.config.state);
            }
        }
        Ok(placed)
    }

    fn overwrites(&self, call: u32) -> bool {
        self.timeline.effects[self.timeline.class_of[call as usize] as usize] == Effect::Overwrites
    }

    fn step(&mut self, state: u32, call: u32) -> Next {
        self.steps.step(state, self.timeline.class_of[call as usize], call)
    }

    /// Frees what is no longer needed once only one configuration is left.
    fn collapse(&mut self) {
        let [only] = self.frontier.as_mut_slice() else { return };
        if let Some(trail) = &mut self.trail {
            trail.commit(only.node);
            only.node = Trail::START;
            return; // The trail refers to states by number.
        }
        if self.steps.bytes() > FORGET_BYTES {
            self.steps.keep(only.config.state);
            only.config.state = 0;
        }
    }

    fn bytes(&self) -> usize {
        self.steps.bytes()
            + self.used.bytes()
            + self.next.bytes()
            + self.met.iter().map(Frontier::bytes).sum::<usize>()
            + self.frontier.capacity() * size_of::<ReachedConfig<N>>()
            + self.trail.as_ref().map_or(0, Trail::bytes)
    }
}

/// When interned states and cached steps take more than this many bytes, they are dropped at the
/// next opportunity.
const FORGET_BYTES: usize = 16 << 20;
