//! The view of one process: the operations that must come before each of its own, closed under
//! the demands that follow from them. [`views`](super::views) explains why this suffices.

mod cycles;

use super::derived::{self, Contradiction, Demand};
use super::views::Views;
use crate::transactions::registers::{INITIAL, Node};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The view of one process while it is computed.
pub(super) struct View<'v, 'r, 't> {
    pub(super) views: &'v Views<'r, 't>,
    pub(super) nodes: Range<Node>,
    own: usize,
    /// For each operation of the process, how many operations of each session come before it.
    rows: Vec<u32>,
    /// For each write, the writes that must come before it.
    sources: BTreeMap<Node, Vec<Node>>,
    /// All demands, in the order in which they were found.
    demands: Vec<Demand>,
    /// Operations whose rows have grown since they were last examined.
    dirty: BTreeSet<u32>,
}

/// The number of operations examined between two calls of `stop`.
const STOP_CHECK_INTERVAL: usize = 1 << 12;

impl<'v, 'r, 't> View<'v, 'r, 't> {
    pub(super) fn new(views: &'v Views<'r, 't>, session: u32) -> Self {
        let registers = views.registers;
        let nodes = registers.session_nodes(session);
        let (width, own) = (views.width(), session as usize - 1);
        let mut rows = Vec::with_capacity(nodes.len() * width);
        let mut row = vec![0_u32; width];
        for (at, node) in nodes.clone().enumerate() {
            if let Some(pasts) = &views.pasts {
                rows.extend(pasts.all(node).take(width));
                rows[at * width + own] = at as u32;
                continue;
            }
            let writers = registers.reads(node).iter().filter_map(|read| read.writer());
            for writer in writers.filter(|writer| *writer != INITIAL) {
                let count = &mut row[views.slot(writer)];
                *count = (*count).max(registers.position(writer) + 1);
            }
            // If a later operation of the process must come before this one, there is a cycle. It
            // is found when the row is used.
            row[own] = row[own].max(at as u32);
            rows.extend_from_slice(&row);
        }
        let dirty = (0..nodes.len() as u32).collect();
        View { views, nodes, own, rows, sources: BTreeMap::new(), demands: Vec::new(), dirty }
    }

    /// Returns whether the process has no valid view; `None` if stopped before that is known.
    pub(super) fn refute(mut self, stop: &dyn Fn() -> bool) -> Option<bool> {
        self.conclude(stop).map_or(Some(true), |is_done| is_done.then_some(false))
    }

    /// Returns the operations because of which the process has no valid view.
    pub(super) fn causes(mut self) -> BTreeSet<Node> {
        let Err(contradiction) = self.conclude(&|| false) else { return BTreeSet::new() };
        derived::causes(&self.demands, self.views, self.own as u32 + 1, &contradiction)
    }

    /// Derives all demands and checks that they form no cycle. Returns `false` if stopped.
    fn conclude(&mut self, stop: &dyn Fn() -> bool) -> Result<bool, Contradiction> {
        let mut examined = 0;
        while let Some(at) = self.dirty.pop_first() {
            self.examine(at as usize)?;
            examined += 1;
            if examined % STOP_CHECK_INTERVAL == 0 && stop() {
                return Ok(false);
            }
        }
        cycles::among(self).map_or(Ok(true), Err)
    }

    fn count(&self, at: usize, slot: usize) -> u32 {
        self.rows[at * self.views.width() + slot]
    }

    /// Returns the index of the first operation of the process that comes after `node`, or the
    /// number of its operations if none does.
    pub(super) fn entry(&self, node: Node) -> usize {
        if self.nodes.contains(&node) {
            return (node - self.nodes.start) as usize + 1;
        }
        let (slot, position) = (self.views.slot(node), self.views.registers.position(node));
        let is_unseen = |after: usize| Some(self.count(after - 1, slot) <= position);
        crate::bisection::last_fitting(0..self.nodes.len() + 1, is_unseen).unwrap_or_default()
    }

    /// Derives the demands of the read at this index.
    fn examine(&mut self, at: usize) -> Result<(), Contradiction> {
        let views = self.views;
        let reader = self.nodes.start + at as Node;
        if self.count(at, self.own) > at as u32 {
            return Err(Contradiction::Cycle(vec![reader]));
        }
        for read in views.registers.reads(reader) {
            let Some(source) = read.writer() else { continue };
            for &(slot, writers) in views.writers.of(read.key) {
                let seen = views.first(slot) + self.count(at, slot);
                let Some(last) = writers.partition_point(|node| *node < seen).checked_sub(1) else {
                    continue;
                };
                if writers[last] != source {
                    self.demand(writers[last], source, reader)?;
                }
            }
        }
        Ok(())
    }

    /// Adds a demand: `from` must come before `to`, because `reader` saw `to` but comes after
    /// `from`.
    fn demand(&mut self, from: Node, to: Node, reader: Node) -> Result<(), Contradiction> {
        let views = self.views;
        if to == INITIAL {
            return Err(Contradiction::Initial { from, reader });
        }
        let position = views.registers.position(from);
        let slot = views.slot(from);
        let own = self.nodes.contains(&to).then(|| (to - self.nodes.start) as usize);
        let known = match own {
            Some(place) => self.count(place, slot) > position,
            None => views.before(from, to),
        };
        if known || self.sources.get(&to).is_some_and(|sources| sources.contains(&from)) {
            return Ok(());
        }
        self.demands.push(Demand { from, to, reader });
        if views.before(to, from) {
            return Err(Contradiction::Cycle(vec![to, from]));
        }
        self.sources.entry(to).or_default().push(from);
        let begin = own.unwrap_or_else(|| self.entry(to));
        self.raise(begin, slot, position + 1)
    }

    /// Puts the first `count` operations of a session, with everything before them, before the
    /// operation at `place` and so before all later ones.
    fn raise(&mut self, place: usize, slot: usize, count: u32) -> Result<(), Contradiction> {
        let width = self.views.width();
        let mut wanted = vec![(slot, count)];
        for at in place..self.nodes.len() {
            if !self.include(at, &mut wanted)? {
                break;
            }
            self.dirty.insert(at as u32);
            if at + 1 < self.nodes.len() {
                // The next row must include everything that this one does.
                let (here, next) = self.rows[at * width..(at + 2) * width].split_at(width);
                let more =
                    here.iter().zip(next).enumerate().filter(|(_, (here, next))| here > next);
                wanted.extend(more.map(|(slot, (here, _))| (slot, *here)));
            }
        }
        Ok(())
    }

    /// Adds everything in `wanted` to a row. Returns whether the row grew.
    fn include(
        &mut self,
        at: usize,
        wanted: &mut Vec<(usize, u32)>,
    ) -> Result<bool, Contradiction> {
        let views = self.views;
        let width = views.width();
        let mut grew = false;
        while let Some((slot, count)) = wanted.pop() {
            let known = self.rows[at * width + slot];
            if known >= count {
                continue;
            }
            let last = views.first(slot) + count - 1;
            if slot == self.own && count > at as u32 {
                return Err(Contradiction::Cycle(vec![last, self.nodes.start + at as Node]));
            }
            self.rows[at * width + slot] = count;
            grew = true;
            let row = &self.rows[at * width..(at + 1) * width];
            if let Some(pasts) = &views.pasts {
                let more = pasts.all(last).zip(row).enumerate();
                let more = more.filter(|(_, (new, old))| new > *old);
                wanted.extend(more.map(|(slot, (new, _))| (slot, new)));
            }
            let sources = self.sources.range(views.first(slot) + known..=last).flat_map(|it| it.1);
            wanted.extend(sources.map(|s| (views.slot(*s), views.registers.position(*s) + 1)));
        }
        Ok(grew)
    }
}
