//! Checks a history: runs the checkers that its claims need, and merges their reports into one
//! verdict.
//!
//! A *claim* is a guarantee that the history must satisfy, such as "each key is a linearizable
//! register". The claims follow from the plan of a run (`claims`), from the user's options
//! (`choice`), or from the operations (`guess`). Each checker knows which claims it decides.
//!
//! The worst report wins: invalid, then unknown, then valid. So a checker that exceeds its budget
//! never hides violations that others found. [`check`] adds doubts of its own: a history without
//! answers is not valid, and one that is ambiguous or may lack its beginning is not invalid.

mod choice;
mod claims;
pub mod compare;
mod excerpt;
mod finding;
mod guess;
pub mod headline;
pub mod live_check;
pub mod load;
mod longest_prefix;
mod minimize;
mod model_options;
mod run;
pub mod share;
mod simplest;
pub mod statements;
pub mod stopped;

pub use claims::{claims_for, default_guarantee};
pub use longest_prefix::add_longest_prefixes;
pub use minimize::minimize;
pub use model_options::{ModelOptions, models};

use quorate_checkers::checker::{self, Case, Checker, Claims};
use quorate_checkers::history::{EventType, History, OpView};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::{CheckerReport, Valid, Verdict};
use std::time::{Duration, Instant};

/// Why a history without operations is neither valid nor invalid.
pub const NO_OPERATIONS: &str = "the history has no operations";

/// Why a history without any success is neither valid nor invalid.
const NO_SUCCESS: &str = "no operation succeeded, so the history shows nothing";

/// The name in verdicts of the check for missing operations.
const HISTORY: &str = "history";

/// The default time limit of a check.
const TIMEOUT: Duration = Duration::from_mins(10);

/// The guarantees to check and the budget for it.
#[derive(Clone, Debug)]
pub struct Request {
    /// The claims to check.
    pub claims: Claims,
    /// How the claims were chosen, if the user did not name them.
    pub source: Option<String>,
    /// The time limit.
    pub timeout: Duration,
    /// The number of threads; by default one per core.
    pub threads: Option<usize>,
    /// Whether to search for additional evidence for human readers, which takes longer than the
    /// verdict.
    pub in_depth: bool,
    /// Whether the database is known to have been empty at first. Otherwise, first reads of values
    /// that nobody wrote prove nothing.
    pub starts_empty: bool,
}

impl From<Claims> for Request {
    fn from(claims: Claims) -> Request {
        Request {
            claims,
            source: None,
            timeout: TIMEOUT,
            threads: None,
            in_depth: true,
            starts_empty: true,
        }
    }
}

/// Checks a history.
pub fn check(history: &History, request: &Request) -> Verdict {
    let stop = stop_after(request.timeout);
    let mut verdict = Verdict::merge(run_checkers(history, request, &stop));
    if verdict.valid == Valid::False && !request.starts_empty {
        let takes_any = [&checker::BANK, &checker::MONOTONIC];
        let takes_any = request.claims.guarantees.iter().any(|it| takes_any.contains(it));
        let recheck = |other: &History| Verdict::merge(run_checkers(other, request, &stop));
        let doubt = excerpt::doubt(history, &verdict, (!takes_any).then_some(recheck));
        if let Some(why) = doubt.or_else(|| ambiguity(history, request, &stop)) {
            return Verdict::merge(vec![(HISTORY.into(), CheckerReport::unknown(why))]);
        }
    }
    simplest::sort_for_display(history, &mut verdict.anomalies);
    if let Some(object) = request.claims.objects.first().filter(|_| request.in_depth) {
        add_longest_prefixes(history, *object, &mut verdict, &stop);
    }
    verdict
}

/// Returns why a violation may be due only to the way in which the history was recorded.
fn ambiguity(
    history: &History,
    request: &Request,
    stop: &(dyn Fn() -> bool + Sync),
) -> Option<String> {
    let lacks_argument = |op: &OpView<'_>| {
        matches!(op.f().as_str(), "add" | "append" | "broadcast" | "enqueue" | "insert" | "push")
            && op.input().is_null()
            && op.output().is_some_and(|value| !matches!(value, Value::Null | Value::Bool(_)))
    };
    if !request.claims.guarantees.contains(&&checker::MONOTONIC)
        && let Some(op) = history.ops().find(lacks_argument)
    {
        return Some(format!(
            "The {} at index {} has a value only in its completion, so it is unclear what it \
             added. Record the argument in the invocation",
            op.f(),
            op.invoke.index
        ));
    }
    let overlapping = history.with_ties_overlapping()?;
    let why = "Several clients end one operation and begin the next at the same time, and the \
               verdict may depend on the order of these events. Record times with a finer clock";
    (Verdict::merge(run_checkers(&overlapping, request, stop)).valid != Valid::False)
        .then(|| why.to_owned())
}

/// Returns the reports of all checkers that apply, by name.
fn run_checkers(
    history: &History,
    request: &Request,
    stop: &(dyn Fn() -> bool + Sync),
) -> Vec<(String, CheckerReport)> {
    let threads = request.threads.unwrap_or(0);
    let run = |claims: &Claims| checker::run(checkers(), &Case { history, claims, threads, stop });
    if !lacks_operations(history, &request.claims) {
        let mut reports = run(&request.claims);
        if lacks_answers(history) {
            reports.push((HISTORY.into(), CheckerReport::unknown(NO_SUCCESS.into())));
        }
        return reports;
    }
    // The checks of the run may explain why there are none: perhaps no node started.
    let Claims { expected_events, min_success_share, .. } = request.claims;
    let mut reports = run(&Claims { expected_events, min_success_share, ..Claims::default() });
    reports.push((HISTORY.into(), CheckerReport::unknown(NO_OPERATIONS.into())));
    reports
}

/// Checks whether the history has too few operations for a verdict.
///
/// A history that contains only faults is linearizable for every object, as in Knossos. An empty
/// one, however, only shows that nothing was recorded.
fn lacks_operations(history: &History, claims: &Claims) -> bool {
    let objects = !claims.objects.is_empty() && claims.guarantees.is_empty();
    history.operations().is_empty() && (history.events().is_empty() || !objects)
}

/// Checks whether nothing succeeded although something may have happened.
///
/// Only answers can show a violation, but without questions there is none. If every operation was
/// refused, nothing happened, and nothing can be wrong.
fn lacks_answers(history: &History) -> bool {
    let asks = |op: OpView<'_>| op.input().is_null() || op.f().as_str() == "txn";
    let has = |outcome| history.ops().any(|op| op.outcome == outcome);
    history.ops().any(asks) && !has(EventType::Ok) && has(EventType::Info)
}

/// Checkers that apply to runs only: whether the run tested anything, and why it stopped.
static RUN_CHECKERS: [&Checker; 2] = [&run::RUN, &stopped::STOPPED];

/// Returns all checkers.
pub fn checkers() -> impl Iterator<Item = &'static &'static Checker> {
    checker::CHECKERS.iter().chain(&RUN_CHECKERS)
}

/// Returns a function that checks whether this time has passed since now.
fn stop_after(time: Duration) -> impl Fn() -> bool + Sync {
    let end = Instant::now().checked_add(time);
    move || end.is_some_and(|end| Instant::now() >= end)
}
