//! Evidence of the search for a history that cannot be linearized.

use super::timeline::EventKind;
use super::{ReachedConfig, Search};
use crate::FxSet;
use std::iter::successors;

/// The reason why there is no linearization: the first completion that no configuration survives.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure<S> {
    /// The index of the call that could not be placed. The prefix that ends with its completion
    /// is the shortest that fails, given the results that the calls still open will return.
    pub call: usize,
    /// A linearization of all calls that completed before. It can also contain calls that were
    /// still open.
    pub order: Vec<LinearizedCall<S>>,
    /// The possible states just before the completion, each with the reason why it is a dead end.
    /// At most 16 are listed.
    pub alternatives: Vec<Alternative<S>>,
    /// The number of configurations just before the completion, after pruning.
    pub configurations: usize,
}

impl<S> Failure<S> {
    /// Replaces each state.
    pub(crate) fn map<T>(self, state: impl Fn(S) -> T) -> Failure<T> {
        let placed =
            |it: LinearizedCall<S>| LinearizedCall { call: it.call, state: state(it.state) };
        let alternative = |Alternative { state: old, possible, impossible }| Alternative {
            state: state(old),
            possible,
            impossible,
        };
        Failure {
            call: self.call,
            order: self.order.into_iter().map(placed).collect(),
            alternatives: self.alternatives.into_iter().map(alternative).collect(),
            configurations: self.configurations,
        }
    }
}

/// A call in a linearization, with the state after it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinearizedCall<S> {
    /// The index of the call.
    pub call: usize,
    /// The state after it.
    pub state: S,
}

/// A state that was possible just before the failing completion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alternative<S> {
    /// The state. The failing call is impossible in it.
    pub state: S,
    /// Open calls that could have taken effect in this state. None of them leads to a state in
    /// which the failing call is possible, alone or with others in any order.
    pub possible: Vec<usize>,
    /// Open calls that could not take effect in this state.
    pub impossible: Vec<usize>,
}

/// The maximum number of alternatives listed.
pub(super) const ALTERNATIVES_MAX: usize = 16;

/// A step that led to a configuration.
#[derive(Clone, Copy)]
struct Node {
    parent: u32,
    call: u32,
    /// The event at which the call was placed.
    at: u32,
    state: u32,
}

/// The steps that led to every configuration, as a tree. The part common to all is stored
/// separately.
#[derive(Default)]
pub(super) struct Trail {
    nodes: Vec<Node>,
    /// The steps common to all configurations.
    trunk: Vec<Node>,
}

impl Trail {
    /// The node from which all configurations start.
    pub(super) const START: u32 = u32::MAX;

    pub(super) fn push(&mut self, parent: u32, call: u32, at: u32, state: u32) -> u32 {
        self.nodes.push(Node { parent, call, at, state });
        self.nodes.len() as u32 - 1
    }

    /// Makes the path to `node` the trunk and drops all other paths.
    pub(super) fn commit(&mut self, node: u32) {
        self.trunk.extend(self.path(node));
        self.nodes.clear();
    }

    pub(super) fn bytes(&self) -> usize {
        (self.nodes.capacity() + self.trunk.capacity()) * size_of::<Node>()
    }

    fn path(&self, node: u32) -> Vec<Node> {
        let get = |node: u32| self.nodes.get(node as usize).copied();
        let mut path: Vec<Node> = successors(get(node), |step| get(step.parent)).collect();
        path.reverse();
        path
    }
}

impl<const N: usize> Search<'_, N> {
    /// Returns the evidence after no configuration survived the current event.
    pub(super) fn explain(&mut self) -> Failure<u32> {
        let at = self.at as usize;
        let call = self.timeline.events[at].1 as usize;
        let frontier = std::mem::take(&mut self.frontier);
        let mut path = Vec::new();
        if let (Some(trail), Some(reached)) = (&self.trail, frontier.first()) {
            path.clone_from(&trail.trunk);
            path.extend(trail.path(reached.node));
        }
        let order = self.with_hidden(path, at);
        let mut shown = FxSet::default();
        let distinct = frontier.iter().filter(|reached| shown.insert(reached.config.state));
        let alternatives = distinct.take(ALTERNATIVES_MAX).map(|it| self.alternative(it)).collect();
        Failure { call, order, alternatives, configurations: frontier.len() }
    }

    fn alternative(&mut self, reached: &ReachedConfig<N>) -> Alternative<u32> {
        let config = reached.config;
        let waiting = self.slots.all.minus(&config.done);
        let mut open: Vec<u32> = waiting.iter().map(|slot| self.slots.call_in(slot)).collect();
        for at in 0..self.slots.crashed.len() {
            let taken = self.used.count(config.used, at as u32) as usize;
            open.extend(self.slots.crashed[at].get(taken));
        }
        open.sort_unstable();
        let fits = |call: &usize| !self.step(config.state, *call as u32).as_slice().is_empty();
        let (possible, impossible) = open.into_iter().map(|call| call as usize).partition(fits);
        Alternative { state: config.state, possible, impossible }
    }

    /// Returns the steps of `path`, and before each overwriting one the calls that it hid: those
    /// that completed while they were optional.
    fn with_hidden(&mut self, path: Vec<Node>, end: usize) -> Vec<LinearizedCall<u32>> {
        let mut placed = vec![false; self.timeline.class_of.len()];
        for node in &path {
            placed[node.call as usize] = true;
        }
        let mut invoked = vec![0u32; self.timeline.class_of.len()];
        let mut hidden: Vec<(u32, u32)> = Vec::new();
        for (at, (kind, call)) in self.timeline.events[..end].iter().enumerate() {
            match kind {
                EventKind::Invoke => invoked[*call as usize] = at as u32,
                EventKind::Return if !placed[*call as usize] => {
                    hidden.push((invoked[*call as usize], *call));
                }
                EventKind::Return | EventKind::Expire => {}
            }
        }
        hidden.sort_unstable();
        let mut hidden = hidden.into_iter().peekable();
        let mut order = Vec::with_capacity(path.len());
        let mut before = 0;
        for node in path {
            if self.overwrites(node.call) {
                while let Some((_, call)) = hidden.next_if(|(invoked, _)| *invoked < node.at) {
                    before = self.step(before, call).as_slice().first().copied().unwrap_or(before);
                    order.push(LinearizedCall { call: call as usize, state: before });
                }
            }
            before = node.state;
            order.push(LinearizedCall { call: node.call as usize, state: before });
        }
        order
    }
}
