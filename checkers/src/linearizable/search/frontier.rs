//! Configurations, and sets of configurations in which none dominates another.

use super::bits::Bits;
use super::slots::Slots;
use super::used::UsedCrashed;
use crate::{FxMap, FxSet};

/// One possible course of the history so far.
///
/// Each open call that will complete is in one of three conditions: *due* (not yet placed),
/// *done* (placed), or *optional*. An optional call can be assumed to have taken effect at some
/// earlier moment and to have been overwritten at once, but it can also still take effect.
/// Optional is at least as good as the other two.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Config<const N: usize> {
    /// The number of the current state.
    pub(super) state: u32,
    /// The number of the crashed calls used, in [`UsedCrashed`].
    pub(super) used: u32,
    /// Slots of open calls that are done.
    pub(super) done: Bits<N>,
    /// Slots of open calls that are optional.
    pub(super) optional: Bits<N>,
}

/// A configuration with the step that led to it, if steps are recorded.
#[derive(Clone, Copy, Debug)]
pub(super) struct ReachedConfig<const N: usize> {
    pub(super) config: Config<N>,
    pub(super) node: u32,
}

/// The number of configurations with the same state that a new one is compared with. More
/// comparisons would find more dominated configurations, but cost quadratic time if few are
/// dominated.
const COMPARED_MAX: usize = 256;

/// The parts of a configuration that determine whether it dominates another with the same state.
#[derive(Clone, Copy)]
struct DominanceKey<const N: usize> {
    /// The number of crashed calls used.
    total: u32,
    used: u32,
    /// The calls that no longer have to be placed.
    placed: Bits<N>,
    /// The calls that can no longer take effect. Observers are not included: placing one is pure
    /// gain, because it was an obligation and not a resource.
    spent: Bits<N>,
}

impl<const N: usize> DominanceKey<N> {
    fn of(config: &Config<N>, slots: &Slots<N>, used: &UsedCrashed) -> Self {
        DominanceKey {
            total: used.total(config.used),
            used: config.used,
            placed: config.done.or(&config.optional),
            spent: config.done.minus(&slots.observers),
        }
    }

    /// Returns whether every continuation of `other` is also possible from this one. The cheapest
    /// tests come first.
    fn dominates(&self, other: &Self, slots: &Slots<N>, used: &UsedCrashed) -> bool {
        self.total <= other.total
            && other.placed.within(&self.placed)
            && self.spent.within(&other.spent)
            && used.within(self.used, other.used, &slots.replacements)
    }
}

/// The configurations after an event, without those that another one dominates.
#[derive(Default)]
pub(super) struct Frontier<const N: usize> {
    reached: Vec<Option<ReachedConfig<N>>>,
    known: FxSet<Config<N>>,
    /// The index of the bucket of each state.
    by_state: FxMap<u32, u32>,
    /// The configurations of each state, with their indices in `reached`. Unused buckets are
    /// empty, and are kept for their memory.
    buckets: Vec<Vec<(DominanceKey<N>, u32)>>,
}

impl<const N: usize> Frontier<N> {
    /// Adds a configuration unless it is already present or dominated. Returns its index if it
    /// was added.
    pub(super) fn insert(
        &mut self,
        new: ReachedConfig<N>,
        slots: &Slots<N>,
        used: &UsedCrashed,
    ) -> Option<u32> {
        if !self.known.insert(new.config) {
            return None;
        }
        let fresh = self.by_state.len() as u32;
        let bucket = *self.by_state.entry(new.config.state).or_insert(fresh) as usize;
        if bucket == self.buckets.len() {
            self.buckets.push(Vec::new());
        }
        let bucket = &mut self.buckets[bucket];
        let key = DominanceKey::of(&new.config, slots, used);
        let from = bucket.len().saturating_sub(COMPARED_MAX);
        let mut dead = false;
        for (old, at) in &bucket[from..] {
            if old.dominates(&key, slots, used) {
                return None;
            }
            if key.dominates(old, slots, used) {
                self.reached[*at as usize] = None;
                dead = true;
            }
        }
        if dead {
            bucket.retain(|(_, at)| self.reached[*at as usize].is_some());
        }
        let at = self.reached.len() as u32;
        bucket.push((key, at));
        self.reached.push(Some(new));
        Some(at)
    }

    /// Returns the configuration that was added at this index, unless another one dominates it by
    /// now.
    pub(super) fn get(&self, at: u32) -> Option<ReachedConfig<N>> {
        self.reached[at as usize]
    }

    /// Returns whether the set contains this configuration or one that dominates it.
    pub(super) fn covers(&self, config: &Config<N>, slots: &Slots<N>, used: &UsedCrashed) -> bool {
        if self.known.contains(config) {
            return true;
        }
        let Some(bucket) = self.by_state.get(&config.state) else { return false };
        let bucket = &self.buckets[*bucket as usize];
        let from = bucket.len().saturating_sub(COMPARED_MAX);
        let key = DominanceKey::of(config, slots, used);
        bucket[from..].iter().any(|(old, _)| old.dominates(&key, slots, used))
    }

    /// Returns the approximate number of bytes used.
    pub(super) fn bytes(&self) -> usize {
        self.known.capacity() * size_of::<Config<N>>()
            + self.reached.capacity()
                * (size_of::<ReachedConfig<N>>() + size_of::<(DominanceKey<N>, u32)>())
            + self.buckets.capacity() * 24
    }

    pub(super) fn is_empty(&self) -> bool {
        self.known.is_empty()
    }

    /// Moves all configurations to `out` and leaves this set empty.
    pub(super) fn take_into(&mut self, out: &mut Vec<ReachedConfig<N>>) {
        out.clear();
        out.extend(self.reached.drain(..).flatten());
        self.clear();
    }

    pub(super) fn clear(&mut self) {
        if !self.known.is_empty() {
            self.reached.clear();
            self.known.clear();
            let in_use = self.by_state.len();
            self.buckets[..in_use].iter_mut().for_each(Vec::clear);
            self.by_state.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn optional_calls_dominate_due_and_done_ones() {
        let used = UsedCrashed::new();
        let bit = |at: usize| {
            let mut bits = Bits::<1>::EMPTY;
            bits.insert(at);
            bits
        };
        let config = |done, optional| Config { state: 0, used: UsedCrashed::NONE, done, optional };
        let due = config(Bits::EMPTY, Bits::EMPTY);
        let done = config(bit(3), Bits::EMPTY);
        let optional = config(Bits::EMPTY, bit(3));
        let mut slots = Slots::new(0);
        let check = |a: &Config<1>, b: &Config<1>, slots: &_| {
            let key = |config| DominanceKey::of(config, slots, &used);
            key(a).dominates(&key(b), slots, &used)
        };
        assert!(check(&optional, &due, &slots) && check(&optional, &done, &slots));
        assert!(!check(&done, &due, &slots) && !check(&due, &done, &slots));
        slots.observers = bit(3);
        assert!(check(&done, &due, &slots) && !check(&due, &done, &slots));
    }
}
