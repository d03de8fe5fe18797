//! A map of objects of the same kind.

use super::{Effect, Model};
use rustc_hash::FxBuildHasher;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::hash::{BuildHasher, Hash};
use std::marker::PhantomData;

/// A map of objects of the same kind, one for each key. An object that was never used is in its
/// initial state. Inputs are `(key, input)`. Keys are checked separately.
///
/// ```
/// use quorate_checkers::linearizable::{Call, is_linearizable};
/// use quorate_checkers::model::{Map, Membership, MembershipInput::*, MembershipOutput::*};
///
/// let add = |key, at| Call::new(0, (key, Add), at, Absent, at + 1);
/// assert!(is_linearizable(&Map::of(Membership), &[add('a', 0), add('b', 2)]));
/// assert!(!is_linearizable(&Map::of(Membership), &[add('a', 0), add('b', 2), add('a', 4)]));
/// ```
#[derive(Clone, Debug)]
pub struct Map<K, M> {
    each: M,
    keys: PhantomData<fn(K)>,
}

impl<K, M> Map<K, M> {
    /// Returns a map in which every key has an object like `each`.
    pub fn of(each: M) -> Map<K, M> {
        Map { each, keys: PhantomData }
    }
}

impl<K, M> Model for Map<K, M>
where
    K: Clone + Ord + Hash + Debug + Send + Sync,
    M: Model,
{
    type State = BTreeMap<K, M::State>;
    type Input = (K, M::Input);
    type Output = M::Output;
    type Next = Vec<Self::State>;

    fn initial(&self) -> Self::State {
        BTreeMap::new()
    }

    fn step(
        &self,
        state: &Self::State,
        (key, input): &(K, M::Input),
        output: Option<&M::Output>,
    ) -> Vec<Self::State> {
        let initial = self.each.initial();
        let before = state.get(key).unwrap_or(&initial);
        self.each
            .step(before, input, output)
            .into_iter()
            .map(|after| {
                let mut map = state.clone();
                // An absent object is in its initial state, so both must compare equal.
                if after == initial {
                    map.remove(key);
                } else {
                    map.insert(key.clone(), after);
                }
                map
            })
            .collect()
    }

    fn effect(&self, (_, input): &(K, M::Input), output: Option<&M::Output>) -> Effect {
        match self.each.effect(input, output) {
            // Overwriting one key does not change the others.
            Effect::Overwrites => Effect::Updates,
            other => other,
        }
    }

    fn state_bytes(&self, state: &Self::State) -> usize {
        // A node of the tree has room for 11 entries.
        let tree = state.len().next_multiple_of(11) * size_of::<(K, M::State)>();
        tree + state.values().map(|one| self.each.state_bytes(one)).sum::<usize>()
    }

    fn object(&self, (key, _): &(K, M::Input)) -> u64 {
        FxBuildHasher.hash_one(key)
    }
}
