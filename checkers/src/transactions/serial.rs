//! Decides serializability and snapshot isolation for registers without knowing the order of
//! versions.
//!
//! Both require an order of transactions that explains all reads. Deciding whether one exists is
//! NP-complete (Papadimitriou 1979; Biswas and Enea, OOPSLA 2019). In practice, nearly all of the
//! order follows from the reads, so the checker first reduces the problem and only then searches:
//!
//! 1. It reports reads that are wrong in any order, and lost updates: two transactions that read
//!    the same version and both overwrite it.
//! 2. It checks causal consistency ([`super::weak`]), which refutes most invalid histories with a
//!    short cycle.
//! 3. Saturation (`saturate`) derives more of the order from what is already known, until nothing
//!    new follows.
//! 4. A greedy algorithm (`greedy`) orders the rest, and often succeeds.
//! 5. If it does not, the solver decides within a budget (`search`).
//!
//! If step 3 or 5 refutes a history, it is reduced to a few reads and writes that are impossible
//! by themselves (`reduce`), and explained by a cycle among them (`explain`).
//!
//! Values may be written more than once. A read then has several possible writers, and its actual
//! writer must be derived or found by the search as well. Sequential consistency of single
//! operations is the serializability of transactions with one operation each.

mod clocks;
mod explain;
mod greedy;
mod order;
mod premises;
mod problem;
mod reduce;
mod saturate;
mod search;

use super::registers::{INITIAL, Node, ReadsFrom};
use super::solver::{Solution, Solver};
use super::weak::{self, Conclusion, Level};
use crate::models::Model;
use crate::verdict::Anomaly;
use problem::Problem;
use reduce::Parts;
use saturate::Saturation;
use search::Search;
use std::borrow::Cow;
use std::cell::LazyCell;

/// The budget of the first attempt, in addition to one step for each transaction. Most orders are
/// found within it. If one is not, a stronger model is tried before the rest of the budget is
/// spent.
const STEPS_FEW: u64 = 1_000;
/// The average number of possible writers of a read from which the stronger model is tried first.
const SOURCES_MANY: usize = 8;
/// The same for the number of sessions, each of which needs an entry in every vector clock.
const SESSIONS_MANY: usize = 1_000;
/// The maximum number of attempts at an order that agrees with real time, and of transactions that
/// one attempt moves back in time.
const STRICT_ATTEMPTS_MAX: usize = 8;
const BACKDATED_MAX: usize = 32;
/// Each of these attempts may use the budget divided by this.
const TIMED_SHARE: u64 = 100;

/// The guarantee to check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Goal {
    /// Transactions read from snapshots. If two of them overlap and write the same key, one
    /// aborts.
    SnapshotIsolation,
    /// Snapshot isolation, and each session sees its own earlier transactions.
    SessionSnapshotIsolation,
    /// Snapshot isolation, and each transaction sees those that had ended when it began.
    StrongSnapshotIsolation,
    /// Transactions appear to run one after another.
    Serializable,
    /// Serializable, and the transactions of each session appear in its order.
    SessionSerializable,
    /// Serializable, and no transaction appears before one that had ended when it began.
    StrictSerializable,
}

/// The limits on a check.
#[derive(Clone, Copy)]
pub struct Options<'a> {
    /// The maximum number of choices and conflicts of the search.
    pub steps: u64,
    /// Polled regularly. The check gives up when it returns true.
    pub stop: Option<&'a (dyn Fn() -> bool + Sync)>,
}

impl Options<'_> {
    pub(super) fn must_stop(&self) -> bool {
        self.stop.is_some_and(|stop| stop())
    }
}

impl Default for Options<'_> {
    fn default() -> Self {
        Options { steps: 20_000_000, stop: None }
    }
}

/// The effort that a check took.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct Effort {
    /// The number of order relations known before the search began, without implied ones.
    pub links: usize,
    /// The number of choices that the search made.
    #[serde(rename = "choices")]
    pub decisions: u64,
    /// The number of choices that turned out to be wrong.
    pub conflicts: u64,
}

impl Goal {
    /// All goals, from weakest to strongest within each kind.
    pub const ALL: [Goal; 6] = [
        Goal::SnapshotIsolation,
        Goal::SessionSnapshotIsolation,
        Goal::StrongSnapshotIsolation,
        Goal::Serializable,
        Goal::SessionSerializable,
        Goal::StrictSerializable,
    ];

    /// Returns the model that holds if such an order exists.
    pub fn model(self) -> Model {
        match self {
            Goal::SnapshotIsolation => Model::SnapshotIsolation,
            Goal::SessionSnapshotIsolation => Model::StrongSessionSnapshotIsolation,
            Goal::StrongSnapshotIsolation => Model::StrongSnapshotIsolation,
            Goal::Serializable => Model::Serializable,
            Goal::SessionSerializable => Model::StrongSessionSerializable,
            Goal::StrictSerializable => Model::StrictSerializable,
        }
    }

    fn split(self) -> bool {
        self <= Goal::StrongSnapshotIsolation
    }

    fn sessions(self) -> bool {
        !matches!(self, Goal::SnapshotIsolation | Goal::Serializable)
    }

    pub(super) fn real_time(self) -> bool {
        matches!(self, Goal::StrongSnapshotIsolation | Goal::StrictSerializable)
    }

    /// Returns the weakest goal of the same kind that a cycle violates, given the name of the
    /// cycle.
    pub(super) fn broken_by(self, cycle: &str) -> Option<Goal> {
        let suffix = suffix(cycle)?;
        self.weaker().find(|weaker| weaker.suffix() == suffix)
    }

    /// Returns the suffix in the names of cycles that depend on the order which this goal adds.
    fn suffix(self) -> &'static str {
        match self {
            Goal::Serializable | Goal::SnapshotIsolation => "",
            Goal::SessionSerializable | Goal::SessionSnapshotIsolation => "-process",
            Goal::StrictSerializable | Goal::StrongSnapshotIsolation => "-realtime",
        }
    }

    /// Returns this goal and the weaker ones of its kind, weakest first.
    pub(super) fn weaker(self) -> impl Iterator<Item = Goal> {
        Goal::ALL.into_iter().filter(move |goal| goal.split() == self.split() && *goal <= self)
    }
}

/// Returns the suffix in the name of a cycle, or `None` if `kind` is not a cycle.
pub(super) fn suffix(kind: &str) -> Option<&str> {
    let cycles = ["G1c", "G-single-item", "G-nonadjacent-item", "G2-item"];
    cycles.iter().find_map(|cycle| kind.strip_prefix(cycle))
}

/// Checks whether a history satisfies a goal.
pub fn check(registers: &ReadsFrom<'_>, goal: Goal, options: &Options<'_>) -> Conclusion {
    check_with_effort(registers, goal, options).0
}

/// Like [`check`], but also returns the effort.
pub fn check_with_effort(
    registers: &ReadsFrom<'_>,
    goal: Goal,
    options: &Options<'_>,
) -> (Conclusion, Effort) {
    let found = Conclusion::of;
    let anomalies = without_choices(registers, goal, options);
    if !anomalies.is_empty() {
        return (found(anomalies), Effort::default());
    }
    let strict = LazyCell::new(|| strict_order(registers, goal, options));
    let strict = || *strict;
    // An order that respects sessions satisfies the goal too, and is quicker to find.
    let stronger = Goal::ALL.into_iter().find(|it| *it >= goal && it.sessions()).unwrap_or(goal);
    let (mut decided, mut effort) = decide_in_stages(registers, stronger, options, strict);
    let parts = |model| Parts { registers, model, options, checked: 0 };
    // If there is no such order, the smallest part without one usually shows that sessions were
    // not the reason.
    if stronger != goal {
        match decided {
            Decision::Impossible(blamed) => {
                let part = parts(stronger).smallest(&blamed);
                if parts(goal).impossible(&part) {
                    return (found(vec![parts(goal).report(&part)]), effort);
                }
                // A stale read may have violated only its session.
                if let Some(effort) = (registers.ambiguous() > 0).then(strict).flatten() {
                    return (Conclusion::default(), effort);
                }
            }
            Decision::Possible => return (Conclusion::default(), effort),
            Decision::Open => {}
        }
        (decided, effort) = decide(registers, goal, options);
    }
    match decided {
        Decision::Possible => (Conclusion::default(), effort),
        Decision::Impossible(blamed) => {
            (found(vec![parts(goal).report(&parts(goal).smallest(&blamed))]), effort)
        }
        Decision::Open if options.must_stop() && effort == Effort::default() => {
            (Conclusion::out_of_time(), effort)
        }
        Decision::Open => {
            let work = format!("{} choices and {} conflicts", effort.decisions, effort.conflicts);
            let why = format!("the search for an order was given up after {work}");
            (Conclusion::unknown(why), effort)
        }
    }
}

/// Returns whether an order is found. Unlike [`check`], it does not explain why a search failed,
/// which can take much longer than the search.
pub(crate) fn finds_order(registers: &ReadsFrom<'_>, goal: Goal, options: &Options<'_>) -> bool {
    let strict = LazyCell::new(|| strict_order(registers, goal, options));
    without_choices(registers, goal, options).is_empty()
        && matches!(decide_in_stages(registers, goal, options, || *strict).0, Decision::Possible)
}

/// Tries a short search and the `strict` order, before it spends the whole budget.
fn decide_in_stages(
    registers: &ReadsFrom<'_>,
    goal: Goal,
    options: &Options<'_>,
    strict: impl Fn() -> Option<Effort>,
) -> (Decision, Effort) {
    let strict = || Some((Decision::Possible, strict()?));
    let few = few_steps(registers, options);
    let is_costly = registers.sessions() > SESSIONS_MANY || is_ambiguous(registers);
    match is_costly.then(strict).flatten().unwrap_or_else(|| decide(registers, goal, &few)) {
        (Decision::Open, _) if options.steps > few.steps => {
            strict().unwrap_or_else(|| decide(registers, goal, options))
        }
        decided => decided,
    }
}

/// Returns violations that show without choosing the writer of any read, which is expensive.
fn without_choices(registers: &ReadsFrom<'_>, goal: Goal, options: &Options<'_>) -> Vec<Anomaly> {
    let mut anomalies: Vec<Anomaly> = registers.flaws(false).cloned().collect();
    if anomalies.is_empty() {
        anomalies.extend(lost_update(registers));
    }
    if anomalies.is_empty() && goal.sessions() {
        anomalies = weak::check(registers, Level::Causal, &|| options.must_stop()).anomalies;
    }
    if anomalies.is_empty() && is_ambiguous(registers) {
        let certain = registers.without_ambiguous_reads();
        return check(&ReadsFrom::new(&certain), goal, &few_steps(registers, options)).anomalies;
    }
    anomalies
}

fn few_steps<'a>(registers: &ReadsFrom<'_>, options: &Options<'a>) -> Options<'a> {
    Options { steps: options.steps.min(STEPS_FEW + registers.len() as u64), ..*options }
}

/// Returns whether reads have so many possible writers that real time is the best first guide.
pub(crate) fn is_ambiguous(registers: &ReadsFrom<'_>) -> bool {
    let reads = || (1..registers.len() as Node).flat_map(|node| registers.reads(node));
    reads().map(|read| registers.sources(read).len()).sum::<usize>()
        > SOURCES_MANY * reads().count()
}

/// Tries to find an order that agrees with real time and implies the `goal` within a few steps, and
/// returns the effort if there is one. If values repeat, this order is often found immediately
/// while others take a long search, because real time leaves few choices.
pub(super) fn strict_order(
    registers: &ReadsFrom<'_>,
    goal: Goal,
    options: &Options<'_>,
) -> Option<Effort> {
    let stronger = [Goal::StrictSerializable, Goal::StrongSnapshotIsolation].into_iter();
    let mut stronger = stronger.filter(|it| *it != goal && (goal.split() || !it.split()));
    stronger.find_map(|timed| timed_order(registers, timed, goal, options))
}

/// Like [`strict_order`], for one goal that is `timed`.
///
/// A stale read prevents such an order, although only goals with real time forbid it. For others,
/// the read-only transactions in a conflict may move back in time for the next attempt, and also
/// within their sessions unless the `goal` includes them.
fn timed_order(
    registers: &ReadsFrom<'_>,
    timed: Goal,
    goal: Goal,
    options: &Options<'_>,
) -> Option<Effort> {
    if registers.flawed() > 0 {
        return None;
    }
    let steps = few_steps(registers, options).steps.max(options.steps / TIMED_SHARE);
    let few = Options { steps, ..*options };
    let mut table = Cow::Borrowed(registers.table());
    for attempt in 0..STRICT_ATTEMPTS_MAX {
        let backdated = (attempt > 0).then(|| ReadsFrom::new(&table));
        let registers = backdated.as_ref().unwrap_or(registers);
        let blamed = match decide(registers, timed, &few) {
            (Decision::Possible, effort) => return Some(effort),
            (Decision::Impossible(blamed), _) => blamed,
            (Decision::Open, _) => return None,
        };
        let readers = blamed.into_iter().filter(|node| registers.writes(*node).is_empty());
        let rows = readers.map(|node| registers.row(node));
        let rows: Vec<_> = rows.filter(|row| table.txn(*row).invoke.is_some()).collect();
        if goal.real_time() || !(1..=BACKDATED_MAX).contains(&rows.len()) {
            return None;
        }
        drop(backdated);
        for row in rows {
            table.to_mut().backdate(row, goal.sessions());
        }
    }
    None
}

/// Whether an order exists; if not, with the transactions in conflict.
type Decision = Solution<Vec<Node>>;

/// Runs saturation and search, without the checks that come before them.
fn decide(registers: &ReadsFrom<'_>, goal: Goal, options: &Options<'_>) -> (Decision, Effort) {
    if options.must_stop() {
        return (Decision::Open, Effort::default());
    }
    let mut problem = Problem::new(registers, goal);
    let saturated = saturate::saturate(&mut problem, options);
    let mut effort = Effort { links: problem.links.len(), ..Effort::default() };
    let blamed = match saturated {
        Saturation::Cycle(cycle) => reduce::transactions_behind(&problem, &cycle),
        Saturation::NoWriter(read) => reduce::transactions_behind_read(&problem, read),
        Saturation::Acyclic => {
            let (mut solver, mut search) = (Solver::default(), Search::new(&problem, *options));
            let outcome = solver.solve(&mut search);
            (effort.decisions, effort.conflicts) = (solver.decisions, solver.conflicts);
            return (outcome.map(|_| reduce::transactions_behind_search(&search)), effort);
        }
    };
    (Decision::Impossible(blamed), effort)
}

/// Finds two transactions that read the same version of a key and both overwrite it.
fn lost_update(registers: &ReadsFrom<'_>) -> Option<Anomaly> {
    let mut first: Vec<Node> = vec![INITIAL; registers.slots()];
    for node in 1..registers.len() as Node {
        for read in registers.reads(node) {
            let overwrites = registers.writes_key(node, read.key);
            let Some(writer) = read.writer().filter(|_| overwrites) else { continue };
            let Some(slot) = registers.slot(writer, read.key) else { continue };
            match first[slot] {
                INITIAL => first[slot] = node,
                other if other == node => {}
                other => {
                    return Some(explain::lost_update(registers, other, node, writer, read.key));
                }
            }
        }
    }
    None
}
