//! Finds the single faults and messages without which a run has no violation.
//!
//! Any omission changes the timing of everything after it, and that alone can make a rare violation
//! vanish. So the most promising omissions get a control: the timing changes at that moment in both
//! groups of runs, and only one group lacks the fault or message.

use super::experiment::Experiment;
use super::explanation::{Cause, CauseKind, Jump, Omission, Omissions};
use super::fisher;
use crate::plan::{Plan, nemesis};
use std::cmp::Reverse;

/// The maximum number of faults to omit, and of messages before the violation.
const FAULTS_MAX: usize = 20;
const MESSAGES_MAX: usize = 24;
/// The maximum number of omissions with a control, of faults and of messages each.
const CONTROLS_MAX: usize = 2;

/// Omits the last faults, the last messages, and the messages that jumps name, one at a time. The
/// operation that observed the violation began at `witness`. Its own messages would only hide it.
pub(super) fn try_each(
    experiment: &mut Experiment<'_>,
    events: &[Cause],
    jumps: &[Jump],
    witness: Option<u64>,
) -> Omissions {
    let is_named = |event: &Cause| jumps.iter().any(|jump| jump.events.contains(event));
    let is_fault = |event: &&Cause| matches!(event.kind, CauseKind::Fault { .. });
    let faults: Vec<&Cause> = events.iter().rev().filter(is_fault).take(FAULTS_MAX).collect();
    let is_earlier = |sent| witness.is_none_or(|witness| sent < witness);
    let received = events.iter().rev().filter(|event| match event.kind {
        CauseKind::Received { sent_ns, .. } => is_earlier(sent_ns) || is_named(event),
        _ => false,
    });
    let received = received.enumerate().filter(|(nth, it)| *nth < MESSAGES_MAX || is_named(it));
    let mut messages: Vec<&Cause> = received.map(|(_, event)| event).collect();
    // A duplicate is lost together with its original.
    messages.sort_by_key(|event| event.kind);
    messages.dedup_by_key(|event| event.kind);

    let mut vanished = Vec::new();
    for tried in [&faults, &messages] {
        let plans: Vec<Plan> = tried.iter().map(|it| without(&experiment.plan, it)).collect();
        let results = experiment.violations(&plans).into_iter().zip(tried.iter().zip(plans));
        let mut gone: Vec<_> = results.filter(|(fails, _)| !fails).map(|(_, it)| it).collect();
        gone.sort_by_key(|(cause, _)| Reverse((is_named(cause), cause.at_ns)));
        for (nth, (cause, plan)) in gone.into_iter().enumerate() {
            let counts = (nth < CONTROLS_MAX).then(|| control(experiment, cause, &plan)).flatten();
            vanished.push(Omission { cause: (*cause).clone(), with_and_without: counts });
        }
    }
    vanished.sort_by_key(|omission| omission.cause.at_ns);
    Omissions { faults: faults.len(), messages: messages.len(), vanished }
}

/// Returns the plan without a message, or without a fault and its healing.
fn without(plan: &Plan, cause: &Cause) -> Plan {
    let mut plan = Plan { omitted_message: cause.kind.message(), ..plan.clone() };
    if let CauseKind::Fault { action } = cause.kind {
        let pair = nemesis::pairs(&plan.schedule).into_iter().find(|pair| pair[0] == action);
        for place in pair.into_iter().flatten().rev() {
            plan.schedule.remove(place);
        }
    }
    plan
}

/// Returns how many runs with other timing have the violation with and without its supposed cause,
/// if the difference is significant.
fn control(experiment: &mut Experiment<'_>, cause: &Cause, without: &Plan) -> Option<(u32, u32)> {
    // The number of a message is certain only once it has been sent.
    let at =
        if let CauseKind::Received { sent_ns, .. } = cause.kind { sent_ns } else { cause.at_ns };
    let with = experiment.retime_at(&experiment.plan.clone(), at);
    let seeds = experiment.seeds;
    if !fisher::is_more_often(with, 0, seeds) {
        return None;
    }
    let without = experiment.retime_at(without, at);
    fisher::is_more_often(with, without, seeds).then_some((with, without))
}
