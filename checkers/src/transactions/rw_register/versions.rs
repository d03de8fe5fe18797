//! Determines the order of a key's versions where the rules show it.
//!
//! Most rules yield single pairs of versions. Real time orders versions like intervals: let
//! `f(u)` be the first end of a transaction that found or left `u`, and `s(v)` the last begin of
//! one that found or left `v`. Then `u` precedes `v` if `f(u) < s(v)`. Two versions that precede
//! each other in this way form a cycle. If no two versions do, there is no longer cycle either:
//! the version with the least `f` in a cycle precedes every version that any other one in it
//! precedes. A single sort is therefore enough to find cycles. (Gibbons and Korach, *Testing
//! Shared Memories*, 1997, use the same zones for single registers.)
//!
//! In combination with pairs from other rules, ranges of versions are represented by joints, and
//! strongly connected components reveal the cycles.

use super::Registers;
use super::key::{Key, Version, Visit};
use crate::transactions::finding::{Finding, evidence};
use crate::transactions::graph::{DependencyKind, Edges, RangeTree, Reasons, components};
use crate::transactions::kind::AnomalyKind;
use crate::transactions::order::Intervals;
use crate::transactions::scratch::NONE;
use crate::transactions::version_order::{AssumedOrder, VersionSpan};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The known order of a key's versions.
#[derive(Debug, Default)]
pub(super) struct Order {
    /// Pairs `(u, v)` in which `u` precedes `v`. Those of the initial version are implicit.
    pub(super) pairs: Vec<(u32, u32)>,
    /// The times at which versions were seen, for each rule that orders them by time.
    pub(super) seen: Vec<SeenTimes>,
}

/// The times at which each version was seen.
#[derive(Debug)]
pub(super) struct SeenTimes {
    /// The end of the first transaction that found or left it.
    pub(super) first_end: Vec<i64>,
    /// The begin of the last transaction that found or left it.
    pub(super) last_begin: Vec<i64>,
}

/// Applies the rules one after the other. A rule that forms a cycle of versions is reported and
/// left out.
pub(super) fn order(key: &Key<'_>, registers: &mut Registers) -> Order {
    let Registers { rules, assumed, intervals, findings, .. } = registers;
    let (mut order, mut sources) = (Order::default(), vec!["initial-state"]);
    let mut add = |name, pairs: Vec<(u32, u32)>, seen: Option<SeenTimes>| {
        let before = (order.pairs.len(), order.seen.len());
        order.pairs.extend(pairs);
        order.seen.extend(seen);
        sources.push(name);
        let Some(cycle) = order.cycle(key.versions.len()) else { return };
        findings.add(AnomalyKind::CyclicVersions, || describe_cycle(key, &cycle, &sources));
        sources.pop();
        order.pairs.truncate(before.0);
        order.seen.truncate(before.1);
    };
    if !assumed.ranks.is_empty() {
        add("transaction-order", Vec::new(), Some(SeenTimes::of_ranks(key, &assumed.ranks)));
    }
    if rules.reads_before_writes {
        add("wfr-keys", reads_before_writes(key), None);
    }
    if rules.sequential {
        add("sequential-keys", sequential(key), None);
    }
    if rules.linearizable {
        add("linearizable-keys", Vec::new(), Some(SeenTimes::of(key, intervals)));
    }
    order
}

/// If a transaction found one version and left another, the one that it left is the later one.
fn reads_before_writes(key: &Key<'_>) -> Vec<(u32, u32)> {
    let both = key.visits.iter().filter_map(|visit| visit.found.zip(visit.left));
    both.filter(|(found, left)| found != left).collect()
}

/// The versions that a session found or left in one transaction precede those of its next one.
fn sequential(key: &Key<'_>) -> Vec<(u32, u32)> {
    let (mut last, mut committed, mut pairs) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
    let is_committed = |version: u32| version == 0 || key.versions[version as usize].writer != NONE;
    for visit in &key.visits {
        let session = key.table.txns()[visit.txn as usize].session;
        let before = last.insert(session, visit);
        // A dirty read must not separate the committed versions that its session saw.
        let earlier = visit.versions().any(is_committed).then(|| committed.insert(session, visit));
        let earlier = earlier.flatten().filter(|it| before.is_some_and(|last| last.txn != it.txn));
        for first in before.into_iter().chain(earlier).flat_map(Visit::versions) {
            let later = visit.versions().filter(|second| *second != first);
            pairs.extend(later.map(|second| (first, second)));
        }
    }
    pairs
}

impl SeenTimes {
    pub(super) fn of(key: &Key<'_>, intervals: &Intervals) -> SeenTimes {
        let count = key.versions.len();
        let mut seen = SeenTimes { first_end: vec![i64::MAX; count], last_begin: vec![-1; count] };
        // The initial version existed before anything began.
        seen.first_end[0] = -2;
        for visit in &key.visits {
            let (begin, end) =
                (intervals.begin[visit.txn as usize], intervals.end[visit.txn as usize]);
            for version in visit.versions().map(|version| version as usize) {
                if end != Intervals::NEVER {
                    let first = &mut seen.first_end[version];
                    *first = (*first).min(i64::from(end));
                }
                let last = &mut seen.last_begin[version];
                *last = (*last).max(i64::from(begin));
            }
        }
        seen
    }

    /// Takes the ranks of writers for times. Versions of equal or unknown rank are not ordered.
    fn of_ranks(key: &Key<'_>, ranks: &[Option<i64>]) -> SeenTimes {
        let rank = |version: &Version| *ranks.get(version.writer as usize)?;
        let ranks: Vec<Option<i64>> = key.versions.iter().map(rank).collect();
        let or = |unknown: i64| ranks.iter().map(move |rank| rank.unwrap_or(unknown)).collect();
        let mut seen = SeenTimes { first_end: or(i64::MAX), last_begin: or(i64::MIN) };
        seen.first_end[0] = i64::MIN;
        seen
    }

    /// Returns whether the initial version precedes all others.
    pub(super) fn orders_initial(&self) -> bool {
        self.last_begin[1..].iter().all(|begin| self.first_end[0] < *begin)
    }

    pub(super) fn precedes(&self, u: u32, v: u32) -> bool {
        u != v && self.first_end[u as usize] < self.last_begin[v as usize]
    }

    /// Finds two versions that precede each other.
    fn cycle(&self) -> Option<Vec<u32>> {
        let mut by_end: Vec<u32> = (0..self.first_end.len() as u32).collect();
        by_end.sort_by_key(|version| self.first_end[*version as usize]);
        // Of the versions with an earlier first end, the one with the last begin.
        let mut latest: Option<u32> = None;
        for version in by_end {
            if let Some(other) = latest
                && self.precedes(version, other)
                && self.precedes(other, version)
            {
                return Some(vec![other, version]);
            }
            let begin = |version: u32| self.last_begin[version as usize];
            if latest.is_none_or(|latest| begin(version) > begin(latest)) {
                latest = Some(version);
            }
        }
        None
    }

    /// Adds the real-time order of versions as edges to ranges, sorted by last begin.
    fn add_edges(&self, edges: &mut Edges) {
        let mut by_begin: Vec<u32> = (0..self.last_begin.len() as u32).collect();
        let begin = |version: &u32| self.last_begin[*version as usize];
        by_begin.sort_by_key(begin);
        let mut place = vec![0; by_begin.len()];
        for (at, version) in by_begin.iter().enumerate() {
            place[*version as usize] = at;
        }
        let mut tree = RangeTree::over(&by_begin);
        for version in 0..by_begin.len() as u32 {
            let end = self.first_end[version as usize];
            let from = by_begin.partition_point(|other| begin(other) <= end);
            let own = Some(place[version as usize]);
            edges.push_range(version, &mut tree, from..by_begin.len(), own, DependencyKind::Ww);
        }
    }
}

impl Order {
    /// Records this order by the writers of the versions.
    pub(super) fn add_to(&self, key: &Key<'_>, assumed: &mut AssumedOrder) {
        let writer = |at: usize| Some(key.versions[at].writer).filter(|writer| *writer != NONE);
        let pair =
            |&(u, v): &(u32, u32)| Some((key.id.0, writer(u as usize)?, writer(v as usize)?));
        assumed.pairs.extend(self.pairs.iter().filter_map(pair));
        for seen in &self.seen {
            let span = |at: usize| {
                let (first_end, last_begin) = (seen.first_end[at], seen.last_begin[at]);
                Some(VersionSpan { writer: writer(at)?, first_end, last_begin })
            };
            assumed.spans.push((key.id.0, (0..key.versions.len()).filter_map(span).collect()));
        }
    }

    /// Returns versions that precede each other: two of them, or a strongly connected component.
    fn cycle(&self, versions: usize) -> Option<Vec<u32>> {
        if let Some(found) = self.seen.iter().find_map(SeenTimes::cycle) {
            return Some(found);
        }
        if self.pairs.is_empty() && self.seen.len() < 2 {
            return None;
        }
        let mut edges = Edges::between(versions);
        for (u, v) in &self.pairs {
            edges.push(*u, *v, DependencyKind::Ww);
            // The initial version precedes all others, so a version that precedes it forms a
            // cycle with it.
            if *v == 0 {
                edges.push(0, *u, DependencyKind::Ww);
            }
        }
        self.seen.iter().for_each(|seen| seen.add_edges(&mut edges));
        let graph = edges.into_graph();
        let split = components(&graph, Reasons::ALL);
        let of_versions = |members: &[u32]| -> Vec<u32> {
            members.iter().copied().filter(|node| (*node as usize) < versions).collect()
        };
        split.members().groups().map(of_versions).find(|found| found.len() > 1)
    }
}

fn describe_cycle(key: &Key<'_>, cycle: &[u32], sources: &[&str]) -> Finding {
    let table = key.table;
    let values: Vec<_> =
        cycle.iter().map(|version| key.versions[*version as usize].value).collect();
    let names: Vec<String> = values.iter().take(12).map(|value| table.value_text(*value)).collect();
    let mut txns = BTreeSet::new();
    for version in cycle.iter().take(6) {
        let last = key.visits.iter().rfind(|visit| visit.versions().any(|seen| seen == *version));
        let writer = key.versions[*version as usize].writer;
        txns.extend(last.map(|visit| visit.txn));
        txns.extend((writer != NONE).then_some(writer));
    }
    let mut evidence = evidence(table, key.id, &[]);
    evidence.insert("scc".into(), table.elements_json(&values));
    evidence.insert("sources".into(), json!(sources));
    let shown: Vec<String> = txns.iter().take(4).map(|txn| table.describe(*txn)).collect();
    let text = format!(
        "The versions {} of {} each come before the others by the rules {}; see {}.",
        names.join(", "),
        table.key_text(key.id),
        sources.join(", "),
        shown.join("; "),
    );
    Finding { text, txns: txns.into_iter().collect(), evidence }
}
