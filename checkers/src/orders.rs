//! Orders as sagas: each order must take effect completely or not at all, and nothing may get
//! lost.
//!
//! A history of the workload `orders` contains the requests of clients and their results. At its
//! end, `book` (of the orders service) returns how each order ended, and `audit` (of each other
//! service) returns every effect of each order. The result `null` means that an order does not
//! exist yet, even for `place`. The checks, each in its own file:
//!
//! - `transitions`: orders never go back to an earlier stage in real time, and acknowledged
//!   orders exist (`lost-order`, `went-back`, `changed-after-end`, `phantom-order`).
//! - `effects`: each step takes effect once, for confirmed orders completely and for others not
//!   at all (`duplicate-effect`, `missing-effect`, `leftover-effect`, `orphan-effect`).
//! - `money`: for money and goods, the initial amount is the sum of what is left and what was
//!   taken, and no amount falls below zero (`not-conserved`, `below-zero`). A read may return any
//!   amount that its account has at some time.
//! - `liveness`: every order completes once the faults are healed (`stuck-saga`).
//! - `isolation`: reads of changes that are undone later, and lost updates, are counted. They are
//!   violations only if isolation is claimed (`dirty-read`, `lost-update`).
//!
//! Atomicity and semantic compensation are defined as in Garcia-Molina & Salem, *Sagas* (SIGMOD
//! 1987). The lack of isolation and its countermeasures are described in Richardson,
//! *Microservices Patterns*, 2018, chapter 4. Cost: O(n log n) for n operations and effects.
//!
//! The evidence of a violation contains all events of its order, sorted by time: requests,
//! stages, effects and retries ([`events::OrderEvent`]). In JSON, this is the field `events`.

mod effects;
pub mod events;
mod history;
mod isolation;
mod liveness;
mod money;
mod transitions;

use crate::evidence::{self, Evidence};
use crate::final_phase;
use crate::findings::Findings;
use crate::history::{History, OpIndex};
use crate::verdict::CheckerReport;
use events::Saga;
use history::OrderHistory;
use serde_json::json;

/// The checker's name.
pub const CHECKER: &str = "orders";

/// The operations of this workload.
const NAMES: [&str; 8] = ["place", "cancel", "read", "balance", "stock", "drain", "book", "audit"];

const LACKS_AMOUNTS: &str = "the amounts do not add up, but an audit lacks some; record `initial`, \
                             and `change`, `after` and a listed account for each effect";

const NONE_CONFIRMED: &str = "no order was confirmed; if all were refused, check the accounts";

/// Guarantees to check beyond those that every saga has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// No read returns a change that is undone later (semantic locks).
    pub isolated: bool,
}

/// A violation before it is turned into an anomaly.
struct Violation {
    kind: &'static str,
    /// The order whose events show it, if it concerns a single order.
    order: Option<String>,
    explanation: String,
    ops: Vec<OpIndex>,
}

impl Violation {
    fn of(kind: &'static str, order: &str, explanation: String, ops: Vec<OpIndex>) -> Violation {
        Violation { kind, order: Some(order.to_owned()), explanation, ops }
    }
}

/// Returns whether the operations are those of the workload `orders`, according to their names.
pub fn fits(history: &History) -> bool {
    let names = history.names();
    names.contains("place") && names.iter().all(|name| NAMES.contains(name))
}

/// Returns all orders of a history with their events, sorted by name. An error describes a result
/// that the workload does not write.
pub fn sagas(history: &History) -> Result<Vec<Saga<'_>>, String> {
    let facts = OrderHistory::of(history)?;
    let sagas = facts.orders.iter().map(|(id, order)| Saga {
        id,
        details: order.details,
        end: order.end(),
        compensated: order.is_compensated(),
        events: events::of_order(&facts, id),
    });
    Ok(sagas.collect())
}

/// Checks a history of orders.
pub fn check(history: &History, options: &Options) -> CheckerReport {
    let facts = match OrderHistory::of(history) {
        Ok(facts) => facts,
        Err(why) => return CheckerReport::unknown(why),
    };
    if !facts.orders.is_empty() && history.ops().all(|op| op.f().as_str() != "place") {
        return CheckerReport::unknown("no order was placed; check the whole history".to_owned());
    }
    let isolation = isolation::count(&facts);
    let unfinished = final_phase::unfinished(history).or_else(|| facts.outdated());
    let mut violations = transitions::check(&facts);
    violations.extend(effects::check(&facts));
    violations.extend(money::check(&facts));
    if unfinished.is_none() {
        violations.extend(liveness::check(&facts));
    }
    let mut findings = Findings::new(CHECKER).only(history, &NAMES);
    findings.need_real_time(history);
    findings.detail("orders", facts.orders.len());
    let counts = isolation.counts(&facts);
    findings.detail("ended", json!(counts.ended));
    findings.detail("compensated", counts.compensated);
    // A service that refuses everything is atomic, too.
    let is_idle = history.is_run() && !counts.ended.contains_key("confirmed");
    findings.figures.orders = (!facts.orders.is_empty()).then_some(counts);
    findings.detail("isolation", isolation.report(&facts));
    if options.isolated {
        violations.extend(isolation.violations());
    }
    for Violation { kind, order, explanation, ops } in violations {
        if kind == "not-conserved" && facts.lacks_amounts(ops[0]) {
            findings.undecided(|| LACKS_AMOUNTS.to_owned());
            continue;
        }
        findings.add_with(kind, || {
            let events = |order: &str| events::of_order(&facts, order);
            let order = order.map(|order| evidence::Saga { events: events(&order), order });
            (explanation, ops, Evidence { order, ..Evidence::default() })
        });
    }
    if let Some(why) = effects::unknown(&facts) {
        findings.give_up(why);
    }
    let unclear = || money::unexplained_read(&facts).or_else(|| effects::undated(&facts));
    let why = facts.missing().or(unfinished).or_else(unclear);
    if let Some(why) = why.or_else(|| liveness::undated(&facts)) {
        findings.undecided(|| why);
    }
    findings.report(usize::from(!is_idle), NONE_CONFIRMED)
}
