//! Builds a first order for the search with a simple greedy algorithm.
//!
//! Points are placed in the order in which their last predecessor was placed, so that sessions
//! advance together as they did in the run. A transaction that would overwrite a value which
//! others have yet to read waits for them. If all transactions wait, the one that has waited
//! longest is placed. A transaction without reads begins just before it ends, so that it overlaps
//! with as few others as possible.

use super::problem::{Point, Problem};
use crate::FxSet;
use crate::transactions::registers::{INITIAL, Node};
use crate::transactions::stop::Stop;
use std::cell::LazyCell;
use std::collections::VecDeque;

struct Greedy<'a, 'r, 't> {
    problem: &'a Problem<'r, 't>,
    /// For each point the number of predecessors that have not been placed yet.
    missing: Vec<u32>,
    out: Vec<Vec<Point>>,
    ready: VecDeque<Point>,
    /// Points in the order in which they first became ready, and whether each waits for readers.
    arrivals: VecDeque<Point>,
    is_waiting: Vec<bool>,
    /// For each key its current writer, and the number of transactions that have yet to read it.
    current: Vec<(Node, u32)>,
    /// For each key the points that wait for its readers.
    watchers: Vec<Vec<Point>>,
    order: Vec<Point>,
}

/// Returns an order of all points that agrees with the links, which must be acyclic.
pub(super) fn order(problem: &Problem<'_, '_>, stop: &Stop<'_>) -> Vec<Point> {
    let mut missing = vec![0; problem.points()];
    let mut out = vec![Vec::new(); problem.points()];
    for link in &problem.links {
        missing[link.to as usize] += 1;
        out[link.from as usize].push(link.to);
    }
    let ready = (0..problem.points() as Point).filter(|point| missing[*point as usize] == 0);
    let mut greedy = Greedy {
        ready: ready.clone().collect(),
        arrivals: ready.collect(),
        missing,
        out,
        is_waiting: vec![false; problem.points()],
        current: (0..problem.registers.keys() as u32)
            .map(|key| version(problem, INITIAL, key))
            .collect(),
        watchers: vec![Vec::new(); problem.registers.keys()],
        order: Vec::with_capacity(problem.points()),
        problem,
    };
    greedy.run(stop);
    greedy.order
}

/// Returns a writer of a key with the number of its readers.
fn version(problem: &Problem<'_, '_>, writer: Node, key: u32) -> (Node, u32) {
    let slot = problem.registers.slot(writer, key);
    (writer, slot.map_or(0, |slot| problem.readers[slot].len() as u32))
}

impl Greedy<'_, '_, '_> {
    /// Places all points. After `stop`, none waits any more.
    fn run(&mut self, stop: &Stop<'_>) {
        loop {
            if let Some(point) = self.ready.pop_front() {
                match self.hindrance(point).filter(|_| !stop.after(1)) {
                    Some(key) => {
                        self.watchers[key as usize].push(point);
                        self.is_waiting[point as usize] = true;
                    }
                    None => self.take(point),
                }
            } else if let Some(point) = self.arrivals.pop_front() {
                if std::mem::take(&mut self.is_waiting[point as usize]) {
                    self.take(point);
                }
            } else {
                break;
            }
        }
    }

    /// Returns a key that the point would overwrite while others have yet to read it.
    fn hindrance(&self, point: Point) -> Option<u32> {
        let node = self.problem.node(point).filter(|node| self.problem.end(*node) == point)?;
        let writes = self.problem.registers.writes(node).iter();
        let reads = self.problem.registers.reads(node).iter().map(|read| (read.key, read.writer()));
        let seen = LazyCell::new(|| reads.collect::<FxSet<_>>());
        writes.map(|write| write.key).find(|key| match self.current[*key as usize] {
            (writer, 1) => self.problem.separate_begin_end || !seen.contains(&(*key, Some(writer))),
            (_, readers) => readers > 0,
        })
    }

    fn take(&mut self, point: Point) {
        let problem = self.problem;
        match problem.node(point) {
            None => self.order.push(point),
            Some(node) => {
                let (begin, end) = (problem.begin(node), problem.end(node));
                if !problem.registers.reads(node).is_empty() {
                    self.order.push(point);
                } else if point == end {
                    self.order.extend(begin..=end);
                }
                if point == begin {
                    self.read(node);
                }
                for write in problem.registers.writes(node).iter().filter(|_| point == end) {
                    self.current[write.key as usize] = version(problem, node, write.key);
                    self.wake(write.key);
                }
            }
        }
        for next in std::mem::take(&mut self.out[point as usize]) {
            self.missing[next as usize] -= 1;
            if self.missing[next as usize] == 0 {
                self.ready.push_back(next);
                self.arrivals.push_back(next);
            }
        }
    }

    fn read(&mut self, node: Node) {
        for read in self.problem.registers.reads(node) {
            let (writer, readers) = &mut self.current[read.key as usize];
            if read.writer() == Some(*writer) && *readers > 0 {
                *readers -= 1;
                if *readers <= 1 {
                    self.wake(read.key);
                }
            }
        }
    }

    /// Lets points that wait for readers of a key try again.
    fn wake(&mut self, key: u32) {
        for point in std::mem::take(&mut self.watchers[key as usize]) {
            if std::mem::replace(&mut self.is_waiting[point as usize], false) {
                self.ready.push_back(point);
            }
        }
    }
}
