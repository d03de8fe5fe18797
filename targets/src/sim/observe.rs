//! Invariant checks after every event, and counters of interesting states.
//!
//! A history shows a violation only if a client happens to see it. An [`Observer`] looks at the
//! nodes themselves after every step, and so finds a broken invariant where it first breaks.

use super::node_host::NodeHost;
use super::time::Nanos;
use crate::erased::downcast_ref;
use crate::node::{Effect, Input, Node, NodeId};
use std::collections::BTreeMap;

/// The state of the cluster that an observer can read.
#[derive(Debug)]
pub struct View<'a, N: Node> {
    pub(super) now: Nanos,
    pub(super) nodes: &'a [Option<N>],
    pub(super) hosts: &'a [NodeHost],
}

impl<'a, N: Node> View<'a, N> {
    /// Returns the virtual time.
    pub fn now(&self) -> Nanos {
        self.now
    }

    /// Returns the number of nodes in the cluster, running or not.
    pub fn members(&self) -> usize {
        self.hosts.len()
    }

    /// Returns a node if it is running or paused.
    pub fn node(&self, id: NodeId) -> Option<&'a N> {
        self.nodes.get(usize::from(id.0).checked_sub(1)?)?.as_ref()
    }

    /// Returns all running and paused nodes, in ascending order.
    pub fn nodes(&self) -> impl Iterator<Item = (NodeId, &'a N)> {
        (1..).zip(self.nodes).filter_map(|(id, node)| Some((NodeId(id), node.as_ref()?)))
    }

    /// Returns the durable records of a node's journal.
    pub fn journal(&self, id: NodeId) -> impl DoubleEndedIterator<Item = &'a N::Record> + Clone {
        let host = usize::from(id.0).checked_sub(1).and_then(|index| self.hosts.get(index));
        host.map_or(&[][..], |host| host.disk.durable())
            .iter()
            .map(|record| downcast_ref(&**record))
    }
}

/// An event of a node.
#[derive(Debug)]
pub enum NodeEvent<'a, N: Node> {
    /// The node handled an input, with these effects.
    Stepped(&'a [Effect<N>]),
    /// The node has booted; its first step comes next.
    Booted,
    /// The node died.
    Died,
}

/// A violated property, with the details.
pub type Broken = (&'static str, String);
/// The result of a check. The simulator adds the time to an error.
pub type Checked = Result<(), Broken>;

/// Returns a function that adds the name of a property to the details of its violation.
pub(crate) fn violation(property: &'static str) -> impl Fn(String) -> Broken {
    move |detail| (property, detail)
}

/// A check that runs before and after every step of a node.
pub trait Observer<N: Node>: 'static {
    /// Called before `node` handles `input`.
    fn before(&mut self, view: &View<'_, N>, node: NodeId, input: &Input<N>) {
        let _ = (view, node, input);
    }

    /// Called after an event of `node`. An error ends the run.
    fn after(&mut self, view: &View<'_, N>, node: NodeId, event: &NodeEvent<'_, N>) -> Checked {
        let _ = (view, node, event);
        Ok(())
    }

    /// Returns how often interesting states were reached.
    fn coverage(&self) -> CoverageCounters {
        CoverageCounters::default()
    }
}

/// An observer that does nothing.
impl<N: Node> Observer<N> for () {}

/// Coverage counters: how often interesting states were reached. An invariant that is never put to
/// the test proves nothing, so all states that matter are declared, and reported even if their
/// count is 0.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
#[serde(transparent)]
pub struct CoverageCounters(BTreeMap<&'static str, u64>);

impl CoverageCounters {
    /// Returns these counters, together with those of `names` that are still at zero.
    #[must_use]
    pub fn with(&self, names: &[&'static str]) -> CoverageCounters {
        let mut all = CoverageCounters(names.iter().map(|name| (*name, 0)).collect());
        all.merge(self);
        all
    }

    /// Increments the counter of a state.
    pub fn hit(&mut self, name: &'static str) {
        *self.0.entry(name).or_default() += 1;
    }

    /// Returns how often a state was reached.
    #[must_use]
    pub fn count(&self, name: &str) -> u64 {
        self.0.get(name).copied().unwrap_or(0)
    }

    /// Returns the states that were never reached.
    pub fn never(&self) -> impl Iterator<Item = &'static str> {
        self.0.iter().filter(|(_, count)| **count == 0).map(|(name, _)| *name)
    }

    /// Returns all counters in the order of their names.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, u64)> {
        self.0.iter().map(|(name, count)| (*name, *count))
    }

    /// Adds the counters of another run.
    pub fn merge(&mut self, other: &CoverageCounters) {
        for (name, count) in other.iter() {
            *self.0.entry(name).or_default() += count;
        }
    }
}
