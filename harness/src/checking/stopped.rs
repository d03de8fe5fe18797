//! Reports simulations that stopped early: an invariant of the protocol was violated, or virtual
//! time no longer advanced.
//!
//! Clients may not notice such a violation, but the simulator sees the state of the nodes. It
//! records the violation as an event of the history, so that every later check gives the same
//! verdict.

use quorate_checkers::checker::Checker;
use quorate_checkers::history::{Event, History, Process};
use quorate_checkers::value::Value;
use quorate_checkers::verdict::{Anomaly, CheckerReport, Valid};

/// The name of the nemesis event with the violation.
pub const EVENT: &str = "simulation-stopped";
/// The name of the checker.
pub const CHECKER: &str = "invariants";

/// Returns the value of the event.
pub fn value(what: &str, reason: &str) -> Value {
    let pairs = [("what".into(), Value::str(what)), ("reason".into(), Value::str(reason))];
    Value::Map(pairs.into())
}

/// Returns the event, if there is one.
fn event(history: &History) -> Option<&Event> {
    let is_stop = |event: &&Event| event.process == Process::Nemesis && event.f.as_str() == EVENT;
    history.events().iter().rev().find(is_stop)
}

fn field<'a>(event: &'a Event, name: &str) -> &'a str {
    let Value::Map(pairs) = &event.value else { return "" };
    let named = pairs.iter().find(|(key, _)| key.as_str() == Some(name));
    named.and_then(|(_, value)| value.as_str()).unwrap_or("")
}

/// Reports a violation if the simulation stopped early. Other histories have no such event, and
/// the checker does not apply to them.
pub(super) static STOPPED: Checker = Checker {
    name: CHECKER,
    about: "in simulations: whether the protocol's invariants held after every event",
    applies_to: |_, case| event(case.history).is_some(),
    check: |case| event(case.history).map_or_else(|| CheckerReport::unknown(String::new()), report),
};

fn report(event: &Event) -> CheckerReport {
    let (what, reason) = (field(event, "what"), field(event, "reason"));
    // The reason begins with the name of the invariant.
    let detail = reason.split_once(": ").map_or(reason, |(_, detail)| detail);
    let invariant = what.replace('-', " ");
    let why = format!("{detail}. This violates an invariant of the protocol: {invariant}.");
    let anomalies = vec![Anomaly::of(CHECKER, what, why.clone(), vec![event.index])];
    CheckerReport { anomalies, ..CheckerReport::new(Valid::False, Some(why)) }
}
