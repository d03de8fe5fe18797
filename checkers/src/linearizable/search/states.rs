//! Interned states, identified by small numbers, and a cache of the steps between them.

use crate::grouped::distinct;
use crate::linearizable::call::Call;
use crate::model::Model;
use hashbrown::{HashMap, HashTable};
use rustc_hash::FxBuildHasher;
use std::hash::BuildHasher;

/// The states that can follow a step.
#[derive(Clone, Debug)]
pub(super) enum Next {
    /// The step is impossible.
    Nothing,
    One(u32),
    Many(Box<[u32]>),
}

impl Next {
    pub(super) fn as_slice(&self) -> &[u32] {
        match self {
            Next::Nothing => &[],
            Next::One(state) => std::slice::from_ref(state),
            Next::Many(states) => states,
        }
    }
}

/// The numbered states of a model, and the steps between them. This trait hides the model's
/// types, so that the search is compiled only once.
pub(super) trait Steps {
    /// Drops all states and starts with the initial one, as number 0.
    fn start(&mut self);

    /// Drops all states but this one, which becomes number 0.
    fn keep(&mut self, state: u32);

    /// Returns the possible states after a call in this state.
    fn after(&mut self, state: u32, call: u32) -> Vec<u32>;

    /// Returns the approximate number of bytes used.
    fn bytes(&self) -> usize;

    /// Describes a call, for error messages.
    fn describe(&self, call: u32) -> String;
}

/// All states seen so far, without duplicates.
pub(super) struct States<'a, M: Model> {
    model: &'a M,
    calls: &'a [Call<M::Input, M::Output>],
    list: Vec<M::State>,
    index: HashTable<u32>,
    /// The size of the states themselves, as reported by the model.
    state_bytes: usize,
}

impl<'a, M: Model> States<'a, M> {
    pub(super) fn new(model: &'a M, calls: &'a [Call<M::Input, M::Output>]) -> Self {
        States { model, calls, list: Vec::new(), index: HashTable::new(), state_bytes: 0 }
    }

    pub(super) fn get(&self, id: u32) -> &M::State {
        &self.list[id as usize]
    }

    fn intern(&mut self, state: M::State) -> u32 {
        let hash = FxBuildHasher.hash_one(&state);
        if let Some(id) = self.index.find(hash, |id| self.list[*id as usize] == state) {
            return *id;
        }
        let id = self.list.len() as u32;
        self.state_bytes += self.model.state_bytes(&state);
        self.list.push(state);
        self.index.insert_unique(hash, id, |id| FxBuildHasher.hash_one(&self.list[*id as usize]));
        id
    }

    fn only(&mut self, state: M::State) {
        *self = States::new(self.model, self.calls);
        self.intern(state);
    }
}

impl<M: Model> Steps for States<'_, M> {
    fn start(&mut self) {
        self.only(self.model.initial());
    }

    fn keep(&mut self, state: u32) {
        self.only(self.get(state).clone());
    }

    fn after(&mut self, state: u32, call: u32) -> Vec<u32> {
        let Call { input, output, .. } = &self.calls[call as usize];
        let after = self.model.step(self.get(state), input, output.as_ref());
        after.into_iter().map(|state| self.intern(state)).collect()
    }

    fn bytes(&self) -> usize {
        self.state_bytes + self.list.len() * 12
    }

    fn describe(&self, call: u32) -> String {
        let Call { input, output, .. } = &self.calls[call as usize];
        format!("{input:?} {output:?}")
    }
}

/// A cache of steps, by state and class of calls.
pub(super) struct StepCache<'a> {
    steps: &'a mut dyn Steps,
    known: HashMap<(u32, u32), Next, FxBuildHasher>,
}

impl<'a> StepCache<'a> {
    pub(super) fn new(steps: &'a mut dyn Steps) -> Self {
        steps.start();
        StepCache { steps, known: HashMap::default() }
    }

    /// Returns the approximate number of bytes used.
    pub(super) fn bytes(&self) -> usize {
        self.steps.bytes() + self.known.capacity() * 32
    }

    /// Drops all states but this one, which becomes number 0.
    pub(super) fn keep(&mut self, state: u32) {
        self.steps.keep(state);
        self.known = HashMap::default();
    }

    /// Returns the possible states after `call`, which belongs to `class`, in `state`.
    pub(super) fn step(&mut self, state: u32, class: u32, call: u32) -> Next {
        if let Some(next) = self.known.get(&(state, class)) {
            return next.clone();
        }
        let ids = distinct(self.steps.after(state, call));
        let next = match ids.as_slice() {
            [] => Next::Nothing,
            [one] => Next::One(*one),
            _ => Next::Many(ids.into()),
        };
        self.known.insert((state, class), next.clone());
        next
    }

    pub(super) fn describe(&self, call: u32) -> String {
        self.steps.describe(call)
    }
}
