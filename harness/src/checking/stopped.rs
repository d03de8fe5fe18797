//! Reports simulations that stopped early: an invariant of the protocol was violated, or virtual
//! time no longer advanced.
//!
//! Clients may not notice such a violation, but the simulator sees the state of the nodes. It
//! records the violation as an event of the history, so that every later check gives the same
//! verdict.

use quorate_checkers::checker::Checker;
use quorate_checkers::final_phase::nemesis_events;
use quorate_checkers::history::{EventView, History};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::{Anomaly, CheckerReport, Valid};

/// The name of the nemesis event with the violation.
pub const EVENT: &str = "simulation-stopped";
/// The name of the checker.
pub const CHECKER: &str = "invariants";

/// Returns the value of the event.
pub fn value(what: &str, reason: &str) -> Value {
    Value::object([("what", what), ("reason", reason)])
}

/// Returns the event, if there is one.
fn event(history: &History) -> Option<EventView<'_>> {
    nemesis_events(history, EVENT).last()
}

/// Reports a violation if the simulation stopped early. Other histories have no such event, and
/// the checker does not apply to them.
pub(super) static STOPPED: Checker = Checker {
    name: CHECKER,
    about: "in simulations: whether the protocol's invariants held after every event",
    applies_to: |_, case| event(case.history).is_some(),
    check: |case| event(case.history).map_or_else(|| CheckerReport::unknown(String::new()), report),
};

fn report(event: EventView<'_>) -> CheckerReport {
    let field = |name| event.value().get(name).and_then(Value::as_str).unwrap_or_default();
    let (what, reason) = (field("what"), field("reason"));
    let invariant = what.replace('-', " ");
    let why = format!("{reason}. This violates an invariant of the protocol: {invariant}.");
    let anomalies = vec![Anomaly::of(CHECKER, what, why.clone(), vec![event.index])];
    CheckerReport { anomalies, ..CheckerReport::new(Valid::False, Some(why)) }
}
