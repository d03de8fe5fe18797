//! The four session guarantees (Terry et al., *Session Guarantees for Weakly Consistent
//! Replicated Data*, 1994), for registers with unique values.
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
//! *Assumptions*: the values of a key are unique. If a value was written twice, or the initial
//! value was written (as `delete` does), its reads are ignored. If there are any, what the others
//! do not violate is "unknown", unless the history is shown to be sequentially consistent. A read
//! of a value that nobody wrote violates all guarantees. A crashed write counts as soon as a
//! session has read it. A compare-and-set reads one version and writes the next; one that replaces
//! a value by itself only reads.
//!
//! *Cost*: O(n) for the first two guarantees and O(n · sessions) for the others, in two passes.
//! Memory is needed only for demands on versions that were not written in the order of their
//! invocations.

mod cycle;
mod demand;
mod sessions;

use crate::consistency::{ConsistencyChecker, ModelResult, Options, rewrite};
use crate::figures::Figures;
use crate::history::History;
use crate::linearizable::{Unknown, same_initial};
use crate::models::Model;
use crate::verdict::{Anomaly, CheckerReport, Valid};
use cycle::Labelled;
use demand::Demand;
use sessions::Sessions;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of cycles that are explained for each guarantee.
const EXPLAINED_MAX: usize = 4;

const GUARANTEES: [Model; 4] = [
    Model::ReadYourWrites,
    Model::MonotonicReads,
    Model::MonotonicWrites,
    Model::WritesFollowReads,
];

/// All four guarantees together.
const ALL_FOUR: Model = Model::SessionGuarantees;

/// Checks only these guarantees.
pub fn check_only(history: &History, guarantees: &[Model], options: &Options<'_>) -> CheckerReport {
    let mut report = check(history, options);
    if guarantees.contains(&ALL_FOUR) || report.valid == Valid::Unknown {
        return report;
    }
    let names: Vec<&str> = guarantees.iter().map(|model| model.name()).collect();
    report.models.retain(|name, _| names.contains(&name.as_str()));
    let guarantees = GUARANTEES.map(Model::name);
    let is_other = |kind: &str| guarantees.contains(&kind) || kind == ALL_FOUR.name();
    report
        .anomalies
        .retain(|anomaly| names.contains(&anomaly.kind.as_str()) || !is_other(&anomaly.kind));
    report.valid = report.models.values().copied().fold(Valid::True, Valid::and);
    report.why = report.anomalies.first().map(|anomaly| {
        let broken = report.models.iter().filter(|(_, valid)| **valid == Valid::False);
        let broken: Vec<&str> = broken.map(|(name, _)| name.as_str()).collect();
        format!("not {}: {}", broken.join(", not "), anomaly.explanation)
    });
    if report.valid == Valid::Unknown {
        report.why.clone_from(&report.figures.unclear);
    }
    report
}

/// Checks the session guarantees of a history of reads and writes. Of the `options`, only the
/// limits of time and memory apply.
pub fn check(history: &History, options: &Options<'_>) -> CheckerReport {
    if let Err(why) = same_initial(history) {
        return CheckerReport::unknown(why);
    }
    let sessions = match Sessions::of(history) {
        Ok(sessions) => sessions,
        Err(why) => return without_versions(history, why, options),
    };
    let demands = match demand::all(&sessions, options) {
        Ok(demands) => demands,
        Err(why) => return without_versions(history, why.to_string(), options),
    };
    let mut unclear = sessions.unclear.clone();
    let mut explain = |name: &str, found: &[Vec<Demand>]| {
        let first = found.iter().take(EXPLAINED_MAX).map(|cycle| anomaly(name, &sessions, cycle));
        let is_certain =
            |it: &Anomaly| rewrite(history, &it.ops).map(|why| unclear = Some(why)).is_none();
        first.filter(is_certain).collect::<Vec<_>>()
    };
    let mut models = BTreeMap::new();
    let mut anomalies = Vec::new();
    let (mut details, mut figures) = (serde_json::Map::new(), Figures::default());
    details.insert("sessions".into(), sessions.steps().len().into());
    details.insert("reads".into(), sessions.reads().into());
    details.insert("writes".into(), sessions.writes().into());
    let mut broken = Vec::new();
    for guarantee in GUARANTEES {
        if options.is_stopped() {
            return CheckerReport::unknown(Unknown::Stopped.to_string());
        }
        let name = guarantee.name();
        let mut found = cycles(&sessions, &demands, |demand| demand.is_of(guarantee));
        let key = |demand: &Demand| sessions.key_of(demand.older);
        let mut keys: BTreeSet<u32> = found.iter().flatten().map(key).collect();
        if guarantee == Model::WritesFollowReads {
            let early = demand::reads_of_own_future(&sessions);
            keys.extend(early.iter().map(key));
            let first = early.first().filter(|_| found.is_empty());
            found.extend(first.map(|demand| vec![*demand]));
        }
        let explained = explain(name, &found);
        let valid = match (explained.is_empty(), found.is_empty() && sessions.unclear.is_none()) {
            (false, _) => Valid::False,
            (true, false) => Valid::Unknown,
            (true, true) => Valid::True,
        };
        models.insert(name.to_owned(), valid);
        let keys = if explained.is_empty() { 0 } else { keys.len() };
        details.insert(name.into(), keys.into());
        figures.violating_keys.insert(guarantee, keys);
        broken.extend(explained.first().map(|_| name));
        anomalies.extend(explained);
    }
    if broken.is_empty() {
        let found = cycles(&sessions, &demands, |_| true);
        anomalies.extend(explain(ALL_FOUR.name(), &found).into_iter().take(1));
        broken.extend(anomalies.first().map(|_| ALL_FOUR.name()));
    }
    figures.unclear.clone_from(&unclear);
    if let Some(why) = unclear.filter(|_| broken.is_empty()) {
        return without_versions(history, why, options);
    }
    let valid = if broken.is_empty() { Valid::True } else { Valid::False };
    models.insert(ALL_FOUR.name().to_owned(), valid);
    let first = anomalies.first().map_or("", |anomaly| anomaly.explanation.as_str());
    let why = (valid == Valid::False).then(|| format!("not {}: {first}", broken.join(", not ")));
    CheckerReport { valid, why, details, figures, anomalies, models }
}

/// Checks a history whose reads cannot be assigned to writes.
fn without_versions(history: &History, why: String, options: &Options<'_>) -> CheckerReport {
    let options = Options { stop: options.stop, ..Options::default() };
    let checker = ConsistencyChecker::new(history, options);
    let Some(ModelResult { valid, why, anomaly, .. }) = checker.for_all_models() else {
        return CheckerReport::unknown(why);
    };
    let guarantees = GUARANTEES.into_iter().chain([ALL_FOUR]);
    let models = guarantees.map(|model| (model.name().to_owned(), valid)).collect();
    let anomalies = anomaly.into_iter().collect();
    CheckerReport { anomalies, models, ..CheckerReport::new(valid, why) }
}

/// Returns the cycles that these demands form, at most one per key, each as its demands in order.
fn cycles(
    sessions: &Sessions<'_>,
    demands: &[Demand],
    chosen: impl Fn(&Demand) -> bool,
) -> Vec<Vec<Demand>> {
    let edges = (0..).zip(demands).filter(|(_, demand)| chosen(demand));
    let edges = edges.map(|(number, it)| (it.older, Labelled(it.newer, number))).collect();
    let found = cycle::find(sessions, edges).into_iter();
    let of_cycle =
        |cycle: Vec<u32>| -> Vec<_> { cycle.iter().map(|n| &demands[*n as usize]).collect() };
    found.map(|cycle| demand::join_horizons(sessions, &of_cycle(cycle))).collect()
}

fn anomaly(name: &str, sessions: &Sessions<'_>, cycle: &[Demand]) -> Anomaly {
    let ops: BTreeSet<_> = cycle.iter().flat_map(|demand| demand.causes).flatten().collect();
    Anomaly::of("session", name, demand::explain(sessions, name, cycle), Vec::from_iter(ops))
}
