//! The four session guarantees (Terry et al., *Session Guarantees for Weakly Consistent
//! Replicated Data*, 1994), for registers.
//!
//! A session is a process. The writes of each key have one order, which is the same for all
//! sessions but is not recorded in the history. A guarantee holds if *some* order of each key's
//! writes meets its demands. In this order the initial value comes first, and the writes of each
//! session keep their order:
//!
//! * *Read your writes*: a session's reads return nothing older than its own earlier writes.
//! * *Monotonic reads*: a session's reads return nothing older than its earlier reads.
//! * *Monotonic writes*: once a session has read a write, it reads nothing older than the earlier
//!   writes of that write's session, on any key.
//! * *Writes follow reads*: a write is newer than everything that its session had read of the
//!   key. And once a session has read the write, it reads nothing older than what the
//!   write's session had read before it, on any key.
//!
//! This is the part of the definitions that clients can observe; the definitions themselves refer
//! to the writes that servers hold. Only one step is followed, from a write to the earlier reads
//! and writes of its own session. What the writers of *those* had seen matters only for causal
//! consistency (see [`consistency`](crate::consistency)).
//!
//! Each demand says that one write of a key is older than another. So a guarantee is violated
//! exactly if its demands form a cycle, or put a write before the initial value. Monotonic reads
//! alone does not require a session's own writes to keep their order. The four guarantees are
//! also checked together, because their demands may contradict each other even if those of each
//! guarantee do not.
//!
//! *Values*: if a value was written twice, or the initial value was written (as `delete` does), a
//! search chooses the write that each of its reads saw, for each guarantee separately. A read
//! of a value that nobody wrote, or only its own session later, violates all guarantees. A crashed
//! write counts as soon as a session has read it. A compare-and-set is a read and then a
//! write; one that replaces a value by itself only reads.
//!
//! *Cost*: O(n) for the first two guarantees and O(n · sessions) for the others, in two passes.
//! Memory is needed only for demands on versions that were not written in the order of their
//! invocations.

mod cycle;
mod demand;
mod sessions;

use crate::consistency::{ConsistencyChecker, ModelResult, Operations, Options, rewrite};
use crate::history::History;
use crate::models::Model;
use crate::transactions::registers::ReadsFrom;
use crate::transactions::serial;
use crate::transactions::sources::{self, Criterion};
use crate::transactions::weak::Conclusion;
use crate::verdict::{Anomaly, CheckerReport, Valid};
use demand::Demand;
use sessions::Sessions;
use std::cell::LazyCell;
use std::collections::BTreeSet;

/// The maximum number of cycles that are explained for each guarantee.
const EXPLAINED_MAX: usize = 4;
/// The budget of the search for each guarantee if another one is certainly violated.
const STEPS_FEW: u64 = 50_000;

const GUARANTEES: [Model; 4] = [
    Model::ReadYourWrites,
    Model::MonotonicReads,
    Model::MonotonicWrites,
    Model::WritesFollowReads,
];

/// All four guarantees together.
const ALL_FOUR: Model = Model::SessionGuarantees;

/// Checks all session guarantees of a history of reads and writes.
pub fn check(history: &History, options: &Options<'_>) -> CheckerReport {
    check_only(history, &[ALL_FOUR], options)
}

/// Checks only these guarantees.
pub fn check_only(history: &History, guarantees: &[Model], options: &Options<'_>) -> CheckerReport {
    let is_wanted = |it: &Model| guarantees.contains(it) || guarantees.contains(&ALL_FOUR);
    let wanted: Vec<Model> = GUARANTEES.into_iter().chain([ALL_FOUR]).filter(is_wanted).collect();
    let for_all = LazyCell::new(|| {
        let options = Options { stop: options.stop, ..Options::default() };
        ConsistencyChecker::new(history, options).for_all_models()
    });
    let all_hold = || for_all.as_ref().is_some_and(|all| all.valid == Valid::True);
    try_check(history, &wanted, options, &all_hold).unwrap_or_else(|why| {
        let Some(ModelResult { valid, why, anomaly, .. }) = for_all.clone() else {
            return CheckerReport::unknown(why);
        };
        let models = wanted.iter().map(|model| (model.name().to_owned(), valid)).collect();
        CheckerReport {
            anomalies: Vec::from_iter(anomaly),
            models,
            ..CheckerReport::new(valid, why)
        }
    })
}

/// Checks the guarantees one by one. `all_hold` returns whether a stronger model proves them.
/// Fails at a limit, and if a read has no write.
fn try_check(
    history: &History,
    wanted: &[Model],
    options: &Options<'_>,
    all_hold: &dyn Fn() -> bool,
) -> Result<CheckerReport, String> {
    let operations = Operations::of(history)?;
    let registers = ReadsFrom::new(&operations.table);
    if registers.flawed() > 0 || operations.contradiction.is_some() {
        return Err("an operation has an impossible result".into());
    }
    let sessions = Sessions::of(history, &registers);
    let demands = demand::all(&sessions, options).map_err(|why| why.to_string())?;
    let (mut report, mut broken) = (CheckerReport::new(Valid::True, None), Vec::new());
    report.details.insert("sessions".into(), sessions.steps().len().into());
    report.details.insert("reads".into(), (sessions.reads() + registers.ambiguous()).into());
    report.details.insert("writes".into(), sessions.writes().into());
    let certain: Vec<_> = wanted.iter().map(|it| violations(&sessions, &demands, *it)).collect();
    let may_hold = certain.iter().all(|(cycles, _)| cycles.is_empty());
    let steps = options.steps.min(if may_hold { u64::MAX } else { STEPS_FEW });
    let search = |guarantee| search(history, &registers, guarantee, &Options { steps, ..*options });
    // One search is enough if the guarantees hold together.
    let together =
        LazyCell::new(|| (may_hold && wanted.contains(&ALL_FOUR)).then(|| search(ALL_FOUR)));
    for (&guarantee, (cycles, keys)) in wanted.iter().zip(certain) {
        let name = guarantee.name();
        if guarantee == ALL_FOUR && !broken.is_empty() {
            report.models.insert(name.into(), Valid::False);
            break;
        }
        let shown = cycles.iter().take(EXPLAINED_MAX);
        let anomalies = shown.map(|cycle| anomaly(name, &sessions, cycle)).collect();
        let mut found = Conclusion { anomalies, undecided: None };
        if cycles.is_empty() && registers.ambiguous() > 0 && !all_hold() {
            let known =
                together.clone().filter(|it| guarantee == ALL_FOUR || it.valid() == Valid::True);
            found = known.unwrap_or_else(|| search(guarantee));
        }
        let Conclusion { anomalies, undecided } = &mut found;
        anomalies
            .retain(|it| rewrite(history, &it.ops).map(|why| *undecided = Some(why)).is_none());
        let open = undecided.take().or_else(|| operations.omission());
        *undecided = open.filter(|_| anomalies.is_empty() && !all_hold());
        if guarantee != ALL_FOUR {
            let keys = if anomalies.is_empty() { 0 } else { keys.max(1) };
            report.details.insert(name.into(), keys.into());
            report.figures.violating_keys.insert(guarantee, keys);
        }
        report.models.insert(name.into(), found.valid());
        report.valid = report.valid.and(found.valid());
        report.figures.unclear = report.figures.unclear.or(found.undecided);
        broken.extend(found.anomalies.first().map(|_| name));
        report.anomalies.extend(found.anomalies);
    }
    let first = report.anomalies.first();
    let why = first.map(|it| format!("not {}: {}", broken.join(", not "), it.explanation));
    report.why = why.or(report.figures.unclear.clone());
    Ok(report)
}

/// Searches for writes of the ambiguous reads with which a guarantee holds.
fn search(
    history: &History,
    registers: &ReadsFrom<'_>,
    guarantee: Model,
    options: &Options<'_>,
) -> Conclusion {
    let cycles = |sessions: &Sessions<'_>| {
        let demands = demand::all(sessions, options).map_err(|why| why.to_string())?;
        Ok::<_, String>(violations(sessions, &demands, guarantee).0)
    };
    let criterion = Criterion {
        kind: guarantee.name(),
        is_violated: &|part| Ok(!cycles(&Sessions::of(history, part))?.is_empty()),
        explain: &|part| {
            let sessions = Sessions::of(history, part);
            Some(anomaly(guarantee.name(), &sessions, cycles(&sessions).ok()?.first()?))
        },
    };
    let limits = serial::Options { steps: options.steps, stop: options.stop };
    sources::search(registers, &criterion, &limits)
}

/// Returns the cycles that violate a guarantee, at most one per key, each as its demands in order.
/// Also returns the number of keys with a violation.
fn violations(
    sessions: &Sessions<'_>,
    demands: &[Demand],
    guarantee: Model,
) -> (Vec<Vec<Demand>>, usize) {
    let edges = (0..).zip(demands).filter(|(_, it)| guarantee == ALL_FOUR || it.is_of(guarantee));
    let edges = edges.map(|(number, it)| (it.older, (it.newer, number))).collect();
    let join = |cycle: Vec<u32>| {
        let cycle: Vec<_> = cycle.iter().map(|number| &demands[*number as usize]).collect();
        demand::join_horizons(sessions, &cycle)
    };
    let mut found: Vec<_> = cycle::find(sessions, edges).into_iter().map(join).collect();
    let key = |demand: &Demand| sessions.key_of(demand.older);
    let mut keys: BTreeSet<u32> = found.iter().flatten().map(key).collect();
    let early = demand::reads_of_own_future(sessions);
    keys.extend(early.iter().map(key));
    let first = early.first().filter(|_| found.is_empty());
    found.extend(first.map(|demand| vec![*demand]));
    (found, keys.len())
}

fn anomaly(name: &str, sessions: &Sessions<'_>, cycle: &[Demand]) -> Anomaly {
    let ops: BTreeSet<_> = cycle.iter().flat_map(|demand| demand.causes).flatten().collect();
    Anomaly::of("session", name, demand::explain(sessions, name, cycle), Vec::from_iter(ops))
}
