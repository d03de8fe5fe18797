//! Checks Adya's levels by their definitions: tries every order of the versions of each row, and
//! every version that each read may have seen.
//!
//! Atul Adya, *Weak Consistency* (1999), chapters 3 and 4: a level is satisfied if some choice of
//! versions gives a graph of direct dependencies without the cycles that the level forbids. A
//! read by predicate selects a version of each row. It depends on the last transaction that
//! changed whether the row matches, and the next transaction that changes this depends on the
//! read.

use super::random::{Op, Predicate, World};
use quorate_checkers::transactions::Outcome;
use std::collections::BTreeMap;

/// A kind of dependency.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Write,
    Read,
    /// An anti-dependency on a single row.
    Item,
    /// An anti-dependency by a predicate.
    Predicate,
}

/// The edges between transactions.
pub(crate) type Graph = Vec<(usize, usize, Kind)>;
type CycleFilter<'a> = &'a dyn Fn(&[(usize, usize, Kind)]) -> bool;

/// A function that checks whether a level allows a graph.
pub(crate) type Level = fn(&World, &Graph) -> bool;

pub(crate) const LEVELS: [(&str, Level); 5] = [
    ("read-committed", |_, graph| !cycles(graph, &|cycle| missed(cycle) == 0)),
    ("consistent-view", |_, graph| !cycles(graph, &|cycle| missed(cycle) < 2)),
    // Cycles with anti-dependencies of both kinds are left undecided.
    ("repeatable-read", |_, graph| !cycles(graph, &|cycle| count(cycle, Kind::Predicate) == 0)),
    ("serializable", |_, graph| !cycles(graph, &|_| true)),
    ("update-serializable", |world, graph| {
        let reads = |txn: usize| world.txns[txn].ops.iter().all(|op| op.written().is_none());
        !cycles(graph, &|cycle| {
            missed(cycle) == 0 || cycle.iter().filter(|edge| reads(edge.0)).count() < 2
        })
    }),
];

/// Checks repeatable read as the thesis defines it, even if the cycle contains predicates.
pub(crate) fn is_repeatable(_: &World, graph: &Graph) -> bool {
    !cycles(graph, &|cycle| missed(cycle) == 0 || count(cycle, Kind::Item) > 0)
}

fn count(cycle: &[(usize, usize, Kind)], kind: Kind) -> usize {
    cycle.iter().filter(|edge| edge.2 == kind).count()
}

fn missed(cycle: &[(usize, usize, Kind)]) -> usize {
    count(cycle, Kind::Item) + count(cycle, Kind::Predicate)
}

/// Checks whether there is a cycle with this property that visits no transaction twice.
fn cycles(graph: &Graph, wanted: CycleFilter<'_>) -> bool {
    fn go(graph: &Graph, path: &mut Graph, wanted: CycleFilter<'_>) -> bool {
        let (start, end) = (path[0].0, path[path.len() - 1].1);
        if start == end {
            return wanted(path);
        }
        graph.iter().any(|edge| {
            let new = edge.0 == end && (edge.1 == start || path.iter().all(|old| old.0 != edge.1));
            if !new || edge.1 < start {
                return false;
            }
            path.push(*edge);
            let found = go(graph, path, wanted);
            path.pop();
            found
        })
    }
    graph.iter().any(|edge| edge.1 >= edge.0 && go(graph, &mut vec![*edge], wanted))
}

/// The condition that a read implies for a row.
#[derive(Clone, Copy, Debug)]
enum RowCondition {
    Is(Option<i64>),
    Misses(Predicate),
}

impl RowCondition {
    fn fits(self, value: Option<i64>) -> bool {
        match self {
            RowCondition::Is(wanted) => wanted == value,
            RowCondition::Misses(predicate) => value.is_none_or(|value| !predicate.matches(value)),
        }
    }
}

/// A version of a row: its writer and its value.
type Version = (Option<usize>, Option<i64>);

/// Checks whether a level allows some graph of a history. Returns `None` if there are too many
/// graphs, if an outcome is unknown, or if [`observations`] returns `None`.
pub(crate) fn allows(world: &World, level: Level) -> Option<bool> {
    let of = |outcome| (0..world.txns.len()).filter(move |at| world.txns[*at].outcome == outcome);
    if of(Outcome::Info).next().is_some() {
        return None;
    }
    let committed: Vec<usize> = of(Outcome::Ok).collect();
    let mut orders: Vec<Vec<Vec<Version>>> = Vec::new();
    for key in world.keys() {
        let left = |txn: &usize| {
            let last = world.txns[*txn].ops.iter().rev().find(|op| op.written() == Some(key))?;
            let mut row = world.initial(key);
            last.leave(&mut row);
            Some((Some(*txn), row.one()))
        };
        let versions: Vec<Version> = committed.iter().filter_map(left).collect();
        let first = (None, world.initial(key).one());
        let all = permutations(&versions).into_iter();
        orders.push(all.map(|order| std::iter::once(first).chain(order).collect()).collect());
    }
    let reads = observations(world, &committed)?;
    let choices: usize = orders.iter().map(Vec::len).product();
    let versions = reads.iter().map(|read| orders[read.1 as usize][0].len());
    if choices.saturating_mul(versions.product()) > 20_000 {
        return None;
    }
    Some(any_order(&orders, &mut Vec::new(), &mut |order| {
        any_version(world, order, &reads, &mut Vec::new(), level)
    }))
}

/// Returns the observations of other transactions' writes: the reader, the row, and the condition
/// on its version. Returns `None` if a transaction inserts a row, does not see its own writes, or
/// sees rows that do not match.
fn observations(world: &World, committed: &[usize]) -> Option<Vec<(usize, i64, RowCondition)>> {
    let mut reads = Vec::new();
    for txn in committed {
        let mut own: BTreeMap<i64, Option<i64>> = BTreeMap::new();
        for op in &world.txns[*txn].ops {
            let mut add_read = |key: i64, condition: RowCondition| {
                if let Some(value) = own.get(&key) {
                    return condition.fits(*value);
                }
                reads.push((*txn, key, condition));
                true
            };
            let right = match op {
                Op::Read(key, row) => add_read(*key, RowCondition::Is(row.one())),
                Op::ReadWhere(predicate, rows) => {
                    rows.iter().all(|row| predicate.matches(row.1))
                        && world.keys().all(|key| match rows.iter().find(|row| row.0 == key) {
                            Some((_, value)) => add_read(key, RowCondition::Is(Some(*value))),
                            None => add_read(key, RowCondition::Misses(*predicate)),
                        })
                }
                Op::Insert(..) => return None,
                _ => true,
            };
            if !right {
                return None;
            }
            if let Some(key) = op.written() {
                let mut row = world.initial(key);
                op.leave(&mut row);
                own.insert(key, row.one());
            }
        }
    }
    Some(reads)
}

fn permutations(versions: &[Version]) -> Vec<Vec<Version>> {
    if versions.is_empty() {
        return vec![Vec::new()];
    }
    let mut all = Vec::new();
    for at in 0..versions.len() {
        let mut rest = versions.to_vec();
        let first = rest.remove(at);
        for mut order in permutations(&rest) {
            order.insert(0, first);
            all.push(order);
        }
    }
    all
}

fn any_order(
    orders: &[Vec<Vec<Version>>],
    chosen: &mut Vec<Vec<Version>>,
    holds: &mut dyn FnMut(&[Vec<Version>]) -> bool,
) -> bool {
    let Some(of_key) = orders.get(chosen.len()) else { return holds(chosen) };
    of_key.iter().any(|order| {
        chosen.push(order.clone());
        let found = any_order(orders, chosen, holds);
        chosen.pop();
        found
    })
}

fn any_version(
    world: &World,
    order: &[Vec<Version>],
    reads: &[(usize, i64, RowCondition)],
    seen: &mut Vec<usize>,
    level: Level,
) -> bool {
    let Some((reader, key, condition)) = reads.get(seen.len()) else {
        return level(world, &graph(order, reads, seen));
    };
    let versions = &order[*key as usize];
    (0..versions.len()).any(|at| {
        let (writer, value) = versions[at];
        if writer == Some(*reader) || !condition.fits(value) {
            return false;
        }
        seen.push(at);
        let found = any_version(world, order, reads, seen, level);
        seen.pop();
        found
    })
}

/// Returns the direct dependencies for a choice of versions.
fn graph(order: &[Vec<Version>], reads: &[(usize, i64, RowCondition)], seen: &[usize]) -> Graph {
    let (mut graph, mut loops) = (Graph::new(), Graph::new());
    let mut push = |from: Option<usize>, to: Option<usize>, kind: Kind| {
        if let (Some(from), Some(to)) = (from, to)
            && from != to
        {
            graph.push((from, to, kind));
        }
    };
    for versions in order {
        versions.windows(2).for_each(|pair| push(pair[0].0, pair[1].0, Kind::Write));
    }
    for ((reader, key, condition), at) in reads.iter().zip(seen) {
        let versions = &order[*key as usize];
        let reader = Some(*reader);
        match condition {
            RowCondition::Is(_) => {
                push(versions[*at].0, reader, Kind::Read);
                push(reader, versions.get(at + 1).and_then(|next| next.0), Kind::Item);
            }
            RowCondition::Misses(_) => {
                let changes = |at: &usize| {
                    condition.fits(versions[*at].1) != condition.fits(versions[at - 1].1)
                };
                let last = (1..=*at).rev().find(changes);
                let cause = last.and_then(|last| versions[last].0);
                push(cause, reader, Kind::Read);
                // The reader has not written the row yet. If its write explains the miss, then it
                // depends on itself. (In the thesis, it depends on the writer of the version that
                // it selected, which closes a cycle, too.)
                if cause == reader {
                    loops.extend(reader.map(|reader| (reader, reader, Kind::Read)));
                }
                let next = (at + 1..versions.len()).find(changes);
                push(reader, next.and_then(|next| versions[next].0), Kind::Predicate);
            }
        }
    }
    [graph, loops].concat()
}
