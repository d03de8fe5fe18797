//! The table of all checkers: what each decides, which histories it applies to, and its function.
//!
//! A [`Case`] is a history together with the guarantees that the system claims ([`Claims`]). The
//! caller decides on the claims; nothing is guessed here. [`run`] runs each checker that
//! [`applies_to`](Checker::applies_to) the case.
//!
//! To add a checker, write its module and add a row here. Each row becomes a `static`, by which
//! workloads refer to their checkers, so a misspelt name does not compile.

use crate::history::History;
use crate::linearizable::{ModelKind, Variant};
use crate::models::{DecidedBy, Model};
use crate::transactions::{isolation, serial, timestamps};
use crate::value::Value;
use crate::verdict::{CheckerReport, Valid};
use crate::{
    availability, consistency, convergence, counter, in_doubt_locks, invariants, linearizable,
    metastable, orders, protocol, recovery, replicated_set, session, stats, transactions,
};
use std::collections::BTreeSet;
use std::fmt;

/// The guarantees that a history is checked against. By default there are none.
#[derive(Clone, Debug, Default)]
pub struct Claims {
    /// The object types that each key is checked as. With several, there is a verdict only if it
    /// is the same for all of them.
    pub objects: Vec<ModelKind>,
    /// Consistency models that reads and writes of registers must satisfy.
    pub registers: Vec<Model>,
    /// The models and rules for the dependencies between transactions; `None` skips this check.
    pub transactions: Option<transactions::Options>,
    /// Isolation levels that transactions over registers must satisfy, with an unknown version
    /// order.
    pub isolation: Vec<Model>,
    /// The other guarantees, named by the checkers that decide them.
    pub guarantees: Vec<&'static Checker>,
    /// Whether transactions may read stale data, because no real-time order is promised.
    pub has_stale_reads: bool,
    /// The rules of a bank. They take precedence over those in the history.
    pub bank: invariants::BankRules,
    /// Guarantees of orders beyond those that every saga has.
    pub orders: orders::Options,
    /// How long an operation with an unknown outcome may still take effect.
    pub variant: Variant,
    /// The number of clients, if known.
    pub clients: Option<u64>,
    /// Whether to measure how stale the reads of registers are.
    pub staleness: bool,
    /// The minimum share of operations that must succeed. Set only for systems whose nodes speak
    /// Maelstrom's protocol.
    pub min_success_share: Option<f64>,
    /// Whether at least one planned fault must have taken effect, if the history comes from a run.
    pub needs_faults: Option<bool>,
}

/// A history to check, the guarantees claimed for it, and limits on the work.
#[derive(Clone, Copy)]
pub struct Case<'a> {
    /// The history.
    pub history: &'a History,
    /// The guarantees to check.
    pub claims: &'a Claims,
    /// Number of threads; 0 means one per core.
    pub threads: usize,
    /// Called from time to time; the check is abandoned when it returns true.
    pub stop: &'a (dyn Fn() -> bool + Sync),
}

/// An entry of the table of checkers.
pub struct Checker {
    /// The name under which it appears in verdicts.
    pub name: &'static str,
    /// A one-line description of what it decides.
    pub about: &'static str,
    /// Whether the checker applies to a case.
    pub applies_to: fn(&Checker, &Case<'_>) -> bool,
    /// Checks a case.
    pub check: fn(&Case<'_>) -> CheckerReport,
}

impl Checker {
    /// Returns whether this checker applies to a case.
    pub fn applies_to(&self, case: &Case<'_>) -> bool {
        (self.applies_to)(self, case)
    }
}

impl PartialEq for Checker {
    fn eq(&self, other: &Checker) -> bool {
        self.name == other.name
    }
}

impl Eq for Checker {}

impl fmt::Debug for Checker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

/// Runs those of the checkers that apply to a case, and returns their reports by name.
pub fn run<'a>(
    checkers: impl IntoIterator<Item = &'a &'static Checker>,
    case: &Case<'_>,
) -> Vec<(String, CheckerReport)> {
    let fitting = checkers.into_iter().filter(|checker| checker.applies_to(case));
    let reports = fitting.map(|checker| {
        let mut report = (checker.check)(case);
        // Checkers call each other, but an anomaly must name the report that contains it.
        for anomaly in &mut report.anomalies {
            checker.name.clone_into(&mut anomaly.checker);
        }
        (checker.name.to_owned(), report)
    });
    reports.collect()
}

/// Defines a `static` for each row, and the list of all. A row has the name, the description and
/// the check. The checker applies `if` its condition holds, or without one, if it is claimed.
macro_rules! table {
    ($($checker:ident $name:expr, $about:literal, $check:expr $(, if $condition:expr)?;)+) => {
        $(
            #[doc = concat!("Decides ", $about, ".")]
            pub static $checker: Checker = Checker {
                name: $name,
                about: $about,
                applies_to: table!(@condition $($condition)?),
                check: $check,
            };
        )+
        /// All checkers, in the order in which they are listed.
        pub static CHECKERS: [&Checker; [$($about),+].len()] = [$(&$checker),+];
    };
    (@condition $condition:expr) => { $condition };
    (@condition) => { is_claimed };
}

table! {
    // Consistency models: some order of the operations must explain their results.
    LINEARIZABLE linearizable::CHECKER, "whether the history of each key is linearizable",
        linearizable,
        if |_, case| !case.claims.objects.is_empty();
    CONSISTENCY consistency::CHECKER,
        "which weaker consistency models the reads of registers satisfy",
        |case| consistency::check(case.history, &register_models(case).1, options(case)),
        if |_, case| !register_models(case).1.is_empty();
    TRANSACTIONS transactions::CHECKER,
        "which isolation levels the dependencies between transactions rule out",
        |case| {
            let options = case.claims.transactions.clone().unwrap_or_default();
            transactions::check_until(case.history, &options, case.stop)
        },
        if |_, case| case.claims.transactions.is_some();
    ISOLATION isolation::CHECKER,
        "isolation of transactions over registers whose version order is unknown",
        |case| {
            if isolation::is_lists(case.history, &case.claims.isolation) {
                return transactions::check_causal_lists(case.history, case.stop);
            }
            let options = serial::Options { stop: Some(case.stop), ..Default::default() };
            isolation::check(case.history, &case.claims.isolation, &options)
        },
        if |_, case| !case.claims.isolation.is_empty();
    TIMESTAMPS timestamps::CHECKER,
        "whether transactions are consistent with the timestamps of their database",
        |case| {
            let Claims { isolation, transactions, .. } = case.claims;
            let mut models = isolation.iter().chain(transactions.iter().flat_map(|it| &it.models));
            let sessions = models.any(|model| SNAPSHOTS[1..].contains(model));
            timestamps::check(case.history, sessions)
        },
        if |checker, case| (is_claimed(checker, case)
            || SNAPSHOTS.iter().any(|model| case.claims.isolation.contains(model)))
            && timestamps::has_timestamps(case.history);

    // Guarantees of particular workloads.
    BANK "bank", "whether every read shows the correct total balance",
        |case| invariants::bank(case.history, case.claims.bank, case.claims.has_stale_reads);
    LONG_FORK "long-fork", "whether all readers see writes in the same order",
        |case| invariants::long_fork(case.history);
    G2 "g2", "whether at most one conditional insert per group succeeds",
        |case| invariants::g2(case.history);
    CAUSAL_REVERSE "causal-reverse",
        "whether rows become visible in the order in which they were inserted",
        |case| invariants::causal_reverse(case.history, !case.claims.has_stale_reads);
    MONOTONIC "monotonic", "whether counters never decrease and lose no increments",
        |case| invariants::monotonic(case.history);
    LOCK "mutual-exclusion", "whether a lock is never held by two clients at once",
        |case| invariants::mutual_exclusion(case.history);
    WATCH "reliable-watch", "whether watches report each change once, in order and without gaps",
        |case| invariants::reliable_watch(case.history);
    ETCD "etcd-replay", "whether etcd's answers and watches agree with their revisions",
        |case| invariants::etcd::check(case.history);
    LOG "log", "whether consumers receive all acknowledged messages, in order",
        |case| invariants::log(case.history);
    TOTAL_QUEUE "total-queue", "whether every message that a queue accepted is delivered",
        |case| invariants::total_queue(case.history);
    FEED "feed", "whether readers get every event once, and views add them up",
        |case| invariants::feed::check(case.history);
    EXACTLY_ONCE "exactly-once", "whether a request that is sent again takes effect only once",
        |case| invariants::exactly_once(case.history);
    ORDERS orders::CHECKER, "whether each order takes effect completely or not at all",
        |case| orders::check(case.history, &case.claims.orders);
    ECHO "echo", "whether each reply repeats its request", |case| invariants::echo(case.history);
    UNIQUE_IDS "unique-ids", "whether all generated identifiers are unique",
        |case| invariants::unique_ids(case.history);
    SET "set", "whether every node ends up with exactly the right elements",
        |case| replicated_set::check(case.history);
    COUNTER "counter", "whether reads return a possible sum, and the exact sum after healing",
        |case| counter::check(case.history);
    CONVERGENCE "convergence", "whether replicas converge after healing, and how long that takes",
        |case| convergence::check(case.history);
    SESSION "session", "session guarantees, such as read-your-writes and monotonic reads",
        |case| match &register_models(case).0[..] {
            [] => session::check(case.history, &options(case)),
            named => session::check_only(case.history, named, &options(case)),
        },
        if |checker, case| is_claimed(checker, case) || !register_models(case).0.is_empty();

    // Service: a system that never answers violates none of the above.
    IN_DOUBT_LOCKS "blocked", "how long in-doubt transactions kept a key locked",
        |case| in_doubt_locks::check(case.history),
        if |_, case| in_doubt_locks::longest(case.history).is_some();
    METASTABLE metastable::CHECKER, "whether goodput returns after the faults, under the same load",
        |case| metastable::check(case.history);
    STATS "stats", "whether operations of each kind succeeded at least once",
        |case| stats::check(case.history);
    AVAILABILITY availability::CHECKER, "availability, latency and number of messages",
        |case| availability::check(case.history, case.claims.min_success_share.unwrap_or(0.0)),
        if |_, case| case.claims.min_success_share.is_some();
    PROTOCOL protocol::CHECKER,
        "whether nodes follow Maelstrom's protocol (shown only if they do not)",
        |case| protocol::check(case.history),
        if |_, case| AVAILABILITY.applies_to(case) && protocol::has_findings(case.history);
    RECOVERY recovery::CHECKER,
        "whether the cluster recovered after healing, and no node crashed on its own",
        |case| recovery::check(case.history),
        if |_, _| true;
}

/// The models whose definition refers to snapshots, so that timestamps can violate them.
pub const SNAPSHOTS: [Model; 3] = [
    Model::SnapshotIsolation,
    Model::StrongSessionSnapshotIsolation,
    Model::StrongSnapshotIsolation,
];

fn is_claimed(checker: &Checker, case: &Case<'_>) -> bool {
    case.claims.guarantees.contains(&checker)
}

/// Returns the options of the searches for a case.
pub fn options<'a>(case: &Case<'a>) -> linearizable::Options<'a> {
    linearizable::Options {
        threads: case.threads,
        stop: Some(case.stop),
        variant: case.claims.variant,
        clients: case.claims.clients,
        ..linearizable::Options::default()
    }
}

/// Checks linearizability, and measures the staleness of reads on request.
fn linearizable(case: &Case<'_>) -> CheckerReport {
    let objects = &case.claims.objects;
    let mut report = linearizable::check_each(case.history, objects, &options(case));
    let is_wanted = case.claims.staleness && case.history.has_real_time();
    let Some(object) = objects.first().filter(|_| is_wanted) else { return report };
    let only = |scope: &str| {
        let why = format!("not measured: staleness applies only to {scope}");
        (why.clone(), serde_json::json!({ "why": why }))
    };
    let (text, measured) = match (object, case.claims.variant) {
        (ModelKind::Register, Variant::Plain) => {
            let earlier = with_initial_writes(case.history);
            let history = earlier.as_ref().unwrap_or(case.history);
            let mut staleness = linearizable::staleness(history, &options(case));
            if report.valid == Valid::True {
                staleness.fresh += std::mem::take(&mut staleness.undecided);
            }
            (staleness.to_string(), staleness.to_json())
        }
        (ModelKind::Register, _) => only("plain linearizability"),
        (other, _) => only(&format!("registers, and this is {}", other.with_article())),
    };
    report.figures.staleness = Some(text);
    report.details.insert("staleness".into(), measured);
    report
}

/// Returns a history after writes of its undeclared initial values, whose reads can only be stale.
/// A key gets none if it has several, or was also read as `null`: then the times of writes matter.
fn with_initial_writes(history: &History) -> Option<History> {
    let (earlier, _) = history.with_earlier_writes().filter(|_| !history.is_run())?;
    let added = earlier.operations().len().checked_sub(history.operations().len())?;
    let mut seen = BTreeSet::new();
    let twice = earlier.ops().take(added).filter(|op| !seen.insert(op.key()));
    let empty = history.ops().filter(|op| op.verb() == "read" && op.output() == Some(&Value::Null));
    let unclear: BTreeSet<_> = twice.chain(empty).map(|op| op.key()).collect();
    Some(earlier.part(|op| op.position >= added || !unclear.contains(&op.key()), |_| true))
}

/// Returns the claimed session guarantees, and the other claimed models of registers.
fn register_models(case: &Case<'_>) -> (Vec<Model>, Vec<Model>) {
    case.claims.registers.iter().partition(|model| model.decided_by() == DecidedBy::Guarantees)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::history;

    #[test]
    fn anomalies_name_the_checker_that_reports_them() {
        let history = history(&["0 invoke read - null", "0 ok read - 7"]);
        let claims = Claims { registers: vec![Model::Causal], ..Claims::default() };
        let case = Case { history: &history, claims: &claims, threads: 1, stop: &|| false };
        let (name, report) = run(&[&CONSISTENCY], &case).remove(0);
        assert_eq!(report.anomalies[0].checker, name);
    }
}
