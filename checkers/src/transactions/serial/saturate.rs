//! Derives all order relations that follow from the known ones, without making choices.
//!
//! Two transactions T and U that write the same key come in one order or the other. If T comes
//! first, so do all transactions that read the key from T. That is impossible if U is known to
//! precede one of these readers, so U comes first: rule `overwritten`. If T is known to come
//! first, its readers precede U: rule `anti`. Under snapshot isolation, T comes first as soon as
//! it began before U ended: rule `overlap`. If a read has several possible writers, those that
//! come after the reader, or that were certainly overwritten, are ruled out.
//!
//! New links extend the clocks, which yields more links, until no more follow. Each round costs
//! O(reads × sessions): in each session, only the last writer before a reader and the first one
//! after a writer need a link.

use super::Options;
use super::clocks::{Clocks, Cycle, find_cycle};
use super::problem::{Cause, Link, Point, Problem};
use crate::transactions::registers::{INITIAL, Node};
use crate::transactions::stop::Stop;

/// The result of saturation.
pub(super) enum Saturation {
    /// The links have no cycle. More may follow from them if a limit was reached.
    Acyclic,
    /// The links form a cycle.
    Cycle(Cycle),
    /// No transaction can have written the value that this read returned.
    NoWriter(usize),
}

/// The maximum number of rounds. More are not worth their time; the search does the rest.
const ROUNDS_MAX: usize = 100;

/// Adds links to a problem until no more follow.
pub(super) fn saturate(problem: &mut Problem<'_, '_>, options: &Options<'_>) -> Saturation {
    let must_stop = || options.must_stop();
    let stop = &Stop::when(&must_stop);
    let rounds = if Clocks::fit(problem) { ROUNDS_MAX } else { 0 };
    for _ in 0..rounds {
        let clocks = match Clocks::new(problem) {
            Ok(clocks) => clocks,
            Err(cycle) => return Saturation::Cycle(cycle),
        };
        if stop.now() {
            return Saturation::Acyclic;
        }
        let mut round = Round { problem, clocks: &clocks, new: Vec::new() };
        for key in 0..round.problem.registers.keys() as u32 {
            round.key(key, stop);
        }
        let mut new = round.new;
        let settled = match choices(problem, &clocks, stop) {
            Ok(settled) => settled,
            Err(read) => return Saturation::NoWriter(read),
        };
        new.sort_unstable_by_key(|link| (link.from, link.to, link.cause));
        new.dedup_by_key(|link| (link.from, link.to));
        if new.is_empty() && !settled {
            return Saturation::Acyclic;
        }
        problem.links.append(&mut new);
    }
    find_cycle(problem).map_or(Saturation::Acyclic, Saturation::Cycle)
}

struct Round<'a, 'r, 't> {
    problem: &'a Problem<'r, 't>,
    clocks: &'a Clocks,
    new: Vec<Link>,
}

impl Round<'_, '_, '_> {
    fn key(&mut self, key: u32, stop: &Stop<'_>) {
        let writers = self.problem.registers.writers(key);
        let reads = &self.problem.pending_reads_of[key as usize];
        let in_time = |_: &&[Node]| !stop.after(reads.len() + writers.len());
        for stretch in self.problem.by_chain(writers).take_while(in_time) {
            for read in reads {
                let read = &self.problem.pending_reads[*read as usize];
                if let Some(writer) = read.writer() {
                    self.overwritten(read.reader, writer, key, stretch);
                    self.anti(read.reader, writer, key, stretch);
                }
            }
            if self.problem.separate_begin_end {
                for writer in writers {
                    self.overlap(*writer, key, stretch);
                }
            }
        }
    }

    /// Among a session's writers that end before `reader` begins, the last one precedes the
    /// writer that `reader` reads from.
    fn overwritten(&mut self, reader: Node, writer: Node, key: u32, stretch: &[Node]) {
        let Some(other) = last_before(self.problem, self.clocks, reader, stretch) else { return };
        if other != writer {
            let (from, to) = (self.problem.end(other), self.problem.begin(writer));
            self.add(from, to, Cause::Overwritten { key, reader });
        }
    }

    /// Among a session's writers that come after `writer`, the first one comes after the reader.
    fn anti(&mut self, reader: Node, writer: Node, key: u32, stretch: &[Node]) {
        if let Some(other) = self.first_behind(writer, stretch)
            && other != reader
        {
            let (from, to) = (self.problem.begin(reader), self.problem.end(other));
            self.add(from, to, Cause::Anti { key, writer });
        }
    }

    fn overlap(&mut self, writer: Node, key: u32, stretch: &[Node]) {
        if let Some(other) = self.first_behind(writer, stretch) {
            let (from, to) = (self.problem.end(writer), self.problem.begin(other));
            self.add(from, to, Cause::Overlap { key });
        }
    }

    /// Returns the first of a session's writers that is known to come after `writer`.
    fn first_behind(&self, writer: Node, stretch: &[Node]) -> Option<Node> {
        if writer == INITIAL {
            return stretch.first().copied();
        }
        let begin = self.problem.begin(writer);
        let at = stretch.partition_point(|other| {
            *other == writer || !self.clocks.before(self.problem, begin, self.problem.end(*other))
        });
        // Earlier writers in the session of `writer` do not come after it.
        stretch.get(at).copied()
    }

    fn add(&mut self, from: Point, to: Point, cause: Cause) {
        if !self.clocks.before(self.problem, from, to) {
            self.new.push(Link { from, to, cause });
        }
    }
}

/// Returns the last of a session's writers that ends before `reader` begins.
fn last_before(
    problem: &Problem<'_, '_>,
    clocks: &Clocks,
    reader: Node,
    stretch: &[Node],
) -> Option<Node> {
    let ended = |other: &Node| clocks.before(problem, problem.end(*other), problem.begin(reader));
    stretch[..stretch.partition_point(ended)].last().copied()
}

/// Rules out writers that reads cannot have seen. Returns whether any read now has only one left,
/// and fails with a read that has none.
fn choices(problem: &mut Problem<'_, '_>, clocks: &Clocks, stop: &Stop<'_>) -> Result<bool, usize> {
    let mut settled = false;
    for at in 0..problem.pending_reads.len() {
        let read = &problem.pending_reads[at];
        if read.writers.len() < 2 || stop.after(problem.registers.writers(read.key).len()) {
            continue;
        }
        problem.pending_reads[at].writers = possible(problem, clocks, at).into();
        match problem.pending_reads[at].writers.len() {
            0 => return Err(at),
            1 => {
                problem.settle(at);
                settled = true;
            }
            _ => {}
        }
    }
    Ok(settled)
}

/// Returns the writers that a read can have seen: they do not come after the reader, and no later
/// writer overwrote the key before the reader read it.
fn possible(problem: &Problem<'_, '_>, clocks: &Clocks, at: usize) -> Vec<Node> {
    let read = &problem.pending_reads[at];
    let before = |a: Point, b: Point| clocks.before(problem, a, b);
    let begin = problem.begin(read.reader);
    let stretches = problem.by_chain(problem.registers.writers(read.key));
    let last: Vec<Node> =
        stretches.filter_map(|of| last_before(problem, clocks, read.reader, of)).collect();
    let fits = |writer: &Node| {
        let overwrites =
            |other: &Node| other != writer && before(problem.begin(*writer), problem.end(*other));
        !before(begin, problem.end(*writer)) && !last.iter().any(overwrites)
    };
    read.writers.iter().copied().filter(fits).collect()
}
