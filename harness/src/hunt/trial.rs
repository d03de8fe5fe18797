//! Simulates one run in memory, for hunting and shrinking. It does the same as `run`, but writes
//! no files.

use crate::checking;
use crate::checking::stopped;
use crate::plan::Plan;
use crate::plan::nemesis::FaultKind;
use crate::plan::nemesis::windows::{self, FaultEvent};
use crate::plan::subject::Subject;
use crate::run::Run;
use crate::run::interpreter::Interpreter;
use crate::run::messages::{self, Message};
use crate::run::recorder::Recorder;
use crate::world::sim::Simulated;
use crate::world::{State, World};
use anyhow::{Result, bail};
use quorate_checkers::history::{History, Nanos, Process};
use quorate_checkers::verdict::{Anomaly, Valid, Verdict};
use quorate_checkers::{final_phase::NODE_DIED, recovery};
use quorate_targets::seed::fnv1a;
use quorate_targets::sim::{self, CoverageCounters, Detail, RoleChange, Trace};
use std::collections::BTreeSet;
use std::time::Duration;

/// The length of the time windows that are hashed, in nanoseconds.
const WINDOW: u64 = 200_000_000;

/// A simulated run and its verdict.
#[derive(Debug)]
pub struct Trial {
    /// The history.
    pub history: History,
    /// The verdict of the checkers.
    pub verdict: Verdict,
    /// How often each interesting state was reached.
    pub coverage: CoverageCounters,
    /// The counters of the simulator.
    pub counts: sim::Counts,
    /// The virtual time at the end.
    pub end: Nanos,
    /// The trace of events, in the requested detail.
    pub trace: Trace,
    /// The messages between the nodes, if the detail includes payloads.
    pub messages: Vec<Message>,
    /// The changes of role or term, likewise.
    pub role_changes: Vec<RoleChange>,
    /// Hashes of the situation in each time window: see `windows`.
    pub windows: Vec<u64>,
}

/// Why a run failed.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Failure {
    /// The name of the violated invariant or of the checker. Failures with equal reasons count as
    /// the same failure.
    pub reason: String,
    /// The type of the simplest anomaly.
    pub kind: String,
    /// The types of anomaly, without duplicates.
    pub anomaly_types: Vec<String>,
    /// The explanation in a sentence.
    pub why: String,
    /// When the failure could first be observed, in nanoseconds of virtual time.
    pub at: u64,
}

/// Simulates a plan in memory. The checkers use one thread.
pub fn carry_out(plan: &Plan, detail: Detail) -> Result<Trial> {
    let mut run = Run::new(plan.clone(), None)?;
    let Subject::Simulated(target, conditions) = run.subject else { bail!("not a simulation") };
    let mut world = Simulated::new(target, conditions, plan, Some(detail))?;
    let mut recorder = Recorder::default();
    let mut snapshots = Vec::new();
    let mut observer = |state: &State<'_>, _: &Recorder| {
        snapshots.push((state.time, snapshot(state, plan.nodes)));
        Ok(())
    };
    let mut interpreter = Interpreter::new(&mut run, &mut world, &mut recorder);
    if interpreter.await_service()? {
        interpreter.drive(&mut observer)?;
    }
    let (history, mut request) = (recorder.finish()?, run.request);
    request.threads = Some(1);
    request.timeout = Duration::from_mins(1);
    request.in_depth = false;
    Ok(Trial {
        verdict: checking::check(&history, &request),
        coverage: world.cluster.coverage(),
        counts: world.cluster.counts(),
        end: world.now(),
        messages: messages::of_simulation(world.cluster.message_log().messages()),
        role_changes: world.state().role_changes.to_vec(),
        trace: world.cluster.trace().clone(),
        windows: windows(&history, &snapshots),
        history,
    })
}

impl Trial {
    /// Returns why the run failed, if it did. An undecided check is not a failure.
    pub fn failure(&self) -> Option<Failure> {
        let anomaly = violations(&self.verdict).next()?;
        Some(Failure {
            reason: reason(anomaly).to_owned(),
            kind: anomaly.kind.clone(),
            anomaly_types: self.verdict.anomaly_types.clone(),
            why: anomaly.explanation.clone(),
            at: last_time(&self.history, anomaly).unwrap_or(self.end).0,
        })
    }

    /// Returns why a checker of the history could not decide, if so. Checkers of the run itself
    /// do not count: it does not matter here how many operations succeeded or whether nodes
    /// recovered.
    pub fn undecided(&self) -> Option<String> {
        let mut reports = self.verdict.checkers.iter();
        let (name, report) = reports.find(|(name, report)| {
            report.valid == Valid::Unknown && !["stats", "recovery", "run"].contains(&name.as_str())
        })?;
        Some(format!("{name}: {}", report.why.as_deref().unwrap_or_default()))
    }
}

/// Returns the anomalies that make a run fail, the simplest first.
pub fn violations(verdict: &Verdict) -> impl Iterator<Item = &Anomaly> {
    verdict.anomalies.iter().filter(|anomaly| {
        let report = verdict.checkers.get(&anomaly.checker);
        report.is_some_and(|report| report.valid == Valid::False) || anomaly.kind == NODE_DIED
    })
}

/// Returns the end of the last operation in an anomaly.
pub fn last_time(history: &History, anomaly: &Anomaly) -> Option<Nanos> {
    let times = anomaly.ops.iter().filter_map(|index| {
        let event = history.events().get(index.0 as usize)?;
        Some(history.op_at(*index).and_then(|op| op.complete).unwrap_or(event).time())
    });
    times.max()
}

/// Returns the reason of a failure. One bug may cause several types of anomaly in a history, so
/// only the checker counts. For two checkers, however, each type is a different problem.
pub fn reason(anomaly: &Anomaly) -> &str {
    let by_kind = [stopped::CHECKER, recovery::CHECKER].contains(&anomaly.checker.as_str());
    if by_kind { &anomaly.kind } else { &anomaly.checker }
}

/// Summarizes the cluster at the end of a tick: the number of leaders, the difference between
/// terms, and the number of silent nodes.
fn snapshot(State { statuses, .. }: &State<'_>, nodes: u16) -> String {
    let leaders = statuses.values().filter(|status| status.role == "leader").count();
    let terms = || statuses.values().map(|status| status.term);
    let gap = match terms().max().unwrap_or(0) - terms().min().unwrap_or(0) {
        gap @ 0..=3 => gap,
        4..=8 => 4,
        _ => 5,
    };
    let silent = usize::from(nodes).saturating_sub(statuses.len()).min(3);
    format!("{leaders} {gap} {silent}")
}

/// Hashes the situation in each time window: the snapshot, the active faults, and the errors that
/// clients got. Each pair of successive windows has a hash too, because their order matters.
fn windows(history: &History, snapshots: &[(Nanos, String)]) -> Vec<u64> {
    let mut events = history.events().iter().peekable();
    let mut active: BTreeSet<FaultKind> = BTreeSet::new();
    let mut hashes = Vec::new();
    for (time, snapshot) in snapshots.iter().filter(|(time, _)| time.0 % WINDOW < WINDOW / 2) {
        let mut errors = BTreeSet::new();
        while let Some(event) = events.next_if(|event| event.time() <= *time) {
            if event.process() == Process::Nemesis {
                match windows::fault_event(event.f()) {
                    FaultEvent::Begins(kind) => {
                        active.extend(FaultKind::ALL.iter().filter(|fault| fault.name() == kind));
                    }
                    FaultEvent::Ends(kind) => active.retain(|fault| fault.name() != kind),
                    FaultEvent::Other => {}
                }
            } else if let Some(label) = event.error_label() {
                errors.insert(format!("{:?} {:?}", event.kind(), label.to_string()));
            }
        }
        hashes.push(fnv1a(format!("{snapshot} {active:?} {errors:?}").as_bytes()));
    }
    let pairs: Vec<u64> = hashes.windows(2).map(|pair| pair[0].rotate_left(17) ^ pair[1]).collect();
    hashes.extend(pairs);
    hashes
}
