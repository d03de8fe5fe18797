//! Remarks that accompany a verdict: that the run was interrupted, had fewer faults than
//! requested, or restarted nodes that crashed. They are derived from the files of the run alone,
//! so that `quorate check` repeats them.

use super::results;
use crate::checking::checks_only_success;
use crate::plan::{Plan, SubjectKind, nemesis};
use crate::text;
use crate::world::cluster::{logs, node_folder};
use crate::world::external::shell::RESTARTS;
use quorate_checkers::final_phase;
use quorate_checkers::history::{History, Process};
use std::io::{BufRead, BufReader};
use std::path::Path;

/// Returns the remarks on a history and its run.
pub fn of(history: &History, plan: Option<&Plan>) -> Vec<String> {
    let at = |f| final_phase::nemesis_events(history, f).next();
    let mut remarks = Vec::new();
    if let Some(event) = at(final_phase::INTERRUPTED) {
        let first_op = history.events().iter().find(|it| it.process() != Process::Nemesis);
        let begin = first_op.map_or(0, |it| it.time().0);
        let seconds = event.time().0.saturating_sub(begin) as f64 / 1e9;
        let limit = plan.map(|plan| plan.time_limit.as_secs_f64()).filter(|it| *it >= seconds);
        let of = limit.map_or_default(|limit| format!(" of {limit} s"));
        let finale = at(final_phase::FINAL_PHASE).map(|event| event.index);
        remarks.push(if finale.is_some_and(|finale| finale < event.index) {
            let why = event.value().as_str().and_then(|why| why.lines().next());
            let why = why.map_or_default(|why| format!(": {why}"));
            format!("interrupted in the final phase{why}")
        } else {
            format!("interrupted after {seconds:.1} s{of}")
        });
    }
    remarks.extend(plan.and_then(rarer_faults));
    remarks.extend(plan.and_then(few_clients));
    remarks
        .extend(plan.filter(|plan| checks_only_success(plan)).map(|_| NOTHING_CHECKED.to_owned()));
    remarks
}

/// Returns a remark if `restart` in the target file has started nodes again. No checker sees that.
pub fn restarts(plan: &Plan, folder: &Path) -> Option<String> {
    let SubjectKind::External(_) = plan.subject_kind() else { return None };
    let nodes = plan.members().into_iter().filter_map(|node| {
        let log = results::open(&node_folder(folder, node).join(logs::STDERR)).ok()?;
        let lines = BufReader::new(log).split(b'\n').map_while(Result::ok);
        let count = lines.filter(|line| String::from_utf8_lossy(line).contains(RESTARTS)).count();
        (count > 0).then(|| format!("{node} ×{count}"))
    });
    let nodes: Vec<String> = nodes.collect();
    (!nodes.is_empty()).then(|| {
        let (nodes, log) = (text::list(&nodes), logs::STDERR);
        format!("nodes exited by themselves and were restarted: {nodes}; see their {log}")
    })
}

/// The remark on a run whose only claim is that operations succeed.
const NOTHING_CHECKED: &str = "the target does not guarantee what this workload checks, so only its \
                               availability was checked";

/// Returns a remark if some nodes of a user's system had no client of their own.
fn few_clients(plan: &Plan) -> Option<String> {
    let is_users =
        matches!(plan.subject_kind(), SubjectKind::External(_) | SubjectKind::Maelstrom(_));
    let remark = "with fewer clients than nodes, the load may have missed some nodes; use -c 1n";
    (is_users && plan.concurrency < usize::from(plan.nodes)).then(|| remark.to_owned())
}

/// Returns a remark if the faults of a very long run were further apart than requested.
fn rarer_faults(plan: &Plan) -> Option<String> {
    let gap = nemesis::mean_gap(plan.nemesis_interval, plan.time_limit);
    (gap > plan.nemesis_interval && !plan.nemesis.is_empty()).then(|| {
        let (gap, wanted) = (gap.as_secs_f64(), plan.nemesis_interval.as_secs_f64());
        let why = "because the run is very long";
        format!("faults of each kind are {gap:.1} s apart instead of {wanted:.1} s, {why}")
    })
}
