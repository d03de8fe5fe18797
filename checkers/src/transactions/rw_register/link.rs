//! Converts the order of versions into dependencies between transactions.
//!
//! Of the versions that follow a given one, only the next ones need edges; the rest is implied
//! through their writers. In real time, the next versions after `u` are those whose last begin is
//! after the first end of `u`, but not after the first end of another version that follows `u`
//! (see `versions`). These form a range as well.

use super::Registers;
use super::key::Key;
use super::versions::{Order, SeenTimes};
use crate::grouped::{Grouped, distinct};
use crate::transactions::graph::{DependencyKind, Edges, RangeTree};
use crate::transactions::scratch::NONE;

/// The transactions that found each version.
type Readers = Grouped<u32>;

/// Adds all `ww` and `rw` edges of a key.
pub(super) fn connect(key: &Key<'_>, order: &Order, registers: &mut Registers) {
    let visits = || key.visits.iter().filter_map(|visit| Some((visit.found?, visit.txn)));
    let readers = Readers::new(key.versions.len(), visits);
    let edges = &mut registers.edges;
    let pairs = distinct(order.pairs.clone());
    for same in pairs.chunk_by(|a, b| a.0 == b.0) {
        replaced(key, &readers, same[0].0, same.iter().map(|pair| pair.1), edges);
    }
    if !order.seen.iter().any(SeenTimes::orders_initial) {
        replaced(key, &readers, 0, 0..key.versions.len() as u32, edges);
    }
    for seen in &order.seen {
        in_time(key, seen, &readers, edges);
    }
}

/// Returns the writer and the readers of a version, each with its dependency on later writers.
fn sources(
    key: &Key<'_>,
    readers: &Readers,
    version: u32,
) -> impl Iterator<Item = (u32, DependencyKind)> {
    let writer = key.versions[version as usize].writer;
    let readers = readers.of(version).iter().map(|reader| (*reader, DependencyKind::Rw));
    (writer != NONE).then_some((writer, DependencyKind::Ww)).into_iter().chain(readers)
}

/// Adds the edges for a version that precedes `later` ones.
fn replaced(
    key: &Key<'_>,
    readers: &Readers,
    version: u32,
    later: impl Iterator<Item = u32>,
    edges: &mut Edges,
) {
    let writers = later.map(|later| key.versions[later as usize].writer);
    let mut writers: Vec<u32> = writers.filter(|txn| *txn != NONE).collect();
    writers.sort_unstable();
    let mut tree = RangeTree::over(&writers);
    for (source, why) in sources(key, readers, version) {
        edges.push_all(source, &mut tree, why);
    }
}

/// Adds edges for the real-time order of versions.
fn in_time(key: &Key<'_>, seen: &SeenTimes, readers: &Readers, edges: &mut Edges) {
    let written = |version: &u32| key.versions[*version as usize].writer != NONE;
    let mut by_begin: Vec<u32> = (0..key.versions.len() as u32).filter(written).collect();
    by_begin.sort_by_key(|version| seen.last_begin[*version as usize]);
    let writers: Vec<u32> =
        by_begin.iter().map(|version| key.versions[*version as usize].writer).collect();
    let least = least_ends(&by_begin, seen);
    let mut tree = RangeTree::over(&writers);
    let mut place = vec![None; key.versions.len()];
    for (at, version) in by_begin.iter().enumerate() {
        place[*version as usize] = Some(at);
    }
    for (number, &end) in seen.first_end.iter().enumerate() {
        let from = by_begin.partition_point(|v| seen.last_begin[*v as usize] <= end);
        if from == by_begin.len() {
            continue;
        }
        // The earliest first end among the versions that follow, without the version itself.
        let [first, second] = least[from];
        let (least, first) = if first.1 as usize == number { second } else { first };
        let to = by_begin.partition_point(|v| seen.last_begin[*v as usize] <= least);
        // The version with that end follows too, but lies outside the range if it was seen again
        // later.
        let beyond = place.get(first as usize).copied().flatten().filter(|at| *at >= to);
        // A version that was seen after its own first end is in its own range, but does not
        // follow itself.
        let range = from..to.max(from);
        let stretches = match place[number].filter(|itself| range.contains(itself)) {
            Some(itself) => [range.start..itself, itself + 1..range.end],
            None => [range, 0..0],
        };
        let beyond = beyond.map(|at| at..at + 1);
        for stretch in stretches.into_iter().chain(beyond).filter(|stretch| !stretch.is_empty()) {
            for (source, why) in sources(key, readers, number as u32) {
                // A reader may itself have left one of the versions that follow.
                let own = left_by(key, source).and_then(|left| place[left as usize]);
                edges.push_range(source, &mut tree, stretch.clone(), own, why);
            }
        }
    }
}

/// Returns the version that a transaction left.
fn left_by(key: &Key<'_>, txn: u32) -> Option<u32> {
    let at = key.visits.binary_search_by_key(&txn, |visit| visit.txn).ok()?;
    key.visits[at].left
}

/// Returns for each position the two earliest first ends from there on, with their versions.
fn least_ends(by_begin: &[u32], seen: &SeenTimes) -> Vec<[(i64, u32); 2]> {
    let none = (i64::MAX, u32::MAX);
    let mut least = vec![[none, none]; by_begin.len()];
    let mut best = [none, none];
    for (at, version) in by_begin.iter().enumerate().rev() {
        let end = (seen.first_end[*version as usize], *version);
        best = if end < best[0] { [end, best[0]] } else { [best[0], best[1].min(end)] };
        least[at] = best;
    }
    least
}
