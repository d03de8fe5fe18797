//! Measures how available and how fast a target was while faults were active.
//!
//! An operation counts as *answered* if it is `ok`, or if a compare-and-set failed because of the
//! value that the database found, which is an answer too. An operation belongs to the phase in
//! which it began.
//!
//! A fault's unavailability windows are the periods within it in which no operation was answered,
//! if they are longer than the usual pauses between answers.
//!
//! *CAP and PACELC* (Gilbert and Lynch 2002; Abadi 2012): under a partition, a system was
//! consistent (C) if the history of the run is linearizable or strictly serializable. If not, it
//! was available (A) if every node continued to answer operations; `P-` is neither. Without a
//! partition (E), it was consistent (C) if the same operations without any fault gave such a
//! history; otherwise it traded consistency for latency (L). Faults separate nodes from each
//! other, not clients from nodes, and clients try other nodes. So a consistent system may still
//! answer most operations; the shares show how many.

use crate::checking::run::SUCCESSES_MIN;
use crate::checking::share::{Share, began_in, certain_faults, faults_end, is_answered, ms, share};
use crate::plan::nemesis::windows::Window;
use crate::run::FinishedRun;
use quorate_checkers::final_phase;
use quorate_checkers::history::{EventType, History, OpView};
use quorate_checkers::in_doubt_locks;
use quorate_checkers::invariants::feed::{self, Feed};
use quorate_checkers::verdict::Valid;
use serde::Serialize;
use std::collections::BTreeMap;

/// Shorter pauses between answers never count as unavailability.
const PAUSE_MIN_NS: u64 = 200_000_000;
/// Pauses shorter than this multiple of the median pause do not count either.
const PAUSE_FACTOR: u64 = 20;
/// A node is available under a partition if it answers at least this share of what it answers
/// otherwise.
const AVAILABLE_SHARE: f64 = 0.9;
/// The warning about a valid run with few answers.
const FEW_ANSWERS: &str = "the run tested little; raise --rate or --time-limit";

/// The effect of one fault on the service.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Outage {
    /// The kind of fault.
    pub fault: String,
    /// The affected nodes.
    pub on: String,
    /// When the fault began, in milliseconds.
    pub begin_ms: f64,
    /// When the fault ended, in milliseconds.
    pub end_ms: f64,
    /// The operations that began during the fault.
    pub during: Share,
    /// The periods without any answer.
    pub windows_ms: Vec<(f64, f64)>,
}

/// The availability and the costs of a run.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Service {
    /// The operations that began while no fault was active.
    pub outside_faults: Share,
    /// The operations that began while a fault was active.
    pub during_faults: Share,
    /// The operations that began during partitions.
    pub during_partitions: Share,
    /// The operations that began outside partitions.
    pub without_partition: Share,
    /// The lowest rate of answers of any node during partitions, relative to its rate otherwise.
    pub worst_node: Option<f64>,
    /// The number of anomalies of each type.
    pub anomalies: BTreeMap<String, u64>,
    /// The types whose number is only a lower bound.
    pub at_least: Vec<String>,
    /// The longest time that an in-doubt transaction kept a key locked, in milliseconds.
    pub longest_in_doubt_lock_ms: Option<f64>,
    /// The number of messages that the nodes sent per successful operation of the load.
    pub messages_per_operation: Option<f64>,
    /// The reads of views, if there were any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub views: Option<Views>,
    /// The effect of each fault.
    pub outages: Vec<Outage>,
    /// `PC/EC`, `PA/EL`, ...; `None` without partitions.
    pub pacelc: Option<String>,
    /// Why the run may have missed anomalies.
    pub warning: Option<String>,
}

/// What a view costs in lag, and gives in latency.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Views {
    /// The median latency of reads, in milliseconds.
    pub latency_p50_ms: f64,
    /// The median lag, in milliseconds.
    pub lag_p50_ms: f64,
    /// The longest lag, in milliseconds.
    pub lag_max_ms: f64,
}

impl Views {
    fn of(history: &History) -> Option<Views> {
        let feeds = feed::feeds(history).ok()?;
        let mut lags: Vec<_> = feeds.iter().flat_map(Feed::lags).collect();
        lags.sort_unstable();
        let reads = feeds.iter().flat_map(|feed| &feed.views).map(|view| view.op);
        Some(Views {
            latency_p50_ms: share(reads).p50_ms?,
            lag_p50_ms: ms(lags.get(lags.len() / 2)?.0),
            lag_max_ms: ms(lags.last()?.0),
        })
    }
}

impl Service {
    /// Measures a run. `consistent` is whether the run satisfied the strongest model, and
    /// `fault_free` whether the same operations did without faults.
    pub fn of(run: &FinishedRun, consistent: Valid, fault_free: Valid) -> Service {
        let history = &run.history;
        let (end, windows) = (faults_end(history), certain_faults(history));
        let partitions: Vec<_> =
            windows.iter().filter(|it| it.kind == "partition").cloned().collect();
        let ops = || history.ops().filter(|op| op.invoke.time().0 < end);
        let worst_node = worst_node(ops(), &partitions);
        let answers = answers(history);
        let pause = pause(&answers);
        // A client that repeats the operations of another target is idle during its outages.
        let has_request = |&(begin, end): &(f64, f64)| {
            let mut open = ops().filter(|op| op.complete.is_none_or(|it| ms(it.time().0) > begin));
            open.any(|op| ms(op.invoke.time().0 + pause) < end)
        };
        let outage = |window: &Window| {
            let mut windows_ms = windows_without_answers(&answers, window.begin, window.end, pause);
            windows_ms.retain(has_request);
            Outage {
                fault: window.kind.clone(),
                on: window.label.clone(),
                begin_ms: ms(window.begin),
                end_ms: ms(window.end),
                during: share(ops().filter(|op| began_in(std::slice::from_ref(window), op))),
                windows_ms,
            }
        };
        let outages = windows.iter().map(outage).collect();
        let warning = match (run.verdict.valid, ops().filter(is_answered).count()) {
            (Valid::Unknown, _) => run.verdict.why.as_deref().map(crate::text::visible),
            (Valid::True, ..SUCCESSES_MIN) => Some(FEW_ANSWERS.to_owned()),
            _ => None,
        };
        // The final phase would add the heartbeats of its wait for lost data.
        let last = final_phase::begin(history).map(|event| event.index);
        let load = history.ops().take_while(|op| last.is_none_or(|last| op.invoke.index < last));
        let done = load.filter(|op| op.outcome == EventType::Ok).count();
        let sent = run.sent.filter(|_| done > 0);
        Service {
            outside_faults: share(ops().filter(|op| !began_in(&windows, op))),
            during_faults: share(ops().filter(|op| began_in(&windows, op))),
            during_partitions: share(ops().filter(|op| began_in(&partitions, op))),
            without_partition: share(ops().filter(|op| !began_in(&partitions, op))),
            worst_node,
            anomalies: anomalies(run),
            at_least: crate::checking::headline::lower_bounds(&run.verdict),
            longest_in_doubt_lock_ms: in_doubt_locks::longest(history)
                .map(|block| ms(block.length().0)),
            messages_per_operation: sent.map(|sent| sent as f64 / done as f64),
            views: Views::of(history),
            outages,
            pacelc: worst_node.map(|worst| pacelc_letters(worst, consistent, fault_free)),
            warning,
        }
    }

    /// Lists the anomalies with their numbers, such as `lost-write ×3, stale-read ≥1`.
    pub fn describe_anomalies(&self) -> String {
        let sign = |kind| if self.at_least.contains(kind) { '≥' } else { '×' };
        let counts = self.anomalies.iter().map(|(kind, n)| format!("{kind} {}{n}", sign(kind)));
        crate::text::join(counts, ", ")
    }

    /// Describes how the node that suffered most served during partitions.
    pub fn describe_worst_node(&self) -> Option<String> {
        Some(match 100.0 * self.worst_node? {
            ..0.05 => "answered no requests during partitions".to_owned(),
            99.95.. => "answered as reliably during partitions as otherwise".to_owned(),
            share => {
                format!("answered {share:.1} % as reliably during partitions as otherwise")
            }
        })
    }
}

/// Counts the anomalies by type; for checkers that do not count, those that they show.
fn anomalies(run: &FinishedRun) -> BTreeMap<String, u64> {
    let mut counts = BTreeMap::new();
    for (kind, count) in run.verdict.figures().flat_map(|figures| &figures.found) {
        *counts.entry((*kind).to_owned()).or_default() += count;
    }
    for kind in &run.verdict.anomaly_types {
        let shown = run.verdict.anomalies.iter().filter(|anomaly| anomaly.kind == *kind).count();
        counts.entry(kind.clone()).or_insert(shown.max(1) as u64);
    }
    counts.retain(|_, count| *count > 0);
    counts
}

fn pacelc_letters(worst: f64, consistent: Valid, fault_free: Valid) -> String {
    let partition = match (worst >= AVAILABLE_SHARE, consistent) {
        (_, Valid::Unknown) => "P?",
        (_, Valid::True) => "PC",
        (true, Valid::False) => "PA",
        (false, Valid::False) => "P-",
    };
    let otherwise = match fault_free {
        Valid::True => "EC",
        Valid::False => "EL",
        Valid::Unknown => "E?",
    };
    format!("{partition}/{otherwise}")
}

/// Returns the lowest rate of answers of any node during partitions, relative to its rate
/// otherwise.
fn worst_node<'a>(ops: impl Iterator<Item = OpView<'a>>, partitions: &[Window]) -> Option<f64> {
    let mut nodes: BTreeMap<&str, [(usize, usize); 2]> = BTreeMap::new();
    for op in ops {
        let Some(node) = op.invoke.node() else { continue };
        let (requested, answered) =
            &mut nodes.entry(node).or_default()[usize::from(began_in(partitions, &op))];
        *requested += 1;
        *answered += usize::from(is_answered(&op));
    }
    let rate = |(requested, answered): (usize, usize)| answered as f64 / requested as f64;
    let shares = nodes.values().filter(|[_, during]| during.0 > 0).map(|[outside, during]| {
        let usual = if outside.1 > 0 { rate(*outside) } else { 1.0 };
        rate(*during) / usual
    });
    shares.reduce(f64::min)
}

/// Returns the times of all answers in order.
fn answers(history: &History) -> Vec<u64> {
    let ops = history.ops().filter(is_answered);
    let mut answers: Vec<u64> = ops.filter_map(|op| Some(op.complete?.time().0)).collect();
    answers.sort_unstable();
    answers
}

/// Returns the longest pause between answers that does not count as unavailability.
fn pause(answers: &[u64]) -> u64 {
    let mut gaps: Vec<u64> = answers.windows(2).map(|pair| pair[1] - pair[0]).collect();
    gaps.sort_unstable();
    let usual = gaps.get(gaps.len() / 2).copied().unwrap_or(0);
    PAUSE_MIN_NS.max(PAUSE_FACTOR * usual)
}

/// Returns the periods within a fault that have no answer and are longer than `pause`.
fn windows_without_answers(answers: &[u64], begin: u64, end: u64, pause: u64) -> Vec<(f64, f64)> {
    let first = answers.partition_point(|at| *at <= begin);
    let last = answers.partition_point(|at| *at < end);
    let inner = answers[first.min(last)..last].iter().copied();
    let bounds: Vec<u64> = [begin].into_iter().chain(inner).chain([end]).collect();
    let long = bounds.windows(2).filter(|pair| pair[1] - pair[0] > pause);
    long.map(|pair| (ms(pair[0]), ms(pair[1]))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_letters_show_availability_and_consistency() {
        let (yes, no) = (Valid::True, Valid::False);
        assert_eq!(pacelc_letters(0.2, yes, yes), "PC/EC");
        assert_eq!(pacelc_letters(1.0, no, no), "PA/EL");
        assert_eq!(pacelc_letters(1.0, no, yes), "PA/EC");
        assert_eq!(pacelc_letters(1.0, yes, yes), "PC/EC");
        assert_eq!(pacelc_letters(0.2, no, Valid::Unknown), "P-/E?");
    }

    #[test]
    fn windows_without_answers_are_clipped_to_the_fault() {
        let answers: Vec<u64> = (0..10).map(|at| at * 10).chain([400, 410, 900]).collect();
        assert_eq!(windows_without_answers(&answers, 50, 500, 100), [(ms(90), ms(400))]);
        assert_eq!(windows_without_answers(&answers, 420, 800, 100), [(ms(420), ms(800))]);
        assert_eq!(windows_without_answers(&answers, 0, 80, 100), []);
    }
}
