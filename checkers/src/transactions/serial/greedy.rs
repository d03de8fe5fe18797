//! Builds a first order for the search with a simple greedy algorithm.
//!
//! Points are placed in the order in which their last predecessor was placed, so that sessions
//! advance together as they did in the run. A transaction that would overwrite a value which
//! others have yet to read waits for them. If all transactions wait, the one that has waited
//! longest is placed.

use super::problem::{Point, Problem};
use crate::transactions::registers::{INITIAL, Node};
use std::collections::VecDeque;

struct Greedy<'a, 'r, 't> {
    problem: &'a Problem<'r, 't>,
    /// For each point the number of predecessors that have not been placed yet.
    missing: Vec<u32>,
    out: Vec<Vec<Point>>,
    ready: VecDeque<Point>,
    /// Points that wait for readers, in the order in which they started to wait.
    waiting: VecDeque<Point>,
    is_waiting: Vec<bool>,
    /// For each key its current writer, and the number of transactions that have yet to read it.
    current: Vec<(Node, u32)>,
    /// For each key the points that wait for its readers.
    watchers: Vec<Vec<Point>>,
    order: Vec<Point>,
}

/// Returns an order of all points that agrees with the links, which must be acyclic.
pub(super) fn order(problem: &Problem<'_, '_>) -> Vec<Point> {
    let mut missing = vec![0; problem.points()];
    let mut out = vec![Vec::new(); problem.points()];
    for link in &problem.links {
        missing[link.to as usize] += 1;
        out[link.from as usize].push(link.to);
    }
    let ready = (0..problem.points() as Point).filter(|point| missing[*point as usize] == 0);
    let mut greedy = Greedy {
        ready: ready.collect(),
        missing,
        out,
        waiting: VecDeque::new(),
        is_waiting: vec![false; problem.points()],
        current: (0..problem.registers.keys() as u32)
            .map(|key| version(problem, INITIAL, key))
            .collect(),
        watchers: vec![Vec::new(); problem.registers.keys()],
        order: Vec::with_capacity(problem.points()),
        problem,
    };
    greedy.run();
    greedy.order
}

/// Returns a writer of a key with the number of its readers.
fn version(problem: &Problem<'_, '_>, writer: Node, key: u32) -> (Node, u32) {
    let slot = problem.registers.slot(writer, key);
    (writer, slot.map_or(0, |slot| problem.readers[slot].len() as u32))
}

impl Greedy<'_, '_, '_> {
    fn run(&mut self) {
        loop {
            if let Some(point) = self.ready.pop_front() {
                match self.hindrance(point) {
                    Some(key) => self.wait(point, key),
                    None => self.take(point),
                }
            } else if let Some(point) = self.waiting.pop_front() {
                if self.is_waiting[point as usize] {
                    self.is_waiting[point as usize] = false;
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
        writes.map(|write| write.key).find(|key| {
            let (writer, readers) = self.current[*key as usize];
            let mut reads = self.problem.registers.reads(node).iter();
            let own = !self.problem.separate_begin_end
                && reads.any(|read| read.key == *key && read.writer() == Some(writer));
            readers > u32::from(own)
        })
    }

    fn wait(&mut self, point: Point, key: u32) {
        self.watchers[key as usize].push(point);
        if !std::mem::replace(&mut self.is_waiting[point as usize], true) {
            self.waiting.push_back(point);
        }
    }

    fn take(&mut self, point: Point) {
        self.order.push(point);
        if let Some(node) = self.problem.node(point) {
            if self.problem.begin(node) == point {
                self.read(node);
            }
            if self.problem.end(node) == point {
                for write in self.problem.registers.writes(node) {
                    self.current[write.key as usize] = version(self.problem, node, write.key);
                    self.wake(write.key);
                }
            }
        }
        for next in std::mem::take(&mut self.out[point as usize]) {
            self.missing[next as usize] -= 1;
            if self.missing[next as usize] == 0 {
                self.ready.push_back(next);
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
