//! Compares the invalid runs of a test with its valid ones: which faults, nodes and operations
//! were there when it failed, and not otherwise.
//!
//! This is a case-control study. Most runs have every kind of fault at some time, so it matters
//! what happened *near* the violation: near its first and its last operation. A valid run has no
//! violation, so it borrows those two moments from an invalid run, and takes the nearest operations
//! of the same kinds. Many factors are tested, and some differ by chance. So the level of
//! significance is divided by their number (Bonferroni).

use super::fisher;
use crate::checking::load;
use crate::plan::Plan;
use crate::plan::nemesis::is_aimed_at_leaders;
use crate::plan::nemesis::windows::{self, Window};
use crate::report::StatusLine;
use crate::run::results::{self, StoredAnomaly, StoredVerdict, file};
use crate::text;
use anyhow::{Context, Result};
use quorate_checkers::final_phase;
use quorate_checkers::history::{EventType, History, OpIndex, OpView};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Valid;
use quorate_targets::seed::Seed;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The distance in nanoseconds up to which an event is near a violation.
const NEAR: u64 = 1_000_000_000;

/// The comparison of the runs of a test.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Comparison {
    /// The types of the anomalies, as in `G1b or G1c`. Absent if no run is invalid.
    pub violation: Option<String>,
    /// The number of runs with a violation that the same checker reports.
    pub invalid: u32,
    /// The number of valid runs.
    pub valid: u32,
    /// The number of runs with another verdict, another violation, or files that cannot be read.
    pub others: u32,
    /// The factors that are more frequent in invalid runs, the clearest first.
    pub differences: Vec<Difference>,
}

/// A factor that is more frequent in invalid runs.
#[derive(Clone, Debug, Serialize)]
pub struct Difference {
    /// Its description, followed by those of others that were in exactly the same runs.
    pub factors: Vec<String>,
    /// The number of invalid runs with it.
    pub invalid: u32,
    /// The number of valid runs with it.
    pub valid: u32,
    /// The probability of such a difference by chance, if only this factor were tested.
    pub chance: f64,
    /// Whether that is improbable even among all factors that were tested.
    pub is_significant: bool,
}

/// When a violation began and ended.
struct Moments {
    /// The two times, in nanoseconds since the main phase began.
    times: [u64; 2],
    /// The names of the operations at these times. The crash of a node has none.
    names: Option<[String; 2]>,
}

/// Compares the runs beside `folder` that have the same plan, except for the seed. The violation is
/// that of this run, or else of the newest invalid one. Calls `report` before it reads a history.
pub fn compare(folder: &Path, plan: &Plan, report: &mut dyn FnMut(&Path)) -> Result<Comparison> {
    let runs = repeats(folder, plan)?;
    let mut comparison = Comparison { others: runs.len() as u32, ..Comparison::default() };
    let with_verdict = |valid: Valid| runs.iter().filter(move |(_, it)| it.valid() == valid);
    let first = with_verdict(Valid::False).find_map(|(_, verdict)| verdict.anomalies.first());
    // The runs that have each factor, as positions: the invalid runs come first.
    let mut found: BTreeMap<String, Vec<u32>> = BTreeMap::new();
    let mut moments: Vec<Moments> = Vec::new();
    let mut kinds = BTreeSet::new();
    for (folder, verdict) in with_verdict(Valid::False).chain(with_verdict(Valid::True)) {
        report(folder);
        let Ok(run) = RecordedRun::read(folder, plan) else { continue };
        let place = comparison.invalid + comparison.valid;
        let factors = if verdict.valid() == Valid::True {
            comparison.valid += 1;
            moments.get(place as usize % moments.len().max(1)).map(|it| run.borrow(it))
        } else {
            let is_same = |it: &&StoredAnomaly| first.is_some_and(|one| one.checker == it.checker);
            let Some(anomaly) = verdict.anomalies.iter().find(is_same) else { continue };
            let (own, factors) = run.around(anomaly);
            comparison.invalid += 1;
            kinds.insert(&anomaly.kind);
            moments.push(own);
            Some(factors)
        };
        comparison.others -= 1;
        for factor in factors.into_iter().flatten() {
            found.entry(factor).or_default().push(place);
        }
    }
    comparison.violation = first.map(|one| {
        kinds.remove(&one.kind);
        text::join([&one.kind].into_iter().chain(kinds), " or ")
    });
    comparison.differences = differences(found, comparison.invalid, comparison.valid);
    Ok(comparison)
}

/// Returns the finished runs of the same test with their verdicts: this one, then the newest.
fn repeats(folder: &Path, plan: &Plan) -> Result<Vec<(PathBuf, StoredVerdict)>> {
    let test = |plan: &Plan| {
        let (command, schedule) = (String::new(), Vec::new());
        // A single fault of each kind may hit the leader by chance.
        let is_aimed =
            is_aimed_at_leaders(&plan.schedule) && plan.schedule.len() > 2 * plan.nemesis.len();
        (is_aimed, Plan { seed: Seed(0), command, schedule, ..plan.clone() })
    };
    let parent = folder.join("..");
    let entries = results::list(&parent);
    let mut entries = entries.with_context(|| format!("cannot list {}", parent.display()))?;
    entries.retain(|entry| !entry.is_symlink());
    entries.sort_by_key(|entry| entry.file_name() == folder.file_name());
    let read = |folder: PathBuf| {
        let path = folder.join(file::PLAN);
        let other = results::parse_plan(&path, results::read(&path)).ok();
        other.filter(|it| test(it) == test(plan))?;
        StoredVerdict::read(&folder).map(|verdict| (folder, verdict))
    };
    Ok(entries.into_iter().rev().filter_map(read).collect())
}

/// Returns the differences that would be significant alone. Factors of the same runs count
/// as one.
fn differences(found: BTreeMap<String, Vec<u32>>, invalid: u32, valid: u32) -> Vec<Difference> {
    let mut groups: BTreeMap<Vec<u32>, Vec<String>> = BTreeMap::new();
    for (factor, runs) in found {
        groups.entry(runs).or_default().push(factor);
    }
    let level = fisher::LEVEL / groups.len() as f64;
    let difference = |(runs, mut factors): (Vec<u32>, Vec<String>)| {
        factors.sort_by_key(String::len);
        let cases = runs.partition_point(|place| *place < invalid) as u32;
        let controls = runs.len() as u32 - cases;
        let chance = fisher::chance((cases, invalid), (controls, valid));
        let is_significant = chance < level;
        Difference { factors, invalid: cases, valid: controls, chance, is_significant }
    };
    let mut all: Vec<_> =
        groups.into_iter().map(difference).filter(|it| it.chance < fisher::LEVEL).collect();
    all.sort_by(|one, other| one.chance.total_cmp(&other.chance));
    all
}

/// The files of a run.
struct RecordedRun {
    history: History,
    statuses: Vec<StatusLine>,
    windows: Vec<Window>,
    /// When the main phase began, in nanoseconds.
    begin: u64,
    nodes: usize,
}

impl RecordedRun {
    fn read(folder: &Path, plan: &Plan) -> Result<RecordedRun> {
        let history = load::load_run(folder)?.history;
        Ok(RecordedRun {
            statuses: results::read_lines(&folder.join(file::STATUS), "a status")?,
            windows: windows::windows(&history),
            begin: final_phase::main_begin(&history).0,
            nodes: plan.nodes.into(),
            history,
        })
    }

    /// Returns the moments and the factors of an anomaly.
    fn around(&self, anomaly: &StoredAnomaly) -> (Moments, BTreeSet<String>) {
        let events = anomaly.ops.iter().filter_map(|it| self.history.events().get(*it as usize));
        let indexes: Vec<OpIndex> = events.clone().map(|event| event.index).collect();
        let ops = self.history.ops_at(&indexes);
        let ends = ops.first().copied().zip(ops.last().copied()).map(<[_; 2]>::from);
        let event = events.map(|event| event.time().0).max();
        let event = event.unwrap_or_else(|| windows::end_of(&self.history));
        let times = ends.map_or([event; 2], |ops| ops.map(|op| op.invoke.time().0));
        let since_begin = times.map(|time| time.saturating_sub(self.begin));
        let moments =
            Moments { times: since_begin, names: ends.map(|ops| ops.map(|op| op.f().to_string())) };
        (moments, self.factors(times, ends))
    }

    /// Returns the factors at the moments of another run's violation.
    fn borrow(&self, moments: &Moments) -> BTreeSet<String> {
        let times = moments.times.map(|time| self.begin.saturating_add(time));
        let nearest = |end: usize| {
            let name = &moments.names.as_ref()?[end];
            let named = self.history.ops().filter(|op| op.f().as_str() == name);
            let done = named.filter(|op| op.outcome == EventType::Ok);
            done.min_by_key(|op| op.invoke.time().0.abs_diff(times[end]))
        };
        self.factors(times, nearest(0).zip(nearest(1)).map(<[_; 2]>::from))
    }

    /// Describes the faults of the run, and what happened near two times and their operations.
    fn factors(&self, times: [u64; 2], ends: Option<[OpView<'_>; 2]>) -> BTreeSet<String> {
        let is_near = |begin: u64, end: u64| {
            let near = begin.saturating_sub(NEAR)..=end.saturating_add(NEAR);
            times.iter().any(|at| near.contains(at))
        };
        let mut all = BTreeSet::new();
        for window in &self.windows {
            for fault in self.describe(window) {
                if is_near(window.begin, window.end) {
                    all.insert(format!("near it: {fault}"));
                }
                all.insert(format!("at some time: {fault}"));
            }
        }
        let unknown = self.history.ops().filter(|op| op.outcome == EventType::Info);
        for op in unknown.filter(|op| is_near(op.invoke.time().0, op.invoke.time().0)) {
            all.insert(format!("near it: {} with an unknown outcome", text::label(op.f())));
        }
        for (which, op) in ["first", "last"].into_iter().zip(ends.into_iter().flatten()) {
            let (Some(node), at) = (op.invoke.node(), op.invoke.time().0) else { continue };
            let recent = windows::during(&self.windows, at.saturating_sub(NEAR), at).into_iter();
            let recent = recent.filter(|window| self.hit(window).iter().any(|it| it == node));
            let kinds = recent.flat_map(|it| [it.kind.as_str(), "a fault"]);
            let hit = kinds.map(|kind| format!("a node just hit by {kind}"));
            let role = self.role(node, at).map(|role| format!("a {role}"));
            let nodes = hit.chain(role).chain([text::label(node)]);
            all.extend(nodes.map(|node| format!("its {which} operation went to {node}")));
        }
        all
    }

    /// Describes a fault in several ways: by its kind, its nodes, and the faults that overlap it.
    fn describe(&self, window: &Window) -> Vec<String> {
        let (kind, hit) = (&window.kind, self.hit(window));
        let groups = [
            ("the leader", hit.iter().any(|node| self.is_leader(node, window.begin))),
            ("a majority", self.nodes > 2 && 2 * hit.len() > self.nodes),
            ("all nodes", self.nodes > 1 && hit.len() == self.nodes),
        ];
        let groups = groups.into_iter().filter(|(_, is_hit)| *is_hit).map(|(name, _)| name.into());
        let targets = hit.iter().map(|node| text::label(node)).chain(groups);
        let others = windows::during(&self.windows, window.begin, window.begin).into_iter();
        let others = others.filter(|other| other.kind != *kind);
        let others = others.map(|other| format!("{kind} during {}", other.kind));
        let targets = targets.map(|target| format!("{kind} of {target}"));
        targets.chain(others).chain([kind.clone()]).collect()
    }

    /// Returns the nodes that a fault hit. A partition hits those that cannot hear the leader or a
    /// majority.
    fn hit(&self, window: &Window) -> Vec<String> {
        let Some(outcome) = window.outcome(&self.history) else { return Vec::new() };
        let is_cut_off = |unheard: &Value| {
            let unheard = unheard.as_list().unwrap_or_default();
            let is_leader = |node| self.is_leader(&text::plain(node), window.begin);
            2 * unheard.len() >= self.nodes || unheard.iter().any(is_leader)
        };
        match outcome.value() {
            Value::Map(grudge) => {
                let cut_off = grudge.iter().filter(|(_, unheard)| is_cut_off(unheard));
                cut_off.map(|(node, _)| text::plain(node)).collect()
            }
            nodes => nodes.as_list().unwrap_or_default().iter().map(text::plain).collect(),
        }
    }

    fn is_leader(&self, node: &str, at: u64) -> bool {
        self.role(node, at).is_some_and(|role| role == "leader")
    }

    /// Returns the role that a node last reported before a time.
    fn role(&self, node: &str, at: u64) -> Option<String> {
        let line = self.statuses.iter().rfind(|line| line.time < at)?;
        Some(text::label(&line.nodes.get(node)?.role))
    }
}
