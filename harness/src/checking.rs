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
mod deadline;
mod doubts;
mod finding;
mod grep;
mod guess;
pub mod headline;
pub(crate) mod histogram;
pub mod live_check;
pub mod load;
mod longest_prefix;
mod minimize;
mod model_options;
pub(crate) mod run;
pub mod share;
mod simplest;
mod spelling;
pub mod statements;
pub mod stopped;

pub use claims::{checks_only_success, claims_for, default_guarantee};
pub use deadline::{Deadline, LATE};
pub use longest_prefix::add_longest_prefixes;
pub use minimize::minimize;
pub use model_options::{ModelOptions, models};
pub use spelling::as_recorded;

use quorate_checkers::ambiguity;
use quorate_checkers::checker::{self, Case, Checker, Claims};
use quorate_checkers::history::{ASKS, EventType, History, OpView};
use quorate_checkers::linearizable;
use quorate_checkers::transactions::{self, is_transactional};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::{Anomaly, CheckerReport, Valid, Verdict};
use std::cell::LazyCell;
use std::time::{Duration, Instant};

/// Why a history without operations is neither valid nor invalid.
pub const NO_OPERATIONS: &str = "the history has no operations";

/// Why a history that [`History::hides_order`] is not valid.
const NO_TIME: &str = "The lines may not be in the order of real time, and some have no time, \
                       which prevents sorting them. Give each line a time";

/// Why a history without any success is neither valid nor invalid.
const NO_SUCCESS: &str =
    "no operation succeeded, apart from any setup, so the history shows nothing";

/// Why transactions that succeeded without results are neither valid nor invalid.
const NO_RESULTS: &str =
    "no read has a result; record the steps with their results as the `value` of each completion";

/// The name in verdicts of the check for missing operations.
const HISTORY: &str = "history";

/// The default time limit of a check.
const TIMEOUT: Duration = Duration::from_mins(10);

/// The time limit of the search for optional evidence.
const EVIDENCE_TIMEOUT: Duration = Duration::from_secs(10);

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
    let (assumed, mut verdict) = check_until(history, request, &stop);
    if verdict.valid == Valid::False {
        verdict.notes.extend(history.note_on_ties());
    }
    let mut reads = history.ops().filter(|op| op.verb() == "read" || has_reads(op)).peekable();
    let mut is_blind = || reads.peek().is_some() && reads.all(|op| op.outcome != EventType::Ok);
    if verdict.valid == Valid::True && is_blind() {
        verdict.notes.push("none of the reads succeeded".to_owned());
    }
    // The search for a longest prefix knows no deadlines.
    let in_depth = request.in_depth && request.claims.variant == linearizable::Variant::Plain;
    if let Some(object) = request.claims.objects.first().filter(|_| in_depth) {
        // This evidence is optional, so it leaves most of the time to `--minimal`.
        let is_late = stop_after((request.timeout / 4).min(EVIDENCE_TIMEOUT));
        let history = assumed.as_ref().unwrap_or(history);
        add_longest_prefixes(history, *object, &mut verdict, &|| stop() || is_late());
    }
    verdict
}

/// Returns the verdict "unknown", for a reason that concerns the whole history.
pub fn undecided(why: String) -> Verdict {
    Verdict::merge([(HISTORY.into(), CheckerReport::unknown(why))])
}

/// Returns the verdict, with the history that it is about if it assumed another beginning.
fn check_until(
    history: &History,
    request: &Request,
    stop: &(dyn Fn() -> bool + Sync),
) -> (Option<History>, Verdict) {
    let mut verdict = run_checkers(history, request, stop);
    simplest::sort_for_display(history, &mut verdict.anomalies);
    // Goodput depends only on times and outcomes.
    let is_certain = request.starts_empty
        || is_storm(request) && !history.has_gaps() && doubts::reorder(history).is_none();
    if verdict.valid == Valid::False && !is_certain {
        // A reading may lack answers, so it can excuse an outage, but cannot show one.
        let is_down =
            verdict.checkers.get(checker::RECOVERY.name).is_some_and(|it| it.valid == Valid::False);
        let recheck = |reading: &History| {
            let reports = run_checkers(reading, request, stop).checkers.into_iter();
            Verdict::merge(reports.filter(|(name, _)| is_down || name != checker::RECOVERY.name))
        };
        let siblings = guess::siblings(history, request, &verdict);
        let doubt = || doubts::doubt(history, &request.claims, &mut verdict, recheck);
        let undeclared = || {
            request.source.as_ref()?;
            let case = Case { history, claims: &request.claims, threads: 0, stop };
            doubts::undeclared(history, &request.claims.objects, &checker::options(&case))
        };
        if let Some(why) = siblings.or_else(doubt).or_else(undeclared) {
            let why = if stop() {
                format!("{} before it ruled out this: {why}", deadline::LATE)
            } else {
                why
            };
            return (None, undecided(why));
        }
        if let Some((assumed, verdict)) = with_likely_initial(history, request, stop) {
            return (Some(assumed), verdict);
        }
    } else if !request.starts_empty {
        if verdict.valid == Valid::True
            && doubts::checks_by_key(history, &request.claims)
            && let Some(why) = ambiguity::unchecked_change(history)
        {
            return (None, undecided(why));
        }
        doubts::doubt_other_models(history, &request.claims, &mut verdict);
    }
    if verdict.valid == Valid::True
        && history.ops().all(|op| op.counted_outcome() != EventType::Ok || is_setup(&op))
    {
        verdict.notes.push(
            "no operation succeeded, apart from any setup, so the verdict says little".to_owned(),
        );
    }
    (None, verdict)
}

/// Returns the history that an invalid verdict is about, if that assumed another beginning.
pub fn as_checked(history: &History, request: &Request, verdict: &Verdict) -> Option<History> {
    let assumed = || with_likely_initial(history, request, &stop_after(request.timeout));
    Some((verdict.valid == Valid::False).then(assumed)??.0)
}

/// Returns the first of the [`likely_beginnings`] of an invalid history that explains as much as
/// earlier writes would, with its verdict. That verdict shows the violations that remain, instead
/// of blaming the first reads.
fn with_likely_initial(
    history: &History,
    request: &Request,
    stop: &(dyn Fn() -> bool + Sync),
) -> Option<(History, Verdict)> {
    // Staleness also counts the reads of initial values.
    let beginnings = || likely_beginnings(history, request.claims.staleness);
    let (earlier, likely) = (!request.starts_empty).then(beginnings)??;
    let certain = run_checkers(&earlier, request, stop);
    let remaining = doubts::Remaining::of(&earlier, &certain);
    // With an initial value, an excerpt would count as complete, and its missing writes as faults.
    let is_excerpt = doubts::is_excerpt(history);
    let lacks_cause = |it: &Anomaly| is_excerpt && doubts::UNCAUSED.contains(&it.kind.as_str());
    likely.into_iter().find_map(|(assumed, note)| {
        let (inner, mut verdict) = check_until(&assumed, request, stop);
        verdict.notes.push(note);
        let is_same = verdict.valid == Valid::False
            && verdict.anomalies.iter().all(|anomaly| remaining.has(history, anomaly))
            && verdict.anomalies.iter().all(|it| it.evidence.doubted || !lacks_cause(it))
            && verdict.models == certain.models
            && verdict.anomaly_types == certain.anomaly_types
            && verdict.anomalies.len() == certain.anomalies.len();
        let explains =
            verdict.valid == Valid::False && explains_reads(history, &verdict.anomaly_types);
        (is_same || explains).then_some((inner.unwrap_or(assumed), verdict))
    })
}

/// Checks whether an initial value leaves only `kinds` of anomaly among transactions that do not
/// blame the first reads. It precedes all versions, so it shows other cycles than an earlier write.
fn explains_reads<'a>(history: &History, kinds: impl IntoIterator<Item = &'a String>) -> bool {
    is_transactional(history)
        && !doubts::is_excerpt(history)
        && history.has_one_earlier_value()
        && kinds.into_iter().all(|kind| !doubts::UNCAUSED.contains(&kind.as_str()))
}

/// Returns the history after writes of what its first reads found, and substitutes for it that keep
/// all indices: with one such initial value, and, unless it `needs_reads`, without these reads.
/// Each has a note for the user. A value that may mean a missing key is replaced by `null`.
fn likely_beginnings(
    history: &History,
    needs_reads: bool,
) -> Option<(History, Vec<(History, String)>)> {
    // Afterwards, a refused write of a default value would look like a delete.
    let open = history.with_refusals_open();
    let default = open.as_ref().map_or(history, |it| &it.0).with_default_as_null();
    let note = |it| format!("assumed that {it} means a missing key, and called it null");
    let may_be_error =
        |op: &OpView<'_>| ASKS.contains(&op.verb()) || op.counted_outcome() != op.outcome;
    let mut errors = history.ops().filter(may_be_error);
    let unread = open.filter(|(it, _)| errors.any(|op| doubts::has_other_outcome(it, &op)));
    let unread = unread.map(|(it, _)| (it, "counted the errors in results as timeouts".to_owned()));
    if let Some((assumed, note)) = default.map(|(it, default)| (it, note(default))).or(unread) {
        let earlier = assumed.with_earlier_writes().map_or_else(|| assumed.clone(), |it| it.0);
        return Some((earlier, vec![(assumed, note)]));
    }
    // A transaction without steps may have written these values at any time.
    let has_steps = !history.ops().any(doubts::lacks_steps);
    let (earlier, value) = history.with_earlier_writes().filter(|_| has_steps)?;
    let mut likely = Vec::new();
    // An unexpected item would otherwise be reported as an initial one that was lost.
    // The count or text of one key would be missed in every read of the others.
    let accumulates =
        |op: OpView<'_>| op.verb() == "append" || op.key().is_some() && op.verb() == "add";
    let rest = history.without_first_reads();
    let is_shared = rest.is_none() || history.has_one_earlier_value();
    // Staleness would count a read of `null` as wrong for another reason.
    let finds_null = |op: OpView<'_>| op.verb() == "read" && op.output() == Some(&Value::Null);
    let is_shared = is_shared && !(needs_reads && history.ops().any(finds_null));
    if is_shared && value.as_items().is_none() && !history.ops().any(accumulates) {
        let mut assumed = history.clone();
        assumed.set_initial(value.clone());
        let word = crate::plan::command::quote(&value.to_string());
        likely.push((assumed, format!("assumed --initial {word}, as some operations suggest")));
    }
    let note = format!("ignored the reads of values that may be initial ones, such as {value}");
    likely.extend(rest.filter(|_| !needs_reads).map(|rest| (rest, note)));
    (!likely.is_empty()).then_some((earlier, likely))
}

/// Returns the merged reports of all checkers that apply.
fn run_checkers(history: &History, request: &Request, stop: &(dyn Fn() -> bool + Sync)) -> Verdict {
    let threads = request.threads.unwrap_or(0);
    let run = |claims: &Claims| checker::run(checkers(), &Case { history, claims, threads, stop });
    let (mut reports, why) = if lacks_operations(history, &request.claims) {
        // The checks of the run may explain why there are none: perhaps no node started.
        let Claims { needs_faults, min_success_share, .. } = request.claims;
        let of_run = Claims { needs_faults, min_success_share, ..Claims::default() };
        (run(&of_run), Some(NO_OPERATIONS))
    } else {
        let why = missing_evidence(history).filter(|why| *why != NO_RESULTS || !is_storm(request));
        (run(&request.claims), why)
    };
    reports.extend(why.map(|why| (HISTORY.into(), CheckerReport::unknown(why.into()))));
    Verdict::merge(reports)
}

fn is_storm(request: &Request) -> bool {
    request.claims.guarantees == [&checker::METASTABLE]
}

/// Checks whether the history has too few operations for a verdict.
///
/// A history that contains only faults is linearizable for every object, as in Knossos. An empty
/// one, however, only shows that nothing was recorded.
fn lacks_operations(history: &History, claims: &Claims) -> bool {
    let objects = !claims.objects.is_empty() && claims.guarantees.is_empty();
    history.operations().is_empty() && (history.events().is_empty() || !objects)
}

/// Returns why the history cannot show that it is valid: it lacks the order of its events, or has
/// no answers although it asks something.
///
/// If all single operations were refused, nothing happened, which is linearizable, as in Knossos.
fn missing_evidence(history: &History) -> Option<&'static str> {
    if history.hides_order() {
        return Some(NO_TIME);
    }
    let asks =
        |op: OpView<'_>| op.input().is_null() || matches!(op.verb(), "read" | "poll" | "contains");
    // In a run, the checker `stats` already reports the operations that never succeeded.
    let is_run = LazyCell::new(|| history.is_run());
    let counts = |op: &OpView<'_>| !is_setup(op) || *is_run;
    let having = |it| history.ops().filter(move |op| op.counted_outcome() == it && counts(op));
    if having(EventType::Ok).next().is_none() {
        let has_asked = history.ops().any(asks) && having(EventType::Info).next().is_some();
        return (has_asked || history.names().contains("txn")).then_some(NO_SUCCESS);
    }
    let may_read = |op: &OpView<'_>| doubts::lacks_steps(*op) || has_reads(op);
    let mut readers = having(EventType::Ok).filter(may_read).peekable();
    let lacks_results =
        readers.peek().is_some() && readers.all(|op| op.output() == Some(&Value::Null));
    let is_empty = |op: OpView<'_>| {
        op.verb() == "txn" && matches!(op.output().and_then(Value::as_list), Some([]))
    };
    (lacks_results || having(EventType::Ok).all(is_empty)).then_some(NO_RESULTS)
}

/// Checks whether an operation is a transaction that reads.
fn has_reads(op: &OpView<'_>) -> bool {
    let steps = transactions::request(op).as_list().unwrap_or_default().iter();
    let mut names = steps.filter_map(|step| step.as_list()?.first()?.as_str());
    names.any(|name| matches!(name, "r" | "rp" | "read"))
}

/// Checks whether an operation only prepares others. Clients of logs may do that without a server.
fn is_setup(op: &OpView<'_>) -> bool {
    matches!(op.f().as_str(), "init" | "assign" | "subscribe")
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
