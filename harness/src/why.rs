//! Finds the causes of a violation in a simulated run, by experiment.
//!
//! A *continuation* repeats the run until some moment, and then goes on with other randomness. The
//! share of continuations that have the same violation is its likelihood at that moment. Where the
//! likelihood jumps, something has happened that makes the violation likely: a cause ([`curve`]).
//! The idea is that of Antithesis's causality analysis. The reverse experiment omits a single fault
//! or message, and looks whether the violation vanishes ([`omissions`]).
//!
//! A simulation cannot be copied, so each continuation simulates the run from its beginning. The
//! result depends only on the plan and the number of seeds, and not on the number of threads.
//!
//! Real runs cannot be repeated exactly. For them, [`repeats`] compares invalid runs with valid
//! ones.

mod curve;
mod events;
mod experiment;
pub mod explanation;
mod fisher;
mod omissions;
pub mod repeats;

use crate::hunt::trial;
use crate::plan::Plan;
use crate::plan::nemesis::windows::end_of;
use crate::run::messages::Message;
use crate::usage::usage_error;
use anyhow::{Result, ensure};
use experiment::Experiment;
use explanation::{Explanation, Jump, Point};
use quorate_checkers::final_phase;
use quorate_checkers::history::History;
use quorate_checkers::verdict::Verdict;

/// The default number of continuations from each moment.
pub const SEEDS: u32 = 20;
/// The maximum number of events that are named for a jump.
const NAMED_MAX: usize = 3;
/// The maximum number of messages that are kept for the diagram of a jump, on each side of its end.
const AROUND_MAX: usize = 14;

/// Explains the first violation of a simulated run, with this many continuations from each moment.
/// Calls `report` with the number of simulations so far. Costs up to 50 simulations per seed, each
/// until shortly after the violation. Fails if the plan does not give this history and verdict.
pub fn explain(
    plan: &Plan,
    (history, verdict): (&History, &Verdict),
    seeds: u32,
    report: &mut dyn FnMut(u32),
) -> Result<Explanation> {
    let why = "this plan is a variation of a run; explain the original";
    ensure!(plan.branch.is_none() && plan.omitted_message.is_none(), usage_error(why));
    let end = |anomaly| trial::last_time(history, anomaly).map_or(end_of(history), |at| at.0);
    let reason = trial::violations(verdict).next().map(trial::reason);
    let same = trial::violations(verdict).filter(|anomaly| Some(trial::reason(anomaly)) == reason);
    let Some((reason, anomaly)) = reason.zip(same.min_by_key(|anomaly| end(anomaly))) else {
        let (command, target) = (plan.scenario().map_or("hunt", |_| "storm"), &plan.target);
        let advice = format!("to look for one: quorate {command} {target}");
        return Err(usage_error(format!("the run has no violation to explain; {advice}")));
    };
    let at_ns = end(anomaly);
    let (mut experiment, original) =
        Experiment::new(plan, history, (reason, at_ns), seeds, report)?;
    let events = events::until(&original, at_ns);
    // The final phase is long, but decides little.
    let main_end = final_phase::begin(history).map_or(at_ns, |event| event.time().0.min(at_ns));
    let mut violations = |at| experiment.continue_at(at, 0);
    let points = curve::measure(&events, [main_end, at_ns], seeds, &mut violations);
    let mut jumps = Vec::new();
    for (from, to) in curve::rises(&points, seeds) {
        // The search has looked at many pairs of moments, so only new seeds are an honest test.
        let [before, after] = [from, to].map(|it: Point| experiment.continue_at(it.at_ns, 1));
        let mut named = events::between(&events, from.at_ns, to.at_ns).to_vec();
        let count = named.len();
        named.sort_by_key(|event| event.kind);
        named.truncate(NAMED_MAX);
        jumps.push(Jump {
            from,
            to,
            is_confirmed: fisher::is_more_often(after, before, seeds),
            messages: around(&original.messages, named.first().map_or(to.at_ns, |it| it.at_ns)),
            other_events: count - named.len(),
            events: named,
        });
    }
    let witness = history.ops_at(&anomaly.ops).iter().map(|op| op.invoke.time().0).max();
    // The event at which an invariant breaks is the violation itself, and not its cause.
    let earlier = events::between(&events, 0, at_ns.saturating_sub(1));
    let omissions = omissions::try_each(&mut experiment, earlier, &jumps, witness);
    let (violation, runs) = (anomaly.kind.clone(), experiment.runs);
    let description = anomaly.explanation.lines().next().unwrap_or_default().to_owned();
    Ok(Explanation { violation, description, at_ns, seeds, runs, points, jumps, omissions })
}

/// Returns the messages between nodes that were sent just before and after a time.
fn around(messages: &[Message], at: u64) -> Vec<Message> {
    let (before, after) = messages.split_at(messages.partition_point(|it| it.sent <= at));
    let is_drawn = |message: &&Message| message.from != message.to;
    // A message that arrives at this time may have been sent long before.
    let before = before.iter().rev().filter(is_drawn).enumerate();
    let before = before.filter(|(nth, it)| *nth < AROUND_MAX || it.end() == at).map(|(_, it)| it);
    let mut near: Vec<Message> =
        before.chain(after.iter().filter(is_drawn).take(AROUND_MAX)).cloned().collect();
    near.sort_by_key(|message| message.number);
    near
}
